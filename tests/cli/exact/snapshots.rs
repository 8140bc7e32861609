//! Exact runs as forks of a booted cluster.

use super::{FORGETFUL, content, redis};
use crate::cli_support::{Ended, Home, eventually, names, program, repository};
use crate::leaves_nothing::{Process, descendants};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

const LIMIT: &str = "CHAOS_SNAPSHOT_MB";

/// A cluster whose seeds sample no options, so that they can share a boot.
const CALM: &str = "target: raft\nnodes: 3\nduration: 200ms\nswarm: false\nfaults: []\n";

fn run(home: &Home, out: &str, seed: &str, runs: &str) -> Command {
    home.command(&[
        "run",
        "w.yaml",
        "--exact",
        "--no-shrink",
        "--seed",
        seed,
        "-n",
        runs,
        "--out",
        out,
    ])
}

/// Makes these seeds the first runs of a campaign, on the boot of the first.
fn share_boot(home: &Home, seeds: Range<u64>) {
    let line = |seed| {
        let saved = json!({
            "workload": "w", "world": "exact", "seed": seed, "boot": seeds.start,
            "plan": "", "kind": "linearizable", "violation": "",
        });
        format!("{saved}\n")
    };
    home.write("regressions.jsonl", &seeds.clone().map(line).collect::<String>());
}

fn ended(command: &mut Command) -> Ended {
    Ended::from(command.output().unwrap())
}

fn json(path: &Path) -> Value {
    serde_json::from_slice(&fs::read(path).unwrap()).unwrap()
}

/// The plans, events and logs of all runs. Reports and verdicts name their own folder.
fn recorded(home: &Home, out: &str) -> BTreeMap<PathBuf, Vec<u8>> {
    let runs = home.campaign(out).join("runs");
    for seed in names(&runs) {
        assert_eq!(json(&runs.join(seed).join("verdict.json"))["exact"]["repeat"], "alike");
    }
    let is_recorded = |path: &Path| {
        path.ends_with("plan.json")
            || path.extension().is_some_and(|it| it == "jsonl" || it == "log")
    };
    let files = content(&runs).into_iter().filter(|(path, _)| is_recorded(path));
    files.map(|(path, bytes)| (path.strip_prefix(&runs).unwrap().to_owned(), bytes)).collect()
}

fn assert_forks_equal_boots(home: &Home) {
    share_boot(home, 1..4);
    ended(run(home, "forks", "1", "3").arg("--keep").env(LIMIT, "4000"));
    ended(run(home, "boots", "1", "3").arg("--keep").env(LIMIT, "0"));
    let (forks, boots) = (recorded(home, "forks"), recorded(home, "boots"));
    assert!(forks.keys().eq(boots.keys()));
    for (path, bytes) in &forks {
        assert!(*bytes == boots[path], "{} differs", path.display());
    }
    let histories = forks.iter().filter(|(path, _)| path.ends_with("history.jsonl"));
    let histories: BTreeSet<_> =
        histories.map(|(_, bytes)| bytes).filter(|it| it.len() > 999).collect();
    assert_eq!(histories.len(), 3);
}

#[test(slow, needs(Kernel))]
fn forks_give_the_same_bytes_as_boots_from_scratch() {
    assert_forks_equal_boots(&Home::with(&format!("{FORGETFUL}swarm: false")));
}

#[test(slow, needs(FastPath, Program("redis-server")))]
fn the_ordinary_path_gives_the_same_bytes_and_counts_as_the_fast_path() {
    let cuts = redis("everysec", "power-cut: { every: 400ms, lasts: 20ms }");
    for workload in [format!("{FORGETFUL}swarm: false"), cuts] {
        let home = Home::with(&workload);
        share_boot(&home, 1..3);
        let [fast, ordinary] = [("fast", "1"), ("ordinary", "0")].map(|(out, setting)| {
            let mut command = run(&home, out, "1", "2");
            command.args(["--keep", "-j1"]).env("CHAOS_FAST_PATH", setting);
            let log = ended(command.env("CHAOS_LOG", "debug")).err;
            assert!(log.contains("is a fork") && !log.contains("fast path has failed"), "{log}");
            let work = Vec::from_iter(home.runs(out).iter().map(|run| run["work"].clone()));
            assert!(work.len() == 2 && work.iter().all(Value::is_object));
            (recorded(&home, out), work)
        });
        assert_eq!(fast.1, ordinary.1);
        assert!(fast.0 == ordinary.0);
    }
}

