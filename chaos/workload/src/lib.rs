//! Loads workload files, and samples a plan from a workload and a seed.
//!
//! To follow a key of a workload file, read these in order:
//!
//! 1. `file.rs` declares the key in `File`, whose documentation is the schema, and `loader.rs` checks its value.
//!    Every error has a location in the file. Other modules read the keys of faults ([`chaos_plan::faults`]),
//!    `steps` (`script.rs`) and the target (`target.rs`).
//! 2. The result is a [`Workload`], which is always valid.
//! 3. `draw.rs` samples a [`Plan`](chaos_plan::plan::Plan) from the workload and a seed.
//!
//! Nothing here is a stable API.

#![allow(unreachable_pub, reason = "`pub` says what a module offers to the others")]
#![allow(missing_docs, reason = "only the other crates of chaos use it")]

mod baseline;
mod checks;
mod commands;
mod defaults;
pub mod draw;
mod file;
mod loader;
mod long_fault;
mod modes;
pub mod operations;
mod own;
mod recovery;
mod script;
pub mod stored;
mod strikes;
mod target;
#[cfg(test)]
mod tests;
mod unchecked;
mod variants;

pub use baseline::VALUES_PER_OPERATION;
pub use chaos_notation::did_you_mean;
pub use chaos_plan::validation::MAX_DURATION;
pub use commands::TemplateFile;
pub use file::schema;
pub use loader::MOST_OPERATIONS;
pub use loader::load;
pub use long_fault::longest_timeout;
pub use script::{StepReader, steps_of};
pub use stored::Sampling;
pub use unchecked::{possible_gaps, unchecked};
pub use variants::Variant;

use chaos_check::finding::Id;
use chaos_network::LinkParams;
use chaos_node::{Nanos, NodeId, Operation, Profile, Value};
use chaos_plan::diagnostic::Diagnostic;
use chaos_plan::faults::Source;
use chaos_plan::plan::{ClientPolicy, Oracle, Overtime, Property, TargetPlan};
use chaos_plan::targets::OptionValues;
use script::Part;
use std::collections::BTreeSet;
use std::sync::Arc;

