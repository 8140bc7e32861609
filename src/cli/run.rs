//! `chaos run`: a campaign of one or more workloads.

use super::args::{PodArgs, ShardArgs};
use super::exit::{Blame, ExitCode, Failure};
use crate::campaign::remote::pod;
use crate::campaign::{Campaign, CampaignOptions, interrupt_on_signals};
use chaos::targets::Targets;

/// `chaos shard`: a part of a campaign, as a job of a cluster. A violation is no failure of the job.
pub(super) fn shard(args: &ShardArgs, targets: &Targets) -> Result<ExitCode, Failure> {
    let campaign = Campaign::shard(&args.campaign, args.shard, targets)?;
    Ok(match ExitCode::of(&campaign.run(targets, None)?) {
        ExitCode::Violation | ExitCode::Unknown => ExitCode::Valid,
        other => other,
    })
}

/// `chaos pod`: a shard in a pod, or an errand to one.
pub(super) fn pod(args: &PodArgs, targets: &Targets) -> Result<ExitCode, Failure> {
    if let Some(errand) = &args.errand {
        return pod::run(errand, &args.folder).map(|()| ExitCode::Valid);
    }
    let interrupt = interrupt_on_signals().unavailable()?;
    let campaign = args.folder.clone();
    let shard = ShardArgs { shard: pod::wait(&campaign, &interrupt)?, campaign };
    let code = self::shard(&shard, targets)?;
    if code == ExitCode::Valid {
        pod::wait_to_leave(&args.folder, &interrupt)?;
    }
    Ok(code)
}

pub(super) fn run(options: &CampaignOptions, targets: &Targets) -> Result<ExitCode, Failure> {
    let campaign = match &options.resume {
        Some(folder) => Campaign::resume(folder, options, targets)?,
        None => Campaign::new(options, targets)?,
    };
    Ok(ExitCode::of(&campaign.run(targets, None)?))
}
