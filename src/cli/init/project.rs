//! What the files of a project say about how it starts.

use crate::campaign::quoted;
use crate::server::addresses_of;
use anyhow::Context;
use chaos::notation::{Document, Tree};
use regex_lite::{Captures, Regex, escape};
use serde_json::Value;
use std::fs;
use std::path::Path;

const COMPOSE: [&str; 4] =
    ["compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"];

/// Images whose programs can start without a container: a name, a command, and more keys of the role.
const IMAGES: [(&str, &str, &[&str]); 2] = [
    (
        "redis",
        r#"redis-server --dir "$CHAOS_DATA" --protected-mode no"#,
        &["ready: Ready to accept"],
    ),
    ("postgres", include_str!("postgres.sh"), &["ready: ready to accept", "user: ordinary"]),
];

pub(super) struct Project {
    /// The part that clients talk to. Its command is empty if no file tells it.
    pub(super) server: Part,
    pub(super) others: Vec<Part>,
    /// What is left to the user.
    pub(super) notes: Vec<String>,
}

pub(super) struct Part {
    pub(super) name: String,
    pub(super) run: String,
    pub(super) nodes: u64,
    /// `NAME=value`, for a shell.
    pub(super) exports: Vec<String>,
    pub(super) keys: &'static [&'static str],
}

impl Part {
    fn new(name: &str, run: &str) -> Part {
        Part {
            name: name.to_owned(),
            run: run.trim().to_owned(),
            nodes: 1,
            exports: Vec::new(),
            keys: &[],
        }
    }
}

impl Project {
    pub(super) fn of(folder: &Path) -> anyhow::Result<Project> {
        let mut project =
            Project { server: Part::new("app", ""), others: Vec::new(), notes: Vec::new() };
        project.server.run = project.command(folder)?.unwrap_or_default();
        if let Some((name, text)) =
            COMPOSE.iter().find_map(|name| Some((name, read(folder, name)?)))
        {
            let file = Tree::parse(&text).and_then(|tree| tree.read::<Value>());
            project.compose(&file.map_err(|misfit| Document { name, text: &text }.misfit(misfit))?);
        } else if let Some(text) = read(folder, "Procfile") {
            let others = processes(&text).filter(|part| !["web", "release"].contains(&&*part.name));
            project.others.extend(others);
        }
        project.server.exports.push("HOST=$CHAOS_IP PORT=$CHAOS_PORT".to_owned());
        Ok(project)
    }

    fn command(&mut self, folder: &Path) -> anyhow::Result<Option<String>> {
        if let Some(web) =
            read(folder, "Procfile").and_then(|it| processes(&it).find(|it| it.name == "web"))
        {
            return Ok(Some(web.run));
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
            self.notes.push("first    cargo build --release".to_owned());
            return Ok(Some(format!("target/release/{name}")));
        }
        let scripts = [("node", "server.js"), ("python3", "server.py"), ("python3", "app.py")];
        let found = scripts.iter().find(|(_, file)| folder.join(file).is_file());
        Ok(found.map(|(program, file)| format!("{program} {file}")))
    }

    fn compose(&mut self, file: &Value) {
        let Some(services) = file["services"].as_object() else { return };
        let hosts: Vec<String> = services.keys().map(|name| escape(name)).collect();
        let rank =
            |it: &Value| (image(it).is_none(), !it["build"].is_null(), !it["ports"].is_null());
        let front =
            services.iter().rev().max_by_key(|(_, service)| rank(service)).map(|(name, _)| name);
        for (name, service) in services {
            let command = match &service["command"] {
                Value::Array(words) => {
                    words.iter().map(|it| quoted(&plain(it))).collect::<Vec<_>>().join(" ")
                }
                text => plain(text),
            };
            let mut part = Part::new(name, &command);
            part.nodes = service["deploy"]["replicas"].as_u64().unwrap_or(1);
            part.exports = exports(&service["environment"], &hosts.join("|"));
            if let Some((run, keys)) = image(service) {
                if service["volumes"].to_string().contains("initdb") {
                    self.notes.push(format!(
                        "the service `{name}` starts without its scripts: add them to its `run`"
                    ));
                }
                if !command.is_empty() {
                    self.notes.push(format!(
                        "the service `{name}` starts without the flags of its `command`"
                    ));
                }
                self.others.push(Part { run: run.to_owned(), keys, ..part });
            } else if Some(name) == front {
                let run = if part.run.is_empty() { &self.server.run } else { &part.run }.clone();
                self.server = Part { run, ..part };
            } else if part.run.is_empty() || service["build"].is_null() {
                self.notes.push(format!(
                    "the service `{name}` is left out: chaos starts programs, not images"
                ));
            } else {
                self.others.insert(0, part);
            }
        }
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

fn image(service: &Value) -> Option<(&'static str, &'static [&'static str])> {
    let name = service["image"].as_str()?.rsplit('/').next()?.split([':', '@']).next()?;
    IMAGES.iter().find(|(known, ..)| *known == name).map(|(_, run, keys)| (*run, *keys))
}

fn plain(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    }
}

/// The variables of a service, with addresses where they name other services.
fn exports(environment: &Value, hosts: &str) -> Vec<String> {
    let pairs: Vec<String> = match environment {
        Value::Object(all) => {
            all.iter().map(|(name, value)| format!("{name}={}", plain(value))).collect()
        }
        Value::Array(all) => all.iter().map(plain).collect(),
        _ => Vec::new(),
    };
    // In `postgres://postgres:secret@postgres/postgres`, only one is a host.
    let in_url = Regex::new(&format!(r"(^|//|@|host=)({hosts})((?::\d+)?(?:$|[/ ?]))"))
        .expect("names are escaped");
    let export = |pair: &String| {
        let (name, value) = pair.split_once('=')?;
        let text = value.replace('\'', r"'\''");
        let address =
            |it: &Captures<'_>| format!("{}'${}'{}", &it[1], addresses_of(&it[2]), &it[3]);
        let is_address = name.contains("HOST") || value.contains([':', '=']);
        let text = if is_address { in_url.replace_all(&text, address).into_owned() } else { text };
        Some(format!("{}='{text}'", quoted(name)))
    };
    pairs.iter().filter_map(export).collect()
}

#[cfg(test)]
mod tests {
    use super::{Project, exports};
    use serde_json::json;

    #[test]
    fn only_hosts_become_addresses() {
        let variables = json!(["URL=db://db:it's@db:5432/db", "USER=db", "PGHOST=db"]);
        let wanted = [
            r"URL='db://db:it'\''s@'$CHAOS_DB_IPS':5432/db'",
            "USER='db'",
            "PGHOST=''$CHAOS_DB_IPS''",
        ];
        assert_eq!(exports(&variables, "db"), wanted);
    }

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
            let project = Project::of(folder.path()).unwrap();
            assert_eq!((&*project.server.run, project.others.len()), (run, others), "{file}");
        }
    }
}
