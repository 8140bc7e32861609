//! Exact runs.

mod cost;
mod disks;
mod loops;
mod shell;
mod snapshots;
mod why;

use crate::cli_support::{Ended, Home, names, program, repository};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Answers are given before they are safe, and all nodes are killed: acknowledged writes are lost.
const FORGETFUL: &str = "target: { name: raft, mutant: ack-before-sync }\nnodes: 3\nduration: 1s\n\
                         faults:\n  - kill: { victims: [all], every: 300ms, lasts: 100ms }\n";

/// The content of all files below a folder.
fn content(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    for name in names(folder) {
        let path = folder.join(name);
        match path.is_dir() {
            true => files.extend(content(&path)),
            false => drop(files.insert(path.clone(), fs::read(path).expect("a file"))),
        }
    }
    files
}

#[test(slow, needs(Kernel))]
fn the_same_seed_gives_the_same_bytes_for_real_processes() {
    let home = Home::with(FORGETFUL);
    let run = |out| {
        let args = ["run", "w.yaml", "--exact", "--seed", "7", "-n", "2", "--no-shrink", "--keep"];
        home.chaos(&[&args[..], &["--out", out]].concat());
        let runs = home.campaign(out).join("runs");
        assert_eq!(names(&runs), ["7", "8"]);
        let files = content(&runs).into_iter();
        // Pages and verdicts name the command that repeats the run, with its folder.
        let recorded = files.filter(|(path, _)| path.extension().is_some_and(|it| it == "jsonl"));
        let inside = |path: PathBuf| path.strip_prefix(&runs).map(Path::to_path_buf);
        recorded.map(|(path, bytes)| (inside(path).expect("below"), bytes)).collect::<Vec<_>>()
    };
    let (first, second) = (run("a"), run("b"));
    assert!(first.iter().any(|(path, bytes)| path.ends_with("history.jsonl") && bytes.len() > 999));
    assert!(first == second, "the files differ");
}

#[test(slow, needs(Kernel))]
fn a_failure_comes_back() {
    let home = Home::with(FORGETFUL);
    // A concurrent run could fail too, and add its later violations to the finding.
    let args = ["run", "w.yaml", "--exact", "--seed", "1", "--until-fail", "--no-shrink", "-j1"];
    let found = home.chaos(&args).code(1);
    let again = home.shell(found.replay()).code(1);
    // From the violation to the commands that repeat it.
    let story = |ended: &Ended| {
        let lines = ended.out.lines().skip_while(|line| !line.contains("✗")).skip(1);
        lines.take_while(|line| !line.contains("look")).collect::<String>()
    };
    assert!(story(&found).len() > 20, "{found}");
    assert_eq!(story(&found), story(&again));
}

#[test(needs(Kernel))]
fn a_node_can_be_asked_at_any_moment() {
    let home = Home::with(FORGETFUL);
    let ask = |at| {
        let args = ["replay", "w.yaml", "--exact", "--seed", "7", "--until", at, "--in", "n2"];
        home.chaos(&[&args[..], &["--", "cat", "/proc/uptime"]].concat()).code(0).out
    };
    let uptime = |text: String| text.split(' ').next()?.parse::<f64>().ok();
    let (early, late) =
        (uptime(ask("200ms")).expect("a time"), uptime(ask("700ms")).expect("a time"));
    assert!((late - early - 0.5).abs() < 0.02, "{early} and {late}");
}

#[test(slow, needs(Kernel, Program("redis-server")))]
fn a_command_in_a_node_has_the_variables_of_its_server() {
    let run = "redis-server --port $CHAOS_PORT --protected-mode no";
    let home =
        Home::with(&format!("target: {{ run: {run}, client: redis }}\nnodes: 2\nfaults: []"));
    let args = ["replay", "w.yaml", "--exact", "--seed", "1", "--until", "1ms", "--in", "n2", "--"];
    let command = ["sh", "-c", "test -d \"$CHAOS_SHARED\" && echo $CHAOS_ID $NODE"];
    assert_eq!(home.chaos(&[&args[..], &command].concat()).code(0).out, "n2 n2\n");
}

