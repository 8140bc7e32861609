//! Samples a plan from a workload and a seed.
//!
//! Each part of a plan is sampled from a random stream of its own, so that adding a fault changes no operation.

pub use super::stored::{possible_plans, saved_plan};

use super::{Workload, baseline, commands, long_fault, operations, script, strikes, variants};
use chaos_node::behaviour::Api;
use chaos_node::{Nanos, NodeId, Rng, Value};
use chaos_plan::faults::NodeSpec;
use chaos_plan::plan::is_model_program;
use chaos_plan::plan::script::ScriptStep;
use chaos_plan::plan::{
    Baseline, ClientPlan, ExactPlan, Load, Oracle, Overtime, Plan, PlanId, PlannedFault, Property,
    ReadNodes, Schedule,
};

/// The probability, in millionths, that an option which the workload does not set gets a sampled value instead of its default.
const VARIED: u32 = 500_000;

/// The probability, in millionths, that a run ends by testing one majority after another (`tour`), which is slow.
const TOURS: u32 = 250_000;

/// A default deadline lasts at least this many of the system's timeouts, as 3 s do for Raft's usual 150 ms.
const TIMEOUTS_PER_DEADLINE: u64 = 20;

/// Samples the plan of a seed.
pub fn plan(workload: &Workload, seed: u64) -> Plan {
    let mut workload = choose(workload, seed);
    let mut faults = strikes::plan(&workload, seed);
    let growth = long_fault::lengthen(&workload, seed, &mut faults);
    let faults = faults.into_iter().map(|sampled| sampled.planned).collect();
    workload.duration += growth;
    with_faults(&workload, seed, faults)
}

/// The plan of a seed, but with the given faults. The workload must already have [its sampled settings](choose).
pub fn with_faults(workload: &Workload, seed: u64, faults: Vec<PlannedFault>) -> Plan {
    let tour = tour(workload, &mut Rng::stream(seed, "tour"));
    let drill = match tour.is_empty() {
        true => drill(workload, &faults, &mut Rng::stream(seed, "drill")),
        false => Vec::new(),
    };
    let ([recovery, settle], rules) = (deadlines(workload), workload.sampling.rules());
    let plan = Plan {
        id: PlanId { workload: workload.name.clone(), seed, lineage: None, rules },
        target: workload.target.clone(),
        nodes: workload.nodes,
        load: load(workload, operations::clients(workload, &faults, seed)),
        schedule: Schedule {
            duration: workload.duration,
            network: workload.network,
            ..Schedule::default()
        },
        oracle: Oracle { recovery, settle, checks: checks(workload), ..workload.oracle.clone() },
        baseline: Baseline::default(),
        exact: ExactPlan { preemption: workload.preemption, ..ExactPlan::default() },
    };
    let script = script::unroll(workload, &mut Rng::stream(seed, "steps"));
    let mut plan = plan.with_faults(faults).with_script(script).with_drill(drill).with_tour(tour);
    plan.add_senders();
    script::add_keys(&mut plan);
    if let Some(time) = slowdown(workload) {
        // Set `failover` first: its default derives from `recovery`, but the slow options do not delay elections.
        plan.oracle.failover = plan.oracle.failover.or(plan.failover());
        plan.oracle.recovery += time;
    }
    commands::add(baseline::add(plan, workload), workload)
}

fn load(workload: &Workload, clients: Vec<ClientPlan>) -> Load {
    let is_in_program =
        |f| is_model_program(&workload.oracle.model) && workload.target.is_own_operation(f);
    let unmodelled = workload
        .profile
        .operations
        .iter()
        .filter(|operation| !operation.modelled && !is_in_program(operation.f));
    let has_own_state =
        workload.read.own_state || workload.oracle.checks.contains(&Property::EVENTUAL);
    Load {
        clients,
        policy: workload.policy,
        max_value_size: workload.max_value_size.unwrap_or(0),
        template: None,
        focus: None,
        final_reads: if workload.read.keyless { vec![Value::Nil] } else { workload.all_keys() },
        timed_keys: (workload.cold_keys > 0).then_some(workload.keys.into()),
        read_nodes: if has_own_state { ReadNodes::Each } else { ReadNodes::Any },
        read: workload.final_read().to_owned(),
        write: workload.profile.write.map(str::to_owned),
        unmodelled: unmodelled.map(|operation| operation.f.to_owned()).collect(),
    }
}

