//! The few operations that refute a history: drawn so that their order can be seen, with the attempts
//! to order them. Buttons that need no script choose the attempt.

use super::cycle::{circle, name};
use super::exchanges;
use crate::report::words;
use chaos::check::{Violation, retold};
use chaos::explanation::Run;
use chaos::explanation::lost_update::LostUpdate;
use chaos::explanation::{Operation, Outcome};
use chaos::facts::notes::Exchange;
use chaos::plan::Property;
use chaos::text;
use chaos::text::bare;
use chaos_checker::history::from_difference;
use chaos_checker::{Attempt, Retold};
use chaos_node::Nanos;
use chaos_property::{Evidence, FaultRecord};
use maud::{Html, html};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

/// Operations that can be understood at a glance.
const MOST: usize = 9;
/// Attempts that are shown; the first get farthest.
const MOST_ATTEMPTS: usize = 4;
/// An explanation of more lines is folded.
const LONG: usize = 14;
/// Heights in pixels.
const LANE: usize = 58;
const FAULT: usize = 22;
/// The least width between two moments, in pixels. Each decimal beyond milliseconds needs more.
const SLOT: usize = 62;
const DECIMAL: usize = 7;
/// The longest name of a fault, in characters.
const LONGEST: usize = 120;

/// What went over the wire for these operations, if their client keeps that.
fn requests(run: &Run<'_>, operations: &[&Operation]) -> Html {
    let (all, history) = (Exchange::all(run.execution), &run.execution.history);
    exchanges(operations.iter().filter_map(|op| {
        let end = history.iter().find(|it| it.index > op.index && it.process == op.process)?;
        let caption = format!(
            "{}: client {} to {} at {}",
            op.asked(),
            op.process,
            op.node.as_ref()?,
            words::at(op.call)
        );
        Some((Some(caption), all.get(&end.index)?))
    }))
}

/// The counterexample of a violation of a history, or the explanation of another violation.
pub(super) fn counterexample(
    run: &Run<'_>,
    violation: &Violation,
    operations: &[Operation],
) -> Html {
    if let Some(lost) = LostUpdate::of(run, violation, operations) {
        return lost_update(run, violation, operations, &lost);
    }
    let attempts =
        (violation.property == Property::LINEARIZABLE).then(|| retold(run.plan, run.execution));
    let attempts = attempts.flatten().map(Attempts::new);
    drawn(
        Source::Run(run),
        violation,
        violation.property == Property::LINEARIZABLE,
        operations,
        attempts.as_ref(),
    )
}

/// Where the operations come from.
#[derive(Clone, Copy)]
pub(super) enum Source<'a> {
    Run(&'a Run<'a>),
    /// A history may have no times, so its operations have the numbers of their events instead. These are their labels.
    History(&'a BTreeMap<Nanos, String>),
}

impl Source<'_> {
    fn moment(self, time: Nanos, decimals: usize) -> String {
        match self {
            Source::Run(_) => format!("{:.*} s", decimals, time.as_secs_f64()),
            Source::History(labels) => {
                labels.get(&time).map_or("the end", String::as_str).to_owned()
            }
        }
    }
}

