//! Decides whether a real-time run whose cluster has not recovered from its faults is worth minutes of waiting.
//!
//! The question is settled once for each workload and [`Stage`] (what the run waits for, such as the final reads).
//! While the first slow run waits, its plan is also executed in virtual time, if this machine supports `--exact`. Once
//! either execution has waited the maximum time in vain, that plan has failed. Other runs that wait for the same thing
//! stop early, with the verdict unknown: they may only be slow. No run is repeated or discarded.

use super::needs::WorldNeeds;
use crate::campaign::config::options::WorldOptions;
use crate::output::print_error;
use chaos::check::misses_time_limit;
use chaos::diagnostic::Diagnostic;
use chaos::driver::Overdue;
use chaos::driver::RunStatus;
use chaos::experiment::vary::{Fork, reschedule};
use chaos::explanation::words::span;
use chaos::facts::Recorded;
use chaos::facts::notes::Note;
use chaos::facts::probe::Stage;
use chaos::plan::{Overtime, Plan};
use chaos::shrink::Trials;
use chaos::targets::Targets;
use chaos::text;
use chaos::world::{Batch, World, WorldKind};
use chaos_node::Nanos;
use chaos_os::sync::lock;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, Weak};
use std::thread::{self, Scope};

/// How many deterministic schedules of a plan are tried, to find one that gets stuck where the real-time run is stuck.
const SCHEDULES: usize = 4;

/// Wraps the backend of real processes, and cuts short a run's wait for recovery once a similar run has waited in vain.
pub struct RealTime<'t> {
    world: Box<dyn World>,
    targets: &'t Targets,
    kinds: Mutex<BTreeMap<(String, Stage), Kind>>,
}

/// What is known about the waits for recovery of one workload in one stage, such as the final reads.
#[derive(Default)]
struct Kind {
    /// The longest wait that ended with a recovery.
    longest: Nanos,
    /// The fingerprints of the plans that waited for the whole time without recovering.
    hopeless: BTreeSet<String>,
    /// The ids of the plans that were also executed in virtual time. `is_trying` says whether such an execution is running.
    tried: BTreeSet<u64>,
    is_trying: bool,
}

#[derive(Debug, PartialEq, Eq)]
enum Decision {
    Wait,
    WaitAndTry,
    Stop,
}

impl Kind {
    /// Decides whether a run keeps waiting. A system may be slow after one fault and dead after another, so each run gets at least twice
    /// the longest recovery seen.
    fn decide(&mut self, id: u64, waited: Nanos) -> Decision {
        if waited < self.longest * 2 {
            Decision::Wait
        } else if !self.hopeless.is_empty() {
            Decision::Stop
        } else if !self.is_trying && self.tried.insert(id) {
            self.is_trying = true;
            Decision::WaitAndTry
        } else {
            Decision::Wait
        }
    }
}

impl<'t> RealTime<'t> {
    pub fn new(world: Box<dyn World>, targets: &'t Targets) -> RealTime<'t> {
        RealTime { world, targets, kinds: Mutex::default() }
    }

    fn with_kind<T>(&self, plan: &Plan, stage: Stage, change: impl FnOnce(&mut Kind) -> T) -> T {
        change(lock(&self.kinds).entry((plan.id.workload.clone(), stage)).or_default())
    }

    /// Records whether an execution's last wait for recovery succeeded, and how long the wait took.
    fn learn(&self, plan: &Plan, execution: &Recorded) {
        let Some(overtime) = plan.schedule.wait.overtime else { return };
        let Some((_, stage)) = Note::overdue(execution).last() else { return };
        if was_shortened(execution) || execution.trouble.is_some() {
            return;
        }
        let waited =
            execution.phases.end.saturating_sub(execution.phases.healed.unwrap_or_default());
        // The final reads, or the wait for queued messages, can use up the whole time limit and still succeed.
        let has_succeeded =
            || matches!(stage, Stage::Reads | Stage::Drain) && !misses_time_limit(plan, execution);
        let is_in_vain = waited >= overtime.limit && !has_succeeded();
        self.with_kind(plan, stage, |kind| match is_in_vain {
            true => _ = kind.hopeless.insert(plan.fingerprint()),
            false => kind.longest = kind.longest.max(waited),
        });
    }

    /// Whether a run missed a time limit after its wait was cut short, and its plan is not known to fail with the whole wait.
    fn is_undecided(&self, plan: &Plan, execution: &Recorded) -> bool {
        if plan.has_deadline() || !was_shortened(execution) {
            return false;
        }
        let is_settled = |(_, stage)| {
            self.with_kind(plan, stage, |kind| kind.hopeless.contains(&plan.fingerprint()))
        };
        !Note::overdue(execution).any(is_settled) && misses_time_limit(plan, execution)
    }

    /// Executes a plan in virtual time, to learn sooner whether the cluster recovers. Stops when the real-time `run` ends.
    fn try_exact(&self, plan: &Plan, stage: Stage, run: &Weak<Plan>) {
        let options = WorldOptions { exact: true, ..WorldOptions::default() };
        let needs = WorldNeeds::of(plan, &options, Some(std::num::NonZeroUsize::MIN));
        let Ok(Some(world)) = needs.deterministic(self.targets) else { return };
        let schedule = |index: usize| {
            reschedule(plan.clone(), Fork::Start, plan.id.seed.wrapping_add(index as u64))
        };
        let is_overdue =
            |_: &Plan, execution: &Recorded| Note::overdue(execution).find(|(_, it)| *it == stage);
        let trials =
            Trials { world: &*world, targets: self.targets, stop: &|| run.strong_count() == 0 };
        if let Some(found) = trials.first(SCHEDULES, &schedule, &is_overdue) {
            self.learn(plan, &found.execution);
        }
    }
}

fn was_shortened(execution: &Recorded) -> bool {
    Note::diagnostics(execution).any(|it| matches!(it, Diagnostic::WaitShortened { .. }))
}

impl World for RealTime<'_> {
    fn kind(&self) -> WorldKind {
        self.world.kind()
    }

