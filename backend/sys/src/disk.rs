//! A block device with a volatile write cache, in the kernel of exact runs. `backend/kernel/disk.h` has the same numbers
//! and structures. All its state is in that kernel.

#![allow(unsafe_code, reason = "ioctls have no safe interface")]

use chaos_node::Nanos;
use nix::errno::Errno;
use std::ffi::OsString;
use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::ffi::OsStringExt;
use std::path::PathBuf;
use std::time::Duration;

#[derive(Clone, Copy)]
enum Request {
    Create = 0xc400,
    Watch,
    Configure,
    Status,
    WriteBack,
    CutPower,
    PowerOn,
    IsUnsynced,
    Start,
    NextOutside,
    Evict,
    ListUnsynced,
}

/// How the device behaves.
#[derive(Clone, Copy, Debug, Default)]
pub struct Settings {
    /// The time that a flush of the write cache takes.
    pub flush: Nanos,
    /// The delay before each fsync of a node, also one that `O_SYNC`, `msync` or io_uring causes.
    pub fsync: Nanos,
    /// Writes of file data fail, and so does the fsync of a directory.
    pub is_broken: bool,
    /// Reads of file data fail.
    pub is_unreadable: bool,
}

/// What the [`Settings`] have caused since the device was created.
#[derive(Clone, Copy, Debug, Default)]
pub struct Status {
    pub delayed: u64,
    pub failed: u64,
    pub failed_reads: u64,
    /// The time since a request last failed, or since that was reported to a node. None if neither happened since its start.
    pub error_age: Option<Duration>,
}

/// Which of some dirty pages, or of the writes in the cache, are chosen.
#[derive(Clone, Copy, Debug)]
pub enum Pattern {
    None,
    /// The first ones.
    Prefix,
    /// Each page with a probability of one half.
    Pages,
    /// Each sector with a probability of one half. Only for the cache.
    Sectors,
}

/// `struct chaos_choice`.
#[repr(C)]
#[derive(Default)]
struct Choice {
    seed: u64,
    pattern: u64,
    fd: u64,
    pages: usize,
    room: usize,
}

/// A page of a file, with one bit for each of its sectors that is not durable.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct UnsyncedPage {
    pub inode: u64,
    pub index: u64,
    pub sectors: u64,
}

#[derive(Debug)]
pub struct Device {
    control: File,
    /// Such as `/dev/chaos3`.
    pub path: PathBuf,
}

impl Device {
    pub fn create(bytes: usize) -> io::Result<Device> {
        let mut device = Device { control: File::open("/dev/chaos-disk")?, path: PathBuf::new() };
        device.path = format!("/dev/chaos{}", device.call(Request::Create, bytes)?).into();
        Ok(device)
    }

    /// Watches the files that the processes in the network namespace of this one use: see [`Device::outside`].
    pub fn watch(&self, process: i32) -> io::Result<()> {
        self.call(Request::Watch, process as usize).map(drop)
    }

    pub fn configure(&self, settings: Settings) -> io::Result<()> {
        let Settings { flush, fsync, is_broken, is_unreadable } = settings;
        let mut words = [flush.0, fsync.0, is_broken.into(), is_unreadable.into()];
        self.exchange(Request::Configure, &mut words).map(drop)
    }

    pub fn status(&self) -> io::Result<Status> {
        let mut words = [0u64; 4];
        self.exchange(Request::Status, &mut words)?;
        let [delayed, failed, failed_reads, age] = words;
        let error_age = (age != u64::MAX).then(|| Duration::from_nanos(age));
        Ok(Status { delayed, failed, failed_reads, error_age })
    }

    /// Writes some dirty pages of each file to the cache. `root` is the mounted file system.
    pub fn write_back(&self, root: &File, pattern: Pattern, seed: u64) -> io::Result<()> {
        self.choose(Request::WriteBack, root, pattern, seed)
    }

    /// Keeps the chosen part of the cache, and fails all requests from now on.
    pub fn cut_power(&self, root: &File, kept: Pattern, seed: u64) -> io::Result<()> {
        self.choose(Request::CutPower, root, kept, seed)
    }

    /// At most so many of the pages that a power cut could change.
    pub fn unsynced(&self, root: &File, most: usize) -> io::Result<Vec<UnsyncedPage>> {
        let mut pages = vec![UnsyncedPage::default(); most];
        let (fd, address) = (root.as_raw_fd() as u64, pages.as_mut_ptr().expose_provenance());
        let mut choice = Choice { fd, pages: address, room: most, ..Choice::default() };
        pages.truncate(self.exchange(Request::ListUnsynced, &mut choice)?);
        Ok(pages)
    }

    /// Drops the cached pages that are clean and not mapped.
    pub fn evict(&self, root: &File) -> io::Result<()> {
        self.call(Request::Evict, root.as_raw_fd() as usize).map(drop)
    }

    /// False while the file system that lost power still has the device open.
    pub fn power_on(&self) -> io::Result<bool> {
        match self.call(Request::PowerOn, 0) {
            Err(error) if error.kind() == io::ErrorKind::ResourceBusy => Ok(false),
            result => result.map(|_| true),
        }
    }

    /// Whether a file was fsynced before the power cut, but the directory that it was created in was not.
    pub fn is_unsynced(&self, file: &File) -> io::Result<bool> {
        Ok(self.call(Request::IsUnsynced, file.as_raw_fd() as usize)? != 0)
    }

    /// The node is about to start. If writes have failed, the page cache is dropped with its errors.
    pub fn start(&self, root: &File) -> io::Result<()> {
        self.call(Request::Start, root.as_raw_fd() as usize).map(drop)
    }

    /// The next file on another file system that the node wrote while it served, and read after a power cut.
    pub fn outside(&self) -> io::Result<Option<PathBuf>> {
        let mut path = [0u8; libc::PATH_MAX as usize];
        let length = self.exchange(Request::NextOutside, &mut path)?;
        Ok((length > 0).then(|| OsString::from_vec(path[..length].to_vec()).into()))
    }

    fn choose(&self, what: Request, root: &File, pattern: Pattern, seed: u64) -> io::Result<()> {
        let (pattern, fd) = (pattern as u64, root.as_raw_fd() as u64);
        let mut choice = Choice { seed, pattern, fd, ..Choice::default() };
        self.exchange(what, &mut choice).map(drop)
    }

    fn exchange<T>(&self, request: Request, data: &mut T) -> io::Result<usize> {
        self.call(request, std::ptr::from_mut(data).expose_provenance())
    }

    fn call(&self, request: Request, argument: usize) -> io::Result<usize> {
        // SAFETY: each request gets the number, or the address of the live data, that it expects.
        let result =
            unsafe { libc::ioctl(self.control.as_raw_fd(), request as libc::Ioctl, argument) };
        Ok(Errno::result(result)? as usize)
    }
}

/// Shuts ext4 down, so that it tries no more writes.
pub fn shut_down(root: &File) -> io::Result<()> {
    /// `EXT4_IOC_SHUTDOWN`.
    const SHUTDOWN: libc::Ioctl = 0x8004_587d;
    /// Not even the journal is written.
    static NO_FLUSH: u32 = 2;
    // SAFETY: the call reads one number.
    let result = unsafe { libc::ioctl(root.as_raw_fd(), SHUTDOWN, &raw const NO_FLUSH) };
    Ok(Errno::result(result).map(drop)?)
}
