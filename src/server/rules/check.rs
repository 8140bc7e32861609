//! Validates the rules when a workload is loaded. An error names the key that it is about.

use super::request::{Template, filled};
use super::submit::CONFIRM;
use super::{command, headers};
use crate::server::variable;
use chaos::notation::unknown;
use chaos::plan::http::{
    Condition, DetailedRule, HttpRules, Locator, PLACEHOLDERS, Protocol, Rule, names,
};
use chaos::plan::lookup::{CREATE, NEXT, captures, handles, needs_handle, offers};
use chaos::plan::matcher::Matcher;
use chaos::plan::server::{Mistake, ServerPlan};
use chaos::plan::setup::SetupStep;
use chaos_node::behaviour::Api;
use chaos_node::{KEY_VALUE, Profile, SUBMIT};
use regex_lite::Regex;

/// Checks the rules for a client API.
pub(in crate::server) fn check(
    plan: &ServerPlan,
    rules: &HttpRules,
    api: &Profile,
) -> Result<(), Mistake> {
    let (at, protocol) = (|key| move |message| Mistake { key, message }, rules.protocol());
    if [&rules.http, &rules.tcp, &rules.command].iter().filter(|it| !it.is_empty()).count() != 1 {
        return Err(at("client")(
            "expected rules in exactly one of `http`, `tcp` and `command`".to_owned(),
        ));
    }
    let of_http = [
        ("https", rules.https),
        ("accepted", rules.accepted),
        ("headers", !rules.headers.is_empty()),
        (SUBMIT.name, offers(rules, SUBMIT.name)),
    ];
    if protocol != Protocol::Http
        && let Some((key, _)) = of_http.into_iter().find(|(_, is_set)| *is_set)
    {
        return Err(at(key)(format!(
            "`{key}` needs `http`, but the client has `{}`",
            protocol.key()
        )));
    }
    let known = api.operations.iter().map(|known| known.f).filter(|f| Api::variant(f).is_none());
    let known: Vec<&str> =
        known.chain(api.operation("read").map(|_| "list")).chain([CREATE]).collect();
    for (f, rule) in rules.operations() {
        let Some(f) = known.iter().find(|known| *known == f) else {
            if ["ok", "value", "missing", "refused", "redirect", "mismatch"].contains(&&**f) {
                let key = protocol.key();
                return Err(at(key)(format!(
                    "`{f}` is no operation: write it beside `{key}`, not inside"
                )));
            }
            let unknown = unknown("operation", f, &known);
            return Err(at(protocol.key())(format!(
                "{unknown}; these are those of `api: {}`. List an operation of your own in `operations`",
                api.name
            )));
        };
        check_rule(plan, rules, f, rule).map_err(at(f))?;
    }
    headers::check(&rules.headers).map_err(at("headers"))?;
    let scope = Scope { plan, protocol };
    for (key, locator) in [("value", &rules.value), ("redirect_to", &rules.redirect_to)] {
        locator.iter().try_for_each(|it| scope.locator(it)).map_err(at(key))?;
    }
    rules.ok.iter().try_for_each(|it| scope.condition(it)).map_err(at("ok"))?;
    for (key, all) in
        [("refused", &rules.refused), ("redirect", &rules.redirect), ("mismatch", &rules.mismatch)]
    {
        all.iter().try_for_each(|it| scope.matcher(it)).map_err(at(key))?;
    }
    if !rules.has_default_missing() {
        let mut stated = rules.missing.iter().filter(|it| !it.is_empty_value());
        stated.try_for_each(|it| scope.matcher(it)).map_err(at("missing"))?;
    }
    if rules.redirect_to.is_some() && rules.redirect.is_empty() {
        return Err(at("redirect_to")(
            "`redirect_to` needs `redirect`, which says which responses redirect".to_owned(),
        ));
    }
    command::check_console(rules).map_err(at("console"))?;
    check_operations(plan, rules, api).map_err(at(protocol.key()))
}

