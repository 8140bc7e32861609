//! Runs a plan on a booted cluster: passes events to the driver, and executes its commands.

use super::checkpoints::{self, Change, Host};
use super::probe::{Prober, Served};
use super::sampler::Sampler;
use super::scenario::Control;
use super::suspects;
use super::transport::Transport;
use super::{ending, main_driver, suite};
use crate::cluster::context::{Context, News, Timer};
use crate::cluster::faults::watch_points;
use crate::cluster::nodes::Node;
use crate::cluster::state::Cluster;
use chaos_backend_events::Tasks;
use chaos_client::Attempt;
use chaos_node::{Nanos, NodeId, Reply, Request, Value};
use chaos_plan::diagnostic::Diagnostic;
use chaos_plan::facts::notes::{Exchange, Note};
use chaos_plan::faults::Fault;
use chaos_plan::plan::{Plan, PlannedFault, Property};
use chaos_run::driver::{Alarm, Booted, Command, Driver, Event, RunStatus};
use chaos_text::secrets::hidden;
use std::io;
use tokio::task::JoinSet;

/// Roughly how many bytes of history a deterministic run keeps in its guest before it sends them to the host.
const HISTORY_IN_GUEST: usize = 4 << 20;

struct Run<'a, 'p> {
    cluster: &'a mut Cluster,
    driver: &'a mut Driver<'p>,
    checkpoints: Option<Checkpoints<'a>>,
    plan: &'p Plan,
    /// The server through which a scenario requests its steps.
    control: Option<Control>,
    /// The connections of each client, by its number. `None` before their first use, and during a request or restart.
    transports: Vec<Option<Box<Transport>>>,
    /// The requests and restarts of clients that are in progress. Each task returns the client's number, its transport, and
    /// the result if it sent a request.
    tasks: Tasks<(usize, Box<Transport>, Option<Attempt>)>,
    has_ended: bool,
    has_client_failed: bool,
    has_injected: bool,
    /// When a run in real time next reports its phase.
    next_status: Nanos,
    /// How often in a row the client program of the final reads has hung.
    hangs: u32,
    last_success: Nanos,
    /// Why the client program of the final reads keeps failing although all nodes listen. The cluster is then not to blame.
    broken_reader: Option<(Diagnostic, String)>,
}

const STATUS_INTERVAL: Nanos = Nanos::from_millis(100);
const TRUNCATED: &str = "the response has no length, and a node went down before it ended";

/// Why the event loop of a run returns.
#[derive(PartialEq, Eq)]
enum Pause {
    Checkpoint,
    /// The driver has finished the plan, or the operations that precede the faults.
    Done,
}

/// The source from which a deterministic run receives the rest of its plan, and the timer for the next part.
struct Checkpoints<'a> {
    host: &'a mut dyn Host,
    alarm: checkpoints::Alarm,
}

