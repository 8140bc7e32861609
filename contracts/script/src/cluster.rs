//! The nodes of a script with their disks, and the messages in flight between them.

use super::{Result, Stage};
use chaos_node::{
    Action, Context, MemoryDisk, Message, Nanos, Node, NodeConfig, NodeId, Observation, Op,
    Options, Reply, Request, Rng, Role, Ticket, Timer,
};
use std::collections::{BTreeMap, VecDeque};
use std::fmt::Write as _;

/// `settle` gives up after so many deliveries.
const MOST_DELIVERIES: usize = 1000;

struct Host {
    config: NodeConfig,
    /// `None` while the node is down.
    node: Option<Box<dyn Node>>,
    /// What the node reads.
    disk: MemoryDisk,
    /// What a crash leaves: everything up to the last sync.
    durable: MemoryDisk,
    unsynced: Vec<Action>,
    rng: Rng,
    timers: BTreeMap<Timer, Nanos>,
    /// The node crashes after so many actions of its next step.
    crash_after: Option<usize>,
    seen: Seen,
}

impl Host {
    fn new(config: NodeConfig) -> Host {
        Host {
            config,
            node: None,
            disk: MemoryDisk::default(),
            durable: MemoryDisk::default(),
            unsynced: Vec::new(),
            rng: Rng::new(1),
            timers: BTreeMap::new(),
            crash_after: None,
            seen: Seen::default(),
        }
    }

    fn crash(&mut self) {
        self.node = None;
        self.timers.clear();
        self.unsynced.clear();
    }
}

/// A node's state by its last observations; of the log only the terms.
struct Seen {
    role: Role,
    term: u64,
    /// The last entry that a snapshot replaced.
    base: u64,
    log: Vec<u64>,
    commit: u64,
}

impl Default for Seen {
    fn default() -> Seen {
        Seen { role: Role::Follower, term: 0, base: 0, log: Vec::new(), commit: 0 }
    }
}

impl Seen {
    fn observe(&mut self, observation: &Observation) {
        match *observation {
            Observation::Role { role, term } => (self.role, self.term) = (role, term),
            Observation::Restored { index, .. } | Observation::Installed { index, .. } => {
                self.log.clear();
                (self.base, self.commit) = (index, index);
            }
            Observation::Appended { term, .. } => self.log.push(term),
            Observation::Truncated { from } => self.log.truncate((from - self.base - 1) as usize),
            Observation::Compacted { index } => {
                self.log.drain(..(index - self.base) as usize);
                self.base = index;
            }
            Observation::Committed { index, .. } => self.commit = index,
            _ => {}
        }
    }
}

#[derive(Clone)]
pub(crate) struct Packet {
    pub(crate) from: NodeId,
    pub(crate) to: NodeId,
    pub(crate) message: Message,
}

pub(crate) struct Cluster {
    stage: &'static Stage,
    hosts: Vec<Host>,
    now: Nanos,
    pub(crate) in_flight: VecDeque<Packet>,
    held: Vec<Packet>,
    /// These nodes are partitioned from the others.
    pub(crate) apart: Vec<NodeId>,
    requests: u64,
    output: String,
}

impl Cluster {
    pub(crate) fn new(stage: &'static Stage) -> Cluster {
        Cluster {
            stage,
            hosts: Vec::new(),
            now: Nanos::ZERO,
            in_flight: VecDeque::new(),
            held: Vec::new(),
            apart: Vec::new(),
            requests: 0,
            output: String::new(),
        }
    }

    pub(crate) fn build(
        &mut self,
        count: u16,
        mutant: Option<&str>,
        options: &Options,
    ) -> Result<()> {
        let nodes: Vec<NodeId> = (1..=count).map(NodeId).collect();
        for id in &nodes {
            let (mutant, options) = (mutant.map(str::to_owned), options.clone());
            self.hosts.push(Host::new(NodeConfig {
                id: *id,
                nodes: nodes.clone(),
                mutant,
                options,
            }));
        }
        nodes.into_iter().try_for_each(|id| self.start(id))
    }

    /// What happened since the last call.
    pub(crate) fn take_output(&mut self) -> String {
        std::mem::take(&mut self.output)
    }

