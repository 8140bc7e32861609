//! A campaign as one JSON document, for programs to read: `--format json`.
//!
//! Its JSON Schema is committed as `docs/report.schema.json`. An incompatible change gets a new version.

use super::checks::{Checked, checks};
use super::evidence::EvidenceReport;
use super::folder;
use super::line_coverage::CoverageReport;
use super::night::NightReport;
use super::recoveries::{self, RecoveryReport};
use super::words;
use crate::record::cases::{AssertionTotal, TestTotal};
use crate::record::{
    CampaignEnd, CampaignEvent, Cluster, Finding, Fixed, MarkCount, Recurrence, Regression,
    Reported, RunRecord, Sink, State, Tally, Tried,
};
use chaos::check::PropertyExt;
use chaos::check::PropertySchema;
use chaos::check::{Outcome, Reactions};
use chaos::diagnostic::Severity;
use chaos::experiment::verification::Verification;
use chaos::facts::notes::{Assertion, ServiceKind};
use chaos::plan::Property;
use schemars::JsonSchema;
use serde::Serialize;
use std::io::{self, Write};

const VERSION: u32 = 1;

/// Kinds of failure, and seeds of each; `runs.jsonl` has all.
const MOST: usize = 100;

pub fn schema() -> String {
    let schema = schemars::schema_for!(CampaignReport);
    format!("{:#}\n", schema.as_value())
}

pub struct Json {
    out: Box<dyn Write + Send>,
}

impl Json {
    pub fn on_stdout() -> Json {
        Json { out: Box::new(io::stdout()) }
    }
}

impl Sink for Json {
    fn event(&mut self, event: &CampaignEvent) -> io::Result<()> {
        let CampaignEvent::Ended(end) = event else { return Ok(()) };
        super::file::json(&mut self.out, &CampaignReport::of(end))?;
        self.out.flush()
    }
}

/// The result of a campaign.
#[derive(Serialize, JsonSchema)]
struct CampaignReport {
    /// The version of this format: 1.
    version: u32,
    /// The version of chaos.
    chaos: &'static str,
    /// The campaign's name.
    campaign: String,
    /// Where it ran, such as `simulation`.
    world: String,
    /// The programs under test, as they print their versions.
    versions: Vec<String>,
    /// The first seed of each workload; each further run adds 1.
    seed: u64,
    /// The folder of the results.
    out: String,
    /// `valid`, `unknown` or `invalid`; an expected violation and an accepted finding are valid.
    status: &'static str,
    /// Whether it was interrupted.
    interrupted: bool,
    /// The command that continues it, if it was interrupted.
    resume: Option<String>,
    /// With `--verify`: its verdict.
    fix: Option<crate::record::FixVerdict>,
    /// With `--verify`: what has changed since the failure.
    changes: Vec<String>,
    /// With `--verify`: what has passed and what has failed, in sentences.
    verification: Option<String>,
    /// The duration in nanoseconds.
    elapsed: u64,
    /// All runs.
    runs: Counts,
    /// The runs of each workload.
    workloads: Vec<WorkloadReport>,
    /// How much each property checked.
    checks: Vec<CheckReport>,
    /// The services that ran once, before the faults.
    jobs: Vec<String>,
    /// The services that listen on a port.
    servers: Vec<String>,
    /// The services that keep running without one.
    workers: Vec<String>,
    /// Failures by cause: new ones first, and the most frequent of those; at most 100.
    findings: Vec<FindingReport>,
    /// The findings of `regressions.jsonl` or `--verify` whose fix was verified.
    fixed: Vec<FixedReport>,
    /// Failed runs by the kind of their first violation, the most frequent first; at most 100.
    failures: Vec<FailureReport>,
    /// Unknown runs by reason; at most 100.
    unknown: Vec<UnknownReport>,
    /// The number of runs in which a node that kept running logged an exception or a crash.
    logged_errors: u64,
    /// The text of the diagnostics that are warnings, unless the workload allows them.
    warnings: Vec<String>,
    /// Missing evidence, warnings and notes, the most severe first.
    diagnostics: Vec<DiagnosticReport>,
    /// The times to recover by fault and service, the slowest first.
    recovery: Vec<RecoveryReport>,
    /// What the system went through in all runs. Simulated runs do not count.
    reactions: Reactions,
    /// How much of the sweep is done, such as `3 of 33 single outages`.
    sweep: Option<String>,
    /// The rare paths that targets mark, and how many runs reached them.
    marks: Vec<MarkReport>,
    /// Known failures of `regressions.jsonl`, which were run first.
    regressions: Vec<RegressionReport>,
    /// The tests that the command of `chaos test` reported, or the commands of templates.
    tests: Vec<TestReport>,
    /// The assertions of Antithesis SDKs.
    assertions: Vec<AssertionReport>,
    /// With `--state` or `--read-state`.
    #[serde(skip_serializing_if = "Option::is_none")]
    night: Option<NightReport>,
    /// With `--coverage`.
    #[serde(skip_serializing_if = "Option::is_none")]
    coverage: Option<CoverageReport>,
}

