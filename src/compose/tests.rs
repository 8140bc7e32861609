use super::{Condition, Project, Service, Source, Text};
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use std::io;
use std::path::Path;

fn load(files: &[(&str, &str)]) -> Result<Project, String> {
    let read = |path: &Path| {
        let found = files.iter().find(|(name, _)| Path::new(name) == path);
        found.map(|(_, text)| (*text).to_owned()).ok_or(io::Error::from(io::ErrorKind::NotFound))
    };
    let environment =
        [("SET", "s"), ("EMPTY", "")].map(|(name, value)| (name.into(), value.into()));
    Ok(Project::load(&read, &environment.into())?.unwrap())
}

fn variable(service: &Service, name: &str) -> Option<String> {
    service.environment[name].as_ref().map(Text::to_string)
}

fn argv(service: &Service) -> Vec<String> {
    let image = service.build.as_ref().and_then(|build| build.image.as_ref());
    service.argv(image).iter().map(Text::to_string).collect()
}

fn with_value(value: &str) -> Result<Project, String> {
    let file = serde_json::json!({ "services": { "a": { "environment": { "V": value } } } });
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
    ] {
        let project = with_value(template).unwrap();
        assert_eq!(variable(&project.services[0], "V").unwrap(), expected);
        assert!(project.problems.errors.is_empty());
        assert_eq!(project.problems.warnings.len(), usize::from(template.contains("$NO.")));
    }
    assert_eq!(with_value("${EMPTY:?}").unwrap().problems.errors.len(), 1);
    for invalid in ["${", "${}", "${A:}", "${A/b/c}", "${1}"] {
        let error = with_value(invalid).unwrap_err();
        assert!(error.starts_with("compose.yaml: services: a: environment: V: "), "{error}");
    }
}

#[test]
fn environment_overrides_env_files_and_passes_variables_through() {
    let compose = "
x-shared: &shared { ON: no, N: 0x1f, B: own }
services:
  a:
    env_file: [a.env, { path: b.env, format: raw }, { path: none, required: false }, lost.env]
    environment: { <<: *shared, SET: , UNSET: }";
    let first =
        "# c\nexport A = 1 # c\r\nB=2\nC='$A \\' #'\nD=\"$A\\n\\$A\nx\" # c\nE: a#b\nEMPTY\nR=1";
    let project =
        load(&[("compose.yaml", compose), ("a.env", first), ("b.env", "R='$A'")]).unwrap();
    let found = ["A", "B", "C", "D", "E", "EMPTY", "R", "ON", "N", "SET"]
        .map(|name| variable(&project.services[0], name).unwrap());
    assert_eq!(found, ["1", "own", "$A ' #", "1\n$A\nx", "a#b", "", "'$A'", "no", "31", "s"]);
    assert_eq!(variable(&project.services[0], "UNSET"), None);
    assert_eq!(
        Vec::from_iter(project.problems.errors),
        ["the `env_file` lost.env of `a` does not exist"]
    );
}

#[test]
fn secrets_keep_their_references() {
    let compose = "services: { a: { command: run --url=$URL \"$SET\" $USER $OTHER } }";
    let dotenv = "USER=u\nDB_PASSWORD=\"p\"\nURL=db://$USER:$DB_PASSWORD@db\nOTHER=db://u:p@db # c";
    let project = load(&[("compose.yaml", compose), (".env", dotenv)]).unwrap();
    assert_eq!(argv(&project.services[0]), ["run", "--url=db://u:p@db", "s", "u", "db://u:p@db"]);
    let pieces = project.services[0].command.iter().flatten().flat_map(Text::pieces);
    let references = pieces.filter_map(|piece| piece.reference.as_ref());
    let found: Vec<_> =
        references.map(|it| (&*it.name, it.file.is_some(), it.frame.is_some())).collect();
    assert_eq!(found, [("DB_PASSWORD", true, true), ("SET", false, false), ("OTHER", true, false)]);
}

#[test]
fn extends_and_the_override_file_are_merged() {
    let base = "services: { base: { build: ., command: [a, b], environment: [A=1, B=1], ports: [1], volumes: ['./x:/x', 'data:/y'] } }";
    let main = "
services:
  a: { extends: { file: sub/base.yaml, service: base }, environment: { B: 2, C: 2 }, expose: [9], depends_on: [b] }
  b: { profiles: [on], deploy: { replicas: '3' } }
  c: { profiles: [off] }";
    let later = "
services:
  a:
    command: [c]
    environment: { C: !reset null }
    ports: ['127.0.0.1:80:2-3/udp', { target: 4 }]
    expose: !override [5]
    volumes: ['/z:/y:ro']
    depends_on: { b: { condition: service_healthy } }";
    let files = [
        ("compose.yaml", main),
        ("sub/base.yaml", base),
        ("compose.override.yaml", later),
        (".env", "COMPOSE_PROFILES=on"),
    ];
    let project = load(&files).unwrap();
    let [a, b] = &project.services[..] else { panic!("{project:?}") };
    assert_eq!((argv(a), b.replicas, &*project.disabled[0].name), (vec!["c".to_owned()], 3, "c"));
    assert_eq!(Vec::from_iter(a.environment.keys()), ["A", "B"]);
    assert_eq!(variable(a, "B").unwrap(), "2");
    assert_eq!(Vec::from_iter(a.ports.iter().map(|port| port.number)), [1, 2, 4, 5]);
    let sources = Vec::from_iter(a.mounts.iter().map(|mount| mount.source.clone()));
    assert_eq!(sources, [Source::Bind("sub/x".into()), Source::Bind("/z".into())]);
    assert_eq!(a.build.as_ref().unwrap().context, Path::new("sub"));
    assert_eq!(a.depends_on["b"], Condition::Healthy);
}

