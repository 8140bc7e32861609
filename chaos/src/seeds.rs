//! Seeds that failed before, which tests try first.

use crate::text;
use std::fs::{self, OpenOptions};
use std::io::{self, Write};

/// The file with the seeds, in the package's folder.
pub(crate) const FILE: &str = "chaos-regressions.txt";

const HEAD: &str = "# Seeds of runs that failed. Tests try them first, so keep this file.\n";

/// The seeds of one workload.
pub(crate) struct Seeds {
    name: String,
    seeds: Vec<u64>,
}

impl Seeds {
    /// None.
    pub(crate) fn none() -> Seeds {
        Seeds { name: String::new(), seeds: Vec::new() }
    }

    /// Those that are kept for a workload.
    pub(crate) fn of(name: String) -> Seeds {
        let seeds = read(&fs::read_to_string(FILE).unwrap_or_default(), &name);
        Seeds { name, seeds }
    }

    pub(crate) fn seeds(&self) -> &[u64] {
        &self.seeds
    }

    /// Keeps a seed, with a sentence that says why.
    pub(crate) fn keep(&self, seed: u64, why: &str) -> io::Result<()> {
        if self.seeds.contains(&seed) {
            return Ok(());
        }
        let mut file = OpenOptions::new().append(true).create(true).open(FILE)?;
        let head = if file.metadata()?.len() == 0 { HEAD } else { "" };
        // One write, for other tests may write at the same time.
        file.write_all(format!("{head}{}", line(&self.name, seed, why)).as_bytes())
    }
}

fn line(name: &str, seed: u64, why: &str) -> String {
    format!("{seed} {} # {}\n", text::one_line(name), text::one_line(why))
}

fn read(text: &str, name: &str) -> Vec<u64> {
    let name = text::one_line(name);
    let seed = |line: &str| {
        let (seed, rest) = line.split_once(' ')?;
        rest.strip_prefix(&*name)?.starts_with(" # ").then(|| seed.parse().ok())?
    };
    text.lines().filter_map(seed).collect()
}

#[cfg(test)]
mod tests {
    use super::{HEAD, line, read};

    #[test]
    fn each_workload_has_its_own_seeds() {
        let lines = [line("a", 7, "lost # x"), line("a b", 8, "one\ntwo"), line("a", u64::MAX, "")];
        let text = format!("{HEAD}{}nonsense\n7\n-1 a # no\n", lines.concat());
        assert_eq!(text.lines().count(), 7, "{text}");
        assert_eq!(read(&text, "a"), [7, u64::MAX]);
        assert_eq!(read(&text, "a b"), [8]);
        assert!(read(&text, "b").is_empty());
    }
}
