//! Places for clusters, each for one run at a time.
//!
//! To make the network of a cluster costs milliseconds, and the kernel needs a while to remove it
//! again. So each network is used over and over: an [`Arena`] is a lease of one of the [`Slot`]s
//! that [`Arenas`] keeps.

use crate::account::Account;
use crate::fork_server::Forking;
use crate::host::true_time;
use crate::namespaces::{NamespaceThread, Netns, own_network};
use crate::node::{Base, Body, Confinement, NodeCommand, NodeProcess, start};
use crate::rewiring::Rewiring;
use crate::stderr::StderrThread;
use crate::view::{Layout, View, Visible};
use crate::volumes::share_mounts;
use crate::wire;
use chaos_backend_switch::addresses::{
    Addresses, Fixed, LocalPorts, MOST_NODES, MOST_SLOTS, Ports, collides, on_loopback, on_wire,
};
use chaos_backend_switch::middlebox::{Middlebox, SharedLocalhost};
use chaos_backend_switch::relay::{RelayThread, Relays};
use chaos_backend_switch::rtnl::Rtnl;
use chaos_backend_switch::switch::{Port, SharedLinks, Switch};
use chaos_backend_sys::isolate::protect_host;
use chaos_network::{Endpoint, Links};
use chaos_node::{Nanos, NodeId, Options};
use chaos_os::sync::lock;
use chaos_plan::facts::capture::Capture;
use chaos_plan::facts::written::Written;
use chaos_plan::plan::TargetPlan;
use chaos_property::Execution;
use chaos_system::Place;
use nix::mount::{MsFlags, mount};
use socket2::{Domain, Protocol, Socket, Type};
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::os::unix::fs::chown;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::{fs, io, thread};
use tokio::sync::oneshot;

/// A pool of arenas. Cloning it is cheap.
#[derive(Clone, Debug)]
pub struct Arenas {
    pool: Arc<Pool>,
}

/// The place of one cluster for one run. Dropping it kills the nodes, loses all frames under way,
/// removes the nodes' files and makes room for the next run. That takes some milliseconds.
#[derive(Debug)]
pub struct Arena {
    pool: Arc<Pool>,
    /// There until the drop.
    slot: Option<Slot>,
    epoch: Nanos,
    ports: Ports,
    relays: Option<Relays>,
    bodies: Mutex<Vec<Arc<Body>>>,
    rewiring: Mutex<Rewiring>,
    /// The file that clients see as `/etc/hosts`. Each node has a copy.
    hosts: OnceLock<PathBuf>,
    /// The nodes that run in the network of another one, each with that node.
    sidecars: BTreeMap<NodeId, NodeId>,
    view: Option<View>,
}

/// Why there is no arena.
#[derive(Debug, thiserror::Error)]
pub enum ArenaError {
    #[error("a cluster has 1 to {MOST_NODES} nodes, not {0}")]
    Nodes(u16),
    #[error("at most {MOST_SLOTS} clusters can run at once")]
    Full,
    #[error(
        "cannot {0}: too many open files; raise the limit (`ulimit -n`) or run fewer clusters at \
         once"
    )]
    Files(String),
    #[error("cannot {what}: {source}")]
    System { what: String, source: io::Error },
}

/// What all arenas share.
#[derive(Debug)]
struct Pool {
    network: Network,
    forking: Mutex<Forking>,
    launcher: NamespaceThread,
    stderr: Arc<StderrThread>,
    slots: Mutex<Slots>,
    runs: AtomicU32,
    /// Set if each run gets a private view of the host's files.
    views: OnceLock<(Arc<Layout>, Visible)>,
    /// The user who has started chaos, unless that is root.
    caller: OnceLock<Account>,
    /// Dropped last: it removes the nodes' files.
    base: Arc<Base>,
}

/// What carries messages between nodes.
#[derive(Debug)]
enum Network {
    Wired { home: Arc<Netns>, switch: Switch },
    Relayed { thread: RelayThread, why: String },
}

