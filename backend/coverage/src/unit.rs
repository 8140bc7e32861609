//! The code of one program or Python file, and how far runs have reached it.

use serde::{Deserialize, Serialize};
use std::ops::BitOrAssign;

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Unit {
    pub(crate) sources: Vec<Source>,
    pub(crate) functions: Vec<String>,
    /// The first block of a function is its entry.
    pub(crate) blocks: Vec<Block>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Source {
    pub path: String,
    /// None if the file is not on this machine.
    pub text: Option<String>,
}

/// Instructions that run together. All numbers but that of the line are indexes into its unit.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Block {
    pub function: usize,
    /// The source and the line. None for code that was inlined from a library.
    pub line: Option<(usize, u32)>,
    pub next: Vec<usize>,
    /// The entries of the functions that it calls.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub calls: Vec<usize>,
}

impl Unit {
    /// Whether all indexes are in range, which a stored file may not have.
    pub(crate) fn is_consistent(&self) -> bool {
        self.blocks.iter().all(|block| {
            block.function < self.functions.len()
                && block.line.is_none_or(|(source, _)| source < self.sources.len())
                && block.next.iter().chain(&block.calls).all(|other| *other < self.blocks.len())
        })
    }
}

/// The circumstances in which a block has run. They add up in any order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Reach(pub(crate) u8);

impl Reach {
    pub(crate) const RAN: Reach = Reach(1);
    /// Before the first fault of a run.
    pub(crate) const CALM: Reach = Reach(2);
    /// After the startup of its process.
    pub(crate) const SERVING: Reach = Reach(4);

    #[must_use]
    pub fn new(is_calm: bool, is_serving: bool) -> Reach {
        Reach(
            Reach::RAN.0
                + u8::from(is_calm) * Reach::CALM.0
                + u8::from(is_serving) * Reach::SERVING.0,
        )
    }

    pub(crate) fn has(self, other: Reach) -> bool {
        self.0 & other.0 == other.0
    }
}

impl BitOrAssign for Reach {
    fn bitor_assign(&mut self, other: Reach) {
        self.0 |= other.0;
    }
}
