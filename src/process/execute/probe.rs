//! What happens before time counts: the tester waits until the cluster serves, tries the user's rules, starts
//! the clients, and learns how long answers take. None of it is in the history.

use super::clients::{Talker, Worker};
use super::holders::Holder;
use super::stage::Stage;
use super::{Done, GLANCE};
use crate::server::TRIAL_KEY;
use chaos::client::Seat;
use chaos::plan::{PlannedOperation, Timeouts};
use chaos_checker::EventType;
use chaos_node::{COUNTER, Nanos, Op, SET, Value};
use std::rc::Rc;
use std::time::Duration;

/// The longest attempt to complete a cluster, since a request may be lost.
const ATTEMPT: Duration = Duration::from_secs(2);
/// A timeout is so many times as long as an answer without faults.
const MARGIN: u64 = 5;

/// Waits until the cluster serves. The error says why it did not.
pub(super) async fn serves(stage: &Rc<Stage>) -> Result<(), String> {
    if !complete(stage).await {
        return Err("it was never complete".to_owned());
    }
    let mut talker = Talker::new(stage.clone());
    let mut probe = Probe::new(stage, &mut talker, stage.runner.patience());
    probe.read().await?;
    let Some(server) = &stage.plan.target.server else { return probe.trial().await.map(drop) };
    if server.http().is_some_and(|rules| rules.http.contains_key("create")) {
        // The first request for a key creates its object.
        for key in &stage.plan.final_reads {
            probe.insist(&stage.plan.read_of(key)).await?;
        }
    }
    // The cluster serves, so the rest has its own time.
    probe.until = stage.arena.now() + stage.runner.patience();
    let write = probe.trial().await?;
    let read = probe.read().await?;
    stage.read_time.set(read);
    if adapts(stage) {
        stage.timeouts.set(timeouts(read.max(write) * MARGIN));
    }
    Ok(())
}

/// The clients of the plan, and the one that reads at the end. A client program may take long to start, so
/// each has answered once. The error says why the run would prove nothing.
pub(super) async fn clients(stage: &Rc<Stage>) -> Result<(Vec<Holder>, Holder), String> {
    let reads = stage.read_time.get() * stage.plan.last_reads().len() as u64;
    if reads > stage.plan.recovery && stage.plan.checks.iter().any(|it| it.name() == "recovery") {
        let (recovery, enough) = (stage.plan.recovery, reads.as_millis().div_ceil(1_000) * 2);
        return Err(format!(
            "even without faults, reading all keys takes longer than `recovery` ({recovery}): try `recovery: {enough}s`"
        ));
    }
    let mut starting = tokio::task::JoinSet::new();
    for client in (0..stage.plan.clients.len() as u64).chain([stage.clients().reader()]) {
        let stage = stage.clone();
        starting.spawn_local(async move {
            let mut worker = Worker::new(stage.clone(), client);
            if worker.talker.has_program {
                let began = stage.arena.now();
                let until = began + stage.runner.patience();
                // The history shows what becomes of a client without an answer.
                if Probe::new(&stage, &mut worker.talker, until).read().await.is_ok() {
                    worker.talker.start = stage.arena.now().saturating_sub(began);
                }
            }
            (client, Holder::new(stage, worker))
        });
    }
    let mut all = starting.join_all().await;
    all.sort_by_key(|(client, _)| *client);
    let (_, reader) = all.pop().expect("there is a reader");
    Ok((all.into_iter().map(|(_, client)| client).collect(), reader))
}

/// Completes a cluster that runs a system's own programs. False if it takes too long.
async fn complete(stage: &Stage) -> bool {
    let Some(system) = stage.runner.system() else { return true };
    while stage.arena.now() < stage.runner.patience() && !stage.crashed() {
        let attempt = system.complete(stage.places());
        if let Ok(Ok(true)) = tokio::time::timeout(ATTEMPT, attempt).await {
            return true;
        }
        tokio::time::sleep(GLANCE.into()).await;
    }
    false
}

/// Whether the timeouts follow the speed of the server.
fn adapts(stage: &Stage) -> bool {
    stage.plan.target.server.is_some() && stage.plan.timeouts == Timeouts::DEFAULT
}

