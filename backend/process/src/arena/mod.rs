//! An arena: the network, the directories and the processes of one cluster, which one run leases from the [`pool`].

mod pool;

pub use pool::{ArenaError, Arenas};

use crate::host::true_time;
use crate::namespaces::{Netns, own_network, set_tcp_patience};
use crate::node::{Body, Confinement, NodeCommand, NodeProcess, start};
use crate::rewiring::Rewiring;
use crate::view::View;
use chaos_backend_switch::addresses::{Addresses, Ports, on_loopback, on_wire};
use chaos_backend_switch::middlebox::{Middlebox, SharedLocalhost};
use chaos_backend_switch::relay::Relays;
use chaos_backend_switch::rtnl::Rtnl;
use chaos_network::{Endpoint, Links};
use chaos_node::{Nanos, NodeId, Options};
use chaos_os::sync::lock;
use chaos_plan::facts::capture::Capture;
use chaos_plan::facts::written::Written;
use chaos_system::Place;
use pool::{Network, Pool, Slot};
use socket2::{Domain, Protocol, Socket, Type};
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr, TcpStream};
use std::os::unix::fs::chown;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock};
use std::{fs, io, thread};
use tokio::sync::oneshot;

/// The lease of a cluster's network and directories for one run. Dropping it kills the nodes, discards the frames in
/// flight, removes the nodes' files and returns the network to the pool. That takes some milliseconds.
#[derive(Debug)]
pub struct Arena {
    pool: Arc<Pool>,
    /// `None` only while the arena is being dropped.
    slot: Option<Slot>,
    epoch: Nanos,
    ports: Ports,
    relays: Option<Relays>,
    /// All processes that were started here, so that the drop can kill them.
    bodies: Mutex<Vec<Arc<Body>>>,
    rewiring: Mutex<Rewiring>,
    /// The file that clients see as `/etc/hosts`. Each node has a copy.
    hosts: OnceLock<PathBuf>,
    /// Maps each sidecar to the node in whose network it runs.
    sidecars: BTreeMap<NodeId, NodeId>,
    view: Option<View>,
}

impl Arena {
    /// Prepares a slot, which is a reusable network of the pool, for one run.
    fn lease(pool: Arc<Pool>, slot: Slot, ports: Ports, links: Links) -> Result<Arena, ArenaError> {
        let prepared = pool.make_folders(&slot);
        let epoch = slot.links.open(links);
        if !slot.local.is_empty() {
            slot.links.share_localhost(SharedLocalhost::new(slot.number, slot.nodes, &slot.local));
        }
        let mut arena = Arena {
            pool,
            rewiring: Mutex::new(Rewiring::new(slot.number, slot.nodes, slot.fixed.clone())),
            slot: Some(slot),
            epoch,
            ports,
            relays: None,
            bodies: Mutex::default(),
            hosts: OnceLock::new(),
            sidecars: BTreeMap::new(),
            view: None,
        };
        // Errors are returned only now, so that dropping the arena gives the slot back.
        prepared.map_err(ArenaError::system("make the nodes' folders"))?;
        arena.relays = arena.relay().map_err(ArenaError::system("relay between nodes"))?;
        Ok(arena)
    }

    /// When the arena was acquired, by the machine's monotonic clock.
    pub fn epoch(&self) -> Nanos {
        self.epoch
    }

    /// The time since the arena was acquired, by the clock of chaos itself, which no fault affects.
    pub fn now(&self) -> Nanos {
        true_time().saturating_sub(self.epoch)
    }

    /// Calls `work` with the links and the time since the epoch. The switch forwards no frame of this cluster meanwhile.
    pub fn with_links<R>(&self, work: impl FnOnce(&mut Links, Nanos) -> R) -> R {
        self.slot().links.with(work)
    }

    /// Like [`Arena::with_links`], but first adds the traffic that the kernel has forwarded to the links' counters.
    pub fn with_traffic<R>(&self, work: impl FnOnce(&mut Links) -> R) -> R {
        self.slot().links.with_traffic(work)
    }

    /// Like [`Arena::with_links`], for the middlebox, which rewrites frames.
    pub(crate) fn with_middlebox<R>(&self, work: impl FnOnce(&mut Middlebox) -> R) -> R {
        self.slot().links.with_middlebox(work)
    }

    pub(crate) fn start_capture(&self) {
        self.slot().links.swap_capture(Some(Capture::default()));
    }

