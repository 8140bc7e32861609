//! A packet socket, by which the switch receives and sends the frames of one cluster.
//!
//! One socket serves every device of its namespace: each frame has the number of the device that it
//! came from, or is sent to. So a batch of frames costs two system calls. Frames carry a header
//! (`PACKET_VNET_HDR`) that passes the sender's checksum and segmentation offload on to the
//! receiver: a 64 KiB write crosses the switch as one frame.

#![allow(unsafe_code, reason = "recvmmsg, sendmmsg and packet options have no safe interface")]

use chaos_node::Nanos;
use nix::errno::Errno;
use nix::sys::socket::{setsockopt, sockopt};
use nix::sys::time::TimeSpec;
use nix::time::{ClockId, clock_gettime};
use socket2::{Domain, SockFilter, Socket, Type};
use std::io;
use std::mem::{size_of, zeroed};
use std::os::fd::{AsFd, AsRawFd, BorrowedFd};
use std::time::Duration;

/// How many frames are received or sent at once.
pub const BATCH: usize = 32;

/// The size of the kernel's buffers. An ordinary user gets what `net.core.rmem_max` allows.
const BUFFER: usize = 8 << 20;
const IPV4: u16 = (libc::ETH_P_IP as u16).to_be();

/// A packet socket for all devices of one namespace.
#[derive(Debug)]
pub struct PacketSocket(Socket);

/// Room for a batch of frames.
pub struct Batch {
    room: Box<[u8]>,
    longest_frame: usize,
    frames: Vec<Received>,
    waited: Nanos,
}

#[derive(Clone, Copy)]
struct Received {
    device: u32,
    length: usize,
}

/// A frame to send.
#[derive(Clone, Copy)]
pub struct Outgoing<'a> {
    pub device: u32,
    pub frame: &'a [u8],
}

impl PacketSocket {
    /// Serves the namespace of the calling thread.
    pub fn open() -> io::Result<PacketSocket> {
        // Protocol 0 receives nothing yet. Otherwise the first frames would lack the header.
        let socket = Socket::new(Domain::PACKET, Type::RAW, None)?;
        socket.set_nonblocking(true)?;
        enable(&socket, libc::PACKET_VNET_HDR)?;
        setsockopt(&socket, sockopt::ReceiveTimestampns, &true)?;
        // Only real root may force the size.
        setsockopt(&socket, sockopt::RcvBufForce, &BUFFER)
            .or_else(|_| socket.set_recv_buffer_size(BUFFER))?;
        setsockopt(&socket, sockopt::SndBufForce, &BUFFER)
            .or_else(|_| socket.set_send_buffer_size(BUFFER))?;
        let socket = PacketSocket(socket);
        socket.bind(IPV4).map(|()| socket)
    }

    /// Gets copies of IPv4 frames before the switch of an exact run takes them: of all, or of those that may be multicasts
    /// or broadcasts.
    pub fn eavesdrop(&self, wants_all: bool) -> io::Result<()> {
        use libc::{BPF_ABS, BPF_B, BPF_H, BPF_JEQ, BPF_JGE, BPF_JMP, BPF_LD, BPF_RET};
        const TYPE: u32 = 12;
        const DESTINATION: u32 = 30;
        let load = |size: u32, at| SockFilter::new((BPF_LD | BPF_ABS | size) as u16, 0, 0, at);
        let skip =
            |test: u32, value, yes, no| SockFilter::new((BPF_JMP | test) as u16, yes, no, value);
        let keep = |bytes| SockFilter::new(BPF_RET as u16, 0, 0, bytes);
        self.0.attach_filter(&[
            load(BPF_H, TYPE),
            skip(BPF_JEQ, libc::ETH_P_IP as u32, 0, 5),
            load(BPF_B, DESTINATION),
            skip(BPF_JGE, if wants_all { 0 } else { 224 }, 2, 0),
            load(BPF_B, DESTINATION + 3),
            skip(BPF_JEQ, 255, 0, 1),
            keep(u32::MAX),
            keep(0),
        ])?;
        self.receive_all_protocols()
    }

    /// Also gets incoming frames that are not IPv4.
    pub fn receive_all_protocols(&self) -> io::Result<()> {
        enable(&self.0, libc::PACKET_IGNORE_OUTGOING)?;
        self.bind((libc::ETH_P_ALL as u16).to_be())
    }

