//! The index of a file tree in memory: names and attributes, and where each file's contents are.

use super::{invalid, shown};
use std::collections::BTreeMap;
use std::io;

/// Files, directories and links in all layers of an image.
pub(super) const MAX_ENTRIES: usize = 1_000_000;
/// Uncompressed bytes in all layers of an image.
pub(super) const MAX_BYTES: u64 = 16 << 30;
/// Leaves room in `PATH_MAX` for the path of the cache.
pub(super) const MAX_PATH: usize = 3_072;
const MAX_NAME: usize = 255;
const MAX_TARGET: usize = 4_095;
/// Symbolic links in one path, as in Linux.
const MAX_LINKS: usize = 40;

/// An index into a tree's inodes. The names of a hard-linked file have the same one.
pub(super) type Id = usize;
pub(super) const ROOT: Id = 0;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Attributes {
    /// Permissions with the setuid, setgid and sticky bits.
    pub(super) mode: u16,
    pub(super) uid: u32,
    pub(super) gid: u32,
    /// Seconds since 1970.
    pub(super) mtime: u32,
}

impl Attributes {
    /// Those of a directory that only occurs in the paths of other entries.
    pub(super) const IMPLIED: Attributes = Attributes { mode: 0o755, uid: 0, gid: 0, mtime: 0 };
}

/// `D` locates the contents of a file.
#[derive(Debug)]
pub(super) enum Kind<D> {
    Directory(BTreeMap<Vec<u8>, Id>),
    File { size: u64, data: D },
    Symlink(Vec<u8>),
    Fifo,
}

impl<D> Kind<D> {
    pub(super) fn directory() -> Kind<D> {
        Kind::Directory(BTreeMap::new())
    }

    pub(super) fn is_directory(&self) -> bool {
        matches!(self, Kind::Directory(_))
    }
}

#[derive(Debug)]
pub(super) struct Inode<D> {
    pub(super) attributes: Attributes,
    pub(super) kind: Kind<D>,
}

/// Names are valid file names, and each directory has one parent. Removed inodes stay, but are unreachable.
#[derive(Debug)]
pub(super) struct Tree<D> {
    inodes: Vec<Inode<D>>,
}

/// One name of an inode.
pub(super) struct Link<'a> {
    pub(super) parent: Id,
    pub(super) name: &'a [u8],
    pub(super) id: Id,
}

impl<D> Tree<D> {
    pub(super) fn new(root: Attributes) -> Tree<D> {
        Tree { inodes: vec![Inode { attributes: root, kind: Kind::directory() }] }
    }

    /// An upper bound of the ids.
    pub(super) fn len(&self) -> usize {
        self.inodes.len()
    }

    pub(super) fn inode(&self, id: Id) -> &Inode<D> {
        &self.inodes[id]
    }

    pub(super) fn child(&self, parent: Id, name: &[u8]) -> Option<Id> {
        match &self.inodes[parent].kind {
            Kind::Directory(children) => children.get(name).copied(),
            _ => None,
        }
    }

    /// Removes the entries of a directory that `name` selects, or all.
    pub(super) fn remove(&mut self, parent: Id, name: Option<&[u8]>) {
        match (&mut self.inodes[parent].kind, name) {
            (Kind::Directory(children), Some(name)) => drop(children.remove(name)),
            (Kind::Directory(children), None) => children.clear(),
            _ => {}
        }
    }

    /// Adds a new inode, in place of whatever has that name.
    pub(super) fn create(&mut self, parent: Id, name: &[u8], inode: Inode<D>) -> io::Result<Id> {
        if self.inodes.len() > MAX_ENTRIES {
            return Err(too_many_entries());
        }
        if let Kind::Symlink(target) = &inode.kind
            && (!(1..=MAX_TARGET).contains(&target.len()) || target.contains(&0))
        {
            return Err(invalid("the target of the symbolic link is invalid"));
        }
        self.inodes.push(inode);
        let id = self.inodes.len() - 1;
        self.attach(parent, name, id).map(|()| id)
    }

    /// Adds a hard link.
    pub(super) fn link(&mut self, parent: Id, name: &[u8], id: Id) -> io::Result<()> {
        if self.inodes[id].kind.is_directory() {
            return Err(invalid("it is a hard link to a directory"));
        }
        self.attach(parent, name, id)
    }

    fn attach(&mut self, parent: Id, name: &[u8], id: Id) -> io::Result<()> {
        let is_special = matches!(name, b"" | b"." | b"..");
        if is_special || name.len() > MAX_NAME || name.contains(&b'/') || name.contains(&0) {
            return Err(invalid(format!("`{}` is not a valid file name", shown(name))));
        }
        let Kind::Directory(children) = &mut self.inodes[parent].kind else {
            return Err(invalid("its parent is not a directory"));
        };
        children.insert(name.to_vec(), id);
        Ok(())
    }

