//! The order of a campaign's runs. All shards together execute the same runs as the unsharded campaign would.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

/// A campaign with fewer runs is a smoke test: it skips extra executions, such as the one that erases all nodes' data.
pub const MIN_CAMPAIGN_RUNS: u64 = 3;

/// Identifies a run of a campaign by its workload and seed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Turn {
    /// The index of the run's workload in the campaign.
    pub workload: usize,
    /// The run's seed minus the campaign's first seed.
    pub number: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Order {
    pub workloads: usize,
    /// The number of runs per workload, in all shards together. None means unlimited.
    pub runs: Option<u64>,
    /// Whether the workloads run one after another instead of taking turns.
    pub sequential: bool,
    /// The runs of failures saved in `regressions.jsonl`. They come first, and are not repeated later.
    pub first: Vec<Turn>,
    pub shard: Shard,
    /// The runs that an interrupted campaign has finished.
    pub done: BTreeSet<Turn>,
}

impl Order {
    /// The runs that remain.
    pub fn turns(&self) -> Box<dyn Iterator<Item = Turn> + Send> {
        let (first, done) = (self.first(), self.done.clone());
        let again: BTreeSet<Turn> = first.iter().copied().collect();
        let others = self.all().filter(move |turn| !again.contains(turn));
        Box::new(first.into_iter().chain(others).filter(move |turn| !done.contains(turn)))
    }

    /// Whether a run, finished or not, belongs to this shard of the campaign.
    pub fn contains(&self, turn: Turn) -> bool {
        turn.workload < self.workloads
            && self.shard.has(turn.number)
            && (self.runs.is_none_or(|runs| turn.number < runs) || self.first.contains(&turn))
    }

    /// The runs of saved failures, without duplicates and without the runs of other shards.
    fn first(&self) -> Vec<Turn> {
        let mut known = BTreeSet::new();
        let own = |turn: &&Turn| self.shard.has(turn.number) && known.insert(**turn);
        self.first.iter().filter(own).copied().collect()
    }

    fn all(&self) -> Box<dyn Iterator<Item = Turn> + Send> {
        let (workloads, numbers) = (self.workloads, self.numbers());
        match self.sequential {
            true => Box::new((0..workloads).flat_map(move |workload| {
                numbers.clone().map(move |number| Turn { workload, number })
            })),
            false => Box::new(numbers.flat_map(move |number| {
                (0..workloads).map(move |workload| Turn { workload, number })
            })),
        }
    }

    /// The number of runs, finished ones included. None if it is unlimited.
    pub fn total(&self) -> Option<u64> {
        let (Shard { index, of }, runs) = (self.shard, self.runs?);
        let each = runs.saturating_sub(index).div_ceil(of);
        let more = self.first().iter().filter(|turn| turn.number >= runs).count();
        Some(each.saturating_mul(self.workloads as u64).saturating_add(more as u64))
    }

    fn numbers(&self) -> impl Iterator<Item = u64> + Clone + Send + use<> {
        let Shard { index, of } = self.shard;
        let step = usize::try_from(of).unwrap_or(usize::MAX);
        (index..self.runs.unwrap_or(u64::MAX)).step_by(step)
    }
}

/// A part of a campaign. Only the seed decides which shard a run belongs to, so that all shards together are
/// the whole campaign.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize,
)]
#[serde(try_from = "String", into = "String")]
pub struct Shard {
    /// From 0.
    index: u64,
    of: u64,
}

impl Shard {
    /// The only shard of a campaign.
    pub const WHOLE: Shard = Shard { index: 0, of: 1 };

    /// One of `of` shards, counted from 0.
    pub fn new(index: u64, of: u64) -> Option<Shard> {
        (index < of).then_some(Shard { index, of })
    }

    /// The number of shards.
    pub fn of(self) -> u64 {
        self.of
    }

    /// The campaign-wide number of the run that this shard executes at `position`, counted from 0.
    pub fn number(self, position: u64) -> u64 {
        self.index + position * self.of
    }

    fn has(self, number: u64) -> bool {
        number % self.of == self.index
    }

    pub fn all(of: u64) -> impl Iterator<Item = Shard> {
        (0..of).map(move |index| Shard { index, of })
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.index + 1, self.of)
    }
}

impl FromStr for Shard {
    type Err = String;

