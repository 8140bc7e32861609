//! A client that is a program of the user's. It gets requests as lines of JSON on its standard input
//! and answers on its standard output:
//!
//! ```text
//! → {"id":1,"f":"put","key":"x","value":"1","node":"n2","address":"10.0.0.2:10000","addresses":[…]}
//! ← {"id":1,"ok":null}
//! ```
//!
//! It has one request at a time. If it exits, hangs or prints anything else, a new process replaces it.

use super::client_process::{ClientProcess, HANG, START};
use super::contract::Site;
use crate::antithesis::is_banner;
use crate::host::AnswerLine;
use crate::{NodeCommand, NodeProcess};
use chaos_node::{NodeId, Reply, Request};
use chaos_plan::diagnostic::Diagnostic;
use chaos_plan::plan::LeaderHints;
use chaos_plan::plan::own;
use chaos_system::Place;
use chaos_text::text::shortened;
use serde_json::{Value as Json, json};
use std::fmt;
use std::fs::File;
use std::io::{self, Seek};
use std::rc::Rc;
use std::time::Duration;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::unix::pipe;

/// The longest response that is read.
const LONGEST_LINE: u64 = 16 << 20;
/// Characters of a request or a response in reports.
const SHOWN: usize = 200;

#[derive(Clone, Debug, PartialEq, Eq)]
enum Symptom {
    Exit,
    Hang,
    /// With the reason why it is no response.
    Garbage(String),
}

/// The error of a call that ends the program.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) struct ClientFailure {
    symptom: Symptom,
    request: String,
    output: Option<String>,
    last_error: Option<String>,
    /// Whether it certainly never used the network, so that no node can be the cause.
    was_offline: bool,
}

impl ClientFailure {
    pub(crate) fn is_hang(&self) -> bool {
        self.symptom == Symptom::Hang
    }
}

impl fmt::Display for ClientFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ClientFailure { symptom, request, output, last_error, .. } = self;
        let output = output.as_deref().unwrap_or_default();
        match symptom {
            Symptom::Exit => {
                let error = last_error.as_deref().unwrap_or("it printed no error");
                return write!(f, "the client ended on `{request}`: {error}");
            }
            Symptom::Garbage(why) => {
                return write!(f, "the client answered `{output}` to `{request}`: {why}");
            }
            Symptom::Hang => {
                write!(f, "the client program did not respond in time to `{request}`")?;
            }
        }
        if !output.is_empty() {
            write!(f, "; its output `{output}` has another `id`, or no line break")?;
        }
        last_error.as_ref().map_or(Ok(()), |line| write!(f, "; the client printed: {line}"))
    }
}

/// The failures of a client program in a row that are alike.
#[derive(Default)]
pub(crate) struct ClientFailures {
    last: Option<ClientFailure>,
    pub(crate) count: u32,
    /// How many of the latest ones were offline.
    offline: u32,
}

impl ClientFailures {
    const ENOUGH: u32 = 3;

    pub(crate) fn record(&mut self, error: &io::Error) {
        let Some(failure) = error.get_ref().and_then(|inner| inner.downcast_ref::<ClientFailure>())
        else {
            return;
        };
        if self.last.as_ref().is_some_and(|last| {
            last.symptom != failure.symptom || last.last_error != failure.last_error
        }) {
            *self = ClientFailures::default();
        }
        self.count += 1;
        self.offline = if failure.was_offline { self.offline + 1 } else { 0 };
        self.last = Some(failure.clone());
    }

    pub(crate) fn last(&self) -> Option<&ClientFailure> {
        self.last.as_ref()
    }

    pub(crate) fn hangs(&self) -> u32 {
        if self.last().is_some_and(ClientFailure::is_hang) { self.count } else { 0 }
    }

    /// What to report if the cluster has not served.
    pub(crate) fn diagnostic(&self) -> Option<Diagnostic> {
        match self.last()?.symptom {
            Symptom::Exit => (self.count >= Self::ENOUGH).then_some(Diagnostic::ClientExits),
            Symptom::Hang | Symptom::Garbage(_) => Some(Diagnostic::ClientUnresponsive),
        }
    }

    /// Whether it keeps breaking the protocol. One that hangs may rightly wait for a node.
    pub(crate) fn is_broken(&self) -> bool {
        self.is_hopeless()
            || (self.count >= Self::ENOUGH && self.last().is_some_and(|last| !last.is_hang()))
    }

