//! `chaos check` on histories as people and other tools save them.

use crate::cli_support::Home;
use flate2::{Compression, write::GzEncoder};
use std::fs;
use std::io::Write;
use std::process::Stdio;

/// Client 3 reads the second value, or misses it.
fn two_writes(last: u64) -> String {
    let events = [
        (1, "invoke", "put", "1"),
        (1, "ok", "put", "1"),
        (2, "invoke", "put", "2"),
        (2, "ok", "put", "2"),
        (3, "invoke", "get", "null"),
        (3, "ok", "get", &last.to_string()),
    ];
    let line = |(process, kind, f, value): (u64, &str, &str, &str)| {
        format!(r#"{{"process":{process},"type":"{kind}","f":"{f}","key":"x","value":{value}}}"#)
            + "\n"
    };
    events.map(line).concat()
}

fn packed(text: &str) -> Vec<u8> {
    let mut packer = GzEncoder::new(Vec::new(), Compression::fast());
    packer.write_all(text.as_bytes()).expect("room");
    packer.finish().expect("room")
}

/// A history, its exit code, and what is said about it.
const HISTORIES: &[(&str, &str, i32, &str)] = &[
    (
        "an excerpt that loses the write within which it begins",
        "{:index 70, :type :ok, :process 1, :f :put, :key 1, :value 2}
{:index 71, :type :invoke, :process 2, :f :get, :key 1}
{:index 72, :type :ok, :process 2, :f :get, :key 1, :value nil}",
        1,
        "read as an excerpt",
    ),
    (
        "an excerpt whose state comes from before it",
        "{:index 70, :type :ok, :process 1, :f :write, :value 2}
{:index 71, :type :invoke, :process 2, :f :read}
{:index 72, :type :ok, :process 2, :f :read, :value 3}",
        64,
        "its verdict depends on what happened before its first line",
    ),
    (
        "an excerpt that needs nothing from before it",
        "{:index 70, :type :ok, :process 1, :f :write, :value 2}
{:index 71, :type :invoke, :process 2, :f :read}
{:index 72, :type :ok, :process 2, :f :read, :value 2}",
        0,
        "read as an excerpt",
    ),
    (
        "an excerpt of transactions",
        "{:index 0, :type :invoke, :process 1, :f :txn, :value [[:r 1 nil] [:append 2 1]]}
{:index 9, :type :ok, :process 1, :f :txn, :value [[:r 1 [4]] [:append 2 1]]}",
        1,
        "its indexes have gaps (8 missing), so it may be an excerpt",
    ),
    (
        "the numbers of a data frame",
        r#"{"index":0.0,"process":1.0,"type":"invoke","f":"write","value":1}
{"index":1.0,"process":1,"type":"ok","f":"write","value":1}"#,
        0,
        ": linearizable (register, ",
    ),
    (
        "two clients return and call at the same time, and one reads its own later write",
        "client,op,value,call,return\n0,read,,0,1\n1,read,1,0,1\n1,write,1,1,2\n0,read,1,1,3\n",
        1,
        "client 1: write 1  [1 ns, 2 ns]  line 4",
    ),
    (
        "a read before its write, without times",
        "1\t:invoke\t:read\tnil\n1\t:ok\t:read\t1\n2\t:invoke\t:write\t1\n2\t:ok\t:write\t1\n",
        1,
        "returned 1 although that was only written later\n",
    ),
    (
        "a client of etcd's log without a number",
        "INFO  jepsen.util - 1\t:invoke\t:read\tnil\nINFO  jepsen.util - 1x\t:ok\t:read\t7\n",
        64,
        "line 2: expected the number of a process",
    ),
    (
        "an excerpt with a stale read",
        "{:index 70, :type :ok, :process 2, :f :read, :value 2}
{:index 71, :type :invoke, :process 1, :f :write, :value 5}
{:index 72, :type :ok, :process 1, :f :write, :value 5}
{:index 73, :type :invoke, :process 1, :f :write, :value 6}
{:index 74, :type :ok, :process 1, :f :write, :value 6}
{:index 75, :type :invoke, :process 2, :f :read}
{:index 76, :type :ok, :process 2, :f :read, :value 5}",
        1,
        "6 had been acknowledged",
    ),
    (
        "sessions without times",
        "w(1,10,0,1)\nw(1,11,0,2)\nr(1,10,0,3)\n",
        1,
        "NOT session-serializable (",
    ),
    (
        "an order that a third transaction forces",
        "w(1,10,0,1)\nr(1,10,1,2)\nw(1,11,1,2)\nw(2,20,1,2)\nr(2,20,2,3)\nr(1,10,2,3)\n",
        1,
        "because T3 read it and followed T2",
    ),
    (
        "the tuples of jepsen.independent",
        "{:type :invoke, :f :write, :value [7 1], :process 0, :index 0}
{:type :ok, :f :write, :value [7 1], :process 0, :index 1}
{:type :invoke, :f :write, :value [8 5], :process 1, :index 2}
{:type :ok, :f :write, :value [8 5], :process 1, :index 3}
{:type :invoke, :f :read, :value [7 nil], :process 0, :index 4}
{:type :ok, :f :read, :value [7 1], :process 0, :index 5}",
        0,
        ": linearizable (register, ",
    ),
    (
        "nil is no value in Jepsen's formats too",
        "{:process 0, :type :invoke, :f :write, :value 1}
{:process 0, :type :ok, :f :write, :value 1}
{:process 0, :type :invoke, :f :read, :value nil}
{:process 0, :type :ok, :f :read, :value nil}",
        1,
        "returned nil although only 1 was possible",
    ),
    (
        "a register of Jepsen holds nil at first",
        "{:process 0, :type :invoke, :f :read, :value nil}
{:process 0, :type :ok, :f :read, :value 0}",
        1,
        "add `--initial 0`: then it is linearizable",
    ),
    (
        "maps are no register",
        "{:type :invoke, :f :read, :process 0}
{:type :ok, :f :read, :process 0, :value {:a 10, :b 10}}
{:type :invoke, :f :write, :process 0, :value 1}
{:type :ok, :f :write, :process 0, :value 1}",
        64,
        "no model fits",
    ),
    (
        "only completions",
        "[{:type :ok, :process 1, :value [[:r 0 nil] [:w 0 1]]}
 {:type :ok, :process 2, :value [[:r 0 1]]}]",
        0,
        ": serializable (rw-register, ",
    ),
    ("the text of Plume", "w(0,1,0,0)\nr(0,1,1,1)\n", 0, ": serializable (rw-register, "),
    (
        "history.txt",
        "0\t:invoke\t:write\t1\n0\t:ok\t:write\t1\n:nemesis\t:info\t:start\tnil\n\
         1\t:invoke\t:read\tnil\n1\t:ok\t:read\t1\n",
        0,
        ": linearizable (",
    ),
    (
        "a number and text",
        r#"{"process":0,"type":"invoke","f":"put","key":"x","value":1}
{"process":0,"type":"ok","f":"put","key":"x","value":1}
{"process":0,"type":"invoke","f":"get","key":"x"}
{"process":0,"type":"ok","f":"get","key":"x","value":"1"}"#,
        1,
        "1 was written as a number and read as text, which are different values",
    ),
    (
        "nothing succeeded",
        r#"{"process":0,"type":"invoke","f":"write","value":1}
{"process":0,"type":"info","f":"write","value":1}"#,
        2,
        "no operation succeeded",
    ),
    (
        "an element is read twice",
        r#"{"process":1,"type":"invoke","f":"add","value":"a"}
{"process":1,"type":"ok","f":"add"}
{"process":2,"type":"invoke","f":"read"}
{"process":2,"type":"ok","f":"read","value":["a","a"]}"#,
        1,
        r#""a" was added once and read twice"#,
    ),
    (
        "thread by thread, with a read before its write",
        "thread,type,f,value,time_ms\n1,invoke,write,2,50\n1,ok,write,2,51\n\
         2,invoke,read,,10\n2,ok,read,2,11\n",
        1,
        "returned 2 at 0.011 s",
    ),
    (
        "the lines and the times give different verdicts",
        "client,type,f,value,time\n1,invoke,write,2,10\n1,ok,write,2,20\n\
         2,invoke,read,,19\n2,ok,read,,30\n",
        64,
        "`--rename time=ignore`",
    ),
    (
        "Jepsen's lines give the order",
        "{:type :invoke, :f :write, :value 1, :process 0, :time 5000000000}
{:type :ok, :f :write, :value 1, :process 0, :time 6000000000}
{:type :invoke, :f :read, :process 1, :time 1000000000}
{:type :ok, :f :read, :value 1, :process 1, :time 2000000000}",
        0,
        ": linearizable (",
    ),
    (
        "operations within an object",
        r#"{"meta": {"clients": 2}, "ops": [
{"client": 0, "op": "set", "key": "k", "value": 1.5, "call_us": 1, "return_us": 2, "result": {"type": "ok"}},
{"client": 1, "op": "get", "key": "k", "value": null, "call_us": 3, "return_us": 4, "result": {"type": "nil"}}
]}"#,
        1,
        "get k by client 1 returned nil at 4000 ns",
    ),
    (
        "a counter that does not exist yet",
        "f,value,call,return\nread,,1,2\nadd,3,3,4\nread,3,5,6\n",
        0,
        ": linearizable (counter, ",
    ),
    (
        "a drain misses an element",
        "1\t:invoke\t:enqueue\t7\n1\t:ok\t:enqueue\t7\n1\t:invoke\t:enqueue\t8\n1\t:info\t:enqueue\t8\n\
         2\t:invoke\t:drain\tnil\n2\t:ok\t:drain\t[]\n",
        1,
        "note: 7 is lost",
    ),
    (
        "another form",
        "2026-05-01 12:00:01 INFO put x=1\n",
        64,
        r#"{"process":1,"type":"invoke","f":"put","key":"x","value":1}"#,
    ),
];

