//! The place of a node, and the processes that run there.

use chaos_node::{Nanos, NodeId, Options};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;

/// The place of a node in its cluster, for one run.
#[derive(Clone, Debug)]
pub struct Place {
    /// The node.
    pub node: NodeId,
    /// The address of each node, n1 first. A node has its address for itself, with all ports.
    pub addresses: Vec<Ipv4Addr>,
    /// The first of [`Place::PORTS`] ports that are the same for all nodes, and new in each run.
    pub first_port: u16,
    /// The node's folder. It is its working directory, empty at first, and survives a restart.
    pub data: PathBuf,
    /// A folder that the nodes of the cluster share, like a network drive. It is empty at first.
    pub drive: PathBuf,
    /// A folder that all runs of a campaign share, for files that take long to make. Its files must be
    /// the same for every run, and appear by a rename, because several runs may make them at once.
    pub shared: PathBuf,
    /// The settings of the workload.
    pub options: Options,
}

impl Place {
    /// How many ports a node can use.
    pub const PORTS: u16 = 4;

    /// All nodes, in order.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> + use<> {
        (1..=self.addresses.len() as u16).map(NodeId)
    }

    /// The address of this node.
    #[must_use]
    pub fn ip(&self) -> Ipv4Addr {
        self.ip_of(self.node)
    }

    /// The address of a node.
    ///
    /// # Panics
    /// If there is no such node.
    #[must_use]
    pub fn ip_of(&self, node: NodeId) -> Ipv4Addr {
        self.addresses[usize::from(node.0) - 1]
    }

    /// The port of a purpose: 0 is for clients, the others are free to use.
    ///
    /// # Panics
    /// If there are fewer ports.
    #[must_use]
    pub fn port(&self, purpose: u16) -> u16 {
        assert!(purpose < Place::PORTS, "a node has {} ports", Place::PORTS);
        self.first_port + purpose
    }

    /// The address and port of this node.
    #[must_use]
    pub fn socket(&self, purpose: u16) -> SocketAddr {
        SocketAddr::new(IpAddr::V4(self.ip()), self.port(purpose))
    }

    /// The node with this address.
    #[must_use]
    pub fn node_at(&self, ip: IpAddr) -> Option<NodeId> {
        self.nodes().find(|node| IpAddr::V4(self.ip_of(*node)) == ip)
    }

    /// The place of another node of the cluster. Its folder is unknown.
    #[must_use]
    pub fn of(&self, node: NodeId) -> Place {
        Place { node, data: PathBuf::new(), ..self.clone() }
    }
}

/// How to start a node.
#[derive(Clone, Debug, Default)]
pub struct Launch {
    /// The processes of the node. If one ends, the node has crashed.
    pub processes: Vec<Process>,
    /// Files in the node's folder, by their names. They are written before the first start only,
    /// because some systems rewrite their own configuration.
    pub files: Vec<(String, String)>,
    /// Runs the processes as an ordinary user, for software that refuses to run as root.
    pub ordinary_user: bool,
    /// How long to wait after the previous node when the cluster starts.
    pub delay: Nanos,
}

/// A process of a node.
#[derive(Clone, Debug, Default)]
pub struct Process {
    /// The program: the name of one of [`crate::System::programs`].
    pub program: String,
    /// Its arguments.
    pub args: Vec<String>,
    /// Environment variables. The process also gets `PATH`, and `HOME` and `TMPDIR` in the node's
    /// folder, and no others.
    pub env: Vec<(String, String)>,
    /// Whether it runs in the folder where chaos was started, instead of the node's folder.
    pub beside_chaos: bool,
}

impl Process {
    /// A process without arguments.
    #[must_use]
    pub fn new(program: &str) -> Process {
        Process { program: program.to_owned(), ..Process::default() }
    }

    /// Adds an argument.
    #[must_use]
    pub fn arg(mut self, arg: impl Into<String>) -> Process {
        self.args.push(arg.into());
        self
    }

    /// Adds arguments.
    #[must_use]
    pub fn args<T: Into<String>>(mut self, args: impl IntoIterator<Item = T>) -> Process {
        self.args.extend(args.into_iter().map(Into::into));
        self
    }

    /// Adds an environment variable.
    #[must_use]
    pub fn env(mut self, name: &str, value: impl Into<String>) -> Process {
        self.env.push((name.to_owned(), value.into()));
        self
    }
}

/// A program that a system needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Program {
    /// Its name, or its path.
    pub name: String,
    /// The Debian package that contains it, if any.
    pub package: Option<String>,
    /// Folders to search after those of `PATH`.
    pub folders: Vec<PathBuf>,
}

impl Program {
    /// A program of a Debian package.
    #[must_use]
    pub fn of_package(name: &str, package: &str) -> Program {
        let package = Some(package.to_owned());
        Program { name: name.to_owned(), package, folders: Vec::new() }
    }

    /// Searches this folder as well.
    #[must_use]
    pub fn or_in(mut self, folder: &str) -> Program {
        self.folders.push(PathBuf::from(folder));
        self
    }
}
