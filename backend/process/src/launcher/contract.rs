//! The traits through which the process backend starts the nodes of a target and talks to them.

use super::client_process::ClientCosts;
use super::consoles::Consoles;
use super::link::Link;
use crate::container::cgroup::Used;
use crate::container::{Lifecycle, Manifest, Mounted};
use crate::{Arena, NodeCommand};
use chaos_network::Sent;
use chaos_node::behaviour::Probe;
use chaos_node::{Nanos, NodeId, Observation, Profile};
use chaos_plan::plan::ClusterSpec;
use chaos_property::Execution;
use chaos_run::world::{Storage, WorldKind};
use chaos_system::{Place, Promise, Witness};
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::rc::Rc;

/// Starts the nodes of one kind of target.
pub trait Launcher: Send + Sync {
    /// The software that the nodes run.
    fn software(&self) -> &dyn Software;

    /// Does the slow preparation that all runs share. It is called after chaos has entered its namespaces.
    fn install(&self) -> io::Result<()> {
        Ok(())
    }

    /// The description of the target's containers, if it has any.
    fn manifest(&self) -> Option<&Manifest> {
        None
    }

    /// The secrets to remove from all that a run stores.
    fn secrets(&self, site: &Site) -> Vec<String> {
        let mut all = self.software().secrets(site);
        all.extend(self.manifest().map_or_default(Manifest::secrets));
        all.sort();
        all.dedup();
        all
    }

    /// The static IP addresses that nodes have in addition to those that chaos assigns.
    fn fixed_addresses(&self, _spec: &ClusterSpec) -> Vec<(NodeId, Ipv4Addr)> {
        Vec::new()
    }

    /// Adapts the site, such as its ports and host names, before any node starts.
    fn prepare(&self, _site: &mut Site) -> io::Result<()> {
        Ok(())
    }

    /// The groups of nodes, in boot order. A group starts when the previous one is ready.
    fn groups(&self, spec: &ClusterSpec) -> Vec<Group>;

    /// The dependencies, health check and restart policy of a container. Containers boot by these, and have no groups.
    fn lifecycle(&self, _node: NodeId) -> Option<Lifecycle> {
        None
    }

    /// Whether a node has a file system of its own, all of which is on its disk.
    fn is_container(&self, _node: NodeId) -> bool {
        false
    }

    /// The paths that a node can use but that are not on its disk, so that disk faults miss them.
    fn elsewhere(&self, site: &Site, node: NodeId) -> Vec<PathBuf> {
        site.place(node).drive.canonicalize().into_iter().collect()
    }

    /// The host names that a node knows, with the nodes that they stand for.
    fn names(&self, spec: &ClusterSpec, _node: NodeId) -> Vec<(String, NodeId)> {
        let of = |node| {
            spec.target
                .server()
                .into_iter()
                .flat_map(move |it| it.host_names(node))
                .map(move |it| (it, node))
        };
        spec.node_ids().flat_map(of).collect()
    }

    /// Whether a node resolves host names through the name server at [`NAME_SERVER`](crate::container::NAME_SERVER).
    fn asks_name_server(&self, _node: NodeId) -> bool {
        false
    }

    /// Whether this node may get a new IP address, which requires that all other nodes can learn it from DNS.
    fn may_renumber(&self, _node: NodeId) -> bool {
        false
    }

    /// Writes a container's resource usage to the cgroup files that it sees.
    ///
    /// # Errors
    /// If the container has not created its cgroup files yet.
    fn show_usage(&self, _site: &Site, _node: NodeId, _used: Used) -> io::Result<()> {
        Ok(())
    }

    /// The container id of a Compose service with this [layer](Start::layer). The names of a node with an id resolve only
    /// while it runs.
    fn container_id(&self, _node: NodeId, _layer: u32) -> Option<String> {
        None
    }

    /// Whether the node's `post_start` hooks have finished.
    fn has_run_hooks(&self, _site: &Site, _node: NodeId) -> bool {
        true
    }

