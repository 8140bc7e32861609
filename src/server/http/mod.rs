//! Rules that turn operations into HTTP requests, and answers into results.

mod request;
mod result;

use chaos::notation::unknown;
use chaos::plan::server::{HttpRules, Rule};
use chaos_connection::http::{Answer, Connection};
use chaos_node::{KEY_VALUE, LOCK, NodeId, Op, Profile, Reply, Request, Value};
use chaos_system::{Client, Place, Promise, Refused};
use request::{Template, filled};
use result::Shape;
use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The rule that makes the object of a key.
const CREATE: &str = "create";
/// Operations whose answer has the id of an element, a message or a lock, each with the one that needs it.
const HANDLES: [(&str, &str); 3] = [("add", "remove"), ("dequeue", "ack"), ("acquire", "release")];

fn rule<'a>(rules: &'a HttpRules, f: &str) -> Option<&'a Rule> {
    rules.http.get(f).or_else(|| rules.http.get("list").filter(|_| f == "read"))
}

pub(super) fn offers(rules: &HttpRules, f: &str) -> bool {
    rule(rules, if f == "abandon" { "ack" } else { f }).is_some()
}

/// Whether `${id}` in the rule of this operation is one of the [`HANDLES`], and not the id of the key.
fn needs_handle(rules: &HttpRules, f: &str) -> bool {
    let has = |place| rule(rules, f).is_some_and(|rule| rule.request().contains(place));
    HANDLES.iter().any(|(_, needs)| *needs == f)
        && has("${id}")
        && (has("${key}") || !offers(rules, CREATE))
}

/// Checks the rules for a client API.
pub(super) fn check(rules: &HttpRules, api: &Profile) -> Result<(), String> {
    let known = api.operations.iter().map(|known| known.f).filter(|f| *f != "abandon");
    let known: Vec<&str> =
        known.chain(api.operation("read").map(|_| "list")).chain([CREATE]).collect();
    for (f, rule) in &rules.http {
        let request = rule.request();
        if !known.contains(&f.as_str()) {
            return Err(format!(
                "{}; these are those of `api: {}`",
                unknown("operation", f, &known),
                api.name
            ));
        }
        Template::read(request).map_err(|mistake| format!("`{f}: {request}`: {mistake}"))?;
        if request.contains("${id}") && !needs_handle(rules, f) && !offers(rules, CREATE) {
            return Err(format!("`{f}` has an `${{id}}`, so `http` needs a rule for `{CREATE}`"));
        }
    }
    let details = rules.http.values().filter_map(Rule::details);
    let places = details.flat_map(|rule| [&rule.value, &rule.each, &rule.id]).chain([&rules.value]);
    if let Some(place) = places.flatten().find(|place| !place.is_empty() && !place.starts_with('/'))
    {
        return Err(format!("expected a place such as `/data/value`, found `{place}`"));
    }
    let needs_none = ["delete", "append"].into_iter().find(|f| offers(rules, f));
    if let Some(f) = needs_none.filter(|_| offers(rules, CREATE) && api.name == KEY_VALUE.name) {
        return Err(format!(
            "with `{CREATE}` each key always has a value: remove the rule for `{f}`"
        ));
    }
    let of_locks: &[&str] = if api.name == LOCK.name { &["acquire", "release"] } else { &[] };
    if let Some(f) = [api.read].iter().chain(of_locks).find(|f| !offers(rules, f)) {
        return Err(format!("`http` needs a rule for `{f}`"));
    }
    match api.operations.iter().any(|known| known.weight > 0 && offers(rules, known.f)) {
        true => Ok(()),
        false => Err(format!("`http` needs a rule for `{}`", api.operations[0].f)),
    }
}

/// The ids that a cluster chose, by key and element. That of the key itself has the element nil.
type Ids = Arc<Mutex<BTreeMap<(Value, Value), String>>>;

/// The ids of each running cluster, by the address of its first node.
#[derive(Debug, Default)]
pub(super) struct Clusters(Mutex<BTreeMap<Ipv4Addr, Ids>>);

