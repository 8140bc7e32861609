//! Takes the body of a request from a `curl` command in the README, where a description has none.

use super::super::examples::curl;
use super::super::read;
use serde_json::{Map, Value};
use std::collections::BTreeMap;
use std::path::Path;

pub(super) fn text(folder: &Path) -> String {
    let names = ["README.md", "README.rst", "README", "readme.md"];
    names.iter().find_map(|name| read(&folder.join(name)).ok()).unwrap_or_default()
}

/// The JSON object that is posted to this path. The host of the example is ignored.
pub(super) fn body(readme: &str, path: &str) -> Option<Map<String, Value>> {
    readme.replace("\\\n", " ").lines().find_map(|line| {
        let request = curl::parse(&line[line.find("curl ")?..].replace('`', ""), &BTreeMap::new())
            .pop()?
            .ok()?;
        let is_it = request.target.trim_end_matches('/') == path.trim_end_matches('/');
        if is_it { serde_json::from_str(&request.body).ok() } else { None }
    })
}
