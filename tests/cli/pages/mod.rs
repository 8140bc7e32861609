//! The pages in real browsers: headless Chromium, and once Firefox.

mod browser;
mod campaign;
mod commands;
mod explorer;
mod firefox;
mod nights;
mod sound;
mod story;
mod tab;

use crate::cli_support::{Home, names, repository};
use std::fs;
use std::path::PathBuf;
use std::sync::OnceLock;

/// A campaign that ended with a failure: its home, its page, and the folder of the failing run.
fn campaign() -> &'static (Home, PathBuf, PathBuf) {
    static CAMPAIGN: OnceLock<(Home, PathBuf, PathBuf)> = OnceLock::new();
    CAMPAIGN.get_or_init(|| {
        let main = fs::read_to_string(repository("workloads/raft-kv.yaml")).expect("a workload");
        let (plain, _) = main.split_once("\nvariants:").expect("it has variants");
        // Filters need several keys.
        let home = Home::with(&plain.replace("keys: [3, 1]", "keys: 3"));
        let mutant = ["--mutant", "deposed-leader-read", "--until-fail", "--no-shrink"];
        let run = ["run", "w.yaml", "--sim", "--seed", "22", "-j", "1"];
        home.chaos(&[&run[..], &mutant].concat()).code(1);
        let campaign = home.campaign("reports");
        let run = names(&campaign.join("runs")).into_iter().next().expect("a failing run");
        let run = campaign.join("runs").join(run);
        (home, campaign.join("index.html"), run)
    })
}
