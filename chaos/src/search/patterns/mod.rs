//! Patterns: sequences of faults that wait for the system's reaction.
//!
//! A timetable cannot know how long a failover or a restart takes, so it mostly ends a fault too early, or overwrites
//! the damage before anybody reads it. A pattern is a piece of a [script](crate::plan::script). [`churn`] and
//! [`crash_loop`] have runs of their own. Other runs take the patterns of [`DECK`] in turn.
//! Each repeats its own a few times, and ends with another.
//!
//! A pattern demands nothing. If a reaction does not come, the script ends, and the run is checked like any other.

mod builder;
mod churn;
mod crash_loop;
mod crashes;
mod elections;
pub(super) mod episodes;
mod faults;
mod replicas;
#[cfg(test)]
mod tests;

use super::rotation::{Rotation, Share};
use super::{Slot, Strategy};
use crate::facts::machine_log::Sighting;
use crate::faults::upgrade;
use crate::plan::{Plan, Property};
use crate::workload::{Workload, draw};
use crate::world::WorldKind;
use builder::Builder;
use chaos_node::{Nanos, NodeId, Rng};
use crash_loop::KnownPoints;
use faults::Faults;

const NAME: &str = "patterns";

/// An outage that outlasts the usual leases and sessions.
pub(super) const MINUTES: Nanos = Nanos::from_secs(8 * 60);
/// One in so many exact runs of the deck has such an outage, and another has a replica that is far behind.
const MINUTES_EVERY: u64 = 24;

/// Operations wait at deposed leaders, and each occupies a client.
const CHURN_CLIENTS: u16 = 12;

const COLD_KEYS: [u16; 3] = [20, 40, 60];

const DECK: [&Pattern; 5] = [
    &replicas::FAILOVER,
    &crashes::AFTER_ACKNOWLEDGEMENT,
    &replicas::CATCH_UP,
    &crashes::DISK_ERROR,
    &crashes::DURING_RECOVERY,
];

pub(super) struct Pattern {
    pub(super) name: &'static str,
    /// How often a run repeats it. Those that restart no node are cheap.
    rounds: u64,
    is_possible: fn(&Faults) -> bool,
    /// Adds its steps. It starts under load, and ends all of its faults.
    build: fn(&mut Builder<'_>),
}

struct Patterns {
    workload: Workload,
    world: WorldKind,
    rotation: Rotation,
    /// None without crash loops.
    points: Option<KnownPoints>,
}

/// It outlasts two rounds of five-minute retries.
pub(super) fn longest_outage(workload: &Workload) -> Nanos {
    if workload.sampling.has_churn() { Nanos::from_secs(11 * 60) } else { MINUTES }
}

/// Whether the workload leaves the timing of faults to chaos.
fn is_open(workload: &Workload, world: WorldKind) -> bool {
    let has_timetable =
        !workload.has_default_duration || workload.calm > Nanos::ZERO || workload.checks_rates();
    // A workload with a new version is about that version.
    let upgrades = workload.faults.iter().any(|source| source.kind == upgrade::KIND.name);
    let has_commands = workload.target.server.as_ref().is_some_and(|it| it.tests.is_some());
    workload.sampling.has_patterns()
        && (world != WorldKind::Sim || workload.sampling.has_churn())
        && !(has_timetable || upgrades || has_commands)
}

/// Whether a workload gets the patterns of the deck.
pub(super) fn exist(workload: &Workload, world: WorldKind) -> bool {
    is_open(workload, world)
        && !workload.target.is_clientless()
        && workload.operations.iter().any(|(operation, weight)| *weight > 0 && !operation.reads)
        && sample(workload, world, Share::Deck, &mut Rng::new(0)).is_some()
}

pub(super) fn has_churn(workload: &Workload, world: WorldKind) -> bool {
    workload.sampling.has_churn()
        && (exist(workload, world) || (is_open(workload, world) && workload.target.is_election()))
        && sample(workload, world, Share::Churn, &mut Rng::new(0)).is_some()
}

pub(super) fn has_crash_loops(workload: &Workload, world: WorldKind) -> bool {
    workload.sampling.has_churn()
        && world == WorldKind::Exact
        && workload.is_external
        && exist(workload, world)
}

pub(super) fn reports_leaders(workload: &Workload) -> bool {
    match &workload.target.server {
        Some(server) => server.reports_leaders(),
        None => workload.checks.contains(&Property::ELECTION_SAFETY),
    }
}

/// The faults for one role that suits these patterns. Each node is equally likely to be among their victims.
fn sample(workload: &Workload, world: WorldKind, share: Share, rng: &mut Rng) -> Option<Faults> {
    let mut nodes: Vec<NodeId> = (1..=workload.nodes).map(NodeId).collect();
    rng.shuffle(&mut nodes);
    let mut all = nodes.into_iter().map(|node| Faults::sample(workload, world, node, rng));
    all.find(|faults| match share {
        Share::Churn if workload.target.is_election() => faults.has_outage(),
        // Among other services, replicas without a leader are mostly stateless.
        Share::Churn => {
            let are_all = faults.replicas.len() == usize::from(workload.nodes);
            let has_log = workload.checks.contains(&Property::STATE_MACHINE_SAFETY);
            let fails_over = reports_leaders(workload)
                || (are_all
                    && (workload.is_external || has_log || workload.profile.spare.is_some()));
            faults.has_outage() && faults.spare() > 0 && fails_over
        }
        Share::CrashLoop => faults.crash().is_some(),
        _ => !possible(faults).is_empty(),
    })
}

fn has_cold_keys(workload: &Workload) -> bool {
    (workload.cold_write().is_some() || workload.may_move_on()) && !workload.target.is_clientless()
}

/// Other models keep each write, and their reads would grow.
fn may_flood(workload: &Workload) -> bool {
    workload.has_default_rate && workload.cold_write().is_some()
}

/// The patterns of which the list has one run each. The first of the deck have had early turns, so they come later.
pub(super) fn listed(workload: &Workload) -> Vec<&'static Pattern> {
    let mut all = DECK.to_vec();
    all.rotate_left(2);
    all.extend(may_flood(workload).then_some(&replicas::FAR_BEHIND));
    all.extend((!workload.target.has_roles()).then_some(&replicas::LONG_OUTAGE));
    all.retain(|pattern| faults_for(workload, pattern, &mut Rng::new(0)).is_some());
    all
}

