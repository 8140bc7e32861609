//! Exact runs as a [`World`].

use super::chance::Chance;
use super::environment;
use super::hidden::Visible;
use super::host::Host;
use super::inside::{Order, Task};
use super::inventory::Inventory;
use super::kernel::Kernel;
use super::machine::{self, End, Output};
use crate::process::cluster::Question;
use chaos::plan::{Plan, TargetPlan};
use chaos::world::{Batch, World, WorldKind};
use chaos_property::{Execution, Repeat, given_up};
use std::env;
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread;
use std::time::Duration;

/// Executes plans on real processes, each inside a Linux of its own, in virtual time.
pub struct Exact {
    kernel: Kernel,
    memory: PathBuf,
    /// How many machines run at a time, each on a processor of its own.
    jobs: usize,
    /// The processors that no machine uses.
    free: Mutex<Vec<usize>>,
    run_timeout: Option<Duration>,
    /// What the runs depend on.
    pub inventory: Inventory,
    /// What all runs see of the hidden directories.
    visible: Visible,
    /// Set by the first run that cannot start, and says why.
    breakdown: OnceLock<String>,
}

impl Exact {
    /// Runs as many machines at a time as the host has processors for.
    pub fn new(
        kernel: Kernel,
        host: Host,
        programs: &[PathBuf],
        run_timeout: Option<Duration>,
    ) -> Exact {
        let inventory = Inventory::of(&kernel, programs);
        let (jobs, free) = (host.processors.len(), Mutex::new(host.processors));
        let mut visible = Visible::default();
        // The guest mounts chaos itself.
        let own = env::current_exe().unwrap_or_default();
        for program in programs.iter().filter(|program| **program != own) {
            visible.add_file(program);
        }
        for directory in env::split_paths(environment::path()).chain(env::current_dir()) {
            visible.add_directory(&directory);
        }
        let (memory, breakdown) = (host.memory, OnceLock::new());
        Exact { kernel, memory, jobs, free, run_timeout, inventory, visible, breakdown }
    }

    /// Starts a machine without a plan.
    ///
    /// # Errors
    /// Why this computer cannot run machines.
    pub fn rehearse(&self) -> Result<(), String> {
        self.machine(Task::Boot, None, &|| false).map(|_| ())
    }

    /// The version of a target's program, as it prints it in a guest.
    pub fn version(&self, target: &TargetPlan) -> Option<String> {
        match self.machine(Task::Version(Box::new(target.clone())), None, &|| false) {
            Ok(output) => String::from_utf8(output?.answer).ok().filter(|text| !text.is_empty()),
            Err(why) => Some(format!("an unknown version: {why}")),
        }
    }

    fn order(&self, task: Task) -> Order {
        let (target, seed) = match &task {
            Task::Boot => (None, 0),
            Task::Version(target) => (Some(&**target), 0),
            Task::Execute(plan) => (Some(&plan.target), plan.seed),
        };
        Order {
            chance: Chance::of(seed),
            variables: environment::variables(target),
            folder: env::current_dir().unwrap_or_else(|_| PathBuf::from("/")),
            visible: self.visible(target).into_paths(),
            task,
        }
    }

    fn visible(&self, target: Option<&TargetPlan>) -> Visible {
        let mut visible = self.visible.clone();
        if let Some(target) = target {
            let variables = environment::variables(Some(target));
            visible.add_named(target, variables.iter().map(|(_, value)| value));
        }
        visible
    }

    /// Executes a plan. None if it was cancelled.
    fn run(&self, plan: &Plan, cancelled: &dyn Fn() -> bool) -> Option<Output> {
        let task = Task::Execute(Box::new(plan.clone()));
        let mut output = self.machine(task, None, cancelled).unwrap_or_else(|trouble| {
            let execution = Execution { trouble: Some(trouble), ..Execution::default() };
            Some(Output { execution, ..Output::default() })
        })?;
        self.name_hidden_path(&plan.target, &mut output.execution);
        Some(output)
    }

