//! Chooses a plan's baseline (what is tried before the faults and required again after them), and how long it waits for recovery.

use super::Workload;
use super::script::Numbers;
use chaos_check::check::{PropertyExt, Trait};
use chaos_node::behaviour::{Api, is_idempotent};
use chaos_node::{NodeId, Operation, Rng, is_compare_and_set};
use chaos_plan::facts::probe::Stage;
use chaos_plan::plan::server::ClientRules;
use chaos_plan::plan::{Baseline, Plan, Property, Silence};
use chaos_plan::plan::{ReadNodes, Wait};

/// The maximum number of values that one operation writes. A transaction can write this many.
pub const VALUES_PER_OPERATION: u64 = 4;

/// How often in a row an operation must succeed to count as reliable.
const STREAK: u32 = 5;
/// The maximum number of concurrent reads that are sent to a node before the faults.
const CONCURRENCY: u8 = 8;

/// Adds to a plan the operations to try before the faults (its baseline), and the rules for awaiting recovery.
pub(super) fn add(mut plan: Plan, workload: &Workload) -> Plan {
    // Without a property that has a time limit, no verdict depends on the wait.
    let is_timed = plan.oracle.checks.iter().any(|check| check.definition().timed)
        || !workload.templates.is_empty()
        || plan.reads_in_transactions();
    let overtime = if is_timed { workload.overtime } else { None };
    let has_baseline = workload.is_external && !plan.target.is_clientless();
    plan.schedule.wait = Wait {
        startup: workload.startup.unwrap_or_default(),
        overtime,
        ends_at_violation: overtime.is_some()
            && workload.accepted.is_empty()
            && workload.expect.is_none(),
        awaits_convergence: has_baseline
            && overtime.is_some()
            && workload.default_settle.is_some()
            && plan.oracle.checks.iter().any(|check| check.stage() == Some(Stage::Convergence)),
        ..Wait::default()
    };
    if !has_baseline {
        return plan;
    }
    if plan.serving() > 1
        && !plan.reads_each_node()
        && workload.sampling.has_final_checks()
        && plan.oracle.checks.iter().any(|check| check.has(Trait::OfEachNode))
    {
        plan.load.read_nodes = ReadNodes::AnyThenEach;
    }
    plan.schedule.silence = silence(&plan, workload);
    Plan { baseline: baseline(&plan, workload), ..plan }
}

fn baseline(plan: &Plan, workload: &Workload) -> Baseline {
    let has_faults = !workload.faults.is_empty() || !plan.script().is_empty();
    let compares = has_faults && plan.oracle.checks.contains(&Property::RECOVERY);
    let planned = plan.operations().count();
    // Only a user's server may have data at the start. The systems that chaos knows by name start empty.
    let may_have_data = plan.target.server().is_some()
        && Api::of(&workload.profile).probe.is_some()
        && plan.oracle.checks.iter().any(|check| check.has(Trait::ComparesData));
    Baseline {
        streak: if compares { STREAK } else { 0 },
        keys: if may_have_data || plan.oracle.checks.contains(&Property::TRANSFERS) {
            plan.load.final_reads.clone()
        } else {
            Vec::new()
        },
        operations: if compares { operations(workload, plan.id.seed) } else { Vec::new() },
        concurrency: if compares { concurrency(plan, workload) } else { None },
        values_above: (Numbers::of(&workload.script).highest()
            + planned as u64 * VALUES_PER_OPERATION
            + 1)
        .next_multiple_of(1000),
        ..Baseline::default()
    }
}

/// The maximum number of concurrent reads. None if reads have side effects, each needs its own process, or the workload wants one client.
fn concurrency(plan: &Plan, workload: &Workload) -> Option<u8> {
    let is_cheap = match &plan.target.server()?.client {
        ClientRules::Http(rules) => rules.command.is_empty(),
        ClientRules::Redis => true,
        ClientRules::None | ClientRules::Program(_) | ClientRules::Maelstrom => false,
    };
    let is_serial = !workload.is_default.clients && workload.choices.clients == [1];
    let is_possible = is_cheap && !is_serial && is_idempotent(&workload.profile, &plan.load.read);
    (is_possible && workload.sampling.has_concurrent_baseline()).then_some(CONCURRENCY)
}

/// Samples whether the final test with nodes down pauses or isolates them instead of killing them: half do, if the
/// workload has such a fault. None do if it states `recovery`: a silent node takes longer to detect than a dead one.
fn silence(plan: &Plan, workload: &Workload) -> Option<Silence> {
    let (server, rng) = (plan.target.server()?, &mut Rng::stream(plan.id.seed, "silent drill"));
    if plan.drill().is_empty()
        || workload.overtime?.has_deadline
        || !workload.sampling.has_silent_drills()
        || rng.below(2) == 0
    {
        return None;
    }
    let kinds = workload.faults.iter().map(|source| source.kind);
    let allowed =
        kinds.filter(|kind| (1..=plan.nodes).all(|node| server.exposes(NodeId(node), kind)));
    rng.pick(&Vec::from_iter(allowed.filter_map(Silence::of))).copied()
}

/// The operations that are tried before the faults: those of the clients, and the final read. If writes may use up a
/// resource that clients are meant to compete for, half of the runs try only the reads.
fn operations(workload: &Workload, seed: u64) -> Vec<String> {
    let is_used = |known: &&Operation| {
        known.f == workload.final_read()
            || workload.operations.iter().any(|(it, weight)| it.f == known.f && *weight > 0)
    };
    let mut used: Vec<_> = workload.profile.operations.iter().filter(is_used).collect();
    let writes =
        !may_be_scarce(workload, &used) || Rng::stream(seed, "baseline writes").below(2) == 0;
    used.retain(|it| {
        Api::variant(it.f).is_none()
            && (it.reads || writes || workload.target.is_own_operation(it.f))
    });
    used.iter().map(|operation| operation.f.to_owned()).collect()
}

/// Whether only the first few writes may succeed, as with a limited stock, a write-once key, or a compare-and-set against nil.
fn may_be_scarce(workload: &Workload, used: &[&Operation]) -> bool {
    let (api, server) = (Api::of(&workload.profile), workload.target.server());
    let has_rules = !workload.oracle.refusals.is_empty()
        || workload.has_check_program()
        || server.and_then(|it| it.http()).is_some_and(|it| it.client_errors().next().is_some());
    let only_compares = used.iter().all(|it| it.reads || is_compare_and_set(it.f));
    has_rules || only_compares || api.profile.write.is_some_and(|f| api.creating.contains(&f))
}

#[cfg(test)]
mod tests {
    use crate::{Workload, draw, load};

    #[test]
    fn some_runs_leave_the_first_write_to_the_clients_if_only_that_may_succeed() {
        let runs_that_write = |keys: &str| {
            let workload =
                load("w", &format!("target: raft\n{keys}"), &crate::test_targets()).unwrap();
            let workload = Workload { is_external: true, ..workload };
            (0..20)
                .filter(|seed| draw::plan(&workload, *seed).baseline.operations.len() > 1)
                .count()
        };
        assert_eq!(runs_that_write(""), 20);
        assert_eq!(runs_that_write("faults: []"), 0);
        for keys in ["operations: { get: 1, cas: 1 }", "refusals: { sold out: transient }"] {
            assert!((5..=15).contains(&runs_that_write(keys)), "{keys}");
        }
    }
}
