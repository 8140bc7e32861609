//! The effects of faults on links.

use super::{Case, DELAY};
use crate::observed::{Link, Observed, Ping, Span};
use crate::setup::{Check, Launcher, ensure};
use crate::witness::LEADER;
use chaos::world::WorldKind;
use chaos_node::{Nanos, NodeId};
use serde_json::json;

pub(super) fn case(kind: &str, variant: &str) -> Option<Case> {
    let (delay, half) = (DELAY.to_string(), "50%");
    let shape = json!({ "shapes": [variant] });
    let partition = |nodes, links, shape_holds: fn(Link) -> bool| Case {
        nodes,
        ..Case::new(shape.clone(), move |it| is_partitioned(it, links, shape_holds))
    };
    Some(match (kind, variant) {
        ("links", "delay") => Case::new(json!({ "delay": delay }), |it| are_delayed(it, |_| true)),
        ("links", "jitter") => Case::new(json!({ "jitter": delay }), jitters),
        ("links", "loss") => Case::new(json!({ "loss": half }), loses),
        ("links", "duplicate") => Case::new(json!({ "duplicate": half }), duplicates),
        ("links", "reorder") => Case::new(json!({ "reorder": half, "hold": delay }), reorders),
        ("links", "bandwidth") => Case::new(json!({ "bandwidth": "10kB/s" }), is_narrow),
        ("links", "between") => {
            aimed(json!({ "between": ["n1", "n3"] }), |(from, to)| from.0 + to.0 == 4)
        }
        ("links", "from") => aimed(json!({ "from": "n2" }), |(from, _)| from == NodeId(2)),
        ("links", "to") => {
            aimed(json!({ "from": "n1", "to": "n3" }), |link| link == (NodeId(1), NodeId(3)))
        }
        ("split", "") => {
            Case { misses_command: true, ..Case::new(json!({ "share": "100%" }), is_intact) }
        }
        ("http", _) => {
            Case { misses_command: true, ..Case::new(json!({ "kinds": [variant] }), is_intact) }
        }
        ("reset", "") => Case {
            misses_command: true,
            ..Case::new(json!({ "victims": ["n2"], "share": "100%" }), is_silent)
        },
        ("dns", "fail" | "hang") => {
            Case { misses_command: true, ..Case::new(json!({ "kinds": [variant] }), is_silent) }
        }
        ("slow-link", "") => Case {
            nodes: 3,
            ..Case::new(json!({ "victims": ["n2"], "delay": delay }), |it| {
                are_delayed(it, |(from, to)| [from, to].contains(&it.victim()))
            })
        },
        ("partition", "flaky") => Case::new(shape, loses),
        ("partition", "halves" | "one") => partition(3, 4, |_| true),
        ("partition", "leader") => partition(3, 4, |(from, to)| from == LEADER || to == LEADER),
        ("partition", "deaf-leader") => partition(3, 2, |(_, to)| to == LEADER),
        ("partition", "only-leader") => {
            partition(3, 2, |(from, to)| from != LEADER && to != LEADER)
        }
        ("partition", "bridge" | "chain" | "one-way") => partition(3, 2, |_| true),
        ("partition", "majority-ring") => partition(4, 4, |_| true),
        _ => return None,
    })
}

/// A delay on only these links.
fn aimed(mut keys: serde_json::Value, is_slow: fn(Link) -> bool) -> Case {
    keys["delay"] = json!(DELAY.to_string());
    Case { nodes: 3, ..Case::new(keys, move |it| are_delayed(it, is_slow)) }
}

/// Each ping arrives once, and in order.
fn is_intact(observed: &Observed) -> Check {
    let span = observed.during.start..observed.during.end - DELAY;
    for link in observed.links() {
        let pings = observed.pings(link, &span);
        let is_whole = !pings.is_empty() && pings.iter().all(|ping| ping.arrivals.len() == 1);
        ensure!(is_whole && !has_overtaking(&pings), "{link:?} was damaged: {pings:?}");
    }
    Ok(())
}

/// Hosted processes talk by TCP, which hides lost, duplicated and reordered frames. Only the switch counts them.
fn uses_tcp(observed: &Observed) -> bool {
    observed.setup.launcher == Launcher::Hosted && observed.setup.world != WorldKind::Sim
}

/// Each link delivers again, at once and without copies.
pub(super) fn healed(observed: &Observed) -> Check {
    observed.links().into_iter().try_for_each(|link| is_quick(observed, link, &observed.after))
}

