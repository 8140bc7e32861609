//! Recovery: once all faults are over, the cluster serves again within the time that the workload states. It serves when every key
//! can be read, and the operations that succeeded before the faults (the baseline) succeed again. If a drill follows, nodes are
//! killed one after another, and after each kill the cluster has the same time to serve these reads and a write.

use chaos_checker::EventType;
use chaos_consensus::evidence::{At, last_roles, named, role};
use chaos_node::{Nanos, NodeId, Observation, Role};
use chaos_plan::facts::notes::Exchange;
use chaos_plan::facts::probe::{Outcome, Probe, Sample, Samples, Stage};
use chaos_plan::facts::{Recorded, RecordedRun, stored};
use chaos_plan::faults::{Outage, outage};
use chaos_plan::plan::{Plan, Silence};
use chaos_property::{Definition, Evidence, Fact, FaultRecord, RoleSpan, Run, Timeline, Verdict};
use chaos_text::text::shortened;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

pub(crate) static PROPERTY: Definition = Definition {
    name: "recovery",
    about: "the cluster serves again once faults are over",
    demands: "Once all faults are over, the cluster must serve again, within `recovery` if that is set: every key can be \
        read, and each operation succeeds at as many nodes as before the faults. In a drill, the cluster \
        must also serve after each kill.",
    source: "",
    timed: true,
    check: |run| stored::with_facts(run, |run| check(Deadline::default(), run)),
};

/// Extensions of the time that the workload allows for recovery.
#[derive(Clone, Copy, Default)]
pub(crate) struct Deadline {
    /// The run waited for recovery until this time, so the deadline is no earlier.
    pub waited_until: Nanos,
    /// A grace period that makes up for the time in which the host was stalled.
    pub stalled: Nanos,
}

impl Deadline {
    fn allowed_since(self, fault: Nanos, run: &Run<'_>) -> Nanos {
        (run.terms.settle + run.terms.recovery).max(self.waited_until.saturating_sub(fault))
    }
}

/// Checks recovery. If a drill with a silent node failed, the summary adds that a control with a plainly killed node passed.
pub(crate) fn of_plan(plan: &Plan, deadline: Deadline, run: &RecordedRun<'_>) -> Verdict {
    let mut verdict = check(deadline, run);
    if let Verdict::Invalid(evidence) = &mut verdict
        && plan.baseline.survives_death
        && evidence.flaw == "majority-did-not-serve"
    {
        evidence.summary += match plan.schedule.silence {
            Some(Silence::Vanish) => {
                ". A control in which its name still resolved did serve, so look at failed lookups"
            }
            _ => ". A control with a kill instead did serve, so look for a call without a timeout",
        };
    }
    verdict
}

fn check(deadline: Deadline, run: &RecordedRun<'_>) -> Verdict {
    let phases = run.execution.phases;
    let Some(healed) = phases.healed else {
        // A cluster that never served at all, although it had the time, does not recover either.
        return match phases.ready {
            None if phases.end >= run.terms.recovery => {
                failed(run, Nanos::ZERO, deadline.allowed_since(Nanos::ZERO, run))
            }
            Some(_) | None => Verdict::Unknown("the faults never ended".to_owned()),
        };
    };
    let allowed = deadline.allowed_since(healed, run);
    match phases.recovered {
        Some(recovered) if recovered <= healed + allowed + deadline.stalled => {
            compared(run, healed).unwrap_or_else(|| drilled(run, recovered, deadline))
        }
        None if phases.end < healed + allowed => {
            Verdict::Unknown("the run ended before the time to recover was over".to_owned())
        }
        Some(_) | None => failed(run, healed, allowed),
    }
}

