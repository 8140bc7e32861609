//! `chaos init` on Compose projects and Procfiles: the workloads that it writes must run.

use crate::cli_support::{Ended, Home, repository};
use serde_json::Value;
use std::fs;
use std::process::Command;

fn project(files: &[(&str, &str)]) -> Home {
    let home = Home::new();
    for (name, text) in files {
        fs::create_dir_all(home.path().join(name).parent().unwrap()).unwrap();
        home.write(name, text);
    }
    home
}

fn text(home: &Home) -> String {
    fs::read_to_string(home.path().join("workload.yaml")).unwrap()
}

fn target(home: &Home) -> Value {
    serde_saphyr::from_str::<Value>(&text(home)).unwrap()["target"].take()
}

fn roles(home: &Home) -> Vec<String> {
    let roles = target(home)["roles"].as_array().unwrap().clone();
    roles.iter().map(|role| role["name"].as_str().unwrap().to_owned()).collect()
}

/// Runs the generated workload with a server from `directory`.
fn runs(home: &Home, directory: &str) {
    let server = home.path().join(directory).join("server.py");
    fs::copy(repository("tests/services/service.py"), server).unwrap();
    home.write("workload.yaml", &text(home).replace("duration: 5s", "duration: 300ms"));
    let mut runs = (0..5).map(|_| home.chaos(&["run", "workload.yaml", "--no-shrink"]));
    let first = runs.next().unwrap();
    let shown = first.to_string();
    [first]
        .into_iter()
        .chain(runs)
        .find(|ended| ended.status.code() != Some(2))
        .expect(&shown)
        .code(0);
}

#[test]
fn values_reach_the_program_unchanged_and_secrets_are_not_copied() {
    let compose = r#"
services:
  api:
    build: ./back end
    entrypoint: [env]
    command: ["ARG=$$(touch x) 'a'"]
    env_file: [api.env, lost.env]
    ports: ["80:8000"]
    deploy: { replicas: "2" }
    environment:
      LEVEL: ${LEVEL:-info}
      PRICE: "5$$ `id` \\"
      LINES: "a\n\n b\r\u0085"
      discovery.type: single-node
      URL: db://${DB_USER}:${DB_PASSWORD}@other/x
      COPY: ${OUTER}
      OUTER: inner
      UNSET:
"#;
    let home = project(&[
        ("compose.yaml", compose),
        (".env", "DB_USER=shop\nDB_PASSWORD='hunter $2'\n"),
        ("api.env", "API_TOKEN=t0ps3cret\nOTHER_KEY=swordfish # a comment\n"),
        ("back end/Dockerfile", "FROM a\nENV BUILT=yes PATH=/opt:$PATH\nCMD unused"),
    ]);
    let ended =
        Ended::from(home.command(&["init"]).env("OUTER", "private").output().unwrap()).code(0);
    for note in ["lost.env", "`UNSET`", "`PATH`", "export `OTHER_KEY`"] {
        assert!(ended.words().contains(note), "{note}: {ended}");
    }
    let (text, target) = (text(&home), target(&home));
    assert!(
        ["hunter", "t0ps3cret", "swordfish", "private"].iter().all(|it| !text.contains(it)),
        "{text}"
    );
    assert!(text.contains("\nnodes: 2\n") && target["port"] == 8000, "{text}");
    assert_eq!(target["env"], serde_json::json!(["OTHER_KEY", "OUTER"]));
    let mut shell = Command::new("sh");
    shell.args(["-uc", target["run"].as_str().unwrap()]).current_dir(home.path());
    shell.envs([("OUTER", "o o"), ("OTHER_KEY", "k"), ("CHAOS_IP", "ip"), ("CHAOS_PORT", "8000")]);
    let printed = Ended::from(shell.output().unwrap()).code(0).out;
    for line in [
        "ARG=$(touch x) 'a'",
        "LEVEL=info",
        "PRICE=5$ `id` \\",
        "LINES=a\n\n b\r\u{85}",
        "discovery.type=single-node",
        "URL=db://shop:hunter $2@other/x",
        "API_TOKEN=t0ps3cret",
        "COPY=o o",
        "OUTER=inner",
        "BUILT=yes",
        "/back end",
    ] {
        assert!(printed.contains(&format!("{line}\n")), "{line}: {text}");
    }
}

