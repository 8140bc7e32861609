//! The tree of a Compose file, and how two of them merge.

use super::text::Text;
use super::variables::{Interpolator, Variables};
use indexmap::IndexMap;
use serde::de::{Deserialize, Deserializer, MapAccess, SeqAccess, Visitor};
use serde_saphyr::Tagged;
use std::fmt;

pub(super) type Map = IndexMap<String, Node>;

#[derive(Clone, Debug, Default)]
pub(super) struct Node {
    pub(super) value: Value,
    /// `!override` or `!reset`: it replaces the value of an earlier file instead of merging with it.
    replaces: bool,
}

#[derive(Clone, Debug, Default)]
pub(super) enum Value {
    #[default]
    Null,
    Scalar(Text),
    List(Vec<Node>),
    Map(Map),
}

impl From<Value> for Node {
    fn from(value: Value) -> Node {
        Node { value, replaces: false }
    }
}

impl Node {
    /// Anchors and merge keys are resolved. Scalars are read as Compose reads them: `no` is a string, and
    /// `0755` is 493.
    pub(super) fn parse(text: &str) -> Result<Node, String> {
        let mut options = serde_saphyr::Options::default();
        options.strict_booleans = true;
        options.legacy_octal_numbers = true;
        options.with_snippet = false;
        if let Some(budget) = &mut options.budget {
            // Large projects use a few anchors in every service.
            budget.enforce_alias_anchor_ratio = false;
        }
        serde_saphyr::from_str_with_options(text, options).map_err(|error| error.to_string())
    }

    /// Interpolates all values. Keys stay as they are.
    pub(super) fn interpolate(
        &mut self,
        scope: &Variables,
        with: &mut Interpolator,
    ) -> Result<(), String> {
        match &mut self.value {
            Value::Null => {}
            Value::Scalar(text) => *text = with.expand(&text.to_string(), &[scope])?,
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
                    // A variable without a value is passed through, whatever it was before.
                    let passes = matches!(node.value, Value::Null) && !node.replaces;
                    match own.get_mut(&key) {
                        Some(Node { value: Value::Map(_) | Value::List(_), .. })
                            if passes && !is_command(&key) => {}
                        Some(earlier) if !is_command(&key) => earlier.merge(node),
                        _ => drop(own.insert(key, node)),
                    }
                }
            }
            (Value::List(own), Value::List(more)) if !later.replaces => own.extend(more),
            (_, value) => *self = Node { value, replaces: later.replaces },
        }
    }

    /// Whether `!reset` has removed it.
    pub(super) fn is_reset(&self) -> bool {
        self.replaces && matches!(self.value, Value::Null)
    }

    /// Roughly its size in memory.
    pub(super) fn size(&self) -> usize {
        size_of::<Node>()
            + match &self.value {
                Value::Null => 0,
                Value::Scalar(text) => text.pieces().iter().map(|piece| piece.text.len()).sum(),
                Value::List(all) => all.iter().map(Node::size).sum(),
                Value::Map(all) => all.iter().map(|(key, node)| key.len() + node.size()).sum(),
            }
    }

    pub(super) fn get(&self, key: &str) -> Option<&Node> {
        let Value::Map(all) = &self.value else { return None };
        all.get(key).filter(|node| !matches!(node.value, Value::Null))
    }

    pub(super) fn get_mut(&mut self, key: &str) -> Option<&mut Node> {
        let Value::Map(all) = &mut self.value else { return None };
        all.get_mut(key)
    }

    pub(super) fn text(&self) -> Option<&Text> {
        let Value::Scalar(text) = &self.value else { return None };
        Some(text)
    }

    pub(super) fn string(&self, key: &str) -> Option<String> {
        self.get(key)?.text().map(Text::to_string)
    }

    /// The entries of a map, without those that were reset.
    pub(super) fn entries(&self) -> impl Iterator<Item = (&String, &Node)> {
        let all = if let Value::Map(all) = &self.value { Some(all) } else { None };
        all.into_iter().flatten().filter(|(_, node)| !node.is_reset())
    }

    /// The elements of the list at a key. A single value counts as a list of one.
    pub(super) fn list(&self, key: &str) -> &[Node] {
        match self.get(key) {
            None => &[],
            Some(Node { value: Value::List(all), .. }) => all,
            Some(one) => std::slice::from_ref(one),
        }
    }
}

/// Lists that are one value, and are therefore replaced.
fn is_command(key: &str) -> bool {
    ["command", "entrypoint", "test"].contains(&key)
}

impl<'de> Deserialize<'de> for Node {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Node, D::Error> {
        let Tagged(value, tag) = Tagged::<Value>::deserialize(deserializer)?;
        Ok(match tag.as_deref() {
            Some("!reset") => Node { value: Value::Null, replaces: true },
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
    ($($method:ident $kind:ty),*) => {
        $(fn $method<E>(self, value: $kind) -> Result<Value, E> {
            Ok(Value::Scalar(value.to_string().as_str().into()))
        })*
    };
}

impl<'de> Visitor<'de> for AnyValue {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value")
    }

    scalars!(visit_bool bool, visit_i64 i64, visit_u64 u64, visit_f64 f64, visit_str &str);

    fn visit_unit<E>(self) -> Result<Value, E> {
        Ok(Value::Null)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Value, A::Error> {
        let all = std::iter::from_fn(|| list.next_element().transpose());
        all.collect::<Result<_, _>>().map(Value::List)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Value, A::Error> {
        let all = std::iter::from_fn(|| map.next_entry().transpose());
        all.collect::<Result<_, _>>().map(Value::Map)
    }
}
