//! Lists all symptoms of a run. The outcome of a property holds only one violation, so this module finds the others: one for each
//! flaw, crash, anomaly, failed test, assertion, invariant and unhealthy service.

use super::needs::service;
use super::{Id, Title, stored, title};
use crate::check::PropertyExt;
use crate::check::anomaly::{self, Anomaly};
use crate::check::{Outcome, Property, Verdict, Violation, check, each_flaw, has_several_flaws};
use crate::check::{timeliness, with_run};
use crate::properties::linearizable::refused_write::{RefusedWrite, without_refusals};
use crate::properties::{confirmation, no_crash, transfers};
use chaos_checker::Budget;
use chaos_logs::stack_trace::CrashCause;
use chaos_logs::stored::CrashKind;
use chaos_node::{LOST_COMMIT, Nanos, NodeId};
use chaos_plan::facts::notes::{CommandEnd, CommandResult, Note, TestOutcome, flaw};
use chaos_plan::facts::probe::{Samples, Stage};
use chaos_plan::facts::{Recorded, RecordedRun};
use chaos_plan::plan::Plan;
use chaos_property::{Evidence, Execution, Operation, Timeline};
use chaos_text::text::{bare, shortened};
use std::collections::BTreeSet;

/// The kinds of `recovery` violation that are grouped under the one id `recovery/did-not-serve`.
const OUTAGES: [&str; 5] = [
    "served-too-late",
    "stopped-working",
    "stopped-responding",
    "lost-concurrency",
    "majority-did-not-serve",
];

const CONSTANT_TOTAL: &str = "constant-total";

pub(super) struct Symptom {
    pub(super) violation: Violation,
    /// The sort key among a run's symptoms: the time of the violation, unless a worse symptom must precede this one.
    place: Nanos,
    /// The id, which lists no fault classes yet.
    pub(super) id: Id,
    pub(super) wider: Option<Id>,
    pub(super) is_unspecific: bool,
    pub(super) site: Option<String>,
    pub(super) subtests: Vec<String>,
    /// The title, which names no faults yet.
    pub(super) title: Title,
    pub(super) crashed: Option<NodeId>,
}

impl Symptom {
    /// A symptom whose id consists only of the violation's property and flaw.
    pub(super) fn plain(violation: Violation) -> Symptom {
        let (flaw, headline) = (violation.flaw.clone(), title::headline(&violation));
        Symptom::named(violation, &[&flaw], headline)
    }

    fn named(violation: Violation, parts: &[&str], headline: String) -> Symptom {
        let (id, title) =
            (Id::new(violation.property, parts), Title { headline, ..Title::default() });
        // One stuck call can cause any violation in `OUTAGES`, depending on which request hits it first, so they share an id.
        let is_outage =
            violation.property == Property::RECOVERY && OUTAGES.contains(&&*violation.flaw);
        let (id, wider) = match is_outage {
            true => (Id::new(Property::RECOVERY, &["did-not-serve"]), Some(id)),
            false => (id, stored::former_id(&violation)),
        };
        Symptom {
            place: violation.time.unwrap_or(Nanos::MAX),
            violation,
            id,
            wider,
            is_unspecific: false,
            site: None,
            subtests: Vec::new(),
            title,
            crashed: None,
        }
    }

    /// Whether the system did not serve, as opposed to returning wrong data.
    fn is_unavailability(&self) -> bool {
        self.violation.property.is_timed() && self.violation.events.is_empty()
    }

    /// Whether this symptom is a crash, and `later` only reports that the crashed node is down.
    pub(super) fn implies(&self, later: &Symptom) -> bool {
        let service = |it: &'_ Symptom| it.id.symptom().split('/').nth(1).map(str::to_owned);
        let is_own = service(later).is_none_or(|it| Some(it) == service(self));
        let property = later.violation.property;
        self.crashed.is_some()
            && (property == Property::RECOVERY || (property == Property::HEALTH && is_own))
    }

