//! Commands that users copy: the steps of the nightly workflow and of the action, the archive of a release,
//! and the line for `git bisect`. They are read from their files and run with this program and smaller
//! campaigns.

use crate::cli_support::{Ended, Home, eventually, program, repository};
use serde::Deserialize;
use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::{Command, Stdio};

#[derive(Deserialize)]
struct Workflow {
    jobs: BTreeMap<String, Job>,
}

#[derive(Deserialize)]
struct Action {
    runs: Job,
}

#[derive(Deserialize)]
struct Job {
    steps: Vec<Step>,
}

#[derive(Deserialize)]
struct Step {
    #[serde(default)]
    run: Option<String>,
}

/// Steps that this test leaves out.
const ELSEWHERE: [&str; 5] =
    ["git config ", "echo 0 >/proc/sys/", "sudo sysctl ", "cargo build ", ".ci/run"];

/// The other commands of a job.
fn steps(file: &str, job: &str) -> Vec<String> {
    let text = fs::read_to_string(repository(".github/workflows").join(file)).expect("a workflow");
    let workflow: Workflow = serde_saphyr::from_str(&text).expect("a workflow");
    let runs = workflow.jobs[job].steps.iter().filter_map(|step| step.run.clone());
    runs.filter(|run| !ELSEWHERE.iter().any(|other| run.starts_with(other))).collect()
}

/// Runs a step as GitHub does, with this program.
fn shell(home: &Home, script: &str, env: &[(&str, &str)]) -> Ended {
    let script = script.replace("./target/release/chaos", &program().display().to_string());
    let mut bash = Command::new("bash");
    bash.args(["-e", "-o", "pipefail", "-c", &script]).current_dir(home.path());
    bash.envs(env.iter().copied()).env("NO_COLOR", "1");
    bash.output().expect("a shell").into()
}

#[test]
fn the_nightly_workflow_runs() {
    assert!(steps("ci.yml", "all").is_empty(), "all of it is in .ci/run");
    let home = Home::new();
    fs::create_dir(home.path().join("workloads")).expect("a folder");
    let bug = "target: { name: raft, mutant: ack-before-sync }\nnodes: 3\nduration: 1s\n\
               faults:\n  - kill: { victims: [all], every: 600ms, lasts: 100ms }\n";
    home.write("workloads/raft-kv.yaml", bug);
    for target in ["bully", "gfs-lease"] {
        home.write(&format!("workloads/{target}.yaml"), &format!("target: {target}\nswarm: false"));
    }
    let campaign = steps("nightly.yml", "campaign");
    let [campaign] = &campaign[..] else { panic!("one step of its own: {campaign:?}") };
    assert!(campaign.contains("--budget 40m"), "{campaign}");
    let campaign = campaign.replace("--budget 40m", "-n 12 --no-shrink --sim");
    let mut codes = Vec::new();
    for shard in ["1", "2", "3", "4"] {
        let place = format!("parts/shard-{shard}");
        fs::create_dir_all(home.path().join(&place)).expect("a folder");
        let script = campaign.replace("shards/", &format!("{place}/shards/"));
        codes.push(shell(&home, &script, &[("NIGHT", "7"), ("SHARD", shard)]).status.code());
    }
    assert!(codes.contains(&Some(1)), "a shard fails by itself: {codes:?}");
    assert!(codes.iter().all(|code| matches!(code, Some(0 | 1))), "{codes:?}");
    let report = steps("nightly.yml", "report");
    let [merge] = &report[..] else { panic!("one step of its own: {report:?}") };
    // Violations fail the jobs of the shards, not the merge.
    let ended = shell(&home, merge, &[]).code(0);
    assert!(ended.out.contains("12 runs"), "{ended}");
    for file in ["reports", "junit.xml", "state/index.html", "workloads/regressions.jsonl"] {
        assert!(home.path().join(file).exists(), "{file}: {ended}");
    }
}

