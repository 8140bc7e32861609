//! `chaos maelstrom`: runs a node, and carries its messages over the network.
//!
//! The node's standard output has lines with the fields `src`, `dest` and `body`. A message to another node goes
//! to the bridge there, one to a client goes back on its connection, and one to a service goes to the
//! [`hub`](super::hub). Messages are lost while there is no connection, and when too many wait.

use super::LONGEST;
use super::hub::Note;
use super::names::Names;
use super::services::Services;
use crate::platform::process::family;
use anyhow::{Context, Result, anyhow, bail};
use chaos_node::NodeId;
use chaos_os::sync::lock;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde::Deserialize;
use serde_json::value::RawValue;
use serde_json::{Value as Json, json};
use socket2::SockRef;
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::env;
use std::io::{self, BufRead, BufReader, Read, Write};
use std::mem::MaybeUninit;
use std::net::{IpAddr, SocketAddr, TcpListener, TcpStream};
use std::os::unix::net::UnixStream;
use std::os::unix::process::ExitStatusExt;
use std::process::{ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex};
use std::thread;
use std::time::{Duration, Instant};

/// The bridge prints this when its node has answered `init`.
pub const READY: &str = "the node is ready";
/// Messages that wait for one receiver.
const MOST_WAITING: usize = 10_000;
/// How long to wait for a receiver that does not confirm anything, and for a new connection. On slow links it
/// is at least as long as several messages with their answers take.
const PATIENCE: Duration = Duration::from_millis(500);
const HANDSHAKE: Duration = Duration::from_millis(50);
const ROUND_TRIPS: u32 = 4;
/// How long the bridges of a cluster may take to start. Until then, messages wait for them.
const START: Duration = Duration::from_secs(5);
/// A longer message is not taken apart to show it.
const LONGEST_READ: usize = 4 << 10;
/// Characters of a message that are shown.
const SHOWN: usize = 200;

/// A message, as far as it must be known to pass it on.
#[derive(Deserialize)]
struct Message<'a> {
    #[serde(borrow)]
    dest: Cow<'a, str>,
    #[serde(borrow)]
    body: &'a RawValue,
}

/// What the threads of a bridge share.
struct Bridge {
    own: NodeId,
    names: Names,
    input: Mutex<ChildStdin>,
    hub: Mutex<UnixStream>,
    clients: Mutex<BTreeMap<String, TcpStream>>,
}

impl Bridge {
    /// Gives the node a message. If it does not read any more, it will end.
    fn give(&self, line: &[u8]) {
        let mut input = lock(&self.input);
        let _ = input.write_all(line).and_then(|()| input.flush());
    }

    fn give_body(&self, from: &str, body: &Json) {
        let message = json!({ "src": from, "dest": self.names.of(self.own), "body": body });
        self.give(format!("{message}\n").as_bytes());
    }

    /// Tells the tester, which ends this process before it stops to listen.
    fn tell(&self, note: &Note) {
        let Ok(mut line) = serde_json::to_vec(note) else { return };
        line.push(b'\n');
        let _ = lock(&self.hub).write_all(&line);
    }

    fn answer(&self, client: &str, body: &str) {
        let mut clients = lock(&self.clients);
        match clients.get_mut(client) {
            Some(stream) => {
                if stream.write_all(format!("{body}\n").as_bytes()).is_err() {
                    clients.remove(client);
                }
            }
            // A client that is gone.
            None if client.starts_with('c') => {}
            None => {
                eprintln!("there is no `{client}` to send to: only nodes, clients and services");
            }
        }
    }
}

