//! The clients of a run.

use super::Done;
use super::program::ClientProgram;
use super::stage::Stage;
use crate::host::{AnswerLine, RequestLine};
use chaos::client::{Seat, Session, Todo};
use chaos::plan::PlannedOperation;
use chaos_checker::EventType;
use chaos_node::{Nanos, NodeId, Reply, Request};
use chaos_property::Traced;
use chaos_system::{Client, Malformed, Refused, System};
use std::collections::BTreeMap;
use std::io;
use std::rc::Rc;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::time::timeout_at;

/// A client with recorded operations.
pub(super) struct Worker {
    pub(super) talker: Talker,
    seat: Seat,
}

impl Worker {
    pub(super) fn new(stage: Rc<Stage>, client: u64) -> Worker {
        let seat = Seat::new(&stage.plan, client);
        Worker { talker: Talker::new(stage), seat }
    }

    /// Does an operation and records it.
    pub(super) async fn operation(&mut self, planned: &PlannedOperation) -> Done {
        self.talker.revive().await;
        let stage = self.talker.stage.clone();
        let (client, op) = (self.seat.client, &planned.op);
        stage.recorder.borrow_mut().invoked(stage.arena.now(), client, op);
        self.seat.session.set_timeouts(stage.timeouts.get());
        let done = self.talker.operation(&mut self.seat.session, planned).await;
        let time = stage.arena.now();
        stage.recorder.borrow_mut().completed(time, client, op, &done);
        if let Some(observation) = done.note(client, op) {
            stage.observed(Traced { time, node: done.node, clock: time, observation }, false);
        }
        if done.kind == EventType::Info {
            self.seat.renew(&stage.plan);
        }
        done
    }
}

/// Carries the requests of a session to the nodes.
pub(super) struct Talker {
    stage: Rc<Stage>,
    links: BTreeMap<NodeId, Link>,
    /// The client is a program of the user's.
    pub(super) has_program: bool,
    /// How long that program took to start.
    pub(super) start: Nanos,
    /// How long the last attempt took.
    pub(super) last_answer: Nanos,
    /// Whether it got a final answer.
    pub(super) was_answered: bool,
}

/// A client program talks to all nodes.
const ALL_NODES: NodeId = NodeId(0);

/// A way to a node.
enum Link {
    /// To a node that chaos hosts.
    Hosted(Connection),
    /// To other software.
    System(Box<dyn Client>),
    /// By a program of the user's.
    Program(ClientProgram),
}

impl Link {
    fn is_usable(&self) -> bool {
        !matches!(self, Link::Program(program) if program.hangs())
    }

    fn silence(&self) -> Option<&'static str> {
        let Link::Program(program) = self else { return None };
        Some(program.silence())
    }

    fn unanswered(&self) -> Option<String> {
        match self {
            Link::System(client) => client.unanswered(),
            Link::Hosted(_) | Link::Program(_) => None,
        }
    }
}

impl Talker {
    pub(super) fn new(stage: Rc<Stage>) -> Talker {
        let system = stage.runner.system();
        let program = system.and_then(|system| system.client(stage.place(NodeId(1))));
        Talker {
            has_program: program.is_some(),
            stage,
            links: BTreeMap::new(),
            start: Nanos::ZERO,
            last_answer: Nanos::ZERO,
            was_answered: false,
        }
    }

    /// What a client program printed last, as the end of a sentence.
    pub(super) fn complaint(&self) -> Option<String> {
        let Link::Program(program) = self.links.values().next()? else { return None };
        Some(format!("; the client printed: {}", program.last_error()?))
    }

    /// Starts a client program anew if it ended or hangs, and gives it its time. No operation may time out
    /// because of that.
    async fn revive(&mut self) {
        if self.has_program
            && !self.links.get(&ALL_NODES).is_some_and(Link::is_usable)
            && let Ok(link) = self.connect(NodeId(1)).await
        {
            self.links.insert(ALL_NODES, link);
            tokio::time::sleep(self.start.into()).await;
        }
    }

    /// Closes all connections, and kills a client program.
    pub(super) fn hang_up(&mut self) {
        self.links.clear();
    }

    /// Does an operation, in as many attempts as it takes.
    pub(super) async fn operation(
        &mut self,
        session: &mut Session,
        planned: &PlannedOperation,
    ) -> Done {
        let planned = &self.careful(planned);
        let mut todo = session.begin(self.stage.arena.now(), planned);
        loop {
            todo = match todo {
                Todo::Done(done) => return done,
                Todo::Wait { until } => {
                    tokio::time::sleep_until(self.stage.instant(until)).await;
                    session.elapsed(self.stage.arena.now().max(until))
                }
                Todo::Send { node, request, until } => {
                    let began = self.stage.arena.now();
                    let attempt = self.attempt(node, request, until).await;
                    let now = self.stage.arena.now();
                    self.last_answer = now.saturating_sub(began);
                    self.was_answered =
                        matches!(attempt, Attempt::Answered(Reply::Ok(_) | Reply::Fail(_)));
                    match attempt {
                        Attempt::Answered(reply) => session.answered(now, reply),
                        Attempt::Broken { sent, why: None } => session.broken(now, sent),
                        Attempt::Broken { sent, why: Some(why) } => {
                            session.broken_by(now, sent, why)
                        }
                        Attempt::Refused(why) => session.refused(why),
                        Attempt::Silent => session.elapsed(now.max(until)),
                    }
                }
            };
        }
    }

