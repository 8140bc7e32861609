//! The fault `http`, on the segments of connections that may have been open for long.
//!
//! An error takes the connection over: the caller gets a whole response and a FIN, and the server an RST. So no sequence
//! number has to be translated. Only the first transmission of a request is hit, since the server may already have
//! what is retransmitted.

use super::segment::{ACK, FIN, RST, SYN, Segment};
use super::{Delivery, Link};
use chaos::faults::http::{Failure, Outcome};
use chaos_node::Nanos;
use std::collections::BTreeMap;
use std::net::SocketAddrV4;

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
        self.0.values_mut().for_each(|it| _ = it.awaited.take_if(|awaited| awaited.0 == fault));
    }

    /// A segment from a server, if a request of its connection was hit. Also returns the fault that it triggers.
    pub(super) fn response(
        &mut self,
        segment: &Segment<'_>,
        at: Nanos,
    ) -> Option<(Verdict, Option<usize>)> {
        let connection = self.0.get_mut(&[segment.packet.to, segment.packet.from])?;
        if connection.awaited.is_none() && connection.forged.is_none() && at >= connection.held[1] {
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
        let awaited = awaited.filter(|_| is_final_response(segment.data));
        match awaited {
            Some((fault, Outcome::Status(status), _)) => {
                let response = connection.forge(segment.sequence, status);
                let frame = segment.replacement(ACK | FIN, response.as_bytes());
                return Some((
                    Verdict::Replaced(vec![Delivery { to: caller, at, frame }, reset()]),
                    Some(fault),
                ));
            }
            Some((_, Outcome::Delay(delay), _)) => connection.held[1] = at + delay,
            None => {}
        }
        Some((Verdict::Passes(at.max(connection.held[1])), awaited.map(|it| it.0)))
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
        let new = Connection { link, unsent, awaited: None, held: [Nanos::ZERO; 2], forged: None };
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
            Some((fault, Failure { outcome, is_after: true })) => {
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

/// After a 1xx the request has not taken effect, or another protocol follows.
fn is_final_response(data: &[u8]) -> bool {
    data.starts_with(b"HTTP/1.") && matches!(data.get(9), Some(b'2'..=b'5'))
}
