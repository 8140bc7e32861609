//! Parses the stack traces of Python, Node.js, Java, Go and Rust.

use super::Frame;

/// So many lines of other output may interrupt or follow a trace.
pub(super) const TRAILING_LINES: usize = 10;

/// Java's frames have no paths, so these are packages.
const JAVA_LIBRARIES: [&str; 9] = [
    "java.",
    "javax.",
    "jdk.",
    "sun.",
    "com.sun.",
    "kotlin.",
    "scala.",
    "org.springframework.",
    "io.netty.",
];

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Runtime {
    Python,
    Rust,
    Go,
    NodeOrJava,
}

pub(super) struct Trace {
    pub(super) runtime: Runtime,
    pub(super) message: String,
    /// The innermost first.
    pub(super) frames: Vec<Frame>,
    /// The index of its first line.
    pub(super) start: usize,
    /// The number of its lines.
    length: usize,
}

impl Trace {
    fn new(runtime: Runtime, message: &str, frames: Vec<Frame>, length: usize) -> Trace {
        Trace { runtime, message: message.to_owned(), frames, start: 0, length }
    }

    /// The log records that follow it.
    pub(super) fn trailing<'a>(&self, lines: &[&'a str]) -> impl Iterator<Item = &'a str> {
        let rest = lines.iter().skip(self.start + self.length).copied();
        rest.filter(|line| !is_indented(line) && !line.is_empty())
    }

    pub(super) fn is_near_end(&self, lines: &[&str]) -> bool {
        self.trailing(lines).nth(TRAILING_LINES).is_none()
    }
}

/// The traces of a log, in order. A chain of Rust panics counts as its first, which is the cause.
pub(super) fn traces(lines: &[&str]) -> Vec<Trace> {
    let (mut at, mut all) = (0, Vec::<Trace>::new());
    while at < lines.len() {
        let Some(found) = trace(&lines[at..]) else {
            at += 1;
            continue;
        };
        let end = at + found.length;
        if let Some(last) = all.last_mut()
            && lines[at].contains(PANIC)
            && lines[last.start].contains(PANIC)
            && last.is_near_end(&lines[..at])
        {
            last.length = end - last.start;
        } else {
            all.push(Trace { start: at, ..found });
        }
        at = end;
    }
    all
}

/// The trace that begins in the first line.
pub(super) fn trace(lines: &[&str]) -> Option<Trace> {
    let (first, rest) = lines.split_first()?;
    [python, rust, go, node_or_java].iter().find_map(|parse| parse(first, rest))
}

fn is_indented(line: &str) -> bool {
    line.starts_with([' ', '\t'])
}

fn python(first: &str, rest: &[&str]) -> Option<Trace> {
    first.strip_suffix("Traceback (most recent call last):")?;
    let stack = rest.iter().take_while(|it| is_indented(it)).count();
    let frames = rest[..stack].iter().rev().filter_map(|line| python_frame(line)).collect();
    // A group of exceptions is indented as a whole, and ends in a rule.
    let in_group = || rest[..stack].iter().rev().find_map(|it| it.trim_start().strip_prefix("| "));
    let message = if is_indented(first) { in_group() } else { rest.get(stack).copied() };
    Some(Trace::new(Runtime::Python, message.unwrap_or(first), frames, stack + 2))
}

/// Parses `  File "/app/cart.py", line 6, in total`.
pub fn python_frame(line: &str) -> Option<Frame> {
    let (path, rest) = line.split_once("File \"")?.1.split_once("\", line ")?;
    let (number, function) = rest.split_once(", in ")?;
    Frame::at(&format!("{path}:{number}"), function)
}

const PANIC: &str = "panicked at ";

/// Functions are left out, because they depend on `RUST_BACKTRACE`.
fn rust(first: &str, rest: &[&str]) -> Option<Trace> {
    let behind = first.split_once(PANIC)?.1;
    // Before Rust 1.73 the message came first, in quotes.
    let (message, place) = match behind.strip_suffix(':') {
        Some(place) => (*rest.first()?, place),
        None => behind.strip_prefix('\'')?.rsplit_once("', ")?,
    };
    let is_stack =
        |line: &&&str| is_indented(line) || **line == "stack backtrace:" || **line == message;
    let stack = &rest[..rest.iter().take_while(is_stack).count()];
    let places = stack.iter().filter_map(|it| it.trim_start().strip_prefix("at "));
    let frames = [place].into_iter().chain(places).filter_map(|it| Frame::at(it, "")).collect();
    Some(Trace::new(Runtime::Rust, message, frames, stack.len() + 1))
}

