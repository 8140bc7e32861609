//! The allocator, which prints a message instead of aborting when memory is exhausted.

use super::process::exit_now;
use super::recycle::Class;
use mimalloc::MiMalloc;
use std::alloc::{GlobalAlloc, Layout};
use std::sync::{Mutex, PoisonError};

/// The allocator of the program. Simulated nodes and their messages come and go by the million.
#[derive(Debug)]
pub struct Allocator;

/// What to print on standard output when the memory is exhausted, and the exit code.
static LAST_WORDS: Mutex<Option<(String, u8)>> = Mutex::new(None);

/// Prints this and exits, if the memory does not suffice for what follows.
pub fn when_exhausted(words: String, code: u8) {
    *LAST_WORDS.lock().unwrap_or_else(PoisonError::into_inner) = Some((words, code));
}

/// Returns the pointer, unless it is null and there are last words. It must not allocate.
#[inline]
fn checked(pointer: *mut u8) -> *mut u8 {
    if pointer.is_null() {
        say_last_words();
    }
    pointer
}

#[cold]
fn say_last_words() {
    // Other threads that need memory wait here for the exit.
    if let Some((words, code)) = &*LAST_WORDS.lock().unwrap_or_else(PoisonError::into_inner) {
        // SAFETY: the pointer and the length are those of `words`.
        unsafe { libc::write(libc::STDOUT_FILENO, words.as_ptr().cast(), words.len()) };
        exit_now(*code);
    }
}

// SAFETY: mimalloc does the work. A block has a class if and only if it came from that class.
unsafe impl GlobalAlloc for Allocator {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        checked(match Class::of(layout) {
            Some(class) => class.allocate(),
            // SAFETY: the caller keeps the contract, which is the same.
            None => unsafe { MiMalloc.alloc(layout) },
        })
    }

    #[inline]
    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        let Some(class) = Class::of(layout) else {
            // SAFETY: as above.
            return checked(unsafe { MiMalloc.alloc_zeroed(layout) });
        };
        let block = checked(class.allocate());
        if !block.is_null() {
            // SAFETY: the block has at least this size.
            unsafe { block.write_bytes(0, layout.size()) };
        }
        block
    }

    #[inline]
    unsafe fn realloc(&self, pointer: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        // SAFETY: the caller guarantees that this layout is valid.
        let new = unsafe { Layout::from_size_align_unchecked(size, layout.align()) };
        let Some(class) = Class::of(new) else {
            // SAFETY: mimalloc has allocated the block, whether it has a class or not.
            return checked(unsafe { MiMalloc.realloc(pointer, layout, size) });
        };
        if Class::of(layout) == Some(class) {
            return pointer;
        }
        let block = checked(class.allocate());
        if !block.is_null() {
            // SAFETY: these are two blocks of at least this size, and the caller gives up the old one.
            unsafe {
                block.copy_from_nonoverlapping(pointer, size.min(layout.size()));
                self.dealloc(pointer, layout);
            }
        }
        block
    }

    #[inline]
    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        match Class::of(layout) {
            // SAFETY: the caller gives up the block.
            Some(class) => unsafe { class.free(pointer) },
            // SAFETY: the caller keeps the contract, which is the same.
            None => unsafe { MiMalloc.dealloc(pointer, layout) },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Allocator;
    use chaos_node::Rng;
    use std::alloc::{GlobalAlloc, Layout};
    use std::slice;

    #[test]
    fn blocks_are_aligned_and_keep_their_bytes_across_sizes_and_threads() {
        let mut live: Vec<(usize, Layout, u8)> = Vec::new();
        for seed in 0..4 {
            std::thread::scope(|scope| _ = scope.spawn(|| churn(&mut live, &mut Rng::new(seed))));
        }
        assert!(live.len() > 1000);
    }

    fn churn(live: &mut Vec<(usize, Layout, u8)>, rng: &mut Rng) {
        let is_all = |at: *mut u8, size, byte| {
            // SAFETY: each caller has filled so many bytes.
            unsafe { slice::from_raw_parts(at, size) }.iter().all(|it| *it == byte)
        };
        for _ in 0..20_000 {
            let (size, mark) = (rng.within(1..=400) as usize, rng.next_u64() as u8);
            // SAFETY: a block is used with its layout, and only while it is in `live`.
            unsafe {
                let (block, layout) = if live.is_empty() || rng.chance(400_000) {
                    let layout = Layout::from_size_align(size, 1 << rng.below(7)).unwrap();
                    let block = Allocator.alloc_zeroed(layout);
                    assert!(is_all(block, size, 0));
                    (block, layout)
                } else {
                    let (at, old, mark) = live.swap_remove(rng.below(live.len() as u64) as usize);
                    assert!(is_all(at as *mut u8, old.size(), mark));
                    if rng.chance(500_000) {
                        Allocator.dealloc(at as *mut u8, old);
                        continue;
                    }
                    let block = Allocator.realloc(at as *mut u8, old, size);
                    assert!(is_all(block, size.min(old.size()), mark));
                    (block, Layout::from_size_align(size, old.align()).unwrap())
                };
                assert!((block as usize).is_multiple_of(layout.align()));
                block.write_bytes(mark, size);
                live.push((block as usize, layout, mark));
            }
        }
    }
}
