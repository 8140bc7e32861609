//! A saved exact failure survives an upgrade of chaos, and reproduces from a pack on another machine.

use crate::cli_support::{Ended, Home, names, program};
use chaos_cli::exact::kernel;
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use tempfile::TempDir;

/// All nodes are killed before they fsync what they acknowledged.
const FORGETFUL: &str = "target: { name: raft, mutant: ack-before-sync }\nnodes: 3\nduration: 500ms\nswarm: false\n\
                         faults: [kill: { victims: [all], every: 200ms, lasts: 20ms }]";

const FIND: [&str; 10] = [
    "run",
    "w.yaml",
    "--exact",
    "--seed",
    "1",
    "--until-fail",
    "--no-shrink",
    "-j",
    "1",
    "--out=out",
];

/// A user with a cache of their own.
struct User {
    home: Home,
    cache: TempDir,
    kernel: Option<PathBuf>,
}

impl User {
    fn new(home: Home) -> User {
        let cache = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
        User { home, cache, kernel: kernel::find(None).ok().map(|kernel| kernel.path) }
    }

    fn start(&self, program: &Path, args: &[&str]) -> Ended {
        let mut command = Command::new(program);
        command.args(args).current_dir(self.home.path()).env("NO_COLOR", "1");
        command.env("XDG_CACHE_HOME", self.cache.path()).env_remove("CHAOS_CACHE_MB");
        command.env("CHAOS_KERNEL", self.kernel.clone().unwrap_or_default());
        command.output().unwrap().into()
    }

    fn chaos(&self, args: &[&str]) -> Ended {
        self.start(program(), args)
    }

    /// Saves a failure with other builds of chaos and of the kernel, and deletes them. Returns the run's folder.
    fn fail_before_upgrade(&mut self) -> String {
        let old = tempfile::tempdir_in("/tmp").unwrap();
        let installed = self.kernel.replace(old.path().join("linux"));
        for (from, name) in [(program(), "chaos"), (installed.as_deref().unwrap(), "linux")] {
            // A file that this process has open for writing cannot be executed by another test's child.
            let mut copy = Command::new("sh");
            copy.args(["-c", "cp \"$0\" \"$1\" && echo old >>\"$1\""]).arg(from);
            assert!(copy.arg(old.path().join(name)).status().unwrap().success());
        }
        let found = self.start(&old.path().join("chaos"), &FIND).code(1);
        self.kernel = installed;
        folder(&found)
    }

    fn read(&self, run: &str, file: &str) -> String {
        fs::read_to_string(self.home.path().join(run).join(file)).unwrap()
    }

    fn input_hashes(&self, run: &str) -> Vec<String> {
        let verdict: Value = serde_json::from_str(&self.read(run, "verdict.json")).unwrap();
        let files = verdict["exact"]["programs"].as_array().unwrap().iter();
        let mut hashes: Vec<_> = files.map(|file| file["hash"].to_string()).collect();
        hashes.sort();
        hashes
    }
}

/// That of the first failure.
fn folder(ended: &Ended) -> String {
    ended.replay().split(' ').nth(2).unwrap().to_owned()
}

#[test(slow, needs(Kernel))]
fn a_replay_uses_the_build_that_saved_the_run_until_that_is_pruned() {
    let mut user = User::new(Home::with(FORGETFUL));
    let run = user.fail_before_upgrade();
    let replay = user.chaos(&["replay", &run]).code(1);
    assert!(replay.err.contains("with the build that saved the run"), "{replay}");
    assert!(!replay.err.contains("may differ"), "{replay}");
    assert_eq!(user.input_hashes(&folder(&replay)), user.input_hashes(&run));
    for file in ["history.jsonl", "trace.jsonl"] {
        assert_eq!(user.read(&folder(&replay), file), user.read(&run, file));
    }

    let current = user.chaos(&["replay", &run, "--build", "current", "--search", "0s"]).code(1);
    assert!(current.err.contains("chaos is another build"), "{current}");
    assert_ne!(user.input_hashes(&folder(&current)), user.input_hashes(&run));

    assert!(user.chaos(&["cache"]).code(0).last_line().contains(": 4 programs"));
    assert!(user.chaos(&["cache", "--prune", "0"]).code(0).out.starts_with("deleted 4 programs"));
    for args in [&["replay", &run, "--build", "saved"][..], &["pack", &run]] {
        let refused = user.chaos(args).code(69);
        assert!(refused.err.contains("neither installed nor in the cache"), "{refused}");
    }
}

