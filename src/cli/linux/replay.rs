//! What `chaos replay` adds for exact runs, containers and test commands.

use super::saved_build::search;
use super::shell::{User, question};
use super::test::Variables;
use crate::campaign::options::WorldOptions;
use crate::campaign::{WorldNeeds, workloads};
use crate::cli::args::ReplayArgs;
use crate::cli::exit::{Blame, ExitCode, Failure};
use crate::cli::replay::{self, repeat};
use crate::cli::say::complain;
use crate::platform::containers;
use crate::platform::exact::stored::has_write_cache;
use crate::platform::exact::{Environment, Exact};
use crate::record::CampaignEnd;
use crate::report::folder::{
    SavedRun, read_environment, read_origin, read_plan, read_without_messages,
};
use crate::report::stored::{lists_all_programs, run_in};
use crate::shell::quoted;
use anyhow::anyhow;
use chaos::faults::Trouble;
use chaos::plan::Plan;
use chaos::targets::Targets;
use chaos::text::listed;
use chaos_node::{Nanos, NodeId};
use chaos_property::Exactness;
use std::collections::BTreeSet;
use std::path::Path;

pub(super) fn replay(mut args: ReplayArgs, targets: &Targets) -> Result<ExitCode, Failure> {
    restore_environment(&args.what, &args.world);
    let stated = Variables::stated(&args.env)?;
    if let Some(at) = args.until {
        return ask(&args, at, targets);
    }
    let mut plan = replay::plan(&args, targets)?;
    if args.verify {
        args.rebuild |= plan.target.has_containers();
        super::test::rebuild(&mut plan, args.build_command.as_deref())?;
    }
    pin(&mut plan, &args)?;
    require_same_code(&args, &plan, targets)?;
    // A new directory beside the test would be an input of it.
    let hidden = plan.target.server().and_then(|server| server.test.as_ref()?.hide.first());
    if let Some(hidden) =
        hidden.filter(|it| args.out == Path::new("reports") && Path::new(it).is_dir())
    {
        args.out = hidden.into();
    }
    if args.verify {
        set_variables(&mut plan, stated)?;
        return super::verify::verify(plan, args, targets);
    }
    let saved = saved_exact_run(&args).filter(|_| !args.rebuild);
    let mut changes = args.rebuild.then(|| vec!["the images were built again".to_owned()]);
    if let Some(exact) = saved.as_ref().and_then(|saved| saved.execution.exact.as_ref()) {
        let world = needs(&args, &plan).exact(targets)?;
        changes = Some(name_changes(exact, &args, &plan, &world));
        plan = search(plan, exact, &args, &world, targets)?;
    }
    let variables = set_variables(&mut plan, stated)?;
    let is_only_change = changes.as_ref().is_some_and(Vec::is_empty);
    changes
        .iter_mut()
        .for_each(|changes| changes.extend(variables.iter().map(|it| format!("{it} was set"))));
    let complete = if lists_all_programs(&args.what) { saved } else { None };
    let finished = repeat(plan, args, changes, targets)?;
    if let Some(variables) = variables {
        compare_outcomes(&variables, is_only_change, &finished.end);
    } else if let Some(saved) = &complete {
        name_new_files(saved, &finished.end);
    }
    Ok(ExitCode::of(&finished))
}

/// The runs of an interrupted verification say nothing about code that was edited since.
fn require_same_code(args: &ReplayArgs, plan: &Plan, targets: &Targets) -> Result<(), Failure> {
    let Some(folder) = &args.resume else { return Ok(()) };
    let first = folder.join("runs").join(plan.run_id().to_string());
    let Some(saved) = run_in(&first).usage()?.and_then(|run| run.execution.exact.clone()) else {
        return Ok(());
    };
    let changes =
        needs(args, plan).exact(targets)?.inventory.changes(&saved, read_origin(&first).as_deref());
    match changes.first() {
        Some(change) => Err(anyhow!(
            "since this verification began, {change}: leave out --resume to start again"
        ))
        .usage(),
        None => Ok(()),
    }
}

/// Returns their names, for a sentence.
fn set_variables(plan: &mut Plan, variables: Variables) -> Result<Option<String>, Failure> {
    let names = Vec::from_iter(variables.saved.keys().chain(&variables.passed).cloned());
    if names.is_empty() {
        return Ok(None);
    }
    let (Some(template), Some(server)) = (&mut plan.load.template, plan.target.server_mut()) else {
        return Err(anyhow!("--env: the run has no test commands")).usage();
    };
    template.env.extend(variables.saved);
    for name in variables.passed {
        template.env.remove(&name);
        if !server.env.contains(&name) {
            server.env.push(name);
        }
    }
    Ok(Some(format!("`{}`", names.join("`, `"))))
}

/// Says whether variables changed the outcome of a saved run.
fn compare_outcomes(variables: &str, is_only_change: bool, end: &CampaignEnd) {
    let (had_failed, tally) = (end.start.repeats().is_some(), &end.runs.tally);
    if end.interrupted || tally.invalid + tally.valid == 0 {
        return;
    }
    let retry = "To find a run that fails with it, repeat `chaos test` with this `--env` and `--until-fail`";
    complain(&match had_failed == (tally.invalid > 0) && end.differs().is_none() {
        true => format!("{variables} did not change the outcome"),
        false if !is_only_change => {
            format!("the outcome changed, by {variables} or by something else")
        }
        false if had_failed => {
            format!("{variables} changed the outcome: debug output changes the timing. {retry}")
        }
        false => format!("{variables} changed the outcome"),
    });
}

