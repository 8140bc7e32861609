//! Nothing that the user owns is replaced or leaked.

use crate::cli_support::{Ended, Home, program};
use nix::sys::stat::{Mode, SFlag, makedev, mknod};
use std::fs;
use std::os::unix::fs::{FileTypeExt, symlink};

const SHORT: &str = "target: raft\nduration: 100ms\nfaults: []";

/// The script gets the program as `$0`.
fn shell(home: &Home, script: &str) -> Ended {
    std::process::Command::new("sh")
        .args(["-c", script])
        .arg(program())
        .current_dir(home.path())
        .output()
        .unwrap()
        .into()
}

fn write_junit(home: &Home, path: &str) -> Ended {
    home.chaos(&["run", "w.yaml", "--sim", "--junit", path]).code(0)
}

#[test]
fn a_link_and_a_pipe_are_written_through() {
    let home = Home::with(SHORT);
    let path = |name| home.path().join(name);
    symlink("target.xml", path("link")).unwrap();
    // First it dangles.
    for _ in 0..2 {
        write_junit(&home, "link");
        assert!(path("link").is_symlink());
        assert_eq!(fs::read_to_string(path("target.xml")).unwrap().matches("<?xml").count(), 1);
    }
    let pipe = path("pipe");
    nix::unistd::mkfifo(&pipe, Mode::S_IRWXU).unwrap();
    let reader = std::thread::spawn(|| fs::read_to_string(pipe).unwrap());
    write_junit(&home, "pipe");
    assert!(path("pipe").metadata().unwrap().file_type().is_fifo());
    assert!(reader.join().unwrap().contains("</testsuites>"));
    symlink("/proc/self/fd/2", path("errors")).unwrap();
    assert!(write_junit(&home, "errors").err.contains("</testsuites>"));
}

#[test(needs(Root))]
fn a_device_stays_one() {
    let home = Home::with(SHORT);
    let null = home.path().join("null");
    mknod(&null, SFlag::S_IFCHR, Mode::S_IRWXU, makedev(1, 3)).unwrap();
    write_junit(&home, "null");
    assert!(null.metadata().unwrap().file_type().is_char_device());
}

#[test(needs(Namespaces))]
fn an_inherited_variable_is_passed_on_but_saved_by_name() {
    let home = Home::new();
    let mut chaos =
        home.command(&["test", "--real-time", "--keep", "-n", "1", "--", "[ ${#PYTEST_DB} = 7 ]"]);
    chaos
        .env("PYTEST_DB", "made-up")
        .env("PYTEST_ADDOPTS", "--password made-up")
        .env("XDG_CACHE_HOME", home.path().join("cache"));
    Ended::from(chaos.output().unwrap()).code(0);
    shell(&home, "grep -rq PYTEST_DB reports && ! grep -r made-up .").code(0);
}

#[test(slow)]
fn a_run_that_exceeds_the_memory_says_so() {
    let home = Home::with("target: raft\nclients: 100\nrate: 2000/s\nduration: 490s\nfaults: []");
    let ended =
        shell(&home, "ulimit -v 400000; exec \"$0\" run w.yaml --sim -j 1 --seed 1").code(69);
    assert!(ended.err.contains("out of memory"), "{ended}");
}

#[test]
fn a_large_compose_file_names_the_limit() {
    let home =
        Home::with(&format!("services: {{ web: {{ image: box }} }}\n#{}", "x".repeat(1 << 20)));
    let ended = home.chaos(&["run", "w.yaml"]).code(64);
    assert!(ended.err.contains("larger than 1 MiB"), "{ended}");
}
