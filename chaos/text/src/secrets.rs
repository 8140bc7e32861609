//! Replaces known secrets and their parts by `***`, however they are escaped.
//!
//! Programs shorten, wrap and split values, so the search is for *fragments*: any eight consecutive characters of a secret, or
//! all of a shorter one. Each character may have any spelling that `spellings` reads. A terminal's escape sequences may stand
//! between them, because reports remove those. So may white space, as in wrapped text or a dump of `od -c`.
//!
//! At each position of a text the search reads at most one fragment, so its time is linear in the text.

use crate::escapes::after_escapes;
use crate::spellings::{self, ESCAPES};
use std::ops::Range;

pub const HIDDEN: &str = "***";
/// The length of a fragment. Fewer characters of a secret also occur by chance.
const FRAGMENT: usize = 8;
/// Words of both made-up passwords and logs. A `***` in place of one would reveal it, and could change a finding's id.
const COMMON_WORDS: [&str; 14] = [
    "application",
    "authentication",
    "authorization",
    "credential",
    "database",
    "development",
    "integration",
    "localhost",
    "password",
    "postgres",
    "postgresql",
    "production",
    "rabbitmq",
    "username",
];
/// The number of bytes by which `Secrets::starts` rejects a position.
const START: usize = 4;
/// The most white space between two characters of a fragment: a line break and its indentation.
const LONGEST_GAP: usize = 32;

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Fragment {
    /// Those of a short secret are followed by None.
    chars: [Option<char>; FRAGMENT],
    /// How many overlapping fragments must match before it is hidden: 1, or all of its secret's if it is common text.
    quorum: usize,
}

/// Secrets, indexed for the search in many texts.
#[derive(Debug, Default)]
pub struct Secrets {
    /// Sorted, so that those with a common prefix are a range.
    fragments: Vec<Fragment>,
    /// A bit for the `slot` of each fragment.
    starts: Vec<u64>,
    /// Whether a secret is too short to have a slot.
    has_short: bool,
}

/// A prefix of some fragments that a text has.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Prefix {
    /// Its end in the text.
    end: usize,
    /// The first of those fragments, and the one after the last.
    fragments: (usize, usize),
}

/// The text without these secrets. For many texts, [`Secrets`] is faster.
pub fn hidden(text: &str, secrets: &[impl AsRef<str>]) -> String {
    Secrets::new(secrets).hidden(text)
}

impl Secrets {
    pub fn new(secrets: &[impl AsRef<str>]) -> Secrets {
        let mut all = Secrets::default();
        for secret in secrets.iter().map(AsRef::as_ref).filter(|secret| !secret.is_empty()) {
            all.add(secret);
        }
        all.fragments.sort_unstable();
        all.fragments.dedup_by_key(|fragment| fragment.chars);
        all
    }

    fn add(&mut self, secret: &str) {
        self.starts.resize((1 << u16::BITS) / 64, 0);
        let common = common_parts(secret);
        let offsets = Vec::from_iter(secret.char_indices().map(|(at, _)| at).chain([secret.len()]));
        let windows = offsets.windows(offsets.len().min(FRAGMENT + 1));
        let count = windows.len();
        for window in windows {
            let (start, end) = (window[0], window[window.len() - 1]);
            let text = &secret[start..end];
            let is_common =
                is_filler(text) || common.iter().any(|part| part.start <= start && end <= part.end);
            let mut chars = text.chars();
            let chars = std::array::from_fn(|_| chars.next());
            self.fragments.push(Fragment { chars, quorum: if is_common { count } else { 1 } });
            match text.as_bytes().first_chunk() {
                Some(start) => self.starts[slot(*start) / 64] |= 1 << (slot(*start) % 64),
                None => self.has_short = true,
            }
        }
    }

    pub fn is_empty(&self) -> bool {
        self.fragments.is_empty()
    }

    /// The text without the secrets. Those that overlap are hidden together.
    pub fn hidden(&self, text: &str) -> String {
        replaced(text, self.places(text))
    }