/// The network of one cluster, and its place among the others.
#[derive(Debug)]
struct Slot {
    number: u8,
    nodes: u16,
    fixed: Fixed,
    local: LocalPorts,
    /// The namespace of client programs, if they need the localhost of the nodes.
    programs: Option<Arc<Netns>>,
    /// The namespace of each node, n1 first; empty on loopback.
    homes: Vec<Arc<Netns>>,
    links: Arc<SharedLinks>,
}

#[derive(Debug, Default)]
struct Slots {
    free: Vec<Slot>,
    made: usize,
}

impl Arenas {
    /// `loopback` is the reason for using the loopback device, if there are no namespaces.
    pub(crate) fn new(base: Base, loopback: Option<String>) -> io::Result<Arenas> {
        let pids = base.home.is_some().then(|| base.watchdog.namespace()).transpose()?;
        let network = match &base.home {
            Some(home) => Network::Wired { home: home.clone(), switch: Switch::start()? },
            None => {
                let why = loopback.unwrap_or_default();
                Network::Relayed { thread: RelayThread::start()?, why }
            }
        };
        let (launcher, stderr) = (NamespaceThread::start(pids)?, StderrThread::start()?);
        let (slots, runs, base) = (Mutex::default(), AtomicU32::new(0), Arc::new(base));
        let (forking, views, caller) = (Mutex::default(), OnceLock::new(), OnceLock::new());
        let pool = Pool { network, forking, launcher, stderr, slots, runs, views, caller, base };
        Ok(Arenas { pool: Arc::new(pool) })
    }

    /// Lets a [fork server](crate::fork_server) start the nodes that this program hosts.
    #[must_use]
    pub fn with_fork_server(self) -> Arenas {
        *lock(&self.pool.forking) = Forking::Wanted;
        self
    }

    /// The folder of all nodes' files.
    pub fn files(&self) -> &Path {
        &self.pool.base.files
    }

    /// Lets tests run as this user.
    #[must_use]
    pub fn with_user(self, caller: Option<Account>) -> Arenas {
        if let Some(caller) = caller {
            self.pool.caller.get_or_init(|| caller);
        }
        self
    }

    /// Keeps each later run from changing the host or reaching its sockets.
    ///
    /// # Errors
    /// If the kernel cannot mount a view.
    pub fn protect_host(&self, visible: Visible) -> io::Result<()> {
        let Base { memory, files, scratch, .. } = &*self.pool.base;
        let memory = memory.ok_or(io::ErrorKind::Unsupported)?;
        // chaos mounts some files of a run after its view exists.
        if files != memory {
            mount(Some(files), files, None::<&str>, MsFlags::MS_BIND, None::<&str>)?;
        }
        share_mounts(files)?;
        let layout = Layout::of_host(&visible, &[memory, files], scratch)?;
        self.pool.launcher.run(protect_host)?;
        self.pool.views.get_or_init(|| (Arc::new(layout), visible));
        Ok(())
    }

    /// What the views of runs have, if runs get views.
    pub(crate) fn layout(&self) -> Option<&Layout> {
        self.pool.views.get().map(|(layout, _)| &**layout)
    }

    /// See [`Visible::explain`].
    pub(crate) fn name_hidden_path(&self, target: &TargetPlan, execution: &mut Execution) {
        if let Some((_, visible)) = self.pool.views.get() {
            visible.explain(target, execution);
        }
    }

    /// Why nodes share the loopback device, if they do.
    pub fn loopback(&self) -> Option<&str> {
        match &self.pool.network {
            Network::Wired { .. } => None,
            Network::Relayed { why, .. } => Some(why),
        }
    }

    /// An arena for a cluster with these links, whose last endpoint is the clients'. Blocks for
    /// some milliseconds if its network is to be made.
    ///
    /// # Errors
    /// If there is no cluster of that size, the kernel refuses to make one more, or the nodes'
    /// folders cannot be made.
    pub fn acquire(&self, links: Links) -> Result<Arena, ArenaError> {
        self.acquire_with(links, Fixed::new(), LocalPorts::new())
    }

