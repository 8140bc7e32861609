//! `chaos init --curl`: derives a client from examples, among which is a request that writes and one that reads.
//!
//! `experiment` puts marked values into the `slots` of the examples, sends them to the
//! running project in a `session`, and sees where they return. `watch` then sees whether a new object changes its state.

mod choice;
pub(super) mod curl;
mod experiment;
mod response;
mod session;
mod slots;
#[cfg(test)]
mod tests;
mod watch;

use super::candidate::{Candidate, is_idempotency_key};
use crate::platform::compose::read_text;
use anyhow::bail;
use chaos::plan::http::{is_json_lines, names};
use chaos_connection::http::{Connection, Method};
use curl::Request;
use response::Response;
use serde::{Deserialize, Serialize};
use session::{Server, Session};
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::time::{Instant, sleep, timeout, timeout_at};

/// How the names of headers begin that a browser or the transport adds by itself.
const AUTOMATIC: &str = "accept-charset accept-encoding accept-language cache-control connection content-length dnt \
    if-modified- if-none- origin pragma priority referer sec- upgrade- user-agent";
const MOST_COMMANDS: usize = 200;
const PAUSE: Duration = Duration::from_millis(500);
const TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Examples {
    requests: Vec<Request>,
    /// Why the other commands cannot be used.
    pub(super) skipped: Vec<String>,
}

impl Examples {
    /// Those in the arguments of `--curl`, if there are any.
    pub(super) fn of(arguments: &[String]) -> anyhow::Result<Option<Examples>> {
        if arguments.is_empty() {
            return Ok(None);
        }
        let text = |it: &String| if it == "-" { read_text(io::stdin()) } else { Ok(it.clone()) };
        let text = arguments.iter().map(text).collect::<io::Result<Vec<_>>>()?.join("\n");
        let (mut requests, mut skipped) = (Vec::new(), Vec::new());
        for command in curl::parse(&text, &crate::environment::variables().collect()) {
            match command {
                Ok(request) => requests.push(request),
                Err(why) => skipped.push(format!("skipped {why}")),
            }
        }
        requests.iter_mut().for_each(tidy);
        if requests.len() > MOST_COMMANDS {
            bail!("expected at most {MOST_COMMANDS} `curl` commands, but found {}", requests.len());
        } else if choice::all(&requests).is_empty() {
            let found =
                Vec::from_iter(requests.iter().map(|it| format!("`{} {}`", it.method, it.target)));
            let found = if found.is_empty() { "none".to_owned() } else { found.join(", ") };
            skipped.insert(0, found);
            bail!(
                "expected a `curl` command that writes and one that reads, but found {}",
                skipped.join("; ")
            );
        }
        Ok(Some(Examples { requests, skipped }))
    }

    /// Names the parts of the commands that are not sent.
    pub(super) fn left_out(&self) -> Option<String> {
        let parts: BTreeSet<&str> = self
            .requests
            .iter()
            .flat_map(|request| &request.left_out)
            .map(String::as_str)
            .collect();
        (!parts.is_empty()).then(|| {
            format!(
                "chaos leaves out these parts of the examples: {}",
                Vec::from_iter(parts).join(", ")
            )
        })
    }

    /// That of the likeliest write.
    pub(super) fn port(&self) -> Option<u16> {
        choice::all(&self.requests).first()?.write.port
    }

    /// The variables that they name and that are set. Others stand for tokens and ids.
    pub(super) fn variables(&self) -> Vec<String> {
        let requests = self.requests.iter();
        let texts = requests.flat_map(|it| it.headers.values().chain([&it.target, &it.body]));
        let named: Vec<&str> = texts.flat_map(|text| names(text)).collect();
        crate::environment::variables()
            .map(|(name, _)| name)
            .filter(|it| named.contains(&it.as_str()))
            .collect()
    }
}

/// Leaves what a rule needs to say.
fn tidy(request: &mut Request) {
    if slots::is_json(&request.body) && !is_json_lines(&request.body) {
        request.body = Vec::from_iter(request.body.lines().map(str::trim)).join(" ");
    }
    let implied = slots::content_type(&request.body);
    request.headers.retain(|name, value| {
        let is_kept = match name.as_str() {
            "content-type" if Some(value.as_str()) == implied => return false,
            "accept" if value == "*/*" => return false,
            "content-type" => !request.body.is_empty(),
            _ => !AUTOMATIC.split(' ').any(|start| name.starts_with(start)),
        };
        if !is_kept {
            request.left_out.push(format!("the header `{name}`"));
        }
        is_kept
    });
    for (_, value) in request.headers.iter_mut().filter(|(name, _)| is_idempotency_key(name)) {
        "${request_id}".clone_into(value);
    }
}

impl Server for SocketAddr {
    async fn send(&self, request: &Request) -> io::Result<Response> {
        let exchange = async {
            let mut connection = if request.is_https {
                Connection::open_tls(*self, "localhost").await?
            } else {
                Connection::open(*self).await?
            };
            let method = Method::from_bytes(request.method.as_bytes()).map_err(io::Error::other)?;
            let headers = Vec::from_iter(request.headers.clone());
            connection.request(method, &request.target, &headers, request.body.clone().into()).await
        };
        let (answer, headers) = timeout(TIMEOUT, exchange)
            .await?
            .map_err(|error| io::Error::other(format!("port {}: {error}", self.port())))?;
        let cookies = headers
            .get_all("set-cookie")
            .iter()
            .filter_map(|it| cookie::Cookie::parse(it.to_str().ok()?).ok());
        Ok(Response {
            status: answer.status,
            body: String::from_utf8_lossy(&answer.body).trim().to_owned(),
            location: answer.location,
            cookies: cookies.map(|it| (it.name().to_owned(), it.value().to_owned())).collect(),
        })
    }

    async fn settle(&self) {
        sleep(PAUSE / 5).await;
    }
}

/// Tries each node until one serves. The `size` of the cluster also counts nodes without an address.
/// The error shows the exchange that failed.
pub(super) async fn learn(
    examples: &Examples,
    nodes: &[SocketAddr],
    size: usize,
    variables: &BTreeMap<String, String>,
    patience: Duration,
) -> Result<Candidate, String> {
    let began = Instant::now();
    let deadline = began + patience * 8 / 10;
    let mut sessions =
        Vec::from_iter(nodes.iter().map(|node| Session::new(*node, variables, deadline)));
    loop {
        let may_be_starting = began.elapsed() < patience / 2;
        for session in &mut sessions {
            if let Ok(Some(client)) = timeout_at(
                began + patience * 9 / 10,
                experiment::derive(session, examples, may_be_starting),
            )
            .await
            {
                return Ok(client);
            }
        }
        // A single node means its 4xx. In a cluster it may say that no node leads yet.
        if (size == 1 && !sessions[0].is_starting()) || began.elapsed() > patience * 2 / 3 {
            let best = sessions.iter().max_by_key(|it| it.progress());
            let mut why = best.map_or_default(Session::failure);
            if began.elapsed() >= patience * 9 / 10 {
                why += "\nthe time ran out: raise --patience, or give only the write and the read";
            }
            if nodes.len() < size {
                why += &format!(
                    "\nchaos asked {} of {size} nodes: to have the others asked, make each a service with a published port",
                    nodes.len()
                );
            }
            return Err(why);
        }
        sleep(PAUSE).await;
    }
}
