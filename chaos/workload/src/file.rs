//! The keys of a workload file. The documentation of [`File`] is that of the format: `chaos schema` prints it.

use super::modes::Mode;
use super::script::Steps;
use super::target::TargetFile;
use super::variants::VariantFile;
use chaos_check::check::PropertySchema;
use chaos_notation::units::{OneOf, Rate, Time, ValueSize};
use chaos_notation::{LinksFile, Location, Spanned};
use chaos_plan::faults::{DefaultFaults, FaultFile};
use chaos_plan::plan::{Invariant, LoggedCrashes, Property, Refusals, is_model_program};
use schemars::JsonSchema;
use serde::Deserialize;
use std::collections::BTreeMap;

/// A workload of chaos: a system under test, what clients do to it, and which faults are injected.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "chaos workload")]
pub(super) struct File {
    /// The name in reports: the file's name by default.
    pub(super) name: Option<String>,
    /// The purpose of the workload, in one line.
    pub(super) about: Option<String>,
    /// The only modes in which `chaos run` accepts this workload, such as `[sim]`: by default all that the target
    /// supports.
    #[serde(default)]
    pub(super) modes: Vec<Mode>,
    /// The system under test.
    #[schemars(with = "TargetFile")]
    pub(super) target: Option<Spanned<TargetFile>>,
    /// The number of nodes: 1 to 25, 5 by default, and 1 for an `image`. From a list such as `[3, 5]`, each seed
    /// samples one value.
    #[schemars(with = "Option<OneOf<u16>>")]
    pub(super) nodes: Option<Spanned<OneOf<String>>>,
    /// The number of concurrent clients: 1 to 100, 5 by default.
    #[schemars(with = "Option<OneOf<u16>>")]
    pub(super) clients: Option<Spanned<OneOf<String>>>,
    /// How long clients work and faults are injected: by default 2500ms (8s with containers), plus the time of any long
    /// outage. Setting it turns off most of the search (`chaos help search`).
    pub(super) duration: Option<Spanned<Time>>,
    /// The total rate at which clients start operations: 150/s by default, and 30/s with containers or a `command`
    /// client.
    #[schemars(with = "Option<OneOf<Rate>>")]
    pub(super) rate: Option<Spanned<OneOf<String>>>,
    /// The number of keys that clients share: 1 to 10000, 3 by default, 30 with the property `eventual`, and 40 for
    /// `api: consensus`. If it is unset, some runs use more keys.
    #[schemars(with = "Option<OneOf<u16>>")]
    pub(super) keys: Option<Spanned<OneOf<String>>>,
    /// How many keys are in use at a time before clients move on: by default all, but 3 with `eventual` and 2 for `api:
    /// consensus` unless you set `keys`.
    #[schemars(with = "Option<u16>")]
    pub(super) hot_keys: Option<Spanned<String>>,
    /// The operations with their relative weights, such as `{ get: 2, put: 1 }`. The default depends on the target.
    pub(super) operations: Option<Spanned<OneOf<BTreeMap<String, u32>>>>,
    /// Pads the values of `put`, `cas` and `enqueue` to various sizes up to this one: 0B to 1MB. By default only some
    /// exact runs pad values.
    pub(super) max_value_size: Option<Spanned<ValueSize>>,
    /// The timeouts of one request and of a whole operation: by default `{ attempt: 300ms, operation: 1s }`. If your
    /// server is slow at boot, these defaults grow to 5 and 15 times its response time.
    #[serde(default)]
    pub(super) timeouts: TimeoutsFile,
    /// How many times a client resends a write whose outcome is unknown, with the same `${request_id}`: 0 to 100, 0 by
    /// default.
    #[schemars(with = "Option<u16>")]
    pub(super) retries: Option<Spanned<String>>,
    /// Whether each client stays with one node, as in Jepsen. By default clients follow redirects, and try another node
    /// if theirs does not serve.
    #[serde(default)]
    pub(super) sticky: bool,
    /// Whether nodes get four CPUs, and their threads are preempted between instructions: false by default. True
    /// implies `--exact`.
    pub(super) preemption: Option<bool>,
    /// The permanent behaviour of links, with the keys of the step `links`: fast and lossless by default.
    #[serde(default)]
    pub(super) network: LinksFile,
    /// The faults to inject repeatedly: by default those of `default_faults`, whose `basic` set is `kill`, `pause`,
    /// `links` and `partition`. `faults: []` turns all faults off.
    pub(super) faults: Option<Vec<Spanned<FaultFile>>>,
    /// A predefined set of faults (`chaos help faults`): `basic` by default, and `extended` with containers.
    pub(super) default_faults: Option<DefaultFaults>,
    /// A script that replaces the random faults, and the random operations unless you set `clients`. `duration` becomes
    /// its time limit: by default a minute plus the times of `wait`, `wait-between`, `no-leader`, `same-term` and
    /// `no-commit`, but at least 120s.
    pub(super) steps: Option<Spanned<Steps>>,
    /// Instead of `steps`: a shell command that requests each step over HTTP, and must exit with 0 (`chaos help
    /// scenarios`). `duration` becomes its time limit: 120s by default.
    pub(super) scenario: Option<Spanned<String>>,
    /// Whether each seed samples which faults are on, how often they occur and how long they last (swarm testing): true
    /// by default. Seeds then also vary some `options` that the workload leaves unset.
    pub(super) swarm: Option<bool>,
    /// The last part of `duration`, in which clients work without faults: 0s by default.
    pub(super) calm: Option<Spanned<Time>>,
    /// The operation for the final reads. The default depends on the target.
    pub(super) read: Option<Spanned<String>>,
    /// How soon after the last fault the cluster must serve again. By default Rust protocols get 3s, and other programs
    /// 6 minutes (`chaos help verdicts` has the exceptions). If it is unset, `failover`, `settle` and `drill` assume 3s
    /// (30s with containers, 15s in an election without clients).
    pub(super) recovery: Option<Time>,
    /// Whether each run ends by killing nodes one by one until a bare majority is left. The cluster must serve within
    /// `recovery` after each kill. True by default for the built-in Raft, Multi-Paxos, Paxos and ZAB. Only an explicit
    /// `false` also turns off the drills in `chaos help verdicts` and `chaos help search`.
    pub(super) drill: Option<Spanned<bool>>,
    /// Whether one run in four ends with a tour: one bare majority after another must serve while the other nodes are
    /// cut off. False by default.
    pub(super) tour: Option<Spanned<bool>>,
    /// The time between the last fault and the final reads. If you set it, later convergence is a violation. With the
    /// property `eventual`, the default is a sixth of `recovery`, but at least 2s. The APIs `broadcast`, `echo`,
    /// `g-set`, `kafka` and the counters get 2s, built-in protocols up to 8s, and others 0s.
    pub(super) settle: Option<Time>,
    /// How soon a healthy, connected majority must have a leader during a fault: a third of `recovery` by default. The
    /// properties `availability` and `leadership` check it.
    pub(super) failover: Option<Time>,
    /// For `api: lock`: how long a lock is valid after its owner has sent `acquire` or `renew`, from 100ms to 2m. By
    /// default locks never expire.
    pub(super) lease: Option<Spanned<Time>>,
    /// For a store that flushes or replicates asynchronously: with `200ms`, a crash or a failover may lose the writes of the last 200ms.
    pub(super) may_lose: Option<Spanned<Time>>,
    /// Whether a queue or a `submit` API may lose messages: false by default. With true, duplicate deliveries are
    /// violations.
    pub(super) at_most_once: Option<Spanned<bool>>,
    /// A property that the workload violates on purpose. The campaign fails if no run violates it.
    #[schemars(with = "Option<PropertySchema>")]
    pub(super) expect: Option<Spanned<Property>>,
    /// Findings that do not fail the campaign. Maps each finding's id to your reason.
    #[serde(default)]
    #[schemars(with = "std::collections::BTreeMap<String, String>")]
    pub(super) accept: std::collections::BTreeMap<String, Spanned<Option<String>>>,
    /// The codes of warnings that `--deny-warnings` ignores, such as `fault-left-out`.
    #[serde(default)]
    #[schemars(with = "Vec<String>")]
    pub(super) allow_warnings: Vec<Spanned<String>>,
    /// The data type that the history is checked against, such as `kv` (see `chaos list`), or a program such as
    /// `./model.py` (`chaos help scenarios`). The default depends on the target.
    pub(super) model: Option<Spanned<String>>,
    /// The consistency model of reads: `linearizable` by default. Weaker models are `eventual`, `read-your-writes` and
    /// `monotonic-reads`.
    #[schemars(with = "Option<OneOf<String>>")]
    pub(super) consistency: Option<Spanned<OneOf<String>>>,
    /// The properties to check. The default depends on the target.
    #[schemars(with = "Option<Vec<PropertySchema>>")]
    pub(super) checks: Option<Vec<Spanned<Property>>>,
    /// Whether a logged crash, such as a panic of one thread, violates `no-crash` although the node keeps running: true
    /// by default. `{ allow: [REGEX] }` ignores crashes and logged errors whose message or stack trace matches.
    pub(super) logged_crashes: Option<Spanned<LoggedCrashes>>,
    /// Your own checker programs and forbidden log lines (`chaos help invariants`).
    #[serde(default)]
    #[schemars(with = "Vec<Invariant>")]
    pub(super) invariants: Vec<Spanned<Invariant>>,
    /// Regular expressions for all reasons that nodes may give for refusing an operation. The property `refusals`
    /// checks them (`chaos help invariants`).
    #[schemars(with = "Option<Refusals>")]
    pub(super) refusals: Option<Spanned<Refusals>>,
    /// Alternative configurations. Each seed samples one, whose settings override those of the workload.
    #[serde(default)]
    pub(super) variants: Vec<VariantFile>,
    /// The maximum number of leader changes per minute, for the property `stability`: 60 by default.
    pub(super) leader_changes: Option<u32>,
    /// The limit on the mean number of messages between nodes per operation, for the property `efficiency`.
    pub(super) messages_per_operation: Option<u32>,
}

