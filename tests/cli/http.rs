//! The HTTP client against servers with common habits: redirects, conflicts, headers and TLS.
//!
//! The runs are exact, so that a busy machine changes no verdict.

use crate::cli_support::{Ended, Home, repository};
use std::fs;

const KV: &str = "http: { get: 'GET /kv/${key}', put: 'PUT /kv/${key}' }";
const CAS: &str = r#"http: { get: 'GET /kv/${key}', put: 'PUT /kv/${key}', cas: 'PUT /kv/${key} ${to}' }, headers: { If-Match: '"${from}"' }"#;

fn home(habit: &str, client: &str, nodes: u16, patience: &str) -> Home {
    let run = format!("run: 'python3 habits.py {habit}', ready: listening, patience: {patience}");
    let rest =
        "duration: 400ms\nrate: 150/s\nkeys: 1\nclients: 2\nfaults: []\nchecks: [linearizable]";
    let home =
        Home::with(&format!("target: {{ {run}, client: {{ {client} }} }}\nnodes: {nodes}\n{rest}"));
    fs::copy(repository("tests/services/habits.py"), home.path().join("habits.py")).unwrap();
    home
}

fn run(home: &Home, more: &[&str]) -> Ended {
    home.chaos(&[&["run", "w.yaml", "--exact", "--no-shrink", "--seed=1", "-j1"], more].concat())
}

