//! The input is a tar archive. It is compressed here, because random changes would not get past gzip.

#![no_main]

use chaos_cli::exact::builds::Cache;
use chaos_cli::exact::pack::unpack;
use flate2::Compression;
use flate2::write::GzEncoder;
use std::io::Write;

libfuzzer_sys::fuzz_target!(|archive: &[u8]| {
    let mut pack = GzEncoder::new(Vec::new(), Compression::none());
    pack.write_all(archive).unwrap();
    let root = tempfile::tempdir().unwrap();
    let cache = Cache { directory: root.path().join("cache"), limit: 1 << 20 };
    let _ = unpack(&pack.finish().unwrap()[..], &root.path().join("run"), &cache);
    for entry in root.path().read_dir().unwrap() {
        let name = entry.unwrap().file_name();
        assert!(name == "run" || name == "cache", "{name:?} is outside");
    }
});
