//! What a workload says about the user's own server.

use super::http::{HttpRules, PLACEHOLDERS, Rule, names};
use super::members::{FirstBoot, LocalPorts, Member, NodeNames, Peers};
use super::own::OwnOperations;
use super::setup::SetupStep;
use super::template::{CommandKind, Suite, Templates, TestCommand, TestPlan};
use crate::faults::upgrade;
use chaos_node::{Nanos, NodeId, is_transaction};
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::value::MapAccessDeserializer;
use serde::de::{Deserializer, MapAccess, Visitor};
use serde::ser::Serializer;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::iter::repeat_n;
use std::net::Ipv4Addr;

/// The target name that plans and reports use for a user's own server.
pub const NAME: &str = "server";

/// What chaos sets `PYTHONUNBUFFERED` to. Python reads it as 1, and `line_buffering.c` distinguishes it from a user's value.
#[doc(hidden)]
pub const PYTHON_UNBUFFERED: &str = "01";

/// What a workload says about the user's server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ServerPlan {
    /// The command that starts a node. If the workload omits it, only the command line can supply it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run: Option<String>,
    /// The image in which nodes run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// The directory with the Dockerfile from which the nodes' image is built.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub build: Option<String>,
    /// The Compose project whose services are the roles.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub compose: Option<ComposePlan>,
    /// The digest of the manifest that pins the images, files and settings of the server's containers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pinned: Option<String>,
    /// How clients talk to the server.
    #[serde(default, skip_serializing_if = "ClientRules::is_none")]
    pub client: ClientRules,
    /// The name of the client API.
    pub api: String,
    #[serde(default, skip_serializing_if = "OwnOperations::is_empty")]
    pub own_operations: OwnOperations,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_boot: Option<FirstBoot>,
    /// Whether the standard output of nodes is a terminal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub terminal: Option<bool>,
    /// Matches the log line of a node that becomes leader. Its first group is the term.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leader: Option<String>,
    /// Matches the log line of a node that accepts a leader.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub follows: Option<String>,
    /// Matches the log line of a node that no longer leads.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub steps_down: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<StatusRequest>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub names: Option<NodeNames>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub peers: Option<Peers>,
    /// The ports of each node, if the cluster was written for one machine.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub localhost: Vec<LocalPorts>,
    /// A regular expression for the log line which shows that a node is ready to serve.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ready: Option<String>,
    /// The port for clients, if the server does not take it from `CHAOS_PORT`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub port: Option<u16>,
    /// The timeout for a starting cluster to begin serving.
    pub patience: Nanos,
    /// The user that the node processes see themselves running as.
    #[serde(default, skip_serializing_if = "User::is_own")]
    pub user: User,
    /// The new version for the fault `upgrade`: a command, or for a container an image or a directory such as `./next`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upgrade: Option<String>,
    /// The command that prints the version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// Variables of the environment that nodes and client programs get.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub env: Vec<String>,
    /// Regular expressions for log lines, each with a promise such as `term >= $1`, which the node must then keep.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub promises: BTreeMap<String, String>,
    /// The kinds of nodes, if they differ. The first role has the first nodes, and clients talk to it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub roles: Vec<RolePlan>,
    /// The test command, if the target is a single command (`chaos test`) and not a cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub test: Option<TestPlan>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub templates: Option<Templates>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub setup: Vec<SetupStep>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tests: Option<Suite>,
    /// Whether the workload has a `scenario`, which needs no `client`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_scenario: bool,
    /// The memory of a deterministic run's virtual machine, in bytes. `disk` is the size of each disk, in bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub memory: Option<u64>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disk: Option<u64>,
}

/// An HTTP request that asks a node about the election. The response is JSON.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct StatusRequest {
    /// `GET` and a path, such as `GET /status`.
    pub request: String,
    /// The fields that only a leader's response has, such as `{ /state: Leader }`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub leads: BTreeMap<String, serde_json::Value>,
    /// JSON Pointer to the name or the address of the leader that the node follows.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub follows: Option<String>,
    /// JSON Pointer to the node's term. It needs `leads`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub term: Option<String>,
}

