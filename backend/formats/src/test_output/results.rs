//! Folds the events of one runner into the results of its tests.

use super::events::{Evidence, TestEvent};
use super::scope::Scope;
use super::words::brief;
use chaos_node::Nanos;
use chaos_plan::facts::notes::TestOutcome::{self, Failed, Skipped};
use chaos_plan::facts::notes::TestResult;
use chaos_text::text::shortened;
use std::borrow::Cow;
use std::collections::BTreeMap;

const LONGEST_NAME: usize = 200;
/// Beyond so many tests only failures are kept, and as many of those.
const MOST: usize = 100_000;
const MAX_SUBTESTS: usize = 10_000;
pub(super) const MOST_RUNNING: usize = 1000;
const MOST_NAMESAKES: usize = 50;
const MOST_UNNAMED: usize = 10_000;

pub(super) struct Case {
    pub(super) result: TestResult,
    pub(super) message: Option<String>,
    /// Its name without a scope.
    plain_name: String,
    /// The number of the test program.
    program: usize,
    /// The source lines at which tests of this name failed in earlier programs. A test program that a script starts itself
    /// does not print its package, so only the line distinguishes another test from a repetition.
    earlier_places: Vec<String>,
}

impl Case {
    fn place(&self) -> &str {
        self.message.as_deref().and_then(|message| message.split(' ').next()).unwrap_or_default()
    }

    fn is_repetition(&self) -> bool {
        self.earlier_places.iter().any(|place| place == self.place())
    }
}

/// A test in which its program died or timed out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unfinished {
    pub name: String,
    pub message: Option<String>,
    pub is_timeout: bool,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Stage {
    /// The output may be another program's, so nothing counts yet.
    #[default]
    Unidentified,
    Identified,
    /// Between the runner's banner and its summary.
    Open,
}

#[derive(Default)]
pub(super) struct Results {
    subtests: BTreeMap<Scope, BTreeMap<String, TestOutcome>>,
    stage: Stage,
    evidence: Evidence,
    /// The evidence at the last summary.
    confirmed: Evidence,
    has_found_nothing: bool,
    writes_reports: bool,
    omission: Option<String>,
    /// Says how many announced tests lack a result.
    outstanding: Option<String>,
    /// The tests that have begun and have no result, oldest first.
    running: Vec<String>,
    cases: Vec<Case>,
    /// Those of the running tests that a crash or a timeout was attributed to.
    culprits: Vec<Unfinished>,
    last_words: Option<String>,
    programs: usize,
    is_in_program: bool,
    /// Those whose runner has not reached its end.
    reporters: usize,
    has_died: bool,
    stopped_early: bool,
    scope: Scope,
    /// The cases of each unqualified name. The last of a scope is its worst.
    by_name: BTreeMap<String, BTreeMap<Scope, Vec<usize>>>,
    /// Whether `scope` is a package.
    is_in_package: bool,
    /// The package of each test without a result, once that is known.
    packages: BTreeMap<String, Option<Scope>>,
    /// The number of cases at the last [`TestEvent::PackageEnded`].
    assigned: usize,
    /// According to summaries.
    skipped: usize,
    named_skips: usize,
    /// According to summaries.
    pub(super) counted_failures: usize,
    /// Each failure that had a name, even if an earlier one had the same.
    pub(super) named_failures: usize,
}

impl Results {
    pub(super) fn fold(&mut self, events: impl IntoIterator<Item = TestEvent>) {
        for event in events {
            self.apply(event);
        }
    }

