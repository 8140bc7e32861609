//! The bugs that can be switched on.

chaos_node::mutants! {
    NoRetry "gossip-no-retry"
        "an update is sent once and never again, so nodes that miss it never learn it"
    OldGeneration "gossip-old-generation"
        "a restarted node reuses its old generation, and others ignore its first updates"
    OldOverwrites "gossip-old-overwrites"
        "an update that arrives late overwrites a newer one"
    NoTombstone "gossip-no-tombstone"
        "a deleted key leaves no trace, so other nodes keep it"
    FullMessage "gossip-full-message"
        "a message that has no room for all updates claims to be complete"
    AvoidsSuspects "gossip-avoids-suspects"
        "a node never talks to suspected nodes, so a partition never heals"
}
