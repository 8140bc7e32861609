//! The keys `api` and `client` of a new workload.

use chaos::notation::unknown;

/// Kinds of service, each with its client API and its rules for HTTP.
const KINDS: [(&str, &str, &[&str]); 7] = [
    ("kv", "kv", &["get: GET /kv/${key}", "put: PUT /kv/${key}"]),
    (
        "notes",
        "kv",
        &[
            r#"create: { request: 'POST /notes {"text": "${value}"}', id: /id }"#,
            "get: { request: 'GET /notes/${id}', value: /text }",
            r#"put: 'PUT /notes/${id} {"text": "${value}"}'"#,
        ],
    ),
    (
        "cart",
        "set",
        &[
            r#"add: 'POST /carts/${key}/items {"sku": "${value}"}'"#,
            "remove: DELETE /carts/${key}/items/${value}",
            "list: { request: 'GET /carts/${key}', value: /items, each: /sku }",
        ],
    ),
    ("counter", "counter", &["add: POST /counters/${key}", "read: GET /counters/${key}"]),
    (
        "queue",
        "queue",
        &[
            r#"enqueue: 'POST /queues/${key} {"body": "${value}"}'"#,
            "dequeue: { request: 'POST /queues/${key}/next', value: /body, id: /id }",
            "ack: DELETE /queues/${key}/${id}",
        ],
    ),
    (
        "lock",
        "lock",
        &[
            "acquire: PUT /locks/${key}/${value}",
            "release: DELETE /locks/${key}/${value}",
            "holder: GET /locks/${key}",
        ],
    ),
    ("redis", "kv", &[]),
];

pub(super) struct Client {
    pub(super) api: &'static str,
    /// Lines of YAML. None for the protocol of Redis.
    pub(super) rules: Vec<String>,
}

pub(super) fn kinds() -> [&'static str; 7] {
    KINDS.map(|(kind, ..)| kind)
}

impl Client {
    pub(super) fn of_kind(kind: &str) -> anyhow::Result<Client> {
        let found = KINDS.iter().find(|(known, ..)| *known == kind);
        let (_, api, rules) = found.ok_or_else(|| unknown("kind", kind, &kinds()))?;
        Ok(Client { api, rules: rules.iter().map(|rule| (*rule).to_owned()).collect() })
    }

    pub(super) fn is_redis(&self) -> bool {
        self.rules.is_empty()
    }

    /// Its lines in `target`.
    pub(super) fn keys(&self) -> String {
        let api = if self.api == "kv" { String::new() } else { format!("  api: {}\n", self.api) };
        if self.is_redis() {
            return api + "  client: redis\n";
        }
        let rules: String = self.rules.iter().map(|rule| format!("      {rule}\n")).collect();
        format!(
            "{api}  client:
    # One request for each operation. `value` is the JSON Pointer to the result in a response.
    http:
{rules}    # headers: {{ Authorization: 'Bearer ${{TOKEN}}' }}
"
        )
    }
}

/// Stands in for the keys of a client.
pub(super) const EXAMPLE: &str = r#"  # Without a client, chaos checks only that no service crashes and that all become healthy again.
  # To check your data too, describe a write and a read:
  # client:
  #   http:
  #     put: 'PUT /notes/${key} {"text": "${value}"}'
  #     get: { request: 'GET /notes/${key}', value: /text }
"#;
