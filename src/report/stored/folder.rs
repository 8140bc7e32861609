//! The folder of a run: everything that is known of it, in files that other programs can read.
//!
//! ```text
//! plan.json      the plan, for `chaos replay`
//! verdict.json   the result, and the version of the other files
//! history.jsonl  the events of clients
//! trace.jsonl    the observations of nodes
//! faults.jsonl   what became of each fault
//! messages.jsonl a header, then the messages between nodes, if they were recorded
//! steps.jsonl    for a failure in the simulator, the steps of nodes
//! files.jsonl    for a failure of real nodes, their files at each restart
//! traffic.pcapng the packets between real nodes, if they were captured
//! nodes/n1/      stderr.log, and notes.log with the node's notes and roles
//! written/       in real time, the files that it wrote to the working directory; written.txt lists them
//! report.html    the page
//! finding.json   for a counterexample, how often it fails under other schedules
//! sources.json   for a counterexample, the hashes of the project's files
//! why.json       what `chaos why` found, if it ran
//! shrunk/        the same for the smallest case that was found, if the run was shrunk
//! ```

#[cfg(backend)]
use crate::platform::exact::Environment;
use crate::record::{SavedFailure, ShrunkRun, Status};
use crate::report::file::Versioned;
use crate::report::file::{
    self, FolderError, MOST_JSON, MOST_LINES, json, json_lines, known_version, read_json, refused,
};
use crate::report::{html, pcapng, words};
#[cfg(backend)]
use crate::why::Finding;
use chaos::check::{Outcome, foremost};
use chaos::explanation::Run;
use chaos::facts::capture::Capture;
use chaos::facts::written::{self, Change, Content, Written};
use chaos::facts::{Recorded, stored};
use chaos::plan::Plan;
use chaos::plan::by_session;
use chaos::plan::stored::{PLAN_VERSION, with_detail};
use chaos::text::one_line;
use chaos::world::WorldKind;
use chaos_checker::Event;
use chaos_node::{Nanos, NodeId};
use chaos_property::{
    Crash, Exactness, Execution, MessageRecord, Messages, NodeRecord, Phases, ScriptEnd, TraceHash,
    Traffic,
};
use chaos_property::{ProgramFile, Repeat};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fs;
use std::io::{self, BufRead, BufReader, Take, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

/// The version of all files but the plan, which has its own.
pub const FOLDER_VERSION: u32 = 1;

/// The page of a run, in its folder.
pub const PAGE: &str = "report.html";

/// The packets of a run, in its folder.
pub(crate) const PACKETS: &str = "traffic.pcapng";

const STEPS: &str = "steps.jsonl";
const LISTINGS: &str = "files.jsonl";

/// The smallest case of a run, in its folder.
pub const SHRUNK: &str = "shrunk";

/// A run that was read back from its folder.
#[derive(Clone, Debug)]
pub struct SavedRun {
    pub plan: Plan,
    pub execution: Recorded,
    pub outcomes: Vec<Outcome>,
    /// The command that reproduces it.
    pub replay: String,
    pub world: String,
    pub chaos: String,
}

impl SavedRun {
    pub fn run(&self) -> Run<'_> {
        let SavedRun { plan, execution, outcomes, replay, world, .. } = self;
        Run { plan, execution, outcomes, replay, world }
    }
}

/// [`Exactness`], with null for the `repeat` of a run that was executed only once.
#[derive(Serialize, Deserialize)]
struct ExactFile {
    repeat: Option<Repeat>,
    kernel: String,
    programs: Vec<ProgramFile>,
}

