//! The commands and links of reports, also after the reports were moved.

use super::campaign;
use super::tab::Tab;
use crate::cli_support::{Home, says};
use std::fs;

/// The text that the first button `copy` gives to the clipboard.
fn copied(tab: &mut Tab) -> String {
    let text = tab.evaluate(
        "new Promise((done) => { navigator.clipboard.writeText = async (text) => done(text); \
         document.querySelector('pre.command button').click(); })",
    );
    text.as_str().expect("a command").to_owned()
}

/// Copies the command from the reports of a failed run and of its campaign, after a move, and runs it.
fn replays(mode: &[&str], world: &str) {
    // The invariant fails under every schedule.
    let home = Home::with(
        "{ target: raft, nodes: 1, duration: 100ms, faults: [], recovery: 5m, invariants: [{ name: never, check: 'echo wrong; exit 1' }] }",
    );
    home.chaos(&[&["run", "w.yaml", "--seed", "1", "-n", "1", "--no-shrink"], mode].concat())
        .code(1);
    fs::rename(home.path().join("reports"), home.path().join("it's moved")).unwrap();
    let (mut tab, campaign) = (Tab::new(), home.campaign("it's moved"));
    let commands = ["runs/1/report.html", "index.html"].map(|page| {
        let url = format!("file://{}", campaign.join(page).display());
        tab.open(&url);
        copied(&mut tab)
    });
    assert_eq!(commands[0], commands[1]);
    let replayed = home.shell(&commands[0]).code(1);
    says(&replayed, "`never` does not hold");
    assert!(replayed.err.contains(world), "{replayed}");
}

#[test(slow, needs(Browser))]
fn the_copied_command_replays_a_simulated_run() {
    replays(&["--sim"], "on simulation");
}

#[test(slow, needs(Browser, Namespaces))]
fn the_copied_command_replays_a_run_in_real_time() {
    replays(&[], "on processes in network namespaces");
}

#[test(slow, needs(Browser, Kernel))]
fn the_copied_command_replays_an_exact_run() {
    replays(&["--exact"], "on exact");
}

#[test(slow, needs(Browser))]
fn a_campaigns_report_alone_has_no_dead_links_and_invents_no_path() {
    let (mut tab, alone) = (Tab::new(), Home::new());
    tab.open_file(&campaign().1);
    let links = "document.querySelectorAll('a:not([href^=\"#\"])').length";
    let (original, count) = (copied(&mut tab), tab.evaluate(links));
    assert_ne!(count, 0);
    fs::copy(&campaign().1, alone.path().join("index.html")).unwrap();
    tab.open_file(&alone.path().join("index.html"));
    assert_eq!((copied(&mut tab), tab.evaluate(links)), (original, 0.into()));

    tab.evaluate("document.querySelector('#alone:not([hidden]) button').click()");
    assert_eq!(tab.evaluate(links), count, "a renamed folder gets its links back");
    assert!(copied(&mut tab).contains(&format!("{}/runs/", alone.path().display())));
}
