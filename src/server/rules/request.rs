//! A request with places for an operation's key and value: `PUT /kv/${key} {"v": "${value}"}`.

use crate::server::variable;
use chaos::client::padding;
use chaos::plan::http::{is_json_lines, names};
use chaos::plan::lookup::NEXT;
use chaos::text::URL_RESERVED;
use chaos_connection::http::Method;
use chaos_node::{Op, Value};
use percent_encoding::utf8_percent_encode;
use std::collections::BTreeMap;
use std::io;

const JSON: &str = "application/json";
const XML: &str = "application/xml";

pub(super) struct Template<'a> {
    pub(super) method: Method,
    pub(super) path: &'a str,
    pub(super) body: &'a str,
}

impl Template<'_> {
    pub(super) fn read(text: &str) -> Result<Template<'_>, String> {
        const FORM: &str = "expected a method and a path, such as `GET /kv/${key}`";
        const HTTPS: &str =
            "chaos chooses the node, so write only the path, and add `https: true` beside `http`";
        const ABSOLUTE: &str = "chaos chooses the node, so write only the path; a host name goes into `headers: { Host: … }`";
        let (method, rest) = text.trim().split_once(' ').ok_or(FORM)?;
        let method = Method::from_bytes(method.as_bytes()).map_err(|_| FORM)?;
        let (path, body) = rest.trim().split_once(char::is_whitespace).unwrap_or((rest.trim(), ""));
        let writes = [Method::PUT, Method::POST, Method::PATCH].contains(&method);
        let body = if body.is_empty() && writes { "${value}" } else { body.trim_start() };
        match path.to_ascii_lowercase() {
            url if url.starts_with("https://") => Err(HTTPS.to_owned()),
            url if url.starts_with("http://") => Err(ABSOLUTE.to_owned()),
            url if !url.starts_with('/') => Err(FORM.to_owned()),
            _ => Ok(Template { method, path, body }),
        }
    }

    pub(super) fn path(&self, arguments: &Arguments<'_>) -> String {
        let (path, query) = self.path.split_at(self.path.find('?').unwrap_or(self.path.len()));
        // `+` is a space only in a query, and a server need not decode the ids that it has issued.
        let path = filled(path, |name| match encoded(&arguments.text(name)) {
            id if name == "id" => id.replace("%2B", "+"),
            other => other,
        });
        path + &filled(query, |name| encoded(&arguments.text(name)))
    }

    pub(super) fn body(&self, arguments: &Arguments<'_>) -> String {
        // A rule is trimmed, but parsers of multipart forms and of NDJSON expect a last line break.
        let is_multipart =
            self.body.starts_with("--") && self.body.ends_with("--") && self.body.contains("\r\n");
        let end = if is_multipart {
            "\r\n"
        } else if is_json_lines(self.body) {
            "\n"
        } else {
            ""
        };
        filled(self.body, |name| {
            let text = arguments.text(name);
            match self.content_type(arguments.op) {
                Some(JSON) => arguments.in_json(name),
                Some(XML) => quick_xml::escape::escape(text).into_owned(),
                Some(_) => encoded(&text),
                None => text,
            }
        }) + end
    }

    /// Most frameworks read JSON and forms only if they are declared.
    pub(super) fn content_type(&self, op: &Op) -> Option<&'static str> {
        let is_name = |name: &str| {
            !name.is_empty()
                && name.chars().all(|c| c.is_ascii_alphanumeric() || "_-.%[]".contains(c))
        };
        let is_list = self.body == "${value}" && matches!(op.value, Value::List(_));
        if self.body.starts_with(['{', '[']) || is_list {
            return Some(JSON);
        } else if self.body.starts_with('<') {
            return Some(XML);
        }
        self.body
            .split_once('=')
            .filter(|(name, _)| is_name(name))
            .map(|_| "application/x-www-form-urlencoded")
    }
}

/// The path and the body that a rule would send, if its placeholders have these values. Others stay as they are.
pub(crate) fn preview(
    path: &str,
    body: &str,
    values: &BTreeMap<String, String>,
) -> (String, String) {
    let unknown =
        names(path).chain(names(body)).map(|name| (name.to_owned(), format!("${{{name}}}")));
    let captured = &unknown.chain(values.clone()).collect();
    let op = &Op { f: String::new(), key: Value::Nil, value: Value::Nil };
    let arguments = Arguments { op, id: None, request_id: "", captured };
    let template = Template { method: Method::GET, path, body };
    (template.path(&arguments), template.body(&arguments))
}

/// Fills in an argument of a command, or a line. Only JSON needs escapes there.
pub(super) fn word(template: &str, arguments: &Arguments<'_>) -> String {
    let is_json = template.starts_with(['{', '[']) || template.contains("{\"");
    filled(template, |name| if is_json { arguments.in_json(name) } else { arguments.text(name) })
}

