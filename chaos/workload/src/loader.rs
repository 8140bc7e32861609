//! Reads a workload file: validates the values of its [keys](File), and fills in defaults for missing ones.

use super::defaults::Defaults;
use super::file::{File, TimeoutsFile};
use super::recovery::RecoveryTimes;
use super::script::{self, Part};
use super::target::{TargetFile, TargetReader};
use super::{Choices, Mix, Sampling, Workload};
use super::{checks, own};
use crate::MAX_DURATION;
use crate::OmittedKeys;
use chaos_check::check::PropertyExt;
use chaos_node::{Nanos, NodeId, Operation, Profile};
use chaos_notation::units::{OneOf, Rate, Time};
use chaos_notation::{Diagnostic, Document, Location, Spanned, Tree};
use chaos_plan::faults::{
    self, DefaultFaults, FaultFile, Source, disk, reset, terminate, upgrade, vanish,
};
use chaos_plan::plan::{ClientPolicy, Oracle};
use chaos_plan::plan::{MOST_NODES, NO_MODEL, Property, TargetPlan, Timeouts, is_model_program};
use chaos_plan::targets::{OptionValues, Subject, Targets};
use chaos_plan::validation::known_model;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

/// The maximum number of operations that clients may start in a run.
pub const MOST_OPERATIONS: u64 = 1_000_000;

/// How long replicas that respond from their local state may disagree after the last fault, by default.
const TIME_TO_AGREE: Nanos = Nanos::from_secs(2);

/// Reads a workload. `file` is its name as the user gave it.
///
/// # Errors
/// The first error in the file, with its location.
pub fn load(file: &str, text: &str, targets: &Targets) -> Result<Workload, Diagnostic> {
    let document = Document { name: file, text };
    let tree = Tree::parse(text).map_err(|misfit| document.misfit(misfit))?;
    let read = || tree.read::<File>().map_err(|misfit| document.misfit(misfit));
    let mut raw = read()?;
    let own = own::read(document, &raw)?;
    let load = |mut raw: File| {
        let mut defaults = Defaults::USUAL;
        if let Some(target) = &mut raw.target {
            target.value.set_scenario(raw.scenario.is_some());
            TargetReader { document, targets }.read_project(&mut target.value)?;
            target.value.add_operations(&own);
            defaults = target.value.defaults();
        }
        if let Some(lease) = &raw.lease {
            defaults = defaults.for_lease(lease.value.0);
        }
        let loader = Loader { document, targets, defaults };
        let sizes = loader.sizes(raw.nodes.clone(), raw.target.as_ref())?;
        let smallest = sizes.iter().copied().min().unwrap_or(1);
        let target = loader.target(&mut raw, &sizes)?;
        let value_size = raw.max_value_size.as_ref().map(|size| size.place);
        let mut workload = loader.workload(raw, target, sizes, smallest)?;
        if let Some(place) = value_size {
            workload.check_value_size().map_err(|error| document.mistake(place, error))?;
        }
        if workload.is_default.duration {
            let cut = workload.faults.iter().filter_map(|it| it.cut_short(workload.duration));
            workload.diagnostics.extend(cut);
        }
        if !own.is_empty()
            && !is_model_program(&workload.oracle.model)
            && workload.oracle.invariants.iter().all(|invariant| invariant.check.is_none())
        {
            let names = own.names.iter().cloned().collect();
            workload
                .diagnostics
                .insert(chaos_plan::diagnostic::Diagnostic::OperationsUnchecked { names });
        }
        Ok(workload)
    };
    let variants = std::mem::take(&mut raw.variants);
    let workload = load(raw)?;
    let variants = variants.into_iter().map(|variant| variant.load(document, read()?, load));
    Ok(Workload { variants: variants.collect::<Result<_, _>>()?, ..workload })
}

struct Loader<'a> {
    document: Document<'a>,
    targets: &'a Targets,
    defaults: Defaults,
}

