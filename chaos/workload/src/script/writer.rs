//! Writes the script of a counterexample as the `steps` of a workload.

use crate::MAX_DURATION;
use chaos_node::{Nanos, Op, Value};
use chaos_notation::flow_mapping;
use chaos_notation::units::ValueSize;
use chaos_plan::faults::partition::Partition;
use chaos_plan::faults::{Fault, NodeSpec};
use chaos_plan::plan::script::{Act, Condition, NodeRef, ScriptStep, default_within};
use chaos_plan::plan::{Names, Plan};
use serde_json::json;

/// The plan's script as lines of YAML. Empty unless chaos derived it from a failure, and a workload can express it.
pub fn steps_of(plan: &Plan) -> Vec<String> {
    if !plan.is_derived_script() {
        return Vec::new();
    }
    let writer = Writer { plan, names: plan.target.aliases() };
    writer.lines().unwrap_or_default()
}

/// The `duration` to write for a script with repetitions, in minutes, because the default may be too short.
fn minutes(plan: &Plan) -> u64 {
    let ample = |step: &ScriptStep| match step.act {
        Act::Wait { time } | Act::Await { within: time, .. } => time,
        Act::Send { waits: true, .. } => plan.load.policy.timeouts.operation,
        _ => Nanos::ZERO,
    };
    let time = plan.script().iter().map(ample).sum::<Nanos>() + Nanos::from_secs(120);
    time.min(MAX_DURATION).as_millis() / 60_000
}

struct Writer<'a> {
    plan: &'a Plan,
    names: Names,
}

impl Writer<'_> {
    fn lines(&self) -> Option<Vec<String>> {
        let mut lines = vec!["steps:".to_owned()];
        let (rounds, parts, mut indent) = (self.plan.rounds(), self.plan.folded_round(), "  ");
        if let Some(rounds) = rounds {
            lines.extend([
                "  - repeat:".to_owned(),
                format!("      times: {rounds}"),
                "      steps:".to_owned(),
            ]);
            indent = "        ";
        }
        for part in &parts {
            let (act, times) = (&part[0].act, part.len());
            let step = match (times, rounds) {
                (1, None) => self.step(act)?,
                (1, Some(_)) => self.step(&act.without_value())?,
                _ => format!(
                    "repeat: {{ times: {times}, steps: [{}] }}",
                    self.step(&act.without_value())?
                ),
            };
            lines.extend(self.comment(act).map(|comment| format!("{indent}# {comment}")));
            lines.push(format!("{indent}- {step}"));
        }
        if parts.len() < self.plan.script().len() {
            lines.push(format!("duration: {}m   # only a limit", minutes(self.plan)));
        }
        if self.plan.load.max_value_size > 0 {
            lines.push(format!("max_value_size: {}", ValueSize(self.plan.load.max_value_size)));
        }
        Some(lines)
    }

    fn step(&self, act: &Act) -> Option<String> {
        let mut keys = Vec::new();
        let kind = match act {
            Act::Wait { time } => return Some(format!("wait: {time}")),
            Act::End { name } => return Some(format!("end: {name}")),
            Act::Inject { fault, on: None, lasts: None, .. } => {
                keys.push(format!("fault: {}", fault.entry(&self.names)?));
                "inject"
            }
            Act::Inject { fault, on: Some(on), lasts: None, .. } => {
                keys.push(format!("fault: {}", fault.entry_without_victims()?));
                keys.extend(self.list("nodes", &on.nodes));
                keys.extend(self.list("not", &on.not));
                "inject"
            }
            Act::Watch { of, points } => {
                let [point] = &points[..] else { return None };
                let text = if point.occurrence > 1 { point.clone().into() } else { point.class() };
                keys.push(format!("point: '{text}'"));
                keys.extend(self.list("nodes", &of.nodes));
                keys.extend(self.list("not", &of.not));
                "watch"
            }
            // Write `optional: true`: without it, a workload's `await` reports a violation if no leader appears.
            Act::Await { condition: Condition::Leader, of, within, .. } => {
                keys.push("for: leader".to_owned());
                keys.extend(self.list("nodes", &of.nodes));
                keys.extend(self.list("not", &of.not));
                keys.push(format!("within: {within}, optional: true"));
                "await"
            }
            Act::Send { operation, to, within, waits, .. } => {
                keys.extend(operation_keys(&operation.op));
                keys.extend(to.nodes.first().map(|node| format!("to: {}", self.node(node))));
                keys.extend(self.list("not", &to.not));
                if *within != default_within(to, *waits) {
                    keys.push(format!("within: {within}"));
                }
                if !waits {
                    keys.push("wait: false".to_owned());
                }
                "send"
            }
            _ => return None,
        };
        if let Act::Inject { fault, draw, on, .. } = act {
            let has_random_sides =
                on.is_none() && matches!(fault, Fault::Partition(Partition { between: None, .. }));
            let damages_files = matches!(fault, Fault::PowerCut(_) | Fault::Disk(_));
            keys.extend((has_random_sides || damages_files).then(|| format!("seed: {draw}")));
        }
        keys.extend(act.name().filter(|name| self.is_used(name)).map(|name| format!("as: {name}")));
        Some(format!("{kind}: {}", flow_mapping(&keys)))
    }

    /// A YAML comment that explains the step, if a reader could not understand the step without the manual.
    fn comment(&self, act: &Act) -> Option<String> {
        let name = act.name().filter(|name| self.is_used(name));
        Some(match act {
            Act::Inject { fault: Fault::Partition(_), on: Some(_), .. } => {
                let name = name.map(|name| format!(" Later steps call it `{name}`."));
                format!("Cut this node off.{}", name.unwrap_or_default())
            }
            Act::Await { condition: Condition::Leader, .. } => {
                "Wait for such a leader. If there is none in time, that is no failure.".to_owned()
            }
            _ => format!("Later steps call this `{}`.", name?),
        })
    }

    fn acts(&self) -> impl Iterator<Item = &Act> {
        self.plan.script().iter().map(|step| &step.act)
    }

    fn is_used(&self, name: &str) -> bool {
        let (end, node) = (Act::End { name: name.to_owned() }, NodeRef::Named(name.to_owned()));
        self.acts().any(|act| *act == end || act.references().any(|other| *other == node))
    }

    fn list(&self, key: &str, nodes: &[NodeRef]) -> Option<String> {
        let nodes: Vec<_> = nodes.iter().map(|node| self.node(node)).collect();
        (!nodes.is_empty()).then(|| format!("{key}: [{}]", nodes.join(", ")))
    }

    /// Refers to a node by its service or role name, unless a step would parse that name as something else.
    fn node(&self, node: &NodeRef) -> String {
        if let NodeRef::Spec(NodeSpec::Node(id)) = node
            && let Ok(NodeRef::Named(name)) = self.names.of(*id).parse()
            && name != "null"
            && self.acts().all(|act| act.name() != Some(&name))
        {
            return name;
        }
        node.to_string()
    }
}

fn operation_keys(Op { f, key, value }: &Op) -> Vec<String> {
    let mut keys = vec![format!("op: {f}")];
    keys.extend(key.as_text().map(|key| format!("key: {key}")));
    if *value != Value::Nil {
        keys.push(format!("value: {}", json!(value)));
    }
    keys
}
