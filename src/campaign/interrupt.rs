//! Ctrl-C.

use chaos::shrink::Interrupt;
use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::iterator::Signals;
use signal_hook::low_level::exit;
use std::io;
use std::thread;
use std::time::{Duration, Instant};

/// A signal this soon after the first is not a second Ctrl-C: the `timeout` command sends its signal twice at once.
const TWICE: Duration = Duration::from_millis(200);

/// Starts a thread that waits for signals. The first SIGINT or SIGTERM interrupts the work, and the
/// second one ends the program at once.
pub fn interrupt_on_signals() -> io::Result<Interrupt> {
    let interrupt = Interrupt::default();
    let (mut signals, flag) = (Signals::new([SIGINT, SIGTERM])?, interrupt.clone());
    thread::Builder::new().name("signals".to_owned()).spawn(move || {
        let mut signals = signals.forever();
        signals.next();
        flag.set();
        let first = Instant::now();
        if signals.any(|_| first.elapsed() > TWICE) {
            exit(130);
        }
    })?;
    Ok(interrupt)
}
