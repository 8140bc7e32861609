//! What goes wrong in a cluster, on purpose.
//!
//! **One fault is one file.** It holds the fault's keys in a workload, its data in a plan, what it
//! does when it strikes and how the shrinker may make it milder. The list [`faults!`] below names
//! every fault. To add one, copy the file that is most like it, and add the file to the list. The search, the ids of
//! findings and their titles also name the faults that they treat specially. `slow_link.rs` is a short one.
//!
//! A fault passes through three stages:
//!
//! 1. In a workload it is a [`Source`]: it strikes again and again, at random times.
//! 2. In a plan each strike is a [`Fault`] with its time. It names its victims by a rule such as
//!    `leader`, because the leader is only known when it strikes.
//! 3. During a run the `Nemesis` resolves the rule and gives [`Order`]s, such
//!    as "kill n2". They are the same in the simulator and on real processes; each world carries them
//!    out. At the fault's end the nemesis takes back what its orders did, so no fault has code for that.
//!
//! A workload with `steps` has a `Script`, which passes its faults to the nemesis.

mod between;
pub mod clock;
pub mod command;
pub mod date_jump;
pub mod disk;
pub mod dns;
mod held;
pub mod http;
pub mod idle;
pub mod kill;
mod lengths;
mod limits;
pub mod links;
pub mod partition;
pub mod pause;
pub mod power_cut;
pub mod recreate;
pub mod reset;
pub mod slow;
pub mod slow_link;
mod source;
pub mod split;
mod strike;
pub mod terminate;
pub mod unsupported;
pub mod upgrade;
pub mod vanish;
mod victims;
pub mod wipe;

pub use between::Between;
pub use held::Done;
pub use lengths::ladder;
pub use limits::Storage;
pub use source::Reader;
pub use source::SHORTEST;
pub use source::{Source, When};
pub use strike::{Limits, Link, Order, Tampering, Trouble, View, no_limits};
pub use strike::{Strike, Struck};
pub use victims::NodeSpec;
pub use victims::names;

use crate::names::Names;
use chaos_network::Delay;
use chaos_node::{Nanos, NodeId};
use chaos_notation::{Diagnostic, flow_mapping};
use chaos_property::Execution;
use chaos_property::FaultRecord;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use source::Keys;

faults! {
    // A workload without `faults` has the ones that are on by default, in this order. The plans of
    // its seeds depend on the order, so new faults go to the end.
    kill::{Kill, KillFile},
    pause::{Pause, PauseFile},
    links::{Links, LinksFaultFile},
    partition::{Partition, PartitionFile},
    clock::{Clock, ClockFile},
    disk::{Disk, DiskFile},
    slow::{Slow, SlowFile},
    slow_link::{SlowLink, SlowLinkFile},
    power_cut::{PowerCut, PowerCutFile},
    wipe::{Wipe, WipeFile},
    upgrade::{Upgrade, UpgradeFile},
    terminate::{Terminate, TerminateFile},
    reset::{Reset, ResetFile},
    dns::{Dns, DnsFile},
    command::{Command, CommandFile},
    recreate::{Recreate, RecreateFile},
    http::{Http, HttpFile},
    split::{Split, SplitFile},
    date_jump::{DateJump, DateJumpFile},
    idle::{Idle, IdleFile},
    vanish::{Vanish, VanishFile},
}

/// A set of faults with their default settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum DefaultFaults {
    /// `kill`, `pause`, `links` and `partition`.
    Basic,
    /// Those, `terminate`, `reset` and a `clock` that jumps back. With several nodes also `dns`, and `links` of 1MB/s.
    /// A Compose project also gets `recreate`, `http` and `split`.
    Extended,
    /// Those of `extended`, `power-cut`, `slow`, and a `disk` that is slow, full, broken or unreadable. It selects exact
    /// runs.
    Thorough,
}

