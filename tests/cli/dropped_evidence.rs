//! Dropped evidence is never a pass: damaged files, and files that cannot be written.

use crate::cli_support::{Ended, Home, program, says};
use chaos_node::Rng;
use serde_json::Value;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Of the seeds from 25 to 27, only 26 is violated.
const VOTES: &str = "target: { name: raft, mutant: double-vote }
nodes: 3\nclients: 1\nrate: 10/s\nduration: 2s\nfaults: [kill: {}, partition: {}]";
const CAMPAIGN: &str = "run w.yaml --sim -n 3 --seed 25 -j 1";

fn chaos(home: &Home, line: &str) -> Ended {
    home.chaos(&Vec::from_iter(line.split(' ')))
}

/// A folder with the violated campaign `stored`.
fn violated(flags: &str) -> Home {
    let home = Home::with(VOTES);
    chaos(&home, &format!("{CAMPAIGN}{flags}")).code(1);
    fs::rename(home.campaign("reports"), home.path().join("stored")).unwrap();
    home
}

#[test]
fn a_campaign_that_has_lost_its_violated_run_is_refused() {
    let home = violated(" --no-shrink");
    let journal = home.read("stored/runs.jsonl");
    let lines = Vec::from_iter(journal.split_inclusive('\n'));
    for (damaged, said) in [
        (lines[0].to_owned(), "runs. Restore"),
        (lines[0].to_owned() + &lines[1].replacen('{', "x", 1) + lines[2], "line 2 is damaged"),
        (journal.replace("\"w\",\"seed\":26", "\"v\",\"seed\":26"), "line 2 is damaged"),
        (
            lines[0].to_owned() + &lines[0].replace("\"seed\":25", "\"seed\":26") + lines[2],
            "violated runs",
        ),
    ] {
        home.write("stored/runs.jsonl", &damaged);
        for line in ["merge stored", "run --resume stored"] {
            let ended = chaos(&home, line).code(64);
            let error = Vec::from_iter(ended.err.split_whitespace()).join(" ");
            assert!(
                error.contains("stored/runs.jsonl: has only") && error.contains(said),
                "{ended}"
            );
        }
    }
}

#[derive(Clone, Copy, Debug)]
enum Damage {
    Delete,
    Empty,
    Truncate,
    KeepFirstLines,
    FlipBits,
    DropLine,
    DuplicateLine,
}

impl Damage {
    const ALL: [Damage; 7] = [
        Damage::Delete,
        Damage::Empty,
        Damage::Truncate,
        Damage::KeepFirstLines,
        Damage::FlipBits,
        Damage::DropLine,
        Damage::DuplicateLine,
    ];

    fn apply(self, file: &Path, rng: &mut Rng) {
        let mut bytes = fs::read(file).unwrap();
        let mut lines = Vec::from_iter(bytes.split_inclusive(|byte| *byte == b'\n'));
        let mut below = |bound: usize| rng.below(bound.max(1) as u64) as usize;
        let line = below(lines.len());
        match self {
            Damage::Delete => return fs::remove_file(file).unwrap(),
            _ if bytes.is_empty() => {}
            Damage::Empty => bytes.clear(),
            Damage::Truncate => bytes.truncate(below(bytes.len())),
            Damage::KeepFirstLines => bytes = lines[..line].concat(),
            Damage::FlipBits => {
                for _ in 0..=below(2) {
                    let place = below(bytes.len());
                    bytes[place] ^= 1 << below(8);
                }
            }
            Damage::DropLine => {
                lines.remove(line);
                bytes = lines.concat();
            }
            Damage::DuplicateLine => {
                lines.insert(line, lines[line]);
                bytes = lines.concat();
            }
        }
        fs::write(file, bytes).unwrap();
    }
}

fn files_below(folder: &Path) -> Vec<PathBuf> {
    let mut entries = Vec::from_iter(fs::read_dir(folder).unwrap().map(|own| own.unwrap().path()));
    entries.sort();
    let files = |path: PathBuf| if path.is_dir() { files_below(&path) } else { vec![path] };
    entries.into_iter().flat_map(files).collect()
}

/// The commands that give a verdict on the part of the campaign `copy` which has this file.
fn commands_for(file: &Path) -> Vec<String> {
    let verify = "replay copy/runs/26/shrunk --verify --no-shrink".to_owned();
    let runs = ["runs/26/shrunk", "runs/26"];
    match runs.into_iter().find(|run| file.starts_with(run)) {
        Some(run) => vec![format!("check copy/{run}"), format!("replay copy/{run}"), verify],
        None => vec!["merge copy".to_owned(), verify, "run --resume copy".to_owned()],
    }
}

