//! The keys of a workload file that say what is checked.

use super::defaults::LONGEST_LEASE;
use super::file::File;
use chaos_check::check::Requirement;
use chaos_check::finding::Id;
use chaos_logs::election;
use chaos_node::behaviour::RENEW;
use chaos_node::{Nanos, Profile};
use chaos_notation::units::{OneOf, Time};
use chaos_notation::{Diagnostic, Document, Spanned, unknown};
use chaos_plan::diagnostic::{CODES, Severity};
use chaos_plan::plan::{AllowedLoss, Invariant, LoggedCrashes, Property, Refusals, TargetPlan};
use chaos_plan::targets::Subject;
use std::collections::{BTreeMap, BTreeSet};

/// The properties to check: the file's `checks` or else the target's defaults, plus those that other keys imply.
pub(super) fn properties(
    document: Document<'_>,
    file: &File,
    (target, subject): (&TargetPlan, &Subject),
    profile: &Profile,
) -> Result<Vec<Property>, Diagnostic> {
    let possible = |Spanned { value, place }: &Spanned<Property>| {
        why_impossible(*value, target, subject)
            .map_or(Ok(*value), |message| Err(document.mistake(*place, message)))
    };
    let named: Option<Vec<Property>> =
        file.checks.as_ref().map(|all| all.iter().map(possible).collect()).transpose()?;
    let script = file.script().map(|_| Property::SCRIPT);
    let mut checks = named.unwrap_or_else(|| {
        let own = of_profile(file, profile, target).into_iter();
        let own =
            own.filter(|it| target.program().is_none() || !Property::OF_PROMISES.contains(it));
        let promises = target.server().is_some_and(|server| !server.promises.is_empty());
        let own = own.chain(promises.then(|| known("promises")));
        let own = own.chain(target.server().into_iter().flat_map(election::properties));
        // `drill` and `tour` end a run with nodes down or cut off, so not all containers could be healthy then.
        let ends_whole = [&file.drill, &file.tour].into_iter().flatten().all(|it| !it.value);
        let own = own.chain((target.has_containers() && ends_whole).then_some(Property::HEALTH));
        let own = own.chain(script);
        own.chain(target.server().is_some().then_some(Property::ASSERTIONS)).collect()
    });
    let efficiency = file.messages_per_operation.map(|_| known("efficiency"));
    let invariants = (!file.invariants.is_empty()).then_some(Property::INVARIANTS);
    let refusals =
        file.refusals.as_ref().filter(|it| !it.value.is_empty()).map(|_| Property::REFUSALS);
    let suite = target.server().and_then(|it| it.tests.as_ref()).map(|_| Property::SUITE);
    let is_lossy = file.at_most_once.as_ref().is_some_and(|key| key.value);
    let once =
        (is_lossy && checks.contains(&Property::QUEUE_DELIVERY)).then_some(Property::QUEUE_ONCE);
    let model =
        file.model_program().map(|_| Property::LINEARIZABLE).filter(|_| file.checks.is_none());
    for implied in
        [model, script, efficiency, invariants, refusals, suite, once].into_iter().flatten()
    {
        checks.extend(Some(implied).filter(|it| !checks.contains(it)));
    }
    weaken(document, file.consistency.as_ref(), checks)
}

/// The error for a property that no run of this target could decide.
fn why_impossible(property: Property, target: &TargetPlan, subject: &Subject) -> Option<String> {
    let api = subject.system()?.profile().name;
    let reason = match Requirement::of(property) {
        Requirement::Protocol => "only a protocol in Rust can have it".to_owned(),
        needed @ Requirement::Api(names) if target.server().is_some() && !names.contains(&api) => {
            format!("it is checked only {}, and this target has `{api}`", needed.for_programs())
        }
        Requirement::Api(_) | Requirement::None => return None,
    };
    Some(format!(
        "`{property}` cannot be checked: {reason}. Remove it, or choose another in `chaos help properties`"
    ))
}

