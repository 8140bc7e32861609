//! Keeps a thread's most recently freed small blocks for its next allocations.
//!
//! mimalloc hands out all other blocks of a page before it reuses a freed one, so nearly each allocation misses the
//! CPU's cache. A simulated run allocates about 30,000 blocks, and frees most of them within a step.

use std::alloc::Layout;
use std::cell::Cell;
use std::ptr::null_mut;

/// The sizes of blocks are multiples of this, and mimalloc aligns such blocks to it.
const STEP: usize = 16;
const CLASSES: usize = 16;
/// The most blocks that a thread keeps of each size.
const DEPTH: usize = 2048;

/// A size of small blocks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Class(usize);

/// Free blocks. The first word of each points to the next.
struct Stack {
    top: Cell<*mut u8>,
    /// How many more it takes. None before the thread's [`Owner`] exists, and after it.
    room: Cell<usize>,
}

/// Frees the blocks when its thread exits. If the stacks did that, each access would have to check that they exist.
struct Owner;

thread_local! {
    static STACKS: [Stack; CLASSES] = const {
        [const { Stack { top: Cell::new(null_mut()), room: Cell::new(0) } }; CLASSES]
    };
    static OWNER: Owner = {
        STACKS.with(|stacks| stacks.iter().for_each(|stack| stack.room.set(DEPTH)));
        Owner
    };
}

impl Class {
    /// None if the block is large, or needs more alignment.
    #[inline(always)]
    pub(super) fn of(layout: Layout) -> Option<Class> {
        let class = layout.size().wrapping_sub(1) / STEP;
        (class < CLASSES && layout.align() <= STEP).then_some(Class(class))
    }

    /// A block of this size, or null.
    #[inline(always)]
    pub(super) fn allocate(self) -> *mut u8 {
        STACKS.with(|stacks| stacks[self.0].pop()).unwrap_or_else(|| self.allocate_new())
    }

    #[inline(never)]
    fn allocate_new(self) -> *mut u8 {
        let _ = OWNER.try_with(|_| ());
        // SAFETY: any size is allowed.
        unsafe { libmimalloc_sys::mi_malloc((self.0 + 1) * STEP) }.cast()
    }

    /// # Safety
    /// The block must come from [`Class::allocate`] of this class, on any thread, and must not be used again.
    #[inline(always)]
    pub(super) unsafe fn free(self, block: *mut u8) {
        // SAFETY: the block is ours, aligned, and larger than a word.
        if !STACKS.with(|stacks| unsafe { stacks[self.0].push(block) }) {
            // SAFETY: mimalloc has allocated it.
            unsafe { libmimalloc_sys::mi_free(block.cast()) }
        }
    }
}

impl Stack {
    #[inline(always)]
    fn pop(&self) -> Option<*mut u8> {
        let block = Some(self.top.get()).filter(|block| !block.is_null())?;
        // SAFETY: `push` has written this word, and nobody else has the block.
        let next = unsafe { block.cast::<*mut u8>().read() };
        #[cfg(target_arch = "x86_64")]
        // SAFETY: a prefetch accesses no memory, and every such CPU has SSE.
        unsafe {
            use std::arch::x86_64::{_MM_HINT_T0, _mm_prefetch};
            _mm_prefetch::<_MM_HINT_T0>(next.cast());
        }
        self.top.set(next);
        self.room.set(self.room.get() + 1);
        Some(block)
    }

    /// Returns whether there was room.
    #[inline(always)]
    unsafe fn push(&self, block: *mut u8) -> bool {
        let has_room = self.room.get() > 0;
        if has_room {
            // SAFETY: the caller gives up the block.
            unsafe { block.cast::<*mut u8>().write(self.top.replace(block)) };
            self.room.set(self.room.get() - 1);
        }
        has_room
    }
}

impl Drop for Owner {
    fn drop(&mut self) {
        STACKS.with(|stacks| {
            for stack in stacks {
                while let Some(block) = stack.pop() {
                    // SAFETY: mimalloc has allocated it, and it was free.
                    unsafe { libmimalloc_sys::mi_free(block.cast()) }
                }
                stack.room.set(0);
            }
        });
    }
}
