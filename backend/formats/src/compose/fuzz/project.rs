//! The input is a Compose file, an env file and any other file, separated by NUL bytes.

#![no_main]

#[allow(dead_code, unused_imports, reason = "the target only loads projects")]
#[path = "../mod.rs"]
mod compose;

use std::path::Path;

libfuzzer_sys::fuzz_target!(|input: &[u8]| {
    let _ = compose::read_text(input).map(|text| compose::is_compose_file(&text));
    let files = |path: &Path| {
        let index = match path.to_string_lossy() {
            name if name == "compose.yaml" => 0,
            name if name.ends_with("env") => 1,
            _ => 2,
        };
        compose::read_text(input.split(|it| *it == 0).nth(index).ok_or(std::io::ErrorKind::NotFound)?)
    };
    let environment = [("SET".to_owned(), "a b".to_owned())].into();
    if let Ok(Some(project)) = compose::Project::load(&files, &environment, "fuzz") {
        for service in &project.services {
            assert!(service.mounts.iter().all(|mount| mount.target.starts_with('/')));
        }
    }
});
