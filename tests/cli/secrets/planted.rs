//! Plants a secret in each way that the manual offers, and searches every byte that the campaigns leave.

use super::{RESTART, TRACES, WORKLOAD, home};
use crate::cli_support::images::{BUSYBOX, Layout, busybox_layer};
use crate::cli_support::{Ended, Home};
use base64::prelude::{BASE64_STANDARD, Engine};
use flate2::read::GzDecoder;
use regex_lite::Regex;
use serde_json::json;
use std::fs;
use std::io::Read;
use std::path::Path;

const COMPOSE: &str = r#"
services:
  app:
    image: box
    env_file: app.env
    environment:
      FROM_SHELL: ${WORD}
      PASSED:
      URL: postgres://app:${DB_PASSWORD}@db/shop
      LITERAL_TOKEN: MADEUP-literal
    secrets: [file, variable]
    expose: [80]
    command:
      - sh
      - -c
      - |
        httpd -p 80; sleep 4
        echo "panic: $$FROM_SHELL $$PASSED $$URL $$LITERAL_TOKEN $$IMAGE_SECRET $$FILE_API_KEY ${ARGUMENT}" $$(cat /run/secrets/*)
        exit 1
secrets:
  file: { file: secret.txt }
  variable: { environment: MOUNTED }
"#;
const SHELL: [(&str, &str); 6] = [
    ("WORD", r#"MADEUP p@ss/"wörd"&!"#),
    ("PASSED", "MADEUP-shell-passed"),
    ("ARGUMENT", "MADEUP-shell-argument"),
    ("MOUNTED", "MADEUP-shell-mounted"),
    ("RUST_TOKEN", "MADEUP-shell-inherited"),
    ("WORKERS", "1"),
];
const OUTPUTS: &str = "--seed 1 -j 1 --out out/reports --junit out/junit.xml";

/// The bytes of a file, and of the compressed data of a report.
fn contents(path: &Path) -> String {
    let mut text = String::from_utf8_lossy(&fs::read(path).unwrap()).into_owned();
    for packed in Regex::new("H4sI[A-Za-z0-9+/=]+").unwrap().find_iter(&text.clone()) {
        let bytes = BASE64_STANDARD.decode(packed.as_str()).unwrap();
        GzDecoder::new(&bytes[..]).read_to_string(&mut text).unwrap();
    }
    text
}

/// Returns the number of files.
fn assert_clean(path: &Path) -> usize {
    if path.is_dir() {
        return fs::read_dir(path).unwrap().map(|entry| assert_clean(&entry.unwrap().path())).sum();
    }
    let text = format!("{}\n{}", path.display(), contents(path));
    let leak = text.lines().find(|line| TRACES.iter().any(|trace| line.contains(trace)));
    assert_eq!(leak, None, "{}", path.display());
    1
}

fn chaos(home: &Home, line: &str, rest: &[&str], shell: &[(&str, &str)]) -> Ended {
    let mut command = home.command(&Vec::from_iter(line.split(' ')));
    let kernel = chaos_cli::exact::kernel::find(None).unwrap().path;
    command.args(rest).envs(shell.iter().copied());
    command.env("XDG_CACHE_HOME", home.path().join(".cache")).env("CHAOS_KERNEL", kernel);
    command.env("GITHUB_ACTIONS", "true").env("GITHUB_STEP_SUMMARY", "out/summary.md");
    let ended = Ended::from(command.output().unwrap());
    home.write("out/printed", &ended.to_string());
    assert!(assert_clean(&home.path().join("out")) > 2);
    ended
}

fn with_out(home: Home) -> Home {
    fs::create_dir(home.path().join("out")).unwrap();
    home
}

#[test(slow, needs(Kernel, Namespaces, Mounts, Python, Program(BUSYBOX)))]
fn no_byte_that_a_campaign_leaves_has_a_secret() {
    let run = format!("run w.yaml {OUTPUTS} --exact --keep --keep-regressions");
    let server = with_out(home(&format!("{WORKLOAD}{RESTART}")));
    chaos(&server, &run, &["--no-shrink"], &SHELL).code(1);
    assert_clean(&server.path().join("regressions.jsonl"));

    let script = r#"all="$WORD $API_TOKEN $DATABASE $RUST_TOKEN $LATER_SECRET"; echo "$all" > "file $API_TOKEN"
        printf '%s\n' 'TAP version 13' 1..1 "not ok 1 - logs in as $API_TOKEN" "$all"; exit 1"#;
    for mode in ["--fail-fast", "--real-time"] {
        let tests = with_out(Home::new());
        let variables = "-e WORD -e API_TOKEN=MADEUP-stated -e DATABASE=mysql://me:MADEUP-url@db";
        let found =
            chaos(&tests, &format!("test -n 1 {OUTPUTS} {mode} {variables} --"), &[script], &SHELL);
        assert!(found.words().contains("logs in as ***"), "{found}");
        let replay = format!("{} --out out/again {variables}", &found.replay()["chaos ".len()..]);
        chaos(&tests, &replay, &["-e", "LATER_SECRET=MADEUP-replayed"], &SHELL).code(1);
    }

    let project =
        with_out(Home::with("target: { compose: compose.yaml }\nduration: 9s\nfaults: []"));
    project.write("compose.yaml", COMPOSE);
    project.write(".env", "DB_PASSWORD=MADEUP-dotenv");
    project.write("app.env", "FILE_API_KEY=MADEUP-env-file");
    project.write("secret.txt", "MADEUP-file\n");
    let config = json!({ "Env": ["IMAGE_SECRET=MADEUP-image"] });
    Layout::new(&project.path().join("images")).image("box", &[busybox_layer()], &config);
    let found = chaos(&project, &run, &["--images", "images", "--no-shrink"], &SHELL).code(1);
    let folder = project.campaign("out/reports").join("runs/1");
    let log = contents(&folder.join("nodes/n1/stderr.log"));
    assert_eq!(
        log, "panic: *** *** postgres://app:***@db/shop *** *** *** *** *** ***\n",
        "{found}"
    );
    assert_clean(&project.path().join("regressions.jsonl"));
    replay_from_pack(&project, &folder);
}

#[test(slow, needs(Kernel, Namespaces, Mounts))]
fn a_secret_that_a_program_loads_from_dotenv_is_hidden_and_an_unread_file_is_not_packed() {
    let script =
        "printf '%s\\n' 'TAP version 13' 1..1 \"not ok 1 - uses $(cut -d= -f2 .e''nv)\"; exit 1";
    for mode in ["--real-time", "--fail-fast"] {
        let tests = with_out(Home::new());
        tests.write(".env", "API_TOKEN = MADEUP-loaded\n");
        tests.write(".env.production", "API_TOKEN=MADEUP-unread\n");
        let found = chaos(&tests, &format!("test -n 1 {OUTPUTS} {mode} --"), &[script], &[]);
        assert!(found.words().contains("uses ***"), "{found}");
        let run = tests.campaign("out/reports").join("runs/1");
        assert!(!contents(&run.join("verdict.json")).contains(".env.production"));
    }
}

#[test(slow, needs(Kernel, Program("make")))]
fn secrets_of_a_sourced_script_and_of_a_makefile_are_hidden() {
    let tests = with_out(Home::new());
    tests.write("run.sh", ". ./settings.sh; false && . ./production.sh; make");
    tests.write("production.sh", "export THIRD_TOKEN=MADEUP-unread");
    tests.write("settings.sh", "export FIRST_TOKEN=MADEUP-sourced; . ./empty.sh");
    tests.write("empty.sh", "# . ./settings.sh");
    tests.write(
        "Makefile",
        "export SECOND_TOKEN := MADEUP-made\nall:\n\t@echo $$FIRST_TOKEN $$SECOND_TOKEN; false\n",
    );
    chaos(&tests, &format!("test -n 1 {OUTPUTS} --no-shrink -- sh run.sh"), &[], &[]).code(1);
    let log = tests.campaign("out/reports").join("runs/1/nodes/n1/stderr.log");
    assert!(contents(&log).contains("*** ***"));
    let inputs = contents(&tests.campaign("out/reports").join("runs/1/verdict.json"));
    assert!(inputs.contains("settings.sh") && !inputs.contains("production.sh"), "{inputs}");
}

/// A pack has the project's own secrets, and takes those of the shell from the shell.
fn replay_from_pack(project: &Home, run: &Path) {
    let other = with_out(Home::new());
    let pack = other.path().join("p.chaospack");
    let packed =
        chaos(project, "pack", &[run.to_str().unwrap(), "-o", pack.to_str().unwrap()], &[]);
    for names in [
        "secrets in `/run/secrets/file`, `DB_PASSWORD`, `FILE_API_KEY`, `IMAGE_SECRET`, `LITERAL_TOKEN`, `URL`, which",
        "values of `ARGUMENT`, `MOUNTED`, `PASSED`, `WORD`:",
    ] {
        assert!(packed.out.contains(names), "{packed}");
    }
    let mut archive = tar::Archive::new(GzDecoder::new(fs::File::open(&pack).unwrap()));
    for entry in archive.entries().unwrap() {
        let mut bytes = Vec::new();
        entry.unwrap().take(10 << 20).read_to_end(&mut bytes).unwrap();
        let text = String::from_utf8_lossy(&bytes);
        assert!(!text.contains("MADEUP-shell") && !text.contains("MADEUP p"));
    }
    let replay = "replay p.chaospack --trust --search 0s --out out/reports";
    let unset = other.uncached(replay, &[]).code(64);
    assert!(unset.err.contains("export `ARGUMENT`, `MOUNTED`, `PASSED`, `WORD`"), "{unset}");
    let same = chaos(&other, replay, &[], &SHELL).code(1);
    assert!(!same.err.contains("may differ"), "{same}");
    chaos(&other, replay, &[], &[&SHELL[..], &[("MOUNTED", "MADEUP-of-a-colleague")]].concat())
        .code(1);
}
