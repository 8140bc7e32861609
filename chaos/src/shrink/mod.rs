//! Shrinking minimizes a failing plan. It tries smaller plans until its budget of work is spent, and keeps the smallest one that
//! fails as reliably as the original.
//!
//! The [`passes`] only propose candidates. [`Shrinker::consider`] executes, caches, counts and accepts them, as in the
//! shrinker of Hypothesis. Campaigns, `chaos shrink` and `chaos::sim` differ only in their [`Deadline`].
//!
//! Results are read in the order of the candidates. So a plan shrinks to the same plan on any number of threads, unless
//! a time limit ends the search. `benches/shrinking` decides whether a pass or a constant stays.

mod ddmin;
#[allow(clippy::disallowed_methods, reason = "an edge: it limits the real time of a search")]
mod deadline;
mod failed;
mod goal;
mod passes;
mod replays;
mod script;
mod shrinker;
#[cfg(test)]
mod tests;
mod trials;

pub use crate::interrupt::Interrupt;
pub use deadline::Deadline;
pub use goal::Goal;
pub use passes::is_short;
pub use replays::{another_seed, measure};
pub use shrinker::PassLog;
pub use trials::{Found, Trials};

use crate::check::{Property, PropertyExt, ViolationKind, overtime_to_show};
use crate::experiment::{Rate, vary};
use crate::facts::Recorded;
use crate::finding::Failure;
use crate::plan::Plan;
use crate::targets::Targets;
use crate::world::{World, WorldKind};
use chaos_checker::Budget;
use chaos_node::Nanos;
use shrinker::{Oracle, Shrinker};

/// The budget of the linearizability checker for one candidate. A candidate that exceeds it is too complex, and is rejected.
const MAX_CONFIGURATIONS: usize = 200_000;

/// A smaller plan that fails in the same way.
pub struct Shrunk {
    pub plan: Plan,
    /// An execution of the plan that shows the violation. None if the original never failed again.
    pub execution: Option<Recorded>,
    /// How often the plan failed when it was replayed in real time.
    pub replays: Option<Rate>,
    pub passes: PassLog,
    /// If the original history could not tell a stale read from a lost write, the first later failure that did.
    pub proof: Option<Failure>,
    /// Whether the plan is minimal: no pass could remove anything more.
    pub minimal: bool,
    /// Whether a time limit or an interruption ended the search.
    pub is_out_of_time: bool,
    /// Whether a trial has mistaken a slow recovery for a missing one, so that shrinking began again with whole waits.
    pub recovers_slowly: bool,
}

impl Shrunk {
    /// How long further exact trials of this plan need to wait for recovery.
    pub fn short_wait(&self, goal: &Goal) -> Nanos {
        let Some(execution) = &self.execution else { return Nanos::MAX };
        let seen = goal.evidence(&self.plan, execution, &|| false).and_then(|seen| seen.time);
        overtime_to_show(&self.plan, goal.signature.property(), seen, execution)
    }

    fn unchanged(plan: Plan, execution: Option<Recorded>) -> Shrunk {
        let passes = PassLog::default();
        Shrunk {
            plan,
            execution,
            replays: None,
            proof: None,
            passes,
            minimal: false,
            is_out_of_time: false,
            recovers_slowly: false,
        }
    }
}

/// Shrinks a plan that shows a violation of this kind.
pub fn shrink(
    plan: &Plan,
    kind: &ViolationKind,
    world: &dyn World,
    targets: &Targets,
    deadline: &Deadline,
    progress: &mut dyn FnMut(&Plan),
) -> Shrunk {
    let progress = &mut |plan: &Plan, _: &Recorded| progress(plan);
    shrink_to((plan, None), &Goal::new(kind.clone(), None), world, targets, deadline, progress)
}

