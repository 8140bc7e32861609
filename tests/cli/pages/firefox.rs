//! A story in headless Firefox, controlled by its protocol Marionette on a loopback port.

use super::campaign;
use crate::cli_support::{Home, PATIENCE, eventually};
use serde_json::{Value, json};
use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};

/// Firefox picks a free port, and contacts no server.
const PREFERENCES: &str = r#"
user_pref("marionette.port", 0);
user_pref("network.dns.disabled", true);
user_pref("network.trr.mode", 5);
user_pref("network.proxy.type", 0);
user_pref("network.captive-portal-service.enabled", false);
user_pref("network.connectivity-service.enabled", false);
user_pref("app.normandy.enabled", false);
user_pref("datareporting.policy.dataSubmissionEnabled", false);
user_pref("dom.push.connection.enabled", false);
"#;

/// Kills the browser when it is dropped.
struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        // It may have exited already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

struct Firefox {
    stream: BufReader<TcpStream>,
    _process: Process,
    _profile: Home,
}

impl Firefox {
    fn start() -> Firefox {
        let profile = Home::new();
        profile.write("user.js", PREFERENCES);
        let mut command = Command::new("firefox-esr");
        command
            .args(["--headless", "--no-remote", "--marionette", "--profile"])
            .arg(profile.path());
        command.env("HOME", profile.path()).env("TMPDIR", profile.path());
        let child = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn();
        let (process, mut port) = (Process(child.expect("Firefox starts")), None);
        eventually("Firefox listens", || {
            let text = fs::read_to_string(profile.path().join("MarionetteActivePort"));
            port = text.ok().and_then(|text| text.trim().parse::<u16>().ok());
            port.is_some()
        });
        let stream = TcpStream::connect(("127.0.0.1", port.expect("a port"))).expect("it listens");
        stream.set_read_timeout(Some(PATIENCE)).expect("a timeout");
        let mut firefox =
            Firefox { stream: BufReader::new(stream), _process: process, _profile: profile };
        assert_eq!(firefox.receive()["marionetteProtocol"], 3);
        firefox.call("WebDriver:NewSession", &json!({}));
        firefox
    }

    /// A message is JSON after its length and a colon.
    fn receive(&mut self) -> Value {
        let mut length = Vec::new();
        self.stream.read_until(b':', &mut length).expect("Firefox responds");
        let length = String::from_utf8_lossy(&length).trim_end_matches(':').parse();
        let mut message = vec![0; length.expect("a length")];
        self.stream.read_exact(&mut message).expect("a whole message");
        serde_json::from_slice(&message).expect("JSON")
    }

    #[track_caller]
    fn call(&mut self, name: &str, parameters: &Value) -> Value {
        let command = json!([0, 1, name, parameters]).to_string();
        write!(self.stream.get_mut(), "{}:{command}", command.len()).expect("Firefox reads");
        let mut response = self.receive();
        assert!(response[2].is_null(), "{name}: {response}");
        response[3]["value"].take()
    }

    #[track_caller]
    fn evaluate(&mut self, expression: &str) -> Value {
        let script = json!({ "script": format!("return {expression}"), "args": [] });
        self.call("WebDriver:ExecuteScript", &script)
    }

    #[track_caller]
    fn wait(&mut self, condition: &str) {
        eventually(condition, || self.evaluate(condition) == true);
    }
}

#[test(slow, needs(Program("firefox-esr")))]
fn a_story_unfolds_and_leads_to_the_timeline_and_back() {
    let mut firefox = Firefox::start();
    let url = format!("file://{}", campaign().2.join("report.html").display());
    firefox.call("WebDriver:Navigate", &json!({ "url": url }));
    firefox.wait("document.documentElement.dataset.explored === 'yes'");
    firefox.evaluate("document.querySelector('#story .row.step button[data-fold]').click()");
    assert_eq!(
        firefox.evaluate("document.querySelector('.unfolded .row').checkVisibility()"),
        true
    );

    firefox.evaluate("document.querySelector('h1 a').click()");
    let is_in_view = "((box) => box.top >= 0 && box.bottom <= innerHeight)(document.querySelector('#violation').getBoundingClientRect())";
    firefox.wait(&format!("location.hash.includes('go=violation') && {is_in_view}"));
    firefox.evaluate("document.querySelector('#violation .at a').click()");
    firefox.wait("document.activeElement.matches('.panel')");
    let selected = firefox.evaluate("document.querySelector('#details strong').textContent");
    assert!(selected.as_str().unwrap().starts_with("✗ client "), "{selected}");
    assert_eq!(firefox.evaluate(is_in_view), false);

    firefox.evaluate("history.back()");
    firefox.wait(&format!("{is_in_view} && document.querySelector('#details .none') !== null"));
    assert_eq!(firefox.evaluate("document.querySelectorAll('.unfolded').length"), 1);
}
