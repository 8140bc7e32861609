//! The title of a finding: "Lost write after the leader n3 was partitioned".

use super::needs::{Class, Classifier, Need, strongest};
use crate::check::{Property, Violation, is_final};
use chaos_consensus::promises;
use chaos_node::{Nanos, NodeId};
use chaos_plan::faults::{
    disk, kill, links, partition, pause, power_cut, recreate, slow, slow_link, terminate, upgrade,
    vanish, wipe,
};
use chaos_plan::plan::{AllowedLoss, Plan};
use chaos_property::{Execution, FaultRecord, ScriptEnd, ScriptFailure, Timeline};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;

/// The maximum number of faults that a title names.
const NAMED: usize = 2;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Title {
    /// What went wrong, such as "Lost write".
    pub headline: String,
    /// The faults that preceded the failure, such as "after the leader n3 was partitioned".
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub trigger: String,
    /// The error and the site of a crash.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub detail: String,
}

impl fmt::Display for Title {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.headline)?;
        for (separator, part) in [(" ", &self.trigger), (": ", &self.detail)] {
            if !part.is_empty() {
                write!(f, "{separator}{part}")?;
            }
        }
        Ok(())
    }
}

/// Headlines by the name of a flaw. A flaw that is not listed uses its own name, with spaces for hyphens.
const HEADLINES: [(&str, &str); 22] = [
    ("never-confirmed", "Acknowledged work is never done"),
    ("confirmed-then-undone", "Confirmed work is lost"),
    ("id-reused", "An id is issued twice"),
    ("did-not-serve", "No recovery"),
    ("served-too-late", "Late recovery"),
    ("majority-did-not-serve", "A majority does not serve"),
    ("stopped-working", "An operation keeps failing"),
    ("stopped-responding", "A node no longer responds"),
    ("lost-concurrency", "Concurrent requests keep failing"),
    ("stays-stale", "A node no longer sees new writes"),
    ("delivered-twice", "Duplicate delivery"),
    ("message-forgotten", "A node forgets what it has promised"),
    ("lost-in-restart", "Log entries are lost"),
    ("deleted", "Log entries are deleted"),
    ("overtaken", "Reordered delivery"),
    ("missing-write", "A node lacks an acknowledged write"),
    ("lost-value", "An unacknowledged value is read, and then lost"),
    ("missing-value", "An unacknowledged value reaches only some nodes"),
    ("lost-message", "An unacknowledged message is read, and then lost"),
    ("missing-message", "An unacknowledged message reaches only some nodes"),
    ("value-never-written", "Read of a value that was never written"),
    ("stale-or-lost-value", "Stale read or lost write"),
];

/// The headline of a violation, with details from its run: the failed script step, the broken promise, or the system's own terms.
pub(super) fn headline_in_run(violation: &Violation, plan: &Plan, execution: &Execution) -> String {
    if violation.property == Property::SCRIPT && plan.scenario().is_some() {
        format!("Scenario failure `{}`", violation.flaw.replace("->-", " > "))
    } else if violation.property == Property::SCRIPT
        && let Some(ScriptEnd::Failed(ScriptFailure { step, line: line @ 1.., .. })) =
            &execution.script
        && let Some(step) = step.checked_sub(1).and_then(|index| plan.script().get(index))
    {
        format!("The step `{}` in line {line} fails", step.act.keyword())
    } else if violation.property == Property::PROMISES
        && let Some(mut headline) = promises::headline(execution)
    {
        plan.target.names().apply(&mut headline);
        headline
    } else if plan.oracle.allowed_loss == Some(AllowedLoss::Messages)
        && AllowedLoss::Messages.weakens(violation.property)
        && !is_final(violation)
    {
        "New messages or jobs no longer arrive".to_owned()
    } else if violation.property.is_general() {
        plan.target.vocabulary().apply(&headline(violation))
    } else {
        headline(violation)
    }
}

pub(super) fn headline(violation: &Violation) -> String {
    let (property, flaw) = (violation.property, violation.flaw.as_str());
    if flaw.is_empty() {
        return format!("`{property}` is violated");
    } else if property == Property::LEASE_EXCLUSIVE {
        return "Two nodes hold the lease of one resource".to_owned();
    } else if [Property::TESTS, Property::SUITE].contains(&property) {
        return format!("Test failure `{}`", flaw.replace("->-", " > "));
    } else if [Property::INVARIANTS, Property::ASSERTIONS, Property::SCRIPT].contains(&property) {
        return format!("`{flaw}` does not hold");
    }
    let known = HEADLINES.iter().find(|(it, _)| *it == flaw);
    let mut words = known.map_or_else(|| flaw.replace('-', " "), |(_, it)| (*it).to_owned());
    if let Some(first) = words.get_mut(..1) {
        first.make_ascii_uppercase();
    }
    words
}

