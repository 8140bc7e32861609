//! Properties of every network.

use super::Links;
use crate::{Cause, Effect, Endpoint, Fate, LinkParams, Ppm};
use chaos_node::Nanos;
use proptest::prelude::*;

const A: Endpoint = Endpoint(0);
const B: Endpoint = Endpoint(1);
const ALWAYS: Ppm = Ppm(1_000_000);

/// The fates of messages sent every 10 µs over one link.
fn fates(links: &mut Links, from: Endpoint, to: Endpoint, count: u64) -> Vec<Fate> {
    (0..count).map(|i| links.judge(from, to, Nanos::from_micros(10 * i), 0)).collect()
}

fn arrivals(fates: &[Fate]) -> Vec<Nanos> {
    let arrival = |fate: &Fate| match fate {
        Fate::Deliver { at, .. } => Some(*at),
        Fate::Drop(_) => None,
    };
    fates.iter().filter_map(arrival).collect()
}

fn ppm() -> impl Strategy<Value = Ppm> {
    prop_oneof![Just(Ppm(0)), (0..=1_000_000u32).prop_map(Ppm)]
}

fn millis() -> impl Strategy<Value = Nanos> {
    (0..50u64).prop_map(Nanos::from_millis)
}

fn params() -> impl Strategy<Value = LinkParams> {
    (millis(), millis(), ppm(), ppm(), ppm(), millis()).prop_map(
        |(delay, jitter, loss, duplicate, reorder, hold)| LinkParams {
            delay,
            jitter,
            loss,
            duplicate,
            reorder,
            hold,
            ordered: false,
            bandwidth: None,
        },
    )
}

