//! The rules by which clients talk to a server over HTTP.

use chaos_node::NodeId;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The parts of an operation that HTTP rules and headers can name, as in `${key}`.
pub const PLACEHOLDERS: [&str; 7] = ["key", "value", "from", "to", "amount", "id", "request_id"];

/// Rules for a server with an HTTP interface.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct HttpRules {
    /// The request of each operation: `GET /kv/${key}`. A body may follow the path: `${value}` by
    /// default for PUT, POST and PATCH. A `cas` also has `${from}` and `${to}`. The answer to `who` is a
    /// list with the leader and a number that is new for each leader: `["n2", 7]`. The rule `create` makes the
    /// object of a key, if the server chooses its `${id}`.
    pub http: BTreeMap<String, Rule>,
    /// Whether requests are sent over TLS. The server's certificate is not verified.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub https: bool,
    /// The status codes that mean that there is no such key: 404 by default.
    #[serde(default = "not_found")]
    pub missing: Vec<u16>,
    /// The status codes that mean that the request was certainly not executed, now or later. None by
    /// default, because a node may answer 503 to a write that still happens.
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
}

/// The request of an operation, and where its answer has the result.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(
    untagged,
    expecting = "expected a request such as `GET /kv/${key}`, or the keys `request`, `value`, `each` and `id`"
)]
pub enum Rule {
    Request(String),
    Detailed(DetailedRule),
}

/// A request whose answer is JSON.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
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
}

impl Rule {
    pub fn request(&self) -> &str {
        match self {
            Rule::Request(request) | Rule::Detailed(DetailedRule { request, .. }) => request,
        }
    }

    pub fn details(&self) -> Option<&DetailedRule> {
        match self {
            Rule::Request(_) => None,
            Rule::Detailed(details) => Some(details),
        }
    }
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

    /// The variables of the environment that headers name.
    pub fn variables(&self) -> impl Iterator<Item = &str> {
        self.names_in_headers().filter(|name| !PLACEHOLDERS.contains(name))
    }

    /// Whether a header has this one of the [`PLACEHOLDERS`].
    pub fn has_in_header(&self, placeholder: &str) -> bool {
        self.names_in_headers().any(|name| name == placeholder)
    }

    fn names_in_headers(&self) -> impl Iterator<Item = &str> {
        self.headers
            .values()
            .flat_map(|text| text.split("${").skip(1))
            .filter_map(|rest| rest.split_once('}').map(|(name, _)| name))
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
