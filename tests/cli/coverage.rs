//! `--coverage`. The programs mark the lines that run, and those that never do.

use crate::cli_support::Home;
use std::fs;
use std::path::Path;
use std::process::Command;

fn lcov(home: &Home, campaign: &Path) -> String {
    home.chaos(&["export", campaign.to_str().unwrap(), "--as", "lcov"]).code(0).out
}

/// Returns whether the runs, of which some are preempted, are the same without the flag.
fn covers(file: &str, source: &str, build: &str, command: &str) -> bool {
    let home = Home::with("");
    home.write(file, source);
    assert!(
        Command::new("sh").args(["-c", build]).current_dir(home.path()).status().unwrap().success()
    );
    let [with, without] = [("out/a", " --coverage"), ("out/b", "")].map(|(out, flag)| {
        let dates = "--dates-from 2040-01-01";
        home.uncached(
            &format!("test -n 4 -j 1 --seed 1 {dates} --keep --out {out}{flag} -- {command}"),
            &[],
        )
        .code(0);
        home.campaign(out)
    });
    let lines = lcov(&home, &with);
    assert!(
        lines.starts_with(&format!("TN:\nSF:{file}\n")) && lines.matches("SF:").count() == 1,
        "{lines}"
    );
    for (number, line) in (1..).zip(source.lines()) {
        for (mark, count) in [(" runs", 1), (" never", 0)] {
            assert!(
                !line.ends_with(mark) || lines.contains(&format!("DA:{number},{count}\n")),
                "{line}: {lines}"
            );
        }
    }
    let page = fs::read_to_string(with.join("coverage.html")).unwrap();
    assert!(page.contains("&lt;script&gt;") && page.matches("<script>").count() == 1);
    home.uncached(&format!("replay {}/runs/2 --out out/c", with.display()), &[]).code(0);
    home.chaos(&["export", without.to_str().unwrap(), "--as", "lcov"]).code(64);
    let history = |campaign: &Path, run| {
        fs::read(campaign.join(format!("runs/{run}/history.jsonl"))).unwrap()
    };
    assert_eq!(history(&with, 2), history(&home.campaign("out/c"), 2));
    (1..=4).all(|run| history(&with, run) == history(&without, run))
}

#[test(slow, needs(Kernel, Program("cc")))]
fn c_is_covered_through_forks_and_kills_and_runs_as_before() {
    assert!(covers(
        "work.c",
        include_str!("coverage/work.c"),
        "cc -g -pthread work.c -o work",
        "./work"
    ));
}

#[test(slow, needs(Kernel, Program("cc")))]
fn a_copy_of_a_covered_program_runs() {
    let home = Home::with("");
    home.write(
        "x.c",
        "int main(int count, char **_) {\n if (count > 1)\n  return 0;\n return 0;\n}",
    );
    home.write("x.sh", "./x && cp x /tmp/y && /tmp/y more");
    assert!(
        Command::new("cc")
            .args(["-g", "x.c", "-o", "x"])
            .current_dir(home.path())
            .status()
            .unwrap()
            .success()
    );
    let ended = home.uncached("test -n 1 --coverage -- sh x.sh", &[]).code(0);
    assert!(ended.out.contains("coverage 0 of"), "{ended}");
}

#[test(slow, needs(Kernel, Program("go")))]
fn stripped_go_is_covered_and_runs_as_before() {
    assert!(covers(
        "work.go",
        include_str!("coverage/work.go"),
        "go build -ldflags='-s -w' work.go",
        "./work"
    ));
}

#[test(slow, needs(Kernel))]
fn rust_is_covered_and_runs_as_before() {
    assert!(covers("work.rs", include_str!("coverage/work.rs"), "rustc -g work.rs", "./work"));
}

#[test(slow, needs(Kernel, Python))]
fn python_is_covered_and_its_replay_is_exact() {
    covers("work.py", include_str!("coverage/work.py"), "true", "/usr/bin/python3 -I work.py");
}

#[test(slow, needs(Kernel, Python))]
fn the_guide_goes_from_a_green_campaign_to_a_bug() {
    let home = Home::like("examples/coverage");
    for shard in [1, 2] {
        home.uncached(&format!("run store.yaml --exact -n 3 --seed 1 -j 1 --coverage --shard {shard}/2 --out shards"), &[]).code(0);
    }
    let merged = home.chaos(&["merge", "shards"]).code(0).words();
    for text in
        ["and 2 only after a fault", "skipped at line 32: if records >= LIMIT", "with compact"]
    {
        assert!(merged.contains(text), "{merged}");
    }
    home.write(
        "store.yaml",
        &include_str!("../../examples/coverage/store.yaml").replace("100000", "20"),
    );
    let found = home
        .uncached("run store.yaml --exact -n 12 --fail-fast --seed 1 -j 1 --no-shrink", &[])
        .code(1);
    assert!(found.out.contains("Lost write"), "{found}");
}
