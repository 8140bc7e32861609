//! Hides lines of a node's `/etc/hosts`, so that its resolver asks the name server.

use std::fs::{self, File};
use std::io::{self, Write};
use std::net::Ipv4Addr;
use std::path::Path;

/// What a hidden line begins with.
const HIDDEN: &str = "#dns ";

/// Comments out the lines whose address `is_hidden`, and restores the rest. The file is in use, so it never shrinks.
pub(super) fn hide(path: &Path, is_hidden: impl Fn(Ipv4Addr) -> bool) -> io::Result<()> {
    let old = String::from_utf8_lossy_owned(fs::read(path)?);
    let line = |line: &str| {
        let line = line.trim_start_matches(HIDDEN);
        let address = line.split_whitespace().next().and_then(|word| word.parse().ok());
        [if address.is_some_and(&is_hidden) { HIDDEN } else { "" }, line, "\n"].concat()
    };
    let new: String = old.trim_end().lines().map(line).collect();
    let padding = "\n".repeat(old.len().saturating_sub(new.len()));
    File::options().write(true).open(path)?.write_all((new + &padding).as_bytes())
}
