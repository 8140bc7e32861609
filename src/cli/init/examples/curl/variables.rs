//! The values of the shell variables that commands name.

use chaos::secret_names::is_secret;
use std::collections::BTreeMap;

/// Assignments can double a value in each line.
const MAX_LENGTH: usize = 1 << 16;

pub(super) struct Variables<'a> {
    environment: &'a BTreeMap<String, String>,
    assigned: BTreeMap<String, String>,
}

impl<'a> Variables<'a> {
    pub(super) fn new(environment: &'a BTreeMap<String, String>) -> Variables<'a> {
        Variables { environment, assigned: BTreeMap::new() }
    }

    /// A value that only a command could compute is `None`. A secret of the environment wins over a README's sample.
    pub(super) fn assign(&mut self, name: &str, value: Option<&str>) {
        let is_sample = is_secret(name) && self.environment.contains_key(name);
        match value.map(|value| self.expand(value)) {
            Some(value) if !is_sample && value.len() <= MAX_LENGTH => {
                self.assigned.insert(name.to_owned(), value)
            }
            _ => self.assigned.remove(name),
        };
    }

    /// Fills in assignments and defaults. A variable of the environment stays `${NAME}`, because it may be a secret.
    pub(super) fn expand(&self, text: &str) -> String {
        replaced(text, |inner| {
            let Some((name, default)) = inner.split_once(":-") else {
                return self.assigned.get(inner).cloned();
            };
            Some(match self.assigned.get(name) {
                Some(value) => value.clone(),
                None if self.environment.contains_key(name) => format!("${{{name}}}"),
                None => default.to_owned(),
            })
        })
    }

    /// Fills in the host of a URL from the environment, because such a variable may also hold a port and a path.
    pub(super) fn expand_host(&self, url: &str) -> String {
        let scheme = ["http://", "https://"]
            .into_iter()
            .find(|scheme| url.starts_with(scheme))
            .map_or(0, str::len);
        let end = url[scheme..].find(['/', '?']).map_or(url.len(), |at| scheme + at);
        let start = url[..end].rfind('@').unwrap_or(scheme);
        let host = replaced(&url[start..end], |name| self.environment.get(name).cloned());
        format!("{}{host}{}", &url[..start], &url[end..])
    }
}

/// Replaces each `${…}` that has a value.
fn replaced(text: &str, value: impl Fn(&str) -> Option<String>) -> String {
    let mut parts = text.split("${");
    let mut result = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let known = part.split_once('}').and_then(|(name, rest)| Some(value(name)? + rest));
        result += &known.unwrap_or_else(|| format!("${{{part}"));
    }
    result
}
