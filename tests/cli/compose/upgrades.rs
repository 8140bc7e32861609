//! Upgrades of containers.

use super::{BUSYBOX, Project};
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
