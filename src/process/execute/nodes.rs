//! The nodes of a run: starts them, reads their output, and notices their end.

use super::GLANCE;
use super::disks::{self, Disk};
use super::faults;
use super::stage::Stage;
use super::startup;
use crate::host::{Observed, PREFIX, REACHED, READY, SENT};
use crate::process::{NodeProcess, Signalled, Volume};
use chaos::crash_reports::CrashScanner;
use chaos::network::Endpoint;
use chaos::plan::Plan;
use chaos_node::{Nanos, NodeId};
use chaos_property::{Crash, NodeRecord, Traced};
use chaos_system::{Heard, System};
use std::collections::BTreeSet;
use std::os::fd::OwnedFd;
use std::rc::{Rc, Weak};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, BufReader};
use tokio::net::unix::pipe;

/// The longest line that is read. A longer one is read as several.
const LONGEST_LINE: u64 = 1 << 20;
/// How many bytes of a crashed node's standard error are kept as its last words.
const LAST_WORDS: usize = 4 << 10;

/// How many bytes of a node's log are kept at least.
const MOST_LOG: usize = 1 << 20;
/// What stands in the place of the rest.
const CUT: &str = "[chaos left out the beginning of this log]\n";
/// How many bytes of a node's output are read before it is the turn of other tasks.
const PORTION: usize = 64 << 10;

/// What keeps a node from running.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Hold {
    Pause,
    /// A fault that makes it slow.
    Slow(usize),
}

/// A node and its processes. It has crashed if any of them ended by itself.
pub(super) struct Live {
    id: NodeId,
    processes: Vec<NodeProcess>,
    /// The process that ended by itself, if one did.
    culprit: Option<usize>,
    /// It runs if there are none.
    holds: BTreeSet<Hold>,
    pub(super) starts: u32,
    /// It has not started with its present folder yet.
    pub(super) is_new: bool,
    pub(super) is_upgraded: bool,
    ready: bool,
    pub(super) crashed: Option<Crash>,
    pub(super) disk: Arc<Disk>,
    /// Its files, if its disk may lose power or fill up.
    pub(super) volume: Option<Volume>,
    /// It has ended because of its disk, and starts again when the disk works.
    pub(super) awaits_disk: bool,
    /// The end of its standard error, or of its log.
    stderr: Vec<u8>,
    /// Looks for a crash that the node's process survives.
    scanner: CrashScanner,
    cpu: Nanos,
    /// Bytes of observations that it printed.
    pub(super) observed: usize,
}

pub(super) struct NodeEnd {
    pub(super) record: NodeRecord,
    pub(super) cpu: Nanos,
}

impl Live {
    pub(super) fn new(id: NodeId, plan: &Plan) -> Live {
        Live {
            id,
            processes: Vec::new(),
            culprit: None,
            holds: BTreeSet::new(),
            starts: 0,
            is_new: true,
            is_upgraded: false,
            ready: false,
            crashed: None,
            disk: Arc::default(),
            volume: None,
            awaits_disk: false,
            stderr: Vec::new(),
            scanner: CrashScanner::new(&plan.logged_crashes),
            cpu: Nanos::ZERO,
            observed: 0,
        }
    }

    /// Stops the node until nothing holds it any more.
    pub(super) fn hold(&mut self, hold: Hold) -> Signalled {
        self.holds.insert(hold);
        self.signal(NodeProcess::pause)
    }

    pub(super) fn release(&mut self, hold: Hold) {
        if self.holds.remove(&hold) && self.holds.is_empty() {
            self.signal(NodeProcess::resume);
        }
    }

    /// Stops the node, which is about to be killed.
    pub(super) fn freeze(&self) {
        self.signal(NodeProcess::pause);
    }

    /// The process ids of all its processes.
    pub(super) fn processes(&self) -> Vec<i32> {
        self.processes.iter().flat_map(NodeProcess::processes).collect()
    }

    /// The ids of the processes that the tester started, without those that they started.
    pub(super) fn leaders(&self) -> Vec<i32> {
        self.processes.iter().map(|process| process.id() as i32).collect()
    }

    fn signal(&self, signal: impl Fn(&NodeProcess) -> Signalled) -> Signalled {
        let dead = self.processes.iter().map(signal).filter(|it| *it == Signalled::Dead).count();
        if dead == 0 && !self.processes.is_empty() { Signalled::Alive } else { Signalled::Dead }
    }

