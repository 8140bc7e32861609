//! Groups unsuccessful operations by their error. Most refusals violate no property, so only a summary reveals them.
//!
//! The format of histories has only a sentence for the error of an operation, so this module parses those sentences.

use chaos::client::Completion;
use chaos::plan::Names;
use chaos_checker::{Event, EventType};
use chaos_node::NodeId;
use chaos_property::{Execution, FaultRecord};
use std::collections::BTreeMap;
use std::net::SocketAddr;

const MOST_REASONS: usize = 12;
const MOST_WORDS: usize = 40;
/// The length above which a word is taken for a token or a body, which differs in each response.
const LONGEST_WORD: usize = 40;

/// Counts the operations that ended as `kind`, by their error message without the names and numbers that vary.
pub fn reasons(execution: &Execution, names: &Names, kind: EventType) -> BTreeMap<String, u64> {
    let (mut counts, mut known) = (BTreeMap::new(), BTreeMap::new());
    for end in execution.history.iter().filter(|end| end.kind == kind) {
        let error = end.error.as_deref().unwrap_or("no reason");
        let mut reason = known.entry(error).or_insert_with(|| general(error, names)).clone();
        if let Some(response) = reason.strip_prefix(Completion::UNEXPLAINED)
            && execution.faults.iter().any(|fault| has_injected(fault, end, response))
        {
            reason = format!("after the fault `http`{response}");
        }
        if counts.len() < MOST_REASONS || counts.contains_key(&reason) {
            *counts.entry(reason).or_default() += 1;
        } else if reason.starts_with(Completion::UNEXPLAINED) {
            // Unexplained responses are counted even beyond the limit of reasons, because a diagnostic states their number.
            *counts.entry(format!("{}: …", Completion::UNEXPLAINED)).or_default() += 1;
        }
    }
    counts
}

/// Whether the response has the HTTP status that this fault injects, and the fault began before the operation ended.
fn has_injected(fault: &FaultRecord, end: &Event, response: &str) -> bool {
    let status = |text: &str| {
        text.split([' ', ',', ':'])
            .find_map(|word| word.parse::<u16>().ok().filter(|status| *status >= 400))
    };
    fault.applied.is_some_and(|time| time.0 <= end.time.0)
        && fault.detail.status.is_some_and(|injected| status(response) == Some(injected))
}

/// The response in a reason from [`reasons`], if no rule of the workload explains it.
pub fn unexplained_response(reason: &str) -> Option<&str> {
    reason.strip_prefix(Completion::UNEXPLAINED)?.strip_prefix(": ")
}

/// The reason without the names and numbers that differ each time. An HTTP status stays.
fn general(reason: &str, names: &Names) -> String {
    let (mut words, mut previous) = (Vec::new(), "");
    // Keep only the last line of a client command's output, because the command prints its error after its log.
    let reason = match (reason.split_once("`: "), reason.rsplit_once(" ⏎ ")) {
        (Some((head, _)), Some((_, last))) if head.contains("exit code") => {
            format!("{head}`: … {last}")
        }
        _ => reason.to_owned(),
    };
    for word in reason.split_whitespace() {
        let core = word.trim_end_matches([':', ',', ';', '`', ')']);
        let end = &word[core.len()..];
        let is_node = core.parse::<NodeId>().is_ok();
        let is_status = ["answered", "with", "→", "a", "`redirect:"].contains(&previous)
            && core.len() == 3
            || previous == "code";
        let varies = varies(core);
        previous = word;
        match core {
            _ if words.len() == MOST_WORDS => return words.join(" ") + " …",
            // A prefix such as `n2:` only says which node had the error.
            _ if is_node && end == ":" => {}
            _ if is_node => words.push(format!("a node{end}")),
            _ if core.parse::<SocketAddr>().is_ok() => {
                let mut address = core.to_owned();
                names.resolve(&mut address);
                words.push(format!(
                    "{}{end}",
                    if address == core { "the node's port" } else { &address }
                ));
            }
            _ if varies && word.contains("\":") => words.push(general_json(word)),
            _ if varies && !is_status => {
                words.push(format!("{}…{end}", if word.starts_with('`') { "`" } else { "" }));
            }
            _ => words.push(word.to_owned()),
        }
    }
    words.join(" ")
}

/// Replaces the varying names and values in compact JSON by `…`. It has no spaces, so it cannot be split into words.
fn general_json(text: &str) -> String {
    const DELIMITERS: [char; 6] = ['"', ',', '{', '}', '[', ']'];
    let general = |part: &str| {
        let core = part.trim_start_matches(':').trim_end_matches(DELIMITERS);
        if varies(core) { part.replacen(core, "…", 1) } else { part.to_owned() }
    };
    text.split_inclusive(DELIMITERS).map(general).collect()
}

fn varies(word: &str) -> bool {
    word.len() > LONGEST_WORD || word.contains(|c: char| c.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_general_reason_is_still_a_sentence() {
        for (reason, general) in [
            (
                "timed out: n2: nothing listens on 10.0.0.2:8000",
                "timed out: nothing listens on the node's port",
            ),
            ("n1 answered 500 to `put k12`: no row 7", "a node answered 500 to `put …`: no row …"),
            (
                "a 302 to n2 may mean that: add `redirect: 302`",
                "a 302 to a node may mean that: add `redirect: 302`",
            ),
            ("n2 refused with 409: 7", "a node refused with 409: …"),
            (
                r#"n2 refused with 409: {"term":7,"error":"not_leader","message":"not leader","at":"http://10.0.0.1:80"}"#,
                r#"a node refused with 409: {"term":…,"error":"not_leader","message":"not leader","at":"…"}"#,
            ),
            ("exit code 1 to `put`: WARN a ⏎ … ⏎ Error: b", "exit code 1 to `put`: … Error: b"),
            ("no answer from n3", "no answer from a node"),
            (&"a ".repeat(50), &("a ".repeat(40) + "…")),
        ] {
            assert_eq!(super::general(reason, &chaos::plan::Names::default()), general);
        }
    }
}
