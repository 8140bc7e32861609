//! A pack: one file with a saved exact run and the [build](super::builds) that saved it.
//!
//! It is a gzipped tar archive of regular files, in this order:
//!
//! ```text
//! format              `chaos pack 1`
//! run/host-files.txt  the other files that the guest opened, which the pack does not contain
//! run/…               the run's folder
//! manifest            that of its containers, if it lacks the secrets of the environment
//! blobs/…, trees/…    any other manifest and the images of its containers, by their digests
//! chaos, linux        the build
//! ```
//!
//! Anyone may have written a pack. Only these names are unpacked, and sizes are checked before anything is read.

use super::builds::{Build, Cache, Part};
use chaos_backend_process::container::Manifest;
use chaos_backend_process::image::{Digest, Store};
use chaos_plan::plan::MOST_NODES;
use chaos_property::{Exactness, ProgramFile};
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use serde::Deserialize;
use std::fs::{self, File};
use std::io::{self, BufReader, Read, Write};
use std::path::Path;
use tar::{Archive, Builder, EntryType, Header};

/// The extension of its file.
pub const EXTENSION: &str = "chaospack";
/// The list of the files that must match, in the unpacked folder.
pub const HOST_FILES: &str = "host-files.txt";

const FORMAT: (&str, &str) = ("format", "chaos pack 1\n");
const MANIFEST: &str = "manifest";
/// The most bytes that a pack unpacks to.
const MAX_SIZE: u64 = 16 << 30;
/// The most bytes of a blob, which is read into memory.
const MAX_BLOB: u64 = 256 << 20;
/// The most bytes after the last file. tar pads an archive to a block of 10 KiB.
const MAX_PADDING: u64 = 1 << 20;

/// The files that a run's folder may have.
fn run_files() -> Vec<String> {
    let own = ["plan.json", "verdict.json", "report.html"].map(str::to_owned);
    let lines = ["history", "faults", "trace", "messages"].map(|name| format!("{name}.jsonl"));
    let logs = |node| ["stderr", "notes"].map(|name| format!("nodes/n{node}/{name}.log"));
    own.into_iter().chain(lines).chain((1..=MOST_NODES).flat_map(logs)).collect()
}

/// Packs the folder of a run, with the containers that it pins.
///
/// # Errors
/// If a file cannot be read or written, or the pack would be too large to unpack.
pub fn write(
    to: impl Write,
    run: &Path,
    build: &Build,
    host: &[ProgramFile],
    pinned: Option<(&Store, &str)>,
) -> io::Result<()> {
    let mut archive = Builder::new(GzEncoder::new(to, Compression::new(3)));
    let mut room = MAX_SIZE;
    let mut append = |name: &str, size: u64, content: &mut dyn Read| {
        room = room.checked_sub(size).ok_or_else(too_large)?;
        let mut header = Header::new_ustar();
        header.set_size(size);
        header.set_mode(0o644);
        archive.append_data(&mut header, name, content.take(size))
    };
    let line = |file: &ProgramFile| format!("{} {:>10} {:?}\n", file.hash, file.size, file.path);
    let (list, name) = (host.iter().map(line).collect::<String>(), format!("run/{HOST_FILES}"));
    for (name, text) in [FORMAT, (&name, &list)] {
        append(name, text.len() as u64, &mut text.as_bytes())?;
    }
    // A link in a folder from somebody else could lead to a private file.
    let run = run.canonicalize()?;
    let files = run_files().into_iter().map(|name| (format!("run/{name}"), run.join(name)));
    let files =
        files.filter(|(_, path)| path.is_file() && path.canonicalize().is_ok_and(|it| it == *path));
    let programs = Part::ALL.map(|part| part.file_name().to_owned());
    let programs = programs.into_iter().zip([build.chaos.clone(), build.kernel.clone()]);
    let mut trees = Vec::new();
    if let Some((store, pinned)) = pinned {
        let (manifest, own) = (Manifest::load(store, pinned)?, Manifest::digest(pinned)?);
        let is_whole = manifest.from_environment.is_empty();
        if !is_whole {
            let packed = manifest.to_packed()?;
            append(MANIFEST, packed.len() as u64, &mut &packed[..])?;
        }
        for digest in manifest.support.values().chain(is_whole.then_some(&own)) {
            let blob = store.blob(digest)?;
            append(&format!("blobs/{digest}"), blob.len() as u64, &mut &blob[..])?;
        }
        for tree in manifest.trees() {
            trees.push((format!("trees/{tree}"), store.squashfs(tree)?));
        }
    }
    for (name, path) in files.chain(trees).chain(programs) {
        let mut file = File::open(path)?;
        append(&name, file.metadata()?.len(), &mut file)?;
    }
    archive.into_inner()?.finish()?.flush()
}

