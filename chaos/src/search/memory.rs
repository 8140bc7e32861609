//! What the search of one campaign passes on to the next, so that nights add up.

use super::situation::Data;
use crate::facts::machine_log::Sighting;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// An entry that has left the list is remembered for this number of nights, because one campaign may fail to discover it.
const RETENTION: u64 = 30;

/// What earlier campaigns have attempted.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Memory {
    /// The last attempt at each entry of the list, by its key.
    pub(super) attempts: BTreeMap<String, Attempt>,
    pub(super) points: Vec<Discovery>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Attempt {
    pub night: u64,
    /// Whether a run with a verdict injected the entry's fault as planned.
    pub was_tried: bool,
}

/// An I/O point, with what its run had to do to reach it. A later campaign lists it without repeating that run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(super) struct Discovery {
    pub sighting: Sighting,
    pub data: Data,
    /// The name of an operator's action.
    pub action: Option<String>,
}

/// The list of a campaign at its end.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Listing {
    /// The entries that `-n auto` needs, by their keys.
    pub(super) entries: BTreeMap<String, Reach>,
    pub(super) points: Vec<Discovery>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Reach {
    Left,
    Missed,
    Tried,
}

impl Listing {
    /// Adds the list of another shard.
    pub fn merge(&mut self, other: Listing) {
        for (key, reach) in other.entries {
            self.entries.entry(key).and_modify(|own| *own = reach.max(*own)).or_insert(reach);
        }
        for point in other.points {
            let is_same = |own: &Discovery| {
                (own.sighting.node, &own.sighting.feature, &own.action)
                    == (point.sighting.node, &point.sighting.feature, &point.action)
            };
            if !self.points.iter().any(is_same) {
                self.points.push(point);
            }
        }
    }

    /// How many entries this campaign or an earlier one has tried, and how many there are.
    pub fn share(&self, earlier: &Memory) -> (u64, u64) {
        let is_tried = |(key, reach): &(&String, &Reach)| match reach {
            Reach::Left => earlier.attempts.get(*key).is_some_and(|attempt| attempt.was_tried),
            Reach::Missed => false,
            Reach::Tried => true,
        };
        (self.entries.iter().filter(is_tried).count() as u64, self.entries.len() as u64)
    }
}

impl Memory {
    pub fn add(&mut self, listing: &Listing, night: u64) {
        self.attempts.retain(|key, attempt| {
            listing.entries.contains_key(key) || night.saturating_sub(attempt.night) < RETENTION
        });
        for (key, reach) in listing.entries.iter().filter(|(_, reach)| **reach != Reach::Left) {
            self.attempts.insert(key.clone(), Attempt { night, was_tried: *reach == Reach::Tried });
        }
        self.points.clone_from(&listing.points);
    }
}
