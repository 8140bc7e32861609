//! The keys `peers`, `names`, `first_boot` and `localhost`, and the variables that they give.

use chaos::plan::members::{Member, NodeNames, Peers, check_template};
use chaos::plan::server::{ClientRules, Mistake, ServerPlan};
use chaos_node::NodeId;
use chaos_system::Place;
use std::collections::BTreeSet;
use std::net::Ipv4Addr;

/// Each port costs two sockets in the network of every other node.
const MOST_LOCAL_PORTS: usize = 100;

/// A node of the same role as the one at this place.
pub(super) fn of(plan: &ServerPlan, at: &Place, node: NodeId) -> Member {
    Member::new(plan, node, at.ip_of(node), at.port(0))
}

/// The variables that list the nodes of a role, with and without the one at this place.
pub(super) fn lists(plan: &ServerPlan, at: &Place) -> Vec<(String, String)> {
    let formats = plan.peers.as_ref().map_or(vec![("${ip}:${port}", ",")], Peers::formats);
    let mut variables = Vec::new();
    for (number, (each, separator)) in (1..).zip(formats) {
        let suffix = if number == 1 { String::new() } else { format!("_{number}") };
        for (name, except) in [("CHAOS_CLUSTER", None), ("CHAOS_PEERS", Some(at.node))] {
            let is_listed =
                |node: &NodeId| Some(*node) != except && plan.have_same_role(*node, at.node);
            let entries: Vec<_> =
                at.nodes().filter(is_listed).map(|node| of(plan, at, node).fill(each)).collect();
            variables.push((format!("{name}{suffix}"), entries.join(separator)));
        }
    }
    variables
}

pub(super) fn check(plan: &ServerPlan) -> Result<(), Mistake> {
    for (each, _) in plan.peers.iter().flat_map(Peers::formats) {
        check_template(each).map_err(|message| Mistake { key: "peers", message })?;
    }
    check_first_boot(plan)
        .map_err(|message| Mistake { key: "first_boot", message: message.to_owned() })?;
    check_localhost(plan).map_err(|message| Mistake { key: "localhost", message })?;
    check_names(plan).map_err(|message| Mistake { key: "names", message })
}

fn check_first_boot(plan: &ServerPlan) -> Result<(), &'static str> {
    if plan.first_boot.is_some()
        && (plan.has_containers() || plan.test.is_some() || plan.client == ClientRules::Maelstrom)
    {
        return Err(
            "`first_boot` does not work with containers, a `test` or nodes for Maelstrom: remove it. Compose has `depends_on`",
        );
    }
    Ok(())
}

fn check_names(plan: &ServerPlan) -> Result<(), String> {
    let count = match &plan.names {
        None => return Ok(()),
        Some(NodeNames::Template(template)) => return check_template(template),
        Some(listed) => listed.count().unwrap_or(0),
    };
    let name = |id| Member::new(plan, NodeId(id), Ipv4Addr::LOCALHOST, 0).name;
    let distinct: BTreeSet<String> = (1..=chaos::plan::MOST_NODES).take(count).map(name).collect();
    if distinct.len() != count || plan.listed_nodes() != Some(count) {
        return Err("expected a different name for each node".to_owned());
    }
    Ok(())
}

fn check_localhost(plan: &ServerPlan) -> Result<(), String> {
    let mut seen = BTreeSet::new();
    if plan.localhost.is_empty() {
        Ok(())
    } else if plan.has_containers() || plan.test.is_some() || plan.client == ClientRules::Maelstrom
    {
        Err("containers, a `test` and nodes for Maelstrom share no localhost: remove this key"
            .to_owned())
    } else if plan.ports().next().is_some() {
        Err("the first port of each node is the one for clients: remove `port`".to_owned())
    } else if plan.localhost.iter().any(|it| it.all().is_empty() || it.all().contains(&0)) {
        Err("expected at least one port for each node, from 1 to 65535".to_owned())
    } else if let Some((port, _)) = plan.local_ports().find(|(port, _)| !seen.insert(*port)) {
        Err(format!("the port {port} is listed twice, but only one node can listen on it"))
    } else if seen.len() > MOST_LOCAL_PORTS {
        Err(format!("expected at most {MOST_LOCAL_PORTS} ports, found {}", seen.len()))
    } else {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::{NodeId, Place, ServerPlan, check, lists};
    use std::path::PathBuf;

    fn plan(keys: &str) -> ServerPlan {
        serde_saphyr::from_str(&format!("api: kv\npatience: 1\n{keys}")).unwrap()
    }

    #[test]
    fn lists_have_the_format_of_the_program() {
        let at = Place {
            node: NodeId(2),
            addresses: [1, 2, 3].map(|it| [10, 0, 0, it].into()).into(),
            first_port: 80,
            data: PathBuf::new(),
            drive: PathBuf::new(),
            shared: PathBuf::new(),
            options: chaos_node::Options::default(),
        };
        for (keys, name, value) in [
            ("", "CHAOS_PEERS", "10.0.0.1:80,10.0.0.3:80"),
            ("peers: '${index}=${id}:${peer_port}'", "CHAOS_CLUSTER", "0=n1:81,1=n2:81,2=n3:81"),
            (
                "names: [a, b, c]\npeers: { each: '-p ${name}', separator: ' ' }",
                "CHAOS_PEERS",
                "-p a -p c",
            ),
            (
                "localhost: [[1, 4], 2, 3]\npeers: ['${id}', '${ip}:${peer_port}']",
                "CHAOS_PEERS_2",
                "127.0.0.1:4,127.0.0.1:3",
            ),
        ] {
            let found = lists(&plan(keys), &at);
            assert!(found.contains(&(name.to_owned(), value.to_owned())), "{found:?}");
        }
    }

    #[test]
    fn an_error_names_its_key() {
        for keys in [
            "peers: '${host}'",
            "names: [a, a]",
            "names: [a]\nlocalhost: [1, 2]",
            "localhost: [1, [2, 1]]",
            "localhost: [[]]",
            "localhost: [1]\nport: 2",
            "localhost: [1]\nimage: a",
        ] {
            assert!(keys.starts_with(check(&plan(keys)).unwrap_err().key), "{keys}");
        }
    }
}