    fn name(&self) -> &str {
        self.world.name()
    }

    fn warning(&self) -> Option<String> {
        self.world.warning()
    }

    fn throttled(&self) -> Option<String> {
        self.world.throttled()
    }

    fn versions(&self) -> Vec<String> {
        self.world.versions()
    }

    fn jobs(&self) -> usize {
        self.world.jobs()
    }

    fn execute(&self, batch: &dyn Batch) {
        thread::scope(|scope| self.world.execute(&Watched { world: self, batch, scope }));
    }

    fn record(&self, plan: &Plan, execution: Recorded) -> Recorded {
        self.world.record(plan, execution)
    }
}

struct Watched<'scope, 'env> {
    world: &'env RealTime<'env>,
    batch: &'env dyn Batch,
    scope: &'scope Scope<'scope, 'env>,
}

impl Batch for Watched<'_, '_> {
    fn next(&self) -> Option<(usize, Plan)> {
        self.batch.next()
    }

    fn is_cancelled(&self, number: usize) -> bool {
        self.batch.is_cancelled(number)
    }

    fn is_at(&self, number: usize, plan: &Plan, status: RunStatus, time: Nanos) {
        self.batch.is_at(number, plan, status, time);
    }

    fn keeps_waiting(&self, plan: &Arc<Plan>, Overdue { stage, waited }: Overdue) -> bool {
        let world = self.world;
        let (is_first, decision) = world.with_kind(plan, stage, |kind| {
            (kind.tried.is_empty(), kind.decide(plan.run_id(), waited))
        });
        if decision == Decision::WaitAndTry {
            if is_first {
                print_error(&format!(
                    "run {} of {} waits for {}, for up to {}; `recovery` sets a deadline",
                    plan.run_id(),
                    text::without_ci_commands(&text::one_line(&plan.id.workload)),
                    stage.awaited(),
                    span(plan.schedule.wait.overtime.map_or(Overtime::LIMIT, |it| it.limit))
                ));
            }
            let (run, plan) = (Arc::downgrade(plan), Plan::clone(plan));
            self.scope.spawn(move || {
                world.try_exact(&plan, stage, &run);
                world.with_kind(&plan, stage, |kind| kind.is_trying = false);
            });
        }
        decision != Decision::Stop
    }

    fn ended(&self, number: usize, plan: Plan, mut execution: Recorded) {
        self.world.learn(&plan, &execution);
        if self.world.is_undecided(&plan, &execution) {
            let reason = "it had not recovered yet, like another run that never did, so chaos stopped waiting";
            execution.trouble.get_or_insert(reason.to_owned());
        }
        self.batch.ended(number, plan, execution);
    }
}

#[cfg(test)]
mod tests {
    use super::Decision::{Stop, Wait, WaitAndTry};
    use super::{Kind, Nanos};

    #[test]
    fn each_plan_is_tried_once_and_one_at_a_time() {
        let (mut kind, waited) = (Kind::default(), Nanos::from_secs(4));
        assert_eq!([1, 1, 2].map(|id| kind.decide(id, waited)), [WaitAndTry, Wait, Wait]);
        kind.is_trying = false;
        assert_eq!([1, 2].map(|id| kind.decide(id, waited)), [Wait, WaitAndTry]);
    }

    #[test]
    fn a_hopeless_kind_still_gets_the_time_of_its_late_recoveries() {
        let mut kind = Kind {
            hopeless: [String::new()].into(),
            longest: Nanos::from_secs(20),
            ..Kind::default()
        };
        assert_eq!([39, 40].map(|waited| kind.decide(1, Nanos::from_secs(waited))), [Wait, Stop]);
    }
}
