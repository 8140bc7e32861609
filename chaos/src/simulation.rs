//! Simulated runs in a unit test.

use crate::check::{Outcome, Property, Status, Verdict, Violation, check, foremost, noticed};
use crate::diagnostic::Diagnostic;
use crate::experiment::WorkBudget;
use crate::explanation::{Run, counterexample_size, words};
use crate::plan::Plan;
use crate::search::simulated_scripts;
use crate::seeds::{FILE, Seeds};
use crate::shrink::{Deadline, Interrupt, Trials, shrink};
use crate::targets::Targets;
use crate::workload::{Workload, draw, load};
use crate::world::WorldKind;
use crate::world::sim::{Simulator, execute_recorded};
use chaos_checker::Budget;
use chaos_node::Target;
use chaos_property::{Definition, Execution};
use chaos_story::Story;
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use std::{env, fs, thread};

/// The longest time for shrinking a failure. An unoptimized build may need that long for its budget of work.
const SHRINKING: Duration = Duration::from_secs(60);
/// The seeds are followed by one run with a generated script for each so many of them.
const SEEDS_PER_SCRIPT: usize = 8;

/// Tests a system in simulated clusters: see [`Simulation`].
pub fn sim(target: &'static dyn Target) -> Simulation {
    Simulation {
        target,
        workload: Source::Text(String::new()),
        runs: 1000,
        mutant: None,
        properties: Vec::new(),
    }
}

/// Runs of a simulated cluster, each from a seed of its own.
///
/// Environment variables change all calls of [`Simulation::assert_valid`] at once: `CHAOS_SEED=17` runs
/// that seed alone, and `CHAOS_RUNS=100000` so many seeds.
#[derive(Clone)]
#[must_use = "nothing runs before `assert_valid` or `assert_violates`"]
pub struct Simulation {
    target: &'static dyn Target,
    workload: Source,
    runs: u64,
    mutant: Option<String>,
    properties: Vec<&'static Definition>,
}

#[derive(Clone)]
enum Source {
    File(PathBuf),
    Text(String),
}

impl Simulation {
    /// Describes clients, faults and checks by a workload file. Its path is relative to the package.
    /// By default there are five nodes, five clients and the usual faults.
    pub fn workload(self, file: impl AsRef<Path>) -> Simulation {
        Simulation { workload: Source::File(file.as_ref().to_owned()), ..self }
    }

    /// The same with the text of a workload: `nodes: 3`.
    pub fn yaml(self, text: &str) -> Simulation {
        Simulation { workload: Source::Text(text.to_owned()), ..self }
    }

    /// The number of runs: 1000 by default.
    pub fn runs(self, runs: u64) -> Simulation {
        Simulation { runs, ..self }
    }

    /// Switches on one of the target's [mutants](Target::mutants).
    pub fn mutant(self, name: &str) -> Simulation {
        Simulation { mutant: Some(name.to_owned()), ..self }
    }

    /// Checks a property of your own as well. It replaces a built-in property of the same name.
    ///
    /// # Panics
    /// If another of your properties has this name.
    #[track_caller]
    pub fn property(mut self, property: &'static Definition) -> Simulation {
        self.properties.retain(|known| !std::ptr::eq(*known, property));
        let name = property.name;
        let is_new = self.properties.iter().all(|known| known.name != name);
        assert!(is_new, "two properties are named `{name}`: rename one");
        self.properties.push(property);
        self
    }

    /// Executes the runs.
    ///
    /// # Panics
    /// If a run violates a property, or cannot be judged. The message tells the shortest failing story
    /// that was found, and how to repeat it.
    #[track_caller]
    pub fn assert_valid(self) {
        let mut runs = self.prepare();
        runs.only = variable("CHAOS_SEED");
        runs.runs = variable("CHAOS_RUNS").unwrap_or(runs.runs);
        assert!(runs.runs > 0, "no run proves nothing");
        let seeds = Seeds::of(runs.name());
        match runs.first_violation(&seeds) {
            None => println!("{}", runs.summary()),
            Some((plan, violation)) => {
                let (sentence, story) = runs.tell(&plan, &violation);
                let kept = match seeds.keep(plan.id.seed, &sentence) {
                    Ok(()) => format!("{FILE} keeps the seed, and later tests try it first."),
                    Err(error) => format!("{FILE} could not be written: {error}"),
                };
                let replay = replay(plan.id.seed);
                panic!("{sentence}\n\n{story}\n\n{sentence}\n{kept}\n{replay}");
            }
        }
        if let Some((seed, reason)) = runs.unknown() {
            panic!("{} has no verdict for seed {seed}: {reason}", runs.name());
        }
    }

