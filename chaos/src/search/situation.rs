//! A situation is a fault scenario: a fault with its victim, timing, load and stored data. An episode is the part of a
//! run that tries one situation, and then checks the cluster's health.

use super::ledger::RUN;
use super::listed::{ListedFault, of_role};
use super::scripts;
use super::state::State;
use crate::client::padding;
use crate::faults::disk::DiskTrouble;
use crate::faults::partition::{Partition, Shape};
use crate::faults::reset::{Reset, ResetStage};
use crate::faults::{Fault, NodeSpec, ladder};
use crate::network::Ppm;
use crate::plan::{self, IoPoint, Plan, PlannedFault};
use crate::workload::{MOST_OPERATIONS, draw};
use chaos_node::{Nanos, NodeId, Rng};
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Victim {
    /// The leader, or any node of the role if the role has no leader.
    Leader,
    Follower,
    Node(NodeId),
    /// All nodes of the role.
    Role,
    /// The nodes or links that the fault itself names.
    Own,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Moment {
    Any,
    /// After a crash, as soon as the node listens again.
    Recovery,
    /// After a crash, before the node listens.
    Restart,
    Handshake,
    Response,
    /// All nodes restart, and the victim stays away.
    LateStart,
    /// All nodes restart, and all but one of the role stay away.
    LoneStart,
    /// During the first boot. A pause holds all nodes of a dependency, or all but one node of the first role, from
    /// their start on. A kill comes while the cluster forms.
    FirstBoot,
}

/// The client load during a fault. The variants are in the order in which they are tried.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Load {
    #[default]
    Usual,
    Idle,
    Light,
    Saturated,
}

/// The data that the system holds before the fault. The variant that is cheapest to set up comes first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Data {
    #[default]
    Tiny,
    Empty,
    /// What the first boot wrote has not been flushed.
    Unflushed,
    Long,
    /// The system has been idle for this time.
    Aged(Nanos),
    Writes(u64),
    /// Long values of this total size.
    Megabytes(u64),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Situation {
    /// An index into [`State::faults`].
    pub fault: usize,
    pub moment: Moment,
    pub load: Load,
    pub data: Data,
}

#[derive(Clone, PartialEq, Eq)]
pub(super) struct Watch {
    pub point: IoPoint,
    /// The node that must reach the I/O point, if that node is not the victim of the fault.
    pub peer: Option<Victim>,
}

/// The operator action, such as an upgrade, that makes a node reach the I/O point at which a fault is injected.
#[derive(Clone, Copy)]
pub(super) struct Cause {
    /// An index into [`State::actions`].
    pub action: usize,
    /// Whether the I/O point is awaited at the node that the action targets, rather than at another node.
    pub is_local: bool,
}

pub(super) struct Episode {
    pub name: String,
    pub situation: Situation,
    pub fault: Fault,
    /// A second fault that is injected into the same victim for the same time.
    pub companion: Option<Fault>,
    pub victim: Victim,
    pub lasts: Nanos,
    /// The I/O point (a file change or a send) that triggers the fault, if any.
    pub watch: Option<Watch>,
    pub cause: Option<Cause>,
    /// A crash to inject afterwards, which reveals writes that the victim failed to persist during the fault.
    pub crash: Option<Fault>,
    /// Whether this fault has caused a violation before. If so, the health check before `crash` is skipped.
    pub is_suspect: bool,
    /// Whether other nodes are taken down afterwards, so that the only quorum includes the recovered victim.
    pub needs_victim: bool,
    /// Whether the victim falls behind, and then gets the fault again and again while it catches up.
    pub interrupts_catch_up: bool,
}

impl Moment {
    pub fn follows_crash(self) -> bool {
        matches!(self, Moment::Recovery | Moment::Restart)
    }
}

impl Data {
    /// The number of writes that store this data.
    pub fn writes(self, state: &State) -> u64 {
        match (self, state.value_size.or(state.workload.max_value_size)) {
            (Data::Writes(count), _) => count,
            (Data::Megabytes(count), Some(size)) => padding::values_for(count, size).unwrap_or(0),
            _ => 0,
        }
    }
}

impl Situation {
    pub fn usual(fault: usize) -> Situation {
        Situation { fault, moment: Moment::Any, load: Load::Usual, data: Data::Tiny }
    }