fn pin(plan: &mut Plan, args: &ReplayArgs) -> Result<(), Failure> {
    let Some(server) = plan.target.server_mut().filter(|it| it.has_containers()) else {
        let nothing = || Err(anyhow!("--rebuild: the target has no containers")).usage();
        return if args.rebuild { nothing() } else { Ok(()) };
    };
    let saved = server.pinned.clone().filter(|_| !args.rebuild);
    server.pinned.clone_from(&saved);
    containers::pin(&mut plan.target, &args.world, &args.out)?;
    if args.rebuild && plan.schedule.wait.startup > Nanos::ZERO {
        plan.schedule.wait.startup = containers::startup(&plan.target)?;
    }
    if saved.is_some()
        && !args.build.trust
        && plan.target.server().is_some_and(|it| it.pinned == saved)
    {
        complain(
            "using the saved images and files; to test a change of the project, add --rebuild",
        );
    }
    Ok(())
}

/// Gives this process the `PATH` of a saved exact run. There must be no other thread.
pub(super) fn restore_environment(what: &Path, world: &WorldOptions) {
    let uses_path =
        || !read_plan(&what.join("plan.json")).is_ok_and(|it| it.target.is_self_contained());
    if world.exact && read_environment(what).is_some_and(Environment::restore) && uses_path() {
        let plan = what.join("plan.json");
        complain(&format!(
            "using the PATH of the saved run; for your current one, pass {} --exact",
            quoted(&plan.to_string_lossy())
        ));
    }
}

pub(super) fn saved_exact_run(args: &ReplayArgs) -> Option<SavedRun> {
    (args.world.exact && args.what.is_dir()).then(|| read_without_messages(&args.what).ok())?
}

/// Prints and returns the inputs of a saved run that have changed.
fn name_changes(saved: &Exactness, args: &ReplayArgs, plan: &Plan, world: &Exact) -> Vec<String> {
    let changes = world.inventory.changes(saved, read_origin(&args.what).as_deref());
    let cpu = read_environment(&args.what).and_then(|it| it.cpu_change());
    let changes: Vec<String> =
        cpu.into_iter().chain(changes.iter().map(ToString::to_string)).collect();
    if !changes.is_empty() {
        complain(&format!("this replay may differ from the saved run: {}", listed(&changes)));
    }
    let mut troubles = plan.all_faults().filter_map(chaos::faults::Fault::trouble);
    if !has_write_cache(&saved.kernel)
        && troubles.any(|trouble| matches!(trouble, Trouble::PowerCut | Trouble::Disk(_)))
    {
        complain(
            "this replay cannot follow the disks of the saved run, which had no write cache: its power cuts and \
             disk faults act as they do now. To reproduce it exactly, use the version of chaos that saved it",
        );
    }
    changes
}

/// If a replay diverged, names the files that only it opened: a new program earlier in `PATH`, the new target of a
/// link, or a cache.
fn name_new_files(saved: &SavedRun, end: &CampaignEnd) {
    let folder = end.runs.shown().into_iter().find_map(|run| run.folder.clone());
    let replayed = folder.and_then(|it| read_without_messages(&end.start.out.join(it)).ok());
    let Some(replayed) = replayed.filter(|it| it.execution.history != saved.execution.history)
    else {
        return;
    };
    let (Some(before), Some(now)) = (&saved.execution.exact, &replayed.execution.exact) else {
        return;
    };
    let known: BTreeSet<_> = before.programs.iter().flat_map(|it| [&it.path, &it.hash]).collect();
    let new =
        now.programs.iter().filter(|it| !known.contains(&it.path) && !known.contains(&it.hash));
    let new: Vec<_> = new.map(|file| format!("`{}`", file.path)).collect();
    if !new.is_empty() {
        complain(&format!("the replay used files that the saved run did not: {}", listed(&new)));
    }
}

pub(super) fn needs<'a>(args: &'a ReplayArgs, plan: &'a Plan) -> WorldNeeds<'a> {
    WorldNeeds::of(plan, &args.world, args.jobs)
}

/// Looks at a node at a moment of a saved run.
fn ask(args: &ReplayArgs, at: Nanos, targets: &Targets) -> Result<ExitCode, Failure> {
    let mut plan = workloads::plan(
        &args.what,
        (args.seed, args.boot),
        args.mutant.as_deref(),
        &[],
        (&args.world, &args.out),
        targets,
    )?;
    let node = args.place.as_deref().map_or(Ok(NodeId(1)), |name| node_named(name, &plan))?;
    if !args.world.exact {
        let what = args.what.display();
        return Err(anyhow!("{what}: only exact runs can be stopped: add --exact")).usage();
    }
    let question = question(node, &args.node_args, plan.target.has_containers())?;
    pin(&mut plan, args)?;
    let world = needs(args, &plan).exact(targets)?;
    if let Some(exact) = saved_exact_run(args).and_then(|saved| saved.execution.exact.clone()) {
        name_changes(&exact, args, &plan, &world);
    }
    let mut user = User::new(&question, plan.target.names().of(node), at);
    let asked = world.ask(&plan, at, &question, &mut |screen| user.respond(screen));
    asked.map_err(|why| anyhow!(why)).unavailable()?;
    Ok(ExitCode::Valid)
}

fn node_named(name: &str, plan: &Plan) -> Result<NodeId, Failure> {
    let names = plan.target.names();
    let numbered = name.parse().ok().filter(|node: &NodeId| (1..=plan.nodes).contains(&node.0));
    let known = match names.services() {
        [] => format!("{} nodes", plan.nodes),
        services => services.join(", "),
    };
    let found = names.find(name).first().copied().or(numbered);
    found.ok_or_else(|| anyhow!("no node `{name}`: the cluster has {known}")).usage()
}
