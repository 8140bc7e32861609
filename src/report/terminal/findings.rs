//! The findings in the summary of a campaign: new, accepted and fixed.

use super::summary::{SHOWN, WIDTH, shown};
use crate::record::{CampaignEnd, Finding, FixVerdict, Fixed, State};
use crate::report::{night, words};
use chaos::text::{self, Paint};
use std::fmt::Write;

/// A script of so few lines is not worth shrinking further.
const SHORT_SCRIPT: usize = 10;

/// A finding of several workloads has one entry. Their expected failures have a line of their own already.
pub(super) fn findings(out: &mut String, end: &CampaignEnd, paint: Paint) {
    let mut entries: Vec<(Finding<'_>, Vec<String>)> = Vec::new();
    for finding in end.findings() {
        let is_expected = finding.state == State::Expected;
        match entries
            .iter_mut()
            .find(|(it, _)| it.state == finding.state && (it.id == finding.id || is_expected))
        {
            Some(_) if is_expected => {}
            Some((_, workloads)) => workloads.push(finding.workload.name.clone()),
            None if is_expected && end.start.workloads.len() > 1 => {}
            None => entries.push((finding, Vec::new())),
        }
    }
    for (finding, workloads) in entries.iter().take(SHOWN) {
        if finding.state != State::Expected {
            heading(out, finding, end, paint);
        }
        if let State::Accepted(reason) = finding.state {
            say(out, &format!("reason: {reason}"));
        } else {
            explanation(out, finding, end);
            commands(out, finding, end);
        }
        if !workloads.is_empty() {
            field(out, "also in", &text::listed(workloads));
        }
        // A replay does not examine which faults are needed.
        if finding.state != State::Expected
            && (end.start.repeats().is_none() || end.has_met_failure())
        {
            field(out, "id", &finding.id.to_string());
            if finding.is_provisional {
                field(out, "", words::PROVISIONAL);
            }
            if let Some(id) = finding.ambiguous_id() {
                field(out, "", &format!("{id} for its runs that prove less; `accept` needs both"));
            }
            for variant in &finding.variants {
                let runs = words::count(variant.runs, "run");
                field(out, "variant", &format!("{} in {runs}", variant.id));
                field(out, "", variant.replay());
            }
            if !finding.variants.is_empty() {
                field(out, "", &format!("variants are {}", words::VARIANTS));
            }
        }
    }
    if entries.len() > SHOWN {
        let _ =
            writeln!(out, "\nand {}", words::count((entries.len() - SHOWN) as u64, "more finding"));
    }
    if end.start.verifies().is_some() {
        return verdict(out, end, paint);
    }
    for Fixed { finding, verification, .. } in end.fixed() {
        let _ = writeln!(out, "\n{}   {verification}", paint.good("✓ fixed"));
        say(out, &finding.title);
        say(out, &verification.scope());
    }
}

/// That of `chaos replay --verify`.
fn verdict(out: &mut String, end: &CampaignEnd, paint: Paint) {
    let (Some(start), Some(verdict)) = (end.start.verification(), end.fix_verdict()) else {
        return;
    };
    let finding = &start.finding;
    let counts = end.runs.verification.as_ref();
    let is_interrupted = counts.is_none_or(|counts| counts.is_promising()) && end.interrupted;
    let label = match verdict {
        FixVerdict::Fixed => paint.good("✓ fixed"),
        FixVerdict::NotFixed => paint.bad("✗ not fixed"),
        FixVerdict::NotVerified if is_interrupted => {
            paint.doubtful("not verified yet: nothing has failed so far")
        }
        FixVerdict::NotVerified => paint.bad("✗ not verified"),
    };
    // Without a fix, schedules that passed would read like a success.
    let _ = match counts.filter(|counts| verdict == FixVerdict::Fixed || counts.now.failed > 0) {
        Some(counts) => writeln!(out, "\n{label}   {counts}"),
        None => writeln!(out, "\n{label}"),
    };
    say(out, &finding.title);
    say(out, &end.fix_evidence().unwrap_or_default());
    say(out, &words::changes(start));
}

/// `TestRace failed`, for a finding of `chaos test`.
fn failed_test(finding: &Finding<'_>, end: &CampaignEnd) -> Option<String> {
    let test = finding.failure.kind.flaw().and_then(|flaw| end.runs.cases.failed_test(flaw));
    (finding.workload.test && finding.state == State::New)
        .then(|| test.map_or("failed".to_owned(), |test| format!("{test} failed")))
}

fn heading(out: &mut String, finding: &Finding<'_>, end: &CampaignEnd, paint: Paint) {
    let mut runs = words::share(finding, end);
    if end.start.workloads.len() > 1 {
        let _ = write!(runs, ", such as {}", words::named(finding.example, end));
    }
    if let Some(life) = end.life(finding) {
        runs = format!("{runs}, {}", night::life(life));
    }
    if let Some(failed) = failed_test(finding, end) {
        let _ =
            writeln!(out, "\n{} in {runs}", paint.bad(&format!("✗ {}", text::one_line(&failed))));
        return;
    }
    let label = match finding.state {
        State::New => paint.bad(&format!("✗ {}", finding.id.property())),
        State::Accepted(_) | State::Expected => paint.doubtful("accepted"),
    };
    let _ = writeln!(out, "\n{label}   {runs}");
    for line in text::wrapped(&words::title(finding), WIDTH - 2) {
        let _ = writeln!(out, "  {}", paint.bold(&line));
    }
}

fn explanation(out: &mut String, finding: &Finding<'_>, end: &CampaignEnd) {
    let heading = failed_test(finding, end).unwrap_or("failed".to_owned());
    if let Some(rest) = crate::record::stored::beyond_heading(finding.summary(), &heading) {
        say(out, rest);
    }
    let mut accepted = finding.workload.accepted.keys();
    if let Some(id) =
        accepted.find(|it| finding.id.may_be(it) && it.needs_no_more_than(&finding.id))
    {
        say(out, &format!("it may be the accepted `{id}`, but its history does not prove that"));
    }
    if let Some(consequences) = words::consequences(finding) {
        say(out, &consequences);
    }
    if let Some(situation) = &finding.example.progress.failed_in {
        say(out, &format!("first seen in this situation: {situation}"));
    }
    if let Some(shrunk) = finding.shrunk {
        for line in &shrunk.cause {
            say(out, line);
        }
        if !shrunk.is_test || shrunk.unfinished || shrunk.exact != Some(true) {
            say(out, &words::shrunk(shrunk));
        }
        for remark in words::reliability(shrunk).into_iter().chain(words::drift(finding)) {
            say(out, &remark);
        }
        // Neither indented nor wrapped, so that they can be pasted into a workload.
        if !shrunk.steps.is_empty() {
            let _ = writeln!(out, "\n{}\n", text::lines(&shrunk.steps.join("\n")));
        }
    }
    if let Some(control) = finding.control {
        let mut lines = String::new();
        say(&mut lines, &words::control(control));
        for exchange in &control.diagnosis.exchanges {
            let _ = writeln!(lines, "    {}", text::one_line(&exchange.to_string()));
        }
        if out.contains(&lines) {
            say(out, "its control showed the same as above");
        } else {
            *out += &lines;
        }
    }
}

fn commands(out: &mut String, finding: &Finding<'_>, end: &CampaignEnd) {
    let folder = finding.folder().map(|it| end.start.out.join(it));
    match &folder {
        Some(folder) if finding.workload.test => {
            field(out, "output", &shown(&folder.join("nodes/n1/stderr.log")));
        }
        Some(folder) => field(out, "look", &format!("chaos open {}", shown(folder))),
        None => {}
    }
    field(out, "replay", finding.replay());
    if let Some(command) = finding.verify() {
        field(out, "verify", &command);
        if let Some(caveat) = finding.verify_caveat() {
            field(out, "", &caveat);
        }
    }
    if let Some(folder) = folder
        && finding.counterexample().is_some_and(|it| {
            it.unfinished
                && !(1..=SHORT_SCRIPT).contains(
                    &it.steps.iter().filter(|line| !line.trim_start().starts_with('#')).count(),
                )
                && (it.is_test || it.size.operations + it.size.faults > 1)
        })
    {
        field(out, "shrink", &format!("chaos shrink {} --time 20m", shown(&folder)));
    }
}

fn say(out: &mut String, text: &str) {
    let indent = if text.starts_with("  ") { "    " } else { "  " };
    for line in text::wrapped(text::one_line(text).trim_start(), WIDTH - indent.len()) {
        let _ = writeln!(out, "{indent}{line}");
    }
}

fn field(out: &mut String, name: &str, value: &str) {
    let _ = writeln!(out, "    {name:<8}{}", text::one_line(value));
}
