//! Calls a program of the cluster, and gives up if it makes no progress.

use chaos::shrink::Interrupt;
use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use std::fs::File;
use std::io::{self, Seek};
use std::os::unix::process::CommandExt;
use std::process::Command;
use std::thread::sleep;
use std::time::{Duration, Instant};
use tempfile::tempfile;

pub(super) const TIMEOUT: Duration = Duration::from_secs(60);

pub(super) struct Output {
    pub(super) code: Option<i32>,
    pub(super) stdout: File,
    pub(super) stderr: String,
}

impl Output {
    /// The standard output of a program that has succeeded.
    pub(super) fn checked(self) -> io::Result<File> {
        if self.code == Some(0) { Ok(self.stdout) } else { Err(io::Error::other(self.stderr)) }
    }
}

/// What a program prints.
pub(super) fn ask(command: &mut Command) -> io::Result<String> {
    text(call(command, tempfile()?, TIMEOUT, &Interrupt::default())?.checked()?)
}

/// Kills the program if it neither reads nor writes for the timeout, so a large transfer may take longer.
pub(super) fn call(
    command: &mut Command,
    mut stdin: File,
    timeout: Duration,
    abort: &Interrupt,
) -> io::Result<Output> {
    let (mut stdout, stderr) = (tempfile()?, tempfile()?);
    // The clones share their positions with the originals.
    command.stdin(stdin.try_clone()?).stdout(stdout.try_clone()?).stderr(stderr.try_clone()?);
    let mut child = command.process_group(0).spawn()?;
    let (mut transferred, mut since) = (0, Instant::now());
    loop {
        if let Some(status) = child.try_wait()? {
            stdout.rewind()?;
            return Ok(Output { code: status.code(), stdout, stderr: text(stderr)? });
        }
        let bytes = stdin.stream_position()? + stdout.stream_position()?;
        if bytes > transferred {
            (transferred, since) = (bytes, Instant::now());
        }
        if since.elapsed() > timeout || abort.is_set() {
            let _ = killpg(Pid::from_raw(child.id() as i32), Signal::SIGKILL);
            child.wait()?;
            let program = command.get_program().display();
            let message = format!("`{program}` did not respond for {} s", timeout.as_secs());
            return Err(io::Error::new(io::ErrorKind::TimedOut, message));
        }
        sleep(Duration::from_millis(20));
    }
}

pub(super) fn text(mut file: File) -> io::Result<String> {
    let mut bytes = Vec::new();
    file.rewind()?;
    io::copy(&mut file, &mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).trim().to_owned())
}

pub(super) fn require(program: &str, cluster: &str) -> io::Result<()> {
    let missing = format!("this machine has no {cluster}: the program `{program}` was not found");
    which::which(program).map(drop).map_err(|_| io::Error::other(missing))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_silent_program_times_out() {
        let (stdin, timeout) = (tempfile().unwrap(), Duration::from_millis(50));
        let result = call(Command::new("sleep").arg("600"), stdin, timeout, &Interrupt::default());
        assert_eq!(result.err().map(|error| error.kind()), Some(io::ErrorKind::TimedOut));
    }
}
