//! Waits for the election of the user's server, before the faults and after them.

use super::slow_start;
use crate::process::cluster::context::TICK;
use crate::process::cluster::state::Cluster;
use chaos_node::{NodeId, Observation};
use chaos_plan::election::STEADY;
use chaos_plan::facts::probe::{Samples, Stage};
use chaos_plan::plan::{Plan, Property};
use chaos_run::driver::{Pace, Wait};
use std::collections::BTreeSet;
use tokio::time::sleep;

/// Waits for the first leader, so that a wrong rule is not taken for a bug. The inner error says why there is none.
pub(super) async fn first_leader(cluster: &mut Cluster) -> Result<Result<(), String>, String> {
    let site = cluster.context.site.clone();
    let Some(server) = &site.spec.target.server else { return Ok(Ok(())) };
    if !server.is_election() && !server.reports_step_downs() {
        return Ok(Ok(()));
    }
    let is_decided = |cluster: &Cluster| {
        cluster.has_crashed()
            || cluster.nodes.election.as_ref().is_none_or(|it| it.observer.has_leader())
    };
    cluster.until(sleep(server.patience.into()), is_decided).await?;
    slow_start::wait(cluster, is_decided).await?;
    Ok(match &cluster.nodes.election {
        Some(election) if !election.observer.has_leader() => {
            let why = election.observer.wrong_names().or(election.last_status.clone());
            let why = why.unwrap_or_else(|| election.rules.why_no_leader());
            Err(format!("no node reported that it leads: {why}"))
        }
        _ => Ok(()),
    })
}

/// Waits until the election is over or its time is, and records when that was. The properties decide which.
pub(super) async fn settle(cluster: &mut Cluster, plan: &Plan, wait: Wait) -> Result<(), String> {
    let (began, mut since) = (cluster.now(), None);
    let outsiders = outsiders(cluster, plan);
    let mut presumptions = None;
    loop {
        cluster.catch_up()?;
        let Some(election) = &cluster.nodes.election else { break };
        let live = cluster.nodes.iter().filter(|node| {
            !outsiders.contains(&node.id) && !node.is_killed() && node.crashed().is_none()
        });
        let (live, now): (Vec<NodeId>, _) = (live.map(|node| node.id).collect(), cluster.now());
        let count = election.observer.presumptions();
        let is_contested = presumptions.replace(count).is_some_and(|before| before != count);
        // An old status would look like an overlap of leaders.
        if let Some(overdue) = wait.overdue(Stage::Election, now)
            && !plan.checks.contains(&Property::ONE_LEADER)
        {
            election.slow_down(Pace::Poll.pause(overdue.waited).min(STEADY).into());
        }
        if !is_contested && election.observer.is_settled(&live, &plan.checks) {
            let steady = now - *since.get_or_insert(now);
            // A split brain may recur, and no client would notice.
            let may_recur = plan.target.is_election() && election.observer.has_overlapped();
            if steady >= STEADY * 5 || (!may_recur && (steady >= STEADY || now >= wait.last())) {
                break;
            }
            cluster.until(sleep(TICK.into()), |_| false).await?;
            continue;
        }
        since = None;
        if now >= wait.usual
            && let Some(reason) = election.observer.wrong_rule()
        {
            cluster.inconclusive(reason);
            break;
        }
        // A leader that has exited never steps down, so overtime would decide nothing.
        let wait =
            if election.observer.is_in_doubt(&live) { wait.without_overtime() } else { wait };
        if !cluster.retry(Stage::Election, wait, Pace::Poll, now).await? {
            break;
        }
    }
    let (settled, before, after) = (since.unwrap_or(cluster.now()), Vec::new(), Vec::new());
    let samples =
        Samples { stage: Stage::Election, began, settled, before, after, unfinished: outsiders };
    cluster.record(NodeId(1), samples);
    Ok(())
}

/// The nodes of roles that take no part in the election, such as a gateway: none of them has ever reported on it.
fn outsiders(cluster: &Cluster, plan: &Plan) -> BTreeSet<NodeId> {
    let role = |node| Some(&plan.target.server.as_ref()?.role_of(node)?.name);
    let reports = cluster
        .context
        .recorder
        .trace()
        .iter()
        .filter(|it| matches!(it.observation, Observation::Role { .. }));
    let voters: BTreeSet<_> = reports.map(|it| role(it.node)).collect();
    (1..=plan.nodes).map(NodeId).filter(|node| !voters.contains(&role(*node))).collect()
}
