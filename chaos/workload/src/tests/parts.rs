//! Sampled plans, divided into a head and parts.

use crate::{draw, load};
use chaos_node::{Nanos, Rng};
use chaos_plan::plan::Noise;
use chaos_plan::plan::script::{Act, ScriptStep, Selection};
use chaos_plan::plan::{Part, Plan};

const STEP: Nanos = Nanos::from_millis(100);

fn plan(seed: u64) -> Plan {
    let workload = load("w.yaml", "target: raft\nduration: 2s", &crate::test_targets()).unwrap();
    draw::plan(&workload, seed)
}

fn split(plan: &Plan) -> (Plan, Vec<Part>) {
    let (head, mut rest) = plan.split();
    let parts = (1..).map_while(|step| (!rest.is_empty()).then(|| rest.before(STEP * step)));
    (head, parts.collect())
}

#[test]
fn the_parts_add_up_to_the_plan_even_if_it_is_out_of_order() {
    for seed in 0..30 {
        let (mut plan, mut rng) = (plan(seed), Rng::new(seed));
        if seed % 2 == 1 {
            rng.shuffle(plan.faults_mut());
            rng.shuffle(&mut plan.load.clients[0].operations);
            plan.load.clients[0].operations[0].at = plan.schedule.duration * 2;
        }
        let (mut whole, parts) = split(&plan);
        for (part, step) in parts.into_iter().zip(0..) {
            for (client, operation) in part.operations {
                assert!(operation.at >= STEP * step, "seed {seed}: an operation comes late");
                whole.load.clients[client].operations.push(operation);
            }
            assert!(part.faults.iter().all(|fault| fault.at >= STEP * step), "seed {seed}");
            whole.set_faults([whole.faults(), &part.faults].concat());
            for (fault, lasts) in part.lengths {
                assert!(whole.faults()[fault].at + lasts >= STEP * step, "seed {seed}");
                whole.faults_mut()[fault].lasts = lasts;
            }
            if let Some(it) = part.ending {
                whole = whole.with_duration(it.duration).with_drill(it.drill).with_tour(it.tour);
            }
        }
        assert_eq!(whole, plan);
    }
}

#[test]
fn late_changes_keep_the_head_and_the_early_parts() {
    let (late, mut cut_short) = (STEP * 12, 0);
    for whole in (0..30).map(plan) {
        let mut less = whole.clone().with_duration(late).with_drill(vec![]).with_tour(vec![]);
        less.exact.noise.push(Noise { at: late, seed: 1, keep: None });
        less.load.clients.iter_mut().for_each(|it| it.operations.retain(|it| it.at < late));
        less.retain_faults(|fault| fault.at < late);
        for fault in less.faults_mut().iter_mut().filter(|it| it.at + it.lasts > late) {
            fault.lasts = late - fault.at;
            cut_short += 1;
        }
        let (whole, less) = (split(&whole), split(&less));
        assert_eq!((whole.0, &whole.1[..12]), (less.0, &less.1[..12]));
        assert_ne!(whole.1[12], less.1[12]);
    }
    assert!(cut_short > 0);
}

fn scripted(line: u64, acts: impl IntoIterator<Item = Act>) -> Plan {
    plan(1).with_script(acts.into_iter().map(|act| ScriptStep::new(line, act)).collect())
}

/// The number of steps in the head, and in each later group.
fn groups(plan: &Plan) -> Vec<usize> {
    let (head, rest) = plan.split();
    assert_eq!(
        (head.rounds().is_some(), head.submitted()),
        (plan.rounds().is_some(), plan.submitted())
    );
    let groups = [vec![head.script().to_vec()], rest.steps].concat();
    assert_eq!(groups.concat(), plan.script());
    groups.iter().map(Vec::len).collect()
}

#[test]
fn generated_steps_follow_the_head_unless_a_run_needs_them_earlier() {
    let wait = |time| Act::Wait { time: Nanos(time) };
    assert_eq!(groups(&scripted(0, (1..=3).map(wait))), [1, 1, 1]);
    assert_eq!(groups(&scripted(7, (1..=3).map(wait))), [3]);
    assert_eq!(groups(&scripted(0, [wait(1), Act::Count, wait(2)])), [2, 1]);
    assert_eq!(groups(&scripted(0, [1, 2].repeat(21).into_iter().map(wait))), [40, 1, 1]);
    assert!(groups(&scripted(0, (1..=20_000).map(wait))).len() < 500);
}

#[test]
fn a_watch_comes_with_its_fault() {
    let watch = Act::Watch { of: Selection::default(), points: Vec::new() };
    let fault = plan(1).faults()[0].fault.clone();
    let inject = Act::Inject { fault, draw: 0, on: None, lasts: None, name: None };
    let wait = Act::Wait { time: Nanos(1) };
    let acts = [wait.clone(), watch, wait.clone(), inject, wait];
    assert_eq!(groups(&scripted(0, acts)), [1, 3, 1]);
}
