//! Isolation: whether transactions behave as their level promises.
//!
//! `chaos_checker::transactions` judges a history. This module turns its result into properties and facts.

mod durability;

use chaos_checker::transactions::{
    Anomaly, Invariant, Isolation, Level, Standing, Told, Workload, check_transactions,
};
use chaos_checker::{Budget, Event, EventType, History, Operation};
use chaos_node::{BALANCES, Nanos, is_transaction};
use chaos_property::{Cycle, Definition, Evidence, Fact, Run, Verdict};

macro_rules! levels {
    ($($name:ident $level:ident $text:literal $about:literal $demands:literal)*) => {
        $(static $name: Definition = Definition {
            name: $text,
            about: $about,
            demands: $demands,
            source: "Adya 1999",
            timed: false,
            check: |run| check(run, Level::$level),
        };)*

        /// The isolation levels, the strongest first, and an invariant.
        pub const PROPERTIES: &[&Definition] = &[$(&$name,)* &TOTAL];
    };
}

levels! {
    STRICT StrictSerializable "strict-serializable"
        "transactions take effect one at a time, each between its call and its return"
        "There must be one order of all transactions that explains every read and agrees with real time."
    SERIALIZABLE Serializable "serializable"
        "transactions behave as if they ran one at a time"
        "There must be one order of all transactions that explains every read."
    REPEATABLE RepeatableRead "repeatable-read"
        "what a transaction read does not change until it ends"
        "No dependency cycle may occur, even with anti-dependencies on single keys (G2-item)."
    SNAPSHOT SnapshotIsolation "snapshot-isolation"
        "each transaction reads from one snapshot, and two that write the same do not overlap"
        "Each transaction must see all or none of another's writes, and no update may be lost."
    COMMITTED ReadCommitted "read-committed"
        "no transaction reads what was not committed"
        "No transaction may read an aborted or intermediate write (G1a, G1b), and information must not flow in a cycle (G1c)."
    UNCOMMITTED ReadUncommitted "read-uncommitted"
        "the writes of transactions are not interleaved"
        "Two transactions must write all their common keys in the same order (no G0)."
}

static TOTAL: Definition = Definition {
    name: "constant-total",
    about: "money that moves between accounts is neither lost nor made",
    demands: "The sum of all balances must never change.",
    source: "",
    timed: false,
    check: |run| total(&run.execution.history),
};

fn total(history: &[Event]) -> Verdict {
    let events: Vec<&Event> = history.iter().filter(|event| event.f == BALANCES.f).collect();
    let history = match History::from_events(events.iter().copied().cloned()) {
        Ok(history) => history,
        Err(error) => return Verdict::Unknown(error.to_string()),
    };
    match (Invariant::Bank { debts: true }).check(&history) {
        Ok(None) => Verdict::Valid,
        Ok(Some(breach)) => {
            let evidence = about(&breach.reads, &events);
            let (flaw, summary) = (breach.kind.to_owned(), breach.sentence);
            Verdict::Invalid(Box::new(Evidence { flaw, summary, ..evidence }))
        }
        Err(error) => Verdict::Unknown(error.to_string()),
    }
}

const NO_COMMIT: &str = "no transaction was committed";

/// A lost commit comes first, because it also causes cycles that say nothing about isolation.
fn check(run: &Run<'_>, level: Level) -> Verdict {
    let durability = durability::check(run, level == Level::StrictSerializable);
    if matches!(durability, Verdict::Invalid(_)) {
        return durability;
    }
    let has_commit = run.timeline.operations.iter().any(|operation| {
        operation.ok().is_some_and(|end| is_transaction(&end.f))
            && !durability::is_final_read(run, operation)
    });
    match judge(&run.execution.history, level, run.budget) {
        Verdict::Valid if has_commit => durability,
        Verdict::Valid => Verdict::Unknown(NO_COMMIT.to_owned()),
        verdict => verdict,
    }
}

fn judge(history: &[Event], level: Level, budget: &Budget<'_>) -> Verdict {
    let events: Vec<&Event> = history.iter().filter(|event| is_transaction(&event.f)).collect();
    if !events.iter().any(|event| event.kind == EventType::Ok) {
        return Verdict::Unknown(NO_COMMIT.to_owned());
    }
    let isolation = match isolation(&events, budget) {
        Ok(isolation) => isolation,
        Err(reason) => return Verdict::Unknown(reason),
    };
    match isolation.judge(level) {
        Standing::Holds => Verdict::Valid,
        Standing::Broken(anomaly) => Verdict::Invalid(Box::new(evidence(anomaly, &events))),
        Standing::Unknown => {
            Verdict::Unknown("too many orders of the transactions are possible".to_owned())
        }
    }
}

fn isolation(events: &[&Event], budget: &Budget<'_>) -> Result<Isolation, String> {
    let history = History::from_events(events.iter().copied().cloned());
    let history = history.map_err(|error| error.to_string())?;
    // Without a write there is nothing to confuse.
    let workload = Workload::detect(&history).unwrap_or(Workload::ListAppend);
    check_transactions(&history, workload, budget).map_err(|error| error.to_string())
}

fn evidence(anomaly: &Anomaly, events: &[&Event]) -> Evidence {
    let calls = anomaly.transactions.iter().map(|one| index(events, one.invoke_index)).collect();
    let cycle = Cycle { transactions: calls, dependencies: anomaly.cycle.clone() };
    Evidence {
        flaw: anomaly.name(),
        summary: format!("{}: {}", anomaly.name(), anomaly.sentence),
        cycle: Some(cycle).filter(|cycle| !cycle.dependencies.is_empty()),
        ..about(&anomaly.transactions, events)
    }
}

/// The index of an event in the whole history. `events` is the part that was judged.
fn index(events: &[&Event], position: u64) -> u64 {
    events.get(position as usize).map_or(position, |event| event.index)
}

/// The facts about transactions, which the summary calls T1, T2 and so on.
fn about(transactions: &[Operation], events: &[&Event]) -> Evidence {
    let fact = |(number, one): (usize, &Operation)| {
        Fact::at(Nanos(one.call.0), format!("T{number}, {}", Told(one)))
    };
    let mut facts: Vec<Fact> = (1..).zip(transactions).map(fact).collect();
    facts.sort_by_key(|fact| fact.time);
    let ends = |one: &Operation| std::iter::once(one.invoke_index).chain(one.complete_index);
    let mut indexes: Vec<u64> =
        transactions.iter().flat_map(ends).map(|position| index(events, position)).collect();
    indexes.sort_unstable();
    let last = transactions.iter().filter_map(|one| one.ret).max();
    let time = last.map(|time| Nanos(time.0));
    Evidence { time, facts, events: indexes, ..Evidence::default() }
}

#[cfg(test)]
mod tests;
