//! A strike: what a fault sees of the cluster, and the orders that it gives.

use super::clock::Skew;
use super::command::Stage;
use super::disk::DiskTrouble;
use super::dns::DnsFailure;
use super::held::{Done, held, hold};
use super::http;
use super::reset::ResetStage;
use super::terminate::Stop;
use super::victims::names;
use super::{Between, NodeSpec};
use chaos_network::{LinkParams, Ppm};
use chaos_node::{Nanos, NodeId, Rng};
use chaos_property::{FaultDetail, Skipped};

/// The state of the cluster when the nemesis acts.
#[derive(Clone, Debug, Default)]
pub struct View {
    /// The node that last said that it leads, if it still runs.
    pub leader: Option<NodeId>,
}

/// An order to a world. `fault` is the fault's place in the plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Order {
    /// Hold the next thread that reaches the I/O point of this fault, and report that.
    Arm {
        fault: usize,
    },
    Kill(NodeId),
    /// Kill a node, and lose what it has not synced. Only if the world's [`Limits`] allow
    /// [`Trouble::PowerCut`].
    CutPower {
        fault: usize,
        node: NodeId,
    },
    /// Ask a node to exit, and kill it after its grace period. The world reports once when it is down.
    Terminate {
        fault: usize,
        node: NodeId,
        stop: Stop,
    },
    /// Run a command of the fault. The world reports once when that is over.
    Run {
        fault: usize,
        node: NodeId,
        stage: Stage,
    },
    /// Delete the files of a killed node.
    Wipe(NodeId),
    /// A killed node starts with its other version from now on: the new one, or after that the old one.
    Upgrade(NodeId),
    /// A node that is being shut down starts as a new container.
    Recreate {
        fault: usize,
        node: NodeId,
    },
    /// Start a killed node on its disk.
    Start(NodeId),
    Pause(NodeId),
    Resume(NodeId),
    /// Drop all messages from one node to another.
    Cut {
        fault: usize,
        from: NodeId,
        to: NodeId,
    },
    /// Add this to what a link does anyway.
    Degrade {
        fault: usize,
        from: NodeId,
        to: NodeId,
        params: LinkParams,
    },
    /// Reset connections at this share of the segments of a link.
    Reset {
        fault: usize,
        from: NodeId,
        to: NodeId,
        share: Ppm,
    },
    /// Change the TCP streams of a link. None stands for the clients.
    Tamper {
        fault: usize,
        from: Option<NodeId>,
        to: Option<NodeId>,
        tampering: Tampering,
    },
    /// Set the date of all machines ahead for good.
    AdvanceDate {
        fault: usize,
        by: Nanos,
    },
    /// Report for this node when so much time has passed.
    Idle {
        fault: usize,
        node: NodeId,
        time: Nanos,
    },
    /// Make something go wrong inside a node's machine. Only if the world's [`Limits`] allow it.
    Trouble {
        fault: usize,
        node: NodeId,
        trouble: Trouble,
    },
    /// Take back all cuts, degradations and troubles of the fault.
    Lift {
        fault: usize,
    },
}

/// Something wrong inside a machine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trouble {
    Clock(Skew),
    Disk(DiskTrouble),
    /// Every step of the node takes this long.
    Slow(Nanos),
    /// The machine loses its power, with all that is not on its disk.
    PowerCut,
    /// Its connections are reset at this share of segments.
    Reset(Ppm),
    Dns(DnsFailure),
    /// Other nodes cannot resolve its names.
    NoName,
    /// The rest have orders of their own.
    Terminate,
    Command,
    Split,
    Http,
    /// Hours pass.
    Time,
}

/// What happens to a share of the segments or requests of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tampering {
    Split(Ppm),
    Http(http::Failure, Ppm),
    Reset(ResetStage, Ppm),
}

/// Says why a world cannot cause a trouble, if so.
pub type Limits = fn(Trouble) -> Option<&'static str>;

/// The limits of a world that can cause all troubles.
pub fn no_limits(_: Trouble) -> Option<&'static str> {
    None
}

/// A directed link between two nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Link {
    pub from: NodeId,
    pub to: NodeId,
}

impl Link {
    /// All links between these nodes, in both directions.
    pub fn between(nodes: &[NodeId]) -> Vec<Link> {
        let links = nodes.iter().flat_map(|&from| nodes.iter().map(move |&to| Link { from, to }));
        links.filter(|link| link.from != link.to).collect()
    }

