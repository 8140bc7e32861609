//! `kill -9` of a campaign at any moment leaves only its results.

use crate::cli_support::{CALM, Home, POSTGRES, eventually, names, program};
use chaos_node::Rng;
use std::collections::BTreeSet;
use std::fs;
use std::io::Write;
use std::os::fd::AsRawFd;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

const KILLS: u32 = 50;

/// The latest time of a kill. The start takes some ten milliseconds, a run half a second.
const LATEST: Duration = Duration::from_millis(900);

#[test(slow, needs(Namespaces))]
fn a_killed_tester_leaves_no_processes_mounts_or_interfaces() {
    let (mounts, interfaces) = (mounts(), interfaces());
    let mut rng = Rng::new(2);
    for round in 0..KILLS {
        let home = Home::with(CALM);
        // Half of the kills hit the start, where most resources are created.
        let awaits_nodes = rng.chance(500_000);
        let latest = if awaits_nodes { LATEST } else { LATEST / 15 };
        let micros = rng.below(u64::try_from(latest.as_micros()).expect("less than a second"));
        // Half of the campaigns keep the nodes' files on a disk.
        let disk = home.path().join("disk");
        fs::create_dir(&disk).expect("a folder");
        let options: &[&str] = if round % 2 == 0 { &[] } else { &["--data-dir", "disk"] };
        kill_at(Duration::from_micros(micros), awaits_nodes, &home, options);
        eventually("its nodes' files are gone", || names(&disk).is_empty());
        assert_eq!(self::mounts(), mounts);
        eventually("its interfaces are gone", || self::interfaces().is_subset(&interfaces));
        assert!(names(home.path()).iter().all(|name| ["w.yaml", "out", "disk"].contains(&&**name)));
        results_alone(&home);
    }
}

/// The nodes are databases: with processes that fork, shared memory and namespaces of their own.
#[test(
    slow,
    needs(Namespaces, Mounts, Program("etcd"), Program("redis-server"), Program(POSTGRES))
)]
fn a_killed_tester_of_databases_leaves_nothing() {
    // The shell has shared memory of its own, which other tests cannot change. It looks again when its input ends.
    const SCRIPT: &str = r#"
        mount -t tmpfs tmpfs /dev/shm || exit
        state() { cat /proc/self/mounts /proc/sysvipc/shm; ls -A /dev/shm; }
        state >before
        "$0" run w.yaml -n 1000 -j 2 --out out >/dev/null 2>&1 &
        read -r _; kill -9 $!; read -r _
        state | diff before -"#;
    for (round, system) in (0..9).zip(["etcd", "redis", "postgres"].iter().cycle()) {
        let home = Home::with(&format!("target: {system}\nnodes: 3\n"));
        let mut command = Command::new("unshare");
        command.args(["--mount", "--ipc", "sh", "-c", SCRIPT]).arg(program());
        let mut shell = command.current_dir(home.path()).stdin(Stdio::piped()).spawn().unwrap();
        eventually("a node runs", || descendants(shell.id()).len() > 3);
        std::thread::sleep(Duration::from_millis(200 * round));
        let family = descendants(shell.id());
        writeln!(shell.stdin.as_ref().unwrap()).unwrap();
        eventually("its processes are gone", || family.iter().all(|process| !process.lives()));
        assert!(shell.wait().unwrap().success(), "{system} left a mount or shared memory");
    }
}

/// A process. Its number may be given to another one later, with another start.
pub(crate) struct Process {
    pub(crate) pid: u32,
    pub(crate) parent: u32,
    pub(crate) start: String,
}

impl Process {
    fn read(pid: u32) -> Option<Process> {
        let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
        let (_, fields) = stat.rsplit_once(") ")?;
        let fields: Vec<&str> = fields.split(' ').collect();
        let process =
            Process { pid, parent: fields[1].parse().ok()?, start: fields[19].to_owned() };
        // One that has ended stays in the list until its parent asks.
        (fields[0] != "Z").then_some(process)
    }

