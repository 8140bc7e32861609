//! Long values that keep plans, histories and reports small.
//!
//! A plan writes numbers such as `17`. With a maximum size, clients send `pad4096v17v` and letters instead, 4,096 bytes in
//! all, and turn that into `17` again when they read it. The letters follow from the number, so any damage shows. A padded
//! value needs no escaping in URLs, JSON or commands.

use chaos_node::behaviour::LongValues;
use chaos_node::{Op, Reply, Rng, Value};
use std::borrow::Cow;

/// The largest maximum. A response of a line protocol must stay below 1 MiB.
pub const MAX_SIZE: u32 = 1_000_000;
/// Consecutive numbers cycle through this many ranges of sizes, each a quarter of the one before.
pub const SIZE_RANGES: u64 = 8;

const PREFIX: &str = "pad";
/// Without vowels, they form no word that a server or a rule could recognize.
const LETTERS: &[u8; 16] = b"bcgjqwxzBCGJQWXZ";

/// Whether this operation stores its argument as a value.
pub fn stores_value(f: &str) -> bool {
    LongValues::of(f) == Some(LongValues::Stores)
}

/// Whether an operation that is no read has the same result with padded values.
pub fn suits(f: &str) -> bool {
    LongValues::of(f).is_some()
}

/// The bytes of the value with this number. The number 1 is in the highest range.
pub fn size_of(number: u64, max_size: u32) -> u32 {
    let upper = u64::from(max_size) >> (2 * (number.wrapping_sub(1) % SIZE_RANGES));
    Rng::stream(number, "value size").within(upper / 4..=upper) as u32
}

/// About how many consecutive values have so many megabytes together. None if values are not padded.
pub fn values_for(megabytes: u64, max_size: u32) -> Option<u64> {
    // A size is on average 5/8 of its range's upper end, and those ends add up to 4/3 of the maximum.
    (megabytes * 1_000_000 * SIZE_RANGES * 6).checked_div(u64::from(max_size) * 5)
}

/// None if the size leaves no room for letters.
fn padded(number: u64, size: u32) -> Option<String> {
    let (mut text, size) = (format!("{PREFIX}{size}v{number}v").into_bytes(), size as usize);
    let start = text.len();
    if start >= size {
        return None;
    }
    text.resize(size, 0);
    let mut rng = Rng::stream(number, "padding");
    for chunk in text[start..].chunks_mut(16) {
        let bits = rng.next_u64();
        for (place, letter) in chunk.iter_mut().enumerate() {
            *letter = LETTERS[(bits >> (4 * place)) as usize % 16];
        }
    }
    Some(String::from_utf8(text).expect("it is ASCII"))
}

/// What begins like a padded value in a text.
struct Occurrence {
    start: usize,
    number: u64,
    size: usize,
    /// The bytes up to the first wrong one.
    intact: usize,
}

fn occurrences(text: &str) -> impl Iterator<Item = Occurrence> {
    text.match_indices(PREFIX).filter_map(|(start, _)| {
        let (size, rest) = field(&text[start + PREFIX.len()..])?;
        let (number, _) = field(rest)?;
        let expected = padded(number, size.try_into().ok().filter(|size| *size <= MAX_SIZE)?)?;
        let pairs = expected.bytes().zip(text[start..].bytes());
        let intact = pairs.take_while(|(expected, found)| expected == found).count();
        Some(Occurrence { start, number, size: expected.len(), intact })
    })
}

/// A number that ends with `v`, and the text after it.
fn field(text: &str) -> Option<(u64, &str)> {
    let (digits, rest) = text.split_at(text.bytes().take_while(u8::is_ascii_digit).count());
    Some((digits.parse().ok()?, rest.strip_prefix('v')?))
}

