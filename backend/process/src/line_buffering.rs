//! Makes a node flush each line of its log, without changing what it prints.
//!
//! C, Perl, Python and Ruby buffer what they print into a pipe, so a line may arrive minutes late, or be lost in a kill. A
//! terminal would end that, but loggers change their format for one. So each runtime gets its own setting, as with `stdbuf`.
//! Output that a node redirects into a file is data, and keeps its buffer.

use crate::launcher::Site;
use crate::preloading::{add_word, can_name, install, preload};
use chaos_node::NodeId;
use chaos_plan::plan::ClusterSpec;
use chaos_plan::plan::server::{ClientRules, PYTHON_UNBUFFERED};
use object::read::elf::ElfFile64;
use object::{Endianness, Object, ObjectSection, ReadCache};
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

const LIBRARY: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/lines.so"));

/// Whether the workload has a pattern for the log of the user's server. A Maelstrom node logs only to standard error.
fn is_evidence(spec: &ClusterSpec) -> bool {
    let Some(server) = spec.target.server() else { return false };
    let of_roles = server.roles.iter().map(|role| &role.ready);
    let mut patterns =
        of_roles.chain([&server.ready, &server.leader, &server.follows, &server.steps_down]);
    server.client != ClientRules::Maelstrom
        && (patterns.any(Option::is_some)
            || !server.promises.is_empty()
            || !spec.never_logged.is_empty())
}

/// Adds to the variables of a node. They name files in `directory`, which the node sees as `visible`.
pub(crate) fn enable(
    spec: &ClusterSpec,
    directory: &Path,
    visible: &Path,
    env: &mut BTreeMap<String, String>,
) -> io::Result<()> {
    if !is_evidence(spec)
        || !can_name(visible)
        || spec.target.server().is_some_and(|server| server.terminal == Some(true))
    {
        return Ok(());
    }
    let library = install(directory, visible, "lines.so", LIBRARY)?;
    let ruby = install(directory, visible, "lines.rb", b"STDOUT.sync = !File.file?(STDOUT)\n")?;
    env.entry("PYTHONUNBUFFERED".to_owned()).or_insert(PYTHON_UNBUFFERED.to_owned());
    preload(env, &library);
    add_word(env, "PERL5OPT", "-M5;$|=!-f(STDOUT)");
    add_word(env, "RUBYOPT", &format!("-r{}", ruby.display()));
    Ok(())
}

/// Whether the standard output of a node is a terminal: on request, or if nothing else can make it flush.
pub(crate) fn needs_terminal(site: &Site, node: NodeId) -> bool {
    let spec = &site.spec;
    let Some(server) = spec.target.server() else { return false };
    server.terminal.unwrap_or_else(|| {
        let run = server.role_of(node).map_or(server.run.as_deref(), |role| Some(&role.run));
        let mut paths =
            run.unwrap_or_default().split_whitespace().filter(|word| word.contains('/'));
        is_evidence(spec)
            && !spec.target.has_containers()
            && (!can_name(&site.place(node).data)
                || paths.any(|path| linkage_of_c(Path::new(path)) == Some(Linkage::Static)))
    })
}

/// The program of a process whose lines may still wait in a buffer, because the settings have not reached it or its stream.
pub(crate) fn unflushed(pid: i32) -> Option<String> {
    /// They flush by themselves, or print nothing.
    const HARMLESS: [&str; 4] = ["bash", "busybox", "dash", "sleep"];
    let process = PathBuf::from(format!("/proc/{pid}"));
    let (exe, name) = (process.join("exe"), crate::stat::program(pid)?);
    let program = fs::read_link(&exe).ok()?;
    let output = fs::read_link(process.join("fd/1")).ok()?;
    let is_pipe = output.to_string_lossy().starts_with("pipe:");
    if !is_pipe || HARMLESS.iter().any(|known| program.ends_with(known)) {
        return None;
    }
    let has_library = fs::read_to_string(process.join("maps")).ok()?.contains("/lines.so");
    let is_tainted_perl =
        name == "perl" && fs::read_to_string(process.join("cmdline")).ok()?.contains("\0-T");
    let may_buffer =
        (!has_library || has_second_stream(&process, &output)) && linkage_of_c(&exe).is_some();
    (may_buffer || is_tainted_perl).then_some(name)
}

/// Whether it has duplicated the pipe of its output, or opened `/dev/stdout`. Such a stream has a buffer of its own.
fn has_second_stream(process: &Path, output: &Path) -> bool {
    let mut descriptors = fs::read_dir(process.join("fd")).into_iter().flatten().flatten();
    descriptors.any(|entry| {
        !matches!(entry.file_name().to_str(), Some("1" | "2"))
            && fs::read_link(entry.path()).is_ok_and(|file| file == output)
    })
}

#[derive(PartialEq, Eq)]
enum Linkage {
    Dynamic,
    Static,
}

/// None for Go and Rust, which flush each line anyway, and for what is no program.
fn linkage_of_c(path: &Path) -> Option<Linkage> {
    let file = ReadCache::new(path.is_file().then(|| File::open(path).ok())??);
    let elf = ElfFile64::<Endianness, _>::parse(&file).ok()?;
    let compilers =
        elf.section_by_name(".comment").and_then(|section| section.data().ok()).unwrap_or_default();
    if elf.entry() == 0
        || elf.section_by_name(".go.buildinfo").is_some()
        || String::from_utf8_lossy(compilers).contains("rustc")
    {
        return None;
    }
    Some(if elf.section_by_name(".interp").is_some() { Linkage::Dynamic } else { Linkage::Static })
}
