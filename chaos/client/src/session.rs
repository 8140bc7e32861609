//! A client's session with a cluster: its retries, redirects and timeouts, as a state machine without I/O.
//!
//! An operation is tried at one node after the other, until one responds or the operation times out. A retry keeps its
//! session id and sequence number, so that the target can recognize it and execute the operation at most once.
//!
//! If a request may have been sent and no response came, the operation is in *doubt*: it may have happened,
//! or may still happen. Its outcome is then `info`, even if a later attempt is refused. A write to a target
//! that does not deduplicate requests is not retried then, unless the workload sets `retries`.

use crate::{GaveUp, PlannedOperation, Timeouts};
use chaos_checker::EventType;
use chaos_node::{Nanos, NodeId, Observation, Op, Reply, Request, Rng, Value};
use std::fmt;

/// The range of the random pause after a failed attempt, before the next node is asked.
const BACK_OFF: std::ops::RangeInclusive<Nanos> = Nanos::from_millis(10)..=Nanos::from_millis(40);

/// The factor by which the timeouts of a [patient](PlannedOperation::patient) operation exceed the usual ones.
const PATIENT: u64 = 16;

/// What the caller must do next for the session.
#[derive(Clone, Debug, PartialEq)]
pub enum Todo {
    /// Send the request, and call [`Session::answered`] with the response, [`Session::broken`] if the
    /// connection fails, or [`Session::elapsed`] if there is no response by `until`.
    Send { node: NodeId, request: Request, until: Nanos },
    /// Call [`Session::elapsed`] at this time.
    Wait { until: Nanos },
    /// The operation is over.
    Done(Completion),
}

/// How a [`Todo::Send`] or a [`Todo::Wait`] ended.
#[derive(Clone, Debug, PartialEq)]
pub enum Attempt {
    Answered(Reply),
    /// The connection failed. `sent` is whether the request may have reached the node, and `why` gives details, if there are any.
    Broken {
        sent: bool,
        why: Option<String>,
    },
    /// The node rejected the request without executing it, for this reason. The operation ends.
    Refused(String),
    /// The node rejected the request without executing it, but another node may serve it.
    Declined(String),
    /// A response came, but the client cannot derive an outcome from it.
    Unexplained(String),
    /// The time `until` has come without a response.
    Elapsed,
    /// The time `until` has come, and there was no connection on which to send the request.
    Unsent,
}

/// How an operation ended.
#[derive(Clone, Debug, PartialEq)]
pub struct Completion {
    /// `Ok`, `Fail` or `Info`.
    pub kind: EventType,
    /// The operation's result, if `kind` is `Ok`.
    pub value: Value,
    /// The error message, if `kind` is not `Ok`.
    pub error: Option<String>,
    /// Why the last attempt failed, if the client gave up.
    pub setback: Option<String>,
    /// The node that was asked last.
    pub node: NodeId,
    pub remark: Option<Remark>,
}

/// A detail of an operation that is worth a note in the trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Remark {
    Refused,
    /// The operation succeeded after an earlier attempt that may have been executed, too.
    Retried,
}

impl Completion {
    /// The topic of the note about a [`Remark::Retried`].
    pub const RETRY: &str = "retry";
    const REFUSAL: &str = "refusal";
    /// The topics of all notes that `note` returns.
    pub const TOPICS: [&str; 2] = [Completion::RETRY, Completion::REFUSAL];

    /// The prefix of an operation's error in the history if its last attempt was [`Attempt::Unexplained`].
    pub const UNEXPLAINED: &str = GaveUp::Unexplained.tag();

    /// The line for the log of the node that responded, if the operation was refused or retried.
    pub fn note(&self, client: u64, op: &Op) -> Option<Observation> {
        let remark = self.remark?;
        let what = format!("{} {} of client {client}", op.f, op.key.plain());
        let (topic, text) = match remark {
            Remark::Refused => (Completion::REFUSAL, format!("{what}: {}", self.error.as_deref()?)),
            Remark::Retried => {
                (Completion::RETRY, format!("answered {what}, which was sent more than once"))
            }
        };
        Some(Observation::Note { topic: topic.to_owned(), text })
    }
}

#[derive(Debug)]
pub struct Session {
    id: u64,
    nodes: u16,
    timeouts: Timeouts,
    retries: u32,
    /// The minimum pause between a failed attempt and asking the next node.
    least_pause: Nanos,
    avoided: Vec<NodeId>,
    rng: Rng,
    sequence: u64,
    /// The node to ask next.
    node: NodeId,
    last_asked: NodeId,
    operation: Option<Operation>,
}

