//! A streaming reader for EDN and JSON. The only difference that matters here is the colon: JSON
//! separates keys from values with it.
//!
//! The reader returns one top-level [`Form`] at a time, so histories need
//! not fit in memory as text, and it counts lines for errors. Depth and size are bounded, so that
//! hostile input causes an error, not a stack overflow.

use std::borrow::Cow;
use std::io::BufRead;

use super::form::Form;
use super::{HistoryError, Malformed};

const MAX_DEPTH: usize = 128;
/// The longest form, in bytes. In memory a list of small numbers is sixteen times as large.
const MAX_LENGTH: usize = 16 << 20;
/// The most bytes that are taken from the source at once.
const WINDOW: usize = 16 << 10;

pub(super) struct Forms<R> {
    source: R,
    /// Bytes taken from the source, which is often behind a virtual call: too slow for each byte.
    window: Vec<u8>,
    /// How many of them are consumed.
    at: usize,
    pub(super) line: u64,
    json: bool,
    /// The closing bracket of the list around the top-level forms.
    open: Option<u8>,
    /// Bytes read of the current top-level form.
    length: usize,
    /// A `#` that was consumed to look at the byte after it.
    hash: bool,
}

impl<R: BufRead> Forms<R> {
    pub(super) fn edn(source: R) -> Forms<R> {
        let (window, at) = (Vec::new(), 0);
        Forms { source, window, at, line: 1, json: false, open: None, length: 0, hash: false }
    }

    pub(super) fn json(source: R) -> Forms<R> {
        Forms { json: true, ..Forms::edn(source) }
    }

    /// If a list comes next, enters it and returns `true`: its elements become the top-level forms.
    pub(super) fn enter_list(&mut self) -> Result<bool, HistoryError> {
        self.skip_blank(0)?;
        self.open = match self.peek()? {
            Some(b'[') => Some(b']'),
            Some(b'(') => Some(b')'),
            _ => return Ok(false),
        };
        self.bump();
        Ok(true)
    }

    /// The next top-level form, or `None` at the end of the source. It is an error if the entered
    /// list is not closed: the writer was probably killed, and a verdict on the rest could be
    /// wrong.
    pub(super) fn next(&mut self) -> Result<Option<Form>, HistoryError> {
        self.length = 0;
        self.skip_blank(0)?;
        let next = self.peek()?;
        if next.is_some() && next == self.open {
            self.bump();
            self.skip_blank(0)?;
            self.open = None;
            return match self.peek()? {
                None => Ok(None),
                Some(_) => Err(self.expected("the end of the file after the list", "more text")),
            };
        }
        match self.peek()? {
            None if self.open.is_none() => Ok(None),
            None => Err(self.fail(Malformed::Truncated("the list is not closed".into()))),
            Some(_) => self.form(0).map(Some),
        }
    }

    /// If a map comes next in a file that is no list, enters it and returns `true`.
    pub(super) fn enter_map(&mut self) -> Result<bool, HistoryError> {
        self.length = 0;
        self.enter(b'{')
    }

    /// The next key of the entered map, or `None` at its end.
    pub(super) fn key(&mut self) -> Result<Option<Form>, HistoryError> {
        if self.enter(b'}')? { Ok(None) } else { self.form(1).map(Some) }
    }

    /// The value after a [`key`](Self::key).
    pub(super) fn value(&mut self) -> Result<Form, HistoryError> {
        self.form(1)
    }

    /// If the value after a key is a list, passes its elements to `work` one by one, so that it may have any length.
    pub(super) fn each(
        &mut self,
        mut work: impl FnMut(u64, Form) -> Result<(), HistoryError>,
    ) -> Result<bool, HistoryError> {
        let is_list = self.enter(b'[')?;
        while is_list && !self.enter(b']')? {
            self.length = 0;
            let form = self.form(2)?;
            work(self.line, form)?;
        }
        Ok(is_list)
    }

    /// Consumes the bracket if it comes next.
    fn enter(&mut self, bracket: u8) -> Result<bool, HistoryError> {
        self.skip_blank(0)?;
        let is_next = self.peek()? == Some(bracket);
        if is_next {
            self.bump();
        }
        Ok(is_next)
    }

