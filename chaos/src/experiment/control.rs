//! A control comes before blame: what fails without faults is probably a wrong description of the program.
//!
//! [`check::control`](crate::check::control) makes the plans, and reads the cause from a history.

use super::lab::{Lab, Purpose};
use super::vary::on_behalf_of;
use crate::check::PropertyExt;
use crate::check::control::{self, Cause, Diagnosis};
use crate::check::{Property, Violation, foremost};
use crate::diagnostic::Diagnostic;
use crate::facts::notes::Note;
use crate::facts::probe::{Probe, Samples, Stage};
use crate::finding::{Case, Signature};
use crate::plan::Plan;
use crate::plan::server::ClientRules;
use chaos_node::Nanos;

/// Why the `recovery` of a run is unknown.
pub(super) struct Doubt {
    pub(super) reason: String,
    pub(super) diagnostic: Option<Diagnostic>,
}

/// An operation that is refused at the end violates `recovery` only if it is not refused without faults, as a full cart is.
pub(super) async fn refusal(lab: &Lab, case: &Case) -> Option<Doubt> {
    let Case { plan, execution, .. } = case;
    if plan.target.server.is_none() || lab.context.expected == Some(Property::RECOVERY) {
        return None;
    }
    let refusal = control::refusal(execution)?;
    if !case.decides(&Signature::any(Property::RECOVERY)) {
        return None;
    }
    let mut calm = without_faults(case);
    calm.checks.push(Property::RECOVERY);
    let trouble = match lab.execute(Purpose::Control, calm).await {
        Some(calm) if control::refusal(&calm.execution).as_ref() == Some(&refusal) => {
            let reason =
                "an operation was refused after the faults, but also in a control without them";
            return Some(Doubt { reason: reason.to_owned(), diagnostic: Some(refusal) });
        }
        Some(calm) => calm.execution.trouble.clone()?,
        None => "it was not executed".to_owned(),
    };
    let reason = format!(
        "an operation was refused after the faults, and its control is inconclusive: {trouble}"
    );
    Some(Doubt { reason, diagnostic: None })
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
    Some(Doubt { reason, diagnostic: Some(Diagnostic::ClientUnresponsive) })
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
    Some(Doubt { reason: reason.to_owned(), diagnostic: None })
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
