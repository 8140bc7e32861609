//! Sends the examples to one node: logs in, fills in placeholders, and keeps the exchanges that explain a failure.

use super::super::candidate::{Candidate, rule};
use super::choice::Choice;
use super::curl::Request;
use super::response::{Field, Response};
use super::slots::content_type;
use crate::server::preview;
use chaos::plan::http::{DetailedRule, Locator, names};
use chaos::plan::setup::{DetailedStep, SetupStep};
use chaos::secret_names::is_secret;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use tokio::time::Instant;

const AUTHORIZATION: &str = "authorization";
const COOKIE: &str = "cookie";
const MOST_TOKENS: usize = 12;
/// The characters of a body that an error shows.
const SHOWN: usize = 300;

pub(super) trait Server {
    async fn send(&self, request: &Request) -> io::Result<Response>;

    /// Gives it time to apply a write that it has acknowledged.
    async fn settle(&self);
}

pub(super) struct Session<S> {
    pub(super) server: S,
    /// When all watching must be over.
    pub(super) deadline: Instant,
    pub(super) examples: Choice,
    /// What the placeholders stand for.
    values: BTreeMap<String, String>,
    cookies: BTreeMap<String, String>,
    /// The responses to the logins so far.
    logins: Vec<Response>,
    /// Which of them has the token and where, if one is needed.
    token: Option<Token>,
    marks: u32,
    /// The examples that have succeeded. They are not repeated, because a registration succeeds only once.
    done: Vec<(Request, Option<Token>, Response)>,
    /// One for each choice of this round.
    attempts: Vec<Attempt>,
}

type Token = (usize, String);

/// What became of the examples of a choice, sent as they are.
#[derive(Default)]
struct Attempt {
    /// The logins that failed, the write and the read.
    exchanges: Vec<(String, Response)>,
    has_written: bool,
    /// What it leaves out of the examples.
    notes: Vec<String>,
}

impl<S: Server> Session<S> {
    pub(super) fn new(
        server: S,
        variables: &BTreeMap<String, String>,
        deadline: Instant,
    ) -> Session<S> {
        let (examples, cookies, logins, done, attempts) = Default::default();
        let values = variables.clone();
        Session {
            server,
            deadline,
            examples,
            values,
            cookies,
            logins,
            token: None,
            marks: 0,
            done,
            attempts,
        }
    }

    pub(super) fn begin_round(&mut self) {
        self.attempts.clear();
    }

    pub(super) fn set(&mut self, name: &str, value: &str) {
        self.values.insert(name.to_owned(), value.to_owned());
    }

    /// Gives a placeholder a new value, which a response hardly has by chance.
    pub(super) fn mark(&mut self, name: &str, prefix: &str) -> String {
        self.marks += 1;
        let mark = format!("{prefix}{}", 7_310_000 + self.marks);
        self.set(name, &mark);
        mark
    }

    pub(super) async fn send(&mut self, template: &Request) -> Response {
        self.mark("request_id", "00000000-0000-4000-8000-00000");
        let mut request = template.clone();
        (request.target, request.body) = preview(&template.target, &template.body, &self.values);
        for text in request.headers.values_mut() {
            for (name, value) in &self.values {
                *text = text.replace(&format!("${{{name}}}"), value);
            }
        }
        if let Some(implied) = content_type(&request.body) {
            request.headers.entry("content-type".to_owned()).or_insert(implied.to_owned());
        }
        if !self.cookies.is_empty() {
            let pairs = self.cookies.iter().map(|(name, value)| format!("{name}={value}"));
            request.headers.insert(COOKIE.to_owned(), Vec::from_iter(pairs).join("; "));
        }
        self.server
            .send(&request)
            .await
            .unwrap_or_else(|error| Response { body: error.to_string(), ..Response::default() })
    }

    async fn send_once(&mut self, example: Request) -> Response {
        if let Some((.., response)) =
            self.done.iter().find(|(it, token, _)| *it == example && *token == self.token)
        {
            return response.clone();
        }
        let response = self.send(&example).await;
        if response.is_success() {
            self.done.push((example, self.token.clone(), response.clone()));
        }
        response
    }

