//! Expands the faults of a workload into the list that the search works through: each fault with a victim and a length.

use super::allowed::{self, Allowed, exposes};
use super::situation::Victim;
use super::state::State;
use super::{actions, limits, scripts};
use crate::faults::disk::{Disk, DiskTrouble};
use crate::faults::http::Outcome;
use crate::faults::partition::Shape;
use crate::faults::reset::{self, Reset};
use crate::faults::slow_link::{self, SlowLink};
use crate::faults::terminate::{self, Stop, Terminate};
use crate::faults::vanish::{self, Vanish};
use crate::faults::{Fault, NodeSpec, Source};
use crate::network::Ppm;
use crate::workload::{Workload, longest_timeout};
use crate::world::{Storage, WorldKind};
use chaos_node::{Nanos, NodeId};
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// An outage of this length outlasts the retries of most clients.
const RETRIES: Nanos = Nanos::from_secs(12);
/// An outage of this length outlasts the common leases and sessions of 15 and 30 s.
pub(super) const LEASES: Nanos = Nanos::from_secs(40);
const EVERY_SEGMENT: Ppm = Ppm(1_000_000);

#[derive(Clone)]
pub(super) struct ListedFault {
    /// The variants of this fault. Each attempt samples one variant.
    pub forms: Vec<Fault>,
    /// The node role that this fault targets, identified by its first node. `replicas` are all nodes of that role.
    pub role: NodeId,
    pub replicas: Vec<NodeId>,
    pub victim: Victim,
    pub lasts: Nanos,
    pub is_long: bool,
    /// Whether the workload sets the interval between injections, in which case a run injects this fault only once.
    pub is_spaced: bool,
    /// Whether this fault can share a scripted run with other faults, with a health check after each.
    pub has_episodes: bool,
    /// The kind of fault without its victim, such as `kill`.
    pub label: &'static str,
    /// The name with the victim, such as `kill of db`. The brief and the long version of a fault share it.
    pub name: String,
}

impl ListedFault {
    pub fn form(&self) -> &Fault {
        &self.forms[0]
    }

    /// Whether this fault kills a single node or cuts its power.
    pub fn is_crash(&self) -> bool {
        !matches!(self.victim, Victim::Own | Victim::Role)
            && matches!(self.form(), Fault::Kill(_) | Fault::PowerCut(_))
    }

    /// Only faults of one group share a run, because restarting another role could repair an earlier fault's damage.
    pub fn group(&self) -> Option<NodeId> {
        (self.victim != Victim::Own || !self.form().kills()).then_some(self.role)
    }

    /// Whether this fault shuts down a follower, which is done while that catches up.
    pub fn interrupts_catch_up(&self) -> bool {
        self.victim == Victim::Follower && matches!(self.form(), Fault::Terminate(_))
    }

    pub fn kills_all(&self) -> bool {
        !self.is_long && matches!(self.form(), Fault::Kill(kill) if kill.victims == NodeSpec::All)
    }

    pub fn resets_all(&self) -> bool {
        matches!(self.form(), Fault::Reset(reset) if reset.share == EVERY_SEGMENT)
    }

    /// The link delay that accompanies a reset of all connections. Without it, a client that reconnects at once would
    /// do so thousands of times a second.
    pub fn latency(&self, workload: &Workload) -> Option<Fault> {
        let slow = SlowLink { victims: NodeSpec::One, delay: Nanos::from_millis(20) }.into();
        let is_implied = self.resets_all() && !workload.implied_faults.is_empty();
        (is_implied && exposes(workload, self.role, slow_link::KIND.name)).then_some(slow)
    }

    /// Whether this fault is among those that break most systems, which are tried first.
    pub fn is_early(&self) -> bool {
        self.rank().0 <= 4
    }

