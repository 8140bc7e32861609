use super::{Response, Script, Wish};
use crate::nemesis::Nemesis;
use chaos_network::Sent;
use chaos_node::{Digest, Nanos, NodeId, Observation, Role};
use chaos_plan::faults::{Order, no_limits};
use chaos_property::ScriptEnd;
use chaos_workload::{draw, load};

const MS: fn(u64) -> Nanos = Nanos::from_millis;

/// A script with its nemesis.
struct Played(Script, Nemesis);

impl Played {
    fn act(&mut self, now: Nanos, sent: Option<Sent>) -> Vec<Wish> {
        self.0.act(now, sent, &mut self.1, &mut Vec::new)
    }
}

fn script(steps: &str) -> Played {
    let text = format!("target: raft\nnodes: 3\nsteps:\n{steps}");
    let workload =
        load("w.yaml", &text, &crate::test_targets()).expect("the test's workload is right");
    let plan = draw::plan(&workload, 1);
    let mut script = Script::new(&plan).expect("there is a script");
    script.begin(Nanos::ZERO);
    Played(script, Nemesis::new(&plan, no_limits))
}

fn role(script: &mut Played, node: u16, role: Role, term: u64) {
    script.0.observed(NodeId(node), &Observation::Role { role, term }, None, true);
}

fn applied(script: &mut Played, node: u16, index: u64) {
    let digest = Digest::EMPTY;
    script.0.observed(NodeId(node), &Observation::Applied { index, term: 1, digest }, None, true);
}

fn orders(wishes: &[Wish]) -> Vec<&Order> {
    fn order(wish: &Wish) -> Option<&Order> {
        match wish {
            Wish::Order(order) => Some(order),
            _ => None,
        }
    }
    wishes.iter().filter_map(order).collect()
}

fn failure(script: &Played) -> (usize, u64, &str, &str) {
    match script.0.end() {
        Some(ScriptEnd::Failed(failure)) => {
            (failure.step, failure.line, &failure.expected, &failure.seen)
        }
        end => panic!("the script has not failed: {end:?}"),
    }
}

#[test]
fn a_step_does_not_pass_if_no_node_ever_reports_what_it_checks() {
    type Report = fn(&mut Played);
    let log: Report = |script| applied(script, 1, 1);
    let termless: Report = |script| role(script, 1, Role::Leader, 0);
    let term: Report = |script| role(script, 1, Role::Follower, 1);
    for (step, useless, evidence) in [
        ("no-commit: 10ms", termless, log),
        ("agree: 10ms", termless, log),
        ("log: { most: 5 }", termless, log),
        ("same-term: 10ms", termless, term),
        ("no-leader: 10ms", term, termless),
    ] {
        for (report, passes) in [(useless, false), (evidence, true)] {
            let mut script = script(&format!("  - {step}\n  - wait: 1s\n"));
            script.act(MS(0), None);
            script.act(MS(10), None);
            report(&mut script);
            script.act(MS(2000), None);
            match script.0.end() {
                Some(ScriptEnd::Passed) => assert!(passes, "{step}"),
                Some(ScriptEnd::Unseen(_)) => assert!(!passes, "{step}"),
                end => panic!("{step}: {end:?}"),
            }
        }
    }
}

#[test]
fn a_leader_gets_a_name_and_is_cut_off() {
    let mut script = script(
        "  - await-leader: { within: 1s, as: first }\n  - cut: { nodes: [first] }\n  - await-leader: { within: 1s, not: [first] }\n",
    );
    assert!(script.act(MS(0), None).is_empty());
    assert_eq!(script.0.next(), MS(1000));
    role(&mut script, 2, Role::Leader, 1);
    let wishes = script.act(MS(100), None);
    assert_eq!(orders(&wishes).len(), 4, "both ways, to two others");
    assert!(script.0.end().is_none() && script.0.next() == MS(1100), "a leader without a majority");
    role(&mut script, 3, Role::Leader, 2);
    script.act(MS(300), None);
    assert_eq!(script.0.end(), Some(&ScriptEnd::Passed));
    assert_eq!(script.1.records().len(), 1);
    assert_eq!(script.1.heal(MS(300)), [Order::Lift { fault: 0 }]);
}