    pub(super) fn kill(&mut self, now: Nanos) -> Signalled {
        self.holds.clear();
        self.awaits_disk = false;
        let processes = std::mem::take(&mut self.processes);
        if processes.is_empty() {
            return Signalled::Dead;
        }
        // All at once, or one would see the end of another and end by itself.
        processes.iter().for_each(NodeProcess::strike);
        let signalled: Vec<Signalled> = processes.iter().map(NodeProcess::kill).collect();
        processes.iter().for_each(|process| self.keep(process, now));
        self.ready = false;
        let dead = signalled.iter().position(|signalled| *signalled == Signalled::Dead);
        let Some(dead) = self.culprit.take().or(dead) else { return Signalled::Alive };
        // It ended by itself a moment before.
        if self.disk.state().culprit().is_none() {
            self.crashed = self.crashed.take().or_else(|| Some(self.crash(&processes[dead], now)));
        }
        Signalled::Dead
    }

    pub(super) fn end(&mut self, now: Nanos) -> NodeEnd {
        self.kill(now);
        let record = NodeRecord {
            starts: self.starts,
            crashed: self.crashed.take().or(self.scanner.take()),
            stderr: String::from_utf8_lossy(&self.stderr).into_owned(),
        };
        NodeEnd { record, cpu: self.cpu }
    }

    /// Keeps the CPU time and the standard error of a process.
    fn keep(&mut self, process: &NodeProcess, now: Nanos) {
        self.cpu += process.cpu();
        self.log(&process.stderr(), now);
    }

    /// Keeps the end of what the node prints.
    fn log(&mut self, bytes: &[u8], now: Nanos) {
        for line in String::from_utf8_lossy(bytes).lines() {
            // To panic is a right response to a failed fsync.
            self.scanner.line(now, line, || self.disk.state().culprit().is_some());
        }
        self.stderr.extend(bytes);
        // Not for each line, since it moves the rest.
        if self.stderr.len() > 2 * MOST_LOG {
            self.stderr.splice(..self.stderr.len() - MOST_LOG, CUT.bytes());
        }
    }

    /// Whether all processes of this start run. If one has ended, the others are killed, and so is
    /// what it left behind: a child of it could hold its output open, and so hide its end.
    fn runs(&mut self, start: u32) -> bool {
        if !self.is_at(start) {
            return false;
        }
        let ended = |process: &NodeProcess| process.try_wait().is_some();
        self.culprit = self.culprit.or_else(|| self.processes.iter().position(ended));
        if self.culprit.is_some() {
            for process in &self.processes {
                process.kill();
            }
        }
        self.culprit.is_none()
    }

    /// Whether the processes of this start have not been killed.
    fn is_at(&self, start: u32) -> bool {
        self.starts == start && !self.processes.is_empty()
    }

    /// Kills what the node left behind, if it ended.
    pub(super) fn sweep(&mut self) {
        self.runs(self.starts);
    }

    /// The crash of this start, if it ended by itself.
    fn own_end(&mut self, start: u32, now: Nanos) -> Option<Crash> {
        if start != self.starts {
            return None;
        }
        let processes = std::mem::take(&mut self.processes);
        processes.iter().for_each(|process| self.keep(process, now));
        let culprit = self.culprit.take().unwrap_or(0);
        processes.get(culprit).map(|process| self.crash(process, now))
    }

    fn crash(&self, process: &NodeProcess, now: Nanos) -> Crash {
        let status = process.try_wait().map_or_else(|| "unknown".to_owned(), |s| s.to_string());
        Crash { time: now, status, last_words: self.last_words() }
    }

    /// The end of its log.
    pub(super) fn last_words(&self) -> String {
        let start = self.stderr.len().saturating_sub(LAST_WORDS);
        String::from_utf8_lossy(&self.stderr[start..]).trim().to_owned()
    }
}