/// The functions in the backtrace of the Rust panic in the first line, each with its frame if there is debug information.
pub(super) fn rust_calls<'a>(lines: &[&'a str]) -> Vec<(&'a str, Option<Frame>)> {
    let own = lines.iter().skip(1).take_while(|line| !line.contains(PANIC));
    let stack = own.skip_while(|line| **line != "stack backtrace:").skip(1);
    let mut calls = Vec::new();
    for line in stack.take_while(|line| is_indented(line)) {
        if let Some(place) = line.trim_start().strip_prefix("at ") {
            if let Some((_, frame)) = calls.last_mut() {
                *frame = Frame::at(place, "");
            }
        } else if let Some((_, symbol)) = line.split_once(": ") {
            // `RUST_BACKTRACE=full` adds an address and a hash.
            let symbol = symbol.split_once(" - ").map_or(symbol, |(_, name)| name);
            let symbol = match symbol.rsplit_once("::h") {
                Some((name, hash)) if hash.len() == 16 && u64::from_str_radix(hash, 16).is_ok() => {
                    name
                }
                _ => symbol,
            };
            calls.push((symbol.trim_end_matches("::{{closure}}"), None));
        }
    }
    calls
}

fn go(first: &str, rest: &[&str]) -> Option<Trace> {
    let starts = ["panic: ", "fatal error: ", "WARNING: DATA RACE"];
    starts.iter().find(|it| first.starts_with(**it))?;
    let (mut frames, mut length, mut gap) = (Vec::new(), 1, 0);
    for (at, pair) in rest.windows(2).enumerate() {
        let function = pair[0].trim().rsplit_once('(').map_or(pair[0], |(name, _)| name);
        let place = pair[1].trim().split(" +0x").next().unwrap_or_default();
        match Frame::at(place, function).filter(|_| is_indented(pair[1])) {
            Some(mut frame) => {
                // The packages of the standard library are directories of its `src`, and have no domain.
                let package = function.split('.').next().unwrap_or_default();
                let in_root = [package, "runtime"]
                    .iter()
                    .any(|it| frame.path.ends_with(&format!("/src/{it}/{}", frame.file())));
                frame.is_runtime = (in_root && frame.path.contains("/go"))
                    || ["runtime", "panic"].contains(&package);
                frames.push(frame);
                (length, gap) = (at + 3, 0);
            }
            None if gap == TRAILING_LINES => break,
            None => gap += 1,
        }
    }
    Some(Trace::new(Runtime::Go, first, frames, length))
}

/// Both print the error, and then `at function (place)` for each frame. Java's last cause is the root.
fn node_or_java(first: &str, rest: &[&str]) -> Option<Trace> {
    const MESSAGE_LINES: usize = 8;
    let is_frame = |line: &str| is_indented(line) && line.trim_start().starts_with("at ");
    let is_error = |line: &str| {
        !is_indented(line)
            && ["rror", "xception"]
                .iter()
                .any(|it| line.split(": ").next().is_some_and(|name| name.contains(it)))
    };
    let start = rest.iter().take(MESSAGE_LINES).position(|it| is_frame(it))?;
    if is_indented(first)
        || (start > 0 && !is_error(first))
        || rest[..start].iter().any(|it| is_error(it))
    {
        return None;
    }
    let message = first.strip_prefix("Exception in thread \"").and_then(|it| it.split_once("\" "));
    let message = message.map_or(first, |(_, error)| error);
    let mut trace = Trace::new(Runtime::NodeOrJava, message, Vec::new(), start + 1);
    let mut outer = Vec::new();
    for line in &rest[start..] {
        if let Some(cause) = line.strip_prefix("Caused by: ") {
            cause.clone_into(&mut trace.message);
            outer.push(std::mem::take(&mut trace.frames));
        } else if is_frame(line) {
            trace.frames.extend(call(&line.trim_start()[3..]));
        } else if !is_indented(line) && !line.starts_with("Emitted '") {
            break;
        }
        trace.length += 1;
    }
    trace.frames.extend(outer.into_iter().rev().flatten());
    Some(trace)
}

/// The frame that follows `at` in a stack of JavaScript or Java.
pub fn call(text: &str) -> Option<Frame> {
    let (function, place) = match text.split_once('(') {
        Some((function, rest)) => (function.trim(), rest.rsplit_once(')')?.0),
        None => ("anonymous", text.trim_end_matches(" {")),
    };
    let mut frame = Frame::at(place, function)?;
    frame.is_runtime = JAVA_LIBRARIES.iter().any(|it| function.starts_with(it));
    Some(frame)
}
