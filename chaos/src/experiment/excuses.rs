//! Rules out false positives: before a violation is reported, a control run checks that the test itself did not cause it.
//!
//! A violation may follow from the test itself: from its load, its length, or the way in which chaos logs in or reads a
//! log. Each [`Excuse`] names the properties that it could explain, and a control that shows whether it does. A property
//! stays violated only if its control has a verdict that does not explain it.

use super::lab::{Context, Lab, Purpose};
use super::limits::{Excess, lifetime, quota};
use super::repetition::{after_date_jump, only_boot};
use super::vary::on_behalf_of;
use super::{acceptance, jobs, known, terminal};
use crate::check::control::{self, Refusal};
use crate::check::{Property, PropertyExt, Status, Verdict, Violation, is_final};
use crate::diagnostic::Diagnostic;
use crate::facts::notes::Note;
use crate::facts::probe::{Probe, Samples, Stage};
use crate::faults::upgrade;
use crate::finding::Case;
use crate::plan::Plan;
use crate::plan::setup::SetupStep;
use chaos_node::{Nanos, NodeId};
use chaos_property::Phases;
use std::collections::BTreeSet;

pub(super) struct Excuse {
    pub purpose: Purpose,
    /// Returns the violated properties of a run that could be false positives with this cause.
    pub suspects: fn(&Case) -> Vec<Property>,
    /// Builds the plan of the control, or returns `None` if the excuse does not apply. Without a control, `explains` gets the run twice.
    pub control: Option<fn(&Case, &Context) -> Option<Plan>>,
    /// Takes the run and its control, and returns an explanation if the test itself caused the violation.
    pub explains: fn(&Case, &Case) -> Option<Explanation>,
}

#[derive(Default)]
pub(super) struct Explanation {
    /// The reason to report for the verdict, which becomes unknown. It includes advice for the user.
    pub reason: String,
    pub diagnostic: Option<Diagnostic>,
    /// The properties and crashed nodes that are excused. `None` excuses all properties from `Excuse::suspects`.
    pub only: Option<(Vec<Property>, BTreeSet<NodeId>)>,
    /// A plan that avoids the cause. If no other failure remains, it is executed, and its verdict replaces the run's.
    pub repetition: Option<Plan>,
    /// The amount by which the run has exceeded a limit of the system, if that is the cause.
    pub excess: Option<Excess>,
}

/// A run whose false positives are unknown, and whose known failures are accepted.
pub(super) struct Settled {
    pub case: Case,
    pub diagnostics: Vec<Diagnostic>,
    pub excess: Option<Excess>,
}

impl Explanation {
    pub(super) fn new(reason: impl Into<String>) -> Explanation {
        Explanation { reason: reason.into(), ..Explanation::default() }
    }
}

const EXCUSES: [Excuse; 8] = [
    NEW_VERSION,
    jobs::EXCUSE,
    lifetime::EXCUSE,
    quota::EXCUSE,
    LOGIN,
    terminal::EXCUSE,
    HANG,
    CONCURRENCY,
];

/// Filters out the failures that the test itself caused, and then those that the workload accepts as known. Afterwards
/// the [open](Case::open) failures are new bugs of the system under test.
pub(super) async fn settle(lab: &Lab, case: Case) -> Settled {
    let (mut diagnostics, mut excess) = (Vec::new(), None);
    let case = known::after_short_wait(lab, case, &mut diagnostics).await;
    let mut case = after_date_jump(lab, case).await;
    // Known, accepted failures need no control run. The controls clear `is_accepted`, so `accept` sets it again below.
    acceptance::accept_known(lab, &mut case);
    if !case.failures.is_empty() && case.open().next().is_none() {
        return Settled { case, diagnostics, excess };
    }
    for excuse in &EXCUSES {
        case = apply(lab, excuse, case, &mut diagnostics, &mut excess).await;
    }
    if case.plan.schedule.start.is_empty && !case.execution.faults.is_empty() {
        for outcome in &mut case.outcomes {
            if let Verdict::Unknown(reason) = &mut outcome.verdict {
                reason
                    .insert_str(0, "a restart before the first write may have broken the system: ");
            }
        }
    }
    diagnostics.extend(acceptance::accept(lab, &mut case).await);
    Settled { case, diagnostics, excess }
}

