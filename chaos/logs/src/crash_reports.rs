//! Recognizes crash reports and uncaught exceptions in the logs of nodes.
//!
//! A process can outlive its own crash: one thread panics, a sanitizer reports and continues, or a supervisor
//! restarts a child. A *crash* is a report that a runtime prints only for a bug, and it violates `no-crash`. A
//! *warning* is one that correct servers print too, such as Python's traceback when a client disconnects.

use chaos_node::Nanos;
use chaos_plan::plan::LoggedCrashes;
use chaos_property::Crash;
use chaos_text::text::without_colours;
use regex_lite::Regex;
use std::borrow::Cow;

/// Bytes of the log that are kept from the first line of a crash report.
const EXCERPT: usize = 4 << 10;

/// One form of report.
#[derive(Debug)]
pub struct Form {
    /// Groups failures.
    pub name: &'static str,
    /// With its article, for a sentence.
    pub noun: &'static str,
    pub is_crash: bool,
    message: Message,
    starts_at: fn(&str) -> bool,
}

/// Where a report has its message.
#[derive(Debug, PartialEq, Eq)]
enum Message {
    FirstLine,
    /// After a first line that ends in a colon.
    SecondLine,
    AfterStack,
}

impl Form {
    const fn crash(name: &'static str, noun: &'static str, starts_at: fn(&str) -> bool) -> Form {
        Form { name, noun, is_crash: true, message: Message::FirstLine, starts_at }
    }

    const fn warning(starts_at: fn(&str) -> bool) -> Form {
        Form { is_crash: false, ..Form::crash("exception", "an exception", starts_at) }
    }

    fn of(line: &str) -> Option<&'static Form> {
        let line = &without_colours(line);
        FORMS.iter().find(|form| (form.starts_at)(line))
    }
}

/// The first that matches counts.
static FORMS: [Form; 10] = [
    Form {
        message: Message::SecondLine,
        ..Form::crash("rust-panic", "a panic", |line| {
            line.contains("panicked at ") && (line.contains("thread '") || line.contains(".rs:"))
                || line.contains("The application panicked (crashed).")
        })
    },
    // net/http recovers from these on purpose.
    Form::warning(|line| line.contains("http: panic serving ") || line.contains("panic recovered")),
    Form::crash("go-panic", "a panic", |line| {
        starts_record(line, "panic: ") || line.contains(" panic: runtime error: ")
    }),
    Form::crash("data-race", "a data race", |line| line.ends_with("WARNING: DATA RACE")),
    Form::crash("fatal-error", "a fatal error", |line| {
        starts_record(line, "fatal error: ")
            || starts_record(line, "Fatal Python error: ")
            || starts_record(line, "terminate called ")
            || line.contains("A fatal error has been detected by the Java Runtime Environment")
            || line.contains("*** stack smashing detected ***")
    }),
    Form::crash("sanitizer", "a sanitizer report", |line| {
        is_sanitizer_headline(line) || is_undefined_behaviour(line)
    }),
    Form::crash("assertion", "a failed assertion", |line| {
        let is_glibc = line.contains(": Assertion ") && line.ends_with("' failed.");
        // `Assertion failed: x (a.c: main: 12)`. Node.js starts `console.assert` with the same words.
        let ends_in_place = line.strip_suffix(')').and_then(|rest| rest.rsplit_once(": "));
        let is_musl = starts_record(line, "Assertion failed: ")
            && ends_in_place.is_some_and(|(_, number)| is_number(number));
        is_glibc || is_musl || line.contains("TRAP: failed Assert(")
    }),
    Form {
        message: Message::AfterStack,
        ..Form::warning(|line| line.ends_with("Traceback (most recent call last):"))
    },
    Form::warning(|line| {
        // Python's `Exception in thread Thread-1:` is followed by a traceback.
        line.contains("Exception in thread \"")
            || line.contains("UnhandledPromiseRejection")
            || line.contains("Unhandled exception")
            || line.contains(" terminated with exception")
            || line.contains("Segmentation fault")
    }),
    Form::warning(|line| {
        ["ASSERTION FAILED", "Assertion failed", "assertion failed", "AssertionError"]
            .iter()
            .any(|words| line.contains(words))
    }),
];

