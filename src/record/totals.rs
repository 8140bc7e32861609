//! What is kept of the runs of a campaign: their sums, and the few records that reports show.
//!
//! A campaign may have ten million runs, so the size is bounded. And machines finish runs in any order,
//! so the result does not depend on it: what is kept is chosen by workload, seed and time alone.

use super::cases::Cases;
use super::run::{Coverage, FaultCounts, OperationCounts, RunRecord, Services};
use super::start::CampaignStart;
use chaos::check::{Costs, Property, Span, Status, Verdict, Violation, ViolationKind, foremost};
use chaos::diagnostic::Diagnostic;
use chaos::machine_log::Feature;
use chaos::notes::ServiceKind;
use chaos::search::SWEEP;
use chaos_node::{Nanos, fnv1a};
use serde::Serialize;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// A workload has at most this many kinds of failure, and as many reasons for unknown runs. Further
/// ones are only counted.
const MOST_KINDS: usize = 1_000;
const MOST_FEATURES: usize = 100_000;
/// Records of each kind of failure.
const EACH_KIND: usize = 100;
/// Records in the table of runs, by the reason why they are there.
const NOT_VALID: usize = 1_000;
const SLOWEST: usize = 100;
const SAVED: usize = 200;
const SAMPLE: usize = 200;

/// The runs of a campaign.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Runs {
    pub tally: Tally,
    pub coverage: Coverage,
    /// The operations that certainly failed, by their reason.
    pub refusals: BTreeMap<String, u64>,
    /// The same for those that may have happened.
    pub indeterminate: BTreeMap<String, u64>,
    pub cases: Cases,
    pub times: Times,
    pub costs: TotalCosts,
    /// In the order of the campaign.
    parts: Vec<Part>,
    /// The known failures that were repeated.
    known: BTreeMap<(usize, u64), Option<Arc<RunRecord>>>,
    not_valid: Chosen<NOT_VALID>,
    slowest: Chosen<SLOWEST>,
    saved: Chosen<SAVED>,
    sample: Chosen<SAMPLE>,
}

/// The number of the workload, the seed, and the number of earlier runs. A replay repeats one seed, so
/// only the last part tells its runs apart.
type Place = (usize, u64, u64);

/// The runs of a workload.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Part {
    name: String,
    pub tally: Tally,
    pub properties: BTreeMap<Property, Findings>,
    /// Whether any run [noticed](RunRecord::noticed) a fault.
    pub noticed: Option<bool>,
    /// The diagnostics of its runs, by whether they [need every run](Diagnostic::needs_every_run).
    pub in_all_valid_runs: BTreeSet<Diagnostic>,
    pub in_any_run: BTreeSet<Diagnostic>,
    /// Runs with an error in the log of a node.
    pub logged_errors: Group<1>,
    pub excused_losses: u64,
    pub services: Services,
    /// The faults that were attempted before the drill.
    pub attempted: u64,
    /// Whether any run injected one of them, and the runs that failed to.
    pub has_injected: bool,
    pub not_injected: Group<1>,
    /// The times to recover, by the kind of fault and the services of its victims.
    pub recoveries: BTreeMap<(String, BTreeSet<String>), Times>,
    /// The runs of the sweep that have a verdict.
    pub swept: u64,
    /// The id of the first run that reached each I/O point and assertion.
    pub features: BTreeMap<Feature, u64>,
    /// How many runs reached each mark.
    pub reached: BTreeMap<String, u64>,
    /// Failed runs by the [kind](Violation::kind) of their first violation.
    failures: BTreeMap<ViolationKind, Group<EACH_KIND>>,
    /// Unknown runs by reason.
    reasons: BTreeMap<String, Group<1>>,
}

/// The verdicts on a property in all runs of a workload.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Findings {
    pub runs: u64,
    /// How much they checked, in the property's unit.
    pub checked: u64,
    /// The runs that reached a verdict although there was nothing to check.
    pub vacuous: u64,
    /// Violations by kind.
    pub violations: BTreeMap<ViolationKind, Group<1>>,
    pub unknown: Group<1>,
}

/// Runs with something in common: their number, and the first of them.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Group<const MOST: usize> {
    pub runs: u64,
    first: Chosen<MOST>,
}