/// `verdict.json`
#[derive(Serialize, Deserialize)]
struct VerdictFile {
    version: u32,
    chaos: String,
    world: String,
    replay: String,
    /// The folder in which the user's commands ran.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    origin: Option<String>,
    /// That of an exact run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg(backend)]
    environment: Option<Environment>,
    status: Status,
    outcomes: Vec<Outcome>,
    trouble: Option<String>,
    phases: Phases,
    traffic: Traffic,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    script: Option<ScriptEnd>,
    lag: Nanos,
    #[serde(default)]
    lost: u64,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    reached: BTreeSet<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    trace_hash: Option<TraceHash>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    exact: Option<ExactFile>,
    node_cpu: Nanos,
    /// In `history.jsonl` the numbers of a client's sessions are that far apart.
    #[serde(default)]
    clients: Option<u64>,
    nodes: Vec<NodeLine>,
}

/// A line of `history.jsonl`.
#[derive(Serialize)]
struct HistoryLine<'a> {
    #[serde(flatten)]
    event: &'a Event,
    /// The number in messages and reports. After an unknown outcome a client continues as a new `process`.
    #[serde(skip_serializing_if = "Option::is_none")]
    client: Option<u64>,
}

/// The first line of `messages.jsonl`.
#[derive(Serialize, Deserialize)]
struct MessagesLine {
    version: u32,
    left_out: u64,
}

/// A node's record without its standard error, which has its own file.
#[derive(Serialize, Deserialize)]
struct NodeLine {
    starts: u32,
    crashed: Option<Crash>,
}

/// Writes a run's folder, the plan first and the page last. If one file fails the others are still
/// written, so that a nearly full disk keeps what fits.
///
/// # Errors
/// The first file that could not be written.
pub fn write(folder: &Path, run: &Run<'_>) -> Result<(), FolderError> {
    if !Capture::is_in(run.execution) {
        return write_files(folder, run);
    }
    let mut execution = run.execution.clone();
    let capture = Capture::take(&mut execution).unwrap_or_default();
    // Messages that the nodes report say more than their packets.
    let target = chaos::vocabulary::target(&run.plan.target.name);
    execution.messages.get_or_insert_with(|| capture.messages(run.execution, target));
    let written = write_files(folder, &Run { execution: &execution, ..*run });
    written.and(put(folder, PACKETS, |out| {
        pcapng::write(out, &capture, run).map_err(io::Error::other)
    }))
}

fn write_files(folder: &Path, run: &Run<'_>) -> Result<(), FolderError> {
    create(folder)?;
    let execution = run.execution;
    let mut written = vec![
        put(folder, "plan.json", |out| json(out, run.plan)),
        put(folder, "verdict.json", |out| json(out, &verdict(run))),
        put(folder, "history.jsonl", |out| {
            let sessions = by_session(run.plan, &execution.history);
            let lines = sessions.iter().zip(&execution.history).map(|(event, own)| HistoryLine {
                event,
                client: (own.process != event.process).then_some(own.process),
            });
            json_lines(out, &lines.collect::<Vec<_>>())
        }),
        put(folder, "faults.jsonl", |out| json_lines(out, &execution.faults)),
        put(folder, "trace.jsonl", |out| {
            json_lines(out, &Vec::from_iter(stored::trace(execution)))
        }),
    ];
    written.extend(execution.messages.iter().map(|messages| {
        put(folder, "messages.jsonl", |out| {
            let first = MessagesLine { version: FOLDER_VERSION, left_out: messages.left_out };
            json_lines(out, &[first])?;
            json_lines(out, &messages.sent)
        })
    }));
    if run.violation().is_some() && !execution.facts.steps.is_empty() {
        written.push(put(folder, STEPS, |out| json_lines(out, &execution.facts.steps)));
    }
    if run.violation().is_some() && !execution.facts.listings.is_empty() {
        written.push(put(folder, LISTINGS, |out| json_lines(out, &execution.facts.listings)));
    }
    written.extend((1..).map(NodeId).zip(&execution.nodes).map(|(id, node)| {
        let own = folder.join("nodes").join(id.to_string());
        create(&own)?;
        put(&own, "stderr.log", |out| out.write_all(node.stderr.as_bytes()))?;
        put(&own, "notes.log", |out| notes(out, id, run))
    }));
    written.push(working_directory(folder, &execution.facts.written));
    written.push(put(folder, PAGE, |out| out.write_all(page(folder, run).as_bytes())));
    written.into_iter().collect()
}

