//! The test body of faults: one long fault hits [witnesses](crate::witness), who must notice it and its end.

mod machine;
mod network;

use crate::observed::{Observed, TIMESTAMPS};
use crate::setup::{Check, Launcher, Run, Setup, ensure, tool};
use crate::witness::{UPGRADED, Witness};
use chaos::faults::Fault;
use chaos::faults::was_injected;
use chaos::world::Storage;
use chaos_node::{ECHO, Nanos, Target};
use chaos_property::FaultRecord;
use serde_json::{Value, json};

/// The delay of slow links, disks and nodes. It is far above the jitter of a healthy cluster.
const DELAY: Nanos = Nanos::from_millis(100);

const SEEDS: u64 = 16;

struct Case {
    /// The fault's keys in the workload.
    keys: Value,
    /// A second fault, without which it has no effect.
    helper: Option<Value>,
    nodes: u16,
    /// A random effect, which one of the first [`SEEDS`] must have. All other checks hold for each seed.
    sometimes: fn(&Observed) -> bool,
    /// The witness as a command uses neither TCP nor host names. `tests/cli` has servers that do.
    misses_command: bool,
    effect: Box<dyn Fn(&Observed) -> Check>,
}

impl Case {
    fn new(keys: Value, effect: impl Fn(&Observed) -> Check + 'static) -> Case {
        Case {
            keys,
            helper: None,
            nodes: 2,
            sometimes: |_| true,
            misses_command: false,
            effect: Box::new(effect),
        }
    }
}

/// The faults of the workload schema with each of their variants: `pause`, `disk::full`, `links::loss`.
pub(crate) fn names() -> Vec<String> {
    let schema: Value =
        serde_json::from_slice(&tool().arg("schema").output().unwrap().stdout).unwrap();
    let resolve = |it: &Value| schema.pointer(&it["$ref"].as_str()?[1..]);
    let mut names = Vec::new();
    for fault in schema["$defs"]["FaultFile"]["oneOf"].as_array().unwrap() {
        let name = fault["required"][0].as_str().unwrap();
        let keys = resolve(&fault["properties"][name]).unwrap()["properties"].as_object().unwrap();
        let lists = keys.values().filter_map(|key| resolve(&key["items"])?["oneOf"].as_array());
        let mut variants: Vec<&str> =
            lists.flatten().filter_map(|it| it["const"].as_str()).collect();
        if name == "links" {
            let is_variant = |key: &&str| !["every", "lasts", "when", "hold"].contains(key);
            variants.extend(keys.keys().map(String::as_str).filter(is_variant));
        }
        names.extend(variants.is_empty().then(|| name.to_owned()));
        names.extend(variants.iter().map(|variant| format!("{name}::{variant}")));
    }
    names
}

fn split(name: &str) -> (&str, &str) {
    name.split_once("::").unwrap_or((name, ""))
}

pub(crate) fn is_of_network(name: &str) -> bool {
    let (kind, variant) = split(name);
    network::case(kind, variant).is_some()
}

/// The fault has its effect and heals, or the user learns that this world lacks it.
pub(crate) fn conforms(name: &str, setup: Setup) -> Check {
    let (kind, variant) = split(name);
    let case = machine::case(kind, variant).or_else(|| network::case(kind, variant));
    let case = case.ok_or("this fault has no case in tests/conformance/faults")?;
    for seed in 1..=SEEDS {
        let observed = judge(&setup.run(workload(kind, &case, setup), seed), kind, &case, setup)?;
        if observed.as_ref().is_none_or(case.sometimes) {
            return Ok(());
        }
    }
    Err(format!("none of {SEEDS} seeds had the fault's random effect"))
}

fn workload(kind: &str, case: &Case, setup: Setup) -> Value {
    let scale = setup.scale();
    let mut target = setup.target(Witness.name(), &ECHO, None);
    if setup.launcher == Launcher::Command {
        target["leader"] = json!("^role: Leader");
        target["promises"] = json!({ TIMESTAMPS.0: TIMESTAMPS.1 });
        if kind == "upgrade" {
            target["upgrade"] =
                setup.target(Witness.name(), &ECHO, Some(UPGRADED.name))["run"].take();
        }
    }
    // A run has at least one fault, which begins in its first half. However long it is, it ends with the run.
    let every = if case.helper.is_some() { "400ms" } else { "600m" };
    let mut keys = case.keys.clone();
    if kind != "idle" {
        (keys["every"], keys["lasts"]) = (json!(every), json!("600m"));
    }
    let faults: Vec<Value> =
        [json!({ kind: keys })].into_iter().chain(case.helper.clone()).collect();
    json!({
        "target": target,
        "nodes": case.nodes,
        "clients": 1,
        "rate": "1/m",
        "duration": format!("{}ms", 800 * scale),
        "settle": (DELAY * scale * scale).to_string(),
        "recovery": "60s",
        "faults": faults,
        "checks": ["no-crash", "recovery"],
    })
}

/// Returns what the witnesses observed, unless the fault cannot reach them.
fn judge(run: &Run, kind: &str, case: &Case, setup: Setup) -> Result<Option<Observed>, String> {
    let ended = &run.ended;
    if kind == "upgrade" && setup.launcher == Launcher::Hosted {
        ensure!(ended.err.contains("`upgrade` needs the new version"), "no reason: {ended}");
        return run.exited_with(64).map(|()| None);
    }
    if kind == "recreate" {
        // `tests/cli/compose/faults.rs` has containers.
        ensure!(ended.err.contains("needs a Compose project"), "no reason: {ended}");
        return run.exited_with(64).map(|()| None);
    }
    run.exited_with(2).or_else(|_| run.exited_with(0))?;
    let records: Vec<FaultRecord> = run.lines("faults.jsonl");
    run.exited_with(if records.iter().any(was_injected) { 0 } else { 2 })?;
    let is_doubted = ended.status.code() == Some(2) || ended.out.contains("warning[no-effect]");
    ensure!(is_doubted != records.iter().any(|record| record.effect.is_some()), "{ended}");
    let record = records.iter().find(|it| it.kind == kind).ok_or("the fault was not attempted")?;
    let planned = run.json("plan.json")["faults"][record.index]["fault"].take();
    if let Some(reason) = unsupported(&serde_json::from_value(planned).unwrap(), setup) {
        assert!(record.applied.is_none() && record.effect.is_none(), "{record:?}");
        assert!(record.what.contains(reason), "{record:?}");
        assert!(ended.words().contains(reason), "the summary lacks `{reason}`: {ended}");
        return Ok(None);
    }
    ensure!(record.applied.is_some() && record.ended.is_some(), "not applied: {record:?}");
    if case.misses_command && setup.launcher == Launcher::Command {
        assert!(record.effect.is_none(), "{record:?}");
        return Ok(None);
    }
    ensure!(record.effect.is_some(), "no effect is recorded: {record:?}");
    let observed = Observed::of(run, setup, record.clone(), DELAY);
    let checks = [&*case.effect, &machine::spares_bystanders, &machine::healed, &network::healed];
    checks
        .iter()
        .try_for_each(|check| check(&observed))
        .map_err(|why| format!("{why}\n{record:?}"))?;
    Ok(Some(observed))
}

/// Why a world lacks a fault, by the product's own table.
fn unsupported(fault: &Fault, setup: Setup) -> Option<&'static str> {
    let storage = match setup.launcher {
        Launcher::Hosted => Storage::Hosted,
        Launcher::Command => Storage::Kernel,
    };
    setup.world.limits(storage)(fault.trouble()?)
}
