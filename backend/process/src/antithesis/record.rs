//! Reads the records of the SDKs, protocol 1.1.0: one JSON object in each line.

use chaos_node::Nanos;
use chaos_plan::facts::notes::{Assertion, AssertionKind, Hit};
use chaos_text::text::shortened;
use serde::Deserialize;
use serde_json::Value;

const LONGEST_MESSAGE: usize = 300;
const LONGEST_DETAILS: usize = 4_000;

#[derive(Debug, PartialEq, Eq)]
pub enum Record {
    /// A program has this assertion.
    Declared(Assertion),
    Hit(Hit),
    SetupComplete,
    /// A program asks for a quiet period of this length.
    StopFaults(Nanos),
    /// Versions, guidance, or an event of the user's.
    Other,
}

#[derive(Deserialize)]
struct Line {
    antithesis_assert: Option<Assert>,
    antithesis_setup: Option<Value>,
}

#[derive(Deserialize)]
struct Assert {
    message: String,
    assert_type: AssertType,
    hit: bool,
    must_hit: bool,
    condition: bool,
    #[serde(default)]
    location: Value,
    #[serde(default)]
    details: Value,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum AssertType {
    Always,
    Sometimes,
    Reachability,
}

impl Record {
    /// # Errors
    /// If the line may have been an assertion, and cannot be read.
    pub fn parse(line: &[u8]) -> Result<Record, String> {
        let text = String::from_utf8_lossy(line);
        // After a truncation, another writer leaves a hole.
        let text = text.trim_matches(|c: char| c == '\0' || c == '\u{feff}' || c.is_whitespace());
        let parsed = serde_json::from_str(text).or_else(|_| serde_json::from_str(&finite(text)));
        match parsed {
            Ok(Line { antithesis_assert: Some(assert), .. }) => Ok(assert.record()),
            Ok(Line { antithesis_setup: Some(setup), .. }) if setup["status"] == "complete" => {
                Ok(Record::SetupComplete)
            }
            Err(error)
                if text.contains("antithesis_assert") || text.contains("\"assert_type\"") =>
            {
                Err(format!("`{}`: {error}", shortened(text, 100)))
            }
            Ok(_) | Err(_) => Ok(Record::Other),
        }
    }
}

/// Python writes `NaN` and `Infinity`, and C++ `nan` and `inf`, which JSON lacks.
fn finite(text: &str) -> String {
    let (mut result, mut is_quoted, mut is_escaped) = (String::new(), false, false);
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        let word = ["NaN", "-Infinity", "Infinity", "nan", "-nan", "inf", "-inf"]
            .into_iter()
            .find(|it| !is_quoted && rest.starts_with(it));
        match word {
            Some(word) => result.extend(["\"", word, "\""]),
            None => result.push(first),
        }
        is_quoted ^= first == '"' && !is_escaped;
        is_escaped = first == '\\' && !is_escaped;
        rest = &rest[word.map_or(first.len_utf8(), str::len)..];
    }
    result
}

impl Assert {
    fn record(self) -> Record {
        let (kind, holds) = match (self.assert_type, self.must_hit) {
            (AssertType::Always, true) => (AssertionKind::Always, self.condition),
            (AssertType::Always, false) => (AssertionKind::AlwaysOrUnreachable, self.condition),
            (AssertType::Sometimes, _) => (AssertionKind::Sometimes, self.condition),
            (AssertType::Reachability, true) => (AssertionKind::Reachable, true),
            (AssertType::Reachability, false) => (AssertionKind::Unreachable, false),
        };
        let file = self.location["file"].as_str().filter(|file| !file.is_empty());
        let file = shortened(file.unwrap_or_default(), LONGEST_MESSAGE);
        let location = match self.location["begin_line"].as_u64().filter(|_| !file.is_empty()) {
            Some(line) => format!("{file}:{line}"),
            None => file.into_owned(),
        };
        let assertion = Assertion {
            message: shortened(&self.message, LONGEST_MESSAGE).into_owned(),
            kind,
            location,
        };
        let is_empty =
            self.details.is_null() || self.details.as_object().is_some_and(|it| it.is_empty());
        let details = if is_empty { String::new() } else { self.details.to_string() };
        match self.hit {
            true => Record::Hit(Hit {
                assertion,
                holds,
                details: shortened(&details, LONGEST_DETAILS).into_owned(),
            }),
            false => Record::Declared(assertion),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Record;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;
    use serde_json::json;

    fn line(message: &str, kind: &str, [hit, must_hit, condition]: [bool; 3]) -> String {
        let assert = json!({
            "message": message, "assert_type": kind, "hit": hit, "must_hit": must_hit, "condition": condition,
            "location": { "file": "a.py", "begin_line": 3 }, "details": { "rate": 0.125 },
        });
        json!({ "antithesis_assert": assert }).to_string()
    }

    fn is_violation(line: &str) -> bool {
        matches!(Record::parse(line.as_bytes()), Ok(Record::Hit(hit)) if hit.is_violation())
    }

    #[test]
    fn only_a_hit_can_be_a_violation() {
        for (kind, flags, expected) in [
            ("always", [true, true, false], true),
            ("always", [true, false, false], true),
            ("always", [false, true, false], false),
            ("sometimes", [true, true, false], false),
            ("reachability", [true, true, true], false),
            ("reachability", [true, false, false], true),
            ("reachability", [true, false, true], true),
            ("reachability", [false, false, false], false),
        ] {
            assert_eq!(is_violation(&line("m", kind, flags)), expected, "{kind} {flags:?}");
        }
    }

    #[test]
    fn other_lines_are_no_error() {
        let setup = b"\xef\xbb\xbf{\"antithesis_setup\": {\"status\": \"complete\"}}\r\n";
        assert_eq!(Record::parse(setup), Ok(Record::SetupComplete));
        for line in ["", "hello", "[1]", r#"{"my event": {"a": 1}}"#, r#"{"antithesis_setup": 3}"#]
        {
            assert_eq!(Record::parse(line.as_bytes()), Ok(Record::Other), "{line}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn a_failure_is_read_or_refused_but_never_lost(message in r#"(NaN|[ -~é\n"\\]){0,20}"#, cut in 0_usize..200, number in "NaN|-?Infinity|-?nan|-?inf") {
            let line = line(&message, "always", [true, true, false]).replace("0.125", &number);
            let Ok(Record::Hit(hit)) = Record::parse(line.as_bytes()) else { panic!("{line}") };
            prop_assert_eq!(hit.assertion.message, message);
            let start = &line.as_bytes()[..line.len().saturating_sub(cut + 1).max(20)];
            prop_assert!(Record::parse(start).is_err());
        }
    }
}
