//! A record: one event as a file has it. Each form of history only names the fields. What they mean is decided
//! here, and [`Clerk`](super::clerk::Clerk) checks them.

use std::borrow::Cow;
use std::fmt;

use serde::de::{Deserialize, Deserializer, Error, MapAccess, Visitor};

use super::form::Form;
use super::number::Stamp;
use super::operation_record::spelled;
use super::renames::{IGNORE, Renames, flag};
use super::vocabulary::{self, Role};
use super::{EventType, Malformed, Value};

/// The fields of a record, with their names as the file spells them.
pub(super) type Fields<'a> = Vec<(Cow<'a, str>, Form)>;

/// The fields of a map: keys and values, alternating.
pub(super) fn pairs(forms: Vec<Form>) -> Fields<'static> {
    let (mut fields, mut forms) = (Vec::with_capacity(forms.len() / 2), forms.into_iter());
    while let (Some(key), Some(found)) = (forms.next(), forms.next()) {
        if let Form::Text(name) | Form::Keyword(name) = key {
            fields.push((name.into(), found));
        }
    }
    fields
}

/// The numbers of clients with names start here.
pub(super) const NAMED: u64 = 1 << 63;

/// The client of an event.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Client {
    Number(u64),
    Name(String),
}

/// An event before it is checked. A field is `None` if the file leaves it out.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Record {
    pub(super) index: Option<u64>,
    pub(super) time: Option<Stamp>,
    /// The name of the time, unless it is `time`.
    pub(super) time_field: Option<String>,
    pub(super) process: Option<Client>,
    pub(super) kind: Option<EventType>,
    pub(super) f: String,
    /// Whether the operation is an increment, which needs no value.
    adds_one: bool,
    pub(super) key: Option<Value>,
    /// Not converted yet: the nemesis of Jepsen has values that no client has.
    pub(super) value: Option<Form>,
    pub(super) error: Option<String>,
    pub(super) node: Option<String>,
    /// The names of all other fields.
    pub(super) unknown: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Field {
    Index,
    Time,
    Process,
    Type,
    F,
    Key,
    Value,
    Error,
    Node,
}

impl Field {
    const ALL: [(&'static str, Field); 9] = [
        ("index", Field::Index),
        ("time", Field::Time),
        ("process", Field::Process),
        ("type", Field::Type),
        ("f", Field::F),
        ("key", Field::Key),
        ("value", Field::Value),
        ("error", Field::Error),
        ("node", Field::Node),
    ];

    /// Programs and spreadsheets also write `Type` or `TYPE`.
    fn named(name: &str) -> Option<Field> {
        let find =
            |name: &str| Field::ALL.iter().find(|(known, _)| name.eq_ignore_ascii_case(known));
        find(name).or_else(|| find(name.trim().trim_start_matches(':'))).map(|(_, field)| *field)
    }
}

impl Record {
    pub(super) fn of(fields: Fields<'_>, renames: &Renames) -> Result<Record, Malformed> {
        let (mut record, mut seen, mut later) = (Record::default(), 0_u16, Vec::new());
        for (name, found) in fields {
            match (renames.field(&name), Field::named(&name)) {
                (Some(IGNORE), _) => {}
                (None, Some(field)) if seen & 1 << field as u16 != 0 => {
                    return Err(Malformed::Json(format!("duplicate field `{name}`")));
                }
                (None, Some(field)) => {
                    seen |= 1 << field as u16;
                    record.set(field, &name, found, renames)?;
                }
                (renamed, _) => later.push((renamed.and_then(Field::named), name, found)),
            }
        }
        // A renamed field wins over one of the standard name, and that over other spellings.
        later.sort_by_key(|(renamed, ..)| renamed.is_none());
        let mut client: Option<Cow<'_, str>> = None;
        for (renamed, name, found) in later {
            let field = renamed.or_else(|| record.spelled_otherwise(&name, &found, renames));
            match (field, &client) {
                (Some(Field::Value), _) if found == Form::Nil && record.value.is_some() => {}
                (Some(field), _) => {
                    record.set(field, &name, found, renames)?;
                    if field == Field::Process && renamed.is_none() {
                        client = Some(name);
                    }
                }
                (None, Some(first)) if Role::of(&name) == Some(Role::Client) => {
                    let problem = format!("both `{first}` and `{name}` may be the client");
                    let fix = format!("choose one, as with {}", flag(&name, "process"));
                    return Err(Malformed::unclear(problem, fix));
                }
                // In the histories of chaos, it names the client behind a `process`.
                (None, None) if name == "client" && record.process.is_some() => {}
                (None, _) => record.unknown.push(name.into_owned()),
            }
        }
        if record.adds_one && record.value.as_ref().is_none_or(|value| *value == Form::Nil) {
            let may_be_amount = |name: &String| Role::of(name).is_none_or(Role::is_argument);
            record.value = (!record.unknown.iter().any(may_be_amount)).then_some(Form::Int(1));
        }
        Ok(record)
    }

    /// The missing field for which this is another usual name.
    fn spelled_otherwise(&self, name: &str, found: &Form, renames: &Renames) -> Option<Field> {
        let is_operation = |f| vocabulary::is_operation(&renames.standard_operation(f));
        let is_call = self.kind == Some(EventType::Invoke);
        match Role::of(name)? {
            Role::Client if self.process.is_none() => Some(Field::Process),
            Role::Time if self.time.is_none() => Stamp::parse(found, None).map(|_| Field::Time),
            Role::Name if self.f.is_empty() => {
                found.name().filter(|f| is_call || is_operation(f)).map(|_| Field::F)
            }
            _ => None,
        }
    }

