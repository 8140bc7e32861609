//! Changes of a cluster's network during one run: the default routes of containers, and their IP and MAC addresses.
//! The next run uses the same namespaces, so all is undone at the end.

use crate::wire::{own_device, replace_address};
use chaos_backend_switch::addresses::{Fixed, of_endpoint, of_node};
use chaos_backend_switch::devices::NODE_MAC;
use chaos_backend_switch::rtnl::{Change, Route, Rtnl};
use chaos_network::Endpoint;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::Ipv4Addr;

/// Opens a connection to the kernel in the network of a node, or of the clients.
pub(crate) type Open<'a> = &'a dyn Fn(Endpoint) -> io::Result<Rtnl<'static>>;

#[derive(Debug)]
pub(crate) struct Rewiring {
    slot: u8,
    nodes: u16,
    fixed: Fixed,
    /// The nodes with a default route.
    routed: BTreeSet<Endpoint>,
    /// The present addresses of nodes that have moved.
    moved: BTreeMap<Endpoint, Ipv4Addr>,
    /// Their earlier ones. Without ARP, nothing would tell a peer that nobody has them.
    unreachable: BTreeSet<Ipv4Addr>,
    /// The nodes with a MAC address of their own.
    macs: BTreeMap<Endpoint, [u8; 6]>,
}

impl Rewiring {
    pub(crate) fn new(slot: u8, nodes: u16, fixed: Fixed) -> Rewiring {
        let (routed, moved, unreachable, macs) = Default::default();
        Rewiring { slot, nodes, fixed, routed, moved, unreachable, macs }
    }

    pub(crate) fn address(&self, node: Endpoint) -> Ipv4Addr {
        self.moved.get(&node).copied().unwrap_or_else(|| self.first_address(node))
    }

    /// The switch drops all that takes this route.
    pub(crate) fn add_default_route(&mut self, node: Endpoint, open: Open<'_>) -> io::Result<()> {
        let mut rtnl = open(node)?;
        rtnl.route(Change::Add, self.default_route());
        rtnl.commit().map(|()| _ = self.routed.insert(node))
    }

    /// Gives a node its next address, and returns that. [`Rewiring::set_mac`] must follow.
    pub(crate) fn renumber(&mut self, node: Endpoint, open: Open<'_>) -> io::Result<Ipv4Addr> {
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

    /// There is no ARP, so this also writes the tables of all endpoints.
    pub(crate) fn set_mac(
        &mut self,
        node: Endpoint,
        mac: [u8; 6],
        open: Open<'_>,
    ) -> io::Result<()> {
        self.macs.insert(node, mac);
        for end in self.ends() {
            let (mut rtnl, device) = (open(end)?, own_device(self.slot, end, self.nodes));
            if end == node {
                rtnl.mac(device, mac);
            }
            for peer in self.ends().filter(|peer| (end == node) != (*peer == node)) {
                let fixed =
                    self.fixed.iter().filter(|it| Endpoint::of(it.0) == peer).map(|it| it.1);
                for address in fixed.chain([self.address(peer)]) {
                    rtnl.neighbour(device, address, *self.macs.get(&peer).unwrap_or(&NODE_MAC));
                }
            }
            rtnl.commit()?;
        }
        Ok(())
    }

    fn ends(&self) -> impl Iterator<Item = Endpoint> + use<> {
        (0..=self.nodes).map(Endpoint)
    }

    pub(crate) fn undo(&mut self, open: Open<'_>) -> io::Result<()> {
        if !self.macs.is_empty() {
            for end in self.ends() {
                let mut rtnl = open(end)?;
                rtnl.mac(own_device(self.slot, end, self.nodes), NODE_MAC);
                rtnl.commit()?;
            }
        }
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
