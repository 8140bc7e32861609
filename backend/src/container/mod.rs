//! Nodes in containers, without a daemon.
//!
//! ```text
//! compose.yaml ─project→ roles ─pin→ Manifest ─launcher→ Start ─runtime→ a process in its own namespaces
//! ```
//!
//! A plan has only the roles and the digest of a [`Manifest`]. The manifest is in the [image store](crate::image), with
//! the images and a snapshot of the bind mounts. So a saved run contains no secret of the project, and still names
//! exactly what ran.

mod manifest;
mod mounts;
mod pin;
pub mod project;
mod root;
pub mod runtime;
mod support;
mod trees;
mod users;

pub use manifest::{Check, Condition, Container, Lifecycle, Manifest, Mount, Restart, Source};
pub use pin::{PinError, Sources, pin};
pub use trees::{GUEST_FILES, Mounted, Trees};
