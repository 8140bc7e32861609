//! A client that is a program of the user's. It gets requests as lines of JSON on its standard input
//! and answers on its standard output:
//!
//! ```text
//! → {"id":1,"f":"put","key":"x","value":"1","node":"n2","address":"10.0.0.2:10000","addresses":[…]}
//! ← {"id":1,"ok":null}
//! ```

use crate::antithesis::is_banner;
use crate::host::AnswerLine;
use crate::process::{Arena, NodeCommand, NodeProcess};
use chaos::client::LeaderHints;
use chaos_node::{NodeId, Reply, Request};
use chaos_system::Place;
use serde_json::{Value as Json, json};
use std::fs::File;
use std::io::{self, Seek};
use std::time::{Duration, Instant};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, BufReader};
use tokio::net::unix::pipe;

/// The longest answer that is read.
const LONGEST_LINE: u64 = 16 << 20;

/// A program that does not answer for so long is replaced by a new one.
const TIMEOUT: Duration = Duration::from_secs(3);

/// The same for its first answer.
const START: Duration = Duration::from_secs(10);

/// The error of a call during which the program exited.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the client ended on `{operation}`: {last_error}")]
pub(in crate::process) struct ClientExit {
    operation: String,
    last_error: String,
    /// Whether it certainly never used the network, so that no node can have caused the exit.
    was_offline: bool,
}

/// The exits of a client program in a row with the same error.
#[derive(Default)]
pub(in crate::process) struct ClientExits {
    last: Option<ClientExit>,
    count: u32,
    /// How many of the latest ones were offline.
    offline: u32,
}

impl ClientExits {
    const ENOUGH: u32 = 3;

    pub(in crate::process) fn record(&mut self, error: &io::Error) {
        let Some(exit) = error.get_ref().and_then(|inner| inner.downcast_ref::<ClientExit>())
        else {
            return;
        };
        if self.last.as_ref().is_some_and(|last| last.last_error != exit.last_error) {
            *self = ClientExits::default();
        }
        self.count += 1;
        self.offline = if exit.was_offline { self.offline + 1 } else { 0 };
        self.last = Some(exit.clone());
    }

    pub(in crate::process) fn last(&self) -> Option<&ClientExit> {
        self.last.as_ref()
    }

    pub(in crate::process) fn is_repeated(&self) -> bool {
        self.count >= Self::ENOUGH
    }

    /// Many programs exit on any error of a cluster that still boots. Waiting is only futile if they did not contact it.
    pub(in crate::process) fn is_hopeless(&self) -> bool {
        self.offline >= Self::ENOUGH
    }
}

/// Watches the counters of a process's network namespace. The open file outlives the process.
struct NetworkUse {
    snmp: File,
    before: u64,
}

impl NetworkUse {
    fn watch(process: &NodeProcess) -> Option<NetworkUse> {
        let snmp = File::open(format!("/proc/{}/net/snmp", process.id())).ok()?;
        Some(NetworkUse { before: NetworkUse::count(&snmp)?, snmp })
    }

    /// Attempts to connect, and datagrams. Lines of names and of values alternate.
    fn count(mut snmp: &File) -> Option<u64> {
        snmp.rewind().ok()?;
        let text = io::read_to_string(snmp).ok()?;
        let counter = |name: &str| -> Option<u64> {
            let mut lines = text.lines();
            let column = lines.find_map(|line| line.split(' ').position(|word| word == name))?;
            lines.next()?.split(' ').nth(column)?.parse().ok()
        };
        Some(counter("ActiveOpens")? + counter("OutDatagrams")?)
    }

    fn is_unused(&self) -> bool {
        NetworkUse::count(&self.snmp) == Some(self.before)
    }
}

/// A running client program. Dropping it kills it.
pub struct ClientProgram {
    process: NodeProcess,
    /// Until its first response.
    network: Option<NetworkUse>,
    requests: pipe::Sender,
    answers: BufReader<pipe::Receiver>,
    /// The beginning of an answer.
    line: Vec<u8>,
    id: u64,
    /// Since when it owes an answer.
    busy: Option<Instant>,
    has_answered: bool,
    /// Whether requests are repeated, and so need a `request_id`.
    has_retries: bool,
    hints: Option<LeaderHints>,
}