impl StatusRequest {
    pub fn path(&self) -> Option<&str> {
        let path = self.request.strip_prefix("GET ")?.trim();
        (path.starts_with('/') && path.chars().all(|c| c.is_ascii_graphic())).then_some(path)
    }
}

/// A Compose project.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ComposePlan {
    /// The Compose files. Later files override earlier ones.
    pub files: Vec<String>,
    /// A further file, which the fault `upgrade` applies to one container after the other.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upgrade: Option<String>,
    /// Pairs of services that `upgrade` replaces. The second service depends on the first, and so is upgraded after it.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub upgrade_order: BTreeSet<(String, String)>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub profiles: Vec<String>,
    /// The services that are left out.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub without: Vec<String>,
    /// The services that clients talk to. They are the first roles.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub serving: Vec<String>,
    /// The ports that are forwarded to `localhost`. Empty unless a command on the host needs them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub published: Vec<PublishedPort>,
}

/// A TCP port of `localhost` that is forwarded to a service.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PublishedPort {
    pub host: u16,
    pub service: String,
    pub port: u16,
}

/// Nodes that run the same command.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Role")]
pub struct RolePlan {
    /// Its name. All nodes find the addresses of the role `db` in `CHAOS_DB_IPS`, and under the host name `db`.
    pub name: String,
    /// The command that starts a node. With `image` or `build` it is optional, and replaces the image's entrypoint.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub run: String,
    /// The container image in which its nodes run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// The directory with the Dockerfile of that image.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub build: Option<String>,
    /// The number of its nodes: 1 by default.
    #[serde(default = "one")]
    pub nodes: u16,
    /// The port on which its nodes serve: the target's `port` by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub port: Option<u16>,
    /// A regular expression that matches the log line of a node that serves. The roles above it start then.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ready: Option<String>,
    /// `ordinary` for programs that refuse to run as root.
    #[serde(default, skip_serializing_if = "User::is_own")]
    pub user: User,
    /// The new version for the fault `upgrade`: a command, or for a container an image or a directory such as `./next`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upgrade: Option<String>,
    /// The names of the faults that may be injected into its nodes: all by default. A fault of the network needs both
    /// ends of a link.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub faults: Option<Vec<String>>,
}

fn one() -> u16 {
    1
}

impl ServerPlan {
    /// Whether any node runs in a container.
    pub fn has_containers(&self) -> bool {
        self.compose.is_some()
            || self.image.is_some()
            || self.build.is_some()
            || self.roles.iter().any(|role| role.image.is_some() || role.build.is_some())
    }

    /// Whether all programs are in containers, so that a run needs no file of the host.
    pub fn is_self_contained(&self) -> bool {
        let is_container = |role: &RolePlan| role.image.is_some() || role.build.is_some();
        self.has_containers()
            && (self.compose.is_some() || self.roles.iter().all(is_container))
            && !matches!(self.client, ClientRules::Program(_))
            && self.http().is_none_or(|rules| rules.command.is_empty())
            && self.version.is_none()
            && self.template_directory().is_none()
            && self.host_commands().next().is_none()
            && !self.has_scenario
    }

    /// The commands of the test suite and of `setup` that run on the host, and not in a container.
    fn host_commands(&self) -> impl Iterator<Item = &String> {
        let steps = self.setup.iter().filter_map(SetupStep::details);
        let steps = steps.filter_map(|step| Some((step.run.as_ref()?, step.node.as_deref())));
        let all = steps.chain(self.tests.iter().map(|suite| (suite.run(), suite.node())));
        all.filter(|(_, node)| node.is_none() || !self.has_containers()).map(|(run, _)| run)
    }

    /// The node of this name, or the first one of this service or role.
    pub fn node_named(&self, name: &str) -> Option<NodeId> {
        let is_it = |node: &NodeId| {
            node.to_string() == name
                || self.role_of(*node).is_some_and(|role| role.name == name)
                || self.service_name(*node).is_some_and(|own| own == name)
        };
        (1..=self.nodes().unwrap_or(1)).map(NodeId).find(is_it)
    }

