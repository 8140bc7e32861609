//! Starts the program as a user does.

#![allow(dead_code, reason = "each test program uses a part of it")]

#[cfg(backend)]
pub(crate) mod images;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Output, Stdio};
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// The timeout for events that must happen.
pub(crate) const PATIENCE: Duration = Duration::from_secs(180);

/// A short workload without faults, and without a time bound that a busy machine could miss.
pub(crate) const CALM: &str = "target: raft\nnodes: 3\nduration: 300ms\nfaults: []\nrecovery: 5m\n";

/// The PostgreSQL server of Debian 12.
pub(crate) const POSTGRES: &str = "/usr/lib/postgresql/15/bin/postgres";

/// A temporary folder in which a test starts the program.
pub(crate) struct Home(TempDir);

impl Home {
    pub(crate) fn new() -> Home {
        Home(TempDir::with_prefix("chaos-cli-").expect("room for a folder"))
    }

    /// A folder with the workload `w.yaml`.
    pub(crate) fn with(workload: &str) -> Home {
        let home = Home::new();
        home.write("w.yaml", workload);
        home
    }

    /// A folder with copies of the files of a directory of the repository.
    pub(crate) fn like(directory: &str) -> Home {
        let (home, files) = (Home::new(), repository(directory).join("."));
        // A file that this process has open for writing cannot be executed by another test's child.
        let copied = Command::new("cp").arg("-r").arg(files).arg(home.path()).status();
        assert!(copied.expect("cp starts").success());
        home
    }

    /// Copies a program into it. While this process writes a file, the child of another test may inherit the descriptor,
    /// and executing the file then fails with ETXTBSY.
    pub(crate) fn install(&self, program: &Path, name: &str) -> PathBuf {
        let copy = self.path().join(name);
        assert!(Command::new("cp").arg(program).arg(&copy).status().expect("cp starts").success());
        copy
    }

    pub(crate) fn path(&self) -> &Path {
        self.0.path()
    }

    pub(crate) fn write(&self, name: &str, text: &str) -> PathBuf {
        let path = self.path().join(name);
        fs::write(&path, text).expect("room for a file");
        path
    }

    #[track_caller]
    pub(crate) fn read(&self, name: impl AsRef<Path>) -> String {
        let path = self.path().join(name);
        match fs::read_to_string(&path) {
            Ok(text) => text,
            Err(error) => panic!("{}: {error}", path.display()),
        }
    }

    /// The program with its arguments, not started yet.
    pub(crate) fn command(&self, args: &[&str]) -> Command {
        let mut command = Command::new(program());
        command.args(args).current_dir(self.path()).envs(ENVIRONMENT).stdin(Stdio::null());
        command
    }

    /// Runs the program until it exits.
    pub(crate) fn chaos(&self, args: &[&str]) -> Ended {
        self.command(args).output().expect("the program starts").into()
    }

    /// Runs the program with a cache of its own. The line is split at spaces, and `rest` is not.
    #[cfg(backend)]
    pub(crate) fn uncached(&self, line: &str, rest: &[&str]) -> Ended {
        let kernel = chaos_cli::exact::kernel::find(None).map_or_default(|kernel| kernel.path);
        let mut command = self.command(&line.split(' ').collect::<Vec<_>>());
        command
            .args(rest)
            .env("XDG_CACHE_HOME", self.path().join(".cache"))
            .env("CHAOS_CACHE_MB", "0");
        command.env("CHAOS_KERNEL", kernel).output().expect("the program starts").into()
    }

    /// Runs the program with a closed pipe as its standard output.
    pub(crate) fn with_closed_stdout(&self, args: &[&str]) -> Ended {
        let (reader, writer) = std::io::pipe().expect("a pipe");
        drop(reader);
        let mut command = self.command(args);
        command.stdout(writer).stderr(Stdio::piped());
        command.output().expect("the program starts").into()
    }

    /// Runs a command line that the program printed in a shell.
    pub(crate) fn shell(&self, line: &str) -> Ended {
        let line = line.strip_prefix("chaos ").expect("a command of chaos");
        let line = format!("exec '{}' {line}", program().display());
        let mut command = Command::new("sh");
        command.args(["-c", &line]).current_dir(self.path()).envs(ENVIRONMENT);
        command.output().expect("a shell").into()
    }

