//! `chaos init`: a first workload for the project in this directory.

mod client;
mod command;
mod containers;
mod openapi;

use super::args::InitArgs;
use super::exit::{Blame, ExitCode, Failure};
use super::say::say;
use crate::compose;
use anyhow::{Context, anyhow};
use chaos::targets::Targets;
use chaos::text::one_line;
use chaos::workload::load;
use client::Client;
use command::Commands;
use containers::Containers;
use std::fs::File;
use std::io::{self, IsTerminal, Write};
use std::path::Path;

const FILE: &str = "workload.yaml";

pub(super) fn init(args: &InitArgs, targets: &Targets) -> Result<ExitCode, Failure> {
    if Path::new(FILE).exists() {
        return Err(anyhow!("{FILE} exists already: run it with `chaos run {FILE}`, or remove it"))
            .usage();
    }
    let (folder, mut notes) = (Path::new("."), Vec::new());
    let containers = match args.run.as_deref().is_some_and(|run| !run.trim().is_empty()) {
        true => None,
        false => Containers::of(folder).usage()?,
    };
    let client = match args.client.as_deref().map(str::trim).filter(|kind| !kind.is_empty()) {
        Some(kind) => Some(Client::of_kind(kind).usage()?),
        None => openapi::propose(folder, &mut notes),
    };
    let next = match containers.is_some() && client.is_none() {
        true => "add a `client` to check your data too",
        false => "compare its `client` with your server",
    };
    let text = match containers {
        Some(containers) => {
            let text = containers.workload(client.as_ref());
            // The workload stays right when the user has set a variable or changed the project.
            if let Err(error) = load(FILE, &text, targets) {
                notes.extend(error.message.lines().map(|why| format!("it cannot run yet: {why}")));
            }
            text
        }
        None => {
            let text = of_commands(args, client, &mut notes)?;
            load(FILE, &text, targets).usage()?;
            text
        }
    };
    write(&format!("# chaos run {FILE} -n 10\n{text}")).context(FILE).unavailable()?;
    let notes: String = notes.iter().map(|note| format!("note     {}\n", one_line(note))).collect();
    say(&format!("wrote {FILE}: {next}\n{notes}next     chaos run {FILE} -n 10\n"))?;
    Ok(ExitCode::Valid)
}

/// The workload of a server that runs without a container.
fn of_commands(
    args: &InitArgs,
    client: Option<Client>,
    notes: &mut Vec<String>,
) -> Result<String, Failure> {
    let folder = Path::new(".");
    let run = match args.run.as_deref() {
        Some(run) if !run.trim().is_empty() => run.trim().to_owned(),
        given => {
            let guess = command::guess(folder, notes).usage()?.unwrap_or_default();
            answer(given, "Which command starts your server?", &guess)?
        }
    };
    if run.is_empty() {
        return Err(anyhow!(
            "nothing in this folder says how your server starts: add --run COMMAND"
        ))
        .usage();
    }
    let client = match client {
        Some(client) => client,
        None => {
            let question = format!("What is it most like: {}?", client::kinds().join(", "));
            Client::of_kind(&answer(args.client.as_deref(), &question, "kv")?).usage()?
        }
    };
    Ok(Commands::of(folder, &run, notes).workload(&client))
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