/// The installation finds an archive as `.ci/package` makes it, and failures become annotations.
#[test]
fn the_action_installs_a_release_and_runs_a_campaign() {
    let home = Home::with(
        "target: { name: raft, mutant: ack-before-sync }\nnodes: 3\nduration: 1s\n\
         faults:\n  - kill: { victims: [all], every: 600ms, lasts: 100ms }\n",
    );
    let script = |name: &str, text: &str| {
        let path = home.write(name, text);
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).expect("it is ours");
    };
    // A script that starts the program is packed faster than the program.
    script("chaos", &format!("#!/bin/sh\nexec '{}' \"$@\"\n", program().display()));
    let package = repository(".ci/package").display().to_string();
    let packed = shell(&home, &format!("'{package}' chaos"), &[]).code(0);
    let archive = packed.out.trim();
    let name = archive.rsplit('/').next().expect("a name");
    let manifest = fs::read_to_string(repository("Cargo.toml")).expect("the manifest");
    let url = manifest.lines().find_map(|line| line.strip_prefix("pkg-url = ")).expect("a URL");
    let url = url.trim_matches('"').replace("{ target-family }", std::env::consts::OS);
    let url = url.replace("{ target-arch }", std::env::consts::ARCH);
    assert_eq!(url, format!("{{ repo }}/releases/download/v{{ version }}/{name}"));

    script("curl", "#!/bin/sh\nfor url; do :; done\necho \"$url\" >>urls\ncat \"$ARCHIVE\"\n");
    let action = fs::read_to_string(repository("action.yml")).expect("the action");
    let action: Action = serde_saphyr::from_str(&action).expect("an action");
    let steps: Vec<String> = action.runs.steps.into_iter().filter_map(|step| step.run).collect();
    let [install, allow, state, run] = &steps[..] else { panic!("four steps: {steps:?}") };
    assert!(allow.starts_with("sudo sysctl "), "{allow}");
    let folder = home.path().display();
    let path = std::env::var("PATH").unwrap_or_default();
    for release in ["v1", "v1.2.3", &"0a".repeat(20)] {
        let env = [
            ("PATH", &*format!("{folder}:{path}")),
            ("ARCHIVE", archive),
            ("REPOSITORY", "o/chaos"),
            ("REF", release),
            ("GITHUB_ACTION_PATH", env!("CARGO_MANIFEST_DIR")),
            ("GITHUB_SERVER_URL", "https://github.com"),
            ("RUNNER_TEMP", &*format!("{folder}/temp")),
            ("GITHUB_PATH", &*format!("{folder}/path")),
        ];
        shell(&home, install, &env).code(0);
    }
    let urls = home.read("urls");
    let releases = "https://github.com/o/chaos/releases";
    let paths =
        ["latest/download", "download/v1.2.3", concat!("download/v", env!("CARGO_PKG_VERSION"))];
    assert_eq!(urls, paths.map(|path| format!("{releases}/{path}/{name}\n")).concat());

    for (event, flag) in [("schedule", "--state"), ("pull_request", "--read-state")] {
        let env = [("NAME", "main w.yaml"), ("GITHUB_EVENT_NAME", event), ("GITHUB_OUTPUT", event)];
        shell(&home, state, &env).code(0);
        let output = home.read(event);
        assert!(output.starts_with("key=chaos-state-"), "{output}");
        assert!(output.ends_with(&format!("\nflag={flag}\n")), "{output}");
    }
    run_the_action(&home, run);
    assert!(home.path().join("temp/key/chaos-state.json").is_file());
}

fn run_the_action(home: &Home, step: &str) {
    let path = std::env::var("PATH").unwrap_or_default();
    let installed = home.read("path");
    let installed = installed.lines().next().expect("a folder");
    let env = [
        ("PATH", &*format!("{installed}:{path}")),
        ("WORKLOAD", "w.yaml"),
        ("ARGS", "--sim \\\n --seed 1 -n 12 --no-shrink\n--out \"my \\\"$(pwd)\" --junit 'a b'"),
        ("RUNNER_TEMP", "temp"),
        ("STATE_FLAG", "--state"),
        ("STATE_KEY", "key"),
        ("GITHUB_ACTIONS", "true"),
    ];
    let ended = shell(home, step, &env).code(1);
    assert!(
        home.path().join("my \"$(pwd)").is_dir() && home.path().join("a b").is_file(),
        "{ended}"
    );
    assert!(ended.err.contains("::error title="), "{ended}");
    for file in ["man/man1/chaos.1", "bash-completion/completions/chaos"] {
        let file = home.path().join("temp/chaos/share").join(file);
        assert!(fs::metadata(&file).is_ok_and(|file| file.len() > 1000), "{}", file.display());
    }
}

