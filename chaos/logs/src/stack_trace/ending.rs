//! Decides which part of a log, if any, says why its process exited.
//!
//! A log does not mark its fatal line. The evidence is the exit status, the wording, whether the process has survived such
//! a line before, and how long before the exit it was printed.

use super::message::{is_connection_failure, signature, signature_of_context};
use super::parse::{Runtime, Trace};
use super::stored::is_error;
use chaos_node::Nanos;

/// How long a runtime may take from its last message to its exit.
const EXIT_TIME: Nanos = Nanos::from_millis(500);
/// How long a program may take to clean up after an error without saying so.
const CLEANUP_TIME: Nanos = Nanos::from_secs(2);

const COMPLAINTS: &str = "already bad broken can't couldn't denied duplicate exceeded exists expected \
    illegal inconsistent invalid locked malformed mismatch missing must no not \
    panic refused refusing stale too truncated unable unexpected unknown \
    unsupported violated wrong";
const PROGRESS: &str = "accepted became connected elected listening loaded ready received recovered \
    running served serving started starting";
const SHUTDOWN: &str = "bye cleaning cleanup closed closing draining exiting flushed flushing \
    goodbye releasing shutdown shutting stopped stopping terminating";

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Exit {
    Code(u32),
    /// A signal that programs raise on purpose, after a message.
    Abort,
    /// Any other signal, which comes without notice.
    Signal,
    /// A simulated node has no exit status.
    Unknown,
}

pub(super) struct Ending<'a> {
    pub(super) exit: Exit,
    pub(super) lines: &'a [&'a str],
    /// How long before the exit a line was last printed, if that is known.
    pub(super) age: &'a dyn Fn(&str) -> Option<Nanos>,
}

