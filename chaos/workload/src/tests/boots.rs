//! Which sampled plans share a boot.

use crate::{draw, load};
use chaos_plan::plan::{Boot, Disks};
use chaos_plan::plan::{ClusterSpec, Plan};
use std::collections::BTreeSet;

fn plan(seed: u64) -> Plan {
    let text = "target: { name: raft }\nnodes: 3\nclients: [2, 3, 4]\nkeys: [1, 5]\nswarm: false\n\
                    faults: [power-cut: { every: 500ms }]";
    draw::plan(&load("w.yaml", text, &crate::test_targets()).unwrap(), seed)
}

fn cluster(plan: &Plan) -> String {
    serde_json::to_string(&ClusterSpec::shared(plan, &Boot::of(plan))).unwrap()
}

#[test]
fn early_runs_have_boots_of_their_own_and_later_ones_share() {
    let any = plan(1);
    for first in [0, 1, 777, u64::MAX - 5] {
        let boot =
            |number| any.clone().with_seed(first.wrapping_add(number)).boot_in_campaign(number, 1);
        assert!((0..20).all(|number| boot(number) == first.wrapping_add(number)));
        let boots = |runs| (0..runs).map(boot).collect::<BTreeSet<_>>().len();
        assert_eq!([40, 80, 160, 320, 1000].map(boots), [30, 40, 50, 60, 82]);
    }
}

#[test]
fn a_costly_boot_is_shared_from_the_first_run_on() {
    let boots = |work| {
        let boot = |number| plan(100 + number).boot_in_campaign(number, Boot::sharers(work));
        (0..10).map(boot).collect::<BTreeSet<_>>().len()
    };
    assert_eq!([100, 10_000, 1_000_000].map(boots), [10, 3, 2]);
}

#[test]
fn forty_consecutive_seeds_share_a_boot_unless_their_plans_name_one() {
    assert!((41..80).all(|seed| cluster(&plan(seed)) == cluster(&plan(40))));
    assert_ne!(cluster(&plan(39)), cluster(&plan(40)));
    assert_ne!(cluster(&plan(80)), cluster(&plan(79)));
}

#[test]
fn a_named_boot_survives_removals_and_other_seeds() {
    let whole = plan(7);
    let bare = whole
        .clone()
        .with_seed(999)
        .with_clients(vec![])
        .with_faults(vec![])
        .edited(|new| new.load.final_reads = vec![]);
    assert_ne!(cluster(&bare), cluster(&whole));
    let named = bare.clone().edited(|new| new.exact.boot = Some(Boot::of(&whole)));
    assert_eq!(cluster(&named), cluster(&whole));
    assert_eq!(named.fingerprint(), bare.fingerprint());
}

#[test]
fn a_fault_that_is_added_by_hand_gets_its_disks() {
    let boot = Boot { disks: Disks::Reliable, ..Boot::of(&plan(7)) };
    assert_eq!(Boot::of(&plan(7).edited(|new| new.exact.boot = Some(boot))).disks, Disks::Lossy);
}
