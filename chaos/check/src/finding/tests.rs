use super::needs::{Classifier, unexplained};
use super::*;
use crate::check::check;
use crate::testing::{Trace, fault, history, plan};
use chaos_checker::Budget;
use chaos_node::{Nanos, Rng};
use chaos_plan::faults::NodeSpec;
use chaos_plan::faults::kill::Kill;
use chaos_plan::plan::{AllowedLoss, Moment, PlannedFault};
use chaos_property::{Crash, Execution, FaultRecord, NodeRecord};

fn id(text: &str) -> Id {
    text.parse().unwrap()
}

fn case(plan: Plan, execution: Execution, accepted: &[&str]) -> Case {
    let execution = Recorded::from(execution);
    let outcomes = check(&plan, &execution, &Budget::default());
    Case::new(plan, execution, outcomes, &accepted.iter().map(|it| id(it)).collect())
}

#[test]
fn only_anomalies_that_lack_a_write_are_siblings() {
    let others = ["linearizable/lost-write", "linearizable/duplicate", "recovery/lost-write"];
    let stale = id("linearizable/stale-read@restart:db");
    assert_eq!(others.map(|it| id(it).is_sibling_of(&stale)), [true, false, false]);
}

#[test]
fn a_stale_read_comes_from_the_newest_leader_or_from_a_deposed_one() {
    for (operations, node, expected) in [
        ("put=a put=b get=a get=b", "n2", Some(Responder::Leader)),
        ("put=a put=b get=a get=b", "n1", Some(Responder::DeposedLeader)),
        ("put=a put=b get=a get=b", "n3", None),
        ("put=a put=b get=a", "n1", None),
    ] {
        let (plan, mut execution) = history("kv", operations);
        execution.trace = Trace::new().leads(1, 1).leads(2, 2).follows(3, 2).done().to_vec();
        execution.phases.end = Nanos::from_secs(9);
        execution.history[5].node = Some(node.to_owned());
        let case = case(plan, execution, &[]);
        assert_eq!(Responder::of(&case, &case.failures[0].signature()), expected, "{node}");
    }
}

#[test]
fn the_outage_after_a_crash_is_neither_a_variant_nor_a_recurrence_of_a_hang() {
    let (plan, execution) = history("kv", "put=a get=null");
    let mut case = case(plan, execution, &[]);
    let failure = |property: Property, text: &str, follows: Option<&str>| Failure {
        id: id(text),
        kind: ViolationKind::any(property),
        follows: follows.map(str::to_owned),
        ..case.failures[0].clone()
    };
    let hang = failure(Property::RECOVERY, "recovery/did-not-serve", None);
    case.failures = vec![
        failure(Property::NO_CRASH, "no-crash/site", None),
        failure(Property::RECOVERY, "recovery/did-not-serve", Some("no-crash/site")),
    ];
    assert!(hang.signature().matches(&hang) && case.find(&hang.signature()).is_none());
    assert!(case.leads_to(&case.failures[0]).is_empty());
}

#[test]
fn an_anomaly_is_named_only_if_the_history_proves_it() {
    for (model, operations, expected) in [
        ("kv", "put=a put=b get=b", ""),
        ("kv", "put=a put=b get=a get=b", "Stale read"),
        ("kv", "put=a put=b get=a", "Lost write"),
        ("kv", "put=a get=null", "Lost write"),
        ("kv", "put=a put=b get=a put=c get=c", "Stale read or lost write"),
        ("kv", "put=a put=b get=a put=b get=b", "Stale read or lost write"),
        ("kv", "put=a put=b get=a get=b put=c get=b", "Stale read, Lost write"),
        ("kv", "put=a get=z", "Read of a value that was never written"),
        (
            "kv",
            "put=a put=b get=a get=b get=z",
            "Stale read, Read of a value that was never written",
        ),
        (
            "kv",
            "put=a append=b get=a get=ab get=az",
            "Stale read, Lost write, Read of a value that was never written",
        ),
        ("kv", "append=a append=b get=abb", "Duplicate write"),
        ("kv", "append=a append=b get=b", "Lost write"),
        ("set", "add=1 add=2 read=[2]", "Lost write"),
        ("set", "add=1 add=2 read=[1] read=[1,2]", "Stale read"),
        ("counter", "add=1 add=1 read=1", "Lost update"),
        ("counter", "add=1 add=1 read=1 read=2", "Stale read"),
        ("counter", "add=1 read=2", "Duplicate write"),
    ] {
        let (plan, execution) = history(model, operations);
        let found: Vec<_> =
            case(plan, execution, &[]).failures.into_iter().map(|it| it.title.headline).collect();
        assert_eq!(found.join(", "), expected, "{operations}");
    }
}

