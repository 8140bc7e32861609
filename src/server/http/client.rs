//! A client that sends the requests of an operation, and follows the redirects of the last one.

use super::frames::Frames;
use super::redirect::{self, Hosts, Route, Url};
use super::request::{Arguments, Template};
use super::response::Response;
use super::result::{self, returns};
use super::rules::{CREATE, NEXT, needs_handle, offers, rule};
use super::session::Session;
use super::setup::Setup;
use super::step::{Step, needs_login};
use super::submit::CONFIRM;
use super::transcript::Transcript;
use super::{Learned, headers, pages};
use crate::sync::lock;
use chaos::client::request_id;
use chaos::plan::http::{HttpRules, Locator, Rule};
use chaos_connection::http::{Answer, Connection, Method};
use chaos_node::behaviour::{Probe, Returns};
use chaos_node::{Op, OperationId, Profile, Reply, Request, Value};
use chaos_system::{Client, Place, Promise, Refused};
use std::collections::btree_map::{BTreeMap, Entry};
use std::io;
use std::net::SocketAddr;
use std::rc::Rc;
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// The value of a new object, which reads as nil. Many servers refuse an empty text.
pub(super) const EMPTY: &str = "-1";
/// A value that no key ever has.
const NEVER_WRITTEN: &str = "-2";
const MOST_REDIRECTS: usize = 10;
/// How long a server may take to show that it serves TLS.
const HANDSHAKE: Duration = Duration::from_secs(1);

pub(in crate::server) fn connect<'a>(
    setup: Setup,
    rules: &'a HttpRules,
    api: &'static Profile,
    to: &'a Place,
) -> Promise<'a, io::Result<Box<dyn Client>>> {
    Box::pin(async move {
        let root = Url {
            node: to.node,
            address: to.socket(0),
            is_tls: rules.https,
            target: String::new(),
        };
        let connection = open(&root, Some(rules)).await.map_err(|error| match error.kind() {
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
            hosts: Hosts::of(&setup.plan, to),
            has_trial: !setup.plan.has_one_key() && offers(rules, "put"),
            rules: Rc::new(rules.clone()),
            api,
            learned: setup.learned.clone(),
            request: None,
            status: None,
            transcript: Transcript::new(&setup.plan),
            session: Session::default(),
            setup,
        }) as Box<dyn Client>)
    })
}

pub(super) async fn open(to: &Url, rules: Option<&HttpRules>) -> io::Result<Connection> {
    let name = || rules.and_then(|rules| headers::host_name(&rules.headers)).unwrap_or_default();
    match to.is_tls {
        true => Connection::open_tls(to.address, &name()).await,
        false => Connection::open(to.address).await,
    }
}

pub(super) struct HttpClient {
    /// To its own node, and to those that redirects named, by their address and whether they have TLS.
    connections: BTreeMap<(SocketAddr, bool), Connection>,
    pub(super) root: Url,
    pub(super) frames: Frames,
    hosts: Hosts,
    /// Whether a `put` to [`Probe::KEY`] precedes the run.
    has_trial: bool,
    pub(super) rules: Rc<HttpRules>,
    pub(super) api: &'static Profile,
    pub(super) learned: Arc<Mutex<Learned>>,
    /// The request under way, and the name of its operation.
    request: Option<(OperationId, String)>,
    pub(super) transcript: Transcript,
    /// That of the last response in the present call.
    status: Option<u16>,
    /// That of the operation under way.
    pub(super) session: Session,
    setup: Setup,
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
    /// Whether its rule checks the body, so that an HTML page may be the result.
    expects_page: bool,
}

/// How an exchange ended.
enum Outcome {
    /// With a response to interpret.
    Response(Response, Option<Route>),
    Reply(Reply),
}

impl Client for HttpClient {
    fn call<'a>(&'a mut self, request: &'a Request) -> Promise<'a, io::Result<Reply>> {
        Box::pin(async {
            let op = &request.op;
            self.status = None;
            self.request = Some((request.id(), op.f.clone()));
            if op.f == "cas"
                && matches!(&op.value, Value::List(it) if it.first() == Some(&Value::Nil))
            {
                // HTTP has no word for a missing key.
                return Ok(Reply::Fail("`http` cannot compare with a missing key".to_owned()));
            }
            let reply = self.operation(op).await?;
            if matches!(reply, Reply::Ok(_)) {
                self.calibrate(op).await?;
            }
            Ok(reply)
        })
    }

    fn http_status(&self) -> Option<u16> {
        self.status
    }

    fn transcript(&mut self) -> Option<(String, Option<String>)> {
        self.transcript.last.take()
    }
}

impl HttpClient {
    pub(super) fn id(&self, op: &Op, element: &Value) -> Option<String> {
        lock(&self.learned).ids.get(&(op.key.clone(), element.clone())).cloned()
    }

