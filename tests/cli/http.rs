//! The HTTP client against servers with common habits: redirects, conflicts, headers and TLS.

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

/// The first run that satisfies `wanted`, with its history. A busy machine may leave a run inconclusive, or
/// with too few operations.
fn first(home: &Home, wanted: impl Fn(&Ended, &str) -> bool) -> Ended {
    let mut last = String::new();
    for seed in (1..=10).map(|seed| seed.to_string()) {
        let ended = home.chaos(&[
            "run",
            "w.yaml",
            "--no-shrink",
            "--keep",
            "--seed",
            &seed,
            "--out",
            &seed,
        ]);
        let history =
            fs::read_to_string(home.campaign(&seed).join("runs").join(&seed).join("history.jsonl"));
        if wanted(&ended, &history.unwrap_or_default()) {
            return ended;
        }
        last = ended.to_string();
    }
    panic!("{}\n{last}", fs::read_to_string(home.path().join("w.yaml")).unwrap());
}

/// The server is valid in a run in which a `put` was acknowledged and the history has this text.
fn is_valid(habit: &str, client: &str, nodes: u16, text: &str) {
    first(&home(habit, client, nodes, "60s"), |ended, history| {
        assert_ne!(ended.status.code(), Some(1), "{habit}: {ended}");
        let wrote =
            history.lines().any(|line| line.contains(r#""ok""#) && line.contains(r#""put""#));
        ended.status.success() && wrote && history.contains(text)
    });
}

fn is_violated(habit: &str, client: &str) {
    let ended = first(&home(habit, client, 1, "60s"), |ended, _| ended.status.code() == Some(1));
    assert!(ended.out.contains("✗ linearizable"), "{ended}");
}

#[test(needs(Namespaces, Python))]
fn redirects_are_followed_on_the_same_node_and_to_another() {
    for habit in ["slash:301", "slash:302", "slash:307", "slash:308"] {
        is_valid(habit, KV, 1, "");
    }
    for habit in ["leader:302", "leader:307", "forward"] {
        is_valid(habit, KV, 2, "");
    }
}

#[test(needs(Namespaces, Python))]
fn a_redirect_to_the_result_acknowledges_a_write() {
    for habit in ["see:303:PATH", "see:302:PATH", "see:303:/thanks"] {
        is_valid(habit, KV, 1, "");
    }
    is_violated("see:303:/thanks broken", KV);
}

#[test(needs(Namespaces, Python))]
fn a_login_page_is_neither_an_acknowledgement_nor_a_value() {
    for (status, page) in [(303, "/login"), (307, "/login"), (302, "/welcome"), (307, "/welcome")] {
        is_valid(&format!("login:{status}:{page}"), KV, 1, &format!("`Location: {page}`"));
    }
}

#[test(needs(Namespaces, Python))]
fn a_redirect_that_is_not_followed_is_shown_with_the_reason() {
    for (status, page, why) in [
        (307, "PATH", "redirect loop"),
        (303, "/login", "login or error page"),
        (308, "http://n2/kv/k0", "out of the cluster"),
    ] {
        let home = home(&format!("always:{status}:{page}"), KV, 1, "2s");
        let ended = first(&home, |ended, _| {
            assert_eq!(ended.status.code(), Some(2), "{ended}");
            ended.words().contains(why)
        });
        let shown =
            format!("{status} to `put \"k0\"` with `Location: {}`", page.replace("PATH", "/kv/k0"));
        assert!(ended.words().contains(&shown), "{ended}");
    }
}

#[test(needs(Namespaces, Python))]
fn a_409_counts_as_a_mismatch_only_where_it_is_one() {
    for habit in ["busy-409", "both-409"] {
        is_valid(habit, CAS, 1, "answered 409");
        is_violated(&format!("{habit} broken"), CAS);
    }
    is_valid("only-409", CAS, 1, r#""value":false"#);
    is_violated("only-409 broken", CAS);
}

/// With one client operations succeed in order, so only the plan can make a comparison stale.
#[test(needs(Namespaces, Python))]
fn a_cas_that_accepts_a_stale_value_is_found() {
    let home = home("no-compare", CAS, 1, "60s");
    let workload = home.path().join("w.yaml");
    fs::write(
        &workload,
        fs::read_to_string(&workload).unwrap().replace("clients: 2", "clients: 1"),
    )
    .unwrap();
    let ended = first(&home, |ended, _| ended.status.code() == Some(1));
    assert!(ended.out.contains("✗ linearizable"), "{ended}");
}

#[test(needs(Namespaces, Python))]
fn headers_carry_the_arguments_that_an_operation_has() {
    let client = CAS.replace(
        "headers: {",
        "headers: { host: shop.example, X-Key: '${key}', X-Value: 'v${value}',",
    );
    is_valid("headers", &client, 1, r#""value":true"#);
}

#[test(needs(Namespaces, Python))]
fn an_id_in_a_location_is_encoded_once() {
    let client = "http: { create: POST /notes, get: 'GET /notes/${id}', put: 'PUT /notes/${id}' }";
    is_valid("create:201", client, 1, "");
    is_valid("create:303", client, 1, "");
}

#[test(needs(Namespaces, Python, Program("openssl")))]
fn https_is_spoken_when_the_rules_or_a_redirect_ask_for_it() {
    is_valid(
        "tls sni",
        &format!("{KV}, https: true, headers: {{ Host: 'shop.example:1' }}"),
        1,
        "",
    );
    is_valid("secure:301", KV, 1, "");
}

#[test(needs(Namespaces, Python, Program("openssl")))]
fn the_wrong_protocol_is_named_with_its_fix() {
    for (habit, https, fix) in
        [("tls", false, "add `https: true`"), ("plain", true, "remove `https: true`")]
    {
        first(&home(habit, &format!("{KV}, https: {https}"), 1, "3s"), |ended, _| {
            assert_eq!(ended.status.code(), Some(2), "{ended}");
            ended.words().contains(fix)
        });
    }
}

#[test(needs(Namespaces, Python))]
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
