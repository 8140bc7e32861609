//! `chaos init` on Compose projects, Dockerfiles, Procfiles and OpenAPI files.

use crate::cli_support::{Ended, Home, program, repository};
use serde_json::{Value, json};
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
    home.read("workload.yaml")
}

fn workload(home: &Home) -> Value {
    serde_saphyr::from_str(&text(home)).unwrap()
}

fn roles(home: &Home) -> Vec<String> {
    let roles = workload(home)["target"]["roles"].as_array().unwrap().clone();
    roles.iter().map(|role| role["name"].as_str().unwrap().to_owned()).collect()
}

/// Runs the generated workload with a server for notes.
fn runs(home: &Home) {
    let server = home.path().join("server.py");
    fs::copy(repository("tests/services/service.py"), server).unwrap();
    let keys = "duration: 2s\ntimeouts: { attempt: 1m, operation: 1m }";
    assert_eq!(workload(home)["faults"], Value::Null, "it would pass without any fault");
    // That server keeps its notes in memory.
    home.write("workload.yaml", &(text(home).replace("duration: 5s", keys) + "faults: []\n"));
    home.chaos(&["run", "workload.yaml", "--seed", "1", "--no-shrink"]).code(0);
}

#[test]
fn a_compose_project_gets_a_short_workload_without_its_values() {
    let compose = "
services:
  dashboard: { build: ., ports: ['5555:5555'], depends_on: [web] }
  db: { image: 'postgres:16', ports: ['5432:5432'], environment: { POSTGRES_PASSWORD: $PASSWORD } }
  api-migrate: { build: . }
  web:
    build: .
    ports: ['9229:9229', '80:8000']
    depends_on: { api-migrate: { condition: service_completed_successfully } }
  cache: { image: 'redis:7' }";
    let files = [("docker-compose.yml", compose), (".env", "PASSWORD=hunter2"), ("Dockerfile", "")];
    let home = project(&files);
    let ended = home.chaos(&["init"]).code(0);
    assert!(ended.words().contains("add a `client`") && !ended.out.contains("note"), "{ended}");
    let short = json!({ "compose": "docker-compose.yml", "service": "web", "port": 8000 });
    assert_eq!(workload(&home), json!({ "target": short }));
    assert!(text(&home).contains("# client:") && !text(&home).contains("hunter2"));

    let home = project(&files);
    assert!(!home.chaos(&["init", "--client", "redis"]).code(0).out.contains("note"));
    let redis = json!({ "compose": "docker-compose.yml", "service": "cache", "client": "redis" });
    assert_eq!(workload(&home)["target"], redis);
}

#[test]
fn clients_talk_to_all_nodes_of_a_cluster() {
    let compose =
        "services: { kv1: &kv { image: a, expose: [80] }, kv2: *kv, kv3: { image: b }, ui: *kv }";
    let home = project(&[("compose.yaml", compose)]);
    assert!(!home.chaos(&["init", "--client", "kv"]).code(0).out.contains("note"));
    assert_eq!(workload(&home)["target"]["service"], json!(["kv1", "kv2"]));
}

#[test]
fn what_keeps_a_project_from_running_is_noted() {
    let compose = "services: { a: { image: 'a:${TAG:?}', privileged: true } }";
    let home = project(&[("compose.yaml", compose)]);
    let ended = home.chaos(&["init"]).code(0);
    assert!(["`TAG`", "`privileged`"].iter().all(|it| ended.words().contains(it)), "{ended}");
}

#[test]
fn a_dockerfile_is_built_unless_a_command_is_given() {
    let files = [("Dockerfile", "FROM a"), ("server.py", "")];
    let home = project(&files);
    assert!(!home.chaos(&["init"]).code(0).out.contains("note"));
    assert_eq!(workload(&home), json!({ "target": { "build": "." }, "nodes": 1 }));

    let (home, command) = (project(&files), "./a: '{b}' # c\r\u{85}d");
    home.chaos(&["init", "--run", command]).code(0);
    assert!(workload(&home)["target"]["run"].as_str().unwrap().ends_with(command));
}