#[test(slow, needs(Kernel))]
fn a_pack_reproduces_without_the_build_or_a_kernel_but_only_with_consent() {
    let mut author = User::new(Home::with(FORGETFUL));
    let run = author.fail_before_upgrade();
    let reader = User { kernel: None, ..User::new(Home::new()) };
    let pack = reader.home.path().join("bug.chaospack");
    let packed = author.chaos(&["pack", &run, "-o", pack.to_str().unwrap()]).code(0);
    assert!(packed.out.contains("must be the same where it is replayed"), "{packed}");
    let history = author.read(&run, "history.jsonl");
    drop(author);

    let refused = reader.chaos(&["replay", "bug.chaospack"]).code(64);
    assert!(refused.err.contains("runs the programs in it"), "{refused}");
    fs::write(reader.home.path().join("cut.chaospack"), &fs::read(pack).unwrap()[..100_000])
        .unwrap();
    let damaged = reader.chaos(&["replay", "cut.chaospack", "--trust"]).code(64);
    assert!(damaged.err.contains("cannot unpack `cut.chaospack`"), "{damaged}");
    assert_eq!(names(reader.home.path()), ["bug.chaospack", "cut.chaospack"]);
    assert!(reader.chaos(&["cache"]).out.contains(": 0 programs"));

    let replay = reader.chaos(&["replay", "bug.chaospack", "--trust"]).code(1);
    assert_eq!(reader.read(&folder(&replay), "history.jsonl"), history);
}

/// The server loses its data in half of its restarts, by the guest's random numbers.
#[test(slow, needs(Kernel, Program("redis-server")))]
fn without_its_build_a_failure_is_searched_with_other_seeds() {
    let mut user = User::new(Home::with(
        "target: { run: sh start.sh, client: redis }\nnodes: 1\nrate: 100/s\nduration: 400ms\nswarm: false\n\
         faults: [kill: { every: 600m, lasts: 600m }]",
    ));
    user.home.write(
        "start.sh",
        "[ $(od -An -N1 -tu1 /dev/urandom) -lt 128 ] && rm -rf $CHAOS_DATA/*\n\
         exec redis-server --port $CHAOS_PORT --protected-mode no --dir $CHAOS_DATA --appendonly yes",
    );
    let run = user.fail_before_upgrade();
    let packed = user.chaos(&["pack", &run, "-o", "w.chaospack"]).code(0);
    assert!(packed.out.contains("\n  start.sh\n") && packed.out.contains("/redis-"), "{packed}");
    user.chaos(&["cache", "--prune", "0"]).code(0);

    // In another build the saved seed has another schedule, as another seed has in this build.
    let mut plan: Value = serde_json::from_str(&user.read(&run, "plan.json")).unwrap();
    let missed = (100..120).find_map(|seed| {
        plan["seed"] = seed.into();
        user.home.write(&format!("{run}/plan.json"), &plan.to_string());
        Some(user.chaos(&["replay", &run, "--search", "0s"]))
            .filter(|it| it.status.code() == Some(3))
    });
    let missed = missed.expect("half of the seeds are valid");
    assert!(missed.err.contains("cannot replay exactly: the build of chaos"), "{missed}");
    let found = user.chaos(&["replay", &run, "--search", "10m", "-j", "1"]).code(1);
    assert!(found.err.contains("shows the same violation"), "{found}");
    assert!(found.out.contains("✗ linearizable"), "{found}");
}

#[test]
fn only_an_exact_run_can_be_packed() {
    let user = User::new(Home::with(FORGETFUL));
    let found =
        user.chaos(&["run", "w.yaml", "--sim", "--seed", "1", "--until-fail", "--no-shrink"]);
    let refused = user.chaos(&["pack", &folder(&found)]).code(64);
    assert!(refused.err.contains("is not an exact run"), "{refused}");
    assert!(user.chaos(&["pack", "nowhere"]).code(64).err.contains("nowhere"));
}
