//! Which steps of `setup` are repeated when a session has ended.
//!
//! Many frameworks renew their cookie in each response, also in that to a step which creates data and must not run
//! twice. So a cookie marks only the step that first receives it, and only if there is no token.

use super::redirect::segments;
use super::request::Template;
use chaos::plan::http::names;
use chaos::plan::server::ServerPlan;
use chaos::plan::setup::{DetailedStep, SetupStep};
use chaos::secret_names::is_secret;

/// How the path of a login ends, without punctuation and extension.
const PATHS: [&str; 7] =
    ["auth", "authenticate", "login", "logon", "session", "sessions", "signin"];

/// The cookies of the setup after a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cookies {
    None,
    /// Earlier steps have received all their names.
    Known,
    New,
}

pub(super) fn is_repeated(plan: &ServerPlan, step: &DetailedStep, cookies: Cookies) -> bool {
    let is_any_marked = plan.setup.iter().any(|step| step.detailed().login == Some(true));
    if (step.run.is_some() && step.node.is_some()) || step.login.is_some() || is_any_marked {
        return step.login == Some(true);
    }
    let has_token = plan.setup.iter().any(|step| captures_token(plan, &step.detailed()));
    captures_token(plan, step)
        || (cookies == Cookies::New && !has_token)
        || (cookies != Cookies::None && (has_login_path(step) || fetches_form(plan, step)))
}

/// Whether a login fails with this step. Another one may be a registration, which succeeds only once.
pub(super) fn is_required(plan: &ServerPlan, step: &DetailedStep) -> bool {
    step.login == Some(true) || captures_token(plan, step)
}

/// Whether these steps obtain this value from scratch. They do not get the old one, because a server may refuse even
/// a login that carries an expired token.
pub(super) fn is_renewed<'a>(
    plan: &ServerPlan,
    mut repeated: impl Iterator<Item = &'a DetailedStep>,
    name: &str,
) -> bool {
    let mut steps = plan.setup.iter().filter_map(SetupStep::details);
    let first = steps.find(|step| step.capture.contains_key(name));
    first.is_some_and(|first| is_required(plan, first) && repeated.any(|step| step == first))
}

/// Outside a header a captured value may also be the id of an object, which must not be created again.
fn captures_token(plan: &ServerPlan, step: &DetailedStep) -> bool {
    let Some(rules) = plan.http() else { return false };
    step.capture.keys().any(|name| {
        let is_sent = rules.operations().values().any(|rule| rule.has(name));
        rules.has_in_header(name) || (is_sent && (is_secret(name) || has_login_path(step)))
    })
}

fn template(step: &DetailedStep) -> Option<Template<'_>> {
    Template::read(step.request.as_deref()?).ok()
}

fn has_login_path(step: &DetailedStep) -> bool {
    let last = template(step).and_then(|request| segments(request.path).pop()).unwrap_or_default();
    let name = last.split('.').next().unwrap_or_default().to_lowercase().replace(['-', '_'], "");
    PATHS.contains(&name.as_str())
}

/// Whether it is a `GET` that captures a value for a login, such as a CSRF token.
fn fetches_form(plan: &ServerPlan, step: &DetailedStep) -> bool {
    let logins = plan.setup.iter().filter(|other| has_login_path(&other.detailed()));
    let mut used = logins.flat_map(|login| login.texts()).flat_map(|text| names(text));
    template(step).is_some_and(|request| request.method == "GET")
        && used.any(|name| step.capture.contains_key(name))
}

#[cfg(test)]
mod tests {
    use super::Cookies::{Known, New};
    use super::{Cookies, ServerPlan, is_repeated};
    use serde_json::json;

    #[test]
    fn the_steps_that_begin_a_session_are_repeated_and_no_others() {
        let token = json!({ "request": "POST /a", "capture": { "token": "/t" } });
        let form = json!({ "request": "GET /", "capture": { "csrf": "/t" } });
        let marked = |login: bool| json!({ "request": "POST /a", "login": login });
        let gives = |name: &str| json!({ "run": "./a", "capture": { name: "(.+)" } });
        let client =
            json!({ "http": { "get": "GET /${shop}?${jwt}" }, "headers": { "A": "${token}" } });
        for (setup, cookies, wanted) in [
            (json!(["POST /users", "POST /enter"]), [Cookies::None, New], [false, true]),
            (json!(["POST /enter", "POST /products"]), [New, Known], [true, false]),
            (json!(["POST /users", "POST /users/sign_in"]), [New, Known], [true, true]),
            (json!([form, "POST /login.php a=${csrf}"]), [Known, Known], [true, true]),
            (json!([gives("shop"), gives("jwt")]), [Cookies::None; 2], [false, true]),
            (json!(["POST /reset", token]), [New, Known], [false, true]),
            (json!(["POST /login", token]), [New, Known], [true, true]),
            (json!(["POST /login", marked(true)]), [New, Known], [false, true]),
            (json!([marked(false), "POST /login"]), [New, Known], [false, true]),
        ] {
            let plan = json!({ "api": "kv", "patience": 1, "setup": setup, "client": client });
            let plan: ServerPlan = serde_json::from_value(plan).unwrap();
            let found =
                [0, 1].map(|at| is_repeated(&plan, &plan.setup[at].detailed(), cookies[at]));
            assert_eq!(found, wanted, "{setup}");
        }
    }
}
