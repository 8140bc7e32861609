//! The log of a node: its last bytes, the times of its lines, and the lines that an invariant forbids.

use chaos_logs::crash_reports::matching_form;
use chaos_node::Nanos;
use chaos_plan::facts::log_times::LogTimes;
use chaos_plan::plan::ClusterSpec;
use regex_lite::Regex;

/// How many bytes of a log are kept at least. `chaos test` keeps more, because its log is the user's only evidence.
const MOST: usize = 1 << 20;
const MOST_OF_TEST: usize = 16 << 20;
/// The line that replaces the dropped beginning of a log.
const CUT: &str = "[chaos left out the beginning of this log]\n";

pub struct Log {
    bytes: Vec<u8>,
    most: usize,
    /// When each line was printed. `None` if some lines were collected only later, so that their times are unknown.
    pub(super) times: Option<LogTimes>,
    /// The patterns of `never_logged` that no line has matched yet.
    patterns: Vec<Regex>,
    /// For each `never_logged` pattern that has matched, the first matching line and its time.
    pub(super) matches: Vec<(Nanos, String)>,
}

impl Log {
    pub(super) fn new(spec: &ClusterSpec) -> Log {
        let patterns = spec.never_logged.iter().filter_map(|it| Regex::new(it).ok()).collect();
        let most = if spec.target.is_test() { MOST_OF_TEST } else { MOST };
        Log {
            bytes: Vec::new(),
            most,
            times: Some(LogTimes::default()),
            patterns,
            matches: Vec::new(),
        }
    }

    /// Appends whole lines after `prefix`. The `never_logged` patterns are matched without the prefix.
    pub fn add(&mut self, prefix: &str, bytes: &[u8], now: Nanos) {
        if !self.patterns.is_empty() {
            for line in String::from_utf8_lossy(bytes).lines() {
                self.patterns.retain(|pattern| {
                    let Some(form) = matching_form(pattern, line) else { return true };
                    self.matches.push((now, form.into_owned()));
                    false
                });
            }
            self.matches.dedup();
        }
        let known = self.bytes.len();
        self.bytes.extend(prefix.as_bytes());
        self.bytes.extend(bytes);
        if !prefix.is_empty() && !bytes.ends_with(b"\n") {
            self.bytes.push(b'\n');
        }
        if let Some(times) = &mut self.times {
            times.push(now, line_starts(&self.bytes, known));
        }
        // Truncate only at twice the limit, because each truncation copies all remaining bytes.
        if self.bytes.len() > 2 * self.most {
            self.bytes.splice(..self.bytes.len() - self.most, CUT.bytes());
            if let Some(times) = &mut self.times {
                times.keep_last(line_starts(&self.bytes, 0));
            }
        }
    }

    /// How many of the log's last lines may have been printed at `time` or later.
    pub fn lines_since(&self, time: Nanos) -> usize {
        self.times.as_ref().map_or(usize::MAX, |times| times.lines_since(time))
    }

    /// The end of the log, at most `most` bytes long.
    pub fn end(&self, most: usize) -> String {
        String::from_utf8_lossy(&self.bytes[self.bytes.len().saturating_sub(most)..]).into_owned()
    }
}

/// How many lines begin at this offset or later. A killed process may have left half a line before it.
fn line_starts(bytes: &[u8], from: usize) -> usize {
    (from..bytes.len()).filter(|at| *at == 0 || bytes[at - 1] == b'\n').count()
}
