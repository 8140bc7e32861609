//! The environment of a test command: what it inherits from the shell, and what `--env` adds.

use crate::cli::exit::{Blame, Failure};
use crate::platform::set_env;
use crate::platform::test_output::REPORTERS;
use crate::secrets::is_secret;
use anyhow::anyhow;
use chaos::secret_names::in_variable;
use std::collections::{BTreeMap, BTreeSet};
use std::env;

/// The variables that toolchains read, and that hold no secrets. Others would make a run depend on the shell.
pub(super) const INHERITED: &[&str] = &[
    "HOME",
    "USER",
    "LANG",
    "TZ",
    "LD_LIBRARY_PATH",
    "JAVA_HOME",
    "VIRTUAL_ENV",
    "CONDA_PREFIX",
    "CARGO_HOME",
    "CARGO_TARGET_DIR",
    "RUSTUP_HOME",
    "GOROOT",
    "GOPATH",
    "GOCACHE",
    "GOFLAGS",
    "GODEBUG",
    "GORACE",
    "GOMAXPROCS",
    "GOTOOLCHAIN",
    "GOEXPERIMENT",
    "CGO_ENABLED",
    "NODE_ENV",
    "NODE_OPTIONS",
    "NODE_PATH",
    "PYTEST_ADDOPTS",
    "PYTEST_PLUGINS",
    "PYTHONDONTWRITEBYTECODE",
    "PYTHONHASHSEED",
    "PYTHONHOME",
    "PYTHONPATH",
    "PYTHONUNBUFFERED",
    "PYTHONWARNINGS",
    "RUST_BACKTRACE",
    "RUST_LOG",
    "RUST_MIN_STACK",
    "RUST_TEST_THREADS",
];
/// Projects name their own variables so, too. Those may be secrets, so only their names are saved.
const PASSED_PREFIXES: [&str; 3] = ["PYTHON", "PYTEST_", "RUST_"];

pub(in crate::cli::linux) struct Variables {
    /// A run saves these with their values.
    pub(in crate::cli::linux) saved: BTreeMap<String, String>,
    /// A run saves only these names, and reads the values from the environment of chaos.
    pub(in crate::cli::linux) passed: BTreeSet<String>,
}

impl Variables {
    /// `stated` has the values of `--env`.
    pub(super) fn new(stated: &[String]) -> Result<Variables, Failure> {
        let (mut variables, mut passed) = inherited();
        let stated = Variables::stated(stated)?;
        passed.retain(|name| !stated.saved.contains_key(name));
        passed.extend(stated.passed);
        variables.extend(stated.saved);
        // The fingerprints of saved failures include this default.
        variables.entry(REPORTERS.to_owned()).or_insert_with(|| "1".to_owned());
        variables.retain(|name, _| !passed.contains(name));
        Ok(Variables { saved: variables, passed })
    }

    /// Only those of `--env`. A secret moves into the environment of chaos, so there must be no other thread.
    pub(in crate::cli::linux) fn stated(texts: &[String]) -> Result<Variables, Failure> {
        let (mut saved, mut passed) = (BTreeMap::new(), BTreeSet::new());
        for text in texts {
            let (name, value) = text.split_once('=').map_or((&**text, None), |(a, b)| (a, Some(b)));
            match value {
                _ if name.is_empty() => {
                    return Err(anyhow!("--env: expected NAME=VALUE or NAME, found no name"))
                        .usage();
                }
                Some(value) if in_variable(name, value).is_empty() => {
                    passed.remove(name);
                    saved.insert(name.to_owned(), value.to_owned());
                    continue;
                }
                Some(value) => set_env([(name, value)]).unavailable()?,
                None if env::var(name).is_ok() => {}
                None => return Err(anyhow!("--env: the variable `{name}` is not set")).usage(),
            }
            saved.remove(name);
            passed.insert(name.to_owned());
        }
        Ok(Variables { saved, passed })
    }
}

/// The variables that are saved with their values, and those that are saved by name.
fn inherited() -> (BTreeMap<String, String>, BTreeSet<String>) {
    let is_known = |name: &str| INHERITED.contains(&name) || name.starts_with("LC_");
    let all = crate::environment::variables().filter(|(name, _)| {
        is_known(name) || PASSED_PREFIXES.iter().any(|it| name.starts_with(it))
    });
    let (saved, passed): (_, BTreeMap<_, _>) = all.partition(|(name, value)| {
        // Options may have a password, or a URL with one.
        let has_secret = value.contains("://")
            || value.split(' ').any(|it| it.starts_with('-') && is_secret(it));
        is_known(name) && !is_secret(name) && !has_secret
    });
    (saved, passed.into_keys().collect())
}
