//! Explains why a cluster did not start.

use super::stage::Stage;
use crate::process::sockets::listeners;
use chaos::crash_reports::{Report, STILL_RUNNING};
use chaos::plan::server::ClientRules;
use chaos_node::{Nanos, NodeId};
use chaos_property::OVERLOADED;
use std::collections::BTreeSet;
use std::net::SocketAddr;

/// A longer wait for a CPU may be why a cluster was late.
const LONG_WAIT: Nanos = Nanos::from_millis(500);
/// Addresses in a message.
const SHOWN: usize = 4;

/// A node did not print that it is ready.
pub(super) fn not_ready(stage: &Stage, node: NodeId) -> String {
    let (patience, log) =
        (stage.runner.patience(), log_end(&stage.live(node, |live| live.last_words())));
    let Some(system) = stage.runner.system() else {
        return match is_overloaded(stage) {
            true => format!("{OVERLOADED}: the nodes did not start within {patience}"),
            false => format!("{node} was not ready within {patience}{log}"),
        };
    };
    let has_pattern =
        stage.plan.target.server.as_ref().is_some_and(|it| it.client != ClientRules::Maelstrom);
    let hint = match listed(&listening(stage, node)).filter(|_| has_pattern) {
        Some(addresses) => format!(
            "; it listens on {addresses}, but no line matched `ready`: fix the pattern, flush the line, or remove the key"
        ),
        None => String::new(),
    };
    format!("{node} {} within {patience}{log}{hint}{}", system.awaited(), load(stage))
}

/// A cluster of nodes that chaos hosts must serve. Other software may have been started wrongly, or
/// too slowly for this machine, so nothing was tested.
pub(super) fn never_served(stage: &Stage, why: &str) -> Result<(), String> {
    if stage.runner.system().is_none() {
        return Ok(());
    }
    let (address, load) = (wrong_address(stage).unwrap_or_default(), load(stage));
    let ends = stage.end_nodes();
    let log = |index: usize| log_end(ends[index].record.stderr.trim_end());
    let crashes = ends.iter().enumerate();
    let mut crashes =
        crashes.filter_map(|(index, end)| Some((index, end.record.crashed.as_ref()?)));
    Err(match crashes.next() {
        Some((index, crash)) if crash.status == STILL_RUNNING => {
            let report = Report::all(&crash.last_words).next().map(|report| report.headline());
            format!(
                "n{} crashed before the cluster served: {}",
                index + 1,
                report.unwrap_or_default()
            )
        }
        Some((index, _)) => format!("n{} ended before the cluster served{}", index + 1, log(index)),
        None => {
            let patience = stage.runner.patience();
            format!(
                "the cluster did not serve within {patience}: {why}; n1 runs{}{address}{load}",
                log(0)
            )
        }
    })
}

/// Says where the user's server listens, if clients cannot reach that.
fn wrong_address(stage: &Stage) -> Option<String> {
    stage.plan.target.server.as_ref()?;
    let (node, found) = (NodeId(1), listening(stage, NodeId(1)));
    let wanted = stage.place(node).socket(0);
    let is_reachable = |it: &&SocketAddr| it.ip().is_unspecified() || it.ip() == wanted.ip();
    let reachable: Vec<u16> = found.iter().filter(is_reachable).map(SocketAddr::port).collect();
    let advice = match reachable.first() {
        _ if reachable.contains(&wanted.port()) => return None,
        Some(port) => format!("add `port: {port}` beside `run`, or listen on `$CHAOS_PORT`"),
        None => {
            let advice = "clients cannot reach a node's localhost, so listen on 0.0.0.0";
            match found.first()?.port() {
                _ if found.iter().any(|it| it.port() == wanted.port()) => advice.to_owned(),
                port => format!("{advice}, and add `port: {port}` beside `run`"),
            }
        }
    };
    Some(format!("; {node} listens on {}: {advice}", listed(&found)?))
}

fn listening(stage: &Stage, node: NodeId) -> BTreeSet<SocketAddr> {
    stage.live(node, |live| live.leaders()).first().map(|pid| listeners(*pid)).unwrap_or_default()
}

fn listed(addresses: &BTreeSet<SocketAddr>) -> Option<String> {
    addresses
        .iter()
        .take(SHOWN)
        .map(SocketAddr::to_string)
        .reduce(|all, next| format!("{all}, {next}"))
}

fn is_overloaded(stage: &Stage) -> bool {
    stage.longest_wait() > LONG_WAIT
}

/// Other software may also be slow by itself, so the load is only named beside the symptom.
fn load(stage: &Stage) -> String {
    if is_overloaded(stage) { format!("; {OVERLOADED}") } else { String::new() }
}

/// The end of a node's log, for a sentence about the node: the last line that names an error, if it
/// is near the end.
fn log_end(last_words: &str) -> String {
    const NEAR: usize = 40;
    let mut lines = last_words.lines().rev().take(NEAR);
    let error = lines.find(|line| ["rror: ", "xception: "].iter().any(|word| line.contains(word)));
    match error.or(last_words.lines().last()) {
        Some(line) => format!("; its log ends: {line}"),
        None => "; it printed nothing".to_owned(),
    }
}
