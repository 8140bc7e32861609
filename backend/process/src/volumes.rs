//! The disk of a node in an exact run: ext4 on a device with a volatile write cache. The node's files are in a
//! folder of that file system, so it sees nothing but them.
//!
//! # Fault model
//!
//! A **power cut** may
//! * lose any dirty page, or have written it back before, with or without a commit of the journal;
//! * lose any sector (512 bytes) that was written since the last flush, and keep any other. So writes tear and
//!   reorder, and neither `O_DIRECT` nor `sync_file_range` makes them durable;
//! * lose a new file or directory that was fsynced, if the directory that holds it was not. POSIX allows that, but
//!   ext4 never does it, so the [`PowerLoss`] names these entries.
//!
//! A **broken** disk fails each write of file data at the block layer. Linux then reports the error once and marks
//! the pages clean, so a second fsync succeeds without them. The fsync of a directory fails, too.
//!
//! An **unreadable** disk fails each read of file data. Cached pages are evicted first, unless they are dirty or mapped.
//!
//! A disk **never**
//! * loses or changes what was flushed, tears a sector, or returns bytes that were not written to that place;
//! * tears or fails a write of the file system's metadata, so it always mounts and never turns read-only;
//! * shows a restarted node cached pages whose write-back has failed, or reports that failure to it.

pub(crate) use chaos_backend_sys::disk::{Device, Settings, Status};

use crate::unsynced::{self, Before, Damage};
use chaos_backend_sys::disk::{Pattern, shut_down};
use chaos_node::Rng;
use chaos_plan::faults::power_cut::Files;
use nix::errno::Errno;
use nix::fcntl::{FallocateFlags, fallocate};
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sys::statvfs::statvfs;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::thread::sleep;
use std::time::Duration;

/// The unsynced pages whose fate is reported: 16 MiB.
const MOST_UNSYNCED: usize = 4096;

/// The name of a directory that belongs to overlayfs, not to the node.
pub(crate) const OVERLAY_WORK: &str = ".overlay-work";

/// Lets unmounts reach the mount namespaces of nodes. Each begins with a copy of the tester's mounts, and would
/// otherwise keep the disks of all nodes in use. `above` is the mount that holds the folders of nodes.
pub fn share_mounts(above: &Path) -> io::Result<()> {
    Ok(mount(None::<&str>, above, None::<&str>, MsFlags::MS_SHARED, None::<&str>)?)
}

/// What a power cut did to data that was not durable.
#[derive(Clone, Debug, Default)]
pub(crate) struct PowerLoss {
    pub(crate) files: Vec<Damage>,
    /// Directory entries that only POSIX allows to be lost, relative to the node's folder.
    pub(crate) entries_lost: Vec<PathBuf>,
    /// Whether there was more unsynced data than `files` covers.
    pub(crate) is_partial: bool,
}

#[derive(Debug)]
enum Power {
    On,
    Off { loses_entries: bool, before: Before, is_partial: bool },
}

/// A node's disk.
#[derive(Debug)]
pub struct Volume {
    device: Arc<Device>,
    /// Where the whole file system is mounted.
    whole: PathBuf,
    /// Where the node has its files.
    place: PathBuf,
    power: Power,
}

impl Volume {
    /// Makes an empty disk for the folder `place`, and mounts it beside that folder. Only what is written takes memory.
    pub fn create(place: &Path, size: u64) -> io::Result<Volume> {
        let whole = place.with_extension("volume");
        let device = Arc::new(Device::create(size as usize)?);
        make_file_system(&device.path)?;
        fs::create_dir_all(&whole)?;
        let volume = Volume { device, whole, place: place.to_owned(), power: Power::On };
        volume.mount_whole()?;
        fs::create_dir(volume.files())?;
        volume.mount_place()?;
        Ok(volume)
    }

    pub(crate) fn device(&self) -> Arc<Device> {
        self.device.clone()
    }

    /// Makes all files durable.
    pub fn sync(&self) -> io::Result<()> {
        Ok(nix::unistd::syncfs(File::open(&self.whole)?)?)
    }