impl DefaultFaults {
    /// The names of its faults.
    pub fn kinds(self, nodes: u16) -> std::collections::BTreeSet<&'static str> {
        self.faults(nodes).iter().map(FaultFile::name).collect()
    }

    fn faults(self, nodes: u16) -> Vec<FaultFile> {
        let mut faults = FaultFile::defaults();
        if self != DefaultFaults::Basic {
            faults.extend([
                FaultFile::Terminate(terminate::TerminateFile::default()),
                FaultFile::Reset(reset::ResetFile::default()),
                FaultFile::Clock(clock::ClockFile::back()),
            ]);
            let between_nodes = [
                FaultFile::Dns(dns::DnsFile::default()),
                FaultFile::Links(links::LinksFaultFile::narrow()),
            ];
            faults.extend(between_nodes.into_iter().filter(|_| nodes > 1));
        }
        if self == DefaultFaults::Thorough {
            faults.extend([
                FaultFile::PowerCut(power_cut::PowerCutFile::default()),
                FaultFile::Disk(disk::DiskFile::without_corruption()),
                FaultFile::Slow(slow::SlowFile::default()),
            ]);
        }
        faults
    }

    /// What a Compose project gets besides those.
    fn of_compose(self) -> Vec<FaultFile> {
        match self {
            DefaultFaults::Basic => Vec::new(),
            DefaultFaults::Extended | DefaultFaults::Thorough => vec![
                FaultFile::Recreate(recreate::RecreateFile::rare()),
                FaultFile::Http(http::HttpFile::default()),
                FaultFile::Split(split::SplitFile::default()),
            ],
        }
    }
}

/// Facts about a fault that do not depend on its settings.
#[derive(Clone, Copy, Debug)]
pub struct Kind {
    /// The name in workloads, plans and reports.
    pub name: &'static str,
    /// One line for `chaos list` and the schema.
    pub about: &'static str,
    /// Whether a workload without `faults` has it.
    pub by_default: bool,
    /// The state of its victims while it lasts, if they do not run.
    pub outage: Option<Outage>,
}

/// Why a node does not run during a fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outage {
    Killed,
    Paused,
}

/// The behaviour of a planned fault.
trait Strikes {
    /// Strikes now. Returns what it did, for the reports.
    fn strike(&self, strike: &mut Strike<'_>) -> Struck;

    /// The keys with which a workload gets just this form, apart from its victims and links. Without them, no
    /// counterexample with this fault is a script.
    fn keys(&self) -> Option<Vec<String>> {
        None
    }

    /// The rule that chooses its victims, if it has one.
    fn victims_mut(&mut self) -> Option<&mut NodeSpec> {
        None
    }

    /// The links that it is aimed at, if it has no victims.
    fn between_mut(&mut self) -> Option<&mut Between> {
        None
    }

    /// What it makes go wrong inside machines, if it does.
    fn trouble(&self) -> Option<Trouble> {
        None
    }

    /// Makes messages so many times later than the workload says, but by `most` at most.
    fn delay(&mut self, _times: u64, _most: Nanos) {}

    /// How long a message can stay in flight after the end of the fault, if the fault delays messages.
    fn longest_delay(&self) -> Option<Delay> {
        None
    }

    /// Whether its settings make sense for a cluster of so many nodes. Victims are checked elsewhere.
    fn is_possible(&self, _nodes: u16) -> bool {
        true
    }

    /// Milder forms for the shrinker to try, the mildest first. Fewer victims are tried anyway.
    fn milder(&self) -> Vec<Fault> {
        Vec::new()
    }
}

impl Fault {
    /// The name of its kind.
    pub fn kind(&self) -> &'static str {
        self.facts().name
    }

    /// Strikes now. Returns what it did, for the reports.
    pub fn strike(&self, strike: &mut Strike<'_>) -> Struck {
        let nodes = strike.nodes.len() as u16;
        if nodes == 0 || !self.strikes().is_possible(nodes) {
            return Struck::nodes(
                &format!("{}: the roles allow too few victims", self.kind()),
                Vec::new(),
            );
        }
        self.strikes().strike(strike)
    }

    /// The rule that chooses its victims, if it has one.
    pub fn victims_mut(&mut self) -> Option<&mut NodeSpec> {
        self.strikes_mut().victims_mut()
    }

    /// The links that it is aimed at, if it has no victims.
    pub fn between_mut(&mut self) -> Option<&mut Between> {
        self.strikes_mut().between_mut()
    }

    /// What it makes go wrong inside machines, if it does.
    pub fn trouble(&self) -> Option<Trouble> {
        self.strikes().trouble()
    }

    /// Makes messages so many times later than the workload says, but by `most` at most.
    pub fn delay(&mut self, times: u64, most: Nanos) {
        self.strikes_mut().delay(times, most);
    }

    /// How long a message can stay in flight after the end of the fault, if the fault delays messages.
    pub fn longest_delay(&self) -> Option<Delay> {
        self.strikes().longest_delay()
    }

    /// The same fault with this victim. None if it is aimed at links, or has another shape than an isolated node.
    pub fn aimed_at(&self, node: NodeId) -> Option<Fault> {
        let mut fault = self.clone();
        match &mut fault {
            Fault::Partition(it) if it.shape == partition::Shape::One => it.node = Some(node),
            other => *other.victims_mut()? = NodeSpec::Node(node),
        }
        Some(fault)
    }

