//! `chaos why`: when did the failure of an exact run become inevitable?

use super::replay::restore_environment;
use crate::campaign::options::WorldOptions;
use crate::campaign::{WorldNeeds, interrupt_on_signals, origin, workloads};
use crate::cli::args::{KeepArg, WhyArgs};
use crate::cli::exit::{Blame, ExitCode, Failure};
use crate::cli::say::{complain, say};
use crate::platform::containers;
use crate::platform::exact::Exact;
use crate::report::folder::{self, SavedRun};
use crate::shell::quoted;
use crate::why::{Finding, Why};
use anyhow::anyhow;
use chaos::check::{Status, foremost};
use chaos::driver::Keep;
use chaos::explanation::words;
use chaos::facts::Recorded;
use chaos::plan::Plan;
use chaos::shrink::{Deadline, Interrupt, Trials};
use chaos::targets::Targets;
use chaos::text;
use chaos::text::listed;
use chaos::world::WorldKind;
use chaos_property::Repeat;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

/// The shortest time between two lines of progress.
const PACE: Duration = Duration::from_secs(5);

pub(super) fn why(mut args: WhyArgs, targets: &Targets) -> Result<ExitCode, Failure> {
    let name = quoted(&args.run.to_string_lossy()).to_string();
    let saved = read(&args.run, &name)?;
    let violation = foremost(&saved.outcomes).ok_or_else(|| no_violation(&saved, &name)).usage()?;
    let keep = keep(&args, &saved.plan)?;
    if let Some((at, ready)) = violation.time.zip(saved.execution.phases.ready)
        && at < ready
    {
        let (at, ready) = (words::at(at), words::at(ready));
        say(&paragraph(&format!(
            "`{}` was violated at {at}, before the cluster was ready at {ready}. So the cause lies in the \
             startup, where a run cannot be forked.",
            violation.property
        )))?;
        say(&format!("  logs    chaos logs {name} --messages\n"))?;
        return Ok(ExitCode::Unknown);
    }
    let options = WorldOptions { exact: true, ..WorldOptions::default() };
    origin::enter(&mut args.run, &mut PathBuf::from("."))?;
    restore_environment(&args.run, &options);
    let mut plan = workloads::plan(
        &args.run,
        (None, None),
        None,
        &[],
        (&WorldOptions::default(), &args.run),
        targets,
    )?;
    containers::pin(&mut plan.target, &options, Path::new("reports"))?;
    let plan = &plan;
    let world = &WorldNeeds::of(plan, &options, args.jobs).exact(targets)?;
    let interrupt = &interrupt_on_signals().unavailable()?;
    complain(&text::one_line(&format!("{}: {}", violation.property, violation.summary)));
    let Some(execution) = &execute(plan, world, targets, interrupt) else {
        return Ok(ExitCode::Interrupted);
    };
    if let Some(difference) = difference(&saved, execution, world, &args.run) {
        say(&paragraph(&format!(
            "The run does not reproduce, so it cannot be forked: {difference}."
        )))?;
        say(&format!(
            "\nsave it anew, and pass the new run:\nchaos replay {name} --build current\n"
        ))?;
        return Ok(ExitCode::Missed);
    }
    let (began, deadline) = (Instant::now(), &Deadline::after(args.time.into(), interrupt));
    let why = Why { world, plan, execution, violation, futures: args.futures, deadline, interrupt };
    let finding = why.find(keep, &mut progress());
    let remarks = paragraph(&finding.remarks(execution).join(" "));
    let (futures, took) =
        (words::count(finding.futures().into(), "future"), words::span(began.elapsed().into()));
    say(&format!("{}\n{remarks}\n{futures} in {took}\n", paragraph(&finding.sentence(execution))))?;
    folder::write_why(&args.run, &saved.run(), &finding).unavailable()?;
    say(&format!("  look    chaos open {name}\n"))?;
    if let Some(jump) = finding.jump {
        say(&format!("  shell   chaos replay {name} --until {}\n", jump.to))?;
    }
    Ok(match finding.jump {
        _ if interrupt.is_set() => ExitCode::Interrupted,
        Some(_) => ExitCode::Valid,
        None => ExitCode::Unknown,
    })
}

