//! What a workload leaves unchecked or untested.

use crate::Workload;
use chaos_check::check::PropertyExt;
use chaos_check::properties::overlap;
use chaos_logs::election::{self, missing_evidence};
use chaos_plan::diagnostic::Diagnostic;
use chaos_plan::faults::Fault;
use chaos_plan::plan::Property;
use chaos_plan::plan::server::ServerPlan;
use std::collections::BTreeSet;

/// What the workload does not check in the user's server, as phrases such as "the expiry of locks (`lease`)".
pub fn unchecked(workload: &Workload) -> Vec<String> {
    let Some(server) = workload.target.server() else { return Vec::new() };
    let checks = |property| workload.oracle.checks.contains(&property);
    let replicas = workload.target.serving(workload.nodes);
    let has_clients = !workload.target.is_clientless();
    let (mut all, mut optional) = (Vec::new(), Vec::new());
    if server.reports_leaders() && workload.nodes > 1 {
        all.extend(of_election(server));
        optional.extend(election::properties(server));
        optional.push(Property::ELECTION_SAFETY);
        optional.extend(overlap::is_visible(server).then_some(Property::ONE_LEADER));
    } else if replicas > 1 && workload.target.hides_serving_node() {
        all.push("failovers, because the client does not say which node served (`leader`, or `${address}` in place of `${addresses}`)");
    } else if has_clients && replicas > 1 && !workload.read.own_state {
        all.push("elections, if it has any (`leader` and `steps_down`)");
    }
    if checks(Property::MUTUAL_EXCLUSION) && workload.oracle.lease.is_none() {
        all.push("the expiry of locks (`lease`)");
    }
    if has_clients && replicas >= 3 && !checks(Property::AVAILABILITY) {
        all.push("the time of a failover (`failover`, with `availability` in `checks`)");
    }
    optional.extend(checks(Property::QUEUE_DELIVERY).then_some(Property::QUEUE_ONCE));
    if !workload.requested.is_empty() {
        optional.extend(workload.profile.checks.iter().filter_map(|name| Property::named(name)));
    }
    optional.retain(|property| !checks(*property) && missing_evidence(*property, server).is_none());
    optional.sort();
    optional.dedup();
    let optional =
        optional.iter().map(|property| format!("{} (`{property}` in `checks`)", property.about()));
    all.into_iter().map(str::to_owned).chain(optional).collect()
}

fn of_election(server: &ServerPlan) -> impl Iterator<Item = &'static str> {
    [
        (election::has_terms(server), "election safety, because no node reports a term (a group in `leader`, or `term` in `status`)"),
        (server.reports_step_downs(), "one node leads in the end (`steps_down`)"),
        (server.reports_followers(), "all nodes follow the leader (`follows`)"),
    ].into_iter().filter(|(is_known, _)| !is_known).map(|(_, phrase)| phrase)
}

/// The warnings for what a campaign of this workload may leave untested, such as a failover or a restart.
pub fn possible_gaps(workload: &Workload) -> BTreeSet<Diagnostic> {
    let faults: Vec<Fault> = workload.sources().flat_map(|source| source.forms()).collect();
    let mut gaps = BTreeSet::new();
    if !faults.iter().any(Fault::silences)
        || !workload.script.is_empty()
        || (workload.target.is_clientless() && !workload.target.is_election())
    {
        return gaps;
    }
    let (server, nodes) =
        (workload.target.server(), workload.sizes().into_iter().min().unwrap_or(1));
    let asks_each_node =
        workload.read.own_state || workload.oracle.checks.contains(&Property::EVENTUAL);
    let stores = workload.profile.write.is_some();
    let are_replicas = stores && !asks_each_node && server.is_some_and(|it| it.roles.len() <= 1);
    let elects = workload.oracle.checks.contains(&Property::ELECTION_SAFETY)
        || server.is_some_and(|it| it.reports_leaders());
    if nodes >= 2 && (elects || (are_replicas && !workload.target.hides_serving_node())) {
        gaps.insert(Diagnostic::NoFailover);
    }
    if workload.target.is_election() {
        return gaps;
    }
    if nodes >= 3 && are_replicas && workload.drill.is_none() && !workload.tour {
        gaps.insert(Diagnostic::NoDrill);
    }
    if workload.is_external && faults.iter().any(Fault::kills) {
        gaps.insert(Diagnostic::NoRestart);
    }
    if workload.is_external && !faults.iter().any(|fault| matches!(fault, Fault::PowerCut(_))) {
        gaps.insert(Diagnostic::FsyncUntested);
    }
    gaps
}
