//! `chaos-state.json` in the folder of `--state`: all nights, and what each workload has tried and found in them.
//!
//! The file is replaced as a whole while its folder is locked, so it is never incomplete, and two jobs cannot lose each other's night.

use crate::record::{KnownFinding, Regression, Remembered, Speed};
use crate::report::file::{self, FolderError, json, known_version, read_json, refused};
use crate::report::html::nights_page;
use chaos::check::Status;
use chaos::finding::Id;
use chaos::search;
use chaos::world::WorldKind;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

pub const STATE: &str = "chaos-state.json";
const VERSION: u32 = 1;
/// The number of nights with which a time is compared.
const RECENT: usize = 7;

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Nights {
    version: u32,
    /// Night 1 comes first.
    pub nights: Vec<NightRecord>,
    pub workloads: Vec<WorkloadHistory>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NightRecord {
    /// See [`Memory::began`](crate::record::Memory::began).
    pub began: String,
    pub commit: Option<String>,
    pub status: Status,
    pub runs: u64,
    pub headline: String,
}

/// A workload has a separate history in each mode, and with each `--mutant`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Subject {
    pub workload: String,
    pub world: WorldKind,
    pub mutant: Option<String>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct WorkloadHistory {
    pub subject: Subject,
    /// See [`Remembered::file`].
    pub file: Option<PathBuf>,
    /// The nights that ran the workload, by their numbers.
    pub nights: BTreeMap<u64, Figures>,
    pub findings: Vec<FindingHistory>,
    pub search: search::Memory,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Figures {
    /// The situations that had been tried after this night, and all situations.
    pub situations: Option<(u64, u64)>,
    pub speed: Option<Speed>,
}

#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct FindingHistory {
    /// The id of the finding, and then those of its variants.
    pub ids: Vec<Id>,
    pub title: String,
    /// The nights in which it became open or fixed.
    pub changes: BTreeMap<u64, Change>,
    /// None if its run could not be saved.
    pub regression: Option<Regression>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Change {
    Open,
    Fixed,
}

impl Default for Nights {
    fn default() -> Nights {
        Nights { version: VERSION, nights: Vec::new(), workloads: Vec::new() }
    }
}

impl Nights {
    /// Reads a state. It is empty if the folder has none.
    pub fn read(folder: &Path) -> Result<Nights, FolderError> {
        let path = &folder.join(STATE);
        let read = || {
            known_version(path, read_json::<file::Versioned>(path)?.version, VERSION)?;
            let state: Nights = read_json(path)?;
            let Some(night) = state.unknown_night() else { return Ok(state) };
            let reason = io::Error::other(format!("it refers to night {night}, which it lacks"));
            Err(FolderError::State(Box::new(refused(path)(reason))))
        };
        match read() {
            Err(FolderError::Io { reason, .. }) if reason.kind() == io::ErrorKind::NotFound => {
                Ok(Nights::default())
            }
            Err(error @ FolderError::Malformed { .. }) => Err(FolderError::State(Box::new(error))),
            result => result,
        }
    }

    fn unknown_night(&self) -> Option<u64> {
        let findings = self.workloads.iter().flat_map(|history| &history.findings);
        let named = self.workloads.iter().flat_map(|history| history.nights.keys());
        let mut named = named.chain(findings.flat_map(|finding| finding.changes.keys())).copied();
        named.find(|night| !(1..=self.nights.len() as u64).contains(night))
    }

    /// Changes the state as it is now, and writes it with its page.
    pub fn update(
        folder: &Path,
        change: impl FnOnce(&mut Nights) -> io::Result<()>,
    ) -> io::Result<()> {
        let lock = fs::create_dir_all(folder).and_then(|()| File::open(folder));
        let lock = lock.map_err(refused(folder))?;
        // Some file systems have no locks.
        let _ = lock.lock();
        let mut nights = Nights::read(folder)?;
        change(&mut nights)?;
        let (path, page) = (folder.join(STATE), folder.join("index.html"));
        file::write_durably(&path, |out| json(out, &nights)).map_err(refused(&path))?;
        let html = nights_page(&nights);
        Ok(file::write(&page, |out| out.write_all(html.as_bytes())).map_err(refused(&page))?)
    }

    pub fn history(&self, subject: &Subject) -> Option<&WorkloadHistory> {
        self.workloads.iter().find(|history| history.subject == *subject)
    }

    pub fn history_mut(&mut self, subject: &Subject) -> &mut WorkloadHistory {
        let known = self.workloads.iter().position(|history| history.subject == *subject);
        let index = known.unwrap_or(self.workloads.len());
        if known.is_none() {
            let (file, nights, findings, search) = Default::default();
            let subject = subject.clone();
            self.workloads.push(WorkloadHistory { subject, file, nights, findings, search });
        }
        &mut self.workloads[index]
    }

    /// Adds a night, or replaces the one that began at the same time. Returns its number.
    pub fn add(&mut self, night: NightRecord) -> u64 {
        let known = self.nights.iter().position(|own| own.began == night.began);
        match known {
            Some(index) => self.nights[index] = night,
            None => self.nights.push(night),
        }
        known.map_or(self.nights.len(), |index| index + 1) as u64
    }
}

impl WorkloadHistory {
    pub fn remembered(&self) -> Remembered {
        let speeds = self.nights.values().rev().filter_map(|figures| figures.speed.clone());
        Remembered {
            file: self.file.clone(),
            nights: self.nights.len() as u64,
            search: self.search.clone(),
            speeds: speeds.take(RECENT).collect(),
            findings: self.findings.iter().map(FindingHistory::known).collect(),
        }
    }
}

impl FindingHistory {
    pub fn known(&self) -> KnownFinding {
        let last = self.changes.last_key_value();
        let saved = self.regression.as_ref().and_then(|regression| regression.finding.as_ref());
        KnownFinding {
            ids: self.ids.clone(),
            title: self.title.clone(),
            is_fixed: last.is_some_and(|(_, change)| *change == Change::Fixed),
            since: last.map_or(1, |(night, _)| *night),
            seed: self.regression.as_ref().map(|regression| regression.seed),
            is_provisional: saved.is_none_or(|saved| saved.before.is_none()),
        }
    }

    /// Records that the finding is open or fixed in this night.
    pub fn set(&mut self, night: u64, change: Change) {
        self.changes.remove(&night);
        if self.changes.range(..night).next_back().is_none_or(|(_, last)| *last != change) {
            self.changes.insert(night, change);
        }
    }
}
