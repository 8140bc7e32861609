//! The results of a campaign so far. Each change is passed to all reports as an event.

use crate::output::print_error;
use crate::record::{
    CampaignEnd, CampaignEvent, CampaignStart, Cause, Control, Listings, Remark, RunRecord,
    ShrunkRun, Sink,
};
use crate::report::{FolderError, Took};
use chaos::diagnostic::Diagnostic;
use chaos::experiment::verification::Verification;
use chaos_backend_coverage::Coverage;
use chaos_node::Nanos;
use chaos_os::sync::lock;
use nix::sys::resource::{Usage, UsageWho, getrusage};
use nix::sys::time::TimeValLike;
use std::collections::BTreeMap;
use std::io;
use std::sync::Mutex;
use std::time::Instant;

/// A campaign that is over.
pub struct Finished {
    pub end: CampaignEnd,
    /// The errors of writing results. The records in `end` are complete despite them.
    pub unsaved: Vec<io::Error>,
}

pub struct Results {
    /// The results so far. Until the campaign finishes, `end.tester_cpu` counts only the shards on other machines.
    end: CampaignEnd,
    sinks: Vec<Box<dyn Sink>>,
    unsaved: Vec<io::Error>,
    is_full: bool,
    /// CPU time of this process before the campaign.
    earlier_cpu: Nanos,
    /// CPU time of this process's children before the campaign.
    earlier_children: Nanos,
    began: Instant,
}

impl Results {
    pub fn new(start: CampaignStart, sinks: Vec<Box<dyn Sink>>) -> Results {
        let (end, earlier_cpu, began) =
            (CampaignEnd::of(&start), cpu_time(UsageWho::RUSAGE_SELF), Instant::now());
        let mut results = Results {
            end,
            sinks,
            unsaved: Vec::new(),
            is_full: false,
            earlier_cpu,
            earlier_children: cpu_time(UsageWho::RUSAGE_CHILDREN),
            began,
        };
        results.emit(&CampaignEvent::Started(Box::new(start)));
        results
    }

    /// Adds a run that the campaign had finished before it was interrupted.
    pub fn recalled(&mut self, run: RunRecord) {
        self.end.runs.add(&run);
        self.emit(&CampaignEvent::Recalled(Box::new(run)));
    }

    pub fn so_far(&self) -> &CampaignEnd {
        &self.end
    }

    pub fn emit(&mut self, event: &CampaignEvent) {
        let errors: Vec<_> =
            self.sinks.iter_mut().filter_map(|sink| sink.event(event).err()).collect();
        errors.into_iter().for_each(|error| self.unsaved(error));
    }

    /// [`Results::emit`] for several threads.
    pub fn emitter(&mut self) -> impl Fn(&CampaignEvent) + Sync {
        let shared = Mutex::new(self);
        move |event| lock(&shared).emit(event)
    }

    /// Remembers why something could not be saved. If the disk is full, reports that at once.
    pub fn unsaved(&mut self, error: io::Error) {
        let full =
            [io::ErrorKind::StorageFull, io::ErrorKind::QuotaExceeded].contains(&error.kind());
        if full && !self.is_full {
            self.is_full = true;
            // The campaign counts as interrupted, so that `--resume` can continue it when there is space again.
            self.end.interrupted = true;
            let place = FolderError::file_of(&error).unwrap_or(&self.end.start.out).display();
            print_error(&format!("no space is left for {place}: the campaign stops"));
        }
        self.unsaved.push(error);
    }

    /// Whether the disk is full, so that more runs could not be saved.
    pub fn is_full(&self) -> bool {
        self.is_full
    }

    /// Adds a finished run, with the CPU time of its nodes and the error of saving it, if there was one.
    pub fn ended(&mut self, run: RunRecord, node_cpu: Nanos, unsaved: Option<io::Error>) {
        self.end.node_cpu += node_cpu;
        unsaved.into_iter().for_each(|error| self.unsaved(error));
        self.end.runs.add(&run);
        self.emit(&CampaignEvent::RunEnded(Box::new(run)));
    }

