//! Reports of a campaign and of its runs: files, pages, and the terminal.
//!
//! * [`folder`] writes and reads the folder of one run.
//! * [`Terminal`], [`RunsFile`], [`IndexPage`], [`JunitFile`], [`GitHub`] and [`Json`] are
//!   [sinks](crate::record::Sink) of a campaign's events.
//! * [`html`] makes the pages.

mod cases;
mod checks;
pub(crate) mod evidence;
pub(crate) mod file;
mod github;
pub mod html;
mod index;
mod json;
mod junit;
mod line_coverage;
pub(crate) mod night;
mod pcapng;
mod recoveries;
#[cfg(test)]
pub(crate) mod sample;
mod search;
pub(crate) mod stored;
mod terminal;
mod words;

pub use file::FolderError;
pub use github::GitHub;
pub use index::IndexPage;
pub use json::{Json, schema};
pub use junit::JunitFile;
pub use stored::folder::{self, SavedRun};
pub use stored::journal::{
    Journal, RunsFile, Took, begun, ended, is_running, start_of, whole_lines,
};
pub use stored::regressions::{REGRESSIONS, read as read_regressions, write as write_regressions};
pub use terminal::{Terminal, stdout_paint};
