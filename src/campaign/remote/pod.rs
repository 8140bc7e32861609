//! A pod of a campaign on Kubernetes. It has a folder of its own.
//!
//! The pod waits until it is *given* a shard, and runs that in a child process. Meanwhile and afterwards its results
//! are *taken*, a piece at a time, through `kubectl exec`. It stays until its job is deleted or its lease expires, so
//! that nothing is lost. If it dies, the next pod is given what was taken, and goes on from there.
//!
//! **This protocol is frozen**, because users keep their images across upgrades. The image's chaos
//! runs [`serve`] and the first `hello` and `put`. So the five errands, the fields of [`Hello`] and [`Inputs`], the
//! names in the folder and the arguments of `chaos shard` must stay. Add behaviour to the chaos that is sent, which runs
//! the shard and the later errands. The case `released` in `tests/clusters/cases.sh` tests that.

use super::expiry::{Expiry, LEASE, Renewing, watch_lease};
use super::folder;
use super::inputs::{CACHE, CHAOS, Inputs, KERNEL, build, hash};
use super::parcel::{Parcel, unpack};
use crate::campaign::interrupt_on_signals;
use crate::campaign::store::folders::{inside, stored_plan};
use crate::record::stored::read_run;
use clap::Subcommand;
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom, Write};
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::Command;
use std::thread::sleep;
use std::time::Duration;

/// About how much is taken at once, in bytes before compression.
const PIECE: u64 = 64 << 20;
/// The number of the pod's shard.
pub(super) const SHARD: &str = "shard";
/// Exists in the shard's folder when its process has succeeded.
pub(super) const FINISHED: &str = "finished";
/// The lease of a pod that the user has left running.
const DETACHED: Duration = Duration::from_secs(7 * 24 * 3600);

/// What is said to a pod through `kubectl exec`.
#[derive(Clone, Debug, Subcommand)]
pub enum Errand {
    /// Describe the pod on standard output
    Hello,
    /// Standard input has files
    Put,
    /// Standard input has the campaign, and what the shard has done so far
    Give { shard: u64 },
    /// Write new results to standard output
    Take { known: u64 },
    /// Go on without visits
    Stay,
}

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Hello {
    pub(super) has_shard: bool,
    /// The hashes of the image's [`build`].
    pub(super) build: BTreeMap<String, u64>,
}

impl Errand {
    pub(super) fn words(&self) -> String {
        match self {
            Errand::Hello => "hello".to_owned(),
            Errand::Put => "put".to_owned(),
            Errand::Give { shard } => format!("give {shard}"),
            Errand::Take { known } => format!("take {known}"),
            Errand::Stay => "stay".to_owned(),
        }
    }

    /// Runs it in the pod with this folder.
    pub fn run(&self, campaign: &Path, input: impl Read, output: impl Write) -> io::Result<()> {
        fs::create_dir_all(campaign)?;
        Expiry::lease(campaign).set(LEASE)?;
        let input = Renewing::new(input, Expiry::lease(campaign));
        match self {
            Errand::Hello => {
                let hashes =
                    build().into_iter().filter_map(|(name, path)| Some((name, hash(&path).ok()?)));
                let hello = Hello { has_shard: shard(campaign).is_ok(), build: hashes.collect() };
                Ok(serde_json::to_writer(output, &hello)?)
            }
            Errand::Put => unpack(input, campaign, None),
            Errand::Give { shard } => {
                // An errand that has timed out may still arrive, beside its repetition.
                let new = campaign.join("shard.new");
                write!(File::create_new(&new)?, "{shard}")?;
                unpack(input, campaign, None)?;
                symlink("shard.new", campaign.join(SHARD))
            }
            Errand::Take { known } => {
                take(&campaign.join(folder(shard(campaign)?)), *known, output)
            }
            Errand::Stay => Expiry::lease(campaign).set(DETACHED),
        }
    }
}

fn shard(campaign: &Path) -> io::Result<u64> {
    fs::read_to_string(campaign.join(SHARD))?.parse().map_err(io::Error::other)
}