/// Whether the line starts so, perhaps behind a supervisor's prefix such as `web.1 | ` or `[web] `.
fn starts_record(line: &str, start: &str) -> bool {
    line.match_indices(start).any(|(at, _)| {
        let prefix = line[..at].trim_end();
        at == 0 || prefix.ends_with(['|', ']'])
    })
}

/// `==12==ERROR: AddressSanitizer: heap-use-after-free`, `WARNING: ThreadSanitizer: data race`.
fn is_sanitizer_headline(line: &str) -> bool {
    let before = line.split_once("Sanitizer: ").and_then(|(before, _)| before.rsplit_once(": "));
    before.is_some_and(|(level, tool)| {
        (level.ends_with("ERROR") || level.ends_with("WARNING")) && !tool.contains(' ')
    })
}

/// `store.c:12:5: runtime error: signed integer overflow`.
fn is_undefined_behaviour(line: &str) -> bool {
    let Some((place, _)) = line.split_once(": runtime error: ") else { return false };
    let mut parts = place.rsplitn(3, ':');
    parts.by_ref().take(2).all(is_number) && parts.next().is_some_and(|file| file.contains('.'))
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// The form of a log line that a user's pattern matches. The pattern may ignore escape sequences, or spell them out.
pub fn matching_form<'a>(pattern: &Regex, line: &'a str) -> Option<Cow<'a, str>> {
    let plain = without_colours(line);
    if pattern.is_match(&plain) {
        return Some(plain);
    }
    (plain != line && pattern.is_match(line)).then_some(Cow::Borrowed(line))
}

/// A report in a log.
#[derive(Debug)]
pub struct Report<'a> {
    pub form: &'static Form,
    /// Its first line, its message and its stack trace.
    lines: Vec<&'a str>,
}

impl<'a> Report<'a> {
    /// The reports of a log, in order.
    pub fn all(log: &'a str) -> impl Iterator<Item = Report<'a>> {
        let mut log = log.lines().peekable();
        std::iter::from_fn(move || {
            let (first, form) = log.find_map(|line| Some((line, Form::of(line)?)))?;
            let mut lines = vec![first];
            if form.message == Message::SecondLine && without_colours(first).ends_with(':') {
                lines.extend(log.next_if(|line| !is_crash(line)));
            }
            // Threads of Python's `socketserver` print rules between the lines of each other's tracebacks.
            let is_rule =
                |line: &str| form.message == Message::AfterStack && line.starts_with("-----");
            let is_stack =
                |line: &&str| line.starts_with([' ', '\t']) || is_go_stack(line) || is_rule(line);
            lines.extend(std::iter::from_fn(|| {
                log.next_if(|line| is_stack(line) && !is_crash(line))
            }));
            if form.message == Message::AfterStack {
                lines.extend(log.next_if(|line| !is_crash(line)));
            }
            Some(Report { form, lines })
        })
    }

    /// The report in one line.
    pub fn headline(&self) -> String {
        let lines = match self.form.message {
            Message::SecondLine if without_colours(self.lines[0]).ends_with(':') => {
                &self.lines[..self.lines.len().min(2)]
            }
            Message::AfterStack => &self.lines[self.lines.len() - 1..],
            Message::FirstLine | Message::SecondLine => &self.lines[..1],
        };
        let lines: Vec<_> = lines.iter().map(|line| without_colours(line.trim_start())).collect();
        lines.join(" ")
    }

    pub fn is_allowed(&self, allowed: &[Regex]) -> bool {
        let matches = |line: &str| allowed.iter().any(|pattern| pattern.is_match(line));
        self.lines.iter().any(|line| matches(&without_colours(line)))
    }
}

/// The first error of a log that is not allowed: a line of the level `ERROR` or above, or else a report.
pub fn first_error(log: &str, allowed: &[Regex]) -> Option<String> {
    const LEVELS: [&str; 3] = ["ERROR", "CRITICAL", "FATAL"];
    let is_error = |line: &Cow<'_, str>| {
        let has_level = line
            .split(|c: char| !c.is_alphanumeric() && c != '_')
            .any(|word| LEVELS.contains(&word));
        let has_label =
            ["rror: ", "level=error", "\"level\":\"error\""].iter().any(|it| line.contains(it));
        (has_level || has_label) && !allowed.iter().any(|pattern| pattern.is_match(line))
    };
    let report = || Report::all(log).find(|report| !report.is_allowed(allowed));
    let line = log.lines().map(without_colours).find(is_error);
    line.map(Cow::into_owned).or_else(|| Some(report()?.headline()))
}

