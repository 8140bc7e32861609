//! The definition behind the name of a [`Property`].

use super::{GENERAL, Measure};
use crate::property::{Origin, Property};
use chaos_property::Definition;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use std::borrow::Cow;

impl Property {
    pub fn definition(self) -> &'static Definition {
        match self.0 {
            Origin::General(index) => GENERAL[index].0,
            Origin::Own(definition) => definition,
        }
    }

    pub(crate) fn measure(self) -> Measure {
        match self.0 {
            Origin::General(index) => GENERAL[index].1,
            Origin::Own(_) => Measure::Events,
        }
    }

    /// What it says, in a line.
    pub fn about(self) -> &'static str {
        self.definition().about
    }

    /// What it demands, in a sentence for newcomers.
    pub fn demands(self) -> &'static str {
        self.definition().demands
    }

    /// The paper that defines it; may be empty.
    pub fn source(self) -> &'static str {
        self.definition().source
    }

    /// What the amount that it checked counts, in the singular.
    pub fn unit(self) -> &'static str {
        self.measure().unit()
    }

    /// Whether it has a time limit.
    pub fn is_timed(self) -> bool {
        self.definition().timed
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
}

impl JsonSchema for Property {
    fn schema_name() -> Cow<'static, str> {
        "Property".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        let schema = |property: &Property| {
            let Definition { name, about, source, .. } = property.definition();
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
    #[test]
    fn names_and_definitions_have_the_same_order() {
        let defined = Vec::from_iter(super::GENERAL.iter().map(|(definition, _)| definition.name));
        assert_eq!(defined, crate::property::GENERAL);
    }
}
