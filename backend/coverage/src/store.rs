//! The folder `coverage` of a campaign.
//!
//! `ID.json` is a unit, and `ID.N.hits` has a byte for each of its blocks, from the process that continued after N runs.
//! `ID.skipped` names a program without lines, and `ID.omitted` other code that is not recorded. So the folders of shards and
//! of resumed campaigns simply add up.

use crate::unit::{Reach, Unit};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

pub const FOLDER: &str = "coverage";

#[derive(Default)]
pub(crate) struct Stored {
    pub units: BTreeMap<String, (Unit, Vec<Reach>)>,
    pub skipped: BTreeSet<String>,
    pub omitted: BTreeSet<String>,
}

/// A reader never sees half of it.
pub(crate) fn write(folder: &Path, name: &str, bytes: &[u8]) -> io::Result<()> {
    let partial = folder.with_extension("partial");
    fs::write(&partial, bytes)?;
    fs::rename(partial, folder.join(name))
}

/// The files of a campaign and of its shards. None if it has recorded no coverage.
fn files(campaign: &Path) -> Option<BTreeSet<PathBuf>> {
    let shards = fs::read_dir(campaign.join("shards"))
        .into_iter()
        .flatten()
        .flatten()
        .map(|shard| shard.path());
    let folders: Vec<_> = shards
        .chain([campaign.to_owned()])
        .flat_map(|part| fs::read_dir(part.join(FOLDER)))
        .collect();
    (!folders.is_empty())
        .then(|| folders.into_iter().flatten().flatten().map(|file| file.path()).collect())
}

fn id_and_kind(file: &Path) -> Option<(&str, &str)> {
    Some((file.file_name()?.to_str()?.split('.').next()?, file.extension()?.to_str()?))
}

pub(crate) fn read(campaign: &Path) -> io::Result<Option<Stored>> {
    let (Some(files), mut stored) = (files(campaign), Stored::default()) else { return Ok(None) };
    let damaged = |file: &Path| io::Error::other(format!("`{}` is damaged", file.display()));
    for file in &files {
        match id_and_kind(file) {
            Some((id, "json")) if !stored.units.contains_key(id) => {
                let unit = serde_json::from_slice(&fs::read(file)?)
                    .ok()
                    .filter(Unit::is_consistent)
                    .ok_or_else(|| damaged(file))?;
                let reach = vec![Reach::default(); unit.blocks.len()];
                stored.units.insert(id.to_owned(), (unit, reach));
            }
            Some((_, "skipped")) => _ = stored.skipped.insert(fs::read_to_string(file)?),
            Some((_, "omitted")) => _ = stored.omitted.insert(fs::read_to_string(file)?),
            _ => {}
        }
    }
    for file in &files {
        let Some((id, "hits")) = id_and_kind(file) else { continue };
        let hits = fs::read(file)?;
        let (_, reach) = stored
            .units
            .get_mut(id)
            .filter(|(_, reach)| reach.len() == hits.len())
            .ok_or_else(|| damaged(file))?;
        for (known, more) in reach.iter_mut().zip(hits) {
            *known |= Reach(more);
        }
    }
    Ok(Some(stored))
}

/// Adds the coverage of the shard with this number to a merged campaign.
///
/// # Errors
/// If a file cannot be copied.
pub fn copy(shard: &Path, number: usize, campaign: &Path) -> io::Result<()> {
    let (Some(files), folder) = (files(shard), campaign.join(FOLDER)) else { return Ok(()) };
    fs::create_dir_all(&folder)?;
    for (index, file) in files.iter().enumerate() {
        match id_and_kind(file) {
            Some((id, "hits")) => {
                fs::copy(file, folder.join(format!("{id}.{number}-{index}.hits")))?
            }
            Some((id, kind)) => fs::copy(file, folder.join(format!("{id}.{kind}")))?,
            None => continue,
        };
    }
    Ok(())
}
