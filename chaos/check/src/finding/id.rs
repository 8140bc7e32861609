//! The id of a finding, such as `confirmation/never-confirmed@restart:store`.
//!
//! Users commit ids, so they are readable, need no quotes in YAML or a shell, and have no seed, time or line number.

use super::needs::{Class, Need, Needs, strongest};
use crate::check::Property;
use crate::check::anomaly::{self, UNCLASSIFIED};
use crate::properties::flaws;
use chaos_consensus::promises;
use chaos_node::fnv1a;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

/// The maximum length of one part of an id, in characters.
const LONGEST: usize = 80;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Id {
    symptom: String,
    pub needs: Needs,
}

impl Id {
    pub(super) fn new(property: Property, parts: &[&str]) -> Id {
        let mut all = vec![slug(property.name())];
        all.extend(parts.iter().filter(|it| !it.is_empty()).map(|it| slug(it)));
        Id { symptom: all.join("/"), needs: Needs::new() }
    }

    pub(super) fn of_test(flaw: &str) -> Id {
        Id::new(Property::TESTS, &[flaw])
    }

    pub fn symptom(&self) -> &str {
        &self.symptom
    }

    pub fn property(&self) -> &str {
        self.symptom.split('/').next().unwrap_or_default()
    }

    /// Whether the symptom is the loss of an acknowledged write, the most severe failure of a store.
    pub fn loses_write(&self) -> bool {
        self.symptom.split_once('/').is_some_and(|(_, flaw)| flaws::loses_write(flaw))
    }

    /// Whether the symptom is the loss of data whose write was never acknowledged.
    pub(super) fn loses_unacknowledged(&self) -> bool {
        self.symptom.split_once('/').is_some_and(|(_, flaw)| flaws::loses_unacknowledged(flaw))
    }

    /// Whether this is a linearizability violation whose anomaly (stale read, lost write, …) the history does not determine.
    pub fn is_ambiguous(&self) -> bool {
        self.anomaly() == Some(UNCLASSIFIED)
    }

    /// Whether this id is an unclassified anomaly, and `other` is a specific anomaly that it could be.
    pub fn may_be(&self, other: &Id) -> bool {
        self.is_ambiguous() && other.anomaly().is_some_and(|it| anomaly::NAMES.contains(&it))
    }

    /// Whether both ids are the same violation of a promise, which the node reported in one case, and its messages showed in the other.
    pub fn differs_only_in_evidence(&self, other: &Id) -> bool {
        let is_same = |flaws: &[&str; 2]| {
            [self, other].iter().all(|id| {
                let parts = id.symptom.split_once('/');
                parts.is_some_and(|(property, flaw)| {
                    property == Property::PROMISES.name() && flaws.contains(&flaw)
                })
            })
        };
        self.symptom != other.symptom && [promises::BROKEN, promises::FORGOTTEN].iter().any(is_same)
    }

    /// Whether one bug may have either id, depending on the schedule. For example, the last read decides whether a read that lacks
    /// a write is a stale read or a lost write.
    pub(super) fn is_sibling_of(&self, other: &Id) -> bool {
        let lacks_write = |id: &Id| id.anomaly().is_some_and(anomaly::lacks_write);
        (lacks_write(self) && lacks_write(other)) || self.differs_only_in_evidence(other)
    }

    pub(super) fn siblings(&self) -> impl Iterator<Item = Id> {
        let all = anomaly::NAMES.iter().map(|name| Id::new(Property::LINEARIZABLE, &[name]));
        all.filter(|other| other.symptom != self.symptom && other.is_sibling_of(self))
    }

    #[must_use]
    pub fn unclassified(&self) -> Id {
        Id::new(Property::LINEARIZABLE, &[UNCLASSIFIED]).with_needs_of(self)
    }

    fn anomaly(&self) -> Option<&str> {
        self.symptom.strip_prefix(Property::LINEARIZABLE.name())?.strip_prefix('/')
    }

