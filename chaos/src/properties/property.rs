//! A property as the rest of the tool sees it: a name that workloads, plans and reports can hold.

use super::{GENERAL, Measure, linearizable, log_durability, promises, script};
use chaos_property::Definition;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::borrow::Cow;
use std::cmp::Ordering;
use std::fmt;
use std::sync::{PoisonError, RwLock};

/// A property that a run can be checked for. It is written as its name.
#[derive(Clone, Copy)]
pub struct Property(&'static Definition);

/// The properties that need no particular target.
const GENERAL_ONES: [Property; GENERAL.len()] = {
    let mut all = [Property::LINEARIZABLE; GENERAL.len()];
    let mut index = 0;
    while index < GENERAL.len() {
        all[index] = Property(GENERAL[index].0);
        index += 1;
    }
    all
};

/// All known properties. Names in files become properties anywhere in the program, so the list
/// belongs to the program.
static KNOWN: RwLock<&[Property]> = RwLock::new(&GENERAL_ONES);

impl Property {
    /// Linearizability.
    pub const LINEARIZABLE: Property = Property(&linearizable::PROPERTY);
    /// Every step of a workload's script holds.
    pub const SCRIPT: Property = Property(&script::PROPERTY);
    /// Every container is healthy again once faults are over.
    pub const HEALTH: Property = Property(&super::health::PROPERTY);
    /// The cluster serves again once faults are over.
    pub const RECOVERY: Property = Property(&super::recovery::PROPERTY);
    /// No node exits by itself.
    pub const NO_CRASH: Property = Property(&super::no_crash::PROPERTY);
    pub(crate) const CONFIRMATION: Property = Property(&super::confirmation::PROPERTY);
    /// They limit averages over a run, which depend on its load and on how dense its faults are.
    pub(crate) const OF_RATES: [Property; 2] =
        [Property(&super::stability::PROPERTY), Property(&super::efficiency::PROPERTY)];
    /// It blames the cluster for any client that waits.
    pub(crate) const AVAILABILITY: Property = Property(&super::availability::PROPERTY);
    /// Only targets with leaders check it.
    pub(crate) const ELECTION_SAFETY: Property = Property(&super::election_safety::PROPERTY);
    pub(crate) const STATE_MACHINE_SAFETY: Property =
        Property(&super::state_machine_safety::PROPERTY);

    pub(crate) const AGREEMENT: Property = Property(&super::agreement::PROPERTY);

    pub(crate) const TERMINATION: Property = Property(&super::termination::PROPERTY);

    pub(crate) const VALIDITY: Property = Property(&super::validity::PROPERTY);

    pub(crate) const LEADERSHIP: Property = Property(&super::leadership::PROPERTY);

    /// Those about the outcome of an election.
    pub(crate) const OF_OUTCOME: [Property; 3] =
        [Property::AGREEMENT, Property::TERMINATION, Property::VALIDITY];
    /// Those that the drain decides.
    pub(crate) const OF_DRAIN: [Property; 3] =
        [Property::CONFIRMATION, Property(&super::queue::DELIVERY), Property::LOCK_LIVENESS];
    /// Those that let reads lag, and demand all writes of the final ones.
    pub(crate) const OF_FINAL_READS: [Property; 5] = [
        Property::EVENTUAL,
        Property(&super::same_set::PROPERTY),
        Property(&super::same_sum::PROPERTY),
        Property::OFFSETS,
        Property::TRANSFERS,
    ];
    /// Those of them that demand the same state of each node.
    pub(crate) const OF_EACH_NODE: [Property; 2] =
        [Property(&super::same_set::PROPERTY), Property(&super::same_sum::PROPERTY)];
    /// Operations with an unknown outcome can leave these nothing to check.
    pub const OF_KNOWN_OUTCOMES: [Property; 2] = [Property::LOCK_LIVENESS, Property::TRANSFERS];
    /// A lock never has two holders.
    pub const MUTUAL_EXCLUSION: Property = Property(&super::locks::EXCLUSION);
    pub(crate) const LOCK_LIVENESS: Property = Property(&super::locks::LIVENESS);
    pub(crate) const OFFSETS: Property = Property(&super::offsets::PROPERTY);
    pub(crate) const TRANSFERS: Property = Property(&super::transfers::PROPERTY);
    /// Two nodes never lead at once.
    pub const ONE_LEADER: Property = Property(&super::one_leader::PROPERTY);
    pub(crate) const QUEUE_DELIVERY: Property = Property(&super::queue::DELIVERY);
    pub(crate) const QUEUE_ONCE: Property = Property(&super::queue::ONCE);
    /// Those that compare what was read with what was written.
    pub(crate) const OF_DATA: [Property; 6] = [
        Property::LINEARIZABLE,
        Property::WEAKER[0],
        Property::WEAKER[1],
        Property::WEAKER[2],
        Property(&super::same_set::PROPERTY),
        Property(&super::same_sum::PROPERTY),
    ];
    /// Reads are right once the cluster has settled.
    pub const EVENTUAL: Property = Property(&super::consistency::EVENTUAL);
    /// The guarantees that the key `consistency` can put in the place of linearizability.
    pub const WEAKER: [Property; 3] = [
        Property::EVENTUAL,
        Property(&super::consistency::READ_YOUR_WRITES),
        Property(&super::consistency::MONOTONIC_READS),
    ];
    /// The project's tests pass again after the faults.
    pub const SUITE: Property = Property(&super::suite::PROPERTY);
    /// The invariants of the workload hold.
    pub const INVARIANTS: Property = Property(&super::invariants::PROPERTY);
    /// Each refusal has a reason that the workload lists, and that holds.
    pub const REFUSALS: Property = Property(&super::refusals::PROPERTY);
    /// No assertion of an SDK fails.
    pub const ASSERTIONS: Property = Property(&super::assertions::PROPERTY);
    /// Every test command passes.
    pub const TESTS: Property = Property(&super::test_commands::PROPERTY);
    /// Those that take what nodes report for promises. A program of the user's is held to them only on
    /// request, because it may mean less.
    pub const OF_PROMISES: [Property; 2] =
        [Property(&promises::PROPERTY), Property(&log_durability::PROPERTY)];

    /// All properties, in the order in which they are reported: the general ones, then those of
    /// targets.
    pub fn all() -> &'static [Property] {
        *KNOWN.read().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds the properties that only some targets have. Known ones are not added again.
    pub fn add(properties: &[&'static Definition]) {
        let mut known = KNOWN.write().unwrap_or_else(PoisonError::into_inner);
        let new = properties.iter().copied().map(Property).filter(|new| !known.contains(new));
        let new: Vec<Property> = new.collect();
        if !new.is_empty() {
            // A program does this once or twice.
            *known = Vec::leak([*known, &new].concat());
        }
    }

    /// The property with exactly this definition, even if a known one has the same name.
    pub(crate) fn defined_by(definition: &'static Definition) -> Property {
        Property(definition)
    }

    /// The name in workloads and reports.
    pub fn name(self) -> &'static str {
        self.0.name
    }

    /// What it says, in a line.
    pub fn about(self) -> &'static str {
        self.0.about
    }

    /// What it demands, in a sentence for newcomers.
    pub fn demands(self) -> &'static str {
        self.0.demands
    }

    /// The paper that defines it; may be empty.
    pub fn source(self) -> &'static str {
        self.0.source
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

    /// What the amount that it checked counts, in the singular.
    pub fn unit(self) -> &'static str {
        self.measure().unit()
    }

    /// Whether it has a time limit.
    pub fn is_timed(self) -> bool {
        self.0.timed
    }

    /// Whether it is a general property of the results that clients got.
    pub fn reads_history(self) -> bool {
        matches!(
            self.measure(),
            Measure::Operations
                | Measure::Submissions
                | Measure::Locks
                | Measure::Transfers
                | Measure::Claims
        ) && !Property::OF_RATES.contains(&self)
    }

    pub(crate) fn measure(self) -> Measure {
        let general = GENERAL.iter().find(|(definition, _)| std::ptr::eq(*definition, self.0));
        general.map_or(Measure::Events, |(_, measure)| *measure)
    }

    pub(crate) fn definition(self) -> &'static Definition {
        self.0
    }

    /// False for a protocol's own properties.
    pub(crate) fn is_built_in(self) -> bool {
        super::GENERAL.iter().any(|(definition, _)| definition.name == self.name())
    }

    fn place(self) -> Option<usize> {
        Property::all().iter().position(|property| *property == self)
    }

    /// What earlier releases checked in its place: they checked locks for linearizability.
    #[doc(hidden)]
    #[must_use]
    pub fn predecessor(self) -> Property {
        if self == Property::MUTUAL_EXCLUSION { Property::LINEARIZABLE } else { self }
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

impl JsonSchema for Property {
    fn schema_name() -> Cow<'static, str> {
        "Property".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let schema = |property: &Property| {
            let Definition { name, about, source, .. } = property.0;
            let description = match source.is_empty() {
                true => (*about).to_owned(),
                false => format!("{about} ({source})"),
            };
            json_schema!({ "const": name, "description": description, "type": "string" })
        };
        let all: Vec<Schema> = Property::all().iter().map(schema).collect();
        json_schema!({ "description": "A property that a run can be checked for.", "oneOf": all })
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
