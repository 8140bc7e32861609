//! Decimal numbers and timestamps, read without rounding.

use super::form::Form;
use super::{Nanos, Value};

/// `digits` × 10^`exponent`. The digits have no zero at either end, so zero has none.
struct Decimal {
    negative: bool,
    digits: String,
    exponent: i32,
}

impl Decimal {
    /// Bounds the zeros that an exponent adds. Those of `f64` fit.
    const EXPONENTS: std::ops::RangeInclusive<i32> = -400..=400;

    fn parse(text: &str) -> Option<Decimal> {
        let (negative, text) = match text.strip_prefix('-') {
            Some(rest) => (true, rest),
            None => (false, text.trim_prefix('+')),
        };
        let (mantissa, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
        let exponent = exponent.parse().ok().filter(|it| Decimal::EXPONENTS.contains(it))?;
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let all = [whole, fraction].concat();
        if all.is_empty() || !all.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
        let significant = all.trim_end_matches('0');
        let shift = i32::try_from(whole.len()).ok()? - i32::try_from(significant.len()).ok()?;
        let digits = significant.trim_start_matches('0').to_owned();
        let exponent = if digits.is_empty() { 0 } else { shift.checked_add(exponent)? };
        Some(Decimal { negative, digits, exponent })
    }

    /// The number × 10^`shift`, without its fraction.
    fn scaled(&self, shift: i32) -> Option<i128> {
        let exponent = self.exponent.checked_add(shift)?;
        let kept = self.digits.len().saturating_sub(exponent.min(0).unsigned_abs() as usize);
        let digits: i128 = if kept == 0 { 0 } else { self.digits[..kept].parse().ok()? };
        let size = digits.checked_mul(10_i128.checked_pow(exponent.max(0).unsigned_abs())?)?;
        Some(if self.negative { -size } else { size })
    }
}

/// The value of a number. One that is no 64-bit integer becomes text in its shortest spelling without an
/// exponent, so that equal numbers are equal values, and no others.
pub(super) fn value(text: &str) -> Option<Value> {
    let number = Decimal::parse(text)?;
    let integer = number.scaled(0).filter(|_| number.exponent >= 0);
    if let Some(integer) = integer.and_then(|integer| i64::try_from(integer).ok()) {
        return Some(Value::Int(integer));
    }
    let Decimal { negative, digits, exponent } = number;
    let (sign, places) = (if negative { "-" } else { "" }, exponent.unsigned_abs() as usize);
    Some(Value::from(if exponent >= 0 {
        format!("{sign}{digits}{}", "0".repeat(places))
    } else {
        let padded = "0".repeat((places + 1).saturating_sub(digits.len())) + &digits;
        let (whole, fraction) = padded.split_at(padded.len() - places);
        format!("{sign}{whole}.{fraction}")
    }))
}

/// Whether [`value`] makes this of a number. Models that compute or compare sizes must refuse it.
pub(crate) fn is_decimal(found: &Value) -> bool {
    matches!(found, Value::Text(text) if value(text).as_ref() == Some(found))
}

const BILLION: i128 = 1_000_000_000;

/// A time in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Stamp {
    /// Billionths of a nanosecond. A number without a unit counts as nanoseconds.
    pub(super) ticks: i128,
    pub(super) has_unit: bool,
}

impl Stamp {
    /// Reads a number in a unit of 10^`unit` nanoseconds, or a date and time in RFC 3339.
    pub(super) fn parse(form: &Form, unit: Option<u8>) -> Option<Stamp> {
        const LARGEST: u128 = i128::MAX.unsigned_abs() / 4;
        let shift = 9 + unit.unwrap_or(0);
        let ticks = match form {
            Form::Int(number) => i128::from(*number).checked_mul(10_i128.pow(shift.into()))?,
            Form::Text(text) | Form::Other(text) => match Decimal::parse(text.trim()) {
                Some(number) => number.scaled(shift.into())?,
                None => return Stamp::date(text.trim()),
            },
            _ => return None,
        };
        (ticks.unsigned_abs() < LARGEST).then_some(Stamp { ticks, has_unit: unit.is_some() })
    }

    /// A time without an offset counts as UTC: only differences matter.
    fn date(text: &str) -> Option<Stamp> {
        let civil = || jiff::tz::Offset::UTC.to_timestamp(text.parse().ok()?).ok();
        let time = text.parse::<jiff::Timestamp>().ok().or_else(civil)?;
        Some(Stamp { ticks: time.as_nanosecond() * BILLION, has_unit: true })
    }

    pub(super) fn nanos(self) -> Nanos {
        Scale::default().nanos(self.ticks)
    }
}

/// Converts the ticks of one file to the times in messages. These never change a verdict.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Scale {
    /// Numbers with a fraction and without a unit are seconds, or the largest unit in which they fit.
    has_fractions: bool,
    largest: i128,
}

impl Scale {
    pub(super) fn note(&mut self, stamp: Stamp) {
        self.has_fractions |= !stamp.has_unit && stamp.ticks % BILLION != 0;
        self.largest = self.largest.max(stamp.ticks);
    }

    pub(super) fn nanos(self, ticks: i128) -> Nanos {
        let fits = |per: &i128| self.has_fractions && u64::try_from(self.largest / per).is_ok();
        let per_nano = [1, 1_000, 1_000_000].into_iter().find(fits).unwrap_or(BILLION);
        Nanos(u64::try_from((ticks / per_nano).max(0)).unwrap_or(u64::MAX))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_numbers_are_equal_values() {
        let spellings: [(&[&str], Value); 7] = [
            (&["19.99", "19.990", "+019.99", "1.999e1", "1999E-2"], "19.99".into()),
            (&["-.05", "-5e-2"], "-0.05".into()),
            (&["0", "-0.0", "0e9"], 0.into()),
            (&["100", "100.", "1e2"], 100.into()),
            (&["9007199254740993.0"], 9_007_199_254_740_993.into()),
            (&["1e19"], "10000000000000000000".into()),
            (&["0.10000000000000000001"], "0.10000000000000000001".into()),
        ];
        for (texts, expected) in spellings {
            texts.iter().for_each(|text| assert_eq!(value(text).as_ref(), Some(&expected)));
        }
        for text in ["", ".", "-", "1.2.3", "1e", "1e9999", "NaN", "1/2", "--1"] {
            assert_eq!(value(text), None, "{text}");
        }
    }

    #[test]
    fn times_keep_their_order_and_unit() {
        let stamp = |text: &str, unit| Stamp::parse(&Form::Text(text.into()), unit).unwrap();
        assert!(stamp("1700000000.0000001", None).ticks > stamp("1700000000", None).ticks);
        assert_eq!(stamp("1.5", Some(6)).nanos(), Nanos(1_500_000));
        assert_eq!(stamp("1970-01-01T01:00:01.5+01:00", None).nanos(), Nanos(1_500_000_000));
        assert_eq!(stamp("1970-01-01 00:00:02", None).nanos(), Nanos(2_000_000_000));
        let mut scale = Scale::default();
        scale.note(stamp("0.25", None));
        assert_eq!(scale.nanos(stamp("2", None).ticks), Nanos(2_000_000_000));
    }
}