impl Clusters {
    /// Forgets the cluster that had these addresses before.
    pub(super) fn begin(&self, at: &Place) {
        lock(&self.0).remove(&at.addresses[0]);
    }

    pub(super) fn of(&self, at: &Place) -> Ids {
        lock(&self.0).entry(at.addresses[0]).or_default().clone()
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

pub(super) fn connect<'a>(
    rules: &'a HttpRules,
    api: &'static Profile,
    ids: Ids,
    to: &'a Place,
) -> Promise<'a, io::Result<Box<dyn Client>>> {
    Box::pin(async move {
        let connection = Connection::open(to.socket(0)).await?;
        let client = HttpClient { connection, rules: rules.clone(), api, ids, place: to.clone() };
        Ok(Box::new(client) as Box<dyn Client>)
    })
}

struct HttpClient {
    connection: Connection,
    rules: HttpRules,
    api: &'static Profile,
    ids: Ids,
    place: Place,
}

impl Client for HttpClient {
    fn call<'a>(&'a mut self, request: &'a Request) -> Promise<'a, io::Result<Reply>> {
        Box::pin(async {
            let op = &request.op;
            if op.f == "cas"
                && matches!(&op.value, Value::List(it) if it.first() == Some(&Value::Nil))
            {
                // HTTP has no word for a missing key.
                return Ok(Reply::Fail("`http` cannot compare with a missing key".to_owned()));
            }
            if offers(&self.rules, CREATE) && self.id(op, &Value::Nil).is_none() {
                let create =
                    Op { f: CREATE.to_owned(), key: op.key.clone(), value: Value::from(EMPTY) };
                match self.exchange(&create).await? {
                    Reply::Ok(_) => {}
                    other => return Ok(other),
                }
            }
            self.exchange(op).await
        })
    }
}

/// The value of a new object, which reads as nil. Many servers refuse an empty text.
const EMPTY: &str = "-1";

impl HttpClient {
    fn id(&self, op: &Op, element: &Value) -> Option<String> {
        lock(&self.ids).get(&(op.key.clone(), element.clone())).cloned()
    }

    async fn exchange(&mut self, op: &Op) -> io::Result<Reply> {
        let Some(rule) = rule(&self.rules, &op.f) else {
            return Ok(Reply::Fail(format!("`http` has no rule for `{}`", op.f)));
        };
        let key = self.id(op, &Value::Nil).map_or_else(|| op.key.clone(), Value::Text);
        let id = if needs_handle(&self.rules, &op.f) {
            self.id(op, &op.value)
        } else {
            Some(key.plain())
        };
        let Some(id) = id else {
            return Ok(Reply::Fail("not sent: no id is known for its value".to_owned()));
        };
        let sent = Op { key, ..op.clone() };
        let template = Template::read(rule.request()).map_err(io::Error::other)?;
        let (path, body) = (template.path(&sent, &id), template.body(&sent, &id));
        let headers = self.headers(template.is_json(op));
        let answer =
            self.connection.send_with(template.method, &path, &headers, body.into()).await?;
        if !self.reads(op) && self.rules.refused.contains(&answer.status) {
            let (node, text) = (self.place.node, answer.excerpt());
            let why = format!("{node} refused with {}: {text}", answer.status);
            return Err(io::Error::other(Refused(why)));
        }
        Ok(self.reply(op, rule, &answer))
    }

    fn reads(&self, op: &Op) -> bool {
        self.api.operation(&op.f).is_some_and(|known| known.reads)
    }

    fn headers(&self, is_json: bool) -> Vec<(String, String)> {
        const TYPE: &str = "Content-Type";
        let value = |text| filled(text, |name| super::variable(name).unwrap_or_default());
        let mut headers: Vec<_> =
            self.rules.headers.iter().map(|(name, text)| (name.clone(), value(text))).collect();
        // Most frameworks read JSON only if it is called JSON.
        if is_json && !headers.iter().any(|(name, _)| name.eq_ignore_ascii_case(TYPE)) {
            headers.push((TYPE.to_owned(), "application/json".to_owned()));
        }
        headers
    }

