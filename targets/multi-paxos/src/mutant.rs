//! Bugs that can be switched on. Each is one visible condition.

chaos_node::mutants! {
    IgnoreAccepted "multi-paxos-ignore-accepted"
        "a new leader proposes new commands at instances where others were accepted"
    AdoptAny "multi-paxos-adopt-any"
        "a new leader adopts any reported command, not that of the highest ballot"
    AcceptedVolatile "multi-paxos-accepted-volatile"
        "an acceptor forgets what it accepted when it is killed"
    AcceptOutbid "multi-paxos-accept-outbid"
        "an acceptor accepts commands of a deposed leader"
    ApplyPastHole "multi-paxos-apply-past-hole"
        "a replica skips instances whose command it does not know yet"
    BareMajority "multi-paxos-bare-majority"
        "a leader sends commands to as many acceptors as it needs, dead or alive"
    LocalRead "multi-paxos-local-read"
        "a leader serves reads from its own store, even if it was deposed"
    LatePromise "multi-paxos-late-promise"
        "a proposer counts promises for its earlier ballots"
    OwnPromiseVolatile "multi-paxos-own-promise-volatile"
        "a proposer does not store its promise to itself, and may use a ballot again after a restart"
}
