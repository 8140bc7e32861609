//! `chaos init`: a first workload for the project in this directory.

mod client;
mod command;
mod containers;
mod openapi;
mod suite;
mod trial;

pub(super) use openapi::served::describe;

use super::args::InitArgs;
use super::exit::{Blame, ExitCode, Failure};
use super::say::say;
use crate::platform::compose;
use anyhow::{Context, anyhow};
use chaos::targets::Targets;
use chaos::text::one_line;
use chaos::workload::load;
use client::{Client, EXAMPLE};
use command::Commands;
use containers::Containers;
use std::fs::File;
use std::io::{self, IsTerminal, Write};
use std::path::Path;
use trial::Trials;

const FILE: &str = "workload.yaml";

/// How the nodes of a project start.
enum Start {
    Containers(Containers),
    Commands(Commands),
}

/// What a workload checks, besides crashes and health.
enum Check {
    Client(Client),
    Suite(String),
    Nothing,
}

pub(super) fn init(args: &InitArgs, targets: &Targets) -> Result<ExitCode, Failure> {
    let (trials, folder, mut notes) = (Trials { images: &args.images }, Path::new("."), Vec::new());
    if Path::new(FILE).exists() {
        let exists =
            || anyhow!("{FILE} exists already: run it with `chaos run {FILE}`, or remove it");
        let text = args
            .tries
            .then(|| read(Path::new(FILE)))
            .ok_or_else(exists)
            .usage()?
            .context(FILE)
            .usage()?;
        load(FILE, &text, targets).usage()?;
        return report("", Some(trials.works(&text).unavailable()?), &[]);
    }
    let start = Start::of(args, &mut notes)?;
    let tries =
        args.tries || is_confirmed("Start the project, to read its API and try the workload?")?;
    let mut clients = match args.client.as_deref().map(str::trim).filter(|kind| !kind.is_empty()) {
        Some(kind) => vec![Client::of_kind(kind).usage()?],
        None => openapi::propose(folder, &mut notes),
    };
    if clients.is_empty() && tries {
        let any = Check::Client(Client::of_kind("kv").usage()?);
        match trials
            .description(&start.workload(&any))
            .unwrap_or_else(|error| Err(error.to_string()))
        {
            Ok((path, root)) => {
                clients = openapi::clients(&root, &format!("GET {path}"), &mut notes);
            }
            Err(why) => notes.push(why),
        }
    }
    let suite = suite::propose(folder);
    let mut checks: Vec<Check> = clients.into_iter().map(Check::Client).collect();
    match start {
        Start::Containers(_) => checks.extend(suite.clone().map(Check::Suite)),
        Start::Commands(_) if checks.is_empty() => checks.push(Check::Client(ask_client(args)?)),
        Start::Commands(_) => {}
    }
    let (check, tried) = choose(checks, |check| {
        let works =
            || trials.works(&start.workload(check)).unwrap_or_else(|error| Err(error.to_string()));
        tries.then(works)
    });
    let text = start.workload(&check);
    match (load(FILE, &text, targets), &start) {
        // The workload stays right when the user has set a variable or changed the project.
        (Err(error), Start::Containers(_)) => {
            notes.extend(error.message.lines().map(|why| format!("it cannot run yet: {why}")));
        }
        (loaded, _) => drop(loaded.usage()?),
    }
    write(&format!("# chaos run {FILE} -n 10\n{text}")).context(FILE).unavailable()?;
    let advice = match &check {
        Check::Client(_) => "compare its `client` with your server",
        Check::Suite(_) => "it runs your tests before, during and after the faults",
        Check::Nothing => "add a `client` to check your data too",
    };
    let unused = suite.filter(|_| !matches!(check, Check::Suite(_)));
    notes.extend(unused.map(|run| {
        format!("instead of `client`, your suite can be the check: `tests: {}`", scalar(&run))
    }));
    report(&format!("wrote {FILE}: {advice}\n"), tried, &notes)
}

/// The first check that works, or else the first, with the result of its trial if there was one.
fn choose(
    checks: Vec<Check>,
    trial: impl Fn(&Check) -> Option<Result<String, String>>,
) -> (Check, Option<Result<String, String>>) {
    let mut first = None;
    for check in checks {
        match trial(&check) {
            Some(Err(why)) => _ = first.get_or_insert((check, Some(Err(why)))),
            result => return (check, result),
        }
    }
    first.unwrap_or_else(|| (Check::Nothing, trial(&Check::Nothing)))
}

