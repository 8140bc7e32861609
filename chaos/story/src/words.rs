//! Reads what a message, a log line or a sentence of the verdict is about.

use chaos_text::text::{both_ends, one_line};
use rustc_hash::FxHasher;
use std::hash::{Hash, Hasher};

/// The hash of something that is only compared.
pub(crate) type Key = u64;

pub(crate) fn key(value: impl Hash) -> Key {
    let mut hasher = FxHasher::default();
    value.hash(&mut hasher);
    hasher.finish()
}

/// One line of at most about `most` characters, without its middle.
pub(crate) fn clipped(text: &str, most: usize) -> String {
    both_ends(&one_line(text), most * 2 / 3).into_owned()
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Words {
    /// The entries, versions, requests and quoted values that it names.
    pub(crate) names: Vec<Key>,
    pub(crate) terms: Vec<u64>,
    /// The numbers of leased resources.
    pub(crate) resources: Vec<u64>,
    /// The highest version of a resource.
    pub(crate) version: Option<u64>,
    /// The text without its numbers, values and lists.
    pub(crate) shape: Key,
}

impl Words {
    /// `resource` is the system's word for a leased resource, if it has leases.
    pub(crate) fn of(text: &str, resource: Option<&str>) -> Words {
        let (mut words, mut shape) = (Words::default(), FxHasher::default());
        let (mut previous, mut entry) = ("", None);
        // A list may have any length.
        let outside_list = text.find('[').filter(|_| text.ends_with(']')).unwrap_or(text.len());
        for word in split(text) {
            let number = word.parse::<u64>().ok();
            let has_digit = word.contains(|c: char| c.is_ascii_digit());
            let position = word.as_ptr() as usize - text.as_ptr() as usize;
            match (previous, number) {
                ("entry", Some(index)) => entry = Some(index),
                ("term" | "epoch", Some(term)) => {
                    words.terms.push(term);
                    words.names.extend(entry.take().map(|index| key(&*format!("{index}@{term}"))));
                }
                (_, Some(number)) if Some(previous) == resource => words.resources.push(number),
                (_, Some(_)) => {}
                _ if word.starts_with('"') => words.names.extend(value(word)),
                _ if has_digit => words.add(word, resource.is_some()),
                _ if position < outside_list => word.hash(&mut shape),
                _ => {}
            }
            previous = word;
        }
        words.resources.sort_unstable();
        words.resources.dedup();
        Words { shape: shape.finish(), ..words }
    }

    fn add(&mut self, word: &str, has_leases: bool) {
        let (first, rest) = word.split_once('@').unwrap_or((word, ""));
        self.terms.extend(numbered(word, 't').or(numbered(word, 'e')));
        if has_leases {
            self.resources.extend(numbered(first, 'c'));
            self.version = self.version.max(numbered(word, 'v').or(numbered(rest, 'v')));
        }
        if word[1..].contains(['@', '.', '#']) {
            self.names.push(key(word));
        }
    }

    pub(crate) fn extend(&mut self, other: &Words) {
        self.names.extend(&other.names);
        self.terms.extend(&other.terms);
        self.resources.extend(&other.resources);
    }

    /// Its names and its terms.
    pub(crate) fn keys(&self) -> impl Iterator<Item = Key> {
        self.names.iter().copied().chain(self.terms.iter().map(key))
    }

    /// The resource, or None for the whole cluster, and its version or term.
    pub(crate) fn epoch(&self) -> Option<(Option<u64>, u64)> {
        match self.resources[..] {
            [] => Some((None, *self.terms.first()?)),
            [resource] => Some((Some(resource), self.version?)),
            _ => None,
        }
    }
}

/// The name of a quoted value.
pub(crate) fn value(word: &str) -> Option<Key> {
    let bare = word.trim_matches(['"', ',']);
    (!bare.is_empty()).then(|| key(bare))
}

/// Each word begins with an ASCII character.
pub(crate) fn split(text: &str) -> impl Iterator<Item = &str> {
    let is_separator = |c: char| !c.is_ascii_graphic() || "=,:;[](){}`".contains(c);
    text.split(is_separator).map(|word| word.trim_end_matches('.')).filter(|word| !word.is_empty())
}

fn numbered(word: &str, letter: char) -> Option<u64> {
    word.strip_prefix(letter)?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::Words;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    #[test]
    fn a_sentence_and_a_message_name_the_same_entry() {
        let sentence = Words::of("n3 has entry 9 of term 2, with \"x\".", None);
        let message = Words::of("t2 AppendEntries entries=[9@2] value=\"x\"", None);
        assert_eq!((sentence.names.len(), sentence.terms), (2, vec![2]));
        assert_eq!((sentence.names, message.epoch()), (message.names.clone(), Some((None, 2))));
    }

    #[test]
    fn only_a_system_with_leases_has_resources() {
        let of = |text| Words::of(text, Some("chunk"));
        assert_eq!(of("Raise c1 v2 to v3").epoch(), Some((Some(1), 3)));
        assert_eq!(of("chunk 4 and c1@v2").resources, [1, 4]);
        assert!(Words::of("c1@v2", None).resources.is_empty());
    }

    #[test]
    fn numbers_and_lists_are_no_part_of_a_shape() {
        let shape = |text| Words::of(text, None).shape;
        assert_eq!(
            shape("t1 Append prev=1@1 entries=[]"),
            shape("t7 Append prev=8@6 entries=[x y]")
        );
        assert_ne!(shape("t1 VoteReply yes"), shape("t1 VoteReply no"));
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn any_text_keeps_its_words_after_a_prefix(text in "([tcev@#.\"é\\[\\] ]|[0-9]{1,25}|term |entry ){0,12}") {
            let (plain, prefixed) = (Words::of(&text, Some("chunk")), Words::of(&format!("x {text}"), Some("chunk")));
            prop_assert_eq!((plain.names, plain.terms), (prefixed.names, prefixed.terms));
        }
    }
}