/// The plan's `recovery` and `settle`. Their defaults are extended, because any duration in the target's
/// options may be a timeout that the cluster must wait for. A default of zero is not extended.
fn deadlines(chosen: &Workload) -> [Nanos; 2] {
    let may_extend = chosen.extends_defaults && chosen.sampling.allows_for_long_timeouts();
    let stated = chosen.option_times().filter(|(name, _)| may_extend && !chosen.is_varied(name));
    let longest = stated.map(|(_, time)| time).max().unwrap_or_default();
    let least = longest.min(Overtime::LIMIT / TIMEOUTS_PER_DEADLINE) * TIMEOUTS_PER_DEADLINE;
    [
        (chosen.oracle.recovery, chosen.startup.is_some()),
        (chosen.oracle.settle, chosen.default_settle.is_some()),
    ]
    .map(
        |(usual, is_default)| {
            if is_default && usual > Nanos::ZERO { usual.max(least) } else { usual }
        },
    )
}

/// The extra time that the cluster needs to recover because of the target options that this seed has sampled.
fn slowdown(chosen: &Workload) -> Option<Nanos> {
    if !chosen.sampling.allows_for_slow_options() {
        return None;
    }
    let is_sampled =
        |name: &&str| chosen.target.options.0.contains_key(*name) && chosen.is_varied(name);
    let slow = chosen.slow_variety.iter().filter(|(names, _)| names.iter().all(is_sampled));
    slow.map(|(_, time)| *time).max()
}

/// The plan of a seed in which a script injects the faults and assigns the clients' operations. It runs for at most `duration`.
pub fn with_script(
    workload: &Workload,
    seed: u64,
    script: Vec<ScriptStep>,
    duration: Nanos,
) -> Plan {
    let empty =
        with_faults(&Workload { duration: Nanos::ZERO, ..workload.clone() }, seed, Vec::new());
    baseline::add(empty.with_duration(duration).with_script(script), workload)
}

/// The workload's checks, except those that need a target option which is turned off.
fn checks(workload: &Workload) -> Vec<Property> {
    let options = &workload.target.options.0;
    let is_off = |option: &str| options.get(option) == Some(&Value::Bool(false));
    let left_out = |check: &Property| {
        workload.conditions.iter().any(|(property, option)| property == check && is_off(option))
    };
    workload.oracle.checks.iter().copied().filter(|check| !left_out(check)).collect()
}

/// Returns the workload with one sampled value for each setting that lists several.
pub fn choose(workload: &Workload, seed: u64) -> Workload {
    fn pick<T: Clone>(from: &[T], to: &mut T, rng: &mut Rng) {
        if let Some(picked) = rng.pick(from) {
            *to = picked.clone();
        }
    }
    let rng = &mut Rng::stream(seed, "configuration");
    let mut chosen = variants::sample(workload, &mut Rng::stream(seed, "variant"));
    super::stored::use_defaults_of_sampling(&mut chosen);
    chosen.oracle.settle = chosen.oracle.settle.max(chosen.default_settle.unwrap_or_default());
    let choices = std::mem::take(&mut chosen.choices);
    pick(&choices.nodes, &mut chosen.nodes, rng);
    pick(&choices.clients, &mut chosen.clients, rng);
    pick(&choices.keys, &mut chosen.keys, rng);
    pick(&choices.every, &mut chosen.every, rng);
    pick(&choices.operations, &mut chosen.operations, rng);
    for (name, values) in choices.options {
        pick(&values, chosen.target.options.0.entry(name).or_default(), rng);
    }
    for (name, values) in chosen.variety.iter().filter(|_| workload.swarm) {
        // Each option has its own random stream, so that adding an option to a target changes no other sampled value.
        let rng = &mut Rng::stream(seed, &format!("option {name}"));
        let value = rng.pick(values).filter(|_| rng.chance(VARIED));
        chosen.target.options.0.extend(value.map(|value| (name.clone(), value.clone())));
    }
    if decides_keys(&chosen) {
        (chosen.keys, chosen.hot_keys) = (40, Some(2));
    }
    // With a `check` program, only the search's scripts add keys, so that stored seeds keep their plans.
    if chosen.varies_load() && chosen.cold_write().is_some() && !chosen.has_check_program() {
        pick(&operations::COLD_KEYS, &mut chosen.cold_keys, &mut Rng::stream(seed, "cold keys"));
    }
    chosen
}

/// Whether keys are write-once and their number is not stated. A run then needs many, or all would be written before the first fault.
fn decides_keys(workload: &Workload) -> bool {
    workload.sampling.has_final_checks()
        && workload.is_default.keys
        && workload.hot_keys.is_none()
        && workload
            .target
            .server()
            .is_some_and(|server| !server.has_one_key() && !server.client.is_none())
        && workload.profile.write.is_some_and(|f| Api::of(&workload.profile).creating.contains(&f))
}

