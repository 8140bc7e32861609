//! Reads OCI image layouts and the archives of `docker save`, as directories or tar files.

use super::config::{Document, Platform};
use super::digest::Digest;
use super::layer::{BUFFER, MAX_HEADERS, Metered, decompress, is_compressed};
use super::reference::Reference;
use super::squashfs::MAX_SIZE;
use super::store::Store;
use super::tree::{self, MAX_ENTRIES};
use super::{invalid, shown};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufWriter, Read, Seek, SeekFrom, Take, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

const OCI_INDEX: &str = "index.json";
const DOCKER_MANIFEST: &str = "manifest.json";
const SUFFIXES: [&str; 5] = [".tar", ".tar.gz", ".tgz", ".tar.zst", ".oci"];
const MAX_JSON: u64 = 16 << 20;
/// Of indexes in indexes, and of links in a tar file.
const MAX_NESTING: usize = 8;

pub(super) struct Archive {
    path: PathBuf,
    /// Of a tar file.
    members: Option<(File, BTreeMap<Vec<u8>, Member>)>,
}

enum Member {
    File { start: u64, size: u64 },
    Link(Vec<u8>),
}

/// An image in an archive.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Listed {
    pub(super) names: Vec<String>,
    /// Of its manifest, and of the indexes that lead there.
    digests: Vec<Digest>,
    /// An image that cannot be used is only an error when it is requested.
    pub(super) parts: Result<Parts, String>,
}

/// The names of an image's files in the archive.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Parts {
    pub(super) id: Digest,
    pub(super) config: String,
    pub(super) layers: Vec<String>,
}

/// An OCI index or manifest.
#[derive(Deserialize)]
struct Manifest {
    manifests: Option<Vec<Descriptor>>,
    config: Option<Descriptor>,
    layers: Option<Vec<Descriptor>>,
}

#[derive(Deserialize)]
struct Descriptor {
    digest: Digest,
    platform: Option<Platform>,
    annotations: Option<BTreeMap<String, String>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct DockerImage {
    config: String,
    repo_tags: Option<Vec<String>>,
    layers: Option<Vec<String>>,
}

impl Listed {
    pub(super) fn matches(&self, wanted: &Reference) -> bool {
        match &wanted.digest {
            Some(digest) => self.digests.contains(digest),
            None => {
                self.names.iter().flat_map(|it| Reference::parse(it)).any(|it| it.is_named(wanted))
            }
        }
    }
}

/// The archive at a path, or those directly in that directory.
pub(super) fn discover(path: &Path) -> io::Result<Vec<PathBuf>> {
    let is_layout =
        |path: &Path| [OCI_INDEX, DOCKER_MANIFEST].iter().any(|it| path.join(it).is_file());
    if !path.metadata()?.is_dir() || is_layout(path) {
        return Ok(vec![path.to_owned()]);
    }
    let is_tar = |path: &Path| SUFFIXES.iter().any(|it| path.to_string_lossy().ends_with(it));
    let mut found: Vec<PathBuf> = fs::read_dir(path)?.flatten().map(|entry| entry.path()).collect();
    found.retain(|path| path.join("oci-layout").is_file() || path.is_file() && is_tar(path));
    found.sort();
    Ok(found)
}

impl Archive {
    /// A compressed tar file is decompressed into a temporary file of the store.
    pub(super) fn open(path: &Path, store: &Store) -> io::Result<Archive> {
        if path.is_dir() {
            return Ok(Archive { path: path.to_owned(), members: None });
        }
        let mut file = open_regular(path)?;
        let mut start = [0; 4];
        if file.read_exact_at(&mut start, 0).is_ok() && is_compressed(&start) {
            let mut plain = BufWriter::with_capacity(BUFFER, store.anonymous_file()?);
            if io::copy(&mut decompress(file)?.take(MAX_SIZE), &mut plain)? == MAX_SIZE {
                return Err(tree::too_many_bytes());
            }
            plain.rewind()?;
            file = plain.into_inner()?;
        }
        let members = members(&file).map_err(|error| match error.kind() {
            io::ErrorKind::Other => invalid("it is not a tar file, or it is damaged"),
            _ => error,
        })?;
        Ok(Archive { path: path.to_owned(), members: Some((file, members)) })
    }

