//! Splits a command into words, as a POSIX shell or Windows does.
//!
//! Pasted text is not quite a shell's: it has prompts, output, and URLs with a bare `&`. Browsers also quote with
//! `$'…'`, which the crates for POSIX words do not know.

use std::iter::{Peekable, from_fn, repeat_n};
use std::str::Chars;

/// Whether the first line of a command has the carets of `cmd.exe`.
pub(super) fn is_cmd(line: &str) -> bool {
    (line.trim_end().ends_with(" ^") && !line.contains('\''))
        || line.find(['"', '\'']).is_some_and(|at| line[..at].ends_with('^'))
}

/// `cmd.exe` removes the carets outside quotes, and the program's C runtime then splits the line.
pub(super) fn cmd(chars: &mut Peekable<Chars<'_>>) -> Result<Vec<String>, String> {
    let (mut line, mut is_quoted) = (String::new(), false);
    while let Some(c) = chars.next_if(|c| *c != '\n' && (is_quoted || !"&|".contains(*c))) {
        if c == '^' && !is_quoted {
            skip_line_break(chars);
            line.extend(chars.next());
        } else {
            is_quoted ^= c == '"';
            line.push(c);
        }
    }
    windows_arguments(&line)
}

fn windows_arguments(line: &str) -> Result<Vec<String>, String> {
    let (mut words, mut word, mut is_quoted) = (Vec::new(), None::<String>, false);
    let mut chars = line.chars().peekable();
    while let Some(c) = chars.next() {
        match c {
            ' ' | '\t' if !is_quoted => words.extend(word.take()),
            '"' if is_quoted && chars.next_if_eq(&'"').is_some() => {
                word.get_or_insert_default().push('"');
            }
            '"' => {
                is_quoted = !is_quoted;
                word.get_or_insert_default();
            }
            // Backslashes are escapes only before a quote.
            '\\' => {
                let count = 1 + from_fn(|| chars.next_if_eq(&'\\')).count();
                let kept = if chars.peek() == Some(&'"') { count / 2 } else { count };
                let quote = chars.next_if(|c| *c == '"' && count % 2 == 1);
                word.get_or_insert_default().extend(repeat_n('\\', kept).chain(quote));
            }
            c => word.get_or_insert_default().push(c),
        }
    }
    words.extend(word);
    if is_quoted { Err("a closing \" is missing".to_owned()) } else { Ok(words) }
}

/// Moves to the next line if only spaces remain of this one.
fn skip_line_break(chars: &mut Peekable<Chars<'_>>) -> bool {
    chars.clone().find(|c| *c != ' ') == Some('\n') && chars.any(|c| c == '\n')
}

/// Skips what follows the first character of a redirection such as `2>&1` or `> "a b"`.
fn skip_redirection(chars: &mut Peekable<Chars<'_>>) -> Result<(), String> {
    while chars.next_if(|c| ">& ".contains(*c)).is_some() {}
    while let Some(c) = chars.next_if(|c| !" \t\n|;)&".contains(*c)) {
        if c == '"' || c == '\'' {
            quoted(chars, c, false)?;
        }
    }
    Ok(())
}

/// The words up to the end of a command, a pipe or a comment.
pub(super) fn posix(chars: &mut Peekable<Chars<'_>>) -> Result<Vec<String>, String> {
    let (mut words, mut word) = (Vec::new(), None::<String>);
    while let Some(c) =
        chars.next_if(|c| !("\n|;)".contains(*c) || (word.is_none() && "#&".contains(*c))))
    {
        match c {
            '>' if word.is_none() => skip_redirection(chars)?,
            '1' | '2' if word.is_none() && chars.peek() == Some(&'>') => skip_redirection(chars)?,
            ' ' | '\t' => words.extend(word.take()),
            // The backtick is PowerShell's, and `> ` is the prompt of a continued line.
            '\\' | '`' if (c == '\\' || word.is_none()) && skip_line_break(chars) => {
                let is_option = chars.clone().skip(1).find(|c| *c != ' ') == Some('-');
                chars.next_if(|c| *c == '>' && is_option);
            }
            '`' => {
                return Err(
                    "chaos runs no command in backticks: write a value in its place".to_owned()
                );
            }
            '\\' => word.get_or_insert_default().extend(chars.next()),
            '\'' | '"' => *word.get_or_insert_default() += &quoted(chars, c, false)?,
            '$' if chars.next_if_eq(&'\'').is_some() => {
                *word.get_or_insert_default() += &quoted(chars, '\'', true)?;
            }
            '$' => *word.get_or_insert_default() += &variable(chars)?,
            c => word.get_or_insert_default().push(c),
        }
    }
    words.extend(word);
    Ok(words)
}

fn quoted(
    chars: &mut Peekable<Chars<'_>>,
    quote: char,
    has_c_escapes: bool,
) -> Result<String, String> {
    let mut text = String::new();
    loop {
        match chars.next().ok_or_else(|| format!("a closing {quote} is missing"))? {
            c if c == quote => return Ok(text),
            '\\' if has_c_escapes => {
                text.push(c_escape(chars).ok_or("an escape in `$'…'` is not valid")?);
            }
            '\\' if quote == '"' && chars.next_if_eq(&'\n').is_some() => {}
            '\\' if quote == '"' => {
                text.push(chars.next_if(|c| "\"\\$`".contains(*c)).unwrap_or('\\'));
            }
            '$' if quote == '"' => text += &variable(chars)?,
            c => text.push(c),
        }
    }
}

fn c_escape(chars: &mut Peekable<Chars<'_>>) -> Option<char> {
    let (digits, radix): (String, _) = match chars.next()? {
        'n' => return Some('\n'),
        'r' => return Some('\r'),
        't' => return Some('\t'),
        'u' => (chars.take(4).collect(), 16),
        'x' => (chars.take(2).collect(), 16),
        first @ '0'..='3' => ([first].into_iter().chain(chars.take(2)).collect(), 8),
        other => return Some(other),
    };
    char::from_u32(u32::from_str_radix(&digits, radix).ok()?)
}

/// What follows a `$`.
fn variable(chars: &mut Peekable<Chars<'_>>) -> Result<String, String> {
    if chars.peek() == Some(&'(') {
        return Err("chaos runs no `$(…)`: write a value in its place".to_owned());
    }
    let name: String =
        from_fn(|| chars.next_if(|c| c.is_ascii_alphanumeric() || *c == '_')).collect();
    Ok(if name.is_empty() { "$".to_owned() } else { format!("${{{name}}}") })
}
