//! Finds sources in the working directory, so that reports show their text and name them as the user does.

use crate::unit::Source;
use std::cell::OnceCell;
use std::collections::{BTreeMap, VecDeque};
use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};

/// The search by content ends after this many entries, because the working directory may be a home directory.
const MAX_ENTRIES: usize = 50_000;

#[derive(Debug)]
pub(crate) struct Checkout {
    pub directory: PathBuf,
    /// Its files by name and size.
    files: OnceCell<BTreeMap<(OsString, u64), Vec<PathBuf>>>,
}

impl Default for Checkout {
    fn default() -> Checkout {
        Checkout { directory: std::env::current_dir().unwrap_or_default(), files: OnceCell::new() }
    }
}

impl Checkout {
    /// Reads a source of a program, whose image is `root`, and names it from the checkout if it is there.
    ///
    /// A program from a container or from another machine names the place of its build, so the longest end of that path
    /// counts. A bare name counts only for the project's own program. Otherwise, the only file with that name and text does.
    pub(crate) fn resolve(&self, source: &mut Source, root: &Path, program: &Path) {
        let path = PathBuf::from(&source.path);
        if source.text.is_none()
            && let Ok(inside) = path.strip_prefix("/")
        {
            source.text = read(&root.join(inside));
        }
        let trusts_name =
            source.text.is_some() || root != Path::new("/") || program.starts_with(&self.directory);
        let parts = Vec::from_iter(
            path.strip_prefix(&self.directory).or(path.strip_prefix("/")).unwrap_or(&path),
        );
        for skipped in 0..parts.len().saturating_sub(usize::from(!trusts_name)) {
            let end = PathBuf::from_iter(&parts[skipped..]);
            if let Some(text) = read(&self.directory.join(&end))
                && source.text.as_ref().is_none_or(|known| *known == text)
            {
                *source = Source { path: end.to_string_lossy().into_owned(), text: Some(text) };
                return;
            }
        }
        if let Some(copy) = source.text.as_ref().and_then(|text| self.only_copy(&path, text)) {
            source.path = copy.to_string_lossy().into_owned();
        }
    }

    fn only_copy(&self, path: &Path, text: &str) -> Option<&Path> {
        let key = (path.file_name()?.to_owned(), text.len() as u64);
        let similar = self.files.get_or_init(|| self.list()).get(&key)?;
        let mut copies = similar.iter().filter(|file| read(file).as_deref() == Some(text));
        match (copies.next(), copies.next()) {
            (Some(copy), None) => copy.strip_prefix(&self.directory).ok(),
            _ => None,
        }
    }

    /// Breadth-first, without hidden entries and symbolic links. The root of the file system is no checkout.
    fn list(&self) -> BTreeMap<(OsString, u64), Vec<PathBuf>> {
        let (mut files, mut entries) = (BTreeMap::<_, Vec<_>>::new(), 0);
        let mut directories = VecDeque::new();
        if self.directory.parent().is_some() {
            directories.push_back(self.directory.clone());
        }
        while entries < MAX_ENTRIES
            && let Some(directory) = directories.pop_front()
        {
            for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
                entries += 1;
                match entry.metadata() {
                    _ if entry.file_name().as_encoded_bytes().starts_with(b".") => {}
                    Ok(metadata) if metadata.is_dir() => directories.push_back(entry.path()),
                    Ok(metadata) if metadata.is_file() => {
                        let key = (entry.file_name(), metadata.len());
                        files.entry(key).or_default().push(entry.path());
                    }
                    _ => {}
                }
            }
        }
        files
    }
}

fn read(file: &Path) -> Option<String> {
    let bytes = file.is_file().then(|| fs::read(file).ok())??;
    Some(String::from_utf8_lossy_owned(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_of_a_container_is_named_after_its_only_copy() {
        let directory = tempfile::tempdir().unwrap();
        for (service, text) in [("orders", "a"), ("stock", "b"), ("x", "c"), ("y", "c")] {
            let folder = directory.path().join("services").join(service);
            fs::create_dir_all(&folder).unwrap();
            fs::write(folder.join("main.py"), text).unwrap();
        }
        let checkout = Checkout { directory: directory.path().to_owned(), files: OnceCell::new() };
        let names = ["a", "b", "c", "d"].map(|text| {
            let mut source = Source { path: "/app/main.py".into(), text: Some(text.into()) };
            checkout.resolve(&mut source, Path::new("/"), Path::new(""));
            source.path
        });
        let own = ["services/orders/main.py", "services/stock/main.py"];
        assert_eq!(names, [own[0], own[1], "/app/main.py", "/app/main.py"]);
    }
}