    /// Only the most recently opened member of a tar file can be read.
    pub(super) fn member(&self, name: &str) -> io::Result<Take<File>> {
        let missing = || {
            let message = format!("`{}` is missing", shown(name.as_bytes()));
            io::Error::new(io::ErrorKind::NotFound, message)
        };
        let mut name = tree::clean(name.as_bytes());
        let Some((file, members)) = &self.members else {
            let file = match open_regular(&self.path.join(&*String::from_utf8_lossy(&name))) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => return Err(missing()),
                file => file?,
            };
            let size = file.metadata()?.len();
            return Ok(file.take(size));
        };
        for _ in 0..MAX_NESTING {
            match members.get(&name).ok_or_else(missing)? {
                Member::Link(target) => name.clone_from(target),
                Member::File { start, size } => {
                    let mut file = file.try_clone()?;
                    file.seek(SeekFrom::Start(*start))?;
                    return Ok(file.take(*size));
                }
            }
        }
        Err(missing())
    }

    /// A JSON file, which must have the `expected` digest.
    pub(super) fn document(&self, name: &str, expected: Option<&Digest>) -> io::Result<Vec<u8>> {
        let (mut member, name) = (self.member(name)?, shown(name.as_bytes()));
        if member.limit() > MAX_JSON {
            return Err(invalid(format!("`{name}` exceeds {} MiB", MAX_JSON >> 20)));
        }
        let mut bytes = Vec::new();
        member.read_to_end(&mut bytes)?;
        if expected.is_some_and(|expected| *expected != Digest::of(&bytes)) {
            return Err(invalid(format!("`{name}` is damaged: it has another digest")));
        }
        Ok(bytes)
    }

    fn json<T: DeserializeOwned>(&self, name: &str, expected: Option<&Digest>) -> io::Result<T> {
        serde_json::from_slice(&self.document(name, expected)?)
            .map_err(|error| invalid(format!("`{name}` is invalid: {error}")))
    }

    /// All images. Docker's newer archives list each in both formats.
    pub(super) fn list(&self) -> io::Result<Vec<Listed>> {
        let has = |name| !self.member(name).is_err_and(|it| it.kind() == io::ErrorKind::NotFound);
        if !has(OCI_INDEX) && !has(DOCKER_MANIFEST) {
            return Err(invalid(format!(
                "it has no `{OCI_INDEX}` or `{DOCKER_MANIFEST}`: create it with `docker save`"
            )));
        }
        let mut all = Vec::new();
        if has(OCI_INDEX) {
            for top in self.json::<Manifest>(OCI_INDEX, None)?.manifests.unwrap_or_default() {
                let (names, mut digests) = (self.names(&top), Vec::new());
                let parts = self.descend(top.digest, &mut digests).map_err(|it| it.to_string());
                all.push(Listed { names, digests, parts });
            }
        }
        if has(DOCKER_MANIFEST) {
            for image in self.json::<Vec<DockerImage>>(DOCKER_MANIFEST, None)? {
                let named =
                    Path::new(&image.config).file_stem().and_then(|it| it.to_str()?.parse().ok());
                let parts =
                    self.parts(image.config, named.as_ref(), image.layers.unwrap_or_default());
                let (names, parts) =
                    (image.repo_tags.unwrap_or_default(), parts.map_err(|it| it.to_string()));
                all.push(Listed { names, digests: Vec::new(), parts });
            }
        }
        Ok(all)
    }

    /// `ref.name` is a full name or only a tag. `skopeo copy … oci:redis:7` leaves the rest to the file's name.
    fn names(&self, image: &Descriptor) -> Vec<String> {
        let annotation = |key: &str| image.annotations.as_ref()?.get(key).cloned();
        if let Some(name) = annotation("io.containerd.image.name") {
            return vec![name];
        }
        let file = self.path.file_name().unwrap_or_default().to_string_lossy();
        let stem = SUFFIXES.iter().find_map(|it| file.strip_suffix(it)).unwrap_or(&file);
        match annotation("org.opencontainers.image.ref.name") {
            Some(name) if name.contains([':', '/']) => vec![name],
            Some(tag) => vec![format!("{stem}:{tag}"), tag],
            None => vec![stem.to_owned()],
        }
    }

