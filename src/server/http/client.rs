//! A client that sends the request of an operation, follows its redirects, and interprets the response.

use super::frames::Frames;
use super::redirect::{self, Hosts, Route, Url};
use super::request::Template;
use super::result::{self, returns};
use super::rules::{CREATE, handles, needs_handle, offers, rule};
use super::transcript::Transcript;
use super::{Learned, headers};
use crate::secrets::redacted;
use crate::sync::lock;
use chaos::client::request_id;
use chaos::plan::http::{HttpRules, Rule};
use chaos::plan::server::ServerPlan;
use chaos_connection::http::{Answer, Connection, Method};
use chaos_node::behaviour::{Api, Probe, Returns};
use chaos_node::{Op, OperationId, Profile, Reply, Request, Value};
use chaos_system::{Client, Place, Promise, Refused};
use std::collections::btree_map::{BTreeMap, Entry};
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// The value of a new object, which reads as nil. Many servers refuse an empty text.
const EMPTY: &str = "-1";
/// A value that no key ever has.
const NEVER_WRITTEN: &str = "-2";
const MOST_REDIRECTS: usize = 10;
/// How long a server may take to show that it serves TLS.
const HANDSHAKE: Duration = Duration::from_secs(1);

pub(in crate::server) fn connect<'a>(
    plan: &'a ServerPlan,
    rules: &'a HttpRules,
    api: &'static Profile,
    learned: Arc<Mutex<Learned>>,
    to: &'a Place,
) -> Promise<'a, io::Result<Box<dyn Client>>> {
    Box::pin(async move {
        let root = Url {
            node: to.node,
            address: to.socket(0),
            is_tls: rules.https,
            target: String::new(),
        };
        let connection = open(&root, rules).await.map_err(|error| match error.kind() {
            io::ErrorKind::InvalidData => io::Error::other(format!(
                "{error} on port {}: remove `https: true`, or name its HTTPS port in `port`",
                root.address.port()
            )),
            _ => error,
        })?;
        Ok(Box::new(HttpClient {
            connections: BTreeMap::from([((root.address, root.is_tls), connection)]),
            root,
            frames: Frames::of(rules),
            hosts: Hosts::of(plan, to),
            has_trial: !plan.has_one_key() && offers(rules, "put"),
            rules: rules.clone(),
            api,
            learned,
            request: None,
            transcript: Transcript::new(plan, rules),
        }) as Box<dyn Client>)
    })
}

async fn open(to: &Url, rules: &HttpRules) -> io::Result<Connection> {
    match to.is_tls {
        true => {
            Connection::open_tls(
                to.address,
                &headers::host_name(&rules.headers).unwrap_or_default(),
            )
            .await
        }
        false => Connection::open(to.address).await,
    }
}

struct HttpClient {
    /// To its own node, and to those that redirects named, by their address and whether they have TLS.
    connections: BTreeMap<(SocketAddr, bool), Connection>,
    root: Url,
    frames: Frames,
    hosts: Hosts,
    /// Whether a `put` to [`Probe::KEY`] precedes the run.
    has_trial: bool,
    rules: HttpRules,
    api: &'static Profile,
    learned: Arc<Mutex<Learned>>,
    /// The request under way, and the name of its operation.
    request: Option<(OperationId, String)>,
    transcript: Transcript,
}

/// An operation on its way through redirects.
struct Exchange<'a> {
    op: &'a Op,
    /// The key and its id.
    names: [String; 2],
    method: Method,
    url: Url,
    headers: Vec<(String, String)>,
    body: String,
    /// The earlier requests.
    visited: Vec<(Method, Url)>,
    /// A redirect has acknowledged the write, and only its result is missing.
    executed: bool,
    /// The route that it took, if that alone does not show that the response is about the operation.
    route: Option<Route>,
}

/// How an exchange ended.
enum Outcome {
    /// With a response to interpret.
    Response(Answer, Option<Route>),
    Reply(Reply),
}

