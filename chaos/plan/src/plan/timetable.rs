//! Converts a generated script into a fixed schedule of operations and faults, with the times of one of its executions.
//!
//! Shrinking needs a fixed schedule to move single operations, and so does a re-execution of the load without faults.

use super::script::Act;
use super::{Ending, Moment, Plan, PlannedFault, PlannedOperation};
use crate::faults::NodeSpec;
use crate::faults::before_drill;
use chaos_client::to_checker;
use chaos_node::behaviour::Api;
use chaos_node::{Nanos, Value};
use chaos_property::{Execution, Timeline};

impl Plan {
    /// A plan with the operations and faults of this execution, at their times and nodes. A plan without generated steps is unchanged.
    #[must_use]
    pub fn as_executed(&self, execution: &Execution) -> Plan {
        let mut plan = self.clone();
        if !self.has_generated_steps() {
            return plan;
        }
        let ready = execution.phases.ready.unwrap_or_default();
        let time = |time: Option<Nanos>| time.unwrap_or(execution.phases.end).saturating_sub(ready);
        plan.schedule.duration = time(execution.phases.healed);

        let (records, drill) = execution.faults.split_at(before_drill(execution).len());
        let (mut faults, mut watched) = (Vec::new(), Vec::new());
        let mut steps =
            self.script().iter().filter_map(|step| match step.resolve(records.first()) {
                Act::Inject { fault, draw, .. } => {
                    Some((fault, draw, std::mem::take(&mut watched)))
                }
                Act::Watch { points, .. } => {
                    watched = points;
                    None
                }
                _ => None,
            });
        for record in records {
            let Some((fault, draw, points)) = steps.find(|step| step.0.kind() == record.kind)
            else {
                break;
            };
            let (fault, when) = match record.victims[..] {
                [] => continue,
                [node] => {
                    let held = record.detail.point.as_ref().and_then(|(node, class)| {
                        let point = points.into_iter().find(|point| point.class() == *class)?;
                        Some(Moment::Point { node: *node, point })
                    });
                    let when = held.unwrap_or_default();
                    (fault.aimed_at(node).unwrap_or(fault), when)
                }
                _ => (fault, Moment::Anytime),
            };
            let at = time(Some(record.attempted));
            let lasts =
                time(record.ended).min(plan.schedule.duration).saturating_sub(time(record.applied));
            faults.push(PlannedFault { at, when, lasts, fault, draw });
        }
        plan = plan.with_script(Vec::new()).with_faults(faults);
        if plan.schedule.ending == Ending::None {
            let victims = drill.iter().flat_map(|death| &death.victims);
            plan.set_drill(victims.copied().map(NodeSpec::Node).collect());
        }

        let (all, mut last) = (Vec::from_iter(self.operations()), 0);
        for operation in Timeline::of(execution).operations {
            let call = operation.call;
            let Some(client) = plan.load.clients.get_mut(call.process as usize) else { continue };
            // Match each call in the history to a planned operation. Follow-ups such as `ack` match none, and are skipped.
            let is_it = |index: &usize| {
                let op = &all[*index].op;
                Api::is_recorded_as(&op.f, &call.f)
                    && to_checker(&op.key) == operation.key()
                    && (op.value == Value::Nil || to_checker(&op.value) == call.value)
            };
            // Calls follow the script's order, so search from the last match. Only a unique value may advance `last`.
            let Some(index) = (last..all.len()).chain(0..last).find(is_it) else { continue };
            let planned = all[index];
            if planned.op.value != Value::Nil {
                last = index;
            }
            let (at, first) = (
                time(Some(Nanos(call.time.0))),
                operation.end.and_then(|it| it.node.as_ref()?.parse().ok()),
            );
            client.operations.push(PlannedOperation { at, first, stays: false, ..planned.clone() });
        }
        plan
    }
}