/// `is_of_orders` says that the violation is one of linearizability.
pub(super) fn drawn(
    source: Source<'_>,
    violation: &Evidence,
    is_of_orders: bool,
    operations: &[Operation],
    attempts: Option<&Attempts>,
) -> Html {
    let events = attempts.map_or(&violation.events, |attempts| &attempts.events);
    let all: Vec<_> = operations.iter().filter(|op| events.contains(&op.index)).collect();
    let Some(culprit) = culprit(&all, violation) else { return explanation(violation) };
    let start = match attempts {
        Some(attempts) => attempts.retold.start.as_deref(),
        None => violation.start.as_deref(),
    };
    let any_start = attempts.is_some() && start.is_none();
    let context = match attempts.is_some() {
        true => cited(operations, &all, violation),
        false => context(operations, &all, culprit),
    };
    let mut shown = all.clone();
    shown.sort_by_key(|op| (op.index != culprit.index, Reverse(op.call)));
    shown.truncate(MOST);
    let drawn = shown.len();
    shown.extend(&context);
    shown.sort_by_key(|op| op.call);
    let keys = keys(&all);
    let ordered = attempts.filter(|attempts| attempts.can_be_drawn());
    html! {
        section #counterexample {
            h2 { "The counterexample" }
            p {
                @if let Some(start) = start {
                    @if attempts.is_some() { "The initial state of " } @else { "Before these operations, the state of " }
                    (keys) " was " (state(start)) ". "
                }
                @if !is_of_orders {
                    "These operations contradict each other"
                } @else if all.len() == 1 {
                    "Nothing explains the result of this operation"
                } @else {
                    "No order of these " (all.len()) " operations explains all results"
                    @if any_start { ", whatever the state of " (keys) " was before" }
                }
                @if drawn < all.len() { "; the last " (drawn) " are drawn, and the others are listed below" }
                ". "
                @if !context.is_empty() { "Outlined operations came before. " }
                @if shown.iter().any(|op| answered(op).is_some()) {
                    "Each bar names the node that responded. "
                }
                "A bar runs from the call to the completion. The axis shows the order, not the duration."
            }
            @if let Some(cycle) = &violation.cycle { (circle(cycle, operations)) }
            (Drawing::of(source, &shown, culprit, events, ordered).svg(violation))
            @if let Some(attempts) = ordered { (attempts.choice(&all, &keys)) }
            @if let Source::Run(run) = source { (requests(run, &shown)) }
            @if !violation.story.is_empty() {
                details open[drawn < all.len() || ordered.is_none() && violation.story.len() <= LONG] {
                    summary { "Explanation" }
                    pre.story {
                        @for line in &violation.story {
                            (text::one_line(line.trim_prefix("  "))) "\n"
                        }
                    }
                }
            }
        }
    }
}

/// For a violation without operations.
fn explanation(violation: &Evidence) -> Html {
    html! {
        @if !violation.story.is_empty() {
            section #counterexample {
                h2 { "Explanation" }
                pre.story { @for line in &violation.story { (text::one_line(line)) "\n" } }
            }
        }
    }
}

/// The read of a counter, and the additions that it may lack.
fn lost_update(
    run: &Run<'_>,
    violation: &Violation,
    operations: &[Operation],
    lost: &LostUpdate,
) -> Html {
    let all: Vec<_> = operations.iter().filter(|op| lost.events.contains(&op.index)).collect();
    let shown = &all[all.len().saturating_sub(MOST)..];
    let Some(read) = shown.last() else { return html! {} };
    html! {
        section #counterexample {
            h2 { "The counterexample" }
            p {
                "The additions to " (keys(shown)) " that were acknowledged before this read add up to "
                (lost.expected) ", but it returned " (read.answered()) ". "
                @if lost.is_race {
                    "No fault preceded it. These additions overlapped with another, which may have overwritten them"
                } @else {
                    "These additions may be missing"
                }
                @if shown.len() < all.len() { "; the last " (shown.len() - 1) " of " (all.len() - 1) " are drawn" }
                ". A bar runs from the call to the completion. The axis shows the order, not the duration."
            }
            (Drawing::of(Source::Run(run), shown, read, &lost.events, None).svg(violation))
            (requests(run, shown))
        }
    }
}

/// The operation with the inexplicable result: it completed when the violation became visible.
fn culprit<'a>(operations: &[&'a Operation], violation: &Evidence) -> Option<&'a Operation> {
    let completed = |op: &&&Operation| op.ret == violation.time && op.outcome == Outcome::Ok;
    let last = || operations.iter().max_by_key(|op| op.ret);
    operations.iter().find(completed).or_else(last).copied()
}

/// The last of the earlier operations that the violation cites, and the refused ones. The counterexample may do without
/// the write that its sentence names.
fn cited<'a>(
    operations: &'a [Operation],
    all: &[&Operation],
    violation: &Evidence,
) -> Vec<&'a Operation> {
    let first = all.iter().map(|op| op.call).min();
    let is_before = |op: &&Operation| op.outcome == Outcome::Ok && op.ret < first;
    let cited = operations.iter().filter(|op| violation.events.contains(&op.index));
    let is_refused = |op: &&Operation| {
        op.outcome == Outcome::Fail && all.iter().all(|other| other.index != op.index)
    };
    let refused = cited.clone().filter(is_refused);
    refused.chain(cited.filter(is_before).max_by_key(|op| op.ret)).collect()
}

