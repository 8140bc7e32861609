//! A worker: it does one map or reduce task after the other, and keeps intermediate files for other workers.

use crate::job::{Kind, Pairs, merge, partition};
use crate::message::{File, Message, Task};
use crate::mutant::Mutant;
use crate::settings::Settings;
use chaos_node::{
    Context, Nanos, Node, NodeConfig, NodeId, Reply, Request, Ticket, Timer, decode, encode,
};
use std::collections::{BTreeSet, VecDeque};
use std::num::NonZeroU8;

pub(crate) const COORDINATOR: NodeId = NodeId(1);

/// Asks again for a task.
const ASK: Timer = Timer(0);
const PATIENCE: Nanos = Nanos::from_millis(50);
/// Continues with the task.
const STEP: Timer = Timer(1);
/// How long the user's map function takes for a record.
const RECORD: Nanos = Nanos::from_millis(5);
/// After so long, a message is sent again.
const RETRY: Nanos = Nanos::from_millis(20);

pub(crate) struct Worker {
    id: NodeId,
    settings: Settings,
    /// Whether the worker asks for more tasks.
    stays: bool,
    /// When it last asked.
    asked: Nanos,
    /// How many jobs it has heard of.
    jobs: usize,
    work: Option<Work>,
}

enum Work {
    Map(Map),
    Reduce(Reduce),
}

struct Map {
    task: Task,
    kind: Kind,
    reduces: NonZeroU8,
    records: VecDeque<(usize, String)>,
    pairs: Pairs,
}

struct Reduce {
    task: Task,
    kind: Kind,
    since: Nanos,
    /// The map tasks whose intermediate files have not arrived, with the workers that have them.
    missing: BTreeSet<(usize, NodeId)>,
    pairs: Pairs,
    /// How many bytes of the output are in the shared file system.
    written: usize,
}

impl Worker {
    pub(crate) fn new(config: &NodeConfig, settings: Settings) -> Worker {
        let (id, asked) = (config.id, Nanos::ZERO);
        Worker { id, settings, stays: true, asked, jobs: 0, work: None }
    }

    /// Drops the current task, if there is one, and asks for the next.
    fn ask(&mut self, ctx: &mut Context<'_>) {
        self.work = None;
        if self.stays {
            self.asked = ctx.now();
            ctx.send(COORDINATOR, &Message::Ask { at: self.asked, jobs: self.jobs });
            ctx.arm(ASK, PATIENCE);
        }
    }

    fn begin(&mut self, ctx: &mut Context<'_>, work: Work) {
        // The coordinator issues it again if it is needed.
        if self.work.is_none() {
            self.work = Some(work);
            ctx.arm(STEP, Nanos(1));
        }
    }

    /// Maps the next record.
    fn map(&mut self, ctx: &mut Context<'_>) {
        let Some(Work::Map(map)) = &mut self.work else { return };
        let Some((record, text)) = map.records.pop_front() else { return self.save(ctx) };
        match map.kind.map(map.task.number, &text) {
            Some(pairs) => {
                merge(&mut map.pairs, pairs);
                ctx.arm(STEP, RECORD);
            }
            None => {
                ctx.send(COORDINATOR, &Message::Crashed { task: map.task, record });
                self.ask(ctx);
            }
        }
    }

    /// Writes an intermediate file for each reduce task. They need not be durable: the map task can run again.
    fn save(&mut self, ctx: &mut Context<'_>) {
        let Some(Work::Map(map)) = self.work.take() else { return };
        let mut parts = vec![Pairs::new(); usize::from(map.reduces.get())];
        for (word, values) in map.pairs {
            let part = match self.settings.has(Mutant::OwnHash) {
                true => partition(&format!("{word}{}", self.id), map.reduces),
                false => partition(&word, map.reduces),
            };
            parts[part].insert(word, map.kind.reduce(values));
        }
        for (part, pairs) in parts.iter().enumerate() {
            ctx.write(&intermediate(map.task, part), encode(pairs));
        }
        ctx.send(COORDINATOR, &Message::Mapped { task: map.task });
        self.ask(ctx);
    }

    /// Fetches the missing intermediate files, or else writes the output.
    fn reduce(&mut self, ctx: &mut Context<'_>) {
        let Some(Work::Reduce(reduce)) = &self.work else { return };
        ctx.arm(STEP, RETRY);
        let Task { job, number } = reduce.task;
        let late = reduce.since + self.settings.timeout / 2 <= ctx.now();
        match reduce.missing.first() {
            None => self.write(ctx),
            Some((map, worker)) if late => self.lost(ctx, Task { job, number: *map }, *worker),
            Some(_) => {
                for (map, worker) in reduce.missing.clone() {
                    let map = Task { job, number: map };
                    self.send(ctx, worker, Message::Fetch { map, reduce: number });
                }
            }
        }
    }

    fn lost(&mut self, ctx: &mut Context<'_>, map: Task, worker: NodeId) {
        ctx.send(COORDINATOR, &Message::Lost { map, worker });
        self.ask(ctx);
    }

