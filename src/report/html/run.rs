//! The report of one run: the violation, its story, the command that reproduces it, the counterexample, the timeline,
//! and then all details.

use super::counterexample::counterexample;
use super::data::Data;
use super::{Stage, compressed, machine, steps, styled_page, with_code};
use crate::record::Status;
use crate::report::words;
use chaos::check::PropertyExt;
use chaos::check::allowed_loss::Excused;
use chaos::check::{Outcome, Verdict, Violation};
use chaos::explanation::Run;
use chaos::explanation::{self, Operation};
use chaos::finding::failures;
use chaos::plan::{Names, Property};
use chaos::text;
use chaos::workload::steps_of;
use chaos_node::{Nanos, NodeId};
use chaos_property::{FaultRecord, NodeRecord, Repeat, Timeline};
use chaos_story::Story;
use maud::{Html, html};
use std::collections::BTreeSet;
use std::ops::Range;
use std::path::Path;

/// Rows of the table of operations.
const MOST_OPERATIONS: usize = 400;
/// The last notes of a node that are shown.
const MOST_NOTES: usize = 200;
/// The last bytes of a node's standard error that are shown.
const MOST_STDERR: usize = 8 << 10;

const SCRIPT: [&str; 8] = [
    include_str!("script/data.js"),
    include_str!("script/draw.js"),
    include_str!("script/timeline.js"),
    include_str!("script/view.js"),
    include_str!("script/story.js"),
    include_str!("script/rates.js"),
    include_str!("script/logs.js"),
    include_str!("script/explore.js"),
];

/// Where a page can get a link later. Texts of a run are escaped, so none contains this.
const LINK: &str = "<!-- link -->";

/// Stands before and after the name of the run.
const NAME: &str = "<!-- name -->";

/// Stands before and after the title of the failure.
const TITLE: &str = "<!-- title -->";

/// Adds a link to the page of a run, unless it has one to that place.
pub(crate) fn with_link(page: &str, href: &str, text: &str) -> String {
    if page.contains(&format!("<a href=\"{href}\">")) {
        return page.to_owned();
    }
    let link =
        html! { a href=(href) { (with_code(text)) } (Html::from_already_escaped_const(LINK)) };
    page.replacen(LINK, &link.into_string(), 1)
}

/// See [`place`](super::place).
pub(crate) fn with_place(page: &str, folder: &Path, home: &Path) -> String {
    page.replacen(LINK, &(super::place(folder, home).into_string() + LINK), 1)
}

/// Renames the run in the header and the title of its page.
pub(crate) fn with_name(page: &str, name: &str) -> String {
    let [head, old, rest] = Vec::from_iter(page.splitn(3, NAME))[..] else {
        return page.to_owned();
    };
    let new = html! { (name) }.into_string();
    let head = head.replacen(&format!("{old}</title>"), &format!("{new}</title>"), 1);
    [&head, &new, rest].join(NAME)
}

/// Replaces the title of the failure.
pub(crate) fn with_title(page: &str, title: &str) -> String {
    let [head, _, rest] = Vec::from_iter(page.splitn(3, TITLE))[..] else {
        return page.to_owned();
    };
    [head, &with_code(&text::one_line(title)).into_string(), rest].join(TITLE)
}

