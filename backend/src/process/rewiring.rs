//! Changes of a cluster's network during one run: the default routes of containers, and their new addresses. The next
//! run uses the same namespaces, so all is undone at the end.

use super::addresses::{Fixed, of_endpoint, of_node};
use super::rtnl::{Change, Route, Rtnl};
use super::wire::replace_address;
use chaos::network::Endpoint;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::Ipv4Addr;

/// Opens a connection to the kernel in the network of a node.
pub(super) type Open<'a> = &'a dyn Fn(Endpoint) -> io::Result<Rtnl<'static>>;

#[derive(Debug)]
pub(super) struct Rewiring {
    slot: u8,
    nodes: u16,
    fixed: Fixed,
    /// The nodes with a default route.
    routed: BTreeSet<Endpoint>,
    /// The present addresses of nodes that have moved.
    moved: BTreeMap<Endpoint, Ipv4Addr>,
    /// Their earlier ones. Without ARP, nothing would tell a peer that nobody has them.
    unreachable: BTreeSet<Ipv4Addr>,
}

impl Rewiring {
    pub(super) fn new(slot: u8, nodes: u16, fixed: Fixed) -> Rewiring {
        let (routed, moved, unreachable) = Default::default();
        Rewiring { slot, nodes, fixed, routed, moved, unreachable }
    }

    pub(super) fn address(&self, node: Endpoint) -> Ipv4Addr {
        self.moved.get(&node).copied().unwrap_or_else(|| self.first_address(node))
    }

    /// The switch drops all that takes this route.
    pub(super) fn add_default_route(&mut self, node: Endpoint, open: Open<'_>) -> io::Result<()> {
        let mut rtnl = open(node)?;
        rtnl.route(Change::Add, self.default_route());
        rtnl.commit().map(|()| _ = self.routed.insert(node))
    }

    /// Gives a node its next address, and returns that.
    pub(super) fn renumber(&mut self, node: Endpoint, open: Open<'_>) -> io::Result<Ipv4Addr> {
        let old = self.address(node);
        let mut later = of_node(self.slot, node, self.nodes).cycle().skip_while(|it| *it != old);
        let new = later.nth(1).expect("they repeat");
        self.assign(node, new, open)?;
        if self.unreachable.remove(&new) {
            self.everywhere(Change::Delete, new, open)?;
        }
        self.unreachable.insert(old);
        self.everywhere(Change::Add, old, open).map(|()| new)
    }

    pub(super) fn undo(&mut self, open: Open<'_>) -> io::Result<()> {
        for node in self.moved.keys().copied().collect::<Vec<_>>() {
            self.assign(node, self.first_address(node), open)?;
        }
        self.unreachable.iter().try_for_each(|it| self.everywhere(Change::Delete, *it, open))?;
        self.routed.iter().try_for_each(|node| {
            let mut rtnl = open(*node)?;
            rtnl.route(Change::Delete, self.default_route());
            rtnl.commit()
        })
    }

    fn assign(&mut self, node: Endpoint, address: Ipv4Addr, open: Open<'_>) -> io::Result<()> {
        let mut rtnl = open(node)?;
        replace_address(&mut rtnl, node, [self.address(node), address], &self.fixed);
        if self.routed.contains(&node) {
            rtnl.route(Change::Add, self.default_route());
        }
        rtnl.commit().map(|()| _ = self.moved.insert(node, address))
    }

    fn everywhere(&self, change: Change, unreachable: Ipv4Addr, open: Open<'_>) -> io::Result<()> {
        (0..self.nodes).map(Endpoint).try_for_each(|node| {
            let mut rtnl = open(node)?;
            rtnl.route(change, Route::Unreachable(unreachable));
            rtnl.commit()
        })
    }

    /// As under Docker, clients come from the gateway.
    fn default_route(&self) -> Route {
        Route::Default { gateway: self.first_address(Endpoint(self.nodes)) }
    }

    fn first_address(&self, end: Endpoint) -> Ipv4Addr {
        of_endpoint(self.slot, end, self.nodes)
    }
}
