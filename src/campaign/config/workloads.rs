//! Reads what a command line names: workload files, folders of them, and plans.

use super::options::{CampaignOptions, WorldOptions};
use super::shipped;
use crate::campaign::failure::{Blame, Failure};
use crate::platform;
use crate::report::file::{MOST_JSON, read as read_file};
use crate::report::stored::run_in;
use crate::shell::quoted;
use anyhow::{Context, anyhow};
use chaos::plan::{Plan, System};
use chaos::targets::{Project, Targets};
use chaos::workload::{Workload, did_you_mean, draw, load};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{self, Read as _};
use std::path::{Component, Path, PathBuf};

/// The largest workload or plan that is read. The plan of a run of a day has a few megabytes.
const MAX_BYTES: u64 = 256 << 20;

/// A workload file as it was when the campaign began.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub struct WorkloadText {
    pub file: PathBuf,
    pub text: String,
    /// The digest of the manifest that pins the images, files and settings of the workload's containers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pinned: Option<String>,
    /// The workload's Compose project, for Slurm or Kubernetes jobs, which lack its files and environment variables.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project: Option<Project>,
}

impl WorkloadText {
    /// Reads a workload file, or makes one for a Compose file.
    pub fn read(file: PathBuf) -> Result<WorkloadText, Failure> {
        let text = platform::workload_text(&file, || text(&file).usage())?;
        Ok(WorkloadText { text, file, pinned: None, project: None })
    }

    /// Writes `--scenario`, `--tests` and `--without` into the workload. `--without` adds to the list that the file has.
    pub fn apply(&mut self, options: &CampaignOptions) -> Result<(), Failure> {
        if !options.changes_target() {
            return Ok(());
        }
        let place = self.file.display();
        let parsed = serde_saphyr::from_str::<serde_json::Value>(&self.text);
        let mut workload = parsed.with_context(|| place.to_string()).usage()?;
        if let Some((command, keys)) = options.scenario.as_ref().zip(workload.as_object_mut()) {
            keys.retain(|key, _| !["faults", "default_faults", "steps"].contains(&key.as_str()));
            keys.insert("scenario".to_owned(), json!(command));
        }
        let mut target = workload.get_mut("target").and_then(serde_json::Value::as_object_mut);
        if let Some(run) = &options.tests {
            let unfit =
                || anyhow!("{place}: --tests needs a Compose project or a server of your own");
            let suite = options
                .tests_in
                .as_ref()
                .map_or(json!(run), |node| json!({ "run": run, "in": node }));
            target.as_mut().ok_or_else(unfit).usage()?.insert("tests".to_owned(), suite);
        }
        if !options.without.is_empty() {
            let unfit = || anyhow!("{place}: --without needs a Compose project");
            let target =
                target.filter(|it| it.contains_key("compose")).ok_or_else(unfit).usage()?;
            let without = target.entry("without").or_insert(json!([])).as_array_mut();
            without
                .into_iter()
                .for_each(|all| all.extend(options.without.iter().map(|it| json!(it))));
        }
        self.text = format!("{workload}\n");
        Ok(())
    }

    /// Whether chaos wrote the text, so that the user never saw it.
    fn is_generated(&self) -> bool {
        self.text.starts_with("{\"") && text(&self.file).ok().is_none_or(|own| own != self.text)
    }

    /// Parses the workload, and changes its target as the command line says.
    pub fn load(
        &self,
        mutant: Option<&str>,
        node_args: &[String],
        targets: &Targets,
    ) -> Result<Workload, Failure> {
        let place = self.file.display();
        let targets = &targets.clone().with_project(self.project.clone());
        let mut workload = match load(&place.to_string(), &self.text, targets) {
            Err(error) if self.is_generated() => {
                return Err(anyhow!(error.message.clone())).usage();
            }
            loaded => loaded.usage()?,
        };
        let target = &mut workload.target;
        if let Some(mutant) = mutant {
            check_mutant(mutant, &target.name, targets)?;
            target.mutant = Some(mutant.to_owned());
        }
        if let Some(server) = target.server_mut() {
            server.pinned.clone_from(&self.pinned);
        }
        if let Some(server) = target.server_mut().filter(|server| server.roles.is_empty()) {
            server.run = command(node_args).or(server.run.take());
            let missing = || {
                anyhow!(
                    "{place}: which program is a node? Add its command: `chaos run {place} -- ./my-node`"
                )
            };
            if server.run.is_none() && !server.has_containers() && server.test.is_none() {
                return Err(missing()).usage();
            }
            return Ok(workload);
        }
        match (&mut target.system, node_args) {
            (_, []) => {}
            (System::Program(program), more) => program.extend_from_slice(more),
            (_, [first, ..]) => {
                return Err(anyhow!(
                    "{place}: its target has no `program` that could take the argument `{first}`: \
                     use `options` instead"
                ))
                .usage();
            }
        }
        Ok(workload)
    }
}

