//! Splits a command as Compose does: with a shell's quotes, but without a shell.

/// The words before the first operator, such as `&&`, and the first character of that operator.
pub(super) fn split(line: &str) -> Result<(Vec<String>, Option<char>), String> {
    let (mut words, mut word) = (Vec::new(), None::<String>);
    // The character that ends the present quotation. Substitutions are kept as text.
    let mut closing = None;
    let mut chars = line.chars();
    while let Some(c) = chars.next() {
        match (closing, c) {
            (None | Some('"' | '`' | ')'), '\\') => {
                word.get_or_insert_default().push(match chars.next() {
                    Some('n') => '\n',
                    Some('t') => '\t',
                    Some(other) => other,
                    None => return Err("the command ends with `\\`".to_owned()),
                });
            }
            (None, '\'' | '"') | (Some('\''), '\'') | (Some('"'), '"') => {
                closing = closing.xor(Some(c));
                word.get_or_insert_default();
            }
            (None | Some('`'), '`') | (Some(')'), ')') => {
                closing = closing.xor(Some(c));
                word.get_or_insert_default().push(c);
            }
            (None, '(') if word.as_ref().is_some_and(|word| word.ends_with('$')) => {
                closing = Some(')');
                word.get_or_insert_default().push(c);
            }
            (None, '(' | ')') => return Err(format!("`{c}` must be in quotes")),
            (None, ' ' | '\t' | '\r' | '\n') => words.extend(word.take()),
            (None, ';' | '&' | '|' | '<' | '>') => {
                // The 2 of `2>&1` is part of the operator.
                words.extend(word.filter(|word| c != '>' || word.parse::<u8>().is_err()));
                return Ok((words, Some(c)));
            }
            _ => word.get_or_insert_default().push(c),
        }
    }
    if let Some(closing) = closing {
        return Err(format!("a closing {closing} is missing"));
    }
    words.extend(word);
    Ok((words, None))
}
