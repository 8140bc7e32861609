//! Nodes of the built-in protocols are forked, and behave like nodes that are executed.

use crate::cli_support::{CALM, Home, eventually};
use crate::leaves_nothing::{Process, descendants};
use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, getpgid};
use std::fs;
use std::process::Stdio;

/// The processes of a campaign that have this first argument, each with whether it has never called `exec`.
fn started_as(command: &str, tester: u32) -> Vec<(Process, bool)> {
    const PF_FORKNOEXEC: u32 = 0x40;
    let read = |process: Process| {
        let words = fs::read_to_string(format!("/proc/{}/cmdline", process.pid)).ok()?;
        words.split('\0').nth(1).filter(|first| *first == command)?;
        let stat = fs::read_to_string(format!("/proc/{}/stat", process.pid)).ok()?;
        let flags: u32 = stat.rsplit_once(") ")?.1.split(' ').nth(6)?.parse().ok()?;
        Some((process, flags & PF_FORKNOEXEC != 0))
    };
    descendants(tester).into_iter().filter_map(read).collect()
}

#[test(needs(Namespaces))]
fn nodes_are_forked_until_the_server_dies_and_executed_after_that() {
    let home = Home::with(CALM);
    let mut command = home.command(&["run", "w.yaml", "-n", "2000", "-j", "2", "--out", "out"]);
    let mut tester = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("a start");
    let (id, pid) = (tester.id(), |pid: u32| Pid::from_raw(pid as i32));
    let runs_a_node = |wanted: bool| {
        started_as(if wanted { "fork-server" } else { "node" }, id).iter().any(
            |(node, is_forked)| {
                let leads_group = getpgid(Some(pid(node.pid))) == Ok(pid(node.pid));
                *is_forked == wanted && node.parent == id && leads_group
            },
        )
    };
    eventually("a forked node runs", || runs_a_node(true));
    let servers = started_as("fork-server", id);
    let (server, _) = servers.iter().find(|(_, is_forked)| !is_forked).expect("a server");
    kill(pid(server.pid), Signal::SIGKILL).expect("a running server");
    eventually("an executed node runs", || runs_a_node(false));
    // Its last line may be incomplete.
    let journal = home.campaign("out").join("runs.jsonl");
    let finished = || fs::read_to_string(&journal).map_or(0, |text| text.matches('\n').count());
    let before = finished();
    eventually("more runs finish", || finished() > before + 2);
    let family = descendants(id);
    kill(pid(id), Signal::SIGINT).expect("a running campaign");
    assert_eq!(tester.wait().expect("an exit").code(), Some(130));
    eventually("its processes are gone", || family.iter().all(|process| !process.lives()));
    assert!(home.runs("out").iter().all(|run| run["status"] != "invalid"));
}
