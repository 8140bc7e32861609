//! Reads a Compose project as the [Compose Specification](https://compose-spec.io) defines it.
//!
//! Each file is parsed, interpolated and rewritten in long syntax. Then `extends` and the override file are
//! merged, and the env files and the Dockerfile of each service are read. `docker compose config` is the
//! reference. `include` is not read, and is reported.
//!
//! The module does no I/O of its own and imports nothing from this crate, so that `fuzz/` can compile it alone.

mod dockerfile;
mod dotenv;
mod service;
#[cfg(test)]
mod tests;
mod text;
mod variables;
mod yaml;

pub use dockerfile::{Copied, Image};
pub use service::{Build, Condition, Mount, Port, Service, Source};
pub use text::{Piece, Reference, Text};

use dotenv::EnvFile;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Component, Path, PathBuf};
use std::rc::Rc;
use variables::{Interpolator, Variables};
use yaml::{Node, Value};

/// The names of the main file, in order of preference.
const FILES: [&str; 4] =
    ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
/// The longest chain of `extends`.
const DEEPEST: usize = 32;

/// Reads a file by its path from the project's directory.
pub type Files<'a> = &'a dyn Fn(&Path) -> io::Result<String>;

#[derive(Debug)]
pub struct Project {
    /// The services that `docker compose up` starts, in the order of the file.
    pub services: Vec<Service>,
    /// Those whose profiles are not in `COMPOSE_PROFILES`. Their env files and Dockerfiles are not read.
    pub disabled: Vec<Service>,
    pub problems: Problems,
}

/// What did not keep the project from being read.
#[derive(Debug, Default)]
pub struct Problems {
    /// Compose would not start the project, or not as it was read: a missing file, for example.
    pub errors: BTreeSet<String>,
    /// Compose would start it, but perhaps not as its author meant.
    pub warnings: BTreeSet<String>,
}

impl Project {
    /// Reads the project of a directory, or returns `None` if it has no Compose file.
    ///
    /// # Errors
    /// If a file is malformed or exceeds a limit. The message names the file and the key or line.
    pub fn load(
        files: Files<'_>,
        environment: &BTreeMap<String, String>,
    ) -> Result<Option<Project>, String> {
        let variable =
            |(name, value): (&String, &String)| (name.clone(), Text::of_environment(name, value));
        let scope = environment.iter().map(variable).collect();
        let mut loader =
            Loader { files, scope, with: Interpolator::default(), parsed: BTreeMap::new() };
        let Some(main) = loader.first_of(&FILES)? else { return Ok(None) };
        let mut defaults = Variables::new();
        loader.env_file(Path::new(".env"), false, &mut defaults)?;
        defaults.append(&mut loader.scope);
        loader.scope = defaults;
        let stem = main.split('.').next().unwrap_or_default();
        let overrides = ["yml", "yaml"].map(|extension| format!("{stem}.override.{extension}"));
        let mut merged = loader.services(Path::new(main))?;
        if let Some(file) = loader.first_of(&overrides.each_ref().map(String::as_str))? {
            merged.merge(loader.services(Path::new(file))?);
        }
        if loader.scope.contains_key("COMPOSE_FILE") {
            let ignored = format!("`COMPOSE_FILE` is not supported: {main} was read instead");
            loader.with.problems.errors.insert(ignored);
        }
        let profiles =
            loader.scope.get("COMPOSE_PROFILES").map(Text::to_string).unwrap_or_default();
        let profiles: BTreeSet<&str> = profiles.split(',').map(str::trim).collect();
        let (mut services, mut disabled) = (Vec::new(), Vec::new());
        for (name, node) in merged.entries() {
            let within = |why| format!("{main}: services: {name}: {why}");
            let mut service =
                Service::read(name, node, &mut loader.with.problems).map_err(within)?;
            let is_active =
                |profile: &String| profiles.contains(profile.as_str()) || profiles.contains("*");
            if service.profiles.is_empty() || service.profiles.iter().any(is_active) {
                loader.complete(&mut service, node)?;
                services.push(service);
            } else {
                disabled.push(service);
            }
        }
        Ok(Some(Project { services, disabled, problems: loader.with.problems }))
    }
}

struct Loader<'a> {
    files: Files<'a>,
    /// The environment, and `.env` where that has no value.
    scope: Variables,
    with: Interpolator,
    /// The interpolated Compose files.
    parsed: BTreeMap<PathBuf, Rc<Node>>,
}

