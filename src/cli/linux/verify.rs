//! What `chaos replay --verify` adds for the user's own programs: it gives no verdict on one that lacks the edit.

use super::replay::{needs, saved_exact_run};
use crate::campaign::Inputs;
use crate::cli::args::ReplayArgs;
use crate::cli::exit::{ExitCode, Failure};
use crate::cli::replay;
use crate::cli::say::complain;
use crate::platform::exact::Change;
use crate::report::folder::read_origin;
use chaos::plan::Plan;
use chaos::targets::Targets;
use chaos::text::{listed, one_line};
use std::path::{Path, PathBuf};

pub(super) fn verify(plan: Plan, args: ReplayArgs, targets: &Targets) -> Result<ExitCode, Failure> {
    let inputs = inputs(&plan, &args, targets)?;
    let (finding, changes) =
        replay::finding(&args, &plan, &inputs, targets)?.expect("`--verify` is set");
    let test = plan.target.server().and_then(|server| server.test.as_ref());
    let was_built =
        args.build_command.is_some() || test.is_some_and(|test| test.build_command.is_some());
    let stale = changes.stale_programs(was_built);
    if !stale.is_empty() {
        let clause = |(program, source): (&Path, &Path)| {
            format!("`{}` is older than `{}`", program.display(), source.display())
        };
        let advice = match was_built {
            true => {
                "The build command has left it as it was. If the edit does not concern it, `touch` it"
            }
            false => "Name the command that builds your programs: add `--build-command COMMAND`",
        };
        complain(&format!(
            "not verified: {}, so it may lack your edit.\n{advice}",
            one_line(&listed(&Vec::from_iter(stale.into_iter().map(clause))))
        ));
        return Ok(ExitCode::Missed);
    }
    Ok(ExitCode::of(&replay::verify(plan, (finding, changes), args, targets)?))
}

/// Another build of chaos or of the kernel is no fix of the user's program, so those two are left out.
fn inputs(plan: &Plan, args: &ReplayArgs, targets: &Targets) -> Result<Inputs, Failure> {
    let saved = saved_exact_run(args).filter(|_| plan.target.has_user_files());
    let Some(exact) = saved.and_then(|run| run.execution.exact.clone()) else {
        return Ok(Inputs::default());
    };
    let origin = read_origin(&args.what);
    let changes = needs(args, plan).exact(targets)?.inventory.changes(&exact, origin.as_deref());
    let is_tool = |path: &PathBuf| path.ends_with("chaos") || path.ends_with("linux");
    let mut inputs = Inputs::default();
    for change in changes {
        if let Change::Content(path) | Change::Missing(path) = change {
            inputs.changed.push(path);
        }
    }
    inputs.changed.retain(|path| !is_tool(path));
    for file in &exact.programs {
        let path = Path::new(&file.path);
        let relative = origin.as_ref().and_then(|origin| path.strip_prefix(origin).ok());
        inputs.opened.push(relative.unwrap_or(path).to_owned());
    }
    Ok(inputs)
}