#[test(needs(Namespaces, Python))]
fn the_rules_from_an_openapi_file_run() {
    let note = json!({ "content": { "application/json": { "schema": { "$ref": "#/components/schemas/Note" } } } });
    let write = json!({ "requestBody": note, "responses": { "201": note } });
    let fields = json!({ "id": { "type": "string" }, "text": { "type": "string" } });
    let description = json!({
        "paths": { "/notes": { "post": write }, "/notes/{id}": { "get": { "responses": { "200": note } }, "put": write } },
        "components": { "schemas": { "Note": { "properties": fields } } },
    });
    let home = project(&[("docs/openapi.json", &description.to_string()), ("server.py", "")]);
    let ended = home.chaos(&["init"]).code(0);
    assert!(ended.words().contains("come from docs/openapi.json"), "{ended}");
    runs(&home);
}

#[test(slow, needs(Kernel, Python))]
fn the_faults_of_a_new_workload_show_that_notes_are_only_in_memory() {
    let home = project(&[("server.py", include_str!("../services/service.py"))]);
    home.chaos(&["init", "--client", "notes", "--run", "/usr/bin/python3 server.py"]).code(0);
    let ended = home
        .uncached("run workload.yaml --exact --seed 1 -n 20 --fail-fast --no-shrink", &[])
        .code(1);
    assert!(ended.out.contains("@restart"), "{ended}");
}

