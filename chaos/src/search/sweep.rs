//! The sweep: each service or role fails alone, in each of the ways in which services commonly fail.
//!
//! Random faults overlap and are mostly short. So ten runs may never take the database down for longer than its
//! clients retry. The sweep follows the first run, which keeps the plan of its seed. If all nodes are equal, seeds
//! often take the right one down anyway, and cost less, so there the sweep gets only every fourth run, and leaves
//! the outages to patterns.
//!
//! A workload with a [list] keeps only the first steps. The list has the others.

use super::allowed::{self, Allowed};
use super::{Slot, Strategy, list, patterns};
use crate::faults::http::Outcome;
use crate::faults::reset::{self, Reset};
use crate::faults::{Fault, NodeSpec, kill, partition, pause, recreate};
use crate::network::Ppm;
use crate::plan::{Moment, Plan, PlannedFault, Property};
use crate::workload::{MOST_OPERATIONS, Workload, draw, longest_timeout};
use crate::world::WorldKind;
use chaos_node::{Nanos, NodeId, Rng};
use std::ops::RangeInclusive;

pub const NAME: &str = "sweep";

/// An outage of this length outlasts the retries of most clients.
const RETRIES: Nanos = Nanos::from_secs(12);
/// Clients mostly retry at whole seconds. An outage that ends shortly after one leaves them disconnected from a service
/// that works again. One that ends on it lets them reconnect at once.
pub(super) const OFFBEAT: RangeInclusive<Nanos> = Nanos::from_millis(100)..=Nanos::from_millis(600);

struct Sweep {
    workload: Workload,
    /// The faults of each run, which begin together, with their lengths.
    steps: Vec<Vec<(Fault, Nanos)>>,
}

pub(super) fn open(workload: &Workload, world: WorldKind) -> Option<Box<dyn Strategy>> {
    let mut steps = steps(workload, world);
    if list::exists(workload, world) {
        steps.truncate(opening(workload, &steps));
    }
    (!steps.is_empty()).then(|| Box::new(Sweep { workload: workload.clone(), steps }) as _)
}

/// The number of its runs, and how many runs of a campaign complete it.
pub fn length(workload: &Workload, world: WorldKind) -> (u64, u64) {
    let steps = if list::exists(workload, world) { 0 } else { steps(workload, world).len() as u64 };
    (steps, if workload.target.has_roles() { steps + 1 } else { steps * 4 })
}

/// The number of steps before a list: one for each role, and the faults of streams.
fn opening(workload: &Workload, steps: &[Vec<(Fault, Nanos)>]) -> usize {
    if !workload.target.has_roles() {
        return 0;
    }
    let streams =
        steps.iter().position(|step| matches!(step[0].0, Fault::Split(_) | Fault::Http(_)));
    streams.map_or(victims(workload, false).len(), |place| place + 1)
}

/// The steps that are no episode of a list: several faults at once, and outages of minutes.
pub(super) fn listed(workload: &Workload) -> Vec<Vec<(Fault, Nanos)>> {
    let steps = steps(workload, WorldKind::Exact);
    let later = steps.iter().skip(opening(workload, &steps));
    later.filter(|step| step.len() > 1 || step[0].1 >= patterns::MINUTES).cloned().collect()
}

pub(super) fn describe(listed: &[(Fault, Nanos)]) -> &'static str {
    match listed {
        [_] => "outage of minutes",
        [(Fault::Kill(_), _), ..] => "late start after a restart of all",
        _ => "series of failed connections",
    }
}

/// An outage that outlasts the system's timeouts, for a fault of this usual length.
pub(super) fn long_outage(workload: &Workload, usual: Nanos) -> Nanos {
    let timeout = longest_timeout(workload).unwrap_or(usual);
    (timeout * 3).min(RETRIES.max(timeout * 5 / 4))
}

fn steps(workload: &Workload, world: WorldKind) -> Vec<Vec<(Fault, Nanos)>> {
    let mut allowed = allowed::all(workload);
    allowed.retain(|it| it.source.has_default_length);
    let brief = |kind: &str, victims| {
        let aimed = |it: &Allowed| Some((it.on(victims).pop()?, it.source.lasts));
        allowed.iter().filter(|it| it.source.kind == kind).find_map(aimed)
    };
    let long = |kind, victims| {
        let (fault, usual) = brief(kind, victims)?;
        Some((fault, long_outage(workload, usual)))
    };
    let kill = kill::KIND.name;
    let ways: [&dyn Fn(NodeSpec) -> Option<Vec<_>>; 7] = [
        &|it| Some(vec![long(kill, it)?]),
        &|it| Some(vec![brief(kill, it)?]),
        &|it| Some(vec![brief(recreate::KIND.name, it)?]),
        &|it| Some(vec![long(partition::KIND.name, it)?]),
        &|it| Some(vec![long(pause::KIND.name, it)?]),
        &|it| resets(workload, &allowed, it),
        // All restart, and it starts late.
        &|it| {
            Some(vec![long(kill, it)?, brief(kill, NodeSpec::All).filter(|_| workload.nodes > 1)?])
        },
    ];
    let victims = victims(workload, brief(kill, NodeSpec::Leader).is_some());
    let mut steps: Vec<_> =
        ways.into_iter().flat_map(|way| victims.iter().copied().filter_map(way)).collect();
    // After the long kills.
    let place = victims.len().min(steps.len());
    steps.splice(place..place, streams(&allowed));
    if !workload.target.has_roles() && patterns::exist(workload, world) {
        steps.retain(|step| {
            matches!(step[0].0, Fault::Recreate(_) | Fault::Http(_) | Fault::Split(_))
        });
    } else if has_minutes(workload, world) {
        steps.extend(victims.iter().filter_map(|it| {
            Some(vec![(brief(kill, *it)?.0, patterns::longest_outage(workload))])
        }));
    }
    steps
}

