//! Generates fault scripts, whose steps wait for the system to react.
//!
//! A fixed schedule cannot know how long a failover or a restart takes, so it mostly ends a fault too early, or
//! overwrites the damage before anybody reads it. A [script](crate::plan::script) consists of *episodes*: sections that
//! each heal their own faults. [`churn`], [`crash_loop`] and [`outages`] have runs of their own. Any other run repeats
//! one fault sequence of [`DECK`] a few times, and ends with another.
//!
//! The waits of these scripts are not assertions. If one times out, the script ends, and the run is checked as usual.

pub(super) mod actions;
mod builder;
mod churn;
mod crash_loop;
mod crashes;
mod elections;
pub(super) mod episodes;
mod faults;
pub(super) mod outages;
mod replicas;
#[cfg(test)]
mod tests;

use super::limits;
use crate::plan::{IoPoint, Plan, Property};
use crate::workload::{Workload, draw};
use crate::world::WorldKind;
use builder::Builder;
use chaos_node::{NodeId, Rng};
use faults::Faults;

/// The random stream of these scripts. Seeds that `chaos-regressions.txt` has saved depend on its name.
const STREAM: &str = "patterns";

/// The minimum number of clients while leaders are deposed: each operation stuck at an old leader blocks a client.
const CHURN_CLIENTS: u16 = 12;

const COLD_KEYS: [u16; 3] = [20, 40, 60];

pub(super) const DECK: [&Sequence; 5] = [
    &replicas::FAILOVER,
    &crashes::AFTER_ACKNOWLEDGEMENT,
    &replicas::CATCH_UP,
    &crashes::DISK_ERROR,
    &crashes::DURING_RECOVERY,
];

pub(super) struct Sequence {
    name: &'static str,
    /// How often a run repeats this fault sequence. Sequences that restart no node are cheap, and get more rounds.
    rounds: u64,
    is_possible: fn(&Faults) -> bool,
    /// Appends the steps of the sequence. They start under client load, and must heal every fault that they inject.
    build: fn(&mut Builder<'_>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Family {
    Churn,
    CrashLoop,
    /// The fault sequences in `DECK`, one after the other.
    Deck,
}

pub(super) struct Scripts<'a> {
    pub workload: &'a Workload,
    pub world: WorldKind,
    /// The I/O points on files for crash loops, each with its node role and how often a run reached it.
    pub points: &'a [(NodeId, IoPoint, u64)],
}

impl Family {
    pub(super) fn applies(self, workload: &Workload, world: WorldKind) -> bool {
        let limit = match self {
            Family::Churn if workload.target.is_election() => limits::of_scripts(workload),
            _ => limits::of_episodes(workload),
        };
        limit.is_none()
            && (self != Family::CrashLoop || (world == WorldKind::Exact && workload.is_external))
            && sample(workload, world, self, &mut Rng::new(0)).is_some()
    }
}

pub(super) fn has_slow_links(workload: &Workload, world: WorldKind) -> bool {
    churn::slows_leaders(workload)
        && !workload.target.is_election()
        && Family::Churn.applies(workload, world)
}

pub(super) fn reports_leaders(workload: &Workload) -> bool {
    match workload.target.server() {
        Some(server) => server.reports_leaders(),
        None => workload.oracle.checks.contains(&Property::ELECTION_SAFETY),
    }
}

/// Picks a node role that suits this family of scripts, weighted by its number of nodes, and samples its faults.
fn sample(workload: &Workload, world: WorldKind, family: Family, rng: &mut Rng) -> Option<Faults> {
    let mut nodes: Vec<NodeId> = (1..=workload.nodes).map(NodeId).collect();
    rng.shuffle(&mut nodes);
    let mut all = nodes.into_iter().map(|node| Faults::sample(workload, world, node, rng));
    all.find(|faults| match family {
        Family::Churn if workload.target.is_election() => faults.has_outage(),
        // In a system of several services, replicas that report no leader are mostly stateless and never fail over.
        Family::Churn => {
            let are_all = faults.replicas.len() == usize::from(workload.nodes);
            let has_log = workload.oracle.checks.contains(&Property::STATE_MACHINE_SAFETY);
            let fails_over = reports_leaders(workload)
                || (are_all
                    && (workload.is_external || has_log || workload.profile.spare.is_some()));
            faults.has_outage() && faults.spare() > 0 && fails_over
        }
        Family::CrashLoop => faults.crash().is_some(),
        _ => !possible(faults).is_empty(),
    })
}

fn has_cold_keys(workload: &Workload) -> bool {
    (workload.cold_write().is_some() || workload.may_move_on()) && !workload.target.is_clientless()
}

