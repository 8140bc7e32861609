//! User-defined operations: any name in `operations` that no client API has.
//!
//! chaos gives each such operation a key and a new number, sends it once, and records the result. Only the user's `check` interprets it.

use super::Plan;
use super::lookup::CREATE;
use chaos_node::{APIS, KEY_VALUE_AND_WHO, Operation, Profile, Value};
use chaos_property::{Execution, Timeline};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

/// The API of a workload that has only user-defined operations.
pub const NO_API: Profile = Profile {
    name: "none",
    operations: &[],
    read: "",
    write: None,
    model: None,
    checks: &["no-crash", "recovery"],
    spare: None,
};

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct OwnOperations {
    pub names: BTreeSet<String>,
    /// With [`NO_API`], the user-defined operation that shows that the cluster serves, and that reads each key at the end.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub read: Option<String>,
}

impl OwnOperations {
    pub fn is_empty(&self) -> bool {
        self.names.is_empty()
    }

    /// Returns `api` with these operations added. A `Profile` is `'static`, so each distinct result is leaked once.
    pub fn extend(&self, api: &'static Profile) -> &'static Profile {
        type Key = (&'static str, usize, OwnOperations);
        static PROFILES: Mutex<BTreeMap<Key, &Profile>> = Mutex::new(BTreeMap::new());
        if self.is_empty() {
            return api;
        }
        let mut profiles = PROFILES.lock().unwrap_or_else(PoisonError::into_inner);
        profiles.entry((api.name, api.operations.len(), self.clone())).or_insert_with(|| {
            let own = self.names.iter().map(|name| self.operation(name.clone().leak()));
            let operations = Vec::from_iter(api.operations.iter().copied().chain(own)).leak();
            let read = self.read.clone().map_or(api.read, |read| read.leak());
            Box::leak(Box::new(Profile { operations, read, ..*api }))
        })
    }

    fn operation(&self, f: &'static str) -> Operation {
        let operation = match self.read.as_deref() == Some(f) {
            true => Operation::read(f, 0),
            false => Operation::new(f, 0, |values, _| Value::Text(values.fresh().to_string())),
        };
        Operation { once: true, ..operation.unmodelled() }
    }
}

/// Whether an operation name has a built-in meaning in some API or rule, so that a user-defined operation cannot have it.
pub fn is_reserved(f: &str) -> bool {
    let mut apis = APIS.iter().chain([&&KEY_VALUE_AND_WHO]);
    [CREATE, "list"].contains(&f) || apis.any(|api| api.operation(f).is_some())
}

/// Converts JSON to an operation's result. As in other histories, an object becomes a list of pairs, and a decimal becomes text.
pub fn result(json: &Json) -> Value {
    match json {
        Json::Null => Value::Nil,
        Json::Bool(flag) => Value::Bool(*flag),
        Json::Number(number) => {
            number.as_i64().map_or_else(|| Value::Text(number.to_string()), Value::Int)
        }
        Json::String(text) => Value::Text(text.clone()),
        Json::Array(items) => Value::List(items.iter().map(result).collect()),
        Json::Object(fields) => {
            let pair = |(name, field): (&String, _)| {
                Value::List(vec![name.as_str().into(), result(field)])
            };
            Value::List(fields.iter().map(pair).collect())
        }
    }
}

impl Plan {
    /// Whether `f` is a user-defined operation that was added to a built-in API. Such an operation counts neither as a read nor as a write.
    pub fn is_outside_api(&self, f: &str) -> bool {
        self.target.is_own_operation(f) && !self.target.is_own_operation(&self.load.read)
    }

    /// The timeline that built-in checks see: the execution without the user-defined operations that were added to the API.
    pub fn api_timeline<'a>(&self, execution: &'a Execution) -> Timeline<'a> {
        let mut timeline = Timeline::of(execution);
        timeline.operations.retain(|operation| !self.is_outside_api(&operation.call.f));
        timeline
    }
}
