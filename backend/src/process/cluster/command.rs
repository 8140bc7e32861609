//! A test command that runs: its output, its time limit, and what its exit means.

use crate::container::runtime::NOT_STARTED;
use crate::process::NodeProcess;
use chaos::crash_reports::Report;
use chaos::notes::{CommandEnd, CommandFailure, CommandResult, Note, TestOutcome, TestResult};
use chaos::plan::template::{CommandKind, TestCommand};
use chaos::story::text::shortened;
use chaos::test_output::{Diagnosis, TestScanner};
use chaos_node::Nanos;
use std::collections::{BTreeMap, VecDeque};
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::rc::Rc;

/// The end of the output that a failure shows.
const LAST_LINES: usize = 40;
const LONGEST_LINE: usize = 300;
/// How long a daemon that it started may keep its output open.
const LINGER: Nanos = Nanos::from_secs(1);
/// The exit codes of a shell that cannot start a program.
const UNSTARTED: [i32; 3] = [NOT_STARTED as i32, 126, 127];
/// The exit code of pytest and unittest if they found no test.
const NO_TESTS: i32 = 5;

/// The test commands of a cluster.
#[derive(Default)]
pub(super) struct Commands {
    pub(super) running: BTreeMap<u64, Running>,
    /// Whether any was killed.
    pub(super) has_unfinished: bool,
    /// The result of the one that ended last.
    pub(super) last: Option<CommandResult>,
    count: u64,
}

impl Commands {
    /// The number of a new one.
    pub(super) fn count(&mut self) -> u64 {
        self.count += 1;
        self.count
    }
}

pub(super) struct Running {
    pub(super) command: TestCommand,
    pub(super) client: Option<usize>,
    /// The start of its container, if it is in one.
    pub(super) start: Option<u32>,
    /// Whether its output has ended.
    pub(super) is_closed: bool,
    process: Rc<NodeProcess>,
    began: Nanos,
    timeout: Nanos,
    exited: Option<Nanos>,
    stop: Option<Stop>,
    tail: VecDeque<String>,
    /// For `chaos test`.
    scanner: Option<TestScanner>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stop {
    Timeout,
    Interrupt,
}

impl Running {
    pub(super) fn new(
        command: TestCommand,
        process: Rc<NodeProcess>,
        (began, timeout): (Nanos, Nanos),
        is_test: bool,
    ) -> Running {
        Running {
            command,
            client: None,
            start: None,
            is_closed: false,
            process,
            began,
            timeout,
            exited: None,
            stop: None,
            tail: VecDeque::new(),
            scanner: is_test.then(TestScanner::default),
        }
    }

    /// What its lines begin with in the log of its node.
    pub(super) fn prefix(&self) -> String {
        if self.scanner.is_some() { String::new() } else { format!("[{}] ", self.command.name) }
    }

    pub(super) fn printed(&mut self, line: &[u8]) -> Option<TestResult> {
        let line = String::from_utf8_lossy(line);
        let line = line.trim_end();
        if self.tail.len() == LAST_LINES {
            self.tail.pop_front();
        }
        self.tail.push_back(shortened(line, LONGEST_LINE).into_owned());
        self.scanner.as_mut()?.line(line)
    }

    pub(super) fn interrupt(&mut self) {
        self.kill(Stop::Interrupt);
    }

    fn kill(&mut self, why: Stop) {
        if self.process.try_wait().is_none() {
            self.stop.get_or_insert(why);
            self.process.kill();
        }
    }

    /// Its status, once it has exited and its output is read.
    pub(super) fn poll(&mut self, now: Nanos) -> Option<ExitStatus> {
        if now >= self.began + self.timeout {
            self.kill(Stop::Timeout);
        }
        let status = self.process.try_wait()?;
        // A container that dies takes its commands with it, and its own exit shows a moment later.
        let is_orphan =
            self.start.is_some() && self.stop.is_none() && status.signal() == Some(libc::SIGKILL);
        ((self.is_closed && !is_orphan) || now > *self.exited.get_or_insert(now) + LINGER)
            .then_some(status)
    }