    /// The faults that break most systems come first, and dependencies before the roles that use them.
    fn rank(&self) -> (u8, Reverse<Option<NodeId>>) {
        let kind = match self.form() {
            _ if matches!(self.victim, Victim::Node(_)) => 5,
            Fault::Partition(_) if self.is_long && self.victim == Victim::Leader => 0,
            Fault::Kill(_) => u8::from(!self.is_long),
            Fault::Http(_) | Fault::Split(_) | Fault::Recreate(_) if !self.is_long => 2,
            Fault::Pause(_) | Fault::Partition(_) | Fault::Reset(_) | Fault::Vanish(_)
                if self.is_long =>
            {
                3
            }
            Fault::PowerCut(_) | Fault::Terminate(_) | Fault::Disk(_) | Fault::Reset(_)
                if !self.is_long =>
            {
                4
            }
            _ => 6,
        };
        (kind, Reverse(self.group()))
    }
}

/// The faults whose length the workload leaves to chaos, and that leave no lasting change behind.
fn listable(workload: &Workload) -> Vec<Allowed> {
    let is_lasting = |form: &Fault| actions::is_action(form) || matches!(form, Fault::DateJump(_));
    let mut all = allowed::all(workload);
    all.retain(|allowed| allowed.source.has_default_length && !allowed.forms().any(is_lasting));
    all
}

/// Whether generated scripts can inject every fault of the workload, and each several times in one run.
pub(super) fn are_all(State { workload, faults, .. }: &State) -> bool {
    listable(workload).len() == workload.faults.len()
        && limits::of_scripts(workload).is_none()
        && faults.iter().all(|fault| !fault.is_spaced)
}

pub(super) fn role_of(workload: &Workload, node: NodeId) -> NodeId {
    let replica = workload.target.server().map_or(node.0, |server| server.replica_of(node));
    NodeId(node.0 + 1 - replica)
}

/// The nodes of the smallest cluster, grouped by their roles.
pub(super) fn nodes_by_role(workload: &Workload) -> Vec<Vec<NodeId>> {
    let nodes = workload.sizes().into_iter().min().unwrap_or(1);
    let nodes = Vec::from_iter((1..=nodes).map(NodeId));
    let is_peer =
        |one: &NodeId, other: &NodeId| role_of(workload, *one) == role_of(workload, *other);
    nodes.chunk_by(is_peer).map(<[NodeId]>::to_vec).collect()
}

/// A suffix for names that states the node's role, such as ` of db`. Empty if the workload has no roles.
pub(super) fn of_role(Workload { target, .. }: &Workload, node: NodeId) -> String {
    match target.server().and_then(|server| server.role_of(node)) {
        Some(role) if target.has_roles() => format!(" of {}", role.name),
        _ => String::new(),
    }
}

/// The words for a leader and a follower in names. If nodes do not report who leads, a script treats the node that
/// acknowledged the last write as the leader.
pub(super) fn victim_names(workload: &Workload) -> [&'static str; 2] {
    if scripts::reports_leaders(workload) {
        ["the leader", "a follower"]
    } else {
        ["the last writer", "another node"]
    }
}

/// A duration that outlasts the system's longest timeout, or `usual` if no timeout is known.
pub(super) fn long_outage(workload: &Workload, usual: Nanos) -> Nanos {
    let timeout = longest_timeout(workload).unwrap_or(usual);
    (timeout * 3).min(RETRIES.max(timeout * 5 / 4))
}

/// All faults with their victims and lengths, in the order in which they are tried.
pub(super) fn all(workload: &Workload, world: WorldKind) -> Vec<ListedFault> {
    let (roles, sources) = (nodes_by_role(workload), listable(workload));
    let mut list = List { workload, world, all: Vec::new() };
    for allowed in &sources {
        let (source, known) = (&allowed.source, list.all.len());
        let may_hit_all = workload.target.has_roles() && !allowed.on(NodeSpec::All).is_empty();
        for replicas in &roles {
            if replicas.iter().all(|node| !allowed.on(NodeSpec::Node(*node)).is_empty()) {
                let forms = allowed.on(NodeSpec::Node(replicas[0]));
                list.add_for_role(source, &forms, replicas);
                if may_hit_all && replicas.len() > 1 && matches!(forms[0], Fault::Kill(_)) {
                    list.add(source, &forms, replicas, Victim::Role);
                }
            }
        }
        let is_aimed = list.all.len() > known;
        let own = allowed.forms().filter(|form| !is_aimed || has_other_victims(form, workload));
        let own: Vec<_> = own.cloned().collect();
        // File these faults under the last role: links matter most between the first role and its dependencies.
        list.add(source, &own, &roles[roles.len() - 1], Victim::Own);
    }
    if let Some(first) = sources.first() {
        for replicas in &roles {
            list.add_for_role(&first.source, &implied(workload, &sources, replicas[0]), replicas);
        }
    }
    list.all.sort_by_key(ListedFault::rank);
    list.all
}

