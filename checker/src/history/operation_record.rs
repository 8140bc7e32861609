//! A record of a whole operation, with the times of its call and its return, as users of Porcupine write it.
//!
//! No two authors use the same fields, so each field gets a [`Role`] by its name and its place: at the top, within
//! the input, or within the output. Whatever could change the verdict and has no certain meaning is refused, with
//! the rename that settles it.

use super::form::Form;
use super::number::Stamp;
use super::record::{Client, Fields, client, pairs};
use super::renames::{Renames, flag};
use super::vocabulary::{self, Role, Status, may_be_key, plain, reads, writes};
use super::{Malformed, Outcome, Value};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Place {
    Top,
    Input,
    Output,
}

#[derive(Debug)]
struct Field {
    /// As the file spells it.
    name: String,
    /// `None` if the name is unknown.
    role: Option<Role>,
    place: Place,
    is_renamed: bool,
    form: Form,
}

/// What a record says.
#[derive(Debug)]
pub(super) struct OperationRecord {
    pub(super) client: Option<Client>,
    pub(super) f: String,
    pub(super) key: Option<Value>,
    pub(super) input: Value,
    pub(super) output: Value,
    pub(super) outcome: Outcome,
    pub(super) call: Stamp,
    pub(super) ret: Option<Stamp>,
    /// Set if an outcome that counts as unknown may mean something certain.
    pub(super) doubt: Option<Doubt>,
    /// The field and the word of a read's result that was taken for a status.
    pub(super) status_in_result: Option<(String, Value)>,
    /// Whether a field says if a `cas` matched.
    pub(super) has_applied: bool,
    /// Whether a `delete` found its key.
    pub(super) found: Option<bool>,
    /// A field with a result that no model gets.
    pub(super) ignored: Option<String>,
}

/// The other reading of `"ok": false` or `"status": "failed"`.
#[derive(Debug)]
pub(super) struct Doubt {
    pub(super) outcome: Outcome,
    pub(super) output: Value,
    pub(super) field: String,
    pub(super) word: String,
}

/// Whether the record is an operation, and not one of its two events.
pub(super) fn is_operation(fields: &Fields<'_>, renames: &Renames) -> bool {
    let role = |name: &str| Role::of(renames.field(name).unwrap_or(name));
    let has = |wanted| fields.iter().any(|(name, _)| role(name) == Some(wanted));
    let has_type = |words: &[&str]| {
        let types = fields.iter().filter(|(name, _)| role(name) == Some(Role::Type));
        let mut types = types.filter_map(|(_, form)| form.name());
        types.any(|word| words.contains(&plain(renames.outcome(word)).as_str()))
    };
    match (has(Role::Call), has(Role::Return)) {
        (true, true) => !has_type(&["invoke"]),
        (false, false) => false,
        _ => !has_type(&["invoke", "ok", "fail", "info"]),
    }
}

/// The role and the place of a column such as `output.value`.
fn flattened(name: &str) -> Option<(Role, Place)> {
    let word = plain(name);
    [("input", Place::Input), ("output", Place::Output), ("result", Place::Output)]
        .into_iter()
        .find_map(|(prefix, place)| Some((Role::of(word.strip_prefix(prefix)?)?, place)))
}

/// The role of a column.
pub(super) fn column(name: &str) -> Option<Role> {
    Role::of(name).or_else(|| flattened(name).map(|(role, _)| role))
}

/// The fields of one record, with nested ones moved to the top.
struct Flat<'r> {
    fields: Vec<Field>,
    renames: &'r Renames,
}

