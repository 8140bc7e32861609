//! Builds the file system of a container, in a new mount namespace.
//!
//! Targets are resolved after a `chroot`, so a symbolic link in an image cannot lead to the host. The directories of the
//! host are then reached through descriptors that were opened before.

use super::manifest::{Limits, Mount, Source};
use super::runtime::Start;
use super::trees::overlay;
use super::{NAME_SERVER, cgroup};
use crate::Ids;
use crate::antithesis::{IN_CONTAINER, LIBRARY, LIBRARY_PATH};
use crate::mounts::{bind, mount_terminals};
use anyhow::{Context, bail};
use nix::fcntl::{Flock, FlockArg};
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sys::statvfs::{FsFlags, statvfs};
use nix::unistd::{chdir, chroot, fchdir, pivot_root, syncfs};
use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown, lchown, symlink};
use std::path::{Path, PathBuf};

const DEVICES: [&str; 6] = ["null", "zero", "full", "random", "urandom", "tty"];
const NONE: Option<&str> = None;

/// A directory of the host that stays reachable.
struct Outside(File);

impl Outside {
    fn open(path: &Path) -> anyhow::Result<Outside> {
        File::open(path).map(Outside).with_context(|| path.display().to_string())
    }

    fn join(&self, name: &str) -> PathBuf {
        format!("/proc/self/fd/{}/{name}", self.0.as_raw_fd()).into()
    }
}

struct Builder<'a> {
    start: &'a Start,
    ids: Ids,
    disk: Outside,
    drive: Outside,
    output: Outside,
    /// In memory, and new at each start.
    state: Outside,
    files: Option<Outside>,
}

/// Makes the container's root that of this process, which is the first of its PID namespace.
pub(super) fn enter(start: &Start, state: &Path) -> anyhow::Result<()> {
    mount(NONE, "/", NONE, MsFlags::MS_SLAVE | MsFlags::MS_REC, NONE)?;
    let (root, host) = (state.join("root"), Outside::open(Path::new("/"))?);
    let builder = Builder {
        start,
        ids: Ids::current(),
        disk: Outside::open(&start.disk)?,
        drive: Outside::open(&start.drive)?,
        output: Outside::open(&start.output)?,
        state: Outside::open(state)?,
        files: start.files.as_deref().map(Outside::open).transpose()?,
    };
    let layer = if start.layer == 0 { "root".to_owned() } else { format!("root-{}", start.layer) };
    builder.overlay(&start.image, &start.disk.join(layer), &root).context("mount the image")?;
    mount_kernel(&root)?;
    chroot(&root)?;
    chdir("/")?;
    builder.devices(&host).context("make /dev")?;
    builder.mount_all()?;
    fchdir(&host.0)?;
    chroot(".")?;
    chdir(&root)?;
    // The old root lies on top of the new one until it is detached.
    pivot_root(".", ".")?;
    umount2(".", MntFlags::MNT_DETACH)?;
    Ok(chdir("/")?)
}

/// Inside another container the kernel may refuse new instances. Then those of the host must do.
fn mount_kernel(root: &Path) -> anyhow::Result<()> {
    let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV | MsFlags::MS_NOEXEC;
    for (kind, name, more) in
        [("proc", "proc", MsFlags::empty()), ("sysfs", "sys", MsFlags::MS_RDONLY)]
    {
        let place = root.join(name);
        if place.is_symlink() {
            bail!("`/{name}` of the image is a symbolic link");
        }
        fs::create_dir_all(&place)?;
        mount(Some(kind), &place, Some(kind), flags | more, NONE)
            .or_else(|_| {
                mount(
                    Some(&*format!("/{name}")),
                    &place,
                    NONE,
                    MsFlags::MS_BIND | MsFlags::MS_REC,
                    NONE,
                )
            })
            .with_context(|| format!("mount /{name}"))?;
    }
    Ok(())
}

