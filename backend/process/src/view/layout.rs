//! What a view has at each path. It is decided once for all runs.
//!
//! An overlay shows one file system, so each mount of the host needs its own. In a user namespace the kernel also refuses
//! an overlay of a directory with mounts below it, because that would uncover what they hide. Such a directory is rebuilt
//! from its entries.
//!
//! Mounting is the cost of a view. So all runs share one read-only overlay of each tree that the user cannot write to.

use super::hidden::{HIDDEN, Visible};
use super::project::{Copies, Project};
use super::{at, upper};
use crate::Ids;
use crate::container::{directory_like, open_path, overlay};
use chaos_plan::facts::written::Written;
use chaos_property::Execution;
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::unistd::{AccessFlags, access};
use std::collections::{BTreeMap, BTreeSet};
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::{env, fs, io};

/// The beginnings of the names in `/dev` that a run gets. Disks and consoles are not among them.
const DEVICES: [&str; 10] =
    ["null", "zero", "full", "random", "urandom", "fuse", "kvm", "net", "dri", "nvidia"];
/// In a rebuilt directory, a larger file is read-only, because each run would have to copy it.
const LARGEST_COPY: u64 = 1 << 20;
const NAME_SERVICES: &str = "/etc/nsswitch.conf";

/// What a view has in place of a file or directory of the host.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Entry {
    /// A writable overlay.
    Private,
    /// A new directory with the same owner and mode. Further entries fill it.
    Rebuilt,
    /// An empty directory in which everybody can write.
    Temporary,
    /// This file or directory, with all mounts below it.
    ReadOnly(PathBuf),
    Copy,
    /// A symbolic link with this target.
    Link(PathBuf),
    /// The host's `/proc`.
    Processes,
    /// A new instance of `/dev/pts`.
    Terminals,
}

#[derive(Debug)]
pub(crate) struct Layout {
    /// In the order in which they are mounted, so parents come first.
    entries: Vec<(PathBuf, Entry)>,
    project: Project,
    /// The directories in which a run must be able to write: the working directory and the user's home.
    writable: Vec<PathBuf>,
    ids: Ids,
    /// Has the changes of all views, and the overlays that they share.
    scratch: PathBuf,
    folders: AtomicU64,
}

/// What the host has.
struct Host {
    /// Each mount point with the type of its file system.
    mounts: BTreeMap<PathBuf, String>,
    /// The directories whose content a view does not take from the host.
    replaced: BTreeSet<PathBuf>,
    /// Paths that a view must have, also below a directory that cannot be listed.
    needed: Vec<PathBuf>,
}

impl Layout {
    /// `internal` are the directories of chaos itself, which start empty. `scratch` is in one of them.
    ///
    /// # Errors
    /// If the working directory cannot be made private.
    pub(crate) fn of_host(
        visible: &Visible,
        internal: &[&Path],
        scratch: &Path,
    ) -> io::Result<Layout> {
        let project = env::current_dir()?;
        let home = env::home_dir().and_then(|home| home.canonicalize().ok());
        let writable: Vec<_> = [project.clone()].into_iter().chain(home).collect();
        fs::create_dir_all(scratch)?;
        let internal =
            internal.iter().map(fs::canonicalize).collect::<io::Result<BTreeSet<_>>>()?;
        let is_emptied = |directory: &PathBuf| {
            !visible.contains(directory)
                && directory.canonicalize().is_ok_and(|real| real == *directory)
        };
        let emptied: Vec<_> = HIDDEN.iter().map(PathBuf::from).filter(is_emptied).collect();
        let kernel = ["/proc", "/sys", "/dev"].map(PathBuf::from);
        let path = env::var_os("PATH").unwrap_or_default();
        let host = Host {
            mounts: mounts()?,
            replaced: emptied.iter().chain(&internal).cloned().chain(kernel).collect(),
            needed: env::split_paths(&path).chain(writable.clone()).collect(),
        };
        let mut layout = Layout {
            entries: Vec::new(),
            project: Project::default(),
            writable,
            ids: Ids::current(),
            scratch: scratch.to_owned(),
            folders: AtomicU64::new(0),
        };
        layout.add(Path::new("/"), &host)?;
        layout.add_kernel()?;
        // A project may also lie in `/dev/shm`.
        let in_memory = project.strip_prefix("/dev/shm").ok().and_then(|rest| rest.iter().next());
        if let Some(name) = in_memory {
            layout.add(&Path::new("/dev/shm").join(name), &host)?;
        }
        for directory in emptied {
            layout.entries.push((directory.clone(), Entry::Temporary));
            for entry in visible.paths().filter(|entry| entry.parent() == Some(&directory)) {
                layout.add(entry, &host)?;
            }
        }
        let internal = internal.into_iter().filter(|directory| !directory.starts_with("/proc"));
        layout.entries.extend(internal.map(|directory| (directory, Entry::Temporary)));
        layout.add_name_services()?;
        let has_mounts = |path: &Path| layout.entries.iter().any(|(at, _)| at.starts_with(path));
        layout.project = Project::select(project, has_mounts);
        Ok(layout)
    }

