//! YAML as a tree in which each value knows its place.
//!
//! The parser builds the [`Tree`], and all keys of a workload are read from there. Reading them from the
//! parser itself would compile the parser again for each key, which doubles the code of this crate. The parser's own
//! deserializer also rejects `- kill:` without keys, and reports a type error where the syntax is wrong.

use super::diagnostic::{Location, Misfit, unknown};
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::de::value::{SeqDeserializer, StrDeserializer};
use serde::de::{self, DeserializeOwned, DeserializeSeed, Deserializer, IntoDeserializer, Visitor};
use serde::{Deserialize, forward_to_deserialize_any};
use serde_saphyr::{MessageFormatter, UserMessageFormatter};
use std::borrow::Cow;
use std::fmt;
use std::marker::PhantomData;

/// A value with its place in the file.
#[derive(Clone, Debug)]
pub struct Spanned<T> {
    pub value: T,
    pub place: Location,
}

/// The place is not part of the format.
impl<T: JsonSchema> JsonSchema for Spanned<T> {
    fn schema_name() -> Cow<'static, str> {
        T::schema_name()
    }
    fn inline_schema() -> bool {
        true
    }
    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        generator.subschema_for::<T>()
    }
}

/// A value of a YAML file.
#[derive(Debug)]
pub struct Tree {
    form: Form,
    place: Location,
    /// A scalar as it was written: `007` and `no` stay so where a text is expected.
    text: String,
}

#[derive(Debug)]
enum Form<T = Tree> {
    Null,
    Bool(bool),
    Signed(i64),
    Unsigned(u64),
    Fraction(f64),
    Text(String),
    List(Vec<T>),
    Map(Vec<(T, T)>),
}

impl Tree {
    /// # Errors
    /// If the text is no YAML.
    pub fn parse(text: &str) -> Result<Tree, Misfit> {
        let text = text.trim_start_matches('\u{feff}');
        match serde_saphyr::from_str(text) {
            Ok(parsed) => Ok(Tree::of(parsed, text)),
            Err(error) => {
                let place = error.location().map_or(Location::UNKNOWN, Location::of);
                let message =
                    UserMessageFormatter.format_message(error.without_snippet()).into_owned();
                let line = text.lines().nth((place.line as usize).saturating_sub(1));
                let is_rule = line.is_some_and(|line| line.contains("${") || line.contains("{\""));
                let help = "YAML gives `{` and `: ` a meaning, so quote it: 'GET /kv/${key}'";
                Err(Misfit { place, message, help: is_rule.then(|| help.to_owned()) })
            }
        }
    }

    fn of(parsed: serde_saphyr::Spanned<Parsed>, file: &str) -> Tree {
        let span = parsed.defined.span();
        let written = || {
            let bytes = span.byte_offset().zip(span.byte_len());
            let text =
                bytes.and_then(|(from, count)| file.get(from as usize..(from + count) as usize));
            text.unwrap_or_default().to_owned()
        };
        let tree = |parsed| Tree::of(parsed, file);
        let (text, form) = match parsed.value.0 {
            Form::Null => (String::new(), Form::Null),
            Form::Bool(yes) => (written(), Form::Bool(yes)),
            Form::Signed(number) => (written(), Form::Signed(number)),
            Form::Unsigned(number) => (written(), Form::Unsigned(number)),
            Form::Fraction(number) => (written(), Form::Fraction(number)),
            Form::Text(text) => (text.clone(), Form::Text(text)),
            Form::List(all) => (String::new(), Form::List(all.into_iter().map(tree).collect())),
            Form::Map(all) => {
                let all = all.into_iter().map(|(key, value)| (tree(key), tree(value)));
                (String::new(), Form::Map(all.collect()))
            }
        };
        Tree { form, text, place: Location::of(parsed.referenced) }
    }

    /// # Errors
    /// The first value that does not fit.
    pub fn read<T: DeserializeOwned>(&self) -> Result<T, Misfit> {
        self.give(PhantomData)
    }

    /// The value of this key, here or else in a map below.
    pub fn find(&self, key: &str) -> Option<&Tree> {
        let entries = self.entries().ok()?;
        let own = entries.iter().find(|(name, _)| name.text == key).map(|(_, value)| value);
        own.or_else(|| entries.iter().find_map(|(_, value)| value.find(key)))
    }

    pub fn place(&self) -> Location {
        self.place
    }

    /// A misfit gets the place of the innermost value that it concerns.
    fn give<'de, S: DeserializeSeed<'de>>(&self, seed: S) -> Result<S::Value, Misfit> {
        seed.deserialize(self).map_err(|misfit| self.blame(misfit))
    }

    fn blame(&self, misfit: Misfit) -> Misfit {
        match misfit.place {
            Location::UNKNOWN => Misfit { place: self.place, ..misfit },
            _ => misfit,
        }
    }

    fn is_not(&self, wanted: &str) -> Misfit {
        let found = match self.form {
            Form::Null => "nothing".to_owned(),
            Form::List(_) => "a list".to_owned(),
            Form::Map(_) => "keys with values".to_owned(),
            _ => format!("`{}`", self.text),
        };
        de::Error::custom(format!("expected {wanted}, found {found}"))
    }

