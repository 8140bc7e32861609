//! A campaign on GitHub Actions: an annotation for each new finding, and a summary of the step.
//!
//! Annotations are workflow commands, which the runner reads from both outputs. They go to the standard
//! error, because the last line of the standard output is the replay command. The summary is HTML, so that
//! no text from a run is read as Markdown.

use super::{night, recoveries, words};
use crate::record::{CampaignEnd, CampaignEvent, Finding, Sink, State, Status};
use chaos::diagnostic::Severity;
use chaos::text;
use maud::html;
use std::fs::OpenOptions;
use std::io::{self, Write};
use std::path::PathBuf;

/// GitHub shows ten annotations of a step.
const MOST: usize = 9;

pub struct GitHub {
    commands: Box<dyn Write + Send>,
    summary: Option<PathBuf>,
}

impl GitHub {
    /// Appends the summary to this file.
    pub fn new(summary: Option<PathBuf>) -> GitHub {
        GitHub { commands: Box::new(io::stderr()), summary }
    }
}

impl Sink for GitHub {
    fn event(&mut self, event: &CampaignEvent) -> io::Result<()> {
        let CampaignEvent::Ended(end) = event else { return Ok(()) };
        let findings = end.findings();
        // An expected violation is not an error.
        if end.status() != Status::Valid {
            self.commands.write_all(annotations(end, &findings).as_bytes())?;
        }
        for reported in end.diagnostics().iter().filter(|own| own.severity != Severity::Note) {
            let line =
                command("warning", &words::label(reported), &words::diagnostic(reported, end));
            self.commands.write_all(line.as_bytes())?;
        }
        self.commands.flush()?;
        match &self.summary {
            Some(path) => {
                let mut file = OpenOptions::new().append(true).create(true).open(path)?;
                file.write_all(summary(end, &findings).as_bytes())
            }
            None => Ok(()),
        }
    }
}