proptest! {
    #[test]
    fn a_forecast_is_what_will_be_judged(base in params(), fault in params(), used in 0..50_usize, seed: u64) {
        let mut judged = Links::new(4, base, seed);
        judged.degrade(0, A, B, fault);
        let mut offloaded = judged.clone();
        for (i, passage) in offloaded.forecast(A, B, 50).into_iter().take(used).enumerate() {
            // So seldom that no message waits for another.
            let now = Nanos::from_millis(1_000 * i as u64);
            let forecast = passage.map(|it| (now + it.delay + it.hold.unwrap_or_default(), it.copy.is_some()));
            let fate = match judged.judge(A, B, now, 0) {
                Fate::Deliver { at, copy } => Some((at, copy.is_some())),
                Fate::Drop(_) => None,
            };
            prop_assert_eq!(forecast, fate);
        }
        offloaded.advance(A, B, used);
        prop_assert_eq!((offloaded.totals(), offloaded.effect(0)), (judged.totals(), judged.effect(0)));
        prop_assert_eq!(offloaded.forecast(A, B, 10), judged.forecast(A, B, 10));
    }

    #[test]
    fn a_cut_drops_all_one_way_and_nothing_else(base in params(), seed: u64) {
        let base = LinkParams { loss: Ppm(0), ..base };
        let mut links = Links::new(4, base, seed);
        links.cut(7, A, B);
        prop_assert!(fates(&mut links, A, B, 50).iter().all(|f| *f == Fate::Drop(Cause::Fault(7))));
        prop_assert_eq!(arrivals(&fates(&mut links, B, A, 50)).len(), 50);
        prop_assert_eq!(links.effect(7), Effect { dropped: 50, ..Effect::default() });
    }

    #[test]
    fn the_same_seed_draws_the_same(base in params(), fault in params(), seed: u64) {
        let run = || {
            let mut links = Links::new(3, base, seed);
            links.degrade(0, A, B, fault);
            fates(&mut links, A, B, 100)
        };
        prop_assert_eq!(run(), run());
    }

    #[test]
    fn traffic_on_other_links_changes_no_draw(base in params(), seed: u64, noise in 0..20u64) {
        let mut quiet = Links::new(4, base, seed);
        let mut noisy = quiet.clone();
        fates(&mut noisy, B, A, noise);
        prop_assert_eq!(fates(&mut quiet, A, B, 50), fates(&mut noisy, A, B, 50));
    }

    #[test]
    fn in_timed_links_a_fault_less_and_earlier_messages_change_no_draw(
        base in params(),
        fault in params(),
        seed: u64,
    ) {
        // A lost message names the place of its fault.
        let fault = LinkParams { loss: Ppm(0), ..fault };
        let [mut whole, mut less] = [(); 2].map(|()| Links::new(4, base, seed).timed());
        whole.name_faults([5, 6].into_iter());
        less.name_faults([6].into_iter());
        fates(&mut whole, A, B, 7);
        for (links, place) in [(&mut whole, 1), (&mut less, 0)] {
            links.degrade(place, A, B, fault);
        }
        let later = Nanos::from_secs(9);
        for at in (0..50).map(|second| later + Nanos::from_secs(second)) {
            prop_assert_eq!(whole.judge(A, B, at, 0), less.judge(A, B, at, 0));
        }
    }

    #[test]
    fn a_lifted_fault_leaves_no_trace(base in params(), fault in params(), seed: u64) {
        let mut never = Links::new(3, base, seed);
        let mut lifted = never.clone();
        lifted.degrade(0, A, B, fault);
        lifted.cut(1, A, B);
        for links in [&mut never, &mut lifted] {
            fates(links, A, B, 30);
            links.lift(0);
            links.lift(1);
        }
        let later = Nanos::from_secs(9);
        for _ in 0..50 {
            prop_assert_eq!(never.judge(A, B, later, 0), lifted.judge(A, B, later, 0));
        }
    }

    #[test]
    fn order_is_kept_unless_drawn_for_reorder(base in params(), fault in params(), seed: u64) {
        let calm = |params| LinkParams { reorder: Ppm(0), ..params };
        let mut links = Links::new(3, calm(base), seed);
        links.degrade(0, A, B, calm(fault));
        let fates = fates(&mut links, A, B, 100);
        prop_assert!(arrivals(&fates).is_sorted());
    }

    #[test]
    fn nothing_arrives_early_and_no_copy_before_its_message(base in params(), seed: u64) {
        let mut links = Links::new(3, base, seed);
        for (i, fate) in fates(&mut links, A, B, 100).into_iter().enumerate() {
            if let Fate::Deliver { at, copy } = fate {
                prop_assert!(at >= Nanos::from_micros(10 * i as u64) + base.delay);
                prop_assert!(copy.is_none_or(|copy| copy >= at));
            }
        }
    }

    #[test]
    fn nothing_arrives_later_than_its_link_can_explain(base in params(), seed: u64) {
        let mut links = Links::new(3, base, seed);
        let most = base.delay + base.jitter * 2 + base.hold;
        for (i, fate) in fates(&mut links, A, B, 1000).into_iter().enumerate() {
            if let Fate::Deliver { at, copy } = fate {
                let sent = Nanos::from_micros(10 * i as u64);
                prop_assert!(copy.unwrap_or(at) <= sent + most);
            }
        }
    }

    #[test]
    fn every_message_is_counted(base in params(), seed: u64) {
        let mut links = Links::new(3, base, seed);
        let fates = fates(&mut links, A, B, 100);
        let totals = links.totals();
        prop_assert_eq!(totals.dropped + totals.delivered - totals.duplicated, 100);
        prop_assert_eq!(totals.dropped, 100 - arrivals(&fates).len() as u64);
    }
}

#[test]
fn a_message_that_a_later_fault_drops_was_not_duplicated() {
    let mut links = Links::new(3, LinkParams::default(), 1);
    links.degrade(0, A, B, LinkParams { duplicate: ALWAYS, ..LinkParams::default() });
    fates(&mut links, A, B, 2);
    links.cut(1, A, B);
    fates(&mut links, A, B, 5);
    assert_eq!((links.effect(0).duplicated, links.totals().duplicated), (2, 2));
}

