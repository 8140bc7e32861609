//! A request with places for an operation's key and value: `PUT /kv/${key} {"v": "${value}"}`.

use chaos::plan::http::PLACEHOLDERS;
use chaos_connection::http::Method;
use chaos_node::{Op, Value};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// All but the unreserved characters of RFC 3986.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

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
        let mut names = text.split("${").skip(1).filter_map(|rest| Some(rest.split_once('}')?.0));
        match names.find(|name| !PLACEHOLDERS.contains(name)) {
            _ if path.to_ascii_lowercase().starts_with("https://") => Err(HTTPS.to_owned()),
            _ if path.to_ascii_lowercase().starts_with("http://") => Err(ABSOLUTE.to_owned()),
            _ if !path.starts_with('/') => Err(FORM.to_owned()),
            Some(name) => Err(format!(
                "unknown place `${{{name}}}`, expected one of: {}",
                PLACEHOLDERS.join(", ")
            )),
            None => Ok(Template { method, path, body }),
        }
    }

    pub(super) fn path(&self, op: &Op, id: &str) -> String {
        filled(self.path, |name| utf8_percent_encode(&part(name, op, id), RESERVED).to_string())
    }

    pub(super) fn body(&self, op: &Op, id: &str) -> String {
        filled(self.body, |name| {
            let text = part(name, op, id);
            let is_list = name == "value" && matches!(op.value, Value::List(_));
            if self.is_json(op) && !is_list { escaped(&text) } else { text }
        })
    }

    pub(super) fn is_json(&self, op: &Op) -> bool {
        self.body.starts_with(['{', '['])
            || (self.body == "${value}" && matches!(op.value, Value::List(_)))
    }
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

pub(super) fn part(name: &str, op: &Op, id: &str) -> String {
    let nth = |at: usize| match &op.value {
        Value::List(parts) => match parts.get(at) {
            // A transfer names its parts: `["from", 1]`.
            Some(Value::List(pair)) => pair.last().map(Value::plain),
            other => other.map(Value::plain),
        },
        _ => None,
    };
    match (name, &op.value) {
        ("key", _) => op.key.plain(),
        ("id", _) => id.to_owned(),
        ("from", _) => nth(0).unwrap_or_default(),
        ("to", _) => nth(1).unwrap_or_default(),
        ("amount", _) => nth(2).unwrap_or_default(),
        (_, Value::List(_)) => serde_json::to_string(&op.value).expect("a value is plain data"),
        (_, value) => value.plain(),
    }
}

/// Encodes text for the inside of a string of JSON.
fn escaped(text: &str) -> String {
    let quoted = serde_json::Value::from(text).to_string();
    quoted[1..quoted.len() - 1].to_owned()
}

#[cfg(test)]
mod tests {
    use super::Template;
    use chaos_node::Op;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn what_a_server_chose_stays_text(id in r#"(\$\{key\}|[ -~\né]){0,9}"#) {
            let rule = Template::read(r#"PUT /a/${id} {"id": "${id}"}"#).unwrap();
            let op = Op { f: "put".to_owned(), key: "k1".into(), value: "1".into() };
            let body: serde_json::Value = serde_json::from_str(&rule.body(&op, &id)).unwrap();
            prop_assert_eq!(body["id"].as_str(), Some(&*id));
            prop_assert!(!rule.path(&op, &id)[3..].contains(['/', '?', '#', ' ', '\n']));
        }

        #[test]
        fn a_rule_that_is_accepted_has_a_path(text in r"(GET|PUT|\$\{|key|[ /{}é]){0,9}") {
            let op = Op { f: "put".to_owned(), key: "k1".into(), value: "1".into() };
            prop_assert!(Template::read(&text).ok().is_none_or(|rule| rule.path(&op, "").starts_with('/')));
        }
    }
}
