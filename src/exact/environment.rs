//! The environment of a run. It is as small as possible, because whatever programs see can change their course: a
//! longer `PATH` makes a shell search longer.

use chaos::plan::Plan;
use chaos::plan::server::ServerPlan;
use std::env;
use std::path::{Path, PathBuf};

/// Where every machine has programs.
const STANDARD: [&str; 6] =
    ["/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"];

/// The variables that the tester has inside. `programs` are those that it starts itself.
pub(super) fn variables(plan: Option<&Plan>, programs: &[PathBuf]) -> Vec<(String, String)> {
    let server = plan.and_then(|plan| plan.target.server.as_ref());
    let named = server.into_iter().flat_map(ServerPlan::variables);
    let value = |name: &str| Some((name.to_owned(), env::var(name).ok()?));
    // Only a command of the user's may need all of the user's programs.
    let own = server.and_then(|_| env::var_os("PATH")).unwrap_or_default();
    let own = env::split_paths(&own).filter(|folder| folder.is_dir());
    // Chaos itself is not looked for, and everybody has it elsewhere.
    let chaos = env::current_exe().ok();
    let folders = programs.iter().filter(|program| chaos.as_ref() != Some(program));
    let folders = folders.filter_map(|program| program.parent().map(Path::to_owned));
    let path = path(folders.chain(own));
    [("PATH".to_owned(), path)].into_iter().chain(named.filter_map(value)).collect()
}

/// These folders, and then those of every machine.
fn path(folders: impl Iterator<Item = PathBuf>) -> String {
    let mut path: Vec<String> = Vec::new();
    for folder in folders.map(|folder| folder.to_string_lossy().into_owned()) {
        let is_standard = STANDARD.contains(&&*folder) || folder.ends_with("/games");
        if !is_standard && !path.contains(&folder) {
            path.push(folder);
        }
    }
    path.extend(STANDARD.map(str::to_owned));
    path.join(":")
}

#[cfg(test)]
mod tests {
    use super::{STANDARD, path};
    use std::path::PathBuf;

    #[test]
    fn two_users_with_the_same_programs_have_the_same_path() {
        let of = |folders: &[&str]| path(folders.iter().map(PathBuf::from));
        let standard = STANDARD.join(":");
        assert_eq!(of(&["/usr/bin", "/bin", "/usr/games"]), standard);
        assert_eq!(of(&["/opt/db", "/bin", "/opt/db"]), format!("/opt/db:{standard}"));
    }
}