    pub(crate) fn take_capture(&self) -> Capture {
        self.slot().links.swap_capture(None).unwrap_or_default()
    }

    /// The number of frames that were dropped because a queue was full, and not because of a fault.
    pub fn lost(&self) -> u64 {
        self.slot().links.lost()
    }

    /// The longest unplanned delay of a frame since the last call. Frames are late when chaos waits for a CPU.
    pub fn take_late(&self) -> Nanos {
        self.slot().links.take_late()
    }

    /// For how long, since the last call, at least one frame of this run was overdue because chaos lacked a CPU.
    pub fn take_stalled(&self) -> Nanos {
        self.slot().links.take_stalled()
    }

    /// The addresses at which a node listens and reaches its peers. They are valid until the arena is dropped.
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

    /// The addresses and directories of each node, n1 first, for software that was not written for chaos.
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

    /// Gives the processes of this run a private view of the host's files, if the pool [protects the host](Arenas::protect_host).
    pub(crate) async fn create_view(&mut self) -> io::Result<()> {
        let Some((layout, _)) = self.pool.views.get() else { return Ok(()) };
        let (layout, (created, view)) = (layout.clone(), oneshot::channel());
        let own = [self.pool.folder(self.slot().number), self.pool.shared()];
        thread::Builder::new().spawn(move || created.send(View::create(layout, &own)).is_ok())?;
        self.view = Some(view.await.map_err(io::Error::other)??);
        Ok(())
    }

    /// What the run has changed in its private view of the working directory.
    pub(crate) fn written(&self) -> Written {
        self.view.as_ref().map_or_default(View::written)
    }

    /// Translates an absolute path, as the run's processes see it, into a path that chaos itself can open.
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

    /// The node's data directory. It is empty when the arena is acquired, and survives a kill of the node.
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

    /// Calls `work` in the network namespace of a node. Sockets that it opens stay in that namespace.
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

    /// See [`set_tcp_patience`]. Nodes that share the host's network keep its settings.
    pub(crate) fn set_tcp_patience(&self, node: NodeId, is_patient: bool) {
        let _ = self.in_network(Endpoint::of(node), move || {
            set_tcp_patience(is_patient);
            Ok(())
        });
    }

    fn rtnl(&self, end: Endpoint) -> io::Result<Rtnl<'static>> {
        if end.0 == self.slot().nodes {
            // The namespace thread is in the clients' network until a task enters another one.
            return self.pool.launcher.run(Rtnl::open);
        }
        self.in_network(end, Rtnl::open)
    }

    /// Lets a sidecar container start in the network namespace of `owner`. The sidecar's own namespace stays unused.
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

    /// Gives a new IP address to a node that has no fixed one. Clients still reach the node at its first address.
    pub(crate) fn renumber(&self, node: NodeId) -> io::Result<Ipv4Addr> {
        let (end, first) = (Endpoint::of(node), self.address(node));
        let new = lock(&self.rewiring).renumber(end, &|it| self.rtnl(it))?;
        self.with_middlebox(|middlebox| middlebox.forward(end, first, new));
        Ok(new)
    }

    /// The address at which other nodes reach this node now.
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
        lock(&self.bodies).push(process.body());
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

    /// Creates a network namespace with only a loopback device, and calls `work` in it.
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

    /// Calls `work` in a network namespace.
    pub(crate) fn enter<R: Send + 'static>(
        &self,
        network: Arc<Netns>,
        work: impl FnOnce() -> io::Result<R> + Send + 'static,
    ) -> io::Result<R> {
        let home = self.pool.base.home.clone().ok_or(io::ErrorKind::Unsupported)?;
        self.pool.launcher.run(move || {
            network.enter()?;
            let result = work();
            home.enter()?;
            result
        })
    }

    /// Starts a client in the given network namespace, or else in that of all clients.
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
        lock(&self.bodies).push(process.body());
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
        let bodies = std::mem::take(&mut *lock(&self.bodies));
        // Signal all processes before waiting for any, because each exit takes the kernel a while.
        bodies.iter().for_each(|body| body.strike());
        for body in &bodies {
            body.kill();
        }
        // If the files cannot be removed, the next run on this network tries again, and reports the error.
        let _ = self.pool.wipe(slot.number);
        if is_restored {
            self.pool.give_back(slot);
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
