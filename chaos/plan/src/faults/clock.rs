//! Wrong clocks. They run at the right rate again when the fault ends.
//!
//! The date of unmodified programs (`CLOCK_REALTIME`) **may** run fast or slow and jump in both directions, and is set
//! right at the end. Their `CLOCK_MONOTONIC` is **never** wrong. The clock of a node written for chaos never goes back,
//! and keeps its offset.

use super::source::{Draw, Keys, Reader, Victims, keys, one_of};
use super::strike::{Strike, Struck, Trouble};
use super::{Kind, NodeSpec, Strikes};
use chaos_network::Ppm;
use chaos_node::Nanos;
use chaos_notation::Diagnostic;
use chaos_notation::units::{Percent, Time};
use chaos_notation::{Location, Spanned};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

pub(super) const KIND: Kind = Kind {
    name: "clock",
    about: "clocks run fast or slow, or jump",
    by_default: false,
    outage: None,
};

/// Includes `majority`, because many nodes share one time server.
const VICTIMS: [NodeSpec; 4] =
    [NodeSpec::One, NodeSpec::Minority, NodeSpec::Majority, NodeSpec::Leader];

/// The most that a clock may be off its rate, in millionths.
const MOST_SKEW: u32 = 900_000;
/// Twenty years. No date may be before 1970.
const FARTHEST_BACK: Nanos = Nanos::from_secs(175_200 * 3600);

keys! {
    /// Skews clocks. Third-party software sees a wrong date (`CLOCK_REALTIME`) until the fault
    /// ends, which may set the date back. Its timeouts stay right (`CLOCK_MONOTONIC`). Real processes
    /// need x86-64 for this fault.
    pub struct ClockFile, lasts 500 ms {
        /// The affected nodes: `[one, minority, majority, leader]` by default.
        victims: Option<Victims>,
        /// The kinds of skew to sample from: all but `back` by default.
        kinds: Option<Spanned<Vec<SkewKind>>>,
        /// How much faster or slower clocks run: 20% by default, 90% at most.
        rate: Option<Spanned<Percent>>,
        /// How far clocks jump: 500ms by default.
        jump: Option<Spanned<Time>>,
        /// A `strobe` clock alternates between fast and slow at this interval: 20ms by default.
        period: Option<Spanned<Time>>,
    }
}

/// A kind of clock fault.
#[derive(Clone, Copy, Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
enum SkewKind {
    /// It runs fast.
    Fast,
    /// It runs slow.
    Slow,
    /// It leaps ahead.
    Jump,
    /// It runs fast and slow by turns.
    Strobe,
    /// It jumps back. Only for unmodified programs.
    Back,
}

impl ClockFile {
    /// Only jumps back.
    pub(super) fn back() -> ClockFile {
        ClockFile {
            kinds: Some(Spanned { value: vec![SkewKind::Back], place: Location::UNKNOWN }),
            ..ClockFile::default()
        }
    }
}

