//! Locks with owners, which may be leases (Gray & Cheriton, *Leases*, SOSP 1989).
//!
//! An owner *relies* on its lock from the response that grants or renews it. That ends when it sends a release which
//! may succeed, or one lease after it sent that request. No two owners may rely on one lock at once. A refusal claims
//! nothing, because many correct try-locks refuse a lock that is free.

use super::last_reads::by_key;
use chaos_checker::Value;
use chaos_client::GaveUp;
use chaos_consensus::evidence::At;
use chaos_node::Nanos;
use chaos_node::behaviour::{ACQUIRE, RELEASE, RENEW, is_final_owner};
use chaos_property::{Definition, Fact, Operation, Run, Verdict};
use chaos_text::text::bare;
use std::collections::{BTreeMap, BTreeSet};

pub(crate) static EXCLUSION: Definition = Definition {
    name: "mutual-exclusion",
    about: "a lock never has two holders at once",
    demands: "No owner may get a lock while another holds it. An owner holds the lock until its release, or for `lease` \
        after sending its last successful `acquire` or `renew`. A free lock may be refused.",
    source: "Gray & Cheriton 1989",
    timed: false,
    check: |run| exclusion(run, None),
};

pub(crate) static LIVENESS: Definition = Definition {
    name: "lock-liveness",
    about: "each lock can be acquired in the end",
    demands: "Once the faults are over, a new owner must get each lock. Without `lease`, chaos first releases it for each possible holder.",
    source: "",
    timed: true,
    check: |run| liveness(run, None, false),
};

/// Servers round their times, so the last hundredth of a lease does not count.
const DRIFT: u64 = 100;

/// A time in which an owner relied on its lock.
#[derive(Clone, Copy)]
struct Tenure<'a> {
    grant: &'a Operation<'a>,
    from: Nanos,
    to: Nanos,
}

fn called(operation: &Operation<'_>) -> Nanos {
    Nanos(operation.call.time.0)
}

/// When it was acknowledged, unless it returned false.
fn succeeded(operation: &Operation<'_>) -> Option<Nanos> {
    operation.ok().filter(|end| end.value != Value::Bool(false)).map(|end| Nanos(end.time.0))
}

fn was_refused(operation: &Operation<'_>) -> bool {
    operation.failed() || operation.ok().is_some_and(|end| end.value == Value::Bool(false))
}

fn named<'a>(
    all: &'a [Operation<'a>],
    f: &'a str,
) -> impl DoubleEndedIterator<Item = &'a Operation<'a>> {
    all.iter().filter(move |operation| operation.call.f == f)
}

