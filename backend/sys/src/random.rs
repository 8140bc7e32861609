//! The kernel's random number generator.

use std::fs::File;
use std::io::{self, Write};
use std::os::fd::AsRawFd;

nix::ioctl_none!(reseed_crng, b'R', 0x07);

/// Makes all later random numbers of the kernel depend on this seed, too. It needs root.
pub fn reseed(seed: u64) -> io::Result<()> {
    let mut pool = File::options().write(true).open("/dev/urandom")?;
    pool.write_all(&seed.to_le_bytes())?;
    // SAFETY: `RNDRESEEDCRNG` takes no argument.
    unsafe { reseed_crng(pool.as_raw_fd()) }?;
    Ok(())
}
