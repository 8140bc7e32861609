//! What a system may lose of the operations that it has acknowledged.

use crate::property::Property;
use chaos_node::Nanos;
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AllowedLoss {
    /// Those of this time before a crash.
    Recent(Nanos),
    /// Any message or job, as long as new ones arrive after the faults.
    Messages,
}

impl AllowedLoss {
    pub fn weakens(self, property: Property) -> bool {
        match self {
            AllowedLoss::Recent(_) => property == Property::LINEARIZABLE,
            AllowedLoss::Messages => {
                [Property::QUEUE_DELIVERY, Property::CONFIRMATION].contains(&property)
            }
        }
    }
}