    /// Where a text has secrets or their parts, in order.
    pub fn places(&self, text: &str) -> Vec<Range<usize>> {
        if self.is_empty() {
            return Vec::new();
        }
        // The overlapping matches so far: their place, their number, and their lowest quorum.
        let (mut place, mut matches, mut quorum) = (0..0, 0, usize::MAX);
        let mut found = Vec::new();
        for start in 0..text.len() {
            if !self.may_start(&text.as_bytes()[start..]) || !text.is_char_boundary(start) {
                continue;
            }
            let Some((end, own_quorum)) = self.match_at(text, start) else { continue };
            if start >= place.end {
                found.extend((matches >= quorum).then_some(place));
                (place, matches, quorum) = (start..end, 0, usize::MAX);
            }
            (place.end, matches, quorum) =
                (place.end.max(end), matches + 1, quorum.min(own_quorum));
        }
        found.extend((matches >= quorum).then_some(place));
        found
    }

    /// Rejects most positions of a text without decoding it.
    fn may_start(&self, bytes: &[u8]) -> bool {
        // The C1 controls begin with 0xc2.
        let may_escape =
            |byte: &u8| ESCAPES.contains(byte) || matches!(byte, 7 | 14 | 15 | 27 | 0xc2);
        let has_start = |start: &[u8; START]| {
            self.starts[slot(*start) / 64] & (1 << (slot(*start) % 64)) != 0
                || start.iter().any(may_escape)
        };
        self.has_short
            || bytes.first_chunk().is_some_and(|start| {
                has_start(start)
                    || start.iter().any(u8::is_ascii_whitespace)
                        && start_without_gaps(bytes).is_some_and(|start| has_start(&start))
            })
    }

    /// The farthest end and the lowest quorum of the fragments that begin at this offset.
    fn match_at(&self, text: &str, start: usize) -> Option<(usize, usize)> {
        let mut prefixes = vec![Prefix { end: start, fragments: (0, self.fragments.len()) }];
        let (mut longer, mut readings, mut best) = (Vec::new(), Vec::new(), None);
        for depth in 0..FRAGMENT {
            for Prefix { end, fragments: (first, last) } in prefixes.drain(..) {
                let rest = &text[end..];
                spellings::read(rest, &mut readings);
                if depth > 0 && after_escapes(rest).len() < rest.len() {
                    spellings::read(after_escapes(rest), &mut readings);
                }
                if depth > 0 && gap(rest.as_bytes()) > 0 {
                    spellings::read(&rest[gap(rest.as_bytes())..], &mut readings);
                }
                let candidates = &self.fragments[first..last];
                for (next, rest) in readings.drain(..) {
                    let from = candidates.partition_point(|own| own.chars[depth] < Some(next));
                    let to = candidates.partition_point(|own| own.chars[depth] <= Some(next));
                    let Some(shortest) = candidates[from..to].first() else { continue };
                    let end = text.len() - rest.len();
                    if shortest.chars.get(depth + 1).is_none_or(Option::is_none) {
                        let (farthest, quorum) = best.unwrap_or((end, usize::MAX));
                        best = Some((farthest.max(end), quorum.min(shortest.quorum)));
                    }
                    longer.push(Prefix { end, fragments: (first + from, first + to) });
                }
            }
            if longer.is_empty() {
                break;
            }
            // Backslashes have so many readings that duplicates would multiply.
            longer.sort_unstable();
            longer.dedup();
            std::mem::swap(&mut prefixes, &mut longer);
        }
        best
    }
}

/// The length of the white space with which these bytes begin, up to [`LONGEST_GAP`].
fn gap(bytes: &[u8]) -> usize {
    bytes.iter().take(LONGEST_GAP).take_while(|byte| byte.is_ascii_whitespace()).count()
}

/// The first bytes of a text that begins with a visible one, without the white space between them.
fn start_without_gaps(mut bytes: &[u8]) -> Option<[u8; START]> {
    let mut start = [0; START];
    for byte in &mut start {
        *byte = *bytes.split_off_first().filter(|first| !first.is_ascii_whitespace())?;
        bytes = &bytes[gap(bytes)..];
    }
    Some(start)
}

/// A multiplicative hash of 16 bits.
fn slot(start: [u8; START]) -> usize {
    (u32::from_le_bytes(start).wrapping_mul(0x9e37_79b1) >> u16::BITS) as usize
}

