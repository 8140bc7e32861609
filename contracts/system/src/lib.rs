//! The contract between chaos and software that was not written for it, such as etcd or Redis.
//!
//! A [`System`] says how to start each node, what its log lines mean, and how a [`Client`] talks to
//! it. Chaos does the rest: it isolates the nodes, strikes with faults, records the history and
//! judges it.
//!
//! **Doubt is the rule.** A write that failed in an unknown way may still happen. So a client is one
//! connection without a pool and without retries, and reports a definite failure only if the
//! system's documentation or source proves it. Chaos itself retries reads, and never repeats a write
//! after doubt.

mod launch;

pub use launch::{Launch, Place, Process, Program};

use chaos_node::{ConfigError, Nanos, NodeId, Observation, Options, Profile, Reply, Request};
use std::fmt;
use std::io;
use std::pin::Pin;
use std::rc::Rc;

/// A future of one thread, as the methods of [`System`] and [`Client`] return it.
pub type Promise<'a, T> = Pin<Box<dyn Future<Output = T> + 'a>>;

/// Software that chaos tests without changing it.
pub trait System: Send + Sync {
    /// Its name in workloads.
    fn name(&self) -> &str;

    /// A description in one line.
    fn about(&self) -> &str;

    /// The default operations and checks of a workload for this system.
    fn profile(&self) -> Profile;

    /// The smallest cluster that works.
    fn min_nodes(&self) -> u16 {
        1
    }

    /// Checks the settings of a workload for a cluster of this size.
    ///
    /// # Errors
    /// If an option is unknown, or its value makes no sense.
    fn check(&self, options: &Options, nodes: u16) -> Result<(), ConfigError>;

    /// The programs that [`System::launch`] starts.
    fn programs(&self) -> Vec<Program>;

    /// How to start a node. Called for every start of it.
    fn launch(&self, at: &Place) -> Launch;

    /// How to start a node after the fault `upgrade`.
    fn launch_upgraded(&self, at: &Place) -> Launch {
        self.launch(at)
    }

    /// A process that prints the version under test in its first line.
    fn version(&self) -> Option<Process> {
        None
    }

    /// What a line of a node's log means. `at` is the node that printed it.
    fn hear(&self, line: &str, at: &Place) -> Vec<Heard>;

    /// Opens a connection to a node.
    ///
    /// An error means that no request was sent.
    fn connect<'a>(&'a self, to: &'a Place) -> Promise<'a, io::Result<Box<dyn Client>>>;

    /// Like [`System::connect`], for a client that needs the other nodes' ports, or that runs commands.
    fn connect_in<'a>(
        &'a self,
        to: &'a Place,
        _cluster: &'a [Place],
        _runner: Runner,
    ) -> Promise<'a, io::Result<Box<dyn Client>>> {
        self.connect(to)
    }

    /// Completes a cluster whose nodes are all ready, for example by creating a table, and returns
    /// whether it is complete. Called again and again until it is, or [`System::patience`] is over.
    /// After that, chaos waits for the answer to a first read.
    ///
    /// # Errors
    /// Those of the connection. They count as false.
    fn complete<'a>(&'a self, _cluster: &'a [Place]) -> Promise<'a, io::Result<bool>> {
        Box::pin(async { Ok(true) })
    }

    /// Executes the step with this index of a workload's `setup`, and describes what it did. If the step is a
    /// command, chaos has run it, and passes its output.
    ///
    /// # Errors
    /// [`Refused`] if the step has failed. After any other error it is tried again.
    fn set_up<'a>(
        &'a self,
        _step: usize,
        _output: &'a str,
        _cluster: &'a [Place],
    ) -> Promise<'a, io::Result<String>> {
        Box::pin(async { Ok(String::new()) })
    }

    /// The names and values that the steps of `setup` have captured so far. Later commands get them as variables.
    fn captured(&self, _cluster: &[Place]) -> Vec<(String, String)> {
        Vec::new()
    }

    /// The values that must not appear in the logs, notes and errors of this cluster's run. chaos asks at its end.
    fn secrets(&self, _cluster: &[Place]) -> Vec<String> {
        Vec::new()
    }

    /// Exercises a cluster that serves, before exact runs fork from it, so that they share work such as JIT compilation.
    /// It must not use the keys of runs. Runs in real time and scripts have no warm-up.
    ///
    /// # Errors
    /// Those of the connection. They only end the warm-up.
    fn warm_up<'a>(&'a self, _cluster: &'a [Place]) -> Promise<'a, io::Result<()>> {
        Box::pin(async { Ok(()) })
    }

    /// What nodes need and no node can be, such as a service that outlives all of them. It is called before
    /// the nodes start, and the result runs until they have ended. It may tell the witness of messages
    /// between nodes.
    ///
    /// # Errors
    /// If it cannot begin.
    fn surroundings(
        &self,
        _cluster: &[Place],
        _seed: u64,
        _witness: Witness,
    ) -> io::Result<Option<Promise<'static, ()>>> {
        Ok(None)
    }

    /// The end of the sentence `n1 … within 10s` about a node that is never ready.
    fn awaited(&self) -> &'static str {
        "was not ready"
    }

    /// Whether a node's log has a line that means [`Heard::Ready`]. If not, the answer to a first read
    /// shows that the cluster serves.
    fn announces(&self) -> bool {
        true
    }

    /// Whether clients do this operation of the profile if the workload names none.
    fn offers(&self, _f: &str) -> bool {
        true
    }

    /// Whether clients can do this operation of the profile.
    fn can(&self, _f: &str) -> bool {
        true
    }

    /// Whether log lines tell which node leads. If not, no fault waits for an election.
    fn tells_leaders(&self) -> bool {
        true
    }

    /// Whether to write and read a value before a run, since the user's description of the system may
    /// be wrong.
    fn needs_trial(&self) -> bool {
        false
    }

    /// A program to use as client, instead of [`System::connect`]. It gets requests as lines of JSON on
    /// its standard input, and answers on its standard output.
    fn client(&self, _at: &Place) -> Option<Process> {
        None
    }

    /// How long a cluster may take from its start until it serves.
    fn patience(&self) -> Nanos {
        Nanos::from_secs(15)
    }

    /// How many clusters of three nodes one processor can run at once without delaying them.
    fn clusters_per_processor(&self) -> usize {
        3
    }
}

