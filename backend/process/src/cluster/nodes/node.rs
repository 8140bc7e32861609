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

/// How many bytes of a crashed node's standard error are kept as its last words.
const LAST_WORDS: usize = 4 << 10;

/// An exit that no fault has asked for.
pub(super) struct OwnExit {
    pub(super) exit: Exit,
    pub(super) crash: Crash,
    /// Whether a failed lookup excuses it.
    pub(super) lacks_names: bool,
    /// The disk fault that excuses it.
    pub(super) disk_fault: Option<usize>,
}

/// What keeps a node from running.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Hold {
    Pause,
    /// A fault that makes it slow.
    Slow(usize),
    /// Its limit of CPU time.
    Throttled,
}

/// Where a node is in its lifecycle.
#[derive(Debug)]
pub(super) enum Phase {
    /// It has not started, or has exited for good.
    Down,
    Up,
    /// It was asked to exit.
    Stopping(Shutdown),
    /// A fault keeps it down.
    Killed,
    /// It has exited because of its disk or a failed lookup, and starts again when those work.
    AwaitsRepair,
    /// It has exited, and its restart policy starts it again.
    AwaitsRestart,
    /// An upgrade has replaced it, and starts it when its `depends_on` holds.
    AwaitsDependencies,
}

/// A node and its processes. It has crashed if any of them ended by itself.
pub struct Node {
    pub id: NodeId,
    pub(super) processes: Vec<NodeProcess>,
    /// The test commands and health checks in its container. Faults hit them too, but their exits are not its own.
    commands: Vec<Weak<NodeProcess>>,
    /// The process that ended by itself, if one did.
    culprit: Option<usize>,
    /// It runs if there are none.
    holds: BTreeSet<Hold>,
    pub(super) starts: u32,
    /// It has not started with its present folder yet.
    pub(super) is_new: bool,
    /// It has started without data, and has not been ready since.
    pub(super) is_joining: bool,
    /// A `command` will restart it. Until then, no exit is a crash.
    pub may_exit: bool,
    pub(super) version_changes: u32,
    /// See [`Start::layer`](crate::launcher::Start::layer).
    pub(super) layer: u32,
    pub(super) ready: bool,
    pub(super) crashed: Option<Crash>,
    pub service: Option<Service>,
    pub disk: Disk,
    pub(super) phase: Phase,
    /// The time of its last start.
    pub(super) started: Nanos,
    /// Whether it had a name server of its own when the faults began.
    pub(super) serves_dns: bool,
    /// That of a container, or else since its first fault of DNS.
    pub(super) name_server: Option<NameServer>,
    pub(super) stopped: Stopped,
    pub output: Log,
    /// Looks for a crash that the node's process survives.
    scanner: CrashScanner,
    cpu: Nanos,
    /// Bytes of observations that it printed.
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

    /// How often it has started.
    pub fn starts(&self) -> u32 {
        self.starts
    }

    /// The time of its last start.
    pub fn started(&self) -> Nanos {
        self.started
    }

    pub fn is_ready(&self) -> bool {
        self.ready
    }

    /// For a node that does not announce when it is ready.
    pub fn assume_ready(&mut self) {
        self.ready = true;
    }

    pub fn has_processes(&self) -> bool {
        !self.processes.is_empty()
    }

    /// The time of its last start, unless its processes are gone.
    pub fn running_since(&self) -> Option<Nanos> {
        matches!(self.phase, Phase::Up | Phase::Stopping(_)).then_some(self.started)
    }

    pub fn is_up(&self) -> bool {
        matches!(self.phase, Phase::Up)
    }

    /// Whether a fault keeps it down.
    pub fn is_killed(&self) -> bool {
        matches!(self.phase, Phase::Killed)
    }

    /// Whether this start has exited, and the restart policy has yet to act.
    pub fn awaits_restart(&self, start: u32) -> bool {
        self.starts == start && matches!(self.phase, Phase::AwaitsRestart)
    }

    /// Whether it has waited for its disk or for DNS, and both work.
    pub fn is_repaired(&self) -> bool {
        let resolves = !self.name_server.as_ref().is_some_and(NameServer::is_faulty);
        self.disk.works() && resolves && matches!(self.phase, Phase::AwaitsRepair)
    }

    pub fn crashed(&self) -> Option<&Crash> {
        self.crashed.as_ref()
    }

    /// Only the first crash counts.
    pub fn record_crash(&mut self, crash: Crash) {
        self.crashed.get_or_insert(crash);
    }

    /// Deletes the files of a node that is down.
    pub fn wipe(&mut self) -> io::Result<()> {
        self.is_new = true;
        self.disk.wipe()
    }

    /// Its next start runs its other version.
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

    /// Its next start ends a fault, and does not wait for its dependencies.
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

    /// Stops the node until nothing holds it any more.
    pub fn hold(&mut self, hold: Hold) -> Signalled {
        self.holds.insert(hold);
        self.signal(NodeProcess::pause)
    }

    pub fn release(&mut self, hold: Hold) {
        if self.holds.remove(&hold) && self.holds.is_empty() {
            self.signal(NodeProcess::resume);
        }
    }

    /// Stops the node, which is about to be killed.
    pub fn freeze(&self) {
        self.signal(NodeProcess::pause);
    }

    /// The process ids of all its processes.
    pub fn processes(&self) -> Vec<i32> {
        let own = self.processes.iter().flat_map(NodeProcess::processes);
        own.chain(self.commands().flat_map(|command| command.processes())).collect()
    }

    /// The ids of the processes that the tester started, without those that they started.
    pub fn leaders(&self) -> Vec<i32> {
        self.processes.iter().map(|process| process.id() as i32).collect()
    }