/// Extra faults for a workload that does not list its own: a full disk, a shutdown, a vanishing host, and connection resets.
fn implied(workload: &Workload, sources: &[Allowed], role: NodeId) -> Vec<Fault> {
    let victims = NodeSpec::Node(role);
    let reset = |share| Fault::from(Reset { victims, share, at: None, between: None });
    let mut faults = vec![Disk { victims, trouble: DiskTrouble::Full }.into()];
    if sources.iter().all(|allowed| allowed.source.kind != terminate::KIND.name)
        && may_kill(sources, role)
    {
        faults.push(Terminate { victims: Some(victims), stop: Stop::default() }.into());
    }
    faults.extend(may_vanish(workload, sources, role).then(|| Vanish { victims }.into()));
    if workload.faults.iter().any(|source| source.kind == reset::KIND.name) {
        faults.extend((workload.nodes > 1).then(|| reset(EVERY_SEGMENT)));
    } else if role > NodeId(1) {
        faults.extend([reset(Ppm(250_000)), reset(EVERY_SEGMENT)]);
    }
    faults.retain(|fault: &Fault| {
        workload.implied_faults.contains(&fault.kind())
            && exposes(workload, role, fault.kind())
            // A store may stop writing after a disk error, and only a script with health checks restarts it.
            && (limits::of_episodes(workload).is_none() || !matches!(fault, Fault::Disk(_)))
    });
    faults
}

/// Whether some kills of this node may also remove its host name (`vanish`), although the workload does not list that.
pub(super) fn may_vanish(workload: &Workload, sources: &[Allowed], node: NodeId) -> bool {
    workload.implied_faults.contains(&vanish::KIND.name)
        && exposes(workload, node, vanish::KIND.name)
        && may_kill(sources, node)
}

fn may_kill(sources: &[Allowed], node: NodeId) -> bool {
    sources.iter().any(|it| matches!(it.on(NodeSpec::Node(node))[..], [Fault::Kill(_), ..]))
}

/// Whether this fault hits several nodes at once, so that no fault of a single node covers it.
fn has_other_victims(form: &Fault, workload: &Workload) -> bool {
    if let Fault::Partition(partition) = form {
        return workload.nodes > 2
            && !workload.target.has_roles()
            && !matches!(partition.shape, Shape::One | Shape::Leader);
    }
    workload.nodes > 1 && form.kills() && form.clone().victims_mut().copied() == Some(NodeSpec::All)
}

struct List<'a> {
    workload: &'a Workload,
    world: WorldKind,
    all: Vec<ListedFault>,
}