/// Something that a log line means.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Heard {
    /// The node accepts connections.
    Ready,
    /// The node reports a fact about its state, such as that it leads.
    Observed(Observation),
}

/// A client error: the node's answer breaks the protocol. The run is unknown then, because the outcome of
/// the operation is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Malformed(pub String);

impl fmt::Display for Malformed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Malformed {}

/// A client error: the node refused a write and says that it did nothing. The write is not sent again, because a
/// second one would hide that the first one happened.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refused(pub String);

impl Refused {
    /// The reason, if this is such an error.
    #[must_use]
    pub fn reason(error: &io::Error) -> Option<&str> {
        let refused: Option<&Refused> = error.get_ref()?.downcast_ref();
        refused.map(|refused| refused.0.as_str())
    }
}

impl fmt::Display for Refused {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for Refused {}

/// Runs a process among the clients, with a text as its standard input. Dropping the future kills it.
pub type Runner = Rc<dyn Fn(Process, String) -> Promise<'static, io::Result<std::process::Output>>>;

/// Interactive programs among the clients, which stay open between operations.
#[doc(hidden)]
pub trait Console {
    /// Sends the line that was made from a rule, and waits for the response.
    fn ask<'a>(
        &'a mut self,
        process: &'a Process,
        rule: &'a str,
        line: &'a str,
        is_explained: &'a dyn Fn(&[u8]) -> bool,
    ) -> Promise<'a, io::Result<()>>;

    /// The response to the last line, or what has arrived of it.
    fn output(&self) -> &[u8];

    /// Ends an operation. All its lines went to one process.
    fn release(&mut self, has_succeeded: bool);
}

/// Hears of messages between nodes.
pub type Witness = Rc<dyn Fn(Passage)>;

/// A message between nodes leaves or arrives.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Passage {
    /// It was sent.
    Sent {
        /// The sender.
        from: NodeId,
        /// The receiver.
        to: NodeId,
        /// Unique among the messages of its sender.
        number: u64,
        /// Its length in bytes.
        size: u64,
        /// Its content in words.
        text: String,
    },
    /// It has arrived.
    Arrived {
        /// The sender.
        from: NodeId,
        /// The number that the sender gave it.
        number: u64,
    },
}

/// One connection to a node.
pub trait Client {
    /// Sends a request and waits for the reply. If chaos stops waiting, it drops the client, so that
    /// a late reply is never taken for that of another request.
    ///
    /// # Errors
    /// If the connection failed. The request may have been executed.
    fn call<'a>(&'a mut self, request: &'a Request) -> Promise<'a, io::Result<Reply>>;

    /// Whether it can serve another call. If not, chaos connects again.
    fn is_reusable(&self) -> bool {
        true
    }

    /// The request that has no answer yet, for clients that send several for an operation.
    fn unanswered(&self) -> Option<String> {
        None
    }

    /// The last request of the last call and its response, if any came, for reports. They must be short, and contain
    /// no secret.
    fn transcript(&mut self) -> Option<(String, Option<String>)> {
        None
    }

    #[doc(hidden)]
    fn use_console(&mut self, _console: Box<dyn Console>) {}

    /// Whether the reply of the last call was read from a body that ended only because its connection closed.
    #[doc(hidden)]
    fn may_be_truncated(&self) -> bool {
        false
    }

    /// The node that it is connected to, if the node that chaos asked has only named that one.
    #[doc(hidden)]
    fn server(&self) -> Option<NodeId> {
        None
    }

    /// The HTTP status that decided the last call, if one did.
    fn http_status(&self) -> Option<u16> {
        None
    }
}
