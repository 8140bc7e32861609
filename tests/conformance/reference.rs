//! A correct server for each client API. n1 holds the state, and the other nodes forward requests to it.

use chaos_node::{
    ACCOUNTS, ConfigError, Context, Mutant, Nanos, Node, NodeConfig, NodeId, Op, OperationId,
    Profile, Reply, Request, Target, Ticket, Timer, Value, decode,
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

pub(crate) const FORGETFUL: Mutant =
    Mutant { name: "forgetful", about: "acknowledges writes, and does not apply them" };

const PRIMARY: NodeId = NodeId(1);
/// The key of the probe. If a write to it were lost, chaos would doubt the client and test nothing.
const PROBED: &str = "k0";
const RESEND: Nanos = Nanos::from_millis(50);
/// After this time a queue delivers an unacknowledged message again.
const VISIBILITY_TIMEOUT: Nanos = Nanos::from_millis(100);

pub(crate) struct Reference {
    name: &'static str,
    api: &'static Profile,
}

impl Reference {
    pub(crate) fn of(api: &'static Profile) -> Reference {
        Reference { name: format!("reference-{}", api.name).leak(), api }
    }
}

impl Target for Reference {
    fn name(&self) -> &'static str {
        self.name
    }

    fn profile(&self) -> Profile {
        *self.api
    }

    fn mutants(&self) -> Vec<Mutant> {
        vec![FORGETFUL]
    }

    fn node(&self, config: &NodeConfig) -> Result<Box<dyn Node>, ConfigError> {
        let store = Store { is_forgetful: config.has(FORGETFUL), ..Store::default() };
        Ok(Box::new(Server { api: self.api.name, store, ..Server::default() }))
    }
}

#[derive(Serialize, Deserialize)]
enum Message {
    Forward(Request),
    Result(OperationId, Value),
}

#[derive(Default)]
struct Server {
    api: &'static str,
    store: Store,
    /// A request that is sent again gets its first result.
    results: BTreeMap<OperationId, Value>,
    forwarded: BTreeMap<OperationId, (Ticket, Request)>,
}

impl Server {
    fn execute(&mut self, now: Nanos, request: &Request) -> Value {
        let result = self.results.entry(request.id());
        result.or_insert_with(|| self.store.apply(self.api, now, &request.op)).clone()
    }
}

impl Node for Server {
    fn start(&mut self, _: &mut Context<'_>) {}

    fn request(&mut self, ctx: &mut Context<'_>, ticket: Ticket, request: Request) {
        if ctx.id() == PRIMARY {
            return ctx.reply(ticket, Reply::Ok(self.execute(ctx.now(), &request)));
        }
        self.forwarded.insert(request.id(), (ticket, request));
        self.timeout(ctx, Timer(0));
    }

    fn timeout(&mut self, ctx: &mut Context<'_>, timer: Timer) {
        for (_, request) in self.forwarded.values() {
            ctx.send(PRIMARY, &Message::Forward(request.clone()));
            ctx.arm(timer, RESEND);
        }
    }

    fn receive(&mut self, ctx: &mut Context<'_>, from: NodeId, message: &[u8]) {
        match decode(message).unwrap() {
            Message::Forward(request) => {
                let result = self.execute(ctx.now(), &request);
                ctx.send(from, &Message::Result(request.id(), result));
            }
            Message::Result(id, result) => {
                if let Some((ticket, _)) = self.forwarded.remove(&id) {
                    ctx.reply(ticket, Reply::Ok(result));
                }
            }
        }
    }
}

/// The sequential behaviour of all APIs.
#[derive(Clone, Default, PartialEq)]
pub(crate) struct Store {
    is_forgetful: bool,
    values: BTreeMap<Value, Value>,
    /// When each message of a queue was last delivered.
    delivered: BTreeMap<Value, Nanos>,
}

impl Store {
    pub(crate) fn apply(&mut self, api: &str, now: Nanos, Op { f, key, value }: &Op) -> Value {
        let held = self.get(key);
        let tokens = Value::from("tokens");
        match (api, f.as_str()) {
            (_, "get" | "holder") => held,
            ("kv", "put") => self.set(key, value.clone()),
            ("kv", "append") => self.set(key, Value::Text(held.plain() + &value.plain())),
            ("kv", "cas") => self.swap(key, &items(value)[0], items(value)[1].clone()),
            ("kv", "delete") => self.set(key, Value::Nil),
            ("records", "append") => {
                let offset = Value::Int(items(&held).len() as i64);
                self.push(key, &Value::List(vec![offset.clone(), value.clone()]));
                offset
            }
            ("set" | "g-set", "add") | (_, "append" | "broadcast" | "enqueue" | "submit") => {
                self.push(key, value)
            }
            ("submit", "confirm") => Value::Bool(items(&held).contains(value)),
            ("set", "remove") => Value::Bool(self.remove(key, value)),
            ("set" | "g-set" | "log" | "records" | "broadcast", "read") => {
                Value::List(items(&held))
            }
            ("counter" | "g-counter" | "pn-counter", "add") => {
                self.set(key, Value::Int(number(&held) + number(value)))
            }
            ("counter" | "g-counter" | "pn-counter", "read") => Value::Int(number(&held)),
            ("queue", "dequeue") => self.deliver(key, now),
            ("queue", "ack") => {
                self.remove(key, value);
                Value::Nil
            }
            ("pop-queue", "dequeue") => {
                let first = items(&held).into_iter().next().unwrap_or_default();
                self.remove(key, &first);
                first
            }
            ("lock", "acquire") => self.swap(key, &Value::Nil, value.clone()),
            ("lock", "renew") => Value::Bool(held == *value),
            ("lock", "release") => self.swap(key, value, Value::Nil),
            ("fenced-lock", "acquire") if held != Value::Nil => Value::Bool(false),
            ("fenced-lock", "acquire") => {
                let token = Value::Int(self.increment(&tokens));
                self.set(key, token.clone());
                token
            }
            ("fenced-lock", "release") if held == Value::Nil => Value::Bool(false),
            ("fenced-lock", "release") => self.swap(key, &held, Value::Nil),
            ("unique-ids", "generate") => Value::Text(self.increment(&tokens).to_string()),
            ("consensus", "propose") if held != Value::Nil => held,
            ("consensus", "propose") | ("echo", "echo") => {
                self.set(key, value.clone());
                self.get(key)
            }
            ("bank", _) => self.bank(f, value),
            ("kafka", _) => self.kafka(f, key, value),
            (_, "txn" | "rw-txn") => {
                Value::List(items(value).iter().map(|step| self.step(step)).collect())
            }
            _ => panic!("the reference server lacks `{f}` of the API `{api}`"),
        }
    }

