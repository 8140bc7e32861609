//! Boots a cluster: starts its nodes, and waits until they serve or says why they do not.

use super::boot_faults::{self, is_disturbed};
use super::probe::{ProbeWrites, Prober, Served};
use super::transport::Transport;
use super::{setup, slow_start, startup, suite, suspects, template};
use crate::Arena;
use crate::cluster::nodes::{Disk, Node};
use crate::cluster::state::Cluster;
use crate::launcher::{ClientFailures, Group, Launcher, Site, Symptoms};
use crate::sockets::listeners;
use chaos_node::{Nanos, NodeId};
use chaos_plan::crash_reports::{Report, STILL_RUNNING};
use chaos_plan::diagnostic::Diagnostic;
use chaos_plan::facts::probe::{Probe, Sample, Samples, Stage};
use chaos_plan::plan::ClusterSpec;
use chaos_run::world::WorldKind;
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use tokio::time::sleep;

/// A longer wait for a CPU may be why a cluster was late.
const LONG_WAIT: Nanos = Nanos::from_millis(500);

/// A cluster in which no node runs yet. The error says why none can.
pub fn prepare(
    spec: ClusterSpec,
    arena: Arena,
    launcher: Arc<dyn Launcher>,
    world: WorldKind,
) -> (Cluster, Result<(), String>) {
    let mut site = Site {
        places: arena.places(&spec.target.options),
        spec,
        world,
        mounts: Vec::new(),
        consoles: RefCell::default(),
        client_costs: Rc::default(),
        arena,
    };
    let prepared = launcher.prepare(&mut site);
    let prepared = prepared.map_err(|error| format!("cannot prepare the nodes: {error}"));
    (Cluster::new(site, launcher), prepared)
}

/// None if the cluster does not serve and that is its own failure. The error says why nothing can be tested.
pub async fn boot(cluster: &mut Cluster) -> Result<Option<Served>, String> {
    let booted = start_all(cluster).await;
    if booted.is_err() {
        record_exits(cluster);
    }
    booted
}

/// Records which nodes have exited during a boot that failed, and which listen. Other boots decide whether that is a crash.
fn record_exits(cluster: &mut Cluster) {
    let mut samples = Samples::new(Stage::Boot, Nanos::ZERO, cluster.now());
    for node in cluster.nodes.iter() {
        if let Some(crash) = node.crashed() {
            samples.after.push(Sample::new(Probe::Runs, node.id, Err(crash.status.clone())));
        } else if template::listens(node) {
            samples.after.push(Sample::new(Probe::Listens, node.id, Ok(())));
        }
    }
    cluster.record(NodeId(1), samples);
}

async fn start_all(cluster: &mut Cluster) -> Result<Option<Served>, String> {
    let (site, launcher) = (cluster.context.site.clone(), cluster.context.launcher.clone());
    cluster
        .start_surroundings()
        .map_err(|error| format!("cannot prepare the surroundings of the nodes: {error}"))?;
    let limits = cluster.context.site.world.limits(launcher.software().habits().storage);
    let disks = Disk::all(&site, limits, &*launcher)
        .map_err(|error| format!("cannot make the disks of nodes: {error}"))?;
    cluster.nodes.iter_mut().zip(disks).for_each(|(node, disk)| node.disk = disk);
    let (mut groups, mut since) = (launcher.groups(&site.spec).into_iter().peekable(), Nanos::ZERO);
    while let Some(group) = groups.next() {
        start(cluster, &group.nodes).await?;
        if groups.peek().is_none() && !site.spec.faults.is_empty() {
            boot_faults::inject_all(cluster).await?;
            since = since.max(boot_faults::end(cluster));
        }
        match await_ready(cluster, &group, since).await {
            Ok(()) if group.is_joined => {
                await_service(cluster, &group).await?;
                since = cluster.now();
            }
            Ok(()) => {}
            Err(_) if is_disturbed(cluster) => {}
            Err(reason) => {
                suspects::report(cluster);
                return Err(reason);
            }
        }
    }
    if cluster.nodes.iter().all(|node| node.service.is_none()) {
        template::await_setup(cluster, since).await?;
        return match set_up(cluster).await {
            Ok(took) => probe(cluster, since + took, None).await,
            Err(_) if is_disturbed(cluster) => Ok(None),
            Err(reason) => Err(reason),
        };
    }
    // Each step has its own time limit, because services state how long they take.
    match startup::start(cluster).await {
        Err(_) if is_disturbed(cluster) && cluster.has_crashed() => return Ok(None),
        Err(reason) if is_disturbed(cluster) => {
            suspects::report(cluster);
            return Err(format!("after a pause in the first boot, {reason}"));
        }
        started => started.inspect_err(|_| suspects::report(cluster))?,
    }
    set_up(cluster).await?;
    template::await_setup(cluster, cluster.now()).await?;
    startup::settle(cluster).await?;
    probe(cluster, cluster.now(), None).await
}