    /// Commits the journal, which also flushes the write cache.
    fn commit(&self) -> io::Result<()> {
        File::open(&self.whole)?.sync_all()
    }

    /// Cuts the power: nothing more reaches the disk. The node must not run meanwhile.
    pub(crate) fn cut_power(&mut self, mut rng: Rng, spared: Files) -> io::Result<()> {
        use Pattern::{Pages, Prefix, Sectors};
        let Power::On = self.power else { return Ok(()) };
        let root = File::open(&self.whole)?;
        let names = unsynced::names(&self.files())?;
        let mut pages = self.device.unsynced(&root, MOST_UNSYNCED)?;
        if !spared.is_none() {
            let files = unsynced::by_file(&names, &pages)
                .filter(|(name, _)| spared.contains(&name.to_string_lossy()));
            for (name, _) in files {
                // It may report a failed write-back of the node's.
                let _ = File::open(self.files().join(name))?.sync_all();
            }
            pages = self.device.unsynced(&root, MOST_UNSYNCED)?;
        }
        let before = Before::read(&self.files(), names, &pages)?;
        let (commits, writes_back) = (rng.below(5) < 2, rng.below(5) < 2);
        // Appended data shows only after a commit. Linux writes a file back from its first dirty page on.
        if commits {
            self.device.write_back(&root, Prefix, rng.next_u64())?;
            self.commit()?;
        }
        if writes_back {
            let pattern = [Prefix, Pages][rng.below(2) as usize];
            self.device.write_back(&root, pattern, rng.next_u64())?;
        }
        let kept = [Pattern::None, Prefix, Pages, Sectors][rng.below(4) as usize];
        self.device.cut_power(&root, kept, rng.next_u64())?;
        self.power = Power::Off {
            loses_entries: rng.below(2) == 0,
            before,
            is_partial: pages.len() == MOST_UNSYNCED,
        };
        shut_down(&root)
    }

    /// Prepares the disk for a start of its node. If it has lost its power, mounts it again and returns what that did.
    /// No process may use it, and it must be readable.
    pub(crate) fn start(&mut self, is_full: bool) -> io::Result<Option<PowerLoss>> {
        let mut loss = None;
        if let Power::Off { loses_entries, before, is_partial } =
            std::mem::replace(&mut self.power, Power::On)
        {
            umount2(&self.place, MntFlags::empty())?;
            umount2(&self.whole, MntFlags::empty())?;
            self.power_on()?;
            self.mount_whole()?;
            self.mount_place()?;
            // Without power the filler could not change, and its last change may be lost.
            self.free()?;
            let mut files = before.compare(&self.files())?;
            let entries_lost =
                if loses_entries { self.remove_unsynced_entries()? } else { Vec::new() };
            files.retain(|file| !entries_lost.iter().any(|entry| file.path.starts_with(entry)));
            loss = Some(PowerLoss { files, entries_lost, is_partial });
            if is_full {
                self.fill()?;
            }
        }
        self.device.start(&File::open(&self.whole)?)?;
        Ok(loss)
    }

    /// Makes the next reads go to the device.
    pub(crate) fn evict(&self) -> io::Result<()> {
        match self.power {
            Power::On => self.device.evict(&File::open(&self.whole)?),
            Power::Off { .. } => Ok(()),
        }
    }

    /// Waits until the kernel has closed the file system: it does so a moment after the last process of the
    /// node has exited.
    fn power_on(&self) -> io::Result<()> {
        const TRIES: u32 = 2_000;
        for _ in 0..TRIES {
            if self.device.power_on()? {
                return Ok(());
            }
            sleep(Duration::from_millis(1));
        }
        Err(io::Error::other("a process still uses the disk that lost its power"))
    }