impl Loader<'_> {
    /// Validates the remaining keys and builds the workload. `nodes` is the smallest cluster size, against which limits are checked.
    #[allow(clippy::too_many_lines, reason = "it has one line for each key")]
    fn workload(
        &self,
        mut raw: File,
        (target, subject, options): (TargetPlan, Subject, OptionValues),
        sizes: Vec<u16>,
        nodes: u16,
    ) -> Result<Workload, Diagnostic> {
        let (document, profile, scripted) =
            (self.document, profile(&subject), raw.script().is_some());
        let mut duration = self.duration(raw.duration.clone(), scripted)?;
        let checks = checks::properties(self.document, &raw, (&target, &subject), &profile)?;
        let implied_faults = implied_faults(&raw, &target, nodes);
        let (faults, script) = self.faults(&mut raw, (&target, &subject), nodes, duration)?;
        if scripted && raw.duration.is_none() {
            duration = duration.max(script::waits(&script).min(MAX_DURATION) + duration / 2);
        }
        let clients = self.clients(&raw, &target, &sizes, scripted)?;
        let every = self.every(&raw, duration * u64::from(clients != [0]))?;
        let (keys, hot) = self.keys(raw.keys.clone(), raw.hot_keys.take(), &target, &checks)?;
        // With `may_lose`, use no deletes by default: a delete that may be lost could explain any missing data.
        let keeps_removals = raw.may_lose.is_none() || raw.operations.is_some();
        let mut operations = self.operations(raw.operations.take(), &profile, &subject)?;
        operations[0]
            .retain(|(operation, _)| keeps_removals || !chaos_node::is_removal(operation.f));
        let read = self.read(raw.read.take(), &profile)?;
        let recovery = RecoveryTimes::of(&raw, &self.defaults, &target, subject.system().is_some());
        let (model, serving) = (self.model(raw.model.take(), &profile)?, target.serving(nodes));
        let is_default = OmittedKeys {
            clients: raw.clients.is_none(),
            duration: raw.duration.is_none(),
            rate: raw.rate.is_none(),
            keys: raw.keys.is_none(),
            faults: raw.faults.is_none() && raw.default_faults.is_none(),
        };
        let allowed_loss = checks::allowed_loss(document, &raw, &checks)?;
        Ok(Workload {
            is_default,
            conditions: checks::conditions(&raw, &subject),
            overtime: recovery.overtime,
            name: raw.name.unwrap_or_else(|| stem(self.document.name)),
            about: raw.about.unwrap_or_default(),
            nodes: sizes[0],
            clients: clients[0],
            duration,
            assumed_timeout: recovery.assumed_timeout,
            sampling: Sampling::CURRENT,
            every: every[0],
            keys: keys[0],
            implied_faults,
            cold_keys: 0,
            hot_keys: hot,
            operations: operations[0].clone(),
            policy: ClientPolicy {
                timeouts: self.timeouts(&raw.timeouts)?,
                retries: self.retries(raw.retries)?,
                sticky: raw.sticky,
            },
            modes: raw.modes.iter().copied().collect(),
            preemption: raw.preemption.unwrap_or_default(),
            max_value_size: raw.max_value_size.map(|size| size.value.0),
            templates: Vec::new(),
            network: raw.network.params(),
            faults,
            script,
            swarm: raw.swarm.unwrap_or(true),
            drill: self.ending("drill", raw.drill, scripted, nodes, read)?,
            tour: self.ending("tour", raw.tour, scripted, serving, read)? == Some(true),
            calm: self.calm(raw.calm, duration)?,
            read,
            extends_defaults: recovery.extends_defaults,
            startup: recovery.startup,
            is_external: subject.system().is_some(),
            requested: raw.checks.into_iter().flatten().map(|check| check.value).collect(),
            default_settle: raw.settle.is_none().then(|| own_settle(&subject, &checks)),
            accepted: checks::accepted(document, raw.accept, raw.expect.is_some(), &target)?,
            expect: checks::expect(document, raw.expect, &checks, &target)?,
            allowed_warnings: checks::allowed_warnings(document, raw.allow_warnings)?,
            oracle: Oracle {
                recovery: recovery.usual,
                settle: raw
                    .settle
                    .map_or(default_settle(read, &checks, recovery.usual), |Time(nanos)| nanos),
                failover: raw.failover.map(|Time(nanos)| nanos),
                lease: checks::lease(document, raw.lease.as_ref(), &profile, &checks)?,
                allowed_loss,
                leader_changes: raw.leader_changes,
                messages_per_operation: raw.messages_per_operation,
                logged_crashes: checks::logged_crashes(document, raw.logged_crashes)?,
                invariants: checks::invariants(document, &raw.invariants)?,
                refusals: checks::refusals(document, raw.refusals, &model)?,
                checks,
                model,
            },
            diagnostics: BTreeSet::new(),
            variants: Arc::default(),
            variety: if scripted { Vec::new() } else { variety(&subject, &target) },
            slow_variety: subject.hosted().map_or(&[], chaos_node::Target::slow_variety),
            profile,
            target,
            choices: Choices { nodes: sizes, clients, keys, every, operations, options },
        })
    }

    /// Reads the target, and rejects other keys that do not apply to it.
    fn target(
        &self,
        raw: &mut File,
        sizes: &[u16],
    ) -> Result<(TargetPlan, Subject, OptionValues), Diagnostic> {
        let (mut target, subject, options) =
            self.target_reader().target(raw.target.take(), sizes)?;
        target.scenario = raw.scenario.as_ref().map(|command| command.value.clone());
        self.check_script(raw, &target)?;
        self.check_clientless(raw, &target)?;
        if let Some(place) =
            raw.model_program().filter(|_| raw.may_lose.is_some() || raw.consistency.is_some())
        {
            let message = "a model that is a program is checked for `linearizable` alone: remove `may_lose` and `consistency`";
            return Err(self.mistake(place, message.to_owned()));
        }
        Ok((target, subject, options))
    }

    fn faults(
        &self,
        raw: &mut File,
        (target, subject): (&TargetPlan, &Subject),
        nodes: u16,
        duration: Nanos,
    ) -> Result<(Vec<Source>, Vec<Part>), Diagnostic> {
        let place = raw.place_of_duration();
        let leaders = subject.system().is_none_or(|system| system.tells_leaders());
        let (document, pace, names) = (self.document, self.defaults.pace, &target.aliases());
        let mut reader = faults::Reader { document, nodes, names, duration, leaders, pace, place };
        let written = (raw.script().is_some() || target.is_test())
            .then(Vec::new)
            .or(raw.faults.as_mut().map(std::mem::take));
        let level = match &written {
            None => raw.default_faults.or(Some(self.defaults.faults)),
            Some(listed) if listed.is_empty() => None,
            Some(_) => raw.default_faults,
        };
        let mut faults = level.map_or_default(|level| reader.default_faults(level));
        let listed = reader.faults(written.unwrap_or_default())?;
        faults.retain(|default| listed.iter().all(|own| own.kind != default.kind));
        faults.extend(listed);
        let api = self.client_api(raw, (target, subject), nodes)?;
        if let Some(scenario) = &raw.scenario {
            return Ok((faults, vec![Part::scenario(scenario.place.line, &reader, api)]));
        }
        let script = script::read(reader, raw.steps.take(), &api)?;
        let all: Vec<_> = faults.iter().chain(script::sources(&script)).collect();
        self.check_upgrade(&all, target, nodes)?;
        Ok((faults, script))
    }

    fn client_api(
        &self,
        raw: &File,
        (target, subject): (&TargetPlan, &Subject),
        nodes: u16,
    ) -> Result<script::ClientApi, Diagnostic> {
        let (profile, (keys, _)) =
            (profile(subject), self.keys(raw.keys.clone(), None, target, &[])?);
        let operations = profile.operations.iter();
        Ok(script::ClientApi {
            operations: operations
                .filter(|known| !target.is_clientless() && subject.can(known.f))
                .collect(),
            write: profile.write,
            // If the file does not state `keys`, a run may have more keys than the default, so a script may name up to 1000.
            most_keys: match keys.into_iter().max() {
                Some(most) if most == 1 || raw.keys.is_some() => most,
                _ => 1000,
            },
            serving: target.serving(nodes),
            has_clients: raw.clients.is_some() || target.is_clientless(),
        })
    }

    fn target_reader(&self) -> TargetReader<'_> {
        TargetReader { document: self.document, targets: self.targets }
    }

    fn mistake(&self, location: Location, message: String) -> Diagnostic {
        self.document.mistake(location, message)
    }

    /// Rejects cluster keys if the target is a `test`, and client keys if the target has no client API.
    fn check_clientless(&self, raw: &File, target: &TargetPlan) -> Result<(), Diagnostic> {
        let of_cluster = [
            raw.nodes.as_ref().map(|it| it.place),
            raw.faults.iter().flatten().next().map(|it| it.place),
            raw.script().map(|(_, place)| place),
        ];
        if let Some(place) = of_cluster.into_iter().flatten().next().filter(|_| target.is_test()) {
            return Err(self.mistake(place, "a `test` has no cluster: remove this key".to_owned()));
        }
        let has_templates = target.server().is_some_and(|it| it.templates.is_some());
        let places = [
            raw.clients.as_ref().filter(|_| !has_templates).map(|it| it.place),
            raw.rate.as_ref().filter(|_| !has_templates).map(|it| it.place),
            raw.retries.as_ref().map(|it| it.place),
            raw.keys.as_ref().map(|it| it.place),
            raw.operations.as_ref().map(|it| it.place),
            raw.model.as_ref().map(|it| it.place),
            raw.drill.as_ref().filter(|it| it.value).map(|it| it.place),
            raw.tour.as_ref().filter(|it| it.value).map(|it| it.place),
        ];
        let Some(place) = places.into_iter().flatten().next().filter(|_| target.is_clientless())
        else {
            return Ok(());
        };
        Err(self.mistake(place, "this key needs clients: add `client` to the target".to_owned()))
    }

    fn check_script(&self, raw: &File, target: &TargetPlan) -> Result<(), Diagnostic> {
        let Some((key, place)) = raw.script() else { return Ok(()) };
        let server = target.server().filter(|server| server.has_scenario);
        let other = match () {
            () if raw.faults.is_some() => "faults",
            () if raw.steps.is_some() && raw.scenario.is_some() => "scenario",
            () if server.is_some_and(|server| server.tests.is_some()) => "tests",
            () if server.is_some_and(|server| server.templates.is_some()) => "templates",
            () if target.scenario.as_ref().is_some_and(|command| command.trim().is_empty()) => {
                return Err(self.mistake(place, "the command of `scenario` is empty".to_owned()));
            }
            () => return Ok(()),
        };
        Err(self.mistake(
            place,
            format!("`{key}` and `{other}` exclude each other: remove one of them"),
        ))
    }

    fn sizes(
        &self,
        written: Option<Spanned<OneOf<String>>>,
        target: Option<&Spanned<TargetFile>>,
    ) -> Result<Vec<u16>, Diagnostic> {
        match (target.and_then(|target| target.value.nodes()), written) {
            (None, written) => self.bounded(written, self.defaults.nodes, 1..=MOST_NODES, "nodes"),
            (Some(nodes), None) => Ok(vec![nodes]),
            (Some(_), Some(written)) => Err(self.mistake(
                written.place,
                "each role has its own `nodes`: remove this key".to_owned(),
            )),
        }
    }

    /// The values of `keys` from which seeds sample, and `hot_keys`: how many keys clients use at any one time.
    fn keys(
        &self,
        written: Option<Spanned<OneOf<String>>>,
        hot: Option<Spanned<String>>,
        target: &TargetPlan,
        checks: &[Property],
    ) -> Result<(Vec<u16>, Option<u16>), Diagnostic> {
        if target.is_clientless() {
            return Ok((vec![0], self.hot_keys(hot, &[0])?));
        }
        let has_one = target.server().is_some_and(|server| server.has_one_key());
        // The next write would hide a stale cache entry. With many keys, some get their last write during a fault.
        if checks.contains(&Property::EVENTUAL) && !has_one && written.is_none() && hot.is_none() {
            return Ok((vec![30], Some(3)));
        }
        let place = written.as_ref().map_or(Location::UNKNOWN, |keys| keys.place);
        let keys = self.bounded(written, if has_one { 1 } else { 3 }, 1..=10_000, "keys")?;
        if has_one && keys != [1] {
            let message = "no rule of `http` has `${key}`, so there is one key: remove `keys`";
            return Err(self.mistake(place, message.to_owned()));
        }
        let hot = self.hot_keys(hot, &keys)?;
        Ok((keys, hot))
    }

    fn hot_keys(
        &self,
        written: Option<Spanned<String>>,
        keys: &[u16],
    ) -> Result<Option<u16>, Diagnostic> {
        let Some(Spanned { value, place }) = written else { return Ok(None) };
        let most = keys.iter().copied().max().unwrap_or(1);
        match value.parse() {
            Ok(count) if (1..=most).contains(&count) => Ok(Some(count)),
            _ => Err(self.mistake(
                place,
                format!("expected 1 to {most} hot keys, because `keys` is {most}, found `{value}`"),
            )),
        }
    }

    /// The values of `clients`. A script needs none. With `sticky`, a node without a client would seem not to serve.
    fn clients(
        &self,
        raw: &File,
        target: &TargetPlan,
        sizes: &[u16],
        scripted: bool,
    ) -> Result<Vec<u16>, Diagnostic> {
        let (least, what) = match sizes.iter().map(|nodes| target.serving(*nodes)).max() {
            Some(nodes) if raw.sticky => {
                (nodes, "clients, because `sticky` needs one for each node")
            }
            _ => (1, "clients"),
        };
        let default =
            if scripted && !target.is_clientless() { 0 } else { self.defaults.clients.max(least) };
        self.bounded(raw.clients.clone(), default, least..=100, what)
    }

    fn retries(&self, written: Option<Spanned<String>>) -> Result<u32, Diagnostic> {
        let written = written.map(|it| Spanned { value: OneOf(vec![it.value]), place: it.place });
        Ok(self.bounded(written, 0, 0..=100, "retries")?[0].into())
    }

    /// Rejects an `upgrade` fault without a new version, and a new version without that fault.
    fn check_upgrade(
        &self,
        faults: &[&Source],
        target: &TargetPlan,
        nodes: u16,
    ) -> Result<(), Diagnostic> {
        let name = upgrade::KIND.name;
        let can = |node| target.server().is_some_and(|server| server.exposes(NodeId(node), name));
        let message = match (faults.iter().any(|fault| fault.kind == name), (1..=nodes).any(can)) {
            (true, false) => {
                "the fault `upgrade` needs the new version: add `upgrade:` beside `run:`, `image:` or `compose:`"
            }
            (false, true) => "no node would be upgraded: add `- upgrade: {}` to `faults`",
            _ => return Ok(()),
        };
        Err(self.mistake(Location::UNKNOWN, message.to_owned()))
    }

    /// Parses a key's number or list of numbers, and checks each against `range`. The result is never empty.
    fn bounded(
        &self,
        written: Option<Spanned<OneOf<String>>>,
        default: u16,
        range: std::ops::RangeInclusive<u16>,
        what: &str,
    ) -> Result<Vec<u16>, Diagnostic> {
        let Some(Spanned { value: OneOf(numbers), place }) = written else {
            return Ok(vec![default]);
        };
        let number = |text: String| {
            let Ok(found) = text.parse::<u64>() else {
                let message = format!("expected a whole number, found `{text}`");
                return Err(self.mistake(place, message));
            };
            u16::try_from(found).ok().filter(|found| range.contains(found)).ok_or_else(|| {
                let (least, most) = (range.start(), range.end());
                let message = format!("expected {least} to {most} {what}, found {found}");
                self.mistake(place, message)
            })
        };
        numbers.into_iter().map(number).collect()
    }

    /// Converts each value of `rate` into the mean time between two operations. The result is never empty.
    fn every(&self, raw: &File, duration: Nanos) -> Result<Vec<Nanos>, Diagnostic> {
        let (all, place) = match raw.rate.clone() {
            None => (vec![Nanos::from_secs(1) / self.defaults.rate], raw.place_of_duration()),
            Some(Spanned { value: OneOf(rates), place }) => {
                let every = |text: &String| text.parse().map(|Rate { every }| every);
                let all = rates.iter().map(every).collect::<Result<_, _>>();
                (all.map_err(|message: String| self.mistake(place, message))?, place)
            }
        };
        match all.iter().any(|every| duration.0 / every.0.max(1) > MOST_OPERATIONS) {
            false => Ok(all),
            true => {
                let message = format!(
                    "more than {MOST_OPERATIONS} operations in {duration}: lower `rate` or \
                     `duration`"
                );
                Err(self.mistake(place, message))
            }
        }
    }

    fn duration(
        &self,
        written: Option<Spanned<Time>>,
        scripted: bool,
    ) -> Result<Nanos, Diagnostic> {
        let range = Nanos::from_millis(100)..=MAX_DURATION;
        match written {
            None if scripted => Ok(Nanos::from_secs(120)),
            None => Ok(self.defaults.duration),
            Some(time) if range.contains(&time.value.0) => Ok(time.value.0),
            Some(time) => {
                let message = format!("expected 100ms to 24h, found {}", time.value.0);
                Err(self.mistake(time.place, message))
            }
        }
    }

    fn calm(&self, written: Option<Spanned<Time>>, duration: Nanos) -> Result<Nanos, Diagnostic> {
        let Some(time) = written else { return Ok(Nanos::ZERO) };
        match time.value.0 {
            calm if calm < duration => Ok(calm),
            calm => {
                let message = format!("expected less than the duration ({duration}), found {calm}");
                Err(self.mistake(time.place, message))
            }
        }
    }

    /// Reads the key `drill` or `tour`, and rejects it if the workload cannot support it. None if the file omits it.
    fn ending(
        &self,
        key: &str,
        written: Option<Spanned<bool>>,
        scripted: bool,
        nodes: u16,
        read: &Operation,
    ) -> Result<Option<bool>, Diagnostic> {
        let Some(written) = written else { return Ok(None) };
        let mistake = match written.value {
            true if scripted => {
                format!(
                    "`{key}` and a script (`steps` or `scenario`) exclude each other: remove one of them"
                )
            }
            true if nodes < 3 => format!("a {key} needs at least 3 nodes, or no majority is left"),
            true if read.own_state => {
                format!("no {key} is possible: the final reads ask each node, even dead ones")
            }
            value => return Ok(Some(value)),
        };
        Err(self.mistake(written.place, mistake))
    }

    fn read(
        &self,
        written: Option<Spanned<String>>,
        profile: &Profile,
    ) -> Result<&'static Operation, Diagnostic> {
        let Some(name) = written else {
            return Ok(profile.operation(profile.read).expect("a profile has its own read"));
        };
        let reads = |known: &&Operation| known.reads;
        match profile.operation(&name.value).filter(reads) {
            Some(operation) => Ok(operation),
            None => {
                let known = profile.operations.iter().filter(reads).map(|known| known.f);
                Err(self.document.unknown(
                    name.place,
                    "operation",
                    &name.value,
                    &known.collect::<Vec<_>>(),
                ))
            }
        }
    }

    fn timeouts(&self, raw: &TimeoutsFile) -> Result<Timeouts, Diagnostic> {
        let or = |time: &Option<Spanned<Time>>, default| {
            time.as_ref().map_or(default, |time| time.value.0)
        };
        let timeouts = Timeouts {
            attempt: or(&raw.attempt, Timeouts::DEFAULT.attempt),
            operation: or(&raw.operation, Timeouts::DEFAULT.operation),
        };
        let written = raw.attempt.as_ref().or(raw.operation.as_ref());
        if timeouts.attempt == Nanos::ZERO || timeouts.attempt > timeouts.operation {
            let location = written.map_or(Location::UNKNOWN, |time| time.place);
            let message = format!(
                "expected `attempt` ({}) to be above 0s and at most `operation` ({})",
                timeouts.attempt, timeouts.operation
            );
            return Err(self.mistake(location, message));
        }
        Ok(timeouts)
    }

    fn model(
        &self,
        written: Option<Spanned<String>>,
        profile: &Profile,
    ) -> Result<String, Diagnostic> {
        let Some(name) = written else {
            return Ok(profile.model.unwrap_or(NO_MODEL).to_owned());
        };
        match known_model(&name.value) {
            Ok(()) => Ok(name.value),
            Err(message) => Err(self.mistake(name.place, message)),
        }
    }

    fn operations(
        &self,
        written: Option<Spanned<OneOf<BTreeMap<String, u32>>>>,
        profile: &Profile,
        subject: &Subject,
    ) -> Result<Vec<Mix>, Diagnostic> {
        let Some(Spanned { value: OneOf(mixes), place }) = written else {
            let offered = profile.operations.iter().filter(|known| subject.offers(known.f));
            return Ok(vec![offered.map(|known| (known, known.weight)).collect()]);
        };
        mixes.iter().map(|mix| self.mix(mix, place, profile, subject)).collect()
    }

    fn mix(
        &self,
        written: &BTreeMap<String, u32>,
        place: Location,
        profile: &Profile,
        subject: &Subject,
    ) -> Result<Mix, Diagnostic> {
        let mut mix = Vec::new();
        for (f, weight) in written {
            match profile.operation(f) {
                Some(_) if !subject.can(f) => {
                    let message = format!("its `client` has no way to do `{f}`");
                    return Err(self.mistake(place, message));
                }
                Some(operation) => mix.push((operation, *weight)),
                None => {
                    let known: Vec<_> = profile.operations.iter().map(|known| known.f).collect();
                    return Err(self.document.unknown(place, "operation", f, &known));
                }
            }
        }
        if mix.iter().all(|(_, weight)| *weight == 0) {
            let message = "expected at least one operation with a weight above 0".to_owned();
            return Err(self.mistake(place, message));
        }
        Ok(mix)
    }
}

