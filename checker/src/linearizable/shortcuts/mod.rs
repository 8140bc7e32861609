//! Decides a case. Common objects have faster algorithms than a search. This file sets their order.

mod collection;
pub(crate) mod element;
pub(crate) mod growth;
mod resolve;
mod snapshots;
mod zones;

use super::search::case::{Case, Cut};
use super::search::limits::{Limits, Stop};
use super::search::partition::Partition;
use super::search::passes::{ALL, Death, End, Pass, TINY, run_passes};
use super::search::space::{Space, StateId};
use collection::Short;
use resolve::resolve;
use zones::{Ambiguity, Judged};

impl Partition<'_> {
    /// Searches the whole partition, with the fast algorithm for collections if it applies. The
    /// caller has checked the concurrency.
    pub(crate) fn search(&mut self, limits: Limits<'_>) -> End {
        match collection::check(self, limits) {
            Some(Short::Valid) => End::Alive,
            Some(Short::Late) => End::Gave(Stop::Expired),
            Some(Short::Invalid(death)) => End::Dead(death),
            None => decide(&mut self.space, &self.case, limits),
        }
    }
}

/// So many configurations are tried before a case is resolved, which takes about as long as a
/// search with them.
const FEW: usize = 64;

/// Decides a case. The caller has checked that [`MOST_SLOTS`](super::search::passes::MOST_SLOTS) suffice.
///
/// If all hints are complete, see [`decide_plain`]. Otherwise the model has to be asked about every step,
/// and shortcuts come first:
/// 1. [`growth`] decides objects that only grow.
/// 2. [`snapshots`] finds the linearizations of most other sets.
/// 3. An exact search often needs only a few configurations.
/// 4. One [`element`] of a set may be wrong on its own. If none is, `snapshots` tries harder.
/// 5. `resolve` rewrites appends as actions with complete hints.
/// 6. Otherwise a guess comes first, and then an exact search. The optimistic pass is left out,
///    because borrowing without limit could lead to new states without end.
pub(crate) fn decide(space: &mut Space<'_>, case: &Case, limits: Limits<'_>) -> End {
    if case.is_plain() {
        return decide_plain(space, case, limits);
    }
    if let Some(end) = growth::judge(space, case, limits) {
        return end;
    }
    if snapshots::finds(space, case, snapshots::NARROW, limits) {
        return End::Alive;
    }
    let few = Limits { configurations: limits.configurations.min(FEW), ..limits };
    match run_passes(space, case, &[Pass::Exact], few) {
        End::Gave(Stop::Configurations) => {}
        end => return end,
    }
    if let Some(end) = element::refute(space, case, limits) {
        return end;
    }
    if snapshots::finds(space, case, snapshots::WIDE, limits) {
        return End::Alive;
    }
    match resolve(space, case, limits) {
        Some(ways) => run_ways(space, case, &ways, limits),
        None => run_opaque(space, case, limits),
    }
}

/// From so many operations on, a contradiction is reported without a search.
const LONG: usize = 1024;

/// Decides a case in which all hints are complete: by [`zones`] if values do not repeat, and otherwise in passes
/// from cheap to thorough, see [`Pass`].
///
/// A short case is searched even if it is known to be dead, because the search finds the possible states and a late
/// point for the counterexample to begin at.
fn decide_plain(space: &mut Space<'_>, case: &Case, limits: Limits<'_>) -> End {
    let is_long = case.steps.len() >= LONG;
    let ambiguity = if is_long { Ambiguity::Relax } else { Ambiguity::GiveUp };
    match zones::judge(space, case, ambiguity, limits) {
        Judged::Alive => End::Alive,
        Judged::Dead(death) if is_long => End::Dead(death),
        Judged::Dead(death) => match run_passes(space, case, &ALL, limits) {
            End::Gave(_) => End::Dead(death),
            end => end,
        },
        Judged::Unclear => run_passes(space, case, &ALL, limits),
    }
}

/// Searches a case in which the model has to be asked. The guess gets only a part of the memory,
/// because the states that it discovers stay.
fn run_opaque(space: &mut Space<'_>, case: &Case, limits: Limits<'_>) -> End {
    let part = Limits { bytes: limits.bytes / 4, ..limits };
    match run_passes(space, case, &[Pass::Guess], part) {
        End::Gave(Stop::Bytes | Stop::Configurations) => {
            run_passes(space, case, &[Pass::Exact], limits)
        }
        end => end,
    }
}

