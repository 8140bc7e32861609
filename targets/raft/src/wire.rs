//! Encodes and decodes messages and commands. The frequent ones bypass serde, with the same bytes as
//! [`chaos_node::encode`]: AppendEntries, its positive reply, log records, and requests with texts.

use crate::message::{Body, Message, Outcome, Round};
use crate::types::{Bytes, Entry, Index, Position, Term};
use chaos_node::{DecodeError, Op, Request, Value};

/// The numbers of variants of [`Body`] and [`Outcome`].
const VOTE_REPLY: u64 = 3;
const APPEND: u64 = 4;
const APPEND_REPLY: u64 = 6;
const MATCHED: u64 = 0;
/// Those of [`Value`].
const NIL: u64 = 0;
const TEXT: u64 = 3;
const LIST: u64 = 4;

#[inline(always)]
pub(crate) fn encode(message: &Message<'_>) -> Vec<u8> {
    let mut out;
    match &message.body {
        Body::Append { prev, entries, commit, round } => {
            let size: usize = entries.iter().map(|entry| entry.command.0.len() + 4).sum();
            out = Vec::with_capacity(size + 16);
            put(
                &mut out,
                [message.term.0, APPEND, prev.term.0, prev.index.0, entries.len() as u64],
            );
            entries.iter().for_each(|entry| put_entry(&mut out, entry));
            put(&mut out, [commit.0, round.0]);
        }
        Body::AppendReply { round, outcome: Outcome::Matched(index) } => {
            out = Vec::with_capacity(16);
            put(&mut out, [message.term.0, APPEND_REPLY, round.0, MATCHED, index.0]);
        }
        _ => return chaos_node::encode(message),
    }
    out
}

/// Appends a [`LogRecord`](crate::storage::LogRecord).
#[inline]
pub(crate) fn put_record(out: &mut Vec<u8>, index: Index, entry: &Entry) {
    put(out, [index.0]);
    put_entry(out, entry);
}

#[inline(always)]
fn put_entry(out: &mut Vec<u8>, Entry { term, command }: &Entry) {
    put(out, [term.0, command.0.len() as u64]);
    out.extend_from_slice(&command.0);
}

#[inline(always)]
pub(crate) fn decode_request(bytes: &[u8]) -> Result<Request, DecodeError> {
    Reader(bytes).request().map_or_else(|| chaos_node::decode(bytes), Ok)
}

#[inline(always)]
pub(crate) fn decode(bytes: &[u8]) -> Result<Message<'static>, DecodeError> {
    Reader(bytes).frequent().map_or_else(|| chaos_node::decode(bytes), Ok)
}

/// Decodes a `VoteReply` or an `AppendReply`, without the cost of decoding other messages.
pub(crate) fn decode_reply(bytes: &[u8]) -> Option<Message<'static>> {
    let variant = bytes.iter().skip_while(|byte| **byte >= 0x80).nth(1)?;
    matches!(u64::from(*variant), VOTE_REPLY | APPEND_REPLY).then(|| decode(bytes).ok())?
}

/// The term and the index of a positive `AppendReply`, unless they are large.
#[inline(always)]
pub(crate) fn matched(bytes: &[u8]) -> Option<(Term, Index)> {
    let mut reader = Reader(bytes);
    let term = Term(reader.number()?);
    reader.number().filter(|variant| *variant == APPEND_REPLY)?;
    Some((term, reader.matched()?.1)).filter(|_| reader.0.is_empty())
}

/// Appends varints.
#[inline(always)]
fn put<const N: usize>(out: &mut Vec<u8>, numbers: [u64; N]) {
    for mut number in numbers {
        while number >= 0x80 {
            out.push(number as u8 | 0x80);
            number >>= 7;
        }
        out.push(number as u8);
    }
}

struct Reader<'a>(&'a [u8]);