    fn bind(&self, protocol: u16) -> io::Result<()> {
        let address = libc::sockaddr_ll { sll_protocol: protocol, ..link_address(0) };
        let length = size_of_val(&address) as libc::socklen_t;
        // SAFETY: the address is a sockaddr_ll of that length.
        Errno::result(unsafe {
            libc::bind(self.0.as_raw_fd(), (&raw const address).cast(), length)
        })?;
        Ok(())
    }

    /// Receives what there is, up to a batch. True if there may be more.
    ///
    /// # Errors
    /// If a device is gone.
    pub fn receive(&self, batch: &mut Batch) -> io::Result<bool> {
        batch.frames.clear();
        let (mut messages, mut vectors, mut origins) = headers();
        for (i, room) in batch.room.chunks_exact_mut(batch.longest_frame).enumerate() {
            vectors[i] = libc::iovec { iov_base: room.as_mut_ptr().cast(), iov_len: room.len() };
            point(&mut messages[i].msg_hdr, &mut origins[i], &mut vectors[i]);
        }
        // The first frame is the oldest.
        let mut stamp = [0_u64; 8];
        messages[0].msg_hdr.msg_control = (&raw mut stamp).cast();
        messages[0].msg_hdr.msg_controllen = size_of_val(&stamp) as _;
        let count = self.recvmmsg(&mut messages)?;
        batch.waited = if count > 0 { age(&messages[0].msg_hdr) } else { Nanos::ZERO };
        for (message, origin) in messages.iter().zip(&origins).take(count) {
            let whole = message.msg_hdr.msg_flags & libc::MSG_TRUNC == 0;
            let length = if whole { message.msg_len as usize } else { 0 };
            batch.frames.push(Received { device: origin.sll_ifindex as u32, length });
        }
        Ok(count == BATCH)
    }

    /// How many frames the kernel had no room for since the last call.
    pub fn overflows(&self) -> u64 {
        // SAFETY: plain data of C, for which zeros are valid.
        let mut statistics = unsafe { zeroed::<libc::tpacket_stats>() };
        let mut length = size_of::<libc::tpacket_stats>() as libc::socklen_t;
        let (fd, value) = (self.0.as_raw_fd(), (&raw mut statistics).cast());
        let (level, name) = (libc::SOL_PACKET, libc::PACKET_STATISTICS);
        // SAFETY: the value is a tpacket_stats, and that is its length.
        let result = unsafe { libc::getsockopt(fd, level, name, value, &raw mut length) };
        if result == 0 { u64::from(statistics.tp_drops) } else { 0 }
    }

    /// Sends frames in order. Returns how many the kernel did not accept; they are lost.
    ///
    /// # Panics
    /// If there are more than a batch.
    pub fn send(&self, frames: &[Outgoing<'_>]) -> u64 {
        assert!(frames.len() <= BATCH, "a batch is {BATCH} frames");
        let (mut messages, mut vectors, mut targets) = headers();
        for (i, outgoing) in frames.iter().enumerate() {
            let frame = outgoing.frame;
            vectors[i] =
                libc::iovec { iov_base: frame.as_ptr().cast_mut().cast(), iov_len: frame.len() };
            targets[i] = link_address(outgoing.device);
            point(&mut messages[i].msg_hdr, &mut targets[i], &mut vectors[i]);
        }
        self.send_all(&mut messages[..frames.len()])
    }

    fn send_all(&self, messages: &mut [libc::mmsghdr]) -> u64 {
        let (mut at, mut lost) = (0, 0);
        while at < messages.len() {
            match self.sendmmsg(&mut messages[at..]) {
                Ok(sent) if sent > 0 => at += sent,
                _ => {
                    lost += 1;
                    at += 1;
                }
            }
        }
        lost
    }

    fn recvmmsg(&self, messages: &mut [libc::mmsghdr; BATCH]) -> io::Result<usize> {
        let none = std::ptr::null_mut();
        // SAFETY: the headers point at rooms, vectors and addresses that outlive the call.
        let count = unsafe {
            libc::recvmmsg(
                self.0.as_raw_fd(),
                messages.as_mut_ptr(),
                BATCH as libc::c_uint,
                libc::MSG_DONTWAIT,
                none,
            )
        };
        match Errno::result(count) {
            Ok(count) => Ok(count as usize),
            Err(Errno::EAGAIN | Errno::EINTR) => Ok(0),
            Err(error) => Err(error.into()),
        }
    }

    fn sendmmsg(&self, messages: &mut [libc::mmsghdr]) -> Result<usize, Errno> {
        let count = messages.len() as libc::c_uint;
        let flags = libc::MSG_DONTWAIT;
        // SAFETY: the headers point at frames, vectors and addresses that outlive the call.
        let sent =
            unsafe { libc::sendmmsg(self.0.as_raw_fd(), messages.as_mut_ptr(), count, flags) };
        Errno::result(sent).map(|sent| sent as usize)
    }
}

impl AsFd for PacketSocket {
    fn as_fd(&self) -> BorrowedFd<'_> {
        self.0.as_fd()
    }
}