/// Samples the nodes to kill at the end of a run, to test that the rest still serve. Empty if that test is skipped.
fn drill(workload: &Workload, faults: &[PlannedFault], rng: &mut Rng) -> Vec<NodeSpec> {
    let (nodes, options) = (workload.target.serving(workload.nodes), &workload.target.options);
    // By default, a workload without faults kills no nodes at the end either.
    let wanted = workload.drill.unwrap_or(!workload.faults.is_empty());
    let spare = match workload.profile.spare {
        Some(spare) if wanted => spare(nodes, options),
        None if workload.drill == Some(true) => NodeSpec::Minority.count(nodes),
        Some(_) | None => 0,
    };
    // Nodes that faults hit by name may have silently dropped out. Kill others, so that the quorum needs those nodes.
    if spare > 0 && workload.is_external && workload.sampling.drill_needs_victims() {
        let rules: Vec<_> =
            faults.iter().map(|it| it.fault.clone().victims_mut().copied()).collect();
        let mut others: Vec<_> = (1..=nodes).map(NodeId).map(NodeSpec::Node).collect();
        others.retain(|node| !rules.contains(&Some(*node)));
        if (spare..nodes).contains(&(others.len() as u16)) {
            rng.shuffle(&mut others);
            others.truncate(spare.into());
            return others;
        }
    }
    let victims = if rng.chance(500_000) { NodeSpec::Leader } else { NodeSpec::One };
    vec![victims; usize::from(spare)]
}

/// Samples majorities that must serve in turn while the rest are cut off. Each starts with its predecessor's last node.
fn tour(workload: &Workload, rng: &mut Rng) -> Vec<Vec<NodeId>> {
    let nodes = workload.target.serving(workload.nodes);
    let spare = workload.profile.spare.map(|spare| spare(nodes, &workload.target.options));
    let any_majority_serves = spare.is_none_or(|spare| spare >= NodeSpec::Minority.count(nodes));
    if !workload.tour || !any_majority_serves || (workload.swarm && !rng.chance(TOURS)) {
        return Vec::new();
    }
    let mut ring: Vec<NodeId> = (1..=nodes).map(NodeId).collect();
    rng.shuffle(&mut ring);
    let size = usize::from(NodeSpec::Majority.count(nodes));
    let majority = |turn| ring.iter().copied().cycle().skip(turn * (size - 1)).take(size).collect();
    (0..=ring.len()).map(majority).collect()
}

/// Samples an item, with a probability proportional to its weight.
pub fn weighted<'a, T>(mix: &[(&'a T, u32)], rng: &mut Rng) -> &'a T {
    let total: u64 = mix.iter().map(|(_, weight)| u64::from(*weight)).sum();
    let mut left = rng.below(total);
    for (operation, weight) in mix {
        match left.checked_sub(u64::from(*weight)) {
            None => return operation,
            Some(rest) => left = rest,
        }
    }
    unreachable!("a draw below the total weight lies within one of the weights")
}

#[cfg(test)]
mod tests {
    use super::{plan, saved_plan};
    use crate::{Sampling, Workload, load};
    use chaos_node::{Nanos, Value};
    use chaos_plan::plan::Plan;
    use std::collections::BTreeSet;

    fn workload(text: &str) -> Workload {
        load("w.yaml", text, &crate::test_targets()).unwrap_or_else(|mistake| panic!("{mistake}"))
    }

    fn first_plan(workload: &Workload, seed: u64) -> Plan {
        plan(&Workload { sampling: Sampling::V1, ..workload.clone() }, seed)
    }

    #[test]
    fn the_same_seed_gives_the_same_bytes() {
        let workload = workload("target: raft");
        let bytes = |seed| serde_json::to_string(&plan(&workload, seed)).unwrap();
        assert_eq!(bytes(7), bytes(7));
        assert_ne!(bytes(7), bytes(8));
    }

    #[test]
    fn a_check_is_left_out_if_its_option_is_off() {
        let leadership = |text: &str| {
            let checks = plan(&workload(text), 7).oracle.checks;
            checks.iter().any(|check| check.name() == "leadership")
        };
        // Otherwise seeds draw them.
        let on = "target: { name: raft, options: { pre_vote: true, check_quorum: true } }";
        assert!(leadership(on));
        let off = &on.replace("pre_vote: true", "pre_vote: false");
        assert!(!leadership(off));
        assert!(leadership(&format!("{off}\nchecks: [leadership]")), "the workload asks for it");
    }