#[test]
fn the_dockerfile_supplies_what_the_service_does_not_say() {
    let dockerfile = r#"
ARG PORT=1
FROM python:3 AS base
ARG PORT
WORKDIR /srv
workdir app
ENV A="x y" \
    # a comment
    P=$PORT
ENV OLD a ${P}
RUN <<END
CMD wrong
END
COPY --chown=a ./src .
EXPOSE $P/tcp
CMD ["serve"]
ENTRYPOINT ["python3"]
FROM base
ENTRYPOINT run $A
"#;
    for (keys, expected) in [
        ("build: { target: base, args: [PORT=80] }", "python3|serve"),
        ("build: { target: base, args: [PORT=80] }, command: a 'b c'", "python3|a|b c"),
        ("build: { target: base, args: [PORT=80] }, entrypoint: [a]", "a"),
        ("build: { args: { PORT: 80 } }", "/bin/sh|-c|run $A"),
    ] {
        let compose = format!("services: {{ a: {{ {keys} }} }}");
        let project = load(&[("compose.yaml", &compose), ("Dockerfile", dockerfile)]).unwrap();
        assert_eq!(argv(&project.services[0]).join("|"), expected);
        let image = project.services[0].build.clone().unwrap().image.unwrap();
        let values = Vec::from_iter(image.environment.values().map(Text::to_string));
        assert_eq!(values, ["x y", "a 80", "80"]);
        assert_eq!((image.ports[0].number, &*image.copies[0].target), (80, Path::new("/srv/app")));
    }
}

#[test]
fn expansion_and_nesting_have_limits() {
    let doubling = "A=x\n".to_owned() + &"A=$A$A\n".repeat(64);
    let error = load(&[("compose.yaml", ""), (".env", &doubling)]).unwrap_err();
    assert!(error.contains("more than 16 MiB"), "{error}");
    let error = with_value(&("${A:-".repeat(99) + &"}".repeat(99))).unwrap_err();
    assert!(error.contains("nested"), "{error}");
    let error = load(&[("compose.yaml", "services: { a: { extends: a } }")]).unwrap_err();
    assert!(error.contains("circular"), "{error}");
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

    #[test]
    fn escaped_text_is_read_back(text in r#"(\$\{SET\}|[ -~\né$'"\\]){0,12}"#) {
        let escaped = text.replace('\\', r"\\").replace('"', "\\\"");
        let file = serde_json::json!({ "services": { "a": {
            "environment": [format!("V={}", text.replace('$', "$$"))],
            "command": format!("x \"{}\" y", escaped.replace('$', "$$")),
            "env_file": "e",
        } } });
        let dotenv = format!("W=\"{}\"", escaped.replace('$', r"\$"));
        let project = load(&[("compose.yaml", &file.to_string()), ("e", &dotenv)]).unwrap();
        let service = &project.services[0];
        prop_assert_eq!(argv(service), ["x", &text, "y"]);
        prop_assert_eq!(variable(service, "V"), Some(text.clone()));
        prop_assert_eq!(variable(service, "W"), Some(text));
    }

    #[test]
    fn any_input_is_read_or_refused_with_the_name_of_its_file(
        key in "command|ports|volumes|environment|build|extends|depends_on|env_file",
        value in r#"(\$\{|SET|:-|[${}\[\],:'"\\ =/é1-]){0,8}"#,
        dotenv in r#"(export |KEY|\$\{|[=:#'"\\ \n}é$]){0,8}"#,
        dockerfile in r#"(\n(FROM|ENV|ARG|COPY|CMD|WORKDIR) |<<A|--|\$\{|[A=\\'" }é$]){0,10}"#,
    ) {
        let compose = format!("services:\n  b: {{ build: . }}\n  a:\n    {key}: {value}");
        let dockerfile = format!("FROM a{dockerfile}");
        match load(&[("compose.yaml", &compose), (".env", &dotenv), ("Dockerfile", &dockerfile)]) {
            Ok(project) => prop_assert_eq!(project.services.len(), 2),
            Err(why) => prop_assert!(why.starts_with("compose.yaml: ") || why.starts_with(".env:"), "{why}"),
        }
    }
}