fn is_crash(line: &str) -> bool {
    Form::of(line).is_some_and(|form| form.is_crash)
}

/// Go does not indent all lines of its stack traces.
fn is_go_stack(line: &str) -> bool {
    let is_call = line.ends_with(')')
        && line.split('(').next().is_some_and(|name| name.contains('.') && !name.contains(' '));
    line.is_empty() || is_call || line.contains("goroutine ") && line.ends_with(':')
}

/// Finds the first crash in the log of a node while it is written, since only the end of a log is kept.
#[derive(Debug, Default)]
pub struct CrashScanner {
    is_on: bool,
    allowed: Vec<Regex>,
    /// The log from the first line of a crash report. Only the following lines decide whether it is allowed.
    suspect: Option<(Nanos, String)>,
    found: Option<Crash>,
}

impl CrashScanner {
    /// # Panics
    /// If a pattern is invalid, which [`Plan::check`](chaos_plan::plan::Plan::check) rules out.
    pub fn new(setting: &LoggedCrashes) -> CrashScanner {
        let allowed = setting.allowed().expect("the plan was checked");
        CrashScanner { is_on: setting.fail(), allowed, ..CrashScanner::default() }
    }

    /// Reads a line. With `is_excused` a crash that starts there does not count.
    pub fn line(&mut self, now: Nanos, line: &str, is_excused: impl FnOnce() -> bool) {
        if !self.is_on || self.found.is_some() {
            return;
        }
        if is_crash(line) {
            self.decide();
            self.suspect = (!is_excused()).then(|| (now, String::new()));
        }
        if let Some((_, excerpt)) = &mut self.suspect
            && excerpt.len() < EXCERPT
        {
            excerpt.push_str(&line[..line.floor_char_boundary(EXCERPT)]);
            excerpt.push('\n');
        }
    }

    /// The first crash that is not allowed.
    pub fn take(&mut self) -> Option<Crash> {
        self.decide();
        self.found.take()
    }

