//! Measures the maximum size of the values that a program stores.
//!
//! A program that refuses or truncates a long value has reached its limit, and one that exits at the first text value accepts only
//! numbers. Neither is a failure. But a program that stores short texts must not crash on a long one.

use super::lab::{Lab, Purpose};
use super::vary::on_behalf_of;
use crate::check::Property;
use crate::check::control::without_faults;
use crate::client::padding::{self, MAX_SIZE, SIZE_RANGES};
use crate::client::to_checker;
use crate::plan::script::{Act, Condition, ScriptStep, Selection};
use crate::plan::{ClientPlan, Plan, PlannedOperation, ReadNodes};
use crate::workload::Workload;
use chaos_node::{Nanos, Op, Value, is_compare_and_set};
use chaos_property::{Execution, Timeline};
use std::cmp::Reverse;

/// The delay before a value is read back, because a read may lag behind its write.
const LAG: Nanos = Nanos::from_millis(50);
const LIMIT: Nanos = Nanos::from_secs(60);

/// For each range of sizes, shortest first, two numbers that the client pads to values near the top of that range.
fn rounds() -> impl Iterator<Item = [u64; 2]> {
    (1..=SIZE_RANGES).rev().map(|first| {
        let mut numbers: Vec<_> = (0..100).map(|turn| first + turn * SIZE_RANGES).collect();
        numbers.sort_by_key(|number| Reverse(padding::size_of(*number, MAX_SIZE)));
        [numbers[1], numbers[0]]
    })
}

fn text(number: u64) -> Value {
    Value::Text(number.to_string())
}

/// The plan of the measurement, on the cluster of `run`: one client writes ever longer values, and reads each back.
pub fn plan(workload: &Workload, run: &Plan) -> Option<Plan> {
    let (write, key) = (workload.padded_write()?, run.load.final_reads.first()?);
    let mut used = workload.choices.operations.iter().flatten();
    let compare = used.find(|(operation, weight)| *weight > 0 && is_compare_and_set(operation.f));
    let send = |f: &str, value| PlannedOperation {
        op: Op { f: f.to_owned(), key: key.clone(), value },
        ..run.read_of(key)
    };
    let mut operations = Vec::new();
    for [first, last] in rounds().map(|numbers| numbers.map(text)) {
        match compare {
            Some((compare, _)) => operations.extend([
                send(write.f, first.clone()),
                send(compare.f, Value::List(vec![first, last])),
            ]),
            None => operations.push(send(write.f, last)),
        }
        operations.push(PlannedOperation { at: LAG, ..run.read_of(key) });
    }
    let acts = [
        Act::Load { operations, to: Selection::default(), retry: false },
        Act::Await {
            condition: Condition::Idle,
            of: Selection::default(),
            within: LIMIT,
            optional: true,
        },
    ];
    let mut plan = without_faults(run)
        .with_script(acts.map(|act| ScriptStep::new(0, act)).into())
        .with_clients(vec![ClientPlan { operations: Vec::new() }])
        .with_duration(LIMIT)
        .with_checks(
            run.oracle
                .checks
                .iter()
                .copied()
                .filter(|check| *check == Property::NO_CRASH)
                .collect(),
        )
        .edited(|new| {
            new.load.max_value_size = MAX_SIZE;
            new.load.final_reads = vec![key.clone()];
            new.load.policy.sticky = false;
        });
    plan.baseline.operations.clear();
    plan.schedule.wait.awaits_convergence = false;
    if plan.tries_each_node() {
        plan.load.read_nodes = ReadNodes::Any;
    }
    Some(on_behalf_of(run, "long values", plan))
}

/// Measures the maximum size of values for later runs. `None` if the experiment was stopped.
pub async fn max_size(lab: Lab, plan: Plan) -> Option<u32> {
    let unchecked = plan.clone().with_checks(Vec::new());
    let execution = lab.execute(Purpose::ValueSize, unchecked).await?.execution;
    let size = accepted_size(&execution);
    if size > 0 && execution.nodes.iter().any(|node| node.crashed.is_some()) {
        // A long value crashed a node. Repeat the trial with `no-crash` checked, so that the crash is reported as a failure.
        lab.execute(Purpose::ValueSize, plan).await?;
    }
    Some(size)
}

fn accepted_size(execution: &Execution) -> u32 {
    let operations = Timeline::of(execution).operations;
    let is_intact = |number: u64| {
        let value = to_checker(&text(number));
        let mut reads = operations.iter().filter(|operation| operation.call.value.is_nil());
        reads.any(|read| read.ok().is_some_and(|end| end.value == value))
            && operations
                .iter()
                .all(|operation| operation.call.value != value || operation.ok().is_some())
    };
    match rounds().take_while(|[_, last]| is_intact(*last)).count() as u64 {
        0 => 0,
        SIZE_RANGES => MAX_SIZE,
        passed => {
            // Use half of the longest accepted size, to leave room for appends and longer keys.
            let size = (MAX_SIZE >> (2 * (SIZE_RANGES - passed))) / 2;
            size - size % 10_u32.pow(size.ilog10())
        }
    }
}
