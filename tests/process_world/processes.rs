//! Processes and their files.

use crate::stage::{Ear, beacons, cast, eventually, links};
use chaos::facts::Recorded;
use chaos::workload::{draw, load};
use chaos_cli::process::cluster::execute;
use chaos_cli::process::launcher::Hosted;
use chaos_cli::process::{Arena, Arenas, Kind, NodeCommand, Signalled};
use chaos_cli::targets::builtin;
use chaos_node::KEY_VALUE;
use chaos_node::{Nanos, NodeId};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::{Value, json};
use std::fs;
use std::os::unix::process::ExitStatusExt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::Builder;
use tokio::task::LocalSet;

pub(crate) fn nothing_of_the_last(arenas: &Arenas) {
    let first = arenas.acquire(links(2)).expect("an arena");
    let (data, addresses) = (first.data_dir(NodeId(1)), first.addresses(NodeId(1)));
    fs::write(data.join("log"), "entry").expect("a file");
    let mut nodes = beacons(&first, 2, Duration::from_millis(1));
    let _ = nodes[0].1.wait(0);
    drop(first);
    let second = arenas.acquire(links(2)).expect("an arena");
    assert_eq!(second.data_dir(NodeId(1)), data, "it is the same slot");
    assert_eq!(fs::read_dir(&data).expect("a folder").count(), 0, "its files are gone");
    assert_ne!(second.addresses(NodeId(1)), addresses, "at other ports");
    assert_eq!(second.with_traffic(|links| links.totals()), Default::default());
    assert!(nodes[0].0.try_wait().is_some(), "its nodes are dead");
}

pub(crate) fn signals_strike_the_group(arenas: &Arenas) {
    let arena = arenas.acquire(links(1)).expect("an arena");
    let node = cast(&arena, 1, &["sleep"]);
    assert_eq!(node.try_wait(), None);
    assert_eq!(node.pause(), Signalled::Alive);
    eventually("it is stopped", || state(node.id()) == Some('T'));
    assert_eq!(node.resume(), Signalled::Alive);
    eventually("it goes on", || state(node.id()) == Some('S'));
    assert_eq!(node.pause(), Signalled::Alive);
    assert_eq!(node.kill(), Signalled::Alive, "a stopped node dies as well");
    assert_eq!(node.try_wait().and_then(|status| status.signal()), Some(9));
    let dead = [node.kill(), node.pause(), node.resume()];
    assert_eq!(dead, [Signalled::Dead; 3]);
    let brief = cast(&arena, 1, &["shout", "0"]);
    eventually("it ends by itself", || brief.try_wait().is_some_and(|status| status.success()));
    assert_eq!(brief.kill(), Signalled::Dead);
}

/// A child that left the node's process group is paused as well.
pub(crate) fn a_pause_stops_all(arenas: &Arenas) {
    let arena = arenas.acquire(links(1)).expect("an arena");
    let (node, all) = family(&arena, 1);
    assert_eq!(node.pause(), Signalled::Alive);
    eventually("all stand still", || all.iter().all(|pid| state(*pid as u32) == Some('T')));
    assert_eq!(node.resume(), Signalled::Alive);
    eventually("all go on", || all.iter().all(|pid| state(*pid as u32) == Some('S')));
    // On loopback, the child that left would outlive the node.
    for pid in all {
        let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
    }
}

/// The letter of a process's state in `/proc`.
fn state(pid: u32) -> Option<char> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    stat.rsplit_once(") ")?.1.chars().next()
}

pub(crate) fn the_end_of_a_run_ends_all(arenas: &Arenas) {
    let arena = arenas.acquire(links(2)).expect("an arena");
    let mut families: Vec<_> = (1..=2).map(|node| family(&arena, node)).collect();
    let lost = families.remove(0);
    lost.0.kill();
    assert!(lost.1.iter().all(|pid| is_gone(*pid)), "killed with all that it ever started");
    assert!(families[0].1.iter().all(|pid| !is_gone(*pid)), "the others live");
    drop(arena);
    assert!(families[0].1.iter().all(|pid| is_gone(*pid)), "the end of the run ends them");
}