    /// The only campaign in this `--out` folder.
    pub(crate) fn campaign(&self, out: &str) -> PathBuf {
        let all = fs::read_dir(self.path().join(out)).expect("a folder of results");
        let all: Vec<PathBuf> = all.flatten().map(|entry| entry.path()).collect();
        assert_eq!(all.len(), 1, "one campaign: {all:?}");
        all[0].clone()
    }

    /// A file of that campaign's first run.
    #[track_caller]
    pub(crate) fn run_file(&self, out: &str, name: &str) -> String {
        self.read(self.campaign(out).join("runs/1").join(name))
    }

    /// The lines of that campaign's `runs.jsonl`.
    pub(crate) fn runs(&self, out: &str) -> Vec<serde_json::Value> {
        let text = fs::read_to_string(self.campaign(out).join("runs.jsonl")).expect("runs.jsonl");
        text.lines().map(|line| serde_json::from_str(line).expect("a whole line")).collect()
    }
}

/// With a fixed date, a seed gives the same exact run on any day.
pub(crate) const ENVIRONMENT: [(&str, &str); 2] =
    [("NO_COLOR", "1"), ("CHAOS_DATES_FROM", "2036-01-02")];

/// The sorted names of a folder's entries.
pub(crate) fn names(folder: &Path) -> Vec<String> {
    let all = fs::read_dir(folder).unwrap_or_else(|error| panic!("{}: {error}", folder.display()));
    let mut names: Vec<String> =
        all.flatten().map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
    names.sort();
    names
}

/// The program under test.
pub(crate) fn program() -> &'static Path {
    Path::new(env!("CARGO_BIN_EXE_chaos"))
}

/// A file of the repository.
pub(crate) fn repository(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(path)
}

/// The exit status and output of the program.
#[derive(Debug)]
pub(crate) struct Ended {
    pub(crate) status: ExitStatus,
    pub(crate) out: String,
    pub(crate) err: String,
}

impl From<Output> for Ended {
    fn from(output: Output) -> Ended {
        Ended {
            status: output.status,
            out: String::from_utf8_lossy(&output.stdout).into_owned(),
            err: String::from_utf8_lossy(&output.stderr).into_owned(),
        }
    }
}

impl Ended {
    /// Asserts the exit code.
    #[track_caller]
    pub(crate) fn code(self, expected: i32) -> Ended {
        assert_eq!(self.status.code(), Some(expected), "{self}");
        self
    }

    /// The last line, which sums a campaign up.
    pub(crate) fn last_line(&self) -> &str {
        self.out.lines().last().unwrap_or_default()
    }

    /// What was printed, without line breaks: the terminal wraps sentences.
    pub(crate) fn words(&self) -> String {
        self.out.split_whitespace().collect::<Vec<_>>().join(" ")
    }

    /// The report of `--format json`.
    pub(crate) fn json(&self) -> serde_json::Value {
        serde_json::from_str(&self.out).unwrap_or_else(|error| panic!("{error}: {self}"))
    }

    /// The command that repeats the first failure.
    pub(crate) fn replay(&self) -> &str {
        let replay = self.out.lines().find_map(|line| line.trim_start().strip_prefix("replay  "));
        replay.unwrap_or_else(|| panic!("no failure:\n{self}"))
    }
}

impl std::fmt::Display for Ended {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}\n--- stdout\n{}\n--- stderr\n{}", self.status, self.out, self.err)
    }
}

/// Asserts that the standard output has this text, wherever its lines wrap.
#[track_caller]
pub(crate) fn says(ended: &Ended, text: &str) {
    assert!(ended.words().contains(text), "{text}: {ended}");
}

/// Waits until the condition holds.
#[track_caller]
pub(crate) fn eventually(what: &str, mut holds: impl FnMut() -> bool) {
    let began = Instant::now();
    while !holds() {
        assert!(began.elapsed() < PATIENCE, "{what}: not within {PATIENCE:?}");
        std::thread::sleep(Duration::from_millis(5));
    }
}
