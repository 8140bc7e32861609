//! Bugs that can be switched on. Each is one visible condition.

chaos_node::mutants! {
    OutputBeforeAck "ft-output-before-ack"
        "the primary responds before the backup has the log"
    NoTestAndSet "ft-no-test-and-set"
        "a host goes live without asking the shared storage"
    OwnDice "ft-own-dice"
        "the backup throws its own dice"
    OwnClock "ft-own-clock"
        "a host that goes live continues with its own clock, which may be behind"
    OutputWhileCloning "ft-output-while-cloning"
        "the primary responds alone until its clone has arrived"
    ForgetAnswers "ft-forget-answers"
        "a host that goes live does not know what clients got, and executes a repeated line again"
}
