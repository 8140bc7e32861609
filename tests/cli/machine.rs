//! The machine of exact runs: CPUs, preemption, and what else the seed varies.

use crate::cli_support::{Ended, Home};
use chaos::plan::Machine;
use std::fs;
use std::process::Command;

const THREADS: &str = include_str!("machine/threads.c");

/// With the program `a`.
fn compiled(source: &str) -> Home {
    let home = Home::new();
    home.write("a.c", source);
    let mut cc = Command::new("cc");
    cc.args(["-g", "-O1", "-pthread", "a.c", "-o", "a"]).current_dir(home.path());
    assert!(cc.status().unwrap().success());
    home
}

fn test(home: &Home, line: &str) -> Ended {
    home.uncached(&format!("test --seed 1 {line}"), &[])
}

fn line_of(comment: &str) -> usize {
    THREADS.lines().position(|line| line.contains(comment)).unwrap() + 1
}

#[test(slow, needs(Kernel, Program("cc")))]
fn a_race_is_explained_by_its_line_and_reproduces() {
    let home = compiled(THREADS);
    let failed = test(&home, "-n 100 --fail-fast -j 1 -- ./a racy").code(1);
    let place = format!("at a.c:{} (racy) while thread", line_of("lost update"));
    assert!(failed.words().contains("needs one context switch: thread"), "{failed}");
    assert!(failed.words().contains(&place) && !failed.out.contains("differed"), "{failed}");
    assert!(
        fs::read_to_string(home.campaign("reports").join("index.html")).unwrap().contains(&place)
    );
    let replay = failed.replay().strip_prefix("chaos ").unwrap();
    home.uncached(replay, &[]).code(1);
    home.uncached(replay, &["--no-vary", "preemption"]).code(3);
    test(&home, "-n 14 -- ./a locked").code(0);
}

#[test(slow, needs(Kernel, Program("cc")))]
fn a_failure_that_needs_many_preemptions_is_shrunk_in_a_second_schedule() {
    let home = compiled(include_str!("machine/switches.c"));
    let flags = "--no-vary slow,stalls,clock,directories,reads,ports --fail-fast -j 1";
    let failed = test(&home, &format!("-n 100 {flags} -- ./a")).code(1);
    assert!(failed.words().contains("needs many preemptions"), "{failed}");
    let run = home.runs("reports").into_iter().find(|run| run["status"] == "invalid").unwrap();
    let folder = home.campaign("reports").join(run["folder"].as_str().unwrap());
    let strategy = |file: &str| {
        let plan = serde_json::from_str(&home.read(folder.join(file))).unwrap();
        Machine::of(&plan).preemption.unwrap()
    };
    assert_ne!(strategy("shrunk/plan.json"), strategy("plan.json"));
}

#[test(slow, needs(Kernel, Program("cc")))]
fn a_race_between_processes_is_explained_by_the_open_that_truncates() {
    let home = compiled(include_str!("machine/processes.c"));
    let flags = "--no-vary slow,stalls,clock,directories,reads,ports --fail-fast -j 1";
    let failed = test(&home, &format!("-n 60 {flags} -- ./a")).code(1);
    let cause = "at a.c:9 (save), after the open that truncates `settings`";
    assert!(failed.words().contains(cause) && !failed.out.contains("differed"), "{failed}");
    test(&home, &format!("-n 12 {flags} -- ./a renames")).code(0);
}

#[test(slow, needs(Kernel, Program("cc")))]
fn a_deadlock_shows_where_each_thread_waits() {
    let failed =
        test(&compiled(THREADS), "-n 100 --fail-fast -j 1 --timeout 1s -- ./a deadlock").code(1);
    for thread in [2, 3] {
        let waits = format!("thread {thread} waits at a.c:{} (deadlock)", line_of("second lock"));
        assert!(failed.words().contains(&waits), "{failed}");
    }
}

#[test(slow, needs(Kernel, Program("cc")))]
fn neither_a_busy_loop_nor_an_injected_delay_is_a_hang() {
    let home = compiled(THREADS);
    test(&home, "-n 1 --keep -- ./a busy").code(0);
    let read = |name| home.run_file("reports", name);
    assert!(read("plan.json").contains("\"slice\"") && read("verdict.json").contains("\"alike\""));
    // This seed has the slowest CPU.
    home.uncached("test --seed 21 --vary-first -n 1 --timeout 50ms --out slow -- ./a locked", &[])
        .code(0);
    assert!(home.runs("slow")[0]["cluster_time"].as_u64().unwrap() > 100_000_000);
}