    pub(crate) fn lives(&self) -> bool {
        Process::read(self.pid).is_some_and(|now| now.start == self.start)
    }
}

/// All processes below this one.
pub(crate) fn descendants(pid: u32) -> Vec<Process> {
    let pids = names(Path::new("/proc")).into_iter().filter_map(|name| name.parse().ok());
    let mut others: Vec<Process> = pids.filter_map(Process::read).collect();
    let mut family = vec![pid];
    let mut found = Vec::new();
    while let Some(parent) = family.pop() {
        for child in others.extract_if(.., |process| process.parent == parent) {
            family.push(child.pid);
            found.push(child);
        }
    }
    found
}

/// Kills a campaign this long after its start, or after that of its first node.
fn kill_at(moment: Duration, awaits_nodes: bool, home: &Home, options: &[&str]) {
    let mark = home.path().display().to_string();
    let args = ["run", "w.yaml", "-n", "1000", "-j", "3", "--out", "out"];
    let mut command = home.command(&[&args, options].concat());
    command.env("CHAOS_TEST_MARK", &mark).stdout(Stdio::null()).stderr(Stdio::null());
    let mut tester = command.spawn().expect("the program starts");
    // Its first children are the watchdog and the fork server.
    eventually("a node runs", || !awaits_nodes || descendants(tester.id()).len() > 2);
    std::thread::sleep(moment);
    // While the namespace is open, no namespace of another test can get its number.
    let open = fs::File::open(format!("/proc/{}/ns/mnt", tester.id())).expect("a namespace");
    let mounts = fs::read_link(format!("/proc/self/fd/{}", open.as_raw_fd())).ok();
    let own = mounts.filter(|own| Some(own) != mount_namespace(Path::new("/proc/self")).as_ref());
    let left = || family(&mark, own.as_deref());
    tester.kill().expect("a campaign that goes on");
    tester.wait().expect("a campaign that is dead");
    eventually("its processes are gone", || left().is_empty());
}

/// The processes of a campaign: the tester and its helpers have the mark in their environment, and
/// nodes share the tester's mount namespace.
fn family(mark: &str, mounts: Option<&Path>) -> Vec<PathBuf> {
    let belongs = |process: &PathBuf| {
        let words = fs::read(process.join("environ")).unwrap_or_default();
        words.windows(mark.len()).any(|window| window == mark.as_bytes())
            || (mounts.is_some() && mount_namespace(process).as_deref() == mounts)
    };
    let all = fs::read_dir("/proc").expect("a list of processes").flatten();
    let numbered = |name: &str| name.bytes().all(|byte| byte.is_ascii_digit());
    let all = all.filter(|entry| entry.file_name().to_str().is_some_and(numbered));
    all.map(|entry| entry.path()).filter(belongs).collect()
}

fn mount_namespace(process: &Path) -> Option<PathBuf> {
    fs::read_link(process.join("ns/mnt")).ok()
}

fn mounts() -> String {
    fs::read_to_string("/proc/self/mounts").expect("a list of mounts")
}

fn interfaces() -> BTreeSet<String> {
    names(Path::new("/sys/class/net")).into_iter().collect()
}

/// Checks that `--out` contains whole lines of results and no files of nodes.
fn results_alone(home: &Home) {
    for campaign in fs::read_dir(home.path().join("out")).into_iter().flatten().flatten() {
        let campaign = campaign.path();
        for name in names(&campaign) {
            let results = ["campaign.json", "index.html", "runs.jsonl"];
            assert!(results.contains(&name.trim_end_matches(".part")), "{name} is left");
        }
        let runs = fs::read_to_string(campaign.join("runs.jsonl")).unwrap_or_default();
        for run in runs.lines() {
            serde_json::from_str::<serde_json::Value>(run).expect("a whole line");
        }
    }
}
