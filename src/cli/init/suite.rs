//! Finds the command of a project's end-to-end tests or load script. Unit tests never talk to a running project.
//!
//! A suite whose files name a public host is not proposed: it may be aimed at a deployment that others use.

use super::candidate::{Candidate, Check};
use super::containers::{build, directory, servers};
use super::{files, read, subfolders};
use crate::platform::compose::{Project, Service, Source};
use crate::shell::quoted;
use regex_lite::Regex;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::net::Ipv4Addr;
use std::path::{Path, PathBuf};

/// Names of directories and scripts, the likeliest first.
const KINDS: [&str; 7] =
    ["e2e", "end_to_end", "acceptance", "functional", "system", "smoke", "integration"];
const PARENTS: [&str; 3] = ["tests/", "test/", ""];

/// Where scripts that run a Postman collection are.
const SCRIPTS: [&str; 5] = ["postman", "tests", "test", "scripts", ""];
/// Files that hold the base URL of a JavaScript runner.
const SETTINGS: [&str; 3] = ["playwright.config.", "cypress.config.", "cypress.json"];
/// Domains that lead nowhere (RFC 2606, RFC 6761), and those that only name formats.
const HARMLESS: [&str; 12] = [
    "example",
    "example.com",
    "example.net",
    "example.org",
    "internal",
    "invalid",
    "local",
    "localhost",
    "test",
    "json-schema.org",
    "schema.getpostman.com",
    "w3.org",
];
/// How lines begin that are only for people. The last is of a Postman collection.
const COMMENTS: [&str; 5] = ["#", "//", "/*", "* ", "\"description\":"];
const MOST_FILES: usize = 2000;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Suite {
    run: String,
    /// The service in which it runs.
    service: Option<String>,
}

/// A command that may be a suite.
struct Found {
    run: String,
    /// The script that it stands for, if that is no file.
    script: String,
    /// The file or the directory of its tests.
    tests: Option<String>,
}

impl Suite {
    pub(super) fn candidate(&self) -> Candidate {
        Candidate::checking(Check::Suite(self.clone()))
    }

    /// The value of the key `tests`.
    pub(super) fn notation(&self) -> Value {
        match &self.service {
            None => json!(self.run),
            Some(service) => json!({ "in": service, "run": self.run }),
        }
    }
}

/// The ways to run the likeliest suite, the best first.
pub(super) fn propose(
    folder: &Path,
    project: Option<&Project>,
    notes: &mut Vec<String>,
) -> Vec<Suite> {
    let is_local = |found: &Found| {
        let host = found.public_host(folder);
        let note = |host| format!("`{}` is not proposed, because it names {host}", found.run);
        notes.extend(host.as_ref().map(note));
        host.is_none()
    };
    let Some(found) = candidates(folder).into_iter().find(is_local) else { return Vec::new() };
    let mut suites = vec![Suite { run: found.run.clone(), service: None }];
    if let Some((suite, is_meant)) = project.and_then(|it| found.in_service(folder, it)) {
        suites.insert(usize::from(!is_meant), suite);
    }
    suites
}

/// The likeliest first.
fn candidates(folder: &Path) -> Vec<Found> {
    let package = read(&folder.join("package.json")).ok();
    let package: serde_json::Value =
        package.and_then(|it| serde_json::from_str(&it).ok()).unwrap_or_default();
    let mut all = Vec::new();
    for kind in KINDS {
        let places = PARENTS.map(|parent| format!("{parent}{kind}"));
        for name in [format!("test:{kind}"), format!("test-{kind}"), kind.to_owned()] {
            let Some(script) = package["scripts"][&name].as_str() else { continue };
            let tests = places.iter().find(|it| folder.join(it).is_dir()).cloned();
            all.push(Found { run: format!("npm run {name}"), script: script.to_owned(), tests });
        }
        all.extend(places.iter().filter_map(|place| runner(folder, place)));
    }
    let has = |file: &Path, text: &str| read(file).is_ok_and(|it| it.contains(text));
    for place in SCRIPTS {
        let is_script = |it: &PathBuf| it.extension().is_some_and(|end| end == "sh");
        let scripts = files(&folder.join(place)).into_iter().filter(is_script);
        for script in scripts.filter(|it| has(it, "newman run") && !has(it, "docker")) {
            let script = script.trim_prefix(folder).to_string_lossy();
            all.push(Found::of(format!("bash {}", quoted(&script)), None));
        }
    }
    let k6 = ["k6.js", "load.js", "k6/script.js", "tests/k6.js"].into_iter();
    let k6 = k6.filter(|script| has(&folder.join(script), "k6/http"));
    all.extend(k6.map(|script| Found::of(format!("k6 run {script}"), None)));
    if folder.join("locustfile.py").is_file() {
        let run = "locust --headless --run-time 5s".to_owned();
        all.push(Found { run, script: "locustfile.py locust.conf".to_owned(), tests: None });
    }
    // Such targets mostly start the project by themselves, so they come last.
    let makefile = read(&folder.join("Makefile")).ok().filter(|it| !it.contains("docker"));
    let makefile = makefile.unwrap_or_default();
    let targets = KINDS.iter().flat_map(|kind| [format!("test-{kind}"), (*kind).to_owned()]);
    let is_defined = |name: &String| makefile.lines().any(|it| it.starts_with(&format!("{name}:")));
    all.extend(targets.filter(is_defined).map(|name| Found {
        run: format!("make {name}"),
        script: makefile.clone(),
        tests: None,
    }));
    all
}

