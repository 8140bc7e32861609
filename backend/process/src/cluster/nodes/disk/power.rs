//! What power cuts did to a node's disk.
//!
//! A power cut reaches only the node's folder. If the node keeps its state elsewhere, it survives whether it was
//! fsynced or not, so the run has not tested what it was meant to and is inconclusive.

use crate::unsynced::Damage;
use crate::volumes::PowerLoss;
use chaos_node::{NodeId, Observation};
use chaos_plan::faults::disk::POSIX_ONLY;
use chaos_plan::faults::power_cut::UNSYNCED;
use chaos_property::FaultRecord;
use chaos_system::Place;
use std::fs;
use std::path::{Path, PathBuf};

/// How many damaged files of a node the record of a power cut names, and how many get a note in the trace.
const MOST_NAMED: usize = 4;
const MOST_NOTES: usize = 64;

/// The power cuts of one node.
#[derive(Default)]
pub struct Cuts {
    /// The fault index of each power cut, and the data that it lost. The loss is known once the power is back.
    pub(super) losses: Vec<(usize, Option<PowerLoss>)>,
    /// A file in which the node keeps state outside its data folder, where power cuts have no effect.
    unreached: Option<PathBuf>,
}

impl Cuts {
    /// Records what the last power cut lost, once the power is back. Returns the notes for the trace.
    pub(super) fn recovered(&mut self, loss: PowerLoss) -> Vec<Observation> {
        let note = |topic: &str, text| Observation::Note { topic: topic.to_owned(), text };
        let files = loss.files.iter().take(MOST_NOTES).map(|file| note(UNSYNCED, describe(file)));
        let notes = files
            .chain(lost_entries(&loss.entries_lost).map(|text| note(POSIX_ONLY, text)))
            .collect();
        if let Some((_, last)) = self.losses.last_mut() {
            *last = Some(loss);
        }
        notes
    }

    pub(super) fn find_unreached(
        &mut self,
        mut outside: impl Iterator<Item = PathBuf>,
        place: &Place,
    ) {
        let uses_folder = fs::read_dir(&place.data).map_or(true, |mut it| it.next().is_some());
        let is_shared =
            |path: &Path| path.starts_with(&place.drive) || path.starts_with(&place.shared);
        let found = outside.find(|path| !is_shared(path) && is_state(path, uses_folder));
        self.unreached = self.unreached.take().or(found);
    }
}

/// Completes the record of a power cut at the end of the run. Returns why the run is inconclusive, if it is.
pub fn describe_power_cut<'a>(
    victims: impl Iterator<Item = (NodeId, &'a Cuts)>,
    record: &mut FaultRecord,
) -> Option<String> {
    let (mut reached, mut missed, mut reason) = (Vec::new(), Vec::new(), None);
    for (node, cuts) in victims {
        if let Some(path) = cuts.unreached.as_deref().map(Path::display) {
            missed.push(format!("{node} keeps `{path}` outside `$CHAOS_DATA`"));
            reason.get_or_insert(format!(
                "the power cuts had no effect on `{path}`: {node} keeps state there, and a power cut reaches only \
                 the files in `$CHAOS_DATA`. Make the server keep its files in `$CHAOS_DATA`"
            ));
        } else {
            let own = cuts.losses.iter().filter(|(fault, _)| *fault == record.index);
            reached.extend(
                own.filter_map(|(_, loss)| Some(format!("{node}: {}", in_words(loss.as_ref()?)))),
            );
        }
    }
    if !missed.is_empty() {
        record.what = format!("{} ({})", record.what, missed.join(", "));
    }
    let effect = record.effect.take().filter(|_| missed.len() < record.victims.len());
    record.effect = effect.map(|killed| [vec![killed], reached].concat().join("; "));
    reason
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

fn describe(file: &Damage) -> String {
    format!("`{}`: {}", file.path.display(), file.what)
}

fn in_words(loss: &PowerLoss) -> String {
    let mut parts: Vec<String> = loss.files.iter().take(MOST_NAMED).map(describe).collect();
    parts.extend(
        loss.files.len().checked_sub(MOST_NAMED + 1).map(|more| format!("and {} more", more + 1)),
    );
    parts.extend(loss.is_partial.then(|| "there was more unsynced data".to_owned()));
    parts.extend(lost_entries(&loss.entries_lost));
    if parts.is_empty() { "no file had unflushed data".to_owned() } else { parts.join("; ") }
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
