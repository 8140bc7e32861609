//! What the files of a project say about how it starts.

use super::script::{Script, Secrets};
use super::services::Services;
use crate::campaign::quoted;
use crate::compose;
use anyhow::{Context, anyhow};
use chaos::story::text::one_line;
use regex_lite::Regex;
use serde_json::Value;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::Path;

/// The largest file of a Compose project, in bytes.
const LARGEST: u64 = 1 << 20;
/// The most services of a Compose project. Only some of them become roles.
const MOST_SERVICES: usize = 500;

pub(super) struct Project {
    /// The part that clients talk to. Its command is empty if no file tells it.
    pub(super) server: Part,
    /// In the order of roles: the last one starts first.
    pub(super) others: Vec<Part>,
    /// The server names itself as a host, so it needs a role even if it is alone.
    pub(super) needs_role: bool,
    pub(super) secrets: Secrets,
    /// What is left to the user.
    pub(super) notes: Vec<String>,
}

pub(super) struct Part {
    pub(super) name: String,
    pub(super) script: Script,
    pub(super) nodes: u64,
    pub(super) port: Option<u16>,
    pub(super) keys: &'static [&'static str],
}

impl Part {
    fn new(name: &str, run: &str) -> Part {
        Part {
            name: name.trim().to_owned(),
            script: Script::of(run),
            nodes: 1,
            port: None,
            keys: &[],
        }
    }
}

impl Project {
    /// `run` is the user's command for the server.
    pub(super) fn of(folder: &Path, run: Option<&str>) -> anyhow::Result<Project> {
        let mut project = Project {
            server: Part::new("app", run.unwrap_or_default()),
            others: Vec::new(),
            needs_role: false,
            secrets: Secrets::default(),
            notes: Vec::new(),
        };
        let environment = std::env::vars_os().filter_map(|(name, value)| {
            Some((name.into_string().ok()?, value.into_string().ok()?))
        });
        let compose =
            compose::Project::load(&|path| limited(&folder.join(path)), &environment.collect());
        if let Some(compose) = compose.map_err(|why| anyhow!("{}", one_line(&why)))? {
            if compose.services.len() + compose.disabled.len() > MOST_SERVICES {
                return Err(anyhow!(
                    "the project has more than {MOST_SERVICES} services: write the workload by hand"
                ));
            }
            Services { folder, compose: &compose, run }.add_to(&mut project)?;
        } else if let Some(text) = read(folder, "Procfile") {
            project.procfile(&text);
            if folder.join(".env").is_file() {
                project.notes.push(
                    ".env is not read: export its variables, and list them in `env`".to_owned(),
                );
            }
        }
        if project.server.script.command().is_empty() {
            let found = guess(folder, &mut project.notes)?.unwrap_or_default();
            project.server.script.command = Script::of(&found).command;
        }
        project.server.script.add_address();
        project.notes.extend(std::mem::take(&mut project.secrets.notes));
        Ok(project)
    }

    fn procfile(&mut self, text: &str) {
        for mut part in processes(text).filter(|part| part.name != "web") {
            part.script.runs_once = part.name == "release";
            part.script.add_address();
            if part.name == self.server.name {
                self.server.name = "web".to_owned();
            }
            self.others.push(part);
        }
        self.others.sort_by_key(|part| part.script.runs_once);
    }
}

/// The command that starts the server, by the files of a directory.
pub(super) fn guess(folder: &Path, notes: &mut Vec<String>) -> anyhow::Result<Option<String>> {
    if let Some(web) =
        read(folder, "Procfile").and_then(|it| processes(&it).find(|it| it.name == "web"))
    {
        return Ok(Some(web.script.command().to_owned()));
    }
    if let Some(text) = read(folder, "package.json") {
        let package: Value = serde_json::from_str(&text).context("package.json")?;
        match (package["scripts"]["start"].as_str(), package["main"].as_str()) {
            // npm itself takes longer to start than most servers.
            (Some(start), _) if start.starts_with("node ") => {
                return Ok(Some(start.to_owned()));
            }
            (Some(_), _) => return Ok(Some("npm start".to_owned())),
            (None, Some(main)) => return Ok(Some(format!("node {}", quoted(main)))),
            (None, None) => {}
        }
    }
    let name = Regex::new(r#"(?m)^name *= *"([\w-]+)""#)?;
    if let Some(name) =
        read(folder, "Cargo.toml").and_then(|it| Some(name.captures(&it)?[1].to_owned()))
    {
        notes.push("run `cargo build --release` first".to_owned());
        return Ok(Some(format!("target/release/{name}")));
    }
    let scripts = [("node", "server.js"), ("python3", "server.py"), ("python3", "app.py")];
    let found = scripts.iter().find(|(_, file)| folder.join(file).is_file());
    Ok(found.map(|(program, file)| format!("{program} {file}")))
}

fn limited(path: &Path) -> io::Result<String> {
    let mut bytes = Vec::new();
    File::open(path)?.take(LARGEST + 1).read_to_end(&mut bytes)?;
    match bytes.len() as u64 > LARGEST {
        true => Err(io::Error::other(format!("it is larger than {} MiB", LARGEST >> 20))),
        false => Ok(String::from_utf8_lossy(&bytes).into_owned()),
    }
}

fn read(folder: &Path, name: &str) -> Option<String> {
    let bytes = fs::read(folder.join(name)).ok()?;
    Some(String::from_utf8_lossy(&bytes).trim_start_matches('\u{feff}').to_owned())
}

/// The lines of a Procfile.
fn processes(text: &str) -> impl Iterator<Item = Part> {
    let lines = text.lines().map(str::trim).filter(|line| !line.starts_with('#'));
    lines.filter_map(|line| line.split_once(':')).map(|(name, run)| Part::new(name, run))
}

#[cfg(test)]
mod tests {
    use super::Project;

    #[test]
    fn each_kind_of_project_tells_its_command() {
        for (file, text, run, others) in [
            ("Procfile", "\u{feff}web: ./a\r\n# b: c\r\nworker: ./w\r\n", "./a", 1),
            ("package.json", r#"{"scripts": {"start": "node a.js"}}"#, "node a.js", 0),
            ("Cargo.toml", "[package]\nname = \"a-b\"\n", "target/release/a-b", 0),
            (
                "compose.yaml",
                "services: { db: { image: 'postgres:15' }, web: { build: ., command: [a, b c] } }",
                "a 'b c'",
                1,
            ),
            ("README.md", "", "", 0),
        ] {
            let folder = tempfile::tempdir().unwrap();
            std::fs::write(folder.path().join(file), text).unwrap();
            let project = Project::of(folder.path(), None).unwrap();
            assert_eq!(
                (project.server.script.command(), project.others.len()),
                (run, others),
                "{file}"
            );
        }
    }
}
