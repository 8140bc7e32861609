//! The probe: the client that sends requests during the boot until the cluster serves. It also verifies that the
//! workload's client works, and measures the latency. Its operations are not in the history.
//!
//! Like any client, the probe never adds an element twice, because the server may have a unique constraint.

use super::transport::Transport;
use crate::cluster::context::TICK;
use chaos_checker::EventType;
use chaos_client::{Attempt, Completion, Session, Sessions, Todo};
use chaos_node::behaviour::{Api, Probe, Returns, is_idempotent};
use chaos_node::{Nanos, NodeId, Op, Reply, SUBMIT, Value};
use chaos_plan::facts::notes::Exchange;
use chaos_plan::plan::{PlannedOperation, Timeouts};
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// The timeout of one attempt to initialize a cluster. The attempt is then repeated, because its request may have been
/// lost.
const ATTEMPT: Duration = Duration::from_secs(2);
/// How long the boot waits for an element that it added to appear in reads, before it adds another element.
const VISIBILITY: Nanos = Nanos::from_secs(2);
/// A timeout that is adapted to the cluster is this many times the latency without faults.
const MARGIN: u64 = 5;
/// The assumed latency of a write, if the boot must leave the store empty and so cannot measure one.
const UNMEASURED_WRITE: Nanos = Nanos::from_secs(1);
const UNAUTHORIZED: u16 = 401;
const UNAVAILABLE: u16 = 503;
/// The minimum time for which the status 401 is retried. A server may create its first account after it begins to listen.
const ACCOUNT_DELAY: Nanos = Nanos::from_secs(5);
/// If the boot adds more than one element to a list, the further elements count down from this number. So they differ
/// from the elements of clients, which count up from 1.
const SPARE_ELEMENTS: u32 = 1_000_000;

/// The result of a boot after which the plan can run.
#[derive(Clone, Copy, Debug)]
pub struct Served {
    /// The settings of client sessions, with timeouts that suit the measured latency.
    pub sessions: Sessions,
    /// How long a read takes without faults, if that was measured.
    pub read_time: Nanos,
    pub writes: ProbeWrites,
    /// Whether a fault has hit the boot, and the driver must still wait for the first response.
    pub is_pending: bool,
}

/// The test writes of the boot. A deterministic run needs them when it tests the cluster again with its plan.
#[derive(Clone, Copy, Debug, Default)]
pub struct ProbeWrites {
    /// How many elements may have been added.
    elements: u32,
    latency: Nanos,
    /// The timeout that a `submit` needs. It is measured only once, during the boot.
    submit_timeout: Nanos,
}

pub(super) struct Prober<'a> {
    transport: &'a mut Transport,
    session: Session,
    sessions: Sessions,
    adapts_timeouts: bool,
    /// The time at which the boot stops waiting for the cluster to serve.
    until: Nanos,
    /// How long the last attempt took.
    latency: Nanos,
    /// How long the slowest response took.
    slowest: Nanos,
    writes: ProbeWrites,
    /// The last error of a connection or a node. It is reported too, because it explains more than a later timeout.
    error: Option<String>,
    /// Each node's last response that matched none of the workload's client rules, since the last success. All are
    /// kept, because the leader's response may be the only one that shows which rule is missing.
    unexplained: BTreeMap<NodeId, String>,
    /// Since when all responses have been 401.
    unauthorized: Option<Nanos>,
    /// The status of the last HTTP response.
    status: Option<u16>,
    has_succeeded: bool,
}

