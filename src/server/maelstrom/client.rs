//! The clients of Maelstrom's workloads. Each operation of a client API is a request of the workload; only those
//! of `kafka` need more than one.
//! <https://github.com/jepsen-io/maelstrom/blob/main/doc/workloads.md>

use super::LONGEST;
use chaos_node::{
    BROADCAST, ECHO, GROW_COUNTER, GROW_SET, KAFKA, KEY_VALUE, NodeId, Op, Profile,
    REGISTER_TRANSACTIONS, Reply, Request, TRANSACTIONS, UNIQUE_IDS, UP_DOWN_COUNTER, Value,
};
use chaos_system::{Client, Malformed, Place, Promise, Refused};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;
use std::io;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;

/// The client APIs that are workloads of Maelstrom.
const WORKLOADS: [&Profile; 10] = [
    &KEY_VALUE,
    &TRANSACTIONS,
    &REGISTER_TRANSACTIONS,
    &UNIQUE_IDS,
    &ECHO,
    &BROADCAST,
    &GROW_SET,
    &GROW_COUNTER,
    &UP_DOWN_COUNTER,
    &KAFKA,
];

/// The longest part of an answer that is shown.
const SHOWN: usize = 200;

pub(in crate::server) fn check(api: &Profile) -> Result<(), String> {
    let known = WORKLOADS.map(|api| api.name);
    match known.contains(&api.name) {
        true => Ok(()),
        false => Err(format!("`maelstrom` knows the APIs {} only", known.join(", "))),
    }
}

/// Whether Maelstrom's workloads have this operation.
pub(in crate::server) fn offers(api: &Profile, f: &str) -> bool {
    api.name != KEY_VALUE.name || ["get", "put", "cas"].contains(&f)
}

pub(in crate::server) fn connect<'a>(
    api: &'static Profile,
    to: &'a Place,
) -> Promise<'a, io::Result<Box<dyn Client>>> {
    Box::pin(async move {
        let stream = TcpStream::connect(to.socket(0)).await?;
        stream.set_nodelay(true)?;
        let stream = BufReader::new(stream);
        let (node, next) = (to.node, BTreeMap::new());
        let client = MaelstromClient { api, node, stream, sent: 0, unanswered: None, next };
        Ok(Box::new(client) as Box<dyn Client>)
    })
}

struct MaelstromClient {
    api: &'static Profile,
    node: NodeId,
    stream: BufReader<TcpStream>,
    sent: u64,
    /// The last request, until its answer comes.
    unanswered: Option<Json>,
    /// The offset from which to poll each log.
    next: BTreeMap<String, i64>,
}

impl Client for MaelstromClient {
    fn call<'a>(&'a mut self, request: &'a Request) -> Promise<'a, io::Result<Reply>> {
        let op = &request.op;
        Box::pin(async move {
            let reply = match (self.api.name, op.f.as_str()) {
                ("kafka", "poll") => self.poll(&log(&op.key)).await,
                ("kafka", "read") => self.read_log(&log(&op.key)).await,
                ("kafka", "commit") => self.commit(&log(&op.key)).await,
                _ => match body(self.api.name, op) {
                    Some(body) => {
                        let answer = self.ask(body).await?;
                        reply(self.api.name, op, &answer, self.node)
                    }
                    None => Ok(Reply::Fail(format!("Maelstrom has no such `{}`", op.f))),
                },
            };
            let reads = self.api.operation(&op.f).is_some_and(|operation| operation.reads);
            match reply {
                // Another node may answer a read.
                Err(error) if reads && Refused::reason(&error).is_some() => {
                    Ok(Reply::Redirect(None))
                }
                reply => reply,
            }
        })
    }

    fn unanswered(&self) -> Option<String> {
        self.unanswered.as_ref().map(shown)
    }
}