    /// Whether a later symptom is a likely consequence. A protocol that has broken its own invariant may do anything,
    /// and a system that is down is unavailable in more than one way.
    pub(super) fn explains(&self, later: &Symptom) -> bool {
        let property = self.violation.property;
        let is_one_finding = has_several_flaws(property)
            || property == Property::CONFIRMATION
            || property.name() == CONSTANT_TOTAL
            || later.id.is_ambiguous();
        if property == later.violation.property && (is_one_finding || property == Property::SCRIPT)
        {
            // Only a scenario has several failures of `script`, one for each failed test.
            return is_one_finding;
        } else if self.violation.property.is_timed() || self.crashed.is_some() {
            return later.is_unavailability() && self.violation.events.is_empty();
        }
        let (own, later) = (&self.violation, &later.violation);
        let is_users =
            [Property::TESTS, Property::ASSERTIONS, Property::INVARIANTS].contains(&own.property);
        !is_users
            && own.property != later.property
            && (own.events.is_empty() || own.time == later.time)
    }
}

/// The distinct symptoms of a run, in order of time. Several kinds of violation of one property are listed worst first.
pub(super) fn symptoms(plan: &Plan, execution: &Recorded, outcomes: &[Outcome]) -> Vec<Symptom> {
    let mut all = Vec::new();
    for outcome in outcomes {
        let Verdict::Invalid(first) = &outcome.verdict else { continue };
        let (property, before) = (outcome.property, all.len());
        let flaws = each_flaw(property, plan, execution);
        let execution = &*crate::check::allowed_loss::messages::apply(plan, property, execution);
        if property == Property::NO_CRASH {
            all.extend(crashes(plan, execution));
        } else if property == Property::LINEARIZABLE && anomaly::knows(&plan.oracle.model) {
            all.extend(anomalies(first, plan, execution));
        } else if property == Property::HEALTH {
            all.extend(unhealthy(first, plan));
        } else if first.flaw == LOST_COMMIT && plan.reads_in_transactions() {
            all.extend(lost_commit(first, plan, execution));
        }
        if all.len() == before {
            let in_run = |violation: &Violation| {
                let headline = title::headline_in_run(violation, plan, execution);
                Symptom::named(violation.clone(), &[&violation.flaw], headline)
            };
            all.push(in_run(first));
            let others = others(first, plan, execution).into_iter();
            let others = others.map(|evidence| Violation { property, evidence });
            all.extend(others.map(|other| {
                if property == Property::SCRIPT { in_run(&other) } else { Symptom::plain(other) }
            }));
            let place = all[before].place;
            all.extend(flaws.iter().map(|milder| Symptom { place, ..in_run(milder) }));
        }
        if property == Property::LINEARIZABLE || first.flaw == anomaly::NEVER_WRITTEN {
            let own = all.split_off(before);
            all.extend(with_refused_write(own, plan, execution));
        }
    }
    all.sort_by_key(|it| it.place);
    let mut seen = BTreeSet::new();
    all.retain(|it| seen.insert(it.id.clone()));
    if all.iter().any(|symptom| plan.target.names_tests(symptom.violation.property)) {
        add_subtests(&mut all, plan, execution);
    }
    all
}

