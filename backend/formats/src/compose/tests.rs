use super::{
    Build, Condition, HealthCheck, Project, Restart, Service, Source, is_compose_file, read_text,
};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use serde_json::json;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

fn load_files(
    files: &[(&str, &str)],
    named: &[&str],
    profiles: &[String],
) -> Result<Project, String> {
    let read = |path: &Path| {
        let found = files.iter().find(|(name, _)| Path::new(name) == path);
        found.map(|(_, text)| (*text).to_owned()).ok_or(io::Error::from(io::ErrorKind::NotFound))
    };
    let environment = [("SET", "s"), ("EMPTY", ""), ("HOME", "/home/u")];
    let environment = environment.map(|(name, value)| (name.into(), value.into()));
    let named = Vec::from_iter(named.iter().map(PathBuf::from));
    Project::load_files(
        &read,
        &environment.into(),
        &named,
        super::Selection { profiles, without: &[] },
        "_My.Shop",
    )
}

fn load(files: &[(&str, &str)]) -> Result<Project, String> {
    load_files(files, &[], &[])
}

/// A project whose first service `a` has these keys, with things to refer to.
fn with_keys(keys: &str) -> Result<Project, String> {
    let file = format!(
        "
services:
  a: {{ image: i, {keys} }}
  b: {{ image: i, volumes: [/anonymous, 'data:/data'], tmpfs: /tmp }}
  off: {{ profiles: [debug] }}
networks: {{ front: {{ driver: bridge, internal: true }} }}
volumes:
  data:
  bound: {{ driver_opts: {{ type: none, o: bind, device: ./here }} }}
  remote: {{ driver_opts: {{ type: nfs, o: addr=nas, device: ':/x' }} }}
secrets: {{ key: {{ file: ./key.txt }}, token: {{ environment: SET }}, swarm: {{ external: true }} }}
configs: {{ conf: {{ content: 'a=$SET' }} }}"
    );
    load(&[("compose.yaml", &file)])
}

fn service(keys: &str) -> Service {
    with_keys(keys).unwrap().services.remove(0)
}

#[test]
fn limits_and_hooks_are_read() {
    let limits = |keys| {
        let it = service(keys).resources;
        [it.memory, it.reserved, it.millicpus]
    };
    let expected = [Some(48 << 20), Some(1 << 20), Some(500)];
    assert_eq!(limits("mem_limit: 48m, mem_reservation: 1m, cpus: 0.5"), expected);
    assert_eq!(
        limits(
            "deploy: { resources: { limits: { memory: 48M, cpus: '0.50' }, reservations: { memory: 1M } } }"
        ),
        expected
    );
    assert_eq!(limits("mem_limit: -1, cpus: 0"), [None; 3]);
    let a = service(
        "ulimits: { memlock: -1, nofile: { soft: 5, hard: '7' } }, post_start: [{ command: a b, user: u, environment: [X=1] }]",
    );
    assert_eq!(a.ulimits, [("memlock".to_owned(), [u64::MAX; 2]), ("nofile".to_owned(), [5, 7])]);
    let [hook] = &a.post_start[..] else { panic!("{a:?}") };
    assert_eq!(
        (hook.command.join(","), hook.user.as_deref(), hook.environment.len()),
        ("a,b".to_owned(), Some("u"), 1)
    );
    for (keys, said) in [
        ("mem_limit: 48", "at least `6m`"),
        ("cpus: many", "a number of CPUs"),
        ("ulimits: { nofile: { soft: 2 } }", "`hard` has no value"),
        ("ulimits: { nofile: { soft: 2, hard: 1 } }", "`soft` exceeds `hard`"),
        ("ulimits: [nofile]", "a map of limits"),
        ("post_start: [{ user: u }]", "each with a `command`"),
    ] {
        let error = with_keys(keys).unwrap_err();
        assert!(error.contains(said), "{keys}: {error}");
    }
}