/// Starts all nodes and waits until they are ready.
pub(super) async fn start_all(stage: &Rc<Stage>) -> Result<(), String> {
    let nodes: Vec<NodeId> = (1..=stage.plan.nodes).map(NodeId).collect();
    let server = stage.plan.target.server.as_ref();
    let role = |node: &NodeId| server.and_then(|server| server.role_of(*node));
    if let Some(server) = server {
        let names =
            nodes.iter().flat_map(|&node| server.host_names(node).map(move |name| (node, name)));
        let named = stage.arena.name_nodes(&names.collect::<Vec<_>>());
        named.map_err(|error| format!("cannot write the host names of the nodes: {error}"))?;
    }
    // A role needs those after it.
    for alike in nodes.chunk_by(|one, next| role(one) == role(next)).rev() {
        let announces = match role(&alike[0]) {
            Some(role) => role.ready.is_some(),
            None => stage.runner.system().is_none_or(System::announces),
        };
        start_some(stage, alike, announces).await?;
    }
    Ok(())
}

async fn start_some(stage: &Rc<Stage>, some: &[NodeId], announces: bool) -> Result<(), String> {
    for &node in some {
        let delay = start(stage, node)?;
        if delay > Nanos::ZERO {
            tokio::time::sleep(delay.into()).await;
        }
    }
    if !announces {
        some.iter().for_each(|node| stage.live(*node, |live| live.ready = true));
    }
    let is_late = |node: &Live| some.contains(&node.id) && !node.ready;
    let patience = stage.runner.patience();
    loop {
        let news = stage.news.notified();
        if let Some(trouble) = early_end(stage) {
            // The other nodes may be about to end as well, which would look like a crash.
            stage.end_nodes();
            return Err(trouble);
        }
        if !stage.nodes.borrow().iter().any(is_late) {
            return Ok(());
        }
        if tokio::time::timeout_at(stage.instant(patience), news).await.is_err() {
            let late = stage.nodes.borrow().iter().find(|node| is_late(node)).map(|node| node.id);
            return late.map_or(Ok(()), |node| Err(startup::not_ready(stage, node)));
        }
    }
}

/// If a node ends before it was ready, nothing was tested. That is an error of the run, not a
/// crash.
fn early_end(stage: &Stage) -> Option<String> {
    let mut nodes = stage.nodes.borrow_mut();
    let early = nodes.iter_mut().filter(|node| !node.ready);
    let ends: Vec<_> = early.filter_map(|node| Some((node.id, node.crashed.take()?))).collect();
    let (id, crash) = ends.first()?;
    let words = crash.telling_line().unwrap_or("it printed nothing");
    Some(format!("{id} ended before it was ready ({}): {words}", crash.status))
}

/// Starts a node, with the files of its last start. Returns how long the next node is to wait when
/// the cluster starts.
pub(super) fn start(stage: &Rc<Stage>, node: NodeId) -> Result<Nanos, String> {
    let starts = stage.live(node, |live| {
        live.starts += 1;
        live.disk.state().refused = None;
        live.starts
    });
    disks::begin_start(stage, node).map_err(|error| format!("the disk of {node}: {error}"))?;
    stage.arena.with_links(|links, _| links.power_on(Endpoint::of(node)));
    let commands = stage.runner.commands(stage, node, starts);
    let (commands, delay) = commands.map_err(|error| format!("cannot prepare {node}: {error}"))?;
    for mut command in commands {
        command.intercepted = disks::is_needed(&stage.plan);
        let spawned = stage.arena.spawn(node, &command);
        let failed =
            |error| format!("cannot start {node} ({}): {error}", command.program.display());
        let mut process = spawned.map_err(failed)?;
        let stdout = process.take_stdout();
        if let Some(syncs) = process.take_syncs() {
            let served = stage.live(node, |live| live.disk.clone()).serve(syncs);
            served.map_err(|error| format!("cannot answer the syncs of {node}: {error}"))?;
        }
        stage.live(node, |live| live.processes.push(process));
        if let Some(stdout) = stdout {
            tokio::task::spawn_local(follow(Rc::downgrade(stage), node, starts, stdout));
        }
    }
    Ok(delay)
}

