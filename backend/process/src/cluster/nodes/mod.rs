//! The nodes of a cluster: their processes, output, disks and names.

mod claim;
mod disk;
mod dns;
mod election;
mod lifecycle;
mod localhost;
mod log;
mod network;
mod node;
mod service;
mod shutdown;

pub(super) use disk::{Disk, describe_power_cut};
pub(super) use lifecycle::{Exited, check_exit, launch};
pub(super) use node::{Ended, Hold, Node};
pub(super) use service::{STEADY, Service};

use super::context::{Context, News};
use crate::launcher::Output;
use crate::node::any_has_exited;
use crate::{NodeProcess, Sizes};
use chaos_connection::http::Answer;
use chaos_logs::election::Report;
use chaos_node::{Nanos, NodeId, Observation};
use chaos_plan::facts::notes::LOGGED;
use chaos_property::Traced;
use chaos_run::world::troubles::Harm;
use claim::Claimants;
use election::Election;
use std::collections::BTreeMap;
use std::io;
use std::ops::{Index, IndexMut};
use std::slice;

/// How many bytes of observations (reports of roles, log entries and the like) one node may print, and all nodes
/// together. Observations stay in memory until the run is checked.
const MOST_OF_NODE: usize = 32 << 20;
const MOST_OF_RUN: usize = 64 << 20;

pub struct Nodes {
    /// The nodes in the order of their ids, n1 first.
    all: Vec<Node>,
    /// The total size of the observations that all nodes have reported, in bytes.
    observed: usize,
    pub(super) election: Option<Election>,
}

impl Index<NodeId> for Nodes {
    type Output = Node;

    fn index(&self, id: NodeId) -> &Node {
        &self.all[usize::from(id.0) - 1]
    }
}

impl IndexMut<NodeId> for Nodes {
    fn index_mut(&mut self, id: NodeId) -> &mut Node {
        &mut self.all[usize::from(id.0) - 1]
    }
}

impl Nodes {
    /// Creates the nodes of a cluster without starting them.
    pub(super) fn new(context: &Context) -> Nodes {
        let spec = &context.site.spec;
        let node = |id| Node::new(id, spec, context.launcher.lifecycle(id).map(Service::new));
        Nodes {
            all: spec.node_ids().map(node).collect(),
            observed: 0,
            election: Election::new(context),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.all.len()
    }

    pub(super) fn iter(&self) -> slice::Iter<'_, Node> {
        self.all.iter()
    }

    /// The number of nodes that listen on a TCP port.
    pub(super) fn listening(&self) -> usize {
        self.iter().filter(|node| node.listens()).count()
    }

    /// A counter that grows with each start, kill or known exit of a node. Comparing it shows whether any happened.
    pub(super) fn changes(&self) -> u64 {
        let of =
            |node: &Node| 2 * u64::from(node.starts()) + u64::from(node.running_since().is_none());
        self.iter().map(of).sum()
    }

    /// Whether any node is shutting down, or has just exited without chaos having handled the exit yet.
    pub(super) fn has_exiting(&mut self) -> bool {
        self.iter_mut().any(|node| {
            node.running_since().is_some()
                && (node.shutdown().is_some() || !node.runs(node.starts()))
        })
    }

