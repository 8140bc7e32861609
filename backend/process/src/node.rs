//! The process of a node: how to start it, signal it, and read what it prints.
//!
//! A node leads a process group, and signals go to the whole group. Processes that left it, as those of
//! PostgreSQL do, are found by their parents. A process id may be given to
//! another process as soon as the kernel has reported the end of the first (`wait4`). So the group
//! is killed while its dead leader still holds the number, and gets no signal after that.

use crate::account::{Account, User};
use crate::cleanup::Watchdog;
use crate::family::family;
use crate::namespaces::Netns;
use crate::stat::cpu_of;
use crate::stderr::{StderrThread, Tail, set_nonblocking};
use crate::syncs::{Syncs, intercept};
use crate::terminal;
use crate::view::View;
use chaos_backend_sys::isolate::{ThreadMounts, assume, cover, isolate};
use chaos_backend_sys::process::{control_terminal, die_with_parent, reap};
use chaos_node::Nanos;
use chaos_os::sync::lock;
use nix::sys::signal::{Signal, kill, killpg};
use nix::sys::wait::{Id, WaitPidFlag, WaitStatus, waitid};
use nix::unistd::Pid;
use std::ffi::OsString;
use std::fs::File;
use std::io::{self, PipeReader};
use std::os::fd::OwnedFd;
use std::os::unix::fs::OpenOptionsExt;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

/// Shared by all arenas, and dropped with the last of them.
#[derive(Debug)]
pub(crate) struct Base {
    pub(crate) watchdog: Watchdog,
    /// The folder of the nodes' files.
    pub(crate) files: PathBuf,
    /// A file system in memory that only this process sees, if there are namespaces.
    pub(crate) memory: Option<&'static Path>,
    /// Where views keep their changes. It does not exist at first.
    pub(crate) scratch: PathBuf,
    /// The network namespace of the tester and of all clients, if there are namespaces.
    pub(crate) home: Option<Arc<Netns>>,
}

/// How to start a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeCommand {
    /// An absolute path.
    pub program: PathBuf,
    pub args: Vec<OsString>,
    /// The whole environment: the node inherits nothing from the tester.
    pub env: Vec<(OsString, OsString)>,
    /// Its working directory: the node's folder by default.
    pub folder: Option<PathBuf>,
    pub kind: Kind,
    pub user: User,
    /// Whether its syncs wait for the tester: see [`NodeProcess::take_syncs`].
    pub intercepted: bool,
    /// Whether it has [cgroup files](crate::container::cgroup). Its syncs must then be taken, too.
    pub has_cgroup_files: bool,
    /// Whether its standard output is a terminal: see [`NodeProcess::take_terminal`].
    pub has_terminal: bool,
    /// The file of its standard input.
    pub input: Option<PathBuf>,
    /// Directories that only it sees in place of others.
    pub binds: Vec<(PathBuf, PathBuf)>,
}

impl NodeCommand {
    /// Without arguments and variables.
    pub fn new(program: PathBuf, kind: Kind) -> NodeCommand {
        let (args, env, binds) = (Vec::new(), Vec::new(), Vec::new());
        NodeCommand {
            program,
            args,
            env,
            folder: None,
            kind,
            user: User::Root,
            intercepted: false,
            has_cgroup_files: false,
            has_terminal: false,
            input: None,
            binds,
        }
    }
}

/// The kind of a node's program.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// It hosts a node for chaos: its standard output is for chaos, its standard error for people.
    Hosted,
    /// It was not written for chaos. It gets an IPC namespace and an empty `/dev/shm` of its own,
    /// and everything that it prints is on its standard output.
    System,
    /// It isolates itself, and everything that it prints is on its standard output.
    Container,
    /// It is a client, which reads requests from its standard input.
    Client,
    /// It is a test command among the clients, isolated like a system.
    Driver,
    /// It is a user's shell, isolated like a system, on the terminal `/dev/pts/NUMBER`.
    Terminal { number: u32 },
}

/// Whether a node was running when a signal was sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Signalled {
    Alive,
    Dead,
}