/// Joins arguments into a shell command. A single argument is not quoted, because it may be a whole command.
fn command(words: &[String]) -> Option<String> {
    match words {
        [] => None,
        [command] => Some(command.clone()),
        words => Some(words.iter().map(|word| quoted(word)).collect::<Vec<_>>().join(" ")),
    }
}

/// Replaces the characters of a name that have a meaning in paths.
pub fn file_name(name: &str) -> String {
    let plain = |(at, c): (usize, char)| match c {
        '.' if at == 0 => '-',
        c if c.is_alphanumeric() || "-_.".contains(c) => c,
        _ => '-',
    };
    name.chars().enumerate().map(plain).collect()
}

pub fn read(named: &[PathBuf]) -> Result<Vec<WorkloadText>, Failure> {
    files(named)?.into_iter().map(WorkloadText::read).collect()
}

/// Loads a workload without the command line's overrides, so it may lack the command that starts its nodes.
pub fn from_file(file: &Path, targets: &Targets) -> Result<Workload, Failure> {
    load(&file.to_string_lossy(), &WorkloadText::read(file.to_owned())?.text, targets).usage()
}

/// Reads the plan that the command line names: by a run's folder, a plan, or a workload with a seed.
pub fn plan(
    what: &Path,
    (seed, boot): (Option<u64>, Option<u64>),
    mutant: Option<&str>,
    node_args: &[String],
    (world, out): (&WorldOptions, &Path),
    targets: &Targets,
) -> Result<Plan, Failure> {
    let place = what.display();
    let file = match what.is_dir() {
        true => Some(what.join("plan.json")),
        false => what.extension().is_some_and(|end| end == "json").then(|| what.to_owned()),
    };
    if let Some(file) = file {
        if seed.is_some() || mutant.is_some() || !node_args.is_empty() {
            return Err(anyhow!(
                "{}: a plan has its own seed, mutant and arguments: leave --seed, --mutant and -- out",
                file.display()
            ))
            .usage();
        }
        let name = || file.display().to_string();
        let plan = saved_plan(&file).with_context(name).usage()?;
        // A run's folder must be intact, because its other files say in which mode the run failed, and how.
        run_in(what)
            .map_err(|error| anyhow!("{error}. To use only the plan, name {}", name()))
            .usage()?;
        platform::check_target(&plan.target, targets)?;
        plan.check(targets).map_err(|problem| anyhow!(problem)).with_context(name).usage()?;
        return Ok(
            match (world.exact, plan.exact.boot.is_some() || plan.exact.machine.is_some()) {
                (false, _) => plan,
                (true, false) => world.machine.assign(plan, 0),
                (true, true) => world.machine.apply(plan),
            },
        );
    }
    if !what.exists() && shipped::text(what).is_none() {
        return Err(anyhow!("{place}: no such file or folder")).usage();
    }
    let seed = seed.ok_or_else(|| anyhow!("{place}: a workload needs its --seed")).usage()?;
    let mut workload = WorkloadText::read(what.to_owned())?.load(mutant, node_args, targets)?;
    workload.check_mode(world.kind()).map_err(|error| anyhow!(error)).usage()?;
    platform::complete(&mut workload, world, out)?;
    let plan = draw::plan(&workload, seed);
    Ok(match boot.filter(|_| world.exact) {
        Some(boot) => world.machine.assign(plan.with_boot(boot), 0),
        None => world.assign_boot(plan, 0),
    })
}

/// Reads a plan, which may have been edited by hand.
fn saved_plan(file: &Path) -> anyhow::Result<Plan> {
    Ok(serde_json::from_slice(&read_file(file, MOST_JSON)?)?)
}

