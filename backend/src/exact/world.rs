//! Exact runs as a [`World`].

use super::chance::Chance;
use super::hidden::Visible;
use super::host::Host;
use super::inventory::Inventory;
use super::kernel::Kernel;
use super::limits::{self, Unfit};
use super::machine::{Machine, Stop, Watch};
use super::prefixes::{Prefix, Prefixes};
use super::protocol::{Booted, Order, Report, Run, Task, Time};
use super::root::Root;
use super::schedule::Schedule;
use super::settings::Settings;
use super::snapshots::{Cpu, Key, Snapshots};
use super::symbols::Symbols;
use super::{environment, events};
use crate::image::Store;
use crate::process::Sizes;
use crate::process::cluster::{Activity, Keys, Question, Screen};
use crate::sync::lock;
use chaos::machine_log::MachineLog;
use chaos::plan::{self, Boot, BusyLoop, ClusterSpec, Date, Plan, TargetPlan};
use chaos::story::words::span;
use chaos::world::{Batch, NOT_REPEATED, OpenedFiles, World, WorldKind};
use chaos_node::Nanos;
use chaos_property::{Execution, Repeat, given_up};
use serde_json::value::to_raw_value;
use std::collections::BTreeMap;
use std::env;
use std::io;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, OnceLock};
use std::thread;
use std::time::{Duration, Instant};

/// Executes plans on real processes, each inside a Linux of its own, in virtual time.
pub struct Exact {
    kernel: Kernel,
    snapshots: Snapshots,
    prefixes: Prefixes,
    symbols: Symbols,
    /// How many machines run at a time, each on a processor of its own.
    jobs: usize,
    /// The processors that no machine uses.
    free: Mutex<Vec<Cpu>>,
    run_timeout: Option<Duration>,
    /// What the runs depend on.
    pub inventory: Inventory,
    /// What all runs see of the hidden directories.
    visible: Visible,
    /// The files of targets with containers, by their manifests.
    roots: BTreeMap<String, Root>,
    /// Set by the first run that cannot start, and says why.
    breakdown: OnceLock<String>,
    /// Whether a run was saved, so that more probably will be. Only then are guests asked for the files that they opened.
    has_recorded: AtomicBool,
}

/// A machine that waits for a plan.
struct Started {
    machine: Machine,
    booted: Booted,
    spec: ClusterSpec,
}

/// Which other executions need the same boot.
#[derive(Clone, Copy, PartialEq, Eq)]
enum BootUse {
    /// Perhaps none, so it gets a snapshot only when another one asks for it.
    Unknown,
    /// Later runs do, so it gets a snapshot at once.
    Shared,
    /// Only second executions, which must not fork from the boot that they verify.
    Second,
}

