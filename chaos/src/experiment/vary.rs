//! The one definition of "another schedule". Experiments, shrinking and `why` differ only in where it forks.

use crate::plan::{Dimension, Keep, Lineage, Machine, Moment, Noise, Plan};
use chaos_node::{Nanos, Rng};

/// Seeds are short enough to be read aloud.
const SEEDS: u64 = 1_000_000;
/// The most by which a neighbour moves a fault.
const JITTER: Nanos = Nanos::from_millis(20);

/// From where an execution differs from that of its plan. The later, the more of the original's luck it keeps.
#[derive(Clone, Copy, Debug)]
pub enum Fork {
    /// Another node may lead first, and the machine preempts other threads. An edit of the program does that too.
    Boot,
    /// The cluster boots alike, and all later random choices differ.
    Start,
    /// Only exact runs can fork at a time of the plan. They may drop the rest of the plan there.
    At(Nanos, Option<Keep>),
}

/// The same operations and faults, with the random choices of this seed from the fork on.
pub fn reschedule(mut plan: Plan, fork: Fork, seed: u64) -> Plan {
    match fork {
        Fork::Boot => {
            (plan.id.seed, plan.exact.noise) = (seed, Vec::new());
            // A test starts only after the boot.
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

/// Another schedule from the boot on, and for odd numbers slightly other times of the faults. Neighbours fail about as
/// often after an edit that fixes nothing. Stored rates depend on this random stream.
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

/// Gives a trial the id of its run, under which it is reported if it has the run's verdict.
pub(super) fn on_behalf_of(run: &Plan, name: &str, trial: Plan) -> Plan {
    let lineage = Lineage { id: run.run_id(), strategy: name.to_owned(), parent: None };
    trial.with_lineage(Some(lineage))
}

/// The plan without everything that begins at this time or later.
pub(crate) fn until(plan: &Plan, duration: Nanos) -> Plan {
    // A user's script that exceeds its duration fails, and may take longer once the bug is fixed.
    let limit = if plan.has_written_steps() { plan.schedule.duration } else { duration };
    let mut plan = plan.clone().with_duration(limit);
    for client in &mut plan.load.clients {
        client.operations.retain(|operation| operation.at < duration);
    }
    plan.end_faults_at(duration);
    plan
}
