//! Cuts the power of a node's disk, and records what that did.
//!
//! A power cut reaches only the node's folder. If the node keeps its state elsewhere, it survives whether it was
//! fsynced or not, so the run has not tested what it was meant to and is inconclusive.

use crate::process::execute::faults;
use crate::process::execute::stage::Stage;
use crate::process::volumes::{PowerLoss, Settings};
use chaos::faults::Fault;
use chaos::faults::disk::POSIX_ONLY;
use chaos_node::{NodeId, Observation, Rng};
use chaos_property::{FaultRecord, Traced};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

/// The power cuts of one node.
#[derive(Default)]
pub(super) struct Cuts {
    /// What each did, with the index of its fault.
    losses: Vec<(usize, PowerLoss)>,
    /// A file with state of the node that they could not reach.
    unreached: Option<PathBuf>,
}

/// A node's machine loses power. The node stands still, so that it sees no error before its death.
pub(in crate::process::execute) fn cut_power(stage: &Stage, node: NodeId) -> io::Result<()> {
    let fault = latest_power_cut(stage, node);
    stage.live(node, |live| {
        live.freeze();
        let (Some(volume), Some(fault)) = (&mut live.volume, fault) else { return Ok(()) };
        // Until the next start the tester does not wait for the disk.
        volume.device().configure(Settings::default())?;
        // The fault's own seed stays when other faults are shrunk away.
        let rng = Rng::stream(stage.plan.faults[fault].draw, &format!("power {node}"));
        let loss = volume.cut_power(rng)?;
        live.disk.state().cuts.losses.push((fault, loss));
        Ok(())
    })
}

/// The power is back, and these directory entries are gone.
pub(super) fn note_lost_entries(stage: &Stage, node: NodeId, entries: Vec<PathBuf>) {
    let Some(text) = lost_entries(&entries) else { return };
    let (time, observation) =
        (stage.arena.now(), Observation::Note { topic: POSIX_ONLY.to_owned(), text });
    stage.observed(Traced { time, node, clock: time, observation }, false);
    stage.live(node, |live| {
        if let Some((_, loss)) = live.disk.state().cuts.losses.last_mut() {
            loss.entries_lost = entries;
        }
    });
}

fn latest_power_cut(stage: &Stage, node: NodeId) -> Option<usize> {
    faults::note(stage);
    let records = stage.take_faults();
    let is_cut = |record: &&FaultRecord| {
        let planned = stage.plan.faults.get(record.index);
        planned.is_some_and(|it| matches!(it.fault, Fault::PowerCut(_)))
            && record.victims.contains(&node)
    };
    let latest = records.iter().filter(is_cut).max_by_key(|it| it.attempted).map(|it| it.index);
    stage.set_faults(records);
    latest
}

/// Completes the record of a power cut that has killed its victims, at the end of the run.
pub(in crate::process::execute) fn describe_power_cut(stage: &Stage, record: &mut FaultRecord) {
    let (mut reached, mut missed) = (Vec::new(), Vec::new());
    for &node in &record.victims {
        if let Some(path) = unreached(stage, node) {
            let path = path.display();
            missed.push(format!("{node} keeps `{path}` outside `$CHAOS_DATA`"));
            stage.trouble(format!(
                "the power cuts had no effect on `{path}`: {node} keeps state there, and a power cut reaches only \
                 the files in `$CHAOS_DATA`. Make the server keep its files in `$CHAOS_DATA`"
            ));
            continue;
        }
        stage.live(node, |live| {
            let state = live.disk.state();
            let own = state.cuts.losses.iter().filter(|(fault, _)| *fault == record.index);
            reached.extend(own.map(|(_, loss)| format!("{node}: {}", in_words(loss))));
        });
    }
    if !missed.is_empty() {
        record.what = format!("{} ({})", record.what, missed.join(", "));
    }
    let effect = record.effect.take().filter(|_| missed.is_empty() || !reached.is_empty());
    record.effect = effect.map(|killed| [vec![killed], reached].concat().join("; "));
}

fn unreached(stage: &Stage, node: NodeId) -> Option<PathBuf> {
    let place = stage.place(node);
    stage.live(node, |live| {
        let paths = live.volume.as_ref()?.take_outside().expect("a device always lists them");
        let uses_folder = fs::read_dir(&place.data).map_or(true, |mut it| it.next().is_some());
        let is_shared =
            |path: &Path| path.starts_with(&place.drive) || path.starts_with(&place.shared);
        let found = paths.into_iter().find(|path| !is_shared(path) && is_state(path, uses_folder));
        let cuts = &mut live.disk.state().cuts;
        cuts.unreached = cuts.unreached.take().or(found);
        cuts.unreached.clone()
    })
}

/// Whether a file that a node wrote while it served and read after its restart holds state. A `.log` may be a
/// write-ahead log, but hardly if the node has other files in its folder.
fn is_state(path: &Path, uses_folder: bool) -> bool {
    let is_cache = path.iter().any(|part| part == "__pycache__" || part == ".cache");
    match path.extension().or(path.file_name()).and_then(|it| it.to_str()) {
        Some("pid" | "lock") => false,
        Some("log") => !uses_folder,
        _ => !is_cache,
    }
}

fn in_words(loss: &PowerLoss) -> String {
    let counts = [
        (loss.pages_lost, "dirty page", "lost"),
        (loss.pages_written, "dirty page", "written back"),
        (loss.sectors_lost, "unflushed sector", "lost"),
        (loss.sectors_kept, "unflushed sector", "kept"),
    ];
    let count = |(count, noun, what): (u64, &str, &str)| match count {
        0 => None,
        1 => Some(format!("1 {noun} {what}")),
        _ => Some(format!("{count} {noun}s {what}")),
    };
    let mut parts: Vec<String> = counts.into_iter().filter_map(count).collect();
    parts.extend(lost_entries(&loss.entries_lost));
    if parts.is_empty() { "no file had unflushed data".to_owned() } else { parts.join(", ") }
}

fn lost_entries(entries: &[PathBuf]) -> Option<String> {
    let first = entries.first()?.display();
    let more = match entries.len() - 1 {
        0 => String::new(),
        more => format!(" and {more} more"),
    };
    Some(format!(
        "`{first}`{more} lost for lack of an fsync of the directory (POSIX allows this, ext4 does not do it)"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pid_files_caches_and_logs_beside_data_are_no_state() {
        for path in ["/run/app.pid", "/tmp/pid", "/app/__pycache__/a.pyc", "/app/server.log"] {
            assert!(!is_state(Path::new(path), true), "{path}");
        }
        assert!(is_state(Path::new("/app/db"), true));
        assert!(is_state(Path::new("/app/wal.log"), false));
    }
}
