//! Compose projects and roles with images, in real time and in exact runs.

mod conformance;
mod docker;
mod faults;
mod health;
mod sidecars;
mod upgrades;

use crate::cli_support::images::{BUSYBOX, Layer, Layout, busybox_layer};
use crate::cli_support::{Ended, Home, program, repository};
use chaos_cli::exact::kernel;
use serde_json::{Value, json};
use std::fs;
use std::os::unix::fs::{MetadataExt, chown};
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::Command;

const NOBODY: u32 = 65_534;

/// A directory with a project, its images and a cache.
struct Project {
    home: Home,
    /// Who runs chaos, and their copy of it.
    user: Option<(u32, PathBuf)>,
    kernel: PathBuf,
}

impl Project {
    fn empty() -> Project {
        let kernel = kernel::find(None).map_or_default(|kernel| kernel.path);
        Project { home: Home::new(), user: None, kernel }
    }

    /// With the image `box`.
    fn new(compose: &str) -> Project {
        let project = Project::empty();
        let seeded = Layer::new().owner(999, 999).directory("state", 0o700).file(
            "state/seed",
            0o600,
            "seeded",
        );
        let config = json!({ "Cmd": ["sleep", "1000"], "Env": ["FROM_IMAGE=image"] });
        Layout::new(&project.home.path().join("images")).image(
            "box",
            &[busybox_layer(), seeded],
            &config,
        );
        project.home.write("compose.yaml", compose);
        project
    }

    fn owned_by(mut self, user: u32) -> Project {
        let copy = self.home.install(program(), "chaos");
        chown(self.home.path(), Some(user), Some(user)).unwrap();
        (self.user, self.kernel) = (Some((user, copy)), "none".into());
        self
    }

    fn chaos(&self, line: &str) -> Ended {
        let mut command = Command::new(self.user.as_ref().map_or(program(), |(_, copy)| copy));
        if let Some((user, _)) = self.user {
            command.uid(user).gid(user);
        }
        command.args(line.split(' ')).current_dir(self.home.path()).env("NO_COLOR", "1");
        command
            .env("XDG_CACHE_HOME", self.home.path().join("cache"))
            .env("CHAOS_KERNEL", &self.kernel);
        command.output().unwrap().into()
    }

    /// One saved run of the project with these keys of a workload.
    fn run(&self, keys: &str, flags: &str) -> Ended {
        // A service that may be a job is watched for so long. Only real time needs room for a busy machine.
        let patience = if flags.contains("--exact") { "12s" } else { "60s" };
        self.home.write(
            "w.yaml",
            &format!("target: {{ compose: compose.yaml, patience: {patience} }}\n{keys}"),
        );
        self.chaos(
            format!("run w.yaml --images images --seed 1 --keep --no-shrink {flags}").trim_end(),
        )
    }

    fn log(&self, node: u16) -> String {
        self.home.run_file("reports", &format!("nodes/n{node}/stderr.log"))
    }
}

const RESTART: &str = "steps: [kill: { nodes: [db] }, wait: 100ms, start: { nodes: [db] }]";

