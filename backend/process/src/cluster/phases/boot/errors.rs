//! Explains why a boot failed. Nothing here waits.

use crate::cluster::nodes::Node;
use crate::cluster::phases::suspects;
use crate::cluster::services::inspect::service;
use crate::cluster::state::Cluster;
use crate::launcher::{ClientFailures, Site, Symptoms};
use chaos_logs::crash_reports::{Report, first_error};
use chaos_logs::stored::CrashKind;
use chaos_node::{Nanos, NodeId};
use chaos_plan::facts::probe::{Probe, Sample, Samples, Stage};
use chaos_plan::quantities::span;
use chaos_text::text::shortened;

/// If chaos or a node has waited longer than this for a CPU, the machine may be why the cluster was late.
const LONG_WAIT: Nanos = Nanos::from_millis(500);

/// Records which nodes of a failed boot have exited, and which listen. Whether an exit counts as a crash is decided later,
/// by comparison with other boots.
pub(super) fn record_exits(cluster: &mut Cluster) {
    let mut samples = Samples::new(Stage::Boot, Nanos::ZERO, cluster.now());
    for node in cluster.nodes.iter() {
        if let Some(crash) = node.crashed() {
            samples.after.push(Sample::new(Probe::Runs, node.id, Err(crash.status.clone())));
        } else if node.listens() {
            samples.after.push(Sample::new(Probe::Listens, node.id, Ok(())));
        }
    }
    cluster.record(NodeId(1), samples);
}

/// The error for a node that did not announce in time that it is ready.
pub(super) fn not_ready(cluster: &mut Cluster, node: NodeId) -> String {
    let (site, launcher) = (cluster.context.site.clone(), cluster.context.launcher.clone());
    launcher.not_ready(&symptoms(cluster, &site, node)) + &timeout_advice(cluster)
}

/// The error for an election without a leader.
pub(super) fn no_leader(cluster: &Cluster) -> String {
    let election = cluster.nodes.election.as_ref().expect("only an election can lack a leader");
    let why = election.observer.wrong_names().or(election.last_status.clone());
    let why = why.unwrap_or_else(|| election.rules.why_no_leader());
    format!("no node reported that it leads: {why}")
}

/// Fails if all services have exited with 0, or if a service that is not a job logged an error and then did so.
pub(super) fn check_finished_services(cluster: &Cluster) -> Result<(), String> {
    let allowed = cluster.context.site.spec.logged_crashes.allowed().unwrap_or_default();
    for node in cluster.nodes.iter().filter(|node| service(node).is_done) {
        if !service(node).lifecycle.is_job
            && let Some(error) = first_error(&node.output.end(usize::MAX), &allowed)
        {
            return Err(format!(
                "{} logged an error and exited with 0 before any fault: {}. If it is meant to run once, add \
                 `x-chaos-job: true` to its service",
                node.id,
                shortened(error.trim().trim_end_matches('.'), 300)
            ));
        }
    }
    if cluster.nodes.iter().all(|node| service(node).is_done) {
        return Err("all containers exited before any fault".to_owned());
    }
    Ok(())
}

/// Reports a client program that failed during the boot although no node crashed. Fails if the program cannot work.
pub(super) fn check_client(cluster: &mut Cluster, failures: &ClientFailures) -> Result<(), String> {
    if let Some((failure, diagnostic)) = failures.last().zip(failures.diagnostic())
        && !cluster.has_crashed()
    {
        cluster.diagnose(diagnostic);
        if failures.is_hopeless() {
            return Err(failure.to_string());
        }
    }
    Ok(())
}

/// The error for a cluster that did not serve during its boot, or `None` if the system under test is to blame.
///
/// `is_unavailable` means that the last response had the status 503, as from a server that is still loading.
/// `has_served` means that some request has succeeded.
pub(super) fn not_serving(
    cluster: &mut Cluster,
    why: &str,
    is_unavailable: bool,
    has_served: bool,
) -> Option<String> {
    let (site, launcher) = (cluster.context.site.clone(), cluster.context.launcher.clone());
    let mut reason = launcher.not_serving(why, &symptoms(cluster, &site, NodeId(1)))?;
    if is_unavailable || cluster.silent_node().is_some() {
        reason += &timeout_advice(cluster);
    }
    suspects::report(cluster);
    cluster.nodes.iter_mut().for_each(Node::take_logged_crash);
    let mut crashes =
        cluster.nodes.iter().filter_map(|node| Some((node.id, node.crashed()?, node.log_end())));
    let server = site.spec.target.server();
    Some(match crashes.next() {
        Some((node, crash, _)) if CrashKind::of(crash) == CrashKind::Logged => {
            let report = Report::all(&crash.last_words).next().map(|report| report.headline());
            format!("{node} crashed before the cluster served: {}", report.unwrap_or_default())
        }
        Some((node, _, log)) => format!("{node} ended before the cluster served{log}"),
        None if !has_served && server.is_some_and(|server| !server.localhost.is_empty()) => {
            format!(
                "{reason}. With `localhost`, clients come from an address such as 10.0.0.9, so the server must not trust only 127.0.0.1, as Redis does in protected mode"
            )
        }
        None => reason,
    })
}

/// Advice to append to the error of a step that has timed out. It is empty unless the target is a user's server.
pub(super) fn timeout_advice(cluster: &Cluster) -> String {
    match (cluster.context.site.spec.target.server(), cluster.silent_node()) {
        (None, _) => String::new(),
        (_, None) => "; if it only needs longer to start, raise `patience`".to_owned(),
        (_, Some(node)) => format!(
            "; {node} listens on no TCP port, {} after the start: if it needs longer, raise `patience`",
            span(cluster.now())
        ),
    }
}

fn symptoms<'a>(cluster: &mut Cluster, site: &'a Site, id: NodeId) -> Symptoms<'a> {
    cluster.measure();
    let all_listeners = cluster.nodes.iter().map(Node::listeners).collect();
    Symptoms {
        place: site.place(id),
        log: cluster.nodes[id].log_end(),
        listens_on: cluster.nodes[id].listeners(),
        all_listeners,
        is_overloaded: cluster.lag.longest() > LONG_WAIT,
    }
}