#[test]
fn a_failure_names_its_step_and_line() {
    let mut script = script("  - wait: 1s\n  - await-leader: { within: 1s }\n");
    script.act(MS(0), None);
    script.act(MS(1000), None);
    script.act(MS(2000), None);
    let (step, line, expected, seen) = failure(&script);
    assert_eq!((step, line, expected), (2, 5, "a leader of a majority within 1s"));
    assert_eq!(seen, "n1 up, n2 up, n3 up");
}

#[test]
fn a_forbidden_event_fails_the_step_at_once() {
    let mut terms = script("  - same-term: 1s\n");
    terms.act(MS(0), None);
    role(&mut terms, 1, Role::Candidate, 1);
    terms.act(MS(10), None);
    assert_eq!(failure(&terms).3, "term 1");
    let mut leaders = script("  - no-leader: 1s\n");
    leaders.act(MS(0), None);
    role(&mut leaders, 1, Role::Leader, 1);
    leaders.act(MS(10), None);
    assert_eq!(failure(&leaders).2, "no new leader for 1s");
    let mut commits = script("  - no-commit: 1s\n");
    applied(&mut commits, 1, 4);
    commits.act(MS(0), None);
    applied(&mut commits, 2, 4);
    commits.act(MS(10), None);
    assert!(commits.0.end().is_none(), "another one learns what was committed before");
    applied(&mut commits, 2, 5);
    commits.act(MS(20), None);
    assert_eq!(failure(&commits).3, "entry 5 committed");
}

#[test]
fn operations_must_be_acknowledged_in_time() {
    let mut script = script("  - submit: { count: 2, to: n2 }\n  - committed: 1s\n");
    let wishes = script.act(MS(0), None);
    assert_eq!(wishes.len(), 2);
    let pinned = |wish: &Wish| match wish {
        Wish::Submit { operation, .. } => operation.stays && operation.first == Some(NodeId(2)),
        _ => false,
    };
    assert!(wishes.iter().all(pinned));
    script.0.completed(0, true);
    script.0.completed(1, false);
    script.act(MS(1000), None);
    assert_eq!(failure(&script).3, "1");
}

#[test]
fn nodes_agree_when_they_have_applied_every_committed_entry() {
    let mut script = script(
        "  - kill: { nodes: [n3] }\n  - agree: 1s\n  - start: { nodes: [down] }\n  - agree: 1s\n",
    );
    for node in 1..=3 {
        applied(&mut script, node, 2);
    }
    assert_eq!(
        orders(&script.act(MS(0), None)),
        [&Order::Kill(NodeId(3)), &Order::Start(NodeId(3))]
    );
    assert!(script.0.end().is_none(), "what it had applied before it died does not count");
    applied(&mut script, 3, 2);
    script.act(MS(10), None);
    assert_eq!(script.0.end(), Some(&ScriptEnd::Passed));
}

#[test]
fn messages_are_counted_if_the_world_reports_them() {
    let steps = "  - count\n  - wait: 1s\n  - messages: { most: 10 }\n";
    let sent = |messages| Some(Sent { messages, bytes: 0 });
    let mut many = script(steps);
    many.act(MS(0), sent(5));
    many.act(MS(1000), sent(16));
    assert_eq!(failure(&many).3, "11");
    let mut few = script(steps);
    few.act(MS(0), sent(5));
    few.act(MS(1000), sent(15));
    assert_eq!(few.0.end(), Some(&ScriptEnd::Passed));
    let mut dark = script(steps);
    dark.act(MS(0), None);
    dark.act(MS(1000), None);
    assert!(matches!(dark.0.end(), Some(ScriptEnd::Unseen(_))));
}

