//! Rules out false positives: before a violation is reported, a control run checks that the test itself did not cause it.
//!
//! A violation may follow from the test itself: from its load, its length, or the way in which chaos logs in or reads a
//! log. Each [`Excuse`] names the properties that it could explain, and a control that shows whether it does. A property
//! stays violated only if its control has a verdict that does not explain it.

use super::lab::{Context, Lab, Purpose};
use super::repetition::{after_date_jump, only_boot};
use super::vary::on_behalf_of;
use super::{acceptance, jobs, known, terminal};
use crate::check::control::{self, Refusal};
use crate::check::{NEVER_WRITTEN, Property, PropertyExt, Status, Verdict, Violation, is_final};
use crate::diagnostic::Diagnostic;
use crate::facts::notes::Note;
use crate::facts::probe::{Probe, Samples, Stage};
use crate::faults::{Fault, Outage, outage, upgrade, was_injected};
use crate::finding::Case;
use crate::plan::setup::SetupStep;
use crate::plan::{ClientPlan, Plan, PlannedOperation};
use chaos_checker::{Event, EventType};
use chaos_node::{APIS, Nanos, NodeId, Op, Rng, Values};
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
}

impl Explanation {
    pub(super) fn new(reason: impl Into<String>) -> Explanation {
        Explanation { reason: reason.into(), ..Explanation::default() }
    }
}

const EXCUSES: [Excuse; 9] =
    [BAN, NEW_VERSION, jobs::EXCUSE, EXPIRY, REFUSAL, LOGIN, terminal::EXCUSE, HANG, CONCURRENCY];

