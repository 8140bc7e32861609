//! Findings: failures grouped by their cause.
//!
//! An [`Id`] has two parts. The **symptom** is what went wrong: a property with its anomaly or crash site. The **needs**
//! are the classes of faults, with their services, without which it does not go wrong. One execution gives only the
//! symptom and the **suspects**, which are all faults before it. [`Examiner`] executes the plan with fewer faults to
//! find out which suspects are needed, and [`neighbour`] varies a plan to verify a fix.

mod anomaly;
mod examiner;
mod id;
mod needs;
#[cfg(test)]
mod tests;
mod title;
mod verification;
mod violations;

pub use examiner::{Case, Examiner};
pub use id::Id;
pub(crate) use needs::avoid;
pub use title::Title;
pub use verification::{Rate, Verification, neighbour};

use crate::check::{Outcome, Property, Violation, ViolationKind};
use crate::facts::Recorded;
use crate::plan::Plan;
use chaos_node::NodeId;
use chaos_property::Timeline;
use needs::Classifier;
use serde::{Deserialize, Serialize};
use violations::Symptom;

/// One thing that went wrong in a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    /// Its needs are only suspects, until they are examined.
    pub id: Id,
    pub kind: ViolationKind,
    pub title: Title,
    /// That of its violation.
    pub summary: String,
    /// The node, if it is a crash.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub crashed: Option<NodeId>,
    /// The symptom of an earlier failure of the run that explains this one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub follows: Option<String>,
    /// Whether it was shown to be a finding that the workload accepts.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_accepted: bool,
}

impl Failure {
    /// For a run of an older release, which stored only its violations.
    pub fn without_execution(violation: &Violation) -> Failure {
        Failure::new(&Symptom::plain(violation.clone()))
    }

    fn new(symptom: &Symptom) -> Failure {
        Failure {
            id: symptom.id.clone(),
            kind: symptom.violation.kind(),
            title: symptom.title.clone(),
            summary: symptom.violation.summary.clone(),
            crashed: symptom.crashed,
            follows: None,
            is_accepted: false,
        }
    }

    pub fn property(&self) -> Option<Property> {
        self.kind.property()
    }

    /// What to look for in other executions.
    pub fn signature(&self) -> Signature {
        Signature { id: self.id.clone(), needs_proof: false }
    }
}

/// Recognizes a symptom in another execution.
#[derive(Clone, Debug)]
pub struct Signature {
    pub id: Id,
    /// Whether an ambiguous failure does not count, because the system is known to have several anomalies.
    pub needs_proof: bool,
}

impl Signature {
    /// For a failure that was saved without an id: any violation of its property.
    pub fn any(property: Property) -> Signature {
        Signature { id: Id::new(property, &[]), needs_proof: false }
    }

    pub fn matches(&self, failure: &Failure) -> bool {
        [failure.id.symptom(), failure.id.property()].contains(&self.id.symptom())
            || self.id.may_be(&failure.id)
            || (failure.id.may_be(&self.id) && !self.needs_proof)
    }

    /// Its violation in an execution.
    pub fn violation(
        &self,
        plan: &Plan,
        execution: &Recorded,
        outcomes: &[Outcome],
    ) -> Option<Violation> {
        let mut all = violations::symptoms(plan, execution, outcomes).into_iter();
        all.find(|it| self.matches(&Failure::new(it))).map(|it| it.violation)
    }
}

/// All failures of a run, in order of time. What follows from a symptom that `is_accepted` stands by itself, so that
/// it cannot hide there. Only a crash always explains that its node is down.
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
        let suspects = classifier.suspects(execution, symptom.violation.time);
        let mut failure = Failure::new(symptom);
        failure.id.needs = suspects.iter().flat_map(|fault| classifier.of(fault)).collect();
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
    all
}