fn failed(run: &RecordedRun<'_>, healed: Nanos, allowed: Nanos) -> Verdict {
    let deadline = healed + allowed;
    let keys = run.terms.final_reads.iter().map(ToString::to_string).collect();
    // Each successful read extends the driver's wait, so the run may have continued past `deadline`.
    let phases = run.execution.phases;
    let last = if phases.recovered.is_none() { deadline.max(phases.end) } else { deadline };
    let silent = unanswered(keys, run.timeline, healed, last);
    let (since, began) = match run.execution.faults.iter().any(|fault| fault.applied.is_some()) {
        true => ("the last fault", "all faults were over"),
        false if run.execution.phases.healed.is_some() => ("the load ended", "the load ended"),
        false => ("its start", "the cluster started"),
    };
    let (flaw, summary) = match run.execution.phases.recovered {
        Some(recovered) => {
            let (took, allowed) = (At(recovered.saturating_sub(healed)), At(allowed));
            let summary = format!(
                "the cluster served again only {took} after {since}, {allowed} are allowed"
            );
            ("served-too-late", summary)
        }
        None => {
            let samples = last_responses(run.execution);
            let hung = unresponsive(&samples);
            let cause = match hung.is_empty() {
                true => String::new(),
                false => format!("{} stopped responding, and ", named(&hung)),
            };
            // If a node hangs, report its error, and not the redirects and refusals that it causes at other nodes.
            let failed =
                samples.iter().filter(|sample| matches!(sample.outcome, Outcome::Fails(_)));
            let failed = Vec::from_iter(failed.map(|sample| sample.node.to_string()));
            let is_relevant = |name: &str| hung.is_empty() || failed.iter().any(|own| own == name);
            let summary = format!(
                "{cause}the cluster did not serve again within {} after {since}: {}{}",
                At(allowed),
                unread(&silent, run.terms.final_reads.len()),
                last_error(run, healed..=deadline, is_relevant)
            );
            ("did-not-serve", summary)
        }
    };
    let over = match silent.len() {
        0 => "the time to recover was over".to_owned(),
        _ => format!("the time to recover was over; no read of {} was answered", list(&silent)),
    };
    let mut facts = vec![Fact::at(healed, began.to_owned())];
    facts.extend(last_roles(run.timeline, deadline).into_values().map(role));
    facts.extend(run.alive(deadline).filter_map(|node| standing(run, node, healed)));
    facts.push(Fact::at(deadline, over));
    facts.sort_by_key(|fact| fact.time);
    let (flaw, time) = (flaw.to_owned(), Some(deadline));
    Verdict::Invalid(Box::new(Evidence { flaw, summary, time, facts, ..Evidence::default() }))
}

/// How each node of the user's server responded to the last of the final reads. Empty unless a node refused or did not respond.
pub(crate) fn last_responses(execution: &Recorded) -> Vec<Sample> {
    Samples::of(execution, Stage::Reads).map_or_default(|(_, samples)| samples.after)
}

/// The nodes that responded earlier in the run, but no longer respond in these samples.
pub(crate) fn unresponsive(samples: &[Sample]) -> Vec<NodeId> {
    let is_silent = |sample: &&Sample| sample.probe == Probe::Responds && !sample.works();
    samples.iter().filter(is_silent).map(|sample| sample.node).collect()
}

/// A suffix for the summary, with the last error of an operation that began during `wait`. Earlier errors may be due to the faults.
fn last_error(
    run: &Run<'_>,
    wait: RangeInclusive<Nanos>,
    is_relevant: impl Fn(&str) -> bool,
) -> String {
    let operations = run.timeline.operations.iter().rev();
    let mut later = operations.filter(|operation| wait.contains(&Nanos(operation.call.time.0)));
    let ends = later.clone().filter_map(|operation| operation.end);
    let mut ends = ends.filter(|end| end.node.as_deref().is_none_or(&is_relevant));
    if let Some(error) = ends.find_map(|end| end.error.as_deref()) {
        return format!("; the last error: {}", shortened(error, 300));
    }
    match later.find(|it| it.end.is_none()) {
        Some(open) => format!("; `{} {}` never completed", open.call.f, open.key()),
        None => String::new(),
    }
}

/// The violation, if something that worked before the faults (the baseline) no longer works after them.
fn compared(run: &RecordedRun<'_>, healed: Nanos) -> Option<Verdict> {
    let (traced, samples) = Samples::of(run.execution, Stage::Operations)?;
    let loss = *samples.lost().first()?;
    let (probe, node, reason) = (&loss.probe, loss.node, loss.reason());
    let request = request(run, node, probe).map_or_default(|it| format!(": {it}"));
    let (flaw, before) = match probe {
        Probe::Succeeds(f) => ("stopped-working", format!("`{f}` succeeded at {node}")),
        Probe::Reliable(f) => {
            ("stopped-working", format!("`{f}` succeeded several times in a row at {node}"))
        }
        Probe::ShowsWrites => ("stays-stale", format!("new writes became visible at {node}")),
        Probe::Concurrent(reads) => {
            ("lost-concurrency", format!("{reads} concurrent reads succeeded at {node}"))
        }
        _ => ("stopped-responding", format!("{node} responded")),
    };
    let (waited, reason) = (At(traced.time.saturating_sub(healed)), shortened(reason, 300));
    let summary =
        format!("{before} before the faults, but not within {waited} after them: {reason}");
    let facts = vec![
        Fact::at(run.execution.phases.ready.unwrap_or_default(), before + &request),
        Fact::at(healed, "all faults were over".to_owned()),
        traced.fact(format!("still failed: {reason}")),
    ];
    Some(Verdict::refuted(flaw, summary, facts))
}

