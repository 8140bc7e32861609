//! Starts the processes of a node, and handles their exit.

use super::disk;
use super::dns::NameServer;
use super::node::{Hold, Node, OwnExit, Phase};
use super::service::Exit;
use crate::cluster::context::{Context, News, Source, TICK, Timer};
use crate::launcher::{Site, Start};
use crate::line_buffering;
use chaos_check::check::EXITED;
use chaos_network::Endpoint;
use chaos_node::{Nanos, NodeId, Observation};
use chaos_property::Crash;

pub enum Exited {
    /// A fault asked the node to exit. Its remaining child processes must still be killed.
    OnRequest { outcome: String },
    /// The node exited unasked. `culprit` is the disk fault that caused the exit, if any.
    ByItself { culprit: Option<usize> },
}

/// Starts a node on its existing files. Returns how long a booting cluster waits before it starts the next node.
pub fn launch(context: &mut Context, node: &mut Node, now: Nanos) -> Result<Nanos, String> {
    let site = context.site.clone();
    let id = node.id;
    node.starts += 1;
    (node.phase, node.started) = (Phase::Up, now);
    node.stopped.set(false);
    node.name_server.iter().for_each(NameServer::node_starts);
    node.release(Hold::Throttled);
    node.service.iter_mut().for_each(|service| service.start(node.starts == 1, node.started));
    let is_new = std::mem::take(&mut node.is_new);
    node.may_exit = false;
    let mut start = Start {
        node: id,
        number: node.starts,
        is_new,
        is_first_boot: false,
        version_changes: node.version_changes,
        layer: node.layer,
    };
    let notes = node.disk.power_on(site.spec.seed, start);
    for note in notes.map_err(|error| format!("the disk of {id}: {error}"))? {
        context.note(id, note);
    }
    if node.starts > 1 {
        node.disk.list_at_restart(now);
    }
    start.is_first_boot = is_first_boot(&site, node);
    site.arena.with_links(|links, _| links.power_on(Endpoint::of(id)));
    let launched = context.launcher.launch(&site, start);
    let (commands, delay) = launched.map_err(|error| format!("cannot prepare {id}: {error}"))?;
    for mut command in commands {
        command.intercepted = disk::intercepts_syncs(&site.spec);
        command.has_terminal = line_buffering::needs_terminal(&site, id);
        let failed = |error| format!("cannot start {id} ({}): {error}", command.program.display());
        let mut process = site.arena.spawn(id, &command).map_err(failed)?;
        if let Some(syncs) = process.take_syncs() {
            node.disk.serve(syncs).map_err(failed)?;
        }
        context
            .follow(&mut process, Source::Node { node: id, start: start.number })
            .map_err(failed)?;
        node.processes.push(process);
    }
    Ok(delay)
}

/// Whether a node starts in its `first_boot` mode: it has no data, or has not been ready since it started empty.
fn is_first_boot(site: &Site, node: &mut Node) -> bool {
    let Some(server) = site.spec.target.server() else { return false };
    if server.first_boot.is_none() || node.id.0 > site.spec.sessions.nodes {
        return false;
    }
    let mut entries = std::fs::read_dir(&site.place(node.id).data).into_iter().flatten().flatten();
    let is_first = node.is_joining || entries.all(|entry| entry.file_name() == "lost+found");
    node.is_joining =
        is_first && server.role_of(node.id).map_or(&server.ready, |role| &role.ready).is_some();
    is_first
}

/// Handles the exit of the node's start number `start`. If the node still runs, a timer checks again after `pause`.
pub fn check_exit(
    context: &mut Context,
    node: &mut Node,
    start: u32,
    pause: Nanos,
) -> Option<Exited> {
    let id = node.id;
    if node.runs(start) {
        context.after(pause, Timer::Exit { node: id, start, pause: (pause * 2).min(TICK) });
        return None;
    }
    let now = context.now();
    if let Some(since) = node.shutdown().map(|it| it.since).filter(|_| node.is_at(start)) {
        let status = node.processes[0].try_wait().map_or_default(|it| format!(" ({it})"));
        let outcome = format!("exited after {} ms{status}", (now - since).as_millis());
        return Some(Exited::OnRequest { outcome });
    }
    if node.may_exit && node.is_at(start) {
        let status = node.processes[0].try_wait().map_or_default(|status| format!(" ({status})"));
        return Some(Exited::OnRequest { outcome: format!("exited{status}") });
    }
    let OwnExit { exit, crash, lacks_names, disk_fault } = node.own_end(start, now)?;
    // Most programs exit when an fsync fails. That is no crash.
    let culprit = disk_fault.filter(|_| exit != Exit::Done);
    match (culprit, exit) {
        (Some(_), _) => node.phase = Phase::AwaitsRepair,
        (None, Exit::Crash) if lacks_names => {
            node.phase = Phase::AwaitsRepair;
            note_exit(
                context,
                id,
                format!("exited after a failed lookup, and was restarted ({})", crash.status),
            );
        }
        (None, Exit::Crash) => node.record_crash(crash),
        (None, Exit::Restart) => restart_later(context, node, &crash),
        (None, Exit::Done) if node.service.as_ref().is_some_and(|service| service.is_driver) => {
            context.events.announce(News::Driven);
        }
        // This job had finished during the boot, and an upgrade has run it again. Its exit needs no note.
        (None, Exit::Done)
            if node.service.as_ref().is_some_and(|service| service.baseline.is_job) => {}
        (None, Exit::Done) => {
            note_exit(context, id, "exited with 0, and counts as a finished job".to_owned());
        }
    }
    let crashed = culprit.is_none() && exit == Exit::Crash && !lacks_names;
    context.events.announce(News::Down { node: id, crashed });
    Some(Exited::ByItself { culprit })
}

fn restart_later(context: &mut Context, node: &mut Node, crash: &Crash) {
    let id = node.id;
    let line = crash.telling_line().map_or_default(|line| format!(": {line}"));
    let (exit, now) = (format!("{}{line}", crash.status), context.now());
    note_exit(context, id, format!("exited and was restarted ({exit})"));
    let delay = node.service.as_mut().map_or(Nanos::ZERO, |it| it.restart(exit, now));
    let timer = Timer::Restart { node: id, start: node.starts };
    node.phase = Phase::AwaitsRestart;
    context.after(delay, timer);
}

fn note_exit(context: &mut Context, id: NodeId, text: String) {
    context.note(id, Observation::Note { topic: EXITED.to_owned(), text });
}