    /// The data and the load. Situations can share a run only if these are equal.
    pub fn setting(self) -> (Data, Load) {
        (self.data, self.load)
    }

    fn has_timetable(self, state: &State) -> bool {
        !state.faults[self.fault].has_episodes || self.moment >= Moment::LateStart
    }

    /// The part of a [`RUN`] that this situation takes. A long fault takes more in real time, where waits are real.
    pub fn size(self, state: &State) -> u64 {
        match (state.faults[self.fault].is_long, state.world.is_deterministic()) {
            _ if self.has_timetable(state) || !matches!(self.data, Data::Tiny | Data::Long) => RUN,
            // Later writes would repair a copy that is incomplete.
            _ if state.faults[self.fault].interrupts_catch_up() => RUN,
            (true, false) => RUN,
            (false, true) => 1,
            _ => 2,
        }
    }

    pub fn name(self, state: &State) -> String {
        let fault = &state.faults[self.fault];
        let moment = match self.moment {
            Moment::Any => "",
            Moment::Recovery => " just after a restart",
            Moment::Restart => " during a restart",
            Moment::Handshake => " just after a handshake",
            Moment::Response => " within a response",
            Moment::LateStart => " while all nodes restart",
            Moment::LoneStart => " while one node restarts alone",
            Moment::FirstBoot => " in the first boot",
        };
        let load = match self.load {
            Load::Usual => "",
            Load::Idle => " without requests",
            Load::Light => " under a light load",
            Load::Saturated => " under saturation",
        };
        let data = match self.data {
            Data::Tiny => String::new(),
            Data::Empty => " before the first write".to_owned(),
            Data::Unflushed => " before the first boot is flushed".to_owned(),
            Data::Long => " with long values".to_owned(),
            Data::Aged(time) => format!(" after {time} without requests"),
            Data::Writes(count) => format!(" with {count} writes"),
            Data::Megabytes(count) => format!(" with {count} MB"),
        };
        let name = match self.moment {
            Moment::LoneStart | Moment::FirstBoot if fault.victim != Victim::Own => {
                format!("{}{}", fault.label, of_role(&state.workload, fault.role))
            }
            _ => fault.name.clone(),
        };
        format!("{}{name}{moment}{load}{data}", if fault.is_long { "long " } else { "" })
    }

    pub fn episode(self, state: &State, seed: u64) -> Episode {
        let (listed, name) = (&state.faults[self.fault], self.name(state));
        let rng = &mut Rng::stream(seed, &name);
        let form = rng.pick(&listed.forms).expect("a listed fault has a form").clone();
        let staged =
            |reset: &Reset, at, share| Reset { at: Some(at), share, ..reset.clone() }.into();
        let (fault, companion) = match (&form, self.moment) {
            // The accompanying plain reset makes peers reconnect, so that there are handshakes to interrupt.
            (Fault::Reset(reset), Moment::Handshake) => {
                (staged(reset, ResetStage::Handshake, Ppm(500_000)), Some(form))
            }
            (Fault::Reset(reset), Moment::Response) => {
                (staged(reset, ResetStage::MidMessage, reset.share), None)
            }
            _ => (form, listed.latency(&state.workload)),
        };
        // Only a power cut drops the pages that a failed fsync has left in the cache.
        let drops_pages =
            matches!(&fault, Fault::Disk(disk) if disk.trouble == DiskTrouble::Broken);
        let crashes = state.faults.iter().filter(|other| other.role == listed.role);
        let crash =
            crashes.filter(|other| other.is_crash() && !other.is_long).min_by_key(|other| {
                (state.is_suspect(other), matches!(other.form(), Fault::PowerCut(_)) != drops_pages)
            });
        Episode {
            name,
            situation: self,
            fault,
            companion,
            victim: listed.victim,
            lasts: if listed.is_long { offbeat(listed.lasts, seed) } else { listed.lasts },
            watch: None,
            cause: None,
            crash: crash.map(|crash| crash.form().clone()),
            is_suspect: state.is_suspect(listed),
            needs_victim: false,
            interrupts_catch_up: listed.interrupts_catch_up(),
        }
    }
}