    /// Parses `3/16`, the third of sixteen shards.
    fn from_str(text: &str) -> Result<Shard, String> {
        let parts = text.split_once('/');
        let parts = parts.and_then(|(part, of)| Some((part.parse().ok()?, of.parse().ok()?)));
        match parts {
            Some((part, of)) if (1..=of).contains(&part) => Ok(Shard { index: part - 1, of }),
            _ => Err(format!("expected a shard such as 3/16, found `{text}`")),
        }
    }
}

impl TryFrom<String> for Shard {
    type Error = String;
    fn try_from(text: String) -> Result<Shard, String> {
        text.parse()
    }
}

impl From<Shard> for String {
    fn from(shard: Shard) -> String {
        shard.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::{Order, Shard, Turn};
    use std::collections::BTreeSet;

    fn order(workloads: usize, runs: Option<u64>, shard: &str) -> Order {
        let (shard, first, done) = (shard.parse().unwrap(), Vec::new(), BTreeSet::new());
        Order { workloads, runs, sequential: false, first, shard, done }
    }

    fn turns(order: &Order) -> Vec<(usize, u64)> {
        order.turns().take(100).map(|Turn { workload, number }| (workload, number)).collect()
    }

    #[test]
    fn workloads_take_turns_unless_they_are_sequential() {
        let mut order = order(2, Some(2), "1/1");
        assert_eq!(turns(&order), [(0, 0), (1, 0), (0, 1), (1, 1)]);
        order.sequential = true;
        assert_eq!(turns(&order), [(0, 0), (0, 1), (1, 0), (1, 1)]);
        assert_eq!(order.total(), Some(4));
    }

    #[test]
    fn first_runs_run_once_and_in_one_shard() {
        let first = [(1, 2), (0, 900), (1, 2)];
        let first = first.map(|(workload, number)| Turn { workload, number });
        let order = |shard: &str| Order { first: first.into(), ..order(2, Some(3), shard) };
        let whole = order("1/1");
        let expected = [(1, 2), (0, 900), (0, 0), (1, 0), (0, 1), (1, 1), (0, 2)];
        assert_eq!(turns(&whole), expected);
        assert_eq!(whole.total(), Some(7));
        let parts = ["1/3", "2/3", "3/3"].map(order);
        assert_eq!(parts.iter().map(|part| part.total().unwrap()).sum::<u64>(), 7);
        let mut all: Vec<_> = parts.iter().flat_map(turns).collect();
        all.sort_unstable();
        let mut expected = expected.to_vec();
        expected.sort_unstable();
        assert_eq!(all, expected);
        let done = BTreeSet::from([first[1]]);
        assert_eq!(turns(&Order { done, ..whole })[..2], [(1, 2), (0, 0)]);
    }

    #[test]
    fn each_run_is_in_exactly_one_shard() {
        for (runs, of) in [(0, 1), (1, 3), (7, 3), (9, 3), (10, 16), (16, 16), (33, 16)] {
            let whole = order(3, Some(runs), "1/1");
            let mut parts = Vec::new();
            for part in 1..=of {
                let shard = order(3, Some(runs), &format!("{part}/{of}"));
                assert_eq!(turns(&shard).len() as u64, shard.total().unwrap());
                parts.extend(turns(&shard));
            }
            parts.sort_by_key(|(workload, number)| (*number, *workload));
            assert_eq!(parts, turns(&whole), "{runs} runs in {of} shards");
        }
    }

    #[test]
    fn a_shard_does_not_change_when_there_are_more_runs() {
        let (few, endless) = (order(1, Some(20), "3/4"), order(1, None, "3/4"));
        assert_eq!(turns(&few), turns(&endless)[..5]);
        assert_eq!(endless.total(), None);
    }

    #[test]
    fn finished_runs_are_not_repeated() {
        let mut order = order(2, Some(3), "1/1");
        order.done = [(0, 0), (1, 1)].map(|(workload, number)| Turn { workload, number }).into();
        assert_eq!(turns(&order), [(1, 0), (0, 1), (0, 2), (1, 2)]);
        assert_eq!(order.total(), Some(6));
    }

    #[test]
    fn the_largest_numbers_do_not_overflow() {
        let order = order(1, Some(u64::MAX), "18446744073709551615/18446744073709551615");
        assert_eq!(turns(&order), [(0, u64::MAX - 1)]);
        assert_eq!(order.total(), Some(1));
    }

    #[test]
    fn nonsense_is_no_shard() {
        for text in ["", "3", "0/3", "4/3", "1/0", "a/b", "1/2/3", "-1/3"] {
            assert!(text.parse::<Shard>().is_err(), "{text}");
        }
        assert_eq!("3/16".parse::<Shard>().unwrap().to_string(), "3/16");
    }
}
