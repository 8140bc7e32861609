//! A campaign on disk: `campaign.json`, and the journal `runs.jsonl` with a line for each finished run.
//!
//! A line is written at once, after the run's folder, so a killed tester leaves at most one incomplete
//! line. `--resume` repeats runs without a complete line. Lines are not synced one by one: a power cut
//! may lose the last seconds. `campaign.json` counts the runs, so a journal that has lost some is recognized.

use crate::record::stored::{read_run, write_run};
use crate::record::{
    CampaignEnd, CampaignEvent, CampaignStart, Cause, Control, Listings, Remark, RunRecord,
    ShrunkRun, Sink, Tally,
};
use crate::report::file::{self, FolderError, MOST_JSON, json, known_version, read_json, refused};
use chaos::check::Status;
use chaos::experiment::verification::Verification;
use chaos::world::WorldKind;
use chaos_node::Nanos;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fs::{self, File, TryLockError};
use std::io::{self, BufRead, BufReader, Read, Seek, SeekFrom, Write};
use std::iter;
use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::Duration;

/// The version of both files.
const CAMPAIGN_VERSION: u32 = 1;

const JOURNAL: &str = "runs.jsonl";

/// Writes each run as soon as it has ended.
#[derive(Debug, Default)]
pub struct RunsFile {
    runs: Option<File>,
    /// For errors.
    path: PathBuf,
    /// Whether the last line may be incomplete.
    torn: bool,
}

impl RunsFile {
    pub fn new() -> RunsFile {
        RunsFile::default()
    }

    /// Continues a journal.
    pub fn behind(journal: File) -> RunsFile {
        RunsFile { runs: Some(journal), ..RunsFile::default() }
    }

    fn start(&mut self, start: &CampaignStart) -> io::Result<()> {
        fs::create_dir_all(&start.out).map_err(refused(&start.out))?;
        self.path = start.out.join(JOURNAL);
        if self.runs.is_none() {
            let file = File::create(&self.path).map_err(refused(&self.path))?;
            // Some file systems have no locks.
            let _ = file.try_lock();
            self.runs = Some(file);
        }
        write(&start.out, &Written::begun(start))
    }

    /// Writes a line at once. After an incomplete one, which a full disk leaves, begins a new line.
    fn record(&mut self, record: &RunRecord) -> io::Result<()> {
        let Some(runs) = &mut self.runs else { return Ok(()) };
        let mut line = if self.torn { vec![b'\n'] } else { Vec::new() };
        write_run(&mut line, record)?;
        line.push(b'\n');
        self.torn = true;
        runs.write_all(&line).map_err(refused(&self.path))?;
        self.torn = false;
        Ok(())
    }
}

impl Sink for RunsFile {
    fn event(&mut self, event: &CampaignEvent) -> io::Result<()> {
        match event {
            CampaignEvent::Started(start) => self.start(start),
            CampaignEvent::RunEnded(record) => self.record(record),
            CampaignEvent::Ended(end) => write(&end.start.out, &Written::ended(end)),
            _ => Ok(()),
        }
    }
}

/// `campaign.json`: everything about a campaign but its runs.
#[derive(Serialize)]
struct Written<'a> {
    version: u32,
    chaos: &'static str,
    start: &'a CampaignStart,
    /// Missing while the campaign runs.
    end: Option<WrittenEnd<'a>>,
}

#[derive(Serialize)]
struct WrittenEnd<'a> {
    interrupted: bool,
    elapsed: Nanos,
    tester_cpu: Nanos,
    node_cpu: Nanos,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    causes: &'a [Cause],
    shrunk: &'a [ShrunkRun],
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    controls: &'a [Control],
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    remarks: &'a BTreeSet<Remark>,
    #[serde(skip_serializing_if = "Option::is_none")]
    verification: Option<&'a Verification>,
    tally: &'a Tally,
    #[serde(skip_serializing_if = "Listings::is_empty")]
    listings: &'a Listings,
}