impl MaelstromClient {
    /// Sends a request and waits for its answer.
    async fn ask(&mut self, mut body: Json) -> io::Result<Json> {
        self.sent += 1;
        body["msg_id"] = self.sent.into();
        self.stream.write_all(format!("{body}\n").as_bytes()).await?;
        self.unanswered = Some(body.clone());
        loop {
            let mut line = Vec::new();
            (&mut self.stream).take(LONGEST).read_until(b'\n', &mut line).await?;
            if line.is_empty() {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
            let answer: Json = serde_json::from_slice(&line)?;
            match answer["in_reply_to"].as_u64() {
                Some(id) if id == self.sent => {
                    self.unanswered = None;
                    return Ok(answer);
                }
                Some(_) => {}
                None => {
                    let (kind, answer) = (&body["type"], shown(&answer));
                    return Err(io::Error::other(format!(
                        "no `in_reply_to` in the answer to {kind}: {answer}"
                    )));
                }
            }
        }
    }

    /// The messages of a log from an offset on, as the node sent them. The error is the reply.
    async fn messages(&mut self, key: &str, from: i64) -> io::Result<Result<Vec<Value>, Reply>> {
        let answer = self.ask(json!({ "type": "poll", "offsets": { key: from } })).await?;
        let messages = answer["msgs"].as_object().map(|logs| logs.get(key).map(value));
        Ok(match messages {
            Some(Some(Value::List(messages)))
                if messages.iter().all(|own| offset(own).is_some()) =>
            {
                Ok(messages)
            }
            Some(None) if answer["type"] == "poll_ok" => Ok(Vec::new()),
            None if is_missing(&answer) => Ok(Vec::new()),
            _ => Err(unexpected("poll", "msgs", &answer, self.node)?),
        })
    }

    /// Goes on behind the last message that this client got, or else from the committed offset, which may be
    /// 0 if nothing was committed.
    async fn poll(&mut self, key: &str) -> io::Result<Reply> {
        let from = match self.next.get(key) {
            Some(next) => *next,
            None => match self.committed(key).await? {
                Ok(committed) => committed.unwrap_or(0),
                Err(reply) => return Ok(reply),
            },
        };
        Ok(match self.messages(key, from).await? {
            Ok(messages) => {
                let last = messages.last().and_then(offset);
                self.next.insert(key.to_owned(), last.map_or(from, |last| last.saturating_add(1)));
                Reply::Ok(Value::List(vec![from.into(), Value::List(messages)]))
            }
            Err(reply) => reply,
        })
    }

    /// Polls from the first offset on, until nothing new comes.
    async fn read_log(&mut self, key: &str) -> io::Result<Reply> {
        let (mut all, mut next) = (Vec::new(), 0);
        loop {
            let messages = match self.messages(key, next).await? {
                Ok(messages) => messages,
                Err(reply) => return Ok(reply),
            };
            let last = messages.last().and_then(offset);
            all.extend(messages);
            match last.filter(|last| *last >= next) {
                Some(last) => next = last.saturating_add(1),
                None => return Ok(Reply::Ok(Value::List(vec![0.into(), Value::List(all)]))),
            }
        }
    }

    /// Commits the last message that this client got. If it has none, it asks for the committed offset.
    async fn commit(&mut self, key: &str) -> io::Result<Reply> {
        let Some(last) = self.next.get(key).map(|next| next - 1).filter(|last| *last >= 0) else {
            return Ok(self
                .committed(key)
                .await?
                .map_or_else(|reply| reply, |_| Reply::Ok(Value::Nil)));
        };
        let answer =
            self.ask(json!({ "type": "commit_offsets", "offsets": { key: last } })).await?;
        Ok(match answer["type"] == "commit_offsets_ok" {
            true => Reply::Ok(last.into()),
            false => unexpected("commit_offsets", "", &answer, self.node)?,
        })
    }

    async fn committed(&mut self, key: &str) -> io::Result<Result<Option<i64>, Reply>> {
        let answer = self.ask(json!({ "type": "list_committed_offsets", "keys": [key] })).await?;
        Ok(match answer["offsets"].as_object() {
            Some(offsets) => Ok(offsets.get(key).and_then(Json::as_i64)),
            None if is_missing(&answer) => Ok(None),
            None => Err(unexpected("list_committed_offsets", "offsets", &answer, self.node)?),
        })
    }
}

/// Whether the node says that the log does not exist, so that nothing was sent to it yet.
fn is_missing(answer: &Json) -> bool {
    answer["type"] == "error" && answer["code"] == 20
}

/// The offset of a message that was polled.
fn offset(message: &Value) -> Option<i64> {
    match message {
        Value::List(pair) => match pair[..] {
            [Value::Int(offset), _] => Some(offset),
            _ => None,
        },
        _ => None,
    }
}

/// The request of an operation.
fn body(api: &str, op: &Op) -> Option<Json> {
    let (key, value) = (key(&op.key), number(&op.value.plain()));
    Some(match (api, op.f.as_str(), &op.value) {
        ("echo", "echo", _) => json!({ "type": "echo", "echo": value }),
        ("broadcast", "broadcast", _) => json!({ "type": "broadcast", "message": value }),
        ("g-set", "add", _) => json!({ "type": "add", "element": value }),
        ("g-counter" | "pn-counter", "add", _) => json!({ "type": "add", "delta": value }),
        ("broadcast" | "g-set" | "g-counter" | "pn-counter", "read", _) => {
            json!({ "type": "read" })
        }
        ("kafka", "send", _) => json!({ "type": "send", "key": log(&op.key), "msg": value }),
        ("unique-ids", "generate", _) => json!({ "type": "generate" }),
        ("txn" | "rw-txn", "get", _) => json!({ "type": "txn", "txn": [["r", key, null]] }),
        ("txn" | "rw-txn", _, Value::List(steps)) => {
            let steps: Option<Vec<Json>> = steps.iter().map(step).collect();
            json!({ "type": "txn", "txn": steps? })
        }
        ("kv", "get", _) => json!({ "type": "read", "key": key }),
        ("kv", "put", _) => json!({ "type": "write", "key": key, "value": value }),
        ("kv", "cas", Value::List(pair)) => match pair.as_slice() {
            // There is no way to demand that a key is missing.
            [from, to] if *from != Value::Nil => {
                let (from, to) = (number(&from.plain()), number(&to.plain()));
                json!({ "type": "cas", "key": key, "from": from, "to": to })
            }
            _ => return None,
        },
        _ => return None,
    })
}

/// Typed nodes want numbers: `k3` is the key 3.
fn key(key: &Value) -> Json {
    number(&log(key))
}

/// The name of a log is the text of a number.
fn log(key: &Value) -> String {
    key.plain().trim_start_matches('k').to_owned()
}

fn number(text: &str) -> Json {
    text.parse::<i64>().map_or_else(|_| text.into(), Json::from)
}

fn step(step: &Value) -> Option<Json> {
    let Value::List(step) = step else { return None };
    let [f, on, value] = step.as_slice() else { return None };
    let value = if *value == Value::Nil { Json::Null } else { number(&value.plain()) };
    Some(json!([f.as_text()?, key(on), value]))
}

/// What the node's answer means for the operation.
fn reply(api: &str, op: &Op, answer: &Json, node: NodeId) -> io::Result<Reply> {
    let (kind, field) = match (api, op.f.as_str()) {
        ("echo", _) => ("echo", "echo"),
        ("broadcast", "read") => ("read", "messages"),
        ("kafka", "send") => ("send", "offset"),
        ("unique-ids", _) => ("generate", "id"),
        ("txn" | "rw-txn", _) => ("txn", "txn"),
        ("kv", "put") => ("write", ""),
        ("kv", "get") | (_, "read") => ("read", "value"),
        (_, f) => (f, ""),
    };
    let found = if field.is_empty() { Some(&Json::Null) } else { answer.get(field) };
    let (true, Some(found)) = (answer["type"] == format!("{kind}_ok"), found) else {
        return match (op.f.as_str(), answer["code"].as_i64()) {
            // No such key, and another value than expected.
            ("get", Some(20)) => Ok(Reply::Ok(Value::Nil)),
            ("cas", Some(20 | 22)) => Ok(Reply::Ok(Value::Bool(false))),
            _ => unexpected(kind, field, answer, node),
        };
    };
    Ok(match (api, op.f.as_str(), value(found)) {
        // A read without an argument.
        ("echo", _, Value::Text(text)) if text.is_empty() => Reply::Ok(Value::Nil),
        ("broadcast" | "g-set", "read", Value::List(all)) => Reply::Ok(Value::List(all)),
        ("g-counter" | "pn-counter", "read", Value::Int(sum)) => Reply::Ok(sum.into()),
        ("kafka", "send", Value::Int(offset)) => Reply::Ok(offset.into()),
        ("broadcast" | "g-set" | "g-counter" | "pn-counter" | "kafka", "read" | "send", _) => {
            unexpected(kind, field, answer, node)?
        }
        ("unique-ids", ..) => Reply::Ok(Value::Text(found.to_string())),
        ("txn", "get", _) => Reply::Ok(list(&found[0][2])),
        ("txn", ..) => Reply::Ok(read_by(&op.value, found, list)),
        ("rw-txn", "get", _) => Reply::Ok(value(&found[0][2])),
        ("rw-txn", ..) => Reply::Ok(read_by(&op.value, found, value)),
        ("kv", "cas", _) => Reply::Ok(Value::Bool(true)),
        ("kv", "get", Value::Int(value)) => Reply::Ok(Value::Text(value.to_string())),
        (.., value) => Reply::Ok(value),
    })
}

/// An error, or an answer that the protocol does not allow.
fn unexpected(kind: &str, field: &str, answer: &Json, node: NodeId) -> io::Result<Reply> {
    let text = || answer["text"].as_str().map_or_else(|| shown(answer), str::to_owned);
    match answer["code"].as_i64().filter(|_| answer["type"] == "error") {
        // The node cannot answer now, and did nothing.
        Some(11) => Err(io::Error::other(Refused(text()))),
        Some(1 | 10 | 12 | 14 | 20 | 21 | 22 | 30) => Ok(Reply::Fail(text())),
        Some(_) => Ok(Reply::Info(text())),
        None => {
            let field = if field.is_empty() { String::new() } else { format!(" with `{field}`") };
            let found = shown(answer);
            let message =
                format!("{node} answered `{kind}` with {found}, expected `{kind}_ok`{field}");
            Err(io::Error::other(Malformed(message)))
        }
    }
}

fn shown(answer: &Json) -> String {
    answer.to_string().chars().take(SHOWN).collect()
}

fn value(json: &Json) -> Value {
    let whole =
        |number: f64| (number.fract() == 0.0 && number.abs() < 1e15).then_some(number as i64);
    match json {
        Json::Null => Value::Nil,
        Json::Bool(yes) => Value::Bool(*yes),
        Json::String(text) => Value::Text(text.clone()),
        Json::Array(values) => Value::List(values.iter().map(value).collect()),
        // Some languages write whole numbers as `7.0`.
        Json::Number(number) => match number.as_i64().or_else(|| number.as_f64().and_then(whole)) {
            Some(number) => Value::Int(number),
            None => Value::Text(number.to_string()),
        },
        Json::Object(_) => Value::Text(json.to_string()),
    }
}

/// The transaction with what it has read.
fn read_by(steps: &Value, answer: &Json, read: fn(&Json) -> Value) -> Value {
    let Value::List(mut steps) = steps.clone() else { return Value::Nil };
    for (step, answer) in steps.iter_mut().zip(answer.as_array().into_iter().flatten()) {
        if let Value::List(step) = step
            && step.first().and_then(Value::as_text) == Some("r")
        {
            step[2] = read(&answer[2]);
        }
    }
    Value::List(steps)
}

/// Keeps what is no number, because no client has appended that.
fn list(list: &Json) -> Value {
    match value(list) {
        Value::Nil => Value::List(Vec::new()),
        list @ Value::List(_) => list,
        other => Value::List(vec![other]),
    }
}

#[cfg(test)]
mod tests {
    use super::{Refused, WORKLOADS, body};
    use chaos_node::{NodeId, Op, Reply, Rng, Value, Values};
    use serde_json::{Value as Json, json};

