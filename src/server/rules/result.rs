//! The result of an operation in the answer of a server.

use chaos_node::behaviour::{Api, Returns};
use chaos_node::{Profile, Reply, Value};
use serde_json::Value as Json;

/// The result type of an operation. Those that are in no API, such as `create`, return nothing.
pub(super) fn returns(api: &Profile, f: &str) -> Returns {
    Api::of(api).returns(f).unwrap_or(Returns::Nothing)
}

/// The reply if the server knows no such key, or `None` if that says nothing about the operation.
pub(super) fn missing(returns: Returns) -> Option<Reply> {
    Some(Reply::Ok(match returns {
        Returns::Anything | Returns::Text | Returns::Message | Returns::Holder => Value::Nil,
        Returns::Whether | Returns::Removed => Value::Bool(false),
        Returns::Sum => Value::Int(0),
        Returns::Texts | Returns::Numbers | Returns::Records => Value::List(Vec::new()),
        _ => return None,
    }))
}

/// Whether an acknowledgement without a body is a complete response.
pub(super) fn needs_no_body(returns: Returns) -> bool {
    use Returns::{Anything, Nothing, Removed, Returned, Whether};
    matches!(returns, Nothing | Anything | Removed | Returned | Whether)
}

/// The reply if the server's state does not allow the operation.
pub(super) fn conflict(returns: Returns) -> Option<Reply> {
    match returns {
        Returns::Whether | Returns::Token => Some(Reply::Ok(Value::Bool(false))),
        Returns::Returned => Some(Reply::Fail("the client does not hold it".to_owned())),
        _ => None,
    }
}

/// Reads the result at a place of an answer. `each` is the place of an element in the objects of a list.
pub(super) fn read(
    returns: Returns,
    body: &str,
    place: Option<&str>,
    each: Option<&str>,
) -> Result<Value, String> {
    let json = serde_json::from_str::<Json>(body).ok();
    let is_empty = body.trim().is_empty();
    let found = match (returns, place) {
        (Returns::Nothing | Returns::Anything | Returns::Removed | Returns::Returned, _) => {
            return Ok(Value::Nil);
        }
        (Returns::Message | Returns::Holder, _) if is_empty || json == Some(Json::Null) => {
            return Ok(Value::Nil);
        }
        (Returns::Whether, None) if is_empty => return Ok(Value::Bool(true)),
        (Returns::Message, None)
            if json.as_ref().is_some_and(|it| it.is_object() || it.is_array()) =>
        {
            None
        }
        (Returns::Message, None) if json.is_some() => json.as_ref(),
        (Returns::Text | Returns::Message, None) => {
            return Ok(Value::from(body.trim_end_matches(['\r', '\n'])));
        }
        (_, place) => json.as_ref().and_then(|json| json.pointer(place.unwrap_or_default())),
    };
    found.and_then(|found| convert(returns, found, each.unwrap_or_default())).ok_or_else(|| {
        match place {
            Some(place) if returns == Returns::Text && json.is_some() && found.is_none() => {
                format!("no value at `{place}` in the answer (if there is no such key, say so with `missing`)")
            }
            Some(place) => format!("no {} at `{place}` in the answer", words(returns)),
            None => format!("no {} in the answer (`value` says where it is)", words(returns)),
        }
    })
}

/// The result of an operation of the user's own, which may be any JSON.
pub(super) fn own(body: &str, place: &str) -> Result<Value, String> {
    let json = serde_json::from_str::<Json>(body).map_err(|_| "the response is not JSON")?;
    json.pointer(place)
        .map(chaos::plan::own::result)
        .ok_or_else(|| format!("no value at `{place}` in the response"))
}