    /// The command of the project's test suite (the key `tests`), if there is one.
    pub fn suite(&self) -> Option<TestCommand> {
        let suite = self.tests.as_ref()?;
        let node = suite.node().and_then(|name| self.node_named(name));
        Some(TestCommand::shell("tests", CommandKind::Suite, node, suite.run()))
    }

    /// The names of the values that setup steps and request rules capture from responses.
    pub fn captured(&self) -> impl Iterator<Item = &str> {
        let of_setup = self.setup.iter().filter_map(SetupStep::details).map(|step| &step.capture);
        let of_rules = self.http().into_iter().flat_map(HttpRules::details).map(|it| &it.capture);
        of_setup.chain(of_rules).flat_map(BTreeMap::keys).map(String::as_str)
    }

    /// The host directory with the test templates (test commands in the convention of Antithesis), if they are not in the images.
    pub fn template_directory(&self) -> Option<&String> {
        match &self.templates {
            Some(Templates::Directory(directory)) => Some(directory),
            _ => None,
        }
    }

    /// How many nodes clients talk to, counted from n1. None if the server has no roles.
    pub fn serving(&self) -> Option<u16> {
        let roles = self.compose.as_ref().map_or(1, |compose| compose.serving.len().max(1));
        self.roles.iter().take(roles).map(|role| role.nodes).reduce(u16::saturating_add)
    }

    /// Whether two nodes have the same role. Without roles, all do.
    pub fn have_same_role(&self, one: NodeId, other: NodeId) -> bool {
        self.role_of(one) == self.role_of(other)
    }

    /// The number of a node within its role, from 1.
    pub fn replica_of(&self, node: NodeId) -> u16 {
        (1..=node.0).filter(|other| self.have_same_role(NodeId(*other), node)).count() as u16
    }

    /// The name of a node that is a service of a Compose project: `db`, or `web-2` for a replica.
    pub fn service_name(&self, node: NodeId) -> Option<String> {
        self.role_name(node).filter(|_| self.compose.is_some())
    }

    /// The name that a node gets from its role: `db`, or `web-2` if the role has several nodes.
    pub(super) fn role_name(&self, node: NodeId) -> Option<String> {
        let role = self.role_of(node)?;
        Some(match role.nodes {
            1 => role.name.clone(),
            _ => format!("{}-{}", role.name, self.replica_of(node)),
        })
    }

    /// The total number of nodes of all roles. None if the server has no roles.
    pub fn nodes(&self) -> Option<u16> {
        self.roles.iter().map(|role| role.nodes).reduce(u16::saturating_add)
    }

    /// The role of a node, if there are roles.
    pub fn role_of(&self, node: NodeId) -> Option<&RolePlan> {
        let mut each = self.roles.iter().flat_map(|role| repeat_n(role, role.nodes.into()));
        each.nth(usize::from(node.0) - 1)
    }

    /// The port on which a node serves, if the workload states it.
    pub fn port_of(&self, node: NodeId) -> Option<u16> {
        let local = self.local_ports().find(|(_, owner)| *owner == node).map(|(port, _)| port);
        local.or(self.role_of(node).and_then(|role| role.port)).or(self.port)
    }

    /// The ports on localhost, each with its node.
    pub fn local_ports(&self) -> impl Iterator<Item = (u16, NodeId)> {
        let nodes = self.localhost.iter().zip((1..=u16::MAX).map(NodeId));
        nodes.flat_map(|(ports, node)| ports.all().iter().map(move |port| (*port, node)))
    }

    /// The number of nodes, if `localhost` or `names` lists them.
    pub fn listed_nodes(&self) -> Option<usize> {
        match self.localhost.len() {
            0 => self.names.as_ref()?.count(),
            count => Some(count),
        }
    }

    /// Whether chaos learns when a node becomes leader.
    pub fn reports_leaders(&self) -> bool {
        self.leader.is_some() || self.follows.is_some() || self.status.is_some()
    }

    /// Whether chaos learns when a node no longer leads.
    pub fn reports_step_downs(&self) -> bool {
        self.steps_down.is_some() || self.follows.is_some() || self.status.is_some()
    }

    /// Whether chaos learns whom each node follows.
    pub fn reports_followers(&self) -> bool {
        self.follows.is_some() || self.status.as_ref().is_some_and(|it| it.follows.is_some())
    }

