//! Searches a case in passes, from cheap to thorough.

use super::case::{Case, Cut};
use super::demand::Demand;
use super::frontier::Search;
use super::guess::{PATIENCE, guess};
use super::limits::{Limits, Stop};
use super::space::{Space, StateId};
use super::walk::Walk;

/// The result of a search.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum End {
    /// A linearization exists.
    Alive,
    /// No linearization exists.
    Dead(Box<Death>),
    /// The search gave up.
    Gave(Stop),
}

/// Where the last configuration died.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Death {
    /// The return that no configuration survived.
    pub(crate) moment: usize,
    /// States that a later operation needs and that nothing can produce again.
    pub(crate) stranded: Vec<StateId>,
    /// The last point with only one configuration. Others may have been dropped because of later
    /// operations.
    pub(crate) cut: Cut,
    /// The last point with only one configuration, whatever comes later.
    pub(crate) sure: Cut,
    /// A few operations that contradict each other and end with this return, if they are known.
    pub(crate) witness: Option<Case>,
}

impl Death {
    /// A death of which only the return is known.
    pub(crate) fn at(moment: usize, case: &Case) -> Death {
        let start = Cut::start(case.initial);
        Death { moment, stranded: Vec::new(), cut: start.clone(), sure: start, witness: None }
    }
}

/// The most operations that may be open at once.
pub(crate) const MOST_SLOTS: usize = 2048;

/// Runs code with as many words in a mask as so many open operations need.
macro_rules! with_words {
    ($open:expr, $words:ident => $work:expr) => {
        match $open {
            0..=64 => with_words!(1, $words, $work),
            65..=128 => with_words!(2, $words, $work),
            129..=256 => with_words!(4, $words, $work),
            _ => with_words!($crate::linearizable::search::passes::MOST_SLOTS / 64, $words, $work),
        }
    };
    ($many:expr, $words:ident, $work:expr) => {{
        const $words: usize = $many;
        $work
    }};
}
pub(crate) use with_words;

/// Runs passes until one is certain.
pub(crate) fn run_passes(
    space: &mut Space<'_>,
    case: &Case,
    passes: &[Pass],
    limits: Limits<'_>,
) -> End {
    for pass in passes {
        if limits.is_expired() {
            return End::Gave(Stop::Expired);
        }
        let demand = Demand::of(case.steps.iter(), space.states() + 1);
        if let Some(end) = search(space, case, demand, *pass, limits) {
            return end;
        }
    }
    End::Gave(Stop::Configurations)
}

/// The passes over a plain case.
pub(crate) const ALL: [Pass; 3] = [Pass::Guess, Pass::Optimistic, Pass::Exact];

/// With so few operations, an exact search costs no more than any other.
pub(crate) const TINY: usize = 32;

/// How thoroughly a pass searches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Pass {
    /// Follows a few configurations: a beam search for any linearization.
    Guess,
    /// Borrows operations of unknown outcome without limit, see `pool`.
    Optimistic,
    /// Follows all configurations.
    Exact,
}

/// Runs one pass; `None` if its answer is not certain.
fn search(
    space: &mut Space<'_>,
    case: &Case,
    demand: Demand,
    pass: Pass,
    limits: Limits<'_>,
) -> Option<End> {
    let open = case.concurrency();
    with_words!(open, W => {
        let exact = pass != Pass::Optimistic;
        let search = Search::new(case.initial, demand, exact, limits);
        run::<W>(space, Walk::new(case, search), pass)
    })
}

fn run<const W: usize>(space: &mut Space<'_>, mut walk: Walk<'_, W>, pass: Pass) -> Option<End> {
    let passed = match pass {
        Pass::Guess => guess(space, &mut walk, PATIENCE),
        Pass::Optimistic | Pass::Exact => walk.pass_all(space),
    };
    match passed {
        Ok(()) => walk.search.is_honest().then_some(End::Alive),
        Err(Stop::Dead) => Some(dead(&walk)),
        // Another pass may need less, but not if time is up.
        Err(stop) => (pass == Pass::Exact || stop == Stop::Expired).then_some(End::Gave(stop)),
    }
}

fn dead<const W: usize>(walk: &Walk<'_, W>) -> End {
    let cut = |(at, config)| Cut::of(walk.case, at, &config, &walk.slots, &walk.search.pool);
    let sure = cut(walk.sure);
    let cut = if walk.single == walk.sure { sure.clone() } else { cut(walk.single) };
    let mut stranded = walk.search.stranded.clone();
    stranded.sort_unstable();
    stranded.dedup();
    End::Dead(Box::new(Death { moment: walk.at, stranded, cut, sure, witness: None }))
}
