//! Finds the files and target settings that have changed since a failure, and decides whether they can be its fix.

use super::origin;
use super::sources::{Edit, Root, Sources, Toolchain, is_elf, modified};
use chaos::plan::TargetPlan;
use chaos::plan::template::TestPlan;
use chaos::targets::Targets;
use chaos::text::listed;
use memchr::memmem;
use serde_json::{Map, Value};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

pub const NOTHING_CHANGED: &str = "nothing has changed since the failure";

/// The files that a deterministic run opened. Runs in other modes do not record them.
#[derive(Default)]
pub struct Inputs {
    pub opened: Vec<PathBuf>,
    /// The opened files whose content has changed since the run.
    pub changed: Vec<PathBuf>,
}

pub struct Changes {
    /// The settings of the system under test that have changed, by their keys in `plan.json`.
    keys: BTreeSet<String>,
    files: BTreeMap<PathBuf, Edit>,
    /// None if the project is too large to record.
    sources: Option<Sources>,
    /// The files that the failing run opened, and the files that the target's present commands name.
    used: BTreeSet<PathBuf>,
    /// The test programs that `go test` or `cargo test` has just built.
    rebuilt: BTreeSet<PathBuf>,
}

impl Changes {
    /// Compares the present target and files with those of the failed run in `folder`, whose target was `saved`.
    pub fn since(
        folder: &Path,
        (saved, present): (&TargetPlan, &TargetPlan),
        inputs: &Inputs,
        targets: &Targets,
    ) -> Changes {
        let (root, sources) = (Root::find(), Sources::scan(present, targets, None));
        let mut files = sources.as_ref().map_or_default(|now| now.edits_since(folder));
        let opened: BTreeSet<_> = inputs.opened.iter().map(|path| root.name(path)).collect();
        // Files that the run opened are compared by content below, so a rebuild with identical output is no change.
        files.retain(|path, _| !opened.contains(path));
        for path in &inputs.changed {
            if !path.iter().any(|part| part == "__pycache__") {
                let edit = if path.exists() { Edit::Changed } else { Edit::Removed };
                files.insert(root.name(path), edit);
            }
        }
        let named = root.named_by(origin::commands(present));
        let mut rebuilt = BTreeSet::new();
        for test in [saved, present].into_iter().filter_map(built_test) {
            // Go's test programs are in the cache of chaos (an absolute path), and Cargo's are in the project.
            let is_cargo = test.built_by[0].ends_with("cargo");
            rebuilt.extend(root.named_by([&test.run]).into_iter().filter(|path| {
                path.is_absolute() || (is_cargo && Toolchain::of_program(path).is_some())
            }));
        }
        let (before, now) = (keys(saved, &root), keys(present, &root));
        let names = before.keys().chain(now.keys());
        let mut keys: BTreeSet<_> =
            names.filter(|name| before.get(*name) != now.get(*name)).cloned().collect();
        let count = files.len();
        files.retain(|path, _| !rebuilt.contains(path));
        if files.len() < count {
            keys.insert(TEST.to_owned());
        }
        if built_test(present).is_none() && keys.remove(TEST) {
            keys.insert("test.run".to_owned());
        }
        // A word added to a command is not reported as a new file: `yes` in `--fsync yes` is not `/usr/bin/yes`.
        let named_before = root.named_by(origin::commands(saved));
        for path in named.difference(&named_before).filter(|path| path.is_absolute()) {
            files.remove(path);
        }
        Changes { keys, files, sources, used: &opened | &named, rebuilt }
    }

    /// Describes each change as a clause for the user, such as "`main.go` changed".
    pub fn all(&self) -> Vec<String> {
        let mut all = Vec::new();
        for key in self.keys.iter().filter(|key| ![TEST, IMAGES].contains(&key.as_str())) {
            all.push(format!("`{key}` of the target changed"));
        }
        // The user's own files come first, because a long list is cut short.
        let mut files = Vec::from_iter(&self.files);
        files.sort_by_key(|(path, edit)| (path.is_absolute(), **edit != Edit::Changed));
        for (path, edit) in files {
            let verb = match edit {
                Edit::Changed => "changed",
                Edit::Added => "is new",
                Edit::Removed => "was removed",
            };
            all.push(format!("`{}` {verb}", path.display()));
        }
        for (key, clause) in [(TEST, "the test programs changed"), (IMAGES, "the images changed")] {
            all.extend(self.keys.contains(key).then(|| clause.to_owned()));
        }
        all
    }

