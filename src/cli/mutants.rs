//! `chaos mutants`: how fast each known bug of a target is found, and by which check.

mod own;
mod table;

use super::args::MutantsArgs;
use super::exit::{Blame, ExitCode, Failure};
use super::say::{complain, say};
use super::shrink::save;
use crate::campaign::workloads::{WorkloadText, check_mutant};
use crate::campaign::{ReplayCommand, WorldNeeds, folders, interrupt_on_signals, shipped};
use crate::output::print_raw;
use anyhow::anyhow;
use chaos::check::{Violation, ViolationKind, check, foremost};
use chaos::facts::Recorded;
use chaos::plan::{Plan, Size};
use chaos::shrink::{Deadline, Interrupt, Trials, shrink};
use chaos::targets::Targets;
use chaos::workload::{Workload, draw, load};
use chaos::world::World;
use chaos_checker::Budget;
use chaos_node::Nanos;
use own::Named;
use std::path::{Path, PathBuf};
use std::time::Instant;
use table::{Row, table};

/// The distance between two base seeds.
const APART: u64 = 1_000_000;

/// Searches for mutants.
struct Hunt<'a> {
    args: &'a MutantsArgs,
    targets: &'a Targets,
    workloads: Vec<Workload>,
    world: &'a dyn World,
    out: PathBuf,
    interrupt: Interrupt,
}

pub(super) fn mutants(args: &MutantsArgs, targets: &Targets) -> Result<ExitCode, Failure> {
    let target = targets.find(&args.target);
    let unknown = || {
        let known = targets.names().collect::<Vec<_>>().join(", ");
        anyhow!("unknown target `{}`, expected one of: {known}", args.target)
    };
    let target = target.ok_or_else(unknown).usage()?;
    args.only.iter().try_for_each(|mutant| check_mutant(mutant, &args.target, targets))?;
    let workloads = chosen(args, targets)?;
    let needs = WorldNeeds {
        coverage: None,
        options: &args.world,
        jobs: args.jobs,
        run_timeout: None,
        systems: workloads.iter().map(|workload| &workload.target).collect(),
        sizes: workloads.iter().flat_map(Workload::sizes).collect(),
    };
    let name = format!("mutants-{}", args.target);
    let (world, out) = needs.open(targets, || folders::create(&args.out, &name))?;
    let interrupt = interrupt_on_signals().unavailable()?;
    let hunt = Hunt { args, targets, workloads, world: &*world, out, interrupt };
    let names = target.mutants().into_iter().map(|mutant| mutant.name);
    hunt.all(names.filter(|name| args.only.is_empty() || args.only.iter().any(|only| only == name)))
}

/// The workloads in which mutants are searched for.
fn chosen(args: &MutantsArgs, targets: &Targets) -> Result<Vec<Workload>, Failure> {
    let workloads: Vec<Workload> = if args.workload.is_empty() {
        let none = || anyhow!("{} has no workload of its own: add --workload", args.target);
        let turns = own::turns(&args.target, args.world.sim).ok_or_else(none).usage()?;
        turns.iter().map(|own| loaded(own, targets)).collect::<Result<_, _>>()?
    } else {
        let read = |file: &PathBuf| WorkloadText::read(file.clone())?.load(None, &[], targets);
        args.workload.iter().map(read).collect::<Result<_, _>>()?
    };
    match workloads.iter().find(|workload| workload.target.name != args.target) {
        None => Ok(workloads),
        Some(Workload { name, target, .. }) => {
            let (target, wanted) = (&target.name, &args.target);
            Err(anyhow!("the workload {name} is for `{target}`, not for `{wanted}`")).usage()
        }
    }
}

fn loaded(name: Named, targets: &Targets) -> Result<Workload, Failure> {
    let text = shipped::text(Path::new(name)).expect("it comes with the program");
    load(&format!("{name}.yaml"), text, targets).usage()
}

impl Hunt<'_> {
    fn all(&self, names: impl Iterator<Item = &'static str>) -> Result<ExitCode, Failure> {
        let mut rows = Vec::new();
        for name in names {
            complain(&format!("searching for {name}"));
            let row = self.one(name)?;
            if self.interrupt.is_set() {
                break;
            }
            if self.args.json {
                print_raw(&format!("{}\n", serde_json::to_string(&row).unavailable()?))
                    .unavailable()?;
            }
            rows.push(row);
        }
        if !self.args.json {
            say(&table(&rows, self.args.runs.get()))?;
        }
        let found = |row: &Row| row.runs.iter().all(Option::is_some);
        Ok(match rows.iter().all(found) {
            _ if self.interrupt.is_set() => ExitCode::Interrupted,
            true => ExitCode::Valid,
            false => ExitCode::Violation,
        })
    }

    fn one(&self, mutant: &'static str) -> Result<Row, Failure> {
        let (args, began) = (self.args, Instant::now());
        let mut workloads = self.workloads.clone();
        for workload in &mut workloads {
            workload.target.mutant = Some(mutant.to_owned());
        }
        let plan = |base: u64, run: usize| {
            let plan = draw::plan(&workloads[run % workloads.len()], base.wrapping_add(run as u64));
            args.world.assign_boot(plan, run as u64)
        };
        let bases = (0..args.bases.get() as u64).map(|base| args.seed.wrapping_add(base * APART));
        let found = bases.map(|base| self.first(&|run| plan(base, run)));
        let found: Vec<Option<(Plan, usize, Violation)>> = found.collect();
        let mut row = Row {
            mutant,
            check: None,
            runs: found
                .iter()
                .map(|found| found.as_ref().map(|(_, run, _)| *run as u64 + 1))
                .collect(),
            shrunk: None,
            replay: None,
            finding: began.elapsed().into(),
            shrinking: Nanos::ZERO,
        };
        if let Some((plan, _, violation)) = found.into_iter().flatten().next() {
            row.check = Some(violation.property.to_string());
            if args.time > Nanos::ZERO {
                self.shrink(&mut row, &plan, &violation.kind())?;
            }
        }
        Ok(row)
    }

    /// The first run that violates something.
    fn first(&self, plan: &(dyn Fn(usize) -> Plan + Sync)) -> Option<(Plan, usize, Violation)> {
        let stop = || self.interrupt.is_set();
        let judge = |plan: &Plan, execution: &Recorded| {
            let budget = Budget { expired: &stop, ..Budget::default() };
            foremost(&check(plan, execution, &budget)).cloned()
        };
        let trials = Trials { world: self.world, targets: self.targets, stop: &stop };
        let runs = usize::try_from(self.args.runs.get()).unwrap_or(usize::MAX);
        let found = trials.first(runs, plan, &judge)?;
        Some((plan(found.index), found.index, found.what))
    }

    fn shrink(&self, row: &mut Row, plan: &Plan, kind: &ViolationKind) -> Result<(), Failure> {
        let (began, folder) = (Instant::now(), self.out.join(row.mutant));
        let deadline = Deadline::after(self.args.time.into(), &self.interrupt);
        let found = shrink(plan, kind, self.world, self.targets, &deadline, &mut |_| {});
        row.shrinking = began.elapsed().into();
        let Some(execution) = found.execution else { return Ok(()) };
        let replay = ReplayCommand::of_folder(Path::new(&folder), &self.args.world).to_string();
        save(&found.plan, execution, self.world, &folder, &replay, &deadline)?;
        row.shrunk = Some(Size::of(&found.plan));
        row.replay = Some(replay);
        Ok(())
    }
}
