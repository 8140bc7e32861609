//! A command or a shell in a node of a paused cluster.
//!
//! The run's event loop stands still, so no operation or fault begins or ends. Nodes and the network still run, or they
//! could not respond. Time passes only in [`Console::advance`], which returns once a terminal waits for keys.

use super::context::Context;
use crate::{Kind, NodeCommand, NodeProcess, find_program};
use chaos_backend_sys::process::resize_terminal;
use chaos_node::{Nanos, NodeId};
use nix::fcntl::OFlag;
use nix::poll::{PollFd, PollFlags, ppoll};
use nix::pty::{posix_openpt, ptsname_r, unlockpt};
use nix::sys::termios::{LocalFlags, tcgetattr};
use nix::sys::time::TimeSpec;
use nix::unistd::{Pid, getpgid, tcgetpgrp};
use serde::{Deserialize, Serialize};
use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::os::fd::{AsFd, OwnedFd};
use std::path::Path;

/// The least and the most virtual time that passes before the command's output is returned to the user.
const MOMENT: Nanos = Nanos(20_000);
const SLICE: Nanos = Nanos::from_millis(20);
/// The maximum number of bytes of output that are returned at a time.
const MOST_BYTES: usize = 64 << 10;
/// The file from which a command reads its standard input.
const INPUT: &str = "/run/chaos-input";

/// A command to run in a node of a paused cluster.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Question {
    pub node: NodeId,
    /// The program and its arguments.
    pub words: Vec<String>,
    pub stdin: Stdin,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Stdin {
    Empty,
    Bytes(Vec<u8>),
    /// A pseudo-terminal, with the value of `TERM`.
    Terminal(String, Size),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Size {
    pub rows: u16,
    pub columns: u16,
}

/// What the user has typed or resized since the console last returned output.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Keys {
    pub bytes: Vec<u8>,
    /// The new size of the terminal.
    pub size: Option<Size>,
}

/// What the command has printed since the console last returned output.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Screen {
    pub bytes: Vec<u8>,
    pub activity: Activity,
    /// The time of the run.
    pub now: Nanos,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Activity {
    /// The command waits for keyboard input.
    Prompt,
    Busy,
    Exited,
}

pub struct Console<'a> {
    context: &'a Context,
    process: NodeProcess,
    /// A pipe, or the master of the terminal.
    output: File,
    is_terminal: bool,
    /// The keys for which the terminal has no room yet.
    typed: Vec<u8>,
}

