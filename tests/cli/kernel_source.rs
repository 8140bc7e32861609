//! Where `chaos kernel` gets Linux. The build tools and apt are mocks, and downloads stay on loopback.

#![cfg(target_arch = "x86_64")]

use crate::cli_support::{Ended, Home, names};
use chaos_cli::exact::kernel::{fetch, find};
use chaos_cli::process::find_program;
use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::process::Command;

/// A machine whose `PATH` has only mocks, at first those of all build tools.
struct Machine(Home);

impl Machine {
    fn new() -> Machine {
        let machine = Machine(Home::new());
        for tool in "gcc make flex bison bc perl tar xz strip cmp find".split(' ') {
            machine.mock(tool, "");
        }
        machine
    }

    /// Its apt has one package of Linux, and notes the repositories and packages that it is asked for.
    fn with_apt(mirror: &str, package: &str) -> Machine {
        let machine = Machine::new();
        machine.0.write("asked", "");
        machine.mock("apt-cache", &format!("echo {package} - Linux"));
        let apt = r#"case "$*" in
            indextargets*'Label: Debian') printf 'MIRROR' ;;
            *update) read -r line <"${2#*=}"; echo "$line" >>"$PATH/asked" ;;
            *) echo "$*" >>"$PATH/asked"; exit 100 ;;
        esac"#;
        machine.mock("apt-get", &apt.replace("MIRROR", mirror));
        machine
    }

    fn mock(&self, name: &str, script: &str) {
        // A file that this process has open for writing cannot be executed by another test's child.
        let text = self.0.write("script", &format!("#!/bin/sh\n{script}\n"));
        let copied = Command::new("install").arg(text).arg(self.0.path().join(name)).status();
        assert!(copied.unwrap().success());
    }

    /// Returns the error. A build that fails leaves the previous kernel, and nothing else.
    fn fails(&self, args: &[&str]) -> String {
        let out = Home::new();
        let kernel = out.write("linux", "previous");
        let mut command = self.0.command(&["kernel", "--output", kernel.to_str().unwrap()]);
        command.args(args).env("PATH", self.0.path()).env("no_proxy", "*");
        let ended = Ended::from(command.output().unwrap()).code(69);
        assert_eq!(names(out.path()), ["linux"]);
        assert_eq!(fs::read_to_string(kernel).unwrap(), "previous");
        ended.err
    }

    fn asked(&self) -> String {
        fs::read_to_string(self.0.path().join("asked")).unwrap()
    }
}

/// The URL of a server that sends this response once.
fn serve(status: &str, length: usize, body: &str) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let response = format!("HTTP/1.1 {status}\r\nContent-Length: {length}\r\n\r\n{body}");
    std::thread::spawn(move || {
        let (mut stream, _) = listener.accept().unwrap();
        BufReader::new(&stream).lines().find(|line| line.as_ref().unwrap().is_empty());
        stream.write_all(response.as_bytes()).unwrap();
    });
    url
}

#[test(slow, needs(Kernel))]
fn a_kernel_that_works_is_not_built_again() {
    let (machine, cache) = (Machine::new(), Home::new());
    let kernel = || {
        let mut command = machine.0.command(&["kernel"]);
        command.env("XDG_CACHE_HOME", cache.path());
        command.env("PATH", machine.0.path());
        Ended::from(command.output().unwrap())
    };
    fs::create_dir(cache.path().join("chaos")).unwrap();
    cache.write("chaos/linux", "no kernel");
    assert!(kernel().code(69).err.contains("curl"));
    fs::remove_file(cache.path().join("chaos/linux")).unwrap();
    cache.install(&find(None).unwrap().path, "chaos/linux");
    assert!(kernel().code(0).out.contains("is already built"));
}

const SHA256_OF_ABC: &str = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";