    /// Adds the warnings, the versions and the CPU time of a shard on another machine.
    pub fn elsewhere(&mut self, shard: &CampaignStart, took: Took) {
        let start = &mut self.end.start;
        start.diagnostics.extend(shard.diagnostics.iter().cloned());
        // The warning that fewer runs execute at once concerns one machine, so it is dropped, not repeated per shard.
        start.diagnostics.retain(|diagnostic| !matches!(diagnostic, Diagnostic::Throttled { .. }));
        start.versions.extend(shard.versions.iter().cloned());
        start.world.clone_from(&shard.world);
        self.end.node_cpu += took.node_cpu;
        self.end.tester_cpu += took.tester_cpu;
    }

    /// Records a counterexample, and replaces any earlier one of the same failure.
    pub fn shrunk(&mut self, run: ShrunkRun, unsaved: Option<io::Error>) {
        self.end.shrunk.retain(|known| known.key() != run.key());
        self.end.shrunk.push(run);
        unsaved.into_iter().for_each(|error| self.unsaved(error));
    }

    /// Records which faults a failure needs, and replaces any earlier result for the same failure.
    pub fn examined(&mut self, cause: Cause) {
        self.end.causes.retain(|known| known.key() != cause.key());
        self.end.causes.push(cause);
    }

    pub fn listed(&mut self, listings: Listings) {
        self.end.add_listings(listings);
    }

    pub fn remark(&mut self, workload: &str, diagnostic: Diagnostic) {
        self.end.remarks.insert(Remark { workload: workload.to_owned(), diagnostic });
    }

    /// Keeps the partial result of a fix's verification that was interrupted during its first run.
    pub fn suspended(&mut self, verification: Verification) {
        self.end.runs.verification = Some(Verification { unfinished: true, ..verification });
    }

    pub fn controlled(&mut self, control: Control) {
        self.end.controls.push(control);
    }

    /// Marks the campaign as unfinished without reporting a Ctrl-C. Its Slurm or Kubernetes jobs may still be running.
    pub fn left(&mut self) {
        self.end.interrupted = true;
    }

    pub fn interrupted(&mut self) {
        if !self.end.interrupted {
            self.end.interrupted = true;
            self.emit(&CampaignEvent::Interrupted);
        }
    }

    /// The failure of each kind with the lowest seed, in order of seeds and workloads.
    pub fn first_of_each_kind(&self) -> Vec<RunRecord> {
        let place = |run: &RunRecord| (run.seed, self.end.start.position(&run.workload));
        let mut first: BTreeMap<_, &RunRecord> = BTreeMap::new();
        for run in
            self.end.runs.failures().filter_map(|mut kind| kind.find(|run| !run.is_accepted()))
        {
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

    pub fn finish(mut self) -> Finished {
        match Coverage::read(&self.end.start.out) {
            Ok(coverage) => self.end.coverage = coverage.map(Into::into),
            Err(error) => self.unsaved(error),
        }
        self.end.elapsed = self.began.elapsed().into();
        self.end.tester_cpu += cpu_time(UsageWho::RUSAGE_SELF).saturating_sub(self.earlier_cpu);
        // The sum of the runs' CPU time misses User-Mode Linux, clients and shrinking. That of all children has them.
        let children = cpu_time(UsageWho::RUSAGE_CHILDREN).saturating_sub(self.earlier_children);
        self.end.node_cpu = self.end.node_cpu.max(children);
        let end = self.end.clone();
        self.emit(&CampaignEvent::Ended(Box::new(end.clone())));
        Finished { end, unsaved: self.unsaved }
    }
}

/// The CPU time that this process has used so far, or that all its exited descendants have.
fn cpu_time(who: UsageWho) -> Nanos {
    let time = |usage: Usage| (usage.user_time() + usage.system_time()).num_nanoseconds() as u64;
    Nanos(getrusage(who).map_or_default(time))
}