/// The command for the tests in a directory or a file of this name.
fn runner(folder: &Path, name: &str) -> Option<Found> {
    let pytest = |path: &str| Found::of(format!("pytest {path}"), Some(path));
    if folder.join(format!("{name}.py")).is_file() {
        return Some(pytest(&format!("{name}.py")));
    }
    let files = files(&folder.join(name));
    let has = |end: &str| {
        let mut names = files.iter().filter_map(|file| file.file_name()?.to_str());
        names.any(|name| name.contains("test") && name.ends_with(end))
    };
    let go = || Found::of(format!("go test -count=1 ./{name}/..."), Some(name));
    has(".py").then(|| pytest(name)).or_else(|| has("_test.go").then(go))
}

impl Found {
    fn of(run: String, tests: Option<&str>) -> Found {
        Found { run, script: String::new(), tests: tests.map(str::to_owned) }
    }

    /// The first one in its script, or in the files that it names or that configure it.
    fn public_host(&self, folder: &Path) -> Option<String> {
        let words = self.run.split_whitespace().chain(self.script.split_whitespace());
        let words = words.chain(self.tests.as_deref()).map(|it| it.trim_matches(['"', '\'']));
        let is_inside = |word: &&str| {
            word.contains(char::is_alphanumeric) && !word.starts_with('/') && !word.contains("..")
        };
        let mut paths = Vec::from_iter(words.filter(is_inside).map(|word| folder.join(word)));
        paths.retain(|path| path.exists());
        let beside = paths.iter().flat_map(|path| path.ancestors().skip(1));
        let beside = beside.filter(|it| it.starts_with(folder)).chain([folder]).flat_map(files);
        let settings = Vec::from_iter(beside.filter(|file| self.is_configured_by(file)));
        paths.extend(settings);
        let mut texts = vec![self.script.clone()];
        while let Some(path) = paths.pop().filter(|_| texts.len() < MOST_FILES) {
            paths.extend(files(&path).into_iter().chain(subfolders(&path)));
            let is_prose = path.extension().is_some_and(|end| end == "md" || end == "rst");
            texts.extend((path.is_file() && !is_prose).then(|| read(&path).ok()).flatten());
        }
        texts.iter().find_map(|text| public_host(text))
    }

    fn is_configured_by(&self, file: &Path) -> bool {
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        match self.run.split(' ').next() {
            Some("pytest") => name == "conftest.py",
            Some("npm") => SETTINGS.iter().any(|it| name.starts_with(it)),
            _ => name.contains(".postman_"),
        }
    }

    /// The suite in a service that has its tests, and whether the project means them to run there: it mounts only them.
    fn in_service(&self, folder: &Path, project: &Project) -> Option<(Suite, bool)> {
        let own = self.tests.as_deref().filter(|_| self.run.starts_with("pytest "))?;
        let real = |path: &Path| directory(folder, project).join(path).canonicalize().ok();
        let (root, tests) = (folder.canonicalize().ok()?, folder.join(own).canonicalize().ok()?);
        let suite = |service: &Service, path: &Path| Suite {
            run: format!("pytest {}", quoted(&path.to_string_lossy())),
            service: Some(service.name.clone()),
        };
        let mounted = servers(project).find_map(|service| {
            service.mounts.iter().find_map(|mount| {
                let Source::Bind(source) = &mount.source else { return None };
                let source = real(source).filter(|it| it.starts_with(&root))?;
                let rest = tests.strip_prefix(&source).ok()?;
                let path: PathBuf = Path::new(&mount.target).join(rest).components().collect();
                Some((suite(service, &path), source != root))
            })
        });
        let is_built_here = |service: &&Service| {
            build(project, service).is_some_and(|it| real(&it.context).as_ref() == Some(&root))
        };
        mounted
            .or_else(|| Some((suite(servers(project).find(is_built_here)?, own.as_ref()), false)))
    }
}

/// The first host of a URL outside comments that is neither on this machine nor a service of the project.
fn public_host(text: &str) -> Option<String> {
    let url = Regex::new(r"(?i)(?:https?|wss?)://(?:[^/@\s]*@)?([a-z0-9-]+(?:\.[a-z0-9-]+)+)");
    let url = url.expect("it is valid");
    let is_comment = |line: &str| COMMENTS.iter().any(|it| line.starts_with(it));
    let lines =
        text.lines().map(str::trim_start).filter(|it| it.contains("://") && !is_comment(it));
    let mut hosts = lines.flat_map(|line| url.captures_iter(line)).map(|it| it[1].to_lowercase());
    hosts.find(|host| match host.parse::<Ipv4Addr>() {
        Ok(address) => !(address.is_loopback() || address.is_unspecified()),
        Err(_) => !HARMLESS.iter().any(|it| host == it || host.ends_with(&format!(".{it}"))),
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_a_host_that_others_can_use_is_public() {
        let local =
            "http://localhost:80 http://api/ ws://127.0.0.1 https://a.example.com\n # https://b.io";
        assert_eq!(super::public_host(local), None);
        let script = "URL=${URL:-https://me:pw@Shop.acme.io/api}";
        assert_eq!(super::public_host(script).as_deref(), Some("shop.acme.io"));
    }
}
