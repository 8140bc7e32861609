//! The pool of arenas: what all runs share, and the networks that they reuse.
//!
//! Creating the network of a cluster takes milliseconds, and the kernel is slow to remove one. So the pool keeps each
//! network in a [`Slot`], and lends it to one [`Arena`] after another.

use super::Arena;
use crate::account::Account;
use crate::fork_server::Forking;
use crate::namespaces::{NamespaceThread, Netns};
use crate::node::Base;
use crate::stderr::StderrThread;
use crate::view::{Layout, View, Visible};
use crate::volumes::share_mounts;
use crate::wire;
use chaos_backend_switch::addresses::{Fixed, LocalPorts, MOST_NODES, MOST_SLOTS, Ports, collides};
use chaos_backend_switch::relay::RelayThread;
use chaos_backend_switch::switch::{Port, SharedLinks, Switch};
use chaos_backend_sys::isolate::protect_host;
use chaos_network::Links;
use chaos_node::NodeId;
use chaos_os::sync::lock;
use chaos_plan::plan::TargetPlan;
use chaos_property::Execution;
use nix::mount::{MsFlags, mount};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::{fs, io};

/// A pool of arenas. Cloning it is cheap.
#[derive(Clone, Debug)]
pub struct Arenas {
    pool: Arc<Pool>,
}

/// Why an arena could not be acquired.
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
pub(super) struct Pool {
    pub(super) network: Network,
    pub(super) forking: Mutex<Forking>,
    /// The thread that enters namespaces, to start processes and open sockets there.
    pub(super) launcher: NamespaceThread,
    pub(super) stderr: Arc<StderrThread>,
    slots: Mutex<Slots>,
    /// The number of arenas so far, which selects the ports of the next one.
    runs: AtomicU32,
    /// Set if each run gets a private view of the host's files: its layout, and the hidden paths that stay visible.
    pub(super) views: OnceLock<(Arc<Layout>, Visible)>,
    /// The user who has started chaos, unless that is root.
    pub(super) caller: OnceLock<Account>,
    /// This field is last, because dropping it removes the nodes' files.
    pub(super) base: Arc<Base>,
}

/// What carries messages between nodes.
#[derive(Debug)]
pub(super) enum Network {
    /// A software switch connects the nodes' namespaces. `home` is the namespace of chaos and its clients.
    Wired { home: Arc<Netns>, switch: Switch },
    /// Relays connect nodes that share the loopback device. `why` says why there are no namespaces.
    Relayed { thread: RelayThread, why: String },
}

/// The network of one cluster, which successive runs reuse.
#[derive(Debug)]
pub(super) struct Slot {
    /// The number that distinguishes the slot's subnet and directory from those of other slots.
    pub(super) number: u8,
    pub(super) nodes: u16,
    pub(super) fixed: Fixed,
    pub(super) local: LocalPorts,
    /// The network namespace of client programs, if they must reach the nodes through `localhost`.
    pub(super) programs: Option<Arc<Netns>>,
    /// The namespace of each node, n1 first; empty on loopback.
    pub(super) homes: Vec<Arc<Netns>>,
    pub(super) links: Arc<SharedLinks>,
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

