//! What the process backend asks of a target.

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

/// How nodes start.
pub trait Launcher: Send + Sync {
    /// What runs once they have started.
    fn software(&self) -> &dyn Software;

    /// Does slow work that all runs share. The tester is in its namespaces.
    fn install(&self) -> io::Result<()> {
        Ok(())
    }

    /// Its containers, if it has any.
    fn manifest(&self) -> Option<&Manifest> {
        None
    }

    /// The texts to hide in all that a run stores.
    fn secrets(&self, site: &Site) -> Vec<String> {
        let mut all = self.software().secrets(site);
        all.extend(self.manifest().map(Manifest::secrets).unwrap_or_default());
        all.sort();
        all.dedup();
        all
    }

    /// The addresses that nodes have besides their own.
    fn fixed_addresses(&self, _spec: &ClusterSpec) -> Vec<(NodeId, Ipv4Addr)> {
        Vec::new()
    }

    /// Adapts a site before any node starts.
    fn prepare(&self, _site: &mut Site) -> io::Result<()> {
        Ok(())
    }

    /// The nodes in the order in which they boot. A group starts when the one before is ready.
    fn groups(&self, spec: &ClusterSpec) -> Vec<Group>;

    /// Instead of groups: what a node waits for, and what its exit means.
    fn lifecycle(&self, _node: NodeId) -> Option<Lifecycle> {
        None
    }

    /// Whether a node has a file system of its own, all of which is on its disk.
    fn is_container(&self, _node: NodeId) -> bool {
        false
    }

    /// The directories that are not on a node's disk, as it sees them.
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

    /// Whether a node resolves them through the name server at [`NAME_SERVER`](crate::container::NAME_SERVER).
    fn asks_name_server(&self, _node: NodeId) -> bool {
        false
    }

    /// Whether all nodes could learn a new address of this one.
    fn may_renumber(&self, _node: NodeId) -> bool {
        false
    }

    /// Lets a container see what it uses.
    ///
    /// # Errors
    /// If it has not made its cgroup files yet.
    fn show_usage(&self, _site: &Site, _node: NodeId, _used: Used) -> io::Result<()> {
        Ok(())
    }

    /// The id of a service's container with this [layer](Start::layer). Its names resolve only while it runs.
    fn container_id(&self, _node: NodeId, _layer: u32) -> Option<String> {
        None
    }

    /// Whether the commands that follow the start of a node are over.
    fn has_run_hooks(&self, _site: &Site, _node: NodeId) -> bool {
        true
    }

    /// Runs a command inside a node, if that has a file system of its own.
    fn exec(&self, _site: &Site, _node: NodeId, _words: &[String]) -> Option<NodeCommand> {
        None
    }

    /// Whether a node that runs has got far enough for [`Launcher::exec`].
    fn can_exec(&self, _site: &Site, _node: NodeId) -> bool {
        true
    }

    /// The working directory in the container of a node.
    fn working_directory(&self, _node: NodeId) -> Option<&Path> {
        None
    }

    /// The processes of a node, and how long the next node of a booting cluster waits.
    fn launch(&self, site: &Site, start: Start) -> io::Result<(Vec<NodeCommand>, Nanos)>;

    /// How to find out that a booted cluster serves, besides a first read.
    fn probing(&self) -> Probing {
        Probing::default()
    }