    /// As a workload has it, such as `{ kill: { victims: [all] } }`, if that is possible.
    pub fn entry(&self, names: &Names) -> Option<String> {
        let (mut keys, mut fault) = (self.strikes().keys()?, self.clone());
        keys.extend(fault.victims_mut().map(|victims| format!("victims: [{victims}]")));
        if let Some(between) = fault.between_mut() {
            keys.extend(between.keys(names)?);
        }
        Some(self.entry_with(&keys))
    }

    /// The same for a step that chooses the victims.
    pub fn entry_without_victims(&self) -> Option<String> {
        Some(self.entry_with(&self.strikes().keys()?))
    }

    fn entry_with(&self, keys: &[String]) -> String {
        flow_mapping(&[format!("{}: {}", self.kind(), flow_mapping(keys))])
    }

    /// Whether its victims must start again at its end.
    pub fn kills(&self) -> bool {
        self.facts().outage == Some(Outage::Killed)
    }

    /// Whether it can strike a cluster of so many nodes.
    pub fn is_possible(&self, nodes: u16) -> bool {
        let victims = self.clone().victims_mut().copied();
        let exists = |node: &mut NodeId| (1..=nodes).contains(&node.0);
        victims.is_none_or(|victims| victims.count(nodes) > 0)
            && self.clone().between_mut().is_none_or(|between| between.nodes_mut().all(exists))
            && self.strikes().is_possible(nodes)
    }

    /// Whether it finds victims if only these nodes allow it.
    pub fn can_hit(&self, eligible: &[NodeId]) -> bool {
        let count = eligible.len() as u16;
        let needs_a_link = self.facts().outage.is_none() && self.trouble().is_none();
        let has_victims = match self.clone().victims_mut() {
            Some(NodeSpec::Node(node)) => eligible.contains(node),
            Some(victims) => victims.count(count) > 0,
            None => self.clone().between_mut().is_none_or(|it| !it.links(eligible).is_empty()),
        };
        count > u16::from(needs_a_link) && has_victims && self.strikes().is_possible(count)
    }

    /// Whether its victims are unreachable while it lasts, so that their peers time out.
    pub fn silences(&self) -> bool {
        self.facts().outage.is_some() || matches!(self, Fault::Partition(_))
    }

    /// Milder forms for the shrinker to try, the mildest first.
    pub fn milder(&self, nodes: u16) -> Vec<Fault> {
        let mut milder = self.strikes().milder();
        let victims = self.clone().victims_mut().copied();
        for fewer in victims.into_iter().flat_map(|victims| victims.fewer(nodes)) {
            let mut fault = self.clone();
            fault.victims_mut().into_iter().for_each(|victims| *victims = fewer);
            milder.push(fault);
        }
        for one_way in self.clone().between_mut().map_or_default(|it| it.directions()) {
            let mut fault = self.clone();
            fault.between_mut().into_iter().for_each(|between| between.clone_from(&one_way));
            milder.push(fault);
        }
        milder
    }
}

/// Why the victims of a recorded fault did not run while it lasted, if so.
pub fn outage(fault: &FaultRecord) -> Option<Outage> {
    Kind::ALL.iter().find(|kind| kind.name == fault.kind)?.outage
}

/// Whether the victims of a recorded outage may have run for a part of it, because they had a grace period.
pub fn is_gradual(fault: &FaultRecord) -> bool {
    [terminate::KIND.name, upgrade::KIND.name, recreate::KIND.name].contains(&fault.kind.as_str())
}

/// Whether the victims of a recorded fault died at the moment of its injection.
pub fn is_sudden_death(fault: &FaultRecord) -> bool {
    outage(fault) == Some(Outage::Killed) && !is_gradual(fault)
}

/// Whether a recorded fault found a victim, and succeeded if it is a command.
pub fn was_injected(fault: &FaultRecord) -> bool {
    fault.applied.is_some() && (fault.effect.is_some() || fault.kind != command::KIND.name)
}

/// Whether a recorded fault, or a message that it delayed, may have outlasted the time of the faults, after which clients
/// send nothing.
pub fn may_overrun(fault: &FaultRecord) -> bool {
    let kinds = [command::KIND, idle::KIND, links::KIND, slow_link::KIND, http::KIND];
    is_gradual(fault) || kinds.iter().any(|kind| kind.name == fault.kind)
}

