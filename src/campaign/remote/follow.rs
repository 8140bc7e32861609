//! Reads the journals of a campaign's shards while their jobs run elsewhere.

use super::{Engine, pod};
use crate::campaign::config::options::{WorldOptions, quoted};
use crate::campaign::config::replay_command::ReplayCommand;
use crate::campaign::failure::{Blame, Failure};
use crate::campaign::store::folders::{inside, stored_plan};
use crate::campaign::store::results::Results;
use crate::output::print_error;
use crate::record::RunRecord;
use crate::report::{Took, ended};
use anyhow::anyhow;
use chaos::shrink::Interrupt;
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, BufRead, BufReader, IsTerminal, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::{Duration, Instant};

/// How often journals are read.
const READ: Duration = Duration::from_millis(500);
/// How often the cluster is asked for its jobs.
const ASK: Duration = Duration::from_secs(3);
/// How often a shard may end early without having finished a run.
const TRIES: u32 = 3;

/// How often a problem must be seen before it is printed: most pass quickly.
const PATIENCE: u32 = 5;

/// Follows the jobs of a campaign.
pub(in crate::campaign) struct Follower<'a> {
    pub(in crate::campaign) engine: &'a dyn Engine,
    /// The campaign's folder.
    pub(in crate::campaign) campaign: &'a Path,
    pub(in crate::campaign) world: &'a WorldOptions,
    pub(in crate::campaign) stops_at_violation: bool,
    pub(in crate::campaign) interrupt: &'a Interrupt,
    pub(in crate::campaign) problems: Problems,
}

/// Prints what keeps jobs from running, each problem once.
#[derive(Debug, Default)]
pub(in crate::campaign) struct Problems(RefCell<BTreeMap<String, u32>>);

impl Problems {
    fn print(&self, problem: &str) {
        let mut known = self.0.borrow_mut();
        let seen = known.entry(problem.to_owned()).or_default();
        *seen += 1;
        if *seen == PATIENCE {
            print_error(problem);
        }
    }
}

impl Follower<'_> {
    /// Starts the shards that have not ended, and adds their runs to the results until all have.
    pub(in crate::campaign) fn follow(
        &self,
        count: u64,
        results: &mut Results,
    ) -> Result<(), Failure> {
        let shards = (0..count).map(|shard| (shard, Shard::new(self.campaign, shard))).collect();
        let mut shards = Shards { campaign: self.campaign, world: self.world, shards };
        let mut asked: Option<Instant> = None;
        loop {
            shards.read(results);
            if self.interrupt.is_set() {
                return self.stop(&mut shards, results);
            }
            if self.stops_at_violation && results.so_far().is_decided() {
                return self.cancel(&mut shards, results);
            }
            if asked.is_none_or(|asked| asked.elapsed() > ASK) {
                self.look_after(&mut shards, results)?;
                asked = Some(Instant::now());
            }
            if shards.shards.is_empty() {
                return Ok(());
            }
            sleep(READ);
        }
    }

    /// Starts the jobs of shards that neither run nor have ended.
    fn look_after(&self, shards: &mut Shards<'_>, results: &mut Results) -> Result<(), Failure> {
        if let Err(error) = self.engine.fetch() {
            self.problems.print(&format!("some results could not be fetched: {error}"));
        }
        let alive = match self.engine.alive() {
            Ok(alive) => alive,
            // Its jobs go on all the same.
            Err(error) => {
                self.problems.print(&format!("the cluster does not answer: {error}"));
                return Ok(());
            }
        };
        // A job may have written its last lines before it ended.
        shards.read(results);
        if !shards.begun()
            && let Some(reason) = self.engine.waits()
        {
            self.problems.print(&format!("the jobs wait: {reason}"));
        }
        let gone = shards.gone(&alive, results);
        if gone.is_empty() {
            return Ok(());
        }
        shards.check(&gone, self.engine)?;
        self.engine.submit(&gone)
    }

    /// After Ctrl-C the user decides about the jobs. Without a terminal they end, as all work does.
    fn stop(&self, shards: &mut Shards<'_>, results: &mut Results) -> Result<(), Failure> {
        let mut answer = "y".to_owned();
        if io::stdin().is_terminal() && io::stderr().is_terminal() {
            print_error("\nEnd the jobs, too? Otherwise they go on. [y/N]");
            answer.clear();
            let _ = io::stdin().read_line(&mut answer);
        }
        if answer.trim().eq_ignore_ascii_case("y") {
            return self.cancel(shards, results);
        }
        results.left();
        let folder = quoted(&self.campaign.to_string_lossy());
        print_error(&format!("the jobs go on; to follow them again: chaos run --resume {folder}"));
        Ok(())
    }

    /// Ends the jobs, and waits a moment for the last lines of their journals.
    fn cancel(&self, shards: &mut Shards<'_>, results: &mut Results) -> Result<(), Failure> {
        let _ = self.engine.fetch();
        self.engine.cancel().unavailable()?;
        for _ in 0..20 {
            if self.engine.alive().is_ok_and(|alive| alive.is_empty()) {
                break;
            }
            sleep(READ);
        }
        shards.read(results);
        Ok(())
    }
}