impl<const MOST: usize> Group<MOST> {
    fn add(&mut self, place: Place, run: &Shared<'_>) {
        self.runs += 1;
        self.first.offer(0, place, run);
    }

    /// The run that comes first in the campaign.
    pub fn first(&self) -> Option<&RunRecord> {
        self.first.iter().next()
    }
}

/// The runs with the lowest ranks; among equals, those that come first in the campaign.
#[derive(Clone, Debug, Default, PartialEq)]
struct Chosen<const MOST: usize>(BTreeMap<(u64, Place), Arc<RunRecord>>);

impl<const MOST: usize> Chosen<MOST> {
    fn offer(&mut self, rank: u64, place: Place, run: &Shared<'_>) {
        let key = (rank, place);
        if self.0.len() == MOST {
            if self.0.last_key_value().is_none_or(|(last, _)| *last < key) {
                return;
            }
            self.0.pop_last();
        }
        self.0.insert(key, run.get());
    }

    fn iter(&self) -> impl Iterator<Item = &RunRecord> {
        self.0.values().map(AsRef::as_ref)
    }
}

/// A record that is copied at most once, however many lists keep it, and mostly not at all.
struct Shared<'a> {
    run: &'a RunRecord,
    copy: std::cell::OnceCell<Arc<RunRecord>>,
}

impl Shared<'_> {
    fn get(&self) -> Arc<RunRecord> {
        // These may be thousands, and reports show only their sums.
        let copy = || RunRecord {
            feedback: Vec::new(),
            tests: Vec::new(),
            assertions: Vec::new(),
            ..self.run.clone()
        };
        self.copy.get_or_init(|| Arc::new(copy())).clone()
    }
}

impl Runs {
    /// No run yet.
    pub fn of(start: &CampaignStart) -> Runs {
        let part = |name: &String| Part { name: name.clone(), ..Part::default() };
        let parts = start.workloads.iter().map(|workload| part(&workload.name)).collect();
        let known = start.regressions.iter().map(|tried| &tried.regression);
        let known = known.map(|own| ((start.position(&own.workload), own.seed), None)).collect();
        Runs { parts, known, ..Runs::default() }
    }

    pub fn add(&mut self, run: &RunRecord) {
        let Some(position) = self.parts.iter().position(|part| part.name == run.workload) else {
            // Only a file that was edited names another workload.
            return;
        };
        let place = (position, run.seed, self.tally.runs());
        let shared = &Shared { run, copy: Default::default() };
        self.tally.add(run);
        self.cases.add(&run.tests, &run.assertions);
        self.times.add(run.cluster_time);
        run.costs.iter().for_each(|costs| self.costs.add(costs));
        for (kind, moments) in &run.coverage {
            self.coverage.entry(kind.clone()).or_default().add(moments);
        }
        for (all, own) in
            [(&mut self.refusals, &run.refusals), (&mut self.indeterminate, &run.indeterminate)]
        {
            for (reason, count) in own {
                if all.len() < MOST_KINDS || all.contains_key(reason) {
                    *all.entry(reason.clone()).or_default() += count;
                }
            }
        }
        self.parts[position].add(place, shared);
        if let Some(known) = self.known.get_mut(&(position, run.seed)) {
            *known = Some(shared.get());
        }
        match run.status {
            Status::Valid if run.folder.is_some() => self.saved.offer(0, place, shared),
            Status::Valid => {}
            Status::Invalid | Status::Unknown => self.not_valid.offer(0, place, shared),
        }
        self.slowest.offer(u64::MAX - run.cluster_time.0, place, shared);
        // A hash is as good as a random number, and does not depend on the order.
        self.sample.offer(fnv1a(&run.seed.to_le_bytes()), place, shared);
    }

    /// The number of runs with an error in the log of a node.
    pub fn logged_errors(&self) -> u64 {
        self.parts.iter().map(|part| part.logged_errors.runs).sum()
    }

    /// The runs of a workload.
    pub fn part(&self, workload: &str) -> Option<&Part> {
        self.parts.iter().find(|part| part.name == workload)
    }

