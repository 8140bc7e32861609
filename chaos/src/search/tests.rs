//! These campaigns execute nothing: a function makes up the result of each plan.

use super::{Memory, Progress, RunResult, SWEEP, Scope, Search, Slot, added_kinds, sweep_length};
use crate::check::{Status, check};
use crate::diagnostic::Diagnostic;
use crate::experiment::{Probe, Spent};
use crate::facts::machine_log::{Feature, Sighting};
use crate::faults::Fault;
use crate::faults::http::Outcome;
use crate::plan::script::Act;
use crate::plan::{Moment, Overtime, Plan};
use crate::workload::{Sampling, Workload, draw, load};
use crate::world::WorldKind::{self, Exact, Processes};
use chaos_node::{Nanos, NodeId, Rng};
use chaos_property::{ScriptEnd, Timeline};
use std::collections::{BTreeMap, BTreeSet};

const AUTO: Scope = Scope { is_auto: true, ..Scope::WHOLE };

fn workload(keys: &str) -> Workload {
    let text =
        format!("target: raft\noperations: {{ get: 1, put: 1 }}\nchecks: [linearizable]\n{keys}");
    let loaded = load("w", &text, &crate::test_targets()).unwrap();
    Workload { is_external: true, assumed_timeout: Some(Nanos::from_secs(3)), ..loaded }
}

fn slot(index: usize) -> Slot {
    Slot { index: index as u64, seed: 100 + index as u64 }
}

/// A pool of threads does three operations in any order. Only two renames in a row are rare.
fn pool() -> Vec<Sighting> {
    let operations = ["write:a", "rename:a", "remove:b"];
    let classes =
        operations.iter().flat_map(|after| operations.map(|before| format!("{after}>{before}")));
    let sighting = |class: String| Sighting {
        count: if class == "rename:a>rename:a" { 1 } else { 500 },
        feature: Feature::Point(class.try_into().unwrap()),
        node: NodeId(1),
        occurrence: 3,
        at: Nanos::from_millis(400),
    };
    classes.map(sighting).collect()
}

#[derive(Clone, PartialEq)]
struct Run {
    plan: Plan,
    progress: Progress,
    skipped_probes: Vec<Probe>,
}

impl Run {
    fn is_of(&self, generator: &str) -> bool {
        self.progress.generator.as_deref() == Some(generator)
    }

    fn tried(&self) -> &[String] {
        let Progress { entries, episodes, .. } = &self.progress;
        &entries[..episodes.len().min(entries.len())]
    }
}

struct Campaign<'a> {
    workload: Workload,
    search: Search,
    /// Changes the result of a run that is valid, and costs as much as it has operations.
    edit: &'a dyn Fn(&Plan, &mut Progress),
    runs: Vec<Run>,
}

impl<'a> Campaign<'a> {
    fn new(keys: &str, world: WorldKind, scope: Scope) -> Campaign<'a> {
        let workload = workload(keys);
        let search = Search::new(&workload, world, scope);
        Campaign { workload, search, edit: &|_, _| {}, runs: Vec::new() }
    }

    fn begin(&mut self) {
        let slot = slot(self.runs.len());
        let plan =
            self.search.propose(slot).unwrap_or_else(|| draw::plan(&self.workload, slot.seed));
        assert_eq!((plan.run_id(), plan.check(&crate::test_targets())), (slot.seed, Ok(())));
        let (mut progress, skipped_probes) = self.search.task(slot).unwrap_or_default();
        progress.episodes = vec![true; progress.entries.len().max(1)];
        progress.value_size =
            (slot.index == 0 && self.search.needs_value_size()).then_some(1_000_000);
        progress.spent.cost = 100 + plan.operations().count() as u64;
        (self.edit)(&plan, &mut progress);
        self.runs.push(Run { plan, progress, skipped_probes });
    }

    fn end(&mut self, index: usize, stored: &str) {
        let (plan, progress) =
            (self.runs[index].plan.clone(), serde_json::from_str(stored).unwrap());
        let result = RunResult { plan, reached: pool(), progress, failures: Vec::new() };
        self.search.observe(slot(index), Some(result));
    }

    /// The runs in `journal` are done. Up to `jobs` others execute at once, and end in any order. Returns their lines.
    fn execute(
        &mut self,
        runs: usize,
        jobs: usize,
        journal: &BTreeMap<usize, String>,
    ) -> Vec<(usize, String)> {
        let (mut running, mut lines, mut rng) = (Vec::new(), Vec::new(), Rng::new(jobs as u64));
        loop {
            let next = self.runs.len();
            if next < runs
                && running.len() < jobs
                && self.search.is_ready(slot(next))
                && !self.search.is_over(next as u64)
            {
                self.begin();
                match journal.get(&next) {
                    Some(line) => self.end(next, line),
                    None => running.push(next),
                }
            } else if running.is_empty() {
                return lines;
            } else {
                let index = running.swap_remove(rng.below(running.len() as u64) as usize);
                let line = serde_json::to_string(&self.runs[index].progress).unwrap();
                self.end(index, &line);
                lines.push((index, line));
            }
        }
    }

    fn run(mut self, runs: usize) -> (Vec<Run>, Vec<Diagnostic>) {
        self.execute(runs, 1, &BTreeMap::new());
        (self.runs, self.search.conclude().0)
    }

    fn complete(self) -> (Vec<Run>, Vec<Diagnostic>) {
        let (runs, diagnostics) = self.run(500);
        assert!(runs.len() < 500, "`-n auto` has no end");
        (runs, diagnostics)
    }
}