/// With a link to the campaign around the folder, if there is one.
fn page(folder: &Path, run: &Run<'_>) -> String {
    let campaign = folder.ancestors().skip(1).find(|above| above.join("campaign.json").is_file());
    let home = campaign.or(folder.parent()).and_then(|above| folder.strip_prefix(above).ok());
    let home = home.unwrap_or(folder);
    let page = html::with_place(&html::run_page(run), folder, home);
    match campaign {
        Some(_) => {
            let up = "../".repeat(home.components().count());
            html::with_link(&page, &format!("{up}index.html"), "the campaign")
        }
        None => page,
    }
}

fn working_directory(folder: &Path, written: &Written) -> Result<(), FolderError> {
    if written.0.is_empty() {
        return Ok(());
    }
    let mut list = String::new();
    for (path, change) in &written.0 {
        let remark = match change {
            Change::Content(Content { bytes, is_private, .. }) => {
                let file = folder.join(written::FOLDER).join(path);
                file.parent().map_or(Ok(()), create)?;
                let mut options = fs::File::options();
                options.write(true).create(true).truncate(true);
                options.mode(if *is_private { 0o600 } else { 0o666 });
                let saved = options.open(&file).and_then(|mut out| out.write_all(bytes));
                saved.map_err(refused(&file))?;
                format!("{} bytes", bytes.len())
            }
            Change::TooLarge(size) => format!("{size} bytes, too large to keep"),
            Change::Withheld(size) => {
                format!("{size} bytes, not kept because it has your own data")
            }
            Change::Removed => "removed".to_owned(),
            Change::Directory => "a new or renamed directory".to_owned(),
            Change::Special => "a symbolic link, socket or FIFO, which is not kept".to_owned(),
        };
        list += &format!("{}: {remark}\n", one_line(path));
    }
    put(folder, "written.txt", |out| out.write_all(list.as_bytes()))
}

/// Links the page of a run and that of its counterexample in the folder `case` to each other, unless shrinking removed nothing.
/// The counterexample gets `title`, that of its finding, because the whole run may prove more about the same failure.
///
/// # Errors
/// If a page cannot be read or written.
pub fn link_shrunk(
    folder: &Path,
    case: &str,
    shrunk: &ShrunkRun,
    title: Option<&str>,
) -> Result<(), FolderError> {
    let edit = |page: PathBuf, change: &dyn Fn(&str) -> String| {
        let known = file::read(&page, MOST_JSON).map_err(refused(&page))?;
        let changed = change(&String::from_utf8_lossy(&known));
        file::write(&page, |out| out.write_all(changed.as_bytes())).map_err(refused(&page))
    };
    if shrunk.unshrunk {
        return Ok(());
    }
    let mut about = words::shrunk(shrunk);
    if case != SHRUNK
        && let Some(property) = shrunk.kind.property()
    {
        about = format!("{property}: {about}");
    }
    edit(folder.join(PAGE), &|page| html::with_link(page, &format!("{case}/{PAGE}"), &about))?;
    edit(folder.join(case).join(PAGE), &|page| {
        // Shrinking may have changed the seed.
        let page = html::with_name(page, &format!("run {}, shrunk", shrunk.seed));
        let page = title.map(|title| html::with_title(&page, title)).unwrap_or(page);
        html::with_link(&page, &format!("../{PAGE}"), "the run before it was shrunk")
    })
}

/// Saves a plan alone. It creates its directory, but not that of a campaign that was deleted.
pub(crate) fn write_plan(path: &Path, plan: &Plan) -> io::Result<()> {
    let _ = path.parent().map(fs::create_dir);
    file::write(path, |out| Ok(serde_json::to_writer(out, plan)?))
}

