//! A control comes before blame: what fails without faults is probably a wrong description of the program.
//!
//! [`check::control`](crate::check::control) makes the plans, and reads the cause from a history.

use super::lab::{Lab, Purpose};
use super::vary::on_behalf_of;
use crate::check::PropertyExt;
use crate::check::control::{self, Cause, Diagnosis, Refusal};
use crate::check::{Outcome, Property, Status, Violation, foremost, is_final};
use crate::diagnostic::Diagnostic;
use crate::facts::notes::Note;
use crate::facts::probe::{Probe, Samples, Stage};
use crate::faults::Fault;
use crate::finding::{Case, Signature};
use crate::plan::server::ClientRules;
use crate::plan::setup::SetupStep;
use crate::plan::{Plan, PlannedOperation};
use chaos_checker::EventType;
use chaos_node::Nanos;
use chaos_property::Execution;
use std::collections::BTreeSet;

/// Why some properties of a run are unknown.
pub(super) struct Doubt {
    pub(super) properties: Vec<Property>,
    pub(super) reason: String,
    pub(super) diagnostic: Option<Diagnostic>,
}

/// The violated properties that need a cluster which serves. Wrong data and crashes are not among them.
pub(super) fn awaited(case: &Case) -> Vec<Property> {
    let violations = case.outcomes.iter().filter_map(Outcome::violation);
    let needs_service = |violation: &&Violation| {
        let property = violation.property;
        !is_final(violation)
            && (property == Property::RECOVERY || Property::OF_DRAIN.contains(&property))
    };
    violations.filter(needs_service).map(|violation| violation.property).collect()
}

/// A refusal at the end is blamed only if the server serves the same load without faults. It may have a quota, a session
/// that expires, or a cart that fills up.
pub(super) async fn refusal(lab: &Lab, case: &Case) -> Option<Doubt> {
    let (Case { plan, execution, .. }, violated) = (case, awaited(case));
    let is_expected = lab.context.expected.is_some_and(|expected| violated.contains(&expected));
    if plan.target.server.is_none() || violated.is_empty() || is_expected {
        return None;
    }
    let Refusal { operation, status, reason, since } = control::refusal(execution)?;
    let mut calm = with_margin(without_faults(case), execution);
    // A session may have expired during a slow restart. But the time of `idle` is a fault that the user has asked for.
    let idle = plan.all_faults().filter_map(|fault| match fault {
        Fault::Idle(idle) => Some(idle.time),
        _ => None,
    });
    let elapsed = since.saturating_sub(execution.phases.ready? + idle.sum());
    calm.duration = calm.duration.max(elapsed);
    calm.checks.extend(BTreeSet::from_iter(violated.iter().copied().chain([Property::RECOVERY])));
    // A limit that lifts in time does not explain a refusal that stays.
    if lab.context.world.is_deterministic() {
        calm.baseline.overtime = plan.baseline.overtime;
    }
    let is_alike = |calm: &Case| {
        !awaited(calm).is_empty()
            && control::refusal(&calm.execution).is_some_and(|other| other.status == status)
    };
    let trouble = match lab.execute(Purpose::Control, calm).await {
        Some(calm) if is_alike(&calm) => {
            let reason =
                format!("`{operation}` is refused in a control without faults too: {reason}");
            let diagnostic = Some(Diagnostic::RefusedWithoutFaults { operation, status });
            return Some(Doubt { properties: violated, reason, diagnostic });
        }
        Some(calm) => calm.execution.trouble.clone()?,
        None => "it was not executed".to_owned(),
    };
    let reason = format!(
        "an operation was refused after the faults, and its control is inconclusive: {trouble}"
    );
    Some(Doubt { properties: violated, reason, diagnostic: None })
}

/// A session may end with a restart, and chaos cannot recognize every login. So unless the workload says which steps log in,
/// a refusal is blamed only if it does not help to repeat those that capture a value.
pub(super) async fn login(lab: &Lab, case: &Case) -> Option<Doubt> {
    let (violated, setup) = (awaited(case), &case.plan.target.server.as_ref()?.setup);
    let is_expected = lab.context.expected.is_some_and(|expected| violated.contains(&expected));
    let is_stated = setup.iter().any(|step| step.detailed().login.is_some());
    if violated.is_empty() || is_expected || is_stated {
        return None;
    }
    let Refusal { operation, status, reason, .. } = control::refusal(&case.execution)?;
    let mut plan = case.plan.clone();
    for step in &mut plan.target.server.as_mut()?.setup {
        if let SetupStep::Detailed(step) = step
            && !step.capture.is_empty()
            && (step.run.is_none() || step.node.is_none())
        {
            step.login = Some(true);
        }
    }
    if plan == case.plan || !matches!(status, None | Some(401 | 403)) {
        return None;
    }
    let trial = lab.execute(Purpose::Control, on_behalf_of(&case.plan, "control", plan)).await?;
    let reason = format!(
        "`{operation}` is refused after the faults, unless the steps of `setup` that capture a value are repeated: {reason}. \
         If they log in, give them `login: true`. If that value must outlive the faults, give them `login: false`"
    );
    (trial.status() == Status::Valid).then_some(Doubt {
        properties: violated,
        reason,
        diagnostic: None,
    })
}