/// Relabels the first symptom that is explained by a refused write which took effect. The other symptoms are recomputed as if
/// refused writes could take effect, so that this bug neither causes nor hides them.
fn with_refused_write(mut all: Vec<Symptom>, plan: &Plan, execution: &Recorded) -> Vec<Symptom> {
    let operations = Timeline::of(execution).operations;
    let found = all.iter().enumerate().find_map(|(place, symptom)| {
        Some((place, RefusedWrite::behind(&plan.oracle.model, &operations, &symptom.violation)?))
    });
    let Some((place, refused)) = found else { return all };
    let Symptom { mut violation, id, .. } = all.remove(place);
    refused.restate(&mut violation);
    let advice = format!(". {}", refused.advice(plan));
    violation.summary.push_str(&advice);
    plan.target.names().apply(&mut violation.summary);
    let alone = plan.clone().with_checks(vec![violation.property]);
    let rest = without_refusals(execution);
    let outcomes = check(&alone, &rest, &Budget { configurations: 100_000, ..Budget::default() });
    if !outcomes.iter().any(|outcome| matches!(outcome.verdict, Verdict::Unknown(_))) {
        all = symptoms(&alone, &rest, &outcomes);
    }
    let named =
        Symptom::named(violation, &["refused-write"], "A refused write took effect".to_owned());
    all.push(Symptom { wider: Some(id), ..named });
    all
}

/// Attaches failed subtests to the symptom of their parent test. Go fails `TEST` whenever `TEST/NAME` fails, and the rows of a
/// table-driven test mostly fail for one reason, so they count as one failure.
fn add_subtests(symptoms: &mut [Symptom], plan: &Plan, execution: &Recorded) {
    let mut failed = BTreeSet::new();
    for (_, note) in Note::all(execution) {
        if let Note::Command(mut end) = note {
            end.subtests.retain(|_, outcome| *outcome == TestOutcome::Failed);
            failed.extend(end.subtests.keys().map(|test| flaw(test)));
        }
    }
    // `0` follows `/` in ASCII, so this range holds exactly the names that begin with `TEST/`.
    let below = |test: &str| failed.range(format!("{test}/")..format!("{test}0"));
    for symptom in
        symptoms.iter_mut().filter(|symptom| plan.target.names_tests(symptom.violation.property))
    {
        let innermost = below(&symptom.violation.flaw).filter(|test| below(test).next().is_none());
        symptom.subtests = innermost.cloned().collect();
    }
}

fn crashes(plan: &Plan, execution: &Recorded) -> Vec<Symptom> {
    let (mut all, names) = (Vec::new(), plan.target.names());
    for (node, record) in (1..).map(NodeId).zip(&execution.nodes) {
        let Some(crash) = &record.crashed else { continue };
        let cause = CrashCause::in_run(crash, node, execution);
        let mut evidence = no_crash::evidence(node, crash, &cause);
        names.apply(&mut evidence.summary);
        names.resolve(&mut evidence.summary);
        let verb = match CrashKind::of(crash) {
            CrashKind::OutOfMemory => "runs out of memory",
            CrashKind::Logged => "logs a crash",
            CrashKind::Exited => "crashes",
        };
        let violation = Violation { property: Property::NO_CRASH, evidence };
        let parts = [&*service(plan, node).unwrap_or_default(), &*cause.key];
        let mut symptom =
            Symptom::named(violation, &parts, format!("{} {verb}", title::node(plan, node)));
        (symptom.crashed, symptom.is_unspecific) = (Some(node), cause.is_wide);
        let wider = Id::new(Property::NO_CRASH, &[parts[0], &cause.wider_key]);
        symptom.wider = (wider != symptom.id).then_some(wider);
        symptom.title.detail =
            shortened(cause.message.as_ref().unwrap_or(&crash.status), 160).into_owned();
        symptom.site = cause.site.as_ref().map(ToString::to_string);
        symptom.title.detail.extend(cause.site.map(|site| format!(" ({site})")));
        names.resolve(&mut symptom.title.detail);
        all.push(symptom);
    }
    all
}

