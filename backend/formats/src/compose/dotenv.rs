//! `.env` and the files of `env_file`.

use super::variables::{Interpolator, Variables};
use std::path::Path;

/// An env file with the variables that it may refer to.
pub(super) struct EnvFile<'a> {
    pub(super) path: &'a Path,
    pub(super) text: &'a str,
    /// `format: raw`: quotes and dollar signs have no meaning.
    pub(super) raw: bool,
    pub(super) outer: [&'a Variables; 2],
}

impl EnvFile<'_> {
    /// Adds its variables to `defined`.
    pub(super) fn read(
        &self,
        defined: &mut Variables,
        with: &mut Interpolator,
    ) -> Result<(), String> {
        let mut rest = self.text;
        loop {
            let start = rest.trim_start();
            if start.is_empty() {
                return Ok(());
            }
            if start.starts_with('#') {
                rest = line(start).1;
                continue;
            }
            let entry = self.entry(start, defined, with).map_err(|why| {
                let number = self.text[..self.text.len() - start.len()].matches('\n').count() + 1;
                format!("{}:{number}: {why}", self.path.display())
            });
            let (name, value);
            (name, value, rest) = entry?;
            defined.extend(value.map(|value| (name.to_owned(), value)));
        }
    }

    /// The name and value that `text` starts with, and the rest. Errors show no value, which may be a secret.
    fn entry<'t>(
        &self,
        text: &'t str,
        defined: &Variables,
        with: &mut Interpolator,
    ) -> Result<(&'t str, Option<String>, &'t str), String> {
        let exported = text.strip_prefix("export").filter(|rest| rest.starts_with([' ', '\t']));
        let text = exported.map_or(text, str::trim_start);
        let (name, rest) = text.split_at(text.find(['=', ':', '\n']).unwrap_or(text.len()));
        let name = name.trim_end();
        if name.is_empty() || !name.chars().all(|c| c.is_alphanumeric() || "_.-[]".contains(c)) {
            return Err("expected `NAME=value`".to_owned());
        }
        let Some(rest) = rest.strip_prefix(['=', ':']) else {
            return Ok((name, with.lookup(name, &self.outer)?, rest));
        };
        if self.raw {
            let (value, rest) = line(rest);
            return Ok((name, Some(value.trim_end_matches('\r').into()), rest));
        }
        let rest = rest.trim_start_matches([' ', '\t']);
        let (template, rest) = match rest.chars().next() {
            Some(quote @ ('"' | '\'')) => quoted(&rest[1..], quote)?,
            _ => {
                let (value, rest) = line(rest);
                (value.split(" #").next().unwrap_or_default().trim_end().to_owned(), rest)
            }
        };
        let value =
            with.expand(&template, &[self.outer[0], self.outer[1], defined]).map_err(|why| {
                match with.is_malformed {
                    true => {
                        format!("`{name}` has an invalid `${{`; put the value in single quotes")
                    }
                    false => why,
                }
            });
        Ok((name, Some(value?), rest))
    }
}

fn line(text: &str) -> (&str, &str) {
    text.split_once('\n').unwrap_or((text, ""))
}

/// A quoted value as a template for interpolation, and the text after the closing quote.
fn quoted(text: &str, quote: char) -> Result<(String, &str), String> {
    let (mut template, mut chars) = (String::new(), text.chars());
    while let Some(c) = chars.next() {
        match (c, quote) {
            _ if c == quote => return Ok((template, chars.as_str())),
            ('$', '\'') => template += "$$",
            ('\\', _) => match (chars.next(), quote) {
                (None, _) => break,
                (Some(c), _) if c == quote => template.push(c),
                (Some('$'), '"') => template += "$$",
                (Some('$'), _) => template += "\\$$",
                (Some('n'), '"') => template.push('\n'),
                (Some('r'), '"') => template.push('\r'),
                (Some('t'), '"') => template.push('\t'),
                (Some('a'), '"') => template.push('\x07'),
                (Some('b'), '"') => template.push('\x08'),
                (Some('f'), '"') => template.push('\x0c'),
                (Some('v'), '"') => template.push('\x0b'),
                (Some('\\'), '"') => template.push('\\'),
                (Some(c), _) => template.extend(['\\', c]),
            },
            _ => template.push(c),
        }
    }
    Err(format!("the quote `{quote}` is not closed"))
}
