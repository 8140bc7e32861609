//! Compares what containers observe under chaos with what they observed under Docker: see `tests/docker`.

use super::{BUSYBOX, Project};
use crate::cli_support::{Ended, names, program, repository};
use std::collections::BTreeMap;
use std::fs;
use std::process::Command;

/// The steps of `observe.sh`.
const LIFECYCLE: &str = "
steps:
  - kill: { nodes: [subject] }
  - wait: 6s
  - start: { nodes: [subject] }
  - wait: 2s
  - inject: { fault: { terminate: { victims: [subject], lasts: 100ms } } }
  - wait: 2s
  - inject: { fault: { recreate: { victims: [subject], lasts: 100ms } } }
  - wait: 2s";
const NO_FAULTS: &str = "duration: 100ms\nfaults: []";

type Observations = BTreeMap<String, String>;

fn read(name: &str) -> String {
    fs::read_to_string(repository("tests/docker").join(name)).unwrap()
}

fn observations<'a>(lines: impl Iterator<Item = &'a str>) -> Observations {
    let mut all = Observations::new();
    for (key, value) in lines.filter_map(|line| line.split_once(':')) {
        let earlier = all.insert(key.to_owned(), value.trim().to_owned());
        assert!(earlier.is_none_or(|it| it == value.trim()), "`{key}` has two values");
    }
    all
}

fn under_docker(project: &str) -> Observations {
    observations(read(&format!("{project}.observed")).lines())
}

struct Difference {
    key: String,
    under_chaos: String,
    reason: String,
}

fn differences() -> Vec<Difference> {
    let parse = |paragraph: &str| {
        let (observation, reason) = paragraph.trim().split_once('\n').unwrap();
        let (key, value) = observation.split_once(": ").unwrap();
        Difference { key: key.to_owned(), under_chaos: value.to_owned(), reason: reason.to_owned() }
    };
    read("differences.txt").split("\n\n").skip(1).map(parse).collect()
}

fn conforms(name: &str, keys: &str, flags: &str, exempt: &[&str]) {
    let project = Project::empty();
    project.home.write("compose.yaml", &read(&format!("{name}.yaml")));
    let mut image = Command::new(repository("tests/docker/image.sh"));
    assert!(image.arg(project.home.path().join("images")).status().unwrap().success());
    project.run(keys, flags).code(0);
    let nodes = names(&project.home.campaign("reports").join("runs/1/nodes")).len() as u16;
    let logs: String = (1..=nodes).map(|node| project.log(node)).collect();
    let found = observations(logs.lines().filter_map(|line| line.strip_prefix("observed ")));
    let mut expected = under_docker(name);
    for Difference { key, under_chaos, .. } in differences() {
        expected.entry(key).and_modify(|value| *value = under_chaos);
    }
    let mut wrong = BTreeMap::new();
    for key in expected.keys().chain(found.keys()) {
        let (expected, found) = (expected.get(key), found.get(key));
        if expected != found && !exempt.contains(&key.as_str()) {
            wrong.insert(key, format!("expected {expected:?}, found {found:?}"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn containers_find_what_they_find_under_docker() {
    conforms("environment", NO_FAULTS, "--exact", &[]);
}

#[test(slow, needs(Namespaces, Root, Program(BUSYBOX)))]
fn containers_find_the_same_in_real_time() {
    let of_the_host = ["500,000 open files are allowed", "a user namespace can be created"];
    conforms("environment", NO_FAULTS, "", &of_the_host);
}

#[test(slow, needs(Kernel, Program(BUSYBOX)))]
fn containers_stop_and_return_as_under_docker() {
    conforms("lifecycle", LIFECYCLE, "--exact", &[]);
}

#[test]
fn the_manual_lists_the_intended_differences() {
    let docker: Observations =
        ["environment", "lifecycle"].into_iter().flat_map(under_docker).collect();
    let mut list = String::new();
    for Difference { key, under_chaos, reason } in differences() {
        assert_ne!(docker[&key], under_chaos, "`{key}` does not differ");
        list += &format!("* {}\n", reason.replace('\n', "\n  "));
    }
    let manual = fs::read_to_string(repository("docs/guides/COMPOSE.md")).unwrap();
    assert!(
        manual.contains(&format!("\n\n{list}\n")),
        "docs/guides/COMPOSE.md must have this list:\n{list}"
    );
}

fn builds_with(engine: &str) {
    let mut script = Command::new(repository("tests/docker/build.sh"));
    Ended::from(script.arg(program()).arg(engine).output().unwrap()).code(0);
}

#[test(slow, needs(Namespaces, Root, Program(BUSYBOX), Program("podman")))]
fn podman_builds_and_saves_images() {
    builds_with("podman");
}

/// `.ci/setup` installs the `docker` of that package under this name.
#[test(slow, needs(Namespaces, Root, Program(BUSYBOX), Program("podman-docker")))]
fn podman_does_the_same_under_the_name_of_docker() {
    builds_with("podman-docker");
}
