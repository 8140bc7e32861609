//! The allocator, which prints a message instead of aborting when memory is exhausted.

use mimalloc::MiMalloc;
use std::alloc::{GlobalAlloc, Layout};
use std::sync::{Mutex, PoisonError};

/// The allocator of the program. Simulated nodes and their messages come and go by the million.
#[derive(Debug)]
pub struct Allocator;

const EXHAUSTED: &str = "error: out of memory. A run keeps its history and its trace in memory: lower `duration`, \
    `rate` or `--jobs`, or raise the limit\n";
/// The exit code if the machine lacks something.
const UNAVAILABLE: u8 = 69;

/// What to print on standard output instead, and the exit code.
static LAST_WORDS: Mutex<Option<(String, u8)>> = Mutex::new(None);

/// Prints this and exits, if the memory does not suffice for what follows.
pub fn when_exhausted(words: String, code: u8) {
    *LAST_WORDS.lock().unwrap_or_else(PoisonError::into_inner) = Some((words, code));
}

/// Returns the pointer, unless it is null. It must not allocate.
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
    let last = LAST_WORDS.lock().unwrap_or_else(PoisonError::into_inner);
    let (to, words, code) = match &*last {
        Some((words, code)) => (libc::STDOUT_FILENO, words.as_str(), *code),
        None => (libc::STDERR_FILENO, EXHAUSTED, UNAVAILABLE),
    };
    // SAFETY: the pointer and the length are those of `words`.
    unsafe { libc::write(to, words.as_ptr().cast(), words.len()) };
    // SAFETY: no code of this program runs afterwards.
    unsafe { libc::_exit(code.into()) }
}

// The methods are not inlined, because the program that calls them may be unoptimized.
// SAFETY: `MiMalloc` does the work.
unsafe impl GlobalAlloc for Allocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        // SAFETY: the caller keeps the contract, which is the same.
        checked(unsafe { MiMalloc.alloc(layout) })
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        // SAFETY: as above.
        checked(unsafe { MiMalloc.alloc_zeroed(layout) })
    }

    unsafe fn realloc(&self, pointer: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        // SAFETY: as above.
        checked(unsafe { MiMalloc.realloc(pointer, layout, size) })
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        // SAFETY: as above.
        unsafe { MiMalloc.dealloc(pointer, layout) }
    }
}