    pub fn touches(&self, node: NodeId) -> bool {
        self.from == node || self.to == node
    }
}

/// A strike: the cluster as the fault sees it, and what the fault can do to it.
pub struct Strike<'a> {
    pub nodes: &'a [NodeId],
    pub leader: Option<NodeId>,
    /// The node that reported the event for which the fault waited.
    pub reporter: Option<NodeId>,
    pub rng: Rng,
    pub limits: Limits,
    /// Its place in the plan.
    pub fault: usize,
    pub done: &'a mut Done,
    pub orders: &'a mut Vec<Order>,
}

/// What a strike did.
#[derive(Default)]
pub struct Struck {
    /// In a few words: `kill n1 n4`.
    pub what: String,
    /// Empty if there was no node to strike.
    pub victims: Vec<NodeId>,
    /// For partitions, the nodes that stay together.
    pub sides: Vec<Vec<NodeId>>,
    pub detail: FaultDetail,
}

impl Struck {
    pub(super) fn nodes(what: &str, victims: Vec<NodeId>) -> Struck {
        let what = format!("{what} {}", names(&victims)).trim_end().to_owned();
        Struck { what, victims, ..Struck::default() }
    }

    /// A fault that was not injected, for this reason.
    pub fn skipped(what: &str, reason: &str) -> Struck {
        let mut struck = Struck { what: format!("{what}: {reason}"), ..Struck::default() };
        struck.detail.skipped = Some(Skipped::Refused);
        struck
    }

    /// A fault that the mode of the run lacks, for this reason.
    pub fn unsupported(what: &str, reason: &str) -> Struck {
        let mut struck = Struck::skipped(what, reason);
        struck.detail.skipped = Some(Skipped::Unsupported);
        struck
    }
}

