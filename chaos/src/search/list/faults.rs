//! The first dimension of a situation: each fault of the workload, with its victim and its length.

use crate::faults::disk::DiskTrouble;
use crate::faults::partition::Shape;
use crate::faults::reset::{self, Reset};
use crate::faults::{Fault, NodeSpec};
use crate::network::Ppm;
use crate::search::allowed::{self, Allowed};
use crate::search::situation::Victim;
use crate::search::{patterns, sweep};
use crate::workload::Workload;
use chaos_node::{Nanos, NodeId};
use std::collections::BTreeMap;

#[derive(Clone)]
pub(super) struct ListedFault {
    /// Each episode samples one.
    pub forms: Vec<Fault>,
    /// The first node of the role in whose runs it is injected.
    pub role: NodeId,
    pub victim: Victim,
    pub lasts: Nanos,
    pub is_long: bool,
    /// Such as `kill of db`. The brief and the long fault share it.
    pub name: String,
}

impl ListedFault {
    pub fn form(&self) -> &Fault {
        &self.forms[0]
    }

    pub fn is_crash(&self) -> bool {
        self.victim != Victim::Own && matches!(self.form(), Fault::Kill(_) | Fault::PowerCut(_))
    }
}

/// The faults whose timing the workload leaves to chaos, and that leave no lasting change behind.
pub(super) fn listable(workload: &Workload) -> Vec<Allowed> {
    let mut all = allowed::all(workload);
    all.retain(|allowed| {
        let is_lasting =
            |form: &Fault| matches!(form, Fault::Wipe(_) | Fault::Command(_) | Fault::DateJump(_));
        allowed.source.has_default_length
            && allowed.source.has_default_interval
            && !allowed.forms().any(is_lasting)
    });
    all
}

pub(super) fn role_of(workload: &Workload, node: NodeId) -> NodeId {
    let replica = workload.target.server.as_ref().map_or(node.0, |server| server.replica_of(node));
    NodeId(node.0 + 1 - replica)
}

pub(super) fn all(workload: &Workload) -> Vec<ListedFault> {
    let nodes = workload.sizes().into_iter().min().unwrap_or(1);
    let mut roles = BTreeMap::<NodeId, Vec<NodeId>>::new();
    for node in (1..=nodes).map(NodeId) {
        roles.entry(role_of(workload, node)).or_default().push(node);
    }
    let (mut listed, sources) = (Listed { workload, all: Vec::new() }, listable(workload));
    for allowed in &sources {
        let (lasts, known) = (allowed.source.lasts, listed.all.len());
        for (&role, replicas) in &roles {
            if replicas.iter().all(|node| !allowed.on(NodeSpec::Node(*node)).is_empty()) {
                listed.add_for_role(&allowed.on(NodeSpec::Node(role)), replicas, lasts);
            }
        }
        let is_aimed = listed.all.len() > known;
        let own = allowed.forms().filter(|form| !is_aimed || has_other_victims(form, workload));
        let own: Vec<_> = own.cloned().collect();
        // A restart of all nodes repairs the first role too. Links matter most between it and its dependencies.
        let role =
            if own.iter().any(Fault::kills) { NodeId(1) } else { role_of(workload, NodeId(nodes)) };
        let of = if is_aimed { " of several nodes" } else { "" };
        listed.add(&own, (role, Victim::Own), of, lasts);
    }
    if workload.has_default_faults
        && sources.iter().all(|allowed| allowed.source.kind != reset::KIND.name)
        && let Some((server, first)) = workload.target.server.as_ref().zip(sources.first())
    {
        let reset =
            [Reset { victims: NodeSpec::One, share: Ppm(250_000), at: None, between: None }.into()];
        for replicas in
            roles.values().skip(1).filter(|replicas| server.exposes(replicas[0], reset::KIND.name))
        {
            listed.add_for_role(&reset, replicas, first.source.lasts);
        }
    }
    listed.all
}

/// Whether a form does what no fault of one node does.
fn has_other_victims(form: &Fault, workload: &Workload) -> bool {
    if let Fault::Partition(partition) = form {
        return workload.nodes > 2
            && !workload.target.has_roles()
            && !matches!(partition.shape, Shape::One | Shape::Leader);
    }
    workload.nodes > 1 && form.kills() && form.clone().victims_mut().copied() == Some(NodeSpec::All)
}

struct Listed<'a> {
    workload: &'a Workload,
    all: Vec<ListedFault>,
}

impl Listed<'_> {
    fn add_for_role(&mut self, forms: &[Fault], replicas: &[NodeId], lasts: Nanos) {
        let (target, role) = (&self.workload.target, replicas[0]);
        let name = target.server.as_ref().and_then(|server| server.role_of(role));
        let of = name
            .filter(|_| target.has_roles())
            .map(|role| format!(" of {}", role.name))
            .unwrap_or_default();
        if replicas.len() > 1 && (!target.has_roles() || patterns::reports_leaders(self.workload)) {
            self.add(forms, (role, Victim::Leader), &format!(" of the leader{of}"), lasts);
            self.add(forms, (role, Victim::Follower), &format!(" of a follower{of}"), lasts);
        } else {
            self.add(forms, (role, Victim::Leader), &of, lasts);
        }
    }

    fn add(&mut self, forms: &[Fault], (role, victim): (NodeId, Victim), of: &str, lasts: Nanos) {
        let mut by_name = BTreeMap::<_, Vec<_>>::new();
        for form in forms {
            by_name.entry(name(form)).or_default().push(form.clone());
        }
        for (name, forms) in by_name {
            let brief = ListedFault {
                forms,
                role,
                victim,
                lasts,
                is_long: false,
                name: format!("{name}{of}"),
            };
            let long = ListedFault {
                lasts: sweep::long_outage(self.workload, lasts),
                is_long: true,
                ..brief.clone()
            };
            self.all.push(brief);
            if self.causes_timeouts(&long) {
                self.all.push(long);
            }
        }
    }

    /// Whether a program under test waits for the victim, so that the length of the fault matters.
    fn causes_timeouts(&self, fault: &ListedFault) -> bool {
        let has_peer = self.workload.nodes > 1 || self.workload.target.has_client_program();
        match fault.form() {
            Fault::Pause(_) | Fault::Partition(_) | Fault::SlowLink(_) | Fault::Http(_) => true,
            Fault::Reset(_) => has_peer,
            _ => has_peer && fault.is_crash(),
        }
    }
}

/// Forms with different names are tried separately.
fn name(form: &Fault) -> &'static str {
    match form {
        Fault::Disk(disk) => match disk.trouble {
            DiskTrouble::Slow { .. } => "slow disk",
            DiskTrouble::Full => "full disk",
            DiskTrouble::Broken => "failed fsync",
            DiskTrouble::BitFlip => "bit flip",
            DiskTrouble::Unreadable => "read error",
        },
        Fault::Links(_) => "bad links",
        Fault::Slow(_) => "slowdown",
        Fault::Clock(_) => "clock skew",
        other => other.kind(),
    }
}
