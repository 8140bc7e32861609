//! The input is a tar archive. It is compressed here, because random changes would not get past gzip.

#![no_main]

use chaos_backend_exact::builds::Cache;
use chaos_backend_exact::pack::unpack;
use chaos_backend_process::image::Store;
use flate2::Compression;
use flate2::write::GzEncoder;
use std::io::Write;

libfuzzer_sys::fuzz_target!(|archive: &[u8]| {
    let mut pack = GzEncoder::new(Vec::new(), Compression::none());
    pack.write_all(archive).unwrap();
    let root = tempfile::tempdir().unwrap();
    let cache = Cache { directory: root.path().join("cache"), limit: 1 << 20 };
    let store = Store::at(root.path().join("images"));
    let _ = unpack(&pack.finish().unwrap()[..], &root.path().join("run"), &cache, &store);
    for entry in root.path().read_dir().unwrap() {
        let name = entry.unwrap().file_name();
        assert!(name == "run" || name == "cache" || name == "images", "{name:?} is outside");
    }
});