    /// Whether the workload tests only leader election, because it reports leaders and has neither clients nor tests.
    pub fn is_election(&self) -> bool {
        let has_load = !self.client.is_none()
            || self.test.is_some()
            || self.tests.is_some()
            || self.templates.is_some();
        // Containers without clients get health checks instead. They may set `leader` only to aim faults at it.
        !has_load && self.reports_leaders() && (self.reports_step_downs() || !self.has_containers())
    }

    /// All ports that the workload states.
    pub fn ports(&self) -> impl Iterator<Item = u16> {
        self.roles.iter().filter_map(|role| role.port).chain(self.port)
    }

    /// The host names of a node: its id, and its role's name and its entry in `names` if those are valid host names.
    pub fn host_names(&self, node: NodeId) -> impl Iterator<Item = String> {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
        let role = self.role_of(node).map(|role| role.name.clone());
        let role = role.filter(|name| !name.is_empty() && name.chars().all(is_plain));
        // A resolver would parse a number as an address, and a name like `n1` already belongs to a node.
        let is_host = |name: &String| {
            name.starts_with(|c: char| c.is_ascii_alphabetic())
                && name.chars().all(is_plain)
                && name.parse::<NodeId>().is_err()
                && role.as_ref() != Some(name)
        };
        let name = |node| Member::new(self, node, Ipv4Addr::LOCALHOST, 0).name;
        // A name template yields the same names in each role, so only the first node with a name gets it.
        let is_first = |own: &String| (1..node.0).all(|earlier| name(NodeId(earlier)) != *own);
        let own = Some(name(node)).filter(|it| is_host(it) && is_first(it));
        role.into_iter().chain(own).chain([node.to_string()])
    }

    /// The new version of a node: a command, an image, a directory or a Compose file.
    pub fn upgrade_of(&self, node: NodeId) -> Option<&str> {
        self.role_of(node).map_or(&self.upgrade, |role| &role.upgrade).as_deref()
    }

    /// The pairs of nodes in [`ComposePlan::upgrade_order`].
    pub fn upgrade_order(&self) -> Vec<(NodeId, NodeId)> {
        let nodes = |name: &str| {
            let all = (1..=self.nodes().unwrap_or(0)).map(NodeId);
            Vec::from_iter(
                all.filter(|node| self.role_of(*node).is_some_and(|role| role.name == name)),
            )
        };
        let mut pairs = Vec::new();
        for (earlier, later) in self.compose.iter().flat_map(|compose| &compose.upgrade_order) {
            for earlier in nodes(earlier) {
                pairs.extend(nodes(later).into_iter().map(|later| (earlier, later)));
            }
        }
        pairs
    }

    /// Whether a fault of this name may be injected into a node.
    pub fn exposes(&self, node: NodeId, fault: &str) -> bool {
        let allowed = self.role_of(node).and_then(|role| role.faults.as_ref());
        allowed.is_none_or(|all| all.iter().any(|name| name == fault))
            && (fault != upgrade::KIND.name || self.upgrade_of(node).is_some())
    }

    /// The commands of nodes, clients and tests, and other texts that name their files.
    pub fn commands(&self) -> impl Iterator<Item = &String> {
        let client = match &self.client {
            ClientRules::Program(command) => Some(command),
            _ => None,
        };
        let of_rules = self.http().into_iter().flat_map(|rules| rules.command.values());
        let client = client.into_iter().chain(of_rules.flat_map(Rule::texts));
        let roles = self.roles.iter().flat_map(|role| role.upgrade.iter().chain([&role.run]));
        let test = self.test.iter().flat_map(|test| test.variables.values().chain([&test.run]));
        let tests = test.chain(self.template_directory()).chain(self.host_commands());
        let arguments = self.first_boot.iter().flat_map(|first| [&first.bootstrap, &first.join]);
        self.run
            .iter()
            .chain(arguments)
            .chain(&self.upgrade)
            .chain(roles)
            .chain(client)
            .chain(tests)
    }

