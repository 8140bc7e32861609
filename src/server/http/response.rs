//! Finds values in a response, and checks conditions on its body.

use super::request::filled;
use chaos::plan::http::{Condition, Locator};
use chaos_connection::http::{Answer, HeaderMap};
use cookie::Cookie;
use regex_lite::Regex;
use serde_json::Value as Json;

pub(super) struct Response {
    pub(super) answer: Answer,
    pub(super) headers: HeaderMap,
}

impl Response {
    /// The output of a command.
    pub(super) fn of_output(output: &str) -> Response {
        let answer = Answer { status: 200, location: None, body: output.to_owned().into() };
        Response { answer, headers: HeaderMap::new() }
    }

    fn all(&self, header: &str) -> impl Iterator<Item = &str> {
        self.headers.get_all(header).into_iter().filter_map(|value| value.to_str().ok())
    }

    pub(super) fn cookies(&self) -> impl Iterator<Item = Cookie<'_>> {
        self.all("set-cookie").filter_map(|line| Cookie::parse(line).ok())
    }

    /// None if it is missing, null or empty.
    pub(super) fn find(&self, locator: &Locator) -> Option<String> {
        let found = match locator {
            Locator::Pointer(pointer) => {
                plain(serde_json::from_slice::<Json>(&self.answer.body).ok()?.pointer(pointer)?)?
            }
            Locator::Header { header } => self.all(header).next()?.to_owned(),
            Locator::Cookie { cookie } => {
                self.cookies().find(|it| it.name() == cookie)?.value().to_owned()
            }
            Locator::Pattern { pattern } => {
                let body = String::from_utf8_lossy(&self.answer.body);
                let groups = Regex::new(pattern).ok()?.captures(&body)?;
                // It is mostly the attribute of an HTML element.
                groups.get(1).or(groups.get(0))?.as_str().replace("&amp;", "&")
            }
        };
        Some(found).filter(|found| !found.is_empty())
    }

    /// The target of `rel="next"` in the header `Link` (RFC 8288).
    pub(super) fn next_link(&self) -> Option<String> {
        self.all("link").flat_map(|line| line.split('<').skip(1)).find_map(|link| {
            let (target, parameters) = link.split_once('>')?;
            let parameters = parameters.split([';', ',']).filter_map(|it| it.split_once('='));
            let mut relations = parameters
                .filter(|(name, _)| name.trim().eq_ignore_ascii_case("rel"))
                .flat_map(|(_, names)| names.split([' ', '"']));
            relations.any(|name| name.eq_ignore_ascii_case("next")).then(|| target.to_owned())
        })
    }
}

/// A server may return the text "7" as a number.
fn plain(json: &Json) -> Option<String> {
    match json {
        Json::Null => None,
        Json::String(text) => Some(text.clone()),
        other => Some(other.to_string()),
    }
}

/// The error says what the body lacks. `argument` gives the text of each placeholder.
pub(super) fn meets(
    body: &[u8],
    condition: &Condition,
    argument: impl Fn(&str) -> String,
) -> Result<(), String> {
    let fields = match condition {
        Condition::Fields(fields) => fields,
        Condition::Pattern(pattern) => {
            let regex = Regex::new(&filled(pattern, |name| regex_lite::escape(&argument(name))));
            let matches = regex.is_ok_and(|it| it.is_match(&String::from_utf8_lossy(body)));
            return if matches { Ok(()) } else { Err(format!("nothing matches `{pattern}`")) };
        }
    };
    let json = match body.trim_ascii() {
        [] => Json::Null,
        body => serde_json::from_slice(body).map_err(|_| "the body is not JSON")?,
    };
    fields.iter().try_for_each(|(pointer, wanted)| {
        let found = json.pointer(pointer).unwrap_or(&Json::Null);
        let is_it = |one: &Json| {
            one == found || plain(one).map(|it| filled(&it, &argument)) == plain(found)
        };
        match is_it(wanted) || wanted.as_array().is_some_and(|any| any.iter().any(is_it)) {
            true => Ok(()),
            false => Err(format!("`{pointer}` is not {wanted}")),
        }
    })
}

