//! Puts the files of `workloads` into the program (`src/campaign/config/shipped.rs`), and sets `cfg(backend)` if it
//! has the backend (`src/platform/mod.rs`).

#![allow(clippy::disallowed_methods, reason = "it reads the package's own files")]

use std::path::PathBuf;
use std::{env, fs, io};
// It is a dependency only for its features: see Cargo.toml.
use syn as _;

fn main() -> io::Result<()> {
    println!("cargo::rustc-check-cfg=cfg(backend)");
    let is_linux = env::var_os("CARGO_CFG_TARGET_OS").is_some_and(|os| os == "linux");
    if is_linux && env::var_os("CARGO_FEATURE_BACKEND").is_some() {
        println!("cargo::rustc-cfg=backend");
    }
    let out = PathBuf::from(env::var_os("OUT_DIR").ok_or(io::ErrorKind::NotFound)?);
    println!("cargo::rerun-if-changed=workloads");
    let (mut folders, mut entries) = (vec![PathBuf::from("workloads")], Vec::new());
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder)? {
            let path = entry?.path();
            let text = path.to_string_lossy();
            if let Some(name) =
                text.strip_prefix("workloads/").and_then(|it| it.strip_suffix(".yaml"))
            {
                entries.push(format!("({name:?}, {:?}),", fs::read_to_string(&path)?));
            } else if path.is_dir() {
                folders.push(path);
            }
        }
    }
    entries.sort();
    fs::write(out.join("workloads.rs"), format!("&[{}]", entries.concat()))
}