#[derive(Debug)]
struct Operation {
    op: Op,
    deadline: Nanos,
    /// The timeout of each attempt.
    attempt: Nanos,
    /// Whether all attempts go to the same node.
    stays: bool,
    /// Whether retries stop once a node may have executed the operation.
    once: bool,
    /// Whether any failed attempt ends the operation. Redirects may still be followed.
    is_direct: bool,
    /// Whether a request is outstanding. False during a pause between attempts.
    asked: bool,
    doubt: bool,
    /// Whether the last attempt timed out, or may have been executed.
    is_unanswered: bool,
    /// The retries that remain after unanswered attempts, although `once` is set.
    retries: u32,
    setback: Setback,
}

impl Operation {
    fn unanswered(&mut self, was_sent: bool) {
        self.doubt |= was_sent;
        self.is_unanswered |= was_sent;
    }
}

/// Why the last attempt failed. It is formatted only if no further attempt succeeds.
#[derive(Debug)]
enum Setback {
    NotAsked,
    Redirect(NodeId, NodeId),
    NoLeader(NodeId),
    NoConnection(NodeId),
    NoAnswer(NodeId),
    /// The error message of the node or of the connection.
    Said(String),
    Unexplained(String),
}

impl fmt::Display for Setback {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Setback::NotAsked => write!(f, "no node was asked"),
            Setback::Redirect(from, to) => write!(f, "{from} redirects to {to}"),
            Setback::NoLeader(node) => write!(f, "{node} is not the leader, and names none"),
            Setback::NoConnection(node) => write!(f, "no connection to {node}"),
            Setback::NoAnswer(node) => write!(f, "{} from {node}", crate::stored::NO_RESPONSE),
            Setback::Said(reason) | Setback::Unexplained(reason) => write!(f, "{reason}"),
        }
    }
}

impl Session {
    /// Creates a session that starts at a random node. `id` must be unique within the run.
    pub fn new(id: u64, nodes: u16, timeouts: Timeouts, mut rng: Rng) -> Session {
        let node = NodeId(rng.within(1..=u64::from(nodes)) as u16);
        Session {
            id,
            nodes,
            timeouts,
            retries: 0,
            least_pause: Nanos::ZERO,
            avoided: Vec::new(),
            rng,
            sequence: 0,
            node,
            last_asked: node,
            operation: None,
        }
    }

    #[must_use]
    pub fn with_retries(self, retries: u32) -> Session {
        Session { retries, ..self }
    }

    pub fn id(&self) -> u64 {
        self.id
    }

    /// Handles the result of the last attempt or pause, and returns what to do next.
    pub fn attempted(&mut self, now: Nanos, attempt: Attempt) -> Todo {
        match attempt {
            Attempt::Answered(reply) => self.answered(now, reply),
            Attempt::Broken { sent, why: None } => self.broken(now, sent),
            Attempt::Broken { sent, why: Some(why) } => self.failed(now, sent, Setback::Said(why)),
            Attempt::Refused(why) => self.refused(why),
            Attempt::Declined(why) => self.elsewhere(now, Setback::Said(why)),
            Attempt::Unexplained(why) => self.failed(now, true, Setback::Unexplained(why)),
            Attempt::Elapsed => self.elapsed(now),
            Attempt::Unsent => self.unsent(now),
        }
    }

    /// Changes the timeouts of later operations.
    pub fn set_timeouts(&mut self, timeouts: Timeouts) {
        self.timeouts = timeouts;
    }

    pub fn set_least_pause(&mut self, pause: Nanos) {
        self.least_pause = pause;
    }

    /// Stops the session from trying these nodes when another fails, and from following redirects to them.
    pub fn avoid(&mut self, nodes: Vec<NodeId>) {
        assert!(nodes.len() < usize::from(self.nodes), "a node is left");
        self.avoided = nodes;
    }

    /// Like [`Session::avoid`], but the next operation does not begin at one of these nodes either.
    pub fn leave(&mut self, nodes: Vec<NodeId>) {
        self.avoid(nodes);
        while !self.knows(self.node) {
            self.node = NodeId(self.node.0 % self.nodes + 1);
        }
    }

    /// The first node for an operation that should avoid `node`: `first`, unless the operation would then begin at `node`.
    pub fn instead_of(&self, node: NodeId, first: Option<NodeId>) -> Option<NodeId> {
        if first.unwrap_or(self.node) != node {
            return first;
        }
        (0..self.nodes)
            .map(|step| NodeId((node.0 + step) % self.nodes + 1))
            .find(|next| self.knows(*next))
    }

