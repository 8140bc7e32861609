//! Where the tester finds the trees of a manifest as directories.

use super::Manifest;
use crate::image::{Digest, Store};
use crate::{Ids, OVERLAY_WORK};
use chaos_backend_sys::container::attach_loop;
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::unistd::{AccessFlags, access};
use std::fs::{self, File, Metadata, Permissions};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt, chown};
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

/// Mounts a copy-on-write view of `lower`, whose changes go to the directory `changes`. Each of the further `options`
/// begins with a comma.
///
/// By default, renaming a directory of `lower` fails with EXDEV, as in Docker.
pub(crate) fn overlay(
    lower: &Path,
    changes: &Path,
    place: &Path,
    ids: Ids,
    options: &str,
) -> io::Result<()> {
    let (upper, work) = (changes.join("upper"), changes.join(OVERLAY_WORK));
    // It becomes the root of the view.
    directory_like(lower, &upper)?;
    fs::create_dir_all(&work)?;
    // A path with a comma or a colon would change the options.
    let opened = [open_path(lower)?, open_path(&upper)?, open_path(&work)?];
    let [lower, upper, work] = opened.each_ref().map(AsRawFd::as_raw_fd);
    let attributes = if ids == Ids::All { "" } else { ",userxattr" };
    let options = format!(
        "lowerdir=/proc/self/fd/{lower},upperdir=/proc/self/fd/{upper},workdir=/proc/self/fd/{work}{attributes}{options}"
    );
    Ok(mount(Some("overlay"), place, Some("overlay"), MsFlags::MS_NODEV, Some(&*options))?)
}

/// Opens a directory that the user may be unable to list.
pub(crate) fn open_path(path: &Path) -> io::Result<File> {
    File::options().read(true).custom_flags(libc::O_PATH).open(path)
}

/// Creates a directory with the owner and the mode of another one, unless it exists.
pub(crate) fn directory_like(original: &Path, new: &Path) -> io::Result<()> {
    if new.exists() {
        return Ok(());
    }
    let like = original.metadata()?;
    fs::create_dir_all(new)?;
    owner_like(original, &like, new)
}

/// Gives a file the owner, the group and the mode of an original, whose metadata are `like`. If that owner has no id in
/// this user namespace, the file stays the user's, with the permissions that the user has for the original.
pub(crate) fn owner_like(original: &Path, like: &Metadata, file: &Path) -> io::Result<()> {
    let mut mode = like.mode();
    if chown(file, Some(like.uid()), None).is_err() {
        let bits =
            [(0o400, AccessFlags::R_OK), (0o200, AccessFlags::W_OK), (0o100, AccessFlags::X_OK)];
        for (bit, what) in bits {
            mode = if access(original, what).is_ok() { mode | bit } else { mode & !bit };
        }
    }
    // The group may have no id either.
    let _ = chown(file, None, Some(like.gid()));
    fs::set_permissions(file, Permissions::from_mode(mode))
}

/// A copy-on-write view that several containers share. Dropping it unmounts it.
#[derive(Debug)]
pub struct Mounted(PathBuf);

impl Mounted {
    /// # Errors
    /// If the kernel refuses.
    pub fn overlay(lower: &Path, place: PathBuf) -> io::Result<Mounted> {
        fs::create_dir_all(&place)?;
        overlay(lower, &place.with_extension("changes"), &place, Ids::current(), "")?;
        Ok(Mounted(place))
    }
}

impl Drop for Mounted {
    fn drop(&mut self) {
        let _ = umount2(&self.0, MntFlags::MNT_DETACH);
    }
}
