//! The names that one node can resolve, and the responses to its queries.

use chaos_node::NodeId;
use simple_dns::rdata::{PTR, RData};
use simple_dns::{CLASS, Name, Packet, PacketFlag, QTYPE, RCODE, ResourceRecord, TYPE};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Whether a node has stopped. The node writes it, and the name servers of all nodes read it.
#[derive(Clone, Default)]
pub(in crate::cluster) struct Stopped(Arc<AtomicBool>);

impl Stopped {
    pub(in crate::cluster) fn set(&self, is_stopped: bool) {
        self.0.store(is_stopped, Ordering::Relaxed);
    }
}

pub(in crate::cluster) struct Zone {
    own: NodeId,
    /// The first name of a node is the one for reverse lookups.
    pub(super) names: Vec<(String, NodeId)>,
    /// The IP address of each node, n1 first.
    addresses: Vec<Ipv4Addr>,
    /// The TTL of records, in seconds.
    ttl: u32,
    /// Rotates the order of the addresses in responses, for round-robin DNS.
    turn: usize,
    /// The nodes whose names vanish while they are stopped.
    pub(in crate::cluster) ephemeral: BTreeMap<NodeId, Stopped>,
    /// The nodes whose names a fault has removed, each with that fault.
    pub(super) removed: Vec<(usize, NodeId)>,
}

impl Zone {
    pub(in crate::cluster) fn new(
        own: NodeId,
        names: Vec<(String, NodeId)>,
        addresses: Vec<Ipv4Addr>,
        ttl: u32,
    ) -> Zone {
        let (ephemeral, removed) = Default::default();
        Zone { own, names, addresses, ttl, turn: own.0.into(), ephemeral, removed }
    }

    pub(super) fn renumber(&mut self, node: NodeId, address: Ipv4Addr) {
        self.addresses[usize::from(node.0) - 1] = address;
    }

    pub(super) fn is_stopped(&self, node: NodeId) -> bool {
        self.ephemeral.get(&node).is_some_and(|it| it.0.load(Ordering::Relaxed))
            || self.is_removed(self.address(node))
    }

    pub(super) fn is_removed(&self, address: Ipv4Addr) -> bool {
        self.removed.iter().any(|(_, node)| self.address(*node) == address)
    }

    /// The nodes that a query asks for, if all of them are stopped.
    pub(super) fn missed_by(&self, query: &Packet<'_>) -> Option<Vec<NodeId>> {
        let nodes = self.find(&query.questions.first()?.qname.to_string());
        (!nodes.is_empty() && nodes.iter().all(|node| self.is_stopped(*node))).then_some(nodes)
    }

    pub(super) fn is_other(&self, address: Ipv4Addr) -> bool {
        address != self.address(self.own) && self.addresses.contains(&address)
    }

    pub(super) fn asks_for_other(&self, query: &Packet<'_>) -> bool {
        let mut nodes = query.questions.iter().flat_map(|it| self.find(&it.qname.to_string()));
        nodes.any(|node| node != self.own)
    }

    /// The response to a query. An unknown name gets NXDOMAIN, and an unsupported record type gets no records.
    pub(super) fn response<'a>(&'a mut self, query: Packet<'a>) -> Packet<'a> {
        let Some(question) = query.questions.first().cloned() else { return failure(query) };
        let name = question.qname.to_string();
        let (mut nodes, mut response) = (self.find(&name), reply(query));
        nodes.retain(|node| !self.is_stopped(*node));
        let is_reverse = |(_, node): &&(String, NodeId)| {
            let [a, b, c, d] = self.address(*node).octets();
            name.eq_ignore_ascii_case(&format!("{d}.{c}.{b}.{a}.in-addr.arpa"))
        };
        let reverse = self.names.iter().position(|it| is_reverse(&it) && !self.is_stopped(it.1));
        let records = match (question.qtype, reverse) {
            (QTYPE::TYPE(TYPE::A), _) if !nodes.is_empty() => {
                self.turn += 1;
                let first = self.turn % nodes.len();
                nodes.rotate_left(first);
                nodes.iter().map(|node| RData::A(self.address(*node).into())).collect()
            }
            (QTYPE::TYPE(TYPE::PTR), Some(index)) => {
                vec![RData::PTR(PTR(Name::new_unchecked(&self.names[index].0)))]
            }
            _ => Vec::new(),
        };
        if nodes.is_empty() && reverse.is_none() {
            *response.rcode_mut() = RCODE::NameError;
        }
        let record = |data| ResourceRecord::new(question.qname.clone(), CLASS::IN, self.ttl, data);
        response.answers = records.into_iter().map(record).collect();
        response
    }

