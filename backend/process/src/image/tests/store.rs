//! Snapshots, blobs and eviction.

use super::{Fixture, assert_error};
use crate::image::{Content, Digest, Entry};
use std::fs::{self, File};
use std::io::ErrorKind;
use std::os::unix::fs::{MetadataExt, symlink};
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::time::SystemTime;

fn entry(path: &str, content: Content) -> Entry {
    Entry { path: path.to_owned(), content, owner: (0, 0), mode: None }
}

fn text(fixture: &Fixture, text: &str) -> Digest {
    fixture.store.snapshot(&[entry("file", Content::Bytes(text.into()))], &[]).unwrap()
}

fn age(path: &Path) {
    File::open(path).unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
}

#[test]
fn a_snapshot_changes_only_with_its_files() {
    let fixture = Fixture::new();
    let source = fixture.write("project/src/main", "one");
    fixture.write("project/reports/run", "1");
    symlink("/etc/passwd", fixture.path("project/inner")).unwrap();
    symlink("project", fixture.path("top")).unwrap();
    let _socket = UnixListener::bind(fixture.path("project/socket")).unwrap();
    let secret = Entry { mode: Some(0o400), ..entry("/run/secret", Content::Bytes(b"key".into())) };
    let entries = [entry("app", Content::Path(fixture.path("top"))), secret];
    let snapshot = || fixture.store.snapshot(&entries, &[fixture.path("top/reports")]).unwrap();

    let tree = snapshot();
    let files = [
        "app/",
        "app/inner -> /etc/passwd",
        "app/src/",
        "app/src/main = one",
        "run/",
        "run/secret = key",
    ];
    assert_eq!(fixture.files(&tree), files);
    assert_eq!(
        fixture.directory(&tree).join("run/secret").metadata().unwrap().mode() & 0o777,
        0o400
    );

    let stamp = || {
        crate::image::snapshot::stamp(&fixture.store.squashfs(&tree).unwrap().metadata().unwrap())
    };
    let before = stamp();
    fixture.write("project/reports/next", "2");
    age(&fixture.path("project/src"));
    assert_eq!((snapshot(), stamp()), (tree.clone(), before));

    let modified = source.metadata().unwrap().modified().unwrap();
    fs::write(&source, "two").unwrap();
    File::open(&source).unwrap().set_modified(modified).unwrap();
    assert_eq!(fixture.store.read(&snapshot(), "app/src/main").unwrap().unwrap(), b"two");
}

#[test]
fn a_huge_or_missing_directory_is_refused_by_name() {
    let fixture = Fixture::new();
    File::create(fixture.write("data/sparse", "")).unwrap().set_len(3 << 30).unwrap();
    let snapshot =
        |name| fixture.store.snapshot(&[entry("a", Content::Path(fixture.path(name)))], &[]);
    assert_error(snapshot("data"), true, "/data`: the mounted files exceed the limit of 2 GiB");
    assert_error(snapshot("absent"), true, "/absent`: No such file");
}

#[test]
fn blobs_are_verified_and_the_store_is_private() {
    let fixture = Fixture::new();
    let digest = fixture.store.add_blob(b"abc").unwrap();
    assert_eq!(digest.short(), "ba7816bf8f01");
    assert_eq!(fixture.store.path().metadata().unwrap().mode() & 0o777, 0o700);
    fixture.write(&format!("cache/blobs/{digest}"), "abd");
    assert_eq!(fixture.store.blob(&digest).unwrap_err().kind(), ErrorKind::InvalidData);
    fixture.store.add_blob(b"abc").unwrap();
    assert_eq!(fixture.store.blob(&digest).unwrap(), b"abc");
    assert_eq!(fixture.store.squashfs(&digest).unwrap_err().kind(), ErrorKind::NotFound);
}

#[test]
fn concurrent_users_get_the_same_directory() {
    let fixture = Fixture::new();
    let (store, entries) = (&fixture.store, [entry("a/b", Content::Bytes(b"c".into()))]);
    let extract = || {
        let tree = store.snapshot(&entries, &[]).unwrap();
        let directory = store.directory(&tree, crate::Ids::Single).unwrap();
        (super::listing(&directory), directory)
    };
    let all = std::thread::scope(|scope| {
        [(); 4].map(|()| scope.spawn(extract)).map(|it| it.join().unwrap())
    });
    assert!(all.iter().all(|found| found.0 == ["a/", "a/b = c"] && found.1 == all[0].1), "{all:?}");
}

#[test]
fn eviction_spares_what_may_be_in_use() {
    let mut fixture = Fixture::new();
    let [old, used, _new] = ["old", "used", "new"].map(|it| text(&fixture, it));
    let (running, abandoned) =
        (fixture.store.partial().unwrap(), fixture.path("cache/partial/killed"));
    fixture.write("cache/partial/killed/squashfs", "half");
    [&running.path, &abandoned].into_iter().for_each(|path| age(path));
    [&old, &used].iter().for_each(|tree| age(&fixture.path(&format!("cache/trees/{tree}"))));
    fixture.store.squashfs(&used).unwrap();

    fixture.store.limit = 0;
    text(&fixture, "newest");
    assert_eq!([&old, &used].map(|tree| fixture.store.squashfs(tree).is_ok()), [false, true]);
    assert_eq!([&running.path, &abandoned].map(|path| path.exists()), [true, false]);
    assert_eq!(fixture.store.prune(0).unwrap().len(), 3);
    assert_eq!(fixture.files(&text(&fixture, "old")), ["file = old"]);
}
