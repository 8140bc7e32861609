//! The files of a guest whose nodes are containers.
//!
//! A root is a temporary directory in the image store, with links to the images and with the [files that chaos itself
//! needs](Manifest::support). If no program of the host takes part, the guest sees nothing else. Such a run depends only on
//! its manifest, on chaos and on the kernel.

use chaos_backend_process::container::{GUEST_FILES, Manifest};
use chaos_backend_process::image::Store;
use nix::fcntl::{Flock, FlockArg};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::{Component, Path, PathBuf};
use tempfile::TempDir;

/// Those that the guest mounts on, or writes to.
const DIRECTORIES: [&str; 7] = ["dev", "etc", "proc", "run", "sys", "tmp", "var/tmp"];

#[derive(Debug)]
pub(super) struct Root {
    pub(super) manifest: Manifest,
    directory: TempDir,
    /// Shows that its process lives.
    _lock: Flock<File>,
}

impl Root {
    pub(super) fn new(store: &Store, pinned: &str) -> io::Result<Root> {
        let (manifest, all) = (Manifest::load(store, pinned)?, store.path().join("roots"));
        fs::create_dir_all(&all)?;
        // Another process must not take a new root for an abandoned one.
        let turn = lock(&all, FlockArg::LockExclusive)?;
        for entry in fs::read_dir(&all)? {
            let path = entry?.path();
            let _ = lock(&path, FlockArg::LockExclusiveNonblock)
                .and_then(|_| fs::remove_dir_all(&path));
        }
        let directory = tempfile::tempdir_in(&all)?;
        let root =
            Root { _lock: lock(directory.path(), FlockArg::LockExclusive)?, manifest, directory };
        drop(turn);
        DIRECTORIES.iter().try_for_each(|name| fs::create_dir_all(root.path().join(name)))?;
        let images = root.images();
        fs::create_dir(&images)?;
        fs::write(images.join(pinned), store.blob(&Manifest::digest(pinned)?)?)?;
        for tree in root.manifest.trees() {
            let (from, to) = (store.squashfs(tree)?, images.join(tree.to_string()));
            fs::hard_link(&from, &to).or_else(|_| fs::copy(&from, &to).map(drop))?;
        }
        for (path, blob) in &root.manifest.support {
            let names =
                Path::new(path).components().filter(|it| matches!(it, Component::Normal(_)));
            let path = root.path().join(names.collect::<PathBuf>());
            path.parent().map_or(Ok(()), fs::create_dir_all)?;
            fs::write(&path, store.blob(blob)?)?;
            fs::set_permissions(path, PermissionsExt::from_mode(0o755))?;
        }
        Ok(root)
    }

    pub(super) fn path(&self) -> &Path {
        self.directory.path()
    }

    /// What the guest has as [`GUEST_FILES`].
    pub(super) fn images(&self) -> PathBuf {
        self.path().join(GUEST_FILES.trim_start_matches('/'))
    }
}

fn lock(path: &Path, how: FlockArg) -> io::Result<Flock<File>> {
    Flock::lock(File::open(path)?, how).map_err(|(_, error)| error.into())
}