/// Each round damages each file in each way. For a longer test: `CHAOS_DAMAGE_ROUNDS=50 cargo test --test cli no_damage -- --ignored`.
#[test(slow)]
fn no_damage_lets_a_violated_campaign_pass() {
    let rounds = std::env::var("CHAOS_DAMAGE_ROUNDS").map_or(1, |text| text.parse().unwrap());
    let home = violated("");
    let (stored, copy) = (home.path().join("stored"), home.path().join("copy"));
    // With other measured times, a seed would damage other bytes.
    let mut campaign: Value = serde_json::from_str(&home.read("stored/campaign.json")).unwrap();
    for time in ["elapsed", "tester_cpu", "node_cpu"] {
        campaign["end"][time] = 1.into();
    }
    home.write("stored/campaign.json", &format!("{campaign:#}\n"));
    let mut files = files_below(&stored);
    // The logs of the other nodes are read by the same code.
    files.retain(|file| !file.iter().any(|part| part == "n2" || part == "n3"));
    assert!(files.iter().any(|file| file.ends_with("shrunk/finding.json")), "{files:?}");
    for seed in 0..rounds {
        let mut rng = Rng::new(seed);
        for file in files.iter().map(|file| file.strip_prefix(&stored).unwrap()) {
            for damage in Damage::ALL {
                let copied = Command::new("cp").arg("-r").args([&stored, &copy]).status();
                assert!(copied.unwrap().success());
                damage.apply(&copy.join(file), &mut rng);
                for line in commands_for(file) {
                    let ended = chaos(&home, &line);
                    assert!(
                        matches!(ended.status.code(), Some(1 | 2 | 3 | 64 | 69 | 130))
                            && !ended.err.contains("panicked"),
                        "seed {seed}, {damage:?} of {}, chaos {line}: {ended}",
                        file.display()
                    );
                }
                fs::remove_dir_all(&copy).unwrap();
                fs::remove_dir_all(home.path().join("reports")).unwrap();
                fs::create_dir(home.path().join("reports")).unwrap();
            }
        }
    }
}

#[test]
fn a_violation_that_the_history_does_not_show_is_unknown_to_check() {
    let home = Home::with("{ target: raft, clients: 1, steps: [wait: 1s, no-commit: 1s] }");
    chaos(&home, "run w.yaml --sim --seed 1 --no-shrink").code(1);
    let check = format!("check {}", home.campaign("reports").join("runs/1").display());
    says(&chaos(&home, &check).code(2), "violated `script`, which only `chaos replay` checks");
    let home = Home::like("tests/promises/210cc40");
    chaos(&home, "check run").code(1);
    let history = home.read("run/history.jsonl");
    let first_success = history.find("\"ok\"").unwrap();
    home.write(
        "run/history.jsonl",
        &history[..=first_success + history[first_success..].find('\n').unwrap()],
    );
    for line in ["check run", "check run --consistency sequential"] {
        says(&chaos(&home, line).code(2), "but its files do not show that");
    }
}

#[test(slow, needs(Kernel, Program("busybox")))]
fn a_random_command_that_never_succeeds_is_unknown_unless_that_is_allowed() {
    for (command, keys, code) in
        [("true", "", 0), ("false", "", 2), ("false", "allow_warnings: [fault-never-injected]", 0)]
    {
        let home = Home::with(&format!(
            "target: {{ run: busybox httpd -f -p 80, port: 80, tests: echo up > up; busybox wget -q -O- localhost/up }}
nodes: 1
swarm: false
faults: [kill: {{}}, command: {{ run: '{command}' }}]
{keys}"
        ));
        let ended = chaos(&home, "run w.yaml --exact -n 2 --seed 1 -v").code(code);
        assert_eq!(ended.words().contains("never succeeded"), command == "false", "{ended}");
    }
}

#[test(slow, needs(Kernel))]
fn a_saved_failure_whose_test_is_gone_is_unknown() {
    let home = Home::with("target: { test: { run: . ./suite } }");
    for (result, code) in [("not ok 1 - a; exit 1", 1), ("ok 1 - b", 2), ("ok 1 - a", 0)] {
        home.write("suite", &format!("echo TAP version 13; echo 1..1; echo {result}"));
        let ended = chaos(&home, "run w.yaml -n 1 --seed 1 --keep-regressions").code(code);
        assert_eq!(ended.words().contains("[fix-unverified]"), code == 2, "{ended}");
    }
}

#[test(needs(Mounts))]
fn a_read_only_campaign_is_merged_and_a_full_disk_is_named() {
    let home = violated(" --no-shrink");
    let script = format!(
        "mount --bind stored stored && mount -o remount,bind,ro stored || exit
        \"$0\" merge stored --out merged; echo \"exit code $?\"
        mkdir full && mount -t tmpfs -o size=4k none full && cp w.yaml full || exit
        \"$0\" {} --no-shrink --keep-regressions",
        CAMPAIGN.replace("w.yaml", "full/w.yaml")
    );
    let mut command = Command::new("unshare");
    command.args(["--mount", "sh", "-c", &script]).arg(program()).current_dir(home.path());
    let ended = Ended::from(command.output().unwrap()).code(1);
    assert!(ended.out.contains("exit code 1\n") && home.runs("merged").len() == 3, "{ended}");
    for error in ["no space is left for full/regressions.jsonl", "saved: full/regressions.jsonl: "]
    {
        assert!(ended.err.contains(error), "{ended}");
    }
}
