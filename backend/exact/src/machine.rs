//! One Linux, as a group of processes of the host.
//!
//! A machine alternates between running and waiting for an input. While it waits, it can be forked any number of
//! times. `backend/kernel/README.md` has the protocol. All its files are anonymous, and it dies with this process, so
//! `kill -9` leaves nothing behind.

use super::coverage::Covering;
use super::kernel::Kernel;
use super::limits::{self, Activity, CPU_SECONDS, Overrun};
use super::memory::Memory;
use super::path::{FAST_PATH, Obstacle};
use super::protocol::{Order, STATUS};
use super::schedule::Position;
use super::settings::Settings;
use super::{events, python};
use chaos_backend_process::children;
use chaos_backend_sys::process::{die_with_parent, pass_descriptors, pin_to_cpu, reap};
use chaos_client::SharedTexts;
use chaos_node::{Nanos, NodeId};
use chaos_plan::facts::Recorded;
use chaos_plan::facts::capture::{Capture, Packet, SNAP_LENGTH};
use chaos_plan::facts::work::{KernelEntries, Work};
use chaos_plan::plan::{BusyLoop, Date};
use chaos_run::driver::RunStatus;
use nix::errno::Errno;
use nix::libc::{SIGABRT, SIGBUS, SIGILL, SIGKILL, SIGSEGV, SIGSYS, SIGXCPU};
use nix::sched::{CpuSet, sched_setaffinity};
use nix::sys::memfd::{MFdFlags, memfd_create};
use nix::sys::prctl::set_child_subreaper;
use nix::sys::signal::{Signal, killpg};
use nix::sys::socket::{ControlMessage, MsgFlags, sendmsg};
use nix::sys::wait::waitpid;
use nix::time::{ClockId, clock_getcpuclockid};
use nix::unistd::Pid;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::ffi::OsString;
use std::fs::File;
use std::io::ErrorKind::{BrokenPipe, ConnectionReset, Interrupted, WouldBlock};
use std::io::{self, IoSlice, Read, Seek, Write};
use std::os::fd::{AsFd, AsRawFd};
use std::os::unix::ffi::OsStringExt;
use std::os::unix::net::UnixStream;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};
use std::{env, thread};

/// How often a waiting caller checks its [`Watch`].
pub(super) const POLL: Duration = Duration::from_millis(10);

/// The kernel's exit code when the host has refused something.
const HOST_FAILED: i32 = 69;
/// Its exit code when it cannot continue on the fast path.
const FAST_PATH_FAILED: i32 = 75;
/// Its exit code when the host has killed one of its processes, plus the signal.
const KILLED: i32 = 128;

/// The CPU time beyond its limit in which a kernel must have stopped by itself.
const GRACE: Duration = Duration::from_secs(30);

/// The headers that are no length: from the machine, and to it.
const WAITING: u64 = u64::MAX;
const LOOP: u64 = u64::MAX - 1;
const OVERRUN: u64 = u64::MAX - 2;
const PACKET: u64 = u64::MAX - 3;
const INSPECT: u64 = u64::MAX - 4;
const BREAKPOINTS: u64 = u64::MAX - 5;
const TIME: u64 = u64::MAX - 6;
const PATH: u64 = u64::MAX - 7;
const COUNTS: u64 = u64::MAX - 8;
const FORK: u64 = u64::MAX;
const SETTINGS: u64 = u64::MAX - 1;
const LOG: u64 = u64::MAX - 2;
const PLAN_STARTS: u64 = u64::MAX - 3;
const HITS: u64 = u64::MAX - 4;

/// Why a machine has no result.
#[derive(Debug)]
pub(super) enum Stop {
    Cancelled,
    TimedOut,
    /// The run must start again, with this loop in its settings.
    Loop(BusyLoop),
    Overrun(Overrun),
    /// The run must start again on the ordinary path.
    FastPathFailed,
    /// The guest has used up its memory.
    OutOfMemory,
    /// The text says why, as far as the machine printed it.
    Failed(String),
}

impl From<io::Error> for Stop {
    fn from(error: io::Error) -> Stop {
        let advice = match error.raw_os_error().map(Errno::from_raw) {
            Some(Errno::EMFILE) => "; raise the host's `ulimit -n`, or use fewer `--jobs`",
            Some(Errno::EAGAIN) => "; check the host's `ulimit -u` and the cgroup's `pids.max`",
            _ => "",
        };
        Stop::Failed(format!("cannot run a machine: {error}{advice}"))
    }
}