/// The default timeouts, or longer ones for an attempt of this time.
fn timeouts(attempt: Nanos) -> Timeouts {
    let least = Timeouts::DEFAULT;
    Timeouts { attempt: attempt.max(least.attempt), operation: (attempt * 3).max(least.operation) }
}

struct Probe<'a> {
    stage: &'a Stage,
    talker: &'a mut Talker,
    seat: Seat,
    timeouts: Timeouts,
    /// When it gives up.
    until: Nanos,
}

impl<'a> Probe<'a> {
    fn new(stage: &'a Stage, talker: &'a mut Talker, until: Nanos) -> Probe<'a> {
        let seat = Seat::new(&stage.plan, stage.clients().probe());
        Probe { stage, talker, seat, timeouts: stage.timeouts.get(), until }
    }

    fn has_time(&self) -> bool {
        self.stage.arena.now() < self.until && !self.stage.crashed()
    }

    /// Repeats an operation until it succeeds.
    async fn insist(&mut self, planned: &PlannedOperation) -> Result<Done, String> {
        loop {
            self.seat.session.set_timeouts(self.timeouts);
            let done = self.talker.operation(&mut self.seat.session, planned).await;
            if done.kind == EventType::Ok {
                return Ok(done);
            }
            if !self.has_time() {
                let why =
                    done.error.unwrap_or_default() + &self.talker.complaint().unwrap_or_default();
                return Err(why.trim_start_matches("timed out: ").to_owned());
            }
            if adapts(self.stage) && done.kind == EventType::Info {
                let most = self.stage.runner.patience() / 3;
                self.timeouts = timeouts((self.timeouts.attempt * 3).min(most));
            }
            tokio::time::sleep(GLANCE.into()).await;
        }
    }

    /// Reads the first key. Returns how long the answer took.
    async fn read(&mut self) -> Result<Nanos, String> {
        let Some(key) = self.stage.plan.final_reads.first() else { return Ok(Nanos::ZERO) };
        self.insist(&self.stage.plan.read_of(key)).await?;
        Ok(self.talker.last_answer)
    }

    /// Writes a value and reads it back, if the client may be described wrongly. Returns how long the write
    /// took.
    async fn trial(&mut self) -> Result<Nanos, String> {
        let Some(system) = self.stage.runner.system().filter(|it| it.needs_trial()) else {
            return Ok(Nanos::ZERO);
        };
        let api = system.profile();
        let (f, value) = match api.write {
            Some(f) if system.offers(f) => (f, Value::from("0")),
            None if api.name == COUNTER.name => ("add", Value::Int(1)),
            _ => return Ok(Nanos::ZERO),
        };
        let read = self.stage.plan.read_of(&Value::from(TRIAL_KEY));
        let write = |f: &str| {
            let op = Op { f: f.to_owned(), value: value.clone(), ..read.op.clone() };
            PlannedOperation { op, ..read.clone() }
        };
        let has_rules =
            self.stage.plan.target.server.as_ref().is_some_and(|it| it.http().is_some());
        let hint = if has_rules { " A wrong path looks like a missing key" } else { "" };
        let shows = |found: &Value| match found {
            Value::List(all) => all.contains(&value),
            Value::Int(sum) => api.name == COUNTER.name && *sum > 0,
            one => *one == value,
        };
        loop {
            self.insist(&write(f)).await?;
            let took = self.talker.last_answer;
            let found = self.insist(&read).await?.value;
            let removes = api.name == SET.name && system.offers("remove");
            let wrong = if !shows(&found) {
                format!("`{}` returned {found}", read.op.f)
            } else if removes && self.insist(&write("remove")).await?.value == Value::Bool(false) {
                "`remove` found nothing".to_owned()
            } else {
                return Ok(took);
            };
            if !self.has_time() {
                return Err(format!(
                    "{wrong} after `{f}` of {value} was acknowledged: is the client right?{hint}"
                ));
            }
            tokio::time::sleep(GLANCE.into()).await;
        }
    }
}
