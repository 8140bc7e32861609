//! `chaos init`: a first workload for the project in this directory.

mod client;
mod command;
mod containers;
mod migration;
mod openapi;
mod suite;
mod trial;

pub(super) use openapi::served::describe;

use super::args::InitArgs;
use super::exit::{Blame, ExitCode, Failure};
use super::say::say;
use crate::platform::compose::{self, Project};
use anyhow::{Context, anyhow};
use chaos::targets::Targets;
use chaos::text::one_line;
use chaos::workload::load;
use client::{Client, EXAMPLE, graphql_example};
use command::Commands;
use containers::Containers;
use openapi::served::Served;
use std::fs::{self, File};
use std::io::{self, IsTerminal, Write};
use std::path::{Path, PathBuf};
use suite::Suite;
use trial::Failed;
use trial::Trials;

const FILE: &str = "workload.yaml";
/// Directories of dependencies and builds.
const FOREIGN: [&str; 5] = ["node_modules", "site-packages", "target", "vendor", "venv"];

/// How the nodes of a project start.
enum Start {
    Containers(Containers),
    Commands(Commands),
}

/// What a workload checks, besides crashes and health.
enum Check {
    Client(Client),
    Suite(Suite),
    /// With the path of the project's GraphQL endpoint.
    Nothing(Option<String>),
}

/// The parts of a workload that work, or why it does not.
type Tried = Result<String, Failed>;

/// What a workload is written from.
struct Choice<'a> {
    /// A step of `setup`.
    migration: Option<String>,
    check: &'a Check,
    tried: Option<Tried>,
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
    let (clients, graphql) = clients(args, &start, tries.then_some(&trials), &mut notes)?;
    let suites = suite::propose(folder, start.project(), &mut notes);
    let suite = suites.first().map(Suite::yaml);
    let mut checks: Vec<Check> = clients.into_iter().map(Check::Client).collect();
    match start {
        Start::Containers(_) => checks.extend(suites.into_iter().map(Check::Suite)),
        Start::Commands(_) if checks.is_empty() => checks.push(Check::Client(ask_client(args)?)),
        Start::Commands(_) => {}
    }
    if checks.is_empty() {
        checks.push(Check::Nothing(graphql));
    }
    let migration = start.project().and_then(|project| migration::propose(folder, project));
    let trial = |migration: Option<&str>, check: &Check| {
        let works = || trials.works(&start.workload(migration, check));
        tries.then(|| {
            works().unwrap_or_else(|error| Err(Failed { why: error.to_string(), step: None }))
        })
    };
    let Choice { migration, check, tried } = choose(&checks, migration, trial, &mut notes);
    let text = start.workload(migration.as_deref(), check);
    match (load(FILE, &text, targets), &start) {
        // The workload stays right when the user has set a variable or changed the project.
        (Err(error), Start::Containers(_)) => {
            notes.extend(error.message.lines().map(|why| format!("it cannot run yet: {why}")));
        }
        (loaded, _) => drop(loaded.usage()?),
    }
    write(&format!("# chaos run {FILE} -n 10\n{text}")).context(FILE).unavailable()?;
    let advice = match check {
        Check::Client(_) => "compare its `client` with your server",
        Check::Suite(_) => "it runs your tests before, during and after the faults",
        Check::Nothing(_) => "add a `client` to check your data too",
    };
    let has_failed = matches!((&start, &tried), (Start::Containers(_), Some(Err(_))));
    let unused = suite.filter(|_| !matches!(check, Check::Suite(_)) && !has_failed);
    notes.extend(
        unused.map(|it| format!("instead of `client`, your suite can be the check: `tests: {it}`")),
    );
    report(&format!("wrote {FILE}: {advice}\n"), tried, &notes)
}

/// The clients that may fit, the best first, and the path of a GraphQL endpoint.
fn clients(
    args: &InitArgs,
    start: &Start,
    trials: Option<&Trials<'_>>,
    notes: &mut Vec<String>,
) -> Result<(Vec<Client>, Option<String>), Failure> {
    let folder = Path::new(".");
    let clients = match args.client.as_deref().map(str::trim).filter(|kind| !kind.is_empty()) {
        Some(kind) => vec![Client::of_kind(kind).usage()?],
        None => openapi::propose(folder, notes),
    };
    let Some(trials) = trials.filter(|_| clients.is_empty()) else { return Ok((clients, None)) };
    let any = Check::Client(Client::of_kind("kv").usage()?);
    match trials.served(&start.workload(None, &any)).unwrap_or_else(|it| Err(it.to_string())) {
        Ok(Served::OpenApi { path, root }) => {
            return Ok((openapi::clients(folder, &root, &format!("GET {path}"), notes), None));
        }
        Ok(Served::GraphQl { path }) => {
            notes.push(format!(
                "the project serves GraphQL at {path}: write a mutation as `submit` and a query as `confirm`, with \
                 `ok: {{ /errors: null }}`"
            ));
            return Ok((clients, Some(path)));
        }
        Ok(Served::Nothing) => {
            notes.push("the project serves no OpenAPI description at the usual paths".to_owned());
        }
        Err(why) => notes.push(why),
    }
    Ok((clients, None))
}

