//! Finds the kernel of exact runs, and offers to build it in a terminal.

use super::exact::kernel::{Kernel, KernelError, find};
use nix::sys::signal::{SigSet, SigmaskHow, Signal};
use std::env;
use std::io::{self, IsTerminal, Write};
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};

/// A command may look for the kernel several times.
static HAS_OFFERED: AtomicBool = AtomicBool::new(false);

pub(super) fn find_or_offer() -> Result<Kernel, KernelError> {
    let found = find(None);
    // A new kernel would not replace the one that the user has chosen.
    let is_chosen = env::var_os("CHAOS_KERNEL").is_some_and(|path| !path.is_empty());
    if matches!(found, Err(KernelError::Missing | KernelError::OtherVersion(_)))
        && !is_chosen
        && env::var_os("CI").is_none()
        && io::stdin().is_terminal()
        && io::stderr().is_terminal()
        && !HAS_OFFERED.swap(true, Ordering::Relaxed)
        && offer().is_ok()
    {
        return find(None);
    }
    found
}

/// The build is a process of its own, because this one may not have started threads yet. It prints its own errors.
fn offer() -> io::Result<()> {
    write!(
        io::stderr(),
        "Exact runs need a Linux kernel of their own. Downloading and building it takes some minutes, once.\nBuild it now? [Y/n] "
    )?;
    let mut response = String::new();
    if io::stdin().read_line(&mut response)? > 0
        && ["", "y", "yes"].contains(&response.trim().to_lowercase().as_str())
    {
        let mut build =
            Command::new(env::current_exe()?).arg("kernel").stdout(io::stderr()).spawn()?;
        // Ctrl-C reaches both processes. This one exits only when the build has removed its files.
        let mask = SigSet::from(Signal::SIGINT).thread_swap_mask(SigmaskHow::SIG_BLOCK)?;
        let status = build.wait();
        mask.thread_set_mask()?;
        status?;
    }
    Ok(())
}
