//! What a check returns.

use crate::{Operation, Traced};
use chaos_checker::Value;
use chaos_checker::transactions::Dependency;
use chaos_node::{Nanos, NodeId};
use serde::{Deserialize, Serialize};

/// The result of a check. `Unknown` never counts as valid.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict<V = Evidence> {
    /// The property holds in everything that was observed.
    Valid,
    /// It does not.
    Invalid(Box<V>),
    /// The run does not decide it, for this reason.
    Unknown(String),
}

/// What shows that a property does not hold.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Evidence {
    /// What kind of defect it is, as a fixed slug such as `two-leaders-in-a-term`. Failures are
    /// grouped by it, so it must not depend on the wording of `summary`.
    #[serde(default)]
    pub flaw: String,
    /// One sentence: what contradicts what.
    pub summary: String,
    /// When it was first visible, in true time since the run began.
    pub time: Option<Nanos>,
    /// The facts that contradict each other, in order of time.
    pub facts: Vec<Fact>,
    /// A longer explanation, line by line.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub story: Vec<String>,
    /// The indexes of the client events that suffice to refute the property.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub events: Vec<u64>,
    /// Transactions that depend on each other in a circle.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cycle: Option<Cycle>,
    /// The only state that was possible when the first of these was called.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub start: Option<String>,
}

/// Transactions that depend on each other in a circle, so no order of them explains what they read.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Cycle {
    /// The indexes of the events that call T1, T2 and so on.
    pub transactions: Vec<u64>,
    /// Why each came before the next one, and the last before the first.
    pub dependencies: Vec<Dependency>,
}

/// A fact of a violation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fact {
    /// When.
    pub time: Nanos,
    /// On which node, if on one.
    pub node: Option<NodeId>,
    /// The fact in words.
    pub text: String,
}

impl Fact {
    /// A fact about a node.
    pub fn of(node: NodeId, time: Nanos, text: String) -> Fact {
        Fact { time, node: Some(node), text }
    }

    /// A fact about the whole run.
    pub fn at(time: Nanos, text: String) -> Fact {
        Fact { time, node: None, text }
    }
}

impl Traced {
    /// A fact that this observation shows.
    pub fn fact(&self, text: String) -> Fact {
        Fact::of(self.node, self.time, text)
    }
}

impl Verdict {
    /// A violation by facts, visible at the last of them.
    pub fn refuted(flaw: &str, summary: String, mut facts: Vec<Fact>) -> Verdict {
        facts.sort_by_key(|fact| fact.time);
        let time = facts.last().map(|fact| fact.time);
        let flaw = flaw.to_owned();
        Verdict::Invalid(Box::new(Evidence { flaw, summary, time, facts, ..Evidence::default() }))
    }

    /// A violation by client operations that contradict each other, visible at the end of the last.
    pub fn contradicted(flaw: &str, summary: String, operations: &[&Operation<'_>]) -> Verdict {
        let mut facts: Vec<Fact> = Vec::new();
        let mut events: Vec<u64> = Vec::new();
        for Operation { call, end } in operations {
            let argument = Some(&call.value).filter(|value| !value.is_nil());
            let words = call.key.iter().chain(argument).map(brief);
            let asked: Vec<String> = std::iter::once(call.f.clone()).chain(words).collect();
            let text = format!("client {} calls {}", call.process, asked.join(" "));
            facts.push(Fact::at(Nanos(call.time.0), text));
            events.push(call.index);
            if let Some(end) = end {
                let text = format!("client {} gets {}", call.process, brief(&end.value));
                facts.push(Fact::at(Nanos(end.time.0), text));
                events.push(end.index);
            }
        }
        facts.sort_by_key(|fact| fact.time);
        events.sort_unstable();
        let time = operations.last().map(|last| Nanos(last.end.unwrap_or(last.call).time.0));
        let flaw = flaw.to_owned();
        let evidence = Evidence { flaw, summary, time, facts, events, ..Evidence::default() };
        Verdict::Invalid(Box::new(evidence))
    }
}

/// A value, cut off where it is long.
fn brief(value: &Value) -> String {
    let text = value.to_string();
    match text.char_indices().nth(200) {
        Some((at, _)) => format!("{}…", &text[..at]),
        None => text,
    }
}