/// Runs the command until it ends, and returns its exit code.
pub fn run(command: &str) -> Result<i32> {
    let variable = |name| env::var(name).context(name);
    let own: NodeId = variable("CHAOS_ID")?.parse()?;
    let addresses = variable("CHAOS_IPS")?;
    let addresses: Vec<IpAddr> = addresses.split(',').map(str::parse).collect::<Result<_, _>>()?;
    let port = |name| variable(name)?.parse::<u16>().context(name);
    let (for_clients, for_peers) = (port("CHAOS_PORT")?, port("CHAOS_PEER_PORT")?);
    let here = *addresses.get(usize::from(own.0) - 1).context("CHAOS_ID is no node")?;
    // From now on messages of other nodes wait until the node is ready.
    let peers = listen(SocketAddr::new(here, for_peers))?;

    let mut node = Command::new("sh");
    node.args(["-c", &super::super::direct(command)]).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut node = node.spawn().context("sh")?;
    let input = Mutex::new(node.stdin.take().context("no standard input")?);
    let mut output = BufReader::new(node.stdout.take().context("no standard output")?);
    let hub = hub(own, &variable("CHAOS_HUB")?).context("no connection to chaos")?;
    let (names, clients) = (Names::read(&variable("FIRST_NODE")?), Mutex::default());
    let bridge = Arc::new(Bridge { own, names, input, hub: Mutex::new(hub), clients });
    services(&bridge)?;
    let mut sinks: BTreeMap<String, Sink> = BTreeMap::new();
    for (to, ip) in (1..).zip(&addresses) {
        sinks.insert(names.of(NodeId(to)), Sink::to(NodeId(to), SocketAddr::new(*ip, for_peers)));
    }

    let requests = set_up(names, own, addresses.len(), env::var("TOPOLOGY").ok().as_deref())?;
    let serve = || {
        accept(peers.try_clone()?, &bridge, from_peer);
        accept(listen(SocketAddr::new(here, for_clients))?, &bridge, from_client);
        // In one piece, and on a line of its own: the node writes to the same log.
        Ok(io::stderr().write_all(format!("\n{READY}\n").as_bytes())?)
    };
    let carried = carry(&mut output, &bridge, &sinks, requests, serve);
    if carried.is_err() {
        // It would complain of its closed output, and so hide its mistake. Its shell may have started it.
        for process in family(node.id().cast_signed()) {
            let _ = kill(Pid::from_raw(process), Signal::SIGKILL);
        }
    }
    let status = node.wait()?;
    carried?;
    if let Some(signal) = status.signal() {
        eprintln!("the node was ended by signal {signal}");
    }
    Ok(status.code().unwrap_or(1))
}

/// Passes on what the node prints, until it ends. Calls `serve` when it has answered the `requests`.
fn carry(
    output: &mut impl BufRead,
    bridge: &Bridge,
    sinks: &BTreeMap<String, Sink>,
    requests: Vec<Json>,
    serve: impl Fn() -> Result<()>,
) -> Result<()> {
    let mut requests = requests.into_iter();
    let mut asked = requests.next();
    let ask = |request: &Option<Json>| {
        request.iter().for_each(|request| bridge.give_body("c0", request));
    };
    ask(&asked);
    // A node that starts again must not repeat its numbers.
    let mut number = u64::from(std::process::id()) << 32;
    let mut line = Vec::new();
    while read(output, &mut line)? {
        if crate::platform::antithesis::is_banner(&line) {
            continue;
        }
        let message: Message<'_> =
            serde_json::from_slice(&line).map_err(|error| misprint(&line, &error))?;
        let dest = &*message.dest;
        let host = || sinks.get(&bridge.names.of(other_host(bridge.own, dest)?));
        if let Some(sink) = sinks.get(dest).or_else(host) {
            number += 1;
            sink.send(bridge, number, &line, message.body.get());
        } else if Services::has(dest) {
            bridge.tell(&Note::Ask(serde_json::from_slice(&line)?));
        } else if let Some(request) = asked.as_ref().filter(|_| dest == "c0") {
            expect(request, message.body.get())?;
            asked = requests.next();
            ask(&asked);
            if asked.is_none() {
                serve()?;
            }
        } else {
            bridge.answer(dest, message.body.get());
        }
    }
    Ok(())
}

/// The client's name tells at which node it is.
fn client_name(node: NodeId, number: u64) -> String {
    format!("c{}{number:07}", node.0)
}

/// The node of a client that is at another one: nodes may answer each other's clients.
fn other_host(own: NodeId, client: &str) -> Option<NodeId> {
    let name = client.strip_prefix('c')?;
    let host = NodeId(name.get(..name.len().checked_sub(7)?)?.parse().ok()?);
    (host.0 > 0 && host != own).then_some(host)
}

/// The requests that a node must answer before it serves.
fn set_up(names: Names, own: NodeId, nodes: usize, topology: Option<&str>) -> Result<Vec<Json>> {
    let all: Vec<String> = (1..).take(nodes).map(|node| names.of(NodeId(node))).collect();
    let own = names.of(own);
    let mut requests =
        vec![json!({ "type": "init", "msg_id": 1, "node_id": own, "node_ids": all })];
    if let Some(topology) = topology {
        let topology: Json = serde_json::from_str(topology).context("TOPOLOGY")?;
        requests.push(json!({ "type": "topology", "msg_id": 2, "topology": topology }));
    }
    Ok(requests)
}