#[test(slow, needs(Kernel))]
fn the_path_of_chaos_is_no_input_of_a_run() {
    let (home, elsewhere) = (Home::with(CALM), Home::new());
    let copy = elsewhere.path().join("in/a/deep/directory/chaos-copy");
    fs::create_dir_all(copy.parent().unwrap()).unwrap();
    ended(Command::new("cp").arg("-p").args([program(), &copy])).code(0);
    ended(run(&home, "here", "1", "1").arg("--keep")).code(0);
    let mut there = Command::new(copy);
    there.args(run(&home, "there", "1", "1").get_args()).arg("--keep").current_dir(home.path());
    ended(there.envs(crate::cli_support::ENVIRONMENT)).code(0);
    assert!(recorded(&home, "here") == recorded(&home, "there"));
}

#[test(slow, needs(Kernel, Program("redis-server")))]
fn forks_have_disks_of_their_own() {
    assert_forks_equal_boots(&Home::with(&redis(
        "everysec",
        "power-cut: { every: 400ms, lasts: 20ms }",
    )));
}

#[test(slow, needs(Kernel, Program("redis-server")))]
fn runs_share_the_random_numbers_of_their_boot_but_no_later_ones() {
    let home = Home::with(&redis("no", "").replace("run: ", "run: . ./random.sh; "));
    home.write(
        "random.sh",
        "r() { echo random $(od -An -N8 -tx8 /dev/urandom); }\nr\n(sleep 1; r) &\n",
    );
    share_boot(&home, 38..40);
    ended(run(&home, "out", "40", "1").arg("--keep")).code(0);
    let [a, b, c] = [(38, 38), (39, 38), (40, 40)].map(|(seed, boot)| {
        let run = home.campaign("out").join(format!("runs/{seed}"));
        assert_eq!(json(&run.join("plan.json"))["boot"]["seed"], boot);
        let log = fs::read_to_string(run.join("nodes/n1/stderr.log")).unwrap();
        log.lines().filter(|line| line.starts_with("random")).map(str::to_owned).collect::<Vec<_>>()
    });
    assert!(a[0] == b[0] && b[0] != c[0] && a[1] != b[1], "{a:?} {b:?} {c:?}");
}

#[test(slow, needs(Kernel, Program("redis-server")))]
fn a_boot_that_does_not_serve_fails_only_its_own_seed() {
    let workload =
        redis("no", "").replace("1500ms", "100ms").replace("run: ", "run: . ./luck.sh; ");
    let home = Home::with(&workload);
    let luck = |unlucky: &str| {
        let script = format!(
            "n=$(od -An -N8 -tx8 /dev/urandom); echo $n; test $n != '{unlucky}' || exit 1\n"
        );
        home.write("luck.sh", &script);
    };
    luck("0000000000000000");
    ended(run(&home, "first", "40", "1").arg("--keep")).code(0);
    let log =
        fs::read_to_string(home.campaign("first").join("runs/40/nodes/n1/stderr.log")).unwrap();
    luck(log.lines().next().unwrap());
    share_boot(&home, 40..43);
    ended(&mut run(&home, "out", "40", "3")).code(1);
    let statuses: Vec<_> = outcomes(&home, "out").into_values().map(|run| run[0].clone()).collect();
    assert_eq!(statuses, ["invalid", "valid", "valid"]);
}

