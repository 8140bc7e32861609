//! The kinds by which violations are grouped, and their stored form.

use super::Property;
use serde::{Deserialize, Serialize};
use std::fmt;

/// A property and its flaw (the kind of violation). Stored as `election-safety: two-leaders-in-a-term`.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct ViolationKind {
    /// The property's name. It is a string, because a stored run may name a property that this binary does not have.
    property: String,
    flaw: Flaw,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Flaw {
    #[default]
    Any,
    Named(String),
    /// Earlier releases stored a sentence instead of a name. Its wording is not stable, so it matches any flaw.
    Sentence(String),
}

impl ViolationKind {
    pub(super) fn new(property: &str, flaw: &str) -> ViolationKind {
        let flaw = match flaw {
            "" => Flaw::Any,
            sentence if sentence.contains(' ') => Flaw::Sentence(sentence.to_owned()),
            name => Flaw::Named(name.to_owned()),
        };
        ViolationKind { property: property.to_owned(), flaw }
    }

    /// Matches every violation of a property.
    pub fn any(property: Property) -> ViolationKind {
        ViolationKind { property: property.name().to_owned(), flaw: Flaw::Any }
    }

    pub fn property(&self) -> Option<Property> {
        Property::named(&self.property)
    }

    /// The kind to look for in a run with different operations. For `linearizable` any flaw matches, because the same lost write
    /// appears as a stale value or as an impossible one, depending on the operations around it.
    #[must_use]
    pub fn for_other_operations(self) -> ViolationKind {
        let is_of_history = self.property == Property::LINEARIZABLE.name();
        if is_of_history { ViolationKind { flaw: Flaw::Any, ..self } } else { self }
    }

    pub fn flaw(&self) -> Option<&str> {
        if let Flaw::Named(name) = &self.flaw { Some(name) } else { None }
    }

    /// Whether a violation of the kind `found` counts as one of this kind.
    pub fn matches(&self, found: &ViolationKind) -> bool {
        match self.flaw {
            Flaw::Named(_) => self == found,
            Flaw::Any | Flaw::Sentence(_) => self.property == found.property,
        }
    }
}

impl fmt::Display for ViolationKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.flaw {
            Flaw::Any => f.write_str(&self.property),
            Flaw::Named(flaw) | Flaw::Sentence(flaw) => write!(f, "{}: {flaw}", self.property),
        }
    }
}

impl From<String> for ViolationKind {
    fn from(stored: String) -> ViolationKind {
        let (property, flaw) = stored.split_once(": ").unwrap_or((&stored, ""));
        ViolationKind::new(property, flaw)
    }
}

impl From<ViolationKind> for String {
    fn from(kind: ViolationKind) -> String {
        if kind.flaw == Flaw::Any { format!("{kind}: ") } else { kind.to_string() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_kinds_round_trip_and_old_ones_match_every_flaw_of_their_property() {
        let found = ViolationKind::new("election-safety", "two-leaders-in-a-term");
        for (stored, matches) in [
            ("election-safety: two-leaders-in-a-term", true),
            ("election-safety: · were both elected leader in term ·", true),
            ("election-safety: ", true),
            ("log-matching: · both have entry ·", false),
            ("election-safety: another", false),
        ] {
            let kind = ViolationKind::from(stored.to_owned());
            assert_eq!((kind.matches(&found), &*String::from(kind)), (matches, stored));
        }
    }
}