impl Client for HttpClient {
    fn call<'a>(&'a mut self, request: &'a Request) -> Promise<'a, io::Result<Reply>> {
        Box::pin(async {
            let op = &request.op;
            self.request = Some((request.id(), op.f.clone()));
            if op.f == "cas"
                && matches!(&op.value, Value::List(it) if it.first() == Some(&Value::Nil))
            {
                // HTTP has no word for a missing key.
                return Ok(Reply::Fail("`http` cannot compare with a missing key".to_owned()));
            }
            if offers(&self.rules, CREATE) && self.id(op, &Value::Nil).is_none() {
                let create =
                    Op { f: CREATE.to_owned(), key: op.key.clone(), value: Value::from(EMPTY) };
                match self.execute(&create).await? {
                    Reply::Ok(_) => {}
                    other => return Ok(other),
                }
            }
            let reply = self.execute(op).await?;
            if matches!(reply, Reply::Ok(_)) {
                self.calibrate(op).await?;
            }
            Ok(reply)
        })
    }

    fn transcript(&mut self) -> Option<(String, Option<String>)> {
        self.transcript.last.take()
    }
}

impl HttpClient {
    fn id(&self, op: &Op, element: &Value) -> Option<String> {
        lock(&self.learned).ids.get(&(op.key.clone(), element.clone())).cloned()
    }

    fn reads(&self, op: &Op) -> bool {
        self.api.operation(&op.f).is_some_and(|known| known.reads)
    }

    /// Learns how the server reports a mismatch: see [`super::conflict`]. It does so after the trial's `put`, or
    /// else after the first read. Both precede the run.
    async fn calibrate(&mut self, after: &Op) -> io::Result<()> {
        let is_due = offers(&self.rules, "cas") && (after.f == "put" || !self.has_trial);
        if !is_due || !lock(&self.learned).conflicts.begin_calibration() {
            return Ok(());
        }
        let to = if self.has_trial { after.value.clone() } else { NEVER_WRITTEN.into() };
        let value = Value::List(vec![NEVER_WRITTEN.into(), to]);
        let cas = Op { f: "cas".to_owned(), key: after.key.clone(), value };
        let answer = match self.exchange(&cas).await? {
            Outcome::Response(answer, _) => Some(answer),
            Outcome::Reply(_) => None,
        };
        lock(&self.learned).conflicts.end_calibration(answer.as_ref());
        Ok(())
    }

    async fn execute(&mut self, op: &Op) -> io::Result<Reply> {
        let (answer, route) = match self.exchange(op).await? {
            Outcome::Response(answer, route) => (answer, route),
            Outcome::Reply(reply) => return Ok(reply),
        };
        if !self.reads(op) && self.rules.refused.contains(&answer.status) {
            let why = HttpRules::refusal(
                self.root.node,
                answer.status,
                &self.transcript.excerpt(&answer),
            );
            return Err(io::Error::other(Refused(why)));
        }
        let reply = self.reply(op, &answer);
        if matches!(reply, Reply::Ok(_)) {
            lock(&self.learned).routes.record(&op.f, route, is_trial(op));
        }
        Ok(reply)
    }