impl<'a> Prober<'a> {
    /// Creates the client that tests whether the cluster serves. It gives up one boot timeout after `since`.
    pub(super) fn new(
        transport: &'a mut Transport,
        sessions: Sessions,
        since: Nanos,
    ) -> Prober<'a> {
        let (spec, launcher) = (&transport.site.spec, &transport.launcher);
        Prober {
            session: sessions.open(spec.probe),
            adapts_timeouts: launcher.probing().adapts_timeouts
                && spec.sessions.timeouts == Timeouts::DEFAULT,
            until: since + launcher.software().habits().boot_timeout,
            latency: Nanos::ZERO,
            slowest: Nanos::ZERO,
            writes: ProbeWrites::default(),
            error: None,
            unexplained: BTreeMap::new(),
            unauthorized: None,
            status: None,
            has_succeeded: false,
            sessions,
            transport,
        }
    }

    /// Allows another full boot timeout from now on.
    pub(super) fn restart(&mut self) {
        self.until = self.now() + self.transport.launcher.software().habits().boot_timeout;
    }

    pub(super) fn has_succeeded(&self) -> bool {
        self.has_succeeded
    }

    pub(super) fn is_unavailable(&self) -> bool {
        self.status == Some(UNAVAILABLE)
    }

    /// Does what a new cluster needs before it can serve, such as joining its nodes.
    pub(super) async fn complete(&mut self) -> Result<(), String> {
        let (site, launcher) = (self.transport.site.clone(), self.transport.launcher.clone());
        while !matches!(timeout(ATTEMPT, launcher.software().complete(&site)).await, Ok(Ok(true))) {
            self.pause().await.ok_or("it was never complete")?;
        }
        Ok(())
    }

    /// Reads and writes until the cluster serves, and measures the latency. The error says why it did not serve.
    pub(super) async fn serves(&mut self, earlier: Option<ProbeWrites>) -> Result<Served, String> {
        let (site, launcher) = (self.transport.site.clone(), self.transport.launcher.clone());
        let probing = launcher.probing();
        self.writes = earlier.unwrap_or(self.writes);
        self.read().await?;
        // With the `submit` API, the first read also submits a job. That may be slow, so allow twice its time.
        let submits = site.spec.reads.first().is_some_and(|it| it.op.f == SUBMIT.read);
        if submits && self.slowest * 2 > Timeouts::DEFAULT.attempt {
            self.writes.submit_timeout = self.writes.submit_timeout.max(self.slowest * 2);
        }
        for read in site.spec.reads.iter().filter(|_| probing.creates_keys) {
            self.insist(read).await?;
        }
        // The cluster has responded, so the remaining steps get a new timeout.
        self.restart();
        self.writes.latency = match probing.write.zip(site.spec.reads.first()) {
            Some(_) if site.spec.starts_empty => UNMEASURED_WRITE,
            Some((probe, read)) if earlier.is_some() && self.has_elements(read) => {
                self.time_addition(probe, read).await
            }
            Some((probe, read)) => self.read_back(probe, read, probing.hint).await?,
            None => Nanos::ZERO,
        };
        let read_time = if probing.adapts_timeouts { self.read().await? } else { Nanos::ZERO };
        if self.adapts_timeouts {
            let ProbeWrites { latency, submit_timeout, .. } = self.writes;
            self.sessions.timeouts = timeouts(submit_timeout.max(read_time.max(latency) * MARGIN));
        }
        Ok(Served { sessions: self.sessions, read_time, writes: self.writes, is_pending: false })
    }

    /// Reads the first key. Returns how long the response took.
    pub(super) async fn read(&mut self) -> Result<Nanos, String> {
        if let Some(read) = self.transport.site.clone().spec.reads.first() {
            self.insist(read).await?;
        }
        Ok(self.latency)
    }

    /// Writes a value and reads it back. Returns how long the write took.
    async fn read_back(
        &mut self,
        probe: Probe,
        read: &PlannedOperation,
        hint: &str,
    ) -> Result<Nanos, String> {
        let (mut acknowledged, mut took, mut next_write) = (Vec::new(), Nanos::ZERO, Nanos::ZERO);
        loop {
            if acknowledged.is_empty() || self.now() >= next_write {
                acknowledged.push(self.write(probe, read).await?);
                took = self.latency;
                // Wait before adding another element: reads may lag, and a list may have room for only a few.
                if self.has_elements(read) {
                    next_write = self.now() + VISIBILITY;
                }
            }
            let found = self.insist(&on_own_key(read, &read.op.f, Value::Nil)).await?;
            let shown = acknowledged.iter().position(|value| (probe.shows)(&found, value));
            let (value, wrong) = match (shown, probe.undo) {
                (None, _) => (acknowledged[0].clone(), format!("`{}` returned {found}", read.op.f)),
                (Some(_), None) => return Ok(took),
                (Some(index), Some(undo)) => {
                    let value = acknowledged.remove(index);
                    if self.insist(&on_own_key(read, undo, value.clone())).await?
                        != Value::Bool(false)
                    {
                        return Ok(took);
                    }
                    (value, format!("`{undo}` found nothing"))
                }
            };
            if self.pause().await.is_none() {
                let last = self.transport.transcript.take().map(|(_, (request, response))| {
                    format!(" ({})", Exchange { event: 0, request, response })
                });
                let json = found.as_text().and_then(|text| serde_json::from_str(text).ok());
                let hint = match json.and_then(|json| pointer_to(&json, &value.plain())) {
                    Some(pointer) => format!(
                        " The response has that value in a field, so add `value: {pointer}` to `client`"
                    ),
                    None => hint.to_owned(),
                };
                return Err(format!(
                    "{wrong} after `{}` of {value} was acknowledged: is the client right?{hint}{}",
                    probe.write,
                    last.unwrap_or_default()
                ));
            }
        }
    }

    /// Whether writes add elements to a list, instead of changing one value.
    fn has_elements(&self, read: &PlannedOperation) -> bool {
        let profile = self.transport.launcher.software().habits().profile;
        matches!(Api::of(&profile).returns(&read.op.f), Some(Returns::Texts | Returns::Records))
    }

    fn next_write(&self, probe: Probe, read: &PlannedOperation) -> PlannedOperation {
        let value = match self.writes.elements {
            0 => (probe.value)(),
            used => Value::Text(SPARE_ELEMENTS.saturating_sub(used).to_string()),
        };
        on_own_key(read, probe.write, value)
    }

    /// Writes until a value is acknowledged, and returns that value.
    async fn write(&mut self, probe: Probe, read: &PlannedOperation) -> Result<Value, String> {
        loop {
            let write = self.next_write(probe, read);
            let done = self.try_once(&write).await;
            if done.kind != EventType::Fail && self.has_elements(read) {
                self.writes.elements += 1;
            }
            if done.kind == EventType::Ok {
                return Ok(write.op.value);
            }
            self.prepare_retry(done).await?;
        }
    }

    /// Measures the latency of a write again, after a deterministic run has received its plan. The client is known to
    /// work by then, so a refused write is no error.
    async fn time_addition(&mut self, probe: Probe, read: &PlannedOperation) -> Nanos {
        let (write, before) = (self.next_write(probe, read), self.writes.latency);
        if self.adapts_timeouts {
            self.sessions.timeouts = timeouts(self.sessions.timeouts.attempt.max(before) * MARGIN);
        }
        if self.try_once(&write).await.kind != EventType::Ok {
            return before;
        }
        let took = self.latency;
        if let Some(undo) = probe.undo {
            self.try_once(&on_own_key(read, undo, write.op.value)).await;
        }
        took
    }

    /// Repeats an operation until it succeeds.
    async fn insist(&mut self, planned: &PlannedOperation) -> Result<Value, String> {
        loop {
            let done = self.try_once(planned).await;
            if done.kind == EventType::Ok {
                return Ok(done.value);
            }
            self.prepare_retry(done).await?;
        }
    }

    async fn try_once(&mut self, planned: &PlannedOperation) -> Completion {
        let habits = self.transport.launcher.software().habits();
        let once =
            planned.once || !(habits.deduplicates || is_idempotent(&habits.profile, &planned.op.f));
        // A request that creates an object gets a long timeout, because a retry might find the object's name taken.
        let creates = self.transport.launcher.probing().creates_keys;
        let planned = &PlannedOperation { once, ..planned.clone() };
        let patient = self.sessions.timeouts.attempt.max(habits.boot_timeout / 2);
        let patient = Timeouts { attempt: patient, operation: patient * 2 };
        self.session.set_timeouts(if creates { patient } else { self.sessions.timeouts });
        let done = self.operation(planned).await;
        if done.kind == EventType::Ok {
            self.unexplained.clear();
            self.has_succeeded = true;
        }
        done
    }

    /// Waits before a failed operation is retried. If retrying is futile, the error describes the last failures.
    async fn prepare_retry(&mut self, done: Completion) -> Result<(), String> {
        let habits = self.transport.launcher.software().habits();
        if self.is_locked_out() || self.pause().await.is_none() {
            let mut why = done.setback.or(done.error).unwrap_or_default();
            if let Some(error) = self.error.take().filter(|error| !why.contains(error)) {
                why += &format!("; before that: {error}");
            }
            for (node, response) in &self.unexplained {
                if !why.contains(chaos_client::after_node(response, *node)) {
                    why += &format!("; {response}");
                }
            }
            return Err(why + &self.transport.last_error().unwrap_or_default());
        }
        if self.adapts_timeouts && done.kind == EventType::Info {
            self.sessions.timeouts =
                timeouts((self.sessions.timeouts.attempt * 3).min(habits.boot_timeout / 3));
        }
        Ok(())
    }

    async fn operation(&mut self, planned: &PlannedOperation) -> Completion {
        let mut todo = self.session.begin(self.now(), planned);
        loop {
            let began = self.now();
            let attempt = match todo {
                Todo::Done(done) => return done,
                Todo::Send { node, request, until } => {
                    let attempt = self.transport.attempt(node, request, until).await;
                    self.observe(node, &attempt);
                    attempt
                }
                Todo::Wait { until } => {
                    // Back off while a client program keeps failing, because each attempt starts a process.
                    let backoff =
                        TICK * u64::from(self.transport.failures.borrow().count.min(10).pow(2));
                    sleep(until.saturating_sub(began).max(backoff).into()).await;
                    Attempt::Elapsed
                }
            };
            self.latency = self.now().saturating_sub(began);
            if matches!(
                attempt,
                Attempt::Answered(_) | Attempt::Declined(_) | Attempt::Unexplained(_)
            ) {
                self.slowest = self.slowest.max(self.latency);
            }
            todo = self.session.attempted(self.now(), attempt);
        }
    }

    fn observe(&mut self, node: NodeId, attempt: &Attempt) {
        match attempt {
            Attempt::Broken { why, .. } => self.error.clone_from(why),
            Attempt::Answered(Reply::Info(why)) => self.error = Some(why.clone()),
            Attempt::Elapsed => {}
            _ => self.error = None,
        }
        self.status = self.transport.status.or(self.status);
        let is_unauthorized = self.transport.status.take() == Some(UNAUTHORIZED);
        self.unauthorized = match attempt {
            // A timeout changes nothing, because the operation's deadline may have cut its last attempt short.
            Attempt::Elapsed => self.unauthorized,
            Attempt::Unexplained(_) if is_unauthorized => self.unauthorized.or(Some(self.now())),
            _ => None,
        };
        if let Attempt::Unexplained(response) = attempt {
            self.unexplained.insert(node, response.clone());
        }
    }

    /// Whether the client lacks credentials, so that waiting is futile.
    pub(super) fn is_locked_out(&self) -> bool {
        let allowed =
            ACCOUNT_DELAY.max(self.transport.launcher.software().habits().boot_timeout / 6);
        self.unauthorized.is_some_and(|since| self.now() > since + allowed)
    }

    /// Waits before the next attempt. Returns `None` if the time allowed for the cluster to serve has passed.
    async fn pause(&self) -> Option<()> {
        (self.now() < self.until).then(|| sleep(TICK.into()))?.await;
        Some(())
    }

    fn now(&self) -> Nanos {
        self.transport.site.arena.now()
    }
}

