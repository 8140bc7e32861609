//! Repeats the final reads until they show all writes, so that a replica which is late can be told from one that has lost them.
//!
//! The properties themselves say whether a round suffices. Each round is recorded, and they check the last.
//! Transactions have [their own wait](chaos_node::commits), which ends when any one node has shown a write.

use super::{Alarm, Command, Driver, Pace, Phase};
use chaos_checker::Budget;
use chaos_node::{Nanos, NodeId};
use chaos_plan::facts::probe::{Samples, Stage};
use chaos_plan::plan::{Plan, Property};
use chaos_property::{Execution, Phases, Run, Terms, Verdict};
use std::collections::BTreeSet;

/// Other runs wait while the driver checks.
const CONFIGURATIONS: usize = 100_000;

/// Evaluates a property that lets reads lag, and demands all writes of the final ones.
pub type FinalReadsCheck = fn(Property, &Plan, &Run<'_>) -> Verdict;

impl Driver<'_> {
    /// The reader has finished the reads that began at `round`.
    pub(super) fn converge(&mut self, deadline: Nanos, round: Nanos) {
        self.phases.recovered.get_or_insert(self.served.unwrap_or(self.now));
        if matches!(self.phase, Phase::Convergence { .. }) {
            let (before, after, unfinished) = (Vec::new(), Vec::new(), BTreeSet::new());
            let samples = Samples {
                stage: Stage::Convergence,
                began: self.disturbed,
                settled: round,
                before,
                after,
                unfinished,
            };
            self.commands.push_back(Command::Record(NodeId(1), Box::new(samples.into())));
        }
        let round = match self.wait(deadline).retry(Pace::Round, round, self.now) {
            Some(next) if self.lacks_writes(round) => next,
            _ => return self.recovered(deadline, 0),
        };
        self.phase = Phase::Convergence { deadline, round };
        self.set_reads(self.plan.last_reads());
        self.wake(round, Alarm::Client(self.reader()));
    }

    /// Whether a property blames a read of this round. No wait repairs an earlier violation.
    fn lacks_writes(&self, round: Nanos) -> bool {
        let (history, phases) = (self.recorder.known(), Phases { end: self.now, ..self.phases });
        let execution = &Execution { history, phases, ..Execution::default() };
        let run = Run {
            execution,
            timeline: &self.plan.api_timeline(execution),
            terms: Terms { settle: round - self.disturbed, ..self.plan.terms() },
            budget: &Budget { configurations: CONFIGURATIONS, ..Budget::default() },
        };
        let mut checks =
            self.plan.checks.iter().filter(|check| Property::OF_FINAL_READS.contains(check));
        checks.any(|check| matches!((self.check_final_reads)(*check, self.plan, &run), Verdict::Invalid(evidence) if evidence.time >= Some(round)))
    }
}
