use crate::check::PropertyExt;
use crate::check::Status;
use crate::testing::{Trace, invalid, is_unknown, is_valid, judge, plan};
use chaos_checker::Budget;
use chaos_logs::election::{Observer, Rules, missing_evidence, properties};
use chaos_node::{NodeId, Observation, Role};
use chaos_plan::plan::Property;
use chaos_plan::plan::members::Directory;
use chaos_plan::plan::server::ServerPlan;
use chaos_property::Verdict;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;

const LOG: &str = "leader: I lead\nfollows: 'I follow (.*)'\nsteps_down: I resign";
const STATUS: &str =
    "status: { request: GET /s, leads: { /state: 2 }, follows: /leader, term: /term }";

fn server(keys: &str) -> ServerPlan {
    serde_saphyr::from_str(&format!("api: kv\npatience: 1\n{keys}")).unwrap()
}

/// Two nodes log these lines, or respond with them.
fn observe(keys: &str, lines: &[(u16, &str)]) -> (Observer, Trace) {
    let server = server(keys);
    let directory = Directory::new(&server, &[[10, 0, 0, 1].into(), [10, 0, 0, 2].into()], 80);
    let (mut rules, mut observer) =
        (Rules::new(&server).unwrap(), Observer::new(&server, directory));
    let mut trace = Trace::new();
    for (node, line) in lines {
        let report = rules.line(line).or(rules.response(true, line.as_bytes()));
        if server.status.is_some()
            && let Some(note) = observer.polled(NodeId(*node), report.is_some())
        {
            trace.reports(*node, note);
        }
        let Some(report) = report else { continue };
        for (node, observation) in observer.observe(NodeId(*node), &report, true) {
            trace.reports(node.0, observation);
        }
    }
    (observer, trace)
}

fn check(property: Property, keys: &str, lines: &[(u16, &str)]) -> Verdict {
    judge(property.definition(), &plan(), &observe(keys, lines).1.execution(2))
}

#[test]
fn a_leader_that_follows_another_node_has_stepped_down() {
    let lines = [(1, "I lead"), (2, "I lead"), (1, "I follow n2."), (1, "I resign")];
    for property in [Property::VALIDITY, Property::AGREEMENT] {
        invalid(check(property, LOG, &lines[..2]));
        is_valid(&check(property, LOG, &lines));
    }
}

#[test]
fn a_silent_node_leads_while_it_is_followed_but_in_no_term() {
    let keys = r"follows: 'follow (\S+) in (?<term>\d)'";
    let lines = [(2, "follow n1 in 1"), (1, "follow n2 in 1")];
    for property in Property::OF_OUTCOME {
        is_valid(&check(property, keys, &lines));
    }
    invalid(check(Property::VALIDITY, keys, &lines[..1]));
    invalid(check(Property::TERMINATION, keys, &[lines[0], (2, "follow -1 in 2")]));
    assert!(matches!(check(Property::ELECTION_SAFETY, keys, &lines), Verdict::Unknown(_)));
    // These winners do log their election, so nodes that follow each other have none.
    invalid(check(Property::TERMINATION, keys, &[(1, "follow n1 in 1"), lines[0], lines[1]]));
    let mut observer = observe(keys, &lines).0;
    assert_eq!(observer.presumptions(), 2);
    observer.restarted(NodeId(2));
    assert!(!observer.has_leader());
}

#[test]
fn the_error_says_which_patterns_matched() {
    let mut rules = Rules::new(&server(LOG)).unwrap();
    rules.line("I \x1b[1mfollow\x1b[0m n2");
    assert!(rules.why_no_leader().starts_with("`leader` never matched, `follows` matched,"));
}

#[test]
fn an_unknown_name_decides_nothing() {
    let verdict = check(Property::AGREEMENT, LOG, &[(2, "I lead"), (1, "I follow 2")]);
    is_unknown(&verdict, &chaos_logs::election::unknown_leader(NodeId(1), "2"));
}

#[test]
fn responses_show_two_leaders_of_a_term_but_a_stale_name_is_no_claim() {
    let leader = r#"{"state": 2, "term": 4}"#;
    let deposed = r#"{"state": 0, "term": 4, "leader": "n2"}"#;
    invalid(check(Property::ELECTION_SAFETY, STATUS, &[(1, leader), (2, leader)]));
    is_valid(&check(Property::ELECTION_SAFETY, STATUS, &[(1, leader), (2, deposed)]));
    assert_eq!(observe(STATUS, &[(1, leader); 9]).1.execution(2).trace.len(), 2);
}

#[test]
fn an_old_status_is_no_evidence() {
    let keys = "status: { request: GET /s, follows: /leader }";
    let (elected, timeout) = (r#"{"leader": "n2"}"#, "");
    let after = |later: &[(u16, &'static str)]| {
        let lines = [&[(1, elected), (2, elected)], later].concat();
        let is_settled = observe(keys, &lines).0.is_settled(&[NodeId(1), NodeId(2)], &[]);
        (check(Property::TERMINATION, keys, &lines), is_settled)
    };
    assert!(matches!(after(&[(2, "{}")]), (Verdict::Invalid(_), false)));
    assert!(matches!(after(&[(2, timeout)]), (Verdict::Unknown(_), false)));
    assert_eq!(after(&[(2, timeout), (2, elected)]), (Verdict::Valid, true));
}

#[test]
fn a_followed_node_that_is_silent_since_its_restart_may_lead() {
    let mut trace = Trace::new();
    trace.reports(1, Observation::Role { role: Role::Follower, term: 0 });
    trace.reports(1, Observation::Follows { leader: Some(NodeId(2)), term: 0 });
    let execution = trace.execution(2);
    for (keys, status) in [("follows: I follow (.*)", Status::Unknown), (LOG, Status::Invalid)] {
        let mut plan = plan().with_checks(vec![Property::TERMINATION]);
        plan.target.system = chaos_plan::plan::System::Server(server(keys).into());
        let outcomes = crate::check::check(&plan, &execution.clone().into(), &Budget::default());
        assert_eq!(Status::of(&outcomes), status, "{outcomes:?}");
    }
}

#[test]
fn properties_are_checked_once_there_is_evidence() {
    assert_eq!(properties(&server(LOG)), [Property::AGREEMENT, Property::TERMINATION]);
    assert_eq!(properties(&server("leader: 'term (.)'")), []);
    assert!(missing_evidence(Property::VALIDITY, &server("leader: I lead")).is_some());
    assert!(missing_evidence(Property::VALIDITY, &server(LOG)).is_none());
}

#[test]
fn a_wrong_rule_names_its_key() {
    for keys in [
        "follows: no group",
        "follows: '('",
        "steps_down: alone",
        "status: { request: GET /s }",
        "status: { request: s, follows: /a }",
        "status: { request: GET /s, follows: a }",
        "status: { request: GET /s, follows: /a, term: /t }",
    ] {
        assert!(keys.starts_with(Rules::new(&server(keys)).unwrap_err().key), "{keys}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn a_run_stops_waiting_exactly_when_its_properties_hold(
        lines in prop::collection::vec((1..=2_u16, "I (lead|resign|follow (n1|n2|.{0,3}))"), 0..6),
    ) {
        let lines: Vec<_> = lines.iter().map(|(node, line)| (*node, line.as_str())).collect();
        let is_settled = observe(LOG, &lines).0.is_settled(&[NodeId(1), NodeId(2)], &Property::OF_OUTCOME);
        let holds = |property: &Property| check(*property, LOG, &lines) == Verdict::Valid;
        prop_assert_eq!(is_settled, Property::OF_OUTCOME.iter().all(holds));
    }
}
