//! A campaign with `--state` compared with the nights before it: which findings are new, back or fixed, and what became slower.

use super::end::{CampaignEnd, Recurrence};
use super::findings::{Finding, State};
use super::memory::{KnownFinding, Remembered, Speed};
use super::start::{Regression, WorkloadStart};
use super::totals::Times;
use chaos::check::{Recovery, Status};
use chaos::finding::Id;
use chaos::search::REFERENCE_ROUNDS;
use chaos_node::Nanos;
use std::cmp::Reverse;
use std::collections::BTreeMap;

/// A time is a slowdown from this multiple of the slowest recent night on.
const FACTOR: u64 = 3;
/// chaos polls for a recovery, so a smaller increase may be one poll more.
const LEAST_DELAY: Nanos = Nanos::from_millis(100);

/// What has become of a finding in this night. The headline lists the variants in their order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Life {
    New,
    /// It has occurred again after the fix of this night.
    Back(u64),
    /// It has been open since this night.
    Open(u64),
    Fixed,
    /// It has been fixed since this night.
    StaysFixed(u64),
}

pub struct Tracked<'a> {
    pub workload: &'a str,
    pub id: Id,
    pub title: String,
    pub life: Life,
    /// Whether a run of this campaign shows it.
    pub has_occurred: bool,
}

pub struct Slowdown<'a> {
    pub workload: &'a str,
    /// The fault whose recovery is slower. None for the duration of operations.
    pub fault: Option<String>,
    pub before: Nanos,
    pub now: Nanos,
}

impl Slowdown<'_> {
    pub fn factor(&self) -> u64 {
        self.now.0 / self.before.0.max(1)
    }
}

pub struct Night<'a> {
    pub number: u64,
    pub findings: Vec<Tracked<'a>>,
    /// The largest comes first.
    pub slowdowns: Vec<Slowdown<'a>>,
    /// The situations that this night or an earlier one has tried, and all situations.
    pub tried: u64,
    pub total: u64,
    /// The number of nights that have run the campaign's workloads, this one included.
    pub nights: u64,
}

