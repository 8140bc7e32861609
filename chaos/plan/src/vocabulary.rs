//! The words of the system under test, such as "epoch" where Raft says "term".
//!
//! Only sentences for people use them. Ids, flaws and stored observations are the same for all systems.

use chaos_node::{Options, Target};
use std::collections::BTreeMap;
use std::sync::{PoisonError, RwLock};

/// A stored run has only the name of its target, so this belongs to the program, like the list of properties.
static TARGETS: RwLock<BTreeMap<&str, &dyn Target>> = RwLock::new(BTreeMap::new());

pub(crate) fn register(target: &'static dyn Target) {
    TARGETS.write().unwrap_or_else(PoisonError::into_inner).insert(target.name(), target);
}

/// The target of a stored run, if this program has it.
pub fn target(name: &str) -> Option<&'static dyn Target> {
    TARGETS.read().unwrap_or_else(PoisonError::into_inner).get(name).copied()
}

/// See [`Target::vocabulary`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Vocabulary(&'static [(&'static str, &'static str)]);

impl Vocabulary {
    pub fn of(name: &str, options: &Options) -> Vocabulary {
        Vocabulary(target(name).map_or(&[], |target| target.vocabulary(options)))
    }

    /// Replaces the words in a sentence of chaos. Quoted text and names with a hyphen stay.
    pub fn apply(self, sentence: &str) -> String {
        if self.0.is_empty() {
            return sentence.to_owned();
        }
        let is_separator = |c: char| !c.is_alphanumeric() && !"-_".contains(c);
        let (mut out, mut quote) = (String::new(), None);
        for piece in sentence.split_inclusive(is_separator) {
            let word = piece.trim_end_matches(is_separator);
            match self.replace(word) {
                Some(own) if quote.is_none() => push_noun(&mut out, &own),
                _ => out += word,
            }
            let separator = &piece[word.len()..];
            out += separator;
            if quote == Some(separator) {
                quote = None;
            } else if quote.is_none() && ["`", "\""].contains(&separator) {
                quote = Some(separator);
            }
        }
        out
    }

    /// With the number and the case of the word.
    fn replace(self, word: &str) -> Option<String> {
        let singular = word.trim_suffix('s');
        let (_, own) = self.0.iter().find(|(usual, _)| usual.eq_ignore_ascii_case(singular))?;
        let mut own = match own.strip_suffix("ry") {
            _ if singular == word => (*own).to_owned(),
            Some(stem) => format!("{stem}ries"),
            None => format!("{own}s"),
        };
        if !word.contains(char::is_lowercase) {
            own.make_ascii_uppercase();
        } else if word.starts_with(char::is_uppercase) {
            own.get_mut(..1)?.make_ascii_uppercase();
        }
        Some(own)
    }
}

/// Appends a noun, and corrects an indefinite article before it.
fn push_noun(out: &mut String, noun: &str) {
    let before = out.strip_suffix(' ').and_then(|text| text.rsplit(' ').next());
    if let Some(article @ ("a" | "an" | "A" | "An")) = before {
        out.truncate(out.len() - article.len());
        out.push_str(if noun.starts_with(['a', 'e', 'i', 'o', 'u']) { "n " } else { " " });
    }
    out.push_str(noun);
}

#[cfg(test)]
mod tests {
    use super::Vocabulary;

    #[test]
    fn words_are_replaced_once_and_keep_their_form() {
        let words = Vocabulary(&[("term", "epoch"), ("epoch", "version"), ("leader", "primary")]);
        for (usual, own) in [
            ("Two leaders in a term", "Two primaries in an epoch"),
            ("A term, an epoch; terms.", "An epoch, a version; epochs."),
            ("LEADER of term 3: Leader", "PRIMARY of epoch 3: Primary"),
            (
                "one-leader, `a term` and \"the `leader\" é term",
                "one-leader, `a term` and \"the `leader\" é epoch",
            ),
        ] {
            assert_eq!(words.apply(usual), own);
        }
    }
}
