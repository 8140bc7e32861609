//! Installs [`Allocator`] in the program that uses this crate.
//!
//! The entry points of an allocator are compiled with the crate that installs it. This one is optimized, and the
//! tool's own is not.

use chaos_backend::sys::allocator::Allocator;

#[global_allocator]
static ALLOCATOR: Allocator = Allocator;