/// The first process of the pod, whose exit ends all others. Returns whether its shard has finished.
pub fn serve(campaign: &Path) -> io::Result<bool> {
    let (campaign, interrupt) = (&std::path::absolute(campaign)?, interrupt_on_signals()?);
    fs::create_dir_all(campaign)?;
    Expiry::lease(campaign).set_once(LEASE)?;
    watch_lease(campaign, &interrupt)?;
    let (mut child, mut has_finished) = (None, false);
    while !interrupt.is_set() {
        if child.is_none()
            && let Ok(shard) = shard(campaign)
        {
            child = Some(shard_command(campaign, shard)?.spawn()?.id() as i32);
        }
        // It also inherits all orphans.
        match waitpid(None, Some(WaitPidFlag::WNOHANG)) {
            Ok(WaitStatus::StillAlive) | Err(_) => sleep(Duration::from_millis(100)),
            Ok(status) if has_finished || status.pid().map(i32::from) != child => {}
            Ok(WaitStatus::Exited(_, 0)) => {
                File::create(campaign.join(folder(shard(campaign)?)).join(FINISHED))?;
                has_finished = true;
            }
            Ok(WaitStatus::Signaled(_, signal, _)) => {
                return Err(io::Error::other(format!("the shard was killed by {signal}")));
            }
            Ok(_) => break,
        }
    }
    Ok(has_finished)
}

/// It uses what was sent, unless a program does not start here. Then the shard notices the difference.
fn shard_command(campaign: &Path, shard: u64) -> io::Result<Command> {
    let mut programs = build();
    for name in [CHAOS, KERNEL] {
        let version = Command::new(campaign.join(name)).arg("--version").output();
        if version.is_ok_and(|output| output.status.success()) {
            programs.insert(name.to_owned(), campaign.join(name));
        }
    }
    let mut inputs = Inputs::read(campaign)?;
    let (directory, image) = (campaign.join(&inputs.directory), std::env::current_dir()?);
    fs::create_dir_all(&directory)?;
    for path in &inputs.directories {
        fs::create_dir_all(directory.join(path))?;
    }
    let of_image = std::env::var_os("PATH").unwrap_or_default();
    let sent = inputs.search_path.iter().map(|path| directory.join(path));
    let search_path = std::env::join_paths(sent.chain(std::env::split_paths(&of_image)));
    inputs.borrowed.retain(|path| link(&image.join(path), &directory.join(path)));
    inputs.write(campaign)?;
    let mut command = Command::new(programs.get(CHAOS).ok_or(io::ErrorKind::NotFound)?);
    command.arg("shard").arg(campaign).arg(shard.to_string()).current_dir(directory);
    command.env("PATH", search_path.map_err(io::Error::other)?);
    command.env("XDG_CACHE_HOME", campaign.join(CACHE));
    command.envs(programs.get(KERNEL).map(|kernel| ("CHAOS_KERNEL", kernel)));
    Ok(command)
}

/// Completes the files that were sent with those of the image. Returns whether any was missing.
fn link(original: &Path, place: &Path) -> bool {
    if !place.exists() {
        return original.exists()
            && fs::create_dir_all(place.with_file_name("."))
                .and_then(|()| symlink(original, place))
                .is_ok();
    }
    let mut has_linked = false;
    if !place.is_symlink() {
        for entry in fs::read_dir(original).into_iter().flatten().flatten() {
            has_linked |= link(&entry.path(), &place.join(entry.file_name()));
        }
    }
    has_linked
}

/// Sends the next lines of the journal behind the folders and plans of their runs, and behind `campaign.json`, without
/// which no other pod could continue them.
fn take(shard: &Path, known: u64, to: impl Write) -> io::Result<()> {
    let mut parcel = Parcel::new(to);
    // Read before the journal: if the shard has finished, that is complete.
    let has_finished = shard.join(FINISHED).exists();
    let Ok(state) = fs::read(shard.join("campaign.json")) else { return parcel.close() };
    // Nor could a pod continue that file without a journal.
    parcel.file("runs.jsonl", &[])?;
    parcel.file("campaign.json", &state)?;
    let (mut lines, mut size) = (Vec::new(), 0);
    if let Ok(mut journal) = File::open(shard.join("runs.jsonl")) {
        journal.seek(SeekFrom::Start(known))?;
        let (mut journal, mut line) = (BufReader::new(journal), Vec::new());
        while journal.read_until(b'\n', &mut line)? > 0 && line.ends_with(b"\n") && size < PIECE {
            let run = read_run(&line);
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
    let coverage = Path::new(chaos_backend_coverage::FOLDER);
    if !lines.is_empty() && shard.join(coverage).exists() {
        parcel.folder(coverage, &shard.join(coverage))?;
    }
    parcel.file("runs.jsonl", &lines)?;
    if size < PIECE && has_finished {
        parcel.file(FINISHED, &[])?;
    }
    parcel.close()
}

fn size_of(folder: &Path) -> io::Result<u64> {
    let sizes = fs::read_dir(folder)?.map(|file| Ok(file?.metadata()?.len()));
    sizes.sum()
}
