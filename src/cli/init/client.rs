//! The keys `api` and `client` of a new workload.

use super::candidate::{Api, Candidate, Check, field_is, rule};
use chaos::notation::unknown;
use chaos::plan::http::{DetailedRule, Locator};

pub(super) const REDIS: &str = "redis";
pub(super) const KINDS: [&str; 8] =
    ["kv", "notes", "cart", "counter", "queue", "lock", "orders", REDIS];

/// Example rules for a kind of service.
pub(super) fn of_kind(kind: &str) -> anyhow::Result<Candidate> {
    let read = |request, pointer: &str| DetailedRule {
        value: Some(Locator::Text(pointer.to_owned())),
        ..rule(request)
    };
    let with_id = |rule| DetailedRule { id: Some("/id".to_owned()), ..rule };
    Ok(match kind {
        "kv" => Candidate::http(
            Api::Kv,
            [("get", rule("GET /kv/${key}")), ("put", rule("PUT /kv/${key}"))],
        ),
        "notes" => {
            let create = with_id(rule(r#"POST /notes {"text": "${value}"}"#));
            let get = read("GET /notes/${id}", "/text");
            let put = rule(r#"PUT /notes/${id} {"text": "${value}"}"#);
            Candidate::http(Api::Kv, [("create", create), ("get", get), ("put", put)])
        }
        "cart" => {
            let add = rule(r#"POST /carts/${key}/items {"sku": "${value}"}"#);
            let remove = rule("DELETE /carts/${key}/items/${value}");
            let list = DetailedRule {
                each: Some("/sku".to_owned()),
                ..read("GET /carts/${key}", "/items")
            };
            Candidate::http(Api::Set, [("add", add), ("remove", remove), ("list", list)])
        }
        "counter" => Candidate::http(
            Api::Counter,
            [("add", rule("POST /counters/${key}")), ("read", rule("GET /counters/${key}"))],
        ),
        "queue" => {
            let enqueue = rule(r#"POST /queues/${key} {"body": "${value}"}"#);
            let dequeue = with_id(read("POST /queues/${key}/next", "/body"));
            let ack = rule("DELETE /queues/${key}/${id}");
            Candidate::http(Api::Queue, [("enqueue", enqueue), ("dequeue", dequeue), ("ack", ack)])
        }
        "lock" => Candidate::http(
            Api::Lock,
            [
                ("acquire", rule("PUT /locks/${key}/${value}")),
                ("release", rule("DELETE /locks/${key}/${value}")),
                ("holder", rule("GET /locks/${key}")),
            ],
        ),
        "orders" => {
            let submit = rule(r#"POST /orders {"note": "${value}"}"#);
            let until = Some(field_is("/status", "paid"));
            let confirm = DetailedRule { until, ..rule("GET /orders/${id}") };
            Candidate::http(Api::Submit, [("submit", submit), ("confirm", confirm)])
        }
        REDIS => Candidate::checking(Check::Redis),
        _ => return Err(unknown("kind", kind, &KINDS).into()),
    })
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