impl<'a> Checkpoints<'a> {
    fn new(host: &'a mut dyn Host) -> Result<Checkpoints<'a>, String> {
        Ok(Checkpoints { host, alarm: checkpoints::Alarm::new().map_err(no_checkpoint)? })
    }
}

/// Runs the plan. In a deterministic run, `plan` is only its beginning, and `host` supplies the rest. The driver is
/// left in `driver`, so that the caller can [finish](ending::finish) the run even after an error or a timeout.
pub async fn run<'p>(
    cluster: &mut Cluster,
    plan: &'p Plan,
    served: Served,
    mut host: Option<&mut dyn Host>,
    driver: &mut Option<Driver<'p>>,
) -> Result<(), String> {
    check_read_time(plan, &served)?;
    let sampler = Sampler::new(cluster, plan);
    let main_drivers = main_driver::begin(cluster, plan).await?;
    suite::start_early(cluster, plan).await?;
    if plan.target.server().is_some() {
        cluster.nodes.find_name_servers();
    }
    announce(cluster, plan.faults(), 0);
    // Tell the disks now which fault to blame: fsyncs are intercepted before a script's faults are announced.
    if let Some(fault) = plan.all_faults().position(Fault::affects_syncs) {
        cluster.nodes.iter().for_each(|node| node.disk.expect(fault));
    }
    let transports = connect(cluster, plan, served).await?;
    cluster.traffic = cluster.traffic.watch(&cluster.context, &cluster.nodes, plan);
    let launcher = cluster.context.launcher.clone();
    let habits = launcher.software().habits();
    let booted = Booted {
        sessions: served.sessions,
        limits: cluster.context.site.world.limits(habits.storage),
        profile: habits.profile,
        can: &|f| launcher.software().can(f),
        deduplicates: habits.deduplicates,
        has_slow_reads: !habits.is_light,
    };
    let driver = driver.insert(Driver::new(plan, &booted));
    driver.await_orders();
    // Missing an explicit `recovery` deadline is already a violation, so do not wait minutes of real time beyond it.
    if plan.has_deadline() && !cluster.context.site.world.is_deterministic() {
        driver.end_overtime();
    }
    let checkpoints = match &mut host {
        Some(host) => Some(Checkpoints::new(*host)?),
        None => None,
    };
    let last_success = Run {
        cluster,
        driver,
        checkpoints,
        plan,
        control: None,
        transports,
        tasks: Tasks::default(),
        has_ended: false,
        has_client_failed: false,
        has_injected: false,
        next_status: Nanos::ZERO,
        hangs: 0,
        last_success: Nanos::ZERO,
        broken_reader: None,
    }
    .drive(served.is_pending)
    .await?;
    suspects::report_if_down(cluster, driver, last_success);
    ending::last_tasks(cluster, plan, driver, sampler, main_drivers, host).await
}

fn check_read_time(plan: &Plan, served: &Served) -> Result<(), String> {
    let timed = if plan.excludes_own_time() { 1 } else { plan.timed_reads() };
    let reads = served.read_time * timed as u64;
    if reads > plan.oracle.recovery
        && plan.has_deadline()
        && plan.oracle.checks.contains(&Property::RECOVERY)
    {
        let (recovery, enough) = (plan.oracle.recovery, reads.as_millis().div_ceil(1_000) * 2);
        return Err(format!(
            "even without faults, reading takes longer than `recovery` ({recovery}): try `recovery: {enough}s`"
        ));
    }
    Ok(())
}

/// Prepares links and disks for the faults from the index `new` on.
fn announce(cluster: &Cluster, faults: &[PlannedFault], new: usize) {
    let first = faults.iter().position(|it| it.fault.affects_syncs());
    if let Some(fault) = first.filter(|first| *first >= new) {
        cluster.nodes.iter().for_each(|node| node.disk.expect(fault));
    }
    cluster
        .context
        .site
        .arena
        .with_links(|links, _| links.name_faults(faults.iter().map(|it| it.draw)));
}

#[allow(clippy::needless_pass_by_value, reason = "for `map_err`")]
fn no_checkpoint(error: io::Error) -> String {
    format!("cannot read the next part of the plan: {error}")
}

/// Creates the transports of the plan's clients and of the client that does the final reads. A client program may take
/// long to start, so each program first performs a read.
async fn connect(
    cluster: &mut Cluster,
    plan: &Plan,
    served: Served,
) -> Result<Vec<Option<Box<Transport>>>, String> {
    let mut starting = JoinSet::new();
    for client in (0..plan.load.clients.len()).chain([plan.load.clients.len() + 1]) {
        let mut transport = Transport::new(&cluster.context.site, &cluster.context.launcher)
            .with_padding(plan.load.max_value_size);
        starting.spawn_local(async move {
            let began = transport.site.arena.now();
            // If this read fails, the run goes on, and the history shows the client's errors.
            if transport.program.is_some()
                && Prober::new(&mut transport, served.sessions, began).read().await.is_ok()
            {
                transport.program = Some(transport.site.arena.now().saturating_sub(began));
            }
            (client, Box::new(transport))
        });
    }
    let clients = plan.client_numbers().count() + plan.baseline.concurrency.map_or(0, u64::from);
    let mut transports = Vec::from_iter((0..clients).map(|_| None));
    for (client, transport) in
        cluster.until(starting.join_all(), |_| false).await?.into_iter().flatten()
    {
        transports[client] = Some(transport);
    }
    Ok(transports)
}