    /// Executes the runs until one violates the property. So a test shows that a mutant, or a known
    /// weakness, is found.
    ///
    /// # Panics
    /// If no run violates it.
    #[track_caller]
    pub fn assert_violates(self, property: &str) {
        let mut runs = self.prepare();
        let property = Property::parse(property).unwrap_or_else(|mistake| panic!("{mistake}"));
        let own = runs.workload.oracle.checks.iter().find(|check| **check == property);
        runs.workload.oracle.checks = vec![*own.unwrap_or(&property)];
        match runs.first_violation(&Seeds::none()) {
            Some((plan, violation)) => println!("seed {}: {}", plan.id.seed, violation.summary),
            None => panic!("{} did not violate {property}: {}", runs.name(), runs.summary()),
        }
    }

    #[track_caller]
    fn prepare(self) -> Runs {
        Property::add(&self.properties);
        let targets = Targets::none().with(&[self.target]);
        let (name, text) = match &self.workload {
            Source::Text(text) => (self.target.name().to_owned(), text.clone()),
            Source::File(path) => match fs::read_to_string(path) {
                Ok(text) => (path.to_string_lossy().into_owned(), text),
                Err(error) => panic!("{}: {error}", path.display()),
            },
        };
        let mut workload = match load(&name, &text, &targets) {
            Ok(workload) => workload,
            Err(mistake) => panic!("{mistake}"),
        };
        // Properties are equal if their names are.
        let own: Vec<Property> =
            self.properties.iter().copied().map(Property::defined_by).collect();
        workload.oracle.checks.retain(|check| !own.contains(check));
        workload.conditions.retain(|(check, _)| !own.contains(check));
        workload.oracle.checks.extend(own);
        workload.target.mutant = self.mutant.or(workload.target.mutant);
        if let Err(mistake) = draw::plan(&workload, 0).check(&targets) {
            panic!("{mistake}");
        }
        let threads = thread::available_parallelism().map_or(1, NonZeroUsize::get);
        let (runs, only) = (self.runs, None);
        Runs { targets, workload, runs, only, threads, totals: Totals::default() }
    }
}

/// A number in the environment.
#[track_caller]
fn variable<T: FromStr>(name: &str) -> Option<T> {
    let text = env::var(name).ok()?;
    let number = text.parse().ok();
    assert!(number.is_some(), "{name}: expected a whole number, found `{text}`");
    number
}

/// Runs that are ready to start.
struct Runs {
    targets: Targets,
    workload: Workload,
    runs: u64,
    /// The only seed to run.
    only: Option<u64>,
    threads: usize,
    totals: Totals,
}

#[derive(Default)]
struct Totals {
    runs: AtomicU64,
    operations: AtomicU64,
    faults: AtomicU64,
    /// Whether the cluster [noticed] a fault in any run.
    noticed: Mutex<Option<bool>>,
    /// The first run that could not be judged, and why.
    unknown: Mutex<Option<(u64, String)>>,
}

impl Runs {
    fn name(&self) -> String {
        let (target, workload) = (&self.workload.target.name, &self.workload.name);
        if target == workload { target.clone() } else { format!("{target} with {workload}") }
    }

    /// The first plan with a violation. That is the same on any number of threads.
    fn first_violation(&self, known: &Seeds) -> Option<(Plan, Violation)> {
        let (saved, new) = match &self.only {
            Some(seed) => (std::slice::from_ref(seed), 0),
            None => (known.seeds(), self.runs as usize),
        };
        let scripts = simulated_scripts(&self.workload);
        let with_script = |seed: u64| scripts.as_ref()?(seed);
        let more = if scripts.is_some() { new / SEEDS_PER_SCRIPT } else { 0 };
        // A saved seed does not say which release sampled its faults, nor whether it had a generated script.
        let plans = |seed: &u64| {
            let mut plans: Vec<Plan> = Vec::new();
            for plan in draw::possible_plans(&self.workload, *seed).chain(with_script(*seed)) {
                plans.extend((!plans.contains(&plan)).then_some(plan));
            }
            plans
        };
        let saved: Vec<Plan> = saved.iter().flat_map(plans).collect();
        let plan = |index: usize| match saved.get(index) {
            Some(plan) => plan.clone(),
            None => {
                let seed = (index - saved.len()) as u64;
                let script = seed.checked_sub(new as u64).and_then(with_script);
                script.unwrap_or_else(|| draw::plan(&self.workload, seed))
            }
        };
        let world = self.simulator();
        let trials = Trials { world: &world, targets: &self.targets, stop: &|| false };
        let found = trials.first(saved.len() + new + more, &plan, &|plan, execution| {
            let outcomes = check(plan, execution, &Budget::default());
            self.totals.add(plan, execution, &outcomes);
            foremost(&outcomes).cloned()
        })?;
        Some((plan(found.index), found.what))
    }

