//! Turns a test command into one that compiles nothing.
//!
//! `go test` and `cargo test` can start their test programs through a runner. So they run once on the host with `chaos capture`
//! as that runner, which only records each program with its arguments, directory and environment. The tools interpret their own
//! flags and configuration.

use super::build::{Build, read_by_cargo};
use super::{cache, go_logs};
use crate::campaign::{Blame, Failure};
use crate::cli::ExitCode;
use crate::cli::args::CaptureArgs;
use crate::cli::say::complain;
use crate::platform::process::find_program;
use crate::platform::test_output::{PACKAGE_HEADING, target};
use crate::shell::quoted;
use anyhow::{Context, anyhow};
use chaos::plan::template::ONLY_TEST;
use chaos_node::Nanos;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{self, Stdio};
use std::{env, fs, io};

/// The prefixes of variables that Cargo sets for tests, and that hold no secrets.
const OF_CARGO: [&str; 6] = [
    "CARGO_MANIFEST_",
    "CARGO_PKG_",
    "CARGO_BIN_EXE_",
    "CARGO_TARGET_TMPDIR",
    "OUT_DIR",
    "LD_LIBRARY_PATH",
];
/// These describe the one invocation of the tool: its shell, its job server, and a directory that Go deletes.
const TRANSIENT: [&str; 6] = ["_", "PWD", "OLDPWD", "SHLVL", "CARGO_MAKEFLAGS", "GOCOVERDIR"];
/// The longest that a run may take.
const DAY: Nanos = Nanos::from_secs(24 * 3600);
/// The flags with which a user selects Cargo's targets.
const TARGETS: [&str; 7] =
    ["--lib", "--bin", "--test", "--example", "--bench", "--all-targets", "--doc"];

/// A test program as its tool would start it.
#[derive(Serialize, Deserialize)]
struct Captured {
    directory: String,
    command: Vec<String>,
    variables: BTreeMap<String, String>,
}

/// `chaos capture`
pub(in crate::cli) fn capture(
    CaptureArgs { copy, records, mut command }: CaptureArgs,
) -> Result<ExitCode, Failure> {
    // These name files that Go deletes.
    command.retain(|word| {
        !["-test.coverprofile=", "-test.gocoverdir="].iter().any(|it| word.starts_with(it))
    });
    if copy {
        let name = Path::new(&command[0]).file_name().unwrap_or_default().to_string_lossy();
        let kept = fs::read(&command[0]).and_then(|bytes| cache::add(&name, &bytes));
        command[0] = kept
            .context("cannot copy the test program to the cache")
            .unavailable()?
            .display()
            .to_string();
    }
    let variables = crate::environment::variables().collect();
    let directory = env::current_dir().unavailable()?.display().to_string();
    let record = serde_json::to_vec(&Captured { directory, command, variables }).unavailable()?;
    // The names sort in the order of the calls. Go makes several at once.
    let earlier = fs::read_dir(&records).unavailable()?.count();
    fs::write(records.join(format!("{earlier:08}-{}", process::id())), record).unavailable()?;
    Ok(ExitCode::Valid)
}

/// What each run executes.
pub(super) struct Compiled {
    /// For a shell.
    pub(super) line: String,
    /// The time after which Go's programs will have given up by themselves.
    pub(super) timeout: Option<Nanos>,
    /// Whether its programs name each test. Those of Cargo may have a harness of their own.
    pub(super) is_verbose: bool,
    /// Whether its programs were built just now, so that an edit has no effect on them.
    pub(super) is_built: bool,
    /// Whether `cargo test` would also run doctests.
    pub(super) lacks_doctests: bool,
    /// The variables that the project's own code has read during the build.
    pub(super) read: BTreeSet<String>,
}

/// The kinds of test program that can run a single test.
#[derive(Clone, Copy)]
enum Harness {
    Go,
    Libtest,
}

