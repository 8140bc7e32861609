//! Compiles the library that the SDKs of Antithesis load (`src/antithesis/mod.rs`).

#![allow(clippy::disallowed_methods, reason = "it reads the package's own files")]

use std::path::PathBuf;
use std::process::Command;
use std::{env, io};

fn main() -> io::Result<()> {
    const SOURCE: &str = "src/antithesis/voidstar.c";
    let out = PathBuf::from(env::var_os("OUT_DIR").ok_or(io::ErrorKind::NotFound)?);
    println!("cargo::rerun-if-changed={SOURCE}");
    // The flags of the profile do not apply: it is loaded into other people's programs.
    let mut compiler = Command::new(cc::Build::new().get_compiler().path());
    compiler.args(["-O2", "-s", "-shared", "-fPIC", "-nostdlib", "-fno-stack-protector", SOURCE]);
    compiler.args(["-Wl,-soname,libvoidstar.so", "-o"]).arg(out.join("libvoidstar.so"));
    let status = compiler.status()?;
    status.success().then_some(()).ok_or(io::Error::other(format!("{compiler:?}: {status}")))
}
