//! The key `variants`: settings that only make sense together, such as fast clients with short timeouts.
//!
//! A variant is loaded as a workload of its own, so that it gets the same validation and error messages.

use super::Workload;
use super::draw::weighted;
use super::file::{File, TimeoutsFile};
use crate::OmittedKeys;
use chaos_check::check::PropertySchema;
use chaos_node::{Rng, Value};
use chaos_notation::units::{OneOf, Rate, Time};
use chaos_notation::{Diagnostic, Document, Spanned};
use chaos_plan::faults::{FaultFile, Source};
use chaos_plan::plan::Property;
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::BTreeMap;

/// Settings that replace those of the workload in some of its runs.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "Variant")]
pub(super) struct VariantFile {
    /// A variant of weight 2 is sampled twice as often as one of weight 1, which is the default.
    #[schemars(with = "Option<u16>")]
    weight: Option<Spanned<u16>>,
    /// Options of the target, in addition to those of the workload.
    #[serde(default)]
    #[schemars(with = "BTreeMap<String, serde_json::Value>")]
    options: BTreeMap<String, Spanned<Value>>,
    /// Replaces the workload's `nodes`.
    #[schemars(with = "Option<OneOf<u16>>")]
    nodes: Option<Spanned<OneOf<String>>>,
    /// Replaces the workload's `clients`.
    #[schemars(with = "Option<OneOf<u16>>")]
    clients: Option<Spanned<OneOf<String>>>,
    /// Replaces the workload's `rate`.
    #[schemars(with = "Option<OneOf<Rate>>")]
    rate: Option<Spanned<OneOf<String>>>,
    /// Replaces the workload's `keys`.
    #[schemars(with = "Option<OneOf<u16>>")]
    keys: Option<Spanned<OneOf<String>>>,
    /// Replaces the workload's `duration`.
    duration: Option<Spanned<Time>>,
    /// Replaces the workload's `operations`.
    pub(super) operations: Option<Spanned<OneOf<BTreeMap<String, u32>>>>,
    /// Replaces the workload's `timeouts`.
    timeouts: Option<TimeoutsFile>,
    /// Replaces the workload's `faults`.
    faults: Option<Vec<Spanned<FaultFile>>>,
    /// Replaces the workload's `tour`.
    #[schemars(with = "Option<bool>")]
    tour: Option<Spanned<bool>>,
    /// Properties that do not apply to this variant.
    #[serde(default)]
    #[schemars(with = "Vec<PropertySchema>")]
    skip_checks: Vec<Property>,
}

/// One of the `variants` of a workload.
#[derive(Clone, Debug)]
pub struct Variant {
    weight: u32,
    skip_checks: Vec<Property>,
    workload: Workload,
}

impl Variant {
    pub(super) fn faults(&self) -> &[Source] {
        &self.workload.faults
    }

    pub(super) fn sizes(&self) -> Vec<u16> {
        self.workload.sizes()
    }
}

impl VariantFile {
    /// Overrides the keys of `file` with those of this variant, and passes the result to `load`.
    pub(super) fn load(
        self,
        document: Document<'_>,
        mut file: File,
        load: impl FnOnce(File) -> Result<Workload, Diagnostic>,
    ) -> Result<Variant, Diagnostic> {
        if let Some(weight) = self.weight.as_ref().filter(|weight| weight.value == 0) {
            let message = "expected a `weight` above 0: remove the variant instead".to_owned();
            return Err(document.mistake(weight.place, message));
        }
        if let Some(target) = file.target.as_mut().filter(|_| !self.options.is_empty()) {
            target.value.add_options(self.options, target.place);
        }
        file.nodes = self.nodes.or(file.nodes);
        file.keys = self.keys.or(file.keys);
        file.tour = self.tour.or(file.tour);
        file.clients = self.clients.or(file.clients);
        file.rate = self.rate.or(file.rate);
        file.duration = self.duration.or(file.duration);
        file.operations = self.operations.or(file.operations);
        file.timeouts = self.timeouts.unwrap_or(file.timeouts);
        file.faults = self.faults.or(file.faults);
        let workload = load(file)?;
        let weight = self.weight.map_or(1, |weight| weight.value.into());
        Ok(Variant { weight, skip_checks: self.skip_checks, workload })
    }
}

