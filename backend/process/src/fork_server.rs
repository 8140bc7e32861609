//! Starts nodes of the built-in protocols by `fork` instead of `exec`, as AFL's fork server does.
//!
//! A campaign starts thousands of nodes, and loading the program costs more than most of them ever compute. So
//! one process loads it, and forks a node for each request. The node is a child of the tester, like any other.
//!
//! A program with targets of a user does not serve. What its `main` has initialized, such as the keys of hash maps,
//! would be the same in all nodes, and that could hide a bug. Whenever the server fails, nodes start by `exec`.

use crate::namespaces::{NamespaceThread, Netns};
use crate::node::{Kind, NodeCommand, Started};
use chaos_backend_sys::descriptors;
use chaos_backend_sys::process::fork_sibling;
use nix::sched::{CloneFlags, setns};
use nix::sys::signal::{Signal, killpg};
use nix::sys::socket::{
    AddressFamily, ControlMessage, ControlMessageOwned, MsgFlags, SockFlag, SockType,
    UnixCredentials, recvmsg, sendmsg, setsockopt, socketpair, sockopt,
};
use nix::sys::wait::waitpid;
use nix::unistd::{Pid, chdir, dup2_stderr, dup2_stdin, dup2_stdout, setpgid};
use std::ffi::{OsStr, OsString};
use std::fs::File;
use std::io::{self, IoSlice, IoSliceMut};
use std::os::fd::{AsFd, AsRawFd, OwnedFd};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The hidden subcommand of the server. Its nodes keep that command line, and have the name `chaos node`.
pub const COMMAND: &str = "fork-server";
/// The most bytes of a request: the node's folder, target and configuration.
const LONGEST: usize = 3000;

/// Whether nodes are forked.
#[derive(Debug, Default)]
pub(crate) enum Forking {
    #[default]
    Off,
    /// The server starts with the first node.
    Wanted,
    On(ForkServer),
}

impl Forking {
    /// Forks the node, if that has the effect of its command.
    pub(crate) fn start(
        &mut self,
        launcher: &NamespaceThread,
        (command, folder): (&NodeCommand, &Path),
        network: &Netns,
    ) -> Option<Started> {
        let is_own = || std::env::current_exe().is_ok_and(|own| own == command.program);
        if matches!(self, Forking::Wanted) && command.kind == Kind::Hosted && is_own() {
            let command = command.clone();
            let server = launcher.run(move || ForkServer::start(command.program, command.env));
            *self = server.map_or(Forking::Off, Forking::On);
        }
        let Forking::On(server) = self else { return None };
        let started = server.fork(&server.request(command, folder)?, network);
        started.inspect_err(|_| *self = Forking::Off).ok()
    }
}

/// The tester's end.
#[derive(Debug)]
pub(crate) struct ForkServer {
    pid: Pid,
    socket: OwnedFd,
    program: PathBuf,
    env: Vec<(OsString, OsString)>,
}

impl ForkServer {
    /// Starts it, in the PID namespace that the calling thread gives to its children.
    fn start(program: PathBuf, env: Vec<(OsString, OsString)>) -> io::Result<ForkServer> {
        let (socket, theirs) =
            socketpair(AddressFamily::Unix, SockType::SeqPacket, None, SockFlag::SOCK_CLOEXEC)?;
        setsockopt(&socket, sockopt::PassCred, &true)?;
        let child = Command::new(&program)
            .arg(COMMAND)
            .env_clear()
            .envs(env.iter().cloned())
            .stdin(theirs)
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .process_group(0)
            .spawn()?;
        Ok(ForkServer { pid: Pid::from_raw(child.id() as i32), socket, program, env })
    }

    /// The request that has the effect of this command, if there is one.
    fn request(&self, command: &NodeCommand, folder: &Path) -> Option<Vec<u8>> {
        let [_, target, _, config] = &command.args[..] else { return None };
        let plain = NodeCommand {
            args: vec!["node".into(), target.clone(), "--config".into(), config.clone()],
            env: self.env.clone(),
            ..NodeCommand::new(self.program.clone(), Kind::Hosted)
        };
        let words = [folder.as_os_str(), target, config].map(OsStr::as_bytes);
        Some(words.join(&0)).filter(|request| *command == plain && request.len() <= LONGEST)
    }

    /// Starts a node as the leader of a process group.
    fn fork(&self, request: &[u8], network: &Netns) -> io::Result<Started> {
        let ((stdout, output), (stderr, errors)) = (io::pipe()?, io::pipe()?);
        let socket = self.socket.as_raw_fd();
        let files = [network.as_fd(), output.as_fd(), errors.as_fd()].map(|file| file.as_raw_fd());
        let rights = [ControlMessage::ScmRights(&files)];
        sendmsg::<()>(socket, &[IoSlice::new(request)], &rights, MsgFlags::MSG_NOSIGNAL, None)?;
        let (mut byte, mut space) = ([0], nix::cmsg_space!(UnixCredentials));
        let mut data = [IoSliceMut::new(&mut byte)];
        let response = loop {
            match recvmsg::<()>(socket, &mut data, Some(&mut space), MsgFlags::empty()) {
                Err(nix::Error::EINTR) => {}
                response => break response?,
            }
        };
        let (1, Some(ControlMessageOwned::ScmCredentials(node))) =
            (response.bytes, response.cmsgs()?.next())
        else {
            return Err(io::ErrorKind::UnexpectedEof.into());
        };
        let pid = Pid::from_raw(node.pid());
        setpgid(pid, pid)?;
        Ok(Started { pid, stdout, stderr: Some(stderr), may_fork: false })
    }
}

impl Drop for ForkServer {
    fn drop(&mut self) {
        // A node whose id never arrived is still in this group. Its PID namespace cannot end until it is reaped.
        let _ = killpg(self.pid, Signal::SIGKILL);
        let group = Pid::from_raw(-self.pid.as_raw());
        while matches!(waitpid(group, None), Ok(_) | Err(nix::Error::EINTR)) {}
    }
}

/// Serves the requests on standard input. Returns in each new node, with its target and configuration, and in the
/// server with `None` when the tester is gone.
///
/// # Errors
/// If a node cannot be started.
pub fn serve() -> io::Result<Option<[String; 2]>> {
    let (socket, null, mut buffer) = (io::stdin(), File::open("/dev/null")?, [0; LONGEST]);
    loop {
        let (length, files) = descriptors::receive(socket.as_fd(), &mut buffer, MsgFlags::empty())?;
        let Ok([network, output, errors]) = <[OwnedFd; 3]>::try_from(files) else {
            return Ok(None);
        };
        let mut parts = buffer[..length].splitn(3, |byte| *byte == 0);
        let [folder, target, config] = [(); 3].map(|()| parts.next().unwrap_or_default());
        setns(network, CloneFlags::CLONE_NEWNET)?;
        chdir(folder)?;
        let Some(node) = fork_sibling()? else {
            dup2_stdin(null)?;
            dup2_stdout(output)?;
            dup2_stderr(errors)?;
            nix::sys::prctl::set_name(c"chaos node")?;
            return Ok(Some(
                [target, config].map(|text| String::from_utf8_lossy(text).into_owned()),
            ));
        };
        // The kernel translates the id for the tester's PID namespace.
        let own = libc::ucred::from(UnixCredentials::new());
        let credentials = libc::ucred { pid: node.as_raw(), ..own }.into();
        let control = [ControlMessage::ScmCredentials(&credentials)];
        sendmsg::<()>(
            socket.as_raw_fd(),
            &[IoSlice::new(&[0])],
            &control,
            MsgFlags::empty(),
            None,
        )?;
    }
}