#[test(slow, needs(Kernel))]
fn a_campaign_ends_if_its_program_is_deleted() {
    let home = Home::with("target: raft\nnodes: 1\nduration: 100ms\nfaults: []");
    let script = "cp \"$0\" copy; ./copy run w.yaml --exact -n 9999 -j 1 --out out & \
                  until grep -qs seed out/*/runs.jsonl; do kill -0 $! || exit; sleep 0.1; done; \
                  rm copy; wait $!";
    let mut shell = Command::new("sh");
    shell.args(["-c", script]).arg(program()).current_dir(home.path());
    let ended = Ended::from(shell.output().expect("a shell")).code(2);
    assert!(ended.words().contains("chaos was replaced or deleted while it ran"), "{ended}");
    let runs = fs::read_to_string(home.campaign("out").join("runs.jsonl")).expect("its runs");
    assert_eq!(runs.lines().filter(|run| run.contains("was replaced")).count(), 1);
}

#[test(slow, needs(Kernel, Python))]
fn a_program_that_computes_for_ever_makes_the_run_unknown() {
    let home = Home::with("target: { run: python3 count.py, client: redis }");
    home.write("count.py", "n = 0\nwhile True: n += 1\n");
    let ended = home.chaos(&["run", "w.yaml", "--exact"]).code(2);
    let why = "python3 computed for 10 s without a system call";
    assert!(ended.words().contains(why), "{ended}");
}

#[test(slow, needs(Kernel, Program("redis-server")))]
fn a_power_cut_loses_only_what_was_not_synced() {
    for (sync, code) in [("no", 1), ("always", 0)] {
        let home = Home::with(&redis(sync, "power-cut: { every: 300ms, lasts: 20ms }"));
        home.chaos(&["run", "w.yaml", "--seed", "1", "--no-shrink"]).code(code);
    }
}

#[test(slow, needs(Kernel, Program("redis-server")))]
fn a_full_disk_gets_room_again_even_without_power() {
    let faults = "disk: { kinds: [full], every: 200ms, lasts: 100ms }, power-cut: { every: 400ms, lasts: 200ms }";
    let home = Home::with(&redis("always", faults));
    home.chaos(&["run", "w.yaml", "--seed", "1", "-n", "4", "--no-shrink"]).code(0);
}

/// If the server lived on, its next start would find the port in use.
#[test(slow, needs(Kernel, Program("redis-server")))]
fn a_kill_reaches_a_process_that_left_its_group() {
    let workload = redis("always", "kill: { every: 300ms, lasts: 2ms }");
    let home = Home::with(&workload.replace("exec ", "setsid --fork --wait "));
    home.chaos(&["run", "w.yaml", "--exact", "--seed", "1", "--no-shrink"]).code(0);
}

#[test(slow, needs(Kernel, Program("redis-server"), Python))]
fn a_node_sees_its_clock_jump() {
    let watch = "from time import *\nlead = time() - monotonic()\n\
                 while abs(time() - monotonic() - lead) < 0.01: sleep(0.02)\nprint('a jump')";
    for (fault, jumps) in [("clock: { kinds: [jump], every: 200ms }", true), ("pause: {}", false)] {
        let home = Home::with(&redis("no", fault).replace("run: ", "run: python3 watch.py & "));
        home.write("watch.py", watch);
        assert_eq!(log_of_a_run(&home).contains("a jump"), jumps);
    }
}

#[test(slow, needs(Kernel, Program("redis-server")))]
fn a_long_log_says_that_its_beginning_is_left_out() {
    for (lines, start) in [(900, "first"), (3_000, "[chaos left out")] {
        let noise = format!("run: echo first; seq -f %999g {lines}; ");
        let log = log_of_a_run(&Home::with(&redis("no", "pause: {}").replace("run: ", &noise)));
        assert!(log.starts_with(start) && log.contains("Ready to accept"), "{log:.99}");
    }
}

