//! Recognizes commands that stop at a failure, although the summary of their runner looks complete.
//!
//! These signs do not show whether any test was left, so chaos assumes that one was.

/// Flags that mean the same to each runner that has them.
const FLAGS: [&str; 11] = [
    "-failfast",
    "-test.failfast",
    "--failfast",
    "--fail-fast",
    "--bail",
    "--exitfirst",
    "--stop-on-failure",
    "--stop-on-defect",
    "--gtest_fail_fast",
    "--max-failures",
    "-Dsurefire.skipAfterFailureCount",
];

#[derive(Default)]
pub(super) struct FailFast {
    pub(super) has_flag: bool,
    /// Whether Cargo or Maven has left out the test programs or modules after a failed one.
    pub(super) has_stopped_build: bool,
}

impl FailFast {
    pub(super) fn command(&mut self, script: &str) {
        self.has_flag |= script.split([';', '&', '|', '\n']).any(has_flag);
    }

    /// Reads a line that belongs to no runner.
    pub(super) fn line(&mut self, line: &str) {
        // npm and Yarn print the script that they run.
        if let Some(script) = line.strip_prefix("> ").or(line.strip_prefix("$ ")) {
            self.command(script);
        } else if let Some(error) = line.strip_prefix("error: ") {
            if error.contains("test failed, to rerun pass ") {
                self.has_stopped_build = true;
            } else if error.ends_with(" target failed:") || error.ends_with(" targets failed:") {
                // The summary of `--no-fail-fast`.
                self.has_stopped_build = false;
            }
        } else if line.starts_with("[INFO] ") && line.ends_with(". SKIPPED") {
            self.has_stopped_build = true;
        }
    }
}

fn has_flag(command: &str) -> bool {
    let words = command.split([' ', '\t', '=', '\'', '"', '(', ')']);
    let mut words = words.filter(|word| !word.is_empty()).peekable();
    let mut letter = None;
    while let Some(word) = words.next() {
        match word.rsplit('/').next() {
            Some("unittest") => letter = Some('f'),
            Some("pytest") => letter = Some('x'),
            Some("jest" | "mocha") => letter = Some('b'),
            _ => {}
        }
        // Short flags can be combined, as in `-vf`. In pytest's `-rx`, the letter is a value.
        let is_short = word.strip_prefix('-').zip(letter).is_some_and(|(flags, letter)| {
            flags.contains(letter) && flags.chars().all(|c| c == letter || "vqsbc".contains(c))
        });
        if (is_short || FLAGS.contains(&word)) && !matches!(words.peek(), Some(&("0" | "false"))) {
            return true;
        }
    }
    false
}
