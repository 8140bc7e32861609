//! Reads operations and schemas alike from OpenAPI 3 and Swagger 2.

use super::super::candidate::is_idempotency_key;
use serde_json::{Map, Value};
use std::collections::BTreeMap;

/// How many schemas a body may be made of. They can refer to each other.
const MOST_SCHEMAS: usize = 64;
/// Ends of the names of fields that often must be unique.
pub(super) const UNIQUE: [&str; 3] = ["name", "slug", "title"];

#[derive(Clone, Copy)]
pub(super) struct Description<'a>(pub(super) &'a Value);

/// An object's schema, with its `allOf` merged.
#[derive(Default)]
pub(super) struct Object<'a> {
    /// The field that holds it, as in `{"article": {…}}`.
    pub(super) envelope: Option<&'a str>,
    pub(super) fields: Vec<(&'a str, &'a Value)>,
    pub(super) required: Vec<&'a str>,
}

impl<'a> Object<'a> {
    pub(super) fn field(&self, name: &str) -> Option<&'a Value> {
        self.fields.iter().find(|(own, _)| *own == name).map(|(_, schema)| *schema)
    }

    /// The JSON Pointer to a field.
    pub(super) fn pointer(&self, name: &str) -> String {
        self.envelope.into_iter().chain([name]).map(|it| format!("/{}", escaped(it))).collect()
    }
}

/// A method of a path that needs nothing but the path's parameter, a body, and headers whose values are known.
pub(super) struct Operation<'a> {
    /// The schemas of the request and of the response, if they are JSON.
    pub(super) body: Option<&'a Value>,
    pub(super) response: Option<&'a Value>,
    /// Whether those are plain text or bytes instead.
    pub(super) takes_text: bool,
    pub(super) returns_text: bool,
    /// Whether it may respond with 202.
    pub(super) is_asynchronous: bool,
    /// The example of its body.
    pub(super) example: Option<&'a Map<String, Value>>,
    pub(super) parameters: Vec<&'a Value>,
    /// Those that it requires.
    pub(super) headers: BTreeMap<String, String>,
}