    fn simulator(&self) -> Simulator<'_> {
        Simulator { targets: &self.targets, threads: self.threads, run_timeout: None }
    }

    fn unknown(&self) -> Option<(u64, String)> {
        lock(&self.totals.unknown).clone()
    }

    fn summary(&self) -> String {
        let number = |total: &AtomicU64, noun| words::count(total.load(Ordering::Relaxed), noun);
        let Totals { runs, operations, faults, .. } = &self.totals;
        let (runs, operations) = (number(runs, "run"), number(operations, "operation"));
        let faults = match faults.load(Ordering::Relaxed) {
            0 => "no fault took effect, which proves little".to_owned(),
            _ if *lock(&self.totals.noticed) == Some(false) => {
                Diagnostic::FaultsUnnoticed.with_fix()
            }
            some => format!("{} took effect", words::count(some, "fault")),
        };
        format!("{runs} and {operations}; {faults}")
    }

    /// Shrinks a failure. Returns what is wrong in a sentence, and the story.
    fn tell(&self, plan: &Plan, violation: &Violation) -> (String, String) {
        let (world, kind) = (self.simulator(), violation.kind());
        let deadline =
            Deadline::for_shrinking(&world, &WorkBudget::of_finding(0), &Interrupt::default())
                .within(Some(SHRINKING));
        let shrunk = shrink(plan, &kind, &world, &self.targets, &deadline, &mut |_| {});
        let plan = &shrunk.plan;
        let execution = &execute_recorded(plan, &self.targets);
        let outcomes = &check(plan, execution, &Budget::default());
        let summary = foremost(outcomes).map_or(&violation.summary, |shown| &shown.summary);
        let sentence = format!("{} violated {}: {summary}", self.name(), violation.property);
        let run = Run { plan, execution, outcomes, replay: "", world: WorldKind::Sim.name() };
        let story = run.violation().and_then(|shown| Story::of(&run, shown));
        let story = story.as_ref().map_or_default(chaos_story::text::lines).join("\n");
        (
            sentence,
            format!("shrunk to {}:\n\n{story}", counterexample_size(plan, execution, outcomes)),
        )
    }
}

impl Totals {
    fn add(&self, plan: &Plan, execution: &Execution, outcomes: &[Outcome]) {
        let faults = execution.faults.iter().filter(|fault| fault.effect.is_some()).count();
        self.runs.fetch_add(1, Ordering::Relaxed);
        self.operations.fetch_add(execution.history.len() as u64 / 2, Ordering::Relaxed);
        self.faults.fetch_add(faults as u64, Ordering::Relaxed);
        let noticed = noticed(plan, execution);
        let mut any = lock(&self.noticed);
        *any = noticed.max(*any);
        let unknown = outcomes.iter().find_map(|outcome| match &outcome.verdict {
            Verdict::Unknown(reason) => Some(reason),
            Verdict::Valid | Verdict::Invalid(_) => None,
        });
        let Some(reason) = unknown.filter(|_| Status::of(outcomes) == Status::Unknown) else {
            return;
        };
        let mut first = lock(&self.unknown);
        if first.as_ref().is_none_or(|(seed, _)| *seed > plan.id.seed) {
            *first = Some((plan.id.seed, reason.clone()));
        }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The command that repeats a run. Each test has a thread with its name.
fn replay(seed: u64) -> String {
    let release = if cfg!(debug_assertions) { "" } else { " --release" };
    let test = match thread::current().name() {
        None | Some("main") => String::new(),
        Some(name) => format!(" {name} -- --exact"),
    };
    format!("CHAOS_SEED={seed} cargo test{release}{test}")
}

#[cfg(test)]
mod tests {
    use super::{Diagnostic, Seeds, sim};

    fn summary(workload: &str) -> String {
        let runs = sim(&chaos_raft::Raft).yaml(workload).runs(1).prepare();
        assert!(runs.first_violation(&Seeds::none()).is_none());
        runs.summary()
    }

    #[test]
    fn only_random_faults_can_be_reported_as_unnoticed() {
        let scripted =
            summary("steps: [await-leader: { within: 5s }, kill: { nodes: [follower] }, wait: 1s]");
        assert!(scripted.ends_with("1 fault took effect"), "{scripted}");
        let short = summary("swarm: false\nfaults: [pause: { lasts: 5ms }]");
        assert!(short.ends_with(&Diagnostic::FaultsUnnoticed.with_fix()), "{short}");
    }
}
