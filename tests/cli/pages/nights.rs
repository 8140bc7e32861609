//! The page of a state.

use super::tab::Tab;
use crate::cli_support::{Home, repository};
use serde_json::json;
use std::fs;

#[test(slow, needs(Browser))]
fn a_state_shows_each_finding_through_time_and_its_plots() {
    let home = Home::with("target: bully");
    let stored = fs::read_to_string(repository("tests/promises/chaos-state.json")).unwrap();
    let hostile = "<img src=x onerror=alert(1)>";
    fs::create_dir(home.path().join("state")).unwrap();
    home.write("state/chaos-state.json", &stored.replace("the loop was late", hostile));
    home.chaos(&["run", "w.yaml", "--sim", "-n", "9", "--seed", "1", "--state", "state"]).code(0);
    let mut tab = Tab::new();
    tab.open_file(&home.path().join("state/index.html"));
    let mut all = |selector: &str, value: &str| {
        tab.evaluate(&format!(
            "[...document.querySelectorAll('{selector}')].map((node) => {value})"
        ))
    };
    assert_eq!(all(".findings .badge", "node.textContent"), json!(["open", "back", "open"]));
    let spans = all(".findings rect", "node.getBoundingClientRect().width > 9");
    assert_eq!(spans, json!(vec![true; 5]));
    let plots = all(".plots h3", "node.textContent").to_string();
    for title in ["Situations tried", "Recovery after a kill", "Throughput"] {
        assert!(plots.contains(title), "{plots}");
    }
    assert_eq!(all("#nights tbody tr", "1").as_array().unwrap().len(), 7);
    assert_eq!(all("img", "1"), json!([]));
    assert!(all("main", "node.textContent").to_string().contains(hostile));
    tab.is_silent();
}