    /// Puts an inode at a path. A directory keeps the entries of a directory that is there.
    pub(super) fn insert(&mut self, path: &[u8], inode: Inode<D>) -> io::Result<Id> {
        let (parent, name) = split(path);
        let parent = self.make_directories(parent)?;
        let old = if name.is_empty() { Some(parent) } else { self.child(parent, name) };
        match old {
            Some(old) if inode.kind.is_directory() && self.inodes[old].kind.is_directory() => {
                self.inodes[old].attributes = inode.attributes;
                Ok(old)
            }
            _ => self.create(parent, name, inode),
        }
    }

    /// Follows symbolic links.
    pub(super) fn find(&self, path: &[u8]) -> io::Result<Option<Id>> {
        resolve(ROOT, path, |parent, name| Ok(self.child(parent, name).map(|id| self.step(id))))
    }

    /// Like `mkdir -p`.
    pub(super) fn make_directories(&mut self, path: &[u8]) -> io::Result<Id> {
        let found = resolve(ROOT, path, |parent, name| {
            let implied = Inode { attributes: Attributes::IMPLIED, kind: Kind::directory() };
            let id = match self.child(parent, name) {
                Some(id) => id,
                None => self.create(parent, name, implied)?,
            };
            Ok(Some(self.step(id)))
        })?;
        Ok(found.expect("what is missing was created"))
    }

    fn step(&self, id: Id) -> Step<Id> {
        match &self.inodes[id].kind {
            Kind::Symlink(target) => Step::Follow(target.clone()),
            _ => Step::Enter(id),
        }
    }

    /// All reachable names, breadth first and sorted within each directory.
    pub(super) fn links(&self) -> io::Result<Vec<Link<'_>>> {
        let mut links = Vec::new();
        let mut directories = std::collections::VecDeque::from([(ROOT, 0)]);
        while let Some((parent, length)) = directories.pop_front() {
            let Kind::Directory(children) = &self.inodes[parent].kind else { continue };
            for (name, &id) in children {
                let length = length + 1 + name.len();
                if length > MAX_PATH {
                    let name = shown(name);
                    return Err(invalid(format!("the path of `{name}` exceeds {MAX_PATH} bytes")));
                }
                links.push(Link { parent, name, id });
                directories.push_back((id, length));
            }
        }
        Ok(links)
    }
}

pub(super) fn too_many_entries() -> io::Error {
    invalid(format!("it has more than {MAX_ENTRIES} files, which is the limit"))
}

pub(super) fn too_many_bytes() -> io::Error {
    invalid(format!("it is larger than {} GiB unpacked, which is the limit", MAX_BYTES >> 30))
}

/// A relative path without `.`, `..` and empty components. `..` stops at the root.
pub(super) fn clean(path: &[u8]) -> Vec<u8> {
    let mut names = Vec::new();
    for name in path.split(|&byte| byte == b'/') {
        match name {
            b"" | b"." => {}
            b".." => drop(names.pop()),
            _ => names.push(name),
        }
    }
    names.join(&b'/')
}

/// The parent and the last name of a clean path.
pub(super) fn split(path: &[u8]) -> (&[u8], &[u8]) {
    match path.iter().rposition(|&byte| byte == b'/') {
        Some(slash) => (&path[..slash], &path[slash + 1..]),
        None => (b"", path),
    }
}

/// What a name in a directory stands for.
pub(super) enum Step<N> {
    Enter(N),
    Follow(Vec<u8>),
}

/// Resolves a path as the kernel does for a process whose root directory is `root`.
pub(super) fn resolve<N: Copy>(
    root: N,
    path: &[u8],
    mut look_up: impl FnMut(N, &[u8]) -> io::Result<Option<Step<N>>>,
) -> io::Result<Option<N>> {
    let reversed =
        |path: &[u8]| path.rsplit(|&byte| byte == b'/').map(<[u8]>::to_vec).collect::<Vec<_>>();
    let (mut pending, mut entered, mut links) = (reversed(path), Vec::new(), 0);
    while let Some(name) = pending.pop() {
        match &name[..] {
            b"" | b"." => {}
            b".." => drop(entered.pop()),
            _ => match look_up(entered.last().copied().unwrap_or(root), &name)? {
                None => return Ok(None),
                Some(Step::Enter(node)) => entered.push(node),
                Some(Step::Follow(_)) if links == MAX_LINKS => {
                    return Err(invalid("too many levels of symbolic links"));
                }
                Some(Step::Follow(target)) => {
                    links += 1;
                    if target.starts_with(b"/") {
                        entered.clear();
                    }
                    pending.extend(reversed(&target));
                }
            },
        }
    }
    Ok(Some(entered.pop().unwrap_or(root)))
}
