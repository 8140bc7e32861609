//! The input is a Compose file, an env file and a Dockerfile, separated by NUL bytes.

#![no_main]

#[allow(dead_code, unused_imports, reason = "the target only loads projects")]
#[path = "../mod.rs"]
mod compose;

use std::path::Path;

libfuzzer_sys::fuzz_target!(|input: &str| {
    let files = |path: &Path| {
        let index = match path.to_string_lossy() {
            name if name.ends_with(".yaml") => 0,
            name if name.ends_with("env") => 1,
            _ => 2,
        };
        Ok(input.split('\0').nth(index).ok_or(std::io::ErrorKind::NotFound)?.to_owned())
    };
    let environment = [("SET".to_owned(), "a b".to_owned())].into();
    if let Ok(Some(project)) = compose::Project::load(&files, &environment) {
        for service in &project.services {
            service.argv(service.build.as_ref().and_then(|build| build.image.as_ref()));
        }
    }
});
