//! The steps of a script that inject and end faults. All times count from the start of the script.

use super::{Nemesis, Script};
use chaos_node::{Nanos, NodeId, Rng};
use chaos_plan::faults::kill::Kill;
use chaos_plan::faults::links::Links;
use chaos_plan::faults::partition::{Partition, Shape};
use chaos_plan::faults::{Fault, Link, NodeSpec, Order, Strike, Struck, View, names};
use chaos_plan::plan::script::Act;
use chaos_plan::plan::{Moment, OPEN_ENDED, PlannedFault};

/// A fault that a later step may end.
#[derive(Debug)]
pub(super) struct Held {
    name: Option<String>,
    victims: Vec<NodeId>,
    kills: bool,
    isolates: bool,
}

impl Script {
    /// Injects or ends the faults that a step names, and returns the orders for the backend.
    pub(super) fn perform(
        &mut self,
        act: &Act,
        nodes: &[NodeId],
        now: Nanos,
        nemesis: &mut Nemesis,
    ) -> Vec<Order> {
        let hits = |held: &Held| held.victims.iter().any(|node| nodes.contains(node));
        match act {
            Act::Reconnect { .. } => self.release(|it| it.isolates && hits(it), now, nemesis),
            Act::Heal => self.release(|it| !it.kills, now, nemesis),
            Act::Start { .. } => self.release(|it| it.kills && hits(it), now, nemesis),
            Act::End { name } => self.release(|it| it.name.as_ref() == Some(name), now, nemesis),
            Act::KeepMajority if self.cluster.up() < self.cluster.majority() => {
                let one = self.rng.pick(&self.cluster.down()).copied();
                self.perform(&Act::Start { nodes: Vec::new() }, one.as_slice(), now, nemesis)
            }
            _ if nemesis.is_cancelled && self.is_generated => Vec::new(),
            _ => {
                let first = nemesis.faults.len();
                let orders = self.inject(act, nodes, now, nemesis);
                self.hold(act, first, nemesis);
                self.expect_commands(first, nemesis);
                self.note_faults(act, first, nemesis);
                orders
            }
        }
    }

    fn inject(
        &mut self,
        act: &Act,
        nodes: &[NodeId],
        now: Nanos,
        nemesis: &mut Nemesis,
    ) -> Vec<Order> {
        let links = |which: &dyn Fn(&Link) -> bool| -> Vec<Link> {
            Link::between(&self.nodes).into_iter().filter(which).collect()
        };
        let mut orders = Vec::new();
        let mut force =
            |fault: Fault, what, victims: &[NodeId], effect: &dyn Fn(&mut Strike<'_>)| {
                let struck = Struck { what, victims: victims.to_vec(), ..Struck::default() };
                orders.extend(nemesis.force(fault, struck, now, effect));
            };
        match act {
            Act::Cut { .. } => {
                for &node in nodes {
                    let (fault, cut) = (Partition::of(Shape::One), links(&|it| it.touches(node)));
                    force(fault.into(), format!("cut off {node}"), &[node], &|it| it.cut(&cut));
                }
            }
            Act::Split { .. } => {
                let cut = links(&|it| nodes.contains(&it.from) != nodes.contains(&it.to));
                let what = format!("split off {}", names(nodes));
                force(Partition::of(Shape::Halves).into(), what, nodes, &|it| it.cut(&cut));
            }
            Act::Kill { .. } => {
                for &node in nodes.iter().filter(|node| self.cluster.is_up(**node)) {
                    let fault = Kill { victims: NodeSpec::Node(node) };
                    force(fault.into(), format!("kill {node}"), &[node], &|it| {
                        _ = it.kill(&[node]);
                    });
                }
            }
            &Act::Links { params } => {
                let (fault, all) = (Links { params, between: None }, Link::between(&self.nodes));
                force(fault.into(), format!("all links: {params}"), &self.nodes, &|it| {
                    it.degrade(&all, params);
                });
            }
            Act::Inject { fault, draw, on, lasts, .. } => {
                let faults = match on {
                    Some(_) => nodes.iter().filter_map(|node| fault.aimed_at(*node)).collect(),
                    None => vec![fault.clone()],
                };
                let (view, lasts) =
                    (View { leader: self.presumed_leader() }, lasts.unwrap_or(OPEN_ENDED));
                let (at, when) = self.points.take_reached().unwrap_or((now, Moment::Anytime));
                for mut fault in faults {
                    if let Fault::Command(command) = &mut fault {
                        // An earlier step's command stays active until a step ends it, and must not block this command.
                        command.overlaps |= !self.is_generated;
                    }
                    let (index, when) = (nemesis.faults.len(), when.clone());
                    nemesis.faults.push(PlannedFault { at, when, lasts, fault, draw: *draw });
                    nemesis.strike(index, now, &view, &mut orders);
                    nemesis.records.entry(index).and_modify(|record| record.attempted = at);
                }
            }
            _ => {}
        }
        orders
    }

    /// Remembers the faults that a step has injected (those from index `first` on), so that later steps can end them.
    fn hold(&mut self, act: &Act, first: usize, nemesis: &Nemesis) {
        for (&index, record) in nemesis.records.range(first..) {
            let fault = &nemesis.faults[index].fault;
            if let Act::Inject { on: None, name: Some(name), .. } = act {
                self.names.insert(name.clone(), record.victims.clone());
            }
            let held = Held {
                name: act.name().map(str::to_owned),
                victims: record.victims.clone(),
                kills: fault.kills(),
                isolates: matches!(fault, Fault::Partition(it) if it.shape == Shape::One),
            };
            self.held.insert(index, held);
        }
    }

    fn release(
        &mut self,
        which: impl Fn(&Held) -> bool,
        now: Nanos,
        nemesis: &mut Nemesis,
    ) -> Vec<Order> {
        let mut orders = Vec::new();
        for (fault, _) in self.held.extract_if(.., |_, held| which(held)) {
            nemesis.end(fault, now, &mut orders);
        }
        orders
    }
}

impl Nemesis {
    /// Injects a fault whose exact effect the script has chosen, even at nodes whose role excludes that kind of fault.
    fn force(
        &mut self,
        fault: Fault,
        struck: Struck,
        now: Nanos,
        effect: &dyn Fn(&mut Strike<'_>),
    ) -> Vec<Order> {
        let (index, mut orders) = (self.faults.len(), Vec::new());
        let draw = index as u64;
        self.faults.push(PlannedFault {
            at: now,
            when: Moment::Anytime,
            lasts: OPEN_ENDED,
            fault,
            draw,
        });
        if self.skips(index, now) {
            return orders;
        }
        effect(&mut Strike {
            nodes: &self.nodes,
            leader: None,
            reporter: None,
            rng: Rng::new(draw),
            limits: self.limits,
            fault: index,
            done: &mut self.done,
            orders: &mut orders,
        });
        self.record(index, now, struck);
        orders
    }
}
