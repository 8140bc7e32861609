//! The `steps` of a workload file, as they are written. The doc comments here become the JSON Schema.

use chaos_node::Value;
use chaos_notation::units::{Percent, Time};
use chaos_notation::{LinksFile, Spanned};
use chaos_plan::faults::FaultFile;
use chaos_plan::plan::script::NodeRef;
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer};

/// Steps as written in the file.
pub type Steps = Vec<Spanned<StepFile>>;

/// A step of a script.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum StepFile {
    /// Sends one operation, and waits for it. Within this step, chaos also sends the `release` after an `acquire`, and
    /// the `ack` after a `dequeue`.
    Send(Box<SendFile>),
    /// Injects one fault. Without `lasts`, it stays until a step ends it or the script is over.
    Inject(Box<InjectFile>),
    /// `end: old` ends the fault that was injected with `as: old`.
    End(#[schemars(with = "String")] Spanned<String>),
    /// Isolates each of `nodes` from every other node.
    Cut(NamedNodesFile),
    /// Kills these nodes. Rust protocols lose what they had not fsynced.
    Kill(NamedNodesFile),
    /// Restarts those of `nodes` that are down, with their data.
    Start(NodesFile),
    /// Ends all faults, but restarts no killed node.
    Heal,
    /// Waits until the condition in `for` holds.
    Await(AwaitFile),
    /// Expects a leader that can reach a majority, now or before the timeout.
    AwaitLeader(AwaitLeaderFile),
    /// Waits.
    Wait(Time),
    /// Partitions the cluster into `nodes` and the rest.
    Split(NamedNodesFile),
    /// Undoes each `cut` of `nodes`.
    Reconnect(NodesFile),
    /// Degrades all links between nodes.
    Links(LinksFile),
    /// Restarts one random node if fewer than a majority are up.
    KeepMajority,
    /// The script continues, but skips to the next `inject` as soon as a node reaches `point`. Only for exact runs.
    Watch(WatchFile),
    /// Waits for a random time.
    WaitBetween(BetweenFile),
    /// Repeats steps.
    Repeat(RepeatFile),
    /// Runs `steps` with the probability `chance`.
    Maybe(MaybeFile),
    /// Submits concurrent writes of new values, each from its own client.
    Submit(SubmitFile),
    /// Expects that all writes of the last `submit` are acknowledged within this time.
    Committed(Time),
    /// Expects that `nodes` stop leading before the timeout.
    StepsDown(StepsDownFile),
    /// Expects that no node becomes leader during this time.
    NoLeader(Time),
    /// Expects that no node enters a newer term during this time.
    SameTerm(Time),
    /// Expects that no new entry is committed during this time.
    NoCommit(Time),
    /// Expects that every running node that is connected to a majority applies all committed entries within this time.
    Agree(Time),
    /// Expects that no running node has more than `most` log entries.
    Log(MostFile),
    /// Starts the counters of the steps `messages` and `bytes`.
    Count,
    /// Expects that nodes have exchanged no more than `most` messages since `count`. Only for Rust protocols.
    Messages(MostFile),
    /// Expects that nodes have exchanged no more than `most` bytes since `count`. Only for Rust protocols.
    Bytes(MostFile),
}

/// A fault to inject.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct InjectFile {
    /// An entry as in `faults`, without `every` and `when`, such as `{ pause: {} }`.
    pub(super) fault: Spanned<FaultFile>,
    /// The victims, which override the fault's `victims`. If no node reports leadership, `leader` is the node that
    /// acknowledged the last write.
    #[serde(default)]
    pub(super) nodes: Vec<Spanned<NodeRef>>,
    /// Nodes that are spared. Without `nodes`, all others are victims.
    #[serde(default)]
    pub(super) not: Vec<Spanned<NodeRef>>,
    /// Fixes the fault's random choices, such as what a power cut loses. By default they differ in each run.
    pub(super) seed: Option<u64>,
    /// A name for the fault and its victims in later steps.
    #[serde(rename = "as")]
    #[schemars(with = "Option<String>")]
    pub(super) name: Option<Spanned<NodeRef>>,
}

/// An I/O point to watch for.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct WatchFile {
    /// An I/O point. `sync:log.#>rename:log.#` lies between a thread's fsync and rename of a file such as `log.7`.
    #[schemars(with = "String")]
    pub(super) point: Spanned<String>,
    /// The nodes to watch: all by default. An `inject` with the same `nodes` affects only the node that reached
    /// `point`.
    #[serde(default)]
    pub(super) nodes: Vec<Spanned<NodeRef>>,
    /// Nodes that are not watched.
    #[serde(default)]
    pub(super) not: Vec<Spanned<NodeRef>>,
}

