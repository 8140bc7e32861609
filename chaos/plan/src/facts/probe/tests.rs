use super::{Outcome, Probe, Sample, Samples, lost};
use chaos_node::NodeId;
use serde::Deserialize;

/// A sample for each character: `+` works, `-` fails, and `s` is skipped. A space begins the next node.
fn samples(probe: &Probe, results: &str) -> Vec<Sample> {
    let mut all = Vec::new();
    for (node, results) in (1..).map(NodeId).zip(results.split(' ')) {
        for result in results.chars() {
            let outcome = match result {
                '+' => Outcome::Works,
                's' => Outcome::Skipped,
                _ => Outcome::Fails(String::new()),
            };
            all.push(Sample { probe: probe.clone(), node, outcome });
        }
    }
    all
}

fn blamed(probe: &Probe, before: &str, after: &str) -> Vec<u16> {
    lost(&samples(probe, before), &samples(probe, after)).iter().map(|it| it.node.0).collect()
}

#[test]
fn another_node_may_take_over_but_one_must() {
    for probe in [
        Probe::Succeeds("put".into()),
        Probe::Port(80),
        Probe::Process("vacuum".into()),
        Probe::Traffic,
    ] {
        assert!(blamed(&probe, "+ - -", "- - +").is_empty());
        assert_eq!(blamed(&probe, "- + -", "- - -"), [2]);
        assert_eq!(blamed(&probe, "++ ++", "++ +-"), [2]);
    }
    assert_eq!(blamed(&Probe::HealthCheck, "+ +", "- +"), [1]);
}

#[test]
fn a_script_may_go_on_to_its_next_program() {
    let (first, next) = (Probe::Process("migrate".into()), Probe::Process("serve".into()));
    let after = [samples(&first, "-"), samples(&next, "+")].concat();
    assert!(lost(&samples(&first, "+"), &after).is_empty());
}

#[test]
fn a_test_must_pass_unless_it_failed_before() {
    for (before, after, is_lost) in [
        ("+", "-", true),
        ("", "-", true),
        ("+", "s", true),
        ("-", "-", false),
        ("", "s", false),
        ("+", "+", false),
    ] {
        assert_eq!(
            blamed(&Probe::Test("a".into()), before, after) == [1],
            is_lost,
            "{before} {after}"
        );
    }
}

#[test]
fn an_excluded_test_explains_a_failed_suite_only_if_the_others_ran() {
    let (good, bad) =
        (samples(&Probe::Test("a".into()), "+"), samples(&Probe::Test("b".into()), "-"));
    let whole = [good, bad, samples(&Probe::Suite, "-")].concat();
    assert!(lost(&whole, &whole).is_empty());
    assert_eq!(lost(&whole, &whole[1..])[0].probe, Probe::Suite);
}

/// `docs/internals/TESTING.md` says how a run with a wrong verdict becomes a line of that file.
#[test]
fn recorded_samples_get_their_verdicts() {
    #[derive(Deserialize)]
    struct Fixture {
        about: String,
        lost: Vec<Probe>,
        samples: Samples,
    }
    for line in include_str!("recorded.jsonl").lines() {
        let Fixture { about, lost, samples } = serde_json::from_str(line).unwrap();
        assert_eq!(
            Vec::from_iter(samples.lost().iter().map(|it| it.probe.clone())),
            lost,
            "{about}"
        );
    }
}

#[test]
fn hiding_a_secret_hides_no_loss() {
    let (stage, secret) = (super::Stage::Operations, "operations".to_owned());
    let after = vec![Sample::new(Probe::Responds, NodeId(1), Err(secret.clone()))];
    let mut execution = Samples::execution(stage, samples(&Probe::Responds, "+"), after, &[]);
    crate::facts::hide_secrets(&mut execution, &crate::testing::plan(), &[secret]);
    assert_eq!(Samples::of(&execution, stage).unwrap().1.lost()[0].reason(), "***");
}
