//! Runs end-to-end tests, and reports as ignored those that are slow or that the machine cannot run.
//!
//! ```text
//! #[test(slow, needs(Namespaces, Program("redis-server")))]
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

/// When a test runs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tier {
    Quick,
    /// Only with `--ignored` or `--include-ignored`, as in `.ci/run`.
    Slow,
}

/// A function with the `#[test]` attribute of `tests/attribute`.
pub(crate) struct Test {
    /// Starts with the name of the crate.
    pub(crate) path: &'static str,
    pub(crate) tier: Tier,
    pub(crate) needs: &'static [Need],
    pub(crate) run: fn(),
}

inventory::collect!(Test);

/// Runs the `#[test]` functions of this program.
pub(crate) fn main() -> ExitCode {
    let arguments = arguments();
    let mut tests: Vec<&Test> = inventory::iter::<Test>().collect();
    tests.sort_by_key(|test| test.path);
    let trials = tests.into_iter().map(|test| {
        let name = test.path.split_once("::").map_or(test.path, |(_, name)| name);
        trial(&arguments, name, test.tier, test.needs, || {
            (test.run)();
            Ok(())
        })
    });
    libtest_mimic::run(&arguments, trials.collect()).exit_code()
}

/// Those of the command line. These tests wait for much of their time, so by default each core runs two.
pub(crate) fn arguments() -> Arguments {
    let mut arguments = Arguments::from_args();
    let threads = std::env::var("RUST_TEST_THREADS").ok().and_then(|it| it.parse().ok());
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    arguments.test_threads.get_or_insert(threads.unwrap_or(2 * cores));
    arguments
}

/// A test that runs only if the machine meets its needs.
pub(crate) fn trial(
    arguments: &Arguments,
    name: &str,
    tier: Tier,
    needs: &'static [Need],
    run: impl FnOnce() -> Result<(), Failed> + Send + 'static,
) -> Trial {
    let required = all_required();
    if tier == Tier::Slow && !(arguments.ignored || arguments.include_ignored || arguments.list) {
        let reason = "slow: add `-- --ignored`";
        return Trial::ignorable_test(name, move || Ok(Completion::ignored_with(reason)));
    }
    // These checks boot a kernel, in each process of nextest. Without the two, their tests fail anyway.
    let is_assumed = move |need: &Need| required && matches!(need, Need::Kernel | Need::Namespaces);
    let missing = move || needs.iter().filter(|it| !is_assumed(it)).find_map(|it| it.check().err());
    // nextest learns from the list which tests are ignored, and reads only the exit code of the others.
    let listed_as_ignored = arguments.list && !required && missing().is_some();
    let trial = Trial::ignorable_test(name, move || match missing() {
        None => run().map(|()| Completion::Completed),
        Some(reason) if required => Err(format!("{reason}, and CHAOS_REQUIRE is `all`").into()),
        Some(reason) => Ok(Completion::ignored_with(reason)),
    });
    trial.with_ignored_flag(tier == Tier::Slow || listed_as_ignored)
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