/// The page of a run: one self-contained file.
pub fn run_page(run: &Run<'_>) -> String {
    let mut operations = explanation::operations(&Timeline::of(run.execution));
    let violation = run.violation();
    let guilty: BTreeSet<u64> =
        violation.map_or(BTreeSet::new(), |v| run.blamed(v, &operations).into_iter().collect());
    let about: Vec<_> = operations.iter().filter(|op| guilty.contains(&op.index)).collect();
    let window = window(run, violation, &about);
    let data = Data::of(run, &operations, window.clone(), end(run));
    let names = run.names();
    explanation::name_nodes(&mut operations, &names);
    let story = violation.and_then(|violation| Story::of(run, violation));
    // A test is one operation without faults, and only its output says something.
    let has_cluster = !run.plan.target.is_test();
    // The timeline has all operations of a valid run, so its table has only the last ones.
    let listed = match violation {
        Some(_) => window.clone(),
        None => window.end.saturating_sub(Nanos::from_millis(300))..window.end,
    };
    let content = html! {
        (header(run, violation, story.is_some()))
        @if let Some(story) = &story { (super::story_section::section(story, &data)) }
        (reproduction(run))
        @if let (Some(violation), true) = (violation, has_cluster) {
            (counterexample(run, violation, &operations))
        }
        @let script = steps_of(run.plan);
        @if !script.is_empty() {
            section #steps {
                h2 { "Steps" }
                p { "To keep them as a test, paste them into a copy of your workload, in the place of its " code { "faults" } "." }
                (steps(&script))
            }
        }
        (machine::section(run))
        @if has_cluster {
            (timeline(run))
            (operation_table(&operations, &guilty, &listed, violation.and_then(|violation| violation.time)))
            (faults(run))
        }
        (checks(run.outcomes, violation))
        section #nodes {
            h2 { @if has_cluster { "Nodes" } @else { "Output" } }
            @for (id, record) in (1..).map(NodeId).zip(&run.execution.nodes) {
                (node(run, id, record))
            }
        }
        (about_run(run))
        @if has_cluster {
            script #run-data type="text/plain" { (compressed(&data)) }
            script { "'use strict';\n{\n" @for part in SCRIPT { (Html::from_already_escaped_const(part)) } "}\n" }
        }
    };
    let style = if story.is_some() { include_str!("story.css") } else { "" };
    let what = violation.map_or(words::status(run.status()), |v| v.property.name());
    let workload = text::one_line(&run.plan.id.workload);
    styled_page(
        &format!("{what} · {workload} · {}", run.plan.name()),
        Stage::Ended,
        style,
        &content,
    )
}

/// The part of a run to show first: from the last fault before the violation, or its first fact, to its last fact.
fn window(run: &Run<'_>, violation: Option<&Violation>, blamed: &[&Operation]) -> Range<Nanos> {
    /// How long the reaction to the faults is shown if a deadline was missed, which may be minutes later.
    const REACTION: Nanos = Nanos::from_secs(3);
    const MIN_MARGIN: Nanos = Nanos::from_micros(500);
    let end = end(run).max(Nanos(1));
    let Some(violation) = violation else { return Nanos::ZERO..end };
    let moment = violation.time.unwrap_or(end);
    let faults = run
        .execution
        .faults
        .iter()
        .filter_map(|fault| fault.applied)
        .filter(|time| *time <= moment);
    let facts = violation.facts.iter().map(|fact| fact.time);
    let (from, to) = if [Property::RECOVERY, Property::HEALTH].contains(&violation.property) {
        (
            faults.min().unwrap_or_default(),
            moment.min(run.execution.phases.healed.unwrap_or(moment) + REACTION),
        )
    } else {
        let times =
            facts.clone().chain(blamed.iter().map(|operation| operation.call)).chain(faults.max());
        (times.min().unwrap_or_default(), facts.max().unwrap_or(moment).max(moment))
    };
    let margin = Nanos(to.saturating_sub(from).0 / 10).max(MIN_MARGIN);
    let from = from.saturating_sub(margin);
    from..(to + margin).min(end).max(from + Nanos(1))
}

/// The time of the last event of a run.
fn end(run: &Run<'_>) -> Nanos {
    let history = run.execution.history.last().map(|event| Nanos(event.time.0));
    let trace = run.execution.last_time();
    run.execution.phases.end.max(history.max(trace).unwrap_or(Nanos::ZERO))
}