/// Those of one lock, in order of their beginnings.
fn tenures<'a>(operations: &'a [Operation<'a>], lease: Option<Nanos>) -> Vec<Tenure<'a>> {
    let mut released = BTreeMap::new();
    for release in named(operations, RELEASE).filter(|release| !was_refused(release)) {
        released.entry(&release.call.value).or_insert(called(release));
    }
    let tenure = |grant: &'a Operation<'a>| {
        let expiry = lease.map_or(Nanos::MAX, |lease| called(grant) + (lease - lease / DRIFT));
        let to = released.get(&grant.call.value).map_or(expiry, |time| expiry.min(*time));
        Some(Tenure { grant, from: succeeded(grant)?, to })
    };
    let grants = named(operations, ACQUIRE).chain(named(operations, RENEW));
    let mut all: Vec<_> =
        grants.filter_map(tenure).filter(|tenure| tenure.from <= tenure.to).collect();
    all.sort_by_key(|tenure| tenure.from);
    all
}

pub(crate) fn exclusion(run: &Run<'_>, lease: Option<Nanos>) -> Verdict {
    let locks = by_key(run.timeline);
    let (mut has_grant, mut overlaps) = (false, Vec::new());
    for operations in locks.values() {
        let mut longest: Option<Tenure<'_>> = None;
        for next in tenures(operations, lease) {
            has_grant = true;
            let held = longest.get_or_insert(next);
            if held.grant.call.value != next.grant.call.value && next.from < held.to {
                overlaps.push((*held, next, operations));
                break;
            } else if next.to > held.to {
                *held = next;
            }
        }
    }
    match overlaps.into_iter().min_by_key(|(_, second, _)| second.from) {
        Some((first, second, operations)) => two_holders(first, second, operations, lease),
        None if has_grant => Verdict::Valid,
        None => Verdict::Unknown("no client acquired a lock".to_owned()),
    }
}

fn two_holders(
    first: Tenure<'_>,
    second: Tenure<'_>,
    operations: &[Operation<'_>],
    lease: Option<Nanos>,
) -> Verdict {
    let (old, new) = (&first.grant.call.value, &second.grant.call.value);
    let mut summary = format!(
        "owner {new} got the lock {} at {}, while owner {old} had held it since {}",
        bare(&first.grant.key()),
        At(second.from),
        At(first.from)
    );
    let refused = named(operations, RELEASE)
        .find(|release| release.call.value == *old && called(release) < second.from);
    if refused.is_some() {
        summary += ", and its release had been refused";
    }
    summary += &match lease {
        Some(lease) => format!(". Its lease lasted until {}", At(called(first.grant) + lease)),
        None => ". If locks expire, state `lease`".to_owned(),
    };
    let shown: Vec<_> = [first.grant].into_iter().chain(refused).chain([second.grant]).collect();
    Verdict::contradicted("two-holders", summary, &shown)
}

fn is_final(operation: &Operation<'_>) -> bool {
    operation.call.f == ACQUIRE
        && matches!(&operation.call.value, Value::Text(owner) if is_final_owner(owner))
}

/// How many locks were acquired in the end.
pub(super) fn final_grants(run: &Run<'_>) -> usize {
    let grants = run
        .timeline
        .operations
        .iter()
        .filter(|attempt| is_final(attempt) && succeeded(attempt).is_some());
    BTreeSet::from_iter(grants.map(Operation::key)).len()
}

/// If `needs_ids`, only its lease frees a lock whose `acquire` has lost its response.
pub(crate) fn liveness(run: &Run<'_>, lease: Option<Nanos>, needs_ids: bool) -> Verdict {
    let mut unknown = run
        .execution
        .phases
        .recovered
        .is_none()
        .then(|| "the cluster did not serve again".to_owned());
    for (key, operations) in &by_key(run.timeline) {
        let attempts: Vec<_> = operations.iter().filter(|attempt| is_final(attempt)).collect();
        let may_orphan = |acquire: &Operation<'_>| {
            needs_ids && lease.is_none() && acquire.ok().is_none() && !acquire.failed()
        };
        let is_orphaned =
            named(operations, ACQUIRE).any(|acquire| !is_final(acquire) && may_orphan(acquire));
        match attempts[..] {
            _ if is_orphaned => {}
            [.., last] if succeeded(last).is_some() => {}
            [_, ..] if let Some(error) = misunderstood(&attempts, operations) => {
                unknown = Some(format!(
                    "nobody is known to have acquired {} in the end: {error}",
                    bare(key)
                ));
            }
            [ref earlier @ .., _] if earlier.iter().copied().any(may_orphan) => {
                unknown = Some(format!(
                    "nobody acquired {} in the end, but an attempt without a response may hold it: raise `timeouts`",
                    bare(key)
                ));
            }
            [_, .., last] => {
                let refused =
                    attempts.iter().rev().take_while(|attempt| succeeded(attempt).is_none());
                return stuck(operations, refused.last().unwrap_or(&last), last, lease);
            }
            _ => {
                _ = unknown.get_or_insert(format!(
                    "the run ended before {} was acquired again",
                    bare(key)
                ));
            }
        }
    }
    unknown.map_or(Verdict::Valid, Verdict::Unknown)
}

/// A response that no rule explains, if it may have granted the lock late, or if no release was ever understood.
fn misunderstood<'a>(attempts: &[&Operation<'a>], all: &'a [Operation<'a>]) -> Option<&'a String> {
    let has_released = named(all, RELEASE).any(|release| release.ok().is_some());
    let releases = named(if has_released { &[] } else { all }, RELEASE).map(|release| release.end);
    let late = attempts[attempts.len() / 2..].iter().map(|attempt| attempt.end);
    late.chain(releases)
        .flatten()
        .find(|end| GaveUp::of(end) == Some(GaveUp::Unexplained))?
        .error
        .as_ref()
}

