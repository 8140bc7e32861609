//! The versions of Linux that our additions fit.

/// The version that `chaos kernel` downloads. `.ci/linux` reads this line and the checksum.
pub(super) const PINNED: &str = "7.2.13";
/// Of its `.tar.xz`. kernel.org lists it in `sha256sums.asc`, beside the tarball.
pub(super) const SHA256: &str = "08e7b0c4f2dd1971f972da274b5e589a98989390ac56acd7a1a5af922363ea6c";

/// The series that are known to work, the preferred one first.
pub(super) const TESTED: [&str; 2] = ["7.2", "7.3"];

/// The first series of Linux that has all the lines which `hooks.diff` needs.
const OLDEST: [u32; 2] = [6, 19];

/// The series of a source tree, if its `Makefile` shows that it cannot fit.
pub(super) fn too_old(makefile: &str) -> Option<String> {
    let number = |name| makefile.lines().find_map(|line| line.strip_prefix(name)?.parse().ok());
    let (major, minor) = (number("VERSION = ")?, number("PATCHLEVEL = ")?);
    ([major, minor] < OLDEST).then(|| format!("{major}.{minor}"))
}

#[cfg(test)]
mod tests {
    use super::too_old;

    #[test]
    fn versions_are_compared_as_numbers() {
        let check =
            |major, minor| too_old(&format!("# Linux\nVERSION = {major}\nPATCHLEVEL = {minor}\n"));
        assert_eq!(check(6, 8).as_deref(), Some("6.8"));
        assert_eq!([check(6, 19), check(7, 0), too_old("")], [None, None, None]);
    }
}
