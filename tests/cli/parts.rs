//! Campaigns in parts: `--shard` with `chaos merge`, `--resume`, `--budget` and `--until-fail`.

use crate::cli_support::{CALM, Ended, Home, names, program};
use chaos_node::Rng;
use serde_json::{Value, json};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// A workload in which some seeds fail.
const UNWELL: &str = "target: { name: raft, mutant: ack-before-sync }\nnodes: 3\nduration: 1s\n\
                      faults:\n  - kill: { victims: [all], every: 600ms, lasts: 100ms }\n";

const RUN: [&str; 7] = ["run", "w.yaml", "calm.yaml", "--sim", "--no-shrink", "--seed", "1"];

fn home() -> Home {
    let home = Home::with(UNWELL);
    home.write("calm.yaml", CALM);
    home
}

/// The sorted lines of a campaign's journal, without the name of its folder.
fn lines(campaign: &Path) -> Vec<String> {
    let text = fs::read_to_string(campaign.join("runs.jsonl")).expect("runs.jsonl");
    let name = campaign.file_name().expect("a name").to_string_lossy();
    let out = campaign.parent().and_then(Path::file_name).expect("a folder").to_string_lossy();
    let place = format!("{out}/{name}");
    let mut lines: Vec<String> = text.lines().map(|line| line.replace(&place, "HERE")).collect();
    lines.sort();
    lines
}

fn same_folders(one: &Path, other: &Path) {
    for workload in names(&one.join("runs")) {
        for seed in names(&one.join("runs").join(&workload)) {
            for file in ["plan.json", "history.jsonl", "trace.jsonl", "messages.jsonl"] {
                let path = Path::new("runs").join(&workload).join(&seed).join(file);
                let bytes = |campaign: &Path| fs::read(campaign.join(&path)).expect("a file");
                assert!(bytes(one) == bytes(other), "{} is another one", path.display());
            }
        }
    }
    assert_eq!(names(&one.join("runs")), names(&other.join("runs")));
}

