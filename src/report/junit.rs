//! A campaign as JUnit XML, which every CI server reads.
//!
//! A test suite is a workload, and a test case is one of its properties, so names stay the same from one
//! campaign to the next. A failing test of the user's, or a second finding of a property, is another test case, named by
//! its kind or its id. Each new finding is one failure. An accepted finding is skipped, and so is a property that was only
//! violated as a consequence. Unknown is an error, never a success, and so is an incomplete campaign. The output of a suite
//! lists its diagnostics and its times to recover.

use super::{file, night, recoveries, words};
use crate::record::{
    CampaignEnd, CampaignEvent, Expectation, Finding, Reported, Sink, State, Verdicts,
    WorkloadStart,
};
use chaos::check::Verdict;
use chaos::diagnostic::{Diagnostic, Severity};
use chaos::plan::Property;
use chaos::text;
use quick_junit::{NonSuccessKind, Report, TestCase, TestCaseStatus, TestSuite};
use std::collections::BTreeSet;
use std::io;
use std::path::PathBuf;

#[derive(Clone, Debug)]
pub struct JunitFile {
    path: PathBuf,
}

impl JunitFile {
    pub fn new(path: PathBuf) -> JunitFile {
        JunitFile { path }
    }
}

impl Sink for JunitFile {
    fn event(&mut self, event: &CampaignEvent) -> io::Result<()> {
        let CampaignEvent::Ended(end) = event else { return Ok(()) };
        let report = report(end);
        let write = |out: &mut dyn io::Write| report.serialize(out).map_err(io::Error::other);
        Ok(file::write_output(&self.path, file::SHARED, write)
            .map_err(file::refused(&self.path))?)
    }
}

fn report(end: &CampaignEnd) -> Report {
    let mut report = Report::new(text::one_line(&end.start.workload).as_ref());
    report.set_time(end.elapsed.into());
    report.add_test_suites(end.start.workloads.iter().map(|workload| suite(end, workload)));
    report
}

fn suite(end: &CampaignEnd, workload: &WorkloadStart) -> TestSuite {
    let name = text::one_line(&workload.name);
    let mut suite = TestSuite::new(name.as_ref());
    let runs = end.runs.part(&workload.name).map_or(0, |part| part.tally.runs());
    suite.add_property(("world", text::one_line(&end.start.world).as_ref()));
    suite.add_property(("seed", end.start.seed.to_string().as_str()));
    suite.add_property(("runs", runs.to_string().as_str()));
    if end.interrupted {
        suite.add_property(("interrupted", "true"));
    }
    let mut diagnostics = end.diagnostics();
    diagnostics.retain(|reported| reported.concerns(workload));
    let line = |it| format!("{}: {}\n", words::label(it), words::diagnostic(it, end));
    let mut output = String::new();
    if let Some(own) = end.night() {
        let headline = night::headline(&own, end);
        suite.add_property(("night", headline.as_str()));
        output.extend(
            [headline].into_iter().chain(night::details(&own, end)).map(|line| line + "\n"),
        );
    }
    output.extend(diagnostics.iter().map(line));
    for recovery in recoveries::all(end).iter().filter(|it| it.workload == workload.name) {
        output += &format!("recovery from {}\n", recovery.line(end));
    }
    if !output.is_empty() {
        suite.set_system_out(output);
    }
    for mut case in cases(end, workload).into_iter().chain(diagnosed(&diagnostics, end)) {
        case.set_classname(name.as_ref());
        suite.add_test_case(case);
    }
    suite
}

fn cases(end: &CampaignEnd, workload: &WorkloadStart) -> Vec<TestCase> {
    let expectations = end.expectations();
    let expected = expectations.iter().find(|(own, _)| own.name == workload.name);
    let mut cases = Vec::new();
    let findings = end.findings_of(workload);
    let part = end.runs.part(&workload.name);
    for (property, verdicts) in part.iter().flat_map(|part| &part.properties) {
        match expected.map(|(_, expected)| *expected) {
            Some(Expectation::Met { property: met, runs }) if met == *property => {
                cases.push(met_case(*property, runs));
            }
            Some(Expectation::Missed { property: missed }) if missed == *property => {
                cases.push(missed_case(*property, verdicts.runs));
            }
            // Other violations are consequences of the expected one.
            Some(Expectation::Met { .. }) => {
                cases.push(TestCase::new(property.to_string(), TestCaseStatus::success()));
            }
            _ => cases.extend(judged(*property, verdicts, &findings, end)),
        }
    }
    for finding in &findings {
        if let State::Accepted(reason) = finding.state {
            let mut status = TestCaseStatus::skipped();
            status
                .set_message(format!("accepted: {}", text::one_line(reason)))
                .set_description(words::title(finding));
            cases.push(TestCase::new(finding.id.to_string(), status));
        }
    }
    for fixed in end.fixed().iter().filter(|it| it.workload == workload.name) {
        let mut case = TestCase::new(fixed.finding.id.to_string(), TestCaseStatus::success());
        case.set_system_out(format!(
            "fixed: {}. {}",
            fixed.verification,
            fixed.verification.scope()
        ));
        cases.push(case);
    }
    cases
}

