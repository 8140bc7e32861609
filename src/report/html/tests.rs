use super::{index_page, run_page};
use crate::record::{RunRecord, Status, WorkloadStart};
use crate::report::sample;
use chaos::check::Verdict;
use chaos::facts::Recorded;
use chaos::plan::Property;
use chaos::testing::{self};
use chaos_checker::{EventType, Value};
use std::fs;
use std::path::PathBuf;

const EVIL: &str =
    "</script></style></svg><img src=x onerror=alert(1)>\"'\u{1b}[31m\u{0}\r\u{202e}";

/// Asserts that a page holds no markup but its own, and loads nothing.
fn is_closed(page: &str) {
    assert!(!page.contains("<img"), "foreign markup");
    assert_eq!(page.matches("</script>").count(), page.matches("<script").count());
    assert!(page.matches("<script").count() <= 4, "foreign scripts");
    assert_eq!(page.matches("</style>").count(), 1);
    let harmful = |c: char| (c.is_control() && c != '\n') || c == '\u{202e}';
    assert!(!page.contains(harmful), "a control character");
    for reaching in ["http://", "https://", " src=\"", "@import", "url(http", "<link", "<iframe"] {
        assert!(!page.contains(reaching), "{reaching}");
    }
}

#[test]
fn a_page_begins_with_the_violation_and_its_command() {
    let sample = testing::stale_read();
    assert!(matches!(sample.outcomes[0].verdict, Verdict::Invalid(_)), "{:?}", sample.outcomes);
    assert!(sample.outcomes[1..].iter().all(|outcome| outcome.verdict == Verdict::Valid));
    let page = run_page(&sample.run());
    is_closed(&page);
    assert!(page.len() < 1 << 20, "{} bytes", page.len());
    let places = ["<h1>", "chaos replay", "id=\"counterexample\"", "id=\"explore\""];
    let places = places.map(|place| page.find(place).expect(place));
    assert!(places.is_sorted(), "{places:?}");
    let summary = &sample.run().violation().unwrap().summary;
    assert!(page.contains(&format!("</h1><p>{summary}</p>")), "{summary}");
    assert!(page.contains("<h1><a href=\"#violation\"><!-- title -->Stale read"));
    assert_eq!(page.matches("anchor\" id=\"violation\"").count(), 1);
    assert!(page.contains("<span class=\"role leader\">last reported as leader in term 1</span>"));
}

#[test]
fn the_counterexample_names_nodes_and_whole_faults() {
    let mut sample = testing::stale_read();
    let what = "all links: delay 5ms, jitter 30ms, loss 2%, duplicate 5%, reorder 5%";
    sample.execution.faults.iter_mut().for_each(|fault| fault.what = what.to_owned());
    let page = run_page(&sample.run());
    let (_, figure) = page.split_once("id=\"counterexample\"").unwrap();
    let (figure, _) = figure.split_once("</svg>").unwrap();
    assert!(figure.contains(&format!(">{what}</text>")), "{figure}");
    assert!(figure.contains(", served by n"), "{figure}");
}

#[test]
fn the_diagram_and_the_timeline_have_the_write_that_the_headline_names() {
    let mut sample = testing::stale_read();
    let mut event = sample.execution.history[0].clone();
    sample.execution.history.clear();
    let steps = [(100, "put", 1), (200, "put", 2), (900, "get", 2), (1_500, "get", 1)];
    for (millis, f, value) in steps {
        for (kind, delay) in [(EventType::Invoke, 0), (EventType::Ok, 10)] {
            let has_value = (f == "put") == (kind == EventType::Invoke);
            event.value = if has_value { value.into() } else { Value::Nil };
            (event.kind, event.f) = (kind, f.to_owned());
            event.time.0 = (millis + delay + 1_000) * 1_000_000;
            event.index = sample.execution.history.len() as u64;
            sample.execution.history.push(event.clone());
        }
    }
    let page = run_page(&testing::Sample::judged(sample.plan, sample.execution).run());
    let (_, figure) = page.split_once("id=\"counterexample\"").unwrap();
    let (figure, rest) = figure.split_once("</svg>").unwrap();
    assert!(figure.contains("Outlined") && figure.contains(">put "), "{figure}");
    assert!(rest.contains("From 1.069 s to 2.641 s"), "{rest}");
}

