//! The findings on the page of a campaign: new, accepted and fixed.

use super::campaign::{linked, name, several};
use super::machine::cause;
use super::{exchanges, href, steps, with_code};
use crate::record::{CampaignEnd, Finding, Fixed, State};
use crate::report::folder::PAGE;
use crate::report::words;
use chaos::text;
use maud::{Html, html};

/// Findings that are shown, and runs of each.
const MOST: usize = 100;
const RUNS: usize = 12;

pub(super) fn section(end: &CampaignEnd) -> Html {
    let (mut all, fixed) = (end.findings(), end.fixed());
    all.retain(|it| it.state != State::Expected);
    let new = all.iter().filter(|it| it.state == State::New).count();
    html! {
        @if !all.is_empty() || !fixed.is_empty() {
            section #failures {
                h2 { "Findings" }
                p {
                    (new) (if end.start.memory.is_some() { " not accepted, " } else { " new, " }) (all.len() - new) " accepted, " (fixed.len()) " fixed."
                    @if all.len() > MOST { " The " (MOST) " most frequent are shown." }
                    @if new > 0 { " To accept one, add " code { "accept: { ID: REASON }" } " to its workload." }
                }
                ol.clusters {
                    @for finding in all.iter().take(MOST) { (entry(finding, end)) }
                    @for fixed in fixed.iter().take(MOST) { (fixed_entry(fixed)) }
                }
            }
        }
    }
}

pub(super) fn expected(end: &CampaignEnd) -> Html {
    let mut all = end.findings();
    all.retain(|it| it.state == State::Expected);
    html! {
        @if !all.is_empty() {
            section #expected {
                h2 { "Expected violations" }
                ol.clusters { @for finding in all.iter().take(MOST) { (entry(finding, end)) } }
            }
        }
    }
}

fn entry(finding: &Finding<'_>, end: &CampaignEnd) -> Html {
    let is_new = finding.state == State::New;
    let runs = || [&finding.example].into_iter().chain(&finding.others).take(RUNS);
    html! {
        li.settled[!is_new] {
            p.kicker {
                span class={ "badge " (if is_new { "invalid" } else { "valid" }) } { (words::life(finding, end)) }
                code { (finding.id) } " · " (words::share(finding, end))
                @if several(end) { " of " (text::one_line(&finding.workload.name)) }
            }
            p.sentence {
                (title(finding))
            }
            @if let State::Accepted(reason) = finding.state {
                p { "Reason: " (text::one_line(reason)) }
            } @else {
                (details(finding))
                @if finding.is_provisional { p.caveat { "Its id is " (words::PROVISIONAL) "." } }
                (variants(finding, end))
            }
            p.seeds {
                "Runs: "
                @for run in runs() { (linked(run, &name(run, end))) " " }
                @if let more @ 1.. = finding.runs - runs().count() as u64 { "and " (words::grouped(more)) " more" }
            }
        }
    }
}

fn title(finding: &Finding<'_>) -> Html {
    let title = with_code(&words::title(finding));
    html! {
        @match finding.folder() {
            Some(folder) => a href=(href(&folder.join(PAGE))) { (title) },
            None => (title),
        }
    }
}

fn variants(finding: &Finding<'_>, end: &CampaignEnd) -> Html {
    html! {
        @if !finding.variants.is_empty() {
            p { "These variants are " (with_code(words::VARIANTS)) "." }
            ul {
                @for variant in &finding.variants {
                    li { (title(variant)) " · " code { (variant.id) } " · " (words::share(variant, end)) }
                }
            }
        }
    }
}

fn details(finding: &Finding<'_>) -> Html {
    html! {
        p { (with_code(&text::one_line(finding.summary()))) }
        @if let Some(consequences) = words::consequences(finding) { p { (consequences) } }
        @if let Some(control) = finding.control {
            p.caveat { (with_code(&text::one_line(&words::control(control)))) }
            (exchanges(control.diagnosis.exchanges.iter().map(|it| (None, it))))
        }
        @if let Some(shrunk) = finding.shrunk {
            (cause(&shrunk.cause))
            p { (words::shrunk(shrunk)) }
            @if let Some(reliability) = words::reliability(shrunk) { p { (with_code(&reliability)) } }
            @if let Some(remark) = words::drift(finding) { p.caveat { (remark) "." } }
            (steps(&shrunk.steps))
        }
        pre.command { code { (text::one_line(finding.replay())) } }
        @if finding.verify().is_some() { p { "After a fix, add " code { "--verify" } " to this command." } }
        @if let Some(caveat) = finding.verify_caveat() { p.caveat { (caveat) "." } }
    }
}

fn fixed_entry(Fixed { finding, verification, .. }: &Fixed<'_>) -> Html {
    html! {
        li.settled {
            p.kicker { span.badge.valid { "fixed" } code { (finding.id) } }
            p.sentence { (with_code(&text::one_line(&finding.title))) }
            p { "It " (verification) ". " (verification.scope()) }
        }
    }
}
