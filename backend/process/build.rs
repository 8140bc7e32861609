//! Compiles the libraries and the command that run inside nodes.

#![allow(clippy::disallowed_methods, reason = "it reads the package's own files")]

use std::path::PathBuf;
use std::process::Command;
use std::{env, io};

fn main() -> io::Result<()> {
    if env::var("CARGO_CFG_TARGET_OS").as_deref() != Ok("linux") {
        return Ok(());
    }
    compile(
        "antithesis/voidstar.c",
        "libvoidstar.so",
        &["-shared", "-fPIC", "-Wl,-soname,libvoidstar.so"],
    )?;
    compile("line_buffering.c", "lines.so", &["-shared", "-fPIC"])?;
    compile("python_coverage/loader.c", "coverage.so", &["-shared", "-fPIC"])?;
    compile("antithesis/stop_faults.c", "stop-faults", &["-static", "-ffreestanding"])
}

fn compile(source: &str, name: &str, flags: &[&str]) -> io::Result<()> {
    let source = format!("src/{source}");
    let out = PathBuf::from(env::var_os("OUT_DIR").ok_or(io::ErrorKind::NotFound)?);
    println!("cargo::rerun-if-changed={source}");
    // The flags of the profile do not apply: it runs in other people's programs and images.
    let mut compiler = Command::new(cc::Build::new().get_compiler().path());
    compiler.args(["-O2", "-s", "-nostdlib", "-fno-stack-protector", &source]);
    compiler.args(flags).arg("-o").arg(out.join(name));
    let status = compiler.status()?;
    status.success().then_some(()).ok_or(io::Error::other(format!("{compiler:?}: {status}")))
}
