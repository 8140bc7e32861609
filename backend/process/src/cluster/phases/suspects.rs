//! Names the nodes that may be why a cluster does not serve. Clients often see only the error of a proxy.

use crate::cluster::nodes::Node;
use crate::cluster::state::Cluster;
use chaos_logs::crash_reports::first_error;
use chaos_logs::stored::CrashKind;
use chaos_node::Nanos;
use chaos_plan::diagnostic::Diagnostic;
use chaos_run::driver::Driver;
use chaos_text::text::without_colours;

/// How many lines of a log are quoted. Lines stay whole, because a part of a secret would not be recognized and hidden.
const LINES: usize = 2;
/// The name given to each command of `setup`. It prefixes that command's lines in the log of its node.
pub(super) const SETUP_COMMAND: &str = "the command";

/// Fails if a node has crashed. It is meant for the time before the setup is complete.
pub(super) fn check_exits(cluster: &Cluster) -> Result<(), String> {
    let Some(node) = cluster.nodes.iter().find(|node| node.crashed().is_some()) else {
        return Ok(());
    };
    Err(format!("{} exited before the setup was complete{}", node.id, node.log_end()))
}

/// Records each node that has exited, does not listen, or has an error near the end of its log.
pub(super) fn report(cluster: &mut Cluster) {
    report_since(cluster, Nanos::ZERO);
}

/// Like [`report`], but ignores errors from before `last_success`, which did not keep the cluster from serving.
fn report_since(cluster: &mut Cluster, last_success: Nanos) {
    let target = &cluster.context.site.spec.target;
    if target.server().is_none() {
        return;
    }
    let names = target.names();
    let describe = |node: &Node| {
        Some(format!("{} {}", names.of(node.id), symptom(cluster, node, last_success)?))
    };
    let nodes: Vec<_> = cluster.nodes.iter().filter_map(describe).collect();
    if !nodes.is_empty() {
        cluster.diagnose(Diagnostic::SuspectNodes { nodes });
    }
}

/// Reports the nodes that look broken, if the cluster has not recovered from the faults. After a crash or another
/// violation that is needless, because the violation already names its node.
pub(super) fn report_if_down(cluster: &mut Cluster, driver: &Driver<'_>, last_success: Nanos) {
    if driver.has_not_recovered() && !cluster.has_crashed() && !cluster.overtime.is_cancelled() {
        report_since(cluster, last_success);
    }
}

fn symptom(cluster: &Cluster, node: &Node, last_success: Nanos) -> Option<String> {
    let (service, log) = (node.service.as_ref(), node.last_words());
    if node.starts() == 0 || service.is_some_and(|service| service.is_done) {
        return None;
    }
    // Skip the output of `setup` commands, which the error of the boot quotes already.
    let of_setup = format!("[{}]", SETUP_COMMAND);
    let counts = |line: &&str| !line.trim().is_empty() && !line.starts_with(&of_setup);
    let lines: Vec<_> = log.lines().filter(counts).collect();
    let recent = log.lines().rev().take(node.output.lines_since(last_success)).filter(counts);
    let older = lines.len() - recent.count();
    let error = (older..lines.len()).rfind(|index| first_error(lines[*index], &[]).is_some());
    let needs_port =
        service.map_or_else(|| cluster.needs(node), |service| !service.baseline.ports.is_empty());
    let quote = |index: usize| format!("`{}`", without_colours(lines[index]).trim());
    let state = match node.crashed() {
        Some(crash) if CrashKind::of(crash) != CrashKind::Logged => {
            format!("exited ({})", crash.status)
        }
        _ if needs_port && !node.listens() => "listens on no TCP port".to_owned(),
        // For a node that keeps running, quote only the error, because its last lines are unrelated.
        None => return error.map(|index| format!("logged an error: {}", quote(index))),
        Some(_) => "logged an error".to_owned(),
    };
    let tail = lines.len().saturating_sub(LINES);
    let shown = error.filter(|error| *error < tail).into_iter().chain(tail..lines.len());
    let mut quotes = Vec::from_iter(shown.map(quote));
    quotes.dedup();
    Some(match quotes[..] {
        [] => format!("{state}, and printed nothing"),
        _ => format!("{state}: {}", quotes.join(", ")),
    })
}
