//! Carries one request to a node, in the protocol of the rules.

use super::command::Commands;
use super::exchange::open;
use super::headers;
use super::lines::Lines;
use super::redirect::Url;
use super::request::{Template, line};
use super::response::Response;
use super::session::Session;
use super::setup::Setup;
use super::step::Step;
use super::transcript::Transcript;
use chaos::plan::http::{HttpRules, Protocol};
use chaos_connection::http::Connection;
use std::io;

pub(super) enum Wire {
    Http(Connection),
    Tcp(Lines),
    Command(Commands),
}

impl Wire {
    pub(super) async fn open(to: &Url, rules: &HttpRules, setup: &Setup) -> io::Result<Wire> {
        match rules.protocol() {
            Protocol::Http => open(to, Some(rules)).await.map(Wire::Http).map_err(|error| match error.kind() {
                io::ErrorKind::InvalidData => io::Error::other(format!(
                    "{error} on port {}: remove `https: true`, or name its HTTPS port in `port`",
                    to.address.port()
                )),
                _ => error,
            }),
            Protocol::Tcp => Lines::open(to.address, &setup.learned).await.map(Wire::Tcp),
            Protocol::Command => Err(io::Error::other("commands need `System::connect_in`")),
        }
    }

    /// `is_explained` says whether the lines so far are a whole response.
    pub(super) async fn send(
        &mut self,
        step: &Step<'_>,
        session: &Session,
        transcript: &mut Transcript,
        is_explained: &dyn Fn(&Response) -> bool,
    ) -> io::Result<Response> {
        let (arguments, request) = (step.arguments(session), &step.rule.request);
        match self {
            Wire::Http(connection) => {
                let template = Template::read(request).map_err(io::Error::other)?;
                let (path, body) = (template.path(&arguments), template.body(&arguments));
                let headers =
                    headers::of(step.rules, step.rule, &arguments, template.content_type(step.op));
                transcript.sent(&format!("{} {path} {body}", template.method));
                let headers = session.with_cookies(&headers, &path);
                connection
                    .request(template.method, &path, &headers, body.into())
                    .await
                    .map(Response::of_http)
            }
            Wire::Tcp(lines) => {
                let line = line(request, &arguments)?;
                transcript.sent(&line);
                lines.send(request, &line, is_explained).await
            }
            Wire::Command(commands) => {
                commands.run(step.rule, &arguments, transcript, is_explained).await
            }
        }
    }
}
