//! Turns a failed deterministic run into a script, such as "isolate the leader; await another; write k1; read k1".
//!
//! A fixed schedule names nodes and times, so it seldom fails on another boot, and verifies a fix badly. A script names
//! roles and waits for reactions. The checker's explanation says which [`events`] matter, so the first subset
//! ([`mod@slice`]) often fails. Scripts run without injected preemptions, so thread races are left to other passes.

mod bursts;
mod events;
mod onset;
mod plans;
mod slice;
#[cfg(test)]
mod tests;
mod translate;

use super::failed::Failed;
use super::shrinker::{Oracle, SCHEDULES, Shrinker};
use crate::faults::Fault;
use crate::faults::partition::{Partition, Shape};
use crate::plan::rounds::MIN_REPETITIONS;
use crate::plan::script::Act;
use crate::plan::{Plan, PlanKind};
use crate::targets::Targets;
use chaos_checker::{EventType, Value};
use chaos_property::Timeline;
use events::Events;
use slice::{Pace, Slice};

/// A script of at most this many steps keeps its spare operations and waits, so it still fails after unrelated edits.
pub(super) const SHORT: usize = 6;

/// The maximum number of violations of one run that are examined.
const VIOLATIONS: usize = 12;

/// A pass's name, its function that picks subsets of a run's events, and the schedules to try if the run had elections.
type Guess = (&'static str, fn(&Events) -> Vec<Slice>, usize);

/// The ways to guess which events caused a violation. After the onset, guesses that yield the shortest scripts come first.
const GUESSES: [Guess; 8] = [
    ("script: onset", Events::onsets, 1),
    ("script: overlap", Events::overlaps, 1),
    ("script: one fault", Events::simple, 1),
    ("script: two faults", |events| events.windows(2), 1),
    ("script: four faults", |events| events.windows(4), SCHEDULES),
    ("script: volume", Events::volumes, 1),
    ("script: catch-up", Events::catch_ups, SCHEDULES),
    ("script: eight faults", |events| events.windows(8), SCHEDULES),
];

pub(super) fn derive(shrinker: &mut Shrinker<'_>) {
    let run = shrinker.plan.clone();
    if shrinker.is_exact()
        && matches!(run.kind(), PlanKind::Timetable | PlanKind::Generated)
        && run.load.template.is_none()
        && !run.has_startup_faults()
        // A workload's `steps` always follow a write, so a script cannot start on an empty store.
        && !run.schedule.start.is_empty
        // They also follow a flush.
        && !run.schedule.start.is_unflushed
    {
        let (mut failed, targets) = (shrinker.failed.clone(), shrinker.oracle.targets);
        let is_timed = shrinker.oracle.is_timed;
        let source = |failed: &Failed| Source {
            run: run.clone(),
            events: Events::of(&run, failed),
            targets,
            is_timed,
        };
        let mut first = source(&failed);
        // The first violation of a run may need a narrow race while a later one is easy to reproduce, so try several.
        for _ in 0..VIOLATIONS {
            let mut next = source(&failed);
            if let Some(write) = next.events.misread_write() {
                if first.events.misread_write().is_some_and(|earliest| write.call < earliest.call) {
                    first = next;
                }
            } else {
                next.events.injections.retain(|fault| first.events.has_fault_like(&run, fault));
                next.derive(shrinker, &[("script: at a victim", Events::at_victim, 1)]);
            }
            if shrinker.failures > 1 || skip_violation(&run, &mut failed, shrinker).is_none() {
                break;
            }
        }
        first.derive(shrinker, &GUESSES);
    }
}

/// A checker explains only its first violation. This marks the offending read as failed, so that the next appears.
fn skip_violation(run: &Plan, failed: &mut Failed, shrinker: &Shrinker<'_>) -> Option<()> {
    let end =
        events::wrong_read(run, &failed.evidence, &Timeline::of(&failed.execution))?.end?.index;
    let event = failed.execution.history.iter_mut().find(|event| event.index == end)?;
    (event.kind, event.value) = (EventType::Fail, Value::Nil);
    let Oracle { judge, deadline, .. } = shrinker.oracle;
    failed.evidence = judge(run, &failed.execution, &|| deadline.is_over())?;
    Some(())
}

/// The failed run from which scripts are built.
struct Source<'a> {
    run: Plan,
    events: Events,
    targets: &'a Targets,
    is_timed: bool,
}

