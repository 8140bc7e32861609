//! Software that was not written for chaos: installed databases, and servers of the user's own.

use crate::cli_support::{Ended, Home, POSTGRES, names, repository};
use std::sync::{Mutex, PoisonError};

/// A campaign of an example in the repository's folder.
fn example(home: &Home, workload: &str, more: &[&str]) -> Ended {
    let out = home.path().join("out");
    let out = out.to_str().expect("a path in UTF-8");
    let args = ["run", workload, "--no-shrink", "--no-regressions", "--out", out];
    let mut command = home.command(&[&args, more].concat());
    command.current_dir(repository("")).output().expect("the program starts").into()
}

#[test(slow, needs(Kernel, Python))]
fn the_server_of_the_guide_has_a_bug() {
    let home = Home::new();
    let more = ["--exact", "--seed", "1", "-n", "100", "--fail-fast", "-j", "1"];
    let ended = example(&home, "examples/your-server/http.yaml", &more).code(0);
    assert!(ended.out.contains("✓ linearizable was violated"), "{ended}");
}

#[test(slow, needs(Namespaces, Python))]
fn a_program_can_be_the_client() {
    let home = Home::new();
    example(&home, "examples/your-server/program.yaml", &["-n", "2"]);
    let read = home.runs("out").iter().any(|run| run["operations"]["ok"].as_u64() > Some(0));
    assert!(read, "no operation of the client succeeded");
}

#[test(slow, needs(Namespaces, Python, Program("etcd")))]
fn several_programs_can_be_a_node() {
    serves("examples/follow-leader/notebook.yaml");
}

#[test(needs(Namespaces))]
fn a_server_that_does_not_start_ends_the_campaign_with_its_words() {
    let home = Home::with("target: { run: 'echo no port; exit 3', client: redis, ready: up }");
    let ended = home.chaos(&["run", "w.yaml", "-n", "1000"]).code(2);
    assert!(ended.out.contains("(exit status: 3): no port"), "{ended}");
    assert!(
        ended.last_line().starts_with("stopped early, because no cluster has served"),
        "{ended}"
    );
}

/// Asserts that a run of a workload is valid, and that operations succeed. Its time bound is lifted, because a busy
/// machine could miss that.
fn serves(workload: &str) {
    // A database needs much of the machine to start. `.config/nextest.toml` does the same across processes.
    static ONE_AT_A_TIME: Mutex<()> = Mutex::new(());
    let _turn = ONE_AT_A_TIME.lock().unwrap_or_else(PoisonError::into_inner);
    let text = std::fs::read_to_string(repository(workload)).unwrap();
    assert!(text.contains("\nrecovery: "), "{workload}");
    let home = Home::with(&text.replace("\nrecovery: ", "\nrecovery: 5m # "));
    let patient = home.path().join("w.yaml");
    let ended = example(&home, patient.to_str().unwrap(), &["-n", "1", "--seed", "1"]).code(0);
    let run = home.runs("out").remove(0);
    assert!(run["status"] == "valid" && run["operations"]["ok"].as_u64() > Some(0), "{ended}");
}

#[test(needs(Namespaces, Program("etcd")))]
fn etcd_serves_in_network_namespaces() {
    serves("workloads/etcd.yaml");
}

#[test(slow, needs(Namespaces, Program(POSTGRES)))]
fn postgres_serves_as_an_ordinary_user() {
    serves("workloads/postgres.yaml");
}

#[test(slow, needs(Namespaces, Program(POSTGRES), PythonModule("psycopg2")))]
fn the_shop_serves() {
    serves("examples/shop/shop.yaml");
}

#[test(slow, needs(Namespaces, Program("rabbitmqctl"), PythonModule("pika")))]
fn rabbitmq_serves() {
    serves("workloads/rabbitmq.yaml");
}

#[test(slow, needs(Namespaces, Program("galera_recovery"), PythonModule("pymysql")))]
fn galera_serves() {
    serves("examples/databases/galera.yaml");
}

#[test(slow, needs(Namespaces, Program("patroni"), Program("etcd"), PythonModule("etcd")))]
fn patroni_serves() {
    serves("examples/databases/patroni.yaml");
}

#[test(slow, needs(Namespaces, Program(POSTGRES)))]
fn transactions_of_a_saved_run_are_judged_as_in_the_run() {
    let home = Home::new();
    example(&home, "workloads/postgres-serializable.yaml", &["-n", "1", "--keep"]);
    let runs = home.campaign("out").join("runs");
    let run = runs.join(&names(&runs)[0]);
    let checked = home.chaos(&["check", run.to_str().expect("a path in UTF-8")]);
    assert!(checked.out.contains("serializable (list-append"), "{checked}");
}

#[test]
fn a_missing_program_is_named_with_its_package() {
    let home = Home::with("target: etcd");
    let ended = home.command(&["run", "w.yaml"]).env("PATH", "/nowhere").output();
    let ended = Ended::from(ended.expect("the program starts")).code(69);
    assert!(ended.err.contains("apt install etcd-server"), "{ended}");
}

#[test]
fn systems_run_on_processes_in_namespaces_only() {
    let home = Home::with("target: { run: ./x, client: redis }");
    let ended = home.chaos(&["run", "w.yaml", "--sim"]).code(64);
    assert!(ended.err.contains("--sim cannot run server: leave --sim out"), "{ended}");
    let ended = home.chaos(&["run", "w.yaml", "--isolation", "loopback"]).code(69);
    assert!(ended.err.contains("server needs network namespaces"), "{ended}");
}