fn annotations(end: &CampaignEnd, findings: &[Finding<'_>]) -> String {
    let mut lines = String::new();
    let new: Vec<_> = findings.iter().filter(|it| it.state == State::New).collect();
    for finding in new.iter().take(MOST) {
        let life = end.life(finding).map_or_default(|life| format!(" ({})", night::life(life)));
        let title = format!(
            "{} violated{life}: {}",
            finding.id.property(),
            words::named(finding.example, end)
        );
        let (sentence, replay) =
            (text::one_line(finding.summary()), text::one_line(finding.replay()));
        let runs = words::count(finding.runs, "run");
        let body = format!(
            "{}\n{sentence}\nid: {}\n{runs}; reproduce: {replay}",
            words::title(finding),
            finding.id
        );
        lines += &command("error", &title, &body);
    }
    if new.len() > MOST {
        lines +=
            &command("error", "more failures", &format!("and {} more findings", new.len() - MOST));
    }
    for (workload, expectation) in end.expectations() {
        if let crate::record::Expectation::Missed { property } = expectation {
            let body = format!("{property} was expected to be violated, but no run violated it");
            lines += &command("error", &text::one_line(&workload.name), &body);
        }
    }
    if let Some((reason, (_, run))) = end.runs.undecided().into_iter().next() {
        let title = format!("{} unknown", words::count(end.runs.tally.unknown, "run"));
        let reason = text::one_line(reason);
        lines += &command("warning", &title, &format!("{}: {reason}", words::named(run, end)));
    }
    lines
}

/// A workflow command, escaped.
fn command(kind: &str, title: &str, body: &str) -> String {
    let data = |text: &str| text.replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A");
    let property = |text: &str| data(text).replace(':', "%3A").replace(',', "%2C");
    format!("::{kind} title={}::{}\n", property(title), data(body))
}

fn summary(end: &CampaignEnd, findings: &[Finding<'_>]) -> String {
    let tally = &end.runs.tally;
    let cells = [("valid", tally.valid), ("violated", tally.invalid), ("unknown", tally.unknown)];
    let tonight = end.night();
    let recurrences = if tonight.is_some() { Vec::new() } else { end.recurrences() };
    let markup = html! {
        h3 {
            "chaos: " (text::one_line(&end.start.workload)) ", "
            (words::count(tally.runs(), "run")) " in " (words::span(end.elapsed))
            @if end.interrupted { ", interrupted" }
        }
        @if let Some(own) = &tonight {
            p { strong { (night::headline(own, end)) } }
            @for line in night::details(own, end).iter().take(MOST) { p { (line) } }
        }
        table {
            tr { @for (name, _) in cells { th { (name) } } th { "first seed" } th { "world" } }
            tr {
                @for (_, number) in cells { td { (words::grouped(number)) } }
                td { (end.start.seed) } td { (text::one_line(&end.start.world)) }
            }
        }
        @for reported in end.diagnostics() {
            p { strong { (words::label(&reported)) } " " (words::diagnostic(&reported, end)) }
        }
        @for (tried, now) in recurrences.iter().take(MOST) {
            p { (words::remembered(tried, end)) " " strong { (words::recurrence(tried, *now)) } }
        }
        @for finding in findings.iter().take(MOST) {
            p {
                strong { (words::life(finding, end)) ": " (words::title(finding)) } br;
                code { (finding.id) } @if finding.is_provisional { " (provisional)" } " in " (words::count(finding.runs, "run")) ", such as "
                (words::named(finding.example, end)) ": " (text::shortened(&text::one_line(finding.summary()), 1000))
                @if let State::Accepted(reason) = finding.state { br; "Reason: " (text::one_line(reason)) }
            }
            pre { code { (text::shortened(&text::one_line(finding.replay()), 1000)) } }
        }
        @if findings.len() > MOST { p { "And " (findings.len() - MOST) " more findings." } }
        @for fixed in end.fixed().iter().take(MOST) {
            p { strong { "fixed: " (text::one_line(&fixed.finding.title)) } br; "It " (fixed.verification) ". " (fixed.verification.scope()) }
        }
        @if let Some(table) = recoveries::table(end) { (table) }
    };
    // After a blank line, Markdown continues.
    format!("{}\n\n", markup.into_string())
}

#[cfg(test)]
mod tests {
    use super::{annotations, command, summary};
    use crate::report::sample;

    #[test]
    fn commands_are_escaped() {
        let line = command("error", "a: 100%, b", "1\r\n::set-output name=x::y");
        assert_eq!(line, "::error title=a%3A 100%25%2C b::1%0D%0A::set-output name=x::y\n");
    }

    #[test]
    fn each_kind_of_failure_is_an_annotation() {
        let end = sample::campaign();
        let lines = annotations(&end, &end.findings());
        let sentence = sample::runs(&end)[3].violation().unwrap().summary.clone();
        assert!(lines.contains(sentence.as_str()), "{lines}");
        assert!(lines.contains("reproduce: chaos replay reports/raft-kv/seed-17"), "{lines}");
        let kinds: Vec<_> = lines.lines().map(|line| line.split(' ').next().unwrap()).collect();
        assert_eq!(kinds, ["::error", "::error", "::warning"]);
    }

    #[test]
    fn texts_of_runs_are_neither_commands_nor_markup() {
        let mut end = sample::campaign();
        let evil = "\n::error::x\r\n<img src=x>\n\n# big [a](javascript:b)";
        end.start.workload = evil.to_owned();
        sample::edit(&mut end, |runs| runs.iter_mut().for_each(|run| sample::spoil(run, evil)));
        let found = end.findings();
        assert_eq!(annotations(&end, &found).lines().count(), 3);
        let summary = summary(&end, &found);
        assert!(!summary.contains("<img"), "{summary}");
        assert_eq!(summary.trim_end().lines().count(), 1, "no line begins but the first");
    }
}