/// Adds 100 to 600 ms to an outage. Clients mostly retry at whole seconds, so an outage that ends just after a retry
/// leaves them disconnected from a service that works again.
pub(super) fn offbeat(time: Nanos, seed: u64) -> Nanos {
    time + Rng::stream(seed, "offbeat").time(Nanos::from_millis(100)..=Nanos::from_millis(600))
}

/// The plan of a run that tries these fault scenarios. `None` if the operations sampled from `seed` include no write.
pub(super) fn plan(state: &State, episodes: &[Episode], seed: u64) -> Option<Plan> {
    match episodes {
        [episode] if episode.watch.is_none() && episode.situation.has_timetable(state) => {
            Some(timetable(state, episode, seed))
        }
        _ => scripts::episodes::plan(state, episodes, seed),
    }
}

/// The plan sampled from `seed`, with its faults replaced by the fault of `episode` at a fixed time.
fn timetable(state: &State, episode: &Episode, seed: u64) -> Plan {
    let (mut workload, mut rng) = (draw::choose(&state.workload, seed), Rng::stream(seed, "sweep"));
    let listed = &state.faults[episode.situation.fault];
    let (moment, mut faults) = (episode.situation.moment, Vec::new());
    for fault in episode.companion.iter().chain([&episode.fault]) {
        let aimed = aim(fault.clone(), listed, moment, !workload.target.has_roles(), seed);
        faults.extend(aimed.into_iter().map(|fault| (fault, episode.lasts)));
    }
    if matches!(moment, Moment::LateStart | Moment::LoneStart)
        && let Some(restart) = state.faults.iter().find(|fault| fault.kills_all())
    {
        faults.push((restart.form().clone(), restart.lasts));
    }
    // Let clients slow down during an outage of minutes, even if the workload states a request rate.
    workload.is_default.rate |= episode.lasts > listed.lasts * 2 + Nanos::from_secs(1);
    let quarter = workload.duration.saturating_sub(workload.calm) / 4;
    let (at, when) = match moment {
        // A cluster forms within milliseconds or seconds, so each order of magnitude is equally likely.
        Moment::FirstBoot if episode.fault.kills() => {
            (ladder(Nanos::from_millis(1), Nanos::from_secs(1), &mut rng), plan::Moment::Startup)
        }
        Moment::FirstBoot => (Nanos::ZERO, plan::Moment::Startup),
        _ => (rng.time(quarter / 2..=quarter), plan::Moment::Anytime),
    };
    if workload.is_default.duration && moment != Moment::FirstBoot {
        let needed = at + episode.lasts + quarter + workload.calm;
        workload.duration = needed.min(workload.every * MOST_OPERATIONS);
    }
    let room = workload.duration.saturating_sub(workload.calm + at);
    let planned = |(fault, lasts): (Fault, Nanos)| {
        let lasts = if moment == Moment::FirstBoot { lasts } else { room.min(lasts) };
        PlannedFault { at, when: when.clone(), lasts, fault, draw: rng.next_u64() }
    };
    draw::with_faults(&workload, seed, faults.into_iter().map(planned).collect())
}

/// Resolves a victim for a fixed schedule, which can name the cluster's leader, but no role's leader and no follower.
fn aim(
    mut fault: Fault,
    listed: &ListedFault,
    moment: Moment,
    are_equal: bool,
    seed: u64,
) -> Vec<Fault> {
    let any = listed.replicas[seed as usize % listed.replicas.len()];
    let nodes = match listed.victim {
        Victim::Own => return vec![fault],
        Victim::Leader if moment == Moment::FirstBoot && fault.kills() => vec![any],
        _ if moment == Moment::FirstBoot && listed.role > NodeId(1) => listed.replicas.clone(),
        _ if moment > Moment::LateStart => {
            listed.replicas.iter().copied().filter(|node| *node != any).collect()
        }
        Victim::Leader if are_equal && listed.replicas.len() > 1 => {
            match fault.victims_mut() {
                Some(victims) => *victims = NodeSpec::Leader,
                None => fault = Partition::of(Shape::Leader).into(),
            }
            return vec![fault];
        }
        Victim::Node(node) => vec![node],
        Victim::Role => listed.replicas.clone(),
        _ => vec![any],
    };
    nodes.into_iter().filter_map(|node| fault.aimed_at(node)).collect()
}
