//! Prints to the terminal. Control characters are escaped here, because messages contain names of files
//! and words of programs that anyone can choose.

use chaos_text::text;
use std::io::{self, Write};

/// Prints to standard output. A closed pipe, as `head` leaves it, is no error.
pub fn print(text: &str) -> io::Result<()> {
    print_raw(&text::lines(text))
}

/// Prints text that may contain colours and is escaped already.
pub fn print_raw(text: &str) -> io::Result<()> {
    let mut out = io::stdout();
    match out.write_all(text.as_bytes()).and_then(|()| out.flush()) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        other => other,
    }
}

/// Prints a line to standard error, if it is open.
pub fn print_error(line: &str) {
    let _ = writeln!(io::stderr(), "{}", text::without_ci_commands(&text::lines(line)));
}
