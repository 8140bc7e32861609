//! The variables that configure a build. A verification builds with those of the first run, whatever its shell has.

use crate::cli::exit::{Blame, Failure};
use crate::cli::say::complain;
use crate::secrets::redacted;
use anyhow::{Context, anyhow};
use chaos::text::one_line;
use std::collections::BTreeMap;
use std::process::{Command, Stdio};
use std::{env, io};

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

/// One with a secret is not saved, so each build takes it from its shell.
fn is_saved(name: &str, value: &str) -> bool {
    let configures = NAMES.contains(&name)
        || name.ends_with("RUSTFLAGS")
        || ["CGO_", "CARGO_PROFILE_"].iter().any(|prefix| name.starts_with(prefix));
    configures && redacted(value, &[]) == value
}

/// How the environment of a build differs from that of chaos. None removes a variable.
#[derive(Default)]
pub(super) struct Build(BTreeMap<String, Option<String>>);

impl Build {
    /// Those of the shell, and of `--env`.
    pub(super) fn variables(stated: &BTreeMap<String, String>) -> BTreeMap<String, String> {
        let all = crate::environment::variables().chain(stated.clone());
        all.filter(|(name, value)| is_saved(name, value)).collect()
    }

    /// A build with exactly these variables.
    pub(super) fn with(variables: &BTreeMap<String, String>) -> Build {
        let names = Build::variables(variables).into_keys();
        let wanted = names.map(|name| (name.clone(), variables.get(&name).cloned()));
        Build(wanted.filter(|(name, value)| env::var(name).ok() != *value).collect())
    }

    pub(super) fn overridden(&self) -> Vec<&str> {
        self.0.keys().map(String::as_str).collect()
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
