//! Finds the variables that a workload's commands set themselves, because their values may be secrets.
//!
//! Besides the commands it reads the shell scripts and `.env` files that they name, and the configuration of Cargo, make or npm if
//! they start that. `chaos test` passes a tool's variables through such a script. A pack has each file that an exact run opened,
//! so a run reads only what its commands open anyway. The [host](super::env_files) also follows the files that a script names.

#![allow(clippy::disallowed_methods, reason = "the values are in the user's files")]

use chaos::plan::server::ServerPlan;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::{env, fs};

/// A name and its value.
pub(super) type Variable = (String, String);

const LARGEST_FILE: u64 = 1 << 20;
/// After these words, `NAME=VALUE` still sets a variable.
const PREFIXES: [&str; 8] = ["exec", "env", "export", "readonly", "then", "else", "do", "{"];

pub(super) fn of(plan: &ServerPlan) -> Vec<Variable> {
    within(plan.commands(), Some(plan), 1)
}

/// `depth` is the length of the longest chain of files that name each other.
pub(super) fn within<'a>(
    commands: impl Iterator<Item = &'a String>,
    plan: Option<&ServerPlan>,
    depth: usize,
) -> Vec<Variable> {
    let mut found = Found::default();
    for command in commands {
        found.scan(command);
    }
    // The commands of containers name the files of their images.
    if plan.is_some_and(ServerPlan::is_self_contained) {
        return found.variables;
    }
    let mut seen = BTreeSet::new();
    for _ in 0..depth {
        for file in std::mem::take(&mut found.files) {
            if seen.insert(file.clone()) {
                found.scan(&read(Path::new(&file)).unwrap_or_default());
            }
        }
    }
    if found.starts_make {
        let text =
            ["GNUmakefile", "makefile", "Makefile"].iter().find_map(|name| read(Path::new(name)));
        found.scan(
            &text.unwrap_or_default().replace(" := ", "=").replace(" ?= ", "=").replace(" = ", "="),
        );
    }
    if found.starts_npm {
        let package = read(Path::new("package.json")).unwrap_or_default();
        scripts_of_package(&package).iter().for_each(|script| found.scan(script));
    }
    let Found { mut variables, starts_cargo, .. } = found;
    if starts_cargo {
        let home = plan.and_then(|plan| plan.test.as_ref()).and_then(|test| {
            let default = || Some(Path::new(test.variables.get("HOME")?).join(".cargo"));
            test.variables.get("CARGO_HOME").map(PathBuf::from).or_else(default)
        });
        let here = env::current_dir().unwrap_or_default();
        for directory in here.ancestors().map(|directory| directory.join(".cargo")).chain(home) {
            let text =
                ["config", "config.toml"].iter().find_map(|name| read(&directory.join(name)));
            variables.extend(of_cargo(&text.unwrap_or_default()));
        }
    }
    variables
}

fn scripts_of_package(json: &str) -> Vec<String> {
    let package: serde_json::Value = serde_json::from_str(json).unwrap_or_default();
    let scripts = package["scripts"].as_object().into_iter().flatten();
    scripts.filter_map(|(_, script)| script.as_str().map(str::to_owned)).collect()
}

pub(super) fn read(path: &Path) -> Option<String> {
    let metadata = fs::metadata(path).ok()?;
    let is_script = metadata.is_file() && metadata.len() <= LARGEST_FILE;
    is_script.then(|| fs::read_to_string(path).ok())?
}

#[derive(Default)]
struct Found {
    variables: Vec<Variable>,
    /// Shell scripts and `.env` files.
    files: Vec<String>,
    starts_cargo: bool,
    starts_npm: bool,
    starts_make: bool,
}

impl Found {
    fn scan(&mut self, script: &str) {
        let (mut may_assign, mut previous) = (false, String::new());
        for Word { text, is_first, is_expanded } in words(script) {
            may_assign |= is_first;
            if is_expanded {
                self.variables.extend(defaults(&text));
            }
            let name = text.rsplit(['/', '=']).next().unwrap_or_default();
            match text.split_once('=') {
                Some((name, value)) if may_assign && is_variable(name) => {
                    let values = match is_expanded {
                        true => defaults(value).map(|(_, default)| default).collect(),
                        false => vec![value.to_owned()],
                    };
                    self.variables.extend(values.into_iter().map(|value| (name.to_owned(), value)));
                }
                _ if may_assign && PREFIXES.contains(&&*text) => {}
                _ => {
                    may_assign = false;
                    self.starts_cargo |= name == "cargo";
                    self.starts_make |= name == "make";
                    self.starts_npm |= ["npm", "pnpm", "yarn"].contains(&name);
                    if previous == "-c" {
                        self.scan(&text);
                    } else if [".sh", ".env"].iter().any(|end| name.ends_with(end))
                        || name.starts_with(".env.")
                    {
                        self.files.push(text.trim_start_matches("--env-file=").to_owned());
                    }
                }
            }
            previous = text;
        }
    }
}

