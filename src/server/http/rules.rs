//! Looks up the rule of an operation, and validates the rules when a workload is loaded.

use super::headers;
use super::request::Template;
use chaos::notation::unknown;
use chaos::plan::http::{HttpRules, Rule};
use chaos_node::behaviour::Api;
use chaos_node::{KEY_VALUE, Profile};

/// The rule that makes the object of a key.
pub(super) const CREATE: &str = "create";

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
    let has = |place| rule(rules, f).is_some_and(|rule| rule.request().contains(place));
    let names_handle = match offers(rules, CREATE) {
        true => has("${id}") && has("${key}"),
        false => has("${id}") || (offers(rules, f) && rules.has_in_header("id")),
    };
    names_handle && handles().any(|(_, needs)| needs == f)
}

/// Checks the rules for a client API.
pub(in crate::server) fn check(rules: &HttpRules, api: &Profile) -> Result<(), String> {
    let known = api.operations.iter().map(|known| known.f).filter(|f| Api::variant(f).is_none());
    let known: Vec<&str> =
        known.chain(api.operation("read").map(|_| "list")).chain([CREATE]).collect();
    for (f, rule) in &rules.http {
        let request = rule.request();
        if !known.contains(&f.as_str()) {
            return Err(format!(
                "{}; these are those of `api: {}`",
                unknown("operation", f, &known),
                api.name
            ));
        }
        Template::read(request).map_err(|mistake| format!("`{f}: {request}`: {mistake}"))?;
        if request.contains("${id}") && !needs_handle(rules, f) && !offers(rules, CREATE) {
            return Err(format!("`{f}` has an `${{id}}`, so `http` needs a rule for `{CREATE}`"));
        }
    }
    headers::check(&rules.headers)?;
    let has_ids = offers(rules, CREATE) || handles().any(|(_, needs)| needs_handle(rules, needs));
    if rules.has_in_header("id") && !has_ids {
        return Err(format!("a header has an `${{id}}`, so `http` needs a rule for `{CREATE}`"));
    }
    let details = rules.http.values().filter_map(Rule::details);
    let places = details.flat_map(|rule| [&rule.value, &rule.each, &rule.id]).chain([&rules.value]);
    if let Some(place) = places.flatten().find(|place| !place.is_empty() && !place.starts_with('/'))
    {
        return Err(format!("expected a place such as `/data/value`, found `{place}`"));
    }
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
