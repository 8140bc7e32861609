//! Distinguishes tests that share a name. A name is part of a finding's id, so it is qualified only if it is ambiguous.

use chaos_text::text::shortened;
use std::collections::BTreeMap;

const LONGEST_SUITE: usize = 200;
const DEEPEST: usize = 32;
const MOST_TESTS: usize = 100_000;

/// Where a test is, as far as its name does not say.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Scope {
    suites: Vec<String>,
    /// How many earlier tests have the same name and suites.
    pub(super) namesakes: usize,
}

impl Scope {
    /// The outermost suite comes first. An absolute path differs between machines, so only its file counts.
    pub(super) fn of<'a>(suites: impl IntoIterator<Item = &'a str>) -> Scope {
        let portable = |suite: &str| {
            let name = match suite.rsplit_once('/') {
                Some((_, file)) if suite.starts_with('/') && file.contains('.') => file,
                _ => suite,
            };
            shortened(name, LONGEST_SUITE).into_owned()
        };
        let named = suites.into_iter().take(DEEPEST).filter(|suite| !suite.is_empty());
        Scope { suites: named.map(portable).collect(), namesakes: 0 }
    }

    pub(super) fn qualify(&self, name: &str) -> String {
        let parts: Vec<_> = self.suites.iter().map(String::as_str).chain([name]).collect();
        match self.namesakes {
            0 => parts.join(" > "),
            earlier => format!("{} #{}", parts.join(" > "), earlier + 1),
        }
    }
}

/// Numbers the tests of a runner that reports each only once. Node.js does not say which file a test is in.
#[derive(Default)]
pub(super) struct Namesakes(BTreeMap<String, usize>);

impl Namesakes {
    pub(super) fn number(&mut self, mut scope: Scope, name: &str) -> Scope {
        if self.0.len() < MOST_TESTS {
            let count = self.0.entry(scope.qualify(&shortened(name, LONGEST_SUITE))).or_default();
            scope.namesakes = *count;
            *count += 1;
        }
        scope
    }
}

/// The open suites of a text that indents tests below headings.
#[derive(Default)]
pub(super) struct Outline {
    /// By indentation.
    headings: BTreeMap<usize, String>,
}

impl Outline {
    pub(super) fn heading(&mut self, indent: usize, name: &str) {
        self.headings.retain(|outer, _| *outer < indent);
        if self.headings.len() < DEEPEST {
            self.headings.insert(indent, name.to_owned());
        }
    }

    pub(super) fn has_heading(&self, indent: usize) -> bool {
        self.headings.contains_key(&indent)
    }

    /// The scope of a result, which closes the suites that are not around it.
    pub(super) fn result(&mut self, indent: usize) -> Scope {
        self.headings.retain(|outer, _| *outer < indent);
        Scope::of(self.headings.values().map(String::as_str))
    }
}