const WHOLE: &str = r#"
services:
  db:
    image: box
    user: app
    hostname: primary
    command:
      - sh
      - -c
      - |
        echo "start after: $$(cat /state/seed /state/log /tmp/layer /scratch/note | xargs)"
        echo volume >> /state/log; echo layer > /tmp/layer; echo tmpfs > /scratch/note
        echo "I am $$$$ of $$(hostname) as $$(id -u)" > /dev/stdout
        exec httpd -f -p 80 -h /state
    volumes: [data:/state]
    tmpfs: [/scratch]
    healthcheck: { test: "wget -qO- http://127.0.0.1/seed" }
    networks: { default: { aliases: [postgres], ipv4_address: 10.0.0.77 } }
  migrate:
    image: box
    command: sh -c "wget -qO /shared/done http://postgres/seed"
    volumes: [shared:/shared]
    depends_on: { db: { condition: service_healthy } }
  app:
    image: box
    init: true
    read_only: true
    stdin_open: true
    cpus: 2
    cap_add: [SYS_NICE]
    env_file: app.env
    secrets: [token]
    working_dir: /project
    command:
      - sh
      - -c
      - |
        echo changed > file; touch /new || echo read-only
        echo $$(cat /shared/done; tr a-z A-Z < /run/secrets/token; cat file) $$FROM_IMAGE $$FROM_FILE ${FROM_DOTENV}
        echo fixed $$(wget -qO- http://10.0.0.77/seed)
        touch ready; exec sleep 1000
    healthcheck: { test: test -e ready }
    volumes: [./project:/project, shared:/shared]
    depends_on: { migrate: { condition: service_completed_successfully } }
volumes: { data: , shared: }
secrets: { token: { file: token.txt } }
networks: { default: { ipam: { config: [subnet: 10.0.0.0/24] } } }
"#;

fn behaves_as_in_docker(project: &Project, flags: &str) {
    let home = &project.home;
    fs::create_dir(home.path().join("project")).unwrap();
    let file = home.write("project/file", "original");
    home.write("token.txt", " hunter2 ");
    home.write("app.env", "FROM_FILE=file");
    home.write(".env", "FROM_DOTENV=dotenv");
    let ended = project.run(RESTART, flags).code(0);
    assert!(ended.words().contains("only crashes and health were checked"), "{ended}");
    assert!(ended.err.contains("`cap_add` (app)"), "{ended}");
    assert!(ended.err.contains("the volume `shared` is shared"), "{ended}");

    let db = project.log(1);
    assert!(db.contains("start after: seeded\n"), "{db}");
    assert!(db.contains("start after: seededvolume layer\n"), "{db}");
    assert_eq!(db.matches("I am 1 of primary as 999\n").count(), 2, "{db}");
    let app = project.log(3);
    for line in ["read-only\n", "seeded HUNTER2 changed image file dotenv\n", "fixed seeded\n"] {
        assert!(app.contains(line), "{app}");
    }
    assert_eq!(fs::read_to_string(file).unwrap(), "original");
    let plan = home.run_file("reports", "plan.json");
    assert!(!plan.contains("hunter2") && !plan.contains("dotenv"), "{plan}");
}

#[test(needs(Namespaces, Program(BUSYBOX)))]
fn a_project_behaves_as_in_docker() {
    behaves_as_in_docker(&Project::new(WHOLE), "");
}

#[test(needs(Kernel, Program(BUSYBOX)))]
fn a_project_behaves_as_in_docker_in_an_exact_run() {
    behaves_as_in_docker(&Project::new(WHOLE), "--exact");
}

#[test(needs(Namespaces, UnprivilegedNamespaces, Program(BUSYBOX)))]
fn a_user_with_one_id_runs_images_with_one_user() {
    behaves_as_in_docker(&Project::new(WHOLE).owned_by(NOBODY), "");
}

#[test(slow, needs(Kernel, Namespaces, UnprivilegedNamespaces, Program(BUSYBOX)))]
fn a_container_whose_log_is_evidence_has_a_pipe_that_its_user_can_open() {
    let script = "test -p /dev/stdout && echo out >/dev/stdout && echo error >/dev/stderr; exec httpd -f -p 8000";
    let compose = format!(
        "services: {{ db: {{ image: box, user: app, command: [sh, -c, '{script}'], expose: [8000] }} }}"
    );
    let new = || Project::new(&compose);
    for (project, flags) in [(new(), ""), (new(), "--exact"), (new().owned_by(NOBODY), "")] {
        let keys =
            "duration: 100ms\nfaults: []\ninvariants: [{ name: quiet, never_logged: ^out$ }]";
        project.run(keys, flags).code(1);
        assert_eq!(project.log(1), "out\nerror\n");
    }
}

/// The grant is in a private mount namespace, so the machine's files stay as they are.
#[test(needs(Mounts, UnprivilegedNamespaces, Program("newuidmap"), Program(BUSYBOX)))]
fn an_image_that_switches_users_needs_subordinate_ids() {
    let script = "chown app /home && exec su app -c \"id && exec httpd -f -p 80\"";
    let compose = format!(
        "services: {{ db: {{ image: box, command: [sh, -c, '{script}'], expose: [80] }} }}"
    );
    let project = Project::new(&compose).owned_by(NOBODY);
    project.home.write("w.yaml", "target: { compose: compose.yaml }\nduration: 100ms\nfaults: []");
    let run = |grant: &str, out: &str| {
        project.home.write("granted", grant);
        let script = format!(
            "mount --bind granted /etc/subuid && mount --bind granted /etc/subgid && XDG_CACHE_HOME=$PWD/cache \
             exec setpriv --reuid={NOBODY} --regid={NOBODY} --clear-groups ./chaos run w.yaml --images images --seed 1 \
             --keep --out {out}"
        );
        let mut command = Command::new("unshare");
        command.args(["--mount", "sh", "-c", &script]).current_dir(project.home.path());
        Ended::from(command.env_remove("CHAOS_KERNEL").output().unwrap())
    };
    let refused = run("", "refused").code(2);
    assert!(refused.err.contains("you have no subordinate ids"), "{refused}");
    run(&format!("{NOBODY}:500000:65536\n"), "reports").code(0);
    assert!(project.log(1).starts_with("uid=999(app) gid=999(app)"), "{}", project.log(1));
}

/// A service that does this if it finds the file of an earlier start.
fn second_start(then: &str, keys: &str) -> Project {
    let script = format!("if [ -e /lock ]; then {then}; fi; touch /lock; exec httpd -f -p 80");
    Project::new(&format!(
        "services: {{ db: {{ image: box, command: [sh, -c, '{script}'], {keys} }} }}"
    ))
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn a_service_that_does_not_recover_is_a_violation() {
    for (then, keys, expected) in [
        ("echo stale lock; exit 3", "", "db stopped by itself (exit status: 3): stale lock"),
        (
            "echo stale lock; exit 3",
            "restart: always",
            "times, last with exit status: 3: stale lock",
        ),
        ("httpd -p 80; sleep 2; exit 3", "expose: [80]", "db stopped by itself (exit status: 3)"),
        ("sleep 1000", "expose: [80]", "it does not listen on port 80"),
        (
            "httpd -f -p 127.0.0.1:80",
            "expose: [80]",
            "not listen on 0.0.0.0:80, but on 127.0.0.1:80",
        ),
        (
            "touch /sick",
            "healthcheck: { test: '! ls /sick' }",
            "its health check failed (exit status: 1): /sick",
        ),
    ] {
        let ended =
            second_start(then, keys).run(&format!("{RESTART}\nrecovery: 5s"), "--exact").code(1);
        assert!(ended.words().contains(expected), "{keys}: {ended}");
    }
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn a_restart_policy_excuses_an_exit() {
    let project = second_start("rm /lock; exit 3", "restart: on-failure");
    let ended = project.run(RESTART, "--exact").code(0);
    assert!(ended.words().contains("db exited and was restarted (exit status: 3"), "{ended}");
    let notes = project.home.campaign("reports").join("runs/1/nodes/n1/notes.log");
    assert!(fs::read_to_string(notes).unwrap().contains("exited and was restarted"));
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn an_exit_with_0_is_judged_by_what_the_service_did_before() {
    let beside = |keys: &str| {
        Project::new(&format!(
            "services: {{ db: {{ image: box, {keys} }}, idle: {{ image: box }} }}"
        ))
    };
    beside("command: sleep 5, restart: always").run("faults: []", "--exact").code(0);
    let ended =
        beside("command: sh -c 'mkdir /pid && sleep 1000; true'").run(RESTART, "--exact").code(1);
    assert!(ended.words().contains("db stopped by itself (exit status: 0)"), "{ended}");
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn a_power_cut_reaches_the_writable_layer_and_volumes() {
    let script = "for f in /tmp/f /state/f; do [ -e $$f ] && echo $$f has $$(wc -l < $$f); done; \
                  while echo >> /tmp/f && echo >> /state/f; do usleep 100000; done";
    let service = format!("db: {{ image: box, command: [sh, -c, '{script}'], volumes: [/state] }}");
    let faults = |name| {
        format!("duration: 4s\nswarm: false\nfaults: [{name}: {{ every: 2s, lasts: 10ms }}]")
    };
    let lines = |fault| {
        let project = Project::new(&format!("services: {{ {service} }}"));
        project.run(&faults(fault), "--exact").code(0);
        let log = project.log(1);
        let last = |file| {
            log.lines().filter_map(|it| it.strip_prefix(file)?.parse::<u32>().ok()).next_back()
        };
        ["/tmp/f has ", "/state/f has "].map(|file| last(file).unwrap())
    };
    let (killed, cut) = (lines("kill"), lines("power-cut"));
    assert!(cut[0] + 2 < killed[0] && cut[1] + 2 < killed[1], "{cut:?} {killed:?}");
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn a_script_without_its_interpreter_is_not_called_missing() {
    let project = Project::empty();
    let layers = [busybox_layer(), Layer::new().file("start", 0o755, "#!/bin/absent\n")];
    Layout::new(&project.home.path().join("images")).image(
        "box",
        &layers,
        &json!({ "Cmd": ["/start"] }),
    );
    project.home.write("compose.yaml", "services: { web: { image: box } }");
    let ended = project.chaos("run compose.yaml --images images --exact").code(2);
    assert!(ended.words().contains("the image lacks its interpreter"), "{ended}");
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn a_project_that_does_not_start_is_unknown_and_says_why() {
    for (keys, expected) in [
        (
            "command: missing",
            "web did not start: it exited (exit status: 125): chaos: cannot execute `missing`",
        ),
        ("command: 'false', restart: always", "times, last with exit status: 1"),
        ("command: httpd -f -p 9100, ports: ['80:80']", "not listen on 0.0.0.0:80, but on"),
        ("command: 'true', ports: ['80:80']", "web did not start: it exited (exit status: 0)"),
    ] {
        let project = Project::new(&format!("services: {{ web: {{ image: box, {keys} }} }}"));
        let ended = project.chaos("run compose.yaml --images images --exact").code(2);
        assert!(ended.words().contains(expected), "{ended}");
    }
}

#[test(needs(Program(BUSYBOX)))]
fn errors_are_reported_before_any_run() {
    let two = "services: { web: { image: box }, db: { image: box } }";
    for (compose, workload, expected) in [
        ("services: { web: { image: box, privileged: true } }", "}", "`privileged`"),
        ("services: { web: { image: box, user: nobody } }", "}", "the image has no user `nobody`"),
        (
            "services: { web: { image: box, volumes: ['/proc:/host'] } }",
            "}",
            "mounts `/proc` of the host",
        ),
        (
            "services: { web: { image: box, secrets: [s] } }\nsecrets: { s: { file: gone } }",
            "}",
            "`gone` of a secret",
        ),
        (two, ", service: wep }", "no service `wep`"),
        (two, ", client: redis }", "Add `service:` with one of: web, db"),
        (two, ", run: x }", "remove `run`"),
        (two, "}\nrate: 5/s", "this key needs clients"),
        (two, "}\nfaults: [kill: { victims: [cache] }]", "The services are: web, db"),
    ] {
        let project = Project::new(compose);
        project.home.write("w.yaml", &format!("target: {{ compose: compose.yaml {workload}"));
        let ended = project.chaos("run w.yaml --images images").code(64);
        assert!(
            ended.err.split_whitespace().collect::<Vec<_>>().join(" ").contains(expected),
            "{ended}"
        );
        assert!(!project.home.path().join("reports").exists());
    }
}

#[test]
fn an_error_in_a_compose_file_does_not_show_the_workload_that_stands_for_it() {
    let project = Project::empty();
    project.home.write("compose.yaml", "services: { web: {} }");
    let ended = project.chaos("run compose.yaml").code(64);
    assert_eq!(ended.err, "error: the service `web` has neither `image` nor `build`\n");
}

#[test(slow, needs(Kernel, Program(BUSYBOX), Program("redis-server")))]
fn a_role_with_an_image_runs_beside_a_command() {
    let project = Project::new("");
    let workload = "target:
  client: redis
  roles:
    - { name: store, run: 'busybox wget -O- http://files/port && exec redis-server --port $CHAOS_PORT --protected-mode no' }
    - { name: files, image: box, port: 80, run: 'echo port $CHAOS_PORT > $CHAOS_DATA/port; exec httpd -f -h $CHAOS_DATA' }
duration: 300ms
faults: []";
    project.home.write("w.yaml", workload);
    project.chaos("run w.yaml --images images --exact --seed 1 --keep").code(0);
    assert!(project.log(1).contains("port 80\n"), "{}", project.log(1));
}

#[test(slow, needs(Kernel, Root, Python, Program(BUSYBOX), Program("redis-server")))]
fn the_example_loses_a_write_that_another_user_reproduces_from_a_pack() {
    let project = Project::empty();
    let home = &project.home;
    for name in ["compose.yaml", "durable.yaml", "lost.yaml", "notes.py"] {
        fs::copy(repository("examples/compose").join(name), home.path().join(name)).unwrap();
    }
    let made = Command::new(repository("examples/compose/stand-ins"))
        .arg(home.path().join("images"))
        .status();
    assert!(made.unwrap().success());
    project.chaos("run lost.yaml --images images --exact --seed 1 --until-fail --no-shrink -j 1 --out found").code(0);
    let failed = home.runs("found").into_iter().find(|run| run["status"] == "invalid").unwrap();
    let failed = home.campaign("found").join(failed["folder"].as_str().unwrap());
    project
        .chaos(&format!("shrink {} --until-readable --time 10m --out small", failed.display()))
        .code(1);
    let small = home.campaign("small");
    let plan = serde_json::from_slice(&fs::read(small.join("plan.json")).unwrap()).unwrap();
    assert!(chaos::plan::Size::of(&plan).is_readable());
    let verdict: Value =
        serde_json::from_slice(&fs::read(small.join("verdict.json")).unwrap()).unwrap();
    let (small, booted) =
        (small.display(), verdict["phases"]["ready"].as_u64().unwrap() / 1_000_000);
    let inside = project
        .chaos(&format!("replay {small} --until {booted}ms --in store -- redis-cli ping"))
        .code(0);
    assert_eq!(inside.out.trim(), "PONG");
    let packed = project.chaos(&format!("pack {small} -o lost.chaospack")).code(0);
    assert_eq!(fs::metadata(home.path().join("lost.chaospack")).unwrap().mode() & 0o777, 0o600);
    assert!(packed.out.contains("It needs no other file"), "{packed}");

    let other = Project::empty().owned_by(NOBODY);
    fs::rename(home.path().join("lost.chaospack"), other.home.path().join("lost.chaospack"))
        .unwrap();
    chown(other.home.path().join("lost.chaospack"), Some(NOBODY), None).unwrap();
    let replayed = other.chaos("replay lost.chaospack --trust --search 0s").code(1);
    assert!(!replayed.err.contains("may differ"), "{replayed}");
    let histories = Command::new("find")
        .arg(other.home.path().join("reports"))
        .args(["-name", "history.jsonl"])
        .output();
    let histories = String::from_utf8(histories.unwrap().stdout).unwrap();
    let histories: Vec<_> = histories.lines().map(|path| fs::read(path).unwrap()).collect();
    assert!(histories.len() == 2 && histories[0] == histories[1], "the same bytes as in the pack");

    fs::copy(home.path().join("durable.yaml"), home.path().join("compose.override.yaml")).unwrap();
    project.chaos(&format!("replay {small} --rebuild --images images")).code(3);
}

const STOPS: &str = r#"
services:
  polite:
    image: box
    stop_signal: USR1
    command: sh -c "trap 'echo bye; exit 7' USR1; while true; do sleep 0.1; nslookup deaf >/dev/null 2>&1; done"
    restart: always
  deaf:
    hostname: deaf
    image: box
    stop_grace_period: 200ms
"#;

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn containers_get_their_stop_signal_dns_faults_and_commands() {
    let project = Project::new(STOPS);
    let faults = "swarm: false\nduration: 3s\nfaults:
  - terminate: { rolling: true, every: 700ms, lasts: 100ms }
  - dns: { victims: [polite], kinds: [fail], every: 500ms }
  - command: { victims: [deaf], run: 'test $HOSTNAME = deaf', every: 500ms }";
    project.run(faults, "--exact").code(0);
    let faults = project.home.run_file("reports", "faults.jsonl");
    for effect in [
        "(exit status: 7)",
        "deaf was killed after its grace period of 200ms",
        "lookups failed",
        "it succeeded for deaf",
    ] {
        assert!(faults.contains(effect), "{effect}: {faults}");
    }
}

#[test(slow, needs(Kernel, Program(BUSYBOX), Program("curl")))]
fn a_suite_finds_published_ports_on_localhost_or_runs_in_a_service() {
    let project = Project::new(
        "services: { web: { image: box, command: httpd -f -p 80 -h /dev/shm, ports: ['127.0.0.1:8080:80'] } }",
    );
    let run = |tests: &str, steps: &str| {
        let setup = "[{ in: web, run: echo hello > /dev/shm/page }]";
        let target = format!("{{ compose: compose.yaml, setup: {setup}, tests: {tests} }}");
        project.home.write("w.yaml", &format!("target: {target}\nrecovery: 5s\nsteps: [{steps}]"));
        project.chaos("run w.yaml --images images --exact --seed 1 --no-shrink")
    };
    let restart = "kill: { nodes: [web] }, wait: 2s, start: { nodes: [web] }";
    run("'curl -fsS localhost:8080/page'", "wait: 1s").code(0);
    let ended = run("{ in: web, run: cat /dev/shm/page }", restart).code(1);
    let said = "the suite passes before the faults, and fails after web was down for 2 s";
    assert!(ended.words().contains(said), "{ended}");
}

#[test(slow, needs(Kernel, Namespaces, Mounts, Program(BUSYBOX)))]
fn a_suite_in_a_service_names_its_tests_in_junit_xml() {
    let project = Project::new(
        "services: { web: { image: box, command: httpd -f -p 80, working_dir: /app } }",
    );
    project.home.write("w.yaml", r#"
target:
  compose: compose.yaml
  setup: [{ in: web, run: echo hello > /dev/shm/page }]
  test_results: '*.xml'
  tests:
    in: web
    run: cat /dev/shm/page || f='<failure/>'; echo "<testcase name='has_page'>$f</testcase>" > r.xml; test -z "$f"
recovery: 5s
steps: [kill: { nodes: [web] }, wait: 2s, start: { nodes: [web] }]"#);
    for mode in ["", " --exact"] {
        let ended = project
            .chaos(&format!("run w.yaml --images images --seed 1 --no-shrink{mode}"))
            .code(1);
        assert!(ended.words().contains("has_page"), "{ended}");
    }
}