/// The request by which an operation first succeeded at a node.
fn request(run: &RecordedRun<'_>, node: NodeId, probe: &Probe) -> Option<Exchange> {
    let (Probe::Succeeds(f) | Probe::Reliable(f)) = probe else { return None };
    let mut ends = run.execution.history.iter().filter(|it| it.kind == EventType::Ok && it.f == *f);
    Exchange::all(run.execution).remove(&ends.find(|it| it.node == Some(node.to_string()))?.index)
}

/// Checks that the cluster kept serving during the drill. All faults after the time `recovered` belong to the drill.
fn drilled(run: &Run<'_>, recovered: Nanos, deadline: Deadline) -> Verdict {
    let (phases, faults) = (run.execution.phases, &run.execution.faults);
    let deaths: Vec<&FaultRecord> = faults.iter().filter(|it| it.attempted >= recovered).collect();
    let Some(last) = deaths.last().filter(|_| phases.drilled.is_none()) else {
        return Verdict::Valid;
    };
    let allowed = deadline.allowed_since(last.attempted, run);
    let deadline = last.attempted + allowed;
    if phases.end < deadline {
        return Verdict::Unknown("the run ended during the drill".to_owned());
    }
    let lasting = deaths.iter().filter(|death| death.ended.is_none());
    let dead: BTreeSet<NodeId> = lasting.flat_map(|death| death.victims.clone()).collect();
    let left: BTreeSet<NodeId> = run.alive(deadline).filter(|node| !dead.contains(node)).collect();
    if dead.len() + left.len() < run.execution.nodes.len() {
        return Verdict::Unknown("too few nodes were left: one had ended by itself".to_owned());
    }
    let keys = run.terms.final_reads.iter().map(ToString::to_string).collect();
    // Skip the instant of the kill, at which the preceding read may have completed.
    let since = last.attempted + Nanos(1);
    let silent = unanswered(keys, run.timeline, since, phases.end);
    let mut roles = last_roles(run.timeline, deadline);
    roles.retain(|node, _| left.contains(node));
    let summary = format!(
        "with {} {}, {} did not serve again within {}: {}{}",
        named(&dead),
        match outage(last) {
            Some(Outage::Paused) => "paused",
            _ if last.cut.is_empty() => "dead",
            _ => "cut off",
        },
        named(&left),
        At(allowed),
        match silent.len() {
            0 => "every key could be read, but no write was acknowledged".to_owned(),
            _ => unread(&silent, run.terms.final_reads.len()),
        },
        behind(&roles)
    );
    let died = |death: &&FaultRecord| Fact::at(death.attempted, format!("drill: {}", death.what));
    let mut facts: Vec<Fact> = deaths.iter().map(died).collect();
    facts.extend(roles.into_values().map(role));
    facts.extend(left.iter().filter_map(|node| standing(run, *node, last.attempted)));
    facts.push(Fact::at(deadline, "the time to serve again was over".to_owned()));
    facts.sort_by_key(|fact| fact.time);
    let (flaw, time) = ("majority-did-not-serve".to_owned(), Some(deadline));
    Verdict::Invalid(Box::new(Evidence { flaw, summary, time, facts, ..Evidence::default() }))
}

/// A line of evidence: the entry at which a node's log stopped growing, and whether the node stood for election after `since`.
fn standing(run: &Run<'_>, node: NodeId, since: Nanos) -> Option<Fact> {
    let own = || run.execution.trace.iter().rev().filter(move |traced| traced.node == node);
    let stands = |event| [Observation::CANDIDATE, "election"].contains(&event);
    let tries = own().filter(|it| it.time >= since && stands(it.observation.event())).count();
    let tried = if tries == 0 { "never stood for election" } else { "took part in elections" };
    own().find_map(|traced| match traced.observation {
        Observation::Appended { index, .. } | Observation::Installed { index, .. } => {
            Some(traced.fact(format!(
                "its log stopped growing at entry {index}; it {tried} after {}",
                At(since)
            )))
        }
        _ => None,
    })
}

/// A suffix for the summary that names a node whose last reported term is behind the others. Empty if there is none.
fn behind(roles: &BTreeMap<NodeId, &RoleSpan>) -> String {
    let latest = roles.values().map(|span| span.term).max();
    // A server that only logs its elections says nothing about the terms in which it followed.
    if roles.values().all(|it| it.role == Role::Leader || it.term == 0) {
        return String::new();
    }
    match roles.values().filter(|span| span.term > 0).min_by_key(|span| span.term) {
        Some(span) if Some(span.term) < latest => {
            format!("; {} last reported its role in term {}", span.node, span.term)
        }
        _ => String::new(),
    }
}

