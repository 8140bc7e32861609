//! `--coverage`: prepares the plans of a campaign, and saves what its runs have executed.

use super::config::order::Turn;
use super::config::spec::Spec;
use crate::record::{CampaignEvent, Sink};
use chaos::shrink::Trials;
use chaos_backend_coverage::Collector;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

/// Boots each workload once, or runs its test, to see whether it uses Python. Only Python needs an injected coverage agent,
/// which would change the runs of other programs.
pub(super) fn look_for_python(spec: &mut Spec, trials: Trials<'_>, collector: &Collector) {
    for workload in 0..spec.start.workloads.len() {
        let plan = spec.plan(Turn { workload, number: 0 });
        if plan.target.is_test() {
            let stop = &|| (trials.stop)() || collector.has_python();
            Trials { stop, ..trials }.first(1, &|_| plan.clone(), &|_, _| Some(()));
        } else {
            trials.world.boot_work(&plan, trials.stop);
        }
    }
    spec.options.world.machine.python_coverage =
        collector.has_python().then(|| collector.selection.rules());
}

/// Saves line coverage after each run, before `runs.jsonl` lists the run, so that a resumed campaign lacks no coverage.
pub(super) struct CoverageSink {
    pub collector: Arc<Collector>,
    pub campaign: PathBuf,
    pub recalled: u64,
}

impl Sink for CoverageSink {
    fn event(&mut self, event: &CampaignEvent) -> io::Result<()> {
        match event {
            CampaignEvent::Recalled(_) => self.recalled += 1,
            CampaignEvent::RunEnded(_) => self.collector.save(&self.campaign, self.recalled)?,
            _ => {}
        }
        Ok(())
    }
}
