//! Names of images, normalized as Docker does: `redis` is `docker.io/library/redis:latest`.

use super::digest::Digest;
use super::{invalid, shown};
use std::io;

const HUB: &str = "docker.io";
/// Podman and Buildah put this before the names of local builds.
const LOCAL: &str = "localhost";

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Reference {
    registry: String,
    /// Without Docker Hub's `library/`.
    repository: String,
    tag: String,
    pub(super) digest: Option<Digest>,
}

impl Reference {
    /// Only accepts text that no program takes for an option.
    pub(super) fn parse(text: &str) -> io::Result<Reference> {
        let malformed = || {
            let (text, form) = (shown(text.as_bytes()), "[REGISTRY/]NAME[:TAG][@sha256:DIGEST]");
            invalid(format!(
                "`{text}` is not the name of an image: expected {form}, with NAME in lowercase"
            ))
        };
        let (name, digest) = match text.split_once('@') {
            Some((name, digest)) => (name, Some(digest.parse().map_err(|_| malformed())?)),
            None => (text, None),
        };
        let (name, tag) =
            name.rsplit_once(':').filter(|it| !it.1.contains('/')).unwrap_or((name, "latest"));
        let is_host = |first: &str| first == LOCAL || first.contains(['.', ':']);
        let (registry, repository) =
            name.split_once('/').filter(|it| is_host(it.0)).unwrap_or((HUB, name));
        let is_word = |word: &str, others: &str| {
            word.starts_with(|c: char| c.is_ascii_alphanumeric() || c == '_')
                && word.chars().all(|c| c.is_ascii_alphanumeric() || others.contains(c))
        };
        if !is_word(registry, ".-:")
            || !is_word(tag, "._-")
            || !repository.split('/').all(|part| is_word(part, "._-"))
            || repository.contains(char::is_uppercase)
        {
            return Err(malformed());
        }
        let registry = if registry == "index.docker.io" { HUB } else { registry };
        let official = repository.strip_prefix("library/").filter(|_| registry == HUB);
        let repository = official.unwrap_or(repository).to_owned();
        Ok(Reference { registry: registry.to_owned(), repository, tag: tag.to_owned(), digest })
    }

    /// Whether both have the same name and tag.
    pub(super) fn is_named(&self, other: &Reference) -> bool {
        let is_default = |it: &Reference| [HUB, LOCAL].contains(&&*it.registry);
        (self.registry == other.registry || is_default(self) && is_default(other))
            && (&self.repository, &self.tag) == (&other.repository, &other.tag)
    }

    /// The full name, which no engine expands by rules of its own. A digest takes the place of the tag.
    pub(super) fn qualified(&self) -> String {
        let is_official = self.registry == HUB && !self.repository.contains('/');
        self.below(&format!("{}{}", self.registry, if is_official { "/library" } else { "" }))
    }

    /// The name that Podman and Buildah give to a local build with this tag, if it differs.
    pub(super) fn local(&self) -> Option<String> {
        (self.registry == HUB).then(|| self.below(LOCAL))
    }

    fn below(&self, prefix: &str) -> String {
        match &self.digest {
            Some(digest) => format!("{prefix}/{}@sha256:{digest}", self.repository),
            None => format!("{prefix}/{}:{}", self.repository, self.tag),
        }
    }

    /// Docker allows plain HTTP for such a registry.
    pub(super) fn is_on_loopback(&self) -> bool {
        let Some((host, _port)) = self.registry.split_once(':') else { return false };
        host == LOCAL || host.parse().is_ok_and(|address: std::net::Ipv4Addr| address.is_loopback())
    }
}
