//! What is known about a finding while it is examined and shrunk.

use crate::record::{Cause, Finding, RunRecord, SavedFinding};
use crate::report::folder::SHRUNK;
use chaos::experiment::WorkBudget;
use chaos::experiment::measurement::Measurement;
use chaos::finding::{Failure, Id, Signature};
use chaos::plan::Plan;
use chaos::shrink::PassLog;
use chaos_node::fnv1a;
use std::collections::BTreeSet;

/// A finding while it is examined, with the run that serves as its example.
pub struct Subject {
    pub run: RunRecord,
    pub failure: Failure,
    pub signature: Signature,
    pub cause: Cause,
    pub work: WorkBudget,
    /// The name of the counterexample's folder, which is inside the folder of `run`.
    pub folder_name: String,
}

impl Subject {
    pub fn of(finding: &Finding<'_>) -> Subject {
        let (run, failure) = (finding.example.clone(), finding.failure.clone());
        let cause = finding.cause.cloned().unwrap_or_else(|| Cause {
            workload: run.workload.clone(),
            seed: run.seed,
            suspected: failure.id.clone(),
            id: failure.id.clone(),
            title: finding.title.clone(),
            plan: None,
            rate: None,
            witnesses: BTreeSet::new(),
            is_provisional: true,
            is_shrunk: false,
            passes: PassLog::default(),
            spent: 0,
            recovers_slowly: false,
            is_known: false,
        });
        let signature = match failure.property() {
            Some(property) if run.has_coarse_ids => Signature::any(property),
            _ => finding.saved().signature(),
        };
        let mut folder_name = SHRUNK.to_owned();
        if run.failures.first() != Some(&failure) {
            folder_name = format!("{SHRUNK}-{:08x}", fnv1a(failure.id.symptom().as_bytes()) as u32);
        }
        let work = WorkBudget::of_finding(cause.spent);
        Subject { run, failure, signature, cause, work, folder_name }
    }

    pub fn into_cause(self) -> Cause {
        Cause { spent: self.work.spent(), ..self.cause }
    }

    /// The finding as it is saved for `chaos replay --verify`.
    pub fn saved(&self, measured: &Measurement) -> SavedFinding {
        SavedFinding {
            id: self.cause.id.clone(),
            title: self.cause.title.to_string(),
            before: measured.rate,
            witnesses: measured.witnesses.clone(),
            needs_proof: matches!(self.signature, Signature::Symptom { needs_proof: true, .. }),
            sources: None,
        }
    }

    /// The measurement of an earlier night, which had this plan.
    pub fn measured_earlier(&self, plan: Plan) -> Measurement {
        let (rate, witnesses) = (self.cause.rate, self.cause.witnesses.clone());
        Measurement { plan, rate, witnesses, rejected: None }
    }

    pub fn measured(&mut self, Measurement { plan, rate, witnesses, .. }: Measurement) {
        (self.cause.plan, self.cause.rate, self.cause.witnesses) =
            (Some(Box::new(plan)), rate, witnesses);
    }

    /// Updates the finding's id and title from the failure of a smaller run, which may need fewer faults. The anomaly
    /// that the original run proved, such as a stale read, is kept. The id never becomes one listed under `accept`.
    pub fn learn(&mut self, failure: &Failure, accepted: &BTreeSet<Id>) {
        let (mut id, mut title) = (failure.id.clone(), failure.title.clone());
        if (id.is_ambiguous() && !self.cause.id.is_ambiguous())
            || !self.signature.matches(failure)
            || accepted.contains(&id)
        {
            id = self.cause.id.with_needs_of(&id);
            title.headline.clone_from(&self.cause.title.headline);
        }
        if id.needs_no_more_than(&self.cause.id) && !accepted.contains(&id) {
            (self.cause.id, self.cause.title) = (id, title);
        }
    }
}
