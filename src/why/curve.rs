//! The share of failing futures over time, and the search for its jump.
//!
//! The search is a noisy bisection. It models the curve as one step between two unknown shares, and bisects the gap in
//! which the step is most likely, given all futures so far. So a misleading future sends it astray only for a round.

use chaos_node::Nanos;
use serde::Serialize;
use std::collections::BTreeMap;

/// Moments are multiples of this, as reports print them.
const RESOLUTION: Nanos = Nanos::from_millis(1);
/// The first round divides the run into so many intervals.
const INTERVALS: u64 = 4;
/// The futures of a moment in one round. It does not depend on the machine, so that the result does not either.
const ROUND: usize = 2;
/// A step must explain the futures so many times better than a constant share.
const EVIDENCE: f64 = 20.0;
/// The probability that the reported interval has the step, under the model.
const CREDIBLE: f64 = 0.9;
/// A smaller rise of the share is no jump.
const RISE: f64 = 0.5;
/// The evidence that the two ends of a jump must give by themselves. 0 of 2 and 2 of 2 suffice; 1 of 2 and 2 of 2 do not.
const EVIDENCE_OF_ENDS: f64 = 5.0;

/// The futures of one moment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Tally {
    pub failed: u32,
    pub passed: u32,
    /// Neither counts as failed nor as passed.
    pub unknown: u32,
    /// How many resumed from a snapshot inside the run.
    pub resumed: u32,
}

impl Tally {
    pub fn checked(self) -> u32 {
        self.failed + self.passed
    }

    pub fn all(self) -> u32 {
        self.checked() + self.unknown
    }

    pub fn share(self) -> f64 {
        f64::from(self.failed) / f64::from(self.checked().max(1))
    }
}

/// Two moments, in the time of the run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Interval {
    pub from: Nanos,
    pub to: Nanos,
}

/// By the time of the run.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Curve(pub BTreeMap<Nanos, Tally>);

/// Where and how closely to look.
pub struct Search {
    pub run: Interval,
    /// Moments of which a jump is likely, such as those of faults.
    pub suspects: Vec<Nanos>,
    /// The most futures of a moment.
    pub futures: u32,
}

impl Search {
    /// The moment of each future of the next round. None if the search is over.
    pub fn next(&self, curve: &Curve) -> Vec<Nanos> {
        let tried = |moment: &Nanos| curve.0.get(moment).map_or(0, |tally| tally.all());
        let round = |moments: &[Nanos]| -> Vec<Nanos> {
            let left = |moment| ROUND.min(self.futures.saturating_sub(tried(moment)) as usize);
            moments.iter().flat_map(|moment| vec![*moment; left(moment)]).collect()
        };
        let Interval { from, to } = self.run;
        let mut grid: Vec<Nanos> = (0..=INTERVALS)
            .map(|step| floor(from + (to - from) * step / INTERVALS).max(from))
            .collect();
        grid.dedup();
        let Some((gap, _)) = curve.step() else {
            // If all fail, only the first moment can show that they need not.
            let all_fail = curve.checked().all(|(_, tally)| tally.passed == 0);
            return round(if all_fail && !curve.0.is_empty() { &grid[..1] } else { &grid });
        };
        let jump = curve.jump().unwrap_or(gap);
        let choices = [
            self.split(gap).into_iter().collect(),
            vec![gap.from, gap.to],
            vec![jump.from, jump.to],
        ];
        choices.iter().map(|moments| round(moments)).find(|it| !it.is_empty()).unwrap_or_default()
    }

    /// The moment next to a suspect that is nearest to the middle, or else the middle.
    fn split(&self, Interval { from, to }: Interval) -> Option<Nanos> {
        let middle = floor(from + (to - from) / 2);
        let is_inside = |moment: &Nanos| from < *moment && *moment < to;
        let around = self.suspects.iter().flat_map(|at| [floor(*at), floor(*at) + RESOLUTION]);
        let suspect = around.filter(is_inside).min_by_key(|moment| moment.0.abs_diff(middle.0));
        suspect.or(Some(middle).filter(is_inside))
    }
}

fn floor(time: Nanos) -> Nanos {
    Nanos(time.0 - time.0 % RESOLUTION.0)
}

impl Curve {
    /// The moments with a future that could be checked.
    pub fn checked(&self) -> impl DoubleEndedIterator<Item = (Nanos, Tally)> {
        self.0.iter().map(|(moment, tally)| (*moment, *tally)).filter(|(_, it)| it.checked() > 0)
    }

    /// The shortest interval that likely has the step, and across which the share rises enough.
    pub fn jump(&self) -> Option<Interval> {
        let (_, likely) = self.step()?;
        let starts = self.checked().filter(|(from, _)| *from <= likely.from);
        let rises = starts.flat_map(|(from, low)| {
            let rises = move |(to, high): &(Nanos, Tally)| {
                *to >= likely.to
                    && high.share() - low.share() >= RISE
                    && odds(low, *high) >= EVIDENCE_OF_ENDS
            };
            self.checked().find(rises).map(|(to, _)| Interval { from, to })
        });
        rises.min_by_key(|it| it.to - it.from)
    }

