//! The keys `between`, `from` and `to`, which aim a network fault at the links between two services.

use super::source::{Reader, Victim};
use super::strike::{Link, Struck};
use super::victims::{NodeSpec, names};
use crate::names::Names;
use chaos_node::NodeId;
use chaos_notation::{Diagnostic, Spanned};
use serde::{Deserialize, Serialize};
use std::fmt;

/// The links from some nodes to others. An empty side stands for all nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Between {
    pub from: Vec<NodeId>,
    pub to: Vec<NodeId>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub both_ways: bool,
}

impl Between {
    /// None if the fault has none of the keys.
    pub(super) fn read(
        reader: &Reader<'_>,
        between: Option<&[Spanned<Victim>]>,
        [from, to]: [Option<&Spanned<Victim>>; 2],
    ) -> Result<Option<Between>, Diagnostic> {
        let error = |message: &str| Err(reader.mistake(reader.place, message.to_owned()));
        let side =
            |name: Option<&Spanned<Victim>>| name.map_or(Ok(Vec::new()), |it| nodes(reader, it));
        let (from, to, both_ways) = match (between, from, to) {
            (None, None, None) => return Ok(None),
            (None, from, to) => (from, to, false),
            (Some([one, other]), None, None) => (Some(one), Some(other), true),
            (Some(_), None, None) => {
                return error("`between` takes two names, such as `[web, db]`");
            }
            (Some(_), ..) => {
                return error(
                    "`between` is for both directions, `from` and `to` for one: remove either",
                );
            }
        };
        let between = Between { from: side(from)?, to: side(to)?, both_ways };
        let all: Vec<NodeId> = (1..=reader.nodes).map(NodeId).collect();
        match between.links(&all).is_empty() {
            true => error("a link needs two different nodes"),
            false => Ok(Some(between)),
        }
    }

    /// The keys that are read as this. None if a side is neither one node nor one service.
    pub(super) fn keys(&self, names: &Names) -> Option<Vec<String>> {
        let name = |side: &[NodeId]| {
            let first = names.of(*side.first()?);
            let name = if side.len() == 1 { &first } else { first.rsplit_once('-')?.0 };
            (side.len() == 1 || names.find(name) == side).then(|| serde_json::json!(name))
        };
        if self.both_ways {
            return Some(vec![format!("between: [{}, {}]", name(&self.from)?, name(&self.to)?)]);
        }
        let sides = [("from", &self.from), ("to", &self.to)]
            .into_iter()
            .filter(|(_, side)| !side.is_empty());
        sides.map(|(key, side)| Some(format!("{key}: {}", name(side)?))).collect()
    }

    /// Those among these nodes.
    pub(super) fn links(&self, nodes: &[NodeId]) -> Vec<Link> {
        let has = |side: &[NodeId], node| side.is_empty() || side.contains(&node);
        let leads = |from, to| has(&self.from, from) && has(&self.to, to);
        let mut links = Link::between(nodes);
        links.retain(|it| leads(it.from, it.to) || (self.both_ways && leads(it.to, it.from)));
        links
    }

    /// The record of a fault on these links.
    pub(super) fn record(&self, what: &str, links: &[Link]) -> Struck {
        let mut victims: Vec<NodeId> = links.iter().flat_map(|it| [it.from, it.to]).collect();
        victims.sort_unstable();
        victims.dedup();
        Struck { what: format!("{what} {self}"), victims, ..Struck::default() }
    }

    /// Each direction alone, for the shrinker.
    pub(super) fn directions(&self) -> Vec<Between> {
        let one = |from: &[NodeId], to: &[NodeId]| Between {
            from: from.into(),
            to: to.into(),
            both_ways: false,
        };
        let both = [one(&self.from, &self.to), one(&self.to, &self.from)];
        both.into_iter().filter(|_| self.both_ways).collect()
    }

    pub fn nodes_mut(&mut self) -> impl Iterator<Item = &mut NodeId> {
        self.from.iter_mut().chain(&mut self.to)
    }
}

/// A service stands for all its replicas.
fn nodes(reader: &Reader<'_>, name: &Spanned<Victim>) -> Result<Vec<NodeId>, Diagnostic> {
    let node = |spec| match spec {
        NodeSpec::Node(node) => Ok(node),
        rule => Err(format!("expected a service, a role or a node such as n2, found `{rule}`")),
    };
    let nodes = reader.named(&name.value.0).and_then(|all| all.into_iter().map(node).collect());
    nodes.map_err(|message| reader.mistake(name.place, message))
}

impl fmt::Display for Between {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [from, to] = [&self.from, &self.to]
            .map(|side| if side.is_empty() { "any node".to_owned() } else { names(side) });
        match self.both_ways {
            true => write!(f, "between {from} and {to}"),
            false if *self == Between::default() => write!(f, "between all nodes"),
            false => write!(f, "from {from} to {to}"),
        }
    }
}