    pub(super) fn reads(&self, op: &Op) -> bool {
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
        let answer = match self.prepare(&cas).await? {
            Some(_) => None,
            None => match self.exchange(&cas, None).await? {
                Outcome::Response(response, _) => Some(response.answer),
                Outcome::Reply(_) => None,
            },
        };
        lock(&self.learned).conflicts.end_calibration(answer.as_ref());
        Ok(())
    }

    /// Executes an operation, after it has created the object of its key if that is missing.
    pub(super) async fn operation(&mut self, op: &Op) -> io::Result<Reply> {
        if offers(&self.rules, CREATE) && self.id(op, &Value::Nil).is_none() {
            let create =
                Op { f: CREATE.to_owned(), key: op.key.clone(), value: Value::from(EMPTY) };
            match self.execute(&create).await? {
                Reply::Ok(_) => {}
                other => return Ok(other),
            }
        }
        self.execute(op).await
    }

    async fn execute(&mut self, op: &Op) -> io::Result<Reply> {
        let is_trial = op.f == CONFIRM && op.value == Value::Nil;
        if !is_trial && let Some(failure) = self.prepare(op).await? {
            return Ok(failure);
        }
        match returns(self.api, &op.f) {
            _ if op.f == CONFIRM => self.confirm(op).await,
            Returns::Texts | Returns::Numbers if self.reads(op) => self.read_list(op).await,
            _ => Ok(self.send_last(op, None).await?.0),
        }
    }

    /// Begins the session of an operation, and sends the requests before its last. Returns a reply if one fails.
    async fn prepare(&mut self, op: &Op) -> io::Result<Option<Reply>> {
        {
            let learned = lock(&self.learned);
            self.session = learned.session.clone();
            let submission = learned.submissions.get(&op.value).filter(|_| op.f == CONFIRM);
            submission.into_iter().for_each(|it| self.session.complete(it));
            self.transcript.hide(&learned.session);
        }
        let rules = self.rules.clone();
        let steps = rule(&rules, &op.f).map(Rule::steps).and_then(<[Rule]>::split_last);
        for step in steps.into_iter().flat_map(|(_, earlier)| earlier) {
            let (sent, id) = match self.identified(op) {
                Ok(identified) => identified,
                Err(why) => return Ok(Some(Reply::Fail(why))),
            };
            let (rule, request_id) = (step.detailed(), self.request_id(op));
            let step = Step {
                rule: &rule,
                rules: Some(&rules),
                op: &sent,
                id: id.as_deref(),
                request_id: &request_id,
            };
            let connection = self.connections.get_mut(&(self.root.address, self.root.is_tls));
            let connection = connection.expect("it was opened");
            if let Err(failure) =
                step.send(connection, &mut self.session, &mut self.transcript).await?
            {
                if failure.needs_login {
                    self.setup.log_in_again();
                }
                return Ok(Some(Reply::Info(format!("{}: {}", self.root.node, failure.reason))));
            }
            self.reconnect().await?;
        }
        Ok(None)
    }

    /// For a request that follows a response at once. Some servers, such as uWSGI, close the connection after each
    /// response without `Connection: close`, and the request would race with that.
    pub(super) async fn reconnect(&mut self) -> io::Result<()> {
        let connection = open(&self.root, Some(&self.rules)).await?;
        self.connections.insert((self.root.address, self.root.is_tls), connection);
        Ok(())
    }

    /// Sends the last request of an operation, perhaps for a later page. Returns the response too, if it decided.
    pub(super) async fn send_last(
        &mut self,
        op: &Op,
        page: Option<&str>,
    ) -> io::Result<(Reply, Option<Response>)> {
        let (response, route) = match self.exchange(op, page).await? {
            Outcome::Response(response, route) => (response, route),
            Outcome::Reply(reply) => return Ok((reply, None)),
        };
        let answer = &response.answer;
        if !self.reads(op) && self.rules.refused.contains(&answer.status) {
            let why =
                HttpRules::refusal(self.root.node, answer.status, &self.transcript.excerpt(answer));
            return Err(io::Error::other(Refused(why)));
        }
        let reply = self.reply(op, &response);
        if matches!(reply, Reply::Ok(_)) {
            lock(&self.learned).routes.record(&op.f, route, is_trial(op));
        }
        Ok((reply, Some(response)))
    }

    /// The operation with the id of its key in the place of that, and the id that its rule means.
    fn identified(&self, op: &Op) -> Result<(Op, Option<String>), String> {
        let of_key = self.id(op, &Value::Nil);
        let chosen = match needs_handle(&self.rules, &op.f) {
            true => Some(self.id(op, &op.value).ok_or("not sent: no id is known for its value")?),
            false => of_key.clone(),
        };
        Ok((Op { key: of_key.map_or_else(|| op.key.clone(), Value::Text), ..op.clone() }, chosen))
    }

    /// Creating an object and calibrating are requests of their own.
    fn request_id(&self, op: &Op) -> String {
        let (own, f) = self.request.as_ref().expect("an operation is under way");
        request_id(*own, if op.f == *f { 0 } else { 1 + u16::from(op.f == CREATE) })
    }

