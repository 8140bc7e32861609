//! The workload of a project that runs as programs of this machine.

use super::{files, read, subfolders};
use crate::shell::quoted;
use anyhow::Context;
use regex_lite::Regex;
use serde_json::{Value, json};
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

    /// `port` is that of the examples.
    pub(super) fn workload(&self, port: Option<u16>) -> Value {
        let mut workload = json!({ "rate": "50/s", "default_faults": "extended" });
        let mut target = json!({ "patience": "30s" });
        if self.others.is_empty() {
            target["run"] = run(&self.server);
            match port {
                // Unlike `port`, it also reaches a server that listens on 127.0.0.1.
                Some(port) => target["localhost"] = json!([port]),
                None => workload["nodes"] = 1.into(),
            }
        } else {
            let name =
                if self.others.iter().any(|(name, _)| name == "app") { "web" } else { "app" };
            let others = self.others.iter().map(|(name, command)| role(name, command));
            target["roles"] = [role(name, &self.server)].into_iter().chain(others).collect();
            if let Some(port) = port {
                target["port"] = port.into();
            }
        }
        workload["target"] = target;
        workload
    }
}

fn role(name: &str, command: &str) -> Value {
    if name != RELEASE {
        return json!({ "name": name, "nodes": 1, "run": run(command) });
    }
    let script = format!("{command}\n[ $? = 0 ] || exit\necho {FINISHED}\nexec sleep infinity");
    json!({ "name": name, "nodes": 1, "run": run(&script), "ready": FINISHED, "faults": [] })
}

fn run(command: &str) -> Value {
    format!("export HOST=\"$CHAOS_IP\" PORT=\"$CHAOS_PORT\"\n{command}").into()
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
    match &go_programs(folder)[..] {
        [] => {}
        // `go run` would compile at each start of a node.
        [package] => {
            notes.push(format!("run `go build -o bin/server {package}` first"));
            return Ok(Some("bin/server".to_owned()));
        }
        several => {
            notes.push(format!("this Go module has several programs: {}", several.join(", ")));
        }
    }
    let scripts = [("node", "server.js"), ("python3", "server.py"), ("python3", "app.py")];
    let found = scripts.iter().find(|(_, file)| folder.join(file).is_file());
    Ok(found.map(|(program, file)| format!("{program} {file}")))
}

/// The main package at the root of a Go module, or else those in `cmd`.
fn go_programs(folder: &Path) -> Vec<String> {
    let is_main = |package: &Path| {
        let sources =
            files(package).into_iter().filter(|it| it.extension().is_some_and(|it| it == "go"));
        sources
            .flat_map(|it| read(&it))
            .any(|text| text.lines().any(|line| line.starts_with("func main()")))
    };
    if !folder.join("go.mod").is_file() {
        return Vec::new();
    } else if is_main(folder) {
        return vec![".".to_owned()];
    }
    let packages = subfolders(&folder.join("cmd")).into_iter().chain([folder.join("cmd")]);
    packages.filter(|it| is_main(it)).map(|it| quoted(&it.to_string_lossy())).collect()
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