#[test]
fn histories_of_other_tools_are_judged() {
    let home = Home::new();
    for (what, history, code, said) in HISTORIES {
        home.write("h", history);
        let ended = home.chaos(&["check", "h"]).code(*code);
        assert!(format!("{}{}", ended.out, ended.err).contains(said), "{what}: {ended}");
    }
}

/// Operations of one client in EDN, each with its name, its argument and its result.
fn edn(operations: &[[&str; 3]], outcome: &str) -> String {
    let event =
        |kind, f, value| format!("{{:type :{kind}, :process 0, :f :{f}, :value {value}}}\n");
    operations
        .iter()
        .map(|[f, input, output]| event("invoke", f, input) + &event(outcome, f, output))
        .collect()
}

const FINAL: &str = "read, :final? true";

#[test]
fn maelstroms_workloads_need_no_flags() {
    let home = Home::new();
    // A history is valid with 4 in place of `_`, and not with 5.
    let check = |said: &str, operations: &[[&str; 3]]| {
        for (outcome, value, code) in [("ok", "4", 0), ("ok", "5", 1), ("fail", "4", 2)] {
            home.write("h", &edn(operations, outcome).replace('_', value));
            let ended = home.chaos(&["check", "h"]).code(code);
            assert!(code != 0 || ended.out.contains(said), "{ended}");
        }
    };
    let (stale, last) = (["read", "nil", "[]"], [FINAL, "nil", "[_]"]);
    check("eventually consistent (broadcast", &[["broadcast", "4", "4"], stale, last]);
    check("eventually consistent (g-set", &[["add", "4", "4"], stale, last]);
    check("eventually consistent (g-counter", &[["add", "4", "4"], [FINAL, "nil", "_"]]);
    check("eventually consistent (pn-counter", &[["add", "-4", "-4"], [FINAL, "nil", "-_"]]);
    check("(unique-ids", &[["generate", "nil", "5"], ["generate", "nil", "_"]]);
    check("guarantee: each response", &[["echo", "4", "{:echo _}"]]);
    check("linearizable", &[["write", "[0 4]", "[0 4]"], ["read", "[0 nil]", "[0 _]"]]);
    for (write, read) in [("[[:append 0 4]]", "[[:r 0 [_]]]"), ("[[:w 0 4]]", "[[:r 0 _]]")] {
        check("strict-serializable", &[["txn", write, write], ["txn", "[[:r 0 nil]]", read]]);
    }
    let send = ["send", "[[:send :k 4]]", "[[:send :k [0 4]]]"];
    check("valid (kafka", &[send, ["poll", "[[:poll]]", "[[:poll {:k [[0 _]]}]]"]]);
}