fn anomalies(first: &Violation, plan: &Plan, execution: &Execution) -> Vec<Symptom> {
    let seen = first.time.unwrap_or_default();
    let by_read = |read: &Operation<'_>, defect| {
        let mut violation = by_read(first, read, defect);
        plan.target.names().apply(&mut violation.summary);
        violation
    };
    let mut proofs = Vec::from_iter(match plan.oracle.allowed_loss {
        Some(allowed) => {
            let mut proofs = anomaly::of_read(&plan.oracle.model, execution, seen);
            if !proofs.contains_key(&Anomaly::StaleRead)
                && let Some(read) = anomaly::excess_loss(&plan.oracle.model, execution, allowed)
            {
                proofs.entry(Anomaly::LostWrite).or_insert(read);
            }
            proofs
        }
        None => anomaly::proofs(&plan.oracle.model, execution, seen, plan.serving()),
    });
    proofs.sort_by_key(|(_, read)| anomaly::ended(read));
    let is_explained = proofs.first().is_some_and(|(_, read)| anomaly::ended(read) <= seen);
    let mut all = Vec::new();
    if !is_explained && !["stale-or-lost-value", "impossible-result"].contains(&&*first.flaw) {
        all.push(Symptom::plain(first.clone()));
    } else if proofs.is_empty() {
        // A non-monotonic read gets its own headline, but keeps the id `unclassified`, by which workloads accept it.
        let headline = if anomaly::goes_back(&plan.oracle.model, execution, seen) {
            "A read goes back to an older value".to_owned()
        } else {
            title::headline(first)
        };
        all.push(Symptom::named(first.clone(), &[anomaly::UNCLASSIFIED], headline));
    }
    // If reads can be stale, only late reads of all nodes prove a lost write. Without them, a possible loss is reported separately,
    // so that an accepted stale read does not hide it.
    let has = |anomaly| proofs.iter().any(|(own, _)| *own == anomaly);
    let may_hide_loss = has(Anomaly::StaleRead) && !has(Anomaly::LostWrite);
    for (anomaly, read) in proofs {
        // The first anomaly is reported with the checker's counterexample, and each later one with the read that proves it.
        let violation =
            if all.is_empty() { first.clone() } else { by_read(&read, anomaly.defect()) };
        let (name, headline) = anomaly.names(&plan.oracle.model);
        all.push(Symptom::named(violation, &[name], headline.to_owned()));
    }
    if may_hide_loss
        && let Some(read) = &match plan.oracle.allowed_loss {
            Some(allowed) => anomaly::excess_loss(&plan.oracle.model, execution, allowed),
            None => anomaly::possible_loss(&plan.oracle.model, execution),
        }
    {
        let (violation, headline) =
            (by_read(read, Anomaly::LostWrite.defect()), title::headline(first));
        let symptom = Symptom::named(violation, &[anomaly::UNCLASSIFIED], headline);
        all.push(Symptom { place: Nanos::MAX, ..symptom });
    }
    if let Some(read) = anomaly::corrupt_read(&plan.oracle.model, execution)
        && anomaly::ended(&read) > seen
    {
        let mut violation = by_read(&read, "no client wrote");
        violation.flaw = anomaly::NEVER_WRITTEN.to_owned();
        all.push(Symptom::plain(violation));
    }
    all
}

/// The symptoms of a run that lost a committed transaction. If the history has an anomaly even without its final reads,
/// that is a second symptom, or the `wider` (less specific) id of the loss if the loss can explain it.
fn lost_commit(first: &Violation, plan: &Plan, execution: &Recorded) -> Vec<Symptom> {
    let (mut lost, mut earlier) = (Symptom::plain(first.clone()), execution.clone());
    let healed = execution.phases.healed.unwrap_or(Nanos::MAX);
    let clients = plan.load.clients.len() as u64;
    earlier.history.retain(|event| event.process < clients || event.time.0 < healed.0);
    let alone = plan.clone().with_checks(vec![first.property]);
    let outcome = check(&alone, &earlier, &Budget::default()).pop();
    let Some(Outcome { verdict: Verdict::Invalid(other), .. }) = outcome else { return vec![lost] };
    let other = Symptom::plain(*other);
    if anomaly::is_independent_of_loss(&other.violation.flaw) {
        return vec![lost, other];
    }
    lost.wider = Some(other.id);
    vec![lost]
}

