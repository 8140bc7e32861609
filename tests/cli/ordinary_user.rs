//! Campaigns of an unprivileged user.

use crate::cli_support::{CALM, Ended, Home, names, program};
use std::os::unix::fs::chown;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Command;

const NOBODY: u32 = 65_534;

/// A folder of that user, with a copy of the program that the user may execute.
fn home() -> (Home, PathBuf) {
    let home = Home::with(CALM);
    let copy = home.install(program(), "chaos");
    chown(home.path(), Some(NOBODY), Some(NOBODY)).expect("root may do this");
    (home, copy)
}

#[test(needs(Namespaces, UnprivilegedNamespaces))]
fn an_unprivileged_user_gets_namespaces() {
    let (home, chaos) = home();
    let mut command = Command::new(chaos);
    command.args(["run", "w.yaml", "-n", "2"]).current_dir(home.path()).uid(NOBODY).gid(NOBODY);
    let ended = Ended::from(command.output().expect("the program starts")).code(0);
    assert!(ended.err.contains("on processes in network namespaces"), "{ended}");
    assert!(!ended.err.contains("warning"), "{ended}");
    assert_eq!(home.runs("reports").len(), 2);
    assert_eq!(names(&home.campaign("reports")), ["campaign.json", "index.html", "runs.jsonl"]);
}

/// Containers mount `/proc/sys` read-only.
fn limits_can_be_set() -> Result<(), String> {
    let mut command = Command::new("unshare");
    command.args(["--user", "--map-root-user", "test", "-w", "/proc/sys/user/max_user_namespaces"]);
    let writable = command.uid(NOBODY).gid(NOBODY).status().is_ok_and(|status| status.success());
    writable.then_some(()).ok_or_else(|| "needs a writable /proc/sys/user".to_owned())
}

/// Runs in a user namespace without privileges that allows no further ones, as on machines that forbid
/// user namespaces.
#[test(needs(UnprivilegedNamespaces, Check(limits_can_be_set)))]
fn refused_namespaces_are_reported_with_a_remedy() {
    let (home, chaos) = home();
    let words = "echo 0 > /proc/sys/user/max_user_namespaces || exit
        exec setpriv --bounding-set=-all --inh-caps=-all \"$0\" \"$@\"";
    let refused = |args: &[&str]| {
        let mut command = Command::new("unshare");
        command.args(["--user", "--map-root-user", "sh", "-c", words]).arg(&chaos).args(args);
        command.current_dir(home.path()).uid(NOBODY).gid(NOBODY);
        Ended::from(command.output().expect("unshare"))
    };
    let ended = refused(&["run", "w.yaml", "-n", "2"]).code(0);
    assert!(ended.err.contains("on processes on loopback"), "{ended}");
    let warning = "warning: nodes share the loopback device, with relays between them: ";
    let told = ended.err.lines().find_map(|line| line.strip_prefix(warning));
    assert!(told.is_some_and(|why| why.contains("is refused here (")), "{ended}");
    assert!(told.is_some_and(|why| why.contains("`chaos doctor` shows details")), "{ended}");

    let doctor = refused(&["doctor"]).code(69);
    assert!(doctor.out.contains("missing  namespaces"), "{doctor}");
    assert!(doctor.out.contains("fix: "), "{doctor}");
    let insisted = refused(&["run", "w.yaml", "--isolation", "namespaces", "--out", "o"]).code(69);
    assert!(insisted.err.contains("is refused here ("), "{insisted}");
    assert!(!home.path().join("o").exists(), "nothing ran, nothing is left");
}
