//! `chaos init`: a first workload for the project in this directory.
//!
//! [`Start`] finds how its nodes start. Each detector of what to check (`examples`, `client`, `openapi` and `suite`)
//! proposes [`Candidate`]s. They are tried in order, and only the chosen one becomes text.

mod candidate;
mod client;
mod command;
mod containers;
mod describe;
mod examples;
mod migration;
mod openapi;
mod suite;
mod trial;
mod yaml;

pub(super) use describe::describe;

use super::args::InitArgs;
use super::exit::{Blame, ExitCode, Failure};
use super::say::{complain, say};
use crate::platform::compose::{self, Project};
use crate::shell::quoted;
use anyhow::{Context, anyhow};
use candidate::{Candidate, Check, choose};
use chaos::targets::Targets;
use chaos::text::one_line;
use chaos::workload::load;
use client::{EXAMPLE, graphql_example};
use command::Commands;
use containers::Containers;
use examples::Examples;
use openapi::served::Served;
use serde_json::{Value, json};
use std::fs::{self, File};
use std::io::{self, IsTerminal, Write};
use std::path::{Path, PathBuf};
use trial::{Failed, Trials, Tried, Works};

const FILE: &str = "workload.yaml";
/// Directories of dependencies and builds.
const FOREIGN: [&str; 5] = ["node_modules", "site-packages", "target", "vendor", "venv"];

/// How the nodes of a project start.
enum Start {
    Containers(Containers),
    Commands(Commands),
}

pub(super) fn init(args: &InitArgs, targets: &Targets) -> Result<ExitCode, Failure> {
    let (trials, folder, mut notes) = (Trials { args, targets }, Path::new("."), Vec::new());
    let examples = Examples::of(&args.curl).usage()?;
    examples.iter().flat_map(|it| &it.skipped).for_each(|why| complain(&one_line(why)));
    notes.extend(examples.as_ref().and_then(Examples::left_out));
    if Path::new(FILE).exists() {
        return existing(&trials, examples.as_ref(), notes);
    }
    let start = Start::of(args, &mut notes)?;
    if !args.without.is_empty() && start.project().is_none() {
        return Err(anyhow!("--without names services of a Compose project, and none was found"))
            .usage();
    }
    let tries = args.tries
        || args.exact
        || examples.is_some()
        || is_confirmed("Start the project, to read its API and try the workload?")?;
    let base = start.workload(args, examples.as_ref().and_then(Examples::port));
    let mut migration = start.project().and_then(|project| migration::propose(folder, project));
    let (mut checks, graphql) = match &examples {
        Some(examples) => match trials.learn(&base, &mut migration, examples, &mut notes) {
            Ok(client) => (vec![client], None),
            Err(why) => return report_examples(&why, &notes),
        },
        None => clients(args, &base, tries.then_some(&trials), &mut notes)?,
    };
    let suites = if examples.is_some() {
        Vec::new()
    } else {
        suite::propose(folder, start.project(), &mut notes)
    };
    match start {
        Start::Containers(_) => checks.extend(suites.iter().map(suite::Suite::candidate)),
        Start::Commands(_) if checks.is_empty() => checks.push(ask_client(args)?),
        Start::Commands(_) => {}
    }
    let mut candidates = Vec::from_iter(checks.iter().map(|check| base.clone().and(check)));
    if candidates.is_empty() {
        candidates.push(base);
    }
    let (chosen, tried) = if tries {
        let (chosen, tried) = choose(&candidates, migration, |it| trials.works(it), &mut notes);
        (chosen, Some(tried))
    } else {
        (candidates[0].after(migration.as_ref()), None)
    };
    notes.extend_from_slice(&chosen.evidence);
    let advice = save(&chosen, graphql.as_deref(), &start, targets, &mut notes)?;
    let has_failed = matches!((&start, &tried), (Start::Containers(_), Some(Err(_))));
    if let Some(suite) = suites.first()
        && !matches!(chosen.check, Some(Check::Suite(_)))
        && !has_failed
    {
        notes.push(format!(
            "instead of `client`, your suite can be the check: `{}`",
            suite.candidate().checks().concat()
        ));
    }
    report(args, &format!("wrote {FILE}: {advice}\n"), tried, &notes)
}

/// Writes the workload. Returns what to do with it.
fn save(
    chosen: &Candidate,
    graphql: Option<&str>,
    start: &Start,
    targets: &Targets,
    notes: &mut Vec<String>,
) -> Result<&'static str, Failure> {
    let (advice, example) = match chosen.check {
        Some(Check::Http { .. } | Check::Redis) => {
            ("compare its `client` with your server", String::new())
        }
        Some(Check::Suite(_)) => {
            ("it runs your tests before, during and after the faults", String::new())
        }
        None => (
            "add a `client` to check your data too, or let `chaos init --curl` derive one",
            graphql.map_or(EXAMPLE.to_owned(), graphql_example),
        ),
    };
    let text = yaml::document(&chosen.workload(), &example);
    match (load(FILE, &text, targets), start) {
        // The workload stays right when the user has set a variable or changed the project.
        (Err(error), Start::Containers(_)) => {
            notes.extend(error.message.lines().map(|why| format!("it cannot run yet: {why}")));
        }
        (loaded, _) => drop(loaded.usage()?),
    }
    write(&format!("# chaos run {FILE} -n auto\n{text}")).context(FILE).unavailable()?;
    Ok(advice)
}

