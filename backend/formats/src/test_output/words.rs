//! Parses the words and numbers that many runners print alike.

use chaos_node::Nanos;
use chaos_plan::facts::notes::TestOutcome::{self, Failed, Passed, Skipped};
use chaos_text::text::shortened;

pub(super) const LONGEST_MESSAGE: usize = 300;

/// A message in one short line.
pub(super) fn brief(message: &str) -> String {
    let words: Vec<_> = message.split_whitespace().take(LONGEST_MESSAGE).collect();
    shortened(&words.join(" "), LONGEST_MESSAGE).into_owned()
}

/// `words` are a runner's for passed, failed and skipped.
pub(super) fn outcome(word: &str, words: [&str; 3]) -> Option<TestOutcome> {
    words.into_iter().zip([Passed, Failed, Skipped]).find(|it| it.0 == word).map(|it| it.1)
}

/// The sum of the numbers before these labels, as in `2 passed, 1 failed`.
pub(super) fn count(summary: &str, labels: &[&str]) -> usize {
    let words = summary.split([' ', ',', ';']);
    let labelled = words.clone().zip(words.skip(1)).filter(|it| labels.contains(&it.1));
    labelled.filter_map(|it| it.0.parse().ok()).fold(0, usize::saturating_add)
}

/// The number at the start of a text.
pub(super) fn number(text: &str) -> Option<usize> {
    text.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()
}

pub(super) fn seconds(seconds: f64) -> Nanos {
    Nanos((seconds * 1e9) as u64)
}

/// The name in `name (1.5ms)`.
pub(super) fn before_time(text: &str) -> Option<&str> {
    let (name, time) = text.strip_suffix("ms)")?.rsplit_once(" (")?;
    number(time).map(|_| name)
}
