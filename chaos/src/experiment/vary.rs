//! Derives plans with the same operations and faults but another schedule. Experiments, shrinking and `chaos why` all use this
//! module, and differ only in the point from which the schedule diverges.

use crate::facts::Recorded;
use crate::facts::notes::EPISODE;
use crate::plan::{Dimension, Keep, Lineage, Machine, Moment, Noise, Plan};
use chaos_node::{Nanos, Rng};

/// The upper bound of derived seeds, which keeps them short enough to read aloud.
const SEEDS: u64 = 1_000_000;
/// The maximum time by which `neighbour` moves a fault, in either direction.
const JITTER: Nanos = Nanos::from_millis(20);

/// The point from which a new schedule diverges from the original. The later it is, the more of the original interleaving is kept.
#[derive(Clone, Copy, Debug)]
pub enum Fork {
    /// Diverges during the boot: another node may lead first, and other threads are preempted, as after an edit of the program.
    Boot,
    /// Diverges after the boot: the cluster boots identically, and all later random choices differ.
    Start,
    /// Diverges at this time of the plan (deterministic mode only). With a `Keep`, the rest of the plan may be dropped there.
    At(Nanos, Option<Keep>),
}

/// The same operations and faults, with the random choices of this seed from the fork on.
pub fn reschedule(mut plan: Plan, fork: Fork, seed: u64) -> Plan {
    match fork {
        Fork::Boot => {
            (plan.id.seed, plan.exact.noise) = (seed, Vec::new());
            // A test suite starts only after the boot, so it can keep the same boot.
            if let Some(boot) = &mut plan.exact.boot
                && !plan.target.is_test()
            {
                boot.seed = seed;
            }
            if let Some(machine) = &mut plan.exact.machine {
                let preemption = machine.varies(Dimension::Preemption).then_some(seed);
                let kept = *machine.clone();
                **machine = Machine {
                    preemption,
                    events: None,
                    loops: None,
                    narrowed: false,
                    minimal: false,
                    ..kept
                };
            }
        }
        Fork::Start => plan.id.seed = seed,
        Fork::At(at, keep) => {
            plan.exact
                .noise
                .retain(|noise| noise.at < at || (noise.at == at && noise.keep != keep));
            plan.exact.noise.push(Noise { at, seed, keep });
        }
    }
    plan
}

/// The seed of the schedule with this name.
pub fn seed(original: u64, name: &str) -> u64 {
    Rng::stream(original, name).below(SEEDS)
}

/// A variant of a plan with another schedule from the boot on; odd numbers also shift the faults slightly. An edit that fixes
/// nothing leaves the failure rate of these variants about the same. Stored rates depend on this random stream.
pub fn neighbour(original: &Plan, number: u64) -> Plan {
    let mut rng = Rng::stream(original.id.seed, &format!("neighbour {number}"));
    let mut plan = reschedule(original.clone(), Fork::Boot, rng.below(SEEDS));
    if number % 2 == 1 {
        for fault in plan.faults_mut().iter_mut().filter(|fault| fault.when == Moment::Anytime) {
            let latest = original.schedule.duration.saturating_sub(fault.lasts).max(fault.at);
            fault.at =
                (fault.at + rng.time(Nanos::ZERO..=JITTER * 2)).saturating_sub(JITTER).min(latest);
        }
        plan.faults_mut().sort_by_key(|fault| (fault.when != Moment::Startup, fault.at));
    }
    plan
}

/// Labels a trial's plan with the id of its run, so that a failure of the trial is reported under that run.
pub(super) fn on_behalf_of(run: &Plan, name: &str, trial: Plan) -> Plan {
    let lineage = Lineage { id: run.run_id(), strategy: name.to_owned(), parent: None };
    trial.with_lineage(Some(lineage))
}

/// Marks a changed plan as one that the seed of `run` does not give, so that a campaign saves it.
pub(super) fn labelled(run: &Plan, changed: Plan) -> Plan {
    if run.id.lineage.is_some() { changed } else { on_behalf_of(run, "repetition", changed) }
}

/// Truncates a plan: removes the operations and faults that begin at `duration` or later.
pub(crate) fn until(plan: &Plan, duration: Nanos) -> Plan {
    // A user's script keeps its time limit: exceeding that is a failure, and the script may take longer once the bug is fixed.
    let limit = if plan.has_written_steps() { plan.schedule.duration } else { duration };
    let mut plan = plan.clone().with_duration(limit);
    for client in &mut plan.load.clients {
        client.operations.retain(|operation| operation.at < duration);
    }
    plan.end_faults_at(duration);
    plan
}

/// The number of episodes of a script that had begun at `seen`, or else in all.
pub(crate) fn episodes_begun(execution: &Recorded, seen: Option<Nanos>) -> usize {
    let marks = execution.trace.iter().filter(|traced| traced.observation.event() == EPISODE);
    marks.filter(|mark| seen.is_none_or(|seen| mark.time <= seen)).count()
}