    fn reply(&self, op: &Op, rule: &Rule, answer: &Answer) -> Reply {
        let (shape, status, node) = (Shape::of(self.api, &op.f), answer.status, self.place.node);
        let missing = shape.missing(&op.f).filter(|_| self.rules.missing.contains(&status));
        let reply = match status {
            // 204 is also the usual answer to a write that happened.
            _ if missing.is_some() && (self.reads(op) || !answer.is_success()) => missing,
            202 => Some(Reply::Info(format!("{node} answered 202: accepted, but not done yet"))),
            200..=299 => Some(match self.result(op, rule, answer) {
                Ok(result) => Reply::Ok(result),
                Err(mistake) => Reply::Info(format!("`{}`: {mistake}: {}", op.f, answer.excerpt())),
            }),
            _ if self.rules.refused.contains(&status) => Some(Reply::Redirect(None)),
            // A conflict, a condition that does not hold, or a lock.
            409 | 412 | 423 => shape.conflict(),
            403 | 404 | 410 if shape == Shape::Returned => shape.conflict(),
            307 | 308 => Some(Reply::Redirect(other_node(answer, &self.place))),
            // Some servers answer a write that succeeded with 301 or 302.
            301 | 302 if self.reads(op) => Some(Reply::Redirect(other_node(answer, &self.place))),
            _ => None,
        };
        reply.unwrap_or_else(|| {
            Reply::Info(format!(
                "{node} answered {status} to `{} {}`: {}",
                op.f,
                op.key,
                answer.excerpt()
            ))
        })
    }

    /// Reads the result of an answer, and keeps the id that a later request needs.
    fn result(&self, op: &Op, rule: &Rule, answer: &Answer) -> Result<Value, String> {
        let (shape, body, own) =
            (Shape::of(self.api, &op.f), String::from_utf8_lossy(&answer.body), rule.details());
        let general = self
            .rules
            .value
            .as_deref()
            .filter(|_| ![Shape::Whether, Shape::Leader].contains(&shape));
        let place = own.and_then(|own| own.value.as_deref()).or(general);
        let gives_handle =
            HANDLES.iter().any(|(gives, needs)| *gives == op.f && needs_handle(&self.rules, needs));
        let result = match shape.read(&body, place, own.and_then(|own| own.each.as_deref())) {
            // The id shows that it happened.
            Err(_) if gives_handle && shape == Shape::Whether && place.is_none() => {
                Value::Bool(true)
            }
            result => result?,
        };
        let element = match (op.f.as_str(), &result) {
            (CREATE, _) => &Value::Nil,
            (_, Value::Text(text)) if text == EMPTY && offers(&self.rules, CREATE) => {
                return Ok(Value::Nil);
            }
            ("dequeue", Value::Nil) | (_, Value::Bool(false)) => return Ok(result),
            ("dequeue", message) if gives_handle => message,
            _ if gives_handle => &op.value,
            _ => return Ok(result),
        };
        let id = id(answer, own.and_then(|own| own.id.as_deref()).unwrap_or("/id"))?;
        lock(&self.ids).insert((op.key.clone(), element.clone()), id);
        Ok(result)
    }
}

/// The id at a place of an answer, or else at the end of its `Location`.
fn id(answer: &Answer, place: &str) -> Result<String, String> {
    let json = serde_json::from_slice::<serde_json::Value>(&answer.body).ok();
    let found = json.and_then(|json| Some(result::text(json.pointer(place)?)?.plain()));
    let located =
        || Some(answer.location.as_deref()?.trim_end_matches('/').rsplit('/').next()?.to_owned());
    found.or_else(located).ok_or_else(|| format!("no id at `{place}` in the answer"))
}

/// The node that a redirect names.
fn other_node(answer: &Answer, place: &Place) -> Option<NodeId> {
    let host = answer.location.as_deref()?.split("//").nth(1)?.split(['/', ':']).next()?;
    place.node_at(host.parse::<IpAddr>().ok()?)
}
