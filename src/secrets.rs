//! Keeps what may be a secret out of saved runs and reports.

const HIDDEN: &str = "***";
/// Shorter values occur by chance.
const SHORTEST: usize = 4;

/// Whether a variable, a parameter or a field of this name usually holds a secret.
pub fn is_secret(name: &str) -> bool {
    const WORDS: [&str; 13] = [
        "passw",
        "passphrase",
        "pwd",
        "secret",
        "token",
        "credential",
        "authorization",
        "cookie",
        "session",
        "signature",
        "apikey",
        "accesskey",
        "privatekey",
    ];
    let name = name.replace(['_', '-'], "").to_ascii_lowercase();
    WORDS.iter().any(|word| name.contains(word)) || ["auth", "jwt", "pass"].contains(&&*name)
}

/// Hides these values, and those that follow a secret name as in `name=value` or `"name": "value"`.
pub fn redacted(text: &str, values: &[String]) -> String {
    let known = values.iter().filter(|value| value.len() >= SHORTEST);
    let text = known.fold(text.to_owned(), |text, value| text.replace(value, HIDDEN));
    let (mut result, mut rest) = (String::new(), text.as_str());
    while let Some(at) = rest.find(['=', ':']) {
        let (before, value) = (&rest[..at], rest[at + 1..].trim_start());
        let is_field = rest[at..].starts_with('=') || before.ends_with('"');
        let name = before
            .trim_end_matches('"')
            .rsplit(|c: char| !c.is_alphanumeric() && !"_-".contains(c))
            .next();
        result.push_str(&rest[..rest.len() - value.len()]);
        rest = value;
        if is_field && name.is_some_and(is_secret) {
            result.push_str(HIDDEN);
            rest = &value[length(value)..];
        }
    }
    result + rest
}

/// That of the value at the start: a word, a string or a nested value of JSON.
fn length(text: &str) -> usize {
    if !text.starts_with(['"', '{', '[']) {
        return text.find(['&', ',', '}', ' ', '"']).unwrap_or(text.len());
    }
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<serde::de::IgnoredAny>();
    if matches!(values.next(), Some(Ok(_))) { values.byte_offset() } else { text.len() }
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
