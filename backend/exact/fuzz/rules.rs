//! The input is the rules of a client, a server's greeting, and its hint at a leader.

#![no_main]

#[path = "../../../src/server/rules/greeting.rs"]
mod greeting;

use chaos::notation::Tree;
use chaos::plan::LeaderHints;
use chaos::plan::server::ClientRules;

libfuzzer_sys::fuzz_target!(|input: &str| {
    let _ = Tree::parse(input).map(|tree| tree.read::<ClientRules>());
    assert!(greeting::Greeting::of(input.as_bytes()).is_in(input.as_bytes()));
    let plan = Tree::parse("{ api: kv, patience: 1 }").unwrap().read().unwrap();
    let cluster = [1, 2, 3].map(|last| [10, 0, 0, last].into());
    let node = LeaderHints::new(&plan, &cluster, 80).resolve(input, "n1".parse().unwrap());
    assert!(node.is_none_or(|node| (1..=3).contains(&node.0)));
});