#[test]
fn texts_of_nodes_and_clients_are_never_markup() {
    let sample = testing::hostile(EVIL);
    let page = run_page(&sample.run());
    is_closed(&page);
    let mut end = sample::campaign();
    end.start.workload = EVIL.to_owned();
    end.start.versions = [EVIL.to_owned()].into();
    end.start.diagnostics = [warning(EVIL)].into();
    sample::edit(&mut end, |runs| {
        for run in runs {
            sample::spoil(run, EVIL);
            run.folder = Some(PathBuf::from(EVIL));
        }
    });
    is_closed(&index_page(&end));
}

#[test]
fn the_page_of_a_long_run_is_bounded() {
    let mut sample = testing::stale_read();
    let history = sample.execution.history.clone();
    for round in 1..60 {
        sample.execution.history.extend(history.iter().map(|event| {
            let mut event = event.clone();
            event.index += round * 100_000;
            event.time.0 += round * 4_000_000_000;
            event
        }));
    }
    for node in &mut sample.execution.nodes {
        node.stderr = "<&>".repeat(100_000);
    }
    let page = run_page(&sample.run());
    assert!(page.len() < 2 << 20, "{} bytes", page.len());
    assert!(page.contains("earlier lines are in nodes/n1/stderr.log"));
}

#[test]
fn empty_runs_have_pages() {
    let mut sample = testing::two_leaders();
    is_closed(&run_page(&sample.run()));
    sample.outcomes.clear();
    is_closed(&run_page(&sample.run()));
    sample.execution = Recorded::default();
    sample.plan.load.clients.clear();
    is_closed(&run_page(&sample.run()));
    let mut end = sample::campaign();
    sample::edit(&mut end, Vec::clear);
    is_closed(&index_page(&end));
}

#[test]
fn an_expected_violation_is_no_failure() {
    let mut end = sample::campaign();
    let broken = |run: &RunRecord| run.violation().map(|violation| violation.property);
    sample::edit(&mut end, |runs| {
        runs.retain(|run| broken(run).is_none_or(|property| property == Property::LINEARIZABLE));
    });
    let failed = "badge invalid\">new";
    assert!(index_page(&end).contains(failed));
    end.start.workloads[0].expect = Some(Property::LINEARIZABLE);
    let page = index_page(&end);
    assert!(!page.contains(failed) && !page.contains("id=\"failures\""));
    assert!(page.contains(": 1 violation as expected, 1 unknown</h1>"), "{page}");
    sample::edit(&mut end, |runs| runs.retain(|run| run.status == Status::Valid));
    let page = index_page(&end);
    assert!(page.contains(": 1 expected violation missing</h1>"));
    assert!(page.contains("linearizable was expected to be violated, but was not"));
}

#[test]
fn the_worst_workload_comes_first() {
    let mut end = sample::campaign();
    assert!(!index_page(&end).contains("id=\"workloads\""), "it has only one");
    let quiet = WorkloadStart { name: "quiet".to_owned(), ..end.start.workloads[0].clone() };
    end.start.workloads.insert(0, quiet);
    sample::edit(&mut end, |runs| runs[0].workload = "quiet".to_owned());
    let page = index_page(&end);
    let (_, table) = page.split_once("id=\"workloads\"").unwrap();
    let places = ["raft-kv</th>", "quiet</th>"].map(|name| table.find(name).expect(name));
    assert!(places.is_sorted(), "{places:?}");
}

#[test]
fn saved_reports_are_self_contained() {
    for sample in [testing::stale_read(), testing::two_leaders(), testing::hostile(EVIL)] {
        let folder = tempfile::tempdir().unwrap();
        let run = folder.path().join("run");
        crate::report::folder::write(&run, &sample.run()).unwrap();
        is_closed(&fs::read_to_string(run.join("report.html")).unwrap());
    }
}

#[test]
fn backticks_in_a_warning_become_code() {
    let mut end = sample::campaign();
    end.start.diagnostics = ["set `lasts` or `<b>`", "a lone ` stays"].map(warning).into();
    let page = index_page(&end);
    assert!(page.contains("set <code>lasts</code> or <code>&lt;b&gt;</code>"));
    assert!(page.contains("a lone ` stays"));
}

fn warning(text: &str) -> chaos::diagnostic::Diagnostic {
    chaos::diagnostic::Diagnostic::Uncoded { text: text.to_owned() }
}