/// Writes the run of a pack into an empty folder, and adds its build and its images to the caches. It runs nothing.
///
/// # Errors
/// If the pack is malformed or damaged, or a file cannot be written.
pub fn unpack(pack: impl Read, folder: &Path, cache: &Cache, store: &Store) -> io::Result<()> {
    let mut archive = Archive::new(GzDecoder::new(pack));
    // Without `raw`, extended headers of any size would be read into memory.
    let mut entries = archive.entries()?.raw(true);
    check_format(entries.next().and_then(Result::ok))?;
    let (mut room, mut programs, mut pinned) = (MAX_SIZE, Vec::new(), None);
    let mut expected = [run_files(), vec![HOST_FILES.to_owned()]].concat();
    for entry in entries {
        let mut entry = entry?;
        let name = String::from_utf8_lossy(&entry.path_bytes()).into_owned();
        room = room.checked_sub(entry.size()).ok_or_else(too_large)?;
        let is_file = entry.header().entry_type() == EntryType::Regular;
        let of_run = expected.iter().position(|it| name.strip_prefix("run/") == Some(it));
        let digest = |prefix| name.strip_prefix(prefix)?.parse::<Digest>().ok().filter(|_| is_file);
        if let Some(tree) = digest("trees/") {
            store.add_tree(entry, &tree)?;
            continue;
        } else if name == MANIFEST && is_file && entry.size() <= MAX_BLOB {
            let mut packed = Vec::new();
            entry.read_to_end(&mut packed)?;
            pinned = Some(store.add_blob(&serde_json::to_vec(&Manifest::from_packed(&packed)?)?)?);
            continue;
        } else if let Some(blob) = digest("blobs/").filter(|_| entry.size() <= MAX_BLOB) {
            let mut bytes = Vec::new();
            entry.read_to_end(&mut bytes)?;
            if store.add_blob(&bytes)? != blob {
                return Err(invalid(format!("`{name}` is damaged")));
            }
            continue;
        }
        match (of_run, Part::ALL.get(programs.len())) {
            (Some(index), _) if is_file => {
                let path = folder.join(expected.swap_remove(index));
                path.parent().map_or(Ok(()), fs::create_dir_all)?;
                io::copy(&mut entry, &mut File::create_new(path)?)?;
            }
            (None, Some(part)) if is_file && name == part.file_name() => {
                programs.push(cache.add(*part, entry, &inputs(folder)?.programs)?);
            }
            _ => return Err(invalid(format!("unexpected entry `{name}`"))),
        }
    }
    if let Some(part) = Part::ALL.get(programs.len()) {
        return Err(invalid(format!("`{}` is missing", part.file_name())));
    }
    // The checksum comes last.
    if io::copy(&mut archive.into_inner().take(MAX_PADDING), &mut io::sink())? == MAX_PADDING {
        return Err(invalid("unexpected data after the last file".to_owned()));
    }
    if let Some(pinned) = pinned {
        repin(&folder.join("plan.json"), &pinned)?;
    }
    cache.prune(cache.limit, &programs).map(drop)
}

/// With other secrets, a manifest has another digest. Only that is edited, because the plan may be of a newer chaos.
fn repin(plan: &Path, pinned: &Digest) -> io::Result<()> {
    let text = fs::read_to_string(plan)?;
    match serde_json::from_str::<serde_json::Value>(&text)?["target"]["server"]["pinned"].as_str() {
        Some(old) => fs::write(plan, text.replace(old, &pinned.to_string())),
        None => Err(invalid("`run/plan.json` has no containers".to_owned())),
    }
}

fn check_format(first: Option<tar::Entry<'_, impl Read>>) -> io::Result<()> {
    let Some(entry) = first.filter(|entry| *entry.path_bytes() == *FORMAT.0.as_bytes()) else {
        return Err(invalid("`chaos pack` did not write this file".to_owned()));
    };
    let mut format = String::new();
    entry.take(64).read_to_string(&mut format)?;
    match format == FORMAT.1 {
        true => Ok(()),
        false => Err(invalid(format!("its format `{}` needs a newer chaos", format.trim()))),
    }
}

/// Only this key is read, so that the run may come from a newer chaos.
fn inputs(folder: &Path) -> io::Result<Exactness> {
    #[derive(Deserialize)]
    struct Verdict {
        exact: Exactness,
    }
    let file = File::open(folder.join("verdict.json"));
    let file = file.map_err(|_| invalid("`run/verdict.json` is missing".to_owned()))?;
    let verdict = serde_json::from_reader::<_, Verdict>(BufReader::new(file.take(64 << 20)));
    Ok(verdict.map_err(|error| invalid(format!("`run/verdict.json`: {error}")))?.exact)
}

fn invalid(reason: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reason)
}