/// Reads a node's output and notices its end. It does not keep the run alive: a run that is dropped
/// must not live on, with all its nodes, because of this task.
async fn follow(run: Weak<Stage>, node: NodeId, start: u32, stdout: OwnedFd) {
    match pipe::Receiver::from_owned_fd(stdout) {
        Ok(receiver) => read_lines(&run, node, start, receiver).await,
        Err(error) => {
            if let Some(stage) = run.upgrade() {
                stage.trouble(format!("cannot read the output of {node}: {error}"));
            }
        }
    }
    // Mostly the node has ended with its output, but a program may close its output and go on.
    let mut pause = Duration::from_millis(1);
    while run.upgrade().is_some_and(|stage| stage.live(node, |live| live.runs(start))) {
        tokio::time::sleep(pause).await;
        pause = (pause * 2).min(GLANCE.into());
    }
    let Some(stage) = run.upgrade() else { return };
    let now = stage.arena.now();
    let Some(crash) = stage.live(node, |live| live.own_end(start, now)) else { return };
    match stage.live(node, |live| live.disk.state().culprit()) {
        Some(fault) => disks::ended(&stage, node, fault),
        None => stage.note_crash(node, crash),
    }
}

async fn read_lines(run: &Weak<Stage>, node: NodeId, start: u32, receiver: pipe::Receiver) {
    let mut reader = BufReader::with_capacity(64 << 10, receiver);
    let mut line = Vec::new();
    let mut portion = 0;
    loop {
        portion += line.len();
        if portion > PORTION {
            portion = 0;
            tokio::task::yield_now().await;
        }
        line.clear();
        match (&mut reader).take(LONGEST_LINE).read_until(b'\n', &mut line).await {
            Ok(0) | Err(_) => return,
            Ok(_) => match run.upgrade() {
                Some(stage) => match stage.runner.system() {
                    Some(system) => hear(&stage, system, node, start, &line),
                    None => read_line(&stage, node, start, &line),
                },
                None => return,
            },
        }
    }
}

fn read_line(stage: &Stage, node: NodeId, start: u32, line: &[u8]) {
    let Ok(text) = std::str::from_utf8(line) else {
        return;
    };
    let text = text.trim_end();
    if text == READY {
        ready(stage, node, start);
        return;
    }
    if let Some(sent) = text.strip_prefix(SENT) {
        match serde_json::from_str(sent) {
            Ok(sent) => stage.sent(node, start, sent),
            Err(error) => stage
                .trouble(format!("{node} printed an unreadable count of its messages: {error}")),
        }
        return;
    }
    if (text.starts_with(PREFIX) || text.starts_with(REACHED)) && !stage.has_room(node, line.len())
    {
        return;
    }
    if let Some(mark) = text.strip_prefix(REACHED) {
        stage.reached.borrow_mut().insert(mark.to_owned());
        return;
    }
    match Observed::from_line(text) {
        None => {}
        Some(Ok(observed)) => {
            // No observation can be from the future.
            let time = observed.time.saturating_sub(stage.arena.epoch()).min(stage.arena.now());
            let Observed { clock, observation, .. } = observed;
            observed_by(stage, start, Traced { time, node, clock, observation });
        }
        Some(Err(error)) => {
            stage.trouble(format!("{node} printed an unreadable observation: {error}"));
        }
    }
}

/// Reads a line in the log of software that was not written for chaos.
fn hear(stage: &Stage, system: &dyn System, node: NodeId, start: u32, line: &[u8]) {
    stage.live(node, |live| live.log(line, stage.arena.now()));
    let text = String::from_utf8_lossy(line);
    for heard in system.hear(text.trim_end(), stage.place(node)) {
        match heard {
            Heard::Ready => ready(stage, node, start),
            Heard::Observed(observation) if stage.has_room(node, line.len()) => {
                let time = stage.arena.now();
                observed_by(stage, start, Traced { time, node, clock: time, observation });
            }
            Heard::Observed(_) => {}
        }
    }
}

fn ready(stage: &Stage, node: NodeId, start: u32) {
    stage.live(node, |live| live.ready |= live.starts == start);
    stage.news.notify_waiters();
}

/// Notes an observation. A line may be read after its node was killed. Then it counts for the checks,
/// but no fault may take the node for the leader.
fn observed_by(stage: &Stage, start: u32, traced: Traced) {
    let is_current = stage.live(traced.node, |live| live.is_at(start));
    // It would stand behind the newer promises of the next start.
    if traced.observation.promise().is_some()
        && stage.live(traced.node, |live| live.starts) != start
    {
        return;
    }
    if is_current {
        faults::saw(stage, traced.node, &traced.observation);
    }
    stage.observed(traced, is_current);
}
