//! Decides whether a run waited long enough for the verdict of a property to be trusted.
//!
//! A liveness property only reports that something has not happened. That proves nothing if the run was cut short, if it stopped
//! waiting, or if the host was overloaded. [`judge`] is the only function that turns such a verdict into unknown.

use super::checks::{Check, Trait};
use super::recoveries::last_work;
use crate::properties::recovery::Deadline;
use crate::properties::{Property, leadership, overlap};
use chaos_checker::transactions::Level;
use chaos_node::{LOST_COMMIT, Nanos};
use chaos_plan::diagnostic::Diagnostic;
use chaos_plan::facts::notes::Note;
use chaos_plan::facts::probe::{Samples, Stage};
use chaos_plan::facts::{Recorded, RecordedRun};
use chaos_plan::plan::Plan;
use chaos_plan::quantities::span;
use chaos_property::{Evidence, Fact, OVERLOADED, ScriptEnd, Terms, Verdict, is_late};
use std::fmt;

/// The time limit that applies to a property. It determines how much scheduling lag on the host makes a verdict unreliable.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TimeLimit {
    /// The time for the cluster to serve after its first boot. After the faults, the driver extends its deadline by the lag instead.
    Boot,
    /// The workload's `recovery` timeout.
    Recovery,
    /// The sum of the workload's `settle` and `recovery` times.
    Health,
    /// The workload's `recovery` timeout, within which a client must acquire a lock.
    Acquisition,
    /// The workload's `failover` timeout, within which clients must be served again.
    Service,
    /// The workload's `failover` timeout, within which a new leader must be elected.
    Leadership,
    /// The timeout of the script step that failed.
    Step,
    /// How long the logs of two nodes may both claim leadership without a violation.
    Overlap,
    /// The workload's `settle` time, at whose end the state is read. Lag delays that read, so it makes a pass unreliable too.
    Settle,
    /// The duration of the faults, in which events are counted. Lag distorts the count, so it makes a pass unreliable too.
    Faults,
    /// The limit of a property that a user or a target defines, which chaos does not know.
    Own,
}

/// Why a verdict is unknown.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Reason<'a> {
    /// The run ended early, with this error.
    CutShort(&'a str),
    /// The run stopped waiting, because this other property already had a violation that no wait could resolve.
    StoppedWaiting(Property),
    LostFrames(u64),
    Overloaded,
    DateAdvanced,
}

impl fmt::Display for Reason<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Reason::CutShort(error) => out.write_str(error),
            Reason::StoppedWaiting(first) => {
                write!(out, "the run stopped waiting, because `{first}` was violated")
            }
            Reason::LostFrames(count) => {
                write!(out, "not in time, but chaos itself lost {count} frames")
            }
            Reason::Overloaded => out.write_str(OVERLOADED),
            Reason::DateAdvanced => out.write_str(
                "it failed only after chaos had advanced the date by a day to end a long wait. If a lease or a ban \
                 caused that wait, shorten it to a minute",
            ),
        }
    }
}

pub(super) fn deadline(plan: &Plan, execution: &Recorded) -> Deadline {
    let waited_until = match DateJump::of(execution) {
        _ if plan.has_deadline() => Nanos::ZERO,
        Some(DateJump { time, has_helped: false, .. }) => time,
        _ => execution.phases.end,
    };
    Deadline { waited_until, stalled: Note::stalled(execution).unwrap_or_default() }
}

/// When the driver advanced the wall clock to end a long wait after the faults, and what it was waiting for.
struct DateJump {
    time: Nanos,
    stage: Stage,
    has_helped: bool,
}

impl DateJump {
    fn of(execution: &Recorded) -> Option<DateJump> {
        let mut jump = None;
        for (stamp, note) in Note::all(execution) {
            if let Note::Diagnostic(Diagnostic::DateAdvanced { stage, has_helped }) = note {
                jump.get_or_insert(DateJump { time: stamp.time, stage, has_helped }).has_helped =
                    has_helped;
            }
        }
        jump
    }

    /// Whether the clock jump may have caused a violation by expiring data or a session. It cannot have caused a violation that
    /// began or was pending before the jump, or one that follows from a cluster that was already unavailable.
    fn may_explain(&self, stage: Option<Stage>, onset: Option<Nanos>) -> bool {
        let is_down = matches!(self.stage, Stage::Reads | Stage::Operations);
        let was_pending = !self.has_helped && stage.is_some_and(|own| is_down || own == self.stage);
        !was_pending && onset.is_none_or(|time| time > self.time)
    }
}

