//! Keeps what may be a secret out of the requests and responses that a report quotes.
//!
//! The [known secrets](chaos::known_secrets) are hidden in the whole run later. This also covers those of unknown origin,
//! by the names of their fields.

use chaos::secret_names;
pub use chaos::secret_names::is_secret;
use chaos::secrets::{hidden, replaced};

/// Shorter values occur by chance.
const SHORTEST: usize = 4;

/// Hides these values, the users of URLs, and values that follow a secret name as in `name=value` or `"name": "value"`.
pub fn redacted(text: &str, values: &[String]) -> String {
    let known: Vec<_> = values.iter().filter(|value| value.len() >= SHORTEST).collect();
    let text = hidden(text, &known);
    replaced(&text, secret_names::places(&text))
}

#[cfg(test)]
mod tests {
    use super::redacted;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    #[test]
    fn only_secrets_are_hidden() {
        for (text, expected) in [
            ("GET /a?key=k1&api_key=s3&n=2", "GET /a?key=k1&api_key=***&n=2"),
            (
                r#"{"author": "x", "accessToken": "a\"b", "n": 1}"#,
                r#"{"author": "x", "accessToken": ***, "n": 1}"#,
            ),
            (r#"{"session": {"id": "cut of"#, r#"{"session": ***"#),
            ("no postgres://app:s3@db/x, DB_PASS=s3", "no postgres://***@db/x, DB_PASS=***"),
            (r#"{'pwd': 'a b'} "{\"pwd\":\"a b\"}""#, r#"{'pwd': ***} "{\"pwd\":***}""#),
            ("invalid token: hunter2 is 1", "invalid token: *** is 1"),
        ] {
            assert_eq!(redacted(text, &["hunter2".to_owned(), "1".to_owned()]), expected);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn no_part_of_a_password_stays(other in "[a-c\":=,{é ]*", password in "[X\"\\\\:=,}ü ]*") {
            let body = serde_json::json!({ "a": other, "password": password, "z": 1 }).to_string();
            let shown = redacted(&body, &[]);
            let is_whole = shown.ends_with(r#""password":***,"z":1}"#);
            prop_assert!(is_whole && !shown.contains('X'), "{}", shown);
        }
    }
}
