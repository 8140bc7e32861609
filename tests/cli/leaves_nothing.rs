//! `kill -9` of a campaign at any moment leaves only its results.

use crate::cli_support::{CALM, Home, POSTGRES, eventually, names};
use chaos_node::Rng;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

const KILLS: u32 = 50;

/// The latest time of a kill. The start takes some ten milliseconds, a run half a second.
const LATEST: Duration = Duration::from_millis(900);

#[test(needs(Namespaces))]
fn a_killed_tester_leaves_no_processes_mounts_or_interfaces() {
    let (mounts, interfaces) = (mounts(), interfaces());
    let mut rng = Rng::new(2);
    let mut met_nodes = 0;
    for round in 0..KILLS {
        let home = Home::with(CALM);
        // Half of the kills hit the start, where most resources are created.
        let latest = if rng.chance(500_000) { LATEST } else { LATEST / 15 };
        let micros = rng.below(u64::try_from(latest.as_micros()).expect("less than a second"));
        // Half of the campaigns keep the nodes' files on a disk.
        let disk = home.path().join("disk");
        fs::create_dir(&disk).expect("a folder");
        let options: &[&str] = if round % 2 == 0 { &[] } else { &["--data-dir", "disk"] };
        met_nodes += u32::from(kill_at(Duration::from_micros(micros), &home, options));
        eventually("its nodes' files are gone", || names(&disk).is_empty());
        assert_eq!(self::mounts(), mounts);
        eventually("its interfaces are gone", || self::interfaces().is_subset(&interfaces));
        assert!(names(home.path()).iter().all(|name| ["w.yaml", "out", "disk"].contains(&&**name)));
        results_alone(&home);
    }
    assert!(met_nodes > 5, "only {met_nodes} of {KILLS} kills met nodes that ran");
}

/// The nodes are databases: with processes that fork, shared memory and namespaces of their own.
#[test(needs(Namespaces, Program("etcd"), Program("redis-server"), Program(POSTGRES)))]
fn a_killed_tester_of_databases_leaves_nothing() {
    const KILLS: usize = 9;
    let systems = ["etcd", "redis", "postgres"];
    let segments = || fs::read_to_string("/proc/sysvipc/shm").map_or(0, |all| all.lines().count());
    let shared = || (names(Path::new("/dev/shm")), segments());
    let (mounts, memory) = (mounts(), shared());
    let mut met_nodes = 0;
    for (kill, system) in (1..=KILLS).zip(systems.iter().cycle()) {
        let home = Home::with(&format!("target: {system}\nnodes: 3\n"));
        let args = ["run", "w.yaml", "-n", "1000", "-j", "2", "--out", "out"];
        let mut command = home.command(&args);
        let mut tester =
            command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("a start");
        std::thread::sleep(Duration::from_millis(200 * (1 + met_nodes as u64)));
        let mut family = Vec::new();
        // On a busy machine no sleep is long enough.
        eventually("a node runs", || {
            family = descendants(tester.id());
            family.len() > 2 || met_nodes > 0 || kill < KILLS
        });
        met_nodes += usize::from(family.len() > 2);
        tester.kill().expect("a campaign that goes on");
        tester.wait().expect("a campaign that is dead");
        eventually("its processes are gone", || family.iter().all(|process| !process.lives()));
        assert_eq!(self::mounts(), mounts);
        assert_eq!(shared(), memory);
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

/// Kills a campaign this long after its start. Returns whether it had nodes by then.
fn kill_at(moment: Duration, home: &Home, options: &[&str]) -> bool {
    let mark = home.path().display().to_string();
    let args = ["run", "w.yaml", "-n", "1000", "-j", "3", "--out", "out"];
    let mut command = home.command(&[&args, options].concat());
    command.env("CHAOS_TEST_MARK", &mark).stdout(Stdio::null()).stderr(Stdio::null());
    let mut tester = command.spawn().expect("the program starts");
    let began = Instant::now();
    while began.elapsed() < moment {
        std::thread::sleep(Duration::from_micros(200));
    }
    let mounts = mount_namespace(&PathBuf::from(format!("/proc/{}", tester.id())));
    let own = mounts.filter(|own| Some(own) != mount_namespace(Path::new("/proc/self")).as_ref());
    let left = || family(&mark, own.as_deref());
    // The tester, its watchdog, its fork server, and then nodes.
    let had_nodes = left().len() > 3;
    tester.kill().expect("a campaign that goes on");
    tester.wait().expect("a campaign that is dead");
    eventually("its processes are gone", || left().is_empty());
    had_nodes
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