#[test]
fn a_loss_is_shown_by_a_read_whose_missing_write_never_returns() {
    let (plan, execution) = history("set", "add=1 read=[] add=2 read=[1] read=[1]");
    let failures = case(plan, execution, &[]).failures;
    let loss = failures.iter().find(|it| it.title.headline == "Lost write").unwrap();
    assert!(loss.summary.contains("returned [1] at 4.001 s"), "{}", loss.summary);
}

#[test]
fn only_a_single_server_has_certainly_lost_what_it_lacks_after_a_restart() {
    for (nodes, expected) in [(1, "linearizable/lost-write"), (2, "linearizable/unclassified")] {
        let (plan, mut execution) = history("kv", "put=a get=null put=b get=b");
        execution.faults = vec![fault("kill", (1500, 1600), &[1], &[])];
        execution.nodes = vec![NodeRecord::default(); nodes];
        assert_eq!(case(plan, execution, &[]).failures[0].id.symptom(), expected);
    }
}

/// The symptoms that are neither accepted nor consequences.
fn open(plan: Plan, execution: Execution, accepted: &[&str]) -> String {
    let case = case(plan, execution, accepted);
    let symptoms = case.open().map(|failure| failure.id.symptom());
    Vec::from_iter(symptoms.filter(|symptom| !accepted.contains(symptom))).join(" ")
}

/// The add of 1 has an unknown outcome, and that of 2 is acknowledged. A read shows both.
fn set_ending_with(last_read: &str) -> (Plan, Execution) {
    let (plan, mut execution) = history("set", &format!("add=1 add=2 read=[1,2] read={last_read}"));
    execution.history[1].kind = chaos_checker::EventType::Info;
    execution.history.iter_mut().for_each(|event| event.node = Some("n1".to_owned()));
    execution.phases.end = Nanos::from_secs(9);
    let checks = vec![Property::named("same-set").unwrap()];
    (plan.with_checks(checks).edited(|new| new.oracle.settle = Nanos::ZERO), execution)
}

#[test]
fn accepting_one_flaw_of_a_property_covers_no_other() {
    let [write, value, twice] =
        ["same-set/lost-write", "same-set/lost-value", "same-set/duplicate-value"];
    for (last_read, accepted, expected) in [
        ("[2]", &[][..], value),
        ("[2]", &[value], ""),
        ("[]", &[], write),
        ("[]", &[value], write),
        ("[]", &[write], value),
        ("[1,1]", &[twice], write),
        ("[1,1]", &[write], twice),
    ] {
        let (plan, execution) = set_ending_with(last_read);
        assert_eq!(open(plan, execution, accepted), expected, "{last_read} {accepted:?}");
    }
}

#[test]
fn a_lost_write_is_fixed_although_unacknowledged_values_still_vanish() {
    let first = |last_read| {
        let (plan, execution) = set_ending_with(last_read);
        case(plan, execution, &[]).failures.remove(0)
    };
    let (serious, mild) = (first("[]"), first("[2]"));
    assert!(!serious.signature().recurs_in(&mild) && !serious.signature().may_have_become(&mild));
    assert!(mild.signature().may_have_become(&serious));
    assert!(serious.signature().may_have_become(&first("[1,2,2]")));
}

#[test]
fn with_may_lose_a_loss_behind_another_violation_has_its_own_id() {
    for (last_read, expected) in [("c", ""), ("b", "linearizable/lost-write")] {
        let (mut plan, execution) =
            history("kv", &format!("put=a get=a put=b get=z put=c get={last_read}"));
        plan.oracle.allowed_loss = Some(AllowedLoss::Recent(Nanos::from_millis(100)));
        assert_eq!(open(plan, execution, &["linearizable/value-never-written"]), expected);
    }
}