/// Says when to stop waiting for a machine.
pub(super) struct Watch<'a> {
    pub(super) deadline: Option<Instant>,
    pub(super) is_cancelled: &'a dyn Fn() -> bool,
    /// Gets its status and its virtual time, many times a second.
    pub(super) show: &'a dyn Fn(RunStatus, Nanos),
}

impl Watch<'_> {
    pub(super) fn check(&self) -> Result<(), Stop> {
        match self.deadline {
            _ if (self.is_cancelled)() => Err(Stop::Cancelled),
            Some(deadline) if Instant::now() >= deadline => Err(Stop::TimedOut),
            _ => Ok(()),
        }
    }
}

/// A machine that waits for an input, unless a call has failed. Dropping it kills it.
#[derive(Debug)]
pub(super) struct Machine {
    processes: Group,
    socket: UnixStream,
    console: File,
    memory: Memory,
    is_fork: bool,
    /// Its limit, or zero.
    cpu_time: Duration,
    /// The packets that it has reported since its boot.
    capture: Capture,
    /// The busy loops with which it has booted.
    pub(super) boot_loops: Vec<BusyLoop>,
    /// The parts of the history that have left it.
    history: Vec<Arc<Recorded>>,
    texts: SharedTexts,
    covering: Option<Covering>,
    pub(super) status: RunStatus,
    /// How much of its plan it has read.
    pub(super) position: Position,
    /// None on the fast path.
    pub(super) obstacle: Option<Obstacle>,
    /// When its processes began to exist.
    began: Instant,
    /// Since its boot, as of its last report.
    work: Work,
    /// The part of that before the plan.
    boot_work: Work,
}

impl Machine {
    /// Boots Linux on one CPU, with this program as its first process. Its files are those of `root`, or of the host.
    pub(super) fn boot(
        kernel: &Kernel,
        order: &Order,
        root: Option<&Path>,
        cpu: usize,
        cpu_time: Duration,
        covering: Option<Covering>,
        watch: &Watch<'_>,
    ) -> Result<Machine, Stop> {
        let (mut machine, socket) = Machine::without_processes(Memory::new()?, cpu_time)?;
        let program = File::open(env::current_exe()?)?;
        let mut command = Command::new(&kernel.path);
        command.args(arguments(order, root.is_some())).current_dir(root.unwrap_or(Path::new("/")));
        command.process_group(0).stdin(Stdio::null());
        // The kernel finds the top of its address space by the address of a variable.
        command.env_clear().env("HOME", "/").env(CPU_SECONDS, cpu_time.as_secs().to_string());
        command.env("CHAOS_CAPTURE", if order.captures { "1" } else { "0" });
        command.env("CHAOS_COVERAGE", if covering.is_some() { "1" } else { "0" });
        command.env(FAST_PATH, if machine.obstacle.is_none() { "1" } else { "0" });
        machine.covering = covering;
        command.stdout(machine.console.try_clone()?).stderr(machine.console.try_clone()?);
        pass_descriptors(&mut command, &[socket.as_fd(), machine.memory.as_fd(), program.as_fd()])?;
        die_with_parent(&mut command);
        // Across two CPUs, a context switch between the kernel and its processes costs several times as much.
        pin_to_cpu(&mut command, cpu)?;
        machine.processes = spawn(command)?;
        log::debug!(
            "guest {:?} boots on CPU {cpu} with {} MiB",
            machine.processes.0,
            order.memory >> 20
        );
        drop(socket);
        machine.output(watch)?;
        Ok(machine)
    }