#[test]
fn transactions_that_read_nothing_get_a_note() {
    let (home, write) = (Home::new(), "[[:append 0 4]]");
    for (read, has_note) in [("[[:r 1 []]]", true), ("[[:r 0 [4]]]", false)] {
        home.write("h", &edn(&[["txn", write, write], ["txn", read, read]], "ok"));
        let ended = home.chaos(&["check", "h"]).code(0);
        assert_eq!(ended.out.contains("no transaction read a value"), has_note, "{ended}");
    }
}

#[test]
fn flags_override_the_guarantee_of_a_detected_workload() {
    let home = Home::new();
    home.write("h", &edn(&[["add", "4", "4"], ["read", "nil", "0"], [FINAL, "nil", "4"]], "ok"));
    home.chaos(&["check", "h"]).code(0);
    home.chaos(&["check", "h", "--model", "pn-counter"]).code(0);
    home.chaos(&["check", "h", "--model", "counter"]).code(1);
    home.chaos(&["check", "h", "--consistency", "linearizable"]).code(1);
    home.chaos(&["check", "h", "--model", "g-counter", "--consistency", "causal"]).code(64);
}

#[test]
fn files_may_be_packed_and_piped() {
    let home = Home::new();
    for (last, code) in [(2, 0), (1, 1)] {
        let text = two_writes(last);
        home.write("h.jsonl", &text);
        home.chaos(&["check", "h.jsonl"]).code(code);
        fs::write(home.path().join("h.jsonl.gz"), packed(&text)).expect("room for a file");
        home.chaos(&["check", "h.jsonl.gz"]).code(code);
        for bytes in [text.into_bytes(), packed(&two_writes(last))] {
            let mut command = home.command(&["check", "-"]);
            command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
            let mut child = command.spawn().expect("the program starts");
            child.stdin.take().expect("a pipe").write_all(&bytes).expect("it reads");
            let ended = child.wait_with_output().expect("it ends");
            assert_eq!(ended.status.code(), Some(code), "{ended:?}");
        }
    }
}

