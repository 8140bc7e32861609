//! Starts the agent that records the lines of Python, if the plan has it.

use crate::preloading::{install, preload};
use chaos_plan::plan::ClusterSpec;
use std::collections::BTreeMap;
use std::io;
use std::path::Path;

const LOADER: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/coverage.so"));

/// Adds to the variables of a node or a test. They name a file in `directory`, which it sees as `visible`.
pub(crate) fn enable(
    spec: &ClusterSpec,
    directory: &Path,
    visible: &Path,
    env: &mut BTreeMap<String, String>,
) -> io::Result<()> {
    if !spec.python_coverage.is_empty() {
        preload(env, &install(directory, visible, "coverage.so", LOADER)?);
        env.insert("CHAOS_PYTHON_AGENT".to_owned(), include_str!("agent.py").to_owned());
        env.insert("CHAOS_PYTHON_FILES".to_owned(), spec.python_coverage.join("\n"));
    }
    Ok(())
}
