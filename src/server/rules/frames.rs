//! Reads values back that a write sends inside a text: `note 7` is the value 7 if a rule has `"note ${value}"`.
//!
//! The text around a value is its frame. It may be a string in a JSON body, a whole body, a field of a form or a
//! query, or a segment of a path. A result that fits no frame stays as it is, so a damaged text or that of another
//! key is a value that nobody wrote.

use super::request::{Template, filled};
use chaos::plan::http::{HttpRules, Protocol, Rule};
use chaos::plan::lookup::offers;
use chaos_node::Value;
use percent_encoding::percent_decode_str;
use serde_json::Value as Json;
use std::collections::BTreeSet;

/// Numbers that stand for placeholders while a request is taken apart. They are valid wherever a value is.
const VALUE: &str = "918273645501";
const KEY: &str = "918273645502";
const OTHER: &str = "918273645503";
/// No value that chaos writes is longer.
const LONGEST: usize = 24;

#[derive(Debug)]
pub(super) struct Frames {
    /// The texts before, between and after the places of a value. The longest frames come first.
    all: Vec<Vec<String>>,
    /// Whether a result can be several values in a row.
    appends: bool,
}

impl Frames {
    pub(super) fn of(rules: &HttpRules) -> Frames {
        let sent = rules.operations().values().flat_map(Rule::texts);
        let texts = sent.flat_map(|text| match rules.protocol() {
            Protocol::Http => Template::read(text).map_or_default(|it| texts(&it)),
            Protocol::Tcp | Protocol::Command => words(text),
        });
        let texts =
            BTreeSet::from_iter(texts.filter(|it| it.contains(VALUE) && !it.contains(OTHER)));
        // If values also travel bare, `1${value}` must not make a 7 of 17.
        let is_ambiguous = |text: &String| {
            texts.contains(VALUE) && !text.contains(KEY) && text.chars().all(is_in_value)
        };
        let frames = texts.iter().filter(|text| !is_ambiguous(text));
        let mut all: Vec<Vec<String>> =
            frames.map(|text| text.split(VALUE).map(str::to_owned).collect()).collect();
        all.sort_by_key(|frame| std::cmp::Reverse(frame.concat().len()));
        Frames { all, appends: offers(rules, "append") }
    }

    /// A result without its frames. `names` are the key, and its id if it has one.
    pub(super) fn remove(&self, result: Value, names: &[String]) -> Value {
        if self.all.is_empty() {
            return result;
        }
        let named =
            |frame: &[String], name| Vec::from_iter(frame.iter().map(|it| it.replace(KEY, name)));
        let frames = self.all.iter().flat_map(|frame| names.iter().map(|name| named(frame, name)));
        let frames: Vec<Vec<String>> = frames.collect();
        let unframed = |value: Value| match &value {
            Value::Text(text) => self.values(text, &frames).map_or(value, Value::Text),
            _ => value,
        };
        match result {
            Value::List(all) => Value::List(all.into_iter().map(unframed).collect()),
            one => unframed(one),
        }
    }

    fn values(&self, mut text: &str, frames: &[Vec<String>]) -> Option<String> {
        if !self.appends {
            let mut found = frames.iter().filter_map(|frame| split(text, frame));
            return found.find(|(_, rest)| rest.is_empty()).map(|(value, _)| value.to_owned());
        }
        let (mut values, bare) = (String::new(), vec![String::new(); 2]);
        while !text.is_empty() {
            let value;
            (value, text) = frames.iter().chain([&bare]).find_map(|frame| split(text, frame))?;
            values += value;
        }
        Some(values)
    }
}

/// Values are numbers. That of an `append` ends with a comma.
fn is_in_value(c: char) -> bool {
    c.is_ascii_digit() || c == '-' || c == ','
}

/// The value in the frame that `text` starts with, and the text after that frame.
fn split<'a>(text: &'a str, frame: &[String]) -> Option<(&'a str, &'a str)> {
    let start = text.strip_prefix(frame[0].as_str())?;
    let longest = start.chars().take(LONGEST).take_while(|c| is_in_value(*c)).count();
    (1..=longest).rev().find_map(|length| {
        let value = &start[..length];
        Some((value, text.strip_prefix(&frame.join(value))?))
    })
}

