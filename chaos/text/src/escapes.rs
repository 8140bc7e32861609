//! Removes the escape sequences of ECMA-48 from what a program printed for a terminal.
//!
//! A sequence that is cut short or malformed loses only its introducer, so it cannot swallow the text after it.

use std::borrow::Cow;
use std::ops::RangeInclusive;

const PARAMETERS: RangeInclusive<char> = '0'..='?';
const INTERMEDIATES: RangeInclusive<char> = ' '..='/';
/// ST in both forms, and BEL, which xterm accepts too.
const TERMINATORS: [&str; 3] = ["\x1b\\", "\u{9c}", "\x07"];

pub fn without_escapes(mut text: &str) -> Cow<'_, str> {
    let mut plain = Cow::Borrowed("");
    while let Some((at, introducer)) = text.match_indices(is_introducer).next() {
        plain += &text[..at];
        let rest = &text[at + introducer.len()..];
        text = after_sequence(introducer, rest).unwrap_or(rest);
    }
    plain + text
}

/// What follows the sequences at the start of a text.
pub(crate) fn after_escapes(mut text: &str) -> &str {
    while let Some(rest) = text.strip_prefix(is_introducer) {
        text = after_sequence(&text[..text.len() - rest.len()], rest).unwrap_or(rest);
    }
    text
}

/// ESC, the C1 controls, BEL, and the shifts SO and SI, of which `tput sgr0` prints one in tmux.
fn is_introducer(c: char) -> bool {
    matches!(c, '\x1b' | '\u{80}'..='\u{9f}' | '\x07' | '\x0e' | '\x0f')
}

fn after_sequence<'a>(introducer: &str, rest: &'a str) -> Option<&'a str> {
    match introducer {
        "\x1b" if rest.starts_with('[') => after_control_sequence(&rest[1..]),
        "\x1b" if rest.starts_with(['P', 'X', ']', '^', '_']) => after_control_string(&rest[1..]),
        "\x1b" => after_final(rest, '0'..='~'),
        "\u{9b}" => after_control_sequence(rest),
        "\u{90}" | "\u{98}" | "\u{9d}" | "\u{9e}" | "\u{9f}" => after_control_string(rest),
        _ => None,
    }
}

fn after_control_sequence(text: &str) -> Option<&str> {
    after_final(text.trim_start_matches(|c| PARAMETERS.contains(&c)), '@'..='~')
}

fn after_final(text: &str, finals: RangeInclusive<char>) -> Option<&str> {
    text.trim_start_matches(|c| INTERMEDIATES.contains(&c)).strip_prefix(|c| finals.contains(&c))
}

fn after_control_string(text: &str) -> Option<&str> {
    let end = text.trim_start_matches(|c: char| c == '\t' || !c.is_control());
    TERMINATORS.iter().find_map(|terminator| end.strip_prefix(terminator))
}

#[cfg(test)]
mod tests {
    use super::{is_introducer, without_escapes};
    use proptest::collection::vec;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    const SEQUENCE: &str = concat!(
        r"(\x1b\[|\x9b)[0-?]{0,6}[ -/]{0,2}[@-~]",
        r"|(\x1b[PX\]^_]|[\x90\x98\x9d-\x9f])[ -~é]{0,9}(\x1b\\|\x9c|\x07)",
        r"|\x1b[ -/]{1,2}[0-~]|\x1b[0-OQ-WYZ`-~]|[\x0e\x0f]",
    );

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn only_the_text_between_sequences_stays(parts in vec((SEQUENCE, "[ -~é\t\n]{0,5}"), 0..6)) {
            let printed: String = parts.iter().flat_map(|(sequence, text)| [sequence.as_str(), text.as_str()]).collect();
            let plain: String = parts.iter().map(|(_, text)| text.as_str()).collect();
            prop_assert_eq!(without_escapes(&printed), plain);
        }

        #[test]
        fn a_broken_sequence_ends_with_its_line(line in r"[\x1b\x9b\x9d\[\]P(;1é ]{0,9}") {
            let printed = format!("{line}\nleader\x07");
            let plain = without_escapes(&printed);
            prop_assert!(plain.ends_with("\nleader") && !plain.contains(is_introducer));
        }
    }
}