    fn remove_unsynced_entries(&self) -> io::Result<Vec<PathBuf>> {
        let (mut folders, mut lost) = (vec![PathBuf::new()], Vec::new());
        let mut without_opening = File::options();
        without_opening.read(true).custom_flags(libc::O_PATH | libc::O_NOFOLLOW);
        while let Some(folder) = folders.pop() {
            for entry in fs::read_dir(self.files().join(&folder))? {
                let entry = entry?;
                if entry.file_name() == OVERLAY_WORK {
                    continue;
                }
                let (path, name) = (entry.path(), folder.join(entry.file_name()));
                let is_folder = entry.file_type()?.is_dir();
                if self.device.is_unsynced(&without_opening.open(&path)?)? {
                    if is_folder { fs::remove_dir_all(path) } else { fs::remove_file(path) }?;
                    lost.push(name);
                } else if is_folder {
                    folders.push(name);
                }
            }
        }
        // Or the next power cut would bring them back.
        if !lost.is_empty() {
            self.commit()?;
        }
        lost.sort();
        Ok(lost)
    }

    /// Begins to look for state that the node of this process keeps elsewhere.
    pub(crate) fn watch(&self, process: i32) -> io::Result<()> {
        self.device.watch(process)
    }

    /// The files elsewhere that the node wrote while it served and read after a power cut. Each is returned once.
    pub(crate) fn take_outside(&self) -> io::Result<Vec<PathBuf>> {
        std::iter::from_fn(|| self.device.outside().transpose()).collect()
    }

    /// Takes all room that is left.
    pub fn fill(&self) -> io::Result<()> {
        let filler = File::create(self.filler())?;
        // The file system needs some blocks to describe the file.
        while let room @ 1.. = self.room()? {
            let end = filler.metadata()?.len();
            let size = (room / 2).max(4096);
            match fallocate(&filler, FallocateFlags::empty(), end as i64, size as i64) {
                Err(Errno::ENOSPC) => break,
                done => done?,
            }
        }
        Ok(())
    }

    /// Gives back the room that [`Volume::fill`] took.
    pub fn free(&self) -> io::Result<()> {
        match fs::remove_file(self.filler()) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            _ => Ok(()),
        }
    }

    /// Whether the node's files leave less than a mebibyte.
    pub(crate) fn is_full(&self) -> bool {
        matches!(self.power, Power::On)
            && self.room().is_ok_and(|room| room < 1 << 20)
            && !self.filler().exists()
    }

    fn room(&self) -> io::Result<u64> {
        let state = statvfs(&self.whole)?;
        Ok(state.blocks_available() * state.fragment_size())
    }

    fn filler(&self) -> PathBuf {
        self.whole.join("filler")
    }

    fn files(&self) -> PathBuf {
        self.whole.join("files")
    }

    fn mount_whole(&self) -> io::Result<()> {
        // Tables that are made in the background would only cost time.
        let (device, options) = (Some(&self.device.path), Some("noinit_itable"));
        Ok(mount(device, &self.whole, Some("ext4"), MsFlags::MS_NOATIME, options)?)
    }

    fn mount_place(&self) -> io::Result<()> {
        let bind = MsFlags::MS_BIND;
        Ok(mount(Some(&self.files()), &self.place, None::<&str>, bind, None::<&str>)?)
    }
}

/// The program that formats disks, if it is installed.
pub(crate) fn mke2fs() -> Option<&'static str> {
    ["/sbin/mke2fs", "/usr/sbin/mke2fs"].into_iter().find(|path| Path::new(path).exists())
}

fn make_file_system(device: &Path) -> io::Result<()> {
    const OPTIONS: [&str; 10] = [
        "-q",
        "-F",
        "-t",
        "ext4",
        "-b",
        "4096",
        "-m",
        "0",
        "-E",
        "lazy_itable_init=1,lazy_journal_init=1,nodiscard",
    ];
    let missing = || io::Error::other("the program `mke2fs` was not found: install e2fsprogs");
    let made = Command::new(mke2fs().ok_or_else(missing)?).args(OPTIONS).arg(device).output()?;
    match made.status.success() {
        true => Ok(()),
        false => Err(io::Error::other(String::from_utf8_lossy(&made.stderr).trim().to_owned())),
    }
}
