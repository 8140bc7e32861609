//! Transactions over several keys: which isolation level does a history keep?
//!
//! Every value is written once. So a read shows which transactions came before its own, and which did not:
//! these are the *dependencies*. If they form a cycle, no order of the transactions explains the reads. The
//! kind of the cycle tells which levels it breaks (A. Adya, *Weak Consistency*, 1999; K. Kingsbury and
//! P. Alvaro, *Elle*, VLDB 2020).
//!
//! ```
//! use chaos_checker::transactions::{Level, Workload, check_transactions};
//! use chaos_checker::{Budget, read_jsonl};
//!
//! // Both read x and y. Then each writes one of them: write skew.
//! let log = r#"
//! {"process":0,"type":"invoke","f":"txn","value":[["r","x",null],["r","y",null],["append","x",1]]}
//! {"process":1,"type":"invoke","f":"txn","value":[["r","x",null],["r","y",null],["append","y",2]]}
//! {"process":0,"type":"ok","f":"txn","value":[["r","x",[]],["r","y",[]],["append","x",1]]}
//! {"process":1,"type":"ok","f":"txn","value":[["r","x",[]],["r","y",[]],["append","y",2]]}
//! "#;
//! let isolation = check_transactions(&read_jsonl(log.as_bytes())?, Workload::ListAppend, &Budget::default())?;
//! assert_eq!(isolation.holds, Some(Level::SnapshotIsolation));
//! let broken = isolation.broken().expect("an anomaly");
//! assert_eq!((broken.name().as_str(), broken.breaks), ("G2-item", Level::RepeatableRead));
//! assert_eq!(
//!     broken.sentence,
//!     "T1 did not see T2's append of 2 to y; T2 did not see T1's append of 1 to x"
//! );
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! [`Workload::ListAppend`] shows the order of writes, so every level is decided in linear time. Registers hide
//! it: [`Workload::RwRegister`] infers what it can, and otherwise searches for an order of the transactions.
//! That can take too long, and then the result is unknown.
//!
//! # Differences from Elle
//!
//! * A read of a value that no transaction wrote is an anomaly, `garbage-read`. Elle accepts it. If other
//!   clients wrote it, their transactions are missing in the history.
//! * Reads of transactions that were aborted, or whose outcome is unknown, are ignored.
//! * A read of registers is wrong if no order explains it, also if no cycle of proven dependencies shows it.

mod anomaly;
mod graph;
mod infer;
mod invariants;
mod log;
mod orders;
mod polygraph;
mod reads;
mod serial;
mod sessions;

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use thiserror::Error;

pub use anomaly::{Anomaly, AnomalyKind, Dependency, Form, Relation, Told, in_words};
use graph::{Edges, Graph, INFERRED, Kinds, Link, RW, Rule, SESSION, TIME, WR, WW};
pub use invariants::{Breach, Invariant, NothingRead, UnknownInvariant, reads_a_value};
use log::Log;
pub use log::NotTransactions;
use orders::{Orders, order_in_time};
use reads::{Anomalies, Reads};
use serial::{Serial, serial};
pub use sessions::{Kept, SessionLevel};

use crate::Budget;
use crate::history::{Bare, Brief, By, History};

/// What transactions do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Workload {
    /// They read lists, `["r", key, [1, 2]]`, and append to them, `["append", key, 3]`.
    ListAppend,
    /// They read registers, `["r", key, 1]`, and overwrite them, `["w", key, 2]`.
    RwRegister,
}

/// An isolation level. Each level includes those before it.
///
/// PostgreSQL calls snapshot isolation `REPEATABLE READ`. Transactions with keys alone, without queries over
/// ranges, cannot tell [`RepeatableRead`](Level::RepeatableRead) from [`Serializable`](Level::Serializable).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Level {
    /// PL-1: writes of transactions are not interleaved.
    ReadUncommitted,
    /// PL-2: no transaction reads what was not committed.
    ReadCommitted,
    /// PL-SI: each transaction reads from one snapshot, and two that write the same do not overlap.
    SnapshotIsolation,
    /// PL-2.99: what a transaction read does not change until it ends.
    RepeatableRead,
    /// PL-3: transactions behave as if they ran one at a time.
    Serializable,
    /// PL-SS: and each takes effect between its call and its return.
    StrictSerializable,
}

