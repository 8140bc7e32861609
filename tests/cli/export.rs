//! `chaos export`: each format is read back by the rules of the tool that it is for.

use crate::cli_support::{CALM, Home, repository};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

/// A folder with the run `calm`, which is valid, and the run `bad`, which is not linearizable.
/// `export/run.yaml` says how `bad` was made.
fn home() -> Home {
    let home = Home::with(CALM);
    home.chaos(&["run", "w.yaml", "--sim", "--seed", "1", "-n", "1", "--keep"]).code(0);
    let runs = home.campaign("reports").join("runs");
    fs::rename(runs.join("1"), home.path().join("calm")).expect("the run was kept");
    copy(&repository("tests/cli/export/run"), &home.path().join("bad"));
    home
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir(to).expect("a new folder");
    for entry in fs::read_dir(from).expect("a folder").flatten() {
        let to = to.join(entry.file_name());
        match entry.path().is_dir() {
            true => copy(&entry.path(), &to),
            false => drop(fs::copy(entry.path(), to).expect("room for a file")),
        }
    }
}

#[test]
fn exported_histories_keep_their_verdict() {
    let home = home();
    // Clients can write anything.
    let history = home.path().join("bad/history.jsonl");
    let text = fs::read_to_string(&history).expect("the history");
    let wild = text.replace("\"1\"", r#""\"1\\8\n\t\u001b\u2028}, :type é""#);
    assert!(text != wild);
    fs::write(&history, wild).expect("room for a file");
    for (run, code) in [("calm", 0), ("bad", 1)] {
        let original = home.chaos(&["check", run]).code(code);
        for format in ["jepsen", "porcupine"] {
            let file = format!("{run}.{format}");
            let ended = home.chaos(&["export", run, "--as", format, "-o", &file]).code(0);
            assert_eq!(ended.out, "");
            let swaps = format == "porcupine" && text.contains("\"cas\"");
            assert_eq!(ended.err.contains("each became a put"), swaps, "{ended}");
            let again = home.chaos(&["check", &file]).code(code);
            // Porcupine's format has no times to explain with.
            let sentence = original.out.lines().nth(1).filter(|_| format == "jepsen" && code == 1);
            assert!(again.out.contains(sentence.unwrap_or_default()), "{again}{original}");
        }
    }
    let edn = home.read("bad.jepsen");
    let first = r#"{:type :invoke, :f :put, :value ["k3" "\"1\\8\n\t\u001b\u2028}, :type é"], :process 0, :time 212512889, :index 0}"#;
    assert_eq!(edn.lines().next(), Some(first));
    // Knossos takes the value of a write from its completion.
    assert!(!edn.contains(":f :put, :value [\"k1\" nil]"), "{edn}");
}

#[test]
fn perfetto_gets_slices_that_nest_and_arrows_with_two_ends() {
    let home = home();
    let verdict = home.read("bad/verdict.json");
    let verdict: Value = serde_json::from_str(&verdict).expect("JSON");
    let blamed = &verdict["outcomes"][0]["verdict"]["invalid"]["summary"];
    let blamed = format!("linearizable: {}", blamed.as_str().expect("a violation"));
    for run in ["calm", "bad"] {
        let trace = home.chaos(&["export", run, "--as", "perfetto"]).code(0);
        let trace: Value = serde_json::from_str(&trace.out).expect("JSON");
        let events = trace["traceEvents"].as_array().expect("a list");
        let number = |event: &Value, field: &str| event[field].as_u64().unwrap_or_default();
        let mut threads: BTreeMap<u64, u64> = BTreeMap::new();
        let mut slices: BTreeMap<u64, Vec<(u64, u64)>> = BTreeMap::new();
        let (mut starts, mut ends) = (BTreeSet::new(), BTreeSet::new());
        for event in events {
            let (process, thread) = (number(event, "pid"), number(event, "tid"));
            assert_eq!(*threads.entry(thread).or_insert(process), process, "thread {thread}");
            if event["ph"] == "X" {
                let from = number(event, "ts");
                slices.entry(thread).or_default().push((from, from + number(event, "dur")));
            }
            let arrow = event["bind_id"].as_str();
            starts.extend(arrow.filter(|_| event["flow_out"] == true));
            ends.extend(arrow.filter(|_| event["flow_in"] == true));
        }
        assert!(starts.len() > 50 && starts == ends, "{run}: {} arrows", starts.len());
        for (thread, mut slices) in slices {
            slices.sort_by_key(|(from, to)| (*from, u64::MAX - to));
            let mut open: Vec<u64> = Vec::new();
            for (from, to) in slices {
                open.retain(|end| *end > from);
                assert!(open.iter().all(|end| to <= *end), "thread {thread} at {from}");
                open.push(to);
            }
        }
        let violation = events.iter().any(|event| {
            let name = event["name"].as_str().unwrap_or_default();
            event["ph"] == "i" && name.starts_with(&blamed)
        });
        assert_eq!(violation, run == "bad");
    }
}

/// The rules are those of `ShiViz` (`modelGraph.js`): the events of a host count from 1 without a gap,
/// and a clock knows only events that exist.
#[test]
fn shiviz_gets_sound_vector_clocks() {
    let home = home();
    let log = home.chaos(&["export", "bad", "--as", "shiviz"]).code(0).out;
    let lines: Vec<&str> = log.lines().collect();
    let mut counts: BTreeMap<&str, u64> = BTreeMap::new();
    let mut received = 0;
    for pair in lines.chunks(2) {
        let [head, event] = pair else { panic!("half an event: {pair:?}") };
        let (host, clock) = head.split_once(' ').expect("a host and a clock");
        let clock: BTreeMap<String, u64> = serde_json::from_str(clock).expect("a clock");
        *counts.entry(host).or_default() += 1;
        assert_eq!(clock[host], counts[host], "{head}");
        for (other, count) in &clock {
            assert!(*count <= counts.get(&**other).copied().unwrap_or_default(), "{head}");
        }
        if let Some((sender, _)) =
            event.strip_prefix("receives from ").and_then(|event| event.split_once(':'))
        {
            received += 1;
            assert!(clock.contains_key(sender), "{head}\n{event}");
        }
    }
    let messages = home.read("bad/messages.jsonl");
    let messages = messages.lines().map(|line| serde_json::from_str::<Value>(line).expect("JSON"));
    let heard = messages.filter(|message| message["unheard"] != true);
    let arrived =
        heard.filter_map(|message| message["arrived"].as_array().map(Vec::len)).sum::<usize>();
    assert_eq!(received, arrived);
}

#[test]
fn runs_that_cannot_be_exported_say_why() {
    let home = home();
    fs::remove_file(home.path().join("calm/messages.jsonl")).expect("it is there");
    let old = home.write("old", "old");
    let refused = |run: &str, format: &str, why: &str| {
        let ended = home.chaos(&["export", run, "--as", format, "-o", "old"]).code(64);
        assert!(ended.err.contains(why) && ended.err.lines().count() == 1, "{ended}");
        assert_eq!(fs::read_to_string(&old).expect("it is there"), "old");
    };
    refused("calm", "shiviz", "calm: ShiViz shows messages, and this run has none recorded");
    refused("calm", "pcapng", "calm: this run has no captured packets");
    refused("reports", "jepsen", "reports: not the folder of a run");
    let plan = home.path().join("calm/plan.json");
    let text = fs::read_to_string(&plan).expect("the plan");
    let other = text.replace("\"model\": \"kv\"", "\"model\": \"log\"");
    assert!(text != other);
    fs::write(&plan, other).expect("room for a file");
    refused("calm", "porcupine", "this run has the model `log`: use `--as jepsen`");
    let ended = home.chaos(&["export", "calm", "--as", "perfetto"]).code(0);
    let note = "note: no messages: this run has none recorded";
    assert!(ended.err.contains(note), "{ended}");
    home.with_closed_stdout(&["export", "bad", "--as", "perfetto"]).code(0);
    let ended = home.chaos(&["export", "bad", "--as", "jepsen", "-o", "no/where"]).code(69);
    assert!(ended.err.contains("no/where: No such file"), "{ended}");
}
