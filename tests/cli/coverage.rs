//! `--coverage`. The programs mark the lines that run, those that never do, and those that are absent from the report.

use crate::cli_support::Home;
use std::fs;
use std::path::Path;
use std::process::Command;

fn lcov(home: &Home, campaign: &Path) -> String {
    home.chaos(&["export", campaign.to_str().unwrap(), "--as", "lcov"]).code(0).out
}

fn compile(home: &Home, build: &str) {
    let status = Command::new("sh").args(["-c", build]).current_dir(home.path()).status();
    assert!(status.unwrap().success());
}

/// The tracefile has exactly these files, and agrees with their marks.
fn assert_marks(lcov: &str, files: &[(&str, &str)]) {
    assert_eq!(lcov.matches("SF:").count(), files.len(), "{lcov}");
    for (file, source) in files {
        let record = lcov.split("TN:\n").find(|record| record.starts_with(&format!("SF:{file}\n")));
        let record = record.unwrap_or_else(|| panic!("{file}: {lcov}"));
        for (number, line) in (1..).zip(source.lines()) {
            let count = record.lines().find_map(|row| row.strip_prefix(&format!("DA:{number},")));
            for (mark, expected) in [(" runs", Some("1")), (" never", Some("0")), (" absent", None)]
            {
                assert!(!line.ends_with(mark) || count == expected, "{file}:{number}: {lcov}");
            }
        }
    }
}

fn built(files: &[(&str, &str)], build: &str) -> Home {
    let home = Home::new();
    for (file, source) in files {
        fs::create_dir_all(home.path().join(file).parent().unwrap()).unwrap();
        home.write(file, source);
    }
    compile(&home, build);
    home
}

/// The summary and the tracefile of one run.
fn run_once(home: &Home, command: &str) -> (String, String) {
    let line = format!("test -n 1 -j 1 --seed 1 --coverage --out out -- {command}");
    (home.uncached(&line, &[]).code(0).words(), lcov(home, &home.campaign("out")))
}

/// Returns whether the runs, of which some are preempted, are the same without the flag.
fn covers(file: &str, source: &str, build: &str, command: &str) -> bool {
    let home = Home::with("");
    home.write(file, source);
    compile(&home, build);
    let [with, without] = [("out/a", " --coverage"), ("out/b", "")].map(|(out, flag)| {
        let dates = "--dates-from 2040-01-01";
        home.uncached(
            &format!("test -n 4 -j 1 --seed 1 {dates} --keep --out {out}{flag} -- {command}"),
            &[],
        )
        .code(0);
        home.campaign(out)
    });
    assert_marks(&lcov(&home, &with), &[(file, source)]);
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
    compile(&home, "cc -g x.c -o x");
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

#[test(slow, needs(Kernel, Program("cc")))]
fn line_tables_decide_what_is_listed_and_not_symbols_or_hits() {
    let files = [
        ("linked.c", include_str!("coverage/linked.c")),
        ("idle.c", "int idle(void) {\n    return 0; // never\n}\n"),
    ];
    let home = built(
        &files,
        "cc -g -shared -fPIC idle.c -o libidle.so && cc -g -fPIE -pie -ffunction-sections \
         -Wl,--gc-sections,--discard-all,-rpath,'$ORIGIN' linked.c -L. -lidle -o app",
    );
    let (summary, lines) = run_once(&home, "./app");
    assert_marks(&lines, &files);
    assert!(summary.contains("in without_symbol"), "{summary}");
}

const GO_WITH_C: [(&str, &str); 3] = [
    ("main.go", include_str!("coverage/mixed/main.go")),
    ("quorum/quorum.go", include_str!("coverage/mixed/quorum/quorum.go")),
    ("checksum.c", include_str!("coverage/mixed/checksum.c")),
];
const BUILD_GO_WITH_C: &str =
    "echo 'module example.com/app' >go.mod && CGO_CFLAGS='-g -O0' go build -buildvcs=false -o app";

#[test(slow, needs(Kernel, Program("go"), Program("cc")))]
fn go_is_covered_with_its_inlined_packages_and_its_c_code() {
    let (summary, lines) = run_once(&built(&GO_WITH_C, BUILD_GO_WITH_C), "./app");
    assert_marks(&lines, &GO_WITH_C);
    assert!(!summary.contains("did not record"), "{summary}");
}

#[test(slow, needs(Kernel, Program("go"), Program("cc")))]
fn the_summary_names_the_c_code_of_stripped_go() {
    let home = built(&GO_WITH_C, &format!("{BUILD_GO_WITH_C} -ldflags='-s -w'"));
    let (summary, lines) = run_once(&home, "./app");
    assert_marks(&lines, &GO_WITH_C[..2]);
    assert!(summary.contains("did not record the C code of `app`"), "{summary}");
}

#[test(slow, needs(Kernel, Python))]
fn long_python_is_covered_and_a_foreign_thread_is_recorded_or_named() {
    let source = include_str!("coverage/threads.py").to_owned()
        + &"done = [1]  # runs\n".repeat(2000)
        + "if not done:  # runs\n    done = []  # never\n";
    let files = [("app.py", source.as_str())];
    let (summary, lines) = run_once(&built(&files, "true"), "/usr/bin/python3 -S app.py");
    assert_marks(&lines, &files);
    let is_named = summary.contains("threads that `threading` did not start");
    assert_ne!(lines.contains("DA:8,1\n"), is_named, "{summary}");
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
