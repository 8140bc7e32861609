//! Workloads, and the plans that seeds make of them.
//!
//! To follow a key of a workload file, read these in order:
//!
//! 1. `file.rs` declares the key in `File`, whose documentation is the schema, and `loader.rs` checks its value.
//!    Every error has its place in the file. Faults have their own keys: see [`chaos_plan::faults`]. So have
//!    `steps` (`script.rs`) and the target (`target.rs`).
//! 2. A [`Workload`] is the result. It is valid.
//! 3. `draw.rs` makes a [`Plan`](chaos_plan::plan::Plan) of it and a seed.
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
pub use script::steps_of;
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
    /// One line; may be empty.
    pub about: String,
    /// Empty if it runs in all that its target allows.
    pub modes: BTreeSet<modes::Mode>,
    pub target: TargetPlan,
    pub nodes: u16,
    /// Its properties and their limits. A plan extends the default limits if its options need more time.
    pub oracle: Oracle,
    pub policy: ClientPolicy,
    pub is_default: OmittedKeys,
    /// The number of clients that work at once. May be 0 if there is a script. Without a client API they run test commands.
    pub clients: u16,
    /// For how long clients work and faults strike.
    pub duration: Nanos,
    /// An upper bound of the system's timeouts, if its options may not state them.
    pub assumed_timeout: Option<Nanos>,
    pub sampling: Sampling,
    /// The mean time between the starts of two operations, over all clients.
    pub every: Nanos,
    /// The number of keys.
    pub keys: u16,
    /// The number of further keys, which are seldom overwritten. Each run samples it.
    pub cold_keys: u16,
    /// How many of them clients use at a time, unless they use all.
    pub hot_keys: Option<u16>,
    /// The operations of clients.
    pub operations: Mix,
    /// The target's defaults.
    pub profile: Profile,
    /// In bytes. None if the workload leaves it to the search.
    pub max_value_size: Option<u32>,
    /// Whether threads are preempted between instructions.
    pub preemption: bool,
    /// The commands of its test templates. The caller finds them, because they may be in images.
    pub templates: Vec<TemplateFile>,
    /// The links between nodes when nothing is wrong.
    pub network: LinkParams,
    /// The faults. Empty if there is a script.
    pub faults: Vec<Source>,
    /// The kinds of fault whose extremes the search adds, because the workload does not list its faults.
    pub implied_faults: Vec<&'static str>,
    pub script: Vec<Part>,
    /// Whether each seed draws which of the faults are on, and how hard they strike.
    pub swarm: bool,
    /// Whether runs end with a drill. If the file does not say, the target's promise decides.
    pub drill: Option<bool>,
    /// Whether some runs end with a tour instead.
    pub tour: bool,
    /// The last part of the duration, in which no fault strikes.
    pub calm: Nanos,
    /// The operation that reads a key, and shows that the cluster serves.
    pub read: &'static Operation,
    /// Whether long times in the options extend the defaults of `recovery` and `settle`, which the user does not expect to be missed.
    pub extends_defaults: bool,
    /// The longest start that a health check allows, unless the file states `recovery`. The caller finds it, because
    /// images have health checks, too.
    pub startup: Option<Nanos>,
    pub overtime: Option<Overtime>,
    /// Whether its nodes are programs that were not written for chaos.
    pub is_external: bool,
    /// The protocol's own default, which replaces a shorter one. None if the file states `settle`.
    pub default_settle: Option<Nanos>,
    /// The known weakness that the workload demonstrates.
    pub expect: Option<Property>,
    /// The codes of the warnings that it allows.
    pub allowed_warnings: BTreeSet<String>,
    /// The findings in `accept`, with their reasons.
    pub accepted: std::collections::BTreeMap<Id, String>,
    /// What the caller has found out about it since it was loaded.
    pub diagnostics: BTreeSet<Diagnostic>,
    /// Those that the file names in `checks`.
    pub requested: Vec<Property>,
    /// Checks that a run leaves out if this option of the target is false.
    pub conditions: Vec<(Property, &'static str)>,
    pub choices: Choices,
    /// The target's settings that are not in the file, with values that seeds draw instead of the
    /// defaults.
    pub variety: OptionValues,
    /// See [`chaos_node::Target::slow_variety`].
    pub slow_variety: &'static [(&'static [&'static str], Nanos)],
    /// Each seed samples one of them. Empty if the file has none.
    pub variants: Arc<[Variant]>,
}

/// Which keys the file of a workload omits, so that chaos may vary their values.
#[derive(Clone, Copy, Debug)]
pub struct OmittedKeys {
    pub clients: bool,
    /// If it is omitted, chaos extends a run that has a long fault.
    pub duration: bool,
    pub rate: bool,
    pub keys: bool,
    /// Both `faults` and `default_faults`.
    pub faults: bool,
}

/// Operations with their weights. At least one weight is not 0.
pub type Mix = Vec<(&'static Operation, u32)>;

/// The settings with a list of values in the file. Each seed draws one value of each list. The fields
/// of the [`Workload`] hold the first values.
///
/// A bug that three nodes with short timeouts show within a second may never show with five patient
/// ones, or the other way round. So a campaign can try many configurations (Groce et al., *Swarm
/// Testing*, ISSTA 2012).
#[derive(Clone, Debug, Default)]
pub struct Choices {
    pub nodes: Vec<u16>,
    pub clients: Vec<u16>,
    pub keys: Vec<u16>,
    pub every: Vec<Nanos>,
    pub operations: Vec<Mix>,
    /// The target's settings.
    pub options: OptionValues,
}

impl Workload {
    /// The names of the faults that may strike, for the start of a campaign.
    pub fn fault_names(&self) -> BTreeSet<String> {
        match self.script.is_empty() {
            true => self.sources().map(|source| source.kind.to_owned()).collect(),
            false if !script::has_faults(&self.script) => BTreeSet::new(),
            false => BTreeSet::from(["those in `steps`".to_owned()]),
        }
    }

    /// Whether unmodified programs get some of its faults only in exact runs, and it is about those.
    pub fn needs_exact(&self) -> bool {
        self.sources().any(|source| source.draw.needs_exact)
    }

    pub fn may_kill(&self) -> bool {
        self.sources().flat_map(Source::forms).any(|fault| fault.kills())
    }

    /// Whether its faults may pause the nodes that clients talk to.
    pub fn pauses_replicas(&self) -> bool {
        let name = chaos_plan::faults::pause::KIND.name;
        self.sources().any(|source| source.kind == name)
            && self.target.server().is_none_or(|server| server.exposes(NodeId(1), name))
    }

    /// The options of the target whose values are times.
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

    /// The faults of all its runs.
    pub(crate) fn sources(&self) -> impl Iterator<Item = &Source> {
        let own = self.faults.iter().filter(|_| self.variants.is_empty());
        own.chain(self.variants.iter().flat_map(Variant::faults))
            .chain(script::sources(&self.script))
    }

    /// All numbers of nodes that its runs may have.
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
