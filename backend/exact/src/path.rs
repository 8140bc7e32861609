//! The two paths on which a kernel handles the system calls of programs. A run is the same on both.
//!
//! On the fast path the kernel runs inside the host process of the program: see `backend/kernel/fast.c`. The ordinary path
//! needs two context switches of the host for each call, and works everywhere. Each kernel chooses when it boots.

use std::env;
use std::sync::atomic::{AtomicBool, Ordering};

/// `0` turns the fast path off. The kernel gets it too.
pub(super) const FAST_PATH: &str = "CHAOS_FAST_PATH";

static HAS_FAILED: AtomicBool = AtomicBool::new(false);

/// Why a machine takes the ordinary path.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Obstacle {
    #[error("`{FAST_PATH}` is 0")]
    TurnedOff,
    #[error("this CPU or virtual machine has no memory protection keys")]
    Cpu,
    #[error("the host's kernel or a container denies `pkey_alloc` or FSGSBASE")]
    Host,
    #[error("the kernel was built with a C library that does not support the fast path")]
    CLibrary,
    #[error("a guest has failed on the fast path")]
    Failure,
}

impl Obstacle {
    /// What is known before a kernel boots.
    pub(super) fn known() -> Option<Obstacle> {
        if env::var_os(FAST_PATH).is_some_and(|value| value == "0") {
            return Some(Obstacle::TurnedOff);
        }
        HAS_FAILED.load(Ordering::Relaxed).then_some(Obstacle::Failure)
    }

    /// By its number in `enum obstacle` of the kernel.
    pub(super) fn reported(number: u64) -> Option<Obstacle> {
        match number {
            0 => None,
            1 => Some(Obstacle::TurnedOff),
            2 => Some(Obstacle::Cpu),
            3 => Some(Obstacle::Host),
            _ => Some(Obstacle::CLibrary),
        }
    }
}

/// All later boots of this process take the ordinary path.
pub(super) fn avoid_fast_path() {
    HAS_FAILED.store(true, Ordering::Relaxed);
}
