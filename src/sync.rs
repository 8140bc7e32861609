//! Locking that ignores poisoning.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// For data that a panic in another thread leaves consistent.
pub fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
