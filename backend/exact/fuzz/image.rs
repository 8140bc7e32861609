//! The input is read as a tree from a pack, and as the only layer of an image. It always has the right digest.

#![no_main]

use chaos_backend_process::Ids;
use chaos_backend_process::image::{Digest, Request, Store};
use std::fs;

libfuzzer_sys::fuzz_target!(|input: &[u8]| {
    let root = tempfile::tempdir().unwrap();
    let (store, archive) = (Store::at(root.path().join("cache")), root.path().join("archive"));
    let digest = Digest::of(input);
    fs::create_dir(&archive).unwrap();
    fs::write(archive.join("layer"), input).unwrap();
    fs::write(archive.join("config"), format!(r#"{{"rootfs":{{"diff_ids":["{digest}"]}}}}"#))
        .unwrap();
    let manifest = r#"[{"Config":"config","RepoTags":["app"],"Layers":["layer"]}]"#;
    fs::write(archive.join("manifest.json"), manifest).unwrap();

    let request = Request { name: "app".to_owned(), search: vec![archive], ..Request::default() };
    let converted = store.image(&request, &|_| {}).ok().map(|image| image.tree);
    let added = store.add_tree(input, &digest).ok().map(|()| digest);
    for tree in converted.iter().chain(&added) {
        let _ = store.read(tree, "/etc/passwd");
        let _ = store.directory(tree, Ids::Single);
    }
    assert_eq!(root.path().read_dir().unwrap().count(), 2, "something is outside");
    store.prune(0).unwrap();
});