#[test]
fn merged_shards_equal_the_whole_campaign() {
    let home = home();
    home.chaos(&[&RUN[..], &["-n", "32", "--out", "whole"]].concat()).code(1);
    let mut all = Vec::new();
    for part in 1..=16 {
        let (shard, out) = (format!("{part}/16"), format!("shards/{part}"));
        let args = [&RUN[..], &["-n", "32", "--shard", &shard, "--out", &out]].concat();
        let code = home.chaos(&args).status.code();
        assert!(matches!(code, Some(0 | 1)), "{shard}: {code:?}");
        all.push(out);
    }
    let merged = home.chaos(&["merge", "shards", "--out", "merged"]).code(1);
    assert!(merged.out.contains(" of 32 runs, such as "), "{merged}");
    assert!(!merged.out.contains("runs in 0"), "what the shards took counts: {merged}");
    let (whole, together) = (home.campaign("whole"), home.campaign("merged"));
    assert_eq!(lines(&whole), lines(&together));
    same_folders(&whole, &together);
    home.shell(merged.replay()).code(1);

    let some: Vec<&str> = all[1..].iter().map(String::as_str).collect();
    let ended = home.chaos(&[&["merge", "--out", "some", "--junit", "j.xml"], &some[..]].concat());
    assert!(ended.err.contains("warning: 1 of 16 shards are missing: 1/16"), "{ended}");
    assert!(ended.out.contains(" of 64 runs"), "{ended}");
    let junit = home.read("j.xml");
    assert!(junit.contains(r#"<error message="1 of 16 shards are missing"#), "{junit}");
    let twice = home.chaos(&["merge", &all[0], &all[1], &all[0]]).code(64);
    assert!(twice.err.contains(": named twice"), "{twice}");
    let args = [&RUN[..], &["-n", "32", "--shard", "1/16", "--out", "again"]].concat();
    home.chaos(&args);
    let twice = home.chaos(&["merge", &all[0], "again"]).code(64);
    assert!(twice.err.contains(": shard 1/16, as shards/1/"), "{twice}");
    let other = home.chaos(&["merge", &all[0], "whole"]).code(64);
    assert!(other.err.contains("not a shard of the same campaign as "), "{other}");
    let nothing = home.chaos(&["merge", "calm.yaml"]).code(64);
    assert!(nothing.err.contains("calm.yaml: Not a directory"), "{nothing}");
}

#[test]
fn an_incomplete_merge_is_not_valid() {
    let home = home();
    let args = ["run", "calm.yaml", "--sim", "--seed", "1", "-n", "8", "--shard", "2/2"];
    home.chaos(&args).code(0);
    let ended = home.chaos(&["merge", "reports", "--out", "merged"]).code(130);
    assert!(ended.err.contains("1 of 2 shards are missing: 1/2"), "{ended}");
    home.chaos(&["run", "calm.yaml", "--sim", "--shard", "1/2"]).code(64);
}

/// For a longer test: `CHAOS_KILLS=30 cargo test --release --test cli repeated_kills`.
#[test(slow)]
fn repeated_kills_neither_lose_nor_repeat_runs() {
    let kills = std::env::var("CHAOS_KILLS").ok().and_then(|kills| kills.parse().ok());
    let kills: u64 = kills.unwrap_or(5);
    let home = home();
    let runs = (kills * 60).to_string();
    let args = [&RUN[..], &["-n", &runs]].concat();
    let whole = home.chaos(&[&args[..], &["--out", "whole"]].concat()).code(1);
    let mut rng = Rng::new(kills);
    let first = [&args[..], &["--out", "killed"]].concat();
    let mut done = killed_after(&home, &first, &mut rng);
    assert!(done > 0, "the campaign has a folder before it is killed");
    let campaign = home.campaign("killed");
    let folder = campaign.strip_prefix(home.path()).expect("below").display().to_string();
    for _ in 1..kills {
        let now = killed_after(&home, &["run", "--resume", &folder], &mut rng);
        assert!(now >= done, "{now} runs after {done}");
        done = now;
    }
    assert!(done < kills * 120, "it was over before it was killed so often");
    let ended = home.chaos(&["run", "--resume", &folder]).code(1);
    assert_eq!(ended.replay().split("runs/").next().map(|line| line.contains(&folder)), Some(true));
    assert_eq!(lines(&home.campaign("whole")), lines(&campaign), "{whole}");
    same_folders(&home.campaign("whole"), &campaign);
    let again = home.chaos(&["run", "--resume", &folder, "-v"]).code(1);
    let all = format!("{} runs", kills * 120);
    assert!(again.out.replace(',', "").contains(&all), "{again}");
    assert_eq!(lines(&home.campaign("whole")), lines(&campaign), "nothing was left to do");
}

/// Starts the program and kills it after another run has finished. Returns the length of the journal.
fn killed_after(home: &Home, args: &[&str], rng: &mut Rng) -> u64 {
    let before = finished(home);
    let mut command = home.command(args);
    let mut child =
        command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("the program starts");
    crate::cli_support::eventually("a run is over", || {
        finished(home) > before || child.try_wait().is_ok_and(|status| status.is_some())
    });
    let until = Instant::now() + Duration::from_micros(rng.below(60_000));
    while Instant::now() < until {
        std::thread::yield_now();
    }
    child.kill().expect("a child");
    child.wait().expect("an end");
    finished(home)
}

/// The number of whole lines in the journal.
fn finished(home: &Home) -> u64 {
    let campaigns = fs::read_dir(home.path().join("killed")).into_iter().flatten().flatten();
    let paths: Vec<PathBuf> = campaigns.map(|entry| entry.path().join("runs.jsonl")).collect();
    let text = paths.first().and_then(|path| fs::read(path).ok()).unwrap_or_default();
    text.iter().filter(|byte| **byte == b'\n').count() as u64
}

#[test]
fn resume_continues_with_the_original_settings() {
    let home = home();
    let ended = home.chaos(&["run", "--resume", "nowhere"]).code(64);
    assert!(ended.err.contains("nowhere/campaign.json: No such file"), "{ended}");
    home.chaos(&["run", "--resume", "nowhere", "w.yaml"]).code(64);
    home.chaos(&["run", "calm.yaml", "--sim", "-n", "4", "--seed", "3"]).code(0);
    let campaign = home.campaign("reports");
    let before = fs::read_to_string(campaign.join("runs.jsonl")).expect("runs.jsonl");
    let torn: Vec<&str> = before.split_inclusive('\n').take(2).collect();
    fs::write(campaign.join("runs.jsonl"), torn.concat() + "{\"workload\":\"ca").expect("a file");
    // A resumed campaign ignores changes of its workload.
    home.write("calm.yaml", "nonsense");
    let folder = campaign.strip_prefix(home.path()).expect("below").display().to_string();
    let ended = home.chaos(&["run", "--resume", &folder]).code(0);
    assert!(ended.last_line().starts_with("✓ 4 runs valid in "), "{ended}");
    let mut all: Vec<&str> = before.lines().collect();
    all.sort_unstable();
    assert_eq!(lines(&campaign), all);
    let replay = home.chaos(&["replay", "w.yaml", "--seed", "1", "--sim", "--out", "again"]);
    assert!(matches!(replay.status.code(), Some(0 | 1)), "{replay}");
    let again = home.campaign("again").display().to_string();
    let ended = home.chaos(&["run", "--resume", &again]).code(64);
    assert!(ended.err.contains("not a campaign of `chaos run`"), "{ended}");
}

/// A file system in memory has room for some of the runs, and later for all of them.
#[test(needs(Mounts))]
fn a_full_disk_stops_a_campaign_at_once_and_with_more_room_it_goes_on() {
    let home = Home::with(CALM);
    let script = "mkdir small && mount -t tmpfs -o size=128k none small || exit
        \"$0\" run w.yaml --sim -n 500 --seed 1 --out small; echo \"exit code $?\"
        mount -o remount,size=64m small
        \"$0\" run --resume small/*; echo \"exit code $?\"";
    let mut command = Command::new("unshare");
    command.args(["--mount", "sh", "-c", script]).arg(program()).current_dir(home.path());
    let ended = Ended::from(command.output().expect("unshare starts"));
    assert_eq!(ended.err.matches("no space is left for small/").count(), 1, "{ended}");
    let (first, second) = ended.out.split_once("exit code 69\n").expect("the first is unsaved");
    assert!(first.contains("chaos run --resume small/"), "{ended}");
    assert!(second.contains("✓ 500 runs valid") && second.ends_with("exit code 0\n"), "{ended}");
}

#[test]
fn a_resumed_campaign_continues_with_its_smallest_counterexample() {
    for (step, shrinks) in [("shrinking", true), ("measurement", false)] {
        let home = home();
        let first = home.chaos(&["run", "w.yaml", "--sim", "--seed", "1", "-n", "20"]).code(1);
        assert!(first.err.contains("shrinking"), "{first}");
        let campaign = home.campaign("reports");
        let file = campaign.join("campaign.json");
        let read = || serde_json::from_slice::<Value>(&fs::read(&file).unwrap()).unwrap();
        // What Ctrl-C leaves in that step. Shrinking never changes the name of the workload, so it marks this plan.
        let mut stored = read();
        let end = &mut stored["end"];
        let unfinished =
            json!({ "unfinished": { "step": step, "seed": end["shrunk"][0]["seed"] } });
        end["remarks"] = json!([{ "workload": "w", "diagnostic": unfinished }]);
        (end["interrupted"], end["shrunk"][0]["rate"]) = (json!(true), Value::Null);
        let seed = end["shrunk"][0]["seed"].clone();
        let mut causes = end["causes"].as_array_mut().unwrap().iter_mut();
        causes.find(|cause| cause["seed"] == seed).unwrap()["plan"]["workload"] = json!("marked");
        fs::write(&file, stored.to_string()).unwrap();

        let resumed = home.chaos(&["run", "--resume", campaign.to_str().unwrap()]).code(1);
        assert_eq!(resumed.err.contains("shrinking"), shrinks, "{resumed}");
        let folder = campaign.join(stored["end"]["shrunk"][0]["folder"].as_str().unwrap());
        let plan = fs::read_to_string(folder.join("plan.json")).unwrap();
        assert!(plan.contains("marked"), "{resumed}");
        let is_measured = |shrunk: &Value| !shrunk["rate"].is_null();
        assert!(read()["end"]["shrunk"].as_array().unwrap().iter().all(is_measured), "{resumed}");
    }
}

#[test]
fn a_resumed_campaign_shrinks_only_what_it_has_not_shrunk() {
    let home = home();
    let first = home.chaos(&["run", "w.yaml", "--sim", "--seed", "1", "-n", "20"]).code(1);
    let campaign = home.campaign("reports");
    let folder = campaign.strip_prefix(home.path()).expect("below").display().to_string();
    let replay = first.replay();
    let shrunk = replay.split(' ').find(|word| word.starts_with(&folder)).expect("a folder");
    let history = home.path().join(shrunk).join("history.jsonl");
    let written = || fs::metadata(&history).and_then(|file| file.modified()).expect("a history");
    let before = written();
    assert_eq!(home.chaos(&["run", "--resume", &folder]).code(1).replay(), replay);
    assert_eq!(written(), before);

    fs::remove_dir_all(home.path().join(shrunk)).expect("a counterexample");
    assert_eq!(home.chaos(&["run", "--resume", &folder]).code(1).replay(), replay);
    assert!(written() > before);
}

#[test]
fn a_budget_or_a_failure_ends_an_endless_campaign() {
    let home = home();
    let ended = home.chaos(&["run", "calm.yaml", "--sim", "--budget", "3s", "-j", "1"]).code(0);
    assert!(ended.err.contains("no fixed number of runs"), "{ended}");
    assert!(home.runs("reports").len() > 1, "{ended}");
    assert!(ended.last_line().contains(" valid in "), "time that is over is no interruption");

    let args =
        ["run", "w.yaml", "--sim", "--until-fail", "--seed", "1", "-j", "1", "--out", "until"];
    home.chaos(&args).code(1);
    let runs = home.runs("until");
    let invalid = runs.iter().filter(|run| run["status"] == "invalid").count();
    assert_eq!(invalid, 1, "the first failure ends it");
    let folder = home.campaign("until").display().to_string();
    home.chaos(&["run", "--resume", &folder]).code(1);
    assert_eq!(home.runs("until").len(), runs.len(), "its end was reached");
    home.chaos(&["run", "w.yaml", "--sim", "--until-fail", "-n", "3"]).code(64);
}