/// Tries the workload that is there, or prints a client for it. The file stays as it is.
fn existing(
    trials: &Trials<'_>,
    examples: Option<&Examples>,
    mut notes: Vec<String>,
) -> Result<ExitCode, Failure> {
    let args = trials.args;
    if !args.tries && !args.exact && examples.is_none() {
        return Err(anyhow!("{FILE} exists already: run it with `chaos run {FILE}`, or remove it"))
            .usage();
    } else if !args.without.is_empty() || args.patience.is_some() {
        return Err(anyhow!("{FILE} exists already: set `without` or `patience` in its target"))
            .usage();
    }
    let text = read(Path::new(FILE)).context(FILE).usage()?;
    if examples.is_none() {
        load(FILE, &text, trials.targets).usage()?;
    }
    let mut workload = openapi::parse(&text).map_err(|why| anyhow!("{FILE}: {why}")).usage()?;
    let Some(examples) = examples else {
        return report(args, "", Some(trials.works(&workload)), &[]);
    };
    let target = workload.get_mut("target").and_then(Value::as_object_mut);
    let target = target
        .with_context(|| format!("{FILE} has no `target` with `run` or `compose`"))
        .usage()?;
    target.retain(|key, _| !["client", "api", "tests"].contains(&key.as_str()));
    let base = Candidate::starting(workload);
    match trials.learn(&base, &mut None, examples, &mut notes) {
        Ok(client) => {
            let head = format!(
                "add these keys to the target of {FILE}:\n\n{}\n",
                yaml::document(&client.workload(), "")
            );
            notes.extend_from_slice(&client.evidence);
            report(args, &head, Some(trials.works(&base.and(&client).workload())), &notes)
        }
        Err(why) => report_examples(&why, &notes),
    }
}

/// The clients that may fit, the best first, and the path of a GraphQL endpoint.
fn clients(
    args: &InitArgs,
    base: &Candidate,
    trials: Option<&Trials<'_>>,
    notes: &mut Vec<String>,
) -> Result<(Vec<Candidate>, Option<String>), Failure> {
    let folder = Path::new(".");
    let clients = match args.client.as_deref().map(str::trim).filter(|kind| !kind.is_empty()) {
        Some(kind) => vec![client::of_kind(kind).usage()?],
        None => openapi::propose(folder, notes),
    };
    let Some(trials) = trials.filter(|_| clients.is_empty()) else { return Ok((clients, None)) };
    match trials.served(base) {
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
        Err(failed) => notes.push(failed.why),
    }
    Ok((clients, None))
}

/// Shows why the examples give no rules. Each request and each response has a line.
fn report_examples(failed: &Failed, notes: &[String]) -> Result<ExitCode, Failure> {
    let why = Vec::from_iter(failed.why.lines().map(one_line)).join("\n         ");
    say(&format!(
        "{}fails    {why}\nnext     correct the examples or the start, or write rules: `chaos help clients`\n",
        noted(notes)
    ))?;
    Ok(ExitCode::Unknown)
}

fn noted(notes: &[String]) -> String {
    notes.iter().map(|note| format!("note     {}\n", one_line(note))).collect()
}

/// A workload that does not work gives the exit code of an unknown verdict.
fn report(
    args: &InitArgs,
    head: &str,
    tried: Option<Tried>,
    notes: &[String],
) -> Result<ExitCode, Failure> {
    let notes = noted(notes);
    let images: String = args
        .images
        .iter()
        .map(|path| format!(" --images {}", quoted(&path.to_string_lossy())))
        .collect();
    let (result, next, code) = match tried {
        None => (String::new(), format!("chaos run {FILE} -n auto"), ExitCode::Valid),
        Some(Ok(Works { parts, doubts })) => (
            format!("{}works    {parts}, without faults\n", noted(&doubts)),
            format!("chaos run {FILE} -n auto"),
            ExitCode::Valid,
        ),
        Some(Err(Failed { why, .. })) => (
            format!("fails    {}\n", one_line(&why)),
            format!("edit {FILE}, then chaos init --try"),
            ExitCode::Unknown,
        ),
    };
    say(&format!("{head}{notes}{result}next     {next}{images}\n"))?;
    Ok(code)
}

impl Start {
    fn of(args: &InitArgs, notes: &mut Vec<String>) -> Result<Start, Failure> {
        let folder = Path::new(".");
        let run = match args.run.as_deref() {
            Some(run) if !run.trim().is_empty() => run.trim().to_owned(),
            _ if let Some(found) =
                Containers::of(folder, args.compose.as_deref(), &args.without, notes)
                    .usage()? =>
            {
                return Ok(Start::Containers(found));
            }
            given => {
                let guess = command::guess(folder, notes).usage()?;
                if guess.is_none()
                    && let Some(found) = Containers::below(folder, &args.without, notes).usage()?
                {
                    return Ok(Start::Containers(found));
                }
                answer(given, "Which command starts your server?", &guess.unwrap_or_default())?
            }
        };
        if run.is_empty() {
            let more: String = notes.iter().map(|note| format!("; {note}")).collect();
            return Err(anyhow!(
                "chaos cannot tell from these files which command starts your server: add --run COMMAND{more}"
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

    /// `port` is that of the examples.
    fn workload(&self, args: &InitArgs, port: Option<u16>) -> Candidate {
        let is_redis = args.client.as_deref().map(str::trim) == Some(client::REDIS);
        let mut workload = match self {
            Start::Containers(containers) => containers.workload(is_redis, port),
            Start::Commands(commands) => commands.workload(port),
        };
        if !args.without.is_empty() {
            workload["target"]["without"] = json!(args.without);
        }
        if let Some(patience) = args.patience {
            workload["target"]["patience"] = patience.to_string().into();
        }
        Candidate::starting(workload)
    }
}

fn ask_client(args: &InitArgs) -> Result<Candidate, Failure> {
    let question = format!("What is it most like: {}?", client::KINDS.join(", "));
    client::of_kind(&answer(args.client.as_deref(), &question, "kv")?).usage()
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