impl Reader<'_> {
    /// None for all other messages, and for malformed ones.
    #[inline(always)]
    fn frequent(mut self) -> Option<Message<'static>> {
        let term = Term(self.number()?);
        let body = match self.number()? {
            APPEND => {
                let prev = Position { term: Term(self.number()?), index: Index(self.number()?) };
                let count = self.length()?;
                let mut entries = Vec::with_capacity(count.min(64));
                for _ in 0..count {
                    let (term, length) = (Term(self.number()?), self.length()?);
                    let command = Bytes(self.0.split_off(..length)?.into());
                    entries.push(Entry { term, command });
                }
                let (commit, round) = (Index(self.number()?), Round(self.number()?));
                Body::Append { prev, entries: entries.into(), commit, round }
            }
            APPEND_REPLY => {
                let (round, index) = self.matched()?;
                Body::AppendReply { round, outcome: Outcome::Matched(index) }
            }
            _ => return None,
        };
        self.0.is_empty().then_some(Message { term, body })
    }

    #[inline(always)]
    fn matched(&mut self) -> Option<(Round, Index)> {
        let round = Round(self.number()?);
        self.number().filter(|outcome| *outcome == MATCHED)?;
        Some((round, Index(self.number()?)))
    }

    #[inline(always)]
    fn request(mut self) -> Option<Request> {
        let (session, sequence, f) = (self.number()?, self.number()?, self.text()?);
        let key = self.scalar()?;
        let value = match self.0.strip_prefix(&[LIST as u8, 2]) {
            Some(pair) => {
                self.0 = pair;
                Value::List(vec![self.scalar()?, self.scalar()?])
            }
            None => self.scalar()?,
        };
        self.0.is_empty().then_some(Request { session, sequence, op: Op { f, key, value } })
    }

    #[inline(always)]
    fn scalar(&mut self) -> Option<Value> {
        match self.number()? {
            NIL => Some(Value::Nil),
            TEXT => self.text().map(Value::Text),
            _ => None,
        }
    }

    #[inline(always)]
    fn text(&mut self) -> Option<String> {
        let length = self.length()?;
        str::from_utf8(self.0.split_off(..length)?).ok().map(str::to_owned)
    }

    #[inline(always)]
    fn length(&mut self) -> Option<usize> {
        usize::try_from(self.number()?).ok()
    }

    /// A varint of up to 28 bits. Larger ones are left to serde.
    #[inline(always)]
    fn number(&mut self) -> Option<u64> {
        let mut number = 0;
        for shift in [0, 7, 14, 21] {
            let byte = *self.0.split_off_first()?;
            number |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Some(number);
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::{decode, decode_reply, decode_request, encode, matched, put_record};
    use crate::message::{Body, Message, Outcome, Round};
    use crate::types::{Bytes, Entry, Index, Position, Term};
    use chaos_node::{Op, Request, Value};
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    fn number() -> impl Strategy<Value = u64> {
        prop_oneof![4 => 0..200u64, 4 => 0..1u64 << 29, 1 => any::<u64>()]
    }

    fn message() -> impl Strategy<Value = Message<'static>> {
        let entries = prop::collection::vec((number(), any::<Vec<u8>>()), 0..3);
        (0..3, prop::array::uniform5(number()), entries).prop_map(
            |(kind, [term, a, b, c, d], entries)| {
                let entry = |(term, bytes): (u64, Vec<u8>)| Entry {
                    term: Term(term),
                    command: Bytes(bytes.into()),
                };
                let (prev, round) = (Position { term: Term(a), index: Index(b) }, Round(d));
                let body = match kind {
                    0 => Body::VoteReply { granted: a > b },
                    1 => Body::AppendReply { round, outcome: Outcome::Matched(Index(c)) },
                    _ => Body::Append {
                        prev,
                        entries: entries.into_iter().map(entry).collect(),
                        commit: Index(c),
                        round,
                    },
                };
                Message { term: Term(term), body }
            },
        )
    }

    fn value() -> impl Strategy<Value = Value> {
        let scalar = prop_oneof![
            Just(Value::Nil),
            ".{0,4}".prop_map(Value::Text),
            any::<i64>().prop_map(Value::Int)
        ];
        scalar.prop_recursive(2, 6, 3, |inner| {
            prop::collection::vec(inner, 1..4).prop_map(Value::List)
        })
    }

    /// The bytes, cut off, changed and extended.
    fn damaged(bytes: Vec<u8>, at: prop::sample::Index, byte: u8) -> [Vec<u8>; 4] {
        let (at, mut changed) = (at.index(bytes.len()), bytes.clone());
        changed[at] = byte;
        [bytes[..at].to_vec(), changed, [&bytes[..], &[byte]].concat(), bytes]
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 2000, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn it_agrees_with_serde_also_on_damaged_messages(message in message(), at: prop::sample::Index, byte: u8) {
            let bytes = encode(&message);
            prop_assert_eq!(&bytes, &chaos_node::encode(&message));
            prop_assert_eq!(decode_reply(&bytes).is_none(), matches!(message.body, Body::Append { .. }));
            for bytes in damaged(bytes, at, byte) {
                let expected = chaos_node::decode::<Message<'static>>(&bytes);
                prop_assert_eq!(format!("{:?}", decode(&bytes)), format!("{expected:?}"));
                if let Some((term, index)) = matched(&bytes) {
                    let Message { term: sent, body: Body::AppendReply { outcome, .. } } = expected.unwrap() else { panic!() };
                    prop_assert_eq!((sent, outcome), (term, Outcome::Matched(index)));
                }
            }
        }

        #[test]
        fn so_do_requests_and_records(numbers in (number(), number()), f in "[a-z]{0,6}", key in value(), value in value(), at: prop::sample::Index, byte: u8) {
            let (session, sequence) = numbers;
            let command = chaos_node::encode(&Request { session, sequence, op: Op { f, key, value } });
            let (entry, mut record) = (Entry { term: Term(session), command: Bytes(command.clone().into()) }, Vec::new());
            put_record(&mut record, Index(sequence), &entry);
            prop_assert_eq!(record, chaos_node::encode(&crate::storage::LogRecord { index: Index(sequence), entry }));
            for bytes in damaged(command, at, byte) {
                prop_assert_eq!(decode_request(&bytes), chaos_node::decode(&bytes));
            }
        }
    }
}