    pub(super) fn iter_mut(&mut self) -> slice::IterMut<'_, Node> {
        self.all.iter_mut()
    }

    /// Kills the remaining processes of each node that has exited.
    pub(super) fn sweep(&mut self) {
        // Usually no process has exited, which a single system call can confirm.
        let mut processes = self.iter().flat_map(|node| &node.processes);
        if processes.any(NodeProcess::is_reaped) || any_has_exited() {
            self.iter_mut().for_each(Node::sweep);
        }
    }

    /// Fails if a node's own files have filled its disk, whose size is limited in a deterministic run.
    pub(super) fn check_disk(&mut self, context: &Context, id: NodeId) -> Result<(), String> {
        if self[id].disk.has_run_out() {
            let sizes = Sizes::of(&context.site.spec.target, context.launcher.manifest());
            // Forget all crashes: the disk that chaos provides was too small, so they are not bugs of the system.
            self.iter_mut().for_each(|node| node.crashed = None);
            return Err(format!("{id}: {}", sizes.out_of_space()));
        }
        Ok(())
    }

    /// Suspends all nodes before the final kill. A node that exits on seeing a peer die would look like a crash.
    pub(super) fn freeze(&mut self) {
        self.iter_mut().for_each(Node::sweep);
        self.iter().for_each(Node::freeze);
    }

    /// Kills all nodes.
    pub(super) fn end(&mut self, context: &mut Context, now: Nanos) -> Vec<Ended> {
        context.read_assertions();
        self.iter_mut().map(|node| node.end(now)).collect()
    }

    /// Adds the counts of disk operations and DNS lookups that each fault has affected to `harm`.
    pub(super) fn add_harm(&self, harm: &mut BTreeMap<usize, Harm>) {
        for node in self.iter() {
            node.disk.add_harm(harm);
            if let Some(server) = &node.name_server {
                server.add_harm(harm);
            }
        }
    }

    /// Records the lines that `never_logged` forbids.
    pub(super) fn record_forbidden_lines(&mut self, context: &mut Context) {
        for node in self.iter_mut() {
            for (time, text) in node.output.matches.drain(..) {
                let observation = Observation::Note { topic: LOGGED.to_owned(), text };
                context.recorder.observe(Traced { time, node: node.id, clock: time, observation });
            }
        }
    }

    pub(super) fn have_forbidden_line(&self) -> bool {
        self.iter().any(|node| !node.output.matches.is_empty())
    }

    /// Handles whole lines of a node's output. An error ends the run.
    pub(super) fn printed(
        &mut self,
        context: &mut Context,
        node: NodeId,
        start: u32,
        bytes: &[u8],
    ) -> Result<(), String> {
        let (launcher, site) = (context.launcher.clone(), context.site.clone());
        for line in chaos_backend_events::lines(bytes) {
            if let Some(election) = &mut self.election
                && let Some(report) = election.rules.line(String::from_utf8_lossy(line).trim_end())
            {
                self.reported(context, node, start, &report);
            }
            launcher.software().read(line, site.place(node), &mut |output| {
                self.output(context, node, start, line, output);
            });
        }
        self.within_limits(node)
    }

    /// Handles the result of a `status` request.
    pub(super) fn responded(
        &mut self,
        context: &mut Context,
        node: NodeId,
        start: u32,
        response: io::Result<Answer>,
    ) {
        let is_current = self[node].is_at(start);
        let Some(election) = &mut self.election else { return };
        election.last_status = Some(match &response {
            Ok(answer) => {
                format!("{node} responded to `status` with {} {}", answer.status, answer.excerpt())
            }
            Err(error) => format!("{node} did not respond to `status`: {error}"),
        });
        let report =
            response.ok().and_then(|it| election.rules.response(it.is_success(), &it.body));
        if is_current && let Some(note) = election.observer.polled(node, report.is_some()) {
            self.output(context, node, start, &[], Output::Observed(note, None));
        }
        if let Some(report) = report {
            self.reported(context, node, start, &report);
        }
    }

    fn reported(&mut self, context: &mut Context, node: NodeId, start: u32, report: &Report) {
        // Check for exits first: an old leader's exit must be recorded before its successor's report that it leads.
        self.check_claims(context);
        let is_current = self[node].is_at(start);
        let Some(election) = &mut self.election else { return };
        let news = election.observer.observe(node, report, is_current);
        if !election.observer.leads_by_log(node) {
            election.claims.remove(&node);
        } else if is_current {
            election
                .claims
                .insert(node, Claimants::of(&self.all[usize::from(node.0) - 1], context));
        }
        for (about, observation) in news {
            let start = if about == node { start } else { self[about].starts };
            // Skip reports about another node that is down, because a follower may still name a dead leader.
            if about == node || self[about].is_at(start) {
                self.output(context, about, start, &[], Output::Observed(observation, None));
            }
        }
    }

    /// Records each leader whose leading process may have exited, although other processes of its node still run.
    pub(super) fn check_claims(&mut self, context: &mut Context) {
        let Some(election) = &mut self.election else { return };
        for node in self.all.iter().filter(|node| node.running_since().is_some()) {
            if election.claims.get_mut(&node.id).is_some_and(Claimants::has_lost_one)
                && let Some(note) = election.observer.doubt_claim(node.id)
            {
                context.note(node.id, note);
            }
        }
    }

    /// At the first fault, trusts a sole leader again whose child processes have exited so far, if a process that may
    /// have logged its election is left. Without faults a leader has no reason to exit, but forked workers do.
    pub(super) fn prepare_for_fault(&mut self, context: &mut Context) {
        if self.election.as_ref().is_none_or(|election| election.has_seen_fault) {
            return;
        }
        self.check_claims(context);
        let Some(election) = &mut self.election else { return };
        election.has_seen_fault = true;
        for (node, _) in election.claims.iter().filter(|(_, claimants)| claimants.has_survivor()) {
            if let Some(note) = election.observer.restore_claim(*node) {
                context.note(*node, note);
            }
        }
    }

    /// Counts bytes of observations towards the limits.
    pub(super) fn charge(&mut self, node: NodeId, bytes: usize) {
        self[node].observed += bytes;
        self.observed += bytes;
    }

    pub(super) fn within_limits(&self, node: NodeId) -> Result<(), String> {
        let (who, most) = match () {
            () if self[node].observed > MOST_OF_NODE => (node.to_string(), MOST_OF_NODE),
            () if self.observed > MOST_OF_RUN => ("the nodes".to_owned(), MOST_OF_RUN),
            () => return Ok(()),
        };
        Err(format!("{who} printed more than {} MiB of observations", most >> 20))
    }

    fn output(
        &mut self,
        context: &mut Context,
        id: NodeId,
        start: u32,
        line: &[u8],
        output: Output,
    ) {
        let (now, epoch) = (context.now(), context.site.arena.epoch());
        if matches!(output, Output::Observed(..) | Output::Reached(_)) {
            self.charge(id, line.len().max(size_of::<Traced>()));
            if self.within_limits(id).is_err() {
                return;
            }
        }
        let node = &mut self[id];
        match output {
            Output::Log => node.log(line, now),
            Output::Ready if node.starts == start => (node.ready, node.is_joining) = (true, false),
            Output::Ready => {}
            // Drop a late line of an earlier start. Without a timestamp it would seem newer than the next start's.
            Output::Observed(observation, None)
                if observation.is_passive() && node.starts != start => {}
            Output::Observed(observation, times) => {
                // A line may be read after its node was killed. It counts for the checks, but not for the faults.
                let is_current = node.is_at(start);
                // Cap the node's own timestamp, so that no observation lies in the future.
                let (time, clock) = times
                    .map_or((now, now), |(at, clock)| (at.saturating_sub(epoch).min(now), clock));
                context.events.announce(News::Observed {
                    index: context.recorder.trace().len(),
                    is_current,
                    has_time: times.is_some(),
                });
                context.recorder.observe(Traced { time, node: id, clock, observation });
            }
            Output::Reached(mark) => context.recorder.reach(mark),
            Output::Sent(sent) => context.recorder.count_sent(id, start, sent),
            // Ignore a killed node's last line if it is incomplete, because the kill may have cut it off.
            Output::Unreadable(..) if !node.is_at(start) && !line.ends_with(b"\n") => {}
            Output::Unreadable(what, why) => {
                context.inconclusive(format!("{id} printed an unreadable {what}: {why}"));
            }
        }
    }
}
