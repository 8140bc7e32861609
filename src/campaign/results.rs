//! The results of a campaign so far. Every report hears of them through events.

use crate::output::print_error;
use crate::process::cpu_times;
use crate::record::{CampaignEnd, CampaignEvent, CampaignStart, RunRecord, Runs, ShrunkRun, Sink};
use crate::report::Took;
use chaos_node::Nanos;
use std::collections::BTreeMap;
use std::io;
use std::time::Instant;

/// A campaign that is over.
pub struct Finished {
    pub end: CampaignEnd,
    /// Why results could not be written. The records in `end` are complete all the same.
    pub unsaved: Vec<io::Error>,
}

pub(super) struct Results {
    start: CampaignStart,
    sinks: Vec<Box<dyn Sink>>,
    runs: Runs,
    shrunk: Vec<ShrunkRun>,
    unsaved: Vec<io::Error>,
    is_full: bool,
    node_cpu: Nanos,
    /// Processor time of testers on other machines.
    other_cpu: Nanos,
    /// Processor time of this process before the campaign.
    earlier_cpu: Nanos,
    began: Instant,
    interrupted: bool,
}

impl Results {
    pub(super) fn new(start: CampaignStart, sinks: Vec<Box<dyn Sink>>) -> Results {
        let mut results = Results {
            start: start.clone(),
            sinks,
            runs: Runs::of(&start),
            shrunk: Vec::new(),
            unsaved: Vec::new(),
            is_full: false,
            node_cpu: Nanos::ZERO,
            other_cpu: Nanos::ZERO,
            earlier_cpu: cpu_times().tester,
            began: Instant::now(),
            interrupted: false,
        };
        results.emit(&CampaignEvent::Started(start));
        results
    }

    /// Adds a run that the campaign had finished before it was interrupted.
    pub(super) fn recalled(&mut self, run: RunRecord) {
        self.runs.add(&run);
        self.emit(&CampaignEvent::Recalled(Box::new(run)));
    }

    /// Whether a run has violated a property.
    pub(super) fn failed(&self) -> bool {
        self.runs.tally.invalid > 0
    }

    pub(super) fn emit(&mut self, event: &CampaignEvent) {
        let errors: Vec<_> =
            self.sinks.iter_mut().filter_map(|sink| sink.event(event).err()).collect();
        errors.into_iter().for_each(|error| self.unsaved(error));
    }

    /// Remembers why something could not be saved. If the disk is full, reports that at once.
    fn unsaved(&mut self, error: io::Error) {
        let full =
            [io::ErrorKind::StorageFull, io::ErrorKind::QuotaExceeded].contains(&error.kind());
        if full && !self.is_full {
            self.is_full = true;
            // `--resume` continues it.
            self.interrupted = true;
            let out = self.start.out.display();
            print_error(&format!("no space is left for {out}: the campaign stops"));
        }
        self.unsaved.push(error);
    }

    /// Whether the disk is full, so that more runs could not be saved.
    pub(super) fn is_full(&self) -> bool {
        self.is_full
    }

    /// Adds a run, with the processor time of its nodes and the reason why it could not be saved.
    pub(super) fn ended(&mut self, run: RunRecord, node_cpu: Nanos, unsaved: Option<io::Error>) {
        self.node_cpu += node_cpu;
        unsaved.into_iter().for_each(|error| self.unsaved(error));
        self.runs.add(&run);
        self.emit(&CampaignEvent::RunEnded(Box::new(run)));
    }

    /// Adds the processor time of a shard on another machine.
    pub(super) fn elsewhere(&mut self, took: Took) {
        self.node_cpu += took.node_cpu;
        self.other_cpu += took.tester_cpu;
    }

    pub(super) fn shrunk(&mut self, run: ShrunkRun, unsaved: Option<io::Error>) {
        self.shrunk.push(run);
        unsaved.into_iter().for_each(|error| self.unsaved(error));
    }

    /// The campaign goes on without this program.
    pub(super) fn left(&mut self) {
        self.interrupted = true;
    }

    pub(super) fn interrupted(&mut self) {
        if !self.interrupted {
            self.interrupted = true;
            self.emit(&CampaignEvent::Interrupted);
        }
    }

    /// The failure of each kind with the lowest seed, in order of seeds and workloads.
    pub(super) fn first_of_each_kind(&self) -> Vec<RunRecord> {
        let place = |run: &RunRecord| (run.seed, self.start.position(&run.workload));
        let mut first: BTreeMap<_, &RunRecord> = BTreeMap::new();
        for run in self.runs.failures().filter_map(|mut kind| kind.next()) {
            let Some(kind) = &run.kind else { continue };
            let known = first.entry(kind).or_insert(run);
            if place(run) < place(known) {
                *known = run;
            }
        }
        let mut runs: Vec<RunRecord> = first.into_values().cloned().collect();
        runs.sort_by_key(place);
        runs
    }

    pub(super) fn finish(mut self) -> Finished {
        let end = CampaignEnd {
            start: self.start.clone(),
            runs: std::mem::take(&mut self.runs),
            shrunk: std::mem::take(&mut self.shrunk),
            interrupted: self.interrupted,
            elapsed: self.began.elapsed().into(),
            tester_cpu: cpu_times().tester.saturating_sub(self.earlier_cpu) + self.other_cpu,
            node_cpu: self.node_cpu,
        };
        self.emit(&CampaignEvent::Ended(Box::new(end.clone())));
        Finished { end, unsaved: self.unsaved }
    }
}
