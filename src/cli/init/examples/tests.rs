use super::super::yaml::flow;
use super::curl::{self, Request};
use super::{Examples, Response, Server, Session, experiment, slots};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::{Value, json};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::io;
use std::time::Duration;
use tokio::time::Instant;

fn parse(text: &str) -> Vec<Result<Request, String>> {
    let environment = [("API", "http://localhost:81/v1"), ("API_KEY", "real")];
    curl::parse(text, &environment.map(|(name, value)| (name.to_owned(), value.to_owned())).into())
}

#[test]
fn prompts_markdown_windows_and_variables_are_understood() {
    for (text, wanted) in [
        ("* Use `curl a/b -d 'c'`, then `$ curl a/d`.", "/b c, /d "),
        ("```sh\nme@laptop:~$ curl a/b \\\n> -d c\n```", "/b c"),
        ("PS C:\\> curl.exe a/b `\n -d \"\\\"c\"", "/b \"c"),
        (
            "curl ^\"a/b^\" ^\r\n -d ^\"^{^\\^\"c^\\^\":1^}^\" &\ncurl ^\"a/d^\"",
            "/b {\"c\":1}, /d ",
        ),
        ("H=a\nexport B=\"http://$H/api\"\ncurl $B/b", "/api/b "),
        ("curl $API/b; curl ${B:-http://a/v2}/c", "/v1/b , /v2/c "),
        ("API_KEY=sample\nT=a\nT=$(id)\ncurl a/$API_KEY/$T", "/${API_KEY}/${T} "),
        (r"curl 'a/b\[0\]'; curl -g 'a/b\['", r"/b[0] , /b\[ "),
        (r#"curl a/b --data-urlencode "c=$API_KEY &""#, "/b c=${API_KEY}+%26"),
        (
            r#"curl a/b -F 'c="@d;\"";type=e/f'"#,
            "/b --chaos-boundary\r\nContent-Disposition: form-data; name=\"c\"\r\nContent-Type: e/f\r\n\r\n@d;\"\r\n--chaos-boundary--\r\n",
        ),
        ("curl a/b > out 2>&1 -d c", "/b c"),
        ("Use curl for this.\n# curl a/b", ""),
    ] {
        let found = parse(text)
            .into_iter()
            .map(Result::unwrap)
            .map(|request| format!("{} {}", request.target, request.body));
        assert_eq!(Vec::from_iter(found).join(", "), wanted, "{text}");
    }
}

#[test]
fn what_is_not_sent_is_named() {
    for (text, said) in [
        ("curl $CHAOS_UNSET/a", "`${CHAOS_UNSET}`"),
        ("curl a.example/b", "the host `a.example`"),
        ("curl a:$B@localhost", "the credentials"),
        ("curl localhost -A b", "`user-agent`"),
        ("curl localhost --retry 3", "`--retry`"),
        ("curl localhost -H 'A: 1' -H 'A: 2'", "an earlier value"),
        ("curl localhost\n  -d a", "a line of options"),
        ("curl localhost -d a -F b=c", "one body"),
        ("curl localhost --data-urlencode a@b", "reads no file"),
        ("curl localhost --data-urlencode $PATH", "the encoding of a variable"),
        ("docker exec a curl localhost/b", "the text before"),
        ("Invoke-WebRequest -Uri localhost", "PowerShell"),
    ] {
        let examples = Examples::of(&[format!("curl localhost -d a\ncurl localhost\n{text}")])
            .unwrap()
            .unwrap();
        let found = examples.left_out().unwrap_or_default() + &examples.skipped.concat();
        assert!(found.contains(said), "{text}: {found}");
    }
    let write = r#"/set -b jar -H 'X-Api-Key: a' -d '{"k":"a","v":"b"}'"#;
    let found = derived(Mock::default(), &["/gone", write, "/get/a"]);
    for said in ["`GET /gone` is left out", "`jar`", "`x-api-key`"] {
        assert!(found.contains(said), "{found}");
    }
}

#[test]
fn commands_are_read_as_they_are_pasted() {
    for (text, wanted) in [
        ("$ curl http://localhost:80/set?k=a&v=b\nit's OK", "GET /set?k=a&v=b "),
        ("# write\r\ncurl -sXPUT $URL/a \\ \r\n  -d b | jq .", "PUT /a b"),
        (r"curl 'https://a.example/b' --data-raw $'it\'s\u0021' --compressed", "POST /b it's!"),
        ("T=$(curl localhost --json \"{\\\"a\\\":\n\\\"$B\\\"}\")", "POST / {\"a\":\n\"${B}\"}"),
        ("$ echo -n 'b c' | curl -d @- a # or; curl b", "POST / b c"),
        (
            "echo c | curl -F 'b=<-' a",
            "POST / --chaos-boundary\r\nContent-Disposition: form-data; name=\"b\"\r\n\r\nc\n\r\n--chaos-boundary--\r\n",
        ),
        ("curl -G a/b --data-urlencode 'c=d e' 2>/dev/null", "GET /b?c=d+e "),
    ] {
        let found = parse(text)
            .into_iter()
            .map(Result::unwrap)
            .map(|it| format!("{} {} {}", it.method, it.target, it.body));
        assert_eq!(Vec::from_iter(found), [wanted]);
    }
    for (text, said) in [
        ("a -d @b", "reads no file"),
        ("a/$(id)", "runs no"),
        ("a -T b", "`-T`"),
        ("a -F b=@-", "runs no command"),
        ("'a", "closing"),
        ("-s", "URL"),
    ] {
        let error = parse(&format!("curl a\ncurl {text}")).remove(1).unwrap_err();
        assert!(error.starts_with("curl command 2") && error.contains(said), "{error}");
    }
}

#[test]
fn only_a_local_url_implies_its_port() {
    let all = parse("curl localhost/a && curl a.example; curl localhost:81");
    assert_eq!(
        Vec::from_iter(all.into_iter().map(|it| it.unwrap().port)),
        [Some(80), None, Some(81)]
    );
}

#[test]
fn a_command_that_is_skipped_is_named() {
    let text = "echo a | rev | curl -d @- a\ncurl a".to_owned();
    assert_eq!(
        Examples::of(&[text.clone(), "curl a -d b".to_owned()]).unwrap().unwrap().skipped.len(),
        1
    );
    assert!(
        Examples::of(&[text]).unwrap_err().to_string().contains("`GET /`; skipped curl command 1")
    );
}

/// Several APIs over one map.
#[derive(Default)]
struct Mock(RefCell<BTreeMap<String, Value>>);

impl Server for Mock {
    async fn send(&self, request: &Request) -> io::Result<Response> {
        let mut data = self.0.borrow_mut();
        let body: Value = serde_json::from_str(&request.body).unwrap_or_default();
        let (path, id) = (Vec::from_iter(request.target[1..].split('/')), data.len().to_string());
        let is_known = request.headers.get("authorization").is_some_and(|it| it == "Token abc");
        let mut store = |key: &str, value: Value| {
            data.insert(key.to_owned(), value);
            (200, json!({ "data": { "ref": id } }))
        };
        let (status, body) = match (request.method.as_str(), &path[..]) {
            ("POST", ["set"]) if let Some(key) = body["k"].as_str() => {
                store(key, body["v"].clone())
            }
            ("POST", ["map"])
                if let Some((key, value)) = body.as_object().and_then(|it| it.iter().next()) =>
            {
                store(key, value.clone())
            }
            ("POST", ["paste"]) => {
                store(&id, json!(request.body));
                return Ok(Response {
                    status: 200,
                    body: format!("http://a/get/{id}"),
                    ..Response::default()
                });
            }
            ("POST", ["login"]) => (200, json!({ "refresh": "longer", "jwt": "abc" })),
            ("POST", ["orders"]) if !is_known => (401, json!("log in")),
            ("POST", ["orders" | "notes"]) if body["kind"] == "a" => store(&id, body),
            ("GET", ["get" | "orders", key]) => {
                data.get(*key).map_or((500, json!("no key")), |it| (200, json!({ "v": it })))
            }
            ("GET", ["map", key]) => (200, json!({ *key: data.get(*key).unwrap_or(&json!("")) })),
            ("GET", ["notes"]) => (200, json!({ "all": Vec::from_iter(data.values()) })),
            _ => (404, Value::Null),
        };
        Ok(Response { status, body: body.to_string(), ..Response::default() })
    }

    async fn settle(&self) {}
}

/// The target on one line with its notes, or the error.
fn derived(server: impl Server, commands: &[&str]) -> String {
    let commands = Vec::from_iter(commands.iter().map(|it| format!("curl localhost{it}")));
    let examples = Examples::of(&commands).unwrap().unwrap();
    let deadline = Instant::now() + Duration::from_secs(86_400);
    let mut session = Session::new(server, &BTreeMap::new(), deadline);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
    runtime.block_on(experiment::derive(&mut session, &examples, true)).map_or_else(
        || session.failure(),
        |found| flow(&found.workload()["target"]) + &found.evidence.join("; "),
    )
}

#[test]
fn experiments_find_the_key_the_value_the_id_and_the_token() {
    let set = r#"/set -d '{"k":"a","v":"b"}'"#;
    let order = r#"/orders -H 'Authorization: Token <yours>' -d '{"kind":"a","note":"b"}'"#;
    for (commands, parts) in [
        (
            &[set, "/get/a"][..],
            &[r#"{"k":"${key}","v":"${value}"}"#, "value: /v", "status: 500"][..],
        ),
        (&[set, "/get/other"], &["GET /get/${key}"]),
        (&[r#"/map -d '{"a":"b"}'"#, "/map/a"], &["value: '/${key}'", "missing: ''"]),
        (
            &[r#"/notes -d '{"kind":"a","text":"b"}'"#, "/notes"],
            &["api: set", "value: /all, each: /text"],
        ),
        (
            &["/login -d a=b", order, "/orders/{id}"],
            &["token: /jwt", "Token ${token}", "id: /data/ref", "/v/note: '${value}'"],
        ),
        (&["/gone", set, "/notes/a", "/get/a", "/get/a -X DELETE"], &["GET /get/${key}"]),
        (&["/get/a", set], &["GET /get/${key}"]),
        (
            &["/login -d a=b", "/notes", order, "/orders/1", "/gone"],
            &["token: /jwt", "id: /data/ref"],
        ),
        (&["/paste -F a=b", "/get/XXXX"], &["GET /get/${id}", "multipart/form-data"]),
        (&["/paste -d a", "/gone"], &["GET /get/${id}"]),
        (&["/gone -d a=b", order, "/orders/1"], &["3 pairs", "→ POST /gone\n← 404"]),
        (&[order, "/orders/1"], &["→ POST /orders", "← 401 \"log in\""]),
        (&[set, "/wrong/a"], &["the write succeeds", "← 404"]),
    ] {
        let found = derived(Mock::default(), commands);
        assert!(parts.iter().all(|part| found.contains(part)), "{found}");
    }
}

/// Its clock counts the calls of `settle`. A job that arrives within five of the last one never starts.
struct Jobs {
    /// Each response with the age from which a job has it.
    stages: &'static [(u32, &'static str)],
    now: Cell<u32>,
    /// When each job started, and whether it has been read.
    jobs: RefCell<Vec<(Option<u32>, bool)>>,
}

impl Server for Jobs {
    async fn send(&self, request: &Request) -> io::Result<Response> {
        let (mut jobs, now) = (self.jobs.borrow_mut(), self.now.get());
        let id = request.target.strip_prefix("/jobs/").and_then(|id| id.parse::<usize>().ok());
        let (status, body) = if request.method == "POST" && request.target == "/jobs" {
            let is_idle = jobs.iter().filter_map(|job| job.0).all(|start| now > start + 5);
            jobs.push((is_idle.then_some(now), false));
            (200, json!({ "id": jobs.len() - 1 }).to_string())
        } else if let Some((start, was_read)) = id.and_then(|id| jobs.get_mut(id)) {
            let age = now - start.unwrap_or(now);
            let (_, body) = self.stages.iter().rfind(|(from, _)| *from <= age).unwrap();
            (200, body.replace("WAS_READ", &std::mem::replace(was_read, true).to_string()))
        } else {
            (404, String::new())
        };
        Ok(Response { status, body, ..Response::default() })
    }

    async fn settle(&self) {
        self.now.set(self.now.get() + 1);
    }
}

#[test]
fn the_state_in_which_a_job_stays_becomes_until() {
    const PENDING: (u32, &str) = (0, r#"{"status":"pending"}"#);
    let confirm = |stages| {
        let server = Jobs { stages, now: Cell::new(0), jobs: RefCell::default() };
        derived(server, &["/jobs -X POST", "/jobs/$JOB_ID"])
    };
    for (stages, until) in [
        (&[PENDING, (5, r#"{"status":"complete"}"#)][..], "{ /status: complete }"),
        (
            &[PENDING, (40, r#"{"status":"charging"}"#), (90, r#"{"status":"paid"}"#)],
            "{ /status: paid }",
        ),
        (&[(0, r#"{"a":{"b":"neu"}}"#), (5, r#"{"a":{"b":"fertig"}}"#)], "{ /a/b: fertig }"),
        (&[(0, r#"{"ready":false}"#), (5, r#"{"ready":true}"#)], "{ /ready: true }"),
        (&[(0, "queued"), (5, "picked_up"), (40, "done")], r"'^\W*done\W*$'"),
        (&[(0, r#"{"state":"DONE"}"#)], "{ /state: DONE }"),
        (&[(0, "queued"), (5, "ok")], r"'^\W*ok\W*$'"),
    ] {
        let found = confirm(stages);
        assert!(found.contains(&format!("until: {until}")), "{found}");
    }
    for (stages, note) in [
        (&[PENDING, (5, r#"{"status":"running"}"#)][..], "`/status` was \"running\""),
        (&[PENDING, (5, r#"{"status":"failed"}"#)], "`/status` was \"failed\""),
        (&[PENDING, (5, r#"{"status":"dead_letter"}"#)], "was \"dead_letter\""),
        (&[(0, r#"{"cached":WAS_READ}"#)], "if it must also"),
        (&[(0, r#"{"title":"Shopping"}"#)], "if it must also"),
    ] {
        let found = confirm(stages);
        assert!(found.contains(note) && !found.contains("until:"), "{found}");
    }
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn a_quoted_body_stays_as_it_is(body in "[!-~é][ -~\né]{0,9}[!-~]") {
        let command = format!("curl a --data-raw {}", crate::shell::quoted(&body));
        prop_assert_eq!(&parse(&command).remove(0).unwrap().body, &body);
    }

    #[test]
    fn a_body_that_is_quoted_for_cmd_stays_as_it_is(body in "[!-~é][ -~\né]{0,9}[!-~]") {
        let escaped = regex_lite::Regex::new(r#"(\\*)""#).unwrap().replace_all(&body, r#"${1}${1}\""#);
        let backslashes = &body[body.trim_end_matches('\\').len()..];
        let quoted: String = format!("\"{escaped}{backslashes}\"").chars().flat_map(|c| ['^', c]).collect();
        let command = format!("curl a --data-raw {}", quoted.replace("^ ", " ").replace('\n', "\n\n"));
        prop_assert_eq!(&parse(&command).remove(0).unwrap().body, &body);
    }

    #[test]
    fn credentials_in_a_url_are_those_of_the_option(password in "[a:@/%# é]{0,6}") {
        let encoded = percent_encoding::utf8_percent_encode(&password, percent_encoding::NON_ALPHANUMERIC);
        let in_url = parse(&format!("curl http://ann:{encoded}@localhost/a")).remove(0).unwrap();
        prop_assert_eq!(parse(&format!("curl -u 'ann:{password}' localhost/a")), [Ok(in_url)]);
    }

    #[test]
    fn a_variable_may_hold_any_start_of_a_url(url in "https?://(a:b@)?localhost(:81)?(/[ab]{1,2}){1,3}", at in 0..18_usize) {
        let (start, rest) = url.split_at(at);
        prop_assert_eq!(parse(&format!("B={start}\ncurl ${{B}}{rest}")), parse(&format!("curl {url}")));
    }

    #[test]
    fn any_text_gives_paths_or_errors(text in r#"(curl |curl\.exe |A=|\$A|http://|[é/@`^"'\\\n>${} ]){0,16}"#) {
        prop_assert!(parse(&text).into_iter().flatten().all(|request| request.target.starts_with('/')));
    }

    #[test]
    fn any_command_is_refused_or_has_slots_that_can_be_replaced(text in r#"( -d | -|[aé/?&=$'"\\{:1 ]){0,14}"#) {
        for request in parse(&format!("curl {text}")).into_iter().flatten() {
            let all = slots::of(&request);
            let changed = slots::replaced(&request, all.iter().map(|it| (it, String::new())).collect());
            prop_assert!(changed.target.starts_with('/'));
        }
    }
}
