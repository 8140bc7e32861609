//! Erases all nodes' data in an extra run of each passing workload: its checks must [notice](chaos::experiment::wipe).

use super::config::order::{MIN_CAMPAIGN_RUNS, Turn};
use super::config::spec::Spec;
use super::scheduler;
use super::store::results::Results;
use super::worlds::trials::TrialWorld;
use crate::record::Status;
use chaos::experiment::{Experiment, wipe};
use chaos::shrink::Trials;
use std::sync::Arc;

pub(super) fn run(spec: &Spec, trials: Trials<'_>, results: &mut Results) {
    for (index, workload) in spec.start.workloads.iter().enumerate() {
        let Some(part) = results.so_far().runs.part(&workload.name) else { continue };
        // Some seeds write nothing that erasing the nodes' data could lose, so several seeds are tried.
        let control = |number| wipe::plan(&spec.plan(Turn { workload: index, number }));
        if part.status() == Status::Valid
            && part.tally.runs() >= MIN_CAMPAIGN_RUNS
            && workload.expect.is_none()
            && let Some(plan) = (0..MIN_CAMPAIGN_RUNS).find_map(control)
        {
            let experiment =
                Experiment::new(&Arc::new(spec.context(index)), |lab| wipe::control(lab, plan));
            let conclusion = scheduler::conclude(
                Trials { world: &TrialWorld::shown(trials.world, &results.emitter()), ..trials },
                experiment,
                None,
            );
            if let Some(diagnostic) = conclusion.value {
                results.remark(&workload.name, diagnostic);
            }
        }
    }
}