#[test(slow, needs(Kernel))]
fn a_plan_without_a_boot_gets_that_of_its_seed() {
    let home = Home::with(&format!("{FORGETFUL}swarm: false"));
    share_boot(&home, 40..60);
    ended(run(&home, "out", "40", "20").args(["--fail-fast", "-j", "1"])).code(1);
    let runs = home.campaign("out").join("runs");
    let failed = runs.join(names(&runs).pop().unwrap());
    let mut plan = json(&failed.join("plan.json"));
    let boot = plan.as_object_mut().unwrap().remove("boot").unwrap();
    assert_eq!(boot["seed"], 40);
    home.write("old.json", &plan.to_string());
    home.chaos(&["replay", "old.json", "--exact", "--out", "replay"]).code(1);
    let history = |run: &Path| fs::read(run.join("history.jsonl")).unwrap();
    assert!(
        history(&home.campaign("replay").join(format!("runs/{}", plan["seed"])))
            == history(&failed)
    );
}

/// The shard has the runs 0, 7, 14 and 21 of its campaign.
#[test(slow, needs(Kernel))]
fn early_runs_have_their_own_boots_and_a_later_one_is_replayed_on_the_one_that_it_shared() {
    let home = Home::with(CALM);
    ended(run(&home, "out", "770", "22").args(["--shard", "1/7", "-j", "1"])).code(0);
    let runs = home.runs("out");
    assert_eq!(runs.iter().map(|run| &run["boot"]).collect::<Vec<_>>(), [770, 777, 784, 790]);
    for (index, seed, end) in [(1, 777, "--seed 777"), (3, 791, "--seed 791 --boot 790")] {
        let (replay, out) = (runs[index]["replay"].as_str().unwrap(), seed.to_string());
        assert!(replay.contains(&format!("{end} --vary-first")), "{replay}");
        home.shell(&format!("{replay} --out {out}")).code(0);
        assert_eq!(outcomes(&home, &out)[&seed], outcomes(&home, "out")[&seed]);
    }
}

#[test(slow, needs(Kernel, Python))]
fn a_costly_boot_is_shared_at_once_and_its_runs_replay() {
    let client = "client: { http: { get: 'GET /${key}', put: 'PUT /${key}' } }";
    let keys = "nodes: 2\nduration: 200ms\nrate: 30/s\nfaults: []\nchecks: [no-crash]";
    let home = Home::with(&format!("target: {{ run: python3 quirks.py, {client} }}\n{keys}"));
    fs::copy(repository("tests/services/quirks.py"), home.path().join("quirks.py")).unwrap();
    // Python lists the working directory, so that must not change.
    fs::create_dir(home.path().join("again")).unwrap();
    ended(run(&home, "out", "7", "2").arg("-j1")).code(0);
    let second = home.runs("out").remove(1);
    assert_eq!(second["boot"], 7);
    home.shell(&format!("{} --out again", second["replay"].as_str().unwrap())).code(0);
    assert_eq!(outcomes(&home, "again")[&8], outcomes(&home, "out")[&8]);
}

#[test(slow, needs(Kernel))]
fn only_the_first_failure_of_a_kind_is_executed_twice_but_all_record_their_inputs() {
    let home = Home::new();
    let ended =
        home.chaos(&["test", "-n2", "-j1", "--seed=1", "--no-shrink", "--", "false"]).code(1);
    assert!(
        ended.words().contains("failed in every run, so the cause may be the guest"),
        "{ended}"
    );
    let runs = [1, 2].map(|seed| home.campaign("reports").join(format!("runs/{seed}")));
    let [first, second] =
        runs.each_ref().map(|run| json(&run.join("verdict.json"))["exact"].take());
    assert!(first["repeat"] == "alike" && second["repeat"].is_null(), "{second}");
    assert_eq!(first["programs"], second["programs"]);
    home.chaos(&["replay", runs[1].to_str().unwrap()]).code(1);
}

