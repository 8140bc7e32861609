use super::*;
use chaos_node::Rng;

const TRACES: [(&str, &str); 8] = [
    ("TypeError: x\n    at /app/db.js:3:1\n", "TypeError: x | db.js:3 | db.js:anonymous:TypeError"),
    (
        "Traceback (most recent call last):\n  File \"/app/main.py\", line 3, in <module>\n    run()\n  \
         File \"/app/outbox.py\", line 63, in fetch\n    db.get()\n  \
         File \"/usr/lib/python3.11/socket.py\", line 851, in connect\n    raise e\nProxyError: refused\n",
        "ProxyError: refused | outbox.py:63 | outbox.py:fetch",
    ),
    (
        "node:events:495\n      throw er;\n\nError: Connection terminated\n    at Con.end (/app/node_modules/pg/c.js:132:73)\n\
         Emitted 'error' event at:\n    at Pool.open (/app/db.js:14:8) {\n  closeOnError: false\n}\n\nNode.js v18.0.0\n",
        "Error: Connection terminated | db.js:14 | db.js:open",
    ),
    (
        "Exception in thread \"main\" java.lang.RuntimeException: x\n\tat shop.Main.main(Main.java:9)\n\
         Caused by: java.io.EOFException\n\tat java.base/java.io.In.read(In.java:398)\n\tat shop.Wal.load(Wal.java:41)\n\t... 1 more\n",
        "java.io.EOFException | Wal.java:41 | Wal.java:load",
    ),
    (
        "panic: index 7\n\ngoroutine 9 [running]:\nlog.Panicf({0x1, 0x2})\n\t/usr/lib/go/src/log/log.go:395 +0x67\n\
         kv/raft.(*Node).apply.func1(0xc0)\n\t/home/kv/raft/node.go:212 +0x1d\nexit status 2\n",
        "panic: index 7 | node.go:212 | node.go:apply:index",
    ),
    (
        "thread 'a' panicked at src/log.rs:70:9:\nlog has a hole at 12\nnote: x\n\
         thread 'main' panicked at src/main.rs:5:1:\nPoisonError\n",
        "log has a hole at 12 | log.rs:70 | log.rs:log-has-a-hole-at",
    ),
    ("12:00:01 cannot open /data/7.wal\n", "12:00:01 cannot open /data/7.wal |  | cannot-open-wal"),
    ("GET /a\n", "GET /a |  | exit-status-1"),
];

fn described(log: &str) -> String {
    let last_words = log[log.floor_char_boundary(log.len().saturating_sub(40))..].to_owned();
    let crash = Crash { time: Nanos::ZERO, status: "exit status: 1".to_owned(), last_words };
    let CrashCause { message, site, key, .. } = CrashCause::of(&crash, log);
    format!(
        "{} | {} | {key}",
        message.unwrap_or_default(),
        site.map_or_default(|it| it.to_string())
    )
}

#[test]
fn each_language_gives_its_error_and_the_innermost_own_frame() {
    for (log, expected) in TRACES {
        assert_eq!(described(log), expected);
        assert_eq!(described(&log.replace('\n', "\r\n")), expected);
    }
}

#[test]
fn a_trace_that_the_process_survived_is_not_blamed() {
    for (handled, _) in TRACES {
        for (log, expected) in TRACES {
            assert_eq!(described(&format!("{handled}{}{log}", "served\n".repeat(12))), expected);
        }
    }
}

#[test]
fn a_message_is_always_a_part_of_the_log() {
    let lines: Vec<_> =
        TRACES.iter().flat_map(|(log, _)| log.lines()).chain(["é", " at "]).collect();
    let mut rng = Rng::new(1);
    for _ in 0..3_000 {
        let mut log = String::new();
        for _ in 0..rng.below(12) {
            let line = rng.pick(&lines).unwrap();
            log += &line[..line.floor_char_boundary(rng.below(200) as usize)];
            log.push('\n');
        }
        assert!(log.contains(described(&log).split(" | ").next().unwrap()), "{log}");
    }
}