fn on_own_key(read: &PlannedOperation, f: &str, value: Value) -> PlannedOperation {
    PlannedOperation {
        op: Op { f: f.to_owned(), key: Value::from(Probe::KEY), value },
        ..read.clone()
    }
}

/// Timeouts that allow an attempt to take this long, and are at least the defaults.
fn timeouts(attempt: Nanos) -> Timeouts {
    let least = Timeouts::DEFAULT;
    Timeouts { attempt: attempt.max(least.attempt), operation: (attempt * 3).max(least.operation) }
}

/// The JSON pointer of a field with this value.
fn pointer_to(json: &serde_json::Value, value: &str) -> Option<String> {
    let fields: Vec<(String, _)> = match json {
        serde_json::Value::Object(fields) => fields
            .iter()
            .map(|(name, field)| (name.replace('~', "~0").replace('/', "~1"), field))
            .collect(),
        serde_json::Value::Array(items) => {
            (0..).map(|index: usize| index.to_string()).zip(items).collect()
        }
        _ => return None,
    };
    fields.into_iter().find_map(|(name, field)| {
        let is_value = field.as_str() == Some(value)
            || field.as_i64().is_some_and(|number| number.to_string() == value);
        let rest = if is_value { String::new() } else { pointer_to(field, value)? };
        Some(format!("/{name}{rest}"))
    })
}
