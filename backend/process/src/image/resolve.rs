//! Finds the image for a name: in the user's archives, by a build, in an engine's store, or in a registry.

use super::ImageError;
use super::archive::{Archive, Listed, Parts, discover};
use super::build::{Build, Job};
use super::config::{Config, Document};
use super::digest::Digest;
use super::engine::{self, Brand, Engine, Pipe};
use super::layer::Layers;
use super::reference::Reference;
use super::snapshot::stamp;
use super::squashfs::Range;
use super::store::{Partial, Store};
use serde::{Deserialize, Serialize};
use std::ffi::OsStr;
use std::fs::File;
use std::io::{self, BufWriter};
use std::path::{Path, PathBuf};

const OMITTED_LAYERS: &str = "`docker save` may omit layers with the containerd image store: update Docker, \
    install skopeo, or pass the image with `--images PATH`";
const ARCHIVE: &str = "image.tar";

/// An image that a service or role needs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Request {
    /// The value of `image:`, or the tag for a build.
    pub name: String,
    pub build: Option<Build>,
    pub pull: Pull,
    /// OCI layouts, archives, and directories with some. An image in them is used even if there is a build.
    pub search: Vec<PathBuf>,
}

/// When to pull from a registry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Pull {
    #[default]
    Missing,
    Always,
    Never,
}

/// An image in the store.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Image {
    /// The digest of its configuration.
    pub id: Digest,
    pub tree: Digest,
    pub config: Config,
}

impl Store {
    /// Finds an image, and converts it unless the store has it. Engines need the host's network and ids, so call it
    /// before entering namespaces. `progress` gets single lines, among them the output of engines.
    ///
    /// # Errors
    /// If no source has the image, a build fails, or the image is damaged or too large.
    pub fn image(&self, request: &Request, progress: &dyn Fn(&str)) -> Result<Image, ImageError> {
        self.image_with(request, &std::env::var_os("PATH").unwrap_or_default(), progress)
    }

    /// Looks for engines in `path`.
    pub(super) fn image_with(
        &self,
        request: &Request,
        path: &OsStr,
        progress: &dyn Fn(&str),
    ) -> Result<Image, ImageError> {
        let reference = Reference::parse(&request.name)?;
        Resolver { store: self, request, reference, path, progress }.resolve()
    }
}

struct Resolver<'a> {
    store: &'a Store,
    request: &'a Request,
    reference: Reference,
    path: &'a OsStr,
    progress: &'a dyn Fn(&str),
}

/// An image in the search path.
struct Found {
    path: PathBuf,
    /// If it had to be opened for the search.
    archive: Option<Archive>,
    parts: Parts,
}

impl Found {
    fn open(self, store: &Store) -> io::Result<(Archive, Parts)> {
        Ok((self.archive.map_or_else(|| Archive::open(&self.path, store), Ok)?, self.parts))
    }
}

