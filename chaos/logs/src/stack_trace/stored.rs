//! The exit status of a crash, which is stored in words, and the keys of earlier releases. Users have committed those keys in
//! ids, so their rules must not change.

use super::ending::Exit;
use super::parse::Trace;
use super::{Frame, error_class, name, status_key};
use crate::crash_reports::Report;
use crate::stored::CrashKind;
use chaos_property::Crash;

impl Exit {
    pub(super) fn of(status: &str) -> Exit {
        let Some(number) = status.split(' ').find_map(|word| word.parse().ok()) else {
            return Exit::Unknown;
        };
        let signal = match number {
            _ if status.starts_with("signal") => number,
            // A shell or a container reports the signal of its child so.
            129..160 => number - 128,
            _ => return Exit::Code(number),
        };
        // SIGILL, SIGTRAP and SIGABRT.
        if (4..=6).contains(&signal) { Exit::Abort } else { Exit::Signal }
    }
}

/// Parts of the paths of libraries and runtimes.
const LIBRARIES: [&str; 10] = [
    "-packages/",
    "/lib/python",
    "<frozen ",
    "node_modules/",
    "node:",
    "/pkg/mod/",
    "/vendor/",
    "/rustc/",
    "/.cargo/",
    "library/",
];

pub(super) fn key(crash: &Crash, trace: Option<&Trace>) -> String {
    let Some(Trace { message, frames, .. }) = trace else { return without_trace(crash) };
    let is_own = |frame: &Frame| {
        !frame.is_runtime && !LIBRARIES.iter().any(|part| frame.path.contains(part))
    };
    let key = match frames.iter().find(|frame| is_own(frame)).or(frames.first()) {
        Some(site) => {
            format!("{}:{}", site.file(), name(&site.function).unwrap_or_else(|| words(message)))
        }
        None => words(message),
    };
    match error_class(message) {
        Some(class) if frames.first().is_some_and(is_own) => format!("{key}:{class}"),
        _ => key,
    }
}

fn without_trace(crash: &Crash) -> String {
    if let Some(report) = Report::all(&crash.last_words).next()
        && report.form.is_crash
    {
        return words(&report.headline());
    }
    match crash.telling_line() {
        Some(line) if is_error(line) && CrashKind::of(crash) != CrashKind::OutOfMemory => {
            words(line)
        }
        _ => status_key(crash),
    }
}

pub(super) fn is_error(line: &str) -> bool {
    let line = line.to_lowercase();
    ["error", "fatal", "fail", "cannot", "corrupt"].iter().any(|word| line.contains(word))
}

/// The first words of a message, without those that hold numbers, paths or quoted values.
fn words(message: &str) -> String {
    let message = message.split_once("on an `Err` value: ").map_or(message, |(_, error)| error);
    let all = message
        .split_whitespace()
        .map(|it| it.trim_matches([':', ',', '.', '[', ']', '(', ')', '`']));
    let plain =
        all.filter(|it| !it.is_empty() && it.chars().all(|c| c.is_ascii_alphabetic() || c == '_'));
    plain.take(5).collect::<Vec<_>>().join("-").to_lowercase()
}
