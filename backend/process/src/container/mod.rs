//! Nodes in containers, without a daemon.
//!
//! ```text
//! compose.yaml ─project→ roles ─pin→ Manifest ─launcher→ Start ─runtime→ a process in its own namespaces
//! ```
//!
//! A plan has only the roles and the digest of a [`Manifest`]. The manifest is in the [image store](crate::image), with
//! the images and a snapshot of the bind mounts. So a saved run contains no secret of the project, and still names
//! exactly what ran.

pub mod cgroup;
mod manifest;
mod mounts;
mod pin;
pub mod project;
mod root;
pub mod runtime;
mod secrets;
mod stored;
mod support;
mod trees;
mod ulimits;
mod users;

pub use manifest::{
    Check, Condition, Container, Lifecycle, Limits, Manifest, Mount, Restart, Source,
};
pub use pin::{PinError, Sources, pin};
pub use trees::{GUEST_FILES, Mounted, Trees};
pub(crate) use trees::{directory_like, open_path, overlay, owner_like};
pub use ulimits::beyond_reach;

/// Where each container finds its name server, as under Docker.
pub const NAME_SERVER: std::net::Ipv4Addr = std::net::Ipv4Addr::new(127, 0, 0, 11);