    fn on_fetched(
        &mut self,
        ctx: &mut Context<'_>,
        from: NodeId,
        map: Task,
        part: usize,
        pairs: Option<Pairs>,
    ) {
        let Some(Work::Reduce(reduce)) = &mut self.work else { return };
        let is_own = reduce.task == Task { job: map.job, number: part };
        if !is_own || !reduce.missing.contains(&(map.number, from)) {
            return;
        }
        let nothing = self.settings.has(Mutant::MissingIsEmpty).then(Pairs::new);
        let Some(pairs) = pairs.or(nothing) else { return self.lost(ctx, map, from) };
        reduce.missing.remove(&(map.number, from));
        merge(&mut reduce.pairs, pairs);
        if reduce.missing.is_empty() {
            self.write(ctx);
        }
    }

    /// Writes the next line of the output to a private file. When it is complete, it gets its public name, so
    /// that clients never see a part of it.
    fn write(&mut self, ctx: &mut Context<'_>) {
        let Some(Work::Reduce(reduce)) = &self.work else { return };
        let (task, at) = (reduce.task, reduce.written);
        let writer = (!self.settings.has(Mutant::PartialOutput)).then_some(self.id);
        let file = File { task, writer };
        let output = reduce.kind.output(&reduce.pairs).into_bytes();
        let rest = output.get(at..).unwrap_or_default();
        match rest.split_inclusive(|byte| *byte == b'\n').next() {
            Some(line) => ctx.send(COORDINATOR, &Message::Write { file, at, bytes: line.to_vec() }),
            None => {
                ctx.send(COORDINATOR, &Message::Rename { file });
                self.ask(ctx);
            }
        }
    }

    fn on_written(&mut self, ctx: &mut Context<'_>, file: File, length: usize) {
        let Some(Work::Reduce(reduce)) = &mut self.work else { return };
        let is_new = reduce.task == file.task && reduce.written < length;
        if is_new && reduce.missing.is_empty() {
            reduce.written = length;
            self.write(ctx);
        }
    }

    fn send(&mut self, ctx: &mut Context<'_>, to: NodeId, message: Message) {
        match to == self.id {
            true => self.handle(ctx, to, message),
            false => ctx.send(to, &message),
        }
    }

    fn handle(&mut self, ctx: &mut Context<'_>, from: NodeId, message: Message) {
        match message {
            // It must answer the last question: an older answer may not know of a new job.
            Message::Leave { asked } if asked == self.asked => {
                self.stays = false;
                ctx.disarm(ASK);
                ctx.note("job", "leaves".to_owned());
            }
            Message::Wake { jobs } => {
                self.jobs = self.jobs.max(jobs);
                let had_left = !std::mem::replace(&mut self.stays, true);
                if had_left && self.work.is_none() {
                    self.ask(ctx);
                }
            }
            Message::Map { task, kind, reduces, records, .. } => {
                let (records, pairs) = (records.into(), Pairs::new());
                self.begin(ctx, Work::Map(Map { task, kind, reduces, records, pairs }));
            }
            Message::Reduce { task, kind, sources, .. } => {
                let (since, pairs) = (ctx.now(), Pairs::new());
                let missing = sources.into_iter().collect();
                let reduce = Reduce { task, kind, since, missing, pairs, written: 0 };
                self.begin(ctx, Work::Reduce(reduce));
            }
            Message::Fetch { map, reduce } => {
                let file = ctx.disk().read(&intermediate(map, reduce));
                // A crash may have torn it.
                let pairs = file.and_then(|bytes| decode(&bytes).ok());
                self.send(ctx, from, Message::Fetched { map, reduce, pairs });
            }
            Message::Fetched { map, reduce, pairs } => {
                self.on_fetched(ctx, from, map, reduce, pairs);
            }
            Message::Written { file, length } => self.on_written(ctx, file, length),
            _ => {}
        }
    }
}

/// The file in which a map task leaves the pairs for a reduce task.
fn intermediate(map: Task, reduce: usize) -> String {
    format!("map-{map}-{reduce}")
}

impl Node for Worker {
    fn start(&mut self, ctx: &mut Context<'_>) {
        self.ask(ctx);
    }

    fn receive(&mut self, ctx: &mut Context<'_>, from: NodeId, message: &[u8]) {
        match decode::<Message>(message) {
            Ok(message) if message.is_from(from, ctx.nodes()) => self.handle(ctx, from, message),
            _ => ctx.note("message", format!("drop a malformed message from {from}")),
        }
    }

    fn timeout(&mut self, ctx: &mut Context<'_>, timer: Timer) {
        match (timer, &self.work) {
            (ASK, None) => self.ask(ctx),
            (STEP, Some(Work::Map(_))) => self.map(ctx),
            (STEP, Some(Work::Reduce(_))) => self.reduce(ctx),
            _ => {}
        }
    }

    fn request(&mut self, ctx: &mut Context<'_>, ticket: Ticket, _: Request) {
        ctx.reply(ticket, Reply::Redirect(Some(COORDINATOR)));
    }
}
