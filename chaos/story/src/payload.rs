//! Makes the packets and log lines of unmodified programs shorter to read.

use crate::words::{Key, key, split};
use chaos_plan::facts::capture::stored::{as_first_sent, binary_fields};
use rustc_hash::FxHashSet;
use std::borrow::Cow;

/// The keys of JSON that name the kind of a message, or have the text of a log line.
const KIND_KEYS: [&str; 7] = ["kind", "type", "method", "op", "cmd", "msg", "message"];
/// A row has its own time.
const TIME_KEYS: [&str; 4] = ["ts", "time", "timestamp", "t"];
const SEVERE: [&str; 8] =
    ["error", "warn", "fatal", "panic", "exception", "traceback", "fail", "critical"];

/// Hexadecimal digits. No 64-bit number has as many.
const LONG_ID: usize = 21;

/// A text with JSON objects: what precedes them, and their keys and values. The end may be missing.
struct Fields<'a> {
    head: &'a str,
    all: Vec<(&'a str, &'a str)>,
}

impl<'a> Fields<'a> {
    fn of(text: &'a str) -> Option<Fields<'a>> {
        let start = text.find("{\"")?;
        let mut all = Vec::new();
        let mut add = |field: &'a str| {
            if let Some((name, value)) = field.split_once("\":") {
                all.push((name.trim().trim_start_matches('"'), value.trim()));
            }
        };
        let (mut depth, mut from, mut is_quoted, mut is_escaped) = (0_usize, start, false, false);
        for (at, byte) in text.bytes().enumerate().skip(start) {
            match byte {
                _ if is_escaped => is_escaped = false,
                b'\\' => is_escaped = true,
                b'"' => is_quoted = !is_quoted,
                _ if is_quoted => {}
                b'{' | b'[' => {
                    depth += 1;
                    from = if depth == 1 { at + 1 } else { from };
                }
                b',' | b'}' | b']' => {
                    if depth == 1 {
                        add(&text[from..at]);
                        from = at + 1;
                    }
                    depth = depth.saturating_sub(usize::from(byte != b','));
                }
                _ => {}
            }
        }
        if depth > 0 {
            add(&text[from..]);
        }
        Some(Fields { head: text[..start].trim(), all })
    }

    fn kind(&self) -> Option<(&'a str, &'a str)> {
        let is_text = |(_, value): &(&str, &str)| value.starts_with('"');
        let named =
            |wanted| self.all.iter().copied().find(|(name, _)| *name == wanted).filter(is_text);
        KIND_KEYS.into_iter().find_map(named).map(|(name, value)| (name, value.trim_matches('"')))
    }

    /// `vote term=3 granted=true`
    fn text(&self, is_wanted: &dyn Fn(&str) -> bool) -> String {
        let (kind_key, kind) = self.kind().unwrap_or_default();
        let mut text = format!("{} {kind}", self.head).trim().to_owned();
        for (name, value) in
            self.all.iter().filter(|(name, _)| *name != kind_key && is_wanted(name))
        {
            text.extend([" ", name, "=", &value.replace("\": ", "\":").replace(", ", ",")]);
        }
        text.trim_start().to_owned()
    }
}

/// The fields that have a value in any message of their kind. Programs often send one structure for all kinds.
#[derive(Default)]
pub(crate) struct UsedFields(FxHashSet<Key>);

impl UsedFields {
    pub(crate) fn add(&mut self, message: &str) {
        let Some(fields) = Fields::of(message) else { return };
        let kind = fields.kind();
        for (name, value) in &fields.all {
            if !["0", "null", "\"\"", "[]", "{}"].contains(value) {
                self.0.insert(key((kind, name)));
            }
        }
    }

    /// A message without the punctuation of JSON, and without unused fields.
    pub(crate) fn shorten<'a>(&self, message: &'a str) -> Cow<'a, str> {
        let Some(fields) = Fields::of(message) else { return without_lengths(message) };
        let kind = fields.kind();
        fields.text(&|name| self.0.contains(&key((kind, &name)))).into()
    }
}

/// `SET k 1; PING` of Redis's `*3 $3 SET $1 k $1 1 *1 $4 PING`.
fn without_lengths(message: &str) -> Cow<'_, str> {
    let is_length = |word: &str, sign| {
        word.strip_prefix(sign).is_some_and(|digits: &str| digits.parse::<u32>().is_ok())
    };
    let first = message.split(' ').next().unwrap_or_default();
    if !(is_length(first, '*') || is_length(first, '$')) || first == message {
        return message.into();
    }
    let words = Vec::from_iter(message.split(' ').filter(|word| !is_length(word, '$')));
    let commands = words.split(|word| is_length(word, '*')).filter(|words| !words.is_empty());
    Vec::from_iter(commands.map(|words| words.join(" "))).join("; ").into()
}

/// Keeps only the end of each hash and of each long id.
pub(crate) fn with_short_ids(text: &str) -> String {
    let mut short = String::with_capacity(text.len());
    for part in text.split_inclusive(|c: char| !c.is_ascii_hexdigit()) {
        let digits = part.trim_end_matches(|c: char| !c.is_ascii_hexdigit()).len();
        match digits >= LONG_ID {
            true => short.extend(["…", &part[digits - 4..]]),
            false => short += part,
        }
    }
    short
}

