//! Container images and other immutable file trees, in the user's cache.
//!
//! A *tree* is one deterministic squashfs file, named by its SHA-256. Exact runs mount that file. Runs in real time
//! use a directory that is extracted from it once. A tree is the flattened layers of an image ([`Store::image`]) or a
//! copy of host files ([`Store::snapshot`]).
//!
//! ```text
//! archive, engine ─layer→ ┐
//!                         Tree ─squashfs→ file in the store ─extract→ directory
//! host files ───snapshot→ ┘
//! ```
//!
//! Paths and symbolic links of an image are only ever resolved in the in-memory `Tree`, so they cannot lead to a file
//! of the host.

mod archive;
mod bases;
mod build;
mod config;
mod digest;
mod engine;
mod extract;
mod layer;
mod prune;
mod reference;
mod resolve;
mod snapshot;
mod squashfs;
mod store;
#[cfg(test)]
mod tests;
mod tree;

pub use build::{Build, Dockerfile};
pub use config::{Config, Health};
pub use digest::Digest;
pub use engine::installed_engines;
pub use prune::{Cached, LIMIT_VARIABLE};
pub use resolve::{Image, Pull, Request};
pub use snapshot::{Content, Entry};
pub use store::Store;

use std::io;

/// Why there is no image or snapshot.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct ImageError {
    message: String,
    usage: bool,
}

impl ImageError {
    /// Whether the user's input is wrong. Otherwise the machine lacks something.
    pub fn is_usage(&self) -> bool {
        self.usage
    }

    fn usage(message: impl Into<String>) -> ImageError {
        ImageError { message: message.into(), usage: true }
    }

    fn unavailable(message: impl Into<String>) -> ImageError {
        ImageError { message: message.into(), usage: false }
    }

    fn context(self, what: impl std::fmt::Display) -> ImageError {
        ImageError { message: format!("{what}: {}", self.message), ..self }
    }
}

/// Errors of the system, such as a full disk, are the machine's. Those of parsers and decoders are the input's.
impl From<io::Error> for ImageError {
    fn from(error: io::Error) -> ImageError {
        ImageError { message: error.to_string(), usage: error.raw_os_error().is_none() }
    }
}

fn invalid(message: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, message.into())
}

/// A path from an image, safe to print.
fn shown(path: &[u8]) -> String {
    String::from_utf8_lossy(&path[..path.len().min(200)]).escape_debug().to_string()
}
