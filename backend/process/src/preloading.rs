//! Loads a library of chaos into the processes of a node.

use crate::antithesis::PRELOADED;
use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

/// Returns the file's path for a node that sees `directory` as `visible`. Other processes may have the file mapped, so it
/// is written once, for all users.
pub(crate) fn install(
    directory: &Path,
    visible: &Path,
    name: &str,
    bytes: &[u8],
) -> io::Result<PathBuf> {
    let path = directory.join(PRELOADED).join(name);
    if !path.exists() {
        fs::write(&path, bytes)?;
        fs::set_permissions(&path, Permissions::from_mode(0o755))?;
    }
    Ok(visible.join(PRELOADED).join(name))
}

/// Whether a variable can name this path. The dynamic linker splits its list at these characters, and knows no escape.
pub(crate) fn can_name(path: &Path) -> bool {
    !path.to_string_lossy().contains([' ', ':'])
}

pub(crate) fn preload(env: &mut BTreeMap<String, String>, library: &Path) {
    add_word(env, "LD_PRELOAD", &library.to_string_lossy());
    add_word(env, "ASAN_OPTIONS", "verify_asan_link_order=0");
}

pub(crate) fn add_word(env: &mut BTreeMap<String, String>, name: &str, word: &str) {
    let words = env.get(name).map_or(word.to_owned(), |own| format!("{own} {word}"));
    env.insert(name.to_owned(), words);
}