    /// Sends the examples as they are, and leaves out the logins that fail. Returns the write's response if it succeeds.
    pub(super) async fn begin(
        &mut self,
        choice: Choice,
        may_be_starting: bool,
    ) -> Option<Response> {
        if self.token.take().is_some() {
            self.values.remove("token");
        }
        (self.examples, self.cookies, self.logins) = (choice, BTreeMap::new(), Vec::new());
        let (mut exchanges, mut notes) = (Vec::new(), Vec::new());
        for mut login in std::mem::take(&mut self.examples.logins) {
            // Its body has a password.
            let name = format!("{} {}", login.method, login.target);
            if login.headers.remove(COOKIE).is_some() {
                notes.push(format!("`{name}` is sent without the cookies of your example"));
            }
            let response = self.send_once(login.clone()).await;
            if response.is_success() {
                self.cookies.extend(response.cookies.clone());
                self.logins.push(response);
                self.examples.logins.push(login);
                continue;
            }
            notes.push(format!("`{name}` is left out of `setup`, because it fails"));
            exchanges.push((name, response.clone()));
            if may_be_starting && response.is_transient() {
                self.attempts.push(Attempt { exchanges, has_written: false, notes });
                return None;
            }
        }
        notes.extend(self.replace_cookies());
        let written = self.write().await;
        let has_written = written.is_success();
        exchanges.push((line(&self.examples.write), written.clone()));
        if has_written {
            exchanges
                .push((line(&self.examples.read), self.send(&self.examples.read.clone()).await));
        }
        self.attempts.push(Attempt { exchanges, has_written, notes });
        has_written.then_some(written)
    }

    /// Sends the write, with a token if it needs one.
    async fn write(&mut self) -> Response {
        let mut response = self.send_once(self.examples.write.clone()).await;
        // Frameworks reject a malformed token with various statuses.
        let mut rejection = None;
        for (login, Field { pointer, text }) in self.tokens() {
            if response.is_success()
                || (self.token.is_some() && !(401..=422).contains(&response.status))
            {
                break;
            }
            self.use_token((login, pointer), &text);
            response = self.send_once(self.examples.write.clone()).await;
            if !matches!(response.status, 401 | 403) {
                rejection.get_or_insert(response.clone());
            }
        }
        rejection.filter(|_| !response.is_success()).unwrap_or(response)
    }

    /// The fields of the logins' responses that could be a token, the longest and then the latest first.
    fn tokens(&self) -> Vec<(usize, Field)> {
        let logins = self.logins.iter().enumerate().rev();
        let mut fields = Vec::from_iter(
            logins.flat_map(|(at, it)| it.fields().into_iter().map(move |it| (at, it))),
        );
        fields.retain(|(_, it)| it.text.chars().all(|c| c.is_ascii_graphic()));
        fields.sort_by_key(|(_, it)| Reverse(it.text.len()));
        fields.truncate(MOST_TOKENS);
        fields
    }

    /// The token goes into the header that has a variable without a value or with a sample, or else into `Authorization`.
    fn use_token(&mut self, place: Token, token: &str) {
        self.set("token", token);
        if self.token.replace(place).is_some() {
            return;
        }
        let headers = &self.examples.write.headers;
        let open =
            headers.iter().find(|(_, value)| names(value).any(|it| !self.values.contains_key(it)));
        let is_sample = |name: &&String| {
            is_secret(name) && headers.get(*name).is_some_and(|value| !value.contains("${"))
        };
        let samples = self.examples.write.variable_headers.iter().filter(is_sample);
        let name = open
            .map(|(name, _)| name)
            .or(samples.min())
            .map_or(AUTHORIZATION, String::as_str)
            .to_owned();
        let value = match headers.get(&name).map(|it| it.split_once(' ')) {
            None => "Bearer ${token}".to_owned(),
            Some(None) => "${token}".to_owned(),
            Some(Some((scheme, _))) => format!("{scheme} ${{token}}"),
        };
        for request in [&mut self.examples.write, &mut self.examples.read] {
            request.headers.insert(name.clone(), value.clone());
        }
    }

    /// The headers that the write and the read both have.
    fn shared_headers(&self) -> BTreeMap<String, String> {
        let mut shared = self.examples.write.headers.clone();
        shared.retain(|name, value| self.examples.read.headers.get(name) == Some(value));
        shared
    }

