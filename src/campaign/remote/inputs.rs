//! Makes sure that a job tests the code of the submitting machine.
//!
//! A pod gets a [`Shipment`]: the [project](super::project), the images, chaos and its kernel. Whatever is not sent, which
//! on Slurm is everything, the job compares with [`Inputs`]. It refuses another version of the user's own code, and warns
//! of other differences.

use super::project::{Project, entries};
use crate::campaign::config::options::EngineOption;
use crate::campaign::config::spec::Spec;
use crate::campaign::config::stored::SavedOptions;
use crate::output::print_error;
use crate::platform;
use crate::targets::builtin;
use chaos::diagnostic::Diagnostic;
use chaos::explanation::words::count;
use chaos::plan::TargetPlan;
use chaos::targets::Targets;
use chaos::text::listed;
use chaos_node::fnv1a;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::env;
use std::fs::File;
use std::io::{self, Read, Write};
use std::path::{Component, Path, PathBuf};
use std::time::SystemTime;

pub(super) const INPUTS: &str = "inputs.json";
/// In a pod's folder: its `XDG_CACHE_HOME`, chaos, and the kernel.
pub(super) const CACHE: &str = "cache";
pub(super) const CHAOS: &str = "bin/chaos";
pub(super) const KERNEL: &str = "bin/chaos-linux";

/// The files of a distribution, and runtimes, are seldom the same on two machines.
const OF_SYSTEM: [&str; 8] =
    ["/bin", "/etc", "/lib", "/sbin", "/usr/bin", "/usr/lib", "/usr/sbin", "/usr/share"];
const RUNTIMES: [&str; 17] = [
    "bash", "bun", "cargo", "deno", "dotnet", "go", "java", "node", "npm", "npx", "perl", "php",
    "pytest", "python", "ruby", "sh", "uv",
];

/// Files of this machine, by their paths in a pod's folder.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Shipment {
    pub(super) files: BTreeMap<PathBuf, PathBuf>,
    /// These are sent only if the image has others.
    pub(super) build: BTreeMap<String, PathBuf>,
}

#[derive(Default, Serialize, Deserialize)]
pub(in crate::campaign) struct Inputs {
    /// Where a pod's folder has the working directory.
    pub(super) directory: PathBuf,
    /// What a pod takes from the working directory of its image. It removes those that the image lacks.
    pub(super) borrowed: BTreeSet<PathBuf>,
    /// Those of the project, which may be empty.
    #[serde(default)]
    pub(super) directories: BTreeSet<PathBuf>,
    /// Those of them that are in `PATH`.
    #[serde(default)]
    pub(super) search_path: Vec<PathBuf>,
    expected: Vec<Expected>,
    /// The manifests of containers.
    pinned: Vec<String>,
    /// The variables that the workloads name and this machine has. Their values may be secrets.
    variables: BTreeSet<String>,
    /// On a shared file system, a change from this time on is the user's own, as during a local campaign.
    editable_from: Option<SystemTime>,
}

#[derive(Serialize, Deserialize)]
struct Expected {
    input: Input,
    /// None unless the submitting machine has it as a file.
    hash: Option<u64>,
    is_own_code: bool,
    is_required: bool,
}

#[derive(Serialize, Deserialize)]
enum Input {
    Path(PathBuf),
    /// A name in `PATH`.
    Program(String),
    Chaos,
    Kernel,
}

impl Input {
    fn find(&self) -> Option<PathBuf> {
        match self {
            Input::Path(path) => path.exists().then(|| path.clone()),
            Input::Program(name) => which::which(name).ok(),
            Input::Chaos => env::current_exe().ok(),
            Input::Kernel => platform::kernel_file(),
        }
    }

    fn name(&self) -> String {
        match self {
            Input::Path(path) => format!("`{}`", path.display()),
            Input::Program(name) => format!("`{name}`"),
            Input::Chaos => "chaos".to_owned(),
            Input::Kernel => "the kernel of exact runs".to_owned(),
        }
    }
}

