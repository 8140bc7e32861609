//! Resolves `user[:group]` by the `/etc/passwd` and `/etc/group` of an image, as Docker does.

use super::manifest::User;

/// The ids, and the home directory. `more` names supplementary groups.
pub(super) fn resolve(
    wanted: &str,
    more: &[String],
    passwd: &str,
    groups: &str,
) -> Result<(User, String), String> {
    let (name, group) = wanted.split_once(':').unwrap_or((wanted, ""));
    let name = if name.is_empty() { "0" } else { name };
    let number = |row: &[&str], at: usize| row.get(at).and_then(|it| it.parse::<u32>().ok());
    let account = rows(passwd).find(|row| row[0] == name || row.get(2) == Some(&name));
    let account = account.unwrap_or_default();
    let unknown = |what, name: &str| format!("the image has no {what} `{name}`");
    let uid = number(&account, 2).or(name.parse().ok()).ok_or_else(|| unknown("user", name))?;
    let gid_of = |name: &str| {
        let known = rows(groups).find(|row| row[0] == name).and_then(|row| number(&row, 2));
        known.or(name.parse().ok()).ok_or_else(|| unknown("group", name))
    };
    let gid = if group.is_empty() { number(&account, 3).unwrap_or(0) } else { gid_of(group)? };
    let is_member = |row: &Vec<&str>| {
        let mut members = row.get(3).into_iter().flat_map(|members| members.split(','));
        group.is_empty() && members.any(|member| Some(&member) == account.first())
    };
    let mut all = vec![gid];
    all.extend(rows(groups).filter(is_member).filter_map(|row| number(&row, 2)));
    all.extend(more.iter().map(|name| gid_of(name)).collect::<Result<Vec<_>, _>>()?);
    let home = account.get(5).filter(|home| !home.is_empty()).unwrap_or(&"/");
    Ok((User { uid, gid, groups: all }, (*home).to_owned()))
}

fn rows(file: &str) -> impl Iterator<Item = Vec<&str>> {
    file.lines().map(|line| line.trim().split(':').collect())
}

#[cfg(test)]
mod tests {
    use super::resolve;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    const PASSWD: &str = "root:x:0:0::/root:/bin/sh\napp:x:999:998::/home/app:/bin/sh\n";
    const GROUPS: &str = "root:x:0:\napp:x:998:\nssl:x:101:other,app\n";

    #[test]
    fn names_and_numbers_resolve_as_in_docker() {
        for (wanted, ids, groups, home) in [
            ("", (0, 0), &[0][..], "/root"),
            ("app", (999, 998), &[998, 101], "/home/app"),
            ("999", (999, 998), &[998, 101], "/home/app"),
            ("app:ssl", (999, 101), &[101], "/home/app"),
            ("1234", (1234, 0), &[0], "/"),
            ("1234:77", (1234, 77), &[77], "/"),
        ] {
            let (user, found) = resolve(wanted, &[], PASSWD, GROUPS).unwrap();
            assert_eq!(((user.uid, user.gid), &*user.groups, &*found), (ids, groups, home));
        }
        let error = |wanted| resolve(wanted, &[], PASSWD, GROUPS).unwrap_err();
        assert_eq!(error("nobody"), "the image has no user `nobody`");
        assert_eq!(error("app:staff"), "the image has no group `staff`");
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn numbers_hold_whatever_the_files_contain(uid: u32, gid: u32, files in "[a-c:,\n]{0,60}") {
            let (user, _) = resolve(&format!("{uid}:{gid}"), &[], &files, &files).unwrap();
            prop_assert_eq!((user.uid, user.gid), (uid, gid));
        }
    }
}