struct First {
    execution: Execution,
    /// The plan's time of the snapshot from which it resumed, or 0.
    resumed: Nanos,
    opened: Option<OpenedFiles>,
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
        // Runs take the last one, and the host names the likeliest to be idle first.
        let free = Mutex::new(host.processors.into_iter().rev().map(Cpu::new).collect());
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
        let prefixes = Prefixes::default();
        Exact {
            kernel,
            snapshots,
            prefixes,
            symbols: Symbols::default(),
            jobs,
            free,
            run_timeout,
            inventory,
            visible,
            roots: BTreeMap::new(),
            breakdown,
            has_recorded: AtomicBool::new(false),
        }
    }

    /// Makes the images of these targets available to guests.
    ///
    /// # Errors
    /// If the cache lacks them, or cannot be written.
    pub fn with_images(mut self, targets: &[&TargetPlan]) -> io::Result<Exact> {
        for pinned in targets.iter().filter_map(|it| it.server.as_ref()?.pinned.as_ref()) {
            self.roots.insert(pinned.clone(), Root::new(&Store::open()?, pinned)?);
        }
        Ok(self)
    }

    fn root(&self, target: &TargetPlan) -> Option<&Root> {
        self.roots.get(target.server.as_ref()?.pinned.as_ref()?)
    }

    fn sizes(&self, target: &TargetPlan) -> Sizes {
        Sizes::of(target, self.root(target).map(|root| &root.manifest))
    }

    /// Checks the host's limits against what guests of these targets need.
    ///
    /// # Errors
    /// If no run could start.
    pub fn check_host(&self, targets: &[&TargetPlan]) -> Result<(), Unfit> {
        let memory = targets.iter().map(|target| self.sizes(target).memory).max();
        limits::prepare(memory.unwrap_or(Sizes::USUAL.memory))
    }

    /// Starts a machine without a plan.
    ///
    /// # Errors
    /// Why this computer cannot run machines.
    pub fn rehearse(&self) -> Result<(), String> {
        self.check_host(&[]).map_err(|error| error.to_string())?;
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

    /// Executes a plan up to a time of the run, and runs the command of a question then. The user gets each screen,
    /// and the machine stands still until they respond.
    ///
    /// # Errors
    /// Why there is no answer.
    pub fn ask(
        &self,
        plan: &Plan,
        at: Nanos,
        question: &Question,
        user: &mut dyn FnMut(&Screen) -> io::Result<Keys>,
    ) -> Result<(), String> {
        let asked = self.with_loops(plan, &|| false, |loops, cpu, watch| {
            let ((head, mut schedule), pause) = (Schedule::of(plan, None), Time(at));
            let Started { mut machine, booted, spec } =
                self.cluster(plan, BootUse::Unknown, cpu, watch)?;
            let mut report = Report::Booted(booted);
            if at < booted.at {
                drop(machine);
                (machine, report) =
                    self.start(&self.boot_order(plan, spec, pause), cpu.number, watch)?;
            }
            loop {
                report = match report {
                    Report::Booted(_) => {
                        machine.set(&Settings::of(plan, loops))?;
                        machine.exchange(&Run::new(head.clone(), plan, pause), watch)?
                    }
                    Report::Checkpoint => machine.exchange(&schedule.next(), watch)?,
                    Report::Paused => {
                        // Nothing is injected into the user's commands.
                        machine.set(&Settings::of(&head, loops))?;
                        machine.exchange(question, watch)?
                    }
                    Report::Screen(screen) => {
                        let keys =
                            user(&screen).map_err(|error| Stop::Failed(error.to_string()))?;
                        if screen.activity == Activity::Exited {
                            return Ok(());
                        }
                        machine.exchange(&keys, watch)?
                    }
                    Report::Printed(_) => return Err(out_of_turn()),
                    Report::Executed(execution) => {
                        let over = format!("the run is over after {}", span(execution.phases.end));
                        return Err(Stop::Failed(execution.trouble.unwrap_or(over)));
                    }
                };
            }
        });
        asked.map(drop)
    }

    /// Executes a plan only up to this time of the plan. None if it was cancelled.
    pub fn until(
        &self,
        plan: &Plan,
        end: Nanos,
        cancelled: &dyn Fn() -> bool,
    ) -> Option<Execution> {
        Some(self.first(plan, Some(end), BootUse::Unknown, cancelled)?.execution)
    }

    /// The first execution of a plan, which resumes from a snapshot inside an earlier run if it can. None if it was
    /// cancelled.
    fn first(
        &self,
        plan: &Plan,
        end: Option<Nanos>,
        usage: BootUse,
        cancelled: &dyn Fn() -> bool,
    ) -> Option<First> {
        let ended = self.with_loops(plan, cancelled, |loops, cpu, watch| {
            let (head, mut schedule) = Schedule::of(plan, end);
            let (run, settings) = (Run::new(head, plan, Time::NEVER), Settings::of(plan, loops));
            // These two also decide whether another cluster boots instead.
            let spec = ClusterSpec::shared(plan, &Boot::of(plan));
            let start = serde_json::to_vec(&(self.boot_order(plan, spec, Time::NEVER), &run));
            let mut prefix =
                Prefix::default().then(&start.map_err(io::Error::from)?).then(&settings.0);
            let (mut prefixes, mut inputs) = (Vec::new(), Vec::new());
            while !schedule.is_exhausted() {
                let time = schedule.time();
                let input = to_raw_value(&schedule.next()).map_err(io::Error::from)?;
                prefixes.push(prefix);
                prefix = prefix.then(input.get().as_bytes());
                inputs.push((time, input));
            }
            let shared = self.prefixes.begin(&prefixes);
            let (mut machine, mut index, mut trail, mut report);
            if let Some(resumed) = self.prefixes.resume(&prefixes, cpu) {
                (machine, index) = resumed;
                (trail, report) = (self.prefixes.trail(shared), Ok(Report::Checkpoint));
            } else {
                (machine, index) = (self.cluster(plan, usage, cpu, watch)?.machine, 0);
                machine.set(&settings)?;
                (trail, report) = (self.prefixes.trail(shared), machine.exchange(&run, watch));
            }
            let resumed = inputs.get(index).map_or(Nanos::ZERO, |(time, _)| *time);
            while let Ok(Report::Checkpoint) = report {
                trail.pass(index, &machine, self.snapshots.room(), cpu);
                report = match inputs.get(index) {
                    Some((_, input)) => machine.exchange(input, watch),
                    None => machine.exchange(&schedule.next(), watch),
                };
                index += 1;
            }
            let execution =
                report.and_then(|it| self.executed(it, (plan, loops), &mut machine, watch));
            let is_wanted = execution.is_ok() && self.has_recorded.load(Ordering::Relaxed);
            let opened = if is_wanted { machine.exchange(&(), watch).ok() } else { None };
            cpu.recycle(machine);
            Ok((execution?, (resumed, opened)))
        });
        let (execution, (resumed, opened)) = self.explained(plan, ended)?;
        Some(First { execution, resumed, opened })
    }

    /// Executes a plan from its start, on a boot of its own. Also returns the host files that it opened.
    fn second(
        &self,
        plan: &Plan,
        cancelled: &dyn Fn() -> bool,
    ) -> Option<(Execution, OpenedFiles)> {
        let ended = self.with_loops(plan, cancelled, |loops, cpu, watch| {
            let (head, mut schedule) = Schedule::of(plan, None);
            let mut machine = self.cluster(plan, BootUse::Second, cpu, watch)?.machine;
            machine.set(&Settings::of(plan, loops))?;
            let mut report = machine.exchange(&Run::new(head, plan, Time::NEVER), watch);
            while let Ok(Report::Checkpoint) = report {
                report = machine.exchange(&schedule.next(), watch);
            }
            let ended = report
                .and_then(|it| self.executed(it, (plan, loops), &mut machine, watch))
                .and_then(|it| Ok((it, machine.exchange(&(), watch)?)));
            cpu.recycle(machine);
            ended
        });
        self.explained(plan, ended)
    }

    /// The execution in a guest's last report, with the log of its kernel.
    fn executed(
        &self,
        report: Report,
        (plan, loops): (&Plan, &[BusyLoop]),
        machine: &mut Machine,
        watch: &Watch<'_>,
    ) -> Result<Execution, Stop> {
        let Report::Executed(mut execution) = report else { return Err(out_of_turn()) };
        let symbols = (!plan.target.has_containers()).then_some(&self.symbols);
        let (log, expired) = events::read(&machine.log(watch)?, symbols);
        // These have used up their time, and then ended by themselves.
        if let Some(first) = (0..loops.len()).rev().take_while(|it| expired.contains(it)).last() {
            return Err(Stop::Loop(BusyLoop { time: Nanos::ZERO, ..loops[first] }));
        }
        MachineLog { loops: loops.to_vec(), ..log }.add_to(&mut execution);
        Ok(*execution)
    }

    /// Does the work of one run, and starts again for each busy loop that it finds.
    fn with_loops<T>(
        &self,
        plan: &Plan,
        is_cancelled: &dyn Fn() -> bool,
        mut work: impl FnMut(&[BusyLoop], &mut Cpu, &Watch<'_>) -> Result<T, Stop>,
    ) -> Result<Option<T>, String> {
        let mut loops = plan::Machine::of(plan).loops.unwrap_or_default();
        self.on_cpu(is_cancelled, |cpu, watch| {
            loop {
                match work(&loops, cpu, watch) {
                    Err(Stop::Loop(found)) => {
                        loops.retain(|known| found.time > Nanos::ZERO || known.slice < found.slice);
                        loops.push(found);
                    }
                    Err(Stop::Overrun(overrun)) if !plan.target.has_containers() => {
                        return Err(Stop::Failed(overrun.explain(Some(&self.symbols))));
                    }
                    Err(Stop::OutOfMemory) if plan.target.is_test() => {
                        return Err(Stop::Failed(self.sizes(&plan.target).test_out_of_memory()));
                    }
                    Err(Stop::OutOfMemory) => {
                        return Err(Stop::Failed(self.sizes(&plan.target).out_of_memory()));
                    }
                    result => return result,
                }
            }
        })
    }

    /// A run without a result is an execution that says why.
    fn explained<T: Default>(
        &self,
        plan: &Plan,
        ended: Result<Option<(Execution, T)>, String>,
    ) -> Option<(Execution, T)> {
        let (mut execution, more) = ended.unwrap_or_else(|trouble| {
            Some((Execution { trouble: Some(trouble), ..Execution::default() }, T::default()))
        })?;
        self.name_hidden_path(&plan.target, &mut execution);
        Some((execution, more))
    }

    /// A machine that waits for this plan. If the plan's boot does not serve, the run's own seed boots another
    /// cluster. Otherwise one unlucky boot would fail all runs that share it.
    fn cluster(
        &self,
        plan: &Plan,
        usage: BootUse,
        cpu: &mut Cpu,
        watch: &Watch<'_>,
    ) -> Result<Started, Stop> {
        let is_second = usage == BootUse::Second;
        let is_shared = !is_second
            && !plan.has_startup_faults()
            && (plan.target.is_test() || usage == BootUse::Shared);
        let mut boot = Boot::of(plan);
        loop {
            let spec = ClusterSpec::shared(plan, &boot);
            let order = self.boot_order(plan, spec.clone(), Time::NEVER);
            let bytes = serde_json::to_vec(&order).map_err(io::Error::from)?;
            let (key, number) =
                (Key { workload: plan.workload.clone(), order: bytes, is_second }, cpu.number);
            let start = || match self.start(&order, number, watch)? {
                (machine, Report::Booted(booted)) => Ok((machine, booted)),
                _ => Err(out_of_turn()),
            };
            let (machine, booted) =
                self.snapshots.machine((&key, is_shared), cpu, watch, &start)?;
            self.prefixes.trim(self.snapshots.room());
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
        let root =
            order.task.target().filter(|it| it.is_self_contained()).and_then(|it| self.root(it));
        // `Host::look` has rejected an invalid limit.
        let cpu_time = limits::cpu_time(self.run_timeout.is_some()).unwrap_or_default();
        let mut machine =
            Machine::boot(&self.kernel, order, root.map(Root::path), cpu, cpu_time, watch)?;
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
            Err(Stop::Loop(_)) => Err("the guest reported a busy loop outside a run".to_owned()),
            Err(Stop::OutOfMemory) => Err("the guest ran out of memory".to_owned()),
            Err(Stop::Overrun(overrun)) => Err(overrun.explain(None)),
            Err(Stop::Failed(why)) => Err(why),
        }
    }

    fn boot_order(&self, plan: &Plan, spec: ClusterSpec, pause: Time) -> Order {
        let plan::Machine { cpus, start, ordinary_start, .. } = plan::Machine::of(plan);
        let date = Time(if plan.target.is_test() { ordinary_start } else { start }.since_1970());
        Order { cpus, date, ..self.order(Task::Boot(Box::new(spec), pause)) }
    }

    fn order(&self, task: Task) -> Order {
        let (target, seed) =
            (task.target(), if let Task::Boot(spec, _) = &task { spec.seed } else { 0 });
        let sees_host = !target.is_some_and(TargetPlan::is_self_contained);
        Order {
            chance: Chance::of(seed),
            cpus: 1,
            memory: target.map_or(Sizes::USUAL, |it| self.sizes(it)).memory,
            date: Time(Date::UNNAMED.since_1970()),
            variables: environment::variables(target),
            folder: env::current_dir().ok().filter(|_| sees_host).unwrap_or_else(|| "/".into()),
            visible: if sees_host { self.visible(target).into_paths() } else { Vec::new() },
            images: target.filter(|_| sees_host).and_then(|it| self.root(it)).map(Root::images),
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
        let trouble = execution.trouble.as_mut().filter(|_| !target.has_containers());
        let (None, Some(trouble)) = (execution.phases.ready, trouble) else {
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
        lock(&self.free)
    }

    /// Adds what an execution depends on.
    fn with_inputs(
        &self,
        plan: &Plan,
        execution: Execution,
        repeat: Repeat,
        mut opened: OpenedFiles,
    ) -> Execution {
        // The manifest pins these.
        let root = self.root(&plan.target).and_then(|root| root.path().canonicalize().ok());
        let is_image = |path: &PathBuf| root.as_ref().is_some_and(|root| path.starts_with(root));
        opened.retain(|path| !plan.target.is_self_contained() && !is_image(path));
        self.inventory.keep_build();
        let exact = self.inventory.record(repeat, &opened);
        Execution { exact: Some(exact), ..execution }
    }

    fn work(&self, first: (usize, Plan), batch: &dyn Batch) {
        let mut job = Some(first);
        while let Some((number, plan)) = job {
            let usage = if batch.shares_boot(&plan) { BootUse::Shared } else { BootUse::Unknown };
            if let Some(first) = self.first(&plan, None, usage, &|| batch.is_cancelled(number)) {
                let plan = plan.with_loops(MachineLog::of(&first.execution).loops);
                if first.resumed > Nanos::ZERO {
                    batch.resumed(number);
                }
                match first.opened {
                    Some(opened) => batch.ended_with_files(number, plan, first.execution, opened),
                    None => batch.ended(number, plan, first.execution),
                }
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

    fn boot_work(&self, plan: &Plan, stop: &dyn Fn() -> bool) -> Option<u64> {
        let booted = self.on_cpu(stop, |cpu, watch| {
            // The first run will find the snapshot.
            let Started { machine, booted, .. } =
                self.cluster(plan, BootUse::Shared, cpu, watch)?;
            cpu.recycle(machine);
            Ok(booted)
        });
        booted.ok().flatten().filter(|it| it.serves).map(|it| it.work)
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
        let Some((again, opened)) = self.second(plan, stop) else { return execution };
        self.has_recorded.store(true, Ordering::Relaxed);
        let repeat = Repeat::of(&execution, &again);
        self.with_inputs(plan, execution, repeat, opened)
    }

    fn record_once(&self, plan: &Plan, mut execution: Execution, opened: OpenedFiles) -> Execution {
        execution.reached.insert(NOT_REPEATED.to_owned());
        self.with_inputs(plan, execution, Repeat::Alike, opened)
    }
}
