//! Each line of the input is a step that a scenario requests.

#![no_main]

use chaos::targets::Targets;
use chaos::workload::{StepReader, draw, load};

libfuzzer_sys::fuzz_target!(|input: &str| {
    let targets = Targets::none().with(&[&chaos_raft::Raft]);
    let workload = load("w", "target: raft\nscenario: ./test", &targets).unwrap();
    let mut reader = StepReader::new(&draw::plan(&workload, 1), &workload.profile).unwrap();
    for (number, step) in (1..).zip(input.lines()) {
        if let Err(error) = reader.read(step, number) {
            assert!(!error.message.is_empty());
        }
    }
});
