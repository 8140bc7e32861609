//! Finds the command of a project's end-to-end tests or load script. Unit tests never talk to a running project.

use super::read;
use std::path::Path;

/// Names of directories and scripts, the likeliest first.
const KINDS: [&str; 7] =
    ["e2e", "end_to_end", "acceptance", "functional", "system", "smoke", "integration"];
const PARENTS: [&str; 3] = ["tests/", "test/", ""];

pub(super) fn propose(folder: &Path) -> Option<String> {
    let package = read(&folder.join("package.json")).ok();
    let package: serde_json::Value =
        package.and_then(|it| serde_json::from_str(&it).ok()).unwrap_or_default();
    let makefile = read(&folder.join("Makefile")).unwrap_or_default();
    let of_kind = |kind: &str| {
        let mut scripts =
            [format!("test:{kind}"), format!("test-{kind}"), kind.to_owned()].into_iter();
        let script = scripts.find(|name| package["scripts"][name].is_string());
        let in_files =
            || PARENTS.iter().find_map(|parent| runner(folder, &format!("{parent}{kind}")));
        script.map(|name| format!("npm run {name}")).or_else(in_files)
    };
    // Such targets mostly start the project by themselves, so they come last.
    let of_make = || {
        let targets = KINDS.iter().flat_map(|kind| [format!("test-{kind}"), (*kind).to_owned()]);
        let mut targets = targets.filter(|_| !makefile.contains("docker"));
        targets
            .find(|name| makefile.lines().any(|line| line.starts_with(&format!("{name}:"))))
            .map(|name| format!("make {name}"))
    };
    let of_load = || {
        let script = ["k6.js", "load.js", "k6/script.js", "tests/k6.js"]
            .into_iter()
            .find(|it| read(&folder.join(it)).is_ok_and(|text| text.contains("k6/http")));
        let locust = folder
            .join("locustfile.py")
            .is_file()
            .then(|| "locust --headless --run-time 5s".to_owned());
        script.map(|script| format!("k6 run {script}")).or(locust)
    };
    KINDS.into_iter().find_map(of_kind).or_else(of_load).or_else(of_make)
}

/// The command for the tests in a directory or a file of this name.
fn runner(folder: &Path, name: &str) -> Option<String> {
    if folder.join(format!("{name}.py")).is_file() {
        return Some(format!("pytest {name}.py"));
    }
    let entries = std::fs::read_dir(folder.join(name)).ok()?.flatten();
    let files: Vec<String> =
        entries.map(|it| it.file_name().to_string_lossy().into_owned()).collect();
    let has = |end: &str| files.iter().any(|file| file.contains("test") && file.ends_with(end));
    has(".py")
        .then(|| format!("pytest {name}"))
        .or_else(|| has("_test.go").then(|| format!("go test -count=1 ./{name}/...")))
}