/// GitHub signals only the process of a cancelled step.
#[test(needs(Python))]
fn a_cancelled_step_of_the_action_reports_its_runs() {
    let home = Home::with("target: raft\nnodes: 3");
    let action = fs::read_to_string(repository("action.yml")).unwrap();
    let action: Action = serde_saphyr::from_str(&action).unwrap();
    let step = &action.runs.steps.into_iter().rev().find_map(|step| step.run).unwrap();
    let path =
        format!("{}:{}", program().parent().unwrap().display(), std::env::var("PATH").unwrap());
    let mut bash = Command::new("bash");
    bash.args(["-e", &home.write("step.sh", step).to_string_lossy()]).current_dir(home.path());
    bash.envs([("PATH", &*path), ("WORKLOAD", "w.yaml"), ("RUNNER_TEMP", ".")]);
    bash.env("ARGS", "--sim --budget 3m --junit junit.xml");
    let child = bash.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    eventually("a finished run", || {
        let mut campaigns =
            fs::read_dir(home.path().join("reports")).into_iter().flatten().flatten();
        campaigns
            .any(|own| own.path().join("runs.jsonl").metadata().is_ok_and(|file| file.len() > 0))
    });
    shell(&home, &format!("kill -INT {}", child.id()), &[]).code(0);
    Ended::from(child.wait_with_output().unwrap()).code(130);
    let junit = home.read("junit.xml");
    assert!(junit.contains("linearizable") && junit.contains("was interrupted"), "{junit}");
}

/// The fourth of six commits introduces a bug.
#[test(needs(Program("git")))]
fn git_bisect_finds_the_first_bad_commit() {
    let home = Home::new();
    let name = ["GIT_AUTHOR_NAME", "GIT_AUTHOR_EMAIL", "GIT_COMMITTER_NAME", "GIT_COMMITTER_EMAIL"];
    let names = name.map(|name| (name, "t@example.org"));
    let git = |command: &str| shell(&home, command, &names);
    git("git init -q -b main").code(0);
    let good = "target: raft\nnodes: 3\nduration: 1s\nfaults:\n  \
                - kill: { victims: [all], every: 600ms, lasts: 100ms }\n";
    let bad = good.replace("raft\n", "{ name: raft, mutant: ack-before-sync }\n");
    for commit in 1..=6 {
        home.write("workload.yaml", if commit < 4 { good } else { &bad });
        home.write("other", &commit.to_string());
        git(&format!("git add . && git commit -qm c{commit} && git tag v1.{commit}")).code(0);
    }
    let page = fs::read_to_string(repository("docs/guides/CI.md")).expect("the page");
    let block = page.split("```sh\n").find(|block| block.starts_with("git bisect start"));
    let block = block.and_then(|block| block.split("```").next()).expect("the lines");
    // Seed 12 is one that fails.
    let script = block.replace("cargo build --release", "true").replace("--seed 7", "--seed 12");
    let script = script.replace("v1.2", "v1.1");
    let ended = git(&script).code(0);
    let first = git("git log -1 --format=%s refs/bisect/bad").code(0);
    assert_eq!(first.out.trim(), "c4", "{ended}");
}

/// GitHub's runners no longer have Node 20. These are the first versions for Node 24.
#[test]
fn no_action_needs_node_20() {
    let oldest = BTreeMap::from([
        ("actions/cache", 5),
        ("actions/cache/restore", 5),
        ("actions/cache/save", 5),
        ("actions/checkout", 5),
        ("actions/download-artifact", 7),
        ("actions/upload-artifact", 6),
        ("mamba-org/setup-micromamba", 3),
        ("OWNER/chaos", 0),
    ]);
    let workflows = fs::read_dir(repository(".github/workflows")).unwrap();
    let others = ["action.yml", "docs/guides/CI.md"].map(repository);
    let files = workflows.map(|file| file.unwrap().path()).chain(others);
    let text: String = files.map(|file| fs::read_to_string(file).unwrap()).collect();
    let uses = regex_lite::Regex::new(r"uses: (\S+)@v(\d+)").unwrap();
    assert!(uses.is_match(&text));
    for (line, [action, version]) in uses.captures_iter(&text).map(|found| found.extract()) {
        let version = version.parse().unwrap();
        assert!(oldest.get(action).is_some_and(|oldest: &u32| *oldest <= version), "{line}");
    }
}