/// An operation to send.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SendFile {
    /// An operation of the client API, such as `put`.
    #[schemars(with = "String")]
    pub(super) op: Spanned<String>,
    /// The operation's key: k1 (the default), k2 and so on.
    #[schemars(with = "Option<String>")]
    pub(super) key: Option<Spanned<String>>,
    /// The operation's argument as in a history, such as `"7"`: a new value by default.
    #[schemars(with = "Option<serde_json::Value>")]
    pub(super) value: Option<Spanned<Value>>,
    /// The only node that is asked. By default the client tries all nodes, the leader first.
    pub(super) to: Option<Spanned<NodeRef>>,
    /// Nodes that are not asked.
    #[serde(default)]
    pub(super) not: Vec<Spanned<NodeRef>>,
    /// How long the client retries a failed read, or a write that certainly had no effect: 10s by default, and 0s with
    /// `to`.
    pub(super) within: Option<Time>,
    /// With false, the operation is sent once, and the next step begins immediately.
    pub(super) wait: Option<bool>,
    /// The result with which the operation must succeed, as in a history: `"7"`, or `null` for a missing key.
    #[serde(default, deserialize_with = "present")]
    #[schemars(with = "Option<serde_json::Value>")]
    pub(super) expect: Option<Value>,
}

/// Tells the value `null` from a missing key.
fn present<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Value>, D::Error> {
    Value::deserialize(deserializer).map(Some)
}

/// A reaction to wait for.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AwaitFile {
    /// One of `nodes` leads, new operations or writes succeed at `nodes`, or all `nodes` listen on TCP.
    #[serde(rename = "for")]
    pub(super) condition: Spanned<ConditionFile>,
    /// How many `operations` or `writes`: 1 by default.
    #[schemars(with = "Option<u32>")]
    pub(super) count: Option<Spanned<u64>>,
    /// The nodes that count: all by default.
    #[serde(default)]
    pub(super) nodes: Vec<Spanned<NodeRef>>,
    /// Nodes that do not count.
    #[serde(default)]
    pub(super) not: Vec<Spanned<NodeRef>>,
    /// The timeout.
    pub(super) within: Time,
    /// Whether the script continues after a timeout. By default a timeout violates the property `script`.
    #[serde(default)]
    pub(super) optional: bool,
}

/// A reaction of the system.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ConditionFile {
    /// One of the nodes leads. Without a `leader` pattern, it acknowledges a write of the `clients`.
    Leader,
    /// New operations of the `clients` succeed at the nodes.
    Operations,
    /// The nodes acknowledge new writes of the `clients`.
    Writes,
    /// Each of the nodes runs, and listens on a TCP port.
    Listening,
}

/// The expected leader.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AwaitLeaderFile {
    /// The timeout.
    pub(super) within: Time,
    /// Nodes that do not count as leaders.
    #[serde(default)]
    pub(super) not: Vec<Spanned<NodeRef>>,
    /// A name for the leader in later steps.
    #[serde(rename = "as")]
    #[schemars(with = "Option<String>")]
    pub(super) name: Option<Spanned<NodeRef>>,
}

/// The nodes that must stop leading.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct StepsDownFile {
    /// The nodes.
    pub(super) nodes: Vec<Spanned<NodeRef>>,
    /// The timeout.
    pub(super) within: Time,
}

/// Nodes that can get a name.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NamedNodesFile {
    /// The nodes.
    pub(super) nodes: Vec<Spanned<NodeRef>>,
    /// A name for these nodes in later steps.
    #[serde(rename = "as")]
    #[schemars(with = "Option<String>")]
    pub(super) name: Option<Spanned<NodeRef>>,
}

/// Nodes.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NodesFile {
    /// The nodes.
    pub(super) nodes: Vec<Spanned<NodeRef>>,
}

/// Operations to submit.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct SubmitFile {
    /// The number of operations: 1 to 1000.
    #[schemars(with = "u16", range(min = 1, max = 1000))]
    pub(super) count: Spanned<u64>,
    /// The only node that is asked. By default clients try all nodes.
    pub(super) to: Option<Spanned<NodeRef>>,
    /// The minimum length of each value: 0 by default, 100000 at most.
    #[schemars(with = "Option<u32>", range(max = 100_000))]
    pub(super) bytes: Option<Spanned<u64>>,
}

/// A range of times.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BetweenFile {
    /// The shortest time.
    pub(super) least: Time,
    /// The longest time.
    pub(super) most: Spanned<Time>,
}

/// A limit.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MostFile {
    /// The limit.
    pub(super) most: u64,
}

/// Steps to repeat.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RepeatFile {
    /// How often: 1 to 10000 times.
    #[schemars(with = "u16", range(min = 1, max = 10000))]
    pub(super) times: Spanned<u64>,
    /// The steps.
    pub(super) steps: Steps,
}

/// Steps that may happen.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MaybeFile {
    /// The probability.
    pub(super) chance: Percent,
    /// The steps.
    pub(super) steps: Steps,
}
