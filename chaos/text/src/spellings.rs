//! Decodes one character of a text whose encoding is unknown.
//!
//! Encoders disagree on which characters they escape, so each character is read by itself: as it is, percent-encoded, as in
//! a form, escaped by backslashes (JSON, also nested, quoted headers, and the string literals of languages), or as an HTML
//! character reference.

/// The bytes that start an escaped character.
pub(crate) const ESCAPES: [u8; 4] = *b"%+\\&";

/// A character, and the text after its spelling.
type Reading<'t> = (char, &'t str);

/// Adds each character that may start a text. There may be several: `%25` is both an escaped `%`, and a `%` before `25`.
pub(crate) fn read<'t>(text: &'t str, readings: &mut Vec<Reading<'t>>) {
    let Some((first, rest)) = literal(text) else { return };
    readings.push((first, rest));
    match first {
        '+' => readings.push((' ', rest)),
        '%' => readings.extend(utf8(text, |text| number(text.strip_prefix('%')?, 2, 16))),
        '&' => readings.extend(reference(rest)),
        '\\' => {
            for escape in [r"\", r"\\", r"\\\"] {
                after_backslashes(text, escape, readings);
            }
        }
        _ => {}
    }
}

fn literal(text: &str) -> Option<Reading<'_>> {
    let mut chars = text.chars();
    Some((chars.next()?, chars.as_str()))
}

fn after_backslashes<'t>(text: &'t str, escape: &str, readings: &mut Vec<Reading<'t>>) {
    const CONTROLS: [(char, char); 5] =
        [('n', '\n'), ('r', '\r'), ('t', '\t'), ('b', '\u{8}'), ('f', '\u{c}')];
    let Some((letter, rest)) = text.strip_prefix(escape).and_then(literal) else { return };
    let control = CONTROLS.iter().find(|(name, _)| *name == letter);
    readings.push((control.map_or(letter, |(_, control)| *control), rest));
    let escaped = |text: &'t str, digits| {
        number(text.strip_prefix(escape)?.strip_prefix(letter)?, digits, 16)
    };
    match letter {
        'x' => {
            readings.extend(utf8(text, |text| escaped(text, 2)));
            readings.extend(escaped(text, 2).and_then(code_point));
        }
        'U' => readings.extend(escaped(text, 8).and_then(code_point)),
        'u' => readings.extend(utf16(text, |text| escaped(text, 4)).or_else(|| braced(rest))),
        '0'..='3' => readings.extend(utf8(text, |text| number(text.strip_prefix(escape)?, 3, 8))),
        _ => {}
    }
}

fn number(text: &str, digits: usize, radix: u32) -> Option<(u32, &str)> {
    let (start, rest) = text.split_at_checked(digits)?;
    Some((u32::from_str_radix(start, radix).ok()?, rest))
}

fn code_point((number, rest): (u32, &str)) -> Option<Reading<'_>> {
    Some((char::from_u32(number)?, rest))
}

/// `byte` reads one escaped byte of the character.
fn utf8<'t>(
    mut text: &'t str,
    byte: impl Fn(&'t str) -> Option<(u32, &'t str)>,
) -> Option<Reading<'t>> {
    let mut bytes = [0; 4];
    for last in 0..bytes.len() {
        let (value, rest) = byte(text)?;
        (bytes[last], text) = (value as u8, rest);
        if let Ok(decoded) = str::from_utf8(&bytes[..=last]) {
            return Some((decoded.chars().next()?, text));
        }
    }
    None
}

/// `unit` reads one escaped code unit of the character.
fn utf16<'t>(
    text: &'t str,
    unit: impl Fn(&'t str) -> Option<(u32, &'t str)>,
) -> Option<Reading<'t>> {
    let (high, rest) = unit(text)?;
    code_point((high, rest)).or_else(|| {
        let (low, rest) = unit(rest)?;
        Some((char::decode_utf16([high as u16, low as u16]).next()?.ok()?, rest))
    })
}

/// `text` follows the `\u` of `\u{e9}`.
fn braced(text: &str) -> Option<Reading<'_>> {
    let text = text.strip_prefix('{')?;
    let digits = text.bytes().take("10ffff}".len()).position(|byte| byte == b'}')?;
    let (number, rest) = number(text, digits, 16)?;
    code_point((number, &rest[1..]))
}

/// `text` follows the `&` of an HTML character reference.
fn reference(text: &str) -> Option<Reading<'_>> {
    const NAMED: [(&str, char); 5] =
        [("amp", '&'), ("lt", '<'), ("gt", '>'), ("quot", '"'), ("apos", '\'')];
    let end = text.bytes().take("#x10ffff;".len()).position(|byte| byte == b';')?;
    let (name, rest) = (&text[..end], &text[end + 1..]);
    let Some(digits) = name.strip_prefix('#') else {
        return NAMED.iter().find(|(known, _)| *known == name).map(|(_, named)| (*named, rest));
    };
    let number = match digits.strip_prefix(['x', 'X']) {
        Some(hex) => u32::from_str_radix(hex, 16).ok()?,
        None => digits.parse().ok()?,
    };
    code_point((number, rest))
}
