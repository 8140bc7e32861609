//! How layers become a tree.

use super::{Fixture, MTIME, assert_error, listing, seeded, tar};
use crate::image::Digest;
use crate::image::layer::Layers;
use crate::image::squashfs::{self, Range, Reader};
use flate2::write::GzEncoder;
use proptest::prelude::*;
use ruzstd::encoding::{CompressionLevel, compress_to_vec};
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::MetadataExt;

fn flat(layers: &[&[&str]]) -> Vec<String> {
    let fixture = Fixture::new();
    let layers: Vec<_> = layers.iter().map(|lines| tar(lines)).collect();
    fixture.files(&fixture.flatten(&layers).unwrap())
}

#[test]
fn whiteouts_delete_only_from_lower_layers() {
    let lower = ["a/old = 1", "a/deep/old = 1", "b/gone/x = 1", "b/kept = 1", "c = 1"];
    let upper = ["a/new = 2", "a/.wh..wh..opq", "b/.wh.gone", "c = 2", ".wh.c", "no/.wh.thing"];
    assert_eq!(flat(&[&lower, &upper]), ["a/", "a/new = 2", "b/", "b/kept = 1", "c = 2"]);
}

#[test]
fn an_entry_replaces_one_of_another_kind() {
    let lower = ["a/x = 1", "b = 1", "c -> d", "d/x = 1", "e = 1"];
    let upper = ["a = 2", "b/", "c/", "c/.wh..wh..opq", "c/y = 2", "e#", "f => e", "g|"];
    assert_eq!(flat(&[&lower, &upper]), ["a = 2", "b/", "c/", "c/y = 2", "d/", "d/x = 1", "g|"]);
}

#[test]
fn paths_and_links_stay_inside_the_root() {
    let fixture = Fixture::new();
    let outside = fixture.write("outside/file", "intact");
    let outside = outside.parent().unwrap();
    let link = format!("out -> {}", outside.display());
    let lower = tar(&[&link, "up -> ../../../../..", "../../a = 1", "/b = 2"]);
    let upper = tar(&["out/file = 3", "out/.wh..wh..opq", "up/c = 4", "d => ../up/b"]);
    let tree = fixture.flatten(&[lower, upper]).unwrap();
    let files = fixture.files(&tree);
    let inside = format!("{}/file = 3", &outside.to_str().unwrap()[1..]);
    for line in ["a = 1", "b = 2", "c = 4", "d = 2", &inside] {
        assert!(files.iter().any(|file| file == line), "{line}: {files:?}");
    }
    assert_eq!(listing(outside), ["file = intact"]);
    assert_eq!(fixture.store.read(&tree, "/up/out/file").unwrap().unwrap(), b"3");
    assert_eq!(fixture.store.read(&tree, "/out").unwrap(), None);
    assert_eq!(fixture.store.read(&tree, "/a/b").unwrap(), None);
}

#[test]
fn hard_links_share_one_copy_and_outlive_the_original() {
    let fixture = Fixture::new();
    let program = format!("4711 0:0 program = {}", "x".repeat(100_000));
    let lower = tar(&[&program, "a => program", "1777 0:0 tmp/"]);
    let tree = fixture.flatten(&[lower, tar(&["b => a", "program = new"])]).unwrap();
    assert!(fixture.store.squashfs(&tree).unwrap().metadata().unwrap().len() < 110_000);
    let stat = |name| fixture.directory(&tree).join(name).metadata().unwrap();
    assert_eq!((stat("a").ino(), stat("a").nlink()), (stat("b").ino(), 2));
    assert_eq!((stat("b").len(), stat("program").len()), (100_000, 3));
    assert_eq!((stat("a").mode() & 0o7777, stat("tmp").mode() & 0o7777), (0o4711, 0o1777));
    assert_eq!([stat("a").mtime(), stat("tmp").mtime()], [MTIME as i64; 2]);
}

#[test]
fn invalid_layers_are_refused_with_the_path() {
    let refused =
        |lines: &[&str], text| assert_error(Fixture::new().flatten(&[tar(lines)]), true, text);
    refused(&["a => b"], "layer 1: `/a`: it links to `b`, which is not in the image");
    refused(&["a/", "b => a"], "`/b`: it is a hard link to a directory");
    refused(&["a = 1", "a/b = 2"], "`/a/b`: its parent is not a directory");
    refused(&["a -> b", "b -> a", "a/c = 1"], "too many levels of symbolic links");
    refused(&[". = 1"], "not a valid file name");
}

#[test]
fn limits_refuse_before_the_contents_are_read() {
    for (kind, text) in [
        (tar::EntryType::Regular, "larger than 16 GiB"),
        (tar::EntryType::GNULongName, "a tar header or the padding is too large"),
    ] {
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(kind);
        header.set_size(17 << 30);
        header.set_cksum();
        let endless = io::Read::chain(&header.as_bytes()[..], io::repeat(b'a'));
        let spool = tempfile::tempfile().unwrap();
        let error = Layers::new(&spool).apply(endless, &Digest::of(b"")).unwrap_err();
        assert!(error.to_string().contains(text), "{error}");
    }
}

