//! A dependency responds with an error, late or in part, as it does behind a load balancer or a service mesh.
//!
//! A request in plain HTTP/1 from one node to another **may** get an error status without reaching the server, or get
//! a 5xx in the place of the server's response. The connection is then closed. A request or its response **may** be
//! late. The connection **may** be closed with a FIN in the middle of a response's body, but **never** where the caller
//! could not notice, because only the close marks the body's end. A 4xx **never** follows a request that took effect.
//! The fault **never** touches other protocols, TLS, or the requests of clients.

use super::source::{Draw, Keys, Reader, keys, one_of};
use super::strike::{Strike, Struck, Tampering, Trouble};
use super::{Between, Fault, Kind, Strikes};
use chaos_network::{Delay, Ppm};
use chaos_node::Nanos;
use chaos_notation::units::{Percent, Time};
use chaos_notation::{Diagnostic, Spanned};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt;

pub const KIND: Kind = Kind {
    name: "http",
    about: "HTTP requests between nodes fail or are delayed, before or after they take effect, or get truncated responses",
    by_default: false,
    outage: None,
};

keys! {
    /// Fails or delays requests in plain HTTP/1 between nodes. `from` is the caller, and `to` its dependency.
    pub struct HttpFile, lasts 500 ms, on links {
        /// The kinds to sample from: all by default.
        kinds: Option<Spanned<Vec<HttpKind>>>,
        /// The error statuses to sample from, between 400 and 599: `[429, 500, 503]` by default.
        statuses: Option<Spanned<Vec<u16>>>,
        /// How late a request or a response is: 2s by default.
        delay: Option<Time>,
        /// The share of requests that are affected: 30% by default.
        share: Option<Percent>,
    }
}

/// What happens to a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
enum HttpKind {
    /// It gets an error, and does not reach the server.
    ErrorBefore,
    /// The server handles it, and a 5xx replaces the response.
    ErrorAfter,
    /// It reaches the server late.
    DelayBefore,
    /// The server handles it at once, and the response is late.
    DelayAfter,
    /// The server handles it, and the connection is closed in the middle of the response's body.
    Truncate,
}

impl Keys for HttpFile {
    fn read(self, reader: &Reader<'_>) -> Result<Draw, Diagnostic> {
        use HttpKind::{DelayAfter, DelayBefore, ErrorAfter, ErrorBefore, Truncate};
        let error = |message: &str| Err(reader.mistake(reader.place, message.to_owned()));
        let between = self.between(reader)?.unwrap_or_default();
        let statuses = reader.list("statuses", self.statuses, &[429, 500, 503])?;
        if let Some(status) = statuses.iter().find(|it| !(400..600).contains(*it)) {
            return error(&format!("expected a status from 400 to 599, found {status}"));
        } else if reader.nodes < 2 {
            return error("`http` acts between nodes: the cluster has 1");
        }
        let delay = Outcome::Delay(self.delay.map_or(Nanos::from_secs(2), |time| time.0));
        let forms = |kind: &HttpKind| -> Vec<Failure> {
            let is_after = matches!(kind, ErrorAfter | DelayAfter | Truncate);
            let errors = statuses.iter().map(|status| Outcome::Status(*status));
            let all = match kind {
                ErrorBefore | ErrorAfter => errors.collect(),
                DelayBefore | DelayAfter => vec![delay],
                Truncate => vec![Outcome::Truncated],
            };
            all.into_iter()
                .map(|outcome| Failure { outcome, is_after })
                .filter(|it| it.is_possible())
                .collect()
        };
        let has_default_kinds = self.kinds.is_none();
        let kinds = reader.list(
            "kinds",
            self.kinds,
            &[ErrorBefore, ErrorAfter, DelayBefore, DelayAfter, Truncate],
        )?;
        let failures: Vec<Failure> = kinds.iter().flat_map(forms).collect();
        if failures.is_empty() {
            return error("a 4xx says that the request had no effect: add a 5xx to `statuses`");
        }
        let share = self.share.map_or(Ppm(300_000), |share| share.0);
        let draw = |failures: Vec<Failure>| {
            let between = between.clone();
            Draw::new(move |rng| Http {
                between: between.clone(),
                failure: one_of(&failures, rng),
                share,
            })
        };
        let mut untruncated = failures.clone();
        untruncated.retain(|it| !has_default_kinds || it.outcome != Outcome::Truncated);
        Ok(draw(failures).with_untruncated(draw(untruncated)))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Http {
    /// From the callers to their dependencies.
    pub between: Between,
    pub failure: Failure,
    pub share: Ppm,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Failure {
    pub outcome: Outcome,
    /// Whether the server handles the request first.
    pub is_after: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    Status(u16),
    Delay(Nanos),
    /// The response ends early.
    Truncated,
}

impl Failure {
    fn is_possible(self) -> bool {
        let least = if self.is_after { 500 } else { 400 };
        match self.outcome {
            Outcome::Status(status) => (least..600).contains(&status),
            Outcome::Delay(_) => true,
            Outcome::Truncated => self.is_after,
        }
    }
}

impl Strikes for Http {
    fn strike(&self, strike: &mut Strike<'_>) -> Struck {
        let (what, tampering) = (
            format!("http: {}, for requests", self.failure),
            Tampering::Http(self.failure, self.share),
        );
        let mut struck = strike.on_links(Trouble::Http, &what, &self.between, |strike, links| {
            links.iter().for_each(|it| strike.tamper(Some(it.from), Some(it.to), tampering));
        });
        if let Outcome::Status(status) = self.failure.outcome {
            struck.detail.status = Some(status);
        }
        struck
    }

    fn keys(&self) -> Option<Vec<String>> {
        let stage = if self.failure.is_after { "after" } else { "before" };
        let kind = match self.failure.outcome {
            Outcome::Status(status) => format!("kinds: [error-{stage}], statuses: [{status}]"),
            Outcome::Delay(delay) => format!("kinds: [delay-{stage}], delay: {delay}"),
            Outcome::Truncated => "kinds: [truncate]".to_owned(),
        };
        Some(vec![kind, format!("share: {}", self.share)])
    }

    fn longest_delay(&self) -> Option<Delay> {
        let Outcome::Delay(in_order) = self.failure.outcome else { return None };
        Some(Delay { in_order, ..Delay::default() })
    }

    fn trouble(&self) -> Option<Trouble> {
        Some(Trouble::Http)
    }

    fn between_mut(&mut self) -> Option<&mut Between> {
        Some(&mut self.between)
    }

    fn is_possible(&self, nodes: u16) -> bool {
        nodes > 1 && self.failure.is_possible()
    }

    fn milder(&self) -> Vec<Fault> {
        let before = Http { failure: Failure { is_after: false, ..self.failure }, ..self.clone() };
        let is_milder = self.failure.is_after && before.failure.is_possible();
        is_milder.then(|| before.into()).into_iter().collect()
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let stage = if self.is_after { "after" } else { "before" };
        match self.outcome {
            Outcome::Status(status) => write!(f, "{status} {stage} they take effect"),
            Outcome::Delay(delay) => write!(f, "a delay of {delay} {stage} they take effect"),
            Outcome::Truncated => f.write_str("responses that end early"),
        }
    }
}
