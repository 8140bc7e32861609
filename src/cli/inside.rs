//! `chaos inside`: executes one plan as the first process of an exact run's machine.

use super::exit::{Blame, Failure};
use crate::campaign::WorldNeeds;
use crate::campaign::options::WorldOptions;
use crate::exact::inside::{FOLDER, Order, Task, report, switch_off};
use crate::process::execute::Inside;
use anyhow::{Context, anyhow};
use chaos::plan::{Plan, TargetPlan};
use chaos::targets::Targets;
use chaos::world::{Batch, World};
use chaos_property::Execution;
use std::collections::BTreeSet;
use std::fs;
use std::num::NonZeroUsize;
use std::process::ExitCode;
use std::sync::{Mutex, PoisonError};

/// Never returns inside a machine, which is switched off. The last line on its console says what went
/// wrong.
pub(super) fn inside(targets: &Targets) -> ExitCode {
    if std::process::id() != 1 {
        eprintln!(
            "`chaos inside` is the first process of a machine that `chaos run --exact` starts"
        );
        return super::ExitCode::Usage.into();
    }
    if let Err(failure) = carry_out(targets) {
        eprintln!("{failure:#}");
    }
    switch_off();
    ExitCode::FAILURE
}

fn carry_out(targets: &Targets) -> Result<(), Failure> {
    // The machine's own `/proc` will hide it.
    let folder = fs::canonicalize(FOLDER).context("find the machine's folder").unavailable()?;
    let order = Order::read(&folder).context("read the order").unavailable()?;
    let question = Order::question(&folder).context("read the question").unavailable()?;
    let inside = Inside { links: order.chance.links(), question, ..Inside::default() };
    let opened = order.settle().context("prepare the machine").unavailable()?;
    let options = WorldOptions::default();
    let (execution, answer) = match &order.task {
        Task::Boot => (None, Vec::new()),
        Task::Version(target) => {
            (None, needs(&options, target, 1).versions(targets).concat().into_bytes())
        }
        Task::Execute(plan) => {
            let needs = needs(&options, &plan.target, plan.nodes);
            let execution = execute(plan, &needs, inside.clone(), targets)?;
            (Some(execution), inside.answer.lock().unwrap_or_else(PoisonError::into_inner).clone())
        }
    };
    report(&folder, execution.as_ref(), &answer, opened).context("report").unavailable()
}

fn needs<'a>(options: &'a WorldOptions, target: &'a TargetPlan, nodes: u16) -> WorldNeeds<'a> {
    WorldNeeds {
        options,
        jobs: NonZeroUsize::new(1),
        run_timeout: None,
        systems: vec![target],
        sizes: BTreeSet::from([nodes]),
    }
}

fn execute(
    plan: &Plan,
    needs: &WorldNeeds<'_>,
    inside: Inside,
    targets: &Targets,
) -> Result<Execution, Failure> {
    let world = needs.open_inside(targets, inside)?;
    let one = One { plan: Mutex::new(Some(plan.clone())), execution: Mutex::default() };
    world.execute(&one);
    let execution = one.execution.into_inner().unwrap_or_else(PoisonError::into_inner);
    execution.ok_or_else(|| anyhow!("the run has no result")).unavailable()
}

/// A single plan, and what happened.
struct One {
    plan: Mutex<Option<Plan>>,
    execution: Mutex<Option<Execution>>,
}

impl Batch for One {
    fn next(&self) -> Option<(usize, Plan)> {
        let plan = self.plan.lock().unwrap_or_else(PoisonError::into_inner).take()?;
        Some((0, plan))
    }

    fn is_cancelled(&self, _: usize) -> bool {
        false
    }

    fn ended(&self, _: usize, _: Plan, execution: Execution) {
        *self.execution.lock().unwrap_or_else(PoisonError::into_inner) = Some(execution);
    }
}