/// The literal defaults in a word, as in `${NAME:-VALUE}` and `${NAME:=VALUE}`.
fn defaults(word: &str) -> impl Iterator<Item = Variable> {
    word.split("${").skip(1).filter_map(|rest| {
        let (name, value) = rest.split_once('}')?.0.split_once(['-', '='])?;
        let name = name.trim_end_matches(':');
        (is_variable(name) && !value.contains(['$', '`']))
            .then(|| (name.to_owned(), value.to_owned()))
    })
}

fn is_variable(name: &str) -> bool {
    !name.is_empty() && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

/// A word of a shell script, without its quotes.
#[derive(Default)]
struct Word {
    text: String,
    /// Whether it begins a command.
    is_first: bool,
    /// Whether the shell would replace a part of it.
    is_expanded: bool,
}

/// Unlike `shlex`, this keeps the starts of commands, and accepts a quote that is never closed, as in a here-document.
fn words(script: &str) -> Vec<Word> {
    let (mut all, mut word) = (Vec::new(), Word { is_first: true, ..Word::default() });
    let (mut chars, mut quote) = (script.chars().chain(['\n']), None);
    while let Some(next) = chars.next() {
        match (quote, next) {
            (None, '\'' | '"') => quote = Some(next),
            (Some(open), _) if open == next => quote = None,
            (Some('\''), _) => word.text.push(next),
            (_, '\\') => word.text.extend(chars.next().filter(|escaped| *escaped != '\n')),
            (None, '#') if word.text.is_empty() => {
                chars.find(|skipped| *skipped == '\n');
                word.is_first = true;
            }
            (None, ' ' | '\t' | '\r' | '\n' | ';' | '&' | '|' | '(' | ')') => {
                if !word.text.is_empty() {
                    all.push(std::mem::take(&mut word));
                }
                word.is_first |= !matches!(next, ' ' | '\t');
            }
            _ => {
                word.is_expanded |= matches!(next, '$' | '`');
                word.text.push(next);
            }
        }
    }
    all
}

/// The table `env` of Cargo's configuration. An entry is a string, or a table with a `value`.
fn of_cargo(config: &str) -> Vec<Variable> {
    let config: toml::Table = config.parse().unwrap_or_default();
    let entries = config.get("env").and_then(toml::Value::as_table).into_iter().flatten();
    let variable = |(name, entry): (&String, &toml::Value)| {
        Some((name.clone(), entry.get("value").unwrap_or(entry).as_str()?.to_owned()))
    };
    entries.filter_map(variable).collect()
}

#[cfg(test)]
mod tests {
    use super::{Found, Variable, of_cargo, scripts_of_package};
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    fn scanned(script: &str) -> Found {
        let mut found = Found::default();
        found.scan(script);
        found
    }

    fn listed(variables: &[Variable]) -> Vec<String> {
        variables.iter().map(|(name, value)| format!("{name}={value}")).collect()
    }

    #[test]
    fn only_literal_assignments_count() {
        let found = scanned(
            "# it's A=0\nB=1 C=\"2 3\" ./t.sh D=4; export F='$5' E=$(cat e)\necho G=6 && sh -c 'H=7 cargo t'
             node --env-file=.env.test",
        );
        assert_eq!(listed(&found.variables), ["B=1", "C=2 3", "F=$5", "H=7"]);
        assert_eq!(found.files, ["./t.sh", ".env.test"]);
        assert!(found.starts_cargo);
    }

    #[test]
    fn a_default_counts_under_both_names() {
        let found = scanned("export A=\"${B:-x-1}\"; : ${C:=2} ${D:-$E} ${F}");
        assert_eq!(listed(&found.variables), ["B=x-1", "A=x-1", "C=2"]);
    }

    #[test]
    fn the_scripts_of_a_package_are_read_for_npm() {
        assert!(scanned("npm test").starts_npm && !scanned("node test").starts_npm);
        assert_eq!(scripts_of_package(r#"{"scripts":{"test":"A=1 mocha"}}"#), ["A=1 mocha"]);
    }

    #[test]
    fn each_form_of_a_variable_of_cargo_is_read() {
        let config = "[alias]\nb = \"2\"\n[env]\nA.value = '1'\n# E = \nC = { force = true, value = \"3\\\"\" } # x
            [env.D]\nvalue = \"4\"\nforce = true";
        assert_eq!(listed(&of_cargo(config)), ["A=1", "C=3\"", "D=4"]);
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn a_quoted_value_is_read_as_it_was(value in r#"[a-c '"$`\\#;=é\n]{0,12}"#) {
            let word = format!("A={value}");
            let found = scanned(&format!("exec env {} \"$@\"", shell_escape::unix::escape(word.as_str().into())));
            prop_assert_eq!(listed(&found.variables), [word]);
        }
    }
}
