//! Runs tests that depend on the machine, and reports those that it cannot run as ignored.
//!
//! ```text
//! #[test(needs(Namespaces, Program("redis-server")))]
//! fn redis_serves() { ... }
//! ```
//!
//! A test never checks the machine itself to return early, because that counts as a pass. With
//! `CHAOS_REQUIRE=all`, which CI sets, a missing requirement fails the test.

#![allow(dead_code, reason = "each test program uses a part of it")]

mod need;

pub(crate) use need::Need;

use libtest_mimic::{Arguments, Completion, Failed, Trial};
use std::path::PathBuf;
use std::process::ExitCode;

/// A function with the `#[test]` attribute of `tests/attribute`.
pub(crate) struct Test {
    /// Starts with the name of the crate.
    pub(crate) path: &'static str,
    pub(crate) needs: &'static [Need],
    pub(crate) run: fn(),
}

inventory::collect!(Test);

/// Runs the `#[test]` functions of this program.
pub(crate) fn main() -> ExitCode {
    let arguments = Arguments::from_args();
    let mut tests: Vec<&Test> = inventory::iter::<Test>().collect();
    tests.sort_by_key(|test| test.path);
    let trials = tests.into_iter().map(|test| {
        let name = test.path.split_once("::").map_or(test.path, |(_, name)| name);
        trial(&arguments, name, test.needs, || {
            (test.run)();
            Ok(())
        })
    });
    libtest_mimic::run(&arguments, trials.collect()).exit_code()
}

/// A test that runs only if the machine meets its needs.
pub(crate) fn trial(
    arguments: &Arguments,
    name: &str,
    needs: &'static [Need],
    run: impl FnOnce() -> Result<(), Failed> + Send + 'static,
) -> Trial {
    let required = all_required();
    let missing = || needs.iter().find_map(|need| need.check().err());
    // nextest learns from the list which tests are ignored, and reads only the exit code of the others.
    let listed_as_ignored = arguments.list && !required && missing().is_some();
    let trial = Trial::ignorable_test(name, move || match missing() {
        None => run().map(|()| Completion::Completed),
        Some(reason) if required => Err(format!("{reason}, and CHAOS_REQUIRE is `all`").into()),
        Some(reason) => Ok(Completion::ignored_with(reason)),
    });
    trial.with_ignored_flag(listed_as_ignored)
}

fn all_required() -> bool {
    let value = std::env::var_os("CHAOS_REQUIRE").unwrap_or_default();
    assert!(value.is_empty() || value == "all", "CHAOS_REQUIRE must be `all` or empty: {value:?}");
    value == "all"
}

/// The path of Chromium or Chrome.
pub(crate) fn browser() -> Option<PathBuf> {
    let names = ["chromium", "chromium-browser", "google-chrome"];
    names.iter().find_map(|name| chaos_cli::process::find_program(name).ok())
}
