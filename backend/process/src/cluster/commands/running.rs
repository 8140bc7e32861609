//! A test command that runs: its output, its time limit, and what its exit means.

use super::reporters::{NamedReports, Reporters};
use super::time_limit::TimeLimit;
use crate::NodeProcess;
use crate::container::runtime::NOT_STARTED;
use crate::test_output::{Diagnosis, TestScanner, Unfinished, without_framing};
use chaos_logs::crash_reports::Report;
use chaos_node::Nanos;
use chaos_plan::facts::notes::{
    CommandEnd, CommandFailure, CommandResult, TestOutcome, TestResult,
};
use chaos_plan::plan::LoggedCrashes;
use chaos_plan::plan::template::{CommandKind, TestCommand};
use chaos_plan::quantities::count;
use chaos_text::text::shortened;
use std::borrow::Cow;
use std::collections::{BTreeMap, VecDeque};
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;
use std::rc::Rc;

/// How many of a command's last output lines are shown with its failure.
const LAST_LINES: usize = 40;
const LONGEST_LINE: usize = 300;
/// Lines of `setup` commands are kept longer, because a step may capture a token from its output.
const LONGEST_LINE_OF_SETUP: usize = 16 << 10;
/// How long chaos waits for the output of an exited command to close. A daemon that it started may keep it open.
const LINGER: Nanos = Nanos::from_secs(1);
/// The exit codes of a shell that cannot start a program.
const UNSTARTED: [i32; 3] = [NOT_STARTED as i32, 126, 127];
/// The exit codes of a runner that found no test: nextest has 4, and pytest and unittest have 5.
const NO_TESTS: [i32; 3] = [0, 4, 5];
/// Programs that exit with 0 whatever they read, and so hide a failure when they end a pipeline.
const FILTERS: [&str; 4] = ["tee", "cat", "head", "tail"];

pub struct Finished {
    pub end: CommandEnd,
    pub tests: Vec<TestResult>,
    /// Why tests failed, by name, as far as that is known.
    pub reasons: BTreeMap<String, String>,
    /// The last lines of the command's output.
    pub output: String,
    /// Whether it is a test or a suite that passed, although no runner reported a test.
    pub is_unreported: bool,
}

