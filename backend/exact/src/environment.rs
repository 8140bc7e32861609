//! The environment of an exact run: `PATH`, and the variables that the workload names.
//!
//! `PATH` is an input of the run, because a shell makes a system call for each of its entries. So a saved run stores
//! it, and a replay restores it. The other variables may be secrets, and only their names are stored.

use chaos_backend_sys::process::set_env;
use chaos_plan::plan::TargetPlan;
use chaos_plan::plan::server::ServerPlan;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::env;
use std::ffi::OsStr;
use std::fs;
use std::path::PathBuf;
use std::sync::OnceLock;

/// The `PATH` of all guests of this process.
static PATH: OnceLock<String> = OnceLock::new();

/// What a saved run stores of its environment.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Environment {
    /// The guest's `PATH`.
    pub path: String,
    /// The names of the other variables. Their values always come from the caller.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub variables: BTreeSet<String>,
    /// The host's CPU model. Programs see it through `cpuid`, and choose their code by it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cpu: Option<String>,
}

impl Environment {
    /// The environment that this process gives to runs of a target.
    pub fn of(target: &TargetPlan) -> Environment {
        Environment {
            path: path().to_owned(),
            variables: names(target).map(str::to_owned).collect(),
            cpu: cpu().cloned(),
        }
    }

    /// Makes the saved `PATH` that of this process and its guests, and returns whether it differs from the caller's.
    /// There must be no other thread, and no guest may have started.
    pub fn restore(self) -> bool {
        let differs = self.path != callers_path();
        set_env([("PATH", &*self.path)]).expect("`PATH` is restored before a thread starts");
        PATH.set(self.path).expect("`PATH` is restored before its first use");
        differs
    }

    /// Says how this host's CPU differs from the recorded one.
    pub fn cpu_change(&self) -> Option<String> {
        let (saved, now) = (self.cpu.as_ref()?, cpu()?);
        (saved != now).then(|| format!("the CPU is {now} instead of {}", saved.escape_debug()))
    }

    /// Whether the operating system accepts it. The file that it comes from may have been edited.
    pub fn is_valid(&self) -> bool {
        !self.path.contains('\0')
    }
}

/// The guest's `PATH`.
pub(super) fn path() -> &'static str {
    PATH.get_or_init(callers_path)
}

/// The names and values of the variables that the tester has in the guest.
pub(super) fn variables(target: Option<&TargetPlan>) -> Vec<(String, String)> {
    let value = |name: &str| Some((name.to_owned(), env::var(name).ok()?));
    let named = target.into_iter().flat_map(names).filter_map(value);
    let path = if target.is_some_and(TargetPlan::is_self_contained) { "" } else { path() };
    [("PATH".to_owned(), path.to_owned())].into_iter().chain(named).collect()
}

fn names(target: &TargetPlan) -> impl Iterator<Item = &str> {
    target.server().into_iter().flat_map(ServerPlan::variables).filter(|name| *name != "PATH")
}

fn cpu() -> Option<&'static String> {
    static CPU: OnceLock<Option<String>> = OnceLock::new();
    let read = || {
        let text = fs::read_to_string("/proc/cpuinfo").ok()?;
        let field = |name: &str| {
            let mut fields = text.lines().filter_map(|line| line.split_once(':'));
            fields.find(|(key, _)| key.trim() == name).map(|(_, value)| value.trim())
        };
        // Hypervisors give several generations the same name.
        let (name, family, model) = (field("model name")?, field("cpu family")?, field("model")?);
        Some(format!("{name} (family {family}, model {model})"))
    };
    CPU.get_or_init(read).as_ref()
}

fn callers_path() -> String {
    normalize(&env::var_os("PATH").unwrap_or_default())
}

/// Removes the entries that can never match: missing, empty and repeated directories. So they do not change what a
/// seed does. Relative entries stay, because each process resolves them in its own working directory.
fn normalize(path: &OsStr) -> String {
    let mut seen = BTreeSet::new();
    let can_match = |entry: &PathBuf| {
        let is_empty = || fs::read_dir(entry).is_ok_and(|mut all| all.next().is_none());
        entry.is_relative()
            || (entry.is_dir() && !is_empty() && seen.insert(entry.canonicalize().ok()))
    };
    let entries = env::split_paths(path).filter(can_match);
    entries.map(|entry| entry.to_string_lossy().into_owned()).collect::<Vec<_>>().join(":")
}

#[cfg(test)]
mod tests {
    use super::normalize;
    use std::fs;
    use std::os::unix::fs::symlink;

    #[test]
    fn the_order_stays_and_entries_that_cannot_match_are_removed() {
        let root = tempfile::tempdir().unwrap();
        let path = |name: &str| root.path().join(name).display().to_string();
        for name in ["a", "b", "empty"] {
            fs::create_dir(path(name)).unwrap();
        }
        fs::write(path("a/server"), "").unwrap();
        fs::write(path("b/server"), "").unwrap();
        symlink("a", path("link")).unwrap();
        let joined = |names: &[&str]| names.iter().map(|it| path(it)).collect::<Vec<_>>().join(":");
        let noisy = joined(&["empty", "b", "missing", "a", "link", "b"]);
        assert_eq!(normalize(noisy.as_ref()), joined(&["b", "a"]));
        let standard_first = format!("/usr/bin:{}:node_modules/.bin:", path("a"));
        assert_eq!(normalize(standard_first.as_ref()), standard_first);
    }
}
