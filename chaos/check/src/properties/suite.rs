//! What passed of the project's own suite before the faults passes again after them.

use chaos_consensus::evidence::described;
use chaos_plan::facts::notes::{SuiteResult, flaw};
use chaos_plan::facts::probe::{Samples, Stage};
use chaos_plan::facts::{RecordedRun, stored};
use chaos_plan::faults::was_injected;
use chaos_property::{Definition, Evidence, Verdict};

pub(crate) static PROPERTY: Definition = Definition {
    name: "suite",
    about: "the project's tests pass again once faults are over",
    demands: "Each test of your suite that passes twice before the faults must pass again once the cluster has recovered. \
        During the faults it may fail.",
    source: "",
    timed: true,
    check: |run| stored::with_facts(run, check),
};

pub(crate) fn check(run: &RecordedRun<'_>) -> Verdict {
    let Some((traced, samples)) = Samples::of(run.execution, Stage::Suite) else {
        return Verdict::Unknown("the suite did not run after the faults".to_owned());
    };
    let Some(&loss) = samples.lost().first() else {
        return Verdict::Valid;
    };
    let (name, message) = (loss.test().unwrap_or("the suite"), loss.reason().to_owned());
    let output = SuiteResult::of(run.execution)
        .and_then(|(_, it)| it.failure)
        .map_or_default(|it| it.output);
    let injected: Vec<_> = run.execution.faults.iter().filter(|it| was_injected(it)).collect();
    let when = match injected[..] {
        [] => "later, without any fault".to_owned(),
        [fault] => format!("after {}", described(fault)),
        _ => format!("after {} faults", injected.len()),
    };
    let why = if message.is_empty() { message } else { format!(": {message}") };
    Verdict::Invalid(Box::new(Evidence {
        flaw: flaw(name),
        summary: format!("{name} passes before the faults, and fails {when}{why}"),
        time: Some(traced.time),
        facts: vec![traced.fact(format!("{name} still failed{why}"))],
        story: output.lines().map(str::to_owned).collect(),
        ..Evidence::default()
    }))
}

#[cfg(test)]
mod tests {
    use super::PROPERTY;
    use crate::testing::{invalid, is_unknown, is_valid, judge, plan};
    use chaos_node::NodeId;
    use chaos_plan::facts::notes::execution;
    use chaos_plan::facts::probe::{Probe, Sample, Samples, Stage};

    #[test]
    fn the_suite_must_have_passed_again() {
        let sample =
            |result| vec![Sample::new(Probe::Test("test_a".to_owned()), NodeId(1), result)];
        let check = |result| {
            judge(
                &PROPERTY,
                &plan(),
                &Samples::execution(Stage::Suite, sample(Ok(())), sample(result), &[]),
            )
        };
        is_valid(&check(Ok(())));
        let violation = invalid(check(Err("500".to_owned())));
        assert_eq!(
            violation.summary,
            "test_a passes before the faults, and fails later, without any fault: 500"
        );
        let never = judge(&PROPERTY, &plan(), &execution(&[]));
        is_unknown(&never, "the suite did not run after the faults");
    }
}
