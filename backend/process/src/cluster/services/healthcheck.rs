//! Runs the health check of a container as Docker does: every `interval`, from its start to the end of the run. One
//! success makes it healthy, and `retries` failures in a row unhealthy.
//!
//! While chaos waits for a first success, it checks more often, like Docker's `start_interval`.

use crate::NodeProcess;
use crate::cluster::context::Context;
use crate::cluster::nodes::Node;
use crate::container::Check;
use crate::sockets::listeners;
use chaos_node::{Nanos, Observation};
use chaos_text::text::shortened;
use std::fs::File;
use std::io::{self, Read};
use std::rc::Rc;

/// While chaos waits for a first success, the pause between checks doubles from the first value up to the second.
const PAUSES: (Nanos, Nanos) = (Nanos::from_millis(100), Nanos::from_secs(1));
/// Bytes of a check's output that are kept.
const MOST_OUTPUT: usize = 4 << 10;

/// The health of a container since it last started.
#[derive(Default)]
pub(super) struct HealthCheck {
    /// The check in progress: its process, its output, and the time at which it began.
    running: Option<(Rc<NodeProcess>, File, Nanos)>,
    output: Vec<u8>,
    is_healthy: bool,
    /// The number of consecutive failed checks.
    failures: u32,
    last_failure: Option<String>,
    /// When the last check ended, or the container started.
    idle_since: Nanos,
    pause: Nanos,
}

impl HealthCheck {
    pub(super) fn new(now: Nanos) -> HealthCheck {
        HealthCheck { idle_since: now, ..HealthCheck::default() }
    }

    /// `Ok` if the container is healthy. The error says how its health check has failed.
    pub(super) fn status(&self) -> Result<(), String> {
        match &self.last_failure {
            _ if self.is_healthy => Ok(()),
            failure => {
                Err(format!("its health check {}", failure.as_deref().unwrap_or("did not finish")))
            }
        }
    }

    /// Starts the check if it is due, and notes each change of the status.
    pub(super) fn tick(&mut self, context: &mut Context, node: &mut Node, is_awaited: bool) {
        let Some(check) = node.service.as_ref().and_then(|it| it.lifecycle.check.as_ref()) else {
            return;
        };
        if !node.is_up() || node.is_held() {
            return;
        }
        let (id, site, launcher) = (node.id, &context.site, &context.launcher);
        let now = site.arena.now();
        if self.poll(check, now) {
            let text = self.status().err().unwrap_or_else(|| "its health check passed".to_owned());
            context.note(id, Observation::Note { topic: "health".to_owned(), text });
        } else if self.is_due(check, is_awaited, now)
            && !is_too_early(node, check, now)
            && launcher.can_exec(site, id)
            && let Some(command) = launcher.exec(site, id, &check.argv)
            && let Some(process) = self.begin(check, site.arena.spawn(id, &command), now)
        {
            node.adopt(&process);
        }
    }

    fn is_due(&self, check: &Check, is_awaited: bool, now: Nanos) -> bool {
        let pause = if is_awaited && !self.is_healthy { self.pause } else { Nanos::MAX };
        self.running.is_none() && now >= self.idle_since + check.interval().min(pause)
    }

    /// Tracks a check that was just spawned. Returns its process, so that faults of the container can hit it too.
    fn begin(
        &mut self,
        check: &Check,
        spawned: io::Result<NodeProcess>,
        now: Nanos,
    ) -> Option<Rc<NodeProcess>> {
        let mut process = spawned
            .map_err(|error| self.fail(check, &format!("did not start ({error})"), now))
            .ok()?;
        let (output, process) = (process.take_stdout()?, Rc::new(process));
        self.running = Some((process.clone(), output.into(), now));
        Some(process)
    }

    /// Polls the check in progress for its result or timeout. Returns whether the container's health has changed.
    fn poll(&mut self, check: &Check, now: Nanos) -> bool {
        let Some((process, output, began)) = &self.running else { return false };
        let (was_healthy, status) = (self.is_healthy, process.try_wait());
        let _ = output.take(1 << 20).read_to_end(&mut self.output);
        self.output.drain(..self.output.len().saturating_sub(MOST_OUTPUT));
        match status {
            Some(status) if status.success() => {
                *self = HealthCheck { is_healthy: true, ..HealthCheck::new(now) }
            }
            Some(status) => self.fail(check, &format!("failed ({status})"), now),
            None if now > *began + check.timeout => {
                self.fail(check, &format!("took longer than {}", check.timeout), now);
            }
            None => {}
        }
        was_healthy != self.is_healthy
    }

    fn fail(&mut self, check: &Check, how: &str, now: Nanos) {
        let output = String::from_utf8_lossy_owned(std::mem::take(&mut self.output));
        let last =
            output.trim_end().lines().last().map(|line| format!(": {}", shortened(line, 300)));
        self.last_failure = Some(format!("{how}{}", last.unwrap_or_default()));
        self.failures += 1;
        self.is_healthy &= self.failures < check.retries();
        (self.running, self.idle_since) = (None, now);
        self.pause = (self.pause * 2).clamp(PAUSES.0, PAUSES.1);
    }
}

/// Whether to hold back a check that Docker would not run yet, because the server does not listen. RabbitMQ's check
/// would otherwise create the server's cookie file, as root.
fn is_too_early(node: &Node, check: &Check, now: Nanos) -> bool {
    let has_ports = node.service.as_ref().is_some_and(|it| !it.lifecycle.ports.is_empty());
    has_ports
        && now < node.started() + check.first_delay()
        && node.leaders().into_iter().all(|pid| listeners(pid).is_empty())
}
