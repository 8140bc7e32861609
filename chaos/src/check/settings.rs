//! The keys of a workload that belong to one property. The property's file declares its [`Setting`], and
//! workloads, plans and the schema learn of it here.

use super::{Property, SETTINGS};
use crate::notation::{Misfit, Tree};
use chaos_property::{Definition, Terms};
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// A limit that a workload may state.
pub(super) struct Setting {
    pub(super) key: &'static str,
    /// For the schema.
    pub(super) about: &'static str,
    /// The property that is checked whenever a workload has the key.
    pub(super) turns_on: Option<&'static Definition>,
    /// Hands the value to the check.
    pub(super) state: fn(&mut Terms<'_>, u32),
}

/// The values of the settings that a workload has.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(transparent)]
pub struct Settings(pub(super) BTreeMap<&'static str, u32>);

impl Settings {
    /// Takes them out of a workload file.
    pub(crate) fn take(file: &mut Tree) -> Result<Settings, Misfit> {
        let mut values = BTreeMap::new();
        for Setting { key, .. } in SETTINGS {
            let value: Option<u32> = file.take(key).map_or(Ok(None), |value| value.read())?;
            values.extend(value.map(|value| (*key, value)));
        }
        Ok(Settings(values))
    }

    /// Adds them to the keys of a schema.
    pub(crate) fn describe(keys: &mut Value) {
        for Setting { key, about, .. } in SETTINGS {
            keys[key] = json!({
                "description": about, "type": ["integer", "null"], "format": "uint32", "minimum": 0
            });
        }
    }

    /// The properties that they turn on.
    pub(crate) fn checks(&self) -> impl Iterator<Item = Property> {
        self.given().filter_map(|(setting, _)| Property::named(setting.turns_on?.name))
    }

    pub(super) fn state<'a>(&self, mut terms: Terms<'a>) -> Terms<'a> {
        self.given().for_each(|(setting, value)| (setting.state)(&mut terms, value));
        terms
    }

    fn given(&self) -> impl Iterator<Item = (&'static Setting, u32)> {
        SETTINGS.iter().filter_map(|setting| Some((*setting, *self.0.get(setting.key)?)))
    }
}

impl<'de> Deserialize<'de> for Settings {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Settings, D::Error> {
        let mut values = BTreeMap::new();
        for (key, value) in serde_json::Map::deserialize(deserializer)? {
            let known = SETTINGS.iter().find(|setting| setting.key == key);
            let known = known.ok_or_else(|| D::Error::custom(format!("unknown field `{key}`")))?;
            let value = Option::<u32>::deserialize(value).map_err(D::Error::custom)?;
            values.extend(value.map(|value| (known.key, value)));
        }
        Ok(Settings(values))
    }
}
