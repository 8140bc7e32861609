//! A node: its processes, its log, and whether it has crashed.

use super::disk::Disk;
use super::dns::{NameServer, Stopped};
use super::log::Log;
use super::service::{Exit, Service, is_fatal};
use super::shutdown::Shutdown;
use crate::sockets::listeners;
use crate::{NodeProcess, Signalled};
use chaos_logs::crash_reports::{CrashScanner, first_error};
use chaos_node::{Nanos, NodeId};
use chaos_plan::facts::log_times::LogTimes;
use chaos_plan::faults::terminate::Stop;
use chaos_plan::plan::ClusterSpec;
use chaos_property::{Crash, NodeRecord};
use chaos_text::text::without_colours;
use std::collections::BTreeSet;
use std::io;
use std::net::SocketAddr;
use std::rc::{Rc, Weak};

/// How many bytes of the end of a node's log are kept with its crash.
const LAST_WORDS: usize = 4 << 10;

/// An exit that no fault has asked for.
pub(super) struct OwnExit {
    pub(super) exit: Exit,
    pub(super) crash: Crash,
    /// Whether a failed DNS lookup explains the exit, so that it is no crash.
    pub(super) lacks_names: bool,
    /// The disk fault that explains the exit, so that it is no crash.
    pub(super) disk_fault: Option<usize>,
}

/// A reason why a node's processes are suspended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Hold {
    Pause,
    /// The index of a fault that slows the node down by suspending it repeatedly.
    Slow(usize),
    /// The container has used up its CPU quota.
    Throttled,
}

/// Where a node is in its lifecycle.
#[derive(Debug)]
pub(super) enum Phase {
    /// The node has not started, or has exited for good.
    Down,
    Up,
    /// A fault has asked the node to shut down gracefully.
    Stopping(Shutdown),
    /// A fault has killed the node, and keeps it down.
    Killed,
    /// The node has exited because of a disk fault or a failed DNS lookup, and restarts once that is healed.
    AwaitsRepair,
    /// The node has exited, and its restart policy will start it again.
    AwaitsRestart,
    /// An upgrade has replaced the container, which starts once the conditions in its `depends_on` are met.
    AwaitsDependencies,
}

/// A node and its processes. It has crashed if any of them ended by itself.
pub struct Node {
    pub id: NodeId,
    pub(super) processes: Vec<NodeProcess>,
    /// The test commands and health checks in the container. Faults hit them too, but their exits are no crash.
    commands: Vec<Weak<NodeProcess>>,
    /// The index in `processes` of the process that exited unasked, if any.
    culprit: Option<usize>,
    /// The reasons why the node is suspended. It runs only if there are none.
    holds: BTreeSet<Hold>,
    pub(super) starts: u32,
    /// Whether the node has not started since its data folder was created or wiped.
    pub(super) is_new: bool,
    /// Whether the node has started without data, and has not been ready since.
    pub(super) is_joining: bool,
    /// Whether a `command` fault is going to restart the node. Until then, an exit does not count as a crash.
    pub may_exit: bool,
    pub(super) version_changes: u32,
    /// How often the container's writable layer was replaced: see [`Start::layer`](crate::launcher::Start::layer).
    pub(super) layer: u32,
    pub(super) ready: bool,
    pub(super) crashed: Option<Crash>,
    pub service: Option<Service>,
    pub disk: Disk,
    pub(super) phase: Phase,
    /// The time of its last start.
    pub(super) started: Nanos,
    /// Whether the node's own program was serving DNS when the faults began.
    pub(super) serves_dns: bool,
    /// The name server that chaos runs for the node: always for a container, otherwise from the first DNS fault on.
    pub(super) name_server: Option<NameServer>,
    pub(super) stopped: Stopped,
    pub output: Log,
    /// Scans the log for a crash that the node's process survives, such as a panic in one thread.
    scanner: CrashScanner,
    cpu: Nanos,
    /// How many bytes of observations (reports of its state) the node has printed.
    pub(super) observed: usize,
}

pub struct Ended {
    pub record: NodeRecord,
    pub log_times: LogTimes,
    pub cpu: Nanos,
}