/// The subset of `keys` on which no operation succeeded between `from` and `to`.
fn unanswered(
    mut keys: BTreeSet<String>,
    timeline: &Timeline<'_>,
    from: Nanos,
    to: Nanos,
) -> BTreeSet<String> {
    for operation in &timeline.operations {
        if operation.ok().is_some_and(|ok| (from.0..=to.0).contains(&ok.time.0)) {
            keys.remove(&operation.key().to_string());
        }
    }
    keys
}

fn unread(silent: &BTreeSet<String>, all: usize) -> String {
    match silent.len() {
        0 => "the final reads did not finish".to_owned(),
        many if many == all => "no key could be read".to_owned(),
        _ => format!("{} could not be read", list(silent)),
    }
}

fn list(keys: &BTreeSet<String>) -> String {
    const MOST: usize = 5;
    let shown: Vec<&str> = keys.iter().take(MOST).map(String::as_str).collect();
    match keys.len() {
        many if many > MOST => format!("{} and {} more", shown.join(", "), many - MOST),
        _ => shown.join(", "),
    }
}

#[cfg(test)]
mod tests {
    use super::{PROPERTY, Probe, Sample, Samples, Stage};
    use crate::testing::{Clients, Trace, fault, invalid, is_unknown, is_valid, judge, plan};
    use chaos_checker::{EventType, Value};
    use chaos_node::{Nanos, NodeId};
    use chaos_plan::facts::Recorded;
    use chaos_plan::facts::notes::Note;
    use chaos_property::{Crash, Execution, FaultRecord, Phases, Verdict};

    fn check(execution: &(impl Clone + Into<Recorded>)) -> Verdict {
        judge(&PROPERTY, &plan(), execution)
    }

    /// Faults are over after a second; two seconds are allowed.
    fn run(recovered: Option<u64>, end: u64) -> Execution {
        let phases = Phases {
            ready: Some(Nanos::ZERO),
            healed: Some(Nanos::from_millis(1000)),
            recovered: recovered.map(Nanos::from_millis),
            drilled: None,
            end: Nanos::from_millis(end),
        };
        Execution { phases, ..Execution::default() }
    }

    #[test]
    fn a_cluster_that_serves_again_in_time_is_fine() {
        is_valid(&check(&run(Some(3000), 3100)));
    }

    #[test]
    fn a_late_recovery_is_measured() {
        let violation = invalid(check(&run(Some(3500), 3600)));
        let wanted =
            "the cluster served again only 2.500 s after the load ended, 2.000 s are allowed";
        assert_eq!(violation.summary, wanted);
    }

    #[test]
    fn silent_keys_and_roles_are_named() {
        let mut clients = Clients::default();
        clients.did(0, (900, 1100), ("get", "x", Value::Nil), Ok(1.into())).did(
            1,
            (950, 1200),
            ("get", "y", Value::Nil),
            Err(EventType::Info),
        );
        let mut trace = Trace::new();
        trace.leads(2, 1).follows(2, 4);
        let execution =
            Execution { history: clients.done(), trace: trace.done().to_vec(), ..run(None, 3000) };
        let violation = invalid(check(&execution));
        let wanted = "the cluster did not serve again within 2.000 s after the load ended: \
                      \"y\" could not be read";
        assert_eq!(violation.summary, wanted);
        let texts: Vec<_> = violation.facts.iter().map(|fact| fact.text.as_str()).collect();
        assert!(
            texts.contains(&"became follower in term 4 and reported no other role"),
            "{texts:?}"
        );
    }

    #[test]
    fn only_an_error_after_the_faults_explains_the_final_reads() {
        for (call, is_shown) in [(100, false), (1100, true)] {
            let mut clients = Clients::default();
            clients.did(0, (call, call + 1), ("get", "x", Value::Nil), Err(EventType::Fail));
            let mut history = clients.done();
            history[1].error = Some("400".to_owned());
            let summary = invalid(check(&Execution { history, ..run(None, 3000) })).summary;
            assert_eq!(summary.ends_with("the last error: 400"), is_shown, "{summary}");
        }
    }