    /// The result of a known failure, if it was repeated.
    pub fn repeated(&self, position: usize, seed: u64) -> Option<&RunRecord> {
        self.known.get(&(position, seed))?.as_deref()
    }

    /// The slowest runs, the slowest first.
    pub fn slowest(&self) -> impl Iterator<Item = &RunRecord> {
        self.slowest.iter()
    }

    /// Failed and unknown runs, the slowest, those that were saved, and a sample of the others, in the
    /// order of the campaign.
    pub fn shown(&self) -> Vec<&RunRecord> {
        let (failed, slow) = (&self.not_valid.0, &self.slowest.0);
        let all = failed.iter().chain(slow).chain(&self.saved.0).chain(&self.sample.0);
        let shown: BTreeMap<Place, &RunRecord> =
            all.map(|((_, place), run)| (*place, run.as_ref())).collect();
        shown.into_values().collect()
    }

    /// The failed runs by their first violation, the largest cluster first.
    pub fn clusters(&self) -> Vec<Cluster<'_>> {
        let mut by_kind: BTreeMap<&ViolationKind, Cluster<'_>> = BTreeMap::new();
        for (kind, group) in self.parts.iter().flat_map(|part| &part.failures) {
            let cluster = by_kind.entry(kind).or_insert(Cluster { runs: 0, failures: Vec::new() });
            cluster.runs += group.runs;
            let room = EACH_KIND - cluster.failures.len();
            let failures = group.first.iter().filter_map(|run| Some((run, run.violation()?)));
            cluster.failures.extend(failures.take(room));
        }
        let mut clusters: Vec<_> = by_kind.into_values().collect();
        clusters.sort_by_key(|cluster| Reverse(cluster.runs));
        clusters
    }

    /// For each kind of failure of each workload the first runs, by seed.
    pub fn failures(&self) -> impl Iterator<Item = impl Iterator<Item = &RunRecord>> {
        self.parts.iter().flat_map(|part| part.failures.values().map(|group| group.first.iter()))
    }

    /// Unknown runs by reason: their number and the first of them.
    pub fn undecided(&self) -> BTreeMap<&str, (u64, &RunRecord)> {
        let mut reasons: BTreeMap<&str, (u64, &RunRecord)> = BTreeMap::new();
        for (reason, group) in self.parts.iter().flat_map(|part| &part.reasons) {
            let Some(first) = group.first() else { continue };
            reasons.entry(reason).or_insert((0, first)).0 += group.runs;
        }
        reasons
    }
}

impl Part {
    fn add(&mut self, place: Place, shared: &Shared<'_>) {
        let run = shared.run;
        self.tally.add(run);
        self.swept += u64::from(
            run.status != Status::Unknown
                && run.lineage.as_ref().is_some_and(|it| it.strategy == SWEEP),
        );
        for sighting in &run.feedback {
            let first = self.features.entry(sighting.feature.clone()).or_insert(run.seed);
            *first = run.seed.min(*first);
            if self.features.len() > MOST_FEATURES {
                self.features.pop_last();
            }
        }
        self.add_doubts(place, shared);
        self.add_recoveries(run);
        for (name, own) in &run.services {
            let service = self.services.entry(name.clone()).or_default();
            service.is_job |= own.is_job;
            // Older releases stored only that.
            service.kind =
                service.kind.max(if own.is_job { Some(ServiceKind::Job) } else { own.kind });
            own.faults.iter().for_each(|(kind, count)| {
                *service.faults.entry(kind.clone()).or_default() += count;
            });
        }
        for mark in &run.reached {
            match self.reached.get_mut(mark) {
                Some(runs) => *runs += 1,
                None => _ = self.reached.insert(mark.clone(), 1),
            }
        }
        for outcome in &run.outcomes {
            let findings = self.properties.entry(outcome.property).or_default();
            findings.runs += 1;
            findings.checked += outcome.checked.unwrap_or(0);
            findings.vacuous +=
                u64::from(outcome.checked == Some(0) && outcome.verdict == Verdict::Valid);
            match &outcome.verdict {
                Verdict::Valid => {}
                Verdict::Unknown(_) => findings.unknown.add(place, shared),
                Verdict::Invalid(violation) => {
                    count(&mut findings.violations, violation.kind(), place, shared);
                }
            }
        }
        match run.status {
            Status::Valid => {}
            Status::Invalid => {
                let kind = foremost(&run.outcomes).map(Violation::kind).unwrap_or_default();
                count(&mut self.failures, kind, place, shared);
                if !run.also_failed.is_empty() {
                    for other in shared.get().other_failures() {
                        let shared = Shared { run: &other, copy: Default::default() };
                        count(
                            &mut self.failures,
                            other.kind.clone().unwrap_or_default(),
                            place,
                            &shared,
                        );
                    }
                }
            }
            Status::Unknown => {
                let reason = run.unknown().unwrap_or("no reason given");
                count(&mut self.reasons, reason.to_owned(), place, shared);
            }
        }
    }