fn first(keys: &str, runs: usize) -> Vec<Run> {
    Campaign::new(keys, Exact, Scope::WHOLE).run(runs).0
}

fn tried(runs: &[Run]) -> Vec<&str> {
    runs.iter().flat_map(Run::tried).map(String::as_str).collect()
}

#[test]
fn the_order_of_completion_and_the_point_of_resumption_change_no_plan() {
    for case in 0..12 {
        let edit = &|plan: &Plan, progress: &mut Progress| {
            let mut rng = Rng::stream(plan.run_id(), &format!("case {case}"));
            progress.spent.cost *= rng.within(1..=9);
            match rng.below(10) {
                0 => progress.episodes.clear(),
                1 => progress.episodes[0] = false,
                2 => {
                    (progress.episodes, progress.is_violated) = (vec![true], true);
                    progress.failed_in = progress.entries.first().cloned();
                }
                3 => {
                    (progress.spent.probes, progress.spent.probe_cost) =
                        (vec![Probe::Throughput], 9000);
                }
                4 => progress.backlog_pace = Some(Nanos::from_millis(90)),
                _ => {}
            }
        };
        let keys = ["nodes: 1\nkeys: 2\nfaults: [kill: {}]", "nodes: 3", "nodes: 2\nduration: 1s"]
            [case % 3];
        let world = if case < 9 { Exact } else { Processes };
        let scope = Scope { is_auto: case % 2 == 0, ..AUTO };
        let [mut serial, mut parallel, mut resumed] =
            [(); 3].map(|()| Campaign { edit, ..Campaign::new(keys, world, scope) });
        serial.execute(40, 1, &BTreeMap::new());
        let mut journal = parallel.execute(40, 2 + case, &BTreeMap::new());
        journal.truncate(Rng::new(case as u64).below(journal.len() as u64) as usize);
        resumed.execute(40, 3, &journal.into_iter().collect());
        assert!(serial.runs == parallel.runs && serial.runs == resumed.runs, "case {case}");
        assert_eq!(serial.search.conclude(), resumed.search.conclude());
    }
}

#[test]
fn a_generator_with_expensive_runs_gets_fewer() {
    let seeds = |factor: u64| {
        let edit = &|plan: &Plan, progress: &mut Progress| {
            progress.spent.cost = if plan.id.lineage.is_none() { 1000 * factor } else { 1000 };
        };
        let campaign = Campaign::new("nodes: 1\nkeys: 2", Exact, Scope::WHOLE);
        let (runs, _) = Campaign { edit, ..campaign }.run(100);
        runs.iter().filter(|run| run.plan.id.lineage.is_none()).count()
    };
    assert!(seeds(1) >= 3 * seeds(4) && seeds(4) > 1);
}

