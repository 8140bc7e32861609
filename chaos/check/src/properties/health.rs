//! Health: once all faults are over, every container becomes healthy again.
//!
//! The backend samples their processes, ports, traffic and health checks, and [`chaos_plan::facts::probe`] compares those.

use chaos_consensus::evidence::At;
use chaos_plan::facts::probe::{Samples, Stage};
use chaos_plan::facts::{RecordedRun, stored};
use chaos_property::{Definition, Fact, Verdict};

/// The topic of a note about a healthy node.
pub const HEALTHY: &str = "healthy";
/// The topic of a note that says why a node is not healthy.
pub const UNHEALTHY: &str = "unhealthy";
/// The topic of a note about an exit that is no crash.
pub const EXITED: &str = "exit";

pub(crate) static PROPERTY: Definition = Definition {
    name: "health",
    about: "every container is healthy again once faults are over",
    demands: "After the last fault, and within `recovery` if that is set, every container except one-off jobs must pass its health check. \
        It must also run its processes, listen on its ports and send traffic, as it did before the faults.",
    source: "",
    timed: true,
    check: |run| stored::with_facts(run, check),
};

pub(crate) fn check(run: &RecordedRun<'_>) -> Verdict {
    let Some(healed) = run.execution.phases.healed else {
        return Verdict::Unknown("the faults never ended".to_owned());
    };
    let unchecked = || Verdict::Unknown("the health of some nodes was not checked".to_owned());
    let Some((traced, samples)) = Samples::of(run.execution, Stage::Services) else {
        return unchecked();
    };
    let mut unhealthy = samples.lost();
    if unhealthy.is_empty() {
        return Verdict::Valid;
    }
    unhealthy.retain(|sample| !samples.unfinished.contains(&sample.node));
    unhealthy.dedup_by_key(|sample| sample.node);
    let Some(first) = unhealthy.first() else { return unchecked() };
    let reason = first.reason();
    let waited = At(traced.time.saturating_sub(healed));
    let summary = format!("{} was not healthy {waited} after the last fault: {reason}", first.node);
    let mut facts = vec![Fact::at(healed, "all faults were over".to_owned())];
    facts.extend(unhealthy.iter().map(|it| Fact::of(it.node, traced.time, it.reason().to_owned())));
    Verdict::refuted("unhealthy", summary, facts)
}

#[cfg(test)]
mod tests {
    use super::PROPERTY;
    use crate::testing::{invalid, is_unknown, is_valid, judge, plan};
    use chaos_node::{Nanos, NodeId};
    use chaos_plan::facts::Recorded;
    use chaos_plan::facts::probe::{Probe, Sample, Samples, Stage};
    use chaos_property::{Execution, OVERLOADED};

    fn ended(check: Result<(), String>, unfinished: &[NodeId]) -> Recorded {
        let sample = |result| vec![Sample::new(Probe::HealthCheck, NodeId(2), result)];
        Samples::execution(Stage::Services, sample(Ok(())), sample(check), unfinished)
    }

    #[test]
    fn every_node_must_be_healthy_after_the_faults() {
        let check = |execution: Recorded| judge(&PROPERTY, &plan(), &execution);
        is_valid(&check(ended(Ok(()), &[])));
        let early = ended(Err(String::new()), &[NodeId(2)]);
        is_unknown(&check(early), "the health of some nodes was not checked");
        let sick = ended(Err("its check failed".to_owned()), &[]);
        let summary = invalid(check(sick.clone())).summary;
        assert!(summary.starts_with("n2 was not healthy"), "{summary}");
        assert!(summary.ends_with("its check failed"), "{summary}");
        let execution = Execution { lag: Nanos::from_secs(9), ..sick.execution };
        let late = check(Recorded { execution, ..sick });
        is_unknown(&late, OVERLOADED);
    }
}
