//! What is kept of the runs of a campaign: their sums, and the few records that reports show.
//!
//! A campaign may have ten million runs, so the size is bounded. Machines finish runs in any order, so the records to keep are chosen by
//! workload, seed and duration alone.

mod chosen;
mod part;
mod tally;
mod times;

pub use chosen::Group;
pub use part::{Covered, Failures, Part, Suspicion, Verdicts};
pub use tally::Tally;
pub use times::{Spans, Times, TotalCosts};

use super::cases::Cases;
use super::run::{Coverage, RunRecord};
use super::start::CampaignStart;
use chaos::check::{Status, Violation, ViolationKind};
use chaos::experiment::verification::Verification;
use chaos_node::fnv1a;
use chosen::{Chosen, Place, Shared};
use part::{EACH_KIND, MOST_KINDS};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The maximum numbers of records that are kept for the report's table of runs, for each reason to list a run.
const NOT_VALID: usize = 1_000;
const SLOWEST: usize = 100;
const SAVED: usize = 200;
const SAMPLE: usize = 200;

/// The totals of a campaign's runs, with the few records that reports show.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Runs {
    pub tally: Tally,
    pub coverage: Coverage,
    /// The operations that certainly failed, by their reason.
    pub refusals: BTreeMap<String, u64>,
    /// The operations whose outcome is unknown, by their reason.
    pub indeterminate: BTreeMap<String, u64>,
    pub cases: Cases,
    pub times: Times,
    pub costs: TotalCosts,
    /// The result of `chaos replay --verify` so far.
    pub verification: Option<Verification>,
    /// The number of runs after which a verification is complete. None in other campaigns.
    verifying_runs: Option<u64>,
    /// The totals of each workload, in the campaign's order.
    parts: Vec<Part>,
    /// The record of each saved failure's rerun, by workload index and seed. None until that rerun has ended.
    known: BTreeMap<(usize, u64), Option<Arc<RunRecord>>>,
    not_valid: Chosen<NOT_VALID>,
    slowest: Chosen<SLOWEST>,
    saved: Chosen<SAVED>,
    sample: Chosen<SAMPLE>,
}

impl Runs {
    /// The totals of a campaign before its first run.
    pub fn of(start: &CampaignStart) -> Runs {
        let part = |name: &String| Part { name: name.clone(), ..Part::default() };
        let parts = start.workloads.iter().map(|workload| part(&workload.name)).collect();
        let known = start.regressions().iter().map(|tried| &tried.regression);
        let known = known.map(|own| ((start.position(&own.workload), own.seed), None)).collect();
        Runs { parts, known, verifying_runs: start.verifies().and(start.runs), ..Runs::default() }
    }

    pub fn add(&mut self, run: &RunRecord) {
        let Some(position) = self.parts.iter().position(|part| part.name == run.workload) else {
            // A run can belong to an unknown workload only if the stored file was edited.
            return;
        };
        let place = (position, run.seed, self.tally.runs());
        let shared = &Shared::new(run);
        self.tally.add(run);
        self.add_verification(run);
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
        // The sample is chosen by a hash of the seed, so that it does not depend on the order in which runs end.
        self.sample.offer(fnv1a(&run.seed.to_le_bytes()), place, shared);
    }

    /// Adds a run to the result of a verification. The first run is the counterexample, and the others have new plans.
    fn add_verification(&mut self, run: &RunRecord) {
        let (Some(wanted), Some(own)) = (self.verifying_runs, &run.verification) else { return };
        let is_last = self.tally.runs() >= wanted;
        let whole = match &mut self.verification {
            Some(whole) => {
                whole.add_new_run(own, is_last);
                whole
            }
            first => first.insert(own.clone()),
        };
        whole.unfinished = own.unfinished || (!is_last && whole.is_promising());
    }

    /// The number of runs with an error in the log of a node.
    pub fn logged_errors(&self) -> u64 {
        self.parts.iter().map(|part| part.logged_errors.runs).sum()
    }

    /// The totals of one workload.
    pub fn part(&self, workload: &str) -> Option<&Part> {
        self.parts.iter().find(|part| part.name == workload)
    }

    /// The record of a saved failure's rerun, if it has run. `position` is the index of its workload.
    pub fn repeated(&self, position: usize, seed: u64) -> Option<&RunRecord> {
        self.known.get(&(position, seed))?.as_deref()
    }

    /// The records of the reruns of all saved failures.
    pub fn reruns(&self) -> impl Iterator<Item = &RunRecord> {
        self.known.values().filter_map(Option::as_deref)
    }

    /// The slowest runs, the slowest first.
    pub fn slowest(&self) -> impl Iterator<Item = &RunRecord> {
        self.slowest.iter()
    }

    /// Failed and unknown runs, the slowest, those that were saved, and a sample of the others, in the
    /// order of the campaign.
    pub fn shown(&self) -> Vec<&RunRecord> {
        let notable = self.not_valid.with_places().chain(self.slowest.with_places());
        let all = notable.chain(self.saved.with_places()).chain(self.sample.with_places());
        let shown: BTreeMap<Place, &RunRecord> = all.collect();
        shown.into_values().collect()
    }

    /// The failed runs, grouped by the kind of their first violation. The largest group comes first.
    pub fn clusters(&self) -> Vec<Cluster<'_>> {
        let mut by_kind: BTreeMap<&ViolationKind, Cluster<'_>> = BTreeMap::new();
        for (kind, group) in self.parts.iter().flat_map(|part| &part.failures) {
            let cluster = by_kind.entry(kind).or_insert(Cluster { runs: 0, failures: Vec::new() });
            cluster.runs += group.runs;
            let room = EACH_KIND - cluster.failures.len();
            let failures = group.iter().filter_map(|run| Some((run, run.violation()?)));
            cluster.failures.extend(failures.take(room));
        }
        let mut clusters: Vec<_> = by_kind.into_values().collect();
        clusters.sort_by_key(|cluster| Reverse(cluster.runs));
        clusters
    }

    /// For each workload and kind of failure, the failed runs with the lowest seeds.
    pub fn failures(&self) -> impl Iterator<Item = impl Iterator<Item = &RunRecord>> {
        self.parts.iter().flat_map(|part| part.failures.values().map(|group| group.iter()))
    }

    /// For each reason why runs have an unknown verdict, the number of those runs and the first of them.
    pub fn undecided(&self) -> BTreeMap<&str, (u64, &RunRecord)> {
        let mut reasons: BTreeMap<&str, (u64, &RunRecord)> = BTreeMap::new();
        for (reason, group) in self.parts.iter().flat_map(|part| &part.reasons) {
            let Some(first) = group.first() else { continue };
            reasons.entry(reason).or_insert((0, first)).0 += group.runs;
        }
        reasons
    }
}

/// Failures of one [kind](Violation::kind): three hundred failing seeds may be three bugs.
#[derive(Clone, Debug)]
pub struct Cluster<'a> {
    pub runs: u64,
    /// The first failed runs of this kind, ordered by workload and seed, each with its violation.
    pub failures: Vec<(&'a RunRecord, &'a Violation)>,
}

impl<'a> Cluster<'a> {
    /// The first run that has a saved folder, or else the first run.
    pub fn example(&self) -> (&'a RunRecord, &'a Violation) {
        let saved = self.failures.iter().find(|(run, _)| run.folder.is_some());
        *saved.unwrap_or(&self.failures[0])
    }
}

#[cfg(test)]
mod tests {
    use super::{NOT_VALID, Runs, SAMPLE, SAVED, SLOWEST};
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
}