impl Resolver<'_> {
    fn resolve(&self) -> Result<Image, ImageError> {
        let mut key = format!("name {}", self.reference.qualified());
        let image = if let Some(found) = self.search(&self.reference)? {
            let place =
                format!("cannot unpack `{}` from `{}`", self.request.name, found.path.display());
            match self.cached(&format!("id {}", found.parts.id)) {
                Some(image) => image,
                None => (found.open(self.store).map_err(ImageError::from))
                    .and_then(|(archive, parts)| self.convert(&archive, &parts))
                    .map_err(|error| error.context(place))?,
            }
        } else if let Some(build) = &self.request.build {
            let job = Job::new(build)?;
            key = format!("{key} {}", job.key());
            let what = format!("cannot build `{}` from {}", self.request.name, job.source());
            self.build(job, &key).map_err(|error| error.context(what))?
        } else {
            self.fetch(&key)?
        };
        self.store.remember(&key, &image);
        Ok(image)
    }

    fn cached(&self, key: &str) -> Option<Image> {
        self.store.recall(key).filter(|image: &Image| self.store.squashfs(&image.tree).is_ok())
    }

    fn search(&self, wanted: &Reference) -> Result<Option<Found>, ImageError> {
        let unreadable = |path: &Path, error: io::Error| {
            let usage = error.kind() != io::ErrorKind::StorageFull;
            let message = format!("cannot read images from `{}`: {error}", path.display());
            ImageError { message, usage }
        };
        let mut unusable = None;
        for top in &self.request.search {
            for path in discover(top).map_err(|error| unreadable(top, error))? {
                let (archive, all) = self.list(&path).map_err(|error| unreadable(&path, error))?;
                for listed in all.into_iter().filter(|listed| listed.matches(wanted)) {
                    match listed.parts {
                        Ok(parts) => return Ok(Some(Found { path, archive, parts })),
                        Err(why) => {
                            let (name, path) = (wanted.qualified(), path.display());
                            unusable
                                .get_or_insert(format!("cannot use `{name}` in `{path}`: {why}"));
                        }
                    }
                }
            }
        }
        unusable.map_or(Ok(None), |message| Err(ImageError::usage(message)))
    }

    /// The list of a tar file is remembered, because it may take decompressing all of it.
    fn list(&self, path: &Path) -> io::Result<(Option<Archive>, Vec<Listed>)> {
        let metadata = path.metadata()?;
        let key = metadata.is_file().then(|| format!("archive {path:?} {}", stamp(&metadata)));
        if let Some(all) = key.as_ref().and_then(|key| self.store.recall(key)) {
            return Ok((None, all));
        }
        let archive = Archive::open(path, self.store)?;
        let all = archive.list()?;
        key.inspect(|key| self.store.remember(key, &all));
        Ok((Some(archive), all))
    }

    fn convert(&self, archive: &Archive, parts: &Parts) -> Result<Image, ImageError> {
        let key = format!("id {}", parts.id);
        if let Some(image) = self.cached(&key) {
            return Ok(image);
        }
        (self.progress)(&format!("unpacking {}", self.request.name));
        let document = Document::parse(&archive.document(&parts.config, Some(&parts.id))?)?;
        let spool = self.store.anonymous_file().map_err(|error| self.unwritable(&error))?;
        let mut layers = Layers::new(&spool);
        for (index, (name, digest)) in parts.layers.iter().zip(document.layers()).enumerate() {
            let applied = archive.member(name).and_then(|layer| layers.apply(layer, digest));
            applied.map_err(|it| ImageError::from(it).context(format!("layer {}", index + 1)))?;
        }
        let contents = |&start: &u64, size| Ok(Range { file: &spool, start, size });
        let tree = self.store.add(&layers.finish()?, &self.request.name, contents)?;
        let image = Image { id: parts.id.clone(), tree, config: document.config() };
        self.store.remember(&key, &image);
        Ok(image)
    }

    fn build(&self, mut job: Job, key: &str) -> Result<Image, ImageError> {
        let mut broken = Vec::new();
        let Some(engine) = self.working(&mut broken).find(|engine| engine.has_store()) else {
            return self.without_engine(key, "docker, podman or buildah", &broken);
        };
        job.rebase(|base| {
            // The engine reports a malformed name.
            let Ok(reference) = Reference::parse(base) else { return Ok(None) };
            self.search(&reference)?.map(|found| self.import(&engine, found)).transpose()
        })?;
        let (Request { name, pull, .. }, scratch) = (self.request, self.scratch()?);
        (self.progress)(&format!("building {name} with {engine}"));
        let id = job.run(&engine, name, *pull, &scratch.path, self.progress)?;
        self.export(&engine, &id)
    }

    /// Loads a base image into an engine, under a name that hides none of the user's.
    fn import(&self, engine: &Engine, found: Found) -> Result<String, ImageError> {
        let name = format!("localhost/chaos-base:{}", found.parts.id);
        if engine.inspect(&name).is_none() {
            let ((archive, parts), scratch) = (found.open(self.store)?, self.scratch()?);
            let path = scratch.path.join(ARCHIVE);
            archive.save(&parts, &name, BufWriter::new(File::create(&path)?))?;
            engine.load(&path, self.progress)?;
        }
        Ok(name)
    }

    fn fetch(&self, key: &str) -> Result<Image, ImageError> {
        let Request { name, pull, .. } = self.request;
        let (mut broken, mut engines, mut damaged) = (Vec::new(), Vec::new(), None);
        for engine in self.working(&mut broken) {
            if let Some(id) =
                (*pull != Pull::Always).then(|| engine.find(&self.reference)).flatten()
            {
                match self.export(&engine, &id) {
                    Ok(image) => return Ok(image),
                    Err(error) => {
                        (self.progress)(&format!(
                            "{engine} cannot export {name}: {}",
                            error.message
                        ));
                        damaged.get_or_insert(error.context(format!("cannot unpack `{name}`")));
                        continue;
                    }
                }
            }
            engines.push(engine);
        }
        if let Some(error) = damaged.filter(|_| engines.is_empty() || *pull == Pull::Never) {
            return Err(error);
        }
        let cannot_pull = |error: ImageError| error.context(format!("cannot pull `{name}`"));
        let Some(engine) = engines.first() else {
            return self
                .without_engine(key, "docker, podman, buildah or skopeo", &broken)
                .map_err(cannot_pull);
        };
        // Skopeo has no store but ours.
        let pulled = format!("pulled {key}");
        match (pull, self.cached(&pulled)) {
            (Pull::Missing | Pull::Never, Some(image)) => Ok(image),
            (Pull::Never, None) => Err(ImageError::usage(format!(
                "the image `{name}` is not on this machine, and its pull policy is `never`: \
                 pull or build it, or pass it with `--images PATH`"
            ))),
            _ => self.pull(engine, &pulled).map_err(cannot_pull),
        }
    }

    fn pull(&self, engine: &Engine, key: &str) -> Result<Image, ImageError> {
        (self.progress)(&format!("pulling {} with {engine}", self.request.name));
        let scratch = self.scratch()?;
        let path = scratch.path.join(ARCHIVE);
        engine::run(engine.pull(&self.reference, &path), Pipe::None, self.progress)?;
        if !engine.has_store() {
            return self.convert_only(&path).inspect(|image| self.store.remember(key, image));
        }
        let lost =
            || ImageError::unavailable(format!("`{engine}` does not have it after the pull"));
        self.export(engine, &engine.inspect(&self.reference.qualified()).ok_or_else(lost)?)
    }

    fn export(&self, engine: &Engine, id: &Digest) -> Result<Image, ImageError> {
        let key = format!("id {id}");
        if let Some(image) = self.cached(&key) {
            return Ok(image);
        }
        (self.progress)(&format!("copying {} from {engine}", self.request.name));
        let scratch = self.scratch()?;
        let path = scratch.path.join(ARCHIVE);
        engine.save(id, &path, self.progress)?;
        let advise = |error: ImageError| match engine.brand {
            Brand::Docker => {
                ImageError { message: format!("{}. {OMITTED_LAYERS}", error.message), ..error }
            }
            _ => error,
        };
        let image = self.convert_only(&path).map_err(advise)?;
        self.store.remember(&key, &image);
        Ok(image)
    }

    /// Converts the image in an archive that an engine wrote.
    fn convert_only(&self, path: &Path) -> Result<Image, ImageError> {
        let archive = Archive::open(path, self.store)?;
        let best = archive.list()?.into_iter().map(|it| it.parts).min_by_key(Result::is_err);
        let parts =
            best.ok_or_else(|| ImageError::unavailable("the engine wrote an empty archive"))?;
        self.convert(&archive, &parts.map_err(ImageError::usage)?)
    }

    fn without_engine(
        &self,
        key: &str,
        engines: &str,
        broken: &[String],
    ) -> Result<Image, ImageError> {
        // Whoever has an engine expects a build of the present source.
        let needs_engine = self.request.build.is_some() && !broken.is_empty();
        let cached = if needs_engine { None } else { self.cached(key) };
        let Some(image) = cached else {
            let fix = if broken.is_empty() { "install" } else { "repair" };
            let broken: String = broken.iter().map(|why| format!("\n  {why}")).collect();
            return Err(ImageError::unavailable(format!(
                "this needs a working {engines}: {fix} one, or pass the image with `--images PATH`{broken}"
            )));
        };
        let (name, id) = (&self.request.name, image.id.short());
        (self.progress)(&format!(
            "no working {engines}: using the cached {name} ({id}), which may be outdated"
        ));
        Ok(image)
    }

    fn scratch(&self) -> Result<Partial, ImageError> {
        self.store.partial().map_err(|error| self.unwritable(&error))
    }

    fn unwritable(&self, error: &io::Error) -> ImageError {
        let store = self.store.path().display();
        ImageError::unavailable(format!(
            "cannot write to `{store}` ({error}): set XDG_CACHE_HOME to another directory"
        ))
    }

    /// The installed engines that work. `broken` gets the reasons of the others.
    fn working(&self, broken: &mut Vec<String>) -> impl Iterator<Item = Engine> {
        Engine::installed(self.path)
            .filter_map(|engine| engine.probe().map_err(|why| broken.push(why)).ok())
    }
}
