//! The workload of a Compose project or a Dockerfile, which names them and leaves the rest to chaos.

use super::{files, read, subfolders};
use crate::platform::compose::{Build, Condition, Project, Selection, Service, is_compose_file};
use anyhow::anyhow;
use chaos::text::one_line;
use serde_json::{Value, json};
use std::cmp::Reverse;
use std::path::{Path, PathBuf};
use std::{fs, io};

/// Words in the names of services that clients talk to, the likeliest first.
const FRONT: [&str; 6] = ["api", "backend", "server", "app", "web", "gateway"];
/// Words in the names and images of reverse proxies.
const PROXIES: [&str; 7] = ["nginx", "proxy", "caddy", "haproxy", "envoy", "traefik", "kong"];
/// Words in the names of services that clients do not talk to.
const AUXILIARY: [&str; 14] = [
    "admin",
    "adminer",
    "client",
    "dashboard",
    "docs",
    "exporter",
    "flower",
    "frontend",
    "grafana",
    "mail",
    "pgadmin",
    "prometheus",
    "ui",
    "worker",
];
/// Directories whose Compose files hardly start the project itself.
const ASIDE: [&str; 6] = ["doc", "docs", "example", "examples", "test", "tests"];
const DEFAULT_NAMES: [&str; 4] =
    ["compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"];
const REDIS: u16 = 6379;
/// The ports of debuggers, databases and brokers.
const NOT_HTTP: [u16; 14] =
    [22, 1433, 2181, 2345, 3306, 5005, 5432, 5672, 5678, REDIS, 9092, 9229, 11211, 27017];

pub(super) enum Containers {
    Compose(Project),
    Dockerfile,
}

impl Containers {
    /// `named` is the Compose file that the user chose.
    pub(super) fn of(
        folder: &Path,
        named: Option<&Path>,
        without: &[String],
        notes: &mut Vec<String>,
    ) -> anyhow::Result<Option<Containers>> {
        let environment = crate::environment::variables().collect();
        let error = |why: String| anyhow!("{}", one_line(&why));
        let name = |folder: &Path| -> io::Result<String> {
            Ok(folder
                .canonicalize()?
                .file_name()
                .unwrap_or_default()
                .to_string_lossy()
                .into_owned())
        };
        let selection = Selection { without, ..Selection::default() };
        let load = |file: &Path| {
            let (parent, own) = (file.with_file_name(""), file.file_name().unwrap_or_default());
            let directory = folder.join(&parent);
            let (files, name) =
                (|path: &Path| read(&directory.join(path)), name(&directory).unwrap_or_default());
            let mut project =
                Project::load_files(&files, &environment, &[own.into()], selection, &name)
                    .map_err(error)?;
            project.files.iter_mut().for_each(|file| *file = parent.join(&file));
            Ok(Some(Containers::Compose(project)))
        };
        let files = |path: &Path| read(&folder.join(path));
        if let Some(file) = named {
            return load(file);
        } else if let Some(project) =
            Project::load(&files, &environment, &name(folder)?).map_err(error)?
        {
            if without.is_empty() {
                return Ok(Some(Containers::Compose(project)));
            }
            let rest = Project::load_files(
                &files,
                &environment,
                &project.files,
                selection,
                &name(folder)?,
            );
            return Ok(Some(Containers::Compose(rest.map_err(error)?)));
        }
        match &compose_files(folder)[..] {
            [] => {}
            [only] => return load(Path::new(only)),
            several => notes.push(choice(several)),
        }
        Ok(folder.join("Dockerfile").is_file().then_some(Containers::Dockerfile))
    }

    /// The project of the only Compose file with a default name in the next two levels of directories.
    pub(super) fn below(
        folder: &Path,
        without: &[String],
        notes: &mut Vec<String>,
    ) -> anyhow::Result<Option<Containers>> {
        if !compose_files(folder).is_empty() {
            return Ok(None);
        }
        let is_aside = |path: &PathBuf| ASIDE.iter().any(|name| path.ends_with(name));
        let inside = |path: &Path| subfolders(path).into_iter().filter(move |it| !is_aside(it));
        let places =
            inside(folder).flat_map(|first| [first.clone()].into_iter().chain(inside(&first)));
        let found = places.flat_map(|place| files(&place)).filter(|it| has_default_name(it));
        let relative = |it: PathBuf| it.trim_prefix(folder).display().to_string();
        match &Vec::from_iter(found.map(relative))[..] {
            [] => {}
            [only] => return Containers::of(folder, Some(Path::new(only)), without, notes),
            several => notes.push(choice(several)),
        }
        Ok(None)
    }

    /// `port` is that of the examples, on the host.
    pub(super) fn workload(&self, is_redis: bool, port: Option<u16>) -> Value {
        let Containers::Compose(project) = self else {
            return json!({ "target": { "build": "." }, "nodes": 1 });
        };
        let files = Vec::from_iter(project.files.iter().map(|it| it.to_string_lossy()));
        let files = match &files[..] {
            [only] => json!(only),
            // A run finds this one by itself.
            [main, other] if main.replacen("compose.", "compose.override.", 1) == *other => {
                json!(main)
            }
            all => json!(all),
        };
        let mut target = json!({ "compose": files });
        let published = lasting(project).find_map(|service| {
            let found = service.ports.iter().find(|it| port.is_some() && it.host == port)?;
            Some((service, Some(found.number)))
        });
        let guessed = front(project, is_redis).map(|it| (it, ports(it, is_redis).next()));
        if let Some((service, port)) = published.or(guessed) {
            let peers = project.services.iter().filter(|other| are_peers(service, other));
            let names = Vec::from_iter(peers.map(|peer| &peer.name));
            target["service"] = if names.len() > 1 { json!(names) } else { json!(service.name) };
            if let Some(port) = port
                && service.ports.len() > 1
            {
                target["port"] = port.into();
            }
        }
        json!({ "target": target })
    }
}

