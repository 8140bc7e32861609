//! A node that reports what faults do to it. At each tick it pings its peers and writes to its disk.

use chaos_node::{
    ConfigError, Context, ECHO, Mutant, Nanos, Node, NodeConfig, NodeId, Profile, Reply, Request,
    Role, Target, Ticket, Timer, Value, decode,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The topic of its notes.
pub(crate) const TOPIC: &str = "witness";
pub(crate) const LEADER: NodeId = NodeId(1);
pub(crate) const UPGRADED: Mutant = Mutant { name: "upgraded", about: "reports the new version" };

const TICK: Nanos = Nanos::from_millis(20);
/// A response waits for so many ticks, and then for a ping from each peer. So a run begins and ends with a connected
/// cluster, however long that takes.
const TICKS_PER_RESPONSE: u64 = 3;

const FILE: &str = "records";
/// A whole block, so that each append needs free space.
const RECORD: [u8; 4096] = [b'x'; 4096];

/// The text of a note, as JSON.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Report {
    Started {
        records: usize,
        wrong_bits: u32,
        is_upgraded: bool,
    },
    /// It is about to send the ping with this number, and then to fsync.
    Tick(u64),
    /// So many records are durable, and one more is written.
    Synced(usize),
    Ping(NodeId, u64),
}

pub(crate) struct Witness;

impl Target for Witness {
    fn name(&self) -> &'static str {
        "witness"
    }

    fn profile(&self) -> Profile {
        ECHO
    }

    fn node(&self, config: &NodeConfig) -> Result<Box<dyn Node>, ConfigError> {
        Ok(Box::new(State { is_upgraded: config.has(UPGRADED), ..State::default() }))
    }
}

#[derive(Default)]
struct State {
    is_upgraded: bool,
    ticks: u64,
    records: usize,
    pending: Vec<Pending>,
}

struct Pending {
    ticket: Ticket,
    echo: Value,
    due: u64,
    unheard: BTreeSet<NodeId>,
}

fn report(ctx: &mut Context<'_>, report: Report) {
    ctx.note(TOPIC, serde_json::to_string(&report).unwrap());
}

impl Node for State {
    fn start(&mut self, ctx: &mut Context<'_>) {
        let bytes = ctx.disk().read(FILE).unwrap_or_default();
        let wrong = bytes.as_chunks().0.iter().filter(|record| **record != RECORD).flatten();
        let wrong_bits = wrong.map(|byte| (byte ^ RECORD[0]).count_ones()).sum();
        let records = bytes.len() / RECORD.len();
        report(ctx, Report::Started { records, wrong_bits, is_upgraded: self.is_upgraded });
        if wrong_bits > 0 || bytes.len() > records * RECORD.len() {
            ctx.write(FILE, RECORD.repeat(records));
        }
        if ctx.id() == LEADER {
            ctx.observe_role(Role::Leader, 1);
        }
        self.records = records;
        self.timeout(ctx, Timer(0));
    }

    fn timeout(&mut self, ctx: &mut Context<'_>, timer: Timer) {
        self.ticks += 1;
        report(ctx, Report::Tick(self.ticks));
        ctx.peers().for_each(|peer| ctx.send(peer, &self.ticks));
        ctx.append(FILE, RECORD.to_vec());
        ctx.sync();
        ctx.append(FILE, RECORD.to_vec());
        report(ctx, Report::Synced(self.records + 1));
        self.records += 2;
        ctx.arm(timer, TICK);
    }

    fn receive(&mut self, ctx: &mut Context<'_>, from: NodeId, message: &[u8]) {
        report(ctx, Report::Ping(from, decode(message).unwrap()));
        for pending in self.pending.iter_mut().filter(|it| it.due <= self.ticks) {
            pending.unheard.remove(&from);
        }
        for done in self.pending.extract_if(.., |it| it.unheard.is_empty()) {
            ctx.reply(done.ticket, Reply::Ok(done.echo));
        }
    }

    fn request(&mut self, ctx: &mut Context<'_>, ticket: Ticket, request: Request) {
        let (due, unheard) = (self.ticks + TICKS_PER_RESPONSE, ctx.peers().collect());
        self.pending.push(Pending { ticket, echo: request.op.value, due, unheard });
    }
}
