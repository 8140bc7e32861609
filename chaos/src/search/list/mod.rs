//! The list of situations: a campaign tries everything once before it tries anything twice.
//!
//! The list has three parts, which take turns: the [`pairs`] of [dimensions](super::situation), the I/O [`points`] that
//! runs have reached, and sequences of faults that need a run of their own. Seeds, churn and crash loops keep their
//! early turns, and get all runs when the list is done.

mod faults;
mod ledger;
pub(super) mod limits;
mod pairs;
mod points;
#[cfg(test)]
mod tests;

use super::feedback::Progress;
use super::patterns::episodes::{self, Episode};
use super::patterns::{self, Pattern};
use super::rotation::{Rotation, Share};
use super::situation::{Data, Load, MEDIUM_VALUES, Setting};
use super::{Slot, sweep};
use crate::client::padding;
use crate::diagnostic::Diagnostic;
use crate::facts::machine_log::Sighting;
use crate::faults::Fault;
use crate::notation::units::ValueSize;
use crate::plan::Plan;
use crate::workload::Workload;
use crate::world::WorldKind;
use chaos_node::{Nanos, Rng};
use ledger::{Ledger, Outcome};
use pairs::{Pairs, Situation};
use points::{PointGoal, Points};
use std::collections::{BTreeMap, VecDeque};

pub const NAME: &str = "situations";

/// The most episodes of a run.
const EPISODES: usize = 10;
/// The runs that other strategies get before the list is done. Bugs of consensus need many runs of churn.
const EARLY_TURNS: u64 = 2;
const EARLY_CHURN: u64 = 24;
/// Crash loops and children put a fault into the recovery from another, which no single episode does.
const EARLY_NESTED: u64 = 6;
/// A part without pending entries is skipped.
const TURNS: [Part; 5] = [Part::Pairs, Part::Points, Part::Pairs, Part::Points, Part::Sequences];

#[derive(Clone, Copy)]
enum Part {
    Pairs,
    Points,
    Sequences,
}

enum Sequence {
    Pattern(&'static Pattern),
    /// A step of the sweep.
    Outage(Vec<(Fault, Nanos)>),
}

/// What a run is to try.
enum Task {
    Pairs(Vec<Situation>),
    Points(Setting, Vec<PointGoal>),
    Sequence(usize),
}

pub(super) struct List {
    workload: Workload,
    rotation: Rotation,
    /// Whether only seeds inject some of the workload's faults.
    needs_seeds: bool,
    pairs: Pairs,
    points: Points,
    sequences: Vec<Sequence>,
    tried_sequences: Ledger<usize>,
    /// Situations in which a run failed after other episodes. Each is repeated alone.
    suspects: VecDeque<Situation>,
    /// The largest that the program accepts, once that is measured.
    value_size: Option<u32>,
    /// By the index of the run.
    running: BTreeMap<u64, Task>,
    turn: usize,
}

pub(super) fn exists(workload: &Workload, world: WorldKind) -> bool {
    limits::of_list(workload, world).is_none()
}

impl List {
    /// The shard with the index `shard` among `shards` gets a part of the faults and sequences.
    pub fn open(
        workload: &Workload,
        world: WorldKind,
        shard: usize,
        shards: usize,
    ) -> Option<List> {
        if !exists(workload, world) {
            return None;
        }
        let mut loads = vec![Load::Usual, Load::Saturated, Load::Light, Load::Idle];
        loads.retain(|load| limits::of_load(workload, *load).is_none());
        let mut pairs =
            Pairs::new(faults::all(workload), loads, workload.nodes > 1, (shard, shards));
        pairs.add(Data::Tiny);
        if limits::of_data(workload, Data::Much).is_none() {
            pairs.add(Data::Much);
        }
        let mut sequences =
            Vec::from_iter(sweep::listed(workload).into_iter().map(Sequence::Outage));
        let is_cheap = |sequence: &Sequence| !matches!(sequence, Sequence::Outage(step) if step[0].1 >= patterns::MINUTES);
        sequences.extend(patterns::listed(workload).into_iter().map(Sequence::Pattern));
        sequences.sort_by_key(|sequence| !is_cheap(sequence));
        let mut tried_sequences = Ledger::new();
        for index in (shard..sequences.len()).step_by(shards) {
            tried_sequences.add(index);
        }
        Some(List {
            workload: workload.clone(),
            rotation: Rotation::of(workload, world),
            needs_seeds: faults::listable(workload).len() < workload.faults.len(),
            pairs,
            points: Points::new(),
            sequences,
            tried_sequences,
            suspects: VecDeque::new(),
            value_size: None,
            running: BTreeMap::new(),
            turn: 0,
        })
    }

