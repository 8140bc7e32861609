//! Boots a cluster: starts its nodes, and waits until they serve or says why they do not.
//!
//! [`run_steps`] is the whole sequence, and its steps follow it in their order. The modules below never call back.
//!
//! | module | job |
//! | --- | --- |
//! | [`faults`] | injects the faults of the first startup |
//! | [`setup`] | executes the steps of the workload's `setup` |
//! | [`readiness`] | decides which services are healthy, may start, or are overdue |
//! | [`errors`] | explains why a boot failed |

mod errors;
mod faults;
mod readiness;
mod setup;

use super::probe::{ProbeWrites, Prober, Served};
use super::transport::Transport;
use super::wait::Limit;
use super::{suite, suspects};
use crate::Arena;
use crate::cluster::nodes::{Disk, Node, STEADY};
use crate::cluster::services::inspect::{self, POLL, Peers, Processes, service};
use crate::cluster::state::Cluster;
use crate::launcher::{ClientFailures, Group, Launcher, Site};
use chaos_node::Nanos;
use chaos_plan::diagnostic::Diagnostic;
use chaos_plan::facts::notes::Note;
use chaos_plan::plan::ClusterSpec;
use chaos_run::world::WorldKind;
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use tokio::time::timeout;

/// How long the boot waits for the SDK's `setup_complete` in a project without test commands, which may never send it.
const OPTIONAL_SETUP: Nanos = Nanos::from_secs(15);

/// Creates a cluster in which no node runs yet. The error says why its nodes cannot start.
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

/// Boots a prepared cluster. Returns `None` if the system under test is to blame for not serving, so that the checks judge
/// the run. An error makes the run inconclusive.
pub async fn boot(cluster: &mut Cluster) -> Result<Option<Served>, String> {
    run_steps(cluster).await.inspect_err(|_| errors::record_exits(cluster))
}

async fn run_steps(cluster: &mut Cluster) -> Result<Option<Served>, String> {
    create_surroundings(cluster)?;
    let since = if cluster.nodes.iter().all(|node| node.service.is_none()) {
        // Plain processes share one timeout among all steps. The time of `setup` does not count.
        let since = start_groups(cluster).await?;
        await_setup_complete(cluster, since).await?;
        match set_up(cluster).await {
            Ok(took) => since + took,
            Err(_) if cluster.faults.have_hit_boot() => return Ok(None),
            Err(reason) => return Err(reason),
        }
    } else {
        // Containers have a timeout for each step, because their health checks state how long they take to start.
        if let Err(reason) = start_services(cluster).await {
            let was_hit = cluster.faults.have_hit_boot();
            if was_hit && cluster.has_crashed() {
                return Ok(None);
            }
            suspects::report(cluster);
            let context = if was_hit { "after a pause in the first boot, " } else { "" };
            return Err(format!("{context}{reason}"));
        }
        set_up(cluster).await?;
        await_setup_complete(cluster, cluster.now()).await?;
        let resources = await_steady_services(cluster).await?;
        record_services(cluster, &resources)?;
        cluster.now()
    };
    probe(cluster, since, None).await
}

/// Starts the helpers that nodes need, configures the nodes' networks, and creates their disks.
fn create_surroundings(cluster: &mut Cluster) -> Result<(), String> {
    cluster
        .start_surroundings()
        .map_err(|error| format!("cannot prepare the surroundings of the nodes: {error}"))?;
    let (site, launcher) = (&cluster.context.site, &*cluster.context.launcher);
    for node in site.spec.node_ids() {
        site.arena.set_tcp_patience(node, site.spec.has_patient_tcp);
    }
    let disks = Disk::all(site, site.world.limits(launcher.software().habits().storage), launcher)
        .map_err(|error| format!("cannot make the disks of nodes: {error}"))?;
    cluster.nodes.iter_mut().zip(disks).for_each(|(node, disk)| node.disk = disk);
    Ok(())
}

/// Starts plain processes, one group after the other. Returns the time from which the boot's timeout counts: the end of
/// the startup faults or of the last join, or else zero.
async fn start_groups(cluster: &mut Cluster) -> Result<Nanos, String> {
    let (site, mut since) = (cluster.context.site.clone(), Nanos::ZERO);
    let mut groups = cluster.context.launcher.groups(&site.spec).into_iter().peekable();
    while let Some(group) = groups.next() {
        for &node in &group.nodes {
            let delay = cluster.start(node)?;
            if delay > Nanos::ZERO {
                cluster.sleep(delay).await?;
            }
        }
        if groups.peek().is_none() && !site.spec.faults.is_empty() {
            faults::inject_all(cluster).await?;
            since = since.max(cluster.faults.end_of_startup());
        }
        match await_ready(cluster, &group, since).await {
            Ok(()) if group.is_joined => {
                await_joinable(cluster, &group).await?;
                since = cluster.now();
            }
            Ok(()) => {}
            Err(_) if cluster.faults.have_hit_boot() => {}
            Err(reason) => {
                suspects::report(cluster);
                return Err(reason);
            }
        }
    }
    Ok(since)
}