/// A workload that does not work gives the exit code of an unknown verdict.
fn report(
    head: &str,
    tried: Option<Result<String, String>>,
    notes: &[String],
) -> Result<ExitCode, Failure> {
    let notes: String = notes.iter().map(|note| format!("note     {}\n", one_line(note))).collect();
    let (result, next, code) = match tried {
        None => (String::new(), format!("chaos run {FILE} -n 10"), ExitCode::Valid),
        Some(Ok(parts)) => (
            format!("works    {parts}, without faults\n"),
            format!("chaos run {FILE} -n 10"),
            ExitCode::Valid,
        ),
        Some(Err(why)) => (
            format!("fails    {}\n", one_line(&why)),
            format!("edit {FILE}, then chaos init --try"),
            ExitCode::Unknown,
        ),
    };
    say(&format!("{head}{notes}{result}next     {next}\n"))?;
    Ok(code)
}

impl Start {
    fn of(args: &InitArgs, notes: &mut Vec<String>) -> Result<Start, Failure> {
        let folder = Path::new(".");
        let run = match args.run.as_deref() {
            Some(run) if !run.trim().is_empty() => run.trim().to_owned(),
            _ if let Some(found) =
                Containers::of(folder, args.compose.as_deref(), notes).usage()? =>
            {
                return Ok(Start::Containers(found));
            }
            given => {
                let guess = command::guess(folder, notes).usage()?.unwrap_or_default();
                answer(given, "Which command starts your server?", &guess)?
            }
        };
        if run.is_empty() {
            let more: String = notes.iter().map(|note| format!("; {note}")).collect();
            return Err(anyhow!(
                "nothing in this folder says how your server starts: add --run COMMAND{more}"
            ))
            .usage();
        }
        Ok(Start::Commands(Commands::of(folder, &run, notes)))
    }

    fn workload(&self, check: &Check) -> String {
        let keys = match check {
            Check::Client(client) => client.keys(),
            Check::Suite(run) => format!(
                "  # It finds the published ports on localhost.\n  tests: {}\n",
                scalar(run)
            ),
            Check::Nothing => EXAMPLE.to_owned(),
        };
        let is_redis = matches!(check, Check::Client(client) if client.is_redis());
        match self {
            Start::Containers(containers) => containers.workload(&keys, is_redis),
            Start::Commands(commands) => commands.workload(&keys),
        }
    }
}

fn ask_client(args: &InitArgs) -> Result<Client, Failure> {
    let question = format!("What is it most like: {}?", client::kinds().join(", "));
    Client::of_kind(&answer(args.client.as_deref(), &question, "kv")?).usage()
}

/// False without a terminal, because a start may build and pull images.
fn is_confirmed(question: &str) -> Result<bool, Failure> {
    Ok(io::stdin().is_terminal() && answer(None, question, "yes")?.starts_with(['y', 'Y']))
}

/// What the command line says, or else the user at a terminal, or else the guess.
fn answer(given: Option<&str>, question: &str, guess: &str) -> Result<String, Failure> {
    let mut line = given.unwrap_or_default().to_owned();
    if given.is_none() && io::stdin().is_terminal() {
        eprint!("{question} [{}] ", one_line(guess));
        io::stdin().read_line(&mut line).usage()?;
    }
    Ok(if line.trim().is_empty() { guess } else { line.trim() }.to_owned())
}

fn write(text: &str) -> io::Result<()> {
    File::create_new(FILE)?.write_all(text.as_bytes())
}

fn read(path: &Path) -> io::Result<String> {
    let text = compose::read_text(File::open(path)?)?;
    Ok(text.trim_start_matches('\u{feff}').to_owned())
}

/// Whether YAML needs an escape for it.
fn is_special(c: char) -> bool {
    c.is_control() || "\u{feff}\u{2028}\u{2029}".contains(c)
}

/// Any text as a YAML scalar on one line.
fn scalar(text: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "._-/".contains(c);
    let is_keyword = ["true", "false", "null", "yes", "no", "on", "off", "y", "n"]
        .contains(&text.to_ascii_lowercase().as_str());
    if text.starts_with(|c: char| c.is_ascii_alphabetic() || c == '/')
        && text.chars().all(is_plain)
        && !is_keyword
    {
        return text.to_owned();
    }
    if !text.contains(is_special) {
        return format!("'{}'", text.replace('\'', "''"));
    }
    let escape = |c| if is_special(c) { format!("\\u{:04x}", u32::from(c)) } else { c.to_string() };
    serde_json::Value::from(text).to_string().chars().map(escape).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn any_text_stays_one_scalar(text in "(null|1|[a/ :#'\"\\\\\n\u{85}\u{feff},{}é-]){0,6}") {
            let yaml = format!("{{ a: {} }}", super::scalar(&text));
            let read: serde_json::Value = serde_saphyr::from_str(&yaml).unwrap();
            prop_assert_eq!(read, serde_json::json!({ "a": text }));
        }
    }
}