fn header(run: &Run<'_>, violation: Option<&Violation>, has_story: bool) -> Html {
    let status = run.status();
    let (badge, headline) = match violation {
        Some(violation) => {
            (format!("{} violated", violation.property), text::one_line(&violation.summary))
        }
        None if status == Status::Valid => {
            ("valid".to_owned(), "All checked properties hold".into())
        }
        None => (words::status(status).to_owned(), "Some properties could not be checked".into()),
    };
    let first = violation.map(|violation| violation.property);
    let failures = failures(run.plan, run.execution, run.outcomes, &|_| false);
    let failure = failures.iter().find(|failure| failure.property() == first);
    let others = run.outcomes.iter().filter(|outcome| {
        matches!(outcome.verdict, Verdict::Invalid(_)) && Some(outcome.property) != first
    });
    let others: Vec<_> = others.map(|outcome| outcome.property.name()).collect();
    let mark = Html::from_already_escaped_const(TITLE);
    let title = failure.map_or(headline.clone(), |failure| failure.title.to_string().into());
    let title = html! { (mark) (with_code(&text::one_line(&title))) (mark) };
    html! {
        header {
            p.kicker {
                span class={ "badge " (words::status(status)) } { (badge) }
                (text::one_line(&run.plan.id.workload)) " · "
                (Html::from_already_escaped_const(NAME)) (run.plan.name()) (Html::from_already_escaped_const(NAME)) " · "
                (words::count(u64::from(run.plan.nodes), "node"))
                @if let Some(mutant) = &run.plan.target.mutant {
                    " · mutant " (text::one_line(mutant))
                }
            }
            h1 { @if has_story { a href={ "#" (super::story_section::VIOLATION) } { (title) } } @else { (title) } }
            @if failure.is_some() { p { (with_code(&headline)) } }
            @if let Some(excused) = Excused::of(run.plan, run.execution) {
                p.demands { "This run " (with_code(&excused.note().to_string())) "." }
            }
            @if let Some(violation) = violation {
                (machine::cause(&explanation::machine::explanation(run.plan, run.execution)))
                @if !run.plan.oracle.allowed_loss.is_some_and(|loss| loss.weakens(violation.property)) {
                    p.demands { (with_code(&run.vocabulary().apply(violation.property.demands()))) }
                }
            }
            @if !others.is_empty() {
                p { "Also violated: " a href="#checks" { (others.join(", ")) } "." }
            }
            @if let Some(trouble) = &run.execution.trouble {
                p { "Properties that are not violated are unknown: " (with_code(&text::one_line(trouble))) "." }
            }
            nav { (Html::from_already_escaped_const(LINK)) }
        }
    }
}

fn reproduction(run: &Run<'_>) -> Html {
    html! {
        section #reproduce {
            h2 { "Reproduce it" }
            pre.command { code { (text::one_line(run.replay)) } }
            @if run.execution.facts.is_unrepeated {
                p { "This run was executed once. Only the first run of its kind was executed twice." }
            } @else if let Some(exact) = &run.execution.exact { p { (repeated(&exact.repeat)) } }
        }
    }
}

/// Whether an exact run came back.
fn repeated(repeat: &Repeat) -> String {
    match repeat {
        Repeat::Alike => "This run was executed twice, and every event was the same.".to_owned(),
        Repeat::Differs { at, events: [first, second] } => format!(
            "This run was executed twice, and differed from {} on. The first time: {}. The second time: {}. \
             One possible cause is random numbers from RDRAND or RDSEED (std::random_device in C++), which the \
             seed does not control.",
            words::at(*at),
            text::one_line(first),
            text::one_line(second),
        ),
    }
}

/// The place where the script draws.
fn timeline(run: &Run<'_>) -> Html {
    let phases = run.execution.phases;
    let recovered = if run.reads_after_recovery() { "serves again" } else { "all keys read" };
    let drill = (!run.plan.drill().is_empty()).then_some(("drill over", phases.drilled));
    let phases = [("ready", phases.ready), ("faults over", phases.healed)]
        .into_iter()
        .chain((!run.plan.load.final_reads.is_empty()).then_some((recovered, phases.recovered)))
        .chain(drill)
        .chain([("end", Some(phases.end))]);
    let bars = [
        ("ok", "ok"),
        ("fail", "failed, certainly without effect"),
        ("info", "outcome unknown"),
        ("guilty", "part of the violation"),
    ];
    html! {
        section #explore {
            h2 { "Timeline" }
            p.phases {
                @for (phase, time) in phases {
                    span { (phase) " " strong { (time.map_or("never".to_owned(), words::at)) } }
                }
            }
            noscript { p { "The timeline is drawn by a script, which this browser does not run." } }
            div.explorer hidden {
                ul.legend aria-label="legend" {
                    @for (class, meaning) in bars { li { i class=(class) {} (meaning) } }
                    @if run.execution.faults.iter().any(|fault| !fault.sides.is_empty()) {
                        li { "A, B: the sides of a partition" }
                    }
                }
            }
            p #explore-keys hidden {
                small {
                    "Drag to pan, pinch or Ctrl and the wheel to zoom. Keys: ← → previous and next item, "
                    "↑ ↓ other lanes, + − zoom, Shift and ← → pan, 0 the whole run, v the violation, "
                    "Escape clears the selection and the filters."
                }
            }
        }
    }
}

