//! How the nodes of the user's cluster refer to each other: their ports on localhost, their names, and lists of peers.

use super::http::names;
use super::server::ServerPlan;
use chaos_node::NodeId;
use chaos_notation::unknown;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::net::Ipv4Addr;
use std::slice;

const PLACEHOLDERS: [&str; 7] = ["id", "number", "index", "name", "ip", "port", "peer_port"];
/// The first port to try for peer traffic if the workload fixes other ports. It is below those that chaos assigns.
const FIXED_PEER_PORT: u16 = 9_901;

/// The port of one node on localhost, or all of its ports. The first is for clients.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged, expecting = "expected a port from 1 to 65535, or a list of one node's ports")]
pub enum LocalPorts {
    One(u16),
    Several(Vec<u16>),
}

impl LocalPorts {
    pub fn all(&self) -> &[u16] {
        match self {
            LocalPorts::One(port) => slice::from_ref(port),
            LocalPorts::Several(ports) => ports,
        }
    }
}

/// The arguments of a node that starts without data. A shell expands the variables in them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct FirstBoot {
    /// Those with which n1 founds the cluster, such as `--bootstrap`.
    pub bootstrap: String,
    /// Those of the other nodes, and of any node that has lost its data, such as `--join $CHAOS_PEERS`.
    pub join: String,
}

/// The format of a list of nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(
    untagged,
    deny_unknown_fields,
    expecting = "expected a template such as `${id}=${ip}:${port}`, a map with `each` and `separator`, or a list of those"
)]
pub enum Peers {
    /// The template of one node. Commas separate the nodes.
    Each(String),
    /// Several lists. The second is `CHAOS_PEERS_2` and `CHAOS_CLUSTER_2`.
    Several(Vec<Peers>),
    Separated {
        each: String,
        separator: String,
    },
}

impl Peers {
    /// The template and the separator of each list.
    pub fn formats(&self) -> Vec<(&str, &str)> {
        match self {
            Peers::Each(each) => vec![(each, ",")],
            Peers::Separated { each, separator } => vec![(each, separator)],
            Peers::Several(all) => all.iter().flat_map(Peers::formats).collect(),
        }
    }
}

/// What a program calls its nodes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(untagged, expecting = "expected a template such as `node${number}`, or a list of names")]
pub enum NodeNames {
    Template(String),
    Texts(Vec<String>),
    Numbers(Vec<u64>),
}

impl NodeNames {
    /// The number of nodes, if the names are a list and not a template.
    pub fn count(&self) -> Option<usize> {
        match self {
            NodeNames::Template(_) => None,
            NodeNames::Texts(all) => Some(all.len()),
            NodeNames::Numbers(all) => Some(all.len()),
        }
    }
}

/// A node's identity and addresses, as the program under test sees them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    pub id: NodeId,
    /// The node's number within its role, counted from 1.
    pub number: u16,
    pub name: String,
    pub ip: Ipv4Addr,
    pub port: u16,
    pub peer_port: u16,
}

impl Member {
    /// `ip` and `port` are what chaos has assigned to the node. The workload's `localhost` overrides both.
    pub fn new(plan: &ServerPlan, id: NodeId, ip: Ipv4Addr, port: u16) -> Member {
        let index = usize::from(id.0) - 1;
        let local = plan.localhost.get(index).map_or(&[][..], LocalPorts::all);
        let peer_port = match local {
            [port] | [_, port, ..] => *port,
            [] if plan.ports().next().is_none() => port + 1,
            // The peer port is the same on all nodes, even if their roles serve on different ports.
            [] => (FIXED_PEER_PORT..u16::MAX)
                .find(|port| plan.ports().all(|it| it != *port))
                .unwrap_or(u16::MAX),
        };
        let member = Member {
            id,
            number: plan.replica_of(id),
            name: id.to_string(),
            ip: if local.is_empty() { ip } else { Ipv4Addr::LOCALHOST },
            port: local.first().copied().unwrap_or(port),
            peer_port,
        };
        let name = match &plan.names {
            None => None,
            Some(NodeNames::Template(template)) => Some(member.fill(template)),
            Some(NodeNames::Texts(all)) => all.get(index).cloned(),
            Some(NodeNames::Numbers(all)) => all.get(index).map(u64::to_string),
        };
        Member { name: name.unwrap_or(member.name), ..member }
    }

    /// Replaces the placeholders of a template.
    pub fn fill(&self, template: &str) -> String {
        template
            .replace("${id}", &self.id.to_string())
            .replace("${number}", &self.number.to_string())
            .replace("${index}", &(self.number - 1).to_string())
            .replace("${ip}", &self.ip.to_string())
            .replace("${port}", &self.port.to_string())
            .replace("${peer_port}", &self.peer_port.to_string())
            .replace("${name}", &self.name)
    }
}

/// Checks the placeholders of a template for [`Member::fill`].
pub fn check_template(template: &str) -> Result<(), String> {
    if let Some(name) = names(template).find(|name| !PLACEHOLDERS.contains(name)) {
        return Err(unknown("placeholder", name, &PLACEHOLDERS).message);
    }
    match names(template).count() {
        count if count < template.matches("${").count() => {
            Err(format!("a closing `}}` is missing in `{template}`"))
        }
        0 => Err(format!(
            "`{template}` is the same for all nodes: use a placeholder such as `${{number}}`"
        )),
        _ => Ok(()),
    }
}

