//! Finds the error and the site of a crash in the log of its node, and derives the key that identifies its bug.
//!
//! The site is the innermost frame of the program's own code. A frame of a library stands in if there is none.
//! A key that is too wide lets an accepted crash hide another, and one that is too narrow changes from run to run. So a key
//! has words of the message only where the site and the class of the error do not say what went wrong.

mod ending;
mod message;
mod parse;
mod site;
mod stored;
#[cfg(test)]
mod tests;

pub use message::source_lines;
pub use parse::{call as javascript_frame, python_frame};

use crate::crash_reports::Report;
use crate::stored::CrashKind;
use chaos_node::{Nanos, NodeId, Observation};
use chaos_plan::facts::Recorded;
use chaos_plan::facts::log_times;
use chaos_property::Crash;
use chaos_text::text::without_colours;
use ending::{Ending, Exit};
use message::{signature, signature_of_context};
use parse::{Runtime, Trace};
use std::fmt;

/// Programs raise these for any reason.
const GENERAL_CLASSES: [&str; 8] = [
    "Error",
    "Exception",
    "AssertionError",
    "RuntimeError",
    "ValueError",
    "RuntimeException",
    "IllegalArgumentException",
    "IllegalStateException",
];
/// The starts of the messages that Rust gives many panics of one file.
const STANDARD_PANICS: [&str; 9] = [
    "called `",
    "index out of bounds",
    "range ",
    "attempt to ",
    "assertion `left",
    "explicit panic",
    "internal error: entered unreachable",
    "not implemented",
    "no entry found for key",
];

/// Why a node crashed, as far as its log says.
#[derive(Debug, PartialEq, Eq)]
pub struct CrashCause {
    pub message: Option<String>,
    pub site: Option<Frame>,
    /// Identifies it across runs and edits, so it has no line number.
    pub key: String,
    /// A less specific key, by which an accepted id may name the crash.
    pub wider_key: String,
    /// Whether unrelated crashes are likely to share the key: it is only an exit status, or only a file and one of Rust's
    /// standard messages.
    pub is_wide: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frame {
    path: String,
    line: u32,
    function: String,
    /// Whether its package is part of Go, of the JVM, or of a framework that calls the program.
    is_runtime: bool,
}

impl Frame {
    /// `place` is a path with a line, and perhaps a column.
    fn at(place: &str, function: &str) -> Option<Frame> {
        fn numbered(text: &str) -> Option<(&str, u32)> {
            let (rest, number) = text.rsplit_once(':')?;
            Some((rest, number.parse().ok()?))
        }
        let last = numbered(place)?;
        let (path, line) = numbered(last.0).unwrap_or(last);
        Some(Frame {
            path: path.to_owned(),
            line,
            function: function.to_owned(),
            is_runtime: false,
        })
    }

    pub fn function(&self) -> &str {
        &self.function
    }

    fn file(&self) -> &str {
        self.path.rsplit('/').next().unwrap_or_default()
    }
}

impl fmt::Display for Frame {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.file(), self.line)
    }
}

impl CrashCause {
    /// Also uses the times of the node's log, which separate a last message from a line that merely came last.
    pub fn in_run(crash: &Crash, node: NodeId, execution: &Recorded) -> CrashCause {
        let mut printed = log_times::lines(execution);
        printed.retain(|traced| traced.node == node && traced.time <= crash.time);
        let age = |line: &str| {
            let last = printed.iter().rfind(|traced| match &traced.observation {
                Observation::Note { text, .. } => {
                    text.split_whitespace().eq(line.split_whitespace())
                }
                _ => false,
            })?;
            Some(crash.time - last.time)
        };
        CrashCause::with_ages(crash, &execution.nodes[usize::from(node.0) - 1].stderr, &age)
    }

    /// `log` is the end of the node's log. It is longer than the crash's own excerpt, which a dump of objects can fill.
    pub fn of(crash: &Crash, log: &str) -> CrashCause {
        CrashCause::with_ages(crash, log, &|_| None)
    }

    fn with_ages(crash: &Crash, log: &str, age: &dyn Fn(&str) -> Option<Nanos>) -> CrashCause {
        let is_logged = CrashKind::of(crash) == CrashKind::Logged;
        let text = match log.rfind(&crash.last_words) {
            Some(start) if !is_logged => &log[..start + crash.last_words.len()],
            _ => &crash.last_words,
        };
        let lines: Vec<_> = text.lines().map(without_colours).collect();
        let lines: Vec<&str> = lines.iter().map(AsRef::as_ref).collect();
        let traces = match CrashKind::of(crash) {
            CrashKind::OutOfMemory => Vec::new(),
            CrashKind::Logged => Vec::from_iter(parse::trace(&lines)),
            CrashKind::Exited => parse::traces(&lines),
        };
        let last = traces.last().filter(|trace| is_logged || trace.is_near_end(&lines));
        let wider_key = stored::key(crash, last);
        let ending = Ending { exit: Exit::of(&crash.status), lines: &lines, age };
        match if is_logged { last } else { ending.fatal_trace(&traces) } {
            Some(trace) => CrashCause::with_trace(trace, &lines, wider_key),
            None => CrashCause::without_trace(crash, &ending, wider_key),
        }
    }

