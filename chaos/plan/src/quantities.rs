//! Times and numbers as messages and reports print them.

use chaos_node::Nanos;

/// A moment of a run: `1.204 s`.
pub fn at(time: Nanos) -> String {
    format!("{:.3} s", time.as_secs_f64())
}

/// A duration: `850 µs`, `12.3 ms`, `4.1 s`, `2 min 5 s`.
pub fn span(time: Nanos) -> String {
    match time.0 {
        0..1_000_000 => format!("{} µs", time.0 / 1_000),
        1_000_000..1_000_000_000 => format!("{:.1} ms", time.as_secs_f64() * 1e3),
        1_000_000_000..60_000_000_000 => format!("{:.1} s", time.as_secs_f64()),
        3_600_000_000_000.. => {
            format!("{} h {} min", time.0 / 3_600_000_000_000, time.0 / 60_000_000_000 % 60)
        }
        _ => format!("{} min {} s", time.0 / 60_000_000_000, time.0 / 1_000_000_000 % 60),
    }
}

/// ` in term 3`, or nothing for a system without terms.
pub fn term(preposition: &str, term: u64) -> String {
    if term == 0 { String::new() } else { format!(" {preposition} term {term}") }
}

/// `1 run`, `3 runs`
pub fn count(number: u64, noun: &str) -> String {
    let s = if number == 1 { "" } else { "s" };
    format!("{} {noun}{s}", grouped(number))
}

/// `12,345`
pub fn grouped(number: u64) -> String {
    let digits = number.to_string();
    let mut grouped = String::with_capacity(digits.len() + digits.len() / 3);
    for (place, digit) in digits.chars().enumerate() {
        if place > 0 && (digits.len() - place).is_multiple_of(3) {
            grouped.push(',');
        }
        grouped.push(digit);
    }
    grouped
}

#[cfg(test)]
mod tests {
    use super::{at, count, grouped, span};
    use chaos_node::Nanos;

    #[test]
    fn numbers_and_times() {
        assert_eq!([grouped(7), grouped(1000), grouped(1_234_567)], ["7", "1,000", "1,234,567"]);
        assert_eq!([count(1, "run"), count(0, "run")], ["1 run", "0 runs"]);
        let spans = [850_000, 12_345_678, 4_100_000_000, 125_000_000_000, 3_720_000_000_000];
        let spans = spans.map(|nanos| span(Nanos(nanos)));
        assert_eq!(spans, ["850 µs", "12.3 ms", "4.1 s", "2 min 5 s", "1 h 2 min"]);
        assert_eq!(at(Nanos::from_millis(1204)), "1.204 s");
    }
}