    fn get(&self, key: &Value) -> Value {
        self.values.get(key).cloned().unwrap_or_default()
    }

    /// Returns nil, the result of most writes.
    fn set(&mut self, key: &Value, value: Value) -> Value {
        if !self.is_forgetful || key.as_text() == Some(PROBED) {
            self.values.insert(key.clone(), value);
        }
        Value::Nil
    }

    fn swap(&mut self, key: &Value, from: &Value, to: Value) -> Value {
        let matches = self.get(key) == *from;
        if matches {
            self.set(key, to);
        }
        Value::Bool(matches)
    }

    fn increment(&mut self, key: &Value) -> i64 {
        let next = number(&self.get(key)) + 1;
        self.set(key, next.into());
        next
    }

    fn push(&mut self, key: &Value, item: &Value) -> Value {
        self.set(key, Value::List([items(&self.get(key)), vec![item.clone()]].concat()))
    }

    fn remove(&mut self, key: &Value, item: &Value) -> bool {
        let (found, rest): (Vec<_>, _) =
            items(&self.get(key)).into_iter().partition(|it| it == item);
        self.set(key, Value::List(rest));
        !found.is_empty()
    }

    fn deliver(&mut self, key: &Value, now: Nanos) -> Value {
        let is_visible =
            |it: &Value| self.delivered.get(it).is_none_or(|at| now >= *at + VISIBILITY_TIMEOUT);
        let message = items(&self.get(key)).into_iter().find(is_visible).unwrap_or_default();
        self.delivered.insert(message.clone(), now);
        message
    }

    fn bank(&mut self, f: &str, transfer: &Value) -> Value {
        let balance = |store: &Store, account: &Value| number(&store.get(account));
        if f == "balances" {
            let pair = |account: Value| vec![account.clone(), balance(self, &account).into()];
            let accounts = (1..=ACCOUNTS as i64).map(|account| Value::List(pair(account.into())));
            return Value::List(accounts.collect());
        }
        let [from, to, amount] = [0, 1, 2].map(|field| items(&items(transfer)[field])[1].clone());
        // The mutant forgets only the credit. Forgetting both halves would keep the total.
        self.values.insert(from.clone(), (balance(self, &from) - number(&amount)).into());
        self.set(&to, (balance(self, &to) + number(&amount)).into())
    }

    /// All clients are one consumer group.
    fn kafka(&mut self, f: &str, key: &Value, message: &Value) -> Value {
        let log = items(&self.get(key));
        let [polled, committed] =
            ["polled", "committed"].map(|name| Value::List(vec![name.into(), key.clone()]));
        let from = match f {
            "send" => {
                self.push(key, message);
                return Value::Int(log.len() as i64);
            }
            "commit" => return self.set(&committed, self.get(&polled)),
            "poll" => {
                self.set(&polled, Value::Int(log.len() as i64));
                number(&self.get(&committed))
            }
            _ => 0,
        };
        let entries = (0..).zip(log).skip(from as usize);
        let entries =
            entries.map(|(offset, message)| Value::List(vec![Value::Int(offset), message]));
        Value::List(vec![from.into(), Value::List(entries.collect())])
    }

    /// One step of a transaction, with the value that it read.
    fn step(&mut self, step: &Value) -> Value {
        let [f, key, value] = <[Value; 3]>::try_from(items(step)).unwrap();
        match f.as_text() {
            Some("r") => return Value::List(vec![f, key.clone(), self.get(&key)]),
            Some("append") => self.push(&key, &value),
            _ => self.set(&key, value),
        };
        step.clone()
    }
}

fn items(value: &Value) -> Vec<Value> {
    if let Value::List(items) = value { items.clone() } else { Vec::new() }
}

fn number(value: &Value) -> i64 {
    if let Value::Int(number) = value { *number } else { 0 }
}