/// Whether several locks were refused between their release and the end of their lease, and none was granted then.
pub(crate) fn ignores_releases(run: &Run<'_>, lease: Nanos) -> bool {
    const ENOUGH: usize = 3;
    let mut ignored = 0;
    for operations in by_key(run.timeline).values() {
        let grants = named(operations, ACQUIRE)
            .chain(named(operations, RENEW))
            .filter(|grant| succeeded(grant).is_some());
        let expiries: BTreeMap<_, _> = grants
            .map(|grant| (&grant.call.value, called(grant) + (lease - lease / DRIFT)))
            .collect();
        for release in named(operations, RELEASE) {
            let (Some(from), Some(to)) = (succeeded(release), expiries.get(&release.call.value))
            else {
                continue;
            };
            let during = named(operations, ACQUIRE).filter(|acquire| {
                acquire.ok().is_some_and(|end| (called(release).0 + 1..to.0).contains(&end.time.0))
            });
            let mut has_refusal = false;
            for acquire in during {
                if succeeded(acquire).is_some() {
                    return false;
                }
                has_refusal |= called(acquire) > from;
            }
            ignored += usize::from(has_refusal);
        }
    }
    ignored >= ENOUGH
}

fn stuck(
    operations: &[Operation<'_>],
    first: &Operation<'_>,
    last: &Operation<'_>,
    lease: Option<Nanos>,
) -> Verdict {
    let reason = if lease.is_some() {
        "its lease should have expired"
    } else {
        "each possible owner had sent a release"
    };
    let mut summary = format!(
        "nobody could acquire the lock {} from {} to {}, although {reason}",
        bare(&first.key()),
        At(called(first)),
        At(called(last))
    );
    summary.extend(last.end.and_then(|end| end.error.as_ref()).map(|error| format!(": {error}")));
    let mut facts = vec![
        Fact::at(
            called(first),
            "all clients had finished, and a new owner did not get the lock".to_owned(),
        ),
        Fact::at(called(last), "the last attempt failed too".to_owned()),
    ];
    if let Some(Tenure { grant, from, .. }) = tenures(operations, None).pop() {
        facts.push(Fact::at(from, format!("owner {} was the last to get it", grant.call.value)));
    }
    Verdict::refuted("stuck-lock", summary, facts)
}

/// Whether an `acquire` returned false while no other owner can have held its lock.
pub(crate) fn has_needless_refusal(run: &Run<'_>) -> bool {
    by_key(run.timeline).values().any(|operations| {
        let released: BTreeMap<_, _> = named(operations, RELEASE)
            .rev()
            .filter_map(|release| Some((&release.call.value, succeeded(release)?)))
            .collect();
        // For each possible owner, its call and the time until which it or an earlier one may have held the lock.
        let (mut held, mut until) = (Vec::new(), Nanos::ZERO);
        for acquire in named(operations, ACQUIRE).filter(|acquire| !was_refused(acquire)) {
            let end = acquire.ok().and(released.get(&acquire.call.value));
            until = until.max(end.copied().unwrap_or(Nanos::MAX));
            held.push((called(acquire), until));
        }
        named(operations, ACQUIRE).filter(|acquire| was_refused(acquire)).any(|refused| {
            let Some(end) = refused.ok() else { return false };
            let earlier = &held[..held.partition_point(|(call, _)| call.0 <= end.time.0)];
            earlier.last().is_none_or(|(_, until)| *until < called(refused))
        })
    })
}

#[cfg(test)]
mod tests {
    use super::{exclusion, has_needless_refusal, liveness};
    use crate::check::with_run;
    use crate::testing::{Clients, plan};
    use chaos_checker::EventType;
    use chaos_node::Nanos;
    use chaos_plan::facts::Recorded;
    use chaos_property::Verdict;

    /// Steps such as `acquire a 0 5 true`: the owner, the call, the return and the result.
    fn history(steps: &str) -> Recorded {
        Clients::execution(|clients| {
            for (process, step) in (0..).zip(steps.split(", ")) {
                let words: Vec<_> = step.split(' ').collect();
                let result = match words[4] {
                    "info" => Err(EventType::Info),
                    "fail" => Err(EventType::Fail),
                    word => Ok(chaos_checker::Value::Bool(word == "true")),
                };
                let times = (words[2].parse().unwrap(), words[3].parse().unwrap());
                clients.did(process, times, (words[0], "x", words[1].into()), result);
            }
        })
        .into()
    }

    #[test]
    fn an_owner_holds_its_lock_until_its_own_release_or_the_end_of_its_lease() {
        for (lease, between, is_valid) in [
            (None, "release a 50 999 info", true),
            (None, "release a 50 60 fail", false),
            (None, "release c 50 60 info", false),
            (None, "release a 160 170 true", false),
            (Some(140), "renew a 70 80 info", true),
            (Some(140), "renew a 70 80 false", true),
            (Some(140), "renew a 70 80 true", false),
            (Some(140), "renew a 170 180 true", false),
            (Some(140), "renew a 40 400 true", true),
            (Some(160), "renew a 70 80 false", false),
        ] {
            let execution =
                history(&format!("acquire a 0 30 true, {between}, acquire b 100 150 true"));
            let verdict =
                with_run(&plan(), &execution, |run| exclusion(run, lease.map(Nanos::from_millis)));
            assert_eq!(verdict == Verdict::Valid, is_valid, "{lease:?} {between}: {verdict:?}");
        }
    }

    #[test]
    fn a_lock_that_is_not_linearizable_keeps_the_id_of_earlier_releases() {
        let execution = history("acquire a 0 5 true, release a 10 15 true, acquire b 50 60 false");
        let plan = plan().edited(|new| new.oracle.model = "mutex".to_owned());
        let verdict =
            crate::testing::judge(&super::super::linearizable::PROPERTY, &plan, &execution);
        assert_eq!(crate::testing::invalid(verdict).flaw, "stale-or-lost-value");
    }

    #[test]
    fn a_refusal_is_needless_only_if_nobody_can_have_held_the_lock() {
        for (others, is_needless) in [
            ("acquire a 0 5 true, release a 10 15 true", true),
            ("acquire a 0 5 info, release a 10 15 true", false),
            ("acquire a 0 5 true, release a 10 55 true", false),
            ("acquire a 55 70 true", false),
        ] {
            let execution = history(&format!("{others}, acquire b 50 60 false"));
            assert_eq!(
                with_run(&plan(), &execution, |run| has_needless_refusal(run)),
                is_needless,
                "{others}"
            );
        }
    }

    #[test]
    fn a_final_acquire_without_a_response_does_not_excuse_its_lock() {
        for (client, first, last, expected) in [
            ("info", "false", "false", "valid"),
            ("true", "info", "true", "valid"),
            ("true", "info", "false", "unknown"),
            ("true", "info", "info", "unknown"),
            ("true", "false", "info", "stuck-lock"),
        ] {
            let steps = format!(
                "acquire a 0 5 {client}, acquire 20000001 10 15 {first}, acquire 20000002 20 25 {last}"
            );
            let mut execution = history(&steps);
            execution.phases.recovered = Some(Nanos::ZERO);
            let found = match with_run(&plan(), &execution, |run| liveness(run, None, true)) {
                Verdict::Valid => "valid".to_owned(),
                Verdict::Unknown(_) => "unknown".to_owned(),
                Verdict::Invalid(evidence) => evidence.flaw,
            };
            assert_eq!(found, expected, "{steps}");
        }
    }
}
