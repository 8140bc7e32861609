//! What requests pass on to later ones: captured values and cookies.
//!
//! The setup's session is that of all clients. Each operation works on a copy, so a cookie that it receives neither
//! disturbs a concurrent operation nor grows for the whole run.

use super::response::Response;
use chaos::plan::http::Locator;
use cookie::time::{Duration, OffsetDateTime};
use std::collections::BTreeMap;

#[derive(Clone, Debug, Default)]
pub(super) struct Session {
    pub(super) values: BTreeMap<String, String>,
    /// By name, with their paths. `Domain` and `Secure` are ignored, because nodes lack their real names and TLS.
    cookies: BTreeMap<String, (String, String)>,
}

impl Session {
    pub(super) fn keep_cookies(&mut self, response: &Response) {
        for cookie in response.cookies() {
            // Faults shift clocks, so only a date from long ago deletes a cookie.
            let long_ago = OffsetDateTime::UNIX_EPOCH + Duration::weeks(52 * 40);
            let is_deleted = cookie.value_trimmed().is_empty()
                || cookie.max_age().is_some_and(|age| !age.is_positive())
                || cookie.expires_datetime().is_some_and(|date| date < long_ago);
            let stored = (cookie.value().to_owned(), cookie.path().unwrap_or("/").to_owned());
            match is_deleted {
                true => self.cookies.remove(cookie.name()),
                false => self.cookies.insert(cookie.name().to_owned(), stored),
            };
        }
    }

    /// The headers with the cookies for this path.
    pub(super) fn with_cookies(
        &self,
        headers: &[(String, String)],
        path: &str,
    ) -> Vec<(String, String)> {
        let (own, mut headers): (Vec<_>, Vec<_>) =
            headers.iter().cloned().partition(|(name, _)| name.eq_ignore_ascii_case("cookie"));
        let stored = self.cookies.iter().filter(|(_, (_, prefix))| path.starts_with(prefix));
        let stored = stored.map(|(name, (value, _))| format!("{name}={value}"));
        let all = own.into_iter().map(|(_, value)| value).chain(stored);
        headers.extend(
            all.reduce(|all, next| all + "; " + &next).map(|all| ("Cookie".to_owned(), all)),
        );
        headers
    }

    /// The error names the value that the response lacks.
    pub(super) fn capture(
        &mut self,
        response: &Response,
        wanted: &BTreeMap<String, Locator>,
    ) -> Result<(), String> {
        for (name, locator) in wanted {
            let stored = match locator {
                Locator::Cookie { cookie } => self.cookies.get(cookie).map(|it| it.0.clone()),
                _ => None,
            };
            let value = response.find(locator).or(stored);
            self.values.insert(name.clone(), value.ok_or(format!("`{name}` cannot be captured"))?);
        }
        Ok(())
    }

    /// Its captured values, and the values of its cookies.
    pub(super) fn contents(&self) -> impl Iterator<Item = &String> {
        self.values.values().chain(self.cookies.values().map(|(value, _)| value))
    }

    /// Adds what only the other one has.
    pub(super) fn complete(&mut self, other: &Session) {
        for (name, value) in &other.values {
            self.values.entry(name.clone()).or_insert_with(|| value.clone());
        }
        for (name, cookie) in &other.cookies {
            self.cookies.entry(name.clone()).or_insert_with(|| cookie.clone());
        }
    }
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
            session.with_cookies(&[], "/shop").pop().map(|(_, value)| value).unwrap_or_default()
        };
        assert_eq!(sent_after("a=1; Secure; Domain=shop.example"), "a=1");
        assert_eq!(sent_after("b=2; Path=/admin"), "a=1");
        assert_eq!(sent_after("c=3; Expires=Tue, 01 Jan 2030 00:00:00 GMT"), "a=1; c=3");
        assert_eq!(sent_after("a=x; Max-Age=0"), "c=3");
        assert_eq!(sent_after("c=x; Expires=Thu, 01 Jan 1970 00:00:00 GMT"), "");
    }
}