fn faults_for(workload: &Workload, pattern: &Pattern, rng: &mut Rng) -> Option<Faults> {
    let nodes = (1..=workload.nodes).rev().map(NodeId);
    nodes
        .map(|node| Faults::sample(workload, WorldKind::Exact, node, rng))
        .find(pattern.is_possible)
}

pub(super) fn listed_plan(
    workload: &Workload,
    pattern: &'static Pattern,
    seed: u64,
) -> Option<Plan> {
    let (mut workload, rng) = (draw::choose(workload, seed), &mut Rng::stream(seed, NAME));
    if has_cold_keys(&workload) {
        workload.cold_keys = COLD_KEYS[1];
    }
    let faults = faults_for(&workload, pattern, rng)?;
    let builder = Builder::new(&workload, WorldKind::Exact, faults, seed)?;
    Some(repeat(builder, pattern, false, rng)?.finish(seed))
}

/// Repeats a pattern, and ends with another.
fn repeat<'a>(
    mut builder: Builder<'a>,
    own: &'static Pattern,
    is_first: bool,
    rng: &mut Rng,
) -> Option<Builder<'a>> {
    let mut patterns = vec![own; own.rounds as usize];
    let is_failover = own.name == replicas::FAILOVER.name;
    if is_failover {
        // This one hands the lead back.
        patterns.insert(2, &replicas::CATCH_UP);
    }
    patterns.push(rng.pick(&possible(&builder.faults))?);
    if own.name == replicas::CATCH_UP.name || (is_failover && !is_first && rng.below(2) == 0) {
        replicas::prepare_drill(&mut builder);
    }
    for (index, pattern) in (0..).zip(&patterns) {
        builder.begin(pattern.name, index, patterns.len() as u64);
        (pattern.build)(&mut builder);
    }
    Some(builder)
}

fn possible(faults: &Faults) -> Vec<&'static Pattern> {
    DECK.into_iter().filter(|pattern| (pattern.is_possible)(faults)).collect()
}

pub(super) fn open(workload: &Workload, world: WorldKind) -> Option<Box<dyn Strategy>> {
    Some(Box::new(Patterns::open(workload, world)?))
}

/// The plans with patterns for the simulator by their seeds, outside a campaign.
pub(crate) fn simulated(workload: &Workload) -> Option<impl Fn(u64) -> Option<Plan>> {
    let patterns = Patterns::open(workload, WorldKind::Sim)?;
    Some(move |seed: u64| {
        let share = if seed.is_multiple_of(2) { Share::Churn } else { Share::Deck };
        patterns.plan(share, seed / 2, seed)
    })
}

