//! Values as people write them in a workload: `200ms`, `50/s`, `0.1%`, or a list to draw from.

use chaos_network::Ppm;
use chaos_node::Nanos;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::value::MapAccessDeserializer;
use serde::de::{Error, IntoDeserializer, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use std::borrow::Cow;
use std::fmt;
use std::marker::PhantomData;
use std::num::NonZeroU64;
use std::str::FromStr;

/// A span of time: `200ms`, `1.5s`, `2m`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Time(pub Nanos);

/// A rate: `50/s`, `3000/m`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rate {
    /// The mean time between two events.
    pub every: Nanos,
}

/// A share: `0.1%`, `50%`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Percent(pub Ppm);

impl<'de> Deserialize<'de> for Time {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Time, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map(Time).map_err(D::Error::custom)
    }
}

impl FromStr for Rate {
    type Err = String;

    fn from_str(text: &str) -> Result<Rate, String> {
        parse_rate(text)
            .ok_or_else(|| format!("expected a rate such as 50/s or 600/m, found `{text}`"))
    }
}

impl<'de> Deserialize<'de> for Percent {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Percent, D::Error> {
        let text = String::deserialize(deserializer)?;
        parse_percent(&text).map(Percent).ok_or_else(|| {
            D::Error::custom(format!(
                "expected a share between 0% and 100%, such as 0.1%, found `{text}`"
            ))
        })
    }
}

/// Bytes per second, such as `100kB/s`.
#[derive(Clone, Copy, Debug)]
pub struct Bandwidth(pub NonZeroU64);

impl<'de> Deserialize<'de> for Bandwidth {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Bandwidth, D::Error> {
        let text = String::deserialize(deserializer)?;
        let expected = "expected a whole number of kB/s, MB/s, kbit/s or Mbit/s, such as 100kB/s";
        parse_bandwidth(&text)
            .ok_or_else(|| D::Error::custom(format!("{expected}, found `{text}`")))
    }
}

/// The size of a memory or a disk, such as `4GiB`.
#[derive(Clone, Copy, Debug)]
pub struct Bytes(pub u64);

impl<'de> Deserialize<'de> for Bytes {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Bytes, D::Error> {
        let text = String::deserialize(deserializer)?;
        let expected = "expected a whole number of MiB or GiB, from 256MiB to 64GiB";
        parse_bytes(&text).ok_or_else(|| D::Error::custom(format!("{expected}, found `{text}`")))
    }
}

impl fmt::Display for Bytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0.is_multiple_of(1 << 30) {
            true => write!(f, "{}GiB", self.0 >> 30),
            false => write!(f, "{}MiB", self.0.div_ceil(1 << 20)),
        }
    }
}

/// The bytes of a value, such as `64kB`.
#[derive(Clone, Copy, Debug)]
pub struct ValueSize(pub u32);

impl ValueSize {
    const UNITS: [(&str, u32); 3] = [("MB", 1_000_000), ("kB", 1_000), ("B", 1)];

    fn parse(text: &str) -> Option<ValueSize> {
        let mut units = ValueSize::UNITS.into_iter();
        let (count, bytes) =
            units.find_map(|(unit, bytes)| Some((text.strip_suffix(unit)?, bytes)))?;
        count.trim().parse::<u32>().ok()?.checked_mul(bytes).map(ValueSize)
    }
}

impl<'de> Deserialize<'de> for ValueSize {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<ValueSize, D::Error> {
        let text = String::deserialize(deserializer)?;
        let expected = "expected a whole number of B, kB or MB up to 1MB, such as 64kB";
        ValueSize::parse(&text)
            .ok_or_else(|| D::Error::custom(format!("{expected}, found `{text}`")))
    }
}

impl fmt::Display for ValueSize {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut units = ValueSize::UNITS.into_iter();
        let unit = units.find(|(_, bytes)| self.0 > 0 && self.0.is_multiple_of(*bytes));
        let (unit, bytes) = unit.unwrap_or(("B", 1));
        write!(f, "{}{unit}", self.0 / bytes)
    }
}

fn parse_bytes(text: &str) -> Option<Bytes> {
    let mut units = [("MiB", 20), ("GiB", 30)].into_iter();
    let (count, shift) = units.find_map(|(unit, shift)| Some((text.strip_suffix(unit)?, shift)))?;
    let bytes = u64::from(count.trim().parse::<u32>().ok()?) << shift;
    (256 << 20..=64 << 30).contains(&bytes).then_some(Bytes(bytes))
}

fn parse_bandwidth(text: &str) -> Option<Bandwidth> {
    let units = [("kB/s", 1_000), ("MB/s", 1_000_000), ("kbit/s", 125), ("Mbit/s", 125_000)];
    let (count, bytes) =
        units.into_iter().find_map(|(unit, bytes)| Some((text.strip_suffix(unit)?, bytes)))?;
    NonZeroU64::new(u64::from(count.trim().parse::<u32>().ok()?) * bytes).map(Bandwidth)
}

fn parse_rate(text: &str) -> Option<Rate> {
    let (count, unit) = text.split_once('/')?;
    let count: u64 = count.trim().parse().ok().filter(|count| (1..=1_000_000).contains(count))?;
    let span: Nanos = format!("1{}", unit.trim()).parse().ok()?;
    Some(Rate { every: span / count })
}

fn parse_percent(text: &str) -> Option<Ppm> {
    let number = text.strip_suffix('%')?.trim();
    let (whole, fraction) = number.split_once('.').unwrap_or((number, ""));
    let digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    if whole.is_empty() || whole.len() > 3 || fraction.len() > 4 || !digits(whole) {
        return None;
    }
    let fraction: u32 = format!("{fraction:0<4}").parse().ok().filter(|_| digits(fraction))?;
    let parts = whole.parse::<u32>().ok()? * 10_000 + fraction;
    (parts <= 1_000_000).then_some(Ppm(parts))
}

