//! Receives descriptors through a Unix socket.

use nix::sys::socket::{ControlMessageOwned, MsgFlags, recvmsg};
use std::io::IoSliceMut;
use std::os::fd::{AsRawFd, BorrowedFd, FromRawFd, OwnedFd, RawFd};

/// Receives one message: the number of its bytes, and its descriptors, which must be at most four.
pub fn receive(
    socket: BorrowedFd<'_>,
    buffer: &mut [u8],
    flags: MsgFlags,
) -> nix::Result<(usize, Vec<OwnedFd>)> {
    let (mut parts, mut control) = ([IoSliceMut::new(buffer)], nix::cmsg_space!([RawFd; 4]));
    let flags = flags | MsgFlags::MSG_CMSG_CLOEXEC;
    let message = recvmsg::<()>(socket.as_raw_fd(), &mut parts, Some(&mut control), flags)?;
    let Some(ControlMessageOwned::ScmRights(numbers)) = message.cmsgs()?.next() else {
        return Ok((message.bytes, Vec::new()));
    };
    // SAFETY: the kernel has just opened them for this process.
    let own = |number| unsafe { OwnedFd::from_raw_fd(number) };
    Ok((message.bytes, numbers.into_iter().map(own).collect()))
}
