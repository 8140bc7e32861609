//! Help, manual, completions, schema and `chaos list`.

use crate::cli_support::{Ended, Home, program, repository};
use std::fs;
use std::path::Path;
use std::process::Command;

#[test]
fn help_and_version_succeed() {
    let help = Home::new().chaos(&["--help"]).code(0);
    let told = |command: &str| {
        help.out.lines().any(|line| line.split_whitespace().next() == Some(command))
    };
    for command in [
        "run",
        "replay",
        "open",
        "logs",
        "export",
        "check",
        "list",
        "doctor",
        "schema",
        "completions",
        "man",
    ] {
        assert!(told(command), "{command} is not in the help:\n{help}");
        let own = Home::new().chaos(&[command, "--help"]).code(0);
        assert!(own.out.contains(&format!("Usage: chaos {command}")), "{own}");
    }
    assert!(help.out.contains("  130  interrupted"), "{help}");
    assert!(!told("node"), "the node's own subcommand is for chaos alone:\n{help}");
    let version = Home::new().chaos(&["--version"]).code(0);
    assert_eq!(version.out, format!("chaos {}\n", env!("CARGO_PKG_VERSION")));
    let nothing = Home::new().chaos(&[]).code(64);
    assert!(nothing.err.contains("Usage: chaos <COMMAND>"), "{nothing}");
}

#[test]
fn the_manual_is_in_the_program() {
    let help = |topic: &[&str]| Home::new().chaos(&[&["help"], topic].concat());
    assert!(help(&[]).code(0).out.contains("  start           Your first workload"));
    for name in ["start", "tutorial", "server"] {
        assert!(help(&[name]).code(0).out.contains("(`chaos help compose`)"));
    }
    assert!(help(&["run"]).code(0).out.contains("Usage: chaos run"));
    assert!(help(&["composer"]).code(64).err.contains("  compose "));
}

#[test]
fn the_generated_documentation_is_current() {
    for (what, file) in [
        ("workload", "docs/workload.schema.json"),
        ("reference", "docs/reference/REFERENCE.md"),
        ("properties", "docs/reference/PROPERTIES.md"),
        ("diagnostics", "docs/reference/DIAGNOSTICS.md"),
    ] {
        let printed = Home::new().chaos(&["schema", what]).code(0);
        let committed = fs::read_to_string(repository(file)).unwrap_or_default();
        assert!(printed.out == committed, "it is old: chaos schema {what} > {file}");
    }
}

#[test]
fn every_workload_loads_and_names_the_schema() {
    for (folder, up) in
        [("workloads", ".."), ("workloads/raft", "../.."), ("workloads/maelstrom", "../..")]
    {
        let files = fs::read_dir(repository(folder)).expect("the workloads");
        let files: Vec<_> = files.flatten().map(|entry| entry.path()).collect();
        assert!(!files.is_empty());
        for file in files.iter().filter(|file| file.extension().is_some_and(|end| end == "yaml")) {
            loads(file, up);
        }
    }
}

#[test]
fn every_workload_of_the_hunt_loads_and_is_in_a_table() {
    let read = |file| fs::read_to_string(repository(file)).expect("a page");
    let tables = read("benches/hunt/known.toml") + &read("benches/hunt/RESULTS.md");
    let systems = fs::read_dir(repository("benches/hunt")).expect("the hunt").flatten();
    let files = systems.flat_map(|system| fs::read_dir(system.path())).flatten().flatten();
    for file in files.map(|it| it.path()).filter(|it| it.extension().is_some_and(|it| it == "yaml"))
    {
        loads(&file, "../../..");
        let name = file.strip_prefix(repository("")).expect("below").to_string_lossy();
        assert!(tables.contains(&*name), "{name}");
    }
}