/// The wait after the faults during which this kind of violation may go away. `None` if no wait can resolve it.
pub(super) fn awaited_in(property: Property, flaw: &str) -> Option<Stage> {
    let check = Check::of(property);
    if flaw == LOST_COMMIT && property.name().parse().ok() != Some(Level::StrictSerializable) {
        return Some(Stage::Drain);
    }
    check.stage.filter(|_| check.is_timed(flaw))
}

/// The time limits and settings for checking a property. If the final reads were repeated, `settle` extends to their last complete round.
pub(super) fn terms<'a>(property: Property, plan: &'a Plan, execution: &Recorded) -> Terms<'a> {
    let is_repeated = plan.schedule.wait.awaits_convergence
        && Check::of(property).stage == Some(Stage::Convergence);
    let settle = if is_repeated { time_to_converge(execution) } else { None };
    Terms { settle: settle.unwrap_or(plan.oracle.settle), ..plan.terms() }
}

/// How long after the faults the last complete round of final reads began, if they were repeated.
pub(super) fn time_to_converge(execution: &Recorded) -> Option<Nanos> {
    let (_, last) = Samples::of(execution, Stage::Convergence)?;
    Some(last.settled.saturating_sub(last.began))
}

/// The final verdict of a property: its raw verdict `found`, or unknown if lag, an error or a short wait makes that unreliable.
pub(crate) fn judge(
    property: Property,
    plan: &Plan,
    run: &RecordedRun<'_>,
    found: Verdict,
) -> Verdict {
    if let Some(reason) = doubt(property, plan, run, &found) {
        return Verdict::Unknown(reason.to_string());
    }
    if plan.has_deadline() && Check::of(property).stage == Some(Stage::Drain) {
        return with_drain_deadline(found, plan, run.execution);
    }
    found
}

fn doubt<'a>(
    property: Property,
    plan: &Plan,
    run: &RecordedRun<'a>,
    found: &Verdict,
) -> Option<Reason<'a>> {
    let (check, execution) = (Check::of(property), run.execution);
    let error = execution.trouble.as_deref().map(Reason::CutShort);
    // Lag on the host cannot explain a failure that persisted through the maximum wait.
    let has_waited = || check.stage.is_some() && has_waited_in_vain(plan, execution);
    let is_overloaded = |evidence| {
        execution.lag > Nanos::ZERO
            && check.limit.is_some_and(|limit| limit.is_doubtful(plan, run, evidence))
            && !has_waited()
    };
    let Verdict::Invalid(evidence) = found else {
        return error
            .or((*found == Verdict::Valid && is_overloaded(None)).then_some(Reason::Overloaded));
    };
    let stage = awaited_in(property, &evidence.flaw);
    if check.is_timed(&evidence.flaw) && is_overloaded(Some(evidence)) {
        error.or(Some(Reason::Overloaded))
    } else if stage.is_some_and(|stage| stage == Stage::Drain || !plan.has_deadline())
        && let Some(first) = Note::decided(execution)
    {
        Some(Reason::StoppedWaiting(first))
    } else if error.is_some()
        && (check.definition.timed || (evidence.flaw == LOST_COMMIT && stage.is_some()))
    {
        error
    } else if check.definition.timed && execution.lost > 0 && !has_waited() {
        Some(Reason::LostFrames(execution.lost))
    } else if plan.schedule.wait.survives_date_jump && check.traits.contains(&Trait::ComparesData) {
        None
    } else {
        let onset = super::onset(property, evidence);
        DateJump::of(execution)?.may_explain(stage, onset).then_some(Reason::DateAdvanced)
    }
}

/// Whether a run without a stated deadline waited for the maximum time, or had its wait shortened because an earlier run did.
fn has_waited_in_vain(plan: &Plan, execution: &Recorded) -> bool {
    let Some((overtime, healed)) = plan.schedule.wait.overtime.zip(execution.phases.healed) else {
        return false;
    };
    let is_shortened = |diagnostic| matches!(diagnostic, Diagnostic::WaitShortened { .. });
    !plan.has_deadline()
        && (execution.phases.end >= healed + overtime.limit
            || Note::diagnostics(execution).any(is_shortened))
}

