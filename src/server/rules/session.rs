//! What requests pass on to later ones: captured values and cookies.
//!
//! The setup's session is that of all clients. Each operation works on a copy, so a cookie that it receives neither
//! disturbs a concurrent operation nor grows for the whole run.

use super::login::Cookies;
use super::response::{Argument, Response};
use chaos::plan::http::Locator;
use cookie::Cookie;
use cookie::time::{Duration, OffsetDateTime};
use cookie_store::CookieStore;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use url::Url;

/// All nodes share their cookies, under this name.
const HOST: &str = "cluster";

#[derive(Clone, Debug, Default)]
pub(super) struct Session {
    pub(super) values: BTreeMap<String, String>,
    /// `Domain` and `Secure` are ignored, because nodes lack their real names and TLS.
    cookies: CookieStore,
}

impl Session {
    pub(super) fn keep_cookies(&mut self, response: &Response) {
        for cookie in response.cookies() {
            // Faults shift clocks, so only a date from long ago deletes a cookie.
            let long_ago = OffsetDateTime::UNIX_EPOCH + Duration::weeks(52 * 40);
            let is_deleted = cookie.value_trimmed().is_empty()
                || cookie.max_age().is_some_and(|age| !age.is_positive())
                || cookie.expires_datetime().is_some_and(|date| date < long_ago);
            let path = cookie.path().filter(|path| path.starts_with('/')).unwrap_or("/");
            if is_deleted {
                self.cookies.remove(HOST, path, cookie.name());
            } else {
                self.store(&Cookie::build(cookie.name_value()).path(path).build());
            }
        }
    }

    pub(super) fn cookies_since(&self, earlier: &Session) -> Cookies {
        let mut found = Cookies::None;
        for cookie in self.cookies.iter_any() {
            if !earlier.cookies.contains(HOST, &cookie.path, cookie.name()) {
                return Cookies::New;
            }
            found = Cookies::Known;
        }
        found
    }

    fn store(&mut self, cookie: &Cookie<'_>) {
        self.cookies.insert_raw(cookie, &url("/")).expect("it has neither a domain nor an expiry");
    }

    /// The headers with the cookies for this path.
    pub(super) fn with_cookies(
        &self,
        headers: &[(String, String)],
        path: &str,
    ) -> Vec<(String, String)> {
        let (own, mut headers): (Vec<_>, Vec<_>) =
            headers.iter().cloned().partition(|(name, _)| name.eq_ignore_ascii_case("cookie"));
        let mut stored = self.cookies.matches(&url(path));
        // RFC 6265, section 5.4.
        stored.sort_by_key(|cookie| Reverse(cookie.path.len()));
        let stored = stored.iter().map(|cookie| cookie.stripped().to_string());
        let all = own.into_iter().map(|(_, value)| value).chain(stored);
        headers.extend(
            all.reduce(|all, next| all + "; " + &next).map(|all| ("Cookie".to_owned(), all)),
        );
        headers
    }

    /// The values that a rule takes from a response. The error names the one that it lacks.
    pub(super) fn capture(
        &self,
        response: &Response,
        wanted: &BTreeMap<String, Locator>,
        argument: Argument<'_>,
    ) -> Result<BTreeMap<String, String>, String> {
        let mut captured = BTreeMap::new();
        for (name, locator) in wanted {
            let stored = match locator {
                Locator::Cookie { cookie } => {
                    self.cookies.iter_any().find(|it| it.name() == cookie)
                }
                _ => None,
            };
            let value = response.find(locator, argument).or(stored.map(|it| it.value().to_owned()));
            captured.insert(name.clone(), value.ok_or(format!("`{name}` cannot be captured"))?);
        }
        Ok(captured)
    }

    /// Its captured values, and the values of its cookies.
    pub(super) fn contents(&self) -> impl Iterator<Item = &str> {
        self.values.values().map(String::as_str).chain(self.cookies.iter_any().map(|it| it.value()))
    }

    /// Adds what only the other one has.
    pub(super) fn complete(&mut self, other: &Session) {
        for (name, value) in &other.values {
            self.values.entry(name.clone()).or_insert_with(|| value.clone());
        }
        for cookie in other.cookies.iter_any() {
            if !self.cookies.contains(HOST, &cookie.path, cookie.name()) {
                self.store(cookie);
            }
        }
    }
}

fn url(target: &str) -> Url {
    let mut url = Url::parse(&format!("http://{HOST}")).expect("it is a constant");
    url.set_path(target.split('?').next().unwrap_or_default());
    url
}

#[cfg(test)]
mod tests {
    use super::{Response, Session};

    #[test]
    fn cookies_are_sent_below_their_path_until_they_are_deleted() {
        let mut session = Session::default();
        let mut sent_after = |line: &str| {
            let mut response = Response::of_output("");
            response.headers.insert("set-cookie", line.parse().unwrap());
            session.keep_cookies(&response);
            session.with_cookies(&[], "/shop").pop().map_or_default(|(_, value)| value)
        };
        assert_eq!(sent_after("a=1; Secure; Domain=shop.example"), "a=1");
        assert_eq!(sent_after("b=2; Path=/admin"), "a=1");
        assert_eq!(sent_after("b=2; Path=/sh"), "a=1");
        assert_eq!(sent_after("a=2; Path=/shop"), "a=2; a=1");
        assert_eq!(sent_after("a=; Path=/shop; Max-Age=0"), "a=1");
        assert_eq!(sent_after("c=3; Expires=Tue, 01 Jan 2030 00:00:00 GMT"), "a=1; c=3");
        assert_eq!(sent_after("a=x; Max-Age=0"), "c=3");
        assert_eq!(sent_after("c=x; Expires=Thu, 01 Jan 1970 00:00:00 GMT"), "");
    }
}
