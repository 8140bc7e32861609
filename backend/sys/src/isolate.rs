//! Isolates software that was not written for chaos from the rest of the machine.
//!
//! Each of its processes gets an IPC namespace and an empty `/dev/shm` of its own, because a killed
//! PostgreSQL leaves segments behind. The kernel removes both with the process, so a restart finds
//! what it would find after the restart of a machine. It also gets a `/proc` of its own, or it would not find
//! itself there: nodes have other process numbers than the machine.
//!
//! Its `/etc/hosts` may be replaced by one that names the nodes of its cluster. Its name server is then `localhost`.
//!
//! Some programs refuse to run as root, and a test may expect the permissions of its user. Such a process gets another
//! [`Identity`].

#![allow(unsafe_code, reason = "code between fork and exec has no safe interface")]

use nix::errno::Errno;
use nix::fcntl::{OFlag, open};
use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, setns, unshare};
use nix::sys::stat::Mode;
use nix::sys::statfs::{TMPFS_MAGIC, statfs};
use nix::unistd::{
    Gid, Uid, chdir, chroot, fchdir, fchown, getegid, geteuid, setgid, setgroups, setuid, write,
};
use std::ffi::{CStr, CString};
use std::fs::File;
use std::io;
use std::os::fd::BorrowedFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;

const RECURSIVE_BIND: MsFlags = MsFlags::MS_BIND.union(MsFlags::MS_REC);

/// Who a process is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Identity {
    /// The root of the tester's user namespace.
    Root,
    /// The tester's own user, with these numbers in a further user namespace, and so without capabilities. This needs no
    /// second user, and works for every tester.
    Mapped { user: u32, group: u32 },
    /// Another user. The tester must be root.
    Other { user: Uid, group: Gid, groups: Vec<Gid> },
}

/// Isolates the process that a command will start. With `protects_kernel` it gets [`protect_kernel_settings`].
pub fn isolate(command: &mut Command, hosts: Option<&Path>, protects_kernel: bool) {
    let hosts = hosts.and_then(|path| CString::new(path.as_os_str().as_bytes()).ok());
    let enter = move || -> io::Result<()> {
        unshare(CloneFlags::CLONE_NEWIPC | CloneFlags::CLONE_NEWNS)?;
        empty_shared_memory()?;
        hosts.as_deref().map_or(Ok(()), replace_hosts)?;
        own_processes()?;
        if protects_kernel { protect_kernel_settings() } else { Ok(()) }
    };
    // SAFETY: between fork and exec it only makes system calls, and allocates nothing.
    unsafe { command.pre_exec(enter) };
}

/// Gives the process that a command will start this identity. It can mount nothing afterwards.
pub fn assume(command: &mut Command, identity: Identity) {
    match identity {
        Identity::Root => {}
        Identity::Mapped { user, group } => {
            let user_map = format!("{user} {} 1", geteuid());
            let group_map = format!("{group} {} 1", getegid());
            let map = move || {
                unshare(CloneFlags::CLONE_NEWUSER)?;
                put(c"/proc/self/setgroups", b"deny")?;
                put(c"/proc/self/uid_map", user_map.as_bytes())?;
                put(c"/proc/self/gid_map", group_map.as_bytes())
            };
            // SAFETY: between fork and exec it only makes system calls, and allocates nothing.
            unsafe { command.pre_exec(map) };
        }
        Identity::Other { user, group, groups } => {
            let switch = move || {
                for output in [libc::STDOUT_FILENO, libc::STDERR_FILENO] {
                    // SAFETY: the command has just opened it.
                    let output = unsafe { BorrowedFd::borrow_raw(output) };
                    // Programs open `/dev/stdout` and `/dev/stderr`.
                    fchown(output, Some(user), None)?;
                }
                setgroups(&groups)?;
                setgid(group)?;
                Ok(setuid(user)?)
            };
            // SAFETY: as above.
            unsafe { command.pre_exec(switch) };
        }
    }
}

