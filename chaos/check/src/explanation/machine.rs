//! What a failure needs of its machine, in words.

use super::words::span;
use chaos_node::Nanos;
use chaos_notation::units::ValueSize;
use chaos_plan::facts::Recorded;
use chaos_plan::facts::machine_log::{Event, EventKind, FileMoment, MachineLog};
use chaos_plan::plan::script::Act;
use chaos_plan::plan::{Date, Dimension, Machine, Moment, Plan, PlanKind, PlannedFault};
use chaos_property::Execution;
use jiff::SignedDuration;
use std::collections::BTreeSet;

/// From this length on, a context switch may matter because of a timer.
const LONG_SWITCH: Nanos = Nanos::from_millis(1);
const MOST_LINES: usize = 12;
/// If a failure needs more events than this, no single one explains it.
pub const MANY_EVENTS: usize = 16;

/// The cause of a shrunk failure, faults at I/O points, and the threads of a command that hangs. Lines that belong to the one before are
/// indented.
pub fn explanation(plan: &Plan, execution: &Recorded) -> Vec<String> {
    let Some(machine) = plan.exact.machine.as_deref() else { return conditions(plan, execution) };
    let log = MachineLog::of(execution);
    let programs: BTreeSet<_> = log.events.iter().map(|event| &event.program).collect();
    let names_programs = programs.len() > 1 || !plan.target.is_test();
    let describe = |is_injected: bool| {
        let events = log.events.iter().filter(|event| event.is_injected() == is_injected);
        let mut seen = BTreeSet::new();
        events
            .map(|it| event(it, names_programs))
            .filter(|it| seen.insert(it.clone()))
            .collect::<Vec<_>>()
    };
    let mut lines = match (machine.minimal, machine.is_ordinary()) {
        (true, false) => needs(machine, &log, describe(true), execution.phases.end),
        (true, true) if plan.target.is_test() => {
            vec![format!("fails without any variation, in a guest with {}", cpus(machine))]
        }
        _ => Vec::from_iter(narrowed_dimensions(machine)),
    };
    lines.extend(conditions(plan, execution));
    let threads = describe(false);
    if !threads.is_empty() {
        lines.extend(list("at the timeout", threads));
    }
    lines
}

/// What the history does not show: faults at I/O points and in the first startup, and the size of values.
fn conditions(plan: &Plan, execution: &Execution) -> Vec<String> {
    let is_aimed = |it: &PlannedFault| matches!(it.when, Moment::Point { .. } | Moment::Startup);
    let watches = plan.kind() != PlanKind::Generated
        && plan.script().iter().any(|step| matches!(step.act, Act::Watch { .. }));
    let aimed = execution.faults.iter().filter(|record| match record.applied {
        // The fault of a step is attempted when its `watch` begins.
        Some(applied) if watches => applied > record.attempted,
        Some(_) => plan.faults().get(record.index).is_some_and(is_aimed),
        None => false,
    });
    let mut lines: Vec<String> = aimed.map(|fault| format!("fault: {}", fault.what)).collect();
    lines.iter_mut().for_each(|line| plan.target.names().apply(line));
    if plan.load.max_value_size > 0 {
        let size = ValueSize(plan.load.max_value_size);
        lines.push(format!(
            "values: padded to various sizes up to {size}, and shown without the padding"
        ));
    }
    lines
}

fn needs(machine: &Machine, log: &MachineLog, events: Vec<String>, length: Nanos) -> Vec<String> {
    let mut lines = Vec::new();
    if machine.varies(Dimension::Clock) {
        lines.push(format!("needs {}", clock(machine.start, machine.ordinary_start, length)));
    }
    if let Some(slow) = machine.slow {
        lines.push(format!("needs a slow CPU: a system call or page fault takes {}", span(slow)));
    }
    let names: BTreeSet<_> = log.events.iter().filter_map(|event| name(&event.kind)).collect();
    let (one, many) =
        names.first().filter(|_| names.len() == 1).copied().unwrap_or(("one event", "events"));
    match log.ids.len() {
        0 if lines.is_empty() => {
            lines.push("depends on timing or random numbers: no single event causes it".to_owned());
        }
        0 => {}
        count if events.is_empty() || count > MANY_EVENTS => {
            lines.push(needed_dimensions(machine, Some(count)));
        }
        1 => lines.extend(list(&format!("needs {one}"), events)),
        count => lines.extend(list(&format!("needs {count} {many}"), events)),
    }
    lines
}