fn is_quick(observed: &Observed, link: Link, span: &Span) -> Check {
    let pings = observed.pings(link, span);
    let is_quick = |ping: &Ping| ping.arrivals.len() == 1 && ping.latency() < Some(DELAY);
    ensure!(
        pings.iter().any(is_quick),
        "{link:?} delivered nothing quickly in {span:?}: {pings:?}"
    );
    Ok(())
}

/// The pings of each link during the fault.
fn pings(observed: &Observed) -> Vec<Vec<Ping>> {
    observed.links().into_iter().map(|link| observed.pings(link, &observed.during)).collect()
}

fn is_partitioned(observed: &Observed, links: usize, shape_holds: fn(Link) -> bool) -> Check {
    let Observed { fault, during, .. } = observed;
    assert!(fault.cut.len() == links && fault.cut.iter().copied().all(shape_holds), "{fault:?}");
    for link @ (from, to) in observed.links() {
        if fault.cut.contains(&link) {
            let pings = observed.pings(link, during);
            let crossed = pings.iter().flat_map(|it| &it.arrivals).any(|it| during.contains(it));
            ensure!(!pings.is_empty() && !crossed, "{link:?} was not cut: {pings:?}");
        } else if !(uses_tcp(observed) && fault.cut.contains(&(to, from))) {
            is_quick(observed, link, during)?;
        }
    }
    Ok(())
}

fn are_delayed(observed: &Observed, is_slow: impl Fn(Link) -> bool) -> Check {
    // A ping from the last moment may enter its link after the fault.
    let span = observed.during.start..observed.during.end - DELAY;
    for link in observed.links() {
        if is_slow(link) {
            let least = observed.pings(link, &span).iter().map(Ping::latency).min().flatten();
            ensure!(least >= Some(DELAY), "the least latency of {link:?} was {least:?}");
        } else {
            is_quick(observed, link, &span)?;
        }
    }
    Ok(())
}

/// A ping is one byte, and 42 more in a frame.
fn is_narrow(observed: &Observed) -> Check {
    let bytes = if observed.setup.world == WorldKind::Sim { 1 } else { 43 };
    let span = observed.during.start..observed.during.end - DELAY;
    let pings = observed.links().into_iter().flat_map(|link| observed.pings(link, &span));
    let least = pings.filter_map(|ping| ping.latency()).min();
    ensure!(least >= Some(Nanos::from_micros(100 * bytes)), "the least latency was {least:?}");
    Ok(())
}

fn is_silent(observed: &Observed) -> Check {
    let pings = pings(observed);
    let crossed =
        pings.iter().flatten().flat_map(|it| &it.arrivals).any(|it| observed.during.contains(it));
    ensure!(!crossed, "a ping arrived: {pings:?}");
    Ok(())
}

fn has_overtaking(pings: &[Ping]) -> bool {
    !pings.iter().filter_map(|ping| ping.arrivals.first()).is_sorted()
}

fn jitters(observed: &Observed) -> Check {
    let pings = pings(observed);
    assert!(!pings.iter().any(|link| has_overtaking(link)), "jitter reordered: {pings:?}");
    let mut latencies: Vec<_> = pings.iter().flatten().filter_map(Ping::latency).collect();
    latencies.sort();
    let varies = latencies.last().is_some_and(|most| *most - latencies[0] > DELAY / 4);
    ensure!(varies && latencies[latencies.len() / 2] > DELAY / 4, "latencies: {latencies:?}");
    Ok(())
}

fn loses(observed: &Observed) -> Check {
    ensure!(observed.traffic.dropped > 0, "nothing was dropped: {:?}", observed.traffic);
    let pings = pings(observed);
    let some = |lost| pings.iter().flatten().any(|ping| ping.arrivals.is_empty() == lost);
    ensure!(uses_tcp(observed) || some(true) && some(false), "expected some loss: {pings:?}");
    Ok(())
}

fn duplicates(observed: &Observed) -> Check {
    ensure!(observed.traffic.duplicated > 0, "nothing was duplicated: {:?}", observed.traffic);
    let pings = pings(observed);
    let has_copy = pings.iter().flatten().any(|ping| ping.arrivals.len() > 1);
    ensure!(has_copy != uses_tcp(observed), "copies: {pings:?}");
    Ok(())
}

fn reorders(observed: &Observed) -> Check {
    ensure!(observed.traffic.reordered > 0, "nothing was reordered: {:?}", observed.traffic);
    let pings = pings(observed);
    ensure!(
        pings.iter().any(|link| has_overtaking(link)) != uses_tcp(observed),
        "order: {pings:?}"
    );
    Ok(())
}
