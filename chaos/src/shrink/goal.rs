//! The goal of shrinking: the failure that a smaller plan must still show to be accepted.

use super::Trials;
use super::failed::Failed;
use crate::check::{Property, PropertyExt, ViolationKind, check};
use crate::facts::Recorded;
use crate::faults::disk::POSIX_ONLY;
use crate::finding::{Case, Failure, Id, Signature};
use crate::plan::Plan;
use crate::stack_trace::source_lines;
use chaos_checker::Budget;
use chaos_node::Observation;
use chaos_property::{Evidence, Execution};
use std::collections::BTreeSet;

#[derive(Clone, Debug)]
pub struct Goal {
    pub signature: Signature,
    /// Text that some node must log, which distinguishes this bug from others with the same signature.
    pub log: Option<String>,
    /// Whether the failure may depend on a disk state that POSIX allows but ext4 never produces.
    posix_only: bool,
    /// Whether a node may crash before the failure. A crash is a simpler cause of any outage, so shrinking would drift to it.
    may_crash: bool,
    /// The source lines at which a test failed; the signature has only the test's name. The rest of the message may be
    /// random, so demanding it would make every change to the virtual machine seem to remove the failure.
    lines: BTreeSet<String>,
    /// Related symptoms that a script derived from the run may show instead, such as a lost write for a stale read.
    siblings: Vec<Signature>,
}

impl Goal {
    pub fn new(kind: ViolationKind, log: Option<String>) -> Goal {
        Goal { log, ..Goal::showing(Signature::Kind(kind)) }
    }

    pub fn showing(signature: Signature) -> Goal {
        Goal {
            signature,
            log: None,
            posix_only: true,
            may_crash: true,
            lines: BTreeSet::new(),
            siblings: Vec::new(),
        }
    }

    /// Lets a derived script show either a lost write or a stale read. In a long run, a lost write looks like a stale read if a
    /// node that still has the write becomes leader again, which does not happen in a short script.
    #[must_use]
    pub fn or_sibling(self, accepted: &BTreeSet<Id>) -> Goal {
        Goal { siblings: self.signature.siblings(accepted), ..self }
    }

    /// The failure of `case` that meets this goal, with the signature that it matches.
    pub fn find<'a>(&self, case: &'a Case) -> Option<(&Signature, &'a Failure)> {
        self.signatures(&case.plan).find_map(|signature| Some((signature, case.find(signature)?)))
    }

    /// If the goal is "stale read or lost write", the failure of this execution that shows which of the two it is.
    pub(super) fn proof(
        &self,
        plan: &Plan,
        execution: &Recorded,
        budget: &Budget<'_>,
    ) -> Option<Failure> {
        if !matches!(&self.signature, Signature::Symptom { id, .. } if id.is_ambiguous()) {
            return None;
        }
        let plan = plan.clone().with_checks(vec![self.signature.property()?]);
        let case = Case::check(plan, execution.clone(), &BTreeSet::new(), budget);
        case.find(&self.signature).filter(|failure| !failure.id.is_ambiguous()).cloned()
    }

    fn signatures(&self, plan: &Plan) -> impl Iterator<Item = &Signature> + use<'_> {
        let siblings = if plan.is_derived_script() { &self.siblings[..] } else { &[] };
        [&self.signature].into_iter().chain(siblings)
    }

    /// Whether some node has logged the text in `log`. True if the goal demands no text.
    pub fn is_logged(&self, execution: &Execution) -> bool {
        let is_in_log = |text: &String| execution.nodes.iter().any(|it| it.stderr.contains(text));
        self.log.as_ref().is_none_or(is_in_log)
    }

    /// Refines the goal from the original failing execution, and returns it with that execution's evidence.
    pub(super) fn starting_from(
        &self,
        plan: &Plan,
        execution: Recorded,
        trials: Trials<'_>,
    ) -> (Goal, Failed) {
        let mut goal = self.clone();
        // Outside the simulator, runs are too slow to insist on the same anomaly: any nonlinearizable history counts.
        if !trials.world.kind().is_quick() {
            goal.signature = goal.signature.for_other_operations();
        }
        let evidence = goal.evidence(plan, &execution, trials.stop).unwrap_or_default();
        goal.posix_only = is_posix_only(&evidence, &execution);
        goal.may_crash = has_crash(&evidence, &execution);
        if plan.target.is_test() && goal.signature.property() == Some(Property::TESTS) {
            goal.lines = source_lines(&evidence.summary);
        }
        (goal, Failed { execution, evidence })
    }

    /// The evidence that an execution meets this goal, if it does. Only the goal's property is checked.
    pub(super) fn evidence(
        &self,
        plan: &Plan,
        execution: &Recorded,
        stop: &(dyn Fn() -> bool + Sync),
    ) -> Option<Evidence> {
        self.evidence_within(plan, execution, &Budget { expired: stop, ..Budget::default() })
    }

    pub(super) fn evidence_within(
        &self,
        plan: &Plan,
        execution: &Recorded,
        budget: &Budget<'_>,
    ) -> Option<Evidence> {
        let property = self.signature.property().filter(|_| self.is_logged(execution))?;
        let judged = plan.clone().with_checks(vec![property]);
        let outcomes = check(&judged, execution, budget);
        let violation = |signature: &Signature| signature.violation(&judged, execution, &outcomes);
        let evidence = self.signatures(plan).find_map(violation)?.evidence;
        let has_line =
            self.lines.is_empty() || !self.lines.is_disjoint(&source_lines(&evidence.summary));
        let has_drifted = (!self.posix_only && is_posix_only(&evidence, execution))
            || (!self.may_crash && property.is_timed() && has_crash(&evidence, execution));
        (has_line && !has_drifted).then_some(evidence)
    }
}

