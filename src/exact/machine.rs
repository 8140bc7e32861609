//! One Linux for one run, as a process of this machine.

use super::chance::Chance;
use super::inside::{ANSWER, EXECUTION, FOLDER, OPENED, ORDER, Order, PROGRAM, QUESTION};
use super::kernel::Kernel;
use crate::process::cluster::Question;
use crate::sys::process::{die_with_parent, pin_to_cpu};
use chaos_property::Execution;
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use std::collections::BTreeSet;
use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

/// The memory that the machine sees. Only what is used costs something.
const MEMORY: &str = "2048M";

/// The beginning of the year 2026, in nanoseconds: certificates are valid, and no run knows today's date.
const START: u64 = 1_767_225_600_000_000_000;

/// How often a run is looked at.
const POLL: Duration = Duration::from_millis(5);

/// What the kernel prints, in the machine's folder.
const CONSOLE: &str = "console";

/// The kernel's exit code when a program computes for so long that the run cannot go on.
const GAVE_UP: i32 = 75;

/// What a machine hands back.
#[derive(Default)]
pub(super) struct Output {
    /// Empty unless it executed a plan.
    pub(super) execution: Execution,
    /// What the question's command printed, or the version.
    pub(super) answer: Vec<u8>,
    /// The host files that it opened.
    pub(super) opened: BTreeSet<PathBuf>,
}

/// How a machine ended.
pub(super) enum End {
    Finished(Box<Output>),
    Cancelled,
    TimedOut,
    /// Without a result. The text says why, as far as the machine printed it.
    Failed(String),
}

/// Starts a machine that carries out an order on one processor, and waits for its end.
///
/// # Errors
/// If it cannot be started.
pub(super) fn run(
    (kernel, memory, processor): (&Kernel, &Path, usize),
    (order, question): (&Order, Option<&Question>),
    limit: Option<Duration>,
    is_cancelled: &dyn Fn() -> bool,
) -> io::Result<End> {
    let folder = Folder::create()?;
    fs::write(folder.0.join(ORDER), serde_json::to_vec(order)?)?;
    fs::write(folder.0.join(QUESTION), serde_json::to_vec(&question)?)?;
    let mut linux = start((kernel, memory, processor), order, &folder.0)?;
    let began = Instant::now();
    let status = loop {
        if let Some(status) = linux.0.try_wait()? {
            break status;
        }
        if is_cancelled() {
            return Ok(End::Cancelled);
        }
        if limit.is_some_and(|limit| began.elapsed() >= limit) {
            return Ok(End::TimedOut);
        }
        sleep(POLL);
    };
    match fs::read(folder.0.join(EXECUTION)) {
        Ok(execution) => Ok(match output(&execution, &folder.0) {
            Ok(output) => End::Finished(Box::new(output)),
            Err(error) => End::Failed(format!("cannot parse the guest's result: {error}")),
        }),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let console = fs::read(folder.0.join(CONSOLE)).unwrap_or_default();
            let said = last_words(&String::from_utf8_lossy(&console));
            Ok(End::Failed(match (status.code(), status.signal()) {
                (Some(GAVE_UP), _) => {
                    format!("{said}, and time stands still in an exact run while one computes")
                }
                (Some(code), _) => format!("the machine ended with exit code {code}: {said}"),
                (None, signal) => {
                    format!("the machine ended with signal {}: {said}", signal.unwrap_or_default())
                }
            }))
        }
        Err(error) => Err(error),
    }
}

fn output(execution: &[u8], folder: &Path) -> io::Result<Output> {
    Ok(Output {
        execution: serde_json::from_slice::<Option<_>>(execution)?.unwrap_or_default(),
        answer: fs::read(folder.join(ANSWER))?,
        opened: serde_json::from_slice(&fs::read(folder.join(OPENED))?)?,
    })
}