/// The server is valid in a run in which a `put` was acknowledged and the history has this text.
fn is_valid(habit: &str, client: &str, nodes: u16, text: &str) {
    let home = home(habit, client, nodes, "60s");
    // A check program gets the history. `--keep` would execute the run twice.
    let keys =
        "checks: [linearizable, invariants]\ninvariants: [{ name: copy, check: 'cat >history' }]";
    edit(&home, "checks: [linearizable]", keys);
    run(&home, &[]).code(0);
    let history = home.read("history");
    let wrote = history.lines().any(|line| line.contains(r#""ok""#) && line.contains(r#""put""#));
    assert!(wrote && history.contains(text), "{habit}: {history}");
}

fn edit(home: &Home, from: &str, to: &str) {
    home.write("w.yaml", &home.read("w.yaml").replace(from, to));
}

fn is_violated(habit: &str, client: &str) {
    finds_violation(&home(habit, client, 1, "60s"));
}

fn finds_violation(home: &Home) {
    let ended = run(home, &["-n", "10", "--fail-fast"]).code(1);
    assert!(ended.out.contains("✗ linearizable"), "{ended}");
}

#[test(slow, needs(Kernel, Python))]
fn a_workload_that_only_reads_has_a_warning() {
    for (client, warns) in [("http: { get: 'GET /kv/${key}' }", true), (KV, false)] {
        let ended = run(&home("slash:301", client, 1, "60s"), &[]).code(0);
        assert_eq!(ended.words().contains("no read returned anything"), warns, "{ended}");
    }
}

#[test(slow, needs(Kernel, Python))]
fn redirects_are_followed_on_the_same_node_and_to_another() {
    for habit in ["slash:301", "slash:302", "slash:307", "slash:308"] {
        is_valid(habit, KV, 1, "");
    }
    for habit in ["leader:302", "leader:307", "forward"] {
        is_valid(habit, KV, 2, "");
    }
}

#[test(slow, needs(Kernel, Python))]
fn a_redirect_to_the_result_acknowledges_a_write() {
    for habit in ["see:303:PATH", "see:302:PATH", "see:303:/thanks"] {
        is_valid(habit, KV, 1, "");
    }
    is_violated("see:303:/thanks broken", KV);
}

#[test(slow, needs(Kernel, Python))]
fn a_302_to_another_page_of_another_node_acknowledges_nothing() {
    let ended = run(&home("elsewhere", KV, 2, "2s"), &[]).code(2);
    assert!(ended.words().contains("add `redirect: 302`"), "{ended}");
}

#[test(slow, needs(Kernel, Python))]
fn a_login_page_is_neither_an_acknowledgement_nor_a_value() {
    for (status, page) in [(303, "/login"), (307, "/login"), (302, "/welcome"), (307, "/welcome")] {
        is_valid(&format!("login:{status}:{page}"), KV, 1, &format!("`Location: {page}`"));
    }
}

#[test(slow, needs(Kernel, Python))]
fn a_redirect_that_is_not_followed_is_shown_with_the_reason() {
    for (status, page, why) in [
        (307, "PATH", "redirect loop"),
        (303, "/login", "login or error page"),
        (308, "http://n2/kv/k0", "out of the cluster"),
    ] {
        let home = home(&format!("always:{status}:{page}"), KV, 1, "2s");
        let ended = run(&home, &[]).code(2);
        assert!(ended.words().contains(why), "{ended}");
        let shown =
            format!("{status} to `put \"k0\"` with `Location: {}`", page.replace("PATH", "/kv/k0"));
        assert!(ended.words().contains(&shown), "{ended}");
    }
}

#[test(slow, needs(Kernel, Python))]
fn a_409_counts_as_a_mismatch_only_where_it_is_one() {
    for habit in ["busy-409", "both-409"] {
        is_valid(habit, CAS, 1, "answered 409");
        is_violated(&format!("{habit} broken"), CAS);
    }
    is_valid("only-409", CAS, 1, r#""value":false"#);
    is_violated("only-409 broken", CAS);
}

/// With one client operations succeed in order, so only the plan can make a comparison stale.
#[test(slow, needs(Kernel, Python))]
fn a_cas_that_accepts_a_stale_value_is_found() {
    let home = home("no-compare", CAS, 1, "60s");
    edit(&home, "clients: 2", "clients: 1");
    finds_violation(&home);
}

#[test(slow, needs(Kernel, Python))]
fn headers_carry_the_arguments_that_an_operation_has() {
    let client = CAS.replace(
        "headers: {",
        "headers: { host: shop.example, X-Key: '${key}', X-Value: 'v${value}',",
    );
    is_valid("headers", &client, 1, r#""value":true"#);
}

#[test(slow, needs(Kernel, Python))]
fn an_id_in_a_location_is_encoded_once() {
    let client = "http: { create: POST /notes, get: 'GET /notes/${id}', put: 'PUT /notes/${id}' }";
    is_valid("create:201", client, 1, "");
    is_valid("create:303", client, 1, "");
}

#[test(slow, needs(Kernel, Python, Program("openssl")))]
fn https_is_spoken_when_the_rules_or_a_redirect_ask_for_it() {
    is_valid(
        "tls sni",
        &format!("{KV}, https: true, headers: {{ Host: 'shop.example:1' }}"),
        1,
        "",
    );
    is_valid("secure:301 p521", KV, 1, "");
}

#[test(slow, needs(Kernel, Python, Program("openssl")))]
fn the_wrong_protocol_is_named_with_its_fix() {
    for (habit, https, fix) in
        [("tls", false, "add `https: true`"), ("plain", true, "remove `https: true`")]
    {
        let ended = run(&home(habit, &format!("{KV}, https: {https}"), 1, "6s"), &[]).code(2);
        assert!(ended.words().contains(fix), "{ended}");
    }
}

#[test(slow, needs(Kernel, Python))]
fn a_value_is_read_back_from_the_text_around_it() {
    let client = "http: { get: 'GET /kv/${key}', put: 'PUT /kv/${key} note ${value} of ${key}.' }";
    is_valid("plain", client, 1, "");
    is_violated("truncates", client);
}

#[test]
fn rules_that_cannot_be_sent_are_refused() {
    for (client, said) in [
        ("http: { get: 'GET https://x/${key}' }", "add `https: true`"),
        ("http: { get: 'GET http://x/${key}' }", "write only the path"),
        ("http: { get: GET / }, headers: { 'a b': c }", "not a header name"),
        ("http: { get: GET / }, headers: { A: '${LINES}' }", "line break"),
        ("http: { get: GET / }, headers: { A: '${id}' }", "needs a rule for `create`"),
    ] {
        let home = Home::with(&format!("target: {{ run: x, client: {{ {client} }} }}"));
        let ended: Ended =
            home.command(&["run", "w.yaml"]).env("LINES", "a\r\nB: b").output().unwrap().into();
        assert!(
            ended.err.split_whitespace().collect::<Vec<_>>().join(" ").contains(said),
            "{ended}"
        );
        ended.code(64);
    }
}

#[test(slow, needs(Kernel, Python))]
fn a_value_in_a_field_of_the_response_is_named() {
    let home = Home::with(
        "target:\n  run: python3 node.py\n  client: { http: { get: 'GET /${key}', put: 'PUT /${key}' } }\n\
         nodes: 1\nfaults: []",
    );
    home.write(
        "node.py",
        r#"
import json, os
from http.server import BaseHTTPRequestHandler, HTTPServer
values = {}
class Handler(BaseHTTPRequestHandler):
    def respond(self, status, body=b""):
        self.send_response(status)
        self.send_header("Content-Length", len(body))
        self.end_headers()
        self.wfile.write(body)
    def do_GET(self):
        body = json.dumps({"item": {"text": values.get(self.path)}}).encode()
        self.respond(200 if self.path in values else 404, body)
    def do_PUT(self):
        values[self.path] = self.rfile.read(int(self.headers["Content-Length"])).decode()
        self.respond(200)
HTTPServer(("", int(os.environ["CHAOS_PORT"])), Handler).serve_forever()
"#,
    );
    let ended = home.uncached("run w.yaml -n 1 --seed 1 --exact", &[]).code(2);
    assert!(ended.words().contains("so add `value: /item/text` to `client`"), "{ended}");
    assert!(!ended.out.contains("127.0.0.1"), "{ended}");
}