fn choice(files: &[String]) -> String {
    format!("to test one of {}, name it with --compose", files.join(", "))
}

fn has_default_name(file: &Path) -> bool {
    DEFAULT_NAMES.iter().any(|name| file.ends_with(name))
}

/// The directory from which the paths of a project's services lead.
pub(super) fn directory(folder: &Path, project: &Project) -> PathBuf {
    folder.join(project.files.first().and_then(|file| file.parent()).unwrap_or(Path::new("")))
}

/// The services that keep running, the one that clients talk to first.
pub(super) fn servers(project: &Project) -> impl Iterator<Item = &Service> {
    front(project, false).into_iter().chain(lasting(project))
}

fn lasting(project: &Project) -> impl Iterator<Item = &Service> + Clone {
    project.services.iter().filter(|service| {
        let awaits =
            |other: &Service| other.depends_on.get(&service.name) == Some(&Condition::Completed);
        service.replicas > 0 && !project.services.iter().any(awaits)
    })
}

/// How a service's image is built, perhaps by another service.
pub(super) fn build<'a>(project: &'a Project, service: &'a Service) -> Option<&'a Build> {
    let same = project.services.iter().filter(|it| it.image.is_some() && it.image == service.image);
    [service].into_iter().chain(same).find_map(|it| it.build.as_ref())
}

/// The YAML files that describe services, in a folder or else in a usual place below it.
fn compose_files(folder: &Path) -> Vec<String> {
    let is_it = |path: &String| {
        let file = folder.join(path);
        (path.ends_with(".yaml") || path.ends_with(".yml"))
            && file.is_file()
            && read(&file).is_ok_and(|text| is_compose_file(&text))
    };
    let below = |place: &str| {
        let entries = fs::read_dir(folder.join(place)).into_iter().flatten().flatten();
        let names = entries.filter_map(|it| it.file_name().into_string().ok());
        let paths =
            names.filter(|name| !name.starts_with('.')).map(|name| format!("{place}{name}"));
        let mut found: Vec<String> = paths.filter(is_it).collect();
        found.sort();
        // The others are overrides and variants of it.
        if found.iter().any(|it| has_default_name(Path::new(it))) {
            found.retain(|it| has_default_name(Path::new(it)));
        }
        Some(found).filter(|found| !found.is_empty())
    };
    ["", "docker/", "deploy/", "compose/"].into_iter().find_map(below).unwrap_or_default()
}

/// Whether two services are nodes of one cluster, such as `etcd1` and `etcd2`.
fn are_peers(one: &Service, other: &Service) -> bool {
    let stem = |service: &Service| service.name.replace(|c: char| c.is_ascii_digit(), "");
    let ports = |service: &Service| Vec::from_iter(service.ports.iter().map(|port| port.number));
    other.replicas > 0
        && stem(one) == stem(other)
        && (&one.image, &one.build, ports(one)) == (&other.image, &other.build, ports(other))
}

/// The ports on which a service may serve the client.
fn ports(service: &Service, is_redis: bool) -> impl Iterator<Item = u16> {
    let all = service.ports.iter().filter(|port| port.is_tcp).map(|port| port.number);
    all.filter(move |port| if is_redis { *port == REDIS } else { !NOT_HTTP.contains(port) })
}

/// The service that clients most likely talk to: the first of those that rank highest.
fn front(project: &Project, is_redis: bool) -> Option<&Service> {
    let all = lasting(project);
    let has = |name: &str, word: &str| {
        name.split(|c: char| !c.is_ascii_alphabetic()).any(|it| it.eq_ignore_ascii_case(word))
    };
    if is_redis {
        let is_store = |service: &&Service| {
            let mut names = service.image.iter().chain([&service.name]);
            names.any(|name| has(name, "redis") || has(name, "valkey"))
        };
        if let Some(found) =
            all.clone().find(is_store).or(all.clone().find(|it| ports(it, true).next().is_some()))
        {
            return Some(found);
        }
    }
    all.min_by_key(|service| {
        let has_port = ports(service, is_redis).next().is_some();
        let word = FRONT.iter().position(|word| has(&service.name, word));
        let is_auxiliary = AUXILIARY.iter().any(|word| has(&service.name, word));
        let mut names = service.image.iter().chain([&service.name]);
        let is_proxy = names.any(|name| PROXIES.iter().any(|word| has(name, word)))
            && !service.depends_on.is_empty()
            && service.ports.iter().any(|port| port.is_published);
        Reverse((
            is_proxy && has_port && !is_auxiliary,
            has_port || word.is_some() || service.build.is_some(),
            !is_auxiliary,
            has_port,
            service.build.is_some(),
            Reverse(word.unwrap_or(FRONT.len())),
            service.ports.iter().any(|port| port.is_published),
        ))
    })
}