    /// Nodes that chaos hosts recognize a request that is sent again. No other software does, so a
    /// write must stop at the first doubt.
    fn careful(&self, planned: &PlannedOperation) -> PlannedOperation {
        let profile = self.stage.runner.system().map(System::profile);
        let known = profile.map(|profile| profile.operation(&planned.op.f));
        let writes = known.is_some_and(|known| known.is_none_or(|it| it.once || !it.reads));
        PlannedOperation { once: planned.once || writes, ..planned.clone() }
    }

    async fn attempt(&mut self, node: NodeId, request: Request, until: Nanos) -> Attempt {
        let limit = self.stage.instant(until);
        let place = if self.has_program { ALL_NODES } else { node };
        let mut link = match self.links.remove(&place).filter(Link::is_usable) {
            Some(link) => link,
            None => match timeout_at(limit, self.connect(node)).await {
                Ok(Ok(link)) => link,
                Ok(Err(error)) => return self.failed(node, false, &error),
                // The connection timed out; treat it as no answer.
                Err(_) => return Attempt::Silent,
            },
        };
        let (answer, is_numbered) = match &mut link {
            Link::Hosted(connection) => {
                if let Err(error) = connection.send(request).await {
                    return self.failed(node, true, &error);
                }
                (timeout_at(limit, connection.answer()).await, true)
            }
            Link::System(client) => (timeout_at(limit, client.call(&request)).await, false),
            Link::Program(program) => {
                let all = &self.stage.places()[..usize::from(self.stage.plan.serving())];
                (timeout_at(limit, program.call(&request, self.stage.place(node), all)).await, true)
            }
        };
        match answer {
            Ok(Ok(reply)) => {
                self.links.insert(place, link);
                Attempt::Answered(reply)
            }
            Ok(Err(error)) => match Refused::reason(&error) {
                Some(why) => {
                    self.links.insert(place, link);
                    Attempt::Refused(why.to_owned())
                }
                None => self.failed(node, true, &error),
            },
            Err(_) => {
                if let Some(request) = link.unanswered() {
                    let why = format!("no answer to {request}");
                    return self.failed(node, true, &io::Error::other(why));
                }
                let silence = link.silence();
                // Without numbers, a late reply could be taken for that of the next request.
                if is_numbered {
                    self.links.insert(place, link);
                }
                match silence {
                    Some(why) => self.failed(node, true, &io::Error::other(why)),
                    None => Attempt::Silent,
                }
            }
        }
    }

    fn failed(&self, node: NodeId, sent: bool, error: &io::Error) -> Attempt {
        if error.get_ref().is_some_and(|inner| inner.is::<Malformed>()) {
            self.stage.trouble(error.to_string());
        }
        let why = self.stage.runner.system().map(|_| match error.kind() {
            io::ErrorKind::ConnectionRefused => {
                let place = self.stage.place(node).socket(0);
                format!("{node}: nothing listens on {place}")
            }
            _ => format!("{node}: {error}"),
        });
        Attempt::Broken { sent, why }
    }

    async fn connect(&self, node: NodeId) -> io::Result<Link> {
        let Some(system) = self.stage.runner.system() else {
            return Connection::establish(self.stage.arena.connect(node)?).await.map(Link::Hosted);
        };
        let place = self.stage.place(node);
        match system.client(place) {
            Some(process) => {
                let command = self.stage.runner.client_command(place, &process);
                ClientProgram::start(&self.stage.arena, &command).map(Link::Program)
            }
            None => system.connect(place).await.map(Link::System),
        }
    }
}

/// The result of one attempt.
enum Attempt {
    Answered(Reply),
    /// `why` is there if it tells more than that the node was not reached.
    Broken {
        sent: bool,
        why: Option<String>,
    },
    /// The node did nothing, for this reason.
    Refused(String),
    Silent,
}

/// The longest answer that is read.
const LONGEST_LINE: u64 = 16 << 20;

/// One connection to a node. An answer that comes after its timeout is skipped later.
struct Connection {
    reader: BufReader<OwnedReadHalf>,
    writer: OwnedWriteHalf,
    line: Vec<u8>,
    id: u64,
}

impl Connection {
    /// Waits until the stream is connected.
    async fn establish(stream: std::net::TcpStream) -> io::Result<Connection> {
        let stream = TcpStream::from_std(stream)?;
        stream.writable().await?;
        if let Some(error) = stream.take_error()? {
            return Err(error);
        }
        stream.peer_addr()?;
        let (reader, writer) = stream.into_split();
        Ok(Connection { reader: BufReader::new(reader), writer, line: Vec::new(), id: 0 })
    }

    async fn send(&mut self, request: Request) -> io::Result<()> {
        self.id += 1;
        let mut line = serde_json::to_vec(&RequestLine::new(self.id, request))?;
        line.push(b'\n');
        self.writer.write_all(&line).await
    }

    /// Waits for the answer to the last request. Cancelling it and calling it again loses nothing.
    async fn answer(&mut self) -> io::Result<Reply> {
        loop {
            let mut limited = (&mut self.reader).take(LONGEST_LINE);
            let read = limited.read_until(b'\n', &mut self.line).await?;
            if read == 0 || self.line.last() != Some(&b'\n') {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            let answer: AnswerLine = serde_json::from_slice(&self.line)?;
            self.line.clear();
            if answer.id == Some(self.id) {
                return Ok(answer.reply);
            }
        }
    }
}