    /// What to note of its end, and the test that it left unfinished.
    pub(super) fn end(
        mut self,
        status: ExitStatus,
        has_lost_container: bool,
    ) -> (CommandEnd, Option<Note>) {
        let (name, mut unfinished) = (self.command.name.clone(), None);
        let result = match self.stop {
            Some(Stop::Interrupt) => CommandResult::Interrupted,
            None if has_lost_container && !status.success() => CommandResult::Interrupted,
            _ if let Some(reason) = self.doubt(status) => CommandResult::Inconclusive(reason),
            None if status.success() => CommandResult::Passed,
            None | Some(Stop::Timeout) => {
                let is_test = self.scanner.is_some();
                let diagnosis = self.scanner.take().map(TestScanner::diagnosis).unwrap_or_default();
                let test = diagnosis.test.clone().filter(|_| diagnosis.is_unfinished);
                unfinished = test.map(|name| {
                    Note::Test(TestResult { name, outcome: TestOutcome::Failed, time: None })
                });
                CommandResult::Failed(self.failure(diagnosis, status, is_test))
            }
        };
        let (client, is_setup) =
            (self.client.map(|it| it as u64), self.command.kind == CommandKind::First);
        (CommandEnd { command: name, client, is_setup, result }, unfinished)
    }

    /// Why its exit is neither a pass nor a failure.
    fn doubt(&self, status: ExitStatus) -> Option<String> {
        let (name, limit) = (&self.command.name, self.timeout);
        let is_unstarted = status.code().is_some_and(|code| UNSTARTED.contains(&code));
        let unstarted =
            |what: &str| format!("{what} could not start a program ({status}){}", self.cause(None));
        let Some(scanner) = &self.scanner else {
            let late = || {
                format!(
                    "`{name}` did not finish within {limit}: if it needs longer, raise `timeouts.operation`"
                )
            };
            return self
                .stop
                .map(|_| late())
                .or_else(|| is_unstarted.then(|| unstarted(&format!("`{name}`"))));
        };
        match (status.code(), scanner.failed()) {
            (Some(0), Some(test)) => Some(format!("{test} failed, but the command exited with 0")),
            (Some(0 | NO_TESTS), _) if scanner.has_tested_nothing() => {
                Some("the command ran no test: check its filter, and pass the variables that skipped tests need with `--env NAME`".to_owned())
            }
            _ => (is_unstarted && !scanner.has_begun()).then(|| unstarted("the command")),
        }
    }

    fn failure(&self, diagnosis: Diagnosis, status: ExitStatus, is_test: bool) -> CommandFailure {
        let Diagnosis { test, is_unfinished, message } = diagnosis;
        let has_result = test.is_some() && !is_unfinished;
        let name = test.or_else(|| (!is_test).then(|| self.command.name.clone()));
        let subject = name.as_deref().unwrap_or("the command");
        let (kind, summary) = match self.stop {
            Some(Stop::Timeout) if !has_result => {
                let kind =
                    name.as_ref().map_or("timeout".to_owned(), |name| format!("timeout in {name}"));
                (kind, format!("{subject} did not finish within {}", self.timeout))
            }
            _ if has_result => {
                let message = message.map(|it| format!(": {it}")).unwrap_or_default();
                (subject.to_owned(), format!("{subject} failed{message}"))
            }
            _ => {
                let kind = name.clone().unwrap_or_else(|| status.to_string().replace(':', ""));
                (kind, format!("{subject} failed ({status}){}", self.cause(message)))
            }
        };
        CommandFailure { kind, summary, output: self.output() }
    }

    fn output(&self) -> String {
        self.tail.iter().map(String::as_str).collect::<Vec<_>>().join("\n")
    }

    /// The end of a sentence about its failure.
    fn cause(&self, message: Option<String>) -> String {
        let output = self.output();
        let reported = message.or_else(|| Some(Report::all(&output).last()?.headline()));
        let last = || self.tail.iter().rfind(|line| !line.is_empty()).cloned();
        reported.or_else(last).map(|it| format!(": {it}")).unwrap_or_default()
    }
}