    /// The same for nodes with fixed addresses, or with ports on localhost.
    pub(crate) fn acquire_with(
        &self,
        links: Links,
        fixed: Fixed,
        local: LocalPorts,
    ) -> Result<Arena, ArenaError> {
        let pool = self.pool.clone();
        let slot = pool.take(links.clients().0, fixed, local)?;
        let ports = Ports::of_run(pool.runs.fetch_add(1, Ordering::Relaxed));
        let prepared = pool.make_folders(&slot);
        let epoch = slot.links.open(links);
        if !slot.local.is_empty() {
            let localhost = SharedLocalhost::new(slot.number, slot.nodes, &slot.local);
            slot.links.share_localhost(localhost);
        }
        let (bodies, hosts) = (Mutex::default(), OnceLock::new());
        let rewiring = Mutex::new(Rewiring::new(slot.number, slot.nodes, slot.fixed.clone()));
        // From here on, whatever fails: the drop gives the slot back.
        let mut arena = Arena {
            pool,
            slot: Some(slot),
            epoch,
            ports,
            relays: None,
            bodies,
            rewiring,
            hosts,
            sidecars: BTreeMap::new(),
            view: None,
        };
        prepared.map_err(ArenaError::system("make the nodes' folders"))?;
        arena.relays = arena.relay().map_err(ArenaError::system("relay between nodes"))?;
        Ok(arena)
    }
}

impl Pool {
    /// A free slot for a cluster of this size, or a new one.
    fn take(&self, nodes: u16, fixed: Fixed, local: LocalPorts) -> Result<Slot, ArenaError> {
        if !(1..=MOST_NODES).contains(&nodes) {
            return Err(ArenaError::Nodes(nodes));
        }
        let number =
            {
                let mut slots = self.slots();
                if let Some(free) = slots.free.iter().rposition(|slot| {
                    slot.nodes == nodes && slot.fixed == fixed && slot.local == local
                }) {
                    let slot = slots.free.swap_remove(free);
                    drop(slots);
                    return self.reuse(slot).map_err(ArenaError::system("renew a network"));
                }
                let mut unused = (0..=u8::MAX).skip(slots.made);
                let number = unused.find(|it| !collides(*it, &fixed)).ok_or(ArenaError::Full)?;
                slots.made = usize::from(number) + 1;
                number
            };
        let what = format!("make a network for {nodes} nodes");
        self.make(number, nodes, fixed, local, Arc::default()).map_err(ArenaError::system(what))
    }

    /// A cluster on localhost gets new namespaces. The connections of the last run outlive their processes, and would
    /// keep a program without `SO_REUSEADDR` from its port.
    fn reuse(&self, slot: Slot) -> io::Result<Slot> {
        if slot.local.is_empty() {
            return Ok(slot);
        }
        let Slot { number, nodes, fixed, local, links, .. } = slot;
        self.launcher.run(move || wire::remove_clients(number))?;
        self.make(number, nodes, fixed, local, links)
    }

    fn make(
        &self,
        number: u8,
        nodes: u16,
        fixed: Fixed,
        local: LocalPorts,
        links: Arc<SharedLinks>,
    ) -> io::Result<Slot> {
        let (mut homes, mut programs) = (Vec::new(), None);
        if let Network::Wired { home, switch } = &self.network {
            let (home, aliases, ports) = (home.clone(), fixed.clone(), local.clone());
            let (wires, rtnl) =
                self.launcher.run(move || wire::lay(number, nodes, &aliases, &ports, &home))?;
            let port = Port {
                slot: number,
                nodes,
                fixed: fixed.clone(),
                local: local.clone(),
                tap: Arc::new(wires.tap),
                loopbacks: wires.loopbacks,
                links: links.clone(),
            };
            switch.plug(port, rtnl)?;
            (homes, programs) = (wires.nodes, wires.programs);
        }
        Ok(Slot { number, nodes, fixed, local, programs, homes, links })
    }

    fn slots(&self) -> MutexGuard<'_, Slots> {
        self.slots.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The folder of all files of a slot.
    fn folder(&self, slot: u8) -> PathBuf {
        self.base.files.join(format!("cluster-{slot}"))
    }

    /// The folder that the nodes of a cluster share.
    fn drive(&self, slot: u8) -> PathBuf {
        self.folder(slot).join("drive")
    }

    /// The folder that all runs share.
    fn shared(&self) -> PathBuf {
        self.base.files.join("shared")
    }