/// Something that limits the verdict, or explains it.
#[derive(Serialize, JsonSchema)]
struct DiagnosticReport {
    /// A stable name, such as `fault-left-out`.
    code: &'static str,
    /// `unknown`, `warning` or `note`. A denied warning is `unknown`, and an allowed one a `note`.
    severity: &'static str,
    /// Null if it is about the whole campaign.
    workload: Option<String>,
    message: String,
    fix: &'static str,
    /// The values in the message by name, or null.
    facts: serde_json::Value,
    /// The command that repeats a run that shows it.
    replay: Option<String>,
}

/// A property in all runs.
#[derive(Serialize, JsonSchema)]
struct CheckReport {
    #[schemars(with = "PropertySchema")]
    property: Property,
    checked: u64,
    /// What `checked` counts, such as `operation`.
    unit: &'static str,
}

/// A test, with its numbers of runs.
#[derive(Serialize, JsonSchema)]
struct TestReport {
    name: String,
    passed: u64,
    failed: u64,
    skipped: u64,
}

/// An assertion.
#[derive(Serialize, JsonSchema)]
struct AssertionReport {
    message: String,
    /// `always`, `always-or-unreachable`, `sometimes`, `reachable` or `unreachable`.
    kind: &'static str,
    /// `file:line`, or empty.
    location: String,
    /// The number of runs in which it was true, or reached as it should be.
    held: u64,
    /// The number of runs that violated it.
    failed: u64,
    /// Whether it should have held in some run, and neither held nor failed.
    missed: bool,
}

/// Runs by result.
#[derive(Default, Serialize, JsonSchema)]
struct Counts {
    valid: u64,
    invalid: u64,
    unknown: u64,
}

/// A workload of the campaign.
#[derive(Serialize, JsonSchema)]
struct WorkloadReport {
    name: String,
    /// The property that the workload is expected to violate.
    #[schemars(with = "Option<PropertySchema>")]
    expect: Option<Property>,
    /// Why it is unknown although its runs are valid.
    #[serde(skip_serializing_if = "Option::is_none")]
    untested: Option<String>,
    runs: Counts,
}

/// The failures of a workload that have one cause.
#[derive(Serialize, JsonSchema)]
struct FindingReport {
    /// The same for other seeds and builds. The key `accept` takes it.
    id: String,
    /// Whether the id may name faults that the failure does not need.
    provisional: bool,
    title: String,
    /// `new`, `accepted` or `expected`.
    state: &'static str,
    /// Why it is accepted.
    reason: Option<String>,
    workload: String,
    property: String,
    /// The properties that its runs violated as a consequence.
    #[schemars(with = "Vec<PropertySchema>")]
    consequences: Vec<Property>,
    /// The violation of its counterexample in a sentence.
    sentence: String,
    /// The number of runs.
    runs: u64,
    /// The run from which the counterexample was made.
    seed: u64,
    /// The folder of the counterexample, below `out`.
    folder: Option<String>,
    /// The command that reproduces it.
    replay: String,
    /// The command that verifies a fix, if it was shrunk.
    verify: Option<String>,
    /// Its counterexample as the `steps` of a workload, in lines of YAML, if that is a script.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    steps: Vec<String>,
    /// What it needs besides its steps, how reliably it fails, and what its control showed.
    remarks: Vec<String>,
    /// Null if it has no folder. `chaos logs RUN --format json` prints it for each violation of a saved run.
    evidence: Option<EvidenceReport>,
    /// Probably the same bug, noticed in other ways. Accepting `id` does not accept them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    variants: Vec<FindingReport>,
}

