//! A finding that an earlier night has investigated keeps those results, for as long as its stored plan fails.

use super::examiner::Examiner;
use super::subject::Subject;
use crate::campaign::store::results::Results;
use crate::record::{CampaignEnd, Cause, Finding, Recurrence, State};

impl Examiner<'_> {
    pub fn recall_known(&self, results: &mut Results) {
        let end = results.so_far();
        let mut findings = end.separate_findings();
        findings.retain(|finding| finding.state == State::New && finding.cause.is_none());
        for cause in Vec::from_iter(findings.iter().filter_map(|own| self.known_cause(own, end))) {
            results.examined(cause);
        }
    }

    fn known_cause(&self, finding: &Finding<'_>, end: &CampaignEnd) -> Option<Cause> {
        let workload = &*finding.workload.name;
        let mut known = end.start.remembered(workload)?.findings.iter();
        let (known, id) = known.find_map(|known| Some((known, known.covering(&finding.id)?)))?;
        let (regression, now) = end.rerun(workload, known)?;
        let saved = regression.finding.as_ref()?;
        if now != Recurrence::StillFails || known.is_provisional {
            return None;
        }
        let cause = Subject::of(finding).into_cause();
        let cause = Cause { id: id.clone(), is_provisional: false, is_known: true, ..cause };
        // The stored plan is the counterexample, unless this finding is only a variant of the one that it shows.
        let run = end.runs.repeated(end.start.position(workload), regression.seed)?;
        let mut failures = run.failures.iter().filter(|failure| failure.follows.is_none());
        let Some(failure) = failures.find(|failure| id.covers(&failure.id)) else {
            return Some(cause);
        };
        Some(Cause {
            seed: run.seed,
            suspected: failure.id.clone(),
            title: failure.title.clone(),
            plan: self.spec.plan_of(run).map(Box::new),
            rate: saved.before,
            witnesses: saved.witnesses.clone(),
            is_shrunk: true,
            ..cause
        })
    }
}
