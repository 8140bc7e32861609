//! Runs the programs of a kernel build, so that Ctrl-C stops them.

use super::error::BuildError;
use chaos_backend_process::children;
use chaos_plan::interrupt::Interrupt;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use std::process::{Command, Stdio};
use std::thread;
use std::time::Duration;

/// Runs a program to its end and returns its output. An interrupt kills it with all that it started.
pub(super) fn run(interrupt: &Interrupt, command: &mut Command) -> Result<String, BuildError> {
    run_with_stderr(interrupt, command, Stdio::piped())
}

pub(super) fn run_with_stderr(
    interrupt: &Interrupt,
    command: &mut Command,
    stderr: Stdio,
) -> Result<String, BuildError> {
    if interrupt.is_set() {
        return Err(BuildError::Interrupted);
    }
    let name = command.get_program().to_string_lossy().into_owned();
    let failed = |why: String| BuildError::Program(name.clone(), why);
    let spawned = command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(stderr).spawn();
    let child = spawned.map_err(|error| failed(error.to_string()))?;
    let pid = child.id() as i32;
    let done = thread::scope(|scope| {
        let waiter = scope.spawn(|| child.wait_with_output());
        while !waiter.is_finished() && !interrupt.is_set() {
            thread::sleep(Duration::from_millis(20));
        }
        if !waiter.is_finished() {
            kill_tree(pid);
        }
        waiter.join().expect("waiting does not panic")
    });
    let done = done.map_err(|error| failed(error.to_string()))?;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    if done.status.success() {
        Ok(text(&done.stdout))
    } else if done.stderr.is_empty() {
        Err(failed(done.status.to_string()))
    } else {
        Err(failed(end_of(&text(&done.stderr))))
    }
}

/// Each process is stopped first, so that it starts no further child.
fn kill_tree(pid: i32) {
    let _ = kill(Pid::from_raw(pid), Signal::SIGSTOP);
    children(pid).into_iter().for_each(kill_tree);
    let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
}

fn end_of(text: &str) -> String {
    let lines: Vec<_> = text.lines().collect();
    lines[lines.len().saturating_sub(20)..].join("\n")
}

#[cfg(test)]
mod tests {
    use super::{BuildError, Command, Duration, Interrupt, run, thread};

    /// The grandchild holds the pipes, so `run` returns only if it is killed too.
    #[test]
    fn an_interrupt_kills_a_program_and_starts_no_other() {
        let (interrupt, folder) = (Interrupt::default(), tempfile::tempdir().unwrap());
        let mut slow = Command::new("sh");
        slow.args(["-c", "sleep 9999 & touch started; wait"]).current_dir(&folder);
        thread::scope(|scope| {
            let running = scope.spawn(|| run(&interrupt, &mut slow));
            while !folder.path().join("started").exists() {
                thread::sleep(Duration::from_millis(5));
            }
            interrupt.set();
            running.join().unwrap().unwrap_err();
        });
        assert!(matches!(run(&interrupt, &mut Command::new("true")), Err(BuildError::Interrupted)));
    }
}
