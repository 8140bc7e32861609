//! `chaos describe`: talks to the running project for `chaos init`, which runs it as a step of `setup`.

use super::examples::{Examples, learn};
use super::openapi::served::{Served, find};
use crate::cli::exit::{Blame, ExitCode, Failure};
use anyhow::Context;
use chaos::plan::server::{ComposePlan, ServerPlan};
use chaos_node::Nanos;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::Path;
use std::{fs, io};

#[derive(Serialize, Deserialize)]
pub(super) struct Question {
    /// With them the answer is a client or an error, and without them what is [`Served`].
    examples: Option<Examples>,
    /// The port for clients of each node, if they differ.
    ports: Vec<u16>,
    /// The commands of a Compose project reach only `localhost`.
    compose: Option<ComposePlan>,
    /// How many nodes clients talk to, if roles decide that.
    serving: Option<u16>,
    /// The time limit of the step.
    patience: Nanos,
}

impl Question {
    pub(super) fn new(server: &ServerPlan, examples: Option<&Examples>) -> Question {
        Question {
            examples: examples.cloned(),
            ports: server.localhost.iter().filter_map(|it| it.all().first().copied()).collect(),
            compose: server.compose.clone(),
            serving: server.serving(),
            patience: server.patience,
        }
    }

    /// The nodes that clients talk to. There is at least one.
    fn nodes(&self, variables: &BTreeMap<String, String>) -> Option<Vec<SocketAddr>> {
        let port = variables.get("CHAOS_PORT")?.parse().ok()?;
        if let Some(compose) = &self.compose {
            let ports = host_ports(compose, port).into_iter();
            return Some(ports.map(|port| (Ipv4Addr::LOCALHOST, port).into()).collect());
        }
        let ports = self.ports.iter().copied().chain(std::iter::repeat(port));
        let all = variables.get("CHAOS_IPS")?.split(',').zip(ports);
        all.map(|(ip, port)| Some((ip.parse::<IpAddr>().ok()?, port).into())).collect()
    }
}

/// A port of `localhost` for each service that clients talk to and that has one. The first service listens on `port`,
/// which leads to it even if it is not published.
fn host_ports(compose: &ComposePlan, port: u16) -> Vec<u16> {
    let published = |service: &String| {
        let mut all = compose.published.iter();
        Some(all.find(|own| own.service == *service && own.port == port)?.host)
    };
    let mut ports = vec![compose.serving.first().and_then(published).unwrap_or(port)];
    for host in compose.serving.iter().filter_map(published) {
        if !ports.contains(&host) {
            ports.push(host);
        }
    }
    ports
}

/// Prints the answer to the question in a file. Exits with 2 in any case, so that the run ends.
pub(in crate::cli) fn describe(file: &Path) -> Result<ExitCode, Failure> {
    let question: Question = serde_json::from_slice(&fs::read(file).usage()?).usage()?;
    let variables = crate::environment::variables().collect();
    let nodes = question.nodes(&variables).context("it must run as a step of `setup`").usage()?;
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().build().unavailable()?;
    let answer = tokio::task::LocalSet::new().block_on(&runtime, async {
        match &question.examples {
            Some(examples) => {
                let size = question.serving.map_or(nodes.len(), usize::from);
                json!(learn(examples, &nodes, size, &variables, question.patience.into()).await)
            }
            None => json!(find(nodes[0]).await.unwrap_or(Served::Nothing)),
        }
    });
    serde_json::to_writer(io::stdout(), &answer).unavailable()?;
    Ok(ExitCode::Unknown)
}

#[cfg(test)]
mod tests {
    use super::{ComposePlan, host_ports};
    use chaos::plan::server::PublishedPort;

    #[test]
    fn each_equal_service_is_asked_at_its_published_port() {
        let ports = |published: &[(&str, u16, u16)]| {
            let published = published.iter().map(|&(service, host, port)| PublishedPort {
                host,
                service: service.to_owned(),
                port,
            });
            let compose = ComposePlan {
                serving: vec!["a1".to_owned(), "a2".to_owned()],
                published: published.collect(),
                ..ComposePlan::default()
            };
            host_ports(&compose, 80)
        };
        assert_eq!(
            ports(&[("a1", 81, 80), ("a2", 92, 90), ("a2", 82, 80), ("ui", 80, 80)]),
            [81, 82]
        );
        assert_eq!(ports(&[("a2", 82, 80)]), [80, 82]);
        assert_eq!(ports(&[]), [80]);
    }
}
