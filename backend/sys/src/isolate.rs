//! Isolates software that was not written for chaos from the rest of the machine.
//!
//! Each of its processes gets an IPC namespace and an empty `/dev/shm` of its own, because a killed
//! PostgreSQL leaves segments behind. The kernel removes both with the process, so a restart finds
//! what it would find after the restart of a machine. It also gets a `/proc` of its own, or it would not find
//! itself there: nodes have other process numbers than the machine.
//!
//! Its `/etc/hosts` may be replaced by one that names the nodes of its cluster. Its name server is then `localhost`.
//!
//! Some programs refuse to run as root. Such a process gets a user namespace in which the tester's
//! user has another number. This needs no second user, and works for every tester.

#![allow(unsafe_code, reason = "code between fork and exec has no safe interface")]

use nix::errno::Errno;
use nix::fcntl::{OFlag, open};
use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, setns, unshare};
use nix::sys::stat::Mode;
use nix::sys::statfs::{TMPFS_MAGIC, statfs};
use nix::unistd::{chdir, chroot, fchdir, getegid, geteuid, write};
use std::ffi::{CStr, CString};
use std::fs::File;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The user that an ordinary user is, as it sees itself.
const USER: u32 = 1000;
const RECURSIVE_BIND: MsFlags = MsFlags::MS_BIND.union(MsFlags::MS_REC);

/// Isolates the process that a command will start.
pub fn isolate(command: &mut Command, ordinary_user: bool, hosts: Option<&Path>) {
    let hosts = hosts.and_then(|path| CString::new(path.as_os_str().as_bytes()).ok());
    let (user, group) = (geteuid(), getegid());
    let user_map = format!("{USER} {user} 1");
    let group_map = format!("{USER} {group} 1");
    let enter = move || -> io::Result<()> {
        unshare(CloneFlags::CLONE_NEWIPC | CloneFlags::CLONE_NEWNS)?;
        empty_shared_memory()?;
        hosts.as_deref().map_or(Ok(()), replace_hosts)?;
        own_processes()?;
        if ordinary_user {
            unshare(CloneFlags::CLONE_NEWUSER)?;
            put(c"/proc/self/setgroups", b"deny")?;
            put(c"/proc/self/uid_map", user_map.as_bytes())?;
            put(c"/proc/self/gid_map", group_map.as_bytes())?;
        }
        Ok(())
    };
    // SAFETY: between fork and exec it only makes system calls, and allocates nothing.
    unsafe { command.pre_exec(enter) };
}

/// Mounts directories over others for a command, in a mount namespace of its own. `folder` is its working directory.
pub fn cover(command: &mut Command, binds: &[(PathBuf, PathBuf)], folder: &Path) {
    let text = |path: &Path| CString::new(path.as_os_str().as_bytes()).unwrap_or_default();
    let binds: Vec<_> = binds.iter().map(|(from, to)| (text(from), text(to))).collect();
    let folder = text(folder);
    let enter = move || -> io::Result<()> {
        unshare(CloneFlags::CLONE_NEWNS)?;
        for (from, to) in &binds {
            mount(Some(&**from), &**to, None::<&CStr>, RECURSIVE_BIND, None::<&CStr>)?;
        }
        // It may have been covered.
        Ok(chdir(&*folder)?)
    };
    // SAFETY: between fork and exec it only makes system calls, and allocates nothing.
    unsafe { command.pre_exec(enter) };
}

/// Like [`cover`], but for the calling thread and its new children, until it is dropped.
///
/// Code between fork and exec needs a copy of this whole process. Without any, `Command` uses `vfork`.
#[derive(Debug)]
pub struct CoveredThread {
    mounts: File,
    root: File,
    folder: File,
}

impl CoveredThread {
    /// From then on, the thread has a working directory of its own.
    pub fn new(binds: &[(PathBuf, PathBuf)]) -> io::Result<CoveredThread> {
        let [mounts, root, folder] = ["/proc/thread-self/ns/mnt", "/", "."].map(File::open);
        let covered = CoveredThread { mounts: mounts?, root: root?, folder: folder? };
        unshare(CloneFlags::CLONE_FS)?;
        // Returning needs a further capability, so that is tried before the thread leaves.
        setns(&covered.mounts, CloneFlags::CLONE_NEWNS)?;
        covered.restore_folders()?;
        unshare(CloneFlags::CLONE_NEWNS)?;
        for (from, to) in binds {
            mount(Some(from), to, None::<&CStr>, RECURSIVE_BIND, None::<&CStr>)?;
        }
        Ok(covered)
    }

    /// Entering a mount namespace resets both.
    fn restore_folders(&self) -> nix::Result<()> {
        fchdir(&self.root)?;
        chroot(".")?;
        fchdir(&self.folder)
    }
}

impl Drop for CoveredThread {
    fn drop(&mut self) {
        if setns(&self.mounts, CloneFlags::CLONE_NEWNS).is_ok() {
            let _ = self.restore_folders();
        }
    }
}

fn replace_hosts(hosts: &CStr) -> io::Result<()> {
    for (file, place) in [(hosts, c"/etc/hosts"), (c"/dev/null", c"/etc/resolv.conf")] {
        match mount(Some(file), place, None::<&CStr>, MsFlags::MS_BIND, None::<&CStr>) {
            // There is no file to mount on, so nodes only have their addresses.
            Ok(()) | Err(Errno::ENOENT) => {}
            Err(error) => return Err(error.into()),
        }
    }
    Ok(())
}

fn empty_shared_memory() -> io::Result<()> {
    let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV;
    let mounted = mount(Some(c"chaos"), c"/dev/shm", Some(c"tmpfs"), flags, None::<&CStr>);
    match mounted {
        // Without the folder no program can use it.
        Err(Errno::ENOENT) => Ok(()),
        other => Ok(other?),
    }
}

/// In some containers parts of `/proc` are hidden. Then the kernel allows no other.
fn own_processes() -> io::Result<()> {
    // Where no other place is free, the files of nodes are below `/proc`, and would be hidden.
    if statfs(c"/proc/fs/nfsd").is_ok_and(|found| found.filesystem_type() == TMPFS_MAGIC) {
        return Ok(());
    }
    let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV | MsFlags::MS_NOEXEC;
    match mount(Some(c"proc"), c"/proc", Some(c"proc"), flags, None::<&CStr>) {
        Err(Errno::EPERM | Errno::EACCES) => Ok(()),
        other => Ok(other?),
    }
}

fn put(path: &CStr, text: &[u8]) -> io::Result<()> {
    let file = open(path, OFlag::O_WRONLY, Mode::empty())?;
    write(file, text)?;
    Ok(())
}
