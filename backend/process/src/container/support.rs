//! The files of the host that chaos itself needs in an exact run: its libraries, and `mke2fs` with those of its own.
//!
//! If all nodes are containers, the guest sees only these. So such a run does not depend on the machine.

use crate::image::{Digest, Store};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, fs, io};

/// Copies them to the store. Returns their digests by their paths.
pub(super) fn collect(store: &Store) -> io::Result<BTreeMap<String, Digest>> {
    let mke2fs = crate::mke2fs();
    let programs = mke2fs.map(PathBuf::from).into_iter().chain([env::current_exe()?]);
    let mut paths: Vec<String> = programs.flat_map(|program| libraries(&program)).collect();
    paths.extend(mke2fs.into_iter().chain(["/etc/mke2fs.conf"]).map(str::to_owned));
    paths.retain(|path| Path::new(path).is_file());
    let add = |path: String| Ok((path.clone(), store.add_blob(&fs::read(path)?)?));
    paths.into_iter().map(add).collect()
}

/// With this variable, glibc's loader lists them instead of running the program. Others print its version.
fn libraries(program: &Path) -> Vec<String> {
    let mut command = Command::new(program);
    command.arg("-V").env_clear().env("LD_TRACE_LOADED_OBJECTS", "1").stdin(Stdio::null());
    let listed = command.output().map_or_default(|output| output.stdout);
    let listed = String::from_utf8_lossy(&listed);
    listed.split_whitespace().filter(|word| word.starts_with('/')).map(str::to_owned).collect()
}
