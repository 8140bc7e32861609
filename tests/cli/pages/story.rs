//! The story in a run's report.

use super::campaign;
use super::tab::Tab;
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
