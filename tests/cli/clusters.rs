//! Campaigns on a cluster of this machine alone: see `tests/slurm/cluster.sh` and
//! `tests/kubernetes/cluster.sh`. The nightly workflow runs the other cases of `tests/clusters/cases.sh`.

use crate::cli_support::{CALM, Ended, Home, program, repository};
use crate::harness::Need;
use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

/// Some seeds fail.
const UNWELL: &str = "target: { name: raft, mutant: ack-before-sync }\nnodes: 3\nduration: 1s\n\
                      faults:\n  - kill: { victims: [all], every: 600ms, lasts: 100ms }\n";

struct Cluster {
    /// Runs a command on the cluster.
    script: &'static str,
    options: &'static str,
    /// Lets a machine die with everything on it.
    kill: &'static str,
}

const SLURM: Cluster = Cluster {
    script: "tests/slurm/cluster.sh",
    options: "--on slurm",
    kill: r#""$SLURM_TEST/kill" node2"#,
};

const KUBERNETES: Cluster = Cluster {
    script: "tests/kubernetes/cluster.sh",
    options: "--on kubernetes --template job.yaml --on-args=--namespace=modes",
    kill: "kubectl --namespace=modes delete pods --all --wait=false",
};

impl Cluster {
    /// Runs a shell script on the cluster. Its template has the image of the case `modes`.
    fn run(&self, home: &Home, script: &str) -> Ended {
        let job = home.chaos(&["schema", "kubernetes"]).code(0).out;
        home.write("job.yaml", &job.replace("registry.example.org/chaos", "modes"));
        let mut command = Command::new(repository(self.script));
        command.args(["bash", "-c", script]).current_dir(home.path());
        command.env("PATH", first_in_path(program().parent().unwrap())).env("NO_COLOR", "1");
        command.env("cases", repository("tests/clusters/cases.sh"));
        command.output().expect("a shell").into()
    }

    /// One cluster serves all modes, because its start takes a while.
    fn runs_each_mode(&self) {
        let home = Home::with(UNWELL);
        // Half-way, a machine dies. Its shard goes on elsewhere.
        let script = r#"
            "$cases" modes >&2 || exit 99
            chaos run w.yaml -n 300 --sim --seed 1 OPTIONS --shards 3 --out far & campaign=$!
            until [ "$(cat far/*/shards/*/runs.jsonl 2>/dev/null | wc -l)" -gt 50 ]; do
                kill -0 $campaign || break
                sleep 0.1
            done
            KILL
            wait $campaign
        "#;
        let far =
            self.run(&home, &script.replace("OPTIONS", self.options).replace("KILL", self.kill));
        let far = far.code(1);
        assert!(far.last_line().contains(" violated, 0 unknown in "), "{far}");
        let here =
            home.chaos(&["run", "w.yaml", "-n", "300", "--sim", "--seed", "1", "--out", "here"]);
        assert_eq!(runs(&home, "far"), runs(&home, "here"));
        // The same run is shrunk. How far depends on the time; `shrinking_is_deterministic` has no such limit.
        let shrunk = |ended: &Ended| ended.replay().split_once("/runs/").unwrap().1.to_owned();
        assert!(shrunk(&far).contains("/shrunk "), "{far}");
        assert_eq!(shrunk(&far), shrunk(&here));
        home.shell(far.replay()).code(1);
    }
}

fn first_in_path(directory: &Path) -> String {
    format!("{}:{}", directory.display(), std::env::var("PATH").unwrap_or_default())
}

/// The runs by seed: their results, and the hashes of all their events.
fn runs(home: &Home, out: &str) -> BTreeMap<u64, (String, String)> {
    let runs = home.runs(out);
    let run = |run: &serde_json::Value| {
        let hash = run["trace_hash"].to_string();
        (run["seed"].as_u64().expect("a seed"), (run["status"].to_string(), hash))
    };
    let by_seed: BTreeMap<_, _> = runs.iter().map(run).collect();
    assert_eq!(by_seed.len(), runs.len(), "each seed once");
    by_seed
}

fn slurm() -> Result<(), String> {
    let needs = [Need::Program("sbatch"), Need::Program("/usr/sbin/munged"), Need::Mounts];
    needs.into_iter().try_for_each(Need::check)
}

fn kubernetes() -> Result<(), String> {
    let programs = [
        "kube-apiserver",
        "kube-controller-manager",
        "kubectl",
        "etcd",
        "bwrap",
        "openssl",
        "curl",
    ];
    programs
        .map(Need::Program)
        .into_iter()
        .chain([Need::Python, Need::Mounts])
        .try_for_each(Need::check)
}

#[test(slow, needs(Check(slurm), Root, Namespaces, Kernel))]
fn each_mode_runs_on_slurm() {
    SLURM.runs_each_mode();
}

