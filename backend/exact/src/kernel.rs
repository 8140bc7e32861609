//! The kernel of exact runs: User-Mode Linux, an ordinary program, with the additions in `backend/kernel/`.
//!
//! `chaos kernel` builds it, [`find`] finds it. Its release, such as `7.2.13-chaos1`, ends in the
//! [`VERSION`] of our additions, so a kernel that does not fit this program is noticed before a run.

mod build;
mod command;
mod debian;
mod download;
mod error;
mod hooks;
mod tools;
mod version;

pub use build::{LinuxSource, build};
pub use download::fetch;
pub use error::BuildError;

use std::env;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The version of our additions. Increase it when chaos needs a change to the kernel.
pub const VERSION: u32 = 19;

/// The name of the kernel beside the program.
const NAME: &str = "chaos-linux";

/// A kernel for exact runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Kernel {
    /// Its absolute path.
    pub path: PathBuf,
    /// Its release, for example `7.2.13-chaos1`.
    pub version: String,
}

/// Why there is no kernel to use.
#[derive(Debug, thiserror::Error)]
pub enum KernelError {
    /// This is another processor.
    #[error("exact runs need an x86-64 CPU, and this one is {}", env::consts::ARCH)]
    Processor,
    /// No place has one.
    #[error("exact runs need a Linux kernel of their own: build it with `chaos kernel`")]
    Missing,
    /// The user chose a file that does not exist.
    #[error("no kernel `{}`: build it with `chaos kernel --output FILE`", .0.display())]
    NoFile(PathBuf),
    /// The file does not say a release of Linux.
    #[error("`{}` is no kernel for exact runs: build one with `chaos kernel`", .0.display())]
    Foreign(PathBuf),
    /// Its additions are those of another version.
    #[error("`{}` was built for another version of chaos: run `chaos kernel`", .0.display())]
    OtherVersion(PathBuf),
}

/// Returns the chosen kernel, else that of `$CHAOS_KERNEL`, else the first that fits this program: beside
/// it, in `../lib/chaos`, or where `chaos kernel` puts it.
pub fn find(chosen: Option<&Path>) -> Result<Kernel, KernelError> {
    supported()?;
    let variable = env::var_os("CHAOS_KERNEL").filter(|path| !path.is_empty()).map(PathBuf::from);
    match chosen.map(Path::to_path_buf).or(variable) {
        Some(path) => open(&path),
        None => first(&places()),
    }
}

/// Linux can only be a program here.
fn supported() -> Result<(), KernelError> {
    if cfg!(target_arch = "x86_64") { Ok(()) } else { Err(KernelError::Processor) }
}

/// Where `chaos kernel` puts the kernel: `chaos/linux` in the user's cache.
pub fn cached() -> Option<PathBuf> {
    Some(chaos_os::cache::directory()?.join("linux"))
}

fn places() -> Vec<PathBuf> {
    let program = env::current_exe().ok();
    let beside = program.as_deref().and_then(Path::parent);
    let installed = beside.map(|bin| [bin.join(NAME), bin.join("../lib/chaos/linux")]);
    installed.into_iter().flatten().chain(cached()).collect()
}

/// The first kernel that fits, or the first reason why none does.
fn first(places: &[PathBuf]) -> Result<Kernel, KernelError> {
    let mut reason = None;
    for place in places {
        match open(place) {
            Ok(kernel) => return Ok(kernel),
            Err(KernelError::NoFile(_)) => {}
            Err(error) => reason = reason.or(Some(error)),
        }
    }
    Err(reason.unwrap_or(KernelError::Missing))
}

fn open(path: &Path) -> Result<Kernel, KernelError> {
    let path = path.canonicalize().map_err(|_| KernelError::NoFile(path.to_path_buf()))?;
    let Some(version) = release(&path) else { return Err(KernelError::Foreign(path)) };
    match version.rsplit_once("-chaos") {
        Some((_, ours)) if ours == VERSION.to_string() => Ok(Kernel { path, version }),
        Some(_) => Err(KernelError::OtherVersion(path)),
        None => Err(KernelError::Foreign(path)),
    }
}

/// The release that the kernel prints, without starting it.
fn release(kernel: &Path) -> Option<String> {
    let printed = Command::new(kernel).arg("--version").stdin(Stdio::null()).output().ok()?;
    let text = String::from_utf8(printed.stdout).ok()?;
    printed.status.success().then(|| text.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;
    use std::os::unix::fs::PermissionsExt;

    /// A program that prints this release.
    fn kernel(folder: &Path, name: &str, release: &str) -> PathBuf {
        let path = folder.join(name);
        fs::write(&path, format!("#!/bin/sh\necho {release}\n")).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
        path
    }

    #[test]
    fn the_option_wins_and_is_never_replaced() {
        let folder = tempfile::tempdir().unwrap();
        let chosen = kernel(folder.path(), "chosen", &format!("7.2.13-chaos{VERSION}"));
        let found = find(Some(&chosen)).unwrap();
        assert_eq!(found.path, chosen.canonicalize().unwrap());
        assert_eq!(found.version, format!("7.2.13-chaos{VERSION}"));

        let absent = folder.path().join("absent");
        let error = find(Some(&absent)).unwrap_err().to_string();
        assert!(error.contains(&absent.display().to_string()), "{error}");
    }

    #[test]
    fn the_first_kernel_that_fits_is_taken() {
        let folder = tempfile::tempdir().unwrap();
        let old = kernel(folder.path(), "old", "7.2.13-chaos0");
        let good = kernel(folder.path(), "good", &format!("6.12.9-chaos{VERSION}"));
        let absent = folder.path().join("absent");
        let found = first(&[absent.clone(), old.clone(), good]).unwrap();
        assert!(found.path.ends_with("good"));
        assert!(matches!(first(&[absent.clone(), old]), Err(KernelError::OtherVersion(_))));
        assert!(matches!(first(&[absent]), Err(KernelError::Missing)));
    }

    #[test]
    fn another_program_is_no_kernel() {
        let folder = tempfile::tempdir().unwrap();
        let other = kernel(folder.path(), "other", "GNU bash 5.2");
        assert!(matches!(find(Some(&other)), Err(KernelError::Foreign(_))));
    }
}