    /// Starts an operation.
    ///
    /// # Panics
    /// If the previous operation has not completed.
    pub fn begin(&mut self, now: Nanos, planned: &PlannedOperation) -> Todo {
        assert!(self.operation.is_none(), "a session does one operation at a time");
        self.sequence += 1;
        self.node = planned.first.unwrap_or(self.node);
        let factor = if planned.patient { PATIENT } else { 1 };
        self.operation = Some(Operation {
            op: planned.op.clone(),
            deadline: now + self.timeouts.operation * factor,
            attempt: self.timeouts.attempt * factor,
            stays: planned.stays || planned.direct,
            once: planned.once || planned.direct,
            is_direct: planned.direct,
            asked: false,
            doubt: false,
            is_unanswered: false,
            retries: self.retries,
            setback: Setback::NotAsked,
        });
        self.attempt(now)
    }

    /// Starts an operation that tests its first node: it follows redirects, and ends with any other failure.
    pub fn begin_direct(&mut self, now: Nanos, planned: &PlannedOperation) -> Todo {
        let todo = self.begin(now, planned);
        self.operation.iter_mut().for_each(|it| (it.is_direct, it.once) = (true, true));
        todo
    }

    pub fn answered(&mut self, now: Nanos, reply: Reply) -> Todo {
        match reply {
            Reply::Ok(value) => Todo::Done(self.done(EventType::Ok, value, None)),
            Reply::Fail(reason) if !self.current().doubt => {
                Todo::Done(self.done(EventType::Fail, Value::Nil, Some(reason)))
            }
            Reply::Fail(reason) => Todo::Done(self.done(EventType::Info, Value::Nil, Some(reason))),
            Reply::Info(reason) => {
                self.current().unanswered(true);
                self.elsewhere(now, Setback::Said(reason))
            }
            Reply::Redirect(Some(node))
                if node != self.node && self.knows(node) && !self.current().stays =>
            {
                self.current().setback = Setback::Redirect(self.node, node);
                self.node = node;
                self.soon(now)
            }
            Reply::Redirect(_) if self.nodes == 1 => {
                self.elsewhere(now, Setback::Said(format!("{} declined the request", self.node)))
            }
            Reply::Redirect(_) => self.elsewhere(now, Setback::NoLeader(self.node)),
        }
    }

    /// Ends the operation because the node rejected it without executing it. The next operation asks another node.
    pub fn refused(&mut self, why: String) -> Todo {
        let kind = if self.current().doubt { EventType::Info } else { EventType::Fail };
        self.advance();
        Todo::Done(self.done(kind, Value::Nil, Some(why)))
    }

    /// Handles a failed connection. `sent` says whether the request may have reached the node.
    pub fn broken(&mut self, now: Nanos, sent: bool) -> Todo {
        self.failed(now, sent, Setback::NoConnection(self.node))
    }

    fn failed(&mut self, now: Nanos, sent: bool, setback: Setback) -> Todo {
        self.current().unanswered(sent);
        self.elsewhere(now, setback)
    }

    /// Handles the expiry of `until`: either a pause has ended, or a request has timed out.
    pub fn elapsed(&mut self, now: Nanos) -> Todo {
        let operation = self.current();
        if !operation.asked {
            return self.attempt(now);
        }
        operation.unanswered(true);
        self.timed_out(now, Setback::NoAnswer(self.node))
    }

    /// Handles a timeout before the request was sent. The operation is not in doubt, but this counts as an
    /// attempt, because a retry might have too little time left for its response.
    fn unsent(&mut self, now: Nanos) -> Todo {
        let operation = self.current();
        (operation.asked, operation.is_unanswered) = (false, true);
        self.timed_out(now, Setback::NoConnection(self.node))
    }

    fn timed_out(&mut self, now: Nanos, setback: Setback) -> Todo {
        self.current().setback = setback;
        if self.current().is_direct {
            return self.give_up();
        }
        self.advance();
        self.attempt(now)
    }

    fn current(&mut self) -> &mut Operation {
        self.operation.as_mut().expect("an operation is under way")
    }

    fn knows(&self, node: NodeId) -> bool {
        (1..=self.nodes).contains(&node.0) && !self.avoided.contains(&node)
    }

    fn attempt(&mut self, now: Nanos) -> Todo {
        let (id, sequence, attempt) = (self.id, self.sequence, self.current().attempt);
        let operation = self.current();
        if operation.once && std::mem::take(&mut operation.is_unanswered) {
            let Some(left) = operation.retries.checked_sub(1) else { return self.give_up() };
            (operation.retries, operation.deadline) = (left, operation.deadline.max(now + attempt));
        }
        if now >= operation.deadline {
            return self.give_up();
        }
        operation.asked = true;
        let until = (now + attempt).min(operation.deadline);
        let request = Request { session: id, sequence, op: operation.op.clone() };
        self.last_asked = self.node;
        Todo::Send { node: self.node, request, until }
    }