    /// If a cluster never served and complains of a path that only the host has, says why.
    fn name_hidden_path(&self, target: &TargetPlan, execution: &mut Execution) {
        let (None, Some(trouble)) = (execution.phases.ready, &mut execution.trouble) else {
            return;
        };
        let visible = self.visible(Some(target));
        let mut logs = execution.nodes.iter().map(|node| &node.stderr);
        if let Some(path) = logs.find_map(|log| visible.first_hidden(log)) {
            *trouble = format!(
                "exact runs hide `{}`, like most of /tmp, /run and /var/tmp: move it, or add its \
                 directory to PATH; {trouble}",
                path.display()
            );
        }
    }

    /// Executes a plan up to the moment of a question, and returns what its command prints.
    ///
    /// # Errors
    /// Why there is no answer.
    pub fn ask(&self, plan: &Plan, question: &Question) -> Result<Vec<u8>, String> {
        let task = Task::Execute(Box::new(plan.clone()));
        let answered = self.machine(task, Some(question), &|| false)?;
        let Output { execution, answer, .. } = answered.unwrap_or_default();
        match execution.trouble {
            Some(trouble) => Err(trouble),
            None if execution.phases.end < question.at => {
                Err(format!("the run is over at {}", execution.phases.end))
            }
            None => Ok(answer),
        }
    }

    /// Carries out a task in a machine. None if it was cancelled. The error says why there is no result.
    fn machine(
        &self,
        task: Task,
        question: Option<&Question>,
        cancelled: &dyn Fn() -> bool,
    ) -> Result<Option<Output>, String> {
        if is_replaced() {
            let why = || "the program chaos was replaced or deleted while it ran".to_owned();
            return Err(self.breakdown.get_or_init(why).clone());
        }
        // There are as many threads as processors, so one is free.
        let processor = self.free().pop().unwrap_or_default();
        let task = (&self.order(task), question);
        let end = machine::run(
            (&self.kernel, &self.memory, processor),
            task,
            self.run_timeout,
            cancelled,
        );
        self.free().push(processor);
        match end {
            Ok(End::Finished(output)) => Ok(Some(*output)),
            Ok(End::Cancelled) => Ok(None),
            Ok(End::TimedOut) => Err(given_up(self.run_timeout.unwrap_or_default().into())),
            Ok(End::Failed(why)) => Err(why),
            Err(error) => Err(format!("cannot start a machine: {error}")),
        }
    }

    fn free(&self) -> MutexGuard<'_, Vec<usize>> {
        self.free.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn work(&self, first: (usize, Plan), batch: &dyn Batch) {
        let mut job = Some(first);
        while let Some((number, plan)) = job {
            if let Some(output) = self.run(&plan, &|| batch.is_cancelled(number)) {
                batch.ended(number, plan, output.execution);
            }
            job = if self.breakdown.get().is_some() { None } else { batch.next() };
        }
    }
}

/// Each machine starts this program from its file, which a build or an update takes away.
fn is_replaced() -> bool {
    env::current_exe().is_ok_and(|path| !path.exists())
}

impl World for Exact {
    fn kind(&self) -> WorldKind {
        WorldKind::Exact
    }

    fn breakdown(&self) -> Option<String> {
        self.breakdown.get().cloned()
    }

    fn jobs(&self) -> usize {
        self.jobs
    }

    fn execute(&self, batch: &dyn Batch) {
        thread::scope(|scope| {
            for _ in 0..self.jobs {
                let Some(job) = batch.next() else { break };
                scope.spawn(move || self.work(job, batch));
            }
        });
    }

    fn record(&self, plan: &Plan, execution: Execution) -> Execution {
        self.record_unless(plan, execution, &|| false)
    }

    /// Executes the plan again, and notes whether the same happened and which files it depends on.
    fn record_unless(
        &self,
        plan: &Plan,
        execution: Execution,
        stop: &dyn Fn() -> bool,
    ) -> Execution {
        if execution.phases.ready.is_none() || is_replaced() {
            return execution;
        }
        let Some(again) = self.run(plan, stop) else { return execution };
        self.inventory.keep_build();
        let exact = self.inventory.record(Repeat::of(&execution, &again.execution), &again.opened);
        Execution { exact: Some(exact), ..execution }
    }
}
