//! Reads the steps that a scenario requests during its run. They are validated like the `steps` of a file.

use super::file::StepFile;
use super::reader::{Earlier, read_after};
use super::{ClientApi, Numbers, Part, Unrolled};
use chaos_node::{Nanos, Operation, Profile, Rng, Values};
use chaos_notation::{Diagnostic, Document, Spanned, Tree};
use chaos_plan::faults;
use chaos_plan::names::Names;
use chaos_plan::plan::Plan;
use chaos_plan::plan::script::{SCENARIO_SUBMITTED, ScenarioTerms, ScriptStep};
use std::collections::BTreeMap;

impl Part {
    pub(crate) fn scenario(line: u64, faults: &faults::Reader<'_>, api: ClientApi) -> Part {
        let terms = ScenarioTerms {
            operations: BTreeMap::new(),
            has_clients: api.has_clients,
            reports_leaders: faults.leaders,
            pace: faults.pace,
        };
        Part::Scenario { line, operations: api.operations, terms }
    }
}

pub struct StepReader {
    terms: ScenarioTerms,
    api: ClientApi,
    nodes: u16,
    names: Names,
    duration: Nanos,
    earlier: Earlier,
    unrolled: Unrolled,
    rng: Rng,
}

impl StepReader {
    /// None unless the plan has a scenario. `profile` is the client API of its target.
    pub fn new(plan: &Plan, profile: &Profile) -> Option<StepReader> {
        let terms = plan.scenario()?.clone();
        let is_offered = |f: &str| terms.operations.contains_key(f);
        let keys = plan.own_keys().len().max(1) as u16;
        let api = ClientApi {
            operations: profile.operations.iter().filter(|known| is_offered(known.f)).collect(),
            write: profile.write.filter(|write| is_offered(write)),
            most_keys: keys,
            serving: plan.serving(),
            has_clients: terms.has_clients,
        };
        let values = Values::new(plan.nodes, keys).above(Numbers::OF_SCENARIO.highest_stated);
        Some(StepReader {
            terms,
            api,
            nodes: plan.nodes,
            names: plan.target.aliases(),
            duration: plan.schedule.duration,
            earlier: Earlier::default(),
            unrolled: Unrolled::new(values, plan.target.server().is_some()),
            rng: Rng::stream(plan.id.seed, "steps"),
        })
    }

    /// Reads one step in JSON or YAML. It yields several if it is a `repeat`. Their `line` is the `number` of the request.
    ///
    /// # Errors
    /// If the step is malformed. It then has no effect on later steps.
    pub fn read(&mut self, text: &str, number: u64) -> Result<Vec<ScriptStep>, Diagnostic> {
        let document = Document { name: "step", text };
        let step = Tree::parse(text).and_then(|tree| tree.read::<Spanned<StepFile>>());
        let step = step.map_err(|misfit| document.misfit(misfit))?;
        let (ScenarioTerms { reports_leaders: leaders, pace, .. }, place) =
            (&self.terms, step.place);
        let faults = faults::Reader {
            document,
            nodes: self.nodes,
            names: &self.names,
            duration: self.duration,
            leaders: *leaders,
            pace: *pace,
            place,
        };
        let written = Spanned { value: vec![step], place };
        let (parts, earlier) =
            read_after(self.earlier.clone(), faults, written, &self.api, SCENARIO_SUBMITTED)?;
        self.earlier = earlier;
        let sends_once = |operation: &Operation| self.terms.operations[operation.f];
        self.unrolled.all(&parts, &sends_once, &mut self.rng);
        Ok(self.unrolled.steps.drain(..).map(|step| ScriptStep { line: number, ..step }).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::StepReader;
    use crate::{draw, load, test_targets};
    use chaos_plan::plan::script::Act;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    fn reader() -> StepReader {
        let workload =
            load("w", "target: raft\nnodes: 3\nscenario: ./test", &test_targets()).unwrap();
        StepReader::new(&draw::plan(&workload, 1), &workload.profile).unwrap()
    }

    #[test]
    fn a_step_can_use_the_names_of_earlier_steps_unless_those_were_malformed() {
        let mut reader = reader();
        let error = |reader: &mut StepReader, text| reader.read(text, 1).unwrap_err().message;
        let half = r#"{"repeat": {"times": 1, "steps": [{"cut": {"nodes": ["n1"], "as": "old"}}, {"kill": {"nodes": ["n9"]}}]}}"#;
        assert!(error(&mut reader, half).contains("n9"));
        assert!(error(&mut reader, r#"{"end": "old"}"#).contains("no earlier step"));
        reader.read(r#"{"cut": {"nodes": ["n1"], "as": "old"}}"#, 2).unwrap();
        let steps = reader.read(r#"{"end": "old"}"#, 3).unwrap();
        assert_eq!((steps[0].line, &steps[0].act), (3, &Act::End { name: "old".to_owned() }));
        assert!(
            error(&mut reader, r#"{"send": {"op": "get", "key": "k4"}}"#).contains("raise `keys`")
        );
    }

    #[test]
    fn each_write_without_a_value_gets_a_new_one() {
        let mut reader = reader();
        let mut value = || {
            reader.read(r#"{"send": {"op": "put"}}"#, 1).unwrap()[0].act.operations()[0]
                .op
                .value
                .clone()
        };
        assert_ne!(value(), value());
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), cases: 200, failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn a_damaged_step_is_read_or_refused_with_a_message(at in 0..90_usize, text in "\\PC{0,3}", removed in 0..4_usize) {
            let step = r#"{"repeat": {"times": 2, "steps": [{"send": {"op": "get", "to": "n1", "expect": null}}, "heal"]}}"#;
            let damaged = format!("{}{text}{}", &step[..at], &step[at + removed..]);
            match reader().read(&damaged, 1) {
                Ok(steps) => prop_assert!(!steps.is_empty()),
                Err(error) => prop_assert!(!error.message.is_empty()),
            }
        }
    }
}
