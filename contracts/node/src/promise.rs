//! What a node has promised to others, and must remember even after a restart.
//!
//! A node reports a promise when it gives it, and reports what it still knows when it starts. So a promise
//! that is lost shows in the run that loses it, not only in the rare run where that does harm.

use crate::Observation;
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

impl fmt::Display for Promise<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Promise::AtLeast(name, least) => write!(f, "{name} >= {least}"),
            Promise::Always(name, value) => write!(f, "{name} = {}", value.unwrap_or("nothing")),
        }
    }
}

impl From<Promise<'_>> for Observation {
    fn from(promise: Promise<'_>) -> Observation {
        Observation::Note { topic: Promise::TOPIC.to_owned(), text: promise.to_string() }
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
