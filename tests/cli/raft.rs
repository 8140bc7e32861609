//! Raft and Multi-Paxos: correct nodes violate nothing, and bugs are found.

use crate::cli_support::{Home, repository};

/// Each seed draws another configuration of Raft, and some of ten faults.
#[test]
fn correct_nodes_violate_nothing() {
    let swarm = repository("workloads/raft-kv-swarm.yaml").display().to_string();
    Home::new().chaos(&["run", &swarm, "--sim", "-n", "100", "--seed", "1"]).code(0);
}

/// The README's main command, with fewer runs. Its time bound is lifted, because a busy machine could miss that.
fn is_valid_on_real_processes(runs: &str) {
    let main = std::fs::read_to_string(repository("workloads/raft-kv.yaml")).unwrap();
    let home = Home::with(&main.replace("\nrecovery: 3s", "\nrecovery: 5m"));
    let ended = home.chaos(&["run", "w.yaml", "-n", runs, "--seed", "1", "-j", "3"]).code(0);
    assert!(ended.last_line().ends_with(" took effect"), "{ended}");
}

#[test]
fn correct_nodes_are_valid_on_real_processes() {
    is_valid_on_real_processes("2");
}

#[test(slow)]
fn correct_nodes_are_valid_in_twenty_runs_on_real_processes() {
    is_valid_on_real_processes("20");
}

/// With the time bound, a busy machine makes a run unknown, and says so.
#[test(slow, needs(Namespaces))]
fn the_main_workload_raises_no_false_alarm_on_real_processes() {
    let home = Home::new();
    let ended = home.chaos(&["run", "raft-kv", "-n", "6", "--seed", "1", "-j", "3", "--no-shrink"]);
    let runs = home.runs("reports");
    assert_eq!(runs.len(), 6, "{ended}");
    for run in runs.iter().filter(|run| run["status"] != "valid") {
        assert!(run["status"] == "unknown" && run.to_string().contains("overloaded"), "{ended}");
    }
}

/// All nodes serve together, so only the drill shows that the leader cannot do without one of them.
#[test]
fn a_node_that_must_not_die_is_found_by_the_drill() {
    let mutant = "multi-paxos-bare-majority";
    let search = ["mutants", "multi-paxos", "--sim", "--only", mutant, "-n", "50", "--time", "0s"];
    let table = Home::new().chaos(&search).code(0);
    assert!(table.out.contains("recovery"), "{table}");
}

/// The nightly workflow looks for all mutants.
#[test]
fn common_mutants_are_found_soon() {
    let common = [
        "forget-vote",
        "ack-before-sync",
        "length-only-up-to-date",
        "double-vote",
        "heartbeat-skips-prev-check",
        "truncate-on-stale-append",
        "match-from-next",
        "commit-not-capped",
        "no-backtrack",
        "deposed-leader-read",
        "no-noop",
        "no-dedupe",
    ];
    let mut args = vec!["mutants", "raft", "--sim", "-n", "50", "--bases", "1", "--time", "0s"];
    args.extend(common.iter().flat_map(|mutant| ["--only", mutant]));
    let table = Home::new().chaos(&args).code(0);
    assert!(table.out.contains("12 of 12 found"), "{table}");
}

/// Each bug is found by the main workload, with the words that explain it.
#[test]
fn bugs_are_found_before_they_do_harm() {
    for (mutant, said) in [
        ("own-vote-forgotten", "= nothing` at"),
        ("ack-before-sync", "but started without it"),
        ("no-such-key-yet", "`get` was refused with `no such key`"),
    ] {
        let args = [
            "run",
            "raft-kv",
            "--sim",
            "-n",
            "40",
            "--seed",
            "1",
            "--no-shrink",
            "--mutant",
            mutant,
        ];
        let ended = Home::new().chaos(&args).code(1);
        assert!(ended.words().contains(said), "{mutant}: {ended}");
    }
}

/// Only the variants and checks of the main workloads find these, or say what happened.
#[test]
fn subtle_bugs_are_found_at_their_seeds() {
    for (workload, mutant, seed, said) in [
        ("raft-kv", "new-leader-old-peers", "6", "✗ recovery"),
        ("raft-kv", "snapshot-lacks-members", "6", "`members` was"),
        ("raft-kv", "follower-skips-failed-cas", "2", "`state` was"),
        ("raft-kv", "cas-checked-early", "2", "which `refusals` does not list"),
        ("raft-kv", "change-pending-too-long", "1", "no other `reconfigure` was in progress"),
        ("raft-kv", "append-postpones-quorum-check", "116", "still led at"),
        ("raft-kv", "vote-sent-before-sync", "52", "sent a message that promises"),
        ("bully", "bully-kept-before-sync", "18", "`table of epoch"),
        ("gfs-lease", "ordered-before-sync", "4", "mutations in version"),
    ] {
        let args = ["run", workload, "--sim", "--seed", seed, "--no-shrink"];
        Home::new().chaos(&args).code(0);
        let ended = Home::new().chaos(&[&args[..], &["--mutant", mutant]].concat()).code(1);
        assert!(ended.words().contains(said), "{mutant}: {ended}");
    }
}

