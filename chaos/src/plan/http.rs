//! The rules by which clients talk to a server over HTTP.

use chaos_node::NodeId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// The parts of an operation that HTTP rules and headers can name, as in `${key}`.
pub const PLACEHOLDERS: [&str; 7] = ["key", "value", "from", "to", "amount", "id", "request_id"];

/// Rules for a server with an HTTP interface.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct HttpRules {
    /// The request of each operation: `GET /kv/${key}`. A body may follow the path: `${value}` by
    /// default for PUT, POST and PATCH. A `cas` also has `${from}` and `${to}`. The response to `who` is a
    /// list with the leader and a number that is new for each leader: `["n2", 7]`. The rule `create` makes the
    /// object of a key, if the server chooses its `${id}`. A list of requests is one operation.
    pub http: BTreeMap<String, Rule>,
    /// Whether requests are sent over TLS. The server's certificate is not verified.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub https: bool,
    /// The status codes that mean that there is no such key: 404 by default.
    #[serde(default = "not_found")]
    pub missing: Vec<u16>,
    /// The status codes that mean that the request was certainly not executed, now or later. None by
    /// default, because a node may return 503 for a write that still happens.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub refused: Vec<u16>,
    /// Whether 202 acknowledges a write, as that of a job queue does. By default its outcome is unknown.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub accepted: bool,
    /// Headers of all requests, such as `Authorization: Bearer ${TOKEN}`, where `TOKEN` is a variable of the
    /// environment in which chaos was started. A header with `${value}`, `${from}` or another part of an
    /// operation is sent only with operations that have it. `${request_id}` is a UUID that all `retries` share.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub headers: BTreeMap<String, String>,
    /// JSON Pointer to a read's result in the response, such as `/value`. By default the whole
    /// response is the result.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// What the body of each 2xx response must have to count as success, such as `{ /errors: null }` for GraphQL.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ok: Option<Condition>,
}

/// The request of an operation, and where its response has the result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(
    untagged,
    expecting = "expected a request such as `GET /kv/${key}`, a map with `request` and any of `value`, `each`, `id`, `capture`, `ok`, `until`, `next` and `headers`, or a list of those"
)]
pub enum Rule {
    Request(String),
    /// Several requests that pass on cookies and captured values. The last one decides the result.
    Steps(Vec<Rule>),
    Detailed(Box<DetailedRule>),
}

/// A request, and how to read its response.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DetailedRule {
    /// The method, the path, and perhaps a body.
    pub request: String,
    /// JSON Pointer to the result in the response, such as `/items`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub value: Option<String>,
    /// For a list of objects, JSON Pointer to the element in each, such as `/sku`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub each: Option<String>,
    /// JSON Pointer to the id that the server chose: `/id` by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub id: Option<String>,
    /// Values of the response that later requests use as `${name}`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub capture: BTreeMap<String, Locator>,
    /// What the body of a 2xx response must have to count as success.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ok: Option<Condition>,
    /// For `confirm`: what the body has once the submission is done. By default any 2xx but 202 says so.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until: Option<Condition>,
    /// For a list: where a page has the URL of the next one, or the cursor for `${next}`. By default in the header `Link`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<Locator>,
    /// More headers for this request.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub headers: BTreeMap<String, String>,
}

/// Where a response has a value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(
    untagged,
    deny_unknown_fields,
    expecting = "expected a JSON Pointer such as `/token`, or a map with `header`, `cookie` or `pattern`"
)]
pub enum Locator {
    /// A JSON Pointer.
    Pointer(String),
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

/// A condition on the body of a response. Its texts may have placeholders.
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
    /// Its requests, in order.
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

    /// Those of the last request.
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

    /// Whether any of its requests has the placeholder of this name.
    pub fn has(&self, placeholder: &str) -> bool {
        self.steps().iter().any(|step| names(step.request()).any(|name| name == placeholder))
    }
}

/// The names in each `${name}` of a text.
pub fn names(text: &str) -> impl Iterator<Item = &str> {
    text.split("${").skip(1).filter_map(|rest| Some(rest.split_once('}')?.0))
}

impl HttpRules {
    /// The reason of a write that got a status of `refused`.
    pub fn refusal(node: NodeId, status: u16, body: &str) -> String {
        format!("{node} refused with {status}: {body}")
    }

    /// The statuses of `refused` that blame the request, and not the server.
    pub(crate) fn client_errors(&self) -> impl Iterator<Item = u16> {
        self.refused.iter().copied().filter(|status| (400..500).contains(status))
    }

    /// The details of all requests that have any.
    pub fn details(&self) -> impl Iterator<Item = &DetailedRule> {
        self.http.values().flat_map(Rule::steps).filter_map(Rule::details)
    }

    /// Whether a header has this one of the [`PLACEHOLDERS`].
    pub fn has_in_header(&self, placeholder: &str) -> bool {
        self.names_in_headers().any(|name| name == placeholder)
    }

    pub(super) fn names_in_headers(&self) -> impl Iterator<Item = &str> {
        let of_rules = self.details().flat_map(|rule| rule.headers.values());
        self.headers.values().chain(of_rules).flat_map(|text| names(text))
    }

    /// Whether the first request for a key creates its object.
    pub fn creates_objects(&self) -> bool {
        self.http.contains_key("create")
    }

    /// Whether clients can ask which node leads.
    pub fn tells_leader(&self) -> bool {
        self.http.contains_key("who")
    }
}

fn not_found() -> Vec<u16> {
    vec![404]
}
