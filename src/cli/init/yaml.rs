//! Writes a workload as YAML for people: its keys in the order of the manual, each rule on one line, and comments.

use serde_json::{Map, Value};

/// Other keys follow these, in alphabetical order.
const ORDER: [&str; 31] = [
    "target",
    "name",
    "in",
    "request",
    "run",
    "roles",
    "compose",
    "build",
    "without",
    "service",
    "port",
    "localhost",
    "patience",
    "setup",
    "api",
    "client",
    "http",
    "create",
    "submit",
    "enqueue",
    "dequeue",
    "acquire",
    "add",
    "status",
    "value",
    "id",
    "nodes",
    "ready",
    "rate",
    "default_faults",
    "faults",
];

/// The values that have a line for each entry.
const BLOCKS: [&str; 6] = [
    "/target",
    "/target/client",
    "/target/client/http",
    "/target/setup",
    "/target/roles",
    "/target/roles/-",
];

fn comment(path: &str) -> &'static str {
    match path {
        "/target/run" => {
            "A node listens on $CHAOS_IP:$CHAOS_PORT, keeps its files in $CHAOS_DATA, and finds the others in $CHAOS_PEERS.\n\
            It gets the variables of your environment that `env: [TOKEN]` names."
        }
        "/target/roles" => {
            "Clients talk to the first role. The last one starts first. Their names are host names."
        }
        "/target/roles/-/ready" => "It runs once, and the roles above wait for it.",
        "/target/service" => "What clients talk to.",
        "/target/localhost" => "The port of each node.",
        "/target/patience" => "How long the start may take.",
        "/target/tests" => {
            "On this machine they find the published ports on localhost. With `in` they run in that service."
        }
        "/target/client/http" => {
            "One request for each operation. `value` is the place of the result in a response."
        }
        "/nodes" => "If nodes share their data, try 3.",
        "/default_faults" => {
            "Nodes are killed, terminated, paused and cut off. To start without that, add `faults: []`."
        }
        _ => "",
    }
}

/// `example` has lines of comments for the end of the target.
pub(super) fn document(workload: &Value, example: &str) -> String {
    let mut text = String::new();
    for (key, value) in workload.as_object().into_iter().flat_map(ordered) {
        text += &entry("", key, value);
        if key == "target" {
            text += example;
        }
    }
    text
}

fn entry(parent: &str, key: &str, value: &Value) -> String {
    let path = format!("{parent}/{key}");
    let is_script = |text: &str| {
        text.contains('\n')
            && text.trim() == text
            && !text.contains(|c| is_special(c) && c != '\n' && c != '\t')
    };
    let value = match (block(&path, value), value) {
        (Some(lines), _) => format!("\n{}", prefixed("  ", &lines)),
        (None, Value::String(text)) if is_script(text) => format!(" |-\n{}", prefixed("  ", text)),
        (None, _) => format!(" {}\n", flow(value)),
    };
    format!("{}{}:{value}", prefixed("# ", comment(&path)), scalar(key))
}

fn block(path: &str, value: &Value) -> Option<String> {
    let item = |item: &Value| {
        let lines = block(&format!("{path}/-"), item).unwrap_or_else(|| flow(item));
        prefixed("  ", &lines).replacen(' ', "-", 1)
    };
    match value {
        _ if !BLOCKS.contains(&path) => None,
        Value::Object(map) => {
            Some(ordered(map).map(|(key, value)| entry(path, key, value)).collect())
        }
        Value::Array(items) => Some(items.iter().map(item).collect()),
        _ => None,
    }
}

fn prefixed(prefix: &str, lines: &str) -> String {
    lines.lines().map(|line| format!("{prefix}{line}\n")).collect()
}

/// Any value on one line.
pub(super) fn flow(value: &Value) -> String {
    match value {
        Value::String(text) => scalar(text),
        Value::Array(items) => format!("[{}]", Vec::from_iter(items.iter().map(flow)).join(", ")),
        Value::Object(map) => format!("{{ {} }}", pairs(map).join(", ")),
        other => other.to_string(),
    }
}

/// Each `key: value` on one line.
pub(super) fn pairs(map: &Map<String, Value>) -> Vec<String> {
    ordered(map).map(|(key, value)| format!("{}: {}", scalar(key), flow(value))).collect()
}

fn ordered(map: &Map<String, Value>) -> impl Iterator<Item = (&String, &Value)> {
    let mut entries = Vec::from_iter(map);
    entries.sort_by_key(|(key, _)| ORDER.iter().position(|it| it == key).unwrap_or(ORDER.len()));
    entries.into_iter()
}

/// Whether YAML needs an escape for it.
fn is_special(c: char) -> bool {
    c.is_control() || "\u{feff}\u{2028}\u{2029}".contains(c)
}

/// Any text as a YAML scalar on one line.
fn scalar(text: &str) -> String {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "._-/".contains(c);
    let is_keyword = ["true", "false", "null", "yes", "no", "on", "off", "y", "n"]
        .contains(&text.to_ascii_lowercase().as_str());
    if text.starts_with(|c: char| c.is_ascii_alphabetic() || c == '/')
        && text.chars().all(is_plain)
        && !is_keyword
    {
        return text.to_owned();
    }
    if !text.contains(is_special) {
        return format!("'{}'", text.replace('\'', "''"));
    }
    let escape = |c| if is_special(c) { format!("\\u{:04x}", u32::from(c)) } else { c.to_string() };
    serde_json::Value::from(text).to_string().chars().map(escape).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;
    use serde_json::{Value, json};

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn any_text_is_read_back(text in "(null|1|[a/ :#'\"\\\\\n\u{85}\u{feff},{}é-]){0,6}") {
            let workload = json!({ "target": { "run": text, "setup": [{ "run": text }], "roles": [{ "name": "a", "run": text }] } });
            let read: Value = serde_saphyr::from_str(&super::document(&workload, "")).unwrap();
            prop_assert_eq!(read, workload);
        }
    }
}
