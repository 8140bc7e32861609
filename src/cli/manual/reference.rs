//! The reference of workload files, in Markdown. It is made from their schema, so it is never out of date.

use serde_json::{Map, Value};
use std::fmt::Write;

const HEAD: &str = "\
# Workload reference

All keys of a workload file. [Workloads and campaigns](../guides/WORKLOADS.md) is the introduction, and the
[glossary](GLOSSARY.md) defines the terms. `chaos schema reference` prints this page.
";

/// The kinds of values that need an explanation.
const VALUES: [&str; 11] = [
    "Time",
    "Rate",
    "Percent",
    "Responses",
    "NodeSpec",
    "NodeRef",
    "Shape",
    "Condition",
    "Locator",
    "SetupStep",
    "Suite",
];

struct Schema {
    definitions: Map<String, Value>,
    out: String,
}

/// Prints the schema of workload files as a page for people.
pub(super) fn reference(schema: &str) -> serde_json::Result<String> {
    let schema: Map<String, Value> = serde_json::from_str(schema)?;
    let definitions = schema.get("$defs").and_then(Value::as_object).cloned().unwrap_or_default();
    let mut page = Schema { definitions, out: HEAD.to_owned() };
    page.section("Keys", &schema);
    page.definition("`target`", "TargetSettings");
    page.definition("Rules of a client", "HttpRules");
    page.definition("One rule", "DetailedRule");
    page.definition("A step of `setup`", "DetailedStep");
    page.variants("Faults", "FaultFile");
    page.variants("Steps", "StepFile");
    page.values();
    Ok(page.out)
}

impl Schema {
    fn definition(&mut self, title: &str, name: &str) {
        if let Some(Value::Object(found)) = self.definitions.get(name).cloned() {
            self.section(title, &found);
        }
    }

    /// A heading, a sentence and a table of keys.
    fn section(&mut self, title: &str, of: &Map<String, Value>) {
        let _ = writeln!(self.out, "\n## {title}\n");
        self.keys(of);
    }

    fn keys(&mut self, of: &Map<String, Value>) {
        let keys = of.get("properties").and_then(Value::as_object).cloned().unwrap_or_default();
        if keys.is_empty() {
            return;
        }
        let (mut rows, mut shared) = (String::new(), Vec::new());
        for (key, value) in &keys {
            let row = format!("| `{key}` | {} | {} |\n", self.kind(value), self.about(value));
            let is_timing = ["every", "lasts", "when"].contains(&key.as_str());
            let of_kill = self.out.split("\n### ").nth(1).unwrap_or_default();
            if is_timing && of_kill.contains(&row) {
                shared.push(format!("`{key}`"));
            } else {
                rows += &row;
            }
        }
        if !shared.is_empty() {
            let _ = write!(
                self.out,
                "Keys as for `kill`: {}.\n{}",
                shared.join(", "),
                if rows.is_empty() { "" } else { "\n" }
            );
        }
        if !rows.is_empty() {
            let _ = write!(self.out, "| key | value | meaning |\n| --- | --- | --- |\n{rows}");
        }
    }

    /// Each form of a list's elements: a fault or a step, with its keys.
    fn variants(&mut self, title: &str, name: &str) {
        let _ = writeln!(self.out, "\n## {title}");
        let variants = self.definitions.get(name).and_then(|found| found["oneOf"].as_array());
        for variant in variants.cloned().unwrap_or_default() {
            let about = self.about(&variant);
            let Some((key, value)) = only(&variant) else {
                let name = variant["const"].as_str().or_else(|| variant["enum"][0].as_str());
                let _ = writeln!(self.out, "\n### `{}`\n\n{about}", name.unwrap_or_default());
                continue;
            };
            let _ = writeln!(self.out, "\n### `{key}`\n\n{about}\n");
            match self.resolved(&value) {
                Value::Object(found) if found.contains_key("properties") => self.keys(&found),
                _ => drop(writeln!(self.out, "Its value: {}.", self.kind(&value))),
            }
        }
    }

    fn values(&mut self) {
        let _ = writeln!(self.out, "\n## Values\n\n| value | meaning |\n| --- | --- |");
        for name in VALUES {
            if let Some(found) = self.definitions.get(name) {
                let names = found["oneOf"].as_array().into_iter().flatten();
                let names = names.filter_map(|form| Some(format!("`{}`", form["const"].as_str()?)));
                let about = [self.about(found)].into_iter().chain(names).collect::<Vec<_>>();
                let _ = writeln!(self.out, "| {} | {} |", spoken(name), about.join(" "));
            }
        }
    }

    fn resolved(&self, value: &Value) -> Value {
        let name = value["$ref"].as_str().and_then(|path| path.rsplit('/').next());
        name.and_then(|name| self.definitions.get(name)).unwrap_or(value).clone()
    }

    /// The values of a definition that allows only a few words.
    fn words(&self, name: &str) -> Option<Vec<String>> {
        const MOST: usize = 5;
        let forms =
            self.definitions.get(name)?["oneOf"].as_array().filter(|it| it.len() <= MOST)?;
        forms.iter().map(|form| Some(format!("`{}`", form["const"].as_str()?))).collect()
    }

    /// The kind of a value in a few words.
    fn kind(&self, value: &Value) -> String {
        if let Some(name) = value["$ref"].as_str().and_then(|path| path.rsplit('/').next()) {
            let words = self.words(name).filter(|_| !VALUES.contains(&name) && name != "When");
            return words.map_or_else(|| spoken(name), |words| words.join(" or "));
        }
        let forms = value["anyOf"].as_array().or_else(|| value["oneOf"].as_array());
        if let Some(forms) = forms {
            let mut kinds: Vec<String> = forms.iter().map(|form| self.kind(form)).collect();
            kinds.retain(|kind| kind != "null");
            kinds.dedup();
            return kinds.join(" or ");
        }
        if value["type"] == "null" {
            return "null".to_owned();
        }
        let kinds = match &value["type"] {
            Value::Array(kinds) => kinds.iter().filter_map(Value::as_str).collect(),
            kind => kind.as_str().into_iter().collect::<Vec<_>>(),
        };
        match kinds.into_iter().find(|kind| *kind != "null") {
            Some("array") => format!("list of {}", self.kind(&value["items"])),
            Some("string") => "text".to_owned(),
            Some("integer" | "number") => "number".to_owned(),
            Some("boolean") => "`true` or `false`".to_owned(),
            Some("object") => "map".to_owned(),
            _ => "value".to_owned(),
        }
    }

    /// The description in one cell of a table.
    fn about(&self, value: &Value) -> String {
        let own = value["description"].as_str().map(str::to_owned);
        let text = own.or_else(|| Some(self.resolved(value)["description"].as_str()?.to_owned()));
        text.unwrap_or_default()
            .split_whitespace()
            .collect::<Vec<_>>()
            .join(" ")
            .replace('|', "\\|")
    }
}

/// The only key of a form such as `{ kill: … }`.
fn only(variant: &Value) -> Option<(String, Value)> {
    let (key, value) = variant["properties"].as_object()?.iter().next()?;
    Some((key.clone(), value.clone()))
}

/// `NodeSpec` as words.
fn spoken(name: &str) -> String {
    match name {
        "NodeSpec" | "NodeRef" => "nodes".to_owned(),
        "Percent" => "share".to_owned(),
        "SetupStep" => "setup step".to_owned(),
        "When" => "event".to_owned(),
        other => other.trim_end_matches("File").to_lowercase(),
    }
}