/// Fails unless this is the answer to the request.
fn expect(request: &Json, answer: &str) -> Result<()> {
    let kind = request["type"].as_str().unwrap_or_default();
    let found: Json = serde_json::from_str(answer)?;
    if found["type"] != format!("{kind}_ok") {
        bail!("the node answered `{kind}` with {}", shown(answer.as_bytes()));
    }
    if found["in_reply_to"] != request["msg_id"] {
        let wanted = &request["msg_id"];
        bail!(
            "the answer to `{kind}` needs `\"in_reply_to\": {wanted}`: {}",
            shown(answer.as_bytes())
        );
    }
    Ok(())
}

/// A message as reports show it: its type, and then its other fields.
fn in_words(body: &str) -> String {
    let fields = (body.len() <= LONGEST_READ).then(|| serde_json::from_str(body).ok()).flatten();
    let Some(Json::Object(mut fields)) = fields else { return shown(body.as_bytes()) };
    let kind = fields.remove("type").unwrap_or_default();
    fields.remove("msg_id");
    let fields: Vec<String> =
        fields.iter().map(|(name, value)| format!("{name}={value}")).collect();
    shown(format!("{} {}", kind.as_str().unwrap_or("message"), fields.join(" ")).as_bytes())
}

/// Reads a line. False at the end.
fn read(input: &mut impl BufRead, line: &mut Vec<u8>) -> io::Result<bool> {
    line.clear();
    Ok(input.by_ref().take(LONGEST).read_until(b'\n', line)? > 0)
}

fn misprint(line: &[u8], error: &serde_json::Error) -> anyhow::Error {
    match error.is_data() {
        true => anyhow!("the node printed a message without `dest` or `body`: {}", shown(line)),
        false => anyhow!("the node printed what is no message: {}", shown(line)),
    }
}

/// The beginning of a line.
fn shown(line: &[u8]) -> String {
    String::from_utf8_lossy(line).trim().chars().take(SHOWN).collect()
}

/// Connects to the tester.
fn hub(own: NodeId, socket: &str) -> Result<UnixStream> {
    let mut stream = UnixStream::connect(socket)?;
    stream.write_all(format!("{}\n", own.0).as_bytes())?;
    Ok(stream)
}

/// Passes the answers of services on to the node.
fn services(bridge: &Arc<Bridge>) -> Result<()> {
    let answers = lock(&bridge.hub).try_clone()?;
    let bridge = bridge.clone();
    thread::spawn(move || {
        let (mut answers, mut line) = (BufReader::new(answers), Vec::new());
        while read(&mut answers, &mut line).is_ok_and(|more| more) {
            bridge.give(&line);
        }
    });
    Ok(())
}

/// Sends messages to a node. The thread behind it connects again after each failure.
struct Sink {
    to: NodeId,
    lines: SyncSender<Vec<u8>>,
}

impl Sink {
    fn to(to: NodeId, address: SocketAddr) -> Sink {
        let (lines, waiting) = sync_channel(MOST_WAITING);
        thread::spawn(move || deliver(address, &waiting));
        Sink { to, lines }
    }

    fn send(&self, bridge: &Bridge, number: u64, line: &[u8], body: &str) {
        let (to, size) = (self.to.0, line.len() as u64);
        bridge.tell(&Note::Sent { to, number, size, text: in_words(body) });
        let end = if line.ends_with(b"\n") { "" } else { "\n" };
        let head = format!("{} {number} ", bridge.own.0);
        let _ = self.lines.try_send([head.as_bytes(), line, end.as_bytes()].concat());
    }
}

fn deliver(address: SocketAddr, lines: &Receiver<Vec<u8>>) {
    let (first, round_trips) = first(address);
    let tuned = |stream: TcpStream| {
        let _ = stream.set_nodelay(true);
        // A cut connection must not delay messages for longer than the cut.
        let _ = SockRef::from(&stream).set_tcp_user_timeout(Some(PATIENCE.max(round_trips)));
        stream
    };
    let mut connection = first.map(tuned);
    for line in lines {
        if connection.as_ref().is_none_or(is_closed) {
            let stream = TcpStream::connect_timeout(&address, HANDSHAKE.max(round_trips));
            connection = stream.ok().map(tuned);
        }
        let Some(stream) = &mut connection else {
            // They were sent while the node could not be reached.
            lines.try_iter().for_each(drop);
            continue;
        };
        if stream.write_all(&line).is_err() {
            connection = None;
        }
    }
}

/// Connects to a bridge that may still be starting. Returns how long several messages with their answers take,
/// too.
fn first(address: SocketAddr) -> (Option<TcpStream>, Duration) {
    let end = Instant::now() + START;
    while Instant::now() < end {
        let began = Instant::now();
        if let Ok(stream) = TcpStream::connect_timeout(&address, START) {
            return (Some(stream), began.elapsed() * ROUND_TRIPS);
        }
        thread::sleep(Duration::from_millis(10));
    }
    (None, PATIENCE)
}

