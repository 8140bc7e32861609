//! What holds for every page, whatever its colours, its width and its texts.

use super::campaign;
use super::tab::Tab;
use chaos_checker::Value as Datum;
use chaos_cli::report::{folder, html};
use chaos_node::Observation;
use serde_json::Value;
use std::fs;
use std::path::Path;

const PROBE: &str = include_str!("probe.js");

#[track_caller]
fn is_sound(tab: &mut Tab) -> Value {
    let found = tab.evaluate(PROBE);
    for (what, place) in [
        ("too little contrast", "faint"),
        ("a control without a name", "nameless"),
        ("a heading whose level skips one", "skipped"),
    ] {
        let all = found[place].as_array().expect("a list");
        assert!(all.is_empty(), "{what}: {all:#?}");
    }
    let (content, window) = (found["content"].as_u64(), found["inside"].as_u64());
    assert!(content <= window, "{content:?} of {window:?} pixels: it scrolls to the side");
    assert_eq!(found["headings"], 1);
    found
}

#[test(slow, needs(Browser))]
fn pages_are_legible_in_both_colour_schemes_at_any_width_and_on_paper() {
    let mut tab = Tab::new();
    let (_, index, run) = campaign();
    let report = run.join("report.html");
    for page in [index, &report] {
        tab.open_file(page);
        for (width, scheme) in [(1280, "light"), (1280, "dark"), (400, "light"), (400, "dark")] {
            tab.resize(width, 800);
            tab.media("screen", scheme);
            tab.drawn();
            let found = is_sound(&mut tab);
            assert_eq!(
                (&found["window"], &found["dark"]),
                (&width.into(), &(scheme == "dark").into())
            );
        }
        tab.resize(800, 1100);
        tab.media("print", "light");
        is_sound(&mut tab);
    }
    let printed = "[...document.querySelectorAll('.panel canvas')].every((canvas) => \
                   canvas.checkVisibility() && canvas.clientWidth <= innerWidth)";
    assert_eq!(tab.evaluate(printed), true, "the timeline is printed");
    tab.media("screen", "light");
}

#[test(needs(Browser))]
fn the_violation_is_visible_without_scrolling() {
    let mut tab = Tab::new();
    let (_, _, run) = campaign();
    tab.open_file(&run.join("report.html"));
    let found = is_sound(&mut tab);
    let end = found["headline"].as_f64().expect("a headline");
    assert!(end > 0.0 && end < 400.0, "the sentence ends at {end}");
    tab.resize(1400, 1600);
    let first = tab.place("#story .row.step");
    assert!(first[1] < 400.0, "the story begins at {first:?}");
    let [_, top, _, height] = tab.place("#story");
    assert!(top + height <= 1700.0, "the story ends at {}", top + height);
}

#[test(slow, needs(Browser))]
fn pages_are_useful_without_scripts() {
    let mut tab = Tab::new();
    let (home, index, run) = campaign();
    let plain = |page: &Path| {
        let text = fs::read_to_string(page).expect("a page");
        let text = text.replace("<script", "<template").replace("</script", "</template");
        let copy = home.path().join("plain.html");
        fs::write(&copy, text).expect("room");
        copy
    };
    tab.open_file(&plain(&run.join("report.html")));
    let visible = "['.command', '#story .row.anchor', '#counterexample svg', '#operations table', '#nodes details'] \
                   .every((part) => document.querySelector(part).checkVisibility())";
    assert_eq!(tab.evaluate(visible), true);
    tab.open_file(&plain(index));
    assert_eq!(tab.evaluate("document.querySelector('#all').checkVisibility()"), true);
}

/// Markup, an escape sequence, and characters that end scripts or turn texts around.
const EVIL: &str =
    "</script><img src=x onerror=\"window.evil=1\">\u{1b}[2J\u{202e}\u{2028}'\"&amp;\0";

#[test(slow, needs(Browser))]
fn texts_of_nodes_clients_and_files_are_not_markup() {
    let mut tab = Tab::new();
    let (home, _, run) = campaign();
    let mut saved = folder::read(run).expect("a run");
    let evil = |text: &mut String| text.push_str(EVIL);
    evil(&mut saved.plan.id.workload);
    evil(&mut saved.replay);
    evil(&mut saved.world);
    for event in &mut saved.execution.history {
        evil(&mut event.f);
        event.key = event.key.as_ref().map(|key| Datum::from(format!("{key}{EVIL}")));
        event.value = Datum::from(format!("{}{EVIL}", event.value));
        event.node.iter_mut().for_each(evil);
        event.error = Some(EVIL.to_owned());
    }
    for traced in &mut saved.execution.trace {
        if let Observation::Note { topic, text } = &mut traced.observation {
            evil(topic);
            evil(text);
        }
    }
    for fault in &mut saved.execution.faults {
        evil(&mut fault.what);
        evil(&mut fault.kind);
        fault.effect.iter_mut().for_each(evil);
    }
    let messages = saved.execution.messages.as_mut().expect("messages");
    messages.sent.iter_mut().filter_map(|message| message.text.as_mut()).for_each(evil);
    saved.execution.nodes.iter_mut().for_each(|node| evil(&mut node.stderr));
    for step in &mut saved.execution.facts.steps {
        for (name, value) in &mut step.changed {
            evil(name);
            value.iter_mut().for_each(evil);
        }
    }
    let page = home.path().join("evil.html");
    fs::write(&page, html::run_page(&saved.run())).expect("room for a page");
    tab.open_file(&page);
    is_sound(&mut tab);
    tab.evaluate(
        "document.querySelectorAll('#story button[data-fold]').forEach((fold) => fold.click())",
    );
    assert!(tab.text("#story .unfolded").contains("<img src=x"), "a fold has it as text");
    // Also what scripts draw and describe: an item of every lane.
    tab.evaluate("document.querySelectorAll('.panel')[1].focus()");
    let mut details = String::new();
    for _ in 0..20 {
        tab.key("ArrowDown");
        tab.key("ArrowRight");
        details += &tab.text("#details");
    }
    assert!(details.contains("<img src=x"), "it is there as text");
    assert_eq!(tab.evaluate("[window.evil, document.images.length]"), serde_json::json!([null, 0]));
    tab.is_silent();
}