impl CampaignEnd {
    /// None unless the campaign has a state.
    pub fn night(&self) -> Option<Night<'_>> {
        let number = self.start.memory.as_ref()?.night;
        let (findings, slowdowns) = Default::default();
        let mut night = Night { number, findings, slowdowns, tried: 0, total: 0, nights: 1 };
        for workload in &self.start.workloads {
            let Some(memory) = self.start.remembered(&workload.name) else { continue };
            let (tried, total) = self.situations(&workload.name).unwrap_or_default();
            (night.tried, night.total) = (night.tried + tried, night.total + total);
            night.nights = night.nights.max(memory.nights + 1);
            night.findings.extend(self.tracked(workload, memory));
            if let Some(speed) = self.speed(&workload.name) {
                night.slowdowns.extend(slowdowns_of(&workload.name, &speed, &memory.speeds));
            }
        }
        night.findings.sort_by_key(|finding| finding.life);
        night.slowdowns.sort_by_key(|slowdown| Reverse(slowdown.factor()));
        Some(night)
    }

    /// None without a state, and if the finding is accepted or expected.
    pub fn life(&self, finding: &Finding<'_>) -> Option<Life> {
        let memory = self.start.remembered(&finding.workload.name)?;
        let known = memory.findings.iter().find(|known| shows(finding, known));
        (finding.state == State::New).then(|| known.map_or(Life::New, recurring))
    }

    /// The regression that repeats a known finding, and its result in this campaign.
    pub fn rerun(&self, workload: &str, known: &KnownFinding) -> Option<(&Regression, Recurrence)> {
        let all = self.recurrences().into_iter().map(|(tried, now)| (&tried.regression, now));
        all.into_iter().find(|(own, _)| own.workload == workload && Some(own.seed) == known.seed)
    }

    /// How many situations of a workload have been tried in any night, and how many there are.
    pub fn situations(&self, workload: &str) -> Option<(u64, u64)> {
        let share = self.listings.get(workload)?.share(&self.start.remembered(workload)?.search);
        (share.1 > 0).then_some(share)
    }

    /// The measurements of a workload's reference run, if that has a verdict.
    pub fn speed(&self, workload: &str) -> Option<Speed> {
        let run = self.runs.part(workload)?.reference.first()?;
        if run.status == Status::Unknown {
            return None;
        }
        let mut times = BTreeMap::<String, Times>::new();
        for Recovery { time, fault, services } in &run.recoveries {
            times.entry(Recovery::cause(fault, services)).or_default().add(*time);
        }
        times.retain(|_, own| own.count() >= REFERENCE_ROUNDS as u64);
        let recoveries = times.into_iter().map(|(cause, own)| (cause, own.median())).collect();
        let reference = run.progress.reference.as_ref()?;
        Some(Speed { plan: reference.plan.clone(), latency: reference.latency, recoveries })
    }

    fn tracked<'a>(&'a self, workload: &'a WorkloadStart, memory: &Remembered) -> Vec<Tracked<'a>> {
        let (name, findings) = (&*workload.name, self.findings_of(workload));
        let mut fixed = self.fixed();
        fixed.retain(|own| own.workload == name);
        let entry = |id: &Id, title: &str, life, has_occurred| Tracked {
            workload: name,
            id: id.clone(),
            title: title.to_owned(),
            life,
            has_occurred,
        };
        let mut all = Vec::new();
        for finding in findings.iter().filter(|finding| self.life(finding) == Some(Life::New)) {
            all.push(entry(&finding.id, &finding.title.to_string(), Life::New, true));
        }
        for known in &memory.findings {
            let shown = findings.iter().find(|finding| shows(finding, known));
            let is_verified = fixed.extract_if(.., |own| known.is(&own.finding.id)).count() > 0;
            let life = match (shown, self.rerun(name, known).map(|(_, now)| now)) {
                (Some(finding), _) if finding.state != State::New => continue,
                (Some(_), _) | (None, Some(Recurrence::StillFails)) => recurring(known),
                (None, _) if is_verified => Life::Fixed,
                (None, Some(Recurrence::Passes | Recurrence::FailsOtherwise)) if known.is_fixed => {
                    Life::StaysFixed(known.since)
                }
                (None, Some(_)) if !known.is_fixed => Life::Open(known.since),
                (None, _) => continue,
            };
            let Some(id) = known.ids.first() else { continue };
            all.push(entry(id, &known.title, life, shown.is_some()));
        }
        // These come from `regressions.jsonl` alone.
        all.extend(
            fixed.iter().map(|own| entry(&own.finding.id, &own.finding.title, Life::Fixed, false)),
        );
        all
    }
}

fn shows(finding: &Finding<'_>, known: &KnownFinding) -> bool {
    finding.with_variants().any(|member| known.is(&member.id))
}

fn recurring(known: &KnownFinding) -> Life {
    if known.is_fixed { Life::Back(known.since) } else { Life::Open(known.since) }
}

/// Compares with the slowest of the recent nights, so that a slowdown is reported once, and a noisy machine is not blamed.
fn slowdowns_of<'a>(workload: &'a str, speed: &Speed, earlier: &[Speed]) -> Vec<Slowdown<'a>> {
    let alike = || earlier.iter().filter(|own| own.plan == speed.plan);
    let mut all = Vec::new();
    for (fault, &now) in &speed.recoveries {
        let before = alike().filter_map(|own| own.recoveries.get(fault).copied()).max();
        if let Some(before) = before.filter(|before| now >= *before + LEAST_DELAY) {
            all.push(Slowdown { workload, fault: Some(fault.clone()), before, now });
        }
    }
    if let Some((before, now)) = alike().filter_map(|own| own.latency).max().zip(speed.latency) {
        all.push(Slowdown { workload, fault: None, before, now });
    }
    all.retain(|slowdown| slowdown.factor() >= FACTOR);
    all
}
