//! Reads a Compose project as the [Compose Specification](https://compose-spec.io) defines it.
//!
//! Each file is parsed, interpolated and rewritten in long syntax. Then `include`, `extends` and override files
//! are merged into one tree, from which each [`Service`] is read. `docker compose config` is the reference, and
//! `compare.py` compares the two. Dockerfiles are left to the tool that builds them.
//!
//! The module opens no file and imports nothing from this crate, so that `fuzz/` can compile it alone.

mod dependencies;
mod dotenv;
mod loader;
mod mounts;
mod resources;
mod service;
mod support;
mod syntax;
#[cfg(test)]
mod tests;
mod units;
mod variables;
mod words;
mod yaml;

pub use mounts::{Mount, Source};
pub use service::{Build, Condition, HealthCheck, Hook, Port, Restart, Service};

use loader::Loader;
use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read};
use std::path::{Component, Path, PathBuf};
use yaml::Node;

/// The largest file, in bytes.
const LARGEST: u64 = 1 << 20;
const MOST_SERVICES: usize = 500;

/// Reads a file by its path from the project's directory, usually with [`read_text`].
pub type Files<'a> = &'a dyn Fn(&Path) -> io::Result<String>;

#[derive(Clone, Debug)]
pub struct Project {
    /// `COMPOSE_PROJECT_NAME`, or else the top-level `name`, or else the name of the directory.
    pub name: String,
    /// The Compose files in the order in which they were merged, without those of `include` and `extends`.
    pub files: Vec<PathBuf>,
    /// The services that `docker compose up` starts, in the order of the files. Their dependencies are among
    /// them, and have no cycle.
    pub services: Vec<Service>,
    /// The names of those whose profiles are not active, or that are left out.
    pub disabled: Vec<String>,
    pub problems: Problems,
    /// The names and values of the variables that it takes from the environment or from env files.
    pub variables: BTreeSet<(String, String)>,
}

/// Which services of a project run.
#[derive(Clone, Copy, Debug, Default)]
pub struct Selection<'a> {
    /// Active besides those of `COMPOSE_PROFILES`.
    pub profiles: &'a [String],
    /// Services to leave out. Others lose their dependencies on them.
    pub without: &'a [String],
}

/// What did not keep the project from being read.
#[derive(Clone, Debug, Default)]
pub struct Problems {
    /// Compose would not start the project on this machine: a variable or an env file is missing, for example.
    pub errors: BTreeSet<String>,
    /// Compose would start it, but perhaps not as its author meant, or not quite as chaos does.
    pub warnings: BTreeSet<String>,
}

impl Project {
    /// Reads the project that `docker compose` finds in a directory, if there is one.
    ///
    /// # Errors
    /// As for [`Project::load_files`].
    pub fn load(
        files: Files<'_>,
        environment: &BTreeMap<String, String>,
        directory_name: &str,
    ) -> Result<Option<Project>, String> {
        let loader = Loader::new(files, environment)?;
        let Some(main) = loader.main_file()? else { return Ok(None) };
        Project::load_files(files, environment, &[main], Selection::default(), directory_name)
            .map(Some)
    }

    /// Reads the files `named`, of which later ones override earlier ones. Their paths, and those in them, start at
    /// the project's directory. A single file stands for the project that `docker compose` finds by it: one with a
    /// default name is followed by its override file, and the first of `COMPOSE_FILE` by the others.
    ///
    /// # Errors
    /// If a file is missing, is malformed or exceeds a limit. The message names the file and the key or line.
    pub fn load_files(
        files: Files<'_>,
        environment: &BTreeMap<String, String>,
        named: &[PathBuf],
        selection: Selection<'_>,
        directory_name: &str,
    ) -> Result<Project, String> {
        let mut loader = Loader::new(files, environment)?;
        let paths = loader.files_for(named)?;
        let main = paths.first().ok_or("no Compose file is named")?.display().to_string();
        // `COMPOSE_FILE` moves the project to the directory of its first file.
        let directory = paths[0].parent().filter(|_| paths == loader.listed());
        let directory = directory.unwrap_or(Path::new(""));
        let own_name = directory.file_name().and_then(|name| name.to_str());
        let name = loader.name_project(&paths, own_name.unwrap_or(directory_name))?;
        let read = loader.model(&paths, directory).and_then(|model| {
            services(&mut loader, &model, selection).map_err(|why| format!("{main}: {why}"))
        });
        let variables::Interpolator { problems, used: variables, unset, .. } = loader.with;
        // A variable that is not set is often the cause of a malformed value.
        let (services, disabled) = read.map_err(|why| {
            let causes = problems.errors.iter().chain(&unset).take(3);
            causes.fold(why, |all, cause| all + "; " + cause)
        })?;
        Ok(Project { name, files: paths, services, disabled, problems, variables })
    }
}

