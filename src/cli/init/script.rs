//! The shell script that starts a node. Every value in it is quoted, and secrets are references.

use crate::campaign::quoted;
use crate::compose::Piece;
use std::collections::BTreeSet;

#[derive(Default)]
pub(super) struct Script {
    /// Commands that come first, such as `cd`.
    pub(super) setup: Vec<String>,
    /// Names with their quoted values.
    pub(super) variables: Vec<(String, String)>,
    pub(super) command: Command,
    /// The command is to run to completion, and then the node prints [`FINISHED`].
    pub(super) runs_once: bool,
}

pub(super) const FINISHED: &str = "one-shot command finished";

pub(super) enum Command {
    /// A program with its arguments, quoted.
    Words(String),
    /// Any text for a shell.
    Shell(String),
}

impl Default for Command {
    fn default() -> Command {
        Command::Shell(String::new())
    }
}

impl Script {
    pub(super) fn of(shell: &str) -> Script {
        Script { command: Command::Shell(shell.trim().to_owned()), ..Script::default() }
    }

    pub(super) fn command(&self) -> &str {
        let (Command::Words(text) | Command::Shell(text)) = &self.command;
        text
    }

    /// Passes the address to listen on to the server, unless the project does.
    pub(super) fn add_address(&mut self) {
        for (name, value) in [("HOST", r#""$CHAOS_IP""#), ("PORT", r#""$CHAOS_PORT""#)] {
            if self.variables.iter().all(|(own, _)| own != name) {
                self.variables.push((name.to_owned(), value.to_owned()));
            }
        }
    }

    /// All variables are set by one command, so that none is expanded after another has been overwritten. That
    /// command is `env` where possible, because a shell cannot export a name such as `discovery.type`.
    pub(super) fn text(&self) -> String {
        let assignments: Vec<String> = self
            .variables
            .iter()
            .map(|(name, value)| format!("{}={value}", quoted(name)))
            .collect();
        let assignments = assignments.join(" \\\n  ");
        let exec = if self.runs_once { "" } else { "exec " };
        let is_exportable = self.variables.iter().all(|(name, _)| is_identifier(name));
        let start = match &self.command {
            Command::Words(words) if assignments.is_empty() => format!("{exec}{words}"),
            Command::Words(words) => format!("{exec}env -- {assignments} \\\n  {words}"),
            Command::Shell(text) if assignments.is_empty() => text.clone(),
            Command::Shell(text) if is_exportable => format!("export {assignments}\n{text}"),
            // Unlike dash, bash passes such variables on.
            Command::Shell(text) => {
                format!("{exec}env -- {assignments} \\\n  bash -c {}", quoted(text))
            }
        };
        let mut lines = self.setup.clone();
        lines.push(start);
        if self.runs_once {
            lines.push(format!("[ $? = 0 ] || exit\necho {FINISHED}\nexec sleep infinity"));
        }
        lines.join("\n")
    }
}

fn is_identifier(name: &str) -> bool {
    name.starts_with(|c: char| !c.is_ascii_digit())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
}

/// What the scripts of a project need from the environment of chaos.
#[derive(Default)]
pub(super) struct Secrets {
    pub(super) variables: BTreeSet<String>,
    pub(super) notes: BTreeSet<String>,
}

impl Secrets {
    /// A piece as part of a shell word. `root` leads to the project's directory, and ends with a slash.
    pub(super) fn quote(&mut self, piece: &Piece, root: &str) -> String {
        let Some(reference) = &piece.reference else { return quoted(&piece.text) };
        let name = reference.name.replace(|c: char| !c.is_ascii_alphanumeric(), "_");
        let name = if is_identifier(&name) { name } else { format!("_{name}") };
        match (&reference.file, &reference.frame) {
            (Some(file), Some((before, after))) => {
                let root = if file.is_absolute() { "" } else { root };
                let program = quoted(&format!(r"s/^{before}\(.*\){after}$/\1/p"));
                return format!(r#""$(sed -n {program} < {root}{})""#, quoted(&file.to_string_lossy()));
            }
            (Some(file), None) => drop(self.notes.insert(format!(
                "export `{name}` before you run chaos: its value in {} may be a secret, so it was not copied",
                file.display()
            ))),
            (None, _) => {}
        }
        self.variables.insert(name.clone());
        format!(r#""${{{name}}}""#)
    }
}
