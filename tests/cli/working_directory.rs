//! In real time, the working directory behaves as usual, and a report has only what its run wrote there.

use crate::cli_support::{Ended, Home, names, program};
use crate::diagnostics::codes;
use std::os::unix::fs::{MetadataExt, chown};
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
pub(crate) fn with_mounts(home: &Home, script: &str, args: &[&str]) -> Ended {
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

#[test(needs(Root, Namespaces, Mounts, UnprivilegedNamespaces))]
fn mounts_below_the_directory_of_an_unprivileged_user_are_private_too() {
    let home = Home::new();
    home.install(program(), "chaos");
    let script = format!(
        r#"mkdir sub; mount -t tmpfs none sub; echo user | tee sub/file top > bound; mount --bind bound bound
        chown -R {NOBODY}:{NOBODY} .; shift
        HOME=$PWD XDG_CACHE_HOME=$PWD/.cache setpriv --reuid {NOBODY} --regid {NOBODY} --clear-groups ./chaos "$@" >&2; cat sub/file top bound"#
    );
    let test =
        "for file in sub/file top bound; do grep user $file && echo test > $file || exit; done";
    let ended = with_mounts(&home, &script, &["test", "--real-time", "-n2", "--keep", "--", test]);
    assert_eq!(ended.code(0).out, "user\nuser\nuser\n");
    let runs = home.campaign("reports").join("runs");
    let list = home.read(runs.join(&names(&runs)[0]).join("written.txt"));
    assert_eq!(list, "bound: 5 bytes\nsub/file: 5 bytes\ntop: 5 bytes\n");
}

/// The kernel stacks at most two overlays.
#[test(needs(Root, Namespaces, Mounts))]
fn without_a_view_no_node_starts_and_the_advice_helps() {
    let script = r#"mkdir -p empty layers; mount -t tmpfs none layers; cd layers; mkdir 0 1 2 upper work
        cp ../w.yaml ../get ../put ../mine ../old 0; mount -t overlay -o lowerdir=0:../empty none 1
        mount -t overlay -o lowerdir=1,upperdir=upper,workdir=work none 2; cd 2; code=0; "$@" >&2 || code=$?
        cat mine; exit $code"#;
    let refused = with_mounts(&home(), script, &RUN).code(69);
    let advice = ["`--write-through`", "layers/2`"];
    assert!(advice.iter().all(|text| refused.err.contains(text)), "{refused}");
    assert_eq!(refused.out, "user\n");
    let ended = with_mounts(&home(), script, &["run", "w.yaml", "-n1", "--write-through"]);
    assert_eq!(ended.code(0).out, "node\n");
}

fn prepare(home: &Home, script: &str) {
    let prepared = Command::new("sh").args(["-ec", script]).current_dir(home.path()).status();
    assert!(prepared.unwrap().success());
}

/// Lets root run a script that prepares the directory, and then runs a test in real time as a user.
fn test_as(user: u32, home: &Home, script: &str, test: &[&str]) -> Ended {
    prepare(home, script);
    let mut command = Command::new(home.install(program(), "chaos"));
    command.args(["test", "--real-time", "-n3", "-j2", "--"]).args(test).current_dir(home.path());
    command.env("HOME", home.path()).env_remove("XDG_CACHE_HOME");
    command.uid(user).gid(user).output().unwrap().into()
}

/// Each of these fails in a plain overlay, at least in a user namespace.
const FILES: &str = r#"
#include <assert.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

int main(void) {
    assert(rename("index", "index.old") == 0);
    char *mapped = mmap(0, 1, PROT_READ, MAP_SHARED, open("data/a", O_RDONLY), 0), linked;
    assert(*mapped == 'o' && write(open("data/a", O_WRONLY), "n", 1) == 1 && *mapped == 'n');
    assert(read(open("data/b", O_RDONLY), &linked, 1) == 1 && linked == 'n');
    assert(creat("team/new", 0644) >= 0);
}
"#;
const PREPARE_FILES: &str = "cc files.c -o files; mkdir index data team; touch index/one; echo old > data/a; ln data/a data/b";

#[test(needs(Namespaces, UnprivilegedNamespaces, Program("cc")))]
fn a_small_project_behaves_like_a_directory() {
    for user in [0, NOBODY] {
        let home = Home::new();
        home.write("files.c", FILES);
        let script = format!("{PREPARE_FILES}; chown -R {user}:{user} .; chgrp 4242 team");
        test_as(user, &home, &script, &["./files"]).code(0);
    }
}

#[test(slow, needs(Kernel, Program("cc")))]
fn in_an_exact_run_only_a_write_to_a_large_mapped_file_is_unknown() {
    for (size, code) in [("4", 0), ("3M", 2)] {
        let home = Home::new();
        home.write("files.c", FILES);
        prepare(&home, &format!("{PREPARE_FILES}; truncate -s {size} data/a"));
        let ended = home.chaos(&["test", "-n2", "--", "./files"]).code(code);
        assert_eq!(ended.words().contains("`a` was opened for writing"), code == 2, "{ended}");
        assert!(home.read("data/b").starts_with("old"));
    }
}

#[test(needs(Namespaces, UnprivilegedNamespaces))]
fn a_large_directory_keeps_its_hard_links() {
    for user in [0, NOBODY] {
        let script = format!(
            "mkdir large; cd large; seq 300 | xargs touch; ln 1 link; chown -R {user}:{user} .."
        );
        test_as(user, &Home::new(), &script, &["echo new >> large/1; grep new large/link"]).code(0);
    }
}

#[test(needs(Namespaces, UnprivilegedNamespaces, Program("perl")))]
fn an_unprivileged_user_can_rename_a_large_directory() {
    let home = Home::new();
    let script =
        format!("mkdir large; cd large; seq 300 | xargs touch; chown -R {NOBODY}:{NOBODY} ..");
    test_as(NOBODY, &home, &script, &["perl", "-e", "rename('large', 'moved') or die $!"]).code(0);
}

#[test(needs(Namespaces, Mounts))]
fn a_report_has_only_bytes_that_the_run_wrote() {
    // A hidden directory is not copied, so the overlay handles its files.
    for directory in ["copied", ".overlaid"] {
        let home = Home::new();
        std::fs::create_dir(home.path().join(directory)).unwrap();
        for name in ["mode", "same", "appended", "renamed", "removed"] {
            home.write(&format!("{directory}/{name}"), "password=of-the-user\n");
        }
        let test = format!(
            "cd {directory}; chmod 600 mode appended; touch same; echo ran >> appended; mv renamed moved; \
             echo more >> moved; rm removed; echo new > new"
        );
        home.chaos(&["test", "--real-time", "-n1", "--seed=1", "--keep", "--", &test]).code(0);
        let list = home.run_file("reports", "written.txt").replace(&format!("{directory}/"), "");
        let expected = "appended: 25 bytes\nmoved: 26 bytes, not kept because it has your own data\n\
                        new: 4 bytes\nremoved: removed\nrenamed: removed\n";
        assert_eq!(list, expected);
        let written = home.campaign("reports").join("runs/1/written").join(directory);
        assert_eq!(names(&written), ["appended", "new"]);
        assert_eq!(home.read(written.join("appended")), format!("{}ran\n", "*".repeat(21)));
        assert_eq!(written.join("appended").metadata().unwrap().mode() & 0o777, 0o600);
    }
}
