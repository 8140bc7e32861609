//! Looks up the rule of an operation, and validates the rules when a workload is loaded.

use super::headers;
use super::request::Template;
use super::response::{check_condition, check_locator, check_pointer};
use super::submit::CONFIRM;
use chaos::notation::unknown;
use chaos::plan::http::{DetailedRule, HttpRules, PLACEHOLDERS, Rule, names};
use chaos::plan::server::ServerPlan;
use chaos_node::behaviour::Api;
use chaos_node::{KEY_VALUE, Profile};

/// The rule that makes the object of a key.
pub(super) const CREATE: &str = "create";

/// The placeholder for the cursor of a page.
pub(super) const NEXT: &str = "next";

/// Each [`Api::handle`].
pub(super) fn handles() -> impl Iterator<Item = (&'static str, &'static str)> {
    Api::all().filter_map(|api| api.handle)
}

pub(super) fn rule<'a>(rules: &'a HttpRules, f: &str) -> Option<&'a Rule> {
    rules.http.get(f).or_else(|| rules.http.get("list").filter(|_| f == "read"))
}

pub(in crate::server) fn offers(rules: &HttpRules, f: &str) -> bool {
    rule(rules, Api::variant(f).map_or(f, |variant| variant.needs)).is_some()
}

/// Whether `${id}` in the rule of this operation is one of the [`handles`], and not the id of the key.
pub(super) fn needs_handle(rules: &HttpRules, f: &str) -> bool {
    let has = |place| rule(rules, f).is_some_and(|rule| rule.has(place));
    let names_handle = match offers(rules, CREATE) {
        true => has("id") && has("key"),
        false => has("id") || (offers(rules, f) && rules.has_in_header("id")),
    };
    names_handle && handles().any(|(_, needs)| needs == f)
}

/// Checks the rules for a client API.
pub(in crate::server) fn check(
    plan: &ServerPlan,
    rules: &HttpRules,
    api: &Profile,
) -> Result<(), String> {
    let known = api.operations.iter().map(|known| known.f).filter(|f| Api::variant(f).is_none());
    let known: Vec<&str> =
        known.chain(api.operation("read").map(|_| "list")).chain([CREATE]).collect();
    for (f, rule) in &rules.http {
        if !known.contains(&f.as_str()) {
            return Err(format!(
                "{}; these are those of `api: {}`",
                unknown("operation", f, &known),
                api.name
            ));
        }
        check_rule(plan, f, rule)?;
        let captures_id =
            rule.steps().iter().filter_map(Rule::details).any(|it| it.capture.contains_key("id"));
        let gets_id =
            needs_handle(rules, f) || offers(rules, CREATE) || f == CONFIRM || captures_id;
        if rule.has("id") && !gets_id {
            return Err(format!(
                "`{f}` has an `${{id}}`, so `http` needs a rule for `{CREATE}`. To check that each accepted job gets \
                 done, use the rules `submit` and `{CONFIRM}` instead"
            ));
        }
    }
    headers::check(&rules.headers)?;
    let has_ids = offers(rules, CREATE) || handles().any(|(_, needs)| needs_handle(rules, needs));
    if rules.has_in_header("id") && !has_ids {
        return Err(format!("a header has an `${{id}}`, so `http` needs a rule for `{CREATE}`"));
    }
    rules.value.iter().try_for_each(|pointer| check_pointer(pointer))?;
    rules.ok.iter().try_for_each(check_condition)?;
    let needs_none = ["delete", "append"].into_iter().find(|f| offers(rules, f));
    if let Some(f) = needs_none.filter(|_| offers(rules, CREATE) && api.name == KEY_VALUE.name) {
        return Err(format!(
            "with `{CREATE}` each key always has a value: remove the rule for `{f}`"
        ));
    }
    if let Some(f) = [api.read].iter().chain(Api::of(api).required).find(|f| !offers(rules, f)) {
        return Err(format!("`http` needs a rule for `{f}`"));
    }
    match api.operations.iter().any(|known| known.weight > 0 && offers(rules, known.f)) {
        true => Ok(()),
        false => Err(format!("`http` needs a rule for `{}`", api.operations[0].f)),
    }
}

fn check_rule(plan: &ServerPlan, f: &str, rule: &Rule) -> Result<(), String> {
    let steps = rule.steps();
    if steps.is_empty() || steps.iter().any(|step| matches!(step, Rule::Steps(_))) {
        return Err(format!("`{f}`: expected a request, or a list of at least one"));
    }
    let has_pages = rule.details().is_some_and(|it| it.next.is_some());
    let known = PLACEHOLDERS.into_iter().chain(plan.captured()).chain(has_pages.then_some(NEXT));
    let known: Vec<&str> = known.collect();
    for (index, step) in steps.iter().map(Rule::detailed).enumerate() {
        let reads_result =
            step.value.is_some() || step.each.is_some() || step.id.is_some() || step.next.is_some();
        let checked = match names(&step.request).find(|name| !known.contains(name)) {
            Some(name) => {
                Err(format!("unknown place `${{{name}}}`, expected one of: {}", known.join(", ")))
            }
            None if step.until.is_some() && f != CONFIRM => Err(format!(
                "`until` belongs to `{CONFIRM}`; `ok` says when a request has succeeded"
            )),
            None if (reads_result || step.until.is_some()) && index + 1 < steps.len() => Err(
                "only the last request has the result; earlier ones pass values on by `capture`"
                    .to_owned(),
            ),
            None => headers::check(&step.headers).and_then(|()| check_details(&step)),
        };
        let checked = Template::read(&step.request).and(checked);
        checked.map_err(|mistake| format!("`{f}: {}`: {mistake}", step.request))?;
    }
    Ok(())
}

/// Checks how a response is read.
pub(super) fn check_details(rule: &DetailedRule) -> Result<(), String> {
    let is_taken =
        |name: &&String| *name == NEXT || (*name != "id" && PLACEHOLDERS.contains(&name.as_str()));
    if let Some(name) = rule.capture.keys().find(is_taken) {
        return Err(format!("`{name}` is a placeholder: capture the value under another name"));
    }
    [&rule.value, &rule.each, &rule.id]
        .into_iter()
        .flatten()
        .try_for_each(|it| check_pointer(it))?;
    rule.capture.values().chain(&rule.next).try_for_each(check_locator)?;
    rule.ok.iter().chain(&rule.until).try_for_each(check_condition)
}
