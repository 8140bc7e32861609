//! Tests of the store through its API. Engines are mocks, and nothing is pulled.

mod engines;
mod layers;
mod sources;
mod store;

use super::{Digest, Image, ImageError, Request, Store};
use crate::Ids;
use serde_json::{Value, json};
use std::cell::RefCell;
use std::fs;
use std::path::{Path, PathBuf};
use tar::{EntryType, Header};
use tempfile::TempDir;

const MTIME: u64 = 1_700_000_000;

/// A tar file from lines as `ls` prints them: `dir/`, `file = text`, `symlink -> target`, `hard => target`, `fifo|`,
/// `device#`. A line may start with `MODE UID:GID `. Paths are stored as they are.
fn tar(lines: &[&str]) -> Vec<u8> {
    let pattern = r"(?s)^(?:(\d+) (\d+):(\d+) )?(.*?)(?:( = | -> | => |\||#)(.*))?$";
    let pattern = regex_lite::Regex::new(pattern).unwrap();
    let mut builder = tar::Builder::new(Vec::new());
    for line in lines {
        let parts = pattern.captures(line).unwrap();
        let part = |index, default| parts.get(index).map_or(default, |it| it.as_str());
        let mut header = Header::new_gnu();
        header.as_old_mut().name[..parts[4].len()].copy_from_slice(parts[4].as_bytes());
        header.set_mode(u32::from_str_radix(part(1, "755"), 8).unwrap());
        header.set_uid(part(2, "0").parse().unwrap());
        header.set_gid(part(3, "0").parse().unwrap());
        header.set_mtime(MTIME);
        header.set_entry_type(match part(5, "") {
            " -> " => EntryType::Symlink,
            " => " => EntryType::Link,
            "|" => EntryType::Fifo,
            "#" => EntryType::Char,
            _ if line.ends_with('/') => EntryType::Directory,
            _ => EntryType::Regular,
        });
        let mut content = part(6, "");
        if part(5, "").contains('>') {
            header.set_link_name_literal(std::mem::take(&mut content)).unwrap();
        }
        header.set_size(content.len() as u64);
        header.set_cksum();
        builder.append(&header, content.as_bytes()).unwrap();
    }
    builder.into_inner().unwrap()
}

/// The lines of [`tar`] for a directory, without modes and hard links.
fn listing(root: &Path) -> Vec<String> {
    let (mut lines, mut pending) = (Vec::new(), vec![root.to_owned()]);
    while let Some(directory) = pending.pop() {
        for entry in fs::read_dir(directory).unwrap() {
            let path = entry.unwrap().path();
            let name = path.strip_prefix(root).unwrap().display().to_string();
            lines.push(match path.symlink_metadata().unwrap().file_type() {
                it if it.is_symlink() => {
                    format!("{name} -> {}", path.read_link().unwrap().display())
                }
                it if it.is_file() => format!("{name} = {}", fs::read_to_string(&path).unwrap()),
                it if it.is_dir() => {
                    pending.push(path);
                    format!("{name}/")
                }
                _ => format!("{name}|"),
            });
        }
    }
    lines.sort();
    lines
}

fn configuration(layers: &[Vec<u8>], config: &Value) -> Value {
    let digests: Vec<String> =
        layers.iter().map(|it| format!("sha256:{}", Digest::of(it))).collect();
    json!({ "os": "linux", "config": config, "rootfs": { "diff_ids": digests } })
}

/// What `docker save` writes.
fn docker_archive(name: &str, layers: &[Vec<u8>], config: &Value) -> Vec<u8> {
    let names: Vec<String> = (0..layers.len()).map(|index| format!("{index}/layer.tar")).collect();
    let manifest = json!([{ "Config": "config.json", "RepoTags": [name], "Layers": names }]);
    let (config, manifest) = (configuration(layers, config).to_string(), manifest.to_string());
    let documents = [("config.json", config.as_bytes()), ("manifest.json", manifest.as_bytes())];
    let mut builder = tar::Builder::new(Vec::new());
    for (name, bytes) in names.iter().zip(layers).map(|(a, b)| (&a[..], &b[..])).chain(documents) {
        let mut header = Header::new_gnu();
        header.set_size(bytes.len() as u64);
        builder.append_data(&mut header, name, bytes).unwrap();
    }
    builder.into_inner().unwrap()
}

struct Fixture {
    root: TempDir,
    store: Store,
    progress: RefCell<Vec<String>>,
}

impl Fixture {
    fn new() -> Fixture {
        let root = tempfile::tempdir().unwrap();
        Fixture { store: Store::at(root.path().join("cache")), root, progress: RefCell::default() }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.root.path().join(name)
    }

    fn write(&self, name: &str, bytes: impl AsRef<[u8]>) -> PathBuf {
        let path = self.path(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, bytes).unwrap();
        path
    }

    /// Only the engines in `bin` are installed.
    fn image(&self, request: &Request) -> Result<Image, ImageError> {
        self.progress.take();
        let progress = |line: &str| self.progress.borrow_mut().push(line.to_owned());
        self.store.image_with(request, self.path("bin").as_os_str(), &progress)
    }

    fn search(&self, name: &str, path: &str) -> Result<Image, ImageError> {
        let search = vec![self.path(path)];
        self.image(&Request { name: name.to_owned(), search, ..Request::default() })
    }

    fn flatten(&self, layers: &[Vec<u8>]) -> Result<Digest, ImageError> {
        let _ = fs::remove_dir_all(self.path("cache/memos"));
        self.write("app.tar", docker_archive("app", layers, &Value::Null));
        self.search("app", "app.tar").map(|image| image.tree)
    }

    fn directory(&self, tree: &Digest) -> PathBuf {
        self.store.directory(tree, Ids::Single).unwrap()
    }

    fn files(&self, tree: &Digest) -> Vec<String> {
        listing(&self.directory(tree))
    }
}

#[track_caller]
fn assert_error<T: std::fmt::Debug>(result: Result<T, ImageError>, is_usage: bool, text: &str) {
    let error = result.unwrap_err();
    assert!(error.to_string().contains(text), "{error}");
    assert_eq!(error.is_usage(), is_usage, "{error}");
}

/// Seeded, and without files of regressions.
fn seeded(cases: u32) -> proptest::test_runner::Config {
    let rng_seed = proptest::test_runner::RngSeed::Fixed(1);
    proptest::test_runner::Config {
        cases,
        rng_seed,
        failure_persistence: None,
        ..Default::default()
    }
}
