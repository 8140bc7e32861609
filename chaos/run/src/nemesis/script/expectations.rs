//! Evaluates the steps of a script that expect or await something, and describes their failures.

use super::{Progress, Script, Start};
use chaos_checker::EventType;
use chaos_client::Completion;
use chaos_network::Sent;
use chaos_node::{Nanos, NodeId, Value};
use chaos_plan::faults::names;
use chaos_plan::plan::script::{Act, Condition, Expected};
use chaos_plan::quantities::count;
use chaos_text::text::shortened;

impl Script {
    pub(super) fn judge(&self, act: &Act, start: &Start, now: Nanos) -> Progress {
        let cluster = &self.cluster;
        // Something that must become true within a time.
        let within = |limit: &Nanos, holds: bool| match holds {
            true => Progress::Done,
            false if now < start.time + *limit => Progress::Waiting(start.time + *limit),
            false => Progress::Failed,
        };
        // Something that must stay true for a time.
        let during = |time: &Nanos, holds: bool| match holds {
            false => Progress::Failed,
            true if now < start.time + *time => Progress::Waiting(start.time + *time),
            true => Progress::Done,
        };
        let at_most = |most: &u64, found: Option<u64>| match found {
            None => Progress::Unseen("the nodes do not report how many messages they send"),
            Some(found) if found > *most => Progress::Failed,
            Some(_) => Progress::Done,
        };
        match act {
            Act::AwaitLeader { within: limit, .. } => {
                let expected = |leader: NodeId| !start.nodes.contains(&leader);
                within(limit, cluster.leader().is_some_and(expected))
            }
            Act::Await { condition, within: limit, optional, .. } => {
                let needs_load = matches!(
                    condition,
                    Condition::Operations(_) | Condition::Writes(_) | Condition::Responding
                );
                let is_futile = needs_load && self.is_generated && self.load.is_over();
                match within(
                    if is_futile { &Nanos::ZERO } else { limit },
                    self.holds(*condition, start),
                ) {
                    Progress::Failed if *optional => Progress::Done,
                    progress => progress,
                }
            }
            Act::NoLeader { during: time } => during(time, cluster.elections == start.elections),
            Act::SameTerm { during: time } => during(time, cluster.term() == start.term),
            Act::StepsDown { within: limit, .. } => {
                within(limit, !start.nodes.iter().any(|node| cluster.leads(*node)))
            }
            Act::Committed { within: limit } => within(limit, self.done() == self.batch.len()),
            Act::NoCommit { during: time } => during(time, cluster.committed() == start.committed),
            Act::Agree { within: limit } => within(limit, cluster.behind().is_empty()),
            Act::Send { .. } if start.nodes.is_empty() => {
                Progress::Unseen("a `send` step has excluded all nodes")
            }
            Act::Send { waits: true, .. } if !self.load.is_over() => Progress::Waiting(self.limit),
            Act::Send { .. } if !self.load.has_started_all() => Progress::Waiting(self.limit),
            Act::Send { expect: Some(expected), .. } if !self.has_result(&expected.value) => {
                Progress::Failed
            }
            Act::Scenario(_) if !self.awaits_orders => {
                Progress::Unseen("a scenario needs real processes")
            }
            Act::Send { to, within: Nanos(1..), .. }
                if to.nodes.is_empty() && self.load.has_failed && self.requires_service() =>
            {
                Progress::Unseen(
                    "no node served a `send` step: raise its `within`, or set that to 0s if it may fail",
                )
            }
            Act::Wait { time } => during(time, true),
            Act::Messages { most } => at_most(most, self.since_count(|sent| sent.messages)),
            Act::Bytes { most } => at_most(most, self.since_count(|sent| sent.bytes)),
            Act::Log { most } => {
                at_most(most, Some(cluster.longest_log().map_or(0, |(length, _)| length)))
            }
            _ => Progress::Done,
        }
    }

    /// Whether the last operation has succeeded with this result. The number 7 equals the text "7".
    fn has_result(&self, expected: &Value) -> bool {
        let result = self.load.result.as_ref();
        result.is_some_and(|done| done.kind == EventType::Ok && is_same(&done.value, expected))
    }

    fn holds(&self, condition: Condition, start: &Start) -> bool {
        match condition {
            Condition::Leader => match self.cluster.elected() {
                Some(last) if !start.nodes.contains(&last) => false,
                Some(last) if self.cluster.leads(last) => true,
                _ => start.writes > 0,
            },
            Condition::Operations(count) => start.operations >= count,
            Condition::Writes(count) => start.writes >= count,
            Condition::Listening => start.nodes.iter().all(|it| start.listening.contains(it)),
            Condition::Responding => start
                .nodes
                .iter()
                .all(|node| start.responding.contains(node) || !self.responsive.contains(node)),
            Condition::Idle => self.load.is_over(),
            Condition::Healed => !self.is_healing,
        }
    }