impl Source<'_> {
    /// Tries the scripts of each guess, until a script fails in more than one schedule. Then shrinks that script.
    fn derive(&self, shrinker: &mut Shrinker<'_>, guesses: &[Guess]) {
        let mut best = None;
        for &(name, slices, attempts) in guesses {
            if shrinker.failures > 1 {
                break;
            }
            let both = |slice| [self.events.without_points(&slice), slice];
            let mut slices =
                slice::usable(slices(&self.events).into_iter().flat_map(both).collect());
            shrinker.pass(name, |shrinker| {
                shrinker.with_half(|shrinker| {
                    let mut attempts = if self.events.elections.is_empty() { 1 } else { attempts };
                    while shrinker.failures < SCHEDULES
                        && let Some(index) = self.consider(shrinker, &slices, attempts)
                    {
                        best = Some(slices.remove(index));
                        if shrinker.failures > 1 {
                            attempts = 1;
                        }
                    }
                });
            });
        }
        // The work that is kept for other passes is not needed once there is a script.
        if let Some(best) = best {
            shrinker.with_all(|shrinker| self.refine(shrinker, best));
        }
    }

    fn refine(&self, shrinker: &mut Shrinker<'_>, mut best: Slice) {
        shrinker.pass("script: slower", |shrinker| {
            self.edit(shrinker, &mut best, |slice| slice.pace = Pace::Timed(2));
        });
        shrinker.pass("script: events", |shrinker| self.remove_events(shrinker, &mut best));
        shrinker.pass("script: writes", |shrinker| self.write_less(shrinker, &mut best));
        shrinker.pass("script: waits", |shrinker| self.remove_waits(shrinker, &mut best));
        shrinker.pass("script: no restart", |shrinker| shrinker.fixpoint(&without_kills));
    }

    /// The plan that replays a subset of the run's events as a script, with the seeds of the best plan so far.
    fn plan(&self, slice: &Slice, best: &Plan) -> Plan {
        let mut acts = translate::translate(&self.run, &self.events, slice);
        if !slice.bursts.is_empty() {
            acts = plans::with_new_values(&self.run, self.targets, acts).unwrap_or_default();
        }
        plans::with_steps(&self.run, &self.events, &acts).with_seed(best.id.seed).edited(|new| {
            new.exact.boot = best.exact.boot.clone();
            // Repeated and concurrent requests before and after the faults only serve the check of the recovery.
            if !self.is_timed && !self.events.core.is_empty() {
                (new.baseline.streak, new.baseline.concurrency) = (0, None);
            }
        })
    }

    fn consider(
        &self,
        shrinker: &mut Shrinker<'_>,
        slices: &[Slice],
        attempts: usize,
    ) -> Option<usize> {
        let best = shrinker.plan.clone();
        shrinker.consider(slices.len(), attempts, &|index| self.plan(&slices[index], &best))
    }

    fn edit(&self, shrinker: &mut Shrinker<'_>, best: &mut Slice, edit: impl FnOnce(&mut Slice)) {
        let mut slice = best.clone();
        edit(&mut slice);
        let plan = self.plan(&slice, &shrinker.plan);
        if plan != shrinker.plan && shrinker.first_of(&[plan]).is_some() {
            *best = slice;
        }
    }

    fn thin<T: Clone + Sync>(
        &self,
        shrinker: &mut Shrinker<'_>,
        best: &mut Slice,
        list: fn(&mut Slice) -> &mut Vec<T>,
    ) {
        *list(best) = shrinker.thin_parts(list(best).clone(), &|plan, kept| {
            let mut slice = best.clone();
            *list(&mut slice) = kept;
            self.plan(&slice, plan)
        });
    }

    fn remove_events(&self, shrinker: &mut Shrinker<'_>, best: &mut Slice) {
        let Events { requests, core, .. } = &self.events;
        self.edit(shrinker, best, |slice| {
            slice.requests.retain(|index| requests[*index].is_named || core.contains(index));
        });
        // Removing a fault also removes the writes that were kept only because they surround it.
        let with_faults = |injections: Vec<usize>| {
            let (mut slice, context) = (best.clone(), self.events.in_context(&injections).requests);
            slice.requests.retain(|index| context.contains(index) || !slice.pace.is_timed());
            Slice { injections, ..slice }
        };
        let needed = shrinker
            .thin_parts(best.injections.clone(), &|plan, kept| self.plan(&with_faults(kept), plan));
        if needed != best.injections {
            *best = with_faults(needed);
        }
        self.thin(shrinker, best, |slice| &mut slice.bursts);
        if shrinker.plan.script().len() > SHORT || best.requests != *core {
            self.thin(shrinker, best, |slice| &mut slice.requests);
        }
    }

    /// Shortens each burst of writes. The smallest counts are tried first, because those executions are cheap.
    fn write_less(&self, shrinker: &mut Shrinker<'_>, best: &mut Slice) {
        for index in 0..best.bursts.len() {
            let mut writes = 1;
            while writes < best.bursts[index].writes {
                self.edit(shrinker, best, |slice| slice.bursts[index].writes = writes);
                writes = MIN_REPETITIONS.max(writes * 2);
            }
        }
    }

    fn remove_waits(&self, shrinker: &mut Shrinker<'_>, best: &mut Slice) {
        if shrinker.plan.script().len() > SHORT && best.pace.is_timed() {
            self.edit(shrinker, best, |slice| slice.pace = Pace::Prompt);
        }
        let script = shrinker.plan.script().to_vec();
        if script.len() > SHORT {
            // Keep the script's last wait: without it, the final reads cannot tell a lost write from a late one.
            let is_wait = |index: &usize| {
                *index + 1 < script.len() && matches!(script[*index].act, Act::Wait { .. })
            };
            shrinker.thin_parts((0..script.len()).filter(is_wait).collect(), &|plan, kept| {
                let steps =
                    (0..script.len()).filter(|index| !is_wait(index) || kept.contains(index));
                plan.clone().with_script(steps.map(|index| script[index].clone()).collect())
            });
        }
    }
}

/// Replaces kills by partitions, if the script has a partition anyway. A kill may only have served to depose a leader.
fn without_kills(plan: &Plan) -> Vec<Plan> {
    let (isolation, mut plan) = (Fault::from(Partition::of(Shape::One)), plan.clone());
    if plan.all_faults().all(|fault| *fault != isolation) {
        return Vec::new();
    }
    for step in plan.script_mut() {
        if let Act::Inject { fault: fault @ Fault::Kill(_), on: Some(_), .. } = &mut step.act {
            *fault = isolation.clone();
        }
    }
    vec![plan]
}