    /// Follows indexes to the manifest for this machine.
    fn descend(&self, mut digest: Digest, digests: &mut Vec<Digest>) -> io::Result<Parts> {
        let blob = |digest: &Digest| format!("blobs/sha256/{digest}");
        while digests.len() < MAX_NESTING {
            digests.push(digest.clone());
            let manifest: Manifest = self.json(&blob(&digest), Some(&digest))?;
            if let Some(Descriptor { digest: id, .. }) = manifest.config {
                let layers = manifest.layers.iter().flatten().map(|it| blob(&it.digest)).collect();
                return self.parts(blob(&id), Some(&id), layers);
            }
            let all = manifest.manifests.unwrap_or_default();
            let native = all.iter().find(|it| it.platform.as_ref().is_none_or(Platform::is_native));
            let platforms = all.iter().filter_map(|it| it.platform.as_ref());
            digest = native.ok_or_else(|| foreign(platforms))?.digest.clone();
        }
        Err(invalid("its indexes are nested too deeply"))
    }

    fn parts(&self, config: String, id: Option<&Digest>, layers: Vec<String>) -> io::Result<Parts> {
        let json = self.document(&config, id)?;
        let document = Document::parse(&json)?;
        if !document.platform.is_native() {
            return Err(foreign([&document.platform]));
        }
        if document.layers().len() != layers.len() {
            return Err(invalid("its manifest and its configuration list different layers"));
        }
        Ok(Parts { id: Digest::of(&json), config, layers })
    }

    /// Writes one image as `docker save` does.
    pub(super) fn save(&self, parts: &Parts, name: &str, out: impl Write) -> io::Result<()> {
        let mut out = tar::Builder::new(out);
        let mut append = |name: &str, size, content: &mut dyn Read| {
            let mut header = tar::Header::new_gnu();
            header.set_mode(0o644);
            header.set_size(size);
            out.append_data(&mut header, name, content)
        };
        let config = format!("{}.json", parts.id);
        let layers: Vec<String> = (0..parts.layers.len()).map(|it| format!("{it}.tar")).collect();
        for (from, to) in parts.layers.iter().zip(&layers).chain([(&parts.config, &config)]) {
            let mut member = self.member(from)?;
            append(to, member.limit(), &mut member)?;
        }
        let manifest =
            serde_json::json!([{"Config": config, "RepoTags": [name], "Layers": layers}]);
        let manifest = manifest.to_string();
        append(DOCKER_MANIFEST, manifest.len() as u64, &mut manifest.as_bytes())?;
        out.into_inner()?.flush()
    }
}

fn foreign<'a>(platforms: impl IntoIterator<Item = &'a Platform>) -> io::Error {
    let found = platforms.into_iter().map(Platform::name).collect::<Vec<_>>().join(", ");
    let native = Platform::native_architecture();
    invalid(format!("it is for `{found}`, and this machine needs `linux/{native}`"))
}

/// Opening a FIFO would block.
fn open_regular(path: &Path) -> io::Result<File> {
    if !path.metadata()?.is_file() {
        return Err(invalid(format!("`{}` is not a regular file", path.display())));
    }
    File::open(path)
}

fn members(file: &File) -> io::Result<BTreeMap<Vec<u8>, Member>> {
    let mut members = BTreeMap::new();
    let allowance = &Cell::new(MAX_HEADERS);
    for entry in tar::Archive::new(Metered { stream: file, allowance }).entries_with_seek()? {
        allowance.set(MAX_HEADERS);
        let entry = entry?;
        let path = tree::clean(&entry.path_bytes());
        let member = match entry.link_name_bytes() {
            Some(target) if entry.header().entry_type().is_symlink() => {
                Member::Link(tree::clean(&[tree::split(&path).0, &target].join(&b'/')))
            }
            Some(target) => Member::Link(tree::clean(&target)),
            None => Member::File { start: entry.raw_file_position(), size: entry.size() },
        };
        members.insert(path, member);
        if members.len() > MAX_ENTRIES {
            return Err(tree::too_many_entries());
        }
    }
    Ok(members)
}