/// A finding that no longer occurs.
#[derive(Serialize, JsonSchema)]
struct FixedReport {
    id: String,
    title: String,
    workload: String,
    verification: Verification,
    /// The percentage of schedules that may still fail, with 95 % confidence.
    possible_percent: u64,
}

/// Failures of one kind.
#[derive(Serialize, JsonSchema)]
struct FailureReport {
    /// The property and the kind of evidence, without names and numbers.
    kind: String,
    /// The violated property.
    #[schemars(with = "PropertySchema")]
    property: Property,
    /// The violation of the example in a sentence.
    sentence: String,
    /// The likely cause, if one client without faults violates the property too.
    #[serde(skip_serializing_if = "Option::is_none")]
    control: Option<String>,
    /// The number of runs.
    runs: u64,
    /// The example's workload.
    workload: String,
    /// The example's seed.
    seed: u64,
    /// The example's folder, below `out`, if it was kept.
    folder: Option<String>,
    /// The command that reproduces the example.
    replay: String,
    /// The command that reproduces the shrunk example, if it was shrunk.
    shrunk: Option<String>,
    /// What the shrunk example of an exact run needs of its machine, such as a context switch at a source line.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    cause: Vec<String>,
    /// The first 100 seeds, with their workloads.
    seeds: Vec<SeedReport>,
}

/// A run.
#[derive(Serialize, JsonSchema)]
struct SeedReport {
    workload: String,
    seed: u64,
    /// For an exact run, the `--boot` of its replay.
    #[serde(skip_serializing_if = "Option::is_none")]
    boot: Option<u64>,
}

/// Unknown runs with the same reason.
#[derive(Serialize, JsonSchema)]
struct UnknownReport {
    reason: String,
    /// The number of runs.
    runs: u64,
    /// The workload of the first run.
    workload: String,
    /// The seed of the first run.
    seed: u64,
    /// The command that reproduces the first run.
    replay: String,
}

/// A rare path in the code of a target.
#[derive(Serialize, JsonSchema)]
struct MarkReport {
    target: String,
    name: String,
    /// The number of runs that reached it.
    runs: u64,
    /// The number of all runs of the target.
    of: u64,
}

/// A known failure.
#[derive(Serialize, JsonSchema)]
struct RegressionReport {
    workload: String,
    seed: u64,
    /// The commit in which it was found.
    commit: Option<String>,
    /// The kind of the failure.
    kind: String,
    /// Its result now, such as `still fails` or `passes now`.
    now: &'static str,
    /// Whether its seed gives a different plan now.
    changed: bool,
    /// Null unless its own plan no longer shows it, so that other schedules were tried.
    verification: Option<Verification>,
}