fn text(path: &Path) -> anyhow::Result<String> {
    if path.exists() && !path.is_dir() {
        return bounded(path).with_context(|| path.display().to_string());
    }
    shipped::text(path).map(str::to_owned).ok_or_else(|| {
        let name = shipped::name(path).trim_end_matches(".yaml");
        let near = did_you_mean(name, shipped::ALL.iter().map(|(name, _)| *name));
        let help = near.unwrap_or_else(|| "`chaos list` names them".to_owned());
        anyhow!("{}: No such file, and no workload that comes with chaos: {help}", path.display())
    })
}

/// Reads a file up to a size limit, because the user may have named a device such as `/dev/zero`.
fn bounded(path: &Path) -> anyhow::Result<String> {
    let mut text = String::new();
    let read = fs::File::open(path)?.take(MAX_BYTES + 1).read_to_string(&mut text)?;
    match read as u64 > MAX_BYTES {
        true => Err(anyhow!("longer than {} MiB", MAX_BYTES >> 20)),
        false => Ok(text),
    }
}

pub fn check_mutant(mutant: &str, target: &str, targets: &Targets) -> Result<(), Failure> {
    let mutants = targets.find(target).map_or_default(|target| target.mutants());
    let known: Vec<&str> = mutants.iter().map(|mutant| mutant.name).collect();
    if known.contains(&mutant) {
        return Ok(());
    }
    if known.is_empty() {
        return Err(anyhow!("{target} has no mutants: leave --mutant out")).usage();
    }
    let help = did_you_mean(mutant, known.iter().copied()).unwrap_or_default();
    let message = format!("{target} has no mutant `{mutant}`: {}. {help}", known.join(", "));
    Err(Failure::Usage(anyhow!(message.trim_end().to_owned())))
}

/// Rejects two workloads of one name: reports and folders identify workloads by name.
pub fn check_names(files: &[WorkloadText], workloads: &[Workload]) -> Result<(), Failure> {
    let mut known = BTreeMap::new();
    for (WorkloadText { file, .. }, Workload { name, .. }) in files.iter().zip(workloads) {
        if let Some(other) = known.insert(file_name(name), file) {
            let (other, file) = (other.display(), file.display());
            return Err(anyhow!(
                "{file}: {other} has the name `{name}` too: change the `name` of one of them"
            ))
            .usage();
        }
    }
    Ok(())
}

/// Finds workload files. A folder stands for all files in it and below it, and a pattern with `*` or
/// `?` that the shell left alone for all files that match. Each file is returned once.
fn files(named: &[PathBuf]) -> Result<Vec<PathBuf>, Failure> {
    let (mut files, mut known) = (Vec::new(), BTreeSet::new());
    for path in named {
        for file in stands_for(path).with_context(|| path.display().to_string()).usage()? {
            if known.insert(fs::canonicalize(&file).unwrap_or_else(|_| file.clone())) {
                files.push(file);
            }
        }
    }
    Ok(files)
}

fn stands_for(path: &Path) -> anyhow::Result<Vec<PathBuf>> {
    if path.is_dir() {
        let found = below(path)?;
        return match found.is_empty() {
            // An unrelated folder named like a built-in workload, such as `etcd`, must not hide that workload.
            true if shipped::text(path).is_some() => Ok(vec![path.to_owned()]),
            true => Err(anyhow!("no workload in this folder: no file ends in .yaml")),
            false => Ok(found),
        };
    }
    if !path.exists() && shipped::below(path).next().is_some() {
        return Ok(shipped::below(path).map(PathBuf::from).collect());
    }
    let pattern = path.to_string_lossy().contains(['*', '?']);
    if path.exists() || !pattern {
        return Ok(vec![path.to_owned()]);
    }
    let mut found = Vec::new();
    for matching in matches(path)? {
        match matching.is_dir() {
            true => found.extend(below(&matching)?),
            false => found.push(matching),
        }
    }
    match found.is_empty() {
        true => Err(anyhow!("no file matches")),
        false => Ok(found),
    }
}

