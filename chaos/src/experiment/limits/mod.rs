//! If the test's own amount explains a failure, the run is repeated with less, and that repetition has the verdict.
//!
//! A correct system may have a [`lifetime`] of its data, a [`quota`], or a rate limit with a [`ban`]. A control without faults shows
//! that a run has exceeded such a limit. The search then keeps later runs within it, and a warning states its numbers.

mod amount;
mod ban;
pub(super) mod lifetime;
pub(super) mod quota;

pub(crate) use amount::Amount;

use super::excuses::{Settled, settle};
use super::growth::FACTOR;
use super::lab::{Lab, Purpose};
use super::vary::{episodes_begun, on_behalf_of};
use crate::check::Status;
use crate::diagnostic::Diagnostic;
use crate::finding::Case;
use crate::limit::Limit;
use crate::plan::script::Act;
use crate::plan::{Plan, PlannedOperation};
use chaos_checker::EventType;
use chaos_node::{APIS, Nanos, Op, Rng, Values};

/// How often an amount is divided.
const TRIES: u32 = 3;

/// The amount of a run that explains its failure.
#[derive(Clone, Debug)]
pub(super) enum Excess {
    /// The age of the data that was lost.
    Age(Nanos),
    /// The number of operations that succeeded before the operation `refused` no longer did.
    Operations { count: u64, refused: String },
}

/// Settles a run, and repeats it with less for as long as it exceeds a limit of the system.
pub(super) async fn settle_within(lab: &Lab, run: Case) -> Settled {
    let mut settled = settle(lab, quota::after_declared_refusal(lab, run).await).await;
    let (mut excesses, mut limits, mut bound) = (Vec::new(), Vec::new(), None);
    for _ in 0..=TRIES {
        let Settled { case, excess, .. } = &mut settled;
        let repetition = match excess.take().filter(|_| case.open().next().is_none()) {
            Some(excess) if excesses.len() < TRIES as usize => {
                let amount = *bound.insert(excess.quarter(bound));
                let Some(plan) = with_less(case, amount) else { break };
                excesses.push(excess);
                lab.repeat(Purpose::Less, case, plan).await
            }
            None if limits.is_empty() => match ban::examine(lab, case.clone()).await {
                ban::Finding::Ban(lighter, limit) => {
                    limits.push(limit);
                    Some(lighter)
                }
                ban::Finding::Run(run) => {
                    *case = run;
                    None
                }
            },
            _ => None,
        };
        let Some(repetition) = repetition else { break };
        settled = settle(lab, quota::after_declared_refusal(lab, repetition).await).await;
    }
    let Settled { case, diagnostics, .. } = &mut settled;
    if case.status() != Status::Unknown && case.open().next().is_none() {
        limits.extend(excesses.into_iter().map(|excess| excess.limit(case)));
        diagnostics.extend(limits.into_iter().map(|limit| Diagnostic::LimitFound { limit }));
    }
    settled
}

impl Excess {
    /// A quarter of this amount, or of the `earlier` bound if that was not enough.
    fn quarter(&self, earlier: Option<Amount>) -> Amount {
        match (self, earlier) {
            (Excess::Age(age), Some(Amount::Age(most))) => Amount::Age(most.min(*age) / FACTOR),
            (Excess::Age(age), _) => Amount::Age(*age / FACTOR),
            (Excess::Operations { count, .. }, Some(Amount::Operations(most))) => {
                Amount::Operations(most.min(*count) / FACTOR)
            }
            (Excess::Operations { count, .. }, _) => Amount::Operations(count / FACTOR),
        }
    }

    fn limit(self, case @ Case { execution, .. }: &Case) -> Limit {
        match self {
            Excess::Age(failed) => {
                let healed = execution.phases.recovered.unwrap_or(execution.phases.end);
                let passed = healed.saturating_sub(execution.phases.ready.unwrap_or_default());
                Limit::Lifetime { failed, passed }
            }
            Excess::Operations { count, refused } => {
                let passed = quota::served_before_refusal(case, &refused);
                Limit::Quota { failed: count, passed, operation: refused }
            }
        }
    }
}

/// The plan of a run within a bound. None if nothing can be removed.
fn with_less(Case { plan: run, execution, .. }: &Case, amount: Amount) -> Option<Plan> {
    // A plan does not show how long a restart takes or how often a step polls, so the execution decides which episodes stay.
    let mut served = execution.history.iter().filter(|event| event.kind == EventType::Ok);
    let reached = match amount {
        Amount::Age(most) => execution.phases.ready.map(|ready| ready + most),
        Amount::Operations(most) => served.nth(most as usize).map(|event| Nanos(event.time.0)),
        Amount::Load(_) => None,
    };
    let mut marks = 0;
    let episodes = episodes_begun(execution, reached).max(1);
    let early = run.script().iter().take_while(|step| {
        marks += usize::from(matches!(step.act, Act::Episode { .. }));
        marks <= episodes
    });
    let mut plan = amount.fit(run.clone().with_script(early.cloned().collect()));
    // chaos's own health checks count against a quota too. They go last, because fewer of them can miss a failure.
    let baseline = &run.baseline;
    let probes = baseline.operations.len() * baseline.streak as usize
        + 3 * usize::from(baseline.concurrency.unwrap_or(0));
    if matches!(amount, Amount::Operations(_)) && run.operations().count() < probes {
        (plan.baseline.streak, plan.baseline.concurrency) = (0, None);
    }
    (plan != *run).then(|| labelled(run, plan))
}

/// Marks a changed plan as one that the seed of `run` does not give, so that a campaign saves it.
fn labelled(run: &Plan, changed: Plan) -> Plan {
    if run.id.lineage.is_some() { changed } else { on_behalf_of(run, "repetition", changed) }
}

/// `count` operations `f` on the first key, at the start of a plan. Empty unless `f` is its read, or a write of its API.
fn repeated(plan: &Plan, f: &str, count: usize) -> Vec<PlannedOperation> {
    let Some(key) = plan.load.final_reads.first() else { return Vec::new() };
    if f == plan.load.read {
        return vec![plan.read_of(key); count];
    }
    let server = plan.target.server();
    let api = APIS.iter().find(|api| server.is_some_and(|server| server.api == api.name));
    let Some(write) = api.and_then(|api| api.operation(f)).filter(|known| !known.reads) else {
        return Vec::new();
    };
    let mut values = Values::new(plan.nodes, 1).above(plan.baseline.values_above * 2);
    let mut rng = Rng::stream(plan.id.seed, "writes");
    let planned = |_| {
        let value = (write.argument)(&mut values, &mut rng);
        PlannedOperation {
            op: Op { f: f.to_owned(), key: key.clone(), value },
            ..plan.read_of(key)
        }
    };
    (0..count).map(planned).collect()
}