impl Expected {
    fn of(input: Input) -> Expected {
        let path = input.find().unwrap_or_default();
        let hash = hash(&path).ok();
        let is_of_system = OF_SYSTEM.iter().any(|directory| path.starts_with(directory));
        let is_own_code = hash.is_some() && !is_of_system && !is_runtime(&path);
        let is_required = is_own_code && matches!(input, Input::Path(_));
        Expected { input, hash, is_own_code, is_required }
    }

    /// How this machine differs.
    fn difference(&self, editable_from: Option<SystemTime>) -> Option<&'static str> {
        let Some(path) = self.input.find() else { return self.is_required.then_some("is missing") };
        let is_edited = || editable_from.is_some() && modified(&path).ok() >= editable_from;
        match self.hash {
            None => Some("was not compared"),
            Some(expected) if hash(&path).ok() == Some(expected) || is_edited() => None,
            Some(_) => Some("differs"),
        }
    }
}

impl Inputs {
    pub(super) fn collect(spec: &Spec, targets: &Targets) -> io::Result<(Inputs, Shipment)> {
        let (systems, here) = (spec.source.systems(), env::current_dir()?);
        let is_shared = spec.options.engine.on == Some(EngineOption::Slurm);
        let servers = || systems.iter().filter_map(|target| target.server());
        let words = words(spec);
        let variables = servers().flat_map(|server| server.variables());
        let mut inputs = Inputs {
            directory: in_pod(&here),
            pinned: servers().filter_map(|server| server.pinned.clone()).collect(),
            variables: variables
                .chain(words.iter().flat_map(|word| variables_in(word)))
                .filter(|name| env::var_os(name).is_some())
                .map(Into::into)
                .collect(),
            ..Inputs::default()
        };
        inputs.add_programs(spec, targets);
        let mut project = if words.is_empty() { Project::default() } else { Project::at(&here) };
        if !is_shared && !project.files.is_empty() {
            inputs.add_search_path(&project, &here);
        }
        for word in &words {
            inputs.add_word(word, &mut project);
        }
        let mut shipment = Shipment::default();
        if is_shared {
            // It was just written, and has the time of the file server.
            inputs.editable_from = Some(modified(&spec.start.out.join("campaign.json"))?);
            inputs.expected.retain(|expected| expected.hash.is_some());
            for path in project.files {
                let is_required =
                    words.iter().any(|word| path == Path::new(word.trim_start_matches("./")));
                inputs.expected.push(Expected { is_required, ..Expected::of(Input::Path(path)) });
            }
            return Ok((inputs, shipment));
        }
        if !words.is_empty() {
            announce(&project, &here);
        }
        inputs.directories = project.directories;
        inputs.borrowed = project.left_out;
        shipment
            .files
            .extend(project.files.into_iter().map(|path| (in_pod(&here.join(&path)), path)));
        for pinned in &inputs.pinned {
            for (name, path) in platform::image_files(pinned)? {
                shipment.files.insert(Path::new(CACHE).join(name), path);
            }
        }
        shipment.build = build();
        shipment.build.retain(|name, _| name != KERNEL || spec.options.world.exact);
        Ok((inputs, shipment))
    }

    /// Adds chaos, its kernel, and the programs of known systems.
    fn add_programs(&mut self, spec: &Spec, targets: &Targets) {
        let mut known = spec.source.systems();
        known.retain(|target| !target.has_user_files());
        // No job could run a build for another system.
        let is_compiled_in = cfg!(target_os = "linux")
            && known.iter().any(|target| builtin().find(&target.name).is_none());
        self.expected.push(Expected { is_own_code: is_compiled_in, ..Expected::of(Input::Chaos) });
        if spec.options.world.exact {
            self.expected.push(Expected { is_own_code: false, ..Expected::of(Input::Kernel) });
        }
        let programs: BTreeSet<_> =
            known.iter().flat_map(|target| platform::programs(target, targets)).collect();
        for path in programs.into_iter().filter(|path| Some(path) != Input::Chaos.find().as_ref()) {
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            let is_in_path = which::which(&name).is_ok_and(|found| found == path);
            self.expected.push(Expected::of(if is_in_path {
                Input::Program(name)
            } else {
                Input::Path(path)
            }));
        }
    }