/// The isolation that a history shows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Isolation {
    /// How many transactions were acknowledged.
    pub committed: usize,
    /// The strongest level that certainly holds.
    pub holds: Option<Level>,
    /// One anomaly of each kind that was found, those that break the weakest level first.
    pub anomalies: Vec<Anomaly>,
}

/// Whether a level holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Standing<'a> {
    /// It does.
    Holds,
    /// It does not.
    Broken(&'a Anomaly),
    /// The search for an order of the transactions took too long.
    Unknown,
}

impl Isolation {
    /// What breaks the weakest level that does not hold.
    #[must_use]
    pub fn broken(&self) -> Option<&Anomaly> {
        self.anomalies.first()
    }

    /// Whether the level holds.
    #[must_use]
    pub fn judge(&self, level: Level) -> Standing<'_> {
        match self.broken() {
            _ if self.holds >= Some(level) => Standing::Holds,
            Some(anomaly) if anomaly.breaks <= level => Standing::Broken(anomaly),
            _ => Standing::Unknown,
        }
    }
}

/// Decides which isolation levels a history keeps.
///
/// All its operations are transactions: their values are lists of steps, as [`Workload`] describes.
///
/// # Errors
/// [`NotTransactions`] if an operation is none, or if a value is written twice.
pub fn check_transactions(
    history: &History,
    workload: Workload,
    budget: &Budget<'_>,
) -> Result<Isolation, NotTransactions> {
    let log = Log::new(history, workload)?;
    let mut anomalies = Anomalies::default();
    let reads = reads::reads(&log, &mut anomalies);
    reads::lost_updates(&log, &reads, &mut anomalies);
    let orders = Orders::new(&log, &reads, &mut anomalies);
    let holds = budget.spend(|budget| {
        Check { log: &log, reads: &reads, orders: &orders, budget }.levels(&mut anomalies)
    });
    let committed = log.acknowledged().count();
    Ok(Isolation { committed, holds, anomalies: anomalies.sorted() })
}

struct Check<'a> {
    log: &'a Log<'a>,
    reads: &'a Reads,
    orders: &'a Orders,
    budget: &'a Budget<'a>,
}

/// Histories with so many transactions are long.
const LONG: usize = 3_000;

const ITEMS: Kinds = WW | WR | RW;