impl Written<'_> {
    fn begun(start: &CampaignStart) -> Written<'_> {
        let chaos = env!("CARGO_PKG_VERSION");
        Written { version: CAMPAIGN_VERSION, chaos, start, end: None }
    }

    fn ended(end: &CampaignEnd) -> Written<'_> {
        let last = WrittenEnd {
            interrupted: end.interrupted,
            elapsed: end.elapsed,
            tester_cpu: end.tester_cpu,
            node_cpu: end.node_cpu,
            causes: &end.causes,
            shrunk: &end.shrunk,
            controls: &end.controls,
            remarks: &end.remarks,
            verification: end.runs.verification.as_ref(),
            tally: &end.runs.tally,
            listings: &end.listings,
        };
        Written { end: Some(last), ..Written::begun(&end.start) }
    }
}

fn write(out: &Path, content: &Written<'_>) -> io::Result<()> {
    let path = out.join("campaign.json");
    Ok(file::write(&path, |out| json(out, content)).map_err(refused(&path))?)
}

/// A campaign, read back to continue it or to merge it with others.
#[derive(Debug)]
pub struct Journal {
    pub start: CampaignStart,
    pub causes: Vec<Cause>,
    pub shrunk: Vec<ShrunkRun>,
    pub controls: Vec<Control>,
    pub remarks: BTreeSet<Remark>,
    pub verification: Option<Verification>,
    pub listings: Listings,
    /// Whether it ended without interruption.
    pub ended: bool,
    pub took: Took,
    /// The runs that `campaign.json` counts. It has none after a kill.
    stated: Counts,
    path: PathBuf,
}

#[derive(Deserialize)]
struct CampaignFile {
    chaos: String,
    start: CampaignStart,
    /// Missing while the campaign runs, and after it was killed.
    end: Option<End>,
}

#[derive(Default, Deserialize)]
struct End {
    interrupted: bool,
    #[serde(default)]
    causes: Vec<Cause>,
    shrunk: Vec<ShrunkRun>,
    #[serde(default)]
    controls: Vec<Control>,
    #[serde(default)]
    remarks: BTreeSet<Remark>,
    verification: Option<Verification>,
    #[serde(flatten)]
    took: Took,
    #[serde(default)]
    tally: Counts,
    #[serde(default)]
    listings: Listings,
}

#[derive(Debug, Default, Deserialize)]
struct Counts {
    valid: u64,
    invalid: u64,
    unknown: u64,
}

impl Counts {
    fn runs(&self) -> u64 {
        self.valid.saturating_add(self.invalid).saturating_add(self.unknown)
    }
}

/// A campaign that has ended without interruption.
#[derive(Clone, Debug, Default)]
pub struct Ended {
    pub took: Took,
    pub runs: u64,
    pub listings: Listings,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
pub struct Took {
    pub elapsed: Nanos,
    /// CPU time of the tester.
    pub tester_cpu: Nanos,
    /// CPU time of the nodes, if they are processes.
    pub node_cpu: Nanos,
}

impl Took {
    /// The sum of two campaigns that ran in parallel.
    #[must_use]
    pub fn beside(self, other: Took) -> Took {
        Took {
            elapsed: self.elapsed.max(other.elapsed),
            tester_cpu: self.tester_cpu + other.tester_cpu,
            node_cpu: self.node_cpu + other.node_cpu,
        }
    }
}

impl Journal {
    /// Opens a campaign to continue it. The file is `runs.jsonl`, positioned at its end, and locked as
    /// long as it is open.
    ///
    /// # Errors
    /// If a file is missing or malformed, or the campaign is still running.
    pub fn open(folder: &Path) -> Result<(Journal, File), FolderError> {
        let journal = Journal::of(folder)?;
        let path = folder.join(JOURNAL);
        let mut file = file::open_journal(&path).map_err(refused(&path))?;
        lock(|| file.try_lock(), folder)?;
        cut(&mut file).map_err(refused(&path))?;
        Ok((journal, file))
    }

    /// Reads a campaign, which needs no permission to write.
    ///
    /// # Errors
    /// If a file is missing or malformed, the campaign is still running, or it has ended and lost a run since.
    pub fn read(folder: &Path) -> Result<Journal, FolderError> {
        let journal = Journal::of(folder)?;
        let path = folder.join(JOURNAL);
        let file = file::read_journal(&path).map_err(refused(&path))?;
        lock(|| file.try_lock_shared(), folder)?;
        if journal.ended {
            journal.require(journal.stated.runs(), "runs", |_| true)?;
            journal.require_violations()?;
        }
        Ok(journal)
    }

