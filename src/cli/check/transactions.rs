//! Checks histories of transactions: their isolation, or an invariant.

use super::drawing::Drawing;
use super::{Answer, Options, Promise, headed, unknown, valid, violated};
use crate::cli::exit::{Blame, ExitCode, Failure};
use anyhow::{Context, anyhow};
use chaos::plan::{Plan, Property};
use chaos_checker::transactions::{
    Anomaly, Invariant, Isolation, Kept, Level, SessionLevel, Standing, Workload,
    check_transactions, reads_a_value,
};
use chaos_checker::{Budget, Consistency, History};
use chaos_node::{TRANSFER, Value, is_transaction};
use std::fmt;
use std::path::Path;
use std::time::Instant;

/// What stands in place of a sequential model.
#[derive(Clone, Copy)]
pub(in crate::cli) enum Subject {
    Isolation(Workload),
    Invariant(Invariant),
}

impl Subject {
    /// All of them.
    pub(in crate::cli) const ALL: [Subject; 5] = [
        Subject::Isolation(Workload::ListAppend),
        Subject::Isolation(Workload::RwRegister),
        Subject::Invariant(Invariant::Bank { debts: false }),
        Subject::Invariant(Invariant::Bank { debts: true }),
        Subject::Invariant(Invariant::LongFork),
    ];

    pub(super) fn named(name: &str) -> Option<Subject> {
        Subject::ALL.into_iter().find(|one| one.to_string() == name)
    }

    /// The transactions of a run that was not checked for linearizability.
    pub(super) fn planned(plan: &Plan) -> Option<Subject> {
        if plan.oracle.checks.contains(&Property::LINEARIZABLE) {
            return None;
        }
        if plan.operations().any(|planned| planned.op.f == TRANSFER.f) {
            return Some(Subject::Invariant(Invariant::Bank { debts: true }));
        }
        let transactions = plan.operations().filter(|planned| is_transaction(&planned.op.f));
        let mut steps = transactions.flat_map(|planned| list(&planned.op.value)).peekable();
        steps.peek()?;
        let names = steps.filter_map(|step| list(step).first()?.as_text());
        let mut workloads =
            names.filter_map(|f| Workload::ALL.into_iter().find(|workload| workload.writes(f)));
        Some(Subject::Isolation(workloads.next().unwrap_or(Workload::ListAppend)))
    }

    pub(super) fn detect(history: &History) -> Option<Subject> {
        let isolation = Workload::detect(history).map(Subject::Isolation);
        isolation.or_else(|| Invariant::detect(history).map(Subject::Invariant))
    }

    /// Judges a history at each level.
    pub(super) fn check(
        self,
        path: &Path,
        history: &History,
        levels: &[Wanted],
        options: &Options,
        start: Instant,
    ) -> Result<Vec<Answer>, Failure> {
        let (limit, drawing) = (options.limit, options.drawing.as_ref());
        let expired = || start.elapsed() > limit;
        let budget = Budget { expired: &expired, ..Budget::default() };
        let place = || path.display().to_string();
        let say = |said: &str, answer| headed(path, said, &self.to_string(), start, answer);
        match self {
            Subject::Invariant(invariant) => {
                Ok(vec![match invariant.check(history).with_context(place).usage()? {
                    None => say("valid", valid()),
                    Some(breach) => {
                        if let Some(drawing) = drawing {
                            drawing.add_operations(&breach.sentence, breach.reads.clone());
                        }
                        say("NOT valid", violated(&format!("{breach}\n")))
                    }
                }])
            }
            Subject::Isolation(workload) => {
                let isolation = check_transactions(history, workload, &budget);
                let isolation = isolation.with_context(place).usage()?;
                let is_blind = !history.operations().iter().any(|one| reads_a_value(&one.output));
                let verdicts = levels.iter().map(|level| {
                    let (said, mut answer) = match level {
                        Wanted::Isolation(level) => judged(&isolation, *level, drawing),
                        Wanted::Sessions(level) => {
                            let kept = level.check(history, workload, &budget);
                            kept_in_sessions(*level, kept.with_context(place).usage()?, drawing)
                        }
                    };
                    if is_blind && answer.0 == ExitCode::Valid {
                        answer.1 += "  note: no transaction read a value, so this tests little\n";
                    }
                    Ok(say(&said, answer))
                });
                verdicts.collect()
            }
        }
    }
}

const UNDECIDED: &str = "the time did not suffice to order the transactions";

fn list(value: &Value) -> &[Value] {
    match value {
        Value::List(values) => values,
        _ => &[],
    }
}

/// The verdict on a level in words. It also names the strongest level that holds.
fn judged(isolation: &Isolation, level: Level, drawing: Option<&Drawing>) -> (String, Answer) {
    let but = isolation.holds.map_or(String::new(), |held| format!(", but {held}"));
    match isolation.judge(level) {
        _ if isolation.committed == 0 => {
            ("unknown".to_owned(), unknown(&"no transaction was committed"))
        }
        Standing::Holds => (level.to_string(), valid()),
        Standing::Broken(anomaly) => (format!("NOT {level}{but}"), broken(anomaly, drawing)),
        Standing::Unknown => (format!("unknown whether {level}{but}"), unknown(&UNDECIDED)),
    }
}

fn broken(anomaly: &Anomaly, drawing: Option<&Drawing>) -> Answer {
    if let Some(drawing) = drawing {
        drawing.add_anomaly(anomaly);
    }
    violated(&format!("{anomaly}\n"))
}

fn kept_in_sessions(
    level: SessionLevel,
    kept: Kept,
    drawing: Option<&Drawing>,
) -> (String, Answer) {
    match kept {
        Kept::Yes => (level.to_string(), valid()),
        Kept::No(anomaly) => (format!("NOT {level}"), broken(&anomaly, drawing)),
        Kept::Unknown => (format!("unknown whether {level}"), unknown(&UNDECIDED)),
    }
}

/// A level of transactions.
pub(super) enum Wanted {
    Isolation(Level),
    Sessions(SessionLevel),
}

/// The levels that the command line names, or else the one that the run was checked for. Transactions must be
/// strictly serializable if nothing else is said: that is what linearizable means for them. Without real time, the order of
/// each client is all that remains of it.
pub(super) fn levels(
    promises: &[Promise],
    plan: Option<&Plan>,
    history: &History,
) -> Result<Vec<Wanted>, Failure> {
    let strongest = match history.has_real_time() {
        true => Level::StrictSerializable,
        false => Level::Serializable,
    };
    let checked = plan.into_iter().flat_map(|plan| &plan.oracle.checks);
    let planned = checked.filter_map(|check| check.name().parse().ok()).max();
    let level = |promise: &Promise| match promise {
        Promise::Linearizable => Ok(Wanted::Isolation(planned.unwrap_or(strongest))),
        Promise::Isolated(level) => Ok(Wanted::Isolation(*level)),
        Promise::InSessions(level) => Ok(Wanted::Sessions(*level)),
        Promise::Less(Consistency::Causal) => Ok(Wanted::Sessions(SessionLevel::Causal)),
        Promise::Less(level) => {
            Err(anyhow!("--consistency: transactions have no level {}", level.name())).usage()
        }
    };
    let mut levels = promises.iter().map(level).collect::<Result<Vec<_>, _>>()?;
    if promises.contains(&Promise::Linearizable) && planned.is_none() && !history.has_real_time() {
        levels.push(Wanted::Sessions(SessionLevel::Serializable));
    }
    Ok(levels)
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Subject::Isolation(workload) => f.write_str(workload.name()),
            Subject::Invariant(invariant) => invariant.fmt(f),
        }
    }
}