    /// A copy on this CPU, which waits for the same input. It shares no memory with this machine, and may outlive it.
    pub(super) fn fork(&self, mut memory: Memory, cpu: usize) -> Result<Machine, Stop> {
        // A fork that nobody waits for would stay a zombie, so only a machine that hangs is given up.
        const HANGS: Duration = Duration::from_secs(60);
        memory.copy_from(&self.memory)?;
        let (mut fork, socket) = Machine::without_processes(memory, self.cpu_time)?;
        let files = [socket.as_fd(), fork.memory.as_fd(), fork.console.as_fd()];
        let (header, files) = (FORK.to_ne_bytes(), files.map(|file| file.as_raw_fd()));
        let (header, files) = ([IoSlice::new(&header)], [ControlMessage::ScmRights(&files)]);
        sendmsg::<()>(self.socket.as_raw_fd(), &header, &files, MsgFlags::MSG_NOSIGNAL, None)
            .map_err(io::Error::from)?;
        drop(socket);
        let watch = Watch {
            deadline: Some(Instant::now() + HANGS),
            is_cancelled: &|| false,
            show: &|_, _| {},
        };
        let pid = Pid::from_raw(fork.header(&watch)? as i32);
        (fork.processes, fork.is_fork) = (Group(Some(pid)), true);
        log::debug!("guest {pid} is a fork on CPU {cpu}");
        fork.capture = self.capture.clone();
        fork.boot_loops.clone_from(&self.boot_loops);
        fork.covering.clone_from(&self.covering);
        (fork.status, fork.position, fork.obstacle) = (self.status, self.position, self.obstacle);
        (fork.work, fork.boot_work) = (self.work, self.boot_work);
        fork.history.clone_from(&self.history);
        let mut only = CpuSet::new();
        only.set(cpu).and_then(|()| sched_setaffinity(pid, &only)).map_err(io::Error::from)?;
        fork.output(&watch)?;
        Ok(fork)
    }

    /// Also returns the kernel's end of the socket.
    fn without_processes(memory: Memory, cpu_time: Duration) -> io::Result<(Machine, UnixStream)> {
        let (socket, theirs) = UnixStream::pair()?;
        socket.set_read_timeout(Some(POLL))?;
        let console = memfd_create("chaos-console", MFdFlags::MFD_CLOEXEC)?.into();
        Ok((
            Machine {
                processes: Group(None),
                socket,
                console,
                memory,
                is_fork: false,
                cpu_time,
                capture: Capture::default(),
                boot_loops: Vec::new(),
                history: Vec::new(),
                texts: SharedTexts::default(),
                covering: None,
                status: RunStatus::Booting,
                position: Position::default(),
                obstacle: Obstacle::known(),
                began: Instant::now(),
                work: Work::default(),
                boot_work: Work::default(),
            },
            theirs,
        ))
    }

    /// Gives the machine its input, and returns what it writes until it waits for the next.
    pub(super) fn exchange<T: DeserializeOwned>(
        &mut self,
        input: &impl Serialize,
        watch: &Watch<'_>,
    ) -> Result<T, Stop> {
        watch.check()?;
        let input = serde_json::to_vec(input).map_err(io::Error::from)?;
        self.send(&[input.len() as u64], &input)?;
        let unreadable = |error| Stop::Failed(format!("cannot parse the guest's result: {error}"));
        let output = self.output(watch)?;
        let mut lines = output.split(|byte| *byte == b'\n');
        let report = lines.next_back().unwrap_or_default();
        for line in lines {
            let mut part: Recorded = serde_json::from_slice(line).map_err(unreadable)?;
            for event in &mut part.history {
                self.texts.share(&mut event.value);
            }
            self.history.push(Arc::new(part));
        }
        serde_json::from_slice(report).map_err(unreadable)
    }

    /// Its cluster has booted, so [`Machine::work`] counts from here.
    pub(super) fn end_boot(&mut self) {
        self.boot_work = self.work;
    }

    pub(super) fn work(&self, includes_boot: bool) -> Work {
        if includes_boot { self.work } else { self.work.after_boot(self.boot_work) }
    }

    pub(super) fn take_history(&mut self) -> Vec<Recorded> {
        self.history.drain(..).map(Arc::unwrap_or_clone).collect()
    }

    /// They hold from the next input on, also in forks.
    pub(super) fn set(&mut self, Settings(bytes): &Settings) -> Result<(), Stop> {
        self.send(&[SETTINGS, bytes.len() as u64], bytes)
    }

    /// The kernel's log of events.
    pub(super) fn log(&mut self, watch: &Watch<'_>) -> Result<Vec<u8>, Stop> {
        self.send(&[LOG], &[])?;
        self.output(watch)
    }

    /// Coverage counts its times from here.
    pub(super) fn start_plan(&mut self) -> Result<(), Stop> {
        self.send(&[PLAN_STARTS], &[])
    }