/// Waits until each node of a group has announced that it is ready. The timeout counts from `since`.
async fn await_ready(cluster: &mut Cluster, group: &Group, since: Nanos) -> Result<(), String> {
    let Group { nodes, announces, .. } = group;
    if !announces {
        nodes.iter().for_each(|node| cluster.node(*node).assume_ready());
    }
    let late = |cluster: &Cluster| nodes.iter().copied().find(|id| !cluster.nodes[*id].is_ready());
    let exited_early = |node: &Node| !node.is_ready() && node.crashed().is_some();
    let is_decided =
        |cluster: &Cluster| late(cluster).is_none() || cluster.nodes.iter().any(exited_early);
    cluster.wait(Limit::Announced(since + cluster.boot_timeout()), is_decided).await?;
    if let Some(node) = cluster.nodes.iter().find(|node| exited_early(node))
        && let Some(crash) = node.crashed()
    {
        let words = crash.telling_line().unwrap_or("it printed nothing");
        return Err(format!("{} ended before it was ready ({}): {words}", node.id, crash.status));
    }
    late(cluster).map_or(Ok(()), |node| Err(errors::not_ready(cluster, node)))
}

/// Waits until further nodes can join: this group listens, and the started nodes serve a read or have a leader.
async fn await_joinable(cluster: &mut Cluster, group: &Group) -> Result<(), String> {
    let (site, last, began) = (cluster.context.site.clone(), group.nodes[0], cluster.now());
    let server = site.spec.target.server().expect("only the user's nodes join");
    // Test with a read only if the workload has no `setup`: its steps run later, and a read may depend on them.
    let can_read = !server.client.is_none() && server.setup.is_empty();
    let is_up = |cluster: &Cluster| {
        (group.announces || cluster.nodes[last].listens()) && (can_read || has_leader(cluster))
    };
    cluster.wait(Limit::Polled(began + server.patience), is_up).await?;
    // If the wait for the nodes has used up the timeout, the read gets a new timeout.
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
        errors::not_serving(cluster, &why, false, false).unwrap_or(why)
    })
}

/// Whether a node has reported that it leads. True also if the nodes have no election.
fn has_leader(cluster: &Cluster) -> bool {
    cluster.nodes.election.as_ref().is_none_or(|election| election.observer.has_leader())
}

/// Starts containers in the order of their dependencies, and waits until all are healthy.
async fn start_services(cluster: &mut Cluster) -> Result<(), String> {
    let mut has_faults = !cluster.context.site.spec.faults.is_empty();
    while !start_due_services(cluster)? {
        if has_faults && cluster.nodes.iter().all(|node| node.starts() > 0) {
            has_faults = false;
            faults::inject_all(cluster).await?;
        }
        cluster.sleep(POLL).await?;
    }
    Ok(())
}

/// Starts the services whose dependencies are met. Returns whether all services are healthy.
fn start_due_services(cluster: &mut Cluster) -> Result<bool, String> {
    if let Some(node) = cluster.nodes.iter().find(|node| node.crashed().is_some()) {
        let reason = format!("{} did not start: {}", node.id, inspect::exit(node));
        suspects::report(cluster);
        return Err(reason);
    }
    let now = cluster.now();
    for node in cluster.nodes.iter_mut() {
        let ports = inspect::ports(node);
        node.service.iter_mut().for_each(|service| service.listens_on(&ports, now));
    }
    let health = readiness::health(cluster, now);
    let due = readiness::due(cluster, &health);
    readiness::check_deadlines(cluster, &health, &due, now)?;
    due.iter().try_for_each(|id| cluster.start(*id).map(drop))?;
    Ok(health.iter().all(Result::is_ok))
}