impl Node {
    pub(super) fn new(id: NodeId, spec: &ClusterSpec, service: Option<Service>) -> Node {
        Node {
            id,
            processes: Vec::new(),
            commands: Vec::new(),
            culprit: None,
            holds: BTreeSet::new(),
            starts: 0,
            is_new: true,
            is_joining: false,
            may_exit: false,
            version_changes: u32::from(spec.starts_upgraded),
            layer: 0,
            ready: false,
            crashed: None,
            service,
            disk: Disk::default(),
            phase: Phase::Down,
            started: Nanos::ZERO,
            serves_dns: false,
            name_server: None,
            stopped: Stopped::default(),
            output: Log::new(spec),
            scanner: CrashScanner::new(&spec.logged_crashes),
            cpu: Nanos::ZERO,
            observed: 0,
        }
    }

    pub fn starts(&self) -> u32 {
        self.starts
    }

    pub fn started(&self) -> Nanos {
        self.started
    }

    pub fn is_ready(&self) -> bool {
        self.ready
    }

    /// Marks the node as ready. It is for nodes that do not announce their readiness.
    pub fn assume_ready(&mut self) {
        self.ready = true;
    }

    pub fn has_processes(&self) -> bool {
        !self.processes.is_empty()
    }

    /// When the node last started, or `None` if it is down.
    pub fn running_since(&self) -> Option<Nanos> {
        matches!(self.phase, Phase::Up | Phase::Stopping(_)).then_some(self.started)
    }

    pub fn is_up(&self) -> bool {
        matches!(self.phase, Phase::Up)
    }

    /// Whether a fault has killed the node, and keeps it down.
    pub fn is_killed(&self) -> bool {
        matches!(self.phase, Phase::Killed)
    }

    /// Whether the node's start number `start` has exited, and the restart policy has yet to start it again.
    pub fn awaits_restart(&self, start: u32) -> bool {
        self.starts == start && matches!(self.phase, Phase::AwaitsRestart)
    }

    /// Whether the node has exited because of a disk or DNS fault, and can restart because both work again.
    pub fn is_repaired(&self) -> bool {
        let resolves = !self.name_server.as_ref().is_some_and(NameServer::is_faulty);
        self.disk.works() && resolves && matches!(self.phase, Phase::AwaitsRepair)
    }

    pub fn crashed(&self) -> Option<&Crash> {
        self.crashed.as_ref()
    }

    /// Records a crash, unless the node has crashed before.
    pub fn record_crash(&mut self, crash: Crash) {
        self.crashed.get_or_insert(crash);
    }

    /// Deletes the files of a node that is down.
    pub fn wipe(&mut self) -> io::Result<()> {
        self.is_new = true;
        self.disk.wipe()
    }

    /// Switches the node between its old and its new version, with effect from its next start.
    pub fn change_version(&mut self) {
        self.version_changes += 1;
    }

    /// Whether its next start runs the new version.
    pub fn is_upgraded(&self) -> bool {
        self.version_changes % 2 == 1
    }

    pub fn await_dependencies(&mut self) {
        self.phase = Phase::AwaitsDependencies;
    }

    pub fn awaits_dependencies(&self) -> bool {
        matches!(self.phase, Phase::AwaitsDependencies)
    }

    /// Notes that the node is restarted without its dependencies being ready, so that it may exit at first.
    pub fn revive(&mut self) {
        if let Some(service) = &mut self.service {
            service.is_revived = true;
        }
    }

    /// Asks a running node to exit. Returns its grace period.
    pub fn terminate(&mut self, fault: usize, stop: Stop, is_container: bool, now: Nanos) -> Nanos {
        let mut shutdown = Shutdown::new(fault, stop, self.service.as_ref(), now);
        self.processes.iter().for_each(|process| shutdown.begin(process, is_container));
        let grace = shutdown.grace;
        self.phase = Phase::Stopping(shutdown);
        self.release(Hold::Pause);
        grace
    }

    pub fn adopt(&mut self, command: &Rc<NodeProcess>) {
        self.commands.retain(|command| command.strong_count() > 0);
        self.commands.push(Rc::downgrade(command));
        if self.is_held() {
            command.pause();
        }
    }

    fn commands(&self) -> impl Iterator<Item = Rc<NodeProcess>> {
        self.commands.iter().filter_map(Weak::upgrade)
    }

    /// Suspends the node. It resumes when this and every other `Hold` has been released.
    pub fn hold(&mut self, hold: Hold) -> Signalled {
        self.holds.insert(hold);
        self.signal(NodeProcess::pause)
    }

    pub fn release(&mut self, hold: Hold) {
        if self.holds.remove(&hold) && self.holds.is_empty() {
            self.signal(NodeProcess::resume);
        }
    }

    /// Suspends the node, which is about to be killed.
    pub fn freeze(&self) {
        self.signal(NodeProcess::pause);
    }