/// The operations of the window, and those that the violation is about wherever they are.
fn operation_table(
    operations: &[Operation],
    guilty: &BTreeSet<u64>,
    window: &Range<Nanos>,
    moment: Option<Nanos>,
) -> Html {
    let wanted = |op: &&Operation| guilty.contains(&op.index) || op.overlaps(window);
    let all: Vec<_> = operations.iter().filter(wanted).collect();
    let cut = all.len().saturating_sub(MOST_OPERATIONS);
    let early = all[..cut].iter().filter(|op| guilty.contains(&op.index));
    let shown: Vec<_> = early.chain(&all[cut..]).copied().collect();
    let has_nodes = shown.iter().any(|op| op.node.is_some());
    html! {
        section #operations {
            h2 { "Operations" }
            p {
                "From " (words::at(window.start)) " to " (words::at(window.end))
                @if !guilty.is_empty() { ", and those of the violation (●). ✗ marks the result that shows it" }
                ". "
                @if shown.len() < all.len() {
                    "Only the last " (shown.len()) " of " (words::grouped(all.len() as u64)) " are shown. "
                }
                "All " (words::grouped(operations.len() as u64)) " are in "
                a href="history.jsonl" { "history.jsonl" } "."
            }
            div.wide {
                table {
                    thead {
                        tr {
                            th scope="col" aria-label="part of the violation" {}
                            @for name in ["client", "operation", "result"] {
                                th scope="col" { (name) }
                            }
                            @for name in ["from", "to", "took"] {
                                th.right scope="col" { (name) }
                            }
                            @if has_nodes { th scope="col" { "node" } }
                        }
                    }
                    tbody {
                        @for op in shown { (operation_row(op, guilty.contains(&op.index), moment, has_nodes)) }
                    }
                }
            }
        }
    }
}

fn operation_row(op: &Operation, guilty: bool, moment: Option<Nanos>, has_nodes: bool) -> Html {
    let cell = |text: &str, most: usize| text::shortened(&text::one_line(text), most).into_owned();
    let took = op.ret.map(|ret| words::span(ret.saturating_sub(op.call)));
    html! {
        tr.guilty[guilty] id={ "op" (op.index) } {
            td { @if guilty && op.ret == moment { "✗" } @else if guilty { "●" } }
            td { (op.process) }
            td { code { (cell(&op.asked(), 120)) } }
            td class=(op.outcome.name()) {
                (cell(&op.answered(), 120))
                @if let Some(error) = &op.error { " " small { (cell(error, 120)) } }
            }
            td.right { (words::at(op.call)) }
            td.right { (op.ret.map_or("never".to_owned(), words::at)) }
            td.right { (took.unwrap_or_default()) }
            @if has_nodes { td { (cell(op.node.as_deref().unwrap_or_default(), 20)) } }
        }
    }
}

fn faults(run: &Run<'_>) -> Html {
    let faults = &run.faults();
    let applied = faults.iter().filter(|fault| fault.applied.is_some()).count();
    let effective = faults.iter().filter(|fault| fault.effect.is_some()).count();
    let traffic = run.execution.traffic;
    html! {
        section #faults {
            h2 { "Faults" }
            p {
                (faults.len()) " attempted, " (applied) " applied, " (effective) " effective. "
                "Messages: " (words::grouped(traffic.delivered)) " delivered, "
                (words::grouped(traffic.dropped)) " dropped, "
                (words::grouped(traffic.duplicated)) " duplicated, "
                (words::grouped(traffic.reordered)) " reordered."
            }
            @if !faults.is_empty() {
                div.wide {
                    table {
                        thead {
                            tr {
                                th scope="col" { "fault" }
                                th scope="col" { "victims" }
                                @for name in ["attempted", "applied", "ended"] {
                                    th.right scope="col" { (name) }
                                }
                                th scope="col" { "effect" }
                            }
                        }
                        tbody { @for fault in faults { (fault_row(fault, &run.names())) } }
                    }
                }
            }
        }
    }
}

fn fault_row(fault: &FaultRecord, names: &Names) -> Html {
    let victims: Vec<_> = fault.victims.iter().map(|node| names.of(*node)).collect();
    let time = |time: Option<Nanos>| time.map_or("never".to_owned(), words::at);
    let effect = text::one_line(fault.effect.as_deref().unwrap_or("none"));
    html! {
        tr {
            td { (with_code(&text::one_line(&fault.what))) }
            td { (victims.join(" ")) }
            td.right { (words::at(fault.attempted)) }
            td.right { (time(fault.applied)) }
            td.right { (time(fault.ended)) }
            td { (with_code(&text::shortened(&effect, 200))) }
        }
    }
}

