//! What containers showed before the faults, they must show after them.

use super::{BUSYBOX, Project, RESTART, second_start};

/// The service `app` with this script and these keys, beside a `db` that serves `/seed`.
fn beside_db(script: &str, keys: &str) -> Project {
    Project::new(&format!(
        "services:
  app: {{ image: box, command: [sh, -c, '{script}'], depends_on: [db], {keys} }}
  db: {{ image: box, command: httpd -f -p 80 -h /state, expose: [80] }}"
    ))
}

const OUTAGE: &str =
    "steps: [kill: { nodes: [db] }, wait: 3s, start: { nodes: [db] }]\nrecovery: 4s";
const WHILE_DB_SERVES: &str = "while wget -qO /dev/null db/seed; do sleep 2.5; done";

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn an_exit_with_0_is_that_of_a_job_only_if_it_needs_no_fault() {
    let worker = beside_db(WHILE_DB_SERVES, "").run(OUTAGE, "--exact").code(1);
    assert!(worker.words().contains("app stopped by itself (exit status: 0)"), "{worker}");
    // The second would still run when the outage begins.
    for job in ["true", "sleep 5; wget -q db/seed"] {
        let ended = beside_db(job, "").run(OUTAGE, "--exact").code(0);
        assert!(ended.out.contains("jobs     app (exited"), "{ended}");
        assert_eq!(ended.err.contains("may be a slow job"), job != "true", "{ended}");
    }
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn a_container_that_listens_late_is_waited_for() {
    beside_db("sleep 200; exec httpd -f -p 80", "ports: [80]").run(OUTAGE, "--exact").code(0);
    let ended = beside_db("sleep 9999", "ports: [80]").run(OUTAGE, "--exact").code(2);
    assert!(ended.words().contains("raise `patience`"), "{ended}");
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn a_job_that_logs_an_error_must_be_declared() {
    let script = "echo CRITICAL no broker";
    let ended = beside_db(script, "").run(RESTART, "--exact").code(2);
    assert!(
        ended.out.contains("CRITICAL no broker") && ended.out.contains("`x-chaos-job: true`"),
        "{ended}"
    );
    beside_db(script, "x-chaos-job: true").run(RESTART, "--exact").code(0);
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn a_process_in_the_background_must_survive_unless_it_is_a_job() {
    let with = |script: &str| {
        beside_db(&format!("/bin/sh -c \"{script}\" & exec httpd -f"), "").run(OUTAGE, "--exact")
    };
    let ended = with(WHILE_DB_SERVES).code(1);
    assert!(ended.words().contains("a process `sh` that ran before the faults is gone"), "{ended}");
    with("sleep 5; echo seeded").code(0);
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn a_worker_that_polled_must_poll_again() {
    let with = |on_error| {
        let script = format!("while sleep 0.7; do wget -qO /dev/null db/seed || {on_error}; done");
        beside_db(&script, "").run(OUTAGE, "--exact")
    };
    let ended = with("sleep 999").code(1);
    assert!(ended.words().contains("kept sending before the faults, and is silent"), "{ended}");
    with("true").code(0);
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn a_worker_that_does_not_reconnect_is_named_and_has_no_time_to_recover() {
    for (pause, is_stuck) in [("999", true), ("8", false)] {
        // A shell blocks on its connection, and then pauses before it opens another.
        let connect = "exec nc db 80 -e sh -c";
        let script = format!(r#"{connect} "read job; sleep {pause}; {connect} \"read job\"""#);
        let ended = beside_db(&script, "").run(OUTAGE, "--exact").code(0);
        let words = ended.words();
        assert_eq!(words.contains("`app` lost its connection to `db`"), is_stuck, "{ended}");
        assert_eq!(words.contains("recovery kill of db"), !is_stuck, "{ended}");
    }
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn the_port_of_a_helper_does_not_stand_for_the_service() {
    let script = "httpd -p 4369; mkdir /lock || sleep 999; sleep 6; exec httpd -f -p 5672";
    let project = Project::new(&format!(
        "services: {{ db: {{ image: box, command: sh -c '{script}', expose: [4369, 5672] }} }}"
    ));
    let ended = project.run(&format!("{RESTART}\nrecovery: 9s"), "--exact").code(1);
    assert!(ended.words().contains("does not listen on 0.0.0.0:5672"), "{ended}");
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn a_restart_may_take_minutes_unless_recovery_is_stated() {
    let project = second_start("sleep 70", "healthcheck: { test: pidof httpd, interval: 5s }");
    let late = project.run(RESTART, "--exact -v").code(0);
    assert!(
        late.words().contains("served again 1 min 1") && late.out.contains("\nservers "),
        "{late}"
    );
    project.run(&format!("{RESTART}\nrecovery: 9s"), "--exact").code(1);
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn health_checks_run_during_faults() {
    for (interval, code) in [("1s", 1), ("9s", 0)] {
        let test = "wget -qO- db/seed || touch /leaked; ! ls /leaked";
        let check = format!("healthcheck: {{ test: '{test}', interval: {interval} }}");
        let outage = OUTAGE.replace("}]", "}, wait: 1s]");
        beside_db("exec httpd -f", &check).run(&outage, "--exact").code(code);
    }
}

#[test(needs(Namespaces, Program(BUSYBOX)))]
fn a_process_does_not_erase_the_assertions_of_another() {
    let project = Project::new(
        r#"services:
  app:
    image: box
    expose: [80]
    command:
      - sh
      - -c
      - |
        always() {
          printf '{"antithesis_setup":{"status":"complete"}}\n{"antithesis_assert":{"message":"%s","assert_type":"always","hit":true,"must_hit":true,"condition":%s}}\n' "$$@" >$$ANTITHESIS_SDK_LOCAL_OUTPUT
        }
        (always migration false); (always server true); exec httpd -f"#,
    );
    let ended = project.run("faults: []\nduration: 100ms\nchecks: [assertions]", "").code(1);
    assert!(ended.out.contains(r#"always "migration" was false"#), "{ended}");
}