#[test]
fn single_conditions_precede_pairs_and_each_fault_meets_each_condition() {
    let (runs, diagnostics) = Campaign::new("nodes: 1", Exact, AUTO).complete();
    let listed = runs.iter().filter(|run| run.is_of("situations"));
    assert!(listed.is_sorted_by_key(|run| run.plan.id.lineage.as_ref().unwrap().strategy != SWEEP));
    let names = tried(&runs);
    for condition in [
        "during a restart",
        "after a restart",
        "saturation",
        "light",
        "without requests",
        "long values",
    ] {
        for fault in ["kill", "pause"] {
            let has_both = |name: &&str| name.contains(fault) && name.contains(condition);
            assert!(names.iter().any(has_both), "{fault}, {condition}");
        }
    }
    for name in ["kill before the first write", "full disk", "kill with 12800 writes"] {
        assert!(names.contains(&name), "{name}");
    }
    assert!(!names.contains(&"kill with 51200 writes"));
    assert!(
        matches!(diagnostics[0], Diagnostic::SituationsTried { tried, total, .. } if tried == total)
    );
    assert_eq!(runs.iter().map(|run| run.plan.load.max_value_size).max(), Some(1_000_000));
}

#[test]
fn short_values_fill_a_block_and_a_weak_promise_gets_no_restart_before_the_first_write() {
    let edit =
        &|_: &Plan, progress: &mut Progress| progress.value_size = progress.value_size.and(Some(0));
    let mut campaign = Campaign { edit, ..Campaign::new("nodes: 1", Exact, AUTO) };
    campaign.workload.oracle.allowed_loss =
        Some(crate::plan::AllowedLoss::Recent(Nanos::from_secs(1)));
    campaign.search = Search::new(&campaign.workload, Exact, AUTO);
    let (runs, _) = campaign.complete();
    assert!(tried(&runs).contains(&"full disk with 800 writes"));
    assert!(runs.iter().all(|run| !run.plan.schedule.start.is_empty));
}

#[test]
fn amounts_grow_beyond_those_of_auto_until_one_fails() {
    let writes = |failing: &str| {
        let edit = &|_: &Plan, progress: &mut Progress| {
            progress.spent.cost =
                if progress.generator.as_deref() == Some("amounts") { 300 } else { 1000 };
            progress.is_violated = progress.entries.iter().any(|name| name.contains(failing));
        };
        let campaign = Campaign::new("nodes: 1\nfaults: [kill: {}]", Exact, Scope::WHOLE);
        let (runs, _) = Campaign { edit, ..campaign }.run(110);
        tried(&runs).iter().filter(|name| name.ends_with("00 writes")).count()
    };
    assert_eq!(["800 writes", "51200 writes"].map(writes), [1, 4]);
}

#[test]
fn each_replica_is_a_victim_and_one_that_is_far_behind_catches_up() {
    let runs = first("nodes: 3\nfaults: [kill: {}]\nmax_value_size: 0B", 60);
    for node in 1..=3 {
        assert!(tried(&runs).contains(&&*format!("long kill of n{node}")));
    }
    let plan = &runs.iter().find(|run| run.is_of("amounts")).unwrap().plan;
    let plan = &Plan { baseline: Default::default(), ..plan.clone() };
    let execution = crate::world::sim::execute(plan, &crate::test_targets());
    assert_eq!(execution.script, Some(ScriptEnd::Passed));
    assert_eq!(Status::of(&check(plan, &execution, &Default::default())), Status::Valid);
    let absence = execution.faults[0].attempted.0..execution.faults[0].ended.unwrap().0;
    let operations = Timeline::of(&execution).operations;
    let ends = operations.iter().filter_map(|write| write.ok());
    assert!(ends.filter(|end| absence.contains(&end.time.0)).count() >= 790);
    let crash_loop = &runs.iter().find(|run| run.is_of("crash loops")).unwrap().plan;
    assert!(serde_json::to_string(crash_loop.script()).unwrap().contains("rename:a@1"));
    assert!(runs.iter().any(|run| run.plan.has_startup_faults()));
}

