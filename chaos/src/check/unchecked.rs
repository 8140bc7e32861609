//! What a workload of the user's server leaves unchecked, and the key that would check it.

use super::Property;
use crate::election::{self, missing_evidence};
use crate::plan::server::ServerPlan;
use crate::properties::overlap;
use crate::workload::Workload;

/// Phrases such as "expiry (`lease`)".
pub fn unchecked(workload: &Workload) -> Vec<String> {
    let Some(server) = &workload.target.server else { return Vec::new() };
    let checks = |property| workload.checks.contains(&property);
    let replicas = workload.target.serving(workload.nodes);
    let has_clients = !workload.target.is_clientless();
    let (mut all, mut optional) = (Vec::new(), Vec::new());
    if server.reports_leaders() && workload.nodes > 1 {
        all.extend(of_election(server));
        optional.extend(election::properties(server));
        optional.push(Property::ELECTION_SAFETY);
        optional.extend(overlap::is_visible(server).then_some(Property::ONE_LEADER));
    } else if has_clients && replicas > 1 && !workload.read.own_state {
        all.push("elections, if it has any (`leader` and `steps_down`)");
    }
    if checks(Property::MUTUAL_EXCLUSION) && workload.lease.is_none() {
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
