//! The rules by which clients talk to a server: over HTTP, in lines over TCP, or through its command-line client.

use super::matcher::{Matcher, Matchers};
use schemars::JsonSchema;
use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;

/// The parts of an operation that HTTP rules and headers can name, as in `${key}`.
pub const PLACEHOLDERS: [&str; 7] = ["key", "value", "from", "to", "amount", "id", "request_id"];

/// The transport over which clients send the requests that the workload's rules describe.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    Http,
    Tcp,
    Command,
}

impl Protocol {
    /// The workload key under which the rules for this protocol are listed.
    pub fn key(self) -> &'static str {
        match self {
            Protocol::Http => "http",
            Protocol::Tcp => "tcp",
            Protocol::Command => "command",
        }
    }
}

/// The request of each operation in `http`, `tcp` or `command`, and what responses mean.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct HttpRules {
    /// The HTTP request of each operation, such as `get: GET /kv/${key}`. A body may follow the path
    /// (`chaos help clients`).
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub http: BTreeMap<String, Rule>,
    /// Instead of `http`, the line that each operation sends over TCP: `SET ${key} ${value}`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub tcp: BTreeMap<String, Rule>,
    /// Instead of `http`, the command that each operation runs, without a shell: `./kvctl ${address} get ${key}`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub command: BTreeMap<String, Rule>,
    /// Whether `command` starts a long-lived process, which reads each rule's `input` from standard input.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub console: bool,
    /// Whether requests are sent over TLS. The server's certificate is not verified.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub https: bool,
    /// The responses which mean that the key does not exist: 404 by default. `''` matches an empty value.
    #[serde(default = "not_found")]
    pub missing: Matchers,
    /// The responses which guarantee that the request will never take effect: none by default.
    #[serde(default, skip_serializing_if = "Matchers::is_empty")]
    pub refused: Matchers,
    /// Like `refused`, but the client then tries another node. The first group of a regular expression may name that
    /// node.
    #[serde(default, skip_serializing_if = "Matchers::is_empty")]
    pub redirect: Matchers,
    /// Where a `redirect` response names the node to try, such as `/leader`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub redirect_to: Option<Locator>,
    /// The responses which mean that a `cas` found another value, or an `acquire` found the lock held. 412 always counts.
    #[serde(default, skip_serializing_if = "Matchers::is_empty")]
    pub mismatch: Matchers,
    /// Whether the status 202 acknowledges a write. By default the outcome of such a write is unknown.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub accepted: bool,
    /// Headers of all requests, such as `Authorization: Bearer ${TOKEN}`. `TOKEN` comes from a `capture` or from the
    /// environment.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub headers: BTreeMap<String, String>,
    /// Where a response has a read's result, such as `/value` or `VALUE (.*)`. For HTTP the default is the whole body.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<Locator>,
    /// The condition that a response must meet to count as success. For HTTP the default is any 2xx. For `tcp` and
    /// `command`, see `chaos help clients`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ok: Option<Condition>,
}

/// The request of an operation, and where its response has the result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(untagged)]
pub enum Rule {
    Request(String),
    /// Several requests that pass on cookies and captured values. The last one decides the result.
    Steps(Vec<Rule>),
    Detailed(Box<DetailedRule>),
}

impl<'de> Deserialize<'de> for Rule {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Rule, D::Error> {
        deserializer.deserialize_any(RuleVisitor)
    }
}

/// Deserializes a `Rule`. Unlike an untagged enum, this visitor reports which key is wrong.
struct RuleVisitor;

impl<'de> Visitor<'de> for RuleVisitor {
    type Value = Rule;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a request such as `GET /kv/${key}`, a map with `request`, or a list of those")
    }

    fn visit_str<E>(self, text: &str) -> Result<Rule, E> {
        Ok(Rule::Request(text.to_owned()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, list: A) -> Result<Rule, A::Error> {
        Vec::deserialize(SeqAccessDeserializer::new(list)).map(Rule::Steps)
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Rule, A::Error> {
        Box::deserialize(MapAccessDeserializer::new(map)).map(Rule::Detailed)
    }
}

/// A request, and how to read its response.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DetailedRule {
    /// The HTTP request, TCP line or command.
    pub request: String,
    /// The standard input of a command.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub input: Option<String>,
    /// Where the response has the result, such as `/items` or `{ header: Location }`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<Locator>,
    /// If a read returns a list of objects: the JSON Pointer to the value in each, such as `/sku`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub each: Option<String>,
    /// Where the response has a new object's id: a JSON Pointer (`/id` by default), or a regular expression with a
    /// group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// Values to extract from the response. With `{ cart: /id }`, later requests can use `${cart}`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub capture: BTreeMap<String, Locator>,
    /// The condition that the response must meet to count as success.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ok: Option<Condition>,
    /// For the operation `confirm`: the response which shows that a submitted job is done. The default is any 2xx
    /// except 202.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Condition>,
    /// For a paginated list: where a page has the next URL or cursor. The default is the header `Link`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<Locator>,
    /// More headers for this request.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub headers: BTreeMap<String, String>,
}

/// A JSON Pointer, a regular expression with a group, `{ header: NAME }` or `{ cookie: NAME }`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(
    untagged,
    deny_unknown_fields,
    expecting = "expected a JSON Pointer such as `/token`, a regular expression with a group, or a map with `header`, `cookie` or `pattern`"
)]
pub enum Locator {
    /// A JSON Pointer, or a regular expression with a group.
    Text(String),
    Header {
        header: String,
    },
    Cookie {
        cookie: String,
    },
    /// A regular expression for the body, whose first group is the value.
    Pattern {
        pattern: String,
    },
}

