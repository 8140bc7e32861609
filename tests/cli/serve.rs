//! `chaos serve`: what a browser gets, and what it does not.

use crate::cli_support::{CALM, Home, names};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::os::unix::fs::symlink;
use std::process::{Child, Stdio};

/// A server of the reports in a home, on a free port.
struct Served {
    child: Child,
    address: String,
}

impl Served {
    fn start(home: &Home) -> Served {
        let mut command = home.command(&["serve", "--port", "0"]);
        let mut child = command.stdout(Stdio::piped()).spawn().expect("the program starts");
        let mut line = String::new();
        let mut out = BufReader::new(child.stdout.take().expect("its output"));
        out.read_line(&mut line).expect("a line");
        let address = line.strip_prefix("http://").and_then(|line| line.split_once("/ shows "));
        let address = address.unwrap_or_else(|| panic!("{line}")).0.to_owned();
        Served { child, address }
    }

    fn ask(&self, method: &str, path: &str, host: &str) -> String {
        let mut stream = TcpStream::connect(&self.address).expect("it listens");
        let request = format!("{method} {path} HTTP/1.1\r\nHost: {host}\r\n\r\n");
        stream.write_all(request.as_bytes()).expect("it reads");
        let mut answer = Vec::new();
        stream.read_to_end(&mut answer).expect("it answers and closes");
        String::from_utf8_lossy(&answer).into_owned()
    }

    #[track_caller]
    fn get(&self, path: &str, status: u16) -> String {
        let answer = self.ask("GET", path, &self.address);
        assert!(answer.starts_with(&format!("HTTP/1.1 {status} ")), "{path}: {answer}");
        answer
    }
}

impl Drop for Served {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// A home with the reports of one campaign, and the campaign's name.
fn reported() -> (Home, String) {
    let home = Home::with(CALM);
    home.chaos(&["run", "w.yaml", "--sim", "--seed", "1", "-n", "2", "--keep"]).code(0);
    let name = names(&home.path().join("reports")).remove(0);
    (home, name)
}

#[test]
fn reports_can_be_read_until_ctrl_c() {
    let (home, name) = reported();
    let mut served = Served::start(&home);
    assert!(served.get("/", 200).contains(&format!("href=\"./{name}/\"")));
    let moved = served.get(&format!("/{name}"), 301).to_lowercase();
    assert!(moved.contains(&format!("location: /{name}/\r\n")), "{moved}");
    let file = fs::read_to_string(home.campaign("reports").join("index.html")).expect("a page");
    assert!(served.get(&format!("/{name}/"), 200).ends_with(&file));
    let page = served.get(&format!("/{name}/runs/1/report.html"), 200);
    assert!(page.contains("text/html"), "{page}");
    assert!(served.get(&format!("/{name}/runs/1/plan.json"), 200).contains("text/plain"));
    assert!(served.get(&format!("/{name}/runs/1/nodes/n1/"), 200).contains("stderr.log"));
    let head = served.ask("HEAD", &format!("/{name}/"), "localhost");
    assert!(head.ends_with("\r\n\r\n") && head.contains(&file.len().to_string()), "{head}");
    kill(Pid::from_raw(served.child.id().cast_signed()), Signal::SIGINT).expect("it runs");
    assert_eq!(served.child.wait().expect("it ends").code(), Some(0));
}

#[test]
fn html_under_any_name_is_shown_but_only_reports_run_scripts() {
    let (home, name) = reported();
    let history = format!("reports/{name}/runs/1/history.jsonl");
    home.chaos(&["check", &history, "--model", "kv", "--html", "reports/mine.html"]).code(0);
    let served = Served::start(&home);
    let page = served.get("/mine.html", 200);
    assert!(page.contains("text/html") && page.contains("security-policy: sandbox;"), "{page}");
    assert!(!served.get(&format!("/{name}/"), 200).contains("security-policy: sandbox"));
}

#[test]
fn nothing_outside_of_the_folder_is_served() {
    let (home, name) = reported();
    home.write("secret", "out of bounds");
    symlink(home.path().join("secret"), home.campaign("reports").join("link")).expect("a link");
    symlink(home.path(), home.campaign("reports").join("up")).expect("a link");
    let served = Served::start(&home);
    for path in ["/../secret", "/%2e%2e/secret", "/..%2fsecret", "//etc/", "/%00", "/missing"] {
        served.get(path, 404);
    }
    for path in ["link", "up/", "up/secret", "campaign.json/"] {
        served.get(&format!("/{name}/{path}"), 404);
    }
    // The name of another site may lead here.
    let answer = served.ask("GET", "/", "example.org");
    assert!(answer.starts_with("HTTP/1.1 421 "), "{answer}");
    let answer = served.ask("DELETE", &format!("/{name}/"), &served.address);
    assert!(answer.starts_with("HTTP/1.1 405 "), "{answer}");
    served.get("/", 200);
}

#[test]
fn a_missing_folder_and_a_port_in_use_are_errors() {
    let home = Home::with(CALM);
    let ended = home.chaos(&["serve", "nowhere"]).code(64);
    assert!(ended.err.contains("nowhere: no such folder"), "{ended}");
    let taken = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let port = taken.local_addr().expect("its number").port().to_string();
    let ended = home.chaos(&["serve", ".", "--port", &port]).code(69);
    assert!(ended.err.contains(&format!("port {port}")), "{ended}");
}