    /// Makes an empty folder for each node, and one for all of them.
    fn make_folders(&self, slot: &Slot) -> io::Result<()> {
        self.wipe(slot.number)?;
        fs::create_dir_all(self.shared())?;
        let folder = self.folder(slot.number);
        fs::create_dir_all(self.drive(slot.number))?;
        (1..=slot.nodes)
            .map(NodeId)
            .try_for_each(|n| fs::create_dir_all(folder.join(n.to_string())))
    }

    fn wipe(&self, slot: u8) -> io::Result<()> {
        match fs::remove_dir_all(self.folder(slot)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        }
    }
}

impl Arena {
    /// When the arena was acquired, by the machine's monotonic clock.
    pub fn epoch(&self) -> Nanos {
        self.epoch
    }

    /// True time since the epoch.
    pub fn now(&self) -> Nanos {
        true_time().saturating_sub(self.epoch)
    }

    /// Works on the links between two messages, given the time since the epoch. The network of the
    /// whole cluster waits for it.
    pub fn with_links<R>(&self, work: impl FnOnce(&mut Links, Nanos) -> R) -> R {
        self.slot().links.with(work)
    }

    /// The same for work on the totals of the links, which first get what the kernel has carried.
    pub fn with_traffic<R>(&self, work: impl FnOnce(&mut Links) -> R) -> R {
        self.slot().links.with_traffic(work)
    }

    /// The same for what changes frames.
    pub(crate) fn with_middlebox<R>(&self, work: impl FnOnce(&mut Middlebox) -> R) -> R {
        self.slot().links.with_middlebox(work)
    }

    /// Captures the packets between nodes from now on.
    pub(crate) fn start_capture(&self) {
        self.slot().links.swap_capture(Some(Capture::default()));
    }

    pub(crate) fn take_capture(&self) -> Capture {
        self.slot().links.swap_capture(None).unwrap_or_default()
    }

    /// Frames of this run that the tester lost against the rules of the links, because a queue was
    /// full.
    pub fn lost(&self) -> u64 {
        self.slot().links.lost()
    }

    /// By how much frames of this run were late at most since the last call, because the tester waited for
    /// a processor.
    pub fn take_late(&self) -> Nanos {
        self.slot().links.take_late()
    }

    /// For how long at least one frame of this run has waited for the tester since the last call.
    pub fn take_stalled(&self) -> Nanos {
        self.slot().links.take_stalled()
    }

    /// Where a node listens and reaches the others. They hold until the arena is dropped.
    ///
    /// # Panics
    /// If there is no such node; so do all functions here that take one.
    pub fn addresses(&self, node: NodeId) -> Addresses {
        let own = self.address(node);
        let others = (1..=self.slot().nodes).map(NodeId).filter(|peer| *peer != node);
        let peer = |peer| (peer, self.peer_address(node, peer));
        Addresses {
            peer_address: self.ports.peer(own),
            client_address: self.ports.client(own),
            peers: others.map(peer).collect(),
        }
    }

    /// The places of all nodes for software that was not written for chaos, n1 first.
    pub fn places(&self, options: &Options) -> Vec<Place> {
        let nodes: Vec<NodeId> = (1..=self.slot().nodes).map(NodeId).collect();
        let addresses: Vec<Ipv4Addr> = nodes.iter().map(|node| self.address(*node)).collect();
        let place = |node: NodeId| Place {
            node,
            addresses: addresses.clone(),
            first_port: self.ports.first,
            data: self.data_dir(node),
            drive: self.pool.drive(self.slot().number),
            shared: self.pool.shared(),
            options: options.clone(),
        };
        nodes.into_iter().map(place).collect()
    }

    /// Begins to connect a client to a node: non-blocking, without Nagle's delay, and perhaps not
    /// connected yet when it returns.
    ///
    /// # Errors
    /// If there is no socket left, or the node refuses at once.
    pub fn connect(&self, node: NodeId) -> io::Result<TcpStream> {
        let socket = Socket::new(Domain::IPV4, Type::STREAM.nonblocking(), Some(Protocol::TCP))?;
        socket.set_tcp_nodelay(true)?;
        match socket.connect(&self.ports.client(self.address(node)).into()) {
            Err(error) if error.raw_os_error() != Some(libc::EINPROGRESS) => Err(error),
            _ => Ok(socket.into()),
        }
    }