    fn op(f: &str, value: Value) -> Op {
        Op { f: f.to_owned(), key: "k3".into(), value }
    }

    fn reply(api: &str, op: &Op, answer: &Json) -> Reply {
        super::reply(api, op, answer, NodeId(1)).unwrap()
    }

    #[test]
    fn requests_have_numbers() {
        let cas = op("cas", Value::List(vec!["7".into(), "8".into()]));
        assert_eq!(body("kv", &cas), Some(json!({ "type": "cas", "key": 3, "from": 7, "to": 8 })));
        assert_eq!(body("kv", &op("cas", Value::List(vec![Value::Nil, "8".into()]))), None);
    }

    #[test]
    fn every_operation_has_a_request() {
        let (mut values, mut rng) = (Values::new(3, 3), Rng::new(1));
        for api in WORKLOADS {
            for operation in api.operations.iter().filter(|own| super::offers(api, own.f)) {
                // What needs several requests has methods of its own.
                let several = api.name == "kafka" && operation.f != "send";
                let mut value = (operation.argument)(&mut values, &mut rng);
                if operation.f == "cas" {
                    value = Value::List(vec!["1".into(), "2".into()]);
                }
                let body = body(api.name, &op(operation.f, value));
                assert_eq!(body.is_none(), several, "{} {}", api.name, operation.f);
            }
        }
    }

