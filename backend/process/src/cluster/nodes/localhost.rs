//! Finds nodes that try to reach a peer at a localhost address or port that chaos does not forward between nodes.
//!
//! On one machine they would reach the peer. So the partition is a limit of chaos, and the run is inconclusive.

use super::{Node, Nodes};
use crate::launcher::Site;
use crate::sockets::{has_udp_port, listeners};
use chaos_backend_switch::middlebox::SharedLocalhost;

impl Nodes {
    /// Says which node cannot reach which, and what to change.
    pub fn unreachable_peer(&self, site: &Site) -> Option<String> {
        let server = site.spec.target.server().filter(|server| !server.localhost.is_empty())?;
        let strays = site.arena.with_middlebox(|middlebox| {
            middlebox.localhost.as_ref().map(SharedLocalhost::strays)
        })?;
        strays.into_iter().find_map(|(sender, to)| {
            let port = to.port();
            let (peer, why) = match server.local_ports().find(|(listed, _)| *listed == port) {
                Some((_, peer)) => {
                    (peer, "only 127.0.0.1: let them listen and connect there".to_owned())
                }
                None if !self[sender].is_up() || has_bound(&self[sender], port) => return None,
                None => {
                    let peer = self.iter().find(|node| has_bound(node, port))?.id;
                    (peer, format!("only the ports in `localhost`: add {port} to those of {peer}"))
                }
            };
            Some(format!("{sender} cannot reach {peer} at `{to}`, because nodes share {why}"))
        })
    }
}

fn has_bound(node: &Node, port: u16) -> bool {
    node.leaders().first().is_some_and(|pid| {
        has_udp_port(*pid, port) || listeners(*pid).iter().any(|address| address.port() == port)
    })
}