    /// Why the present program cannot count as fixed, however many runs pass.
    pub fn objection(&self) -> Option<String> {
        let is_edit = |(path, edit): (&PathBuf, &Edit)| {
            let is_relevant = *edit != Edit::Added || Toolchain::of_source(path).is_some();
            is_relevant && Toolchain::of_program(path).is_none()
        };
        let has_other_programs = self.keys.contains(TEST)
            || self.files.keys().any(|path| Toolchain::of_program(path).is_some());
        if self.keys.is_empty() && self.files.is_empty() {
            // "Nothing changed" can be claimed only if the project was scanned, or the run used some of its files.
            let is_known =
                self.sources.is_some() || self.used.iter().any(|path| path.is_relative());
            is_known.then(|| NOTHING_CHANGED.to_owned())
        } else if has_other_programs
            && self.sources.is_some()
            && self.keys.iter().all(|key| key == TEST)
            && !self.files.iter().any(is_edit)
        {
            Some(format!(
                "{}, but no file of the project was edited, so the build differs from that of the failure",
                listed(&self.all())
            ))
        } else {
            None
        }
    }

    /// The project's compiled programs that are older than an edited source file of their toolchain, each with the
    /// newest such file. `was_built` says that a build command has just run.
    #[cfg_attr(not(backend), expect(dead_code, reason = "only real processes run such programs"))]
    pub fn stale_programs(&self, was_built: bool) -> Vec<(&Path, &Path)> {
        // A source file that the run opened is compiled or interpreted during the run, so it needs no rebuild.
        let is_compiled = |path: &&PathBuf| !self.used.contains(*path);
        let edited: BTreeSet<_> = self
            .files
            .keys()
            .filter(is_compiled)
            .filter_map(|path| Toolchain::of_source(path))
            .collect();
        let mut stale = Vec::new();
        for program in self.used.difference(&self.rebuilt) {
            let Some(toolchain) = Toolchain::of_program(program).filter(|own| edited.contains(own))
            else {
                continue;
            };
            let sources = self.sources.iter().flat_map(Sources::paths).filter(is_compiled);
            let newest = sources
                .filter(|path| Toolchain::of_source(path) == Some(toolchain))
                .filter(|path| !is_go_test(path) || program.extension() == Some("test".as_ref()))
                .max_by_key(|path| modified(path));
            if let Some(source) = newest.filter(|source| modified(source) > modified(program))
                && !(was_built && self.is_left_alone(program, source))
            {
                stale.push((&**program, &**source));
            }
        }
        stale
    }

    /// Whether the build skipped `program` because the edits do not concern it: another program was rebuilt, and
    /// `program` lacks the names of the edited files, which compilers embed.
    fn is_left_alone(&self, program: &Path, newest: &Path) -> bool {
        let has_edit = |other: &PathBuf| {
            let is_program = self.rebuilt.contains(other) || Toolchain::of_program(other).is_some();
            is_program && modified(other) >= modified(newest)
        };
        let bytes = fs::read(program).unwrap_or_default();
        let is_named = |source: &PathBuf| {
            let name = source.file_name().unwrap_or_default().as_encoded_bytes();
            Toolchain::of_source(source).is_some()
                && modified(source) > modified(program)
                && memmem::find(&bytes, name).is_some()
        };
        self.used.iter().any(has_edit) && !self.files.keys().any(is_named)
    }
}

/// The keys in a plan's target for the test programs and the container images. A rebuild changes their values.
const TEST: &str = "test";
const IMAGES: &str = "pinned";

/// The target's test command, if chaos builds its programs with `go test` or `cargo test`.
fn built_test(target: &TargetPlan) -> Option<&TestPlan> {
    target.server()?.test.as_ref().filter(|test| !test.built_by.is_empty())
}

/// Go compiles a `_test.go` file only into a test program.
fn is_go_test(path: &Path) -> bool {
    path.to_string_lossy().ends_with("_test.go")
}

fn keys(target: &TargetPlan, root: &Root) -> Map<String, Value> {
    let Ok(Value::Object(mut keys)) = serde_json::to_value(target) else { return Map::new() };
    if let Some(Value::Object(of_server)) = keys.remove("server") {
        keys.extend(of_server);
    }
    // Only the programs in the test command are compared. The rest includes the shell's environment, such as `PATH`.
    if let Some(test) = built_test(target) {
        let programs = origin::words(&test.run).filter(|word| is_elf(Path::new(word)));
        let programs =
            programs.map(|word| root.name(Path::new(word)).to_string_lossy().into_owned());
        keys[TEST]["run"] = Value::from_iter(programs);
    }
    keys
}
