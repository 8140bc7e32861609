//! The log gets no hole that stays. An instance without a value stops all replicas, because they apply
//! commands in order, however many are chosen after it.

use chaos_node::{Nanos, Observation, Value};
use chaos_property::{Definition, Execution, Fact, Traced, Verdict};
use std::collections::BTreeMap;

/// The properties of this system.
pub const PROPERTIES: &[&Definition] = &[&NO_HOLE];

static NO_HOLE: Definition = Definition {
    name: "no-hole",
    about: "every instance before a chosen one gets a value",
    demands: "Once all faults are over, every log slot before a chosen slot must get a value, because a \
        hole blocks all later commands.",
    source: "Paxos Made Simple §3",
    timed: true,
    check: |run| check(run.execution, run.terms.settle + run.terms.recovery),
};

fn check(execution: &Execution, allowed: Nanos) -> Verdict {
    let phases = execution.phases;
    let Some(healed) = phases.healed else {
        return Verdict::Unknown("the faults never ended".to_owned());
    };
    if !execution.trace.iter().any(|it| matches!(it.observation, Observation::Chosen { .. })) {
        return Verdict::Unknown("no node learned a chosen value".to_owned());
    }
    let deadline = healed + allowed;
    if phases.recovered.is_some() {
        // A read at the end of the log was applied, so there was no hole in front of it.
        return Verdict::Valid;
    }
    if phases.end < deadline {
        return Verdict::Unknown("the run ended before the time to recover was over".to_owned());
    }
    let mut chosen: BTreeMap<i64, (&Traced, &Value)> = BTreeMap::new();
    for traced in execution.trace.iter().filter(|traced| traced.time <= deadline) {
        if let Observation::Chosen { decree: Value::Int(instance), value } = &traced.observation {
            chosen.entry(*instance).or_insert((traced, value));
        }
    }
    let hole = (1..).find(|instance| !chosen.contains_key(instance)).unwrap_or(i64::MAX);
    let after = chosen.split_off(&hole);
    let Some((next, (learned, value))) = after.first_key_value() else { return Verdict::Valid };
    let commands = match after.len() {
        1 => "the command that was chosen after it".to_owned(),
        many => format!("the {many} commands that were chosen after it"),
    };
    let summary = format!("instance {hole} never got a value, so no node applied {commands}");
    let facts = vec![
        learned.fact(format!("learned that `{}` was chosen for instance {next}", value.plain())),
        Fact::at(deadline, format!("instance {hole} still had no value")),
    ];
    Verdict::refuted("hole", summary, facts)
}

#[cfg(test)]
mod tests {
    use super::check;
    use chaos_node::{Nanos, Observation, Value};
    use chaos_property::testing::{Trace, invalid, is_unknown, is_valid};
    use chaos_property::{Execution, Verdict};

    /// The time to serve again.
    const ALLOWED: Nanos = Nanos::from_millis(50);

    /// Nodes learn the commands of these instances. The faults are over at once.
    fn execution(instances: &[i64], recovered: Option<u64>, end: u64) -> Execution {
        let mut trace = Trace::new();
        for instance in instances {
            let (decree, value) = (Value::Int(*instance), "put x 7".into());
            trace.reports(2, Observation::Chosen { decree, value });
        }
        let mut execution = trace.execution(3);
        execution.phases.healed = Some(Nanos::ZERO);
        execution.phases.recovered = recovered.map(Nanos::from_millis);
        execution.phases.end = Nanos::from_millis(end);
        execution
    }

    fn judged(instances: &[i64], recovered: Option<u64>, end: u64) -> Verdict {
        check(&execution(instances, recovered, end), ALLOWED)
    }

    #[test]
    fn a_hole_that_stays_is_found() {
        let wanted = "instance 3 never got a value, so no node applied the 2 commands that were chosen \
             after it";
        assert_eq!(invalid(judged(&[1, 2, 5, 4], None, 60)).summary, wanted);
    }

    #[test]
    fn a_whole_log_and_a_hole_that_was_filled_are_fine() {
        is_valid(&judged(&[2, 1, 3], None, 60));
        is_valid(&judged(&[1, 3], Some(40), 60));
    }

    #[test]
    fn a_run_that_ended_early_decides_nothing() {
        let reason = "the run ended before the time to recover was over";
        is_unknown(&judged(&[1, 3], None, 40), reason);
        is_unknown(&check(&Execution::default(), Nanos(1)), "the faults never ended");
    }
}