#[test]
fn a_thread_pool_does_not_multiply_the_points_and_power_cuts_are_repeated() {
    for (fault, expected) in [("kill", 5), ("power-cut", 15)] {
        let keys = format!("nodes: 1\nkeys: 2\nfaults: [{fault}: {{}}]");
        let (runs, _) = Campaign::new(&keys, Exact, AUTO).complete();
        assert_eq!(tried(&runs).iter().filter(|name| name.contains("between")).count(), expected);
    }
}

#[test]
fn after_a_finding_the_search_prefers_what_that_does_not_explain() {
    let edit = &|_: &Plan, progress: &mut Progress| {
        if let Some(index) = progress.entries.iter().position(|name| name.contains("pause")) {
            (progress.episodes, progress.is_violated) = (vec![true; index + 1], true);
            progress.failed_in = Some(progress.entries[index].clone());
        }
    };
    let campaign = Campaign::new("nodes: 1\nkeys: 2", Exact, Scope::WHOLE);
    let (runs, _) = Campaign { edit, ..campaign }.run(120);
    let place = |name| tried(&runs).iter().position(|other| *other == name).unwrap();
    assert!(place("kill with long values") < place("long pause without requests"));
    let random = Vec::from_iter(runs[30..].iter().filter(|run| run.is_of("random faults")));
    let pauses =
        random.iter().filter(|run| run.plan.all_faults().any(|fault| fault.kind() == "pause"));
    assert!(pauses.count() * 2 < random.len());
}

#[test]
fn a_backlog_lowers_only_the_default_rate_and_probes_keep_to_their_share() {
    let edit = &|plan: &Plan, progress: &mut Progress| {
        if plan.run_id() == slot(0).seed {
            progress.backlog_pace = Some(Nanos::from_millis(200));
            (progress.spent.probes, progress.spent.probe_cost) = (vec![Probe::Throughput], 500);
        }
    };
    for (keys, is_lowered) in [("nodes: 1", true), ("nodes: 1\nrate: 150/s", false)] {
        let (runs, _) = Campaign { edit, ..Campaign::new(keys, Exact, Scope::WHOLE) }.run(40);
        let plan = &runs.iter().rfind(|run| run.is_of("random faults")).unwrap().plan;
        assert_eq!(plan.operations().count() < 100, is_lowered);
        assert_eq!([2, 39].map(|index| runs[index].skipped_probes.len()), [1, 0]);
    }
}

#[test]
fn unknown_runs_have_tried_nothing_and_still_end_the_list() {
    let edit =
        &|_: &Plan, progress: &mut Progress| progress.conclude(Status::Unknown, Spent::default());
    let (_, diagnostics) = Campaign { edit, ..Campaign::new("nodes: 1", Exact, AUTO) }.complete();
    assert!(
        matches!(&diagnostics[0], Diagnostic::SituationsTried { tried: 0, examples, .. } if !examples.is_empty())
    );
}

#[test]
fn stated_keys_hold_and_rule_out_only_their_own_entries() {
    let keys = "nodes: 1\nclients: 2\nkeys: 1\nmax_value_size: 0B\nfaults: [pause: {}]";
    let (runs, diagnostics) = Campaign::new(keys, Exact, AUTO).complete();
    for Run { plan, .. } in &runs {
        assert_eq!(
            (plan.load.clients.len(), plan.load.final_reads.len(), plan.load.max_value_size),
            (2, 1, 0)
        );
        assert!(plan.all_faults().all(|fault| fault.kind() == "pause"));
    }
    let limits = diagnostics.last().unwrap().to_string();
    for key in ["`clients`", "`keys`", "`max_value_size`", "`power-cut`"] {
        assert!(limits.contains(key), "{limits}");
    }
    let (runs, _) = Campaign::new("nodes: 1\nduration: 2500ms", Exact, AUTO).complete();
    assert!(runs.iter().all(|run| run.plan.script().is_empty()));
    assert!(
        tried(&runs).contains(&"pause") && tried(&runs).iter().any(|name| name.contains("between"))
    );
    let (runs, _) = Campaign::new("nodes: 1", Processes, AUTO).complete();
    assert!(
        tried(&runs).contains(&"pause during a restart") && !tried(&runs).contains(&"full disk")
    );
}

