//! Finds marked values in a response, and says in the terms of rules where they are.

use super::super::candidate::{Missing, field_is};
use chaos::plan::http::{Condition, DetailedRule, Locator};
use regex_lite::escape;
use serde_json::{Value, json};
use std::collections::BTreeMap;

#[derive(Clone, Debug, Default)]
pub(super) struct Response {
    /// 0 if there was none. Then the body is the error.
    pub(super) status: u16,
    pub(super) body: String,
    pub(super) location: Option<String>,
    pub(super) cookies: BTreeMap<String, String>,
}

/// A string or a number of JSON.
pub(super) struct Field {
    pub(super) pointer: String,
    pub(super) text: String,
}

impl Response {
    pub(super) fn is_success(&self) -> bool {
        matches!(self.status, 200..300 | 302 | 303)
    }

    /// Whether a server that is still starting, or not yet the leader, may respond so.
    pub(super) fn is_transient(&self) -> bool {
        matches!(self.status, 0 | 421 | 425 | 429 | 500..)
    }

    /// The URL of a new object: the `Location`, or a body that is nothing else.
    pub(super) fn url(&self) -> Option<&str> {
        let is_url = self.body.starts_with("http") && !self.body.contains(char::is_whitespace);
        self.location.as_deref().or(is_url.then_some(&self.body))
    }

    pub(super) fn shows(&self, mark: &str) -> bool {
        (200..300).contains(&self.status) && self.body.contains(mark)
    }

    pub(super) fn redirects_to(&self, mark: &str) -> bool {
        self.location.as_ref().is_some_and(|it| it.contains(mark))
    }

    fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_default()
    }

    /// The outermost first.
    pub(super) fn fields(&self) -> Vec<Field> {
        let mut fields = Vec::new();
        collect(&self.json(), String::new(), &mut fields);
        fields.sort_by_key(|it| it.pointer.matches('/').count());
        fields
    }

    /// The shortest field that contains a mark. Longer ones are derived from it.
    pub(super) fn field_with(&self, mark: &str) -> Option<Field> {
        self.fields().into_iter().filter(|it| it.text.contains(mark)).min_by_key(|it| it.text.len())
    }

    /// The `value` of a rule that reads this mark of a key. None if it is the whole body.
    pub(super) fn locator(&self, mark: &str, key: &str) -> Option<String> {
        if self.body == mark {
            return None;
        } else if let Some(field) = self.field_with(mark) {
            return Some(field.pointer.replace(key, "${key}"));
        }
        // Other numbers of the line, such as an index or the key, change.
        let before = self
            .body
            .split(mark)
            .next()?
            .rsplit(|c: char| c == '\n' || c.is_ascii_digit())
            .next()?;
        Some(format!(
            r"(?m){}(\d+)",
            if before.is_empty() { "^".to_owned() } else { escape(before) }
        ))
    }

    /// The rule with the `value` and `each` that read the list with this mark.
    pub(super) fn list(&self, mark: &str, key: &str, rule: DetailedRule) -> Option<DetailedRule> {
        let (pointer, json) = (self.field_with(mark)?.pointer, self.json());
        let mut splits =
            pointer.match_indices('/').map(|(at, _)| (&pointer[..at], &pointer[at + 1..]));
        let (list, element) =
            splits.find(|(list, _)| json.pointer(list).is_some_and(Value::is_array))?;
        let list = (!list.is_empty()).then(|| list.replace(key, "${key}"));
        let each = element.find('/').map(|at| element[at..].to_owned());
        Some(DetailedRule { value: list.map(Locator::Text), each, ..rule })
    }

    /// The condition that a response has the value in the place of this mark.
    pub(super) fn condition(&self, mark: &str) -> Option<Condition> {
        match self.field_with(mark) {
            Some(field) if !field.pointer.is_empty() => {
                Some(field_is(&field.pointer, &field.text.replace(mark, "${value}")))
            }
            _ => self.shows(mark).then(|| Condition::Pattern("${value}".to_owned())),
        }
    }

    /// The `missing` for which this is the response to a key that was never written. None if the default fits.
    pub(super) fn missing(&self, key: &str, locator: Option<&str>) -> Option<Missing> {
        let pointer = locator.map(|it| it.replace("${key}", key));
        let value = pointer.and_then(|it| self.json().pointer(&it).cloned());
        if self.status == 404 || (self.is_success() && value == Some(Value::Null)) {
            return None;
        } else if self.is_success() && (self.body.is_empty() || value == Some(json!(""))) {
            return Some(Missing::EmptyValue);
        }
        let numbers = regex_lite::Regex::new(r"\d+").expect("it is valid");
        let parts =
            self.body.split(key).map(|it| numbers.replace_all(&escape(it), r"\d+").into_owned());
        let pattern = format!(r"^{}\s*$", Vec::from_iter(parts).join(".*"));
        Some(Missing::Response { status: self.status, pattern })
    }
}

fn collect(value: &Value, pointer: String, fields: &mut Vec<Field>) {
    match value {
        Value::String(text) => fields.push(Field { pointer, text: text.clone() }),
        Value::Number(number) => fields.push(Field { pointer, text: number.to_string() }),
        Value::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                collect(item, format!("{pointer}/{index}"), fields);
            }
        }
        Value::Object(map) => {
            for (name, item) in map {
                collect(
                    item,
                    format!("{pointer}/{}", name.replace('~', "~0").replace('/', "~1")),
                    fields,
                );
            }
        }
        Value::Null | Value::Bool(_) => {}
    }
}
