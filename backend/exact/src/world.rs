//! The [`World`] of exact runs. It distributes the plans of a batch among the CPUs, and records the inputs on which their
//! executions depend.

mod ask;
mod boot;
mod order;
mod run;

use super::environment;
use super::host::Host;
use super::inventory::Inventory;
use super::kernel::Kernel;
use super::limits::{self, Unfit};
use super::loops::BootLoops;
use super::machine::{Stop, Watch};
use super::path::{self, Obstacle};
use super::prefixes::Prefixes;
use super::protocol::{Report, Task};
use super::root::Root;
use super::settings::Detection;
use super::snapshots::{Cpu, Snapshots};
use super::symbols::Symbols;
use boot::{BootUse, Started};
use chaos_backend_coverage::Collector;
use chaos_backend_process::Sizes;
use chaos_backend_process::Visible;
use chaos_backend_process::image::Store;
use chaos_node::Nanos;
use chaos_os::sync::lock;
use chaos_plan::facts::Recorded;
use chaos_plan::facts::capture::Capture;
use chaos_plan::facts::machine_log::MachineLog;
use chaos_plan::plan::{Boot, Plan, TargetPlan};
use chaos_property::{Repeat, given_up};
use chaos_run::driver::RunStatus;
use chaos_run::world::{Batch, OpenedFiles, World, WorldKind, on_threads};
use run::{Progress, Scope};
use std::collections::BTreeMap;
use std::env;
use std::io;
use std::ops::ControlFlow;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};
use std::time::{Duration, Instant};

/// Executes each plan on real processes inside a guest, which is a User-Mode Linux machine with virtual time.
pub struct Exact {
    kernel: Kernel,
    snapshots: Snapshots,
    prefixes: Prefixes,
    boot_loops: BootLoops,
    symbols: Symbols,
    /// How many guests run at a time, each pinned to its own CPU.
    jobs: usize,
    /// The CPUs that no guest is using.
    free: Mutex<Vec<Cpu>>,
    run_timeout: Option<Duration>,
    /// The hashes of the kernel, of chaos and of the other files on which runs depend.
    pub inventory: Inventory,
    /// The paths that guests can see inside the host's directories that are otherwise hidden from them.
    visible: Visible,
    /// The guest's root file system for each target with containers, by the digest of its manifest.
    roots: BTreeMap<String, Root>,
    /// Why no further run can start. The first run that cannot start sets it, and that ends the campaign.
    breakdown: OnceLock<String>,
    /// Whether a run has been saved. More will probably follow, so from then on each guest is asked which files it opened.
    has_recorded: AtomicBool,
    /// Collects the source lines that runs execute, if coverage was requested.
    pub coverage: Option<Arc<Collector>>,
    /// Further secrets to remove from executions, besides those that the guests know.
    pub secrets: Vec<String>,
}

impl Exact {
    /// Creates a world that runs one guest at a time on each CPU of `host`.
    pub fn new(
        kernel: Kernel,
        host: Host,
        programs: &[PathBuf],
        run_timeout: Option<Duration>,
    ) -> Exact {
        let inventory = Inventory::of(&kernel, programs);
        let jobs = host.processors.len();
        log::debug!("kernel {} on the CPUs {:?}", kernel.version, host.processors);
        // The host lists the CPU that is most likely idle first, and runs pop from the end.
        let free = Mutex::new(host.processors.into_iter().rev().map(Cpu::new).collect());
        // A guest sees chaos itself as `/.chaos`, so its path on the host can stay hidden.
        let own = env::current_exe().unwrap_or_default();
        let programs = programs.iter().filter(|program| **program != own);
        let visible = Visible::new(programs, environment::path().as_ref());
        let (snapshots, breakdown) = (Snapshots::new(host.snapshots), OnceLock::new());
        let prefixes = Prefixes::default();
        Exact {
            kernel,
            snapshots,
            prefixes,
            boot_loops: BootLoops::default(),
            symbols: Symbols::default(),
            jobs,
            free,
            run_timeout,
            inventory,
            visible,
            roots: BTreeMap::new(),
            breakdown,
            has_recorded: AtomicBool::new(false),
            coverage: None,
            secrets: Vec::new(),
        }
    }

    /// Makes the images of these targets available to guests.
    ///
    /// # Errors
    /// If the cache lacks them, or cannot be written.
    pub fn with_images(mut self, targets: &[&TargetPlan]) -> io::Result<Exact> {
        for pinned in targets.iter().filter_map(|it| it.server()?.pinned.as_ref()) {
            self.roots.insert(pinned.clone(), Root::new(&Store::open()?, pinned)?);
        }
        Ok(self)
    }

