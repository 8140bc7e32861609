//! Findings: failures grouped by their cause.
//!
//! An [`Id`] has two parts. The **symptom** is what went wrong: a property with its anomaly or crash site. The **needs** are the
//! classes of faults, with their services, that are required to reproduce the symptom. One execution gives only the symptom and the
//! **suspects**, which are all faults injected before it. Further executions show which suspects are needed.

mod case;
mod id;
pub mod needs;
mod responder;
mod signature;
mod stored;
#[cfg(test)]
mod tests;
mod title;
mod violations;

pub use case::Case;
pub use id::Id;
pub use needs::avoid;
pub use responder::Responder;
pub use signature::Signature;
pub use title::Title;

use crate::check::{Outcome, Property, ViolationKind};
use chaos_node::{Nanos, NodeId};
use chaos_plan::facts::Recorded;
use chaos_plan::plan::Plan;
use chaos_property::Timeline;
use needs::Classifier;
use serde::{Deserialize, Serialize};
use violations::Symptom;

/// One distinct failure in a run: a symptom, with the faults that preceded it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    /// The symptom and fault classes. Until further executions narrow them down, these include every fault before the failure.
    pub id: Id,
    pub kind: ViolationKind,
    pub title: Title,
    /// The summary of the violation.
    pub summary: String,
    /// The node that crashed, if the failure is a crash.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub crashed: Option<NodeId>,
    /// The symptom of an earlier failure of the run that explains this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub follows: Option<String>,
    /// Whether further executions have shown that this failure is a known finding, which the workload accepts.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_accepted: bool,
    /// A less specific symptom that also covers this failure, such as the parent of a subtest.
    #[serde(default, rename = "former", skip_serializing_if = "Option::is_none")]
    pub wider: Option<Id>,
    /// The original id, if `id` was replaced by a less specific id because the workload accepts only that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub narrower: Option<Id>,
    /// Whether the failure is a crash whose message has too little detail to distinguish it from other crashes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_unspecific: bool,
    /// The file and line of a crash.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub site: Option<String>,
    /// The failed subtests, if the failure is that of their parent test.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub subtests: Vec<String>,
}

impl Failure {
    fn new(symptom: &Symptom) -> Failure {
        Failure {
            id: symptom.id.clone(),
            kind: symptom.violation.kind(),
            title: symptom.title.clone(),
            summary: symptom.violation.summary.clone(),
            crashed: symptom.crashed,
            follows: None,
            is_accepted: false,
            wider: symptom.wider.clone(),
            narrower: None,
            is_unspecific: symptom.is_unspecific,
            site: symptom.site.clone(),
            subtests: symptom.subtests.clone(),
        }
    }

    pub fn property(&self) -> Option<Property> {
        self.kind.property()
    }

    /// The signature that recognizes this failure in other executions.
    pub fn signature(&self) -> Signature {
        Signature::Symptom { id: self.id.clone(), needs_proof: false }
    }

    fn follows_crash(&self) -> bool {
        let property = self.follows.as_deref().and_then(|symptom| symptom.split('/').next());
        property == Some(Property::NO_CRASH.name())
    }

    /// Whether the failure has this symptom in its id, in its wider or narrower id, or in the id of a subtest.
    fn has_symptom(&self, symptom: &str) -> bool {
        let mut ids =
            [Some(&self.id), self.wider.as_ref(), self.narrower.as_ref()].into_iter().flatten();
        ids.any(|id| id.symptom() == symptom)
            || self.subtests.iter().any(|test| Id::of_test(test).symptom() == symptom)
    }

    /// Replaces the id by the less specific `wider` id, if the workload accepts only that one.
    fn fall_back(&mut self, is_accepted: &dyn Fn(&Id) -> bool) {
        let Some(wider) = self.wider.as_ref().map(|wider| wider.with_needs_of(&self.id)) else {
            return;
        };
        if is_accepted(&wider) && !is_accepted(&self.id) {
            (self.wider, self.narrower) = (None, Some(std::mem::replace(&mut self.id, wider)));
        }
    }

    /// Splits a failed test into one failure per subtest if the test or a subtest is accepted, so that accepting one hides no other.
    fn split(self, is_accepted: &dyn Fn(&Id) -> bool) -> Vec<Failure> {
        let id = |test: &String| Id::of_test(test).with_needs_of(&self.id);
        if !self.subtests.iter().any(|test| is_accepted(&self.id) || is_accepted(&id(test))) {
            return vec![self];
        }
        let parent = Failure { subtests: Vec::new(), wider: Some(self.id.clone()), ..self.clone() };
        let part = |test: &String| {
            let (summary, subtests) = (format!("{test} failed"), vec![test.clone()]);
            let mut part = Failure { id: id(test), summary, subtests, ..parent.clone() };
            part.fall_back(is_accepted);
            part
        };
        self.subtests.iter().map(part).collect()
    }
}

/// All failures of a run, in order of time. A failure is not marked as the consequence of an accepted one, which would hide it. The
/// exception is a crash, which always explains that its node is down.
pub fn failures(
    plan: &Plan,
    execution: &Recorded,
    outcomes: &[Outcome],
    is_accepted: &dyn Fn(&Id) -> bool,
) -> Vec<Failure> {
    let symptoms = violations::symptoms(plan, execution, outcomes);
    if symptoms.is_empty() {
        return Vec::new();
    }
    let timeline = Timeline::of(execution);
    let mut all: Vec<Failure> = Vec::new();
    for symptom in &symptoms {
        let classifier = Classifier { plan, crashed: symptom.crashed };
        let is_outage = symptom.violation.property == Property::RECOVERY;
        let onset = if is_outage { hung_before_faults(execution, &timeline) } else { None };
        let suspects = classifier.suspects(execution, onset.or(symptom.violation.time));
        let mut failure = Failure::new(symptom);
        // The id of a user-written script lists no faults, because no re-execution can remove one of its steps.
        if !plan.has_written_steps() {
            failure.id.needs = suspects.iter().flat_map(|fault| classifier.of(fault)).collect();
        }
        failure.fall_back(is_accepted);
        failure.title.trigger =
            title::trigger(&classifier, &suspects, symptom.violation.time, &timeline);
        let explains = |(earlier, it): &(&Symptom, &Failure)| {
            it.follows.is_none()
                && (earlier.implies(symptom) || (earlier.explains(symptom) && !is_accepted(&it.id)))
        };
        failure.follows =
            symptoms.iter().zip(&all).find(explains).map(|(_, it)| it.id.symptom().to_owned());
        all.push(failure);
    }
    all.into_iter().flat_map(|failure| failure.split(is_accepted)).collect()
}

/// When the cluster stopped serving for good, if that was before the first fault. By that fault an operation must have been pending
/// ten times as long as the slowest successful one; otherwise the fault may have caused the hang.
fn hung_before_faults(execution: &Recorded, timeline: &Timeline<'_>) -> Option<Nanos> {
    let first_fault = execution.faults.iter().filter_map(|fault| fault.applied).min()?;
    let successes =
        timeline.operations.iter().filter_map(|one| Some((one.call.time.0, one.ok()?.time.0)));
    let slowest = successes.clone().map(|(call, end)| end - call).max()?;
    let last_success = successes.map(|(_, end)| end).max()?;
    let stuck = timeline.operations.iter().find(|one| one.call.time.0 > last_success)?.call.time.0;
    (stuck + slowest * 10 < first_fault.0).then_some(Nanos(stuck))
}
