//! Sampled plans, divided into a head and parts.

use crate::{draw, load};
use chaos_node::{Nanos, Rng};
use chaos_plan::plan::Noise;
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
            rng.shuffle(&mut plan.faults);
            rng.shuffle(&mut plan.clients[0].operations);
            plan.clients[0].operations[0].at = plan.duration * 2;
        }
        let (mut whole, parts) = split(&plan);
        for (part, step) in parts.into_iter().zip(0..) {
            for (client, operation) in part.operations {
                assert!(operation.at >= STEP * step, "seed {seed}: an operation comes late");
                whole.clients[client].operations.push(operation);
            }
            assert!(part.faults.iter().all(|fault| fault.at >= STEP * step), "seed {seed}");
            whole.faults.extend(part.faults);
            for (fault, lasts) in part.lengths {
                assert!(whole.faults[fault].at + lasts >= STEP * step, "seed {seed}");
                whole.faults[fault].lasts = lasts;
            }
            if let Some(it) = part.ending {
                (whole.duration, whole.drill, whole.tour) = (it.duration, it.drill, it.tour);
            }
        }
        assert_eq!(whole, plan);
    }
}

#[test]
fn late_changes_keep_the_head_and_the_early_parts() {
    let (late, mut cut_short) = (STEP * 12, 0);
    for whole in (0..30).map(plan) {
        let mut less = Plan { duration: late, drill: vec![], tour: vec![], ..whole.clone() };
        less.noise.push(Noise { at: late, seed: 1, keep: None });
        less.clients.iter_mut().for_each(|it| it.operations.retain(|it| it.at < late));
        less.faults.retain(|fault| fault.at < late);
        for fault in less.faults.iter_mut().filter(|it| it.at + it.lasts > late) {
            fault.lasts = late - fault.at;
            cut_short += 1;
        }
        let (whole, less) = (split(&whole), split(&less));
        assert_eq!((whole.0, &whole.1[..12]), (less.0, &less.1[..12]));
        assert_ne!(whole.1[12], less.1[12]);
    }
    assert!(cut_short > 0);
}