    /// The number of fault classes that are needed to reproduce the finding.
    pub fn size(&self) -> usize {
        self.needs.len()
    }

    /// Whether the fault classes in this id are a subset of those in `other`.
    pub fn needs_no_more_than(&self, other: &Id) -> bool {
        self.needs.is_subset(&other.needs)
    }

    /// Whether the faults that `other` needs can also trigger this finding. A restart takes its node off the network, so it can stand in
    /// for a network fault. That does not explain a lost write, because a restart also loses the node's memory.
    pub fn is_triggered_with(&self, other: &Id) -> bool {
        let has_restart = |network: &Need| {
            other.needs.iter().any(|need| {
                need.class == Class::Restart
                    && (network.service.is_none() || network.service == need.service)
            })
        };
        let mut missing = self.needs.difference(&other.needs);
        missing
            .all(|need| need.class == Class::Network && has_restart(need) && !other.loses_write())
    }

    /// Whether a failure with the id `suspected` may be this finding: same symptom, and at least this id's faults.
    pub fn covers(&self, suspected: &Id) -> bool {
        self.symptom == suspected.symptom && self.needs_no_more_than(suspected)
    }

    #[must_use]
    pub fn with_needs_of(&self, other: &Id) -> Id {
        self.with_needs(other.needs.clone())
    }

    pub fn with_needs(&self, needs: Needs) -> Id {
        Id { symptom: self.symptom.clone(), needs }
    }

    /// Whether a failure with this id may be one of `findings`.
    pub fn is_covered_by(&self, findings: &BTreeSet<Id>) -> bool {
        findings.iter().any(|finding| finding.covers(self))
    }
}

fn is_plain(c: char) -> bool {
    c.is_alphanumeric() || "-_./:".contains(c)
}

/// Converts text to the characters allowed in an id. If that changes the text, a hash is appended so that ids stay distinct.
pub(super) fn slug(text: &str) -> String {
    let words: Vec<_> = text.split(|c| !is_plain(c)).filter(|it| !it.is_empty()).collect();
    let plain: String = words.join("-").chars().take(LONGEST).collect();
    match plain == text && !text.ends_with(':') {
        true => plain,
        false => format!("{plain}-{:06x}", fnv1a(text.as_bytes()) & 0xff_ffff),
    }
}

impl fmt::Display for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.symptom)?;
        for (index, Need { class, service }) in strongest(&self.needs).iter().enumerate() {
            write!(f, "{}{}", if index == 0 { '@' } else { '+' }, class.name())?;
            if let Some(service) = service {
                write!(f, ":{service}")?;
            }
        }
        Ok(())
    }
}

impl FromStr for Id {
    type Err = String;

    fn from_str(text: &str) -> Result<Id, String> {
        let malformed = || {
            format!("`{text}` is not the id of a finding: copy it from the line `id` of a summary")
        };
        let plain = |part: &str| match !part.is_empty() && part.chars().all(is_plain) {
            true => Ok(part.to_owned()),
            false => Err(malformed()),
        };
        let (symptom, needs) = split(text, '@');
        let mut id = Id { symptom: plain(symptom)?, needs: Needs::new() };
        for need in needs.into_iter().flat_map(|it| it.split('+')) {
            let (class, service) = split(need, ':');
            let need = Need {
                class: Class::named(class).ok_or_else(malformed)?,
                service: service.map(plain).transpose()?,
            };
            id.needs.extend(need.with_implied());
        }
        Ok(id)
    }
}

fn split(text: &str, separator: char) -> (&str, Option<&str>) {
    text.split_once(separator).map_or((text, None), |(first, rest)| (first, Some(rest)))
}

impl TryFrom<String> for Id {
    type Error = String;

    fn try_from(text: String) -> Result<Id, String> {
        text.parse()
    }
}

impl From<Id> for String {
    fn from(id: Id) -> String {
        id.to_string()
    }
}
