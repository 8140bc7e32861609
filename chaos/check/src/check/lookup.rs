//! The definition behind the name of a [`Property`].

use super::checks::{Check, Trait};
use crate::properties::measure::Measure;
use chaos_plan::facts::probe::Stage;
use chaos_plan::property::Property;
use chaos_property::Definition;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use std::borrow::Cow;

impl PropertyExt for Property {}

/// What the checks know about a property. Plans know only its name.
pub trait PropertyExt: Into<Property> + Copy {
    fn definition(self) -> &'static Definition {
        Check::of(self.into()).definition
    }

    fn has(self, wanted: Trait) -> bool {
        Check::of(self.into()).traits.contains(&wanted)
    }

    /// The wait after the faults, such as the final reads, during which the property must come to hold.
    fn stage(self) -> Option<Stage> {
        Check::of(self.into()).stage
    }

    /// A one-line description of the property.
    fn about(self) -> &'static str {
        self.definition().about
    }

    /// What the property demands, in a sentence for newcomers.
    fn demands(self) -> &'static str {
        self.definition().demands
    }

    /// The paper that defines the property; may be empty.
    fn source(self) -> &'static str {
        self.definition().source
    }

    /// The singular noun for the items that the property checks, such as "operation".
    fn unit(self) -> &'static str {
        Check::of(self.into()).measure.unit()
    }

    /// Why a run may have nothing to check, where its [unit](PropertyExt::unit) does not say that.
    fn why_vacuous(self) -> Option<&'static str> {
        Check::of(self.into()).measure.why_none()
    }

    /// Whether the property has a time limit.
    fn is_timed(self) -> bool {
        self.definition().timed
    }

    /// Whether this is a built-in property that checks the results that clients received.
    fn reads_history(self) -> bool {
        matches!(
            Check::of(self.into()).measure,
            Measure::Operations
                | Measure::Submissions
                | Measure::Locks
                | Measure::Transfers
                | Measure::Claims
        ) && !self.has(Trait::LimitsRate)
    }
}

/// Stands for a [`Property`] in the schema of workloads.
pub struct PropertySchema;

impl JsonSchema for PropertySchema {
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