fn of_profile(file: &File, profile: &Profile, target: &TargetPlan) -> Vec<Property> {
    let mut checks: Vec<Property> = profile.checks.iter().map(|name| known(name)).collect();
    if target.server().is_some_and(election::has_terms) && !target.is_test() {
        checks.insert(usize::from(!target.is_clientless()), Property::ELECTION_SAFETY);
    }
    super::stored::as_named_by(file, checks)
}

pub(super) fn lease(
    document: Document<'_>,
    written: Option<&Spanned<Time>>,
    profile: &Profile,
    checks: &[Property],
) -> Result<Option<Nanos>, Diagnostic> {
    let Some(&Spanned { value: Time(lease), place }) = written else { return Ok(None) };
    let message = if profile.operation(RENEW).is_none() {
        "`lease` needs `api: lock`: remove it, or add that to the target".to_owned()
    } else if checks.contains(&Property::LINEARIZABLE) {
        "`linearizable` knows no lock that expires: check `mutual-exclusion` instead".to_owned()
    } else if !(Nanos::from_millis(100)..=LONGEST_LEASE).contains(&lease) {
        format!("expected 100ms to 2m, found {lease}")
    } else {
        return Ok(Some(lease));
    };
    Err(document.mistake(place, message))
}

pub(super) fn allowed_loss(
    document: Document<'_>,
    file: &File,
    checks: &[Property],
) -> Result<Option<AllowedLoss>, Diagnostic> {
    let recent = file.may_lose.as_ref().map(|key| (AllowedLoss::Recent(key.value.0), key.place));
    let messages = file
        .at_most_once
        .as_ref()
        .filter(|key| key.value)
        .map(|key| (AllowedLoss::Messages, key.place));
    for (loss, place) in recent.into_iter().chain(messages) {
        if !checks.iter().any(|check| loss.weakens(*check)) {
            let message = match loss {
                AllowedLoss::Recent(_) => {
                    "`may_lose` weakens `linearizable`, which is not checked: remove it. A queue has `at_most_once`"
                }
                AllowedLoss::Messages => {
                    "`at_most_once` needs a queue or `submit`: remove it. A store has `may_lose`"
                }
            };
            return Err(document.mistake(place, message.to_owned()));
        }
    }
    Ok(recent.or(messages).map(|(loss, _)| loss))
}

/// Replaces `linearizable` in `checks` with the consistency models that the key `consistency` names.
fn weaken(
    document: Document<'_>,
    written: Option<&Spanned<OneOf<String>>>,
    mut checks: Vec<Property>,
) -> Result<Vec<Property>, Diagnostic> {
    let Some(Spanned { value: OneOf(names), place }) = written else { return Ok(checks) };
    let mistake = |message| document.mistake(*place, message);
    let Some(at) = checks.iter().position(|it| *it == Property::LINEARIZABLE) else {
        return Err(mistake(
            "this key replaces `linearizable`, which is not checked: remove it".into(),
        ));
    };
    let levels: Vec<Property> =
        [Property::LINEARIZABLE].into_iter().chain(Property::WEAKER).collect();
    let known: Vec<&str> = levels.iter().map(|level| level.name()).collect();
    if let Some(name) = names.iter().find(|name| !known.contains(&name.as_str())) {
        return Err(mistake(unknown("consistency", name, &known).message));
    }
    let is_named = |level: &Property| names.iter().any(|name| name == level.name());
    // Each weaker model implies `eventual`: otherwise a cache that never expires would pass.
    let is_implied = |level: &Property| *level == Property::EVENTUAL && !is_named(&levels[0]);
    checks.remove(at);
    let new = levels.iter().filter(|it| (is_named(it) || is_implied(it)) && !checks.contains(it));
    let new: Vec<Property> = new.copied().collect();
    checks.splice(at..at, new);
    Ok(checks)
}

/// The default properties that a run skips if a target option is off, each with that option. Empty if `checks` is set.
pub(super) fn conditions(file: &File, subject: &Subject) -> Vec<(Property, &'static str)> {
    let conditions = if file.checks.is_none() { subject.conditions() } else { &[] };
    conditions.iter().map(|(name, option)| (known(name), *option)).collect()
}