impl<'a> Description<'a> {
    pub(super) fn paths(self) -> impl Iterator<Item = &'a str> {
        let is_sendable = |path: &&str| {
            path.starts_with('/') && path.chars().all(|c| c.is_ascii_graphic() && c != '$')
        };
        self.0["paths"]
            .as_object()
            .into_iter()
            .flat_map(Map::keys)
            .map(String::as_str)
            .filter(is_sendable)
    }

    /// What all paths start with.
    pub(super) fn base(self) -> String {
        let server = &self.0["servers"][0];
        let url = server["url"].as_str().or(self.0["basePath"].as_str()).unwrap_or_default();
        let variables = server["variables"].as_object().into_iter().flatten().take(8);
        let url = variables.fold(url.to_owned(), |url, (name, variable)| {
            url.replacen(
                &format!("{{{name}}}"),
                variable["default"].as_str().unwrap_or_default(),
                1,
            )
        });
        let path = url
            .split_once("//")
            .map_or(&*url, |(_, rest)| rest.find('/').map_or("", |at| &rest[at..]));
        let is_plain = path.starts_with('/')
            && path.chars().all(|c| c.is_ascii_graphic() && !"${?#".contains(c));
        if is_plain { path.trim_end_matches('/') } else { "" }.to_owned()
    }

    /// Follows `$ref` within the file, and takes the type of a nullable value.
    pub(super) fn resolved(self, mut value: &'a Value) -> &'a Value {
        for _ in 0..8 {
            let target =
                value["$ref"].as_str().and_then(|it| self.0.pointer(it.strip_prefix('#')?));
            let nullable = match value["anyOf"].as_array().map(Vec::as_slice) {
                Some([one, other] | [other, one]) if other["type"] == "null" => Some(one),
                _ => None,
            };
            let Some(next) = target.or(nullable) else { break };
            value = next;
        }
        value
    }

    pub(super) fn operation(self, path: &str, method: &str) -> Option<Operation<'a>> {
        let item = self.resolved(&self.0["paths"][path]);
        let operation = item.get(method)?;
        let parameters = self.parameters(item, operation);
        let required = parameters.iter().filter(|it| is_extra(it));
        let headers = required.map(|it| self.header(it)).collect::<Option<_>>()?;
        let request = parameters.iter().copied().find(|it| it["in"] == "body");
        let request = request.unwrap_or_else(|| self.resolved(&operation["requestBody"]));
        let response = ["200", "201", "202", "2XX", "default"]
            .into_iter()
            .find_map(|it| operation["responses"].get(it));
        let response = self.resolved(response.unwrap_or(&Value::Null));
        let json = |it: &'a Value| content(it, is_json).or(it.get("schema"));
        let is_text = |it: &Value| {
            ["text/plain", "application/octet-stream"]
                .iter()
                .any(|kind| it["content"].get(kind).is_some())
        };
        let examples = [
            &request["content"]["application/json"]["example"],
            &self.resolved(json(request).unwrap_or(&Value::Null))["example"],
        ];
        Some(Operation {
            is_asynchronous: operation["responses"].get("202").is_some(),
            example: examples.into_iter().find_map(Value::as_object),
            body: json(request),
            response: json(response),
            takes_text: is_text(request),
            returns_text: is_text(response) && json(response).is_none(),
            parameters,
            headers,
        })
    }

    fn parameters(self, item: &'a Value, operation: &'a Value) -> Vec<&'a Value> {
        let lists = [item, operation].into_iter().filter_map(|it| it["parameters"].as_array());
        lists.flatten().map(|it| self.resolved(it)).collect()
    }

    /// The name and the value of a parameter, if it is a header for which there is one.
    fn header(self, parameter: &'a Value) -> Option<(String, String)> {
        let (name, schema) = (
            parameter["name"].as_str()?,
            self.resolved(parameter.get("schema").unwrap_or(parameter)),
        );
        let stated =
            [&schema["default"], &schema["enum"][0], &parameter["example"], &schema["example"]];
        // The description must not name a variable of the environment.
        let stated = stated.into_iter().find_map(Value::as_str).filter(|it| !it.contains("${"));
        let value = if is_idempotency_key(name) { "${request_id}" } else { stated? };
        (parameter["in"] == "header").then(|| (name.to_owned(), value.into()))
    }

    /// The first required parameter that keeps an operation from being used.
    pub(super) fn obstacle(self) -> Option<String> {
        self.paths().find_map(|path| {
            let item = self.resolved(&self.0["paths"][path]);
            ["post", "put", "patch", "get"].into_iter().find_map(|method| {
                let mut all = self.parameters(item, item.get(method)?).into_iter();
                let found = all.find(|it| is_extra(it) && self.header(it).is_none())?;
                let (place, name) = (found["in"].as_str()?, found["name"].as_str()?);
                Some(format!(
                    "chaos has no value for the {place} parameter `{name}` of `{} {path}`",
                    method.to_uppercase()
                ))
            })
        })
    }

    pub(super) fn object(self, schema: &'a Value) -> Object<'a> {
        let (mut object, mut parts) = (Object::default(), vec![schema]);
        for _ in 0..MOST_SCHEMAS {
            let Some(part) = parts.pop().map(|part| self.resolved(part)) else { break };
            let fields = part["properties"].as_object().into_iter().flatten();
            object.fields.extend(
                fields.take(MOST_SCHEMAS).map(|(name, it)| (name.as_str(), self.resolved(it))),
            );
            let required = part["required"].as_array().into_iter().flatten();
            object.required.extend(required.take(MOST_SCHEMAS).filter_map(Value::as_str));
            parts.extend(part["allOf"].as_array().into_iter().flatten().take(MOST_SCHEMAS));
        }
        object
    }

    /// The object of a body, which may be in an envelope: its only field, or `data` unless the body has an id or a name itself.
    pub(super) fn unwrapped(self, schema: &'a Value) -> Object<'a> {
        let outer = self.object(schema);
        let is_payload = |(name, schema): &(&str, &Value)| {
            type_of(schema) == Some("string") && (*name == "id" || UNIQUE.contains(name))
        };
        let envelope = match outer.fields[..] {
            [only] => Some(only),
            _ if outer.fields.iter().any(is_payload) => None,
            _ => outer.field("data").map(|data| ("data", data)),
        };
        let inner = envelope.map(|(name, it)| Object { envelope: Some(name), ..self.object(it) });
        inner.filter(|inner| !inner.fields.is_empty()).unwrap_or(outer)
    }
}

/// Whether a request needs this parameter besides its path and its body.
fn is_extra(parameter: &Value) -> bool {
    parameter["required"] == true && parameter["in"] != "path" && parameter["in"] != "body"
}

/// In OpenAPI 3.1 a nullable type is a list.
pub(super) fn type_of(schema: &Value) -> Option<&str> {
    let mut listed = schema["type"].as_array().into_iter().flatten().filter_map(Value::as_str);
    schema["type"].as_str().or_else(|| listed.find(|it| *it != "null"))
}

/// The schema of a request or a response for the first media type that fits, whatever its parameters are.
pub(super) fn content(message: &Value, fits: fn(&str) -> bool) -> Option<&Value> {
    let mut all = message["content"].as_object()?.iter();
    all.find(|(kind, _)| fits(kind.split(';').next().unwrap_or_default().trim()))?.1.get("schema")
}

/// Springdoc describes JSON as `*/*`.
pub(super) fn is_json(kind: &str) -> bool {
    ["application/json", "*/*"].contains(&kind) || kind.ends_with("+json")
}

/// A name as a segment of a JSON Pointer.
pub(super) fn escaped(name: &str) -> String {
    name.replace('~', "~0").replace('/', "~1")
}