    fn apply(&mut self, event: TestEvent) {
        match event {
            TestEvent::Identified => self.stage = self.stage.max(Stage::Identified),
            TestEvent::Banner => self.stage = Stage::Open,
            TestEvent::Launched => self.launch(),
            TestEvent::Concluded => self.is_in_program = false,
            TestEvent::Attached => self.reporters += 1,
            TestEvent::Detached => self.reporters = self.reporters.saturating_sub(1),
            TestEvent::Died => self.die(),
            TestEvent::LastWords(text) => self.last_words = Some(text),
            TestEvent::StoppedEarly => self.stopped_early = true,
            TestEvent::Entered(scope) => self.scope = scope,
            TestEvent::PackageBegan(name) => {
                (self.scope, self.is_in_package) = (Scope::of([&*name]), true);
            }
            TestEvent::PackageEnded(name) => self.assign(Scope::of([&*name])),
            TestEvent::Started(name) => self.begin(&name),
            TestEvent::Paused(name) => self.pause(&name),
            TestEvent::Idle => self.forget_bystanders(),
            TestEvent::Finished { name, outcome, time } => self.end(&name, outcome, time),
            TestEvent::Subtest(name, outcome) => self.end_subtest(&name, outcome),
            TestEvent::Retried { name, outcome } => {
                if let Some(case) = self.case(&name) {
                    case.result.outcome = outcome;
                }
            }
            TestEvent::Message { name, text } => {
                if let Some(case) = self.case(&name)
                    && !text.trim().is_empty()
                {
                    case.message.get_or_insert_with(|| brief(&text));
                }
            }
            TestEvent::Revised { name, text } => {
                if let Some(case) = self.case(&name) {
                    case.message = Some(brief(&text));
                }
            }
            TestEvent::Crashed(name) => self.blame(&key(&name), false),
            TestEvent::TimedOut => {
                let oldest = self.suspects().next().cloned();
                if let Some(name) = oldest {
                    self.blame(&name, true);
                }
            }
            TestEvent::Implied(evidence) => self.evidence = self.evidence.max(evidence),
            TestEvent::Retracted => self.evidence = self.confirmed,
            TestEvent::Summary { executed, skipped } => self.close(executed, skipped),
            TestEvent::CountedFailures(count) => {
                self.counted_failures = self.counted_failures.saturating_add(count);
            }
            TestEvent::FoundNothing => {
                self.close(0, 0);
                self.has_found_nothing = true;
            }
            TestEvent::Outstanding(count) => {
                self.outstanding = (count > 0).then(|| {
                    format!("the TAP output lacks {count} of the tests that its plan announced")
                });
            }
            TestEvent::Omitted(why) => self.omission = Some(why),
            TestEvent::WritesReports => self.writes_reports = true,
        }
    }

    fn launch(&mut self) {
        if self.is_in_program {
            self.die();
        }
        (self.programs, self.is_in_program) = (self.programs + 1, true);
    }

    fn die(&mut self) {
        self.culprits = self.blamed();
        (self.has_died, self.is_in_program) = (true, false);
    }

    fn blame(&mut self, name: &str, is_timeout: bool) {
        if !self.is_culprit(name) && self.culprits.len() < MOST_RUNNING {
            let (name, message) = (name.to_owned(), self.last_words.take());
            self.culprits.push(Unfinished { name, message, is_timeout });
        }
        self.forget_bystanders();
    }

    fn forget_bystanders(&mut self) {
        self.running = self.culprits.iter().map(|test| test.name.clone()).collect();
    }

    fn is_culprit(&self, name: &str) -> bool {
        self.culprits.iter().any(|test| test.name == name)
    }

    fn suspects(&self) -> impl Iterator<Item = &String> {
        self.running.iter().filter(|name| !self.is_culprit(name))
    }

    fn close(&mut self, executed: usize, skipped: usize) {
        let counted = if executed > 0 { Evidence::SomeRan } else { Evidence::NoneRan };
        self.evidence = self.evidence.max(counted);
        (self.stage, self.confirmed) = (Stage::Identified, self.evidence);
        self.skipped = self.skipped.saturating_add(skipped);
    }

    fn begin(&mut self, name: &str) {
        self.pause(name);
        if self.running.len() < MOST_RUNNING {
            self.running.push(key(name).into_owned());
            let package = self.is_in_package.then(|| self.scope.clone());
            self.packages.insert(key(name).into_owned(), package);
        }
    }

    fn pause(&mut self, name: &str) {
        let name = key(name);
        self.running.retain(|it| *it != name);
        self.packages.remove(&*name);
        self.culprits.retain(|test| test.name != name);
        self.last_words = None;
    }

    fn end(&mut self, name: &str, outcome: TestOutcome, time: Option<Nanos>) {
        self.pause(name);
        if outcome != Skipped {
            self.evidence = Evidence::SomeRan;
        }
        self.named_skips += usize::from(outcome == Skipped);
        self.named_failures += usize::from(outcome == Failed);
        let has_room = self.cases.len() < if outcome == Failed { 2 * MOST } else { MOST };
        if !has_room {
            return;
        }
        self.add(TestResult { name: key(name).into_owned(), outcome, time }, None);
    }