    /// The environment variables that the workload needs: those in `env`, and those that headers and setup steps refer to.
    pub fn variables(&self) -> impl Iterator<Item = &str> {
        let of_rules = self.http().into_iter().flat_map(HttpRules::names_in_headers);
        let of_setup = self.setup.iter().flat_map(SetupStep::texts).flat_map(|text| names(text));
        let is_variable =
            |name: &&str| !PLACEHOLDERS.contains(name) && self.captured().all(|it| it != *name);
        self.env.iter().map(String::as_str).chain(of_rules.chain(of_setup).filter(is_variable))
    }

    pub fn http(&self) -> Option<&HttpRules> {
        match &self.client {
            ClientRules::Http(rules) => Some(rules),
            _ => None,
        }
    }

    /// Whether all keys would address the same object, because no request rule uses `${key}`. Transactions name their keys in their value.
    pub fn has_one_key(&self) -> bool {
        let names_key =
            |(f, rule): (&String, &Rule)| f == "create" || is_transaction(f) || rule.has("key");
        // A header such as an idempotency key also names `${key}`, but cannot select the object: reads do not get it.
        let selects = |header: &String| {
            PLACEHOLDERS.iter().all(|it| header.contains(&format!("${{{it}}}")) == (*it == "key"))
        };
        self.http().is_some_and(|rules| {
            !rules.operations().iter().any(names_key) && !rules.headers.values().any(selects)
        })
    }
}

/// Who runs a node, as the node sees it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum User {
    /// The user that chaos is, which is root in its namespaces.
    #[default]
    Own,
    /// A user without privileges, for programs that refuse to run as root.
    Ordinary,
}

impl User {
    fn is_own(&self) -> bool {
        *self == User::Own
    }
}

/// An error in a workload's description of a server.
#[derive(Debug)]
pub struct Mistake {
    /// The key of the workload that is wrong.
    pub key: &'static str,
    /// What is wrong.
    pub message: String,
}

/// How clients talk to the user's server.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum ClientRules {
    /// There are no clients, as in a test of leader election, of containers' health, or with test commands.
    #[default]
    None,
    /// This command starts a client, which gets requests as lines of JSON.
    Program(String),
    /// Clients send the HTTP requests, TCP lines or commands that these rules describe.
    Http(Box<HttpRules>),
    /// Clients speak the Redis protocol.
    Redis,
    /// Clients speak Maelstrom's protocol, as the nodes do among themselves.
    Maelstrom,
}

impl ClientRules {
    pub fn is_none(&self) -> bool {
        *self == ClientRules::None
    }
}

const REDIS: &str = "redis";
const MAELSTROM: &str = "maelstrom";

impl Serialize for ClientRules {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            ClientRules::None => serializer.serialize_none(),
            ClientRules::Program(command) => serializer.serialize_str(command),
            ClientRules::Http(rules) => rules.serialize(serializer),
            ClientRules::Redis => serializer.serialize_str(REDIS),
            ClientRules::Maelstrom => serializer.serialize_str(MAELSTROM),
        }
    }
}

impl<'de> Deserialize<'de> for ClientRules {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<ClientRules, D::Error> {
        deserializer.deserialize_any(RulesVisitor)
    }
}

/// Deserializes all forms of `ClientRules`. An untagged enum would too, but its errors do not say which key is wrong.
struct RulesVisitor;

impl<'de> Visitor<'de> for RulesVisitor {
    type Value = ClientRules;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "a command, `redis`, `maelstrom`, or a map with the rules for `http`, `tcp` or `command`"
        )
    }

    fn visit_str<E>(self, text: &str) -> Result<ClientRules, E> {
        Ok(match text {
            REDIS => ClientRules::Redis,
            MAELSTROM => ClientRules::Maelstrom,
            command => ClientRules::Program(command.to_owned()),
        })
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<ClientRules, A::Error> {
        let rules = HttpRules::deserialize(MapAccessDeserializer::new(map));
        rules.map(Box::new).map(ClientRules::Http)
    }
}

impl JsonSchema for ClientRules {
    fn schema_name() -> Cow<'static, str> {
        "Client".into()
    }
    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let rules = generator.subschema_for::<HttpRules>();
        json_schema!({
            "description": "how clients talk to the server: a command that starts a client, `redis`, `maelstrom`, or rules",
            "anyOf": [{ "type": "string" }, rules]
        })
    }
}
