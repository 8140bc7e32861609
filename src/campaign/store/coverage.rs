//! What runs reached: how often each kind of fault hit a leader, and which marks (declared rare code paths) nodes passed.
//!
//! A kill that never hits a leader has not tested a change of leader. So each effective fault is counted by its kind and by the leader just
//! before, as far as nodes report their roles.

use crate::record::{Coverage, Marks, Service, Services, VictimRoles};
use chaos::facts::Recorded;
use chaos::facts::notes::{ServiceKind, ServiceState};
use chaos::plan::{Plan, TargetPlan};
use chaos::targets::Targets;
use chaos_node::{Nanos, NodeId, Target};
use chaos_property::{Execution, FaultRecord, Timeline};
use std::collections::{BTreeMap, BTreeSet};

/// The marks that each of these targets declares. A mark names a place in a protocol that runs should reach.
pub fn marks(plans: &[&TargetPlan], targets: &Targets) -> BTreeMap<String, Marks> {
    let of = |plan: &&TargetPlan| {
        let marks = targets.find(&plan.name)?.hosted().map(Target::marks)?;
        let marks = marks.iter().map(|mark| (mark.name.to_owned(), mark.about.to_owned()));
        Some((plan.name.clone(), marks.collect::<Marks>()))
    };
    plans.iter().filter_map(of).filter(|(_, marks)| !marks.is_empty()).collect()
}

/// The declared marks (rare code paths) that a run reached. A node that is a process may print other names, which are ignored.
pub fn reached(execution: &Execution, known: Option<&Marks>) -> BTreeSet<String> {
    let is_known = |mark: &&String| known.is_some_and(|known| known.contains_key(*mark));
    execution.reached.iter().filter(is_known).cloned().collect()
}

/// Counts the effective faults of a run, by their kind and by whether they hit a leader.
pub fn coverage(execution: &Execution, timeline: &Timeline<'_>) -> Coverage {
    let mut coverage = Coverage::new();
    for fault in &execution.faults {
        if let Some(applied) = fault.applied.filter(|_| fault.effect.is_some()) {
            count(coverage.entry(fault.kind.clone()).or_default(), timeline, fault, applied);
        }
    }
    coverage
}

/// The services or roles of the user's own system, with the faults that took effect on each.
pub fn services(plan: &Plan, execution: &Recorded) -> Services {
    let Some(server) = plan.target.server().filter(|it| !it.roles.is_empty()) else {
        return Services::new();
    };
    let states = ServiceState::all(execution);
    let service = |name: &String| {
        let is_own = |node: &NodeId| server.role_of(*node).is_some_and(|role| role.name == *name);
        let kind =
            states.iter().filter(|(node, _)| is_own(node)).map(|(_, state)| state.kind()).max();
        let mut service =
            Service { is_job: kind == Some(ServiceKind::Job), kind, ..Service::default() };
        for fault in execution
            .faults
            .iter()
            .filter(|it| it.effect.is_some() && it.victims.iter().any(is_own))
        {
            *service.faults.entry(fault.kind.clone()).or_default() += 1;
        }
        (name.clone(), service)
    };
    server.roles.iter().map(|role| service(&role.name)).collect()
}

fn count(moments: &mut VictimRoles, timeline: &Timeline<'_>, fault: &FaultRecord, applied: Nanos) {
    let leaders: Vec<NodeId> = timeline.leaders_before(applied).collect();
    match () {
        () if timeline.roles.iter().all(|span| span.from >= applied) => moments.untold += 1,
        () if fault.victims.iter().any(|victim| leaders.contains(victim)) => moments.leader += 1,
        () if !leaders.is_empty() => moments.others += 1,
        () => moments.leaderless += 1,
    }
}

#[cfg(test)]
mod tests {
    use super::coverage;
    use crate::record::VictimRoles;
    use chaos_node::{Nanos, NodeId};
    use chaos_property::testing::Trace;
    use chaos_property::{Execution, FaultRecord, Phases, Timeline};

    fn fault(kind: &str, victim: u16, applied: Option<u64>) -> FaultRecord {
        FaultRecord {
            index: 0,
            kind: kind.to_owned(),
            what: String::new(),
            victims: vec![NodeId(victim)],
            sides: Vec::new(),
            cut: Vec::new(),
            attempted: Nanos::ZERO,
            applied: applied.map(Nanos::from_millis),
            ended: None,
            effect: applied.map(|_| "it stopped".to_owned()),
            ..FaultRecord::default()
        }
    }

    #[test]
    fn only_declared_marks_count() {
        let reached = ["vote-repeated", "printed by itself"].map(str::to_owned).into();
        let execution = Execution { reached, ..Execution::default() };
        let known = [("vote-repeated", "again"), ("quorum-lost", "alone")]
            .map(|(name, about)| (name.to_owned(), about.to_owned()));
        let counted = super::reached(&execution, Some(&known.into()));
        assert_eq!(counted, ["vote-repeated".to_owned()].into());
        assert!(super::reached(&execution, None).is_empty());
    }

    #[test]
    fn faults_are_counted_by_what_they_found() {
        let mut trace = Trace::new();
        // At 1, 2 and 3 ms.
        trace.follows(2, 1).leads(1, 1).follows(3, 1);
        let faults = vec![
            fault("kill", 1, Some(6)),
            fault("kill", 2, Some(7)),
            fault("pause", 2, Some(5)),
            fault("pause", 1, Some(1)),
            fault("pause", 1, Some(2)),
            fault("pause", 1, None),
            FaultRecord { effect: None, ..fault("kill", 3, Some(8)) },
        ];
        let phases = Phases { end: Nanos::from_millis(10), ..Phases::default() };
        let execution = Execution { faults, phases, ..trace.execution(3) };
        let coverage = coverage(&execution, &Timeline::of(&execution));
        let expected = VictimRoles { leader: 1, leaderless: 1, ..VictimRoles::default() };
        assert_eq!(coverage["kill"], expected, "a leader that was killed leads no more");
        let expected =
            VictimRoles { others: 1, leaderless: 1, untold: 1, ..VictimRoles::default() };
        assert_eq!(coverage["pause"], expected);
    }
}