    fn entries(&self) -> Result<&[(Tree, Tree)], Misfit> {
        match &self.form {
            Form::Map(entries) => Ok(entries),
            Form::Null => Ok(&[]),
            _ => Err(de::Error::custom(NO_KEYS)),
        }
    }
}

const NO_KEYS: &str = "expected keys with values; `name: {}` takes the defaults";

/// What the parser returns.
struct Parsed(Form<serde_saphyr::Spanned<Parsed>>);

impl<'de> Deserialize<'de> for Parsed {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Parsed, D::Error> {
        deserializer.deserialize_any(AnyForm).map(Parsed)
    }
}

struct AnyForm;

impl<'de> Visitor<'de> for AnyForm {
    type Value = Form<serde_saphyr::Spanned<Parsed>>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value")
    }
    fn visit_unit<E>(self) -> Result<Self::Value, E> {
        Ok(Form::Null)
    }
    fn visit_bool<E>(self, yes: bool) -> Result<Self::Value, E> {
        Ok(Form::Bool(yes))
    }
    fn visit_i64<E>(self, number: i64) -> Result<Self::Value, E> {
        Ok(Form::Signed(number))
    }
    fn visit_u64<E>(self, number: u64) -> Result<Self::Value, E> {
        Ok(Form::Unsigned(number))
    }
    fn visit_f64<E>(self, number: f64) -> Result<Self::Value, E> {
        Ok(Form::Fraction(number))
    }
    fn visit_str<E>(self, text: &str) -> Result<Self::Value, E> {
        Ok(Form::Text(text.to_owned()))
    }
    fn visit_seq<A: de::SeqAccess<'de>>(self, mut list: A) -> Result<Self::Value, A::Error> {
        std::iter::from_fn(|| list.next_element().transpose())
            .collect::<Result<_, _>>()
            .map(Form::List)
    }
    fn visit_map<A: de::MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        std::iter::from_fn(|| map.next_entry().transpose()).collect::<Result<_, _>>().map(Form::Map)
    }
}

macro_rules! whole_numbers {
    ($($method:ident $visit:ident)*) => {
        $(fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
            let number = match self.form {
                Form::Unsigned(number) => i128::from(number).try_into().ok(),
                _ => self.text.parse().ok(),
            };
            visitor.$visit(number.ok_or_else(|| self.is_not("a whole number"))?)
        })*
    };
}

impl<'de> Deserializer<'de> for &Tree {
    type Error = Misfit;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
        match &self.form {
            Form::Null => visitor.visit_unit(),
            Form::Bool(yes) => visitor.visit_bool(*yes),
            Form::Signed(number) => visitor.visit_i64(*number),
            Form::Unsigned(number) => visitor.visit_u64(*number),
            Form::Fraction(number) => visitor.visit_f64(*number),
            Form::Text(text) => visitor.visit_str(text),
            Form::List(_) => self.deserialize_seq(visitor),
            Form::Map(_) => self.deserialize_map(visitor),
        }
    }

    forward_to_deserialize_any!(i8 i16 f32 f64 char bytes byte_buf unit unit_struct tuple ignored_any);
    whole_numbers! {
        deserialize_u8 visit_u8 deserialize_u16 visit_u16 deserialize_u32 visit_u32
        deserialize_u64 visit_u64 deserialize_i32 visit_i32 deserialize_i64 visit_i64
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
        match self.text.to_lowercase().as_str() {
            "true" | "yes" | "y" | "on" => visitor.visit_bool(true),
            "false" | "no" | "n" | "off" => visitor.visit_bool(false),
            _ => Err(self.is_not("true or false")),
        }
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
        match self.form {
            Form::Null | Form::List(_) | Form::Map(_) => Err(self.is_not("a single value")),
            _ => visitor.visit_str(&self.text),
        }
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
        self.deserialize_str(visitor)
    }

    fn deserialize_identifier<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
        self.deserialize_str(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
        match self.form {
            Form::Null => visitor.visit_none(),
            _ => visitor.visit_some(self),
        }
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
        let elements = match &self.form {
            Form::List(elements) => &elements[..],
            Form::Null => &[],
            _ => return Err(de::Error::custom("expected a list: `[…]`")),
        };
        visitor.visit_seq(Elements(elements.iter()))
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Misfit> {
        visitor.visit_map(Entries(self.entries()?))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        keys: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Misfit> {
        match self.entries()?.iter().find(|(key, _)| !keys.contains(&key.text.as_str())) {
            Some((key, _)) => Err(key.blame(unknown("key", &key.text, keys))),
            None => self.deserialize_map(visitor),
        }
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, Misfit> {
        visitor.visit_newtype_struct(self)
    }

    /// Only [`Spanned`] asks for this.
    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: usize,
        visitor: V,
    ) -> Result<V::Value, Misfit> {
        visitor.visit_map(Placed(self))
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Misfit> {
        let variant = match &self.form {
            Form::Map(entries) => match &entries[..] {
                [(name, content)] => Variant(name, Some(content)),
                _ => {
                    return Err(de::Error::custom(
                        "expected one name with its keys indented below it",
                    ));
                }
            },
            Form::Null | Form::List(_) => return Err(self.is_not("a name")),
            _ => Variant(self, None),
        };
        visitor.visit_enum(variant)
    }
}

struct Elements<'a>(std::slice::Iter<'a, Tree>);

impl<'de> de::SeqAccess<'de> for Elements<'_> {
    type Error = Misfit;

    fn next_element_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Misfit> {
        self.0.next().map(|element| element.give(seed)).transpose()
    }
}

