//! Phrases that reports share.

pub use chaos_plan::quantities::{at, count, grouped, span, term};

use crate::check::Status;
use chaos_node::{Observation, Role};
use chaos_plan::facts::LogLine;
use chaos_plan::vocabulary::Vocabulary;
use chaos_property::FaultRecord;
use chaos_text::text;

pub fn role(role: Role) -> &'static str {
    match role {
        Role::Follower => "follower",
        Role::Candidate => "candidate",
        Role::Leader => "leader",
    }
}

pub fn status(status: Status) -> &'static str {
    match status {
        Status::Valid => "valid",
        Status::Unknown => "unknown",
        Status::Invalid => "invalid",
    }
}

/// A fault with its times and its effect.
pub fn fault(fault: &FaultRecord) -> String {
    let until = fault.ended.map_or("the end".to_owned(), at);
    let effect = match (fault.applied, &fault.effect) {
        (None, _) => "it had no victim",
        (Some(_), None) => "no effect",
        (Some(_), Some(effect)) => effect.as_str(),
    };
    let said = format!("{}, from {} to {until}: {effect}", fault.what, at(fault.attempted));
    text::one_line(&said).into_owned()
}

/// A note or a role of a node, as a line of its `notes.log`.
pub fn note(line: &LogLine<'_>, words: Vocabulary) -> Option<String> {
    let traced = &line.traced;
    let (topic, said) = match &traced.observation {
        _ if line.is_hidden() => return None,
        Observation::Note { topic, text } => (text::one_line(topic), text::one_line(text)),
        Observation::Role { role: now, term: number } => {
            ("role".into(), words.apply(&format!("{}{}", role(*now), term("in", *number))).into())
        }
        _ => return None,
    };
    Some(format!("{:12.6} {topic:<10} {said}", traced.time.as_secs_f64()))
}
