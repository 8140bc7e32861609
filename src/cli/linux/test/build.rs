//! The variables that configure a build. A verification builds with those of the first run, whatever its shell has.

use super::variables::INHERITED;
use crate::cli::exit::{Blame, Failure};
use crate::cli::say::complain;
use crate::secrets::redacted;
use anyhow::{Context, anyhow};
use chaos::secret_names::in_variable;
use chaos::text::one_line;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::{Command, Stdio};
use std::{env, fs, io};

/// They change the code that Go, Cargo or a C compiler generates. Those that only say where files are do not.
const NAMES: [&str; 20] = [
    "GOFLAGS",
    "GOEXPERIMENT",
    "GOTOOLCHAIN",
    "GO111MODULE",
    "GOWORK",
    "GOARCH",
    "GOAMD64",
    "GOARM64",
    "GOFIPS140",
    "RUSTC",
    "RUSTC_BOOTSTRAP",
    "RUSTUP_TOOLCHAIN",
    "CARGO_BUILD_RUSTC",
    "CARGO_BUILD_TARGET",
    "CC",
    "CXX",
    "CFLAGS",
    "CXXFLAGS",
    "CPPFLAGS",
    "LDFLAGS",
];

fn configures(name: &str) -> bool {
    NAMES.contains(&name)
        || name.ends_with("RUSTFLAGS")
        || ["CGO_", "CARGO_PROFILE_"].iter().any(|prefix| name.starts_with(prefix))
}

/// Patterns for the compiler's dependency files, and for the output of build scripts, in the build of this test program.
fn records(program: &Path) -> Option<[String; 2]> {
    // Cargo 1.100 puts it in `PROFILE/build/PACKAGE/HASH/out`. A project may pin an older one, which uses `PROFILE/deps`.
    let (depth, files) = if program.parent()?.ends_with("out") {
        (5, ["build/*/*/out/*.d", "build/*/*/run/stdout"])
    } else {
        (2, ["deps/*.d", "build/*/output"])
    };
    let profile = glob::Pattern::escape(&program.ancestors().nth(depth)?.to_string_lossy());
    Some(files.map(|files| format!("{profile}/{files}")))
}

/// The variables that Rust code and build scripts have read while these programs were compiled, as Cargo records them.
pub(super) fn read_by_cargo<'a>(programs: impl Iterator<Item = &'a Path>) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for patterns in BTreeSet::from_iter(programs.filter_map(records)) {
        for (pattern, mark) in patterns.iter().zip(["# env-dep:", "rerun-if-env-changed="]) {
            for file in glob::glob(pattern).into_iter().flatten().flatten() {
                let text = fs::read_to_string(file).unwrap_or_default();
                let read =
                    text.lines().filter_map(|line| line.split_once(mark)?.1.split('=').next());
                names.extend(read.map(str::to_owned));
            }
        }
    }
    // Those say where files are, or Cargo sets them.
    names.retain(|name| {
        !(INHERITED.contains(&name.as_str()) || name.ends_with("PATH") || name.starts_with("CARGO"))
    });
    names
}

/// How the environment of a build differs from that of chaos. None removes a variable.
#[derive(Default, PartialEq, Eq)]
pub(super) struct Build(BTreeMap<String, Option<String>>);

impl Build {
    /// Those of the shell and of `--env` that configure any build, or that this one has `read`. One with a secret is
    /// left out, so each build takes it from its shell.
    pub(super) fn variables(
        stated: &BTreeMap<String, String>,
        read: &BTreeSet<String>,
    ) -> BTreeMap<String, String> {
        let mut all: BTreeMap<_, _> =
            crate::environment::variables().chain(stated.clone()).collect();
        all.retain(|name, value| {
            (configures(name) || read.contains(name))
                && redacted(value, &[]) == *value
                && in_variable(name, value).is_empty()
        });
        all
    }

    /// A build with exactly these variables.
    pub(super) fn with(variables: &BTreeMap<String, String>, read: &BTreeSet<String>) -> Build {
        let names = Build::variables(variables, read).into_keys().chain(variables.keys().cloned());
        let wanted = names.map(|name| (name.clone(), variables.get(&name).cloned()));
        Build(wanted.filter(|(name, value)| env::var(name).ok() != *value).collect())
    }

    pub(super) fn name_overridden(&self) {
        if !self.0.is_empty() {
            let names = Vec::from_iter(self.0.keys().map(String::as_str)).join("`, `");
            complain(&format!("built with `{names}` as in the first run, not as in your shell"));
        }
    }

    pub(super) fn variable(&self, name: &str) -> Option<String> {
        self.0.get(name).cloned().unwrap_or_else(|| env::var(name).ok())
    }

    pub(super) fn command(&self, program: &str) -> Command {
        let mut command = Command::new(program);
        for (name, value) in &self.0 {
            match value {
                Some(value) => command.env(name, value),
                None => command.env_remove(name),
            };
        }
        command
    }

    /// Runs the user's build command. Standard output is for the summary, so the command writes to standard error.
    pub(super) fn run(&self, line: &str) -> Result<(), Failure> {
        let shown = one_line(line);
        complain(&format!("building with `{shown}`"));
        let mut shell = self.command("sh");
        let status = shell.args(["-c", line]).stdin(Stdio::null()).stdout(io::stderr()).status();
        match status.context("cannot start `sh`").unavailable()? {
            status if status.success() => Ok(()),
            status => Err(anyhow!("the build command `{shown}` failed ({status})")).usage(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::read_by_cargo;
    use std::fs;

    #[test]
    fn variables_are_found_in_both_layouts_of_cargo() {
        for (program, dependencies, output) in [
            ("build/ex/1/out/ex-1", "build/dep/2/out/dep-2.d", "build/dep/3/run/stdout"),
            ("deps/ex-1", "deps/dep-2.d", "build/dep-3/output"),
        ] {
            let profile = tempfile::tempdir().unwrap();
            for (file, text) in [
                (dependencies, "# env-dep:SHARDS=3\n# env-dep:CARGO_PKG_NAME=dep\n"),
                (output, "cargo::rerun-if-env-changed=SPARE\n"),
            ] {
                let path = profile.path().join(file);
                fs::create_dir_all(path.parent().unwrap()).unwrap();
                fs::write(path, text).unwrap();
            }
            let names = read_by_cargo([&*profile.path().join(program)].into_iter());
            assert_eq!(Vec::from_iter(names), ["SHARDS", "SPARE"], "{program}");
        }
    }
}
