//! Why a kernel could not be built.

use super::KernelError;
use super::hooks::HookError;
use super::version::{PINNED, TESTED};
use std::io;
use std::path::{Path, PathBuf};

#[derive(Debug, thiserror::Error)]
pub enum BuildError {
    /// The text names the missing tools, and the commands that install them.
    #[error("{0}")]
    Tools(String),
    #[error(
        "cannot download `{url}`: {reason}\nChoose another server with `--mirror URL`, or get the file \
         yourself and run `chaos kernel linux-{PINNED}.tar.xz`"
    )]
    Download { url: String, reason: String },
    #[error(
        "`{url}` has the SHA-256 `{found}` instead of `{expected}`, so it was deleted: try again, or \
         choose another server with `--mirror URL`"
    )]
    Checksum { url: String, found: String, expected: String },
    /// The text says what apt offers instead.
    #[error(
        "chaos needs the source of Linux {tested}, but apt offers {0}: run `apt-get update` on Debian, \
         or `chaos kernel` without `--debian`",
        tested = TESTED.join(" or ")
    )]
    NoPackage(String),
    #[error("`{}` is not the source of Linux: give a tarball or an unpacked one", .0.display())]
    NotLinux(PathBuf),
    #[error("Linux {0} is too old: run `chaos kernel` without a source, which downloads {PINNED}")]
    TooOld(String),
    #[error("the source does not fit; Linux {} do", TESTED.join(" and "))]
    Hook(#[from] HookError),
    /// A program failed. The text is the end of what it printed.
    #[error("`{0}` failed:\n{1}")]
    Program(String, String),
    /// Ctrl-C.
    #[error("interrupted")]
    Interrupted,
    #[error("{}", .0.display())]
    File(PathBuf, #[source] io::Error),
    /// No kernel would run here.
    #[error(transparent)]
    Unsupported(KernelError),
    #[error("the new kernel does not start on this machine")]
    Result(#[from] KernelError),
}

/// Names the file in an I/O error.
pub(super) fn in_file(path: &Path) -> impl Fn(io::Error) -> BuildError {
    |error| BuildError::File(path.to_owned(), error)
}