    fn form(&mut self, depth: usize) -> Result<Form, HistoryError> {
        if depth > MAX_DEPTH {
            return Err(self.fail(Malformed::TooDeep(MAX_DEPTH)));
        }
        if self.length > MAX_LENGTH {
            return Err(self.fail(Malformed::TooLong(MAX_LENGTH)));
        }
        self.skip_blank(depth)?;
        match self.peek()? {
            None => Err(self.fail(Malformed::Truncated("the file ends within a value".into()))),
            Some(b'[') => self.list(b']', depth).map(Form::List),
            Some(b'(') => self.list(b')', depth).map(Form::List),
            Some(b'{') => self.map(depth),
            Some(b'"') => self.text().map(Form::Text),
            Some(b'#') => self.tagged(depth),
            Some(b']' | b')' | b'}') => Err(self.expected("a value", "a closing bracket")),
            Some(_) => self.atom(),
        }
    }

    fn list(&mut self, close: u8, depth: usize) -> Result<Vec<Form>, HistoryError> {
        self.bump();
        // A top-level form is an event, with about eight fields.
        let mut forms = Vec::with_capacity(if depth == 0 { 16 } else { 0 });
        loop {
            self.skip_blank(depth)?;
            if self.peek()? == Some(close) {
                self.bump();
                return Ok(forms);
            }
            forms.push(self.form(depth + 1)?);
        }
    }

    fn map(&mut self, depth: usize) -> Result<Form, HistoryError> {
        let forms = self.list(b'}', depth)?;
        if forms.len() % 2 == 1 {
            return Err(self.expected("a value for each key of a map", "a key without a value"));
        }
        Ok(Form::Map(forms))
    }

    /// Reads the set `#{…}`, or a tagged form such as `#inst "…"` without its tag.
    fn tagged(&mut self, depth: usize) -> Result<Form, HistoryError> {
        self.bump();
        if self.peek()? == Some(b'{') {
            return self.list(b'}', depth).map(Form::Set);
        }
        self.token()?;
        self.form(depth + 1)
    }

    fn atom(&mut self) -> Result<Form, HistoryError> {
        let token = self.token()?;
        if let Some(keyword) = token.strip_prefix(':') {
            return Ok(Form::Keyword(keyword.to_owned()));
        }
        Ok(match &*token {
            "" => return Err(self.expected("a value", "an unexpected character")),
            "nil" | "null" => Form::Nil,
            "true" => Form::Bool(true),
            "false" => Form::Bool(false),
            _ => match token.trim_end_matches('N').parse() {
                Ok(number) => Form::Int(number),
                Err(_) => Form::Other(token.into_owned()),
            },
        })
    }

