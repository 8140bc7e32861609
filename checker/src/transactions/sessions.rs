//! Levels that know the order of each client's transactions, but no real time.
//!
//! Plume, `PolySI`, `IsoVista`, AWDIT and `DBCop` judge by them (R. Biswas and C. Enea, *On the complexity of checking
//! transactional consistency*, OOPSLA 2019).

use std::fmt;
use std::str::FromStr;

use super::graph::{Graph, INFERRED, RW, Rule, SESSION, WR, WW};
use super::infer::{Reach, infer};
use super::log::{Log, NONE, parts};
use super::orders::{Orders, turns};
use super::reads::{Anomalies, reads};
use super::serial::Serial;
use super::{
    Anomaly, Check, Form, ITEMS, Level, NotTransactions, UnknownLevel, Workload, polygraph,
};
use crate::Budget;
use crate::history::{History, Operation, Outcome, Value};

/// A level that knows the order of each client's transactions. Each includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[non_exhaustive]
pub enum SessionLevel {
    /// A transaction sees all that the transactions saw and wrote whose writes it sees, or that its client ran before.
    Causal,
    /// Each transaction reads from a prefix of one order of all transactions.
    Prefix,
    /// Transactions behave as if they ran one at a time, those of each client in its order.
    Serializable,
}

/// Whether a history keeps a [`SessionLevel`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Kept {
    /// It does.
    Yes,
    /// It does not.
    No(Box<Anomaly>),
    /// The search for an order of the transactions took too long.
    Unknown,
}

impl SessionLevel {
    /// All levels, from the weakest to the strongest.
    pub const ALL: [SessionLevel; 3] =
        [SessionLevel::Causal, SessionLevel::Prefix, SessionLevel::Serializable];

    /// The name, as on the command line.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            SessionLevel::Causal => "causal",
            SessionLevel::Prefix => "prefix",
            SessionLevel::Serializable => "session-serializable",
        }
    }

    /// Decides whether a history of transactions keeps this level.
    ///
    /// # Errors
    /// [`NotTransactions`] if an operation is none, or if a value is written twice.
    pub fn check(
        self,
        history: &History,
        workload: Workload,
        budget: &Budget<'_>,
    ) -> Result<Kept, NotTransactions> {
        if self == SessionLevel::Prefix {
            let halves = History::of_sessions(halves(history, workload));
            return SessionLevel::Serializable.check(&halves, workload, budget);
        }
        let log = Log::new(history, workload)?;
        let mut anomalies = Anomalies::default();
        let reads = reads(&log, &mut anomalies);
        let orders = Orders::new(&log, &reads, &mut anomalies);
        if let Some(anomaly) = anomalies.sorted().into_iter().next() {
            return Ok(Kept::No(Box::new(anomaly)));
        }
        Ok(budget.spend(|budget| {
            let check = Check { log: &log, reads: &reads, orders: &orders, budget };
            if self == SessionLevel::Causal { check.causal() } else { check.in_sessions() }
        }))
    }
}

/// The reads and the writes of each transaction as two transactions. A history keeps prefix consistency if these can
/// run one at a time.
fn halves(history: &History, workload: Workload) -> Vec<Operation> {
    let mut halves = Vec::with_capacity(2 * history.len());
    for operation in history.operations() {
        let known = operation.outcome == Outcome::Ok;
        let steps = if known { &operation.output } else { &operation.input };
        let steps = steps.as_list().unwrap_or_default();
        let writes = |step: &&Value| parts(step).is_some_and(|(f, ..)| workload.writes(f));
        // What a transaction reads after it wrote the key is its own.
        let written = |at: usize| {
            let key = parts(&steps[at]).map(|(_, key, _)| key);
            steps[..at].iter().filter(writes).any(|step| parts(step).map(|(_, key, _)| key) == key)
        };
        let reads = (0..steps.len()).filter(|at| !writes(&&steps[*at]) && !written(*at));
        let reads = Value::list(reads.map(|at| steps[at].clone()));
        let writes = Value::list(steps.iter().filter(writes).cloned());
        for half in [reads, writes] {
            let output = if known { half.clone() } else { Value::Nil };
            halves.push(Operation { input: half, output, ..operation.clone() });
        }
    }
    halves
}