async fn apply(
    lab: &Lab,
    excuse: &Excuse,
    run: Case,
    diagnostics: &mut Vec<Diagnostic>,
    exceeded: &mut Option<Excess>,
) -> Case {
    let (context, suspects) = (&*lab.context, (excuse.suspects)(&run));
    if suspects.is_empty() || context.expected.is_some_and(|expected| suspects.contains(&expected))
    {
        return run;
    }
    let explained = match excuse.control.map(|control| control(&run, context)) {
        None => (excuse.explains)(&run, &run),
        Some(None) => None,
        Some(Some(plan)) => {
            let control = match excuse.purpose {
                Purpose::Watch => lab.shared_control(Purpose::Watch, plan, 1, |_| true).await,
                purpose => lab.execute(purpose, plan).await,
            };
            let explained = control.as_ref().and_then(|control| (excuse.explains)(&run, control));
            explained.or_else(|| inconclusive(control.as_ref(), &suspects))
        }
    };
    let Some(Explanation { reason, diagnostic, only, repetition, excess }) = explained else {
        return run;
    };
    *exceeded = exceeded.take().or(excess);
    diagnostics.extend(diagnostic);
    let (properties, crashes) = only.unwrap_or((suspects, BTreeSet::new()));
    let mut rest = run.clone().doubting(&properties, &reason, &context.accepted);
    rest.failures.retain(|failure| failure.crashed.is_none_or(|node| !crashes.contains(&node)));
    let Some(plan) = repetition else { return rest };
    diagnostics.extend(acceptance::accept(lab, &mut rest).await);
    if rest.open().next().is_some() {
        return rest;
    }
    lab.repeat(Purpose::AfterJobs, &run, plan).await.unwrap_or(rest)
}

/// If a control has no verdict on the suspected properties, an explanation that makes them unknown in the run too.
fn inconclusive(control: Option<&Case>, suspects: &[Property]) -> Option<Explanation> {
    let error = match control {
        None => "it was not executed",
        Some(Case { plan, execution, .. })
            if execution.trouble.is_none()
                && execution.phases.recovered.is_none()
                && !plan.oracle.checks.contains(&Property::RECOVERY) =>
        {
            "the cluster did not serve at its end"
        }
        Some(control) => control.execution.trouble.as_deref().or_else(|| {
            suspects.iter().find_map(|property| match &control.outcome(*property)?.verdict {
                Verdict::Unknown(reason) => Some(&**reason),
                Verdict::Valid | Verdict::Invalid(_) => None,
            })
        })?,
    };
    Some(Explanation::new(format!("it failed, but its control is inconclusive: {error}")))
}

/// The violated properties that could be due to an unavailable cluster. Wrong data and crashes are not among them.
pub(super) fn awaited(case: &Case) -> Vec<Property> {
    let needs_service = |violation: &&Violation| {
        !is_final(violation)
            && matches!(violation.property.stage(), Some(Stage::Reads | Stage::Drain))
    };
    case.violations().filter(needs_service).map(|violation| violation.property).collect()
}

/// A control plan with the operations of a run, and without its faults. It has no extended wait, so it omits checks with a time limit.
pub(super) fn without_faults(run: &Case) -> Plan {
    let mut calm = control::without_faults(&load_of(run));
    calm.oracle.checks.retain(|property| !property.is_timed());
    on_behalf_of(&run.plan, "control", calm)
}

/// The plan of a run as it was executed. It ends when the faults did, because the duration of a script is only a limit.
pub(super) fn load_of(Case { plan, execution, .. }: &Case) -> Plan {
    let Phases { ready, healed, end, .. } = execution.phases;
    let duration = healed.unwrap_or(end).saturating_sub(ready.unwrap_or_default());
    plan.as_executed(execution).with_duration(plan.schedule.duration.min(duration))
}

/// Rules out that a restart merely ended the client's session. Unless the workload marks its login steps, a refusal
/// counts only if it persists in a control run that repeats the `setup` steps which capture a value, such as a token.
const LOGIN: Excuse = Excuse {
    purpose: Purpose::Control,
    suspects: awaited,
    control: Some(|run, _| {
        let (mut plan, status) = (run.plan.clone(), control::refusal(&run.execution)?.status);
        let setup = &mut plan.target.server_mut()?.setup;
        if setup.iter().any(|step| step.detailed().login.is_some())
            || !matches!(status, None | Some(401 | 403))
        {
            return None;
        }
        for step in setup {
            if let SetupStep::Detailed(step) = step
                && !step.capture.is_empty()
                && (step.run.is_none() || step.node.is_none())
            {
                step.login = Some(true);
            }
        }
        (plan != run.plan).then(|| on_behalf_of(&run.plan, "control", plan))
    }),
    explains: |run, trial| {
        let Refusal { operation, reason, .. } = control::refusal(&run.execution)?;
        (trial.status() == Status::Valid).then(|| Explanation::new(format!(
            "`{operation}` is refused after the faults, unless the steps of `setup` that capture a value are repeated: {reason}. \
             If they log in, give them `login: true`. If that value must outlive the faults, give them `login: false`"
        )))
    },
};

