//! Diagnostics: everything that a campaign reports besides violations.
//!
//! A [`Diagnostic`] holds facts. Its [`Code`] is stable, and gives its severity and its fix. Runs store diagnostics, and
//! workloads name their codes, so neither a code nor a field may be renamed. Messages may change freely.

use crate::allowed_loss::AllowedLoss;
use crate::limit::Limit;
use crate::property::Property;
use crate::quantities::{count, span};
use crate::stage::Stage;
use crate::world_kind::WorldKind;
use chaos_node::Nanos;
use chaos_text::text::listed;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;
use std::path::PathBuf;

/// What a diagnostic means for the exit code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    /// It is only information.
    Note,
    /// The verdict may mean less than it seems. `--deny-warnings` makes it unknown.
    Warning,
    /// Something that was asked for has no evidence, so the campaign is not valid.
    Unknown,
}

impl Severity {
    pub fn name(self) -> &'static str {
        match self {
            Severity::Note => "note",
            Severity::Warning => "warning",
            Severity::Unknown => "unknown",
        }
    }
}

/// What a campaign does with a finding after the last run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Step {
    Control,
    Needs,
    Shrinking,
    Measurement,
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Step::Control => "the control",
            Step::Needs => "the search for the needed faults",
            Step::Shrinking => "the shrinking",
            Step::Measurement => "the measurement of the failure rate",
        })
    }
}

/// How long a cluster took to serve again after a fault.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Recovery {
    pub time: Nanos,
    /// The kind of the fault.
    pub fault: String,
    /// The services or roles of its victims.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub services: BTreeSet<String>,
}

impl Recovery {
    /// `kill of db`
    pub fn cause(fault: &str, services: &BTreeSet<String>) -> String {
        let names: Vec<&str> = services.iter().map(String::as_str).collect();
        if names.is_empty() {
            fault.to_owned()
        } else {
            format!("{fault} of {}", names.join(" and "))
        }
    }

    /// The same within a sentence, where `disk` or `links` alone would not read as a fault.
    fn described(&self) -> String {
        Recovery::cause(&format!("`{}` fault", self.fault), &self.services)
    }
}

/// A kind of diagnostic.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Code {
    pub name: &'static str,
    pub severity: Severity,
    /// Its entry in the manual.
    pub meaning: &'static str,
    pub fix: &'static str,
}

/// The key that avoids or declares a refusal with this HTTP status.
fn key_for_refusal(status: Option<u16>) -> &'static str {
    match status {
        Some(300..=399 | 401 | 403) => {
            "For an expired session, add `login: true` to the steps of `setup` that log in, or let it last an hour"
        }
        Some(429 | 500..) => "For a quota, raise it",
        Some(_) => {
            "If that is right, as for a full cart, add its status to `refused` of the client"
        }
        None => "If that is right, as for a full cart, list its reason in `refusals`",
    }
}