#[test]
fn the_estimate_counts_the_data_to_store_and_learns_that_runs_end_early() {
    let [whole, cut] = [usize::MAX, 1].map(|most| {
        let edit = &|_: &Plan, progress: &mut Progress| progress.episodes.truncate(most);
        let mut campaign = Campaign { edit, ..Campaign::new("nodes: 1", Exact, AUTO) };
        campaign.execute(10, 1, &BTreeMap::new());
        assert!(campaign.search.is_ready(slot(10)));
        let estimate = campaign.search.estimate(10);
        let (expected, left) = (estimate.runs - 10, campaign.complete().0.len() as u64 - 10);
        assert!(expected.abs_diff(left) * 2 <= left, "{expected} for {left}");
        assert!(estimate.storing >= 16, "{estimate:?}");
        expected
    });
    assert!(cut > whole * 3 / 2, "{cut}, {whole}");
}

#[test]
fn the_defaults_cut_off_the_leader_early_and_shut_down_a_follower_while_it_catches_up() {
    let runs = first("nodes: 2", 40);
    assert!(tried(&runs[..3]).contains(&"long partition of the last writer"));
    let run = runs.iter().find(|run| run.tried() == ["terminate of another node"]).unwrap();
    let steps = Vec::from_iter(run.plan.script().iter().map(|step| &step.act));
    let delays = Vec::from_iter(steps.windows(2).filter_map(|pair| match pair {
        [Act::Wait { time }, Act::Inject { fault: Fault::Terminate(_), .. }] => Some(*time),
        _ => None,
    }));
    assert_eq!(delays, [1, 4, 16, 64].map(|times| delays[0] * times));
}

#[test]
fn shards_divide_the_sweep() {
    let mut names = Vec::new();
    for shard in 0..3 {
        let scope = Scope { shard, shards: 3, ..AUTO };
        let (mut runs, _) = Campaign::new("nodes: 2\nduration: 1s", Processes, scope).complete();
        runs.retain(|run| {
            run.plan.id.lineage.as_ref().is_some_and(|lineage| lineage.strategy == SWEEP)
        });
        names.extend(runs.into_iter().flat_map(|run| run.progress.entries));
    }
    let all = sweep_length(&workload("nodes: 2\nduration: 1s"), Processes) as usize;
    assert_eq!([names.len(), BTreeSet::from_iter(&names).len()], [all; 2]);
}

#[test]
fn a_child_repeats_its_parent_and_begins_with_the_rare_point() {
    let runs = first("nodes: 3\nduration: 2s", 40);
    let mut points = Vec::new();
    for Run { plan: child, .. } in runs.iter().filter(|run| run.is_of("I/O points")) {
        let parent = &runs[child.id.lineage.as_ref().unwrap().parent.unwrap() as usize - 100].plan;
        let past = |plan: &Plan| plan.split().1.before(Nanos::from_millis(340));
        assert_eq!((child.id.seed, past(child)), (parent.id.seed, past(parent)));
        let last = child.faults().iter().rfind(|fault| matches!(fault.when, Moment::Point { .. }));
        points.push(serde_json::to_string(last.unwrap()).unwrap());
    }
    assert!(points.len() > 5 && points[0].contains("rename:a>rename:a@3"), "{points:?}");
}

