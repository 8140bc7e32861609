//! What the network does to messages.

use crate::stage::{Arrival, Ear, beacons, cast, eventually, links};
use chaos::network::{Endpoint, LinkParams, Ppm};
use chaos_cli::host::true_time;
use chaos_cli::process::{Arena, Arenas};
use chaos_node::{Nanos, NodeId};
use std::io::{ErrorKind, Read, Write};
use std::net::TcpStream;
use std::thread::sleep;
use std::time::Duration;

const N1: Endpoint = Endpoint(0);
const N2: Endpoint = Endpoint(1);

pub(crate) fn a_cut_is_one_way(arenas: &Arenas) {
    let arena = arenas.acquire(links(3)).expect("an arena");
    let mut nodes = beacons(&arena, 3, Duration::from_millis(1));
    for (_, ear) in &mut nodes {
        ear.wait(100);
    }
    arena.with_links(|links, _| links.cut(0, N1, N2));
    let cut = true_time();
    let mut heard = [Vec::new(), Vec::new(), Vec::new()];
    eventually("the other links deliver", || {
        for (heard, (_, ear)) in heard.iter_mut().zip(&mut nodes) {
            heard.extend(ear.arrivals().into_iter().filter(|one| one.sent > cut));
        }
        [(0, 2), (2, 1), (1, 3)].iter().all(|&(to, node)| from(&heard[to], node) > 100)
    });
    assert_eq!(from(&heard[1], 1), 0, "n2 receives nothing from n1");
    arena.with_links(|links, _| links.lift(0));
    eventually("n2 receives from n1 again", || from(&nodes[1].1.arrivals(), 1) > 0);
    let effect = arena.with_links(|links, _| links.effect(0));
    assert!(effect.dropped > 20, "{effect}");
}

pub(crate) fn no_delayed_frame_is_early(arenas: &Arenas) {
    let arena = arenas.acquire(links(2)).expect("an arena");
    let delay = Nanos::from_millis(20);
    let slow = LinkParams { delay, ..LinkParams::default() };
    arena.with_links(|links, _| links.degrade(0, N1, N2, slow));
    let mut nodes = beacons(&arena, 2, Duration::from_millis(2));
    assert!(nodes[1].1.receive(500).iter().all(|one| one.took >= delay));
}

pub(crate) fn as_configured(arenas: &Arenas) {
    let arena = arenas.acquire(links(2)).expect("an arena");
    let bad = LinkParams {
        loss: Ppm(300_000),
        duplicate: Ppm(100_000),
        reorder: Ppm(100_000),
        hold: Nanos::from_millis(50),
        ..LinkParams::default()
    };
    arena.with_links(|links, _| links.degrade(0, N1, N2, bad));
    let mut nodes = beacons(&arena, 2, Duration::from_millis(1));
    let heard = nodes[1].1.receive(1_500);
    let effect = arena.with_links(|links, _| links.effect(0));
    println!("{} received; {effect}", heard.len());
    let mut numbers: Vec<u64> = heard.iter().map(|one| one.number).collect();
    assert!(!numbers.is_sorted(), "some overtake");
    numbers.sort_unstable();
    numbers.dedup();
    // n1 may have begun before n2 listened.
    let sent = numbers[numbers.len() - 1] - numbers[0] + 1;
    let copies = heard.len() - numbers.len();
    assert!(
        (550..850).contains(&(numbers.len() as u64 * 1_000 / sent)),
        "{} of {sent}",
        numbers.len()
    );
    assert!(copies > 10, "{copies} copies");
}

/// After a long cut, a connection works again. `benches/network.rs` measures how soon.
pub(crate) fn streams_recover(arenas: &Arenas) {
    let arena = arenas.acquire(links(2)).expect("an arena");
    let far = arena.addresses(NodeId(2)).peer_address.to_string();
    let _echo = cast(&arena, 2, &["echo", &far]);
    let mut ping = cast(&arena, 1, &["ping", &far, "1000000000"]);
    let mut ear = Ear::new(ping.take_stdout().expect("its first time"));
    ear.wait(100);
    arena.with_links(|links, _| links.cut(0, N1, N2));
    sleep(Duration::from_secs(5));
    ear.lines();
    arena.with_links(|links, _| links.lift(0));
    ear.wait(1);
}