/// The class, the word and the reason of a verdict.
fn found(verdict: &Verdict) -> (&'static str, &'static str, &str) {
    match verdict {
        Verdict::Valid => ("valid", "holds", ""),
        Verdict::Invalid(violation) => ("invalid", "violated", &violation.summary),
        Verdict::Unknown(reason) => ("unknown", "unknown", reason),
    }
}

fn checks(outcomes: &[Outcome], headline: Option<&Violation>) -> Html {
    html! {
        section.wide #checks {
            h2 { "Checks" }
            table {
                tbody {
                    @for outcome in outcomes {
                        @let (class, word, why) = found(&outcome.verdict);
                        tr {
                            td { (outcome.property) }
                            td { span class={ "badge " (class) } { (word) } }
                            td { @if let Some(amount) = outcome.checked { (words::count(amount, outcome.property.unit())) } }
                            @if headline.is_some_and(|it| it.property == outcome.property) {
                                td { a href="#" { "see the top of this report" } }
                            } @else {
                                td { (with_code(&text::one_line(why))) }
                            }
                        }
                    }
                }
            }
        }
    }
}

fn node(run: &Run<'_>, id: NodeId, record: &NodeRecord) -> Html {
    let own = run.execution.log().filter(|line| line.traced.node == id);
    let notes: Vec<String> = own.filter_map(|line| words::note(&line, run.vocabulary())).collect();
    let (stderr, cut) = text::tail(&record.stderr, MOST_STDERR);
    let earlier = |file: &str| format!("(earlier lines are in nodes/{id}/{file})\n");
    html! {
        details open[record.crashed.is_some() || run.plan.target.is_test()] {
            summary {
                strong { (run.names().of(id)) } " " (words::count(u64::from(record.starts), "start"))
                @if let Some(crash) = &record.crashed {
                    " " span.badge.invalid { "crashed" } " at " (words::at(crash.time))
                    ": " (text::one_line(&crash.status))
                }
                ", " (words::count(notes.len() as u64, "note"))
                @if record.stderr.is_empty() { ", nothing on standard error" }
            }
            @if !notes.is_empty() && !run.plan.target.is_test() {
                pre.log {
                    @if notes.len() > MOST_NOTES { (earlier("notes.log")) }
                    @for note in &notes[notes.len().saturating_sub(MOST_NOTES)..] {
                        (text::shortened(note, 300)) "\n"
                    }
                }
            }
            @if !stderr.is_empty() {
                h3 { "standard error" }
                pre.log { @if cut > 0 { (earlier("stderr.log")) } (text::lines(stderr)) }
            }
        }
    }
}

fn about_run(run: &Run<'_>) -> Html {
    let (plan, phases) = (run.plan, run.execution.phases);
    // The duration of a script is only a limit.
    let duration = match (phases.ready, phases.healed) {
        (Some(ready), Some(healed)) if !plan.script().is_empty() => healed.saturating_sub(ready),
        _ => plan.schedule.duration,
    };
    let facts = [
        ("workload", text::one_line(&plan.id.workload).into_owned()),
        ("seed", plan.id.seed.to_string()),
        ("target", target(run)),
        ("nodes", plan.nodes.to_string()),
        ("clients", plan.load.clients.len().to_string()),
        ("faults for", words::span(duration)),
        ("world", text::one_line(run.world).into_owned()),
        ("chaos", env!("CARGO_PKG_VERSION").to_owned()),
        ("machine", format!("{}, {}", std::env::consts::OS, std::env::consts::ARCH)),
        ("longest wait for a CPU", words::span(run.execution.lag)),
    ];
    let files =
        ["plan.json", "verdict.json", "history.jsonl", "trace.jsonl", "faults.jsonl", "nodes/"];
    html! {
        section #run {
            h2 { "Run" }
            dl { @for (name, value) in facts { div { dt { (name) } dd { (value) } } } }
            p { "Files: " @for file in files { a href=(file) { (file) } " " } }
        }
    }
}

fn target(run: &Run<'_>) -> String {
    let target = &run.plan.target;
    let mut parts = vec![match target.program() {
        Some(program) => format!("{} ({})", target.name, program.join(" ")),
        None => target.name.clone(),
    }];
    parts.extend(target.mutant.iter().map(|mutant| format!("mutant {mutant}")));
    parts.extend(target.options.0.iter().map(|(key, value)| format!("{key} {value}")));
    text::one_line(&parts.join(", ")).into_owned()
}