fn known(name: &str) -> Property {
    Property::named(name).expect("a target names known properties")
}

pub(super) fn invariants(
    document: Document<'_>,
    written: &[Spanned<Invariant>],
) -> Result<Vec<Invariant>, Diagnostic> {
    let mut all = Vec::new();
    for Spanned { value, place } in written {
        value.validate(all.iter()).map_err(|message| document.mistake(*place, message))?;
        all.push(value.clone());
    }
    Ok(all)
}

pub(super) fn refusals(
    document: Document<'_>,
    written: Option<Spanned<Refusals>>,
    model: &str,
) -> Result<Refusals, Diagnostic> {
    let Some(Spanned { value, place }) = written else { return Ok(Refusals::default()) };
    value.patterns(model).map_err(|message| document.mistake(place, message))?;
    Ok(value)
}

pub(super) fn logged_crashes(
    document: Document<'_>,
    written: Option<Spanned<LoggedCrashes>>,
) -> Result<LoggedCrashes, Diagnostic> {
    let Some(Spanned { value, place }) = written else { return Ok(LoggedCrashes::default()) };
    value.allowed().map_err(|message| document.mistake(place, message))?;
    Ok(value)
}

pub(super) fn allowed_warnings(
    document: Document<'_>,
    written: Vec<Spanned<String>>,
) -> Result<BTreeSet<String>, Diagnostic> {
    let warnings = CODES.iter().filter(|code| code.severity == Severity::Warning);
    let known: Vec<&str> = warnings.map(|code| code.name).collect();
    if let Some(Spanned { value, place }) = written.iter().find(|code| {
        !known.contains(&code.value.as_str()) && code.value != super::stored::FORMER_WARNING
    }) {
        let message = match CODES.iter().find(|code| code.name == value) {
            Some(code) => format!(
                "only a warning can be allowed, and `{value}` has the severity `{}`: remove it",
                code.severity.name()
            ),
            None => unknown("warning", value, &known).message,
        };
        return Err(document.mistake(*place, message));
    }
    Ok(written.into_iter().map(|code| code.value).collect())
}

pub(super) fn accepted(
    document: Document<'_>,
    written: BTreeMap<String, Spanned<Option<String>>>,
    has_expect: bool,
    target: &TargetPlan,
) -> Result<BTreeMap<Id, String>, Diagnostic> {
    let mut all = BTreeMap::new();
    for (id, Spanned { value, place }) in written {
        let error = |message: String| document.mistake(place, message);
        if has_expect {
            return Err(error(
                "`expect` allows every violation of its property: remove it to use `accept`"
                    .to_owned(),
            ));
        }
        let id: Id = id.parse().map_err(error)?;
        if Property::parse(id.property()).map_err(error)? == Property::SCRIPT
            && target.scenario.is_none()
        {
            return Err(error(
                "a step that fails ends its script, so it cannot be accepted: change the step"
                    .to_owned(),
            ));
        }
        let reason = value.filter(|it| !it.trim().is_empty());
        let reason =
            reason.ok_or_else(|| error(format!("`{id}` needs the reason why it is accepted")))?;
        all.insert(id, reason.trim().to_owned());
    }
    Ok(all)
}

pub(super) fn expect(
    document: Document<'_>,
    written: Option<Spanned<Property>>,
    checks: &[Property],
    target: &TargetPlan,
) -> Result<Option<Property>, Diagnostic> {
    // Test commands in container images are found only after loading, and then add the property `tests`.
    let may_check =
        |it: &Property| checks.contains(it) || (*it == Property::TESTS && target.is_clientless());
    match written {
        Some(property) if !may_check(&property.value) => {
            let message = format!("`{}` is not checked: add it to `checks`", property.value);
            Err(document.mistake(property.place, message))
        }
        written => Ok(written.map(|property| property.value)),
    }
}
