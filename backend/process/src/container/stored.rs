//! A [`Manifest`] in the image store: a JSON blob, whose digest a plan pins.
//!
//! The same project must keep its digest, so a field that was added later is omitted while it has its default. That default
//! is also the behaviour of the earlier releases whose manifests lack the field. For example, their services are not
//! [ephemeral](super::manifest::Network::is_ephemeral), and keep their host names and MAC addresses in a replay.

use super::Manifest;
use crate::image::{Digest, Store};
use std::io;

impl Manifest {
    /// Adds the manifest to the store, and returns the digest for a plan to pin.
    pub(super) fn save(&self, store: &Store) -> io::Result<String> {
        Ok(store.add_blob(&serde_json::to_vec(self)?)?.to_string())
    }

    /// Reads the manifest that a plan pins.
    ///
    /// # Errors
    /// If the store lacks it or any of its parts.
    pub fn load(store: &Store, pinned: &str) -> io::Result<Manifest> {
        let manifest: Manifest = serde_json::from_slice(&store.blob(&Manifest::digest(pinned)?)?)?;
        manifest.trees().into_iter().try_for_each(|tree| store.squashfs(tree).map(drop))?;
        let mut missing = manifest.support.values().filter(|blob| !store.has_blob(blob));
        missing.try_for_each(|blob| store.blob(blob).map(drop))?;
        Ok(manifest)
    }

    /// # Errors
    /// If the text is no digest.
    pub fn digest(pinned: &str) -> io::Result<Digest> {
        let invalid = |_| io::Error::new(io::ErrorKind::InvalidData, "`pinned` is not a digest");
        pinned.parse().map_err(invalid)
    }
}