impl Run<'_, '_> {
    /// Records which operations work before the faults, and executes the plan. Returns the time of the last success.
    async fn drive(mut self, is_pending: bool) -> Result<Nanos, String> {
        self.record_baseline(is_pending).await?;
        if !self.driver.is_idle() {
            return Ok(self.last_success);
        }
        let Cluster { context, nodes, lag, .. } = self.cluster;
        lag.reset(context, nodes);
        watch_points(context, nodes)
            .map_err(|error| format!("cannot watch I/O points: {error}"))?;
        let ready = self.cluster.now();
        self.driver.start(ready);
        let profile = self.cluster.context.launcher.software().habits().profile;
        self.control = Control::start(self.cluster, self.plan, &profile)?;
        while self.checkpoint(ready)? && self.work().await? == Pause::Checkpoint {}
        if self.hangs > 0 {
            self.cluster.record(NodeId(1), Note::ClientHung(self.hangs));
        }
        self.broken_reader.take().map_or(Ok(self.last_success), |(diagnostic, reason)| {
            self.cluster.diagnose(diagnostic);
            Err(reason)
        })
    }

    async fn record_baseline(&mut self, is_pending: bool) -> Result<(), String> {
        self.pass_news()?;
        match is_pending {
            true => self.driver.await_first_service(self.cluster.now()),
            false => self.driver.record_baseline(self.cluster.now()),
        }
        self.work().await?;
        // Close the connections used so far. A fault would break them while idle, failing the first final reads.
        let connected = self.transports.iter_mut().flatten().filter(|it| it.program.is_none());
        connected.for_each(|transport| transport.disconnect());
        Ok(())
    }

    async fn work(&mut self) -> Result<Pause, String> {
        loop {
            self.pass_news()?;
            self.poll_driver()?;
            if let Some((control, script)) = self.control.as_mut().zip(self.driver.script()) {
                control.exchange(self.cluster, script);
            }
            self.export_history()?;
            self.cluster.share_overtime(self.driver);
            let now = self.cluster.now();
            self.show_status(now);
            if self.driver.is_idle() || self.is_over(now) {
                return Ok(Pause::Done);
            } else if self.cluster.context.events.has_news() || self.driver.is_between_steps(now) {
                continue;
            }
            tokio::select! {
                biased;
                Some(rung) = async { Some(self.checkpoints.as_ref()?.alarm.rung().await) } => {
                    return rung.map(|()| Pause::Checkpoint).map_err(no_checkpoint);
                }
                Some(ended) = self.tasks.join_next() => {
                    let (client, mut transport, mut attempt) =
                        ended.map_err(|error| format!("a client failed: {error}"))?;
                    if attempt.is_some() && self.is_truncated(&transport) {
                        transport.status = None;
                        attempt = Some(Attempt::Broken { sent: true, why: Some(TRUNCATED.to_owned()) });
                    }
                    if let Some(reason) = transport.malformed.take() {
                        self.cluster.inconclusive(reason);
                    }
                    self.note_client_failure(&transport);
                    self.watch_reader(client, &transport);
                    if let Some(status) = transport.status.take() {
                        self.pass(Event::Status(status))?;
                    }
                    if let Some(node) = transport.served_by.take() {
                        self.pass(Event::ServedBy { client, node })?;
                    }
                    self.transports[client] = Some(transport);
                    self.pass(attempt.map_or(Event::Alarm(Alarm::Client(client)), |attempt| Event::Attempt { client, attempt }))?;
                }
                Some(request) = async { self.control.as_mut()?.next().await } => {
                    if let Some((control, script)) = self.control.as_mut().zip(self.driver.script()) {
                        control.receive(request, self.cluster, script);
                    }
                }
                stepped = self.cluster.step() => stepped?,
            }
        }
    }