    /// The command that runs `words` inside a node, like `docker exec`. `None` if the node has no environment of its own.
    fn exec(&self, _site: &Site, _node: NodeId, _words: &[String]) -> Option<NodeCommand> {
        None
    }

    /// Whether a running node has started far enough for [`Launcher::exec`].
    fn can_exec(&self, _site: &Site, _node: NodeId) -> bool {
        true
    }

    /// The working directory in the container of a node.
    fn working_directory(&self, _node: NodeId) -> Option<&Path> {
        None
    }

    /// The commands that start a node's processes, and how long the boot should wait before it starts the next node.
    fn launch(&self, site: &Site, start: Start) -> io::Result<(Vec<NodeCommand>, Nanos)>;

    /// What the boot's probe does after its first read, to confirm that the cluster serves.
    fn probing(&self) -> Probing {
        Probing::default()
    }

    /// The error message for a node that did not announce in time that it is ready.
    fn not_ready(&self, symptoms: &Symptoms<'_>) -> String;

    /// The reason why the run is inconclusive if the boot's probe got no response. `None` if the system under test is to
    /// blame, so that the checks judge the run.
    fn not_serving(&self, why: &str, symptoms: &Symptoms<'_>) -> Option<String>;
}

/// The programs of a cluster, and their clients.
pub trait Software {
    fn habits(&self) -> Habits;

    /// Whether clients support the operation `f` of the client API.
    fn can(&self, _f: &str) -> bool {
        true
    }

    /// The name of the software, if its nodes need network namespaces and cannot share the loopback device.
    fn needs_namespaces(&self) -> Option<&str> {
        None
    }

    /// The executables that chaos starts directly. They may start others.
    fn programs(&self) -> Vec<PathBuf>;

    /// Whether the software can print its version.
    fn has_version(&self) -> bool {
        false
    }

    /// The version under test, as the software prints it.
    fn version(&self) -> Option<String> {
        None
    }

    /// The environment variables with which a user's command can reach a node.
    fn environment(&self, _at: &Place) -> Vec<(String, String)> {
        Vec::new()
    }

    /// Parses a line of a node's output, and calls `means` with each meaning that it has.
    fn read(&self, line: &[u8], at: &Place, means: &mut dyn FnMut(Output));

    /// Starts helper services that outlive the nodes. They may report the messages between nodes to the witness.
    fn surroundings(
        &self,
        _site: &Site,
        _witness: Witness,
    ) -> io::Result<Option<Promise<'static, ()>>> {
        Ok(None)
    }

    /// Tries once to initialize a cluster whose nodes are ready, for example by creating a table. Returns whether that is
    /// done.
    fn complete<'a>(&'a self, _site: &'a Site) -> Promise<'a, io::Result<bool>> {
        Box::pin(async { Ok(true) })
    }

    /// See [`chaos_system::System::set_up`].
    fn set_up<'a>(
        &'a self,
        _step: usize,
        _output: &'a str,
        _site: &'a Site,
    ) -> Promise<'a, io::Result<String>> {
        Box::pin(async { Ok(String::new()) })
    }

    /// See [`chaos_system::System::captured`].
    fn captured(&self, _site: &Site) -> Vec<(String, String)> {
        Vec::new()
    }

    /// See [`chaos_system::System::secrets`].
    fn secrets(&self, _site: &Site) -> Vec<String> {
        Vec::new()
    }

    /// See [`chaos_system::System::warm_up`].
    fn warm_up<'a>(&'a self, _site: &'a Site) -> Promise<'a, io::Result<()>> {
        Box::pin(async { Ok(()) })
    }

    /// Whether each client is a process of the user's, which chaos reaches through one link for all nodes.
    fn has_client_program(&self, _site: &Site) -> bool {
        false
    }

    fn connect<'a>(&'a self, site: &'a Rc<Site>, node: NodeId) -> Promise<'a, io::Result<Link>>;

    /// Describes the error of a request, unless it only means that the node was unreachable.
    fn describe(&self, _at: &Place, _error: &io::Error) -> Option<String> {
        None
    }

    /// Why a finished run is inconclusive, if its history suggests that the workload describes the client wrongly.
    fn doubt(&self, _execution: &Execution) -> Option<String> {
        None
    }
}