/// The workloads in a folder and below it, in order of name. Links to folders are not followed, because
/// they could form a cycle.
fn below(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in entries(folder)? {
        let name = entry.file_name();
        let name = name.to_string_lossy();
        let kind = entry.file_type()?;
        if kind.is_dir() && !name.starts_with('.') {
            found.extend(below(&entry.path())?);
        } else if !kind.is_dir() && (name.ends_with(".yaml") || name.ends_with(".yml")) {
            found.push(entry.path());
        }
    }
    Ok(found)
}

fn entries(folder: &Path) -> io::Result<Vec<fs::DirEntry>> {
    let mut entries = fs::read_dir(folder)?.collect::<io::Result<Vec<_>>>()?;
    entries.sort_by_key(fs::DirEntry::file_name);
    Ok(entries)
}

/// Expands a pattern, one path component after another.
fn matches(pattern: &Path) -> io::Result<Vec<PathBuf>> {
    let mut found = vec![PathBuf::new()];
    for part in pattern.components() {
        let word = part.as_os_str().to_string_lossy();
        if !matches!(part, Component::Normal(_)) || !word.contains(['*', '?']) {
            found.iter_mut().for_each(|path| path.push(part));
            found.retain(|path| path.exists());
            continue;
        }
        let mut next = Vec::new();
        for folder in &found {
            let here = if folder.as_os_str().is_empty() { Path::new(".") } else { folder };
            let names = entries(here).into_iter().flatten().map(|entry| entry.file_name());
            let fits = |name: &std::ffi::OsString| fits(&word, &name.to_string_lossy());
            next.extend(names.filter(fits).map(|name| folder.join(name)));
        }
        found = next;
    }
    Ok(found)
}

/// Whether a name matches a pattern as in a shell: hidden files need a pattern that begins with a dot.
fn fits(pattern: &str, name: &str) -> bool {
    // Brackets are literal, and several stars are one.
    let mut pattern: Vec<char> = pattern.replace('[', "[[]").chars().collect();
    pattern.dedup_by(|one, other| (*one, *other) == ('*', '*'));
    let options =
        glob::MatchOptions { require_literal_leading_dot: true, ..glob::MatchOptions::new() };
    glob::Pattern::new(&String::from_iter(pattern)).is_ok_and(|it| it.matches_with(name, options))
}

#[cfg(test)]
mod tests {
    use super::{files, fits};
    use std::fs;
    use std::path::PathBuf;

    #[test]
    fn patterns_match_as_in_a_shell() {
        for (pattern, name) in [
            ("*", "a"),
            ("*.yaml", "a.yaml"),
            ("a*b*c", "axbxbc"),
            ("p?t", "put"),
            ("a**", "a"),
            ("[a]*", "[a]"),
            (".h*", ".hidden"),
        ] {
            assert!(fits(pattern, name), "{pattern} {name}");
        }
        for (pattern, name) in
            [("*.yaml", "a.yml"), ("?", ""), ("a*b", "abc"), ("*", ".hidden"), ("a", "ab")]
        {
            assert!(!fits(pattern, name), "{pattern} {name}");
        }
    }

    #[test]
    fn folders_and_patterns_expand_and_duplicates_are_removed() {
        let folder = tempfile::tempdir().unwrap();
        let path = |name: &str| folder.path().join(name);
        for dir in ["b/c", ".git"] {
            fs::create_dir_all(path(dir)).unwrap();
        }
        for name in ["z.yaml", "a.yaml", "README.md", "b/c/d.yml", ".git/x.yaml"] {
            fs::write(path(name), "").unwrap();
        }
        let found = |named: &[&str]| {
            let named: Vec<PathBuf> = named.iter().map(|name| path(name)).collect();
            let found = files(&named).unwrap();
            let strip = |file: &PathBuf| file.strip_prefix(folder.path()).unwrap().to_owned();
            found.iter().map(strip).map(|file| file.display().to_string()).collect::<Vec<_>>()
        };
        assert_eq!(found(&["z.yaml", "."]), ["z.yaml", "a.yaml", "b/c/d.yml"]);
        assert_eq!(found(&["?.yaml"]), ["a.yaml", "z.yaml"]);
        assert_eq!(found(&["*/c"]), ["b/c/d.yml"]);
        assert_eq!(found(&["missing.yaml"]), ["missing.yaml"], "reading it reports the error");
        for nothing in ["b*/*.yaml", ".git/none*"] {
            assert!(files(&[path(nothing)]).is_err(), "{nothing}");
        }
    }
}