/// The parts of a request that a server may store, with numbers for the placeholders.
fn texts(template: &Template<'_>) -> Vec<String> {
    let [path, body] = [template.path, template.body].map(numbered);
    let decoded = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
    let fields = |form: &str| {
        let values = form.split('&').filter_map(|field| Some(field.split_once('=')?.1));
        Vec::from_iter(values.map(|value| decoded(&value.replace('+', " "))))
    };
    let (path, query) = path.split_once('?').unwrap_or((&path, ""));
    let mut all: Vec<String> = path.split('/').map(decoded).chain(fields(query)).collect();
    match serde_json::from_str(&body) {
        Ok(json) => add_scalars(json, &mut all),
        Err(_) if body.starts_with('<') => {
            all.extend(body.split(['<', '>', '"']).map(str::to_owned));
        }
        Err(_) => all.extend(fields(&body)),
    }
    all.push(body);
    all
}

/// The same for a line or a command.
fn words(template: &str) -> Vec<String> {
    let text = numbered(template);
    let mut all = shlex::split(&text).unwrap_or_default();
    for json in all.clone().iter().chain([&text]).filter_map(|it| serde_json::from_str(it).ok()) {
        add_scalars(json, &mut all);
    }
    all
}

fn numbered(template: &str) -> String {
    filled(template, |name| match name {
        "value" | "to" => VALUE.to_owned(),
        "key" | "id" => KEY.to_owned(),
        _ => OTHER.to_owned(),
    })
}

fn add_scalars(json: Json, all: &mut Vec<String>) {
    match json {
        Json::String(text) => all.push(text),
        Json::Array(list) => list.into_iter().for_each(|one| add_scalars(one, all)),
        Json::Object(map) => map.into_iter().for_each(|(_, one)| add_scalars(one, all)),
        other => all.push(other.to_string()),
    }
}

#[cfg(test)]
mod tests {
    use super::{Frames, Value};
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;
    use serde_json::json;

    fn read(rules: &serde_json::Value, result: Value) -> Value {
        let rules = serde_json::from_value(json!({ "http": rules })).unwrap();
        Frames::of(&rules).remove(result, &["k1".to_owned(), "id9".to_owned()])
    }

    #[test]
    fn only_a_whole_frame_of_the_same_key_is_removed() {
        let note = r#"PUT /n {"a": [{"text": "note\t${value}, é"}], "n": ${value}}"#;
        for (put, found, wanted) in [
            (note, "note\t17, é", "17"),
            (note, "17", "17"),
            (note, "note\t17,", "note\t17,"),
            (note, "note\t1, énote\t7, é", "note\t1, énote\t7, é"),
            ("PUT /n ${key}: ${value} of ${value}", "k1: -1 of -1", "-1"),
            ("PUT /n ${id}: ${value}", "id9: 7", "7"),
            ("PUT /n ${key}: ${value}", "k2: 7", "k2: 7"),
            ("PUT /n ${value} of ${value}", "7 of 8", "7 of 8"),
            ("PUT /n a=1&text=a+b%21${value}", "a b!7", "7"),
            ("PUT /n <a>note ${value}</a>", "note 7", "7"),
            ("PUT /n/item-${value}?a=b", "item-7", "7"),
            (r#"PUT /n {"id": "1${value}", "v": "${value}"}"#, "17", "17"),
        ] {
            assert_eq!(read(&json!({ "put": put }), found.into()), wanted.into(), "{put}");
        }
    }

    #[test]
    fn lists_and_appended_values_are_read_one_by_one() {
        let list = |all: [&str; 2]| Value::List(all.map(Value::from).to_vec());
        assert_eq!(
            read(&json!({ "add": "POST / s${value}" }), list(["s1", "s2"])),
            list(["1", "2"])
        );
        let rules = json!({ "put": "PUT /", "append": "POST / <${value}>" });
        assert_eq!(read(&rules, "3<4,><15,>".into()), "34,15,".into());
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn a_value_in_any_string_is_read_back(before in "[ -#%-~é\n]{0,4}", after in "[ -#%-~é\n]{0,4}", value in -1..9999_i64) {
            let put = format!("PUT / {}", json!({ "text": format!("{before}${{value}}{after}") }));
            let found = read(&json!({ "put": put }), Value::Text(format!("{before}{value}{after}")));
            prop_assert_eq!(found, Value::Text(value.to_string()));
        }
    }
}