#[test]
fn a_script_that_takes_too_long_fails() {
    let mut unlimited = script("  - wait: 3m\n");
    unlimited.act(MS(0), None);
    assert_eq!(unlimited.0.next(), Nanos::from_secs(180));
    let mut script = script("  - wait: 3m\nduration: 2m\n");
    script.act(MS(0), None);
    assert_eq!(script.0.next(), Nanos::from_secs(120));
    script.act(Nanos::from_secs(120), None);
    assert!(failure(&script).2.starts_with("the script to end within its `duration` of "));
}

#[test]
fn mistakes_have_their_place() {
    let error_of = |steps: &str| {
        let text = format!("target: raft\nnodes: 3\nsteps:\n  - {steps}\n");
        let error = load("w.yaml", &text, &crate::test_targets()).expect_err("an error");
        (error.place, error.message)
    };
    let unknown = "no earlier step gives the name `frist`".to_owned();
    assert_eq!(error_of("cut: { nodes: [frist] }"), (Some((4, 20)), unknown));
    let taken = "`leader` has a fixed meaning: use another name".to_owned();
    assert_eq!(error_of("cut: { nodes: [n1], as: leader }"), (Some((4, 29)), taken));
    let missing = "no node `n9`: the cluster has 3 nodes".to_owned();
    assert_eq!(error_of("kill: { nodes: [n9] }"), (Some((4, 21)), missing));
    for (step, message) in [
        ("end: old", "no earlier step injects a fault with `as: old`"),
        ("inject: { fault: { pause: { every: 1s } } }", "remove `every`"),
        ("inject: { fault: { links: {} }, nodes: [n1] }", "cannot be aimed"),
        ("await: { for: writes, within: 1s }", "add `clients: 3`"),
        ("await: { for: leader, count: 2, within: 1s }", "have a `count`"),
    ] {
        let (place, found) = error_of(step);
        assert!(place.is_some_and(|it| it.0 == 4) && found.contains(message), "{step}: {found}");
    }
    let many = "expected 1 to 1000 operations, found 0".to_owned();
    assert_eq!(error_of("submit: { count: 0 }"), (Some((4, 22)), many));
}

const FAILOVER: &str = "  - inject: { fault: { pause: {} }, nodes: [leader], as: old }
  - await: { for: leader, not: [old], within: 1s }
  - end: old
clients: 1";

fn wrote(script: &mut Played, node: u16, began: Nanos) {
    script.0.succeeded(Response { began, node: Some(NodeId(node)), has_written: true });
}

#[test]
fn a_fault_lasts_until_another_node_reports_that_it_leads() {
    let mut script = script(FAILOVER);
    role(&mut script, 2, Role::Leader, 1);
    assert_eq!(orders(&script.act(MS(0), None)), [&Order::Pause(NodeId(2))]);
    wrote(&mut script, 1, MS(5));
    assert_eq!(script.act(MS(10), None), [], "a standby may serve before it leads");
    role(&mut script, 3, Role::Leader, 1);
    assert_eq!(orders(&script.act(MS(700), None)), [&Order::Resume(NodeId(2))]);
}

#[test]
fn without_reports_a_new_write_at_another_node_is_the_failover() {
    let mut script = script(FAILOVER);
    wrote(&mut script, 3, MS(0));
    assert_eq!(orders(&script.act(MS(10), None)), [&Order::Pause(NodeId(3))]);
    wrote(&mut script, 1, MS(9));
    wrote(&mut script, 3, MS(11));
    assert_eq!(script.act(MS(20), None), []);
    wrote(&mut script, 1, MS(21));
    assert_eq!(orders(&script.act(MS(30), None)), [&Order::Resume(NodeId(3))]);
}

#[test]
fn a_wait_that_runs_out_fails_unless_it_is_optional() {
    let step = |keys| format!("  - await: {{ for: listening, not: [n1], within: 1s{keys} }}\n");
    let mut script = script(&(step(", optional: true") + &step("")));
    assert_eq!(script.act(MS(0), None), [2, 3].map(NodeId).map(Wish::FindListener));
    script.act(MS(1000), None);
    script.0.listens(NodeId(2));
    script.act(MS(2000), None);
    assert_eq!(failure(&script), (2, 5, "n2 n3 to listen within 1s", "no open port at n3"));
}

