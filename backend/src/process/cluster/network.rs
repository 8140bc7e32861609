//! The names and addresses of a cluster's nodes.

use super::dns::{NameServer, Zone};
use super::state::Cluster;
use chaos::faults::dns::DnsFailure;
use chaos_node::NodeId;
use std::io;
use std::path::PathBuf;

/// For how many seconds a resolver may keep an address that Docker's name server gave it.
const DOCKER_TTL: u32 = 600;

impl Cluster {
    /// Gives containers their default routes and name servers.
    pub(super) fn connect_containers(&mut self) -> io::Result<()> {
        for id in self.site.spec.node_ids() {
            if self.launcher.is_container(id) {
                self.site.arena.add_default_route(id)?;
            }
            if self.launcher.asks_name_server(id) {
                self.start_name_server(id, None)?;
            }
        }
        Ok(())
    }

    /// It has no effect on a node that knows no names, or that has a name server of its own.
    pub(super) fn break_dns(
        &mut self,
        fault: usize,
        id: NodeId,
        failure: DnsFailure,
    ) -> io::Result<()> {
        let hosts = self.site.arena.hosts(id).filter(|_| !self.launcher.is_container(id));
        if hosts.is_some() && self.node(id).name_server.is_none() && !self.node(id).serves_dns {
            match self.start_name_server(id, hosts) {
                Err(error) if error.kind() == io::ErrorKind::AddrInUse => {}
                started => started?,
            }
        }
        self.node(id).name_server.iter().try_for_each(|server| server.inject(fault, failure))
    }

    /// Makes a new container of one that is down. Returns what has changed.
    pub(super) fn recreate(&mut self, id: NodeId) -> io::Result<String> {
        let server = self.site.spec.target.server.as_ref();
        let mut steps = server
            .into_iter()
            .flat_map(|it| &it.setup)
            .filter_map(|it| it.details()?.node.as_ref());
        // What the user's setup has written stands for a part of the deployment.
        let keeps_layer = steps.any(|name| server.and_then(|it| it.node_named(name)) == Some(id));
        self.node(id).layer += u32::from(!keeps_layer);
        let layer = if keeps_layer { "the files of `setup`" } else { "a fresh writable layer" };
        if !self.launcher.may_renumber(id) {
            return Ok(format!("{id} returned with its address and {layer}"));
        }
        let address = self.site.arena.renumber(id)?;
        self.nodes
            .iter()
            .flat_map(|node| &node.name_server)
            .for_each(|it| it.renumber(id, address));
        Ok(format!("{id} returned with another address and {layer}"))
    }

    fn start_name_server(&mut self, id: NodeId, hosts: Option<PathBuf>) -> io::Result<()> {
        let (spec, arena) = (&self.site.spec, &self.site.arena);
        let addresses = spec.node_ids().map(|node| arena.present_address(node)).collect();
        let ttl = if hosts.is_some() { 0 } else { DOCKER_TTL };
        let zone = Zone::new(id, self.launcher.names(spec, id), addresses, ttl);
        self.node(id).name_server = Some(NameServer::start(arena, id, zone, hosts)?);
        Ok(())
    }
}