/// Checks that no rule is missing or in the way.
fn check_operations(plan: &ServerPlan, rules: &HttpRules, api: &Profile) -> Result<(), String> {
    let lacks = |f: &str| format!("`{}` needs a rule for `{f}`", rules.protocol().key());
    let has_ids = offers(rules, CREATE) || handles().any(|(_, needs)| needs_handle(rules, needs));
    if rules.has_in_header("id") && !has_ids {
        return Err(format!("a header has an `${{id}}`, so {}", lacks(CREATE)));
    }
    let needs_none = ["delete", "append"].into_iter().find(|f| offers(rules, f));
    if let Some(f) = needs_none.filter(|_| offers(rules, CREATE) && api.name == KEY_VALUE.name) {
        return Err(format!(
            "with `{CREATE}` each key always has a value: remove the rule for `{f}`"
        ));
    }
    let transaction = api.operations.iter().find(|known| chaos_node::is_transaction(known.f));
    let read = transaction.map_or(api.read, |known| known.f);
    if let Some(f) = [read].iter().chain(Api::of(api).required).find(|f| !offers(rules, f)) {
        return Err(lacks(f));
    }
    match api.operations.iter().any(|known| {
        (known.weight > 0 || plan.own_operations.names.contains(known.f)) && offers(rules, known.f)
    }) {
        true => Ok(()),
        false => Err(lacks(api.operations[0].f)),
    }
}

fn check_rule(plan: &ServerPlan, rules: &HttpRules, f: &str, rule: &Rule) -> Result<(), String> {
    let (steps, scope) = (rule.steps(), Scope { plan, protocol: rules.protocol() });
    if steps.is_empty() || steps.iter().any(|step| matches!(step, Rule::Steps(_))) {
        return Err(format!("`{f}`: expected a request, or a list of at least one"));
    }
    let mut known = inherited(plan, rules, f);
    known.extend(rule.details().is_some_and(|it| it.next.is_some()).then_some(NEXT));
    for (index, written) in steps.iter().enumerate() {
        let step = written.detailed();
        let reads_result =
            step.value.is_some() || step.each.is_some() || step.id.is_some() || step.next.is_some();
        let checked = match written
            .texts()
            .flat_map(|it| names(it))
            .find(|name| !known.contains(name))
        {
            Some(name) if plan.captured().any(|it| it == name) => Err(format!(
                "`${{{name}}}` is not captured before this request: capture it in `setup`, in `{CREATE}`, or in an earlier request of `{f}`"
            )),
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
            None => headers::check(&step.headers).and_then(|()| scope.details(&step)),
        };
        scope
            .request(&step)
            .and(checked)
            .map_err(|mistake| format!("`{f}: {}`: {mistake}", step.request))?;
        known.extend(
            written.details().into_iter().flat_map(|it| it.capture.keys()).map(String::as_str),
        );
    }
    let gets_id = needs_handle(rules, f)
        || offers(rules, CREATE)
        || f == CONFIRM
        || captures(rules, f).any(|name| name == "id");
    if rule.has("id") && !gets_id {
        return Err(format!(
            "`{f}` has an `${{id}}`, so `{}` needs a rule for `{CREATE}`. To check that each accepted job gets \
             done, use the rules `submit` and `{CONFIRM}` instead",
            scope.protocol.key()
        ));
    }
    Ok(())
}

/// The placeholders that the first request of an operation has.
fn inherited<'a>(plan: &'a ServerPlan, rules: &'a HttpRules, f: &str) -> Vec<&'a str> {
    let mut known = PLACEHOLDERS.to_vec();
    if rules.protocol() == Protocol::Command {
        known.extend(command::OF_NODE);
    }
    let of_setup =
        plan.setup.iter().filter_map(SetupStep::details).flat_map(|it| it.capture.keys());
    known.extend(of_setup.chain(&plan.env).map(String::as_str));
    for (gives, needs) in handles().chain([(SUBMIT.name, CONFIRM)]) {
        if needs == f {
            known.extend(captures(rules, gives));
        }
    }
    if f != CREATE {
        known.extend(captures(rules, CREATE));
    }
    known
}

/// What decides whether a part of a rule is valid.
pub(super) struct Scope<'a> {
    plan: &'a ServerPlan,
    protocol: Protocol,
}