    fn explain_condition(&self, condition: Condition, start: &Start) -> (String, String) {
        let nodes = names(&start.nodes);
        let counted = |wanted: u32, noun, found: u32| {
            (format!("{} at {nodes}", count(wanted.into(), noun)), found.to_string())
        };
        match condition {
            Condition::Leader if self.cluster.elected().is_some() => {
                (format!("a leader among {nodes}"), self.cluster.describe())
            }
            Condition::Leader => counted(1, "acknowledged write", start.writes),
            Condition::Writes(wanted) => counted(wanted, "acknowledged write", start.writes),
            Condition::Operations(wanted) => {
                counted(wanted, "successful operation", start.operations)
            }
            Condition::Listening => {
                let mut silent = start.nodes.clone();
                silent.retain(|node| !start.listening.contains(node));
                (format!("{nodes} to listen"), format!("no open port at {}", names(&silent)))
            }
            Condition::Responding => (format!("a response of {nodes}"), "none".to_owned()),
            Condition::Healed => ("the faults to end".to_owned(), "an active one".to_owned()),
            Condition::Idle => {
                ("the operations to finish".to_owned(), "unfinished ones".to_owned())
            }
        }
    }

    /// Describes a failed step: what it expected, and what was observed instead.
    pub(super) fn explain(&self, act: &Act, start: &Start) -> (String, String) {
        let cluster = &self.cluster;
        let sent = |most: &u64, what: &str, found: Option<u64>| {
            (format!("at most {most} {what} between nodes"), found.unwrap_or(0).to_string())
        };
        match act {
            Act::AwaitLeader { within, .. } => {
                let other = match start.nodes.is_empty() {
                    true => String::new(),
                    false => format!(" other than {}", names(&start.nodes)),
                };
                (format!("a leader of a majority{other} within {within}"), cluster.describe())
            }
            Act::Await { condition, within, .. } => {
                let (expected, seen) = self.explain_condition(*condition, start);
                (format!("{expected} within {within}"), seen)
            }
            Act::Send { operation, expect: Some(Expected { value }), .. } => {
                let seen = match &self.load.result {
                    Some(Completion { error: Some(error), .. }) => format!("an error: {error}"),
                    result => result.as_ref().map_or_default(|done| {
                        shortened(&done.value.to_string(), 200).into_owned()
                    }),
                };
                (format!("`{}` to return {value}", operation.op.f), seen)
            }
            Act::NoLeader { during } => (format!("no new leader for {during}"), cluster.describe()),
            Act::SameTerm { during } => {
                let expected = format!("no term above {} for {during}", start.term);
                (expected, format!("term {}", cluster.term()))
            }
            Act::StepsDown { within, .. } => {
                let expected = format!("{} to stop leading within {within}", names(&start.nodes));
                (expected, cluster.describe())
            }
            Act::Committed { within } => {
                let expected =
                    format!("{} acknowledged operations within {within}", self.batch.len());
                (expected, self.done().to_string())
            }
            Act::NoCommit { during } => {
                let expected = format!("no commit above {} for {during}", start.committed);
                (expected, format!("entry {} committed", cluster.committed()))
            }
            Act::Agree { within } => {
                let at = |node: &NodeId| format!("{node} at {}", cluster.applied(*node));
                let seen = cluster.behind().iter().map(at).collect::<Vec<_>>().join(", ");
                let index = cluster.committed();
                (format!("all nodes to apply entry {index} within {within}"), seen)
            }
            Act::Messages { most } => {
                sent(most, "messages", self.since_count(|sent| sent.messages))
            }
            Act::Bytes { most } => sent(most, "bytes", self.since_count(|sent| sent.bytes)),
            Act::Log { most } => {
                let longest =
                    cluster.longest_log().map(|(length, node)| format!("{length} in {node}"));
                (format!("at most {most} entries in each log"), longest.unwrap_or_default())
            }
            _ => unreachable!("steps that only do something cannot fail"),
        }
    }

    /// How many operations of the last `submit` are acknowledged.
    fn done(&self) -> usize {
        self.batch.clone().filter(|number| self.acknowledged.contains(number)).count()
    }

    /// How many messages or bytes were sent since the last `count`.
    fn since_count(&self, of: impl Fn(&Sent) -> u64) -> Option<u64> {
        let (now, then) = self.sent.as_ref().zip(self.counted.as_ref())?;
        Some(of(now).saturating_sub(of(then)))
    }
}

fn is_same(found: &Value, expected: &Value) -> bool {
    match (found, expected) {
        (Value::List(found), Value::List(expected)) => {
            found.len() == expected.len()
                && found.iter().zip(expected).all(|(one, other)| is_same(one, other))
        }
        (Value::Nil | Value::List(_), _) | (_, Value::Nil | Value::List(_)) => found == expected,
        _ => found.plain() == expected.plain(),
    }
}