impl<'a> Ending<'a> {
    pub(super) fn fatal_trace<'t>(&self, traces: &'t [Trace]) -> Option<&'t Trace> {
        let last = traces.last()?;
        let is_followed = last.trailing(self.lines).any(|line| !is_epilogue(line));
        let is_panic = matches!(last.runtime, Runtime::Rust | Runtime::Go);
        let is_fatal = match self.exit {
            Exit::Signal => false,
            Exit::Abort if !is_panic => {
                !is_followed && !self.is_older(self.lines[last.start], EXIT_TIME)
            }
            _ => {
                // The shutdown may log traces of its own.
                if let Some(trace) = traces.iter().rfind(|trace| self.seems_uncaught(trace))
                    && self.led_to_exit(trace)
                {
                    return Some(trace);
                }
                let is_old = self.is_older(self.lines[last.start], CLEANUP_TIME);
                if last.is_near_end(self.lines) {
                    !is_old || !is_followed || self.begins_shutdown(last)
                } else {
                    !is_old && self.begins_shutdown(last)
                }
            }
        };
        is_fatal.then_some(last)
    }

    /// Whether the trace and the exit code are those that its runtime gives an uncaught error.
    fn seems_uncaught(&self, trace: &Trace) -> bool {
        match (trace.runtime, self.exit) {
            (Runtime::Go, Exit::Code(2)) | (Runtime::Rust, Exit::Code(101)) => true,
            // A handled traceback begins at its `try`, which is seldom at the top level.
            (Runtime::Python, Exit::Code(1)) => trace.frames.last().is_some_and(|frame| {
                ["<module>", "_run_module_as_main"].contains(&&*frame.function)
            }),
            (Runtime::NodeOrJava, Exit::Code(1)) => {
                self.lines[trace.start].starts_with("Exception in thread \"main\"")
                    || trace.trailing(self.lines).take(2).any(|line| line.starts_with("Node.js v"))
            }
            _ => false,
        }
    }

    fn led_to_exit(&self, uncaught: &Trace) -> bool {
        // All tracebacks of Python have the same first line.
        let line = if uncaught.runtime == Runtime::Python {
            &uncaught.message
        } else {
            self.lines[uncaught.start]
        };
        matches!(uncaught.runtime, Runtime::Go | Runtime::Rust)
            || self.is_recent(line)
            || self.begins_shutdown(uncaught)
    }

    fn begins_shutdown(&self, trace: &Trace) -> bool {
        let mut next = trace.trailing(self.lines).take(3);
        next.any(|line| has_word(line, SHUTDOWN) && !self.occurs_before(line, trace.start))
    }

    /// The message with which the program exited, and its key.
    pub(super) fn last_message(&self) -> Option<(&'a str, String)> {
        if self.exit == Exit::Signal {
            return None;
        }
        let is_complaint = |line: &str| has_word(line, COMPLAINTS) || is_connection_failure(line);
        let at = self.lines.iter().rposition(|line| {
            let is_shutdown = has_word(line, SHUTDOWN) && !is_error(line) && !is_complaint(line);
            // Other runtimes, such as Ruby and .NET, print their frames below the message.
            let is_frame =
                line.starts_with([' ', '\t']) && matches!(tokens(line).next(), Some("at" | "from"));
            !is_epilogue(line) && !is_shutdown && !is_frame
        })?;
        let line = self.lines[at].trim();
        let key = if is_error(line) {
            let is_survived = is_routine(line) || self.is_older(line, CLEANUP_TIME);
            if is_survived && !has_word(line, "fatal critical") {
                return None;
            }
            signature(line)
        } else {
            let is_reason = if is_complaint(line) {
                !self.is_older(line, EXIT_TIME)
            } else {
                self.is_recent(line) && !has_word(line, PROGRESS)
            };
            if !is_reason
                || self.exit == Exit::Code(0)
                || is_routine(line)
                || self.occurs_before(line, at)
            {
                return None;
            }
            match signature_of_context(line) {
                context if context.is_empty() && is_connection_failure(line) => {
                    "connection-failed".to_owned()
                }
                context => context,
            }
        };
        (!key.is_empty()).then_some((line, key))
    }

    /// Whether an error stands near the end, with nothing to show that the program survived it.
    pub(super) fn is_final(&self, error: &str) -> bool {
        // Such as `Caused by:` or `Usage:`, and the lines below them.
        let is_continuation = |line: &str| line.starts_with([' ', '\t']) || line.ends_with(':');
        let mut records = self.lines.iter().rev().filter(|line| !is_epilogue(line));
        let last = records.find(|line| line.trim() == error || !is_continuation(line));
        self.exit != Exit::Signal
            && last.is_some_and(|line| line.trim() == error)
            && !self.is_older(error, CLEANUP_TIME)
    }

    fn occurs_before(&self, line: &str, end: usize) -> bool {
        let words = signature(line);
        self.lines[..end].iter().any(|earlier| signature(earlier) == words)
    }

    fn is_recent(&self, line: &str) -> bool {
        (self.age)(line).is_some_and(|age| age <= EXIT_TIME)
    }

    fn is_older(&self, line: &str, limit: Nanos) -> bool {
        (self.age)(line).is_some_and(|age| age > limit)
    }
}

fn tokens(line: &str) -> impl Iterator<Item = &str> {
    line.split(|c: char| !c.is_alphabetic() && c != '\'').filter(|word| !word.is_empty())
}

fn has_word(line: &str, list: &str) -> bool {
    tokens(line).any(|word| list.split(' ').any(|listed| word.eq_ignore_ascii_case(listed)))
}

/// Whether it has a level below that of an error, or logs a request.
fn is_routine(line: &str) -> bool {
    let lower = line.to_lowercase();
    let has_level = ["trace", "debug", "info", "notice", "warn", "warning"].iter().any(|level| {
        let labels = [format!("level={level}"), format!("\"{level}\""), format!("[{level}]")];
        tokens(line).any(|word| word == level.to_uppercase())
            || lower.starts_with(&format!("{level}:"))
            || labels.iter().any(|label| lower.contains(label))
    });
    let is_request =
        tokens(line).any(|word| ["GET", "PUT", "POST", "DELETE", "SET"].contains(&word));
    has_level || (is_request && !is_error(line))
}

/// Whether it has no words, or a runtime, a shell or `go run` prints it after the program.
fn is_epilogue(line: &str) -> bool {
    tokens(line).next().is_none()
        || ["exit status ", "Aborted", "Node.js v"].iter().any(|start| line.starts_with(start))
}
