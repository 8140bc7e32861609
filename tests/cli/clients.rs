//! Rules for line protocols and commands, and rules that read bodies. The runs are exact.

use crate::cli_support::{Ended, Home, repository, says};
use std::fs;

const CALM: &str = "duration: 1s\nrate: 30/s\nfaults: []";
const FAULTS: &str = "faults: [pause: {}]";
const TCP: &str = "tcp: { get: 'GET ${key}', put: 'SET ${key} ${value}' }";
const COMMAND: &str = "command: { get: 'bash cli.sh ${ip} ${port} GET ${key}', put: { request: 'bash cli.sh ${node} $CHAOS_PORT', input: 'SET ${key} ${value}' } }";
/// It logs, and exits with 0 after an error.
const CLI: &str = r#"echo connecting >&2; exec 3<>/dev/tcp/$1/$2 || exit 0
line=${*:3}; [ "$line" ] || read line; echo "$line" >&3; read <&3; read <&3; echo "$REPLY""#;

fn run(home: &Home) -> Ended {
    home.chaos(&["run", "w.yaml", "--exact", "--no-shrink", "--seed=1", "-j1", "-v"])
}

/// Runs the example, with these replacements in its workload and its server.
fn lines(edits: &[(&str, &str)]) -> Ended {
    let read = |name: &str| {
        let text = fs::read_to_string(repository(&format!("examples/your-server/{name}"))).unwrap();
        edits.iter().fold(text.replace(FAULTS, CALM), |text, (old, new)| text.replace(old, new))
    };
    let home = Home::with(&read("lines.yaml"));
    home.write("lines.py", &read("lines.py"));
    home.write("cli.sh", CLI);
    run(&home)
}

fn is_clean(ended: Ended) {
    assert!(!ended.out.contains("unexplained") && !ended.out.contains("warning"), "{ended}");
    ended.code(0);
}

#[test(slow, needs(Kernel, Python))]
fn lines_and_commands_have_the_same_rules() {
    let loses = ("data[words[1]] = words[2]", "data.setdefault(words[1], words[2])");
    for client in [(TCP, TCP), (TCP, COMMAND)] {
        is_clean(lines(&[client]));
        says(&lines(&[client, loses]).code(1), "✗ linearizable");
    }
}

