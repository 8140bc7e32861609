//! A killed tester leaves nothing, and an ordinary user may test.

use crate::stage::{MARK, cast, eventually, folder, links};
use chaos_cli::process::{Arenas, Isolation, diagnose, enter};
use chaos_node::{NodeId, Rng};
use std::collections::BTreeSet;
use std::fs;
use std::os::fd::AsRawFd;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::thread::sleep;
use std::time::Duration;

pub(crate) fn killed_testers_leave_nothing() {
    kill_often("endless", 50, folder().path());
}

pub(crate) fn killed_testers_leave_nothing_on_loopback() {
    kill_often("endless_on_loopback", 20, folder().path());
}

/// A user deletes the folder of the results while the campaign goes on.
pub(crate) fn deleted_results_harm_no_node() {
    for isolation in ["auto", "loopback"] {
        let folder = folder();
        let workload = "target: raft\nnodes: 3\nduration: 300ms\nfaults: []\nrecovery: 5m\n";
        fs::write(folder.path().join("w.yaml"), workload).expect("room for a file");
        let campaign = Command::new(env!("CARGO_BIN_EXE_chaos"))
            .args(["run", "w.yaml", "-n", "8", "--out", "out", "--isolation", isolation])
            // With one run at a time, seven runs remain when the first is over.
            .args(["-j", "1"])
            .current_dir(folder.path())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("a campaign");
        let out = folder.path().join("out");
        let runs = |campaign: PathBuf| fs::read(campaign.join("runs.jsonl")).unwrap_or_default();
        eventually("a run is over", || {
            let mut campaigns = fs::read_dir(&out).into_iter().flatten().flatten();
            campaigns.next().is_some_and(|campaign| !runs(campaign.path()).is_empty())
        });
        eventually("the results are deleted", || fs::remove_dir_all(&out).is_ok());
        let ended = campaign.wait_with_output().expect("an end");
        let printed = String::from_utf8_lossy_owned([ended.stdout, ended.stderr].concat());
        assert_eq!(ended.status.code(), Some(69), "{printed}");
        assert!(printed.contains("was deleted during the campaign"), "{printed}");
        assert!(printed.contains("8 runs valid"), "{printed}");
    }
}

/// Kills a tester at random moments of its first quarter of a second. `folder` is its folder for
/// temporary files.
fn kill_often(scene: &str, times: u32, folder: &Path) {
    let (mut rng, before) = (Rng::new(1), mounts());
    for time in 0..times {
        let mark = format!("{}-{time}", folder.display());
        let mut tester = tester(scene);
        tester.env("TMPDIR", folder).env(MARK, &mark).stdout(Stdio::null());
        let mut tester = tester.spawn().expect("a tester");
        sleep(Duration::from_micros(rng.below(250_000)));
        // While a namespace is open, no namespace of another test can get its number.
        let open: Vec<_> = namespace_links(&marked(&mark)).flat_map(fs::File::open).collect();
        let name = |file: &fs::File| fs::read_link(format!("/proc/self/fd/{}", file.as_raw_fd()));
        let its: BTreeSet<_> = open.iter().flat_map(name).collect();
        let its = &its - &namespaces(&[PathBuf::from("/proc/self")]);
        tester.kill().expect("a tester that lives");
        tester.wait().expect("a tester that died");
        eventually("its processes are gone", || marked(&mark).is_empty());
        eventually("its files are gone", || fs::read_dir(folder).is_ok_and(|f| f.count() == 0));
        eventually("its namespaces are gone", || its.is_disjoint(&namespaces(&processes())));
    }
    assert_eq!(mounts(), before);
}

fn mounts() -> String {
    fs::read_to_string("/proc/self/mounts").expect("a list of mounts")
}

/// A tester in a process of its own.
fn tester(scene: &str) -> Command {
    let mut command = Command::new(std::env::current_exe().expect("a test knows its program"));
    command.args(["scene", scene]);
    command
}