/// Shrinks a plan whose failure matches `goal`. In a deterministic mode, a `known` execution of the plan saves the first trial.
/// `progress` gets each smaller plan and its execution, both with the short wait of a trial.
pub fn shrink_to(
    (plan, known): (&Plan, Option<Recorded>),
    goal: &Goal,
    world: &dyn World,
    targets: &Targets,
    deadline: &Deadline,
    progress: &mut dyn FnMut(&Plan, &Recorded),
) -> Shrunk {
    let (plan, is_deterministic) =
        (changeable(world.complete(plan.clone())), world.kind().is_deterministic());
    let trials = Trials { world, targets, stop: &|| deadline.is_over() };
    let ((rate, execution), earlier) =
        deadline.reserving(|| match known.filter(|_| is_deterministic) {
            Some(execution) => (Rate { failed: 1, of: 1 }, Some(execution)),
            None => replays::first_failures(&plan, goal, trials),
        });
    let Some(execution) = execution else {
        let is_out_of_time = deadline.is_over();
        return Shrunk { replays: Some(rate), is_out_of_time, ..Shrunk::unchanged(plan, None) };
    };
    let (goal, failed) = goal.starting_from(&plan, execution, trials);
    let budget = Budget { configurations: MAX_CONFIGURATIONS, ..Budget::default() };
    let property = goal.signature.property();
    let mut oracle = Oracle {
        world,
        targets,
        deadline: if is_deterministic { deadline } else { &earlier },
        judge: &|plan, execution, expired| {
            goal.evidence_within(plan, execution, &Budget { expired, ..budget })
        },
        repeats: replays::repeats(rate),
        is_timed: property.is_some_and(|property| property.is_timed()),
        overtime: match world.kind() {
            WorldKind::Exact => {
                overtime_to_show(&plan, property, failed.evidence.time, &failed.execution)
            }
            WorldKind::Sim | WorldKind::Processes => Nanos::MAX,
        },
    };
    let (mut proof, mut recovers_slowly) = (None, false);
    let mut found = loop {
        let overtime = oracle.overtime;
        let progress = &mut |plan: &Plan, execution: &Recorded| {
            let plan = &plan.clone().edited(|trial| trial.limit_overtime(overtime));
            progress(plan, execution);
            proof = proof.take().or_else(|| goal.proof(plan, execution, &budget));
        };
        let mut shrinker = Shrinker::new(plan.clone(), failed.clone(), oracle, progress);
        let minimal = passes::run(&mut shrinker, property == Some(Property::SCRIPT));
        match shrinker.finish(minimal) {
            Some(found) => break Shrunk { recovers_slowly, ..found },
            None => (oracle.overtime, recovers_slowly) = (Nanos::MAX, true),
        }
    };
    found.proof = proof;
    if !is_deterministic {
        let rate = if found.plan == plan {
            rate
        } else {
            measure(&found.plan, &goal, world, targets, deadline)
        };
        found.replays = (rate.of > 0).then_some(rate);
    }
    found
}

/// Rebuilds the result of an earlier shrinking by executing its saved plan. For deterministic modes.
pub fn reproduce(plan: &Plan, goal: &Goal, trials: Trials<'_>) -> Shrunk {
    let (rate, execution) = replays::first_failures(plan, goal, trials);
    Shrunk {
        replays: execution.is_none().then_some(rate),
        ..Shrunk::unchanged(plan.clone(), execution)
    }
}

/// Whether the messages of two failed tests differ only in words with digits, such as counts, times and addresses.
pub fn have_same_words(one: &str, other: &str) -> bool {
    let is_plain = |word: &&str| !word.contains(|letter: char| letter.is_ascii_digit());
    one.split_whitespace().filter(is_plain).eq(other.split_whitespace().filter(is_plain))
}

/// Clears the annotations that hold only for the unmodified plan, so that shrinking can edit it.
fn changeable(mut plan: Plan) -> Plan {
    if let Some(machine) = &mut plan.exact.machine {
        (machine.loops, machine.minimal) = (None, false);
    }
    plan
}

fn reseeded(seed: u64, turn: u64, attempt: usize) -> u64 {
    vary::seed(seed, &format!("shrink {turn}.{attempt}"))
}
