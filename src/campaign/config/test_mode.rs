//! Chooses the execution mode for a user's test command, the same for `chaos test` and for a workload with `test`.
//!
//! In real time chaos does not vary the schedule, so tests run deterministically if the kernel for `--exact` is there.

use super::options::{CampaignOptions, IsolationOption, WorldOptions};
use crate::campaign::{Blame, Failure};
use crate::platform;
use anyhow::anyhow;
use chaos::diagnostic::Diagnostic;
use chaos::workload::Workload;
use chaos::world::WorldKind;
#[cfg(backend)]
use {super::workloads::from_file, chaos::targets::Targets, std::path::Path};

/// Selects deterministic mode only if all workloads are test commands, because a campaign has a single mode.
pub fn choose(options: &mut CampaignOptions, workloads: &[Workload]) {
    if options.world.kind() == WorldKind::Processes
        && workloads.iter().all(|workload| workload.target.is_test())
    {
        options.world.exact = !asks_for_real_time(options) && platform::kernel_file().is_some();
        // Real-time tests cannot be shrunk, but `--keep-regressions` needs the failure rate that this step measures.
        options.no_shrink |= !options.world.exact && !options.keep_regressions;
    }
}

/// Like `choose`, for a workload file given to `chaos replay` or `chaos shrink`. Errors in the file are reported later.
#[cfg(backend)]
pub fn choose_for_file(world: &mut WorldOptions, file: &Path, targets: &Targets) {
    let is_test = || from_file(file, targets).is_ok_and(|workload| workload.target.is_test());
    if world.kind() == WorldKind::Processes && !needs_real_time(world) && is_test() {
        world.exact = platform::kernel_file().is_some();
    }
}

/// Gives each test that runs in real time the diagnostic that says so.
pub fn diagnose(options: &CampaignOptions, workloads: &mut [Workload]) -> Result<(), Failure> {
    match options.world.kind() {
        WorldKind::Processes => {}
        _ if options.real_time => {
            return Err(anyhow!("this campaign needs exact runs: leave out --real-time")).usage();
        }
        _ => return Ok(()),
    }
    for test in workloads.iter_mut().filter(|workload| workload.target.is_test()) {
        test.diagnostics.insert(match asks_for_real_time(options) {
            true => Diagnostic::NothingVaried,
            false => Diagnostic::NoKernel,
        });
    }
    Ok(())
}

fn asks_for_real_time(CampaignOptions { real_time, world, .. }: &CampaignOptions) -> bool {
    *real_time || needs_real_time(world)
}

fn needs_real_time(world: &WorldOptions) -> bool {
    world.write_through || world.isolation != IsolationOption::Auto || world.data_dir.is_some()
}
