//! The tour, a final test: one bare majority after the other must serve, while all other nodes are cut off.
//!
//! Two majorities that follow each other share one node. Only that node has the last write, so it must lead
//! or teach the others, and they must vote and catch up. No node is killed, because a restart would heal
//! what is broken only in its memory.

use super::Nemesis;
use chaos_node::{Nanos, NodeId};
use chaos_plan::faults::{Link, Order, names, partition};
use chaos_property::FaultRecord;

impl Nemesis {
    /// Heals the previous partition, and cuts off all nodes outside `majority`.
    pub(super) fn turn(&mut self, mut majority: Vec<NodeId>, now: Nanos) -> Vec<Order> {
        let mut orders = Vec::new();
        let mut fault = self.faults.len();
        if let Some((last, record)) = self.records.range_mut(fault..).next_back() {
            record.ended = Some(now);
            orders.push(Order::Lift { fault: *last });
            fault = last + 1;
        }
        majority.sort_unstable();
        let mut victims = self.drill.alive.clone();
        victims.retain(|node| !majority.contains(node));
        let mut links = Link::between(&self.nodes);
        links.retain(|link| victims.iter().any(|node| link.touches(*node)));
        orders.extend(links.iter().map(|&Link { from, to }| Order::Cut { fault, from, to }));
        let record = FaultRecord {
            index: fault,
            kind: partition::KIND.name.to_owned(),
            what: format!("leave only a majority: {}", names(&majority)),
            victims,
            sides: vec![majority],
            cut: links.iter().map(|link| (link.from, link.to)).collect(),
            attempted: now,
            applied: Some(now),
            ..FaultRecord::default()
        };
        self.records.insert(fault, record);
        orders
    }
}
