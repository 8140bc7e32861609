//! The faults between services, against `tests/services/caller.py`.

use super::{BUSYBOX, Project};
use crate::cli_support::{Ended, repository, says};
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

const COMPOSE: &str = "
services:
  web: &python
    image: python:3.12-slim
    init: true
    command: python3 /caller.py web ${FLAW}
    volumes: ['./caller.py:/caller.py:ro', /data]
    ports: [8000]
  store: { <<: *python, command: 'python3 /caller.py store ${FLAW}', ports: [], expose: [8000] }";

fn application() -> Project {
    let project = Project::empty();
    let path = project.home.path();
    fs::copy(repository("tests/services/caller.py"), path.join("caller.py")).unwrap();
    let made =
        Command::new(repository("examples/compose/stand-ins")).arg(path.join("images")).status();
    assert!(made.unwrap().success());
    project.home.write("compose.yaml", COMPOSE);
    project
}

impl Project {
    /// Saves its runs in the folder `flaw`.
    fn with_flaw(&self, flaw: &str, keys: &str, flags: &str) -> Ended {
        let client = "{ http: { get: 'GET /${key}', put: 'PUT /${key}' } }";
        self.home.write(".env", &format!("FLAW={flaw}"));
        self.home.write(
            "w.yaml",
            &format!("target: {{ compose: compose.yaml, client: {client} }}\nrate: 10/s\n{keys}"),
        );
        self.chaos(&format!("run w.yaml --images images --seed 1 --keep --no-shrink --fail-fast -j 1 --out {flaw} {flags}"))
    }

    fn faults(&self, flaw: &str) -> String {
        self.home.run_file(flaw, "faults.jsonl")
    }
}

fn only(faults: &str) -> String {
    format!("duration: 3s\nrecovery: 4s\nswarm: false\nfaults: [{faults}]")
}

/// Each flaw violates its property, and the correct application is valid although the faults have these effects.
fn finds(flaws: &[(&str, &str)], faults: &str, effects: &[&str]) -> Project {
    let project = application();
    for (flaw, property) in flaws {
        let ended = project.with_flaw(flaw, &only(faults), "--exact").code(1);
        assert!(ended.out.contains(&format!("✗ {property}")), "{ended}");
    }
    project.with_flaw("none", &only(faults), "--exact").code(0);
    let faults = project.faults("none");
    assert!(effects.iter().all(|effect| faults.contains(effect)), "{faults}");
    project
}

#[test(slow, needs(Kernel, Python, Program(BUSYBOX), Program("redis-server")))]
fn a_recreated_container_has_another_address_and_only_its_volumes() {
    let faults = "recreate: { victims: [store], every: 2s, lasts: 100ms }";
    finds(
        &[("cached", "recovery"), ("layer", "linearizable")],
        faults,
        &["store returned with another address"],
    );
}

#[test(slow, needs(Kernel, Python, Program(BUSYBOX), Program("redis-server")))]
fn an_error_of_a_dependency_is_taken_for_success_and_shrinks() {
    let faults = "http: { from: web, to: store, every: 1s, lasts: 1s, kinds: [error-before] }, http: { kinds: [error-after] }";
    let project = finds(
        &[("trusting", "linearizable")],
        faults,
        &["before they take effect", "requests from web to store"],
    );
    let failed = project.home.campaign("trusting").join("runs/1");
    project
        .chaos(&format!("shrink {} --until-readable --time 10m --out small", failed.display()))
        .code(1);
    let plan = fs::read_to_string(project.home.campaign("small").join("plan.json")).unwrap();
    assert!(plan.contains("\"is_after\": false"), "{plan}");
}

#[test(slow, needs(Kernel, Python, Program(BUSYBOX), Program("redis-server")))]
fn a_part_of_a_response_is_taken_for_the_whole() {
    let split = "split: { from: store, every: 500ms, share: 100% }";
    let truncate = "http: { kinds: [truncate], every: 500ms, share: 50% }";
    let effects = ["segments split", "requests from web to store"];
    let project = finds(&[], &format!("{split}, {truncate}"), &effects);
    for fault in [split, truncate] {
        let ended = project.with_flaw("hasty", &only(fault), "--exact").code(1);
        assert!(ended.out.contains("✗ linearizable"), "{ended}");
    }
}

