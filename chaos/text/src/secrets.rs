//! Replaces known secrets by `***`, however they are escaped.
//!
//! Encoders disagree on which characters they escape, so each character of a secret is matched by itself: as it is,
//! percent-encoded, as in a form, escaped by backslashes (JSON, also nested, quoted headers, and the string literals of
//! languages), or as an HTML character reference. A terminal's escape sequences may stand between them, because reports remove those.

use crate::escapes::after_escapes;
use std::ops::Range;

pub const HIDDEN: &str = "***";
/// So many characters identify a secret at the end of a [shortened](crate::text::shortened) text.
const RECOGNIZED: usize = 8;
/// The characters that start an escape sequence.
const ESCAPES: [char; 4] = ['%', '+', '\\', '&'];

/// The text without these secrets. Those that overlap are hidden together.
pub fn hidden(text: &str, secrets: &[impl AsRef<str>]) -> String {
    replaced(text, places(text, secrets))
}

/// Where a text has these secrets.
pub fn places(text: &str, secrets: &[impl AsRef<str>]) -> Vec<Range<usize>> {
    let mut found = Vec::new();
    for secret in secrets.iter().map(AsRef::as_ref) {
        let Some(first) = secret.chars().next() else { continue };
        for (start, _) in text.match_indices(|c| c == first || ESCAPES.contains(&c)) {
            if let Some(rest) = strip_secret(&text[start..], secret) {
                found.push(start..text.len() - rest.len());
            }
        }
    }
    found
}

/// The text without these parts. Their line breaks stay, so that the lines of a log keep their times.
pub fn replaced(text: &str, mut found: Vec<Range<usize>>) -> String {
    found.sort_by_key(|range| range.start);
    let (mut result, mut done) = (String::new(), 0);
    for range in found {
        if range.start >= done {
            result.extend([&text[done..range.start], HIDDEN]);
        }
        result.extend(text[range.start.max(done)..range.end.max(done)].matches('\n'));
        done = done.max(range.end);
    }
    result + &text[done..]
}

/// What follows a secret at the start of a text.
fn strip_secret<'t>(text: &'t str, secret: &str) -> Option<&'t str> {
    // There may be several, because `%25` is both an escaped `%` and a `%` before `25`.
    let mut rests = vec![text];
    for (matched, c) in secret.chars().enumerate() {
        if matched > 0 {
            let plain = rests.iter().map(|rest| (after_escapes(rest), rest.len()));
            let plain = Vec::from_iter(plain.filter(|(plain, length)| plain.len() < *length));
            rests.extend(plain.into_iter().map(|(plain, _)| plain));
        }
        let mut next: Vec<_> = rests.iter().flat_map(|rest| strip_char(rest, c)).collect();
        if next.is_empty() {
            return if matched < RECOGNIZED { None } else { rests.into_iter().find_map(ellipsis) };
        }
        next.sort_by_key(|rest| rest.len());
        next.dedup_by_key(|rest| rest.len());
        rests = next;
    }
    rests.first().copied()
}

/// The text from its `…` on, if only the start of an escape sequence precedes that.
fn ellipsis(text: &str) -> Option<&str> {
    let longest = if text.starts_with(ESCAPES) { r"\ud83d\ude00".len() } else { 1 };
    text.char_indices().take(longest).find(|(_, c)| *c == '…').map(|(at, _)| &text[at..])
}

/// What follows each spelling of a character at the start of a text.
fn strip_char(text: &str, c: char) -> Vec<&str> {
    let mut rests = Vec::from_iter(text.strip_prefix(c));
    match text.chars().next() {
        Some('+') if c == ' ' => rests.push(&text[1..]),
        Some('%') => rests.extend(strip_bytes(text, c, "%", 16)),
        Some('&') => rests.extend(strip_reference(&text[1..], c)),
        Some('\\') => {
            let letter = match c {
                '\n' => 'n',
                '\r' => 'r',
                '\t' => 't',
                '\u{8}' => 'b',
                '\u{c}' => 'f',
                other => other,
            };
            for escape in [r"\", r"\\", r"\\\"] {
                rests.extend(text.strip_prefix(escape).and_then(|rest| rest.strip_prefix(letter)));
                rests.extend(c.encode_utf16(&mut [0; 2]).iter().try_fold(text, |rest, unit| {
                    strip_hex(rest.strip_prefix(escape)?.strip_prefix('u')?, 4, (*unit).into())
                }));
                rests.extend(strip_bytes(text, c, &format!("{escape}x"), 16));
                rests.extend(strip_bytes(text, c, escape, 8));
                rests.extend(text.strip_prefix(escape).and_then(|rest| strip_code_point(rest, c)));
            }
        }
        _ => {}
    }
    rests
}

