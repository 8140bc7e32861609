//! The steps of a script, as a plan has them.

use crate::faults::NodeSpec;
use crate::network::LinkParams;
use crate::notation::units::string_schema;
use chaos_node::{Nanos, Op};
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::fmt;
use std::str::FromStr;

/// The most steps that a script may have after all repetitions.
pub const MOST_STEPS: usize = 20_000;
/// The most operations that a script may submit.
pub const MOST_SUBMITTED: usize = 20_000;

/// A step in a plan.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ScriptStep {
    /// Its line in the workload.
    pub line: u64,
    pub act: Act,
}

/// What a step does or expects. `StepFile` describes each of them. `name` is the name by which later
/// steps can refer to the nodes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Act {
    AwaitLeader { within: Nanos, not: Vec<NodeRef>, name: Option<String> },
    NoLeader { during: Nanos },
    SameTerm { during: Nanos },
    StepsDown { nodes: Vec<NodeRef>, within: Nanos },
    Cut { nodes: Vec<NodeRef>, name: Option<String> },
    Split { nodes: Vec<NodeRef>, name: Option<String> },
    Reconnect { nodes: Vec<NodeRef> },
    Heal,
    Kill { nodes: Vec<NodeRef>, name: Option<String> },
    Start { nodes: Vec<NodeRef> },
    KeepMajority,
    Links { params: LinkParams },
    Submit { to: Option<NodeRef>, operations: Vec<Op> },
    Committed { within: Nanos },
    NoCommit { during: Nanos },
    Agree { within: Nanos },
    Wait { time: Nanos },
    Count,
    Messages { most: u64 },
    Bytes { most: u64 },
    Log { most: u64 },
}

impl Act {
    /// The nodes that it refers to.
    pub fn nodes(&self) -> &[NodeRef] {
        match self {
            Act::AwaitLeader { not: nodes, .. }
            | Act::StepsDown { nodes, .. }
            | Act::Cut { nodes, .. }
            | Act::Split { nodes, .. }
            | Act::Reconnect { nodes }
            | Act::Kill { nodes, .. }
            | Act::Start { nodes } => nodes,
            Act::Submit { to, .. } => to.as_slice(),
            _ => &[],
        }
    }

    /// The name that it gives to nodes.
    pub fn name(&self) -> Option<&str> {
        match self {
            Act::AwaitLeader { name, .. }
            | Act::Cut { name, .. }
            | Act::Split { name, .. }
            | Act::Kill { name, .. } => name.as_deref(),
            _ => None,
        }
    }
}

/// A reference to nodes. It is resolved when its step begins.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum NodeRef {
    Spec(NodeSpec),
    /// One node that is up, reaches a majority and is not the leader.
    Follower,
    /// All nodes but the leader.
    Followers,
    /// All nodes that are down.
    Down,
    /// The nodes to which an earlier step gave this name.
    Named(String),
}

impl fmt::Display for NodeRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            NodeRef::Spec(spec) => write!(f, "{spec}"),
            NodeRef::Follower => f.write_str("follower"),
            NodeRef::Followers => f.write_str("followers"),
            NodeRef::Down => f.write_str("down"),
            NodeRef::Named(name) => f.write_str(name),
        }
    }
}

impl FromStr for NodeRef {
    type Err = String;

    fn from_str(text: &str) -> Result<NodeRef, String> {
        match text {
            "follower" => return Ok(NodeRef::Follower),
            "followers" => return Ok(NodeRef::Followers),
            "down" => return Ok(NodeRef::Down),
            _ => {}
        }
        let word = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
        let named = text.starts_with(|c: char| c.is_ascii_lowercase())
            && text.len() <= 32
            && text.chars().all(word);
        match text.parse() {
            Ok(spec) => Ok(NodeRef::Spec(spec)),
            Err(_) if named => Ok(NodeRef::Named(text.to_owned())),
            Err(_) => Err(format!(
                "expected leader, follower, followers, one, minority, majority, all, down, a node \
                 such as n2, or a name that an earlier step gives, found `{text}`"
            )),
        }
    }
}

impl Serialize for NodeRef {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for NodeRef {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<NodeRef, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(D::Error::custom)
    }
}

string_schema!(
    NodeRef,
    "^[a-z][a-z0-9-]*$",
    "which nodes: leader, follower, followers, one, minority, majority, all, \
     down, a node such as n2, or a name that an earlier step gives"
);