fn log_of_a_run(home: &Home) -> String {
    home.chaos(&["run", "w.yaml", "--exact", "--seed", "1", "--keep", "--out", "out"]).code(0);
    home.run_file("out", "nodes/n1/stderr.log")
}

/// One Redis, which needs room on its disk to start.
fn redis(sync: &str, faults: &str) -> String {
    let run = "echo >$(mktemp) && exec redis-server --port $CHAOS_PORT --dir $CHAOS_DATA --protected-mode no";
    format!(
        "target:\n  run: {run} --appendonly yes --appendfsync {sync}\n  client: redis\n\
         nodes: 1\nkeys: 9\nrate: 50/s\nduration: 1500ms\nswarm: false\nfaults: [{faults}]"
    )
}

#[test(slow, needs(Kernel))]
fn too_little_time_to_shrink_is_not_told_as_no_violation() {
    let args = ["shrink", "w.yaml", "--exact", "--seed", "1", "--time", "1ms"];
    let ended = Home::with(FORGETFUL).chaos(&args).code(2);
    assert!(ended.out.contains("try a longer --time"), "{ended}");
}

#[test(slow, needs(Kernel, Program("redis-server"), Python))]
fn the_benchmark_tells_a_found_bug_from_a_missed_one() {
    let home = Home::new();
    let bug = |sync: &str| {
        home.write(
            &format!("{sync}.yaml"),
            &redis(sync, "power-cut: { every: 300ms, lasts: 20ms }"),
        );
        let file = home.path().join(format!("{sync}.yaml"));
        format!("[{sync}]\nwhat = '{sync}'\nreport = 'r'\nworkload = {file:?}\nruns = 2\n")
    };
    home.write("bugs.toml", &["no", "always"].map(bug).concat());
    let known = |time: &str| {
        let mut known = Command::new(repository("benches/hunt/known.py"));
        known.args(["--bugs", "bugs.toml", "--shrink", time, "--out", "out", "--chaos"]);
        known.arg(program()).current_dir(home.path());
        Ended::from(known.output().expect("it starts")).code(1)
    };
    let ended = known("1ms");
    let rows: Vec<&str> = ended.out.lines().skip(2).collect();
    assert!(rows[0].contains(") | 1 | ") && rows[0].ends_with("not shrunk | yes |"), "{ended}");
    assert!(rows[1].contains("**missed** in 2"), "{ended}");
    assert!(rows[3].starts_with("0 of 1 failures shrank"), "{ended}");

    // Only the shrinking is done again, and ends as soon as the case is readable.
    let again = known("10m");
    assert!(again.out.contains("1 of 1 failures shrank to at most 10 operations"), "{again}");
    let entries = std::fs::read_dir(home.path().join("out/known-no")).unwrap();
    assert_eq!(entries.filter(|it| it.as_ref().unwrap().path().is_dir()).count(), 1);
    assert_eq!(known("10m").out, again.out);
}

#[test(slow, needs(Kernel))]
fn a_run_without_the_wanted_log_line_is_not_shrunk() {
    let args = ["shrink", "w.yaml", "--exact", "--seed", "1", "--log", "no node says this"];
    let ended = Home::with(FORGETFUL).chaos(&args).code(64);
    assert!(ended.err.contains("no violation with `no node says this`"), "{ended}");
}

#[test]
fn without_the_kernel_the_way_to_get_it_is_told() {
    let home = Home::with(FORGETFUL);
    let ended =
        home.command(&["run", "w.yaml", "--exact"]).env("CHAOS_KERNEL", "/nowhere").output();
    let ended = Ended::from(ended.expect("the program starts")).code(69);
    assert!(ended.err.contains("`chaos kernel"), "{ended}");
}
