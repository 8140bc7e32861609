//! What a node has promised to others, and must remember even after a restart.
//!
//! A node reports a promise when it gives it, and reports what it still knows when it starts. So a promise
//! that is lost shows in the run that loses it, not only in the rare run where that does harm.

use crate::{Derived, Observation};
use std::fmt;

/// A promise about something that has a name. As text it is `term >= 3` or `vote in term 3 = n2`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Promise<'a> {
    /// The number never falls.
    AtLeast(&'a str, u64),
    /// Once it has a value, the value never changes. `None` is written `nothing`.
    Always(&'a str, Option<&'a str>),
}

impl<'a> Promise<'a> {
    /// The topic of the notes that carry promises.
    pub const TOPIC: &'static str = "promised";

    /// Reads its text.
    #[must_use]
    pub fn parse(text: &'a str) -> Option<Promise<'a>> {
        let (name, value) = text.split_once('=')?;
        let value = value.trim();
        Some(match name.strip_suffix('>') {
            Some(name) => Promise::AtLeast(name.trim(), value.parse().ok()?),
            None => Promise::Always(name.trim(), Some(value).filter(|value| *value != "nothing")),
        })
    }

    /// What it is about.
    #[must_use]
    pub fn name(self) -> &'a str {
        let (Promise::AtLeast(name, _) | Promise::Always(name, _)) = self;
        name
    }

    /// Whether it keeps an earlier promise of the same name.
    #[must_use]
    pub fn keeps(self, earlier: Promise<'_>) -> bool {
        match (self, earlier) {
            (Promise::AtLeast(_, now), Promise::AtLeast(_, least)) => now >= least,
            (_, Promise::Always(_, None)) => true,
            _ => self == earlier,
        }
    }
}

impl Promise<'_> {
    /// Like `to_string`, but without the formatting machinery: nodes make a promise with most replies.
    pub(crate) fn text(self) -> String {
        match self {
            Promise::AtLeast(name, least) => {
                [name, " >= ", least.format_into(&mut std::fmt::NumBuffer::new())].concat()
            }
            Promise::Always(name, value) => [name, " = ", value.unwrap_or("nothing")].concat(),
        }
    }
}

impl fmt::Display for Promise<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text())
    }
}

/// How a note relates to a promise.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Stance {
    /// The node reported it. It must fit earlier promises, and binds the node.
    Given,
    /// A message of the node implies it. It binds the node, but a late reply may repeat a lower number.
    Implied,
    /// The node still knows this much. It must fit earlier promises, and does not bind the node.
    Recalled,
    /// The protocol frees the node from the promises whose names start with the text.
    Released,
}

impl Stance {
    const ALL: [Stance; 4] = [Stance::Given, Stance::Implied, Stance::Recalled, Stance::Released];

    /// The topic of its notes.
    #[must_use]
    pub const fn topic(self) -> &'static str {
        match self {
            Stance::Given => Promise::TOPIC,
            Stance::Implied => "promise-implied",
            Stance::Recalled => "promise-recalled",
            Stance::Released => "promise-released",
        }
    }

    /// The note with this text.
    #[must_use]
    pub fn note(self, text: String) -> Observation {
        Observation::Note { topic: self.topic().to_owned(), text }
    }
}

impl From<Promise<'_>> for Observation {
    fn from(promise: Promise<'_>) -> Observation {
        Stance::Given.note(promise.text())
    }
}

impl Observation {
    /// The text of the promise that it carries.
    #[must_use]
    pub fn promise(&self) -> Option<&str> {
        match self {
            Observation::Note { topic, text } if topic == Promise::TOPIC => Some(text),
            _ => None,
        }
    }

    /// Its stance and its text, if it is about a promise.
    #[must_use]
    #[inline]
    pub fn stance(&self) -> Option<(Stance, &str)> {
        let Observation::Note { topic, text } = self else { return None };
        Stance::ALL.into_iter().find(|stance| stance.topic() == topic).map(|it| (it, &**text))
    }

    /// Whether only checks read it. It triggers no fault, so a run is the same with and without it.
    #[must_use]
    #[inline]
    pub fn is_passive(&self) -> bool {
        matches!(self, Observation::Note { topic, .. } if topic == Derived::TOPIC)
            || self.stance().is_some()
    }

    /// Whether it is passive, and too frequent for a node's log.
    #[must_use]
    #[inline]
    pub fn is_bookkeeping(&self) -> bool {
        self.is_passive() && self.promise().is_none()
    }
}

#[cfg(test)]
mod tests {
    use super::Promise;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn a_promise_survives_its_text(name in "[a-z]([a-z 0-9]*[a-z])?", number: u64, value in "[!-~]{1,5}") {
            for promise in [Promise::AtLeast(&name, number), Promise::Always(&name, Some(&value)), Promise::Always(&name, None)] {
                let text = promise.to_string();
                prop_assert_eq!(Promise::parse(&text), Some(promise));
            }
        }
    }
}
