//! The connections of one client.

use crate::launcher::{ClientFailures, Launcher, Link, Site};
use chaos_backend_events::before;
use chaos_client::Attempt;
use chaos_client::padding::Padding;
use chaos_node::{Nanos, NodeId, Reply, Request, is_removal};
use chaos_system::{Malformed, Refused};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::rc::Rc;
use std::sync::Arc;
use tokio::time::{Duration, Instant, sleep};

/// The index in `links` for a client program, which has one link for all nodes.
const ALL_NODES: usize = 0;

pub(super) struct Transport {
    pub(super) site: Rc<Site>,
    pub(super) launcher: Arc<dyn Launcher>,
    /// The open connection to each node, indexed by the node's number.
    links: Vec<Option<Link>>,
    padding: Padding,
    /// When each link was opened.
    opened: BTreeMap<NodeId, Nanos>,
    /// The startup time of the client's program. `None` unless the client is a program of the user's.
    pub(super) program: Option<Nanos>,
    /// The first response that broke the protocol. It makes the run's verdict unknown.
    pub(super) malformed: Option<String>,
    /// The failures of the client program since its last response. They are shared, so that the boot can watch them
    /// while a request borrows the transport.
    pub(super) failures: Rc<RefCell<ClientFailures>>,
    /// The HTTP status of the last attempt.
    pub(super) status: Option<u16>,
    /// See [`chaos_system::Client::may_be_truncated`].
    pub(super) may_be_truncated: bool,
    /// The node that served the last attempt, if that succeeded: see [`chaos_system::Client::server`].
    pub(super) served_by: Option<NodeId>,
    /// The [count of node starts and exits](crate::cluster::nodes::Nodes::changes) before the last attempt.
    pub(super) node_changes: u64,
    /// The last node that got a request, with the [transcript](chaos_system::Client::transcript).
    pub(super) transcript: Option<(NodeId, (String, Option<String>))>,
}

impl Transport {
    pub(super) fn new(site: &Rc<Site>, launcher: &Arc<dyn Launcher>) -> Transport {
        let program = launcher.software().has_client_program(site).then_some(Nanos::ZERO);
        Transport {
            site: site.clone(),
            launcher: launcher.clone(),
            links: (0..=site.spec.nodes).map(|_| None).collect(),
            padding: Padding::default(),
            opened: BTreeMap::new(),
            program,
            malformed: None,
            failures: Rc::default(),
            transcript: None,
            status: None,
            may_be_truncated: false,
            served_by: None,
            node_changes: 0,
        }
    }

    pub(super) fn with_padding(self, max_value_size: u32) -> Transport {
        Transport { padding: Padding::new(max_value_size), ..self }
    }

    /// The client program's last error output, or a hint if it hangs silently, worded to be appended to a sentence.
    pub(super) fn last_error(&self) -> Option<String> {
        let Some(Link::Program(program)) = &self.links[ALL_NODES] else {
            const SILENT: &str =
                "; either it waits for the cluster, or it does not flush its output";
            return self.failures.borrow().last()?.is_hang().then(|| SILENT.to_owned());
        };
        program.last_error().map(|line| format!("; the client printed: {line}"))
    }

    /// Whether the client is a program that has exited or hung.
    pub(super) fn needs_restart(&self) -> bool {
        self.program.is_some() && self.links[ALL_NODES].is_none()
    }

    /// Restarts the client program and waits for its startup time, so that the next operation does not time out.
    pub(super) async fn restart(&mut self) {
        if let Ok(link) = self.launcher.software().connect(&self.site, NodeId(1)).await {
            self.links[ALL_NODES] = Some(link);
            sleep(self.program.unwrap_or_default().into()).await;
        }
    }

    /// Closes all connections, and kills a client program.
    pub(super) fn disconnect(&mut self) {
        self.links.fill_with(|| None);
    }

    /// Whether the request removes an element, so that an unknown outcome would hide the loss of that element from the
    /// checker. False for clients of known systems and client programs, which may tie a session to their connection.
    fn may_excuse_loss(&self, request: &Request) -> bool {
        self.site.spec.target.server().is_some()
            && self.program.is_none()
            && is_removal(&request.op.f)
    }

