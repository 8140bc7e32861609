//! Replays an exact run that another build of chaos or of the kernel saved.
//!
//! The whole command is handed to the saved build, because builds share nothing but the run's folder: how the host
//! talks to a guest changes between versions. Without that build the schedule is lost, and a valid replay would prove
//! little. So other seeds of the plan are searched for the same violation.

use crate::campaign::interrupt_on_signals;
use crate::cli::args::{ReplayArgs, Which};
use crate::cli::exit::{Blame, ExitCode, Failure};
use crate::cli::say::complain;
use crate::platform::exact::Exact;
use crate::platform::exact::builds::{Build, Part};
use crate::report::folder::{read_failure, read_without_messages};
use crate::targets::builtin;
use anyhow::{Context, anyhow};
use chaos::plan::{Plan, TargetPlan};
use chaos::shrink::{Deadline, Goal, another_seed, measure};
use chaos::targets::Targets;
use chaos_node::Nanos;
use chaos_property::Exactness;
use std::env;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

pub(super) fn missing(part: Part) -> String {
    let what = if part == Part::Chaos { "build of chaos" } else { "kernel" };
    format!("the {what} that saved the run is neither installed nor in the cache")
}

/// Replaces this process if another build is to replay the run. `named` is the run or pack on the command line.
pub(super) fn hand_over(args: &ReplayArgs, named: &Path, targets: &Targets) -> Result<(), Failure> {
    let saved = (args.world.exact && args.what.is_dir()).then(|| read_without_messages(&args.what));
    let Some(Ok(saved)) = saved else { return Ok(()) };
    let Some(exact) = &saved.execution.exact else { return Ok(()) };
    let target = &saved.plan.target;
    if args.verify || args.build.build == Some(Which::Current) || Build::is_installed(exact) {
        return Ok(());
    }
    let which = args.build.build.or((*named != args.what).then_some(Which::Saved));
    match (which, Build::of(exact)) {
        (Some(_), Err(part)) => {
            return Err(anyhow!("{}: replay with `--build current`", missing(part))).unavailable();
        }
        (None, Err(part)) => complain(&format!("cannot replay exactly: {}", missing(part))),
        (None, Ok(_)) if is_compiled_in(target, targets) => complain(&format!(
            "replaying with the current code of `{}`; for the build that saved the run, add `--build saved`",
            target.name
        )),
        (_, Ok(build)) => {
            complain(
                "replaying with the build that saved the run; for this one, add `--build current`",
            );
            return execute(&build, named, &args.what);
        }
    }
    Ok(())
}

/// Whether the target is the user's own code in this program. Then a new build may be the fix that a replay is to test.
fn is_compiled_in(target: &TargetPlan, targets: &Targets) -> bool {
    let is_in = |targets: &Targets| targets.find(&target.name).is_some();
    target.program().is_none() && is_in(targets) && !is_in(&builtin())
}

/// Executes this command line with another build, and with `run` in the place of `named`. Returns only errors.
fn execute(build: &Build, named: &Path, run: &Path) -> Result<(), Failure> {
    let mut words: Vec<_> = env::args_os().skip(1).collect();
    if let Some(word) = words.iter_mut().skip(1).find(|word| *word == named) {
        *word = run.into();
    }
    let error = Command::new(&build.chaos).args(words).env("CHAOS_KERNEL", &build.kernel).exec();
    let program = build.chaos.display();
    Err(error).context(format!("cannot start `{program}`; try `--build current`")).unavailable()
}

/// The plan with a seed that shows the saved violation, if the run is from another build or another machine. If there is
/// none, or if only the user's own files changed, it is the plan itself.
pub(super) fn search(
    plan: Plan,
    saved: &Exactness,
    args: &ReplayArgs,
    world: &Exact,
    targets: &Targets,
) -> Result<Plan, Failure> {
    let time = args.build.search;
    let is_foreign = args.build.trust || !Build::is_installed(saved);
    let saved = read_failure(&args.what, &plan).filter(|_| is_foreign && time > Nanos::ZERO);
    let Some(saved) = saved else { return Ok(plan) };
    let interrupt = interrupt_on_signals().unavailable()?;
    let unlimited = Deadline::after(Nanos::MAX.into(), &interrupt);
    let goal = &Goal::new(saved.kind.clone(), None);
    if measure(&plan, goal, world, targets, &unlimited).failed > 0 {
        return Ok(plan);
    }
    complain(&format!(
        "the saved seed does not show `{}` here: searching other seeds for up to {time}",
        saved.kind
    ));
    let deadline = Deadline::after(time.into(), &interrupt);
    let found = another_seed(&plan, goal, world, targets, &deadline);
    if interrupt.is_set() {
        std::process::exit(ExitCode::Interrupted.number().into());
    }
    complain(&match &found {
        Some(found) => format!("seed {} shows the same violation", found.id.seed),
        None => "no other seed showed it; a longer --search may find one".to_owned(),
    });
    Ok(found.unwrap_or(plan))
}

#[cfg(test)]
mod tests {
    use super::{TargetPlan, builtin, is_compiled_in};
    use chaos_node::{ConfigError, Node, NodeConfig, Target};

    struct Own;

    impl Target for Own {
        fn name(&self) -> &'static str {
            "own"
        }

        fn node(&self, config: &NodeConfig) -> Result<Box<dyn Node>, ConfigError> {
            chaos_raft::Raft.node(config)
        }
    }

    #[test]
    fn only_a_target_that_the_user_compiled_in_is_replayed_with_its_current_code() {
        let named = |name| -> TargetPlan {
            serde_json::from_value(serde_json::json!({ "name": name })).unwrap()
        };
        let targets = builtin().with(&[&Own]);
        assert!(is_compiled_in(&named("own"), &targets));
        assert!(!is_compiled_in(&named("own"), &builtin()), "only the saved build has it");
        assert!(!is_compiled_in(&named("raft"), &targets));
        let external = TargetPlan {
            system: chaos::plan::System::Program(vec!["node".to_owned()]),
            ..named("own")
        };
        assert!(!is_compiled_in(&external, &targets));
    }
}