    #[test]
    fn a_program_gets_only_the_options_that_the_workload_sets() {
        let options = |target: &str| -> BTreeSet<String> {
            let workload =
                workload(&format!("target: {{ name: raft, options: {{ max_batch: 7 }}{target} }}"));
            let plans = (0..32).map(|seed| plan(&workload, seed));
            plans.flat_map(|plan| plan.target.options.0.into_keys()).collect()
        };
        assert!(options("").contains("batch_bytes"));
        assert_eq!(options(", program: [./my-node]"), BTreeSet::from(["max_batch".to_owned()]));
    }

    #[test]
    fn a_saved_seed_keeps_its_plan() {
        let (same, other) =
            (workload("target: raft\nfaults: [kill: {}]"), workload("target: raft"));
        let differs = |seed: &u64| first_plan(&same, *seed) != plan(&same, *seed);
        let seed = (0..20).find(differs).expect("the first rules had many fault-free runs");
        for saved in [first_plan(&same, seed), plan(&same, seed)] {
            assert_eq!(saved_plan(&other, seed, &saved.fingerprint()), None);
            assert_eq!(saved_plan(&same, seed, &saved.fingerprint()), Some(saved));
        }
    }

    #[test]
    fn the_default_deadline_grows_with_the_times_in_the_options() {
        let slow = |timeout: &str, keys: &str| {
            let options = format!("{{ election_timeout: {timeout} }}");
            workload(&format!("target: {{ name: raft, options: {options} }}\nswarm: false\n{keys}"))
        };
        let seconds =
            |timeout, keys| plan(&slow(timeout, keys), 1).oracle.recovery.as_millis() / 1000;
        assert_eq!(["60ms", "150ms", "1s", "59m"].map(|it| seconds(it, "")), [3, 3, 20, 360]);
        assert_eq!(seconds("1s", "recovery: 2s"), 2);
        assert_eq!(seconds("1s", "expect: recovery"), 3);
        let failover = |keys| plan(&slow("3s", keys), 1).failover();
        assert_eq!(
            ["", "failover: 1s"].map(failover),
            [20, 1].map(|it| Some(Nanos::from_secs(it)))
        );

        assert_eq!(plan(&slow("1s", ""), 1).oracle.settle, Nanos::ZERO);

        let saved = plan(&Workload { sampling: Sampling::V6, ..slow("1s", "") }, 1);
        assert_eq!(saved.oracle.recovery, Nanos::from_secs(3));
        assert_eq!(saved_plan(&slow("1s", ""), 1, &saved.fingerprint()), Some(saved));
    }

    #[test]
    fn a_plan_survives_its_file() {
        let plan = plan(&workload("target: raft"), 7);
        let text = serde_json::to_string(&plan).unwrap();
        assert_eq!(serde_json::from_str::<Plan>(&text).unwrap(), plan);
    }

    #[test]
    fn faults_end_with_the_duration_and_are_in_order() {
        let workload = workload("target: raft\nswarm: false");
        for seed in 0..50 {
            let plan = plan(&workload, seed);
            assert!(
                plan.faults().iter().all(|fault| fault.at + fault.lasts <= plan.schedule.duration)
            );
            assert!(plan.faults().is_sorted_by_key(|fault| fault.at));
            assert!(!plan.faults().is_empty());
        }
    }

    #[test]
    fn no_fault_strikes_in_the_calm_time() {
        let workload = workload("target: raft\nduration: 3s\ncalm: 1s\nswarm: false");
        let plan = plan(&workload, 1);
        let end = Nanos::from_secs(2);
        assert!(plan.faults().iter().all(|fault| fault.at + fault.lasts <= end));
        assert!(!plan.faults().is_empty());
        assert!(plan.load.clients.iter().flat_map(|c| &c.operations).any(|op| op.at > end));
    }

    #[test]
    fn removing_a_fault_changes_no_operation() {
        let with = plan(&workload("target: raft"), 3);
        let without = plan(&workload("target: raft\nfaults: []"), 3);
        assert_eq!(with.load.clients, without.load.clients);
        assert!(without.faults().is_empty());
    }

    #[test]
    fn a_swarm_turns_each_kind_on_and_off() {
        let workload = workload("target: raft");
        let kinds = |seed| -> BTreeSet<&str> {
            plan(&workload, seed).faults().iter().map(|fault| fault.fault.kind()).collect()
        };
        let all: Vec<_> = (0..100).map(kinds).collect();
        for kind in ["kill", "pause", "partition", "links"] {
            let on = all.iter().filter(|kinds| kinds.contains(kind)).count();
            assert!((30..=80).contains(&on), "{kind} is on in {on} of 100 runs");
        }
    }