    fn set(
        &mut self,
        field: Field,
        name: &str,
        found: Form,
        renames: &Renames,
    ) -> Result<(), Malformed> {
        match field {
            Field::Index => self.index = natural("an `index` from 0", &found)?,
            Field::Time => {
                self.time_field = (name != "time").then(|| name.to_owned());
                self.time = time(&found, self.time_field.as_deref().and_then(vocabulary::unit))?;
            }
            Field::Process => self.process = client(found)?,
            Field::Type => self.kind = Some(event_type(&word("a `type`", &found)?, renames)?),
            Field::F => {
                let f = word("the name of an operation as `f`", &found)?;
                self.f = renames.operation(&f).into_owned();
                self.adds_one = self.f == "add" && vocabulary::increments(&f);
            }
            Field::Key => self.key = Some(found.value()?).filter(|key| !key.is_nil()),
            Field::Value => self.value = Some(found),
            // In the words of the client, which are not always text.
            Field::Error => self.error = found.value().ok().and_then(told),
            Field::Node => self.node = found.value().ok().and_then(told),
        }
        Ok(())
    }
}

fn event_type(name: &str, renames: &Renames) -> Result<EventType, Malformed> {
    let word = renames.outcome(name.trim().trim_start_matches(':'));
    let known = [
        ("invoke", EventType::Invoke),
        ("ok", EventType::Ok),
        ("fail", EventType::Fail),
        ("info", EventType::Info),
    ];
    let found = known.into_iter().find(|(known, _)| word.eq_ignore_ascii_case(known));
    found.map(|(_, kind)| kind).ok_or_else(|| {
        Malformed::unclear(
            format!("expected the `type` invoke, ok, fail or info, found `{name}`"),
            format!("say which it is with {}", flag(word, "TYPE")),
        )
    })
}

/// A name, or the number that stands for one.
fn word<'f>(expected: &'static str, form: &'f Form) -> Result<Cow<'f, str>, Malformed> {
    let word = form.name().map(Cow::Borrowed).or_else(|| spelled(form).map(Cow::Owned));
    word.ok_or_else(|| Malformed::expected(expected, form.kind()))
}

fn natural(expected: &'static str, form: &Form) -> Result<Option<u64>, Malformed> {
    let refuse = |found: &str| Malformed::unexpected(expected, found);
    match form {
        Form::Nil => Ok(None),
        Form::Int(number) => {
            u64::try_from(*number).map(Some).map_err(|_| refuse(&number.to_string()))
        }
        Form::Text(text) | Form::Other(text) => {
            whole_number(text).map(Some).ok_or_else(|| refuse(text))
        }
        other => Err(Malformed::expected(expected, other.kind())),
    }
}

/// Data frames write the number 1 as `1.0` if its column has a gap. `1.10` is no whole number, and may be a name.
fn whole_number(text: &str) -> Option<u64> {
    let text = text.trim();
    text.trim_suffix(".0").parse().ok()
}

fn time(form: &Form, unit: Option<u8>) -> Result<Option<Stamp>, Malformed> {
    let refuse = || {
        let found = spelled(form).unwrap_or_else(|| form.kind().to_owned());
        Malformed::unexpected("a `time` in nanoseconds", &found)
    };
    (*form != Form::Nil).then(|| Stamp::parse(form, unit).ok_or_else(refuse)).transpose()
}

/// A client is a number or a name; `"3"` is the client 3.
pub(super) fn client(form: Form) -> Result<Option<Client>, Malformed> {
    const EXPECTED: &str = "a `process`: a number from 0, or a name";
    Ok(match form {
        Form::Text(name) | Form::Keyword(name) if whole_number(&name).is_none() => {
            Some(Client::Name(name))
        }
        other => natural(EXPECTED, &other)?.map(Client::Number),
    })
}

fn told(value: Value) -> Option<String> {
    match value {
        Value::Nil => None,
        Value::Text(text) => Some(text.to_string()),
        other => Some(other.to_string()),
    }
}

/// A JSON object.
pub(super) struct Object<'de>(pub(super) Fields<'de>);

impl<'de> Deserialize<'de> for Object<'de> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Object<'de>, D::Error> {
        struct Entries;

        impl<'de> Visitor<'de> for Entries {
            type Value = Object<'de>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an event")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Object<'de>, A::Error> {
                let mut fields = Vec::with_capacity(Field::ALL.len());
                while let Some((Word(name), found)) = map.next_entry()? {
                    fields.push((name, found));
                }
                Ok(Object(fields))
            }
        }

        deserializer.deserialize_map(Entries)
    }
}

/// Text that is only copied if it contains escape sequences.
struct Word<'de>(Cow<'de, str>);

impl<'de> Deserialize<'de> for Word<'de> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Word<'de>, D::Error> {
        struct Letters;

        impl<'de> Visitor<'de> for Letters {
            type Value = Word<'de>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("text")
            }

            fn visit_borrowed_str<E: Error>(self, text: &'de str) -> Result<Word<'de>, E> {
                Ok(Word(Cow::Borrowed(text)))
            }

            fn visit_str<E: Error>(self, text: &str) -> Result<Word<'de>, E> {
                Ok(Word(Cow::Owned(text.to_owned())))
            }
        }

        deserializer.deserialize_str(Letters)
    }
}