    /// The folder of all nodes' files.
    pub fn files(&self) -> &Path {
        &self.pool.base.files
    }

    /// Gives the processes of this run a private view of the host's files, if the pool protects those.
    pub(crate) async fn create_view(&mut self) -> io::Result<()> {
        let Some((layout, _)) = self.pool.views.get() else { return Ok(()) };
        let (layout, (created, view)) = (layout.clone(), oneshot::channel());
        let own = [self.pool.folder(self.slot().number), self.pool.shared()];
        thread::Builder::new().spawn(move || created.send(View::create(layout, &own)).is_ok())?;
        self.view = Some(view.await.map_err(io::Error::other)??);
        Ok(())
    }

    /// What the run has changed in the working directory of its view.
    pub(crate) fn written(&self) -> Written {
        self.view.as_ref().map(View::written).unwrap_or_default()
    }

    /// Where chaos finds what this run's processes have at an absolute path.
    pub(crate) fn locate(&self, path: &Path) -> PathBuf {
        self.view.as_ref().map_or_else(|| path.to_owned(), |view| view.locate(path))
    }

    /// Lets processes that are [`User::Caller`](crate::User::Caller) write in a directory of the run.
    pub(crate) fn give_to_caller(&self, directory: &Path) -> io::Result<()> {
        match self.pool.caller.get() {
            Some(caller) if !caller.is_tester => chown(directory, Some(caller.user), None),
            _ => Ok(()),
        }
    }

    fn confinement(&self, hosts: Option<PathBuf>) -> Confinement {
        Confinement { hosts, view: self.view.clone(), caller: self.pool.caller.get().cloned() }
    }

    /// The node's files: empty when the arena is acquired, kept when the node is killed.
    pub fn data_dir(&self, node: NodeId) -> PathBuf {
        self.pool.folder(self.slot().number).join(self.known(node).to_string())
    }

    /// Lets nodes that start from now on resolve these names, before those of the machine's `/etc/hosts`.
    ///
    /// # Errors
    /// If the file cannot be written.
    pub fn name_nodes(&self, names: &[(NodeId, String)]) -> io::Result<()> {
        let own = names.iter().map(|(node, name)| format!("{} {name}\n", self.address(*node)));
        let mut text = own.collect::<String>().into_bytes();
        if self.slot().local.is_empty() {
            text.extend(fs::read("/etc/hosts").unwrap_or_default());
        } else {
            // The switch carries only IPv4, so no program may choose ::1.
            let machine = fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
            text.extend(format!("127.0.0.1 localhost {}\n", machine.trim()).bytes());
        }
        fs::write(
            self.hosts.get_or_init(|| self.pool.folder(self.slot().number).join("hosts")),
            &text,
        )?;
        (1..=self.slot().nodes)
            .filter_map(|node| self.hosts(NodeId(node)))
            .try_for_each(|own| fs::write(own, &text))
    }

    /// The file that clients may see as `/etc/hosts`, if nodes have names.
    pub(crate) fn hosts_of_clients(&self) -> Option<PathBuf> {
        self.hosts.get().cloned()
    }

    /// The file that a node sees as `/etc/hosts`, if nodes have names.
    pub(crate) fn hosts(&self, node: NodeId) -> Option<PathBuf> {
        self.hosts.get().map(|path| path.with_extension(node.to_string()))
    }

