//! Finds the secrets in the `.env` files of the working directory, which libraries such as dotenv load without a command
//! that names them, in the files that only a script names, and in the command of a scenario.
//!
//! The host reads these files and hides their secrets after a run. A guest must not open them, because its pack would then
//! include them.

#![allow(clippy::disallowed_methods, reason = "the values are in the user's files")]

use super::assignments::{read, within};
use chaos::known_secrets::KnownSecrets;
use chaos::plan::TargetPlan;
use chaos::plan::server::ServerPlan;
use std::fs;

/// The longest chain of scripts that name each other.
const MAX_DEPTH: usize = 8;

/// The values of their variables that have sensitive names, and the passwords in their URLs.
pub fn secrets(targets: &[&TargetPlan]) -> Vec<String> {
    let mut known = KnownSecrets::default();
    for target in targets {
        let commands = target.server().into_iter().flat_map(ServerPlan::commands);
        for (name, value) in within(commands.chain(&target.scenario), target.server(), MAX_DEPTH) {
            known.add_named(&name, &value);
        }
    }
    for entry in fs::read_dir(".").into_iter().flatten().flatten() {
        let name = entry.file_name();
        if name == ".env" || name.as_encoded_bytes().starts_with(b".env.") {
            for (name, value) in variables(&read(&entry.path()).unwrap_or_default()) {
                known.add_named(name, value);
            }
        }
    }
    known.into_texts()
}

/// The libraries disagree about escapes and interpolation, but eight characters of a value suffice to hide it.
fn variables(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.lines().filter_map(|line| {
        let (name, value) = line.split_once('=')?;
        let (name, value) = (name.split_whitespace().next_back()?, value.trim());
        let value = match value.chars().next()? {
            quote @ ('"' | '\'' | '`') => {
                value[1..].rsplit_once(quote).map_or(&value[1..], |(text, _)| text)
            }
            _ => value.split(" #").next()?.trim_end(),
        };
        Some((name.trim_start_matches('\u{feff}'), value))
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn each_form_of_a_line_is_read() {
        let text = "\u{feff}A=1\r\nexport B = \"2 #3\" # x\n# text\nC=4=5 # x\nD=\nE='6";
        let found = Vec::from_iter(super::variables(text));
        assert_eq!(found, [("A", "1"), ("B", "2 #3"), ("C", "4=5"), ("E", "6")]);
    }
}
