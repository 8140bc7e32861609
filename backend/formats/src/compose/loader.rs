//! Finds the files of a project, and merges them into one tree.

use super::dotenv::EnvFile;
use super::syntax::Origin;
use super::variables::{Interpolator, Variables};
use super::yaml::{Map, Node, Value};
use super::{Files, joined};
use std::collections::BTreeMap;
use std::io::ErrorKind::{IsADirectory, NotADirectory, NotFound};
use std::path::{Path, PathBuf};
use std::rc::Rc;

/// The default names, in order of preference.
const MAIN: [&str; 4] =
    ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
const OVERRIDES: [&str; 4] = [
    "compose.override.yml",
    "compose.override.yaml",
    "docker-compose.override.yml",
    "docker-compose.override.yaml",
];
const NAME: &str = "COMPOSE_PROJECT_NAME";
/// The longest chain of `extends` or of `include`.
const DEEPEST: usize = 32;
/// What opening a file counts towards the limit of bytes, however small it is.
const OPENING: usize = 1 << 10;

pub(super) struct Loader<'a> {
    files: Files<'a>,
    /// The environment, and `.env` where that has no value.
    pub(super) scope: Variables,
    pub(super) with: Interpolator,
    /// The files that `extends` has named, interpolated in the present scope.
    bases: BTreeMap<PathBuf, Rc<Node>>,
    /// The files that are being read, from the outermost `include` inwards.
    reading: Vec<PathBuf>,
}

