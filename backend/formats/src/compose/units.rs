//! Durations, sizes and file modes in Compose's notation.

use super::yaml::{Node, Value};
use std::time::Duration;

impl Node {
    pub(super) fn duration(&self, key: &str) -> Result<Option<Duration>, String> {
        self.parsed(key, "a duration such as `1m30s`", duration)
    }

    pub(super) fn bytes(&self, key: &str) -> Result<Option<u64>, String> {
        self.parsed(key, "a size such as `64m`", bytes)
    }

    /// A string is octal. A number is what YAML makes of it, so `0440` is octal and `440` is not.
    pub(super) fn mode(&self, key: &str) -> Result<Option<u32>, String> {
        let is_number = matches!(self.get(key), Some(Node { value: Value::Number(_), .. }));
        self.parsed(key, "a file mode such as `0440`", |it| {
            mode(it, if is_number { 10 } else { 8 })
        })
    }
}

pub(super) fn mode(text: &str, radix: u32) -> Option<u32> {
    u32::from_str_radix(text.trim_start_matches("0o"), radix).ok().filter(|mode| *mode <= 0o7777)
}

fn is_numeric(c: char) -> bool {
    c.is_ascii_digit() || c == '.'
}

/// The number that a text starts with, and the rest.
fn number(text: &str) -> Option<(f64, &str)> {
    let (number, rest) = text.split_at(text.find(|c| !is_numeric(c)).unwrap_or(text.len()));
    Some((number.parse().ok()?, rest))
}

fn duration(mut text: &str) -> Option<Duration> {
    let mut nanos = 0.0;
    while !text.is_empty() && text != "0" {
        let (count, rest) = number(text)?;
        let unit;
        (unit, text) = rest.split_at(rest.find(is_numeric).unwrap_or(rest.len()));
        nanos += count
            * match unit {
                "ns" => 1.0,
                "us" | "µs" | "μs" => 1e3,
                "ms" => 1e6,
                "s" => 1e9,
                "m" => 60e9,
                "h" => 3600e9,
                "d" => 86_400e9,
                "w" => 604_800e9,
                _ => return None,
            };
    }
    (nanos < i64::MAX as f64).then(|| Duration::from_nanos(nanos.round() as u64))
}

/// All prefixes are powers of 1024.
pub(super) fn bytes(text: &str) -> Option<u64> {
    let (count, unit) = number(text)?;
    let unit = unit.trim_start().to_ascii_lowercase();
    let prefix = unit.strip_suffix("ib").or(unit.strip_suffix('b')).unwrap_or(&unit);
    let power = ["", "k", "m", "g", "t", "p"].iter().position(|known| *known == prefix)?;
    let size = count * (1_u64 << (10 * power)) as f64;
    (size < i64::MAX as f64).then_some(size as u64)
}