/// Makes `/proc` of this mount namespace unable to change the host. The settings of the network stay writable, because
/// they belong to the network namespace. It allocates nothing.
pub fn protect_kernel_settings() -> io::Result<()> {
    let bind =
        |path: &CStr| mount(Some(path), path, None::<&CStr>, MsFlags::MS_BIND, None::<&CStr>);
    bind(c"/proc/sys")?;
    bind(c"/proc/sys/net")?;
    read_only(c"/proc/sys", 0)?;
    match bind(c"/proc/sysrq-trigger") {
        Err(Errno::ENOENT) => Ok(()),
        bound => Ok(bound.and_then(|()| read_only(c"/proc/sysrq-trigger", 0))?),
    }
}

/// Keeps the children of the calling thread from changing the host's name, clock, modules and System V objects.
pub fn protect_host() -> io::Result<()> {
    const SYS_MODULE: libc::c_ulong = 16;
    const SYS_RAWIO: libc::c_ulong = 17;
    const SYS_TIME: libc::c_ulong = 25;
    unshare(CloneFlags::CLONE_NEWUTS | CloneFlags::CLONE_NEWIPC)?;
    for capability in [SYS_MODULE, SYS_RAWIO, SYS_TIME] {
        // SAFETY: the call takes numbers only.
        Errno::result(unsafe { libc::prctl(libc::PR_CAPBSET_DROP, capability, 0, 0, 0) })?;
    }
    Ok(())
}

/// Makes a mount read-only, with all mounts below it. It needs Linux 5.12.
pub fn set_read_only(place: &Path) -> io::Result<()> {
    Ok(read_only(&CString::new(place.as_os_str().as_bytes())?, libc::AT_RECURSIVE)?)
}

fn read_only(place: &CStr, flags: libc::c_int) -> nix::Result<()> {
    let attributes = libc::mount_attr {
        attr_set: libc::MOUNT_ATTR_RDONLY,
        attr_clr: 0,
        propagation: 0,
        userns_fd: 0,
    };
    let (call, size) = (libc::SYS_mount_setattr, size_of::<libc::mount_attr>());
    // SAFETY: the path and the attributes outlive the call, which only reads them.
    let result = unsafe {
        libc::syscall(call, libc::AT_FDCWD, place.as_ptr(), flags, &raw const attributes, size)
    };
    Errno::result(result).map(drop)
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

/// Other mounts for the calling thread and its new children, until it is dropped. From then on, the thread has a working
/// directory of its own.
///
/// Code between fork and exec needs a copy of this whole process. Without any, `Command` uses `vfork`.
#[derive(Debug)]
pub struct ThreadMounts {
    mounts: File,
    root: File,
    folder: File,
}

impl ThreadMounts {
    /// Those of [`cover`].
    pub fn covered(binds: &[(PathBuf, PathBuf)]) -> io::Result<ThreadMounts> {
        let saved = ThreadMounts::save()?;
        // Returning needs a further capability, so that is tried before the thread leaves.
        setns(&saved.mounts, CloneFlags::CLONE_NEWNS)?;
        saved.restore_folders()?;
        unshare(CloneFlags::CLONE_NEWNS)?;
        for (from, to) in binds {
            mount(Some(from), to, None::<&CStr>, RECURSIVE_BIND, None::<&CStr>)?;
        }
        Ok(saved)
    }

    /// Those of a mount namespace.
    pub fn entered(namespace: BorrowedFd<'_>) -> io::Result<ThreadMounts> {
        let saved = ThreadMounts::save()?;
        setns(namespace, CloneFlags::CLONE_NEWNS)?;
        Ok(saved)
    }

    fn save() -> io::Result<ThreadMounts> {
        let [mounts, root, folder] = ["/proc/thread-self/ns/mnt", "/", "."].map(File::open);
        unshare(CloneFlags::CLONE_FS)?;
        Ok(ThreadMounts { mounts: mounts?, root: root?, folder: folder? })
    }

    /// Entering a mount namespace resets both.
    fn restore_folders(&self) -> nix::Result<()> {
        fchdir(&self.root)?;
        chroot(".")?;
        fchdir(&self.folder)
    }
}

impl Drop for ThreadMounts {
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