#[test(needs(Namespaces, Python))]
fn the_release_command_of_a_procfile_runs_first() {
    let procfile = "release: sleep 0.2; touch $CHAOS_SHARED/released\nworker: sleep 99\nweb: rm $CHAOS_SHARED/released && python3 server.py";
    let home = project(&[("Procfile", procfile)]);
    home.chaos(&["init", "--client", "notes"]).code(0);
    assert_eq!(roles(&home), ["app", "worker", "release"]);
    runs(&home);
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

#[test]
fn a_compose_file_of_any_name_is_found_with_its_proxy_and_its_suite() {
    let compose = "
services:
  web1: { image: shop, ports: ['8001:3000'] }
  nginx: { image: nginx, ports: ['80:80'], depends_on: [web1] }";
    let home = project(&[("store.yml", compose), ("tests/e2e/test_api.py", "")]);
    home.chaos(&["init"]).code(0);
    let target = json!({ "compose": "store.yml", "service": "nginx", "tests": "pytest tests/e2e" });
    assert_eq!(workload(&home)["target"], target);

    let home = project(&[("a.yml", compose), ("b.yml", compose)]);
    assert!(home.chaos(&["init"]).code(64).err.contains("--compose"));
    home.chaos(&["init", "--compose", "b.yml"]).code(0);
    assert_eq!(workload(&home)["target"]["compose"], "b.yml");

    let home = project(&[("docker/compose.yaml", compose)]);
    assert!(!home.chaos(&["init"]).code(0).out.contains("note"));
    assert_eq!(workload(&home)["target"]["compose"], "docker/compose.yaml");
}

#[test]
fn a_compose_file_in_any_subfolder_is_the_last_resort() {
    let compose = "services: { web: { image: shop, ports: ['80:80'] } }";
    let files = [("ops/local/compose.yml", compose), ("examples/a/compose.yml", compose)];
    let home = project(&files);
    home.chaos(&["init"]).code(0);
    assert_eq!(workload(&home)["target"]["compose"], "ops/local/compose.yml");

    let home = project(&[files[0], ("server.py", "")]);
    home.chaos(&["init"]).code(0);
    assert!(workload(&home)["target"]["run"].is_string());

    let ended = project(&[files[0], ("b/compose.yml", compose)]).chaos(&["init"]).code(64);
    assert!(ended.err.contains("b/compose.yml") && ended.err.contains("--compose"), "{ended}");
}

#[test]
fn migrations_become_a_step_unless_the_project_runs_them() {
    let compose = "services: { web: { build: { context: ., dockerfile: api/Dockerfile } } }";
    let setup = |marker: &str, script: &str| {
        let dockerfile = ("api/Dockerfile", "FROM a\nCMD [\"sh\", \\\n \"/srv/bin/start.sh\"]");
        let home = project(&[
            ("compose.yaml", compose),
            dockerfile,
            (marker, ""),
            ("bin/start.sh", script),
        ]);
        assert!(!home.chaos(&["init"]).code(0).out.contains("note"));
        workload(&home)["target"]["setup"].clone()
    };
    let step = |run: &str| json!([{ "in": "web", "run": run }]);
    assert_eq!(setup("api/alembic.ini", "serve"), step("alembic upgrade head"));
    assert_eq!(setup("manage.py", "serve"), step("python manage.py migrate --noinput"));
    assert_eq!(setup("manage.py", "./manage.py migrate && serve"), Value::Null);
}

#[test]
fn tests_that_a_service_mounts_run_in_it() {
    let compose = "services: { api: { image: a, ports: ['80:80'], volumes: ['./tests:/t'] } }";
    let home = project(&[("compose.yaml", compose), ("tests/e2e/test_api.py", "")]);
    assert!(!home.chaos(&["init"]).code(0).out.contains("note"));
    assert_eq!(workload(&home)["target"]["tests"], json!({ "in": "api", "run": "pytest /t/e2e" }));
}

/// Without `--try` nothing runs, so no host is contacted.
#[test]
fn a_suite_that_names_a_public_host_is_not_proposed() {
    let compose = ("compose.yaml", "services: { api: { image: a, ports: ['80:80'] } }");
    let package = ("package.json", r#"{"scripts": {"e2e": "playwright test"}}"#);
    for (file, other, run) in [
        ("postman/run.sh", compose, "bash postman/run.sh"),
        ("tests/conftest.py", ("tests/e2e/test_api.py", ""), "pytest tests/e2e"),
        ("playwright.config.ts", package, "npm run e2e"),
    ] {
        for (host, tests) in [("localhost", json!(run)), ("203.0.113.7", Value::Null)] {
            let home = project(&[compose, other, (file, &format!("newman run http://{host}/a"))]);
            let ended = home.chaos(&["init"]).code(0);
            assert_eq!(workload(&home)["target"]["tests"], tests, "{ended}");
            assert_eq!(ended.words().contains("it names 203.0.113.7"), tests.is_null(), "{ended}");
        }
    }
}

/// The trial is an exact run, because in real time a busy machine would leave it unknown.
#[test(slow, needs(Namespaces, Kernel, Python))]
fn curl_commands_become_rules_or_show_their_exchange() {
    let server = fs::read_to_string(repository("tests/services/service.py")).unwrap();
    let home = project(&[("server.py", &server)]);
    let init = |path| {
        let write = format!(r#"curl localhost:8000/{path} --json '{{"text": "a"}}'"#);
        home.chaos(&["init", "--exact", "--curl", &write, "--curl", "curl localhost:8000/notes/17"])
    };
    let ended = init("wrong").code(2);
    assert!(
        ended.out.contains("→ POST /wrong") && !home.path().join("workload.yaml").exists(),
        "{ended}"
    );
    let ended = init("notes").code(0);
    assert!(ended.out.contains("works    "), "{ended}");
    assert_eq!(
        workload(&home)["target"]["client"]["http"]["confirm"]["request"],
        "GET /notes/${id}"
    );
}

#[test]
fn flags_become_keys_and_a_go_module_has_a_command() {
    let compose = "services: { api: { image: a, privileged: true }, web: { image: b } }";
    let home = project(&[("compose.yaml", compose)]);
    home.chaos(&["init", "--without", "db"]).code(64);
    home.chaos(&["init", "--without", "api", "--patience", "45s"]).code(0);
    let target = json!({ "compose": "compose.yaml", "service": "web", "without": ["api"], "patience": "45s" });
    assert_eq!(workload(&home)["target"], target);

    let home = project(&[("go.mod", ""), ("main.go", "func main() {}")]);
    assert!(home.chaos(&["init"]).code(0).out.contains("go build -o bin/server ."));
}

#[test(slow, needs(Namespaces, Python, Program("curl")))]
fn generated_commands_send_what_curl_sends() {
    let (home, mut python) = (Home::new(), Command::new("python3"));
    python.arg(repository("tests/cli/init/curl.py")).arg(program()).arg("1");
    let ended = Ended::from(python.current_dir(home.path()).output().unwrap()).code(0);
    assert_eq!(ended.last_line(), "0 of 150 commands differ");
}
