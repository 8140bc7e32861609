//! Containers with `network_mode: service:NAME`.

use super::{BUSYBOX, Project};

/// `proxy` serves on the address of `web`, and asks `db` all the time. `agent` joins through `proxy`.
const POD: &str = r#"
services:
  web: { image: box, hostname: pod, command: httpd -f -p 80 -h /state, expose: [80] }
  proxy:
    image: box
    network_mode: service:web
    command: [sh, -c, "LISTEN; while sleep 1; do timeout 1 wget -qO- db/seed || echo $$(hostname) is cut off; done"]
    healthcheck: { test: "wget -qO- 127.0.0.1/seed" }
    x-chaos-job: false
  agent:
    image: box
    network_mode: service:proxy
    healthcheck: { test: "wget -qO- 127.0.0.1/seed" }
  db:
    image: box
    command: httpd -f -p 80 -h /state
    healthcheck: { test: "wget -qO- web:81/seed" }
"#;

const RESTARTS: &str = "steps: [kill: { nodes: [web] }, start: { nodes: [web] }, \
                        kill: { nodes: [proxy] }, start: { nodes: [proxy] }]";

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn a_sidecar_has_the_address_and_the_partitions_of_its_owner() {
    let project = Project::new(&POD.replace("LISTEN", "httpd -p 81 -h /state"));
    let cut =
        "steps: [inject: { fault: { partition: { shapes: [one] } }, nodes: [web] }, wait: 5s]";
    let ended = project.run(cut, "--exact").code(0);
    assert!(ended.words().contains("workers agent"), "{ended}");
    let log = project.log(2);
    assert!(log.split_once("seeded").unwrap().1.contains("pod is cut off"), "{log}");
    let alone = project.run("", "--exact --without web").code(64);
    assert!(alone.err.contains("uses the network of `web`"), "{alone}");
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn a_sidecar_must_recover() {
    let project = Project::new(&POD.replace("LISTEN", "mkdir /once && httpd -p 81 -h /state"));
    let ended =
        project.run(&format!("{RESTARTS}\nrecovery: 4s\nchecks: [health]"), "--exact").code(1);
    assert!(ended.words().contains(":81"), "{ended}");
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn a_sidecar_may_serve_the_published_port_and_a_restart_of_its_owner_is_warned_of() {
    let project = Project::new(
        "services:
  web: { image: box, command: httpd -f -p 80 -h /state, ports: ['81:81'], healthcheck: { test: 'wget -qO- 127.0.0.1/seed' } }
  proxy: { image: box, command: httpd -f -p 81 -h /state, network_mode: 'service:web', depends_on: { web: { condition: service_healthy } } }",
    );
    let ended = project.run(RESTARTS, "--exact").code(0);
    assert!(ended.words().contains("`proxy` kept its network when `web` restarted"), "{ended}");
}

#[test(slow, needs(Namespaces, Root, Program(BUSYBOX)))]
fn a_sidecar_and_its_owner_restart_separately_in_real_time() {
    Project::new(&POD.replace("LISTEN", "httpd -p 81 -h /state")).run(RESTARTS, "").code(0);
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn a_sidecar_may_wait_for_a_job_and_the_exit_of_an_owner_is_warned_of() {
    let project = Project::new(
        "services:
  web: { image: box, command: httpd -f -p 80 -h /state, ports: ['81:81'], healthcheck: { test: 'wget -qO- 127.0.0.1/seed' } }
  job: { image: box, command: sleep 1, depends_on: { web: { condition: service_healthy } } }
  agent: { image: box, command: sleep 999, network_mode: 'service:job' }
  proxy: { image: box, command: httpd -f -p 81 -h /state, network_mode: 'service:web', depends_on: { job: { condition: service_completed_successfully } } }",
    );
    let ended = project.run("duration: 1s\nfaults: []", "--exact").code(0);
    assert!(ended.words().contains("`agent` kept its network when `job` exited"), "{ended}");
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn a_restart_of_an_owner_during_the_boot_is_warned_of() {
    let project = Project::new(
        "services:
  web: { image: box, command: sh -c 'mkdir /once && exit 1; exec httpd -f -p 80', expose: [80], restart: always }
  agent: { image: box, command: sleep 999, network_mode: 'service:web' }",
    );
    let ended = project.run("duration: 1s\nfaults: []", "--exact").code(0);
    assert!(ended.words().contains("`agent` kept its network when `web` restarted"), "{ended}");
}
