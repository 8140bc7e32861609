//! The calls of `kubectl` for one campaign.

use super::job::Template;
use super::visit::Executable;
use crate::campaign::remote::call::{TIMEOUT, ask, call, text};
use crate::campaign::remote::inputs::CHAOS;
use crate::campaign::remote::pod::Errand;
use crate::campaign::remote::stored::{UNKNOWN_ERRAND, last_words};
use chaos::shrink::Interrupt;
use chaos_os::sync::lock;
use serde_json::{Value, json};
use std::fs::File;
use std::io::{self, Seek, Write};
use std::path::Path;
use std::process::Command;
use std::sync::Mutex;
use std::time::{Duration, Instant};
use tempfile::tempfile;

/// A pod that gives no results for so long is replaced, unless the cluster is known to be slow.
pub(super) const SILENCE: Duration = Duration::from_secs(15);

pub(super) struct Kubectl {
    pub(super) template: Template,
    /// Those of `--on-args`.
    pub(super) args: String,
    /// Ends the errands that are under way.
    pub(super) abort: Interrupt,
    /// The longest errand without input so far. On a busy node, starting a process in a container takes many seconds.
    pub(super) slowest: Mutex<Duration>,
}

impl Kubectl {
    fn command(&self, words: &[&str]) -> Command {
        let mut command = Command::new("kubectl");
        if !self.template.namespace().is_empty() {
            command.arg(format!("--namespace={}", self.template.namespace()));
        }
        command.args(self.args.split_whitespace()).args(words);
        command
    }

    /// Checks the rights whose lack would show only when jobs exist.
    pub(super) fn check_rights(&self) -> io::Result<()> {
        for (verb, resource) in [("delete", "jobs"), ("get", "pods"), ("create", "pods/exec")] {
            let (kind, part) = resource.split_once('/').unwrap_or((resource, ""));
            let mut question =
                self.command(&["auth", "can-i", verb, kind, &format!("--subresource={part}")]);
            if text(call(&mut question, tempfile()?, TIMEOUT, &self.abort)?.stdout)?
                .starts_with("no")
            {
                return Err(io::Error::other(format!(
                    "the cluster forbids your account to {verb} `{resource}`: `chaos help clusters` has the Role that chaos needs"
                )));
            }
        }
        Ok(())
    }

    /// The objects are the `items` of the result.
    pub(super) fn get(&self, kinds: &str, selector: &str) -> io::Result<Value> {
        let printed = ask(&mut self.command(&["get", kinds, selector, "--output=json"]))?;
        serde_json::from_str(&printed).map_err(|_| {
            let line = printed.lines().next().unwrap_or_default();
            io::Error::other(format!(
                "`kubectl` printed `{line}` instead of JSON: a wrapper must print its own text to standard error"
            ))
        })
    }

    pub(super) fn create(&self, jobs: &[Value]) -> io::Result<()> {
        let mut file = tempfile()?;
        file.write_all(
            json!({ "apiVersion": "v1", "kind": "List", "items": jobs }).to_string().as_bytes(),
        )?;
        file.rewind()?;
        let output =
            call(&mut self.command(&["create", "--filename=-"]), file, TIMEOUT, &self.abort)?;
        // Each job has the same error.
        let why = output.stderr.lines().next_back().unwrap_or_default();
        let refusal = io::Error::other(format!("kubectl refused the job: {why}"));
        output.checked().map(drop).map_err(|_| refusal)
    }

    /// Deletes jobs with their pods, by names or by a selector.
    pub(super) fn delete(&self, jobs: &[&str]) -> io::Result<()> {
        ask(self.command(&["delete", "jobs", "--wait=false", "--ignore-not-found"]).args(jobs))
            .map(drop)
    }

    pub(super) fn last_words(&self, pod: &str) -> String {
        let mut logs =
            self.command(&["logs", pod, "--tail=20", "--container", self.template.container()]);
        let log = tempfile()
            .and_then(|stdin| text(call(&mut logs, stdin, SILENCE, &self.abort)?.checked()?));
        log.map_or_else(|error| format!("cannot read its log: {error}"), |log| last_words(&log))
    }

    pub(super) fn exec(
        &self,
        pod: &str,
        executable: Executable,
        errand: &Errand,
        stdin: File,
    ) -> io::Result<File> {
        /// The exit code for an unknown errand.
        const USAGE: i32 = 64;
        let mut exec = self.command(&["exec", pod, "--container", self.template.container()]);
        let has_input = stdin.metadata()?.len() > 0;
        if has_input {
            exec.arg("--stdin");
        }
        exec.arg("--");
        match (executable, &self.template.command()[..]) {
            (Executable::Sent, [.., "pod", folder]) => {
                exec.arg(Path::new(folder).join(CHAOS)).args(["pod", folder])
            }
            (_, command) => exec.args(command),
        };
        exec.args(errand.words().split(' '));
        let least = if matches!(errand, Errand::Take { .. }) { SILENCE } else { TIMEOUT };
        let (timeout, began) =
            ((*lock(&self.slowest) * 4).clamp(least, TIMEOUT * 2), Instant::now());
        let output = call(&mut exec, stdin, timeout, &self.abort);
        if !has_input {
            let mut slowest = lock(&self.slowest);
            *slowest = began.elapsed().max(*slowest);
        }
        let output = output?;
        if output.code == Some(USAGE) {
            return Err(io::Error::new(io::ErrorKind::Unsupported, UNKNOWN_ERRAND));
        }
        output.checked()
    }
}