fn convert(returns: Returns, found: &Json, each: &str) -> Option<Value> {
    let list = |element: fn(&Json) -> Option<Value>| {
        let all = found.as_array()?.iter().map(|one| element(one.pointer(each)?));
        all.collect::<Option<Vec<Value>>>()
    };
    match (returns, found) {
        (Returns::Text | Returns::Message | Returns::Holder, Json::Null) => Some(Value::Nil),
        (Returns::Text | Returns::Message, _) => {
            text(found).or_else(|| Some(Value::Text(found.to_string())))
        }
        (Returns::Whether, _) => found.as_bool().map(Value::Bool),
        (Returns::Token, Json::Null | Json::Bool(false)) => Some(Value::Bool(false)),
        (Returns::Sum | Returns::Token | Returns::Holder, _) => number(found),
        // Go writes an empty list so.
        (Returns::Texts | Returns::Numbers | Returns::Records, Json::Null) => {
            Some(Value::List(Vec::new()))
        }
        (Returns::Texts, _) => list(text).map(Value::List),
        (Returns::Records, _) => list(|record| match record.as_array().map(Vec::as_slice) {
            Some([offset, own]) => Some(Value::List(vec![number(offset)?, text(own)?])),
            _ => text(record),
        })
        .map(Value::List),
        (Returns::Numbers, _) => list(number).map(Value::List),
        (Returns::Balances, Json::Object(accounts)) => {
            convert(returns, &accounts.values().cloned().collect(), each)
        }
        (Returns::Balances, _) => {
            let balances = list(|one| number(one.get(1).unwrap_or(one)))?;
            let account = |(name, balance)| Value::List(vec![Value::Int(name), balance]);
            Some(Value::List((1..).zip(balances).map(account).collect()))
        }
        (Returns::Leader, _) if !found[0].is_string() || !found[1].is_i64() => None,
        _ => serde_json::from_value(found.clone()).ok(),
    }
}

fn words(returns: Returns) -> &'static str {
    match returns {
        Returns::Whether => "true or false",
        Returns::Sum | Returns::Token | Returns::Holder => "whole number",
        Returns::Texts | Returns::Numbers | Returns::Balances => {
            "list of plain values (for objects, add `each`)"
        }
        Returns::Records => "list of texts, or of pairs [offset, text] (for objects, add `each`)",
        Returns::Leader => "list such as [\"n2\", 7]",
        _ => "value",
    }
}

/// A server may return the text "7" as a number.
pub(super) fn text(found: &Json) -> Option<Value> {
    match found {
        Json::String(text) => Some(Value::Text(text.clone())),
        Json::Number(number) => Some(Value::Text(number.to_string())),
        _ => None,
    }
}

fn number(found: &Json) -> Option<Value> {
    found.as_i64().or_else(|| found.as_str()?.parse().ok()).map(Value::Int)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_are_read_as_services_write_them() {
        for (shape, body, place, each, wanted) in [
            (Returns::Text, "7\r\n", None, None, Some(r#""7""#)),
            (Returns::Text, r#"{"v":7}"#, Some("/v"), None, Some(r#""7""#)),
            (Returns::Text, r#"{"v":7}"#, Some("/w"), None, None),
            (Returns::Message, "", Some("/body"), None, Some("nil")),
            (Returns::Message, r#"{"body":"7"}"#, None, None, None),
            (
                Returns::Texts,
                r#"{"all":[{"sku":7}]}"#,
                Some("/all"),
                Some("/sku"),
                Some(r#"["7"]"#),
            ),
            (Returns::Texts, r#"[{"sku":7}]"#, None, None, None),
            (Returns::Sum, r#""12""#, None, None, Some("12")),
            (Returns::Whether, r#"{"ok":false}"#, None, None, None),
            (Returns::Whether, r#"{"ok":false}"#, Some("/ok"), None, Some("false")),
            (Returns::Balances, r#"{"1":4,"2":6}"#, None, None, Some("[[1, 4], [2, 6]]")),
            (Returns::Balances, "[[1,4],[2,6]]", None, None, Some("[[1, 4], [2, 6]]")),
            (Returns::Leader, r#""n2""#, None, None, None),
        ] {
            let found = read(shape, body, place, each).ok().map(|value| value.to_string());
            assert_eq!(found.as_deref(), wanted, "{shape:?} {body}");
        }
    }
}
