//! The fault `dns` on one node.
//!
//! Nodes resolve each other through `/etc/hosts`. The fault comments those lines out, so resolvers ask the name server
//! on `localhost`, which is ours. Some cache the file for seconds, so the server stays after the fault, and then responds
//! with the right addresses.

use chaos::faults::dns::DnsFailure;
use chaos::world::troubles::Harm;
use simple_dns::rdata::RData;
use simple_dns::{CLASS, Packet, PacketFlag, QTYPE, RCODE, ResourceRecord, TYPE};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4, UdpSocket};
use std::path::PathBuf;

pub(super) const SERVER: SocketAddr = SocketAddr::V4(SocketAddrV4::new(Ipv4Addr::LOCALHOST, 53));

/// What a hidden line of the file begins with.
const HIDDEN: &str = "#dns ";
/// Queries that wait, and queries that are read at a time.
const MOST_QUERIES: usize = 256;

pub(super) struct NameServer {
    socket: UdpSocket,
    hosts: PathBuf,
    /// The addresses of the other nodes.
    others: Vec<Ipv4Addr>,
    /// The last one counts.
    faults: Vec<(usize, DnsFailure)>,
    waiting: Vec<(Vec<u8>, SocketAddr)>,
    /// Whether a fault has hit a lookup since the node's last start.
    pub(super) has_failed: bool,
}

impl NameServer {
    pub(super) fn new(
        socket: UdpSocket,
        hosts: PathBuf,
        others: Vec<Ipv4Addr>,
    ) -> io::Result<NameServer> {
        socket.set_nonblocking(true)?;
        Ok(NameServer {
            socket,
            hosts,
            others,
            faults: Vec::new(),
            waiting: Vec::new(),
            has_failed: false,
        })
    }

    pub(super) fn inject(&mut self, fault: usize, failure: DnsFailure) -> io::Result<()> {
        self.faults.push((fault, failure));
        self.write_hosts()
    }

    pub(super) fn lift(&mut self, fault: usize) -> io::Result<()> {
        let lifted = self.faults.extract_if(.., |(own, _)| *own == fault).count();
        if lifted > 0 { self.write_hosts() } else { Ok(()) }
    }

    pub(super) fn is_faulty(&self) -> bool {
        !self.faults.is_empty()
    }

    /// Hides the other nodes, or shows them. The file is mounted and in use, so it is overwritten and never shrinks.
    pub(super) fn write_hosts(&self) -> io::Result<()> {
        let old = self.read_hosts()?;
        let line = |line: &str| {
            let line = line.trim_start_matches(HIDDEN);
            let mark = if self.is_faulty() && self.other_in(line).is_some() { HIDDEN } else { "" };
            [mark, line, "\n"].concat()
        };
        let new: String = old.trim_end().lines().map(line).collect();
        let padding = "\n".repeat(old.len().saturating_sub(new.len()));
        File::options().write(true).open(&self.hosts)?.write_all((new + &padding).as_bytes())
    }

    fn read_hosts(&self) -> io::Result<String> {
        Ok(String::from_utf8_lossy(&fs::read(&self.hosts)?).into_owned())
    }

    fn other_in(&self, line: &str) -> Option<Ipv4Addr> {
        line.split_whitespace().next()?.parse().ok().filter(|address| self.others.contains(address))
    }

