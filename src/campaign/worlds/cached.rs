//! A cache of recent deterministic executions. Shrinking and measuring a failure often start from a plan that just ran.

use chaos::facts::Recorded;
use chaos::plan::Plan;
use chaos_os::sync::lock;
use std::collections::VecDeque;
use std::sync::Mutex;

/// The approximate memory limit of the cache, in bytes.
const CAPACITY: usize = 32 << 20;
const EVENT_BYTES: usize = 200;

/// The cached plans with their executions, the oldest first.
#[derive(Default)]
pub struct Executions(Mutex<VecDeque<(Plan, Recorded)>>);

impl Executions {
    pub fn add(&self, plan: &Plan, execution: &Recorded) {
        // An inconclusive execution is not cached, because its cause, such as a timeout on the host, need not occur again.
        if execution.trouble.is_some() || size(plan, execution) > CAPACITY {
            return;
        }
        let mut all = lock(&self.0);
        all.push_back((plan.clone(), execution.clone()));
        while all.iter().map(|(plan, execution)| size(plan, execution)).sum::<usize>() > CAPACITY {
            all.pop_front();
        }
    }

    /// Looks up a plan. Returns the cached plan, which includes the busy loops that its execution found, and that execution.
    pub(super) fn find(&self, plan: &Plan) -> Option<(Plan, Recorded)> {
        let wanted = essence(plan);
        let is_same = |known: &Plan| {
            known.id.seed == plan.id.seed
                && known.schedule.duration == plan.schedule.duration
                && essence(known) == wanted
        };
        lock(&self.0).iter().rfind(|(known, _)| is_same(known)).cloned()
    }
}

/// The plan as a cache key: without its recorded busy loops, which each execution finds by itself.
fn essence(plan: &Plan) -> Plan {
    let mut plan = plan.clone();
    if let Some(machine) = &mut plan.exact.machine {
        machine.loops = None;
    }
    plan
}

fn size(plan: &Plan, execution: &Recorded) -> usize {
    let events = 100 + plan.script().len() + execution.history.len() + execution.trace.len();
    events * EVENT_BYTES + execution.nodes.iter().map(|node| node.stderr.len()).sum::<usize>()
}