/// Whether a fragment has at most two different characters, as indentation and padding do.
fn is_filler(fragment: &str) -> bool {
    let first = fragment.chars().next();
    let mut others = fragment.chars().filter(|other| Some(*other) != first);
    others.next().is_none_or(|second| others.all(|other| other == second))
}

/// The parts of a secret that logs have for other reasons: common words, and the scheme and the host of a URL.
fn common_parts(secret: &str) -> Vec<Range<usize>> {
    let (lowercase, mut parts) = (secret.to_ascii_lowercase(), Vec::new());
    for word in COMMON_WORDS {
        // A log may have the same neighbours.
        let around = |(at, _): (usize, &str)| at.saturating_sub(1)..at + word.len() + 1;
        parts.extend(lowercase.match_indices(word).map(around));
    }
    if let Some((scheme, rest)) = secret.split_once("://")
        && scheme.bytes().all(|byte| byte.is_ascii_alphabetic() || b"+:".contains(&byte))
    {
        let start = secret.len() - rest.len();
        let host = rest.rfind('@').map_or(0, |at| start + at);
        let end = secret[host.max(start)..].find(['/', '?']);
        let end = end.map_or(secret.len(), |at| host.max(start) + at + 1);
        parts.extend([0..start, host..end]);
    }
    parts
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
    fn a_secret_is_hidden_if_white_space_splits_it() {
        let secret = ["made-up-0123456789"];
        assert_eq!(hidden("is made-up\n  -012345\n  6789.", &secret), "is ***\n\n.");
        assert_eq!(hidden("0000   m   a   d   e   -   u   p   -   0\n", &secret), "0000   ***\n");
        assert_eq!(hidden("made - up 0123 456", &secret), "made - up 0123 456");
    }

    #[test]
    fn no_part_stays_of_secrets_that_overlap_or_were_cut() {
        let secrets = ["", "0123", "0123456789/a", "9/abc"];
        assert_eq!(hidden("<0123456789/abc>", &secrets), "<***>");
        assert_eq!(hidden("012345678… 0123456789%2…", &secrets), "***… ***%2…");
        assert_eq!(hidden("012… 9/ab %é \\ &", &secrets), "012… 9/ab %é \\ &");
    }

    #[test]
    fn eight_characters_of_a_secret_are_hidden_and_seven_stay() {
        for (text, shown) in [
            ("'made-up-0123...bcdefghijklmn' == 'x'", "'***...***' == 'x'"),
            ("made-up-01234\n  56789abcdefghijklmn", "***\n"),
            ("?a=up%2D0123%34&b=up-0123", "?a=***&b=up-0123"),
        ] {
            assert_eq!(hidden(text, &["made-up-0123456789abcdefghijklmn"]), shown);
        }
    }

    #[test]
    fn common_text_is_hidden_only_with_more_of_its_secret() {
        let url = "postgres://app:opensesame@db.internal:5432/shop";
        let secrets = [url, "http://localhost:8080", "my-test-password", "key\n         42"];
        for (text, shown) in [
            ("postgres://db.internal:5432/ wants a password", None),
            ("GET http://localhost:3000\n         at", None),
            ("http://localhost:8080 my-test-password", Some("*** ***")),
            ("postgres://app:op... st-password", Some("***... ***")),
            (url, Some("***")),
        ] {
            assert_eq!(hidden(text, &secrets), shown.unwrap_or(text));
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn any_part_of_a_secret_is_hidden(
            secret in "[0-9A-Za-z/=é]{8,40}",
            (start, length) in (0..40_usize, 8..40_usize),
        ) {
            let start = start.min(secret.chars().count() - 8);
            let part: String = secret.chars().skip(start).take(length).collect();
            prop_assert_eq!(hidden(&format!("<{part}>"), &[&secret]), "<***>");
        }

        #[test]
        fn any_secret_is_hidden_in_nested_json(secret in r#"X[\x00-~é😀"\\%]{0,12}X"#) {
            let once = json!(secret).to_string();
            prop_assert_eq!(hidden(&once, &[&secret]), r#""***""#);
            prop_assert_eq!(hidden(&json!(once).to_string(), &[&secret]), r#""\"***\"""#);
        }
    }
}