/// A node's process with its whole process group. Dropping it kills them all.
#[derive(Debug)]
pub struct NodeProcess {
    id: u32,
    body: Arc<Body>,
    stdin: Option<OwnedFd>,
    stdout: Option<OwnedFd>,
    terminal: Option<OwnedFd>,
    syncs: Option<Syncs>,
}

/// What the arena keeps of a process, to end it with the run.
#[derive(Debug)]
pub(crate) struct Body {
    leader: Mutex<Leader>,
    stderr: Option<Arc<Tail>>,
    home: Option<(Arc<Base>, Arc<Netns>)>,
    /// Clients share their network, so its orphans may belong to others.
    is_client: bool,
    /// It leaves no process behind.
    is_gone: AtomicBool,
}

/// The process that leads the group.
#[derive(Debug)]
struct Leader {
    pid: Pid,
    may_fork: bool,
    ended: Option<Ended>,
    /// CPU time of its descendants. The kernel does not report it if they are killed with the leader.
    descendants: Nanos,
}

#[derive(Clone, Copy, Debug)]
struct Ended {
    status: ExitStatus,
    /// CPU time of the process and of its own children that it waited for.
    cpu: Nanos,
}

/// What a process gets from its run.
#[derive(Clone, Debug)]
pub(crate) struct Confinement {
    /// The file that it sees as `/etc/hosts`.
    pub(crate) hosts: Option<PathBuf>,
    pub(crate) view: Option<View>,
    /// The user who has started chaos, unless that is root.
    pub(crate) caller: Option<Account>,
}

/// Starts the program, in the namespaces that the calling thread gives to its children: `home` is
/// that of the network.
pub(crate) fn start(
    command: &NodeCommand,
    folder: &Path,
    Confinement { hosts, view, caller }: &Confinement,
    stderr: &StderrThread,
    home: Option<(&Arc<Base>, Arc<Netns>)>,
) -> io::Result<NodeProcess> {
    let view = if command.kind == Kind::Container { None } else { view.as_ref() };
    let _in_view = view.map(View::enter).transpose()?;
    let mut builder = Command::new(&command.program);
    builder.args(&command.args).env_clear().envs(command.env.iter().cloned());
    builder.current_dir(folder);
    let (stdout, output) = io::pipe()?;
    let (errors, error_output) = match command.kind {
        Kind::Hosted | Kind::Client => io::pipe().map(|(errors, output)| (Some(errors), output))?,
        Kind::System | Kind::Container | Kind::Driver | Kind::Terminal { .. } => {
            (None, output.try_clone()?)
        }
    };
    let input = match &command.input {
        Some(path) => File::open(path)?.into(),
        None if command.kind == Kind::Client => Stdio::piped(),
        None => Stdio::null(),
    };
    builder.stdin(input).stdout(output).stderr(error_output);
    let (master, slave) = command.has_terminal.then(terminal::open).transpose()?.unzip();
    if let Some(slave) = slave {
        builder.stdout(slave);
    }
    if let Kind::Terminal { number } = command.kind {
        let mut options = File::options();
        options.read(true).write(true).custom_flags(libc::O_NOCTTY);
        let terminal = options.open(format!("/dev/pts/{number}"))?;
        builder.stdin(terminal.try_clone()?).stdout(terminal.try_clone()?).stderr(terminal);
        control_terminal(&mut builder);
    } else {
        builder.process_group(0);
    }
    if home.is_none() {
        die_with_parent(&mut builder);
    }
    if matches!(command.kind, Kind::System | Kind::Driver | Kind::Terminal { .. }) {
        isolate(&mut builder, hosts.as_deref(), view.is_some_and(View::is_root));
    }
    // A client may start for each operation, so it should not cost a copy of the tester.
    let is_covered_early = command.kind == Kind::Client && !command.binds.is_empty();
    let covered = is_covered_early.then(|| ThreadMounts::covered(&command.binds).ok()).flatten();
    if covered.is_none() && !command.binds.is_empty() {
        cover(&mut builder, &command.binds, folder);
    }
    assume(&mut builder, command.user.identity(caller.as_ref()));
    let (syncs, statfs) = (command.intercepted, command.has_cgroup_files);
    let syncs = (syncs || statfs).then(|| intercept(&mut builder, syncs, statfs)).transpose()?;
    let mut child = builder.spawn()?;
    drop(covered);
    // Without an answer the process could never sync.
    let syncs = syncs.map(|socket| Syncs::of_child(&socket)).transpose().inspect_err(|_| {
        let _ = child.kill().and_then(|()| child.wait());
    })?;
    let stdin = child.stdin.take().map(OwnedFd::from);
    stdin.as_ref().map_or(Ok(()), set_nonblocking)?;
    // It holds the writing ends of the pipes.
    drop(builder);
    let pid = Pid::from_raw(child.id() as i32);
    let started = Started { pid, stdout, stderr: errors, may_fork: true };
    let mut process = started.follow(command.kind, stderr, home)?;
    (process.stdin, process.terminal, process.syncs) = (stdin, master, syncs.flatten());
    Ok(process)
}

