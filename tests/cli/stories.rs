//! The story of a failure, as `chaos logs --story` prints it and as the JSON of a campaign has it.

use crate::cli_support::{Home, names, repository, says};
use std::fs;
use std::path::PathBuf;

/// The folder of the only run that was saved.
fn saved(home: &Home) -> PathBuf {
    let runs = home.campaign("reports").join("runs");
    runs.join(&names(&runs)[0])
}

fn story(home: &Home, run: &std::path::Path) -> String {
    home.chaos(&["logs", run.to_str().unwrap(), "--story"]).code(0).out
}

/// The plans are stored, so a change of the search or of shrinking changes no snapshot.
#[test]
fn counterexamples_of_each_protocol_have_their_stories() {
    for mutant in ["vote-not-synced", "deposed-leader-read", "bully-late-table", "no-fencing"] {
        let (home, plan) = (Home::new(), repository(&format!("tests/cli/stories/{mutant}.json")));
        home.chaos(&["replay", plan.to_str().unwrap(), "--sim"]).code(1);
        insta::with_settings!({ snapshot_path => "stories", prepend_module_to_snapshot => false }, {
            insta::assert_snapshot!(mutant, story(&home, &saved(&home)));
        });
    }
}

#[test]
fn a_long_run_has_at_most_sixty_rows_with_the_verdict_among_them() {
    let home = Home::new();
    let run = "run raft-kv --sim --mutant deposed-leader-read --until-fail --seed 1 -j 1 --no-shrink --format json";
    let report = home.uncached(run, &[]).code(1).json();
    let rows = report["findings"][0]["evidence"]["story"].as_array().unwrap();
    assert!((10..=60).contains(&rows.len()), "{}", rows.len());
    assert!(rows.iter().any(|row| row.to_string().contains("this result violates linearizable")));
    let steps = fs::read_to_string(saved(&home).join("steps.jsonl")).unwrap();
    assert!(steps.lines().count() > 1000);
}

#[test]
fn a_duplicate_that_arrives_with_its_original_is_a_step() {
    let home = Home::with(
        "target: { name: raft, mutant: truncate-on-stale-append }\nnodes: 3\nswarm: false\n\
         network: { delay: 1ms, jitter: 0ms, duplicate: 50% }\nfaults: []",
    );
    home.uncached("run w.yaml --sim --until-fail --seed 1 -j 1 --no-shrink", &[]).code(1);
    let story = story(&home, &saved(&home));
    assert!(story.contains("! a duplicate") && story.contains("fsync"), "{story}");
}

#[test]
fn a_truncated_record_of_steps_is_not_believed() {
    let (home, plan) = (Home::new(), repository("tests/cli/stories/deposed-leader-read.json"));
    home.chaos(&["replay", plan.to_str().unwrap(), "--sim"]).code(1);
    let (run, file) = (saved(&home), saved(&home).join("steps.jsonl"));
    let steps = fs::read_to_string(&file).unwrap();
    fs::write(&file, String::from_iter(steps.split_inclusive('\n').take(10))).unwrap();
    let story = story(&home, &run);
    assert!(story.contains("n1 leader in term 8") && !story.contains("fsync"), "{story}");
    fs::write(&file, &steps[..20]).unwrap();
    let ended = home.chaos(&["logs", run.to_str().unwrap(), "--story"]).code(64);
    assert!(ended.err.contains("steps.jsonl, line 1") && ended.err.contains("Without"), "{ended}");
}

#[test]
fn a_run_of_the_first_release_has_a_story() {
    let story = story(&Home::new(), &repository("tests/promises/cf0f6e1/run"));
    let mut rest = story.as_str();
    for row in ["LEADER in term 1", "⚡ kill n1", "← RESTART", "✗ n1: became leader in term 2"]
    {
        rest = rest.split_once(row).unwrap_or_else(|| panic!("{row}: {story}")).1;
    }
}

