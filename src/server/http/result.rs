//! The result of an operation in the answer of a server.

use chaos_node::{Profile, Reply, Value};
use serde_json::Value as Json;

/// What an operation returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Shape {
    Nothing,
    /// Nothing, and it does not matter whether there was anything.
    Anything,
    Text,
    /// A text; an empty answer is none.
    Message,
    /// Whether it happened.
    Whether,
    /// Nothing, or false if there was nothing to remove.
    Removed,
    /// Nothing; it fails if the client does not hold what it gives back.
    Returned,
    Sum,
    /// The token of a lock, or false.
    Token,
    /// The token of a lock, or nil.
    Holder,
    Texts,
    Numbers,
    Balances,
    Leader,
    /// JSON in the form that client programs use.
    Verbatim,
}

impl Shape {
    pub(super) fn of(api: &Profile, f: &str) -> Shape {
        match (api.name, f) {
            ("txn" | "rw-txn", "get") | ("lock", "holder") | (_, "delete") => Shape::Anything,
            ("lock", "release") | (_, "ack") => Shape::Returned,
            ("lock", "acquire") | (_, "cas" | "release") => Shape::Whether,
            ("kafka", _) | (_, "txn" | "rw-txn") => Shape::Verbatim,
            ("counter" | "g-counter" | "pn-counter", "read") => Shape::Sum,
            ("g-set" | "broadcast", "read") => Shape::Numbers,
            (_, "read") => Shape::Texts,
            (_, "get" | "propose" | "generate") => Shape::Text,
            (_, "dequeue" | "echo") => Shape::Message,
            (_, "remove") => Shape::Removed,
            (_, "acquire") => Shape::Token,
            (_, "holder") => Shape::Holder,
            (_, "balances") => Shape::Balances,
            (_, "who") => Shape::Leader,
            _ => Shape::Nothing,
        }
    }

    /// The reply if the server knows no such key, or `None` if that says nothing about the operation.
    pub(super) fn missing(self, f: &str) -> Option<Reply> {
        Some(Reply::Ok(match self {
            // These need no key, so the path is wrong.
            _ if ["acquire", "propose", "generate", "echo"].contains(&f) => return None,
            Shape::Anything | Shape::Text | Shape::Message | Shape::Holder => Value::Nil,
            Shape::Whether | Shape::Removed => Value::Bool(false),
            Shape::Sum => Value::Int(0),
            Shape::Texts | Shape::Numbers => Value::List(Vec::new()),
            _ => return None,
        }))
    }

    /// Whether an acknowledgement without a body is a complete response.
    pub(super) fn needs_no_body(self) -> bool {
        use Shape::{Anything, Nothing, Removed, Returned, Whether};
        matches!(self, Nothing | Anything | Removed | Returned | Whether)
    }

    /// The reply if the server's state does not allow the operation.
    pub(super) fn conflict(self) -> Option<Reply> {
        match self {
            Shape::Whether | Shape::Token => Some(Reply::Ok(Value::Bool(false))),
            Shape::Returned => Some(Reply::Fail("the client does not hold it".to_owned())),
            _ => None,
        }
    }

    /// Reads the result at a place of an answer. `each` is the place of an element in the objects of a list.
    pub(super) fn read(
        self,
        body: &str,
        place: Option<&str>,
        each: Option<&str>,
    ) -> Result<Value, String> {
        let json = serde_json::from_str::<Json>(body).ok();
        let is_empty = body.trim().is_empty();
        let found = match (self, place) {
            (Shape::Nothing | Shape::Anything | Shape::Removed | Shape::Returned, _) => {
                return Ok(Value::Nil);
            }
            (Shape::Message | Shape::Holder, _) if is_empty || json == Some(Json::Null) => {
                return Ok(Value::Nil);
            }
            (Shape::Whether, None) if is_empty => return Ok(Value::Bool(true)),
            (Shape::Message, None)
                if json.as_ref().is_some_and(|it| it.is_object() || it.is_array()) =>
            {
                None
            }
            (Shape::Message, None) if json.is_some() => json.as_ref(),
            (Shape::Text | Shape::Message, None) => {
                return Ok(Value::from(body.trim_end_matches(['\r', '\n'])));
            }
            (_, place) => json.as_ref().and_then(|json| json.pointer(place.unwrap_or_default())),
        };
        found.and_then(|found| self.convert(found, each.unwrap_or_default())).ok_or_else(|| {
            match place {
                Some(place) => format!("no {} at `{place}` in the answer", self.words()),
                None => format!("no {} in the answer (`value` says where it is)", self.words()),
            }
        })
    }