/// The fixed characteristics of a target's software.
#[derive(Clone, Copy, Debug)]
pub struct Habits {
    pub profile: Profile,
    pub storage: Storage,
    /// Whether nodes deduplicate requests, so that a client can safely retry any operation.
    pub deduplicates: bool,
    /// Whether a node may have many processes and threads.
    pub forks: bool,
    /// Whether nodes start in milliseconds, and respond as fast.
    pub is_light: bool,
    /// How long a cluster may take until it serves.
    pub boot_timeout: Nanos,
    /// How many clusters one CPU can run without delaying them.
    pub clusters_per_cpu: usize,
}

/// The specification and the resources of one cluster. Once nodes have started, only the state of its client processes
/// changes.
#[derive(Debug)]
pub struct Site {
    pub spec: ClusterSpec,
    pub world: WorldKind,
    /// The mounts of containers. This field precedes `arena`, because they must be unmounted before the arena removes their
    /// directories.
    pub mounts: Vec<Mounted>,
    pub consoles: RefCell<Consoles>,
    pub client_costs: Rc<Cell<ClientCosts>>,
    pub arena: Arena,
    /// The addresses and directories of each node, n1 first.
    pub places: Vec<Place>,
}

impl Site {
    pub fn place(&self, node: NodeId) -> &Place {
        &self.places[usize::from(node.0) - 1]
    }
}

/// Nodes that boot together.
pub struct Group {
    pub nodes: Vec<NodeId>,
    /// Whether these nodes announce that they are [ready](Output::Ready).
    pub announces: bool,
    /// Whether the next group joins these nodes, so that they must serve before it starts.
    pub is_joined: bool,
}

/// One start of a node.
#[derive(Clone, Copy, Debug)]
pub struct Start {
    pub node: NodeId,
    /// Which start of the node this is, counted from 1.
    pub number: u32,
    /// Whether the node has never run on its present data directory, as at its first start or after a wipe.
    pub is_new: bool,
    /// Whether the node gets the arguments of the workload's `first_boot`.
    pub is_first_boot: bool,
    /// How often the node has switched between its old and its new version.
    pub version_changes: u32,
    /// How often the fault `recreate` has replaced the container's writable layer.
    pub layer: u32,
}

impl Start {
    pub fn is_upgraded(&self) -> bool {
        self.version_changes % 2 == 1
    }
}

/// What a line of a node's output means.
pub enum Output {
    /// The line belongs in the node's log.
    Log,
    Ready,
    /// An observation for the trace, with the machine's monotonic time and the node's own clock if the node states them.
    Observed(Observation, Option<(Nanos, Nanos)>),
    Reached(String),
    /// The counts of the messages that the node has sent since its start.
    Sent(Sent),
    /// A line that did not parse: what was expected, and the error.
    Unreadable(&'static str, String),
}

/// The optional steps of the probe, which sends requests until a booting cluster serves.
#[derive(Default)]
pub struct Probing {
    /// Whether the first request for a key creates its object, so that the probe must request each key once.
    pub creates_keys: bool,
    /// A write that the probe sends and reads back, to detect a client that the workload describes wrongly.
    pub write: Option<Probe>,
    /// A hint for the error message if that write is not read back.
    pub hint: &'static str,
    /// Whether default timeouts grow with the latency of the first responses.
    pub adapts_timeouts: bool,
}

/// What is known of a node that did not start in time, for an error message.
pub struct Symptoms<'a> {
    pub place: &'a Place,
    /// The end of the node's log, worded to be appended to a sentence.
    pub log: String,
    pub listens_on: BTreeSet<SocketAddr>,
    /// The addresses on which each node listens, n1 first.
    pub all_listeners: Vec<BTreeSet<SocketAddr>>,
    /// Whether chaos or a node has waited long for a CPU.
    pub is_overloaded: bool,
}