/// A skipped case for each excluded test, and one error for all that makes the workload unknown.
fn diagnosed(diagnostics: &[Reported<'_>], end: &CampaignEnd) -> Vec<TestCase> {
    let (mut cases, mut reasons) = (Vec::new(), Vec::new());
    for reported in diagnostics {
        let message = words::diagnostic(reported, end);
        if let Diagnostic::TestExcluded { test } = &reported.diagnostic {
            let mut status = TestCaseStatus::skipped();
            status.set_message(message.as_str());
            cases.push(TestCase::new(text::one_line(test).as_ref(), status));
        }
        if reported.severity == Severity::Unknown
            || matches!(reported.diagnostic, Diagnostic::ShardsMissing { .. })
        {
            reasons.push(message);
        }
    }
    if end.interrupted && reasons.is_empty() {
        reasons.push("the campaign was interrupted before its last run".to_owned());
    }
    if let Some(first) = reasons.first() {
        let mut status = TestCaseStatus::non_success(NonSuccessKind::Error);
        status.set_type("unknown").set_message(first.as_str()).set_description(reasons.join("\n"));
        cases.push(TestCase::new("evidence", status));
    }
    cases
}

fn met_case(property: Property, runs: u64) -> TestCase {
    let mut case = TestCase::new(property.to_string(), TestCaseStatus::success());
    case.set_system_out(format!("violated in {}, as expected", words::count(runs, "run")));
    case
}

fn missed_case(property: Property, runs: u64) -> TestCase {
    let mut status = TestCaseStatus::non_success(NonSuccessKind::Failure);
    let runs = words::count(runs, "run");
    status.set_message(format!("expected to be violated, but was in none of {runs}"));
    TestCase::new(property.to_string(), status)
}

/// A case for each new finding of a property, or one for the property itself.
fn judged(
    property: Property,
    verdicts: &Verdicts,
    findings: &[Finding<'_>],
    end: &CampaignEnd,
) -> Vec<TestCase> {
    let (mut cases, mut kinds) = (Vec::new(), BTreeSet::new());
    let new = || findings.iter().filter(|it| it.state == State::New);
    for finding in new().filter(|it| it.failure.property() == Some(property)) {
        let name = match kinds.insert(&finding.failure.kind) {
            true if cases.is_empty() && property != Property::TESTS => property.to_string(),
            true => finding.failure.kind.clone().into(),
            false => finding.id.to_string(),
        };
        cases.push(TestCase::new(text::one_line(&name).as_ref(), failure(property, finding, end)));
    }
    if cases.is_empty() {
        let is_violated = |it: &&Finding<'_>| {
            matches!(it.example.verdict(property), Some(Verdict::Invalid(_)))
                && it.example.failures.is_empty()
        };
        let has_property = |member: &Finding<'_>| {
            member.consequences.contains(&property) || member.failure.property() == Some(property)
        };
        let cause = new().find(|it| it.with_variants().any(has_property) || is_violated(it));
        let status = cause.map_or_else(|| undecided(property, verdicts), consequence);
        cases.push(TestCase::new(property.to_string(), status));
    }
    cases
}

fn consequence(cause: &Finding<'_>) -> TestCaseStatus {
    let mut status = TestCaseStatus::skipped();
    status.set_message(format!("violated as a consequence of {}", cause.id));
    status.set_description(words::title(cause));
    status
}

fn undecided(property: Property, verdicts: &Verdicts) -> TestCaseStatus {
    let Some(run) = verdicts.unknown.first() else { return TestCaseStatus::success() };
    let reason = run.verdict(property).map(|verdict| match verdict {
        Verdict::Unknown(reason) => reason.as_str(),
        Verdict::Valid | Verdict::Invalid(_) => "",
    });
    let mut status = TestCaseStatus::non_success(NonSuccessKind::Error);
    status.set_type("unknown").set_message(text::one_line(reason.unwrap_or_default()).as_ref());
    status.set_description(format!(
        "unknown in {}, such as {}\nreproduce: {}",
        words::count(verdicts.unknown.runs, "run"),
        words::recorded(run, false),
        text::one_line(&run.replay),
    ));
    status
}

