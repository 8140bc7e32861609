//! The secrets of containers: which values a run hides, and how a pack leaves out those of the user's environment.

use super::Manifest;
use crate::compose::{self, Project};
use chaos_text::known_secrets::KnownSecrets;
use chaos_text::secret_names::in_variable;
use serde_json::Value;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::Path;
use std::{env, io};

/// Encloses the name of a variable in a packed manifest. No variable or argument can contain it.
const MARK: char = '\0';

/// See [`Manifest::from_environment`].
pub(super) fn from_environment(project: &Project) -> BTreeMap<String, String> {
    let mut found = BTreeMap::new();
    for (name, value) in &project.variables {
        let mut known = KnownSecrets::default();
        known.add_variable(name, value);
        let is_path = value.starts_with('/') && Path::new(value).exists();
        if !known.is_empty() && !is_path && env::var(name).as_ref() == Ok(value) {
            found.insert(name.clone(), value.clone());
        }
    }
    found
}

/// See [`Manifest::from_files`]. `directory` is that of the project.
pub(super) fn from_files(project: &Project, directory: &Path) -> BTreeSet<(String, String)> {
    let mut found = BTreeSet::new();
    for (name, value) in &project.variables {
        if !in_variable(name, value).is_empty() && env::var(name).as_ref() != Ok(value) {
            found.insert((name.clone(), value.clone()));
        }
    }
    let mounts = project.services.iter().flat_map(|service| &service.mounts);
    for mount in mounts.filter(|mount| mount.is_secret) {
        // A binary or a large file does not occur in a log as it is.
        let text = match &mount.source {
            compose::Source::Content(text) => Ok(text.clone()),
            compose::Source::Bind(path) => {
                File::open(directory.join(path)).and_then(compose::read_text)
            }
            _ => continue,
        };
        found.insert((mount.target.clone(), text.unwrap_or_default()));
    }
    found
}

impl Manifest {
    /// The variables of all containers and their hooks.
    fn variables(&self) -> impl Iterator<Item = (&String, &String)> {
        self.all_versions().flat_map(|container| {
            container.env.iter().chain(container.post_start.iter().flat_map(|hook| &hook.env))
        })
    }

    /// The texts to hide in a run.
    pub fn secrets(&self) -> Vec<String> {
        let mut known = KnownSecrets::default();
        for (name, value) in self.variables() {
            known.add_named(name, value);
        }
        for (name, value) in &self.from_environment {
            known.add_variable(name, value);
        }
        for (name, value) in &self.from_files {
            // A mounted secret is one whatever its name.
            known.add_named(if name.starts_with('/') { "secret" } else { name }, value);
        }
        known.into_texts()
    }

    /// The variables and mounted files whose secrets stay in a pack, because they are not from the environment.
    pub fn packed_secrets(&self) -> BTreeSet<&str> {
        let is_own = |secret: &str| {
            !self
                .from_environment
                .values()
                .any(|value| value.contains(secret) || secret.contains(value))
        };
        let mut names = BTreeSet::new();
        for (name, value) in self.variables() {
            if in_variable(name, value).into_iter().any(is_own) {
                names.insert(name.as_str());
            }
        }
        for (name, value) in &self.from_files {
            if value.is_empty() || is_own(value) {
                names.insert(name.as_str());
            }
        }
        names
    }

    /// Its JSON, with the names of the environment's secrets in place of their values.
    ///
    /// # Errors
    /// If it cannot be serialized.
    pub fn to_packed(&self) -> io::Result<Vec<u8>> {
        // One value may contain another.
        let mut variables = Vec::from_iter(&self.from_environment);
        variables.sort_by_key(|(_, value)| Reverse(value.len()));
        let mut json = serde_json::to_value(self)?;
        edit_strings(&mut json, &mut |text| {
            for (name, value) in &variables {
                let parts = text.split(MARK).enumerate().map(|(index, part)| match index % 2 {
                    0 => part.replace(*value, &format!("{MARK}{name}{MARK}")),
                    _ => part.to_owned(),
                });
                *text = Vec::from_iter(parts).join(&MARK.to_string());
            }
        });
        for name in self.from_environment.keys() {
            json["from_environment"][name] = format!("{MARK}{name}{MARK}").into();
        }
        Ok(serde_json::to_vec(&json)?)
    }

    /// Fills in the values of the present environment.
    ///
    /// # Errors
    /// If the JSON is malformed, or a variable is not set.
    pub fn from_packed(packed: &[u8]) -> io::Result<Manifest> {
        let (mut json, mut unset) = (serde_json::from_slice(packed)?, BTreeSet::new());
        edit_strings(&mut json, &mut |text| {
            let parts = text.split(MARK).enumerate().map(|(index, part)| match index % 2 {
                0 => part.to_owned(),
                _ => env::var(part).unwrap_or_else(|_| {
                    unset.insert(part.escape_debug().to_string());
                    String::new()
                }),
            });
            *text = parts.collect();
        });
        if !unset.is_empty() {
            let names = Vec::from_iter(unset).join("`, `");
            let advice =
                format!("it leaves out the secrets of its author's environment: export `{names}`");
            return Err(io::Error::new(io::ErrorKind::InvalidInput, advice));
        }
        Ok(serde_json::from_value(json)?)
    }
}

fn edit_strings(json: &mut Value, edit: &mut impl FnMut(&mut String)) {
    match json {
        Value::String(text) => edit(text),
        Value::Array(items) => items.iter_mut().for_each(|item| edit_strings(item, edit)),
        Value::Object(fields) => fields.values_mut().for_each(|field| edit_strings(field, edit)),
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}