    /// The TCP addresses that are listened on in the network of the node's first process.
    pub fn listeners(&self) -> BTreeSet<SocketAddr> {
        self.leaders().first().copied().map_or_default(listeners)
    }

    /// Whether any process that the tester started for this node has a TCP listener in its network.
    pub fn listens(&self) -> bool {
        self.leaders().into_iter().any(|pid| !listeners(pid).is_empty())
    }

    fn signal(&self, signal: impl Fn(&NodeProcess) -> Signalled) -> Signalled {
        self.commands().for_each(|command| _ = signal(&command));
        let dead = self.processes.iter().map(signal).filter(|it| *it == Signalled::Dead).count();
        if dead == 0 && !self.processes.is_empty() { Signalled::Alive } else { Signalled::Dead }
    }

    /// Its shutdown, if one is under way.
    pub fn shutdown(&self) -> Option<&Shutdown> {
        if let Phase::Stopping(shutdown) = &self.phase { Some(shutdown) } else { None }
    }

    /// `has_lost_power` says that it ran when its power was cut, so that no exit since then is its own.
    pub fn kill(&mut self, now: Nanos, has_lost_power: bool) -> Signalled {
        self.holds.clear();
        let was_asked = self.shutdown().is_some();
        self.phase = Phase::Killed;
        self.stopped.set(true);
        let processes = std::mem::take(&mut self.processes);
        if processes.is_empty() {
            return Signalled::Dead;
        }
        // All at once, or one would see the end of another and end by itself.
        self.commands().for_each(|command| command.strike());
        processes.iter().for_each(NodeProcess::strike);
        let signalled: Vec<Signalled> = processes.iter().map(NodeProcess::kill).collect();
        processes.iter().for_each(|process| self.keep(process, now));
        self.ready = false;
        let dead = signalled.iter().position(|signalled| *signalled == Signalled::Dead);
        let dead = dead.filter(|_| !has_lost_power);
        let Some(dead) = self.culprit.take().or(dead) else { return Signalled::Alive };
        // It ended by itself a moment before.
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

    /// Counts a crash that it has only logged so far.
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

    /// Keeps the CPU time and the standard error of a process.
    fn keep(&mut self, process: &NodeProcess, now: Nanos) {
        self.cpu += process.cpu();
        let stderr = process.stderr();
        if !stderr.is_empty() {
            self.output.times = None;
        }
        self.log(&stderr, now);
    }

    /// Keeps the end of what the node prints.
    pub fn log(&mut self, bytes: &[u8], now: Nanos) {
        for line in String::from_utf8_lossy(bytes).lines() {
            self.disk.logged(line);
            // To panic is a right response to a failed fsync.
            self.scanner.line(now, line, || self.may_exit || self.disk.culprit().is_some());
        }
        self.output.add("", bytes, now);
    }

    /// Whether all processes of this start run. If one has ended, the others are killed, and so is
    /// what it left behind: a child of it could hold its output open, and so hide its end.
    pub fn runs(&mut self, start: u32) -> bool {
        if !self.is_at(start) {
            return false;
        }
        let ended = |process: &NodeProcess| process.try_wait().is_some();
        // In a shutdown each process takes its own time. To see the exit of a leader would kill its group.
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

    /// Whether the processes of this start have not been killed.
    pub(super) fn is_at(&self, start: u32) -> bool {
        self.starts == start && !self.processes.is_empty()
    }

    /// Kills what the node left behind, if it ended.
    pub(super) fn sweep(&mut self) {
        self.runs(self.starts);
    }

    /// The exit of this start, if it ended by itself.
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

    /// What the exit of a process means. A job is done from then on.
    fn classify(&mut self, process: &NodeProcess, now: Nanos) -> Exit {
        let is_clean = first_error(&self.last_words(), &[]).is_none();
        let Some((service, status)) = self.service.as_mut().zip(process.try_wait()) else {
            return Exit::Crash;
        };
        service.has_succeeded = status.success() && is_clean;
        let exit = service.classify(status, now);
        service.is_done = exit == Exit::Done;
        // No policy excuses a panic, unless that is how it waits for a dependency.
        let has_panicked = exit == Exit::Restart && self.scanner.take().is_some();
        if has_panicked && !service.is_starting(now) { Exit::Crash } else { exit }
    }

    /// Whether it has just been restarted, and could not resolve a name. Many programs then refuse to start. That
    /// excuses no fatal signal.
    fn lacks_names(&self, process: &NodeProcess, now: Nanos) -> bool {
        const START: Nanos = Nanos::from_secs(10);
        self.starts > 1
            && !process.try_wait().is_some_and(is_fatal)
            && now < self.started + START
            && self.name_server.as_ref().is_some_and(NameServer::has_failed)
    }

    /// Whether it has exited for good: a crash is the finding, and a job runs once.
    pub fn is_over(&self) -> bool {
        self.crashed.is_some() || self.service.as_ref().is_some_and(|service| service.is_done)
    }

    /// Whether a fault keeps it from running.
    pub fn is_held(&self) -> bool {
        self.holds.iter().any(|hold| *hold != Hold::Throttled)
    }

    /// See [`log_end`].
    pub fn log_end(&self) -> String {
        log_end(&self.last_words())
    }

    fn crash(&self, process: &NodeProcess, now: Nanos) -> Crash {
        let status = process.try_wait().map_or_else(|| "unknown".to_owned(), |s| s.to_string());
        Crash { time: now, status, last_words: self.last_words() }
    }

    /// The end of its log.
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