impl Locator {
    pub fn pointer(&self) -> Option<&str> {
        match self {
            Locator::Text(text) if self.pattern().is_none() => Some(text),
            _ => None,
        }
    }

    pub fn pattern(&self) -> Option<&str> {
        match self {
            Locator::Text(text) if !text.starts_with('/') && text.contains('(') => Some(text),
            Locator::Pattern { pattern } => Some(pattern),
            _ => None,
        }
    }

    pub fn is_in_body(&self) -> bool {
        matches!(self, Locator::Text(_) | Locator::Pattern { .. })
    }
}

/// A regular expression for the body of a response, or a map from JSON Pointers to expected values.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(
    untagged,
    expecting = "expected a map such as `{ /status: paid }`, or a regular expression"
)]
pub enum Condition {
    /// A regular expression that matches somewhere.
    Pattern(String),
    /// JSON Pointers, each with its value or a list of the allowed ones. A missing field is null.
    Fields(BTreeMap<String, serde_json::Value>),
}

impl Rule {
    /// The rule's requests, in order.
    pub fn steps(&self) -> &[Rule] {
        match self {
            Rule::Steps(steps) => steps,
            one => std::slice::from_ref(one),
        }
    }

    /// The last request.
    pub fn request(&self) -> &str {
        match self {
            Rule::Request(request) => request,
            Rule::Steps(steps) => steps.last().map_or("", Rule::request),
            Rule::Detailed(details) => &details.request,
        }
    }

    /// The details of the rule's last request, unless that request is a plain string.
    pub fn details(&self) -> Option<&DetailedRule> {
        match self {
            Rule::Request(_) => None,
            Rule::Steps(steps) => steps.last()?.details(),
            Rule::Detailed(details) => Some(details),
        }
    }

    /// The last request, with defaults for the details that it lacks.
    pub fn detailed(&self) -> Cow<'_, DetailedRule> {
        let plain =
            || DetailedRule { request: self.request().to_owned(), ..DetailedRule::default() };
        self.details().map_or_else(|| Cow::Owned(plain()), Cow::Borrowed)
    }

    /// Whether any request of the rule contains `${placeholder}`.
    pub fn has(&self, placeholder: &str) -> bool {
        self.texts().flat_map(|text| names(text)).any(|name| name == placeholder)
    }

    /// The templates of all requests and standard input that the rule sends, without headers.
    pub fn texts(&self) -> impl Iterator<Item = &String> {
        let texts = self.steps().iter().flat_map(|step| match step {
            Rule::Request(request) => [Some(request), None],
            Rule::Detailed(details) => [Some(&details.request), details.input.as_ref()],
            Rule::Steps(_) => [None, None],
        });
        texts.flatten()
    }
}

/// The names in each `${name}` of a text.
pub fn names(text: &str) -> impl Iterator<Item = &str> {
    text.split("${").skip(1).filter_map(|rest| Some(rest.split_once('}')?.0))
}

impl HttpRules {
    pub fn protocol(&self) -> Protocol {
        if !self.command.is_empty() {
            Protocol::Command
        } else if !self.tcp.is_empty() {
            Protocol::Tcp
        } else {
            Protocol::Http
        }
    }

    /// The rules of the protocol in use (`http`, `tcp` or `command`), by operation name.
    pub fn operations(&self) -> &BTreeMap<String, Rule> {
        match self.protocol() {
            Protocol::Http => &self.http,
            Protocol::Tcp => &self.tcp,
            Protocol::Command => &self.command,
        }
    }

    /// Whether `missing`, the responses that mean an absent key, still has its default of status 404.
    pub fn has_default_missing(&self) -> bool {
        self.missing == not_found()
    }

    /// The 4xx statuses in `refused`, which blame the request and not the server.
    pub fn client_errors(&self) -> impl Iterator<Item = u16> {
        self.refused.iter().filter_map(|it| it.status).filter(|status| (400..500).contains(status))
    }

    /// The details of all requests that the workload writes as a map, and not as a plain string.
    pub fn details(&self) -> impl Iterator<Item = &DetailedRule> {
        self.operations().values().flat_map(Rule::steps).filter_map(Rule::details)
    }

    /// Whether any header uses `placeholder`, which is one of the [`PLACEHOLDERS`].
    pub fn has_in_header(&self, placeholder: &str) -> bool {
        self.names_in_headers().any(|name| name == placeholder)
    }

    pub(super) fn names_in_headers(&self) -> impl Iterator<Item = &str> {
        let of_rules = self.details().flat_map(|rule| rule.headers.values());
        self.headers.values().chain(of_rules).flat_map(|text| names(text))
    }

    /// Whether there is a `create` rule, which makes the server's object for a key when the key is first used.
    pub fn creates_objects(&self) -> bool {
        self.operations().contains_key("create")
    }

    /// Whether clients can ask which node leads.
    pub fn tells_leader(&self) -> bool {
        self.operations().contains_key("who")
    }
}

fn not_found() -> Matchers {
    Matchers(vec![Matcher { status: Some(404), ..Matcher::default() }])
}

/// Whether a body has several lines, each of which is an object of JSON.
#[doc(hidden)]
pub fn is_json_lines(body: &str) -> bool {
    body.contains('\n') && body.lines().all(|line| line.starts_with('{') && line.ends_with('}'))
}
