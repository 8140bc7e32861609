//! A request that prepares later ones: a step of `setup`, or one before the last of an operation.
//!
//! It succeeds with any status below 400, or the exit code 0, unless a rule says that it was not executed.
//! A redirect is not followed, because its cookie is all that a login needs.

use super::meaning::{Reader, Stated};
use super::redirect::{is_redirect, is_rejection};
use super::request::{Arguments, Template};
use super::response::Response;
use super::session::Session;
use super::transcript::Transcript;
use super::wire::Wire;
use chaos::plan::http::{DetailedRule, HttpRules};
use chaos_connection::http::Answer;
use chaos_node::Op;
use chaos_node::behaviour::Returns;
use std::io;

/// Some frameworks, such as Django REST framework, respond with 403 to a request without a session.
const UNAUTHORIZED: [u16; 2] = [401, 403];

/// Why a step did not succeed.
pub(super) struct Failure {
    /// With the request and its response.
    pub(super) reason: String,
    pub(super) response: Box<Response>,
    pub(super) needs_login: bool,
    /// What the rules of the client say about the response.
    pub(super) stated: Option<Stated>,
}

/// Whether a response to the request for this path says that the session has expired.
pub(super) fn needs_login(path: &str, answer: &Answer) -> bool {
    let location = answer.location.as_deref().filter(|_| is_redirect(answer.status));
    UNAUTHORIZED.contains(&answer.status) || location.is_some_and(|to| is_rejection(path, to))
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
        wire: &mut Wire,
        session: &mut Session,
        transcript: &mut Transcript,
    ) -> io::Result<Result<Response, Failure>> {
        let path = self.path(session);
        let is_explained = |response: &Response| self.read(response, &mut session.clone()).is_ok();
        let response = wire.send(self, session, transcript, &is_explained).await?;
        let stated = self.stated(&response, session);
        let Answer { status, location, .. } = &response.answer;
        session.keep_cookies(&response);
        // A form that registers a user leads to the login.
        let needs_login = needs_login(&path, &response.answer);
        let checked = match *status {
            400.. => Err(String::new()),
            1.. if !response.is_http() => Err(String::new()),
            _ if matches!(stated, Some(Stated::Redirect(_) | Stated::Refused)) => {
                Err(String::new())
            }
            _ if needs_login && !self.op.f.is_empty() => Err(String::new()),
            _ => self.read(&response, session).map_err(|why| format!("{why}: ")),
        };
        transcript.hide(session);
        transcript.received(&response);
        let Err(why) = checked else { return Ok(Ok(response)) };
        let to = location.as_ref().map(|to| format!(" to {}", transcript.redacted(to)));
        let reason = format!("{why}{}{}", transcript.last_exchange(), to.unwrap_or_default());
        Ok(Err(Failure { reason, response: Box::new(response), needs_login, stated }))
    }

    /// Empty unless it is a request of HTTP.
    pub(super) fn path(&self, session: &Session) -> String {
        Template::read(&self.rule.request).map_or_default(|it| it.path(&self.arguments(session)))
    }

    /// A redirect is a success here, even if `refused` lists its status for the last request.
    fn stated(&self, response: &Response, session: &Session) -> Option<Stated> {
        let argument = &|name: &str| self.arguments(session).unpadded(name);
        let reader = Reader {
            rules: self.rules?,
            is_own: false,
            rule: self.rule,
            shape: Returns::Nothing,
            reads: false,
            argument,
        };
        reader
            .stated(response)
            .filter(|it| *it != Stated::Refused || !is_redirect(response.answer.status))
    }

    /// Checks a response that is no error, and captures its values.
    pub(super) fn read(&self, response: &Response, session: &mut Session) -> Result<(), String> {
        let general =
            self.rules.and_then(|it| it.ok.as_ref()).filter(|_| response.answer.is_success());
        // Few setups speak only the API of the clients.
        let general = general.filter(|_| !self.op.f.is_empty());
        let argument = &|name: &str| self.arguments(session).unpadded(name);
        if let Some(condition) = self.rule.ok.as_ref().or(general) {
            response.meets(condition, argument)?;
        }
        let captured = session.capture(response, &self.rule.capture, argument)?;
        session.values.extend(captured);
        Ok(())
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