/// Declares [`Diagnostic`] and [`CODES`], so that all parts of a diagnostic stand in one place.
macro_rules! diagnostics {
    ($(
        #[doc = $meaning:literal]
        $severity:ident $name:literal $variant:ident $({ $($(#[$attribute:meta])* $field:ident: $type:ty),+ })?
        => ($($message:tt)+), fix: $fix:literal;
    )+) => {
        #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        pub enum Diagnostic {
            $(#[doc = $meaning] #[serde(rename = $name)] $variant $({ $($(#[$attribute])* $field: $type),+ })?,)+
        }

        pub const CODES: &[Code] = &[$(
            Code { name: $name, severity: Severity::$severity, meaning: $meaning.trim_ascii(), fix: $fix },
        )+];

        impl Diagnostic {
            pub fn code(&self) -> &'static Code {
                let name = match self { $(Diagnostic::$variant { .. } => $name,)+ };
                CODES.iter().find(|code| code.name == name).expect("one list declares both")
            }
        }

        impl fmt::Display for Diagnostic {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                match self {
                    $(Diagnostic::$variant $({ $($field),+ })? => write!(f, $($message)+),)+
                }
            }
        }
    };
}

diagnostics! {
    /// No run of this workload finished.
    Unknown "no-run" NoRun
    => ("no run has finished"),
    fix: "Give the campaign more time, or run this workload by itself";

    /// A Slurm or Kubernetes job left runs undone, or `--budget` expired before a failure in `regressions.jsonl` was rerun.
    Unknown "runs-missing" RunsMissing { seed: u64 }
    => ("runs are missing, the first with seed {seed}"),
    fix: "Continue the campaign with `chaos run --resume`";

    /// A workload with random faults had two or more runs, and no fault took effect in any.
    Unknown "faults-untested" FaultsUntested
    => ("no fault took effect in any run, so the campaign has tested no fault"),
    fix: "Do more runs. If you have set a fault's timing, lower `every` or raise its `lasts`";

    /// No property was checked in any run.
    Unknown "no-checks" NoChecks
    => ("no property was checked"),
    fix: "Name a property in `checks`, or remove that key";

    /// A property in `checks` had nothing to check.
    Unknown "nothing-to-check" NothingToCheck { property: Property }
    => ("`{property}` is in `checks`, but had nothing to check in any run"),
    fix: "See `chaos help properties` for what it needs, or remove it";

    /// In every run, a finding listed in `accept` prevented a property's check.
    Unknown "masked" Masked { property: Property }
    => ("`{property}` was checked in no run, because an accepted finding came first in each"),
    fix: "Raise `-n` or change `faults` to avoid the accepted finding, or leave the property out of `checks`";

    /// In every run, the test runner stopped at a failure listed in `accept`.
    Unknown "tests-masked" TestsMasked
    => ("the runner stopped at an accepted failure in every run, so any later tests never ran"),
    fix: "Deselect the accepted test, or remove the flag that stops at the first failure";

    /// A failure resembles a finding in `accept`, but its control without that finding's faults was inconclusive.
    Unknown "acceptance-unproven" AcceptanceUnproven { id: String }
    => ("a failure may not be the accepted `{id}`, because its control without those faults was inconclusive"),
    fix: "Run the workload with `faults: []` to see why";

    /// An id in `accept` covers several different crashes.
    Unknown "accepted-id-ambiguous" AcceptedIdAmbiguous { id: String, narrower: Vec<String> }
    => ("the accepted `{id}` covers different crashes: `{}`", narrower.join("`, `")),
    fix: "Replace it in `accept` by the ids of the crashes that you accept";

    /// The mode supports none of the faults, or injecting them failed.
    Unknown "no-fault-injected" NoFaultInjected { first: String }
    => ("no fault could be injected; the first was: {first}"),
    fix: "Correct the fault, or use a mode that has it (`chaos help faults`)";

    /// Ten or more faults were due, and none found a victim.
    Unknown "no-victim" NoVictim { attempted: u64 }
    => ("none of {attempted} faults found a victim"),
    fix: "Check the faults' `victims` and `when`";

    /// A step of `setup` failed before any fault.
    Unknown "setup-failed" SetupFailed { step: usize }
    => ("step {step} of `setup` failed"),
    fix: "Correct that step. The run reports its output";

    /// The server kept responding with 401 before any fault.
    Unknown "unauthorized" Unauthorized
    => ("the server rejects the client with 401"),
    fix: "Send credentials in `headers`, or log in with `setup` (`chaos help orders`). If the server creates the account late, raise `patience`";

    /// Outside the faults, the client program exited three times in a row with the same error.
    Unknown "client-exits" ClientExits
    => ("the client program keeps exiting"),
    fix: "Correct the error that the run reports. If a request fails, the program must respond with `fail` or `info`";

    /// Outside the faults, the client program hung or printed an invalid response.
    Unknown "client-unresponsive" ClientUnresponsive
    => ("the client program does not respond as it must"),
    fix: "For each request, print and flush one line of JSON with its `id`. Print all else to standard error. Give each call a timeout";

    /// One kind of operation returned no result in any run.
    Unknown "operation-untested" OperationUntested { name: String }
    => ("no `{name}` gave a result, so it was not tested"),
    fix: "Correct the client (`-v` prints its errors), or remove the operation from `operations`";

    /// No test of your suite passed twice before the faults.
    Unknown "suite-failed" SuiteFailed
    => ("the suite fails before the faults"),
    fix: "Make the suite pass twice in a row on the running project";

    /// Your test suite passed without ever connecting to the project.
    Unknown "suite-unconnected" SuiteUnconnected
    => ("the suite made no connection to the project, so it cannot notice a fault"),
    fix: "Make the suite use `localhost` and a port that the project publishes";

    /// An operation was refused after the faults, and also in the same run without faults. Fewer operations did not help, or a login may have expired.
    Unknown "refused-without-faults" RefusedWithoutFaults { operation: String, status: Option<u16> }
    => ("`{operation}` is refused at the end of a run without faults too. {}", key_for_refusal(*status)),
    fix: "If the server should not refuse it, that is a bug";

    /// A replica never served an operation, named a leader or exchanged a packet with another node.
    Unknown "never-joined" NeverJoined { nodes: Vec<String> }
    => ("the cluster never formed: {} served nothing, and had no traffic with other nodes", listed(nodes)),
    fix: "Check the peer addresses. Let nodes retry until they have joined, or start them in order with `first_boot`. If they only start late, add `ready`";

    /// A run exceeded a lifetime, a quota or a rate limit of your system, and passed when it was repeated with less.
    Warning "limit-found" LimitFound { limit: Limit }
    => ("{limit}"),
    fix: "If your system has that limit by design, add `limit-found` to `allow_warnings`. Otherwise it is a bug, such as a leak";

    /// Too many operations had an unknown outcome to check `transfers` or `lock-liveness`.
    Warning "outcomes-unknown" OutcomesUnknown { property: Property }
    => ("`{property}` checked nothing, because each run had too many operations with an unknown outcome"),
    fix: "`-v` prints their errors. If a response means that nothing changed, list it in `refused`. \
          Otherwise raise each fault's `every`";

    /// A replica never responded to a client, led or followed.
    Warning "never-responded" NeverResponded { nodes: Vec<String> }
    => ("{} responded to no client, and may not have taken part", listed(nodes)),
    fix: "Check the replica's logs, which `--keep` saves. A standby gets this warning unless it takes over in some run";

    /// chaos wiped all nodes to test the checks, and no check noticed.
    Warning "loss-unnoticed" LossUnnoticed
    => ("a control wiped all nodes after acknowledged writes and still passed, so this workload cannot see a loss of data"),
    fix: "Keep the data in `$CHAOS_DATA`, disable the client's cache, and keep the API's default property in `checks`";

    /// No fault took effect, and the workload had only one run or has `steps`. With `no-effect` in `allow_warnings`, this warning also replaces `faults-untested`.
    Warning "no-effect" NoEffect
    => ("no fault took effect in any run"),
    fix: "With random faults, do more runs or leave out `--seed`. In `steps`, add a `wait` before the fault ends";

    /// Faults took effect, but no client or node reacted.
    Warning "faults-unnoticed" FaultsUnnoticed
    => ("no fault caused a failed request, a retry or a leader change, so failure handling was not tested"),
    fix: "Do more runs. If a fault has `lasts`, raise it above the system's timeouts, and `duration` above `lasts`";

    /// The workload has faults that kill nodes, but no run injected one.
    Warning "no-restart" NoRestart
    => ("no node was ever restarted, so recovery from a crash was not tested"),
    fix: "Do more runs with `-n`";

    /// No node ever took over from another.
    Warning "no-failover" NoFailover
    => ("no leader was ever replaced, so failover was not tested"),
    fix: "Do more runs. Remove `duration`, `every`, `lasts` and `swarm: false`, so that chaos can wait for a failover";

    /// A process on the last leader's node exited, and it may have been the leader itself.
    Warning "leader-unconfirmed" LeaderUnconfirmed
    => ("a process of the last leader has exited, so the cluster may have had no leader in the end"),
    fix: "Let its supervisor print a line that matches `steps_down` when the leader exits, or add `status`";

    /// A fault was never injected, because its `when` event never occurred, it had no victim, or its command failed. A failed command makes the campaign unknown, unless this warning is allowed.
    Warning "fault-never-injected" FaultNeverInjected { kind: String, attempts: u64, #[serde(default)] has_failed: bool }
    => ("`{kind}` was due {}, but {}", count(*attempts, "time"), if *has_failed { "never succeeded" } else { "was never injected" }),
    fix: "Check its `victims`, and remove a `when` whose event the nodes do not report. A `command` must exit with 0";

    /// No run required a bare majority of your replicas to serve after the faults.
    Warning "no-drill" NoDrill
    => ("no run needed each replica after the faults, so one that is stuck would have passed"),
    fix: "Add `drill: true` if any majority must serve, or else `drill: false`";

    /// The campaign's mode cannot inject one of the faults.
    Warning "fault-left-out" FaultLeftOut { fault: String }
    => ("left out {fault}"),
    fix: "Use a mode that has this fault (`chaos help faults`), or remove it";

    /// A fault's `lasts` exceeds the default `duration`.
    Warning "fault-cut-short" FaultCutShort { fault: String, lasts: Nanos, duration: Nanos }
    => ("`{fault}` has `lasts: {lasts}`, but all faults end after the default `duration` of {duration}"),
    fix: "Set `duration`, or remove `lasts`";

    /// A test failed before the faults, so it was not checked after them.
    Warning "test-excluded" TestExcluded { test: String }
    => ("{test} failed before the faults in at least one run, and was not checked in such runs"),
    fix: "Make it pass twice in a row, or deselect it";

    /// Tests of `chaos test` were skipped in every run.
    Warning "tests-skipped" TestsSkipped { tests: Vec<String> }
    => ("{} {} skipped in every run: {}", count(tests.len() as u64, "test"), if tests.len() == 1 { "was" } else { "were" }, quoted(tests, '`')),
    fix: "If a test needs a variable, pass it with `--env NAME`";

    /// Commands of an Antithesis test template were killed or skipped in every run.
    Warning "commands-unfinished" CommandsUnfinished { commands: Vec<String> }
    => ("these commands finished in no run: {}", quoted(commands, '`')),
    fix: "If the runs report no other cause, raise `duration` or inject fewer kills";

    /// A test command exited with 0, but reported no test.
    Warning "exit-code-only" ExitCodeOnly
    => ("no test runner reported a test, so chaos relies on the exit code"),
    fix: "Let the runner print TAP, or name its JUnit XML with `--test-results`. Otherwise use `bash -eo pipefail`, so that a script hides no failure";

    /// Antithesis assertions such as `sometimes` never held.
    Warning "assertions-missed" AssertionsMissed { messages: Vec<String> }
    => ("these assertions never held, so what they describe was not tested: {}", quoted(messages, '"')),
    fix: "Do more runs, or add the load and the faults that reach them";

    /// No write succeeded, or all reads were empty.
    Warning "nothing-read" NothingRead
    => ("no read returned anything that a client had written, so no data was checked"),
    fix: "Check that the workload writes, and reads from the same place";

    /// An invariant has `never_logged`, but the nodes printed nothing.
    Warning "nothing-logged" NothingLogged
    => ("no node printed anything, so `never_logged` had nothing to check"),
    fix: "Let the server log to standard error. If it buffers its output, add `terminal: true` to the target";

    /// A regular expression in `promises` never matched a log line.
    Warning "promise-unmatched" PromiseUnmatched { pattern: String }
    => ("no log line matched `{pattern}`, so that promise was not checked"),
    fix: "Compare the pattern with a node's log, which `--keep` saves";

    /// Messages were never delivered, but a `dequeue` with an unknown outcome may have taken them.
    Warning "losses-excused" LossesExcused { messages: u64 }
    => ("excused {} that a `dequeue` without a response may have taken", count(*messages, "lost message")),
    fix: "If the queue has acknowledgements, test it with `ack` (`chaos help clients`)";

    /// Every write was so close to a crash that `may_lose` excused its loss.
    Warning "durability-untested" DurabilityUntested { window: Nanos }
    => ("each write was followed by a crash within {window}, so `may_lose` excused all of them"),
    fix: "Lower `may_lose`, or raise the faults' `every`";

    /// Messages were lost while no fault was active, which `at_most_once` allows.
    Warning "lost-without-faults" LostWithoutFaults { messages: u64 }
    => ("lost {} while no fault was active, although earlier and later ones arrived", count(*messages, "message")),
    fix: "If only faults should lose messages, look for a consumer or a connection that stays broken";

    /// `may_lose` or `at_most_once` excuses some losses.
    Note "weaker-promise" WeakerPromise { promise: AllowedLoss, excused: u64, acknowledged: u64 }
    => ("checked: {}. {excused} of {acknowledged} {}", promise.promise(), promise.unit()),
    fix: "Remove that key to forbid all losses";

    /// Nothing checks the results of operations that the workload defines.
    Warning "operations-unchecked" OperationsUnchecked { names: Vec<String> }
    => ("nothing checks the results of {}", quoted(names, '`')),
    fix: "Add a `check` program to `invariants`";

    /// No operation of a client succeeded.
    Warning "no-success" NoSuccess
    => ("no operation succeeded"),
    fix: "Check the client against the errors in a run's history";

    /// Fewer than half of the operations succeeded.
    Warning "few-successes" FewSuccesses { percent: u64 }
    => ("only {percent} % of the operations succeeded, so this proves little"),
    fix: "If your `faults` keep the cluster down, raise `every` and lower `lasts`. If clients begin too early, add `ready`. `--keep` saves each history with its errors";

    /// The workload has no clients, tests or assertions.
    Warning "no-clients" NoClients
    => ("only crashes and health were checked, and no data"),
    fix: "To add clients, run `chaos init`, or see `chaos help compose`";

    /// A node logged an exception and kept running, or its restart policy restarted it.
    Warning "logged-errors" LoggedErrors { runs: u64, first: String }
    => ("errors in logs in {}: {first}", count(*runs, "run")),
    fix: "Handle the error, or name it in `logged_crashes: { allow: [REGEX] }`";

    /// An inconclusive run was starved of CPU time.
    Warning "overloaded" Overloaded
    => ("some runs are unknown, and they waited for a CPU"),
    fix: "Stop other programs, or run fewer clusters at once with `-j`";

    /// A cluster recovered late, but only because the machine was overloaded.
    Warning "late-under-load" LateUnderLoad
    => ("some runs recovered after their deadline while other programs or runs took the CPUs"),
    fix: "Stop other programs, run fewer clusters at once with `-j`, or use `--exact`";

    /// chaos could not make a program flush each log line, for example because it is statically linked.
    Warning "log-buffered" LogBuffered { program: String }
    => ("`{program}` may keep its output in a buffer, where the patterns for its log do not see it"),
    fix: "Add `terminal: true` to the target, and do not pipe the program's output. If the program already flushes each line, `terminal: false` silences this warning";

    /// Released locks stayed unavailable until their lease expired.
    Warning "release-ignored" ReleaseIgnored
    => ("no `release` freed its lock: only the end of a lease did"),
    fix: "Check the server's `release`, and that the client sends the right owner";

    /// After the faults, throughput was below a quarter of that in the same run without faults.
    Warning "throughput-lost" ThroughputLost { factor: u64, before: u64, after: u64, run: u64 }
    => ("after the faults of run {run} the system did {after} operations a minute, and without them {before}, which is {factor} times as many"),
    fix: "Look for workers or connections that were lost in a fault and never replaced";

    /// A worker kept a connection to a service open before the faults, and had none after them.
    Warning "connection-lost" ConnectionLost { worker: String, service: String }
    => ("`{worker}` lost its connection to `{service}` and did not reconnect, so it may be stuck"),
    fix: "Let the worker reconnect after an error or a timeout. If it only connects when it has work, add a client that gives it some";

    /// One accepted id covers crashes at different lines of a function.
    Warning "accepted-crash-varies" AcceptedCrashVaries { id: String, sites: Vec<String> }
    => ("the accepted `{id}` has covered crashes at {}", listed(sites)),
    fix: "A function or an error class is part of the id, so use a different one for each crash";

    /// An accepted crash has too little detail to identify it, such as only an exit status.
    Warning "accepted-crash-unspecific" AcceptedCrashUnspecific { id: String }
    => ("the accepted `{id}` says too little to be told from other crashes"),
    fix: "Let the program print its error or a stack trace, for Rust with `RUST_BACKTRACE=1`, and accept the new id";

    /// A failure in `regressions.jsonl` did not recur, but its test or operations never succeeded, its faults had no effect, or `--budget` expired. All but the last make the campaign unknown, unless this warning is allowed.
    Warning "fix-unverified" FixUnverified { failure: String, reason: String, #[serde(default)] is_untested: bool }
    => ("the fix of `{failure}` is not {}: {reason}", if *is_untested { "tested" } else { "verified" }),
    fix: "Restore what is missing (that test, operation or fault), or raise `--budget`. \
          If the failure no longer applies, delete it from regressions.jsonl and from the state";

    /// `chaos replay --verify` tried no new runs, because the counterexample is outside its campaign's folder.
    Warning "no-new-runs" NoNewRuns
    => ("no new runs were tried, so half a fix may have passed"),
    fix: "Verify it inside the folder of its campaign, or run a new campaign as well";

    /// While investigating one finding, chaos found and saved a different failure.
    Warning "trial-failed" TrialFailed { id: String, folder: PathBuf }
    => ("a trial showed another failure, `{id}`, and is saved in `{}`", folder.display()),
    fix: "Pass its folder to `chaos open` or `chaos shrink`";

    /// `regressions.jsonl` has failures that were found in another mode.
    Warning "regressions-skipped" RegressionsSkipped { failures: u64, world: WorldKind }
    => ("skipped {} in regressions.jsonl, found {}", count(*failures, "saved failure"), mode(*world)),
    fix: "Run the workload in that mode too";

    /// A failure in `regressions.jsonl` was not tested, because the workload has changed.
    Warning "regression-changed" RegressionChanged { seed: u64 }
    => ("the saved failure of seed {seed} was not tested, because the workload has changed"),
    fix: "Delete it from regressions.jsonl, and search for it again with `--keep-regressions`";

    /// `regressions.jsonl` has failures of a workload that no longer exists beside it.
    Warning "regressions-orphaned" RegressionsOrphaned { workload: String }
    => ("skipped the failures of `{workload}` in regressions.jsonl, because no workload has that name"),
    fix: "If the workload was renamed, change `workload` in those lines; otherwise delete them";

    /// A file of an Antithesis test template does not run.
    Warning "template-ignored" TemplateIgnored { detail: String }
    => ("{detail}"),
    fix: "See `chaos help antithesis` for the names and modes of commands";

    /// A Compose project runs differently than its file says.
    Warning "compose-differs" ComposeDiffers { detail: String }
    => ("{detail}"),
    fix: "Check whether the difference matters (`chaos help compose`)";

    /// A test command ran in real time, because there is no kernel for exact runs or its campaign has other targets.
    Warning "no-kernel" NoKernel
    => ("the tests ran in real time, so no schedule, clock or other dimension was varied, and failures will not reproduce"),
    fix: "Build the kernel with `chaos kernel`, or pass `--real-time`";

    /// A run wrote to its private copy of the working directory.
    Note "files-written" FilesWritten { path: String }
    => ("runs wrote to the working directory, for example `{path}`. Your files are unchanged, and a saved run has its own in `written/`"),
    fix: "Keep a node's data in `$CHAOS_DATA`, which disk faults reach. `--keep` saves what each run wrote";

    /// Nodes have no network namespaces, so fewer network faults work.
    Warning "no-namespaces" NoNamespaces { detail: String }
    => ("{detail}"),
    fix: "Allow user namespaces (`chaos help limits`), or use `--exact`";

    /// A Slurm or Kubernetes job may have used different programs or files than your machine.
    Warning "cluster-differs" ClusterDiffers { differences: Vec<String> }
    => ("on the cluster, {}", listed(differences)),
    fix: "Install the same files on both sides, or check that the test does not depend on them (`chaos help clusters`)";

    /// `chaos merge` did not get all shards of a campaign. It exits with 130 unless it finds a violation.
    Warning "shards-missing" ShardsMissing { detail: String }
    => ("{detail}"),
    fix: "Merge again with all shards";

    /// A stored campaign has this warning as text, without a code.
    Warning "older-release" Uncoded { text: String }
    => ("{text}"),
    fix: "Run a new campaign to get the code";

    /// Nodes were killed but never lost power, so unflushed writes survived.
    Note "fsync-untested" FsyncUntested
    => ("fsync was not tested, because a kill loses nothing that was written"),
    fix: "Add `power-cut` to `faults`, or set `default_faults: thorough`";

    /// chaos restarted a client program that exited, hung or printed an invalid response.
    Note "client-restarted" ClientRestarted { error: String }
    => ("{}", chaos_text::text::shortened(error, 300)),
    fix: "Catch that error in the client, and respond with `info` or `fail`";

    /// Clients took most of a run's CPU time (in exact runs, most of its system calls).
    Note "costly-clients" CostlyClients { percent: u64, processes: u64 }
    => ("clients took {percent} % of the CPU time of a run, in {processes} processes"),
    fix: "Lower `rate`, or keep the client running between requests, as with `console: true`";

    /// chaos could check more if the workload had the keys that this note lists.
    Note "not-checked" NotChecked { items: Vec<String> }
    => ("not checked: {}", items.join("; ")),
    fix: "Add the keys that apply to your system. If you set `checks`, list the default properties too";

    /// Some runs had too many unknown outcomes to check `transfers` or `lock-liveness`.
    Note "partly-checked" PartlyChecked { property: Property, skipped: u64, runs: u64 }
    => ("`{property}` had nothing to check in {skipped} of {runs} runs"),
    fix: "If a response means that nothing changed, list it in `refused`. Otherwise lower `duration`";

    /// chaos wiped all nodes to test the checks, but that run was inconclusive.
    Note "loss-untested" LossUntested { reason: String }
    => ("a control could not show that the checks notice a loss of data: {reason}"),
    fix: "Let nodes create their schema when they start with an empty directory";

    /// Two nodes led at once, which is allowed by default.
    Note "leader-overlap" LeaderOverlap { time: Nanos, nodes: Vec<String>, run: u64 }
    => ("the longest overlap of running leaders was {}: {} in run {run}", span(*time), nodes.join(" and ")),
    fix: "To forbid that, add `one-leader` to `checks`";

    /// An `acquire` returned false although nobody held the lock.
    Note "needless-refusal" NeedlessRefusal
    => ("a lock was refused while it was free"),
    fix: "If your locks never expire, `linearizable` in `checks` forbids such a refusal";

    /// The final reads showed all writes only when repeated.
    Note "late-convergence" LateConvergence { time: Nanos }
    => ("the nodes took up to {} after the last fault to converge", span(*time)),
    fix: "Set `settle` to enforce a limit";

    /// A failover took longer than the default of `failover`.
    Note "late-failover" LateFailover { limit: Nanos }
    => ("a failover took longer than {}, or did not happen before its fault ended", span(*limit)),
    fix: "Set `failover` to enforce a limit";

    /// While the cluster did not serve, some nodes had exited, did not listen, or had logged an error.
    Note "suspect-nodes" SuspectNodes { nodes: Vec<String> }
    => ("when a cluster did not serve, {}", nodes.join("; ")),
    fix: "Look for the cause in these nodes first";

    /// No rule of the client explains some responses, so their outcomes are unknown.
    Note "unexplained-responses" UnexplainedResponses { operations: u64, commonest: String }
    => ("no rule explains the response to {}, so the outcome is unknown; most often: {commonest}", count(*operations, "operation")),
    fix: "If a response's meaning is certain, add it to `ok`, `missing`, `redirect` or `refused` (`chaos help clients`)";

    /// The campaign ended before it had tried its whole list of fault situations.
    Note "situations-left" SituationsLeft { tried: u64, total: u64, runs: u64, examples: Vec<String> }
    => ("tried {tried} of {total} situations; the rest takes about {}, and includes {}", count(*runs, "run"), examples.join("; ")),
    fix: "`-n auto` without `--budget` runs until the list is done";

    /// The campaign finished its list of fault situations.
    Note "situations-tried" SituationsTried { tried: u64, total: u64, examples: Vec<String> }
    => ("tried {tried} of {total} situations{}{}", if examples.is_empty() { "" } else { "; no run reached the others, such as " }, examples.join("; ")),
    fix: "Other seeds and longer campaigns try other timings, and may find more";

    /// This note lists the most writes and bytes, and the longest outage and idle time, of any run.
    Note "amounts-tried" AmountsTried { writes: u64, #[serde(default)] megabytes: u64, outage: Nanos, idle: Nanos }
    => ("runs had up to {}", amounts(*writes, *megabytes, *outage, *idle)),
    fix: "For larger amounts, raise `-n` or `--budget`";

    /// The workload, the mode or the program rules out a part of the search.
    Note "search-limited" SearchLimited { limits: Vec<String> }
    => ("{}", limits.join("; ")),
    fix: "To search more, change the keys, the faults or the mode that this note names";

    /// chaos waited in vain for a reaction that the workload does not require, such as a failover.
    Note "reaction-missed" ReactionMissed { runs: u64, first: String }
    => ("the system did not react in {}: {first}", count(*runs, "run")),
    fix: "To require the reaction, `await` it in `steps`. With clients, you can instead set `failover` and add `availability` to `checks`";

    /// A recovery took longer than 3 s, or 30 s with containers.
    Note "late-recovery" LateRecovery { slowest: Recovery }
    => ("served again {} after the {} ended", span(slowest.time), slowest.described()),
    fix: "Set `recovery` to enforce a limit";

    /// An exact run did not recover, so chaos advanced the date by a day and waited again.
    Note "date-advanced" DateAdvanced { stage: Stage, has_helped: bool }
    => ("{} {}", if *has_helped { "chaos had to advance the date by a day, and to wait again for" } else { "chaos advances the date by a day, and waits again for" }, stage.awaited()),
    fix: "Look for a long lease, ban or backoff, or set `recovery` to enforce a limit";

    /// Some runs stopped waiting for recovery early, because another run with the same failure never recovered.
    Note "wait-shortened" WaitShortened { limit: Nanos }
    => ("some runs stopped waiting early, because the same kind of failure lasted for all {} in another execution, in real or virtual time", span(*limit)),
    fix: "Use `--exact`, which confirms each new failure with the full wait";

    /// chaos did not finish investigating a finding, so its id, counterexample or failure rate may change.
    Note "unfinished" Unfinished { step: Step, seed: u64, error: Option<String> }
    => ("{step} of run {seed} is unfinished{}", error.as_ref().map_or(String::new(), |error| format!(": {error}"))),
    fix: "After an interruption or an error use `--resume`. If shrinking timed out, use `chaos shrink --time`";

    /// `chaos replay --verify` ignores changes to the workload, except in `target` and `accept`.
    Note "stored-workload" StoredWorkload { detail: String }
    => ("{detail}"),
    fix: "Run a new campaign to test the whole present workload";

    /// With `--real-time`, chaos only repeats a test command.
    Note "nothing-varied" NothingVaried
    => ("the tests ran in real time, so no schedule, clock or other dimension was varied, and failures will not reproduce"),
    fix: "Leave out `--real-time` to vary schedules and clocks";

    /// `chaos test -- cargo test` does not run doctests.
    Note "doctests-left-out" DoctestsLeftOut
    => ("doctests are left out, because they are compiled each time that they run"),
    fix: "Run them with `cargo test --doc`";

    /// Runs were repeated because a stall of the machine made them inconclusive.
    Note "repeated-after-stall" RepeatedAfterStall { runs: u64 }
    => ("{} had no verdict because the machine stalled, and {} executed again", count(*runs, "run"), if *runs == 1 { "was" } else { "were" }),
    fix: "If this is frequent, stop other programs or lower `-j`";

    /// A stored campaign repeated a run that recovered late, and has only the repetition.
    Note "repeated-alone" RepeatedAlone
    => ("some runs recovered late while they waited for a CPU, so they were repeated alone"),
    fix: "Run a new campaign";

    /// A test failed in every exact run, perhaps because such runs have their own kernel and no network.
    Note "always-fails" AlwaysFails { tests: Vec<String> }
    => ("{} failed in every run, so the cause may be the guest of exact runs", if tests.is_empty() { "the command".to_owned() } else { quoted(tests, '`') }),
    fix: "Compare with `chaos test --real-time -n 1 -- COMMAND`, and with your command alone";

    /// An id in `accept` also covers other failures, such as those of subtests.
    Note "accepted-id-wide" AcceptedIdWide { id: String, narrower: Vec<String> }
    => ("the accepted `{id}` is wider than today's ids; it has covered {}", quoted(narrower, '`')),
    fix: "Replace it in `accept` by the narrower ids";

    /// In a run with a violation, the nodes never communicated.
    Note "nodes-unconnected" NodesUnconnected { nodes: u16 }
    => ("the {nodes} nodes never talked to each other, but clients took them for one system"),
    fix: "For a single server write `nodes: 1`, because the default is 5. Otherwise check the addresses of their peers";

    /// No run showed a finding that the workload accepts.
    Note "accepted-not-seen" AcceptedNotSeen { id: String }
    => ("the accepted finding `{id}` did not occur"),
    fix: "If it is fixed, remove it from `accept`";

    /// The machine is busy, so the campaign starts fewer clusters at once.
    Note "throttled" Throttled { detail: String }
    => ("{detail}"),
    fix: "Stop other programs for a faster campaign";
}

impl Diagnostic {
    /// Whether it is a warning about a test that did not happen. It counts as with `--deny-warnings`.
    pub fn is_denied_by_default(&self) -> bool {
        matches!(
            self,
            Diagnostic::FaultNeverInjected { has_failed: true, .. }
                | Diagnostic::FixUnverified { is_untested: true, .. }
        )
    }

    /// Whether it is about something that the search has yet to reach. It is only a note while situations are left.
    pub fn is_unreached(&self) -> bool {
        matches!(
            self,
            Diagnostic::NoDrill
                | Diagnostic::NoFailover
                | Diagnostic::NoRestart
                | Diagnostic::FaultNeverInjected { attempts: 0, .. }
        )
    }

    /// Whether it says that a run lacks some evidence. One valid run that has the evidence makes up for that.
    pub fn needs_every_run(&self) -> bool {
        matches!(
            self,
            Diagnostic::SuiteUnconnected
                | Diagnostic::ExitCodeOnly
                | Diagnostic::NothingRead
                | Diagnostic::NothingLogged
                | Diagnostic::NeverJoined { .. }
                | Diagnostic::NeverResponded { .. }
                | Diagnostic::PromiseUnmatched { .. }
                | Diagnostic::OperationUntested { .. }
                | Diagnostic::Uncoded { .. }
        )
    }

    /// Whether a campaign reports only the greatest of its kind, such as the longest time.
    pub fn is_maximum(&self) -> bool {
        matches!(
            self,
            Diagnostic::LateRecovery { .. }
                | Diagnostic::LateConvergence { .. }
                | Diagnostic::ThroughputLost { .. }
                | Diagnostic::NodesUnconnected { .. }
                | Diagnostic::LeaderOverlap { .. }
                | Diagnostic::ClientRestarted { .. }
                | Diagnostic::CostlyClients { .. }
                | Diagnostic::SuspectNodes { .. }
        )
    }

    /// Its message and its fix.
    pub fn with_fix(&self) -> String {
        format!("{}. {}", self.to_string().trim_end_matches('.'), self.code().fix)
    }
}

fn quoted(names: &[String], quote: char) -> String {
    listed(&names.iter().map(|name| format!("{quote}{name}{quote}")).collect::<Vec<_>>())
}

fn mode(world: WorldKind) -> &'static str {
    match world {
        WorldKind::Sim => "with `--sim`",
        WorldKind::Exact => "with `--exact`",
        WorldKind::Processes => "in real time",
    }
}

/// Those that are not zero.
fn amounts(writes: u64, megabytes: u64, outage: Nanos, idle: Nanos) -> String {
    let time =
        |time: Nanos, what| (time > Nanos::ZERO).then(|| format!("{} of {what}", span(time)));
    let writes = (writes > 0).then(|| count(writes, "write"));
    let bytes = (megabytes > 0).then(|| format!("{megabytes} MB"));
    let all = [writes, bytes, time(outage, "outage"), time(idle, "idle time")];
    Vec::from_iter(all.into_iter().flatten()).join(", ")
}

#[cfg(test)]
mod tests {
    use super::{CODES, Diagnostic};
    use std::collections::BTreeSet;

    #[test]
    fn a_diagnostic_is_stored_under_its_unique_code() {
        assert_eq!(BTreeSet::from_iter(CODES.iter().map(|code| code.name)).len(), CODES.len());
        let stored = r#"["no-run",{"setup-failed":{"step":2}}]"#;
        let all: Vec<Diagnostic> = serde_json::from_str(stored).unwrap();
        assert_eq!(all, [Diagnostic::NoRun, Diagnostic::SetupFailed { step: 2 }]);
        assert_eq!(all[1].code().name, "setup-failed");
    }

    #[test]
    fn unfinished_trials_name_their_error_if_one_was_stored() {
        for (field, end) in [("", "unfinished"), (r#","error":"no guest""#, "unfinished: no guest")]
        {
            let stored = format!(r#"{{"unfinished":{{"step":"shrinking","seed":1{field}}}}}"#);
            let message = serde_json::from_str::<Diagnostic>(&stored).unwrap().to_string();
            assert!(message.ends_with(end), "{message}");
        }
    }
}