impl Loader<'_> {
    fn read(&mut self, path: &Path) -> Result<Option<String>, String> {
        use io::ErrorKind::{IsADirectory, NotADirectory, NotFound};
        let within = |why: String| format!("{}: {why}", path.display());
        match (self.files)(path) {
            Ok(text) => {
                self.with.spend(text.len()).map_err(within)?;
                Ok(Some(text.trim_start_matches('\u{feff}').to_owned()))
            }
            // A Python virtual environment is often called `.env`.
            Err(error) if matches!(error.kind(), NotFound | IsADirectory | NotADirectory) => {
                Ok(None)
            }
            Err(error) => Err(within(error.to_string())),
        }
    }

    fn first_of<'n>(&mut self, names: &[&'n str]) -> Result<Option<&'n str>, String> {
        for name in names {
            if self.read(Path::new(name))?.is_some() {
                return Ok(Some(name));
            }
        }
        Ok(None)
    }

    /// Returns whether the file exists.
    fn env_file(&mut self, path: &Path, raw: bool, into: &mut Variables) -> Result<bool, String> {
        let Some(text) = self.read(path)? else { return Ok(false) };
        EnvFile { path, text: &text, raw, outer: &self.scope }.read(into, &mut self.with)?;
        Ok(true)
    }

    fn file(&mut self, path: &Path) -> Result<Rc<Node>, String> {
        if let Some(file) = self.parsed.get(path) {
            return Ok(file.clone());
        }
        let within = |why: String| format!("{}: {why}", path.display());
        let text = self.read(path)?.ok_or_else(|| within("no such file".to_owned()))?;
        let mut file = Node::parse(&text).map_err(within)?;
        if let Some(services) = file.get_mut("services") {
            let interpolated = services.interpolate(&self.scope, &mut self.with);
            interpolated.map_err(|why| within(format!("services: {why}")))?;
        }
        if file.get("include").is_some() {
            let ignored =
                within("`include` is not supported, so its services are missing".to_owned());
            self.with.problems.errors.insert(ignored);
        }
        Ok(self.parsed.entry(path.to_owned()).or_insert(Rc::new(file)).clone())
    }

    /// The map of a file's services, each merged with those that it extends.
    fn services(&mut self, path: &Path) -> Result<Node, String> {
        let file = self.file(path)?;
        let Some(Node { value: Value::Map(all), .. }) = file.get("services") else {
            self.with.problems.warnings.insert(format!("{} has no `services`", path.display()));
            return Ok(Value::Map(yaml::Map::new()).into());
        };
        let services = all.keys().map(|name| Ok((name.clone(), self.service(path, name, 0)?)));
        Ok(Value::Map(services.collect::<Result<_, String>>()?).into())
    }

    fn service(&mut self, path: &Path, name: &str, depth: usize) -> Result<Node, String> {
        let within = |why: &str| format!("{}: services: {name}: {why}", path.display());
        let file = self.file(path)?;
        let found = match file.get("services").map(|services| &services.value) {
            Some(Value::Map(all)) => all.get(name),
            _ => None,
        };
        let mut service =
            found.ok_or_else(|| within("`extends` names it, but it does not exist"))?.clone();
        if !matches!(service.value, Value::Map(_) | Value::Null) {
            return Err(within("expected keys such as `image` or `build`"));
        }
        self.with.spend(service.size()).map_err(|why| within(&why))?;
        let directory = path.parent().unwrap_or(Path::new(""));
        service::normalize(&mut service, directory);
        let Some(extends) = service.get("extends") else { return Ok(service) };
        if depth == DEEPEST {
            return Err(within(&format!("`extends` is circular, or more than {DEEPEST} deep")));
        }
        let parent = extends.text().map(Text::to_string).or(extends.string("service"));
        let parent = parent.ok_or_else(|| within("`extends` names no `service`"))?;
        let file = extends.string("file").map_or(path.to_owned(), |file| joined(directory, &file));
        let mut merged = self.service(&file, &parent, depth + 1)?;
        merged.merge(service);
        Ok(merged)
    }

    /// The values of `environment` or of `args`. A name without a value is passed through.
    fn variables(&mut self, map: Option<&Node>) -> Result<Vec<(String, Option<Text>)>, String> {
        let variable = |(name, node): (&String, &Node)| match node.text() {
            Some(value) => Ok((name.clone(), Some(value.clone()))),
            None => Ok((name.clone(), self.with.lookup(name, &[&self.scope])?)),
        };
        map.into_iter().flat_map(Node::entries).map(variable).collect()
    }

    /// Adds what a service has in other files.
    fn complete(&mut self, service: &mut Service, node: &Node) -> Result<(), String> {
        let mut defined = Variables::new();
        for file in node.list("env_file") {
            let path = file.string("path").unwrap_or_default();
            let raw = file.string("format").as_deref() == Some("raw");
            let exists = self.env_file(Path::new(&path), raw, &mut defined)?;
            if !exists && file.string("required").as_deref() != Some("false") {
                let missing = format!("the `env_file` {path} of `{}` does not exist", service.name);
                self.with.problems.errors.insert(missing);
            }
        }
        service.environment.extend(defined.into_iter().map(|(name, value)| (name, Some(value))));
        service.environment.extend(self.variables(node.get("environment"))?);
        let Some(build) = node.get("build") else { return Ok(()) };
        let context = PathBuf::from(build.string("context").unwrap_or_else(|| ".".to_owned()));
        let path = joined(&context, build.string("dockerfile").as_deref().unwrap_or("Dockerfile"));
        let text = match build.string("dockerfile_inline") {
            Some(text) => Some(text),
            None => self.read(&path)?,
        };
        let arguments = self.variables(build.get("args"))?.into_iter();
        let arguments = arguments.filter_map(|(name, value)| Some((name, value?))).collect();
        // A variable that seems unset may come from the base image.
        let problems = std::mem::take(&mut self.with.problems);
        let image = text.ok_or_else(|| "no such file".to_owned()).and_then(|text| {
            dockerfile::read(&text, build.string("target").as_deref(), &arguments, &mut self.with)
        });
        self.with.problems = problems;
        if let Err(why) = &image {
            let unread = format!("cannot read {} for `{}`: {why}", path.display(), service.name);
            self.with.problems.errors.insert(unread);
        }
        service.build = Some(Build { context, image: image.ok() });
        Ok(())
    }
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