const FAILED: &str = "exit status: 1";
const SEGV: &str = "signal: 11 (SIGSEGV)";
const ABORT: &str = "signal: 6 (SIGABRT)";

/// All lines have this age, in milliseconds.
fn cause(status: &str, log: &str, age: Option<u64>) -> CrashCause {
    let crash =
        Crash { time: Nanos::ZERO, status: status.to_owned(), last_words: log.trim().to_owned() };
    CrashCause::with_ages(&crash, log, &|_| age.map(Nanos::from_millis))
}

#[track_caller]
fn assert_keys(log: &str, key: &str, wider_key: &str) {
    let cause = cause(FAILED, log, None);
    assert_eq!((&*cause.key, &*cause.wider_key), (key, wider_key), "{log}");
}

fn python(path: &str, error: &str) -> String {
    format!(
        "Traceback (most recent call last):\n  File \"/app/main.py\", line 3, in <module>\n  File \"{path}\", line 9, in load\n{error}\n"
    )
}

#[test]
fn panics_of_one_go_function_differ_by_their_message() {
    for (message, detail) in [
        ("runtime error: index out of range [3] with length 0", ":index-out-of-range"),
        ("runtime error: index out of range [-1] [recovered]", ":index-out-of-range"),
        ("assignment to entry in nil map", ":assignment-to-entry-in-nil"),
        ("bad key \"a red apple\" k7 0xc000", ":bad-key"),
        ("dial tcp 10.0.0.2:80: connect: connection refused", ""),
        ("EOF", ""),
    ] {
        for (inner, former) in
            [("", "main.go:apply"), ("main.must(...)\n\t/c/main.go:3\n", "main.go:must")]
        {
            let log = format!(
                "panic: {message}\n\ngoroutine 1 [running]:\n{inner}main.apply()\n\t/c/main.go:6 +0x86"
            );
            assert_keys(&log, &format!("main.go:apply{detail}"), former);
        }
    }
}

#[test]
fn only_a_general_exception_needs_its_message() {
    assert_keys(&python("a.py", "KeyError: 'apple'"), "a.py:load:KeyError", "a.py:load:KeyError");
    assert_keys(&python("a.py", "Exception: torn record 7"), "a.py:load:torn-record", "a.py:load");
}

#[test]
fn a_backtrace_separates_the_unwraps_of_a_file() {
    let panic =
        "thread 'main' (9) panicked at m.rs:1:33:\ncalled `Option::unwrap()` on a `None` value\n";
    assert!(cause(FAILED, panic, None).is_wide);
    for symbol in ["m::load", "m::Wal::load::{{closure}}", "  0x55 - m::load::h0123456789abcdef"] {
        let log = format!(
            "{panic}stack backtrace:\n   3: core::option::unwrap_failed\n   4: {symbol}\n   5: m::main"
        );
        assert_keys(&log, "m.rs:load:called-on-a-none-value", "m.rs:called-on-a-none-value");
    }
}

#[test]
fn libraries_are_separated_from_own_code() {
    assert_keys(
        &python("/app/library/a.py", "KeyError: 1"),
        "a.py:load:KeyError",
        "main.py:module",
    );
    for (inner, outer, key) in [
        ("redis.clients.jedis", "shop.App.run", "App.java:run"),
        ("com.vendor", "com.shop.App.main", "App.java:main"),
        ("com.shop.db", "com.shop.App.main", "Db.java:get"),
        ("store", "shop.App.main", "Db.java:get"),
        ("org.apache.zookeeper", "org.apache.zookeeper.App.run", "Db.java:get"),
    ] {
        let log = format!(
            "java.io.IOException\n\tat {inner}.Db.get(Db.java:1)\n\tat {outer}(App.java:2)"
        );
        assert_keys(&log, key, "Db.java:get");
    }
}

