//! What a workload rules out, and by which key.

use super::faults::listable;
use crate::faults::upgrade;
use crate::plan::Property;
use crate::search::situation::{Data, Load};
use crate::workload::Workload;
use crate::world::WorldKind;
use chaos_node::Nanos;

fn first(causes: &[(bool, &'static str)]) -> Option<&'static str> {
    causes.iter().find(|(holds, _)| *holds).map(|(_, cause)| *cause)
}

/// Why a workload has no list at all.
pub(super) fn of_list(workload: &Workload, world: WorldKind) -> Option<&'static str> {
    let writes =
        workload.operations.iter().any(|(operation, weight)| *weight > 0 && !operation.reads);
    first(&[
        (!workload.sampling.has_list(), "the release that began this campaign"),
        (!workload.is_external, "a protocol that chaos hosts"),
        (!workload.script.is_empty(), "`steps`"),
        (!workload.variants.is_empty(), "`variants`"),
        (workload.faults.is_empty(), "`faults: []`"),
        (!workload.swarm, "`swarm: false`"),
        (!workload.has_default_duration, "`duration`"),
        (workload.calm > Nanos::ZERO, "`calm`"),
        (workload.checks_rates(), "checking `stability` or `efficiency`"),
        (workload.faults.iter().any(|source| source.kind == upgrade::KIND.name), "`upgrade`"),
        (workload.target.server.as_ref().is_some_and(|server| server.tests.is_some()), "`tests`"),
        (workload.target.is_clientless() || !writes, "the lack of a `client` that writes"),
        (listable(workload).is_empty(), "the kind or the `every`, `lasts` or `when` of each fault"),
        (world != WorldKind::Exact, "running without `--exact`"),
    ])
}

/// `availability` promises responses in time only under the load that the workload describes.
fn promises_latency(workload: &Workload) -> (bool, &'static str) {
    (workload.checks.contains(&Property::AVAILABILITY), "checking `availability`")
}

pub(super) fn of_load(workload: &Workload, load: Load) -> Option<&'static str> {
    if load == Load::Usual {
        return None;
    }
    first(&[
        (!workload.has_default_rate, "`rate`"),
        (load == Load::Saturated && !workload.has_default_clients, "`clients`"),
        promises_latency(workload),
    ])
}

pub(super) fn of_data(workload: &Workload, data: Data) -> Option<&'static str> {
    // The user's own rules may depend on what is stored.
    let invariants =
        (workload.invariants.iter().any(|invariant| invariant.check.is_some()), "`invariants`");
    match data {
        Data::Tiny => None,
        Data::Long => first(&[
            (workload.padded_write().is_none(), "the kind of operations"),
            (workload.max_value_size.is_some(), "`max_value_size`"),
            invariants,
            promises_latency(workload),
        ]),
        Data::Much => first(&[
            (!workload.has_default_rate, "`rate`"),
            (!workload.has_default_keys, "`keys`"),
            (workload.hot_keys.is_some(), "`hot_keys`"),
            (!workload.refusals.is_empty(), "`refusals`"),
            invariants,
            (workload.cold_write().is_none(), "the kind of operations"),
            promises_latency(workload),
        ]),
    }
}

/// A sentence for each cause.
pub(in crate::search) fn describe(workload: &Workload, world: WorldKind) -> Vec<String> {
    if let Some(cause) = of_list(workload, world) {
        return vec![format!("{cause} rules out the list of situations")];
    }
    let has_timing = workload
        .faults
        .iter()
        .any(|source| source.waits() || !source.has_default_length || !source.has_default_interval);
    let limits = [
        (has_timing.then_some("`every`, `lasts` or `when`"), "other timings of its fault"),
        (of_load(workload, Load::Light), "lighter loads"),
        (of_load(workload, Load::Saturated), "saturation"),
        (of_data(workload, Data::Much), "thousands of writes"),
        (of_data(workload, Data::Long), "other sizes of values"),
    ];
    let limits: Vec<_> =
        limits.into_iter().filter_map(|(cause, what)| Some((cause?, what))).collect();
    let sentence = |same: &[(&str, &str)]| {
        let excluded: Vec<_> = same.iter().map(|(_, what)| *what).collect();
        format!("{} rules out {}", same[0].0, excluded.join(" and "))
    };
    limits.chunk_by(|one, other| one.0 == other.0).map(sentence).collect()
}