/// Filters out the failures that the test itself caused, and then those that the workload accepts as known. Afterwards
/// the [open](Case::open) failures are new bugs of the system under test.
pub(super) async fn settle(lab: &Lab, case: Case) -> (Case, Vec<Diagnostic>) {
    let mut diagnostics = Vec::new();
    let case = known::after_short_wait(lab, case, &mut diagnostics).await;
    let mut case = after_date_jump(lab, case).await;
    // Known, accepted failures need no control run. The controls clear `is_accepted`, so `accept` sets it again below.
    acceptance::accept_known(lab, &mut case);
    if !case.failures.is_empty() && case.open().next().is_none() {
        return (case, diagnostics);
    }
    for excuse in &EXCUSES {
        case = apply(lab, excuse, case, &mut diagnostics).await;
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
    (case, diagnostics)
}

async fn apply(lab: &Lab, excuse: &Excuse, run: Case, diagnostics: &mut Vec<Diagnostic>) -> Case {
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
    let Some(Explanation { reason, diagnostic, only, repetition }) = explained else {
        return run;
    };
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

/// Rules out expiry by design. Some runs last for minutes, in which a correct store may let its data expire. So the
/// loss of old data counts only if a control run without faults keeps its data for as long.
const EXPIRY: Excuse = Excuse {
    purpose: Purpose::Expiry,
    suspects: |run| {
        let Case { plan, execution, .. } = run;
        // A workload with `idle` or date jump faults, or with an explicit duration, demands that its data survives them.
        let tests_expiry =
            plan.all_faults().any(|fault| matches!(fault, Fault::Idle(_) | Fault::DateJump(_)));
        let is_stated = plan.id.lineage.is_none() || plan.has_written_steps();
        let is_late = |healed| end_of_wait(run) >= Some(healed + MIN_AGE);
        if run.status() != Status::Invalid
            || tests_expiry
            || (is_stated && !execution.phases.healed.is_some_and(is_late))
        {
            return Vec::new();
        }
        old_data(run).map(|(property, _)| property).collect()
    },
    control: Some(|run, _| {
        let mut plan = without_faults(run);
        plan.schedule.duration = old_data(run).map(|(_, age)| age).min()? + Nanos::from_secs(1);
        plan.oracle.checks = old_data(run).map(|(property, _)| property).collect();
        let first = plan
            .operations()
            .take(16)
            .map(|planned| PlannedOperation { at: Nanos::ZERO, ..planned.clone() });
        plan.load.clients = vec![ClientPlan { operations: first.collect() }];
        Some(plan)
    }),
    explains: |_, control| {
        old_data(control).next().map(|_| {
            Explanation::new(
                "data is gone after a while, even without a fault. If it expires by design, raise its lifetime to an \
                 hour. Otherwise that is a bug",
            )
        })
    },
};

/// The age from which data may have expired by design. An ordinary run may last this long, so younger data must be kept.
const MIN_AGE: Nanos = Nanos::from_secs(10);

/// The time by which the final reads had succeeded, and the health checks after the faults had ended.
fn end_of_wait(Case { execution, .. }: &Case) -> Option<Nanos> {
    let compared = Samples::of(execution, Stage::Operations).map(|(stamp, _)| stamp.time);
    execution.phases.recovered.max(compared)
}

/// The violated properties whose evidence involves data older than `MIN_AGE`, each with the age of that data.
fn old_data(case: &Case) -> impl Iterator<Item = (Property, Nanos)> {
    let (history, phases) = (&case.execution.history, case.execution.phases);
    // Expiry cannot explain a value that was never written.
    let may_be_loss = |violation: &&Violation| violation.flaw != NEVER_WRITTEN;
    case.violations().filter(may_be_loss).filter_map(move |violation| {
        let involved =
            Vec::from_iter(history.iter().filter(|event| violation.events.contains(&event.index)));
        // If the evidence may omit the write (it is a single read, a round of final reads, or an invariant), assume that the data
        // is as old as the history.
        let is_vague = involved.len() == 2
            || violation.property == Property::INVARIANTS
            || violation.property.stage() == Some(Stage::Convergence);
        let is_involved = |event: &Event, own: &Event| {
            own.index == event.index || (!own.value.is_nil() && own.value == event.value)
        };
        let oldest = history
            .iter()
            .find(|event| is_vague || involved.iter().any(|own| is_involved(event, own)))?;
        let end = violation.time?.min(end_of_wait(case).or(phases.healed)?);
        let age = end.saturating_sub(Nanos(oldest.time.0));
        (age >= MIN_AGE).then_some((violation.property, age))
    })
}

/// Rules out refusals by design: a server may have a quota, a session that expires, or a cart that fills up. A refusal
/// at the end of a run counts only if the server serves the same load without faults.
const REFUSAL: Excuse = Excuse {
    purpose: Purpose::Control,
    suspects: |run| if run.plan.target.server().is_some() { awaited(run) } else { Vec::new() },
    control: Some(|run, context| {
        let Case { plan, execution, .. } = run;
        let Refusal { since, operation, .. } = control::refusal(execution)?;
        let mut calm = with_burst(with_writes(without_faults(run), run, &operation), run);
        // The control lasts as long as the run, in which a session may have expired. Time in `idle` faults is excluded, because the
        // user asked for the system to survive it.
        let idle = plan.all_faults().filter_map(|fault| match fault {
            Fault::Idle(idle) => Some(idle.time),
            _ => None,
        });
        let elapsed = since.saturating_sub(execution.phases.ready? + idle.sum());
        calm.schedule.duration = elapsed.max(calm.schedule.duration * 3 / 2);
        calm.oracle
            .checks
            .extend(BTreeSet::from_iter(awaited(run).into_iter().chain([Property::RECOVERY])));
        // Make the control try the refused write, which the run may have sent only in its final test with nodes down.
        if !calm.baseline.operations.contains(&operation)
            && calm.load.write.as_ref() == Some(&operation)
        {
            calm.baseline.operations.push(operation);
        }
        // Let the control wait as long as the run did: a temporary limit does not explain a permanent refusal.
        if context.world.is_deterministic() {
            calm.schedule.wait.overtime = plan.schedule.wait.overtime;
        }
        Some(calm)
    }),
    explains: |run, calm| {
        let Refusal { operation, status, reason, .. } = control::refusal(&run.execution)?;
        // A control whose final reads are refused never gets as far as the other operations. Under a rate limit its last
        // response may even be a success.
        let is_alike = control::refusal(&calm.execution).is_none_or(|other| {
            other.status == status || [&operation, &calm.plan.load.read].contains(&&other.operation)
        });
        // The control also explains the refusal if it was itself mostly refused, and so never reached the quota that the run hit.
        let count = |case: &Case, kind| {
            case.execution
                .history
                .iter()
                .filter(|event| event.kind == kind && event.f == operation)
                .count()
        };
        let was_turned_away = count(calm, EventType::Ok)
            < count(run, EventType::Ok).min(count(calm, EventType::Fail));
        (was_turned_away || (is_alike && !awaited(calm).is_empty())).then(|| Explanation {
            reason: format!("`{operation}` is refused in a control without faults too: {reason}"),
            diagnostic: Some(Diagnostic::RefusedWithoutFaults { operation, status }),
            ..Explanation::default()
        })
    },
};

/// Rules out that a rate limiter banned the client after a pause, when all queued requests arrived at once. No control
/// run can send requests that fast, so HTTP 429 at the end of a run with a pause is inconclusive.
const BAN: Excuse = Excuse {
    purpose: Purpose::Control,
    suspects: awaited,
    control: None,
    explains: |run, _| {
        let Refusal { operation, status, reason, .. } = control::refusal(&run.execution)?;
        let is_pause = |fault| outage(fault) == Some(Outage::Paused) && was_injected(fault);
        (status == Some(429) && run.execution.faults.iter().any(is_pause)).then(|| Explanation::new(format!(
            "`{operation}` is refused after a pause, in which requests queued up and then arrived at once: {reason}. \
             If that is a ban, shorten it to a minute, or raise the limit"
        )))
    },
};

/// Adds to the control as many writes `f` as the run sent, including chaos's own recovery probes, because all count against a quota.
fn with_writes(mut calm: Plan, Case { execution, .. }: &Case, f: &str) -> Plan {
    const PAUSE: Nanos = Nanos::from_millis(10);
    let server = calm.target.server();
    let api = APIS.iter().find(|api| server.is_some_and(|server| server.api == api.name));
    let write = api.and_then(|api| api.operation(f)).filter(|known| !known.reads);
    let (Some(write), Some(key)) = (write, calm.load.final_reads.first().cloned()) else {
        return calm;
    };
    let mut values = Values::new(calm.nodes, 1).above(calm.baseline.values_above * 2);
    let (mut rng, mut operations) = (Rng::stream(calm.id.seed, "writes"), Vec::new());
    let calls = execution.history.iter().filter(|it| it.kind == EventType::Invoke && it.f == f);
    let probes = Samples::of(execution, Stage::Operations).map_or(0, |(_, it)| it.writes as usize);
    for _ in 0..calls.count() + probes {
        let value = (write.argument)(&mut values, &mut rng);
        let op = Op { f: f.to_owned(), key: key.clone(), value };
        operations.push(PlannedOperation { at: calm.schedule.duration, op, ..calm.read_of(&key) });
        calm.schedule.duration += PAUSE;
    }
    calm.load.clients.push(ClientPlan { operations });
    calm
}

/// Adds a burst of reads to the control, to match the extra requests that faults cause: health checks, retries, and requests that
/// queue up at a paused node.
fn with_burst(mut calm: Plan, Case { execution, .. }: &Case) -> Plan {
    const CLIENTS: usize = 8;
    let count = |kind| {
        let is_early = |event: &&Event| Some(Nanos(event.time.0)) <= execution.phases.healed;
        execution.history.iter().take_while(is_early).filter(|event| event.kind == kind).count()
    };
    let (calls, attempts) = (
        count(EventType::Invoke),
        calm.load.policy.timeouts.operation.0.div_ceil(calm.load.policy.timeouts.attempt.0),
    );
    let retries = calls.saturating_sub(count(EventType::Ok)) * attempts as usize;
    let reads = calls.saturating_sub(calm.operations().count()) + calls / 2 + retries;
    let Some(key) = calm.load.final_reads.first() else { return calm };
    let read = PlannedOperation { at: calm.schedule.duration, ..calm.read_of(key) };
    calm.load
        .clients
        .resize(calm.load.clients.len().max(CLIENTS), ClientPlan { operations: Vec::new() });
    for client in &mut calm.load.clients[..CLIENTS] {
        client.operations.extend(std::iter::repeat_n(read.clone(), reads.div_ceil(CLIENTS)));
    }
    calm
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
