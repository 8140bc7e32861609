//! The SDKs and the test templates of Antithesis.

use crate::cli_support::images::{BUSYBOX, Layer, Layout, busybox_layer};
use crate::cli_support::{Ended, Home, program, repository};
use serde_json::{Value, json};
use std::fs;

const SETUP: &str =
    r#"echo '{"antithesis_setup":{"status":"complete"}}' > $ANTITHESIS_OUTPUT_DIR/sdk.jsonl"#;
const ALWAYS: &str = r#"always() { echo '{"antithesis_assert":{"hit":true,"must_hit":true,"assert_type":"always","display_type":"Always","id":"kept","message":"kept","condition":'$1',"location":{"file":"start","begin_line":1}}}' >> $ANTITHESIS_OUTPUT_DIR/sdk.jsonl; }"#;

/// Both programs have an `always` that fails if they get an argument, and a `sometimes` that never holds.
fn sdk(command: &str, file: &str, missed: &[&str]) {
    let home = Home::new();
    for world in ["--real-time", "--keep"] {
        let passed = home
            .uncached(&format!("test -n 2 --seed 1 --format json {world} -- {command}"), &[])
            .code(0);
        let all = passed.json()["assertions"].as_array().unwrap().clone();
        let never: Vec<_> =
            all.iter().filter(|it| it["missed"] == true).map(|it| &it["message"]).collect();
        assert_eq!(never, missed, "{passed}");
        assert!(!passed.out.contains("no test runner"), "{passed}");
        assert!(all.iter().any(|it| it["message"] == "in stock" && it["held"] == 2), "{passed}");
        let failed = home
            .uncached(&format!("test -n 1 --no-shrink {world} -- {command} oversell"), &[])
            .code(1);
        let said = failed.words();
        assert!(
            said.contains("always \"in stock\" was false at") && said.contains(file),
            "{failed}"
        );
        assert!(said.contains(r#"{"stock":-1}"#) && said.contains("never held"), "{failed}");
    }
    let random = |seed: u64| {
        let ended = home
            .uncached(&format!("test -n 1 --keep --format json --seed {seed} -- {command}"), &[]);
        let log =
            format!("{}/runs/{seed}/nodes/n1/stderr.log", ended.json()["out"].as_str().unwrap());
        home.read(log)
    };
    let first = random(1);
    assert!(first.starts_with("random ") && first == random(1) && first != random(2), "{first}");
}

#[test(slow, needs(Kernel))]
fn an_assertion_from_a_long_wait_precedes_the_next_fault() {
    let home = Home::with(
        "target: { run: exec sh node.sh, ready: ^up, leader: ^leads }\nnodes: 1\nchecks: [assertions]\n\
         steps: [wait: 100s, kill: { nodes: [n1] }, wait: 1s]",
    );
    let once =
        "test -e $CHAOS_DATA/failed || { touch $CHAOS_DATA/failed; sleep 99.9; always false; }";
    home.write("node.sh", &format!("{ALWAYS}\necho up; echo leads; {once}; exec sleep 9999"));
    let ended = home.uncached("run w.yaml --exact -n 1 --seed 1 --no-shrink", &[]).code(1);
    assert!(ended.words().contains("`kept` does not hold"), "{ended}");
    assert!(!ended.words().contains("was killed"), "{ended}");
}

#[test(slow, needs(Namespaces, Kernel))]
fn the_rust_sdk_reports_its_assertions() {
    let example = program().with_file_name("examples/sdk_assertions");
    sdk(example.to_str().unwrap(), "assertions.rs:", &["a discount", "plenty"]);
}

#[test(slow, needs(Namespaces, Kernel, Program("python3-antithesis")))]
fn the_python_sdk_reports_its_assertions() {
    let script = repository("tests/sdk/assertions.py");
    sdk(&format!("python3-antithesis {}", script.display()), "assertions.py:", &["plenty"]);
}

#[test(slow, needs(Kernel))]
fn an_exact_run_sees_the_assertions_of_a_program_without_its_environment() {
    let example = program().with_file_name("examples/sdk_assertions");
    let failed = Home::new()
        .uncached("test -n 1 --no-shrink -- env -i", &[example.to_str().unwrap(), "oversell"])
        .code(1);
    assert!(failed.words().contains("always \"in stock\" was false at"), "{failed}");
}

/// A server, and a client whose image has these commands.
fn project(entrypoint: &str, commands: &[(&str, &str)], keys: &str) -> Home {
    let add = |layer: Layer, (name, script): &(&str, &str)| {
        layer.executable(
            &format!("opt/antithesis/test/v1/main/{name}"),
            format!("#!/bin/sh\n{script}\n"),
        )
    };
    let client = commands
        .iter()
        .fold(Layer::new(), add)
        .executable("start", format!("#!/bin/sh\n{entrypoint}\nsleep 999"));
    let home = Home::with(&format!("target: {{ compose: compose.yaml{keys}"));
    Layout::new(&home.path().join("images"))
        .image(
            "db",
            &[busybox_layer()],
            &json!({ "Cmd": ["httpd", "-f", "-h", "/etc"], "ExposedPorts": { "80/tcp": {} } }),
        )
        .image("client", &[busybox_layer(), client], &json!({ "Cmd": ["/start"], "User": "app" }));
    home.write("compose.yaml", "services: { db: { image: db }, client: { image: client } }");
    home
}

fn run(home: &Home, flags: &str) -> Ended {
    home.uncached(&format!("run w.yaml --images images --seed 1 {flags}"), &[])
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn each_kind_of_command_runs_when_it_should() {
    let commands = [
        ("first_setup", "[ -e /tmp/up ] && wget -qO- http://db/passwd && mkdir /tmp/running"),
        (
            "parallel_driver_a",
            "touch /tmp/running/$$ && sleep 0.4 && [ ! -e /tmp/alone ] && rm /tmp/running/$$",
        ),
        (
            "serial_driver_b",
            "mkdir /tmp/alone && sleep 0.2 && [ -z \"$(ls /tmp/running)\" ] && rmdir /tmp/alone",
        ),
        ("anytime_c", "[ -d /tmp/running ] && [ -f /usr/lib/libvoidstar.so ]"),
        ("finally_d", "wget -qO- http://db/passwd && rmdir /tmp/running && echo all is well"),
        ("helper_e", "false"),
        ("finaly_f", "false"),
    ];
    let keys = ", templates: true }\nduration: 4s\nrate: 12/s\nswarm: false\nfaults: [kill: { every: 1s }]";
    let home = project(&format!("sleep 8; touch /tmp/up; {SETUP}"), &commands, keys);
    let ended = run(&home, "--exact --keep").code(0);
    assert!(!ended.out.contains("only crashes and health"), "{ended}");
    assert!(
        ended.err.contains("finaly_f` does not run") && !ended.err.contains("helper_e"),
        "{ended}"
    );
    let folder = home.campaign("reports").join("runs/1");
    let events = home.chaos(&["logs", folder.to_str().unwrap(), "--width", "200"]).code(0);
    for (name, _) in commands {
        assert_eq!(
            events.out.contains(&format!("{name} passed")),
            !["helper_e", "finaly_f"].contains(&name),
            "{name}: {events}"
        );
    }
    assert!(events.out.contains("kill") && !events.out.contains("was killed"), "{events}");
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn shrinking_keeps_only_the_commands_that_a_failure_needs() {
    let commands = [
        ("parallel_driver_write", "touch /tmp/written"),
        ("parallel_driver_other", "true"),
        ("parallel_driver_read", "[ ! -e /tmp/written ] || { echo it is there; exit 4; }"),
    ];
    let home = project(
        SETUP,
        &commands,
        ", templates: true }\nduration: 2s\nrate: 15/s\nfaults: []\nchecks: [tests]",
    );
    let ended = run(&home, "--exact --no-shrink").code(1);
    assert!(
        ended.out.contains("parallel_driver_read failed (exit status: 4): it is there"),
        "{ended}"
    );
    let folder = home.campaign("reports").join("runs/1");
    home.uncached("shrink --until-readable --time 10m --out small", &[folder.to_str().unwrap()])
        .code(1);
    let plan: Value =
        serde_json::from_slice(&fs::read(home.campaign("small").join("plan.json")).unwrap())
            .unwrap();
    let clients = plan["clients"].as_array().unwrap();
    assert!(
        clients.iter().map(|it| it["operations"].as_array().unwrap().len()).sum::<usize>() <= 10,
        "{plan}"
    );
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn eventually_kills_the_drivers_and_nothing_runs_before_the_setup() {
    let commands =
        [("parallel_driver_loop", "sleep 9999"), ("eventually_check", "! pgrep -f 'sleep 9999'")];
    run(&project(SETUP, &commands, " }\nduration: 1s\nfaults: []"), "--exact").code(0);
    let silent = run(&project("true", &commands, ", patience: 10s }"), "--exact").code(2);
    assert!(silent.words().contains("no node sent `setup_complete` within 10s"), "{silent}");
}

#[test(needs(Namespaces, Program(BUSYBOX)))]
fn a_local_directory_has_commands_and_a_node_has_assertions() {
    let target = "run: sh node.sh, templates: checks, patience: 60s";
    let home =
        Home::with(&format!("target: {{ {target} }}\nnodes: 1\nfaults: []\nduration: 100ms"));
    let empty = home.uncached("run w.yaml", &[]).code(64);
    assert!(empty.err.contains("templates: `checks`"), "{empty}");
    home.write("driver", "#!/bin/sh\nbusybox wget -qO- http://n1:$CHAOS_PORT/w.yaml\n");
    let installed = std::process::Command::new("install")
        .args(["-D", "driver", "checks/singleton_driver_get"])
        .current_dir(home.path())
        .status();
    assert!(installed.unwrap().success());
    let serve = "exec busybox httpd -f -p $CHAOS_PORT";
    home.write("node.sh", serve);
    home.uncached("run w.yaml", &[]).code(0);
    let assert = json!({ "message": "<b>", "assert_type": "reachability", "hit": true, "must_hit": false, "condition": false });
    let record = json!({ "antithesis_assert": assert });
    home.write("node.sh", &format!("echo '{record}' >> $ANTITHESIS_SDK_LOCAL_OUTPUT\n{serve}"));
    let failed = home.uncached("run w.yaml --no-shrink --out o", &[]).code(1);
    assert!(failed.out.contains("unreachable \"<b>\" was reached"), "{failed}");
    let report = fs::read_to_string(home.campaign("o").join("index.html")).unwrap();
    assert!(report.contains("unreachable: &lt;b&gt;"), "{report}");
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn no_fault_is_under_way_in_a_quiet_period() {
    let keys = " }\nduration: 8s\nswarm: false\nfaults: [kill: { every: 1s, lasts: 1m }]";
    for (seconds, code) in [("5.5", 0), ("0", 1)] {
        let script = format!(
            "set -e; get() {{ sleep 1; wget -qO- db/passwd; }}; for _ in $(seq 6); do get || break; done
             if $ANTITHESIS_STOP_FAULTS soon; then exit 9; fi
             $ANTITHESIS_STOP_FAULTS {seconds}; get; get; get; get"
        );
        let home = project(SETUP, &[("singleton_driver_a", &script)], keys);
        run(&home, "--exact --no-shrink").code(code);
    }
}

/// The client's main process waits for its only command, and then runs this script.
fn with_main_driver(script: &str, keys: &str) -> Home {
    with_main_driver_and(&[("first_go", "touch /tmp/go")], script, keys)
}

fn with_main_driver_and(commands: &[(&str, &str)], script: &str, keys: &str) -> Home {
    let start =
        format!("{ALWAYS}\n{SETUP}\nalways true\nuntil [ -e /tmp/go ]; do sleep 1; done\n{script}");
    let keys = format!(
        ", patience: 12s }}\nswarm: false\nfaults: [kill: {{ every: 1s, lasts: 300ms }}]\n{keys}"
    );
    project(&start, commands, &keys)
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn the_exit_of_a_main_driver_ends_the_run() {
    let early = with_main_driver("sleep 4; exit 0", "duration: 5m");
    run(&early, "--exact").code(0);
    let faults = &early.runs("reports")[0]["faults"];
    assert!((1..20).contains(&faults["applied"].as_u64().unwrap()), "{faults}");
    for (ending, said) in [("always false; exit 0", "\"kept\" was false"), ("exit 3", "status: 3")]
    {
        let late = with_main_driver(&format!("sleep 20; {ending}"), "duration: 3s");
        let ended = run(&late, "--exact --no-shrink").code(1);
        assert!(ended.words().contains(said), "{ended}");
        assert!(!ended.err.contains("slow job"), "{ended}");
    }
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn a_request_to_stop_the_faults_begins_the_final_check_of_an_endless_driver() {
    let keys = "duration: 3s\ntimeouts: { operation: 20s }";
    let (stop, work) = (
        "always true; sleep 2; $ANTITHESIS_STOP_FAULTS 3600",
        "while sleep 1; do wget -qO- db/passwd; done",
    );
    run(&with_main_driver(&format!("always true; {work}"), keys), "--exact").code(0);
    for (check, code) in [("sleep 15; always false; exit 0", 1), (work, 2)] {
        let home = with_main_driver(&format!("{stop}; {check}"), keys);
        home.write(
            "compose.yaml",
            "services: { db: { image: db }, client: { image: client, x-chaos-job: false } }",
        );
        run(&home, "--exact --no-shrink").code(code);
    }
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn a_check_must_end_in_an_exit_or_repeat() {
    let (stop, work) = ("$ANTITHESIS_STOP_FAULTS", "while sleep 1; do wget -qO- db/passwd");
    for (script, code) in [
        (format!("{stop} 2; {work}; done"), 2),
        (format!("{stop} 3600; {stop} 1; always true; {work}; done"), 2),
        (format!("{stop} 2; always true; {work}; done & sleep 17; {stop} 2"), 2),
        (format!("{work}; done & sleep 17; {stop} 60; always true; sleep 18; always false"), 1),
        (format!("{work}; {stop} 60; always true; done"), 0),
    ] {
        let keys = "duration: 3s\ntimeouts: { operation: 20s }";
        let home = with_main_driver(&format!("always true; sleep 1; {script}"), keys);
        run(&home, "--exact --no-shrink").code(code);
    }
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn a_check_is_awaited_without_a_template() {
    // The earliest request precedes the end of the boot.
    for (delay, check, code) in [(8, "always true", 0), (0, "always false", 1), (8, "true", 2)] {
        let start = format!(
            "{ALWAYS}\n{SETUP}\nsleep {delay}; $ANTITHESIS_STOP_FAULTS 40; sleep 30; {check}"
        );
        let home = project(&start, &[], " }\nduration: 10s\nfaults: []");
        run(&home, "--exact --no-shrink").code(code);
    }
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn an_endless_main_driver_without_traffic_must_be_declared_and_must_assert() {
    let keys = "duration: 3s\ntimeouts: { operation: 5s }";
    let (working, idle) = (with_main_driver("always true", keys), with_main_driver("", keys));
    let undeclared = run(&working, "--exact").code(2);
    assert!(undeclared.words().contains("add `x-chaos-job: false`"), "{undeclared}");
    for (home, code) in [(working, 0), (idle, 2)] {
        let services =
            "services: { db: { image: db }, client: { image: client, x-chaos-job: false } }";
        home.write("compose.yaml", services);
        run(&home, "--exact").code(code);
    }
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn an_assertion_of_the_first_command_is_not_one_of_the_driver() {
    let first = r#"eval "$(grep '^always' /start)"; touch /tmp/go"#;
    let home = with_main_driver_and(&[("first_go", first)], "", "duration: 3s");
    let services = "services: { db: { image: db }, client: { image: client, x-chaos-job: false } }";
    home.write("compose.yaml", services);
    let ended = run(&home, "--exact").code(2);
    assert!(ended.words().contains("evaluated no assertion"), "{ended}");
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn all_main_drivers_are_awaited_and_a_sidecar_may_close_its_port() {
    let start = format!("httpd -p 8081; {SETUP}; sleep $TIME; exit $CODE");
    let keys = " }\nduration: 1s\nfaults: []\nrecovery: 10s\ntimeouts: { operation: 40s }";
    let home = project(&start, &[("first_go", "true")], keys);
    for (time, exit, code) in [(25, 0, 0), (25, 3, 1), (999, 0, 2)] {
        let services = format!(
            "services:
  db: {{ image: db }}
  a: {{ image: client, environment: [TIME=6, CODE=0], network_mode: 'service:db' }}
  b: {{ image: client, environment: [TIME={time}, CODE={exit}] }}"
        );
        home.write("compose.yaml", &services);
        run(&home, "--exact --no-shrink").code(code);
    }
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn a_last_command_waits_for_a_main_driver_but_not_for_an_idle_container() {
    let commands = [("first_go", "touch /tmp/go"), ("finally_check", "true")];
    for (script, code) in [
        ("always true; sleep 25; always false; exit 0", 1),
        ("for _ in $(seq 100); do wget -qO- db/passwd; sleep 0.25; done; always false; exit 0", 1),
        ("exit 0", 2),
        ("", 0),
        ("always true", 0),
    ] {
        let home = with_main_driver_and(&commands, script, "duration: 3s");
        run(&home, "--exact --no-shrink").code(code);
    }
}