impl File {
    /// The location of `model`, if that names a program.
    pub(super) fn model_program(&self) -> Option<Location> {
        self.model.as_ref().filter(|model| is_model_program(&model.value)).map(|model| model.place)
    }

    /// The key `steps` or `scenario`, with its location.
    pub(super) fn script(&self) -> Option<(&'static str, Location)> {
        let steps = self.steps.as_ref().map(|steps| ("steps", steps.place));
        steps.or(self.scenario.as_ref().map(|scenario| ("scenario", scenario.place)))
    }

    pub(super) fn place_of_duration(&self) -> Location {
        self.duration.as_ref().map_or(Location::UNKNOWN, |time| time.place)
    }
}

/// The timeouts of clients.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct TimeoutsFile {
    /// For one attempt at one node, before the client tries the next node: 300ms by default.
    pub(super) attempt: Option<Spanned<Time>>,
    /// For the whole operation, before its outcome counts as unknown: 1s by default, and 11m for a test command.
    pub(super) operation: Option<Spanned<Time>>,
}

/// The JSON Schema of workload files, as text.
pub fn schema() -> String {
    format!("{:#}\n", schemars::schema_for!(File).to_value())
}

#[cfg(test)]
mod tests {
    use super::schema;
    use chaos_plan::faults::Kind;

    #[test]
    fn the_schema_names_the_faults_that_strike_by_default() {
        let schema: serde_json::Value = serde_json::from_str(&schema()).expect("JSON");
        let about = schema["properties"]["faults"]["description"].as_str().expect("a text");
        for kind in Kind::ALL {
            assert_eq!(about.contains(&format!("`{}`", kind.name)), kind.by_default, "{about}");
        }
    }
}
