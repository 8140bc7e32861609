//! The text of an HTML response, for messages. Its first kilobytes of markup say nothing.

/// Elements whose content is not shown.
const HIDDEN: [&str; 2] = ["script", "style"];
/// Bytes of markup that are read.
const SEARCHED: usize = 64 << 10;

/// The first words of a document, about so many bytes of them. None unless it is HTML.
pub(super) fn text(body: &[u8], most: usize) -> Option<String> {
    let body = body.trim_ascii_start();
    ["<!doctype html", "<html"].iter().any(|start| starts_with(body, start)).then_some(())?;
    let markup = String::from_utf8_lossy(&body[..body.len().min(SEARCHED)]);
    let (mut text, mut hidden) = ("(HTML)".to_owned(), None);
    for (tag, content) in markup.split('<').filter_map(|part| part.split_once('>')) {
        let is = |tag: &str, name: &str| starts_with(tag.as_bytes(), name);
        hidden = match hidden {
            Some(name) => (!tag.strip_prefix('/').is_some_and(|it| is(it, name))).then_some(name),
            None => HIDDEN.into_iter().find(|name| is(tag, name)),
        };
        if text.len() > most {
            break;
        } else if hidden.is_none() {
            text.extend(content.split_whitespace().flat_map(|word| [" ", word]));
        }
    }
    Some(text)
}

fn starts_with(text: &[u8], start: &str) -> bool {
    text.get(..start.len()).is_some_and(|it| it.eq_ignore_ascii_case(start.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::text;

    #[test]
    fn a_document_is_reduced_to_its_words() {
        let page = b"\n<!DOCTYPE html><title>Shop</title><link href=a><script>a<b>c</script>\n<p>No  orders</p>";
        assert_eq!(text(page, 99).unwrap(), "(HTML) Shop No orders");
        assert_eq!(text(page, 8).unwrap(), "(HTML) Shop");
        assert_eq!(text(b"<Error><Code>SlowDown</Code></Error>", 99), None);
    }
}
