//! Shared parts of the scenes.

use chaos::network::{LinkParams, Links};
use chaos_cli::host::true_time;
use chaos_cli::process::{Arena, Arenas, Isolation, Kind, NodeCommand, NodeProcess, enter};
use chaos_node::{Nanos, NodeId};
use std::fs::File;
use std::io::Read;
use std::os::fd::OwnedFd;
use std::path::PathBuf;
use std::process::ExitCode;
use std::thread::sleep;
use std::time::Duration;

/// An environment variable that marks a tester and all its nodes.
pub(crate) const MARK: &str = "CHAOS_TEST_MARK";

/// How the nodes of a scene are isolated, and the scene itself.
#[derive(Clone, Copy)]
pub(crate) enum Scene {
    On(Isolation, fn(&Arenas)),
    Alone(fn()),
}

/// Runs one scene in this process.
pub(crate) fn play(scene: Scene) -> ExitCode {
    match scene {
        Scene::Alone(scene) => scene(),
        Scene::On(isolation, scene) => {
            scene(&enter(isolation, None).unwrap_or_else(|error| panic!("{error}")));
        }
    }
    ExitCode::SUCCESS
}

/// A temporary folder.
pub(crate) fn folder() -> tempfile::TempDir {
    tempfile::tempdir().expect("a folder")
}

/// Perfect links.
pub(crate) fn links(nodes: u16) -> Links {
    Links::new(usize::from(nodes) + 1, LinkParams::default(), 1)
}

/// Starts a node: a part of `nodes.rs` with its arguments.
pub(crate) fn cast(arena: &Arena, node: u16, words: &[&str]) -> NodeProcess {
    let program = std::env::current_exe().expect("a test knows its program");
    arena.spawn(NodeId(node), &command(program, words)).expect("a node")
}

fn command(program: PathBuf, words: &[&str]) -> NodeCommand {
    let args = ["node"].iter().chain(words).map(|word| (*word).into()).collect();
    let mark = std::env::var_os(MARK).map(|mark| (MARK.into(), mark));
    let env = mark.into_iter().collect();
    NodeCommand { args, env, ..NodeCommand::new(program, Kind::Hosted) }
}

/// A datagram that arrived: its sender (the last number of its address), its number, how long it
/// took.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Arrival {
    pub(crate) from: u16,
    pub(crate) number: u64,
    pub(crate) sent: Nanos,
    pub(crate) took: Nanos,
}

/// Nodes that send datagrams to each other all the time.
pub(crate) fn beacons(arena: &Arena, nodes: u16, pause: Duration) -> Vec<(NodeProcess, Ear)> {
    let beacon = |node| {
        let addresses = arena.addresses(NodeId(node));
        let (own, pause) = (addresses.peer_address.to_string(), pause.as_micros().to_string());
        let peers: Vec<String> = addresses.peers.values().map(ToString::to_string).collect();
        let mut words = vec!["beacon", &own, &pause];
        words.extend(peers.iter().map(String::as_str));
        let mut process = cast(arena, node, &words);
        let ear = Ear::new(process.take_stdout().expect("its first time"));
        (process, ear)
    };
    (1..=nodes).map(beacon).collect()
}

/// Reads the lines that a node prints, without blocking.
pub(crate) struct Ear {
    pipe: File,
    text: String,
}

impl Ear {
    pub(crate) fn new(pipe: OwnedFd) -> Ear {
        Ear { pipe: pipe.into(), text: String::new() }
    }

    /// The complete lines since the last call.
    pub(crate) fn lines(&mut self) -> Vec<String> {
        let mut bytes = [0; 1 << 16];
        while let Ok(count @ 1..) = self.pipe.read(&mut bytes) {
            self.text.push_str(&String::from_utf8_lossy(&bytes[..count]));
        }
        let end = self.text.rfind('\n').map_or(0, |at| at + 1);
        let rest = self.text.split_off(end);
        let whole = std::mem::replace(&mut self.text, rest);
        whole.lines().map(str::to_owned).collect()
    }

    /// The arrivals since the last call.
    pub(crate) fn arrivals(&mut self) -> Vec<Arrival> {
        self.lines().iter().map(|line| arrival(line)).collect()
    }

    /// Waits for so many arrivals.
    pub(crate) fn receive(&mut self, count: usize) -> Vec<Arrival> {
        self.wait(count).iter().map(|line| arrival(line)).collect()
    }

    /// Waits for so many lines.
    pub(crate) fn wait(&mut self, count: usize) -> Vec<String> {
        let mut lines = Vec::new();
        eventually("the node prints", || {
            lines.append(&mut self.lines());
            lines.len() >= count
        });
        lines
    }
}

fn arrival(line: &str) -> Arrival {
    let mut fields = line.split([' ', '.']).rev().map(|field| field.parse().expect("a number"));
    let mut next = || fields.next().expect("a field");
    let (took, sent, number) = (Nanos(next()), Nanos(next()), next());
    Arrival { from: next() as u16, number, sent, took }
}

/// Waits until a condition holds, at most two minutes.
pub(crate) fn eventually(what: &str, mut holds: impl FnMut() -> bool) {
    let end = true_time() + Nanos::from_secs(120);
    while !holds() {
        assert!(true_time() < end, "this never happened: {what}");
        sleep(Duration::from_millis(1));
    }
}