    fn add_recoveries(&mut self, run: &RunRecord) {
        for recovery in &run.recoveries {
            let cause = (recovery.fault.clone(), recovery.services.clone());
            self.recoveries.entry(cause).or_default().add(recovery.time);
            if self.recoveries.len() > MOST_KINDS {
                self.recoveries.pop_last();
            }
        }
    }

    /// Keeps what the diagnostics of the workload follow from.
    fn add_doubts(&mut self, place: Place, shared: &Shared<'_>) {
        let run = shared.run;
        self.excused_losses += run.excused_losses.unwrap_or(0);
        self.noticed = self.noticed.max(run.noticed);
        self.attempted += run.faults.attempted.saturating_sub(run.drill_faults);
        match run.not_injected {
            Some(_) => self.not_injected.add(place, shared),
            None => self.has_injected |= run.faults.applied > run.drill_faults,
        }
        if run.logged_error.is_some() {
            self.logged_errors.add(place, shared);
        }
        let (lacking, others): (BTreeSet<_>, _) =
            run.diagnostics().into_iter().partition(Diagnostic::needs_every_run);
        match run.status {
            Status::Valid if self.tally.valid == 1 => self.in_all_valid_runs = lacking,
            Status::Valid => self.in_all_valid_runs.retain(|it| lacking.contains(it)),
            Status::Unknown | Status::Invalid => {}
        }
        self.in_any_run.extend(others);
        let is_late = |it: &Diagnostic| matches!(it, Diagnostic::LateRecovery { .. });
        let slowest = self.in_any_run.extract_if(.., is_late).max();
        self.in_any_run.extend(slowest);
        while self.in_any_run.len() > MOST_KINDS {
            self.in_any_run.pop_last();
        }
    }

    /// The number of runs that violated a property.
    pub fn violated(&self, property: Property) -> u64 {
        let kinds = self.properties.get(&property).map(|findings| findings.violations.values());
        kinds.into_iter().flatten().map(|group| group.runs).sum()
    }
}

fn count<K: Ord, const MOST: usize>(
    groups: &mut BTreeMap<K, Group<MOST>>,
    key: K,
    place: Place,
    run: &Shared<'_>,
) {
    if !groups.contains_key(&key) && groups.len() == MOST_KINDS {
        // The tally counts it all the same.
        return;
    }
    groups.entry(key).or_default().add(place, run);
}

/// Failures of one [kind](Violation::kind): three hundred failing seeds may be three bugs.
#[derive(Clone, Debug)]
pub struct Cluster<'a> {
    pub runs: u64,
    /// The first of them, by workload and seed.
    pub failures: Vec<(&'a RunRecord, &'a Violation)>,
}

impl<'a> Cluster<'a> {
    /// The first run that was saved, or else the first.
    pub fn example(&self) -> (&'a RunRecord, &'a Violation) {
        let saved = self.failures.iter().find(|(run, _)| run.folder.is_some());
        *saved.unwrap_or(&self.failures[0])
    }
}

/// Sums of runs.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Tally {
    pub valid: u64,
    pub invalid: u64,
    pub unknown: u64,
    pub operations: OperationCounts,
    pub faults: FaultCounts,
    /// Of the time that a run's cluster ran.
    pub mean: Nanos,
    pub deviation: Nanos,
    /// In microseconds.
    #[serde(skip)]
    sum: u128,
    #[serde(skip)]
    squares: u128,
}

