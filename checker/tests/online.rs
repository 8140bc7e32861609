//! Checking event by event gives the verdict on the whole history.

use std::convert::Infallible;

use chaos_checker::rules::Register;
use chaos_checker::{Budget, Event, EventType, Kind, Online, Standing, Value};

use crate::common::cases;
use crate::common::random::Rng;
use crate::common::simulated::{Load, cas_register, history, make_stale, unique_register};

#[test]
fn online_agrees_with_the_check_of_the_whole() {
    let (model, mut refuted) = (Register::default(), 0);
    for seed in 0..cases(600) {
        let load = Load { operations: 40, clients: 2 + seed % 2, keys: 2, unknown: seed % 3 * 4 };
        let (mut events, mut rng) = (cas_register(seed, &load, 3), Rng(!seed));
        let is_read = |event: &&mut Event| event.f == "read" && event.kind == EventType::Ok;
        for read in events.iter_mut().filter(is_read) {
            if rng.chance(8) {
                read.value = Value::Int(rng.below(3) as i64);
            }
        }
        let whole = Kind::Register.check(&history(events.clone()), &Budget::default()).unwrap();
        let mut online = Online::new(&model, Budget::default()).with_window(1 + seed as usize % 9);
        for event in events {
            online.push(event).unwrap();
        }
        let standing = online.finish().unwrap();
        assert_eq!(standing == Standing::Sound, whole.is_valid(), "seed {seed}: {standing}");
        refuted += u64::from(matches!(standing, Standing::Refuted(_)));
    }
    assert!((cases(100)..cases(500)).contains(&refuted), "{refuted}");
}

#[test]
fn a_kind_follows_events_up_to_the_violation() {
    let load = Load { operations: 5_000, clients: 3, keys: 1, unknown: 0 };
    let mut events = unique_register(1, &load);
    let follow = |events: &[Event]| {
        let events = events.iter().cloned().map(Ok::<_, Infallible>);
        Kind::Register.follow(events, &Budget::default()).unwrap()
    };
    assert_eq!(follow(&events), Standing::Sound);
    events.iter_mut().for_each(make_stale(1_500));
    let Standing::Refuted(refuted) = follow(&events) else { panic!("a stale read passed") };
    assert!(refuted.call < refuted.events && refuted.events < 6_000, "{refuted:?}");
}