/// A run also retries, checks its health and waits for restarts. So its control reads more, and lasts half as long again.
fn with_margin(mut calm: Plan, execution: &Execution) -> Plan {
    let healed = execution.phases.healed.unwrap_or_default();
    let events = execution.history.iter().take_while(|event| event.time.0 <= healed.0);
    let calls = events.filter(|event| event.kind == EventType::Invoke).count();
    let reads = (calls + calls / 2).saturating_sub(calm.operations().count());
    if let Some(read) = calm.final_reads.first().map(|key| calm.read_of(key))
        && let Some(client) = calm.clients.first_mut()
    {
        let read = PlannedOperation { at: calm.duration, ..read };
        client.operations.extend(std::iter::repeat_n(read, reads));
    }
    Plan { duration: calm.duration * 3 / 2, ..calm }
}

/// A client program that hangs at the end violates `recovery` only if it does not hang without faults.
pub(super) async fn hang(lab: &Lab, case: &Case) -> Option<Doubt> {
    let has_hung = |case: &Case| {
        Note::all(&case.execution).any(|(_, note)| matches!(note, Note::ClientHung(_)))
    };
    if !(case.violates(Property::RECOVERY) && has_hung(case)) {
        return None;
    }
    let mut calm = without_faults(case);
    // The usual time may be too short to notice a hang.
    calm.recovery = calm.recovery.max(Nanos::from_secs(15));
    let calm = lab.execute(Purpose::Control, calm).await.filter(has_hung)?;
    let reason = format!("also in a control without faults, {}", calm.execution.trouble.as_ref()?);
    Some(Doubt {
        properties: vec![Property::RECOVERY],
        reason,
        diagnostic: Some(Diagnostic::ClientUnresponsive),
    })
}

/// Concurrent reads that fail at the end violate `recovery` only if they succeed without faults. More data may have made them
/// slower, so that they meet a limit that was always there.
pub(super) async fn concurrency(lab: &Lab, case: &Case) -> Option<Doubt> {
    let has_lost = |case: &Case| {
        let Some((_, samples)) = Samples::of(&case.execution, Stage::Operations) else {
            return false;
        };
        samples.lost().first().is_some_and(|loss| matches!(loss.probe, Probe::Concurrent(_)))
    };
    if !(case.violates(Property::RECOVERY) && has_lost(case)) {
        return None;
    }
    lab.execute(Purpose::Control, without_faults(case)).await.filter(has_lost)?;
    let reason = "concurrent reads that succeeded at first failed in the end, also in a control without faults. \
                  If the server limits them by design, add its response to `refused`, or over HTTP respond with 429. Otherwise that is a bug";
    Some(Doubt {
        properties: vec![Property::RECOVERY],
        reason: reason.to_owned(),
        diagnostic: None,
    })
}

/// The operations of a run without its faults. It has no overtime, so it checks only what has no time limit.
pub(super) fn without_faults(Case { plan, execution, .. }: &Case) -> Plan {
    let mut calm = control::without_faults(&plan.as_executed(execution));
    // The duration of a script is only a limit.
    if let (Some(ready), Some(healed)) = (execution.phases.ready, execution.phases.healed) {
        calm.duration = plan.duration.min(healed - ready);
    }
    calm.checks.retain(|property| !property.is_timed());
    on_behalf_of(plan, "control", calm)
}

/// Whether the user has described the client, and a wrong description could cause this violation.
pub fn may_be_misdescribed(plan: &Plan, violation: &Violation) -> bool {
    let client = plan.target.server.as_ref().map(|server| &server.client);
    matches!(client, Some(ClientRules::Http(_) | ClientRules::Program(_)))
        && (!violation.events.is_empty() || violation.property == Property::RECOVERY)
}

/// Why the first violation of a run also occurs with one client and no fault, if it does.
pub async fn description(lab: Lab, run: Case) -> Option<Diagnosis> {
    lab.learn(&run);
    let violation = foremost(&run.outcomes)?;
    let mut plan = control::plan(&run.plan.as_executed(&run.execution), violation.property);
    plan.duration = plan.duration.min(run.execution.phases.end);
    let calm = lab.execute(Purpose::Control, plan).await?;
    if violation.property != Property::RECOVERY {
        return control::diagnose(&calm.plan, &calm.execution, foremost(&calm.outcomes)?);
    }
    calm.find(&Signature::Kind(violation.kind()))?;
    Some(Diagnosis { cause: Cause::Exhausted, exchanges: Vec::new() })
}