    /// Adds what its finished run has executed to the campaign's coverage.
    pub(super) fn collect_coverage(
        &mut self,
        execution: &Recorded,
        watch: &Watch<'_>,
    ) -> Result<(), Stop> {
        let Some(covering) = self.covering.clone() else { return Ok(()) };
        self.send(&[HITS], &[])?;
        covering.add(&self.message(watch)?, execution);
        Ok(())
    }

    fn send_breakpoints(&mut self, watch: &Watch<'_>) -> Result<(), Stop> {
        let mut word = || self.header(watch);
        let question = [word()?, word()?, word()?, word()?];
        let path = OsString::from_vec(self.message(watch)?);
        let covering = self
            .covering
            .as_ref()
            .ok_or_else(|| Stop::Failed("the guest asked for coverage".to_owned()))?;
        self.send(&covering.breakpoints(question, Path::new(&path)), &[])
    }

    /// A length, and that many bytes.
    fn message(&mut self, watch: &Watch<'_>) -> Result<Vec<u8>, Stop> {
        let mut bytes = vec![0; self.header(watch)?.min(1 << 30) as usize];
        self.read(&mut bytes, watch)?;
        Ok(bytes)
    }

    fn send(&mut self, headers: &[u64], bytes: &[u8]) -> Result<(), Stop> {
        let mut message: Vec<u8> = headers.iter().flat_map(|it| it.to_ne_bytes()).collect();
        message.extend_from_slice(bytes);
        match self.socket.write_all(&message) {
            Err(error) if error.kind() == BrokenPipe => Err(self.exited()),
            written => Ok(written?),
        }
    }

    pub(super) fn take_capture(&mut self) -> Capture {
        std::mem::take(&mut self.capture)
    }

    pub(super) fn memory(&self) -> &Memory {
        &self.memory
    }

    /// Kills the machine. Returns the memory of a fork, which no process maps any more.
    pub(super) fn kill(mut self) -> Option<Memory> {
        self.processes.kill();
        self.is_fork.then_some(self.memory)
    }

    fn output(&mut self, watch: &Watch<'_>) -> Result<Vec<u8>, Stop> {
        let mut output = Vec::new();
        loop {
            let (known, length) = (output.len(), self.header(watch)?);
            if length == WAITING {
                return Ok(output);
            } else if length == TIME {
                (watch.show)(self.status, Nanos(self.header(watch)?));
                continue;
            } else if length == PATH {
                let reported = Obstacle::reported(self.header(watch)?);
                self.obstacle = self.obstacle.or(reported);
                continue;
            } else if length == COUNTS {
                self.receive_counts(watch)?;
                continue;
            } else if length == PACKET {
                self.receive_packet(watch)?;
                continue;
            } else if length == BREAKPOINTS {
                self.send_breakpoints(watch)?;
                continue;
            } else if length == INSPECT {
                self.inspect(watch)?;
                continue;
            } else if length == OVERRUN {
                let activity = match self.header(watch)? {
                    0 => Activity::Busy,
                    1 => Activity::Polling,
                    _ => Activity::Computing,
                };
                let used = Duration::from_nanos(self.header(watch)?);
                return Err(Stop::Overrun(Overrun { activity, used, log: self.output(watch)? }));
            } else if length == LOOP {
                let mut word = || self.header(watch);
                let (slice, address, stack, code) = (word()?, word()?, word()?, word()?);
                let time = Nanos(word()?);
                super::loops::announce(&self.message(watch)?);
                return Err(Stop::Loop(BusyLoop { slice, address, stack, code, time, boot: None }));
            }
            // The kernel writes no more than its log at a time. One that has corrupted its memory may write anything.
            output.resize(known + length.min(8 << 20) as usize, 0);
            self.read(&mut output[known..], watch)?;
            if let [STATUS, rest @ ..] = &output[known..]
                && let Some(length) = rest.iter().position(|byte| *byte == STATUS)
                && let Ok(status) = serde_json::from_slice(&rest[..length])
            {
                // A checkpoint knows only the phase of the driver.
                if matches!(status, RunStatus::Test(_))
                    || !matches!(self.status, RunStatus::Test(_))
                {
                    self.status = status;
                }
                output.drain(known..known + length + 2);
            }
        }
    }