#[test(needs(Program("curl")))]
fn a_download_with_the_right_checksum_is_accepted() {
    let home = Home::new();
    let file = home.path().join("linux.tar.xz");
    fetch(serve("200 OK", 3, "abc"), SHA256_OF_ABC, &file, &Default::default()).unwrap();
    assert_eq!(fs::read_to_string(file).unwrap(), "abc");
}

#[test(needs(Program("curl")))]
fn a_wrong_missing_or_truncated_download_is_not_unpacked() {
    let machine = Machine::new();
    machine.mock("curl", &format!("exec {} \"$@\"", find_program("curl").unwrap().display()));
    for (status, length, reason) in [
        ("200 OK", 3, SHA256_OF_ABC),
        ("404 Not Found", 3, "404"),
        ("200 OK", 9, "cannot download"),
    ] {
        let mirror = serve(status, length, "abc");
        let error = machine.fails(&["--mirror", &mirror]);
        assert!(error.contains(&format!("`{mirror}/v7.x/linux-7.")), "{error}");
        assert!(error.contains(reason) && !error.contains("unpacking"), "{error}");
    }
}

#[test]
fn missing_tools_are_named_for_the_package_manager() {
    for command in [
        "apt install xz-utils curl libc6-dev",
        "dnf install xz curl glibc-static",
        "pacman -S xz curl glibc",
    ] {
        let machine = Machine::new();
        machine.mock("gcc", "exit 1");
        fs::remove_file(machine.0.path().join("xz")).unwrap();
        assert!(machine.fails(&[]).contains(command));
        machine.mock(command.split(' ').next().unwrap(), "");
        let error = machine.fails(&[]);
        assert!(error.ends_with(&format!("run:\n  {command}\n")), "{error}");
    }
}

#[test]
fn a_package_that_cannot_fit_is_not_downloaded() {
    let ubuntu = Machine::with_apt("", "linux-source-6.8.0");
    let error = ubuntu.fails(&["--debian"]);
    assert!(error.contains("apt offers only `linux-source-6.8.0`"), "{error}");
    assert_eq!(ubuntu.asked(), "");
}

#[test]
fn debians_package_is_used_on_request_or_if_the_download_fails() {
    for (args, tries_download) in [(&["--debian"][..], false), (&[], true)] {
        let debian = Machine::with_apt("file:/mirror", "linux-source-7.2");
        debian.mock("curl", "echo no route >&2; exit 7");
        assert_eq!(debian.fails(args).contains("no route"), tries_download);
        let asked = debian.asked();
        assert!(asked.contains("] file:/mirror sid main\n"), "{asked}");
        assert!(asked.ends_with(" download linux-source-7.2\n"), "{asked}");
    }
}

#[test]
fn an_old_source_tree_is_refused_by_its_version() {
    let machine = Machine::new();
    fs::create_dir_all(machine.0.path().join("linux/arch/um")).unwrap();
    machine.0.write("linux/arch/um/Kconfig", "");
    machine.0.write("linux/Makefile", "VERSION = 6\nPATCHLEVEL = 16\n");
    assert!(machine.fails(&["linux"]).contains("Linux 6.16 is too old"));
}

#[test(needs(Program("script")))]
fn only_a_terminal_gets_the_offer_to_build_a_missing_kernel() {
    let home = Home::with("target: raft");
    // Without a `PATH`, the build ends before any download.
    let chaos = crate::cli_support::program().display();
    home.write("run", &format!("exec env -i PATH=/none HOME=$PWD {chaos} run w.yaml --exact 2>&1"));
    for (line, asks, builds) in [
        ("echo y | sh run", false, false),
        ("echo n | script -qec 'sh run' /dev/null", true, false),
        ("echo y | script -qec 'sh run' /dev/null", true, true),
    ] {
        let output = Command::new("sh").args(["-c", line]).current_dir(home.path()).output();
        let ended = Ended::from(output.unwrap()).code(69);
        assert_eq!(
            (ended.out.matches("[Y/n]").count(), ended.out.contains("bison")),
            (usize::from(asks), builds),
            "{ended}"
        );
    }
}