#[test]
fn a_fault_with_a_length_ends_by_itself() {
    let mut script = script("  - inject: { fault: { power-cut: { victims: [n1], lasts: 70ms } } }");
    assert_eq!(orders(&script.act(MS(5), None)), [&Order::CutPower { fault: 0, node: NodeId(1) }]);
    assert_eq!(script.1.next(), Some(MS(75)));
}

/// Whether a step passes that begins at 100 ms and lasts until 300 ms, if n1 reports an event of this time at 400 ms.
fn passes(step: &str, observation: &Observation, happened: u64) -> bool {
    let mut script = script(&format!("  - {step}\n"));
    assert!(script.0.is_between_steps(MS(100)));
    script.act(MS(100), None);
    assert!(!script.0.is_between_steps(MS(299)) && script.0.is_between_steps(MS(300)));
    script.0.observed(NodeId(1), observation, Some(MS(happened)), true);
    script.act(MS(400), None);
    *script.0.end().unwrap() == ScriptEnd::Passed
}

#[test]
fn a_step_counts_what_happened_in_its_time_however_late_that_is_read() {
    let elected = Observation::Role { role: Role::Leader, term: 2 };
    let applied = Observation::Applied { index: 1, term: 1, digest: Digest::EMPTY };
    for (step, observation, expected) in [
        ("no-commit: 200ms", &applied, [true, false, true]),
        ("no-leader: 200ms", &elected, [true, false, true]),
        ("same-term: 200ms", &elected, [true, false, true]),
        ("await-leader: { within: 200ms }", &elected, [true, true, false]),
    ] {
        assert_eq!([99, 200, 301].map(|time| passes(step, observation, time)), expected, "{step}");
    }
}

#[test]
fn an_event_after_a_deadline_is_known_to_the_next_step() {
    let mut script = script("  - no-leader: 200ms\n  - await-leader: { within: 1s }\n");
    script.act(MS(0), None);
    script.0.observed(
        NodeId(1),
        &Observation::Role { role: Role::Leader, term: 1 },
        Some(MS(201)),
        true,
    );
    script.act(MS(202), None);
    assert_eq!(script.0.end(), Some(&ScriptEnd::Passed));
}

#[test]
fn the_last_report_of_a_killed_process_says_nothing_about_its_successor() {
    let mut script =
        script("  - kill: { nodes: [n3] }\n  - start: { nodes: [n3] }\n  - agree: 1s\n");
    applied(&mut script, 1, 5);
    applied(&mut script, 2, 5);
    script.act(MS(10), None);
    let last = Observation::Applied { index: 5, term: 1, digest: Digest::EMPTY };
    script.0.observed(NodeId(3), &last, Some(MS(9)), false);
    script.act(MS(1010), None);
    assert_eq!(failure(&script).3, "n3 at 0");
}

#[test]
fn a_step_begins_when_the_faults_before_it_are_injected() {
    let mut script = script("  - kill: { nodes: [all] }\n  - no-commit: 100ms\n");
    script.0.await_orders();
    assert_eq!(orders(&script.act(MS(0), None)).len(), 3);
    applied(&mut script, 1, 1);
    assert!(script.0.is_between_steps(MS(2)));
    script.act(MS(2), None);
    script.act(MS(102), None);
    assert_eq!(script.0.end(), Some(&ScriptEnd::Passed));
}

#[test]
fn a_leader_that_reports_a_later_term_was_elected_again() {
    for (term, passes) in [(1, true), (2, false)] {
        let mut script = script("  - no-leader: 100ms\n");
        role(&mut script, 1, Role::Leader, 1);
        script.act(MS(0), None);
        role(&mut script, 1, Role::Leader, term);
        script.act(MS(100), None);
        assert_eq!(script.0.end() == Some(&ScriptEnd::Passed), passes);
    }
}