/// Earlier operations on the key: the write whose value the culprit read, or else the last writes.
fn context<'a>(
    operations: &'a [Operation],
    all: &[&Operation],
    culprit: &Operation,
) -> Vec<&'a Operation> {
    const LAST: usize = 2;
    let first = all.iter().map(|op| op.call).min().unwrap_or(culprit.call);
    let before = |op: &&Operation| {
        op.key == culprit.key && op.outcome == Outcome::Ok && op.ret < Some(first)
    };
    let mut before: Vec<_> = operations.iter().filter(before).collect();
    before.sort_by_key(|op| Reverse(op.ret));
    let reads = !culprit.output.is_nil() && culprit.input.is_nil();
    if let Some(&source) = before.iter().find(|op| reads && op.input == culprit.output) {
        return vec![source];
    }
    before.retain(|op| !(op.input.is_nil() && op.f == culprit.f));
    before.truncate(LAST);
    before
}

fn keys(operations: &[&Operation]) -> String {
    let keys: BTreeSet<String> =
        operations.iter().filter_map(|op| op.key.as_ref().map(bare)).collect();
    let keys: Vec<_> = keys.iter().map(|key| text::one_line(key)).collect();
    match keys.len() {
        0 => "the object".to_owned(),
        1 => format!("key {}", keys[0]),
        _ => format!("keys {}", keys.join(", ")),
    }
}

/// The checker has abbreviated a state already, and another cut could hide how it differs from the next one. Only a
/// list of long values is still too long.
fn state(state: &str) -> String {
    text::both_ends(&text::one_line(state), 600).into_owned()
}

/// The summary of an operation. Each value that begins like another one of these operations begins where they differ,
/// so that the difference survives a cut.
fn distinct_summary(operation: &Operation, all: &[&Operation]) -> String {
    let values = |op: &Operation| {
        let pair = op.input.as_list().filter(|_| chaos_node::is_compare_and_set(&op.f));
        let values = pair.unwrap_or(std::slice::from_ref(&op.input)).iter().chain([&op.output]);
        Vec::from_iter(values.map(|value| text::one_line(&value.to_string()).into_owned()))
    };
    let others = Vec::from_iter(all.iter().flat_map(|op| values(op)));
    let mut summary = operation.summary();
    for value in values(operation) {
        if let Some(rest) = from_difference(&value, others.iter().map(String::as_str)) {
            summary = summary.replace(&value, &rest);
        }
    }
    summary
}

/// An axis on which all moments are equally far apart, with a lane for each client. An operation of unknown
/// outcome may still happen, so its client goes on in a lane below.
struct Drawing<'a> {
    source: Source<'a>,
    moments: Vec<Nanos>,
    /// Decimals that tell all moments apart.
    decimals: usize,
    faults: Vec<FaultRecord>,
    lanes: BTreeMap<(u64, usize), Vec<&'a Operation>>,
    culprit: &'a Operation,
    /// The operations of the counterexample; the others are context.
    events: &'a [u64],
    attempts: Option<&'a Attempts>,
}

impl<'a> Drawing<'a> {
    fn of(
        source: Source<'a>,
        shown: &[&'a Operation],
        culprit: &'a Operation,
        events: &'a [u64],
        attempts: Option<&'a Attempts>,
    ) -> Drawing<'a> {
        let ends = shown.iter().filter_map(|op| end(op));
        let moments: BTreeSet<Nanos> = shown.iter().map(|op| op.call).chain(ends).collect();
        let moments: Vec<Nanos> = moments.into_iter().collect();
        let (first, last) = (moments[0], moments[moments.len() - 1]);
        let overlaps = |fault: &FaultRecord| {
            let started = fault.applied.is_some_and(|applied| applied <= last);
            started && fault.ended.is_none_or(|ended| ended >= first)
        };
        let (faults, decimals) = match source {
            Source::Run(run) => {
                (run.faults().into_iter().filter(overlaps).collect(), decimals(&moments))
            }
            Source::History(_) => (Vec::new(), 7),
        };
        let mut lanes: BTreeMap<(u64, usize), Vec<&Operation>> = BTreeMap::new();
        let mut open: BTreeMap<u64, usize> = BTreeMap::new();
        for &operation in shown {
            let open = open.entry(operation.process).or_default();
            lanes.entry((operation.process, *open)).or_default().push(operation);
            *open += usize::from(operation.outcome == Outcome::Info);
        }
        Drawing { source, moments, decimals, faults, lanes, culprit, events, attempts }
    }

