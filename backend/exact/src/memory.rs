//! The physical memory of a machine: an anonymous file, which the kernel and its processes map.

use nix::errno::Errno;
use nix::fcntl::{FallocateFlags, fallocate};
use nix::sys::memfd::{MFdFlags, memfd_create};
use nix::sys::sendfile::sendfile;
use nix::unistd::{Whence, lseek};
use std::fs::File;
use std::io;
use std::os::fd::{AsFd, BorrowedFd};
use std::os::unix::fs::MetadataExt;

/// Pages that the machine never touches are holes in the file, and cost nothing.
#[derive(Debug)]
pub(super) struct Memory(File);

impl Memory {
    /// It is empty. A kernel that boots sets its size.
    pub(super) fn new() -> io::Result<Memory> {
        Ok(Memory(memfd_create("chaos-memory", MFdFlags::MFD_CLOEXEC)?.into()))
    }

    /// How many bytes of the host it takes.
    pub(super) fn used(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.blocks() * 512)
    }

    /// Makes it equal to another one. Overwriting the pages of an earlier machine is faster than allocating new ones.
    pub(super) fn copy_from(&mut self, source: &Memory) -> io::Result<()> {
        let size = lseek(source, 0, Whence::SeekEnd)?;
        self.0.set_len(size.unsigned_abs())?;
        let mut place = 0;
        while place < size {
            let data = match lseek(source, place, Whence::SeekData) {
                Err(Errno::ENXIO) => size,
                data => data?,
            };
            if data > place {
                let punch =
                    FallocateFlags::FALLOC_FL_PUNCH_HOLE | FallocateFlags::FALLOC_FL_KEEP_SIZE;
                fallocate(&self.0, punch, place, data - place)?;
            }
            place = lseek(&self.0, data, Whence::SeekSet)?;
            let end = if data < size { lseek(source, data, Whence::SeekHole)? } else { size };
            while place < end {
                let count = (end - place) as usize;
                match sendfile(&self.0, source, Some(&mut place), count) {
                    Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
                    Ok(_) | Err(Errno::EINTR) => {}
                    Err(error) => return Err(error.into()),
                }
            }
        }
        Ok(())
    }
}

impl AsFd for Memory {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

#[cfg(test)]
mod tests {
    use super::Memory;
    use chaos_node::Rng;
    use std::os::unix::fs::FileExt;

    const PAGE: u64 = 4096;
    const SIZE: u64 = 2 << 30;

    #[test]
    fn a_copy_keeps_nothing_of_its_earlier_content() {
        let last = SIZE / PAGE - 1;
        let pages: Vec<u64> = (0..20).chain(last - 20..=last).collect();
        let content = |memory: &Memory| {
            let mut bytes = vec![0; pages.len() * PAGE as usize];
            for (page, to) in pages.iter().zip(bytes.chunks_mut(PAGE as usize)) {
                memory.0.read_exact_at(to, page * PAGE).unwrap();
            }
            bytes
        };
        let (mut rng, mut copy) = (Rng::new(1), Memory::new().unwrap());
        for share in [500_000, 0, 1_000_000, 100_000, 900_000, 300_000] {
            let source = Memory::new().unwrap();
            source.0.set_len(SIZE).unwrap();
            for page in &pages {
                if rng.chance(share) {
                    let place = page * PAGE + rng.below(PAGE - 8);
                    source.0.write_all_at(&rng.next_u64().to_le_bytes(), place).unwrap();
                }
            }
            copy.copy_from(&source).unwrap();
            assert!(content(&copy) == content(&source), "with {share} pages in a million");
        }
    }
}
