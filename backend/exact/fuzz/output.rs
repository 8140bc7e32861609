//! Whatever a test prints, and whatever an SDK or the kernel writes or a node sends, is read without a panic.

#![no_main]

use chaos::facts::capture::{Capture, Packet};
use chaos::node::{Nanos, NodeId};
use chaos_backend_formats::test_output::TestScanner;
use chaos_backend_process::antithesis::record::Record;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let _ = chaos_backend_coverage::python::unit(&String::from_utf8_lossy(bytes));
    let mut scanner = TestScanner::default();
    for line in bytes.split(|byte| *byte == b'\n') {
        let _ = Record::parse(line);
        scanner.line(&String::from_utf8_lossy(line));
        scanner.event(&String::from_utf8_lossy(line));
    }
    scanner.junit_xml(&String::from_utf8_lossy(bytes));
    scanner.diagnosis();
    let value = String::from_utf8_lossy(bytes).as_ref().into();
    chaos::client::padding::Padding::new(1).restore(chaos::node::Reply::Ok(value));
    chaos_backend_exact::events::read(bytes, None);
    chaos_backend_exact::python::stack(4096, 1, &mut |_| bytes.to_vec());

    let (mut capture, mut execution) = (Capture::default(), Default::default());
    let (sent, from, to, length) = (Nanos::ZERO, NodeId(1), NodeId(2), bytes.len());
    let (arrived, bytes) = (Vec::new(), bytes.to_vec());
    capture.push(Packet { sent, from, to, arrived, is_forged: false, length, bytes });
    capture.add_to(&mut execution, sent, &["a secret é".to_owned()]);
    Capture::take(&mut execution).unwrap().messages(&execution, None);
});
