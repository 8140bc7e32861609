//! The workload of a project that runs as programs of this machine.

use super::{is_special, read, scalar};
use crate::campaign::quoted;
use anyhow::Context;
use regex_lite::Regex;
use serde_json::Value;
use std::path::Path;

/// The process of a Procfile that runs once, before the others.
const RELEASE: &str = "release";
const FINISHED: &str = "release command finished";

pub(super) struct Commands {
    /// The command of the server that clients talk to.
    server: String,
    /// The other processes of a Procfile with their names. The last one starts first.
    others: Vec<(String, String)>,
}

impl Commands {
    pub(super) fn of(folder: &Path, server: &str, notes: &mut Vec<String>) -> Commands {
        let mut others = processes(folder);
        if !others.is_empty() && folder.join(".env").is_file() {
            notes.push(".env is not read: export its variables, and list them in `env`".to_owned());
        }
        others.retain(|(name, _)| name != "web");
        others.sort_by_key(|(name, _)| name == RELEASE);
        Commands { server: server.to_owned(), others }
    }

    /// `keys` are the lines that say what to check.
    pub(super) fn workload(&self, keys: &str) -> String {
        let (start, nodes) = if self.others.is_empty() {
            (run(&self.server, "  "), "# If nodes share their data, try 3.\nnodes: 1\n")
        } else {
            let name =
                if self.others.iter().any(|(name, _)| name == "app") { "web" } else { "app" };
            let others = self.others.iter().map(|(name, command)| role(name, command));
            let roles: String = [role(name, &self.server)].into_iter().chain(others).collect();
            let about = "Clients talk to the first role. The last one starts first. Their names are host names.";
            (format!("  # {about}\n  roles:\n{roles}"), "")
        };
        format!(
            "target:
  # Each node has an address of its own, $CHAOS_IP, and those of its kind are in $CHAOS_IPS.
  # It must listen on $CHAOS_PORT, and keep its files in $CHAOS_DATA.
{start}  # How long the start may take.
  patience: 30s
  # Variables of your environment that nodes need.
  # env: [TOKEN]
{keys}{nodes}rate: 50/s
# How soon after the last fault it must serve again, if there is a limit.
# recovery: 10s
default_faults: extended
# When it is valid without faults, remove this line: then nodes are killed, terminated, paused and cut off.
faults: []
"
        )
    }
}

fn role(name: &str, command: &str) -> String {
    let start = format!("    - name: {}\n      nodes: 1\n", scalar(name));
    if name != RELEASE {
        return start + &run(command, "      ");
    }
    let script = format!("{command}\n[ $? = 0 ] || exit\necho {FINISHED}\nexec sleep infinity");
    let waits = "It runs once, and the roles above wait for it.";
    let run = run(&script, "      ");
    format!("{start}{run}      # {waits}\n      ready: {FINISHED}\n      faults: []\n")
}

/// The key `run`. In a block of YAML no character has a meaning, but it cannot hold all of them.
fn run(command: &str, indent: &str) -> String {
    let script = format!("export HOST=\"$CHAOS_IP\" PORT=\"$CHAOS_PORT\"\n{command}");
    if script.contains(|c| is_special(c) && c != '\n' && c != '\t') {
        return format!("{indent}run: {}\n", scalar(&script));
    }
    script
        .lines()
        .fold(format!("{indent}run: |\n"), |block, line| block + indent + "  " + line + "\n")
}

/// The command that starts the server, by the files of a directory.
pub(super) fn guess(folder: &Path, notes: &mut Vec<String>) -> anyhow::Result<Option<String>> {
    if let Some((_, web)) = processes(folder).into_iter().find(|(name, _)| name == "web") {
        return Ok(Some(web));
    }
    if let Ok(text) = read(&folder.join("package.json")) {
        let package: Value = serde_json::from_str(&text).context("package.json")?;
        match (package["scripts"]["start"].as_str(), package["main"].as_str()) {
            // npm itself takes longer to start than most servers.
            (Some(start), _) if start.starts_with("node ") => return Ok(Some(start.to_owned())),
            (Some(_), _) => return Ok(Some("npm start".to_owned())),
            (None, Some(main)) => return Ok(Some(format!("node {}", quoted(main)))),
            (None, None) => {}
        }
    }
    let manifest = read(&folder.join("Cargo.toml")).unwrap_or_default();
    if let Some(name) = Regex::new(r#"(?m)^name *= *"([\w-]+)""#)?.captures(&manifest) {
        notes.push("run `cargo build --release` first".to_owned());
        return Ok(Some(format!("target/release/{}", &name[1])));
    }
    let scripts = [("node", "server.js"), ("python3", "server.py"), ("python3", "app.py")];
    let found = scripts.iter().find(|(_, file)| folder.join(file).is_file());
    Ok(found.map(|(program, file)| format!("{program} {file}")))
}

/// The names and commands of a Procfile.
fn processes(folder: &Path) -> Vec<(String, String)> {
    let text = read(&folder.join("Procfile")).unwrap_or_default();
    let lines = text.lines().map(str::trim).filter(|line| !line.starts_with('#'));
    let pairs = lines.filter_map(|line| line.split_once(':'));
    pairs.map(|(name, run)| (name.trim().to_owned(), run.trim().to_owned())).collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn each_kind_of_project_has_its_command() {
        for (file, text, run) in [
            ("Procfile", "\u{feff}web: ./a\r\n# web: c\r\nworker: ./w\r\n", Some("./a")),
            ("package.json", r#"{"scripts": {"start": "node a.js"}}"#, Some("node a.js")),
            ("Cargo.toml", "[package]\nname = \"a-b\"\n", Some("target/release/a-b")),
            ("README.md", "", None),
        ] {
            let folder = tempfile::tempdir().unwrap();
            std::fs::write(folder.path().join(file), text).unwrap();
            assert_eq!(super::guess(folder.path(), &mut Vec::new()).unwrap().as_deref(), run);
        }
    }
}
