//! Compares two executions of the same plan.

use crate::Execution;
use chaos_checker::Event;
use chaos_node::Nanos;
use serde::{Deserialize, Serialize};

/// What an exact run depends on besides its plan, and whether it came back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exactness {
    /// Whether a second execution was the same.
    pub repeat: Repeat,
    /// The release of the machine's kernel.
    pub kernel: String,
    /// The programs that ran.
    pub programs: Vec<ProgramFile>,
}

/// A program as it was when it ran.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ProgramFile {
    /// Its path on the machine that the run was started on.
    pub path: String,
    /// In bytes.
    pub size: u64,
    /// A hash of its content.
    pub hash: String,
}

/// Whether a second execution of a plan was the same.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Repeat {
    /// Everything that was recorded is the same.
    Alike,
    /// Something differs.
    Differs {
        /// When the first difference is, in the run's time.
        at: Nanos,
        /// What happened then the first time, and the second time.
        events: [String; 2],
    },
}

impl Repeat {
    /// Compares an execution with a second one.
    #[must_use]
    pub fn of(first: &Execution, second: &Execution) -> Repeat {
        let end = first.phases.end;
        let differences = [
            difference(&first.history, &second.history, |event| {
                (Nanos(event.time.0), asked(event))
            }),
            difference(&first.trace, &second.trace, |traced| {
                (traced.time, format!("{} reported {:?}", traced.node, traced.observation))
            }),
            difference(&first.faults, &second.faults, |fault| {
                (fault.attempted, fault.what.clone())
            }),
            difference(&first.nodes, &second.nodes, |node| (end, format!("{node:?}"))),
            difference(&[first.phases], &[second.phases], |phases| {
                (phases.end, format!("{phases:?}"))
            }),
            difference(&[&first.trouble], &[&second.trouble], |trouble| {
                (end, (*trouble).clone().unwrap_or_default())
            }),
        ];
        let first = differences.into_iter().flatten().min_by_key(|(at, _)| *at);
        first.map_or(Repeat::Alike, |(at, events)| Repeat::Differs { at, events })
    }
}

/// What a client asked or was told.
fn asked(event: &Event) -> String {
    let Event { process, f, key, value, kind, .. } = event;
    let key = key.iter().map(|key| format!(" {key}")).collect::<String>();
    format!("client {process}: {f}{key} {value}, {kind:?}")
}

/// The first place where two lists differ. `told` gives the time of an event, and what it was.
fn difference<T: PartialEq>(
    first: &[T],
    second: &[T],
    told: impl Fn(&T) -> (Nanos, String),
) -> Option<(Nanos, [String; 2])> {
    let length = first.len().max(second.len());
    let index = (0..length).find(|index| first.get(*index) != second.get(*index))?;
    let there = [first.get(index), second.get(index)].map(|event| event.map(&told));
    let at = there.iter().flatten().map(|(at, _)| *at).min().unwrap_or_default();
    // Often only the time differs.
    let timed = |(at, what): (Nanos, String)| format!("{what} at {:.9} s", at.as_secs_f64());
    Some((at, there.map(|event| event.map_or("nothing".to_owned(), timed))))
}

#[cfg(test)]
mod tests {
    use super::Repeat;
    use crate::{Execution, Phases, Traced};
    use chaos_node::{Nanos, NodeId, Observation, Role};

    fn led_by(node: u16, at: Nanos) -> Execution {
        let observation = Observation::Role { role: Role::Leader, term: 1 };
        let traced = Traced { time: at, node: NodeId(node), clock: at, observation };
        Execution { trace: vec![traced], ..Execution::default() }
    }

    #[test]
    fn the_first_difference_is_told() {
        let first = led_by(1, Nanos::from_secs(2));
        assert_eq!(Repeat::of(&first, &first.clone()), Repeat::Alike);
        let other = led_by(2, Nanos::from_secs(3));
        let Repeat::Differs { at, events } = Repeat::of(&first, &other) else {
            panic!("another node leads");
        };
        assert_eq!(at, Nanos::from_secs(2));
        assert!(events[0].contains("n1") && events[1].contains("n2"), "{events:?}");
        let shorter = Execution { trace: Vec::new(), ..first.clone() };
        assert_ne!(Repeat::of(&first, &shorter), Repeat::Alike);
        let phases = Phases { end: Nanos(1), ..Phases::default() };
        assert_ne!(Repeat::of(&first, &Execution { phases, ..first.clone() }), Repeat::Alike);
    }
}