/// Rules out a misconfigured `upgrade`: a crash does not count if the new version cannot boot even in a fresh cluster.
const NEW_VERSION: Excuse = Excuse {
    purpose: Purpose::Control,
    suspects: |run| {
        if !has_crashed_upgraded(run) {
            return Vec::new();
        }
        let needs_node = |it: &Property| *it == Property::NO_CRASH || it.is_timed();
        run.violations().map(|violation| violation.property).filter(needs_node).collect()
    },
    control: Some(|run, _| {
        let mut plan = only_boot(&run.plan, Vec::new());
        plan.schedule.start.is_upgraded = true;
        Some(on_behalf_of(&run.plan, "control", plan))
    }),
    explains: |_, Case { execution, .. }| {
        let error = execution.trouble.as_ref().filter(|_| execution.phases.ready.is_none())?;
        Some(Explanation::new(format!(
            "the new version does not boot even in a fresh cluster, so check `upgrade` of the target: {error}"
        )))
    },
};

/// Whether a node has crashed while it had its new version.
fn has_crashed_upgraded(Case { execution, .. }: &Case) -> bool {
    (1..).map(NodeId).zip(&execution.nodes).any(|(node, record)| {
        let Some(crash) = &record.crashed else { return false };
        let changes = execution.faults.iter().filter(|fault| {
            fault.kind == upgrade::KIND.name
                && fault.victims.contains(&node)
                && fault.applied.is_some_and(|time| time <= crash.time)
        });
        changes.count() % 2 == 1
    })
}

fn recovery_if(run: &Case, shows: fn(&Case) -> bool) -> Vec<Property> {
    Vec::from_iter((run.violates(Property::RECOVERY) && shows(run)).then_some(Property::RECOVERY))
}

/// Rules out that the client program hangs by itself. A hang violates `recovery` only if a run without faults has none.
const HANG: Excuse = Excuse {
    purpose: Purpose::Control,
    suspects: |run| recovery_if(run, has_hung),
    control: Some(|run, _| {
        // Wait at least 15 s, because the workload's `recovery` may be too short to notice a hang.
        Some(without_faults(run).edited(|new| {
            new.oracle.recovery = run.plan.oracle.recovery.max(Nanos::from_secs(15));
        }))
    }),
    explains: |_, calm| {
        let error = calm.execution.trouble.as_ref().filter(|_| has_hung(calm))?;
        let reason = format!("also in a control without faults, {error}");
        Some(Explanation {
            diagnostic: Some(Diagnostic::ClientUnresponsive),
            ..Explanation::new(reason)
        })
    },
};

fn has_hung(case: &Case) -> bool {
    Note::all(&case.execution).any(|(_, note)| matches!(note, Note::ClientHung(_)))
}

/// Rules out that concurrent reads fail only because more data has made them slower, until they hit an existing limit.
/// They violate `recovery` only if they succeed in a control run without faults.
const CONCURRENCY: Excuse = Excuse {
    purpose: Purpose::Control,
    suspects: |run| recovery_if(run, has_lost_concurrency),
    control: Some(|run, _| Some(without_faults(run))),
    explains: |_, calm| {
        has_lost_concurrency(calm).then(|| Explanation::new(
            "concurrent reads that succeeded at first failed in the end, also in a control without faults. If the server \
             limits them by design, add its response to `refused`, or over HTTP respond with 429. Otherwise that is a bug",
        ))
    },
};

fn has_lost_concurrency(case: &Case) -> bool {
    matches!(first_loss(case), Some(Probe::Concurrent(_)))
}

/// The first health check, such as a kind of request, that succeeded before the faults and fails after them.
pub(super) fn first_loss(case: &Case) -> Option<Probe> {
    let (_, samples) = Samples::of(&case.execution, Stage::Operations)?;
    Some(samples.lost().first()?.probe.clone())
}