struct Entries<'a>(&'a [(Tree, Tree)]);

impl<'de> de::MapAccess<'de> for Entries<'_> {
    type Error = Misfit;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Misfit> {
        self.0.first().map(|(key, _)| key.give(seed)).transpose()
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Misfit> {
        self.0.split_off_first().expect("a value follows its key").1.give(seed)
    }
}

/// A name such as `heal`, or one with content: `kill: {…}`.
struct Variant<'a>(&'a Tree, Option<&'a Tree>);

impl Variant<'_> {
    fn content(&self) -> Result<&Tree, Misfit> {
        self.1.ok_or_else(|| de::Error::custom(NO_KEYS))
    }
}

impl<'de> de::EnumAccess<'de> for Variant<'_> {
    type Error = Misfit;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self), Misfit> {
        let name: StrDeserializer<'_, Misfit> = self.0.text.as_str().into_deserializer();
        Ok((seed.deserialize(name).map_err(|misfit| self.0.blame(misfit))?, self))
    }
}

impl<'de> de::VariantAccess<'de> for Variant<'_> {
    type Error = Misfit;

    fn unit_variant(self) -> Result<(), Misfit> {
        match self.1.filter(|content| !matches!(content.form, Form::Null)) {
            Some(content) => Err(content.blame(content.is_not("nothing"))),
            None => Ok(()),
        }
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Misfit> {
        self.content()?.give(seed)
    }

    fn tuple_variant<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value, Misfit> {
        self.content()?.deserialize_seq(visitor)
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        keys: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Misfit> {
        self.content()?.deserialize_struct("", keys, visitor)
    }
}

/// A value as a map of one entry, whose key is its place.
struct Placed<'a>(&'a Tree);

impl<'de> de::MapAccess<'de> for Placed<'_> {
    type Error = Misfit;

    fn next_key_seed<S: DeserializeSeed<'de>>(
        &mut self,
        seed: S,
    ) -> Result<Option<S::Value>, Misfit> {
        let Location { line, column } = self.0.place;
        seed.deserialize(SeqDeserializer::new([line, column].into_iter())).map(Some)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Misfit> {
        self.0.give(seed)
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Spanned<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Spanned<T>, D::Error> {
        deserializer.deserialize_tuple_struct("Spanned", 2, WithPlace(PhantomData))
    }
}

struct WithPlace<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for WithPlace<T> {
    type Value = Spanned<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value of a YAML file")
    }

    fn visit_map<A: de::MapAccess<'de>>(self, mut map: A) -> Result<Spanned<T>, A::Error> {
        let (line, column) = map.next_key()?.unwrap_or_default();
        Ok(Spanned { place: Location { line, column }, value: map.next_value()? })
    }
}

#[cfg(test)]
mod tests {
    use super::{Location, Spanned, Tree};
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;
    use serde_json::Value;
    use std::collections::BTreeMap;

    #[test]
    fn a_scalar_stays_as_it_was_written_where_a_text_is_expected() {
        let text = "\u{feff}é: &x 1.10\r\nb: no\r\nc: *x\r\non: 0x1f # hex\r\n";
        let read: BTreeMap<String, Spanned<String>> = Tree::parse(text).unwrap().read().unwrap();
        let texts = ["é", "b", "c", "on"].map(|key| read[key].value.as_str());
        assert_eq!(texts, ["1.10", "no", "1.10", "0x1f"]);
        assert_eq!(read["c"].place, Location { line: 3, column: 4 });
    }

    #[test]
    fn a_rule_with_braces_is_to_be_quoted() {
        for text in ["http: { get: GET /${key} }", "put: PUT /a {\"v\": \"${value}\"}"] {
            let help = Tree::parse(text).unwrap_err().help;
            assert!(help.is_some_and(|help| help.contains("quote it")), "{text}");
        }
    }

    fn any_json() -> impl Strategy<Value = Value> {
        let scalar = prop_oneof![
            Just(Value::Null),
            any::<bool>().prop_map(Value::from),
            any::<i64>().prop_map(Value::from),
            "[ -~é]{0,8}".prop_map(Value::from),
        ];
        scalar.prop_recursive(3, 20, 4, |inner| {
            prop_oneof![
                prop::collection::vec(inner.clone(), 0..4).prop_map(Value::from),
                prop::collection::btree_map("[a-z]{1,3}", inner, 0..4).prop_map(Value::from_iter),
            ]
        })
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn every_value_is_read_back(value in any_json()) {
            let value = Value::from(vec![value]);
            prop_assert_eq!(Tree::parse(&value.to_string()).unwrap().read::<Value>().unwrap(), value);
        }
    }
}
