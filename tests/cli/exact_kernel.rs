//! What the kernel of exact runs does in the place of the tester or of Linux, as programs see it.

use crate::cli_support::Home;
use serde_json::Value;
use std::collections::BTreeSet;

/// n1 sends `COUNT` numbered datagrams to n2, one every `PAUSE` seconds, and n2 prints the number and the delay of each.
/// Nothing else passes between them.
const DATAGRAMS: &str = r#"
import os, socket, time
udp = socket.socket(type=socket.SOCK_DGRAM)
udp.setsockopt(socket.SOL_SOCKET, 33, 8 << 20)  # SO_RCVBUFFORCE
udp.bind(("0.0.0.0", 7))
if os.environ["CHAOS_ID"] == "n1":
    time.sleep(0.5)
    for number in range(COUNT):
        udp.sendto(b"%d %d" % (number, time.monotonic_ns()), (os.environ["CHAOS_IPS"].split(",")[1], 7))
        time.sleep(PAUSE)
else:
    while True:
        number, sent = map(int, udp.recv(99).split())
        print("got", number, time.monotonic_ns() - sent, flush=True)
"#;

/// The numbers of the datagrams that arrive, their delays in milliseconds, and the traffic that chaos reports.
fn datagrams(count: u64, pause: f64, duration: &str, network: &str) -> (Vec<u64>, Vec<u64>, Value) {
    let home = Home::with(&format!(
        "target:\n  run: python3 datagrams.py & exec redis-server --port $CHAOS_PORT --protected-mode no\n  client: redis\n\
         nodes: 2\nrate: 2/s\nduration: {duration}\nswarm: false\nfaults: []\nchecks: [no-crash]\nnetwork: {network}"
    ));
    home.write("datagrams.py", &format!("COUNT, PAUSE = {count}, {pause}{DATAGRAMS}"));
    let args = ["run", "w.yaml", "--exact", "--seed", "1", "-n", "1", "--keep", "--out", "out"];
    home.chaos(&args).code(0);
    let read = |name| home.run_file("out", name);
    let log = read("nodes/n2/stderr.log");
    let lines = log.lines().filter_map(|line| line.strip_prefix("got ")?.split_once(' '));
    let number = |text: &str| text.parse::<u64>().unwrap();
    let (numbers, delays) = lines.map(|(n, delay)| (number(n), number(delay) / 1_000_000)).unzip();
    let verdict: Value = serde_json::from_str(&read("verdict.json")).unwrap();
    (numbers, delays, verdict["traffic"].clone())
}

#[test(slow, needs(Kernel, Python, Program("redis-server")))]
fn frames_are_delayed_and_keep_their_order() {
    let (numbers, delays, traffic) = datagrams(500, 0.001, "3s", "{ delay: 200ms, jitter: 50ms }");
    assert_eq!(numbers, (0..500).collect::<Vec<_>>());
    assert!(delays.iter().all(|delay| (200..400).contains(delay)), "{delays:?}");
    assert_eq!(traffic["delivered"], 500);
}

#[test(slow, needs(Kernel, Python, Program("redis-server")))]
fn frames_are_lost_duplicated_and_reordered_as_reported() {
    let (numbers, _, traffic) =
        datagrams(500, 0.001, "3s", "{ loss: 20%, duplicate: 10%, reorder: 10%, hold: 50ms }");
    let distinct = numbers.iter().collect::<BTreeSet<_>>().len();
    assert!((350..450).contains(&distinct) && numbers.len() > distinct + 20, "{numbers:?}");
    assert!(numbers.windows(2).filter(|pair| pair[0] > pair[1]).count() > 10, "{numbers:?}");
    assert_eq!(traffic["delivered"], numbers.len());
    assert_eq!(traffic["dropped"], 500 - distinct);
    assert_eq!(traffic["duplicated"], numbers.len() - distinct);
}

/// Most of them wait for a few with a long delay. Linux queues only 1000 frames by default.
#[test(slow, needs(Kernel, Python, Program("redis-server")))]
fn thousands_of_frames_may_arrive_at_once() {
    let (numbers, ..) = datagrams(5_000, 0.0, "12s", "{ jitter: 10s }");
    assert_eq!(numbers, (0..5_000).collect::<Vec<_>>());
}

/// `/proc` may belong to another PID namespace, so the last of a task's ids counts.
const IDS: &str = r#"
import os, threading
def check():
    ids = {line.split()[0]: line.split()[-1] for line in open("/proc/thread-self/status") if line.startswith("NS")}
    seen = {(os.getpid(), threading.get_native_id()) for _ in range(200)}
    os.write(1, b"%r " % (seen == {(int(ids["NStgid:"]), int(ids["NSpid:"]))}))
threads = [threading.Thread(target=check) for _ in range(3)]
[thread.start() for thread in threads]
[thread.join() for thread in threads]
child = os.fork()
check()
child and os.wait()
"#;

#[test(slow, needs(Kernel, Python))]
fn each_thread_and_process_gets_its_own_ids() {
    let home = Home::with("target: raft\nnodes: 1\nduration: 200ms\nfaults: []\n");
    let args = ["replay", "w.yaml", "--exact", "--seed", "1", "--until", "100ms", "--in", "n1"];
    let ended = home.chaos(&[&args[..], &["--", "python3", "-c", IDS]].concat()).code(0);
    assert_eq!(ended.out.trim(), "True True True True True", "{ended}");
}

#[test(slow, needs(Kernel, Python))]
fn the_vdso_has_getcpu() {
    let script = "from ctypes import *
cpu = c_uint(999)
assert CDLL('linux-vdso.so.1')['__vdso_getcpu'](byref(cpu), None, None) == 0 and cpu.value < 999";
    Home::new().chaos(&["test", "-n", "1", "--", "/usr/bin/python3", "-c", script]).code(0);
}
