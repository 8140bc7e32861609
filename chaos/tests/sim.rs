//! Tests as users write them, with our own protocols.

#![allow(clippy::disallowed_methods, reason = "a test that fails runs in a process of its own")]
#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]

use chaos::property::{Definition, Evidence, Verdict};
use chaos::sim;
use chaos_raft::Raft;
use std::fs;
use std::path::Path;
use std::process::Command;

#[test]
fn raft_survives_the_usual_faults() {
    sim(&Raft).runs(50).assert_valid();
}

#[test]
fn raft_with_long_timeouts_is_not_blamed_for_them() {
    let slow = "target: { name: raft, options: { election_timeout: 2s } }";
    sim(&Raft).yaml(slow).runs(20).assert_valid();
    sim(&Raft)
        .yaml(&format!("{slow}\nrecovery: 3s\nchecks: [recovery]"))
        .assert_violates("recovery");
}

#[test]
fn a_mutant_is_found() {
    sim(&Raft).yaml("nodes: 3").mutant("deposed-leader-read").assert_violates("linearizable");
}

static NOBODY_LEADS: Definition = Definition {
    name: "nobody-leads",
    about: "no node ever becomes leader",
    demands: "No node may become leader.",
    source: "",
    timed: false,
    check: |run| match run.timeline.roles.iter().find(|span| span.role == chaos::node::Role::Leader)
    {
        None => Verdict::Valid,
        Some(span) => {
            let (summary, time) = (format!("{} leads", span.node), Some(span.from));
            Verdict::Invalid(Box::new(Evidence { summary, time, ..Evidence::default() }))
        }
    },
};

#[test]
fn a_property_of_the_users_own_replaces_a_built_in_one_of_its_name() {
    static AGREEMENT: Definition = Definition { name: "agreement", ..NOBODY_LEADS };
    static HOLDS: Definition = Definition { check: |_| Verdict::Valid, ..AGREEMENT };
    let calm = || sim(&Raft).yaml("faults: []\nchecks: [agreement]").runs(1);
    calm().property(&AGREEMENT).assert_violates("agreement");
    calm().property(&HOLDS).assert_valid();
}

#[test]
fn a_property_of_the_users_own_is_checked() {
    sim(&Raft).runs(1).property(&NOBODY_LEADS).assert_violates("nobody-leads");
}

/// The next test runs this one again, in a folder where that file names a mutant.
#[test]
fn a_workload_file_is_loaded() {
    sim(&Raft).workload("tests/kv.yaml").assert_valid();
}

/// Runs the test above in a folder of its own. Returns what it printed.
fn fails(folder: &Path, seed: Option<&str>) -> String {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args(["a_workload_file_is_loaded", "--exact", "--nocapture"]).current_dir(folder);
    command.env_remove("CHAOS_SEED").env_remove("CHAOS_RUNS");
    command.envs(seed.map(|seed| ("CHAOS_SEED", seed)));
    let output = command.output().unwrap();
    assert!(!output.status.success(), "it fails");
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

#[test]
fn a_failure_tells_its_story_and_its_seed_is_kept() {
    let folder = tempfile::tempdir().unwrap();
    let kv = "target: { name: raft, mutant: deposed-leader-read }\nnodes: 3\n";
    fs::create_dir(folder.path().join("tests")).unwrap();
    fs::write(folder.path().join("tests/kv.yaml"), kv).unwrap();
    let first = fails(folder.path(), None);
    assert!(first.contains("raft with kv violated linearizable: "), "{first}");
    assert!(first.contains("shrunk to ") && first.contains("⇒ LEADER in term "), "{first}");
    let (_, replay) = first.split_once("\nCHAOS_SEED=").expect("a command to repeat it");
    let (seed, rest) = replay.split_once(' ').unwrap();
    assert!(rest.starts_with("cargo test a_workload_file_is_loaded -- --exact\n"), "{rest}");
    let kept = fs::read_to_string(folder.path().join("chaos-regressions.txt")).unwrap();
    assert!(kept.contains(&format!("\n{seed} raft with kv # ")), "{kept}");

    let story = |output: &str| output[output.find("violated").unwrap()..].to_owned();
    assert_eq!(story(&fails(folder.path(), Some(seed)))[..500], story(&first)[..500]);
    assert_eq!(fs::read_to_string(folder.path().join("chaos-regressions.txt")).unwrap(), kept);
    let bad = fails(folder.path(), Some("x"));
    assert!(bad.contains("CHAOS_SEED: expected a whole number, found `x`"), "{bad}");
}