/// Whether a case certainly has no linearization. Cheaper than [`decide`], because it does not matter
/// where the search dies.
pub(crate) fn is_dead(space: &mut Space<'_>, case: &Case, limits: Limits<'_>) -> bool {
    let end = match case.is_plain() && case.steps.len() <= TINY {
        true => run_passes(space, case, &[Pass::Exact], limits),
        false => decide(space, case, limits),
    };
    matches!(end, End::Dead(_))
}

/// Searches the alternatives that a case was resolved to. It is linearizable if one of them is.
fn run_ways(space: &mut Space<'_>, case: &Case, ways: &[Case], limits: Limits<'_>) -> End {
    let (mut gave, mut latest) = (None, None::<Box<Death>>);
    for way in ways {
        // The operations of a resolved case depend on each other, so a few of them are no witness.
        let end = match zones::judge(space, way, Ambiguity::GiveUp, limits) {
            Judged::Alive => End::Alive,
            Judged::Dead(_) | Judged::Unclear => run_passes(space, way, &ALL, limits),
        };
        match end {
            End::Alive => return End::Alive,
            gave @ End::Gave(Stop::Expired) => return gave,
            End::Gave(stop) => gave = Some(stop),
            End::Dead(death) if latest.as_ref().is_none_or(|last| last.moment < death.moment) => {
                latest = Some(death);
            }
            End::Dead(_) => {}
        }
    }
    match (gave, latest) {
        (None, Some(death)) => End::Dead(as_it_was(space, case, death, ways.len() == 1)),
        (gave, _) => End::Gave(gave.unwrap_or(Stop::Configurations)),
    }
}

/// Translates the death of a resolved case back to the case as it was.
fn as_it_was(
    space: &Space<'_>,
    case: &Case,
    mut death: Box<Death>,
    is_only_way: bool,
) -> Box<Death> {
    // A resolved operation of unknown outcome can do only a part of what the original can.
    let elsewhere = space.states() as StateId;
    for cut in [&mut death.cut, &mut death.sure] {
        cut.spent.retain(|step| case.steps[*step].returns());
        if cut.state == elsewhere || !is_only_way {
            *cut = Cut::start(case.initial);
        }
    }
    death
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{History, Value};
    use crate::linearizable::search::partition::partitions;
    use crate::linearizable::story::explain::possible;
    use crate::rules::KeyValue;
    use crate::testing::three_clients;

    const LIMITS: Limits<'_> =
        Limits { configurations: 100_000, bytes: 1 << 30, expired: &|| false };

    fn random(seed: u64) -> History {
        let text = |at: u64| Value::from(["1", "2", "21", "1,", "2,", "21,", "211,"][at as usize]);
        let call = |below: &mut dyn FnMut(u64) -> u64| match below(8) {
            0 => ("delete", Value::Nil),
            1 => ("put", text(below(3))),
            2 => ("cas", Value::list([text(below(7)), text(below(3))])),
            3 | 4 => ("append", text(3 + below(3))),
            _ => ("get", Value::Nil),
        };
        let ret = |below: &mut dyn FnMut(u64) -> u64, f: &str, input| match f {
            "get" => text(below(7)),
            "cas" if below(2) == 0 => Value::Bool(false),
            _ => input,
        };
        three_clients(seed, 18, call, ret)
    }

    /// Resolves directly, because `check` decides such short histories before that.
    #[test]
    fn a_resolved_case_has_the_same_verdict() {
        let (mut alive, mut dead, mut several) = (0, 0, 0);
        for seed in 0..20_000 {
            let (history, model) = (random(seed), KeyValue::default());
            let mut parts = partitions(&model, &history).unwrap();
            let Some(part) = parts.first_mut() else { continue };
            let (space, case) = (&mut part.space, &part.case);
            let Some(ways) = resolve(space, case, LIMITS) else { continue };
            let lives = run_ways(space, case, &ways, LIMITS) == End::Alive;
            assert_eq!(lives, possible(space, case, LIMITS).is_none(), "seed {seed}");
            *(if lives { &mut alive } else { &mut dead }) += 1;
            several += u32::from(ways.len() > 1);
        }
        assert!(alive.min(dead).min(several) > 100, "{alive} {dead} {several}");
    }
}