    #[test]
    fn errors_say_whether_it_may_have_happened() {
        let error = |code: i64| json!({ "type": "error", "code": code, "text": "no" });
        let reply = |f, answer| reply("kv", &op(f, Value::Nil), &answer);
        assert_eq!(reply("put", json!({ "type": "write_ok" })), Reply::Ok(Value::Nil));
        assert_eq!(reply("get", error(20)), Reply::Ok(Value::Nil));
        assert_eq!(reply("cas", error(22)), Reply::Ok(Value::Bool(false)));
        let refused = super::reply("kv", &op("put", Value::Nil), &error(11), NodeId(1));
        assert_eq!(Refused::reason(&refused.unwrap_err()), Some("no"));
        for definite in [1, 10, 12, 14, 20, 21, 22, 30] {
            assert_eq!(reply("put", error(definite)), Reply::Fail("no".to_owned()));
        }
        for indefinite in [0, 13, 99, 1000] {
            assert_eq!(reply("put", error(indefinite)), Reply::Info("no".to_owned()));
        }
    }

    #[test]
    fn answers_of_eventual_workloads_are_read() {
        let read = op("read", Value::Nil);
        let all = Value::List(vec![1.into(), 2.into()]);
        let answer = json!({ "type": "read_ok", "messages": [1, 2.0] });
        assert_eq!(reply("broadcast", &read, &answer), Reply::Ok(all.clone()));
        assert_eq!(
            reply("g-set", &read, &json!({ "type": "read_ok", "value": [1, 2] })),
            Reply::Ok(all)
        );
        assert_eq!(
            reply("pn-counter", &read, &json!({ "type": "read_ok", "value": -3 })),
            Reply::Ok((-3).into())
        );
        let send = op("send", 7.into());
        assert_eq!(
            reply("kafka", &send, &json!({ "type": "send_ok", "offset": 0 })),
            Reply::Ok(0.into())
        );
        let echo = op("echo", "hello".into());
        assert_eq!(
            reply("echo", &echo, &json!({ "type": "echo_ok", "echo": "hello" })),
            Reply::Ok("hello".into())
        );
    }

