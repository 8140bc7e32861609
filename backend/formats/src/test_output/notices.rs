//! The lines in which a build tool says that it ran no tests, because it found none, only listed them, or had cached their result.
//!
//! A cache also restores the log and the reports of an earlier execution, which look like a pass. A cached build step is
//! harmless, so a task counts only if its name says that it runs tests.

use super::events::TestEvent;
use super::words::brief;

pub(super) fn read(line: &str) -> Option<TestEvent> {
    // CTest exits with 0 after either.
    if ["No tests were found!!!", "No test configuration file found!"].contains(&line) {
        return Some(TestEvent::FoundNothing);
    }
    let (tool, task, flag) = if let Some(task) = cached_by_gradle(line) {
        ("Gradle", task, "--rerun-tasks")
    } else {
        ("Turborepo", cached_by_turborepo(line)?, "--force")
    };
    let task = brief(task);
    Some(TestEvent::Omitted(format!(
        "{tool} did not run `{task}`, because it had cached the result: pass `{flag}`"
    )))
}

/// Why a command whose output ends with this line has tested nothing, whatever its tasks are called.
pub(super) fn ending(line: &str) -> Option<&'static str> {
    line.ends_with(">>> FULL TURBO")
        .then_some("Turborepo ran no task, because it had cached all results: pass `--force`")
}

/// How far CTest got in all its invocations. A script may list tests and also run them.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Ctest {
    Absent,
    Started,
    Listed,
    Ran,
}

impl Ctest {
    pub(super) fn after(self, line: &str) -> Ctest {
        match self {
            Ctest::Absent if line.starts_with("Test project ") => Ctest::Started,
            // Without that banner, this may be the summary of another runner.
            Ctest::Started if line.starts_with("Total Tests: ") => Ctest::Listed,
            _ if line.starts_with("Total Test time (real) =") => Ctest::Ran,
            _ => self,
        }
    }

    pub(super) fn omission(self) -> Option<&'static str> {
        (self == Ctest::Listed)
            .then_some("CTest only listed its tests: remove `-N` or `--show-only`")
    }
}

/// `> Task :app:integrationTest FROM-CACHE`
fn cached_by_gradle(line: &str) -> Option<&str> {
    let (task, outcome) = line.strip_prefix("> Task ")?.rsplit_once(' ')?;
    let name = task.rsplit(':').next()?;
    // Not every `…Test` runs tests: there are `cleanTest` and `checkstyleTest`. The date in a report reveals the others.
    let runs_tests = ["test", "integrationTest", "functionalTest", "jvmTest"].contains(&name)
        || (name.starts_with("test") && name.ends_with("UnitTest"));
    (runs_tests && matches!(outcome, "FROM-CACHE" | "UP-TO-DATE")).then_some(task)
}

/// `web:test:unit: cache hit, replaying logs 56d65ec1`. With a single package, the task comes first.
fn cached_by_turborepo(line: &str) -> Option<&str> {
    let (task, _) = line.split_once(": cache hit")?;
    let hash = line.split_once("ing logs ")?.1.rsplit(' ').next()?;
    let mut parts = task.split(':');
    let last = parts.next_back()?;
    let runs_tests = last.starts_with("test") || last == "e2e" || parts.any(|it| it == "test");
    let is_hash = hash.bytes().all(|it| it.is_ascii_hexdigit());
    (is_hash && runs_tests && !task.split(':').any(|it| it == "build")).then_some(task)
}