/// Saves what `chaos why` found, and adds it to the report.
#[cfg(backend)]
pub(crate) fn write_why(
    folder: &Path,
    run: &Run<'_>,
    finding: &Finding,
) -> Result<(), FolderError> {
    put(folder, "why.json", |out| json(out, finding))?;
    let known = file::read(&folder.join(PAGE), MOST_JSON).unwrap_or_default();
    let page = html::with_why(&String::from_utf8_lossy(&known), run, finding)
        .or_else(|| html::with_why(&self::page(folder, run), run, finding))
        .expect("a new report has a header");
    put(folder, PAGE, |out| out.write_all(page.as_bytes()))
}

fn create(folder: &Path) -> Result<(), FolderError> {
    fs::create_dir_all(folder).map_err(refused(folder))
}

fn put(
    folder: &Path,
    name: &str,
    content: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) -> Result<(), FolderError> {
    let path = folder.join(name);
    file::write(&path, content).map_err(refused(&path))
}

fn verdict(run: &Run<'_>) -> VerdictFile {
    let line = |node: &NodeRecord| NodeLine { starts: node.starts, crashed: node.crashed.clone() };
    let is_own = run.plan.target.has_user_files();
    // A guest mounts its working directory if that is in `/tmp`, which changes the run.
    let is_exact = WorldKind::named(run.world) == WorldKind::Exact;
    let origin = std::env::current_dir().ok().filter(|_| is_own || is_exact);
    VerdictFile {
        origin: origin.map(|it| it.display().to_string()),
        #[cfg(backend)]
        environment: is_exact.then(|| Environment::of(&run.plan.target)),
        version: FOLDER_VERSION,
        chaos: env!("CARGO_PKG_VERSION").to_owned(),
        world: run.world.to_owned(),
        replay: run.replay.to_owned(),
        status: run.status(),
        outcomes: run.outcomes.to_vec(),
        trouble: run.execution.trouble.clone(),
        phases: run.execution.phases,
        traffic: run.execution.traffic,
        script: run.execution.script.clone(),
        lag: run.execution.lag,
        lost: run.execution.lost,
        reached: stored::reached(run.execution),
        trace_hash: run.execution.trace_hash,
        exact: run.execution.exact.clone().map(|Exactness { repeat, kernel, programs }| {
            let repeat = (!run.execution.facts.is_unrepeated).then_some(repeat);
            ExactFile { repeat, kernel, programs }
        }),
        node_cpu: run.execution.node_cpu,
        clients: Some(run.plan.client_numbers().count()),
        nodes: run.execution.nodes.iter().map(line).collect(),
    }
}

/// How far the sessions of a client are apart in a saved history. Folders from before that was saved have the numbers
/// of their world.
fn clients(plan: &Plan, verdict: &VerdictFile) -> u64 {
    let all = plan.client_numbers().count();
    verdict.clients.unwrap_or(if WorldKind::named(&verdict.world) == WorldKind::Sim {
        all
    } else {
        all - 1
    })
}

fn notes(out: &mut dyn Write, node: NodeId, run: &Run<'_>) -> io::Result<()> {
    let mut own = run
        .execution
        .log()
        .filter(|line| line.traced.node == node)
        .filter_map(|line| words::note(&line, run.vocabulary()));
    own.try_for_each(|line| writeln!(out, "{line}"))
}

/// Reads a run's folder.
///
/// # Errors
/// If a file is missing, malformed, or of another version.
pub fn read(folder: &Path) -> Result<SavedRun, FolderError> {
    let mut saved = read_without_messages(folder)?;
    if folder.join(LISTINGS).exists() {
        saved.execution.facts.listings =
            lines(&folder.join(LISTINGS))?.collect::<Result<_, _>>()?;
    }
    if let Some(messages) = messages(folder)? {
        let left_out = messages.left_out;
        let sent = messages.collect::<Result<_, _>>()?;
        saved.execution.messages = Some(Messages { sent, left_out });
        if folder.join(STEPS).exists() {
            let steps = lines(&folder.join(STEPS))?.collect::<Result<_, _>>();
            saved.execution.facts.steps =
                steps.map_err(|error| FolderError::Steps(error.into()))?;
        }
    }
    Ok(saved)
}

