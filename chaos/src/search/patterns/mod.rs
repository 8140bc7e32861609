//! Patterns: sequences of faults that wait for the system's reaction.
//!
//! A timetable cannot know how long a failover or a restart takes, so it mostly ends a fault too early, or overwrites
//! the damage before anybody reads it. A pattern is a piece of a [script](crate::plan::script). Runs take the patterns
//! of [`DECK`] in turn. Each repeats its own a few times, and ends with another.
//!
//! A pattern demands nothing. If a reaction does not come, the script ends, and the run is checked like any other.

mod builder;
mod crashes;
mod faults;
mod replicas;
#[cfg(test)]
mod tests;

use super::{Slot, Strategy};
use crate::faults::upgrade;
use crate::plan::Plan;
use crate::workload::{Workload, draw};
use crate::world::WorldKind;
use builder::Builder;
use chaos_node::{Nanos, NodeId, Rng};
use faults::Faults;

const NAME: &str = "patterns";

/// An outage that outlasts the usual leases, sessions and limits of retries.
pub(super) const MINUTES: Nanos = Nanos::from_secs(8 * 60);
/// One in so many exact runs with patterns has such an outage.
const MINUTES_EVERY: u64 = 24;

const COLD_KEYS: [u16; 3] = [20, 40, 60];

const DECK: [&Pattern; 5] = [
    &replicas::FAILOVER,
    &crashes::AFTER_ACKNOWLEDGEMENT,
    &replicas::CATCH_UP,
    &crashes::DISK_ERROR,
    &crashes::DURING_RECOVERY,
];

struct Pattern {
    name: &'static str,
    /// How often a run repeats it. Those that restart no node are cheap.
    rounds: u64,
    is_possible: fn(&Faults) -> bool,
    /// Adds its steps. It starts under load, and ends all of its faults.
    build: fn(&mut Builder<'_>),
}

struct Patterns {
    workload: Workload,
    world: WorldKind,
}

/// Whether a workload gets patterns. The simulator runs so many seeds that they reach these sequences by chance.
pub(super) fn exist(workload: &Workload, world: WorldKind) -> bool {
    let has_timetable =
        !workload.has_default_duration || workload.calm > Nanos::ZERO || workload.checks_rates();
    // A workload with a new version is about that version.
    let upgrades = workload.faults.iter().any(|source| source.kind == upgrade::KIND.name);
    let has_commands = workload.target.server.as_ref().is_some_and(|it| it.tests.is_some());
    workload.sampling.has_patterns()
        && world != WorldKind::Sim
        && !(has_timetable || upgrades || has_commands || workload.target.is_clientless())
        && workload.operations.iter().any(|(operation, weight)| *weight > 0 && !operation.reads)
        && sample(workload, world, &mut Rng::new(0)).is_some()
}

/// The faults for one role that has patterns. Each node is equally likely to be among their victims.
fn sample(workload: &Workload, world: WorldKind, rng: &mut Rng) -> Option<Faults> {
    let mut nodes: Vec<NodeId> = (1..=workload.nodes).map(NodeId).collect();
    rng.shuffle(&mut nodes);
    let mut all = nodes.into_iter().map(|node| Faults::sample(workload, world, node, rng));
    all.find(|faults| !possible(faults).is_empty())
}

fn possible(faults: &Faults) -> Vec<&'static Pattern> {
    DECK.into_iter().filter(|pattern| (pattern.is_possible)(faults)).collect()
}

pub(super) fn open(workload: &Workload, world: WorldKind) -> Option<Box<dyn Strategy>> {
    exist(workload, world).then(|| Box::new(Patterns { workload: workload.clone(), world }) as _)
}

impl Strategy for Patterns {
    fn name(&self) -> &'static str {
        NAME
    }

    fn claims(&self, slot: Slot) -> bool {
        slot.index % 2 == 1
    }

    fn propose(&mut self, Slot { index, seed, .. }: Slot) -> Option<(Plan, Option<u64>)> {
        let (mut workload, rng) =
            (draw::choose(&self.workload, seed), &mut Rng::stream(seed, NAME));
        if workload.cold_write().is_some() || workload.may_move_on() {
            workload.cold_keys = *rng.pick(&COLD_KEYS)?;
        }
        let mut faults = sample(&workload, self.world, rng)?;
        let (deck, turn) = (possible(&faults), index / 2);
        let mut own = deck[turn as usize % deck.len()];
        if self.world == WorldKind::Exact
            && turn % MINUTES_EVERY == MINUTES_EVERY - 1
            && (replicas::LONG_OUTAGE.is_possible)(&faults)
        {
            own = &replicas::LONG_OUTAGE;
        }
        // Only a power cut can lose what was just written, so this pattern has it first.
        if own.name == crashes::AFTER_ACKNOWLEDGEMENT.name && turn < deck.len() as u64 {
            faults.prefer_power_cut();
        }
        // A restart may cost more than all else in a run, and a short campaign should get far.
        if turn < deck.len() as u64 {
            faults.avoid_restarts();
        }
        let mut patterns = vec![own; own.rounds as usize];
        let is_failover = own.name == replicas::FAILOVER.name;
        if is_failover {
            // This one hands the lead back.
            patterns.insert(2, &replicas::CATCH_UP);
        }
        patterns.push(rng.pick(&deck)?);

        let mut builder = Builder::new(&workload, self.world, faults, seed)?;
        if own.name == replicas::CATCH_UP.name || (is_failover && turn > 0 && rng.below(2) == 0) {
            replicas::prepare_drill(&mut builder);
        }
        for (index, pattern) in (0..).zip(&patterns) {
            builder.begin(pattern.name, index, patterns.len() as u64);
            (pattern.build)(&mut builder);
        }
        Some((builder.finish(seed), None))
    }
}
