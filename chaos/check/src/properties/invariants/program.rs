//! Runs the `check` program of an invariant on the host, after a run in any world.

use chaos_checker::Event;
use chaos_logs::crash_reports::Report;
use chaos_node::NodeId;
use chaos_property::Run;
use chaos_text::known_secrets::KnownSecrets;
use chaos_text::secrets::hidden;
use chaos_text::text::shortened;
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, BufWriter, Read, Seek, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus};
use std::thread::sleep;
use std::time::{Duration, Instant};

const TIMEOUT: Duration = Duration::from_secs(50);
const POLL: Duration = Duration::from_millis(2);
/// A shell's exit code if SIGTERM has killed its command.
const TERMINATED: i32 = 143;
/// Bytes of each output that are read.
const MOST_OUTPUT: u64 = 64 << 10;
const MOST_LINES: usize = 50;
const MOST_EVENTS: usize = 100;

/// Why a program rejects a history.
pub(super) struct Objection {
    /// At least one line.
    pub(super) message: Vec<String>,
    /// The indexes of the events that it names.
    pub(super) events: BTreeSet<u64>,
}

/// The error says what the program did instead of deciding.
pub(super) type Result = std::result::Result<Option<Objection>, String>;

pub(super) fn run(command: &str, history: &[Event], run: &Run<'_>) -> Result {
    let on = |history: &[Event]| {
        let executed =
            execute(command, history, run).map_err(|error| format!("could not run: {error}"))?;
        executed.ok_or_else(|| "did not finish in time".to_owned())
    };
    let (status, [out, errors]) = match on(history)? {
        // A cluster that ends a job signals all its processes, and chaos may be the last.
        (status, _) if status.code().is_none_or(|code| code == TERMINATED) => on(history)?,
        first => first,
    };
    if status.success() {
        return Ok(None);
    }
    // Python, Node.js and Java exit with 1 after an uncaught exception.
    let exception = Report::all(&errors).next();
    let is_frame =
        |line: &str| ["at ", "File \"", "from "].iter().any(|it| line.trim_start().starts_with(it));
    let has_stack = errors.lines().any(|line| line.starts_with([' ', '\t']) && is_frame(line));
    let has_crashed = has_stack || exception.as_ref().is_some_and(|report| report.form.is_crash);
    // So does an interpreter that cannot load the program, whatever the history is.
    let is_unstarted = || {
        out.is_empty() && !errors.is_empty() && on(&[]).is_ok_and(|(_, [_, again])| again == errors)
    };
    if status.code() != Some(1) || has_crashed || is_unstarted() {
        let exception = exception.map(|report| report.headline());
        let last = errors.lines().rfind(|line| line.contains("Error")).or(errors.lines().last());
        let why = exception.as_deref().or(last).unwrap_or("it printed no error");
        return Err(format!("failed ({status}): {}", shortened(why, 300)));
    }
    let (mut message, mut events) = (Vec::new(), BTreeSet::new());
    for line in out.lines().chain(errors.lines()).filter(|line| !line.trim().is_empty()) {
        match line.strip_prefix("operations:") {
            Some(list) => {
                events
                    .extend(list.split(|c: char| !c.is_ascii_digit()).flat_map(str::parse::<u64>));
            }
            None => message.push(line.to_owned()),
        }
    }
    message.truncate(MOST_LINES);
    match message.is_empty() {
        true => Err("exited with 1 without a message: print what is wrong".to_owned()),
        false => {
            Ok(Some(Objection { message, events: events.into_iter().take(MOST_EVENTS).collect() }))
        }
    }
}

/// None if it ran out of time. With files instead of pipes, the program need not read, and cannot block.
fn execute(
    command: &str,
    history: &[Event],
    run: &Run<'_>,
) -> io::Result<Option<(ExitStatus, [String; 2])>> {
    let mut input = BufWriter::new(tempfile::tempfile()?);
    for event in history {
        serde_json::to_writer(&mut input, event)?;
        writeln!(input)?;
    }
    let mut input = input.into_inner()?;
    input.rewind()?;
    let (mut out, mut errors) = (tempfile::tempfile()?, tempfile::tempfile()?);
    let mut shell = Command::new("sh");
    shell.args(["-c", command]).stdin(input).stdout(out.try_clone()?).stderr(errors.try_clone()?);
    shell.env("CHAOS_HEALED", run.execution.phases.healed.unwrap_or_default().0.to_string());
    let folder = tempfile::tempdir()?;
    let (faults, logs) = write_faults_and_logs(folder.path(), run)?;
    shell.env("CHAOS_FAULTS", faults).env("CHAOS_LOGS", logs);
    #[cfg(unix)]
    std::os::unix::process::CommandExt::process_group(&mut shell, 0);
    let (mut child, began) = (shell.spawn()?, Instant::now());
    loop {
        if let Some(status) = child.try_wait()? {
            return Ok(Some((status, [text(&mut out)?, text(&mut errors)?])));
        } else if began.elapsed() > TIMEOUT || (run.budget.expired)() {
            return kill(&mut child).map(|()| None);
        }
        sleep(POLL);
    }
}

/// Writes `faults.jsonl` and `nodes/n1/stderr.log` as a saved run has them. Returns the paths of the former and of `nodes`.
fn write_faults_and_logs(folder: &Path, run: &Run<'_>) -> io::Result<(PathBuf, PathBuf)> {
    let (faults, logs, mut lines) = (folder.join("faults.jsonl"), folder.join("nodes"), Vec::new());
    for fault in &run.execution.faults {
        serde_json::to_writer(&mut lines, fault)?;
        lines.push(b'\n');
    }
    fs::write(&faults, lines)?;
    for (number, node) in (1..).zip(&run.execution.nodes) {
        let own = logs.join(NodeId(number).to_string());
        fs::create_dir_all(&own)?;
        fs::write(own.join("stderr.log"), &node.stderr)?;
    }
    Ok((faults, logs))
}

/// Kills the shell and what it started. `std` cannot signal a process group.
pub(crate) fn kill(child: &mut Child) -> io::Result<()> {
    let _ = Command::new("sh").args(["-c", &format!("kill -s KILL -- -{}", child.id())]).output();
    child.kill()?;
    child.wait().map(drop)
}

/// What a program has printed, without the secrets in the environment that it has inherited.
pub(crate) fn text(file: &mut File) -> io::Result<String> {
    let mut bytes = Vec::new();
    file.rewind()?;
    file.take(MOST_OUTPUT).read_to_end(&mut bytes)?;
    Ok(without_secrets(&String::from_utf8_lossy(&bytes)))
}

pub(crate) fn without_secrets(text: &str) -> String {
    let mut known = KnownSecrets::default();
    for (name, value) in std::env::vars_os().filter(|_| !text.is_empty()) {
        known.add_named(&name.to_string_lossy(), &value.to_string_lossy());
    }
    hidden(text, &known.into_texts())
}
