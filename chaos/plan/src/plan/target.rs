//! The system under test of a plan, and its kind.

use super::Property;
use super::lookup::needs_handle;
use super::server::{ClientRules, ServerPlan};
use super::stored::TargetFile;
use super::template::{CommandKind, TestCommand, TestPlan};
use crate::faults::NodeSpec;
use crate::names::Names;
use crate::vocabulary::Vocabulary;
use chaos_node::behaviour::RELEASE;
use chaos_node::{KAFKA, NodeConfig, NodeId, Options};
use serde::{Deserialize, Serialize};

/// The system under test.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "TargetFile", into = "TargetFile")]
pub struct TargetPlan {
    pub name: String,
    pub system: System,
    /// The name of the deliberate bug that is enabled.
    pub mutant: Option<String>,
    /// The target's own settings.
    pub options: Options,
    /// The shell command of the workload's `scenario`.
    pub scenario: Option<String>,
}

/// The programs that run the nodes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum System {
    /// A protocol or a system that chaos knows by its name.
    Known,
    /// The command of the user's program, which behaves like a node of a known protocol.
    Program(Vec<String>),
    /// The user's server or test command.
    Server(Box<ServerPlan>),
}

/// A [`System`], with a distinction between the ways in which a server starts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TargetKind<'a> {
    /// A protocol or a system that chaos knows by its name.
    Known,
    /// The user's program, which behaves like a node of a known protocol.
    Program(&'a [String]),
    /// The user's server, started by commands on the host.
    Commands(&'a ServerPlan),
    /// The user's server, of which at least one node runs in a container.
    Containers(&'a ServerPlan),
    /// One test command, without a cluster.
    Test(&'a TestPlan),
}

impl ServerPlan {
    fn kind(&self) -> TargetKind<'_> {
        match &self.test {
            Some(test) => TargetKind::Test(test),
            None if self.has_containers() => TargetKind::Containers(self),
            None => TargetKind::Commands(self),
        }
    }
}

impl TargetPlan {
    /// Whether the target's nodes run different programs.
    pub fn has_roles(&self) -> bool {
        self.server().is_some_and(|server| server.roles.len() > 1)
    }

    /// Whether the workload has the key `test`, `tests` or `scenario`, so that all of its plans run the same test commands.
    pub fn has_test_command(&self) -> bool {
        self.scenario.is_some()
            || self.server().is_some_and(|it| it.test.is_some() || it.tests.is_some())
    }

    pub fn scenario_command(&self) -> Option<TestCommand> {
        Some(TestCommand::shell("scenario", CommandKind::Scenario, None, self.scenario.as_ref()?))
    }

    /// Whether the violations of this property are named after failed tests.
    pub fn names_tests(&self, property: Property) -> bool {
        property == Property::TESTS || (property == Property::SCRIPT && self.scenario.is_some())
    }

    /// The name of the target option that stores the workload's key `test_results`.
    pub const TEST_RESULTS: &str = "test_results";

    /// The path or glob of the JUnit XML that its test command or suite writes.
    pub fn test_results(&self) -> Option<&str> {
        self.options.0.get(TargetPlan::TEST_RESULTS)?.as_text()
    }

    pub fn kind(&self) -> TargetKind<'_> {
        match &self.system {
            System::Known => TargetKind::Known,
            System::Program(words) => TargetKind::Program(words),
            System::Server(server) => server.kind(),
        }
    }

    pub fn server(&self) -> Option<&ServerPlan> {
        if let System::Server(server) = &self.system { Some(server) } else { None }
    }

    pub fn server_mut(&mut self) -> Option<&mut ServerPlan> {
        if let System::Server(server) = &mut self.system { Some(server) } else { None }
    }

    pub fn program(&self) -> Option<&[String]> {
        if let System::Program(words) = &self.system { Some(words) } else { None }
    }

    /// The number of nodes that clients talk to, in a cluster of this size. They are the first nodes.
    pub fn serving(&self, nodes: u16) -> u16 {
        self.server().and_then(ServerPlan::serving).unwrap_or(nodes)
    }

    /// Whether any node runs in a container.
    pub fn has_containers(&self) -> bool {
        matches!(self.kind(), TargetKind::Containers(_))
    }

    /// Whether the target runs the user's own programs, and not a system that chaos knows by name.
    pub fn has_user_files(&self) -> bool {
        self.kind() != TargetKind::Known || self.scenario.is_some()
    }

    /// Whether a run needs no file of the host.
    pub fn is_self_contained(&self) -> bool {
        self.server().is_some_and(ServerPlan::is_self_contained)
    }

    /// Whether the target has no client API, so that chaos sends it no operations.
    pub fn is_clientless(&self) -> bool {
        self.server().is_some_and(|server| server.client.is_none())
    }

    /// See [`ServerPlan::is_election`].
    pub fn is_election(&self) -> bool {
        self.server().is_some_and(ServerPlan::is_election)
    }

    pub fn has_client_program(&self) -> bool {
        self.server().is_some_and(|server| matches!(server.client, ClientRules::Program(_)))
    }

    /// Whether the client's commands get all addresses and choose a node themselves, so that chaos cannot know which node served.
    pub fn hides_serving_node(&self) -> bool {
        let Some(rules) = self.server().and_then(|server| server.http()) else {
            return false;
        };
        let of_one_node = ["address", "ip", "node", "number", "index", "name"];
        rules
            .operations()
            .values()
            .any(|rule| rule.has("addresses") && !of_one_node.iter().any(|name| rule.has(name)))
    }

    pub fn is_own_operation(&self, f: &str) -> bool {
        self.server().is_some_and(|server| server.own_operations.names.contains(f))
    }

    /// Whether a Kafka-style poll may advance its consumer's offset even if chaos gets no response. For Maelstrom, chaos keeps the offset.
    pub fn keeps_poll_position(&self) -> bool {
        self.server().is_some_and(|server| {
            server.api == KAFKA.name && server.client != ClientRules::Maelstrom
        })
    }

    /// Whether releasing a lock needs a handle, such as a lease id, from the response that granted it.
    pub fn releases_by_id(&self) -> bool {
        self.server().and_then(ServerPlan::http).is_some_and(|rules| needs_handle(rules, RELEASE))
    }

    /// Whether the target is one test command, without a cluster.
    pub fn is_test(&self) -> bool {
        matches!(self.kind(), TargetKind::Test(_))
    }

    /// Whether both targets run the same programs on their nodes. Settings and mutants do not matter.
    pub fn runs_like(&self, other: &TargetPlan) -> bool {
        self.name == other.name && self.system == other.system
    }

    /// The configuration of n1 in a cluster of this size, with which the target's settings are validated.
    pub fn first_node(&self, nodes: u16) -> NodeConfig {
        NodeConfig {
            id: NodeId(1),
            nodes: (1..=nodes).map(NodeId).collect(),
            mutant: self.mutant.clone(),
            options: self.options.clone(),
        }
    }
}

impl TargetPlan {
    pub fn names(&self) -> Names {
        let server = self.server().filter(|it| it.compose.is_some() || it.roles.len() > 1);
        self.named(|node| server?.role_name(NodeId(node)))
    }

    pub fn vocabulary(&self) -> Vocabulary {
        Vocabulary::of(&self.name, &self.options)
    }

    /// The names by which a workload may refer to nodes, including role names. Outside Compose, a role whose name is a node
    /// selector, such as `leader`, is left out, so that the selector keeps its meaning.
    pub fn aliases(&self) -> Names {
        let name = |node| {
            let (server, node) = (self.server()?, NodeId(node));
            let is_reserved = server.role_of(node)?.name.parse::<NodeSpec>().is_ok();
            match is_reserved && server.compose.is_none() {
                true => Some(node.to_string()),
                false => server.role_name(node),
            }
        };
        self.named(name)
    }

    fn named(&self, name: impl Fn(u16) -> Option<String>) -> Names {
        let are_services = self.server().is_some_and(|it| it.compose.is_some());
        Names::new((1..=u16::MAX).map_while(name).collect(), are_services)
    }
}