impl CampaignReport {
    fn of(end: &CampaignEnd) -> CampaignReport {
        let start = &end.start;
        let diagnostics = end.diagnostics();
        let warnings = diagnostics.iter().filter(|it| {
            it.diagnostic.code().severity == Severity::Warning && it.severity != Severity::Note
        });
        let workload = |own: &crate::record::WorkloadStart| WorkloadReport {
            name: own.name.clone(),
            expect: own.expect,
            untested: diagnostics
                .iter()
                .find(|it| it.severity == Severity::Unknown && it.concerns(own))
                .map(|it| it.diagnostic.to_string()),
            runs: Counts::of(end.runs.part(&own.name).map(|part| &part.tally)),
        };
        let failures = end.runs.clusters();
        CampaignReport {
            version: VERSION,
            night: end.night().map(|night| NightReport::of(&night, end)),
            coverage: end.coverage.as_deref().map(CoverageReport::of),
            chaos: env!("CARGO_PKG_VERSION"),
            campaign: start.workload.clone(),
            world: start.world.clone(),
            versions: start.versions.iter().cloned().collect(),
            seed: start.seed,
            out: start.out.display().to_string(),
            status: words::status(end.status()),
            interrupted: end.interrupted,
            resume: words::resume(end),
            fix: end.fix_verdict(),
            changes: start
                .verification()
                .map_or_default(|verification| verification.changes.clone()),
            verification: end.fix_evidence(),
            elapsed: end.elapsed.0,
            runs: Counts::of(Some(&end.runs.tally)),
            workloads: start.workloads.iter().map(workload).collect(),
            findings: end.findings().iter().take(MOST).map(|found| finding(found, end)).collect(),
            fixed: end.fixed().into_iter().map(fixed).collect(),
            failures: failures.iter().take(MOST).map(|cluster| failure(cluster, end)).collect(),
            checks: checks(end).into_iter().map(check).collect(),
            jobs: end.services(ServiceKind::Job),
            servers: end.services(ServiceKind::Server),
            workers: end.services(ServiceKind::Worker),
            unknown: unknown(end),
            logged_errors: end.runs.logged_errors(),
            warnings: warnings.map(|it| words::diagnostic(it, end)).collect(),
            diagnostics: diagnostics.iter().map(diagnostic).collect(),
            recovery: recoveries::all(end),
            reactions: super::search::reactions(end),
            sweep: super::search::sweep(end),
            marks: end.marks().iter().map(mark).collect(),
            regressions: end.recurrences().into_iter().map(|it| regression(it, end)).collect(),
            tests: end.runs.cases.tests().into_iter().map(test).collect(),
            assertions: end.runs.cases.assertions().into_iter().map(assertion).collect(),
        }
    }
}

impl Counts {
    fn of(tally: Option<&Tally>) -> Counts {
        let Tally { valid, invalid, unknown, .. } = tally.cloned().unwrap_or_default();
        Counts { valid, invalid, unknown }
    }
}

fn evidence(finding: &Finding<'_>, end: &CampaignEnd) -> Option<EvidenceReport> {
    let saved = folder::read(&end.start.out.join(finding.folder()?)).ok()?;
    let mut violations = saved.outcomes.iter().filter_map(Outcome::violation);
    let own = violations.find(|violation| violation.property.name() == finding.id.property());
    Some(EvidenceReport::of(&saved.run(), own.or(saved.run().violation())?))
}

fn remarks(finding: &Finding<'_>) -> Vec<String> {
    let mut all = Vec::new();
    if let Some(shrunk) = finding.shrunk {
        all.extend_from_slice(&shrunk.cause);
        all.extend(words::reliability(shrunk));
        all.extend(words::drift(finding));
    }
    all.extend(finding.verify_caveat());
    all.extend(finding.control.map(words::control));
    all
}

fn finding(finding: &Finding<'_>, end: &CampaignEnd) -> FindingReport {
    FindingReport {
        id: finding.id.to_string(),
        provisional: finding.is_provisional,
        title: finding.title.to_string(),
        state: words::state(finding.state),
        reason: if let State::Accepted(reason) = finding.state {
            Some(reason.to_owned())
        } else {
            None
        },
        workload: finding.workload.name.clone(),
        property: finding.id.property().to_owned(),
        consequences: finding.consequences.iter().copied().collect(),
        sentence: finding.summary().to_owned(),
        runs: finding.runs,
        seed: finding.example.seed,
        folder: finding.folder().map(|folder| folder.display().to_string()),
        replay: finding.replay().to_owned(),
        verify: finding.verify(),
        remarks: remarks(finding),
        evidence: evidence(finding, end),
        variants: finding.variants.iter().map(|variant| self::finding(variant, end)).collect(),
        steps: finding.counterexample().map_or_default(|shrunk| shrunk.steps.clone()),
    }
}

fn fixed(Fixed { workload, finding, verification }: Fixed<'_>) -> FixedReport {
    FixedReport {
        id: finding.id.to_string(),
        title: finding.title.clone(),
        workload: workload.to_owned(),
        verification: verification.clone(),
        possible_percent: verification.possible_rate(),
    }
}

