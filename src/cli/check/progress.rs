//! Shows how far a long check is, if standard error is a terminal.

use chaos_checker::History;
use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use std::fs::File;
use std::io::Read;
use std::time::Duration;

/// Disappears when it is dropped.
pub(super) struct Progress(ProgressBar);

impl Default for Progress {
    fn default() -> Progress {
        let bar = ProgressBar::with_draw_target(None, ProgressDrawTarget::stderr());
        bar.set_style(ProgressStyle::with_template("").unwrap_or_else(|_| bar.style()));
        // It starts a thread, which takes longer than checking a small history.
        if !bar.is_hidden() {
            bar.enable_steady_tick(Duration::from_millis(200));
        }
        Progress(bar)
    }
}

impl Progress {
    /// Follows how much of the file is read.
    pub(super) fn reading(&self, file: File) -> impl Read + use<> {
        let bytes = file.metadata().map_or(0, |file| file.len());
        self.0.set_length(bytes);
        self.style("reading {bar:30} {bytes} of {total_bytes}, {elapsed}");
        self.0.wrap_read(file)
    }

    pub(super) fn judging(&self, history: &History) {
        self.style("{spinner} checking {msg} operations, {elapsed}");
        self.0.set_message(history.len().to_string());
    }

    fn style(&self, template: &str) {
        if let Ok(style) = ProgressStyle::with_template(template) {
            self.0.set_style(style);
        }
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.0.finish_and_clear();
    }
}