    /// Adds a result of the present program and scope, unless its test has one that is at least as bad.
    fn add(&mut self, result: TestResult, message: Option<String>) {
        let (program, mut earlier_places) = (self.programs, Vec::new());
        let is_in_package = self.is_in_package;
        if let Some(known) = self.case(&result.name)
            && known.result.outcome >= result.outcome
        {
            if result.outcome != Failed
                || known.program == program
                || is_in_package
                || known.earlier_places.len() == MOST_NAMESAKES
            {
                return;
            }
            earlier_places.clone_from(&known.earlier_places);
            if !known.is_repetition() {
                earlier_places.push(known.place().to_owned());
            }
        }
        let (plain_name, index) = (result.name.clone(), self.cases.len());
        let scopes = self.by_name.entry(plain_name.clone()).or_default();
        scopes.entry(self.scope.clone()).or_default().push(index);
        let has_become_ambiguous = scopes.len() == 2 && scopes[&self.scope].len() == 1;
        let case =
            Case { result, message, plain_name: plain_name.clone(), program, earlier_places };
        self.cases.push(case);
        if has_become_ambiguous {
            self.rename_all(&plain_name);
        } else {
            self.rename(index, &self.scope.clone());
        }
    }

    /// Moves the tests of the program that has just exited into its package.
    fn assign(&mut self, package: Scope) {
        if !self.is_in_package {
            let unassigned = &self.cases[self.assigned..];
            let first =
                self.assigned + unassigned.partition_point(|case| case.program < self.programs);
            let cases = self.cases.split_off(first);
            for case in &cases {
                if let Some(scopes) = self.by_name.get_mut(&case.plain_name) {
                    scopes.entry(Scope::default()).or_default().retain(|index| *index < first);
                    scopes.retain(|_, indexes| !indexes.is_empty());
                }
            }
            let subtests = self.subtests.remove(&Scope::default()).unwrap_or_default();
            for unknown in self.packages.values_mut().filter(|package| package.is_none()) {
                *unknown = Some(package.clone());
            }
            (self.scope, self.is_in_package) = (package, true);
            for (name, outcome) in subtests {
                self.end_subtest(&name, outcome);
            }
            for Case { result, message, plain_name, .. } in cases {
                self.add(TestResult { name: plain_name.clone(), ..result }, message);
                // The package may have run before, so that the name is unambiguous after all.
                if self.by_name.get(&plain_name).is_some_and(|scopes| scopes.len() == 1) {
                    self.rename_all(&plain_name);
                }
            }
        }
        (self.scope, self.is_in_package) = (Scope::default(), false);
        self.assigned = self.cases.len();
    }

    fn end_subtest(&mut self, name: &str, outcome: TestOutcome) {
        let count: usize = self.subtests.values().map(BTreeMap::len).sum();
        if count < if outcome == Failed { 2 * MAX_SUBTESTS } else { MAX_SUBTESTS } {
            let of_scope = self.subtests.entry(self.scope.clone()).or_default();
            let worst = of_scope.entry(key(name).into_owned()).or_insert(outcome);
            *worst = outcome.max(*worst);
        }
    }

    /// A subtest's name has a scope if that of its parent has, so that it begins with the parent's.
    pub(super) fn subtests(&self) -> BTreeMap<String, TestOutcome> {
        let mut all = BTreeMap::new();
        for (scope, subtests) in &self.subtests {
            for (name, outcome) in subtests {
                let parent = name.split('/').next().and_then(|parent| self.by_name.get(parent));
                let is_ambiguous = parent.is_some_and(|scopes| scopes.len() > 1);
                let name = if is_ambiguous { scope.qualify(name) } else { name.clone() };
                let worst = all.entry(name).or_insert(*outcome);
                *worst = (*outcome).max(*worst);
            }
        }
        all
    }

    /// Gives a case its scope if other scopes have a test of its name.
    fn rename(&mut self, index: usize, scope: &Scope) {
        let case = &mut self.cases[index];
        let is_ambiguous = self.by_name[&case.plain_name].len() > 1;
        let mut scope = if is_ambiguous { scope.clone() } else { Scope::default() };
        scope.namesakes += case.earlier_places.len();
        case.result.name = scope.qualify(&case.plain_name);
    }

