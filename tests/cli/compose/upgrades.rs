//! Upgrades of containers.

use super::{BUSYBOX, Project};
use crate::cli_support::Ended;
use crate::cli_support::images::{Layer, Layout, busybox_layer};
use serde_json::json;

/// The images `store:1` and `store:2` print their version, and which versions have written to the volume and the layer.
fn project() -> Project {
    let project = Project::empty();
    let script = "echo start $(cat /version) volume $(cat /state/seen) layer $(cat /tmp/seen) 2>/dev/null; \
        cat /version | tee -a /state/seen >> /tmp/seen; exec httpd -f -p 80";
    let config = json!({ "Cmd": ["sh", "-c", script], "Volumes": { "/state": {} } });
    let mut layout = Layout::new(&project.home.path().join("images"));
    for version in ["1", "2"] {
        let layers = [busybox_layer(), Layer::new().file("version", 0o644, version)];
        layout = layout.image(&format!("store:{version}"), &layers, &config);
    }
    project.home.write(
        "compose.yaml",
        "services: { db: { image: 'store:1' }, cache: { image: 'store:1' } }",
    );
    project.home.write("next.yaml", "services: { db: { image: 'store:2' } }");
    project
}

const STEPS: &str = "steps: [repeat: { times: 3, steps: [inject: { fault: { upgrade: { rollback: true, lasts: 10ms } } }, wait: 2s] }]";

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn a_container_changes_its_image_and_keeps_only_its_volumes() {
    for target in [
        "image: 'store:1', upgrade: 'store:2'",
        "compose: compose.yaml, service: db, upgrade: next.yaml",
    ] {
        let project = project();
        project.home.write(
            "w.yaml",
            &format!(
                "target: {{ {target} }}\n{}{STEPS}",
                if target.starts_with("image") { "nodes: 1\n" } else { "" }
            ),
        );
        let ended = project.chaos("run w.yaml --images images --seed 1 --keep --exact").code(0);
        let log = project.log(1);
        for start in
            ["start 2 volume 1 layer\n", "start 1 volume 12 layer\n", "start 2 volume 121 layer\n"]
        {
            assert!(log.contains(start), "{start} {log} {ended}");
        }
    }
}

#[test]
fn an_upgrade_of_a_project_must_replace_containers_and_nothing_else() {
    for (file, message) in [
        ("services: { db: { image: 'store:1' } }", "changes no service"),
        ("services: { web: { image: 'store:2' } }", "adds, removes or scales `web`"),
    ] {
        let project = Project::empty();
        project.home.write("compose.yaml", "services: { db: { image: 'store:1' } }");
        project.home.write("next.yaml", file);
        project.home.write(
            "w.yaml",
            "target: { compose: compose.yaml, upgrade: next.yaml }\nfaults: [upgrade: {}]",
        );
        let ended = project.chaos("run w.yaml").code(64);
        assert!(ended.err.contains(message), "{ended}");
    }
}

/// `web` asks `db` for the schema that the job `migrate` has written. It comes first, so that only `depends_on` can order them.
const SHOP: &str = "services:
  web:
    image: box
    command: [sh, -c, 'touch /old; sleep 999 & exec httpd -f -p 80']
    expose: [80]
    healthcheck: { test: test -e /old, interval: 1s }
    depends_on: { migrate: { condition: service_completed_successfully } }
  migrate:
    image: box
    command: [sh, -c, 'echo 1 > /data/schema']
    volumes: [data:/data]
    depends_on: { db: { condition: service_healthy } }
  db:
    image: box
    command: httpd -f -p 80 -h /data
    volumes: [data:/data]
    healthcheck: { test: 'true' }
volumes: { data: }";

/// The new `db` has another name, and the new `web` another port, another health check and fewer processes.
const NEXT_SHOP: &str = "services:
  db:
    networks: { default: { aliases: [store] } }
  migrate:
    command: [sh, -c, 'sleep 2; wget -qO- store/schema && echo 2 > /data/schema']
  web:
    command: [sh, -c, 'echo schema $$(wget -qO- store/schema); touch /new; exec httpd -f -p 81']
    expose: [81]
    healthcheck: { test: test -e /new }";

fn upgrade_shop(next: &str, services: usize, code: i32) -> (Project, Ended) {
    let project = Project::new(SHOP);
    project.home.write("next.yaml", next);
    let step = "inject: { fault: { upgrade: { lasts: 10ms } } }, wait: 100ms";
    project.home.write(
        "w.yaml",
        &format!(
            "target: {{ compose: compose.yaml, service: web, upgrade: next.yaml }}\nrecovery: 8s\n\
             steps: [repeat: {{ times: {services}, steps: [{step}] }}]"
        ),
    );
    let flags = "--images images --seed 1 --keep --no-shrink --exact";
    let ended = project.chaos(&format!("run w.yaml {flags}")).code(code);
    (project, ended)
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn a_service_gets_its_whole_new_definition_after_its_changed_job() {
    let (project, ended) = upgrade_shop(NEXT_SHOP, 2, 0);
    assert_eq!(project.log(1).trim(), "schema 2", "{ended}");
    let (_, ended) = upgrade_shop(&NEXT_SHOP.replace("touch /new", "touch /old"), 2, 1);
    assert!(ended.words().contains("its health check failed"), "{ended}");
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn an_upgrade_may_change_only_a_job_which_must_succeed() {
    let next = |script| format!("services: {{ migrate: {{ command: [sh, -c, '{script}'] }} }}");
    let (_, ended) = upgrade_shop(&next("true"), 1, 0);
    assert!(!ended.words().contains("no-effect"), "{ended}");
    let (_, ended) = upgrade_shop(&next("echo no such column; exit 3"), 1, 1);
    assert!(ended.words().contains("no such column"), "{ended}");
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn an_unchanged_job_runs_again_before_a_replaced_service() {
    let (project, ended) =
        upgrade_shop("services: { web: { environment: { VERSION: '2' } } }", 1, 0);
    let verdict: serde_json::Value =
        serde_json::from_str(&project.home.run_file("reports", "verdict.json")).unwrap();
    let starts = [0, 1, 2].map(|node| verdict["nodes"][node]["starts"].as_u64());
    assert_eq!(starts, [Some(2), Some(2), Some(1)], "{ended}");
}
