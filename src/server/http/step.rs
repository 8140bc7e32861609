//! A request that prepares later ones: a step of `setup`, or one before the last of an operation.
//!
//! It succeeds with any status below 400. A redirect is not followed, because its cookie is all that a login needs.

use super::headers;
use super::redirect::{is_redirect, is_rejection};
use super::request::{Arguments, Template};
use super::response::{Response, meets};
use super::session::Session;
use super::transcript::Transcript;
use chaos::plan::http::{DetailedRule, HttpRules};
use chaos_connection::http::{Answer, Connection};
use chaos_node::Op;
use std::io;

const UNAUTHORIZED: u16 = 401;

/// Why a step did not succeed.
pub(super) struct Failure {
    /// With the request and its response.
    pub(super) reason: String,
    pub(super) response: Box<Response>,
    pub(super) needs_login: bool,
}

/// Whether a response to the request for this path says that the session has expired.
pub(super) fn needs_login(path: &str, answer: &Answer) -> bool {
    let location = answer.location.as_deref().filter(|_| is_redirect(answer.status));
    answer.status == UNAUTHORIZED || location.is_some_and(|to| is_rejection(path, to))
}

pub(super) struct Step<'a> {
    pub(super) rule: &'a DetailedRule,
    /// The client's, for their headers and their condition.
    pub(super) rules: Option<&'a HttpRules>,
    pub(super) op: &'a Op,
    pub(super) id: Option<&'a str>,
    pub(super) request_id: &'a str,
}

impl Step<'_> {
    pub(super) async fn send(
        &self,
        connection: &mut Connection,
        session: &mut Session,
        transcript: &mut Transcript,
    ) -> io::Result<Result<Response, Failure>> {
        let arguments = self.arguments(session);
        let template = Template::read(&self.rule.request).map_err(io::Error::other)?;
        let (path, body) = (template.path(&arguments), template.body(&arguments));
        let headers =
            headers::of(self.rules, self.rule, &arguments, template.content_type(self.op));
        transcript.sent(&template.method, &path, &body);
        let headers = session.with_cookies(&headers, &path);
        let (answer, headers) =
            connection.request(template.method, &path, &headers, body.into()).await?;
        let response = Response { answer, headers };
        let Answer { status, location, .. } = &response.answer;
        session.keep_cookies(&response);
        // A form that registers a user leads to the login.
        let needs_login = needs_login(&path, &response.answer);
        let checked = match *status {
            400.. => Err(String::new()),
            _ if needs_login && !self.op.f.is_empty() => Err(String::new()),
            _ => self.read(&response, session).map_err(|why| format!("{why}: ")),
        };
        transcript.hide(session);
        transcript.received(&response.answer);
        let Err(why) = checked else { return Ok(Ok(response)) };
        let to = location.as_ref().map(|to| format!(" to {}", transcript.redacted(to)));
        let reason = format!("{why}{}{}", transcript.last_exchange(), to.unwrap_or_default());
        Ok(Err(Failure { reason, response: Box::new(response), needs_login }))
    }

    /// Checks a response that is no error, and captures its values.
    pub(super) fn read(&self, response: &Response, session: &mut Session) -> Result<(), String> {
        let general =
            self.rules.and_then(|it| it.ok.as_ref()).filter(|_| response.answer.is_success());
        // Few setups speak only the API of the clients.
        let general = general.filter(|_| !self.op.f.is_empty());
        if let Some(condition) = self.rule.ok.as_ref().or(general) {
            meets(&response.answer.body, condition, |name| self.arguments(session).text(name))?;
        }
        session.capture(response, &self.rule.capture)
    }

    pub(super) fn arguments<'a>(&'a self, session: &'a Session) -> Arguments<'a> {
        Arguments {
            op: self.op,
            id: self.id,
            request_id: self.request_id,
            captured: &session.values,
        }
    }
}
