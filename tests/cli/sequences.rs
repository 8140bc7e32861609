//! Faults that wait for the reaction of a user's server.

use crate::cli_support::{Ended, Home};
use chaos::search::{Scope, Search, Slot};
use chaos::workload::load;
use chaos::world::WorldKind;
use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::process::Command;

const SERVER: &str = include_str!("sequences/server.py");

fn run(arguments: &str, keys: &str, flags: &str) -> Ended {
    let home = Home::with(&format!(
        "
target:
  run: exec /usr/bin/python3 -S server.py {arguments}
  client: {{ http: {{ get: 'GET /${{key}}/', put: 'GET /${{key}}/${{value}}' }} }}
{keys}
rate: 10/s
keys: 1"
    ));
    home.write("server.py", SERVER);
    search(&home, flags)
}

const STANDBY: &str = "  leader: 'leader of term (\\d+)'\nnodes: 2\nfaults: [pause: {}]";

#[test(slow, needs(Kernel, Python))]
fn a_leader_stays_silent_until_a_slow_standby_takes_over() {
    let found = run("standby 1", STANDBY, "-n 4 -v").code(1);
    assert!(found.err.contains("(fault sequences): election-safety violated"), "{found}");
    let fixed = run("standby 2", STANDBY, "-n 4 -v").code(0);
    assert!(fixed.out.contains("caused   2 failovers"), "{fixed}");
    assert!(fixed.out.contains("note[reaction-missed]"), "n1 never leads again: {fixed}");
    let seeds = run("standby 1", STANDBY, "-n 4 --random").code(0);
    assert!(seeds.out.contains("warning[no-failover]"), "{seeds}");
}

#[test(slow, needs(Kernel, Python))]
fn a_stuck_replica_needs_a_drill_which_leaves_it_alive() {
    let keys = "nodes: 3\nswarm: false\nrecovery: 2s\nfaults: [kill: { victims: [n3] }]";
    // A sticky client at n3 notices the kills under any schedule.
    let unseen = run("stuck", &format!("{keys}\nsticky: true"), "-n 1 -v").code(0);
    assert!(unseen.out.contains("warning[no-drill]"), "{unseen}");
    assert!(unseen.out.contains("note[fsync-untested]"), "{unseen}");
    let keys = &format!("{keys}\ndrill: true");
    let found = run("stuck", keys, "-n 3").code(1);
    assert!(found.out.contains("3 of 3 runs"), "{found}");
    let sound = run("sound", keys, "-n 1").code(0);
    assert!(sound.out.contains("1 drill") && !sound.out.contains("no-drill"), "{sound}");
}

#[test(slow, needs(Kernel, Python))]
fn a_script_that_waits_in_vain_for_a_stuck_replica_is_repeated_with_a_drill() {
    let keys = "nodes: 3\nfaults: [kill: {}]";
    let found = run("stuck-n3", keys, "-n 12 --fail-fast -v").code(1);
    assert!(found.err.contains("(drill): recovery violated"), "{found}");
    run("sound", keys, "-n 3").code(0);
}

#[test]
fn the_sweep_resets_the_connections_of_a_dependency_unless_the_workload_excludes_that() {
    let resets = |store: &str, keys: &str| {
        let roles = format!("[{{ name: app, run: sh }}, {{ name: store, run: sh, {store} }}]");
        let text = format!("target: {{ leader: leads, roles: {roles} }}\n{keys}");
        let workload = load("w", &text, &chaos_cli::targets::builtin()).unwrap();
        let mut search = Search::new(&workload, WorldKind::Processes, Scope::WHOLE);
        let plans = (0..60).filter_map(|seed| search.propose(Slot { index: seed, seed }));
        let faults = plans
            .flat_map(|plan| plan.faults().to_vec())
            .filter(|planned| planned.fault.kind() == "reset");
        faults.map(|planned| planned.lasts.as_millis() / 1000).collect::<BTreeSet<_>>()
    };
    assert_eq!(resets("", ""), [1, 12].into());
    assert!(resets("faults: [kill]", "").is_empty());
    assert!(resets("", "faults: [kill: {}]").is_empty());
}