fn failure(property: Property, finding: &Finding<'_>, end: &CampaignEnd) -> TestCaseStatus {
    let sentence = text::one_line(finding.summary());
    let mut status = TestCaseStatus::non_success(NonSuccessKind::Failure);
    let life = end.life(finding).map_or_default(|life| format!("{}: ", night::life(life)));
    status.set_type(property.to_string()).set_message(format!("{life}{sentence}"));
    let (runs, example) =
        (words::count(finding.runs, "run"), words::recorded(finding.example, false));
    let mut words = format!(
        "{}\n{sentence}\nid: {}\n{runs}, such as {example}\n",
        words::title(finding),
        finding.id
    );
    for variant in &finding.variants {
        words += &format!("variant: {}\n", variant.id);
    }
    if let Some(folder) = finding.folder() {
        let page = end.start.out.join(folder).join(super::folder::PAGE);
        words += &format!("report: {}\n", text::one_line(&page.to_string_lossy()));
    }
    words += &format!("reproduce: {}", text::one_line(finding.replay()));
    status.set_description(words);
    status
}

#[cfg(test)]
mod tests {
    use super::JunitFile;
    use crate::record::{CampaignEnd, CampaignEvent, Sink};
    use crate::report::sample;
    use chaos::plan::Property;
    use std::fs;

    fn written(end: CampaignEnd) -> String {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("junit.xml");
        let mut file = JunitFile::new(path.clone());
        file.event(&CampaignEvent::Started(Box::new(end.start.clone()))).unwrap();
        assert!(!path.exists());
        file.event(&CampaignEvent::Ended(Box::new(end))).unwrap();
        fs::read_to_string(path).unwrap()
    }

    #[test]
    fn each_property_is_a_test_case() {
        let end = sample::campaign();
        let sentence = sample::runs(&end)[3].violation().unwrap().summary.replace('"', "&quot;");
        let properties = sample::runs(&end)[0].outcomes.len();
        let text = written(end);
        assert!(text.contains(&sentence), "{text}");
        assert!(text.contains("reproduce: chaos replay reports/raft-kv/seed-17"), "{text}");
        assert_eq!(text.matches("<testsuite ").count(), 1, "{text}");
        assert_eq!(text.matches("<testcase ").count(), properties, "{text}");
        assert_eq!(text.matches("<failure").count(), 2, "{text}");
        assert!(!text.contains("<error"), "a violation outranks an unknown:\n{text}");
    }

    #[test]
    fn unknown_is_an_error_and_no_run_is_no_success() {
        let mut end = sample::campaign();
        sample::edit(&mut end, |runs| runs.retain(|run| run.seed == 20));
        let text = written(end.clone());
        assert!(text.contains("<error ") && text.contains("type=\"unknown\""), "{text}");
        sample::edit(&mut end, Vec::clear);
        assert!(written(end).contains("no run has finished"));
    }

    #[test]
    fn an_expected_violation_is_a_success_and_its_absence_a_failure() {
        let mut end = sample::campaign();
        end.start.workloads[0].expect = Some(Property::LINEARIZABLE);
        sample::edit(&mut end, |runs| runs.retain(|run| run.seed <= 17));
        let text = written(end.clone());
        assert!(text.contains("violated in 1 run, as expected") && !text.contains("<failure"));
        sample::edit(&mut end, |runs| runs.retain(|run| run.seed < 17));
        assert!(written(end).contains("expected to be violated, but was in none of 3 runs"));
    }

    #[test]
    fn texts_of_runs_are_escaped() {
        let mut end = sample::campaign();
        let evil = "]]></failure><x>&\u{0}\u{1b}[31m\u{fffe}\n";
        end.start.workload = evil.to_owned();
        end.start.workloads[0].name = evil.to_owned();
        sample::edit(&mut end, |runs| {
            for run in runs {
                run.workload = evil.to_owned();
                sample::spoil(run, evil);
            }
        });
        let text = written(end);
        assert!(!text.contains(['\u{0}', '\u{1b}', '\u{fffe}']) && !text.contains("<x>"), "{text}");
        assert!(!text.contains("]]>"), "{text}");
    }
}
