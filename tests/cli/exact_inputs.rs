//! Exact runs execute the programs that the user named, record what they depend on, and leave the host alone.

use crate::cli_support::{Ended, Home, names, program};
use serde_json::Value;
use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;
use tempfile::TempDir;

const REDIS: &str = "redis-server --port $CHAOS_PORT --protected-mode no --dir $CHAOS_DATA";

/// One exact run, saved in `out`.
const RUN: [&str; 9] =
    ["run", "w.yaml", "--exact", "--seed", "1", "--keep", "--no-shrink", "--out", "out"];

/// A short workload without faults. `more` are further keys of its target.
fn calm(run: &str, more: &str) -> Home {
    Home::with(&format!(
        "target:\n  run: {run}\n  client: redis\n  {more}\nnodes: 1\nrate: 50/s\nduration: 200ms\nfaults: []"
    ))
}

fn script(path: &Path, body: &str) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, format!("#!/bin/sh\n{body}\n")).unwrap();
    fs::set_permissions(path, Permissions::from_mode(0o755)).unwrap();
}

fn in_tmp() -> TempDir {
    tempfile::tempdir_in("/tmp").unwrap()
}

fn own_path() -> String {
    std::env::var("PATH").unwrap()
}

fn with_path(home: &Home, path: &str, args: &[&str]) -> Ended {
    home.command(args).env("PATH", path).env("TOKEN", "open-sesame").output().unwrap().into()
}

fn saved(home: &Home, out: &str) -> PathBuf {
    home.campaign(out).join("runs/1")
}

fn log(home: &Home) -> String {
    home.run_file("out", "nodes/n1/stderr.log")
}

#[test(slow, needs(Kernel, Program("redis-server")))]
fn the_first_program_in_path_runs() {
    let home = calm(REDIS, "");
    let other = home.path().join("other");
    script(&other.join("redis-server"), "echo the other one ran; exit 1");
    with_path(&home, &format!("{}:{}", own_path(), other.display()), &RUN).code(0);
    let first = with_path(&home, &format!("{}:{}", other.display(), own_path()), &RUN).code(2);
    assert!(first.words().contains("the other one ran"), "{first}");
}

#[test(slow, needs(Kernel, Program("redis-server")))]
fn a_program_in_tmp_runs_with_its_prefix_and_its_version_comes_from_the_guest() {
    let (prefix, links, unrelated) = (in_tmp(), in_tmp(), in_tmp());
    let server = prefix.path().join("usr/bin/my-server");
    script(&server, ". $(dirname $(readlink -f $0))/../share/start");
    script(&prefix.path().join("usr/share/start"), &format!("ls -A /tmp; exec {REDIS}"));
    symlink(server, links.path().join("my-server")).unwrap();
    let home = calm("my-server", "version: echo 1.2 on $(uname -n)");
    let ended = with_path(&home, &format!("{}:{}", links.path().display(), own_path()), &RUN);
    assert!(ended.err.contains("under test: 1.2 on chaos"), "{ended}");
    ended.code(0);
    let is_listed =
        |it: &TempDir| log(&home).contains(it.path().file_name().unwrap().to_str().unwrap());
    assert!(is_listed(&prefix) && !is_listed(&unrelated), "{}", log(&home));
}

#[test(slow, needs(Kernel, Program("redis-server")))]
fn a_command_may_name_a_program_in_tmp_and_a_hidden_file_is_explained() {
    let (code, data) = (in_tmp(), in_tmp());
    let (server, config) = (code.path().join("server"), data.path().join("db.conf"));
    script(&server, &format!("cat \"$@\" && exec {REDIS}"));
    fs::write(&config, "").unwrap();
    calm(&server.display().to_string(), "").chaos(&RUN).code(0);
    let ended = calm(&format!("{} {}", server.display(), config.display()), "").chaos(&RUN).code(2);
    assert!(ended.words().contains(&format!("runs do not see `{}`", config.display())), "{ended}");
}

#[test(slow, needs(Kernel, Program("redis-server")))]
fn a_replay_uses_the_saved_path_and_secrets_are_saved_by_name() {
    let home = calm(REDIS, "env: [TOKEN]");
    with_path(&home, &own_path(), &RUN).code(0);
    let verdict = home.run_file("out", "verdict.json");
    let environment = &serde_json::from_str::<Value>(&verdict).unwrap()["environment"];
    assert_eq!(environment["variables"], serde_json::json!(["TOKEN"]));
    let mut search = Command::new("grep");
    search.args(["-r", "open-sesame"]).arg(home.path());
    Ended::from(search.output().unwrap()).code(1);

    let other = home.path().join("other");
    script(&other.join("redis-server"), "exit 1");
    let path = format!("{}:{}", other.display(), own_path());
    let run = saved(&home, "out");
    let run = run.to_str().unwrap();
    let replay = with_path(&home, &path, &["replay", run, "--out", "again"]).code(0);
    assert!(replay.err.contains("using the PATH of the saved run"), "{replay}");
    assert!(!replay.err.contains("may differ"), "{replay}");
    assert_eq!(home.run_file("out", "history.jsonl"), home.run_file("again", "history.jsonl"));
    let shrink = with_path(&home, &path, &["shrink", run]).code(64);
    assert!(shrink.err.contains("using the PATH of the saved run"), "{shrink}");
    with_path(&home, &path, &["replay", &format!("{run}/plan.json"), "--exact"]).code(2);
}

