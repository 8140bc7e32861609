//! `chaos pack`: writes one file that reproduces an exact run on another machine. `chaos replay` unpacks it.

use super::saved_build::missing;
use crate::campaign::{folders, workloads};
use crate::cli::args::{PackArgs, ReplayArgs};
use crate::cli::exit::{Blame, ExitCode, Failure};
use crate::cli::say::{complain, say};
use crate::platform::container::Manifest;
use crate::platform::exact::builds::{Build, Cache, MB};
use crate::platform::exact::pack::{self, EXTENSION, HOST_FILES};
use crate::platform::image::Store;
use crate::report::file::write_output;
use crate::report::folder::{read_origin, read_without_messages};
use crate::shell::quoted;
use anyhow::{Context, anyhow};
use chaos::explanation::words::count;
use chaos::plan::server::ServerPlan;
use chaos::text::one_line;
use chaos_property::{ProgramFile, Repeat};
use std::collections::BTreeSet;
use std::fs::{self, File};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

pub(super) fn pack(args: &PackArgs) -> Result<ExitCode, Failure> {
    let run = quoted(&args.run.to_string_lossy());
    let saved = read_without_messages(&args.run).usage()?;
    let not_exact =
        || anyhow!("{run} is not an exact run: save one with `chaos replay {run} --exact`");
    let exact = saved.execution.exact.clone().ok_or_else(not_exact).usage()?;
    let advice = format!("run `chaos replay {run}`, and pack the run that it saves");
    let build =
        Build::of(&exact).map_err(|part| anyhow!("{}: {advice}", missing(part))).unavailable()?;
    let name = format!(
        "{}-{}.{EXTENSION}",
        workloads::file_name(&saved.plan.id.workload),
        saved.plan.run_id()
    );
    let output = args.output.clone().unwrap_or_else(|| name.into());
    if !is_pack(&output) {
        let found = output.display();
        return Err(anyhow!("--output `{found}`: the name must end in `.{EXTENSION}`")).usage();
    }
    let host = build.others(&exact);
    let (store, server) = (Store::open().unavailable()?, saved.plan.target.server());
    let pinned = server.and_then(|server| server.pinned.as_deref());
    let Ok(manifest) = pinned.map(|pinned| Manifest::load(&store, pinned)).transpose() else {
        return Err(anyhow!("the run's images are no longer in the cache: {advice}")).unavailable();
    };
    // It may have secrets.
    let written = write_output(&output, 0o600, |to| {
        pack::write(to, &args.run, &build, &host, pinned.map(|it| (&store, it)))
    });
    written.with_context(|| format!("cannot write `{}`", output.display())).unavailable()?;
    let size = fs::metadata(&output).ok().filter(fs::Metadata::is_file);
    let size = size.map_or_default(|it| format!(" ({} MB)", it.len().div_ceil(MB)));
    if exact.repeat != Repeat::Alike {
        complain("warning: this run differed from its second execution, so it may not reproduce");
    }
    let output = quoted(&output.to_string_lossy());
    let containers = contents(server, manifest.as_ref());
    say(&format!(
        "wrote {output}{size} with the run, its logs, chaos and the kernel\n\n{containers}{}\nreplay  chaos replay {output} \
         --trust\n",
        requirements(&host, read_origin(&args.run).as_deref())
    ))?;
    Ok(ExitCode::Valid)
}

/// Says what a pack has of the containers, and which variables it leaves to the environment of the replay.
fn contents(server: Option<&ServerPlan>, manifest: Option<&Manifest>) -> String {
    let list = |names: BTreeSet<&str>| one_line(&Vec::from_iter(names).join("`, `")).into_owned();
    let mut text = String::new();
    let mut variables: BTreeSet<&str> =
        server.into_iter().flat_map(ServerPlan::variables).collect();
    if let Some(manifest) = manifest {
        text +=
            "It also has the images, the mounted files and the configuration of the containers.\n";
        let secrets = manifest.packed_secrets();
        if !secrets.is_empty() {
            text += &format!(
                "That includes the secrets in `{}`, which are not from your environment.\n",
                list(secrets)
            );
        }
        variables.extend(manifest.from_environment.keys().map(String::as_str));
    }
    if !variables.is_empty() {
        text += &format!(
            "It does not have the values of `{}`: export them where it is replayed.\n",
            list(variables)
        );
    }
    text
}

/// Names the project's files and the programs, and counts libraries and the like.
fn requirements(host: &[ProgramFile], origin: Option<&Path>) -> String {
    if host.is_empty() {
        return "It needs no other file.\n".to_owned();
    }
    let named = |file: &ProgramFile| {
        let path = Path::new(&file.path);
        let is_program = path.metadata().is_ok_and(|it| it.permissions().mode() & 0o111 != 0);
        let own = origin.and_then(|origin| path.strip_prefix(origin).ok());
        let shown = own.or((is_program && !file.path.contains(".so")).then_some(path))?;
        Some(format!("  {}\n", shown.display()))
    };
    let named: Vec<String> = host.iter().filter_map(named).collect();
    let others = count((host.len() - named.len()) as u64, "other file");
    format!(
        "These files are not in the pack, and must be the same where it is replayed:\n{}  {others}, such as \
         libraries: see `run/{HOST_FILES}` in the pack\n",
        named.concat()
    )
}

fn is_pack(path: &Path) -> bool {
    path.extension().is_some_and(|it| it == EXTENSION) && !path.is_dir()
}

/// If a replay names a pack, unpacks that into a new folder of results, and makes the replay name the folder.
pub(super) fn unpack_for(replay: &mut ReplayArgs) -> Result<(), Failure> {
    let ReplayArgs { what: file, out, build, .. } = &*replay;
    let name = file.display();
    if !is_pack(file) {
        return Ok(());
    }
    if !file.is_file() {
        return Err(anyhow!("{name}: no such file")).usage();
    }
    if !build.trust {
        return Err(anyhow!(
            "replaying `{name}` runs the programs in it with your permissions, and without a sandbox. If you trust \
             its author, add --trust"
        ))
        .usage();
    }
    let cache = Cache::open().context("a pack needs the cache").usage()?;
    let store = Store::open().context("a pack needs the cache").usage()?;
    let content = File::open(file).with_context(|| name.to_string()).usage()?;
    let folder = folders::create(out, &file.file_stem().unwrap_or_default().to_string_lossy())?;
    if let Err(error) = pack::unpack(content, &folder, &cache, &store) {
        let _ = fs::remove_dir_all(&folder).and_then(|()| fs::remove_dir(out));
        let blame =
            if error.raw_os_error().is_some() { Failure::Unavailable } else { Failure::Usage };
        return Err(blame(anyhow!("cannot unpack `{name}`: {error}")));
    }
    complain(&format!("unpacked the run to {}", folder.display()));
    replay.what = folder;
    Ok(())
}