#[test]
fn generators_stay_within_the_faults_of_the_workload() {
    for keys in ["swarm: false", "faults: []", "faults: [kill: { when: election }]"] {
        assert!(first(keys, 20).iter().all(|run| run.plan.id.lineage.is_none()), "{keys}");
    }
    assert_eq!(sweep_length(&workload("faults: [kill: { lasts: 10ms }]"), Exact), 0);
    for Run { plan, .. } in first("faults: [kill: { victims: [n1] }]", 60) {
        for fault in plan.all_faults() {
            assert_eq!(serde_json::to_string(fault).unwrap(), r#"{"kill":{"victims":"n1"}}"#);
        }
        assert!(
            plan.script()
                .iter()
                .all(|step| step.act.fault_kind().is_none() || step.act.selection().is_none())
        );
    }
}

#[test]
fn the_kinds_of_fault_that_are_announced_are_those_that_are_injected() {
    for (keys, world) in
        [("", Exact), ("", Processes), ("nodes: 1", Exact), ("faults: [kill: {}]", Exact)]
    {
        let mut injected = BTreeSet::new();
        for Run { plan, .. } in Campaign::new(keys, world, Scope::WHOLE).run(300).0 {
            injected.extend(plan.all_faults().map(|fault| fault.kind().to_owned()));
            injected.extend(
                plan.script().iter().filter_map(|step| step.act.fault_kind().map(str::to_owned)),
            );
        }
        let mut announced = workload(keys).fault_names();
        announced.extend(added_kinds(&workload(keys), world).into_iter().map(str::to_owned));
        assert_eq!(announced, injected, "{keys} {world:?}");
    }
}

#[test]
fn an_accepted_finding_does_not_override_swarm_false() {
    let leaves_faults_out = |swarm| {
        let keys = format!("swarm: {swarm}\naccept: {{ linearizable/lost-write@restart: known }}");
        let (runs, _) = Campaign::new(&keys, WorldKind::Sim, Scope::WHOLE).run(40);
        runs.iter().any(|run| run.plan.id.lineage.is_some())
    };
    assert_eq!([true, false].map(leaves_faults_out), [true, false]);
}

#[test]
fn the_sweep_and_new_seeds_truncate_responses_and_old_seeds_keep_their_plans() {
    let truncates = |plan: &Plan| {
        plan.all_faults().any(|fault| matches!(fault, Fault::Http(http) if http.failure.outcome == Outcome::Truncated))
    };
    let plans = |keys, sampling| -> Vec<Plan> {
        let workload = Workload { sampling, ..workload(&format!("faults: [http: {{ {keys} }}]")) };
        (0..20).map(|seed| draw::plan(&workload, seed)).collect()
    };
    let earlier = "kinds: [error-before, error-after, delay-before, delay-after]";
    assert_eq!(plans("", Sampling::V3), plans(earlier, Sampling::V3));
    assert!(plans("", Sampling::CURRENT).iter().any(truncates));
    assert!(truncates(&first("faults: [http: {}]", 2)[1].plan));
}

#[test]
fn the_first_outages_share_a_run_and_only_the_one_that_failed_stops_growing() {
    let edit = &|_: &Plan, progress: &mut Progress| {
        if progress.entries.first().is_some_and(|name| name == "kill for 40s") {
            (progress.episodes, progress.is_violated) = (vec![true], true);
            progress.failed_in = progress.entries.first().cloned();
        }
    };
    let mut campaign =
        Campaign::new("nodes: 1\nfaults: [kill: {}, pause: {}]", Exact, Scope::WHOLE);
    // Like the partition of a role, this pause lasts for seconds in the sweep.
    let mut state = super::State::new(&campaign.workload, Exact, Scope::WHOLE);
    state.faults.iter_mut().for_each(|fault| fault.lasts = fault.lasts.min(Nanos::from_secs(9)));
    let schedule = super::Schedule(super::generators::open(&mut state));
    campaign.search = Search::with(state, schedule);
    let (runs, _) = Campaign { edit, ..campaign }.run(150);
    let entries = runs.iter().map(|run| run.progress.entries.join(", "));
    let outages = Vec::from_iter(entries.filter(|names| names.contains(" for ")));
    assert_eq!(outages[..3], ["kill for 40s, pause for 40s", "pause for 40s", "pause for 160s"]);
    assert!(!outages.contains(&"kill for 160s".to_owned()), "{outages:?}");
}

#[test]
fn a_single_node_is_dead_for_minutes_too() {
    let campaign = Campaign::new("nodes: 1\nfaults: [kill: {}]", Exact, Scope::WHOLE);
    let (runs, _) = campaign.run(60);
    assert!(tried(&runs).iter().any(|name| name.starts_with("kill for 40s")));
}

#[test]
fn bytes_are_an_amount_if_values_can_be_long() {
    for (size, expected) in [(1_000_000, true), (1000, false), (0, false)] {
        let edit = &|_: &Plan, progress: &mut Progress| {
            progress.value_size = progress.value_size.and(Some(size));
        };
        let campaign = Campaign::new("nodes: 1\nfaults: [kill: {}]", Exact, AUTO);
        let (runs, _) = Campaign { edit, ..campaign }.complete();
        let run = runs.iter().find(|run| run.tried() == ["kill with 128 MB"]);
        assert_eq!(run.is_some(), expected, "{size}");
        if let Some(Run { plan, .. }) = run {
            let numbers = plan.operations().filter_map(|write| write.op.value.plain().parse().ok());
            let bytes: u32 =
                numbers.map(|number| crate::client::padding::size_of(number, size)).sum();
            assert!((120..140).contains(&(bytes / 1_000_000)), "{bytes}");
        }
    }
}

#[test]
fn one_node_is_alone_in_the_first_boot_and_after_an_outage_of_all() {
    let (runs, _) =
        Campaign::new("nodes: 3\nfaults: [kill: {}, pause: {}]", Exact, AUTO).complete();
    for (name, when) in [
        ("long pause in the first boot", Moment::Startup),
        ("long kill while one node restarts alone", Moment::Anytime),
    ] {
        let plan = &runs.iter().find(|run| run.tried() == [name]).unwrap().plan;
        let long = plan.faults().iter().filter(|fault| fault.lasts > Nanos::from_secs(5));
        assert_eq!(Vec::from_iter(long.map(|fault| &fault.when)), [&when; 2], "{name}");
    }
}

#[test]
fn after_a_wait_in_vain_most_runs_wait_twice_as_long_as_the_slowest_recovery() {
    let edit = &|plan: &Plan, progress: &mut Progress| {
        progress.recovery = Nanos::from_secs(20);
        if plan.run_id() == slot(2).seed {
            let id = "recovery/did-not-serve@restart".parse().unwrap();
            (progress.spent.probes, progress.spent.probe_cost) = (vec![Probe::Wait(id)], 500);
        }
    };
    let mut campaign = Campaign { edit, ..Campaign::new("nodes: 1\nkeys: 2", Exact, Scope::WHOLE) };
    campaign.workload.overtime = Some(Overtime { limit: Overtime::LIMIT, has_deadline: false });
    campaign.workload.oracle.checks.push(crate::plan::Property::RECOVERY);
    campaign.search = Search::new(&campaign.workload, Exact, Scope::WHOLE);
    let (mut runs, _) = campaign.run(60);
    runs.retain(|run| run.plan.id.lineage.is_some());
    let limits = runs.iter().map(|run| run.plan.schedule.wait.overtime.unwrap().limit);
    let mut limits = Vec::from_iter(limits);
    limits.dedup();
    assert_eq!(limits, [Overtime::LIMIT, Nanos::from_secs(40), Overtime::LIMIT]);
}

#[test]
fn outages_kill_several_nodes_only_if_the_workload_may_kill_all() {
    for (victims, expected) in [("one", false), ("one, all", true)] {
        let mut most = 0;
        for run in
            first(&format!("nodes: 3\nfaults: [kill: {{ victims: [{victims}] }}, pause: {{}}]"), 80)
        {
            let mut dead = BTreeSet::new();
            for step in run.plan.script().iter().filter(|_| run.is_of("outages")) {
                match &step.act {
                    Act::Inject { fault, name: Some(name), .. } if fault.kills() => {
                        dead.insert(name)
                    }
                    Act::End { name } => dead.remove(name),
                    _ => continue,
                };
                most = most.max(dead.len());
            }
        }
        assert_eq!((most > 0, most > 1), (true, expected), "{victims}");
    }
}

#[test]
fn a_stated_deadline_limits_the_wait_for_service_between_situations() {
    for has_deadline in [false, true] {
        let mut workload = workload("nodes: 1\nrecovery: 1s\nfaults: [kill: {}]");
        workload.overtime = Some(Overtime { limit: Overtime::LIMIT, has_deadline });
        let mut campaign = Campaign::new("nodes: 1", Exact, AUTO);
        campaign.search = Search::new(&workload, Exact, AUTO);
        let deadline = workload.oracle.settle + workload.oracle.recovery;
        campaign.workload = workload;
        let (runs, _) = campaign.run(12);
        let steps =
            runs.iter().filter(|run| run.is_of("situations")).flat_map(|run| run.plan.script());
        let waits = steps.filter_map(|step| match step.act {
            Act::Await { within, optional: false, .. } => Some(within),
            _ => None,
        });
        assert_eq!(waits.min().map(|shortest| shortest == deadline), Some(has_deadline));
    }
}

const ACTIONS: &str = "nodes: 3\ndefault_faults: basic\nfaults: [command: { run: compact }, \
    command: { run: transfer, victims: [leader] }, wipe: { victims: [n3] }]";

#[test]
fn each_action_comes_early_and_each_pair_that_restarts_nothing_later() {
    let (runs, _) = Campaign::new(ACTIONS, Exact, AUTO).complete();
    let of_list = Vec::from_iter(runs.iter().filter(|run| run.is_of("situations")).cloned());
    let (all, pair) = (tried(&of_list), "`compact` at the last writer together with `transfer`");
    let singles =
        ["`compact` at the last writer", "`compact` at another node", "`transfer`", "wipe at n3"];
    assert_eq!(all[..4], singles);
    assert_eq!(Vec::from_iter(all.iter().filter(|name| name.contains("together"))), [&pair]);
    let run = runs.iter().find(|run| run.tried() == [pair]).unwrap();
    let overlaps = run.plan.all_faults().filter_map(|fault| match fault {
        Fault::Command(command) => Some(command.overlaps),
        _ => None,
    });
    assert_eq!(Vec::from_iter(overlaps), [false, true]);
}

#[test]
fn a_rare_point_is_awaited_during_each_action_that_has_reached_it() {
    let (runs, _) = Campaign::new(ACTIONS, Exact, AUTO).complete();
    for (action, kind) in [("`compact`", "command"), ("`transfer`", "command"), ("wipe", "wipe")] {
        let is_during = |name: &String| name.contains(&format!(" during {action}"));
        let run = runs.iter().find(|run| run.tried().iter().any(is_during)).unwrap();
        let steps = Vec::from_iter(run.plan.script().iter().map(|step| &step.act));
        let is_watched = |pair: &[&Act]| matches!(pair, [Act::Inject { fault, .. }, _, Act::Watch { .. }] if fault.kind() == kind);
        assert!(steps.windows(3).any(is_watched), "{action}");
    }
}

/// Runs one night of at most `runs` runs, and returns them and the share of the list that all nights have tried.
fn night(memory: &mut Memory, number: u64, runs: usize) -> (Vec<Run>, (u64, u64)) {
    let scope = Scope { seed: number, ..Scope::WHOLE };
    let mut campaign = Campaign::new("nodes: 3", Exact, scope);
    campaign.search = Search::continuing(&campaign.workload, Exact, scope, memory);
    campaign.execute(runs, 1, &BTreeMap::new());
    let listing = campaign.search.conclude().1;
    let share = listing.share(memory);
    memory.add(&listing, number);
    (campaign.runs, share)
}

#[test]
fn five_short_nights_try_as_much_as_one_whole_campaign_and_then_begin_again() {
    let whole = Campaign::new("nodes: 3", Exact, AUTO).complete().0.len();
    let mut memory = Memory::default();
    let nights = [1, 2, 3, 4, 5].map(|number| night(&mut memory, number, whole.div_ceil(5)));
    let (tried_in_all, total) = nights[4].1;
    assert!(tried_in_all * 10 >= total * 9, "{tried_in_all} of {total} in {whole} runs");
    let first = tried(&nights[0].0)[0];
    assert!(!nights[1..4].iter().any(|(runs, _)| tried(runs).contains(&first)), "{first}");
    let later = [6, 7].map(|number| night(&mut memory, number, whole.div_ceil(5)).0).concat();
    assert!(tried(&later).contains(&first), "{first}");
}

#[test]
fn without_a_state_seeds_share_the_sweep_and_then_part() {
    let [one, other] = [1, 2].map(|seed| {
        let (runs, _) = Campaign::new("nodes: 3", Exact, Scope { seed, ..AUTO }).complete();
        let listed = runs.into_iter().filter(|run| run.is_of("situations"));
        let (sweep, rest): (Vec<_>, Vec<_>) =
            listed.partition(|run| run.plan.id.lineage.as_ref().unwrap().strategy == SWEEP);
        (tried(&sweep).join(","), tried(&rest[..10]).join(","))
    });
    assert_eq!(one.0, other.0);
    assert_ne!(one.1, other.1);
}