impl<'a> Console<'a> {
    pub(super) fn open(context: &'a Context, question: &Question) -> io::Result<Console<'a>> {
        let (mut command, mut master) = (command(context, question)?, None);
        match &question.stdin {
            Stdin::Empty => {}
            Stdin::Bytes(bytes) => {
                fs::write(INPUT, bytes)?;
                command.input = Some(INPUT.into());
            }
            Stdin::Terminal(name, size) => {
                let flags = OFlag::O_RDWR | OFlag::O_NOCTTY | OFlag::O_NONBLOCK | OFlag::O_CLOEXEC;
                let pty = posix_openpt(flags)?;
                unlockpt(&pty)?;
                resize_terminal(pty.as_fd(), size.rows, size.columns)?;
                let number = ptsname_r(&pty)?.trim_start_matches("/dev/pts/").parse();
                command.kind = Kind::Terminal { number: number.map_err(io::Error::other)? };
                let prompt = format!("{}# ", context.site.spec.target.names().of(question.node));
                let env = [("TERM", name), ("PS1", &prompt)];
                command.env.extend(env.map(|(name, value)| (name.into(), value.into())));
                master = Some(OwnedFd::from(pty));
            }
        }
        let mut process = context.site.arena.spawn(question.node, &command)?;
        let is_terminal = master.is_some();
        let output =
            master.or_else(|| process.take_stdout()).expect("a new process has its output");
        Ok(Console { context, process, output: output.into(), is_terminal, typed: Vec::new() })
    }

    /// Sends the keys, and lets time pass until the command waits for more or exits, but at most for `SLICE`.
    ///
    /// # Errors
    /// If the terminal or the pipe fails.
    pub fn advance(&mut self, keys: Keys) -> io::Result<Screen> {
        if let Some(size) = keys.size {
            resize_terminal(self.output.as_fd(), size.rows, size.columns)?;
        }
        self.typed.extend(keys.bytes);
        let (end, mut wait, mut bytes) = (self.context.now() + SLICE, MOMENT, Vec::new());
        let activity = loop {
            if !self.typed.is_empty() {
                // If the terminal's buffer is full, the remaining keys are written later.
                let taken = self.output.write(&self.typed).unwrap_or(0);
                self.typed.drain(..taken);
            }
            let readable = &mut [PollFd::new(self.output.as_fd(), PollFlags::POLLIN)];
            ppoll(readable, Some(TimeSpec::from_duration(wait.into())), None)?;
            let (known, room) = (bytes.len(), (MOST_BYTES - bytes.len()) as u64);
            let is_closed = match (&self.output).take(room).read_to_end(&mut bytes) {
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => false,
                // EIO means that no process has the terminal open any more.
                Err(error) if error.raw_os_error() == Some(libc::EIO) => true,
                read => (read? as u64) < room,
            };
            let is_quiet = bytes.len() == known;
            // Check for the exit too, because a background job may keep the terminal open.
            if is_closed || (self.is_terminal && is_quiet && self.process.try_wait().is_some()) {
                break Activity::Exited;
            } else if is_quiet && self.is_terminal && self.awaits_keys() {
                break Activity::Prompt;
            } else if bytes.len() == MOST_BYTES || self.context.now() >= end {
                break Activity::Busy;
            }
            wait = if is_quiet { wait * 2 } else { MOMENT };
        };
        Ok(Screen { bytes, activity, now: self.context.now() })
    }

    /// Whether the foreground job waits only for keyboard input. Line editors block in `select`, which does not show
    /// what they wait for. But they put the terminal in raw mode only at their prompt.
    fn awaits_keys(&self) -> bool {
        let (Ok(job), Ok(mode)) = (tcgetpgrp(&self.output), tcgetattr(&self.output)) else {
            return false;
        };
        let members = self.process.processes().into_iter();
        let members = members.filter(|pid| getpgid(Some(Pid::from_raw(*pid))) == Ok(job));
        let waits: Vec<BlockedOn> = members.map(BlockedOn::of).collect();
        let is_raw = !mode.local_flags.contains(LocalFlags::ICANON);
        let only_reads = waits.contains(&BlockedOn::Terminal) && !waits.contains(&BlockedOn::Other);
        !waits.is_empty() && !waits.contains(&BlockedOn::Nothing) && (is_raw || only_reads)
    }
}

/// What a process waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum BlockedOn {
    Nothing,
    Terminal,
    /// A child, or the other end of a pipe.
    Process,
    Other,
}

impl BlockedOn {
    fn of(pid: i32) -> BlockedOn {
        let call = fs::read_to_string(format!("/proc/{pid}/syscall")).unwrap_or_default();
        let mut words = call.split(' ');
        match words.next().and_then(|number| number.parse().ok()) {
            None => BlockedOn::Nothing,
            Some(libc::SYS_wait4 | libc::SYS_waitid) => BlockedOn::Process,
            Some(libc::SYS_read) => {
                let file = words.next().and_then(|fd| {
                    let fd = u32::from_str_radix(fd.strip_prefix("0x")?, 16).ok()?;
                    fs::read_link(format!("/proc/{pid}/fd/{fd}")).ok()
                });
                match file.unwrap_or_default() {
                    file if file.starts_with("/dev/pts") || file == Path::new("/dev/tty") => {
                        BlockedOn::Terminal
                    }
                    file if file.to_string_lossy().starts_with("pipe:") => BlockedOn::Process,
                    _ => BlockedOn::Other,
                }
            }
            Some(_) => BlockedOn::Other,
        }
    }
}

/// Builds the command to run in a node, with the node's address and its program's variables in the environment.
fn command(context: &Context, Question { node, words, .. }: &Question) -> io::Result<NodeCommand> {
    let (program, args) = words.split_first().ok_or(io::ErrorKind::InvalidInput)?;
    let (place, inside) =
        (context.site.place(*node), context.launcher.exec(&context.site, *node, words));
    let mut env =
        if inside.is_some() { Vec::new() } else { context.launcher.software().environment(place) };
    let facts = [
        ("NODE", node.to_string()),
        ("ADDRESS", place.ip().to_string()),
        ("PORT", place.port(0).to_string()),
    ];
    env.extend(facts.map(|(name, value)| (name.to_owned(), value)));
    let env = env.into_iter().map(|(name, value)| (name.into(), value.into()));
    if let Some(mut inside) = inside {
        inside.env.extend(env);
        return Ok(inside);
    }
    Ok(NodeCommand {
        args: args.iter().map(OsString::from).collect(),
        env: env.chain([("PATH".into(), std::env::var_os("PATH").unwrap_or_default())]).collect(),
        ..NodeCommand::new(find_program(program)?, Kind::System)
    })
}