fn start(
    (kernel, memory, processor): (&Kernel, &Path, usize),
    order: &Order,
    folder: &Path,
) -> io::Result<Linux> {
    // The guest would follow a symbolic link, and the depth of its target would change the run.
    let (own, program) = (std::env::current_exe()?, folder.join(PROGRAM));
    fs::hard_link(&own, &program).or_else(|_| fs::copy(&own, &program).map(drop))?;
    let console = File::create(folder.join(CONSOLE))?;
    let mut command = Command::new(&kernel.path);
    command.args(arguments(&order.chance));
    command
        .env_clear()
        .env("HOME", folder)
        .env("TMPDIR", memory)
        .env("PATH", "/usr/bin:/bin:/usr/sbin:/sbin");
    command.stdin(Stdio::null()).stdout(console.try_clone()?).stderr(console);
    command.current_dir(folder).process_group(0);
    // A tester that is killed cannot end its machines.
    die_with_parent(&mut command);
    // Across two processors, a switch between the kernel and its processes costs several times as much.
    pin_to_cpu(&mut command, processor)?;
    command.spawn().map(Linux)
}

/// The kernel's command line. The kernel's random numbers depend on all of it, so it only holds what the seed
/// decides. The machine finds everything else in the working directory of this process.
fn arguments(chance: &Chance) -> Vec<String> {
    let words = [
        format!("mem={MEMORY}"),
        "root=/dev/root rootfstype=hostfs rootflags=/ ro".to_owned(),
        "time-travel=inf-cpu".to_owned(),
        format!("time-travel-start={START}"),
        "con=null con0=fd:0,fd:1 panic=-1 noreboot quiet seccomp=on".to_owned(),
        format!("chaos.seed={}", chance.entropy),
        noise(chance),
        // What the kernel does not know becomes an argument of its first process.
        format!("init={FOLDER}/{PROGRAM} inside"),
    ];
    words.iter().flat_map(|words| words.split(' ').map(str::to_owned)).collect()
}

/// How long system calls take, and after how many of them a thread stands still for a while.
fn noise(chance: &Chance) -> String {
    let Chance { noise, cost, switch, pause, .. } = chance;
    format!("chaos.noise={noise},{cost},{switch},{pause}")
}

/// The last line that says why a machine ended. The kernel prints a stack after a panic, and complains when
/// its first process ends, which has said why.
fn last_words(console: &str) -> String {
    let says_why = |line: &&str| !line.is_empty() && *line != "reboot: Power down";
    let lines: Vec<&str> = console.lines().map(str::trim).filter(says_why).collect();
    // Our own additions to the kernel.
    if let Some(said) = lines.iter().find_map(|line| line.strip_prefix("chaos: ")) {
        return said.to_owned();
    }
    let end = lines.iter().position(|line| line.contains("Kernel panic"));
    let last = match end {
        Some(end) if end > 0 && lines[end].contains("kill init") => Some(end - 1),
        Some(end) => Some(end),
        None => lines.len().checked_sub(1),
    };
    last.map_or("it printed nothing", |last| lines[last]).to_owned()
}

/// The processes of a machine. Dropping it kills them all.
struct Linux(Child);

impl Drop for Linux {
    fn drop(&mut self) {
        let group = i32::try_from(self.0.id()).expect("a process id is a positive number");
        let _ = killpg(Pid::from_raw(group), Signal::SIGKILL);
        let _ = self.0.wait();
    }
}

/// A folder for the files of one machine, removed at the end.
struct Folder(PathBuf);

impl Folder {
    fn create() -> io::Result<Folder> {
        static MADE: AtomicU32 = AtomicU32::new(0);
        let number = MADE.fetch_add(1, Ordering::Relaxed);
        let name = format!("chaos-exact-{:010}-{number:010}", std::process::id());
        let path = std::path::absolute(std::env::temp_dir())?.join(name);
        // It holds what the environment of the run has, such as tokens.
        DirBuilder::new().mode(0o700).create(&path)?;
        Ok(Folder(path))
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.0);
    }
}