impl Tally {
    pub fn runs(&self) -> u64 {
        self.valid + self.invalid + self.unknown
    }

    /// The worst result.
    pub fn status(&self) -> Status {
        match (self.invalid, self.unknown) {
            (0, 0) => Status::Valid,
            (0, _) => Status::Unknown,
            _ => Status::Invalid,
        }
    }

    pub fn add(&mut self, run: &RunRecord) {
        match run.status {
            Status::Valid => self.valid += 1,
            Status::Invalid => self.invalid += 1,
            Status::Unknown => self.unknown += 1,
        }
        self.operations.ok += run.operations.ok;
        self.operations.fail += run.operations.fail;
        self.operations.info += run.operations.info;
        self.faults.attempted += run.faults.attempted;
        self.faults.applied += run.faults.applied;
        self.faults.effective += run.faults.effective;
        self.time(run.cluster_time);
    }

    /// Whole numbers give the same sums in any order.
    fn time(&mut self, time: Nanos) {
        let (runs, micros) = (u128::from(self.runs()), u128::from(time.0 / 1_000));
        self.sum += micros;
        self.squares += micros * micros;
        self.mean = nanos(self.sum as f64 / runs as f64);
        let spread = (runs * self.squares).saturating_sub(self.sum * self.sum) as f64;
        let pairs = (runs * runs.saturating_sub(1)).max(1) as f64;
        self.deviation = nanos((spread / pairs).sqrt());
    }
}

fn nanos(micros: f64) -> Nanos {
    Nanos((micros * 1e3).round() as u64)
}

impl<'a> FromIterator<&'a RunRecord> for Tally {
    fn from_iter<I: IntoIterator<Item = &'a RunRecord>>(runs: I) -> Tally {
        let mut tally = Tally::default();
        runs.into_iter().for_each(|run| tally.add(run));
        tally
    }
}

/// The messages and latencies of all runs that know them.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TotalCosts {
    pub messages: u64,
    pub operations: u64,
    pub latency: Spans,
    pub until_everywhere: Spans,
}

/// The medians of runs, and the longest time of all.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Spans {
    pub medians: Times,
    pub longest: Nanos,
}

impl TotalCosts {
    fn add(&mut self, costs: &Costs) {
        self.messages += costs.messages;
        self.operations += costs.operations;
        self.latency.add(costs.latency);
        costs.until_everywhere.iter().for_each(|span| self.until_everywhere.add(*span));
    }
}

impl Spans {
    fn add(&mut self, span: Span) {
        self.medians.add(span.median);
        self.longest = self.longest.max(span.longest);
    }
}

/// How long runs took, with an error below one per cent.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Times {
    runs: u64,
    /// The longest and their number, by the first eight bits of the time, and the number of bits behind them.
    counts: BTreeMap<(u32, u64), (Nanos, u64)>,
}

impl Times {
    fn add(&mut self, time: Nanos) {
        let behind = (u64::BITS - time.0.leading_zeros()).saturating_sub(8);
        self.runs += 1;
        let (longest, runs) = self.counts.entry((behind, time.0 >> behind)).or_default();
        (*longest, *runs) = (time.max(*longest), *runs + 1);
    }

    pub fn count(&self) -> u64 {
        self.runs
    }

    /// Times with their numbers, the shortest first.
    pub fn iter(&self) -> impl Iterator<Item = (Nanos, u64)> {
        self.counts.values().copied()
    }

    /// The time that so many per cent of the runs did not exceed.
    pub fn rank(&self, percent: u64) -> Nanos {
        let mut left = (self.runs * percent).div_ceil(100).saturating_sub(1);
        let found = self.iter().find(|(_, runs)| match left.checked_sub(*runs) {
            Some(rest) => {
                left = rest;
                false
            }
            None => true,
        });
        found.map_or(Nanos::ZERO, |(time, _)| time)
    }
}

#[cfg(test)]
mod tests {
    use super::{NOT_VALID, Runs, SAMPLE, SAVED, SLOWEST, Tally};
    use crate::record::{RunRecord, Status};
    use crate::report::sample;
    use chaos_node::Nanos;