impl Check<'_> {
    /// Looks for cycles, and returns the strongest level that holds.
    fn levels(&self, anomalies: &mut Anomalies) -> Option<Level> {
        let registers = self.log.workload == Workload::RwRegister;
        let sound = registers && anomalies.as_slice().is_empty();
        let strict = match sound && self.stale().is_empty() {
            true => self.serial(true),
            false => Serial::Unknown,
        };
        if matches!(strict, Serial::Found) {
            return Some(Level::StrictSerializable);
        }
        let mut edges = self.edges();
        let graph = edges.graph();
        if !registers && !graph.has_cycle(Rule { kinds: ITEMS | TIME, apart: false }) {
            return anomalies.weakest().map_or(Some(Level::StrictSerializable), Level::weaker);
        }
        self.cycles(graph, &mut edges, anomalies);
        let unbroken = anomalies.weakest().is_none_or(|weakest| weakest > Level::Serializable);
        if registers
            && unbroken
            && let Some(holds) = self.search(&strict, anomalies)
        {
            return Some(holds);
        }
        match anomalies.weakest() {
            Some(weakest) if weakest <= Level::SnapshotIsolation => weakest.weaker(),
            Some(Level::StrictSerializable) if !registers => Some(Level::Serializable),
            _ if self.has_snapshots() => Some(Level::SnapshotIsolation),
            _ => Some(Level::ReadCommitted),
        }
    }

    /// All dependencies that a single read or write proves, and the order of time.
    fn edges(&self) -> Edges {
        let mut edges = Edges::new(self.log.transactions.len());
        self.orders.dependencies(self.log, self.reads, &mut edges);
        if self.log.workload == Workload::RwRegister {
            Orders::replacements(self.log, self.reads, &mut edges);
        }
        order_in_time(self.log, &self.orders.committed, &mut edges);
        edges
    }

    fn cycles(&self, mut graph: Graph, edges: &mut Edges, anomalies: &mut Anomalies) {
        let registers = self.log.workload == Workload::RwRegister;
        // The kinds of edges, whether missed writes must be apart, and the edge that is new to each step.
        let steps = [
            (WW, false, WW, Level::ReadUncommitted),
            (WW | WR, false, WR, Level::ReadCommitted),
            (ITEMS, true, RW, Level::SnapshotIsolation),
            (ITEMS, false, RW, Level::RepeatableRead),
            (ITEMS | SESSION, false, SESSION, Level::StrictSerializable),
            (ITEMS | TIME, false, TIME, Level::StrictSerializable),
        ];
        for (kinds, apart, new, level) in steps {
            let timed = kinds & (SESSION | TIME) != 0;
            if (timed || registers) && anomalies.weakest().is_some_and(|weakest| weakest < level) {
                return;
            }
            let known = edges.len();
            if level == Level::SnapshotIsolation {
                self.infer_for_snapshots(edges);
            } else if registers && level > Level::SnapshotIsolation {
                if timed {
                    self.stale().iter().for_each(|(reader, version)| {
                        edges.link(*reader, self.log.version(*version).writer, RW, *version);
                    });
                }
                infer::infer(self.log, self.reads, self.orders, kinds, edges);
            }
            if edges.len() > known {
                graph = edges.graph();
            }
            // An inferred edge may close a cycle without an edge that is new here.
            let first = if registers && level >= Level::SnapshotIsolation { kinds } else { new };
            let rule = Rule { kinds, apart };
            if let Some(cycle) = graph.cycle(rule, first) {
                anomalies.add(self.anomaly(&cycle, level));
            }
        }
    }

    fn stale(&self) -> Vec<(u32, u32)> {
        infer::stale(self.log, self.reads, self.orders)
    }

    /// Adds the order of writes that snapshot isolation demands.
    fn infer_for_snapshots(&self, edges: &mut Edges) {
        let registers = self.log.workload == Workload::RwRegister;
        if registers {
            infer::infer(self.log, self.reads, self.orders, WW | WR, edges);
        }
        infer::conflicts(self.log, self.orders, edges);
        if registers {
            infer::infer(self.log, self.reads, self.orders, WW | WR, edges);
        }
    }

    /// Registers without a cycle: searches for an order of the transactions. `strict` is what the search
    /// among the orders that agree with real time gave.
    fn search(&self, strict: &Serial, anomalies: &mut Anomalies) -> Option<Level> {
        let (form, level, stuck) = match (self.serial(false), strict) {
            (Serial::Unknown, _) => return None,
            (Serial::Impossible(stuck), _) => (Form::Plain, Level::RepeatableRead, stuck),
            (Serial::Found, Serial::Impossible(stuck)) if anomalies.weakest().is_none() => {
                (Form::RealTime, Level::StrictSerializable, *stuck)
            }
            (Serial::Found, _) => return Some(Level::Serializable),
        };
        anomalies.add(Anomaly { breaks: level, ..self.no_order(stuck, form) });
        (form == Form::RealTime).then_some(Level::Serializable)
    }

    fn no_order(&self, stuck: u32, form: Form) -> Anomaly {
        Anomaly {
            kind: AnomalyKind::NoOrder,
            form,
            breaks: Level::StrictSerializable,
            transactions: vec![self.log.operation(stuck).clone()],
            cycle: vec![],
            sentence: "no order of the transactions explains what they read; T1 is the first that fits into none"
                .to_owned(),
        }
    }

    /// Whether some order of all writes allows snapshot isolation. One is tried.
    fn has_snapshots(&self) -> bool {
        let mut known = self.edges();
        self.infer_for_snapshots(&mut known);
        let Some(orders) = self.orders.guessed(self.log, &known.graph()) else { return false };
        let mut edges = Edges::new(self.log.transactions.len());
        orders.dependencies(self.log, self.reads, &mut edges);
        !edges.graph().has_cycle(Rule { kinds: ITEMS, apart: true })
    }

    fn serial(&self, strict: bool) -> Serial {
        let kinds = if strict { ITEMS | TIME } else { ITEMS };
        let solve = || {
            polygraph::solve(self.log, self.reads, self.orders, self.edges(), kinds, self.budget)
        };
        let search = || serial(self.log, self.reads, self.orders, strict, self.budget);
        // The search is faster for long histories in which few transactions overlap.
        let first = if self.log.transactions.len() < LONG { solve() } else { search() };
        match first {
            Serial::Unknown if self.log.transactions.len() < LONG => search(),
            Serial::Unknown => solve(),
            found => found,
        }
    }

    /// A cycle in words. Its transactions are T1, T2 and so on.
    fn anomaly(&self, cycle: &[Link], level: Level) -> Anomaly {
        let mut transactions: Vec<u32> = Vec::new();
        for link in cycle {
            if !transactions.contains(&link.from) {
                transactions.push(link.from);
            }
        }
        let place =
            |one: u32| transactions.iter().position(|other| *other == one).unwrap_or_default();
        let depend = |link: &Link| self.dependency(link, [place(link.from), place(link.to)]);
        let (links, mut cycle) = (cycle, Vec::from_iter(cycle.iter().map(depend)));
        let returned = |one: &u32| self.log.operation(*one).ret;
        let end = transactions.iter().filter_map(returned).max();
        for (link, dependency) in links.iter().zip(&mut cycle) {
            let is_inferred = link.kind & INFERRED != 0;
            let witnesses = match link.relation() {
                _ if is_inferred => infer::witnesses(self.log, self.reads, link),
                // If only a later read shows the order, the anomaly was not complete before that.
                Relation::Overwrote if self.log.workload == Workload::ListAppend => {
                    let first = self.log.readers_of(link.version).min_by_key(returned);
                    Vec::from_iter(first.filter(|reader| returned(reader) > end))
                }
                _ => continue,
            };
            let mut names = Vec::new();
            for one in witnesses {
                let place = transactions
                    .iter()
                    .position(|known| *known == one)
                    .unwrap_or(transactions.len());
                if place == transactions.len() {
                    transactions.push(one);
                }
                names.push(format!("T{}", place + 1));
            }
            if let ([reader], false) = (&*names, is_inferred) {
                dependency.why += &format!(", as {reader} read");
            } else if let Some((reader, between)) = names.split_first() {
                let path =
                    String::from_iter(between.iter().flat_map(|name| [name, ", which followed "]));
                dependency.why += &format!(
                    ", because {reader} read it and followed {path}T{}",
                    dependency.from + 1
                );
            }
        }
        let has = |relation| cycle.iter().any(|one| one.relation == relation);
        let form = match () {
            () if has(Relation::RealTime) => Form::RealTime,
            () if has(Relation::Session) => Form::Session,
            () => Form::Plain,
        };
        let shown = AnomalyKind::of(&cycle);
        // What was inferred for a strong level says nothing about weaker ones.
        let kind = match level {
            Level::SnapshotIsolation => shown.max(AnomalyKind::GSingle),
            Level::RepeatableRead if self.log.workload == Workload::RwRegister => {
                AnomalyKind::G2Item
            }
            _ => shown,
        };
        let sentence = cycle.iter().map(|one| one.why.as_str()).collect::<Vec<_>>().join("; ");
        let transactions =
            transactions.iter().map(|one| self.log.operation(*one).clone()).collect();
        Anomaly { kind, form, breaks: level, transactions, cycle, sentence }
    }

    fn dependency(&self, link: &Link, [from, to]: [usize; 2]) -> Dependency {
        let (relation, wrote) = (link.relation(), self.log.workload.noun());
        let version = (link.version != log::NONE).then(|| self.log.version(link.version));
        let key = version.map(|version| self.log.keys[version.key as usize].clone());
        let value = version.map(|version| version.value.clone());
        let what = match (&key, &value) {
            (Some(key), Some(value)) => format!("{wrote} of {} to {}", Brief(value), Bare(key)),
            _ => String::new(),
        };
        let (one, other) = (from + 1, to + 1);
        let why = match relation {
            Relation::Overwrote if link.kind & INFERRED != 0 => {
                format!("T{other}'s {what} must have come after T{one}'s")
            }
            Relation::Overwrote => format!("T{other}'s {what} came after T{one}'s"),
            Relation::Saw => format!("T{other} saw T{one}'s {what}"),
            Relation::Missed => format!("T{one} did not see T{other}'s {what}"),
            Relation::Session => {
                format!("{} ran T{one} before T{other}", By(self.log.operation(link.from)))
            }
            Relation::RealTime => format!("T{one} returned before T{other} was called"),
        };
        Dependency { from, to, relation, key, value, why }
    }
}

