//! Writes a tree into a new directory.
//!
//! Every parent of a path is a directory that was created here, and nothing is ever replaced. So no symbolic link is
//! followed, whatever the tree holds.

use super::tree::{Attributes, Inode, Kind, ROOT, Tree};
use crate::Ids;
use nix::fcntl::AT_FDCWD;
use nix::sys::stat::{Mode, UtimensatFlags, utimensat};
use nix::sys::time::TimeSpec;
use nix::unistd::mkfifo;
use std::ffi::OsStr;
use std::fs::{self, File, Permissions};
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{PermissionsExt, lchown, symlink};
use std::path::{Path, PathBuf};

/// Owns the files whose owner has no subordinate id.
const NOBODY: u32 = 65_534;

/// `contents` is the file that the tree's offsets refer to.
pub(super) fn extract(
    tree: &Tree<u64>,
    mut contents: &File,
    root: &Path,
    ids: Ids,
) -> io::Result<()> {
    let mut paths: Vec<Option<PathBuf>> = vec![None; tree.len()];
    paths[ROOT] = Some(root.to_owned());
    fs::create_dir(root)?;
    let mut created = vec![ROOT];
    for link in tree.links()? {
        let parent = paths[link.parent].as_ref().expect("parents come first");
        let path = parent.join(OsStr::from_bytes(link.name));
        if let Some(original) = &paths[link.id] {
            fs::hard_link(original, path)?;
            continue;
        }
        match &tree.inode(link.id).kind {
            Kind::Directory(_) => fs::create_dir(&path)?,
            Kind::File { size, data } => {
                contents.seek(SeekFrom::Start(*data))?;
                io::copy(&mut contents.take(*size), &mut File::create_new(&path)?)?;
            }
            Kind::Symlink(target) => symlink(OsStr::from_bytes(target), &path)?,
            Kind::Fifo => mkfifo(&path, Mode::S_IRUSR)?,
        }
        paths[link.id] = Some(path);
        created.push(link.id);
    }
    // Children first: a directory's mode may deny access to them.
    for &id in created.iter().rev() {
        set_attributes(paths[id].as_ref().expect("it was created"), tree.inode(id), ids)?;
    }
    Ok(())
}

fn set_attributes(path: &Path, inode: &Inode<u64>, ids: Ids) -> io::Result<()> {
    let Attributes { mode, uid, gid, mtime } = inode.attributes;
    let mapped = |id| if id > Ids::LAST_SUBORDINATE { NOBODY } else { id };
    // Before the mode, because it clears the setuid bit.
    match ids {
        Ids::All => lchown(path, Some(uid), Some(gid))?,
        Ids::Subordinate => lchown(path, Some(mapped(uid)), Some(mapped(gid)))?,
        Ids::Single => {}
    }
    if !matches!(inode.kind, Kind::Symlink(_)) {
        fs::set_permissions(path, Permissions::from_mode(mode.into()))?;
    }
    let time = TimeSpec::new(mtime.into(), 0);
    Ok(utimensat(AT_FDCWD, path, &time, &time, UtimensatFlags::NoFollowSymlink)?)
}
