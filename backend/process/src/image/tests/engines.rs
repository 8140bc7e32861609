//! Builds, pulls and engines' stores, with `engine.sh` in the place of each program.

use super::{Fixture, assert_error, docker_archive, tar};
use crate::image::{Build, Dockerfile, Pull, Request};
use serde_json::Value;
use std::fs;
use std::os::unix::fs::symlink;

const MOCK: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/image/tests/engine.sh");

fn with(engines: &[&str]) -> Fixture {
    let fixture = Fixture::new();
    fixture.write("bin/image.tar", docker_archive("any", &[tar(&["from = engine"])], &Value::Null));
    for engine in engines {
        symlink(MOCK, fixture.path(&format!("bin/{engine}"))).unwrap();
    }
    fixture
}

/// The calls since the last time, one per line.
fn calls(fixture: &Fixture) -> String {
    let calls = fs::read_to_string(fixture.path("bin/calls")).unwrap_or_default();
    fixture.write("bin/calls", "");
    calls
}

fn named(name: &str, pull: Pull) -> Request {
    Request { name: name.to_owned(), pull, ..Request::default() }
}

fn build(fixture: &Fixture, dockerfile: &str) -> Request {
    fixture.write("project/Dockerfile", dockerfile);
    let build = Build {
        context: fixture.path("project"),
        dockerfile: Dockerfile::Path("Dockerfile".into()),
        args: vec![("TEXT".into(), "$(exit 1) 'a b'".into()), ("TAG".into(), "3".into())],
        target: Some("last".into()),
        excluded: vec![fixture.path("project/out/re*ports"), fixture.path("elsewhere")],
    };
    Request { build: Some(build), ..named("app", Pull::Missing) }
}

#[test]
fn every_store_is_asked_before_a_pull_and_an_image_is_copied_once() {
    let fixture = with(&["docker", "podman"]);
    fixture.write("bin/podman.names", "localhost/app:latest\n");
    let image = fixture.image(&named("app", Pull::Missing)).unwrap();
    assert_eq!(fixture.files(&image.tree), ["from = engine"]);
    let first = calls(&fixture);
    assert!(first.contains("podman [save]") && !first.contains("[pull]"), "{first}");
    assert_eq!(fixture.image(&named("app", Pull::Never)).unwrap(), image);
    assert!(!calls(&fixture).contains("[save]"));
    assert_error(fixture.image(&named("other", Pull::Never)), true, "pull policy is `never`");
}

#[test]
fn an_image_that_docker_saves_without_its_layers_comes_from_another_engine() {
    let fixture = with(&["docker"]);
    fixture.write("bin/docker.names", "docker.io/library/app:latest\n");
    let manifest = r#"manifest.json = [{"Config":"config.json","Layers":["layer.tar"]}]"#;
    fixture.write("bin/docker.tar", tar(&[manifest]));
    let error = fixture.image(&named("app", Pull::Missing)).unwrap_err().to_string();
    assert!(error.contains("`docker save` may omit layers"), "{error}");
    symlink(MOCK, fixture.path("bin/skopeo")).unwrap();
    let image = fixture.image(&named("app", Pull::Missing)).unwrap();
    assert_eq!(fixture.files(&image.tree), ["from = engine"]);
}

#[test]
fn the_image_of_an_earlier_build_is_never_taken() {
    let fixture = with(&["docker"]);
    let request = build(&fixture, "FROM scratch");
    fixture.image(&request).unwrap();
    let calls = calls(&fixture);
    assert!(calls.contains("[build][--load]") && calls.contains("[save][sha256:1111"), "{calls}");
    fixture.write("bin/loads-nothing", "");
    assert_error(fixture.image(&request), false, "its image is not in Docker's store");
}

#[test]
fn docker_gets_no_path_outside_the_project() {
    for excluded in ["project/reports", "elsewhere"] {
        let fixture = with(&["docker"]);
        fixture.write("images/base.tar", docker_archive("base", &[tar(&["a = 1"])], &Value::Null));
        let mut request =
            Request { search: vec![fixture.path("images")], ..build(&fixture, "FROM base") };
        request.build.as_mut().unwrap().excluded = vec![fixture.path(excluded)];
        fixture.image(&request).unwrap();
        let calls = calls(&fixture).replace(fixture.path("project").to_str().unwrap(), "project");
        assert!(
            calls.contains("[load]") && calls.contains("[save]") && !calls.contains("[/"),
            "{calls}"
        );
        assert!(fs::read_to_string(fixture.path("bin/Dockerfile")).unwrap().contains("chaos-base"));
    }
}

