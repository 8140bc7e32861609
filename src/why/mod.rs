//! When did a failure become inevitable? Forks an exact run at several moments, and counts the futures that fail.
//!
//! A future has the run's past and other noise. It gets no new faults: with them, a failure that a fault causes would be
//! inevitable from the start. It keeps the operations, because they show the failure. If those alone cause it, a second
//! search drops them, too.

mod curve;
mod finding;

pub use curve::{Interval, Tally};
pub use finding::{Finding, injected, of};

use crate::platform::exact::Exact;
use chaos::check::{Violation, ViolationKind};
use chaos::driver::Keep;
use chaos::experiment::vary::{Fork, reschedule};
use chaos::facts::Recorded;
use chaos::finding::{Case, Signature};
use chaos::plan::Plan;
use chaos::shrink::{Deadline, Interrupt};
use chaos::world::{Batch, World};
use chaos_checker::Budget;
use chaos_node::{Nanos, NodeId, Rng};
use chaos_os::sync::lock;
use curve::{Curve, Search};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

/// A failing run, and the means to fork it.
pub struct Why<'a> {
    pub world: &'a Exact,
    pub plan: &'a Plan,
    pub execution: &'a Recorded,
    pub violation: &'a Violation,
    /// The most futures of a moment.
    pub futures: u32,
    pub deadline: &'a Deadline,
    pub interrupt: &'a Interrupt,
}

impl Why<'_> {
    /// Without `keep` it chooses what futures keep. `progress` gets the finding after each round.
    pub fn find(&self, keep: Option<Keep>, progress: &mut dyn FnMut(&Finding)) -> Finding {
        let has_script = !self.plan.script().is_empty() && !self.plan.is_derived_script();
        let first = keep.unwrap_or(if has_script { Keep::All } else { Keep::Operations });
        let mut found = self.search(first, None, progress);
        if keep.is_none() && !has_script && found.is_complete && found.fails_from_the_start() {
            found = self.search(Keep::Nothing, found.moments.0.values().next().copied(), progress);
        }
        Finding { logs: found.jump.and_then(|jump| self.logs(jump)), ..found }
    }

    fn search(
        &self,
        keep: Keep,
        with_operations: Option<Tally>,
        progress: &mut dyn FnMut(&Finding),
    ) -> Finding {
        let faults = self.execution.faults.iter().filter_map(|fault| fault.applied);
        let search = Search {
            run: Interval { from: self.ready(), to: self.execution.phases.end.max(self.ready()) },
            suspects: faults.chain(self.violation.time).collect(),
            futures: self.futures,
        };
        let mut found = Finding {
            version: 1,
            violation: self.kind(),
            keep,
            with_operations,
            moments: Curve::default(),
            jump: None,
            is_complete: false,
            logs: None,
        };
        loop {
            let moments = search.next(&found.moments);
            found.is_complete = moments.is_empty();
            if found.is_complete || self.deadline.is_over() {
                return found;
            }
            self.round(&moments, keep, &mut found.moments);
            found.jump = found.moments.jump();
            progress(&found);
        }
    }

    fn kind(&self) -> ViolationKind {
        self.violation.kind().for_other_operations()
    }

    fn ready(&self) -> Nanos {
        self.execution.phases.ready.unwrap_or_default()
    }

    /// Executes a future of each moment.
    fn round(&self, moments: &[Nanos], keep: Keep, curve: &mut Curve) {
        let futures = moments.iter().enumerate().map(|(index, moment)| {
            let before = moments[..index].iter().filter(|other| *other == moment).count();
            let number = curve.0.get(moment).map_or(0, |tally| tally.all()) as usize + before;
            (
                *moment,
                Rng::stream(self.plan.id.seed, &format!("future {} {number}", moment.0)).next_u64(),
            )
        });
        let (futures, next) = (futures.collect(), AtomicUsize::new(0));
        self.world.execute(&Round { why: self, futures, keep, next, curve: Mutex::new(curve) });
    }

    /// What nodes printed in an interval. Not all logs have times, so the run is cut off at both ends.
    fn logs(&self, Interval { from, to }: Interval) -> Option<BTreeMap<NodeId, String>> {
        let until = |moment: Nanos| {
            let cut =
                self.world.until(self.plan, moment - self.ready(), &|| self.interrupt.is_set());
            cut.map(|cut| cut.execution.nodes).filter(|nodes| !nodes.is_empty())
        };
        // chaos reads a line only when its node has given up the CPU, and a node may still print while it is cut off.
        let margin = Nanos::from_millis(1);
        let from = from.saturating_sub(margin).max(self.ready());
        let logs = until(from)?.into_iter().zip(until(to + margin)?);
        let logs = logs.map(|(before, after)| added(&before.stderr, &after.stderr).to_owned());
        Some((1..).map(NodeId).zip(logs).filter(|(_, log)| !log.is_empty()).collect())
    }
}

struct Round<'a> {
    why: &'a Why<'a>,
    /// Their moments and seeds.
    futures: Vec<(Nanos, u64)>,
    keep: Keep,
    next: AtomicUsize,
    curve: Mutex<&'a mut Curve>,
}

impl Round<'_> {
    fn count(&self, index: usize, counter: fn(&mut Tally) -> &mut u32) {
        *counter(lock(&self.curve).0.entry(self.futures[index].0).or_default()) += 1;
    }
}

impl Batch for Round<'_> {
    fn next(&self) -> Option<(usize, Plan)> {
        let index = self.next.fetch_add(1, Ordering::Relaxed);
        let (moment, seed) = *self.futures.get(index).filter(|_| !self.is_cancelled(index))?;
        let fork = Fork::At(moment - self.why.ready(), Some(self.keep));
        Some((index, reschedule(self.why.plan.clone(), fork, seed)))
    }

    fn is_cancelled(&self, _: usize) -> bool {
        self.why.deadline.is_over()
    }

    fn resumed(&self, index: usize) {
        self.count(index, |it| &mut it.resumed);
    }

    fn ended(&self, index: usize, plan: Plan, execution: Recorded) {
        let expired = || self.is_cancelled(index);
        let plan = plan.with_checks(vec![self.why.violation.property]);
        let budget = Budget { expired: &expired, ..Budget::default() };
        let (future, signature) = (
            Case::check(plan, execution, &BTreeSet::new(), &budget),
            Signature::Kind(self.why.kind()),
        );
        match future.find(&signature) {
            Some(_) => self.count(index, |tally| &mut tally.failed),
            None if future.decides(&signature) => self.count(index, |tally| &mut tally.passed),
            None => self.count(index, |tally| &mut tally.unknown),
        }
    }
}

/// What a log has gained. It may have lost its beginning meanwhile.
fn added<'a>(before: &str, after: &'a str) -> &'a str {
    const OVERLAP: usize = 1024;
    let end = &before[before.floor_char_boundary(before.len().saturating_sub(OVERLAP))..];
    after.strip_prefix(before).or_else(|| Some(after.split_once(end)?.1)).unwrap_or(after)
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_new_lines_of_a_log_are_found_after_it_was_cut() {
        let lines =
            |range: std::ops::Range<u32>| range.map(|it| format!("é {it}\n")).collect::<String>();
        for start in [0, 300] {
            assert_eq!(super::added(&lines(0..900), &lines(start..903)), lines(900..903));
        }
        assert_eq!(super::added(&lines(0..900), &lines(950..960)), lines(950..960));
    }
}