    pub(crate) fn start(&mut self, id: NodeId) -> Result<()> {
        let target = self.stage.target;
        let host = self.host(id);
        host.disk = host.durable.clone();
        host.node = Some(target.node(&host.config)?);
        self.step(id, |node, ctx| node.start(ctx));
        Ok(())
    }

    pub(crate) fn crash(&mut self, id: NodeId, after: Option<usize>) {
        match after {
            Some(_) => self.host(id).crash_after = after,
            None => self.host(id).crash(),
        }
    }

    /// A file of a crashed node, to damage it before the restart.
    pub(crate) fn file(&mut self, id: NodeId, name: &str) -> Option<&mut Vec<u8>> {
        let host = self.host(id);
        assert!(host.node.is_none(), "{id} runs: crash it first");
        host.durable.file_mut(name)
    }

    pub(crate) fn expire(&mut self, id: NodeId, timer: Timer, after: u64) {
        self.pass(after);
        self.host(id).timers.remove(&timer);
        self.step(id, |node, ctx| node.timeout(ctx, timer));
    }

    pub(crate) fn pass(&mut self, millis: u64) {
        self.now += Nanos::from_millis(millis);
    }

    /// Lets time pass in steps of a millisecond; timers expire and messages arrive.
    pub(crate) fn wait(&mut self, millis: u64) {
        for _ in 0..millis {
            self.pass(1);
            let now = self.now;
            let due = |host: &Host| {
                let due = host.timers.iter().find(|(_, until)| **until <= now);
                due.map(|(timer, _)| (host.config.id, *timer))
            };
            while let Some((id, timer)) = self.hosts.iter().find_map(due) {
                self.expire(id, timer, 0);
            }
            self.settle();
        }
    }

    pub(crate) fn request(
        &mut self,
        id: NodeId,
        op: Op,
        session: Option<u64>,
        sequence: Option<u64>,
    ) {
        self.requests += 1;
        let (session, sequence) = (session.unwrap_or(1), sequence.unwrap_or(self.requests));
        let (ticket, request) = (Ticket(self.requests), Request { session, sequence, op });
        self.step(id, |node, ctx| node.request(ctx, ticket, request));
    }

    pub(crate) fn settle(&mut self) {
        for _ in 0..MOST_DELIVERIES {
            if self.next().is_none() {
                return;
            }
        }
        self.output.push_str("messages keep causing messages\n");
    }

    pub(crate) fn next(&mut self) -> Option<()> {
        let packet = self.in_flight.pop_front()?;
        self.deliver(packet);
        Some(())
    }

    pub(crate) fn deliver(&mut self, Packet { from, to, message }: Packet) {
        self.step(to, |node, ctx| node.receive(ctx, from, &message));
    }

    /// Takes the messages on a link out of the network.
    pub(crate) fn take(&mut self, (from, to): &(Option<NodeId>, Option<NodeId>)) -> Vec<Packet> {
        let chosen = |packet: &Packet| {
            from.is_none_or(|id| id == packet.from) && to.is_none_or(|id| id == packet.to)
        };
        let all = std::mem::take(&mut self.in_flight);
        let (taken, left): (Vec<_>, Vec<_>) = all.into_iter().partition(chosen);
        self.in_flight = left.into();
        taken
    }

    pub(crate) fn hold(&mut self, link: &(Option<NodeId>, Option<NodeId>)) {
        let packets = self.take(link);
        self.held.extend(packets);
    }

    pub(crate) fn double(&mut self, link: &(Option<NodeId>, Option<NodeId>)) {
        let packets = self.take(link);
        self.held.extend(packets.iter().cloned());
        self.in_flight.extend(packets);
    }

    pub(crate) fn release(&mut self) {
        self.in_flight.extend(self.held.drain(..));
    }

    pub(crate) fn status(&mut self) {
        for Host { config, node, seen, .. } in &self.hosts {
            let role = match node {
                Some(_) => format!("{:?}", seen.role).to_lowercase(),
                None => "down".to_owned(),
            };
            let Seen { term, base, commit, .. } = seen;
            let log: Vec<String> = seen.log.iter().map(u64::to_string).collect();
            let log = log.join(" ");
            let id = config.id;
            let _ = writeln!(self.output, "{id} {role} t{term} commit={commit} log={base}+[{log}]");
        }
    }

