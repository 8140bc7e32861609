//! The one script that is not a slice: a follower misses many writes, returns, and is made the leader.
//!
//! A bad state transfer may show many failovers later, when that node happens to lead. No slice knows which outage it
//! was, and most have to win an election by luck.

use super::events::{Events, Injection, have_same_role};
use super::repetition::{fewer_writes, writes_for};
use super::{SCHEDULES, Search, plans};
use crate::facts::Recorded;
use crate::faults::{Fault, NodeSpec};
use crate::plan::Plan;
use crate::plan::rounds::MIN_REPETITIONS;
use crate::plan::script::{Act, NodeRef, SEND_WITHIN, Selection, except};
use chaos_node::{Nanos, NodeId, Op};
use std::collections::BTreeSet;

const BEHIND: &str = "behind";
const OTHER: &str = "other";
const OLD: &str = "old";
const CATCH_UP: Nanos = Nanos::from_secs(1);

impl Search<'_> {
    /// None if the failure does not need the many writes, because then a slice says more.
    pub(super) fn script_with_transfer(mut self) -> Option<(Plan, Recorded)> {
        self.left = usize::MAX;
        let all = Transfer::all(self.plan, self.events);
        let mut attempt = |transfer: Transfer, least: usize| {
            let acts = plans::unroll(self.plan, self.trials.targets, &transfer.acts(), 1)?;
            Some((transfer, self.failures(&acts, least)?, acts))
        };
        let (mut best, mut failures, mut acts) =
            all.into_iter().find_map(|transfer| attempt(transfer, SCHEDULES - 1))?;
        if attempt(best.with_writes(0), failures.len()).is_some() {
            return None;
        }
        if let Some(fewer) = fewer_writes(best.writes)
            .find_map(|writes| attempt(best.with_writes(writes), failures.len()))
        {
            (best, failures, acts) = fewer;
        }
        for simplify in [Transfer::without_failover, Transfer::without_old_values] {
            if let Some(simpler) = attempt(simplify(&best), failures.len()) {
                (best, failures, acts) = simpler;
            }
        }
        self.execute(&acts, &failures)
    }
}

/// Steps around a burst of one write.
#[derive(Clone)]
pub(super) struct Transfer {
    before: Vec<Act>,
    write: Act,
    writes: usize,
    after: Vec<Act>,
}

impl Transfer {
    /// One for each kind of outage that a replica had. A partition comes first, because a message may outlast the others.
    pub(super) fn all(plan: &Plan, events: &Events) -> Vec<Transfer> {
        if events.acknowledged_writes().count() < MIN_REPETITIONS {
            return Vec::new();
        }
        let mut outages = Vec::from_iter(events.injections.iter().rev());
        outages.retain(|outage| outage.fault.silences());
        outages.sort_by_key(|outage| {
            (!matches!(outage.fault, Fault::Partition(_)), outage.fault.kills())
        });
        let mut kinds = BTreeSet::new();
        let of_new_kind = |outage: &Injection| {
            let transfer = Transfer::new(plan, events, outage)?;
            kinds.insert(outage.fault.kind()).then_some(transfer)
        };
        outages.into_iter().filter_map(of_new_kind).collect()
    }

    fn new(plan: &Plan, events: &Events, outage: &Injection) -> Option<Transfer> {
        let (victim, mut fault) = (outage.victim?, outage.fault.clone());
        let (replicas, rest): (Vec<_>, Vec<_>) =
            (1..=plan.nodes).map(NodeId).partition(|node| have_same_role(plan, *node, victim));
        if replicas.len() < 2 {
            return None;
        }
        if let Some(victims) = fault.victims_mut() {
            *victims = NodeSpec::One;
        }
        let inject = |node: NodeRef, spared: &[&str], name: &str| {
            let mut on = Selection { nodes: vec![node], ..except(spared) };
            on.not.extend(rest.iter().copied().map(NodeSpec::Node).map(NodeRef::Spec));
            let (fault, name) = (fault.clone(), Some(name.to_owned()));
            Act::Inject { fault, draw: outage.draw, on: Some(on), lasts: None, name }
        };
        let end = |name: &str| Act::End { name: name.to_owned() };

        // Only the snapshot has the last value of the probe's key.
        let missing = events.core.first().map(|index| &events.requests[*index]);
        let probe = missing.filter(|write| !write.is_read).or(events.write_beside(plan, None))?;
        let filler = events.write_beside(plan, Some(&probe.op.key))?;
        let send = |op: &Op, once: bool, not: &[&str]| {
            Act::send(op.clone(), once, except(not), SEND_WITHIN, true)
        };
        let fill = |not: &[&str]| send(&filler.op, filler.once, not);
        let before = vec![
            fill(&[]),
            send(&probe.op, probe.once, &[]),
            inject(NodeRef::Follower, &[], BEHIND),
            send(&probe.op, probe.once, &[BEHIND]),
        ];
        let mut after = vec![end(BEHIND), Act::Wait { time: CATCH_UP }, fill(&[])];
        if replicas.len() > 2 {
            // The other follower cannot win if it misses a write.
            after.extend([inject(NodeRef::Follower, &[BEHIND], OTHER), fill(&[OTHER])]);
            after.extend([
                inject(NodeRef::Spec(NodeSpec::Leader), &[BEHIND, OTHER], OLD),
                end(OTHER),
            ]);
        } else {
            after.push(inject(NodeRef::Spec(NodeSpec::Leader), &[BEHIND], OLD));
        }
        after.push(send(&plan.read_of(&probe.op.key).op, false, &[OLD]));
        let writes = writes_for(events.requests.len());
        Some(Transfer { before, write: fill(&[BEHIND]), writes, after })
    }

    fn with_writes(&self, writes: usize) -> Transfer {
        Transfer { writes, ..self.clone() }
    }

    /// It ends when the follower has caught up.
    fn without_failover(&self) -> Transfer {
        Transfer { after: self.after[..2].to_vec(), ..self.clone() }
    }

    /// It has no write before the outage.
    fn without_old_values(&self) -> Transfer {
        let steps = self.before.iter().skip_while(|act| matches!(act, Act::Send { .. }));
        Transfer { before: steps.cloned().collect(), ..self.clone() }
    }

    pub(super) fn acts(&self) -> Vec<Act> {
        [self.before.clone(), vec![self.write.clone(); self.writes], self.after.clone()].concat()
    }
}