impl Outage {
    /// The proof that a fault made a difference.
    pub fn effect(self, fault: &FaultRecord) -> String {
        let lasted = fault.ended.zip(fault.applied).map(|(end, start)| end.saturating_sub(start));
        match (self, lasted) {
            (Outage::Killed, _) => "killed".to_owned(),
            (Outage::Paused, None) => "stood still".to_owned(),
            (Outage::Paused, Some(time)) => format!("stood still for {} ms", time.as_millis()),
        }
    }
}

/// Declares the faults from their files: for each the type of its planned strikes and the type of
/// its keys in a workload.
macro_rules! faults {
    ($($module:ident::{$name:ident, $file:ident},)+) => {
        /// A planned fault.
        #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(rename_all = "kebab-case")]
        pub enum Fault {
            $($name($module::$name)),+
        }

        /// A fault that is injected repeatedly.
        #[derive(Debug, Deserialize, JsonSchema)]
        #[serde(rename_all = "kebab-case")]
        pub enum FaultFile {
            $(#[schemars(description = $module::KIND.about)] $name($module::$file)),+
        }

        impl Kind {
            pub const ALL: &[Kind] = &[$($module::KIND),+];
        }

        impl Fault {
            fn facts(&self) -> Kind {
                match self { $(Fault::$name(_) => $module::KIND),+ }
            }

            fn strikes(&self) -> &dyn Strikes {
                match self { $(Fault::$name(fault) => fault),+ }
            }

            fn strikes_mut(&mut self) -> &mut dyn Strikes {
                match self { $(Fault::$name(fault) => fault),+ }
            }
        }

        impl FaultFile {
            /// What a workload without `faults` has.
            fn defaults() -> Vec<FaultFile> {
                let all = [$(($module::KIND, FaultFile::$name($module::$file::default()))),+];
                all.into_iter().filter(|(kind, _)| kind.by_default).map(|(_, file)| file).collect()
            }

            fn name(&self) -> &'static str {
                match self { $(FaultFile::$name(_) => $module::KIND.name),+ }
            }

            fn source(self, reader: &Reader<'_>) -> Result<Source, Diagnostic> {
                match self {
                    $(FaultFile::$name(keys) => {
                        let timing = keys.timing();
                        Ok(Source::new($module::KIND.name, timing, reader.pace, keys.read(reader)?))
                    })+
                }
            }
        }

        $(impl From<$module::$name> for Fault {
            fn from(fault: $module::$name) -> Fault {
                Fault::$name(fault)
            }
        })+
    };
}
use faults;

/// The faults that the workload asked for. The drill follows the recovery, and is no evidence that they work.
pub fn before_drill(execution: &Execution) -> &[FaultRecord] {
    let is_drill =
        |fault: &&FaultRecord| execution.phases.recovered.is_some_and(|it| fault.attempted >= it);
    let drill = execution.faults.iter().rev().take_while(is_drill).count();
    &execution.faults[..execution.faults.len() - drill]
}

#[cfg(test)]
mod tests {
    use super::pause::Pause;
    use super::{Fault, NodeSpec};
    use serde_json::json;

    #[test]
    fn plans_of_earlier_versions_are_read() {
        let old = json!([
            { "kill": { "victims": "minority" } },
            { "pause": { "victims": "n2" } },
            { "partition": { "shape": "majority-ring" } },
            { "links": { "params": {
                "delay": 5, "jitter": 0, "loss": 20000, "duplicate": 0, "reorder": 0, "hold": 1
            } } },
            { "clock": { "victims": "one", "skew": { "rate": { "ppm": -200_000 } } } },
            { "clock": { "victims": "one", "skew": { "strobe": { "ppm": 1, "period": 9 } } } },
            { "disk": { "victims": "leader", "trouble": "bit-flip" } },
            { "disk": { "victims": "leader", "trouble": { "slow": { "sync": 7 } } } },
            { "slow": { "victims": "all", "step": 2_000_000 } },
            { "power-cut": { "victims": "all" } },
            { "upgrade": {} },
        ]);
        let faults: Vec<Fault> = serde_json::from_value(old.clone()).expect("they are read");
        assert_eq!(serde_json::to_value(&faults).expect("they are written"), old);
    }

    #[test]
    fn milder_faults_have_fewer_victims() {
        let on = |victims| Fault::from(Pause { victims });
        let n = |node| on(NodeSpec::Node(chaos_node::NodeId(node)));
        assert_eq!(on(NodeSpec::One).milder(3), [n(1), n(2), n(3)]);
        let milder = [n(1), n(2), n(3), on(NodeSpec::Leader), on(NodeSpec::Minority)];
        assert_eq!(on(NodeSpec::Majority).milder(3), milder);
        assert_eq!(n(1).milder(3), []);
    }
}