/// The first check that works, or else the first. There is at least one. Each other that fails gets a note.
fn choose<'a>(
    checks: &'a [Check],
    mut migration: Option<String>,
    trial: impl Fn(Option<&str>, &Check) -> Option<Tried>,
    notes: &mut Vec<String>,
) -> Choice<'a> {
    let mut failures: Vec<(&Check, Failed)> = Vec::new();
    for check in checks {
        let would_fail =
            |(other, why): &(&Check, Failed)| why.step.is_some() && other.login() == check.login();
        if failures.iter().any(would_fail) {
            continue;
        }
        let mut tried = trial(migration.as_deref(), check);
        if let Some(Err(why)) = &tried
            && let Some(step) = migration.take_if(|_| why.step == Some(1))
        {
            notes.push(format!("the migration `{step}` is left out, because it fails: {why}"));
            tried = trial(None, check);
        }
        match tried {
            Some(Err(why)) => failures.push((check, why)),
            tried => {
                notes.extend(failures.iter().map(|(better, why)| {
                    format!(
                        "a better check fails, so it is left out: {}: {why}",
                        better.beside(check)
                    )
                }));
                return Choice { migration, check, tried };
            }
        }
    }
    let (check, why) = failures.remove(0);
    notes.extend(
        failures
            .iter()
            .map(|(other, why)| format!("{} does not work either: {why}", other.beside(check))),
    );
    Choice { migration, check, tried: Some(Err(why)) }
}

impl Check {
    /// Its keys that the chosen check does not have.
    fn beside(&self, chosen: &Check) -> String {
        let is_own =
            |rule: &&String| !matches!(chosen, Check::Client(it) if it.rules.contains(rule));
        match self {
            Check::Client(client) => {
                Vec::from_iter(client.rules.iter().filter(is_own).map(|it| format!("`{it}`")))
                    .join(", ")
            }
            Check::Suite(suite) => format!("`tests: {}`", suite.yaml()),
            Check::Nothing(_) => "the start".to_owned(),
        }
    }

    /// Its steps of `setup`.
    fn login(&self) -> &[String] {
        match self {
            Check::Client(Client { login: Some(login), .. }) => &login.steps,
            _ => &[],
        }
    }
}

/// A workload that does not work gives the exit code of an unknown verdict.
fn report(head: &str, tried: Option<Tried>, notes: &[String]) -> Result<ExitCode, Failure> {
    let notes: String = notes.iter().map(|note| format!("note     {}\n", one_line(note))).collect();
    let (result, next, code) = match tried {
        None => (String::new(), format!("chaos run {FILE} -n 10"), ExitCode::Valid),
        Some(Ok(parts)) => (
            format!("works    {parts}, without faults\n"),
            format!("chaos run {FILE} -n 10"),
            ExitCode::Valid,
        ),
        Some(Err(Failed { why, .. })) => (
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
                let guess = command::guess(folder, notes).usage()?;
                if guess.is_none()
                    && let Some(found) = Containers::below(folder, notes).usage()?
                {
                    return Ok(Start::Containers(found));
                }
                answer(given, "Which command starts your server?", &guess.unwrap_or_default())?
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

    fn project(&self) -> Option<&Project> {
        match self {
            Start::Containers(Containers::Compose(project)) => Some(project),
            _ => None,
        }
    }

    fn workload(&self, migration: Option<&str>, check: &Check) -> String {
        let steps = migration.into_iter().chain(check.login().iter().map(String::as_str));
        let steps: String = steps.map(|step| format!("    - {step}\n")).collect();
        let setup = if steps.is_empty() { steps } else { format!("  setup:\n{steps}") };
        let keys = setup
            + &match check {
                Check::Client(client) => client.keys(),
                Check::Suite(suite) => suite.keys(),
                Check::Nothing(None) => EXAMPLE.to_owned(),
                Check::Nothing(Some(path)) => graphql_example(path),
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

/// The directories below a folder that hold its own files, in order.
fn subfolders(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let is_own = |entry: &fs::DirEntry| {
        let name = entry.file_name().to_string_lossy().into_owned();
        entry.file_type().is_ok_and(|it| it.is_dir())
            && !name.starts_with('.')
            && !FOREIGN.contains(&&*name)
    };
    let mut all: Vec<PathBuf> = entries.filter(is_own).map(|entry| entry.path()).collect();
    all.sort();
    all
}

/// The regular files in a folder, in order.
fn files(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let mut all: Vec<PathBuf> = entries.map(|it| it.path()).filter(|it| it.is_file()).collect();
    all.sort();
    all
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
    use super::client::{Client, Login};
    use super::{Check, choose};
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;
    use std::cell::Cell;

    #[test]
    fn a_setup_that_failed_is_not_tried_again() {
        let login = Some(Login { steps: vec!["POST /login".to_owned()], header: String::new() });
        let client = || Check::Client(Client { login: login.clone(), ..Client::new("kv", vec![]) });
        let (checks, boots) = ([client(), client(), Check::Nothing(None)], Cell::new(0));
        let trial = |migration: Option<&str>, check: &Check| {
            boots.set(boots.get() + 1);
            let works = migration.is_none() && check.login().is_empty();
            Some(if works {
                Ok(String::new())
            } else {
                Err(super::Failed { why: "no".to_owned(), step: Some(1) })
            })
        };
        let mut notes = Vec::new();
        let choice = choose(&checks, Some("migrate".to_owned()), trial, &mut notes);
        assert!(matches!(choice.check, Check::Nothing(_)) && choice.migration.is_none());
        assert_eq!((boots.get(), notes.len()), (3, 2));
    }

    #[test]
    fn a_weaker_check_is_not_chosen_in_silence() {
        let client =
            |until: &str| Check::Client(Client::new("submit", vec!["submit".into(), until.into()]));
        let (checks, mut notes) = ([client("done"), client("stored")], Vec::new());
        let trial = |_: Option<&str>, check: &Check| {
            Some(if std::ptr::eq(check, &checks[0]) {
                Err(super::Failed { why: "pending".into(), step: None })
            } else {
                Ok(String::new())
            })
        };
        assert!(std::ptr::eq(choose(&checks, None, trial, &mut notes).check, &checks[1]));
        assert_eq!(notes, ["a better check fails, so it is left out: `done`: pending"]);
    }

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