/// The target's client API. Its `write` is None if the client does not support that operation.
fn profile(subject: &Subject) -> Profile {
    let profile = subject.profile();
    Profile { write: profile.write.filter(|write| subject.can(write)), ..profile }
}

/// The options that seeds sample because the workload does not set them.
fn variety(subject: &Subject, target: &TargetPlan) -> OptionValues {
    // Sample no options for a user's own program, which may not know them.
    let mut variety = if target.program().is_none() { subject.variety() } else { Vec::new() };
    variety.retain(|(key, _)| !target.options.0.contains_key(key));
    variety
}

fn own_settle(subject: &Subject, checks: &[Property]) -> Nanos {
    match subject.hosted() {
        Some(target) if checks.iter().any(|check| check.is_timed()) => target.settle(),
        _ => Nanos::ZERO,
    }
}

fn default_settle(read: &Operation, checks: &[Property], recovery: Nanos) -> Nanos {
    match read.own_state {
        _ if checks.contains(&Property::EVENTUAL) => TIME_TO_AGREE.max(recovery / 6),
        true => TIME_TO_AGREE,
        false => Nanos::ZERO,
    }
}

fn stem(file: &str) -> String {
    let stem = Path::new(file).file_stem().map(|stem| stem.to_string_lossy().into_owned());
    stem.unwrap_or_else(|| "workload".to_owned())
}

