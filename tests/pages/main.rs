//! The pages in a real browser, headless Chromium.

#![allow(clippy::disallowed_methods, reason = "it starts programs on real files")]
#![allow(clippy::unwrap_used, reason = "a test that cannot go on fails")]
#![allow(unexpected_cfgs, reason = "`inventory` names a system that Rust 1.95 does not know")]

#[macro_use]
extern crate chaos_test_attribute;

mod browser;
mod campaign;
#[path = "../cli_support/mod.rs"]
mod cli_support;
mod explorer;
#[path = "../harness/mod.rs"]
mod harness;
mod sound;
mod tab;

use cli_support::{Home, names, repository};
use std::fs;
use std::path::PathBuf;
use std::sync::OnceLock;

fn main() -> std::process::ExitCode {
    harness::main()
}

/// A campaign that ended with a failure: its home, its page, and the folder of the failing run.
fn campaign() -> &'static (Home, PathBuf, PathBuf) {
    static CAMPAIGN: OnceLock<(Home, PathBuf, PathBuf)> = OnceLock::new();
    CAMPAIGN.get_or_init(|| {
        let workload = fs::read_to_string(repository("workloads/raft-kv.yaml"));
        // Filters need several keys.
        let home = Home::with(&workload.expect("a workload").replace("keys: [3, 1]", "keys: 3"));
        let mutant = ["--mutant", "deposed-leader-read", "--until-fail", "--no-shrink"];
        let run = ["run", "w.yaml", "--sim", "--seed", "22", "-j", "1"];
        home.chaos(&[&run[..], &mutant].concat()).code(1);
        let campaign = home.campaign("reports");
        let run = names(&campaign.join("runs")).into_iter().next().expect("a failing run");
        let run = campaign.join("runs").join(run);
        (home, campaign.join("index.html"), run)
    })
}