#[test]
fn services_become_roles_in_the_order_of_their_dependencies_or_get_a_note() {
    let compose = "
services:
  dashboard: { build: ., command: dashboard, ports: ['5555:5555'], depends_on: [web] }
  db: { image: 'postgres:16', environment: { POSTGRES_USER: '${DB_USER:-shop}' } }
  migrate: { build: ., command: change, depends_on: [db] }
  web: { build: ., ports: ['9229:9229', '80:8000'], environment: [MONGO=mongodb://docs:27017], restart: always }
  docs: { image: 'mongo:7' }
  wipe: { build: ., command: wipe-all, profiles: [tools] }";
    let home =
        project(&[("compose.yaml", compose), ("Dockerfile", "FROM a\nRUN make\nCMD serve -v")]);
    let ended = home.chaos(&["init"]).code(0);
    assert_eq!(roles(&home), ["web", "dashboard", "migrate", "db"]);
    let text = text(&home);
    assert!(
        ["serve -v", "port: 8000", "POSTGRES_USER=shop"].iter().all(|it| text.contains(it)),
        "{text}"
    );
    assert!(!text.contains("wipe-all"), "{text}");
    for note in [
        "`docs` is left out",
        "the host `docs`",
        "`wipe` is left out",
        "`restart`",
        "not built",
        "starts before `web`",
    ] {
        assert!(ended.words().contains(note), "{note}: {ended}");
    }
}

#[test(needs(Namespaces, Python))]
fn a_compose_project_runs_with_its_ports_host_names_and_volumes() {
    let compose = "
x-common: &common { build: ./src, volumes: ['files:/data'] }
services:
  web:
    <<: *common
    environment: { STATE: /data/state, PEER: 'http://peer:7000' }
    depends_on: { prepare: { condition: service_completed_successfully } }
  prepare: { <<: *common, command: [touch, /data/state] }
  peer: { build: ./src, command: sleep 99 }";
    let dockerfile = "FROM a\nWORKDIR /app\nCOPY code .\nENV PORT=8080\nEXPOSE $PORT\nCMD [\"python3\", \"/app/main.py\"]";
    let main = "import os, socket\nopen(os.environ['STATE'])\nsocket.gethostbyname('peer')\nopen('server.py')\nimport server";
    let home = project(&[
        ("compose.yaml", compose),
        ("src/Dockerfile", dockerfile),
        ("src/code/main.py", main),
    ]);
    home.chaos(&["init", "--client", "notes"]).code(0);
    assert_eq!(target(&home)["roles"][0]["port"], 8080);
    runs(&home, "src/code");
}

#[test(needs(Namespaces, Python))]
fn the_release_command_of_a_procfile_runs_first() {
    let procfile = "release: sleep 0.2; touch $CHAOS_SHARED/released\nworker: sleep 99\nweb: rm $CHAOS_SHARED/released && python3 server.py";
    let home = project(&[("Procfile", procfile)]);
    home.chaos(&["init", "--client", "notes"]).code(0);
    assert_eq!(roles(&home), ["app", "worker", "release"]);
    runs(&home, ".");
}

#[test]
fn a_malformed_project_is_refused_with_the_place_and_nothing_is_written() {
    for (file, text, said) in [
        ("compose.yaml", "services: { a: [", "line 1"),
        ("compose.yaml", "services: { a: { command: 'x ${' } }", "services: a: command"),
        (".env", "A=1\nB=\"x", ".env:2"),
        (".env", &"#".repeat(2 << 20), "larger than 1 MiB"),
    ] {
        let home = project(&[("compose.yaml", "services: { a: { command: x } }"), (file, text)]);
        let ended = home.chaos(&["init"]).code(64);
        assert!(ended.err.contains(said) && !home.path().join("workload.yaml").exists(), "{ended}");
    }
}
