//! A property as the rest of the tool sees it: a name that workloads, plans and reports can hold.
//!
//! The definitions and checks are in `chaos_check::properties`.

use chaos_property::Definition;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::cmp::Ordering;
use std::fmt;
use std::sync::{PoisonError, RwLock};

/// A property that a run can be checked for. It is written as its name.
#[derive(Clone, Copy)]
pub struct Property(pub Origin);

#[derive(Clone, Copy)]
pub enum Origin {
    /// Its index in [`GENERAL`].
    General(usize),
    /// A target or a user has defined it.
    Own(&'static Definition),
}

/// The names of the properties that need no particular target, in the order in which they are reported.
pub const GENERAL: &[&str] = &[
    "linearizable",
    "election-safety",
    "leader-append-only",
    "log-matching",
    "leader-completeness",
    "state-machine-safety",
    "commit-rule",
    "no-crash",
    "recovery",
    "availability",
    "leadership",
    "one-leader",
    "one-value",
    "agreement",
    "validity",
    "termination",
    "stability",
    "script",
    "lease-exclusive",
    "lease-fencing",
    "same-answer",
    "same-set",
    "same-sum",
    "offsets",
    "efficiency",
    "queue-delivery",
    "queue-once",
    "queue-order",
    "promises",
    "log-durability",
    "health",
    "invariants",
    "assertions",
    "tests",
    "refusals",
    "confirmation",
    "eventual",
    "read-your-writes",
    "monotonic-reads",
    "suite",
    "mutual-exclusion",
    "lock-liveness",
    "transfers",
];

const GENERAL_ONES: [Property; GENERAL.len()] = {
    let mut all = [Property::LINEARIZABLE; GENERAL.len()];
    let mut index = 0;
    while index < GENERAL.len() {
        all[index] = Property(Origin::General(index));
        index += 1;
    }
    all
};

/// A name that is not in [`GENERAL`] does not compile.
const fn general(name: &str) -> Property {
    let mut index = 0;
    // `==` is not available in constants.
    while !GENERAL[index].eq_ignore_ascii_case(name) {
        index += 1;
    }
    Property(Origin::General(index))
}

/// All known properties. Names in files become properties anywhere in the program, so the list
/// belongs to the program.
static KNOWN: RwLock<&[Property]> = RwLock::new(&GENERAL_ONES);

impl Property {
    /// Linearizability.
    pub const LINEARIZABLE: Property = general("linearizable");
    /// Every step of a workload's script holds.
    pub const SCRIPT: Property = general("script");
    /// Every container is healthy again once faults are over.
    pub const HEALTH: Property = general("health");
    /// The cluster serves again once faults are over.
    pub const RECOVERY: Property = general("recovery");
    /// No node exits by itself.
    pub const NO_CRASH: Property = general("no-crash");
    pub const CONFIRMATION: Property = general("confirmation");
    /// It blames the cluster for any client that waits.
    pub const AVAILABILITY: Property = general("availability");
    /// Only targets with leaders check it.
    pub const ELECTION_SAFETY: Property = general("election-safety");
    pub const STATE_MACHINE_SAFETY: Property = general("state-machine-safety");

    pub const AGREEMENT: Property = general("agreement");

    pub const TERMINATION: Property = general("termination");

    pub const VALIDITY: Property = general("validity");

    pub const LEADERSHIP: Property = general("leadership");

