//! Exact runs on restricted hosts: neither the host nor chaos is ever the program's fault.

use crate::cli_support::{ENVIRONMENT, Ended, Home, program};
use chaos_cli::exact::kernel;
use nix::unistd::Uid;
use serde_json::Value;
use std::fs;
use std::os::unix::fs::chown;
use std::os::unix::process::CommandExt;
use std::process::Command;

const PROBE: &str = include_str!("exact_host/probe.c");
const TEST: &str = "test -n 1 --seed 1 --no-shrink";
const NOBODY: u32 = 65_534;

/// The script finds the program in `$CHAOS`.
fn script(home: &Home, text: &str) -> Command {
    let mut command = Command::new("sh");
    command.args(["-ec", text]).current_dir(home.path()).envs(ENVIRONMENT).env("CHAOS", program());
    command
}

fn sh(home: &Home, text: &str) -> Ended {
    script(home, text).output().unwrap().into()
}

/// With the programs `probe` and `deny`.
fn compiled() -> Home {
    let home = Home::new();
    home.write("probe.c", PROBE);
    home.write("deny.c", include_str!("exact_host/deny.c"));
    sh(&home, "cc -g probe.c -o probe; cc deny.c -o deny").code(0);
    home
}

#[test(slow, needs(Kernel, Program("cc")))]
fn an_ordinary_user_gets_the_same_run_with_few_files_and_dockers_seccomp_rule() {
    let (home, out) = (compiled(), Home::new());
    fs::create_dir(home.path().join("many")).unwrap();
    for number in 0..1500 {
        home.write(&format!("many/{number}"), &number.to_string());
    }
    home.write("check", "./probe files && cat /proc/meminfo /proc/self/maps && date +%N");
    home.install(program(), "chaos");
    home.install(&kernel::find(None).unwrap().path, "linux");
    let output = |restriction: &str| {
        let mut command = script(
            &home,
            &format!("{restriction} ./chaos {TEST} --keep --out $HOME/out -- sh check"),
        );
        command.env("CHAOS_KERNEL", "linux").env("PATH", "/usr/bin:/bin").env("HOME", out.path());
        if Uid::effective().is_root() {
            for directory in [&home, &out] {
                chown(directory.path(), Some(NOBODY), Some(NOBODY)).unwrap();
            }
            command.uid(NOBODY).gid(NOBODY);
        }
        Ended::from(command.output().unwrap()).code(0);
        let read = |name| out.run_file("out", name);
        assert!(read("verdict.json").contains("\"alike\""));
        let log = read("nodes/n1/stderr.log");
        fs::remove_dir_all(out.path().join("out")).unwrap();
        log
    };
    let usual = output("");
    assert!(usual.contains("MemTotal"), "{usual}");
    // Without `madvise` the host has no huge pages.
    assert_eq!(output("ulimit -n 1024; ./deny personality ./deny madvise"), usual);
}

/// This holds on any CPU, so `Need::FastPath` cannot hide a fast path that has stopped working.
#[test(slow, needs(Kernel))]
fn doctor_says_whether_this_cpu_has_the_fast_path() {
    let has_keys = fs::read_to_string("/proc/cpuinfo").unwrap().contains(" ospke");
    let doctor = sh(&Home::new(), "CHAOS_FAST_PATH=1 \"$CHAOS\" doctor");
    assert!(doctor.words().contains(" fast path "), "{doctor}");
    assert_eq!(doctor.words().contains("ok fast path"), has_keys, "{doctor}");
}

#[test(slow, needs(FastPath, Program("cc")))]
fn doctor_says_what_rules_out_the_fast_path() {
    let home = compiled();
    for (restriction, result) in [
        ("", "ok fast path"),
        ("CHAOS_FAST_PATH=0", "`CHAOS_FAST_PATH` is 0"),
        ("./deny pkey_alloc", "denies `pkey_alloc`"),
        ("DENY_KILLS=1 ./deny pkey_alloc", "has failed on the fast path"),
    ] {
        let doctor = sh(&home, &format!("{restriction} \"$CHAOS\" doctor"));
        assert!(
            doctor.words().contains("ok exact runs") && doctor.words().contains(result),
            "{doctor}"
        );
    }
}

#[test(slow, needs(FastPath, Program("cc")))]
fn a_program_that_strays_into_the_kernel_gets_the_same_faults_on_the_fast_path() {
    let home = compiled();
    for (check, faults, falls_back) in
        [("stray_access", 6, false), ("stray_stack", 1, true), ("stray_jump", 1, true)]
    {
        let output = |out: &str, variables: &str| {
            let line =
                format!("{variables} \"$CHAOS\" {TEST} --keep --out {out} -- ./probe {check}");
            let has_fallen_back = sh(&home, &line).code(0).err.contains("fast path has failed");
            let log = home.campaign(out).join("runs/1/nodes/n1/stderr.log");
            (fs::read_to_string(log).unwrap(), has_fallen_back)
        };
        let (ordinary, _) = output(&format!("{check}-ordinary"), "CHAOS_FAST_PATH=0");
        assert_eq!(ordinary.matches("fault 1 at 0x7f80").count(), faults, "{ordinary}");
        assert_eq!(output(check, "CHAOS_LOG=debug"), (ordinary, falls_back));
    }
}

