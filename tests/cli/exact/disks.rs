//! Power cuts and faults of disks, against a server that has one storage flaw at a time: `tests/services/store.c`.

use crate::cli_support::{Ended, Home, names, repository};
use std::fs;
use std::process::Command;

const POWER_CUTS: &str = "power-cut: { every: 150ms, lasts: 10ms }";
const BROKEN: &str = "disk: { kinds: [broken], every: 200ms, lasts: 50ms }";
const SLOW: &str = "disk: { kinds: [slow], sync: 50ms, every: 100ms, lasts: 500ms }";

fn store(options: &str, faults: &[&str]) -> Home {
    let home = Home::with(&format!(
        "target:\n  run: exec ./store {options}\n  \
         client: {{ http: {{ get: 'GET /${{key}}', put: 'GET /${{key}}/${{value}}' }} }}\n\
         nodes: 1\nclients: 2\nkeys: 4\nrate: 100/s\nduration: 2s\nswarm: false\nfaults: [{{ {} }}]\n",
        faults.join(" }, { ")
    ));
    let mut cc = Command::new("cc");
    cc.arg(repository("tests/services/store.c")).args(["-o", "store"]).current_dir(home.path());
    Ended::from(cc.output().expect("the compiler starts")).code(0);
    home
}

/// Exact runs, up to the first violation.
fn run(home: &Home, runs: &str) -> Ended {
    let options = ["--seed", "1", "--exact", "--no-shrink", "--fail-fast", "--keep", "-j", "1"];
    home.chaos(&[&["run", "w.yaml", "--out", "out", "-n", runs], &options[..]].concat())
}