/// The first example of the README. Its counterexample ends with the stale read, so only the whole run shows that the
/// write was not lost.
#[test(slow)]
fn the_terminal_and_the_report_of_a_counterexample_have_one_title_and_one_count() {
    let home = Home::new();
    let run = "run raft-kv-partitions --mutant deposed-leader-read --sim --seed 224 -n 1";
    let ended = home.uncached(run, &[]).code(1);
    let title = ended.out.lines().find(|line| line.contains("Stale read")).unwrap().trim();
    let page = home.read(saved(&home).join("shrunk/report.html"));
    assert!(page.contains(&format!("-->{title}<!--")), "{title}");
    // The campaign's shrinking has a time limit, which a busy machine may reach.
    let shrunk = saved(&home).join("shrunk");
    let minimal =
        home.chaos(&["shrink", shrunk.to_str().unwrap(), "--sim", "--time", "30m"]).code(1);
    says(&minimal, "shrunk to 2 operations and 1 fault, 2 clients");
}

/// It prints a banner, and its recovery removes its log.
const FORGETFUL: &str = r#"
const fs = require('node:fs');
const log = `${process.env.CHAOS_DATA}/wal`;
for (let line = 0; line < 30; line++) console.log(`banner ${'abcdefghijklmnopqrstuvwxyzABCD'[line].repeat(5)}`);
const isRestart = fs.existsSync(log);
if (isRestart) fs.renameSync(log, `${log}.bad`);
else fs.writeFileSync(log, 'abc');
console.log(isRestart ? 'skipping the old log' : 'a new log');
const values = new Map();
require('node:net').createServer((socket) => {
  require('node:readline').createInterface({ input: socket }).on('error', () => {}).on('line', (line) => {
    const [command, key, value] = line.split(' ');
    if (command === 'SET') values.set(key, value);
    socket.write(`${command === 'SET' ? 'OK' : values.get(key) ?? 'none'}\n`);
  });
}).listen(process.env.CHAOS_PORT);
"#;

#[test(slow, needs(Namespaces, Program("node")))]
fn a_restart_shows_the_files_of_a_real_program_but_not_its_banner() {
    let home = Home::with(
        "target:\n  run: node server.cjs\n  client: { tcp: { get: 'GET ${key}', put: 'SET ${key} ${value}' }, missing: none }\n\
         nodes: 1\nsteps: [{ inject: { fault: { kill: {} }, nodes: [n1], as: crash } }, { end: crash }]",
    );
    home.write("server.cjs", FORGETFUL);
    home.uncached("run w.yaml -n 1 --seed 1 --no-shrink", &[]).code(1);
    let story = story(&home, &saved(&home));
    for text in
        ["on its disk: wal (3 B)", "skipping the old log", "gone at the end of the run: wal"]
    {
        assert!(story.contains(text), "{text}: {story}");
    }
    assert!(story.matches("banner").count() <= 9, "{story}");
}

/// It hangs at its second start.
const LOCKED: &str = r#"
import os, socket, threading, time
if os.path.exists(os.environ["CHAOS_DATA"] + "/lock"):
    print("waiting for the lock", flush=True)
    time.sleep(1e6)
open(os.environ["CHAOS_DATA"] + "/lock", "w").close()
server, values = socket.create_server(("", int(os.environ["CHAOS_PORT"]))), {}
def serve(connection):
    for words in map(str.split, connection.makefile()):
        if words[0] == "SET":
            values[words[1]] = words[2]
        connection.sendall(("OK" if words[0] == "SET" else values.get(words[1], "none")).encode() + b"\n")
while True:
    threading.Thread(target=serve, args=server.accept()[:1], daemon=True).start()
"#;

#[test(slow, needs(Kernel, Python))]
fn a_hang_begins_at_the_fault_and_ends_with_the_last_line() {
    let home = Home::with(
        "target:\n  run: python3 node.py\n  client: { tcp: { get: 'GET ${key}', put: 'SET ${key} ${value}' }, missing: none }\n\
         nodes: 1\nsteps: [{ inject: { fault: { kill: {} }, nodes: [n1], as: crash } }, { end: crash }]",
    );
    home.write("node.py", LOCKED);
    home.uncached("run w.yaml -n 1 --seed 1 --exact --no-shrink", &[]).code(1);
    let story = story(&home, &saved(&home));
    let (legend, rows) = story.split_once("\n\n").unwrap();
    assert!(legend.ends_with("The packet need not be the cause."), "{story}");
    assert!(rows.lines().next().unwrap().contains("⚡ kill n1"), "{story}");
    assert!(story.trim_end().ends_with("“waiting for the lock”"), "{story}");
}
