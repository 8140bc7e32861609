//! Gets structured results from the test runners under `chaos test`, also from behind `npm test` or `make`.
//!
//! Environment variables add a reporter to pytest, Jest, Vitest and Mocha, which appends JSON lines to a file. If a
//! command resets them, chaos parses its output instead. Maven and Gradle write JUnit XML by themselves. Go gets
//! `-count=1`, without which it repeats a cached result, and `-test.v`, which unlike `-v` only `go test` knows.

mod files;

pub(super) use files::{NamedReports, path_on_host};

use crate::test_output::{LARGEST_REPORT, REPORTERS, TestScanner};
use crate::{Arena, NodeCommand};
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

const EVENTS: &str = "events.jsonl";
/// pytest finds the plugin by its entry point. With `-p` it would fail if a script replaced `PYTHONPATH`.
const PACKAGE: &str = "chaos_reporter-1.dist-info";
const ENTRY_POINTS: &str = "[pytest11]\nchaos_reporter = chaos_reporter\n";
const METADATA: &str = "Metadata-Version: 2.1\nName: chaos-reporter\nVersion: 1\n";
/// How many directory levels below the working directory are searched for JUnit XML reports.
const DEEPEST: usize = 7;

pub(super) struct Reporters {
    directory: PathBuf,
    /// The working directory as the command sees it.
    project: PathBuf,
    go_flags: String,
}

impl Reporters {
    /// Adds the reporters to a command. Returns `None` and changes nothing unless its variable [`REPORTERS`] is 1.
    pub(super) fn add(
        command: &mut NodeCommand,
        directory: PathBuf,
        arena: &Arena,
    ) -> io::Result<Option<Reporters>> {
        if variable(command, REPORTERS).is_none_or(|it| it != "1") {
            return Ok(None);
        }
        let package = directory.join(PACKAGE);
        fs::create_dir_all(&package)?;
        // Remove the events of an earlier execution, because a suite runs more than once.
        let _ = fs::remove_file(directory.join(EVENTS));
        fs::write(package.join("entry_points.txt"), ENTRY_POINTS)?;
        fs::write(package.join("METADATA"), METADATA)?;
        fs::write(directory.join("chaos_reporter.py"), include_str!("chaos_reporter.py"))?;
        let script = directory.join("reporter.cjs");
        fs::write(&script, include_str!("reporter.cjs"))?;

        let require = format!("--require {}", serde_json::to_string(&script)?);
        for (name, separator, addition) in [
            ("NODE_OPTIONS", " ", require.as_ref()),
            ("PYTHONPATH", ":", directory.as_os_str()),
            // Makes pytest print the outcome of each test, in case the plugin does not load.
            ("PYTEST_ADDOPTS", " ", "-rfEps".as_ref()),
        ] {
            let parts: Vec<_> =
                variable(command, name).into_iter().chain([addition.to_owned()]).collect();
            command.env.retain(|it| it.0 != name);
            command.env.push((name.into(), parts.join(std::ffi::OsStr::new(separator))));
        }
        command.env.push(("CHAOS_TEST_EVENTS".into(), directory.join(EVENTS).into()));
        if variable(command, "NEXTEST_STATUS_LEVEL").is_none() {
            command.env.push(("NEXTEST_STATUS_LEVEL".into(), "skip".into()));
        }
        // Go uses the last value of a flag, so the user's flags come last and override ours.
        let mut flags = OsString::from("-count=1 -test.v");
        go_flags(command).iter().for_each(|it| flags.extend([" ".as_ref(), it.as_os_str()]));
        command.env.retain(|it| it.0 != "GOFLAGS");
        let go_flags = flags.to_string_lossy().into_owned();
        command.env.push(("GOFLAGS".into(), flags));
        Ok(Some(Reporters {
            directory,
            project: path_on_host(command, arena, Path::new("")),
            go_flags,
        }))
    }

    /// Passes the test results that the command has written to `scanner`.
    pub(super) fn read(&self, scanner: &mut TestScanner) {
        scanner.command(&self.go_flags);
        text(&self.directory.join(EVENTS)).lines().for_each(|line| scanner.event(line));
        // `METADATA` is rewritten before each execution, so its modification time is when this execution began.
        if scanner.expects_junit_xml()
            && let Some(began) = modified(&self.directory.join(PACKAGE).join("METADATA"))
        {
            files::read_conventional(&self.project, began, DEEPEST, scanner);
        }
    }
}

/// Adds the module `chaos_api` to the directory of the reporters, which is on Python's path. It is a plugin of pytest too.
pub(super) fn add_python_module(directory: &Path) -> io::Result<()> {
    fs::write(directory.join("chaos_api.py"), chaos_plan::PYTHON_MODULE)?;
    fs::write(
        directory.join(PACKAGE).join("entry_points.txt"),
        format!("{ENTRY_POINTS}chaos_api = chaos_api\n"),
    )
}

fn variable(command: &NodeCommand, name: &str) -> Option<OsString> {
    command.env.iter().rfind(|it| it.0 == name).map(|it| it.1.clone()).filter(|it| !it.is_empty())
}

/// The user's own Go flags. Setting `GOFLAGS` hides the flags that `go env -w` has saved, so those are read too.
fn go_flags(command: &NodeCommand) -> Option<OsString> {
    variable(command, "GOFLAGS").or_else(|| {
        let saved = text(&Path::new(&variable(command, "HOME")?).join(".config/go/env"));
        saved.lines().find_map(|line| line.strip_prefix("GOFLAGS=")).map(OsString::from)
    })
}

fn modified(path: &Path) -> Option<SystemTime> {
    path.metadata().and_then(|it| it.modified()).ok()
}

fn text(path: &Path) -> String {
    String::from_utf8_lossy_owned(bytes(path))
}

/// The content of a regular file, or else nothing. It reads one byte past the limit, to reveal a file that is too big.
fn bytes(path: &Path) -> Vec<u8> {
    let mut bytes = Vec::new();
    if path.is_file() {
        let _ = File::open(path)
            .and_then(|file| file.take(LARGEST_REPORT as u64 + 1).read_to_end(&mut bytes));
    }
    bytes
}