    /// Every fiftieth run fails.
    fn runs(count: u64) -> Vec<RunRecord> {
        let known = sample::runs(&sample::campaign());
        let run = |seed: u64| {
            let mut run = known[if seed % 50 == 49 { 3 } else { 0 }].clone();
            run.seed = seed;
            run.cluster_time = Nanos::from_micros(seed * 7_919 % 1_000_003);
            run
        };
        (0..count).map(run).collect()
    }

    fn totals<'a>(runs: impl IntoIterator<Item = &'a RunRecord>) -> Runs {
        let mut totals = Runs::of(&sample::campaign().start);
        runs.into_iter().for_each(|run| totals.add(run));
        totals
    }

    #[test]
    fn what_is_kept_is_bounded_and_has_every_failure() {
        let mut runs = runs(20_000);
        runs[12_345].cluster_time = Nanos::from_secs(100);
        let totals = totals(&runs);
        let shown = totals.shown();
        assert!(shown.len() <= NOT_VALID + SLOWEST + SAVED + SAMPLE, "{}", shown.len());
        let invalid = shown.iter().filter(|run| run.status == Status::Invalid).count();
        assert_eq!((invalid, totals.tally.runs()), (400, 20_000));
        assert_eq!(totals.slowest().next().map(|run| run.seed), Some(12_345));
        let last = shown.iter().rfind(|run| run.status == Status::Valid);
        assert!(last.is_some_and(|run| run.seed > 19_000), "the sample reaches to the end");
        assert_eq!(totals.clusters()[0].runs, 400);
    }

    #[test]
    fn the_order_in_which_runs_end_does_not_matter() {
        let runs = runs(5_000);
        let (one, other) = (totals(&runs), totals(runs.iter().rev()));
        assert_eq!((&one.tally, &one.times), (&other.tally, &other.times));
        assert_eq!(one.shown(), other.shown());
        let seeds = |totals: &Runs| -> Vec<u64> {
            totals.clusters()[0].failures.iter().map(|(run, _)| run.seed).collect()
        };
        assert_eq!(seeds(&one), seeds(&other));
    }

    #[test]
    fn every_repetition_of_a_seed_is_kept() {
        let mut runs = runs(50);
        runs.iter_mut().for_each(|run| run.seed = 7);
        let totals = totals(&runs);
        assert_eq!((totals.shown().len(), totals.clusters()[0].runs), (50, 1));
    }

    #[test]
    fn ranks_of_times_are_nearly_exact() {
        let runs = runs(5_000);
        let mut times: Vec<Nanos> = runs.iter().map(|run| run.cluster_time).collect();
        times.sort_unstable();
        let totals = totals(&runs);
        for percent in [0, 10, 50, 90, 99, 100] {
            let exact = times[4_999 * percent / 100].0;
            let found = totals.times.rank(percent as u64).0;
            assert!(found >= exact && found - exact <= exact / 100, "{percent}: {found} {exact}");
        }
    }

    #[test]
    fn the_mean_and_deviation_of_run_times() {
        let mut runs = sample::runs(&sample::campaign());
        for (run, seconds) in runs.iter_mut().zip([2, 4, 4, 4, 5, 5, 7, 9]) {
            run.cluster_time = Nanos::from_secs(seconds);
        }
        let tally: Tally = runs.iter().collect();
        assert_eq!((tally.valid, tally.invalid, tally.unknown), (5, 2, 1));
        assert_eq!((tally.faults.attempted, tally.operations.info), (72, 56));
        assert_eq!(tally.mean, Nanos::from_secs(5));
        // 32 over 7, not over 8: the runs are a sample of what could be.
        assert_eq!(tally.deviation.as_millis(), 2138);
        let one: Tally = runs[..1].iter().collect();
        assert_eq!((one.mean, one.deviation), (Nanos::from_secs(2), Nanos::ZERO));
    }

    #[test]
    fn a_percentile_is_a_time_that_so_many_runs_did_not_exceed() {
        let mut times = super::Times::default();
        let [short, usual, long] = [13, 14, 49].map(chaos_node::Nanos::from_secs);
        for time in [usual, long, short] {
            times.add(time);
        }
        assert_eq!([33, 50, 99].map(|percent| times.rank(percent)), [short, usual, long]);
    }
}
