//! The debug log of chaos itself, as with `RUST_LOG=chaos=debug`.
//!
//! It has only names, numbers and times: never a command, a variable, or a text of the system under test. So it shows no
//! secret. Guests and nodes do not start it.

use std::io::Write;
use std::time::Instant;

pub(crate) const VARIABLE: &str = "RUST_LOG";

/// A bare level such as `debug` is meant for the program under test.
fn is_ours(directive: &&str) -> bool {
    let name = directive.trim().split(['=', ':']).next().unwrap_or_default();
    ["chaos", "chaos_cli", "chaos_backend", "chaos_backend_process"].contains(&name)
}

#[allow(clippy::disallowed_methods, reason = "the log reads the environment and the clock")]
pub(crate) fn start() {
    let directives = std::env::var(VARIABLE).unwrap_or_default();
    let ours = Vec::from_iter(directives.split(',').filter(is_ours)).join(",");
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

/// What a test inherits of the variable, so that the log changes no exact run.
#[cfg(backend)]
pub(crate) fn without_ours(directives: &str) -> Option<String> {
    let others = Vec::from_iter(directives.split(',').filter(|directive| !is_ours(directive)));
    (!others.is_empty()).then(|| others.join(","))
}
