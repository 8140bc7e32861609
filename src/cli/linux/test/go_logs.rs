//! Finds the calls of `t.Log` in the sources of Go tests, because Go prints them exactly like those of `t.Error`.
//!
//! The sources are read when the tests are compiled, so that a later edit does not affect a saved run.

use crate::platform::test_output::GO_LOGS;
use std::fmt::Write;
use std::fs;
use std::path::Path;

/// Linux limits an argument to 128 KiB.
const MOST_BYTES: usize = 32 << 10;

/// The comment [`GO_LOGS`] for the packages in these directories. Empty if their tests log nothing.
pub(super) fn comment<'a>(directories: impl Iterator<Item = &'a str>) -> String {
    let mut places = String::new();
    for directory in directories {
        let pattern = format!("{}/*_test.go", glob::Pattern::escape(directory));
        for file in glob::glob(&pattern).into_iter().flatten().flatten() {
            add(&mut places, &file, &fs::read_to_string(&file).unwrap_or_default());
        }
    }
    if places.is_empty() { places } else { format!("{GO_LOGS}{places}") }
}

fn add(places: &mut String, file: &Path, source: &str) {
    // A line break would end the comment.
    let name = file.file_name().unwrap_or_default().to_string_lossy().replace('\n', " ");
    for (number, line) in (1..).zip(source.lines()) {
        let calls = |methods: &[&str]| methods.iter().any(|method| line.contains(method));
        let is_log = calls(&[".Log(", ".Logf("]) && !calls(&["t.Error", "t.Fatal", "t.Fail"]);
        if is_log && places.len() < MOST_BYTES {
            let _ = write!(places, "{name}:{number} ");
        }
    }
}