/// Resets the connections of a dependency. First all are reset, and then a few, so that reconnects fail at each stage.
fn resets(
    workload: &Workload,
    allowed: &[Allowed],
    victims: NodeSpec,
) -> Option<Vec<(Fault, Nanos)>> {
    let is_dependency = workload.target.has_roles() && victims != NodeSpec::Node(NodeId(1));
    if !workload.sampling.has_churn() || !is_dependency || allowed.is_empty() {
        return None;
    }
    if !workload.has_default_faults {
        let mut listed = allowed.iter().filter(|fault| fault.source.kind == reset::KIND.name);
        return Some(vec![(listed.find_map(|fault| fault.on(victims).pop())?, RETRIES)]);
    }
    let NodeSpec::Node(node) = victims else { return None };
    let is_exposed = workload.target.server.as_ref()?.exposes(node, reset::KIND.name);
    let reset = |share| Fault::from(Reset { victims, share: Ppm(share), at: None, between: None });
    is_exposed.then(|| vec![(reset(250_000), RETRIES), (reset(1_000_000), RETRIES / 6)])
}

/// Whether an outage of minutes is cheap. Test commands would run all the time.
fn has_minutes(workload: &Workload, world: WorldKind) -> bool {
    let has_commands = !workload.templates.is_empty() || workload.checks.contains(&Property::SUITE);
    world == WorldKind::Exact
        && workload.sampling.has_patterns()
        && workload.has_default_duration
        && workload.target.has_roles()
        && !has_commands
        && !workload.checks_rates()
}

/// One run in which TCP data arrives in pieces, requests get errors before and after they took effect, and responses end
/// early. That lasts longest, because it only hits the requests that get no error.
fn streams(allowed: &[Allowed]) -> Option<Vec<(Fault, Nanos)>> {
    let is_error = |fault: &Fault, is_after| match fault {
        Fault::Http(it) => {
            it.failure.is_after == is_after && matches!(it.failure.outcome, Outcome::Status(_))
        }
        _ => false,
    };
    let find = |is_it: &dyn Fn(&Fault) -> bool, times: u64| {
        allowed.iter().find_map(|it| Some((it.form(is_it)?, it.source.lasts * times)))
    };
    let found = [
        find(&|it| matches!(it, Fault::Split(_)), 2),
        find(&|it| is_error(it, false), 2),
        find(&|it| is_error(it, true), 2),
        find(&|it| matches!(it, Fault::Http(it) if it.failure.outcome == Outcome::Truncated), 4),
    ];
    Some(found.into_iter().flatten().collect::<Vec<_>>()).filter(|all| !all.is_empty())
}

/// The first node of each role, those that others depend on first. Among equals the leader matters most.
fn victims(workload: &Workload, has_leader: bool) -> Vec<NodeSpec> {
    let Some(server) = workload.target.server.as_ref().filter(|_| workload.target.has_roles())
    else {
        return vec![if has_leader && workload.nodes > 1 {
            NodeSpec::Leader
        } else {
            NodeSpec::Node(NodeId(1))
        }];
    };
    (1..=workload.nodes)
        .rev()
        .map(NodeId)
        .filter(|it| server.replica_of(*it) == 1)
        .map(NodeSpec::Node)
        .collect()
}

impl Sweep {
    fn step(&self, Slot { number, .. }: Slot) -> Option<&[(Fault, Nanos)]> {
        let index = match self.workload.target.has_roles() {
            true => number.checked_sub(1)?,
            false => (number % 4 == 3).then_some(number / 4)?,
        };
        self.steps.get(usize::try_from(index).ok()?).map(Vec::as_slice)
    }
}

impl Strategy for Sweep {
    fn name(&self) -> &'static str {
        NAME
    }

    fn precedes_list(&self) -> bool {
        true
    }

    fn claims(&self, slot: Slot) -> bool {
        self.step(slot).is_some()
    }

    fn propose(&mut self, slot: Slot) -> Option<(Plan, Option<u64>)> {
        Some((plan(&self.workload, self.step(slot)?, slot.seed), None))
    }
}

pub(super) fn plan(workload: &Workload, step: &[(Fault, Nanos)], seed: u64) -> Plan {
    let mut step = step.to_vec();
    if step[0].1 >= Nanos::from_secs(1) {
        step[0].1 += Rng::stream(seed, "offbeat").time(OFFBEAT);
    }
    let mut rng = Rng::stream(seed, NAME);
    let mut workload = draw::choose(workload, seed);
    // Whatever their rate, clients slow down in such an outage.
    workload.has_default_rate |= step[0].1 >= patterns::MINUTES;
    let quarter = workload.duration.saturating_sub(workload.calm) / 4;
    let at = rng.time(quarter / 2..=quarter);
    if workload.has_default_duration {
        let needed = at + step[0].1 + quarter + workload.calm;
        workload.duration = needed.min(workload.every * MOST_OPERATIONS);
    }
    let room = workload.duration.saturating_sub(workload.calm + at);
    let planned = |(fault, lasts): &(Fault, Nanos)| PlannedFault {
        at,
        when: Moment::Anytime,
        lasts: room.min(*lasts),
        fault: fault.clone(),
        draw: rng.next_u64(),
    };
    draw::with_faults(&workload, seed, step.iter().map(planned).collect())
}
