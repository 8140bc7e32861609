//! The fault `http`, on the segments of connections that may have been open for long.
//!
//! An error takes the connection over: the caller gets a whole response and a FIN, and the server an RST. So no sequence
//! number has to be translated. Only the first transmission of a request is hit, since the server may already have
//! what is retransmitted. A truncation does the same, with the first part of the real response.

use super::segment::{ACK, FIN, RST, SYN, Segment};
use super::{Delivery, Link};
use chaos_node::Nanos;
use chaos_plan::faults::http::{Failure, Outcome};
use std::collections::BTreeMap;
use std::net::SocketAddrV4;
use std::num::NonZeroUsize;

/// By the addresses of the caller and of the server.
#[derive(Debug, Default)]
pub(super) struct Connections(BTreeMap<[SocketAddrV4; 2], Connection>);

#[derive(Debug)]
struct Connection {
    /// From the caller to the server.
    link: Link,
    /// From this sequence number on, the caller's data has never been sent.
    unsent: u32,
    /// The fault that waits for the response, and the sequence number at which that begins.
    awaited: Option<(usize, Outcome, u32)>,
    /// Until when the caller's and the server's segments are held back.
    held: [Nanos; 2],
    /// The sequence number after the forged response.
    forged: Option<u32>,
    truncation: Option<Truncation>,
}

/// A response that is under way, and will end early.
#[derive(Debug)]
struct Truncation {
    fault: usize,
    /// The sequence number of the first byte that has not passed.
    next: u32,
    /// How many more may pass.
    left: usize,
}

/// What becomes of a segment.
pub(super) enum Verdict {
    Passes(Nanos),
    Replaced(Vec<Delivery>),
}

impl Connections {
    /// The segments of links without the fault are not seen, so what is known of them would get stale.
    pub(super) fn lift(&mut self, fault: usize, is_watched: impl Fn(Link) -> bool) {
        self.0.retain(|_, connection| is_watched(connection.link));
        for connection in self.0.values_mut() {
            connection.awaited.take_if(|it| it.0 == fault);
            connection.truncation.take_if(|it| it.fault == fault);
        }
    }

    /// A segment from a server, if a request of its connection was hit. Also returns the fault that it triggers.
    pub(super) fn response(
        &mut self,
        segment: &Segment<'_>,
        at: Nanos,
    ) -> Option<(Verdict, Option<usize>)> {
        let connection = self.0.get_mut(&[segment.packet.to, segment.packet.from])?;
        let is_awaited = connection.awaited.is_some() || connection.truncation.is_some();
        if !is_awaited && connection.forged.is_none() && at >= connection.held[1] {
            return None;
        }
        let (caller, server) = connection.link;
        let reset =
            || Delivery { to: server, at, frame: segment.reply(segment.acknowledged, RST, &[]) };
        if connection.forged.is_some() {
            let rsts = (segment.flags & RST == 0).then(reset);
            return Some((Verdict::Replaced(rsts.into_iter().collect()), None));
        }
        let awaited =
            connection.awaited.take_if(|it| segment.has_data() && it.2 == segment.sequence);
        if let Some((fault, outcome, start)) = awaited
            && is_interim_response(segment.data)
        {
            connection.awaited =
                Some((fault, outcome, start.wrapping_add(segment.data.len() as u32)));
        }
        let awaited = awaited.filter(|_| is_final_response(segment.data));
        let mut triggered = None;
        match awaited {
            Some((fault, Outcome::Status(status), _)) => {
                let response = connection.forge(segment.sequence, status);
                let frame = segment.replacement(ACK | FIN, response.as_bytes());
                return Some((
                    Verdict::Replaced(vec![Delivery { to: caller, at, frame }, reset()]),
                    Some(fault),
                ));
            }
            Some((fault, Outcome::Delay(delay), _)) => {
                (connection.held[1], triggered) = (at + delay, Some(fault));
            }
            Some((fault, Outcome::Truncated, next)) => {
                connection.truncation =
                    middle_of_body(segment.data).map(|left| Truncation { fault, next, left });
            }
            None => {}
        }
        if let Some((fault, frame)) = connection.truncate(segment) {
            let last = Delivery { to: caller, at, frame };
            return Some((Verdict::Replaced(vec![last, reset()]), Some(fault)));
        }
        Some((Verdict::Passes(at.max(connection.held[1])), triggered))
    }

