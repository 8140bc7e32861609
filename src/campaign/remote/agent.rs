//! `chaos agent`: the child process that talks to the cluster.
//!
//! A campaign in real time enters namespaces from which no cluster can be reached, so it starts the agent before. The
//! agent also survives a SIGKILL of the campaign, and then cancels its jobs. Requests and responses are lines of JSON.

use super::inputs::Shipment;
use super::kubernetes::Kubernetes;
use super::slurm::Slurm;
use super::{Engine, EngineError, Jobs, call};
use crate::campaign::config::options::{EngineOption, EngineOptions};
use crate::campaign::interrupt_on_signals;
use chaos::shrink::Interrupt;
use nix::poll::{PollFd, PollFlags, poll};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Write};
use std::os::fd::AsFd;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::{Duration, Instant};

/// How long an interrupted campaign waits for its jobs to be cancelled. The agent goes on after that.
const GRACE: Duration = Duration::from_secs(10);

/// What an engine knows of its campaign.
#[derive(Serialize, Deserialize)]
pub(super) struct Setup {
    /// An absolute path.
    pub(super) campaign: PathBuf,
    pub(super) options: EngineOptions,
    pub(super) budget: Option<Duration>,
    pub(super) needs_namespaces: bool,
    pub(super) shipment: Shipment,
}

#[derive(Serialize, Deserialize)]
enum Request {
    Open(Box<Setup>),
    Submit(BTreeSet<u64>),
    Poll,
    Cancel,
    Detach,
}

/// Only the response to a poll has jobs.
type Response = Result<Jobs, EngineError>;

/// The campaign's end of the connection.
pub(in crate::campaign) struct Agent {
    process: Child,
    responses: BufReader<ChildStdout>,
    /// An interruption leaves a request without its response.
    outstanding: usize,
    interrupt: Interrupt,
}

impl Agent {
    /// None for a campaign on this machine.
    pub(in crate::campaign) fn start(options: &EngineOptions) -> io::Result<Option<Agent>> {
        match options.on {
            None => return Ok(None),
            Some(EngineOption::Slurm) => call::require("sbatch", "Slurm")?,
            // Errors in the template are reported first.
            Some(EngineOption::Kubernetes) => {}
        }
        let mut command = Command::new(std::env::current_exe()?);
        // Signals to the campaign's process group must not reach it.
        command.arg("agent").process_group(0);
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let responses = BufReader::new(process.stdout.take().expect("it is a pipe"));
        Ok(Some(Agent { process, responses, outstanding: 0, interrupt: Interrupt::default() }))
    }

    pub(super) fn open(&mut self, setup: Setup, interrupt: &Interrupt) -> Result<(), EngineError> {
        self.interrupt = interrupt.clone();
        self.request(&Request::Open(Box::new(setup)), Duration::ZERO).map(drop)
    }

    /// An interruption ends the wait, but not before the grace period is over.
    fn request(&mut self, request: &Request, grace: Duration) -> Response {
        let (line, began) =
            (serde_json::to_string(request).map_err(io::Error::from)?, Instant::now());
        let stdin = self.process.stdin.as_mut().ok_or(EngineError::NoAgent)?;
        writeln!(stdin, "{line}").map_err(|_| EngineError::NoAgent)?;
        self.outstanding += 1;
        let mut response = String::new();
        while self.outstanding > 0 {
            let pipe = PollFd::new(self.responses.get_ref().as_fd(), PollFlags::POLLIN);
            if !self.responses.buffer().is_empty() || poll(&mut [pipe], 100_u8) == Ok(1) {
                response.clear();
                self.responses.read_line(&mut response)?;
                self.outstanding -= 1;
            } else if self.interrupt.is_set() && began.elapsed() > grace {
                return Err(EngineError::Interrupted);
            }
        }
        serde_json::from_str(&response).map_err(|_| EngineError::NoAgent)?
    }

    /// The agent exits after this request.
    fn last_request(&mut self, request: &Request) -> Result<(), EngineError> {
        let response = self.request(request, GRACE);
        if self.outstanding == 0 {
            self.process.wait()?;
        }
        response.map(drop)
    }
}

impl Engine for Agent {
    fn submit(&mut self, shards: &BTreeSet<u64>) -> Result<(), EngineError> {
        self.request(&Request::Submit(shards.clone()), Duration::ZERO).map(drop)
    }

    fn poll(&mut self) -> Response {
        self.request(&Request::Poll, Duration::ZERO)
    }

    fn cancel(&mut self) -> Result<(), EngineError> {
        self.last_request(&Request::Cancel)
    }

    fn detach(&mut self) -> Result<(), EngineError> {
        self.last_request(&Request::Detach)
    }
}

/// Serves the campaign on standard input and output, until that ends or dies.
pub fn serve() -> io::Result<()> {
    // A service manager sends SIGTERM to all processes, and the campaign then needs this one.
    interrupt_on_signals()?;
    let lines = io::stdin().lines().map_while(Result::ok);
    let mut requests = lines.map_while(|line| serde_json::from_str::<Request>(&line).ok());
    let Some(Request::Open(setup)) = requests.next() else { return Ok(()) };
    // The agent of a killed campaign may still be cancelling its jobs. Some file systems have no locks.
    let turn = File::create(setup.campaign.join("agent.lock"))?;
    let _ = turn.lock();
    let mut engine = match open(*setup) {
        Ok(engine) => engine,
        Err(error) => {
            respond(&Err(error));
            return Ok(());
        }
    };
    respond(&Ok(Jobs::new()));
    let last = loop {
        match requests.next() {
            Some(Request::Submit(shards)) => respond(&engine.submit(&shards).map(|()| Jobs::new())),
            Some(Request::Poll) => respond(&engine.poll()),
            Some(Request::Detach) => break engine.detach(),
            Some(Request::Cancel | Request::Open(_)) | None => break engine.cancel(),
        }
    };
    respond(&last.map(|()| Jobs::new()));
    Ok(())
}

fn open(setup: Setup) -> Result<Box<dyn Engine>, EngineError> {
    std::fs::create_dir_all(setup.campaign.join("shards"))?;
    Ok(match setup.options.on.expect("only a campaign on a cluster has an agent") {
        EngineOption::Slurm => Box::new(Slurm::open(setup)?),
        EngineOption::Kubernetes => Box::new(Kubernetes::open(setup)?),
    })
}

fn respond(response: &Response) {
    // If the campaign has died, no request follows.
    let _ =
        writeln!(io::stdout(), "{}", serde_json::to_string(response).expect("it is plain data"));
}