/// That seed samples `max_batch: 1` and `max_inflight: 1`. The delay is that of many clusters on few CPUs.
#[test]
fn tiny_batches_get_the_time_to_catch_up() {
    let home = Home::new();
    home.chaos(&["run", "raft-kv", "--sim", "--seed", "387970804320", "--keep"]).code(0);
    let saved = std::fs::read(home.campaign("reports").join("runs/387970804320/plan.json"));
    let mut plan: chaos::plan::Plan = serde_json::from_slice(&saved.unwrap()).unwrap();
    let (targets, stated) = (chaos_cli::targets::builtin(), chaos_node::Nanos::from_secs(3));
    assert_eq!(plan.failover(), Some(stated / 3));
    plan.schedule.network.delay = chaos_node::Nanos::from_millis(12);
    plan.oracle.checks = vec![chaos::check::Property::RECOVERY];
    let is_ever_late = |recovery| {
        (0..15).any(|seed| {
            let plan = plan
                .clone()
                .with_seed(plan.id.seed + seed)
                .edited(|new| new.oracle.recovery = recovery);
            chaos::check::misses_time_limit(&plan, &chaos::world::sim::execute(&plan, &targets))
        })
    };
    assert_eq!([stated, plan.oracle.recovery].map(is_ever_late), [true, false]);
}

#[test]
fn the_tour_finds_a_node_that_cannot_lead() {
    let workload = "target: { name: raft, options: { snapshot_every: 5 } }\nduration: 1s\nswarm: false\n\
                    faults: [kill: { victims: [n1], every: 500ms }]\n";
    let run = |more: &str, mutant: &[&str]| {
        let args = ["run", "w.yaml", "--sim", "-n", "10", "--seed", "1", "--no-shrink"];
        Home::with(&format!("{workload}{more}")).chaos(&[&args, mutant].concat())
    };
    let mutant = ["--mutant", "install-stops-timer"];
    run("", &mutant).code(0);
    run("tour: true", &[]).code(0);
    assert!(run("tour: true", &mutant).code(1).words().contains("cut off"));
}

#[test]
fn refusals_are_counted_and_wiped_nodes_lose_their_data() {
    let home = Home::with(
        "target: raft\nnodes: 1\nswarm: false\ntimeouts: { attempt: 50ms, operation: 50ms }\nfaults: [wipe: {}]\nchecks: [linearizable]",
    );
    let ended = home
        .chaos(&["run", "w.yaml", "--sim", "-n", "5", "--seed", "1", "--no-shrink", "-v"])
        .code(1);
    assert!(ended.out.contains(": timed out: no connection to a node\n"), "{ended}");
}

#[test]
fn a_leader_may_stay_while_late_answers_arrive() {
    let main = std::fs::read_to_string(repository("workloads/raft-kv.yaml")).unwrap();
    let (plain, _) = main.split_once("\nvariants:").unwrap();
    Home::with(plain).chaos(&["run", "w.yaml", "--sim", "--seed", "105699"]).code(0);
}

#[test]
fn the_drill_does_not_count_as_an_injected_fault() {
    let run = |faults: &str| {
        let home = Home::with(&format!("target: raft\nnodes: 3\nswarm: false\n{faults}"));
        home.chaos(&["run", "w.yaml", "--sim", "-n", "12", "--seed", "1"])
    };
    let unsupported = run("faults: [http: {}]").code(2);
    assert!(unsupported.words().contains("no fault could be injected"), "{unsupported}");
    run("faults: [http: {}, pause: {}]").code(0);
    run("faults: []\ndrill: true").code(0);
}

#[test]
fn a_fault_that_real_processes_cannot_have_is_named() {
    let home = Home::with(
        "target: raft\nnodes: 1\nduration: 1s\nswarm: false\nfaults: [disk: { kinds: [full], every: 100ms }]",
    );
    let real = home.chaos(&["run", "w.yaml", "--seed", "1"]);
    assert!(real.out.contains("left out disk: full: only in the simulator."), "{real}");
    let simulated = home.chaos(&["run", "w.yaml", "--seed", "1", "--sim"]);
    assert!(!simulated.out.contains("left out"), "{simulated}");
}