    fn of(folder: &Path) -> Result<Journal, FolderError> {
        let CampaignFile { start, end, .. } = campaign(&folder.join("campaign.json"))?;
        let ended = end.as_ref().is_some_and(|end| !end.interrupted);
        let End {
            causes,
            shrunk,
            controls,
            remarks,
            verification,
            took,
            tally: stated,
            listings,
            ..
        } = end.unwrap_or_default();
        // A resumed campaign may change the working directory.
        let path = std::path::absolute(folder.join(JOURNAL)).map_err(refused(folder))?;
        Ok(Journal {
            start,
            causes,
            shrunk,
            controls,
            remarks,
            verification,
            listings,
            ended,
            took,
            stated,
            path,
        })
    }

    /// A resumed campaign repeats the runs that it has lost, but a repetition must not clear a violation. It cannot if
    /// the run is deterministic and the program is the same, as that of an interrupted campaign must be anyway.
    ///
    /// # Errors
    /// If any other campaign has lost a violated run, or was killed and has a damaged line that may be one.
    pub fn require_violations(&self) -> Result<(), FolderError> {
        let is_repeatable = !self.ended && WorldKind::named(&self.start.world).is_deterministic();
        if is_repeatable {
            return Ok(());
        } else if self.stated.runs() == 0 {
            let damaged = self.lines().map_err(refused(&self.path))?.position(|run| run.is_none());
            let error =
                |index| FolderError::RunDamaged { path: self.path.clone(), line: index + 1 };
            return damaged.map(error).map_or(Ok(()), Err);
        }
        self.require(self.stated.invalid, "violated runs", |run| run.status == Status::Invalid)
    }

    fn require(
        &self,
        stated: u64,
        noun: &'static str,
        counts: fn(&RunRecord) -> bool,
    ) -> Result<(), FolderError> {
        let (mut found, mut line) = (0, None);
        for (number, run) in (1..).zip(self.lines().map_err(refused(&self.path))?) {
            match run {
                Some(run) => found += u64::from(counts(&run)),
                None => line = line.or(Some(number)),
            }
        }
        match found < stated {
            true => {
                Err(FolderError::RunsLost { path: self.path.clone(), line, found, stated, noun })
            }
            false => Ok(()),
        }
    }

    /// The finished runs, each once, in the order in which they ended. Skips unreadable lines, such as one that a full disk
    /// left incomplete.
    pub fn runs(&self) -> io::Result<impl Iterator<Item = RunRecord> + use<>> {
        Ok(self.lines()?.flatten())
    }