/// The records of the faults of all runs.
fn faults(home: &Home) -> Vec<serde_json::Value> {
    let runs = home.campaign("out").join("runs");
    let read = |run| fs::read_to_string(runs.join(run).join("faults.jsonl")).unwrap();
    let text: String = names(&runs).into_iter().map(read).collect();
    text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn has_effect(home: &Home, words: &str) -> bool {
    faults(home).iter().any(|fault| fault["effect"].as_str().is_some_and(|it| it.contains(words)))
}

#[test(slow, needs(Kernel, Program("cc")))]
fn correct_servers_survive_power_cuts_and_broken_disks() {
    for options in ["", "dsync", "journal"] {
        let home = store(options, &[POWER_CUTS, BROKEN, "kill: { every: 400ms, lasts: 10ms }"]);
        run(&home, "2").code(0);
        assert!(has_effect(&home, "failed") && has_effect(&home, "killed; n1: "), "{options}");
    }
}

#[test(slow, needs(Kernel, Program("cc")))]
fn an_append_that_is_written_again_after_a_failed_fsync_is_durable() {
    let home = store("journal rewrite", &[BROKEN, "power-cut: { every: 700ms, lasts: 10ms }"]);
    run(&home, "2").code(0);
    assert!(has_effect(&home, "failed") && has_effect(&home, "killed; n1: "));
}

#[test(slow, needs(Kernel, Program("cc")))]
fn writes_without_a_flush_are_lost() {
    for options in ["direct", "range"] {
        let home = store(options, &[POWER_CUTS]);
        let ended = run(&home, "5").code(1);
        assert!(ended.out.contains("✗ linearizable") && !ended.out.contains("POSIX"), "{ended}");
        assert!(has_effect(&home, "`data`: bytes ") && has_effect(&home, " lost"), "{ended}");
    }
}

#[test(slow, needs(Kernel, Program("cc")))]
fn overwrites_and_appends_tear() {
    for options in ["wide", "journal strict"] {
        let home = store(options, &[POWER_CUTS]);
        let ended = run(&home, "10").code(1);
        assert!(ended.words().contains("torn record") && has_effect(&home, " torn ("), "{ended}");
    }
}

#[test(slow, needs(Kernel, Program("cc")))]
fn a_failed_read_is_not_the_end_of_a_file() {
    let faults = [
        "kill: { every: 300ms, lasts: 10ms }",
        "disk: { kinds: [unreadable], every: 400ms, lasts: 200ms }",
    ];
    let ended = run(&store("eof", &faults), "5").code(1);
    assert!(ended.out.contains("✗ linearizable"), "{ended}");
    let home = store("", &faults);
    run(&home, "2").code(0);
    assert!(has_effect(&home, " failed, 1 node ended by the disk"));
}

#[test(slow, needs(Kernel, Program("cc")))]
fn a_second_fsync_succeeds_without_the_data() {
    let ended = run(&store("retry", &[POWER_CUTS, BROKEN]), "10").code(1);
    assert!(ended.out.contains("✗ linearizable"), "{ended}");
}

#[test(slow, needs(Kernel, Program("cc")))]
fn a_missing_fsync_of_a_directory_is_found_and_labelled() {
    let home = store("journal no-dir", &[POWER_CUTS]);
    let ended = run(&home, "5").code(1);
    assert!(ended.words().contains("POSIX allows this, ext4 does not do it"), "{ended}");
    assert!(has_effect(&home, "`journal-"), "{ended}");
}

#[test(slow, needs(Kernel, Program("cc")))]
fn power_cuts_are_deterministic() {
    let [first, second] = [(); 2].map(|()| {
        let home = store("journal", &[POWER_CUTS]);
        run(&home, "1").code(0);
        assert!(has_effect(&home, "`: bytes "));
        faults(&home)
    });
    assert_eq!(first, second);
}

#[test(slow, needs(Kernel, Program("cc")))]
fn a_power_cut_that_cannot_reach_the_data_has_no_effect() {
    let home = store("elsewhere", &[POWER_CUTS]);
    let ended = run(&home, "1").code(2);
    let path = home.path().canonicalize().unwrap().join("data");
    assert!(ended.out.contains(path.to_str().unwrap()), "{ended}");
    assert!(ended.words().contains("keep its files in `$CHAOS_DATA`"), "{ended}");
    let faults = faults(&home);
    assert!(!faults.is_empty() && faults.iter().all(|fault| fault["effect"].is_null()));
}

#[test(slow, needs(Kernel, Program("cc")))]
fn a_log_and_a_pid_file_may_be_elsewhere() {
    run(&store("chatty", &[POWER_CUTS]), "1").code(0);
}

#[test(slow, needs(Kernel, Program("cc")))]
fn a_slow_disk_delays_all_kinds_of_sync_and_no_signal_interrupts_one() {
    for options in ["timer", "timer dsync"] {
        let home = store(options, &[SLOW]);
        run(&home, "1").code(0);
        assert!(has_effect(&home, "syncs late"), "{options}");
    }
}

#[test(needs(Namespaces, Program("cc")))]
fn no_signal_interrupts_a_slow_sync_in_real_time() {
    let home = store("timer", &[SLOW]);
    let text = home.read("w.yaml");
    home.write(
        "w.yaml",
        &format!("{text}recovery: 5m\ntimeouts: {{ attempt: 1m, operation: 1m }}\n"),
    );
    let ended = home
        .chaos(&["run", "w.yaml", "--seed", "1", "--no-shrink", "--keep", "--out", "out"])
        .code(0);
    // An interrupted sync is not counted as late.
    assert!(has_effect(&home, " late"), "{ended}");
}

#[test(slow, needs(Kernel, Program("cc")))]
fn a_replay_says_that_it_cannot_follow_a_disk_without_a_cache() {
    let home = store("direct", &[POWER_CUTS]);
    let replay = run(&home, "5").code(1).replay().to_owned();
    assert!(!home.shell(&replay).code(1).err.contains("write cache"));
    let folder = replay.split(' ').nth(2).unwrap();
    let verdict = home.path().join(folder).join("verdict.json");
    let release = format!("-chaos{}\"", chaos_cli::exact::kernel::VERSION);
    fs::write(&verdict, fs::read_to_string(&verdict).unwrap().replace(&release, "-chaos1\""))
        .unwrap();
    let ended = home.shell(&replay);
    let said = ended.err.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(said.contains("cannot follow the disks of the saved run"), "{ended}");
}

#[test(slow, needs(Kernel, Program("cc")))]
fn a_node_may_take_some_seconds_to_exit_after_its_disk_failed() {
    let home = store("", &["disk: { kinds: [broken], every: 1s }"]);
    let workload = home.read("w.yaml") + "recovery: 30s\n";
    for (seconds, code) in [(5, 0), (15, 1)] {
        home.write(
            "w.yaml",
            &workload.replace("exec ./store", &format!("./store; sleep {seconds}")),
        );
        run(&home, "1").code(code);
    }
}
