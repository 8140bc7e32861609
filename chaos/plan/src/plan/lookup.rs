//! Looks up the request rule of an operation, and the ids and captured values that the rule needs from other rules.

use super::http::{HttpRules, Rule};
use chaos_node::behaviour::{ACQUIRE, Api, RENEW};

/// The name of the rule that creates the server's object for a key.
pub const CREATE: &str = "create";

/// The placeholder for the cursor of a paginated list.
pub const NEXT: &str = "next";

/// Pairs of an operation that returns an id ([`Api::handle`]) and an operation that needs it, such as a lock's renewal.
pub fn handles() -> impl Iterator<Item = (&'static str, &'static str)> {
    Api::all().filter_map(|api| api.handle).chain([(ACQUIRE, RENEW)])
}

pub fn rule<'a>(rules: &'a HttpRules, f: &str) -> Option<&'a Rule> {
    rules.operations().get(f).or_else(|| rules.operations().get("list").filter(|_| f == "read"))
}

pub fn offers(rules: &HttpRules, f: &str) -> bool {
    rule(rules, Api::variant(f).map_or(f, |variant| variant.needs)).is_some()
}

/// Whether the rule of `f` uses an id that another operation returned (see [`handles`]), as `${id}` or a capture.
pub fn needs_handle(rules: &HttpRules, f: &str) -> bool {
    let has = |place| rule(rules, f).is_some_and(|rule| rule.has(place));
    let names_handle = || match offers(rules, CREATE) {
        true => has("id") && has("key"),
        false => has("id") || (offers(rules, f) && rules.has_in_header("id")),
    };
    handles().any(|(gives, needs)| {
        needs == f
            && (names_handle()
                || captures(rules, gives).any(|name| {
                    name != "id" && has(name) && captures(rules, f).all(|own| own != name)
                }))
    })
}

/// The names of the values that the rule of an operation captures.
pub fn captures<'a>(rules: &'a HttpRules, f: &str) -> impl Iterator<Item = &'a str> + use<'a> {
    let steps = rule(rules, f).into_iter().flat_map(Rule::steps).filter_map(Rule::details);
    steps.flat_map(|step| step.capture.keys()).map(String::as_str)
}