    /// Reads two of `struct chaos_counts`.
    fn receive_counts(&mut self, watch: &Watch<'_>) -> Result<(), Stop> {
        let mut words = [[[0; 8]; 2]; 2];
        self.read(words.as_flattened_mut().as_flattened_mut(), watch)?;
        let [tester, nodes] = words.map(|counts| {
            let [system_calls, page_faults] = counts.map(u64::from_ne_bytes);
            KernelEntries { system_calls, page_faults }
        });
        self.work = Work { tester, nodes, boot: 0 };
        Ok(())
    }

    /// Reads the rest of a `struct chaos_packet`.
    fn receive_packet(&mut self, watch: &Watch<'_>) -> Result<(), Stop> {
        let (mut words, mut bytes) = ([[0; 8]; 7], [0; SNAP_LENGTH]);
        self.read(words.as_flattened_mut(), watch)?;
        self.read(&mut bytes, watch)?;
        let [sent, arrived, again, from, to, is_forged, length] = words.map(u64::from_ne_bytes);
        let [from, to] = [from, to].map(|index| NodeId((index as u16).saturating_add(1)));
        self.capture.push(Packet {
            sent: Nanos(sent),
            from,
            to,
            arrived: [arrived, again].into_iter().filter(|at| *at != u64::MAX).map(Nanos).collect(),
            is_forged: is_forged != 0,
            length: length as usize,
            bytes: bytes[..SNAP_LENGTH.min(length as usize)].to_vec(),
        });
        Ok(())
    }

    /// Reads the Python frames of a thread. They go into the kernel's log, which forks inherit.
    fn inspect(&mut self, watch: &Watch<'_>) -> Result<(), Stop> {
        let (sp, thread, mut failure) = (self.header(watch)?, self.header(watch)?, None);
        let calls = python::stack(sp, thread, &mut |address| match failure {
            Some(_) => Vec::new(),
            None => self.page(address, watch).unwrap_or_else(|stop| {
                failure = Some(stop);
                Vec::new()
            }),
        });
        failure.map_or(Ok(()), Err)?;
        let lines: String = calls.iter().map(events::script_line).collect();
        self.send(&[0, lines.len() as u64], lines.as_bytes())
    }

    /// Empty if the inspected process does not have it.
    fn page(&mut self, address: u64, watch: &Watch<'_>) -> Result<Vec<u8>, Stop> {
        self.send(&[address], &[])?;
        let mut page = vec![0; self.header(watch)?.min(python::PAGE) as usize];
        self.read(&mut page, watch)?;
        Ok(page)
    }

    fn header(&mut self, watch: &Watch<'_>) -> Result<u64, Stop> {
        let mut header = [0; 8];
        self.read(&mut header, watch)?;
        Ok(u64::from_ne_bytes(header))
    }