fn read(run: &Path, name: &str) -> Result<SavedRun, Failure> {
    if !run.join("verdict.json").exists() {
        return Err(anyhow!(
            "{name}: expected the folder of a run, such as reports/CAMPAIGN/runs/SEED"
        ))
        .usage();
    }
    let saved = folder::read_without_messages(run).usage()?;
    if WorldKind::named(&saved.world) != WorldKind::Exact {
        return Err(anyhow!(
            "{name}: only exact runs can be forked, and this is none: find the failure with `chaos run --exact`, or \
             try `chaos replay {name} --exact`"
        ))
        .usage();
    }
    if saved.execution.phases.ready.is_none() {
        return Err(anyhow!("{name}: the cluster never served, so the cause lies in its boot: see `chaos logs {name}`")).usage();
    }
    Ok(saved)
}

fn no_violation(saved: &SavedRun, name: &str) -> anyhow::Error {
    let status = words::status(Status::of(&saved.outcomes));
    anyhow!(
        "{name}: the run is {status}, so there is no violation to explain: pass a run that failed"
    )
}

fn keep(args: &WhyArgs, plan: &Plan) -> Result<Option<Keep>, Failure> {
    let keep = args.keep.map(|keep| match keep {
        KeepArg::All => Keep::All,
        KeepArg::Operations => Keep::Operations,
        KeepArg::Nothing => Keep::Nothing,
    });
    if !plan.script().is_empty()
        && !plan.is_derived_script()
        && keep.is_some_and(|keep| keep != Keep::All)
    {
        return Err(anyhow!(
            "the futures of a run with `steps` or patterns keep all of them: leave --keep out"
        ))
        .usage();
    }
    Ok(keep)
}

/// None after an interrupt.
fn execute(
    plan: &Plan,
    world: &Exact,
    targets: &Targets,
    interrupt: &Interrupt,
) -> Option<Recorded> {
    let trials = Trials { world, targets, stop: &|| interrupt.is_set() };
    trials.first(1, &|_| plan.clone(), &|_, _| Some(())).map(|found| found.execution)
}

/// How an execution differs from the saved one, and what may be the reason.
fn difference(saved: &SavedRun, now: &Recorded, world: &Exact, run: &Path) -> Option<String> {
    let Repeat::Differs { at, .. } = saved.execution.compare(now) else { return None };
    let mut reasons = vec![match now.trouble.as_ref().filter(|_| now.phases.ready.is_none()) {
        Some(trouble) => trouble.clone(),
        None => format!("it differs from {} on", words::at(at)),
    }];
    if let Some(exact) = &saved.execution.exact {
        let changes = world.inventory.changes(exact, folder::read_origin(run).as_deref());
        let cpu = folder::read_environment(run).and_then(|it| it.cpu_change());
        let changes: Vec<String> =
            cpu.into_iter().chain(changes.iter().map(ToString::to_string)).collect();
        reasons.extend((!changes.is_empty()).then(|| listed(&changes)));
        if exact.repeat != Repeat::Alike {
            reasons.push("it was not deterministic when it was saved either".to_owned());
        }
    }
    Some(reasons.join("; "))
}

fn paragraph(sentences: &str) -> String {
    let width = terminal_size::terminal_size().map_or(100, |(width, _)| usize::from(width.0));
    text::without_ci_commands(&(text::wrapped(&text::one_line(sentences), width).join("\n") + "\n"))
}

fn progress() -> impl FnMut(&Finding) {
    let (began, mut last) = (Instant::now(), Instant::now());
    move |finding| {
        if last.elapsed() > PACE {
            last = Instant::now();
            let found = finding.jump.map_or("no jump yet".to_owned(), |jump| {
                format!("between {} and {}", words::at(jump.from), words::at(jump.to))
            });
            complain(&format!(
                "{:5.1} s: {} futures, {found}",
                began.elapsed().as_secs_f64(),
                finding.futures()
            ));
        }
    }
}
