//! A node's own clock, which may run fast or slow against true time, and may jump ahead.

use chaos_node::Nanos;

const MILLION: u128 = 1_000_000;

/// A clock that never goes back.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    /// The true time at which its rate or value last changed.
    since: Nanos,
    /// Its value at that time.
    shown: Nanos,
    /// Its nanoseconds in a million true nanoseconds.
    rate: u64,
}

impl Clock {
    /// Starts at zero at the true time `origin`, and runs `ppm` millionths fast (or slow).
    ///
    /// # Panics
    /// If `ppm` is not above -1 000 000: the clock would stop or go back.
    pub fn new(origin: Nanos, ppm: i32) -> Clock {
        Clock { since: origin, shown: Nanos::ZERO, rate: rate(ppm) }
    }

    /// Its value at a true time.
    pub fn at(&self, time: Nanos) -> Nanos {
        match (time.saturating_sub(self.since), u128::from(self.rate)) {
            (elapsed, MILLION) => self.shown + elapsed,
            (elapsed, rate) => {
                std::hint::cold_path();
                self.shown + narrow(u128::from(elapsed.0) * rate / MILLION)
            }
        }
    }

    /// The first true time at which its value is `own` or more.
    pub fn when(&self, own: Nanos) -> Nanos {
        match (own.saturating_sub(self.shown), u128::from(self.rate)) {
            (left, MILLION) => self.since + left,
            (left, rate) => self.since + narrow((u128::from(left.0) * MILLION).div_ceil(rate)),
        }
    }

    /// Changes the rate: the clock runs `ppm` millionths fast (or slow) from now on.
    ///
    /// # Panics
    /// If `ppm` is not above -1 000 000.
    pub fn run(&mut self, now: Nanos, ppm: i32) {
        *self = Clock { since: now, shown: self.at(now), rate: rate(ppm) };
    }

    /// Jumps ahead.
    pub fn leap(&mut self, now: Nanos, by: Nanos) {
        *self = Clock { since: now, shown: self.at(now) + by, rate: self.rate };
    }
}

fn rate(ppm: i32) -> u64 {
    let rate = u64::try_from(1_000_000 + i64::from(ppm)).unwrap_or(0);
    assert!(rate > 0, "a clock with {ppm} ppm does not run");
    rate
}

fn narrow(nanos: u128) -> Nanos {
    Nanos(u64::try_from(nanos).unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests {
    use super::Clock;
    use chaos_node::Nanos;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn is_never_early_and_never_goes_back(
            origin in 0..u64::MAX / 2, own in 0..u64::MAX / 8, ppm in -500_000..500_000i32,
        ) {
            let clock = Clock::new(Nanos(origin), ppm);
            let when = clock.when(Nanos(own));
            prop_assert!(clock.at(when) >= Nanos(own));
            prop_assert!(own == 0 || clock.at(Nanos(when.0 - 1)) < Nanos(own));
        }

        #[test]
        fn keeps_its_rate(ppm in -500_000..500_000i64, secs in 0..1_000_000i64) {
            let clock = Clock::new(Nanos(5), i32::try_from(ppm).unwrap());
            let shown = clock.at(Nanos(5) + Nanos::from_secs(secs as u64));
            prop_assert_eq!(shown.0 as i64, secs * 1_000 * (1_000_000 + ppm));
        }

        #[test]
        fn goes_on_from_where_it_is(
            turns in prop::collection::vec((0..1_000_000_000u64, -900_000..900_000i32), 1..20),
            by in 0..1_000_000_000u64,
        ) {
            let (mut clock, mut now) = (Clock::new(Nanos::ZERO, 0), Nanos::ZERO);
            for (wait, ppm) in turns {
                now += Nanos(wait);
                let shown = clock.at(now);
                clock.run(now, ppm);
                prop_assert_eq!(clock.at(now), shown);
                clock.leap(now, Nanos(by));
                prop_assert_eq!(clock.at(now), shown + Nanos(by));
            }
        }
    }
}
