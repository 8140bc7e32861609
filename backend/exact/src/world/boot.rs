//! Provides a machine with a booted cluster, from a snapshot or from scratch.

use super::{Exact, out_of_turn};
use crate::coverage::Covering;
use crate::machine::{Machine, Stop, Watch};
use crate::protocol::{Booted, Order, Report, Time};
use crate::root::Root;
use crate::settings::{Detection, Settings};
use crate::snapshots::{Cpu, Key};
use crate::{events, limits, loops};
use chaos_plan::plan::{self, Boot, BusyLoop, ClusterSpec, Plan};
use std::io;

/// A machine that waits for a plan.
pub(super) struct Started {
    pub(super) machine: Machine,
    pub(super) booted: Booted,
    pub(super) spec: ClusterSpec,
}

/// Which other executions need the same boot.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum BootUse {
    /// Perhaps none, so it gets a snapshot only when another one asks for it.
    Unknown,
    /// Later runs do, so it gets a snapshot at once.
    Shared,
    /// Only second executions, which must not fork from the boot that they verify.
    Second,
}

impl Exact {
    /// A machine that waits for this plan. If the plan's boot does not serve, the run's own seed boots another
    /// cluster. Otherwise one unlucky boot would fail all runs that share it.
    pub(super) fn cluster(
        &self,
        plan: &Plan,
        usage: BootUse,
        cpu: &mut Cpu,
        watch: &Watch<'_>,
    ) -> Result<Started, Stop> {
        let mut boot = Boot::of(plan);
        loop {
            let spec = ClusterSpec::shared(plan, &boot);
            let (machine, booted) = self.boot(plan, &spec, usage, cpu, watch)?;
            self.prefixes.trim(self.snapshots.room());
            if booted.serves || boot.seed == plan.id.seed {
                return Ok(Started { machine, booted, spec });
            }
            cpu.recycle(machine);
            boot.seed = plan.id.seed;
        }
    }

    /// A machine with this cluster. The boot starts again for each busy loop that it finds.
    fn boot(
        &self,
        plan: &Plan,
        spec: &ClusterSpec,
        usage: BootUse,
        cpu: &mut Cpu,
        watch: &Watch<'_>,
    ) -> Result<(Machine, Booted), Stop> {
        let is_second = usage == BootUse::Second;
        let is_shared = !is_second
            && !plan.has_startup_faults()
            && (plan.target.is_test() || usage == BootUse::Shared);
        let order =
            Order { captures: is_second, ..self.boot_order(plan, spec.clone(), Time::NEVER) };
        let bytes = serde_json::to_vec(&order).map_err(io::Error::from)?;
        let mut saved = plan::Machine::of(plan).loops.unwrap_or_default();
        saved.retain(|known| known.boot == Some(spec.seed));
        let detection = if saved.is_empty() { Detection::Prompt } else { Detection::Late };
        let mut key =
            Key { workload: plan.id.workload.clone(), order: bytes, loops: saved, is_second };
        let number = cpu.number;
        loop {
            let start = || {
                let (mut machine, report) =
                    self.start(&order, &key.loops, detection, number, watch)?;
                let Report::Booted(booted) = report else { return Err(out_of_turn()) };
                machine.end_boot();
                let (_, expired) = events::read(&machine.log(watch)?, None);
                loops::reject_computations(&key.loops, 0, &expired)?;
                Ok((machine, booted))
            };
            let attempt = || self.boot_loops.attempt(&key.order, &key.loops, start);
            match self.snapshots.machine((&key, is_shared), cpu, watch, &attempt) {
                Err(Stop::Loop(found)) => {
                    loops::add(&mut key.loops, BusyLoop { boot: Some(spec.seed), ..found });
                }
                result => return result,
            }
        }
    }

    /// A second execution has none, and so also verifies that coverage changes nothing.
    fn covering(&self, order: &Order) -> Option<Covering> {
        let (collector, target) = (self.coverage.clone()?, order.task.target()?);
        let trees =
            self.root(target).into_iter().flat_map(|root| root.manifest.trees()).cloned().collect();
        (!order.captures).then(|| Covering {
            collector,
            trees,
            is_self_contained: target.is_self_contained(),
        })
    }

    /// Boots a machine from scratch, and waits for its first report.
    pub(super) fn start(
        &self,
        order: &Order,
        loops: &[BusyLoop],
        detection: Detection,
        cpu: usize,
        watch: &Watch<'_>,
    ) -> Result<(Machine, Report), Stop> {
        let root =
            order.task.target().filter(|it| it.is_self_contained()).and_then(|it| self.root(it));
        // `Host::look` has rejected an invalid limit.
        let cpu_time = limits::cpu_time(self.run_timeout.is_some()).unwrap_or_default();
        let mut machine = Machine::boot(
            &self.kernel,
            order,
            root.map(Root::path),
            cpu,
            cpu_time,
            self.covering(order),
            watch,
        )?;
        machine.set(&Settings::unvaried(loops, detection))?;
        machine.boot_loops = loops.to_vec();
        let report = machine.exchange(order, watch)?;
        Ok((machine, report))
    }
}
