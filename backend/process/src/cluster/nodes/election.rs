//! Collects what the user's nodes say about their election: log lines, and the responses to `status`.

use super::claim::Claimants;
use crate::cluster::context::{Context, Event};
use chaos_connection::http::{Answer, Connection, Method};
use chaos_logs::election::{Observer, Rules, STATUS_TIMEOUT};
use chaos_node::NodeId;
use chaos_plan::plan::members::Directory;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::rc::Rc;
use std::time::Duration;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

const INTERVAL: Duration = Duration::from_millis(100);

pub struct Election {
    pub rules: Rules,
    pub observer: Observer,
    /// The last response to `status` or its error, to explain why no node leads.
    pub last_status: Option<String>,
    /// For each node whose leadership is known only from its log, the processes that may have logged it.
    pub(super) claims: BTreeMap<NodeId, Claimants>,
    pub(super) has_seen_fault: bool,
    /// The time between two `status` requests to a node.
    interval: Rc<Cell<Duration>>,
    /// The task that polls each node's `status`. Replacing an entry aborts its task.
    polls: BTreeMap<NodeId, JoinSet<()>>,
}

impl Election {
    /// Returns `None` if the workload does not say how to recognize a leader.
    pub(super) fn new(context: &Context) -> Option<Election> {
        let server = context.site.spec.target.server().filter(|it| it.reports_leaders())?;
        let place = context.site.places.first()?;
        Some(Election {
            rules: Rules::new(server).expect("a launcher exists only for a valid target"),
            observer: Observer::new(
                server,
                Directory::new(server, &place.addresses, place.port(0)),
            ),
            last_status: None,
            claims: BTreeMap::new(),
            has_seen_fault: false,
            interval: Rc::new(INTERVAL.into()),
            polls: BTreeMap::new(),
        })
    }

    /// Polls `status` less often, because waiting minutes for a late recovery would cost thousands of requests.
    pub fn slow_down(&self, interval: Duration) {
        self.interval.set(interval.max(INTERVAL));
    }

    /// Forgets the role that a node reported before this start, and begins to poll its `status`.
    pub fn started(&mut self, context: &Context, node: NodeId, start: u32) {
        self.observer.restarted(node);
        self.claims.remove(&node);
        let Some(server) = context.site.spec.target.server() else { return };
        let Some(path) = server.status.as_ref().and_then(|it| it.path()).map(str::to_owned) else {
            return;
        };
        let (address, events) = (context.site.place(node).socket(0), context.events.sender());
        let (mut poll, interval) = (JoinSet::new(), self.interval.clone());
        poll.spawn_local(async move {
            loop {
                sleep(interval.get()).await;
                let response = timeout(STATUS_TIMEOUT.into(), get(address, &path)).await;
                let response = response.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
                // Sending fails only when the cluster has been dropped, which also aborts this task.
                let _ = events.send(Event::Status { node, start, response }).await;
            }
        });
        self.polls.insert(node, poll);
    }
}

/// Sends a GET on a new connection, because an idle connection would block a single-threaded server.
async fn get(address: SocketAddr, path: &str) -> io::Result<Answer> {
    Connection::open(address).await?.send(Method::GET, path, Vec::new()).await
}