impl Builder<'_> {
    fn overlay(&self, lower: &Path, changes: &Path, place: &Path) -> io::Result<()> {
        fs::create_dir_all(place)?;
        overlay(lower, changes, place, self.ids, "")?;
        // On a full disk the kernel mounts it read-only, and it would stay so.
        let is_read_only = statvfs(place)?.flags().contains(FsFlags::ST_RDONLY);
        if is_read_only { Err(io::ErrorKind::StorageFull.into()) } else { Ok(()) }
    }

    fn devices(&self, host: &Outside) -> io::Result<()> {
        tmpfs("/dev", "mode=755")?;
        for name in DEVICES {
            let device = host.join(&format!("dev/{name}"));
            if device.exists() {
                let place = format!("/dev/{name}");
                bind(&device, Path::new(&place))?;
                // It can still be written, but the host's file keeps its owner and mode.
                protect(&place)?;
            }
        }
        for (name, file) in [("fd", ""), ("stdin", "/0"), ("stdout", "/1"), ("stderr", "/2")] {
            symlink(format!("/proc/self/fd{file}"), format!("/dev/{name}"))?;
        }
        mount_terminals("/dev/pts".as_ref())?;
        symlink("pts/ptmx", "/dev/ptmx")?;
        fs::create_dir("/dev/mqueue")?;
        // The kernel may lack message queues.
        let _ = mount(Some("mqueue"), "/dev/mqueue", Some("mqueue"), MsFlags::MS_NOSUID, NONE);
        tmpfs("/dev/shm", &format!("mode=1777,size={}", self.start.container.shm_size))
    }

    fn mount_all(&self) -> anyhow::Result<()> {
        let container = &self.start.container;
        // Before any mount hides what the image has.
        for Mount { source, target, .. } in &container.mounts {
            self.seed(source, Path::new(target)).with_context(|| format!("fill `{target}`"))?;
        }
        let hostname = format!("{}\n", self.start.hostname);
        fs::write(self.state.join("hostname"), hostname)?;
        let resolver = format!("nameserver {NAME_SERVER}\noptions ndots:0\n");
        fs::write(
            self.state.join("resolv.conf"),
            if container.network.serves_dns { "" } else { &resolver },
        )?;
        for name in ["hosts", "hostname", "resolv.conf"] {
            let target = Path::new("/etc").join(name);
            bind(&self.state.join(name), &target).with_context(|| format!("mount /etc/{name}"))?;
        }
        for Mount { source, target, .. } in &container.mounts {
            self.mount(source, Path::new(target)).with_context(|| format!("mount `{target}`"))?;
        }
        bind(&self.output.join(""), Path::new(IN_CONTAINER)).context("mount the output of SDKs")?;
        // Without the library an SDK still writes to a file.
        let library = self.state.join("library");
        let _ = fs::write(&library, LIBRARY).and_then(|()| bind(&library, Path::new(LIBRARY_PATH)));
        // They may exist, or the disk may be full.
        let _ = File::create_new("/.dockerenv");
        let _ = symlink("/proc/mounts", "/etc/mtab");
        fs::create_dir_all(&container.directory).context("make the working directory")?;
        self.configure_kernel();
        let limits = container.lifecycle.limits;
        match cgroup::mount_files(&self.state.join(""), limits) {
            Ok(()) => protect("/sys/fs/cgroup")?,
            // Few programs need the files then.
            Err(_) if limits == Limits::default() => {}
            Err(error) => return Err(error).context("show the limits in /sys/fs/cgroup"),
        }
        protect("/sys").context("make /sys read-only")?;
        let targets = container.mounts.iter().filter(|it| it.read_only).map(|it| &*it.target);
        for target in targets.chain(container.read_only.then_some("/")) {
            protect(target).with_context(|| format!("make `{target}` read-only"))?;
        }
        Ok(())
    }

    /// Where a volume or a copy of the project's files is.
    fn place(&self, name: &str, is_shared: bool) -> PathBuf {
        if is_shared { &self.drive } else { &self.disk }.join(name)
    }

    /// Makes a volume that does not exist yet. A shared one is filled by the first node that has files for it.
    fn seed(&self, source: &Source, target: &Path) -> io::Result<()> {
        let Source::Volume { name, is_shared, is_seeded } = source else { return Ok(()) };
        let (place, user) = (self.place(name, *is_shared), &self.start.container.user);
        let fill = |place: &Path| match is_seeded {
            true if target.is_dir() => copy(&target.canonicalize()?, place),
            false if self.ids != Ids::Single => chown(place, Some(user.uid), Some(user.gid)),
            _ => Ok(()),
        };
        if *is_shared {
            fs::create_dir_all(&place)?;
            let _lock =
                Flock::lock(File::open(&place)?, FlockArg::LockExclusive).map_err(|it| it.1)?;
            return fs::read_dir(&place)?.next().map_or_else(|| fill(&place), |_| Ok(()));
        } else if place.exists() {
            return Ok(());
        }
        // A fault may interrupt this.
        let partial = place.with_extension("partial");
        let _ = fs::remove_dir_all(&partial);
        fs::create_dir(&partial)?;
        fill(&partial)?;
        if self.start.may_lose_power {
            // A broken disk is the node's problem.
            let _ = syncfs(&self.disk.0);
        }
        fs::rename(partial, place)
    }

    fn mount(&self, source: &Source, target: &Path) -> io::Result<()> {
        match source {
            Source::Volume { name, is_shared, .. } => bind(&self.place(name, *is_shared), target),
            Source::Device(path) => bind(path, target),
            Source::Text { name, text, mode } => {
                let (file, user) = (self.state.join(name), &self.start.container.user);
                fs::write(&file, text)?;
                fs::set_permissions(&file, fs::Permissions::from_mode(*mode))?;
                // A user namespace with one id has no other owner.
                let _ = chown(&file, Some(user.uid), Some(user.gid));
                bind(&file, target)
            }
            Source::Drive => bind(&self.drive.join(""), target),
            Source::Tmpfs { size, mode } => {
                let size = size.map_or_default(|size| format!(",size={size}"));
                tmpfs(target, &format!("mode={:o}{size}", mode.unwrap_or(0o1777)))
            }
            Source::Files { name, is_shared } => {
                let original = self.files.as_ref().ok_or(io::ErrorKind::NotFound)?.join(name);
                let place = self.place(name, *is_shared);
                if original.is_dir() && !is_shared {
                    return self.overlay(&original, &place, target);
                }
                if !place.exists() {
                    // Another node may do the same at this moment.
                    let partial = place.with_extension(&self.start.hostname);
                    copy(&original, &partial)?;
                    let _ = fs::hard_link(&partial, &place);
                    fs::remove_file(partial)?;
                }
                bind(&place, target)
            }
        }
    }

    /// Applies the settings of its namespaces, and then keeps it from changing those of the machine.
    fn configure_kernel(&self) {
        let set = |name: &str, value: &str| {
            fs::write(format!("/proc/sys/{}", name.replace('.', "/")), value)
        };
        // As in Docker.
        let _ = set("net.ipv4.ip_unprivileged_port_start", "0");
        // Both groups must exist in the user namespace.
        let ranges = ["0 2147483647", "0 65535", "0 0"];
        let _ = ranges.iter().any(|range| set("net.ipv4.ping_group_range", range).is_ok());
        // Docker gives a restarted container a new network, without sockets in TIME_WAIT.
        let _ = set("net.ipv4.tcp_max_tw_buckets", "0");
        for (name, value) in &self.start.container.sysctls {
            if let Err(error) = set(name, value) {
                eprintln!("chaos: cannot set the sysctl `{name}`: {error}");
            }
        }
        for path in ["/proc/sys", "/proc/sysrq-trigger", "/proc/irq", "/proc/bus", "/proc/fs"] {
            let _ =
                mount(Some(path), path, NONE, MsFlags::MS_BIND, NONE).and_then(|()| protect(path));
        }
    }
}