pub(super) struct Running {
    pub(super) command: TestCommand,
    pub(super) client: Option<usize>,
    /// If the command runs in a container: the number of that container's start, which shows a later restart.
    pub(super) start: Option<u32>,
    /// Whether the command has closed its output.
    pub(super) is_closed: bool,
    pub(super) reporters: Option<Reporters>,
    /// Whether the command is known to print the name of each test that it runs.
    pub(super) is_verbose: bool,
    process: Rc<NodeProcess>,
    reports: Option<NamedReports>,
    limit: TimeLimit,
    exited: Option<Nanos>,
    stop: Option<Stop>,
    tail: VecDeque<String>,
    /// Parses test results from the output. Only `chaos test` and a project's test suite have a scanner.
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
        let names_tests = is_test || command.kind.is_suite();
        let scanner =
            names_tests.then(|| TestScanner::default().for_script(&command.argv.join(" ")));
        Running {
            command,
            client: None,
            start: None,
            is_closed: false,
            reporters: None,
            is_verbose: false,
            process,
            reports: None,
            limit: TimeLimit::new(began, timeout, is_test),
            exited: None,
            stop: None,
            tail: VecDeque::new(),
            scanner,
        }
    }

    /// Makes the command's test results come from the JUnit XML reports that the user has named by `pattern`.
    pub(super) fn expect_reports(&mut self, pattern: &str, reports: NamedReports) {
        let scanner = TestScanner::with_reports(pattern).for_script(&self.command.argv.join(" "));
        (self.scanner, self.reports) = (Some(scanner), Some(reports));
    }

    /// The prefix of the command's lines in the log of its node. It is empty under `chaos test`.
    pub(super) fn prefix(&self) -> String {
        let is_alone = self.scanner.is_some() && !self.command.kind.is_suite();
        if is_alone { String::new() } else { self.command.log_prefix() }
    }

    /// A line of the command's output as it is logged, without the framing that test runners add for machines.
    pub(super) fn logged<'a>(&self, line: &'a [u8]) -> Cow<'a, [u8]> {
        if self.scanner.is_some() { without_framing(line) } else { line.into() }
    }

    pub(super) fn printed(&mut self, line: &[u8]) {
        let logged = self.logged(line);
        if !logged.is_empty() {
            if self.tail.len() == LAST_LINES {
                self.tail.pop_front();
            }
            let logged = String::from_utf8_lossy(&logged);
            let is_setup = self.command.kind == CommandKind::Setup;
            let longest = if is_setup { LONGEST_LINE_OF_SETUP } else { LONGEST_LINE };
            self.tail.push_back(shortened(logged.trim_end(), longest).into_owned());
        }
        // Once chaos has stopped the command, further failures are a result of that, so they are not parsed.
        if let (Some(scanner), None) = (&mut self.scanner, self.stop) {
            scanner.line(&String::from_utf8_lossy(line));
        }
    }

    pub(super) fn running_test(&self) -> Option<String> {
        self.scanner.as_ref()?.running()
    }

    pub(super) fn interrupt(&mut self) {
        if self.process.try_wait().is_none() {
            self.stop.get_or_insert(Stop::Interrupt);
            self.process.kill();
        }
    }

    /// Enforces the time limit. Returns the exit status once the command has exited and its output is read.
    pub(super) fn poll(&mut self, now: Nanos) -> Option<ExitStatus> {
        if self.limit.enforce(now, &self.process) {
            self.stop.get_or_insert(Stop::Timeout);
        }
        let status = self.process.try_wait()?;
        // A dying container kills its commands. Wait until its own exit shows, so that the command is not blamed.
        let is_orphan =
            self.start.is_some() && self.stop.is_none() && status.signal() == Some(libc::SIGKILL);
        ((self.is_closed && !is_orphan) || now > *self.exited.get_or_insert(now) + LINGER)
            .then_some(status)
    }

    pub(super) fn end(
        mut self,
        status: ExitStatus,
        has_lost_container: bool,
        crashes: &LoggedCrashes,
    ) -> Finished {
        let (name, mut tests, mut race) = (self.command.name.clone(), Vec::new(), None);
        if let Some(scanner) = &mut self.scanner {
            self.reporters.iter().for_each(|it| it.read(scanner));
            if let Some(reports) = &self.reports {
                reports.read(scanner);
            }
            if self.stop == Some(Stop::Timeout) {
                scanner.timed_out();
            } else if is_signal(status) {
                scanner.killed();
            }
            scanner.command(&self.command.argv.join(" "));
            race = scanner.fail_for_races(crashes);
            tests = scanner.results();
        }
        let mut reasons = self.scanner.as_ref().map_or_default(TestScanner::messages);
        let subtests = self.scanner.as_ref().map_or_default(TestScanner::subtests);
        let result = match self.stop {
            Some(Stop::Interrupt) => CommandResult::Interrupted,
            None if has_lost_container && !status.success() => CommandResult::Interrupted,
            _ if let (None, Some(reason)) = (&race, self.doubt(status)) => {
                CommandResult::Inconclusive(reason)
            }
            None if status.success() && race.is_none() => CommandResult::Passed,
            None | Some(Stop::Timeout) => {
                let is_test = self.scanner.is_some();
                let mut others = self.scanner.as_ref().map_or_default(TestScanner::other_failures);
                let diagnosis = self.scanner.take().map_or_default(TestScanner::diagnosis);
                reasons.extend(diagnosis.test.clone().zip(self.reason(&diagnosis, status)));
                let test = diagnosis.test.clone().filter(|_| diagnosis.is_unfinished);
                let timeout = (self.stop == Some(Stop::Timeout)).then_some(self.limit.length);
                others.extend(further_failures(&diagnosis, status, timeout));
                let further = diagnosis.also_unfinished.iter();
                reasons
                    .extend(further.clone().map(|test| (test.name.clone(), ending(test, timeout))));
                let unfinished = test.into_iter().chain(further.map(|test| test.name.clone()));
                tests.extend(unfinished.map(|name| TestResult {
                    name,
                    outcome: TestOutcome::Failed,
                    time: None,
                }));
                let unattributed = race.filter(|_| status.success() && diagnosis.test.is_none());
                let mut failure = self.failure(diagnosis, status, is_test);
                if let Some(message) = unattributed {
                    failure.kind = "data race".to_owned();
                    failure.summary = format!("the command reported a {message}");
                }
                CommandResult::Failed(CommandFailure { others, ..failure })
            }
        };
        let (client, is_setup) =
            (self.client.map(|it| it as u64), self.command.kind == CommandKind::First);
        let end = CommandEnd { command: name, client, is_setup, result, subtests };
        let is_unreported = end.result == CommandResult::Passed
            && self.scanner.as_ref().is_some_and(|it| !it.has_begun());
        Finished { end, tests, reasons, output: self.output(), is_unreported }
    }

    /// Why the command's exit is inconclusive, if it counts as neither a pass nor a failure.
    fn doubt(&self, status: ExitStatus) -> Option<String> {
        let (name, limit) = (&self.command.name, self.limit.length);
        let is_unstarted = status.code().is_some_and(|code| UNSTARTED.contains(&code));
        let unstarted =
            |what: &str| format!("{what} could not start a program ({status}){}", self.cause(None));
        let Some(scanner) = &self.scanner else {
            let late = || {
                let is_setup = self.command.kind == CommandKind::Setup;
                let key = if is_setup { "patience" } else { "timeouts.operation" };
                format!("`{name}` did not finish within {limit}: if it needs longer, raise `{key}`")
            };
            return self
                .stop
                .map(|_| late())
                .or_else(|| is_unstarted.then(|| unstarted(&format!("`{name}`"))));
        };
        match (status.code(), scanner.failed()) {
            (Some(0), Some(test)) => Some(format!("{test} failed, but the command exited with 0")),
            (Some(0), None) if scanner.counts_failure() => {
                Some("its runner counted a failed test, but the command exited with 0".to_owned())
            }
            (Some(0), None) if let Some(why) = scanner.omission() => Some(why.to_owned()),
            (Some(code), _) if scanner.has_found_nothing()
                || (code == 0 && self.is_verbose && !scanner.has_begun())
                || (NO_TESTS.contains(&code) && scanner.has_tested_nothing()) => {
                Some("the command ran no test: check its filter, and pass the variables that skipped tests need with `--env NAME`".to_owned())
            }
            (Some(0), None) if !scanner.has_begun() => {
                let filter = last_filter(self.command.argv.last()?)?;
                Some(format!(
                    "`| {filter}` hides the exit code, and no runner reported a test: remove the pipe, or use `bash -o pipefail -c`"
                ))
            }
            _ => (is_unstarted && !scanner.has_begun()).then(|| unstarted("the command")),
        }
    }

    /// Why the test that `diagnosis` names has failed.
    fn reason(&self, diagnosis: &Diagnosis, status: ExitStatus) -> Option<String> {
        let message = diagnosis.message.clone();
        match (diagnosis.is_unfinished, &self.stop) {
            (false, _) => message,
            (true, Some(Stop::Timeout)) => {
                Some(format!("did not finish within {}", self.limit.length))
            }
            (true, _) => Some(format!("({status}){}", self.cause(message))),
        }
    }

    fn failure(&self, diagnosis: Diagnosis, status: ExitStatus, is_test: bool) -> CommandFailure {
        let Diagnosis { test, is_unfinished, message, stopped_early, .. } = diagnosis;
        let has_result = test.is_some() && !is_unfinished;
        let name = test.or_else(|| (!is_test).then(|| self.command.name.clone()));
        let subject = name.as_deref().unwrap_or("the command");
        let (kind, summary) = match self.stop {
            Some(Stop::Timeout) if !has_result => {
                let kind =
                    name.as_ref().map_or("timeout".to_owned(), |name| format!("timeout in {name}"));
                (kind, format!("{subject} did not finish within {}", self.limit.length))
            }
            _ if has_result => {
                let message = message.map_or_default(|it| format!(": {it}"));
                (subject.to_owned(), format!("{subject} failed{message}"))
            }
            _ => {
                let kind = name.clone().unwrap_or_else(|| status.to_string().replace(':', ""));
                (kind, format!("{subject} failed ({status}){}", self.cause(message)))
            }
        };
        CommandFailure {
            kind,
            summary,
            output: self.output(),
            others: BTreeMap::new(),
            stopped_early,
        }
    }

    fn output(&self) -> String {
        self.tail.iter().map(String::as_str).collect::<Vec<_>>().join("\n")
    }

    /// A colon and the likeliest error message of the command, to append to a sentence about its failure.
    fn cause(&self, message: Option<String>) -> String {
        let output = self.output();
        let reported = message.or_else(|| Some(Report::all(&output).last()?.headline()));
        let last = || self.tail.iter().rfind(|line| !line.is_empty()).cloned();
        // Prefer a line with `error:` to the last line, which is often a usage message or a summary.
        let is_sought = self.command.kind.is_suite() || self.command.kind == CommandKind::Setup;
        let error = || {
            self.tail.iter().rfind(|it| is_sought && it.to_lowercase().contains("error:")).cloned()
        };
        reported.or_else(error).or_else(last).map_or_default(|it| format!(": {it}"))
    }
}

