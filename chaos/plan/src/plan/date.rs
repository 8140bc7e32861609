//! The date at which the clock of a deterministic run (`--exact`) starts.

use chaos_node::{Nanos, Rng};
use jiff::civil::{self, DateTime, Time, Weekday};
use jiff::fmt::temporal::Pieces;
use jiff::tz::Offset;
use jiff::{SignedDuration, ToSpan};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

const NOON: Time = Time::constant(12, 0, 0, 0);
const HOUR: u64 = 3_600_000;
const DAY: u64 = 24 * HOUR;

/// A local time with its offset from UTC, written as in RFC 3339.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Date {
    pub local: DateTime,
    pub offset: Offset,
}

impl Date {
    /// The start date of plans that do not specify a date.
    pub const UNNAMED: Date =
        Date { local: DateTime::constant(2026, 1, 1, 0, 0, 0, 0), offset: Offset::UTC };

    /// The next 12:00 local time. A run that starts then is hours away from midnight and from daylight saving changes.
    #[must_use]
    pub fn next_noon(self) -> Date {
        let days = i32::from(self.local.time() > NOON).days();
        Date { local: (self.local.date() + days).to_datetime(NOON), ..self }
    }

    pub fn since_1970(self) -> Nanos {
        Nanos(self.offset.to_timestamp(self.local).map_or(0, |it| it.as_nanosecond() as u64))
    }

    /// Samples a start time by `seed % 4`: any time, a month's end, just after midnight, or just before it. A cluster
    /// gets seconds to start before midnight, and a date within a month, because its certificates may expire.
    #[must_use]
    pub(super) fn sample(self, seed: u64, is_test: bool) -> Date {
        let (mut rng, is_even) = (Rng::stream(seed, "date"), (seed / 4).is_multiple_of(2));
        let tomorrow = self.local.date() + 1.day();
        let any_day = tomorrow + (rng.below(7) as i32).days();
        let lead = if is_test { 4 << rng.below(10) } else { 1000 << rng.below(4) };
        let before_midnight = DAY - lead - rng.below(lead);
        let (day, millis) = match seed % 4 {
            0 => (any_day, rng.below(DAY)),
            1 if is_even => (tomorrow.last_of_month(), before_midnight),
            1 => (tomorrow.last_of_month(), DAY - 1 - rng.below(HOUR)),
            2 if is_test => (before_clock_change(tomorrow, is_even), rng.below(HOUR)),
            2 => (any_day, rng.below(HOUR)),
            _ => (any_day, before_midnight),
        };
        Date { local: DateTime::from(day) + SignedDuration::from_millis(millis as i64), ..self }
    }

    /// Simpler dates for shrinking to try, starting with `ordinary`. The others keep only this date's day or time.
    pub fn simplifications(self, ordinary: Date) -> Vec<Date> {
        let (day, time) = (self.local.date(), self.local.time());
        let (usual_day, usual_time) = (ordinary.local.date(), ordinary.local.time());
        let fraction = SignedDuration::from_nanos(time.subsec_nanosecond().into());
        let half_past = civil::time(time.hour(), 30, 0, 0);
        let soon = |time: Time| (usual_day + i32::from(time < usual_time).days()).to_datetime(time);
        let all = [
            ordinary.local,
            ordinary.local + fraction,
            day.to_datetime(usual_time),
            soon(half_past),
            soon(time),
            day.to_datetime(half_past),
        ];
        all.into_iter()
            .take_while(|it| *it != self.local)
            .map(|local| Date { local, ..self })
            .collect()
    }
}

/// The next Saturday before daylight saving time begins or ends, in the European Union or the United States.
fn before_clock_change(from: civil::Date, is_europe: bool) -> civil::Date {
    let sundays = if is_europe { [(3, -1), (10, -1)] } else { [(3, 2), (11, 1)] };
    let of_year = |year| {
        sundays.map(|(month, nth)| {
            civil::date(year, month, 1).nth_weekday_of_month(nth, Weekday::Sunday)
        })
    };
    let mut all = (from.year()..=from.year() + 1).flat_map(of_year).flatten();
    all.find(|sunday| *sunday > from).map_or(from, |sunday| sunday - 1.day())
}

impl fmt::Display for Date {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.offset {
            Offset::UTC => write!(f, "{}Z", self.local),
            offset => Pieces::from(self.local).with_offset(offset).fmt(f),
        }
    }
}

impl FromStr for Date {
    type Err = String;

    fn from_str(text: &str) -> Result<Date, String> {
        let pieces =
            Pieces::parse(text).ok().filter(|it| (1971..=2200).contains(&it.date().year()));
        let pieces = pieces.ok_or_else(|| {
            format!("expected a date from 1971 to 2200, such as 2030-01-31 or 2030-01-31T23:59:58+01:00, found `{text}`")
        })?;
        let local = pieces.date().to_datetime(pieces.time().unwrap_or(NOON));
        Ok(Date { local, offset: pieces.to_numeric_offset().unwrap_or(Offset::UTC) })
    }
}

impl From<Date> for String {
    fn from(date: Date) -> String {
        date.to_string()
    }
}

impl TryFrom<String> for Date {
    type Error = String;

    fn try_from(text: String) -> Result<Date, String> {
        text.parse()
    }
}

#[cfg(test)]
mod tests {
    use super::Date;

    fn date(text: &str) -> Date {
        text.parse().unwrap()
    }

    #[test]
    fn no_date_lies_before_the_present_and_each_is_read_back() {
        for now in
            ["2027-12-31T23:59:59+05:30", "2028-02-28T11:00:00-08:00", "2027-03-27"].map(date)
        {
            let ordinary = now.next_noon();
            for seed in 0..200 {
                let sampled = ordinary.sample(seed, seed < 100);
                for it in sampled.simplifications(ordinary).into_iter().chain([sampled]) {
                    assert!(it.since_1970() >= now.since_1970(), "{it} is before {now}");
                    assert_eq!(date(&it.to_string()), it);
                }
            }
        }
    }

    #[test]
    fn seeds_reach_the_end_of_the_month_and_both_clock_changes() {
        let of = |seed| date("2028-02-03").sample(seed, true).to_string()[..13].to_owned();
        assert_eq!([1, 2, 6].map(of), ["2028-02-29T23", "2028-03-25T00", "2028-03-11T00"]);
    }

    #[test]
    fn dates_that_linux_cannot_have_are_refused() {
        for text in ["", "tomorrow", "1969-01-01", "9999-01-01", "2027-02-30"] {
            assert!(text.parse::<Date>().unwrap_err().contains(&format!("found `{text}`")));
        }
    }
}