    /// Whether a crash may have truncated an HTTP response. A body without a length ends when its connection closes, and so
    /// does a truncated one (RFC 9112, section 6.3). The exit of any node counts, because one node may forward the response
    /// of another.
    fn is_truncated(&mut self, transport: &Transport) -> bool {
        let nodes = &mut self.cluster.nodes;
        transport.may_be_truncated
            && (nodes.changes() != transport.node_changes || nodes.has_exiting())
    }

    fn show_status(&mut self, now: Nanos) {
        if let Some(test) = self.cluster.commands.take_begun() {
            let secrets = self.cluster.context.launcher.secrets(&self.cluster.context.site);
            let status = RunStatus::in_test(&hidden(&test, &secrets));
            self.cluster.overtime.status.set(Some(status));
            if let Some(Checkpoints { host, .. }) = &mut self.checkpoints {
                host.show(status);
            }
        } else if now >= self.next_status
            && self.checkpoints.is_none()
            && !self.plan.target.is_test()
        {
            // Update the status only at intervals, because counting the faults is too costly for each event.
            self.next_status = now + STATUS_INTERVAL;
            self.cluster.overtime.status.set(Some(self.driver.status()));
        }
    }

    /// Executes the driver's pending commands, and lets a script continue. A step of a script begins or ends only after the
    /// driver has received all that nodes have printed.
    fn poll_driver(&mut self) -> Result<(), String> {
        let mut now = self.cluster.now();
        if self.plan.script().is_empty() {
            return self.execute_commands(now);
        }
        if self.driver.is_between_steps(now) {
            self.cluster.catch_up()?;
            self.pass_news()?;
            now = self.cluster.now();
        }
        let (sent, mut error) = (self.cluster.context.recorder.sent(), None);
        self.tell_driver(now, |run| {
            run.driver.play(now, sent, &mut || {
                let steps = run.checkpoints.as_mut().map_or(Ok(Vec::new()), |it| it.host.steps());
                steps.map_err(|why| error = Some(no_checkpoint(why))).unwrap_or_default()
            });
        })?;
        error.map_or(Ok(()), Err)
    }

    fn export_history(&mut self) -> Result<(), String> {
        let Some(Checkpoints { host, .. }) = &mut self.checkpoints else { return Ok(()) };
        let Some(history) = self.driver.export_history(HISTORY_IN_GUEST) else { return Ok(()) };
        let Context { recorder, launcher, site, .. } = &mut self.cluster.context;
        let mut part = recorder.split_off(history);
        recorder.has_working_client |= launcher.software().doubt(&part).is_none();
        chaos_plan::facts::hide_secrets(&mut part, self.plan, &launcher.secrets(site));
        host.store(&part).map_err(|error| format!("cannot send the history to the host: {error}"))
    }

    /// Receives the next part of the plan in a deterministic run. Returns false if the host ends the run instead.
    fn checkpoint(&mut self, ready: Nanos) -> Result<bool, String> {
        let Some(Checkpoints { host, alarm }) = &mut self.checkpoints else { return Ok(true) };
        let (change, next) = host.checkpoint(self.driver.status()).map_err(no_checkpoint)?;
        let arena = &self.cluster.context.site.arena;
        match change {
            Change::Part(part) => {
                let known = self.driver.faults().len();
                self.driver.extend(self.cluster.now(), part);
                if self.driver.faults().len() > known {
                    announce(self.cluster, self.driver.faults(), known);
                }
            }
            Change::Branch { seed, keep } => {
                arena.with_links(|links, _| links.reseed(seed));
                self.driver.keep(keep);
            }
            Change::End => return Ok(false),
        }
        alarm.set(arena.epoch() + ready + next).map_err(no_checkpoint)?;
        Ok(true)
    }