/// Reads a run's folder except for its messages, which are most of it. [`messages`] reads them one by one.
///
/// # Errors
/// If a file is missing, malformed, or of another version.
pub fn read_without_messages(folder: &Path) -> Result<SavedRun, FolderError> {
    let plan: Plan = read_plan(&folder.join("plan.json"))?;
    let path = folder.join("verdict.json");
    let verdict: VerdictFile = read_json(&path)?;
    known_version(&path, verdict.version, FOLDER_VERSION)?;
    let clients = clients(&plan, &verdict);
    let client = |event: Event| Event { process: event.process % clients, ..event };
    let nodes = (1..).map(NodeId).zip(verdict.nodes);
    let nodes = nodes.map(|(id, line)| read_node(folder, id, line)).collect::<Result<_, _>>()?;
    let execution = Execution {
        history: lines(&folder.join("history.jsonl"))?
            .map(|event| event.map(client))
            .collect::<Result<_, _>>()?,
        trace: lines(&folder.join("trace.jsonl"))?.collect::<Result<_, _>>()?,
        messages: None,
        faults: lines(&folder.join("faults.jsonl"))?
            .map(|fault| Ok(with_detail(fault?, &plan)))
            .collect::<Result<_, FolderError>>()?,
        traffic: verdict.traffic,
        script: verdict.script,
        nodes,
        phases: verdict.phases,
        trouble: verdict.trouble,
        lag: verdict.lag,
        lost: verdict.lost,
        reached: verdict.reached,
        trace_hash: verdict.trace_hash,
        exact: verdict.exact.map(|ExactFile { repeat, kernel, programs }| Exactness {
            repeat: repeat.unwrap_or(Repeat::Alike),
            kernel,
            programs,
        }),
        node_cpu: verdict.node_cpu,
    };
    let VerdictFile { outcomes, replay, world, chaos, .. } = verdict;
    Ok(SavedRun { plan, execution: stored::from_public(execution), outcomes, replay, world, chaos })
}

/// Reads the world of a run, or nothing if the folder is not that of a run.
pub fn read_world(folder: &Path) -> Option<WorldKind> {
    #[derive(Deserialize)]
    struct OfWorld {
        world: String,
    }
    let verdict: OfWorld = read_json(&folder.join("verdict.json")).ok()?;
    Some(WorldKind::named(&verdict.world))
}

/// Reads the folder in which the commands of a run ran, if it has any.
pub fn read_origin(folder: &Path) -> Option<PathBuf> {
    read_json::<VerdictFile>(&folder.join("verdict.json")).ok()?.origin.map(PathBuf::from)
}

/// Reads the environment of an exact run, if it was saved.
#[cfg(backend)]
pub fn read_environment(folder: &Path) -> Option<Environment> {
    let verdict = read_json::<VerdictFile>(&folder.join("verdict.json")).ok()?;
    verdict.environment.filter(Environment::is_valid)
}

/// Reads how a run failed. None if it was valid, or if this is not the folder of a run.
pub fn read_failure(folder: &Path, plan: &Plan) -> Option<SavedFailure> {
    #[derive(Deserialize)]
    struct OfFailure {
        world: String,
        outcomes: Vec<Outcome>,
        trace_hash: Option<TraceHash>,
    }
    let verdict: OfFailure = read_json(&folder.join("verdict.json")).ok()?;
    Some(SavedFailure {
        folder: folder.to_owned(),
        kind: foremost(&verdict.outcomes)?.kind(),
        world: verdict.world,
        rules: plan.id.rules.0,
        trace_hash: verdict.trace_hash,
        changes: None,
    })
}