#[test(slow, needs(Kernel))]
fn a_replay_from_another_directory_is_the_same() {
    let home = Home::with("target: raft\nnodes: 3\nduration: 200ms\nfaults: []");
    home.chaos(&RUN).code(0);
    let mut replay = home.command(&["replay", saved(&home, "out").to_str().unwrap(), "--out"]);
    Ended::from(replay.arg(home.path().join("again")).current_dir("/").output().unwrap()).code(0);
    assert_eq!(home.run_file("out", "history.jsonl"), home.run_file("again", "history.jsonl"));
}

/// Saved regressions are seeds, and depend on this.
#[test(slow, needs(Kernel, Program("redis-server")))]
fn an_empty_directory_in_path_does_not_change_a_seed() {
    let (home, empty) = (calm(REDIS, ""), in_tmp());
    home.chaos(&RUN).code(0);
    let path = format!("{}:/no/such/directory:{}", empty.path().display(), own_path());
    with_path(&home, &path, &[&RUN[..8], &["again"]].concat()).code(0);
    assert_eq!(home.run_file("out", "history.jsonl"), home.run_file("again", "history.jsonl"));
}

#[test(slow, needs(Kernel, Program("redis-server")))]
fn a_replay_names_the_script_that_changed() {
    let home = Home::with(
        "target: { run: sh start.sh, client: redis }\nnodes: 1\nrate: 50/s\nduration: 1s\n\
         swarm: false\nfaults: [kill: { every: 300ms, lasts: 20ms }]",
    );
    home.write("start.sh", &format!("echo >scratch; exec {REDIS}"));
    home.write("unused.sh", "");
    let failed = home.chaos(&RUN).code(1);
    let verdict: Value = serde_json::from_str(&home.run_file("out", "verdict.json")).unwrap();
    let files = verdict["exact"]["programs"].as_array().unwrap();
    let has = |name: &str| files.iter().any(|file| file["path"].as_str().unwrap().contains(name));
    assert!(has("/redis-server") && has("/libc.so") && has("/start.sh"), "{files:?}");
    assert!(!has("unused.sh") && !has(&format!("{}/scratch", home.path().display())), "{files:?}");

    home.write("start.sh", &format!("exec {REDIS} $(cat options)"));
    home.write("options", "--appendonly yes");
    home.write("unused.sh", "true");
    let replay = home.shell(failed.replay()).code(3);
    assert!(replay.words().contains("since the run was saved, `start.sh` changed"), "{replay}");
    assert!(replay.err.contains("from the saved run: `start.sh` changed\n"), "{replay}");
    let new = replay.err.lines().find(|line| line.contains("files that the saved run did not"));
    assert!(new.is_some_and(|line| line.contains("/options`")), "{replay}");
}

#[test(slow, needs(Kernel, Program("redis-server")))]
fn a_node_has_the_usual_devices() {
    let home = calm("bash start.sh", "");
    let checks = "set -e\ncat <(echo substituted)\necho piped | cat /dev/stdin\n\
                  echo to-stdout >/dev/stdout\necho to-stderr >/dev/stderr\n\
                  exec 3<>/dev/ptmx\ntest -t 3 -a -c /dev/pts/0\n";
    home.write("start.sh", &format!("{checks}exec {REDIS}"));
    home.chaos(&RUN).code(0);
    assert!(log(&home).starts_with("substituted\npiped\nto-stdout\nto-stderr\n"), "{}", log(&home));
}

#[test(slow, needs(Kernel, Program("redis-server")))]
fn a_node_cannot_write_to_the_host() {
    let home = calm("sh start.sh", "");
    let own = home.path().join("own");
    fs::create_dir(&own).unwrap();
    let own_text = own.display();
    home.write(
        "start.sh",
        &format!(
            "cd $CHAOS_DATA; mkdir memory host\n\
             mount -t tmpfs none memory && echo mounted tmpfs\n\
             mount -t hostfs -o {own_text} none host || echo hostfs was refused\n\
             mount -o remount,rw /\n\
             touch host/through-a-mount {own_text}/directly && echo wrote\n\
             exec {REDIS}"
        ),
    );
    home.chaos(&RUN).code(0);
    assert_eq!(names(&own), Vec::<String>::new());
    for line in ["mounted tmpfs\n", "hostfs was refused\n", "wrote\n"] {
        assert!(log(&home).contains(line), "{}", log(&home));
    }
}

#[test(slow, needs(Kernel, Mounts))]
fn exact_runs_need_no_room_in_dev_shm() {
    let home = Home::with("target: raft\nnodes: 1\nduration: 100ms\nfaults: []");
    let script = "mount -t tmpfs -o noexec,size=1m none /dev/shm && exec \"$@\"";
    let mut command = Command::new("unshare");
    command.args(["--mount", "sh", "-c", script, "sh"]);
    command.arg(program()).args(RUN).current_dir(home.path()).env("TMPDIR", "/dev/shm");
    Ended::from(command.output().unwrap()).code(0);
}
