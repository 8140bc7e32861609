//! Where the tester finds the trees of a manifest as directories.

use super::Manifest;
use crate::image::{Digest, Store};
use crate::process::{Ids, OVERLAY_WORK};
use chaos_backend_sys::container::attach_loop;
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{MetadataExt, chown};
use std::path::{Path, PathBuf};

/// In the guest of an exact run, the directory with the manifest and the squashfs files, by their digests.
pub const GUEST_FILES: &str = "/.images";

#[derive(Clone, Debug)]
pub enum Trees {
    Cached(Store),
    Guest,
}

impl Trees {
    /// # Errors
    /// If the user has no cache.
    pub fn open() -> io::Result<Trees> {
        let is_guest = std::process::id() == 1 && Path::new(GUEST_FILES).is_dir();
        if is_guest { Ok(Trees::Guest) } else { Store::open().map(Trees::Cached) }
    }

    /// # Errors
    /// If it is missing.
    pub fn manifest(&self, pinned: &str) -> io::Result<Manifest> {
        match self {
            Trees::Cached(store) => Manifest::load(store, pinned),
            Trees::Guest => {
                Ok(serde_json::from_slice(&fs::read(Path::new(GUEST_FILES).join(pinned))?)?)
            }
        }
    }

    /// The first call for a tree extracts or mounts it.
    ///
    /// # Errors
    /// If that fails.
    pub fn directory(&self, tree: &Digest) -> io::Result<PathBuf> {
        let Trees::Cached(store) = self else { return mount_squashfs(tree) };
        store.directory(tree, Ids::current())
    }
}

fn mount_squashfs(tree: &Digest) -> io::Result<PathBuf> {
    let place = PathBuf::from(format!("/run/chaos-images/{tree}"));
    if !place.exists() {
        fs::create_dir_all(&place)?;
        let device = attach_loop(&File::open(format!("{GUEST_FILES}/{tree}"))?)?;
        mount(Some(&device), &place, Some("squashfs"), MsFlags::MS_RDONLY, None::<&str>)?;
    }
    Ok(place)
}

/// Mounts a copy-on-write view of `lower`, whose changes go to the directory `changes`.
///
/// Renaming a directory of `lower` fails with EXDEV, as in Docker. With `renames` it works, except in a user namespace.
pub(crate) fn overlay(
    lower: &Path,
    changes: &Path,
    place: &Path,
    ids: Ids,
    renames: bool,
) -> io::Result<()> {
    let (upper, work) = (changes.join("upper"), changes.join(OVERLAY_WORK));
    if !upper.exists() {
        // It becomes the root of the view.
        let like = lower.metadata()?;
        fs::create_dir_all(&upper)?;
        fs::set_permissions(&upper, like.permissions())?;
        // The owner may have no id in this user namespace.
        if let Err(error) = chown(&upper, Some(like.uid()), Some(like.gid()))
            && error.kind() != io::ErrorKind::InvalidInput
        {
            return Err(error);
        }
    }
    fs::create_dir_all(&work)?;
    // A path with a comma or a colon would change the options.
    let opened = [File::open(lower)?, File::open(upper)?, File::open(work)?];
    let [lower, upper, work] = opened.each_ref().map(AsRawFd::as_raw_fd);
    let attributes = match ids {
        Ids::All if renames => ",redirect_dir=on",
        Ids::All => "",
        _ => ",userxattr",
    };
    let options = format!(
        "lowerdir=/proc/self/fd/{lower},upperdir=/proc/self/fd/{upper},workdir=/proc/self/fd/{work}{attributes}"
    );
    Ok(mount(Some("overlay"), place, Some("overlay"), MsFlags::MS_NODEV, Some(&*options))?)
}

/// A copy-on-write view that several containers share. Dropping it unmounts it.
#[derive(Debug)]
pub struct Mounted(PathBuf);

impl Mounted {
    /// # Errors
    /// If the kernel refuses.
    pub fn overlay(lower: &Path, place: PathBuf) -> io::Result<Mounted> {
        fs::create_dir_all(&place)?;
        overlay(lower, &place.with_extension("changes"), &place, Ids::current(), false)?;
        Ok(Mounted(place))
    }
}

impl Drop for Mounted {
    fn drop(&mut self) {
        let _ = umount2(&self.0, MntFlags::MNT_DETACH);
    }
}