    /// The least width in pixels.
    fn width(&self) -> usize {
        let names = self.faults.iter().map(|fault| name_width(fault).ceil() as usize);
        let axis = self.moments.len() * (SLOT + (self.decimals - 3) * DECIMAL);
        names.max().unwrap_or(0).max(axis).max(520)
    }

    /// The place of a time in percent of the width; times between two moments share one place.
    fn x(&self, time: Nanos) -> f64 {
        let before = self.moments.partition_point(|moment| *moment < time);
        let between = if self.moments.get(before) == Some(&time) { 1.0 } else { 0.5 };
        (before as f64 + between) * 100.0 / (self.moments.len() + 1) as f64
    }

    fn svg(&self, violation: &Evidence) -> Html {
        let about = text::one_line(&violation.summary);
        let rows = self.rows();
        let top = rows.iter().max().map_or(0, |last| (last + 1) * FAULT + 6);
        let bottom = top + self.lanes.len() * LANE;
        html! {
            div.figure {
                div.labels {
                    @if top > 0 { div style={ "height:" (top) "px" } { "faults" } }
                    @for (process, _) in self.lanes.keys() {
                        div style={ "height:" (LANE) "px" } { "client " (process) }
                    }
                }
                div.plot tabindex="0" role="group" aria-label=(about) {
                    svg height=(bottom + 22)
                        style={ "min-width:" (self.width()) "px" } {
                        @for (fault, row) in self.faults.iter().zip(rows) {
                            (self.fault(fault, row * FAULT, bottom))
                        }
                        @for moment in &self.moments {
                            @let x = percent(self.x(*moment));
                            line.tick x1=(x) x2=(x) y1=(top) y2=(bottom) {}
                            text.axis x=(x) y=(bottom + 15) text-anchor="middle" {
                                (self.source.moment(*moment, self.decimals))
                            }
                        }
                        @for (lane, operations) in self.lanes.values().enumerate() {
                            @let y = top + lane * LANE;
                            line.lane x1="0" x2="100%" y1=(y) y2=(y) {}
                            g transform={ "translate(0," (y) ")" } {
                                @for (place, operation) in operations.iter().enumerate() {
                                    @let name = name(violation.cycle.as_ref(), operation);
                                    (self.bar(&name, operation, operations.get(place + 1).copied()))
                                }
                            }
                        }
                    }
                }
            }
        }
    }

    /// Where a fault begins and ends, in percent of the width. It is visible even between two moments.
    fn fault_place(&self, fault: &FaultRecord) -> (f64, f64) {
        let to = fault.ended.map_or(100.0, |ended| self.x(ended));
        let from = self.x(fault.attempted);
        (from, to.max(from + 0.5))
    }

    /// Where a fault's name begins and ends. It begins with the fault, or ends with the drawing.
    fn name_place(&self, fault: &FaultRecord) -> (f64, f64) {
        let needed = name_width(fault) * 100.0 / self.width() as f64;
        let from = self.x(fault.attempted).min(100.0 - needed);
        (from, from + needed)
    }

    /// The row of each fault: the first in which neither its strip nor its name covers another.
    fn rows(&self) -> Vec<usize> {
        let mut free: Vec<f64> = Vec::new();
        let row = |fault: &FaultRecord| {
            let (name, name_end) = self.name_place(fault);
            let row = free.iter().position(|free| *free <= name).unwrap_or(free.len());
            free.resize(free.len().max(row + 1), 0.0);
            free[row] = name_end.max(self.fault_place(fault).1);
            row
        };
        self.faults.iter().map(row).collect()
    }