/// Implements `JsonSchema` for a type that is written as a string.
#[macro_export]
macro_rules! string_schema {
    ($type:ident, $pattern:literal, $description:literal) => {
        impl schemars::JsonSchema for $type {
            fn schema_name() -> std::borrow::Cow<'static, str> {
                stringify!($type).into()
            }
            fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
                schemars::json_schema!({ "type": "string", "pattern": $pattern, "description": $description })
            }
        }
    };
}

string_schema!(Time, r"^[0-9]+(\.[0-9]+)?(ns|us|ms|s|m|h)$", "a span of time: 200ms, 1.5s, 2m");
string_schema!(Rate, r"^[0-9]+/(ms|s|m|h)$", "a rate: 50/s, 3000/m");
string_schema!(Bandwidth, r"^[0-9]+ ?(kB|MB|kbit|Mbit)/s$", "a bandwidth: 100kB/s, 10Mbit/s");
string_schema!(Bytes, r"^[0-9]+ ?(MiB|GiB)$", "a size: 512MiB, 4GiB");
string_schema!(ValueSize, r"^[0-9]+ ?(B|kB|MB)$", "a size: 200B, 64kB, 1MB");
string_schema!(Percent, r"^[0-9]{1,3}(\.[0-9]{1,4})?%$", "a share: 0.1%, 50%");

/// A value, or a list of values from which each seed samples one.
#[derive(Clone, Debug)]
pub struct OneOf<T>(pub Vec<T>);

impl<'de, T: Deserialize<'de>> Deserialize<'de> for OneOf<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<OneOf<T>, D::Error> {
        deserializer.deserialize_any(OneOrMore(PhantomData))
    }
}

/// Accepts both forms. An untagged enum would too, but its mistakes do not say what was expected.
struct OneOrMore<T>(PhantomData<T>);

macro_rules! scalars {
    ($($visit:ident $type:ty),*) => {
        $(fn $visit<E: Error>(self, value: $type) -> Result<OneOf<T>, E> {
            // As text, because the loader parses it and knows its place.
            T::deserialize(value.to_string().into_deserializer()).map(|one| OneOf(vec![one]))
        })*
    };
}

impl<'de, T: Deserialize<'de>> Visitor<'de> for OneOrMore<T> {
    type Value = OneOf<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value, or a list of values from which each seed samples one")
    }

    scalars!(visit_bool bool, visit_i64 i64, visit_u64 u64, visit_f64 f64, visit_str &str);

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<OneOf<T>, A::Error> {
        T::deserialize(MapAccessDeserializer::new(map)).map(|one| OneOf(vec![one]))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<OneOf<T>, A::Error> {
        let mut all = Vec::new();
        while let Some(one) = list.next_element()? {
            all.push(one);
        }
        match all.is_empty() {
            true => Err(A::Error::custom("the list is empty: expected at least one value")),
            false => Ok(OneOf(all)),
        }
    }
}

impl<T: JsonSchema> JsonSchema for OneOf<T> {
    fn schema_name() -> Cow<'static, str> {
        format!("OneOf_{}", T::schema_name()).into()
    }
    fn inline_schema() -> bool {
        true
    }
    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let one = generator.subschema_for::<T>();
        json_schema!({
            "anyOf": [one, { "type": "array", "items": one, "minItems": 1 }]
        })
    }
}

#[cfg(test)]
mod tests {
    use super::{parse_bandwidth, parse_percent, parse_rate};
    use chaos_network::Ppm;
    use chaos_node::Nanos;

    #[test]
    fn shares() {
        let good = [("0.1%", 1_000), ("50%", 500_000), ("100%", 1_000_000), ("0.0001%", 1)];
        for (text, parts) in good {
            assert_eq!(parse_percent(text), Some(Ppm(parts)), "{text}");
        }
        for text in ["", "%", "5", "-1%", "101%", "1e1%", "0.00001%", ".5%", "1.+2%"] {
            assert_eq!(parse_percent(text), None, "{text}");
        }
    }

    #[test]
    fn bandwidths() {
        let bytes = |text| parse_bandwidth(text).map(|it| it.0.get());
        assert_eq!(["2kB/s", "8 Mbit/s"].map(bytes), [Some(2_000), Some(1_000_000)]);
        for text in ["", "5", "0kB/s", "1kb/s", "-1MB/s", "1.5MB/s", "99999999999MB/s"] {
            assert_eq!(bytes(text), None, "{text}");
        }
    }

    #[test]
    fn sizes() {
        let shown = |text| super::parse_bytes(text).map(|it| it.to_string());
        assert_eq!(["4096MiB", "300 MiB"].map(|it| shown(it).unwrap()), ["4GiB", "300MiB"]);
        for text in ["", "4", "4g", "1.5GiB", "-1GiB", "1MiB", "65GiB", "99999999999GiB"] {
            assert_eq!(shown(text), None, "{text}");
        }
    }

    #[test]
    fn rates() {
        assert_eq!(parse_rate("50/s").map(|rate| rate.every), Some(Nanos::from_millis(20)));
        assert_eq!(parse_rate("600/m").map(|rate| rate.every), Some(Nanos::from_millis(100)));
        for text in ["", "50", "0/s", "50/", "/s", "-1/s", "50/parsec", "1.5/s"] {
            assert_eq!(parse_rate(text), None, "{text}");
        }
    }
}
