//! Linearizability with *precedences*: constraints on the order that no sequence of events can express.
//!
//! If two clients return and call again at the same timestamp, each one's operations are in order, and all other pairs
//! are concurrent. That is no interval order, which the usual search needs. Linearizability is then not local either:
//! two clients can each write one key and miss the other's write.
//!
//! The usual search ignores the precedences, so its violations are real. If it finds none, it runs again on one sequence
//! of events that keeps them all, and is stricter than the file. Only if that fails does `search` decide.

mod search;

use super::search::limits::Limits;
use super::search::partition::split;
use super::search::passes::End;
use super::search::space::Space;
use super::story::dependents::{Access, with_dependents};
use super::story::minimise::reduce;
use super::story::violation::sentence;
use super::{Budget, Reason, Unknown, Verdict, Violation};
use crate::history::{History, Moment, Operation, Outcome};
use crate::rules::NotInModel;
use search::{Decision, Problem, Task};

/// The most configurations of a search whose failure decides nothing.
const QUICK: usize = 100_000;

/// The most operations to search for a short counterexample, over all candidates.
const EFFORT: usize = 1_000_000;

/// The verdict on a history that is linearizable without its precedences, unless it is so with them too.
pub(super) fn objection(
    space: &Space<'_>,
    history: &History,
    budget: &Budget<'_>,
) -> Result<Option<Verdict>, NotInModel> {
    let earlier = history.predecessors();
    let quick = Budget { configurations: budget.configurations.min(QUICK), ..*budget };
    let strict = stricter(history, &earlier);
    if split(space, &strict)?.into_iter().all(|mut part| part.try_search(&quick) == Ok(End::Alive))
    {
        return Ok(None);
    }
    let (mut tasks, mut objects) = (Vec::new(), Vec::new());
    for (object, part) in split(space, history)?.into_iter().enumerate() {
        tasks.extend(part.case.steps.iter().map(|step| {
            let operation = part.operation(step);
            let ret = operation.complete_index.filter(|_| step.returns()).unwrap_or(u64::MAX);
            let access = Access { object, code: step.code, call: operation.invoke_index, ret };
            Task { operation: step.operation as usize, access }
        }));
        objects.push((part.space, part.case.initial));
    }
    tasks.sort_unstable_by_key(|task| task.operation);
    let mut problem = Problem { history, earlier, objects };
    Ok(match problem.decide(&tasks, Limits::of(budget)) {
        Ok(Decision::Ordered) => None,
        Ok(Decision::Impossible(wrong)) => {
            let few = minimised(&mut problem, wrong, Limits::of(&quick));
            Some(Verdict::Invalid(Box::new(violation(&problem, &few))))
        }
        Err(_) => Some(Verdict::Unknown(Unknown { key: None, reason: Reason::OwnOrder })),
    })
}

/// The history in which each operation returns before those are called that it precedes.
fn stricter(history: &History, earlier: &[Vec<usize>]) -> History {
    let (mut moments, mut has_returned) = (Vec::new(), vec![false; history.len()]);
    for moment in history.moments() {
        let own = [moment.operation()];
        for &operation in if moment.is_return() { &own[..] } else { &earlier[own[0]] } {
            if !std::mem::replace(&mut has_returned[operation], true) {
                moments.push(Moment::ret(operation));
            }
        }
        if !moment.is_return() {
            moments.push(*moment);
        }
    }
    History::of(history.operations().to_vec(), moments)
}

/// Leaves out operations for as long as the rest has no order.
fn minimised(problem: &mut Problem<'_, '_>, wrong: Vec<Task>, limits: Limits<'_>) -> Vec<Task> {
    let mut effort = 0;
    // The latest operations come first, because nothing depends on them.
    let places = |tasks: &Vec<Task>| (0..tasks.len()).rev().collect();
    reduce(wrong, places, |tasks: &Vec<Task>, some: &[usize]| {
        effort += tasks.len() + 100;
        if effort > EFFORT || limits.is_expired() {
            return None;
        }
        let is_dropped =
            with_dependents(&Vec::from_iter(tasks.iter().map(|task| task.access)), some);
        let kept = tasks.iter().zip(is_dropped).filter(|(_, is_dropped)| !is_dropped);
        match problem.decide(&Vec::from_iter(kept.map(|(task, _)| *task)), limits) {
            Ok(Decision::Impossible(fewer)) => Some(fewer),
            Ok(Decision::Ordered) | Err(_) => None,
        }
    })
}

/// `tasks` have no order, so there is at least one.
fn violation(problem: &Problem<'_, '_>, tasks: &[Task]) -> Violation {
    let all = problem.history.operations();
    let operations = Vec::from_iter(tasks.iter().map(|task| all[task.operation].clone()));
    let rank = |one: &&Operation| (one.outcome == Outcome::Ok, one.tells(), one.complete_index);
    let blamed = operations.iter().max_by_key(rank).unwrap_or(&operations[0]).clone();
    let because = "no order of the operations allows it in which each client keeps its own order";
    let (space, initial) = &problem.objects[tasks[0].access.object];
    Violation::plain(sentence(&blamed, 0, because), &blamed, operations, &space.describe(*initial))
}
