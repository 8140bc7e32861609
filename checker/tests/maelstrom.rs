//! Histories in the shapes of Maelstrom's workloads.

use chaos_checker::maelstrom::Workload;
use chaos_checker::{Budget, Format, History, read};

/// Operations that follow each other, such as `0 ok add 4; pause; 1 ok read nil > [4]`.
fn history(script: &str) -> History {
    let (mut text, mut time) = (String::new(), 0_u64);
    for operation in script.split("; ") {
        let [process, outcome, f, values] = operation.splitn(4, ' ').collect::<Vec<_>>()[..] else {
            assert_eq!(operation, "pause");
            time += 10_000_000_000;
            continue;
        };
        let f = match f {
            "final" => "read, :final? true",
            "rewind" => "assign, :seek-to-beginning? true",
            f => f,
        };
        let (input, output) = values.split_once(" > ").unwrap_or((values, values));
        for (kind, value) in [("invoke", input), (outcome, output)] {
            time += 1_000_000;
            text += &format!(
                "{{:time {time}, :type :{kind}, :process {process}, :f :{f}, :value {value}}}\n"
            );
        }
    }
    read(text.as_bytes()).expect("well-formed").1
}

#[track_caller]
fn expect(script: &str, start: &str) {
    let history = history(script);
    let workload = Workload::detect(Format::Edn, &history).expect("a workload");
    let found = workload.check(&history, &Budget::default()).expect("in the model").to_string();
    assert!(found.starts_with(start), "{script}: {found}");
}

#[test]
fn sets_and_counters_are_detected_by_their_final_reads() {
    for (script, workload) in [
        ("0 ok add 1; 1 ok read nil > []", None),
        ("0 ok add 1; 1 ok read nil > 0", None),
        ("0 ok add 1; pause; 1 ok read nil > []; 1 ok read nil > []", None),
        ("0 ok add 1; pause; 1 ok read nil > []; 0 ok add 2", None),
        ("0 ok add 1; 0 ok remove 1; 1 ok final nil > []", None),
        ("0 ok poll nil", None),
        ("0 ok add 1; pause; 1 ok read nil > []", Some(Workload::GSet)),
        ("0 ok add 1; 1 ok final nil > 0", Some(Workload::GCounter)),
        ("0 ok add -1; 1 ok final nil > 0", Some(Workload::PnCounter)),
    ] {
        assert_eq!(Workload::detect(Format::Edn, &history(script)), workload, "{script}");
        let marked = workload.filter(|_| script.contains("final"));
        assert_eq!(Workload::detect(Format::JsonLines, &history(script)), marked, "{script}");
    }
}

#[test]
fn sets_converge() {
    for (f, last) in [("broadcast", "final"), ("add", "read")] {
        let start = format!("0 ok {f} 4; 3 info {f} 5; 0 fail {f} 6; 1 ok read nil > []; pause");
        for (one, other, finding) in [
            ("4", "4", "valid"),
            ("4 5", "5 4", "valid"),
            ("", "4", "violated: 4 was acknowledged at 0.002 s, and is missing"),
            ("4 5", "4", "violated: 5 was read at 10.010 s, and is missing"),
            ("4", "4 6", "violated: client 1 read 6, although adding it failed"),
            ("4", "4 7", "violated: client 1 read 7, which no client added"),
            ("4", "4 4", "violated: client 1 read 4 more often than it was added"),
        ] {
            expect(
                &format!("{start}; 0 ok {last} nil > [{one}]; 1 ok {last} nil > [{other}]"),
                finding,
            );
        }
        expect(&format!("{start}; 0 fail {last} nil"), "unknown: no final read succeeded");
    }
    expect("0 ok broadcast 4; 1 ok read nil > [4]", "unknown: there is no final read");
    expect("1 ok final nil > []", "unknown: no update was acknowledged");
    expect("0 info broadcast 4; 1 ok final nil > []", "unknown: no update was acknowledged");
    expect("1 ok read nil > [4]; 0 ok broadcast 4", "violated: client 1 read 4 before it was");
}