    #[test]
    fn clients_work_at_the_stated_rate() {
        let plan = plan(&workload("target: raft\nrate: 200/s\nduration: 10s"), 1);
        let count: usize = plan.load.clients.iter().map(|client| client.operations.len()).sum();
        assert!((1_800..=2_200).contains(&count), "{count}");
        assert!(plan.load.clients.iter().all(|c| c.operations.is_sorted_by_key(|op| op.at)));
        assert!(
            plan.load
                .clients
                .iter()
                .flat_map(|c| &c.operations)
                .all(|op| op.at < Nanos::from_secs(10))
        );
    }

    #[test]
    fn hot_keys_move_from_the_first_keys_to_the_last() {
        let text = "target: raft\nclients: 1\nkeys: 12\nhot_keys: 3\nduration: 10s";
        let plan = plan(&workload(text), 1);
        for second in 0..10 {
            let during = Nanos::from_secs(second)..Nanos::from_secs(second + 1);
            let operations =
                plan.load.clients[0].operations.iter().filter(|it| during.contains(&it.at));
            let used: BTreeSet<_> = operations.map(|it| it.op.key.clone()).collect();
            let hot = (second + 1..=second + 3).map(|number| Value::Text(format!("k{number}")));
            assert_eq!(used, hot.collect());
        }
        assert_eq!(plan.load.final_reads.len(), 12);
    }

    #[test]
    fn hot_keys_change_nothing_if_all_keys_are_hot() {
        assert_eq!(plans(&format!("{SWARM}hot_keys: 9")), plans(SWARM));
    }

    const SWARM: &str = "\
target: { name: raft, options: { pre_vote: [true, false], snapshot_every: 7 } }
nodes: [3, 5]
clients: [2, 4]
keys: [1, 9]
rate: [50/s, 100/s]
operations: [{ get: 1 }, { put: 1, append: 2 }]
";

    fn plans(text: &str) -> Vec<Plan> {
        let workload = workload(text);
        (0..64).map(|seed| plan(&workload, seed)).collect()
    }

    fn seen<T: Ord>(of: impl Fn(&Plan) -> T) -> BTreeSet<T> {
        plans(SWARM).iter().map(of).collect()
    }

    #[test]
    fn each_seed_draws_one_value_of_each_list() {
        assert_eq!(seen(|plan| plan.nodes), BTreeSet::from([3, 5]));
        assert_eq!(seen(|plan| plan.load.clients.len()), BTreeSet::from([2, 4]));
        assert_eq!(seen(|plan| plan.load.final_reads.len()), BTreeSet::from([1, 9]));
        let option =
            |name: &'static str| move |plan: &Plan| plan.target.options.0[name].to_string();
        assert_eq!(seen(option("pre_vote")).len(), 2);
        assert_eq!(seen(option("snapshot_every")).len(), 1);
        assert_eq!(
            seen(|plan| (plan.nodes, plan.load.clients.len(), plan.load.final_reads.len())).len(),
            8
        );
    }

    #[test]
    fn seeds_draw_the_options_that_the_file_leaves_open() {
        let seen = |text: &str, name: &str| -> BTreeSet<Option<Value>> {
            plans(text).iter().map(|plan| plan.target.options.0.get(name).cloned()).collect()
        };
        let open = seen("target: raft", "vote_file");
        assert!(open.contains(&None) && open.len() > 1, "{open:?}");
        let set = "target: { name: raft, options: { vote_file: 7 } }";
        assert_eq!(seen(set, "vote_file"), BTreeSet::from([Some(Value::Int(7))]));
        for fixed in ["target: raft\nswarm: false", "target: raft\nsteps: [heal]"] {
            assert_eq!(seen(fixed, "vote_file"), BTreeSet::from([None]));
        }
    }

    #[test]
    fn a_run_has_the_operations_of_one_choice() {
        for plan in plans(SWARM) {
            let operations = plan.load.clients.iter().flat_map(|client| &client.operations);
            let kinds: BTreeSet<&str> = operations.map(|operation| &*operation.op.f).collect();
            assert!(!kinds.contains("get") || kinds.len() == 1, "{kinds:?}");
        }
    }

    #[test]
    fn a_list_of_one_value_is_that_value() {
        let one = "target: { name: raft, options: { pre_vote: false } }\nnodes: 3\nkeys: 2\n";
        let listed =
            "target: { name: raft, options: { pre_vote: [false] } }\nnodes: [3]\nkeys: [2]\n";
        assert_eq!(plans(one), plans(listed));
        let value = &plans(listed)[0].target.options.0["pre_vote"];
        assert_eq!(*value, Value::Bool(false));
    }
}