    /// The ids of all processes of the node, including their children and the commands in its container.
    pub fn processes(&self) -> Vec<i32> {
        let own = self.processes.iter().flat_map(NodeProcess::processes);
        own.chain(self.commands().flat_map(|command| command.processes())).collect()
    }

    /// The ids of the processes that chaos itself started for the node. Each leads a process group.
    pub fn leaders(&self) -> Vec<i32> {
        self.processes.iter().map(|process| process.id() as i32).collect()
    }

    /// The TCP addresses that are listened on in the network of the node's first process.
    pub fn listeners(&self) -> BTreeSet<SocketAddr> {
        self.leaders().first().copied().map_or_default(listeners)
    }

    /// Whether anything listens on a TCP port in the network namespace of any of the node's processes.
    pub fn listens(&self) -> bool {
        self.leaders().into_iter().any(|pid| !listeners(pid).is_empty())
    }

    fn signal(&self, signal: impl Fn(&NodeProcess) -> Signalled) -> Signalled {
        self.commands().for_each(|command| _ = signal(&command));
        let dead = self.processes.iter().map(signal).filter(|it| *it == Signalled::Dead).count();
        if dead == 0 && !self.processes.is_empty() { Signalled::Alive } else { Signalled::Dead }
    }

    pub fn shutdown(&self) -> Option<&Shutdown> {
        if let Phase::Stopping(shutdown) = &self.phase { Some(shutdown) } else { None }
    }

    /// Kills the node. `has_lost_power` means that it was running at a power cut, so an exit since then is no crash.
    pub fn kill(&mut self, now: Nanos, has_lost_power: bool) -> Signalled {
        self.holds.clear();
        let was_asked = self.shutdown().is_some();
        self.phase = Phase::Killed;
        self.stopped.set(true);
        let processes = std::mem::take(&mut self.processes);
        if processes.is_empty() {
            return Signalled::Dead;
        }
        // Signal all processes before waiting for any, or one might see another die and exit, which looks like a crash.
        self.commands().for_each(|command| command.strike());
        processes.iter().for_each(NodeProcess::strike);
        let signalled: Vec<Signalled> = processes.iter().map(NodeProcess::kill).collect();
        processes.iter().for_each(|process| self.keep(process, now));
        self.ready = false;
        let dead = signalled.iter().position(|signalled| *signalled == Signalled::Dead);
        let dead = dead.filter(|_| !has_lost_power);
        let Some(dead) = self.culprit.take().or(dead) else { return Signalled::Alive };
        // A process had already exited just before the kill. Decide whether that was a crash.
        let has_crashed = match was_asked || self.may_exit {
            true => processes[dead].try_wait().is_some_and(is_fatal),
            false => self.classify(&processes[dead], now) == Exit::Crash,
        };
        if has_crashed
            && !self.may_exit
            && self.disk.culprit_of(processes[dead].try_wait()).is_none()
            && !self.lacks_names(&processes[dead], now)
        {
            self.crashed = self.crashed.take().or_else(|| Some(self.crash(&processes[dead], now)));
        }
        Signalled::Dead
    }

    /// Records a crash that the node's log shows, although the node may still be running.
    pub fn take_logged_crash(&mut self) {
        self.crashed = self.crashed.take().or(self.scanner.take());
    }

    pub(super) fn end(&mut self, now: Nanos) -> Ended {
        self.kill(now, false);
        self.take_logged_crash();
        let record = NodeRecord {
            starts: self.starts,
            crashed: self.crashed.take(),
            stderr: self.output.end(usize::MAX),
        };
        Ended { record, log_times: self.output.times.take().unwrap_or_default(), cpu: self.cpu }
    }

    /// Adds the CPU time and the standard error of an exited process to those of the node.
    fn keep(&mut self, process: &NodeProcess, now: Nanos) {
        self.cpu += process.cpu();
        let stderr = process.stderr();
        if !stderr.is_empty() {
            self.output.times = None;
        }
        self.log(&stderr, now);
    }

    /// Appends output to the node's log, and scans it for crashes.
    pub fn log(&mut self, bytes: &[u8], now: Nanos) {
        for line in String::from_utf8_lossy(bytes).lines() {
            self.disk.logged(line);
            // A logged panic is no crash during a disk fault: it is a correct response to a failed fsync.
            self.scanner.line(now, line, || self.may_exit || self.disk.culprit().is_some());
        }
        self.output.add("", bytes, now);
    }