/// The kernel carries TCP until a fault begins, and again after it. It needs `sch_ingress`, `cls_u32` and `act_mirred`.
pub(crate) fn healthy_links_bypass_the_switch(arenas: &Arenas) {
    let arena = arenas.acquire(links(2)).expect("an arena");
    let far = arena.addresses(NodeId(2)).peer_address.to_string();
    let _echo = cast(&arena, 2, &["echo", &far]);
    let mut ping = cast(&arena, 1, &["ping", &far, "1000000000"]);
    let mut ear = Ear::new(ping.take_stdout().expect("its first time"));
    let switched = || arena.with_links(|links, _| links.totals().delivered);
    ear.wait(100);
    assert_eq!(switched(), 0);
    assert!(arena.with_traffic(|links| links.totals().delivered) >= 200);

    let slow = LinkParams { delay: Nanos::from_millis(20), ..LinkParams::default() };
    arena.with_links(|links, _| links.degrade(0, N1, N2, slow));
    eventually("the fault delays the open connection", || {
        ear.lines();
        arena.with_links(|links, _| links.effect(0).delayed) > 3
    });
    arena.with_links(|links, _| links.lift(0));
    ear.lines();
    let before = switched();
    ear.wait(200);
    assert!(switched() - before < 100, "the healed link is bypassed again");

    drop(arena);
    let next = arenas.acquire(links(2)).expect("an arena");
    assert!(next.with_traffic(|links| links.totals().delivered) < 100, "nothing is counted twice");
}

/// A cut between nodes does not affect clients.
pub(crate) fn clients_reach_nodes(arenas: &Arenas) {
    let arena = arenas.acquire(links(2)).expect("an arena");
    arena.with_links(|links, _| links.cut(0, N1, N2));
    let address = arena.addresses(NodeId(2)).client_address.to_string();
    let _echo = cast(&arena, 2, &["echo", &address]);
    let mut stream = connected(&arena, NodeId(2));
    for round in 0..=u8::MAX {
        let mut echo = [0; 64];
        stream.write_all(&[round; 64]).expect("a connection");
        stream.read_exact(&mut echo).expect("an answer");
        assert_eq!(echo, [round; 64]);
    }
}

/// Connects as soon as the node listens.
fn connected(arena: &Arena, node: NodeId) -> TcpStream {
    let mut found = None;
    eventually("a client connects", || {
        let Ok(stream) = arena.connect(node) else { return false };
        sleep(Duration::from_millis(5));
        let fine = matches!(stream.take_error(), Ok(None)) && stream.peer_addr().is_ok();
        found = fine.then_some(stream);
        fine
    });
    let stream = found.expect("it was found");
    stream.set_nonblocking(false).expect("a socket");
    stream
}

/// n1 sends the same message again and again through a relay to n2, which sends it back.
pub(crate) fn relays_obey_the_links(arenas: &Arenas) {
    assert_eq!(arenas.loopback(), Some("it was asked for"));
    let arena = arenas.acquire(links(2)).expect("an arena");
    let listens = arena.addresses(NodeId(2)).peer_address.to_string();
    let _echo = cast(&arena, 2, &["echo", &listens]);
    let relay = arena.addresses(NodeId(1)).peers[&NodeId(2)];
    let mut stream = dial(relay);
    stream.set_read_timeout(Some(Duration::from_secs(60))).expect("a socket");
    let straight = exchange(&mut stream).expect("an answer");
    let slow = LinkParams { delay: Nanos::from_millis(40), ..LinkParams::default() };
    arena.with_links(|links, _| links.degrade(0, N1, N2, slow));
    let slowed = exchange(&mut stream).expect("an answer");
    arena.with_links(|links, _| links.lift(0));
    arena.with_links(|links, _| links.cut(1, N2, N1));
    stream.set_read_timeout(Some(Duration::from_millis(300))).expect("a socket");
    assert_eq!(exchange(&mut stream), None, "the answer is cut off");
    eventually("it is dropped", || arena.with_links(|links, _| links.effect(1).dropped) > 0);
    stream.set_read_timeout(Some(Duration::from_secs(60))).expect("a socket");
    arena.with_links(|links, _| links.lift(1));
    let healed = exchange(&mut stream).expect("an answer");
    println!("{straight}, delayed {slowed}, healed {healed}");
    assert!(slowed >= Nanos::from_millis(40));
    assert_eq!(arena.with_links(|links, _| links.effect(1).dropped), 1);
}

/// Retries until n2 listens. Before that, the relay closes the connection.
fn dial(relay: std::net::SocketAddr) -> TcpStream {
    let mut found = None;
    eventually("the relay reaches its node", || {
        let Ok(mut stream) = TcpStream::connect(relay) else { return false };
        let fine = exchange(&mut stream).is_some();
        found = fine.then_some(stream);
        fine
    });
    found.expect("it was found")
}

/// The time until the answer, if there is one.
fn exchange(stream: &mut TcpStream) -> Option<Nanos> {
    let start = true_time();
    let message = [3, 0, 0, 0, b'a', b'b', b'c'];
    stream.write_all(&message).ok()?;
    let mut answer = [0; 7];
    match stream.read_exact(&mut answer) {
        Ok(()) => assert_eq!(answer, message),
        Err(error) if error.kind() == ErrorKind::WouldBlock => return None,
        Err(_) => return None,
    }
    Some(true_time() - start)
}

fn from(heard: &[Arrival], node: u16) -> usize {
    heard.iter().filter(|one| one.from == node).count()
}