impl TimeLimit {
    /// Whether the host lagged too much to trust the violation in `evidence`, or to trust a pass if `evidence` is `None`.
    fn is_doubtful(self, plan: &Plan, run: &RecordedRun<'_>, evidence: Option<&Evidence>) -> bool {
        /// A lag above `failover` divided by this number may have made followers miss heartbeats.
        const HEARTBEATS: u64 = 20;
        let (execution, Terms { settle, recovery, failover, .. }) = (run.execution, run.terms);
        let (phases, failover) = (execution.phases, failover.unwrap_or_default());
        let late = |allowed| is_late(execution, allowed);
        match (self, evidence) {
            (TimeLimit::Settle, _) if Samples::of(execution, Stage::Election).is_some() => {
                late(recovery)
            }
            (TimeLimit::Settle, _) => late(settle),
            (TimeLimit::Faults, _) => late(
                phases.healed.unwrap_or_default().saturating_sub(phases.ready.unwrap_or_default()),
            ),
            (_, None) => false,
            (TimeLimit::Boot, _) => {
                phases.healed.is_none() && run.were_clients_late(settle + recovery)
            }
            (TimeLimit::Recovery, _) => late(recovery),
            (TimeLimit::Health, _) => late(settle + recovery),
            (TimeLimit::Acquisition, _) => run.were_clients_late(recovery),
            (TimeLimit::Service, _) => {
                run.were_clients_late(plan.failover_limit().unwrap_or(failover))
            }
            (TimeLimit::Leadership, Some(evidence)) if evidence.flaw == leadership::DEPOSED => {
                execution.lag > failover / HEARTBEATS
            }
            (TimeLimit::Leadership, _) => late(failover),
            (TimeLimit::Step, _) => matches!(&execution.script,
                Some(ScriptEnd::Failed(step)) if late(step.time.saturating_sub(step.entered))),
            // Only an overlap of leaders in logs (two facts) depends on lag. One that clients saw has three facts.
            (TimeLimit::Overlap, Some(evidence)) => {
                match (&evidence.facts[..], plan.target.server()) {
                    ([from, to], Some(server)) => {
                        to.time - from.time <= overlap::tolerance(server) + execution.lag * 2
                    }
                    _ => false,
                }
            }
            (TimeLimit::Own, _) => late(Nanos::ZERO),
        }
    }
}

/// Applies the workload's `recovery` deadline to the drain, the wait for accepted work to be done. The drain continues past the
/// deadline to distinguish late work from lost work; both are violations.
fn with_drain_deadline(mut verdict: Verdict, plan: &Plan, execution: &Recorded) -> Verdict {
    let overdue = Note::overdue(execution).find(|(_, stage)| *stage == Stage::Drain);
    let Some(((due, _), healed)) = overdue.zip(execution.phases.healed) else { return verdict };
    match (&mut verdict, last_work(execution, due)) {
        (Verdict::Invalid(evidence), _) if evidence.time > Some(due) => {
            evidence.summary += &format!(
                ". `recovery` allows {} without progress, and chaos waited {} more to distinguish lost work from late work",
                plan.oracle.recovery,
                span(execution.phases.end.saturating_sub(due))
            );
            verdict
        }
        (Verdict::Valid, Some(done)) => {
            let summary = format!(
                "nothing was lost, but accepted work was done only {} after the faults ended, and `recovery` allows {} \
                 without progress. Raise `recovery`, or remove it",
                span(done.saturating_sub(healed)),
                plan.oracle.recovery
            );
            let facts = [
                (healed, "all faults were over"),
                (due, "`recovery` was over"),
                (done, "the last work was done"),
            ];
            let facts = facts.map(|(time, text)| Fact::at(time, text.to_owned()));
            Verdict::refuted("done-too-late", summary, facts.into())
        }
        _ => verdict,
    }
}

#[cfg(test)]
mod tests {
    use crate::testing::{invalid, is_unknown, judge, plan};
    use chaos_node::Nanos;
    use chaos_property::{Definition, Execution, OVERLOADED, Verdict};

    #[test]
    fn a_busy_machine_excuses_a_targets_own_property_only_if_it_is_timed() {
        static TIMED: Definition = Definition {
            name: "own",
            about: "",
            demands: "",
            source: "",
            timed: true,
            check: |_| Verdict::refuted("late", "too late".to_owned(), Vec::new()),
        };
        static UNTIMED: Definition = Definition { timed: false, ..TIMED };
        let busy = Execution { lag: Nanos::from_millis(300), ..Execution::default() };
        is_unknown(&judge(&TIMED, &plan(), &busy), OVERLOADED);
        invalid(judge(&TIMED, &plan(), &Execution::default()));
        invalid(judge(&UNTIMED, &plan(), &busy));
    }
}