impl ClientProgram {
    pub(super) fn start(
        arena: &Arena,
        command: &NodeCommand,
        has_retries: bool,
        hints: Option<LeaderHints>,
    ) -> io::Result<ClientProgram> {
        let mut process = arena.spawn_client(command)?;
        let missing = || io::Error::other("a pipe is missing");
        let requests = pipe::Sender::from_owned_fd(process.take_stdin().ok_or_else(missing)?)?;
        let answers = pipe::Receiver::from_owned_fd(process.take_stdout().ok_or_else(missing)?)?;
        let answers = BufReader::new(answers);
        Ok(ClientProgram {
            network: NetworkUse::watch(&process),
            process,
            requests,
            answers,
            line: Vec::new(),
            id: 0,
            busy: None,
            has_answered: false,
            has_retries,
            hints,
        })
    }

    /// Whether it still waits for an earlier request, for example because a node is paused and the
    /// program has no timeout.
    pub(super) fn hangs(&self) -> bool {
        let timeout = if self.has_answered { TIMEOUT } else { START };
        self.busy.is_some_and(|since| since.elapsed() > timeout)
    }

    pub(in crate::process) fn has_answered(&self) -> bool {
        self.has_answered
    }

    /// Sends a request for a node and waits for the answer. After a timeout, it can be called again:
    /// it skips late answers. After an error, the program must be dropped.
    pub(super) async fn call(
        &mut self,
        request: &Request,
        to: &Place,
        all: &[Place],
    ) -> io::Result<Reply> {
        let addresses: Vec<String> = all.iter().map(|place| place.socket(0).to_string()).collect();
        self.id += 1;
        self.busy.get_or_insert_with(Instant::now);
        let op = &request.op;
        let mut line = json!({
            "id": self.id,
            "f": op.f,
            "key": op.key,
            "value": op.value,
            "node": to.node.to_string(),
            "address": to.socket(0).to_string(),
            "addresses": addresses,
        });
        if self.has_retries {
            line["request_id"] = chaos::client::request_id(request.id(), 0).into();
        }
        let operation = format!("{} {}", op.f, op.key);
        let line = format!("{line}\n");
        self.requests.writable().await?;
        // A pipe has room for many requests. If it is full, the program does not read them.
        if self.requests.try_write(line.as_bytes()).ok() != Some(line.len()) {
            return Err(io::Error::other(self.last_words(&operation)));
        }
        loop {
            let mut limited = (&mut self.answers).take(LONGEST_LINE);
            if limited.read_until(b'\n', &mut self.line).await? == 0 {
                return Err(io::Error::other(self.last_words(&operation)));
            }
            let line = std::mem::take(&mut self.line);
            if is_banner(&line) {
                continue;
            }
            let answer = self.parse(&line, to.node).map_err(|error| {
                let text: String =
                    String::from_utf8_lossy(&line).trim().chars().take(200).collect();
                io::Error::new(
                    io::ErrorKind::InvalidData,
                    format!("the client answered `{text}`: {error}"),
                )
            })?;
            (self.has_answered, self.network) = (true, None);
            if answer.id == Some(self.id) {
                self.busy = None;
                return Ok(answer.reply);
            }
        }
    }

    /// A `redirect` may name the leader as the server does.
    fn parse(&mut self, line: &[u8], from: NodeId) -> serde_json::Result<AnswerLine> {
        let mut answer: Json = serde_json::from_slice(line)?;
        if let Some(hint @ (Json::String(_) | Json::Number(_))) = answer.get_mut("redirect") {
            let text = hint.as_str().map_or_else(|| hint.to_string(), str::to_owned);
            let node =
                text.parse::<NodeId>().ok().or_else(|| self.hints.as_mut()?.resolve(&text, from));
            *hint = node.map(|node| node.to_string()).into();
        }
        serde_json::from_value(answer)
    }

    fn last_words(&self, operation: &str) -> ClientExit {
        self.process.kill();
        let last_error = self.last_error().unwrap_or_else(|| "it printed no error".to_owned());
        let was_offline = self.network.as_ref().is_some_and(NetworkUse::is_unused);
        ClientExit { operation: operation.to_owned(), last_error, was_offline }
    }

    /// The last line of its standard error.
    pub(in crate::process) fn last_error(&self) -> Option<String> {
        String::from_utf8_lossy(&self.process.stderr()).trim_end().lines().last().map(str::to_owned)
    }
}