    /// A segment that may be from a caller. `sample` decides about a new request. Also returns the fault that it triggers.
    pub(super) fn request(
        &mut self,
        link @ (caller, server): Link,
        segment: &Segment<'_>,
        at: Nanos,
        sample: impl FnOnce() -> Option<(usize, Failure)>,
    ) -> (Verdict, Option<usize>) {
        let (key, unsent) = ([segment.packet.from, segment.packet.to], segment.end());
        let new = Connection {
            link,
            unsent,
            awaited: None,
            held: [Nanos::ZERO; 2],
            forged: None,
            truncation: None,
        };
        let connection = self.0.entry(key).or_insert(new);
        let reply = |sequence, flags, data: &[u8]| Delivery {
            to: caller,
            at,
            frame: segment.reply(sequence, flags, data),
        };
        if let Some(sequence) = connection.forged {
            let acks = (segment.end() != segment.sequence).then(|| reply(sequence, ACK, &[]));
            return (Verdict::Replaced(acks.into_iter().collect()), None);
        }
        let is_unsent = |number: u32| number.wrapping_sub(connection.unsent).cast_signed() >= 0;
        let is_new = is_unsent(segment.sequence) && is_request(segment.data);
        connection.unsent = if is_unsent(unsent) { unsent } else { connection.unsent };
        let mut triggered = None;
        match is_new.then(sample).flatten() {
            // The response has a length, but no body.
            Some((_, Failure { outcome: Outcome::Truncated, .. }))
                if segment.data.starts_with(b"HEAD ") || segment.data.starts_with(b"CONNECT ") => {}
            Some((
                fault,
                Failure { outcome, is_after: true }
                | Failure { outcome: outcome @ Outcome::Truncated, .. },
            )) => {
                connection.awaited = Some((fault, outcome, segment.acknowledged));
            }
            Some((fault, Failure { outcome: Outcome::Status(status), .. })) => {
                let response = connection.forge(segment.acknowledged, status);
                let reset = Delivery { to: server, at, frame: segment.replacement(RST, &[]) };
                let response = reply(segment.acknowledged, ACK | FIN, response.as_bytes());
                return (Verdict::Replaced(vec![response, reset]), Some(fault));
            }
            Some((fault, Failure { outcome: Outcome::Delay(delay), .. })) => {
                (connection.held[0], triggered) = (at + delay, Some(fault));
            }
            None => {}
        }
        (Verdict::Passes(at.max(connection.held[0])), triggered)
    }

    /// A SYN reuses the ports of an earlier connection.
    pub(super) fn forget_if_new(&mut self, segment: &Segment<'_>) {
        if segment.flags & (SYN | ACK) == SYN {
            self.0.remove(&[segment.packet.from, segment.packet.to]);
        }
    }
}

impl Connection {
    /// The fault and the last frame of the response, if that ends in this segment.
    fn truncate(&mut self, segment: &Segment<'_>) -> Option<(usize, Vec<u8>)> {
        let Truncation { fault, next, left } = self.truncation.take_if(|_| segment.has_data())?;
        // After a lost segment the response is spared: a server that is reset would never fill the gap.
        let repeated = usize::try_from(next.wrapping_sub(segment.sequence).cast_signed()).ok()?;
        let new = segment.data.len().saturating_sub(repeated);
        if new <= left {
            self.truncation =
                Some(Truncation { fault, next: next.wrapping_add(new as u32), left: left - new });
            return None;
        }
        self.forged = Some(next.wrapping_add(left as u32 + 1));
        Some((fault, segment.closing(repeated + left)))
    }

    fn forge(&mut self, sequence: u32, status: u16) -> String {
        let reason = match status {
            429 => "Too Many Requests\r\nRetry-After: 1",
            500 => "Internal Server Error",
            503 => "Service Unavailable",
            _ => "Error",
        };
        let response =
            format!("HTTP/1.1 {status} {reason}\r\nContent-Length: 0\r\nConnection: close\r\n\r\n");
        self.forged = Some(sequence.wrapping_add(response.len() as u32 + 1));
        response
    }
}

/// Whether the data begins with a whole request line of HTTP/1.
fn is_request(data: &[u8]) -> bool {
    let Some(end) = data.iter().position(|byte| *byte == b'\r') else { return false };
    match data[..end].split(|byte| *byte == b' ').collect::<Vec<_>>()[..] {
        [method, _, b"HTTP/1.1" | b"HTTP/1.0"] => {
            !method.is_empty() && method.iter().all(u8::is_ascii_uppercase)
        }
        _ => false,
    }
}

/// An offset within the body of the response that begins with this data. None unless the data has the whole head, and
/// that announces a body whose end the caller can recognize.
fn middle_of_body(data: &[u8]) -> Option<usize> {
    let start = data.windows(4).position(|it| it == b"\r\n\r\n")? + 4;
    let head = String::from_utf8_lossy(&data[..start]).to_ascii_lowercase();
    let header = |name: &str| head.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
    let length = match header("transfer-encoding:") {
        _ if matches!(head.get(9..12), Some("204" | "304")) => return None,
        Some(codings) => codings.ends_with("chunked").then_some(data.len() - start)?,
        None => header("content-length:")?.parse::<NonZeroUsize>().ok()?.get(),
    };
    Some(start + length / 2)
}

/// Whether the data is a 1xx that the final response follows. After 101 another protocol does.
fn is_interim_response(data: &[u8]) -> bool {
    let heads = data.windows(7).filter(|it| it == b"HTTP/1.").count();
    heads == 1
        && data.starts_with(b"HTTP/1.")
        && matches!(data.get(9..12), Some(b"100" | b"102" | b"103"))
}

/// After a 1xx the request has not taken effect, or another protocol follows.
fn is_final_response(data: &[u8]) -> bool {
    data.starts_with(b"HTTP/1.") && matches!(data.get(9), Some(b'2'..=b'5'))
}
