//! `chaos container`: starts a container, or a command in one.
//!
//! The tester starts it as a node, in the node's network. It forks the container's first process, waits for it, and
//! exits in the same way. Both know the container by its *state directory*, which the tester makes anew for each start:
//!
//! ```text
//! start.json   a Start
//! hosts        its /etc/hosts
//! pid          of the first process, as soon as that runs the container's program
//! hooks-ran    empty, as soon as its `post_start` is over
//! ```

use super::manifest::{Container, Hook, User};
use super::{root, ulimits};
use anyhow::{Context, anyhow};
use chaos_backend_sys::container::{limit_capabilities, reset_signal};
use chaos_backend_sys::process::{PidFd, exit_now, fork};
use nix::sched::{CloneFlags, setns, unshare};
use nix::sys::resource::{Resource, setrlimit};
use nix::sys::signal::{SigSet, Signal, kill, raise};
use nix::sys::stat::{Mode, umask};
use nix::sys::wait::{Id, WaitPidFlag, WaitStatus, waitid, waitpid};
use nix::unistd::{Gid, Pid, Uid, dup2_stdin, setgid, setgroups, sethostname, setuid};
use serde::{Deserialize, Serialize};
use std::convert::Infallible;
use std::os::unix::fs::{PermissionsExt, fchown};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, io};

/// The exit code if the program could not be started. Docker has the same.
pub const NOT_STARTED: u8 = 125;

pub const HOOKS_RAN: &str = "hooks-ran";

const NAMESPACES: CloneFlags =
    CloneFlags::CLONE_NEWNS.union(CloneFlags::CLONE_NEWUTS).union(CloneFlags::CLONE_NEWIPC);

/// One start of a container.
#[derive(Debug, Serialize, Deserialize)]
pub struct Start {
    pub container: Container,
    /// The directories of its image and of the project's files.
    pub image: PathBuf,
    pub files: Option<PathBuf>,
    pub disk: PathBuf,
    pub drive: PathBuf,
    /// How many writable layers it has had before.
    pub layer: u32,
    pub is_first: bool,
    /// Where [SDKs](crate::antithesis) write.
    pub output: PathBuf,
    pub may_lose_power: bool,
    pub hostname: String,
    /// The text of `/etc/hosts`.
    #[serde(skip)]
    pub hosts: String,
}

impl Start {
    /// Makes the state directory.
    ///
    /// # Errors
    /// If it cannot be written.
    pub fn write(&self, state: &Path) -> io::Result<()> {
        let _ = fs::remove_dir_all(state);
        fs::create_dir(state)?;
        fs::set_permissions(state, PermissionsExt::from_mode(0o700))?;
        fs::write(state.join("hosts"), &self.hosts)?;
        // Whatever the umask is, each user of the container resolves names.
        fs::set_permissions(state.join("hosts"), PermissionsExt::from_mode(0o644))?;
        fs::write(state.join("start.json"), serde_json::to_vec(self)?)
    }

    fn read(state: &Path) -> io::Result<Start> {
        Ok(serde_json::from_slice(&fs::read(state.join("start.json"))?)?)
    }
}

/// Starts the container, or runs the words in it.
pub fn main(state: &Path, words: &[String]) -> ! {
    let Err(error) = Start::read(state).map_err(Into::into).and_then(|start| match words {
        [] => supervise(&start, state),
        words => join(&start.container, state, words),
    });
    fail(&error)
}

fn fail(error: &anyhow::Error) -> ! {
    eprintln!("chaos: {error:#}");
    exit_now(NOT_STARTED)
}

fn supervise(start: &Start, state: &Path) -> anyhow::Result<Infallible> {
    // It closes when the program is executed.
    let (mut executed, executing) = io::pipe()?;
    if let Some(first) = fork(true)? {
        drop(executing);
        io::copy(&mut executed, &mut io::sink())?;
        fs::write(state.join("pid"), first.to_string())?;
        run_hooks(start, state, first)?;
        return exit_like(first);
    }
    let prepare = || {
        unshare(NAMESPACES)?;
        sethostname(&start.hostname)?;
        umask(Mode::from_bits_truncate(0o022));
        root::enter(start, state)?;
        // The inherited one is a file of the host.
        anyhow::Ok(dup2_stdin(fs::File::open("/dev/null")?)?)
    };
    // The pipe stays open meanwhile, or a command could join namespaces that still have the host's files.
    prepare().context("cannot start the container").unwrap_or_else(|error| fail(&error));
    if start.container.init
        && let Some(program) = fork(false)?
    {
        drop(executing);
        return init(program);
    }
    execute(&start.container, &start.container.argv)
}