    /// Why a node did not report that it is ready.
    fn not_ready(&self, symptoms: &Symptoms<'_>) -> String;

    /// Why the run tested nothing if the probe got no response. None if that is the cluster's own failure.
    fn not_serving(&self, why: &str, symptoms: &Symptoms<'_>) -> Option<String>;
}

/// The programs of a cluster, and their clients.
pub trait Software {
    fn habits(&self) -> Habits;

    /// Whether clients can do an operation of the profile.
    fn can(&self, _f: &str) -> bool {
        true
    }

    /// Its name, if its nodes cannot share the loopback device.
    fn needs_namespaces(&self) -> Option<&str> {
        None
    }

    /// The programs that chaos starts. They may start others.
    fn programs(&self) -> Vec<PathBuf>;

    /// Whether it can print its version.
    fn has_version(&self) -> bool {
        false
    }

    /// The version under test, as it prints it.
    fn version(&self) -> Option<String> {
        None
    }

    /// The variables that a command needs to look at a node.
    fn environment(&self, _at: &Place) -> Vec<(String, String)> {
        Vec::new()
    }

    /// Says what a line of a node's output means.
    fn read(&self, line: &[u8], at: &Place, means: &mut dyn FnMut(Output));

    /// Services that outlive the nodes, and that may report the messages between them.
    fn surroundings(
        &self,
        _site: &Site,
        _witness: Witness,
    ) -> io::Result<Option<Promise<'static, ()>>> {
        Ok(None)
    }

    /// One attempt to complete a cluster whose nodes are ready, for example by creating a table.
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

    /// Whether each client is a process, whose one link leads to all nodes.
    fn has_client_program(&self, _site: &Site) -> bool {
        false
    }

    fn connect<'a>(&'a self, site: &'a Rc<Site>, node: NodeId) -> Promise<'a, io::Result<Link>>;

    /// A failed request in words, if they say more than that the node was not reached.
    fn describe(&self, _at: &Place, _error: &io::Error) -> Option<String> {
        None
    }

    /// Why a finished run proves nothing, if its client may be wrong.
    fn doubt(&self, _execution: &Execution) -> Option<String> {
        None
    }
}

/// Facts about software.
#[derive(Clone, Copy, Debug)]
pub struct Habits {
    pub profile: Profile,
    pub storage: Storage,
    /// Whether nodes recognize a request that is sent again.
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

/// Where one cluster runs. Only its client processes change once nodes have started.
#[derive(Debug)]
pub struct Site {
    pub spec: ClusterSpec,
    pub world: WorldKind,
    /// Before the arena, which removes their directories.
    pub mounts: Vec<Mounted>,
    pub consoles: RefCell<Consoles>,
    pub client_costs: Rc<Cell<ClientCosts>>,
    pub arena: Arena,
    /// n1 first.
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
    /// Whether they print [`Output::Ready`].
    pub announces: bool,
    /// Whether the next group joins these nodes, so that they must serve before it starts.
    pub is_joined: bool,
}

/// One start of a node.
#[derive(Clone, Copy, Debug)]
pub struct Start {
    pub node: NodeId,
    /// From 1.
    pub number: u32,
    /// Whether it has never run on its present files.
    pub is_new: bool,
    /// Whether it gets the arguments of `first_boot`.
    pub is_first_boot: bool,
    /// How often it has changed between its old and its new version.
    pub version_changes: u32,
    /// How many writable layers the fault `recreate` has replaced.
    pub layer: u32,
}

impl Start {
    pub fn is_upgraded(&self) -> bool {
        self.version_changes % 2 == 1
    }
}

/// What a line of output means.
pub enum Output {
    /// It is part of the node's log.
    Log,
    Ready,
    /// With the machine's monotonic time and the node's own clock, if the node states them.
    Observed(Observation, Option<(Nanos, Nanos)>),
    Reached(String),
    /// The node's messages since its start.
    Sent(Sent),
    /// It should have been this, but was not.
    Unreadable(&'static str, String),
}

/// The steps of the probe.
#[derive(Default)]
pub struct Probing {
    /// The first request for a key creates its object.
    pub creates_keys: bool,
    /// A write to read back, if the client may be described wrongly.
    pub write: Option<Probe>,
    /// What may be wrong if it is not read back.
    pub hint: &'static str,
    /// Whether default timeouts grow with the latency of the first responses.
    pub adapts_timeouts: bool,
}

/// A node that did not start in time.
pub struct Symptoms<'a> {
    pub place: &'a Place,
    /// The end of its log, as the end of a sentence.
    pub log: String,
    pub listens_on: BTreeSet<SocketAddr>,
    /// The same for each node, n1 first.
    pub all_listeners: Vec<BTreeSet<SocketAddr>>,
    /// Whether the tester or a node waited long for a CPU.
    pub is_overloaded: bool,
}