    /// Many programs exit on any error of a cluster that still boots. Waiting is only futile if they did not contact it.
    pub(crate) fn is_hopeless(&self) -> bool {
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
    process: ClientProcess,
    /// Until its first response.
    network: Option<NetworkUse>,
    requests: pipe::Sender,
    responses: BufReader<pipe::Receiver>,
    /// The line that is being read.
    line: Vec<u8>,
    id: u64,
    /// The last operation, and the last line that followed it.
    request: String,
    output: Option<String>,
    hints: Option<LeaderHints>,
    site: Rc<Site>,
}

impl ClientProgram {
    pub(super) fn start(
        site: &Rc<Site>,
        command: &NodeCommand,
        hints: Option<LeaderHints>,
    ) -> io::Result<ClientProgram> {
        let (process, requests, responses) = ClientProcess::start(site, command)?;
        Ok(ClientProgram {
            network: NetworkUse::watch(&process),
            process,
            requests,
            responses: BufReader::new(responses),
            line: Vec::new(),
            id: 0,
            request: String::new(),
            output: None,
            hints,
            site: site.clone(),
        })
    }

    /// How long its next response may take, if such a program takes this time to start. Zero means unknown.
    pub(crate) fn timeout(&self, start: Duration) -> Duration {
        match self.id {
            0 if start.is_zero() => START,
            0 => HANG + start,
            _ => HANG,
        }
    }

    /// Sends a request for a node and waits for the response. After an error or a timeout, the program must be dropped.
    pub(super) async fn call(
        &mut self,
        request: &Request,
        to: &Place,
        all: &[Place],
    ) -> io::Result<Reply> {
        let addresses: Vec<String> = all.iter().map(|place| place.socket(0).to_string()).collect();
        self.id += 1;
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
        if self.site.spec.sessions.retries > 0 {
            line["request_id"] = chaos_client::request_id(request.id(), 0).into();
        }
        let value =
            if line["value"].is_null() { String::new() } else { format!(" {}", line["value"]) };
        (self.request, self.output) =
            (shown(format!("{} {}{value}", op.f, op.key).as_bytes()), None);
        // If it has exited, the end of its output shows that.
        let _ = self.requests.write_all(format!("{line}\n").as_bytes()).await;
        loop {
            let mut limited = (&mut self.responses).take(LONGEST_LINE);
            if limited.read_until(b'\n', &mut self.line).await? == 0 {
                return Err(self.failure(Symptom::Exit));
            }
            let line = std::mem::take(&mut self.line);
            if is_banner(&line) {
                continue;
            }
            self.output = Some(shown(&line));
            let response = self.parse(&line, &op.f, to.node);
            let response =
                response.map_err(|error| self.failure(Symptom::Garbage(error.to_string())))?;
            self.network = None;
            if response.id == Some(self.id) {
                return Ok(response.reply);
            }
        }
    }

    /// A `redirect` may name the leader as the server does.
    fn parse(&mut self, line: &[u8], f: &str, from: NodeId) -> serde_json::Result<AnswerLine> {
        let mut response: Json = serde_json::from_slice(line)?;
        if let Some(hint @ (Json::String(_) | Json::Number(_))) = response.get_mut("redirect") {
            let text = hint.as_str().map_or_else(|| hint.to_string(), str::to_owned);
            let node =
                text.parse::<NodeId>().ok().or_else(|| self.hints.as_mut()?.resolve(&text, from));
            *hint = node.map(|node| node.to_string()).into();
        }
        if self.site.spec.target.is_own_operation(f)
            && let Some(result) = response.get_mut("ok")
        {
            *result = serde_json::to_value(own::result(result))?;
        }
        serde_json::from_value(response)
    }

    pub(super) fn transcript(&self) -> (String, Option<String>) {
        (self.request.clone(), self.output.clone())
    }

    /// The error of a call that has timed out.
    pub(super) fn hang(&self) -> io::Error {
        self.failure(Symptom::Hang)
    }

    fn failure(&self, symptom: Symptom) -> io::Error {
        self.process.kill();
        io::Error::other(ClientFailure {
            symptom,
            request: self.request.clone(),
            output: if self.line.is_empty() {
                self.output.clone()
            } else {
                Some(shown(&self.line))
            },
            last_error: self.last_error(),
            was_offline: self.network.as_ref().is_some_and(NetworkUse::is_unused),
        })
    }

    /// The last line of its standard error.
    pub(crate) fn last_error(&self) -> Option<String> {
        String::from_utf8_lossy(&self.process.stderr()).trim_end().lines().last().map(str::to_owned)
    }
}

fn shown(line: &[u8]) -> String {
    shortened(String::from_utf8_lossy(&line[..line.len().min(SHOWN * 8)]).trim(), SHOWN)
        .into_owned()
}
