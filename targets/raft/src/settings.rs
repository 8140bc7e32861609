//! The options of a node.

use crate::log::Log;
use crate::mutant::Mutant;
use crate::quorum::Quorum;
use crate::types::Index;
use chaos_node::{ConfigError, Nanos, NodeConfig, Options, Value, minority};

const KNOWN: [&str; 12] = [
    "members",
    "election_timeout",
    "heartbeat",
    "pre_vote",
    "check_quorum",
    "max_batch",
    "max_inflight",
    "snapshot_every",
    "keep_entries",
    "batch_bytes",
    "vote_file",
    "second_mutant",
];

/// Small limits, so that short runs reach the code behind them, and the features that can be off.
pub(crate) fn variety() -> Vec<(&'static str, Vec<Value>)> {
    let numbers = |numbers: &[i64]| numbers.iter().copied().map(Value::Int).collect();
    vec![
        ("pre_vote", vec![Value::Bool(false)]),
        ("check_quorum", vec![Value::Bool(false)]),
        ("max_batch", numbers(&[1, 3])),
        ("max_inflight", numbers(&[1, 2])),
        ("snapshot_every", numbers(&[3, 10, 40])),
        ("keep_entries", numbers(&[0, 2])),
        ("batch_bytes", numbers(&[1, 200])),
        ("vote_file", numbers(&[1, 100])),
    ]
}

/// With tiny batches and a tiny window, a follower needs up to one round trip for each entry.
pub(crate) const SLOW_VARIETY: [(&[&str], Nanos); 2] =
    [(&["max_batch", "max_inflight"], CATCH_UP), (&["batch_bytes", "max_inflight"], CATCH_UP)];

/// By default a log has at most 250 entries, and a round trip takes up to 30 ms between many clusters on few CPUs.
const CATCH_UP: Nanos = Nanos::from_millis(250 * 30);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Settings {
    /// How many nodes the cluster begins with. The others can join it later.
    pub(crate) members: usize,
    /// A node starts an election if it hears no leader for a random time between this and twice as
    /// long.
    pub(crate) election_timeout: Nanos,
    /// The interval of a leader's heartbeats and of a candidate's repeated requests.
    pub(crate) heartbeat: Nanos,
    /// Whether a node asks for pre-votes before it increments its term (thesis §9.6).
    pub(crate) pre_vote: bool,
    /// Whether a leader that hears no majority steps down (thesis §6.2), and whether nodes that hear
    /// a leader ignore candidates (thesis §4.2.3).
    pub(crate) check_quorum: bool,
    /// The most entries in one AppendEntries.
    pub(crate) max_batch: usize,
    /// The most AppendEntries in flight to one follower.
    pub(crate) max_inflight: usize,
    /// The number of entries from one snapshot to the next.
    pub(crate) snapshot_every: u64,
    /// The number of entries that a node keeps although its snapshot contains them, for followers
    /// that are slightly behind.
    pub(crate) keep_entries: u64,
    /// The most bytes of commands in one AppendEntries, unless a single command is larger.
    pub(crate) batch_bytes: usize,
    /// The length of the `vote` file at which it is replaced by a new one.
    pub(crate) vote_file: u64,
    mutants: [Option<Mutant>; 2],
}

impl Settings {
    pub(crate) fn read(config: &NodeConfig) -> Result<Settings, ConfigError> {
        let options = &config.options;
        options.known(&KNOWN)?;
        let snapshot_every = options.number("snapshot_every", 1, 200)?;
        let nodes = config.nodes.len();
        let second = options.0.get("second_mutant").map(|name| name.as_text().unwrap_or_default());
        Ok(Settings {
            members: size(options.number("members", 1, nodes as u64)?),
            election_timeout: options.time("election_timeout", Nanos::from_millis(150))?,
            heartbeat: options.time("heartbeat", Nanos::from_millis(50))?,
            pre_vote: options.flag("pre_vote", true)?,
            check_quorum: options.flag("check_quorum", true)?,
            max_batch: size(options.number("max_batch", 1, 64)?),
            max_inflight: size(options.number("max_inflight", 1, 16)?),
            snapshot_every,
            keep_entries: options.number("keep_entries", 0, snapshot_every / 4)?,
            batch_bytes: size(options.number("batch_bytes", 1, 1 << 18)?),
            vote_file: options.number("vote_file", 1, 16 << 10)?,
            mutants: [
                config.mutant.as_deref().map(Mutant::parse).transpose()?,
                second.map(Mutant::parse).transpose()?,
            ],
        })
    }

    /// How many nodes a cluster can do without. With `members`, the dead ones may be most of the members.
    pub(crate) fn spare(nodes: u16, options: &Options) -> u16 {
        if options.0.contains_key("members") { 0 } else { minority(nodes, options) }
    }

    /// The interval of a leader's heartbeats.
    pub(crate) fn beat(&self) -> Nanos {
        if self.has(Mutant::HeartbeatStorm) { self.heartbeat / 20 } else { self.heartbeat }
    }

    /// The members that count: those of the latest configuration in the log, committed or not.
    pub(crate) fn quorum<'l>(&self, log: &'l Log, commit: Index) -> &'l Quorum {
        if self.has(Mutant::MembersAtCommit) { log.quorum_at(commit) } else { log.quorum() }
    }

    pub(crate) fn has(&self, mutant: Mutant) -> bool {
        self.mutants.contains(&Some(mutant))
    }
}

fn size(number: u64) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}