/// Runs the user's setup, and then the suite without faults. Returns how long that took.
async fn set_up(cluster: &mut Cluster) -> Result<Nanos, String> {
    let (site, began) = (cluster.context.site.clone(), cluster.now());
    let server = site.spec.target.server();
    let Some(server) = server.filter(|it| !it.setup.is_empty() || it.tests.is_some()) else {
        return Ok(Nanos::ZERO);
    };
    // Without a lifecycle, only its port shows that a node has started.
    let deadline = began + cluster.context.launcher.software().habits().boot_timeout;
    let is_silent = |node: &Node| {
        node.service.is_none()
            && node.leaders().first().is_none_or(|pid| listeners(*pid).is_empty())
    };
    let serving = usize::from(site.spec.sessions.nodes);
    let all_listen = |cluster: &Cluster| !cluster.nodes.iter().take(serving).any(is_silent);
    if !slow_start::wait(cluster, deadline, all_listen).await? {
        template::exited_early(cluster).map_or(Ok(()), Err)?;
    }
    setup::run(cluster, server).await.inspect_err(|_| suspects::report(cluster))?;
    if let Some(command) = server.suite() {
        suite::record(cluster, &command).await.inspect_err(|_| suspects::report(cluster))?;
    }
    Ok(cluster.now() - began)
}

/// Waits until the cluster serves, with the result of [`boot`]. Its time limit counts from `since`.
pub async fn probe(
    cluster: &mut Cluster,
    since: Nanos,
    earlier: Option<ProbeWrites>,
) -> Result<Option<Served>, String> {
    let is_first = earlier.is_none();
    let mut transport = Transport::new(&cluster.context.site, &cluster.context.launcher);
    let client = ClientWatch { failures: transport.failures.clone(), counts: Cell::new(false) };
    let mut prober = Prober::new(&mut transport, cluster.context.site.spec.sessions, since);
    let is_futile = |cluster: &Cluster| cluster.has_crashed() || client.is_hopeless(cluster);
    let mut listening = 0;
    let mut probed = loop {
        let probe = async {
            if is_first {
                prober.complete().await?;
            }
            prober.serves(earlier).await
        };
        let probed = cluster.until(probe, is_futile).await?;
        if !matches!(probed, Some(Err(_))) || prober.is_locked_out() {
            break probed;
        }
        // The nodes that listen have had their chance if any request has succeeded.
        if prober.has_succeeded() {
            listening = template::listening(cluster);
        }
        if !slow_start::has_new_listener(cluster, &mut listening).await? {
            break probed;
        }
        prober.restart();
    };
    if is_first
        && matches!(probed, Some(Ok(_)))
        && let Err(why) = first_leader(cluster).await?
    {
        probed = Some(Err(why));
    }
    let (is_locked_out, is_unavailable) = (prober.is_locked_out(), prober.is_unavailable());
    let has_served = prober.has_succeeded();
    transport.malformed.take().into_iter().for_each(|reason| cluster.inconclusive(reason));
    let served = match probed {
        Some(Ok(served)) => served,
        _ if is_disturbed(cluster) && cluster.has_crashed() => return Ok(None),
        _ if is_disturbed(cluster) => {
            let (sessions, writes) = (cluster.context.site.spec.sessions, ProbeWrites::default());
            Served { sessions, read_time: Nanos::ZERO, writes, is_pending: true }
        }
        Some(Err(why)) if is_locked_out => {
            cluster.diagnose(Diagnostic::Unauthorized);
            return Err(format!("the client is not authorized: {why}"));
        }
        failed => {
            let failures = client.failures.take();
            if let Some((failure, diagnostic)) = failures.last().zip(failures.diagnostic())
                && !cluster.has_crashed()
            {
                cluster.diagnose(diagnostic);
                if failures.is_hopeless() {
                    return Err(failure.to_string());
                }
            }
            let why = failed.and_then(Result::err).unwrap_or_default();
            return not_serving(cluster, &why, is_unavailable, has_served).map_or(Ok(None), Err);
        }
    };
    settle(cluster)?;
    Ok(Some(served))
}