    /// The first request of an operation. The error says why none is sent.
    fn request<'a>(&self, op: &'a Op) -> Result<Exchange<'a>, String> {
        let rule = rule(&self.rules, &op.f).ok_or(format!("`http` has no rule for `{}`", op.f))?;
        let of_key = self.id(op, &Value::Nil);
        let chosen = match needs_handle(&self.rules, &op.f) {
            true => Some(self.id(op, &op.value).ok_or("not sent: no id is known for its value")?),
            false => of_key.clone(),
        };
        let sent = Op { key: of_key.map_or_else(|| op.key.clone(), Value::Text), ..op.clone() };
        let id = chosen.clone().unwrap_or_else(|| sent.key.plain());
        let (own, f) = self.request.as_ref().expect("an operation is under way");
        // Creating an object and calibrating are requests of their own.
        let request_id =
            request_id(*own, if op.f == *f { 0 } else { 1 + u16::from(op.f == CREATE) });
        let identified = |text: &str| text.replace("${request_id}", &request_id);
        let own_headers =
            self.rules.headers.iter().map(|(name, it)| (name.clone(), identified(it))).collect();
        let text = identified(rule.request());
        let template = Template::read(&text)?;
        Ok(Exchange {
            op,
            url: Url { target: template.path(&sent, &id), ..self.root.clone() },
            headers: headers::of(&own_headers, &sent, chosen.as_deref(), template.is_json(op)),
            body: template.body(&sent, &id),
            method: template.method,
            names: [sent.key.plain(), id],
            visited: Vec::new(),
            executed: false,
            route: None,
        })
    }

    async fn exchange(&mut self, op: &Op) -> io::Result<Outcome> {
        let mut exchange = match self.request(op) {
            Ok(exchange) => exchange,
            Err(why) => return Ok(Outcome::Reply(Reply::Fail(why))),
        };
        let host = exchange.headers.iter().find(|(name, _)| name.eq_ignore_ascii_case("host"));
        self.hosts.alias = host.map(|(_, host)| host.clone());
        loop {
            let Exchange { method, url, headers, body, .. } = &exchange;
            let connection =
                self.connections.get_mut(&(url.address, url.is_tls)).expect("it was opened");
            self.transcript.sent(method, &url.target, body);
            let body = body.clone().into();
            let sent = connection.send_with(method.clone(), &url.target, headers, body).await;
            let answer = self.with_tls_hint(sent).await?;
            self.transcript.received(&answer);
            let mut listed = self.rules.missing.iter().chain(&self.rules.refused);
            if !redirect::is_redirect(answer.status) || listed.any(|it| *it == answer.status) {
                return Ok(exchange.end(answer, &self.transcript));
            }
            if let Some(outcome) = self.follow(&mut exchange, answer).await? {
                return Ok(outcome);
            }
        }
    }

    /// A TLS server responds to plain HTTP with 400, or drops the connection. If the cluster's first request ends
    /// so, a handshake shows whether that is the cause.
    async fn with_tls_hint(&self, sent: io::Result<Answer>) -> io::Result<Answer> {
        if self.root.is_tls || sent.as_ref().is_ok_and(|answer| answer.status != 400) {
            lock(&self.learned).needs_tls = Some(false);
            return sent;
        }
        if lock(&self.learned).needs_tls.is_none() {
            let handshake =
                async { open(&Url { is_tls: true, ..self.root.clone() }, &self.rules).await };
            let found = tokio::time::timeout(HANDSHAKE, handshake).await.is_ok_and(|it| it.is_ok());
            lock(&self.learned).needs_tls.get_or_insert(found);
        }
        if lock(&self.learned).needs_tls == Some(true) {
            let port = self.root.address.port();
            let hint =
                format!("the server speaks TLS on port {port}: add `https: true` beside `http`");
            return Err(io::Error::other(hint));
        }
        sent
    }

    /// Points the exchange at the target of a redirect, or returns how it ends.
    async fn follow(
        &mut self,
        exchange: &mut Exchange<'_>,
        answer: Answer,
    ) -> io::Result<Option<Outcome>> {
        let (op, from, status) = (exchange.op, exchange.url.clone(), answer.status);
        let described = self.transcript.described(&from, op, &answer);
        let explain = |why: &str| format!("{described}; {why}");
        let unknown = |why: &str| Ok(Some(Outcome::Reply(Reply::Info(explain(why)))));
        let is_write = !self.reads(op) && !exchange.executed;
        let to = match self.hosts.resolve(&from, answer.location.as_deref()) {
            Ok(to) => to,
            Err(why) if is_write && status >= 307 && exchange.visited.is_empty() => {
                return Err(io::Error::other(Refused(explain(why))));
            }
            Err(why) => return unknown(why),
        };
        let acknowledges = is_write && !redirect::has_moved(status, &from, &to);
        // The session moves to the other node, and stays there.
        let is_handover = to.node != self.root.node
            && self.hosts.serves(to.node)
            && !(acknowledges || exchange.executed || status == 303);
        let handover = Ok(Some(Outcome::Reply(Reply::Redirect(Some(to.node)))));
        let first = exchange.visited.first().map_or(&from, |(_, url)| url).target.clone();
        if is_handover && to.target == first {
            return handover;
        }
        if redirect::is_rejection(&first, &to.target) {
            return unknown("that looks like a login or error page: check `headers`");
        }
        let is_related = redirect::is_related(&first, &to.target, &exchange.names);
        if !is_related || (acknowledges && status == 302) {
            let route = Route::of(&to.target, &exchange.names);
            let plausible = is_related || !acknowledges || op.f == CREATE;
            if !is_trial(op) && !lock(&self.learned).routes.allow(&op.f, &route, plausible) {
                let why = "that page is not known to mean success";
                return if is_handover && status >= 307 { handover } else { unknown(why) };
            }
            exchange.route = Some(route);
        }
        if acknowledges && self.needs_no_body(op) {
            let done = Answer { status: 200, location: answer.location.clone(), body: "".into() };
            return Ok(Some(Outcome::Response(done, exchange.route.take())));
        }
        if let Err(why) = exchange.advance(to.clone(), acknowledges || status == 303) {
            return unknown(why);
        }
        exchange.executed |= acknowledges;
        if let Entry::Vacant(entry) = self.connections.entry((to.address, to.is_tls)) {
            match open(&to, &self.rules).await {
                Ok(connection) => entry.insert(connection),
                Err(_) if is_handover => return handover,
                Err(error) => {
                    return unknown(&format!("cannot connect to {}: {error}", to.address));
                }
            };
        }
        Ok(None)
    }

    fn needs_no_body(&self, op: &Op) -> bool {
        let own = rule(&self.rules, &op.f).and_then(Rule::details);
        result::needs_no_body(returns(self.api, &op.f)) && own.is_none_or(|own| own.value.is_none())
    }

    fn reply(&self, op: &Op, answer: &Answer) -> Reply {
        let (shape, status, node) = (returns(self.api, &op.f), answer.status, self.root.node);
        let missing = result::missing(shape).filter(|_| {
            self.rules.missing.contains(&status)
                && !Api::of(self.api).creating.contains(&op.f.as_str())
        });
        let reply = match status {
            // 204 is also the usual answer to a write that happened.
            _ if missing.is_some() && (self.reads(op) || !answer.is_success()) => missing,
            202 if !self.rules.accepted || self.reads(op) => {
                Some(Reply::Info(format!("{node} answered 202: accepted, but not done yet")))
            }
            200..=299 => Some(match self.result(op, answer) {
                Ok(result) => Reply::Ok(result),
                Err(mistake) => Reply::Info(format!(
                    "`{}`: {mistake}: {}",
                    op.f,
                    self.transcript.excerpt(answer)
                )),
            }),
            _ if self.rules.refused.contains(&status) => Some(Reply::Redirect(None)),
            // A conflict, a condition that does not hold, or a lock.
            409 | 412 | 423 => result::conflict(shape).map(|reply| {
                let conflicts = &mut lock(&self.learned).conflicts;
                match matches!(reply, Reply::Ok(_)) && !conflicts.shows_state(&op.f, answer) {
                    true => Reply::Fail(self.transcript.described(&self.root, op, answer)),
                    false => reply,
                }
            }),
            403 | 404 | 410 if shape == Returns::Returned => result::conflict(shape),
            _ => None,
        };
        reply.unwrap_or_else(|| Reply::Info(self.transcript.described(&self.root, op, answer)))
    }

    /// Reads the result of an answer, and keeps the id that a later request needs.
    fn result(&self, op: &Op, answer: &Answer) -> Result<Value, String> {
        let (shape, body) = (returns(self.api, &op.f), String::from_utf8_lossy(&answer.body));
        let own = rule(&self.rules, &op.f).and_then(Rule::details);
        let general = self
            .rules
            .value
            .as_deref()
            .filter(|_| ![Returns::Whether, Returns::Leader].contains(&shape));
        let place = own.and_then(|own| own.value.as_deref()).or(general);
        let gives_handle =
            handles().any(|(gives, needs)| gives == op.f && needs_handle(&self.rules, needs));
        let result =
            match result::read(shape, &body, place, own.and_then(|own| own.each.as_deref())) {
                // The id shows that it happened.
                Err(_) if gives_handle && shape == Returns::Whether && place.is_none() => {
                    Value::Bool(true)
                }
                result => result?,
            };
        let result = match shape {
            Returns::Text | Returns::Texts | Returns::Message => {
                let names = [op.key.plain()].into_iter().chain(self.id(op, &Value::Nil));
                self.frames.remove(result, &Vec::from_iter(names))
            }
            _ => result,
        };
        let element = match (shape, &result) {
            _ if op.f == CREATE => &Value::Nil,
            (_, Value::Text(text)) if text == EMPTY && offers(&self.rules, CREATE) => {
                return Ok(Value::Nil);
            }
            (Returns::Message, Value::Nil) | (_, Value::Bool(false)) => return Ok(result),
            (Returns::Message, message) if gives_handle => message,
            _ if gives_handle => &op.value,
            _ => return Ok(result),
        };
        let id = id(answer, own.and_then(|own| own.id.as_deref()).unwrap_or("/id"))?;
        let ids = &mut lock(&self.learned).ids;
        // All objects are created with the same value, so an idempotency key may make them one object.
        if op.f == CREATE && self.rules.has_in_header("value") && ids.values().any(|it| *it == id) {
            return Err(format!(
                "two keys got the id `{id}`; add `${{key}}` to the header with `${{value}}`"
            ));
        }
        ids.insert((op.key.clone(), element.clone()), id);
        Ok(result)
    }
}

