//! A child process in a new user namespace.

use nix::sched::{CloneFlags, unshare};
use std::os::unix::process::CommandExt;
use std::process::Command;

/// Starts the process in a user namespace without mappings. The caller writes them.
pub fn unshare_user(command: &mut Command) {
    // SAFETY: one system call, which is safe between fork and exec.
    unsafe { command.pre_exec(|| Ok(unshare(CloneFlags::CLONE_NEWUSER)?)) };
}
