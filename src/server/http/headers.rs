//! The user's headers, with an operation's arguments and environment variables filled in.

use super::request::{filled, part};
use crate::server::variable;
use chaos::plan::http::PLACEHOLDERS;
use chaos_node::{Op, Value};
use hyper::header::{HeaderName, HeaderValue};
use percent_encoding::{CONTROLS, utf8_percent_encode};
use std::collections::BTreeMap;

pub(super) fn check(headers: &BTreeMap<String, String>) -> Result<(), String> {
    for (name, template) in headers {
        if HeaderName::from_bytes(name.as_bytes()).is_err() {
            return Err(format!("`{name}` is not a header name: use letters, digits and `-`"));
        }
        let value = filled(template, |name| match PLACEHOLDERS.contains(&name) {
            true => String::new(),
            false => variable(name).unwrap_or_default(),
        });
        // The value may be a secret, so the error does not show it.
        if HeaderValue::from_str(&value).is_err() {
            return Err(format!(
                "the header `{name}`, or a variable in it, contains a line break or another control character: remove it"
            ));
        }
    }
    Ok(())
}

/// The headers that apply to an operation. `id` is the id that the server chose, if any.
pub(super) fn of(
    headers: &BTreeMap<String, String>,
    op: &Op,
    id: Option<&str>,
    is_json: bool,
) -> Vec<(String, String)> {
    const TYPE: &str = "Content-Type";
    let header =
        |(name, template): (&String, &String)| Some((name.clone(), value(template, op, id)?));
    let mut headers: Vec<_> = headers.iter().filter_map(header).collect();
    // Most frameworks read JSON only if it is called JSON.
    if is_json && !headers.iter().any(|(name, _)| name.eq_ignore_ascii_case(TYPE)) {
        headers.push((TYPE.to_owned(), "application/json".to_owned()));
    }
    headers
}

/// The name in the header `Host`, without its port.
pub(super) fn host_name(headers: &BTreeMap<String, String>) -> Option<String> {
    let (_, template) = headers.iter().find(|(name, _)| name.eq_ignore_ascii_case("host"))?;
    let host = value(template, &Op { f: String::new(), key: Value::Nil, value: Value::Nil }, None)?;
    host.split(':').next().map(str::to_owned)
}

/// `None` if the template names something that the operation does not have.
fn value(template: &str, op: &Op, id: Option<&str>) -> Option<String> {
    let mut applies = true;
    let value = filled(template, |name| {
        applies &= match name {
            "key" => op.key != Value::Nil,
            "value" => op.value != Value::Nil,
            "from" | "to" => op.f == "cas" || op.f == "transfer",
            "amount" => op.f == "transfer",
            "id" => id.is_some(),
            _ => return variable(name).unwrap_or_default(),
        };
        let text =
            utf8_percent_encode(&part(name, op, id.unwrap_or_default()), CONTROLS).to_string();
        // Inside a quoted string (RFC 9110, section 5.6.4).
        match template.contains('"') {
            true => text.replace('\\', r"\\").replace('"', "\\\""),
            false => text,
        }
    });
    applies.then_some(value)
}

#[cfg(test)]
mod tests {
    use super::{HeaderValue, Op, Value, value};
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    fn op(f: &str, value: Value) -> Op {
        Op { f: f.to_owned(), key: "k1".into(), value }
    }

    #[test]
    fn a_header_is_left_out_where_it_does_not_apply() {
        let pair = Value::List(vec!["4".into(), "5".into()]);
        let ops = [op("get", Value::Nil), op("put", "7".into()), op("cas", pair)];
        for (template, expected) in [
            ("${key}", [Some("k1"); 3]),
            ("o-${value}", [None, Some("o-7"), Some(r#"o-["4","5"]"#)]),
            (r#""${from}" ${to}"#, [None, None, Some(r#""4" 5"#)]),
            ("${key}/${id}", [None; 3]),
            ("${amount}", [None; 3]),
        ] {
            let found = ops.each_ref().map(|op| value(template, op, None));
            assert_eq!(found.each_ref().map(Option::as_deref), expected, "{template}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn an_id_stays_inside_its_header_and_its_quotes(id in r#"(\$\{key\}|[ -~\r\n\x00é"\\]){0,9}"#) {
            let sent = value(r#""${id}""#, &op("get", Value::Nil), Some(&id)).unwrap();
            prop_assert!(HeaderValue::from_str(&sent).is_ok());
            // JSON escapes quotes as HTTP does.
            let read: String = serde_json::from_str(&sent).unwrap();
            prop_assert!(read == id || id.contains(['\r', '\n', '\0', 'é']));
        }
    }
}