    fn root(&self, target: &TargetPlan) -> Option<&Root> {
        self.roots.get(target.server()?.pinned.as_ref()?)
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

    /// Starts a guest without a plan, to test that exact runs work. Returns why the guest cannot use the kernel's fast
    /// path, if it cannot.
    ///
    /// # Errors
    /// If this machine cannot run guests.
    pub fn rehearse(&self) -> Result<Option<Obstacle>, String> {
        self.check_host(&[]).map_err(|error| error.to_string())?;
        self.print(Task::Nothing).map(|(_, obstacle)| obstacle)
    }

    /// The version of a target's program, as it prints it in a guest.
    pub fn version(&self, target: &TargetPlan) -> Option<String> {
        match self.print(Task::Version(Box::new(target.clone()))) {
            Ok((printed, _)) => String::from_utf8(printed).ok().filter(|text| !text.is_empty()),
            Err(why) => Some(format!("an unknown version: {why}")),
        }
    }

    /// Runs a task that needs no cluster. Returns its output, and why the guest could not use the fast path, if it could
    /// not.
    fn print(&self, task: Task) -> Result<(Vec<u8>, Option<Obstacle>), String> {
        let order = self.order(task);
        let printed = self.on_cpu(&|| false, |cpu, watch| {
            match self.start(&order, &[], Detection::Off, cpu.number, watch)? {
                (machine, Report::Printed(printed)) => Ok((printed, machine.obstacle)),
                _ => Err(out_of_turn()),
            }
        });
        printed.map(Option::unwrap_or_default)
    }

    /// Calls `work` with a free CPU. If the kernel's fast path fails, the work is repeated on the ordinary path. Returns
    /// `None` if it was cancelled.
    fn on_cpu<T>(
        &self,
        is_cancelled: &dyn Fn() -> bool,
        mut work: impl FnMut(&mut Cpu, &Watch<'_>) -> Result<T, Stop>,
    ) -> Result<Option<T>, String> {
        if is_replaced() {
            let why = || "the program chaos was replaced or deleted while it ran".to_owned();
            return Err(self.breakdown.get_or_init(why).clone());
        }
        let mut cpu = self.free().pop().expect("there are as many CPUs as threads");
        let deadline = self.run_timeout.and_then(|limit| Instant::now().checked_add(limit));
        let result = work(&mut cpu, &Watch { deadline, is_cancelled, show: &|_, _| {} });
        self.free().push(cpu);
        match result {
            Ok(result) => Ok(Some(result)),
            Err(Stop::FastPathFailed) => {
                log::debug!("the fast path has failed, so all runs take the ordinary one now");
                path::avoid_fast_path();
                self.snapshots.clear();
                self.prefixes.trim(0);
                self.on_cpu(is_cancelled, work)
            }
            Err(Stop::Cancelled) => Ok(None),
            Err(Stop::TimedOut) => Err(given_up(self.run_timeout.unwrap_or_default().into())),
            Err(Stop::Loop(_)) => Err("the guest reported a busy loop outside a run".to_owned()),
            Err(Stop::OutOfMemory) => Err("the guest ran out of memory".to_owned()),
            Err(Stop::Overrun(overrun)) => Err(overrun.explain(None)),
            Err(Stop::Failed(why)) => Err(why),
        }
    }

    fn free(&self) -> MutexGuard<'_, Vec<Cpu>> {
        lock(&self.free)
    }

    /// Adds to an execution the hashes of its inputs, so that a replay can name what has changed.
    fn with_inputs(
        &self,
        plan: &Plan,
        mut execution: Recorded,
        repeat: Repeat,
        mut opened: OpenedFiles,
    ) -> Recorded {
        // The files of images need no hashes, because the manifest pins them.
        let root = self.root(&plan.target).and_then(|root| root.path().canonicalize().ok());
        let is_image = |path: &PathBuf| root.as_ref().is_some_and(|root| path.starts_with(root));
        opened.retain(|path| !plan.target.is_self_contained() && !is_image(path));
        self.inventory.keep_build();
        execution.exact = Some(self.inventory.record(repeat, &opened));
        execution
    }

    fn work(&self, number: usize, plan: Plan, batch: &dyn Batch) -> ControlFlow<()> {
        let usage =
            if batch.shares_boot(number, &plan) { BootUse::Shared } else { BootUse::Unknown };
        let reached = |time| batch.reached(number, &plan, time);
        let wants_files = |execution: &Recorded| batch.wants_files(number, &plan, execution);
        if let Some(first) = self.first(
            &plan,
            if batch.is_run(number) { Scope::Run } else { Scope::Trial },
            usage,
            &|| batch.is_cancelled(number),
            Progress {
                reached: &reached,
                show: &|status, time| batch.is_at(number, &plan, status, time),
            },
            &wants_files,
        ) {
            let plan = plan.with_loops(MachineLog::of(&first.execution).loops);
            if first.resumed > Nanos::ZERO {
                batch.resumed(number);
            }
            match first.opened {
                Some(opened) => batch.ended_with_files(number, plan, first.execution, opened),
                None => batch.ended(number, plan, first.execution),
            }
        }
        if self.breakdown.get().is_some() {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    }
}

fn out_of_turn() -> Stop {
    Stop::Failed("the guest sent an unexpected report".to_owned())
}

/// Whether the executable of chaos is gone, as after a rebuild or an update. Each guest starts chaos from that file.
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
        plan.edited(|plan| plan.exact.boot = Some(Boot::of(plan)))
    }