    #[test]
    fn a_node_that_hangs_is_named_instead_of_one_that_redirects() {
        let mut clients = Clients::default();
        clients.did(0, (1100, 1200), ("get", "x", Value::Nil), Err(EventType::Info)).by(1);
        clients.did(0, (1300, 1400), ("get", "x", Value::Nil), Err(EventType::Fail)).by(3);
        let mut history = clients.done();
        (history[1].error, history[3].error) = (Some("timeout".into()), Some("421".into()));
        let faults = vec![fault("pause", (100, 200), &[1], &[])];
        let mut execution = Recorded::from(Execution { history, faults, ..run(None, 3000) });
        let after = vec![Sample::new(Probe::Responds, NodeId(1), Err(String::new()))];
        let time = Nanos::from_secs(3);
        execution.record(
            time,
            NodeId(1),
            Samples { after, ..Samples::new(Stage::Reads, time, time) },
        );
        let wanted = "n1 stopped responding, and the cluster did not serve again within 2.000 s after the last \
                      fault: no key could be read; the last error: timeout";
        assert_eq!(invalid(check(&execution)).summary, wanted);
    }

    #[test]
    fn a_cluster_that_serves_no_key_is_found() {
        let violation = invalid(check(&run(None, 3000)));
        assert!(violation.summary.ends_with("no key could be read"), "{}", violation.summary);
    }

    /// Nodes 2 and 5 die in the drill, at 1200 ms and 1400 ms. Node 4 hears no votes.
    fn drill(drilled: Option<u64>, end: u64) -> Execution {
        let death = |(index, at, node): (usize, u64, u16)| FaultRecord {
            index,
            kind: "kill".to_owned(),
            what: format!("kill n{node}"),
            victims: vec![NodeId(node)],
            sides: Vec::new(),
            cut: Vec::new(),
            attempted: Nanos::from_millis(at),
            applied: Some(Nanos::from_millis(at)),
            ended: None,
            effect: None,
            ..FaultRecord::default()
        };
        let mut trace = Trace::new();
        trace.leads(2, 7).follows(4, 7).follows(1, 9).leads(3, 9);
        let mut execution = trace.execution(5);
        execution.faults = [(0, 1200, 2), (1, 1400, 5)].map(death).to_vec();
        execution.phases = run(Some(1200), end).phases;
        execution.phases.drilled = drilled.map(Nanos::from_millis);
        execution
    }

    #[test]
    fn a_majority_that_serves_passes_the_drill() {
        is_valid(&check(&drill(Some(1900), 1900)));
    }

    #[test]
    fn a_majority_that_does_not_serve_is_named_with_the_node_that_fell_behind() {
        let violation = invalid(check(&drill(None, 3400)));
        let wanted = "with n2 and n5 dead, n1, n3 and n4 did not serve again within 2.000 s: no key \
                      could be read; n4 last reported its role in term 7";
        assert_eq!(violation.summary, wanted);
        assert_eq!(violation.flaw, "majority-did-not-serve");
    }

    #[test]
    fn a_drill_that_was_cut_short_or_met_a_crash_decides_nothing() {
        is_unknown(&check(&drill(None, 3300)), "the run ended during the drill");
        let mut crashed = drill(None, 3400);
        let (time, status, last_words) = (Nanos(1), String::new(), String::new());
        crashed.nodes[0].crashed = Some(Crash { time, status, last_words });
        is_unknown(&check(&crashed), "too few nodes were left: one had ended by itself");
    }

    #[test]
    fn a_busy_machine_excuses_a_late_recovery_and_never_a_missing_one() {
        for (execution, stalled, flaw) in [
            (run(Some(3500), 3600), 500, None),
            (drill(Some(3900), 3900), 500, None),
            (run(Some(3500), 3600), 499, Some("served-too-late")),
            (run(None, 3600), 500, Some("did-not-serve")),
            (drill(None, 3900), 500, Some("majority-did-not-serve")),
        ] {
            let mut busy = Recorded::from(Execution { lag: Nanos::from_secs(9), ..execution });
            busy.record(Nanos::ZERO, NodeId(1), Note::Stalled(Nanos::from_millis(stalled)));
            match flaw {
                Some(flaw) => assert_eq!(invalid(check(&busy)).flaw, flaw),
                None => is_valid(&check(&busy)),
            }
        }
    }

    #[test]
    fn a_cluster_that_never_serves_at_all_does_not_recover_either() {
        let mut never = run(None, 3000);
        never.phases.ready = None;
        never.phases.healed = None;
        never.lag = Nanos::from_millis(160);
        invalid(check(&never));
        never.lag = Nanos::from_millis(170);
        is_unknown(&check(&never), "the machine was overloaded");
    }

    #[test]
    fn a_run_that_ended_early_decides_nothing() {
        let reason = "the run ended before the time to recover was over";
        is_unknown(&check(&run(None, 2900)), reason);
        let unhealed = Execution::default();
        is_unknown(&check(&unhealed), "the faults never ended");
    }
}
