//! Takes the body of a request from a `curl` command in the README, where a description has none.

use super::super::read;
use regex_lite::Regex;
use serde_json::{Map, Value};
use std::path::Path;

pub(super) fn text(folder: &Path) -> String {
    let names = ["README.md", "README.rst", "README", "readme.md"];
    names.iter().find_map(|name| read(&folder.join(name)).ok()).unwrap_or_default()
}

/// The JSON object that is posted to this path. The host of the example is ignored.
pub(super) fn body(readme: &str, path: &str) -> Option<Map<String, Value>> {
    let url =
        format!(r#"://[^/\s]+{}/?(["'\s]|$)"#, regex_lite::escape(path.trim_end_matches('/')));
    let url = Regex::new(&url).ok()?;
    let data = Regex::new(r"\s(?:-d|--data|--data-raw|--json)[ =]*'([^']+)'").expect("it is valid");
    readme.replace("\\\n", " ").lines().find_map(|line| {
        let command = Some(line.split_once("curl ")?.1).filter(|it| url.is_match(it))?;
        serde_json::from_str(&data.captures(&format!(" {command}"))?[1]).ok()
    })
}