/// Reads a plan.
///
/// # Errors
/// If it is missing, malformed, or of another version.
pub fn read_plan(path: &Path) -> Result<Plan, FolderError> {
    read_json(path).or_else(|error| {
        known_version(path, read_json::<Versioned>(path)?.version, PLAN_VERSION)?;
        Err(error)
    })
}

fn read_node(folder: &Path, id: NodeId, line: NodeLine) -> Result<NodeRecord, FolderError> {
    let path = folder.join("nodes").join(id.to_string()).join("stderr.log");
    let stderr = file::read(&path, MOST_JSON).map_err(refused(&path))?;
    let stderr = String::from_utf8_lossy_owned(stderr);
    Ok(NodeRecord { starts: line.starts, crashed: line.crashed, stderr })
}

/// The values of a file of JSON lines, read one at a time.
///
/// # Errors
/// If the file cannot be opened. A malformed line is an error of the iterator.
pub fn lines<T: DeserializeOwned>(
    path: &Path,
) -> Result<impl Iterator<Item = Result<T, FolderError>> + use<T>, FolderError> {
    let mut lines = Lines::open(path)?;
    Ok(std::iter::from_fn(move || lines.next()))
}

/// The messages of a run, in the order in which they were sent.
pub struct SavedMessages {
    /// How many were sent after the recorder was full.
    pub left_out: u64,
    lines: Lines,
}

impl Iterator for SavedMessages {
    type Item = Result<MessageRecord, FolderError>;

    fn next(&mut self) -> Option<Result<MessageRecord, FolderError>> {
        self.lines.next()
    }
}

/// Opens the messages of a run, if they were recorded.
///
/// # Errors
/// If the file is malformed or of another version.
pub fn messages(folder: &Path) -> Result<Option<SavedMessages>, FolderError> {
    let path = folder.join("messages.jsonl");
    let mut lines = match Lines::open(&path) {
        Err(FolderError::Io { reason, .. }) if reason.kind() == io::ErrorKind::NotFound => {
            return Ok(None);
        }
        lines => lines?,
    };
    let first = lines.next().unwrap_or_else(|| read_line(&path, 1, b""));
    let MessagesLine { version, left_out } = first?;
    known_version(&path, version, FOLDER_VERSION)?;
    Ok(Some(SavedMessages { left_out, lines }))
}

/// A file of JSON lines that is being read.
struct Lines {
    path: PathBuf,
    file: BufReader<Take<fs::File>>,
    buffer: Vec<u8>,
    line: usize,
}

impl Lines {
    fn open(path: &Path) -> Result<Lines, FolderError> {
        let file = file::open(path, MOST_LINES).map_err(refused(path))?;
        Ok(Lines { path: path.into(), file: BufReader::new(file), buffer: Vec::new(), line: 0 })
    }

    fn next<T: DeserializeOwned>(&mut self) -> Option<Result<T, FolderError>> {
        self.buffer.clear();
        match self.file.read_until(b'\n', &mut self.buffer) {
            Ok(0) => return None,
            Ok(_) => self.line += 1,
            Err(reason) => return Some(Err(refused(&self.path)(reason))),
        }
        Some(read_line(&self.path, self.line, &self.buffer))
    }
}

fn read_line<T: DeserializeOwned>(path: &Path, line: usize, text: &[u8]) -> Result<T, FolderError> {
    let malformed = |reason| FolderError::Malformed { path: path.into(), line, reason };
    serde_json::from_slice(text).map_err(malformed)
}

#[cfg(test)]
mod tests {
    use super::{FolderError, PAGE, SHRUNK, link_shrunk, read, write};
    use crate::report::sample;
    use chaos::testing;
    use chaos_node::Nanos;
    use chaos_property::Crash;
    use std::fs;
    use std::path::Path;

