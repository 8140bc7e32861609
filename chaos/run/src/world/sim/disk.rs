//! A simulated disk: what is durable, and what is only written.
//!
//! A crash keeps what was synced. Of the writes since then it sometimes keeps the first few, and it
//! may tear the next one, so that only the first bytes of it are there. Mostly it keeps none of
//! them, as when a volatile cache is lost.

use chaos_node::{Action, Disk, MemoryDisk, Rng};
use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;

/// How often a crash keeps some of what was not synced, in millionths.
const KEEPS_SOME: u32 = 300_000;

#[derive(Debug, Default)]
pub(super) struct SimDisk {
    durable: MemoryDisk,
    /// All writes. It exists only for a node that has read while some were not synced.
    current: OnceCell<MemoryDisk>,
    unsynced: Vec<Action>,
    /// The file and the bit in it that reads wrong.
    flipped: Option<(String, usize)>,
    /// The files that the node has read, while they are recorded for a story.
    reads: Option<RefCell<Vec<String>>>,
}

impl SimDisk {
    /// All files, with the writes that are not durable yet.
    pub(super) fn contents(&self) -> BTreeMap<String, Vec<u8>> {
        let disk = self.current();
        let with_bytes = |file: String| disk.read(&file).map(|bytes| (file, bytes));
        disk.files().into_iter().filter_map(with_bytes).collect()
    }

    pub(super) fn record_reads(&mut self) {
        self.reads = Some(RefCell::default());
    }

    /// Stops recording reads. Returns the files in the order of their first reads.
    pub(super) fn take_reads(&mut self) -> Vec<String> {
        self.reads.take().unwrap_or_default().into_inner()
    }

    /// Writes, without making it durable.
    pub(super) fn write(&mut self, action: Action) {
        if let Some(current) = self.current.get_mut() {
            std::hint::cold_path();
            current.apply(&action);
        }
        self.unsynced.push(action);
    }

    /// What the node reads.
    fn current(&self) -> &MemoryDisk {
        if self.unsynced.is_empty() {
            return &self.durable;
        }
        self.current.get_or_init(|| {
            let mut current = self.durable.clone();
            self.unsynced.iter().for_each(|action| current.apply(action));
            current
        })
    }

    /// Makes all that was written durable.
    pub(super) fn sync(&mut self) {
        for action in self.unsynced.drain(..) {
            self.durable.take(action);
        }
    }

    /// Makes one bit of one file read wrong from now on. False if there is no bit.
    pub(super) fn flip(&mut self, rng: &mut Rng) -> bool {
        let bits = |file: String| {
            let bits = self.current().read(&file).map_or(0, |bytes| bytes.len() * 8);
            (bits > 0).then_some((file, bits))
        };
        let files: Vec<(String, usize)> =
            self.current().files().into_iter().filter_map(bits).collect();
        let chosen = rng.pick(&files).cloned();
        self.flipped = chosen.map(|(file, bits)| (file, rng.below(bits as u64) as usize));
        self.flipped.is_some()
    }

    /// Makes every bit read right again.
    pub(super) fn unflip(&mut self) {
        self.flipped = None;
    }

    pub(super) fn is_unsynced(&self) -> bool {
        !self.unsynced.is_empty()
    }

    /// Cuts the power.
    pub(super) fn crash(&mut self, rng: &mut Rng) {
        if !self.unsynced.is_empty() && rng.chance(KEEPS_SOME) {
            let kept = rng.below(self.unsynced.len() as u64 + 1) as usize;
            for action in &self.unsynced[..kept] {
                self.durable.apply(action);
            }
            if let Some(torn) = self.unsynced.get(kept).and_then(|action| tear(action, rng)) {
                self.durable.apply(&torn);
            }
        }
        self.unsynced.clear();
        self.current.take();
    }
}

/// The first bytes of a write. Other changes are never torn.
fn tear(action: &Action, rng: &mut Rng) -> Option<Action> {
    let mut part = |bytes: &[u8]| bytes[..rng.below(bytes.len() as u64 + 1) as usize].to_vec();
    match action {
        Action::Write { file, bytes } => {
            Some(Action::Write { file: file.clone(), bytes: part(bytes) })
        }
        Action::Append { file, bytes } => {
            Some(Action::Append { file: file.clone(), bytes: part(bytes) })
        }
        _ => None,
    }
}

impl Disk for SimDisk {
    fn read(&self, file: &str) -> Option<Vec<u8>> {
        if let Some(mut reads) = self.reads.as_ref().map(RefCell::borrow_mut)
            && !reads.iter().any(|known| known == file)
        {
            reads.push(file.to_owned());
        }
        let mut bytes = self.current().read(file)?;
        if let Some((_, bit)) = self.flipped.as_ref().filter(|(flipped, _)| flipped == file)
            && let Some(byte) = bytes.get_mut(bit / 8)
        {
            *byte ^= 1 << (bit % 8);
        }
        Some(bytes)
    }

    fn files(&self) -> Vec<String> {
        self.current().files()
    }
}

#[cfg(test)]
mod tests {
    use super::SimDisk;
    use chaos_node::{Action, Disk, Rng};

    fn append(text: &str) -> Action {
        Action::Append { file: "log".into(), bytes: text.as_bytes().to_vec() }
    }

    #[test]
    fn a_crash_keeps_what_was_synced_and_the_first_part_of_the_rest() {
        let mut lengths = std::collections::BTreeSet::new();
        for seed in 0..300 {
            let mut disk = SimDisk::default();
            disk.write(append("abc"));
            disk.sync();
            disk.write(append("def"));
            disk.write(append("ghi"));
            disk.crash(&mut Rng::new(seed));
            let left = disk.read("log").unwrap();
            assert!("abcdefghi".as_bytes().starts_with(&left) && left.len() >= 3);
            lengths.insert(left.len());
        }
        assert_eq!(lengths, (3..=9).collect());
    }

    #[test]
    fn a_read_sees_all_writes() {
        let (mut disk, mut expected) = (SimDisk::default(), String::new());
        for (text, syncs) in [("a", true), ("b", false), ("c", false), ("d", true), ("e", false)] {
            disk.write(append(text));
            if syncs {
                disk.sync();
            }
            expected += text;
            assert_eq!(disk.read("log").unwrap(), expected.as_bytes());
        }
    }

    #[test]
    fn one_bit_reads_wrong_until_it_is_unflipped() {
        let mut disk = SimDisk::default();
        assert!(!disk.flip(&mut Rng::new(1)), "nothing can flip on an empty disk");
        disk.write(append("abc"));
        for seed in 0..50 {
            assert!(disk.flip(&mut Rng::new(seed)));
            let read = disk.read("log").unwrap();
            let bits: u32 = read.iter().zip(b"abc").map(|(a, b)| (a ^ b).count_ones()).sum();
            assert_eq!(bits, 1);
            disk.unflip();
            assert_eq!(disk.read("log").unwrap(), b"abc");
        }
    }
}