impl Check<'_> {
    fn in_sessions(&self) -> Kept {
        let rule = Rule { kinds: ITEMS | SESSION, apart: false };
        let mut edges = self.edges();
        if let Some(anomaly) = self.cycle(&edges.graph(), rule) {
            return Kept::No(anomaly);
        }
        if self.log.workload == Workload::ListAppend {
            return Kept::Yes;
        }
        let (log, reads, orders) = (self.log, self.reads, self.orders);
        match polygraph::solve(log, reads, orders, self.edges(), rule.kinds, self.budget) {
            Serial::Found => Kept::Yes,
            Serial::Unknown => Kept::Unknown,
            Serial::Impossible(stuck) => {
                infer(log, reads, orders, rule.kinds, &mut edges);
                let unexplained = || Box::new(self.no_order(stuck, Form::Session));
                Kept::No(self.cycle(&edges.graph(), rule).unwrap_or_else(unexplained))
            }
        }
    }

    /// If a transaction saw a version of a key, and another version was written before this transaction, then the
    /// other one was written earlier.
    fn causal(&self) -> Kept {
        let mut edges = self.edges();
        edges.retain(WW | WR | SESSION);
        let (graph, rule) = (edges.graph(), Rule { kinds: WR | SESSION, apart: false });
        let Some(turn) = turns(self.log, &graph, rule.kinds) else {
            return self.cycle(&graph, rule).map_or(Kept::Unknown, Kept::No);
        };
        let reach = Reach::new(&graph, rule.kinds, &turn);
        let writer = |version: u32| self.log.version(version).writer;
        for read in &self.reads.all {
            for other in self.orders.versions(read.key).filter(|other| *other != read.version) {
                if !reach.has(writer(other), read.reader) {
                    continue;
                }
                match read.version {
                    NONE => edges.link(read.reader, writer(other), RW, other),
                    seen => edges.link(writer(other), writer(seen), WW | INFERRED, seen),
                }
            }
        }
        let rule = Rule { kinds: ITEMS | SESSION, apart: false };
        self.cycle(&edges.graph(), rule).map_or(Kept::Yes, Kept::No)
    }

    /// An anomaly that shows a cycle, if there is one.
    fn cycle(&self, graph: &Graph, rule: Rule) -> Option<Box<Anomaly>> {
        let cycle = graph.cycle(rule, rule.kinds)?;
        Some(Box::new(self.anomaly(&cycle, Level::StrictSerializable)))
    }
}

impl fmt::Display for SessionLevel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for SessionLevel {
    type Err = UnknownLevel;

    fn from_str(name: &str) -> Result<SessionLevel, UnknownLevel> {
        let known = SessionLevel::ALL.into_iter().find(|level| level.name() == name);
        known.ok_or_else(|| UnknownLevel(name.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::read;

    /// Which levels a history in Plume's form keeps.
    fn kept(text: &str) -> [bool; 3] {
        let (_, history) = read(text.as_bytes()).unwrap();
        SessionLevel::ALL.map(|level| {
            match level.check(&history, Workload::RwRegister, &Budget::default()).unwrap() {
                Kept::Yes => true,
                Kept::No(_) => false,
                Kept::Unknown => panic!("{level} is undecided"),
            }
        })
    }

    #[test]
    fn each_level_forbids_more() {
        // Client 1 sees the second write and then misses the first.
        let not_causal = "w(0,1,0,0)\nw(1,2,0,1)\nr(1,2,1,2)\nr(0,0,1,3)";
        assert_eq!(kept(not_causal), [false, false, false]);
        // Two clients see two writes in different orders.
        let long_fork = "w(0,1,0,0)\nw(1,2,1,1)\nr(0,1,2,2)\nr(1,0,2,2)\nr(0,0,3,3)\nr(1,2,3,3)";
        assert_eq!(kept(long_fork), [true, false, false]);
        let lost_update = "r(0,0,0,0)\nw(0,1,0,0)\nr(0,0,1,1)\nw(0,2,1,1)";
        assert_eq!(kept(lost_update), [true, true, false]);
        // Without the order of each client, this would be serializable, too.
        let old_read = "w(0,1,0,0)\nr(0,0,0,1)";
        assert_eq!(kept(old_read), [false, false, false]);
        assert_eq!(kept("w(0,1,0,0)\nr(0,1,1,1)\nr(0,0,2,2)"), [true, true, true]);
    }
}
