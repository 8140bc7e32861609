//! What a node computed from its log. Nodes that applied the same entries must agree on it.

use crate::Observation;
use std::fmt::{self, Write};

/// A part of a node's state after it applied the entry at `index`. As text it is `members at 12 = n1 n2`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Derived<'a> {
    /// The name of that part.
    pub name: &'a str,
    /// The last applied index.
    pub index: u64,
    /// The value, or a digest of it.
    pub value: &'a str,
}

impl<'a> Derived<'a> {
    /// The topic of the notes that carry it.
    pub const TOPIC: &'static str = "derived-state";

    /// Reads its text.
    #[must_use]
    pub fn parse(text: &'a str) -> Option<Derived<'a>> {
        // A search for a string takes longer to set up than these short texts take to scan.
        let equals = text.as_bytes().windows(3).position(|it| it == b" = ")?;
        let (subject, value) = (&text[..equals], &text[equals + 3..]);
        let (name, index) = subject.rsplit_once(' ')?;
        let name = name.strip_suffix(" at")?;
        Some(Derived { name, index: index.parse().ok()?, value })
    }

    pub(crate) fn note(name: &str, index: u64, value: impl fmt::Display) -> Observation {
        let mut text = String::with_capacity(64);
        text.extend([name, " at ", index.format_into(&mut std::fmt::NumBuffer::new()), " = "]);
        write!(text, "{value}").expect("a string takes any text");
        Observation::Note { topic: Derived::TOPIC.to_owned(), text }
    }
}

#[cfg(test)]
mod tests {
    use super::{Derived, Observation};
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn it_survives_its_text(name in "[a-z ]{1,9}( at 1)?", index: u64, value in "[ -~]{0,9}( at 2 = )?") {
            let Observation::Note { text, .. } = Derived::note(&name, index, &value) else { panic!() };
            prop_assert_eq!(Derived::parse(&text), Some(Derived { name: &name, index, value: &value }));
        }
    }
}
