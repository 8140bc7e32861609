//! The debug log of chaos itself, as with `RUST_LOG=chaos=debug`.
//!
//! It has only names, numbers and times: never a command, a variable, or a text of the system under test. So it shows no
//! secret. Guests and nodes do not start it.

use std::io::Write;
use std::time::Instant;

const VARIABLE: &str = "RUST_LOG";
/// Has our part of it for the chaos that this process starts.
const OWN_VARIABLE: &str = "CHAOS_LOG";

/// A bare level such as `debug` is meant for the program under test.
fn is_ours(directive: &&str) -> bool {
    let name = directive.trim().split(['=', ':']).next().unwrap_or_default();
    ["chaos", "chaos_cli"].contains(&name) || name.starts_with("chaos_backend")
}

#[allow(clippy::disallowed_methods, reason = "the log reads the environment and the clock")]
pub(crate) fn start() {
    let directives = std::env::var(VARIABLE).unwrap_or_default();
    let (ours, others): (Vec<_>, Vec<_>) = directives.split(',').partition(is_ours);
    let mut ours = ours.join(",");
    if ours.is_empty() {
        ours = std::env::var(OWN_VARIABLE).unwrap_or_default();
    } else {
        separate(&ours, &others.join(","));
    }
    if ours.is_empty() {
        return;
    }
    let (mut logger, began) = (env_logger::Builder::new(), Instant::now());
    logger.parse_filters(&ours).format(move |out, record| {
        let seconds = began.elapsed().as_secs_f64();
        writeln!(out, "[{seconds:.3} {} {}] {}", record.level(), record.target(), record.args())
    });
    // A program that embeds chaos may have a logger already.
    if logger.try_init().is_ok() {
        let (version, system, cpu) =
            (env!("CARGO_PKG_VERSION"), std::env::consts::OS, std::env::consts::ARCH);
        log::debug!("chaos {version} on {system}, {cpu}");
    }
}

/// A filter that names only chaos would hide all lines of a program that inherits it.
#[cfg(backend)]
fn separate(ours: &str, others: &str) {
    use crate::platform::{remove_env, set_env};
    // It fails only in a program that embeds chaos and has threads, which cannot start clusters either.
    let _ = set_env([(OWN_VARIABLE, ours), (VARIABLE, others)]);
    if others.is_empty() {
        let _ = remove_env(VARIABLE);
    }
}

#[cfg(not(backend))]
fn separate(_ours: &str, _others: &str) {}
