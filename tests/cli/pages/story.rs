//! The story in a run's report.

use super::campaign;
use super::tab::Tab;
use crate::cli_support::eventually;
use serde_json::{Value, json};

fn rows(tab: &mut Tab) -> u64 {
    tab.evaluate("document.querySelectorAll('#story .row').length").as_u64().unwrap()
}

/// The rows, the visible part of the timeline, and what is selected there.
fn view(tab: &mut Tab) -> Value {
    tab.drawn();
    json!([rows(tab), tab.text(".explorer .seen"), tab.text("#details")])
}

#[test(slow, needs(Browser))]
fn a_fold_opens_a_row_leads_to_its_moment_and_the_url_restores_both() {
    let mut tab = Tab::new();
    tab.open_file(&campaign().2.join("report.html"));
    let (closed, first) = (rows(&mut tab), view(&mut tab));
    let fold = "document.querySelector('#story .row.step button[data-fold]')";
    let hidden: u64 = tab.text("#story .row.step button[data-fold]").parse().unwrap();
    tab.evaluate(&format!("{fold}.click()"));
    assert_eq!(rows(&mut tab), closed + hidden);

    let link = "#story .row.anchor .at a";
    let moment: f64 = tab.text(link).parse().unwrap();
    tab.evaluate(&format!(
        "new Promise((done) => {{ addEventListener('hashchange', () => done(1)); document.querySelector('{link}').click(); }})"
    ));
    let followed = view(&mut tab);
    let seen = tab.text(".explorer .seen");
    let seen = Vec::from_iter(seen.split_whitespace().filter_map(|word| word.parse::<f64>().ok()));
    assert!(seen[0] < moment && moment < seen[1] && seen[1] - seen[0] < 0.2, "{moment} {seen:?}");
    assert_ne!(followed[1], first[1]);

    let url = tab.evaluate("location.href");
    tab.open("about:blank");
    tab.open(url.as_str().unwrap());
    assert_eq!(view(&mut tab), followed);
    tab.evaluate(&format!("{fold}.click()"));
    assert_eq!(rows(&mut tab), closed);
    tab.is_silent();
}

/// Does something that changes the URL, and waits until the page has replaced it with the whole view.
fn navigate(tab: &mut Tab, action: &str) {
    tab.evaluate(&format!(
        "new Promise((done) => {{ addEventListener('hashchange', () => done(1)); {action}; }})"
    ));
    tab.drawn();
}

fn is_in_view(tab: &mut Tab, selector: &str) -> bool {
    let top = tab.evaluate(&format!(
        "document.querySelector('{selector}').getBoundingClientRect().top / innerHeight"
    ));
    (0.0..1.0).contains(&top.as_f64().unwrap())
}

#[test(slow, needs(Browser))]
fn a_row_keeps_the_filters_and_takes_the_focus_and_back_returns_to_it() {
    let mut tab = Tab::new();
    tab.open_file(&campaign().2.join("report.html"));
    // Without this, a headless window is not always the active one, and nothing matches `:focus`.
    tab.call("Emulation.setFocusEmulationEnabled", &json!({ "enabled": true }));
    tab.fill("[data-filter=key]", "k");
    navigate(&mut tab, "document.querySelector('h1 a').click()");
    for _ in 0..2 {
        assert!(is_in_view(&mut tab, "#violation"));
        navigate(&mut tab, "document.querySelector('#violation .at a').click()");
        assert!(is_in_view(&mut tab, ".panel:focus") && !is_in_view(&mut tab, "#violation"));
        assert!(tab.text("#details strong").starts_with("✗ client "), "{}", tab.text("#details"));
        assert_eq!(tab.evaluate("document.querySelector('[data-filter=key]').value"), "k");
        tab.place("#violation");
    }
    tab.place("#explore");
    tab.evaluate("history.back()");
    eventually("the row is in view and has the focus", || {
        tab.evaluate("document.activeElement.matches('#violation a')") == true
            && is_in_view(&mut tab, "#violation")
    });
    tab.is_silent();
}

#[test(slow, needs(Browser))]
fn each_row_selects_what_it_shows() {
    let mut tab = Tab::new();
    tab.open_file(&campaign().2.join("report.html"));
    let followed = tab.evaluate(
        "(async () => { const all = []; for (const link of document.querySelectorAll('#story .at a')) { \
           await new Promise((done) => { addEventListener('hashchange', done, { once: true }); link.click(); }); \
           all.push([link.hash, link.closest('.row').textContent, document.querySelector('#details strong')?.textContent ?? '']); \
         } return all; })()",
    );
    let followed: Vec<[String; 3]> = serde_json::from_value(followed).unwrap();
    for kind in ["=op.", "=fault.", "=message."] {
        assert!(followed.iter().any(|[link, ..]| link.contains(kind)), "{kind}");
    }
    for [link, row, selected] in &followed {
        // The client, the kind of fault, or the sender.
        let subject = selected.trim_start_matches("✗ ").split([':', '→']).next().unwrap().trim();
        assert!(!subject.is_empty() && row.contains(subject), "{link}: {row} selects {selected}");
    }
}

#[test(slow, needs(Browser))]
fn the_url_keeps_topics_and_folds_after_a_link_to_an_operation() {
    let mut tab = Tab::new();
    tab.open_file(&campaign().2.join("report.html"));
    tab.evaluate("['.topics button', '#story button[data-fold]'].forEach((button) => document.querySelector(button).click())");
    navigate(
        &mut tab,
        "document.querySelector('#counterexample a.op').dispatchEvent(new MouseEvent('click', { bubbles: true }))",
    );
    let state = "[document.querySelector('.topics button').ariaPressed, document.querySelectorAll('.unfolded').length, document.querySelector('tr:target').id]";
    let (before, url) = (tab.evaluate(state), tab.evaluate("location.href"));
    assert_eq!((&before[0], &before[1]), (&json!("false"), &json!(1)));
    tab.open("about:blank");
    tab.open(url.as_str().unwrap());
    tab.drawn();
    assert_eq!(tab.evaluate(state), before);
    assert!(is_in_view(&mut tab, "tr:target"));
}

#[test(slow, needs(Browser))]
fn rows_wrap_on_narrow_screens() {
    let mut tab = Tab::new();
    tab.open_file(&campaign().2.join("report.html"));
    for width in [390, 800, 1280] {
        tab.resize(width, 720);
        tab.drawn();
        let overflow =
            "((box) => box.scrollWidth - box.clientWidth)(document.querySelector('#story .wide'))";
        assert_eq!(tab.evaluate(overflow), 0, "at {width} pixels");
    }
}
