//! Whatever a test prints, and whatever an SDK or the kernel writes, is read without a panic.

#![no_main]

use chaos::test_output::TestScanner;
use chaos_backend::antithesis::record::Record;

libfuzzer_sys::fuzz_target!(|bytes: &[u8]| {
    let mut scanner = TestScanner::default();
    for line in bytes.split(|byte| *byte == b'\n') {
        let _ = Record::parse(line);
        scanner.line(&String::from_utf8_lossy(line));
        scanner.event(&String::from_utf8_lossy(line));
    }
    scanner.junit_xml(&String::from_utf8_lossy(bytes));
    scanner.diagnosis();
    chaos_backend::exact::events::read(bytes, None);
});