    fn read(&mut self, mut to: &mut [u8], watch: &Watch<'_>) -> Result<(), Stop> {
        while !to.is_empty() {
            match self.socket.read(to) {
                Ok(0) => return Err(self.exited()),
                Ok(count) => to = &mut to[count..],
                Err(error) if error.kind() == ConnectionReset => return Err(self.exited()),
                Err(error) if matches!(error.kind(), WouldBlock | Interrupted) => {
                    watch.check()?;
                    self.check_cpu_time()?;
                }
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    /// The kernel checks its limit before it runs a program, so it does not notice a loop of its own. On the fast path
    /// that loop may be in any of its processes.
    fn check_cpu_time(&self) -> Result<(), Stop> {
        let limit = self.cpu_time + GRACE;
        // They share one CPU, so they cannot have used more than the time that has passed.
        if !self.cpu_time.is_zero()
            && self.began.elapsed() > limit
            && self.processes.cpu_time() > limit
        {
            return Err(Stop::Overrun(Overrun {
                activity: Activity::Busy,
                used: self.cpu_time,
                log: Vec::new(),
            }));
        }
        Ok(())
    }

    /// Why the kernel has closed its socket.
    fn exited(&mut self) -> Stop {
        let status = self.processes.kill().unwrap_or_default();
        log::debug!("a guest has exited: {status}");
        let mut console = Vec::new();
        let _ = self.console.rewind().and_then(|()| self.console.read_to_end(&mut console));
        let said = last_words(&String::from_utf8_lossy(&console));
        if said.contains("panic_on_oom") {
            return Stop::OutOfMemory;
        }
        let signal = status.signal().or(status.code().map(|code| code - KILLED));
        let has_crashed = matches!(signal, Some(SIGSEGV | SIGBUS | SIGILL | SIGSYS | SIGABRT));
        if self.obstacle.is_none() && (has_crashed || status.code() == Some(FAST_PATH_FAILED)) {
            return Stop::FastPathFailed;
        }
        Stop::Failed(match (status.code(), status.signal()) {
            (Some(HOST_FAILED), _) => said,
            (Some(code), _) if code > KILLED => limits::killed(code - KILLED),
            (None, Some(signal @ (SIGKILL | SIGXCPU))) => limits::killed(signal),
            (Some(code), _) => format!("the machine ended with exit code {code}: {said}"),
            (None, signal) => {
                format!("the machine ended with signal {}: {said}", signal.unwrap_or_default())
            }
        })
    }
}

/// The kernel's command line. The kernel's random numbers depend on all of it, so it only holds what the seed
/// decides.
fn arguments(Order { chance, cpus, memory, .. }: &Order, has_own_root: bool) -> Vec<String> {
    // The root's own path would be an input of the run.
    let root = if has_own_root { "/proc/self/cwd/." } else { "/" };
    let words = [
        format!("mem={}M", memory >> 20),
        format!("root=/dev/root rootfstype=hostfs rootflags={root} ro"),
        "time-travel=inf-cpu".to_owned(),
        format!("time-travel-start={}", Date::UNNAMED.since_1970().0),
        format!("chaos_cpus.count={cpus}"),
        "con=null con0=fd:0,fd:1 panic=-1 noreboot quiet seccomp=on".to_owned(),
        format!("chaos.seed={}", chance.entropy),
        format!("chaos.noise={}", chance.noise_parameter()),
        // What the kernel does not know becomes an argument of its first process.
        "init=/.chaos inside".to_owned(),
    ];
    words.iter().flat_map(|words| words.split(' ').map(str::to_owned)).collect()
}

/// The last line that says why a machine ended. The kernel prints a stack after a panic, and complains when
/// its first process ends, which has said why.
fn last_words(console: &str) -> String {
    let says_why = |line: &&str| {
        !line.is_empty() && *line != "reboot: Power down" && !line.contains("`RUST_BACKTRACE=1`")
    };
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

/// Starts a kernel from a thread that never exits, because a kernel and its forks die with that thread.
fn spawn(command: Command) -> io::Result<Group> {
    type Job = (Command, Sender<io::Result<Group>>);
    static PARENT: Mutex<Option<Sender<Job>>> = Mutex::new(None);
    let mut parent = PARENT.lock().unwrap_or_else(PoisonError::into_inner);
    let parent = match &mut *parent {
        Some(parent) => parent,
        none => {
            set_child_subreaper(true)?;
            let (jobs, inbox) = channel::<Job>();
            thread::Builder::new().name("chaos-machines".to_owned()).spawn(move || {
                for (mut command, result) in inbox {
                    let group =
                        command.spawn().map(|it| Group(Some(Pid::from_raw(it.id() as i32))));
                    // It holds the kernel's end of the socket.
                    drop(command);
                    let _ = result.send(group);
                }
            })?;
            none.insert(jobs)
        }
    };
    let (result, group) = channel();
    parent.send((command, result)).map_err(|error| io::Error::other(error.to_string()))?;
    group.recv().map_err(io::Error::other)?
}

/// The process group of a kernel, which has a process for each address space of the guest.
#[derive(Debug)]
struct Group(Option<Pid>);

impl Group {
    /// Of the processes that exist now.
    fn cpu_time(&self) -> Duration {
        let Some(kernel) = self.0 else { return Duration::ZERO };
        let all = children(kernel.as_raw()).into_iter().map(Pid::from_raw).chain([kernel]);
        let times = all.filter_map(|pid| clock_getcpuclockid(pid).and_then(ClockId::now).ok());
        times.map(Duration::from).sum()
    }

    /// Returns the kernel's status, once. This process adopts the others and waits for them: so their CPU time counts
    /// as that of its children, and none of them disturbs the next machine in the same memory.
    fn kill(&mut self) -> Option<ExitStatus> {
        let kernel = self.0.take()?;
        let _ = killpg(kernel, Signal::SIGKILL);
        let (status, _) = reap(kernel);
        let all = Pid::from_raw(-kernel.as_raw());
        while matches!(waitpid(all, None), Ok(_) | Err(Errno::EINTR)) {}
        Some(status)
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        self.kill();
    }
}