    /// Scripts may call any program of the project that is in `PATH`.
    fn add_search_path(&mut self, project: &Project, here: &Path) {
        let all = env::var_os("PATH").unwrap_or_default();
        for directory in env::split_paths(&all).filter_map(|path| project.resolve(&path)) {
            for path in entries(here, &directory) {
                let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
                let program = Input::Program(name);
                if program.find().is_some_and(|found| Some(found) != Input::Chaos.find()) {
                    let mut expected = Expected::of(program);
                    // An ignored directory, such as a virtual environment, has many that nothing calls.
                    expected.is_own_code &= project.files.contains(&path);
                    self.expected.push(expected);
                }
            }
            if project.directories.contains(&directory) {
                self.search_path.push(directory);
            }
        }
    }

    fn add_word(&mut self, word: &str, project: &mut Project) {
        let path = Path::new(word.trim_start_matches("./"));
        let is_special =
            ["/dev", "/proc", "/sys"].iter().any(|directory| path.starts_with(directory));
        if path.file_name().is_none() || is_special || path == Path::new("/tmp") {
            return;
        }
        if path.is_absolute() {
            self.expected.push(Expected::of(Input::Path(path.to_owned())));
        } else if is_runtime(path) && path.is_symlink() {
            // That of a virtual environment works only beside its installation.
            project.left_out.insert(path.to_owned());
        } else if !(path.is_dir() && is_command(word)) {
            project.add(path);
        }
        if !word.contains('/') {
            self.expected.push(Expected::of(Input::Program(word.to_owned())));
        }
    }

    /// Only the user can read the file, because a short secret could be guessed from its hash.
    pub(super) fn write(&self, campaign: &Path) -> io::Result<()> {
        let mut file = tempfile::NamedTempFile::new_in(campaign)?;
        file.write_all(&serde_json::to_vec(self)?)?;
        Ok(file.persist(campaign.join(INPUTS)).map(drop)?)
    }

    /// Compares them with this machine. The error says why its runs would be about other code.
    pub(in crate::campaign) fn compare(&self) -> anyhow::Result<Option<Diagnostic>> {
        for pinned in &self.pinned {
            if let Err(error) = platform::image_files(pinned) {
                anyhow::bail!(
                    "this machine lacks the images ({error}): set `XDG_CACHE_HOME` to a shared directory"
                );
            }
        }
        let (mut refused, mut doubts) = (Vec::new(), Vec::new());
        for expected in &self.expected {
            let Some(difference) = expected.difference(self.editable_from) else { continue };
            let list = if expected.is_own_code { &mut refused } else { &mut doubts };
            list.push(format!("{} {difference}", expected.input.name()));
        }
        anyhow::ensure!(
            refused.is_empty(),
            "the cluster has other code than the submitting machine: {}. Install the same files there, or name them \
             by relative paths",
            listed(&refused)
        );
        doubts.extend(
            self.borrowed.iter().map(|path| format!("`{}` comes from the image", path.display())),
        );
        let unset = self.variables.iter().filter(|name| env::var_os(name).is_none());
        doubts.extend(unset.map(|name| format!("the variable `{name}` is not set")));
        Ok((!doubts.is_empty()).then_some(Diagnostic::ClusterDiffers { differences: doubts }))
    }
}

fn announce(project: &Project, here: &Path) {
    let quoted = |path: &PathBuf| format!("`{}`", path.display());
    let files = count(project.files.len() as u64, "file");
    print_error(&format!("each pod gets {files} from {}", here.display()));
    let extras: Vec<_> = project.extras.iter().map(quoted).collect();
    if !extras.is_empty() {
        print_error(&format!(
            "sent although ignored or outside the project: {}",
            extras.join(", ")
        ));
    }
    let omitted: Vec<_> = project.omitted().into_iter().map(quoted).collect();
    if !omitted.is_empty() {
        print_error(&format!("not sent: {}", listed(&omitted)));
    }
}

/// Whether a shell could run the word without a file of the working directory.
fn is_command(word: &str) -> bool {
    const BUILTINS: [&str; 9] =
        ["command", "done", "eval", "exec", "export", "local", "set", "source", "test"];
    BUILTINS.contains(&word) || (!word.contains('/') && which::which(word).is_ok())
}