impl<'a> Loader<'a> {
    pub(super) fn new(files: Files<'a>, environment: &Variables) -> Result<Loader<'a>, String> {
        let mut loader = Loader {
            files,
            scope: environment.clone(),
            with: Interpolator::default(),
            bases: BTreeMap::new(),
            reading: Vec::new(),
        };
        let named = environment.get("COMPOSE_ENV_FILES").into_iter().flat_map(|it| it.split(','));
        let named: Vec<PathBuf> = named.filter(|it| !it.is_empty()).map(PathBuf::from).collect();
        loader.add_defaults(&named, Path::new(""))?;
        Ok(loader)
    }

    /// Adds the variables of the files `named`, or else of the directory's `.env`, unless they are set.
    fn add_defaults(&mut self, named: &[PathBuf], directory: &Path) -> Result<(), String> {
        let mut defaults = Variables::new();
        if named.is_empty() {
            self.env_file(&joined(directory, ".env"), false, &Variables::new(), &mut defaults)?;
        }
        for path in named {
            if !self.env_file(path, false, &Variables::new(), &mut defaults)? {
                return Err(format!("{}: no such file", path.display()));
            }
        }
        defaults.append(&mut self.scope);
        self.scope = defaults;
        Ok(())
    }

    /// Returns whether the file exists. It may refer to `own`, the `environment` of its service.
    pub(super) fn env_file(
        &mut self,
        path: &Path,
        raw: bool,
        own: &Variables,
        into: &mut Variables,
    ) -> Result<bool, String> {
        let Some(text) = self.read(path)? else { return Ok(false) };
        // A file without line feeds would otherwise be one long value.
        let text = if text.contains('\n') { text } else { text.replace('\r', "\n") };
        EnvFile { path, text: &text, raw, outer: [&self.scope, own] }.read(into, &mut self.with)?;
        Ok(true)
    }

    fn open(&self, path: &Path) -> Result<Option<String>, String> {
        match (self.files)(path) {
            Ok(text) => Ok(Some(text.trim_start_matches('\u{feff}').to_owned())),
            // A Python virtual environment is often called `.env`.
            Err(error) if matches!(error.kind(), NotFound | IsADirectory | NotADirectory) => {
                Ok(None)
            }
            Err(error) => Err(format!("{}: {error}", path.display())),
        }
    }

    fn read(&mut self, path: &Path) -> Result<Option<String>, String> {
        let text = self.open(path)?;
        let size = OPENING + text.as_ref().map_or(0, String::len);
        self.with.spend(size).map_err(within(path))?;
        Ok(text)
    }

    fn first_of(&self, names: [&str; 4]) -> Result<Option<PathBuf>, String> {
        for name in names.map(PathBuf::from) {
            if self.open(&name)?.is_some() {
                return Ok(Some(name));
            }
        }
        Ok(None)
    }

    /// The files of `COMPOSE_FILE`.
    pub(super) fn listed(&self) -> Vec<PathBuf> {
        let separator = self.scope.get("COMPOSE_PATH_SEPARATOR").filter(|it| !it.is_empty());
        let separator = separator.map_or(":", String::as_str);
        let listed = self.scope.get("COMPOSE_FILE").into_iter().flat_map(|it| it.split(separator));
        listed.filter(|it| !it.is_empty()).map(|it| joined(Path::new(""), it)).collect()
    }

    pub(super) fn main_file(&self) -> Result<Option<PathBuf>, String> {
        self.listed().into_iter().next().map_or_else(|| self.first_of(MAIN), |it| Ok(Some(it)))
    }

    /// See [`super::Project::load_files`].
    pub(super) fn files_for(&mut self, named: &[PathBuf]) -> Result<Vec<PathBuf>, String> {
        let listed = self.listed();
        let single = match named {
            [] => self.main_file()?,
            [single] => Some(joined(Path::new(""), &single.to_string_lossy())),
            _ => None,
        };
        let Some(single) = single else { return Ok(named.to_vec()) };
        if listed.first() == Some(&single) {
            return Ok(listed);
        }
        if !listed.is_empty() {
            let unused =
                format!("`COMPOSE_FILE` is not used: {} is not its first", single.display());
            self.with.problems.warnings.insert(unused);
        }
        let is_default = MAIN.iter().any(|name| single == Path::new(name));
        let later = if is_default { self.first_of(OVERRIDES)? } else { None };
        Ok([single].into_iter().chain(later).collect())
    }

    /// Finds the project's name, and makes it a variable.
    pub(super) fn name_project(
        &mut self,
        paths: &[PathBuf],
        directory_name: &str,
    ) -> Result<String, String> {
        let mut name = self.scope.get(NAME).cloned().unwrap_or_default();
        for path in paths.iter().rev() {
            if !name.is_empty() {
                break;
            }
            let documents = self.parse(path)?;
            let own = documents.iter().rev().find_map(|document| document.string("name"));
            name =
                self.with.expand(own.unwrap_or_default(), &[&self.scope]).map_err(within(path))?;
        }
        let mut name = if name.is_empty() { directory_name } else { &name }.to_lowercase();
        name.retain(|c| c.is_ascii_alphanumeric() || c == '_' || c == '-');
        let name = Some(name.trim_start_matches(['_', '-'])).filter(|name| !name.is_empty());
        let name = name.unwrap_or("default").to_owned();
        self.scope.insert(NAME.to_owned(), name.clone());
        Ok(name)
    }

    fn parse(&mut self, path: &Path) -> Result<Vec<Node>, String> {
        let text = self.read(path)?.ok_or_else(|| within(path)("no such file".to_owned()))?;
        Node::parse(&text).map_err(within(path))
    }

    /// The YAML documents of a file, interpolated and in long syntax. Paths in it start at `directory`.
    fn documents(&mut self, path: &Path, directory: &Path) -> Result<Vec<Node>, String> {
        let mut documents = self.parse(path)?;
        for document in &mut documents {
            self.with.spend(document.size()).map_err(within(path))?;
            document.interpolate(&self.scope, &mut self.with).map_err(within(path))?;
            let mut origin = Origin { directory, scope: &self.scope, with: &mut self.with };
            origin.normalize(document).map_err(within(path))?;
        }
        Ok(documents)
    }

    /// Merges files, each with what it includes and extends.
    pub(super) fn model(&mut self, paths: &[PathBuf], directory: &Path) -> Result<Node, String> {
        let mut model = Node::default();
        for path in paths {
            if self.reading.contains(path) || self.reading.len() > DEEPEST {
                let why = format!("`include` is circular, or more than {DEEPEST} deep");
                return Err(within(path)(why));
            }
            self.reading.push(path.clone());
            for document in self.documents(path, directory)? {
                let mut merged = Node::default();
                for include in document.list("include") {
                    merged.merge(self.include(include).map_err(within(path))?);
                }
                merged.merge(document);
                let services = merged.entries_of("services").filter_map(|(name, service)| {
                    service.get("extends")?;
                    Some(self.extended(&merged, name, 0).map(|service| (name.clone(), service)))
                });
                let services: Map = services.collect::<Result<_, _>>().map_err(within(path))?;
                if let Some(Node { value: Value::Map(all), .. }) = merged.get_mut("services") {
                    all.extend(services);
                }
                model.merge(merged);
            }
            self.reading.pop();
        }
        for (_, service) in model.get_mut("services").into_iter().flat_map(Node::entries_mut) {
            if let Some(build) = service.get_mut("build").filter(|it| it.get("context").is_none()) {
                build.insert(
                    "context",
                    Value::Text(joined(directory, ".").to_string_lossy().into()),
                );
            }
        }
        Ok(model)
    }

    /// An included project has a directory and default variables of its own.
    fn include(&mut self, include: &Node) -> Result<Node, String> {
        let paths = |key| include.strings(key).map(PathBuf::from).collect::<Vec<_>>();
        let files = paths("path");
        let first = files.first().ok_or("include: an entry has no `path`")?;
        if include.strings("path").any(super::syntax::is_remote) {
            let url = first.display();
            return Err(format!("include: `{url}` is remote: download it, and name the file"));
        }
        let directory = include.string("project_directory").map(Path::new).or(first.parent());
        let directory = directory.unwrap_or(Path::new(""));
        self.with.spend(self.scope.iter().map(|(name, value)| name.len() + value.len()).sum())?;
        let outer = (self.scope.clone(), std::mem::take(&mut self.bases));
        self.add_defaults(&paths("env_file"), directory)?;
        let mut model = self.model(&files, directory)?;
        (self.scope, self.bases) = outer;
        model.remove("include");
        Ok(model)
    }

    /// A service of `file`, merged into the one that it extends.
    fn extended(&mut self, file: &Node, name: &str, depth: usize) -> Result<Node, String> {
        let here = |why: &str| format!("services: {name}: {why}");
        let service = file.get("services").and_then(|all| all.get(name));
        let service = service.ok_or_else(|| here("`extends` names it, but it does not exist"))?;
        self.with.spend(service.size()).map_err(|why| here(&why))?;
        let mut service = service.clone();
        let Some(extends) = service.remove("extends") else { return Ok(service) };
        if depth == DEEPEST {
            return Err(here(&format!("`extends` is circular, or more than {DEEPEST} deep")));
        }
        let parent = extends.string("service").ok_or_else(|| here("`extends` has no `service`"))?;
        let mut merged = match extends.string("file").map(Path::new) {
            None => self.extended(file, parent, depth + 1)?,
            Some(path) => {
                let base = self.base(path)?;
                let is_last = base.get("services").and_then(|all| all.get(parent)).is_none();
                let found = self.extended(&base, parent, depth + 1);
                found.map_err(|why| if is_last { within(path)(why) } else { why })?
            }
        };
        merged.merge(service);
        Ok(merged)
    }

    fn base(&mut self, path: &Path) -> Result<Rc<Node>, String> {
        if !self.bases.contains_key(path) {
            let mut merged = Node::default();
            for document in self.documents(path, path.parent().unwrap_or(Path::new("")))? {
                merged.merge(document);
            }
            self.bases.insert(path.to_owned(), Rc::new(merged));
        }
        Ok(self.bases[path].clone())
    }
}

fn within(path: &Path) -> impl Fn(String) -> String {
    move |why| format!("{}: {why}", path.display())
}
