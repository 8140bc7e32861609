//! Request bodies: the field that carries a client's value, and valid values for all others.

use super::description::{Description, UNIQUE, type_of};
use serde_json::{Map, Value, json};

/// Fields that usually take any text, and need not be unique. The likeliest is first.
const FREE_TEXT: [&str; 8] =
    ["value", "text", "content", "body", "description", "message", "title", "name"];
/// Stands for `${id}` without quotes.
const NUMERIC_ID: &str = "${numeric id}";

impl<'a> Description<'a> {
    /// Whether a short number is a valid text for it.
    pub(super) fn is_free_text(self, schema: &'a Value) -> bool {
        let schema = self.resolved(schema);
        type_of(schema) == Some("string")
            && ["enum", "const", "format", "pattern"].iter().all(|key| schema.get(key).is_none())
            && schema["minLength"].as_u64().is_none_or(|least| least <= 1)
            && schema["maxLength"].as_u64().is_none_or(|most| most >= 8)
            && schema["readOnly"] != true
            && schema["writeOnly"] != true
    }

    /// A field of free text that all requests and the response have, and the pointer to it in the latter. It is
    /// not the path's `parameter`, which names the object.
    pub(super) fn shared_field(
        self,
        requests: &[&'a Value],
        response: &'a Value,
        parameter: &str,
    ) -> Option<(&'a str, String)> {
        let response = self.unwrapped(response);
        let requests = Vec::from_iter(requests.iter().map(|schema| self.unwrapped(schema)));
        let is_written = |name: &&str| {
            let is_special = ["id", "key", "url", "email", "password", "slug", "type", "status"];
            *name != parameter
                && !is_special.iter().any(|end| name.to_lowercase().ends_with(end))
                && requests.iter().all(|it| it.field(name).is_some_and(|it| self.is_free_text(it)))
        };
        let names = response.fields.iter().map(|(name, _)| *name).filter(is_written);
        let name = names.min_by_key(|name| {
            FREE_TEXT.iter().position(|it| it == name).unwrap_or(FREE_TEXT.len())
        })?;
        Some((name, response.pointer(name)))
    }

    /// A body with `${value}` in `field` unless that is empty, and a valid value in each required one. `key` is the name of the path's
    /// parameter with its placeholder.
    pub(super) fn body(
        self,
        schema: &'a Value,
        field: &str,
        key: Option<(&str, &str)>,
    ) -> Option<String> {
        let object = self.unwrapped(schema);
        // What differs between the objects that clients create.
        let unique = key.map_or("${value}", |(_, placeholder)| placeholder);
        let mut body =
            Map::from_iter((!field.is_empty()).then(|| (field.to_owned(), json!("${value}"))));
        // Descriptions often forget to require the name that the client chooses.
        let is_chosen = |name: &&str| {
            *name != "id" && object.field(name).is_some_and(|it| self.is_free_text(it))
        };
        let chosen = key.map(|(parameter, _)| parameter).filter(is_chosen);
        for name in object.required.iter().chain(&chosen).filter(|name| **name != field) {
            let schema = object.field(name)?;
            let value = match key.filter(|(parameter, _)| name == parameter || *name == "id") {
                _ if schema["readOnly"] == true => continue,
                Some((_, "${id}")) if type_of(schema) == Some("integer") => json!(NUMERIC_ID),
                Some((_, "${key}")) if !self.is_free_text(schema) => return None,
                Some((_, placeholder)) => json!(placeholder),
                None if self.may_be_unique(name, schema) => json!(format!("chaos-{unique}")),
                None => self.example(name, schema).filter(|it| !it.to_string().contains("${"))?,
            };
            body.insert((*name).to_owned(), value);
        }
        if body.keys().any(|name| name.contains("${")) {
            return None;
        }
        let fields = body.iter().map(|(name, value)| format!("{}: {value}", json!(name)));
        let text = format!("{{{}}}", Vec::from_iter(fields).join(", "));
        let text = match object.envelope {
            Some(name) if name.contains("${") => return None,
            Some(name) => format!("{{{}: {text}}}", json!(name)),
            None => text,
        };
        Some(text.replace(&json!(NUMERIC_ID).to_string(), "${id}"))
    }

    /// Whether it is a name that has room for a UUID.
    fn may_be_unique(self, name: &str, schema: &'a Value) -> bool {
        UNIQUE.iter().any(|end| name.to_lowercase().ends_with(end))
            && self.is_free_text(schema)
            && schema["maxLength"].as_u64().is_none_or(|most| most >= 48)
    }

    /// A value that the server should accept. There is none for a reference to another object.
    pub(super) fn example(self, name: &str, schema: &'a Value) -> Option<Value> {
        if name.ends_with("_id") || name.ends_with("Id") {
            return None;
        }
        let stated = [
            &schema["const"],
            &schema["default"],
            &schema["example"],
            &schema["examples"][0],
            &schema["enum"][0],
        ];
        if let Some(stated) = stated.into_iter().find(|it| !it.is_null()) {
            return Some(stated.clone());
        }
        Some(match (type_of(schema)?, schema["format"].as_str()) {
            ("string", Some("date")) => json!("2030-01-01"),
            ("string", Some("date-time")) => json!("2030-01-01T00:00:00Z"),
            ("string", _) if self.is_free_text(schema) => json!("chaos"),
            ("integer" | "number", _) => {
                json!(schema["minimum"].as_i64().map_or(1, |least| least.max(1)))
            }
            ("boolean", _) => json!(false),
            ("array", _) if schema["minItems"].as_u64().is_none_or(|least| least == 0) => json!([]),
            ("object", _) if self.object(schema).required.is_empty() => json!({}),
            _ => return None,
        })
    }
}