/// The run is dropped while its nodes print.
pub(crate) fn a_run_given_up_ends_all(arenas: &Arenas) {
    let workload = include_str!("../../workloads/bully-quiet.yaml");
    let workload = load("bully-quiet.yaml", workload, &builtin()).expect("a workload");
    let plan = draw::plan(&workload, 1);
    let own = std::process::id();
    let (others, nodes) = (children(own).len(), usize::from(plan.nodes));
    let profile = builtin().find("bully").and_then(|it| it.hosted()).expect("a target").profile();
    let host =
        Arc::new(Hosted { profile, path: env!("CARGO_BIN_EXE_chaos").into(), args: Vec::new() });
    let runtime = Builder::new_current_thread().enable_all().build().expect("a runtime");
    let (local, arenas) = (LocalSet::new(), arenas.clone());
    let run = local.spawn_local(async move { execute(&plan, &arenas, host, None).await });
    local.block_on(&runtime, async {
        while children(own).len() < others + nodes {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        run.abort();
        assert!(run.await.is_err_and(|error| error.is_cancelled()), "it was under way");
    });
    assert_eq!(children(own).len(), others, "of {nodes} nodes");
}

const MOMENT: Nanos = Nanos::from_millis(300);

/// Runs a shell script as the only node of a cluster without clients.
fn run_script(arenas: &Arenas, duration: Nanos, script: &str) -> Recorded {
    run_alone(arenas, duration, json!([]), "/bin/sh".into(), &["-c", script])
}

/// Runs a node alone, without clients, with these planned faults.
pub(crate) fn run_alone(
    arenas: &Arenas,
    duration: Nanos,
    faults: Value,
    path: PathBuf,
    args: &[&str],
) -> Recorded {
    let workload = "target: raft\nnodes: 1\nfaults: []\nchecks: [no-crash]\n";
    let workload = load("w.yaml", workload, &builtin()).expect("a workload");
    let plan = draw::plan(&workload, 1);
    let faults = serde_json::from_value(faults).expect("planned faults");
    let plan = plan
        .with_duration(duration)
        .with_faults(faults)
        .with_clients(Vec::new())
        .edited(|new| new.load.final_reads = Vec::new());
    let runtime = Builder::new_current_thread().enable_all().build().expect("a runtime");
    let host =
        Hosted { profile: KEY_VALUE, path, args: args.iter().map(|it| (*it).to_owned()).collect() };
    LocalSet::new().block_on(&runtime, execute(&plan, arenas, Arc::new(host), None))
}

pub(crate) fn closed_output_is_no_crash(arenas: &Arenas) {
    let execution = run_script(arenas, MOMENT, "echo @chaos-ready; exec >&-; exec sleep 1000");
    assert_eq!(execution.trouble, None);
    assert_eq!(execution.nodes[0].crashed, None);
}

/// A child of the node holds its output open.
pub(crate) fn a_crash_is_seen_though_output_is_open(arenas: &Arenas) {
    let execution = run_script(arenas, MOMENT * 10, "echo @chaos-ready; sleep 1000 & exit 3");
    let crash = execution.nodes[0].crashed.as_ref().expect("it ended by itself");
    assert_eq!(crash.status, "exit status: 3");
}

/// The run would go on for an hour.
pub(crate) fn observations_have_a_limit(arenas: &Arenas) {
    let text = "x".repeat(1_000);
    let note = format!(
        r#"@chaos {{"time":1,"clock":1,"observation":{{"note":{{"topic":"a","text":"{text}"}}}}}}"#
    );
    let script = format!("echo @chaos-ready; exec yes '{note}'");
    let execution = run_script(arenas, Nanos::from_secs(3_600), &script);
    let trouble = "n1 printed more than 32 MiB of observations";
    assert_eq!(execution.trouble.as_deref(), Some(trouble));
    assert_eq!(execution.trace.len(), (32 << 20) / (note.len() + 1));
}

/// The process ids of a process's children.
fn children(parent: u32) -> Vec<i32> {
    let threads = fs::read_dir(format!("/proc/{parent}/task")).into_iter().flatten().flatten();
    let texts =
        threads.filter_map(|thread| fs::read_to_string(thread.path().join("children")).ok());
    let texts: Vec<String> = texts.collect();
    let words = texts.iter().flat_map(|text| text.split_whitespace());
    words.filter_map(|pid| pid.parse().ok()).collect()
}

/// A node with a child in its group and one that left it; all their process ids.
fn family(arena: &Arena, node: u16) -> (chaos_cli::process::NodeProcess, Vec<i32>) {
    let mut process = cast(arena, node, &["family"]);
    Ear::new(process.take_stdout().expect("its first time")).wait(1);
    let parent = process.id();
    let mut all = vec![parent as i32];
    eventually("it has two children", || {
        let children = children(parent);
        let left = |pid: &i32| nix::unistd::getpgid(Some(Pid::from_raw(*pid))).ok();
        let groups: Vec<_> = children.iter().filter_map(left).collect();
        let complete = groups.len() == 2 && groups[0] != groups[1];
        if complete {
            all.extend(children);
        }
        complete
    });
    (process, all)
}

fn is_gone(pid: i32) -> bool {
    kill(Pid::from_raw(pid), None).is_err() || state(pid as u32) == Some('Z')
}

pub(crate) fn much_output_blocks_no_node(arenas: &Arenas) {
    let arena = arenas.acquire(links(1)).expect("an arena");
    let mut node = cast(&arena, 1, &["shout", "50"]);
    let lines = Ear::new(node.take_stdout().expect("its first time")).wait(1);
    assert_eq!(lines, ["done"]);
    eventually("it ends", || node.try_wait().is_some());
    let heard = node.stderr();
    assert_eq!(heard.len(), 64 << 10);
    assert!(heard.ends_with(b"the last words"));
    assert!(node.cpu() > Nanos::ZERO);
}

pub(crate) fn the_work_of_children_counts(arenas: &Arenas) {
    let arena = arenas.acquire(links(1)).expect("an arena");
    // The child computes until the kernel says that it has had a second.
    let script = "(ulimit -St 1; trap 'echo done; sleep 600' XCPU; while :; do :; done) & wait";
    let command = NodeCommand {
        args: vec!["-c".into(), script.into()],
        ..NodeCommand::new("/bin/sh".into(), Kind::Hosted)
    };
    let mut node = arena.spawn(NodeId(1), &command).expect("a shell starts");
    assert_eq!(Ear::new(node.take_stdout().expect("its first time")).wait(1), ["done"]);
    node.kill();
    assert!(node.cpu() > Nanos::from_millis(300), "{}", node.cpu());
}

pub(crate) fn a_missing_program_is_an_error(arenas: &Arenas) {
    let arena = arenas.acquire(links(1)).expect("an arena");
    let command = NodeCommand::new("/nowhere/at/all".into(), Kind::Hosted);
    let error = arena.spawn(NodeId(1), &command).expect_err("there is no such program");
    assert_eq!(error.kind(), std::io::ErrorKind::NotFound);
    let node = cast(&arena, 1, &["sleep"]);
    assert_eq!(node.kill(), Signalled::Alive, "the arena is as good as before");
}