#[test(slow, needs(Kernel, Python, Program(BUSYBOX), Program("redis-server")))]
fn a_ticket_expires_when_the_date_jumps() {
    finds(&[("ticket", "recovery")], "date-jump: { every: 2s }", &["the date stays"]);
}

#[test(slow, needs(Kernel, Python, Program(BUSYBOX), Program("redis-server")))]
fn a_ticket_expires_while_nothing_happens() {
    finds(&[("ticket", "recovery")], "idle: { lasts: 11m }", &["660s passed"]);
}

/// The second run gets the network of the first.
#[test(slow, needs(Namespaces, Python, Program(BUSYBOX), Program("redis-server")))]
fn clients_reach_a_recreated_service_through_errors_and_pieces_in_real_time() {
    let faults = "recreate: { victims: [all], every: 5s, lasts: 10ms }, split: { every: 200ms }, \
                  http: { every: 200ms, share: 10%, delay: 100ms }";
    let project = application();
    let keys = only(faults).replace("3s\nrecovery: 4s", "12s\nrecovery: 5m");
    project.with_flaw("none", &keys, "-n 2").code(0);
    let faults = project.faults("none");
    assert!(
        faults.contains("web returned with another address") && faults.contains("segments split"),
        "{faults}"
    );
}

#[test(needs(Program(BUSYBOX)))]
fn plans_of_earlier_releases_lack_the_faults_between_services() {
    use chaos::workload::{Sampling, Workload, draw, load};
    let project = Project::new("services: { web: { image: box }, db: { image: box } }");
    let text =
        format!("target: {{ compose: '{}' }}", project.home.path().join("compose.yaml").display());
    let workload = load("w.yaml", &text, &chaos_cli::targets::builtin()).unwrap();
    let kinds = |workload: &Workload| -> Vec<&str> {
        (0..20)
            .flat_map(|seed| draw::plan(workload, seed).faults().to_vec())
            .map(|it| it.fault.kind())
            .collect()
    };
    let earlier = Workload { sampling: Sampling::V2, ..workload.clone() };
    for kind in ["recreate", "http", "split"] {
        assert!(kinds(&workload).contains(&kind) && !kinds(&earlier).contains(&kind), "{kind}");
    }
    let is_found = |saved: chaos::plan::Plan| {
        // A plan that today's sampling also yields is executed by today's rules.
        let found = draw::saved_plan(&workload, saved.id.seed, &saved.fingerprint());
        found.is_some_and(|found| saved == found.edited(|new| new.id.rules = saved.id.rules))
    };
    assert!((0..20).map(|seed| draw::plan(&earlier, seed)).all(is_found));
}

#[test(slow, needs(Kernel, Root, Python, Program(BUSYBOX)))]
fn a_scenario_cuts_an_application_off_from_its_database() {
    let project = application();
    project.home.write(".env", "FLAW=none");
    let program = "import chaos_api, http.client
cluster = chaos_api.Cluster()
def serves():
    connection = http.client.HTTPConnection('localhost', 8000, timeout=10)
    connection.request('PUT', '/k', '1')
    return connection.getresponse().status == 200
assert serves()
with cluster.partition('store'):
    assert serves() == SURVIVES, 'web needs its store'
assert serves()
";
    let run = |survives: &str| {
        project.home.write(
            "s.py",
            &format!("#!/usr/bin/python3\n{}", program.replace("SURVIVES", survives)),
        );
        fs::set_permissions(project.home.path().join("s.py"), Permissions::from_mode(0o755))
            .unwrap();
        project.chaos(
            "run compose.yaml --images images --exact --seed 1 --no-shrink --scenario ./s.py",
        )
    };
    run("False").code(0);
    says(&run("True").code(1), "AssertionError: web needs its store");
}
