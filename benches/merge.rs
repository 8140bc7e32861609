//! How long `chaos merge` takes, and how much memory it needs, for campaigns of a thousand shards.
//!
//! ```text
//! cargo bench --bench merge -- 1000000 3000000 10000000
//! ```
//!
//! The shards are copies of a real one with other seeds. Most of their runs fail, so a million take about
//! four gigabytes.

#![allow(clippy::disallowed_methods, reason = "it writes shards and starts the program")]

use anyhow::{Context, Result, ensure};
use std::fs::{self, File};
use std::io::{BufWriter, Write};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

const CHAOS: &str = env!("CARGO_BIN_EXE_chaos");
const SHARDS: u64 = 1000;

fn main() -> Result<()> {
    let sizes: Vec<u64> = std::env::args().filter_map(|size| size.parse().ok()).collect();
    let sizes = if sizes.is_empty() { vec![100_000, 300_000, 1_000_000] } else { sizes };
    println!("{:>12} {:>9} {:>9} {:>9}", "runs", "seconds", "MiB", "page, KiB");
    for runs in sizes {
        let home = tempfile::tempdir()?;
        shards(home.path(), runs)?;
        let began = Instant::now();
        let merged = home.path().join("merged");
        let mut merge = Command::new(CHAOS);
        merge.arg("merge").arg(home.path().join("shards")).arg("--out").arg(&merged);
        let status = merge.output()?.status;
        let seconds = began.elapsed().as_secs_f64();
        ensure!(status.code() == Some(1), "some runs fail, so it ends with 1: {status}");
        let usage = nix::sys::resource::getrusage(nix::sys::resource::UsageWho::RUSAGE_CHILDREN)?;
        let page = only(&merged)?.join("index.html").metadata()?.len() >> 10;
        println!("{runs:>12} {seconds:>9.1} {:>9} {page:>9}", usage.max_rss() >> 10);
    }
    Ok(())
}

/// Writes a thousand shards with so many runs together.
fn shards(home: &Path, runs: u64) -> Result<()> {
    let workload = home.join("w.yaml");
    let text = "target: { name: raft, mutant: ack-before-sync }\nnodes: 3\nduration: 1s\n\
                faults:\n  - kill: { victims: [all], every: 600ms, lasts: 100ms }\n";
    fs::write(&workload, text)?;
    let mut chaos = Command::new(CHAOS);
    chaos.arg("run").arg(&workload).args(["-n", "30000", "--seed", "0", "--shard", "1/1000"]);
    chaos.args(["--sim", "--no-shrink", "--out"]).arg(home.join("real"));
    chaos.output()?;
    let real = only(&home.join("real"))?;
    let campaign = fs::read_to_string(real.join("campaign.json"))?;
    let lines = fs::read_to_string(real.join("runs.jsonl"))?;
    let lines: Vec<&str> = lines.lines().collect();
    for shard in 0..SHARDS {
        let folder = home.join(format!("shards/{shard}"));
        fs::create_dir_all(&folder)?;
        let own = format!("\"{}/{SHARDS}\"", shard + 1);
        fs::write(folder.join("campaign.json"), campaign.replace("\"1/1000\"", &own))?;
        let mut file = BufWriter::new(File::create(folder.join("runs.jsonl"))?);
        for run in 0..runs / SHARDS {
            let line = lines[run as usize % lines.len()];
            let mut record: serde_json::Value = serde_json::from_str(line)?;
            record["seed"] = (run * SHARDS + shard).into();
            record["folder"] = serde_json::Value::Null;
            serde_json::to_writer(&mut file, &record)?;
            file.write_all(b"\n")?;
        }
        file.flush()?;
    }
    Ok(())
}

fn only(folder: &Path) -> Result<PathBuf> {
    let entry = fs::read_dir(folder)?.next().context("a campaign")??;
    Ok(entry.path())
}
