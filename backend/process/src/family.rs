//! Finds processes by their parents.

use crate::stat::parent;
use std::fs;
use std::path::Path;
use std::sync::LazyLock;

/// A process with its children, their children, and so on.
pub fn family(pid: i32) -> Vec<i32> {
    let tree = Tree::read();
    let mut family = vec![pid];
    let mut next = 0;
    while let Some(parent) = family.get(next) {
        family.extend(tree.children(*parent));
        next += 1;
    }
    family
}

/// The children of a process.
pub fn children(pid: i32) -> Vec<i32> {
    Tree::read().children(pid)
}

enum Tree {
    /// The kernel lists the children of each thread.
    Listed,
    /// Each process with its parent, where it does not.
    Scanned(Vec<(i32, i32)>),
}

impl Tree {
    fn read() -> Tree {
        static IS_LISTED: LazyLock<bool> =
            LazyLock::new(|| Path::new("/proc/thread-self/children").exists());
        if *IS_LISTED { Tree::Listed } else { Tree::scan() }
    }

    fn scan() -> Tree {
        let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
        let pids = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
        Tree::Scanned(pids.filter_map(|pid| Some((pid, parent(pid)?))).collect())
    }

    fn children(&self, pid: i32) -> Vec<i32> {
        let Tree::Scanned(all) = self else { return listed(pid) };
        all.iter().filter(|(_, parent)| *parent == pid).map(|(child, _)| *child).collect()
    }
}

/// Each child belongs to the thread that started it.
fn listed(pid: i32) -> Vec<i32> {
    let threads = fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
    let lists =
        threads.filter_map(|thread| fs::read_to_string(thread.path().join("children")).ok());
    let numbers = |list: String| -> Vec<i32> {
        list.split_whitespace().filter_map(|pid| pid.parse().ok()).collect()
    };
    lists.flat_map(numbers).collect()
}