impl Workload {
    /// All workloads.
    pub const ALL: [Workload; 2] = [Workload::ListAppend, Workload::RwRegister];

    /// The name, as in `--model`.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Workload::ListAppend => "list-append",
            Workload::RwRegister => "rw-register",
        }
    }

    /// The workload of a history of transactions, from their first write.
    #[must_use]
    pub fn detect(history: &History) -> Option<Workload> {
        let steps = history.operations().iter().filter_map(|one| one.input.as_list()).flatten();
        let names = steps.map_while(|step| log::parts(step).map(|(f, ..)| f));
        names.take(DETECTED).find_map(|f| Workload::ALL.into_iter().find(|one| one.writes(f)))
    }

    /// Whether a step of this name writes.
    #[must_use]
    pub fn writes(self, f: &str) -> bool {
        match self {
            Workload::ListAppend => f == "append",
            Workload::RwRegister => matches!(f, "w" | "write"),
        }
    }

    fn example(self) -> &'static str {
        match self {
            Workload::ListAppend => r#"[["r" "x" [1 2]] ["append" "x" 3]]"#,
            Workload::RwRegister => r#"[["r" "x" 1] ["w" "x" 2]]"#,
        }
    }

    fn noun(self) -> &'static str {
        match self {
            Workload::ListAppend => "append",
            Workload::RwRegister => "write",
        }
    }
}