    /// Before a [removal](Transport::may_excuse_loss), closes the connection if the process at its other end has died.
    /// On that connection the removal's outcome would be unknown, although nothing can receive the request.
    pub(super) fn drop_dead_link(
        &mut self,
        node: NodeId,
        running_since: Option<Nanos>,
        request: &Request,
    ) {
        let is_dead = || running_since.is_none() || self.opened.get(&node).copied() < running_since;
        if self.may_excuse_loss(request) && is_dead() {
            self.links[usize::from(node.0)] = None;
        }
    }

    pub(super) async fn attempt(
        &mut self,
        node: NodeId,
        mut request: Request,
        until: Nanos,
    ) -> Attempt {
        let (site, launcher) = (self.site.clone(), self.launcher.clone());
        (self.may_be_truncated, self.served_by) = (false, None);
        let limit = Instant::now() + Duration::from(until.saturating_sub(site.arena.now()));
        let key = if self.program.is_some() { ALL_NODES } else { node.0.into() };
        let mut link = match self.links[key].take() {
            Some(link) => link,
            None => match before(limit, launcher.software().connect(&site, node)).await {
                Some(Ok(link)) => {
                    self.opened.insert(node, site.arena.now());
                    link
                }
                Some(Err(error)) => return self.failed(node, false, &error),
                None if self.may_excuse_loss(&request) => return Attempt::Unsent,
                None => return Attempt::Elapsed,
            },
        };
        let limit = match self.least_timeout(&link) {
            Duration::ZERO => limit,
            least => limit.max(Instant::now() + least),
        };
        let serving = &site.places[..usize::from(site.spec.sessions.nodes)];
        let has_rules = site.spec.target.server().is_some_and(|it| it.http().is_some());
        self.padding.apply(&mut request.op);
        let (attempt, mut keeps) =
            match before(limit, link.call(&request, site.place(node), serving)).await {
                Some(Ok(Reply::Info(why))) if has_rules => (Attempt::Unexplained(why), true),
                Some(Ok(reply)) => (Attempt::Answered(self.padding.restore(reply)), true),
                Some(Err(error)) => match Refused::reason(&error) {
                    Some(why) => (Attempt::Refused(why.to_owned()), true),
                    None => (self.failed(node, true, &error), false),
                },
                None => {
                    let failed = link.silence().map(|error| self.failed(node, true, &error));
                    (failed.unwrap_or(Attempt::Elapsed), link.survives_timeouts())
                }
            };
        if matches!(attempt, Attempt::Answered(_)) {
            self.failures.take();
        }
        if let Link::System(client) = &mut link {
            keeps &= client.is_reusable();
            self.status = client.http_status();
            self.may_be_truncated = client.may_be_truncated();
            if matches!(attempt, Attempt::Answered(Reply::Ok(_))) {
                self.served_by = client.server();
            }
        }
        self.transcript = link.transcript().map(|transcript| (node, transcript));
        self.links[key] = keeps.then_some(link);
        match (attempt, &self.transcript) {
            (Attempt::Answered(Reply::Redirect(None)), Some((_, (sent, Some(response))))) => {
                Attempt::Declined(format!("{node} declined `{sent}`: {response}"))
            }
            (attempt, _) => attempt,
        }
    }

    /// The minimum timeout of a request. A long-lived client process is costly to replace, so chaos waits longer for its
    /// response.
    fn least_timeout(&self, link: &Link) -> Duration {
        let rules = self.site.spec.target.server().and_then(|server| server.http());
        match link {
            Link::Program(program) => program.timeout(self.program.unwrap_or_default().into()),
            _ if rules.is_some_and(|rules| rules.console) => self.site.consoles.borrow().timeout(),
            _ => Duration::ZERO,
        }
    }

    fn failed(&mut self, node: NodeId, sent: bool, error: &io::Error) -> Attempt {
        self.failures.borrow_mut().record(error);
        if error.get_ref().is_some_and(|inner| inner.is::<Malformed>()) {
            self.malformed.get_or_insert_with(|| error.to_string());
        }
        Attempt::Broken {
            sent,
            why: self.launcher.software().describe(self.site.place(node), error),
        }
    }
}