    fn decide(&mut self) {
        let Some((time, excerpt)) = self.suspect.take().filter(|_| self.found.is_none()) else {
            return;
        };
        if !Report::all(&excerpt).next().is_some_and(|report| report.is_allowed(&self.allowed)) {
            let (status, last_words) = (crate::stored::logged(), excerpt.trim_end().to_owned());
            self.found = Some(Crash { time, status, last_words });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{CrashScanner, Report};
    use chaos_node::Nanos;
    use chaos_plan::plan::LoggedCrashes;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    const PANIC: &str = "thread 'raft' panicked at src/node.rs:1:1:\nlog has a hole";
    const GO: &str =
        "panic: no leader\n\ngoroutine 7 [running]:\nmain.(*Node).step(0x1)\n\t/src/node.go:9 +0x1";

    /// The line at which the scanner finds a crash.
    fn crash(setting: &LoggedCrashes, log: &str) -> Option<u64> {
        let mut scanner = CrashScanner::new(setting);
        (0..).zip(log.lines()).for_each(|(at, line)| scanner.line(Nanos(at), line, || false));
        scanner.take().map(|crash| crash.time.0)
    }

    fn allow(pattern: &str) -> LoggedCrashes {
        LoggedCrashes::Except { allow: vec![pattern.to_owned()] }
    }

    #[test]
    fn crashes_of_common_runtimes_are_found() {
        let cases = [
            ("rust-panic", PANIC),
            ("rust-panic", "thread 'tokio-runtime-worker' (41) panicked at src/a.rs:3:5:\nx"),
            ("rust-panic", "thread '<unnamed>' panicked at 'no leader', src/a.rs:3:5"),
            ("rust-panic", "12:00:01 \x1b[31mERROR\x1b[0m panicked at src/a.rs:3:5: no leader"),
            ("go-panic", GO),
            ("go-panic", "12:00:01 web.1  | panic: send on closed channel"),
            ("go-panic", "\x1b[1;31mpanic: \x1b[0mboom"),
            ("fatal-error", "fatal error: concurrent map writes"),
            ("fatal-error", "terminate called after throwing an instance of 'std::out_of_range'"),
            ("data-race", "WARNING: DATA RACE\r\nWrite at 0x00c0 by goroutine 7:"),
            ("sanitizer", "==12==ERROR: AddressSanitizer: heap-use-after-free on address 0x60"),
            ("sanitizer", "WARNING: ThreadSanitizer: data race (pid=9)"),
            ("sanitizer", "src/store.c:12:5: runtime error: signed integer overflow"),
            ("assertion", "store: store.c:12: put: Assertion `size > 0' failed."),
            ("assertion", "Assertion failed: size > 0 (store.c: put: 12)"),
        ];
        for (name, log) in cases {
            assert_eq!(Report::all(log).next().map(|it| it.form.name), Some(name), "{log}");
            assert_eq!(
                crash(&LoggedCrashes::default(), &format!("up\n{log}\nok")),
                Some(1),
                "{log}"
            );
            assert_eq!(crash(&LoggedCrashes::Fail(false), log), None);
        }
    }

    #[test]
    fn exceptions_are_only_warnings() {
        let python = "Exception in thread Thread-1:\nTraceback (most recent call last):\n  File \"a.py\"\nKeyError: 'x'";
        let cases = [
            (python, "KeyError: 'x'"),
            (
                "Traceback (most recent call last):\n  File \"a.py\"\n----------\nOSError: 5",
                "OSError: 5",
            ),
            ("Exception in thread \"io\" java.lang.Error\n\tat A.b(A.java:1)", "java.lang.Error"),
            ("2026/01/01 http: panic serving 10.0.0.254:1: runtime error: nil map", "nil map"),
            ("Assertion failed: stock is negative", "negative"),
        ];
        for (log, end) in cases {
            assert!(
                Report::all(log).next().is_some_and(|it| it.headline().ends_with(end)),
                "{log}"
            );
            assert_eq!(crash(&LoggedCrashes::default(), log), None, "{log}");
        }
    }

    #[test]
    fn ordinary_lines_are_no_reports() {
        let log = "ERROR: client went away\nconfig: abort_on_panic: false\nINFO on panic: restart\n\
                   a.c:1:10: fatal error: x.h: No such file\nnon-fatal error: retrying\n\
                   12:00:01: runtime error: script\nbuilt with AddressSanitizer: no";
        assert_eq!(Report::all(log).count(), 0);
    }

    #[test]
    fn a_pattern_allows_a_crash_by_its_place_message_or_stack() {
        for (pattern, log) in [("node.rs", PANIC), ("a hole$", PANIC), (r"node\.go", GO)] {
            assert_eq!(crash(&allow(pattern), log), None, "{pattern}");
            let another = format!("{log}\nok\nfatal error: all goroutines are asleep");
            assert_eq!(crash(&allow(pattern), &another), Some(log.lines().count() as u64 + 1));
        }
        assert_eq!(crash(&allow("refused"), &format!("{PANIC}\nconnection refused")), Some(0));
        let first_counts = format!("{GO}\n{PANIC}");
        assert_eq!(crash(&allow("a hole"), &first_counts), Some(0));
    }

    #[test]
    fn an_excused_crash_does_not_count() {
        let mut scanner = CrashScanner::new(&LoggedCrashes::default());
        PANIC.lines().for_each(|line| scanner.line(Nanos(1), line, || true));
        assert_eq!(scanner.take(), None);
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn no_text_hides_a_crash(before in "(\x1b\\[|Traceback|panicked at |[ :m0-9é\n])*", after in "\\PC*") {
            let log = format!("{before}\n{PANIC}\n{after}");
            prop_assert!(crash(&LoggedCrashes::default(), &log).is_some());
            prop_assert!(Report::all(&log).any(|report| report.headline().contains("node.rs")));
        }
    }
}