#[test]
fn a_final_counter_is_a_possible_sum() {
    let start = "0 ok add 5; 0 fail add 1; 2 info add -2; 3 info add 3; 4 info add 1; 1 ok read 0";
    for sum in 0..12 {
        let finding = if (3..=9).contains(&sum) { "valid" } else { "violated: the final read" };
        expect(&format!("{start}; 1 ok final nil > {sum}"), finding);
    }
    expect(&format!("{start}; 1 info final nil"), "unknown: no final read succeeded");
    let between = "0 ok add 5; 2 info add 2; 1 ok final nil > 6";
    expect(between, "violated: the final read of client 1 returned 6, but");
    let small = Budget { bytes: 0, ..Budget::default() };
    let found = Workload::GCounter.check(&history(between), &small).unwrap();
    assert!(found.to_string().starts_with("unknown: more memory"), "{found}");
}

#[test]
fn an_echo_repeats_its_request() {
    expect("0 ok echo 1 > {:type :echo_ok, :echo 1}; 0 ok echo 2; 0 info echo 3", "valid");
    expect("0 ok echo 1 > {:echo 2, :msg_id 1}", "violated: client 0 sent 1 and received 2");
    expect("0 info echo 1", "unknown: no echo succeeded");
}

#[test]
fn logs_keep_their_messages_in_order() {
    let send = |offset, it| format!("0 ok send [[:send :k {it}]] > [[:send :k [{offset} {it}]]]");
    let poll = |pairs| format!("1 ok poll [[:poll]] > [[:poll {{:k [{pairs}]}}]]");
    let start = [send(0, 1), send(2, 2), send(3, 3)].join("; ");
    let check = |rest: &[&str], finding| expect(&format!("{start}; {}", rest.join("; ")), finding);
    let (all, first, last) = (&poll("[0 1] [2 2] [3 3]"), &poll("[0 1]"), &poll("[2 2] [3 3]"));
    let (rewind, failed) = ("1 ok rewind [:k]", "1 fail poll [[:poll]]");
    check(&[first, last, "1 ok assign [:k]", all, "1 info crash nil"], "valid");
    check(&[first, failed, &poll("[3 3]"), rewind, all], "valid");
    check(&["2 info send [[:send :k 4]]", all, &poll("[4 4]")], "valid");
    check(&[last, first], "violated: client 1 polled message 1 at offset 0 of key k after");
    check(&[&poll("[2 2] [0 1]")], "violated: client 1 polled message 1");
    check(&[&send(1, 4)], "violated: client 0 sent message 4 at offset 1 of key k after");
    check(&[first, &poll("[3 3]")], "violated: client 1 skipped message 2");
    check(&[&send(3, 4)], "violated: message 3 at offset 3 of key k shares its offset");
    check(&[&poll("[4 3]")], "violated: message 3 at offset 4 of key k is also at offset 3");
    check(&[&poll("[4 4]")], "violated: message 4 at offset 4 of key k was never sent");
    let refused = "0 fail send [[:send :k 4]]";
    check(&[refused, &poll("[4 4]")], "violated: message 4 at offset 4 of key k was polled");
    let lost =
        "violated: message 1 at offset 0 of key k was acknowledged at 0.002 s, and is missing";
    check(&[last], lost);
    check(&[failed, rewind, last], lost);
    check(&[rewind, &poll("")], lost);
    check(&[failed, last], "unknown: no successful poll reached message 1");
    check(&[&poll(""), rewind, first], "unknown: no successful poll reached message 2");
    let unrecorded = "1 ok poll [[:poll]]";
    check(&[first, rewind, unrecorded], "valid");
    check(&[rewind, unrecorded], "unknown: no successful poll");
    check(&[first, rewind, unrecorded, "pause", unrecorded], "unknown: no successful poll");
    let numbered = format!("{start}; 1 ok rewind [7]; {}", poll("")).replace(":k", "\"7\"");
    expect(&numbered, "violated: message 1 at offset 0 of key 7 was acknowledged");
    expect(&poll(""), "unknown: no send was acknowledged");
}

#[test]
fn other_shapes_are_errors() {
    for (workload, script) in [
        (Workload::Echo, "0 ok write 1"),
        (Workload::GSet, "0 ok read nil > 1"),
        (Workload::GCounter, "0 ok add :x; 0 ok final nil > 1"),
        (Workload::Kafka, "0 ok poll [[:poll]] > [[:poll {:k [1]}]]"),
    ] {
        assert!(workload.check(&history(script), &Budget::default()).is_err(), "{script}");
    }
}
