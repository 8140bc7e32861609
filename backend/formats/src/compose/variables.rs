//! Interpolation: `$NAME`, `${NAME}`, `${NAME:-default}`, `${NAME:+other}`, `${NAME:?error}` and `$$`.

use super::Problems;
use std::collections::{BTreeMap, BTreeSet};

/// How deep defaults may nest.
const DEEPEST: usize = 32;
/// The total size of all files, substituted values and inherited definitions. A value can double in size with
/// each line of a file.
const MOST_BYTES: usize = 16 << 20;

pub(super) type Variables = BTreeMap<String, String>;

/// The state of interpolation across all files of a project.
#[derive(Default)]
pub(super) struct Interpolator {
    spent: usize,
    pub(super) problems: Problems,
    /// The variables that the project has read, with their values.
    pub(super) used: BTreeSet<(String, String)>,
    /// The warnings about variables that are not set, which `problems` has too.
    pub(super) unset: BTreeSet<String>,
    /// Whether an expansion has failed because of its syntax, and not because of a limit.
    pub(super) is_malformed: bool,
}

/// The length of the variable name that `text` starts with.
fn name_length(text: &str) -> usize {
    match text.starts_with(|c: char| c.is_ascii_digit()) {
        true => 0,
        false => text.bytes().take_while(|c| c.is_ascii_alphanumeric() || *c == b'_').count(),
    }
}

/// The position of the brace that closes the one that `text` starts with.
fn closing_brace(text: &str) -> Option<usize> {
    let mut open = 0_isize;
    text.bytes().position(|c| {
        open += isize::from(c == b'{') - isize::from(c == b'}');
        open == 0
    })
}

impl Interpolator {
    /// A variable has the value of the first scope that defines it.
    pub(super) fn expand(
        &mut self,
        template: &str,
        scopes: &[&Variables],
    ) -> Result<String, String> {
        self.nested(template, scopes, 0)
    }

    /// The value of a variable, which counts towards the limit.
    pub(super) fn lookup(
        &mut self,
        name: &str,
        scopes: &[&Variables],
    ) -> Result<Option<String>, String> {
        let value = scopes.iter().find_map(|scope| scope.get(name));
        self.spend(value.map_or(0, String::len))?;
        self.used.extend(value.map(|value| (name.to_owned(), value.clone())));
        Ok(value.cloned())
    }

    pub(super) fn spend(&mut self, bytes: usize) -> Result<(), String> {
        self.spent += bytes;
        match self.spent > MOST_BYTES {
            true => Err(format!("the project expands to more than {} MiB", MOST_BYTES >> 20)),
            false => Ok(()),
        }
    }

    fn malformed(&mut self, expression: &str) -> String {
        self.is_malformed = true;
        format!("`${{{expression}}}` is not a variable; write `$$` for a dollar sign")
    }

    fn nested(
        &mut self,
        template: &str,
        scopes: &[&Variables],
        depth: usize,
    ) -> Result<String, String> {
        if depth > DEEPEST {
            return Err(format!("variables are nested more than {DEEPEST} deep"));
        }
        let (mut text, mut rest) = (String::new(), template);
        while let Some((before, after)) = rest.split_once('$') {
            text.push_str(before);
            let (expression, length) = match name_length(after) {
                0 if after.starts_with('{') => {
                    let end = closing_brace(after).or_else(|| after.rfind('}'));
                    self.is_malformed |= end.is_none();
                    let end = end.ok_or("`${` is not closed; write `$$` for a dollar sign")?;
                    (&after[1..end], end + 1)
                }
                0 => {
                    text.push('$');
                    rest = after.trim_prefix('$');
                    continue;
                }
                length => (&after[..length], length),
            };
            text += &self.substitute(expression, scopes, depth)?;
            rest = &after[length..];
        }
        text.push_str(rest);
        Ok(text)
    }

    fn substitute(
        &mut self,
        expression: &str,
        scopes: &[&Variables],
        depth: usize,
    ) -> Result<String, String> {
        let (name, modifier) = expression.split_at(name_length(expression));
        let value = self.lookup(name, scopes)?;
        let value = value.filter(|value| !(modifier.starts_with(':') && value.is_empty()));
        let mut argument = modifier.trim_prefix(':').chars();
        match (argument.next(), value) {
            _ if name.is_empty() || modifier == ":" => Err(self.malformed(expression)),
            (None | Some('-' | '?'), Some(value)) => Ok(value),
            (Some('-'), None) | (Some('+'), Some(_)) => {
                self.nested(argument.as_str(), scopes, depth + 1)
            }
            (Some('+'), None) => Ok(String::new()),
            (None, None) => {
                let warning = format!("the variable `{name}` is not set, so it is empty");
                self.unset.insert(warning.clone());
                self.problems.warnings.insert(warning);
                Ok(String::new())
            }
            (Some('?'), None) => {
                let hint = if argument.as_str().is_empty() { "" } else { ": " };
                let unset = format!("the required variable `{name}` is not set{hint}");
                self.problems.errors.insert(unset + argument.as_str());
                Ok(String::new())
            }
            (Some(_), _) => Err(self.malformed(expression)),
        }
    }
}