#[test(needs(Python))]
fn the_table_of_the_hunt_is_that_of_its_ledger() {
    let page = fs::read_to_string(repository("benches/hunt/RESULTS.md")).expect("a page");
    let printed = search(&Home::new(), &[]).code(0);
    let (rows, _) = printed.out.split_once("| **all**").expect("a row of totals");
    for row in rows.lines() {
        let software_and_workloads: String = row.split_inclusive('|').take(3).collect();
        assert!(page.contains(&software_and_workloads), "{row}");
    }
}

#[test(needs(Python))]
fn a_search_goes_on_with_new_seeds() {
    let home = Home::with("# benches/hunt/with '' chaos run w.yaml\ntarget: raft\nduration: 500ms");
    let out = home.path().join("out").display().to_string();
    for _ in 0..2 {
        search(&home, &["w.yaml", "--ledger", "l", "--", "--sim", "-n", "3", "--out", &out])
            .code(0);
    }
    let ledger = home.read("l");
    assert!(ledger.contains(",4,3,0,0,") && ledger.contains(",7,3,0,0,"), "{ledger}");
}

#[test(needs(Python))]
fn the_generic_benchmark_passes_its_tests() {
    let mut python = Command::new("python3");
    python.args(["-B", "-m", "unittest", "benches.hunt.benchmark.test_generic"]);
    Ended::from(python.current_dir(repository("")).output().expect("it starts")).code(0);
}

fn search(home: &Home, args: &[&str]) -> Ended {
    let mut search = Command::new(repository("benches/hunt/search.py"));
    search.arg("--chaos").arg(program()).args(args).current_dir(home.path());
    Ended::from(search.output().expect("it starts"))
}

fn loads(file: &Path, up: &str) {
    let text = fs::read_to_string(file).expect("a workload");
    let head = format!("# yaml-language-server: $schema={up}/docs/workload.schema.json\n");
    assert!(text.starts_with(&head), "{}", file.display());
    chaos::workload::load("w", &text, &chaos_cli::targets::builtin())
        .unwrap_or_else(|mistake| panic!("{}: {mistake}", file.display()));
}

#[test]
fn completions_and_the_manual_are_printed() {
    for shell in ["bash", "zsh", "fish", "elvish", "powershell"] {
        let printed = Home::new().chaos(&["completions", shell]).code(0);
        assert!(printed.out.contains("fail-fast"), "{shell}");
    }
    let man = Home::new().chaos(&["man"]).code(0);
    assert!(man.out.contains(".TH chaos 1"), "{man}");
    assert!(man.out.contains("fail\\-fast"), "the manual tells the options of run: {man}");
}

#[test]
fn list_shows_everything_that_a_workload_can_name() {
    let list = Home::new().chaos(&["list"]).code(0);
    for word in ["raft", "--mutant no-dedupe", "majority-ring", "minority", "linearizable", "kv"] {
        assert!(list.out.contains(word), "{word} is not in the list:\n{list}");
    }
}

/// As in `chaos list | head`.
#[test]
fn a_closed_pipe_is_no_failure() {
    for command in ["list", "schema", "man", "doctor", "--help"] {
        let ended = Home::new().with_closed_stdout(&[command]);
        assert!(!ended.err.contains("panicked"), "{command}: {ended}");
        assert!(ended.status.code().is_some_and(|code| code != 70), "{command}: {ended}");
    }
}

/// Every link between files of the repository leads somewhere.
#[test]
fn links_in_the_documentation_lead_somewhere() {
    let link = regex_lite::Regex::new(r"\]\(([^)#:\s]+)(#[^)]*)?\)").expect("an expression");
    let mut folders = vec![repository("")];
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(&folder).expect("a folder").flatten() {
            let (path, name) = (entry.path(), entry.file_name());
            let name = name.to_string_lossy();
            if path.is_dir() && !name.starts_with('.') && !["target", "reports"].contains(&&*name) {
                folders.push(path);
            } else if name.ends_with(".md") {
                let text = fs::read_to_string(&path).expect("a text");
                for target in link.captures_iter(&text).map(|found| found[1].to_owned()) {
                    assert!(folder.join(&target).exists(), "{}: {target}", path.display());
                }
            }
        }
    }
}