#[test]
fn an_accepted_stale_read_covers_no_write_that_the_final_read_of_one_node_lacks() {
    let stale = "linearizable/stale-read";
    for (last_read, accepted, expected) in
        [("b", &[][..], stale), ("b", &[stale], "linearizable/unclassified"), ("c", &[stale], "")]
    {
        let (plan, execution) =
            history("kv", &format!("put=a put=b get=a get=b put=c get={last_read}"));
        for allowed_loss in [None, Some(AllowedLoss::Recent(Nanos::from_millis(100)))] {
            let plan = plan.clone().edited(|new| {
                new.nodes = 3;
                new.oracle.allowed_loss = allowed_loss;
            });
            assert_eq!(open(plan, execution.clone(), accepted), expected);
        }
    }
}

fn loss(faults: &[(&str, u64)], accepted: &[&str]) -> Failure {
    let (plan, mut execution) = history("kv", "put=a get=null get=null");
    execution.faults =
        faults.iter().map(|(kind, at)| fault(kind, (*at, at + 10), &[1], &[])).collect();
    case(plan, execution, accepted).failures.remove(0)
}

#[test]
fn the_suspects_are_the_classes_of_earlier_faults() {
    for (faults, needs, trigger) in [
        (&[][..], "", "without any fault"),
        (&[("kill", 1500), ("pause", 2500)], "@restart", "after n1 was killed"),
        (&[("partition", 500), ("pause", 1500)], "@network", "after network faults or pauses"),
        (&[("power-cut", 1500)], "@power-cut", "after n1 was hit by a power cut"),
    ] {
        let failure = loss(faults, &[]);
        assert_eq!(failure.id.to_string(), format!("linearizable/lost-write{needs}"));
        assert_eq!(failure.title.to_string(), format!("Lost write {trigger}"));
    }
}

#[test]
fn each_crash_site_counts_and_its_line_does_not() {
    let crashed = |place: &str| {
        let last_words = format!("Error: x\n    at {place}");
        NodeRecord {
            crashed: Some(Crash { time: Nanos(1), status: "1".to_owned(), last_words }),
            ..NodeRecord::default()
        }
    };
    let nodes =
        ["open (db.js:14:1)", "open (db.js:15:1)", "send (mail.js:3:1)"].map(crashed).into();
    let plan = plan().with_checks(vec![Property::NO_CRASH]);
    let case = case(plan, Execution { nodes, ..Execution::default() }, &["no-crash/db.js:open"]);
    let open = case.open().filter(|failure| failure.id != id("no-crash/db.js:open"));
    let open: Vec<_> = open.map(|failure| failure.title.to_string()).collect();
    assert_eq!(open, ["n3 crashes without any fault: Error: x (mail.js:3)"]);
    assert_eq!(case.failures.len(), 2);
}

#[test]
fn a_crash_names_the_outage_during_which_it_happened() {
    for (at, trigger) in [(350, "after n3 was killed"), (450, "after outages")] {
        let crash = Crash {
            time: Nanos::from_millis(at),
            status: "1".to_owned(),
            last_words: String::new(),
        };
        let execution = Execution {
            nodes: vec![NodeRecord { crashed: Some(crash), ..NodeRecord::default() }],
            faults: vec![
                fault("kill", (100, 200), &[2], &[]),
                fault("kill", (300, 400), &[3], &[]),
            ],
            ..Execution::default()
        };
        let plan = plan().with_checks(vec![Property::NO_CRASH]);
        assert_eq!(case(plan, execution, &[]).failures[0].title.trigger, trigger);
    }
}

fn with_faults(kinds: &[&str]) -> (Plan, Execution) {
    let (mut plan, mut execution) = (plan(), Execution::default());
    for (index, kind) in kinds.iter().enumerate() {
        let planned =
            serde_json::from_value(serde_json::json!({ *kind: { "victims": "n2" } })).unwrap();
        let planned = PlannedFault {
            at: Nanos(1),
            when: Moment::Anytime,
            lasts: Nanos(1),
            fault: planned,
            draw: 0,
        };
        plan.set_faults([plan.faults(), &[planned]].concat());
        execution.faults.push(FaultRecord { index, ..fault(kind, (1, 2), &[2], &[]) });
    }
    (plan, execution)
}

