//! The names and addresses of a cluster's nodes.

use super::dns::{NameServer, PORT, Zone};
use super::{Nodes, Service};
use crate::cluster::context::Context;
use crate::sockets::has_udp_port;
use chaos_node::NodeId;
use chaos_plan::faults::dns::DnsFailure;
use chaos_plan::plan::ClusterSpec;
use std::io;
use std::path::PathBuf;

/// For how many seconds a resolver may keep an address that Docker's name server gave it.
const DOCKER_TTL: u32 = 600;

impl Nodes {
    /// Gives containers their default routes and name servers.
    pub fn connect_containers(&mut self, context: &Context) -> io::Result<()> {
        for id in context.site.spec.node_ids() {
            if context.launcher.is_container(id) {
                context.site.arena.add_default_route(id)?;
            }
            if context.launcher.asks_name_server(id) {
                self.start_name_server(context, id, None)?;
            }
        }
        Ok(())
    }

    pub fn break_dns(
        &mut self,
        context: &Context,
        fault: usize,
        id: NodeId,
        failure: DnsFailure,
    ) -> io::Result<()> {
        self.name_server(context, id)?.map_or(Ok(()), |server| server.inject(fault, failure))
    }

    /// Keeps all other nodes from resolving the names of the victim.
    pub fn remove_names(
        &mut self,
        context: &Context,
        fault: usize,
        victim: NodeId,
    ) -> io::Result<()> {
        for id in context.site.spec.node_ids().filter(|id| *id != victim) {
            self.name_server(context, id)?.map_or(Ok(()), |server| server.remove(fault, victim))?;
        }
        Ok(())
    }

    /// The name server of a node, started on first use. `None` if the node uses no names, or runs its own server.
    fn name_server(&mut self, context: &Context, id: NodeId) -> io::Result<Option<&NameServer>> {
        let hosts = context.site.arena.hosts(id).filter(|_| !context.launcher.is_container(id));
        if hosts.is_some() && self[id].name_server.is_none() && !self[id].serves_dns {
            match self.start_name_server(context, id, hosts) {
                Err(error) if error.kind() == io::ErrorKind::AddrInUse => {}
                started => started?,
            }
        }
        Ok(self[id].name_server.as_ref())
    }

    pub fn repair_dns(&self, fault: usize) -> io::Result<()> {
        self.iter().flat_map(|node| &node.name_server).try_for_each(|server| server.lift(fault))
    }

    /// Finds the nodes that run a name server of their own.
    pub fn find_name_servers(&mut self) {
        for node in self.iter_mut() {
            node.serves_dns = node.leaders().first().is_some_and(|pid| has_udp_port(*pid, PORT));
        }
    }

    /// Replaces a stopped container with a new container. Returns a description of what has changed.
    pub fn recreate(&mut self, context: &Context, id: NodeId) -> io::Result<String> {
        let server = context.site.spec.target.server();
        let mut steps = server
            .into_iter()
            .flat_map(|it| &it.setup)
            .filter_map(|it| it.details()?.node.as_ref());
        // Keep the writable layer if the user's `setup` wrote to it, since those files are part of the deployment.
        let keeps_layer = steps.any(|name| server.and_then(|it| it.node_named(name)) == Some(id));
        self[id].layer += u32::from(!keeps_layer);
        self.update_names(context);
        let layer = if keeps_layer { "the files of `setup`" } else { "a fresh writable layer" };
        if !context.launcher.may_renumber(id) {
            return Ok(format!("{id} returned with its address and {layer}"));
        }
        let address = context.site.arena.renumber(id)?;
        self.iter().flat_map(|node| &node.name_server).for_each(|it| it.renumber(id, address));
        Ok(format!("{id} returned with another address and {layer}"))
    }

    /// Updates the names in all name servers after a container has been replaced.
    pub fn update_names(&self, context: &Context) {
        for node in self.iter() {
            if let Some(server) = &node.name_server {
                server.set_names(self.names(context, node.id));
            }
        }
    }

    /// The names that a node resolves, with the present version and id of each container.
    fn names(&self, context: &Context, id: NodeId) -> Vec<(String, NodeId)> {
        let is_upgraded = |node| self[node].service.as_ref().is_some_and(Service::is_upgraded);
        let mut names = Vec::new();
        // Once either of two containers is upgraded, the new Compose file decides by which names they know each other.
        for starts_upgraded in [false, true] {
            let spec = ClusterSpec { starts_upgraded, ..context.site.spec.clone() };
            let applies = |other| (is_upgraded(id) || is_upgraded(other)) == starts_upgraded;
            let all = context.launcher.names(&spec, id).into_iter();
            names.extend(all.filter(|(_, other)| applies(*other)));
        }
        for node in self.iter().filter(|node| node.layer > 0) {
            let ids = [0, node.layer].map(|layer| context.launcher.container_id(node.id, layer));
            if let [Some(first), Some(present)] = ids {
                for (name, _) in &mut names {
                    *name = name.replace(&first, &present);
                }
            }
        }
        names
    }

    fn start_name_server(
        &mut self,
        context: &Context,
        id: NodeId,
        hosts: Option<PathBuf>,
    ) -> io::Result<()> {
        let (spec, arena) = (&context.site.spec, &context.site.arena);
        let addresses = spec.node_ids().map(|node| arena.present_address(node)).collect();
        let ttl = if hosts.is_some() { 0 } else { DOCKER_TTL };
        let mut zone = Zone::new(id, self.names(context, id), addresses, ttl);
        let ephemeral =
            self.iter().filter(|it| context.launcher.container_id(it.id, it.layer).is_some());
        zone.ephemeral = ephemeral.map(|it| (it.id, it.stopped.clone())).collect();
        self[id].name_server = Some(NameServer::start(arena, id, zone, hosts)?);
        Ok(())
    }
}