/// Replaces each intact padded value by its number.
pub fn remove(text: &str) -> Cow<'_, str> {
    let (mut plain, mut copied) = (String::new(), 0);
    for found in occurrences(text).filter(|found| found.intact == found.size) {
        plain += &text[copied..found.start];
        plain += &found.number.to_string();
        copied = found.start + found.size;
    }
    if copied == 0 { text.into() } else { (plain + &text[copied..]).into() }
}

/// The text from its first damaged value on.
pub fn damaged(text: &str) -> Option<&str> {
    occurrences(text).find(|found| found.intact < found.size).map(|found| &text[found.start..])
}

/// Pads the requests of one client, and restores the numbers in its responses.
#[derive(Debug, Default)]
pub struct Padding {
    /// 0 turns padding off.
    max_size: u32,
}

impl Padding {
    pub fn new(max_size: u32) -> Padding {
        Padding { max_size }
    }

    pub fn apply(&self, op: &mut Op) {
        if self.max_size > 0
            && matches!(LongValues::of(&op.f), Some(LongValues::Stores | LongValues::Refers))
        {
            self.pad(&mut op.value);
        }
    }

    fn pad(&self, value: &mut Value) {
        match value {
            Value::List(values) => values.iter_mut().for_each(|value| self.pad(value)),
            Value::Text(text) => {
                if let Ok(number @ 1..) = text.parse()
                    && let Some(long) = padded(number, size_of(number, self.max_size))
                {
                    *text = long;
                }
            }
            Value::Nil | Value::Bool(_) | Value::Int(_) => {}
        }
    }

    /// A damaged value becomes a short description, which no client has written.
    pub fn restore(&self, reply: Reply) -> Reply {
        match reply {
            _ if self.max_size == 0 => reply,
            Reply::Ok(Value::Text(text)) => Reply::Ok(Value::Text(described(&remove(&text)))),
            Reply::Fail(error) => Reply::Fail(remove(&error).into_owned()),
            Reply::Info(error) => Reply::Info(remove(&error).into_owned()),
            other => other,
        }
    }
}

fn described(text: &str) -> String {
    let Some(Occurrence { start, number, size, intact }) = occurrences(text).next() else {
        return text.to_owned();
    };
    let how = if start + intact < text.len() { "damaged after" } else { "truncated to" };
    format!("{number}, {how} {intact} of {size} bytes")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sent(f: &str, number: u64, max_size: u32) -> String {
        let mut op = Op { f: f.into(), key: "k1".into(), value: Value::Text(number.to_string()) };
        Padding::new(max_size).apply(&mut op);
        op.value.plain()
    }

    fn ok(text: &str) -> Reply {
        Reply::Ok(text.into())
    }

    #[test]
    fn values_have_all_sizes_up_to_the_maximum_and_are_restored() {
        let values: Vec<_> = (1..=8).map(|number| sent("put", number, MAX_SIZE)).collect();
        assert!((250_000..=1_000_000).contains(&values[0].len()) && values[7].len() < 64);
        assert_eq!(remove(&format!("padé {}9,", values.join(" "))), "padé 1 2 3 4 5 6 7 89,");
        assert_eq!([sent("put", 1, 0), sent("put", 1, 5), sent("append", 1, 999)], ["1"; 3]);
    }

    #[test]
    fn no_changed_value_is_restored_to_its_number() {
        let mut rng = Rng::new(1);
        for number in (1..2000).step_by(8) {
            let mut text = sent("put", number, 100);
            let place = rng.below(text.len() as u64) as usize;
            text.replace_range(
                place..=place,
                rng.pick(&["", "é", "\0", "pad", "77", "vv"]).unwrap(),
            );
            assert_ne!(Padding::new(100).restore(ok(&text)), ok(&number.to_string()), "{text}");
        }
    }

    #[test]
    fn a_truncated_value_is_described() {
        let whole = sent("put", 1, 1000);
        let expected = format!("1, truncated to 50 of {} bytes", whole.len());
        assert_eq!(Padding::new(1000).restore(ok(&whole[..50])), ok(&expected));
    }
}