    fn pass_news(&mut self) -> Result<(), String> {
        while let Some(news) = self.cluster.context.events.take_news() {
            match news {
                News::Alarm(Alarm::Client(client))
                    if self.transports[client]
                        .as_ref()
                        .is_none_or(|transport| transport.needs_restart()) =>
                {
                    let mut transport = self.take_transport(client);
                    self.tasks.spawn(Box::pin(async move {
                        if transport.needs_restart() {
                            transport.restart().await;
                        }
                        (client, transport, None)
                    }));
                }
                News::Alarm(alarm) => self.pass(Event::Alarm(alarm))?,
                News::Driven if !main_driver::are_done(self.cluster) => {}
                News::Driven => self.pass(Event::LoadEnded)?,
                News::ScenarioEnded => {
                    if let Some((finished, script)) =
                        self.cluster.commands.take_last().zip(self.driver.script())
                    {
                        script.exited(&finished.end.result, self.cluster.now());
                    }
                }
                News::Held { fault } => self.pass(Event::Held { fault })?,
                News::Quiet { until } => self.pass(Event::Quiet { until })?,
                News::Slept { client } => {
                    self.pass(Event::Attempt { client, attempt: Attempt::Elapsed })?;
                }
                News::Exited { client, code } => {
                    let killed = || Reply::Info("it was killed or inconclusive".to_owned());
                    let reply = code.map_or_else(killed, |code| Reply::Ok(Value::Int(code.into())));
                    self.pass(Event::Attempt { client, attempt: Attempt::Answered(reply) })?;
                }
                News::Down { node, crashed } => self.pass(Event::Down { node, crashed })?,
                News::Executed { fault, node } => {
                    if let Some(how) = self.cluster.faults.command_failure(fault) {
                        self.driver.command_failed(fault, how, self.cluster.now());
                    }
                    self.pass(Event::Executed { fault, node })?;
                }
                News::Observed { index, is_current, has_time } => {
                    let (now, traced) =
                        (self.cluster.now(), &self.cluster.context.recorder.trace()[index]);
                    self.driver.on(
                        now,
                        Event::Observed {
                            node: traced.node,
                            time: has_time.then_some(traced.time),
                            observation: &traced.observation,
                            is_current,
                        },
                    );
                }
            }
        }
        Ok(())
    }

    /// Whether the driver's deadline has passed. In real time, waits for a CPU extend that deadline first. Once true it
    /// stays true, because later events are dropped.
    fn is_over(&mut self, now: Nanos) -> bool {
        let Cluster { context, lag, .. } = self.cluster;
        if !context.site.world.is_deterministic() {
            self.driver.on(now, Event::Stalled(lag.take_stall(context, now)));
        }
        self.has_ended |= self.driver.is_over(now);
        self.has_ended
    }

    fn send(&mut self, client: usize, node: NodeId, request: Request, until: Nanos) {
        let mut transport = self.take_transport(client);
        self.cluster.traffic.asked(client, node);
        transport.node_changes = self.cluster.nodes.changes();
        transport.drop_dead_link(node, self.cluster.nodes[node].running_since(), &request);
        self.tasks.spawn(Box::pin(async move {
            let attempt = transport.attempt(node, request, until).await;
            (client, transport, Some(attempt))
        }));
    }

    fn pass(&mut self, event: Event<'_>) -> Result<(), String> {
        let now = self.cluster.now();
        if let Event::Attempt { client, attempt } = &event {
            self.cluster.traffic.attempted(*client, attempt);
            if matches!(attempt, Attempt::Answered(Reply::Ok(_))) {
                self.last_success = now;
            }
        }
        self.tell_driver(now, |run| run.driver.on(now, event))
    }

    /// Calls `tell` to pass something to the driver, unless its deadline has passed. Then executes the driver's commands.
    fn tell_driver(&mut self, now: Nanos, tell: impl FnOnce(&mut Self)) -> Result<(), String> {
        let known = self.driver.faults().len();
        if !self.is_over(now) {
            tell(self);
        }
        if self.driver.faults().len() > known {
            announce(self.cluster, self.driver.faults(), known);
        }
        self.execute_commands(now)
    }