/// `stated` names the variables of `--env`, which win over those of a tool.
pub(super) fn command(
    words: &[String],
    stated: &[&str],
    build: &Build,
) -> Result<Compiled, Failure> {
    if let Err(error) = find_program(&words[0]) {
        return match words {
            [line] if line.contains(char::is_whitespace) => Ok(Compiled {
                line: line.clone(),
                timeout: None,
                is_verbose: false,
                is_built: false,
                lacks_doctests: false,
                read: BTreeSet::new(),
            }),
            [first, ..] if first.contains('=') => {
                Err(anyhow!("`{first}` is no program: set a variable with `--env {first}`")).usage()
            }
            _ => Err(error).with_context(|| format!("cannot run `{}`", words[0])).usage(),
        };
    }
    let program = Path::new(&words[0]).file_name().unwrap_or_default().to_string_lossy();
    let is_built = ["go", "cargo"].contains(&&*program) && after_subcommand(words).is_some();
    let harness = match &*program {
        "cargo" if is_built => Some(Harness::Libtest),
        _ => (is_built || program.ends_with(".test")).then_some(Harness::Go),
    };
    let lacks_doctests = matches!(harness, Some(Harness::Libtest)) && !selects_targets(words);
    let programs = match (&*program, after_subcommand(words)) {
        ("go", Some(at)) => framed(&words[0], compiled(words, at, go, stated, build)?, build),
        ("cargo", Some(at)) => compiled(words, at, cargo, stated, build)?,
        _ => {
            let mut command = words.to_vec();
            // A test program of Go names the tests that pass only on request.
            if program.ends_with(".test") && !words.iter().any(|word| word.starts_with("-test.v")) {
                command.insert(1, "-test.v".to_owned());
            }
            // So does unittest.
            if words.windows(2).any(|it| it == ["-m", "unittest"])
                && !words.iter().any(|it| ["-v", "-q", "--quiet", "--"].contains(&&**it))
            {
                command.push("-v".to_owned());
            }
            vec![Captured { directory: ".".to_owned(), command, variables: BTreeMap::new() }]
        }
    };
    let mut line = script(&programs, harness).context("cannot write to the cache").unavailable()?;
    if matches!(harness, Some(Harness::Go)) {
        line += &go_logs::comment(programs.iter().map(|own| &*own.directory));
    }
    let timeouts = programs
        .iter()
        .flat_map(|it| &it.command)
        .filter_map(|it| it.strip_prefix("-test.timeout="));
    let timeout = timeouts.map(go_timeout).reduce(|sum, it| sum + it);
    let timeout = timeout.map(|it| (it + Nanos::from_secs(60)).min(DAY));
    let is_verbose = programs.iter().all(|it| {
        let last = it.command.iter().rev().find_map(|word| word.strip_prefix("-test.v="));
        last.is_some_and(|value| value != "false")
    });
    let read = match harness {
        Some(Harness::Libtest) => {
            read_by_cargo(programs.iter().map(|own| Path::new(&own.command[0])))
        }
        _ => BTreeSet::new(),
    };
    Ok(Compiled { line, timeout, is_verbose, is_built, lacks_doctests, read })
}

/// Runs all programs, each below the name of its package if there are several.
fn script(programs: &[Captured], harness: Option<Harness>) -> io::Result<String> {
    if let [only] = programs {
        return only.line(harness);
    }
    let (mut script, mut counts) = (String::new(), BTreeMap::<String, usize>::new());
    for program in programs {
        let package = program.package(harness)?;
        // A library and a binary of Cargo can have the same name. The library comes first.
        let heading = match *counts.entry(package.clone()).and_modify(|n| *n += 1).or_insert(1) {
            1 => format!("{PACKAGE_HEADING}{package}"),
            number => format!("{PACKAGE_HEADING}{package} #{number}"),
        };
        let (heading, line) = (quoted(&heading), program.line(harness)?);
        script += &format!("printf '%s\\n' {heading}; ({line}) || code=$?\n");
    }
    Ok(script + "exit ${code:-0}")
}

/// Since Go 1.20 a test program can mark its own lines, so that the output of a test is never taken for a result.
fn framed(go: &str, mut programs: Vec<Captured>, build: &Build) -> Vec<Captured> {
    let version = build.command(go).args(["env", "GOVERSION"]).output().map(|it| it.stdout);
    let version = String::from_utf8(version.unwrap_or_default()).unwrap_or_default();
    let minor =
        version.split(|c: char| !c.is_ascii_digit()).filter_map(|it| it.parse::<u32>().ok()).nth(1);
    if minor >= Some(20) {
        let words = programs.iter_mut().flat_map(|it| &mut it.command);
        words.filter(|it| *it == "-test.v=true").for_each(|it| "-test.v=test2json".clone_into(it));
    }
    programs
}

/// Where the arguments of the subcommand `test` begin. Go wants `-C DIR` before all of them.
fn after_subcommand(words: &[String]) -> Option<usize> {
    let is_value = |at: usize| ["-C", "--config", "--color", "-Z"].contains(&&*words[at - 1]);
    let at = (1..words.len()).find(|at| !words[*at].starts_with(['+', '-']) && !is_value(*at))?;
    let directory = words
        .get(at + 1)
        .map_or(0, |it| if it == "-C" { 2 } else { usize::from(it.starts_with("-C=")) });
    ["test", "t"].contains(&&*words[at]).then_some((at + 1 + directory).min(words.len()))
}