/// A shell reports the signal of its child as an exit code above 128.
fn is_signal(status: ExitStatus) -> bool {
    status.code().is_none_or(|code| (129..160).contains(&code))
}

/// The hangs, exits and unnamed failures after a command's first failure: a summary for each, by its kind of failure.
fn further_failures(
    diagnosis: &Diagnosis,
    status: ExitStatus,
    timeout: Option<Nanos>,
) -> BTreeMap<String, String> {
    let mut all = BTreeMap::new();
    for test @ Unfinished { name, is_timeout, .. } in &diagnosis.also_unfinished {
        let kind = if *is_timeout && timeout.is_some() {
            format!("timeout in {name}")
        } else {
            name.clone()
        };
        all.insert(kind, format!("{name} {}", ending(test, timeout)));
    }
    // The count is part of the key, so that a user who accepts these failures still hears of an additional one.
    if diagnosis.unnamed_failures > 0 {
        let failures = count(diagnosis.unnamed_failures as u64, "unnamed failure");
        let summary =
            format!("the runner counts {failures} besides the named ones: see its output");
        all.insert(failures, summary);
    }
    if let Some(limit) = timeout {
        let has_result = diagnosis.test.is_some() && !diagnosis.is_unfinished;
        if has_result && !diagnosis.also_unfinished.iter().any(|test| test.is_timeout) {
            all.insert("timeout".to_owned(), format!("the command did not finish within {limit}"));
        }
    } else if diagnosis.has_unexplained_exit {
        let summary =
            format!("a test program exited abnormally ({status}), which no failed test explains");
        all.insert(status.to_string().replace(':', ""), summary);
    }
    all
}