/// The same with a final line break. No placeholder may add a line, which would be another request.
pub(super) fn line(template: &str, arguments: &Arguments<'_>) -> io::Result<String> {
    let line = word(template, arguments);
    // A line may have a megabyte, and this crate is not optimized.
    let breaks = |text: &str| memchr::memchr2_iter(b'\r', b'\n', text.as_bytes()).count();
    if breaks(&line) != breaks(template) {
        return Err(io::Error::other("not sent: a captured value contains a line break"));
    }
    Ok(if line.ends_with('\n') { line } else { line + "\n" })
}

fn encoded(text: &str) -> String {
    utf8_percent_encode(text, URL_RESERVED).to_string()
}

/// Replaces each `${name}`. What is put in is not searched again.
pub(super) fn filled(template: &str, mut value: impl FnMut(&str) -> String) -> String {
    let mut parts = template.split("${");
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| match part.split_once('}') {
        Some((name, rest)) => text + &value(name) + rest,
        None => text + "${" + part,
    })
}

/// What the placeholders of a request stand for.
pub(super) struct Arguments<'a> {
    pub(super) op: &'a Op,
    /// The id that the server chose, if any.
    pub(super) id: Option<&'a str>,
    pub(super) request_id: &'a str,
    pub(super) captured: &'a BTreeMap<String, String>,
}

impl Arguments<'_> {
    /// The text as a [`Response`](super::response::Response) would have it.
    pub(super) fn unpadded(&self, name: &str) -> String {
        padding::remove(&self.text(name)).into_owned()
    }

    /// None if the operation has no such part, or the value is not captured yet.
    pub(super) fn get(&self, name: &str) -> Option<String> {
        let Op { f, key, value } = self.op;
        let nth = |at: usize| match value {
            Value::List(parts) => match parts.get(at) {
                // A transfer names its parts: `["from", 1]`.
                Some(Value::List(pair)) => pair.last().map(Value::plain),
                other => other.map(Value::plain),
            },
            _ => None,
        };
        match (name, value) {
            _ if let Some(captured) = self.captured.get(name) => Some(captured.clone()),
            ("key", _) => Some(key).filter(|key| **key != Value::Nil).map(Value::plain),
            ("id", _) => self.id.map(str::to_owned),
            ("request_id", _) => Some(self.request_id.to_owned()).filter(|it| !it.is_empty()),
            ("from" | "to" | "amount", _) if f != "cas" && f != "transfer" => None,
            ("from", _) => nth(0),
            ("to", _) => nth(1),
            ("amount", _) => nth(2),
            ("value", Value::Nil) => None,
            ("value", Value::List(_)) => serde_json::to_string(value).ok(),
            ("value", _) => Some(value.plain()),
            (NEXT, _) => None,
            _ => variable(name),
        }
    }

    fn in_json(&self, name: &str) -> String {
        match self.op.value {
            Value::List(_) if name == "value" => self.text(name),
            _ => escaped(&self.text(name)),
        }
    }

    /// Like [`Self::get`], for a place that needs some text.
    pub(super) fn text(&self, name: &str) -> String {
        self.get(name).unwrap_or_else(|| match name {
            _ if self.op.f.is_empty() => String::new(),
            "key" | "id" => self.op.key.plain(),
            "value" => self.op.value.plain(),
            _ => String::new(),
        })
    }
}

/// Encodes text for the inside of a string of JSON.
fn escaped(text: &str) -> String {
    let quoted = serde_json::Value::from(text).to_string();
    quoted[1..quoted.len() - 1].to_owned()
}

#[cfg(test)]
mod tests {
    use super::{Arguments, Template};
    use chaos_node::Op;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn what_a_server_chose_stays_text(id in r#"(\$\{key\}|[ -~\né]){0,9}"#) {
            let rule = Template::read(r#"PUT /a/${id} {"id": "${id}"}"#).unwrap();
            let op = Op { f: "put".to_owned(), key: "k1".into(), value: "1".into() };
            let arguments = Arguments { op: &op, id: Some(&id), request_id: "", captured: &[].into() };
            let form = Template::read("POST /a id=${id}&n=1").unwrap().body(&arguments);
            prop_assert_eq!(form.matches(['&', '=', ' ', '+']).count(), 3);
            let xml = Template::read("PUT /a <a>${id}</a>").unwrap().body(&arguments);
            prop_assert_eq!(xml.matches(['<', '"']).count(), 2);
            prop_assert_eq!(quick_xml::escape::unescape(&xml).unwrap(), format!("<a>{id}</a>"));
            let body: serde_json::Value = serde_json::from_str(&rule.body(&arguments)).unwrap();
            prop_assert_eq!(body["id"].as_str(), Some(&*id));
            prop_assert!(!rule.path(&arguments)[3..].contains(['/', '?', '#', ' ', '\n']));
        }

        #[test]
        fn a_rule_that_is_accepted_has_a_path(text in r"(GET|PUT|\$\{|key|[ /{}é]){0,9}") {
            let op = Op { f: "put".to_owned(), key: "k1".into(), value: "1".into() };
            let arguments = Arguments { op: &op, id: None, request_id: "", captured: &[].into() };
            prop_assert!(Template::read(&text).ok().is_none_or(|rule| rule.path(&arguments).starts_with('/')));
        }
    }
}