    #[test]
    fn a_run_is_read_back_unchanged() {
        let folder = tempfile::tempdir().unwrap();
        let mut sample = testing::stale_read();
        let status = "exit status 101".to_owned();
        let last_words = "a hole\nin the log".to_owned();
        let crash = Crash { time: Nanos(7), status, last_words };
        sample.execution.nodes[2].crashed = Some(crash);
        sample.execution.trouble = Some("the machine stood still".to_owned());
        write(folder.path(), &sample.run()).unwrap();
        let saved = read(folder.path()).unwrap();
        assert_eq!(saved.plan, sample.plan);
        assert_eq!(saved.outcomes, sample.outcomes);
        assert_eq!(saved.replay, sample.run().replay);
        // Executions are data without an equality of their own.
        assert_eq!(format!("{:?}", saved.execution), format!("{:?}", sample.execution));
        assert!(folder.path().join(PAGE).exists());
        let notes = fs::read_to_string(folder.path().join("nodes/n3/notes.log")).unwrap();
        assert!(notes.contains("vote       n2, n4 and n5 vote for me"), "{notes}");
    }

    #[test]
    fn a_run_and_its_smallest_case_link_to_each_other() {
        let folder = tempfile::tempdir().unwrap();
        let small = folder.path().join(SHRUNK);
        let shrunk = &sample::campaign().shrunk[0];
        write(folder.path(), &testing::stale_read().run()).unwrap();
        assert!(link_shrunk(folder.path(), SHRUNK, shrunk, None).is_err(), "there is none");
        write(&small, &testing::stale_read().run()).unwrap();
        link_shrunk(folder.path(), SHRUNK, shrunk, Some("Lost `<b>`")).unwrap();
        let page = fs::read_to_string(small.join(PAGE)).unwrap();
        assert!(
            page.contains("-->Lost <code>&lt;b&gt;</code><!--") && !page.contains("-->Stale read")
        );
        assert_eq!(
            page.matches(&format!("run {}, shrunk", shrunk.seed)).count(),
            2,
            "in the title and the header"
        );
        let links = |folder: &Path, href: &str| {
            let page = fs::read_to_string(folder.join(PAGE)).unwrap();
            page.matches(&format!("<a href=\"{href}\">")).count()
        };
        assert_eq!(links(folder.path(), "shrunk/report.html"), 1);
        assert_eq!(links(&small, "../report.html"), 1);
    }

    #[test]
    fn errors_name_the_file_and_the_line() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name);
        assert!(matches!(read(folder.path()), Err(FolderError::Io { .. })));
        write(folder.path(), &testing::stale_read().run()).unwrap();
        let history = fs::read_to_string(path("history.jsonl")).unwrap();
        let second = history.lines().nth(1).unwrap();
        fs::write(path("history.jsonl"), history.replacen(second, "{\"index\":", 1)).unwrap();
        let error = read(folder.path()).unwrap_err().to_string();
        assert!(error.contains("history.jsonl, line 2: "), "{error}");
        let verdict = fs::read_to_string(path("verdict.json")).unwrap();
        let newer = verdict.replacen("\"version\": 1", "\"version\": 9", 1);
        fs::write(path("verdict.json"), newer).unwrap();
        let error = read(folder.path()).unwrap_err().to_string();
        assert!(error.ends_with("has version 9, but this chaos reads version 1"), "{error}");
    }

    #[test]
    fn if_one_file_fails_the_others_are_written() {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("nodes"), "in the way").unwrap();
        let error = write(folder.path(), &testing::stale_read().run()).unwrap_err().to_string();
        assert!(error.contains("nodes/n1: "), "{error}");
        for name in ["plan.json", "verdict.json", "history.jsonl", "trace.jsonl", PAGE] {
            assert!(folder.path().join(name).exists(), "{name}");
        }
    }
}
