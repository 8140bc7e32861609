//! A pod of a campaign on Kubernetes. It has a folder of its own.
//!
//! The pod waits until it is *given* a shard. Meanwhile and afterwards its results are *taken*, a piece
//! at a time, through `kubectl exec`. It ends when it may *leave*, so that nothing is lost. If it dies, the
//! next pod is given what was taken, and goes on from there.

use super::parcel::{Parcel, unpack};
use crate::campaign::failure::{Blame, Failure};
use crate::campaign::store::folders::{inside, stored_plan};
use crate::record::RunRecord;
use anyhow::{Context, anyhow};
use chaos::shrink::Interrupt;
use clap::Subcommand;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Seek, SeekFrom, Write};
use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::Duration;

/// About how much is taken at once, in bytes before compression.
const PIECE: u64 = 64 << 20;
/// The number of the pod's shard.
const SHARD: &str = "shard";
/// Exists when the pod may end.
const LEAVE: &str = "leave";

/// What is said to a pod through `kubectl exec`.
#[derive(Clone, Debug, Subcommand)]
pub enum Errand {
    /// Standard input has the campaign, and what the shard has done so far
    Give { shard: u64 },
    /// Write new results to standard output
    Take { known: u64 },
    /// End
    Leave,
}

/// The folder of a shard, which is counted from 0, in that of its campaign.
pub fn folder(shard: u64) -> PathBuf {
    PathBuf::from(format!("shards/{}", shard + 1))
}

/// Waits for the pod's shard.
pub fn wait(campaign: &Path, interrupt: &Interrupt) -> Result<u64, Failure> {
    wait_for(&campaign.join(SHARD), interrupt)?;
    shard(campaign)
}

/// Waits until all results were taken.
pub fn wait_to_leave(campaign: &Path, interrupt: &Interrupt) -> Result<(), Failure> {
    wait_for(&campaign.join(LEAVE), interrupt)
}

fn wait_for(file: &Path, interrupt: &Interrupt) -> Result<(), Failure> {
    while !file.exists() {
        if interrupt.is_set() {
            return Err(anyhow!("the pod was stopped")).unavailable();
        }
        sleep(Duration::from_millis(100));
    }
    Ok(())
}

fn shard(campaign: &Path) -> Result<u64, Failure> {
    let text = fs::read_to_string(campaign.join(SHARD));
    text.context("this pod has no shard yet").usage()?.parse().context(SHARD).unavailable()
}

/// Runs an errand in the pod.
pub fn run(errand: &Errand, campaign: &Path) -> Result<(), Failure> {
    match errand {
        Errand::Give { shard } => give(*shard, campaign).context("give").unavailable(),
        Errand::Take { known } => {
            let place = campaign.join(folder(shard(campaign)?));
            take(&place, *known, io::stdout().lock()).context("take").unavailable()
        }
        Errand::Leave => File::create(campaign.join(LEAVE)).map(drop).context(LEAVE).unavailable(),
    }
}

fn give(shard: u64, campaign: &Path) -> io::Result<()> {
    unpack(io::stdin().lock(), campaign, None)?;
    let new = campaign.join("shard.new");
    fs::write(&new, shard.to_string())?;
    fs::rename(new, campaign.join(SHARD))
}

/// Sends the next lines of the journal behind the folders and plans of their runs. `campaign.json`, which says
/// whether the shard has ended, comes last, with the last line.
fn take(shard: &Path, known: u64, to: impl Write) -> io::Result<()> {
    let mut parcel = Parcel::new(to);
    // Read before the journal: if it says that the shard has ended, the journal is complete.
    let state = fs::read(shard.join("campaign.json")).unwrap_or_default();
    let (mut lines, mut size) = (Vec::new(), 0);
    if let Ok(mut journal) = File::open(shard.join("runs.jsonl")) {
        journal.seek(SeekFrom::Start(known))?;
        let (mut journal, mut line) = (BufReader::new(journal), Vec::new());
        while journal.read_until(b'\n', &mut line)? > 0 && line.ends_with(b"\n") && size < PIECE {
            let run = serde_json::from_slice::<RunRecord>(&line).ok();
            if let Some(file) = run.as_ref().and_then(|run| stored_plan(run, shard)) {
                let plan = fs::read(shard.join(&file))?;
                parcel.file(file, &plan)?;
                size += plan.len() as u64;
            } else if let Some(folder) =
                run.and_then(|run| run.folder).filter(|folder| inside(folder))
            {
                parcel.folder(&folder, &shard.join(&folder))?;
                size += size_of(&shard.join(folder))?;
            }
            size += line.len() as u64;
            lines.append(&mut line);
        }
    }
    parcel.file("runs.jsonl", &lines)?;
    if size < PIECE && !state.is_empty() {
        parcel.file("campaign.json", &state)?;
    }
    parcel.close()
}

fn size_of(folder: &Path) -> io::Result<u64> {
    let sizes = fs::read_dir(folder)?.map(|file| Ok(file?.metadata()?.len()));
    sizes.sum()
}