impl List<'_> {
    fn has_leader(&self, replicas: &[NodeId]) -> bool {
        replicas.len() > 1
            && (!self.workload.target.has_roles() || scripts::reports_leaders(self.workload))
            && limits::of_episodes(self.workload).is_none()
    }

    fn add_for_role(&mut self, source: &Source, forms: &[Fault], replicas: &[NodeId]) {
        self.add(source, forms, replicas, Victim::Leader);
        if self.has_leader(replicas) && source.has_default_interval {
            self.add(source, forms, replicas, Victim::Follower);
        }
        // Also try each node by name: one replica founded the cluster, or comes first in its clients' configuration.
        if replicas.len() > 1
            && matches!(forms, [Fault::Kill(_) | Fault::Pause(_) | Fault::Partition(_), ..])
        {
            for node in replicas {
                self.add(source, forms, replicas, Victim::Node(*node));
            }
        }
    }

    fn add(&mut self, source: &Source, forms: &[Fault], replicas: &[NodeId], victim: Victim) {
        let mut by_label = BTreeMap::<_, Vec<_>>::new();
        for form in forms {
            if form.trouble().and_then(self.world.limits(Storage::Kernel)).is_none() {
                by_label.entry(label(form)).or_default().push(form.clone());
            }
        }
        for (label, forms) in by_label {
            let brief = ListedFault {
                name: format!("{label}{}", self.describe(victim, replicas, &forms[0])),
                forms,
                role: replicas[0],
                replicas: replicas.to_vec(),
                victim,
                lasts: source.lasts,
                is_long: false,
                is_spaced: !source.has_default_interval,
                has_episodes: source.has_default_interval
                    && limits::of_episodes(self.workload).is_none(),
                label,
            };
            if self.causes_timeouts(&brief) {
                let mut lasts = long_outage(self.workload, source.lasts);
                if matches!((brief.form(), victim), (Fault::Pause(_), Victim::Leader))
                    && limits::of_minutes(self.workload, self.world).is_none()
                {
                    lasts = lasts.max(LEASES);
                }
                self.all.push(ListedFault { lasts, is_long: true, ..brief.clone() });
                if matches!(victim, Victim::Node(_) | Victim::Role)
                    || brief.resets_all()
                    || matches!(brief.form(), Fault::Vanish(_))
                {
                    continue;
                }
            }
            self.all.push(brief);
        }
    }

    fn describe(&self, victim: Victim, replicas: &[NodeId], form: &Fault) -> String {
        let target = &self.workload.target;
        let (role, [leader, follower]) =
            (of_role(self.workload, replicas[0]), victim_names(self.workload));
        match victim {
            Victim::Leader if self.has_leader(replicas) => format!(" of {leader}{role}"),
            Victim::Leader => role,
            Victim::Follower => format!(" of {follower}{role}"),
            Victim::Node(node) => format!(" of {}", target.names().of(node)),
            Victim::Role => format!(" of all nodes{role}"),
            Victim::Own if has_other_victims(form, self.workload) => " of several nodes".to_owned(),
            Victim::Own => String::new(),
        }
    }

    /// Whether a program under test waits for the victim, so that the length of the fault matters.
    fn causes_timeouts(&self, fault: &ListedFault) -> bool {
        let has_peer = self.workload.nodes > 1 || self.workload.target.has_client_program();
        match fault.form() {
            Fault::Pause(_) | Fault::Partition(_) | Fault::SlowLink(_) | Fault::Http(_) => true,
            Fault::Reset(_) | Fault::Vanish(_) => has_peer,
            form @ (Fault::Kill(_) | Fault::PowerCut(_)) => {
                has_peer && !has_other_victims(form, self.workload)
            }
            _ => false,
        }
    }
}

/// The name of a fault variant. Variants with different names are tried separately.
fn label(form: &Fault) -> &'static str {
    match form {
        Fault::Disk(disk) => match disk.trouble {
            DiskTrouble::Slow { .. } => "slow disk",
            DiskTrouble::Full => "full disk",
            DiskTrouble::Broken => "failed fsync",
            DiskTrouble::BitFlip => "bit flip",
            DiskTrouble::Unreadable => "read error",
        },
        Fault::Http(http) => match (http.failure.outcome, http.failure.is_after) {
            (Outcome::Status(_), false) => "HTTP error",
            (Outcome::Status(_), true) => "HTTP error after a request took effect",
            (Outcome::Delay(_), _) => "late HTTP response",
            (Outcome::Truncated, _) => "cut HTTP response",
        },
        Fault::Reset(reset) if reset.share == EVERY_SEGMENT => "reset of every connection",
        Fault::Links(_) => "bad links",
        Fault::Slow(_) => "slowdown",
        Fault::Clock(_) => "clock skew",
        other => other.kind(),
    }
}