/// The workload with the settings of one sampled variant. Other fields stay, because callers edit them after loading.
pub(super) fn sample(workload: &Workload, rng: &mut Rng) -> Workload {
    let mut sampled = workload.clone();
    let variants: Vec<_> = workload.variants.iter().map(|it| (it, it.weight)).collect();
    if variants.is_empty() {
        return sampled;
    }
    let Variant { skip_checks, workload: own, .. } = weighted(&variants, rng);
    sampled.oracle.checks.retain(|check| !skip_checks.contains(check));
    // A variant with `tour` ends its runs with nodes cut off, so it does not check that all containers are healthy.
    sampled
        .oracle
        .checks
        .retain(|check| *check != Property::HEALTH || own.oracle.checks.contains(check));
    sampled.target.options.clone_from(&own.target.options);
    sampled.policy.timeouts = own.policy.timeouts;
    let OmittedKeys { clients, faults, .. } = sampled.is_default;
    Workload {
        choices: own.choices.clone(),
        variety: own.variety.clone(),
        duration: own.duration,
        is_default: OmittedKeys { clients, faults, ..own.is_default },
        faults: own.faults.clone(),
        script: own.script.clone(),
        tour: own.tour,
        ..sampled
    }
}

#[cfg(test)]
mod tests {
    use crate::{draw, load};
    use chaos_node::{Nanos, Value};
    use chaos_plan::plan::Plan;
    use std::collections::BTreeSet;

    const BASE: &str = "target: raft\nfaults: [kill: {}]\n";
    const VARIANTS: &str = "variants:
  - weight: 3
  - { options: { members: 3 }, duration: 1s, faults: [pause: {}], skip_checks: [availability] }";

    #[test]
    fn a_variant_has_its_own_nodes_keys_and_ending() {
        let text = "swarm: false\nvariants: [{}, { nodes: 3, keys: 1, tour: true }]";
        let workload = load("w.yaml", &format!("{BASE}{text}"), &crate::test_targets()).unwrap();
        assert_eq!(workload.sizes(), [3, 5]);
        let plans = (0..20).map(|seed| draw::plan(&workload, seed));
        let shapes = plans.map(|it| (it.nodes, it.load.final_reads.len(), it.tour().is_empty()));
        assert_eq!(shapes.collect::<BTreeSet<_>>(), [(3, 1, false), (5, 3, true)].into());
    }

    #[test]
    fn a_seed_gets_all_settings_of_one_variant() {
        let plain = load("w.yaml", BASE, &crate::test_targets()).unwrap();
        let varied = load("w.yaml", &format!("{BASE}{VARIANTS}"), &crate::test_targets()).unwrap();
        assert!(varied.fault_names().iter().eq(["kill", "pause"]));
        let plans = (0..200).map(|seed| draw::plan(&varied, seed));
        let changed: Vec<Plan> = plans.filter(|it| *it != draw::plan(&plain, it.id.seed)).collect();
        assert!((30..=70).contains(&changed.len()), "{}", changed.len());
        for plan in changed {
            assert_eq!(
                (plan.schedule.duration, &plan.target.options.0["members"]),
                (Nanos::from_secs(1), &Value::Int(3))
            );
            assert!(plan.faults().iter().all(|planned| planned.fault.kind() == "pause"));
            assert!(plan.oracle.checks.iter().all(|check| check.name() != "availability"));
            let saved = draw::plan(&plain, plan.id.seed);
            assert_eq!(draw::saved_plan(&varied, plan.id.seed, &saved.fingerprint()), Some(saved));
        }
    }
}