/// A failure ends only the first start, as it ends `docker compose up`. Later a fault may be its cause.
fn run_hooks(start: &Start, state: &Path, first: Pid) -> anyhow::Result<()> {
    for Hook { argv, env, directory, user } in &start.container.post_start {
        let Some(child) = fork(false)? else {
            let mut own = Container {
                directory: directory.clone(),
                user: user.clone(),
                ..start.container.clone()
            };
            own.env.extend(env.clone());
            let Err(error) = join(&own, state, argv);
            fail(&error)
        };
        let has_failed = waitpid(child, None)? != WaitStatus::Exited(child, 0);
        let peek = WaitPidFlag::WEXITED | WaitPidFlag::WNOHANG | WaitPidFlag::WNOWAIT;
        if has_failed && waitid(Id::Pid(first), peek)? == WaitStatus::StillAlive {
            let error = anyhow!("error: the `post_start` command `{}` failed", argv.join(" "));
            if start.is_first {
                return Err(error);
            }
            eprintln!("chaos: {error}");
        }
    }
    Ok(fs::write(state.join(HOOKS_RAN), "")?)
}

fn join(container: &Container, state: &Path, words: &[String]) -> anyhow::Result<Infallible> {
    let pid = fs::read_to_string(state.join("pid")).ok().and_then(|pid| pid.parse().ok());
    let first = pid.and_then(|pid| PidFd::open(pid).ok());
    let first = first.ok_or_else(|| anyhow!("the container does not run"))?;
    setns(&first, CloneFlags::CLONE_NEWPID).context("the container does not run")?;
    if let Some(child) = fork(false)? {
        return exit_like(child);
    }
    setns(&first, NAMESPACES).context("the container does not run")?;
    // The kernel may have refused to make one.
    let _ = setns(&first, CloneFlags::CLONE_NEWCGROUP);
    execute(container, words)
}

fn exit_like(child: Pid) -> anyhow::Result<Infallible> {
    loop {
        match waitpid(child, None) {
            Ok(WaitStatus::Exited(_, code)) => exit_now(code as u8),
            Ok(WaitStatus::Signaled(_, signal, _)) => {
                setrlimit(Resource::RLIMIT_CORE, 0, 0)?;
                reset_signal(signal);
                raise(signal)?;
                exit_now(128 + signal as u8)
            }
            Ok(_) | Err(nix::Error::EINTR) => {}
            Err(error) => return Err(error.into()),
        }
    }
}

/// Passes signals on to the program, and reaps orphans until the program exits.
fn init(program: Pid) -> anyhow::Result<Infallible> {
    let signals = SigSet::all();
    signals.thread_block()?;
    loop {
        match waitpid(None, Some(WaitPidFlag::WNOHANG))? {
            WaitStatus::Exited(pid, code) if pid == program => exit_now(code as u8),
            WaitStatus::Signaled(pid, signal, _) if pid == program => exit_now(128 + signal as u8),
            WaitStatus::StillAlive => match signals.wait() {
                Ok(Signal::SIGCHLD) | Err(_) => {}
                Ok(signal) => _ = kill(program, signal),
            },
            _ => {}
        }
    }
}

/// The environment of this process adds to that of the container.
fn execute(container: &Container, argv: &[String]) -> anyhow::Result<Infallible> {
    let (program, args) = argv.split_first().context("the container has no command")?;
    ulimits::apply(&container.ulimits).context("cannot set the `ulimits`")?;
    // Programs open `/dev/stdout` and `/dev/stderr`.
    let _ = fchown(io::stdout(), Some(container.user.uid), None);
    let _ = fchown(io::stderr(), Some(container.user.uid), None);
    env::set_current_dir(&container.directory)?;
    limit_capabilities()?;
    let User { uid, gid, .. } = container.user;
    become_user(&container.user).with_context(|| format!("cannot become user {uid}:{gid}"))?;
    let more: Vec<_> = env::vars_os().collect();
    let error = Command::new(program).args(args).envs(&container.env).envs(more).exec();
    if error.kind() == io::ErrorKind::NotFound
        && program.contains('/')
        && std::path::Path::new(program).exists()
    {
        anyhow::bail!(
            "cannot execute `{program}` in the container: the image lacks its interpreter or dynamic loader"
        );
    }
    Err(error).with_context(|| format!("cannot execute `{program}` in the container"))
}

fn become_user(User { uid, gid, groups }: &User) -> io::Result<()> {
    // It is denied if there is only one id.
    let _ = setgroups(&groups.iter().copied().map(Gid::from_raw).collect::<Vec<_>>());
    if setgid(Gid::from_raw(*gid)).and_then(|()| setuid(Uid::from_raw(*uid))).is_ok() {
        return Ok(());
    }
    // The ids do not exist here. In a nested namespace, the present ones go by those numbers.
    let (user, group) = (Uid::effective(), Gid::effective());
    unshare(CloneFlags::CLONE_NEWUSER)?;
    fs::write("/proc/self/setgroups", "deny")?;
    fs::write("/proc/self/uid_map", format!("{uid} {user} 1"))?;
    fs::write("/proc/self/gid_map", format!("{gid} {group} 1"))
}