    /// It is only copied if it does not lie within the window.
    #[inline]
    fn token(&mut self) -> Result<Cow<'_, str>, HistoryError> {
        let (start, json) = (self.at, self.json);
        let count = self.window[start..].iter().position(|byte| ends_token(*byte, json));
        if let Some(count) = count.filter(|count| !self.hash && self.length + count <= MAX_LENGTH) {
            (self.at, self.length) = (start + count, self.length + count);
            let token = str::from_utf8(&self.window[start..self.at]);
            return token.map(Cow::Borrowed).map_err(|_| self.fail(Malformed::NotUtf8));
        }
        let mut token = Vec::new();
        self.take_until(&mut token, |byte| ends_token(byte, json))?;
        String::from_utf8(token).map(Cow::Owned).map_err(|_| self.fail(Malformed::NotUtf8))
    }

    fn text(&mut self) -> Result<String, HistoryError> {
        self.bump();
        let mut text = Vec::new();
        loop {
            self.take_until(&mut text, |byte| matches!(byte, b'"' | b'\\' | b'\n'))?;
            let byte = self.take("the file ends within quotes")?;
            match byte {
                b'"' => return String::from_utf8(text).map_err(|_| self.fail(Malformed::NotUtf8)),
                b'\\' => self.escape(&mut text)?,
                byte => text.push(byte),
            }
            if self.length > MAX_LENGTH {
                return Err(self.fail(Malformed::TooLong(MAX_LENGTH)));
            }
        }
    }

    fn escape(&mut self, text: &mut Vec<u8>) -> Result<(), HistoryError> {
        let plain = match self.take("the file ends within an escape sequence")? {
            b'n' => b'\n',
            b't' => b'\t',
            b'r' => b'\r',
            b'b' => 8,
            b'f' => 12,
            b'u' => return self.unicode(text),
            other => other,
        };
        text.push(plain);
        Ok(())
    }

    /// `\uXXXX`, or a surrogate pair of them.
    fn unicode(&mut self, text: &mut Vec<u8>) -> Result<(), HistoryError> {
        let first = self.hex4()?;
        let code = match first {
            0xd800..0xdc00 => {
                let follows = self.take("the file ends within a surrogate pair")? == b'\\'
                    && self.take("the file ends within a surrogate pair")? == b'u';
                let second = if follows { self.hex4()? } else { 0 };
                0x10000 + ((first - 0xd800) << 10) + (second.wrapping_sub(0xdc00) & 0x3ff)
            }
            code => code,
        };
        let found = char::from_u32(code).unwrap_or(char::REPLACEMENT_CHARACTER);
        text.extend(found.encode_utf8(&mut [0; 4]).as_bytes());
        Ok(())
    }

    fn hex4(&mut self) -> Result<u32, HistoryError> {
        let mut code = 0;
        for _ in 0..4 {
            let byte = self.take("the file ends within an escape sequence")?;
            let Some(digit) = (byte as char).to_digit(16) else {
                return Err(self.expected("four hexadecimal digits", "another character"));
            };
            code = code << 4 | digit;
        }
        Ok(code)
    }

    /// Skips white space, comments, and forms discarded with `#_`. Mostly that is a space, or nothing.
    #[inline]
    fn skip_blank(&mut self, depth: usize) -> Result<(), HistoryError> {
        while !self.hash {
            match self.window.get(self.at) {
                Some(b' ' | b',') => (self.at, self.length) = (self.at + 1, self.length + 1),
                Some(b':') if self.json => break,
                Some(b';' | b'#' | ..b' ') | None => break,
                Some(_) => return Ok(()),
            }
        }
        self.skip_any_blank(depth)
    }

    fn skip_any_blank(&mut self, depth: usize) -> Result<(), HistoryError> {
        loop {
            match self.peek()? {
                Some(byte) if byte.is_ascii_whitespace() || byte == b',' => self.bump(),
                Some(b':') if self.json => self.bump(),
                Some(b';') => self.skip_line()?,
                Some(b'#') if self.discards()? => {
                    self.bump();
                    self.bump();
                    self.form(depth + 1)?;
                }
                _ => return Ok(()),
            }
        }
    }

    fn discards(&mut self) -> Result<bool, HistoryError> {
        self.bump();
        let discards = self.peek()? == Some(b'_');
        self.hash = true;
        Ok(discards)
    }

    fn skip_line(&mut self) -> Result<(), HistoryError> {
        while self.peek()?.is_some_and(|byte| byte != b'\n') {
            self.bump();
        }
        Ok(())
    }

    /// Moves bytes to `taken`, up to one that `ends` them or to the end of the file. A newline must end them.
    fn take_until(
        &mut self,
        taken: &mut Vec<u8>,
        ends: impl Fn(u8) -> bool,
    ) -> Result<(), HistoryError> {
        if std::mem::take(&mut self.hash) {
            taken.push(b'#');
        }
        loop {
            if self.at == self.window.len() {
                self.refill()?;
            }
            let bytes = &self.window[self.at..];
            let end = bytes.iter().position(|byte| ends(*byte));
            let count = end.unwrap_or(bytes.len());
            self.length += count;
            if count > 0 && self.length > MAX_LENGTH {
                return Err(self.fail(Malformed::TooLong(MAX_LENGTH)));
            }
            taken.extend_from_slice(&bytes[..count]);
            self.at += count;
            if end.is_some() || count == 0 {
                return Ok(());
            }
        }
    }

    #[inline]
    fn peek(&mut self) -> Result<Option<u8>, HistoryError> {
        if self.hash {
            return Ok(Some(b'#'));
        }
        if self.at == self.window.len() {
            self.refill()?;
        }
        Ok(self.window.get(self.at).copied())
    }

    /// Replaces the consumed window. It is empty at the end of the file.
    #[cold]
    fn refill(&mut self) -> Result<(), HistoryError> {
        let line = self.line;
        let bytes = self.source.fill_buf().map_err(|source| HistoryError::Io { line, source })?;
        self.window.clear();
        self.window.extend_from_slice(&bytes[..bytes.len().min(WINDOW)]);
        self.source.consume(self.window.len());
        self.at = 0;
        Ok(())
    }

    /// Reads one byte; at the end of the file the error says `otherwise`.
    fn take(&mut self, otherwise: &str) -> Result<u8, HistoryError> {
        let Some(byte) = self.peek()? else {
            return Err(self.fail(Malformed::Truncated(otherwise.to_owned())));
        };
        self.bump();
        Ok(byte)
    }

    /// Consumes the byte that [`peek`](Self::peek) returned.
    fn bump(&mut self) {
        if std::mem::take(&mut self.hash) {
            return;
        }
        self.line += u64::from(self.window[self.at] == b'\n');
        self.length += 1;
        self.at += 1;
    }

    fn expected(&self, expected: &'static str, found: &str) -> HistoryError {
        self.fail(Malformed::Expected { expected, found: found.to_owned() })
    }

    fn fail(&self, reason: Malformed) -> HistoryError {
        HistoryError::Malformed { line: self.line, reason }
    }
}