/// The names in `$NAME` and `${NAME}`, except for those that chaos or the shell sets.
fn variables_in(word: &str) -> impl Iterator<Item = &str> {
    let ends_name = |c: char| !c.is_ascii_alphanumeric() && c != '_';
    let uses = word.split('$').skip(1);
    uses.filter_map(move |rest| rest.trim_start_matches('{').split(ends_name).next())
        .filter(|name| !["", "_", "OLDPWD", "PWD"].contains(name) && !name.starts_with("CHAOS_"))
}

/// This machine's chaos and kernel, by their paths in a pod's folder.
pub(super) fn build() -> BTreeMap<String, PathBuf> {
    let parts = [(CHAOS, Input::Chaos), (KERNEL, Input::Kernel)].into_iter();
    parts.filter_map(|(name, input)| Some((name.to_owned(), input.find()?))).collect()
}

/// Whole paths are mirrored, so that `../bin/server` keeps its meaning.
fn in_pod(absolute: &Path) -> PathBuf {
    let mut path = PathBuf::new();
    for part in absolute.components() {
        match part {
            Component::Normal(name) => path.push(name),
            Component::ParentDir => _ = path.pop(),
            _ => {}
        }
    }
    Path::new("files").join(path)
}

fn modified(path: &Path) -> io::Result<SystemTime> {
    path.metadata()?.modified()
}

fn is_runtime(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    RUNTIMES.contains(&name.trim_end_matches(|c: char| c.is_ascii_digit() || c == '.'))
}

/// The words of all commands that run outside containers.
fn words(spec: &Spec) -> BTreeSet<String> {
    let saved = SavedOptions::of(&spec.start, &spec.start.out).map(|saved| saved.workloads);
    let mut commands = Vec::new();
    for (target, workload) in spec.source.systems().into_iter().zip(saved.unwrap_or_default()) {
        let keys = serde_saphyr::from_str(&workload.text).unwrap_or_default();
        add_commands(&keys, target, &mut commands);
        commands
            .extend(target.program().unwrap_or_default().iter().chain(&target.scenario).cloned());
        if let Some(server) = target.server()
            && !server.is_self_contained()
        {
            commands.extend(server.commands().chain(&server.version).cloned());
        }
    }
    // A quoted word may be a path with a space, or the script of `sh -c`.
    let quoted = commands.iter().filter_map(|command| shlex::split(command)).flatten();
    let separates = |c: char| c.is_whitespace() || "=:;,&|<>()'\"`*".contains(c);
    let plain = commands.iter().flat_map(|command| command.split(separates)).map(str::to_owned);
    plain.chain(quoted).filter(|word| !word.is_empty()).collect()
}

/// Invariants and faults have commands, too, also in variants and steps.
fn add_commands(keys: &Value, target: &TargetPlan, commands: &mut Vec<String>) {
    for (key, value) in keys.as_object().into_iter().flatten() {
        if ["check", "model"].contains(&key.as_str())
            || (["run", "heal"].contains(&key.as_str()) && !target.is_self_contained())
        {
            commands.extend(value.as_str().map(str::to_owned));
        }
        add_commands(value, target, commands);
    }
    for value in keys.as_array().into_iter().flatten() {
        add_commands(value, target, commands);
    }
}

/// That of a regular file's content.
pub(super) fn hash(path: &Path) -> io::Result<u64> {
    if !path.is_file() {
        return Err(io::ErrorKind::InvalidInput.into());
    }
    let (file, mut part) = (File::open(path)?, Vec::new());
    loop {
        let length = (&file).take(1 << 20).read_to_end(&mut part)?;
        let hash = fnv1a(&part);
        if length == 0 {
            return Ok(hash);
        }
        part.clear();
        part.extend(hash.to_le_bytes());
    }
}

#[cfg(test)]
mod tests {
    use super::{is_command, variables_in};

    #[test]
    fn words_name_variables_and_commands() {
        let names: Vec<_> = variables_in("a$BUG/${MODE_2:-x}$$ $PWD $CHAOS_PORT").collect();
        assert_eq!(names, ["BUG", "MODE_2"]);
        assert!(is_command("test") && is_command("env") && !is_command("./test"));
    }
}