fn implied_faults(raw: &File, target: &TargetPlan, nodes: u16) -> Vec<&'static str> {
    let is_reset = |fault: &Spanned<FaultFile>| matches!(fault.value, FaultFile::Reset(_));
    let mut kinds = match (&raw.faults, raw.default_faults) {
        (None, None) => vec![disk::KIND.name, reset::KIND.name, terminate::KIND.name],
        (Some(listed), _) if listed.is_empty() || listed.iter().any(is_reset) => return Vec::new(),
        (_, Some(DefaultFaults::Extended | DefaultFaults::Thorough)) => vec![reset::KIND.name],
        _ => return Vec::new(),
    };
    // Compose projects need no `vanish` fault, because a killed service already loses its host name.
    if nodes > 1 && target.server().is_some() && !target.names().are_services() {
        kinds.push(vanish::KIND.name);
    }
    kinds
}

#[cfg(test)]
mod tests {
    use super::load;

    /// A mistake and a part of its message. Places are tested with the command line.
    const MISTAKES: &[(&str, &str)] = &[
        ("nodes: [3, 26]", "expected 1 to 25 nodes, found 26"),
        ("logged_crashes: { allow: ['('] }", "`(` is not a regular expression"),
        ("logged_crashes: { alow: [x] }", "expected true, false, or `allow`"),
        ("sticky: true\nclients: 4", "expected 5 to 100 clients, because `sticky`"),
        ("max_value_size: 64KiB", "such as 64kB"),
        ("max_value_size: 2MB", "expected at most 1MB"),
        ("max_value_size: 1kB", "unmodified program"),
        ("nodes: 1\nfaults: [reset: { at: handshake }]", "there is only one"),
        ("retries: 101", "expected 0 to 100 retries"),
        ("invariants: [{ name: a }]", "needs either `never_logged` or `check`"),
        ("invariants: [{ name: a, check: x, never_logged: y }]", "needs either"),
        ("invariants: [{ name: a, never_logged: 'a|' }]", "matches every line"),
        ("invariants: [{ name: a, never_logged: '(' }]", "not a regular expression"),
        ("invariants: [{ name: a, check: x }, { name: a, check: y }]", "two invariants"),
        ("refusals: { '(': busy }", "not a regular expression"),
        ("refusals: { x: gone }", "expected one of: transient, absent"),
        ("model: none\nrefusals: { x: absent }", "`absent` needs the model"),
        ("variants: [{ weight: 0 }]", "above 0"),
        ("variants: [{ model: none }]", "unknown key `model`"),
        ("variants: [{ nodes: 1, faults: [partition: {}] }]", "a partition needs 2 nodes"),
        ("variants: [{ options: { member: 3 } }]", "`member`"),
        ("variants: [{}, { clients: 0 }]", "expected 1 to 100 clients"),
        ("nodes: []", "at least one value"),
        ("clients: [5, x]", "found `x`"),
        ("hot_keys: 4", "expected 1 to 3 hot keys, because `keys` is 3, found `4`"),
        ("keys: 9\nhot_keys: 0", "expected 1 to 9 hot keys"),
        ("operations: [{ get: 1 }, { gett: 1 }]", "unknown operation `gett`"),
        ("nodes: [1, 5]\nfaults: [kill: { victims: [minority] }]", "the cluster has 1 node"),
        ("nodes: 1\nfaults: [partition: {}]", "a partition needs 2 nodes: the cluster has 1"),
        ("faults: [clock: { kinds: [] }]", "`kinds` is empty"),
        (
            "faults: [slow: { victim: [n1] }]",
            "unknown key `victim`, expected one of: victims, step",
        ),
        ("faults: [kill]", "expected keys with values; `name: {}` takes the defaults"),
        ("faults: kill", "expected a list"),
        ("faults: [command: { heal: x }]", "needs `run`"),
        ("faults: [command: { run: ' ' }]", "expected a shell command"),
        ("faults: [terminate: { rolling: true, victims: [n1] }]", "remove `victims`"),
        ("faults: [terminate: { signal: TERM }]", "SIGTERM"),
        ("faults: [links: { bandwidth: 5 }]", "such as 100kB/s"),
        ("faults: [clock: { kinds: [back], jump: 999999h }]", "20 years"),
        ("faults: [partition: { between: [n1] }]", "takes two names"),
        ("faults: [partition: { between: [n1, n2], to: n3 }]", "remove either"),
        ("faults: [partition: { from: n1, shapes: [one] }]", "remove `shapes`"),
        ("faults: [links: { from: n1, to: n1 }]", "two different nodes"),
        ("faults: [links: { from: leader }]", "found `leader`"),
        ("faults: [reset: { from: n1, victims: [one] }]", "remove `victims`"),
        ("faults: [http: { statuses: [200] }]", "from 400 to 599"),
        ("faults: [http: { statuses: [429], kinds: [error-after] }]", "add a 5xx"),
        ("faults: [recreate: {}]", "needs a Compose project"),
        ("faults: [idle: { lasts: 25h }]", "expected at most"),
        ("steps: [send: { op: gett }]", "unknown operation `gett`"),
        ("steps: [send: { op: get, key: x }]", "expected a key from k1 to k1000, found `x`"),
        ("keys: 2\nsteps: [send: { op: get, key: k3 }]", "expected a key from k1 to k2"),
        ("steps: [send: { op: get, value: 1 }]", "`get` has no value"),
        ("steps: [send: { op: cas, value: [a] }]", "expected a value such as"),
        ("steps: [send: { op: get, to: all }]", "`to` takes one node"),
        ("steps: [send: { op: get, wait: false, within: 1s }]", "remove `within`"),
        ("steps: [repeat: { times: 2, steps: [send: { op: put, value: '1' }] }]", "remove `value`"),
        ("steps: [send: { op: put, value: hello }]", "expected a value such as"),
        ("steps: []", "`steps` is empty"),
        ("steps: [heal]\nfaults: []", "`steps` and `faults` exclude each other"),
        (
            "steps: [submit: { count: 1000, bytes: 100000 }, repeat: { times: 9, steps: [submit: { count: 1000, bytes: 100000 }] }]",
            "submitted bytes",
        ),
        ("duration: 24h\nrate: 100000/s", "lower `rate` or `duration`"),
        ("duration: 24h", "lower `rate` or `duration`"),
        ("rate: 1000000/ns", "lower `rate` or `duration`"),
        (
            "duration: 24h\nrate: 1/s\nfaults: [kill: { every: 1ns }]",
            "raise `every` or lower `duration`",
        ),
    ];

    #[test]
    fn mistakes_are_explained() {
        for (text, wanted) in MISTAKES {
            let text = format!("target: raft\n{text}");
            let mistake = load("w.yaml", &text, &crate::test_targets()).expect_err(&text);
            assert!(mistake.message.contains(wanted), "{text}: {mistake}");
            assert!(mistake.place.is_some(), "{text}: {mistake}");
        }
        let options = ["[true, 7]", "[]"];
        for option in options {
            let text = format!("target: {{ name: raft, options: {{ pre_vote: {option} }} }}");
            load("w.yaml", &text, &crate::test_targets()).expect_err(&text);
        }
    }

    #[test]
    fn a_day_with_few_operations_and_faults_is_possible() {
        let text = "target: raft\nduration: 24h\nrate: 10/s\nfaults: [kill: { every: 1s }]";
        load("w.yaml", text, &crate::test_targets()).expect("it is small enough");
    }
}