fn possible(faults: &Faults) -> Vec<&'static Sequence> {
    DECK.into_iter().filter(|sequence| (sequence.is_possible)(faults)).collect()
}

/// A function from a seed to a simulator plan with fault sequences, for use outside a campaign.
pub(crate) fn simulated(workload: &Workload) -> Option<impl Fn(u64) -> Option<Plan>> {
    Family::Deck.applies(workload, WorldKind::Sim).then_some(move |seed: u64| {
        let sequences = Scripts { workload, world: WorldKind::Sim, points: &[] };
        let family = if seed.is_multiple_of(2) { Family::Churn } else { Family::Deck };
        sequences.plan(family, seed / 2, seed)
    })
}

impl Scripts<'_> {
    /// `turn` counts the earlier runs of this family.
    pub(super) fn plan(&self, family: Family, turn: u64, seed: u64) -> Option<Plan> {
        let (mut workload, rng) =
            (draw::choose(self.workload, seed), &mut Rng::stream(seed, STREAM));
        if has_cold_keys(&workload) {
            workload.cold_keys = *rng.pick(&COLD_KEYS)?;
        }
        let own = match family {
            Family::Churn => self.churn(workload.clone(), turn, seed, rng),
            Family::CrashLoop => return self.crash_loop(&workload, turn, seed, rng),
            Family::Deck => return self.deck(&workload, turn, seed, rng),
        };
        if own.is_some() || workload.target.is_clientless() {
            return own;
        }
        self.deck(&workload, turn + 1, seed, rng)
    }

    /// The number of script sections in a run. Early and real-time runs are short, so that other scripts get a turn.
    fn episodes(&self, turn: u64) -> u64 {
        if self.world.is_deterministic() { (turn + 2).min(4) } else { (turn + 1).min(2) }
    }

    fn churn(&self, mut workload: Workload, turn: u64, seed: u64, rng: &mut Rng) -> Option<Plan> {
        if workload.is_default.clients && workload.oracle.checks.contains(&Property::LINEARIZABLE) {
            workload.clients = workload.clients.max(CHURN_CLIENTS);
        }
        let faults = sample(&workload, self.world, Family::Churn, rng)?;
        let mut builder = Builder::new(&workload, self.world, faults, seed)?;
        if workload.target.is_election() {
            elections::build(&mut builder, self.world, turn);
        } else {
            churn::build(&mut builder, self.episodes(turn));
        }
        Some(builder.finish(seed))
    }

    /// A plan that crashes one node again and again at I/O points. `None` if no run has seen a node write a file yet.
    fn crash_loop(&self, workload: &Workload, turn: u64, seed: u64, rng: &mut Rng) -> Option<Plan> {
        let role = rng.pick(self.points)?.0;
        let own = self.points.iter().filter(|(other, ..)| *other == role);
        let mut points = Vec::from_iter(own.map(|(_, point, count)| (point.clone(), *count)));
        rng.shuffle(&mut points);
        points.truncate(crash_loop::MOST_POINTS);
        let faults = Faults::sample(workload, self.world, role, rng);
        faults.crash()?;
        let mut builder = Builder::new(workload, self.world, faults, seed)?;
        crash_loop::build(&mut builder, &points, (turn + 1).min(4));
        Some(builder.finish(seed))
    }

    /// A plan that repeats one fault sequence, and ends with a randomly chosen sequence.
    fn deck(&self, workload: &Workload, turn: u64, seed: u64, rng: &mut Rng) -> Option<Plan> {
        let mut faults = sample(workload, self.world, Family::Deck, rng)?;
        let deck = possible(&faults);
        let own = deck[turn as usize % deck.len()];
        if turn < deck.len() as u64 {
            // On the first pass through the sequences, avoid restarts, which can dominate a run's cost.
            faults.has_restarts = false;
            // Only a power cut can lose what was just written, so prefer it to a kill on this first pass.
            if own.name == crashes::AFTER_ACKNOWLEDGEMENT.name {
                faults.prefer_power_cut();
            }
        }
        let mut builder = Builder::new(workload, self.world, faults, seed)?;
        let mut sequences = vec![own; own.rounds as usize];
        let is_failover = own.name == replicas::FAILOVER.name;
        if is_failover {
            // The catch-up sequence makes the first leader lead again.
            sequences.insert(2, &replicas::CATCH_UP);
        }
        sequences.push(rng.pick(&possible(&builder.faults))?);
        if own.name == replicas::CATCH_UP.name || (is_failover && turn > 0 && rng.below(2) == 0) {
            replicas::prepare_drill(&mut builder);
        }
        for (index, sequence) in (0..).zip(&sequences) {
            builder.begin(sequence.name, index, sequences.len() as u64);
            (sequence.build)(&mut builder);
        }
        Some(builder.finish(seed))
    }
}