#[test]
fn each_engine_pulls_once_unless_the_policy_is_always() {
    for engine in ["docker", "podman", "buildah", "skopeo"] {
        let fixture = with(&[engine]);
        let pulls = [Pull::Missing, Pull::Missing, Pull::Always].map(|pull| {
            let image = fixture.image(&named("127.0.0.1:1/app", pull)).unwrap();
            assert_eq!(fixture.files(&image.tree), ["from = engine"]);
            let calls = calls(&fixture);
            calls.contains("[pull]") || calls.contains("[copy]")
        });
        assert_eq!(pulls, [true, false, true], "{engine}");
        assert!(engine == "skopeo" || fixture.progress.take().contains(&"layer done".to_owned()));
    }
}

#[test]
fn a_docker_without_a_daemon_is_skipped_and_the_cache_is_the_last_resort() {
    let fixture = with(&["docker", "buildah"]);
    fixture.write("bin/docker.version.fails", "Client: 1\ncannot connect to the daemon\n");
    let request = build(&fixture, "FROM scratch");
    let image = fixture.image(&request).unwrap();
    assert!(calls(&fixture).contains("buildah [build][--format=docker][--layers]"));

    fs::remove_file(fixture.path("bin/buildah")).unwrap();
    assert_error(
        fixture.image(&request),
        false,
        "docker: cannot connect to the daemon\n    Start its daemon",
    );
    fixture.write("bin/docker.version.fails", "connect: permission denied");
    assert_error(fixture.image(&request), false, "join the group `docker`");

    fs::remove_file(fixture.path("bin/docker")).unwrap();
    assert_eq!(fixture.image(&request).unwrap(), image);
    assert!(fixture.progress.take()[0].contains("using the cached app"));
    let other = fixture.image(&named("other", Pull::Missing));
    assert_error(other, false, "install one");
}

#[test]
fn a_build_gets_its_arguments_verbatim_and_not_the_reports() {
    for engine in ["docker", "podman"] {
        let fixture = with(&[engine]);
        fixture.write("project/.dockerignore", "*.log");
        fixture.image(&build(&fixture, "FROM scratch")).unwrap();
        let calls = calls(&fixture);
        assert!(calls.contains("[--target=last][--build-arg=TEXT=$(exit 1) 'a b']"), "{calls}");
        let ignored = fs::read_to_string(fixture.path("bin/ignored")).unwrap();
        assert_eq!(ignored, "*.log\nout/re\\*ports\n");
    }
}

#[test]
fn the_search_path_replaces_a_build_or_its_base() {
    let fixture = with(&["podman"]);
    fixture.write(
        "images/base.tar",
        docker_archive("python:3-slim", &[tar(&["a = 1"])], &Value::Null),
    );
    let dockerfile = "ARG TAG=2\nfrom --platform=x \\\n  python:${TAG}-${KIND:-slim} AS one\n\
                      RUN cat <<'END'\nFROM python:3-slim\nEND\nFROM one AS last\nFROM redis";
    let request = Request { search: vec![fixture.path("images")], ..build(&fixture, dockerfile) };
    fixture.image(&request).unwrap();
    let base = fixture.search("python:3-slim", "images").unwrap();
    let name = format!("localhost/chaos-base:{}", base.id);
    let built = fs::read_to_string(fixture.path("bin/Dockerfile")).unwrap();
    assert_eq!(built, dockerfile.replace("python:${TAG}-${KIND:-slim}", &name));
    assert!(calls(&fixture).contains("podman [load]"));
    assert_eq!(fixture.search(&name, "bin/loaded.tar").unwrap(), base);

    assert_eq!(fixture.image(&Request { name: "python:3-slim".into(), ..request }).unwrap(), base);
    assert_eq!(calls(&fixture), "");
}

#[test]
fn a_failed_build_names_the_dockerfile_and_the_last_lines() {
    let fixture = with(&["docker"]);
    let output: String = (1..=30).map(|line| format!("step {line}\n")).collect();
    fixture.write("bin/docker.build.fails", output);
    let request = build(&fixture, "FROM scratch");
    let expected = "project/Dockerfile`: `docker` failed (exit status: 1)\n  step 19\n";
    assert_error(fixture.image(&request), true, expected);
    fs::remove_file(fixture.path("project/Dockerfile")).unwrap();
    assert_error(fixture.image(&request), true, "cannot read the Dockerfile");
}
