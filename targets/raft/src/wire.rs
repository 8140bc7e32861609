//! The frequent messages and commands, without serde but with the same bytes as [`chaos_node::encode`]:
//! AppendEntries, its positive reply, log records, and requests with texts. Readers return `None` for all other bytes.

use crate::message::{Message, Round};
use crate::types::{Bytes, Entry, Index, Position, Term};
use chaos_node::{DecodeError, Op, Request, Value};

/// The numbers of variants of [`Body`](crate::message::Body) and [`Outcome`](crate::message::Outcome).
const VOTE_REPLY: u64 = 3;
const APPEND: u64 = 4;
const APPEND_REPLY: u64 = 6;
const MATCHED: u64 = 0;
/// Those of [`Value`].
const NIL: u64 = 0;
const TEXT: u64 = 3;
const LIST: u64 = 4;

/// The fields of AppendEntries.
#[derive(Debug)]
pub(crate) struct Append<E> {
    pub(crate) prev: Position,
    pub(crate) entries: E,
    pub(crate) commit: Index,
    pub(crate) round: Round,
}

/// Those of its positive reply.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Matched {
    pub(crate) round: Round,
    pub(crate) index: Index,
}

#[inline(always)]
pub(crate) fn encode_append(term: Term, append: &Append<&[Entry]>) -> Vec<u8> {
    let Append { prev, entries, commit, round } = *append;
    let size: usize = entries.iter().map(|entry| entry.command.0.len() + 4).sum();
    let mut out = Vec::with_capacity(size + 16);
    put(&mut out, [term.0, APPEND, prev.term.0, prev.index.0, entries.len() as u64]);
    for entry in entries {
        put_entry(&mut out, entry);
    }
    put(&mut out, [commit.0, round.0]);
    out
}

#[inline(always)]
pub(crate) fn encode_matched(term: Term, Matched { round, index }: Matched) -> Vec<u8> {
    let mut out = Vec::with_capacity(16);
    put(&mut out, [term.0, APPEND_REPLY, round.0, MATCHED, index.0]);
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
    match Reader(bytes).request() {
        Some(request) => Ok(request),
        None => chaos_node::decode(bytes),
    }
}

/// Decodes a `VoteReply` or an `AppendReply`, without the cost of decoding other messages.
#[inline]
pub(crate) fn decode_reply(bytes: &[u8]) -> Option<Message<'static>> {
    let variant = bytes.iter().skip_while(|byte| **byte >= 0x80).nth(1)?;
    let is_reply = matches!(u64::from(*variant), VOTE_REPLY | APPEND_REPLY);
    is_reply.then(|| chaos_node::decode(bytes).ok())?
}

#[inline(always)]
pub(crate) fn matched(bytes: &[u8]) -> Option<(Term, Matched)> {
    let mut reader = Reader(bytes);
    let term = Term(reader.number()?);
    reader.tag(APPEND_REPLY)?;
    let round = Round(reader.number()?);
    reader.tag(MATCHED)?;
    let index = Index(reader.number()?);
    reader.0.is_empty().then_some((term, Matched { round, index }))
}

/// AppendEntries of this term.
#[inline(always)]
pub(crate) fn append(term: Term, bytes: &[u8]) -> Option<Append<Vec<Entry>>> {
    let mut reader = Reader(bytes);
    reader.number().filter(|sent| *sent == term.0)?;
    reader.tag(APPEND)?;
    let prev = Position { term: Term(reader.number()?), index: Index(reader.number()?) };
    let count = reader.length()?;
    let mut entries = Vec::with_capacity(count.min(64));
    for _ in 0..count {
        let (term, length) = (Term(reader.number()?), reader.length()?);
        entries.push(Entry { term, command: Bytes(reader.0.split_off(..length)?.into()) });
    }
    let (commit, round) = (Index(reader.number()?), Round(reader.number()?));
    reader.0.is_empty().then_some(Append { prev, entries, commit, round })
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
    #[inline(always)]
    fn tag(&mut self, variant: u64) -> Option<()> {
        (u64::from(*self.0.split_off_first()?) == variant).then_some(())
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

    fn scalar(&mut self) -> Option<Value> {
        match self.number()? {
            NIL => Some(Value::Nil),
            TEXT => self.text().map(Value::Text),
            _ => None,
        }
    }

    /// Only ASCII. For so few bytes, one loop is faster than validating and then copying them.
    #[inline(always)]
    fn text(&mut self) -> Option<String> {
        let length = self.length()?;
        let bytes = self.0.split_off(..length)?;
        let mut text = String::with_capacity(length);
        for byte in bytes {
            text.push(byte.is_ascii().then_some(char::from(*byte))?);
        }
        Some(text)
    }

    #[inline(always)]
    fn length(&mut self) -> Option<usize> {
        usize::try_from(self.number()?).ok()
    }

    /// A varint of up to 28 bits. Larger ones are left to serde.
    #[inline(always)]
    fn number(&mut self) -> Option<u64> {
        let first = u64::from(*self.0.split_off_first()?);
        if first < 0x80 {
            return Some(first);
        }
        let mut number = first & 0x7f;
        for shift in [7, 14, 21] {
            let byte = *self.0.split_off_first()?;
            number |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Some(number);
            }
            std::hint::cold_path();
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::{
        Append, Matched, append, decode_reply, decode_request, encode_append, encode_matched,
        matched, put_record,
    };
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
            let (bytes, term) = (chaos_node::encode(&message), message.term);
            match message.body {
                Body::Append { prev, ref entries, commit, round } => {
                    prop_assert_eq!(&encode_append(term, &Append { prev, entries, commit, round }), &bytes);
                    let numbers = [term.0, prev.term.0, prev.index.0, commit.0, round.0];
                    let is_small = numbers.into_iter().chain(entries.iter().map(|it| it.term.0)).all(|it| it < 1 << 28);
                    prop_assert_eq!(append(term, &bytes).is_some(), is_small);
                }
                Body::AppendReply { round, outcome: Outcome::Matched(index) } => {
                    prop_assert_eq!(&encode_matched(term, Matched { round, index }), &bytes);
                    prop_assert_eq!(matched(&bytes).is_some(), term.0.max(round.0).max(index.0) < 1 << 28);
                }
                _ => {}
            }
            prop_assert_eq!(decode_reply(&bytes).is_none(), matches!(message.body, Body::Append { .. }));
            for bytes in damaged(bytes, at, byte) {
                let replied = matched(&bytes).map(|(term, Matched { round, index })| {
                    Message { term, body: Body::AppendReply { round, outcome: Outcome::Matched(index) } }
                });
                let appended = append(term, &bytes).map(|Append { prev, entries, commit, round }| {
                    Message { term, body: Body::Append { prev, entries: entries.into(), commit, round } }
                });
                for read in replied.into_iter().chain(appended) {
                    let expected = chaos_node::decode::<Message<'static>>(&bytes).unwrap();
                    prop_assert_eq!(format!("{read:?}"), format!("{expected:?}"));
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
