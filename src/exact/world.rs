//! Exact runs as a [`World`].

use super::chance::Chance;
use super::environment;
use super::hidden::Visible;
use super::host::Host;
use super::inventory::Inventory;
use super::kernel::Kernel;
use super::machine::{Machine, Stop, Watch};
use super::protocol::{Booted, Order, Pause, Report, Run, Task};
use super::snapshots::{Cpu, Key, Snapshots};
use crate::process::cluster::Question;
use chaos::plan::{Boot, ClusterSpec, Plan, TargetPlan};
use chaos::world::{Batch, World, WorldKind};
use chaos_node::Nanos;
use chaos_property::{Execution, Repeat, given_up};
use std::collections::BTreeSet;
use std::env;
use std::io;
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

/// Executes plans on real processes, each inside a Linux of its own, in virtual time.
pub struct Exact {
    kernel: Kernel,
    snapshots: Snapshots,
    /// How many machines run at a time, each on a processor of its own.
    jobs: usize,
    /// The processors that no machine uses.
    free: Mutex<Vec<Cpu>>,
    run_timeout: Option<Duration>,
    /// What the runs depend on.
    pub inventory: Inventory,
    /// What all runs see of the hidden directories.
    visible: Visible,
    /// Set by the first run that cannot start, and says why.
    breakdown: OnceLock<String>,
}