/// The processes with this mark in their environment.
fn marked(mark: &str) -> Vec<PathBuf> {
    let holds = |process: &Path| {
        let environment = fs::read(process.join("environ")).unwrap_or_default();
        environment.windows(mark.len()).any(|window| window == mark.as_bytes())
    };
    processes().into_iter().filter(|process| holds(process)).collect()
}

/// All processes that live. Those that have ended stay in the list until their parent asks, which may
/// take seconds, and have no program any more.
fn processes() -> Vec<PathBuf> {
    let all = fs::read_dir("/proc").expect("a list of processes");
    let lives = |path: &PathBuf| {
        path.file_name().is_some_and(|name| name.as_encoded_bytes()[0].is_ascii_digit())
            && fs::read_link(path.join("exe")).is_ok()
    };
    all.flatten().map(|entry| entry.path()).filter(lives).collect()
}

/// The namespaces that processes live in.
fn namespaces(processes: &[PathBuf]) -> BTreeSet<PathBuf> {
    namespace_links(processes).flat_map(fs::read_link).collect()
}

fn namespace_links(processes: &[PathBuf]) -> impl Iterator<Item = PathBuf> {
    const KINDS: [&str; 4] = ["ns/user", "ns/mnt", "ns/net", "ns/pid"];
    processes.iter().flat_map(|process| KINDS.map(|kind| process.join(kind)))
}

/// Runs clusters until it is killed. On loopback, what a node started may survive it.
pub(crate) fn endless(arenas: &Arenas) {
    let part = if arenas.loopback().is_none() { "family" } else { "sleep" };
    loop {
        let arena = arenas.acquire(links(3)).expect("an arena");
        let nodes: Vec<_> = (1..=3).map(|node| cast(&arena, node, &[part])).collect();
        sleep(Duration::from_millis(20));
        let entry = arena.data_dir(NodeId(1)).join("entry");
        fs::write(entry, "of a log").expect("room for a file");
        drop(nodes);
    }
}

/// Runs a few scenes as an ordinary user, with a copy of the program that this user can read.
pub(crate) fn an_ordinary_user_may() {
    const NOBODY: u32 = 54_321;
    let folder = folder();
    let program = folder.path().join("program");
    fs::copy(std::env::current_exe().expect("a test knows its program"), &program).expect("a copy");
    let home = folder.path().join("home");
    fs::create_dir(&home).expect("a folder");
    for path in [folder.path(), &home] {
        std::os::unix::fs::chown(path, Some(NOBODY), Some(NOBODY)).expect("root may do this");
    }
    const SCENES: [&str; 6] = [
        "clients_reach_nodes",
        "a_cut_is_one_way",
        "the_end_of_a_run_ends_all",
        "a_large_stream_arrives_whole",
        "a_clock_leaps_and_is_set_right",
        "a_slow_disk_delays_syncs",
    ];
    for scene in SCENES {
        let mut tester = Command::new(&program);
        tester
            .args(["scene", scene])
            .uid(NOBODY)
            .gid(NOBODY)
            .env("TMPDIR", &home)
            .current_dir(&home);
        assert!(tester.status().expect("a tester").success(), "{scene} as an ordinary user");
    }
}

pub(crate) fn a_machine_is_diagnosed() {
    let findings = diagnose();
    for finding in &findings {
        println!("{}: {} ({:?})", finding.name, finding.detail, finding.remedy);
    }
    let names = Vec::from_iter(findings.iter().map(|finding| finding.name));
    assert_eq!(names, ["user", "namespaces", "open files", "CPUs", "tcp"]);
    for finding in &findings {
        assert!(!finding.detail.is_empty(), "{finding:?}");
        assert_eq!(finding.remedy.is_none(), finding.ok, "{finding:?}");
    }
    // The diagnosis must predict whether a tester gets its namespaces.
    let has_namespaces = enter(Isolation::Namespaces, None).is_ok();
    assert_eq!(findings[1].ok, has_namespaces, "{:?}", findings[1]);
}
