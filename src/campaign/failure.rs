//! Why a command could not do its work.

use std::fmt;

/// An error with its exit code.
#[derive(Debug)]
pub enum Failure {
    /// Exit code 64: the command line or an input file is invalid.
    Usage(anyhow::Error),
    /// Exit code 69: the machine lacks something, or a file could not be written.
    Unavailable(anyhow::Error),
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Failure::Usage(error) | Failure::Unavailable(error)) = self;
        write!(f, "{error:#}")
    }
}

/// Turns errors into a [`Failure`].
pub trait Blame<T> {
    /// Blames the error on the user's command line or files.
    fn usage(self) -> Result<T, Failure>;
    /// Blames the error on the machine, such as for a missing tool or a full disk.
    fn unavailable(self) -> Result<T, Failure>;
}

impl<T, E: Into<anyhow::Error>> Blame<T> for Result<T, E> {
    fn usage(self) -> Result<T, Failure> {
        self.map_err(|error| Failure::Usage(error.into()))
    }
    fn unavailable(self) -> Result<T, Failure> {
        self.map_err(|error| Failure::Unavailable(error.into()))
    }
}