    fn convert(self, found: &Json, each: &str) -> Option<Value> {
        let list = |element: fn(&Json) -> Option<Value>| {
            let all = found.as_array()?.iter().map(|one| element(one.pointer(each)?));
            all.collect::<Option<Vec<Value>>>()
        };
        match (self, found) {
            (Shape::Text | Shape::Message | Shape::Holder, Json::Null) => Some(Value::Nil),
            (Shape::Text | Shape::Message, _) => {
                text(found).or_else(|| Some(Value::Text(found.to_string())))
            }
            (Shape::Whether, _) => found.as_bool().map(Value::Bool),
            (Shape::Token, Json::Null | Json::Bool(false)) => Some(Value::Bool(false)),
            (Shape::Sum | Shape::Token | Shape::Holder, _) => number(found),
            // Go writes an empty list so.
            (Shape::Texts | Shape::Numbers, Json::Null) => Some(Value::List(Vec::new())),
            (Shape::Texts, _) => list(text).map(Value::List),
            (Shape::Numbers, _) => list(number).map(Value::List),
            (Shape::Balances, Json::Object(accounts)) => {
                self.convert(&accounts.values().cloned().collect(), each)
            }
            (Shape::Balances, _) => {
                let balances = list(|one| number(one.get(1).unwrap_or(one)))?;
                let account = |(name, balance)| Value::List(vec![Value::Int(name), balance]);
                Some(Value::List((1..).zip(balances).map(account).collect()))
            }
            (Shape::Leader, _) if !found[0].is_string() || !found[1].is_i64() => None,
            _ => serde_json::from_value(found.clone()).ok(),
        }
    }

    fn words(self) -> &'static str {
        match self {
            Shape::Whether => "true or false",
            Shape::Sum | Shape::Token | Shape::Holder => "whole number",
            Shape::Texts | Shape::Numbers | Shape::Balances => {
                "list of plain values (for objects, add `each`)"
            }
            Shape::Leader => "list such as [\"n2\", 7]",
            _ => "value",
        }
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
    use super::Shape;

    #[test]
    fn results_are_read_as_services_write_them() {
        for (shape, body, place, each, wanted) in [
            (Shape::Text, "7\r\n", None, None, Some(r#""7""#)),
            (Shape::Text, r#"{"v":7}"#, Some("/v"), None, Some(r#""7""#)),
            (Shape::Text, r#"{"v":7}"#, Some("/w"), None, None),
            (Shape::Message, "", Some("/body"), None, Some("nil")),
            (Shape::Message, r#"{"body":"7"}"#, None, None, None),
            (Shape::Texts, r#"{"all":[{"sku":7}]}"#, Some("/all"), Some("/sku"), Some(r#"["7"]"#)),
            (Shape::Texts, r#"[{"sku":7}]"#, None, None, None),
            (Shape::Sum, r#""12""#, None, None, Some("12")),
            (Shape::Whether, r#"{"ok":false}"#, None, None, None),
            (Shape::Whether, r#"{"ok":false}"#, Some("/ok"), None, Some("false")),
            (Shape::Balances, r#"{"1":4,"2":6}"#, None, None, Some("[[1, 4], [2, 6]]")),
            (Shape::Balances, "[[1,4],[2,6]]", None, None, Some("[[1, 4], [2, 6]]")),
            (Shape::Leader, r#""n2""#, None, None, None),
        ] {
            let found = shape.read(body, place, each).ok().map(|value| value.to_string());
            assert_eq!(found.as_deref(), wanted, "{shape:?} {body}");
        }
    }
}
