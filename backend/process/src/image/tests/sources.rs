//! Names, archives and configurations.

use super::{Fixture, assert_error, configuration, docker_archive, seeded, tar};
use crate::image::bases::bases;
use crate::image::config::Platform;
use crate::image::reference::Reference;
use crate::image::{Config, Digest, Health};
use flate2::write::GzEncoder;
use proptest::prelude::*;
use serde_json::{Value, json};
use std::fs;
use std::io::Write;
use std::time::Duration;

#[test]
fn names_are_normalized_as_docker_does() {
    let parse = |name| Reference::parse(name).unwrap();
    for same in [
        "library/redis:latest",
        "docker.io/redis",
        "index.docker.io/library/redis",
        "localhost/redis",
    ] {
        assert!(parse("redis").is_named(&parse(same)), "{same}");
    }
    for other in ["redis:7", "quay.io/redis", "localhost:5000/redis", "bitnami/redis"] {
        assert!(!parse("redis").is_named(&parse(other)), "{other}");
    }
    assert_eq!(parse("docker:dind").qualified(), "docker.io/library/docker:dind");
    assert_eq!(parse("host:5000/a/b").qualified(), "host:5000/a/b:latest");
    for bad in ["", "--help", "Redis", "a b", "a:", "a//b", "a@sha256:12", "../a"] {
        assert!(Reference::parse(bad).is_err(), "{bad}");
    }
    assert!("../".repeat(22)[..64].parse::<Digest>().is_err());
}

proptest! {
    #![proptest_config(seeded(256))]

    #[test]
    fn a_base_is_a_word_of_the_dockerfile(text in r"((FROM |ARG a=|# |RUN <<)?[aé$ ]{1,3}( AS a)?\\?\r?\n){0,8}") {
        for base in bases(&text, &[]) {
            let word = &text[base.span];
            prop_assert!(word.contains('$') || word == base.name);
        }
    }

    #[test]
    fn a_qualified_name_names_the_same_image(text in "(localhost/|a.b/|-)?[ab._]{1,3}[ab/:]{0,4}.?") {
        if let Ok(reference) = Reference::parse(&text) {
            prop_assert!(!text.starts_with('-'));
            prop_assert_eq!(Reference::parse(&reference.qualified())?, reference);
        }
    }
}

fn blob(fixture: &Fixture, bytes: impl AsRef<[u8]>) -> Value {
    let digest = Digest::of(bytes.as_ref());
    fixture.write(&format!("images/redis/blobs/sha256/{digest}"), bytes);
    json!({ "digest": format!("sha256:{digest}") })
}

fn manifest(fixture: &Fixture, architecture: &str) -> Value {
    let layers = [tar(&[&format!("cpu = {architecture}")])];
    let config = blob(fixture, configuration(&layers, &Value::Null).to_string());
    let manifest = json!({ "config": config, "layers": [blob(fixture, &layers[0])] });
    let mut descriptor = blob(fixture, manifest.to_string());
    descriptor["platform"] = json!({ "os": "linux", "architecture": architecture });
    descriptor
}

#[test]
fn a_layout_is_searched_by_name_digest_and_platform() {
    let (fixture, native) = (Fixture::new(), Platform::native_architecture());
    let index = |architectures: &[&str], key: &str, name: &str| {
        let manifests: Vec<_> = architectures.iter().map(|it| manifest(&fixture, it)).collect();
        let mut descriptor = blob(&fixture, json!({ "manifests": manifests }).to_string());
        descriptor["annotations"] = json!({ key: name });
        descriptor
    };
    let manifests = [
        index(&["s390x", native], "org.opencontainers.image.ref.name", "7"),
        index(&[native], "io.containerd.image.name", "docker.io/library/web:latest"),
        index(&["s390x"], "org.opencontainers.image.ref.name", "mainframe:1"),
    ];
    fixture.write("images/redis/index.json", json!({ "manifests": manifests }).to_string());
    fixture.write("images/redis/oci-layout", "{}");
    fixture.write("images/notes.txt", "no archive");

    let pinned = format!("any@{}", manifests[0]["digest"].as_str().unwrap());
    for name in ["redis:7", "web", &pinned] {
        let image = fixture.search(name, "images").unwrap();
        assert_eq!(fixture.files(&image.tree), [format!("cpu = {native}")]);
    }
    assert_error(fixture.search("mainframe:1", "images"), true, "it is for `linux/s390x`");
    assert_error(fixture.search("redis:8", "images"), false, "`--images PATH`");
    assert_error(fixture.search("web", "absent"), true, "cannot read images from");
    assert_error(fixture.search("web", "images/notes.txt"), true, "not a tar file");

    let path = |digest: &str| format!("images/redis/blobs/{}", digest.replace(':', "/"));
    let layer = Digest::of(&tar(&[&format!("cpu = {native}")]));
    fs::remove_file(fixture.path(&path(&format!("sha256:{layer}")))).unwrap();
    fixture.search("web", "images").expect("a converted image needs no layer");
    fixture.write(&path(manifests[1]["digest"].as_str().unwrap()), "{}");
    assert_error(fixture.search("web", "images"), true, "it has another digest");
}

#[test]
fn a_gzipped_docker_archive_keeps_its_configuration() {
    let config = json!({
        "Entrypoint": ["/init"], "Cmd": null, "Env": ["A=b=c", "EMPTY="], "User": "app:app",
        "WorkingDir": "/srv", "Volumes": { "/data": {} }, "StopSignal": "SIGINT",
        "ExposedPorts": { "9000-9001/tcp": {}, "53/udp": {}, "80": {}, "443/tcp": {} },
        "Healthcheck": { "Test": ["CMD-SHELL", "test -e up"], "Timeout": 2_000_000_000, "StartPeriod": 0 },
    });
    let (fixture, mut gzip) =
        (Fixture::new(), GzEncoder::new(Vec::new(), flate2::Compression::fast()));
    gzip.write_all(&docker_archive("localhost/app:1", &[tar(&["a = 1"])], &config)).unwrap();
    fixture.write("app.tgz", gzip.finish().unwrap());
    let image = fixture.search("app:1", "").unwrap();
    let test = ["/bin/sh", "-c", "test -e up"].map(String::from).to_vec();
    let expected = Config {
        entrypoint: vec!["/init".into()],
        command: Vec::new(),
        env: vec![("A".into(), "b=c".into()), ("EMPTY".into(), String::new())],
        user: "app:app".into(),
        working_dir: "/srv".into(),
        ports: vec![80, 443, 9_000, 9_001],
        volumes: vec!["/data".into()],
        health: Some(Health { test, timeout: Some(Duration::from_secs(2)), ..Health::default() }),
        stop_signal: Some("SIGINT".into()),
    };
    assert_eq!(image.config, expected);
    assert_eq!(fixture.progress.take(), ["unpacking app:1"]);
    assert_eq!(fixture.search("app:1", "").unwrap(), image);
    assert!(fixture.progress.take().is_empty());

    fs::remove_dir_all(fixture.path("cache/trees")).unwrap();
    assert_eq!(fixture.search("app:1", "").unwrap(), image);
    assert_eq!(fixture.files(&image.tree), ["a = 1"]);
}