/// Runs the workload's `setup`, and then the project's test suite without faults. Returns how long that took.
async fn set_up(cluster: &mut Cluster) -> Result<Nanos, String> {
    let (site, began) = (cluster.context.site.clone(), cluster.now());
    let server = site.spec.target.server();
    let Some(server) = server
        .filter(|server| !server.setup.is_empty() || server.tests.is_some() || server.has_scenario)
    else {
        return Ok(Nanos::ZERO);
    };
    // Services are healthy by now, but only its port shows that a plain process has started.
    let is_up = |node: &Node| node.service.is_some() || !node.listeners().is_empty();
    let serving = usize::from(site.spec.sessions.nodes);
    let all_are_up = |cluster: &Cluster| cluster.nodes.iter().take(serving).all(is_up);
    if !cluster.wait(Limit::Polled(began + cluster.boot_timeout()), all_are_up).await? {
        suspects::check_exits(cluster)?;
    }
    setup::run(cluster, server).await.inspect_err(|_| suspects::report(cluster))?;
    if let Some(command) = server.suite() {
        suite::record(cluster, &command).await.inspect_err(|_| suspects::report(cluster))?;
    }
    Ok(cluster.now() - began)
}

/// Waits until a cluster without clients sends `setup_complete` through an Antithesis SDK. The timeout counts from `since`.
async fn await_setup_complete(cluster: &mut Cluster, since: Nanos) -> Result<(), String> {
    let site = cluster.context.site.clone();
    let Some(server) = site.spec.target.server() else { return Ok(()) };
    if !server.client.is_none() || server.test.is_some() || server.tests.is_some() {
        return Ok(());
    }
    let is_local = server.template_directory().is_some();
    let announces = server.ready.is_some() || server.roles.iter().any(|role| role.ready.is_some());
    cluster.context.read_assertions();
    let is_required = site.spec.has_template;
    if announces
        || (is_local && server.has_containers())
        || !(is_required || cluster.context.assertions.has_sdk())
    {
        return Ok(());
    }
    let is_set_up = |cluster: &Cluster| {
        cluster.context.assertions.is_set_up()
            || (is_local && cluster.nodes.listening() == cluster.nodes.len())
    };
    let timeout = cluster.boot_timeout();
    if !is_required {
        let deadline = cluster.now() + OPTIONAL_SETUP;
        let is_over = |cluster: &Cluster| is_set_up(cluster) || cluster.now() > deadline;
        cluster.wait(Limit::Polled(Nanos::MAX), is_over).await?;
    } else if !cluster.wait(Limit::Polled(since + timeout), is_set_up).await?
        && !cluster.has_crashed()
    {
        return Err(format!(
            "no node sent `setup_complete` within {timeout}: raise `patience`, or name a log line in `ready`"
        ));
    }
    // A crash after `setup_complete` is a bug for the checks to report, and not an error of the boot.
    suspects::check_exits(cluster).or_else(|exit| is_set_up(cluster).ok_or(exit))
}

/// The processes and connections of a service at one moment.
struct Resources {
    processes: Processes,
    peers: Peers,
}

impl Resources {
    fn of(cluster: &Cluster, node: &Node) -> Resources {
        let peers = inspect::peers(&cluster.context, &cluster.nodes, node);
        Resources { processes: inspect::processes(node), peers }
    }
}

/// Waits until all services are healthy and unchanged for [`STEADY`]. Returns their resources from before that period.
async fn await_steady_services(cluster: &mut Cluster) -> Result<Vec<Resources>, String> {
    cluster.wait(Limit::Time(cluster.context.site.spec.observe), |_| false).await?;
    // Changes after this deadline are ignored, or a port that comes and goes would delay the run for ever.
    let deadline = cluster.now() + cluster.boot_timeout();
    // The time since which all services are healthy, and their resources at that time.
    let mut healthy: Option<(Nanos, Vec<Resources>)> = None;
    loop {
        let (is_up, now) = (start_due_services(cluster)?, cluster.now());
        let changed = cluster.nodes.iter().map(|node| service(node).changed).max();
        healthy = healthy.filter(|(since, _)| is_up && (changed <= Some(*since) || now > deadline));
        cluster.services.sample_activity(&cluster.nodes, healthy.is_none(), cluster.now());
        if let Some((_, resources)) = healthy.take_if(|(since, _)| now >= *since + STEADY) {
            return Ok(resources);
        } else if is_up && healthy.is_none() {
            let resources = cluster.nodes.iter().map(|node| Resources::of(cluster, node));
            healthy = Some((now, resources.collect()));
        }
        cluster.sleep(POLL).await?;
    }
}

/// Records the state to which each service must return after the faults. That state includes only the processes and
/// connections that have lasted since the sample `earlier`.
fn record_services(cluster: &mut Cluster, earlier: &[Resources]) -> Result<(), String> {
    cluster.services.booted();
    for (id, earlier) in cluster.context.site.spec.node_ids().zip(earlier) {
        let present = Resources::of(cluster, &cluster.nodes[id]);
        let node = &mut cluster.nodes[id];
        let mut state = cluster.services.state(node, &earlier.processes & &present.processes);
        state.peers = inspect::names(&earlier.peers & &present.peers);
        node.service.iter_mut().for_each(|service| service.booted(state.clone()));
        cluster.record(id, Note::Service(state));
    }
    errors::check_finished_services(cluster)
}

