//! How the time for a story grows with its run.
//!
//! ```text
//! cargo bench --bench story
//! ```
//!
//! Each run is ten times as long as the one before, and has ten times the messages. The violation is moved to its end,
//! so that all steps are ranked. The last column is the time per message, as a ratio to that of the shortest run.

#![allow(clippy::disallowed_methods, reason = "it starts the program and measures time")]

use anyhow::{Context, Result};
use chaos::check::Verdict;
use chaos_cli::report::folder;
use chaos_story::Story;
use std::fs;
use std::process::Command;
use std::time::Instant;

const REPETITIONS: usize = 5;

fn main() -> Result<()> {
    println!("{:>9} {:>9} {:>6} {:>9} {:>6}", "messages", "steps", "rows", "ms", "ratio");
    let mut baseline = None;
    for duration in ["2s", "20s", "200s"] {
        let home = tempfile::tempdir()?;
        let workload = format!(
            "target: {{ name: raft, mutant: deposed-leader-read }}\nnodes: 3\nswarm: false\nduration: {duration}\n\
             rate: 50/s\nfaults: [partition: {{ shapes: [leader], every: 1s, lasts: 600ms }}]"
        );
        fs::write(home.path().join("w.yaml"), workload)?;
        let arguments = "run w.yaml --sim --until-fail --seed 1 -j 1 --no-shrink --format json";
        let mut chaos = Command::new(env!("CARGO_BIN_EXE_chaos"));
        let output = chaos.args(arguments.split(' ')).current_dir(home.path()).output()?;
        let report: serde_json::Value = serde_json::from_slice(&output.stdout)
            .with_context(|| String::from_utf8_lossy(&output.stderr).into_owned())?;
        let text =
            |value: &serde_json::Value| value.as_str().map(str::to_owned).context("no finding");
        let run =
            home.path().join(text(&report["out"])?).join(text(&report["findings"][0]["folder"])?);
        let saved = folder::read(&run)?;
        let violation = saved.outcomes.iter().find_map(|outcome| match &outcome.verdict {
            Verdict::Invalid(violation) => Some(violation.clone()),
            _ => None,
        });
        let mut violation = violation.context("no violation")?;
        violation.time = None;
        let (mut fastest, mut size) = (f64::MAX, (0, 0));
        for _ in 0..REPETITIONS {
            let began = Instant::now();
            let story = Story::of(&saved.run(), &violation).context("no story")?;
            fastest = fastest.min(began.elapsed().as_secs_f64());
            size = (story.steps(), story.rows.len());
        }
        let messages = saved.execution.messages.as_ref().context("no messages")?.sent.len();
        let each = fastest / messages as f64;
        let ratio = each / *baseline.get_or_insert(each);
        println!("{messages:>9} {:>9} {:>6} {:>9.1} {ratio:>6.2}", size.0, size.1, fastest * 1e3);
    }
    Ok(())
}