    fn with_trace(trace: &Trace, lines: &[&str], wider_key: String) -> CrashCause {
        let Trace { message, frames, .. } = trace;
        let own = site::own_frames(frames);
        let caller = own.iter().find(|frame| !site::is_assertion(&frame.function));
        let site = caller.or(own.first()).copied().or(frames.first());
        let (mut parts, mut is_wide) =
            (Vec::from_iter(site.map(|site| site.file().to_owned())), false);
        if trace.runtime == Runtime::Rust
            && STANDARD_PANICS.iter().any(|start| message.starts_with(start))
        {
            let function = site::rust_function(&lines[trace.start..]);
            is_wide = function.is_none() && !message.contains("`Err` value");
            parts.extend(function);
        }
        let function = site.and_then(|site| name(&site.function));
        let has_function = function.is_some();
        parts.push(function.unwrap_or_else(|| signature(message)));
        // One unguarded call of a library fails in many ways.
        let is_raised_here = !own.is_empty() && own.first().copied() == frames.first();
        if is_raised_here {
            parts.extend(error_class(message).map(str::to_owned));
        }
        if has_function && (is_raised_here || trace.runtime == Runtime::Go) {
            parts.extend(detail(trace));
        }
        CrashCause {
            message: Some(message.clone()),
            site: site.cloned(),
            key: parts.join(":"),
            wider_key,
            is_wide,
        }
    }

    fn without_trace(crash: &Crash, ending: &Ending<'_>, wider_key: String) -> CrashCause {
        let is_oom = CrashKind::of(crash) == CrashKind::OutOfMemory;
        // Only these handle a signal, and report it.
        let may_be_fatal = |report: &Report<'_>| {
            report.form.is_crash
                && (ending.exit != Exit::Signal
                    || ["fatal-error", "sanitizer"].contains(&report.form.name))
        };
        let stated = if is_oom {
            None
        } else if let Some(report) = Report::all(&crash.last_words).find(may_be_fatal) {
            Some((report.headline(), report_key(&report.headline(), crash)))
        } else if let Some(error) = crash.telling_line()
            && error.split(' ').next().is_some_and(|class| class.ends_with("Error:"))
            && ending.is_final(error)
        {
            Some((error.to_owned(), signature(error)))
        } else {
            ending.last_message().map(|(line, key)| (line.to_owned(), key))
        };
        let is_wide = stated.is_none() && !is_oom;
        let (message, key) = match (stated, ending.exit) {
            (Some((message, key)), _) => (Some(message), key),
            (None, Exit::Signal) => (None, status_key(crash)),
            (None, Exit::Unknown) => (crash.telling_line().map(str::to_owned), status_key(crash)),
            (None, _) => (
                ending
                    .lines
                    .iter()
                    .map(|line| line.trim())
                    .rfind(|line| !line.is_empty())
                    .map(str::to_owned),
                status_key(crash),
            ),
        };
        CrashCause { message, site: None, key, wider_key, is_wide }
    }
}

/// The words of an error that has no class, or only a general one.
fn detail(trace: &Trace) -> Option<String> {
    let (label, text) = trace.message.split_once(": ")?;
    let class = label.split(' ').next()?.rsplit('.').next()?;
    // One race shows as any pair of a read, a write and an iteration.
    let is_race = text == "DATA RACE" || text.starts_with("concurrent map ");
    if is_race || !(trace.runtime == Runtime::Go || GENERAL_CLASSES.contains(&class)) {
        return None;
    }
    let text = text.trim_start_matches("runtime error: ").split(" [recovered").next()?;
    // Go adds the length only to an index that is not negative.
    let text = text.split_inclusive("out of range").next()?;
    // A single letter is a value.
    Some(signature_of_context(text)).filter(|words| words.len() > 1)
}

/// All uncaught exceptions of C++ begin with the same words.
fn report_key(headline: &str, crash: &Crash) -> String {
    let Some((_, class)) = headline.split_once("after throwing an instance of ") else {
        return signature(headline);
    };
    let what = crash.last_words.lines().find_map(|line| line.trim_start().strip_prefix("what():"));
    signature(&format!("{} {}", name(class).unwrap_or_default(), what.unwrap_or_default()))
}

fn status_key(crash: &Crash) -> String {
    let words = crash.status.split(|c: char| !c.is_alphanumeric()).filter(|word| !word.is_empty());
    words.take(3).collect::<Vec<_>>().join("-")
}

/// The class of an exception, unless it is one of the many forms of a failed connection.
fn error_class(message: &str) -> Option<&str> {
    let class = message.split([':', ' ']).next()?.rsplit('.').next()?;
    let stem = class.strip_suffix("Error").or(class.strip_suffix("Exception"))?;
    let is_io = ["Connect", "Timeout", "Socket", "Pipe", "EOF", "IO", "OS", "URL"]
        .iter()
        .any(|it| stem.contains(it));
    (!stem.is_empty() && !is_io).then_some(class)
}

/// The last part of a function's name that is not generated, such as `apply` in `main.(*Node).apply.func1`.
fn name(function: &str) -> Option<String> {
    let is_generated = |part: &str| {
        ["", "func", "gowrap"].contains(&part.trim_end_matches(|c: char| c.is_ascii_digit()))
    };
    function
        .rsplit(|c: char| !c.is_alphanumeric() && c != '_')
        .find(|it| !is_generated(it))
        .map(str::to_owned)
}
