//! Determines the final verdict of a run, which is the worst verdict among the run and its trials.
//!
//! A passing trial never clears a violation, and a trial with a new failure fails the run. So the record of a run has its whole
//! result, and shards, `--resume` and `--fail-fast` need to know nothing about trials.

use super::excuses::{Settled, awaited, settle};
use super::lab::{Lab, Purpose};
use super::limits::settle_within;
use super::verification::{Claim, Verification, verify};
use super::{baseline, repetition};
use crate::check::{Property, Status};
use crate::diagnostic::Diagnostic;
use crate::finding::Case;

pub struct Examined {
    /// The execution whose verdict is reported: the run itself, or one of its trials.
    pub case: Case,
    pub diagnostics: Vec<Diagnostic>,
    pub verification: Option<Verification>,
}

impl Claim {
    /// Whether the rerun of the saved plan has a verdict and no longer shows the failure, so that the fix is worth verifying.
    pub fn survives(&self, run: &Case) -> bool {
        run.status() != Status::Unknown
            && !run.failures.iter().any(|failure| self.signature.recurs_in(failure))
    }
}

/// Executes the trials that a run needs (most need none), and returns its final verdict. If the run replays a saved failure,
/// `claim` describes that failure, and its fix is verified.
pub async fn examine(lab: Lab, run: Case, claim: Option<Claim>) -> Examined {
    let accepted = &lab.context.accepted;
    lab.learn(&run);
    let (run, repeated) = repetition::after_stall(&lab, run).await;
    let run = repetition::after_boot(&lab, run).await;
    let run = baseline::complete(&lab, run).await;
    // A counterexample that passes only with less shows no fix.
    let Settled { mut case, mut diagnostics, .. } = match claim {
        Some(_) => settle(&lab, run).await,
        None => settle_within(&lab, run).await,
    };
    diagnostics.extend(repeated);
    let (mut verification, mut failed) = (None, Vec::new());
    if let Some(claim) = claim.filter(|claim| claim.survives(&case)) {
        let (result, refutation) = verify(&lab, &case, &claim).await;
        failed.extend(refutation);
        verification = Some(result);
    }
    if let Some(reason) = super::drill::probe(&lab, &case).await {
        let reason = format!(
            "the cluster stopped serving during a fault, and the drill for that was inconclusive: {reason}"
        );
        case = case.doubting(
            &[Property::RECOVERY, Property::AVAILABILITY, Property::TERMINATION],
            &reason,
            accepted,
        );
    }
    super::terminal::probe(&lab, &case).await;
    diagnostics.extend(super::throughput::compare(&lab, &case).await);
    for (purpose, trial) in lab.kept() {
        let trial = match purpose {
            // The failures of these trials were already handled above, as part of the run itself.
            Purpose::Run
            | Purpose::AfterJobs
            | Purpose::WholeWait
            | Purpose::Less
            | Purpose::NeedsSuccess
            | Purpose::CleanBaseline
            | Purpose::Expiry => continue,
            Purpose::Control => {
                let awaited = awaited(&trial);
                trial.doubting(&awaited, "a control has no faults", accepted)
            }
            _ => trial,
        };
        if trial.is_new(accepted) {
            failed.push(trial);
        }
    }
    for trial in failed {
        if case.is_new(accepted) {
            break;
        }
        let Settled { case: trial, diagnostics: more, .. } = settle_within(&lab, trial).await;
        if severity(&lab, &trial) > severity(&lab, &case) {
            lab.supersede(&case, &trial);
            diagnostics.extend(more);
            case = trial;
        }
    }
    super::known::record(&lab, &case);
    Examined { case, diagnostics, verification }
}

/// Orders cases by severity. A certainly new failure ranks above one that may be an accepted finding, but was not shown to be.
fn severity(lab: &Lab, case: &Case) -> impl Ord {
    (case.is_new(&lab.context.accepted), case.open().next().is_some())
}
