//! Decides what the baseline of a plan has.

use super::Workload;
use crate::plan::{Baseline, Plan, Property};
use chaos_node::behaviour::Api;
use chaos_node::{Nanos, Operation};

/// The most values that one operation writes: those of a transaction.
const VALUES_PER_OPERATION: u64 = 4;

pub(super) fn of(plan: &Plan, workload: &Workload) -> Baseline {
    let startup = workload.startup.unwrap_or_default();
    if !workload.is_external || plan.target.is_clientless() {
        return Baseline { startup, ..Baseline::default() };
    }
    let has_faults = !workload.faults.is_empty() || !plan.script.is_empty();
    let compares = has_faults && plan.checks.contains(&Property::RECOVERY);
    let planned: usize = plan.clients.iter().map(|client| client.operations.len()).sum();
    // Known systems start empty.
    let may_have_data = plan.target.server.is_some()
        && Api::of(&workload.profile).probe.is_some()
        && plan.checks.iter().any(|check| Property::OF_DATA.contains(check));
    Baseline {
        keys: if may_have_data { plan.final_reads.clone() } else { Vec::new() },
        operations: if compares { operations(workload) } else { Vec::new() },
        values_above: (planned as u64 * VALUES_PER_OPERATION + 1).next_multiple_of(1000),
        startup,
        observe: Nanos::ZERO,
    }
}

/// The operations of clients, and the final read. A write that decides a key for good, such as a proposal, would leave
/// nothing for the clients to compete for.
fn operations(workload: &Workload) -> Vec<String> {
    let api = Api::of(&workload.profile);
    let is_final = |f| api.profile.write == Some(f) && api.creating.contains(&f);
    let is_used = |known: &&Operation| {
        known.f == workload.read.f
            || workload.operations.iter().any(|(it, weight)| it.f == known.f && *weight > 0)
    };
    let used = api.profile.operations.iter().filter(is_used).map(|operation| operation.f);
    used.filter(|f| Api::variant(f).is_none() && !is_final(f)).map(str::to_owned).collect()
}