impl Strike<'_> {
    /// The nodes that a rule means now. After an event, `one` means the node that reported it.
    pub(super) fn choose(&mut self, victims: NodeSpec) -> Vec<NodeId> {
        match self.reporter {
            Some(reporter) if victims == NodeSpec::One => vec![reporter],
            _ => victims.choose(self.nodes, self.leader, &mut self.rng),
        }
    }

    /// Does what returns its victims, unless the world cannot.
    pub(super) fn if_supported(
        &mut self,
        trouble: Trouble,
        what: &str,
        inject: impl FnOnce(&mut Self) -> Vec<NodeId>,
    ) -> Struck {
        match (self.limits)(trouble) {
            Some(reason) => Struck::unsupported(what, reason),
            None => Struck::nodes(what, inject(self)),
        }
    }

    /// Does something to the links that a fault is aimed at, unless the world cannot.
    pub(super) fn on_links(
        &mut self,
        trouble: Trouble,
        what: &str,
        between: &Between,
        inject: impl FnOnce(&mut Self, &[Link]),
    ) -> Struck {
        let links = between.links(self.nodes);
        let struck = between.record(what, &links);
        if let Some(reason) = (self.limits)(trouble) {
            return Struck::unsupported(&struck.what, reason);
        }
        inject(self, &links);
        struck
    }

    /// Changes the TCP streams of a link until the fault ends.
    pub(super) fn tamper(
        &mut self,
        from: Option<NodeId>,
        to: Option<NodeId>,
        tampering: Tampering,
    ) {
        let fault = self.lifted();
        self.orders.push(Order::Tamper { fault, from, to, tampering });
    }

    /// Resets connections on links until the fault ends.
    pub(super) fn reset(&mut self, links: &[Link], share: Ppm) {
        let fault = self.lifted();
        self.orders.extend(links.iter().map(|&Link { from, to }| Order::Reset {
            fault,
            from,
            to,
            share,
        }));
    }

    /// Makes the fault last for this time, even beyond the time of the faults.
    pub(super) fn idle(&mut self, time: Nanos) {
        self.done.idling.insert(self.fault);
        self.orders.push(Order::Idle { fault: self.fault, node: self.nodes[0], time });
    }

    /// Kills nodes until the fault ends. Returns those that were up.
    pub fn kill(&mut self, nodes: &[NodeId]) -> Vec<NodeId> {
        let killed = self.done.kill(nodes, self.fault);
        self.orders.extend(killed.iter().copied().map(Order::Kill));
        killed
    }

    /// Shuts nodes down until the fault ends. Returns those that were up.
    pub(super) fn terminate(&mut self, nodes: &[NodeId], stop: Stop) -> Vec<NodeId> {
        let (fault, up) = (self.fault, hold(&mut self.done.killers, nodes, self.fault));
        self.done.stopping.extend(up.iter().map(|node| (*node, fault)));
        self.orders.extend(up.iter().map(|&node| Order::Terminate { fault, node, stop }));
        up
    }

    /// Kills nodes until the fault ends, and changes those that were up. Returns them.
    pub(super) fn replace(&mut self, nodes: &[NodeId], change: fn(NodeId) -> Order) -> Vec<NodeId> {
        let killed = self.kill(nodes);
        self.orders.extend(killed.iter().copied().map(change));
        killed
    }

    /// Changes the version of the next node, unless one is down. Returns it.
    pub(super) fn upgrade(&mut self, stop: Option<Stop>) -> Vec<NodeId> {
        let Done { upgraded, upgrade_order, .. } = &*self.done;
        let is_left = |node: &NodeId| self.nodes.contains(node) && !upgraded.contains(node);
        let mut eligible = self.nodes.to_vec();
        eligible.retain(|node| {
            !upgrade_order.iter().any(|(earlier, later)| later == node && is_left(earlier))
        });
        let next = self.next_in_turn(eligible, |done| &mut done.upgraded);
        let stopped = match stop.filter(|_| (self.limits)(Trouble::Terminate).is_none()) {
            Some(stop) => self.terminate(&next, stop),
            None => self.kill(&next),
        };
        self.orders.extend(stopped.iter().copied().map(Order::Upgrade));
        stopped
    }

    /// The next node of a rolling restart, unless one is down. After the last, another round begins.
    pub(super) fn next_to_restart(&mut self) -> Vec<NodeId> {
        if self.nodes.iter().all(|node| self.done.restarted.contains(node)) {
            self.done.restarted.clear();
        }
        self.next_in_turn(self.nodes.to_vec(), |done| &mut done.restarted)
    }

    fn next_in_turn(
        &mut self,
        eligible: Vec<NodeId>,
        had_turn: fn(&mut Done) -> &mut Vec<NodeId>,
    ) -> Vec<NodeId> {
        let is_whole = !self.nodes.iter().any(|node| held(&self.done.killers, *node));
        let (mut left, had_turn) = (eligible, had_turn(self.done));
        left.retain(|node| is_whole && !had_turn.contains(node));
        let next = NodeSpec::One.choose(&left, None, &mut self.rng);
        had_turn.extend(&next);
        next
    }

    /// Cuts the power of nodes until the fault ends.
    pub(super) fn cut_power(&mut self, victims: NodeSpec) -> Struck {
        self.if_supported(Trouble::PowerCut, "power cut", |strike| {
            let (fault, nodes) = (strike.fault, strike.choose(victims));
            let struck = strike.done.kill(&nodes, fault);
            strike.orders.extend(struck.iter().map(|&node| Order::CutPower { fault, node }));
            struck
        })
    }

    /// Pauses nodes until the fault ends. Returns those that were running.
    pub(super) fn pause(&mut self, nodes: &[NodeId]) -> Vec<NodeId> {
        let mut up = nodes.to_vec();
        up.retain(|node| !held(&self.done.killers, *node));
        let paused = hold(&mut self.done.pausers, &up, self.fault);
        self.orders.extend(paused.iter().copied().map(Order::Pause));
        paused
    }

    /// Cuts links until the fault ends.
    pub fn cut(&mut self, links: &[Link]) {
        let fault = self.lifted();
        self.orders.extend(links.iter().map(|&Link { from, to }| Order::Cut { fault, from, to }));
    }

    /// Makes links worse until the fault ends.
    pub fn degrade(&mut self, links: &[Link], params: LinkParams) {
        let fault = self.lifted();
        let degrade = |&Link { from, to }: &Link| Order::Degrade { fault, from, to, params };
        self.orders.extend(links.iter().map(degrade));
    }

    /// Makes something go wrong inside the machines of nodes until the fault ends.
    pub(super) fn trouble(&mut self, victims: NodeSpec, trouble: Trouble, what: &str) -> Struck {
        self.if_supported(trouble, what, |strike| {
            let (fault, nodes) = (strike.lifted(), strike.choose(victims));
            strike.orders.extend(nodes.iter().map(|&node| Order::Trouble { fault, node, trouble }));
            nodes
        })
    }

    /// The fault's place in the plan, which will be lifted at its end.
    fn lifted(&mut self) -> usize {
        self.done.lifted.insert(self.fault);
        self.fault
    }
}
