//! The user's side of `chaos replay --until`: prints what a command in a node prints, and passes keys to a shell.

use crate::cli::exit::{Blame, Failure};
use crate::cli::say::complain;
use crate::platform::process::cluster::{Activity, Keys, Question, Screen, Size, Stdin};
use crate::platform::process::find_program;
use anyhow::anyhow;
use chaos::explanation::words;
use chaos_node::{Nanos, NodeId};
use nix::errno::Errno;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::termios::{SetArg, Termios, cfmakeraw, tcgetattr, tcsetattr};
use std::env;
use std::io::{self, IsTerminal, Read, Write};
use std::os::fd::AsFd;
use std::time::{Duration, Instant};

/// The most bytes of piped commands.
const MOST_INPUT: u64 = 1 << 20;
/// How soon a shell at its prompt learns of a new size of the terminal.
const RESIZE: Duration = Duration::from_millis(200);

/// The command, or else a shell that reads the standard input.
pub(super) fn question(
    node: NodeId,
    words: &[String],
    in_container: bool,
) -> Result<Question, Failure> {
    if !words.is_empty() {
        return Ok(Question { node, words: words.to_vec(), stdin: Stdin::Empty });
    }
    let shell: &[&str] = match find_program("bash") {
        _ if in_container => {
            &["sh", "-c", "command -v bash > /dev/null && exec bash --norc; exec sh"]
        }
        Ok(_) => &["bash", "--norc"],
        Err(_) => &["sh"],
    };
    let stdin = if io::stdin().is_terminal() {
        Stdin::Terminal(env::var("TERM").unwrap_or_else(|_| "dumb".to_owned()), size())
    } else {
        let mut bytes = Vec::new();
        io::stdin().take(MOST_INPUT + 1).read_to_end(&mut bytes).usage()?;
        if bytes.is_empty() {
            return Err(anyhow!(
                "--until has nothing to run, because the standard input is empty and no terminal: pipe commands \
                 into it, or name one, such as `-- ps`"
            ))
            .usage();
        } else if bytes.len() as u64 > MOST_INPUT {
            return Err(anyhow!(
                "the standard input has more than 1 MiB of commands: put them in a file, and pass `-- sh /PATH/FILE`"
            ))
            .usage();
        }
        Stdin::Bytes(bytes)
    };
    Ok(Question { node, words: shell.iter().map(ToString::to_string).collect(), stdin })
}

fn size() -> Size {
    let size = terminal_size::terminal_size_of(io::stdin());
    size.map_or(Size { rows: 24, columns: 80 }, |(columns, rows)| Size {
        rows: rows.0,
        columns: columns.0,
    })
}

/// Dropping it restores the terminal.
pub(super) struct User<'a> {
    question: &'a Question,
    /// That of the node, for people.
    name: String,
    /// The terminal's mode before the first screen.
    cooked: Option<Termios>,
    size: Option<Size>,
    /// When the last keys were passed, in real time and in that of the run.
    last: (Instant, Nanos),
}

impl User<'_> {
    pub(super) fn new(question: &Question, name: String, at: Nanos) -> User<'_> {
        User { question, name, cooked: None, size: None, last: (Instant::now(), at) }
    }

    /// Shows a screen, and waits for keys: at a prompt for ever, and otherwise until real time has caught up.
    pub(super) fn respond(&mut self, screen: &Screen) -> io::Result<Keys> {
        let is_terminal = matches!(self.question.stdin, Stdin::Terminal(..));
        if is_terminal && self.cooked.is_none() {
            let (node, at) = (&self.name, words::at(self.last.1));
            complain(&format!(
                "{node} at {at}. Time passes only while a command runs. Ctrl-D exits."
            ));
            let mut raw = self.cooked.insert(tcgetattr(io::stdin())?).clone();
            cfmakeraw(&mut raw);
            tcsetattr(io::stdin(), SetArg::TCSADRAIN, &raw)?;
        }
        // It is the output of the user's own command, so it stays as it is.
        io::stdout().write_all(&screen.bytes).and_then(|()| io::stdout().flush())?;
        let ahead = Duration::from(screen.now.saturating_sub(self.last.1));
        let keys = match screen.activity {
            Activity::Busy if is_terminal => {
                self.keys(ahead.saturating_sub(self.last.0.elapsed()))?
            }
            Activity::Prompt => loop {
                let keys = self.keys(RESIZE)?;
                if !keys.bytes.is_empty() || keys.size.is_some() {
                    break keys;
                }
            },
            Activity::Busy | Activity::Exited => Keys::default(),
        };
        self.last = (Instant::now(), screen.now);
        Ok(keys)
    }

    fn keys(&mut self, timeout: Duration) -> io::Result<Keys> {
        let (stdin, mut bytes) = (io::stdin(), Vec::new());
        let timeout = PollTimeout::try_from(timeout).unwrap_or(PollTimeout::MAX);
        match poll(&mut [PollFd::new(stdin.as_fd(), PollFlags::POLLIN)], timeout) {
            Ok(0) | Err(Errno::EINTR) => {}
            Ok(_) => {
                // Not through the buffer of `stdin`, which `poll` does not see.
                let mut buffer = [0; 4096];
                match nix::unistd::read(&stdin, &mut buffer)? {
                    0 => return Err(io::Error::other("the terminal was closed")),
                    count => bytes.extend(&buffer[..count]),
                }
            }
            Err(error) => return Err(error.into()),
        }
        let size = size();
        let is_resized = self.size.replace(size).is_some_and(|before| before != size);
        Ok(Keys { bytes, size: is_resized.then_some(size) })
    }
}

impl Drop for User<'_> {
    fn drop(&mut self) {
        if let Some(cooked) = &self.cooked {
            let _ = tcsetattr(io::stdin(), SetArg::TCSADRAIN, cooked);
            complain(&format!("left {} at {}", self.name, words::at(self.last.1)));
        }
    }
}