impl Scope<'_> {
    pub(super) fn of_setup(plan: &ServerPlan) -> Scope<'_> {
        Scope { plan, protocol: Protocol::Http }
    }

    fn request(&self, rule: &DetailedRule) -> Result<(), String> {
        match self.protocol {
            Protocol::Http | Protocol::Tcp if rule.input.is_some() => {
                Err("`input` needs `command`".to_owned())
            }
            Protocol::Http => Template::read(&rule.request).map(drop),
            _ if rule.next.is_some() || !rule.headers.is_empty() => {
                Err("`next` and `headers` need `http`".to_owned())
            }
            Protocol::Tcp if rule.request.trim().is_empty() => {
                Err("expected a line such as `GET ${key}`".to_owned())
            }
            Protocol::Tcp => Ok(()),
            Protocol::Command => command::check(self.plan, &rule.request),
        }
    }

    /// Checks how a response is read.
    pub(super) fn details(&self, rule: &DetailedRule) -> Result<(), String> {
        let is_taken = |name: &&String| {
            *name == NEXT || (*name != "id" && PLACEHOLDERS.contains(&name.as_str()))
        };
        if let Some(name) = rule.capture.keys().find(is_taken) {
            return Err(format!("`{name}` is a placeholder: capture the value under another name"));
        }
        rule.each.iter().try_for_each(|it| self.pointer(it))?;
        rule.id.iter().try_for_each(|id| match Locator::Text(id.clone()).pattern() {
            Some(pattern) => self.pattern(pattern).map(drop),
            None => self.pointer(id),
        })?;
        rule.capture
            .values()
            .chain(&rule.next)
            .chain(&rule.value)
            .try_for_each(|it| self.locator(it))?;
        rule.ok.iter().chain(&rule.until).try_for_each(|it| self.condition(it))
    }

    fn matcher(&self, matcher: &Matcher) -> Result<(), String> {
        match (self.protocol, matcher.status) {
            (Protocol::Tcp, Some(status)) => {
                return Err(format!("a line has no status: to match its text, write '^{status}'"));
            }
            (Protocol::Command, Some(status @ 256..)) => {
                return Err(format!("expected an exit code up to 255, found {status}"));
            }
            _ => {}
        }
        if let Some(pattern) = &matcher.body {
            let regex = self.pattern(pattern)?;
            if matcher.status.is_none() && regex.is_match("") && regex.is_match("\u{1}") {
                return Err(format!("`{pattern}` matches every response"));
            }
        }
        matcher.fields.keys().try_for_each(|it| self.pointer(it))
    }

    fn locator(&self, locator: &Locator) -> Result<(), String> {
        match (locator.pointer(), locator.pattern()) {
            (Some(pointer), _) => self.pointer(pointer).map_err(|error| {
                format!("{error}; other places are a regular expression with a group, `{{ header: … }}` and `{{ cookie: … }}`")
            }),
            (_, Some(pattern)) => self.pattern(pattern).map(drop),
            _ if self.protocol == Protocol::Http => Ok(()),
            _ => Err("`header` and `cookie` need `http`".to_owned()),
        }
    }

    fn condition(&self, condition: &Condition) -> Result<(), String> {
        match condition {
            Condition::Pattern(pattern) => self.pattern(pattern).map(drop),
            Condition::Fields(fields) => fields.keys().try_for_each(|it| self.pointer(it)),
        }
    }

    fn pointer(&self, pointer: &str) -> Result<(), String> {
        match pointer.is_empty() || pointer.starts_with('/') {
            true => self.placeholders(pointer),
            false => Err(format!("expected a place such as `/data/value`, found `{pointer}`")),
        }
    }

    fn pattern(&self, pattern: &str) -> Result<Regex, String> {
        self.placeholders(pattern)?;
        let parsed = Regex::new(&filled(pattern, |_| "x".to_owned()));
        parsed.map_err(|error| format!("`{pattern}` is not a regular expression: {error}"))
    }

    fn placeholders(&self, text: &str) -> Result<(), String> {
        let known =
            Vec::from_iter(PLACEHOLDERS.into_iter().chain([NEXT]).chain(self.plan.captured()));
        match names(text).find(|name| !known.contains(name) && variable(name).is_none()) {
            Some(name) => {
                Err(format!("unknown place `${{{name}}}`, expected one of: {}", known.join(", ")))
            }
            None => Ok(()),
        }
    }
}
