//! What a Dockerfile says about how its image runs. Nothing is built, so the base image is unknown.

use super::joined;
use super::service::Port;
use super::text::Text;
use super::variables::{Interpolator, Variables, closing_brace, name_length};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// A build stage.
#[derive(Clone, Debug, Default)]
pub struct Image {
    /// The image of the `FROM` that it goes back to.
    pub base: String,
    pub entrypoint: Vec<Text>,
    pub command: Vec<Text>,
    pub working_dir: Option<PathBuf>,
    pub environment: BTreeMap<String, Text>,
    pub ports: Vec<Port>,
    pub volumes: Vec<String>,
    /// The `COPY` and `ADD` instructions that read from the build context, in order.
    pub copies: Vec<Copied>,
    /// Whether it has files that the build makes, by `RUN` or `COPY --from`.
    pub has_build_steps: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Copied {
    /// Relative to the build context.
    pub source: PathBuf,
    /// An absolute path in the image.
    pub target: PathBuf,
}

struct Stage {
    name: Option<String>,
    image: Image,
    arguments: Variables,
    /// A `CMD` of the parent stage does not survive an `ENTRYPOINT`.
    has_own_command: bool,
    /// The bytes of its instructions and those of its parents.
    size: usize,
}

/// Reads the stage `target`, or else the last one. `given` are the build arguments.
pub(super) fn read(
    text: &str,
    target: Option<&str>,
    given: &Variables,
    with: &mut Interpolator,
) -> Result<Image, String> {
    let (mut global, mut stages) = (Variables::new(), BTreeMap::<String, (Image, usize)>::new());
    let mut current: Option<Stage> = None;
    let is_target = |stage: &Stage| {
        stage.name.as_deref().zip(target).is_some_and(|(a, b)| a.eq_ignore_ascii_case(b))
    };
    for line in instructions(text) {
        let (keyword, rest) = line.split_once(char::is_whitespace).unwrap_or((&line, ""));
        let (keyword, rest) = (keyword.to_ascii_uppercase(), rest.trim());
        match (keyword.as_str(), &mut current) {
            ("FROM", Some(stage)) if is_target(stage) => break,
            ("FROM", _) => {
                stages.extend(current.take().and_then(|it| Some((it.name?, (it.image, it.size)))));
                let words = strings(rest, &[&global], with)?;
                let mut words = words.iter().filter(|word| !word.starts_with("--"));
                let base = words.next().ok_or("`FROM` names no image")?.clone();
                let parent = stages.get(&base.to_ascii_lowercase()).cloned();
                let (image, size) = parent.unwrap_or((Image { base, ..Image::default() }, 0));
                with.spend(size)?;
                let name = words.nth(1).map(|name| name.to_ascii_lowercase());
                current = Some(Stage {
                    name,
                    image,
                    arguments: Variables::new(),
                    has_own_command: false,
                    size,
                });
            }
            ("ARG", None) => declare(rest, &mut global, &[given], &Variables::new(), with)?,
            ("ARG", Some(stage)) => declare(rest, &mut stage.arguments, &[given], &global, with)?,
            (_, Some(stage)) => stage.apply(&keyword, rest, with)?,
            (_, None) => return Err("expected `FROM` as the first instruction".to_owned()),
        }
    }
    match (current, target) {
        (Some(stage), _) if target.is_none() || is_target(&stage) => Ok(stage.image),
        (_, Some(target)) => Err(format!("there is no stage `{target}`")),
        (_, None) => Err("there is no `FROM`".to_owned()),
    }
}

/// `ARG NAME[=default] …`
fn declare(
    rest: &str,
    declared: &mut Variables,
    given: &[&Variables],
    global: &Variables,
    with: &mut Interpolator,
) -> Result<(), String> {
    for word in words(rest, &[declared], with)? {
        let (name, default) = word.assignment();
        let value = with.lookup(&name, given)?.or(default).or(with.lookup(&name, &[global])?);
        declared.extend(value.map(|value| (name, value)));
    }
    Ok(())
}

impl Stage {
    fn apply(&mut self, keyword: &str, rest: &str, with: &mut Interpolator) -> Result<(), String> {
        let before = with.spent();
        let image = &mut self.image;
        let scopes = [&image.environment, &self.arguments];
        let directory = image.working_dir.as_deref().unwrap_or(Path::new("/"));
        match keyword {
            "CMD" => (image.command, self.has_own_command) = (command(rest), true),
            "ENTRYPOINT" => {
                image.entrypoint = command(rest);
                if !self.has_own_command {
                    image.command.clear();
                }
            }
            "WORKDIR" => {
                with.spend(directory.as_os_str().len())?;
                image.working_dir =
                    Some(joined(directory, &strings(rest, &scopes, with)?.join(" ")));
            }
            "ENV" => {
                let pairs = assignments(&words(rest, &scopes, with)?);
                image.environment.extend(pairs);
            }
            "EXPOSE" => {
                let ports = strings(rest, &scopes, with)?;
                image.ports.extend(ports.iter().filter_map(|port| Port::parse(port, false)));
            }
            "VOLUME" => image.volumes.extend(paths(rest, &scopes, with)?),
            "COPY" | "ADD" if !rest.contains("--from=") && !rest.contains("<<") => {
                let mut rest = rest;
                while rest.starts_with("--") {
                    rest = rest
                        .split_once(char::is_whitespace)
                        .map_or("", |(_, rest)| rest.trim_start());
                }
                let mut sources = paths(rest, &scopes, with)?;
                let target = joined(directory, &sources.pop().unwrap_or_default());
                with.spend(target.as_os_str().len() * sources.len())?;
                image.copies.extend(sources.iter().map(|source| Copied {
                    source: joined(Path::new(""), source.trim_start_matches('/')),
                    target: target.clone(),
                }));
            }
            "COPY" | "ADD" | "RUN" => image.has_build_steps = true,
            _ => {}
        }
        self.size += rest.len() + with.spent() - before;
        Ok(())
    }
}

/// `A=1 B=2`, or the older `A the rest of the line`.
fn assignments(words: &[Text]) -> Vec<(String, Text)> {
    match words.split_first().map(|(first, rest)| (first.assignment(), rest)) {
        Some(((name, None), rest)) => {
            let mut value = Text::default();
            for (index, word) in rest.iter().enumerate() {
                value.push_str(if index == 0 { "" } else { " " });
                value.append(word.pieces());
            }
            vec![(name, value)]
        }
        _ => words
            .iter()
            .map(Text::assignment)
            .filter_map(|(name, value)| Some((name, value?)))
            .collect(),
    }
}

/// The instructions, each on one line, without comments and here-documents.
fn instructions(text: &str) -> Vec<String> {
    let (mut all, mut current) = (Vec::new(), String::new());
    let mut lines = text.lines();
    while let Some(line) = lines.next() {
        if line.trim().is_empty() || line.trim_start().starts_with('#') {
            continue;
        }
        if let Some(continued) = line.trim_end().strip_suffix('\\') {
            current += continued;
            continue;
        }
        current += line;
        for start in current.split_whitespace().filter_map(|word| word.strip_prefix("<<")) {
            let end = start.trim_start_matches('-').trim_matches(['"', '\'']);
            if !end.is_empty() && name_length(end) == end.len() {
                lines.find(|line| line.trim() == end);
            }
        }
        all.push(std::mem::take(&mut current).trim().to_owned());
    }
    all.extend(Some(current.trim().to_owned()).filter(|last| !last.is_empty()));
    all
}

/// The exec form is JSON. Anything else is for a shell, which expands its variables at run time.
fn command(rest: &str) -> Vec<Text> {
    match serde_json::from_str::<Vec<String>>(rest) {
        Ok(words) => words.iter().map(|word| word.as_str().into()).collect(),
        Err(_) => ["/bin/sh", "-c", rest].map(Text::from).to_vec(),
    }
}

fn paths(
    rest: &str,
    scopes: &[&Variables],
    with: &mut Interpolator,
) -> Result<Vec<String>, String> {
    serde_json::from_str(rest).or_else(|_| strings(rest, scopes, with))
}

fn strings(
    rest: &str,
    scopes: &[&Variables],
    with: &mut Interpolator,
) -> Result<Vec<String>, String> {
    Ok(words(rest, scopes, with)?.iter().map(Text::to_string).collect())
}

/// Splits at whitespace, removes quotes and escapes, and substitutes variables.
fn words(line: &str, scopes: &[&Variables], with: &mut Interpolator) -> Result<Vec<Text>, String> {
    let (mut all, mut word, mut quote) = (Vec::new(), None::<Text>, None);
    let mut chars = line.chars();
    while let Some(c) = chars.next() {
        let rest = chars.as_str();
        match (quote, c) {
            (None, _) if c.is_whitespace() => all.extend(word.take()),
            (None, '"' | '\'') | (Some('"'), '"') | (Some('\''), '\'') => {
                quote = quote.xor(Some(c));
                word.get_or_insert_default();
            }
            (None | Some('"'), '\\') if quote.is_none() || rest.starts_with(['"', '$', '\\']) => {
                word.get_or_insert_default().push(chars.next().unwrap_or(c));
            }
            (None | Some('"'), '$') => {
                let length = match rest.starts_with('{') {
                    true => closing_brace(rest).ok_or("`${` is not closed")? + 1,
                    false => name_length(rest),
                };
                let value = with.expand(&format!("${}", &rest[..length]), scopes)?;
                word.get_or_insert_default().append(value.pieces());
                chars = rest[length..].chars();
            }
            _ => word.get_or_insert_default().push(c),
        }
    }
    all.extend(word);
    Ok(all)
}