#[test(slow, needs(Kernel, Python))]
fn clients_follow_a_redirect_to_a_port_on_localhost() {
    for client in [TCP, &COMMAND.replace("${node}", "localhost")] {
        is_clean(lines(&[
            (TCP, client),
            ("run: python3 lines.py", "run: python3 lines.py\n  localhost: [8001, 8002, 8003]"),
            (r#"("", PORT)"#, r#"("127.0.0.1", PORT)"#),
            (r#"os.environ["CHAOS_IP"] != NODES[-1]"#, "PORT != 8003"),
            ("{NODES[-1]}:{PORT}", "localhost:8003"),
        ]));
    }
}

#[test(slow, needs(Kernel, Python))]
fn a_response_may_lack_its_line_break_and_a_missing_key_may_be_empty() {
    is_clean(lines(&[(r"}\r\n> ", "}"), ("ERR no such key", "VALUE ")]));
}

#[test(slow, needs(Kernel, Python))]
fn unexplained_responses_are_counted_and_shown() {
    let flaky =
        lines(&[(r#"return "OK""#, r#"return "ERR busy" if int(words[2]) % 2 else "OK""#)]).code(0);
    says(&flaky, "note[unexplained-responses]");
    says(&flaky, "ERR busy");
    says(
        &lines(&[("missing: no such key", "")]).code(2),
        "n3 answered `get \"k1\"`: ERR no such key",
    );
}

/// A set in files, with these commands. `$1` is the key, and `$2` the element.
fn file_set(add: &str, read: &str) -> Home {
    let rules = "add: 'sh add ${key} ${value}', read: 'sh read ${key}'";
    let home = Home::with(&format!(
        "target: {{ run: sleep 999, api: set, client: {{ command: {{ {rules} }} }} }}\nnodes: 1\nclients: 1\nkeys: 1\n{CALM}"
    ));
    home.write("add", add);
    home.write("read", &format!("touch $1; {read}\necho \"[$(paste -sd, $1)]\""));
    home
}

#[test(slow, needs(Kernel))]
fn silence_is_no_result_of_a_command_that_prints_its_results() {
    let dies = "echo >> $0.calls; [ $(($(wc -l < $0.calls) % 5)) = 0 ] && exit";
    let add = format!("{dies}; echo $2 >> $1");
    run(&file_set(&format!("{add}; echo OK"), dies)).code(0);
    run(&file_set(&add, "")).code(1);
}

#[test(slow, needs(Kernel, Namespaces))]
fn the_probe_adds_no_element_twice_even_if_a_response_is_lost_or_late() {
    for first_response in ["true", "exit 1", "sleep 9"] {
        let unique = "grep -qsx $2 k? && touch broken; [ -e broken ] && exit 1; echo $2 >> $1";
        let home = file_set(&format!("{unique}; mkdir once && {first_response}; echo OK"), "");
        run(&home).code(0);
        let ended = home.chaos(&["run", "w.yaml", "--no-shrink", "--seed=1", "--write-through"]);
        assert!(home.path().join("k0").exists() && !home.path().join("broken").exists(), "{ended}");
    }
}

fn links(keys: &str, rules: &str) -> Ended {
    let client = format!(
        "{{ redirect: {{ /error: follower }}, redirect_to: /leader, http: {{ {rules} }} }}"
    );
    let nodes = if keys.is_empty() { 1 } else { 2 };
    let home = Home::with(&format!(
        "target: {{ run: python3 links.py, client: {client}, {keys} }}\nnodes: {nodes}\nkeys: 1\n{CALM}"
    ));
    fs::copy(repository("tests/services/links.py"), home.path().join("links.py")).unwrap();
    run(&home)
}

#[test(slow, needs(Kernel, Python))]
fn setup_finds_the_leader_and_captured_values_reach_later_requests() {
    let setup = r#"setup: [{ request: GET /login/, capture: { t: { header: Tenant } } }, { run: 'test "${t}" = "t 7"' }]"#;
    let rules = "create: { request: 'POST /links/ app://p/${value}', capture: { slug: { header: Slug } } }, \
        put: 'POST /links/${id} app://p/${value}', get: { request: 'GET /go/${slug}', value: { header: Location } }";
    is_clean(links(setup, rules));
    says(&links("", rules).code(2), "unknown[unauthorized]");
}

#[test(slow, needs(Kernel, Python))]
fn a_list_continues_after_an_empty_page_and_a_403_repeats_the_login() {
    let keys = "api: set, setup: [{ request: GET /login/, login: true }]";
    links(keys, "add: POST /tags/, list: GET /tags/0").code(0);
}

#[test(slow, needs(Kernel, Python))]
fn a_login_that_only_sets_a_cookie_is_repeated() {
    links("api: set, setup: [GET /login/]", "add: POST /tags/, list: GET /tags/0").code(0);
}

#[test]
fn an_error_in_a_rule_has_its_line() {
    for (protocol, line, said) in [
        ("tcp", "missing: 500", "a line has no status"),
        ("tcp", "refused: 'a|'", "matches every response"),
        ("tcp", "redirect: '('", "not a regular expression"),
        ("tcp", "https: true", "needs `http`"),
        ("http", "missing: { error: x }", "such as `/error`"),
        ("http", "redirect_to: /a", "needs `redirect`"),
        ("http", "value: '/${kye}'", "unknown place `${kye}`"),
        ("http", "  put: { request: PUT /, valeu: /a }", "unknown key `valeu`"),
        ("http", "  put: { request: 'PUT /${a}', capture: { a: /a } }", "is not captured before"),
        ("command", "  put: echo ${key} | cli", "no shell reads `|`"),
        ("command", "  put: sh -ec 'cli ${key}'", "would be shell text"),
        ("command", "  put: cli $CHAOS_DATA", "has no `$CHAOS_DATA`"),
        ("command", "  put: cli 'a", "quote is not closed"),
    ] {
        let home = Home::with(&format!(
            "target:\n  run: x\n  client:\n    {protocol}:\n      get: GET /\n    {line}"
        ));
        let ended = home.chaos(&["run", "w.yaml"]).code(64);
        let error = ended.err.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(error.contains(said) && error.contains("w.yaml:6:"), "{ended}");
    }
}
