//! Overwrites secrets in a payload with `*`. Its length stays, so that Wireshark can follow the stream.
//!
//! Each packet is searched by itself. A secret stays if it is compressed, or if a program writes it in two parts.

use chaos_text::secret_names::{self, is_in_name, is_protocol_state, is_secret};
use chaos_text::secrets;
use std::iter::repeat_n;
use std::ops::Range;

pub(in crate::facts) fn hide_known(payload: &mut [u8], secrets: &[String]) {
    if !secrets.is_empty() {
        // The capture may end inside a secret.
        overwrite(payload, secrets::places(&(as_text(payload) + "…"), secrets));
    }
}

/// Hides fields and headers with the names of secrets, and all that follows the start of a login.
pub(super) fn hide_likely(payload: &mut [u8]) {
    // PostgreSQL's PasswordMessage and SASL responses
    if let [b'p', 0, 0, _, _, rest @ ..] = payload {
        return rest.fill(b'*');
    }
    let text = as_text(payload);
    let (mut found, mut start) = (secret_names::places(&text), 0);
    for piece in text.split_inclusive(|c| !is_in_name(c)) {
        let word = piece.trim_end_matches(|c| !is_in_name(c));
        let (before, end) = (&text[..start], start + word.len());
        let rest = &text[end..];
        let length = if (is_secret(word) && rest.starts_with(':')) || word == "Bearer" {
            rest.find(['\r', '\n']).unwrap_or(rest.len())
        } else if is_secret(word) && rest.starts_with('>') && !before.ends_with("</") {
            rest.find("</").unwrap_or(rest.len())
        } else if starts_login(before, word, rest) {
            rest.len()
        } else {
            0
        };
        let value = rest[..length].trim_start_matches('>');
        if length > 0 && !(is_secret(word) && is_protocol_state(word, value)) {
            found.push(end + 1..end + length);
        }
        start += piece.len();
    }
    overwrite(payload, found);
}

/// Whether a secret follows in a syntax whose end is unknown: a command of Redis, SASL, SQL, or a binary field.
fn starts_login(before: &str, word: &str, rest: &str) -> bool {
    let is_command = before.is_empty() || before.ends_with('\n');
    let is_quoted = rest.starts_with(" '") || rest.starts_with(" = '");
    let is_binary = rest.starts_with(|c: char| c.is_control() && !c.is_ascii_whitespace());
    ["AUTH", "PLAIN", "AMQPLAIN", "IDENTIFIED"].contains(&word)
        || (is_secret(word) && !rest.starts_with('=') && (is_command || is_quoted || is_binary))
}

/// A text with the same offsets.
fn as_text(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(bytes.len());
    for chunk in bytes.utf8_chunks() {
        text.push_str(chunk.valid());
        text.extend(repeat_n('\0', chunk.invalid().len()));
    }
    text
}

fn overwrite(payload: &mut [u8], places: Vec<Range<usize>>) {
    for Range { start, end } in places {
        let end = end.min(payload.len());
        payload[start.min(end)..end].fill(b'*');
    }
}
