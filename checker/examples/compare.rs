//! Compares the checker with the published verdicts of public histories, which are not in this repository.
//!
//! ```sh
//! cargo run -p chaos-checker --example compare DIRECTORY
//! ```
//!
//! The README says what the directory holds. The exit code is 1 if a verdict differs, a counterexample does not stand by
//! itself, or a file cannot be read.
#![allow(clippy::disallowed_methods, reason = "reads files")]

use std::error::Error;
use std::fs;
use std::path::Path;
use std::process::ExitCode;

use chaos_checker::transactions::{Anomaly, Invariant, Level, Workload, check_transactions};
use chaos_checker::{Budget, Format, History, Kind, Verdict, read};

#[path = "../tests/common/counterexample.rs"]
#[allow(unreachable_pub, reason = "shared with the tests")]
mod counterexample;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// Histories of elle-cli, with the strongest level that holds and the anomaly that breaks the next one.
const ISOLATION: [(&str, Option<Level>, &str); 5] = [
    ("paper-example.edn", Some(Level::ReadCommitted), "G-single"),
    ("paper-example.json", Some(Level::ReadCommitted), "G-single"),
    ("list-append-gh-30.edn", Some(Level::SnapshotIsolation), "G2-item"),
    // Elle calls these valid, although they read 3, which no transaction wrote.
    ("rw-register.edn", None, "garbage-read"),
    ("rw-register.json", None, "garbage-read"),
];

/// Histories of elle-cli, with an invariant and its breach.
const INVARIANTS: [(&str, &str, Option<&str>); 4] = [
    ("bank.edn", "bank", None),
    ("bank-negative-balances.json", "bank", Some("negative-balance")),
    ("bank-negative-balances.json", "bank:debts", None),
    ("long-fork.edn", "long-fork", Some("long-fork")),
];

fn main() -> Result<ExitCode> {
    let directory = std::env::args_os().nth(1).ok_or("usage: compare DIRECTORY")?;
    let directory = Path::new(&directory);
    let mut results = Vec::new();
    for (file, valid) in manifest(&directory.join("MANIFEST.tsv"))? {
        let path = directory.join(file);
        results.push((linearizability(&path, valid), path));
    }
    for (file, holds, anomaly) in ISOLATION {
        let path = directory.join("transactions").join(file);
        results.push((isolation(&path, holds, anomaly), path));
    }
    for (file, name, breach) in INVARIANTS {
        let path = directory.join("transactions").join(file);
        results.push((invariant(&path, name, breach), path));
    }
    for (result, path) in &results {
        if let Err(error) = result {
            println!("{}: {error}", path.display());
        }
    }
    let agreed = results.iter().filter(|(result, _)| result.is_ok()).count();
    println!("{agreed} of {} verdicts agree", results.len());
    Ok(if agreed == results.len() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

/// The listed files, and whether each is linearizable.
fn manifest(path: &Path) -> Result<Vec<(String, bool)>> {
    let place = path.display();
    let text = fs::read_to_string(path).map_err(|error| format!("{place}: {error}"))?;
    let mut rows = text.lines().map(|line| line.split('\t').collect::<Vec<_>>());
    let header = rows.next().unwrap_or_default();
    let column = |name: &str| {
        let found = header.iter().position(|cell| *cell == name);
        found.ok_or_else(|| format!("{place}: no column `{name}`"))
    };
    let (file, verdict) = (column("file")?, column("expected_verdict")?);
    let entry = |row: Vec<&str>| match (row.get(file), row.get(verdict)) {
        (Some(file), Some(it)) if it.starts_with("linearizable") => Ok(((*file).into(), true)),
        (Some(file), Some(it)) if it.starts_with("NOT linearizable") => Ok(((*file).into(), false)),
        _ => Err(format!("{place}: no file or no verdict in {row:?}").into()),
    };
    rows.map(entry).collect()
}

fn load(path: &Path) -> Result<(Format, History)> {
    Ok(read(&fs::read(path)?[..])?)
}

fn linearizability(path: &Path, valid: bool) -> Result<()> {
    let (format, history) = load(path)?;
    // A history without operations fits every model.
    let kind = Kind::detect(format, &history).or(history.is_empty().then_some(Kind::Register));
    let kind = kind.ok_or("no model fits")?;
    match kind.check(&history, &Budget::default())? {
        Verdict::Valid(_) if valid => Ok(()),
        Verdict::Invalid(violation) if !valid => {
            Ok(counterexample::stands_by_itself(kind, &history, &violation)?)
        }
        found => Err(format!("the published verdict is not: {found}").into()),
    }
}

fn isolation(path: &Path, holds: Option<Level>, anomaly: &str) -> Result<()> {
    let (_, history) = load(path)?;
    let workload = Workload::detect(&history).ok_or("no transactions")?;
    let found = check_transactions(&history, workload, &Budget::default())?;
    same(&(found.holds, found.broken().map(Anomaly::name).as_deref()), &(holds, Some(anomaly)))
}

fn invariant(path: &Path, name: &str, breach: Option<&str>) -> Result<()> {
    let found = name.parse::<Invariant>()?.check(&load(path)?.1)?;
    same(&found.map(|breach| breach.kind), &breach)
}

fn same<T: PartialEq + std::fmt::Debug>(found: &T, expected: &T) -> Result<()> {
    if found == expected { Ok(()) } else { Err(format!("{found:?}, not {expected:?}").into()) }
}