impl Strategy for Patterns {
    fn name(&self) -> &'static str {
        NAME
    }

    fn claims(&self, slot: Slot) -> bool {
        !matches!(self.rotation.share(slot.index), Share::Seed | Share::Child)
    }

    fn observes(&self) -> bool {
        self.points.is_some()
    }

    fn depends(&self, slot: Slot) -> bool {
        self.rotation.share(slot.index) == Share::CrashLoop
    }

    fn observe(&mut self, _: &Plan, reached: &[Sighting]) {
        if let Some(points) = &mut self.points {
            points.add(reached);
        }
    }

    fn propose(&mut self, Slot { index, seed, .. }: Slot) -> Option<(Plan, Option<u64>)> {
        Some((self.plan(self.rotation.share(index), self.rotation.turn(index), seed)?, None))
    }
}

impl Patterns {
    fn open(workload: &Workload, world: WorldKind) -> Option<Patterns> {
        (has_churn(workload, world) || exist(workload, world)).then(|| Patterns {
            workload: workload.clone(),
            world,
            rotation: Rotation::of(workload, world),
            points: has_crash_loops(workload, world).then(KnownPoints::default),
        })
    }

    /// `turn` counts the earlier runs of this share.
    fn plan(&self, share: Share, turn: u64, seed: u64) -> Option<Plan> {
        let (mut workload, rng) =
            (draw::choose(&self.workload, seed), &mut Rng::stream(seed, NAME));
        if has_cold_keys(&workload) {
            workload.cold_keys = *rng.pick(&COLD_KEYS)?;
        }
        let own = match share {
            Share::Churn => self.churn(workload.clone(), turn, seed, rng),
            Share::CrashLoop => self.crash_loop(&workload, turn, seed, rng),
            _ => return self.deck(&workload, turn, seed, rng),
        };
        if own.is_some() || workload.target.is_clientless() {
            return own;
        }
        self.deck(&workload, turn + 1, seed, rng)
    }

    /// The first runs are short, so that a slow system soon gets other patterns. So are those in which waiting takes time.
    fn episodes(&self, turn: u64) -> u64 {
        if self.world.is_deterministic() { (turn + 2).min(4) } else { (turn + 1).min(2) }
    }

    fn churn(&self, mut workload: Workload, turn: u64, seed: u64, rng: &mut Rng) -> Option<Plan> {
        if workload.has_default_clients && workload.checks.contains(&Property::LINEARIZABLE) {
            workload.clients = workload.clients.max(CHURN_CLIENTS);
        }
        let faults = sample(&workload, self.world, Share::Churn, rng)?;
        let mut builder = Builder::new(&workload, self.world, faults, seed)?;
        if workload.target.is_election() {
            elections::build(&mut builder, self.world, turn);
        } else {
            churn::build(&mut builder, self.episodes(turn));
        }
        Some(builder.finish(seed))
    }

    /// None if the sampled role has written no file so far.
    fn crash_loop(&self, workload: &Workload, turn: u64, seed: u64, rng: &mut Rng) -> Option<Plan> {
        let faults = sample(workload, self.world, Share::CrashLoop, rng)?;
        let points = self.points.as_ref()?.sample(&faults.replicas, rng);
        if points.is_empty() {
            return None;
        }
        let mut builder = Builder::new(workload, self.world, faults, seed)?;
        crash_loop::build(&mut builder, &points, (turn + 1).min(4));
        Some(builder.finish(seed))
    }

    fn deck(&self, workload: &Workload, turn: u64, seed: u64, rng: &mut Rng) -> Option<Plan> {
        let mut faults = sample(workload, self.world, Share::Deck, rng)?;
        let deck = possible(&faults);
        let mut own = deck[turn as usize % deck.len()];
        if self.world == WorldKind::Exact
            && turn % MINUTES_EVERY == MINUTES_EVERY - 1
            && (replicas::LONG_OUTAGE.is_possible)(&faults)
        {
            own = &replicas::LONG_OUTAGE;
        }
        if workload.sampling.has_churn()
            && self.world == WorldKind::Exact
            && turn % MINUTES_EVERY == MINUTES_EVERY / 2
            && may_flood(workload)
            && (replicas::FAR_BEHIND.is_possible)(&faults)
        {
            own = &replicas::FAR_BEHIND;
        }
        // Only a power cut can lose what was just written, so this pattern has it first.
        if own.name == crashes::AFTER_ACKNOWLEDGEMENT.name && turn < deck.len() as u64 {
            faults.prefer_power_cut();
        }
        // A restart may cost more than all else in a run, and a short campaign should get far.
        if turn < deck.len() as u64 {
            faults.avoid_restarts();
        }
        let builder = Builder::new(workload, self.world, faults, seed)?;
        Some(repeat(builder, own, turn == 0, rng)?.finish(seed))
    }
}
