//! In real time, writes to the working directory stay in their run.

use crate::cli_support::{Ended, Home, names, program};
use crate::diagnostics::codes;
use std::os::unix::fs::chown;
use std::os::unix::process::CommandExt;
use std::process::Command;

const NOBODY: u32 = 65_534;
/// The node, a step of `setup` and the client all write. The client needs what the other two wrote.
const WORKLOAD: &str = "
target:
  run: cat mine; echo node > $PWD/mine; rm old; mkdir empty; ln -s mine link; echo node > $CHAOS_DATA/own; echo up; exec sleep 999
  ready: up
  setup: [{ run: mkdir -p store && echo setup > store/setup }]
  client:
    command: { get: 'sh get ${key}', put: 'sh put ${key} ${value}' }
    missing: none
nodes: 1
clients: 1
duration: 200ms
rate: 20/s
faults: []
timeouts: { attempt: 30s, operation: 30s }
recovery: 5m
";
const RUN: [&str; 9] =
    ["run", "w.yaml", "--seed=1", "-n2", "-j2", "--keep", "--no-shrink", "--format", "json"];

fn home() -> Home {
    let home = Home::with(WORKLOAD);
    home.write("get", "grep -q node mine && { cat store/k$1 2>&- || echo none; }");
    home.write("put", "echo $2 > store/k$1 && echo OK");
    home.write("mine", "user\n");
    home.write("old", "");
    home
}

fn assert_private(home: &Home, ended: &Ended) {
    assert_eq!(home.read("mine"), "user\n");
    assert!(home.path().join("old").exists() && !home.path().join("store/setup").exists());
    assert!(codes(ended).contains(&"note files-written".to_owned()), "{ended}");
    for run in ["runs/1", "runs/2"] {
        let saved = |path| home.read(home.campaign("reports").join(run).join(path));
        assert_eq!(saved("nodes/n1/stderr.log"), "user\nup\n");
        assert_eq!(saved("written/mine") + &saved("written/store/setup"), "node\nsetup\n");
        let list = saved("written.txt");
        assert!(list.contains("old: removed") && !list.contains("own"), "{list}");
        assert!(list.contains("empty: a new or") && list.contains("link: a symbolic"), "{list}");
    }
}

#[test(needs(Namespaces, Mounts))]
fn each_run_has_its_own_writes_and_saves_them() {
    for flags in [&[][..], &["--data-dir", "disks"]] {
        let home = home();
        assert_private(&home, &home.chaos(&[&RUN[..], flags].concat()).code(0));
    }
}

#[test(needs(Namespaces, UnprivilegedNamespaces))]
fn an_unprivileged_user_gets_that_too() {
    let home = home();
    let mut command = Command::new(home.install(program(), "chaos"));
    for name in names(home.path()).iter().map(String::as_str).chain(["."]) {
        chown(home.path().join(name), Some(NOBODY), Some(NOBODY)).unwrap();
    }
    command.args(RUN).current_dir(home.path()).uid(NOBODY).gid(NOBODY);
    assert_private(&home, &Ended::from(command.output().unwrap()).code(0));
}

/// Runs a script in a mount namespace of its own. `"$@"` is chaos with these arguments.
fn with_mounts(home: &Home, script: &str, args: &[&str]) -> Ended {
    let mut command = Command::new("unshare");
    command.args(["--mount", "sh", "-ec", script, "sh"]).arg(program()).args(args);
    command.current_dir(home.path()).output().unwrap().into()
}

#[test(needs(Root, Namespaces, Mounts))]
fn a_mount_below_the_directory_is_visible_and_private() {
    let script = r#"mkdir 'a b'; mount -t tmpfs none 'a b'; echo user > 'a b/file'; "$@" >&2; cat 'a b/file'"#;
    let test = "grep user 'a b/file' && echo test > 'a b/file' && mv 'a b/file' 'a b/moved'";
    let ended = with_mounts(&Home::new(), script, &["test", "--real-time", "-n2", "--", test]);
    assert_eq!(ended.code(0).out, "user\n");
}

/// No overlay can cover a file that is mounted by itself.
#[test(needs(Root, Namespaces, Mounts))]
fn without_a_view_no_node_starts_and_the_advice_helps() {
    let (home, script) = (home(), r#"mount --bind get get; exec "$@""#);
    let refused = with_mounts(&home, script, &RUN).code(69);
    assert!(
        ["`--write-through`", "/get`"].iter().all(|text| refused.err.contains(text)),
        "{refused}"
    );
    assert_eq!(home.read("mine"), "user\n");
    with_mounts(&home, script, &["run", "w.yaml", "-n1", "--write-through"]).code(0);
    assert_eq!(home.read("mine"), "node\n");
}
