//! A rate limiter may ban a client for longer than a run waits, as when the requests that queued up in a pause arrive at once.
//!
//! A refusal is such a ban if a burst without faults provokes it, if a lighter load avoids it, and if it ends by itself. Without
//! the last condition, a leak that needs a burst would pass.

use super::amount::Amount;
use super::quota::extra_requests;
use super::{TRIES, repeated};
use crate::check::control::{self, Refusal};
use crate::check::{Property, Status};
use crate::experiment::excuses::{awaited, without_faults};
use crate::experiment::growth::FACTOR;
use crate::experiment::lab::{Lab, Purpose};
use crate::experiment::vary::{labelled, on_behalf_of};
use crate::finding::{Case, Failure};
use crate::limit::Limit;
use crate::plan::{ClientPlan, Overtime, Plan};
use chaos_node::Nanos;
use std::cmp::Reverse;

const TOO_MANY_REQUESTS: u16 = 429;
/// The time within which a ban must end, unless advancing the date ends it.
const LONGEST_BAN: Nanos = Nanos::from_secs(3 * 3600);
/// How long a trial waits for recovery if it only has to show whether the client is refused.
const SHORT_WAIT: Nanos = Nanos::from_secs(10);
/// The clients of a burst, if they are connections and if they are processes.
const BURST_CLIENTS: (usize, usize) = (64, 8);
const BURST_TIME: Nanos = Nanos::from_secs(3);

pub(super) enum Finding {
    None,
    /// The run, which is now unknown, because real time cannot show whether its ban ends.
    Possible(Case),
    /// The repetition under a lighter load, which has the verdict.
    Ban(Case, Limit),
}

pub(super) async fn examine(lab: &Lab, run: &Case) -> Finding {
    let (suspects, is_deterministic) = (awaited(run), lab.context.world.is_deterministic());
    let is_suspect =
        |failure: &Failure| failure.property().is_some_and(|own| suspects.contains(&own));
    // A ban that begins before the first write leaves a run unknown.
    let is_in_doubt =
        run.open().next().is_some() || (is_deterministic && run.status() == Status::Unknown);
    let may_be_banned =
        is_in_doubt && run.open().all(is_suspect) && run.plan.target.server().is_some();
    if may_be_banned
        && let Some(refusal) = control::refusal(&run.execution)
        && (is_announced(run) || is_provoked(lab, run, &refusal).await)
        && let Some((divisor, lighter)) = avoiding(lab, run, &refusal).await
    {
        let Refusal { operation, reason, .. } = &refusal;
        let reason = format!(
            "`{operation}` is refused under the full load, but not under 1/{divisor} of it: {reason}. \
             Only `--exact` can wait until such a ban ends"
        );
        let doubted = run.clone().doubting(&suspects, &reason, &lab.context.accepted);
        if !is_deterministic {
            return Finding::Possible(doubted);
        } else if let Some(lasted) = length(lab, run, &refusal).await {
            lab.supersede(&doubted, &lighter);
            let (divisor, operation) = (Reverse(divisor), refusal.operation);
            return Finding::Ban(lighter, Limit::Ban { divisor, lasted, operation });
        }
    }
    Finding::None
}

/// Whether a run ends with the HTTP status of a rate limit.
pub(super) fn is_announced(run: &Case) -> bool {
    control::refusal(&run.execution).is_some_and(|own| own.status == Some(TOO_MANY_REQUESTS))
}

/// Whether a case ends with a refusal of the same status.
fn is_refused(case: &Case, refusal: &Refusal) -> bool {
    control::refusal(&case.execution).is_some_and(|own| own.status == refusal.status)
}

/// Executes a trial whose failures say nothing about the system, because its wait or its load is not the workload's.
async fn execute(lab: &Lab, plan: Plan) -> Option<Case> {
    let trial = lab.execute(Purpose::Ban, plan).await?;
    lab.discard(Purpose::Ban);
    Some(trial)
}

/// Whether a burst gets the refusal without any fault. Clients wait for their responses, and so are slower than a queue of
/// requests at a paused node. The burst makes up for that with several times the run's requests.
async fn is_provoked(lab: &Lab, run: &Case, refusal: &Refusal) -> bool {
    let mut plan = without_faults(run).with_checks(vec![Property::RECOVERY]);
    let burst = repeated(&plan, &refusal.operation, extra_requests(run, 0) * FACTOR as usize);
    let clients = if plan.target.has_client_program() { BURST_CLIENTS.1 } else { BURST_CLIENTS.0 };
    let share = burst.len().div_ceil(clients).max(1);
    plan.load.clients =
        burst.chunks(share).map(|own| ClientPlan { operations: own.to_vec() }).collect();
    plan.schedule.duration = BURST_TIME;
    execute(lab, plan).await.is_some_and(|control| is_refused(&control, refusal))
}

/// The repetition with the heaviest load that avoids the refusal, and the number by which that load was divided.
async fn avoiding(lab: &Lab, run: &Case, refusal: &Refusal) -> Option<(u64, Case)> {
    for divisor in (1..=TRIES).map(|power| FACTOR.pow(power)) {
        let mut plan = Amount::Load(divisor).fit(run.plan.clone());
        if plan == run.plan {
            return None;
        }
        plan.schedule.wait.restore();
        plan.schedule.wait.shorten(SHORT_WAIT);
        let lighter = execute(lab, labelled(&run.plan, plan)).await?;
        if !is_refused(&lighter, refusal) {
            return Some((divisor, lighter));
        }
    }
    None
}

/// How long the refusal lasts if the run waits for hours, with ever longer pauses. None if it does not end.
async fn length(lab: &Lab, run: &Case, refusal: &Refusal) -> Option<Nanos> {
    let mut plan = run.plan.clone().with_checks(vec![Property::RECOVERY]);
    plan.schedule.wait.overtime = Some(Overtime { limit: LONGEST_BAN, has_deadline: false });
    plan.schedule.wait.whole_limit = None;
    let waited = execute(lab, on_behalf_of(&run.plan, "long wait", plan)).await?;
    // A run that was banned before its first write has no verdict, even if its final reads succeed.
    let has_read =
        refusal.operation == run.plan.load.read && waited.execution.phases.recovered.is_some();
    let has_ended =
        waited.status() == Status::Valid || (has_read && waited.execution.trouble.is_some());
    has_ended.then(|| waited.execution.phases.end.saturating_sub(refusal.since))
}
