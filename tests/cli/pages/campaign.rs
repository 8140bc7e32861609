//! The page of a campaign.

use super::campaign;
use super::tab::Tab;
use crate::cli_support::eventually;
use chaos_cli::record::{CampaignEnd, CampaignEvent, CampaignStart, RunRecord, Runs, Sink};
use chaos_cli::report::IndexPage;
use chaos_node::Nanos;
use serde_json::{Value, json};
use std::fs;
use std::time::Duration;

const ROWS: &str = "[...document.querySelectorAll('#all tbody tr')].filter((row) => !row.hidden)";

#[track_caller]
fn column(tab: &mut Tab, number: usize) -> Vec<f64> {
    let cells = format!("{ROWS}.map((row) => Number(row.cells[{number}].dataset.by))");
    serde_json::from_value(tab.evaluate(&cells)).expect("numbers")
}

#[test(slow, needs(Browser))]
fn the_table_sorts_by_keyboard_and_filters() {
    let mut tab = Tab::new();
    tab.open_file(&campaign().1);
    tab.evaluate("document.querySelectorAll('#all th button')[7].focus()");
    tab.key("Enter");
    let took = column(&mut tab, 7);
    assert!(took.len() > 1 && took.is_sorted(), "{took:?}");
    tab.key("Enter");
    assert!(column(&mut tab, 7).iter().rev().is_sorted());
    let sort = tab.evaluate("document.querySelectorAll('#all th')[7].getAttribute('aria-sort')");
    assert_eq!(sort, json!("descending"));
    tab.fill("#runs select", "violated");
    assert_eq!(
        tab.evaluate(&format!("{ROWS}.map((row) => row.cells[1].textContent)")),
        json!(["violated"])
    );
    tab.fill("#runs input", "no such words");
    assert_eq!(tab.evaluate(&format!("{ROWS}.length")), json!(0));
    tab.is_silent();
}

#[test(slow, needs(Browser))]
fn the_page_of_a_running_campaign_reloads_itself() {
    let mut tab = Tab::new();
    let ended = campaign().1.parent().expect("a folder");
    let folder = tempfile::tempdir().expect("room");
    let text = fs::read_to_string(ended.join("campaign.json")).expect("a beginning");
    let begun: Value = serde_json::from_str(&text).expect("JSON");
    let mut start: CampaignStart = serde_json::from_value(begun["start"].clone()).expect("a start");
    start.out = folder.path().to_owned();
    let runs = fs::read_to_string(ended.join("runs.jsonl")).expect("a journal");
    let runs: Vec<RunRecord> =
        runs.lines().map(|line| serde_json::from_str(line).expect("a run")).collect();
    let mut sink = IndexPage::every(Duration::ZERO);
    let mut tell = |event| sink.event(&event).expect("room for a page");
    tell(CampaignEvent::Started(Box::new(start.clone())));
    tab.open_file(&folder.path().join("index.html"));
    assert_eq!(tab.text("h1"), "No run has finished");
    for run in &runs {
        tell(CampaignEvent::RunEnded(Box::new(run.clone())));
    }
    let heading = "document.querySelector('h1')?.textContent ?? ''";
    let all = format!("{} runs so far", runs.len());
    eventually("it reloads", || {
        tab.evaluate(heading).as_str().is_some_and(|text| text.starts_with(&all))
    });
    assert!(tab.text("#failures").contains("chaos replay"), "the failure is there");
    let (shrunk, interrupted, elapsed) = (Vec::new(), false, Nanos::from_secs(1));
    let (tester_cpu, node_cpu) = (Nanos::ZERO, Nanos::ZERO);
    let mut totals = Runs::of(&start);
    runs.iter().for_each(|run| totals.add(run));
    let runs = totals;
    let end = CampaignEnd {
        causes: Vec::new(),
        controls: Vec::new(),
        remarks: [].into(),
        listings: [].into(),
        coverage: None,
        start,
        runs,
        shrunk,
        interrupted,
        elapsed,
        tester_cpu,
        node_cpu,
    };
    tell(CampaignEvent::Ended(Box::new(end)));
    eventually("it shows the end", || {
        tab.evaluate("document.querySelector('#totals') !== null") == json!(true)
    });
    assert_eq!(tab.evaluate("'running' in document.documentElement.dataset"), json!(false));
    tab.is_silent();
}
