//! The command that repeats a run, as it is printed for the user's shell.

use super::machine::MachineOptions;
use super::options::WorldOptions;
use crate::shell::quoted;
use std::fmt;
use std::path::Path;

/// `chaos replay`, its arguments quoted for a POSIX shell.
#[derive(Clone, Copy, Debug)]
pub struct ReplayCommand<'a> {
    /// A run's folder, a plan or a workload.
    pub what: &'a Path,
    /// `mutant`, `seed` and `node_args` are set only if `what` is a workload, because a saved plan contains them.
    pub mutant: Option<&'a str>,
    pub seed: Option<u64>,
    /// The seed of the cluster's startup, if a deterministic run started from the snapshot of a run with another seed.
    pub boot: Option<u64>,
    pub machine: Option<&'a MachineOptions>,
    pub node_args: &'a [String],
    pub world: &'a WorldOptions,
}

impl<'a> ReplayCommand<'a> {
    /// Repeats the run that is saved in a folder.
    pub fn of_folder(folder: &'a Path, world: &'a WorldOptions) -> ReplayCommand<'a> {
        ReplayCommand {
            what: folder,
            mutant: None,
            seed: None,
            boot: None,
            machine: None,
            node_args: &[],
            world,
        }
    }
}

impl fmt::Display for ReplayCommand<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "chaos replay {}", quoted(&self.what.to_string_lossy()))?;
        if let Some(mutant) = self.mutant {
            write!(f, " --mutant {}", quoted(mutant))?;
        }
        write!(f, "{}", self.world)?;
        if let Some(seed) = self.seed {
            write!(f, " --seed {seed}")?;
        }
        if let Some(boot) = self.boot {
            write!(f, " --boot {boot}")?;
        }
        self.machine.iter().try_for_each(|machine| machine.fmt(f))?;
        if !self.node_args.is_empty() {
            f.write_str(" --")?;
        }
        self.node_args.iter().try_for_each(|word| write!(f, " {}", quoted(word)))
    }
}

#[cfg(test)]
mod tests {
    use super::{ReplayCommand, quoted};
    use crate::campaign::options::{IsolationOption, WorldOptions};
    use std::path::Path;

    #[test]
    fn words_are_quoted_for_a_shell() {
        assert_eq!(quoted("reports/raft-kv.1"), "reports/raft-kv.1");
        assert_eq!(quoted("my runs"), "'my runs'");
        assert_eq!(quoted("it's; rm -rf *"), r"'it'\''s; rm -rf *'");
        assert_eq!(quoted(""), "''");
    }

    #[test]
    fn the_command_names_everything_that_differs_from_the_defaults() {
        let isolation = IsolationOption::Loopback;
        let world =
            WorldOptions { isolation, data_dir: Some("my disk".into()), ..WorldOptions::default() };
        let command = ReplayCommand {
            what: Path::new("w.yaml"),
            mutant: Some("no-dedupe"),
            seed: Some(7),
            boot: Some(6),
            machine: None,
            node_args: &["--level".to_owned(), "very high".to_owned()],
            world: &world,
        };
        let expected = "chaos replay w.yaml --mutant no-dedupe --isolation loopback \
                        --data-dir 'my disk' --seed 7 --boot 6 -- --level 'very high'";
        assert_eq!(command.to_string(), expected);
    }
}