    /// Moves on to the next node, after a random backoff.
    fn elsewhere(&mut self, now: Nanos, setback: Setback) -> Todo {
        self.current().setback = setback;
        if self.current().is_direct {
            return self.give_up();
        }
        self.advance();
        let wait = self.rng.time(BACK_OFF).max(self.least_pause);
        self.wait(now + wait)
    }

    /// Follows a redirect after 1 ms, so that two nodes that redirect to each other cause no busy loop.
    fn soon(&mut self, now: Nanos) -> Todo {
        self.wait(now + Nanos::from_millis(1))
    }

    fn wait(&mut self, until: Nanos) -> Todo {
        let operation = self.current();
        operation.asked = false;
        Todo::Wait { until: until.min(operation.deadline) }
    }

    fn advance(&mut self) {
        if self.current().stays {
            return;
        }
        self.node = NodeId(self.node.0 % self.nodes + 1);
        if !self.knows(self.node) {
            self.advance();
        }
    }

    fn give_up(&mut self) -> Todo {
        let operation = self.current();
        let kind = if operation.doubt { EventType::Info } else { EventType::Fail };
        let why = match operation.setback {
            Setback::Unexplained(_) => GaveUp::Unexplained,
            _ if operation.once => GaveUp::TriedOnce,
            _ => GaveUp::TimedOut,
        };
        let setback = operation.setback.to_string();
        let error = Some(format!("{}: {setback}", why.tag()));
        Todo::Done(Completion {
            error,
            setback: Some(setback),
            ..self.done(kind, Value::Nil, None)
        })
    }

    fn done(&mut self, kind: EventType, value: Value, error: Option<String>) -> Completion {
        let remark = self.operation.take().and_then(|operation| match kind {
            EventType::Ok if operation.doubt && operation.op.value != Value::Nil => {
                Some(Remark::Retried)
            }
            EventType::Fail if operation.asked => Some(Remark::Refused),
            _ => None,
        });
        let error = error.map(GaveUp::escape);
        Completion { kind, value, error, setback: None, node: self.last_asked, remark }
    }
}

#[cfg(test)]
mod tests {
    use super::{Attempt, Session, Todo};
    use crate::{PlannedOperation, Timeouts};
    use chaos_checker::EventType;
    use chaos_node::{Nanos, NodeId, Op, Reply, Rng, Value};

    const MS: fn(u64) -> Nanos = Nanos::from_millis;

    fn session() -> (Session, Todo) {
        let timeouts = Timeouts { attempt: MS(100), operation: MS(250) };
        let mut session = Session::new(7, 3, timeouts, Rng::new(1));
        let op = Op { f: "get".into(), key: "x".into(), value: Value::Nil };
        let planned = PlannedOperation {
            at: MS(0),
            op,
            first: Some(NodeId(3)),
            stays: false,
            once: false,
            patient: false,
            direct: false,
        };
        let todo = session.begin(MS(0), &planned);
        (session, todo)
    }

    fn end(todo: Todo) -> EventType {
        match todo {
            Todo::Done(completion) => completion.kind,
            other => panic!("not over: {other:?}"),
        }
    }

    fn asked(todo: &Todo) -> (NodeId, u64) {
        match todo {
            Todo::Send { node, request, .. } => (*node, request.sequence),
            other => panic!("no node is asked: {other:?}"),
        }
    }

    #[test]
    fn an_answer_ends_the_operation() {
        let (mut session, todo) = session();
        assert_eq!(asked(&todo), (NodeId(3), 1));
        assert_eq!(end(session.answered(MS(1), Reply::Ok(Value::Int(1)))), EventType::Ok);
    }

    #[test]
    fn a_retry_keeps_its_number_and_asks_another_node() {
        let (mut session, _) = session();
        let todo = session.elapsed(MS(100));
        assert_eq!(asked(&todo), (NodeId(1), 1));
    }

    #[test]
    fn an_operation_that_is_tried_once_is_not_retried_after_doubt() {
        let timeouts = Timeouts { attempt: MS(100), operation: MS(250) };
        let mut session = Session::new(7, 3, timeouts, Rng::new(1));
        let op = Op { f: "write".into(), key: "x".into(), value: Value::Nil };
        let first = Some(NodeId(3));
        let planned = PlannedOperation {
            at: MS(0),
            op,
            first,
            stays: false,
            once: true,
            patient: false,
            direct: false,
        };
        session.begin(MS(0), &planned);
        session.broken(MS(1), false);
        assert_eq!(asked(&session.elapsed(MS(40))), (NodeId(1), 1));
        assert_eq!(end(session.elapsed(MS(140))), EventType::Info);
    }

