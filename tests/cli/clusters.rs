//! Campaigns on a cluster of this machine alone: see `tests/slurm/cluster.sh` and
//! `tests/kubernetes/cluster.py`.

use crate::cli_support::{Ended, Home, program, repository};
use crate::harness::Need;
use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt;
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
    script: "tests/kubernetes/cluster.py",
    options: "--on kubernetes --template job.yaml",
    kill: r#"echo 1 > "$KUBERNETES_TEST/kill""#,
};

impl Cluster {
    /// Runs a shell script on the cluster. `$chaos` is the program.
    fn run(&self, home: &Home, script: &str) -> Ended {
        let job = home.chaos(&["schema", "kubernetes"]).code(0).out;
        let command = "command: [chaos, pod, /campaign]";
        assert!(job.contains(command), "{job}");
        let own = format!("command: ['{}', pod, campaign]", program().display());
        home.write("job.yaml", &job.replace(command, &own));
        let mut command = Command::new(repository(self.script));
        command.args(["bash", "-c", script]).current_dir(home.path());
        command.env("chaos", program()).env("NO_COLOR", "1");
        command.output().expect("a shell").into()
    }

    fn equals_this_machine(&self) {
        let home = Home::with(UNWELL);
        // Half-way, a machine dies. Its shard goes on elsewhere.
        let script = r#"
            $chaos run w.yaml -n 300 --sim --seed 1 OPTIONS --shards 3 --out far & campaign=$!
            until [ "$(cat far/*/shards/*/runs.jsonl 2>/dev/null | wc -l)" -gt 50 ]; do sleep 0.1; done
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
    let needs = [Need::Program("sbatch"), Need::Program("/usr/sbin/munged"), Need::Root];
    needs.into_iter().try_for_each(Need::check)
}

/// Since 1.31, `kubectl exec` speaks WebSocket, as the cluster of the test does.
fn kubectl() -> Result<(), String> {
    let version = Command::new("kubectl").args(["version", "--client"]).output();
    let version = version.map(|out| String::from_utf8_lossy(&out.stdout).into_owned());
    let minor = version.ok().and_then(|text| text.split('.').nth(1)?.parse::<u32>().ok());
    let speaks = minor.is_some_and(|minor| minor >= 31);
    speaks.then_some(()).ok_or_else(|| "needs `kubectl` 1.31 or later".to_owned())
}

#[test(slow, needs(Check(slurm)))]
fn a_campaign_on_slurm_equals_the_one_on_this_machine() {
    SLURM.equals_this_machine();
}

#[test(slow, needs(Check(kubectl), Python))]
fn a_campaign_on_kubernetes_equals_the_one_on_this_machine() {
    KUBERNETES.equals_this_machine();
}

#[test(slow, needs(Check(slurm)))]
fn a_job_that_slurm_refuses_is_explained() {
    let args = "--sim --on slurm --shards 2 --on-args --partition=none";
    let refused =
        SLURM.run(&Home::with(UNWELL), &format!("$chaos run w.yaml -n 4 {args}")).code(69);
    assert!(refused.err.contains("sbatch refused the job: "), "{refused}");
    assert!(refused.err.contains("Invalid partition name"), "{refused}");
}

#[test(slow, needs(Check(kubectl), Python))]
fn a_pod_that_always_fails_ends_the_campaign_with_its_last_words() {
    let script = "sed -i 's/, pod,/, pods,/' job.yaml
                  $chaos run w.yaml -n 4 --sim --on kubernetes --template job.yaml --shards 2";
    let failed = KUBERNETES.run(&Home::with(UNWELL), script).code(69);
    assert!(failed.err.contains("shards/1 failed 3 times: "), "{failed}");
    assert!(failed.err.contains("chaos run --resume "), "{failed}");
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

/// With several clusters, Slurm names that of a job: `7;east`. Its commands need the name again.
#[test]
fn slurm_may_have_several_clusters() {
    let home = Home::with(UNWELL);
    let folder = home.path().display().to_string();
    let sbatch = "#!/bin/sh\nfor word; do case $word in --array=0-1) tasks='0 1';; */job.sh) job=$word;; esac; done\n\
                  for task in $tasks; do SLURM_ARRAY_TASK_ID=$task sh $job 0 >/dev/null 2>&1; done\necho '7;east'\n";
    let squeue = "#!/bin/sh\n[ \"$1\" = --clusters=east ] || exit 1\necho 'CLUSTER: east'\n";
    for (name, text) in [("sbatch", sbatch), ("squeue", squeue)] {
        let file = home.write(name, text);
        fs::set_permissions(&file, fs::Permissions::from_mode(0o755)).expect("it is ours");
    }
    let mut command = home.command(
        &"run w.yaml --sim -n 4 --seed 1 --no-shrink --out far --on slurm --shards 2"
            .split(' ')
            .collect::<Vec<_>>(),
    );
    let path = format!("{folder}:{}", std::env::var("PATH").unwrap_or_default());
    let ended: Ended = command.env("PATH", path).output().expect("it starts").into();
    assert_eq!(runs(&home, "far").len(), 4, "{ended}");
    let jobs = fs::read_to_string(home.campaign("far").join("slurm-jobs")).expect("the jobs");
    assert_eq!(jobs, "7;east;0\n");
}
