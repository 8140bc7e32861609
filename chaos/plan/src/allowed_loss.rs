//! What a system may lose of the operations that it has acknowledged.

use crate::property::Property;
use chaos_node::Nanos;
use serde::{Deserialize, Serialize};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum AllowedLoss {
    /// Those of this time before a crash or a failover.
    Recent(Nanos),
    /// Any message or job, as long as new ones arrive after the faults.
    Messages,
}

impl AllowedLoss {
    /// The time after which a write must survive. A day or more describes a cache, for which no run waits.
    pub fn window(self) -> Option<Nanos> {
        match self {
            AllowedLoss::Recent(window) if window < Nanos::from_secs(24 * 3600) => Some(window),
            _ => None,
        }
    }

    /// What is left of the properties that it weakens.
    pub fn promise(self) -> String {
        match self {
            AllowedLoss::Recent(_) if self.window().is_none() => {
                "linearizable, except that a failover or a crash may lose everything (`may_lose`)".to_owned()
            }
            AllowedLoss::Recent(window) => {
                format!("linearizable, except that a failover or a crash may lose its last {window} (`may_lose`)")
            }
            AllowedLoss::Messages => {
                "any message or job may be lost, but new ones arrive after the faults (`at_most_once`)".to_owned()
            }
        }
    }

    /// What it [excuses](crate::diagnostic::Diagnostic::WeakerPromise).
    pub(crate) fn unit(self) -> &'static str {
        match self {
            AllowedLoss::Recent(_) => "writes before a fault were excused",
            AllowedLoss::Messages => "never arrived",
        }
    }

    pub fn weakens(self, property: Property) -> bool {
        match self {
            AllowedLoss::Recent(_) => property == Property::LINEARIZABLE,
            AllowedLoss::Messages => {
                [Property::QUEUE_DELIVERY, Property::CONFIRMATION].contains(&property)
            }
        }
    }
}
