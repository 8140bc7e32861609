//! The part of the list that grows: a fault at each class of I/O points that a run has reached.
//!
//! A class is a pair of operations of one thread, so a thread pool has a class for almost every pair. Therefore a class
//! is listed only if it is the first before its second operation, or the first after its first one.

use super::ledger::Ledger;
use super::pairs::Pairs;
use crate::facts::machine_log::{Feature, Sighting};
use crate::faults::Fault;
use crate::plan::{Io, IoPoint};
use crate::search::children::matters;
use crate::search::patterns::episodes::Episode;
use crate::search::situation::{Moment, Setting, Victim};

/// Each power cut is one sample of what the disk may lose.
const POWER_CUTS: usize = 3;
/// A point that a run reaches this often is assumed to need only writes, and no restart.
const FREQUENT: u64 = 16;
/// Bounds the list of a program whose file names are all different.
const MAX_CLASSES: usize = 400;

/// A class of points, with one fault.
struct Class {
    point: IoPoint,
    /// An index into [`Pairs::faults`].
    fault: usize,
    /// The cheapest in which it was reached.
    setting: Setting,
    count: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct PointGoal {
    repetition: usize,
    class: usize,
}

pub(super) struct Points {
    classes: Vec<Class>,
    pub ledger: Ledger<PointGoal>,
}

impl Points {
    pub fn new() -> Points {
        Points { classes: Vec::new(), ledger: Ledger::new() }
    }

    pub fn add(&mut self, sighting: &Sighting, setting: Setting, pairs: &Pairs) {
        let Feature::Point(point) = &sighting.feature else { return };
        if point.after.iter().chain([&point.before]).all(|operation| operation.io == Io::Send) {
            return;
        }
        for (fault, listed) in pairs.faults.iter().enumerate() {
            let hits_files = listed.is_crash() || matches!(listed.form(), Fault::Disk(_));
            let is_own =
                listed.role == setting.role && listed.victim == Victim::Leader && !listed.is_long;
            if hits_files && is_own && matters(listed.form(), &sighting.feature, 1) {
                let point = IoPoint { occurrence: 1, ..point.clone() };
                self.add_class(
                    Class { point, fault, setting, count: sighting.count },
                    listed.form(),
                );
            }
        }
    }

    fn add_class(&mut self, new: Class, fault: &Fault) {
        // A disk error fails the next operation, whatever came before.
        let (mut has_after, mut has_before) = (!fault.kills(), false);
        for known in self.classes.iter_mut().filter(|known| known.fault == new.fault) {
            has_after |= known.point.after == new.point.after;
            has_before |= known.point.before == new.point.before;
            if known.point == new.point && new.setting.cost() < known.setting.cost() {
                (known.setting, known.count) = (new.setting, new.count);
            }
        }
        if (has_after && has_before) || self.classes.len() >= MAX_CLASSES {
            return;
        }
        for repetition in 0..if matches!(fault, Fault::PowerCut(_)) { POWER_CUTS } else { 1 } {
            self.ledger.add(PointGoal { repetition, class: self.classes.len() });
        }
        self.classes.push(new);
    }

    /// The goals of the next run. Power cuts follow the other faults, because many systems survive none.
    pub fn take(&mut self, length: usize, pairs: &Pairs) -> Option<(Setting, Vec<PointGoal>)> {
        let mut goals: Vec<_> = self.ledger.pending().collect();
        goals.sort_by_key(|goal| {
            let Class { point, fault, setting, count } = &self.classes[goal.class];
            let after = point.after.as_ref().map(|operation| operation.io);
            let has_all_files = !matches!(after, Some(Io::Truncate | Io::Rename | Io::Remove));
            let attempt = goal.repetition + usize::from(self.ledger.was_missed(*goal));
            (self.is_suspect(*goal, pairs), attempt, setting.cost(), has_all_files, *fault, *count)
        });
        let first = *goals.first()?;
        let (setting, is_suspect) =
            (self.classes[first.class].setting, self.is_suspect(first, pairs));
        goals.retain(|goal| {
            self.classes[goal.class].setting == setting
                && self.is_suspect(*goal, pairs) == is_suspect
        });
        // Each episode has to repeat what makes its setting expensive.
        goals.truncate(length.div_ceil(1 + usize::from(setting.cost())));
        goals.sort_by_key(|goal| {
            matches!(pairs.faults[self.classes[goal.class].fault].form(), Fault::PowerCut(_))
        });
        for goal in &goals {
            self.ledger.begin(*goal);
        }
        Some((setting, goals))
    }

    pub fn is_suspect(&self, goal: PointGoal, pairs: &Pairs) -> bool {
        pairs.is_failing(&pairs.faults[self.classes[goal.class].fault])
    }

    /// A rare point is first awaited while a follower catches up, and a frequent one at the leader. After a miss, the
    /// other node restarts.
    pub fn episode(&self, goal: PointGoal, pairs: &Pairs) -> Episode {
        let (class, is_retry) = (&self.classes[goal.class], self.ledger.was_missed(goal));
        let (listed, is_rare) = (&pairs.faults[class.fault], class.count < FREQUENT);
        let has_followers = pairs
            .faults
            .iter()
            .any(|other| other.role == listed.role && other.victim == Victim::Follower);
        Episode {
            fault: listed.form().clone(),
            victim: if has_followers && is_rare != is_retry {
                Victim::Follower
            } else {
                Victim::Leader
            },
            lasts: listed.lasts,
            moment: if is_rare || is_retry { Moment::Restart } else { Moment::Any },
            points: vec![class.point.clone()],
            crash: pairs.crash_after_disk_error(listed.role),
        }
    }

    pub fn describe(&self, goal: PointGoal, pairs: &Pairs) -> String {
        let class = &self.classes[goal.class];
        format!("{} {}", pairs.faults[class.fault].name, class.point)
    }
}