impl Exchange<'_> {
    /// Makes `to` the next request.
    fn advance(&mut self, to: Url, as_get: bool) -> Result<(), &'static str> {
        self.visited.push((self.method.clone(), std::mem::replace(&mut self.url, to)));
        if as_get {
            self.method = Method::GET;
            self.body.clear();
            self.headers.retain(|(name, _)| {
                let name = name.to_ascii_lowercase();
                !name.starts_with("content-") && !name.starts_with("if-")
            });
        }
        if self.visited.contains(&(self.method.clone(), self.url.clone())) {
            return Err("that is a redirect loop");
        }
        match self.visited.len() > MOST_REDIRECTS {
            true => Err("there are too many redirects"),
            false => Ok(()),
        }
    }

    /// The outcome for a response that is not a redirect.
    fn end(self, answer: Answer, transcript: &Transcript) -> Outcome {
        let is_html = self.route.is_some() && answer.body.trim_ascii_start().starts_with(b"<");
        // After an acknowledgement, no error means that the write did not happen.
        if is_html || (self.executed && !answer.is_success()) {
            let (last, target) = (
                transcript.described(&self.url, self.op, &answer),
                redacted(&self.url.target, &[]),
            );
            return Outcome::Reply(Reply::Info(format!("after a redirect to `{target}`, {last}")));
        }
        Outcome::Response(answer, self.route)
    }
}

fn is_trial(op: &Op) -> bool {
    matches!(&op.key, Value::Text(key) if key == Probe::KEY)
}

/// The id at a place of an answer, or else at the end of its `Location`.
fn id(answer: &Answer, place: &str) -> Result<String, String> {
    let json = serde_json::from_slice::<serde_json::Value>(&answer.body).ok();
    let found = json.and_then(|json| Some(result::text(json.pointer(place)?)?.plain()));
    let located = || redirect::segments(answer.location.as_deref()?).pop();
    found.or_else(located).ok_or_else(|| format!("no id at `{place}` in the answer"))
}
