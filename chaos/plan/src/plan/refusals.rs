//! The key `refusals`: the reasons for which nodes may refuse an operation.

use regex_lite::Regex;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// What the reason of a refusal claims.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Claim {
    /// Nothing about the state, such as "no leader".
    Transient,
    /// The key has no value.
    Absent,
    /// The key does not have the value that the `cas` expects.
    Mismatch,
    /// Another operation of the same name is in progress.
    Busy,
}

/// Regular expressions for reasons, each with its claim.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(transparent)]
pub struct Refusals(BTreeMap<String, Claim>);

impl Refusals {
    /// Whether the workload lists no refusals.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The compiled patterns.
    ///
    /// # Errors
    /// If a pattern is not a regular expression, or has a claim that the model cannot check.
    pub fn patterns(&self, model: &str) -> Result<Vec<(Regex, Claim)>, String> {
        let compiled = |(pattern, &claim): (&String, &Claim)| match claim {
            Claim::Absent if read_of(model).is_none() => {
                Err(format!("`absent` needs the model `kv` or `namespace`, found `{model}`"))
            }
            Claim::Mismatch if model != "kv" => {
                Err(format!("`mismatch` needs the model `kv`, found `{model}`"))
            }
            _ => Regex::new(pattern)
                .map(|regex| (regex, claim))
                .map_err(|error| format!("`{pattern}` is not a regular expression: {error}")),
        };
        self.0.iter().map(compiled).collect()
    }
}

/// The model's read operation that returns nil for an absent key, and the refusal reason that always means an absent key.
pub fn read_of(model: &str) -> Option<(&'static str, &'static str)> {
    match model {
        "kv" => Some(("get", "no such key")),
        "namespace" => Some(("stat", "no such file")),
        _ => None,
    }
}