    /// Those about the outcome of an election.
    pub const OF_OUTCOME: [Property; 3] =
        [Property::AGREEMENT, Property::TERMINATION, Property::VALIDITY];
    /// A lock never has two holders.
    pub const MUTUAL_EXCLUSION: Property = general("mutual-exclusion");
    pub const LOCK_LIVENESS: Property = general("lock-liveness");
    pub const OFFSETS: Property = general("offsets");
    pub const TRANSFERS: Property = general("transfers");
    /// Two nodes never lead at once.
    pub const ONE_LEADER: Property = general("one-leader");
    pub const LEASE_EXCLUSIVE: Property = general("lease-exclusive");
    pub const PROMISES: Property = general("promises");
    pub const QUEUE_DELIVERY: Property = general("queue-delivery");
    pub const QUEUE_ONCE: Property = general("queue-once");
    /// Reads are right once the cluster has settled.
    pub const EVENTUAL: Property = general("eventual");
    /// The guarantees that the key `consistency` can put in the place of linearizability.
    pub const WEAKER: [Property; 3] =
        [Property::EVENTUAL, general("read-your-writes"), general("monotonic-reads")];
    /// The project's tests pass again after the faults.
    pub const SUITE: Property = general("suite");
    /// The invariants of the workload hold.
    pub const INVARIANTS: Property = general("invariants");
    /// Each refusal has a reason that the workload lists, and that holds.
    pub const REFUSALS: Property = general("refusals");
    /// No assertion of an SDK fails.
    pub const ASSERTIONS: Property = general("assertions");
    /// Every test command passes.
    pub const TESTS: Property = general("tests");
    /// Those that take what nodes report for promises. A program of the user's is held to them only on
    /// request, because it may mean less.
    pub const OF_PROMISES: [Property; 2] = [Property::PROMISES, general("log-durability")];

    /// All properties, in the order in which they are reported: the general ones, then those of
    /// targets.
    pub fn all() -> &'static [Property] {
        *KNOWN.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds the properties that only some targets have. Known ones are not added again.
    pub fn add(properties: &[&'static Definition]) {
        let mut known = KNOWN.write().unwrap_or_else(PoisonError::into_inner);
        let new =
            properties.iter().copied().map(Property::defined_by).filter(|new| !known.contains(new));
        let new: Vec<Property> = new.collect();
        if !new.is_empty() {
            // A program does this once or twice.
            *known = Vec::leak([*known, &new].concat());
        }
    }

    /// The property with exactly this definition, even if a known one has the same name.
    pub fn defined_by(definition: &'static Definition) -> Property {
        Property(Origin::Own(definition))
    }

    /// Whether chaos defines it, and not a target or a user.
    pub fn is_general(self) -> bool {
        matches!(self.0, Origin::General(_))
    }

    /// The name in workloads and reports.
    pub fn name(self) -> &'static str {
        match self.0 {
            Origin::General(index) => GENERAL[index],
            Origin::Own(definition) => definition.name,
        }
    }

    /// Finds a property by its name.
    ///
    /// # Errors
    /// If there is none. The message names all.
    pub fn parse(name: &str) -> Result<Property, String> {
        Property::named(name).ok_or_else(|| {
            let known: Vec<&str> = Property::all().iter().map(|property| property.name()).collect();
            format!("unknown property `{name}`, expected one of: {}", known.join(", "))
        })
    }

    /// The property of that name.
    pub fn named(name: &str) -> Option<Property> {
        Property::all().iter().copied().find(|property| property.name() == name)
    }

    /// False for a protocol's own properties.
    pub fn is_built_in(self) -> bool {
        GENERAL.contains(&self.name())
    }

    fn place(self) -> Option<usize> {
        Property::all().iter().position(|property| *property == self)
    }
}

impl PartialEq for Property {
    fn eq(&self, other: &Property) -> bool {
        self.name() == other.name()
    }
}

impl Eq for Property {}

/// In the order of [`Property::all()`].
impl Ord for Property {
    fn cmp(&self, other: &Property) -> Ordering {
        self.place().cmp(&other.place())
    }
}

impl PartialOrd for Property {
    fn partial_cmp(&self, other: &Property) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Display for Property {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl fmt::Debug for Property {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl Serialize for Property {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.name())
    }
}

impl<'de> Deserialize<'de> for Property {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Property, D::Error> {
        let name = String::deserialize(deserializer)?;
        Property::parse(&name).map_err(D::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::Property;
    use std::collections::BTreeSet;

    #[test]
    fn every_property_has_a_name_of_its_own_and_is_written_as_it() {
        let names: BTreeSet<&str> =
            Property::all().iter().map(|property| property.name()).collect();
        assert_eq!(names.len(), Property::all().len());
        for property in Property::all() {
            let text = serde_json::to_string(property).unwrap();
            assert_eq!(text, format!("\"{property}\""));
            assert_eq!(serde_json::from_str::<Property>(&text).unwrap(), *property);
        }
        let error = serde_json::from_str::<Property>("\"linear\"").unwrap_err().to_string();
        assert!(
            error.contains("unknown property `linear`, expected one of: linearizable,"),
            "{error}"
        );
    }
}