    #[test]
    fn no_answer_until_the_timeout_is_info() {
        let (mut session, _) = session();
        session.elapsed(MS(100));
        session.elapsed(MS(200));
        assert_eq!(end(session.elapsed(MS(250))), EventType::Info);
    }

    #[test]
    fn refusals_until_the_timeout_are_a_definite_fail() {
        let (mut session, _) = session();
        session.answered(MS(1), Reply::Redirect(None));
        session.elapsed(MS(40));
        session.broken(MS(60), false);
        assert_eq!(end(session.elapsed(MS(250))), EventType::Fail);
    }

    #[test]
    fn an_unexplained_response_is_indeterminate_and_no_timeout() {
        let (mut session, _) = session();
        session.attempted(MS(249), Attempt::Unexplained("400".into()));
        let Todo::Done(done) = session.elapsed(MS(250)) else { panic!("not over") };
        assert_eq!(
            (done.kind, done.error.as_deref()),
            (EventType::Info, Some("unexplained response: 400"))
        );
    }

    #[test]
    fn a_refusal_after_doubt_is_info() {
        let (mut session, _) = session();
        session.broken(MS(1), true);
        session.elapsed(MS(50));
        assert_eq!(end(session.answered(MS(60), Reply::Fail("no".into()))), EventType::Info);
    }

    #[test]
    fn after_a_refusal_the_next_operation_asks_another_node() {
        let (mut session, _) = session();
        let Todo::Done(refused) = session.refused("not now".into()) else { panic!("not over") };
        assert_eq!((refused.kind, refused.node), (EventType::Fail, NodeId(3)));
        let op = Op { f: "get".into(), key: "x".into(), value: Value::Nil };
        let next = PlannedOperation {
            at: MS(5),
            op,
            first: None,
            stays: false,
            once: false,
            patient: false,
            direct: false,
        };
        assert_eq!(asked(&session.begin(MS(5), &next)), (NodeId(1), 2));
    }

    #[test]
    fn a_redirect_is_followed_and_remembered() {
        let (mut session, _) = session();
        session.answered(MS(1), Reply::Redirect(Some(NodeId(2))));
        assert_eq!(asked(&session.elapsed(MS(2))), (NodeId(2), 1));
        session.answered(MS(3), Reply::Ok(Value::Nil));
        let op = Op { f: "get".into(), key: "x".into(), value: Value::Nil };
        let next = PlannedOperation {
            at: MS(5),
            op,
            first: None,
            stays: false,
            once: false,
            patient: false,
            direct: false,
        };
        assert_eq!(asked(&session.begin(MS(5), &next)), (NodeId(2), 2));
    }

    #[test]
    fn a_redirect_to_an_unknown_node_is_not_followed() {
        let (mut session, _) = session();
        session.answered(MS(1), Reply::Redirect(Some(NodeId(99))));
        assert_eq!(asked(&session.elapsed(MS(50))).0, NodeId(1));
    }

    #[test]
    fn a_write_is_repeated_as_often_as_retries_allow_even_after_its_deadline() {
        let second = Nanos::from_secs(1);
        let timeouts = Timeouts { attempt: second, operation: second };
        let mut session = Session::new(7, 1, timeouts, Rng::new(1)).with_retries(2);
        let op = Op { f: "add".to_owned(), key: Value::Nil, value: Value::Nil };
        let planned = PlannedOperation {
            at: Nanos::ZERO,
            op,
            first: None,
            stays: false,
            once: true,
            patient: false,
            direct: false,
        };
        let (mut todo, mut sent) = (session.begin(Nanos::ZERO, &planned), Vec::new());
        while let Todo::Send { request, until, .. } = todo {
            sent.push(request.id());
            todo = session.elapsed(until);
        }
        assert_eq!(sent, [sent[0]; 3]);
        assert!(matches!(todo, Todo::Done(done) if done.kind == EventType::Info));
    }

    #[test]
    fn a_timeout_without_a_connection_adds_no_doubt() {
        for (first, kind) in
            [(Attempt::Unsent, EventType::Fail), (Attempt::Elapsed, EventType::Info)]
        {
            let (mut session, _) = session();
            session.attempted(MS(100), first);
            session.attempted(MS(200), Attempt::Unsent);
            assert_eq!(end(session.attempted(MS(250), Attempt::Unsent)), kind);
        }
    }
}
