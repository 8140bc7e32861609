//! The workloads that come with the program, so that it has something to run in any folder.

use std::path::Path;

/// The name of each built-in workload, such as `raft-kv` or `maelstrom/echo`, with its YAML text.
pub const ALL: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/workloads.rs"));

/// The name that a path stands for: `raft-kv`, also for `workloads/raft-kv.yaml`.
pub fn name(path: &Path) -> &str {
    let text = path.to_str().unwrap_or_default().trim_end_matches('/');
    text.strip_prefix("workloads/").map_or(text, |name| name.trim_end_matches(".yaml"))
}

pub fn text(path: &Path) -> Option<&'static str> {
    ALL.iter().find(|(own, _)| *own == name(path)).map(|(_, text)| *text)
}

/// The names of the built-in workloads in a folder such as `raft`.
pub fn below(path: &Path) -> impl Iterator<Item = &'static str> {
    let is_below =
        move |own: &&str| own.split_once('/').is_some_and(|(folder, _)| folder == name(path));
    ALL.iter().map(|(own, _)| *own).filter(is_below)
}