    /// For each whole line its run, or none if it has no further run of this campaign.
    fn lines(&self) -> io::Result<impl Iterator<Item = Option<RunRecord>> + use<>> {
        let mut lines = BufReader::new(file::read_journal(&self.path)?);
        let (start, mut known) = (self.start.clone(), BTreeSet::new());
        Ok(iter::from_fn(move || {
            let mut line = Vec::new();
            // An error ends the file, so the runs behind it count as lost.
            (&mut lines).take(MOST_JSON).read_until(b'\n', &mut line).ok()?;
            let run = read_run(line.strip_suffix(b"\n")?);
            Some(run.filter(|run| {
                let workload = start.position(&run.workload);
                workload < start.workloads.len() && known.insert((workload, run.seed))
            }))
        }))
    }
}

/// None if the campaign was interrupted, or is still running.
pub fn ended(folder: &Path) -> Option<Ended> {
    let end = campaign(&folder.join("campaign.json")).ok()?.end?;
    (!end.interrupted).then_some(Ended {
        took: end.took,
        runs: end.tally.runs(),
        listings: end.listings,
    })
}

/// Whether a tester works on a campaign now.
pub fn is_running(folder: &Path) -> bool {
    let journal = file::open_journal(&folder.join(JOURNAL));
    journal.is_ok_and(|file| matches!(file.try_lock(), Err(TryLockError::WouldBlock)))
}

/// The beginning of a campaign that is running, for its shards.
///
/// # Errors
/// If the file is missing or malformed, or another version of chaos wrote it.
pub fn begun(folder: &Path) -> Result<CampaignStart, FolderError> {
    let path = folder.join("campaign.json");
    let CampaignFile { chaos, start, .. } = campaign(&path)?;
    match chaos == env!("CARGO_PKG_VERSION") {
        true => Ok(start),
        false => Err(FolderError::Elsewhere { path, chaos }),
    }
}

/// The same for reading only, so any version may have written it.
///
/// # Errors
/// If the file is missing or malformed.
pub fn start_of(folder: &Path) -> Result<CampaignStart, FolderError> {
    Ok(campaign(&folder.join("campaign.json"))?.start)
}

fn campaign(path: &Path) -> Result<CampaignFile, FolderError> {
    known_version(path, read_json::<file::Versioned>(path)?.version, CAMPAIGN_VERSION)?;
    read_json(path)
}

/// The children of a killed tester may hold its lock for some more milliseconds.
fn lock(try_lock: impl Fn() -> Result<(), TryLockError>, folder: &Path) -> Result<(), FolderError> {
    const TRIES: usize = 40;
    for _ in 0..TRIES {
        match try_lock() {
            Err(TryLockError::WouldBlock) => sleep(Duration::from_millis(50)),
            // Some file systems have no locks.
            Ok(()) | Err(TryLockError::Error(_)) => return Ok(()),
        }
    }
    Err(FolderError::Running { path: folder.to_owned() })
}

/// Cuts off an incomplete last line of a journal, and returns its length; 0 if there is none.
pub fn whole_lines(journal: &Path) -> io::Result<u64> {
    match file::open_journal(journal) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(0),
        file => {
            let mut file = file?;
            cut(&mut file)?;
            file.stream_position()
        }
    }
}

/// Cuts off an incomplete last line, and goes to the end.
fn cut(file: &mut File) -> io::Result<()> {
    let mut end = file.seek(SeekFrom::End(0))?;
    let mut piece = Vec::new();
    while end > 0 {
        let begin = end.saturating_sub(1 << 16);
        piece.clear();
        file.seek(SeekFrom::Start(begin))?;
        Read::take(&mut *file, end - begin).read_to_end(&mut piece)?;
        if let Some(newline) = piece.iter().rposition(|byte| *byte == b'\n') {
            end = begin + newline as u64 + 1;
            break;
        }
        end = begin;
    }
    file.set_len(end)?;
    file.seek(SeekFrom::End(0)).map(drop)
}

#[cfg(test)]
mod tests {
    use super::{FolderError, Journal, RunsFile};
    use crate::record::{CampaignEvent, RunRecord, Sink};
    use crate::report::sample;
    use std::fs;
    use std::io::Write;

    #[test]
    fn an_incomplete_last_line_is_cut_off() {
        let folder = tempfile::tempdir().unwrap();
        let mut end = sample::campaign();
        end.start.out = folder.path().to_owned();
        let mut sink = RunsFile::new();
        sink.event(&CampaignEvent::Started(Box::new(end.start.clone()))).unwrap();
        for run in &sample::runs(&end)[..3] {
            sink.event(&CampaignEvent::RunEnded(Box::new(run.clone()))).unwrap();
        }
        let running = Journal::open(folder.path());
        assert!(matches!(running, Err(FolderError::Running { .. })), "{running:?}");
        drop(sink);
        let path = folder.path().join("runs.jsonl");
        let text = fs::read_to_string(&path).unwrap();
        for cut in [1, 40, text.lines().last().unwrap().len()] {
            fs::write(&path, &text[..text.len() - cut]).unwrap();
            let (journal, mut file) = Journal::open(folder.path()).unwrap();
            let runs: Vec<RunRecord> = journal.runs().unwrap().collect();
            assert_eq!((&runs[..], journal.ended), (&sample::runs(&end)[..2], false));
            file.write_all(text.lines().last().unwrap().as_bytes()).unwrap();
            file.write_all(b"\n").unwrap();
            assert_eq!(fs::read_to_string(&path).unwrap(), text);
        }
    }

