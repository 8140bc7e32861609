//! `chaos cache`: lists and prunes the images, and the builds that saved exact runs need.

use crate::cli::args::CacheArgs;
use crate::cli::exit::{Blame, ExitCode, Failure};
use crate::cli::say::say;
use crate::platform::exact::builds::{self, Cache, Entry, MB};
use crate::platform::image::{self, Cached, Store};
use anyhow::Context;
use chaos::explanation::words::count;
use jiff::ZonedDateTime;
use std::time::SystemTime;

pub(super) fn cache(args: &CacheArgs) -> Result<ExitCode, Failure> {
    let (cache, store) = (Cache::open().usage()?, Store::open().usage()?);
    let place = || cache.directory.display().to_string();
    let store_place = || store.path().display().to_string();
    if let Some(megabytes) = args.prune {
        let deleted = cache.prune(megabytes.saturating_mul(MB), &[]);
        say(&format!("deleted {}\n", programs(&deleted.with_context(place).unavailable()?)))?;
    }
    if let Some(megabytes) = args.prune_images {
        let deleted = store.prune(megabytes.saturating_mul(MB));
        say(&format!("deleted {}\n", images(&deleted.with_context(store_place).unavailable()?)))?;
    }

    let trees = store.trees().with_context(store_place).unavailable()?;
    for Cached { tree, label, size, used } in &trees {
        say(&format!("{}\n", format!("{}  {label}", row(tree.short(), *size, *used)).trim_end()))?;
    }
    say(&summary(&store_place(), &images(&trees), store.limit(), image::LIMIT_VARIABLE))?;

    let entries = cache.entries().with_context(place).unavailable()?;
    for Entry { directory, size, used } in &entries {
        let name = directory.file_name().unwrap_or_default().to_string_lossy();
        say(&format!("{}\n", row(&name, *size, *used)))?;
    }
    say(&summary(&place(), &programs(&entries), cache.limit, builds::LIMIT_VARIABLE))?;
    Ok(ExitCode::Valid)
}

fn row(name: &str, size: u64, used: SystemTime) -> String {
    let used = ZonedDateTime::try_from(used).unwrap_or_default().strftime("%F %R").to_string();
    format!("{name}  {:>4} MB  last used {used}", size.div_ceil(MB))
}

fn summary(place: &str, total: &str, limit: u64, variable: &str) -> String {
    format!("{place}: {total}, of at most {} MB ({variable})\n", limit / MB)
}

fn programs(entries: &[Entry]) -> String {
    total("program", entries.len(), entries.iter().map(|entry| entry.size).sum())
}

fn images(trees: &[Cached]) -> String {
    total("image", trees.len(), trees.iter().map(|tree| tree.size).sum())
}

fn total(noun: &str, number: usize, bytes: u64) -> String {
    format!("{}, {} MB", count(number as u64, noun), bytes.div_ceil(MB))
}