#[test(slow, needs(Kernel, Program("cc")))]
fn a_host_that_cannot_run_a_guest_is_named_before_the_first_run() {
    let home = compiled();
    for (restriction, advice) in [
        ("ulimit -v 1500000;", "`ulimit -v`"),
        ("ulimit -f 100000;", "`ulimit -f`"),
        ("ulimit -n 64;", "`ulimit -n`"),
        ("./deny close_range", "Linux 5.9"),
    ] {
        let refused = sh(&home, &format!("{restriction} \"$CHAOS\" {TEST} -- true")).code(69);
        assert!(
            refused.err.split_whitespace().collect::<Vec<_>>().join(" ").contains(advice),
            "{refused}"
        );
        let doctor = sh(&home, &format!("{restriction} \"$CHAOS\" doctor"));
        assert!(doctor.words().contains(advice), "{doctor}");
    }
}

#[test(slow, needs(Kernel, Program("cc")))]
fn a_process_that_the_host_kills_makes_the_run_unknown() {
    let ended = sh(&compiled(), &format!("ulimit -t 2; \"$CHAOS\" {TEST} -- ./probe spin")).code(2);
    assert!(ended.words().contains("`ulimit -t` allows each only 2 s"), "{ended}");
}

#[test(slow, needs(Kernel, Program("cc")))]
fn a_spinning_run_is_stopped_with_its_place() {
    let home = compiled();
    let limited = |seconds| {
        sh(&home, &format!("CHAOS_CPU_SECONDS={seconds} \"$CHAOS\" {TEST} -- ./probe spin"))
    };
    let line = PROBE.lines().position(|line| line.contains("the loop")).unwrap() + 1;
    let ended = limited("40").code(2);
    assert!(ended.words().contains(&format!("`probe` spins at probe.c:{line} (spin)")), "{ended}");
    limited("soon").code(64);
}

#[test(slow, needs(Kernel, Program("cc"), Program("node")))]
fn a_program_with_an_io_uring_can_fork() {
    let home = compiled();
    home.uncached(TEST, &["--", "./probe", "ring"]).code(0);
    home.write("a.test.js", "require('node:test')('empty', () => {});");
    home.uncached("test -n 4 --seed 1 --no-shrink -- node --test", &[]).code(0);
}

#[test(slow, needs(Kernel, Program("cc")))]
fn a_program_gets_its_own_signals_and_cpu_time() {
    compiled()
        .uncached(TEST, &["--", "./probe", "cpu", "breakpoint", "smashed", "tick", "flags"])
        .code(0);
}

#[test(slow, needs(Kernel, Program("cc"), Program("redis-server")))]
fn coarse_clocks_advance_outside_nodes() {
    let home = compiled();
    home.write(
        "w.yaml",
        "target:\n  run: redis-server --port $CHAOS_PORT --protected-mode no\n  version: ./probe tick\n  client: redis\n\
         nodes: 1\nduration: 200ms\nfaults: []\n",
    );
    let ended = home.uncached("run w.yaml --exact -n 1 --seed 1", &[]).code(0);
    assert!(ended.to_string().contains("ticked 1.0"), "{ended}");
}

#[test(slow, needs(Kernel))]
fn a_replay_names_another_cpu() {
    let home = Home::new();
    home.uncached(TEST, &["--", "false"]).code(1);
    let run = home.campaign("reports").join("runs/1");
    let replay = || home.uncached("replay", &[run.to_str().unwrap()]).code(1);
    assert!(!replay().err.contains("the CPU is"));
    let path = run.join("verdict.json");
    let mut verdict: Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
    assert!(verdict["environment"]["cpu"].is_string());
    verdict["environment"]["cpu"] = "Haswell".into();
    fs::write(&path, verdict.to_string()).unwrap();
    let ended = replay();
    assert!(ended.err.contains("the CPU is") && ended.err.contains("Haswell"), "{ended}");
}

#[test(slow, needs(Kernel, Program("cc")))]
fn only_the_guests_memory_limits_scattered_data_in_c() {
    let line = "./probe measured && ./probe scattered && ./probe sparse";
    let home = compiled();
    home.uncached(TEST, &["--", line]).code(0);
    let ended = home.uncached(TEST, &["--", "./probe", "exhaust"]).code(2);
    assert!(ended.words().contains("need more than the 2GiB"), "{ended}");
}

const GO: &str = "package main
const pages = 1500 * 256
func main() {
    rows := make([][]int, pages/64)
    for i := range rows { rows[i] = make([]int, 64*512) }
    cell := func(i int) *int { page := i * 7919 % pages; return &rows[page/64][page%64*512] }
    for i := 0; i < pages; i++ { *cell(i) += i + 1 }
    for i := 0; i < pages; i++ { if *cell(i) != i+1 { panic(i) } }
}";

#[test(slow, needs(Kernel, Program("go")))]
fn go_keeps_1500_mb_of_scattered_data() {
    let home = Home::new();
    home.write("table.go", GO);
    sh(&home, "go build table.go").code(0);
    home.uncached(TEST, &["--", "./table"]).code(0);
}

const JAVA: &str = "class Table {
    public static void main(String[] arguments) {
        int pages = 1500 * 256;
        long[][] rows = new long[pages][];
        for (long i = 0; i < pages; i++) (rows[(int) (i * 7919 % pages)] = new long[510])[0] = i;
        for (long i = 0; i < pages; i++) if (rows[(int) (i * 7919 % pages)][0] != i) throw new Error();
    }
}";

#[test(slow, needs(Kernel, Program("javac")))]
fn java_keeps_1500_mb_of_scattered_data() {
    let home = Home::new();
    home.write("Table.java", JAVA);
    sh(&home, "javac Table.java").code(0);
    home.uncached(TEST, &["--", "java", "-Xmx1700m", "Table"]).code(0);
}