fn variable<'a>(service: &'a Service, name: &str) -> Option<&'a str> {
    service.environment[name].as_deref()
}

fn names(project: &Project) -> Vec<&str> {
    project.services.iter().map(|service| service.name.as_str()).collect()
}

fn pairs(all: &[(String, String)]) -> Vec<String> {
    all.iter().map(|(name, value)| format!("{name}={value}")).collect()
}

fn with_value(value: &str) -> Result<Project, String> {
    let file = json!({ "services": { "a": { "image": "i", "environment": { "V": value } } } });
    load(&[("compose.yaml", &file.to_string()), (".env", "SET=hidden\nFILE=f")])
}

#[test]
fn variables_are_interpolated() {
    for (template, expected) in [
        ("$SET/${FILE}x $NO.", "s/fx ."),
        ("5$$ $$SET $1 $", "5$ $SET $1 $"),
        ("${EMPTY:-a}|${EMPTY-b}|${NO-c}", "a||c"),
        ("${EMPTY:+a}|${EMPTY+b}|${NO+c}", "|b|"),
        (r#"${NO:-${NO:-{"a":$FILE}}}}"#, r#"{"a":f}}"#),
        ("${SET:?why}${SET:-${NO:?}}", "ss"),
        ("$COMPOSE_PROJECT_NAME", "myshop"),
    ] {
        let project = with_value(template).unwrap();
        assert_eq!(variable(&project.services[0], "V").unwrap(), expected);
        assert!(project.problems.errors.is_empty());
        assert_eq!(project.problems.warnings.len(), usize::from(template.contains("$NO.")));
    }
    let errors = with_value("${EMPTY:?see the README}").unwrap().problems.errors;
    assert_eq!(
        Vec::from_iter(errors),
        ["the required variable `EMPTY` is not set: see the README"]
    );
    for invalid in ["${", "${}", "${A:}", "${A/b/c}", "${1}"] {
        let error = with_value(invalid).unwrap_err();
        assert!(error.starts_with("compose.yaml: services: a: environment: V: "), "{error}");
    }
}

#[test]
fn environment_overrides_env_files_and_passes_variables_through() {
    let compose = "
x-shared: &shared { ON: no, N: 0x1f, F: 0.00001, B: own }
services:
  a:
    image: i
    env_file: [a.env, { path: b.env, format: raw }, { path: none, required: false }, lost.env]
    environment: { <<: *shared, SET: , UNSET: }";
    let first = "# c\nexport A = 1 # c\r\nB=2\nC='$A \\' #'\nD=\"$A\\n\\$A\nx\" # c\nE: a#b\nEMPTY\nR=1\nO=$ON";
    let project =
        load(&[("compose.yaml", compose), ("a.env", first), ("b.env", "R='$A'")]).unwrap();
    let found = ["A", "B", "C", "D", "E", "EMPTY", "R", "ON", "N", "SET", "F", "O"]
        .map(|name| variable(&project.services[0], name).unwrap());
    assert_eq!(
        found,
        ["1", "own", "$A ' #", "1\n$A\nx", "a#b", "", "'$A'", "no", "31", "s", "1e-05", "no"]
    );
    assert_eq!(variable(&project.services[0], "UNSET"), None);
    assert_eq!(
        Vec::from_iter(project.problems.errors),
        ["the `env_file` lost.env of `a` does not exist"]
    );
}

#[test]
fn extends_and_the_override_file_are_merged() {
    let base = "services: { base: { build: { context: ., args: [SET, NO] }, command: [a, b], environment: [A=1, B=1, SET=1], ports: [1], volumes: ['./x:/x', '/old:/y'] } }";
    let main = "
services:
  test:
    extends: { file: sub/base.yaml, service: base }
    environment: { B: 2, C: 2 }
    expose: [9]
    depends_on: [b]
    healthcheck: { test: [CMD, a], retries: 2 }
  b: { image: i, profiles: [on], deploy: { replicas: '3' } }
  c: { profiles: [off] }
  d: { image: i }";
    let later = "
services:
  test:
    command: [c]
    build: { target: t }
    environment: { C: !reset null, SET: }
    ports: ['127.0.0.1:80:2-3/udp', { target: 4 }, '81:1']
    expose: !override [5]
    volumes: ['/z:/y:ro']
    depends_on: { b: { condition: service_healthy } }
    healthcheck: { test: [CMD, b] }
  d: !reset null";
    let files = [
        ("compose.yaml", main),
        ("sub/base.yaml", base),
        ("compose.override.yaml", later),
        (".env", "COMPOSE_PROFILES=on"),
    ];
    let project = load(&files).unwrap();
    let [a, b] = &project.services[..] else { panic!("{project:?}") };
    assert_eq!((&*a.argv(&[], &[]).concat(), b.replicas, &*project.disabled[0]), ("c", 3, "c"));
    assert_eq!(Vec::from_iter(a.environment.keys()), ["A", "B", "SET"]);
    assert_eq!([variable(a, "B"), variable(a, "SET")], [Some("2"), Some("s")]);
    assert_eq!(Vec::from_iter(a.ports.iter().map(|port| port.number)), [1, 2, 4, 5]);
    let sources = Vec::from_iter(a.mounts.iter().map(|mount| mount.source.clone()));
    assert_eq!(sources, [Source::Bind("sub/x".into()), Source::Bind("/z".into())]);
    let build = Build {
        context: "sub".into(),
        dockerfile: "sub/Dockerfile".into(),
        inline: None,
        args: vec![("SET".into(), "s".into())],
        target: Some("t".into()),
    };
    assert_eq!(a.build, Some(build));
    assert_eq!(a.depends_on["b"], Condition::Healthy);
    let health =
        HealthCheck { test: Some(vec!["b".into()]), retries: Some(2), ..Default::default() };
    assert_eq!(a.health, Some(health));
}

#[test]
fn files_and_profiles_are_chosen_as_compose_does() {
    let mut files = vec![
        ("compose.yaml", "services: { a: { image: i }, p: { image: i, profiles: [p] } }"),
        ("docker-compose.override.yml", "services: { o: { image: i } }"),
        (
            "ci/b.yaml",
            "name: Other $SET\nservices: { b: { build: ./x } }\n---\nservices: { c: { image: i } }",
        ),
    ];
    assert_eq!(
        names(&load_files(&files, &["./compose.yaml"], &["p".into()]).unwrap()),
        ["a", "p", "o"]
    );
    let both = load_files(&files, &["compose.yaml", "ci/b.yaml"], &[]).unwrap();
    assert_eq!((names(&both), &*both.name), (vec!["a", "b", "c"], "others"));
    assert_eq!(both.services[1].build.as_ref().unwrap().context, Path::new("x"));
    files.push((".env", "COMPOSE_FILE=compose.yaml:ci/b.yaml\nCOMPOSE_PROJECT_NAME=mine"));
    for named in [&[][..], &["compose.yaml"]] {
        let listed = load_files(&files, named, &[]).unwrap();
        assert_eq!((names(&listed), &*listed.name), (vec!["a", "b", "c"], "mine"));
    }
    assert_eq!(load_files(&files, &["x.yaml"], &[]).unwrap_err(), "x.yaml: no such file");
}

#[test]
fn an_included_project_has_its_own_directory_and_variables() {
    let main = "
include: [db/compose.yaml]
services: { db: { user: $V }, copy: { extends: db } }";
    let included = "
services: { db: { image: 'i:$V-$W', build: { target: t }, environment: [V], volumes: ['./d:/d'], secrets: [s] } }
secrets: { s: { file: s.txt } }";
    let files = [
        ("compose.yaml", main),
        (".env", "W=outer"),
        ("db/compose.yaml", included),
        ("db/.env", "V=inner\nW=inner"),
    ];
    let project = load(&files).unwrap();
    assert_eq!(names(&project), ["db", "copy"]);
    for service in &project.services {
        assert_eq!((service.image.as_deref(), &service.user), (Some("i:inner-outer"), &None));
        assert_eq!(variable(service, "V"), Some("inner"));
        assert_eq!(service.build.as_ref().unwrap().context, Path::new("db"));
        let sources = Vec::from_iter(service.mounts.iter().map(|mount| mount.source.clone()));
        assert_eq!(sources, [Source::Bind("db/d".into()), Source::Bind("db/s.txt".into())]);
    }
}

#[test]
fn commands_health_checks_and_restarts_are_read() {
    let image = |it: &Service| it.argv(&["entry".into()], &["cmd".into()]).join("|");
    for (keys, expected) in [
        ("", "entry|cmd"),
        (r#"command: a 'b c' "" $$(d; e) 2>&1"#, "entry|a|b c||$(d; e)"),
        ("entrypoint: [a]", "a"),
        ("entrypoint: '', command: [b]", "b"),
    ] {
        assert_eq!(image(&service(keys)), expected);
    }
    for (keys, expected) in [
        ("test: a || b", Some("/bin/sh|-c|a || b")),
        ("test: [CMD-SHELL, a b]", Some("/bin/sh|-c|a b")),
        ("test: [NONE]", Some("")),
        ("disable: true", Some("")),
        ("timeout: 0s", None),
    ] {
        let check =
            service(&format!("healthcheck: {{ {keys}, interval: 1m0.5s }}")).health.unwrap();
        assert_eq!(check.test.map(|words| words.join("|")).as_deref(), expected);
        assert_eq!((check.interval, check.timeout), (Some(Duration::from_millis(60_500)), None));
    }
    for (keys, expected) in [
        ("restart: no", Restart::No),
        ("restart: unless-stopped", Restart::Always),
        ("restart: 'on-failure:3'", Restart::OnFailure(Some(3))),
        (
            "restart: always, deploy: { restart_policy: { condition: on-failure } }",
            Restart::OnFailure(None),
        ),
    ] {
        assert_eq!(service(keys).restart, expected);
    }
}

#[test]
fn names_and_addresses_are_read() {
    let a = service(
        "hostname: h, container_name: c, links: ['b:db'], sysctls: [net.core.somaxconn=9], shm_size: 1.5kb,
    networks: { front: { aliases: [x, h], ipv4_address: 10.5.0.2 }, default: },
    extra_hosts: ['p:10.0.0.1', 'q=[::1]', 'host.docker.internal:host-gateway'],
    depends_on: { off: { condition: service_healthy, required: false } }",
    );
    assert_eq!([a.aliases.join(" "), a.networks.join(" ")], ["c h x", "front default"]);
    assert_eq!((a.addresses[0].octets(), a.shm_size), ([10, 5, 0, 2], Some(1536)));
    let all = [a.links, a.extra_hosts, a.sysctls].concat();
    assert_eq!(pairs(&all), ["db=b", "p=10.0.0.1", "q=::1", "net.core.somaxconn=9"]);
    assert_eq!(Vec::from_iter(a.depends_on.keys()), ["b"]);
    assert_eq!(a.ignored, ["extra_hosts.host.docker.internal", "networks.front.internal"]);
}

#[test]
fn a_mac_address_is_that_of_one_device() {
    assert_eq!(service("mac_address: 02-00-00-0a-0B-ff").mac_address, Some([2, 0, 0, 10, 11, 255]));
    for text in ["02:00", "01:00:5e:00:00:01", "00:00:00:00:00:00", "02:00:00:00:00:100", "é"] {
        let error = with_keys(&format!("mac_address: '{text}'")).unwrap_err();
        assert!(error.contains("mac_address") && error.contains("unicast"), "{error}");
    }
}

#[test]
fn every_kind_of_mount_is_read() {
    let keys = "volumes_from: ['b:ro'], tmpfs: ['/run:size=1m,mode=770'], configs: [conf],
    volumes: ['~/x:/x/', 'bound:/bound', { type: tmpfs, target: /t, tmpfs: { size: 9, mode: 01777 } }],
    secrets: [key, { source: token, target: t, mode: '440' }]";
    let project = with_keys(keys).unwrap();
    let shared = Source::Volume("b.anonymous.0".into());
    let found = project.services[0]
        .mounts
        .iter()
        .map(|it| (&*it.target, it.source.clone(), it.read_only, it.mode));
    let expected = [
        ("/anonymous", shared.clone(), true, None),
        ("/bound", Source::Bind("here".into()), false, None),
        ("/conf", Source::Content("a=s".into()), true, None),
        ("/data", Source::Volume("data".into()), true, None),
        ("/run", Source::Tmpfs { size: Some(1 << 20), mode: Some(0o770) }, false, None),
        ("/run/secrets/key", Source::Bind("key.txt".into()), true, None),
        ("/run/secrets/t", Source::Content("s".into()), true, Some(0o440)),
        ("/t", Source::Tmpfs { size: Some(9), mode: Some(0o1777) }, false, None),
        ("/x", Source::Bind("/home/u/x".into()), false, None),
    ];
    assert_eq!(Vec::from_iter(found), expected);
    assert_eq!(project.services[1].mounts[0].source, shared);
}

#[test]
fn a_key_is_applied_or_named_or_refused() {
    let a = service(
        "privileged: false, x-note: 1, labels: [a=b], enviroment: [A], network_mode: bridge, cap_add: [],
    deploy: { replicas: 2, resources: { limits: { memory: 1g, pids: 9 } } }, healthcheck: { start_interval: 1s }",
    );
    let ignored = [
        "deploy.resources.limits.pids",
        "enviroment",
        "healthcheck.start_interval",
        "labels",
        "network_mode",
    ];
    assert_eq!((a.ignored, a.refused), (ignored.map(String::from).to_vec(), Vec::new()));
    for (keys, said) in [
        ("volumes: ['/var/run/docker.sock:/s']", "socket of a container engine"),
        ("volumes: ['/proc/:/host/proc:ro']", "`/proc` of the host"),
        ("volumes: ['remote:/x']", "`driver_opts`"),
        (
            "volumes: [{ type: volume, source: data, target: /x, volume: { subpath: y } }]",
            "`subpath`",
        ),
        ("volumes_from: ['container:x']", "outside the project"),
        ("privileged: true", "`privileged`"),
        ("network_mode: host", "`network_mode: host`"),
        ("network_mode: 'container:b'", "only `service:NAME`"),
        ("network_mode: 'service:b', ports: [80]", "`ports`: move that"),
        ("pid: 'service:b'", "`pid: service:b`"),
        ("devices: [/dev/fuse]", "`devices`"),
        ("secrets: [swarm]", "external secret `swarm`"),
        ("build: 'https://git.example/a.git#main'", "only local directories"),
        ("pre_start: [{ command: a }]", "`pre_start`"),
    ] {
        let Service { refused, ignored, .. } = service(keys);
        assert!(
            refused.len() == 1 && refused[0].contains(said) && ignored.is_empty(),
            "{refused:?} {ignored:?}"
        );
    }
}

#[test]
fn errors_name_the_key_and_the_cause() {
    for (keys, said) in [
        ("depends_on: [c]", "a: it depends on `c`, which is not a service"),
        ("depends_on: [off]", "a: it depends on `off`, whose profile is not active"),
        ("network_mode: 'service:c'", "a: it depends on `c`, which is not a service"),
        ("links: [a]", "depend on each other: `a` → `a`"),
        ("volumes: ['lost:/x']", "a: volumes: `lost` is not in the top-level `volumes`"),
        ("volumes: ['$NO:/x']", "found `:/x`; the variable `NO` is not set"),
        ("networks: [back]", "a: networks: `back` is not"),
        ("ports: ['80:http']", "a: ports: `80:http` is not a port"),
        ("healthcheck: { interval: 5 }", "a: healthcheck: interval: expected a duration"),
        ("healthcheck: { test: [curl, x] }", "test: expected `CMD`"),
        ("environment: [A: b]", "a: environment: expected a map, or a list"),
        ("hostname: \"a\\n10.0.0.1 b\"", "is not a host name"),
        ("user: [a]", "a: user: expected a string"),
        ("command: a (b)", "a: command: `(` must be in quotes"),
    ] {
        let error = with_keys(keys).unwrap_err();
        assert!(error.starts_with("compose.yaml: ") && error.contains(said), "{error}");
    }
    let error = load(&[("compose.yaml", "services: { ../a: { image: i } }")]).unwrap_err();
    assert!(error.contains("`../a` is not a valid name"), "{error}");
}

#[test]
fn expansion_and_nesting_have_limits() {
    let doubling = "A=x\n".to_owned() + &"A=$A$A\n".repeat(64);
    let error = load(&[("compose.yaml", ""), (".env", &doubling)]).unwrap_err();
    assert!(error.contains("more than 16 MiB"), "{error}");
    let error = with_value(&("${A:-".repeat(99) + &"}".repeat(99))).unwrap_err();
    assert!(error.contains("nested"), "{error}");
    for circular in ["services: { a: { extends: a } }", "include: [compose.yaml]"] {
        let error = load(&[("compose.yaml", circular)]).unwrap_err();
        assert!(error.contains("circular"), "{error}");
    }
    let error = read_text(io::repeat(b' ')).unwrap_err().to_string();
    assert!(error.contains("larger than 1 MiB"), "{error}");
}

#[test]
fn a_compose_file_is_not_a_workload() {
    for text in ["services: {}", "\u{feff}{ \"include\": [a] }", "services:\r\n  a: ["] {
        assert!(is_compose_file(text), "{text}");
    }
    for text in ["", "target: a\nservices:", "target:\n  services: [", "- services"] {
        assert!(!is_compose_file(text), "{text}");
    }
}

#[test]
fn a_file_reads_the_same_however_it_was_saved() {
    let compose = "services:\n  a:\n    env_file: e\n    image: é\n    command:\n      - |\n        a\n        b\n";
    let read = |save: &dyn Fn(&str) -> Vec<u8>| {
        let [compose, env] =
            [compose, "A=1\nB=\"x\"\nSET\n"].map(|it| read_text(&save(it)[..]).unwrap());
        format!("{:?}", load(&[("compose.yaml", &compose), ("e", &env)]).unwrap())
    };
    let windows = |text: &str| format!("\u{feff}{}", text.replace('\n', "\r\n"));
    let plain = read(&|text| text.into());
    assert_eq!(read(&|text| windows(text).into()), plain);
    assert_eq!(read(&|text| text.replace('\n', "\r").into()), plain);
    for unit in [u16::to_le_bytes, u16::to_be_bytes] {
        assert_eq!(read(&|text| windows(text).encode_utf16().flat_map(unit).collect()), plain);
        assert_eq!(read(&|text| text.encode_utf16().flat_map(unit).collect()), plain);
    }
    assert!(
        read_text(&b"A=1\nB=\xe9"[..]).unwrap_err().to_string().contains("line 2 is not UTF-8")
    );
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 128, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn escaped_text_is_read_back(text in r#"(\$\{SET\}|[ -~\né$'"\\]){0,12}"#) {
        let escaped = text.replace('\\', r"\\").replace('"', "\\\"");
        let file = json!({ "services": { "a": {
            "environment": [format!("V={}", text.replace('$', "$$"))],
            "command": format!("x \"{}\" y", escaped.replace('$', "$$")),
            "env_file": "e",
        } } });
        let dotenv = format!("W=\"{}\"", escaped.replace('$', r"\$"));
        let project = load(&[("compose.yaml", &file.to_string()), ("e", &dotenv)]).unwrap();
        let service = &project.services[0];
        prop_assert_eq!(service.argv(&[], &[]), ["x", &text, "y"]);
        prop_assert_eq!([variable(service, "V"), variable(service, "W")], [Some(&*text); 2]);
    }

    #[test]
    fn any_input_is_read_or_refused_with_the_name_of_its_file(
        key in "command|ports|volumes|environment|build|extends|depends_on|env_file|tmpfs|secrets|networks|\
                extra_hosts|volumes_from|links|shm_size|stop_grace_period|restart|healthcheck|deploy",
        value in r#"(\$\{|SET|:-|\.\.|!reset |[${}\[\],:'"\\ =/é1bms.~-]){0,8}"#,
        dotenv in r#"(export |KEY|\$\{|[=:#'"\\ \n}é$]){0,8}"#,
    ) {
        let compose = format!("services:\n  b: {{ build: . }}\n  a:\n    {key}: {value}");
        for dotenv in ["", &dotenv] {
            match load(&[("compose.yaml", &compose), (".env", dotenv)]) {
                Ok(project) => {
                    prop_assert_eq!(project.services.len(), 2);
                    let mut targets = project.services[1].mounts.iter().map(|mount| &mount.target);
                    prop_assert!(targets.all(|it| it.starts_with('/') && it.split('/').all(|it| it != "..")));
                }
                Err(why) => prop_assert!(why.starts_with("compose.yaml: ") || why.starts_with(".env:"), "{why}"),
            }
        }
    }

    #[test]
    fn a_file_that_overrides_itself_changes_nothing(keys in prop::sample::subsequence(vec![
        "command: a b", "entrypoint: [a]", "environment: [A=1, SET]", "ports: ['1:2']", "volumes: ['./a:/a', /b]",
        "tmpfs: /t", "links: [b]", "extra_hosts: { h: 10.0.0.1 }", "group_add: [1]", "build: .", "volumes_from: [b]",
        "healthcheck: { test: [CMD, a] }", "depends_on: [b]", "networks: [default]", "cap_add: [ALL]",
    ], 0..6)) {
        let text = format!("services: {{ a: {{ {} }}, b: {{ image: i }} }}", keys.join(", "));
        let once = load(&[("compose.yaml", &text)]).unwrap();
        let twice = load(&[("compose.yaml", &text), ("compose.override.yml", &text)]).unwrap();
        prop_assert_eq!(format!("{:?}", once.services), format!("{:?}", twice.services));
    }

    #[test]
    fn services_are_accepted_unless_they_have_a_cycle(edges in prop::collection::btree_set((0..4_usize, 0..4_usize), 0..6)) {
        let needs = |at| edges.iter().filter(move |edge| edge.0 == at).map(|edge| edge.1);
        let service = |at| (format!("s{at}"), json!({ "depends_on": Vec::from_iter(needs(at).map(|it| format!("s{it}"))) }));
        let file = json!({ "services": serde_json::Map::from_iter((0..4).map(service)) });
        // Only a cycle allows a walk as long as the number of services.
        let ends = (0..4).fold(Vec::from_iter(0..4), |ends, _| ends.into_iter().flat_map(needs).collect());
        prop_assert_eq!(load(&[("compose.yaml", &file.to_string())]).is_ok(), ends.is_empty());
    }

    #[test]
    fn durations_add_up(hours in 0..99_u64, seconds in 0..999_u64, millis in 0..9999_u64) {
        let found = service(&format!("stop_grace_period: {hours}h{seconds}s{millis}ms")).stop_grace_period;
        prop_assert_eq!(found, Some(Duration::from_millis((hours * 3600 + seconds) * 1000 + millis)));
    }
}