/// Whether the other side, which never sends anything, has closed the connection.
fn is_closed(stream: &TcpStream) -> bool {
    let flags = libc::MSG_PEEK | libc::MSG_DONTWAIT;
    let peeked = SockRef::from(stream).recv_with_flags(&mut [MaybeUninit::uninit()], flags);
    !peeked.is_err_and(|error| error.kind() == io::ErrorKind::WouldBlock)
}

fn listen(at: SocketAddr) -> Result<TcpListener> {
    TcpListener::bind(at).with_context(|| at.to_string())
}

/// Serves each connection in a thread. They are numbered from 1.
fn accept(listener: TcpListener, bridge: &Arc<Bridge>, serve: fn(&Bridge, TcpStream, u64)) {
    let bridge = bridge.clone();
    thread::spawn(move || {
        for (number, stream) in (1..).zip(listener.incoming()) {
            let (Ok(stream), bridge) = (stream, bridge.clone()) else { continue };
            thread::spawn(move || serve(&bridge, stream, number));
        }
    });
}

/// Gives the node the messages of another one: `<node> <number> <message>`.
fn from_peer(bridge: &Bridge, stream: TcpStream, _: u64) {
    let (mut lines, mut line) = (BufReader::new(stream), Vec::new());
    while read(&mut lines, &mut line).is_ok_and(|more| more) && line.ends_with(b"\n") {
        let mut parts = line.splitn(3, |byte| *byte == b' ');
        let mut number = || std::str::from_utf8(parts.next()?).ok()?.parse::<u64>().ok();
        let (Some(from), Some(number)) = (number(), number()) else { return };
        bridge.tell(&Note::Arrived { from: from as u16, number });
        let line = parts.next().unwrap_or_default();
        match serde_json::from_slice::<Message<'_>>(line) {
            Ok(message) if message.dest.starts_with('c') => {
                bridge.answer(&message.dest, message.body.get());
            }
            _ => bridge.give(line),
        }
    }
}

/// Gives the node the requests of a client. The client gets a name, so that answers find it.
fn from_client(bridge: &Bridge, stream: TcpStream, number: u64) {
    let name = client_name(bridge.own, number);
    let Ok(back) = stream.try_clone() else { return };
    let _ = back.set_nodelay(true);
    lock(&bridge.clients).insert(name.clone(), back);
    let (mut lines, mut line) = (BufReader::new(stream), Vec::new());
    while read(&mut lines, &mut line).is_ok_and(|more| more) {
        let Ok(body) = serde_json::from_slice(&line) else { break };
        bridge.give_body(&name, &body);
    }
    lock(&bridge.clients).remove(&name);
}

#[cfg(test)]
mod tests {
    use super::{NodeId, client_name, expect, in_words, other_host};
    use serde_json::json;

    #[test]
    fn a_client_is_found_by_its_name() {
        let client = client_name(NodeId(12), 3);
        assert_eq!(other_host(NodeId(1), &client), Some(NodeId(12)));
        assert_eq!(other_host(NodeId(12), &client), None, "it is here");
        for none in ["c0", "c", "n1", "seq-kv", "c0000001", "cé000000"] {
            assert_eq!(other_host(NodeId(1), none), None, "{none}");
        }
    }

    #[test]
    fn messages_are_shown_by_their_type() {
        let shown = in_words(r#"{"type":"gossip","msg_id":7,"values":[1,2],"from":"n1"}"#);
        assert_eq!(shown, r#"gossip from="n1" values=[1,2]"#);
        assert_eq!(in_words("[7]"), "[7]");
        assert_eq!(in_words(&format!("[{}7]", "1,".repeat(4_000))).len(), 200);
    }

    #[test]
    fn a_wrong_answer_to_a_request_of_the_start_is_explained() {
        let init = json!({ "type": "init", "msg_id": 1 });
        let mistake = |answer: &str| expect(&init, answer).err().map(|error| error.to_string());
        assert_eq!(mistake(r#"{"type":"init_ok","in_reply_to":1}"#), None);
        let other = mistake(r#"{"type":"error","code":10}"#);
        let wanted = r#"the node answered `init` with {"type":"error","code":10}"#;
        assert_eq!(other.as_deref(), Some(wanted));
        let silent = mistake(r#"{"type":"init_ok"}"#).unwrap_or_default();
        assert!(silent.contains(r#"needs `"in_reply_to": 1`"#), "{silent}");
    }
}