    fn execute_commands(&mut self, now: Nanos) -> Result<(), String> {
        while let Some(command) = self.driver.command() {
            let (at, news) = match command {
                Command::Wake { at, alarm } => (at, News::Alarm(alarm)),
                Command::Sleep { client, until } => (until, News::Slept { client }),
                Command::Send { client, request, .. }
                    if let Some(template) = &self.plan.load.template =>
                {
                    let command = template.named(&request.op.f);
                    let command = command
                        .ok_or_else(|| format!("the template has no command `{}`", request.op.f))?;
                    let Cluster { context, nodes, commands, .. } = self.cluster;
                    if let Err(why) =
                        commands.start(context, nodes, command, &template.env, Some(client))
                    {
                        self.driver
                            .on(now, Event::Attempt { client, attempt: Attempt::Refused(why) });
                    }
                    continue;
                }
                Command::Send { client, node, request, until } => {
                    self.send(client, node, request, until);
                    continue;
                }
                Command::Disconnect { client } => {
                    if let Some(transport) = self.transports[client].as_mut() {
                        transport.disconnect();
                    }
                    continue;
                }
                Command::Inject(order) => {
                    self.has_injected = true;
                    self.cluster.inject(self.driver.faults(), order, now)?;
                    continue;
                }
                Command::FindListener(node) => {
                    if self.cluster.nodes[node].listens() {
                        self.driver.on(now, Event::Listening(node));
                    }
                    continue;
                }
                Command::Completed { client, event, note, .. } => {
                    self.note_exchange(client, event);
                    if let Some((node, note)) = note {
                        self.cluster.note(node, note);
                    }
                    continue;
                }
                other => {
                    self.cluster.obey(self.plan, self.driver, other)?;
                    continue;
                }
            };
            let now = self.cluster.now();
            self.cluster.context.events.set(now, at, Timer::Driver(news));
        }
        Ok(())
    }

    /// Records the first failure of a client program. A hang after a fault does not count, because the fault may be
    /// blocking the program.
    fn note_client_failure(&mut self, transport: &Transport) {
        if !self.has_client_failed
            && let Some(failure) = transport.failures.borrow().last()
            && !(failure.is_hang() && self.has_injected)
        {
            self.has_client_failed = true;
            self.cluster.diagnose(Diagnostic::ClientRestarted { error: failure.to_string() });
        }
    }

    fn watch_reader(&mut self, client: usize, transport: &Transport) {
        if !self.driver.is_final_reader(client) {
            return;
        }
        let (failures, mut serving) = (
            transport.failures.borrow(),
            self.cluster.nodes.iter().take(self.plan.serving().into()),
        );
        self.broken_reader = None;
        self.hangs = failures.hangs();
        // After a fault, the client program of the final reads may hang because it waits for a node, so it is not
        // blamed here. A re-execution without faults decides that later.
        let is_broken = failures.is_broken() || (self.hangs > 0 && !self.has_injected);
        if is_broken && serving.all(Node::listens) {
            self.broken_reader =
                failures.diagnostic().zip(failures.last().map(ToString::to_string));
            self.has_ended |= failures.is_hopeless();
        }
    }

    /// Records the text of the last request and response of an operation, if that operation is in the history.
    fn note_exchange(&mut self, client: usize, event: Option<u64>) {
        let transcript = self.transports[client].as_mut().and_then(|it| it.transcript.take());
        if let Some((event, (node, (request, response)))) = event.zip(transcript) {
            self.cluster.record(node, Note::Exchange(Exchange { event, request, response }));
        }
    }

    /// Takes a client's connections for a request or a restart. The clients of a script and of concurrent reads get
    /// their transport here, on first use.
    fn take_transport(&mut self, client: usize) -> Box<Transport> {
        let Context { site, launcher, .. } = &self.cluster.context;
        self.transports[client].take().unwrap_or_else(|| {
            Box::new(Transport::new(site, launcher).with_padding(self.plan.load.max_value_size))
        })
    }
}
