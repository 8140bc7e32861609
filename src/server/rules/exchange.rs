//! The last HTTP request of an operation, on its way through redirects.

use super::client::{RuleClient, is_trial};
use super::headers;
use super::redirect::{self, Route, Url};
use super::request::{Arguments, Template};
use super::response::Response;
use super::result;
use super::step::needs_login;
use super::transcript::Transcript;
use super::wire::Wire;
use chaos::plan::http::{HttpRules, Locator, Rule};
use chaos::plan::lookup::{CREATE, NEXT, rule};
use chaos::plan::matcher::Matcher;
use chaos_connection::http::{Answer, Connection, Method};
use chaos_node::behaviour::Returns;
use chaos_node::{Op, Reply};
use chaos_os::sync::lock;
use chaos_system::Refused;
use std::collections::btree_map::Entry;
use std::io;
use std::time::Duration;

const MOST_REDIRECTS: usize = 10;
/// How long a server may take to show that it serves TLS.
const HANDSHAKE: Duration = Duration::from_secs(1);

pub(super) async fn open(to: &Url, rules: Option<&HttpRules>) -> io::Result<Connection> {
    let name = || rules.and_then(|rules| headers::host_name(&rules.headers)).unwrap_or_default();
    match to.is_tls {
        true => Connection::open_tls(to.address, &name()).await,
        false => Connection::open(to.address).await,
    }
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
pub(super) enum Outcome {
    /// With a response to interpret.
    Response(Response, Option<Route>),
    Reply(Reply),
}

impl RuleClient {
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
        let target = page.filter(|_| !has_cursor).map(str::to_owned);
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

    pub(super) async fn exchange(&mut self, op: &Op, page: Option<&str>) -> io::Result<Outcome> {
        let mut exchange = match self.request(op, page) {
            Ok(exchange) => exchange,
            Err(why) => return Ok(Outcome::Reply(Reply::Fail(why))),
        };
        let host = exchange.headers.iter().find(|(name, _)| name.eq_ignore_ascii_case("host"));
        self.hosts.alias = host.map(|(_, host)| host.clone());
        loop {
            let Exchange { method, url, headers, body, .. } = &exchange;
            let connection = match &mut self.wire {
                Wire::Http(own) if url.origin() == self.root.origin() => own,
                _ => self.redirected.get_mut(&url.origin()).expect("it was opened"),
            };
            self.transcript.sent(&format!("{method} {} {body}", url.target));
            self.target.clone_from(&url.target);
            let (headers, body) =
                (self.session.with_cookies(headers, &url.target), body.clone().into());
            let sent = connection.request(method.clone(), &url.target, &headers, body).await;
            let response = self.with_tls_hint(sent.map(Response::of_http)).await?;
            let status = response.answer.status;
            self.transcript.received(&response);
            self.status = Some(response.answer.status);
            self.may_be_truncated |= !response.is_delimited && status != 204 && self.reads_body(op);
            self.session.keep_cookies(&response);
            if needs_login(&url.target, &response.answer) {
                self.setup.log_in_again(&self.hosts, self.shell.as_ref());
            }
            if !redirect::is_redirect(status)
                || self.with_reader(op, |it| it.stated(&response).is_some())
            {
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
        response: Response,
    ) -> io::Result<Option<Outcome>> {
        if self.is_result(exchange, &response) {
            return Ok(Some(exchange.done(response)));
        }
        let answer = &response.answer;
        let (op, from, status) = (exchange.op, exchange.url.clone(), answer.status);
        let described = self.transcript.described(&from, op, &response);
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
        if acknowledges && status == 302 && !is_related && to.node != from.node {
            return unknown(
                "a 302 to another node does not show that the write happened: add `redirect: 302` if that node leads",
            );
        }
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
            return Ok(Some(exchange.done(response)));
        }
        if let Err(why) = exchange.advance(to.clone(), acknowledges || status == 303) {
            return unknown(why);
        }
        exchange.executed |= acknowledges;
        if to.origin() != self.root.origin()
            && let Entry::Vacant(entry) = self.redirected.entry(to.origin())
        {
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

    /// Whether a header of a redirect has the value that is read, as that of a link shortener does.
    fn is_result(&self, exchange: &Exchange<'_>, response: &Response) -> bool {
        let (from, answer) = (&exchange.url, &response.answer);
        let has_value = self.with_reader(exchange.op, |reader| {
            reader
                .locator()
                .is_some_and(|it| !it.is_in_body() && response.find(it, reader.argument).is_some())
        });
        let has_moved = |to| redirect::has_moved(302, from, &to);
        has_value
            && !needs_login(&from.target, answer)
            && !self.hosts.resolve(from, answer.location.as_deref()).is_ok_and(has_moved)
    }

    /// Whether a shorter body could give another reply. Otherwise the status is the whole acknowledgement.
    fn reads_body(&self, op: &Op) -> bool {
        let rules = &*self.rules;
        let matchers = [&rules.missing, &rules.refused, &rules.redirect, &rules.mismatch];
        !self.needs_no_body(op)
            || self.returns(op) == Returns::Whether
            || rules.ok.is_some()
            || matchers.iter().any(|all| all.iter().any(Matcher::reads_body))
    }

    fn needs_no_body(&self, op: &Op) -> bool {
        let own = rule(&self.rules, &op.f).and_then(Rule::details);
        let reads_body = own.is_some_and(|own| {
            own.value.is_some() || own.ok.is_some() || own.capture.values().any(Locator::is_in_body)
        });
        result::needs_no_body(self.returns(op)) && !reads_body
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

    /// The outcome for a redirect that completes the operation.
    fn done(&mut self, response: Response) -> Outcome {
        let answer = Answer { status: 200, body: "".into(), ..response.answer };
        Outcome::Response(Response { answer, ..response }, self.route.take())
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
                transcript.described(&self.url, self.op, &response),
                transcript.redacted(&self.url.target),
            );
            return Outcome::Reply(Reply::Info(format!("after a redirect to `{target}`, {last}")));
        }
        Outcome::Response(response, self.route)
    }
}
