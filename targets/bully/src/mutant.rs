//! Bugs that can be switched on. Each is one visible condition.

chaos_node::mutants! {
    NoQuorum "bully-no-quorum"
        "variant quorum: a node leads without a quorum, because silent nodes count as dead"
    NoPrecheck "bully-no-precheck"
        "variant precheck: a node starts an election without asking whether others hear a leader"
    LateKept "bully-late-kept"
        "variant quorum: a leader counts confirmations of tables from its earlier epochs"
    LatePromise "bully-late-promise"
        "variant quorum: a node counts promises for its earlier claims"
    PromiseNotSynced "bully-promise-not-synced"
        "variant quorum: a promise is given before it is durable"
    PromiseSentBeforeSync "bully-promise-sent-before-sync"
        "variant quorum: a promise is sent just before the fsync that makes it durable"
    KeptBeforeSync "bully-kept-before-sync"
        "variant quorum: a table is confirmed just before the fsync that makes it durable"
    LateTable "bully-late-table"
        "variant quorum: a follower stores every table of its leader, even one that a later one overtook"
}