pub(super) fn check_pointer(pointer: &str) -> Result<(), String> {
    match pointer.is_empty() || pointer.starts_with('/') {
        true => Ok(()),
        false => Err(format!("expected a place such as `/data/value`, found `{pointer}`")),
    }
}

fn check_pattern(pattern: &str) -> Result<(), String> {
    let parsed = Regex::new(&filled(pattern, |_| "x".to_owned()));
    parsed.map(drop).map_err(|error| format!("`{pattern}` is not a regular expression: {error}"))
}

pub(super) fn check_locator(locator: &Locator) -> Result<(), String> {
    match locator {
        Locator::Pointer(pointer) => check_pointer(pointer).map_err(|error| {
            format!("{error}; other places are `{{ header: … }}`, `{{ cookie: … }}` and `{{ pattern: … }}`")
        }),
        Locator::Pattern { pattern } => check_pattern(pattern),
        Locator::Header { .. } | Locator::Cookie { .. } => Ok(()),
    }
}

pub(super) fn check_condition(condition: &Condition) -> Result<(), String> {
    match condition {
        Condition::Pattern(pattern) => check_pattern(pattern),
        Condition::Fields(fields) => fields.keys().try_for_each(|pointer| check_pointer(pointer)),
    }
}

#[cfg(test)]
mod tests {
    use super::{Response, meets};
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    fn response(header: &'static str, value: &str, body: &str) -> Response {
        let mut response = Response::of_output(body);
        response.headers.insert(header, value.parse().unwrap());
        response
    }

    #[test]
    fn values_are_found_in_json_headers_cookies_and_pages() {
        let response =
            response("set-cookie", "sid=a1; Path=/", r#"{"id": 7, "no": null, "a": "b=\"x\""}"#);
        for (locator, found) in [
            (r#""/id""#, Some("7")),
            (r#""/no""#, None),
            (r#"{"cookie": "sid"}"#, Some("a1")),
            (r#"{"header": "Set-Cookie"}"#, Some("sid=a1; Path=/")),
            (r#"{"header": "not a name"}"#, None),
            (r#"{"pattern": "id.: (\\d)"}"#, Some("7")),
        ] {
            assert_eq!(
                response.find(&serde_json::from_str(locator).unwrap()).as_deref(),
                found,
                "{locator}"
            );
        }
    }

    #[test]
    fn conditions_compare_fields_or_search_the_body() {
        for (condition, body, holds) in [
            (r#"{"/errors": null}"#, r#"{"data": 1}"#, true),
            (r#"{"/errors": null}"#, r#"{"errors": [1]}"#, false),
            (r#"{"/errors": null}"#, "<html>", false),
            (r#"{"/errors": []}"#, r#"{"errors": []}"#, true),
            (r#"{"/s": ["paid", "sent"]}"#, r#"{"s": "sent"}"#, true),
            (r#"{"/s": ["paid", "sent"]}"#, r#"{"s": "new"}"#, false),
            (r#"{"/n": "${value}"}"#, r#"{"n": 1.5}"#, true),
            (r#""note ${value}<""#, "<p>note 1.5</p>", true),
            (r#""note ${value}<""#, "<p>note 105</p>", false),
        ] {
            let met =
                meets(body.as_bytes(), &serde_json::from_str(condition).unwrap(), |_| "1.5".into());
            assert_eq!(met.is_ok(), holds, "{condition} {body}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn the_next_link_is_found_among_others(next in "[a-z/?=,;&]{1,9}", other in "[a-z/?=,;&]{0,9}", quote in "\"?") {
            let links = format!("<{other}>; rel=\"prev\", <{next}>; title=a; rel={quote}next{quote}, <{other}>; rel=last");
            prop_assert_eq!(response("link", &links, "").next_link(), Some(next));
            prop_assert_eq!(response("link", &format!("<{other}>; rel=nextish"), "").next_link(), None);
        }
    }
}
