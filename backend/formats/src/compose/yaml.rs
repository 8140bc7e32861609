//! The tree of a Compose file, and how two of them merge.

use super::variables::{Interpolator, Variables};
use indexmap::IndexMap;
use serde::de::{Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_saphyr::Tagged;
use std::fmt;

pub(super) type Map = IndexMap<String, Node>;

#[derive(Clone, Debug, Default)]
pub(super) struct Node {
    pub(super) value: Value,
    /// It replaces the value of an earlier file instead of merging with it, as with `!override`.
    pub(super) replaces: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) enum Value {
    #[default]
    Null,
    /// `!reset`: as if no file had the key.
    Reset,
    /// Also a boolean.
    Text(String),
    /// In base ten.
    Number(String),
    List(Vec<Node>),
    Map(Map),
}

impl From<Value> for Node {
    fn from(value: Value) -> Node {
        Node { value, replaces: false }
    }
}

impl Node {
    /// The documents of a file. Anchors and merge keys are resolved. Scalars are read as Compose reads them: `no`
    /// is a string, and `0755` is 493.
    pub(super) fn parse(text: &str) -> Result<Vec<Node>, String> {
        let mut options = serde_saphyr::Options::default();
        options.strict_booleans = true;
        options.legacy_octal_numbers = true;
        options.with_snippet = false;
        if let Some(budget) = &mut options.budget {
            // Large projects use a few anchors in every service.
            budget.enforce_alias_anchor_ratio = false;
        }
        serde_saphyr::from_multiple_with_options(text, options).map_err(|error| error.to_string())
    }

    /// Interpolates all values. Keys stay as they are.
    pub(super) fn interpolate(
        &mut self,
        scope: &Variables,
        with: &mut Interpolator,
    ) -> Result<(), String> {
        match &mut self.value {
            Value::Null | Value::Reset | Value::Number(_) => {}
            Value::Text(text) => *text = with.expand(text, &[scope])?,
            Value::List(all) => {
                all.iter_mut().try_for_each(|node| node.interpolate(scope, with))?;
            }
            Value::Map(all) => all.iter_mut().try_for_each(|(key, node)| {
                node.interpolate(scope, with).map_err(|why| format!("{key}: {why}"))
            })?,
        }
        Ok(())
    }

    /// Merges a later definition into this one: maps merge, lists grow, and scalars are replaced.
    pub(super) fn merge(&mut self, later: Node) {
        match (&mut self.value, later.value) {
            (Value::Map(own), Value::Map(later_keys)) if !later.replaces => {
                for (key, node) in later_keys {
                    own.entry(key).or_default().merge(node);
                }
            }
            (Value::List(own), Value::List(more)) if !later.replaces => own.extend(more),
            (Value::Reset, Value::Null) => self.value = Value::Null,
            (_, Value::Null) if !later.replaces => {}
            (_, value) => *self = Node { value, replaces: later.replaces },
        }
    }

    /// Roughly its size in memory.
    pub(super) fn size(&self) -> usize {
        size_of::<Node>()
            + match &self.value {
                Value::Null | Value::Reset => 0,
                Value::Text(text) | Value::Number(text) => text.len(),
                Value::List(all) => all.iter().map(Node::size).sum(),
                Value::Map(all) => all.iter().map(|(key, node)| key.len() + node.size()).sum(),
            }
    }

    fn is_absent(&self) -> bool {
        matches!(self.value, Value::Null | Value::Reset)
    }

    pub(super) fn expect_map(&self, expected: &str) -> Result<(), String> {
        match self.is_absent() || matches!(self.value, Value::Map(_)) {
            true => Ok(()),
            false => Err(format!("expected {expected}")),
        }
    }

    pub(super) fn get(&self, key: &str) -> Option<&Node> {
        self.entry(key).filter(|node| !node.is_absent())
    }

    /// Also a key without a value.
    pub(super) fn entry(&self, key: &str) -> Option<&Node> {
        let Value::Map(all) = &self.value else { return None };
        all.get(key).filter(|node| !matches!(node.value, Value::Reset))
    }

    pub(super) fn at(&self, path: &[&str]) -> Option<&Node> {
        path.iter().try_fold(self, |node, key| node.get(key))
    }

    pub(super) fn get_mut(&mut self, key: &str) -> Option<&mut Node> {
        let Value::Map(all) = &mut self.value else { return None };
        all.get_mut(key)
    }

    pub(super) fn insert(&mut self, key: &str, value: Value) {
        if let Value::Map(all) = &mut self.value {
            all.insert(key.to_owned(), value.into());
        }
    }

    pub(super) fn remove(&mut self, key: &str) -> Option<Node> {
        let Value::Map(all) = &mut self.value else { return None };
        all.shift_remove(key).filter(|node| !node.is_absent())
    }

    pub(super) fn text(&self) -> Option<&str> {
        let (Value::Text(text) | Value::Number(text)) = &self.value else { return None };
        Some(text)
    }

    pub(super) fn string(&self, key: &str) -> Option<&str> {
        self.get(key)?.text()
    }

    /// The scalar at a key, read by `parse`. An empty one counts as none, because it comes from an unset variable.
    pub(super) fn parsed<T>(
        &self,
        key: &str,
        expected: &str,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Result<Option<T>, String> {
        match self.get(key).map(Node::text) {
            None | Some(Some("")) => Ok(None),
            Some(None) => Err(format!("{key}: expected {expected}")),
            Some(Some(text)) => {
                parse(text).map(Some).ok_or(format!("{key}: expected {expected}, found `{text}`"))
            }
        }
    }

    pub(super) fn owned(&self, key: &str) -> Result<Option<String>, String> {
        self.parsed(key, "a string", |text| Some(text.to_owned()))
    }

    pub(super) fn flag(&self, key: &str) -> Result<Option<bool>, String> {
        self.parsed(key, "`true` or `false`", |text| match text.to_ascii_lowercase().as_str() {
            "true" | "yes" | "y" | "on" => Some(true),
            "false" | "no" | "n" | "off" => Some(false),
            _ => None,
        })
    }

    pub(super) fn is_on(&self, key: &str) -> Result<bool, String> {
        Ok(self.flag(key)? == Some(true))
    }

    /// The entries of a map, without those that were reset.
    pub(super) fn entries(&self) -> impl Iterator<Item = (&String, &Node)> {
        let all = if let Value::Map(all) = &self.value { Some(all) } else { None };
        all.into_iter().flatten().filter(|(_, node)| !matches!(node.value, Value::Reset))
    }

    pub(super) fn entries_of<'a>(
        &'a self,
        key: &str,
    ) -> impl Iterator<Item = (&'a String, &'a Node)> + use<'a> {
        self.get(key).into_iter().flat_map(Node::entries)
    }

    pub(super) fn entries_mut(&mut self) -> impl Iterator<Item = (&String, &mut Node)> {
        let all = if let Value::Map(all) = &mut self.value { Some(all) } else { None };
        all.into_iter().flatten()
    }

    /// The elements of the list at a key. A single value counts as a list of one.
    pub(super) fn list(&self, key: &str) -> &[Node] {
        match self.get(key) {
            None => &[],
            Some(Node { value: Value::List(all), .. }) => all,
            Some(one) => std::slice::from_ref(one),
        }
    }

    pub(super) fn strings<'a>(&'a self, key: &str) -> impl Iterator<Item = &'a str> + use<'a> {
        self.list(key).iter().filter_map(Node::text)
    }
}