/// Waits for the first leader, so that a wrong rule is not taken for a bug. The inner error says why there is none.
async fn first_leader(cluster: &mut Cluster) -> Result<Result<(), String>, String> {
    let site = cluster.context.site.clone();
    let Some(server) = site.spec.target.server() else { return Ok(Ok(())) };
    if !server.is_election() && !server.reports_step_downs() {
        return Ok(Ok(()));
    }
    slow_start::wait(cluster, cluster.now() + server.patience, has_leader).await?;
    Ok(match &cluster.nodes.election {
        Some(election) if !election.observer.has_leader() => {
            let why = election.observer.wrong_names().or(election.last_status.clone());
            let why = why.unwrap_or_else(|| election.rules.why_no_leader());
            Err(format!("no node reported that it leads: {why}"))
        }
        _ => Ok(()),
    })
}

/// True also if the nodes have no election.
fn has_leader(cluster: &Cluster) -> bool {
    cluster.nodes.election.as_ref().is_none_or(|election| election.observer.has_leader())
}

/// Watches a client program during the probe. Its exits count once all nodes listen, since it may need their files.
struct ClientWatch {
    failures: Rc<RefCell<ClientFailures>>,
    counts: Cell<bool>,
}

impl ClientWatch {
    fn is_hopeless(&self, cluster: &Cluster) -> bool {
        if !self.counts.get() && self.failures.borrow().last().is_some_and(|last| !last.is_hang()) {
            self.failures.take();
            let serving = usize::from(cluster.context.site.spec.sessions.nodes);
            self.counts.set(
                !is_disturbed(cluster) && cluster.nodes.iter().take(serving).all(template::listens),
            );
        }
        self.failures.borrow().is_hopeless()
    }
}

/// Flushes the disks of a cluster that serves, and gives them the latency of its seed.
pub fn settle(cluster: &Cluster) -> Result<(), String> {
    for node in cluster.nodes.iter() {
        let settled =
            node.disk.settle(cluster.context.site.spec.seed, node.leaders().first().copied());
        settled.map_err(|error| format!("cannot sync the disks of nodes: {error}"))?;
        if !cluster.context.site.spec.target.is_test() {
            // Later listings are compared with this one.
            node.disk.list(cluster.now());
        }
    }
    Ok(())
}

async fn start(cluster: &mut Cluster, nodes: &[NodeId]) -> Result<(), String> {
    for &node in nodes {
        let delay = cluster.start(node)?;
        if delay > Nanos::ZERO {
            cluster.until(sleep(delay.into()), |_| false).await?;
        }
    }
    Ok(())
}

/// Waits until nodes that have started are ready. Its time limit counts from `since`.
async fn await_ready(cluster: &mut Cluster, group: &Group, since: Nanos) -> Result<(), String> {
    let Group { nodes, announces, .. } = group;
    if !announces {
        nodes.iter().for_each(|node| cluster.node(*node).assume_ready());
    }
    let late = |cluster: &Cluster| nodes.iter().copied().find(|id| !cluster.nodes[*id].is_ready());
    let exited_early = |node: &Node| !node.is_ready() && node.crashed().is_some();
    let time = (since + cluster.context.launcher.software().habits().boot_timeout)
        .saturating_sub(cluster.now());
    let is_decided =
        |cluster: &Cluster| late(cluster).is_none() || cluster.nodes.iter().any(exited_early);
    cluster.until(sleep(time.into()), is_decided).await?;
    slow_start::wait(cluster, Nanos::ZERO, is_decided).await?;
    let early = cluster.nodes.iter().find(|node| exited_early(node));
    if let Some((node, crash)) = early.and_then(|node| Some((node.id, node.crashed()?))) {
        let words = crash.telling_line().unwrap_or("it printed nothing");
        return Err(format!("{node} ended before it was ready ({}): {words}", crash.status));
    }
    let (site, launcher) = (cluster.context.site.clone(), cluster.context.launcher.clone());
    let Some(node) = late(cluster) else { return Ok(()) };
    Err(launcher.not_ready(&symptoms(cluster, &site, node)) + &slow_start::advice(cluster))
}