#[test]
fn a_perfect_link_delivers_now() {
    let mut links = Links::new(3, LinkParams::default(), 1);
    let now = Nanos::from_secs(1);
    assert_eq!(links.judge(A, B, now, 0), Fate::Deliver { at: now, copy: None });
}

#[test]
fn links_of_clients_are_perfect_and_not_counted() {
    let base = LinkParams { loss: ALWAYS, ..LinkParams::default() };
    let mut links = Links::new(3, base, 1);
    let clients = links.clients();
    assert_eq!(arrivals(&fates(&mut links, clients, A, 10)).len(), 10);
    assert_eq!(links.totals(), Default::default());
    assert_eq!(links.judge(A, B, Nanos::ZERO, 0), Fate::Drop(Cause::Base));
}

#[test]
fn delays_add() {
    let delay = |millis| LinkParams { delay: Nanos::from_millis(millis), ..LinkParams::default() };
    let mut links = Links::new(3, delay(2), 1);
    links.degrade(0, A, B, delay(3));
    let at = Nanos::from_millis(5);
    assert_eq!(links.judge(A, B, Nanos::ZERO, 0), Fate::Deliver { at, copy: None });
}

#[test]
fn later_messages_overtake_one_that_is_held_back() {
    let held =
        LinkParams { reorder: Ppm(500_000), hold: Nanos::from_millis(9), ..LinkParams::default() };
    let mut links = Links::new(3, held, 1);
    let arrivals = arrivals(&fates(&mut links, A, B, 100));
    assert!(!arrivals.is_sorted());
    assert_eq!(arrivals.len(), 100);
    assert!((30..70).contains(&links.totals().reordered));
}

#[test]
fn an_ordered_link_keeps_the_order_whatever_faults_say() {
    let mut links = Links::new(3, LinkParams { ordered: true, ..LinkParams::default() }, 1);
    let (reorder, duplicate) = (Ppm(500_000), Ppm(500_000));
    let hold = Nanos::from_millis(9);
    links.degrade(0, A, B, LinkParams { reorder, duplicate, hold, ..LinkParams::default() });
    let arrivals = arrivals(&fates(&mut links, A, B, 100));
    assert!(arrivals.is_sorted() && arrivals.len() == 100);
    assert!(links.effect(0).is_nothing());
}

#[test]
fn loss_is_as_likely_as_stated() {
    let lossy = LinkParams { loss: Ppm(250_000), ..LinkParams::default() };
    let mut links = Links::new(3, lossy, 1);
    fates(&mut links, A, B, 100_000);
    assert!((24_000..26_000).contains(&links.totals().dropped), "{:?}", links.totals());
}

#[test]
fn a_narrow_link_sends_one_message_at_a_time_and_has_a_short_queue() {
    let mut links = Links::new(4, LinkParams::default(), 1);
    links.degrade(
        0,
        A,
        B,
        LinkParams { bandwidth: 10_000.try_into().ok(), ..LinkParams::default() },
    );
    let at = |millis| Fate::Deliver { at: Nanos::from_millis(millis), copy: None };
    let fates = [(); 4].map(|()| links.judge(A, B, Nanos::ZERO, 1_000));
    assert_eq!(fates, [at(100), at(200), at(300), Fate::Drop(Cause::Fault(0))]);
    assert_eq!(links.judge(A, B, Nanos::from_secs(1), 1 << 20), at(2_000));
    links.lift(0);
    assert_eq!(links.judge(A, B, Nanos::from_secs(2), 1 << 20), at(2_000));
}

#[test]
fn resets_reach_the_links_of_their_victim_until_they_are_lifted() {
    let mut links = Links::new(4, LinkParams::default(), 1);
    let (clients, resets) = (links.clients(), |links: &mut Links, from, to| {
        links.judge_frame(from, to, Nanos::ZERO, 1).1
    });
    links.reset(0, A, Ppm(1_000_000));
    assert!(
        resets(&mut links, B, A)
            && resets(&mut links, A, clients)
            && !resets(&mut links, B, clients)
    );
    links.lift(0);
    assert!(!resets(&mut links, B, A));
}
