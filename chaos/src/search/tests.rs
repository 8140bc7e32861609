use super::{Progress, Search, Slot, sweep_length};
use crate::facts::machine_log::{Feature, Sighting};
use crate::faults::Fault;
use crate::faults::http::Outcome;
use crate::plan::{Moment, Plan};
use crate::workload::{Sampling, Workload, draw, load};
use crate::world::WorldKind;
use chaos_node::{Nanos, NodeId};

fn workload(keys: &str) -> Workload {
    let loaded =
        load("w", &format!("target: raft\nnodes: 3\n{keys}"), &crate::test_targets()).unwrap();
    // These rules have no patterns, which have their own tests.
    Workload {
        sampling: Sampling::V3,
        is_external: true,
        assumed_timeout: Some(Nanos::from_secs(3)),
        ..loaded
    }
}

fn slot(number: u64) -> Slot {
    Slot { number, index: number, seed: 100 + number }
}

/// Each run reaches a frequent and a rare point. Results come as late as possible, or at once.
fn plans(workload: &Workload, are_late: bool) -> Vec<Plan> {
    let (mut search, mut plans, mut observed) =
        (Search::new(workload, WorldKind::Exact), Vec::<Plan>::new(), 0);
    for number in 0..60 {
        while observed < number && !(are_late && search.is_ready(slot(number))) {
            let reached =
                [("write:a>sync:a", 500), ("rename:a>rename:b", 1)].map(|(class, count)| {
                    Sighting {
                        feature: Feature::Point(class.to_owned().try_into().unwrap()),
                        node: NodeId(2),
                        occurrence: 3,
                        previous: None,
                        at: Nanos::from_millis(400 + observed),
                        count,
                    }
                });
            search.observe(
                slot(observed),
                &plans[observed as usize],
                reached.into(),
                Progress::default(),
            );
            observed += 1;
        }
        plans.push(
            search.propose(slot(number)).unwrap_or_else(|| draw::plan(workload, slot(number).seed)),
        );
    }
    plans
}

#[test]
fn the_plans_do_not_depend_on_when_results_come() {
    assert!(plans(&workload(""), true) == plans(&workload(""), false));
}

#[test]
fn among_equal_nodes_the_sweep_and_children_share_every_second_run() {
    let plans = plans(&workload(""), false);
    let first = |plan: &Plan| {
        let lasts = plan.faults[0].lasts.as_millis();
        assert!((100..=600).contains(&(lasts % 1000)), "it ends as clients retry: {lasts} ms");
        (plan.faults[0].fault.kind(), lasts / 1000, plan.faults.len())
    };
    let expected =
        [("kill", 9, 1), ("kill", 0, 1), ("partition", 9, 1), ("pause", 9, 1), ("kill", 9, 2)];
    assert_eq!(plans[3..20].iter().step_by(4).map(first).collect::<Vec<_>>(), expected);
    for (number, plan) in (0..).zip(&plans) {
        assert_eq!(plan.lineage.is_none(), number == 1 || (number % 2 == 0 && number % 10 != 8));
        assert_eq!(plan.has_startup_faults(), number % 10 == 8);
        assert_eq!((plan.id(), plan.check(&crate::test_targets())), (100 + number, Ok(())));
    }
}

#[test]
fn a_child_repeats_its_parent_and_prefers_the_rare_point() {
    let (plans, mut rare) = (plans(&workload(""), false), 0);
    for child in plans.iter().skip(21).step_by(2) {
        let parent = &plans[child.lineage.as_ref().unwrap().parent.unwrap() as usize - 100];
        let past = |plan: &Plan| plan.split().1.before(Nanos::from_millis(340));
        assert_eq!((child.seed, past(child)), (parent.seed, past(parent)));
        let last = child.faults.iter().rfind(|it| matches!(it.when, Moment::Point { .. })).unwrap();
        rare += usize::from(serde_json::to_string(last).unwrap().contains("rename:b@3"));
    }
    assert!((11..20).contains(&rare), "{rare} of 20");
}

#[test]
fn strategies_stay_within_the_faults_of_the_workload() {
    for keys in ["swarm: false", "faults: []", "faults: [kill: { when: election }]"] {
        assert!(plans(&workload(keys), false).iter().all(|plan| plan.lineage.is_none()), "{keys}");
    }
    assert_eq!(sweep_length(&workload("faults: [kill: { lasts: 10ms }]"), WorldKind::Exact).0, 0);
    for plan in plans(&workload("faults: [kill: { victims: [n1] }]"), false) {
        assert!(
            plan.faults
                .iter()
                .all(|it| serde_json::to_string(&it.fault).unwrap()
                    == r#"{"kill":{"victims":"n1"}}"#)
        );
    }
}

#[test]
fn a_resumed_campaign_of_a_release_keeps_its_rotation() {
    let workload = Workload { sampling: Sampling::V4, ..workload("") };
    let plans = plans(&workload, false);
    assert!(plans == self::plans(&workload, true));
    let names = plans.iter().map(|plan| plan.lineage.as_ref().map_or("seed", |it| &it.strategy));
    let expected = "seed patterns child patterns seed patterns child patterns startup patterns";
    assert_eq!(names.take(10).collect::<Vec<_>>().join(" "), expected);
}

#[test]
fn replicas_get_mostly_churn_and_a_crash_loop_gets_the_points_of_earlier_runs() {
    let workload = Workload { sampling: Sampling::V5, ..workload("") };
    let plans = plans(&workload, false);
    assert!(plans == self::plans(&workload, true));
    let churns = plans.iter().filter(|plan| plan.script.iter().any(|step| step.scaled));
    assert_eq!(churns.count(), 29);
    assert_eq!(plans[0], draw::plan(&workload, 100));
    let script = serde_json::to_string(&plans[10].script).unwrap();
    assert!(script.contains("rename:a>rename:b@1") && script.contains("write:a>sync:a@1"));
}

fn http_workload(keys: &str, sampling: Sampling) -> Workload {
    let text = format!("target: raft\nnodes: 3\nfaults: [http: {{ {keys} }}]");
    Workload { sampling, is_external: true, ..load("w", &text, &crate::test_targets()).unwrap() }
}

fn truncates(plan: &Plan) -> bool {
    let mut faults = plan.faults.iter().map(|it| &it.fault);
    faults.any(|it| matches!(it, Fault::Http(it) if it.failure.outcome == Outcome::Truncated))
}

#[test]
fn the_sweep_and_new_seeds_truncate_responses_and_old_seeds_keep_their_plans() {
    let plans = |keys, sampling| -> Vec<Plan> {
        let workload = http_workload(keys, sampling);
        (0..20).map(|seed| draw::plan(&workload, seed)).collect()
    };
    let earlier = "kinds: [error-before, error-after, delay-before, delay-after]";
    assert_eq!(plans("", Sampling::V3), plans(earlier, Sampling::V3));
    assert!(plans("", Sampling::CURRENT).iter().any(truncates));
    let mut search = Search::new(&http_workload("", Sampling::CURRENT), WorldKind::Sim);
    let mut aimed =
        (0..16).filter_map(|it| search.propose(Slot { number: it, index: it, seed: it }));
    assert!(aimed.any(|plan| truncates(&plan)));
}