    /// A band over all lanes. Above them are the fault's name and a strip of the same length.
    fn fault(&self, fault: &FaultRecord, y: usize, bottom: usize) -> Html {
        let (from, to) = self.fault_place(fault);
        let (x, width) = (percent(from), percent(to - from));
        let fits = self.name_place(fault).0 >= from;
        let (name, anchor) = if fits { (&*x, "start") } else { ("100%", "end") };
        html! {
            rect.band x=(x) y="0" width=(width) height=(bottom) {}
            g.fault {
                title { (words::fault(fault)) }
                text.name x=(name) y=(y + 12) text-anchor=(anchor) { (fault_name(fault)) }
                rect.strip.idle[fault.effect.is_none()] x=(x) y=(y + 15) width=(width)
                    height="5" rx="2" {}
            }
        }
    }

    /// An operation below its words, which have room up to the client's next operation. Without a known
    /// outcome it has no end.
    fn bar(&self, name: &str, operation: &Operation, next: Option<&Operation>) -> Html {
        const LETTER: f64 = 7.8;
        // The node's name stands behind the mark of an attempt.
        const NODE: f64 = 26.0;
        let x = self.x(operation.call);
        let width = end(operation).map_or(100.0, |end| self.x(end)) - x;
        let room = next.map_or(100.0, |next| self.x(next.call)) - x;
        let pixels = |part: f64| part / 100.0 * self.width() as f64;
        let letters = (pixels(room) / LETTER).max(3.0) as usize;
        let within = ((pixels(width) - NODE) / LETTER).max(2.0) as usize;
        let guilty = operation.index == self.culprit.index;
        let role = match (guilty, self.events.contains(&operation.index)) {
            (true, _) => "guilty",
            (false, true) => "",
            (false, false) => "context",
        };
        let hint = hint(operation, self.source);
        let summary =
            distinct_summary(operation, &Vec::from_iter(self.lanes.values().flatten().copied()));
        let cross = if guilty { "✗ " } else { "" };
        html! {
            a class={ "op " (operation.outcome.name()) " " (role) } href={ "#op" (operation.index) }
                aria-label={ (cross) (hint) } {
                title { (hint) }
                text.summary x=(percent(x)) y="19" {
                    (text::shortened(&format!("{cross}{name}{summary}"), letters))
                }
                rect x=(percent(x)) y="26" width=(percent(width.max(0.3))) height="18" rx="3" {}
                @if let Some(node) = answered(operation) {
                    g transform={ "translate(" (NODE) ",0)" } {
                        text.node x=(percent(x)) y="39" {
                            (text::shortened(&text::one_line(node), within))
                        }
                    }
                }
                @if let Some(attempts) = self.attempts { (attempts.marks(operation, &percent(x))) }
            }
        }
    }
}

fn end(operation: &Operation) -> Option<Nanos> {
    operation.ret.filter(|_| operation.outcome != Outcome::Info)
}

/// The node that answered. Without an outcome it is only the last that the client asked.
fn answered(operation: &Operation) -> Option<&str> {
    operation.node.as_deref().filter(|_| operation.outcome != Outcome::Info)
}

fn hint(operation: &Operation, source: Source<'_>) -> String {
    let until = operation.ret.map_or("the end".to_owned(), |end| source.moment(end, 3));
    let (call, summary) = (source.moment(operation.call, 3), operation.summary());
    let summary = text::both_ends(&summary, 200);
    let node = answered(operation).map(text::one_line);
    let node = node.map_or(String::new(), |node| format!(", served by {node}"));
    format!("client {}: {summary}{node}, from {call} to {until}", operation.process)
}

fn fault_name(fault: &FaultRecord) -> String {
    text::shortened(&text::one_line(&fault.what), LONGEST).into_owned()
}

/// An upper estimate in pixels.
fn name_width(fault: &FaultRecord) -> f64 {
    const LETTER: f64 = 6.6;
    (fault_name(fault).chars().count() + 2) as f64 * LETTER
}

/// The fewest decimals of a second, at least milliseconds, with which no two moments look the same.
fn decimals(moments: &[Nanos]) -> usize {
    let rounded = |moment: &Nanos, unit: u64| (moment.0 + unit / 2) / unit;
    let differ = |decimals: &usize| {
        let unit = 10_u64.pow(9 - *decimals as u32);
        moments.array_windows().all(|[one, next]| rounded(one, unit) != rounded(next, unit))
    };
    (3..9).find(differ).unwrap_or(9)
}

