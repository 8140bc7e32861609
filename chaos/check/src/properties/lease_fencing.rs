//! No mutation under an expired lease, nor under an older lease than the replica knows (Ghemawat,
//! Gobioff & Leung, *The Google File System*, SOSP 2003, §3.1 and §4.5).
//!
//! A lease holder must decide on a mutation before the lease ends by its own clock. And a replica
//! that has *fenced* an epoch rejects mutations of older ones: this protects against a holder that
//! pauses between checking its clock and sending its order.

use chaos_consensus::evidence::{At, Said};
use chaos_node::{LeaseFact, Nanos, NodeId, Observation};
use chaos_property::{Definition, Traced, Verdict};
use std::collections::BTreeMap;

pub(crate) static PROPERTY: Definition = Definition {
    name: "lease-fencing",
    about: "no mutation under an expired or outdated lease",
    demands: "A replica must not apply a mutation whose lease had expired by its holder's clock, \
        or is older than a lease that the replica knows.",
    source: "The Google File System §3.1, §4.5",
    timed: false,
    check: |run| check(&run.execution.trace),
};

fn check(trace: &[Traced]) -> Verdict {
    let mut fences: BTreeMap<(NodeId, u64), Said<u64>> = BTreeMap::new();
    let mut leases: BTreeMap<(NodeId, u64, u64), Said<Nanos>> = BTreeMap::new();
    let mut mutated = false;
    for traced in trace {
        let node = traced.node;
        match traced.observation {
            Observation::Lease(LeaseFact::Fenced { resource, epoch }) => {
                fences.insert((node, resource), Said::by(traced, epoch));
            }
            Observation::Lease(LeaseFact::Held { resource, epoch, until }) => {
                let lease = leases.entry((node, resource, epoch));
                let said = lease.or_insert(Said::by(traced, until));
                if said.what < until {
                    *said = Said::by(traced, until);
                }
            }
            Observation::Role { .. } => leases.retain(|(holder, ..), _| *holder != node),
            Observation::Lease(LeaseFact::Mutated { resource, epoch, serial, at, .. }) => {
                mutated = true;
                let fence = fences.get(&(node, resource)).filter(|fence| epoch < fence.what);
                if let Some(fence) = fence {
                    return fenced(*fence, Said::by(traced, (resource, epoch, serial)));
                }
                let lease = leases.get(&(node, resource, epoch)).filter(|lease| lease.what <= at);
                if let Some(lease) = lease {
                    return expired(*lease, Said::by(traced, (resource, epoch, serial)), at);
                }
            }
            _ => {}
        }
    }
    match mutated {
        true => Verdict::Valid,
        false => Verdict::Unknown("no replica changed".to_owned()),
    }
}

/// A resource, an epoch and a serial number.
type Mutation = (u64, u64, u64);

fn fenced(fence: Said<u64>, said: Said<Mutation>) -> Verdict {
    let (resource, epoch, serial) = said.what;
    let summary = format!(
        "{} applied mutation {serial} of resource {resource} in epoch {epoch}, although it had \
         fenced all epochs before {}",
        said.node, fence.what
    );
    let facts = vec![
        fence.fact(format!("fenced all epochs of resource {resource} before {}", fence.what)),
        said.fact(format!("applied mutation {serial} of resource {resource} in epoch {epoch}")),
    ];
    Verdict::refuted("fenced-epoch", summary, facts)
}

fn expired(lease: Said<Nanos>, said: Said<Mutation>, at: Nanos) -> Verdict {
    let (resource, epoch, serial) = said.what;
    let summary = format!(
        "{} accepted mutation {serial} of resource {resource} when its own clock showed {}, but \
         its lease of epoch {epoch} had expired at {}",
        said.node,
        At(at),
        At(lease.what)
    );
    let facts = vec![
        lease.fact(format!(
            "holds the lease of resource {resource}, epoch {epoch}, until its own clock shows {}",
            At(lease.what)
        )),
        said.fact(format!(
            "applied mutation {serial} of resource {resource}, epoch {epoch}, which it had \
             accepted when its own clock showed {}",
            At(at)
        )),
    ];
    Verdict::refuted("expired-lease", summary, facts)
}

#[cfg(test)]
mod tests {
    use super::check;
    use crate::testing::{Trace, invalid, is_unknown, is_valid};
    use chaos_node::{Digest, LeaseFact, Nanos, Observation};

    const MS: fn(u64) -> Nanos = Nanos::from_millis;

    fn mutated(trace: &mut Trace, node: u16, epoch: u64, at: u64) {
        let digest = Digest::EMPTY;
        let (resource, serial, at) = (7, 1, MS(at));
        trace.reports(
            node,
            Observation::Lease(LeaseFact::Mutated { resource, epoch, serial, digest, at }),
        );
    }

    #[test]
    fn a_mutation_that_was_accepted_in_time_may_be_applied_later() {
        let mut trace = Trace::new();
        trace.reports(2, Observation::Lease(LeaseFact::Fenced { resource: 7, epoch: 3 }));
        trace.reports(
            2,
            Observation::Lease(LeaseFact::Held { resource: 7, epoch: 3, until: MS(40) }),
        );
        mutated(&mut trace, 2, 3, 39);
        mutated(&mut trace, 3, 3, 90);
        is_valid(&check(trace.done()));
    }

    #[test]
    fn a_mutation_under_an_expired_lease_is_found() {
        let mut trace = Trace::new();
        trace.reports(
            2,
            Observation::Lease(LeaseFact::Held { resource: 7, epoch: 3, until: MS(40) }),
        );
        mutated(&mut trace, 2, 3, 40);
        let wanted = "n2 accepted mutation 1 of resource 7 when its own clock showed 0.040 s, but \
                      its lease of epoch 3 had expired at 0.040 s";
        assert_eq!(invalid(check(trace.done())).summary, wanted);
    }

    #[test]
    fn a_mutation_of_a_fenced_epoch_is_found() {
        let mut trace = Trace::new();
        trace.reports(2, Observation::Lease(LeaseFact::Fenced { resource: 7, epoch: 3 }));
        mutated(&mut trace, 2, 2, 5);
        let wanted = "n2 applied mutation 1 of resource 7 in epoch 2, although it had fenced all \
                      epochs before 3";
        assert_eq!(invalid(check(trace.done())).summary, wanted);
    }

    #[test]
    fn without_mutations_nothing_is_decided() {
        is_unknown(&check(&[]), "no replica changed");
    }
}
