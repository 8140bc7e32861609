//! The start of a green summary: what held, on how much evidence, and under which faults.

use super::summary::{SHOWN, WIDTH, labelled};
use crate::record::{CampaignEnd, Status};
use crate::report::checks::{Checked, checks, meaning};
use crate::report::words;
use chaos::check::Property;
use chaos::faults::{kill, links, partition, pause, power_cut, slow_link};
use chaos::text::{self, Paint};
use std::fmt::Write;

/// Of more than [`SHOWN`] properties, this number get a line of their own.
const MAIN: usize = 2;

/// A test command, a replay of a failure and a verification have their own results.
pub(super) fn applies(end: &CampaignEnd) -> bool {
    let (start, tally) = (&end.start, &end.runs.tally);
    end.status() == Status::Valid
        && tally.valid > 0
        && tally.invalid == 0
        && start.repeats().is_none()
        && start.verifies().is_none()
        && !start.workloads.iter().all(|workload| workload.test)
}

pub(super) fn properties(out: &mut String, end: &CampaignEnd, verbose: bool, paint: Paint) {
    let (mut held, unchecked): (Vec<_>, Vec<_>) =
        checks(end).into_iter().partition(|(_, checked)| checked.held > 0);
    // The user's own assertions come first, and last what is demanded of every system.
    held.sort_by_key(|(property, _)| {
        let is_own = [Property::SCRIPT, Property::INVARIANTS].contains(property);
        (!is_own, [Property::NO_CRASH, Property::RECOVERY].contains(property))
    });
    let (main, rest) =
        held.split_at(if verbose || held.len() <= SHOWN { held.len() } else { MAIN });
    let width = main.iter().map(|(property, _)| property.name().len()).fold(15, usize::max) + 2;
    let room = WIDTH.saturating_sub(width + 3);
    let mut row = |name: &str, text: &str| {
        let _ = writeln!(out, "{} {text}", paint.good(&format!("✓ {name:<width$}")));
    };
    for (property, checked) in main {
        let mut evidence = checked.amount(*property);
        if checked.unknown > 0 {
            evidence += &format!(", unknown in {}", words::count(checked.unknown, "run"));
        }
        let explained = format!("{evidence}: {}", meaning(end, *property));
        row(
            property.name(),
            if explained.chars().count() <= room { &explained } else { &evidence },
        );
    }
    if !rest.is_empty() {
        let all = names(rest);
        let lines = text::wrapped(&all, room.max(SHOWN) - 2);
        let more = if lines.len() > 1 { " …" } else { "" };
        row(&format!("{} more", rest.len()), &format!("{}{more}", lines[0]));
    }
    if !unchecked.is_empty() {
        for line in text::wrapped(&format!("nothing to check: {}", names(&unchecked)), WIDTH - 2) {
            let _ = writeln!(out, "  {line}");
        }
    }
}

fn names(properties: &[(Property, Checked)]) -> String {
    Vec::from_iter(properties.iter().map(|(property, _)| property.name())).join(", ")
}

/// Those that took effect, by kind.
pub(super) fn faults(out: &mut String, end: &CampaignEnd) {
    let nouns = [
        (kill::KIND, "kill"),
        (links::KIND, "link fault"),
        (partition::KIND, "partition"),
        (pause::KIND, "pause"),
        (power_cut::KIND, "power cut"),
        (slow_link::KIND, "slow link"),
    ];
    let mut counts = Vec::new();
    for (name, victims) in &end.runs.coverage {
        counts.push(match nouns.iter().find(|(kind, _)| kind.name == name) {
            Some((_, noun)) => words::count(victims.total(), noun),
            None => words::count(victims.total(), &format!("{name} fault")),
        });
    }
    if end.runs.tally.faults.effective == 0 {
        counts = vec!["none".to_owned()];
    }
    labelled(out, "faults", &counts);
}
