//! Which tests a workload or a mode rules out. Each `of_*` function names the setting that rules out one kind of test.

use super::listed::ListedFault;
use super::situation::{Data, Load};
use crate::client::padding;
use crate::faults;
use crate::notation::units::ValueSize;
use crate::plan::Property;
use crate::workload::Workload;
use crate::world::WorldKind;
use chaos_node::Nanos;
use std::collections::BTreeSet;

/// Whether a setting that rules out a test is present, and its name for messages.
type Cause = (bool, &'static str);

fn first(causes: &[Cause]) -> Option<&'static str> {
    causes.iter().find(|(holds, _)| *holds).map(|(_, cause)| *cause)
}

fn has_suite(workload: &Workload) -> Cause {
    (workload.target.server().is_some_and(|server| server.tests.is_some()), "`tests`")
}

fn checks_rates(workload: &Workload) -> Cause {
    (workload.checks_rates(), "checking `stability` or `efficiency`")
}

/// `availability` promises responses in time only under the load that the workload describes.
fn promises_latency(workload: &Workload) -> Cause {
    (workload.oracle.checks.contains(&Property::AVAILABILITY), "checking `availability`")
}

fn is_inexact(world: WorldKind) -> Cause {
    (world != WorldKind::Exact, "running without `--exact`")
}

/// The setting, if any, that rules out generated scripts, whose faults wait for the system to react.
pub(super) fn of_scripts(workload: &Workload) -> Option<&'static str> {
    first(&[
        (!workload.is_default.duration, "`duration`"),
        (workload.calm > Nanos::ZERO, "`calm`"),
        checks_rates(workload),
        has_suite(workload),
    ])
}

/// The setting, if any, that rules out scripts which check the cluster's health between two faults.
pub(super) fn of_episodes(workload: &Workload) -> Option<&'static str> {
    let writes = workload.operations.iter().any(|(known, weight)| *weight > 0 && !known.reads);
    let only_reads = workload.target.is_clientless() || !writes;
    of_scripts(workload).or(first(&[(only_reads, "the lack of a `client` that writes")]))
}

/// The setting, if any, that rules out outages of minutes. A test template would run its commands all that time.
pub(super) fn of_minutes(workload: &Workload, world: WorldKind) -> Option<&'static str> {
    first(&[
        (!workload.is_default.duration, "`duration`"),
        checks_rates(workload),
        has_suite(workload),
        (!workload.templates.is_empty(), "a test template"),
        is_inexact(world),
    ])
}

pub(super) fn of_load(workload: &Workload, load: Load) -> Option<&'static str> {
    of_episodes(workload).or(first(&[
        (!workload.is_default.rate, "`rate`"),
        (load == Load::Saturated && !workload.is_default.clients, "`clients`"),
        promises_latency(workload),
    ]))
}

pub(super) fn of_data(workload: &Workload, world: WorldKind, data: Data) -> Option<&'static str> {
    of_episodes(workload).or(match data {
        Data::Tiny => None,
        // If the system may lose data, only writes before the faults show that it keeps or delivers anything.
        Data::Empty => {
            first(&[(workload.oracle.allowed_loss.is_some(), "`may_lose` or `at_most_once`")])
        }
        // A container's disk also has the copies that chaos has made for it.
        Data::Unflushed => first(&[(workload.target.has_containers(), "a container")]),
        Data::Aged(_) => of_load(workload, Load::Idle).or(of_minutes(workload, world)),
        Data::Long => first(&[
            (workload.padded_write().is_none(), "the kind of operations"),
            (workload.max_value_size.is_some(), "`max_value_size`"),
            promises_latency(workload),
            is_inexact(world),
        ]),
        Data::Writes(_) | Data::Megabytes(_) => first(&[
            (!workload.is_default.rate, "`rate`"),
            (!workload.is_default.keys, "`keys`"),
            (
                workload.hot_keys.is_some() && workload.oracle.checks.contains(&Property::EVENTUAL),
                "`hot_keys` (a default of `consistency: eventual`)",
            ),
            (workload.hot_keys.is_some(), "`hot_keys`"),
            (!workload.oracle.refusals.is_empty(), "`refusals`"),
            (workload.cold_write().is_none(), "the kind of operations"),
            promises_latency(workload),
        ]),
    })
}