    pub fn claims(&self, slot: Slot) -> bool {
        let early_turns = match self.rotation.share(slot.index) {
            Share::Seed if self.needs_seeds => u64::MAX,
            Share::Churn => EARLY_CHURN,
            Share::Seed => EARLY_TURNS,
            // Services have spent their early turns on the sweep.
            Share::Deck if !self.workload.target.has_roles() => EARLY_TURNS,
            Share::CrashLoop if !self.workload.target.has_roles() => EARLY_NESTED,
            Share::Deck | Share::CrashLoop | Share::Child => 0,
        };
        self.rotation.turn(slot.index) >= early_turns
    }

    pub fn needs_value_size(&self) -> bool {
        limits::of_data(&self.workload, Data::Long).is_none()
    }

    /// A child repeats the faults that led to a point, so it reaches those that an episode has missed.
    fn yields_to_child(&self, Slot { index, .. }: Slot) -> bool {
        self.rotation.share(index) == Share::Child
            && self.rotation.turn(index) < EARLY_NESTED
            && !self.workload.target.has_roles()
            && self.points.ledger.untried().any(|goal| self.points.ledger.was_missed(goal))
    }

    /// None leaves the slot to the other strategies.
    pub fn propose(&mut self, slot: Slot) -> Option<Plan> {
        if self.yields_to_child(slot) {
            return None;
        }
        let rng = &mut Rng::stream(slot.seed, NAME);
        let task = match self.suspects.pop_front() {
            Some(situation) => Task::Pairs(vec![situation]),
            None => (0..TURNS.len()).find_map(|_| self.take_turn(rng))?,
        };
        let plan = self.plan(&task, slot.seed, rng);
        self.running.insert(slot.index, task);
        if plan.is_none() {
            self.observe(slot.index, &[], &Progress::default());
        }
        plan
    }

    fn take_turn(&mut self, rng: &mut Rng) -> Option<Task> {
        let part = TURNS[self.turn % TURNS.len()];
        self.turn += 1;
        match part {
            Part::Pairs => {
                let situations = self.pairs.take(EPISODES, rng);
                (!situations.is_empty()).then_some(Task::Pairs(situations))
            }
            Part::Points => {
                let (setting, goals) = self.points.take(EPISODES, &self.pairs)?;
                Some(Task::Points(setting, goals))
            }
            Part::Sequences => {
                let index = self.tried_sequences.pending().next()?;
                self.tried_sequences.begin(index);
                Some(Task::Sequence(index))
            }
        }
    }

    fn plan(&self, task: &Task, seed: u64, rng: &mut Rng) -> Option<Plan> {
        let value_size = self.value_size.unwrap_or(0);
        let (setting, episodes): (_, Vec<Episode>) = match task {
            Task::Pairs(situations) => (
                situations[0].setting,
                situations.iter().map(|situation| self.pairs.episode(*situation, rng)).collect(),
            ),
            Task::Points(setting, goals) => (
                *setting,
                goals.iter().map(|goal| self.points.episode(*goal, &self.pairs)).collect(),
            ),
            Task::Sequence(index) => {
                let mut workload = self.workload.clone();
                workload.max_value_size.get_or_insert(value_size.min(MEDIUM_VALUES));
                return match &self.sequences[*index] {
                    Sequence::Pattern(pattern) => patterns::listed_plan(&workload, pattern, seed),
                    Sequence::Outage(step) => Some(sweep::plan(&self.workload, step, seed)),
                };
            }
        };
        episodes::plan(&self.workload, setting, value_size, &episodes, seed)
    }

