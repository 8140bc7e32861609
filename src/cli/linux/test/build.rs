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

/// The variables that Rust code and build scripts have read while these programs were compiled, as Cargo records them.
pub(super) fn read_by_cargo<'a>(programs: impl Iterator<Item = &'a Path>) -> BTreeSet<String> {
    let profiles: BTreeSet<_> = programs.filter_map(|path| path.parent()?.parent()).collect();
    let mut names = BTreeSet::new();
    for profile in profiles {
        let profile = glob::Pattern::escape(&profile.to_string_lossy());
        for (files, mark) in
            [("deps/*.d", "# env-dep:"), ("build/*/output", "rerun-if-env-changed=")]
        {
            for file in glob::glob(&format!("{profile}/{files}")).into_iter().flatten().flatten() {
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