#[test]
fn compressed_layers_are_verified_by_their_plain_digest() {
    let plain = tar(&[&format!("a = {}", "abc".repeat(100_000))]);
    let halves = <[&[u8]; 2]>::from(plain.split_at(1_000));
    let gzip = halves.map(|half| {
        let mut encoder = GzEncoder::new(Vec::new(), flate2::Compression::fast());
        encoder.write_all(half).unwrap();
        encoder.finish().unwrap()
    });
    let skippable = [0x50, 0x2a, 0x4d, 0x18, 1, 0, 0, 0, 9];
    let zstd = halves.map(|half| compress_to_vec(half, CompressionLevel::Fastest));
    let spool = tempfile::tempfile().unwrap();
    let apply = |layer: &[u8], digest| Layers::new(&spool).apply(layer, &digest);
    for layer in [gzip.concat(), zstd.join(&skippable[..]), plain.clone()] {
        apply(&layer, Digest::of(&plain)).unwrap();
        assert!(apply(&layer, Digest::of(b"")).unwrap_err().to_string().contains("damaged"));
        assert!(apply(&layer[..layer.len() - 20], Digest::of(&plain)).is_err());
    }
}

/// The squashfs file of some layers, without a store.
fn squash(layers: &[Vec<u8>]) -> io::Result<Vec<u8>> {
    let (spool, mut bytes) = (tempfile::tempfile()?, Vec::new());
    let mut flat = Layers::new(&spool);
    layers.iter().try_for_each(|layer| flat.apply(&layer[..], &Digest::of(layer)))?;
    squashfs::write(&flat.finish()?, &mut bytes, |&start, size| {
        Ok(Range { file: &spool, start, size })
    })?;
    Ok(bytes)
}

/// Reads a squashfs file, and writes its tree again.
fn rewrite(bytes: &[u8]) -> io::Result<Vec<u8>> {
    let (mut file, mut again): (File, _) = (tempfile::tempfile()?, Vec::new());
    file.write_all(bytes)?;
    let tree = Reader::new(&file)?.tree()?;
    squashfs::write(&tree, &mut again, |&start, size| Ok(Range { file: &file, start, size }))?;
    Ok(again)
}

#[test]
fn the_bytes_depend_only_on_the_tree() {
    let one = squash(&[tar(&["640 5:6 b = 2", "a/", "a/x = 1", "c -> a"])]).unwrap();
    let layers =
        [tar(&["c -> a", "a/x = 1", "z = secret"]), tar(&["a/", "640 5:6 b = 2", ".wh.z"])];
    assert_eq!(squash(&layers).unwrap(), one);
    assert_eq!(one.len(), 4_096);
}

#[test]
fn a_strangers_tree_cannot_name_a_path_or_a_file_twice() {
    let fixture = Fixture::new();
    let good = squash(&[tar(&["aaaa -> ..", "bbbb/file = 1"])]).unwrap();
    let at = good.windows(4).position(|name| name == b"bbbb").unwrap();
    for (name, text) in [(b"../x", "not a valid file name"), (b"aaaa", "damaged")] {
        let bad = [&good[..at], name, &good[at + 4..]].concat();
        let error = fixture.store.add_tree(&bad[..], &Digest::of(&bad)).unwrap_err();
        assert!(error.to_string().contains(text), "{error}");
    }
    let error = fixture.store.add_tree(&good[..], &Digest::of(b"")).unwrap_err();
    assert!(error.to_string().contains("another digest"), "{error}");
    assert!(fixture.store.trees().unwrap().is_empty());
    assert_eq!(fs::read_dir(fixture.path("cache/partial")).unwrap().count(), 0);

    fixture.store.add_tree(&good[..], &Digest::of(&good)).unwrap();
    assert_eq!(fixture.files(&Digest::of(&good)), ["aaaa -> ..", "bbbb/", "bbbb/file = 1"]);
}

fn any_layers() -> impl Strategy<Value = Vec<Vec<u8>>> {
    let line = r"(/|\.\./)?([abc]/){0,2}([d-g] = x{0,9}|[abc]/|[a-g] -> /?(\.\./)?[abc]|[hi] => d|\.wh\.[a-d]|\.wh\.\.wh\.\.opq|j\|)";
    let layer = prop::collection::vec(line, 0..6).prop_map(|lines| {
        tar(&["d = 1"].into_iter().chain(lines.iter().map(|it| &**it)).collect::<Vec<_>>())
    });
    prop::collection::vec(layer, 1..4)
}

proptest! {
    #![proptest_config(seeded(64))]

    #[test]
    fn a_tree_survives_its_file_and_damage_never_panics(
        layers in any_layers(),
        damage in prop::collection::vec((0..600_usize, any::<u8>()), 1..4),
    ) {
        let bytes = squash(&layers);
        prop_assume!(bytes.is_ok());
        let (mut bytes, mut layers) = (bytes?, layers);
        prop_assert_eq!(&rewrite(&bytes)?, &bytes);
        for (at, byte) in damage {
            (bytes[at], layers[0][at]) = (byte, byte);
        }
        for accepted in [rewrite(&bytes), squash(&layers)].into_iter().flatten() {
            prop_assert_eq!(&rewrite(&accepted)?, &accepted);
        }
    }
}
