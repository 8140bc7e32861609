//! Reruns a failure with one client and without faults. If it still occurs, the workload probably describes the program wrongly.
//!
//! [`check::control`](crate::check::control) builds the plan and diagnoses the cause. The run's verdict does not change.

use super::excuses::{first_loss, load_of};
use super::lab::{Lab, Purpose};
use crate::check::control::{self, Cause, Diagnosis};
use crate::check::{Property, Violation, foremost};
use crate::finding::{Case, Signature};
use crate::plan::Plan;
use crate::plan::server::ClientRules;

/// Whether the user has described the client, and a wrong description could cause this violation.
pub fn may_be_misdescribed(plan: &Plan, violation: &Violation) -> bool {
    let client = plan.target.server().map(|server| &server.client);
    matches!(client, Some(ClientRules::Http(_) | ClientRules::Program(_)))
        && (!violation.events.is_empty() || violation.property == Property::RECOVERY)
}

/// Why the first violation of a run also occurs with one client and no fault, if it does.
pub async fn description(lab: Lab, run: Case) -> Option<Diagnosis> {
    lab.learn(&run);
    let violation = foremost(&run.outcomes)?;
    let plan = control::plan(&load_of(&run), violation.property);
    let calm = lab.execute(Purpose::Control, plan).await?;
    if violation.property != Property::RECOVERY {
        return control::diagnose(&calm.plan, &calm.execution, foremost(&calm.outcomes)?);
    }
    calm.find(&Signature::Kind(violation.kind()))?;
    (first_loss(&calm) == first_loss(&run))
        .then(|| Diagnosis { cause: Cause::of_outage(&calm.execution), exchanges: Vec::new() })
}