    fn add(&mut self, path: &Path, host: &Host) -> io::Result<()> {
        // A file may have disappeared, and a mount point may be covered.
        let Ok(metadata) = path.symlink_metadata() else { return Ok(()) };
        let entry = if host.replaced.contains(path) {
            return Ok(());
        } else if metadata.is_dir() {
            return self.add_directory(path, host);
        } else if metadata.is_symlink() {
            Entry::Link(fs::read_link(path)?)
        } else if !metadata.is_file() {
            // Sockets, FIFOs and devices lead to the host.
            return Ok(());
        } else if metadata.len() <= LARGEST_COPY && may(path, AccessFlags::R_OK | AccessFlags::W_OK)
        {
            Entry::Copy
        } else {
            Entry::ReadOnly(path.to_owned())
        };
        self.entries.push((path.to_owned(), entry));
        Ok(())
    }

    fn add_directory(&mut self, path: &Path, host: &Host) -> io::Result<()> {
        let mounts = host.mounts_below(path);
        // Listing an automounter's directory could mount every home directory of a site.
        let is_automatic = host.mounts.get(path).is_some_and(|kind| kind == "autofs");
        let can_enter = may(path, AccessFlags::X_OK);
        let refusal = match (can_enter && !is_automatic).then(|| self.try_overlay(path)) {
            Some(Ok(entry)) => {
                self.entries.push((path.to_owned(), entry));
                return mounts.iter().try_for_each(|point| self.add(point, host));
            }
            Some(Err(refusal)) => Some(refusal),
            None => None,
        };
        // Below a directory of `Host::replaced` there may be further mounts.
        let has_mounts = host.mounts.keys().any(|point| point != path && point.starts_with(path));
        if let Some(refusal) = refusal
            && !has_mounts
        {
            if self.writable[0].starts_with(path) {
                return Err(at(path, &refusal));
            }
            // Its file system, such as FAT, cannot be a layer.
            self.entries.push((path.to_owned(), Entry::ReadOnly(path.to_owned())));
            return Ok(());
        }
        self.entries.push((path.to_owned(), Entry::Rebuilt));
        let child =
            |below: &PathBuf| Some(path.join(below.strip_prefix(path).ok()?.iter().next()?));
        let mut children: BTreeSet<_> =
            mounts.iter().chain(&host.needed).filter_map(child).collect();
        if !is_automatic {
            children.extend(list(path));
        }
        children.iter().try_for_each(|child| self.add(child, host))
    }

    fn try_overlay(&self, path: &Path) -> io::Result<Entry> {
        let folder = self.new_folder()?;
        let place = folder.join("root");
        fs::create_dir(&place)?;
        let is_writable = |path: &Path| path.is_dir() && may(path, AccessFlags::W_OK);
        if self.writable.iter().any(|directory| directory.starts_with(path))
            || is_writable(path)
            || list(path).any(|child| !child.is_symlink() && is_writable(&child))
        {
            self.mount_private(path, &folder, &place)?;
            umount2(&place, MntFlags::MNT_DETACH)?;
            return Ok(Entry::Private);
        }
        // An overlay without an upper layer needs two lower ones.
        let empty = folder.join("empty");
        fs::create_dir(&empty)?;
        let layers = [open_path(path)?, open_path(&empty)?];
        let [first, second] = layers.each_ref().map(AsRawFd::as_raw_fd);
        let options = format!("lowerdir=/proc/self/fd/{first}:/proc/self/fd/{second}");
        mount(Some("overlay"), &place, Some("overlay"), MsFlags::MS_NODEV, Some(&*options))?;
        Ok(Entry::ReadOnly(place))
    }