#[test]
fn a_restricted_plan_keeps_the_restart_of_a_wipe() {
    let (plan, execution) = with_faults(&["pause", "wipe"]);
    let kept = |needs: &str| {
        let restricted =
            Classifier { plan: &plan, crashed: None }.restricted(&execution, &id(needs).needs);
        Vec::from_iter(restricted.all_faults().cloned())
    };
    assert_eq!(kept("x"), []);
    assert_eq!(kept("x@network"), [plan.faults()[0].fault.clone()]);
    assert_eq!(kept("x@wipe"), [plan.faults()[1].fault.clone()]);
    assert_eq!(kept("x@restart"), [Kill { victims: NodeSpec::Node(NodeId(2)) }.into()]);
}

#[test]
fn avoiding_a_finding_never_removes_all_faults() {
    for (kinds, known, left) in [
        (&["kill", "pause"][..], "x@restart", &["pause"][..]),
        (&["kill", "pause"], "x@restart+clock", &["kill", "pause"]),
        (&["kill"], "x@restart", &["kill"]),
    ] {
        let mut plan = with_faults(kinds).0;
        avoid(&mut plan, &id(known));
        assert_eq!(Vec::from_iter(plan.all_faults().map(chaos_plan::faults::Fault::kind)), left);
    }
}

#[test]
fn the_suspects_that_no_known_finding_needs_are_unexplained() {
    for (failure, known, left) in [
        ("x@restart:a+restart:b", &["x@restart:a"][..], Some("x@restart:b")),
        ("x@restart+network+clock", &["x@restart", "x@clock"], Some("x@network")),
        ("x@power-cut+network", &["x@restart"], Some("x@network")),
        ("x@power-cut+network", &["x@power-cut"], Some("x@restart+network")),
        ("x@power-cut", &["x@power-cut"], None),
        ("x@power-cut", &["x@restart"], None),
        ("x@restart+network", &["x"], None),
        ("x@restart+network", &["y@restart", "x@clock"], None),
    ] {
        let known = known.iter().map(|text| id(text)).collect();
        assert_eq!(unexplained(&id(failure), &known), left.map(|text| id(text).needs), "{failure}");
    }
}

#[test]
fn any_name_gives_an_id_of_its_own_that_reads_back() {
    let (mut rng, mut seen) = (Rng::new(1), std::collections::BTreeMap::new());
    let pieces = ["a", "é", " ", "@", "+", ":", "/", "#", "\n", "-", "restart", "wipe"];
    for _ in 0..3_000 {
        let text: String = (0..rng.below(7)).map(|_| *rng.pick(&pieces).unwrap()).collect();
        let made = Id::new(Property::TESTS, &[&text]).with_needs_of(&id("x@wipe:db+network"));
        assert_eq!(*seen.entry(made.clone()).or_insert(text.clone()), text);
        for it in text.parse().into_iter().chain([made]) {
            assert_eq!(id(&it.to_string()), it);
        }
    }
    for bad in ["", "a b", "x@", "x@kill", "x@restart:"] {
        assert!(bad.parse::<Id>().is_err(), "{bad}");
    }
}

#[test]
fn a_read_may_go_back_while_a_write_is_pending() {
    use chaos_checker::Value;
    let execution = crate::testing::Clients::execution(|clients| {
        clients.did(0, (1, 2), ("put", "x", 1.into()), Ok(Value::Nil));
        clients.did(0, (10, 90), ("put", "x", 2.into()), Ok(Value::Nil));
        clients.did(1, (20, 30), ("get", "x", Value::Nil), Ok(2.into()));
        clients.did(1, (40, 50), ("get", "x", Value::Nil), Ok(1.into()));
    });
    let plan = plan().with_checks(vec![Property::LINEARIZABLE]);
    let failure = &case(plan, execution, &[]).failures[0];
    assert_eq!(failure.title.headline, "A read goes back to an older value");
    assert_eq!(failure.id, id("linearizable/unclassified"));
}

#[test]
fn a_need_stands_for_all_faults_of_its_class() {
    for (needs, expected) in [
        ("restart:db", [true, false, false]),
        ("network", [false, true, false]),
        ("outage", [true, true, false]),
        ("power-cut", [true, false, true]),
    ] {
        let finding = id(&format!("no-crash/x@{needs}"));
        assert_eq!(
            ["kill", "pause", "power-cut"].map(|kind| needs::is_needed(kind, &finding)),
            expected
        );
    }
}
