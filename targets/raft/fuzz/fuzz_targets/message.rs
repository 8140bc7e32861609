//! No message from a peer makes a node panic, and a message that the parser rejects has no effect.

#![no_main]

use chaos_node::{
    Action, Context, MemoryDisk, Nanos, NodeConfig, NodeId, Observation, Options, Rng, Target,
};
use chaos_raft::Raft;
use libfuzzer_sys::fuzz_target;

fuzz_target!(|message: &[u8]| {
    let (id, peer, nodes) = (NodeId(1), NodeId(2), [1, 2, 3].map(NodeId));
    let config = NodeConfig { id, nodes: nodes.into(), mutant: None, options: Options::default() };
    let mut node = Raft.node(&config).expect("the default configuration");
    let (mut rng, disk, mut actions) = (Rng::new(1), MemoryDisk::default(), Vec::new());
    let mut ctx = Context::new(id, &nodes, Nanos::ZERO, &mut rng, &disk, &mut actions);
    node.start(&mut ctx);
    // An empty AppendEntries of term 1.
    node.receive(&mut ctx, peer, &[1, 4, 0, 0, 0, 0, 0]);
    assert!(actions.iter().any(|action| matches!(action, Action::Send { .. })));
    actions.clear();
    let mut ctx = Context::new(id, &nodes, Nanos::ZERO, &mut rng, &disk, &mut actions);
    node.receive(&mut ctx, peer, message);
    Raft.implies((peer, id), message, &mut |_| {});
    if Raft.describe(message).is_none() {
        assert!(matches!(actions[..], [Action::Observe(Observation::Note { .. })]), "{actions:?}");
    }
});