#[inline]
fn ends_token(byte: u8, json: bool) -> bool {
    static ENDS: [bool; 256] = {
        let (mut table, mut ends) = ([false; 256], b" \t\n\x0c\r,[](){}\";".as_slice());
        while let [end, others @ ..] = ends {
            (table[*end as usize], ends) = (true, others);
        }
        table
    };
    ENDS[usize::from(byte)] || json && byte == b':'
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use super::*;

    fn one(text: &str) -> Form {
        Forms::edn(text.as_bytes()).next().unwrap().unwrap()
    }

    #[test]
    fn reads_edn_as_jepsen_writes_it() {
        assert_eq!(one("; hello\n #_ [1 2] :ok"), Form::Keyword("ok".into()));
        assert_eq!(one("#{3}"), Form::Set(vec![Form::Int(3)]));
        let op = one(r#"#jepsen.history.Op{:value [nil "a\n\u00e9"], :n 7N}"#);
        let Form::Map(forms) = op else { panic!() };
        assert_eq!(forms[1], Form::List(vec![Form::Nil, Form::Text("a\né".into())]));
        assert_eq!(forms[3], Form::Int(7));
    }

    #[test]
    fn reads_json() {
        let mut forms = Forms::json(r#"[{"a":1, "b" : [true,null]}]"#.as_bytes());
        assert!(forms.enter_list().unwrap());
        let Some(Form::Map(map)) = forms.next().unwrap() else { panic!() };
        assert_eq!(map[3], Form::List(vec![Form::Bool(true), Form::Nil]));
        assert_eq!(forms.next().unwrap(), None);
    }

    /// Most tokens and blanks lie within the window, and are read in another way.
    #[test]
    fn the_size_of_the_window_changes_nothing() {
        const PARTS: [&str; 12] = [" ", ",", "\n", ":", "a", "7", "#", "_", ";", "[", "]", "\"é\""];
        for number in 0..12_usize.pow(4) {
            let text: String = (0..4).map(|at| PARTS[number / 12_usize.pow(at) % 12]).collect();
            let all = |size, json| {
                let source = std::io::BufReader::with_capacity(size, text.as_bytes());
                let (mut forms, mut all) = (Forms { json, ..Forms::edn(source) }, Vec::new());
                while let Some(form) = forms.next().map_err(|error| error.to_string())? {
                    all.push((form, forms.line, forms.length));
                }
                Ok::<_, String>(all)
            };
            assert_eq!([all(64, false), all(64, true)], [all(1, false), all(1, true)], "{text:?}");
        }
    }

    #[test]
    fn rejects_an_open_list_and_text_after_it() {
        let error = |text: &str| {
            let mut forms = Forms::edn(text.as_bytes());
            assert!(forms.enter_list().unwrap() && forms.next().unwrap().is_some());
            forms.next().unwrap_err().to_string()
        };
        assert_eq!(error("[1\n"), "line 2: the last line is cut off: the list is not closed");
        assert_eq!(
            error("[1] 2"),
            "line 1: expected the end of the file after the list, found more text"
        );
        assert_eq!(error("[1)"), "line 1: expected a value, found a closing bracket");
    }

    #[test]
    fn bounds_the_length_of_a_form() {
        let source = "[".as_bytes().chain(std::io::repeat(b'1').take(1 << 30));
        let long = Forms::edn(std::io::BufReader::new(source)).next().unwrap_err().to_string();
        assert!(long.contains("longer than"), "{long}");
        let text = format!("[{}", "1 ".repeat(MAX_LENGTH));
        let long = Forms::edn(text.as_bytes()).next().unwrap_err().to_string();
        assert!(long.contains("longer than"), "{long}");
    }

    #[test]
    fn rejects_malformed_text_with_its_line() {
        let error = |text: &str| Forms::edn(text.as_bytes()).next().unwrap_err().to_string();
        assert_eq!(error(&"\n[".repeat(1000)), "line 131: nested deeper than 128 levels");
        assert_eq!(error(&"#_".repeat(1000)), "line 1: nested deeper than 128 levels");
        assert_eq!(
            error("\n\n[1 2"),
            "line 3: the last line is cut off: the file ends within a value"
        );
        assert_eq!(error("\"a"), "line 1: the last line is cut off: the file ends within quotes");
        assert!(error("{:a}").contains("a value for each key"));
    }
}