impl<'de> Deserialize<'de> for Node {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Node, D::Error> {
        let Tagged(value, tag) = Tagged::<Value>::deserialize(deserializer)?;
        Ok(match tag.as_deref() {
            Some("!reset") => Node { value: Value::Reset, replaces: true },
            tag => Node { value, replaces: tag == Some("!override") },
        })
    }
}

impl<'de> Deserialize<'de> for Value {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Value, D::Error> {
        deserializer.deserialize_any(AnyValue)
    }
}

struct AnyValue;

macro_rules! scalars {
    ($($method:ident $kind:ty => $variant:ident),*) => {
        $(fn $method<E>(self, value: $kind) -> Result<Value, E> {
            Ok(Value::$variant(value.to_string()))
        })*
    };
}

impl<'de> Visitor<'de> for AnyValue {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value")
    }

    scalars!(
        visit_bool bool => Text, visit_str &str => Text,
        visit_i64 i64 => Number, visit_u64 u64 => Number
    );

    /// As Go prints it.
    fn visit_f64<E>(self, value: f64) -> Result<Value, E> {
        let scientific = format!("{value:e}");
        let parts = scientific.split_once('e');
        Ok(Value::Number(
            match parts.and_then(|(digits, it)| Some((digits, it.parse::<i32>().ok()?))) {
                Some((digits, exponent)) if !(-4..6).contains(&exponent) => {
                    format!("{digits}e{exponent:+03}")
                }
                _ => value.to_string(),
            },
        ))
    }

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Value, A::Error> {
        let all = std::iter::from_fn(|| list.next_element().transpose());
        let is_kept = |it: &Result<Node, _>| !matches!(it, Ok(Node { value: Value::Reset, .. }));
        all.filter(is_kept).collect::<Result<_, _>>().map(Value::List)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Value, A::Error> {
        let all = std::iter::from_fn(|| map.next_entry().transpose());
        all.collect::<Result<_, _>>().map(Value::Map)
    }
}
