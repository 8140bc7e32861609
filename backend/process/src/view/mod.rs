//! A run's private view of the host's files, in real time. The guest of an exact run has such a view by itself.
//!
//! A view is a mount namespace whose root is assembled from overlays. Writes go to the upper layers, which vanish with the
//! run. A Unix socket of the host refuses connections, because the kernel finds a listener by its inode, and an overlay has
//! inodes of its own. All processes of a run start in its view, except containers, which have a root of their own.
//!
//! | module | job |
//! | --- | --- |
//! | `layout` | decides once what a view has at each path |
//! | `hidden` | the directories that start empty, in exact runs too |
//! | `project` | copies the small parts of the working directory, where an overlay would behave differently |
//! | `written` | lists what a run has changed in the working directory |

mod hidden;
mod layout;
mod project;
mod written;

pub use hidden::{HIDDEN, Visible};
pub(crate) use layout::Layout;

use crate::container::directory_like;
use crate::mounts::{bind, mount_terminals};
use chaos_backend_sys::isolate::{ThreadMounts, protect_kernel_settings, set_read_only};
use chaos_plan::facts::written::Written;
use layout::Entry;
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sched::{CloneFlags, unshare};
use nix::unistd::{chdir, pivot_root};
use project::Copies;
use std::fs::{self, File, Permissions};
use std::os::fd::{AsFd, AsRawFd};
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{io, thread};

const NONE: Option<&str> = None;

/// A handle of a view. Dropping the last one discards all that was written.
#[derive(Clone, Debug)]
pub(crate) struct View(Arc<Mounted>);

#[derive(Debug)]
struct Mounted {
    layout: Arc<Layout>,
    /// Has a directory for the changes of each entry of the layout.
    folder: PathBuf,
    copies: Copies,
    /// The mount namespace and its root directory, until the drop.
    handles: Option<[File; 2]>,
}

impl View {
    /// Moves the calling thread into a new view, which also has the `own` directories of the run. The thread cannot
    /// return to the host's files, so it should exit.
    pub(crate) fn create(layout: Arc<Layout>, own: &[PathBuf]) -> io::Result<View> {
        let folder = layout.new_folder()?;
        let copies = layout.prepare(&folder)?;
        unshare(CloneFlags::CLONE_NEWNS)?;
        // What chaos mounts later among the files of the run still reaches the view.
        mount(NONE, "/", NONE, MsFlags::MS_SLAVE | MsFlags::MS_REC, NONE)?;
        let root = folder.join("root");
        fs::create_dir(&root)?;
        for (index, (path, entry)) in layout.entries().iter().enumerate() {
            let (changes, place) = (folder.join(index.to_string()), inside(&root, path));
            match show(&layout, path, entry, &changes, &place) {
                Err(_) if !path.exists() => log::debug!("{} has disappeared", path.display()),
                shown => shown.map_err(|error| at(path, &error))?,
            }
        }
        for directory in own {
            bind(directory, &inside(&root, &directory.canonicalize()?))?;
        }
        chdir(&root)?;
        // The old root lies on top of the new one until it is detached.
        pivot_root(".", ".")?;
        umount2(".", MntFlags::MNT_DETACH)?;
        if layout.is_root() {
            protect_kernel_settings()?;
        }
        let handles = Some([File::open("/proc/thread-self/ns/mnt")?, File::open("/")?]);
        Ok(View(Arc::new(Mounted { layout, folder, copies, handles })))
    }

    fn handles(&self) -> &[File; 2] {
        self.0.handles.as_ref().expect("a view is mounted until it is dropped")
    }

    /// Lets the children of the calling thread start in the view, until the result is dropped.
    pub(crate) fn enter(&self) -> io::Result<ThreadMounts> {
        let [namespace, _] = self.handles();
        ThreadMounts::entered(namespace.as_fd())
    }

    /// Whether its processes may be the host's root, who can change the settings of the kernel.
    pub(crate) fn is_root(&self) -> bool {
        self.0.layout.is_root()
    }

    /// Where chaos finds what the view has at an absolute path.
    pub(crate) fn locate(&self, path: &Path) -> PathBuf {
        let [_, root] = self.handles();
        inside(format!("/proc/self/fd/{}", root.as_raw_fd()).as_ref(), path)
    }

    /// What the run has changed in the working directory.
    pub(crate) fn written(&self) -> Written {
        written::list(&self.0.layout, &self.0.folder, &self.0.copies)
    }
}

impl Drop for Mounted {
    /// Unmounting waits for the kernel, which would delay the other clusters of the calling thread.
    fn drop(&mut self) {
        let (handles, folder) = (self.handles.take(), self.folder.clone());
        let _ = thread::Builder::new().spawn(move || {
            drop(handles);
            fs::remove_dir_all(folder)
        });
    }
}

/// Makes the host's `path` appear at `place`.
fn show(
    layout: &Layout,
    path: &Path,
    entry: &Entry,
    changes: &Path,
    place: &Path,
) -> io::Result<()> {
    match entry {
        Entry::Private => {
            fs::create_dir_all(place)?;
            layout.mount_private(path, changes, place)
        }
        Entry::Rebuilt => {
            directory_like(path, &upper(changes))?;
            bind(&upper(changes), place)
        }
        Entry::Temporary => {
            fs::create_dir_all(upper(changes))?;
            fs::set_permissions(upper(changes), Permissions::from_mode(0o1777))?;
            bind(&upper(changes), place)
        }
        Entry::ReadOnly(source) => {
            bind(source, place)?;
            set_read_only(place)
        }
        Entry::Copy => project::copy_file(path, &path.metadata()?, place),
        Entry::Link(target) => symlink(target, place),
        Entry::Processes => bind(path, place),
        Entry::Terminals => mount_terminals(place),
    }
}

/// The directory among the `changes` of an entry that has the new files.
fn upper(changes: &Path) -> PathBuf {
    changes.join("upper")
}

fn inside(root: &Path, path: &Path) -> PathBuf {
    root.join(path.trim_prefix("/"))
}

fn at(path: &Path, error: &io::Error) -> io::Error {
    io::Error::other(format!("cannot mount `{}`: {error}", path.display()))
}
