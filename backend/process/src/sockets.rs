//! The TCP sockets of a node's processes.

use crate::container::NAME_SERVER;
use chaos_backend_switch::loopback::is_placeholder;
use chaos_backend_sys::process::PidFd;
use nix::errno::Errno;
use socket2::{Socket, Type};
use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::time::Duration;

/// The addresses on which anything but our name server listens in the network namespace of a process.
pub(crate) fn listeners(pid: i32) -> BTreeSet<SocketAddr> {
    sockets(pid, "tcp")
        .lines()
        .filter_map(listener)
        .filter(|it| *it != (NAME_SERVER, 53).into())
        .collect()
}

/// Those that these processes have open. They are in one network namespace.
pub(crate) fn own_listeners(pids: &[i32]) -> BTreeSet<SocketAddr> {
    let files = pids.iter().flat_map(|pid| fs::read_dir(format!("/proc/{pid}/fd"))).flatten();
    let open: BTreeSet<_> = files.flatten().flat_map(|file| fs::read_link(file.path())).collect();
    let is_own = |row: &&str| {
        let inode = row.split_whitespace().nth(9).unwrap_or_default();
        open.contains(Path::new(&format!("socket:[{inode}]")))
    };
    let table = pids.first().map_or_default(|pid| sockets(*pid, "tcp"));
    table.lines().filter(is_own).filter_map(listener).collect()
}

/// One end of a TCP connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Connection {
    local: SocketAddr,
    remote: SocketAddr,
}

impl Connection {
    /// Its other end.
    pub(crate) fn reversed(self) -> Connection {
        Connection { local: self.remote, remote: self.local }
    }
}

/// The established connections in the network namespace of a process, without those to its own loopback device.
pub(crate) fn connections(pid: i32) -> BTreeSet<Connection> {
    const ESTABLISHED: &str = "01";
    let connection = |row: &str| {
        let fields: Vec<&str> = row.split_whitespace().collect();
        let [_, local, remote, ESTABLISHED, ..] = fields[..] else { return None };
        let (local, remote) = (address(local)?, address(remote)?);
        (!remote.ip().is_loopback()).then_some(Connection { local, remote })
    };
    sockets(pid, "tcp").lines().filter_map(connection).collect()
}

/// Whether anything has bound this UDP port in the network namespace of a process.
pub(crate) fn has_udp_port(pid: i32, port: u16) -> bool {
    let has_port = |local: &str| local.ends_with(&format!(":{port:04X}"));
    sockets(pid, "udp").lines().filter_map(|row| row.split_whitespace().nth(1)).any(has_port)
}

/// How many TCP segments were sent in the network namespace of a process, without retransmissions.
pub(crate) fn segments_sent(pid: i32) -> Option<u64> {
    let counters = fs::read_to_string(format!("/proc/{pid}/net/snmp")).ok()?;
    let mut rows =
        counters.lines().filter(|row| row.starts_with("Tcp:")).map(str::split_whitespace);
    rows.next()?.zip(rows.next()?).find(|(name, _)| *name == "OutSegs")?.1.parse().ok()
}

/// The kernel's tables of a protocol's sockets, for IPv4 and IPv6.
fn sockets(pid: i32, protocol: &str) -> String {
    let table = |suffix| fs::read_to_string(format!("/proc/{pid}/net/{protocol}{suffix}"));
    table("").unwrap_or_default() + &table("6").unwrap_or_default()
}

/// Reads `0: 0100007F:2329 00000000:0000 0A …`.
fn listener(row: &str) -> Option<SocketAddr> {
    const LISTEN: &str = "0A";
    let fields: Vec<&str> = row.split_whitespace().collect();
    let [_, local, _, LISTEN, _, _, _, _, _, inode, ..] = fields[..] else { return None };
    if inode.parse().is_ok_and(is_placeholder) {
        return None;
    }
    address(local)
}

/// Reads `0100007F:2329`. The IP address is printed as words in the machine's byte order.
fn address(field: &str) -> Option<SocketAddr> {
    let (address, port) = field.split_once(':')?;
    let word =
        |at: usize| Some(u32::from_str_radix(address.get(at..at + 8)?, 16).ok()?.to_ne_bytes());
    let ip = match address.len() {
        8 => IpAddr::from(word(0)?),
        _ => IpAddr::from(
            <[u8; 16]>::try_from([word(0)?, word(8)?, word(16)?, word(24)?].concat()).ok()?,
        ),
    };
    Some(SocketAddr::new(ip.to_canonical(), u16::from_str_radix(port, 16).ok()?))
}

/// Makes the kernel forget the connections of a stopped process when it exits. Otherwise it would keep them, and
/// retransmit their FIN and unsent data until the peer responds. It sends one RST for each instead.
pub(crate) fn abort_on_exit(pid: i32) -> io::Result<()> {
    let process = match PidFd::open(pid) {
        Err(Errno::ESRCH) => return Ok(()),
        process => process?,
    };
    for entry in fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten() {
        let is_socket =
            fs::read_link(entry.path()).is_ok_and(|it| it.to_string_lossy().starts_with("socket:"));
        let number = entry.file_name().to_str().and_then(|name| name.parse::<i32>().ok());
        let Some(number) = number.filter(|_| is_socket) else { continue };
        let socket = match process.duplicate(number) {
            Err(Errno::ESRCH | Errno::EBADF) => continue,
            copy => Socket::from(copy?),
        };
        if socket.r#type()? == Type::STREAM {
            socket.set_linger(Some(Duration::ZERO))?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::listeners;
    use std::net::{TcpListener, TcpStream};

    #[test]
    fn only_listening_sockets_are_found() {
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        let client = TcpStream::connect(server.local_addr().unwrap()).unwrap();
        let found = listeners(std::process::id() as i32);
        assert!(found.contains(&server.local_addr().unwrap()), "{found:?}");
        assert!(!found.contains(&client.local_addr().unwrap()), "{found:?}");
    }
}