    /// The gap between two moments that most likely has the step, and the gaps around it that likely do. None if a
    /// constant share explains the futures nearly as well.
    fn step(&self) -> Option<(Interval, Interval)> {
        let (moments, tallies): (Vec<Nanos>, Vec<Tally>) = self.checked().unzip();
        let odds = |gap: usize| odds(pooled(&tallies[..gap]), pooled(&tallies[gap..]));
        let odds: Vec<f64> = (1..moments.len()).map(odds).collect();
        let best = (0..odds.len()).max_by(|a, b| odds[*a].total_cmp(&odds[*b]))?;
        if odds[best] < EVIDENCE {
            return None;
        }
        let (mut first, mut last, all) = (best, best, odds.iter().sum::<f64>());
        while odds[first..=last].iter().sum::<f64>() < CREDIBLE * all {
            match odds[..first].iter().sum::<f64>() > odds[last + 1..].iter().sum() {
                true => first -= 1,
                false => last += 1,
            }
        }
        let gaps =
            |first: usize, last: usize| Interval { from: moments[first], to: moments[last + 1] };
        Some((gaps(best, best), gaps(first, last)))
    }
}

/// How many times better a rise explains these futures than one share for both.
fn odds(before: Tally, after: Tally) -> f64 {
    let odds = likelihood(&before) + likelihood(&after) - likelihood(&pooled(&[before, after]));
    if after.share() > before.share() { odds.exp() } else { 0.0 }
}

pub(super) fn pooled(tallies: &[Tally]) -> Tally {
    let sum = |count: fn(&Tally) -> u32| tallies.iter().map(count).sum();
    Tally { failed: sum(|it| it.failed), passed: sum(|it| it.passed), ..Tally::default() }
}

/// The logarithm of the probability of these outcomes if they have one unknown share, with Jeffreys's prior.
fn likelihood(tally: &Tally) -> f64 {
    let rising =
        |from: f64, count: u32| (0..count).map(|it| (from + f64::from(it)).ln()).sum::<f64>();
    rising(0.5, tally.failed) + rising(0.5, tally.passed) - rising(1.0, tally.checked())
}

#[cfg(test)]
mod tests {
    use super::{Curve, Interval, Search, Tally};
    use chaos_node::{Nanos, Rng};

    const CAUSE: Nanos = Nanos(1_234_567_890);

    /// Searches a run in which a future fails, or is unknown, as `fails` says.
    fn search(
        suspects: &[Nanos],
        mut fails: impl FnMut(Nanos) -> Option<bool>,
    ) -> (Option<Interval>, u32) {
        let run = Interval { from: Nanos(200_000_123), to: Nanos::from_secs(5) };
        let (search, mut curve) =
            (Search { run, suspects: suspects.to_vec(), futures: 8 }, Curve::default());
        while let moments @ [_, ..] = &search.next(&curve)[..] {
            for moment in moments {
                let tally = curve.0.entry(*moment).or_default();
                *match fails(*moment) {
                    Some(true) => &mut tally.failed,
                    Some(false) => &mut tally.passed,
                    None => &mut tally.unknown,
                } += 1;
            }
        }
        (curve.jump(), curve.0.values().map(|tally| tally.all()).sum())
    }

    #[test]
    fn a_sharp_jump_is_found_to_the_millisecond_and_sooner_at_a_suspect() {
        let exact = Interval { from: Nanos::from_millis(1234), to: Nanos::from_millis(1235) };
        let [blind, guided] =
            [&[][..], &[CAUSE]].map(|suspects| search(suspects, |at| Some(at > CAUSE)));
        assert_eq!([blind.0, guided.0], [Some(exact); 2]);
        assert!(guided.1 <= 26 && blind.1 <= 50, "{guided:?} {blind:?}");
    }

    #[test]
    fn a_noisy_jump_is_mostly_found() {
        let found = (0..200).filter(|seed| {
            let mut rng = Rng::new(*seed);
            let fails = |at| Some(rng.chance(if at > CAUSE { 900_000 } else { 100_000 }));
            search(&[], fails).0.is_some_and(|jump| jump.from < CAUSE && CAUSE < jump.to)
        });
        let found = found.count();
        assert!(found >= 170, "{found} of 200");
    }

    #[test]
    fn one_passing_future_does_not_place_a_jump() {
        let tallies = [0, 0, 1, 1, 1, 1, 2, 2, 2, 2, 2, 2, 2, 2, 2, 2];
        let tallies =
            tallies.map(|failed| Tally { failed, passed: 2 - failed, ..Tally::default() });
        let jump = Curve((0..).map(Nanos).zip(tallies).collect()).jump().unwrap();
        assert!(jump.from <= Nanos(1) && jump.to >= Nanos(6), "{jump:?}");
    }

    #[test]
    fn a_constant_or_falling_share_has_no_jump() {
        assert_eq!(search(&[], |_| Some(true)), (None, 16));
        assert_eq!(search(&[], |_| Some(false)).0, None);
        assert_eq!(search(&[], |at| Some(at < CAUSE)).0, None);
        let chance = (0..200)
            .map(Rng::new)
            .filter_map(|mut rng| search(&[], |_| Some(rng.chance(500_000))).0);
        let chance = chance.count();
        assert!(chance <= 10, "{chance} of 200");
    }

    #[test]
    fn unknown_futures_are_no_evidence() {
        assert_eq!(search(&[], |_| None).0, None);
        assert_eq!(search(&[], |at| (at > CAUSE).then_some(true)).0, None);
        let blind = Nanos::from_millis(700)..Nanos::from_millis(1300);
        let jump = search(&[], |at| (!blind.contains(&at)).then_some(at > CAUSE)).0.unwrap();
        assert!(jump.from < blind.start && jump.to >= blind.end, "{jump:?}");
    }
}
