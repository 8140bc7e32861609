//! At most one valid holder of a lease at any instant (Ghemawat, Gobioff & Leung, *The Google File
//! System*, SOSP 2003, §3.1; Gray & Cheriton, *Leases*, SOSP 1989, §2).
//!
//! Each clock runs at its own rate, so the end of a lease in true time is unknown. But a lease was
//! certainly valid from the report that its node holds it to the last report of that node at which
//! its clock was before the lease's end, unless the node gave the lease up or restarted. Two such
//! spans of different holders of one resource must not overlap.

use chaos_consensus::evidence::At;
use chaos_node::{LeaseFact, Nanos, NodeId, Observation};
use chaos_plan::quantities;
use chaos_property::{Definition, Fact, Traced, Verdict};
use std::collections::BTreeMap;

pub(crate) static PROPERTY: Definition = Definition {
    name: "lease-exclusive",
    about: "at most one valid lease holder at any instant",
    demands: "Two nodes must never hold valid leases of the same resource at the same instant of \
        true time, whatever their clocks show.",
    source: "The Google File System §3.1",
    timed: false,
    check: |run| check(&run.execution.trace),
};

/// A time during which a node certainly held a lease.
#[derive(Clone, Copy, Debug)]
struct Span {
    node: NodeId,
    epoch: u64,
    from: Nanos,
    to: Nanos,
    /// The end of the lease by the holder's clock.
    until: Nanos,
    /// That clock at the time `to`.
    clock: Nanos,
}

fn check(trace: &[Traced]) -> Verdict {
    let mut spans: BTreeMap<u64, Vec<Span>> = BTreeMap::new();
    for (resource, span) in held(trace) {
        spans.entry(resource).or_default().push(span);
    }
    if spans.is_empty() {
        return Verdict::Unknown("no node held a lease".to_owned());
    }
    for (resource, spans) in &mut spans {
        spans.sort_by_key(|span| span.from);
        if let Some((first, second)) = overlap(spans) {
            return two_holders(*resource, first, second);
        }
    }
    Verdict::Valid
}

/// All spans, each with its resource.
fn held(trace: &[Traced]) -> Vec<(u64, Span)> {
    let (mut open, mut done) = (BTreeMap::<(NodeId, u64), Span>::new(), Vec::new());
    for traced in trace {
        let node = traced.node;
        if starts(&traced.observation) {
            let over = open.extract_if(.., |(holder, _), _| *holder == node);
            done.extend(over.map(|((_, resource), span)| (resource, span)));
            continue;
        }
        let own = open.iter_mut().filter(|((holder, _), _)| *holder == node);
        for (_, span) in own.filter(|(_, span)| traced.clock < span.until) {
            (span.to, span.clock) = (traced.time, traced.clock);
        }
        match traced.observation {
            Observation::Lease(LeaseFact::Held { resource, epoch, until }) => {
                let from = traced.time;
                let new = Span { node, epoch, from, to: from, until, clock: traced.clock };
                match open.get_mut(&(node, resource)) {
                    Some(span) if span.epoch == epoch && traced.clock < span.until => {
                        span.until = until.max(span.until);
                    }
                    _ => {
                        let before = open.insert((node, resource), new);
                        done.extend(before.map(|span| (resource, span)));
                    }
                }
            }
            Observation::Lease(LeaseFact::Ended { resource, .. }) => {
                let over = open.remove(&(node, resource));
                done.extend(over.map(|span| (resource, span)));
            }
            _ => {}
        }
    }
    done.extend(open.into_iter().map(|((_, resource), span)| (resource, span)));
    done
}

/// Whether the node has started, perhaps again. It lost its leases when it stopped, and its new
/// clock says nothing about their ends.
fn starts(observation: &Observation) -> bool {
    matches!(observation, Observation::Role { .. } | Observation::Restored { .. })
}

/// Two overlapping spans of different holders. Expects the spans in order of their beginnings.
fn overlap(spans: &[Span]) -> Option<(Span, Span)> {
    let mut last: BTreeMap<NodeId, Span> = BTreeMap::new();
    for span in spans {
        let other = last.values().find(|other| other.node != span.node && span.from < other.to);
        if let Some(other) = other {
            return Some((*other, *span));
        }
        let longest = last.entry(span.node).or_insert(*span);
        if longest.to < span.to {
            *longest = *span;
        }
    }
    None
}

fn two_holders(resource: u64, first: Span, second: Span) -> Verdict {
    let summary = format!(
        "{} got the lease of resource {resource} in epoch {} at {}, while {} still held it in \
         epoch {}",
        second.node,
        second.epoch,
        At(second.from),
        first.node,
        first.epoch
    );
    let got = |span: Span| {
        let text = format!("holds the lease of resource {resource}, epoch {}", span.epoch);
        Fact::of(span.node, span.from, text)
    };
    let still = format!(
        "has held it until now, {} before it would expire",
        quantities::span(first.until.saturating_sub(first.clock))
    );
    let facts = vec![got(first), got(second), Fact::of(first.node, first.to, still)];
    Verdict::refuted("two-holders", summary, facts)
}

#[cfg(test)]
mod tests {
    use super::check;
    use crate::testing::{Trace, invalid, is_unknown, is_valid};
    use chaos_node::{LeaseFact, Nanos, Observation};

    /// The node holds the lease up to this millisecond of its clock, which shows true time here.
    fn held(trace: &mut Trace, node: u16, epoch: u64, until: u64) {
        let until = Nanos::from_millis(until);
        trace.reports(node, Observation::Lease(LeaseFact::Held { resource: 7, epoch, until }));
    }

    fn says(trace: &mut Trace, node: u16) {
        trace.reports(node, Observation::Lease(LeaseFact::Fenced { resource: 1, epoch: 1 }));
    }

    #[test]
    fn leases_one_after_the_other_are_fine() {
        let mut trace = Trace::new();
        held(&mut trace, 2, 1, 3);
        says(&mut trace, 2);
        held(&mut trace, 3, 2, 90);
        says(&mut trace, 2);
        trace.reports(3, Observation::Lease(LeaseFact::Ended { resource: 7, epoch: 2 }));
        held(&mut trace, 2, 3, 90);
        trace.follows(2, 1);
        held(&mut trace, 3, 4, 90);
        says(&mut trace, 2);
        is_valid(&check(trace.done()));
    }

    #[test]
    fn a_restart_ends_a_lease_even_if_the_clock_starts_anew() {
        let mut trace = Trace::new();
        held(&mut trace, 2, 1, 9);
        held(&mut trace, 3, 2, 9);
        trace.follows(2, 1);
        says(&mut trace, 2);
        is_valid(&check(trace.done()));
    }

    #[test]
    fn overlapping_leases_are_found() {
        let mut trace = Trace::new();
        held(&mut trace, 2, 1, 9);
        held(&mut trace, 3, 2, 9);
        says(&mut trace, 2);
        let wanted = "n3 got the lease of resource 7 in epoch 2 at 0.002 s, while n2 still held it \
             in epoch 1";
        assert_eq!(invalid(check(trace.done())).summary, wanted);
    }

    #[test]
    fn an_extended_lease_counts_to_its_new_end() {
        let mut trace = Trace::new();
        held(&mut trace, 2, 1, 3);
        held(&mut trace, 2, 1, 9);
        held(&mut trace, 3, 2, 9);
        says(&mut trace, 2);
        invalid(check(trace.done()));
    }

    #[test]
    fn without_leases_nothing_is_decided() {
        is_unknown(&check(&[]), "no node held a lease");
    }
}
