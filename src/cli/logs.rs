//! `chaos logs` and `chaos replay --trace`: the events of a run, one column per node.

use super::args::{ColourArg, LogsArgs, LookArgs};
use super::exit::{Blame, ExitCode, Failure};
use super::pager::page;
use crate::campaign::options::FormatOption;
use crate::record::{CampaignEvent, Sink, Status};
use crate::report::evidence::EvidenceReport;
use crate::report::folder;
use anyhow::{Context, anyhow};
use chaos::check::Outcome;
use chaos::explanation::Run;
use chaos::explanation::columns::{self, Look};
use chaos::text::{one_line, without_ci_commands};
use chaos_node::Nanos;
use chaos_story::Story;
use std::io::{self, Write};
use std::path::Path;

/// The default width without a terminal.
const WIDTH: usize = 120;

pub(super) fn logs(args: &LogsArgs) -> Result<ExitCode, Failure> {
    check_run(&args.run).usage()?;
    let saved = folder::read(&args.run).usage()?;
    if args.format == FormatOption::Json {
        let violations = saved.outcomes.iter().filter_map(Outcome::violation);
        let all =
            Vec::from_iter(violations.map(|violation| EvidenceReport::of(&saved.run(), violation)));
        page(&(serde_json::to_string_pretty(&all).unavailable()? + "\n"), false)?;
        return Ok(ExitCode::Valid);
    }
    if args.story {
        page(
            &story(&saved.run()).with_context(|| args.run.display().to_string()).usage()?,
            !args.no_pager,
        )?;
        return Ok(ExitCode::Valid);
    }
    let mut text = columns::lines(&saved.run(), &look(&args.look)).join("\n");
    text.push('\n');
    let wants_messages =
        args.look.messages || args.look.topics.iter().any(|it| it == "send" || it == "receive");
    if wants_messages && saved.execution.messages.is_none() {
        text += "note: this folder has no recorded messages; for an exact run, `chaos replay RUN --exact` records them\n";
    }
    page(&text, !args.no_pager)?;
    Ok(ExitCode::Valid)
}

fn story(run: &Run<'_>) -> anyhow::Result<String> {
    let violation = run
        .violation()
        .context("this run has no violation, so it has no story: leave out --story")?;
    let story = Story::of(run, violation)
        .context("a test has no nodes, so it has no story: leave out --story")?;
    let title = format!("{} violated: {}", violation.property, one_line(&violation.summary));
    let lines = [title].into_iter().chain(chaos_story::text::lines(&story));
    Ok(lines.map(|line| without_ci_commands(&line) + "\n").collect())
}

/// Explains what to name instead if the path is not the folder of a run.
pub(super) fn check_run(path: &Path) -> anyhow::Result<()> {
    let place = path.display();
    if !path.is_dir() {
        std::fs::metadata(path).with_context(|| place.to_string())?;
        return Err(anyhow!("{place}: not a folder, expected the folder of a saved run"));
    }
    if path.join("verdict.json").exists() {
        return Ok(());
    }
    let runs = path.join("runs");
    let mut names: Vec<_> =
        std::fs::read_dir(&runs).into_iter().flatten().flatten().map(|run| run.path()).collect();
    names.sort();
    Err(match names.first() {
        Some(run) => anyhow!(
            "{place}: this is a campaign, choose one of its runs, such as {}",
            run.display()
        ),
        None => anyhow!("{place}: not the folder of a run: it contains no verdict.json"),
    })
}

pub(super) fn look(args: &LookArgs) -> Look {
    let mut topics = args.topics.clone();
    if args.messages && !topics.is_empty() {
        topics.extend(["send", "receive"].map(str::to_owned));
    }
    Look {
        topics,
        messages: args.messages,
        ignore: args.ignore.clone(),
        nodes: args.node.clone(),
        from: args.from.unwrap_or(Nanos::ZERO),
        to: args.to.unwrap_or(Nanos::MAX),
        width: args.width.map_or_else(width, usize::from),
        colours: match args.color.unwrap_or(ColourArg::Auto) {
            ColourArg::Always => true,
            ColourArg::Never => false,
            ColourArg::Auto => crate::report::stdout_paint().colours,
        },
    }
}

/// The width of the terminal, even if the output goes to a pager.
fn width() -> usize {
    terminal_size::terminal_size().map_or(WIDTH, |(width, _)| usize::from(width.0))
}

/// Prints the first failing run of a finished campaign, or its first run if none failed.
pub(super) struct LogsSink(pub(super) Look);

impl Sink for LogsSink {
    fn event(&mut self, event: &CampaignEvent) -> io::Result<()> {
        let CampaignEvent::Ended(end) = event else { return Ok(()) };
        let shown = end.runs.shown();
        let kept = || shown.iter().filter(|run| run.folder.is_some());
        let failing = kept().find(|run| run.status == Status::Invalid).or_else(|| kept().next());
        let Some(run) = failing.and_then(|run| run.folder.as_ref()) else { return Ok(()) };
        let saved = folder::read(&end.start.out.join(run)).map_err(io::Error::other)?;
        let mut out = io::BufWriter::new(io::stdout());
        writeln!(out)?;
        for line in columns::lines(&saved.run(), &self.0) {
            writeln!(out, "{line}")?;
        }
        out.flush()
    }
}
