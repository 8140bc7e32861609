//! Which requests can explain that acknowledged data is gone.
//!
//! A request that certainly failed explains nothing. One with an unknown outcome is not over when its client gives up:
//! a paused node executes it when it resumes, and a server that responded with 504 may have left it with its database.
//! It is over once all nodes have been dead at the same time. That is known only for the HTTP requests of chaos itself,
//! because a client program, or the simulated network, may hold a request for longer.

use chaos_checker::Event;
use chaos_node::{Nanos, NodeId};
use chaos_plan::facts::Recorded;
use chaos_plan::facts::notes::Exchange;
use chaos_property::{Execution, FaultRecord, Operation};

/// Whether a `remove` can have taken effect between an add and a read.
pub(super) fn may_undo(remove: &Operation<'_>, add: &Operation<'_>, read: &Operation<'_>) -> bool {
    !remove.failed() && !remove.is_before(add) && !read.is_before(remove)
}

/// Dequeues with an unknown outcome. Each may have taken one message.
pub(super) struct Excuses {
    /// Those that are over first come first.
    unused: Vec<Excuse>,
}

struct Excuse {
    /// The index of its call.
    call: u64,
    /// From then on it cannot take effect.
    over: Nanos,
}

impl Excuses {
    pub(super) fn new(dequeues: &[Operation<'_>], execution: &Recorded) -> Excuses {
        let (restarts, exchanges) = (full_restarts(execution), Exchange::all(execution));
        let over = |dequeue: &Operation<'_>| {
            let end = dequeue.end.filter(|end| exchanges.contains_key(&end.index))?;
            restarts.iter().copied().filter(|restart| end.time.0 <= restart.0).min()
        };
        let excuse = |it: &Operation<'_>| Excuse {
            call: it.call.index,
            over: over(it).unwrap_or(Nanos::MAX),
        };
        let mut unused: Vec<_> = dequeues.iter().map(excuse).collect();
        unused.sort_by_key(|excuse| excuse.over);
        Excuses { unused }
    }

    /// Uses up a dequeue that can have taken the message of `enqueue` before the event with the index `before`. False
    /// if none is left. If `before` never decreases, as many messages as possible are excused.
    pub(super) fn take(&mut self, enqueue: &Event, before: u64) -> bool {
        let fits = |excuse: &Excuse| excuse.call < before && enqueue.time.0 <= excuse.over.0;
        let Some(found) = self.unused.iter().position(fits) else { return false };
        self.unused.remove(found);
        true
    }
}

/// The times at which a node restarted while all nodes were dead.
fn full_restarts(execution: &Execution) -> Vec<Nanos> {
    // The victim of a graceful shutdown runs on for an unknown part of its fault.
    let kills = || execution.faults.iter().filter(|it| chaos_plan::faults::is_sudden_death(it));
    let lasts = |kill: &FaultRecord, time| {
        kill.applied.is_some_and(|from| from < time) && kill.ended.is_none_or(|to| time <= to)
    };
    let is_dead = |node, time| kills().any(|it| it.victims.contains(&node) && lasts(it, time));
    let nodes = || (1..).map(NodeId).take(execution.nodes.len());
    let restarts = kills().filter_map(|kill| kill.ended);
    restarts.filter(|time| nodes().all(|node| is_dead(node, *time))).collect()
}