/// Waits until further nodes can join: this group listens, and the nodes so far serve a read or have a leader.
async fn await_service(cluster: &mut Cluster, group: &Group) -> Result<(), String> {
    let (site, last, began) = (cluster.context.site.clone(), group.nodes[0], cluster.now());
    let server = site.spec.target.server().expect("only the user's nodes join");
    // Without its setup, no read may work.
    let can_read = !server.client.is_none() && server.setup.is_empty();
    let is_up = |cluster: &Cluster| {
        (group.announces || template::listens(&cluster.nodes[last]))
            && (can_read || has_leader(cluster))
    };
    slow_start::wait(cluster, began + server.patience, is_up).await?;
    let began = if cluster.now() > began + server.patience { cluster.now() } else { began };
    let mut served = Err(format!("{last} does not listen, or no node leads"));
    if is_up(cluster) && can_read {
        let (mut transport, mut sessions) =
            (Transport::new(&site, &cluster.context.launcher), site.spec.sessions);
        sessions.nodes = last.0;
        let mut prober = Prober::new(&mut transport, sessions, began);
        served = cluster.until(prober.read(), Cluster::has_crashed).await?.unwrap_or(served);
    } else if is_up(cluster) {
        return Ok(());
    }
    served.map(drop).map_err(|why| {
        let why = format!(
            "with `first_boot`, n{} starts only when the nodes before it serve: {why}",
            last.0 + 1
        );
        not_serving(cluster, &why, false, false).unwrap_or(why)
    })
}

/// `is_unavailable` if the server says so itself, as one does that is still loading. `has_served` if any request
/// has succeeded.
fn not_serving(
    cluster: &mut Cluster,
    why: &str,
    is_unavailable: bool,
    has_served: bool,
) -> Option<String> {
    let (site, launcher) = (cluster.context.site.clone(), cluster.context.launcher.clone());
    let mut reason = launcher.not_serving(why, &symptoms(cluster, &site, NodeId(1)))?;
    if is_unavailable || slow_start::silent_node(cluster).is_some() {
        reason += &slow_start::advice(cluster);
    }
    suspects::report(cluster);
    cluster.nodes.iter_mut().for_each(Node::take_logged_crash);
    let mut crashes =
        cluster.nodes.iter().filter_map(|node| Some((node.id, node.crashed()?, node.log_end())));
    Some(match crashes.next() {
        Some((node, crash, _)) if crash.status == STILL_RUNNING => {
            let report = Report::all(&crash.last_words).next().map(|report| report.headline());
            format!("{node} crashed before the cluster served: {}", report.unwrap_or_default())
        }
        Some((node, _, log)) => format!("{node} ended before the cluster served{log}"),
        None if !has_served
            && site.spec.target.server().is_some_and(|server| !server.localhost.is_empty()) =>
        {
            format!(
                "{reason}. With `localhost`, clients come from an address such as 10.0.0.9, so the server must not trust only 127.0.0.1, as Redis does in protected mode"
            )
        }
        None => reason,
    })
}

fn symptoms<'a>(cluster: &mut Cluster, site: &'a Site, id: NodeId) -> Symptoms<'a> {
    cluster.measure();
    let is_overloaded = cluster.lag.longest() > LONG_WAIT;
    let of = |node: &Node| node.leaders().first().map(|pid| listeners(*pid)).unwrap_or_default();
    let (node, all_listeners) = (&cluster.nodes[id], cluster.nodes.iter().map(of).collect());
    Symptoms {
        place: site.place(id),
        log: node.log_end(),
        listens_on: of(node),
        all_listeners,
        is_overloaded,
    }
}