    fn find(&self, name: &str) -> Vec<NodeId> {
        self.names.iter().filter(|it| it.0.eq_ignore_ascii_case(name)).map(|it| it.1).collect()
    }

    fn address(&self, node: NodeId) -> Ipv4Addr {
        self.addresses[usize::from(node.0) - 1]
    }
}

pub(super) fn failure(query: Packet<'_>) -> Packet<'_> {
    let mut response = reply(query);
    *response.rcode_mut() = RCODE::ServerFailure;
    response
}

fn reply(query: Packet<'_>) -> Packet<'_> {
    let mut response = Packet::new_reply(query.id());
    response.questions = query.questions;
    response.set_flags(PacketFlag::RECURSION_DESIRED | PacketFlag::RECURSION_AVAILABLE);
    response
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use simple_dns::Question;

    /// That of n1, which is one of two replicas.
    pub(in super::super) fn zone() -> Zone {
        let names = [("web", 1), ("web", 2), ("db", 3), ("postgres", 3)];
        let names = names.map(|(name, node)| (name.to_owned(), NodeId(node)));
        Zone::new(
            NodeId(1),
            names.into(),
            (1..=3).map(|it| Ipv4Addr::new(10, 0, 0, it)).collect(),
            600,
        )
    }

    pub(in super::super) fn query(name: &str, kind: TYPE) -> Packet<'_> {
        let mut query = Packet::new_query(7);
        query.questions.push(Question::new(
            Name::new(name).unwrap(),
            kind.into(),
            CLASS::IN.into(),
            false,
        ));
        query
    }

    fn ask(zone: &mut Zone, name: &str, kind: TYPE) -> (RCODE, Vec<String>) {
        let text = |record: &ResourceRecord<'_>| match &record.rdata {
            RData::A(it) => Ipv4Addr::from_bits(it.address).to_string(),
            RData::PTR(it) => it.0.to_string(),
            other => panic!("unexpected: {other:?}"),
        };
        let response = zone.response(query(name, kind));
        (response.rcode(), response.answers.iter().map(text).collect())
    }

    #[test]
    fn a_stopped_container_has_no_names() {
        let (zone, stopped) = (&mut zone(), Stopped::default());
        zone.ephemeral = [2, 3].map(|node| (NodeId(node), stopped.clone())).into();
        stopped.set(true);
        assert_eq!(ask(zone, "web", TYPE::A).1, ["10.0.0.1"]);
        assert_eq!(ask(zone, "db", TYPE::A).0, RCODE::NameError);
        let missed = ["web", "db", "cache"].map(|name| zone.missed_by(&query(name, TYPE::A)));
        assert_eq!(missed, [None, Some(vec![NodeId(3)]), None]);
        stopped.set(false);
        assert_eq!(ask(zone, "db", TYPE::A).1, ["10.0.0.3"]);
    }

    #[test]
    fn services_aliases_and_replicas_resolve() {
        let zone = &mut zone();
        assert_eq!(ask(zone, "web", TYPE::A).1, ["10.0.0.1", "10.0.0.2"]);
        assert_eq!(ask(zone, "WEB", TYPE::A).1, ["10.0.0.2", "10.0.0.1"]);
        zone.renumber(NodeId(3), Ipv4Addr::new(10, 0, 0, 28));
        assert_eq!(ask(zone, "postgres", TYPE::A).1, ["10.0.0.28"]);
        assert_eq!(ask(zone, "28.0.0.10.in-addr.arpa", TYPE::PTR).1, ["db"]);
        assert_eq!(ask(zone, "db", TYPE::AAAA), (RCODE::NoError, Vec::new()));
        assert_eq!(ask(zone, "cache", TYPE::A), (RCODE::NameError, Vec::new()));
    }
}
