//! The troubles of a machine, and their effects.

use chaos_network::Links;
use chaos_node::Nanos;
use chaos_plan::faults::clock::Skew;
use chaos_plan::faults::disk::DiskTrouble;
use chaos_plan::faults::{self, Trouble};
use chaos_property::FaultRecord;
use std::collections::BTreeMap;
use std::fmt;

/// The troubles of a machine. If two concern the same part, the later one counts.
#[derive(Debug, Default)]
pub struct Troubles(Vec<Ailment>);

#[derive(Debug)]
struct Ailment {
    fault: usize,
    trouble: Trouble,
    /// Whether a clock that runs fast and slow by turns runs slow now.
    slow: bool,
}

impl Troubles {
    pub fn add(&mut self, fault: usize, trouble: Trouble) {
        self.0.push(Ailment { fault, trouble, slow: false });
    }

    /// Ends the trouble of a fault. Returns whether there was one.
    pub fn lift(&mut self, fault: usize) -> bool {
        let before = self.0.len();
        self.0.retain(|ailment| ailment.fault != fault);
        self.0.len() < before
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Changes the rate of a clock that runs fast and slow by turns. Returns the time until the next
    /// change, or none if the trouble is over.
    pub fn turn(&mut self, fault: usize) -> Option<Nanos> {
        self.0.iter_mut().filter(|ailment| ailment.fault == fault).find_map(|ailment| {
            let Trouble::Clock(Skew::Strobe { period, .. }) = ailment.trouble else { return None };
            ailment.slow = !ailment.slow;
            Some(period)
        })
    }

    /// By how many millionths the clock runs fast.
    pub fn ppm(&self) -> i32 {
        let ppm = |ailment: &Ailment| match ailment.trouble {
            Trouble::Clock(Skew::Rate { ppm }) => Some(ppm),
            Trouble::Clock(Skew::Strobe { ppm, .. }) => Some(if ailment.slow { -ppm } else { ppm }),
            _ => None,
        };
        self.0.iter().rev().find_map(ppm).unwrap_or(0)
    }

    /// The trouble of the disk, with its fault.
    pub fn disk(&self) -> Option<(usize, DiskTrouble)> {
        let disk = |ailment: &Ailment| match ailment.trouble {
            Trouble::Disk(trouble) => Some((ailment.fault, trouble)),
            _ => None,
        };
        self.0.iter().rev().find_map(disk)
    }

    /// The fault that fills the disk, whatever else is wrong with it.
    pub fn full_disk(&self) -> Option<usize> {
        let full = self.0.iter().rfind(|it| matches!(it.trouble, Trouble::Disk(DiskTrouble::Full)));
        full.map(|ailment| ailment.fault)
    }

    /// The time that each step takes, with its fault.
    pub fn step(&self) -> Option<(usize, Nanos)> {
        let step = |ailment: &Ailment| match ailment.trouble {
            Trouble::Slow(step) => Some((ailment.fault, step)),
            _ => None,
        };
        self.0.iter().rev().find_map(step)
    }
}

/// The effects of one fault on machines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Harm {
    /// Clocks that went wrong.
    pub clocks: u64,
    /// Syncs that took long.
    pub syncs: u64,
    /// Syncs that failed. The simulator counts the nodes that ended instead.
    pub failed: u64,
    /// Steps that took long.
    pub steps: u64,
    /// How often slow nodes were stopped.
    pub stops: u64,
    /// Nodes that ended because their disk refused.
    pub ended: u64,
    /// Bits that were read wrong.
    pub bits: u64,
    /// Disks that had no room left.
    pub filled: u64,
    pub failed_reads: u64,
    /// DNS queries that got an error, and those that had to wait.
    pub failed_lookups: u64,
    pub delayed_lookups: u64,
}

impl Harm {
    pub fn is_nothing(&self) -> bool {
        *self == Harm::default()
    }
}

impl fmt::Display for Harm {
    /// The counts that are not zero: `3 syncs late, 1 node ended`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let counts = [
            (self.clocks, "clock", " wrong"),
            (self.syncs, "sync", " late"),
            (self.failed, "sync", " failed"),
            (self.failed_reads, "read", " failed"),
            (self.failed_lookups, "lookup", " failed"),
            (self.delayed_lookups, "lookup", " delayed"),
            (self.steps, "step", " slow"),
            (self.stops, "short stop", ""),
            (self.ended, "node", " ended by the disk"),
            (self.bits, "bit", " read wrong"),
            (self.filled, "disk", " full"),
        ];
        let words: Vec<String> = counts
            .iter()
            .filter(|(count, ..)| *count > 0)
            .map(|(count, noun, what)| match count {
                1 => format!("1 {noun}{what}"),
                _ => format!("{count} {noun}s{what}"),
            })
            .collect();
        f.write_str(&words.join(", "))
    }
}

/// Adds to each record the proof that the fault made a difference. `unit` is what links carry.
pub fn with_effects(
    mut records: Vec<FaultRecord>,
    links: &Links,
    unit: &str,
    harm: &BTreeMap<usize, Harm>,
) -> Vec<FaultRecord> {
    for record in records.iter_mut().filter(|record| record.applied.is_some()) {
        let harm = harm.get(&record.index).filter(|harm| !harm.is_nothing());
        let network = links.effect(record.index);
        record.effect = match (faults::outage(record), harm) {
            (Some(outage), _) => Some(outage.effect(record)),
            (None, Some(harm)) => Some(harm.to_string()),
            (None, None) if network.reset > 0 => Some(format!("connections: {network}")),
            (None, None) => (!network.is_nothing()).then(|| format!("{unit}: {network}")),
        };
    }
    records
}

#[cfg(test)]
mod tests {
    use super::Troubles;
    use chaos_node::Nanos;
    use chaos_plan::faults::Trouble;
    use chaos_plan::faults::clock::Skew;

    #[test]
    fn the_later_trouble_counts_until_it_is_over() {
        let mut troubles = Troubles::default();
        troubles.add(1, Trouble::Clock(Skew::Rate { ppm: 100 }));
        troubles.add(2, Trouble::Clock(Skew::Strobe { ppm: 7, period: Nanos(5) }));
        assert_eq!(troubles.ppm(), 7);
        assert_eq!(troubles.turn(2), Some(Nanos(5)));
        assert_eq!(troubles.ppm(), -7);
        assert!(troubles.lift(2) && !troubles.lift(2));
        assert_eq!(troubles.turn(2), None);
        assert_eq!(troubles.ppm(), 100);
    }
}
