//! How a node's process ends, and its exit codes.

use super::support::{Cluster, DONE, Probe, command, eventually};
use chaos_cli::host::{REACHED, READY};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::io::{BufRead, BufReader, Read};
use std::process::{Command, Stdio};

#[test]
fn the_ready_line_follows_the_observations_of_the_start() {
    let cluster = Cluster::new(1);
    let lines = cluster.start(1).lines();
    assert_eq!(lines.len(), 2, "{lines:?}");
    assert!(lines[0].starts_with("@chaos {\"time\":"), "{lines:?}");
    assert_eq!(lines[1], READY);
}

#[test]
fn a_mark_is_printed_once() {
    let cluster = Cluster::new(1);
    let node = cluster.start(1);
    for request in ["mark", "mark", "sync-between"] {
        assert_eq!(node.ask(request, "file", ""), DONE);
    }
    eventually("the notes behind the marks arrive", || node.notes("order").len() == 2);
    let lines = node.lines();
    let marks: Vec<&str> = lines.iter().filter_map(|line| line.strip_prefix(REACHED)).collect();
    assert_eq!(marks, ["asked"]);
}

#[test]
fn a_panic_of_the_node_ends_the_process_at_once() {
    let cluster = Cluster::new(1);
    let node = cluster.start(1);
    let mut client = node.client();
    let line = client.line("panic", "", "die");
    client.write(line);
    assert_eq!(client.answer(), None);
    let (status, said) = node.end();
    assert_eq!(status.code(), Some(101));
    assert!(said.starts_with("node n1 panicked at "), "{said}");
    assert!(said.contains("asked to panic: die"), "{said}");
    assert_eq!(said.lines().count(), 2, "no backtrace: {said}");
}

#[test]
fn a_message_to_an_unknown_node_is_a_bug_of_the_node() {
    let cluster = Cluster::new(2);
    let node = cluster.start(1);
    let mut client = node.client();
    let line = client.line("send", "n3", "hello");
    client.write(line);
    let (status, said) = node.end();
    assert_eq!(status.code(), Some(101));
    assert!(said.contains("n1 sent a message to n3, which is not among its peers"), "{said}");
}

#[test]
fn a_taken_port_has_its_own_exit_code() {
    let cluster = Cluster::new(1);
    let _first = cluster.start(1);
    let output = command(&cluster.config(1)).output().unwrap();
    assert_eq!(output.status.code(), Some(69));
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(said.starts_with("cannot listen on 127."), "{said}");
}

#[test]
fn a_wrong_configuration_has_its_own_exit_code() {
    let cluster = Cluster::new(1);
    let mut config = cluster.config(1);
    config.node.options.0.insert("pace".to_owned(), "fast".into());
    let output = command(&config).output().unwrap();
    assert_eq!(output.status.code(), Some(64));
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(said.starts_with("invalid node configuration: unknown option `pace`"), "{said}");
}

#[test]
fn a_node_without_a_reader_of_its_output_exits_quietly() {
    let cluster = Cluster::new(1);
    let config = cluster.config(1);
    let mut child = command(&config).spawn().unwrap();
    let mut output = BufReader::new(child.stdout.take().unwrap());
    let mut line = String::new();
    while line.trim_end() != READY {
        line.clear();
        assert!(output.read_line(&mut line).unwrap() > 0, "it never served");
    }
    drop(output);
    let mut client = super::support::Client::connect(config.client_address);
    let line = client.line("sync-between", "log", "x");
    client.write(line);
    assert_eq!(child.wait().unwrap().code(), Some(0));
    let mut said = String::new();
    child.stderr.take().unwrap().read_to_string(&mut said).unwrap();
    assert_eq!(said, "");
}

#[test]
fn a_node_dies_with_its_parent() {
    let cluster = Cluster::new(1);
    let config = serde_json::to_string(&cluster.config(1)).unwrap();
    let mut shell = Command::new("sh")
        .args(["-c", "\"$0\" host-probe \"$1\" & echo $!; wait"])
        .arg(super::support::program())
        .arg(config)
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(shell.stdout.take().unwrap()).lines().map(Result::unwrap);
    let node = lines.next().unwrap();
    assert!(lines.any(|line| line == READY));
    kill(Pid::from_raw(shell.id() as i32), Signal::SIGKILL).unwrap();
    shell.wait().unwrap();
    eventually("the node dies too", || {
        match std::fs::read_to_string(format!("/proc/{node}/stat")) {
            Ok(stat) => stat.contains(") Z "),
            Err(_) => true,
        }
    });
}

#[test]
fn sigterm_is_handled_while_clients_are_busy() {
    let cluster = Cluster::new(1);
    let node: Probe = cluster.start(1);
    let mut client = node.client();
    let lines: String = (0..2_000).map(|_| client.line("append", "log", "x")).collect();
    client.write(lines);
    assert_eq!(client.answer().unwrap().reply, DONE);
    node.signal(Signal::SIGTERM);
    assert_eq!(node.end().0.code(), Some(0));
}
