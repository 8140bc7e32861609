//! A value of EDN or JSON as a file has it, before it is interpreted. EDN calls that a *form*.

use std::fmt;

use serde::de::{Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};

use super::{Malformed, Value, number};

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Form {
    Nil,
    Bool(bool),
    Int(i64),
    Text(String),
    /// A keyword, without its colon.
    Keyword(String),
    /// A symbol, a character, or a number that is not a 64-bit integer.
    Other(String),
    List(Vec<Form>),
    /// The elements of a set, in the order in which the file has them.
    Set(Vec<Form>),
    /// Keys and values, alternating.
    Map(Vec<Form>),
}

impl Form {
    /// The text or keyword.
    pub(super) fn name(&self) -> Option<&str> {
        match self {
            Form::Text(name) | Form::Keyword(name) => Some(name),
            Form::Nil | Form::Bool(_) | Form::Int(_) => None,
            Form::Other(_) | Form::List(_) | Form::Set(_) | Form::Map(_) => None,
        }
    }

    pub(super) fn int(&self) -> Option<i64> {
        match self {
            Form::Int(number) => Some(*number),
            _ => None,
        }
    }

    /// What a map has under this name.
    pub(super) fn get(&self, name: &str) -> Option<&Form> {
        let Form::Map(forms) = self else { return None };
        let found = forms.as_chunks().0.iter().find(|[key, _]| key.name() == Some(name));
        found.map(|[_, value]| value)
    }

    /// Names the kind of form, for messages.
    pub(super) fn kind(&self) -> &'static str {
        match self {
            Form::Nil => "nil",
            Form::Bool(_) => "a boolean",
            Form::Int(_) => "an integer",
            Form::Text(_) => "text",
            Form::Keyword(_) => "a keyword",
            Form::Other(_) => "a symbol or fraction",
            Form::List(_) => "a list",
            Form::Set(_) => "a set",
            Form::Map(_) => "a map",
        }
    }

    /// Converts keywords to text, sets to sorted lists, and maps to lists of pairs, sorted by their keys.
    /// Rejects symbols. For decimals see [`number::value`].
    pub(super) fn value(self) -> Result<Value, Malformed> {
        let values = |forms: Vec<Form>| -> Result<Vec<Value>, Malformed> {
            forms.into_iter().map(Form::value).collect()
        };
        Ok(match self {
            Form::Nil => Value::Nil,
            Form::Bool(value) => Value::Bool(value),
            Form::Int(value) => Value::Int(value),
            Form::Text(value) | Form::Keyword(value) => Value::from(value),
            Form::Other(found) => {
                number::value(found.trim_end_matches(['M', 'N'])).ok_or_else(|| {
                    Malformed::unexpected(
                        "nil, a boolean, a number, text or a list of these",
                        &found,
                    )
                })?
            }
            Form::List(forms) => Value::from(values(forms)?),
            Form::Set(forms) => {
                let mut elements = values(forms)?;
                elements.sort_unstable();
                Value::from(elements)
            }
            Form::Map(forms) => {
                let flat = values(forms)?;
                let mut pairs: Vec<Value> =
                    flat.chunks(2).map(|pair| Value::list(pair.iter().cloned())).collect();
                pairs.sort_unstable();
                Value::from(pairs)
            }
        })
    }
}

/// Reads any JSON.
impl<'de> Deserialize<'de> for Form {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Form, D::Error> {
        deserializer.deserialize_any(AnyForm)
    }
}

struct AnyForm;

impl<'de> Visitor<'de> for AnyForm {
    type Value = Form;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value")
    }

    fn visit_unit<E>(self) -> Result<Form, E> {
        Ok(Form::Nil)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Form, E> {
        Ok(Form::Bool(value))
    }

    fn visit_i64<E>(self, value: i64) -> Result<Form, E> {
        Ok(Form::Int(value))
    }

    fn visit_u64<E>(self, value: u64) -> Result<Form, E> {
        Ok(i64::try_from(value).map_or_else(|_| Form::Other(value.to_string()), Form::Int))
    }

    fn visit_f64<E>(self, value: f64) -> Result<Form, E> {
        Ok(Form::Other(format!("{value:?}")))
    }

    fn visit_str<E>(self, value: &str) -> Result<Form, E> {
        Ok(Form::Text(value.to_owned()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut sequence: A) -> Result<Form, A::Error> {
        let mut forms = Vec::new();
        while let Some(form) = sequence.next_element()? {
            forms.push(form);
        }
        Ok(Form::List(forms))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Form, A::Error> {
        let mut forms = Vec::new();
        while let Some((key, value)) = map.next_entry()? {
            forms.extend([key, value]);
        }
        Ok(Form::Map(forms))
    }
}
