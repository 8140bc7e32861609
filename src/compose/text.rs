//! Text after interpolation, which remembers the parts that must not be stored.

use std::fmt;
use std::path::PathBuf;

/// A value of a Compose file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Text(Vec<Piece>);

/// A part of a [`Text`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Piece {
    pub text: String,
    /// Its origin, if it may be a secret. Such a piece is stored by this reference, not by value.
    pub reference: Option<Reference>,
}

/// A variable whose value may be a secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reference {
    pub name: String,
    /// The env file that defines it, or `None` for the environment.
    pub file: Option<PathBuf>,
    /// The text before and after the value, if the file has it verbatim on one line: `TOKEN="` and `"`.
    pub frame: Option<(String, String)>,
}

impl Text {
    pub(super) fn referring(text: String, reference: Reference) -> Text {
        Text(vec![Piece { text, reference: Some(reference) }])
    }

    pub(super) fn of_environment(name: &str, value: &str) -> Text {
        Text::referring(
            value.to_owned(),
            Reference { name: name.to_owned(), file: None, frame: None },
        )
    }

    pub fn pieces(&self) -> &[Piece] {
        &self.0
    }

    pub fn is_empty(&self) -> bool {
        self.0.iter().all(|piece| piece.text.is_empty())
    }

    /// The text, if no part of it is a reference.
    pub fn literal(&self) -> Option<&str> {
        match &self.0[..] {
            [] => Some(""),
            [Piece { text, reference: None }] => Some(text),
            _ => None,
        }
    }

    pub(super) fn push_str(&mut self, text: &str) {
        match self.0.last_mut() {
            _ if text.is_empty() => {}
            Some(Piece { text: last, reference: None }) => last.push_str(text),
            _ => self.0.push(Piece { text: text.to_owned(), reference: None }),
        }
    }

    pub(super) fn push(&mut self, c: char) {
        self.push_str(c.encode_utf8(&mut [0; 4]));
    }

    pub(super) fn append(&mut self, pieces: &[Piece]) {
        for piece in pieces {
            match piece.reference {
                None => self.push_str(&piece.text),
                Some(_) => self.0.push(piece.clone()),
            }
        }
    }

    /// Splits `NAME=value`.
    pub(super) fn assignment(&self) -> (String, Option<Text>) {
        let mut name = String::new();
        for (index, piece) in self.0.iter().enumerate() {
            let Some((end, start)) = piece.text.split_once('=') else {
                name += &piece.text;
                continue;
            };
            let mut value = Text::from(start);
            value.append(&self.0[index + 1..]);
            return (name + end, Some(value));
        }
        (name, None)
    }

    /// Splits a command as Compose does: with a shell's quotes, but without a shell. The command ends at
    /// the first operator, such as `&&`, which is returned too.
    pub(super) fn words(&self) -> Result<(Vec<Text>, Option<char>), String> {
        let (mut words, mut word) = (Vec::new(), None::<Text>);
        let (mut quote, mut escaped) = (None, false);
        for piece in &self.0 {
            let is_special = |c: char| match quote {
                Some('\'') => c == '\'',
                Some(quote) => c == quote || c == '\\',
                None => c.is_whitespace() || "'\"`\\;&|<>".contains(c),
            };
            if piece.reference.is_some() && !escaped && !piece.text.contains(is_special) {
                word.get_or_insert_default().0.push(piece.clone());
                continue;
            }
            for c in piece.text.chars() {
                match (quote, c) {
                    _ if std::mem::take(&mut escaped) => {
                        word.get_or_insert_default().push(match c {
                            'n' => '\n',
                            't' => '\t',
                            _ => c,
                        });
                    }
                    (None | Some('"'), '\\') => escaped = true,
                    (None, '\'' | '"' | '`')
                    | (Some('\''), '\'')
                    | (Some('"'), '"')
                    | (Some('`'), '`') => {
                        quote = quote.xor(Some(c));
                        word.get_or_insert_default().push_str(if c == '`' { "`" } else { "" });
                    }
                    (None, ' ' | '\t' | '\r' | '\n') => words.extend(word.take()),
                    (None, ';' | '&' | '|' | '<' | '>') => {
                        // The 2 of `2>&1` is part of the operator.
                        let is_descriptor =
                            |it: &Text| c == '>' && it.to_string().parse::<u8>().is_ok();
                        words.extend(word.filter(|word| !is_descriptor(word)));
                        return Ok((words, Some(c)));
                    }
                    _ => word.get_or_insert_default().push(c),
                }
            }
        }
        if quote.is_some() || escaped {
            return Err("a quote is not closed, or the command ends with `\\`".to_owned());
        }
        words.extend(word);
        Ok((words, None))
    }
}

impl From<&str> for Text {
    fn from(literal: &str) -> Text {
        let mut text = Text::default();
        text.push_str(literal);
        text
    }
}

impl fmt::Display for Text {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|piece| f.write_str(&piece.text))
    }
}
