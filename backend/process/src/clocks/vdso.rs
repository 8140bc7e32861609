//! The vDSO: functions that the kernel maps into every process, so that it can ask for the time
//! without a system call. Static programs use it, too.

use chaos_backend_sys::clock_shim;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;

const PAGE: usize = 4_096;
/// The kind of the segment that is mapped.
const LOAD: u32 = 1;

/// The offsets of the functions in a vDSO, and of the free space for ours.
#[derive(Debug)]
pub(super) struct Layout {
    /// The whole image. That of every process of the same kind is equal.
    image: Vec<u8>,
    /// The end of the part that is used.
    pub(super) room: usize,
    /// The places of the functions to replace, each with that of its replacement in our code.
    pub(super) functions: Vec<(usize, usize)>,
}

/// The memory of a process, and the address of its vDSO.
#[derive(Debug)]
pub(super) struct Memory {
    file: File,
    pub(super) vdso: u64,
}

impl Layout {
    /// That of this process.
    pub(super) fn own() -> io::Result<Layout> {
        let memory = Memory::open("self")?;
        let unknown = || io::Error::other("the vDSO has an unknown format");
        let mut image = vec![0; PAGE];
        memory.read(memory.vdso, &mut image)?;
        let end = used(&image).ok_or_else(unknown)?;
        image.resize(mapped().unwrap_or(0).max(end.next_multiple_of(PAGE)), 0);
        memory.read(memory.vdso, &mut image)?;
        let functions = functions(&image).ok_or_else(unknown)?;
        let room = end.next_multiple_of(64);
        if room + clock_shim::bytes().len() > image.len() {
            return Err(io::Error::other("the vDSO has no room for other functions"));
        }
        Ok(Layout { image, room, functions })
    }

    /// Whether a process has such a vDSO, as the kernel made it.
    pub(super) fn fits(&self, memory: &Memory) -> io::Result<bool> {
        let mut image = vec![0; self.image.len()];
        memory.read(memory.vdso, &mut image)?;
        Ok(image == self.image)
    }
}

impl Memory {
    /// That of a process, or of this one: `self`.
    pub(super) fn open(process: &str) -> io::Result<Memory> {
        const VDSO: u64 = 33;
        let auxiliary = fs::read(format!("/proc/{process}/auxv"))?;
        let mut keys = (0..auxiliary.len()).step_by(16);
        let place = keys.find(|at| word(&auxiliary, *at) == Some(VDSO));
        let vdso = place.and_then(|at| word(&auxiliary, at + 8));
        let vdso = vdso.ok_or_else(|| io::Error::other("the process has no vDSO"))?;
        let file = File::options().read(true).write(true).open(format!("/proc/{process}/mem"))?;
        Ok(Memory { file, vdso })
    }

    pub(super) fn read(&self, address: u64, bytes: &mut [u8]) -> io::Result<()> {
        self.file.read_exact_at(bytes, address)
    }

    /// Writes even where the process itself may not.
    pub(super) fn write(&self, address: u64, bytes: &[u8]) -> io::Result<()> {
        self.file.write_all_at(bytes, address)
    }
}

/// The size of this process's vDSO in memory. On some kernels a free page follows the used part.
fn mapped() -> Option<usize> {
    let maps = fs::read_to_string("/proc/self/maps").ok()?;
    let line = maps.lines().find(|line| line.ends_with("[vdso]"))?;
    let (start, end) = line.split_whitespace().next()?.split_once('-')?;
    let [start, end] = [start, end].map(|address| usize::from_str_radix(address, 16).ok());
    end?.checked_sub(start?)
}

/// The end of the part that is loaded.
fn used(image: &[u8]) -> Option<usize> {
    segment(image, LOAD).map(|loaded| loaded.start + loaded.size)
}

/// The functions to replace, found by their names in the table of symbols.
fn functions(image: &[u8]) -> Option<Vec<(usize, usize)>> {
    const DYNAMIC: u32 = 2;
    const STRINGS: u64 = 5;
    const SYMBOLS: u64 = 6;
    const SYMBOL: usize = 24;
    let Segment { start, size, .. } = segment(image, DYNAMIC)?;
    // The kernel of exact runs links its vDSO at a high address, others at 0.
    let base = segment(image, LOAD)?.address;
    let offset = |at| number(image, at)?.checked_sub(base);
    let entry = |tag| {
        let mut entries = (start..start + size).step_by(16);
        entries.find(|at| word(image, *at) == Some(tag)).and_then(|at| offset(at + 8))
    };
    let (symbols, strings) = (entry(SYMBOLS)?, entry(STRINGS)?);
    // The strings follow the symbols.
    let place = |name: &[u8]| {
        let is_it = |at: &usize| {
            let text = half(image, *at).and_then(|name| image.get(strings + name as usize..));
            text.and_then(|text| text.strip_prefix(name)?.first()) == Some(&0)
        };
        offset((symbols..strings).step_by(SYMBOL).find(is_it)? + 8)
    };
    clock_shim::functions().iter().map(|(name, ours)| Some((place(name)?, *ours))).collect()
}

struct Segment {
    /// Its place in the image.
    start: usize,
    /// Its place as the tables of the image name it.
    address: usize,
    size: usize,
}

/// The first segment of a kind.
fn segment(image: &[u8], kind: u32) -> Option<Segment> {
    const HEADER: usize = 56;
    let (start, count) = (number(image, 32)?, usize::from(*image.get(56)?));
    let mut headers = (0..count).map(|index| start + index * HEADER);
    let at = headers.find(|at| half(image, *at) == Some(kind))?;
    let field = |place| number(image, at + place);
    Some(Segment { start: field(8)?, address: field(16)?, size: field(32)? })
}

fn number(image: &[u8], at: usize) -> Option<usize> {
    word(image, at)?.try_into().ok()
}

fn word(bytes: &[u8], at: usize) -> Option<u64> {
    Some(u64::from_le_bytes(bytes.get(at..)?.first_chunk().copied()?))
}

fn half(bytes: &[u8], at: usize) -> Option<u32> {
    Some(u32::from_le_bytes(bytes.get(at..)?.first_chunk().copied()?))
}