/// A machine that waits for a plan.
struct Started {
    machine: Machine,
    booted: Booted,
    spec: ClusterSpec,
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
        let jobs = host.processors.len();
        let free = Mutex::new(host.processors.into_iter().map(Cpu::new).collect());
        let mut visible = Visible::default();
        // The kernel shows chaos itself as `/.chaos`.
        let own = env::current_exe().unwrap_or_default();
        for program in programs.iter().filter(|program| **program != own) {
            visible.add_file(program);
        }
        for directory in env::split_paths(environment::path()).chain(env::current_dir()) {
            visible.add_directory(&directory);
        }
        let (snapshots, breakdown) = (Snapshots::new(host.snapshots), OnceLock::new());
        Exact { kernel, snapshots, jobs, free, run_timeout, inventory, visible, breakdown }
    }

    /// Starts a machine without a plan.
    ///
    /// # Errors
    /// Why this computer cannot run machines.
    pub fn rehearse(&self) -> Result<(), String> {
        self.print(Task::Nothing).map(drop)
    }

    /// The version of a target's program, as it prints it in a guest.
    pub fn version(&self, target: &TargetPlan) -> Option<String> {
        match self.print(Task::Version(Box::new(target.clone()))) {
            Ok(printed) => String::from_utf8(printed).ok().filter(|text| !text.is_empty()),
            Err(why) => Some(format!("an unknown version: {why}")),
        }
    }

    /// What a task without a cluster prints.
    fn print(&self, task: Task) -> Result<Vec<u8>, String> {
        let order = self.order(task);
        let printed =
            self.on_cpu(&|| false, |cpu, watch| match self.start(&order, cpu.number, watch)? {
                (_, Report::Printed(printed)) => Ok(printed),
                _ => Err(out_of_turn()),
            });
        printed.map(Option::unwrap_or_default)
    }

    /// Executes a plan up to a time of the run, and returns what the command of a question prints then.
    ///
    /// # Errors
    /// Why there is no answer.
    pub fn ask(&self, plan: &Plan, at: Nanos, question: &Question) -> Result<Vec<u8>, String> {
        let pause = Pause(at);
        let printed = self.on_cpu(&|| false, |cpu, watch| {
            let Started { mut machine, booted, spec } = self.cluster(plan, false, cpu, watch)?;
            let mut report = Report::Booted(booted);
            if at < booted.at {
                drop(machine);
                (machine, report) =
                    self.start(&self.order(Task::Boot(Box::new(spec), pause)), cpu.number, watch)?;
            }
            loop {
                report = match report {
                    Report::Booted(_) => {
                        machine.exchange(&Run { plan: plan.clone(), pause }, watch)?
                    }
                    Report::Paused => machine.exchange(question, watch)?,
                    Report::Printed(printed) => return Ok(printed),
                    Report::Executed(execution) => {
                        let over = format!("the run is over at {}", execution.phases.end);
                        return Err(Stop::Failed(execution.trouble.unwrap_or(over)));
                    }
                };
            }
        });
        printed.map(Option::unwrap_or_default)
    }

    /// Executes a plan. None if it was cancelled. A second execution also returns the host files that it opened.
    fn run(
        &self,
        plan: &Plan,
        is_second: bool,
        cancelled: &dyn Fn() -> bool,
    ) -> Option<(Execution, BTreeSet<PathBuf>)> {
        let run = Run { plan: plan.clone(), pause: Pause::NEVER };
        let ended = self.on_cpu(cancelled, |cpu, watch| {
            let mut machine = self.cluster(plan, is_second, cpu, watch)?.machine;
            let ended = machine.exchange(&run, watch).and_then(|report| match report {
                Report::Executed(execution) if is_second => {
                    Ok((*execution, machine.exchange(&(), watch)?))
                }
                Report::Executed(execution) => Ok((*execution, BTreeSet::new())),
                _ => Err(out_of_turn()),
            });
            cpu.recycle(machine);
            ended
        });
        let (mut execution, opened) = ended.unwrap_or_else(|trouble| {
            Some((Execution { trouble: Some(trouble), ..Execution::default() }, BTreeSet::new()))
        })?;
        self.name_hidden_path(&plan.target, &mut execution);
        Some((execution, opened))
    }

    /// A machine that waits for this plan. If the plan's boot does not serve, the run's own seed boots another
    /// cluster. Otherwise one unlucky boot would fail all runs that share it.
    fn cluster(
        &self,
        plan: &Plan,
        is_second: bool,
        cpu: &mut Cpu,
        watch: &Watch<'_>,
    ) -> Result<Started, Stop> {
        let mut boot = Boot::of(plan);
        loop {
            let spec = ClusterSpec::shared(plan, &boot);
            let order = self.order(Task::Boot(Box::new(spec.clone()), Pause::NEVER));
            let bytes = serde_json::to_vec(&order).map_err(io::Error::from)?;
            let (key, number) =
                (Key { workload: plan.workload.clone(), order: bytes, is_second }, cpu.number);
            let start = || match self.start(&order, number, watch)? {
                (machine, Report::Booted(booted)) => Ok((machine, booted)),
                _ => Err(out_of_turn()),
            };
            let (machine, booted) = self.snapshots.machine(&key, cpu, watch, &start)?;
            if booted.serves || boot.seed == plan.seed {
                return Ok(Started { machine, booted, spec });
            }
            cpu.recycle(machine);
            boot.seed = plan.seed;
        }
    }

    /// Boots a machine from scratch, and waits for its first report.
    fn start(
        &self,
        order: &Order,
        cpu: usize,
        watch: &Watch<'_>,
    ) -> Result<(Machine, Report), Stop> {
        let mut machine = Machine::boot(&self.kernel, &order.chance, cpu, watch)?;
        let report = machine.exchange(order, watch)?;
        Ok((machine, report))
    }

    /// Does the work of one run. None if it was cancelled. The error says why there is no result.
    fn on_cpu<T>(
        &self,
        is_cancelled: &dyn Fn() -> bool,
        work: impl FnOnce(&mut Cpu, &Watch<'_>) -> Result<T, Stop>,
    ) -> Result<Option<T>, String> {
        if is_replaced() {
            let why = || "the program chaos was replaced or deleted while it ran".to_owned();
            return Err(self.breakdown.get_or_init(why).clone());
        }
        let mut cpu = self.free().pop().expect("there are as many CPUs as threads");
        let deadline = self.run_timeout.and_then(|limit| Instant::now().checked_add(limit));
        let result = work(&mut cpu, &Watch { deadline, is_cancelled });
        self.free().push(cpu);
        match result {
            Ok(result) => Ok(Some(result)),
            Err(Stop::Cancelled) => Ok(None),
            Err(Stop::TimedOut) => Err(given_up(self.run_timeout.unwrap_or_default().into())),
            Err(Stop::Failed(why)) => Err(why),
        }
    }

    fn order(&self, task: Task) -> Order {
        let (target, seed) = match &task {
            Task::Nothing => (None, 0),
            Task::Version(target) => (Some(&**target), 0),
            Task::Boot(spec, _) => (Some(&spec.target), spec.seed),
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

    fn free(&self) -> MutexGuard<'_, Vec<Cpu>> {
        self.free.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn work(&self, first: (usize, Plan), batch: &dyn Batch) {
        let mut job = Some(first);
        while let Some((number, plan)) = job {
            if let Some((execution, _)) = self.run(&plan, false, &|| batch.is_cancelled(number)) {
                batch.ended(number, plan, execution);
            }
            job = if self.breakdown.get().is_some() { None } else { batch.next() };
        }
    }
}

fn out_of_turn() -> Stop {
    Stop::Failed("the guest sent an unexpected report".to_owned())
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

    fn complete(&self, plan: Plan) -> Plan {
        Plan { boot: Some(Boot::of(&plan)), ..plan }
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
        let Some((again, opened)) = self.run(plan, true, stop) else { return execution };
        self.inventory.keep_build();
        let exact = self.inventory.record(Repeat::of(&execution, &again), &opened);
        Execution { exact: Some(exact), ..execution }
    }
}