fn tmpfs(place: impl AsRef<Path>, options: &str) -> io::Result<()> {
    fs::create_dir_all(&place)?;
    let flags = MsFlags::MS_NOSUID | MsFlags::MS_NODEV;
    Ok(mount(Some("tmpfs"), place.as_ref(), Some("tmpfs"), flags, Some(options))?)
}

/// Makes a mount read-only. In a user namespace its other flags must stay.
fn protect(place: &str) -> nix::Result<()> {
    let kept = MsFlags::MS_NOSUID | MsFlags::MS_NODEV | MsFlags::MS_NOEXEC;
    let kept = MsFlags::from_bits_truncate(statvfs(place)?.flags().bits()) & kept;
    let flags = MsFlags::MS_REMOUNT | MsFlags::MS_BIND | MsFlags::MS_RDONLY | kept;
    mount(NONE, place, NONE, flags, NONE)
}

/// Copies a file, a link or a directory with owners, modes and times.
fn copy(from: &Path, to: &Path) -> io::Result<()> {
    let like = from.symlink_metadata()?;
    if like.is_symlink() {
        symlink(fs::read_link(from)?, to)?;
        return lchown(to, Some(like.uid()), Some(like.gid()));
    } else if like.is_dir() {
        fs::create_dir_all(to)?;
        for entry in fs::read_dir(from)? {
            let name = entry?.file_name();
            copy(&from.join(&name), &to.join(&name))?;
        }
    } else if like.is_file() {
        fs::copy(from, to)?;
    } else {
        return Ok(());
    }
    chown(to, Some(like.uid()), Some(like.gid()))?;
    fs::set_permissions(to, like.permissions())?;
    File::open(to)?.set_modified(like.modified()?)
}
