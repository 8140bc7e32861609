//! Finds the base images of a Dockerfile, so that one from the search path can take their place.
//!
//! The engines' `--build-context` would do that too, but Buildah 1.28 and Docker's legacy builder ignore it for `FROM`.

use regex_lite::{Captures, Regex};
use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;

/// An image after `FROM`.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Base {
    /// With build arguments substituted.
    pub(super) name: String,
    /// In the Dockerfile.
    pub(super) span: Range<usize>,
}

/// In the order of the file. Earlier stages and `scratch` are not images.
pub(super) fn bases(dockerfile: &str, args: &[(String, String)]) -> Vec<Base> {
    let (mut variables, mut bases) = (BTreeMap::new(), Vec::new());
    let (mut stages, mut in_stage) = (vec!["scratch".to_owned()], false);
    for words in instructions(dockerfile) {
        let mut words = words.into_iter().filter(|word| !word.1.starts_with("--"));
        match words.next().map(|word| word.1.to_uppercase()).as_deref() {
            Some("ARG") if !in_stage => {
                for (name, default) in words.map(|it| it.1.split_once('=').unwrap_or((it.1, ""))) {
                    let given = args.iter().rfind(|arg| arg.0 == name).map(|arg| arg.1.clone());
                    variables.insert(name, given.unwrap_or_else(|| expand(default, &variables)));
                }
            }
            Some("FROM") => {
                in_stage = true;
                let Some((start, word)) = words.next() else { continue };
                let name = expand(word, &variables);
                if !stages.contains(&name.to_lowercase()) {
                    bases.push(Base { name, span: start..start + word.len() });
                }
                stages.extend(words.nth(1).map(|stage| stage.1.to_lowercase()));
            }
            _ => {}
        }
    }
    bases
}

/// The words of each instruction with their offsets, without comments and here-documents.
fn instructions(dockerfile: &str) -> Vec<Vec<(usize, &str)>> {
    let word = Regex::new(r"\S+").expect("it is valid");
    let heredoc = Regex::new(r#"^\d*<<-?["']?(\w+)"#).expect("it is valid");
    let (mut all, mut words, mut delimiters) = (Vec::new(), Vec::new(), VecDeque::new());
    let mut end = 0;
    for line in dockerfile.split_inclusive('\n') {
        let start = end;
        end += line.len();
        if let Some(&delimiter) = delimiters.front() {
            delimiters.drain(..usize::from(line.trim() == delimiter));
        } else if !line.trim().is_empty() && !line.trim_start().starts_with('#') {
            let continued = line.trim_end().strip_suffix('\\');
            let found = word.find_iter(continued.unwrap_or(line));
            words.extend(found.map(|it| (start + it.start(), it.as_str())));
            if continued.is_none() {
                let opened = words.iter().filter_map(|word| heredoc.captures(word.1)?.get(1));
                delimiters.extend(opened.map(|it| it.as_str()));
                all.push(std::mem::take(&mut words));
            }
        }
    }
    all
}

/// Removes quotes, and replaces `$NAME`, `${NAME}` and `${NAME:-default}`.
fn expand(word: &str, variables: &BTreeMap<&str, String>) -> String {
    /// Longer than any name of an image. Variables that refer to each other could grow exponentially.
    const MAX_VALUE: usize = 512;
    let pattern = Regex::new(r"\$(?:(\w+)|\{(\w+)(?::-([^}]*))?\})").expect("it is valid");
    let value = |found: &Captures| {
        let group = |index| found.get(index).map(|it| it.as_str());
        let value = group(1).or(group(2)).and_then(|name| variables.get(name));
        let value = value.map(String::as_str).filter(|it| !it.is_empty()).or(group(3));
        value.unwrap_or_default().to_owned()
    };
    pattern.replace_all(word.trim_matches(['"', '\'']), value).chars().take(MAX_VALUE).collect()
}