#[test(slow, needs(Check(kubernetes), Root, Namespaces, Kernel))]
fn each_mode_runs_on_kubernetes() {
    KUBERNETES.runs_each_mode();
}

#[test]
fn a_machine_without_the_cluster_says_so() {
    let home = Home::with(UNWELL);
    let without = |options: &str| -> Ended {
        let common = "run w.yaml --sim --shards 2 ".to_owned() + options;
        let mut command = home.command(&common.split(' ').collect::<Vec<_>>());
        command.env("PATH", "/nowhere").output().expect("it starts").into()
    };
    let slurm = without("--on slurm").code(69);
    assert!(slurm.err.contains("this machine has no Slurm: "), "{slurm}");
    let template = without("--on kubernetes").code(64);
    assert!(template.err.contains("--template <FILE>"), "{template}");
    home.write("job.yaml", &home.chaos(&["schema", "kubernetes"]).out);
    let kubernetes = without("--on kubernetes --template job.yaml").code(69);
    assert!(kubernetes.err.contains("this machine has no Kubernetes: "), "{kubernetes}");
    let wrong = without("--on kubernetes --template w.yaml").code(64);
    assert!(wrong.err.contains("w.yaml: not a job "), "{wrong}");
}

fn executable(home: &Home, name: &str, script: &str) {
    let file = home.write(name, &format!("#!/bin/sh\n{script}\n"));
    fs::set_permissions(&file, fs::Permissions::from_mode(0o755)).expect("it is ours");
}

/// Runs chaos with a mock of what one machine cannot show: a Slurm with several clusters, whose nodes have other
/// programs in the directory `node`.
fn on_mock(home: &Home, line: &str) -> Ended {
    let sbatch = r#"for word; do case $word in */job.sh) job=$word;; esac; done
        PATH=$PWD/node:$PATH SLURM_ARRAY_TASK_ID=0 sh $job 0 >${job%/*}/shards/0.log 2>&1
        echo '7;east'"#;
    executable(home, "sbatch", sbatch);
    executable(home, "squeue", "[ \"$1\" = --clusters=east ] && echo 'CLUSTER: east'");
    let mut command = home.command(&line.split(' ').collect::<Vec<_>>());
    command.env("PATH", first_in_path(home.path())).output().expect("it starts").into()
}

const ON_SLURM: &str = "run w.yaml --seed 1 -j 1 --no-shrink --out far --on slurm --shards 1";

/// With several clusters, Slurm names that of a job: `7;east`. Its commands need the name again.
#[test]
fn slurm_may_have_several_clusters() {
    let home = Home::with(UNWELL);
    let ended = on_mock(&home, &format!("{ON_SLURM} --sim -n 4"));
    assert_eq!(runs(&home, "far").len(), 4, "{ended}");
    let jobs = fs::read_to_string(home.campaign("far").join("slurm-jobs")).expect("the jobs");
    assert_eq!(jobs, "7;east;0\n");
}

#[test(slow)]
fn a_job_compares_its_programs_with_those_of_the_campaign() {
    let home = Home::with(&format!("{CALM}invariants: [{{ name: own, check: ruby checker }}]"));
    let line = format!("{ON_SLURM} --sim");
    fs::create_dir(home.path().join("node")).unwrap();
    for name in ["checker", "ruby"] {
        executable(&home, name, "true");
        executable(&home, &format!("node/{name}"), "true older");
        let older = fs::File::open(home.path().join("node").join(name)).unwrap();
        older.set_modified(std::time::UNIX_EPOCH).unwrap();
    }
    let refused = on_mock(&home, &line).code(69);
    assert!(refused.err.contains("`checker` differs"), "{refused}");
    executable(&home, "node/checker", "true");
    assert!(on_mock(&home, &line).code(0).out.contains("`ruby` differs"));
    executable(&home, "node/ruby", "true");
    assert!(!on_mock(&home, &line).code(0).out.contains("cluster-differs"));
}

/// A shard stops after five clusters that never served.
#[test(slow, needs(Namespaces))]
fn a_shard_that_gives_up_leaves_runs_for_a_resumed_campaign() {
    let home = Home::with("target: { run: exit 1, leader: 'leads (\\d+)' }\nnodes: 1\nfaults: []");
    let short = on_mock(&home, &format!("{ON_SLURM} -n 8")).code(2);
    assert!(short.words().contains("runs are missing, the first with seed 6"), "{short}");
    let resumed =
        on_mock(&home, &format!("run --resume {}", home.campaign("far").display())).code(2);
    assert!(!resumed.out.contains("runs-missing") && runs(&home, "far").len() == 8, "{resumed}");
}
