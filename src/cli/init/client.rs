//! The keys `api` and `client` of a new workload.

use chaos::notation::unknown;

/// Kinds of service, each with its client API and its rules for HTTP.
const KINDS: [(&str, &str, &[&str]); 8] = [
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
    (
        "orders",
        "submit",
        &[
            r#"submit: 'POST /orders {"note": "${value}"}'"#,
            "confirm: { request: 'GET /orders/${id}', until: { /status: paid } }",
        ],
    ),
    ("redis", "kv", &[]),
];

pub(super) struct Client {
    pub(super) api: &'static str,
    /// Lines of YAML. None for the protocol of Redis.
    pub(super) rules: Vec<String>,
    pub(super) login: Option<Login>,
}

/// As YAML.
#[derive(Clone)]
pub(super) struct Login {
    pub(super) steps: Vec<String>,
    pub(super) header: String,
}

pub(super) fn kinds() -> [&'static str; 8] {
    KINDS.map(|(kind, ..)| kind)
}

impl Client {
    pub(super) fn new(api: &'static str, rules: Vec<String>) -> Client {
        Client { api, rules, login: None }
    }

    pub(super) fn of_kind(kind: &str) -> anyhow::Result<Client> {
        let found = KINDS.iter().find(|(known, ..)| *known == kind);
        let (_, api, rules) = found.ok_or_else(|| unknown("kind", kind, &kinds()))?;
        Ok(Client::new(api, rules.iter().map(|rule| (*rule).to_owned()).collect()))
    }

    pub(super) fn is_redis(&self) -> bool {
        self.rules.is_empty()
    }

    /// Its lines in `target`, apart from `setup`.
    pub(super) fn keys(&self) -> String {
        let api = if ["kv", "submit"].contains(&self.api) {
            String::new()
        } else {
            format!("  api: {}\n", self.api)
        };
        if self.is_redis() {
            return api + "  client: redis\n";
        }
        let rules: String = self.rules.iter().map(|rule| format!("      {rule}\n")).collect();
        let headers = match &self.login {
            Some(login) => format!("headers: {{ {} }}", login.header),
            None => "# headers: { Authorization: 'Bearer ${TOKEN}' }".to_owned(),
        };
        format!(
            "{api}  client:
    # One request for each operation. `value` is the JSON Pointer to the result in a response.
    http:
{rules}    {headers}
"
        )
    }
}

/// Stands in for the keys of a client.
pub(super) const EXAMPLE: &str = r#"  # Without a client, chaos checks only that no service crashes and that all become healthy again.
  # To check your data too, name your end-to-end tests in `tests`, or describe what must not get lost:
  # client:
  #   http:
  #     submit: 'POST /orders {"note": "${value}"}'
  #     confirm: { request: 'GET /orders/${id}', until: { /status: paid } }
"#;

/// The same for a GraphQL endpoint at this path.
pub(super) fn graphql_example(path: &str) -> String {
    let intro = EXAMPLE.split("  # client:").next().unwrap_or_default();
    let client = r#"  # client:
  #   ok: { /errors: null }
  #   http:
  #     submit: { request: 'POST PATH {"query": "mutation { addNote(text: \"${value}\") { id } }"}', id: /data/addNote/id }
  #     confirm: { request: 'POST PATH {"query": "{ note(id: \"${id}\") { text } }"}', until: { /data/note/text: '${value}' } }
"#;
    intro.to_owned() + &client.replace("PATH", path)
}