#[test]
fn a_folder_of_jepsens_store_is_judged() {
    let home = Home::new();
    let run = home.path().join("store/my-test/20260501T120000");
    fs::create_dir_all(&run).expect("room for a folder");
    let history = "{:process 0, :type :invoke, :f :read}\n{:process 0, :type :ok, :f :read}\n";
    fs::write(run.join("history.edn"), history).expect("room for a file");
    let latest = home.path().join("store/my-test/latest");
    std::os::unix::fs::symlink(&run, latest).expect("a link");
    for folder in ["store/my-test/20260501T120000", "store/my-test"] {
        home.chaos(&["check", folder]).code(0);
    }
}

#[test]
fn all_files_are_judged_although_one_is_malformed() {
    let home = Home::new();
    home.write("good.jsonl", &two_writes(2));
    home.write("bad.jsonl", &two_writes(1));
    home.write("cut.jsonl", &two_writes(2)[..100]);
    let ended = home.chaos(&["check", "cut.jsonl", "good.jsonl", "bad.jsonl"]).code(1);
    assert!(ended.err.contains("cut.jsonl: line 2: the last line is cut off"), "{ended}");
    assert!(ended.out.contains("good.jsonl: linearizable"), "{ended}");
    assert!(ended.out.contains("bad.jsonl: NOT linearizable"), "{ended}");
    home.chaos(&["check", "cut.jsonl", "good.jsonl"]).code(64);
}