#[test(slow, needs(Kernel, Python))]
fn steps_inject_any_fault_and_await_what_clients_see() {
    let keys = "nodes: 3
clients: 2
steps:
  - await: { for: writes, count: 2, within: 10s }
  - inject: { fault: { terminate: {} }, nodes: [leader], as: old }
  - await: { for: leader, not: [old], within: 10s }
  - end: old
  - await: { for: listening, nodes: [old], within: 10s }
  - inject: { fault: { pause: {} }, nodes: [one], not: [old] }
  - await: { for: writes, count: 2, within: 10s }";
    run("sound", keys, "-n 1").code(0);
    let found = run("stuck", keys, "-n 1").code(1);
    assert!(found.err.contains("step 7 (line 14): expected 2 acknowledged writes"), "{found}");
}

/// A worker loses its lease after 90 s without a renewal. Unless it is sound, it never notices that.
#[test(slow, needs(Kernel, Python))]
fn a_leader_without_clients_stays_paused_until_its_lease_has_expired() {
    for (variant, code) in [("deaf", 1), ("sound", 0)] {
        let home = Home::with(&format!(
            "
target:
  roles:
    - {{ name: worker, nodes: 2, run: /usr/bin/python3 -S lease.py {variant}, faults: [pause] }}
    - {{ name: store, run: /usr/bin/python3 -S lease.py store, ready: listening, faults: [] }}
  follows: 'the owner is (\\S+)'"
        ));
        home.write("lease.py", include_str!("sequences/lease.py"));
        let ended =
            home.uncached("run w.yaml --exact --seed 1 -n 4 -j 1 --no-shrink -v", &[]).code(code);
        assert!(ended.out.contains(" failover") && !ended.out.contains("no-failover"), "{ended}");
    }
}

fn planted(server: &str, sources: &str, bug: &str, flags: &str) -> Ended {
    search(&with_planted(server, sources, bug), flags)
}

fn search(home: &Home, flags: &str) -> Ended {
    home.uncached(&format!("run w.yaml --exact --seed 1 -j 1 --no-shrink {flags}"), &[])
}

/// A project with a server of `benches/bugs`, which is built from these sources.
fn with_planted(server: &str, sources: &str, bug: &str) -> Home {
    let bugs = Path::new(env!("CARGO_MANIFEST_DIR")).join("benches/bugs");
    let workload = fs::read_to_string(bugs.join(format!("{server}.yaml"))).unwrap();
    let home = Home::with(
        &workload
            .replace("target/bugs/", &format!("env BUG={bug} ./"))
            .replace("  env: [BUG]\n", ""),
    );
    let build = format!("cc -O1 -static -o \"$0\" {sources} common/*.c");
    let built = Command::new("sh")
        .args(["-c", &build])
        .arg(home.path().join(server))
        .current_dir(bugs)
        .status();
    assert!(built.unwrap().success());
    home
}

#[test(slow, needs(Kernel))]
fn a_saved_sequence_shrinks_to_a_script() {
    let home = with_planted("raft", "raft/*.c", "local-read");
    let found = search(&home, "-n 3 -v").code(1);
    let run = found.err.lines().find_map(|line| line.strip_prefix("run ")?.split_once(" (churn)"));
    let folder = home.campaign("reports").join("runs").join(run.expect("a run of churn fails").0);
    let shrunk =
        home.uncached(&format!("shrink {} --until-readable", folder.display()), &[]).code(1);
    assert!(shrunk.out.contains("\nsteps:\n") && shrunk.out.contains("- inject:"), "{shrunk}");
}

#[test(slow, needs(Kernel))]
fn churn_shows_a_write_that_was_redirected_and_still_committed() {
    let found = planted("raft", "raft/*.c", "waiter-redirected", "-n 12 --fail-fast -v").code(1);
    assert!(found.err.contains("(churn): linearizable violated"), "{found}");
    planted("raft", "raft/*.c", "none", "-n 3").code(0);
}

#[test(slow, needs(Kernel))]
fn a_crash_loop_interrupts_a_compaction_and_then_its_recovery() {
    let sources = "storage/compaction.c storage/server.c storage/records.c";
    let found =
        planted("compaction", sources, "old-log-removed-first", "-n 60 --fail-fast -v").code(1);
    assert!(found.err.contains("(crash loops): linearizable violated"), "{found}");
    planted("compaction", sources, "none", "-n 8").code(0);
}
