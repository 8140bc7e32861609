//! Bugs that can be switched on. Each is one visible condition.

chaos_node::mutants! {
    DeposedAnswer "sched-deposed-answer"
        "a master responds to agents without making sure that it still leads"
    LateLease "sched-late-lease"
        "an agent's lease begins when the response arrives, not when its report was sent"
    EndlessLease "sched-endless-lease"
        "an agent that hears no master lets its executors go on"
    EarlyAccept "sched-early-accept"
        "a task is accepted before it is written down"
}
