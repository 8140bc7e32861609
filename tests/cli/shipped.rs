//! The workloads that come with chaos give the results that they state.

use crate::cli_support::{Home, POSTGRES, names, repository};
use chaos::workload::{Workload, load};
use chaos::world::WorldKind;

/// With their paths. Those of Maelstrom need a node of the user's.
fn shipped(is_wanted: impl Fn(&Workload) -> bool) -> Vec<(String, Workload)> {
    let (mut all, targets) = (Vec::new(), chaos_cli::targets::builtin());
    for folder in ["workloads", "workloads/raft"].map(repository) {
        for name in names(&folder).iter().filter(|name| name.ends_with(".yaml")) {
            let path = folder.join(name).display().to_string();
            let workload = load(&path, &std::fs::read_to_string(&path).unwrap(), &targets).unwrap();
            if is_wanted(&workload) {
                all.push((path, workload));
            }
        }
    }
    assert!(!all.is_empty());
    all
}

fn arguments<'a>(workloads: &'a [(String, Workload)], flags: &'a str) -> Vec<&'a str> {
    let paths = workloads.iter().map(|(path, _)| path.as_str());
    ["run", "--no-shrink"].into_iter().chain(paths).chain(flags.split(' ')).collect()
}

#[test]
fn workloads_with_an_expectation_meet_it() {
    for workload in shipped(|own| !own.is_external && own.expect.is_some()) {
        let ended = Home::new().chaos(&arguments(&[workload], "--sim -n 100 --seed 1 --fail-fast"));
        assert!(ended.code(0).out.contains(", as expected"));
    }
}

#[test(slow)]
fn each_correct_protocol_is_valid_without_warnings_in_the_simulator() {
    let all = shipped(|own| !own.is_external && own.expect.is_none());
    Home::new().chaos(&arguments(&all, "--sim -n 4 --seed 2 --deny-warnings")).code(0);
}

/// One run in real time need not show a weakness, and a busy machine may leave it unknown.
fn violates_at_most_the_expected(workloads: &[(String, Workload)], flags: &str) {
    let home = Home::new();
    let ended = home.chaos(&arguments(workloads, flags));
    let runs = home.runs("reports");
    assert_eq!(runs.len(), workloads.len(), "{ended}");
    assert!(!ended.words().contains("violated something else"), "{ended}");
    for (_, workload) in workloads {
        let run = runs.iter().find(|run| run["workload"] == workload.name).unwrap();
        let is_right = match run["status"].as_str().unwrap() {
            "valid" => true,
            "invalid" => workload.expect.is_some(),
            _ => run.to_string().contains("overloaded"),
        };
        assert!(is_right, "{}: {ended}", workload.name);
    }
}

#[test(slow, needs(Namespaces))]
fn each_protocol_violates_at_most_what_its_workload_expects_on_real_processes() {
    let all = shipped(|own| !own.is_external && own.check_mode(WorldKind::Processes).is_ok());
    violates_at_most_the_expected(&all, "--seed 2");
}

#[test(slow, needs(Namespaces, Kernel, Program(POSTGRES), Program("nats-server")))]
fn each_database_violates_at_most_what_its_workload_expects() {
    for workload in shipped(|own| own.is_external) {
        violates_at_most_the_expected(&[workload], "--seed 2");
    }
}

#[test]
fn a_workload_refuses_a_mode_by_name() {
    Home::new().chaos(&["replay", "raft-votes-again", "--seed", "1"]).code(64);
    let ended = Home::new().chaos(&["run", "raft-votes-again"]).code(64);
    assert!(
        ended.err.contains("does not run in real time") && ended.err.contains("`--sim`"),
        "{ended}"
    );
}

#[test]
fn a_green_summary_begins_with_what_held() {
    for (workload, second) in [
        ("raft-kv", "one leader per term"),
        ("bully", "one leader per epoch"),
        ("gfs-lease", "✓ lease-exclusive"),
    ] {
        let ended =
            Home::new().chaos(&["run", workload, "--sim", "-n", "3", "--seed", "1"]).code(0);
        let lines = Vec::from_iter(ended.out.trim().lines());
        assert!(
            lines[0].starts_with("✓ linearizable") && lines[0].ends_with(" operations"),
            "{ended}"
        );
        assert!(lines[1].contains(second) && lines[2].contains(" more "), "{ended}");
        assert!(lines[4].starts_with("faults ") && lines[4].contains(" kill"), "{ended}");
    }
}

#[test]
fn a_title_has_the_words_of_its_system() {
    for (workload, mutant, title) in [
        ("raft-kv", "double-vote", "changed its vote in term"),
        ("gfs-lease", "lease-overlap", "Two nodes hold the lease of one chunk"),
        ("raft/count", "heartbeat-storm", "The step `messages` in line"),
    ] {
        let line = format!(
            "run {workload} --mutant {mutant} --sim -n 9 --fail-fast -j 1 --seed 1 --no-shrink"
        );
        let ended = Home::new().chaos(&Vec::from_iter(line.split(' '))).code(1);
        assert!(ended.words().contains(title), "{ended}");
    }
}
