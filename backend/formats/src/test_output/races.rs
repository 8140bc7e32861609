//! Collects the reports of Go's race detector and of ThreadSanitizer.
//!
//! A program keeps running after such a report. If it is a server that a test starts and kills, no exit code shows the race.

use chaos_text::text::shortened;

const MAX_RACES: usize = 50;
const MAX_LINES: usize = 200;
const LONGEST_LINE: usize = 300;
const END_OF_REPORT: &str = "==================";
/// The directories of Go's own code, in which an access to a map or a slice is reported.
const RUNTIME: [&str; 4] = ["/src/runtime/", "/src/internal/", "/src/sync/", "/src/reflect/"];

/// A test that was running.
pub(super) struct Suspect {
    /// The index of its reader.
    pub(super) text: usize,
    pub(super) program: usize,
    pub(super) name: String,
}

pub(super) struct Race {
    pub(super) test: Option<Suspect>,
    pub(super) lines: Vec<String>,
}

#[derive(Default)]
pub(super) struct Races {
    pub(super) all: Vec<Race>,
    is_in_report: bool,
}

impl Races {
    pub(super) fn line(&mut self, line: &str, test: impl FnOnce() -> Option<Suspect>) {
        if line.ends_with("WARNING: DATA RACE")
            || line.contains("WARNING: ThreadSanitizer: data race")
        {
            self.is_in_report = self.all.len() < MAX_RACES;
            if self.is_in_report {
                self.all.push(Race { test: test(), lines: Vec::new() });
            }
        }
        self.is_in_report &= !line.ends_with(END_OF_REPORT);
        if let Some(race) = self.all.last_mut()
            && self.is_in_report
            && race.lines.len() < MAX_LINES
        {
            race.lines.push(shortened(line, LONGEST_LINE).into_owned());
        }
    }
}

impl Race {
    /// `data race between server.go:15 and server.go:17`
    pub(super) fn message(&self) -> String {
        let (mut places, mut is_in_access) = (Vec::new(), false);
        for line in &self.lines {
            let lower = line.to_lowercase();
            let is_access = ["read ", "write "].iter().any(|word| lower.contains(word));
            if is_access && lower.contains(" at 0x") && lower.contains(" by ") {
                is_in_access = true;
            } else if let Some(place) = source_line(line).filter(|_| is_in_access) {
                places.push(place);
                is_in_access = false;
            }
        }
        match places[..] {
            [later, earlier, ..] => format!("data race between {later} and {earlier}"),
            [only] => format!("data race at {only}"),
            [] => "data race".to_owned(),
        }
    }
}

/// The `file:line` of a stack frame outside the runtime.
fn source_line(frame: &str) -> Option<&str> {
    let is_place = |word: &&str| {
        word.split_once(':').is_some_and(|(file, line)| {
            file.contains('.') && line.starts_with(|first: char| first.is_ascii_digit())
        })
    };
    let path = frame.split_whitespace().find(is_place)?;
    let is_runtime = RUNTIME.iter().any(|directory| path.contains(directory));
    path.rsplit('/').next().filter(|_| !is_runtime)
}