fn has_crash(evidence: &Evidence, execution: &Execution) -> bool {
    let mut crashes = execution.nodes.iter().filter_map(|node| node.crashed.as_ref());
    crashes.any(|crash| evidence.time.is_none_or(|seen| crash.time <= seen))
}

fn is_posix_only(evidence: &Evidence, execution: &Execution) -> bool {
    let mut before =
        execution.trace.iter().filter(|it| evidence.time.is_none_or(|at| it.time <= at));
    before
        .any(|it| matches!(&it.observation, Observation::Note { topic, .. } if topic == POSIX_ONLY))
}

#[cfg(test)]
mod tests {
    use super::{Goal, Property, Trials};
    use crate::facts::notes::{CommandEnd, CommandFailure, CommandResult, Note, execution};
    use crate::finding::{Case, Id, Signature};
    use crate::plan::script::{Act, ScriptStep};
    use crate::shrink::tests::{Stub, plan};
    use crate::testing::history;
    use chaos_checker::Budget;

    #[test]
    fn a_stale_read_may_show_as_a_lost_write_unless_both_are_known() {
        let id = |text: &str| text.parse::<Id>().unwrap();
        for (operations, needs_proof, accepted, expected) in [
            ("put=a get=null", false, "recovery", true),
            ("put=a get=null", true, "recovery", false),
            ("put=a get=null", false, "linearizable/lost-write@restart", false),
            ("put=a get=z", false, "recovery", false),
        ] {
            let (plan, execution) = history("kv", operations);
            let mut case = Case::check(plan, execution.into(), &[].into(), &Budget::default());
            let stale = Signature::Symptom { id: id("linearizable/stale-read"), needs_proof };
            let goal = Goal::showing(stale).or_sibling(&[id(accepted)].into());
            assert!(goal.find(&case).is_none(), "only a script may");
            case.plan.set_script(vec![ScriptStep::new(0, Act::Heal)]);
            assert_eq!(
                goal.find(&case).is_some(),
                expected,
                "{operations} {needs_proof} {accepted}"
            );
        }
    }

    #[test]
    fn a_test_must_fail_in_the_same_line() {
        let failing = |summary: &str| {
            let failure = CommandFailure {
                kind: "TestA".into(),
                summary: summary.into(),
                output: String::new(),
                others: [].into(),
                stopped_early: false,
            };
            let end = CommandEnd {
                command: "test".into(),
                client: None,
                is_setup: false,
                result: CommandResult::Failed(failure),
                subtests: [].into(),
            };
            execution(&[Note::Command(end)])
        };
        let (mut plan, targets, stop) = (plan(1), &crate::test_targets(), &|| false);
        let server = r#"{ "api": "kv", "patience": 1, "test": { "run": "./test" } }"#;
        plan.target.system = crate::plan::System::Server(serde_json::from_str(server).unwrap());
        for (original, candidate, expected) in [
            ("a_test.go:7: got 1", "a_test.go:7: got nothing", true),
            ("a_test.go:7: got 1", "a_test.go:9: got 1", false),
            ("got red", "got blue", true),
        ] {
            let (goal, _) = Goal::showing(Signature::any(Property::TESTS)).starting_from(
                &plan,
                failing(original),
                Trials { world: &Stub::default(), targets, stop },
            );
            assert_eq!(
                goal.evidence(&plan, &failing(candidate), stop).is_some(),
                expected,
                "{candidate}"
            );
        }
    }
}