fn ending(test: &Unfinished, timeout: Option<Nanos>) -> String {
    match (timeout, &test.message) {
        (Some(limit), _) if test.is_timeout => format!("did not finish within {limit}"),
        (_, Some(message)) => format!("did not finish: {message}"),
        (_, None) => "did not finish: its process exited".to_owned(),
    }
}

/// The program, such as `tee`, that ends a script's last pipeline and so hides the exit code of the tests.
fn last_filter(script: &str) -> Option<&str> {
    let (before, last) = script.trim_end().trim_end_matches(['\'', '"', ';']).rsplit_once('|')?;
    let is_last = !last.contains([';', '\n', ')', '`']) && !last.contains("&&");
    let decides = is_last && !before.ends_with('|') && !before.contains("pipefail");
    last.trim_start_matches('&')
        .split_whitespace()
        .next()
        .filter(|it| decides && FILTERS.contains(it))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_further_failure_has_the_kind_that_it_would_have_alone() {
        let limit = Some(Nanos::from_secs(1));
        for (last, status, timeout, kind) in [
            ("FAIL", 1 << 8, None, ""),
            ("FAIL", 11, None, "signal 11 (SIGSEGV)"),
            ("FAIL", 139 << 8, None, "exit status 139"),
            ("FAIL", 9, limit, "timeout"),
            ("=== RUN   TestB", 9, limit, "timeout in TestB"),
            ("=== RUN   TestB", 1 << 8, None, "TestB"),
        ] {
            let (mut scanner, status) = (TestScanner::default(), ExitStatus::from_raw(status));
            for line in ["=== RUN   TestA", "--- FAIL: TestA (0.00s)", last] {
                scanner.line(line);
            }
            if timeout.is_some() {
                scanner.timed_out();
            } else if is_signal(status) {
                scanner.killed();
            }
            let further = further_failures(&scanner.diagnosis(), status, timeout);
            assert_eq!(further.into_keys().collect::<String>(), kind);
        }
    }

    #[test]
    fn only_a_filter_at_the_end_hides_the_exit_code() {
        for script in ["./t | tee log", "./t 2>&1|tee -a log >&2\n", "bash -c './t |& tee'"] {
            assert_eq!(last_filter(script), Some("tee"), "{script}");
        }
        for script in [
            "./t",
            "./t | grep ok",
            "./t || cat log",
            "./t | tee log && grep ok log",
            "./t | tee log\ngrep ok log",
            "./t $(ls | head -1)",
            "bash -o pipefail -c './t | tee log'",
        ] {
            assert_eq!(last_filter(script), None, "{script}");
        }
    }
}