    /// Whether all processes of the node's start number `start` run. If one has exited, all processes and their
    /// children are killed, because a child could hold the output open and so hide the exit.
    pub fn runs(&mut self, start: u32) -> bool {
        if !self.is_at(start) {
            return false;
        }
        let ended = |process: &NodeProcess| process.try_wait().is_some();
        // In a graceful shutdown, wait for all signalled processes: reaping a group's leader would kill its group.
        if let Phase::Stopping(shutdown) = &mut self.phase
            && (shutdown.goes_on() || !self.processes.iter().all(ended))
        {
            return true;
        }
        self.culprit = self.culprit.or_else(|| self.processes.iter().position(ended));
        if self.culprit.is_some() {
            for process in &self.processes {
                process.kill();
            }
        }
        self.culprit.is_none()
    }

    /// Whether `start` is the number of the node's latest start, and its processes have not been killed.
    pub(super) fn is_at(&self, start: u32) -> bool {
        self.starts == start && !self.processes.is_empty()
    }

    /// Kills the node's remaining processes if one of its processes has exited.
    pub(super) fn sweep(&mut self) {
        self.runs(self.starts);
    }

    /// Collects the processes of start number `start` after an unrequested exit, and describes that exit.
    pub(super) fn own_end(&mut self, start: u32, now: Nanos) -> Option<OwnExit> {
        if start != self.starts {
            return None;
        }
        let processes = std::mem::take(&mut self.processes);
        if !processes.is_empty() {
            self.phase = Phase::Down;
            self.stopped.set(true);
        }
        processes.iter().for_each(|process| self.keep(process, now));
        let culprit = self.culprit.take().unwrap_or(0);
        processes.get(culprit).map(|process| OwnExit {
            exit: self.classify(process, now),
            crash: self.crash(process, now),
            lacks_names: self.lacks_names(process, now),
            disk_fault: self.disk.culprit_of(process.try_wait()),
        })
    }

    /// Decides whether the exit of a process is a crash, a restart or the end of a job, and marks a job as done.
    fn classify(&mut self, process: &NodeProcess, now: Nanos) -> Exit {
        let is_clean = first_error(&self.last_words(), &[]).is_none();
        let Some((service, status)) = self.service.as_mut().zip(process.try_wait()) else {
            return Exit::Crash;
        };
        service.has_succeeded = status.success() && is_clean;
        let exit = service.classify(status, now);
        service.is_done = exit == Exit::Done;
        // A panic is a crash despite a restart policy, unless a dependency of the service may not be up yet.
        let has_panicked = exit == Exit::Restart && self.scanner.take().is_some();
        if has_panicked && !service.is_starting(now) { Exit::Crash } else { exit }
    }

    /// Whether a failed DNS lookup explains an exit soon after a restart. Many programs refuse to start if a name does
    /// not resolve. An exit by a fatal signal is still a crash.
    fn lacks_names(&self, process: &NodeProcess, now: Nanos) -> bool {
        const START: Nanos = Nanos::from_secs(10);
        self.starts > 1
            && !process.try_wait().is_some_and(is_fatal)
            && now < self.started + START
            && self.name_server.as_ref().is_some_and(NameServer::has_failed)
    }

    /// Whether the node will never start again, because it has crashed or is a job that has finished.
    pub fn is_over(&self) -> bool {
        self.crashed.is_some() || self.service.as_ref().is_some_and(|service| service.is_done)
    }

    /// Whether a fault has suspended the node. Throttling by a CPU limit does not count.
    pub fn is_held(&self) -> bool {
        self.holds.iter().any(|hold| *hold != Hold::Throttled)
    }

    /// A clause that quotes the end of the node's log, for an error message: see [`log_end`].
    pub fn log_end(&self) -> String {
        log_end(&self.last_words())
    }

    fn crash(&self, process: &NodeProcess, now: Nanos) -> Crash {
        let status = process.try_wait().map_or_else(|| "unknown".to_owned(), |s| s.to_string());
        Crash { time: now, status, last_words: self.last_words() }
    }

    pub fn last_words(&self) -> String {
        self.output.end(LAST_WORDS).trim().to_owned()
    }
}

/// The end of a node's log, for a sentence about the node: the last line that names an error, if it
/// is near the end.
fn log_end(last_words: &str) -> String {
    const NEAR: usize = 40;
    let mut lines = last_words.lines().rev().take(NEAR);
    let error = lines.find(|line| ["rror: ", "xception: "].iter().any(|word| line.contains(word)));
    match error.or(last_words.lines().last()) {
        Some(line) => format!("; its log ends: {}", without_colours(line)),
        None => "; it printed nothing".to_owned(),
    }
}