pub(super) fn percent(place: f64) -> String {
    let text = format!("{place:.2}");
    format!("{}%", text.trim_end_matches('0').trim_end_matches('.'))
}

/// The operations of a counterexample, and their orders, each as far as it gets.
pub(super) struct Attempts {
    /// The `invoke` events of the operations.
    events: Vec<u64>,
    retold: Retold,
}

impl Attempts {
    pub(super) fn new((events, retold): (Vec<u64>, Retold)) -> Attempts {
        Attempts { events, retold }
    }

    fn can_be_drawn(&self) -> bool {
        self.events.len() <= MOST && !self.retold.attempts.is_empty()
    }

    fn shown(&self) -> impl Iterator<Item = (usize, &Attempt)> {
        self.retold.attempts.iter().take(MOST_ATTEMPTS).enumerate()
    }

    /// The places of an operation in the orders, as marks at the start of its bar.
    fn marks(&self, operation: &Operation, x: &str) -> Html {
        let own = self.events.iter().position(|event| *event == operation.index);
        let mark = |attempt: &Attempt| match attempt
            .placed
            .iter()
            .position(|placed| Some(placed.operation) == own)
        {
            Some(place) => Some((place + 1).to_string()),
            None => (Some(attempt.stuck) == own).then(|| "✗".to_owned()),
        };
        html! {
            @for (number, mark) in self.shown().filter_map(|(n, a)| Some((n, mark(a)?))) {
                g class={ "order attempt" (number) } transform="translate(12,0)" {
                    circle.stuck[mark == "✗"] cx=(x) cy="35" r="8" {}
                    text x=(x) y="39" text-anchor="middle" { (mark) }
                }
            }
        }
    }

    fn choice(&self, operations: &[&Operation], keys: &str) -> Html {
        let several = self.shown().count() > 1;
        html! {
            fieldset.attempts {
                legend { @if several { "Attempts to order them" } @else { "The attempt to order them" } }
                @if several {
                    @for (number, attempt) in self.shown() {
                        label {
                            input type="radio" name="attempt" id={ "attempt" (number) }
                                checked[number == 0];
                            " " (number + 1) ": " (attempt.placed.len()) " of " (self.events.len())
                        }
                    }
                }
                @for (number, attempt) in self.shown() {
                    p class={ "order attempt" (number) } { (self.explained(attempt, operations, keys)) }
                }
            }
        }
    }

    fn explained(&self, attempt: &Attempt, operations: &[&Operation], keys: &str) -> Html {
        let named = |place: usize| {
            let index = self.events.get(place);
            let operation = operations.iter().find(|op| Some(&op.index) == index);
            operation.map_or(String::new(), |op| {
                text::shortened(&distinct_summary(op, operations), 60).into()
            })
        };
        let last = attempt.placed.last().map(|placed| &placed.state).or(self.retold.start.as_ref());
        html! {
            @for (place, placed) in (1..).zip(&attempt.placed) {
                span.number { (place) } " " code { (named(placed.operation)) } " "
            }
            span.number { "✗" } " " code { (named(attempt.stuck)) } " cannot follow"
            @if let Some(needed) = &attempt.needed { ": it needs " strong { (state(needed)) } }
            @if let Some(last) = last {
                @if attempt.needed.is_some() { ", but " } @else { ": " }
                (keys) " is " strong { (state(last)) }
                @if let Some(difference) = &attempt.difference { ", which " (text::one_line(difference)) }
            }
            "."
        }
    }
}

#[cfg(test)]
mod tests {
    use super::decimals;
    use chaos_node::Nanos;

    #[test]
    fn no_two_moments_of_an_axis_look_the_same() {
        let of = |micros: &[u64]| {
            decimals(&micros.iter().map(|at| Nanos(at * 1_000)).collect::<Vec<_>>())
        };
        assert_eq!(of(&[]), 3);
        assert_eq!(of(&[1_000, 2_000]), 3);
        assert_eq!(of(&[1_000, 1_300, 2_000]), 4);
        assert_eq!(of(&[1_000, 1_001]), 6);
    }
}