/// How a title names a node: by its service in backticks, or else as `n1`, `n2`, ….
pub(super) fn node(plan: &Plan, node: NodeId) -> String {
    let name = plan.target.names().of(node);
    if name == node.to_string() { name } else { format!("`{name}`") }
}

/// The part of a title that names the faults. It describes a specific fault only if no other fault in `suspects` has
/// the same class. If a node crashed during an outage, outages that had ended by `time` are ignored.
pub(super) fn trigger(
    classifier: &Classifier<'_>,
    suspects: &[&FaultRecord],
    time: Option<Nanos>,
    timeline: &Timeline<'_>,
) -> String {
    let plan = classifier.plan;
    if plan.target.is_test() || (plan.has_written_steps() && suspects.is_empty()) {
        return String::new();
    }
    let mut by_need: BTreeMap<Need, Vec<&FaultRecord>> = BTreeMap::new();
    for fault in suspects {
        for need in strongest(&classifier.of(fault)) {
            by_need.entry(need).or_default().push(fault);
        }
    }
    let is_active = |fault: &&FaultRecord| fault.ended.is_none() || fault.ended > time;
    let mut phrases = Vec::new();
    for (need, mut faults) in by_need {
        if need.class == Class::Outage && faults.iter().any(is_active) {
            faults.retain(is_active);
        }
        let mut all: Vec<_> = faults.iter().map(|it| described(plan, it, timeline)).collect();
        all.dedup();
        let phrase = if all.len() == 1 { all.remove(0) } else { several(&need, &faults) };
        if !phrases.contains(&phrase) {
            phrases.push(phrase);
        }
    }
    match phrases.len() {
        0 => "without any fault".to_owned(),
        1..=NAMED => format!("after {}", phrases.join(", and after ")),
        _ => "after faults of several kinds".to_owned(),
    }
}

fn several(Need { class, service }: &Need, faults: &[&FaultRecord]) -> String {
    let is_pause =
        |fault: &&FaultRecord| [pause::KIND.name, slow::KIND.name].contains(&&*fault.kind);
    let faults = match class {
        Class::Restart => "restarts".to_owned(),
        Class::Network if faults.iter().all(is_pause) => "pauses".to_owned(),
        Class::Network if !faults.iter().any(is_pause) => "network faults".to_owned(),
        Class::Network => "network faults or pauses".to_owned(),
        Class::Outage => "outages".to_owned(),
        Class::Own(kind) => format!("`{kind}` faults"),
    };
    service.iter().fold(faults, |faults, service| format!("{faults} of `{service}`"))
}

fn described(plan: &Plan, fault: &FaultRecord, timeline: &Timeline<'_>) -> String {
    let verbs = [
        (kill::KIND, "killed"),
        (pause::KIND, "paused"),
        (partition::KIND, "partitioned"),
        (power_cut::KIND, "hit by a power cut"),
        (disk::KIND, "hit by a disk fault"),
        (terminate::KIND, "shut down"),
        (recreate::KIND, "recreated"),
        (upgrade::KIND, "upgraded"),
        (wipe::KIND, "wiped"),
        (vanish::KIND, "killed and removed from DNS"),
        (slow::KIND, "slowed down"),
    ];
    let mut verb = verbs.iter().find(|(kind, _)| kind.name == fault.kind).map(|(_, verb)| *verb);
    if fault.detail.is_rollback {
        verb = Some("rolled back");
    }
    let name = |victim: &NodeId| match timeline
        .leaders_before(fault.attempted)
        .any(|it| it == *victim)
    {
        true => format!("the {} {}", plan.target.vocabulary().apply("leader"), node(plan, *victim)),
        false => node(plan, *victim),
    };
    match (verb, &fault.victims[..]) {
        _ if [links::KIND.name, slow_link::KIND.name].contains(&&*fault.kind) => {
            "messages were delayed or lost".to_owned()
        }
        (None, _) | (_, []) => format!("the fault `{}`", fault.kind),
        (Some(verb), [one]) => format!("{} was {verb}", name(one)),
        _ if fault.kind == partition::KIND.name => "a partition".to_owned(),
        (Some(verb), [one, other]) => format!("{} and {} were {verb}", name(one), name(other)),
        (Some(verb), all) if all.len() == usize::from(plan.nodes) => {
            format!("all nodes were {verb}")
        }
        (Some(verb), all) => format!("{} nodes were {verb}", all.len()),
    }
}
