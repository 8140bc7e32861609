//! The network between nodes under load. `benches/network.rs` measures its speed.

use crate::stage::{Ear, beacons, cast, eventually, links};
use chaos_cli::process::Arenas;
use chaos_node::NodeId;
use std::collections::BTreeSet;
use std::time::Duration;

pub(crate) fn arenas_are_reused(arenas: &Arenas) {
    let round = || {
        let held: Vec<_> = (0..10).map(|_| arenas.acquire(links(5)).expect("an arena")).collect();
        held.iter().map(|arena| arena.data_dir(NodeId(1))).collect::<BTreeSet<_>>()
    };
    let (first, second) = (round(), round());
    assert_eq!(first.len(), 10);
    assert_eq!(first, second);
}

pub(crate) fn a_large_stream_arrives_whole(arenas: &Arenas) {
    const BYTES: &str = "20000000";
    let arena = arenas.acquire(links(2)).expect("an arena");
    let target = arena.addresses(NodeId(2)).peer_address.to_string();
    let mut sink = cast(&arena, 2, &["sink", &target]);
    let mut ear = Ear::new(sink.take_stdout().expect("its first time"));
    let _pour = cast(&arena, 1, &["pour", &target, BYTES]);
    assert_eq!(ear.wait(1)[0].split(' ').next(), Some(BYTES));
}

/// In twenty clusters of five, every node receives datagrams from all its peers.
pub(crate) fn many_clusters_run_at_once(arenas: &Arenas) {
    let held: Vec<_> = (0..20).map(|_| arenas.acquire(links(5)).expect("an arena")).collect();
    let interval = Duration::from_millis(100);
    let mut nodes: Vec<_> = held.iter().flat_map(|arena| beacons(arena, 5, interval)).collect();
    for (_, ear) in &mut nodes {
        let mut senders = BTreeSet::new();
        eventually("a node receives from its four peers", || {
            senders.extend(ear.arrivals().iter().map(|arrival| arrival.from));
            senders.len() == 4
        });
    }
}