/// The dimensions that a failure needs, once shrinking has found them.
pub fn narrowed_dimensions(machine: &Machine) -> Option<String> {
    (machine.narrowed && !machine.is_ordinary()).then(|| needed_dimensions(machine, None))
}

/// `needs many preemptions, and no stall`. `events` is their number, if fewer are known not to suffice.
fn needed_dimensions(machine: &Machine, events: Option<usize>) -> String {
    let many = if events.is_some_and(|count| count > MANY_EVENTS) { "many " } else { "" };
    let (mut needed, mut needless) = (Vec::new(), Vec::new());
    for dimension in Dimension::ALL.into_iter().rev() {
        match (dimension, machine.varies(dimension)) {
            (Dimension::Preemption, true) => needed.push(format!("{many}preemptions")),
            (Dimension::Stalls, true) => needed.push(format!("{many}stalls")),
            (Dimension::Reads, true) => needed.push(format!("{many}short reads")),
            (Dimension::Ports, true) => needed.push("the reuse of a port".to_owned()),
            (Dimension::Directories, true) => {
                needed.push("another order of directory entries".to_owned());
            }
            (Dimension::Clock, true) => needed.push("a certain date or time".to_owned()),
            (Dimension::Slow, true) => needed.push("a slow CPU".to_owned()),
            // These two are what a user suspects of a flaky test.
            (Dimension::Preemption, false) => needless.push("preemption"),
            (Dimension::Stalls, false) => needless.push("stall"),
            (_, false) => {}
        }
    }
    let mut sentence = format!("needs {}", needed.join(" and "));
    if !needless.is_empty() {
        sentence += &format!(", and no {}", needless.join(" or "));
    }
    if let Some(count) = events {
        sentence += &format!(": {count} events in this run");
    }
    sentence
}

fn list(head: &str, mut items: Vec<String>) -> Vec<String> {
    if let [only] = &items[..] {
        return vec![format!("{head}: {only}")];
    }
    if items.len() > MOST_LINES {
        let more = items.split_off(MOST_LINES - 1).len();
        items.push(format!("and {more} more"));
    }
    [format!("{head}:")].into_iter().chain(items.iter().map(|item| format!("  {item}"))).collect()
}

/// Of one injected event, and of several.
fn name(kind: &EventKind) -> Option<(&'static str, &'static str)> {
    Some(match kind {
        EventKind::Switch { .. } | EventKind::FileSwitch { .. } => {
            ("one context switch", "context switches")
        }
        EventKind::Stall(_) => ("one stall", "stalls"),
        EventKind::Directory(_) => {
            ("another order of directory entries", "directories in another order")
        }
        EventKind::Read(_) => ("one short read", "short reads"),
        EventKind::Port => ("one reused port", "reused ports"),
        EventKind::Waiting | EventKind::Running => return None,
    })
}

pub fn event(event: &Event, names_program: bool) -> String {
    let of = if names_program { format!(" of {}", event.program) } else { String::new() };
    let who = format!("thread {}{of}", event.thread);
    let at = event.frame().map_or_default(|frame| format!(" at {frame}"));
    let stops = |length: Nanos| {
        let long =
            if length >= LONG_SWITCH { format!(" for {}", span(length)) } else { String::new() };
        format!("{who} stops{long}{at}")
    };
    match &event.kind {
        EventKind::Switch { length, to } => {
            let other = to.map_or_default(|to| format!(" while thread {to} runs"));
            format!("{}{other}", stops(*length))
        }
        EventKind::FileSwitch { length, moment, path } => {
            format!("{}, {} `{path}`, while other processes run", stops(*length), phrase(*moment))
        }
        EventKind::Stall(length) => format!("{who} stalls for {}{at}", span(*length)),
        EventKind::Directory(path) => format!("{who} lists `{path}`"),
        EventKind::Read(bytes) => {
            format!("{who} receives only the first {bytes} bytes{at}, as on a real network")
        }
        EventKind::Port => format!("{who} gets the port that was just released{at}"),
        EventKind::Waiting => format!("{who} waits{at}"),
        EventKind::Running => format!("{who} runs{at}"),
    }
}

fn phrase(moment: FileMoment) -> &'static str {
    match moment {
        FileMoment::BeforeOpen => "before it opens",
        FileMoment::BeforeCreate => "before it creates",
        FileMoment::BeforeTruncate => "before it truncates",
        FileMoment::BeforeWrite => "before it writes to",
        FileMoment::BeforeResize => "before it resizes",
        FileMoment::BeforeRename => "before it renames",
        FileMoment::BeforeRemove => "before it removes",
        FileMoment::AfterTruncate => "after it truncates",
        FileMoment::AfterTruncatingOpen => "after the open that truncates",
    }
}