    /// Responds to the queries that need not wait.
    pub(super) fn serve(&mut self, harm: &mut BTreeMap<usize, Harm>) {
        let (mut queries, mut buffer) = (std::mem::take(&mut self.waiting), [0; 1500]);
        let old = queries.len();
        let next = || {
            self.socket
                .recv_from(&mut buffer)
                .ok()
                .map(|(length, from)| (buffer[..length].to_vec(), from))
        };
        queries.extend(std::iter::from_fn(next).take(MOST_QUERIES));
        let hosts =
            if queries.is_empty() { String::new() } else { self.read_hosts().unwrap_or_default() };
        for (index, (bytes, from)) in queries.into_iter().enumerate() {
            let Ok(query) = Packet::parse(&bytes) else { continue };
            let name = query.questions.first().map(|it| it.qname.to_string()).unwrap_or_default();
            let mut addresses = self.addresses(&hosts, &name);
            let fault = self.faults.last().filter(|_| !addresses.is_empty());
            self.has_failed |= fault.is_some();
            match fault {
                Some((fault, DnsFailure::Hang)) => {
                    harm.entry(*fault).or_default().delayed_lookups += u64::from(index >= old);
                    self.waiting.push((bytes.clone(), from));
                    continue;
                }
                Some((fault, DnsFailure::Fail)) => {
                    harm.entry(*fault).or_default().failed_lookups += 1;
                    addresses.clear();
                }
                None => {}
            }
            let _ =
                response(query, &addresses).map(|response| self.socket.send_to(&response, from));
        }
        self.waiting.drain(..self.waiting.len().saturating_sub(MOST_QUERIES));
    }

    fn addresses(&self, hosts: &str, name: &str) -> Vec<Ipv4Addr> {
        let lines = hosts.lines().map(|line| line.trim_start_matches(HIDDEN));
        let has_name =
            |line: &&str| line.split_whitespace().skip(1).any(|it| it.eq_ignore_ascii_case(name));
        lines.filter(has_name).filter_map(|line| self.other_in(line)).collect()
    }
}

/// SERVFAIL if there is no address.
fn response(query: Packet<'_>, addresses: &[Ipv4Addr]) -> Option<Vec<u8>> {
    let question = query.questions.first()?.clone();
    let mut response = query.into_reply();
    response.set_flags(PacketFlag::RECURSION_DESIRED | PacketFlag::RECURSION_AVAILABLE);
    if addresses.is_empty() {
        *response.rcode_mut() = RCODE::ServerFailure;
    } else if question.qtype == QTYPE::TYPE(TYPE::A) {
        let record = |it: &Ipv4Addr| {
            ResourceRecord::new(question.qname.clone(), CLASS::IN, 0, RData::A((*it).into()))
        };
        response.answers = addresses.iter().map(record).collect();
    }
    response.build_bytes_vec_compressed().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use simple_dns::{Name, Question};

    #[test]
    fn a_lookup_fails_or_waits_and_then_succeeds() {
        let (file, other) = (tempfile::NamedTempFile::new().unwrap(), Ipv4Addr::new(10, 0, 0, 2));
        let hosts = "127.0.0.1 localhost\n10.0.0.1 app\n10.0.0.2 db\n";
        fs::write(&file, hosts).unwrap();
        let [socket, client] = [(); 2].map(|()| UdpSocket::bind("127.0.0.1:0").unwrap());
        client.connect(socket.local_addr().unwrap()).unwrap();
        let (mut server, mut harm) =
            (NameServer::new(socket, file.path().into(), vec![other]).unwrap(), BTreeMap::new());
        let mut query = Packet::new_query(7);
        query.questions.push(Question::new(
            Name::new("db").unwrap(),
            TYPE::A.into(),
            CLASS::IN.into(),
            false,
        ));
        for (fault, failure, answers) in [(0, DnsFailure::Fail, 0), (1, DnsFailure::Hang, 1)] {
            server.inject(fault, failure).unwrap();
            assert_eq!(
                fs::read_to_string(&file).unwrap().trim_end(),
                hosts.replace("10.0.0.2", "#dns 10.0.0.2").trim_end()
            );
            client.send(&query.build_bytes_vec().unwrap()).unwrap();
            while !harm.contains_key(&fault) {
                server.serve(&mut harm);
            }
            server.lift(fault).unwrap();
            server.serve(&mut harm);
            let mut buffer = [0; 512];
            let length = client.recv(&mut buffer).unwrap();
            let response = Packet::parse(&buffer[..length]).unwrap();
            assert_eq!((response.id(), response.answers.len()), (7, answers));
            assert_eq!(response.rcode() == RCODE::ServerFailure, answers == 0);
            assert_eq!(fs::read_to_string(&file).unwrap().trim_end(), hosts.trim_end());
        }
    }
}