    fn boot_work(&self, plan: &Plan, stop: &dyn Fn() -> bool) -> Option<u64> {
        self.boot_shown(plan, stop, &|_, _| {})
    }

    fn boot_shown(
        &self,
        plan: &Plan,
        stop: &dyn Fn() -> bool,
        show: &dyn Fn(RunStatus, Nanos),
    ) -> Option<u64> {
        let booted = self.on_cpu(stop, |cpu, watch| {
            let watch = &Watch { show, ..*watch };
            // This boot leaves a snapshot, from which the first run forks.
            let Started { machine, booted, .. } =
                self.cluster(plan, BootUse::Shared, cpu, watch)?;
            cpu.recycle(machine);
            Ok(booted)
        });
        booted.ok().flatten().filter(|it| it.serves).map(|it| it.work)
    }

    fn execute(&self, batch: &dyn Batch) {
        on_threads(batch, self.jobs, &|number, plan| self.work(number, plan, batch));
    }

    fn record(&self, plan: &Plan, execution: Recorded) -> Recorded {
        self.record_unless(plan, execution, &|| false)
    }

    fn record_unless(&self, plan: &Plan, execution: Recorded, stop: &dyn Fn() -> bool) -> Recorded {
        self.record_shown(plan, execution, stop, &|_, _| {})
    }

    /// Executes the plan a second time, and records whether it reproduces, which files it opens, and its packets.
    fn record_shown(
        &self,
        plan: &Plan,
        mut execution: Recorded,
        stop: &dyn Fn() -> bool,
        show: &dyn Fn(RunStatus, Nanos),
    ) -> Recorded {
        if execution.phases.ready.is_none() || execution.facts.is_recorded || is_replaced() {
            return execution;
        }
        let Some((again, (opened, recording))) = self.second(plan, stop, show) else {
            return execution;
        };
        self.has_recorded.store(true, Ordering::Relaxed);
        // Discard the packets of an earlier recording, so that the comparison ignores them.
        Capture::take(&mut execution);
        let repeat = execution.compare(&again);
        // If the second execution differs, its packets would not match the trace.
        if repeat == Repeat::Alike {
            recording.add_to(&mut execution, &self.secrets);
        }
        self.with_inputs(plan, execution, repeat, opened)
    }

    /// The plan reproduces if both executions are equal, or at least until their faults end if one has waited longer.
    fn record_longer(
        &self,
        plan: &Plan,
        shorter: &Recorded,
        show: &dyn Fn(RunStatus, Nanos),
    ) -> Option<Recorded> {
        let (mut whole, (opened, recording)) = self.second(plan, &|| false, show)?;
        let is_alike = match whole.phases.end == shorter.phases.end {
            true => shorter.compare(&whole) == Repeat::Alike,
            false => whole.begins_like(shorter),
        };
        if !is_alike {
            return Some(whole);
        }
        recording.add_to(&mut whole, &self.secrets);
        whole.facts.is_recorded = true;
        Some(self.with_inputs(plan, whole, Repeat::Alike, opened))
    }

    fn record_once(&self, plan: &Plan, mut execution: Recorded, opened: OpenedFiles) -> Recorded {
        execution.facts.is_unrepeated = true;
        self.with_inputs(plan, execution, Repeat::Alike, opened)
    }
}
