//! Finds a project's OpenAPI 3 or Swagger 2 description, and proposes clients from it.

mod body;
mod description;
mod login;
mod readme;
mod rules;
pub(super) mod served;

use super::candidate::Candidate;
use super::{FOREIGN, read};
use description::Description;
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};

/// How deep, and in how many directories, a description is looked for.
const LEVELS: usize = 4;
const MOST_DIRECTORIES: usize = 2000;
const MOST_FILES: usize = 8;

/// The clients that the first fitting description in a folder suggests, the best first.
pub(super) fn propose(folder: &Path, notes: &mut Vec<String>) -> Vec<Candidate> {
    let mut failures = Vec::new();
    for path in descriptions(folder) {
        let name = path.trim_prefix(folder).display().to_string();
        match read(&path).map_err(|it| it.to_string()).and_then(|text| parse(&text)) {
            Ok(root) if root["paths"].is_object() => {
                let mut own = Vec::new();
                let found = clients(folder, &root, &name, &mut own);
                if !found.is_empty() {
                    notes.append(&mut own);
                    return found;
                }
                failures.append(&mut own);
            }
            Ok(_) => {}
            Err(why) => failures.push(format!("cannot read {name}: {why}")),
        }
    }
    notes.append(&mut failures);
    Vec::new()
}

/// The same for one description.
pub(super) fn clients(
    folder: &Path,
    root: &Value,
    name: &str,
    notes: &mut Vec<String>,
) -> Vec<Candidate> {
    let description = Description(root);
    let clients = description.clients(&readme::text(folder));
    if clients.is_empty() {
        let why = description.obstacle().unwrap_or_else(|| {
            "it has no resource whose text can be written and read back".to_owned()
        });
        notes.push(format!(
            "{name} gives no rules, because {why}: show a write and a read with `chaos init --curl`"
        ));
        return clients;
    }
    let mut shared = description.login(notes).unwrap_or_default();
    shared.evidence.push(format!("the rules for HTTP come from {name}"));
    clients.into_iter().map(|client| client.and(&shared)).collect()
}

/// Files such as `docs/openapi.yaml` and `openapi/v1.json`, the nearest first.
fn descriptions(folder: &Path) -> Vec<PathBuf> {
    let (mut found, mut level) = (Vec::new(), vec![folder.to_owned()]);
    for _ in 0..LEVELS {
        let entries = level.iter().take(MOST_DIRECTORIES).filter_map(|it| fs::read_dir(it).ok());
        let mut entries: Vec<_> = entries.flatten().flatten().collect();
        entries.sort_by_key(fs::DirEntry::path);
        level.clear();
        for entry in entries {
            let (path, name) = (entry.path(), entry.file_name().to_string_lossy().into_owned());
            let whole = path.trim_prefix(folder).to_string_lossy().to_lowercase();
            if entry.file_type().is_ok_and(|it| it.is_dir()) {
                level
                    .extend((!name.starts_with('.') && !FOREIGN.contains(&&*name)).then_some(path));
            } else if [".json", ".yaml", ".yml"].iter().any(|end| whole.ends_with(end))
                && (whole.contains("openapi")
                    || whole.contains("swagger")
                    || name.starts_with("api."))
                && path.is_file()
            {
                found.push(path);
            }
        }
    }
    found.truncate(MOST_FILES);
    found
}

pub(super) fn parse(text: &str) -> Result<Value, String> {
    if let Ok(json) = serde_json::from_str(text) {
        return Ok(json);
    }
    let mut options = serde_saphyr::Options::default();
    options.strict_booleans = true;
    options.with_snippet = false;
    serde_saphyr::from_str_with_options(text, options).map_err(|error| error.to_string())
}