impl Keys for ClockFile {
    fn read(self, reader: &Reader<'_>) -> Result<Draw, Diagnostic> {
        let all = [SkewKind::Fast, SkewKind::Slow, SkewKind::Jump, SkewKind::Strobe];
        let kinds = reader.list("kinds", self.kinds, &all)?;
        let ppm = match self.rate {
            Some(rate) if rate.value.0.0 > MOST_SKEW => {
                let message = format!("expected at most 90%, found {}", rate.value.0);
                return Err(reader.mistake(rate.place, message));
            }
            rate => rate.map_or(200_000, |rate| rate.value.0.0.cast_signed()),
        };
        let by = self.jump.as_ref().map_or(Nanos::from_millis(500), |time| time.value.0);
        let period = self.period.as_ref().map_or(Nanos::from_millis(20), |time| time.value.0);
        let skew = |kind: &SkewKind| match kind {
            SkewKind::Fast => Skew::Rate { ppm },
            SkewKind::Slow => Skew::Rate { ppm: -ppm },
            SkewKind::Jump => Skew::Jump { by },
            SkewKind::Back => Skew::Back { by },
            SkewKind::Strobe => Skew::Strobe { ppm, period },
        };
        let skews: Vec<Skew> = kinds.iter().map(skew).collect();
        if let Some(jump) =
            self.jump.filter(|_| by > FARTHEST_BACK && skews.contains(&Skew::Back { by }))
        {
            return Err(
                reader.mistake(jump.place, format!("expected at most 20 years back, found {by}"))
            );
        }
        if let Some(period) = self.period.filter(|_| !skews.iter().all(|skew| skew.is_possible())) {
            let message = format!("expected a period of at least 100us, found {}", period.value.0);
            return Err(reader.mistake(period.place, message));
        }
        let victims = reader.victims(self.victims, &VICTIMS)?;
        Ok(Draw::new(move |rng| {
            let victims = one_of(&victims, rng);
            Clock { victims, skew: one_of(&skews, rng) }
        }))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Clock {
    pub victims: NodeSpec,
    pub skew: Skew,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Skew {
    /// The clock runs fast, or slow if `ppm` is negative.
    Rate {
        /// In millionths.
        ppm: i32,
    },
    /// It leaps ahead once, like that of a machine that was suspended.
    Jump { by: Nanos },
    /// It runs fast for a period, then slow for a period, and so on.
    Strobe { ppm: i32, period: Nanos },
    /// It is set back once, as by NTP or an operator.
    Back { by: Nanos },
}

impl Skew {
    fn is_possible(self) -> bool {
        let bounded = |ppm: i32| ppm.unsigned_abs() <= MOST_SKEW;
        match self {
            Skew::Rate { ppm } => bounded(ppm),
            Skew::Jump { .. } => true,
            Skew::Back { by } => by <= FARTHEST_BACK,
            Skew::Strobe { ppm, period } => bounded(ppm) && period >= Nanos::from_micros(100),
        }
    }
}

impl Strikes for Clock {
    fn strike(&self, strike: &mut Strike<'_>) -> Struck {
        strike.trouble(self.victims, Trouble::Clock(self.skew), &format!("clock {}", self.skew))
    }

    fn keys(&self) -> Option<Vec<String>> {
        let rate = |ppm: i32| Ppm(ppm.unsigned_abs());
        Some(vec![match self.skew {
            Skew::Rate { ppm } if ppm < 0 => format!("kinds: [slow], rate: {}", rate(ppm)),
            Skew::Rate { ppm } => format!("kinds: [fast], rate: {}", rate(ppm)),
            Skew::Jump { by } => format!("kinds: [jump], jump: {by}"),
            Skew::Back { by } => format!("kinds: [back], jump: {by}"),
            Skew::Strobe { ppm, period } => {
                format!("kinds: [strobe], rate: {}, period: {period}", rate(ppm))
            }
        }])
    }

    fn trouble(&self) -> Option<Trouble> {
        Some(Trouble::Clock(self.skew))
    }

    fn victims_mut(&mut self) -> Option<&mut NodeSpec> {
        Some(&mut self.victims)
    }

    fn is_possible(&self, _: u16) -> bool {
        self.skew.is_possible()
    }
}

impl fmt::Display for Skew {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let percent = |ppm: i32| Ppm(ppm.unsigned_abs());
        match self {
            Skew::Rate { ppm } if *ppm < 0 => write!(f, "{} slow", percent(*ppm)),
            Skew::Rate { ppm } => write!(f, "{} fast", percent(*ppm)),
            Skew::Jump { by } => write!(f, "{by} ahead"),
            Skew::Back { by } => write!(f, "{by} back"),
            Skew::Strobe { ppm, period } => {
                write!(f, "{} fast and slow in turns of {period}", percent(*ppm))
            }
        }
    }
}