    /// Lets test commands run as this user.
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
        // Make the nodes' folder a shared mount, so that later mounts in it also appear in the runs' mount namespaces.
        if files != memory {
            mount(Some(files), files, None::<&str>, MsFlags::MS_BIND, None::<&str>)?;
        }
        share_mounts(files)?;
        let layout = Layout::of_host(&visible, &[memory, files], scratch)?;
        self.pool.launcher.run(protect_host)?;
        self.pool.views.get_or_init(|| (Arc::new(layout), visible));
        Ok(())
    }

    /// The layout of the runs' private views of the host's files, if they get views.
    pub(crate) fn layout(&self) -> Option<&Layout> {
        self.pool.views.get().map(|(layout, _)| &**layout)
    }

    /// Calls `work` on a thread that has a private view of the host's files, if runs get one.
    pub(crate) fn in_view<T: Send>(&self, work: impl FnOnce() -> T + Send) -> io::Result<T> {
        let Some((layout, _)) = self.pool.views.get() else { return Ok(work()) };
        let confined = || {
            let _view = View::create(layout.clone(), &[])?;
            std::env::set_current_dir(layout.working_directory())?;
            Ok(work())
        };
        std::thread::scope(|scope| scope.spawn(confined).join().expect("it does not panic"))
    }

    /// Adds an explanation if the cluster failed on a path that its view of the host hides: see [`Visible::explain`].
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

    /// Leases an arena for a cluster with these links, whose last endpoint is the clients'. It blocks for some
    /// milliseconds if no free network fits.
    ///
    /// # Errors
    /// If there is no cluster of that size, the kernel refuses to make one more, or the nodes'
    /// folders cannot be made.
    pub fn acquire(&self, links: Links) -> Result<Arena, ArenaError> {
        self.acquire_with(links, Fixed::new(), LocalPorts::new())
    }

    /// Like [`Arenas::acquire`], for nodes with fixed addresses, or with ports on localhost.
    pub(crate) fn acquire_with(
        &self,
        links: Links,
        fixed: Fixed,
        local: LocalPorts,
    ) -> Result<Arena, ArenaError> {
        let slot = self.pool.take(links.clients().0, fixed, local)?;
        let ports = Ports::of_run(self.pool.runs.fetch_add(1, Ordering::Relaxed));
        Arena::lease(self.pool.clone(), slot, ports, links)
    }
}

impl Pool {
    /// Takes a free slot (a reusable network) that fits this cluster, or creates a new slot.
    fn take(&self, nodes: u16, fixed: Fixed, local: LocalPorts) -> Result<Slot, ArenaError> {
        if !(1..=MOST_NODES).contains(&nodes) {
            return Err(ArenaError::Nodes(nodes));
        }
        let mut slots = lock(&self.slots);
        let fits = |slot: &Slot| slot.nodes == nodes && slot.fixed == fixed && slot.local == local;
        if let Some(free) = slots.free.iter().rposition(fits) {
            let slot = slots.free.swap_remove(free);
            drop(slots);
            return self.reuse(slot).map_err(ArenaError::system("renew a network"));
        }
        let mut unused = (0..=u8::MAX).skip(slots.made);
        let number = unused.find(|number| !collides(*number, &fixed)).ok_or(ArenaError::Full)?;
        slots.made = usize::from(number) + 1;
        drop(slots);
        let what = format!("make a network for {nodes} nodes");
        self.make(number, nodes, fixed, local, Arc::default()).map_err(ArenaError::system(what))
    }

    /// Prepares a slot for its next run. Nodes that share `localhost` get new namespaces, because the last run's
    /// connections outlive their processes, and would keep a program without `SO_REUSEADDR` from binding its port.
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

    pub(super) fn give_back(&self, slot: Slot) {
        lock(&self.slots).free.push(slot);
    }

    /// The folder of all files of a slot.
    pub(super) fn folder(&self, slot: u8) -> PathBuf {
        self.base.files.join(format!("cluster-{slot}"))
    }

    /// The folder that the nodes of a cluster share.
    pub(super) fn drive(&self, slot: u8) -> PathBuf {
        self.folder(slot).join("drive")
    }

    /// The folder that all runs share.
    pub(super) fn shared(&self) -> PathBuf {
        self.base.files.join("shared")
    }

    /// Makes an empty folder for each node, and one for all of them.
    pub(super) fn make_folders(&self, slot: &Slot) -> io::Result<()> {
        self.wipe(slot.number)?;
        fs::create_dir_all(self.shared())?;
        let folder = self.folder(slot.number);
        fs::create_dir_all(self.drive(slot.number))?;
        (1..=slot.nodes)
            .map(NodeId)
            .try_for_each(|n| fs::create_dir_all(folder.join(n.to_string())))
    }

    pub(super) fn wipe(&self, slot: u8) -> io::Result<()> {
        match fs::remove_dir_all(self.folder(slot)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        }
    }
}

impl ArenaError {
    /// Wraps the error of a system call, for `map_err`. `what` completes "cannot …".
    pub(super) fn system(what: impl Into<String>) -> impl FnOnce(io::Error) -> ArenaError {
        let what = what.into();
        |source| match source.raw_os_error() {
            Some(libc::EMFILE | libc::ENFILE) => ArenaError::Files(what),
            _ => ArenaError::System { what, source },
        }
    }
}