/// A new child of the tester, with the reading ends of its output.
pub(crate) struct Started {
    pub(crate) pid: Pid,
    pub(crate) stdout: PipeReader,
    pub(crate) stderr: Option<PipeReader>,
    /// Whether it may start other processes, which each signal then has to look for.
    pub(crate) may_fork: bool,
}

impl Started {
    pub(crate) fn follow(
        self,
        kind: Kind,
        thread: &StderrThread,
        home: Option<(&Arc<Base>, Arc<Netns>)>,
    ) -> io::Result<NodeProcess> {
        let Started { pid, stdout, stderr, may_fork } = self;
        let leader = Mutex::new(Leader { pid, may_fork, ended: None, descendants: Nanos::ZERO });
        let stdout = OwnedFd::from(stdout);
        set_nonblocking(&stdout)?;
        let body = Body {
            leader,
            stderr: stderr.map(|errors| thread.follow(errors.into())).transpose()?,
            home: home.map(|(base, home)| (base.clone(), home)),
            is_client: matches!(kind, Kind::Client | Kind::Driver),
            is_gone: AtomicBool::new(!may_fork),
        };
        let (id, body) = (pid.as_raw() as u32, Arc::new(body));
        Ok(NodeProcess { id, body, stdin: None, stdout: Some(stdout), terminal: None, syncs: None })
    }
}

impl NodeProcess {
    /// Its process id, as the tester sees it.
    pub fn id(&self) -> u32 {
        self.id
    }

    /// Kills the whole process group (SIGKILL) and waits for the node's end.
    pub fn kill(&self) -> Signalled {
        self.body.kill()
    }

    /// Sends SIGKILL to the whole process group without waiting for its end.
    pub fn strike(&self) {
        self.body.strike();
    }

    /// Stops all processes of the node (SIGSTOP).
    pub fn pause(&self) -> Signalled {
        self.body.signal_all(Signal::SIGSTOP)
    }

    /// Resumes all processes of the node (SIGCONT).
    pub fn resume(&self) -> Signalled {
        self.body.signal_all(Signal::SIGCONT)
    }

    /// How it ended, if it has.
    pub fn try_wait(&self) -> Option<ExitStatus> {
        let mut leader = self.body.leader();
        leader.has_ended();
        leader.ended.map(|ended| ended.status)
    }

    /// Whether it is known to have ended. This needs no system call.
    pub(crate) fn is_reaped(&self) -> bool {
        self.body.leader().ended.is_some()
    }

    /// The writing end of a client's standard input, non-blocking; only once.
    pub fn take_stdin(&mut self) -> Option<OwnedFd> {
        self.stdin.take()
    }

    /// The node's processes: this one, its children, their children, and so on, and those that
    /// outlived their parents.
    pub fn processes(&self) -> Vec<i32> {
        self.body.processes()
    }

    /// The reading end of its standard output, non-blocking; only once.
    pub fn take_stdout(&mut self) -> Option<OwnedFd> {
        self.stdout.take()
    }

    /// The same if that is a terminal. [`Self::take_stdout`] then has only its standard error.
    pub fn take_terminal(&mut self) -> Option<OwnedFd> {
        self.terminal.take()
    }

    /// The syncs of its processes, if they are intercepted; only once. They must be answered.
    pub fn take_syncs(&mut self) -> Option<Syncs> {
        self.syncs.take()
    }

