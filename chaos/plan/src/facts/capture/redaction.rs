//! Overwrites secrets in a payload with `*`. Its length stays, so that Wireshark can follow the stream.
//!
//! TCP segments have no relation to a program's writes, so the search is in the reassembled [streams]. A secret stays if it
//! is compressed.

use super::{Packet, streams};
use chaos_text::secret_names::{self, is_in_name, is_protocol_state, is_secret};
use chaos_text::secrets::Secrets;
use std::iter::repeat_n;
use std::ops::Range;

/// The longest part of a stream in which a name and its value are searched.
const LONGEST_LINE: usize = 4096;

/// A peer of a one-way connection never responds, so only the start of a turn counts as one login.
const LONGEST_LOGIN: usize = 512;

pub(in crate::facts) fn hide_known(bytes: &mut [u8], secrets: &[String]) {
    if !secrets.is_empty() {
        overwrite(bytes, Secrets::new(secrets).places(&as_text(bytes)));
    }
}

pub(super) fn hide_known_in_streams(packets: &mut [Packet], secrets: &[String]) {
    let secrets = Secrets::new(secrets);
    if !secrets.is_empty() {
        streams::edit(packets, |stream| overwrite(stream, secrets.places(&as_text(stream))));
    }
}

/// Hides fields and headers with the names of secrets, and all that follows the start of a login.
pub(super) fn hide_likely(packets: &mut [Packet]) {
    // Only the bounds of a packet or a turn show where a login or a binary field ends. Masking could conceal the syntax of either,
    // so they are found first.
    let logins = logins(packets);
    let fields = Vec::from_iter(packets.iter().map(|packet| named(&as_text(packet.payload()))));
    streams::edit(packets, |stream| {
        let lines = stream.split_mut(u8::is_ascii_control);
        for line in lines.flat_map(|line| line.chunks_mut(LONGEST_LINE)) {
            overwrite(line, named(&as_text(line)));
        }
    });
    for ((packet, login), mut places) in packets.iter_mut().zip(logins).zip(fields) {
        places.extend(login.map(|start| start..usize::MAX));
        overwrite(packet.payload_mut(), places);
    }
}

/// Where each packet begins to have credentials. A login may span packets, and ends when the peer responds.
fn logins(packets: &[Packet]) -> Vec<Option<usize>> {
    let mut starts = Vec::from_iter(packets.iter().map(|packet| login(packet.payload())));
    for mut turn in streams::turns(packets) {
        turn.retain(|(_, offset)| *offset < LONGEST_LOGIN);
        let mut bytes = Vec::new();
        for &(index, offset) in &turn {
            let payload = packets[index].payload();
            bytes.resize(bytes.len().max(offset + payload.len()), b' ');
            bytes[offset..][..payload.len()].copy_from_slice(payload);
        }
        let Some(start) = login(&bytes) else { continue };
        for (index, offset) in turn {
            let own = start.saturating_sub(offset);
            starts[index] = Some(starts[index].map_or(own, |other| other.min(own)));
        }
    }
    starts
}

/// Each word of a text, between the text before it and the text after it.
fn words(text: &str) -> impl Iterator<Item = (&str, &str, &str)> {
    let mut start = 0;
    text.split_inclusive(|c| !is_in_name(c)).filter_map(move |piece| {
        let word = piece.trim_end_matches(|c| !is_in_name(c));
        let (before, rest) = (&text[..start], &text[start + word.len()..]);
        start += piece.len();
        (!word.is_empty()).then_some((before, word, rest))
    })
}

/// The length of the value in a header or an XML element whose name is this word, if that is the name of a secret.
fn value_length(before: &str, word: &str, rest: &str) -> Option<usize> {
    let end = if (rest.starts_with(':') && is_secret(word)) || word == "Bearer" {
        rest.find(['\r', '\n'])
    } else if rest.starts_with('>') && is_secret(word) && !before.ends_with("</") {
        rest.find("</")
    } else {
        return None;
    };
    Some(end.unwrap_or(rest.len()))
}

fn is_state(word: &str, value: &str) -> bool {
    is_secret(word) && is_protocol_state(word, value.trim_start_matches('>'))
}

/// The values of fields and headers with the names of secrets.
fn named(text: &str) -> Vec<Range<usize>> {
    let mut found = secret_names::places(text);
    for (before, word, rest) in words(text) {
        if let Some(length) = value_length(before, word, rest)
            && !is_state(word, &rest[..length])
        {
            let end = before.len() + word.len();
            found.push(end + 1..end + length);
        }
    }
    found
}

/// Where the credentials of a login begin.
fn login(payload: &[u8]) -> Option<usize> {
    // PostgreSQL's PasswordMessage and SASL responses
    if let [b'p', 0, 0, _, _, ..] = payload {
        return Some(5);
    }
    let text = as_text(payload);
    let (before, word, _) = words(&text).find(|(before, word, rest)| {
        starts_login(before, word, rest)
            && value_length(before, word, rest).is_none()
            && !is_state(word, rest)
    })?;
    Some(before.len() + word.len() + 1)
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
