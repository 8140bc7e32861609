//! One execution of a plan in a guest: the first, which may resume from a checkpoint, or the second, which verifies it.

use super::boot::BootUse;
use super::{Exact, out_of_turn};
use crate::machine::{Machine, Stop, Watch};
use crate::prefixes::Prefix;
use crate::protocol::{Report, Run, Time};
use crate::schedule::Schedule;
use crate::settings::Settings;
use crate::snapshots::Cpu;
use crate::{events, loops};
use chaos_backend_process::Recording;
use chaos_node::Nanos;
use chaos_plan::facts::Recorded;
use chaos_plan::facts::machine_log::MachineLog;
use chaos_plan::plan::{self, Boot, BusyLoop, ClusterSpec, Plan};
use chaos_run::driver::RunStatus;
use chaos_run::world::OpenedFiles;
use std::io;
use std::sync::atomic::Ordering;

pub(super) struct First {
    pub(super) execution: Recorded,
    /// The plan's time of the snapshot from which it resumed, or 0.
    pub(super) resumed: Nanos,
    pub(super) opened: Option<OpenedFiles>,
}

/// What an execution is for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    /// Only these count towards coverage.
    Run,
    Trial,
    /// A trial up to this time of the plan.
    Until(Nanos),
}

/// Who follows an execution: by the time of its plan, and by its status.
#[derive(Clone, Copy)]
pub(super) struct Progress<'a> {
    pub(super) reached: &'a dyn Fn(Nanos),
    pub(super) show: &'a dyn Fn(RunStatus, Nanos),
}

/// Gives a guest the part of its plan that it asks for.
pub(super) fn answer(
    machine: &mut Machine,
    request: &Report,
    schedule: &mut Schedule,
    watch: &Watch<'_>,
) -> Result<Report, Stop> {
    let input = schedule.input(request, &mut machine.position).ok_or_else(out_of_turn)?;
    machine.exchange(&input, watch)
}

impl Exact {
    /// Executes a plan only up to this time of the plan. None if it was cancelled.
    pub fn until(&self, plan: &Plan, end: Nanos, cancelled: &dyn Fn() -> bool) -> Option<Recorded> {
        Some(
            self.first(
                plan,
                Scope::Until(end),
                BootUse::Unknown,
                cancelled,
                Progress { reached: &|_| {}, show: &|_, _| {} },
                &|_| false,
            )?
            .execution,
        )
    }

    /// The first execution of a plan, which resumes from a snapshot inside an earlier run if it can. None if it was
    /// cancelled.
    pub(super) fn first(
        &self,
        plan: &Plan,
        scope: Scope,
        usage: BootUse,
        cancelled: &dyn Fn() -> bool,
        Progress { reached, show }: Progress<'_>,
        wants_files: &dyn Fn(&Recorded) -> bool,
    ) -> Option<First> {
        let end = if let Scope::Until(end) = scope { Some(end) } else { None };
        let ended = self.with_loops(plan, cancelled, |loops, cpu, watch| {
            let watch = &Watch { show, ..*watch };
            let (head, mut schedule) = Schedule::of(plan, end);
            let (run, settings) = (Run::new(head, plan, Time::NEVER), Settings::of(plan, loops));
            // These two also decide whether another cluster boots instead.
            let spec = ClusterSpec::shared(plan, &Boot::of(plan));
            let start = serde_json::to_vec(&(self.boot_order(plan, spec, Time::NEVER), &run));
            let start = Prefix::default().then(&start.map_err(io::Error::from)?).then(&settings.0);
            let prefixes = schedule.prefixes(start);
            let shared = self.prefixes.begin(&prefixes);
            let (mut machine, mut trail, mut report);
            if let Some(resumed) = self.prefixes.resume(&prefixes, cpu) {
                machine = resumed;
                (trail, report) = (self.prefixes.trail(shared), Ok(schedule.report_at_branch()));
            } else {
                machine = self.cluster(plan, usage, cpu, watch)?.machine;
                machine.set(&Settings::of(plan, &loops::join(&machine.boot_loops, loops)))?;
                machine.status = RunStatus::Baseline;
                (trail, report) = (self.prefixes.trail(shared), machine.exchange(&run, watch));
            }
            if report.is_ok() {
                machine.start_plan()?;
            }
            let resumed = schedule.time(machine.position);
            log::debug!(
                "seed {} starts at {resumed} of its plan, with {} busy loops",
                plan.id.seed,
                loops.len()
            );
            while let Ok(request @ (Report::Checkpoint | Report::NeedsSteps)) = &report {
                reached(schedule.time(machine.position));
                if let Some(index) = schedule.branch(request, machine.position) {
                    trail.pass(index, &machine, self.snapshots.room(), cpu);
                }
                report = answer(&mut machine, request, &mut schedule, watch);
            }
            let execution =
                report.and_then(|it| self.executed(it, (plan, loops), &mut machine, watch));
            if let (Scope::Run, Ok(execution)) = (scope, &execution) {
                machine.collect_coverage(execution, watch)?;
            }
            let is_wanted = execution.as_ref().is_ok_and(|execution| {
                self.has_recorded.load(Ordering::Relaxed) || wants_files(execution)
            });
            let opened = if is_wanted { machine.exchange(&(), watch).ok() } else { None };
            cpu.recycle(machine);
            Ok((execution?, (resumed, opened)))
        });
        let (execution, (resumed, opened)) = self.explained(plan, ended)?;
        Some(First { execution, resumed, opened })
    }