/// Says how the program limits the size of values, if it does.
pub(super) fn of_values(size: u32) -> Option<String> {
    let limit = match size {
        padding::MAX_SIZE => return None,
        0 => "stay numbers".to_owned(),
        size => format!("have at most {}", ValueSize(size)),
    };
    Some(format!("values {limit}, because a trial could not write longer ones and read them back"))
}

/// For the summary: one sentence for each setting that limits the search, with the tests that it rules out.
pub(super) fn describe(
    workload: &Workload,
    world: WorldKind,
    listed: &[ListedFault],
    has_actions: bool,
) -> Vec<String> {
    if let Some(cause) = first(&[
        (!workload.is_external, "a protocol that chaos hosts"),
        (workload.target.scenario.is_some(), "`scenario`"),
        (!workload.script.is_empty(), "`steps`"),
        (!workload.variants.is_empty(), "`variants`"),
        (workload.faults.is_empty(), "`faults: []`"),
        (!workload.swarm, "`swarm: false`"),
        (listed.is_empty() && !has_actions, "the kind or the `lasts` or `when` of each fault"),
    ]) {
        return vec![format!("{cause} rules out the list of situations")];
    }
    // Some default faults come with their own timing. Report a timing as a limit only if the user wrote it.
    let has_timing = workload.implied_faults.is_empty()
        && workload.faults.iter().any(|source| {
            source.waits() || !source.has_default_length || !source.has_default_interval
        });
    let limits = [
        (has_timing.then_some("`every`, `lasts` or `when`"), "other timings of its fault"),
        (of_episodes(workload), "fault sequences"),
        (
            (workload.sizes().len() > 1).then_some("a list of `nodes`"),
            "aiming at its further nodes",
        ),
        (of_data(workload, world, Data::Empty), "a restart before the first write"),
        (of_load(workload, Load::Light), "lighter loads"),
        (of_load(workload, Load::Saturated), "saturation"),
        (of_data(workload, world, Data::Writes(0)), "thousands of writes"),
        (of_data(workload, world, Data::Long), "other sizes of values"),
        (of_data(workload, world, Data::Aged(Nanos::ZERO)), "idle minutes"),
        (of_minutes(workload, world), "outages of minutes"),
        (first(&[is_inexact(world)]), "faults at I/O points"),
    ];
    let mut limits: Vec<_> =
        limits.into_iter().filter_map(|(cause, what)| Some((cause?, what))).collect();
    limits.sort_by_key(|(cause, _)| *cause);
    let mut sentences = Vec::new();
    for same in limits.chunk_by(|one, other| one.0 == other.0) {
        let excluded: Vec<_> = same.iter().map(|(_, what)| *what).collect();
        sentences.push(format!("{} rules out {}", same[0].0, excluded.join(", ")));
    }
    let mut absent = faults::DefaultFaults::Thorough.kinds(workload.nodes);
    absent.retain(|kind| workload.faults.iter().all(|source| source.kind != *kind));
    if workload.nodes == 1 {
        absent.remove(faults::partition::KIND.name);
    }
    let describe = |kind| {
        let implied = listed.iter().filter(|fault| fault.form().kind() == kind);
        let names = BTreeSet::from_iter(implied.map(|fault| fault.name.as_str()));
        if names.is_empty() {
            format!("`{kind}`")
        } else {
            format!("`{kind}` (except {})", Vec::from_iter(names).join(", "))
        }
    };
    if !absent.is_empty() {
        let absent = Vec::from_iter(absent.into_iter().map(describe)).join(", ");
        sentences.push(format!("the faults leave out {absent}"));
    }
    sentences
}