/// A valid workload.
#[derive(Clone, Debug)]
pub struct Workload {
    pub name: String,
    /// A one-line description, which may be empty.
    pub about: String,
    /// The modes in which the workload may run. Empty means all modes that its target supports.
    pub modes: BTreeSet<modes::Mode>,
    pub target: TargetPlan,
    pub nodes: u16,
    /// The properties to check, and their limits. A plan extends the default limits if the target's options need more time.
    pub oracle: Oracle,
    pub policy: ClientPolicy,
    pub is_default: OmittedKeys,
    /// The number of clients that work at once. May be 0 if there is a script. Without a client API they run test commands.
    pub clients: u16,
    /// For how long clients work and faults are injected.
    pub duration: Nanos,
    /// An assumed upper bound of the system's timeouts, for a system whose options may not state them.
    pub assumed_timeout: Option<Nanos>,
    pub sampling: Sampling,
    /// The mean time between the starts of two operations, over all clients.
    pub every: Nanos,
    /// The number of keys.
    pub keys: u16,
    /// The number of additional keys that are seldom overwritten. Each run samples this number.
    pub cold_keys: u16,
    /// The number of keys that clients use at any one time. None if they use all keys.
    pub hot_keys: Option<u16>,
    /// The operations that clients send, with their weights.
    pub operations: Mix,
    /// The target's client API: its operations and their defaults.
    pub profile: Profile,
    /// The maximum size of a written value, in bytes. None if the workload leaves it to the search.
    pub max_value_size: Option<u32>,
    /// Whether threads are preempted between instructions.
    pub preemption: bool,
    /// The commands of the workload's test templates. The caller fills this in, because they may be inside container images.
    pub templates: Vec<TemplateFile>,
    /// The links between nodes while no fault is active.
    pub network: LinkParams,
    /// The kinds of fault to inject, each with its settings and frequency. Empty if there is a script.
    pub faults: Vec<Source>,
    /// The kinds of fault that the search may add, such as disk faults, although the workload does not list them.
    pub implied_faults: Vec<&'static str>,
    pub script: Vec<Part>,
    /// Whether each seed samples which kinds of fault are enabled, and their intensity (swarm testing).
    pub swarm: bool,
    /// Whether runs end with a drill, which kills nodes one by one. If None, that depends on how many
    /// failures the target claims to tolerate.
    pub drill: Option<bool>,
    /// Whether some runs end with a tour: one bare majority after another must serve while the other nodes are cut off.
    pub tour: bool,
    /// The length of the period at the end of `duration` in which no fault is injected.
    pub calm: Nanos,
    /// The operation that reads a key, and shows that the cluster serves.
    pub read: &'static Operation,
    /// Whether long timeouts in the target's options extend the default deadlines `recovery` and `settle`.
    pub extends_defaults: bool,
    /// The longest startup time that a health check allows. None if the file states `recovery`. The caller
    /// fills this in, because container images have health checks, too.
    pub startup: Option<Nanos>,
    pub overtime: Option<Overtime>,
    /// Whether the nodes are programs that were not written for chaos.
    pub is_external: bool,
    /// The protocol's own default for `settle`, which replaces a shorter general default. None if the file states `settle`.
    pub default_settle: Option<Nanos>,
    /// The property that runs are expected to violate, if the workload demonstrates a known weakness.
    pub expect: Option<Property>,
    /// The codes of the warnings that the workload allows.
    pub allowed_warnings: BTreeSet<String>,
    /// The findings in `accept`, with their reasons.
    pub accepted: std::collections::BTreeMap<Id, String>,
    /// The warnings about the workload, from the loader and from its caller.
    pub diagnostics: BTreeSet<Diagnostic>,
    /// The properties that the file explicitly names in `checks`.
    pub requested: Vec<Property>,
    /// Pairs of a property and a target option. A run does not check the property if the option is false.
    pub conditions: Vec<(Property, &'static str)>,
    pub choices: Choices,
    /// The target's settings that the file does not set, each with the values that a seed may sample instead of the default.
    pub variety: OptionValues,
    /// See [`chaos_node::Target::slow_variety`].
    pub slow_variety: &'static [(&'static [&'static str], Nanos)],
    /// The variants of the workload, of which each seed samples one. Empty if the file has none.
    pub variants: Arc<[Variant]>,
}

/// Which keys the file of a workload omits, so that chaos may vary their values.
#[derive(Clone, Copy, Debug)]
pub struct OmittedKeys {
    pub clients: bool,
    /// Whether `duration` is omitted. chaos then extends a run that has a long fault.
    pub duration: bool,
    pub rate: bool,
    pub keys: bool,
    /// Whether both `faults` and `default_faults` are omitted.
    pub faults: bool,
}

/// Operations with their weights. At least one weight is not 0.
pub type Mix = Vec<(&'static Operation, u32)>;

/// The settings with a list of values in the file. Each seed samples one value of each list. The fields of
/// the [`Workload`] hold the first values.
///
/// A bug that three nodes with short timeouts show within a second may never show with five nodes and long timeouts, or
/// the other way round. So a campaign can try many configurations (Groce et al., *Swarm Testing*, ISSTA 2012).
#[derive(Clone, Debug, Default)]
pub struct Choices {
    pub nodes: Vec<u16>,
    pub clients: Vec<u16>,
    pub keys: Vec<u16>,
    pub every: Vec<Nanos>,
    pub operations: Vec<Mix>,
    /// The values listed for each of the target's settings.
    pub options: OptionValues,
}

impl Workload {
    /// The names of the faults that may be injected, as printed at the start of a campaign.
    pub fn fault_names(&self) -> BTreeSet<String> {
        match self.script.is_empty() {
            true => self.sources().map(|source| source.kind.to_owned()).collect(),
            false if self.target.scenario.is_some() => {
                BTreeSet::from(["those of `scenario`".to_owned()])
            }
            false if !script::has_faults(&self.script) => BTreeSet::new(),
            false => BTreeSet::from(["those in `steps`".to_owned()]),
        }
    }

    /// Whether a fault of the workload needs deterministic mode (`--exact`) if the target is an unmodified program.
    pub fn needs_exact(&self) -> bool {
        self.sources().any(|source| source.draw.needs_exact)
    }

    pub fn may_kill(&self) -> bool {
        self.sources().flat_map(Source::forms).any(|fault| fault.kills())
    }

    /// Whether the workload's faults may pause the nodes that clients talk to.
    pub fn pauses_replicas(&self) -> bool {
        let name = chaos_plan::faults::pause::KIND.name;
        self.sources().any(|source| source.kind == name)
            && self.target.server().is_none_or(|server| server.exposes(NodeId(1), name))
    }

    fn option_times(&self) -> impl Iterator<Item = (&str, Nanos)> {
        self.target.options.0.iter().filter_map(|(name, value)| match value {
            Value::Text(text) => Some((name.as_str(), text.parse().ok()?)),
            _ => None,
        })
    }

    /// Whether seeds sample this option, because the workload does not set it.
    fn is_varied(&self, option: &str) -> bool {
        self.variety.iter().any(|(name, _)| *name == option)
    }

    /// The fault settings that any run of the workload may use, over all variants and the script.
    pub(crate) fn sources(&self) -> impl Iterator<Item = &Source> {
        let own = self.faults.iter().filter(|_| self.variants.is_empty());
        own.chain(self.variants.iter().flat_map(Variant::faults))
            .chain(script::sources(&self.script))
    }

    /// All cluster sizes that the workload's runs may have.
    pub fn sizes(&self) -> Vec<u16> {
        if !self.variants.is_empty() {
            let sizes: BTreeSet<u16> = self.variants.iter().flat_map(Variant::sizes).collect();
            return sizes.into_iter().collect();
        }
        match self.choices.nodes.is_empty() {
            true => vec![self.nodes],
            false => self.choices.nodes.clone(),
        }
    }
}

#[cfg(test)]
fn test_targets() -> chaos_plan::targets::Targets {
    let own: [&'static dyn chaos_node::Target; 4] =
        [&chaos_raft::Raft, &chaos_bully::Bully, &chaos_ring::Ring, &chaos_gfs_lease::Gfs];
    chaos_plan::targets::Targets::none().with(&own)
}