/// `start` is the simplest of its [simplifications](Date::simplifications) that fails.
fn clock(start: Date, ordinary: Date, length: Nanos) -> String {
    let (local, later) = (start.local, start.local.duration_since(ordinary.local));
    let end = local.saturating_add(std::time::Duration::from(length));
    let is_month_end = local.date() == local.date().last_of_month();
    let day = format!(
        "{}{}",
        local.strftime("%A"),
        if is_month_end { ", the last of its month" } else { "" }
    );
    let what = match (later < SignedDuration::from_hours(24), end.date() > local.date()) {
        _ if later < SignedDuration::from_secs(1) => "a certain fraction of the second".to_owned(),
        _ if local.time() == ordinary.local.time() => format!("a certain date (a {day})"),
        (true, true) => "the clock to pass midnight".to_owned(),
        (true, false) => "a certain time of day".to_owned(),
        (false, true) => format!("the clock to pass midnight on a certain date (a {day})"),
        (false, false) => format!("a certain date and time (a {day})"),
    };
    format!("{what}: the run starts at {start}")
}

fn cpus(machine: &Machine) -> String {
    format!("{} CPU{}", machine.cpus, if machine.cpus == 1 { "" } else { "s" })
}

/// All but its clock.
pub fn summary(machine: &Machine) -> String {
    let flags = [
        (machine.preemption.is_some(), "preemption"),
        (machine.pauses, "short stalls"),
        (machine.directories, "reordered directories"),
        (machine.reads, "short reads"),
        (machine.ports, "reused ports"),
    ];
    let mut parts = vec![cpus(machine)];
    parts.extend(machine.slow.map(|slow| format!("{} for a system call", span(slow))));
    parts.extend(machine.stall.map(|stall| format!("stalls of {}", span(stall))));
    parts.extend(flags.into_iter().filter(|(is_on, _)| *is_on).map(|(_, name)| name.to_owned()));
    parts.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::plan;
    use chaos_plan::facts::machine_log::{Frame, Origin};

    #[test]
    fn the_part_of_the_date_that_is_left_is_named() {
        for (start, expected) in [
            ("2027-03-03T12:00:00.97", "a certain fraction of the second:"),
            ("2027-03-03T23:59:59.5", "the clock to pass midnight:"),
            ("2027-03-04T00:30:00", "a certain time of day:"),
            ("2027-03-06T12:00:00", "a certain date (a Saturday):"),
            (
                "2027-03-31T23:59:59.5",
                "the clock to pass midnight on a certain date (a Wednesday, the last of",
            ),
        ] {
            let text =
                clock(start.parse().unwrap(), "2027-03-03".parse().unwrap(), Nanos::from_secs(1));
            assert!(text.starts_with(expected), "{text}");
        }
    }

    #[test]
    fn only_a_minimal_machine_is_called_a_cause_and_by_the_line_of_the_project() {
        let frame =
            |place: &str, origin| Frame { place: place.into(), function: Some("f".into()), origin };
        let stack = vec![
            frame("mutex.go:8", Origin::Runtime),
            frame("bank.go:41", Origin::Project),
            frame("main.go:2", Origin::Project),
        ];
        let kind = EventKind::Switch { length: Nanos(5), to: Some(3) };
        let mut execution = Recorded::default();
        MachineLog {
            ids: vec![7],
            loops: vec![],
            points: vec![],
            events: vec![Event { kind, program: "bank".into(), thread: 2, stack }],
        }
        .add_to(&mut execution);
        let lines = |minimal| {
            let machine = Machine {
                preemption: Some(1),
                minimal,
                ..Machine::ordinary(&plan(), Date::UNNAMED)
            };
            explanation(&plan().on(machine), &execution)
        };
        assert!(lines(false).is_empty());
        let narrowed = Machine {
            preemption: Some(1),
            narrowed: true,
            ..Machine::ordinary(&plan(), Date::UNNAMED)
        };
        assert_eq!(
            needed_dimensions(&narrowed, Some(400)),
            "needs many preemptions, and no stall: 400 events in this run"
        );
        assert_eq!(
            explanation(&plan().on(narrowed), &execution),
            ["needs preemptions, and no stall"]
        );
        assert_eq!(
            lines(true),
            [
                "needs one context switch: thread 2 of bank stops at bank.go:41 (f) while thread 3 runs"
            ]
        );
    }
}
