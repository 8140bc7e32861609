//! Quoting for the commands that chaos prints or starts.

/// Quotes one word for a POSIX shell, if it needs quotes.
pub fn quoted(word: &str) -> String {
    shell_escape::unix::escape(word.into()).into_owned()
}
