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
use super::vary::{episodes_begun, labelled};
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
/// The first pause between the requests of health checks that have used up a quota.
const CHECK_PAUSE: Nanos = Nanos::from_millis(250);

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
    let mut settled = settle_refusals(lab, run).await;
    // Fewer operations avoid a ban too, but would test far less than a lighter load.
    let is_rate_limited = ban::is_announced(&settled.case);
    if !is_rate_limited {
        settled = repeat_with_less(lab, settled).await;
    }
    match ban::examine(lab, &settled.case).await {
        ban::Finding::None if is_rate_limited => settled = repeat_with_less(lab, settled).await,
        ban::Finding::None => {}
        ban::Finding::Possible(doubted) => settled.case = doubted,
        ban::Finding::Ban(lighter, limit) => {
            settled = repeat_with_less(lab, settle_refusals(lab, lighter).await).await;
            if has_passed(&settled.case) {
                settled.diagnostics.push(Diagnostic::LimitFound { limit });
            }
        }
    }
    settled
}

async fn settle_refusals(lab: &Lab, run: Case) -> Settled {
    settle(lab, quota::after_declared_refusal(lab, run).await).await
}

/// Repeats a run for as long as it exceeds a lifetime or a quota.
async fn repeat_with_less(lab: &Lab, mut settled: Settled) -> Settled {
    let (mut excesses, mut bound) = (Vec::new(), None);
    while excesses.len() < TRIES as usize
        && settled.case.open().next().is_none()
        && let Some(excess) = settled.excess.take()
        && let Some(plan) = with_less(&settled.case, *bound.insert(excess.quarter(bound)))
        && let Some(repetition) = lab.repeat(Purpose::Less, &settled.case, plan).await
    {
        excesses.push(excess);
        settled = settle_refusals(lab, repetition).await;
    }
    if has_passed(&settled.case) {
        let limits = excesses.into_iter().map(|excess| excess.limit(&settled.case));
        settled.diagnostics.extend(limits.map(|limit| Diagnostic::LimitFound { limit }));
    }
    settled
}

fn has_passed(case: &Case) -> bool {
    case.status() != Status::Unknown && case.open().next().is_none()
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
fn with_less(case @ Case { plan: run, execution, .. }: &Case, amount: Amount) -> Option<Plan> {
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
    // While one node recovers, each round of health checks writes to the others. A deadline leaves no time for pauses.
    if matches!(amount, Amount::Operations(most) if quota::checking_writes(case) > most)
        && !run.has_deadline()
    {
        plan.baseline.pause = CHECK_PAUSE.max(baseline.pause * FACTOR);
    }
    (plan != *run).then(|| labelled(run, plan))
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