/// Sends requests until the cluster serves, and returns the result of [`boot`]. The timeout counts from `since`.
///
/// A deterministic run calls this again once it has its plan, and passes the first call's writes as `earlier`.
pub async fn probe(
    cluster: &mut Cluster,
    since: Nanos,
    earlier: Option<ProbeWrites>,
) -> Result<Option<Served>, String> {
    let (site, is_first) = (cluster.context.site.clone(), earlier.is_none());
    let mut transport = Transport::new(&site, &cluster.context.launcher);
    let client = ClientWatch { failures: transport.failures.clone(), counts: Cell::new(false) };
    let mut prober = Prober::new(&mut transport, site.spec.sessions, since);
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
        // If any request has succeeded, try again only when a node that does not listen yet begins to listen.
        if prober.has_succeeded() {
            listening = cluster.nodes.listening();
        }
        if !cluster.await_new_listener(&mut listening).await? {
            break probed;
        }
        prober.restart();
    };
    // A leader must appear before any fault, so that a wrong `leader` rule is not taken for a bug.
    if is_first
        && matches!(probed, Some(Ok(_)))
        && let Some(server) = site.spec.target.server()
        && (server.is_election() || server.reports_step_downs())
        && !cluster.wait(Limit::Polled(cluster.now() + server.patience), has_leader).await?
    {
        probed = Some(Err(errors::no_leader(cluster)));
    }
    let (is_locked_out, is_unavailable) = (prober.is_locked_out(), prober.is_unavailable());
    let has_served = prober.has_succeeded();
    if let Some(reason) = transport.malformed.take() {
        cluster.inconclusive(reason);
    }
    let served = match probed {
        Some(Ok(served)) => served,
        _ if cluster.faults.have_hit_boot() && cluster.has_crashed() => return Ok(None),
        _ if cluster.faults.have_hit_boot() => {
            let (sessions, writes) = (site.spec.sessions, ProbeWrites::default());
            Served { sessions, read_time: Nanos::ZERO, writes, is_pending: true }
        }
        Some(Err(why)) if is_locked_out => {
            cluster.diagnose(Diagnostic::Unauthorized);
            return Err(format!("the client is not authorized: {why}"));
        }
        failed => {
            errors::check_client(cluster, &client.failures.take())?;
            let why = failed.and_then(Result::err).unwrap_or_default();
            let reason = errors::not_serving(cluster, &why, is_unavailable, has_served);
            return reason.map_or(Ok(None), Err);
        }
    };
    flush_disks(cluster)?;
    Ok(Some(served))
}

/// Watches the user's client program for failures while the boot tests whether the cluster serves.
struct ClientWatch {
    failures: Rc<RefCell<ClientFailures>>,
    /// Whether the program's exits count as failures. It may need files that nodes create, so all must listen first.
    counts: Cell<bool>,
}

impl ClientWatch {
    fn is_hopeless(&self, cluster: &Cluster) -> bool {
        if !self.counts.get() && self.failures.borrow().last().is_some_and(|last| !last.is_hang()) {
            self.failures.take();
            let mut serving =
                cluster.nodes.iter().take(cluster.context.site.spec.sessions.nodes.into());
            self.counts.set(!cluster.faults.have_hit_boot() && serving.all(Node::listens));
        }
        self.failures.borrow().is_hopeless()
    }
}

/// Flushes the disks of a cluster that serves, and gives them a flush latency that is sampled from the run's seed.
pub fn flush_disks(cluster: &Cluster) -> Result<(), String> {
    let spec = &cluster.context.site.spec;
    for node in cluster.nodes.iter() {
        let flushed = node.disk.settle(spec, node.leaders().first().copied());
        flushed.map_err(|error| format!("cannot sync the disks of nodes: {error}"))?;
        if !spec.target.is_test() {
            // Later listings of the node's files are compared with this one.
            node.disk.list(cluster.now());
        }
    }
    Ok(())
}

/// Lets the software [warm up](crate::launcher::Software::warm_up) before the snapshot that deterministic runs share.
pub async fn warm_up(cluster: &mut Cluster) -> Result<(), String> {
    let (site, launcher) = (cluster.context.site.clone(), cluster.context.launcher.clone());
    let work = timeout(cluster.boot_timeout().into(), launcher.software().warm_up(&site));
    cluster.until(work, |_| false).await.map(drop)
}