#[test]
fn an_exit_takes_its_message_but_no_unrelated_line() {
    let silent = "exit-status-1";
    for (log, age, key) in [
        ("the lock file exists", None, "the-lock-file-exists"),
        (
            "2026/12/31 04:56:24 unexpected end of input\nexit status 1",
            None,
            "unexpected-end-of-input",
        ),
        ("Thu Dec 31 04:56:24 cannot bind\nshutting down", None, "cannot-bind"),
        (r#"{"level":"fatal","msg":"open wal","error":"bad crc 7"}"#, None, "open-wal-bad-crc"),
        ("failed to start the server: bad crc", None, "failed-to-start-the-server-bad-crc"),
        ("Error: open wal\n\nCaused by:\n    bad crc", None, "error-open-wal"),
        ("bad crc\n\tfrom a.rb:1", Some(5), "bad-crc"),
        ("open /d/7.pid: no such file", Some(5), "open-no-such-file-pid"),
        ("log has a hole", Some(5), "log-has-a-hole"),
        ("log has a hole", Some(1000), silent),
        ("cannot reach n2", Some(9000), silent),
        ("WARN cannot reach n2", Some(5), silent),
        ("applied 1\napplied 2", Some(5), silent),
        ("listening on 80", Some(5), silent),
        ("GET /a not found", Some(5), silent),
    ] {
        let cause = cause(FAILED, log, age);
        assert_eq!((&*cause.key, cause.is_wide), (key, key == silent), "{log}");
    }
}

#[test]
fn a_signal_is_not_blamed_on_what_was_logged_before() {
    for (log, _) in TRACES {
        for (status, key) in [(SEGV, "signal-11-SIGSEGV"), ("exit status: 139", "exit-status-139")]
        {
            let cause = cause(status, log, None);
            assert_eq!((&*cause.key, cause.message, cause.site), (key, None, None));
        }
    }
    let thrown =
        "terminate called after throwing an instance of 'std::logic_error'\n  what():  torn record";
    for (status, log, key) in [
        (SEGV, "Fatal Python error: Segmentation fault", "fatal-python-error-segmentation-fault"),
        (ABORT, TRACES[5].0, "log.rs:log-has-a-hole-at"),
        (ABORT, thrown, "logic_error-torn-record"),
        (ABORT, &(python("a.py", "KeyError: 1") + "serving"), "signal-6-SIGABRT"),
    ] {
        assert_eq!(cause(status, log, None).key, key);
    }
}

#[test]
fn a_shutdown_does_not_hide_the_trace() {
    for (log, expected) in &TRACES[..6] {
        assert_eq!(described(&format!("{log}{}", "stopping a worker\n".repeat(30))), *expected);
    }
    for (log, _) in &TRACES[1..4] {
        let noisy = format!("{log}{}{}", "worker done\n".repeat(30), TRACES[0].0);
        assert_eq!(cause(FAILED, &noisy, Some(5)).key, cause(FAILED, log, None).key);
    }
}

#[test]
fn the_age_of_a_line_comes_from_the_run() {
    let log = "log has a hole".to_owned();
    let record = chaos_property::NodeRecord { stderr: log.clone(), ..Default::default() };
    let mut execution = Recorded::default();
    execution.nodes.push(record);
    let mut times = log_times::LogTimes::default();
    times.push(Nanos::from_secs(1), 1);
    times.add_to(&mut execution, NodeId(1));
    for (time, key) in [(1010, "log-has-a-hole"), (3000, "exit-status-1")] {
        let crash = Crash {
            time: Nanos::from_millis(time),
            status: FAILED.to_owned(),
            last_words: log.clone(),
        };
        assert_eq!(CrashCause::in_run(&crash, NodeId(1), &execution).key, key);
    }
}

#[test]
fn the_source_lines_of_a_message_are_no_addresses() {
    for (message, expected) in [
        ("a.c:21: main: Assertion `n<=40' failed.", "a.c:21"),
        ("src/a.rs:7:5: left: [red]", "a.rs:7"),
        ("race of b.go:9 with (a.go:7).", "a.go:7 b.go:9"),
        ("127.0.0.1:4001 and localhost:80 refused at 12:30", ""),
    ] {
        assert_eq!(Vec::from_iter(source_lines(message)).join(" "), expected);
    }
}