impl Batch {
    pub fn new(longest_frame: usize) -> Batch {
        let room = vec![0; BATCH * longest_frame].into_boxed_slice();
        Batch { room, longest_frame, frames: Vec::with_capacity(BATCH), waited: Nanos::ZERO }
    }

    /// How long the oldest frame had waited for the tester.
    pub fn waited(&self) -> Nanos {
        self.waited
    }

    /// The frames that were received last, each with the device that it came from. A frame that did
    /// not fit is empty.
    pub fn frames(&self) -> impl Iterator<Item = (u32, &[u8])> {
        let frame = |(received, room): (&Received, _)| {
            let room: &[u8] = room;
            (received.device, room.get(..received.length).unwrap_or_default())
        };
        self.frames.iter().zip(self.room.chunks_exact(self.longest_frame)).map(frame)
    }
}

fn enable(socket: &Socket, option: libc::c_int) -> io::Result<()> {
    let on: libc::c_int = 1;
    let (value, length) = ((&raw const on).cast(), size_of_val(&on) as libc::socklen_t);
    // SAFETY: the option's value is an int, and that is its length.
    Errno::result(unsafe {
        libc::setsockopt(socket.as_raw_fd(), libc::SOL_PACKET, option, value, length)
    })?;
    Ok(())
}

/// How long ago the kernel received a frame. Zero if it does not say.
fn age(header: &libc::msghdr) -> Nanos {
    // SAFETY: the kernel has filled the header and the room that it points at.
    let stamp = unsafe { libc::CMSG_FIRSTHDR(header) };
    // SAFETY: as above; it is null if there is nothing.
    let Some(head) = (unsafe { stamp.as_ref() }) else { return Nanos::ZERO };
    if (head.cmsg_level, head.cmsg_type) != (libc::SOL_SOCKET, libc::SCM_TIMESTAMPNS) {
        return Nanos::ZERO;
    }
    // SAFETY: the data of this kind is a timespec.
    let at = unsafe { libc::CMSG_DATA(stamp).cast::<libc::timespec>().read_unaligned() };
    let now = clock_gettime(ClockId::CLOCK_REALTIME).map_or(Duration::ZERO, Duration::from);
    now.saturating_sub(TimeSpec::from(at).into()).into()
}

fn headers() -> ([libc::mmsghdr; BATCH], [libc::iovec; BATCH], [libc::sockaddr_ll; BATCH]) {
    // SAFETY: all three are plain data of C, for which zeros are valid.
    unsafe { zeroed() }
}

fn link_address(device: u32) -> libc::sockaddr_ll {
    // SAFETY: plain data of C, for which zeros are valid.
    let mut address = unsafe { zeroed::<libc::sockaddr_ll>() };
    address.sll_family = libc::AF_PACKET as libc::c_ushort;
    address.sll_protocol = IPV4;
    address.sll_ifindex = device as libc::c_int;
    address
}

fn point(header: &mut libc::msghdr, address: &mut libc::sockaddr_ll, vector: &mut libc::iovec) {
    header.msg_name = (&raw mut *address).cast();
    header.msg_namelen = size_of::<libc::sockaddr_ll>() as libc::socklen_t;
    header.msg_iov = vector;
    header.msg_iovlen = 1;
}