    fn add_kernel(&mut self) -> io::Result<()> {
        let mut add = |path: &str, entry| self.entries.push((path.into(), entry));
        add("/proc", Entry::Processes);
        add("/sys", Entry::ReadOnly("/sys".into()));
        add("/dev", Entry::Rebuilt);
        add("/dev/shm", Entry::Temporary);
        add("/dev/pts", Entry::Terminals);
        add("/dev/ptmx", Entry::Link("pts/ptmx".into()));
        for (name, file) in [("fd", ""), ("stdin", "/0"), ("stdout", "/1"), ("stderr", "/2")] {
            add(&format!("/dev/{name}"), Entry::Link(format!("/proc/self/fd{file}").into()));
        }
        // A device can be written on a read-only mount, but keeps its owner and mode.
        for entry in fs::read_dir("/dev")? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            if name == "tty" || DEVICES.iter().any(|device| name.starts_with(device)) {
                add(&format!("/dev/{name}"), Entry::ReadOnly(entry.path()));
            }
        }
        Ok(())
    }

    /// Lets only `/etc/hosts` and the name server of the run resolve host names.
    fn add_name_services(&mut self) -> io::Result<()> {
        let Ok(path) = fs::canonicalize(NAME_SERVICES) else { return Ok(()) };
        let text = String::from_utf8_lossy_owned(fs::read(&path)?);
        let others = text.lines().filter(|line| !line.trim_start().starts_with("hosts"));
        let own = self.scratch.join("nsswitch.conf");
        fs::write(&own, others.chain(["hosts: files dns\n"]).collect::<Vec<_>>().join("\n"))?;
        fs::set_permissions(&own, path.metadata()?.permissions())?;
        self.entries.push((path, Entry::ReadOnly(own)));
        Ok(())
    }

    pub(super) fn entries(&self) -> &[(PathBuf, Entry)] {
        &self.entries
    }

    pub(crate) fn working_directory(&self) -> &Path {
        &self.writable[0]
    }

    pub(super) fn is_root(&self) -> bool {
        self.ids == Ids::All
    }

    /// Whether later views could have more copies of the working directory than a view made now.
    pub(crate) fn may_copy_more(&self) -> bool {
        !self.project.has_large_budget()
    }

    /// See [`Project::raise_budget_after`].
    pub(crate) fn copies_more_after(&self, execution: &Execution, written: &Written) -> bool {
        self.project.raise_budget_after(execution, written, self.is_root())
    }

    pub(super) fn new_folder(&self) -> io::Result<PathBuf> {
        let folder = self.scratch.join(self.folders.fetch_add(1, Ordering::Relaxed).to_string());
        fs::create_dir(&folder).map(|()| folder)
    }

    /// The prefix of the extended attributes in which an overlay keeps its own state.
    pub(super) fn attribute(&self, name: &str) -> String {
        format!("{}.overlay.{name}", if self.is_root() { "trusted" } else { "user" })
    }

    pub(super) fn mount_private(
        &self,
        path: &Path,
        changes: &Path,
        place: &Path,
    ) -> io::Result<()> {
        // Without `redirect_dir`, which only root may use, renaming a directory of the host fails with EXDEV.
        let options = if self.is_root() { ",volatile,redirect_dir=on" } else { ",volatile" };
        overlay(path, changes, place, self.ids, options)
    }

    /// The number and the path of the entry that provides a path.
    pub(super) fn owner(&self, path: &Path) -> (usize, &Path) {
        let index = self.entries.iter().rposition(|(above, _)| path.starts_with(above));
        let index = index.expect("the first entry is the root");
        (index, &self.entries[index].0)
    }

    /// Fills the upper layers of a view in `folder` before they are mounted.
    pub(super) fn prepare(&self, folder: &Path) -> io::Result<Copies> {
        let mut copies = Copies::default();
        for directory in &self.writable {
            let (index, top) = self.owner(directory);
            if self.entries[index].1 != Entry::Private {
                continue;
            }
            // In a user namespace, the kernel cannot copy a parent up that belongs to another user.
            let (mut original, mut own) = (top.to_owned(), upper(&folder.join(index.to_string())));
            directory_like(&original, &own)?;
            for name in directory.strip_prefix(top).expect("it is below its entry") {
                original.push(name);
                own.push(name);
                directory_like(&original, &own)?;
            }
            if copies.is_empty() && directory == self.working_directory() {
                copies = self.project.copy(&own, &self.attribute("opaque"));
            }
        }
        Ok(copies)
    }
}

impl Host {
    /// The mount points below a directory that lie in no other of them, and in no replaced directory.
    fn mounts_below(&self, directory: &Path) -> Vec<PathBuf> {
        let is_nearest = |point: &&PathBuf| {
            let mut between = point.ancestors().skip(1).take_while(|above| *above != directory);
            *point != directory
                && point.starts_with(directory)
                && !between
                    .any(|above| self.mounts.contains_key(above) || self.replaced.contains(above))
        };
        self.mounts.keys().filter(is_nearest).cloned().collect()
    }
}

fn may(path: &Path, what: AccessFlags) -> bool {
    access(path, what).is_ok()
}

/// Empty if the user may not list the directory.
fn list(directory: &Path) -> impl Iterator<Item = PathBuf> {
    fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path())
}

/// The kernel escapes white space and backslashes as octal numbers.
fn mounts() -> io::Result<BTreeMap<PathBuf, String>> {
    let table = fs::read("/proc/self/mounts")?;
    let escapes = [("\\040", " "), ("\\011", "\t"), ("\\012", "\n"), ("\\134", "\\")];
    let mount = |line: &str| {
        let mut fields = line.split(' ').skip(1).map(str::to_owned);
        let (escaped, kind) = (fields.next()?, fields.next()?);
        let point = escapes.iter().fold(escaped, |text, (code, plain)| text.replace(code, plain));
        Some((point.into(), kind))
    };
    Ok(String::from_utf8_lossy(&table).lines().filter_map(mount).collect())
}