/// The bytes of a character in UTF-8, each after `prefix` in hexadecimal or in octal.
fn strip_bytes<'t>(text: &'t str, c: char, prefix: &str, radix: u32) -> Option<&'t str> {
    c.encode_utf8(&mut [0; 4]).bytes().try_fold(text, |rest, byte| {
        let digits = if radix == 8 { 3 } else { 2 };
        let (number, rest) = rest.strip_prefix(prefix)?.split_at_checked(digits)?;
        (u8::from_str_radix(number, radix) == Ok(byte)).then_some(rest)
    })
}

/// `text` follows the backslash of `\xe9`, `\U0001f600` or `\u{e9}`.
fn strip_code_point(text: &str, c: char) -> Option<&str> {
    match text.split_at_checked(1)? {
        ("x", rest) => strip_hex(rest, 2, c.into()),
        ("U", rest) => strip_hex(rest, 8, c.into()),
        _ => text.strip_prefix(&c.escape_unicode().to_string()[1..]),
    }
}

fn strip_hex(text: &str, digits: usize, number: u32) -> Option<&str> {
    let (start, rest) = text.split_at_checked(digits)?;
    (u32::from_str_radix(start, 16) == Ok(number)).then_some(rest)
}

/// `text` follows the `&` of an HTML character reference.
fn strip_reference(text: &str, c: char) -> Option<&str> {
    const NAMED: [(&str, char); 5] =
        [("amp", '&'), ("lt", '<'), ("gt", '>'), ("quot", '"'), ("apos", '\'')];
    let end = text.bytes().take("#x10ffff;".len()).position(|byte| byte == b';')?;
    let name = &text[..end];
    let number = name.strip_prefix('#').and_then(|digits| match digits.strip_prefix(['x', 'X']) {
        Some(hex) => u32::from_str_radix(hex, 16).ok(),
        None => digits.parse().ok(),
    });
    (number == Some(c.into()) || NAMED.contains(&(name, c))).then_some(&text[end + 1..])
}

#[cfg(test)]
mod tests {
    use super::hidden;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;
    use serde_json::json;

    #[test]
    fn a_secret_is_hidden_in_each_encoding() {
        for spelling in [
            r#"a b/"é&%25"#,
            "a%20b%2F%22%C3%A9%26%2525",
            "a+b/%22%c3%a9%26%2525",
            r#"a b\/\"\u00e9\u0026%25"#,
            r#"a b/\\\"\\u00E9&%25"#,
            r#"a b/\"%C3%A9&%25"#,
            r#"a b/"\xc3\xa9&%25"#,
            r#"a b/"\\xe9&%25"#,
            r#"a b/\"\303\251&%25"#,
            r#"a b/\u{22}\U000000e9&%25"#,
            "a b&#x2F;&quot;&#233;&amp;%25",
            "a b\x1b[1m/\"\x1b[0m\x1b(Bé&%25",
        ] {
            assert_eq!(
                hidden(&format!("a={spelling}&b"), &[r#"a b/"é&%25"#]),
                "a=***&b",
                "{spelling}"
            );
        }
    }

    #[test]
    fn no_part_stays_of_secrets_that_overlap_or_were_cut() {
        let secrets = ["", "0123", "0123456789/a", "9/abc"];
        assert_eq!(hidden("<0123456789/abc>", &secrets), "<***>");
        assert_eq!(hidden("012345678… 0123456789%2…", &secrets), "***… ***…");
        assert_eq!(hidden("012… 9/ab %é \\ &", &secrets), "012… 9/ab %é \\ &");
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn any_secret_is_hidden_in_nested_json(secret in r#"X[\x00-~é😀"\\%]{0,12}X"#) {
            let once = json!(secret).to_string();
            prop_assert_eq!(hidden(&once, &[&secret]), r#""***""#);
            prop_assert_eq!(hidden(&json!(once).to_string(), &[&secret]), r#""\"***\"""#);
        }
    }
}