/// A binary structure has no words. Its first field and its zeros tell its kinds apart.
pub(crate) fn binary_shape(message: &str) -> Option<Key> {
    let (mut fields, _) = binary_fields(message)?;
    Some(key((fields.next(), Vec::from_iter(fields.map(|field| field == "0")))))
}

/// `AppendEntries` of `t3 AppendEntries prev=7@2`, and `vote` of `{"kind": "vote", "term": 3}`.
pub fn message_kind(message: &str) -> Option<&str> {
    if let Some((_, kind)) = Fields::of(message).and_then(|fields| fields.kind()) {
        return Some(kind);
    }
    if let Some((_, start)) = binary_fields(message) {
        return Some(start);
    }
    let message = as_first_sent(message);
    let is_word = |word: &&str| {
        // `Ack2` is a word, and `t3` is none.
        let word = word.strip_suffix(|c: char| c.is_ascii_digit()).unwrap_or(word);
        word.len() > 2
            && word.bytes().all(|byte| byte.is_ascii_alphabetic() || b"-_".contains(&byte))
    };
    split(message).map(|word| word.trim_matches(['"', '+'])).find(is_word)
}

/// A log line without its timestamp.
pub(crate) fn without_time(line: &str) -> Cow<'_, str> {
    if let Some(fields) = Fields::of(line).filter(|fields| fields.head.is_empty()) {
        return fields.text(&|name| !TIME_KEYS.contains(&name)).into();
    }
    let is_clock = |bytes: &[u8]| {
        bytes
            .iter()
            .zip(b"00:00:00")
            .all(|(byte, form)| if *form == b':' { byte == form } else { byte.is_ascii_digit() })
    };
    let Some(start) = line.as_bytes().windows(8).take(32).position(is_clock) else {
        return line.into();
    };
    let rest =
        line[start..].trim_start_matches(|c: char| c.is_ascii_digit() || ":.,Z+".contains(c));
    rest.trim_start_matches([']', '"']).trim_start().into()
}

/// Whether a log line reports a problem.
pub(crate) fn is_severe(line: &str) -> bool {
    let line = line.to_ascii_lowercase();
    SEVERE.iter().any(|word| line.contains(word))
}

#[cfg(test)]
mod tests {
    use super::{UsedFields, message_kind, with_short_ids, without_time};
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    fn shortened(messages: &[&str]) -> Vec<String> {
        let mut used = UsedFields::default();
        for message in messages {
            used.add(message);
        }
        messages.iter().map(|message| used.shorten(message).into_owned()).collect()
    }

    #[test]
    fn json_loses_its_punctuation_and_its_unused_fields() {
        let messages = [
            r#"{"term": 3, "kind": "vote", "last": 0, "entries": []}"#,
            r#"{"term": 4, "kind": "vote", "last": 2, "entries": []}"#,
            r#"POST /raft {"kind":"append","entries":[[1, "a,}"],[2, "b"#,
        ];
        let expected = [
            "vote term=3 last=0",
            "vote term=4 last=2",
            r#"POST /raft append entries=[[1,"a,}"],[2,"b"#,
        ];
        assert_eq!(shortened(&messages), expected);
        assert_eq!(messages.map(message_kind), [Some("vote"), Some("vote"), Some("append")]);
        assert_eq!(
            ["t3 RequestVote last=4@2", "*1 $4 PING", "1 2 (retransmitted)", "int32 7 0 1"]
                .map(message_kind),
            [Some("RequestVote"), Some("PING"), None, Some("int32 7")]
        );
    }

    #[test]
    fn commands_of_redis_lose_their_lengths_and_ids_their_beginnings() {
        let messages = ["*3 $3 SET $1 k $2 $x *1 $4 PING", "$-1", "*0", "costs $5"];
        assert_eq!(shortened(&messages), ["SET k $x; PING", "$-1", "*0", "costs $5"]);
        let text = "PSYNC 4fdbf82705d613fe39d162a4a2dd0eb152d2fee4, 18446744073709551615";
        assert_eq!(with_short_ids(text), "PSYNC …fee4, 18446744073709551615");
    }

    #[test]
    fn a_log_line_loses_its_time() {
        for (line, expected) in [
            ("7:M 05 Jan 2027 10:11:12.345 * Ready", "* Ready"),
            ("[2027-01-05T10:11:12Z] up", "up"),
            (
                r#"{"level":"warn","ts":"2027-01-05T10:11:12Z","msg":"slow disk"}"#,
                r#"slow disk level="warn""#,
            ),
            ("took 10:11", "took 10:11"),
        ] {
            assert_eq!(without_time(line), expected);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn no_text_grows(text in r#"(\{"|":|"kind":"|[{}\[\],"\\é a*$]|10:11:12){0,16}"#) {
            prop_assert!(shortened(&[&text])[0].len() <= text.len());
            prop_assert!(without_time(&text).len() <= text.len());
            let ids = text.replace('a', "abcdef0123456");
            prop_assert!(with_short_ids(&ids).len() <= ids.len());
        }
    }
}