    /// The last of its standard error so far, at most 64 KiB.
    pub fn stderr(&self) -> Vec<u8> {
        self.body.stderr.as_ref().map_or(Vec::new(), |tail| tail.kept())
    }

    /// CPU time that it used so far: once it is killed, with that of the processes below it.
    pub fn cpu(&self) -> Nanos {
        self.body.leader().cpu()
    }

    pub(crate) fn body(&self) -> Arc<Body> {
        self.body.clone()
    }
}

impl Drop for NodeProcess {
    fn drop(&mut self) {
        self.body.kill();
    }
}

impl Body {
    /// Kills the group, waits for the node's end, and kills the processes that had left the group.
    pub(crate) fn kill(&self) -> Signalled {
        let mut leader = self.leader();
        let before = leader.ended;
        leader.count_descendants();
        let status = leader.kill().status;
        drop(leader);
        if let Some((base, home)) = &self.home
            && !self.is_client
            && !self.is_gone.load(Ordering::Relaxed)
        {
            self.is_gone.store(base.watchdog.kill_orphans(home), Ordering::Relaxed);
        }
        let by_us = status.signal() == Some(Signal::SIGKILL as i32);
        if before.is_none() && by_us { Signalled::Alive } else { Signalled::Dead }
    }

    /// Sends SIGKILL without waiting for the end. All processes are stopped before, or one that left
    /// the group would see the end of its parent and react: PostgreSQL then shows commits that wait
    /// for a replica.
    pub(crate) fn strike(&self) {
        self.signal_all(Signal::SIGSTOP);
        self.leader().count_descendants();
        self.signal(Signal::SIGKILL);
    }

    fn processes(&self) -> Vec<i32> {
        let leader = self.leader();
        let own = leader.ended.is_none().then_some(leader.pid.as_raw()).into_iter();
        if !leader.may_fork {
            return own.collect();
        }
        let orphans = self.home.iter().flat_map(|(base, home)| base.watchdog.orphans(home));
        own.chain(orphans).flat_map(family).collect()
    }

    /// Signals the group, and then the processes that left it.
    fn signal_all(&self, signal: Signal) -> Signalled {
        let signalled = self.signal(signal);
        if signalled == Signalled::Alive {
            for pid in self.processes() {
                let _ = kill(Pid::from_raw(pid), signal);
            }
        }
        signalled
    }

    fn signal(&self, signal: Signal) -> Signalled {
        let mut leader = self.leader();
        let alive = !leader.has_ended() && killpg(leader.pid, signal).is_ok();
        if alive { Signalled::Alive } else { Signalled::Dead }
    }

    fn leader(&self) -> MutexGuard<'_, Leader> {
        lock(&self.leader)
    }
}

/// Whether any child of the tester has exited and was not reaped yet, or it has none.
pub(crate) fn any_has_exited() -> bool {
    has_exited(Id::All)
}

fn has_exited(child: Id<'_>) -> bool {
    let flags = WaitPidFlag::WEXITED | WaitPidFlag::WNOHANG | WaitPidFlag::WNOWAIT;
    waitid(child, flags) != Ok(WaitStatus::StillAlive)
}

impl Leader {
    /// Whether it has ended. If so, the rest of its group is killed.
    fn has_ended(&mut self) -> bool {
        if self.ended.is_none() && has_exited(Id::Pid(self.pid)) {
            self.kill();
        }
        self.ended.is_some()
    }

    /// Kills the whole group and waits for the end of the leader.
    fn kill(&mut self) -> Ended {
        let pid = self.pid;
        *self.ended.get_or_insert_with(|| {
            let _ = killpg(pid, Signal::SIGKILL);
            let (status, cpu) = reap(pid);
            Ended { status, cpu }
        })
    }

    fn count_descendants(&mut self) {
        if self.may_fork && self.ended.is_none() {
            let below = family(self.pid.as_raw()).into_iter().skip(1).map(Pid::from_raw);
            self.descendants = self.descendants.max(below.filter_map(cpu_of).sum());
        }
    }

    fn cpu(&self) -> Nanos {
        let own = self.ended.map_or_else(|| cpu_of(self.pid).unwrap_or_default(), |it| it.cpu);
        own + self.descendants
    }
}
