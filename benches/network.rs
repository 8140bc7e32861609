//! Measures the network between nodes in namespaces: `cargo bench --bench network`.

#![allow(clippy::disallowed_methods, reason = "it measures real processes and sockets")]

#[path = "../tests/process_world/nodes.rs"]
mod nodes;
#[allow(dead_code, reason = "the tests use the rest")]
#[path = "../tests/process_world/stage.rs"]
mod stage;

use chaos::network::{Endpoint, LinkParams};
use chaos_cli::host::true_time;
use chaos_cli::process::{Arena, Arenas, Isolation, cpu_time, enter};
use chaos_node::{Nanos, NodeId};
use stage::{Ear, beacons, cast, links};
use std::process::ExitCode;
use std::thread::sleep;
use std::time::Duration;

fn main() -> ExitCode {
    let args: Vec<String> = std::env::args().skip(1).collect();
    if let ["node", part, ref rest @ ..] = args.iter().map(String::as_str).collect::<Vec<_>>()[..] {
        return nodes::play(part, rest);
    }
    let arenas = enter(Isolation::Namespaces, None).unwrap_or_else(|error| panic!("{error}"));
    setup(&arenas);
    latency(&arenas);
    delay(&arenas);
    recovery(&arenas);
    throughput(&arenas);
    many_clusters(&arenas);
    ExitCode::SUCCESS
}

fn setup(arenas: &Arenas) {
    let round = || {
        let start = true_time();
        let _held: Vec<_> = (0..10).map(|_| arenas.acquire(links(5)).expect("an arena")).collect();
        (true_time() - start) / 10
    };
    let (made, reused) = (round(), round());
    println!("an arena is made in {} us, reused in {} us", made.0 / 1_000, reused.0 / 1_000);
}

fn latency(arenas: &Arenas) {
    let arena = arenas.acquire(links(2)).expect("an arena");
    let far = arena.addresses(NodeId(2)).peer_address.to_string();
    let _echo = cast(&arena, 2, &["echo", &far]);
    let across = round_trip(&arena, 1, &far);
    let near = format!("127.0.0.1:{}", 9_000);
    let _echo = cast(&arena, 2, &["echo", &near]);
    let within = round_trip(&arena, 2, &near);
    println!("{} us across the switch, {} us within a node", across / 1_000, within / 1_000);
}

fn round_trip(arena: &Arena, node: u16, target: &str) -> u64 {
    let mut ping = cast(arena, node, &["ping", target, "5000"]);
    let mut ear = Ear::new(ping.take_stdout().expect("its first time"));
    let mut times: Vec<u64> = ear.wait(5_000).iter().filter_map(|line| line.parse().ok()).collect();
    percentile(&mut times, 50)
}

/// How late delayed frames are, beside the latency of the opposite link, which has no delay.
fn delay(arenas: &Arenas) {
    let arena = arenas.acquire(links(2)).expect("an arena");
    let slow = LinkParams { delay: Nanos::from_millis(20), ..LinkParams::default() };
    arena.with_links(|links, _| links.degrade(0, Endpoint(0), Endpoint(1), slow));
    let mut nodes = beacons(&arena, 2, Duration::from_millis(2));
    let [plain, late] = [(0, Nanos::ZERO), (1, slow.delay)].map(|(node, delay)| {
        let arrivals = nodes[node].1.receive(500);
        percentile(&mut arrivals.iter().map(|one| (one.took - delay).0).collect::<Vec<_>>(), 50)
    });
    let ratio = late as f64 / plain as f64;
    println!("delayed frames are {} us late, {ratio:.1} times the latency of others", late / 1_000);
}

/// TCP backs off during a cut.
fn recovery(arenas: &Arenas) {
    const CUT: Duration = Duration::from_secs(5);
    let arena = arenas.acquire(links(2)).expect("an arena");
    let far = arena.addresses(NodeId(2)).peer_address.to_string();
    let _echo = cast(&arena, 2, &["echo", &far]);
    let mut ping = cast(&arena, 1, &["ping", &far, "1000000000"]);
    let mut ear = Ear::new(ping.take_stdout().expect("its first time"));
    ear.wait(100);
    arena.with_links(|links, _| links.cut(0, Endpoint(0), Endpoint(1)));
    sleep(CUT);
    ear.lines();
    arena.with_links(|links, _| links.lift(0));
    let healed = true_time();
    ear.wait(1);
    let ratio = (true_time() - healed).as_secs_f64() / CUT.as_secs_f64();
    println!("a connection needs {ratio:.2} times the length of its cut to work again");
}

fn throughput(arenas: &Arenas) {
    const BYTES: u64 = 100_000_000;
    let arena = arenas.acquire(links(2)).expect("an arena");
    let target = arena.addresses(NodeId(2)).peer_address.to_string();
    let mut sink = cast(&arena, 2, &["sink", &target]);
    let mut ear = Ear::new(sink.take_stdout().expect("its first time"));
    let _pour = cast(&arena, 1, &["pour", &target, &BYTES.to_string()]);
    let line = ear.wait(1).remove(0);
    let (bytes, nanos) = line.split_once(' ').expect("two numbers");
    let nanos: u64 = nanos.parse().expect("a number");
    assert_eq!(bytes, BYTES.to_string());
    println!("{} MB/s, {} frames lost for want of room", BYTES * 1_000 / nanos, arena.lost());
}

/// Twenty clusters of five, each node sending to each other one every 10 ms: 40 000 frames a
/// second.
fn many_clusters(arenas: &Arenas) {
    const FOR: Duration = Duration::from_secs(3);
    let held: Vec<_> = (0..20).map(|_| arenas.acquire(links(5)).expect("an arena")).collect();
    let begin = |arena: &Arena| beacons(arena, 5, Duration::from_millis(10));
    let start = true_time();
    let nodes: Vec<_> = held.iter().flat_map(begin).collect();
    println!("{} nodes started in {} ms", nodes.len(), (true_time() - start).as_millis());
    sleep(Duration::from_millis(200));
    let (start, before) = (true_time(), carried(&held));
    let tester = cpu_time();
    sleep(FOR);
    let (took, frames) = (true_time() - start, carried(&held) - before);
    let tester = cpu_time() - tester;
    let cpu: Nanos = nodes.iter().map(|(node, _)| node.cpu()).sum();
    let overflows: u64 = held.iter().map(Arena::lost).sum();
    println!(
        "{} frames/s, {} ns each; tester {tester} of CPU, nodes {cpu}; {overflows} lost",
        frames * 1_000_000_000 / took.0,
        tester.0 / frames.max(1)
    );
}

fn carried(arenas: &[Arena]) -> u64 {
    arenas.iter().map(|arena| arena.with_traffic(|links| links.totals().delivered)).sum()
}

/// The value below which so many percent of the values are.
fn percentile(values: &mut [u64], percent: usize) -> u64 {
    values.sort_unstable();
    values[(values.len() - 1) * percent / 100]
}