#[test(slow, needs(Kernel, Program("cc")))]
fn each_failing_test_gets_its_own_cause() {
    let home = compiled(include_str!("machine/assumptions.c"));
    let ended = test(&home, "-n 30 --format json -- ./a").code(1);
    let report = ended.json();
    let failures = report["failures"].as_array().unwrap();
    let expected = [
        ("same_day", "needs the clock to pass midnight: the run starts at 2036-01-02T23:59:5"),
        ("dot_first", "needs another order of directory entries: thread 1 lists `/tmp/d`"),
        ("new_port", "needs one reused port"),
        ("large_read", "needs one short read"),
        ("quick", "needs one stall: thread 1 stalls for"),
    ];
    assert_eq!(failures.len(), expected.len(), "{ended}");
    for (name, cause) in expected {
        let failure = failures.iter().find(|it| it["kind"] == format!("tests: {name}")).unwrap();
        assert!(failure["cause"][0].as_str().unwrap().starts_with(cause), "{ended}");
        assert_ne!(failure["seed"], 1, "the first run is ordinary");
    }
    test(&home, "-n 12 --date 2040-01-01 --no-vary directories,ports,reads,stalls -- ./a").code(0);
}

#[test(slow, needs(Kernel, Python))]
fn the_first_run_has_an_ordinary_machine() {
    let home = Home::new();
    fs::create_dir(home.path().join("fixture")).unwrap();
    home.write("a.py", r#"
import glob, os, re, time
count = lambda pattern, path: len(re.findall(pattern, open(path).read()))
assert {os.cpu_count(), len(os.sched_getaffinity(0)), count("processor", "/proc/cpuinfo"), count(r"cpu\d", "/proc/stat"),
        len(glob.glob("/sys/devices/system/cpu/cpu?/topology"))} == {3}
os.sched_setaffinity(0, {2})
assert os.system(r"grep 'Cpus_allowed_list:.2$' /proc/self/status") == 0
assert time.time() > os.stat(__file__).st_mtime
assert time.process_time() < time.process_time()
os.rename("fixture", "aside")
"#);
    let mut command = home.command(&["test", "-n", "1", "--cpus", "3", "--", "python3", "a.py"]);
    Ended::from(command.env_remove("CHAOS_DATES_FROM").output().unwrap()).code(0);
}

#[test(slow, needs(Kernel, Python))]
fn a_race_in_python_is_explained_by_its_line() {
    let home = Home::new();
    home.write(
        "a.py",
        "import threading
table, sizes = {}, []
def fill():
    for number in range(0 if table else 300): table[number] = str(number)
    sizes.append(len(table))
threads = [threading.Thread(target=fill) for _ in range(2)]
[it.start() for it in threads], [it.join() for it in threads]
assert sizes == [300, 300]",
    );
    let failed =
        test(&home, "-n 60 --fail-fast -j 1 --no-vary slow,stalls -- python3 -S a.py").code(1);
    assert!(
        failed.words().contains("at a.py:4 (fill)") && !failed.out.contains("differed"),
        "{failed}"
    );
}

#[test(slow, needs(Kernel, Python, Program("javac")))]
fn interpreters_and_generated_code_are_preempted() {
    let home = Home::new();
    home.write(
        "a.py",
        "
import threading
total = [0]
def add(more=lambda number: number + 1):
    for _ in range(300): total[0] = more(total[0])
threads = [threading.Thread(target=add) for _ in range(2)]
[it.start() for it in threads], [it.join() for it in threads]
exit(7 * (total != [600]))",
    );
    home.write(
        "A.java",
        "
class A extends Thread {
    static int total;
    public void run() { for (int i = 0; i < 300; i++) total++; }
    public static void main(String[] words) throws Exception {
        A[] threads = { new A(), new A() };
        for (A it : threads) it.start();
        for (A it : threads) it.join();
        System.exit(total == 600 ? 0 : 7);
    }
}",
    );
    assert!(Command::new("javac").arg(home.path().join("A.java")).status().unwrap().success());
    for command in ["python3 a.py", "java A"] {
        let failed = test(
            &home,
            &format!("-n 60 --fail-fast --no-shrink --no-vary slow,stalls -- {command}"),
        )
        .code(1);
        assert!(failed.out.contains("exit status: 7"), "{failed}");
    }
}

#[test(slow, needs(Kernel, Program("cc"), Program("redis-server")))]
fn one_key_preempts_a_server_and_a_regression_keeps_its_machine() {
    let home = compiled(THREADS);
    home.write("w.yaml", "
target:
  run: redis-server --port $CHAOS_PORT --protected-mode no & while ./a racy; do sleep 0.1; done; kill $!; exit 7
  client: redis
nodes: 1
rate: 5/s
duration: 1s
faults: []
preemption: true");
    let failed = home
        .uncached("run w.yaml --seed 1 -n 30 -j 1 --fail-fast --no-shrink --keep-regressions", &[])
        .code(1);
    assert!(failed.out.contains("no-crash"), "{failed}");
    let again =
        home.uncached("run w.yaml --seed 99 -n 1 --no-shrink --dates-from 2040-01-01", &[]).code(1);
    assert!(again.out.contains("1 still failing"), "{again}");
}

#[test]
fn options_for_the_machine_are_checked() {
    for (flag, error) in [
        ("--date=soon", "found `soon`"),
        ("--no-vary=cpu", "directories"),
        ("--cpus=2", "need exact runs"),
    ] {
        let refused = Home::new().chaos(&["run", "raft-kv", "--sim", flag]).code(64);
        assert!(refused.err.contains(error), "{refused}");
    }
}