impl OperationRecord {
    pub(super) fn of(fields: Fields<'_>, renames: &Renames) -> Result<Self, Malformed> {
        let mut flat = Flat { fields: Vec::with_capacity(fields.len()), renames };
        flat.add(fields, Place::Top);
        let (call, ret) = flat.times()?;
        let (f, increments) = flat.name()?;
        let key = flat.value(Role::Key)?.filter(|key| !key.is_nil());
        let status_in_result = flat.separate_status(&f)?;
        let input = flat.input(&f, key.as_ref())?.or(increments.then_some(Value::Int(1)));
        let output = flat.output(&f, input.as_ref())?;
        let (status, stated) = flat.status(&f)?;
        let is_answered = ret.is_some() && status == Status::Ok;
        let lacks = writes(&f) && input.is_none()
            || is_answered && (reads(&f) || f == "cas") && output.is_none();
        flat.check_unknown(key.is_some() && !lacks && flat.has_outcome())?;
        if writes(&f) && input.is_none() {
            let problem = format!("`{f}` has no value");
            return Err(Malformed::unclear(problem, "add the field `value`"));
        }
        if f == "cas" && is_answered && output.is_none() && !flat.has_outcome() {
            let fix = "add the field `applied`, true or false";
            return Err(Malformed::unclear("nothing says whether the `cas` matched", fix));
        }
        // A logger may write zero values for the result of a pending operation.
        let has_result = reads(&f)
            && output.as_ref().is_some_and(|output| !output.is_nil())
            && flat
                .all(Role::Output)
                .chain(flat.all(Role::Value))
                .any(|field| !is_default(&field.form));
        let has_succeeded = status == Status::Ok && (stated.is_some() || has_result);
        if ret.is_none() && has_succeeded && (reads(&f) || f == "cas") {
            let problem =
                format!("`{f}` succeeded but has no return time, so its result cannot be checked");
            return Err(Malformed::unclear(problem, "add its time as the field `return`"));
        }
        let refused = Value::Bool(false);
        let (outcome, output) = match status {
            Status::Fail => (Outcome::Fail, Value::Nil),
            _ if ret.is_none() => (Outcome::Info, Value::Nil),
            Status::Ok => (Outcome::Ok, output.unwrap_or_default()),
            Status::Nil if f == "contains" => (Outcome::Ok, refused.clone()),
            Status::Nil if !writes(&f) => (Outcome::Ok, Value::Nil),
            Status::Mismatch if f == "cas" => (Outcome::Ok, refused.clone()),
            Status::Nil | Status::Mismatch => (Outcome::Fail, Value::Nil),
            Status::Info | Status::Unsuccessful => (Outcome::Info, Value::Nil),
        };
        let doubt = stated.filter(|_| status == Status::Unsuccessful && ret.is_some());
        let doubt = doubt.map(|(field, word)| match f.as_str() {
            "cas" | "contains" => Doubt { outcome: Outcome::Ok, output: refused, field, word },
            f if reads(f) && plain(&field) == "ok" => {
                Doubt { outcome: Outcome::Ok, output: Value::Nil, field, word }
            }
            _ => Doubt { outcome: Outcome::Fail, output: Value::Nil, field, word },
        });
        let client = flat.one(Role::Client)?.map(|field| client(field.form.clone()));
        Ok(OperationRecord {
            client: client.transpose()?.flatten(),
            has_applied: flat.one(Role::Applied)?.is_some(),
            found: flat.deleted(&f, status),
            ignored: flat.ignored(&f),
            input: input.unwrap_or_default(),
            f,
            key,
            output,
            outcome,
            call,
            ret,
            doubt,
            status_in_result,
        })
    }
}

