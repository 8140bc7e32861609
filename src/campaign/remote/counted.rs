//! The runs of one shard that the campaign has counted. They arrive almost in order, so this stays small.

use crate::campaign::config::order::{Order, Turn};
use std::collections::BTreeSet;

pub(super) struct Counted {
    order: Order,
    /// By workload, how many of the shard's first numbers have all arrived.
    complete: Vec<u64>,
    /// The later ones, each as its workload and its position in the shard.
    ahead: BTreeSet<(usize, u64)>,
}

impl Counted {
    pub(super) fn new(order: Order) -> Counted {
        Counted { complete: vec![0; order.workloads], ahead: BTreeSet::new(), order }
    }

    /// False if the run was counted before, or does not belong to this shard.
    pub(super) fn insert(&mut self, turn: Turn) -> bool {
        if !self.order.contains(turn) || self.contains(turn) {
            return false;
        }
        self.ahead.insert((turn.workload, self.position(turn)));
        while self.ahead.remove(&(turn.workload, self.complete[turn.workload])) {
            self.complete[turn.workload] += 1;
        }
        true
    }

    fn position(&self, turn: Turn) -> u64 {
        turn.number / self.order.shard.of()
    }

    fn contains(&self, turn: Turn) -> bool {
        let position = self.position(turn);
        position < self.complete[turn.workload] || self.ahead.contains(&(turn.workload, position))
    }

    pub(super) fn len(&self) -> u64 {
        self.complete.iter().sum::<u64>() + self.ahead.len() as u64
    }

    /// The first run of a workload that has not arrived. A spent budget excuses all but saved failures.
    pub(super) fn first_missing(&self, workload: usize, is_spent: bool) -> Option<Turn> {
        let next = self.order.shard.number(self.complete[workload]);
        let next = if is_spent { None } else { Some(Turn { workload, number: next }) };
        let mut due = self.order.first.iter().copied().chain(next);
        due.find(|turn| {
            turn.workload == workload && self.order.contains(*turn) && !self.contains(*turn)
        })
    }
}
