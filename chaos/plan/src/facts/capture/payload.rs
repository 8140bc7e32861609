//! Finds the payload of a packet, and describes it in one line.

use crate::quantities::count;
use chaos_node::Target;
use chaos_text::text::shortened;

const ICMP: u8 = 1;
const TCP: u8 = 6;
const UDP: u8 = 17;

const FIN: u8 = 1;
const SYN: u8 = 2;
const RST: u8 = 4;
const ACK: u8 = 16;

/// How the segments that open and close a TCP connection are described.
pub(super) const HANDSHAKE: [&str; 3] = [OPENING, ACCEPTING, CLOSING];
const OPENING: &str = "SYN";
const ACCEPTING: &str = "SYN-ACK";
pub(super) const CLOSING: &str = "FIN";
/// How the description of a structure of integers begins.
pub(super) const NUMBERS: &str = "int32 ";
/// The characters of a description.
const LONGEST: usize = 200;

/// What the headers of an IPv4 packet say.
#[derive(Default)]
pub(super) struct Transport {
    /// 0 for a later fragment, and for a damaged packet.
    protocol: u8,
    flags: u8,
    /// The ports and the sequence number of a TCP segment.
    pub(super) position: Option<[u8; 8]>,
    /// Where the payload begins. It is never beyond the captured bytes.
    pub(super) start: usize,
}

impl Transport {
    pub(super) fn of(packet: &[u8]) -> Transport {
        Transport::parse(packet).filter(|it| it.start <= packet.len()).unwrap_or_default()
    }

    fn parse(packet: &[u8]) -> Option<Transport> {
        let ip: &[u8; 20] = packet.first_chunk()?;
        let start = usize::from(ip[0] & 15) * 4;
        let protocol = if ip[6] & 0x1f == 0 && ip[7] == 0 { ip[9] } else { 0 };
        if protocol != TCP {
            let start = start + if protocol == UDP { 8 } else { 0 };
            return Some(Transport { protocol, start, ..Transport::default() });
        }
        let tcp: &[u8; 20] = packet.get(start..)?.first_chunk()?;
        let start = start + usize::from(tcp[12] >> 4) * 4;
        Some(Transport { protocol, flags: tcp[13], position: tcp.first_chunk().copied(), start })
    }

    /// `size` is that of the whole payload. None for a mere acknowledgement.
    pub(super) fn describe(&self, packet: &[u8], size: usize) -> Option<String> {
        let has = |flag| self.flags & flag != 0;
        Some(match self.protocol {
            ICMP => "ICMP".to_owned(),
            TCP if has(RST) => "RST".to_owned(),
            TCP if has(SYN) && has(ACK) => ACCEPTING.to_owned(),
            TCP if has(SYN) => OPENING.to_owned(),
            TCP if size == 0 => has(FIN).then_some(CLOSING)?.to_owned(),
            _ => readable(&packet[self.start..], size),
        })
    }
}

/// A structure of mostly small 32-bit integers, as C programs send it. A field of three or four letters stays text.
fn numbers(payload: &[u8]) -> Option<String> {
    let (fields @ [_, _, _, ..], []) = payload.as_chunks::<4>() else { return None };
    let is_small = |field: &[u8; 4]| i16::try_from(i32::from_le_bytes(*field)).is_ok();
    let field = |field: &[u8; 4]| {
        let text = field.strip_suffix(&[0]).unwrap_or(field);
        match text.iter().all(u8::is_ascii_graphic) {
            true => String::from_utf8_lossy(text).into_owned(),
            false => i32::from_le_bytes(*field).to_string(),
        }
    };
    (4 * fields.iter().filter(|field| is_small(field)).count() >= 3 * fields.len())
        .then(|| format!("{NUMBERS}{}", Vec::from_iter(fields.iter().map(field)).join(" ")))
}

/// The messages of a Rust node in a segment, if it consists of whole frames. Each has its length in front.
pub(super) fn frames(mut payload: &[u8], target: &dyn Target) -> Option<Vec<String>> {
    let mut all = Vec::new();
    while let Some((length, rest)) = payload.split_first_chunk() {
        let frame;
        (frame, payload) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
        all.push(shortened(&target.describe(frame)?, LONGEST).into_owned());
    }
    (payload.is_empty() && !all.is_empty()).then_some(all)
}

/// Text as it is, HTTP without its headers, and of other binary data the strings in it.
fn readable(payload: &[u8], size: usize) -> String {
    /// Shorter strings occur in any binary data.
    const SHORTEST: usize = 6;
    if let Some(numbers) = numbers(payload) {
        return shortened(&numbers, LONGEST).into_owned();
    }
    let text = String::from_utf8_lossy(payload);
    let is_binary =
        |c: char| c == char::REPLACEMENT_CHARACTER || (c.is_control() && !c.is_ascii_whitespace());
    let first = text.lines().next().unwrap_or_default();
    let (head, body) = match first.starts_with("HTTP/1.") || first.contains(" HTTP/1.") {
        true if !first.contains(is_binary) => {
            (first, text.split_once("\r\n\r\n").map_or("", |it| it.1))
        }
        _ => ("", &*text),
    };
    let mut words = Vec::from_iter(head.split_whitespace());
    let is_text = !body.contains(is_binary);
    for string in body.split(is_binary).filter(|it| is_text || it.len() >= SHORTEST) {
        words.extend(string.split_whitespace());
    }
    let (words, bytes) = (words.join(" "), count(size as u64, "byte"));
    let shown = shortened(&words, LONGEST);
    match words.is_empty() {
        true => bytes,
        false if is_text && size == payload.len() => shown.into_owned(),
        false => format!("{shown} ({bytes})"),
    }
}