    /// Takes the result of any run of the campaign.
    pub fn observe(&mut self, index: u64, reached: &[Sighting], progress: &Progress) {
        if self.value_size.is_none() && progress.value_size > Some(0) {
            self.pairs.add(Data::Long);
        }
        self.value_size = self.value_size.or(progress.value_size);
        let (load, data) = match self.running.remove(&index) {
            Some(task) => self.end(&task, progress),
            None => (Load::Usual, Data::Tiny),
        };
        // An episode at a point sends its writes as fast as the clients can.
        let load = if load == Load::Idle { load } else { Load::Usual };
        for sighting in
            reached.iter().filter(|sighting| (1..=self.workload.nodes).contains(&sighting.node.0))
        {
            let role = faults::role_of(&self.workload, sighting.node);
            self.points.add(sighting, Setting { role, load, data }, &self.pairs);
        }
    }

    /// Returns the load and the data that the run had.
    fn end(&mut self, task: &Task, progress: &Progress) -> (Load, Data) {
        // Each run must bring the list closer to its end, however it fails.
        let outcome = |index: usize, is_suspect: bool| match progress.episodes.get(index) {
            Some(true) => Outcome::Tried,
            None if !is_suspect && !progress.episodes.is_empty() => Outcome::Skipped,
            _ => Outcome::Missed,
        };
        match task {
            Task::Pairs(situations) => {
                for (index, &situation) in situations.iter().enumerate() {
                    self.pairs.end(situation, outcome(index, self.pairs.is_suspect(situation)));
                }
                match situations.get(..progress.episodes.len()) {
                    Some(&[ref earlier @ .., last])
                        if progress.is_violated && !self.pairs.is_suspect(last) =>
                    {
                        self.pairs.blame(last);
                        self.suspects.extend((!earlier.is_empty()).then_some(last));
                    }
                    _ => {}
                }
                (situations[0].setting.load, situations[0].setting.data)
            }
            Task::Points(setting, goals) => {
                for (index, &goal) in goals.iter().enumerate() {
                    let is_suspect = self.points.is_suspect(goal, &self.pairs);
                    self.points.ledger.end(goal, outcome(index, is_suspect));
                }
                (setting.load, setting.data)
            }
            Task::Sequence(index) => {
                let outcome = if progress.has_verdict { Outcome::Tried } else { Outcome::Missed };
                self.tried_sequences.end(*index, outcome);
                (Load::Usual, if self.value_size > Some(0) { Data::Long } else { Data::Tiny })
            }
        }
    }

    /// About how many runs the rest takes. 0 exactly if the list is done.
    pub fn runs_left(&self) -> u64 {
        let episodes = self.pairs.episodes_left() + self.points.ledger.left().count();
        // The episodes of a run must share their setting, so runs are about half full.
        let runs = (2 * episodes).div_ceil(EPISODES)
            + self.tried_sequences.left().count()
            + self.suspects.len();
        runs.max(self.running.len()).max(self.pairs.ledger.left().take(1).count()) as u64
    }

    pub fn summary(&self) -> Diagnostic {
        let (pairs, points, sequences) =
            (&self.pairs.ledger, &self.points.ledger, &self.tried_sequences);
        let total = (pairs.total() + points.total() + sequences.total()) as u64;
        let tried = total
            - (pairs.untried().count() + points.untried().count() + sequences.untried().count())
                as u64;
        let examples = [
            pairs.untried().next().map(|goal| self.pairs.describe(goal)),
            points.untried().next().map(|goal| self.points.describe(goal, &self.pairs)),
            sequences.untried().next().map(|index| match &self.sequences[index] {
                Sequence::Pattern(pattern) => pattern.name.to_owned(),
                Sequence::Outage(step) => sweep::describe(step).to_owned(),
            }),
        ];
        let examples = examples.into_iter().flatten().collect();
        match self.runs_left() {
            runs @ 1.. if tried < total => {
                Diagnostic::SituationsLeft { tried, total, runs, examples }
            }
            _ => Diagnostic::SituationsTried { tried, total, examples },
        }
    }

    /// Says how the program limits the size of values, if it does.
    pub fn value_limit(&self) -> Option<String> {
        match self.value_size? {
            0 => Some(
                "values stay numbers, because a trial could not write a longer text and read it back"
                    .to_owned(),
            ),
            padding::MAX_SIZE => None,
            size => Some(format!(
                "values have at most {}, because a trial could not write longer ones and read them back",
                ValueSize(size)
            )),
        }
    }
}
