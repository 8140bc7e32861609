//! The entries of `faults`.

use chaos_plan::faults::Kind;
use chaos_plan::plan::Names;

#[test]
fn every_fault_has_the_name_that_files_use() {
    let text = |kind: &Kind| {
        let keys = if kind.name == "command" { "run: x" } else { "" };
        format!("target: raft\nfaults: [{}: {{{keys}}}]\nswarm: false", kind.name)
    };
    // These need a server of the user's.
    for kind in Kind::ALL.iter().filter(|kind| !["upgrade", "recreate"].contains(&kind.name)) {
        let targets = crate::test_targets();
        let workload = crate::load("w.yaml", &text(kind), &targets)
            .unwrap_or_else(|mistake| panic!("rename it to match its type: {mistake}"));
        let plan = crate::draw::plan(&workload, 1);
        let written = serde_json::to_value(&plan.faults()[0].fault).expect("it is plain data");
        assert!(written.get(kind.name).is_some(), "{written}");
        assert_eq!(plan.faults()[0].fault.kind(), kind.name);
    }
}

#[test]
fn an_entry_is_read_as_the_fault_that_it_was_written_for() {
    let forms = |entry: &str| {
        let text = format!("target: raft\nfaults: [{entry}]");
        let workload = crate::load("w.yaml", &text, &crate::test_targets());
        workload.unwrap_or_else(|error| panic!("{error}")).faults[0].forms()
    };
    let entries = "kill: {}; pause: {}; links: {}; links: { bandwidth: 8kbit/s, from: n1 }; partition: {}; \
            partition: { between: [n1, n3] }; clock: { kinds: [fast, slow, jump, strobe, back], rate: 1.5% }; \
            disk: { kinds: [slow, full, broken, bit-flip, unreadable] }; slow: {}; slow-link: {}; power-cut: {}; wipe: {}; \
            terminate: { signal: SIGINT, grace: 1s }; terminate: { rolling: true }; reset: {}; dns: {}; http: { to: n2 }; split: {}";
    for fault in entries.split("; ").flat_map(forms) {
        assert_eq!(forms(&fault.entry(&Names::default()).unwrap()), [fault]);
    }
}

#[test]
fn default_faults_add_the_kinds_that_are_not_listed() {
    let kinds = |keys: &str| {
        let workload = crate::load("w", &format!("target: raft\n{keys}"), &crate::test_targets());
        Vec::from_iter(workload.unwrap().faults.iter().map(|source| source.kind)).join(" ")
    };
    let listed = "faults: [wipe: {}, kill: { victims: [n1] }]";
    assert_eq!(kinds(listed), "wipe kill");
    assert_eq!(
        kinds(&format!("{listed}\ndefault_faults: basic")),
        "pause links partition wipe kill"
    );
    assert_eq!(kinds("faults: []\ndefault_faults: basic"), "");
}

#[test]
fn a_script_can_submit_its_longest_value() {
    let text = "target: raft\nsteps: [submit: { count: 1, bytes: 100000 }]";
    let plan = crate::draw::plan(&crate::load("w", text, &crate::test_targets()).unwrap(), 1);
    let chaos_plan::plan::script::Act::Submit { operations, .. } = &plan.script()[0].act else {
        panic!("{:?}", plan.script());
    };
    assert_eq!(operations[0].value.plain().len(), 100_000);
}