/// `1h30m0s`, where 0 means none.
fn go_timeout(text: &str) -> Nanos {
    let text = text.replace("ms", "z");
    let parts = text
        .split_inclusive(['h', 'm', 's', 'z'])
        .map(|part| part.replace('z', "ms").parse::<Nanos>().map(|it| it.min(DAY)));
    let sum: Nanos = parts.flatten().sum();
    if sum == Nanos::ZERO { DAY } else { sum }
}

/// Gives the user's arguments with those that make a tool use a runner. It gets chaos, and the directory for records.
type Runner = fn(&str, &str, &[String], &Build) -> Result<Vec<String>, Failure>;

#[allow(clippy::unnecessary_wraps, reason = "it is a `Runner`")]
fn go(
    chaos: &str,
    records: &str,
    arguments: &[String],
    build: &Build,
) -> Result<Vec<String>, Failure> {
    let quote =
        |word: &str| if word.contains('\'') { format!("\"{word}\"") } else { format!("'{word}'") };
    let mut words = vec![
        "-v".to_owned(),
        // It keeps the source lines. The user's own `-ldflags` come later, and win.
        "-ldflags=-s=false -w=false".to_owned(),
        format!("-exec={} capture --copy {} --", quote(chaos), quote(records)),
    ];
    // Go would empty the user's profile, although no test runs here.
    let profile = format!("-coverprofile={records}/profile");
    if build.variable("GOFLAGS").is_some_and(|flags| flags.contains("-coverprofile")) {
        words.push(profile.clone());
    }
    let mut arguments = arguments.iter();
    while let Some(word) = arguments.next() {
        let (flag, value) = word.split_once('=').map_or((&**word, None), |(a, b)| (a, Some(b)));
        let name = flag.trim_start_matches('-').trim_start_matches("test.");
        if flag.starts_with('-') && name == "coverprofile" {
            if value.is_none() {
                arguments.next();
            }
            words.push(profile.clone());
        } else {
            words.push(word.clone());
        }
    }
    Ok(words)
}

fn selects_targets(arguments: &[String]) -> bool {
    let mut own = arguments.iter().take_while(|word| *word != "--");
    own.any(|word| TARGETS.iter().any(|flag| word.starts_with(flag)))
}

fn cargo(
    chaos: &str,
    records: &str,
    arguments: &[String],
    build: &Build,
) -> Result<Vec<String>, Failure> {
    if arguments.iter().take_while(|word| *word != "--").any(|word| word == "--doc") {
        return Err(anyhow!("doctests are compiled each time that they run: leave `--doc` out"))
            .usage();
    }
    let host = build
        .command("rustc")
        .args(["--print", "host-tuple"])
        .output()
        .context("cannot run `rustc`")
        .unavailable()?;
    let host = String::from_utf8_lossy(&host.stdout).trim().to_owned();
    let host =
        if host.is_empty() { format!("{}-unknown-linux-gnu", env::consts::ARCH) } else { host };
    let runner = serde_json::json!([chaos, "capture", records, "--"]);
    // The first wins over a runner of the user's, and the second applies to `--target`.
    let words = [&*host, "'cfg(all())'"]
        .map(|target| format!("--config=target.{target}.runner={runner}"))
        .into_iter();
    let targets = (!selects_targets(arguments)).then(|| "--tests".to_owned());
    Ok(words.chain(targets).chain(arguments.iter().cloned()).collect())
}

/// The tool gets its runner before the word at `at`.
fn compiled(
    words: &[String],
    at: usize,
    runner: Runner,
    stated: &[&str],
    build: &Build,
) -> Result<Vec<Captured>, Failure> {
    // The records have the user's whole environment.
    let private = fs::Permissions::from_mode(0o700);
    let records = tempfile::Builder::new().permissions(private).tempdir().unavailable()?;
    let chaos = env::current_exe().unavailable()?;
    let (tool, arguments) = words.split_at(at);
    let name = tool.join(" ");
    complain(&format!("compiling the tests with `{name}`"));
    let mut command = build.command(&tool[0]);
    command.args(&tool[1..]).args(runner(
        &chaos.to_string_lossy(),
        &records.path().to_string_lossy(),
        arguments,
        build,
    )?);
    let output = command.stdin(Stdio::null()).stderr(Stdio::inherit()).output().unavailable()?;
    if !output.status.success() {
        let printed = String::from_utf8_lossy(&output.stdout);
        return Err(anyhow!(
            "`{name}` could not compile the tests ({})\n{}",
            output.status,
            printed.trim_end()
        ))
        .usage();
    }
    let files = fs::read_dir(records.path()).unavailable()?.flatten().map(|entry| entry.path());
    let read = |file| serde_json::from_slice(&fs::read(file).ok()?).ok();
    let mut programs: Vec<Captured> =
        BTreeSet::from_iter(files).into_iter().filter_map(read).collect();
    // Within a package Cargo's order stays: by the kind of target, and then by its name. The paths of its programs would
    // not do, because they have a hash of the version and the compiler.
    programs.sort_by(|one, other| one.directory.cmp(&other.directory));
    for program in &mut programs {
        program
            .variables
            .retain(|name, value| !stated.contains(&&**name) && is_added(name, value, build));
    }
    if programs.is_empty() { Err(anyhow!("`{name}` found no tests")).usage() } else { Ok(programs) }
}

