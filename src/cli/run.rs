//! `chaos run`: a campaign of one or more workloads.

use super::args::{PodArgs, ShardArgs};
use super::exit::{Blame, ExitCode, Failure};
use crate::campaign::remote::{agent, pod};
use crate::campaign::{Campaign, CampaignOptions};
use chaos::targets::Targets;
use std::io;

/// `chaos shard`: runs one shard of a campaign as a Slurm or Kubernetes job. It exits with 0 after a violation too,
/// because the job would otherwise count as failed.
pub(super) fn shard(args: &ShardArgs, targets: &Targets) -> Result<ExitCode, Failure> {
    let campaign = Campaign::shard(&args.campaign, args.shard, targets)?;
    Ok(match ExitCode::of(&campaign.run(targets, None)?) {
        ExitCode::Violation | ExitCode::Unknown => ExitCode::Valid,
        other => other,
    })
}

/// `chaos pod`: runs a shard in a Kubernetes pod. With `errand`, it instead serves one request from the machine that
/// started the campaign, such as to send back the results.
pub(super) fn pod(args: &PodArgs) -> Result<ExitCode, Failure> {
    if let Some(errand) = &args.errand {
        errand.run(&args.folder, io::stdin().lock(), io::stdout().lock()).unavailable()?;
        return Ok(ExitCode::Valid);
    }
    let has_finished = pod::serve(&args.folder).unavailable()?;
    Ok(if has_finished { ExitCode::Valid } else { ExitCode::Unavailable })
}

pub(super) fn agent() -> Result<ExitCode, Failure> {
    agent::serve().unavailable().map(|()| ExitCode::Valid)
}

pub(super) fn run(options: &CampaignOptions, targets: &Targets) -> Result<ExitCode, Failure> {
    let campaign = match &options.resume {
        Some(folder) => Campaign::resume(folder, options, targets)?,
        None => Campaign::new(options, targets)?,
    };
    Ok(ExitCode::of(&campaign.run(targets, None)?))
}