    pub(super) fn arguments<'a>(&'a self, op: &'a Op, id: Option<&'a str>) -> Arguments<'a> {
        Arguments { op, id, request_id: "", captured: &self.session.values }
    }

    /// The last request of an operation, before any redirect. The error says why none is sent.
    fn request<'a>(&mut self, op: &'a Op, page: Option<&str>) -> Result<Exchange<'a>, String> {
        let rule =
            rule(&self.rules, &op.f).ok_or_else(|| format!("`http` has no rule for `{}`", op.f))?;
        let has_cursor = rule.has(NEXT);
        if has_cursor {
            self.session.values.insert(NEXT.to_owned(), page.unwrap_or_default().to_owned());
        }
        let ((sent, id), request_id, rule) =
            (self.identified(op)?, self.request_id(op), rule.detailed());
        let arguments =
            Arguments { request_id: &request_id, ..self.arguments(&sent, id.as_deref()) };
        let template = Template::read(&rule.request)?;
        let first = template.path(&arguments);
        let target = page.filter(|_| !has_cursor).map(|url| pages::target(url, &first));
        Ok(Exchange {
            op,
            url: Url { target: target.unwrap_or(first), ..self.root.clone() },
            headers: headers::of(Some(&self.rules), &rule, &arguments, template.content_type(op)),
            body: template.body(&arguments),
            method: template.method,
            names: [sent.key.plain(), arguments.text("id")],
            visited: Vec::new(),
            executed: false,
            route: None,
            expects_page: rule.ok.is_some() || rule.until.is_some() || !rule.capture.is_empty(),
        })
    }

    async fn exchange(&mut self, op: &Op, page: Option<&str>) -> io::Result<Outcome> {
        let mut exchange = match self.request(op, page) {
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
            let (headers, body) =
                (self.session.with_cookies(headers, &url.target), body.clone().into());
            let sent = connection.request(method.clone(), &url.target, &headers, body).await;
            let response = self
                .with_tls_hint(sent.map(|(answer, headers)| Response { answer, headers }))
                .await?;
            let status = response.answer.status;
            self.transcript.received(&response.answer);
            self.status = Some(response.answer.status);
            self.session.keep_cookies(&response);
            if needs_login(&url.target, &response.answer) {
                self.setup.log_in_again();
            }
            let mut listed = self.rules.missing.iter().chain(&self.rules.refused);
            if !redirect::is_redirect(status) || listed.any(|it| *it == status) {
                return Ok(exchange.end(response, &self.transcript));
            }
            if let Some(outcome) = self.follow(&mut exchange, response).await? {
                return Ok(outcome);
            }
        }
    }

    /// A TLS server responds to plain HTTP with 400, or drops the connection. If the cluster's first request ends
    /// so, a handshake shows whether that is the cause.
    async fn with_tls_hint(&self, sent: io::Result<Response>) -> io::Result<Response> {
        if self.root.is_tls || sent.as_ref().is_ok_and(|it| it.answer.status != 400) {
            lock(&self.learned).needs_tls = Some(false);
            return sent;
        }
        if lock(&self.learned).needs_tls.is_none() {
            let handshake =
                async { open(&Url { is_tls: true, ..self.root.clone() }, Some(&self.rules)).await };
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
        Response { answer, headers }: Response,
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
            return unknown("that looks like a login or error page: check `headers` and `setup`");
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
            return Ok(Some(Outcome::Response(
                Response { answer: done, headers },
                exchange.route.take(),
            )));
        }
        if let Err(why) = exchange.advance(to.clone(), acknowledges || status == 303) {
            return unknown(why);
        }
        exchange.executed |= acknowledges;
        if let Entry::Vacant(entry) = self.connections.entry((to.address, to.is_tls)) {
            match open(&to, Some(&self.rules)).await {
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
        let is_in_body = |it: &Locator| matches!(it, Locator::Pointer(_) | Locator::Pattern { .. });
        let reads_body = own.is_some_and(|own| {
            own.value.is_some() || own.ok.is_some() || own.capture.values().any(is_in_body)
        });
        result::needs_no_body(returns(self.api, &op.f)) && !reads_body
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
    fn end(self, response: Response, transcript: &Transcript) -> Outcome {
        let answer = &response.answer;
        let is_html = self.route.is_some()
            && !self.expects_page
            && answer.body.trim_ascii_start().starts_with(b"<");
        // After an acknowledgement, no error means that the write did not happen.
        if is_html || (self.executed && !answer.is_success()) {
            let (last, target) = (
                transcript.described(&self.url, self.op, answer),
                transcript.redacted(&self.url.target),
            );
            return Outcome::Reply(Reply::Info(format!("after a redirect to `{target}`, {last}")));
        }
        Outcome::Response(response, self.route)
    }
}

fn is_trial(op: &Op) -> bool {
    matches!(&op.key, Value::Text(key) if key == Probe::KEY)
}