    pub(super) fn rule(&self, request: &Request) -> DetailedRule {
        let (shared, mut headers) = (self.shared_headers(), request.headers.clone());
        headers.retain(|name, value| shared.get(name) != Some(value));
        DetailedRule { headers, ..rule(&line(request)) }
    }

    /// The step of `setup` for the login with this index.
    fn step(&self, index: usize) -> SetupStep {
        let DetailedRule { request, headers, mut capture, .. } =
            self.rule(&self.examples.logins[index]);
        if let Some((login, pointer)) = &self.token
            && *login == index
        {
            capture.insert("token".to_owned(), Locator::Text(pointer.clone()));
        } else if headers.is_empty() {
            return SetupStep::Request(request);
        }
        SetupStep::Detailed(DetailedStep {
            request: Some(request),
            headers,
            capture,
            ..DetailedStep::default()
        })
    }

    /// The parts that any client of this session has.
    pub(super) fn candidate(&self) -> Candidate {
        let Choice { logins, write, .. } = &self.examples;
        Candidate {
            evidence: self.notes(),
            setup: (0..logins.len()).map(|index| self.step(index)).collect(),
            headers: self.shared_headers(),
            is_https: write.is_https,
            ..Candidate::default()
        }
    }

    /// Names what the present choice leaves out, and the secrets that it copies.
    fn notes(&self) -> Vec<String> {
        let Choice { logins, write, read } = &self.examples;
        let mut notes = self.attempts.last().map_or_default(|attempt| attempt.notes.clone());
        let headers = logins.iter().chain([write, read]).flat_map(|request| &request.headers);
        let secrets = headers.filter(|(name, value)| is_secret(name) && !value.contains("${"));
        for name in BTreeSet::from_iter(secrets.map(|(name, _)| name)) {
            notes.push(format!("the workload has the header `{name}` of your example: if that is a secret, replace it with a `${{VARIABLE}}`"));
        }
        notes
    }

    /// Lets the cookies of the logins replace those of the examples. Returns a note if any are lost.
    fn replace_cookies(&mut self) -> Option<String> {
        let Choice { write, read, .. } = &mut self.examples;
        if self.cookies.is_empty() {
            let file = write.cookie_file.as_ref().or(read.cookie_file.as_ref())?;
            return Some(format!(
                "chaos does not read the cookies in `{file}`: if they are needed, add the command that logs in"
            ));
        }
        write.headers.remove(COOKIE).or(read.headers.remove(COOKIE))?;
        Some("the cookies of the login replace those of your examples".to_owned())
    }

    /// Whether the failure may pass by itself.
    pub(super) fn is_starting(&self) -> bool {
        let last = self.attempts.last().and_then(|it| it.exchanges.last());
        self.attempts.iter().all(|it| !it.has_written)
            && last.is_some_and(|(_, it)| it.is_transient())
    }

    /// The session that got furthest explains a failure best.
    pub(super) fn progress(&self) -> (bool, usize) {
        (self.attempts.first().is_some_and(|it| it.has_written), self.done.len())
    }

    /// Shows the likeliest choice.
    pub(super) fn failure(&self) -> String {
        let Some(Attempt { exchanges, has_written, notes }) = self.attempts.first() else {
            return "the project did not respond".to_owned();
        };
        let mut text = match self.attempts.len() {
            1 => String::new(),
            count => format!(
                "chaos tried {count} pairs of commands as the write and the read; in the likeliest,\n"
            ),
        };
        text += match has_written {
            true => {
                "the write succeeds, but when chaos repeated it with other values, the read returned none of them:"
            }
            false => "the write did not succeed:",
        };
        for (request, response) in exchanges {
            let request = request.replace("\r\n", " ");
            let status = if response.status == 0 {
                "no response:".to_owned()
            } else {
                response.status.to_string()
            };
            let to = response.location.as_ref().map_or_default(|it| format!(" to {it}"));
            let body: String = response.body.replace('\n', " ").chars().take(SHOWN).collect();
            text += &format!("\n→ {request}\n← {status}{to} {body}");
        }
        for note in notes {
            text += &format!("\n{note}");
        }
        text
    }
}

/// A request in the notation of rules.
fn line(request: &Request) -> String {
    format!("{} {} {}", request.method, request.target, request.body).trim_end().to_owned()
}
