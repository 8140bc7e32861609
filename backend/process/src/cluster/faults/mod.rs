//! The faults of a cluster: injects them, maintains the lasting ones such as slow nodes, and records their effects.

mod clocks;
mod command;
mod effects;
mod inject;
mod points;

pub(super) use inject::{Restart, advance_date};
pub(super) use points::watch_points;

use super::context::{Context, News, Timer};
use super::nodes::{Hold, Node, Nodes};
use crate::Signalled;
use chaos_node::{Nanos, NodeId, Observation};
use chaos_plan::faults::command::Stage;
use chaos_property::{FaultRecord, STOPPED};
use chaos_run::world::troubles::Harm;
use clocks::ClockFaults;
use command::{FaultCommand, Outcome};
use std::collections::{BTreeMap, BTreeSet};

/// How long a slowed node runs between two of its suspensions.
const SLICE: Nanos = Nanos::from_millis(1);
/// How often chaos polls the shell commands of `command` faults.
const POLL: Nanos = Nanos::from_millis(10);

#[derive(Default)]
pub(super) struct Faults {
    clocks: ClockFaults,
    harm: BTreeMap<usize, Harm>,
    commands: Vec<FaultCommand>,
    /// The indexes of the faults of links and machines that have not been healed yet.
    lasting: BTreeSet<usize>,
    /// For each fault and victim, a description of the effect, or of how the fault's command failed.
    outcomes: BTreeMap<usize, Vec<Result<String, String>>>,
    /// Nodes that had already exited when a fault hit them, and when that was.
    misses: Vec<(Nanos, NodeId)>,
    /// The faults that were injected during the boot.
    startup: Vec<FaultRecord>,
    /// When the `idle` fault, which only lets time pass, is over.
    idle_until: Nanos,
    /// For each node whose container is replaced at its next start, the index of that `recreate` fault.
    recreated: BTreeMap<NodeId, usize>,
}

impl Faults {
    /// When the faults of the boot were over, or zero if it had none.
    pub(super) fn end_of_startup(&self) -> Nanos {
        self.startup.iter().filter_map(|fault| fault.ended).max().unwrap_or_default()
    }

    /// Whether a fault was applied during the boot. A cluster that does not serve then has failed to recover from it.
    pub(super) fn have_hit_boot(&self) -> bool {
        self.startup.iter().any(|fault| fault.applied.is_some())
    }

    pub(super) fn record_startup(&mut self, records: Vec<FaultRecord>) {
        self.startup = records;
    }

    pub(super) fn idle_until(&self) -> Nanos {
        self.idle_until
    }

    /// How the shell command of a fault has failed, on the first victim where it did.
    pub(super) fn command_failure(&self, fault: usize) -> Option<&str> {
        self.outcomes
            .get(&fault)?
            .iter()
            .find_map(|outcome| outcome.as_ref().err())
            .map(String::as_str)
    }

    /// Replaces a node's container with a new one, if a `recreate` fault has asked for that.
    pub(super) fn before_start(
        &mut self,
        context: &Context,
        nodes: &mut Nodes,
        id: NodeId,
    ) -> Result<(), String> {
        if let Some(fault) = self.recreated.remove(&id) {
            let changes = nodes
                .recreate(context, id)
                .map_err(|error| format!("cannot recreate {id}: {error}"))?;
            self.outcomes.entry(fault).or_default().push(Ok(changes));
        }
        Ok(())
    }

    pub(super) fn after_start(&self, node: &Node) {
        self.clocks.started(node.id, || node.processes());
    }

    /// Counts the exit of a node as an effect of this fault.
    pub(super) fn count_exit(&mut self, fault: usize) {
        self.harm.entry(fault).or_default().ended += 1;
    }

    /// Kills a node or its remaining processes. If a fault had asked the node to exit, `outcome` is recorded for it.
    pub(super) fn kill_node(
        &mut self,
        context: &mut Context,
        node: &mut Node,
        outcome: &str,
        has_lost_power: bool,
    ) -> Signalled {
        let (now, id) = (context.now(), node.id);
        if node.may_exit && node.has_processes() {
            context.note(
                id,
                Observation::Note { topic: STOPPED.to_owned(), text: outcome.to_owned() },
            );
        }
        let (fault, signalled, crashed) = (
            node.shutdown().map(|it| it.fault),
            node.kill(now, has_lost_power),
            node.crashed().is_some(),
        );
        context.events.announce(News::Down { node: id, crashed });
        if let Some(fault) = fault {
            self.outcomes.entry(fault).or_default().push(Ok(format!("{id} {outcome}")));
            context.events.announce(News::Executed { fault, node: id });
        }
        signalled
    }

    /// Kills a node that still runs at the end of its grace period.
    pub(super) fn end_grace(&mut self, context: &mut Context, node: &mut Node, start: u32) {
        if let Some(grace) = node.shutdown().map(|it| it.grace)
            && node.runs(start)
        {
            let outcome = format!("was killed after its grace period of {grace}");
            self.kill_node(context, node, &outcome, false);
        }
    }

    /// Suspends a slowed node for `step` if `stops`, or else resumes it for `SLICE`. A timer then does the opposite.
    pub(super) fn slow_down(
        &mut self,
        context: &mut Context,
        node: &mut Node,
        fault: usize,
        step: Nanos,
        stops: bool,
    ) {
        if !stops {
            node.release(Hold::Slow(fault));
        } else if node.hold(Hold::Slow(fault)) == Signalled::Alive {
            self.harm.entry(fault).or_default().stops += 1;
        }
        context.after(
            if stops { step } else { SLICE },
            Timer::Slow { fault, node: node.id, step, stops: !stops },
        );
    }

    pub(super) fn tend_clock(&mut self, fault: usize, node: &Node) {
        self.clocks.tend(fault, node.id, &node.processes());
    }

    pub(super) fn poll_commands(&mut self, context: &mut Context, nodes: &mut Nodes) {
        for mut command in std::mem::take(&mut self.commands) {
            let (fault, node) = (command.fault, command.node);
            let is_disturbed = |node: &Node| node.is_held() || (node.is_killed() && !node.may_exit);
            if !self.lasting.is_empty() || nodes.iter().any(is_disturbed) {
                command.renew_deadline(context.now());
            }
            let outcome = match command.poll(&context.site, &*context.launcher, &mut nodes[node]) {
                None => {
                    self.commands.push(command);
                    continue;
                }
                Some(Outcome::Succeeded(Stage::Run)) => {
                    Some(Ok(format!("it succeeded for {node}")))
                }
                Some(Outcome::Succeeded(Stage::Heal)) => None,
                Some(Outcome::Failed(how)) => Some(Err(format!("for {node} it {how}"))),
                Some(Outcome::Inconclusive(reason)) => {
                    context.inconclusive(reason);
                    None
                }
            };
            self.outcomes.entry(fault).or_default().extend(outcome);
            context.events.announce(News::Executed { fault, node });
        }
        context.events.cancel(|timer| matches!(timer, Timer::Poll));
        if !self.commands.is_empty() {
            context.after(POLL, Timer::Poll);
        }
    }
}
