//! Makes a guest a home for servers.
//!
//! The host's files are the machine's own, but nothing that is written reaches them: writes go into
//! memory, and the kernel lets no other process mount the host's files. Temporary directories are
//! [hidden](HIDDEN).

use super::opened::Opened;
use super::protocol::Order;
use chaos_backend_process::HIDDEN;
use chaos_backend_process::antithesis::{LIBRARY, LIBRARY_PATH};
use chaos_backend_process::container::GUEST_FILES;
use chaos_backend_sys::process::set_env;
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sys::reboot::{RebootMode, reboot};
use nix::sys::resource::{Resource, getrlimit, setrlimit};
use nix::unistd::{chdir, pivot_root, sethostname};
use std::fs;
use std::io;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};

/// Gives the machine its files, and this process its place in them, and starts to record which are opened.
/// There must be no other thread.
pub(super) fn settle(order: &Order) -> io::Result<Opened> {
    // SAFETY of the order: `/tmp` exists on every machine, and nothing needs it yet.
    let stage = Path::new("/tmp");
    memory(stage)?;
    let [upper, work, root, kept] = ["upper", "work", "root", "kept"].map(|it| stage.join(it));
    for folder in [&upper, &work, &root, &kept] {
        fs::create_dir(folder)?;
    }
    // Without `redirect_dir`, renaming a directory of the host fails with EXDEV. Without `index`, the first write to a file
    // breaks its hard links.
    let layers = format!(
        "redirect_dir=on,index=on,lowerdir=/,upperdir={},workdir={}",
        upper.display(),
        work.display()
    );
    mount(Some("files"), &root, Some("overlay"), MsFlags::empty(), Some(layers.as_str()))?;
    if let Some(images) = &order.images {
        let inside = |path: &Path| root.join(path.trim_prefix("/"));
        fs::create_dir(inside(Path::new(GUEST_FILES)))?;
        bind(&inside(images), &inside(Path::new(GUEST_FILES)))?;
    }
    for directory in HIDDEN {
        hide(Path::new(directory), &root, &kept, &order.visible)?;
    }
    // For the files of nodes, at the same place on every host.
    fs::create_dir_all(root.join("nodes"))?;
    for (kind, place) in [("proc", "proc"), ("sysfs", "sys"), ("devtmpfs", "dev")] {
        mount(Some(kind), &root.join(place), Some(kind), MsFlags::empty(), None::<&str>)?;
    }
    complete_devices(&root.join("dev"))?;
    // When a delay ends, all frames that it held arrive at once.
    fs::write(root.join("proc/sys/net/core/netdev_max_backlog"), "1000000")?;
    // An OOM kill would be blamed on the program. After it this kernel may also spin for ever.
    fs::write(root.join("proc/sys/vm/panic_on_oom"), "1")?;
    name_machine(&root)?;
    let opened = Opened::watch_root()?;
    chdir(&root)?;
    // The old root lies below the new one, until it is gone.
    pivot_root(".", ".")?;
    umount2(".", MntFlags::MNT_DETACH)?;
    if order.task.target().is_some_and(|it| it.server().is_some() && !it.is_self_contained()) {
        fs::write(LIBRARY_PATH, LIBRARY)?;
    }
    chdir(&order.folder)?;
    set_env(order.variables.iter().map(|(name, value)| (&**name, &**value)))?;
    Ok(opened)
}

/// Makes the memory the only limit of the user's servers. `files` is their tmpfs.
pub(super) fn tune_memory(files: &Path) -> io::Result<()> {
    // Or the program would be blamed for an allocation that exceeds the whole memory.
    fs::write("/proc/sys/vm/overcommit_memory", "1")?;
    // As in Docker Desktop. Elasticsearch refuses to start with less.
    fs::write("/proc/sys/vm/max_map_count", "262144")?;
    Ok(mount(None::<&str>, files, None::<&str>, MsFlags::MS_REMOUNT, Some("size=100%"))?)
}

/// Lets programs raise their limit on open files. Linux's default hard limit is 4096, and an init system raises it.
pub(super) fn allow_more_files() -> io::Result<()> {
    let (soft, _) = getrlimit(Resource::RLIMIT_NOFILE)?;
    Ok(setrlimit(Resource::RLIMIT_NOFILE, soft, 65_536)?)
}

/// Switches the machine off.
pub(super) fn switch_off() {
    let _ = reboot(RebootMode::RB_POWER_OFF);
}

fn memory(place: &Path) -> io::Result<()> {
    Ok(mount(Some("memory"), place, Some("tmpfs"), MsFlags::empty(), None::<&str>)?)
}

/// Adds what an init system adds to a bare `devtmpfs`.
fn complete_devices(dev: &Path) -> io::Result<()> {
    symlink("/proc/self/fd", dev.join("fd"))?;
    for (number, name) in ["stdin", "stdout", "stderr"].into_iter().enumerate() {
        symlink(format!("/proc/self/fd/{number}"), dev.join(name))?;
    }
    let (terminals, shared) = (dev.join("pts"), dev.join("shm"));
    fs::create_dir_all(&terminals)?;
    mount(Some("devpts"), &terminals, Some("devpts"), MsFlags::empty(), Some("ptmxmode=0666"))?;
    fs::create_dir_all(&shared)?;
    memory(&shared)
}

/// Covers a directory of the host with an empty one, in which only its `visible` entries appear. `kept` is a spare
/// mount point.
fn hide(directory: &Path, root: &Path, kept: &Path, visible: &[PathBuf]) -> io::Result<()> {
    if visible.iter().any(|path| path == directory) {
        return Ok(());
    }
    let place = root.join(directory.trim_prefix("/"));
    fs::create_dir_all(&place)?;
    bind(&place, kept)?;
    memory(&place)?;
    fs::set_permissions(&place, PermissionsExt::from_mode(0o1777))?;
    for name in visible.iter().filter_map(|path| path.strip_prefix(directory).ok()) {
        let (from, to) = (kept.join(name), place.join(name));
        if let Ok(target) = fs::read_link(&from) {
            symlink(target, to)?;
        } else if from.exists() {
            if from.is_dir() { fs::create_dir(&to) } else { fs::write(&to, "") }?;
            bind(&from, &to)?;
        }
    }
    Ok(umount2(kept, MntFlags::MNT_DETACH)?)
}

fn bind(from: &Path, to: &Path) -> io::Result<()> {
    Ok(mount(Some(from), to, None::<&str>, MsFlags::MS_BIND, None::<&str>)?)
}

/// The machine has the same name everywhere, and no name server: a program that asks for one would
/// otherwise wait for an answer that cannot come.
fn name_machine(root: &Path) -> io::Result<()> {
    sethostname("chaos")?;
    fs::write(root.join("etc/hosts"), "127.0.0.1 localhost chaos\n::1 localhost\n")?;
    let resolver = root.join("etc/resolv.conf");
    let _ = fs::remove_file(&resolver);
    fs::write(resolver, "")
}