    /// Does some work in the network of a node. Sockets that it opens stay there.
    pub(crate) fn in_network<R: Send + 'static>(
        &self,
        node: Endpoint,
        work: impl FnOnce() -> io::Result<R> + Send + 'static,
    ) -> io::Result<R> {
        let ends =
            self.slot().homes.get(usize::from(node.0)).cloned().zip(self.pool.base.home.clone());
        let (own, home) = ends.ok_or(io::ErrorKind::Unsupported)?;
        self.pool.launcher.run(move || {
            own.enter()?;
            let result = work();
            home.enter()?;
            result
        })
    }

    fn rtnl(&self, end: Endpoint) -> io::Result<Rtnl<'static>> {
        if end.0 == self.slot().nodes {
            // That thread is at home in the network of the clients.
            return self.pool.launcher.run(Rtnl::open);
        }
        self.in_network(end, Rtnl::open)
    }

    /// Lets a node start in the network of another one. Its own stays empty.
    pub(crate) fn share_network(&mut self, sidecar: NodeId, owner: NodeId) {
        self.sidecars.insert(sidecar, owner);
    }

    pub(crate) fn network_owner(&self, node: NodeId) -> NodeId {
        self.sidecars.get(&node).copied().unwrap_or(node)
    }

    fn home(&self, node: NodeId) -> Option<Arc<Netns>> {
        self.slot().homes.get(index(self.network_owner(node))).cloned()
    }

    /// Gives a node a MAC address of its own.
    pub(crate) fn set_mac(&self, node: NodeId, mac: [u8; 6]) -> io::Result<()> {
        let end = Endpoint::of(node);
        self.with_middlebox(|middlebox| middlebox.set_mac(end, mac));
        lock(&self.rewiring).set_mac(end, mac, &|it| self.rtnl(it))
    }

    /// Gives a node a default route, which leads nowhere.
    pub(crate) fn add_default_route(&self, node: NodeId) -> io::Result<()> {
        lock(&self.rewiring).add_default_route(Endpoint::of(node), &|it| self.rtnl(it))
    }

    /// Gives a node without a fixed address another one. Clients still reach it at its first.
    pub(crate) fn renumber(&self, node: NodeId) -> io::Result<Ipv4Addr> {
        let (end, first) = (Endpoint::of(node), self.address(node));
        let new = lock(&self.rewiring).renumber(end, &|it| self.rtnl(it))?;
        self.with_middlebox(|middlebox| middlebox.forward(end, first, new));
        Ok(new)
    }

    /// The address at which other nodes reach it now.
    pub(crate) fn present_address(&self, node: NodeId) -> Ipv4Addr {
        let fixed = self.slot().fixed.iter().find(|it| it.0 == node);
        fixed.map_or_else(|| lock(&self.rewiring).address(Endpoint::of(node)), |it| it.1)
    }

    /// Starts a node: in its network, with its data folder as working directory, as the leader of a
    /// process group, with nothing on its standard input.
    ///
    /// # Errors
    /// If the program cannot be started.
    pub fn spawn(&self, node: NodeId, command: &NodeCommand) -> io::Result<NodeProcess> {
        let folder = command.folder.clone().unwrap_or_else(|| self.data_dir(node));
        let (pool, own) = (&self.pool, self.home(node));
        let fork = |own: &Netns| lock(&pool.forking).start(&pool.launcher, (command, &folder), own);
        let process = match own.as_deref().and_then(fork) {
            Some(started) => {
                started.follow(command.kind, &pool.stderr, own.map(|own| (&pool.base, own)))?
            }
            None => self.exec(node, command.clone(), folder)?,
        };
        self.bodies().push(process.body());
        Ok(process)
    }

    fn exec(&self, node: NodeId, command: NodeCommand, folder: PathBuf) -> io::Result<NodeProcess> {
        let (pool, own) = (self.pool.clone(), self.home(node));
        let confinement = self.confinement(self.hosts(node));
        self.pool.launcher.run(move || match (&pool.base.home, own) {
            (Some(home), Some(own)) => {
                own.enter()?;
                let process =
                    start(&command, &folder, &confinement, &pool.stderr, Some((&pool.base, own)));
                home.enter()?;
                process
            }
            _ => start(&command, &folder, &confinement, &pool.stderr, None),
        })
    }

    /// Starts a client, in the network of all clients.
    ///
    /// # Errors
    /// If the program cannot be started.
    pub fn spawn_client(&self, command: &NodeCommand) -> io::Result<NodeProcess> {
        self.spawn_in(self.slot().programs.clone(), command)
    }

    /// Makes a network with only a loopback device, and does some work in it.
    pub(crate) fn new_network<R: Send + 'static>(
        &self,
        work: impl FnOnce() -> io::Result<R> + Send + 'static,
    ) -> io::Result<(Arc<Netns>, R)> {
        let home = self.pool.base.home.clone().ok_or(io::ErrorKind::Unsupported)?;
        self.pool.launcher.run(move || {
            let made = own_network().and_then(|network| Ok((Arc::new(network), work()?)));
            home.enter()?;
            made
        })
    }

    /// Starts a client in such a network, or else in that of all clients.
    pub(crate) fn spawn_in(
        &self,
        network: Option<Arc<Netns>>,
        command: &NodeCommand,
    ) -> io::Result<NodeProcess> {
        let (command, pool) = (command.clone(), self.pool.clone());
        let folder = command.folder.clone().unwrap_or_else(|| self.files().to_owned());
        let confinement = self.confinement(self.hosts_of_clients());
        let process = self.pool.launcher.run(move || {
            network.iter().try_for_each(|network| network.enter())?;
            let own = network.clone().or(pool.base.home.clone()).map(|own| (&pool.base, own));
            let process = start(&command, &folder, &confinement, &pool.stderr, own);
            network.and(pool.base.home.as_ref()).map_or(Ok(()), |home| home.enter())?;
            process
        })?;
        self.bodies().push(process.body());
        Ok(process)
    }

    fn relay(&self) -> io::Result<Option<Relays>> {
        let Network::Relayed { thread, .. } = &self.pool.network else { return Ok(None) };
        let slot = self.slot();
        let nodes = (1..=slot.nodes).map(|node| self.ports.peer(on_loopback(slot.number, node)));
        let nodes: Vec<SocketAddr> = nodes.collect();
        thread.relay(on_loopback(slot.number, 0), &nodes, &slot.links).map(Some)
    }

    fn peer_address(&self, from: NodeId, to: NodeId) -> SocketAddr {
        match &self.relays {
            Some(relays) => relays.address(from, to),
            None => self.ports.peer(self.address(to)),
        }
    }

    fn address(&self, node: NodeId) -> Ipv4Addr {
        let (slot, node) = (self.slot(), self.network_owner(self.known(node)));
        match self.pool.network {
            Network::Wired { .. } => on_wire(slot.number, node, slot.nodes),
            Network::Relayed { .. } => on_loopback(slot.number, node.0),
        }
    }

    fn known(&self, node: NodeId) -> NodeId {
        assert!((1..=self.slot().nodes).contains(&node.0), "there is no {node} in this cluster");
        node
    }

    fn slot(&self) -> &Slot {
        self.slot.as_ref().expect("an arena has its slot until it is dropped")
    }

    fn bodies(&self) -> MutexGuard<'_, Vec<Arc<Body>>> {
        self.bodies.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn index(node: NodeId) -> usize {
    usize::from(node.0) - 1
}