    #[test]
    fn a_malformed_answer_is_explained() {
        let answer = json!({ "type": "read_ok", "value": [1] });
        let why =
            super::reply("broadcast", &op("read", Value::Nil), &answer, NodeId(1)).unwrap_err();
        let wanted = "n1 answered `read` with {\"type\":\"read_ok\",\"value\":[1]}, expected `read_ok` with \
                      `messages`";
        assert_eq!(why.to_string(), wanted);
    }

    #[test]
    fn transactions_get_their_lists_back() {
        let read = |list| Value::List(vec!["r".into(), "k3".into(), list]);
        let append = Value::List(vec!["append".into(), "k3".into(), Value::Int(7)]);
        let txn = op("txn", Value::List(vec![append.clone(), read(Value::Nil)]));
        let steps = json!([["append", 3, 7], ["r", 3, null]]);
        assert_eq!(body("txn", &txn), Some(json!({ "type": "txn", "txn": steps })));
        let answer = json!({ "type": "txn_ok", "txn": [["append", 3, 7], ["r", 3, [2, 7]]] });
        let list = Value::List(vec![Value::Int(2), Value::Int(7)]);
        assert_eq!(reply("txn", &txn, &answer), Reply::Ok(Value::List(vec![append, read(list)])));
    }

    #[test]
    fn a_read_keeps_elements_that_are_no_numbers() {
        let answer = json!({ "type": "txn_ok", "txn": [["r", 3, [2.0, "junk"]]] });
        let list = Value::List(vec![Value::Int(2), "junk".into()]);
        assert_eq!(reply("txn", &op("get", Value::Nil), &answer), Reply::Ok(list));
    }
}