fn failure(cluster: &Cluster<'_>, end: &CampaignEnd) -> FailureReport {
    let (run, violation) = cluster.example();
    let seed = |(run, _): &(&RunRecord, _)| SeedReport {
        workload: run.workload.clone(),
        seed: run.seed,
        boot: run.boot,
    };
    FailureReport {
        kind: violation.kind().into(),
        property: violation.property,
        sentence: violation.summary.clone(),
        control: end.control(run).map(|control| control.diagnosis.cause.to_string()),
        runs: cluster.runs,
        workload: run.workload.clone(),
        seed: run.seed,
        folder: run.folder.as_ref().map(|folder| folder.display().to_string()),
        replay: run.replay.clone(),
        shrunk: end.shrunk(&violation.kind()).map(|shrunk| shrunk.replay.clone()),
        cause: end.shrunk(&violation.kind()).map_or_default(|shrunk| shrunk.cause.clone()),
        seeds: cluster.failures.iter().take(MOST).map(seed).collect(),
    }
}

fn diagnostic(reported: &Reported<'_>) -> DiagnosticReport {
    let code = reported.diagnostic.code();
    DiagnosticReport {
        code: code.name,
        severity: reported.severity.name(),
        workload: reported.workload.map(str::to_owned),
        message: reported.diagnostic.to_string(),
        fix: code.fix,
        facts: serde_json::json!(reported.diagnostic)[code.name].clone(),
        replay: reported.example.map(|run| run.replay.clone()),
    }
}

fn check((property, checked): (Property, Checked)) -> CheckReport {
    CheckReport { property, checked: checked.amount, unit: property.unit() }
}

fn test(test: &TestTotal) -> TestReport {
    TestReport {
        name: test.name.clone(),
        passed: test.passed,
        failed: test.failed,
        skipped: test.skipped,
    }
}

fn assertion(total: &AssertionTotal) -> AssertionReport {
    let Assertion { message, kind, location } = total.assertion.clone();
    let (held, failed, missed) = (total.held, total.failed, total.is_missed());
    AssertionReport { message, kind: kind.name(), location, held, failed, missed }
}

fn mark(mark: &MarkCount<'_>) -> MarkReport {
    let MarkCount { target, name, runs, of, .. } = *mark;
    MarkReport { target: target.to_owned(), name: name.to_owned(), runs, of }
}

fn regression((tried, now): (&Tried, Recurrence), end: &CampaignEnd) -> RegressionReport {
    let Regression { workload, seed, commit, kind, .. } = tried.regression.clone();
    let now = words::recurrence(tried, now);
    RegressionReport {
        workload,
        seed,
        commit,
        kind: kind.into(),
        now,
        changed: tried.changed,
        verification: end.verification(&tried.regression).cloned(),
    }
}

fn unknown(end: &CampaignEnd) -> Vec<UnknownReport> {
    let report = |(reason, (runs, first)): (&str, (u64, &RunRecord))| UnknownReport {
        reason: reason.to_owned(),
        runs,
        workload: first.workload.clone(),
        seed: first.seed,
        replay: first.replay.clone(),
    };
    end.runs.undecided().into_iter().take(MOST).map(report).collect()
}

#[cfg(test)]
mod tests {
    use super::CampaignReport;
    use crate::report::sample;

    #[test]
    fn the_document_holds_the_failures() {
        let end = sample::campaign();
        let report = serde_json::to_value(CampaignReport::of(&end)).unwrap();
        assert_eq!(report["runs"], serde_json::json!({"valid": 5, "invalid": 2, "unknown": 1}));
        assert_eq!((&report["status"], &report["version"]), (&"invalid".into(), &1.into()));
        let sentence = sample::runs(&end)[3].violation().unwrap().summary.clone();
        let failures = report["failures"].as_array().unwrap();
        let stale = failures.iter().find(|failure| failure["seed"] == 17).unwrap();
        assert_eq!(stale["sentence"], sentence.as_str());
        assert_eq!(stale["shrunk"], "chaos replay reports/raft-kv/seed-17/shrunk");
        assert_eq!(report["unknown"][0]["seed"], 20);
        let never =
            serde_json::json!({"target": "raft", "name": "quorum-lost", "runs": 0, "of": 8});
        assert_eq!(report["marks"][1], never);
    }
}
