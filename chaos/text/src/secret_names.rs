//! Finds secrets of unknown origin by the names that precede them.

use std::ops::Range;

/// Of JSON, of Python, and of JSON inside a string.
const QUOTES: [char; 3] = ['"', '\'', '\\'];

/// Shorter values are mostly settings or counters, and occur by chance.
const SHORTEST: usize = 6;

/// Whether a variable, a parameter or a field of this name usually holds a secret.
pub fn is_secret(name: &str) -> bool {
    const WORDS: [&str; 13] = [
        "passw",
        "passphrase",
        "pwd",
        "secret",
        "token",
        "credential",
        "authorization",
        "cookie",
        "session",
        "signature",
        "apikey",
        "accesskey",
        "privatekey",
    ];
    let name = name.to_ascii_lowercase();
    let (joined, mut parts) = (name.replace(['_', '-'], ""), name.split(['_', '-', '=']));
    WORDS.iter().any(|word| joined.contains(word))
        || parts.any(|it| ["auth", "jwt", "pass"].contains(&it))
}

/// Whether a value is the state of a protocol, although its name [is that of a secret](is_secret).
///
/// Token rings, locks and replicated logs have tokens and sessions too. Theirs are counters and numbers of nodes,
/// whereas a credential must be too long to guess.
pub fn is_protocol_state(name: &str, value: &str) -> bool {
    const OF_LOGINS: [&str; 8] = ["access", "api", "auth", "login", "mfa", "otp", "reset", "verif"];
    let qualifier = name.to_ascii_lowercase().replace("token", "").replace("session", "");
    if is_secret(&qualifier) || OF_LOGINS.iter().any(|word| qualifier.contains(word)) {
        return false;
    }
    let is_separator = |c: char| c.is_ascii_whitespace() || ",:={}[]".contains(c);
    let is_number = |word: &str| word.parse::<u64>().is_ok();
    let mut has_number = false;
    for piece in value.split_inclusive(is_separator) {
        let word = piece.trim_end_matches(is_separator).trim_matches(QUOTES);
        let is_field =
            piece.ends_with("\":") && word.chars().all(|c| c.is_ascii_lowercase() || c == '_');
        let is_short = word.len() < SHORTEST && word.chars().all(is_in_name);
        if !(is_field || is_short || (qualifier.contains("fenc") && is_number(word))) {
            return false;
        }
        has_number |= is_number(word.trim_start_matches(char::is_alphabetic));
    }
    has_number
}

/// The users of URLs, and values that follow a secret name as in `name=value` or `"name": "value"`.
pub fn places(text: &str) -> Vec<Range<usize>> {
    let (mut found, mut rest) = (Vec::new(), text);
    while let Some(at) = rest.find(['=', ':']) {
        let (before, value) = (&rest[..at], rest[at + 1..].trim_start());
        let is_field = rest[at..].starts_with('=') || before.ends_with(QUOTES);
        let name = before.trim_end_matches(QUOTES).rsplit(|c| !is_in_name(c)).next();
        let start = text.len() - value.len();
        rest = value;
        let hides = |name| is_secret(name) && !is_protocol_state(name, &value[..length(value)]);
        if is_field && name.is_some_and(hides) {
            rest = &value[length(value)..];
            found.push(start..text.len() - rest.len());
        } else if let Some(url) = value.strip_prefix("//")
            && let Some(host) = url.split(['/', ' ', '"']).next().and_then(|it| it.rfind('@'))
        {
            rest = &url[host..];
            found.push(start + "//".len()..text.len() - rest.len());
        }
    }
    found
}

/// The secrets in a variable: its value if its name is that of a secret, or else the passwords in a connection string.
///
/// A path such as that of `PASSWORD_FILE` is none, and neither is a default that the name itself contains, as in
/// `POSTGRES_PASSWORD=postgres`.
pub fn in_variable<'a>(name: &str, value: &'a str) -> Vec<&'a str> {
    let name = name.to_ascii_lowercase();
    let last = name.rsplit('_').next().unwrap_or_default();
    let is_path =
        value.starts_with('/') && ["file", "path", "dir", "pwd", "oldpwd"].contains(&last);
    let password = |place: Range<usize>| value[place].splitn(2, ':').last();
    let mut found = match (is_secret(&name) || ["key", "salt"].contains(&last)) && !is_path {
        true => vec![value],
        false => places(value).into_iter().filter_map(password).collect(),
    };
    let is_user = |secret: &str| value.contains(&format!("//{secret}:"));
    found.retain(|secret| secret.len() >= SHORTEST && !name.contains(secret) && !is_user(secret));
    found
}

pub fn is_in_name(c: char) -> bool {
    c.is_alphanumeric() || "_-".contains(c)
}

/// That of the value at the start: a word, a string or a nested value of JSON.
fn length(text: &str) -> usize {
    for quote in ["'", "\\\""] {
        if let Some(inner) = text.strip_prefix(quote) {
            return inner.find(quote).map_or(text.len(), |end| end + 2 * quote.len());
        }
    }
    if !text.starts_with(['"', '{', '[']) {
        return text.find(['&', ',', '}', ' ', '"']).unwrap_or(text.len());
    }
    let mut values = serde_json::Deserializer::from_str(text).into_iter::<serde::de::IgnoredAny>();
    if matches!(values.next(), Some(Ok(_))) { values.byte_offset() } else { text.len() }
}
