//! The switch in the kernel of exact runs. `backend/kernel/switch.c` has the same numbers and structures.

#![allow(unsafe_code, reason = "ioctls have no safe interface")]

use chaos_network::Passage;
use chaos_node::Nanos;
use nix::errno::Errno;
use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::os::fd::{AsRawFd, BorrowedFd};

const MOST_ENDPOINTS: usize = 256;

#[derive(Clone, Copy)]
enum Request {
    Plug = 0xc500,
    Await,
    Forecast,
    Recall,
    Share,
    Contact,
}

#[repr(C)]
struct Plug {
    socket: u32,
    count: u32,
    endpoints: [[u32; 2]; MOST_ENDPOINTS],
    aliases: [[u32; 2]; MOST_ENDPOINTS],
}

#[repr(C)]
struct Forecast {
    link: u32,
    count: u32,
    passages: *const [u64; 5],
}

#[repr(C)]
struct Sharing {
    programs_device: u32,
    programs_address: [u8; 4],
    owners: *const [u8; 4],
}

#[repr(C)]
#[derive(Default)]
struct RawContact {
    sender: [u8; 4],
    address: [u8; 16],
    port: u16,
    protocol: u16,
}

/// The destination of a SYN or a datagram.
#[derive(Clone, Copy, Debug)]
pub struct Contact {
    pub sender: Ipv4Addr,
    pub protocol: u8,
    pub to: SocketAddr,
}

/// What a link did with its last forecast, and how many connections it reset since the last recall.
#[repr(C)]
#[derive(Clone, Copy, Debug, Default)]
pub struct Usage {
    pub frames: u32,
    pub resets: u32,
}

/// It carries the frames of one cluster. Link `from * endpoints + to` connects two endpoints.
#[derive(Debug)]
pub struct Device {
    control: File,
    links: usize,
}

impl Device {
    /// Takes all frames of these network devices, which are in the namespace of the socket and lead to these
    /// addresses. An alias is a further address of the endpoint with that index. None except in the first process of an
    /// exact run.
    pub fn plug(
        socket: BorrowedFd<'_>,
        ends: &[(u32, Ipv4Addr)],
        aliases: &[(u32, Ipv4Addr)],
    ) -> io::Result<Option<Device>> {
        let Ok(control) = File::open("/dev/chaos-switch") else { return Ok(None) };
        let (socket, count) = (socket.as_raw_fd() as u32, ends.len() as u32);
        let table = |rows: &[(u32, Ipv4Addr)]| {
            let row = |(number, address): &(u32, Ipv4Addr)| [*number, address.to_bits().to_be()];
            std::array::from_fn(|index| rows.get(index).map_or([0; 2], row))
        };
        let mut plug = Plug { socket, count, endpoints: table(ends), aliases: table(aliases) };
        let device = Device { control, links: ends.len().pow(2) };
        // SAFETY: the kernel reads a `Plug`.
        unsafe { device.call(Request::Plug, &raw mut plug) }?;
        Ok(Some(device))
    }

    /// Lets these ports of localhost lead to the nodes with these addresses. The device and address are those of the
    /// client programs.
    pub fn share_localhost(
        &self,
        (device, address): (u32, Ipv4Addr),
        owners: &BTreeMap<u16, Ipv4Addr>,
    ) -> io::Result<()> {
        let mut table = vec![[0; 4]; 1 << u16::BITS];
        for (port, owner) in owners {
            table[usize::from(*port)] = owner.octets();
        }
        let mut sharing = Sharing {
            programs_device: device,
            programs_address: address.octets(),
            owners: table.as_ptr(),
        };
        // SAFETY: the kernel reads a `Sharing`, and an address for each port.
        unsafe { self.call(Request::Share, &raw mut sharing) }.map(drop)
    }

    /// Returns each contact of a cluster that shares its localhost once.
    pub fn next_contact(&self) -> io::Result<Option<Contact>> {
        let mut contact = RawContact::default();
        // SAFETY: the kernel writes a `RawContact`.
        let count = unsafe { self.call(Request::Contact, &raw mut contact) }?;
        Ok((count > 0).then(|| Contact {
            sender: contact.sender.into(),
            protocol: contact.protocol as u8,
            to: SocketAddr::new(Ipv6Addr::from(contact.address).to_canonical(), contact.port),
        }))
    }

    /// Waits until a link has a frame and has used up its forecast, and returns that link.
    pub fn starved(&self) -> io::Result<usize> {
        // SAFETY: it has no argument.
        unsafe { self.call::<()>(Request::Await, std::ptr::null_mut()) }
    }

    /// Says what happens to the next frames of a link. None drops a frame.
    pub fn forecast(&self, link: usize, passages: &[Option<Passage>]) -> io::Result<()> {
        let time = |time: Option<Nanos>| time.map_or(u64::MAX, |time| time.0);
        let words = |passage: &Option<Passage>| match *passage {
            Some(Passage { delay, hold, copy, bandwidth, resets }) => [
                delay.0,
                time(hold),
                time(copy),
                bandwidth.map_or(u64::MAX, u64::from),
                resets.into(),
            ],
            None => [u64::MAX; 5],
        };
        let passages: Vec<[u64; 5]> = passages.iter().map(words).collect();
        let (link, count) = (link as u32, passages.len() as u32);
        let mut forecast = Forecast { link, count, passages: passages.as_ptr() };
        // SAFETY: the kernel reads a `Forecast`, and as many passages as that has.
        unsafe { self.call(Request::Forecast, &raw mut forecast) }.map(drop)
    }

    /// Takes back all forecasts. Returns what each link did, and how many frames were lost for lack of room.
    pub fn recall(&self) -> io::Result<(Vec<Usage>, u64)> {
        let mut used = vec![Usage::default(); self.links];
        // SAFETY: the kernel writes a `Usage` for each link.
        let lost = unsafe { self.call(Request::Recall, used.as_mut_ptr()) }?;
        Ok((used, lost as u64))
    }

    unsafe fn call<T>(&self, request: Request, argument: *mut T) -> io::Result<usize> {
        loop {
            // SAFETY: the caller passes what the request needs.
            let result = unsafe { libc::ioctl(self.control.as_raw_fd(), request as _, argument) };
            match Errno::result(result) {
                Err(Errno::EINTR) => {}
                result => return Ok(result? as usize),
            }
        }
    }
}