    /// Executes a plan from its start, on a boot of its own. Also returns the host files that it opened, and its packets.
    pub(super) fn second(
        &self,
        plan: &Plan,
        cancelled: &dyn Fn() -> bool,
        show: &dyn Fn(RunStatus, Nanos),
    ) -> Option<(Recorded, (OpenedFiles, Recording))> {
        let ended = self.with_loops(plan, cancelled, |loops, cpu, watch| {
            let watch = &Watch { show, ..*watch };
            let (head, mut schedule) = Schedule::of(plan, None);
            let mut machine = self.cluster(plan, BootUse::Second, cpu, watch)?.machine;
            machine.set(&Settings::of(plan, &loops::join(&machine.boot_loops, loops)))?;
            let mut report = machine.exchange(&Run::new(head, plan, Time::NEVER), watch);
            while let Ok(request @ (Report::Checkpoint | Report::NeedsSteps)) = &report {
                report = answer(&mut machine, request, &mut schedule, watch);
            }
            let ended = report
                .and_then(|it| self.executed(it, (plan, loops), &mut machine, watch))
                .and_then(|execution| {
                    let opened = machine.exchange(&(), watch)?;
                    let recording: Recording = machine.exchange(&(), watch)?;
                    Ok((execution, (opened, recording.with_offloaded(machine.take_capture()))))
                });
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
    ) -> Result<Recorded, Stop> {
        let Report::Executed(mut execution) = report else { return Err(out_of_turn()) };
        execution.rejoin(machine.take_history());
        execution.facts.work = Some(machine.work(plan.has_startup_faults()));
        let symbols = (!plan.target.has_containers()).then_some(&self.symbols);
        let (log, expired) = events::read(&machine.log(watch)?, symbols);
        let loops = loops::join(&machine.boot_loops, loops);
        loops::reject_computations(&loops, machine.boot_loops.len(), &expired)?;
        MachineLog { loops, ..log }.add_to(&mut execution);
        Ok(*execution)
    }

    /// Does the work of one run, and starts again for each busy loop that it finds.
    pub(super) fn with_loops<T>(
        &self,
        plan: &Plan,
        is_cancelled: &dyn Fn() -> bool,
        mut work: impl FnMut(&[BusyLoop], &mut Cpu, &Watch<'_>) -> Result<T, Stop>,
    ) -> Result<Option<T>, String> {
        let mut loops = plan::Machine::of(plan).loops.unwrap_or_default();
        self.on_cpu(is_cancelled, |cpu, watch| {
            loop {
                match work(&loops, cpu, watch) {
                    Err(Stop::Loop(found)) => loops::add(&mut loops, found),
                    Err(Stop::Overrun(overrun)) if !plan.target.has_containers() => {
                        return Err(Stop::Failed(overrun.explain(Some(&self.symbols))));
                    }
                    Err(Stop::OutOfMemory) if plan.target.is_test() => {
                        return Err(Stop::Failed(self.sizes(&plan.target).test_out_of_memory()));
                    }
                    Err(Stop::OutOfMemory) => {
                        let sizes = self
                            .sizes(&plan.target)
                            .for_data(plan.nodes, plan.schedule.start.megabytes);
                        return Err(Stop::Failed(sizes.out_of_memory()));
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
        ended: Result<Option<(Recorded, T)>, String>,
    ) -> Option<(Recorded, T)> {
        let (mut execution, more) = ended
            .unwrap_or_else(|trouble| Some((Recorded::inconclusive(trouble), T::default())))?;
        self.name_hidden_path(&plan.target, &mut execution);
        chaos_plan::facts::hide_secrets(&mut execution, plan, &self.secrets);
        Some((execution, more))
    }
}
