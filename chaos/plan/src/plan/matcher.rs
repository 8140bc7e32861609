//! Descriptions of responses, as in `missing: [404, no such key]`.

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value as Json;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// A pattern for responses. A response matches if it meets all of the fields that are set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(into = "Json")]
pub struct Matcher {
    /// The HTTP status, or the exit code.
    pub status: Option<u16>,
    /// A regular expression for the response's body.
    pub body: Option<String>,
    /// JSON Pointers, each with its value or a list of the allowed ones.
    pub fields: BTreeMap<String, Json>,
}

impl Matcher {
    pub fn reads_body(&self) -> bool {
        self.body.is_some() || !self.fields.is_empty()
    }

    /// Whether the matcher was written as `''`, which matches an empty value.
    pub fn is_empty_value(&self) -> bool {
        self.status.is_none() && self.fields.is_empty() && self.body.as_deref() == Some("")
    }

    fn read(json: Json) -> Result<Matcher, String> {
        let parts = match json {
            Json::Object(parts) if !parts.is_empty() => Vec::from_iter(parts),
            Json::Number(_) => vec![("status".to_owned(), json)],
            // A status may be in quotes.
            Json::String(ref text) if let Ok(status @ 100..600) = text.parse::<u16>() => {
                vec![("status".to_owned(), status.into())]
            }
            Json::String(_) => vec![("body".to_owned(), json)],
            _ => {
                return Err(format!(
                    "expected a status, a regular expression in quotes, or a map such as `{{ /error: not_leader }}`, found `{json}`"
                ));
            }
        };
        let mut matcher = Matcher::default();
        for (key, value) in parts {
            let wrong = |wanted| format!("expected {wanted}, found `{value}`");
            match key.as_str() {
                "status" => {
                    let status = value.as_u64().and_then(|it| it.try_into().ok());
                    matcher.status = Some(status.ok_or_else(|| wrong("a status or an exit code"))?);
                }
                "body" => {
                    let pattern =
                        value.as_str().ok_or_else(|| wrong("a regular expression in quotes"))?;
                    matcher.body = Some(pattern.to_owned());
                }
                _ if key.starts_with('/') => _ = matcher.fields.insert(key, value),
                _ => {
                    return Err(format!(
                        "unknown key `{key}`, expected `status`, `body`, or a JSON Pointer such as `/{key}`"
                    ));
                }
            }
        }
        Ok(matcher)
    }
}

impl From<Matcher> for Json {
    fn from(matcher: Matcher) -> Json {
        if !matcher.reads_body() {
            return matcher.status.into();
        }
        let status = matcher.status.map(|it| ("status".to_owned(), it.into()));
        let body = matcher.body.map(|it| ("body".to_owned(), it.into()));
        Json::Object(matcher.fields.into_iter().chain(status).chain(body).collect())
    }
}

/// A list of matchers, of which any may match. A workload may write a single matcher without a list.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Matchers(pub(super) Vec<Matcher>);

impl Matchers {
    pub fn iter(&self) -> impl Iterator<Item = &Matcher> {
        self.0.iter()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl<'de> Deserialize<'de> for Matchers {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Matchers, D::Error> {
        let all = match Json::deserialize(deserializer)? {
            Json::Null => Vec::new(),
            Json::Array(all) => all,
            one => vec![one],
        };
        all.into_iter()
            .map(Matcher::read)
            .collect::<Result<_, _>>()
            .map(Matchers)
            .map_err(D::Error::custom)
    }
}

impl JsonSchema for Matchers {
    fn schema_name() -> Cow<'static, str> {
        "Responses".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "a status or exit code, a regular expression for the body, a map with any of `status`, `body` and JSON Pointers, or a list of those",
            "type": ["integer", "string", "object", "array"],
            "items": { "type": ["integer", "string", "object"] }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::Matchers;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    #[test]
    fn statuses_are_stored_as_numbers() {
        let read: Matchers = serde_json::from_str(r#"[404, "410"]"#).unwrap();
        assert_eq!(serde_json::to_string(&read).unwrap(), "[404,410]");
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn a_stored_matcher_is_read_as_the_same(
            text in r#"[1-9]{1,6}|"[a4]{0,3}"|\{"(status|body|/a)":(7|"404"|null)(,"/b":1)?\}"#
        ) {
            if let Ok(read) = serde_json::from_str::<Matchers>(&text) {
                prop_assert_eq!(serde_json::from_str::<Matchers>(&serde_json::to_string(&read)?)?, read);
            }
        }
    }
}
