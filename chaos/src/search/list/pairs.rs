//! Covers each value of the dimensions, and then each pair of values, with a greedy covering array.

use super::faults::ListedFault;
use super::ledger::{Ledger, Outcome};
use crate::faults::Fault;
use crate::search::patterns::episodes::Episode;
use crate::search::situation::{Data, Load, Moment, Setting, Victim};
use crate::search::sweep::OFFBEAT;
use chaos_node::{NodeId, Rng};
use std::cmp::Reverse;
use std::collections::BTreeSet;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Value {
    /// An index into [`Pairs::faults`].
    Fault(usize),
    Moment(Moment),
    Load(Load),
    Data(Data),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Goal {
    One(Value),
    Two(Value, Value),
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Situation {
    fault: usize,
    moment: Moment,
    pub setting: Setting,
}

impl Situation {
    fn values(self) -> [Value; 4] {
        let Setting { load, data, .. } = self.setting;
        [Value::Fault(self.fault), Value::Moment(self.moment), Value::Load(load), Value::Data(data)]
    }

    fn singles(self) -> [Goal; 4] {
        self.values().map(Goal::One)
    }

    fn pairs(self) -> [Goal; 6] {
        let values = self.values();
        [(0, 1), (0, 2), (0, 3), (1, 2), (1, 3), (2, 3)]
            .map(|(one, other)| Goal::Two(values[one], values[other]))
    }

    fn goals(self) -> impl Iterator<Item = Goal> {
        self.singles().into_iter().chain(self.pairs())
    }
}

pub(super) struct Pairs {
    pub faults: Vec<ListedFault>,
    /// The indexes of those that this shard tries.
    own: Vec<usize>,
    pub ledger: Ledger<Goal>,
    loads: Vec<Load>,
    /// Whether nodes connect to each other.
    has_links: bool,
    possible: Vec<Situation>,
    /// The faults that have caused a violation without an earlier crash, by name. They would hide later episodes.
    failing: BTreeSet<String>,
}

impl Pairs {
    pub fn new(
        faults: Vec<ListedFault>,
        loads: Vec<Load>,
        has_links: bool,
        (shard, shards): (usize, usize),
    ) -> Pairs {
        let own = (shard..faults.len()).step_by(shards).collect();
        Pairs {
            faults,
            own,
            ledger: Ledger::new(),
            loads,
            has_links,
            possible: Vec::new(),
            failing: BTreeSet::new(),
        }
    }

    /// Adds all situations with this data.
    pub fn add(&mut self, data: Data) {
        for &fault in &self.own {
            let listed = &self.faults[fault];
            // Other faults have no effect without requests.
            let loads =
                self.loads.iter().filter(|load| **load != Load::Idle || listed.form().silences());
            for &load in loads {
                for moment in self.moments(listed) {
                    let situation = Situation {
                        fault,
                        moment,
                        setting: Setting { role: listed.role, load, data },
                    };
                    for goal in situation.goals() {
                        self.ledger.add(goal);
                    }
                    self.possible.push(situation);
                }
            }
        }
    }

    fn moments(&self, fault: &ListedFault) -> Vec<Moment> {
        let mut moments = vec![Moment::Any];
        if self.crash_of(fault.role).is_some()
            && !(fault.victim == Victim::Own && fault.form().kills())
        {
            moments.extend([Moment::Recovery, Moment::Restart]);
        }
        if self.has_links && matches!(fault.form(), Fault::Reset(reset) if reset.at.is_none()) {
            moments.extend([Moment::Handshake, Moment::Response]);
        }
        moments
    }

    /// The fault that precedes a restart: a kill if possible.
    fn crash_of(&self, role: NodeId) -> Option<&ListedFault> {
        let crashes = self.faults.iter().filter(|fault| fault.role == role && fault.is_crash());
        crashes.min_by_key(|crash| !matches!(crash.form(), Fault::Kill(_)))
    }

    /// A power cut also drops the pages that a disk error has left in the cache. But it must be known not to fail by itself.
    pub fn crash_after_disk_error(&self, role: NodeId) -> Option<Fault> {
        let power_cut = self.faults.iter().enumerate().find(|(index, fault)| {
            fault.role == role
                && fault.is_crash()
                && matches!(fault.form(), Fault::PowerCut(_))
                && self.ledger.is_tried(Goal::Two(Value::Fault(*index), Value::Moment(Moment::Any)))
                && !self.is_failing(fault)
        });
        Some(power_cut.map(|(_, fault)| fault).or(self.crash_of(role))?.form().clone())
    }

    pub fn is_failing(&self, fault: &ListedFault) -> bool {
        self.failing.contains(&fault.name)
    }

    /// Whether it has a fault that is known to cause a violation.
    pub fn is_suspect(&self, situation: Situation) -> bool {
        let fails_before =
            || self.crash_of(situation.setting.role).is_some_and(|crash| self.is_failing(crash));
        !self.failing.is_empty()
            && (self.is_failing(&self.faults[situation.fault])
                || (situation.moment.follows_crash() && fails_before()))
    }

    /// The new values and the new pairs of a situation.
    fn gain(&self, situation: Situation) -> (usize, usize) {
        let count =
            |goals: &[Goal]| goals.iter().filter(|goal| self.ledger.is_pending(**goal)).count();
        (count(&situation.singles()), count(&situation.pairs()))
    }

    /// The situations of the next run: at most `length`, of which a long one counts twice. Suspects come last, and in
    /// runs of their own.
    pub fn take(&mut self, length: usize, rng: &mut Rng) -> Vec<Situation> {
        let mut candidates = self.possible.clone();
        candidates.retain(|situation| situation.goals().any(|goal| self.ledger.is_pending(goal)));
        if !candidates.iter().all(|situation| self.is_suspect(*situation)) {
            candidates.retain(|situation| !self.is_suspect(*situation));
        }
        let Some(setting) = self.best_setting(&candidates) else { return Vec::new() };
        candidates.retain(|situation| situation.setting == setting);
        rng.shuffle(&mut candidates);
        let (mut taken, mut room) = (Vec::new(), length);
        while room > 0
            && let Some(&next) =
                candidates.iter().max_by_key(|next| (self.gain(**next), Reverse(next.moment)))
            && self.gain(next) > (0, 0)
        {
            for goal in next.goals() {
                self.ledger.begin(goal);
            }
            room = room.saturating_sub(1 + usize::from(self.faults[next.fault].is_long));
            taken.push(next);
        }
        taken
    }

    /// Dependencies, which are the later roles, go first.
    fn best_setting(&self, candidates: &[Situation]) -> Option<Setting> {
        let rank = |situation: &&Situation| {
            let (gain, setting) = (self.gain(**situation), situation.setting);
            let is_new = |value| self.ledger.is_pending(Goal::One(value));
            let cost = if is_new(Value::Load(setting.load)) || is_new(Value::Data(setting.data)) {
                0
            } else {
                setting.cost()
            };
            (Reverse(gain), cost, setting.load, setting.data, Reverse(setting.role))
        };
        Some(candidates.iter().min_by_key(rank)?.setting)
    }

    pub fn episode(&self, situation: Situation, rng: &mut Rng) -> Episode {
        let listed = &self.faults[situation.fault];
        Episode {
            fault: rng.pick(&listed.forms).expect("a listed fault has a form").clone(),
            victim: listed.victim,
            lasts: if listed.is_long { listed.lasts + rng.time(OFFBEAT) } else { listed.lasts },
            moment: situation.moment,
            points: Vec::new(),
            crash: self.crash_after_disk_error(listed.role),
        }
    }

    pub fn end(&mut self, situation: Situation, outcome: Outcome) {
        for goal in situation.goals() {
            self.ledger.end(goal, outcome);
        }
    }

    pub fn blame(&mut self, situation: Situation) {
        if !situation.moment.follows_crash() {
            self.failing.insert(self.faults[situation.fault].name.clone());
        }
    }

    /// About how many episodes are left. Each fault needs one for each of its moments or loads.
    pub fn episodes_left(&self) -> usize {
        let mut counts = vec![[0; 3]; self.faults.len()];
        for goal in self.ledger.left() {
            match goal {
                Goal::Two(Value::Fault(fault), Value::Moment(_)) => counts[fault][0] += 1,
                Goal::Two(Value::Fault(fault), Value::Load(_)) => counts[fault][1] += 1,
                Goal::Two(Value::Fault(fault), _) => counts[fault][2] += 1,
                _ => {}
            }
        }
        let needed = counts.iter().map(|counts| counts[0].max(counts[1]).max(counts[2]));
        needed
            .zip(&self.faults)
            .map(|(count, fault)| count * (1 + usize::from(fault.is_long)))
            .sum()
    }

    pub fn describe(&self, goal: Goal) -> String {
        let (Goal::One(first) | Goal::Two(first, _)) = goal;
        let name = |value| match value {
            Value::Fault(fault) if self.faults[fault].is_long => {
                format!("long {}", self.faults[fault].name)
            }
            Value::Fault(fault) => self.faults[fault].name.clone(),
            Value::Moment(moment) => moment.to_string(),
            Value::Load(load) => load.to_string(),
            Value::Data(data) => data.to_string(),
        };
        let subject = if matches!(first, Value::Fault(_)) { "" } else { "a fault " };
        match goal {
            Goal::One(_) => format!("{subject}{}", name(first)),
            Goal::Two(_, second) => format!("{subject}{} {}", name(first), name(second)),
        }
    }
}