    /// Lets one of the node's timers expire, if it has any.
    pub(crate) fn expire_first(&mut self, id: NodeId, after: u64) {
        if let Some(timer) = self.host(id).timers.keys().next().copied() {
            self.expire(id, timer, after);
        }
    }

    fn host(&mut self, id: NodeId) -> &mut Host {
        &mut self.hosts[usize::from(id.0) - 1]
    }

    fn step(&mut self, id: NodeId, call: impl FnOnce(&mut dyn Node, &mut Context<'_>)) {
        let (now, mut actions) = (self.now, Vec::new());
        let host = self.host(id);
        let crash_after = host.crash_after.take();
        let Some(node) = &mut host.node else { return };
        let nodes = &host.config.nodes;
        let mut ctx = Context::new(id, nodes, now, &mut host.rng, &host.disk, &mut actions);
        call(node.as_mut(), &mut ctx);
        // Scripts count the same actions whether or not a node reports these.
        actions.retain(|action| !matches!(action, Action::Observe(it) if it.is_bookkeeping()));
        for (done, action) in actions.into_iter().enumerate() {
            if crash_after == Some(done) {
                self.host(id).crash();
                return self.print(id, "crashed");
            }
            if let Some(text) = self.act(id, action) {
                self.print(id, &text);
            }
        }
    }

    fn print(&mut self, id: NodeId, text: &str) {
        let _ = writeln!(self.output, "{id} {text}");
    }

    /// Carries out an action and describes it, unless the stage leaves it out.
    fn act(&mut self, id: NodeId, action: Action) -> Option<String> {
        let (stage, now) = (self.stage, self.now);
        match action {
            Action::Send { to, message } => return self.send(Packet { from: id, to, message }),
            Action::Reply { ticket, reply } => {
                return Some(format!("reply #{}: {}", ticket.0, describe_reply(&reply)));
            }
            Action::Arm { timer, after } => {
                self.host(id).timers.insert(timer, now + after);
                return None;
            }
            Action::Disarm(timer) => {
                self.host(id).timers.remove(&timer);
                return None;
            }
            Action::Observe(observation) if observation.is_passive() => return None,
            Action::Observe(Observation::Note { topic, text }) => {
                return Some(format!("({topic}: {text})"));
            }
            Action::Observe(observation) => {
                self.host(id).seen.observe(&observation);
                return (stage.observation)(&observation);
            }
            Action::Write { .. }
            | Action::Append { .. }
            | Action::Truncate { .. }
            | Action::Rename { .. }
            | Action::Sync => {}
        }
        let text = describe_write(&action);
        let host = self.host(id);
        host.disk.apply(&action);
        match action {
            Action::Sync => host.unsynced.drain(..).for_each(|action| host.durable.apply(&action)),
            write => host.unsynced.push(write),
        }
        stage.shows_writes.then_some(text)
    }

    fn send(&mut self, packet: Packet) -> Option<String> {
        let Packet { from, to, message } = &packet;
        let words = self.stage.target.describe(message).expect("nodes send what they understand");
        let lost = self.apart.contains(from) != self.apart.contains(to);
        let text = format!("→ {to} {words}{}", if lost { " (lost)" } else { "" });
        if !lost {
            self.in_flight.push_back(packet);
        }
        (self.stage.shows_message)(&words).then_some(text)
    }
}

fn describe_write(action: &Action) -> String {
    match action {
        Action::Write { file, .. } => format!("write {file}"),
        Action::Append { file, .. } => format!("append to {file}"),
        Action::Truncate { file, len } => format!("truncate {file} to {len}"),
        Action::Rename { from, to } => format!("rename {from} to {to}"),
        _ => "sync".to_owned(),
    }
}

fn describe_reply(reply: &Reply) -> String {
    match reply {
        Reply::Ok(value) => format!("ok {value}"),
        Reply::Fail(text) => format!("fail: {text}"),
        Reply::Info(text) => format!("info: {text}"),
        Reply::Redirect(Some(node)) => format!("ask {node}"),
        Reply::Redirect(None) => "ask another node".to_owned(),
    }
}
