//! What the clocks of a machine show.

use chaos_backend_sys::clock_shim::COUNT;
use chaos_node::Nanos;

/// One value for each clock that can be wrong, in nanoseconds: CLOCK_REALTIME, then
/// CLOCK_MONOTONIC_RAW.
pub(super) type Pair = [i64; 2];

/// The latest changes of the clocks. A process needs more than one, because each is announced before
/// its time, and because a coarse clock is some milliseconds behind.
#[derive(Clone, Debug, Default)]
pub(super) struct Face {
    segments: [Segment; COUNT],
    /// How many changes there were.
    changes: usize,
}

/// From `since` on, a clock shows `time + shift + (time - since) * rate / 2^32`.
#[derive(Clone, Copy, Debug, Default)]
struct Segment {
    since: Pair,
    shift: Pair,
    rate: i64,
}

impl Face {
    /// From a time on, the clocks run so many millionths fast. They leap ahead at that time.
    pub(super) fn skew(&mut self, times: Pair, ppm: i32, leap: Nanos) {
        let leap = i64::try_from(leap.0).unwrap_or(i64::MAX);
        self.change(times, ppm, |shift| shift.map(|shift| shift.saturating_add(leap)));
    }

    /// The same, but only the real-time clock jumps, and back. Overlapping jumps stop at 1970.
    pub(super) fn set_back(&mut self, times: Pair, ppm: i32, by: Nanos) {
        self.change(times, ppm, |[real, raw]| {
            [real.saturating_sub_unsigned(by.0).max(-times[0]), raw]
        });
    }

    /// From a time on, the clocks run right. The real-time clock is set right; the other one must not
    /// go back, and stays at the time that it shows.
    pub(super) fn correct(&mut self, times: Pair) {
        self.change(times, 0, |[_, raw]| [0, raw]);
    }

    /// Changes take effect in their order.
    fn change(&mut self, times: Pair, ppm: i32, shift: impl FnOnce(Pair) -> Pair) {
        let rate = (i64::from(ppm) << 32) / 1_000_000;
        let latest = self.segments[self.changes % COUNT].since;
        let since = [0, 1].map(|clock| times[clock].max(latest[clock]));
        let shift = shift(self.shift(since));
        self.changes += 1;
        self.segments[self.changes % COUNT] = Segment { since, shift, rate };
    }

    /// How far the clocks are ahead at a time after the latest change.
    pub(super) fn shift(&self, times: Pair) -> Pair {
        let Segment { since, shift, rate } = self.segments[self.changes % COUNT];
        let gained =
            |clock: usize| (i128::from(times[clock] - since[clock]) * i128::from(rate)) >> 32;
        [0, 1].map(|clock| shift[clock].saturating_add(gained(clock) as i64))
    }

    /// The raw time from which another change can be announced. Before it, the change after that one could overwrite
    /// the segment that is in effect.
    pub(super) fn has_room_from(&self) -> i64 {
        self.segments[(self.changes + 3) % COUNT].since[1]
    }

    /// The number of the latest segment, as processes know it.
    pub(super) fn latest(&self) -> u8 {
        self.changes as u8
    }

    /// The segments, as processes know them.
    pub(super) fn segments(&self) -> Vec<u8> {
        let numbers = |s: &Segment| [s.since, s.shift, [s.rate; 2]];
        self.segments.iter().flat_map(numbers).flatten().flat_map(i64::to_le_bytes).collect()
    }
}
