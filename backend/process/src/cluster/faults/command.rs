//! Runs the user's shell commands that inject and heal the fault `command`.

use crate::cluster::nodes::Node;
use crate::launcher::{Launcher, Site, on_host};
use crate::{Kind, NodeProcess};
use chaos_logs::crash_reports::Report;
use chaos_node::{Nanos, NodeId};
use chaos_plan::faults::command::{Command, NO_HEAL_IN_CONTAINERS, Stage};
use chaos_text::text::shortened;
use std::collections::VecDeque;
use std::fs::File;
use std::io::Read;
use std::process::ExitStatus;

/// The minimum time between two attempts of a `heal` command.
const PAUSE: Nanos = Nanos::from_millis(250);
/// Bytes of output that are read at a time.
const CHUNK: u64 = 1 << 20;
/// Lines of output that are searched for an error message.
const LAST_LINES: usize = 200;

/// The execution of a fault's `run` command or of its `heal` command, for one node.
pub(super) struct FaultCommand {
    pub(super) fault: usize,
    pub(super) node: NodeId,
    command: Command,
    stage: Stage,
    began: Nanos,
    deadline: Nanos,
    running: Option<(NodeProcess, File)>,
    next_attempt: Nanos,
    /// The last lines that the present attempt has printed.
    output: VecDeque<String>,
    /// Why the last attempt did not succeed.
    failure: Option<String>,
}

pub(super) enum Outcome {
    Succeeded(Stage),
    /// The command failed. The text completes the sentence "it …".
    Failed(String),
    /// The run cannot be checked, for this reason.
    Inconclusive(String),
}

impl FaultCommand {
    pub(super) fn new(
        fault: usize,
        node: &mut Node,
        command: &Command,
        stage: Stage,
        now: Nanos,
    ) -> FaultCommand {
        let deadline = now + command.timeout;
        if command.restart {
            node.may_exit = true;
        }
        FaultCommand {
            fault,
            node: node.id,
            command: command.clone(),
            began: now,
            stage,
            deadline,
            running: None,
            next_attempt: now,
            output: VecDeque::new(),
            failure: None,
        }
    }

    /// Restarts the timeout of a `heal` command. It is called while another fault may keep that command from working.
    pub(super) fn renew_deadline(&mut self, now: Nanos) {
        if self.stage == Stage::Heal {
            self.deadline = now + self.command.timeout;
        }
    }

    /// Starts the command, or copies its output to the node's log. Returns `None` until the command has an outcome.
    pub(super) fn poll(
        &mut self,
        site: &Site,
        launcher: &dyn Launcher,
        node: &mut Node,
    ) -> Option<Outcome> {
        let (now, label) = (site.arena.now(), self.command.label(self.stage));
        if self.command.restart && self.command.heal.is_some() && launcher.is_container(self.node) {
            return Some(Outcome::Inconclusive(NO_HEAL_IN_CONTAINERS.to_owned()));
        }
        let failure = match self.status(node, now) {
            Some(status) if status.success() => return Some(Outcome::Succeeded(self.stage)),
            Some(status) if matches!(status.code(), Some(126 | 127)) => {
                return Some(Outcome::Inconclusive(format!(
                    "{label} could not start a program{}",
                    self.message()
                )));
            }
            Some(status) => format!("failed ({status}){}", self.message()),
            None if now > self.deadline => {
                let late = || format!("did not finish within {}", self.command.timeout);
                self.failure.take().unwrap_or_else(late)
            }
            None if self.running.is_some() || now < self.next_attempt => return None,
            None => self.start(site, launcher, node).err()?,
        };
        self.running = None;
        match self.stage {
            Stage::Run => Some(Outcome::Failed(failure)),
            Stage::Heal if now > self.deadline => Some(Outcome::Inconclusive(format!(
                "a fault of {} was not healed: {label} {failure}",
                self.node
            ))),
            Stage::Heal => {
                let pause = ((now - self.began).min(self.command.timeout) / 8).max(PAUSE);
                (self.failure, self.next_attempt) = (Some(failure), now + pause);
                None
            }
        }
    }

    fn status(&mut self, node: &mut Node, now: Nanos) -> Option<ExitStatus> {
        let (process, output) = self.running.as_ref()?;
        let (status, mut bytes) = (process.try_wait(), Vec::new());
        let _ = output.take(CHUNK).read_to_end(&mut bytes);
        for line in String::from_utf8_lossy(&bytes).lines().filter(|line| !line.trim().is_empty()) {
            node.output.add("[command] ", format!("{line}\n").as_bytes(), now);
            if self.output.len() == LAST_LINES {
                self.output.pop_front();
            }
            self.output.push_back(line.to_owned());
        }
        status
    }

    /// A colon and the headline of the command's last exception or panic, or else its last line, if it has one.
    fn message(&self) -> String {
        let output = Vec::from_iter(self.output.iter().map(String::as_str)).join("\n");
        let headline = Report::all(&output).last().map(|report| report.headline());
        let line = headline.as_ref().or(self.output.back());
        line.map_or_default(|line| format!(": {}", shortened(line.trim(), 200)))
    }

    fn start(
        &mut self,
        site: &Site,
        launcher: &dyn Launcher,
        node: &mut Node,
    ) -> Result<(), String> {
        let (place, is_contained) = (site.place(self.node), launcher.is_container(self.node));
        if is_contained && !(node.runs(node.starts()) && launcher.can_exec(site, self.node)) {
            return Err("did not run, because the container was down".to_owned());
        }
        let words = ["/bin/sh", "-c", self.command.text(self.stage)].map(str::to_owned);
        let inside = launcher.exec(site, self.node, &words);
        let mut command = inside
            .unwrap_or_else(|| on_host(launcher.software(), site, self.node, &words, Kind::Driver));
        let facts = [
            ("CHAOS_ID", self.node.to_string()),
            ("CHAOS_IP", place.ip().to_string()),
            ("CHAOS_PORT", place.port(0).to_string()),
        ];
        command.env.extend(facts.map(|(name, value)| (name.into(), value.into())));
        let spawned = match is_contained {
            true => site.arena.spawn(self.node, &command),
            false => site.arena.spawn_client(&command),
        };
        let mut process = spawned.map_err(|error| format!("did not start ({error})"))?;
        self.output.clear();
        self.running = process.take_stdout().map(|output| (process, output.into()));
        Ok(())
    }
}