fn too_large() -> io::Error {
    invalid(format!("a pack holds at most {} GiB", MAX_SIZE >> 30))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::inventory::describe;
    use chaos_property::Repeat;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;
    use std::os::unix::fs::symlink;
    use tempfile::TempDir;

    const LOG: &str = "nodes/n2/stderr.log";

    /// A run in `run`, and its build.
    fn saved() -> (TempDir, Build) {
        let root = tempfile::tempdir().unwrap();
        let put = |name: &str, content: &str| {
            let path = root.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(&path, content).unwrap();
            path
        };
        let (chaos, kernel) = (put("chaos", &"c".repeat(999)), put("linux", &"k".repeat(999)));
        let programs = vec![describe(&chaos).unwrap(), describe(&kernel).unwrap()];
        let exact = Exactness { repeat: Repeat::Alike, kernel: "7".to_owned(), programs };
        put("run/verdict.json", &serde_json::json!({ "exact": exact }).to_string());
        put(&format!("run/{LOG}"), "started");
        (root, Build { chaos, kernel })
    }

    fn packed(root: &TempDir, build: &Build) -> Vec<u8> {
        let mut bytes = Vec::new();
        write(&mut bytes, &root.path().join("run"), build, &[], None).unwrap();
        bytes
    }

    /// Into `out` and `cache`.
    fn unpacked(pack: &[u8]) -> io::Result<TempDir> {
        let root = tempfile::tempdir().unwrap();
        let cache = Cache { directory: root.path().join("cache"), limit: 0 };
        unpack(pack, &root.path().join("out"), &cache, &Store::at(root.path().join("images")))
            .map(|()| root)
    }

    /// A pack whose second entry has this header and no content.
    fn with_entry(name: &str, kind: EntryType, size: u64) -> Vec<u8> {
        let mut archive = Builder::new(GzEncoder::new(Vec::new(), Compression::fast()));
        let mut header = Header::new_ustar();
        header.set_size(FORMAT.1.len() as u64);
        archive.append_data(&mut header, FORMAT.0, FORMAT.1.as_bytes()).unwrap();
        let mut header = Header::new_ustar();
        header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
        header.set_entry_type(kind);
        header.set_size(size);
        header.set_cksum();
        archive.append(&header, io::empty()).unwrap();
        archive.into_inner().unwrap().finish().unwrap()
    }

    #[test]
    fn a_pack_has_the_run_and_its_build_but_no_linked_or_unknown_file() {
        let (root, build) = saved();
        fs::write(root.path().join("run/private"), "secret").unwrap();
        symlink("private", root.path().join("run/report.html")).unwrap();
        let pack = packed(&root, &build);
        assert_eq!(pack, packed(&root, &build), "the same run gives the same bytes");
        let to = unpacked(&pack).unwrap();
        assert_eq!(fs::read_to_string(to.path().join("out").join(LOG)).unwrap(), "started");
        assert_eq!(fs::read_dir(to.path().join("cache")).unwrap().count(), 2);
        assert!(["out/private", "out/report.html"].iter().all(|it| !to.path().join(it).exists()));
    }

    #[test]
    fn only_known_regular_files_of_bounded_size_are_unpacked() {
        for (name, kind, size, reason) in [
            ("run/../escaped", EntryType::Regular, 0, "unexpected entry"),
            ("/run/plan.json", EntryType::Regular, 0, "unexpected entry"),
            ("run/nodes/n26/notes.log", EntryType::Regular, 0, "unexpected entry"),
            ("trees/../escaped", EntryType::Regular, 0, "unexpected entry"),
            (&format!("blobs/{}", "0".repeat(64)), EntryType::Regular, 0, "is damaged"),
            ("run/plan.json", EntryType::Symlink, 0, "unexpected entry"),
            ("run/plan.json", EntryType::Link, 0, "unexpected entry"),
            ("././@LongLink", EntryType::GNULongName, 1 << 30, "unexpected entry"),
            ("run/plan.json", EntryType::Regular, MAX_SIZE + 1, "at most 16 GiB"),
            ("run/plan.json", EntryType::Regular, 0, "`chaos` is missing"),
            ("chaos", EntryType::Regular, 0, "`run/verdict.json` is missing"),
        ] {
            let error = unpacked(&with_entry(name, kind, size)).unwrap_err().to_string();
            assert!(error.contains(reason), "{name}: {error}");
        }
        assert!(unpacked(b"plain text").unwrap_err().to_string().contains("did not write"));
    }

    #[test]
    fn a_program_that_the_run_did_not_use_is_refused() {
        let (root, build) = saved();
        fs::write(&build.chaos, "another program").unwrap();
        let error = unpacked(&packed(&root, &build)).unwrap_err();
        assert_eq!(error.to_string(), "`chaos` is not the program that the run used");
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 64, rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn damage_is_an_error_or_harmless(at: prop::sample::Index, bit in 0..8_u8, truncates: bool) {
            let (root, build) = saved();
            let mut pack = packed(&root, &build);
            let at = at.index(pack.len());
            if truncates { pack.truncate(at) } else { pack[at] ^= 1 << bit }
            // The checksum does not cover the time in the gzip header.
            if let Ok(to) = unpacked(&pack) {
                prop_assert!(!truncates);
                prop_assert_eq!(fs::read(to.path().join("out").join(LOG)).unwrap(), b"started");
            }
        }
    }
}
