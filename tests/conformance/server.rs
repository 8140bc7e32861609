//! Runs a [`Node`] as a server that knows nothing of chaos: with UDP, files in `$CHAOS_DATA`, the date as its clock,
//! and a log. Faults reach it only through the kernel.

use chaos_node::{
    Action, Context, Disk, Nanos, NodeConfig, NodeId, Observation, Options, Reply, Request, Rng,
    Target, Ticket, Timer, decode, encode,
};
use nix::time::{ClockId, clock_gettime};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Write};
use std::net::{SocketAddr, UdpSocket};
use std::process::{self, ExitCode};
use std::time::Duration;

#[derive(Serialize, Deserialize)]
enum Datagram {
    Peer(NodeId, Vec<u8>),
    Request(Request),
}

fn time(clock: ClockId) -> Nanos {
    Duration::from(clock_gettime(clock).unwrap()).into()
}

fn variable(name: &str) -> String {
    std::env::var(name).expect(name)
}

/// Serves until its disk fails.
pub(crate) fn serve(target: &dyn Target, mutant: Option<&str>) -> ExitCode {
    std::env::set_current_dir(variable("CHAOS_DATA")).unwrap();
    let address = |ip: &str| format!("{ip}:{}", variable("CHAOS_PORT")).parse().unwrap();
    let peers: BTreeMap<NodeId, SocketAddr> =
        (1..).map(NodeId).zip(variable("CHAOS_IPS").split(',').map(address)).collect();
    let config = NodeConfig {
        id: variable("CHAOS_ID").parse().unwrap(),
        nodes: peers.keys().copied().collect(),
        mutant: mutant.map(str::to_owned),
        options: Options::default(),
    };
    let socket = UdpSocket::bind(peers[&config.id]).unwrap();
    let host = Host { config, socket, peers, timer: None, clients: Vec::new(), unsynced: None };
    let Err(error) = host.run(target);
    eprintln!("exiting: {error}");
    ExitCode::FAILURE
}

/// Supports one timer and one file.
struct Host {
    config: NodeConfig,
    socket: UdpSocket,
    peers: BTreeMap<NodeId, SocketAddr>,
    timer: Option<(Timer, Nanos)>,
    /// The address and sequence number of each ticket.
    clients: Vec<(SocketAddr, u64)>,
    unsynced: Option<File>,
}

impl Host {
    fn run(mut self, target: &dyn Target) -> io::Result<std::convert::Infallible> {
        let mut node = target.node(&self.config).unwrap();
        self.step(|ctx| node.start(ctx))?;
        File::open(".")?.sync_all()?;
        println!("listening");
        let mut buffer = vec![0; 1 << 16];
        loop {
            let now = time(ClockId::CLOCK_MONOTONIC);
            if let Some((timer, _)) = self.timer.take_if(|(_, due)| *due <= now) {
                self.step(|ctx| node.timeout(ctx, timer))?;
                continue;
            }
            self.socket.set_read_timeout(self.timer.map(|(_, due)| (due - now).into()))?;
            // A timeout, or EINTR after a pause.
            let Ok((length, sender)) = self.socket.recv_from(&mut buffer) else { continue };
            match decode(&buffer[..length]).unwrap() {
                Datagram::Peer(from, message) => self.step(|ctx| node.receive(ctx, from, &message)),
                Datagram::Request(request) => {
                    let ticket = Ticket(self.clients.len() as u64);
                    self.clients.push((sender, request.sequence));
                    self.step(|ctx| node.request(ctx, ticket, request))
                }
            }?;
        }
    }

    fn step(&mut self, call: impl FnOnce(&mut Context<'_>)) -> io::Result<()> {
        let (mut actions, rng) = (Vec::new(), &mut Rng::new(0));
        let (NodeConfig { id, nodes, .. }, now) = (&self.config, time(ClockId::CLOCK_REALTIME));
        call(&mut Context::new(*id, nodes, now, rng, &Files, &mut actions));
        actions.into_iter().try_for_each(|action| self.act(action))
    }

    fn act(&mut self, action: Action) -> io::Result<()> {
        match action {
            // A datagram may be lost.
            Action::Send { to, message } => {
                let datagram = encode(&Datagram::Peer(self.config.id, message));
                let _ = self.socket.send_to(&datagram, self.peers[&to]);
            }
            Action::Reply { ticket, reply } => {
                let (client, sequence) = self.clients[ticket.0 as usize];
                let _ = self.socket.send_to(&encode(&(sequence, reply)), client);
            }
            Action::Arm { timer, after } => {
                self.timer = Some((timer, time(ClockId::CLOCK_MONOTONIC) + after));
            }
            Action::Write { file, bytes } => {
                self.unsynced.insert(File::create(file)?).write_all(&bytes)?;
            }
            Action::Append { file, bytes } => {
                let file = File::options().create(true).append(true).open(file)?;
                self.unsynced.insert(file).write_all(&bytes)?;
            }
            Action::Sync => self.unsynced.take().map_or(Ok(()), |file| file.sync_all())?,
            Action::Observe(Observation::Note { text, .. }) => {
                let [time, clock] = [ClockId::CLOCK_MONOTONIC, ClockId::CLOCK_REALTIME].map(time);
                println!("{} {} {text}", time.0, clock.0);
            }
            Action::Observe(Observation::Role { role, .. }) => println!("role: {role:?}"),
            other => panic!("this host does not support {other:?}"),
        }
        Ok(())
    }
}

/// The working directory.
struct Files;

impl Disk for Files {
    fn read(&self, file: &str) -> Option<Vec<u8>> {
        fs::read(file).ok()
    }

    fn files(&self) -> Vec<String> {
        crate::cli_support::names(".".as_ref())
    }
}

/// The client program: sends each request until its node responds.
pub(crate) fn relay() -> ExitCode {
    let socket = UdpSocket::bind("0.0.0.0:0").unwrap();
    socket.set_read_timeout(Some(Duration::from_millis(100))).unwrap();
    let mut buffer = vec![0; 1 << 16];
    for (sequence, line) in (1..).zip(io::stdin().lines().map_while(Result::ok)) {
        let line: serde_json::Value = serde_json::from_str(&line).unwrap();
        let op = serde_json::from_value(line.clone()).unwrap();
        let request = Request { session: process::id().into(), sequence, op };
        let request = encode(&Datagram::Request(request));
        let reply = 'responded: loop {
            let _ = socket.send_to(&request, line["address"].as_str().unwrap());
            while let Ok(length) = socket.recv(&mut buffer) {
                let (of, reply): (u64, Reply) = decode(&buffer[..length]).unwrap();
                if of == sequence {
                    break 'responded reply;
                }
            }
        };
        let mut response = serde_json::to_value(reply).unwrap();
        response["id"] = line["id"].clone();
        println!("{response}");
    }
    ExitCode::SUCCESS
}
