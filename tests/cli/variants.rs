//! One bug is one finding, whichever check notices it, and two bugs stay two findings.

use crate::cli_support::{Ended, Home, repository};
use serde_json::Value;
use std::fs;

fn raft(second_mutant: Option<&str>, accepted: &[&str]) -> Home {
    let mut workload = fs::read_to_string(repository("workloads/raft-kv.yaml")).unwrap();
    if let Some(name) = second_mutant {
        workload =
            workload.replacen("options: {", &format!("options: {{ second_mutant: {name},"), 1);
    }
    let accepted = Vec::from_iter(accepted.iter().map(|id| format!("'{id}': known")));
    Home::with(&format!("{workload}accept: {{ {} }}\n", accepted.join(", ")))
}

fn run(home: &Home, mutant: &str, flags: &str) -> Ended {
    home.uncached(&format!("run w.yaml --sim --mutant {mutant} {flags}"), &[])
}

/// For each new finding, its id and those of its variants.
fn ids(report: &Value) -> Vec<Vec<&str>> {
    let new = report["findings"].as_array().unwrap().iter().filter(|own| own["state"] == "new");
    new.map(|finding| {
        let variants = finding["variants"].as_array().into_iter().flatten();
        [finding].into_iter().chain(variants).map(|own| own["id"].as_str().unwrap()).collect()
    })
    .collect()
}

#[test(slow)]
fn a_double_vote_is_one_finding_in_all_reports_and_its_variant_must_be_accepted_too() {
    let (home, flags) = (raft(None, &[]), "-n 50 --seed 1");
    let ended = run(&home, "double-vote", &format!("{flags} --junit all.xml")).code(1);
    let (main, variant) = ("promises/message-contradicted", "promises/broken@restart+network");
    assert_eq!(ended.out.matches("\n✗ ").count(), 1, "{ended}");
    assert!(ended.words().contains(&format!("id {main} variant {variant} in 1 run")), "{ended}");
    assert!(!ended.out.contains("forgotten") && !ended.out.contains("another failure"), "{ended}");
    assert_eq!(home.read("all.xml").matches("<failure").count(), 1);
    let page = fs::read_to_string(home.campaign("reports").join("index.html")).unwrap();
    assert!(page.contains("1 new, 0 accepted") && page.contains(variant));

    let flags = &format!("{flags} --no-shrink --format json");
    let rest = run(&raft(None, &[main]), "double-vote", flags).code(1).json();
    assert!(ids(&rest).concat().contains(&variant), "{rest}");
    // The last release printed this id for the variant.
    let released = "promises/forgotten@restart+network";
    let rest = run(&raft(None, &[main, released]), "double-vote", flags).code(1).json();
    assert!(!ids(&rest).concat().iter().any(|id| id.starts_with("promises")), "{rest}");
}

/// Each mutant comes with a symptom that it has by itself, and that the other has not.
fn stay_apart(pair: [(&str, &str); 2]) {
    let ([(first, _), (second, _)], flags) = (pair, "-n 50 --seed 1 --format json");
    let report = run(&raft(Some(second), &[]), first, flags).code(1).json();
    let findings = ids(&report);
    let own = pair.map(|(mutant, symptom)| {
        let has_symptom = |ids: &&Vec<&str>| ids.iter().any(|id| id.starts_with(symptom));
        findings.iter().find(has_symptom).unwrap_or_else(|| panic!("{mutant}: {findings:?}"))
    });
    assert_ne!(own[0], own[1]);
    for (accepted, (mutant, symptom)) in own.into_iter().rev().zip(pair) {
        let home = raft(Some(second), accepted);
        let rest = run(&home, first, &format!("{flags} --no-shrink")).code(1).json();
        let new = ids(&rest).concat();
        assert!(new.iter().any(|id| id.starts_with(symptom)), "{mutant}: {accepted:?} {new:?}");
    }
}

const EARLY_ACK: (&str, &str) = ("answer-before-commit", "linearizable/lost-write");
const OLD_TERM: (&str, &str) = ("commit-old-term", "commit-rule");
const NO_STEP_DOWN: (&str, &str) = ("no-step-down", "recovery");
const TRUNCATE: (&str, &str) = ("truncate-on-stale-append", "log-durability");
const HEARTBEAT: (&str, &str) = ("heartbeat-skips-prev-check", "leader-completeness");

#[test(slow)]
fn two_bugs_are_two_findings_and_accepting_one_leaves_the_other() {
    stay_apart([("ack-before-sync", "log-durability"), NO_STEP_DOWN]);
}

/// A random sample of the pairs of frequent mutants that share no symptom.
#[test(slow)]
fn nine_further_pairs_of_bugs_stay_apart() {
    for pair in [
        [EARLY_ACK, OLD_TERM],
        [EARLY_ACK, ("restore-skips-last", "promises")],
        [EARLY_ACK, NO_STEP_DOWN],
        [("follower-skips-failed-cas", "state-machine-safety"), ("no-dedupe", "linearizable")],
        [("commit-not-capped", "state-machine-safety"), TRUNCATE],
        [("double-vote", "promises/message-contradicted"), HEARTBEAT],
        [("deposed-leader-read", "linearizable/stale-read"), HEARTBEAT],
        [("step-down-clears-vote", "promises"), TRUNCATE],
        [OLD_TERM, ("own-vote-forgotten", "promises")],
    ] {
        stay_apart(pair);
    }
}