#[test]
fn an_initial_value_can_be_named() {
    let home = Home::new();
    let read = |value: &str| {
        format!(
            r#"{{"process":0,"type":"invoke","f":"read"}}
{{"process":0,"type":"ok","f":"read","value":{value}}}"#
        )
    };
    for (value, initial, code) in [("0", "0", 0), (r#""a""#, "a", 0), ("0", "1", 1)] {
        home.write("h.jsonl", &read(value));
        home.chaos(&["check", "h.jsonl"]).code(1);
        home.chaos(&["check", "--initial", initial, "h.jsonl"]).code(code);
    }
    home.chaos(&["check", "--model", "queue", "--initial", "1", "h.jsonl"]).code(64);
}

#[test]
fn the_error_suggests_the_rename_that_makes_a_history_readable() {
    let home = Home::new();
    let counter = |sum: u64| format!("op,by,output,start,end\nincrement,2,,1,2\nread,,{sum},3,4\n");
    home.write("h.csv", &counter(2));
    let field = home.chaos(&["check", "h.csv"]).code(64);
    assert!(field.err.contains("`--rename by=FIELD`"), "{field}");
    let operation = home.chaos(&["check", "h.csv", "--rename", "by=value"]).code(64);
    assert!(operation.err.contains("`--rename increment=add`"), "{operation}");
    let renamed = ["check", "--rename", "by=value,increment=add", "h.csv"];
    home.chaos(&renamed).code(0);
    home.write("h.csv", &counter(4));
    home.chaos(&renamed).code(1);
    let typo = home.chaos(&["check", "h.csv", "--rename", "increment=ad"]).code(64);
    assert!(typo.err.contains("`ad` is not an operation"), "{typo}");

    let set = "0\t:invoke\t:insert-one\t1\n0\t:ok\t:insert-one\t1\n\
               1\t:invoke\t:find\tnil\n1\t:ok\t:find\t[]\n";
    home.write("h.txt", set);
    for model in ["auto", "set"] {
        let refused = home.chaos(&["check", "h.txt", "--model", model]).code(64);
        assert!(refused.err.contains("`--rename insert-one=NAME`"), "{refused}");
    }
    home.chaos(&["check", "h.txt", "--rename", "insert-one=add", "--rename", "find=read"]).code(1);
}

#[test]
fn no_level_holds_if_nothing_succeeded() {
    let home = Home::new();
    for (end, code) in [("ok", 0), ("fail", 2), ("info", 2)] {
        home.write("h.txt", &format!("0\t:invoke\t:write\t1\n0\t:{end}\t:write\t1\n"));
        for level in ["linearizable", "sequential", "session"] {
            home.chaos(&["check", "h.txt", "--consistency", level]).code(code);
        }
    }
}

/// Checks operations on one key that follow each other. Each has its name and its other fields.
fn in_turn(operations: &[(&str, &str)], code: i32) -> String {
    let line = |(at, (f, fields)): (usize, &(&str, &str))| {
        format!(r#"{{"op":"{f}","key":"x","call":{at}0,"return":{at}5,{fields}}}"#) + "\n"
    };
    let home = Home::new();
    home.write("h", &(1..).zip(operations).map(line).collect::<String>());
    home.chaos(&["check", "h"]).code(code).out
}

#[test]
fn only_its_owner_releases_or_renews_a_lock() {
    let [a, b, c] = [r#""input":"a""#, r#""input":"b""#, r#""input":"c""#];
    let unanswered = ("release", r#""input":"a","status":"timeout""#);
    in_turn(&[("acquire", a), unanswered, ("acquire", b), ("renew", b)], 0);
    in_turn(&[("acquire", a), unanswered, ("acquire", b), ("renew", a)], 1);
    in_turn(&[("acquire", a), unanswered, ("release", a), ("acquire", b), ("acquire", c)], 1);
    in_turn(&[("acquire", a), ("release", r#""input":"b","output":false"#), ("release", a)], 0);
    let request_ids = in_turn(&[("acquire", a), ("release", b), ("acquire", c)], 0);
    assert!(request_ids.contains("owners are not checked"), "{request_ids}");
}

#[test]
fn a_delete_finds_a_key_only_if_it_exists() {
    let put = ("put", r#""value":1"#);
    let [found, missed] = [("delete", r#""found":true"#), ("delete", r#""found":false"#)];
    assert!(!in_turn(&[put, found, missed], 0).contains("note"));
    in_turn(&[put, found, found], 1);
    in_turn(&[put, missed, found], 1);
    assert!(in_turn(&[put, missed], 0).contains("not checked: `found` of `delete`"));
}

#[test]
fn the_result_of_a_read_without_a_return_time_is_not_dropped() {
    let home = Home::new();
    for (read, code) in [("1,4", 64), ("1,4,5", 1), (",4", 0)] {
        let rows = "client,op,key,value,call,return\n1,put,x,1,0,1\n1,put,x,2,2,3\n2,get,x,";
        home.write("h.csv", &format!("{rows}{read}\n"));
        home.chaos(&["check", "h.csv"]).code(code);
    }
}

#[test]
fn a_result_that_is_not_checked_gets_a_note() {
    for f in ["put", "delete", "append", "write", "add", "enqueue", "push", "lock"] {
        let note = format!("does not check the results of `{f}`");
        assert!(in_turn(&[(f, r#""input":1,"output":7"#)], 0).contains(&note), "{f}");
        assert!(!in_turn(&[(f, r#""input":1"#)], 0).contains(&note), "{f}");
    }
    let home = Home::new();
    home.write("h", &two_writes(2).replace(r#""ok","f":"put""#, r#""ok","result":0,"f":"put""#));
    assert!(home.chaos(&["check", "h"]).code(0).out.contains("not checked: `result` of `put`"));
    let steps = r#""txn","key":"x","value":[["w","x",1]]"#;
    let mixed = two_writes(2).replace(r#""put","key":"x","value":1"#, steps);
    home.write("h", &mixed.replace(r#""put","key":"x","value":2"#, &steps.replace('1', "2")));
    assert!(home.chaos(&["check", "h"]).code(2).out.contains("the results of `get`"));
}

#[test]
fn a_report_draws_the_counterexample_or_says_that_there_is_none() {
    let home = Home::new();
    for (last, code, is_drawn) in [(1, 1, true), (2, 0, false)] {
        home.write("h.jsonl", &two_writes(last).replace("\"x\"", "\"<img>\""));
        home.chaos(&["check", "h.jsonl", "--html", "h.html"]).code(code);
        let page = home.read("h.html");
        assert_eq!(page.contains("id=\"counterexample\""), is_drawn, "{page}");
        assert_eq!(page.contains("get &lt;img&gt; → 1"), is_drawn, "{page}");
        assert!(!page.contains("<img>"), "{page}");
    }
    home.write("h.jsonl", &two_writes(1).replace(":2,\"type", ":1,\"type").replace(":3,", ":1,"));
    home.chaos(&["check", "h.jsonl", "--consistency", "causal", "--html", "h.html"]).code(1);
    let page = home.read("h.html");
    assert!(page.contains("<code>get x → 1</code>"), "the read is among the operations: {page}");
    let ended = home.chaos(&["check", "h.jsonl", "h.jsonl", "--html", "h.html"]).code(64);
    assert!(ended.err.contains("--html"), "{ended}");
}

#[test]
fn a_counterexample_has_the_operations_that_establish_its_state() {
    let home = Home::new();
    let (first, second) = ("append, :key 1", "get, :key 1");
    let steps = [[first, r#""a""#, "nil"], [first, r#""b""#, "nil"], [second, "nil", r#""a""#]];
    home.write("h", &edn(&steps, "ok"));
    let ended = home.chaos(&["check", "h", "--html", "h.html"]).code(1);
    assert!(ended.out.contains(r#"append 1 "a"  [line 1, line 2]"#), "{ended}");
    assert!(ended.out.contains(r#"append 1 "b"  [line 3, line 4]"#), "{ended}");
    let page = home.read("h.html");
    let (figure, _) = page.split_once("</svg>").expect("a figure");
    for said in ["The initial state of key 1 was nil", "these 3 operations", ">line 6<"] {
        assert!(figure.contains(said), "{said}: {figure}");
    }
}

#[test]
fn long_values_are_shown_where_they_differ() {
    let home = Home::new();
    for tail in [0, 60] {
        let value = |middle: &str| format!(r#""{}{middle}{}""#, "x".repeat(70), "y".repeat(tail));
        let (old, new) = (value("older"), value("newer"));
        let steps = [["write", &old, "nil"], ["write", &new, "nil"], ["read", "nil", &old]];
        home.write("h", &edn(&steps, "ok"));
        let ended = home.chaos(&["check", "h", "--html", "h.html"]).code(1);
        let page = home.read("h.html");
        let (_, attempt) = page.split_once("<fieldset").expect("an attempt");
        let (attempt, _) = attempt.split_once("</fieldset>").expect("its end");
        for text in [&*ended.out, attempt] {
            assert!(text.contains("xolder") && text.contains("xnewer"), "{text}");
        }
    }
}
