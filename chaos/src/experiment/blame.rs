//! What every execution goes through before its failures count: the controls, and then the accepted findings.

use super::lab::Lab;
use super::{acceptance, control, expiry, jobs, terminal};
use crate::check::Verdict;
use crate::diagnostic::Diagnostic;
use crate::finding::Case;

/// Afterwards the [open](Case::open) failures are the program's fault, and new.
pub(super) async fn settle(lab: &Lab, case: Case) -> (Case, Vec<Diagnostic>) {
    let mut diagnostics = Vec::new();
    let case = jobs::without_jobs(lab, case, &mut diagnostics).await;
    let mut case = expiry::excuse(lab, case).await;
    if case.plan.baseline.starts_empty && !case.execution.faults.is_empty() {
        for outcome in &mut case.outcomes {
            if let Verdict::Unknown(reason) = &mut outcome.verdict {
                reason
                    .insert_str(0, "a restart before the first write may have broken the system: ");
            }
        }
    }
    let refusal = match control::refusal(lab, &case).await {
        None => control::login(lab, &case).await,
        doubt => doubt,
    };
    let doubts = [
        refusal,
        terminal::control(lab, &case).await,
        control::hang(lab, &case).await,
        control::concurrency(lab, &case).await,
    ];
    for doubt in doubts.into_iter().flatten() {
        case = case.doubting(&doubt.properties, &doubt.reason, &lab.context.accepted);
        diagnostics.extend(doubt.diagnostic);
    }
    diagnostics.extend(acceptance::accept(lab, &mut case).await);
    (case, diagnostics)
}