fn by_read(first: &Violation, read: &Operation<'_>, defect: &str) -> Violation {
    let (call, end) = (read.call, read.end.unwrap_or(read.call));
    let summary = format!(
        "{} {} by client {} returned {} at {:.3} s{}, which {defect}",
        call.f,
        bare(&read.key()),
        call.process,
        shortened(&end.value.to_string(), 100),
        anomaly::ended(read).as_secs_f64(),
        end.node.as_ref().map_or_default(|node| format!(" (served by {node})")),
    );
    let (flaw, time, events) =
        (first.flaw.clone(), Some(anomaly::ended(read)), vec![call.index, end.index]);
    Violation {
        property: first.property,
        evidence: Evidence { flaw, summary, time, events, ..Evidence::default() },
    }
}

fn unhealthy(first: &Violation, plan: &Plan) -> Vec<Symptom> {
    let mut all = Vec::new();
    for fact in &first.facts {
        let Some(node) = fact.node else { continue };
        let mut violation = first.clone();
        if !all.is_empty() {
            violation.summary =
                format!("{} was not healthy: {}", plan.target.names().of(node), fact.text);
        }
        let headline = format!("{} stays unhealthy", title::node(plan, node));
        all.push(Symptom::named(violation, &[&service(plan, node).unwrap_or_default()], headline));
    }
    all
}

/// The further violations of a property that has several checks, such as assertions or tests. The list may include `first` again.
fn others(first: &Violation, plan: &Plan, execution: &Recorded) -> Vec<Evidence> {
    let (mut all, property) = (Vec::new(), first.property);
    let mut add = |name: &str, summary: String, time: Nanos| {
        all.push(Evidence { flaw: flaw(name), summary, time: Some(time), ..Evidence::default() });
    };
    for (traced, note) in Note::all(execution) {
        match note {
            Note::Assertion(hit) if property == Property::ASSERTIONS && hit.is_violation() => {
                add(&hit.assertion.message, hit.to_string(), traced.time);
            }
            // A plan with a `focus` checks only one test, so the failures of other tests are ignored.
            Note::Command(CommandEnd { result: CommandResult::Failed(failure), .. })
                if plan.target.names_tests(property) && plan.load.focus.is_none() =>
            {
                for (test, summary) in
                    [(failure.kind, failure.summary)].into_iter().chain(failure.others)
                {
                    add(&test, summary, traced.time);
                }
            }
            _ => {}
        }
    }
    if property == Property::SUITE
        && let Some((traced, samples)) = Samples::of(execution, Stage::Suite)
    {
        for test in samples.lost().iter().filter_map(|it| it.test()) {
            add(
                test,
                format!("{test} passes before the faults, and fails after them"),
                traced.time,
            );
        }
    }
    if property == Property::CONFIRMATION {
        let (timeline, budget) = (&Timeline::of(execution), &Budget::default());
        let run = &RecordedRun::new(execution, timeline, plan.terms(), budget);
        for found in confirmation::violations(run) {
            if let chaos_property::Verdict::Invalid(evidence) =
                timeliness::judge(property, plan, run, found)
            {
                all.push(*evidence);
            }
        }
    }
    // A wrong final total (money lost for good) is reported besides the milder case of a wrong total during a transfer.
    if property.name() == CONSTANT_TOTAL {
        all.extend(with_run(plan, execution, |run| transfers::wrong_final_total(run)));
    }
    if property == Property::INVARIANTS {
        for invariant in
            plan.oracle.invariants.iter().skip_while(|it| flaw(&it.name) != first.flaw).skip(1)
        {
            let alone = plan
                .clone()
                .with_checks(vec![property])
                .edited(|new| new.oracle.invariants = vec![invariant.clone()]);
            if let Some(Outcome { verdict: Verdict::Invalid(it), .. }) =
                check(&alone, execution, &Budget::default()).pop()
            {
                all.push(it.evidence);
            }
        }
    }
    all
}