#[test(slow, needs(Kernel))]
fn a_regression_keeps_its_boot() {
    let home = Home::with(&format!("{FORGETFUL}swarm: false"));
    let options = ["--fail-fast", "-j", "1", "--keep-regressions"];
    ended(run(&home, "first", "47", "20").args(options)).code(1);
    ended(run(&home, "later", "5000", "1").args(options)).code(1);
    let (found, again) = (home.runs("first").pop().unwrap(), home.runs("later").remove(0));
    assert_eq!((&again["boot"], &again["outcomes"]), (&found["seed"], &found["outcomes"]));
}

/// Status, duration in nanoseconds and operations, by seed.
fn outcomes(home: &Home, out: &str) -> BTreeMap<u64, Value> {
    let outcome = |run: &Value| json!([run["status"], run["cluster_time"], run["operations"]]);
    home.runs(out).iter().map(|run| (run["seed"].as_u64().unwrap(), outcome(run))).collect()
}

/// A campaign in the background, which is killed at the end.
struct Tester<'a>(Child, &'a Home);

impl Tester<'_> {
    fn start<'a>(home: &'a Home, command: &mut Command) -> Tester<'a> {
        Tester(command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap(), home)
    }

    /// Its kernels, oldest first.
    fn machines(&self) -> Vec<Process> {
        let mut all = descendants(self.0.id());
        let is_kernel = |pid| {
            fs::read(format!("/proc/{pid}/cmdline"))
                .is_ok_and(|it| it.windows(4).any(|it| it == b"mem="))
        };
        all.retain(|process| process.parent == self.0.id() && is_kernel(process.pid));
        all.sort_by_key(|process| (process.start.parse::<u64>().unwrap(), process.pid));
        all
    }

    fn journal(&self) -> String {
        let campaign =
            fs::read_dir(self.1.path().join("out")).into_iter().flatten().flatten().next();
        campaign
            .and_then(|it| fs::read_to_string(it.path().join("runs.jsonl")).ok())
            .unwrap_or_default()
    }

    fn await_runs(&self, more: usize) {
        let count = self.journal().lines().count() + more;
        eventually("runs end", || self.journal().lines().count() >= count);
    }
}

impl Drop for Tester<'_> {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

fn sigkill(process: &Process) {
    let _ = kill(Pid::from_raw(process.pid as i32), Signal::SIGKILL);
}

#[test(slow, needs(Kernel))]
fn a_killed_fork_fails_only_its_run_and_a_killed_snapshot_none() {
    let home = Home::with(CALM);
    share_boot(&home, 0..999);
    let tester =
        Tester::start(&home, run(&home, "out", "0", "9999").args(["-j", "1"]).env(LIMIT, "4000"));
    // The second run of a boot leaves its snapshot.
    tester.await_runs(2);
    let snapshot = tester.machines().remove(0);
    let mut kills = 0;
    while !tester.journal().contains("signal 9") {
        // A fork that has started processes has its plan.
        eventually("a fork runs", || {
            let fork = tester
                .machines()
                .pop()
                .filter(|it| it.pid != snapshot.pid && !descendants(it.pid).is_empty());
            fork.inspect(sigkill).is_some()
        });
        kills += 1;
        tester.await_runs(1);
    }
    tester.await_runs(2);
    assert!(snapshot.lives());
    sigkill(&snapshot);
    tester.await_runs(3);
    drop(tester);

    let disturbed = outcomes(&home, "out");
    share_boot(&home, 0..disturbed.len() as u64);
    ended(&mut run(&home, "calm", "0", &disturbed.len().to_string())).code(0);
    let calm = outcomes(&home, "calm");
    let other: Vec<_> = disturbed.iter().filter(|(seed, run)| calm[seed] != **run).collect();
    assert!((1..=kills).contains(&other.len()), "{other:?}");
    assert!(other.iter().all(|(_, run)| run[0] == "unknown"), "{other:?}");
}