impl Drop for Arena {
    fn drop(&mut self) {
        let is_restored = lock(&self.rewiring).undo(&|it| self.rtnl(it)).is_ok();
        let Some(slot) = self.slot.take() else { return };
        slot.links.close();
        self.relays = None;
        let bodies = std::mem::take(&mut *self.bodies());
        // All at once, and only then one after the other: each death takes the kernel a while.
        bodies.iter().for_each(|body| body.strike());
        for body in &bodies {
            body.kill();
        }
        // If this fails, the next run of the slot tries again, and reports the error.
        let _ = self.pool.wipe(slot.number);
        self.pool.slots().free.extend(is_restored.then_some(slot));
    }
}

impl ArenaError {
    /// For `map_err`: what the kernel refused to do.
    fn system(what: impl Into<String>) -> impl FnOnce(io::Error) -> ArenaError {
        let what = what.into();
        |source| match source.raw_os_error() {
            Some(libc::EMFILE | libc::ENFILE) => ArenaError::Files(what),
            _ => ArenaError::System { what, source },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Arena, Arenas, NodeProcess};

    #[test]
    fn arenas_may_be_shared_by_tasks() {
        fn shared<T: Send + Sync + 'static>() {}
        shared::<Arenas>();
        shared::<Arena>();
        shared::<NodeProcess>();
    }
}