fn is_of_cargo(name: &str) -> bool {
    OF_CARGO.iter().any(|it| name.starts_with(it))
}

/// Whether the tool has set a variable, rather than inherited it from chaos.
fn is_added(name: &str, value: &str, build: &Build) -> bool {
    let is_inherited = build.variable(name).is_some_and(|own| own == value);
    is_of_cargo(name) || !(is_inherited || TRANSIENT.contains(&name))
}

impl Captured {
    /// Its directory for Go, and its package and target for Cargo.
    fn package(&self, harness: Option<Harness>) -> io::Result<String> {
        if let (Some(Harness::Libtest), Some(package)) =
            (harness, self.variables.get("CARGO_PKG_NAME"))
        {
            return Ok(format!("{package}::{}", target(&self.command[0])));
        }
        let (here, directory) = (env::current_dir()?, Path::new(&self.directory));
        let relative = directory.trim_prefix(&here).to_string_lossy();
        Ok(if relative.is_empty() { ".".to_owned() } else { relative.into_owned() })
    }

    /// The arguments that select a test if [`ONLY_TEST`] is set. They would override a filter for subtests.
    fn selection(&self, harness: Harness) -> Option<String> {
        let arguments = &self.command[1..];
        let is_filter = |word: &String| word.starts_with("-test.run");
        let filters = arguments.iter().skip_while(|word| !is_filter(word));
        let words = match harness {
            Harness::Go if filters.take(2).any(|word| word.contains('/')) => return None,
            Harness::Go => format!(r#""-test.run=^${ONLY_TEST}\$""#),
            Harness::Libtest if arguments.iter().any(|word| word == "--exact") => return None,
            Harness::Libtest => format!(r#"--exact "${ONLY_TEST}""#),
        };
        Some(format!("${{{ONLY_TEST}:+{words}}}"))
    }

    /// Each run saves this line. A tool's configuration may hold secrets, so a script in the cache sets its variables.
    /// A run finds the secrets to hide in that script, as in any other that its command names.
    fn line(&self, harness: Option<Harness>) -> io::Result<String> {
        let (mut public, mut private) = (Vec::new(), Vec::new());
        for (name, value) in &self.variables {
            let list = if is_of_cargo(name) || name == "PATH" { &mut public } else { &mut private };
            list.push(quoted(&format!("{name}={value}")).to_string());
        }
        let mut words = Vec::new();
        if !private.is_empty() {
            let script = format!("exec env {} \"$@\"\n", private.join(" "));
            let script = cache::add("env.sh", script.as_bytes())?;
            words.push(format!("sh {}", quoted(&script.to_string_lossy())));
        }
        if !public.is_empty() {
            words.push(format!("env {}", public.join(" ")));
        }
        words.extend(self.command.iter().map(|word| quoted(word).to_string()));
        words.extend(harness.and_then(|harness| self.selection(harness)));
        Ok(format!("cd {} || exit 127; exec {}", quoted(&self.directory), words.join(" ")))
    }
}

#[cfg(test)]
mod tests {
    use super::{DAY, Nanos, after_subcommand, go_timeout};

    #[test]
    fn the_subcommand_is_found_among_flags() {
        let at =
            |line: &str| after_subcommand(&line.split(' ').map(str::to_owned).collect::<Vec<_>>());
        let lines = [
            "go test -run X",
            "go test -C d .",
            "cargo +beta --locked t",
            "go -C test vet",
            "cargo run test",
        ];
        assert_eq!(lines.map(at), [Some(2), Some(4), Some(4), None, None]);
    }

    #[test]
    fn timeouts_of_go_are_read() {
        let expected =
            [Nanos::from_secs(5400), Nanos::from_millis(1500), Nanos::from_millis(20), DAY];
        assert_eq!(["1h30m0s", "1.5s", "20ms", "0s"].map(go_timeout), expected);
    }
}