#[test(slow, needs(Kernel))]
fn a_snapshot_is_kept_only_within_the_memory_limit() {
    for (limit, is_kept) in [("1", false), ("4000", true)] {
        let home = Home::with(CALM);
        share_boot(&home, 0..200);
        let tester = Tester::start(
            &home,
            run(&home, "out", "0", "9999").args(["-j", "1"]).env(LIMIT, limit),
        );
        tester.await_runs(2);
        let machines = tester.machines();
        tester.await_runs(2);
        assert_eq!(machines.iter().any(Process::lives), is_kept, "with {limit} MB");
    }
    let refused = ended(run(&Home::with(CALM), "out", "0", "1").env(LIMIT, "1G")).code(64);
    assert!(refused.err.contains("CHAOS_SNAPSHOT_MB is `1G`"), "{refused}");
}

/// A campaign has the snapshot of its boot. A replay also has that of its second executions.
#[test(slow, needs(Kernel, Program("redis-server"), Python))]
fn only_runs_that_repeat_others_leave_snapshots() {
    let background = "run: (sleep 0.5; python3 -c 'sum(range(20_000_000))'; sleep 99) & ";
    let home = Home::with(&redis("no", "").replace("run: ", background).replace("50/s", "5/s"));
    share_boot(&home, 0..40);
    for (command, repeats) in [("run", false), ("replay", true)] {
        let mut command = home.command(&[command, "w.yaml", "--exact", "--seed", "0", "-n", "40"]);
        let tester =
            Tester::start(&home, command.args(["-j", "1", "--out", "out"]).env(LIMIT, "4000"));
        tester.await_runs(2);
        let machines = tester.machines();
        tester.await_runs(2);
        let snapshots = machines.iter().filter(|it| it.lives()).count();
        assert!(if repeats { snapshots > 2 } else { snapshots == 1 }, "{snapshots}");
        drop(tester);
        fs::remove_dir_all(home.path().join("out")).unwrap();
    }
}

#[test(slow, needs(Kernel))]
fn a_killed_tester_leaves_no_machine_and_no_file() {
    // During the boot, and with a snapshot and forks.
    for (machines, runs) in [(1, 0), (2, 0), (2, 2)] {
        let (home, temporary) = (Home::with(CALM), Home::new());
        share_boot(&home, 0..200);
        let mut command = run(&home, "out", "0", "9999");
        let tester =
            Tester::start(&home, command.env("TMPDIR", temporary.path()).env(LIMIT, "4000"));
        tester.await_runs(runs);
        let mut family = Vec::new();
        eventually("machines run", || {
            family = descendants(tester.0.id());
            family.len() > machines && tester.machines().len() >= machines
        });
        drop(tester);
        eventually("its processes are gone", || !family.iter().any(Process::lives));
        assert_eq!(names(temporary.path()), Vec::<String>::new());
        assert_eq!(names(home.path()), ["out", "regressions.jsonl", "w.yaml"]);
    }
}

/// The benchmark reads the CPU time that the operating system reports for a campaign. In both campaigns a node computes
/// four times, in forks or in machines of their own, and that takes most of the time.
#[test(slow, needs(Kernel, Program("redis-server"), Python))]
fn the_cpu_time_of_forks_is_counted() {
    let work = "sum(range(60_000_000))";
    let home = Home::new();
    let background = format!("run: (sleep 0.5; python3 -c '{work}'; sleep 99) & ");
    let workload =
        home.write("w.yaml", &redis("no", "").replace("run: ", &background).replace("50/s", "5/s"));
    let timed = format!(
        "import time; began = time.process_time(); {work}; print(time.process_time() - began)"
    );
    let once: f64 = ended(Command::new("python3").args(["-c", &timed])).out.trim().parse().unwrap();
    let mut benchmark = Command::new(repository("benches/exact.py"));
    benchmark.args([program(), program()]).arg(format!("{}:4", workload.display()));
    let table =
        ended(benchmark.args(["--other-env", &format!("{LIMIT}=0")]).env(LIMIT, "4000")).code(0);
    let cells: Vec<_> = table.last_line().split(" | ").collect();
    for seconds in [cells[2], cells[4]] {
        assert!(
            seconds.trim_end_matches(" s").parse::<f64>().unwrap() > 2.5 * once,
            "{once} s, {table}"
        );
    }
}