    #[test]
    fn a_lost_violation_is_repeated_only_in_an_interrupted_deterministic_campaign() {
        for (world, interrupted, is_resumed) in
            [("exact", true, true), ("exact", false, false), ("processes", true, false)]
        {
            let folder = tempfile::tempdir().unwrap();
            let mut end = sample::campaign();
            (end.start.out, end.start.world) = (folder.path().to_owned(), world.to_owned());
            end.interrupted = interrupted;
            let mut sink = RunsFile::new();
            sink.event(&CampaignEvent::Started(Box::new(end.start.clone()))).unwrap();
            for run in sample::runs(&end).into_iter().filter(|run| run.seed != 17) {
                sink.event(&CampaignEvent::RunEnded(Box::new(run))).unwrap();
            }
            sink.event(&CampaignEvent::Ended(Box::new(end))).unwrap();
            drop(sink);
            let (journal, _) = Journal::open(folder.path()).unwrap();
            assert_eq!(journal.require_violations().is_ok(), is_resumed, "{world}, {interrupted}");
        }
    }

    #[test]
    fn a_damaged_line_of_a_killed_campaign_is_repeated_only_if_it_is_deterministic() {
        for (world, is_resumed) in [("exact", true), ("processes", false)] {
            let folder = tempfile::tempdir().unwrap();
            let mut end = sample::campaign();
            (end.start.out, end.start.world) = (folder.path().to_owned(), world.to_owned());
            let mut sink = RunsFile::new();
            sink.event(&CampaignEvent::Started(Box::new(end.start.clone()))).unwrap();
            for run in sample::runs(&end) {
                sink.event(&CampaignEvent::RunEnded(Box::new(run))).unwrap();
            }
            drop(sink);
            let is_accepted =
                || Journal::open(folder.path()).unwrap().0.require_violations().is_ok();
            assert!(is_accepted());
            let path = folder.path().join("runs.jsonl");
            fs::write(&path, fs::read_to_string(&path).unwrap().replacen('{', "?", 1)).unwrap();
            assert_eq!(is_accepted(), is_resumed, "{world}");
        }
    }

    #[test]
    fn a_folder_without_a_campaign_is_an_error() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("campaign.json");
        assert!(matches!(Journal::open(folder.path()), Err(FolderError::Io { .. })));
        fs::write(&path, "{\"version\": 99}").unwrap();
        assert!(matches!(Journal::open(folder.path()), Err(FolderError::Version { .. })));
        fs::write(&path, "{\"version\": 1}").unwrap();
        assert!(matches!(Journal::open(folder.path()), Err(FolderError::Malformed { .. })));
    }

    #[test]
    fn each_run_is_written_as_soon_as_it_has_ended() {
        let folder = tempfile::tempdir().unwrap();
        let mut end = sample::campaign();
        end.start.out = folder.path().join("campaign");
        let mut file = RunsFile::new();
        file.event(&CampaignEvent::Started(Box::new(end.start.clone()))).unwrap();
        let campaign = end.start.out.join("campaign.json");
        assert!(fs::read_to_string(&campaign).unwrap().contains("\"end\": null"));
        for (number, run) in sample::runs(&end).into_iter().enumerate() {
            file.event(&CampaignEvent::RunEnded(Box::new(run.clone()))).unwrap();
            let text = fs::read_to_string(end.start.out.join("runs.jsonl")).unwrap();
            let runs: Vec<RunRecord> =
                text.lines().map(|line| super::read_run(line.as_bytes()).unwrap()).collect();
            assert_eq!(runs, sample::runs(&end)[..=number]);
        }
        file.event(&CampaignEvent::Ended(Box::new(end))).unwrap();
        assert!(fs::read_to_string(&campaign).unwrap().contains("\"invalid\": 2"));
    }

    #[test]
    fn an_unwritable_folder_is_reported_once() {
        let folder = tempfile::tempdir().unwrap();
        let mut end = sample::campaign();
        end.start.out = folder.path().join("file/campaign");
        fs::write(folder.path().join("file"), "in the way").unwrap();
        let mut file = RunsFile::new();
        assert!(file.event(&CampaignEvent::Started(Box::new(end.start.clone()))).is_err());
        let run = Box::new(sample::runs(&end).remove(0));
        assert!(
            file.event(&CampaignEvent::RunEnded(run)).is_ok(),
            "the error was reported already"
        );
    }
}