    fn rename_all(&mut self, name: &str) {
        for (scope, indexes) in self.by_name[name].clone() {
            for index in indexes {
                self.rename(index, &scope);
            }
        }
    }

    fn case(&mut self, name: &str) -> Option<&mut Case> {
        let at = self.by_name.get(&*key(name))?.get(&self.scope)?.last()?;
        Some(&mut self.cases[*at])
    }

    /// Fails a test of this program because of a data race. Go's own message for one lacks the source lines.
    pub(super) fn fail_for_race(&mut self, name: &str, program: usize, message: &str) {
        let cases = self.cases.iter_mut().filter(|case| case.plain_name == name);
        let Some(case) = cases.take_while(|case| case.program <= program).last() else { return };
        let is_vague = |known: &String| known.contains("race detected during execution");
        if case.result.outcome != Failed || case.message.as_ref().is_none_or(is_vague) {
            (case.result.outcome, case.message) = (Failed, Some(message.to_owned()));
        }
    }

    /// At the end of the output.
    pub(super) fn unfinished(&self) -> Vec<Unfinished> {
        let mut all = self.blamed();
        for test in &mut all {
            if let Some(Some(package)) = self.packages.get(&test.name)
                && let Some(scopes) = self.by_name.get(&test.name)
                && scopes.keys().any(|scope| scope != package)
            {
                test.name = package.qualify(&test.name);
            }
        }
        all
    }

    /// Of several tests that ran at once, none is blamed without evidence.
    fn blamed(&self) -> Vec<Unfinished> {
        let mut all = self.culprits.clone();
        if let [name] = self.suspects().collect::<Vec<_>>()[..] {
            let (name, message) = (name.clone(), self.last_words.clone());
            all.push(Unfinished { name, message, is_timeout: false });
        }
        all
    }

    /// At the end of the output, whether a test program has exited in a way that no result explains.
    pub(super) fn has_died(&self) -> bool {
        self.has_died || self.reporters > 0 || self.is_in_program || !self.running.is_empty()
    }

    pub(super) fn stopped_early(&self) -> bool {
        self.stopped_early || self.has_died() || self.omission().is_some()
    }

    pub(super) fn is_identified(&self) -> bool {
        self.stage != Stage::Unidentified
    }

    pub(super) fn is_in_program(&self) -> bool {
        self.is_in_program
    }

    pub(super) fn is_open(&self) -> bool {
        self.stage == Stage::Open
    }

    pub(super) fn evidence(&self) -> Evidence {
        self.evidence
    }

    pub(super) fn has_found_nothing(&self) -> bool {
        self.has_found_nothing
    }

    pub(super) fn writes_reports(&self) -> bool {
        self.writes_reports
    }

    pub(super) fn program(&self) -> usize {
        self.programs
    }

    /// The test that began last, of those that still run.
    pub(super) fn latest(&self) -> Option<&String> {
        self.suspects().last()
    }

    pub(super) fn running(&self) -> &[String] {
        &self.running
    }

    pub(super) fn omission(&self) -> Option<&str> {
        match &self.outstanding {
            Some(why) if self.evidence == Evidence::SomeRan => Some(why),
            _ => self.omission.as_deref(),
        }
    }

    pub(super) fn failures(&self) -> impl Iterator<Item = &Case> {
        self.cases.iter().filter(|case| case.result.outcome == Failed && !case.is_repetition())
    }

    /// Skipped tests that the runner only counted get numbers for names.
    pub(super) fn all(&self) -> impl Iterator<Item = TestResult> {
        let unnamed = 1..=self.skipped.saturating_sub(self.named_skips).min(MOST_UNNAMED);
        let unnamed = unnamed.map(|it| TestResult {
            name: format!("unnamed test {it}"),
            outcome: Skipped,
            time: None,
        });
        let cases = self.cases.iter().filter(|case| !case.is_repetition());
        cases.map(|case| case.result.clone()).chain(unnamed)
    }
}

fn key(name: &str) -> Cow<'_, str> {
    shortened(name.trim(), LONGEST_NAME)
}
