//! Downloads the pinned source of Linux. `curl` does it, because it knows the machine's proxies and certificates.

use super::command::run_with_stderr;
use super::error::{BuildError, in_file};
use super::version::{PINNED, SHA256};
use chaos_backend_process::image::Digest;
use chaos_plan::interrupt::Interrupt;
use std::fs::File;
use std::io::{self, IsTerminal};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

pub(super) const KERNEL_ORG: &str = "https://cdn.kernel.org/pub/linux/kernel";

/// Returns the verified tarball, in `work`.
pub(super) fn pinned(
    mirror: &str,
    work: &Path,
    interrupt: &Interrupt,
    report: &dyn Fn(&str),
) -> Result<PathBuf, BuildError> {
    let major = PINNED.split('.').next().unwrap_or_default();
    let url = format!("{}/v{major}.x/linux-{PINNED}.tar.xz", mirror.trim_end_matches('/'));
    report(&format!("downloading {url}"));
    let file = work.join("linux.tar.xz");
    fetch(url, SHA256, &file, interrupt).map(|()| file)
}

/// Downloads a file, with a progress bar on a terminal, and verifies it.
pub fn fetch(
    url: String,
    sha256: &str,
    file: &Path,
    interrupt: &Interrupt,
) -> Result<(), BuildError> {
    let mut curl = Command::new("curl");
    curl.args(["--fail", "--location", "--globoff", "--show-error", "--connect-timeout", "30"]);
    // Gives up on a transfer that has stalled for a minute.
    curl.args(["--speed-limit", "1", "--speed-time", "60"]);
    curl.args(["--url", &url, "--output"]).arg(file);
    let (progress, stderr) = match io::stderr().is_terminal() {
        true => ("--progress-bar", Stdio::inherit()),
        false => ("--silent", Stdio::piped()),
    };
    match run_with_stderr(interrupt, curl.arg(progress), stderr) {
        Err(BuildError::Program(_, reason)) => return Err(BuildError::Download { url, reason }),
        other => other?,
    };
    let found = File::open(file).and_then(Digest::of_reader).map_err(in_file(file))?.to_string();
    match found == sha256 {
        true => Ok(()),
        false => Err(BuildError::Checksum { url, found, expected: sha256.to_owned() }),
    }
}