/// The active services of a merged project, and the names of the others.
fn services(
    loader: &mut Loader<'_>,
    model: &Node,
    Selection { profiles: given, without }: Selection<'_>,
) -> Result<(Vec<Service>, Vec<String>), String> {
    let defined: Vec<_> = model.entries_of("services").collect();
    if defined.len() > MOST_SERVICES {
        return Err(format!("the project has more than {MOST_SERVICES} services"));
    }
    if let Some(unknown) = without.iter().find(|name| defined.iter().all(|it| it.0 != *name)) {
        let names: Vec<&str> = defined.iter().map(|it| &**it.0).collect();
        return Err(format!("cannot leave out `{unknown}`, expected one of: {}", names.join(", ")));
    }
    let known: BTreeSet<&str> = defined.iter().flat_map(|(_, it)| it.strings("profiles")).collect();
    if let Some(unknown) = given.iter().find(|it| *it != "*" && !known.contains(it.as_str())) {
        loader.with.problems.warnings.insert(format!("no service has the profile `{unknown}`"));
    }
    let listed = loader.scope.get("COMPOSE_PROFILES").cloned().unwrap_or_default();
    let active: BTreeSet<&str> =
        listed.split(',').map(str::trim).chain(given.iter().map(String::as_str)).collect();
    let is_active = |node: &Node| {
        node.list("profiles").is_empty()
            || active.contains("*")
            || node.strings("profiles").any(|profile| active.contains(profile))
    };
    let (enabled, disabled): (Vec<_>, Vec<_>) =
        defined.into_iter().partition(|(name, node)| is_active(node) && !without.contains(name));
    let disabled: Vec<String> = disabled.into_iter().map(|(name, _)| name.clone()).collect();
    let mut services = Vec::new();
    for (name, node) in &enabled {
        let service = Service::read(name, node, model, loader);
        services.push(service.map_err(|why| format!("services: {name}: {why}"))?);
    }
    if services.is_empty() && !without.is_empty() {
        return Err("all its services are left out".to_owned());
    } else if services.is_empty() {
        let why = if disabled.is_empty() { "" } else { " without a profile: activate one" };
        loader.with.problems.errors.insert(format!("the project has no services{why}"));
    }
    let nodes: Vec<&Node> = enabled.iter().map(|(_, node)| *node).collect();
    dependencies::resolve(&mut services, &nodes, [&disabled, without], &mut loader.with)?;
    Ok((services, disabled))
}

/// Whether a text is a Compose file rather than a workload. It need not be valid YAML, so that its errors are
/// reported by the right reader.
pub fn is_compose_file(text: &str) -> bool {
    let text = text.trim_start_matches('\u{feff}');
    match Node::parse(text) {
        Ok(all) => is_compose(|key| all.iter().flat_map(Node::entries).any(|(own, _)| own == key)),
        Err(_) => has_compose_keys(text),
    }
}

/// The same by the starts of its lines, for a text that cannot be parsed.
pub fn has_compose_keys(text: &str) -> bool {
    is_compose(|key| text.lines().any(|line| line.split(':').next() == Some(key)))
}

fn is_compose(has: impl Fn(&str) -> bool) -> bool {
    (has("services") || has("include")) && !has("target")
}

/// Reads a file of a project: UTF-8, or UTF-16 as Windows saves it.
///
/// # Errors
/// If it is larger than 1 MiB, or in another encoding.
pub fn read_text(file: impl Read) -> io::Result<String> {
    let invalid = |why: &str| io::Error::new(io::ErrorKind::InvalidData, why);
    let mut bytes = Vec::new();
    file.take(LARGEST + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > LARGEST {
        return Err(invalid(&format!("it is larger than {} MiB", LARGEST >> 20)));
    }
    let text = match bytes[..] {
        [0xff, 0xfe, ..] | [1..=255, 0, ..] => String::from_utf16le(&bytes),
        [0xfe, 0xff, ..] | [0, 1..=255, ..] => String::from_utf16be(&bytes),
        _ => {
            return String::from_utf8(bytes).map_err(|error| {
                let valid = &error.as_bytes()[..error.utf8_error().valid_up_to()];
                let line = valid.split(|byte| *byte == b'\n').count();
                invalid(&format!("line {line} is not UTF-8: save the file in that encoding"))
            });
        }
    };
    let text = text.ok().filter(|text| !text.contains('\0'));
    text.ok_or_else(|| invalid("it is neither UTF-8 nor UTF-16: save it as UTF-8"))
}

/// Joins two paths, and resolves `.` and `..` without looking at the file system.
pub fn joined(directory: &Path, path: &str) -> PathBuf {
    let mut clean = PathBuf::new();
    for part in directory.join(path).components() {
        match (part, clean.components().next_back()) {
            (Component::CurDir, _) | (Component::ParentDir, Some(Component::RootDir)) => {}
            (Component::ParentDir, Some(Component::Normal(_))) => drop(clean.pop()),
            _ => clean.push(part),
        }
    }
    if clean.as_os_str().is_empty() { ".".into() } else { clean }
}

/// Names of services and volumes become host names and parts of paths.
fn check_name(name: &str) -> Result<(), String> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    match name.chars().all(is_allowed) && name.contains(|c| c != '.') {
        true => Ok(()),
        false => {
            Err(format!("`{name}` is not a valid name: use letters, digits, `.`, `_` and `-`"))
        }
    }
}