impl Flat<'_> {
    fn add(&mut self, fields: Fields<'_>, outer: Place) {
        for (name, form) in fields {
            let renamed = self.renames.field(&name);
            let (role, place) = match (Role::of(renamed.unwrap_or(&name)), flattened(&name)) {
                (None, Some((role, place))) => (Some(role), place),
                (role, _) => (role, outer),
            };
            let (name, is_renamed) = (name.into_owned(), renamed.is_some());
            let form = match (role, place, form) {
                (Some(Role::Input | Role::Name), Place::Top, Form::Map(inner)) => {
                    self.add(pairs(inner), Place::Input);
                    continue;
                }
                (Some(Role::Output), Place::Top, Form::Map(inner)) => {
                    self.add(pairs(inner), Place::Output);
                    continue;
                }
                // An enum as serde writes it: `{"Put": {"key": …}}`.
                (None, Place::Input, Form::Map(inner)) if self.is_name(&name) => {
                    self.add(pairs(inner), Place::Input);
                    self.add(vec![("f".into(), Form::Text(name))], Place::Input);
                    continue;
                }
                (_, _, form) => form,
            };
            let role = role.map(|role| match (role, place) {
                (Role::Type, Place::Output) => Role::Status,
                (Role::Type, Place::Top) if self.word(&form).is_some() => Role::Status,
                (Role::Type, _) => Role::Name,
                (Role::Value, Place::Input) => Role::Input,
                (Role::Value, Place::Output) => Role::Output,
                (Role::Key | Role::Name, Place::Output) | (Role::Time, _) => Role::Note,
                (Role::Indeterminate, _) if flag_of(&form).is_none() => Role::Note,
                (role, _) => role,
            });
            self.fields.push(Field { name, role, place, is_renamed, form });
        }
    }

    fn is_name(&self, name: &str) -> bool {
        vocabulary::is_operation(&self.renames.standard_operation(name))
    }

    fn word(&self, form: &Form) -> Option<Status> {
        Status::of(self.renames.outcome(&spelled(form)?))
    }

    fn all(&self, role: Role) -> impl Iterator<Item = &Field> {
        self.fields.iter().filter(move |field| field.role == Some(role))
    }

    /// The field with this role. Of several that differ, a renamed one wins, and otherwise one that is not nil.
    fn one(&self, role: Role) -> Result<Option<&Field>, Malformed> {
        let rank = |field: &Field| (field.form != Form::Nil, field.is_renamed);
        let Some(best) = self.all(role).max_by_key(|field| rank(field)) else { return Ok(None) };
        match self.all(role).find(|other| rank(other) == rank(best) && other.form != best.form) {
            Some(other) => Err(Malformed::unclear(
                format!("`{}` and `{}` have the same meaning and differ", other.name, best.name),
                format!("drop one, as with {}", flag(&other.name, "ignore")),
            )),
            None => Ok(Some(best)),
        }
    }

    fn value(&self, role: Role) -> Result<Option<Value>, Malformed> {
        self.one(role)?.map(|field| field.form.clone().value()).transpose()
    }

    /// The error for a field that the record lacks.
    fn missing(&self, what: &str, to: &str) -> Malformed {
        let unknown = self.fields.iter().filter(|field| field.role.is_none());
        let names: Vec<_> = unknown.map(|field| format!("`{}`", field.name)).collect();
        let fix = match names.is_empty() {
            true => format!("add the field `{to}`"),
            false => format!("add `--rename FIELD={to}` if it is one of {}", names.join(", ")),
        };
        Malformed::unclear(format!("the operation has no {what}"), fix)
    }

    fn times(&self) -> Result<(Stamp, Option<Stamp>), Malformed> {
        let stamp = |field: &Field| {
            Stamp::parse(&field.form, vocabulary::unit(&field.name)).ok_or_else(|| {
                let found = spelled(&field.form).unwrap_or_else(|| field.form.kind().to_owned());
                Malformed::unexpected("a time: a number, or a date and time in RFC 3339", &found)
            })
        };
        let first = self.one(Role::Call)?.ok_or_else(|| self.missing("call time", "call"))?;
        let call = stamp(first)?;
        // An operation that never returned gets nothing, the greatest integer, or a time before all others.
        let never = |form: &Form| {
            let words = ["", "inf", "infinity", "9223372036854775807", "18446744073709551615"];
            spelled(form).is_none_or(|word| words.contains(&plain(&word).as_str()))
        };
        let last = self.one(Role::Return)?.filter(|field| !never(&field.form));
        let Some(last) = last else { return Ok((call, None)) };
        let ret = stamp(last)?;
        if call.has_unit != ret.has_unit {
            let problem = format!("only one of `{}` and `{}` has a unit", first.name, last.name);
            return Err(Malformed::unclear(problem, "name both alike"));
        }
        match ret.ticks {
            ticks if ticks >= call.ticks => Ok((call, Some(ret))),
            ..=0 => Ok((call, None)),
            _ => Err(Malformed::unclear(
                format!("`{}` is earlier than `{}`", last.name, first.name),
                "record both as times of one monotonic clock",
            )),
        }
    }

    /// The name of the operation, and whether it adds 1 by default.
    fn name(&self) -> Result<(String, bool), Malformed> {
        let Some(name) = self.one(Role::Name)?.and_then(|field| spelled(&field.form)) else {
            let is_list = |field: &Field| matches!(field.form, Form::List(_));
            let has_steps = self.all(Role::Value).chain(self.all(Role::Input)).any(is_list);
            return has_steps
                .then(|| ("txn".into(), false))
                .ok_or_else(|| self.missing("name", "f"));
        };
        let f = self.renames.standard_operation(name.trim()).into_owned();
        let increments = f == "add" && vocabulary::increments(&name);
        Ok((f, increments))
    }

    /// A `result` holds data for some authors, and a word such as `timeout` for others.
    fn separate_status(&mut self, f: &str) -> Result<Option<(String, Value)>, Malformed> {
        let is_result = |field: &Field| {
            field.role == Some(Role::Output)
                && !field.is_renamed
                && !plain(&field.name).contains("val")
        };
        let Some(at) = self.fields.iter().position(is_result) else { return Ok(None) };
        let Field { name, form, .. } = &self.fields[at];
        let others = self.fields.iter().enumerate().filter(|(other, _)| *other != at);
        let mut values = others
            .map(|(_, field)| field)
            .filter(|field| matches!(field.role, Some(Role::Value | Role::Input | Role::Output)));
        let returns_nothing = writes(f) && !matches!(f, "cas" | "add" | "insert");
        let is_status = match form {
            _ if returns_nothing && values.clone().any(|field| field.form == *form) => false,
            Form::Bool(_) => {
                returns_nothing || reads(f) && f != "contains" && values.next().is_some()
            }
            Form::Text(word) | Form::Keyword(word) if !word.is_empty() => {
                self.word(form).is_some() || writes(f) && values.all(|field| field.form != *form)
            }
            _ => false,
        };
        let guess = (is_status && reads(f)).then(|| Ok((name.clone(), form.clone().value()?)));
        if is_status {
            self.fields[at].role = Some(Role::Status);
        }
        guess.transpose()
    }

    fn input(&self, f: &str, key: Option<&Value>) -> Result<Option<Value>, Malformed> {
        if reads(f) && f != "contains" {
            // Go writes unused fields with their defaults, and generators fill in a value for reads, too.
            let is_argument = |field: &&Field| {
                (field.place == Place::Top || Role::of(&field.name) != Some(Role::Value))
                    && !is_default(&field.form)
                    && field.form.clone().value().ok().as_ref() != key
            };
            return match self.all(Role::Input).find(is_argument) {
                Some(Field { name, .. }) => Err(Malformed::unclear(
                    format!("`{f}` has an argument in `{name}`"),
                    "write the key and the value as the fields `key` and `value`",
                )),
                None => Ok(None),
            };
        }
        let mut given = Vec::new();
        let roles = [Role::New, Role::Input, Role::Value];
        for role in roles.into_iter().filter(|role| f == "cas" || *role != Role::New) {
            given.extend(self.value(role)?);
        }
        let value = given.iter().find(|value| !value.is_nil()).or(given.first()).cloned();
        if f == "cas" {
            return match (self.value(Role::Expected)?, value) {
                (Some(Value::Nil) | None, Some(pair)) if pair.as_pair().is_some() => Ok(Some(pair)),
                (Some(from), Some(to)) => Ok(Some(Value::list([from, to]))),
                _ => Err(self.missing("value to compare with", "expected")),
            };
        }
        let mut unused = self.all(Role::Expected).chain(self.all(Role::New));
        if let Some(field) = unused.find(|field| !is_default(&field.form)) {
            return Err(unknown(field));
        }
        Ok(value.filter(|value| !value.is_nil() || f != "add"))
    }

    fn output(&self, f: &str, input: Option<&Value>) -> Result<Option<Value>, Malformed> {
        let flag = |role| self.one(role)?.map_or(Ok(None), flag_in);
        let (output, value) = (self.value(Role::Output)?, self.one(Role::Value)?);
        let has_value = value.is_some_and(|field| !is_default(&field.form));
        Ok(match (f, flag(Role::Applied)?, flag(Role::Found)?) {
            ("cas", Some(is), _) | ("contains", _, Some(is)) => Some(Value::Bool(is)),
            ("cas", None, _) => match output {
                Some(Value::Nil) | None => None,
                Some(Value::Bool(_)) => output,
                Some(_) if output.as_ref() == input => output,
                Some(other) => {
                    let problem = format!("`cas` returned {other}");
                    return Err(Malformed::unclear(problem, "write true if it matched, or false"));
                }
            },
            ("contains", ..) => output,
            (_, _, Some(false)) if reads(f) => Some(Value::Nil),
            _ if output.as_ref().is_some_and(|output| !output.is_nil() || !has_value) => output,
            _ if writes(f) => output,
            _ => self.value(Role::Value)?,
        })
    }

    /// The outcome, with the field and the word that state it.
    fn status(&self, f: &str) -> Result<(Status, Option<(String, String)>), Malformed> {
        let mut stated = Vec::new();
        for field in &self.fields {
            let Some(word) = spelled(&field.form).filter(|word| !word.is_empty()) else { continue };
            let status = match (field.role, self.word(&field.form)) {
                (Some(Role::Status), Some(status)) => status,
                (Some(Role::Status), None) if plain(&field.name) == "ok" && word == "1" => {
                    Status::Ok
                }
                (Some(Role::Status), None) => {
                    return Err(Malformed::unclear(
                        format!("unknown outcome `{word}` in `{}`", field.name),
                        format!(
                            "add {} if it took effect, `=fail` if it certainly did not, `=info` if \
                             that is unknown, or `=nil` if nothing was found",
                            flag(&word, "ok")
                        ),
                    ));
                }
                (Some(Role::Error), _)
                    if ["false", "0", "nil", "null", "none"].contains(&&*plain(&word)) =>
                {
                    continue;
                }
                (Some(Role::Error), Some(Status::Unsuccessful) | None) => Status::Info,
                (Some(Role::Error), Some(_)) if word == "true" => Status::Info,
                (Some(Role::Error), Some(status)) => status,
                (Some(Role::Indeterminate), _) if flag_of(&field.form) == Some(true) => {
                    Status::Info
                }
                (Some(Role::Applied), _) if f != "cas" && writes(f) && word == "false" => {
                    Status::Unsuccessful
                }
                _ => continue,
            };
            stated.push((status, field, word));
        }
        // `error` and `ok: false` only say that something went wrong; a more specific word wins.
        let rank = |status| match status {
            Status::Ok => 0,
            Status::Unsuccessful => 1,
            Status::Info => 2,
            Status::Nil | Status::Mismatch => 3,
            Status::Fail => 4,
        };
        let is_unknown = self.all(Role::Indeterminate).any(|it| flag_of(&it.form) == Some(true));
        Ok(match stated.into_iter().max_by_key(|(status, ..)| rank(*status)) {
            _ if is_unknown => (Status::Info, None),
            Some((status, field, word)) => (status, Some((field.name.clone(), word))),
            None => (Status::Ok, None),
        })
    }

    fn deleted(&self, f: &str, status: Status) -> Option<bool> {
        match (f, status) {
            ("delete", Status::Nil) => Some(false),
            ("delete", Status::Ok) => self.all(Role::Found).find_map(|field| flag_of(&field.form)),
            _ => None,
        }
    }

    fn ignored(&self, f: &str) -> Option<String> {
        let is_ignored = |field: &&Field| match (field.role, flag_of(&field.form)) {
            (Some(Role::Found), Some(found)) => !reads(f) && f != "delete" && (found || !writes(f)),
            (Some(Role::Applied), Some(_)) => !reads(f) && !writes(f),
            _ => false,
        };
        self.fields.iter().find(is_ignored).map(|field| field.name.clone())
    }

    fn has_outcome(&self) -> bool {
        self.all(Role::Status).chain(self.all(Role::Error)).next().is_some()
    }

    /// An unknown field is harmless only beside a complete record, and only if it looks like neither a part of the
    /// request nor an outcome.
    fn check_unknown(&self, is_complete: bool) -> Result<(), Malformed> {
        let matters = |field: &&Field| {
            let is_harmless = is_complete
                && field.place != Place::Input
                && !may_be_key(&plain(&field.name))
                && self.word(&field.form).is_none();
            let is_empty = field.form == Form::Nil || field.form.name() == Some("");
            field.role.is_none() && !is_empty && !is_harmless
        };
        self.fields.iter().find(matters).map_or(Ok(()), |field| Err(unknown(field)))
    }
}

fn unknown(field: &Field) -> Malformed {
    Malformed::unknown_field(&field.name, "process, f, key, value, output, status, call, return")
}

/// The text of a word, a number or a boolean.
pub(super) fn spelled(form: &Form) -> Option<String> {
    match form {
        Form::Text(text) | Form::Keyword(text) | Form::Other(text) => Some(text.clone()),
        Form::Int(number) => Some(number.to_string()),
        Form::Bool(is) => Some(is.to_string()),
        Form::Nil | Form::List(_) | Form::Set(_) | Form::Map(_) => None,
    }
}

fn flag_of(form: &Form) -> Option<bool> {
    match spelled(form)?.as_str() {
        "true" | "1" => Some(true),
        "false" | "0" => Some(false),
        _ => None,
    }
}

fn flag_in(field: &Field) -> Result<Option<bool>, Malformed> {
    match flag_of(&field.form) {
        None if !is_default(&field.form) => Err(unknown(field)),
        flag => Ok(flag),
    }
}

fn is_default(form: &Form) -> bool {
    match form {
        Form::Nil | Form::Int(0) | Form::Bool(false) => true,
        Form::List(forms) | Form::Map(forms) => forms.is_empty(),
        other => other.name() == Some(""),
    }
}
