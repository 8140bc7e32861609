//! Software that was not written for chaos: installed databases, and servers of the user's own.

use crate::cli_support::{Ended, Home, installed, names, namespaces, repository};

/// A campaign of an example in the repository's folder.
fn example(home: &Home, workload: &str, more: &[&str]) -> Ended {
    let out = home.path().join("out");
    let out = out.to_str().expect("a path in UTF-8");
    let args = ["run", workload, "--no-shrink", "--no-regressions", "--out", out];
    let mut command = home.command(&[&args, more].concat());
    command.current_dir(repository("")).output().expect("the program starts").into()
}

#[test]
fn the_server_of_the_guide_has_a_bug() {
    if !namespaces() || !installed("python3") {
        return;
    }
    let home = Home::new();
    let more = ["--until-fail", "--budget", "3m"];
    let ended = example(&home, "examples/your-server/http.yaml", &more).code(0);
    assert!(ended.out.contains("✓ linearizable was violated"), "{ended}");
}

#[test]
fn a_program_can_be_the_client() {
    if !namespaces() || !installed("python3") {
        return;
    }
    let home = Home::new();
    example(&home, "examples/your-server/program.yaml", &["-n", "2"]);
    let read = home.runs("out").iter().any(|run| run["operations"]["ok"].as_u64() > Some(0));
    assert!(read, "no operation of the client succeeded");
}

#[test]
fn several_programs_can_be_a_node() {
    if installed("python3") {
        serves("etcd", "examples/follow-leader/notebook.yaml");
    }
}

#[test]
fn a_server_that_does_not_start_ends_the_campaign_with_its_words() {
    if !namespaces() {
        return;
    }
    let home = Home::with("target: { run: 'echo no port; exit 3', client: redis, ready: up }");
    let ended = home.chaos(&["run", "w.yaml", "-n", "1000"]).code(2);
    assert!(ended.out.contains("(exit status: 3): no port"), "{ended}");
    assert!(
        ended.last_line().starts_with("stopped early, because no cluster has served"),
        "{ended}"
    );
}

/// Runs a workload that must be clean.
fn serves(program: &str, workload: &str) {
    if !namespaces() || !installed(program) {
        return;
    }
    let home = Home::new();
    example(&home, workload, &["-n", "2"]);
    for run in home.runs("out") {
        assert_ne!(run["status"], "invalid", "{run}");
    }
}

#[test]
fn etcd_serves_in_network_namespaces() {
    serves("etcd", "workloads/etcd.yaml");
}

#[test]
fn postgres_serves_as_an_ordinary_user() {
    serves("/usr/lib/postgresql/15/bin/postgres", "workloads/postgres.yaml");
}

/// One after the other, because each needs much of the machine to start.
#[test]
fn applications_and_large_databases_serve_their_clients() {
    for (program, library, workload) in [
        ("/usr/lib/postgresql/15/bin/postgres", "psycopg2", "examples/shop/shop.yaml"),
        ("rabbitmqctl", "pika", "rabbitmq"),
        ("galera_recovery", "pymysql", "examples/databases/galera.yaml"),
        ("mongod", "pymongo", "examples/databases/mongo.yaml"),
        ("patroni", "etcd", "examples/databases/patroni.yaml"),
    ] {
        let library = std::path::Path::new("/usr/lib/python3/dist-packages").join(library);
        if !namespaces() || !library.exists() || chaos_cli::process::find_program(program).is_err()
        {
            println!("skipped: {workload} needs {program} and {}", library.display());
            continue;
        }
        // A busy machine may keep a cluster from forming.
        let mut runs = (0..3).map(|_| {
            let home = Home::new();
            println!("{}", example(&home, workload, &[]));
            home.runs("out").remove(0)
        });
        assert!(runs.any(|run| run["status"] == "valid"), "{workload}");
    }
}

#[test]
fn transactions_of_a_saved_run_are_judged_as_in_the_run() {
    if !namespaces() || !installed("/usr/lib/postgresql/15/bin/postgres") {
        return;
    }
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