/// The shards that have not ended.
struct Shards<'a> {
    campaign: &'a Path,
    world: &'a WorldOptions,
    shards: BTreeMap<u64, Shard>,
}

struct Shard {
    /// Relative to the campaign's folder.
    folder: PathBuf,
    /// How much of its journal was read.
    read: u64,
    /// How often it was started since it last finished a run.
    tries: u32,
    journal: PathBuf,
}

impl Shard {
    fn new(campaign: &Path, shard: u64) -> Shard {
        let folder = pod::folder(shard);
        let journal = campaign.join(&folder).join("runs.jsonl");
        Shard { folder, read: 0, tries: 0, journal }
    }

    /// The runs that it has finished since the last call. A line that is not whole yet stays.
    fn news(&mut self) -> io::Result<Vec<RunRecord>> {
        let mut file = File::open(&self.journal)?;
        if file.metadata()?.len() <= self.read {
            return Ok(Vec::new());
        }
        file.seek(SeekFrom::Start(self.read))?;
        let (mut lines, mut line, mut runs) = (BufReader::new(file), Vec::new(), Vec::new());
        while lines.read_until(b'\n', &mut line)? > 0 && line.ends_with(b"\n") {
            self.read += line.len() as u64;
            runs.extend(serde_json::from_slice::<RunRecord>(&line));
            line.clear();
        }
        if !runs.is_empty() {
            self.tries = 0;
        }
        Ok(runs)
    }
}

impl Shards<'_> {
    fn read(&mut self, results: &mut Results) {
        for shard in self.shards.values_mut() {
            let place = self.campaign.join(&shard.folder);
            // Its job may not have begun.
            for mut run in shard.news().unwrap_or_default() {
                if let Some(folder) = run.folder.take().filter(|folder| inside(folder)) {
                    let folder = shard.folder.join(folder);
                    let place = self.campaign.join(&folder);
                    run.replay = ReplayCommand::of_folder(&place, self.world).to_string();
                    run.folder = Some(folder);
                } else if let Some(file) = stored_plan(&run, &place) {
                    run.replay =
                        ReplayCommand::of_folder(&place.join(file), self.world).to_string();
                }
                results.ended(run, chaos_node::Nanos::ZERO, None);
            }
        }
    }

    /// Whether a shard has finished a run.
    fn begun(&self) -> bool {
        self.shards.values().any(|shard| shard.read > 0)
    }

    /// Forgets the shards that have ended, and returns those that neither run nor have ended.
    fn gone(&mut self, alive: &BTreeSet<u64>, results: &mut Results) -> BTreeSet<u64> {
        self.shards.retain(|number, shard| {
            let took: Option<Took> = match alive.contains(number) {
                true => None,
                false => ended(&self.campaign.join(&shard.folder)),
            };
            took.inspect(|took| results.elsewhere(*took)).is_none()
        });
        self.shards.keys().copied().filter(|shard| !alive.contains(shard)).collect()
    }

    /// Gives up if a shard ends again and again without finishing a run.
    fn check(&mut self, gone: &BTreeSet<u64>, engine: &dyn Engine) -> Result<(), Failure> {
        for number in gone {
            let Some(shard) = self.shards.get_mut(number) else { continue };
            shard.tries += 1;
            if shard.tries > TRIES {
                let words = engine.last_words(*number).unwrap_or_else(|| "no output".to_owned());
                let (folder, campaign) =
                    (shard.folder.display(), quoted(&self.campaign.to_string_lossy()));
                let failed = format!("{folder} failed {TRIES} times: {words}");
                let ended = "the other jobs were ended, too";
                return Err(anyhow!("{failed}\n{ended}; to go on: chaos run --resume {campaign}"))
                    .unavailable();
            }
        }
        Ok(())
    }
}