/// Finds the node that a program means by a name or an address.
#[derive(Clone, Debug)]
pub struct Directory {
    members: Vec<Member>,
    /// The names that nodes get from their roles, such as `db` or `web-2`.
    roles: Vec<(String, NodeId)>,
    local_ports: Vec<(u16, NodeId)>,
    /// The number by which the program knows n1: 0 or 1. None if unknown, because a wrong guess would report false leaders.
    first_number: Option<u16>,
    /// Whether the program's command uses `CHAOS_ID` or `CHAOS_NAME`. The text `n2` then means n2, however the program counts.
    has_names: bool,
}

impl Directory {
    /// `addresses` (n1 first) and `port` are what chaos has assigned to the nodes.
    pub fn new(plan: &ServerPlan, addresses: &[Ipv4Addr], port: u16) -> Directory {
        let member = |(ip, id): (&Ipv4Addr, u16)| Member::new(plan, NodeId(id), *ip, port);
        let uses = |variable| plan.commands().any(|command| command.contains(variable));
        let first_number = match (&plan.names, uses("CHAOS_INDEX"), uses("CHAOS_NUMBER")) {
            (None, true, false) => Some(0),
            (None, false, true) => Some(1),
            _ => None,
        };
        let mut members: Vec<Member> = addresses.iter().zip(1..).map(member).collect();
        if plan.names.is_none() {
            for member in &mut members {
                member.name = plan.role_name(member.id).unwrap_or_else(|| member.id.to_string());
            }
        }
        let has_names = uses("CHAOS_ID") || uses("CHAOS_NAME");
        let roles = members.iter().filter_map(|it| Some((plan.role_name(it.id)?, it.id))).collect();
        Directory {
            members,
            roles,
            local_ports: plan.local_ports().collect(),
            first_number,
            has_names,
        }
    }

    /// The node that a program means by a name, a number, an address or a URL.
    pub fn find(&self, text: &str) -> Option<NodeId> {
        let by = |is_it: &dyn Fn(&Member) -> bool| {
            self.members.iter().find(|it| is_it(it)).map(|it| it.id)
        };
        let digits = text.trim_start_matches(|c: char| c.is_alphabetic() || "-_".contains(c));
        let index =
            self.first_number.and_then(|first| digits.parse::<u16>().ok()?.checked_sub(first));
        let authority = text.split_once("://").map_or(text, |(_, rest)| rest).split('/').next()?;
        let (host, port) = authority.rsplit_once(':').unwrap_or((authority, authority));
        let owner = self.local_ports.iter().find(|(own, _)| port.parse() == Ok(*own));
        // The possible interpretations of the text, in order of priority.
        let readings = [
            by(&|it| self.has_names && it.name == text),
            by(&|it| Some(it.number - 1) == index),
            by(&|it| it.name == text),
            owner.map(|(_, node)| *node),
            by(&|it| it.name == host || it.id.to_string() == host),
            by(&|it| !it.ip.is_loopback() && it.ip.to_string() == host),
            self.roles.iter().find(|(name, _)| name == host).map(|(_, node)| *node),
        ];
        readings.into_iter().flatten().next()
    }

    /// Whether the workload says how the program numbers or names its nodes.
    pub fn knows_numbers(&self) -> bool {
        self.first_number.is_some() || self.members.iter().all(|it| it.name.parse::<u64>().is_ok())
    }
}

#[cfg(test)]
mod tests {
    use super::{Directory, NodeId, ServerPlan, check_template};

    #[test]
    fn a_name_leads_to_its_node_and_a_number_is_never_guessed() {
        for (keys, name, node) in [
            ("", "n2", Some(2)),
            ("", "http://10.0.0.3:80/a", Some(3)),
            ("", "2", None),
            ("run: a $CHAOS_NUMBER", "node-2", Some(2)),
            ("run: a n$CHAOS_INDEX", "n2", Some(3)),
            ("run: a $CHAOS_ID --priority $CHAOS_INDEX", "n2", Some(2)),
            ("run: a $CHAOS_INDEX $CHAOS_NUMBER", "2", None),
            ("names: [10, 20, 30]", "20", Some(2)),
            ("names: 's${index}'", "s0", Some(1)),
            ("localhost: [81, [82, 92], 83]", "localhost:92", Some(2)),
            ("localhost: [81, 82, 83]", "127.0.0.1", None),
            (
                "names: [a, b, c]\nroles: [{ name: db }, { name: api, nodes: 2 }]",
                "api-2:80",
                Some(3),
            ),
        ] {
            let plan: ServerPlan =
                serde_saphyr::from_str(&format!("api: kv\npatience: 1\n{keys}")).unwrap();
            let directory = Directory::new(&plan, &[1, 2, 3].map(|it| [10, 0, 0, it].into()), 80);
            assert_eq!(directory.find(name).map(|it| it.0), node, "{name} with {keys}");
        }
    }

    #[test]
    fn a_name_is_a_host_name_unless_it_means_something_else() {
        for (names, hosts) in [
            ("'node-0${number}'", &["node-02", "n2"][..]),
            ("'${number}'", &["n2"]),
            ("'n${index}'", &["n2"]),
        ] {
            let plan: ServerPlan =
                serde_saphyr::from_str(&format!("api: kv\npatience: 1\nnames: {names}")).unwrap();
            assert_eq!(Vec::from_iter(plan.host_names(NodeId(2))), hosts);
        }
    }

    #[test]
    fn a_template_needs_known_placeholders() {
        assert_eq!(check_template("${name}=${ip}:${peer_port}"), Ok(()));
        for wrong in ["${host}", "${ip}:${port", "$CHAOS_IP"] {
            assert!(check_template(wrong).is_err(), "{wrong}");
        }
    }
}
