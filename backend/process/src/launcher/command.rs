//! The user's server: commands, perhaps in roles, with fixed ports and host names.

use super::contract::{Group, Launcher, Probing, Site, Software, Start, Symptoms};
use super::system::Installed;
use crate::NodeCommand;
use chaos_node::{Nanos, NodeId};
use chaos_plan::plan::ClusterSpec;
use chaos_plan::plan::http::HttpRules;
use chaos_plan::plan::members::FirstBoot;
use chaos_plan::plan::server::{ClientRules, ServerPlan};
use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;

/// Addresses in a message.
const SHOWN: usize = 4;

pub(super) struct Commands {
    /// It has the shell commands and the client.
    pub(super) system: Installed,
    pub(super) server: ServerPlan,
}

impl Commands {
    /// A role needs those after it.
    fn roles(&self, spec: &ClusterSpec) -> Vec<Group> {
        if self.server.roles.is_empty() {
            return self.system.groups(spec);
        }
        let (nodes, role): (Vec<NodeId>, _) =
            (spec.node_ids().collect(), |node| self.server.role_of(node));
        let group = |nodes: &[NodeId]| Group {
            nodes: nodes.to_vec(),
            announces: role(nodes[0]).is_some_and(|role| role.ready.is_some()),
            is_joined: false,
        };
        nodes.chunk_by(|one, next| role(*one) == role(*next)).rev().map(group).collect()
    }
}

impl Launcher for Commands {
    fn software(&self) -> &dyn Software {
        &self.system
    }

    fn prepare(&self, site: &mut Site) -> io::Result<()> {
        for place in &mut site.places {
            place.first_port = self.server.port_of(place.node).unwrap_or(place.first_port);
        }
        let names = |node| self.server.host_names(node).map(move |name| (node, name));
        site.arena.name_nodes(&site.spec.node_ids().flat_map(names).collect::<Vec<_>>())
    }

    fn groups(&self, spec: &ClusterSpec) -> Vec<Group> {
        let mut groups = self.roles(spec);
        if self.server.first_boot.is_some()
            && let Some(Group { nodes, announces, .. }) = groups.pop()
        {
            let alone = |node: &NodeId| Group {
                nodes: vec![*node],
                announces,
                is_joined: nodes.last() != Some(node),
            };
            groups.extend(nodes.iter().map(alone));
        }
        groups
    }

    fn launch(&self, site: &Site, start: Start) -> io::Result<(Vec<NodeCommand>, Nanos)> {
        let (mut commands, delay) = self.system.launch(site, start)?;
        if let Some(FirstBoot { bootstrap, join }) = &self.server.first_boot
            && let Some(script) = commands[0].args.last_mut()
        {
            let arguments = match (start.is_first_boot, start.node, start.number) {
                (false, ..) => "",
                (true, NodeId(1), 1) => bootstrap,
                (true, ..) => join,
            };
            let quoted = arguments.trim().replace('"', "\\\"");
            *script = format!(
                "CHAOS_FIRST_BOOT=\"{quoted}\" || exit; export CHAOS_FIRST_BOOT; {}",
                script.display()
            )
            .into();
        }
        Ok((commands, delay))
    }

    fn probing(&self) -> Probing {
        let rules = self.server.http();
        Probing {
            creates_keys: rules.is_some_and(HttpRules::creates_objects),
            hint: rules
                .filter(|it| !it.http.is_empty())
                .map_or("", |_| " A wrong path looks like a missing key"),
            adapts_timeouts: true,
            ..self.system.probing()
        }
    }

    fn not_ready(&self, symptoms: &Symptoms<'_>) -> String {
        let said = self.system.not_ready(symptoms);
        match listed(symptoms).filter(|_| self.server.client != ClientRules::Maelstrom) {
            Some(addresses) => format!(
                "{said}; it listens on {addresses}, but no line matched `ready`: fix the pattern, flush the line, or \
                 remove the key"
            ),
            None => said,
        }
    }

    fn not_serving(&self, why: &str, symptoms: &Symptoms<'_>) -> Option<String> {
        Some(
            self.system.not_serving(why, symptoms)?
                + &wrong_address(symptoms, &self.server).unwrap_or_default(),
        )
    }
}

/// Says where the server listens, if clients cannot reach that.
fn wrong_address(symptoms: &Symptoms<'_>, server: &ServerPlan) -> Option<String> {
    if let Some(advice) = unlisted_ports(symptoms, server) {
        return Some(advice);
    } else if !server.localhost.is_empty() || (server.is_election() && server.status.is_none()) {
        return None;
    }
    let beside = if server.has_containers() { "client" } else { "run" };
    let (found, wanted) = (&symptoms.listens_on, symptoms.place.socket(0));
    let is_reachable = |it: &&SocketAddr| it.ip().is_unspecified() || it.ip() == wanted.ip();
    let reachable: Vec<u16> = found.iter().filter(is_reachable).map(SocketAddr::port).collect();
    let advice = match reachable.first() {
        _ if reachable.contains(&wanted.port()) => return None,
        Some(port) if server.has_containers() => format!("add `port: {port}` beside `client`"),
        Some(port) => format!("add `port: {port}` beside `run`, or listen on `$CHAOS_PORT`"),
        None => {
            let advice = "clients cannot reach a node's localhost, so listen on 0.0.0.0";
            match found.first()?.port() {
                _ if found.iter().any(|it| it.port() == wanted.port()) => advice.to_owned(),
                port => format!("{advice}, and add `port: {port}` beside `{beside}`"),
            }
        }
    };
    Some(format!("; {} listens on {}: {advice}", symptoms.place.node, listed(symptoms)?))
}

/// Proposes the key `localhost` if each node listens on ports of its own, and the workload does not list them all.
fn unlisted_ports(symptoms: &Symptoms<'_>, server: &ServerPlan) -> Option<String> {
    let ports_of = |all: &BTreeSet<SocketAddr>| all.iter().map(SocketAddr::port).collect();
    let ports: Vec<BTreeSet<u16>> = symptoms.all_listeners.iter().map(ports_of).collect();
    if server.has_containers() || ports.len() < 2 {
        return None;
    }
    // The others use `$CHAOS_PORT`, so only the first node is wrong.
    let given = symptoms.place.socket(0).port();
    if server.localhost.is_empty() && ports[1..].iter().all(|own| own.contains(&given)) {
        return None;
    }
    let (mut entries, mut is_listed) = (Vec::new(), true);
    for (own, node) in ports.iter().zip((1..).map(NodeId)) {
        let is_unique = |port: &u16| ports.iter().filter(|it| it.contains(port)).count() == 1;
        let own: Vec<u16> = own.iter().copied().filter(is_unique).collect();
        is_listed &= own.iter().all(|port| server.local_ports().any(|it| it == (*port, node)));
        entries.push(match own[..] {
            [] => return None,
            [port] => port.to_string(),
            _ => format!("{own:?}"),
        });
    }
    (!is_listed).then(|| format!(
        "; each node listens on its own ports: write `localhost: [{}]` in the target, with each node's port for clients first",
        entries.join(", ")
    ))
}

fn listed(symptoms: &Symptoms<'_>) -> Option<String> {
    let addresses = symptoms.listens_on.iter().take(SHOWN).map(SocketAddr::to_string);
    addresses.reduce(|all, next| format!("{all}, {next}"))
}