/// A history without a write in so many steps is none of transactions.
const DETECTED: usize = 10_000;

impl Level {
    /// All levels, from the weakest to the strongest.
    pub const ALL: [Level; 6] = [
        Level::ReadUncommitted,
        Level::ReadCommitted,
        Level::SnapshotIsolation,
        Level::RepeatableRead,
        Level::Serializable,
        Level::StrictSerializable,
    ];

    /// The name, as in workloads and on the command line.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Level::ReadUncommitted => "read-uncommitted",
            Level::ReadCommitted => "read-committed",
            Level::SnapshotIsolation => "snapshot-isolation",
            Level::RepeatableRead => "repeatable-read",
            Level::Serializable => "serializable",
            Level::StrictSerializable => "strict-serializable",
        }
    }

    fn weaker(self) -> Option<Level> {
        Level::ALL.into_iter().rev().find(|level| *level < self)
    }
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// No isolation level has this name.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("no isolation level is called `{0}`; there are: {all}", all = Level::ALL.map(Level::name).join(", "))]
pub struct UnknownLevel(pub String);

impl FromStr for Level {
    type Err = UnknownLevel;

    fn from_str(name: &str) -> Result<Level, UnknownLevel> {
        let known = Level::ALL.into_iter().find(|level| level.name() == name);
        known.ok_or_else(|| UnknownLevel(name.to_owned()))
    }
}
