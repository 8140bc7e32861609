//! The keys of a workload file. The documentation of [`File`] is that of the format: `chaos schema` prints it.

use super::modes::Mode;
use super::script::Steps;
use super::target::TargetFile;
use super::variants::VariantFile;
use chaos_check::check::PropertySchema;
use chaos_plan::faults::{DefaultFaults, FaultFile};
use chaos_plan::notation::units::{OneOf, Rate, Time, ValueSize};
use chaos_plan::notation::{LinksFile, Location, Spanned};
use chaos_plan::plan::{Invariant, LoggedCrashes, Property, Refusals};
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
    /// The modes in which its result holds, such as `[sim]`. `chaos run` refuses the others. Without any, it runs in all that its target allows.
    #[serde(default)]
    pub(super) modes: Vec<Mode>,
    /// The system under test.
    #[schemars(with = "TargetFile")]
    pub(super) target: Option<Spanned<TargetFile>>,
    /// The number of nodes: 1 to 25, 5 by default, and 1 for an `image`. Wherever a list can replace a number, each seed samples one value.
    #[schemars(with = "Option<OneOf<u16>>")]
    pub(super) nodes: Option<Spanned<OneOf<String>>>,
    /// The number of clients that work at once: 1 to 100, 5 by default.
    #[schemars(with = "Option<OneOf<u16>>")]
    pub(super) clients: Option<Spanned<OneOf<String>>>,
    /// For how long clients work and faults are injected: by default 2500ms (8s with containers), plus the time of long faults.
    /// With this key, a campaign has no fault sequences, which take as long as the system needs to react.
    pub(super) duration: Option<Spanned<Time>>,
    /// The rate at which all clients together start operations: 150/s by default, and 30/s with containers or a `command` client. Without
    /// this key, the clients of unmodified programs slow down during a long fault.
    #[schemars(with = "Option<OneOf<Rate>>")]
    pub(super) rate: Option<Spanned<OneOf<String>>>,
    /// The number of keys that clients share: 1 to 10000, 3 by default. Without this key, some runs of an unmodified
    /// key-value store get up to 60 more, which are seldom overwritten. Your own `consensus` gets 40, two at a time.
    #[schemars(with = "Option<OneOf<u16>>")]
    pub(super) keys: Option<Spanned<OneOf<String>>>,
    /// How many of the keys clients use at a time: all by default. With fewer, they move from the first keys to the
    /// last during the run. So they compete for keys that are new, and old keys keep their values until the end.
    #[schemars(with = "Option<u16>")]
    pub(super) hot_keys: Option<Spanned<String>>,
    /// The operations with their weights: an operation of weight 20 is chosen twice as often as one of
    /// weight 10. The target's own by default. A client program or rules may also get operations that no API has.
    pub(super) operations: Option<Spanned<OneOf<BTreeMap<String, u32>>>>,
    /// Pads the values of `put`, `cas` and `enqueue` with letters, to various sizes up to this one: 0B to 1MB. Without this
    /// key, some exact runs have values up to the size that the program accepts. `0B` keeps them plain numbers.
    pub(super) max_value_size: Option<Spanned<ValueSize>>,
    /// The timeouts of clients. For a server of your own the defaults grow if its first responses are slow.
    #[serde(default)]
    pub(super) timeouts: TimeoutsFile,
    /// How often a client repeats a write whose outcome is unknown, with the same `${request_id}`: 0 to 100, 0 by
    /// default. The history has one operation, so a write that takes effect twice is a violation.
    #[schemars(with = "Option<u16>")]
    pub(super) retries: Option<Spanned<String>>,
    /// Whether each client stays with one node, as in Jepsen: the first with n1, the second with n2, and so on. A redirect
    /// then ends its operation. By default clients follow redirects, and move on when a node does not serve.
    #[serde(default)]
    pub(super) sticky: bool,
    /// Whether nodes see four CPUs, and their threads are preempted between instructions, slowed and stalled, as in
    /// `chaos test`: false by default. The workload then gets exact runs.
    pub(super) preemption: Option<bool>,
    /// The links between nodes outside faults: fast and without loss by default.
    #[serde(default)]
    pub(super) network: LinksFile,
    /// The faults to inject, again and again. Attention: without this key `kill`, `pause`, `links`
    /// and `partition` are injected, or more: see `default_faults`. `faults: []` turns all faults off.
    pub(super) faults: Option<Vec<Spanned<FaultFile>>>,
    /// The faults of a workload without `faults`: `basic` by default, and `extended` with containers. Beside `faults` it
    /// adds those kinds that are not listed there. Without both keys, the search also tries a few other faults, such as a
    /// full disk in exact runs.
    pub(super) default_faults: Option<DefaultFaults>,
    /// A script instead of random faults: what happens step by step, and what must be seen. With a
    /// script there are no other clients unless `clients` is set, and `duration` is a limit: 120s by
    /// default, or a minute more than all waits.
    pub(super) steps: Option<Spanned<Steps>>,
    /// Whether each seed samples which faults are on, their frequency and duration, and how late
    /// messages get (swarm testing): true by default. It also samples some of the target's settings that
    /// are not in `options`. With false all faults are injected as written.
    pub(super) swarm: Option<bool>,
    /// The last part of the duration, in which clients work but no fault is injected: 0s by default.
    pub(super) calm: Option<Spanned<Time>>,
    /// The operation that reads a key at the end, and shows that the cluster serves: the target's own
    /// by default.
    pub(super) read: Option<Spanned<String>>,
    /// How soon after the last fault the cluster must serve again. Without this key, unmodified programs
    /// have no deadline: chaos waits for up to 6 minutes, and reports the time. Rust protocols, and the defaults that
    /// derive from this key, use 3s, or 30s with containers. Long times in a protocol's `options` extend that.
    pub(super) recovery: Option<Time>,
    /// Whether nodes die one after the other at the end of a run, until only a majority is left. The
    /// cluster must serve again within `recovery` after each death. So a node that no longer takes
    /// part is found. True by default for targets that promise it (Raft, Multi-Paxos, Paxos, ZAB), and
    /// false without faults. An unmodified program gets a drill in runs that have shown that it serves without those nodes,
    /// unless `recovery` is set.
    pub(super) drill: Option<Spanned<bool>>,
    /// Whether some runs end with a tour instead of the drill: one bare majority after the other must serve
    /// while all other nodes are cut off. So each node in turn must catch up, vote and lead. One run in four
    /// has it, or each if `swarm` is false. False by default.
    pub(super) tour: Option<Spanned<bool>>,
    /// How long after the last fault elections may continue, and nodes may differ. The final reads begin
    /// then. 0s by default, 2s if each node responds with its local state, or what a Rust protocol states, which long times in
    /// its `options` extend. With a weaker `consistency` it is a sixth of `recovery`, and at least 2s. For unmodified programs
    /// the default is no deadline: chaos repeats the final reads for as long as it waits for a recovery.
    pub(super) settle: Option<Time>,
    /// How soon a majority of nodes that is healthy and connected must have a leader while other faults
    /// last, for the properties `availability` and `leadership`: a third of `recovery` by default. Without both keys, a
    /// slower failover of an unmodified program is only reported.
    pub(super) failover: Option<Time>,
    /// For `api: lock`: how long an owner may rely on its lock after it has sent `acquire` or `renew`, from 100ms to 2m.
    /// Without this key a lock never expires. The default `duration` and faults grow with it.
    pub(super) lease: Option<Spanned<Time>>,
    /// For a store that writes behind: a crash may lose the operations of this last time, such as `200ms`. Losing more
    /// violates `linearizable`.
    pub(super) may_lose: Option<Spanned<Time>>,
    /// For a queue or `submit`: whether it may lose messages. It must then deliver none twice, and new ones must
    /// arrive after the faults. False by default.
    pub(super) at_most_once: Option<Spanned<bool>>,
    /// A property that the workload violates on purpose, to demonstrate a known weakness. The campaign
    /// fails if no run violates it.
    #[schemars(with = "Option<PropertySchema>")]
    pub(super) expect: Option<Spanned<Property>>,
    /// Findings that do not fail the campaign: the id of each, with the reason why it is accepted.
    #[serde(default)]
    #[schemars(with = "std::collections::BTreeMap<String, String>")]
    pub(super) accept: std::collections::BTreeMap<String, Spanned<Option<String>>>,
    /// The codes of warnings that are accepted for this workload, such as `fault-left-out`. Reports list them as
    /// notes, and `--deny-warnings` ignores them.
    #[serde(default)]
    #[schemars(with = "Vec<String>")]
    pub(super) allow_warnings: Vec<Spanned<String>>,
    /// The sequential specification of the history: the target's own by default.
    pub(super) model: Option<Spanned<String>>,
    /// What reads must return: `linearizable` by default. For caches and read replicas: `eventual`, `read-your-writes`,
    /// `monotonic-reads`, or a list of those. The last two include `eventual`.
    #[schemars(with = "Option<OneOf<String>>")]
    pub(super) consistency: Option<Spanned<OneOf<String>>>,
    /// The properties to check: the target's own by default. `steps` always add `script`.
    #[schemars(with = "Option<Vec<PropertySchema>>")]
    pub(super) checks: Option<Vec<Property>>,
    /// Whether a crash in the log of a node that keeps running violates `no-crash`, such as a panic of one
    /// thread or a sanitizer report: true by default. With false it is only a warning. `{ allow: [REGEX] }`
    /// ignores those whose message or stack trace matches.
    pub(super) logged_crashes: Option<Spanned<LoggedCrashes>>,
    /// Rules of your own. With this key, the property `invariants` is checked.
    #[serde(default)]
    #[schemars(with = "Vec<Invariant>")]
    pub(super) invariants: Vec<Spanned<Invariant>>,
    /// All reasons for which nodes may refuse an operation: regular expressions, each with what such a reason
    /// claims. With this key, the property `refusals` is checked.
    #[schemars(with = "Option<Refusals>")]
    pub(super) refusals: Option<Spanned<Refusals>>,
    /// Settings that belong together. Each seed samples one variant, whose keys replace those of the workload.
    /// `{}` is the workload as it is.
    #[serde(default)]
    pub(super) variants: Vec<VariantFile>,
    /// The most changes of leader per minute that the property `stability` allows: 60 by default.
    pub(super) leader_changes: Option<u32>,
    /// The most messages that nodes may send to each other for an operation, on average. With this key, the property `efficiency` is checked.
    pub(super) messages_per_operation: Option<u32>,
}

impl File {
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
