//! `chaos cache`: lists and prunes the builds that saved exact runs need.

use super::exit::{Blame, ExitCode, Failure};
use super::say::say;
use crate::exact::builds::{Cache, Entry, LIMIT_VARIABLE, MB};
use anyhow::Context;
use chaos::story::words::count;
use clap::Args;
use jiff::Zoned;

#[derive(Debug, Args)]
pub(super) struct CacheArgs {
    /// Delete the least recently used programs until at most so many megabytes are left; 0 deletes all
    #[arg(long, value_name = "MB")]
    prune: Option<u64>,
}

pub(super) fn cache(args: &CacheArgs) -> Result<ExitCode, Failure> {
    let cache = Cache::open().usage()?;
    let place = || cache.directory.display().to_string();
    if let Some(megabytes) = args.prune {
        let deleted = cache.prune(megabytes.saturating_mul(MB), &[]);
        say(&format!("deleted {}\n", total(&deleted.with_context(place).unavailable()?)))?;
    }
    let entries = cache.entries().with_context(place).unavailable()?;
    for Entry { directory, size, used } in &entries {
        let name = directory.file_name().unwrap_or_default().display();
        let used = Zoned::try_from(*used).unwrap_or_default().strftime("%F %R").to_string();
        say(&format!("{name}  {:>4} MB  last used {used}\n", size.div_ceil(MB)))?;
    }
    let limit = cache.limit / MB;
    say(&format!("{}: {}, of at most {limit} MB ({LIMIT_VARIABLE})\n", place(), total(&entries)))?;
    Ok(ExitCode::Valid)
}

fn total(entries: &[Entry]) -> String {
    let bytes: u64 = entries.iter().map(|entry| entry.size).sum();
    format!("{}, {} MB", count(entries.len() as u64, "program"), bytes.div_ceil(MB))
}
